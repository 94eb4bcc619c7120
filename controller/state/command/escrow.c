/* The first command removes the backup's queues and topics, so a new active controller can begin
 * again. Each row comes once, after those that it refers to. A malformed one is skipped. */
#include "controller/state/command/escrow.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/leases.h"
#include "controller/state/command/topics.h"
#include "controller/state/keyring.h"
#include "proto/schema/in_arena.h"

static void note_worker(const struct db_lease_worker *worker, void *out)
{
    *(struct db_lease_worker *)out = *worker;
}

/* A worker of topics that kept its leases would rely on checkpoints and cursors that are lost. */
static void remove_topic_workers(const struct db_application *application, void *db)
{
    while (stream_is_hidden(application->name)) {
        struct db_lease_worker worker = {0};
        db_lease_worker_each(db, application->id, note_worker, &worker);
        if (worker.id == 0) {
            return;
        }
        lease_worker_remove(db, &worker);
    }
}

void escrow_await(struct db *db)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    bool is_due = db_escrow_take_due(db);
    if (is_due) {
        db_application_each(db, remove_topic_workers, db);
    }
    if (settings != NULL && is_due != (settings->escrow_above != 0)) {
        settings->escrow_above = is_due ? db_meta(db)->version + db_queue_totals(db)->version : 0;
        db_settings_put(db, settings);
    }
}

static void remove_alias(struct db *db, const char *alias)
{
    AUTO(ring_key_free) Weir__RingKey *key = ring_find(db, alias);
    for (size_t i = 0; key != NULL && i < key->n_aliases; i++) {
        if (strcmp(key->aliases[i], alias) == 0) {
            free(key->aliases[i]);
            queue_list_remove(key->aliases, &key->n_aliases, i);
            db_ring_put(db, key);
            return;
        }
    }
}

static void restore_key(struct db *db, const Weir__RingKey *key)
{
    for (size_t i = 0; i < key->n_aliases; i++) {
        remove_alias(db, key->aliases[i]);
    }
    db_ring_put(db, key);
}

static void restore_access_key(struct db *db, const Weir__EscrowAccessKey *in)
{
    struct db_key key = {.enabled = in->enabled,
                         .created_ms = in->created_ms,
                         .sealed_bytes = (uint32_t)in->sealed.len};
    if (in->sealed.len > 0 && in->sealed.len <= sizeof(key.sealed)) {
        (void)snprintf(key.id, sizeof(key.id), "%s", in->id);
        (void)snprintf(key.name, sizeof(key.name), "%s", in->name);
        memcpy(key.sealed, in->sealed.data, in->sealed.len);
        db_key_put(db, &key);
    }
}

/* False: the row is of another kind. */
static bool restore_permission(struct db *db, const Weir__EscrowRow *row)
{
    if (row->kind_case == WEIR__ESCROW_ROW__KIND_PERMISSIONS_BEGIN) {
        db_permissions_clear(db);
    } else if (row->kind_case == WEIR__ESCROW_ROW__KIND_ACCESS_KEY) {
        restore_access_key(db, row->access_key);
    } else if (row->kind_case != WEIR__ESCROW_ROW__KIND_RIGHTS) {
        return false;
    } else if (!row->rights->gone) {
        db_rights_put(db, row->rights);
    }
    return true;
}

/* Whoever has permissions of an earlier version needs all of them. */
static void raise_permission_versions(Weir__ClusterSettings *settings, uint64_t now_ms)
{
    settings->rights_version = max_u64(now_ms, settings->rights_version + 1);
    settings->rights_since = settings->rights_version;
    settings->keys_version = max_u64(now_ms, settings->keys_version + 1);
}

static bool is_well_formed(const Weir__QueueRow *row)
{
    for (size_t i = 0; i < row->n_layouts; i++) {
        if (row->layouts[i]->n_parts == 0 || row->layouts[i]->n_parts > COMMAND_QUEUE_PARTS_MAX) {
            return false;
        }
    }
    return row->deleted || (row->settings != NULL && row->n_layouts > 0);
}

static void restore_queue(struct queue_change *c, Weir__QueueRow *row)
{
    struct db_stream stream;
    struct db_ledger ledger;
    for (size_t l = 0; l < row->n_layouts; l++) {
        for (size_t i = 0; i < row->layouts[l]->n_parts; i++) {
            if (db_ledger_get(c->db, (uint32_t)(row->layouts[l]->parts[i]->ledger >> 32),
                              &ledger)) {
                ledger.parts++;
                db_ledger_put(c->db, &ledger);
            }
        }
    }
    if (!row->deleted && row->stream != 0 && !db_stream_get(c->db, row->stream, &stream)) {
        queue_event(c, row, "was deleted: the backup lacks its stream");
        queue_delete(c, row);
    }
    queue_store_restored(c, row);
}

/* A deleted topic stays in a copy after its streams are gone. */
static void restore_topic(struct queue_change *c, Weir__TopicRow *row)
{
    for (size_t i = row->n_places; i-- > 0;) {
        const Weir__TopicStream *stream =
            db_topic_stream_get(c->db, row->places[i]->stream, &c->arena);
        if (stream != NULL) {
            (void)db_topic_stream_use(c->db, stream, 1);
        } else {
            queue_list_remove(row->places, &row->n_places, i);
        }
    }
    if (row->n_places > 0) {
        topic_store(c, row);
    }
}

static void restore_subscription(struct queue_change *c, Weir__SubscriptionRow *row)
{
    const Weir__TopicRow *topic = db_topic_get(c->db, row->topic, &c->arena);
    if (topic != NULL && row->settings != NULL && row->id.len == DB_SUBSCRIPTION_ID_BYTES) {
        db_subscription_restore(c->db, row, topic->deleted_ms != 0);
    }
}

static void restore_row(struct queue_change *c, const Weir__EscrowRow *row)
{
    if (row->kind_case == WEIR__ESCROW_ROW__KIND_KEY) {
        restore_key(c->db, row->key);
    } else if (row->kind_case == WEIR__ESCROW_ROW__KIND_NEW_STREAM) {
        escrow_create_stream(c, row->new_stream);
    } else if (row->kind_case == WEIR__ESCROW_ROW__KIND_SHARD) {
        escrow_restore_shard(c, row->shard);
    } else if (row->kind_case == WEIR__ESCROW_ROW__KIND_STREAM) {
        escrow_restore_stream(c, row->stream);
    } else if (row->kind_case == WEIR__ESCROW_ROW__KIND_QUEUE && is_well_formed(row->queue)) {
        restore_queue(c, row->queue);
    } else if (row->kind_case == WEIR__ESCROW_ROW__KIND_TOPIC && row->topic->settings != NULL) {
        restore_topic(c, row->topic);
    } else if (row->kind_case == WEIR__ESCROW_ROW__KIND_SUBSCRIPTION) {
        restore_subscription(c, row->subscription);
    }
}

void escrow_restore(struct queue_change *c)
{
    const Weir__CmdQueue__Escrow *in = c->command->escrow;
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(c->db);
    if (settings == NULL || settings->escrow_above == 0) {
        command_refuse(c->result, STATUS_STALE, "no restore waits for the escrow");
        return;
    }
    if (in->is_first || in->clears > 0) {
        db_queues_clear(c->db, in->revision, in->is_first ? (uint64_t)INT64_MAX : in->clears);
    }
    bool has_permissions = false;
    for (size_t i = 0; i < in->n_rows; i++) {
        const Weir__EscrowRow *row =
            weir__escrow_row__unpack(IN_ARENA(&c->arena), in->rows[i].len, in->rows[i].data);
        CHECK(!c->arena.failed);
        if (row != NULL && restore_permission(c->db, row)) {
            has_permissions = true;
        } else if (row != NULL) {
            restore_row(c, row);
        }
        arena_reuse(&c->arena);
    }
    if (has_permissions) {
        raise_permission_versions(settings, db_meta(c->db)->time_ms);
        db_settings_put(c->db, settings);
    }
    if (!in->is_last) {
        return;
    }
    if (in->revision != 0) {
        escrow_finish_streams(c);
        db_cursors_drop_orphans(c->db);
        db_key_uses_drop_orphans(c->db);
        db_event(c->db, DB_TOPIC_QUEUE, "", "queues and topics were restored from the brokers");
    }
    settings->escrow_above = 0;
    settings->ring_version = max_u64(settings->ring_version, in->ring_version) + 1;
    db_settings_put(c->db, settings);
}
