/* A32: the positions of a deleted stream's readers. Applications, deliveries and SQL have theirs in
 * leases, and Kafka's groups in offsets; both go soon after the stream. KCL's are items of its own
 * table, which the deletion does not touch, and a queue's are in its ledger (queue_undo.c). */
#include <stdio.h>

#include "base/check.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/leases.h"
#include "controller/state/db/kafka_groups.h"

struct positions {
    struct db *db;
    struct arena *arena;
    Weir__DeletedStream *out;
    Weir__DeletedStream__Application *application; /* whose leases are visited */
    char *group;                                   /* whose offsets are */
};

static void *new_message(const struct positions *p, const ProtobufCMessageDescriptor *type)
{
    void *message = arena_take(p->arena, type->sizeof_message);
    CHECK(message != NULL); /* controllers must not differ */
    protobuf_c_message_init(type, message);
    return message;
}

/* `list` is the address of an array of pointers, whose room is a power of two. */
static void *append_message(const struct positions *p, void *list, size_t *count,
                            const ProtobufCMessageDescriptor *type)
{
    void ***items = list;
    if ((*count & (*count - 1)) == 0) {
        void **grown = arena_take(p->arena, (*count == 0 ? 1 : 2 * *count) * sizeof(void *));
        CHECK(grown != NULL);
        *items = *count == 0 ? grown : memcpy(grown, *items, *count * sizeof(void *));
    }
    return (*items)[(*count)++] = new_message(p, type);
}

static ProtobufCBinaryData save_bytes(const struct positions *p, struct bytes bytes)
{
    const struct bytes copy = arena_copy(p->arena, bytes);
    return (ProtobufCBinaryData){.len = copy.size, .data = (uint8_t *)(uintptr_t)copy.data};
}

/* ---- saving ---- */

static Weir__LeasePosition *save_position(const struct positions *p, struct db_position at)
{
    Weir__LeasePosition *out = new_message(p, &weir__lease_position__descriptor);
    out->type = (Weir__LeasePositionType)at.type;
    out->offset = at.offset;
    out->sub_sequence = at.sub_sequence;
    out->timestamp_ms = at.timestamp_ms;
    return out;
}

static ProtobufCBinaryData save_note(const struct positions *p, uint64_t shard)
{
    uint8_t note[DB_LEASE_NOTE_BYTES];
    return save_bytes(p, bytes_of(note, db_lease_note_get(p->db, p->application->id, shard, note)));
}

static bool save_lease(const struct db_lease *lease, void *context)
{
    const struct positions *p = context;
    Weir__DeletedStream__Lease *out =
        append_message(p, &p->application->leases, &p->application->n_leases,
                       &weir__deleted_stream__lease__descriptor);
    out->shard = lease->shard;
    out->checkpoint = save_position(p, lease->checkpoint);
    out->pending = lease->has_pending ? save_position(p, lease->pending) : NULL;
    out->flags = lease->flags;
    out->origin = lease->origin;
    out->checkpoint_ms = lease->checkpoint_ms;
    out->note = save_note(p, lease->shard);
    out->memo = save_note(p, lease->shard | DB_LEASE_MEMO);
    return true;
}

static void save_application(const struct db_application *application, void *context)
{
    struct positions *p = context;
    uint32_t stream = p->out->stream->id;
    struct db_lease_stream row;
    if (db_lease_stream_get(p->db, application->id, stream, &row)) {
        p->application = append_message(p, &p->out->applications, &p->out->n_applications,
                                        &weir__deleted_stream__application__descriptor);
        p->application->id = application->id;
        p->application->initial = save_position(p, row.initial);
        p->application->next_shard = row.next_shard;
        db_lease_each(p->db, application->id, db_shard_id(stream, 0), db_shard_id(stream + 1, 0),
                      save_lease, p);
    }
}

static void save_offset(const struct db_kafka_offset *offset, void *context)
{
    const struct positions *p = context;
    Weir__DeletedStream__Offset *out = append_message(p, &p->out->offsets, &p->out->n_offsets,
                                                      &weir__deleted_stream__offset__descriptor);
    out->group = (char *)save_bytes(p, bytes_of_string(p->group)).data;
    out->partition = offset->partition;
    out->offset = offset->offset;
    out->leader_epoch = offset->leader_epoch;
    out->metadata = save_bytes(p, offset->metadata);
}

void archive_save_positions(struct db *db, struct arena *arena, Weir__DeletedStream *out)
{
    const Weir__KafkaTopic *topic = out->stream->attributes->kafka;
    struct db_kafka_group group = {0};
    struct positions p = {.db = db, .arena = arena, .out = out, .group = group.name};
    out->has_positions = true;
    db_application_each(db, save_application, &p);
    while (topic != NULL && db_kafka_group_next(db, group.id, &group)) {
        const struct db_kafka_offsets_query query = {group.id, out->stream->id, 0, UINT32_MAX,
                                                     bytes_of(topic->id.data, topic->id.len)};
        db_kafka_offsets_each(db, &query, save_offset, &p);
    }
}

/* ---- restoring ---- */

static struct db_position read_position(const Weir__LeasePosition *in)
{
    return in == NULL ? (struct db_position){0}
                      : (struct db_position){.type = (enum db_position_type)in->type,
                                             .offset = in->offset,
                                             .sub_sequence = in->sub_sequence,
                                             .timestamp_ms = in->timestamp_ms};
}

/* The leases come back without owners, and with new counters. */
static void restore_application(struct db *db, uint32_t stream,
                                const Weir__DeletedStream__Application *in)
{
    struct db_application application;
    if (!db_application_get(db, in->id, &application)) {
        return;
    }
    db_lease_stream_put(db, in->id,
                        &(struct db_lease_stream){.stream = stream,
                                                  .initial = read_position(in->initial),
                                                  .next_shard = in->next_shard});
    for (size_t i = 0; i < in->n_leases; i++) {
        const Weir__DeletedStream__Lease *saved = in->leases[i];
        struct db_lease lease = {.application = in->id,
                                 .shard = saved->shard,
                                 .checkpoint = read_position(saved->checkpoint),
                                 .pending = read_position(saved->pending),
                                 .has_pending = saved->pending != NULL,
                                 .flags = saved->flags,
                                 .origin = saved->origin,
                                 .checkpoint_ms = saved->checkpoint_ms};
        lease_give(db, &lease, 0);
        db_lease_note_put(db, in->id, saved->shard, bytes_of(saved->note.data, saved->note.len));
        db_lease_note_put(db, in->id, saved->shard | DB_LEASE_MEMO,
                          bytes_of(saved->memo.data, saved->memo.len));
    }
}

/* A group that had no other offsets has expired meanwhile, and begins anew. */
static void restore_offset(struct db *db, const Weir__StreamInfo *stream,
                           const Weir__DeletedStream__Offset *in)
{
    const ProtobufCBinaryData id = stream->attributes->kafka->id;
    uint64_t now_ms = db_command_ms(db);
    struct db_kafka_group group = {.emptied_ms = now_ms, .created_ms = now_ms, .used_ms = now_ms};
    if (!db_kafka_group_get(db, in->group, &group)) {
        (void)snprintf(group.name, sizeof(group.name), "%s", in->group);
        db_kafka_group_put(db, &group);
    }
    const struct db_kafka_offset offset = {.stream = stream->id,
                                           .partition = in->partition,
                                           .topic_id = bytes_of(id.data, id.len),
                                           .offset = in->offset,
                                           .leader_epoch = in->leader_epoch,
                                           .metadata =
                                               bytes_of(in->metadata.data, in->metadata.len),
                                           .committed_ms = now_ms};
    group.offset_bytes += KAFKA_OFFSET_BYTES + in->metadata.len;
    group.offset_bytes -= db_kafka_offset_bytes(db, group.id, stream->id, in->partition);
    db_kafka_offset_put(db, group.id, &offset);
    db_kafka_group_put(db, &group);
}

void archive_restore_positions(struct db *db, const Weir__DeletedStream *deleted)
{
    for (size_t i = 0; i < deleted->n_applications; i++) {
        restore_application(db, deleted->stream->id, deleted->applications[i]);
    }
    for (size_t i = 0; i < deleted->n_offsets; i++) {
        restore_offset(db, deleted->stream, deleted->offsets[i]);
    }
}
