/* Kafka's groups in the rows: their generations with the members, and their offsets.
 *
 * The active controller has judged a commit, but others may overtake it on its way into the log. So
 * it is judged again here. Example: A commits in generation 7, the group stores generation 8, and B
 * reads the partition's offset. If A's commit applied now, B would not know of it. */
#include "controller/state/command/kafka_groups.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/text.h"
#include "controller/core/coordinator/mutant.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/internal.h"
#include "controller/state/db/shares.h"
#include "proto/route/kafka_chain.h"

enum { KAFKA_HOUR_MS = 60 * 60 * 1000, KAFKA_USE_STEP_MS = 60 * 1000 };

/* False: there is none, and *out is a new one. */
static bool find_or_begin_group(struct db *db, const char *name, struct db_kafka_group *out)
{
    if (db_kafka_group_get(db, name, out)) {
        return true;
    }
    const uint64_t now_ms = db_command_ms(db);
    *out = (struct db_kafka_group){.emptied_ms = now_ms, .created_ms = now_ms, .used_ms = now_ms};
    (void)snprintf(out->name, sizeof(out->name), "%s", name);
    return false;
}

/* Of a stream that is a topic; else NULL. The caller frees them. */
static Weir__StreamAttributes *attributes_of_topic(struct db *db, const struct db_stream *stream)
{
    Weir__StreamAttributes *attributes =
        stream->state == DB_STREAM_DELETING ? NULL : db_attributes_get(db, stream->id);
    if (attributes != NULL && attributes->kafka == NULL) {
        attributes_free(&attributes);
        return NULL;
    }
    return attributes;
}

/* ---- generations ---- */

static void store_group(struct db *db, const Weir__CmdKafkaGroups__Store *store,
                        struct db_result *result)
{
    const Weir__KafkaGroup *in = store->group;
    struct db_kafka_group group;
    if (!find_or_begin_group(db, in->name, &group)) {
        db_kafka_group_put(db, &group);
    }
    db_kafka_members_stage(db, &group, store->first, in->members, in->n_members);
    if (store->first + in->n_members < in->member_count) {
        return;
    }
    if (!db_kafka_members_switch(db, &group, in->member_count)) {
        command_refuse(result, STATUS_STALE, "some members of the group did not arrive");
        return;
    }
    group.state = (uint32_t)in->state;
    group.generation = in->generation;
    group.used_ms = db_command_ms(db);
    group.emptied_ms = in->member_count == 0 ? db_command_ms(db) : group.emptied_ms;
    (void)snprintf(group.protocol_type, sizeof(group.protocol_type), "%s", in->protocol_type);
    (void)snprintf(group.protocol, sizeof(group.protocol), "%s", in->protocol);
    (void)snprintf(group.leader, sizeof(group.leader), "%s", in->leader);
    db_kafka_group_put(db, &group);
}

/* ---- commits ---- */

struct committing {
    struct db *db;
    const Weir__CmdKafkaGroups *limits;
    struct db_kafka_group group;
    uint64_t others_bytes; /* the offsets of all other groups */
    /* Of the stream that was looked up last: commits of one command often share it. */
    struct db_stream stream;
    Weir__StreamAttributes *attributes;
    struct arena *arena;
};

static kafka_group_error judge_commit(struct committing *w, const Weir__KafkaCommit *in)
{
    bool exists = find_or_begin_group(w->db, in->group, &w->group);
    struct db_kafka_totals totals = db_kafka_totals(w->db);
    w->others_bytes = totals.offset_bytes - w->group.offset_bytes;
    if (in->generation < 0) {
        /* Offsets are removed under members only if none of them reads the topic. */
        return w->group.member_count > 0 && !in->removes && !COORDINATOR_MUTANT(OUTSIDER_COMMITS)
                   ? GROUP_ERROR(UNKNOWN_MEMBER_ID)
               : exists      ? GROUP_ERROR(NONE)
               : in->removes ? GROUP_ERROR(GROUP_ID_NOT_FOUND)
               : !db_share_has_room_for_group(w->db, in->group, w->limits->groups_max)
                   ? GROUP_ERROR(POLICY_VIOLATION)
                   : GROUP_ERROR(NONE);
    }
    if (exists && !db_kafka_member_exists(w->db, &w->group, in->member) &&
        !COORDINATOR_MUTANT(MEMBER_UNCHECKED)) {
        return GROUP_ERROR(UNKNOWN_MEMBER_ID);
    }
    bool is_current =
        in->generation == w->group.generation || COORDINATOR_MUTANT(GENERATION_UNCHECKED);
    return exists && is_current ? GROUP_ERROR(NONE) : GROUP_ERROR(ILLEGAL_GENERATION);
}

/* NULL: it is not the topic that the caller means. */
static const Weir__KafkaTopic *committed_topic(struct committing *w, const Weir__KafkaOffsets *in)
{
    if (w->attributes == NULL || strcmp(w->stream.name, in->stream) != 0) {
        attributes_free(&w->attributes);
        w->attributes = db_stream_find(w->db, in->stream, &w->stream)
                            ? attributes_of_topic(w->db, &w->stream)
                            : NULL;
    }
    const Weir__KafkaTopic *topic = w->attributes == NULL ? NULL : w->attributes->kafka;
    bool is_meant = topic != NULL && (in->topic_id.len == 0 ||
                                      bytes_equal(bytes_of(in->topic_id.data, in->topic_id.len),
                                                  bytes_of(topic->id.data, topic->id.len)));
    return is_meant ? topic : NULL;
}

static kafka_group_error commit_partition(struct committing *w, const Weir__KafkaTopic *topic,
                                          const Weir__KafkaOffsets__Partition *in, bool removes)
{
    if (topic == NULL || in->index < 0 || (size_t)in->index >= topic->n_shards) {
        return GROUP_ERROR(UNKNOWN_TOPIC_OR_PARTITION);
    }
    if (in->metadata.len > KAFKA_OFFSET_METADATA_MAX) {
        return GROUP_ERROR(OFFSET_METADATA_TOO_LARGE);
    }
    const struct db_kafka_offset row = {.stream = w->stream.id,
                                        .partition = (uint32_t)in->index,
                                        .topic_id = bytes_of(topic->id.data, topic->id.len),
                                        .offset = in->offset,
                                        .leader_epoch = in->leader_epoch,
                                        .metadata = bytes_of(in->metadata.data, in->metadata.len),
                                        .committed_ms = db_command_ms(w->db)};
    uint64_t bytes = w->group.offset_bytes + (removes ? 0 : KAFKA_OFFSET_BYTES + in->metadata.len) -
                     db_kafka_offset_bytes(w->db, w->group.id, row.stream, row.partition);
    if (bytes > w->group.offset_bytes && (bytes > KAFKA_GROUP_OFFSETS_BYTES_MAX ||
                                          w->others_bytes + bytes > w->limits->offsets_bytes_max)) {
        return GROUP_ERROR(INVALID_COMMIT_OFFSET_SIZE);
    }
    if (w->group.id == 0) {
        db_kafka_group_put(w->db, &w->group);
    }
    if (removes) {
        db_kafka_offset_delete(w->db, w->group.id, row.stream, row.partition);
    } else {
        db_kafka_offset_put(w->db, w->group.id, &row);
    }
    w->group.offset_bytes = bytes;
    return GROUP_ERROR(NONE);
}

static void take_former_offset(const struct db_kafka_offset *row, void *context)
{
    Weir__LeasePosition *at = context;
    if (row->offset >= 0) {
        at->type = WEIR__LEASE_POSITION_TYPE__LEASE_AT_OFFSET;
        at->offset = (uint64_t)row->offset;
    }
}

/* For `weirctl app undo`. The events of one command share their number. NULL: out of memory. */
static Weir__FormerPositions *former_offsets(struct committing *w, const Weir__KafkaTopic *topic,
                                             const Weir__KafkaOffsets *in)
{
    Weir__FormerPositions *former = arena_take(w->arena, sizeof(*former));
    Weir__AdoptedLease **list = arena_take(w->arena, (in->n_partitions + 1) * sizeof(*list));
    Weir__AdoptedLease *leases = arena_take(w->arena, (in->n_partitions + 1) * sizeof(*leases));
    Weir__LeasePosition *at = arena_take(w->arena, (in->n_partitions + 1) * sizeof(*at));
    if (w->arena->failed) {
        return NULL;
    }
    weir__former_positions__init(former);
    former->kafka_group = w->group.name;
    former->group = db_command_ms(w->db);
    former->leases = list;
    for (size_t p = 0; p < in->n_partitions; p++) {
        const uint32_t index = (uint32_t)in->partitions[p]->index;
        const struct db_kafka_offsets_query query = {w->group.id, w->stream.id, index, index,
                                                     bytes_of(topic->id.data, topic->id.len)};
        if (index < topic->n_shards) {
            weir__lease_position__init(&at[p]);
            at[p].type = WEIR__LEASE_POSITION_TYPE__LEASE_SHARD_END;
            db_kafka_offsets_each(w->db, &query, take_former_offset, &at[p]);
            weir__adopted_lease__init(&leases[p]);
            leases[p].shard = db_shard_id(w->stream.id, kafka_link_at(topic, index, 0).shard);
            leases[p].checkpoint = &at[p];
            list[former->n_leases++] = &leases[p];
        }
    }
    return former;
}

/* Most commits leave the group's row alone: the time is noted whenever its age has doubled, and then
 * once a minute. */
static bool note_group_use(struct db_kafka_group *group, uint64_t now_ms)
{
    bool is_due =
        group->id != 0 &&
        now_ms > group->used_ms + min_u64(group->used_ms - group->created_ms, KAFKA_USE_STEP_MS);
    group->used_ms = is_due ? now_ms : group->used_ms;
    return is_due;
}

/* `out` has room for the errors of all partitions. */
static void commit_offsets(struct committing *w, const Weir__KafkaCommit *in, bool tells,
                           Weir__KafkaGroupReply *out)
{
    out->error = judge_commit(w, in);
    uint64_t bytes_before = w->group.offset_bytes;
    for (size_t t = 0; out->error == GROUP_ERROR(NONE) && t < in->n_topics; t++) {
        const Weir__KafkaOffsets *offsets = in->topics[t];
        const Weir__KafkaTopic *topic = committed_topic(w, offsets);
        Weir__FormerPositions *former =
            tells && topic != NULL ? former_offsets(w, topic, offsets) : NULL;
        size_t changed = 0;
        for (size_t p = 0; p < offsets->n_partitions; p++) {
            kafka_group_error error =
                commit_partition(w, topic, offsets->partitions[p], in->removes);
            out->errors[out->n_errors++] = error;
            changed += error == GROUP_ERROR(NONE);
        }
        if (tells && changed > 0) {
            char text[KAFKA_GROUP_NAME_BYTES];
            (void)snprintf(text, sizeof(text), "Kafka group %.*s had %zu offset%s %s",
                           (int)utf8_cut(bytes_of_string(in->group), 128).size, in->group, changed,
                           changed == 1 ? "" : "s", in->removes ? "removed" : "set");
            db_event_of_reset(w->db, offsets->stream, text, former);
        }
    }
    bool is_noted =
        out->error == GROUP_ERROR(NONE) && note_group_use(&w->group, db_command_ms(w->db));
    if (is_noted || w->group.offset_bytes != bytes_before) {
        db_kafka_group_put(w->db, &w->group);
    }
}

/* Only removals and the commands of tools are signed, and only they leave events. */
static void commit_all(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__CmdKafkaGroups *in = command->kafka_groups;
    AUTO(arena_release) struct arena arena = {0};
    struct committing w = {.db = db, .limits = in, .arena = &arena};
    Weir__KafkaCommitResults out = WEIR__KAFKA_COMMIT_RESULTS__INIT;
    Weir__KafkaGroupReply *replies = arena_take(&arena, in->n_commits * sizeof(*replies));
    out.results = arena_take(&arena, in->n_commits * sizeof(Weir__KafkaGroupReply *));
    for (size_t i = 0; i < in->n_commits && !arena.failed; i++) {
        size_t count = kafka_partitions_in(in->commits[i]->topics, in->commits[i]->n_topics);
        weir__kafka_group_reply__init(&replies[i]);
        replies[i].errors = arena_take(&arena, (count + 1) * sizeof(*replies[i].errors));
        if (!arena.failed) {
            commit_offsets(&w, in->commits[i], command->by[0] != '\0', &replies[i]);
            out.results[out.n_results++] = &replies[i];
        }
    }
    attributes_free(&w.attributes);
    if (arena.failed) {
        result->status = STATUS_NO_MEMORY;
        return;
    }
    command_answer(result, &out.base);
}

/* ---- deletion and expiry ---- */

static void delete_group(struct db *db, const char *name, struct db_result *result)
{
    Weir__KafkaGroupReply out = WEIR__KAFKA_GROUP_REPLY__INIT;
    struct db_kafka_group group;
    if (!db_kafka_group_get(db, name, &group)) {
        out.error = GROUP_ERROR(GROUP_ID_NOT_FOUND);
    } else if (group.member_count > 0) {
        out.error = GROUP_ERROR(NON_EMPTY_GROUP);
    } else {
        db_kafka_group_delete(db, &group);
        db_event(db, DB_TOPIC_APPLICATION, "", "Kafka group %.128s was deleted, with its offsets",
                 name);
    }
    command_answer(result, &out.base);
}

static bool has_been_empty(const struct db_kafka_group *group, uint64_t now_ms, uint64_t for_ms)
{
    return group->member_count == 0 && group->emptied_ms + for_ms < now_ms;
}

/* The bytes of the offsets whose topic has ended, or that have expired. An offset outlives the
 * records that it points to: otherwise a consumer that returns would skip or repeat them. */
static uint64_t expire_offsets(struct db *db, const struct db_kafka_group *group, uint64_t now_ms,
                               uint64_t retention_ms, bool deletes)
{
    uint64_t bytes = 0;
    for (uint32_t id = 0; (id = db_kafka_offsets_next_stream(db, group->id, id)) != 0;) {
        struct db_stream stream = {0};
        AUTO(attributes_free)
        Weir__StreamAttributes *attributes =
            db_stream_get(db, id, &stream) ? attributes_of_topic(db, &stream) : NULL;
        const ProtobufCBinaryData topic_id =
            attributes == NULL ? (ProtobufCBinaryData){0} : attributes->kafka->id;
        uint64_t kept_ms = max_u64(retention_ms, (uint64_t)stream.retention_hours * KAFKA_HOUR_MS);
        bytes += db_kafka_offsets_expire(
            db, group->id, id, bytes_of(topic_id.data, topic_id.len),
            has_been_empty(group, now_ms, kept_ms) ? now_ms - kept_ms : 0, deletes);
    }
    return bytes;
}

static bool is_abandoned(const struct db_kafka_group *group, uint64_t now_ms, uint64_t retention_ms)
{
    return group->offset_bytes == 0 &&
           has_been_empty(group, now_ms, min_u64(retention_ms, KAFKA_EMPTY_GROUP_MS));
}

bool command_kafka_has_expired(struct db *db, const struct db_kafka_group *group, uint64_t now_ms,
                               uint64_t retention_ms)
{
    return is_abandoned(group, now_ms, retention_ms) ||
           expire_offsets(db, group, now_ms, retention_ms, false) != 0;
}

static void expire_group(struct db *db, const Weir__CmdKafkaGroups__Expiry *in)
{
    struct db_kafka_group group;
    if (!db_kafka_group_get(db, in->group, &group)) {
        return;
    }
    group.offset_bytes -= expire_offsets(db, &group, db_command_ms(db), in->retention_ms, true);
    db_kafka_group_put(db, &group);
    if (is_abandoned(&group, db_command_ms(db), in->retention_ms)) {
        db_kafka_group_delete(db, &group);
    }
}

void command_kafka_groups(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__CmdKafkaGroups *in = command->kafka_groups;
    if (in->store != NULL && in->store->group != NULL) {
        store_group(db, in->store, result);
    } else if (in->n_commits > 0) {
        commit_all(db, command, result);
    } else if (in->deletion != NULL) {
        delete_group(db, in->deletion->group, result);
    } else if (in->expiry != NULL) {
        expire_group(db, in->expiry);
    } else {
        command_refuse(result, STATUS_INVALID, "the command is empty");
    }
}
