/* The streams in the brokers' copy. No hidden stream has had an election since the restore. The
 * others are in service, so the shards that the backup has only move on in their lineage. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/escrow.h"
#include "controller/state/command/kafka_topic.h"
#include "controller/state/command/reshard.h"
#include "proto/schema/command_version.h"

/* ---- shards ---- */

static void expire_shard(struct queue_change *c, uint64_t id)
{
    struct db_shard row = {.id = id, .phase = DB_SHARD_DELETED, .granted = true};
    (void)db_shard_get(c->db, id, &row);
    row.lineage.state = DB_SHARD_CLOSED;
    command_forget_shard(c->db, row);
    db_shard_lineage_put(c->db, &row);
}

static bool is_shard_well_formed(const Weir__EscrowShard *in)
{
    return in->replicas != NULL && in->hash_first.len == HASH_KEY_BYTES &&
           in->hash_last.len == HASH_KEY_BYTES && in->n_parents <= DB_PARENTS_MAX &&
           in->state <= DB_SHARD_CLOSED;
}

static struct db_lineage lineage_of(const Weir__EscrowShard *in)
{
    struct db_lineage lineage = {.state = (enum db_shard_state)in->state,
                                 .final_offset = in->final_offset,
                                 .closed_ms = in->closed_ms};
    for (size_t i = 0; i < in->n_parents; i++) {
        lineage.parent[lineage.parent_count++] = in->parents[i];
    }
    return lineage;
}

static void restore_shard(struct db *db, const Weir__EscrowShard *in)
{
    struct db_shard row = {.id = in->replicas->shard, .preferred = in->preferred};
    if (!db_shard_get(db, row.id, &row)) {
        db_broker_load_add(db, row.preferred, 0, 1);
    }
    row.range = (struct hash_range){hash_key_from_bytes(in->hash_first.data),
                                    hash_key_from_bytes(in->hash_last.data)};
    row.created_s = in->created_s;
    row.phase = DB_SHARD_ELECTING;
    row.epoch = (uint32_t)max_u64(row.epoch, db_renewed_epoch(db, in->epoch));
    row.generation = (uint32_t)max_u64(row.generation, in->generation);
    row.granted = in->granted;
    row.lineage = lineage_of(in);
    db_shard_put(db, &row);
    db_shard_lineage_put(db, &row);
    if (command_take_replicas(db, row, in->replicas, true) && !in->granted &&
        db_shard_get(db, row.id, &row)) {
        for (uint32_t v = 0; v < row.cfg.voter_count; v++) {
            row.cfg.voter[v].is_presumed = false; /* it has no records yet (R14) */
        }
        db_shard_configs_put(db, &row);
    }
}

static int stage_of(struct db_lineage lineage)
{
    return lineage.state == DB_SHARD_WAITING ? -1 : (int)lineage.state;
}

static void advance_shard(struct db *db, struct db_shard row, const Weir__EscrowShard *in)
{
    if (row.phase != DB_SHARD_DELETED && stage_of(lineage_of(in)) > stage_of(row.lineage)) {
        row.granted = row.granted || row.lineage.state == DB_SHARD_WAITING;
        row.created_s = in->created_s;
        row.lineage = lineage_of(in);
        db_shard_put(db, &row);
        db_shard_lineage_put(db, &row);
    }
    command_recall(db, in->replicas);
}

/* A worker finds its objects in the former lines (A22). */
static void restore_archive_row(struct db *db, uint64_t id)
{
    AUTO(attributes_free)
    Weir__StreamAttributes *attributes = db_attributes_get(db, (uint32_t)(id >> 32));
    uint64_t since_ms = attributes == NULL ? 0 : attributes->archive_since_ms;
    struct db_shard shard;
    if (since_ms != 0 && db_shard_get(db, id, &shard)) {
        struct archive_row row = archive_new_row(&shard);
        archive_row_start(&row, since_ms, db_lease_number_take(db));
        archive_row_restore(&row, shard.cfg.voter_count == 0);
        db_archive_put(db, &row);
    }
}

void escrow_restore_shard(struct queue_change *c, const Weir__EscrowShard *in)
{
    struct db_stream stream;
    struct db_shard row;
    uint64_t id = is_shard_well_formed(in) ? in->replicas->shard : 0;
    if (!db_stream_get(c->db, (uint32_t)(id >> 32), &stream) ||
        stream.state == DB_STREAM_DELETING || (uint32_t)id > stream.shard_count) {
        return;
    }
    if (db_shard_get(c->db, id, &row)) {
        advance_shard(c->db, row, in);
    } else {
        restore_shard(c->db, in);
        restore_archive_row(c->db, id);
        stream.shard_count++;
        db_stream_put(c->db, &stream);
    }
    if (in->has_expired) {
        expire_shard(c, id);
    }
}

/* ---- streams ---- */

static bool is_well_formed(const Weir__EscrowStream *in)
{
    for (size_t i = 0; i < in->n_shards; i++) {
        if (!is_shard_well_formed(in->shards[i])) {
            return false;
        }
    }
    return stream_is_hidden(in->info->name) && in->info->id < INT32_MAX &&
           in->info->shard_count <= RESHARD_SHARDS_EVER_MAX;
}

static void use_stream_id(struct db *db, uint32_t id)
{
    while (db_meta(db)->next_stream <= id) { /* after an earlier restore, by a few */
        (void)db_stream_id_take(db);
    }
}

/* Whether the stream has objects at a place that these settings do not name. */
static bool lacks_archive(const Weir__ArchiveSettings *known, const Weir__EscrowStream *in)
{
    const Weir__ArchiveSettings *place = in->archive;
    if (in->info->attributes->archive_since_ms == 0) {
        return in->info->attributes->lacks_archive; /* since an earlier restore */
    }
    return known == NULL || (place != NULL && (strcmp(place->target, known->target) != 0 ||
                                               strcmp(place->bucket, known->bucket) != 0 ||
                                               strcmp(place->prefix, known->prefix) != 0));
}

/* The backup's rows stay where they are of the copy's archive. */
static void follow_hidden_archive(const struct db_shard *shard, void *db)
{
    AUTO(attributes_free)
    Weir__StreamAttributes *attributes = db_attributes_get(db, (uint32_t)(shard->id >> 32));
    struct archive_row row;
    if (attributes == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
    } else if (attributes->archive_since_ms == 0) {
        if (db_archive_get(db, shard->id, &row) && row.since_ms != 0) {
            archive_drop_shard(db, shard->id);
        }
    } else if (shard->phase != DB_SHARD_DELETED &&
               (!db_archive_get(db, shard->id, &row) || row.state == ARCHIVE_DROPPED ||
                row.since_ms != attributes->archive_since_ms)) {
        restore_archive_row(db, shard->id);
    }
}

/* Brokers hold all of a hidden stream unless it was restored, so it can do without an archive that
 * the backup does not know. */
static void restore_hidden_attributes(struct db *db, const Weir__EscrowStream *in)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    CHECK(settings != NULL); /* going on without them would make controllers differ */
    Weir__StreamAttributes attributes = *in->info->attributes;
    if (lacks_archive(settings->archive, in)) {
        attributes.archive_since_ms = attributes.archive_held_ms = attributes.archive_local_s = 0;
        attributes.archive_is_implied = false;
    }
    db_attributes_put(db, in->info->id, &attributes);
    db_shard_each(db, in->info->id, follow_hidden_archive, db);
}

static void restore_hidden(struct queue_change *c, const Weir__EscrowStream *in)
{
    const Weir__StreamInfo *info = in->info;
    struct db_stream stream = {.id = info->id,
                               .state = (enum db_stream_state)info->state,
                               .created_ms = info->created_ms,
                               .retention_hours = info->retention_hours,
                               .shard_count = info->shard_count};
    (void)snprintf(stream.name, sizeof(stream.name), "%s", info->name);
    for (uint32_t number = 0, next = 0; number < stream.shard_count; number++) {
        uint64_t id = db_shard_id(stream.id, number);
        if (next < in->n_shards && in->shards[next]->replicas->shard == id) {
            stream.waiting += !in->shards[next]->granted && stream.state == DB_STREAM_CREATING;
            restore_shard(c->db, in->shards[next++]);
        } else {
            expire_shard(c, id);
        }
    }
    use_stream_id(c->db, stream.id);
    db_stream_put(c->db, &stream);
    restore_hidden_attributes(c->db, in);
    db_reshard_delete(c->db, stream.id);
    if (in->is_resharding) {
        db_reshard_put(c->db, stream.id, in->reshard_target);
    }
    if (in->ledger != NULL) {
        struct db_ledger ledger = {.stream = stream.id,
                                   .keep_s = info->attributes->ledger_keep_s,
                                   .queue = in->ledger->queue,
                                   .is_encrypted = info->attributes->encrypted,
                                   .is_restored = true};
        (void)snprintf(ledger.key, sizeof(ledger.key), "%s", in->ledger->key);
        db_ledger_put(c->db, &ledger);
    } else if (in->topics != NULL) {
        (void)db_topic_stream_use(c->db, in->topics, 1); /* until escrow_finish_streams() */
    }
}

static void restore_encryption(struct db *db, uint32_t stream, const Weir__StreamAttributes *from)
{
    AUTO(attributes_free) Weir__StreamAttributes *old = db_attributes_get(db, stream);
    if (old != NULL && from->data_key_version != 0 &&
        from->data_key_version >= old->data_key_version) {
        Weir__StreamAttributes merged = *old;
        merged.encrypted = from->encrypted;
        merged.hides_sizes = from->hides_sizes;
        merged.key_id = from->key_id;
        merged.data_keys = from->data_keys;
        merged.n_data_keys = from->n_data_keys;
        merged.data_key_version = from->data_key_version;
        db_attributes_put(db, stream, &merged);
    }
}

static void rearchive_shard(const struct db_shard *shard, void *db)
{
    if (shard->phase != DB_SHARD_DELETED) {
        restore_archive_row(db, shard->id);
    }
}

static void unarchive_shard(const struct db_shard *shard, void *db)
{
    archive_drop_shard(db, shard->id);
}

/* If archiving began after the backup, brokers may have dropped records that only the store has. */
static void restore_archiving(struct db *db, const struct db_stream *stream,
                              const Weir__EscrowStream *in)
{
    const Weir__StreamAttributes *from = in->info->attributes;
    if ((from->archive_since_ms == 0 && !from->lacks_archive) ||
        stream->state == DB_STREAM_DELETING) {
        return;
    }
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    AUTO(attributes_free) Weir__StreamAttributes *a = db_attributes_get(db, stream->id);
    if (settings == NULL || a == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    if (settings->command_version < COMMAND_VERSION_6 ||
        (a->archive_since_ms != 0 && from->archive_since_ms <= a->archive_since_ms)) {
        return;
    }
    a->lacks_archive = lacks_archive(settings->archive, in);
    a->archive_since_ms = a->lacks_archive ? 0 : from->archive_since_ms;
    a->archive_local_s = a->lacks_archive ? 0 : from->archive_local_s;
    a->archive_is_implied = !a->lacks_archive && from->archive_is_implied;
    a->archive_held_ms = from->archive_held_ms;
    a->archive_plaintext = from->archive_plaintext;
    db_attributes_put(db, stream->id, a);
    db_shard_each(db, stream->id, a->lacks_archive ? unarchive_shard : rearchive_shard, db);
    if (a->lacks_archive) {
        db_event(db, DB_TOPIC_SETTING, stream->name,
                 "the stream was restored without its archive, which the backup does not know");
    }
}

/* Goes on with the copy's reshard, or ends the backup's. */
static void restore_reshard(struct queue_change *c, struct db_stream stream,
                            const Weir__EscrowStream *in)
{
    uint32_t target;
    if (stream.state != DB_STREAM_DELETING &&
        (in->is_resharding || db_reshard_get(c->db, stream.id, &target))) {
        stream.state = stream.state == DB_STREAM_ACTIVE ? DB_STREAM_UPDATING : stream.state;
        db_stream_put(c->db, &stream);
        db_reshard_put(c->db, stream.id, in->reshard_target);
        command_reshard_advance(c->db, stream.id, c->result);
    }
}

/* As with the hours, a restore must not bring back a shorter retention. */
static void restore_retention_size(struct db *db, const struct db_stream *stream, uint32_t mib)
{
    AUTO(attributes_free) Weir__StreamAttributes *a = db_attributes_get(db, stream->id);
    if (a != NULL && a->retention_mib != 0 && (mib == 0 || mib > a->retention_mib)) {
        a->retention_mib = mib;
        db_attributes_put(db, stream->id, a);
        db_stream_put(db, stream);
    }
}

/* Policies can name tags. A consumer that was deregistered since keeps no policy. */
static void restore_policies(struct db *db, uint32_t stream, const Weir__StreamAttributes *from)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(attributes_free) Weir__StreamAttributes *old = db_attributes_get(db, stream);
    if (old == NULL) {
        return;
    }
    Weir__StreamAttributes merged = *old;
    Weir__Consumer *consumers = arena_take(&arena, (old->n_consumers + 1) * sizeof(*consumers));
    merged.consumers = arena_take(&arena, (old->n_consumers + 1) * sizeof(Weir__Consumer *));
    CHECK(!arena.failed);
    merged.policy = from->policy;
    merged.policy_binds = from->policy_binds;
    merged.tags = from->tags;
    merged.n_tags = from->n_tags;
    for (size_t i = 0; i < old->n_consumers; i++) {
        static const Weir__Consumer gone = WEIR__CONSUMER__INIT;
        const Weir__Consumer *newer = &gone;
        for (size_t k = 0; k < from->n_consumers; k++) {
            bool is_same = from->consumers[k]->created_s == old->consumers[i]->created_s;
            newer = is_same ? from->consumers[k] : newer;
        }
        consumers[i] = *old->consumers[i];
        consumers[i].policy = newer->policy;
        consumers[i].policy_binds = newer->policy_binds;
        consumers[i].tags = newer->tags;
        consumers[i].n_tags = newer->n_tags;
        merged.consumers[i] = &consumers[i];
    }
    db_attributes_put(db, stream, &merged);
}

void escrow_restore_stream(struct queue_change *c, const Weir__EscrowStream *in)
{
    struct db_stream stream;
    if (in->info == NULL || in->info->attributes == NULL) {
        return;
    }
    if (is_well_formed(in)) {
        restore_hidden(c, in);
    } else if (db_stream_get(c->db, in->info->id, &stream)) {
        if (in->info->retention_hours > stream.retention_hours) {
            stream.retention_hours = in->info->retention_hours;
            db_stream_put(c->db, &stream);
        }
        restore_retention_size(c->db, &stream, in->info->attributes->retention_mib);
        restore_encryption(c->db, stream.id, in->info->attributes);
        if (in->has_permissions) {
            restore_policies(c->db, stream.id, in->info->attributes);
        }
        restore_archiving(c->db, &stream, in);
        kafka_topic_restore(c->db, &stream, in->info->attributes);
        restore_reshard(c, stream, in);
    }
}

static void add_hidden(const struct db_stream *stream, void *context)
{
    struct db_ids *ids = context;
    if (stream_is_hidden(stream->name)) {
        CHECK(ARRAY_ROOM(ids->id, ids->count, ids->capacity));
        ids->id[ids->count++] = stream->id;
    }
}

static void forget_shard(const struct db_shard *shard, void *db)
{
    command_forget_shard(db, *shard);
}

/* An older stream with its name was deleted since the backup, and goes. A newer one was created since
 * the restore, and keeps the name. False: no name is free. */
static bool take_name(struct db *db, const char *name, struct db_stream *stream)
{
    struct db_stream other;
    if (db_stream_find(db, name, &other) && other.id < stream->id &&
        other.state != DB_STREAM_DELETING) {
        db_shard_each(db, other.id, forget_shard, db);
        command_drop_stream(db, &other);
        command_finish_deletions(db);
    }
    (void)snprintf(stream->name, sizeof(stream->name), "%s", name);
    if (db_stream_find(db, name, &other)) {
        (void)snprintf(stream->name, sizeof(stream->name), "%.100s.restored-%u", name, stream->id);
    }
    return !db_stream_find(db, stream->name, &other);
}

void escrow_create_stream(struct queue_change *c, const Weir__EscrowStream *in)
{
    const Weir__StreamInfo *info = in->info;
    struct db_stream stream;
    if (info == NULL || info->attributes == NULL || info->id >= INT32_MAX || in->n_shards == 0 ||
        db_stream_get(c->db, info->id, &stream)) {
        return;
    }
    stream = (struct db_stream){.id = info->id,
                                .state = info->attributes->updating != 0 ? DB_STREAM_UPDATING
                                                                         : DB_STREAM_ACTIVE,
                                .created_ms = info->created_ms,
                                .retention_hours = info->retention_hours};
    if (!take_name(c->db, info->name, &stream)) {
        return;
    }
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(c->db);
    CHECK(settings != NULL); /* going on without them would make controllers differ */
    Weir__StreamAttributes attributes = *info->attributes;
    attributes.lacks_archive = lacks_archive(settings->archive, in);
    if (attributes.lacks_archive) {
        attributes.archive_since_ms = attributes.archive_local_s = 0;
        attributes.archive_is_implied = false;
    }
    use_stream_id(c->db, stream.id);
    db_stream_put(c->db, &stream);
    db_attributes_put(c->db, stream.id, &attributes);
    kafka_topic_restore(c->db, &stream, &attributes);
    for (size_t i = 0; i < in->n_shards; i++) {
        escrow_restore_shard(c, in->shards[i]);
    }
    db_event(c->db, DB_TOPIC_SETTING, stream.name, "the stream was restored from the brokers");
}

void escrow_finish_streams(struct queue_change *c)
{
    struct db_ids hidden = {0};
    struct db_stream stream;
    struct db_ledger ledger;
    db_stream_each(c->db, add_hidden, &hidden);
    for (size_t i = 0; i < hidden.count && db_stream_get(c->db, (uint32_t)hidden.id[i], &stream);
         i++) {
        const Weir__TopicStream *topics = db_topic_stream_get(c->db, stream.id, &c->arena);
        if (topics != NULL ? db_topic_stream_use(c->db, topics, -1) > 0
                           : db_ledger_get(c->db, stream.id, &ledger)) {
            continue;
        }
        for (uint32_t slice = 0; slice < COMMAND_TOPIC_SLICES_MAX; slice++) {
            char name[DB_LEASE_NAME_BYTES];
            struct db_application application;
            command_topic_application(stream.id, slice, name);
            if (db_application_find(c->db, name, &application)) {
                db_application_delete(c->db, application.id);
            }
        }
        db_shard_each(c->db, stream.id, forget_shard, c->db);
        command_drop_stream(c->db, &stream);
    }
    free(hidden.id);
    command_finish_deletions(c->db);
}
