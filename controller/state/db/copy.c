/* Checkpoints, copies for Raft's snapshots, and their way back. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/formats.h"
#include "controller/state/db/internal.h"
#include "lib/archive/cut.h"

enum status db_checkpoint(const char *path, uint32_t *out_pages, struct error *error)
{
    sqlite3 *sql = NULL;
    enum status status = db_connect(path, DB_USE_SCAN, &sql, error);
    if (status != STATUS_OK) {
        return status;
    }
    /* PASSIVE: does what it can without making the home thread wait. */
    int pages = 0;
    int code = sqlite3_wal_checkpoint_v2(sql, NULL, SQLITE_CHECKPOINT_PASSIVE, NULL, &pages);
    if (out_pages != NULL) {
        *out_pages = pages > 0 ? (uint32_t)pages : 0;
    }
    if (code != SQLITE_OK && code != SQLITE_BUSY) {
        status = error_set(error, STATUS_IO, "%s: checkpoint: %s", path, sqlite3_errmsg(sql));
    }
    (void)sqlite3_close(sql);
    return status;
}

/* The applied index and the format that a file of ours records. */
static enum status read_header(sqlite3 *sql, const char *path, uint64_t *out_index,
                               struct error *error)
{
    sqlite3_stmt *get = NULL;
    int code = sqlite3_prepare_v2(sql, "SELECT format, applied_index FROM meta WHERE id = 1", -1,
                                  &get, NULL);
    if (code == SQLITE_OK) {
        code = sqlite3_step(get);
    }
    uint64_t format = code == SQLITE_ROW ? (uint64_t)sqlite3_column_int64(get, 0) : 0;
    uint64_t index = code == SQLITE_ROW ? (uint64_t)sqlite3_column_int64(get, 1) : 0;
    (void)sqlite3_finalize(get);
    if (code != SQLITE_ROW) {
        return error_set(error, STATUS_CORRUPT, "%s: not a copy of the state: %s", path,
                         code == SQLITE_DONE ? "nothing was applied" : sqlite3_errmsg(sql));
    }
    if (format > DB_FORMAT) {
        return format_refuse(error, path, format, DB_FORMAT, OLDEST_STATE);
    }
    *out_index = index;
    return STATUS_OK;
}

enum status db_copy(const char *path, const char *target, uint64_t *out_index, struct error *error)
{
    sqlite3 *sql = NULL;
    enum status status = db_connect(path, DB_USE_SCAN, &sql, error);
    if (status != STATUS_OK) {
        return status;
    }
    (void)unlink(target); /* of an attempt that failed; VACUUM INTO wants a new file */
    sqlite3_stmt *vacuum = NULL;
    int code = sqlite3_prepare_v2(sql, "VACUUM INTO ?", -1, &vacuum, NULL);
    if (code == SQLITE_OK) {
        (void)sqlite3_bind_text(vacuum, 1, target, -1, SQLITE_STATIC);
        code = sqlite3_step(vacuum);
    }
    (void)sqlite3_finalize(vacuum);
    if (code != SQLITE_DONE) {
        status = error_set(error, code == SQLITE_FULL ? STATUS_DISK_FULL : STATUS_IO,
                           "%s: cannot write the copy: %s", target, sqlite3_errmsg(sql));
    }
    (void)sqlite3_close(sql);
    sqlite3 *copy = NULL;
    if (status == STATUS_OK) {
        code = sqlite3_open_v2(target, &copy, SQLITE_OPEN_READONLY, NULL);
        status = code == SQLITE_OK ? read_header(copy, target, out_index, error)
                                   : error_set(error, STATUS_IO, "%s: cannot read the copy: %s",
                                               target, sqlite3_errstr(code));
        (void)sqlite3_close(copy);
    }
    if (status != STATUS_OK) {
        (void)unlink(target);
    }
    return status;
}

/* Damage that nobody has noticed must not become the new truth. */
static enum status check_pages(sqlite3 *sql, const char *path, struct error *error)
{
    sqlite3_stmt *check = NULL;
    bool good = sqlite3_prepare_v2(sql, "PRAGMA quick_check(1)", -1, &check, NULL) == SQLITE_OK &&
                sqlite3_step(check) == SQLITE_ROW &&
                sqlite3_stricmp((const char *)sqlite3_column_text(check, 0), "ok") == 0;
    (void)sqlite3_finalize(check);
    return good ? STATUS_OK
                : error_set(error, STATUS_CORRUPT, "%s: the copy of the state is damaged", path);
}

enum status db_restore(struct db *db, const char *source, struct error *error)
{
    CHECK(!db->in_transaction && !db->is_gathered);
    sqlite3 *from = NULL;
    int code = sqlite3_open_v2(source, &from, SQLITE_OPEN_READONLY, NULL);
    enum status status = STATUS_OK;
    uint64_t index = 0;
    if (code != SQLITE_OK) {
        status = error_set(error, STATUS_IO, "%s: %s", source, sqlite3_errstr(code));
    }
    if (status == STATUS_OK) {
        status = read_header(from, source, &index, error);
    }
    if (status == STATUS_OK) {
        status = check_pages(from, source, error);
    }
    if (status == STATUS_OK) {
        for (size_t i = 0; i < DB_STATEMENT_COUNT; i++) {
            (void)sqlite3_reset(db->statement[i]);
        }
        sqlite3_backup *backup = sqlite3_backup_init(db->sql, "main", from, "main");
        code = backup == NULL ? sqlite3_errcode(db->sql) : sqlite3_backup_step(backup, -1);
        if (backup != NULL) {
            (void)sqlite3_backup_finish(backup);
        }
        if (code != SQLITE_DONE) {
            status = error_set(error, STATUS_IO, "%s: restoring %s: %s", db->path, source,
                               sqlite3_errstr(code));
        }
    }
    (void)sqlite3_close(from);
    if (status != STATUS_OK) {
        return status;
    }
    status = db_upgrade(db, error); /* the copy may be an older version's */
    if (status != STATUS_OK) {
        return status;
    }
    db_reload(db);
    return db->failed ? error_set(error, db->error.status, "%s", db->error.text) : STATUS_OK;
}

enum status db_renew(const char *path, uint64_t *out_index, struct error *error)
{
    sqlite3 *sql = NULL;
    uint64_t index = 0;
    int code = sqlite3_open_v2(path, &sql, SQLITE_OPEN_READWRITE, NULL);
    enum status status = code == SQLITE_OK
                             ? read_header(sql, path, &index, error)
                             : error_set(error, STATUS_IO, "%s: %s", path, sqlite3_errstr(code));
    if (status == STATUS_OK) {
        status = check_pages(sql, path, error);
    }
    if (status == STATUS_OK) {
        char text[4096];
        (void)snprintf(text, sizeof(text),
                       "PRAGMA synchronous = FULL; BEGIN IMMEDIATE; %s %s"
                       "UPDATE meta SET applied_index = applied_index + %llu;"
                       "INSERT OR REPLACE INTO restored (broker, version) VALUES (0, 0), (%d, 0);"
                       "INSERT OR REPLACE INTO restored (broker, version) SELECT id, 0 FROM "
                       "brokers WHERE id NOT IN (SELECT broker FROM broker_plans WHERE mode = %d);"
                       "COMMIT",
                       db_schema_moves, db_schema_balance, (unsigned long long)DB_RENEW_ENTRIES,
                       DB_RESTORED_WITH_ESCROW, DB_BROKER_REMOVED);
        if (sqlite3_exec(sql, text, NULL, NULL, NULL) != SQLITE_OK) {
            status = error_set(error, STATUS_IO, "%s: %s", path, sqlite3_errmsg(sql));
        }
    }
    (void)sqlite3_close(sql);
    if (status == STATUS_OK) {
        *out_index = index + DB_RENEW_ENTRIES;
    }
    return status;
}

/* For the caller to free. NULL: they cannot be read. */
static Weir__ClusterSettings *copied_settings(sqlite3 *sql)
{
    sqlite3_stmt *get = NULL;
    Weir__ClusterSettings *settings = NULL;
    if (sqlite3_prepare_v2(sql, "SELECT settings FROM settings", -1, &get, NULL) == SQLITE_OK &&
        sqlite3_step(get) == SQLITE_ROW) {
        const void *packed = sqlite3_column_blob(get, 0);
        settings =
            weir__cluster_settings__unpack(NULL, (size_t)sqlite3_column_bytes(get, 0), packed);
    }
    (void)sqlite3_finalize(get);
    return settings;
}

static bool store_settings(sqlite3 *sql, const Weir__ClusterSettings *settings)
{
    uint8_t *packed = malloc(weir__cluster_settings__get_packed_size(settings));
    sqlite3_stmt *put = NULL;
    bool is_stored =
        packed != NULL &&
        sqlite3_prepare_v2(sql, "UPDATE settings SET settings = ?", -1, &put, NULL) == SQLITE_OK &&
        sqlite3_bind_blob64(put, 1, packed, weir__cluster_settings__pack(settings, packed),
                            SQLITE_STATIC) == SQLITE_OK &&
        sqlite3_step(put) == SQLITE_DONE;
    (void)sqlite3_finalize(put);
    free(packed);
    return is_stored;
}

/* Stores the settings with one more cut, and without the oldest if they have too many. */
static bool store_cut(sqlite3 *sql, Weir__ClusterSettings settings, uint64_t cut_ms)
{
    Weir__ArchiveSettings archive = *settings.archive;
    Weir__ArchiveSettings__Cut newest = WEIR__ARCHIVE_SETTINGS__CUT__INIT;
    Weir__ArchiveSettings__Cut *cuts[ARCHIVE_CUTS_MAX] = {&newest};
    newest.line = archive.line;
    newest.time_ms = cut_ms;
    size_t count = 1;
    for (; count < ARCHIVE_CUTS_MAX && count <= archive.n_cuts; count++) {
        cuts[count] = archive.cuts[count - 1];
    }
    archive.cuts = cuts;
    archive.n_cuts = count;
    settings.archive = &archive;
    return store_settings(sql, &settings);
}

enum status db_renew_from_archive(const char *path, uint64_t cut_ms, struct error *error)
{
    char text[128];
    (void)snprintf(text, sizeof(text),
                   "PRAGMA synchronous = FULL; INSERT OR REPLACE INTO restored VALUES (%d, 0)",
                   DB_RESTORED_FROM_ARCHIVE);
    sqlite3 *sql = NULL;
    int code = sqlite3_open_v2(path, &sql, SQLITE_OPEN_READWRITE, NULL);
    Weir__ClusterSettings *settings = code == SQLITE_OK ? copied_settings(sql) : NULL;
    enum status status = STATUS_OK;
    if (code != SQLITE_OK) {
        status = error_set(error, STATUS_IO, "%s: %s", path, sqlite3_errstr(code));
    } else if (settings == NULL || settings->archive == NULL) {
        status = error_set(error, STATUS_INVALID,
                           "restore-from-archive: the cluster had no archive when this backup was "
                           "taken. Use a state from weir-archivist fetch-state");
    } else if (sqlite3_exec(sql, text, NULL, NULL, NULL) != SQLITE_OK ||
               (cut_ms != 0 && !store_cut(sql, *settings, cut_ms))) {
        status = error_set(error, STATUS_IO, "%s: %s", path, sqlite3_errmsg(sql));
    }
    weir__cluster_settings__free_unpacked(settings, NULL);
    (void)sqlite3_close(sql);
    return status;
}

enum status db_renew_for_site(const char *path, const Weir__SiteStart *start, struct error *error)
{
    sqlite3 *sql = NULL;
    int code = sqlite3_open_v2(path, &sql, SQLITE_OPEN_READWRITE, NULL);
    Weir__ClusterSettings *settings = code == SQLITE_OK ? copied_settings(sql) : NULL;
    bool is_stored = false;
    if (settings != NULL) {
        Weir__ClusterSettings next = *settings;
        Weir__Site site = WEIR__SITE__INIT;
        site = settings->site != NULL ? *settings->site : site;
        site.next = (Weir__SiteStart *)(uintptr_t)start;
        next.site = &site;
        is_stored = store_settings(sql, &next);
    }
    enum status status =
        is_stored ? STATUS_OK : error_set(error, STATUS_IO, "%s: %s", path, sqlite3_errmsg(sql));
    weir__cluster_settings__free_unpacked(settings, NULL);
    (void)sqlite3_close(sql);
    return status;
}
