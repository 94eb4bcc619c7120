/* What a standby reads in the store: which line is the primary's, how far it is, the claims, and the
 * reports of sites (docs/internals/archive.md, A70). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include <sqlite3.h>

#include "apps/archivist/server/standby.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "lib/archive/site_name.h"
#include "lib/archive/wire.h"
#include "lib/archive_file/state_file.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/site_rules.h"

enum { STANDBY_DELETE_MS = 5000, STANDBY_UNREAD_MS = 60000 };

/* ---- requests: names are below the cluster's directory ---- */

struct standby_listing {
    const char *prefix, *after; /* `after` may be NULL */
    bool only_folders;
    enum status (*visit)(void *context, const char *name);
    void *context;
    size_t root_bytes;
};

static enum status standby_visit(void *context, const char *key, uint64_t bytes)
{
    (void)bytes;
    const struct standby_listing *listing = context;
    size_t length = strlen(key);
    return length > listing->root_bytes && length - listing->root_bytes < ARCHIVE_NAME_BYTES
               ? listing->visit(listing->context, key + listing->root_bytes)
               : STATUS_OK;
}

static enum status standby_list(struct lane *lane, struct standby_listing in, struct error *error)
{
    char prefix[STORE_KEY_BYTES], after[STORE_KEY_BYTES];
    (void)store_object(lane, in.after != NULL ? in.after : "", after);
    in.root_bytes = strlen(lane->location.root);
    const struct objects_listing listing = {.bucket = store_object(lane, in.prefix, prefix).bucket,
                                            .prefix = prefix,
                                            .after = in.after != NULL ? after : NULL,
                                            .only_folders = in.only_folders,
                                            .visit = standby_visit,
                                            .context = &in};
    atomic_fetch_add(&lane->worker->requests[STORE_LIST], 1);
    enum status status = objects_each(lane->objects, &lane->location.target, &listing, error);
    return status == STATUS_NO_MEMORY ? error_set(error, status, "out of memory") : status;
}

enum standby_body { BODY_CLEAR, BODY_DECRYPTED, BODY_LOCKED /* under keys that we lack */ };

/* Into an empty buffer. An object that is gone or locked is empty. */
static enum status standby_get(struct lane *lane, const char *name, uint64_t max_bytes,
                               struct buf *out, enum standby_body *out_kind, struct error *error)
{
    char key[STORE_KEY_BYTES];
    const struct object object = store_object(lane, name, key);
    const struct objects_range plain = {0, max_bytes};
    atomic_fetch_add(&lane->worker->requests[STORE_GET], 1);
    enum status status = objects_get_range(lane->objects, &lane->location.target, &object,
                                           encryption_range(name, plain), out, error);
    *out_kind = cipher_is_shared(buf_bytes(out)) ? BODY_DECRYPTED : BODY_CLEAR;
    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    }
    status = encryption_open(lane, name, plain, out, 0, error);
    *out_kind = status == STATUS_DENIED ? BODY_LOCKED : *out_kind;
    return status == STATUS_DENIED ? STATUS_OK : status;
}

enum status standby_put(struct lane *lane, const char *name, struct bytes body, struct error *error)
{
    char key[STORE_KEY_BYTES];
    struct object object = store_object(lane, name, key);
    object.body = body;
    atomic_fetch_add(&lane->worker->requests[STORE_PUT], 1);
    return encryption_put(lane, name, &object, error);
}

enum status standby_delete(struct lane *lane, const char *name, struct error *error)
{
    char key[STORE_KEY_BYTES];
    struct object object = store_object(lane, name, key);
    object.prune_from = archive_name_line(name) != 0 ? strlen(lane->location.root) : 0;
    atomic_fetch_add(&lane->worker->requests[STORE_DELETE], 1);
    return objects_delete(lane->objects, &lane->location.target, &object, error);
}

struct standby_deletion {
    struct lane *lane;
    uint64_t until_ms, count;
    struct error error;
};

static enum status standby_delete_one(void *context, const char *name)
{
    struct standby_deletion *deletion = context;
    deletion->count++;
    return clock_steady_ms() > deletion->until_ms
               ? STATUS_MORE
               : standby_delete(deletion->lane, name, &deletion->error);
}

enum status standby_delete_line(struct lane *lane, uint64_t line, struct error *error)
{
    char prefix[ARCHIVE_NAME_BYTES];
    struct standby_deletion deletion = {lane, clock_steady_ms() + STANDBY_DELETE_MS, 1, {0}};
    enum status status = STATUS_OK;
    (void)snprintf(prefix, sizeof(prefix), "%016" PRIx64 "/", line);
    while (status == STATUS_OK && deletion.count > 0) {
        deletion.count = 0;
        status =
            standby_list(lane,
                         (struct standby_listing){
                             .prefix = prefix, .visit = standby_delete_one, .context = &deletion},
                         error);
    }
    if (deletion.error.status != STATUS_OK) {
        *error = deletion.error;
    }
    return status;
}

/* ---- lines ---- */

static void standby_note_whole(struct standby_line *line, const char *name)
{
    if (strstr(name, ARCHIVE_STATE_AHEAD) == NULL) {
        line->whole_ms = max_u64(line->whole_ms, archive_name_time(name));
    }
}

static enum status standby_note_state(void *context, const char *name)
{
    struct standby_line *line = context;
    struct archive_name *newest = &line->state;
    uint64_t time_ms = archive_name_time(name);
    if (time_ms != 0 && (line->first_ms == 0 || time_ms < line->first_ms)) {
        line->first_ms = time_ms;
    }
    standby_note_whole(line, name);
    if (archive_name_time(name) != 0 && archive_state_is_newer(name, newest->text)) {
        (void)snprintf(newest->text, sizeof(newest->text), "%s", name);
    }
    return STATUS_OK;
}

static enum status standby_note_cut(void *context, const char *name)
{
    struct standby_line *line = context;
    struct archive_name *newest = &line->cut;
    standby_note_whole(line, name);
    if (archive_name_time(name) > archive_name_time(newest->text)) {
        (void)snprintf(newest->text, sizeof(newest->text), "%s", name);
    }
    return STATUS_OK;
}

static enum status standby_list_states(struct lane *lane, struct standby_line *line,
                                       struct error *error)
{
    const struct archive_name known = line->state;
    return standby_list(
        lane,
        (struct standby_listing){.prefix = archive_line_prefix(line->line, "state", "").text,
                                 .after = known.text[0] != '\0' ? known.text : NULL,
                                 .visit = standby_note_state,
                                 .context = line},
        error);
}

enum status standby_follow_line(struct lane *lane, struct standby_line *line, struct error *error)
{
    char time[24];
    uint64_t cut_ms = archive_name_time(line->cut.text);
    (void)snprintf(time, sizeof(time), "%013" PRIu64,
                   max_u64(cut_ms, archive_name_time(line->state.text)));
    enum status status = standby_list(
        lane,
        (struct standby_listing){.prefix = archive_line_prefix(line->line, "cuts", "").text,
                                 .after = archive_line_prefix(line->line, "cuts", time).text,
                                 .visit = standby_note_cut,
                                 .context = line},
        error);
    if (status == STATUS_OK &&
        (archive_name_time(line->cut.text) == cut_ms ||
         archive_name_index(line->cut.text) > archive_name_index(line->state.text))) {
        status = standby_list_states(lane, line, error);
    }
    lane->follows_encrypted = archive_state_is_encrypted(line->state.text);
    return status;
}

/* For the caller to free. NULL: they cannot be read. */
static Weir__ClusterSettings *standby_read_settings(struct bytes database)
{
    sqlite3 *sql = NULL;
    sqlite3_stmt *get = NULL;
    Weir__ClusterSettings *settings = NULL;
    sqlite3_int64 size = (sqlite3_int64)database.size;
    if (sqlite3_open(":memory:", &sql) == SQLITE_OK &&
        sqlite3_deserialize(sql, "main", (uint8_t *)(uintptr_t)database.data, size, size,
                            SQLITE_DESERIALIZE_READONLY) == SQLITE_OK &&
        sqlite3_prepare_v2(sql, "SELECT settings FROM settings", -1, &get, NULL) == SQLITE_OK &&
        sqlite3_step(get) == SQLITE_ROW) {
        const void *packed = sqlite3_column_blob(get, 0);
        settings =
            weir__cluster_settings__unpack(NULL, (size_t)sqlite3_column_bytes(get, 0), packed);
    }
    (void)sqlite3_finalize(get);
    (void)sqlite3_close(sql);
    return settings;
}

static void standby_read_release(const struct buf *state, char out[STANDBY_RELEASE_BYTES])
{
    static const char key[] = "\nsoftware weir ";
    char head[STATE_HEAD_BYTES + 1] = "";
    memcpy(head, state->data, STATE_HEAD_BYTES);
    const char *found = strstr(head, key), *release = found != NULL ? found + strlen(key) : "";
    (void)snprintf(out, STANDBY_RELEASE_BYTES, "%.*s", (int)strspn(release, "0123456789."),
                   release);
}

enum status standby_fetch(struct lane *lane, struct standby_line *line, const char *name,
                          struct fetched_state *out, struct error *error)
{
    enum status status = fetch_state_of_line(lane, line->line, name, out, error);
    if (status != STATUS_OK) {
        return status;
    }
    Weir__ClusterSettings *settings = standby_read_settings(state_file_database(&out->file));
    if (settings == NULL || settings->archive == NULL) {
        weir__cluster_settings__free_unpacked(settings, NULL);
        return error_set(error, STATUS_CORRUPT, "the state %s cannot be read", out->name);
    }
    line->is_read = true;
    line->is_primary = !site_is_unconfirmed(settings->site, settings->archive);
    line->rank = claim_standing_read(settings->site).rank;
    line->lag_ms = settings->archive->lag_ms;
    line->life_ms = archive_state_life_ms(settings->archive->keep_ms);
    line->commands = settings->command_version;
    line->keep_ms = settings->archive->keep_ms;
    line->has_services = settings->site != NULL && settings->site->services != NULL;
    if (line->has_services) {
        line->services = *settings->site->services;
        line->services.base =
            (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&weir__site_services__descriptor);
    }
    (void)snprintf(line->target, sizeof(line->target), "%s", settings->archive->target);
    standby_read_release(&out->file, line->release);
    weir__cluster_settings__free_unpacked(settings, NULL);
    return STATUS_OK;
}

static enum status standby_note_line(void *context, const char *name)
{
    struct standby_lines *lines = context;
    uint64_t line = archive_name_line(name);
    for (size_t i = 0; i < lines->count; i++) {
        line = lines->all[i].line == line ? 0 : line;
    }
    if (line != 0) {
        if (!ARRAY_ROOM(lines->all, lines->count, lines->capacity)) {
            return STATUS_NO_MEMORY;
        }
        lines->all[lines->count++] = (struct standby_line){.line = line};
    }
    return STATUS_OK;
}

/* A line that was a primary's stays one, and any other is read again when it has a new state. */
static enum status standby_judge_line(struct lane *lane, struct standby_line *line,
                                      struct error *error)
{
    const struct archive_name before = line->state;
    enum status status = standby_list_states(lane, line, error);
    line->is_read &= line->is_primary || strcmp(before.text, line->state.text) == 0;
    if (status != STATUS_OK || line->is_read || line->state.text[0] == '\0') {
        return status;
    }
    struct fetched_state state = {0};
    status = standby_fetch(lane, line, "", &state, error);
    buf_release(&state.file);
    if (status == STATUS_NOT_FOUND) { /* it was swept meanwhile */
        *line = (struct standby_line){.line = line->line};
        return STATUS_OK;
    }
    return status;
}

/* A cluster keeps its rank when it begins a new line, as after a restore of its controllers. */
static bool standby_line_is_later(const struct standby_line *line, const struct standby_line *other)
{
    return claim_is_above(line->rank, other->rank) ||
           (!claim_is_above(other->rank, line->rank) &&
            archive_name_time(line->state.text) > archive_name_time(other->state.text));
}

/* A94. A line that cannot be followed is passed over only if it has ended before the primary's newest
 * state, like one from before a rotation of the cluster key. */
static bool standby_line_is_past(const struct standby_line *line, const struct standby_line *best)
{
    return best != NULL &&
           archive_name_time(line->state.text) < archive_name_time(best->state.text);
}

static enum status standby_check_choice(const struct standby_lines *lines,
                                        const struct standby_line *best,
                                        const struct standby_line *locked, struct error *error)
{
    if (locked != NULL && !standby_line_is_past(locked, best)) {
        return error_set(error, STATUS_KEY_DENIED, STANDBY_LOCKED_TEXT);
    }
    for (size_t i = 0; best != NULL && i < lines->count; i++) {
        if (lines->all[i].is_primary && archive_state_is_encrypted(lines->all[i].state.text) &&
            !archive_state_is_encrypted(best->state.text)) {
            return error_set(error, STATUS_INVALID,
                             "the archive is encrypted, but its newest line %016" PRIx64
                             " is not: finish the primary's upgrade, or find out who wrote it",
                             best->line);
        }
    }
    return STATUS_OK;
}

enum status standby_find_primary(struct lane *lane, struct standby_lines *lines,
                                 struct error *error)
{
    const struct claim known = lines->primary != NULL ? lines->primary->rank : (struct claim){0};
    lines->primary = NULL;
    enum status status = standby_list(
        lane,
        (struct standby_listing){
            .prefix = "", .only_folders = true, .visit = standby_note_line, .context = lines},
        error);
    struct standby_line *best = NULL, *locked = NULL;
    for (size_t i = 0; i < lines->count && status == STATUS_OK; i++) {
        struct standby_line *line = &lines->all[i];
        bool is_replaced = line->is_primary && claim_is_above(known, line->rank);
        status = is_replaced ? STATUS_OK : standby_judge_line(lane, line, error);
        if (status == STATUS_KEY_DENIED) {
            locked = standby_line_is_past(line, locked) ? locked : line;
            status = STATUS_OK;
        }
        best =
            line->is_primary && (best == NULL || standby_line_is_later(line, best)) ? line : best;
    }
    status = status == STATUS_OK ? standby_check_choice(lines, best, locked, error) : status;
    lines->is_locked = status == STATUS_KEY_DENIED;
    if (lines->is_locked || (status == STATUS_OK && best != NULL)) {
        lane->follows_encrypted = lines->is_locked || archive_state_is_encrypted(best->state.text);
    }
    if (status == STATUS_OK && best == NULL) {
        return error_set(error, STATUS_NOT_FOUND,
                         "the store has no state below %s: check --bucket and --prefix, and that "
                         "both sites' certificates are of one cluster",
                         lane->location.root);
    }
    lines->primary = status == STATUS_OK ? best : NULL;
    return status;
}

/* A replaced primary may have gone on for a while, so the highest line with a state counts. */
enum status standby_fetch_at(struct lane *lane, const struct standby_lines *lines, uint64_t at_ms,
                             struct fetched_state *out, struct error *error)
{
    const struct standby_line *best = NULL;
    for (const struct standby_line *line = lines->all; line < lines->all + lines->count; line++) {
        if (line->is_primary && line->first_ms <= at_ms &&
            (best == NULL || standby_line_is_later(line, best))) {
            best = line;
        }
    }
    return best != NULL ? fetch_state_at(lane, best->line, at_ms, out, error)
                        : error_set(error, STATUS_NOT_FOUND, "the store has no state of that time");
}

uint64_t standby_oldest_ms(const struct standby_lines *lines, uint64_t safe_ms)
{
    uint64_t first_ms = safe_ms;
    for (const struct standby_line *line = lines->all; line < lines->all + lines->count; line++) {
        first_ms = line->is_primary ? min_u64(first_ms, line->first_ms) : first_ms;
    }
    return max_u64(first_ms, safe_ms - min_u64(safe_ms, lines->primary->life_ms));
}

/* ---- claims ---- */

struct standby_claims {
    uint64_t only_line, highest_number;
    struct claim best;
};

static enum status standby_note_claim(void *context, const char *name)
{
    struct standby_claims *claims = context;
    struct claim claim;
    if (claim_parse(name, &claim)) {
        claims->highest_number = max_u64(claims->highest_number, claim.number);
        if (claim.is_final && (claims->only_line == 0 || claim.line == claims->only_line) &&
            claim_is_above(claim, claims->best)) {
            claims->best = claim;
        }
    }
    return STATUS_OK;
}

enum status standby_read_claims(struct lane *lane, uint64_t only_line, struct arena *arena,
                                Weir__SiteSurvey *out, struct error *error)
{
    struct standby_claims claims = {.only_line = only_line};
    enum status status =
        standby_list(lane,
                     (struct standby_listing){
                         .prefix = CLAIM_PREFIX, .visit = standby_note_claim, .context = &claims},
                     error);
    out->highest_number = claims.highest_number;
    out->claim = NULL;
    if (status != STATUS_OK || claims.best.number == 0) {
        return status;
    }
    out->claim = arena_take(arena, sizeof(*out->claim));
    if (out->claim == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    weir__found_claim__init(out->claim);
    out->claim->number = claims.best.number;
    out->claim->line = claims.best.line;
    out->claim->is_final = true;
    if (out->claim_has_state) {
        return STATUS_OK;
    }
    char name[CLAIM_NAME_BYTES];
    AUTO(buf_release) struct buf body = {0};
    claim_name(claims.best, name);
    enum standby_body kind;
    status = standby_get(lane, name, ARCHIVE_CLAIM_BYTES_MAX, &body, &kind, error);
    const struct bytes copy = arena_copy(arena, buf_bytes(&body));
    out->claim->body = (ProtobufCBinaryData){copy.size, (uint8_t *)(uintptr_t)copy.data};
    return status;
}

/* ---- reports ---- */

static enum status standby_note_report(void *context, const char *name)
{
    struct standby_names *names = context;
    const char *site = name + min_u64(strlen(name), strlen(SITE_REPORT_PREFIX));
    if (names->count < STANDBY_REPORTS_MAX && site_name_is_good(site)) {
        (void)snprintf(names->name[names->count++], SITE_NAME_BYTES, "%.32s", site);
    }
    return STATUS_OK;
}

static int standby_compare_names(const void *left, const void *right)
{
    return strcmp(left, right);
}

/* In place of a report under keys that we lack. NULL: out of memory. */
static Weir__SiteReport *standby_locked_report(const char *site, uint64_t now_ms,
                                               struct arena *arena)
{
    Weir__SiteReport *report = arena_take(arena, sizeof(*report));
    char *name = arena_take(arena, SITE_NAME_BYTES);
    if (arena->failed) {
        return NULL;
    }
    (void)snprintf(name, SITE_NAME_BYTES, "%s", site);
    weir__site_report__init(report);
    report->name = name;
    report->time_ms = now_ms;
    report->silent_ms = now_ms + STANDBY_UNREAD_MS;
    report->obstacle = admin_text(STANDBY_LOCKED_TEXT);
    return report;
}

enum status standby_read_report(struct lane *lane, const char *site, struct arena *arena,
                                Weir__SiteReport **out, struct error *error)
{
    char name[ARCHIVE_NAME_BYTES];
    AUTO(buf_release) struct buf body = {0};
    (void)snprintf(name, sizeof(name), SITE_REPORT_PREFIX "%s", site);
    enum standby_body kind;
    enum status status = standby_get(lane, name, STANDBY_REPORT_BYTES_MAX, &body, &kind, error);
    Weir__SiteReport *report = weir__site_report__unpack(IN_ARENA(arena), body.size, body.data);
    *out = report != NULL && strcmp(report->name, site) == 0 ? report : NULL;
    worker_lock(lane->worker);
    const struct worker *worker = lane->worker;
    if (kind == BODY_LOCKED && worker->view.is_encrypted) {
        *out = standby_locked_report(site, worker->view.now_ms, arena);
    } else if (kind == BODY_CLEAR && worker->encryption.refuses_clear) {
        *out = NULL;
    } else if (kind == BODY_CLEAR && worker->view.is_encrypted && *out != NULL &&
               report->role == SITE_ROLE(STANDBY)) {
        report->obstacle = admin_text("it has not read the encrypted archive yet: upgrade it, if "
                                      "it runs an earlier release");
    }
    worker_unlock(lane->worker);
    return status;
}

enum status standby_read_reports(struct lane *lane, struct standby_names *names, bool lists,
                                 struct arena *arena, Weir__SiteSurvey *out, struct error *error)
{
    const struct standby_listing listing = {
        .prefix = SITE_REPORT_PREFIX, .visit = standby_note_report, .context = names};
    names->count = lists ? 0 : names->count;
    enum status status = lists ? standby_list(lane, listing, error) : STATUS_OK;
    qsort(names->name, names->count, SITE_NAME_BYTES, standby_compare_names);
    out->n_reports = 0;
    out->reports = arena_take(arena, STANDBY_REPORTS_MAX * sizeof(Weir__SiteReport *));
    for (size_t i = 0; i < names->count && status == STATUS_OK && !arena->failed; i++) {
        status =
            standby_read_report(lane, names->name[i], arena, &out->reports[out->n_reports], error);
        out->n_reports += out->reports[out->n_reports] != NULL;
    }
    return status;
}

uint64_t standby_gist(Weir__SiteReport report)
{
    uint8_t packed[STANDBY_REPORT_BYTES_MAX];
    Weir__SiteServices has = WEIR__SITE_SERVICES__INIT;
    if (report.has != NULL) {
        has = *report.has;
        has.bytes = report.needs != NULL && has.bytes > report.needs->bytes;
        report.has = &has;
    }
    report.time_ms = report.silent_ms = report.behind_ms = report.proven_ms = 0;
    return weir__site_report__get_packed_size(&report) > sizeof(packed)
               ? 0
               : hash_name(bytes_of(packed, weir__site_report__pack(&report, packed)));
}

/* ---- the hint ---- */

#define STANDBY_HINT_NAME SITE_REPORT_PREFIX "switch.hint" /* no site can have that name */

enum status standby_put_hint(struct lane *lane, struct standby_hint hint, struct error *error)
{
    char text[40];
    (void)snprintf(text, sizeof(text), "%016" PRIx64 " %016" PRIx64, hint.line, hint.handover);
    return standby_put(lane, STANDBY_HINT_NAME, bytes_of_string(text), error);
}

struct standby_hint standby_read_hint(struct lane *lane)
{
    AUTO(buf_release) struct buf body = {0};
    char text[40] = "", *rest = NULL;
    enum standby_body kind;
    if (standby_get(lane, STANDBY_HINT_NAME, STANDBY_REPORT_BYTES_MAX, &body, &kind,
                    &(struct error){0}) == STATUS_OK &&
        body.size > 0 && body.size < sizeof(text)) {
        memcpy(text, body.data, body.size);
    }
    uint64_t line = strtoull(text, &rest, 16);
    return (struct standby_hint){line, strtoull(rest, NULL, 16)};
}
