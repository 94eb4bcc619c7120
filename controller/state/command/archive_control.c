/* ARCHIVE_CONTROL: what operators ask of the archive (proto/schema/archive.proto). */
#include <inttypes.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/dev_cluster.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "lib/delivery/spec/target.h"
#include "proto/schema/command_version.h"
#include "proto/schema/queue_keys.h"

enum { BUCKET_MAX = 255 };
enum { MAX_BEHIND_LAGS = 3, MAX_BEHIND_MS_MIN = 5000 };

struct request {
    struct db *db;
    const Weir__ArchiveControl *in;
    struct db_result *result;
    Weir__ClusterSettings *settings;
    struct db_stream stream;
    Weir__StreamAttributes *attributes; /* of the stream */
};

static void request_release(struct request *r)
{
    settings_free(&r->settings);
    attributes_free(&r->attributes);
}

/* ---- where the archive is ---- */

bool archive_uses_target(struct db *db, const char *name)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    return settings != NULL && settings->archive != NULL &&
           strcmp(settings->archive->target, name) == 0;
}

/* One part of a path: printable ASCII, and neither empty, "." nor "..". */
static bool is_name(const char *text, size_t length)
{
    for (size_t i = 0; i < length; i++) {
        if (text[i] < ' ' || text[i] > '~' || text[i] == '/') {
            return false;
        }
    }
    return length > 2 || strncmp(text, "..", length) != 0;
}

/* Without the slashes at its ends. False: it is not a valid prefix. */
static bool read_prefix(const char *text, char out[ARCHIVE_PREFIX_MAX + 1])
{
    text += strspn(text, "/");
    size_t length = strlen(text);
    while (length > 0 && text[length - 1] == '/') {
        length--;
    }
    if (length > ARCHIVE_PREFIX_MAX) {
        return false;
    }
    memcpy(out, text, length);
    out[length] = '\0';
    for (size_t at = 0; at < length; at += strcspn(out + at, "/") + 1) {
        if (!is_name(out + at, strcspn(out + at, "/"))) {
            return false;
        }
    }
    return true;
}

static bool has_target(struct db *db, const char *name)
{
    Weir__Definition *row = db_definition_find(db, TARGET_KIND, name);
    bool exists = row != NULL;
    weir__definition__free_unpacked(row, NULL);
    return exists;
}

static bool settings_are_good(struct request *r, const Weir__ArchiveSettings *next)
{
    size_t bucket = strlen(next->bucket);
    if (next->target[0] == '\0') {
        command_refuse(r->result, STATUS_INVALID, "an archive needs a target: pass --target");
    } else if (!has_target(r->db, next->target)) {
        command_refuse(r->result, STATUS_NOT_FOUND,
                       "there is no target %.128s: create it with weirctl delivery target create",
                       next->target);
    } else if (bucket > BUCKET_MAX || (bucket > 0 && !is_name(next->bucket, bucket))) {
        command_refuse(r->result, STATUS_INVALID,
                       "a bucket's name has up to %d printable characters without a slash, and is "
                       "not . or ..",
                       BUCKET_MAX);
    } else if (next->lag_ms < ARCHIVE_LAG_MS_MIN || next->lag_ms > ARCHIVE_LAG_MS_MAX) {
        command_refuse(r->result, STATUS_INVALID, "the archive's lag must be between 1s and 1h");
    } else if (next->keep_ms < ARCHIVE_KEEP_MS_MIN || next->keep_ms > ARCHIVE_KEEP_MS_MAX) {
        command_refuse(r->result, STATUS_INVALID, "the archive's keep must be between 1s and 7d");
    } else if (archive_max_behind_ms(next) != 0 &&
               next->max_behind_ms < max_u64(MAX_BEHIND_LAGS * next->lag_ms, MAX_BEHIND_MS_MIN)) {
        command_refuse(r->result, STATUS_INVALID,
                       "--max-behind must be at least %ds, and %d times the archive's lag",
                       MAX_BEHIND_MS_MIN / 1000, MAX_BEHIND_LAGS);
    }
    return r->result->status == STATUS_OK;
}

/* True, and refused: the archive still has objects. */
static bool is_in_use(struct request *r, const char *what)
{
    uint64_t rows = db_archive_totals(r->db)->rows;
    uint64_t dropped = db_archive_count(r->db, ARCHIVE_DROPPED);
    if (rows > dropped) {
        command_refuse(r->result, STATUS_IN_USE,
                       "%s while it holds %" PRIu64 " shards: switch archiving off for their "
                       "streams first (%s)",
                       what, rows - dropped,
                       r->settings->archive != NULL && r->settings->archive->covers_all
                           ? "weirctl archive set --no-all"
                           : "weirctl archive status lists them");
    } else if (rows > 0) {
        command_refuse(r->result, STATUS_IN_USE,
                       "%s before weir-archivist has deleted the objects of %" PRIu64
                       " shards: try again when weirctl archive status shows none",
                       what, rows);
    }
    return rows > 0;
}

/* A whole restore has resumed no shard yet, so it can still use a copy of the store. Workers reject a
 * place without the cluster's objects (A27). */
static bool may_use_copy(const struct request *r, const Weir__ArchiveSettings *archive)
{
    return r->settings->command_version >= COMMAND_VERSION_6 && archive->is_from_archive &&
           (archive->line == 0 || archive->generation_line != archive->line) &&
           db_archive_count(r->db, ARCHIVE_RESTORING) > 0;
}

/* Records that a shortened retention has deleted do not return with a longer `keep`. */
static void forget_final_shortenings(struct db *db, uint64_t keep_ms)
{
    for (struct archive_row row = {0}; db_archive_next(db, row.shard, &row);
         row.shard |= UINT32_MAX) {
        uint32_t stream = (uint32_t)(row.shard >> 32);
        AUTO(attributes_free) Weir__StreamAttributes *a = db_attributes_get(db, stream);
        if (a == NULL) {
            db_abort(db, STATUS_NO_MEMORY, "out of memory");
            return;
        }
        if (a->archive_former_hours != 0 &&
            db_meta(db)->time_ms >= a->archive_shortened_ms + keep_ms) {
            a->archive_former_hours = 0;
            db_attributes_put(db, stream, a);
        }
    }
}

/* False: refused, and nothing has changed. */
static bool set_coverage(struct request *r, const Weir__ArchiveSettings *in,
                         Weir__ArchiveSettings *next)
{
    bool is_default =
        r->settings->archive == NULL && r->settings->command_version >= COMMAND_VERSION_9;
    if (r->in->ends_all && next->covers_all) {
        if (!archive_uncover_all(r->db, next, r->in->accept_loss, r->result)) {
            return false;
        }
        next->covers_all = next->allows_clear = false;
        db_event(r->db, DB_TOPIC_SETTING, "",
                 "archive: it has only the streams that were named, and no queues or topics");
    } else if (!r->in->ends_all && (in->covers_all || is_default) &&
               (!next->covers_all || (in->allows_clear && !next->allows_clear))) {
        next->covers_all = true;
        next->allows_clear = in->allows_clear;
        db_event(r->db, DB_TOPIC_SETTING, "", "archive: it has all streams, queues and topics%s",
                 next->allows_clear                                  ? ", also in plaintext"
                 : r->settings->command_version >= COMMAND_VERSION_9 ? ""
                                                                     : " that are encrypted");
    }
    return true;
}

/* False: refused. No server can move the CA from one key to another. */
static bool set_recovery_key(struct request *r, const Weir__ArchiveSettings *in,
                             Weir__ArchiveSettings *next)
{
    bool has_key = in->recovery_key[0] != '\0';
    if (has_key && (in->recovery_ca.len > 0 || in->drops_recovery_ca)) {
        next->recovery_ca = in->recovery_ca;
        next->recovery_ca_id = in->recovery_ca_id;
    } else if (has_key && next->recovery_ca.len > 0 &&
               strcmp(in->recovery_key, next->recovery_key) != 0) {
        command_refuse(r->result, STATUS_INVALID,
                       "the CA's key is archived under the present recovery key: add --ca-dir "
                       "with its directory, or give it up with --no-ca");
        return false;
    }
    next->recovery_key = has_key ? in->recovery_key : next->recovery_key;
    return true;
}

static void set(struct request *r)
{
    static const Weir__ArchiveSettings none = WEIR__ARCHIVE_SETTINGS__INIT;
    const Weir__ArchiveSettings *in = r->in->settings != NULL ? r->in->settings : &none;
    const Weir__ArchiveSettings *old = r->settings->archive != NULL ? r->settings->archive : &none;
    char prefix[ARCHIVE_PREFIX_MAX + 1];
    if (!read_prefix(in->prefix[0] != '\0' ? in->prefix : old->prefix, prefix)) {
        command_refuse(r->result, STATUS_INVALID,
                       "a prefix has up to %d printable ASCII characters, and no part that is "
                       "empty, . or ..",
                       ARCHIVE_PREFIX_MAX);
        return;
    }
    Weir__ArchiveSettings next = *old;
    next.prefix = prefix;
    next.target = in->target[0] != '\0' ? in->target : old->target;
    next.bucket = in->bucket[0] != '\0' ? in->bucket : old->bucket;
    next.lag_ms = in->lag_ms != 0 ? in->lag_ms : old == &none ? ARCHIVE_LAG_MS : old->lag_ms;
    uint64_t keep_ms =
        command_has_reached(r->db, COMMAND_VERSION_9) ? ARCHIVE_KEEP_MS : ARCHIVE_KEEP_MS_OF_1_3;
    next.keep_ms = in->keep_ms != 0 ? in->keep_ms : old == &none ? keep_ms : old->keep_ms;
    if (in->max_behind_ms != 0) {
        uint64_t as_auto = command_has_reached(r->db, COMMAND_VERSION_9) ? ARCHIVE_MAX_BEHIND_AUTO
                                                                         : ARCHIVE_MAX_BEHIND_OFF;
        next.max_behind_ms = in->max_behind_ms == as_auto ? 0 : in->max_behind_ms;
    }
    bool differs = strcmp(next.target, old->target) != 0 || strcmp(next.bucket, old->bucket) != 0 ||
                   strcmp(next.prefix, old->prefix) != 0;
    bool moves = differs && !may_use_copy(r, old);
    if (!settings_are_good(r, &next) || !set_recovery_key(r, in, &next) ||
        (moves && !archive_is_unused(r->db, old) &&
         is_in_use(r, "the archive's target, bucket and prefix cannot change")) ||
        !set_coverage(r, in, &next)) {
        return;
    }
    if (old->n_old_lines > 0 && r->settings->command_version >= COMMAND_VERSION_5) {
        next.longest_lag_ms = max_u64(old->longest_lag_ms, old->lag_ms);
    }
    if (next.keep_ms > old->keep_ms && r->settings->command_version >= COMMAND_VERSION_6) {
        forget_final_shortenings(r->db, old->keep_ms);
    }
    if (moves) { /* nothing of its lines is at the new place */
        next.line = 0;
        next.n_old_lines = 0;
        next.owns_old_lines = next.has_objects = false;
        site_start_over(r->db, r->settings);
    }
    Weir__ClusterSettings settings = *r->settings;
    settings.archive = &next;
    db_settings_put(r->db, &settings);
    if (next.covers_all && (in->covers_all || !old->covers_all)) {
        archive_cover_all(r->db, &next);
    }
    db_event(r->db, DB_TOPIC_SETTING, "",
             "archive: target %.60s, bucket '%.60s', prefix '%.60s', lag %" PRIu64
             " s, keep %" PRIu64 " s",
             next.target, next.bucket, next.prefix, next.lag_ms / 1000, next.keep_ms / 1000);
    if (strcmp(next.recovery_key, old->recovery_key) != 0) {
        db_event(r->db, DB_TOPIC_SETTING, "", "archive: it has a new recovery key");
    }
    if (next.max_behind_ms != old->max_behind_ms) {
        uint64_t limit_ms = archive_max_behind_ms(&next);
        db_event(r->db, DB_TOPIC_SETTING, "", "archive: max-behind %" PRIu64 " s%s",
                 limit_ms / 1000,
                 in->max_behind_ms == ARCHIVE_MAX_BEHIND_AUTO ? ", which is auto"
                 : limit_ms == 0                              ? ", which is off"
                                                              : "");
    }
}

/* For rows without objects, and for the reset of 'weir dev', which runs no archivist. */
static void forget_dropped_rows(struct db *db)
{
    struct archive_row row;
    for (uint64_t after = 0; db_archive_next(db, after, &row); after = row.shard) {
        if (row.state == ARCHIVE_DROPPED) {
            db_archive_delete(db, row.shard);
        }
    }
}

static void unset(struct request *r)
{
    struct db_stream audit;
    if (archive_is_unused(r->db, r->settings->archive)) {
        if (!archive_uncover_all(r->db, r->settings->archive, true, r->result)) {
            return;
        }
        forget_dropped_rows(r->db);
    }
    if (r->in->accept_loss && is_dev_cluster(db_meta(r->db)->cluster) &&
        r->settings->command_version >= COMMAND_VERSION_8 &&
        db_archive_totals(r->db)->rows == db_archive_count(r->db, ARCHIVE_DROPPED)) {
        forget_dropped_rows(r->db);
    }
    if (!is_in_use(r, "the archive cannot be removed")) {
        if (db_stream_get(r->db, r->settings->archive->audit_stream, &audit) &&
            audit.state != DB_STREAM_DELETING) {
            command_drop_stream(r->db, &audit);
        }
        site_start_over(r->db, r->settings);
        Weir__ClusterSettings settings = *r->settings;
        settings.archive = NULL;
        db_settings_put(r->db, &settings);
        db_event(r->db, DB_TOPIC_SETTING, "", "the archive was removed");
    }
}

/* A27. With a new line, workers upload the state and the packs again. */
static void reinitialize(struct request *r)
{
    Weir__ArchiveSettings *archive = r->settings->archive;
    if (!r->in->accept_loss) {
        command_refuse(r->result, STATUS_INVALID,
                       "this lets workers use a store that lacks the archive's objects: confirm "
                       "with --accept-loss");
        return;
    }
    archive->owns_old_lines = archive->owns_old_lines || archive->n_old_lines == 0;
    if (archive->line != 0 && !archive_add_old_line(archive, archive->line)) {
        r->result->status = STATUS_NO_MEMORY;
        return;
    }
    archive->line = 0;
    archive->has_objects = false;
    db_settings_put(r->db, r->settings);
    db_event(r->db, DB_TOPIC_SETTING, "", "archive: reinitialized, so its store may be empty");
}

/* ---- streams ---- */

static bool find_stream(struct request *r)
{
    const char *name = r->in->stream;
    bool skips_damage = r->in->action == WEIR__ARCHIVE_CONTROL__ACTION__SKIP &&
                        r->settings->command_version >= COMMAND_VERSION_8;
    if (stream_is_hidden(name) && !skips_damage) {
        command_refuse(r->result, STATUS_INVALID,
                       "the streams that hold queues and topics cannot be archived%s",
                       r->settings->command_version >= COMMAND_VERSION_8
                           ? " one by one: see weirctl archive set --help"
                           : "");
        return false;
    }
    if (!stream_is_hidden(name) && !command_name_is_good(name, r->result)) {
        return false;
    }
    if (!archive_find_stream(r->db, name, &r->stream) || r->stream.state == DB_STREAM_DELETING) {
        command_refuse(r->result, STATUS_NOT_FOUND, "there is no stream %s", name);
        return false;
    }
    r->attributes = db_attributes_get(r->db, r->stream.id);
    if (r->attributes == NULL) {
        r->result->status = STATUS_NO_MEMORY;
    }
    return r->attributes != NULL;
}

static uint64_t time_before(struct db *db, uint64_t seconds)
{
    return db_meta(db)->time_ms - min_u64(db_meta(db)->time_ms, seconds * 1000);
}

static void refuse_lacking(struct request *r)
{
    command_refuse(r->result, STATUS_INVALID,
                   "the stream has an archive that the restored backup does not know: restore from "
                   "that archive's backup, or give its records up with --off --accept-loss");
}

static void stream_on(struct request *r)
{
    Weir__StreamAttributes *a = r->attributes;
    if (a->lacks_archive) {
        refuse_lacking(r);
        return;
    }
    /* Without --local, an excepted stream is taken back as it was. Naming one that is covered gives it
     * the default of --local, unless it is retained by size. */
    bool gets_default = a->archive_is_implied && a->retention_mib == 0 &&
                        r->settings->command_version >= COMMAND_VERSION_9;
    bool is_implied = r->settings->archive->covers_all && r->in->local_s == 0 && !gets_default &&
                      (a->archive_local_s == 0 || a->archive_is_implied);
    if (a->retention_mib != 0 && !is_implied) {
        command_refuse(r->result, STATUS_INVALID,
                       "stream %s is retained by size, which would delete records before they are "
                       "archived: weirctl stream retention-size %s none",
                       r->stream.name, r->stream.name);
        return;
    }
    bool is_new = a->archive_local_s == 0;
    uint32_t local_s = r->in->local_s != 0      ? r->in->local_s
                       : is_implied             ? ARCHIVE_LOCAL_S_MAX
                       : is_new || gets_default ? ARCHIVE_LOCAL_S
                                                : a->archive_local_s;
    if (local_s < ARCHIVE_LOCAL_S_MIN || local_s > ARCHIVE_LOCAL_S_MAX) {
        command_refuse(r->result, STATUS_INVALID, "--local must be between %d seconds and %d hours",
                       ARCHIVE_LOCAL_S_MIN, COMMAND_RETENTION_HOURS_MAX);
        return;
    }
    bool allows_clear = r->in->allow_clear || r->settings->archive->allows_clear;
    if (is_new && !a->encrypted && !allows_clear && !archive_is_encrypted(r->settings->archive)) {
        command_refuse(r->result, STATUS_INVALID,
                       "stream %s is not encrypted, so its records would be in plaintext in the "
                       "object store: encrypt it first, or pass --allow-clear",
                       r->stream.name);
        return;
    }
    Weir__StreamAttributes__Plaintext before = a->archive_plaintext;
    if ((is_new || r->in->allow_clear) && command_has_reached(r->db, COMMAND_VERSION_5)) {
        a->archive_plaintext = allows_clear ? WEIR__STREAM_ATTRIBUTES__PLAINTEXT__ALLOWED
                                            : WEIR__STREAM_ATTRIBUTES__PLAINTEXT__REFUSED;
    }
    if ((local_s == a->archive_local_s && before == a->archive_plaintext &&
         is_implied == a->archive_is_implied) ||
        (is_new && archive_holds_stream(r->db, r->stream.id, r->result))) {
        return;
    }
    if (!is_new && local_s != a->archive_local_s) {
        a->archive_held_ms = max_u64(a->archive_held_ms, time_before(r->db, a->archive_local_s));
    }
    a->archive_local_s = local_s;
    a->archive_is_implied = is_implied;
    a->archive_is_off = false;
    if (is_new) {
        archive_begin_uploads(r->db, &r->stream, a);
    }
    db_attributes_put(r->db, r->stream.id, a);
    db_event(
        r->db, DB_TOPIC_STREAM, r->stream.name, "is archived%s; brokers keep its records for %u s",
        a->encrypted || archive_is_encrypted(r->settings->archive) ? "" : " in plaintext", local_s);
}

/* A11. False, and refused: some records within the retention may be only in the store. */
static bool brokers_hold_all(struct request *r)
{
    if (r->attributes->archive_is_implied &&
        archive_implied_is_local(r->db, r->settings->archive, &r->stream, r->attributes)) {
        return true;
    }
    uint64_t retention_s = (uint64_t)r->stream.retention_hours * 3600;
    uint64_t held_ms = max_u64(r->attributes->archive_held_ms, r->settings->archive->restored_ms);
    uint64_t needed_ms = time_before(r->db, retention_s);
    if (retention_s > r->attributes->archive_local_s) {
        command_refuse(r->result, STATUS_INVALID,
                       "brokers keep less than the stream's retention, so older records would be "
                       "lost. Lower the retention; or raise --local to it and wait until brokers "
                       "have held that much; or pass --accept-loss");
    } else if (held_ms > max_u64(needed_ms, r->stream.created_ms)) {
        command_refuse(r->result, STATUS_INVALID,
                       "some records may be only in the archive, since --local was raised, a "
                       "replica was moved or the cluster was restored. They expire in %" PRIu64
                       " min: wait, or pass --accept-loss",
                       (held_ms - needed_ms + 59999) / 60000);
    }
    return r->result->status == STATUS_OK;
}

static void stream_off(struct request *r)
{
    Weir__StreamAttributes *a = r->attributes;
    if (a->lacks_archive && !r->in->accept_loss) {
        refuse_lacking(r);
        return;
    }
    bool is_archived = a->archive_local_s != 0 || a->lacks_archive;
    if (is_archived && (archive_holds_stream(r->db, r->stream.id, r->result) ||
                        (!r->in->accept_loss && !brokers_hold_all(r)))) {
        return;
    }
    a->archive_is_off = r->settings->archive != NULL && r->settings->archive->covers_all;
    if (is_archived) {
        archive_stop_stream(r->db, &r->stream, a);
    } else if (a->archive_is_off) {
        db_attributes_put(r->db, r->stream.id, a);
    }
}

static void skip_before(struct request *r, struct archive_row *row)
{
    uint64_t offset = min_u64(r->in->before, row->tip.end);
    if (offset <= row->first.offset) {
        command_refuse(r->result, STATUS_INVALID, "the archive of shard %u has no earlier record",
                       r->in->shard);
    } else if (!r->in->accept_loss) {
        command_refuse(r->result, STATUS_INVALID,
                       "this deletes records: confirm with --accept-loss");
    } else {
        archive_row_trim(row, offset);
        db_archive_put(r->db, row);
        db_event_of_shard(r->db, DB_TOPIC_STREAM, row->shard, 0,
                          "archive: the records before offset %" PRIu64 " were given up", offset);
    }
}

static void skip(struct request *r)
{
    struct archive_row row;
    if (!db_archive_get(r->db, db_shard_id(r->stream.id, r->in->shard), &row) ||
        row.state == ARCHIVE_DROPPED) {
        command_refuse(r->result, STATUS_NOT_FOUND, "shard %u of stream %s has no archive",
                       r->in->shard, r->stream.name);
        return;
    }
    if (r->in->before != 0) {
        skip_before(r, &row);
        return;
    }
    uint32_t count = archive_row_skip(&row);
    if (count == 0) {
        command_refuse(r->result, STATUS_INVALID,
                       "shard %u has no damaged range and no gap to skip: weirctl archive status "
                       "lists the problems",
                       r->in->shard);
    } else if (!r->in->accept_loss) {
        command_refuse(r->result, STATUS_INVALID,
                       "the records of the skipped ranges will be lost permanently: confirm with "
                       "--accept-loss");
    } else {
        db_archive_put(r->db, &row);
        db_event_of_shard(r->db, DB_TOPIC_STREAM, row.shard, 0,
                          "archive: %u range%s skipped, and the records there are lost", count,
                          count == 1 ? " was" : "s were");
    }
}

/* ---- after a restore ---- */

static void adopt(struct request *r)
{
    uint64_t waiting =
        db_archive_count(r->db, ARCHIVE_BEHIND) + db_archive_count(r->db, ARCHIVE_RESTORING);
    if (waiting > 0) {
        command_refuse(r->result, STATUS_IN_USE,
                       "%" PRIu64 " shards have not been restored from the archive yet: run "
                       "weir-archivist, and wait until weirctl archive status shows none",
                       waiting);
    } else if (r->settings->archive->n_old_lines > 0 && !r->settings->archive->owns_old_lines) {
        r->settings->archive->owns_old_lines = true;
        db_settings_put(r->db, r->settings);
        db_event(r->db, DB_TOPIC_SETTING, "",
                 "archive: the objects from before the restore were adopted, and may be deleted");
    }
}

static void allow_fewer_zones(struct request *r)
{
    if (!r->settings->archive->fewer_zones) {
        r->settings->archive->fewer_zones = true;
        db_settings_put(r->db, r->settings);
        db_event(r->db, DB_TOPIC_SETTING, "",
                 "archive: restored shards may have several replicas in one zone");
    }
}

static bool needs_archive(struct db *db, const Weir__ArchiveControl *in)
{
    struct db_stream stream;
    if (in->action == WEIR__ARCHIVE_CONTROL__ACTION__STREAM_OFF &&
        db_stream_find(db, in->stream, &stream)) {
        AUTO(attributes_free) Weir__StreamAttributes *a = db_attributes_get(db, stream.id);
        return a == NULL || !a->lacks_archive;
    }
    return in->action != WEIR__ARCHIVE_CONTROL__ACTION__SET;
}

void archive_control(struct db *db, const Weir__ArchiveControl *in, struct db_result *result)
{
    static const struct {
        void (*run)(struct request *r);
        bool has_stream;
    } actions[] = {
        [WEIR__ARCHIVE_CONTROL__ACTION__SET] = {set, false},
        [WEIR__ARCHIVE_CONTROL__ACTION__UNSET] = {unset, false},
        [WEIR__ARCHIVE_CONTROL__ACTION__STREAM_ON] = {stream_on, true},
        [WEIR__ARCHIVE_CONTROL__ACTION__STREAM_OFF] = {stream_off, true},
        [WEIR__ARCHIVE_CONTROL__ACTION__SKIP] = {skip, true},
        [WEIR__ARCHIVE_CONTROL__ACTION__SKIP_BEFORE] = {skip, true},
        [WEIR__ARCHIVE_CONTROL__ACTION__ADOPT] = {adopt, false},
        [WEIR__ARCHIVE_CONTROL__ACTION__ALLOW_FEWER_ZONES] = {allow_fewer_zones, false},
        [WEIR__ARCHIVE_CONTROL__ACTION__REINITIALIZE] = {reinitialize, false},
    };
    AUTO(request_release)
    struct request r = {.db = db, .in = in, .result = result, .settings = db_settings_get(db)};
    size_t action = (unsigned)in->action;
    if (r.settings == NULL) {
        result->status = STATUS_NO_MEMORY;
    } else if (action >= sizeof(actions) / sizeof(actions[0]) || actions[action].run == NULL) {
        command_refuse(result, STATUS_UNSUPPORTED,
                       "the controllers do not know this change of the archive");
    } else if (r.settings->archive == NULL && needs_archive(db, in)) {
        command_refuse(result, STATUS_INVALID,
                       "the cluster has no archive: set one up with weirctl archive set");
    } else if (!actions[action].has_stream || find_stream(&r)) {
        actions[action].run(&r);
    }
}
