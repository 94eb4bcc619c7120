/* The pages of the escrow. Secrets in them stay sealed as they are in the rows. */
#include <openssl/crypto.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/sha256.h"
#include "base/stream_name.h"
#include "controller/active/archive/escrow.h"
#include "controller/state/db/definition_tags.h"
#include "controller/state/keyring.h"
#include "controller/state/secret/secret.h"

#define ROW(KIND, field, message)                                                       \
    (&(Weir__EscrowRow){.base = PROTOBUF_C_MESSAGE_INIT(&weir__escrow_row__descriptor), \
                        .kind_case = WEIR__ESCROW_ROW__KIND_##KIND,                     \
                        .field = (message)})

static void add(struct escrow_rows *rows, const Weir__EscrowRow *row)
{
    CHECK(rows->count < ESCROW_PAGE_ROWS);
    size_t size = weir__escrow_row__get_packed_size(row);
    uint8_t *data = arena_take_bytes(&rows->arena, size);
    rows->bytes += size;
    if (data != NULL) {
        rows->packed[rows->count++] =
            (ProtobufCBinaryData){weir__escrow_row__pack(row, data), data};
    }
}

void escrow_add_key(struct escrow_rows *rows, struct db *db, const char *id)
{
    AUTO(ring_key_free) Weir__RingKey *key = db_ring_get(db, id);
    if (key != NULL) {
        add(rows, ROW(KEY, key, key));
    }
}

void escrow_add_permissions_begin(struct escrow_rows *rows)
{
    add(rows, ROW(PERMISSIONS_BEGIN, permissions_begin, true));
}

void escrow_add_rights(struct escrow_rows *rows, struct db *db, Weir__RightsRow__Kind kind,
                       const char *name)
{
    Weir__RightsRow gone = WEIR__RIGHTS_ROW__INIT, *row = db_rights_get(db, kind, name);
    gone.kind = kind;
    gone.name = (char *)(uintptr_t)name;
    gone.gone = true;
    add(rows, ROW(RIGHTS, rights, row != NULL ? row : &gone));
    weir__rights_row__free_unpacked(row, NULL);
}

void escrow_add_access_key(struct escrow_rows *rows, struct db *db, const char *id)
{
    Weir__EscrowAccessKey message = WEIR__ESCROW_ACCESS_KEY__INIT;
    struct db_key key;
    message.id = (char *)(uintptr_t)id;
    if (db_key_get(db, id, &key)) {
        message.name = key.name;
        message.enabled = key.enabled;
        message.created_ms = key.created_ms;
        message.sealed = (ProtobufCBinaryData){key.sealed_bytes, key.sealed};
    }
    add(rows, ROW(ACCESS_KEY, access_key, &message));
}

uint64_t escrow_add_since(struct escrow_rows *rows, struct db *db, uint64_t revision)
{
    Weir__QueueRow *queue = db_queue_since(db, DB_QUEUES_ALL, revision, &rows->arena);
    Weir__TopicRow *topic = db_topic_since(db, false, revision, &rows->arena);
    Weir__SubscriptionRow *subscription = db_subscription_since(db, revision, &rows->arena);
    while (escrow_has_room(rows)) {
        revision = min_u64(queue != NULL ? queue->version : UINT64_MAX,
                           topic != NULL ? topic->version : UINT64_MAX);
        if (subscription != NULL && subscription->changed < revision) {
            revision = subscription->changed;
            add(rows, ROW(SUBSCRIPTION, subscription, subscription));
            subscription = db_subscription_since(db, revision, &rows->arena);
        } else if (topic != NULL && topic->version == revision) {
            add(rows, ROW(TOPIC, topic, topic));
            topic = db_topic_since(db, false, revision, &rows->arena);
        } else if (queue != NULL) {
            add(rows, ROW(QUEUE, queue, queue));
            queue = db_queue_since(db, DB_QUEUES_ALL, revision, &rows->arena);
        } else {
            return db_queue_totals(db)->version;
        }
    }
    return revision;
}

/* ---- streams ---- */

struct config_message {
    Weir__ReplicaConfig message;
    Weir__ReplicaId ids[REPLICA_VOTERS_MAX], *voters[REPLICA_VOTERS_MAX];
};

struct shard_message {
    Weir__EscrowShard message;
    Weir__HeldConfig replicas;
    struct config_message current, previous;
    uint8_t first[HASH_KEY_BYTES], last[HASH_KEY_BYTES];
    uint32_t parents[DB_PARENTS_MAX];
};

static Weir__ReplicaConfig *describe_config(const struct db_config *from, struct config_message *to)
{
    weir__replica_config__init(&to->message);
    to->message.version = from->version;
    to->message.voters = to->voters;
    for (uint32_t v = 0; v < from->voter_count; v++) {
        weir__replica_id__init(&to->ids[v]);
        to->ids[v].broker = from->voter[v].broker;
        to->ids[v].disk_gen = from->voter[v].disk_gen;
        to->voters[to->message.n_voters++] = &to->ids[v];
    }
    return &to->message;
}

static Weir__EscrowShard *describe_shard(const struct db_shard *from, struct shard_message *to)
{
    weir__held_config__init(&to->replicas);
    to->replicas.shard = from->id;
    to->replicas.config = describe_config(&from->cfg, &to->current);
    to->replicas.prev_config = describe_config(&from->prev_cfg, &to->previous);
    hash_key_to_bytes(from->range.first, to->first);
    hash_key_to_bytes(from->range.last, to->last);
    memcpy(to->parents, from->lineage.parent, sizeof(to->parents));
    to->message =
        (Weir__EscrowShard){.base = PROTOBUF_C_MESSAGE_INIT(&weir__escrow_shard__descriptor),
                            .replicas = &to->replicas,
                            .hash_first = {HASH_KEY_BYTES, to->first},
                            .hash_last = {HASH_KEY_BYTES, to->last},
                            .created_s = from->created_s,
                            .epoch = from->epoch,
                            .generation = from->generation,
                            .preferred = from->preferred,
                            .granted = from->granted,
                            .state = from->lineage.state,
                            .n_parents = from->lineage.parent_count,
                            .parents = to->parents,
                            .final_offset = from->lineage.final_offset,
                            .closed_ms = from->lineage.closed_ms,
                            .has_expired = from->phase == DB_SHARD_DELETED};
    return &to->message;
}

void escrow_add_shard(struct escrow_rows *rows, const struct controller *c, uint64_t id)
{
    const struct db_shard *shard = watch_shard(c->watch, id);
    struct shard_message message;
    if (shard != NULL) {
        add(rows, ROW(SHARD, shard, describe_shard(shard, &message)));
    }
}

static void describe_hidden(const struct controller *c, const struct db_stream *from,
                            struct arena *arena, Weir__EscrowStream *to)
{
    to->topics = db_topic_stream_get(c->db, from->id, arena);
    to->shards = arena_take(arena, from->shard_count * sizeof(Weir__EscrowShard *));
    for (uint32_t i = 0; to->shards != NULL && i < from->shard_count; i++) {
        const struct db_shard *shard = watch_shard(c->watch, db_shard_id(from->id, i));
        struct shard_message *message = shard != NULL && shard->phase != DB_SHARD_DELETED
                                            ? arena_take(arena, sizeof(*message))
                                            : NULL;
        if (message != NULL) {
            to->shards[to->n_shards++] = describe_shard(shard, message);
        }
    }
}

void escrow_add_stream(struct escrow_rows *rows, const struct controller *c, uint32_t id)
{
    Weir__StreamAttributes *attributes = db_attributes_get(c->db, id);
    Weir__StreamInfo info = WEIR__STREAM_INFO__INIT;
    Weir__EscrowStream__Ledger of_ledger = WEIR__ESCROW_STREAM__LEDGER__INIT;
    Weir__EscrowStream message = WEIR__ESCROW_STREAM__INIT;
    struct db_stream stream;
    struct db_ledger ledger;
    if (attributes != NULL && attributes->for_firehose && db_stream_get(c->db, id, &stream) &&
        !definition_tags_inherit(c->db, stream.name, attributes)) {
        rows->arena.failed = true;
    }
    info.id = id;
    message.info = &info;
    if (attributes != NULL && db_stream_get(c->db, id, &stream) &&
        stream.state != DB_STREAM_DELETING) {
        info.name = stream.name;
        info.state = (Weir__StreamState)stream.state;
        info.created_ms = stream.created_ms;
        info.shard_count = stream.shard_count;
        info.attributes = attributes;
        info.retention_hours = stream.retention_hours;
        message.has_permissions = escrow_has_permissions(c);
        message.is_resharding = db_reshard_get(c->db, id, &message.reshard_target);
        if (stream_is_hidden(stream.name)) {
            describe_hidden(c, &stream, &rows->arena, &message);
        }
    }
    if (db_ledger_get(c->db, id, &ledger)) {
        of_ledger.queue = ledger.queue;
        of_ledger.key = ledger.key;
        message.ledger = &of_ledger;
    }
    const Weir__ArchiveSettings *archive = watch_settings(c->watch)->archive;
    Weir__ArchiveSettings place = WEIR__ARCHIVE_SETTINGS__INIT;
    if (archive != NULL && info.attributes != NULL && info.attributes->archive_since_ms != 0) {
        place.target = archive->target;
        place.bucket = archive->bucket;
        place.prefix = archive->prefix;
        message.archive = &place;
    }
    add(rows, ROW(STREAM, stream, &message));
    weir__stream_attributes__free_unpacked(attributes, NULL);
}

/* ---- signatures ---- */

/* Under the cluster key with this index. False: there are not so many, or there is no memory. */
static bool compute_mac(const struct controller *c, size_t index, Weir__EscrowPage page,
                        uint8_t out[SHA256_BYTES])
{
    uint8_t key[SECRET_KEY_BYTES];
    uint32_t id;
    page.mac.len = 0;
    AUTO(free_pointer) uint8_t *data = malloc(weir__escrow_page__get_packed_size(&page) + 1);
    if (data == NULL || secret_derive(c->options.secrets, index, "escrow", &id, key) != STATUS_OK) {
        return false;
    }
    const struct bytes packed = bytes_of(data, weir__escrow_page__pack(&page, data));
    sha256_mac(bytes_of(key, sizeof(key)), &packed, 1, out);
    secret_wipe(key, sizeof(key));
    return true;
}

void escrow_sign(const struct controller *c, Weir__EscrowPage *page, struct arena *arena)
{
    if (c->options.secrets != NULL) {
        page->mac = (ProtobufCBinaryData){SHA256_BYTES, arena_take_bytes(arena, SHA256_BYTES)};
        arena->failed = arena->failed || !compute_mac(c, 0, *page, page->mac.data);
    }
}

bool escrow_is_authentic(const struct controller *c, const Weir__EscrowPage *page)
{
    uint8_t mac[SHA256_BYTES];
    if (c->options.secrets == NULL) {
        return page->mac.len == 0;
    }
    for (size_t i = 0; page->mac.len == sizeof(mac) && compute_mac(c, i, *page, mac); i++) {
        if (CRYPTO_memcmp(mac, page->mac.data, sizeof(mac)) == 0) {
            return true;
        }
    }
    return false;
}
