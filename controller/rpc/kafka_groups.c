/* KAFKA_GROUP_CONTROL. Reads wait until everything that was acknowledged before them is in the rows:
 * a deposed controller must not tell a partition's new owner an old offset. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "controller/active/consumers/consumers.h"
#include "controller/context/rights.h"
#include "controller/rpc/internal.h"
#include "controller/state/db/kafka_groups.h"
#include "proto/schema/in_arena.h"

enum { GROUPS_IN_PAGE = 1000 };

struct group_read {
    struct raft_node_request request;
    struct controller *c;
    struct session_call *call;
    struct arena arena;
    const Weir__KafkaGroupControl *in;
    Weir__KafkaGroupReply out;
    Weir__KafkaOffsets *topic;             /* that is being filled */
    Weir__KafkaOffsets__Partition *wanted; /* or only this one of it */
};

/* ---- groups ---- */

static Weir__KafkaGroup *group_now(struct group_read *r, const struct coordinator *core,
                                   const struct db_kafka_group *row)
{
    Weir__KafkaGroup *held = coordinator_describe(core, row->name, false, &r->arena);
    return held != NULL ? held : db_kafka_group_message(r->c->db, row, false, &r->arena);
}

static void list_groups(struct group_read *r, const struct coordinator *core)
{
    r->out.groups = arena_take(&r->arena, GROUPS_IN_PAGE * sizeof(Weir__KafkaGroup *));
    struct db_kafka_group row = {.id = r->in->page};
    for (size_t i = 0; i < GROUPS_IN_PAGE && !r->arena.failed; i++) {
        if (!db_kafka_group_next(r->c->db, row.id, &row)) {
            return;
        }
        if (rights_probe(r->c, r->call, ACCESS_kafka_DescribeGroup,
                         (struct access_resource){.kind = ARN_GROUP, .name = row.name})) {
            r->out.groups[r->out.n_groups++] = group_now(r, core, &row);
        }
    }
    r->out.next = row.id;
}

static void describe_group(struct group_read *r, const struct coordinator *core)
{
    struct db_kafka_group row;
    Weir__KafkaGroup *group = coordinator_describe(core, r->in->group, true, &r->arena);
    if (group == NULL && db_kafka_group_get(r->c->db, r->in->group, &row)) {
        group = db_kafka_group_message(r->c->db, &row, false, &r->arena);
    }
    r->out.groups = arena_take(&r->arena, sizeof(Weir__KafkaGroup *));
    if (group == NULL) {
        r->out.error = GROUP_ERROR(GROUP_ID_NOT_FOUND);
    } else if (r->out.groups != NULL) {
        r->out.groups[r->out.n_groups++] = group;
    }
}

/* ---- offsets ---- */

/* Of a stream that may be NULL; NULL unless it is a topic. */
static const Weir__KafkaTopic *topic_of_stream(const struct controller *c,
                                               const struct db_stream *stream)
{
    return stream == NULL || stream->state == DB_STREAM_DELETING
               ? NULL
               : watch_attributes(c->watch, stream->id)->kafka;
}

/* Room for one more in a list of pointers, which doubles whenever its count is a power of two. */
static bool grow_list(struct arena *arena, void *list, size_t count)
{
    void *items = NULL, *grown = NULL;
    if ((count & (count - 1)) != 0) {
        return true;
    }
    memcpy(&items, list, sizeof(items));
    if ((grown = arena_take(arena, (2 * count + 1) * sizeof(void *))) == NULL) {
        return false;
    }
    if (count > 0) {
        memcpy(grown, items, count * sizeof(void *));
    }
    memcpy(list, &grown, sizeof(grown));
    return true;
}

static void take_offset(const struct db_kafka_offset *row, void *context)
{
    struct group_read *r = context;
    Weir__KafkaOffsets__Partition *out = r->wanted;
    if (out == NULL) {
        out = arena_take(&r->arena, sizeof(*out));
        if (out == NULL || !grow_list(&r->arena, &r->topic->partitions, r->topic->n_partitions)) {
            return;
        }
        weir__kafka_offsets__partition__init(out);
        r->topic->partitions[r->topic->n_partitions++] = out;
    }
    struct bytes metadata = arena_copy(&r->arena, row->metadata);
    out->index = (int32_t)row->partition;
    out->offset = row->offset;
    out->leader_epoch = (int32_t)row->leader_epoch;
    out->metadata = (ProtobufCBinaryData){metadata.size, (uint8_t *)(uintptr_t)metadata.data};
    out->committed_ms = row->committed_ms;
}

/* The reply is the request's list, filled in. */
static void get_wanted_offsets(struct group_read *r, uint64_t group)
{
    r->out.topics = r->in->topics;
    r->out.n_topics = r->in->n_topics;
    for (size_t t = 0; t < r->out.n_topics; t++) {
        Weir__KafkaOffsets *offsets = r->out.topics[t];
        const struct db_stream *stream = watch_stream_find(r->c->watch, offsets->stream);
        const Weir__KafkaTopic *topic = topic_of_stream(r->c, stream);
        offsets->topic_id = topic == NULL ? (ProtobufCBinaryData){0} : topic->id;
        for (size_t p = 0; p < offsets->n_partitions; p++) {
            r->wanted = offsets->partitions[p];
            const uint32_t index = (uint32_t)r->wanted->index;
            r->wanted->offset = r->wanted->leader_epoch = -1;
            if (topic != NULL && group != 0) {
                const struct db_kafka_offsets_query query = {
                    group, stream->id, index, index, bytes_of(topic->id.data, topic->id.len)};
                db_kafka_offsets_each(r->c->db, &query, take_offset, r);
            }
        }
    }
}

static void get_all_offsets(struct group_read *r, uint64_t group)
{
    for (uint32_t id = 0; (id = db_kafka_offsets_next_stream(r->c->db, group, id)) != 0;) {
        const struct db_stream *stream = watch_stream(r->c->watch, id);
        const Weir__KafkaTopic *topic = topic_of_stream(r->c, stream);
        if (topic == NULL || !rights_probe(r->c, r->call, ACCESS_kafka_UseOffsets,
                                           rights_stream(r->c, stream->name))) {
            continue;
        }
        r->topic = arena_take(&r->arena, sizeof(*r->topic));
        if (r->topic == NULL || !grow_list(&r->arena, &r->out.topics, r->out.n_topics)) {
            return;
        }
        weir__kafka_offsets__init(r->topic);
        r->topic->stream = (char *)(uintptr_t)stream->name;
        r->topic->topic_id = topic->id;
        const struct db_kafka_offsets_query query = {group, id, 0, INT32_MAX,
                                                     bytes_of(topic->id.data, topic->id.len)};
        db_kafka_offsets_each(r->c->db, &query, take_offset, r);
        r->out.topics[r->out.n_topics] = r->topic;
        r->out.n_topics += r->topic->n_partitions > 0;
    }
}

static void get_offsets(struct group_read *r)
{
    struct db_kafka_group row = {0};
    (void)db_kafka_group_get(r->c->db, r->in->group, &row);
    (r->in->n_topics > 0 ? get_wanted_offsets : get_all_offsets)(r, row.id);
}

/* ---- the calls ---- */

static void read_groups(struct group_read *r)
{
    const struct coordinator *core = kafka_groups_for(r->c, r->call, r->in->group);
    if (core == NULL) {
        return;
    }
    db_reads_begin(r->c->db);
    if (r->in->action >= GROUP_ACTION(LIST_POSITIONS)) {
        kafka_positions_reply(r->c, r->call, r->in);
        db_reads_end(r->c->db);
        return;
    }
    if (r->in->action == GROUP_ACTION(LIST)) {
        list_groups(r, core);
    } else if (r->in->action == GROUP_ACTION(DESCRIBE)) {
        describe_group(r, core);
    } else {
        get_offsets(r);
    }
    db_reads_end(r->c->db);
    if (r->arena.failed || db_error(r->c->db)->status != STATUS_OK) {
        session_reply_error(r->call, STATUS_INTERNAL, NULL, "the controller cannot read the group");
    } else {
        kafka_groups_reply(r->call, &r->out.base);
    }
}

static void on_group_barrier(struct raft_node_request *request, enum status status)
{
    struct group_read *r = CONTAINER_OF(request, struct group_read, request);
    if (status == STATUS_OK && r->c->active && !r->call->gone) {
        read_groups(r);
    } else {
        reply_not_active(r->c, r->call);
    }
    arena_release(&r->arena);
    free(r);
}

static void begin_group_read(struct controller *c, struct session_call *call)
{
    struct group_read *r = calloc(1, sizeof(*r));
    if (r == NULL) {
        reply_no_memory(call);
        return;
    }
    r->c = c;
    r->call = call;
    r->arena.limit = ARENA_REQUEST_LIMIT;
    weir__kafka_group_reply__init(&r->out);
    r->in =
        weir__kafka_group_control__unpack(IN_ARENA(&r->arena), call->body.size, call->body.data);
    if (r->in == NULL) {
        reply_no_memory(call);
        arena_release(&r->arena);
        free(r);
    } else if (raft_node_read_barrier(c->engine->raft, &r->request, on_group_barrier) !=
               STATUS_OK) {
        on_group_barrier(&r->request, STATUS_NOT_ACTIVE);
    }
}

static void answer_deletion(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    session_reply(call, (struct session_payload){.pieces = &body, .piece_count = 1});
}

static void delete_kafka_group(struct controller *c, struct session_call *call,
                               const Weir__KafkaGroupControl *in)
{
    struct coordinator *core = kafka_groups_for(c, call, in->group);
    if (core == NULL) {
        return;
    }
    if (in->force) {
        coordinator_dismiss_all(core, controller_now(c), in->group);
        kafka_groups_wake(c);
    }
    AUTO(arena_release) struct arena arena = {0};
    const Weir__KafkaGroup *held = coordinator_describe(core, in->group, false, &arena);
    if (held != NULL && held->state != GROUP_STATE(EMPTY)) {
        kafka_groups_reply_error(call, GROUP_ERROR(NON_EMPTY_GROUP));
    } else if (coordinator_is_emptying(core, in->group)) {
        session_reply_error(call, STATUS_BUSY, NULL, "the group's last member is leaving");
    } else {
        struct db_kafka_group row = {0};
        (void)db_kafka_group_get(c->db, in->group, &row);
        Weir__CmdKafkaGroups__Deletion deletion = WEIR__CMD_KAFKA_GROUPS__DELETION__INIT;
        Weir__CmdKafkaGroups groups = WEIR__CMD_KAFKA_GROUPS__INIT;
        deletion.group = in->group;
        groups.deletion = &deletion;
        Weir__Command command = COMMAND(KAFKA_GROUPS, kafka_groups, &groups);
        command.request = in->request;
        command_for_call(c, call, &command, (uint32_t)(row.offset_bytes / KAFKA_OFFSET_BYTES) + 1,
                         answer_deletion);
    }
}

void handle_kafka_group_control(struct controller *c, struct session_call *call,
                                Weir__KafkaGroupControl *in)
{
    struct bytes name = bytes_of_string(in->group);
    if (name.size >= KAFKA_GROUP_NAME_BYTES || !utf8_is_valid(name)) {
        kafka_groups_reply_error(call, GROUP_ERROR(INVALID_GROUP_ID));
    } else if (kafka_action_only_reads(in->action) &&
               kafka_partitions_in(in->topics, in->n_topics) > KAFKA_COMMIT_PARTITIONS_MAX) {
        /* Each is a query on the loop that also runs elections. */
        kafka_groups_reply_error(call, GROUP_ERROR(INVALID_REQUEST));
    } else if (in->action == GROUP_ACTION(SET_OFFSETS) ||
               in->action == GROUP_ACTION(REMOVE_OFFSETS)) {
        kafka_commits_take(c, call, in);
    } else if (in->action == GROUP_ACTION(DELETE)) {
        delete_kafka_group(c, call, in);
    } else if (kafka_action_only_reads(in->action)) {
        begin_group_read(c, call);
    } else {
        session_reply_error(call, STATUS_INVALID, NULL, "the controllers do not know this action");
    }
}
