#include "controller/active/consumers/kafka_positions.h"

#include <stdio.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/metrics.h"
#include "base/minmax.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/consumers/kafka_groups.h"
#include "controller/active/consumers/leases.h"
#include "controller/context/flows.h"
#include "controller/context/rights.h"
#include "controller/state/db/kafka_groups.h"
#include "lib/kafka_topic/consumer.h"
#include "proto/route/kafka_chain.h"
#include "proto/schema/in_arena.h"

enum {
    RECENT_USE_MS = 60 * 60 * 1000,
    RECENT_GROUPS_MAX = 500,       /* that are not watched */
    OUTSIDE_COMMIT_MS = 90 * 1000, /* for so long a commit without members counts as a reader */
    POSITIONS_IN_PAGE = 1000,
    POSITIONS_LISTED_MAX = 10000, /* by LIST_RECENT */
};

/* ---- one group ---- */

struct gathering {
    const struct controller *c;
    struct arena *arena;
    Weir__KafkaPositions *out;
    size_t capacity;                    /* of out->topics */
    Weir__KafkaPositions__Topic *topic; /* that was wanted last */
    char *member;
};

/* NULL: the stream is NULL, or no topic. */
static const Weir__KafkaTopic *settings_of_topic(const struct controller *c,
                                                 const struct db_stream *stream)
{
    return stream == NULL || stream->state == DB_STREAM_DELETING
               ? NULL
               : watch_attributes(c->watch, stream->id)->kafka;
}

/* With all its partitions. NULL: out of memory. */
static Weir__KafkaPositions__Topic *new_topic(struct arena *arena, const struct db_stream *stream,
                                              const Weir__KafkaTopic *settings)
{
    Weir__KafkaPositions__Topic *topic = arena_take(arena, sizeof(*topic));
    Weir__KafkaPositions__Partition *all = arena_take(arena, settings->n_shards * sizeof(*all));
    Weir__KafkaPositions__Partition **list = arena_take(arena, settings->n_shards * sizeof(*list));
    if (arena->failed) {
        return NULL;
    }
    weir__kafka_positions__topic__init(topic);
    topic->stream = (char *)(uintptr_t)stream->name;
    topic->stream_id = stream->id;
    topic->topic_id = settings->id;
    topic->partitions = list;
    topic->n_partitions = settings->n_shards;
    for (size_t i = 0; i < settings->n_shards; i++) {
        weir__kafka_positions__partition__init(list[i] = &all[i]);
        all[i].shard = settings->shards[i];
        all[i].first_shard = kafka_link_at(settings, (uint32_t)i, 0).shard;
        all[i].offset = -1;
    }
    return topic;
}

/* Sets g->topic, which it adds if it is new; NULL if there is no such topic. They are kept by ID. */
static void turn_to_topic(struct gathering *g, const struct db_stream *stream)
{
    Weir__KafkaPositions *out = g->out;
    const Weir__KafkaTopic *settings = settings_of_topic(g->c, stream);
    g->topic = NULL;
    if (settings == NULL) {
        return;
    }
    ARRAY_SEARCH(size_t, at, out->n_topics, out->topics[at]->stream_id < stream->id);
    if (at < out->n_topics && out->topics[at]->stream_id == stream->id) {
        g->topic = out->topics[at];
        return;
    }
    Weir__KafkaPositions__Topic **list = out->topics;
    if (out->n_topics == g->capacity) {
        g->capacity = 2 * g->capacity + 4;
        list = arena_take(g->arena, g->capacity * sizeof(*list));
    }
    if ((g->topic = new_topic(g->arena, stream, settings)) == NULL) {
        return;
    }
    for (size_t i = out->n_topics; i > 0; i--) {
        list[i > at ? i : i - 1] = out->topics[i - 1];
    }
    list[at] = g->topic;
    out->topics = list;
    out->n_topics++;
}

static void take_assigned(struct bytes name, uint32_t partition, void *context)
{
    struct gathering *g = context;
    if (g->topic == NULL || !bytes_equal(name, bytes_of_string(g->topic->stream))) {
        char text[STREAM_NAME_MAX + 2]; /* one that is too long stays so */
        (void)snprintf(text, sizeof(text), "%.*s", (int)name.size, (const char *)name.data);
        turn_to_topic(g, watch_stream_find(g->c->watch, text));
    }
    if (g->topic != NULL && partition < g->topic->n_partitions) {
        g->topic->partitions[partition]->owner = g->member;
    }
}

/* False: it is not known who reads what. A group of no type is read by programs that choose their
 * partitions themselves, as Flink does. */
static bool take_assignments(struct gathering *g)
{
    const Weir__KafkaGroup *group = g->out->group;
    bool is_known = strcmp(group->protocol_type, "consumer") == 0 &&
                    (group->state == GROUP_STATE(STABLE) || group->state == GROUP_STATE(EMPTY));
    for (size_t i = 0; is_known && i < group->n_members; i++) {
        const ProtobufCBinaryData assignment = group->members[i]->assignment;
        g->member = group->members[i]->id;
        is_known =
            kafka_assignment_each(bytes_of(assignment.data, assignment.len), take_assigned, g);
    }
    return is_known;
}

static void take_committed(const struct db_kafka_offset *row, void *context)
{
    struct gathering *g = context;
    if (row->offset < 0) {
        return;
    }
    if (g->topic == NULL || g->topic->stream_id != row->stream) {
        turn_to_topic(g, watch_stream(g->c->watch, row->stream));
    }
    if (g->topic != NULL && row->partition < g->topic->n_partitions) {
        g->topic->has_offsets = true;
        g->topic->partitions[row->partition]->offset = row->offset;
        g->topic->partitions[row->partition]->committed_ms = row->committed_ms;
    }
}

static void take_offsets(struct gathering *g, uint64_t group)
{
    struct db *db = g->c->db;
    for (uint32_t id = 0; (id = db_kafka_offsets_next_stream(db, group, id)) != 0;) {
        const Weir__KafkaTopic *topic = settings_of_topic(g->c, watch_stream(g->c->watch, id));
        if (topic != NULL) {
            const struct db_kafka_offsets_query query = {group, id, 0, INT32_MAX,
                                                         bytes_of(topic->id.data, topic->id.len)};
            db_kafka_offsets_each(db, &query, take_committed, g);
        }
    }
}

/* Adds one of its links, the newest first. False: no earlier link matters, because the reader is past
 * them, or this link has lost records. */
static bool add_link_lag(const struct controller *c, uint64_t shard, const struct kafka_link *link,
                         const struct lag_shard *size, Weir__KafkaPositions__Partition *at)
{
    const uint64_t offset = at->offset < 0 ? 0 : (uint64_t)at->offset;
    const uint64_t next = max_u64(offset, size->first_ordinal);
    const uint64_t records = kafka_records_between(next, size->next_ordinal);
    at->first = size->first_ordinal;
    at->records += records;
    if (records > 0) {
        at->ms = lag_ordinal_behind_ms(sizes_lag(c), shard, next, controller_clock_ms(c));
    }
    if (size->refused_ordinal.end > at->refused) {
        at->refused = size->refused_ordinal.end;
        at->refused_ms = controller_now(c) - size->refused_ordinal.at_ms;
    }
    return offset < link->first_offset &&
           kafka_records_between(link->first_offset, size->first_ordinal) == 0;
}

/* False: a leader has not reported yet. */
static bool work_out_lag(const struct controller *c, uint32_t stream, uint32_t partition,
                         Weir__KafkaPositions__Partition *at)
{
    const Weir__KafkaTopic *topic = watch_attributes(c->watch, stream)->kafka;
    for (uint32_t index = kafka_link_count(topic, partition); index-- > 0;) {
        const struct kafka_link link = kafka_link_at(topic, partition, index);
        const uint64_t shard = db_shard_id(stream, link.shard);
        const struct db_shard *row = watch_shard(c->watch, shard);
        const struct lag_shard *size = lag_find(sizes_lag(c), shard);
        if (!kafka_link_is_last(&link) && (row == NULL || row->phase == DB_SHARD_DELETED)) {
            break;
        }
        if (size == NULL || !size->has_ordinals) {
            at->records = at->ms = 0;
            return false;
        }
        if (!add_link_lag(c, shard, &link, size, at)) {
            break;
        }
    }
    return true;
}

static void work_out_lags(const struct controller *c, Weir__KafkaPositions__Topic *topic)
{
    topic->is_known = topic->has_offsets;
    for (uint32_t p = 0; p < topic->n_partitions; p++) {
        Weir__KafkaPositions__Partition *at = topic->partitions[p];
        bool has_lag = at->offset >= 0 || at->is_unattended;
        if (has_lag && !work_out_lag(c, topic->stream_id, p, at) && at->offset >= 0) {
            at->is_unreported = true;
            topic->is_known = false;
        }
        if (at->offset >= 0) {
            topic->records += at->records;
            topic->ms = max_u64(topic->ms, at->ms);
        }
    }
}

static void mark_unattended(const struct controller *c, const struct db_kafka_group *row,
                            Weir__KafkaPositions__Topic *topic)
{
    const uint64_t now_ms = controller_clock_ms(c);
    for (size_t p = 0; p < topic->n_partitions; p++) {
        Weir__KafkaPositions__Partition *at = topic->partitions[p];
        bool is_read_outside = row->member_count == 0 && at->committed_ms > row->emptied_ms &&
                               at->committed_ms + OUTSIDE_COMMIT_MS > now_ms;
        at->is_unattended = at->owner[0] == '\0' && !is_read_outside;
    }
}

static void sum_up_topics(Weir__KafkaPositions *out)
{
    bool has_offsets = false, is_unreported = false;
    out->partitions = out->unattended = 0;
    out->records = out->ms = 0;
    for (size_t t = 0; t < out->n_topics; t++) {
        const Weir__KafkaPositions__Topic *topic = out->topics[t];
        for (size_t p = 0; p < topic->n_partitions; p++) {
            out->unattended += topic->partitions[p]->is_unattended != 0;
        }
        has_offsets |= topic->has_offsets != 0;
        is_unreported |= topic->has_offsets && !topic->is_known;
        out->partitions += (uint32_t)topic->n_partitions;
        out->records += topic->records;
        out->ms = max_u64(out->ms, topic->ms);
    }
    out->is_known = has_offsets && !is_unreported;
}

/* It borrows from the image and the coordinator. NULL: out of memory. */
static Weir__KafkaPositions *positions_of(const struct controller *c,
                                          const struct db_kafka_group *row, struct arena *arena)
{
    const struct coordinator *core = kafka_groups_core(c);
    struct gathering g = {.c = c, .arena = arena, .out = arena_take(arena, sizeof(*g.out))};
    Weir__KafkaGroup *group =
        core == NULL ? NULL : coordinator_describe(core, row->name, true, arena);
    group =
        group != NULL ? group : db_kafka_group_message(c->db, row, row->member_count > 0, arena);
    if (g.out == NULL || group == NULL) {
        return NULL;
    }
    weir__kafka_positions__init(g.out);
    g.out->group = group;
    g.out->created_ms = row->created_ms;
    g.out->is_watched =
        row->member_count > 0 || row->used_ms - row->created_ms >= c->options.kafka.watch_after_ms;
    take_offsets(&g, row->id);
    bool knows_readers = take_assignments(&g);
    for (size_t t = 0; t < g.out->n_topics; t++) {
        if (knows_readers) {
            mark_unattended(c, row, g.out->topics[t]);
        }
        work_out_lags(c, g.out->topics[t]);
    }
    sum_up_topics(g.out);
    return arena->failed ? NULL : g.out;
}

bool kafka_topic_is_unread(const struct controller *c, const Weir__KafkaGroupControl *in)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct db_kafka_group row;
    const Weir__KafkaPositions *positions =
        db_kafka_group_get(c->db, in->group, &row) ? positions_of(c, &row, &arena) : NULL;
    bool is_unread =
        positions != NULL && positions->group->state == GROUP_STATE(STABLE) && in->n_topics == 1;
    for (size_t t = 0; is_unread && t < positions->n_topics; t++) {
        const Weir__KafkaPositions__Topic *topic = positions->topics[t];
        bool is_meant = strcmp(topic->stream, in->topics[0]->stream) == 0;
        for (size_t p = 0; is_meant && p < topic->n_partitions; p++) {
            is_unread &= topic->partitions[p]->is_unattended != 0;
        }
    }
    return is_unread;
}

/* ---- many ---- */

struct group_walk {
    const struct controller *c;
    bool (*visit)(Weir__KafkaPositions *positions, void *context);
    void *context;
    struct arena arena;
    size_t unwatched;
    bool is_whole;
};

static bool walk_group(const struct db_kafka_group *row, void *context)
{
    struct group_walk *walk = context;
    arena_reuse(&walk->arena);
    Weir__KafkaPositions *positions = positions_of(walk->c, row, &walk->arena);
    walk->is_whole = positions != NULL && walk->visit(positions, walk->context);
    return walk->is_whole && (positions->is_watched || ++walk->unwatched < RECENT_GROUPS_MAX);
}

bool kafka_positions_each(const struct controller *c, enum kafka_selection selection,
                          bool (*visit)(Weir__KafkaPositions *positions, void *context),
                          void *context)
{
    struct group_walk walk = {.c = c, .visit = visit, .context = context, .is_whole = true};
    const uint64_t now_ms = controller_clock_ms(c);
    db_kafka_groups_in_use(c->db, min_u64(c->options.kafka.watch_after_ms, INT64_MAX / 2),
                           selection == KAFKA_RECENT ? now_ms - min_u64(now_ms, RECENT_USE_MS)
                                                     : INT64_MAX,
                           walk_group, &walk);
    arena_release(&walk.arena);
    return walk.is_whole;
}

struct lag_metric {
    struct metrics *m;
    bool in_seconds;
    size_t shards;
};

static bool write_group_lag(Weir__KafkaPositions *positions, void *context)
{
    const struct lag_metric *metric = context;
    const char *name = positions->group->name;
    size_t shown = 0;
    for (size_t t = 0; t < positions->n_topics; t++) {
        const Weir__KafkaPositions__Topic *topic = positions->topics[t];
        for (size_t p = 0; p < topic->n_partitions && shown < metric->shards; p++) {
            const Weir__KafkaPositions__Partition *at = topic->partitions[p];
            char id[32];
            if (at->offset >= 0 && !at->is_unreported) {
                shown++;
                (void)snprintf(id, sizeof(id), "shardId-%012u", at->shard);
                metrics_put(metric->m,
                            metric->in_seconds ? (double)at->ms / 1000 : (double)at->records,
                            "application", name, "stream", topic->stream, "shard", id, "kind",
                            "kafka", NULL);
            }
        }
    }
    if (metric->shards == 0 && positions->is_known) {
        metrics_put(metric->m,
                    metric->in_seconds ? (double)positions->ms / 1000 : (double)positions->records,
                    "application", name, "kind", "kafka", NULL);
    }
    return true;
}

/* An alert reads the lags of shards and streams, so short-lived groups have none. */
void kafka_lags_write(const struct controller *c, struct metrics *m, bool in_seconds, size_t shards)
{
    struct lag_metric metric = {m, in_seconds, shards};
    (void)kafka_positions_each(c, shards > 0 ? KAFKA_WATCHED : KAFKA_RECENT, write_group_lag,
                               &metric);
}

/* ---- for tools ---- */

struct positions_call {
    struct controller *c;
    struct session_call *call;
    struct arena arena;
    Weir__KafkaGroupReply out;
};

static void hide_topics(struct positions_call *r, Weir__KafkaPositions *positions)
{
    size_t count = 0;
    for (size_t t = 0; t < positions->n_topics; t++) {
        Weir__KafkaPositions__Topic *topic = positions->topics[t];
        positions->topics[count] = topic;
        count += rights_see(r->c, r->call, topic->stream,
                            watch_attributes(r->c->watch, topic->stream_id));
    }
    positions->n_topics = count;
    sum_up_topics(positions);
}

/* Adds a copy without members and partitions. */
static bool list_positions(Weir__KafkaPositions *positions, void *context)
{
    struct positions_call *r = context;
    if (!rights_see_group(r->c, r->call, positions->group->name)) {
        return true;
    }
    hide_topics(r, positions);
    positions->group->n_members = 0;
    for (size_t t = 0; t < positions->n_topics; t++) {
        positions->topics[t]->n_partitions = 0;
    }
    uint8_t *packed =
        arena_take_bytes(&r->arena, weir__kafka_positions__get_packed_size(positions));
    r->out.positions[r->out.n_positions++] =
        packed == NULL
            ? NULL
            : weir__kafka_positions__unpack(IN_ARENA(&r->arena),
                                            weir__kafka_positions__pack(positions, packed), packed);
    return !r->arena.failed && r->out.n_positions < POSITIONS_LISTED_MAX;
}

static void list_positions_of_rows(struct positions_call *r, const Weir__KafkaGroupControl *in)
{
    struct group_walk walk = {.c = r->c, .visit = list_positions, .context = r, .is_whole = true};
    struct db_kafka_group row = {.id = min_u64(in->page, INT64_MAX)};
    const bool is_page = in->action == GROUP_ACTION(LIST_POSITIONS);
    if (!is_page && db_kafka_group_get(r->c->db, in->group, &row)) {
        (void)walk_group(&row, &walk);
    }
    for (size_t count = 1; is_page && walk.is_whole && r->out.next == 0 &&
                           db_kafka_group_next(r->c->db, row.id, &row);
         count++) {
        (void)walk_group(&row, &walk);
        r->out.next = count == POSITIONS_IN_PAGE ? row.id : 0;
    }
    r->arena.failed |= !walk.is_whole;
    arena_release(&walk.arena);
}

static void say_why_partition_is_stuck(struct positions_call *r, const Weir__KafkaGroup *group,
                                       uint32_t stream, Weir__KafkaPositions__Partition *at)
{
    uint64_t stalled_ms =
        flows_stalled_ms(r->c, FLOW_KIND(KAFKA), group->name, db_shard_id(stream, at->first_shard));
    const char *text = "";
    if (at->is_unattended && at->records > 0) {
        text = "no member reads it";
    } else if (stalled_ms > 0) {
        text = (const char *)arena_format(&r->arena,
                                          "its offset has not moved for %llu s, and records wait",
                                          (unsigned long long)(stalled_ms / 1000))
                   .data;
    }
    at->stuck = (char *)(uintptr_t)text;
}

static void describe_positions(struct positions_call *r, const struct db_kafka_group *row)
{
    Weir__KafkaPositions *positions = positions_of(r->c, row, &r->arena);
    if (positions == NULL) {
        r->arena.failed = true;
        return;
    }
    hide_topics(r, positions);
    for (size_t i = 0; i < positions->group->n_members; i++) {
        positions->group->members[i]->n_protocols = 0;
        positions->group->members[i]->assignment.len = 0;
    }
    for (size_t t = 0; t < positions->n_topics; t++) {
        const Weir__KafkaPositions__Topic *topic = positions->topics[t];
        for (size_t p = 0; p < topic->n_partitions; p++) {
            say_why_partition_is_stuck(r, positions->group, topic->stream_id, topic->partitions[p]);
        }
    }
    r->out.positions[r->out.n_positions++] = positions;
}

static void describe_former(struct positions_call *r, const Weir__FormerPositions *former)
{
    struct gathering g = {
        .c = r->c, .arena = &r->arena, .out = arena_take(&r->arena, sizeof(*g.out))};
    if (g.out == NULL) {
        return;
    }
    weir__kafka_positions__init(g.out);
    for (size_t i = 0; i < former->n_leases; i++) {
        const Weir__AdoptedLease *lease = former->leases[i];
        turn_to_topic(&g, watch_stream(r->c->watch, (uint32_t)(lease->shard >> 32)));
        for (size_t p = 0; g.topic != NULL && p < g.topic->n_partitions; p++) {
            Weir__KafkaPositions__Partition *at = g.topic->partitions[p];
            if (at->first_shard == (uint32_t)lease->shard) {
                bool has_offset =
                    lease->checkpoint->type == WEIR__LEASE_POSITION_TYPE__LEASE_AT_OFFSET;
                at->offset = has_offset ? (int64_t)lease->checkpoint->offset : -1;
                at->was_changed = true;
                break;
            }
        }
    }
    hide_topics(r, g.out);
    r->out.positions[r->out.n_positions++] = g.out;
}

/* False: the call is answered. */
static bool read_positions(struct positions_call *r, const Weir__KafkaGroupControl *in)
{
    struct db_kafka_group row;
    Weir__FormerPositions former;
    if (in->action == GROUP_ACTION(LIST_RECENT)) {
        (void)kafka_positions_each(r->c, KAFKA_RECENT, list_positions, r);
    } else if (kafka_action_lists(in->action)) {
        list_positions_of_rows(r, in);
    } else if (!db_kafka_group_get(r->c->db, in->group, &row)) {
        r->out.error = GROUP_ERROR(GROUP_ID_NOT_FOUND);
    } else if (in->action == GROUP_ACTION(POSITIONS)) {
        describe_positions(r, &row);
    } else if (app_undo_find_offsets(r->c, r->call, in, row.created_ms, &r->arena, &former)) {
        describe_former(r, &former);
    } else {
        return false;
    }
    return true;
}

void kafka_positions_reply(struct controller *c, struct session_call *call,
                           const Weir__KafkaGroupControl *in)
{
    struct positions_call r = {.c = c, .call = call, .arena.limit = ARENA_REQUEST_LIMIT};
    weir__kafka_group_reply__init(&r.out);
    r.out.time_ms = controller_clock_ms(c);
    r.out.positions = arena_take(&r.arena, POSITIONS_LISTED_MAX * sizeof(*r.out.positions));
    if (r.out.positions == NULL || read_positions(&r, in)) {
        if (r.arena.failed || db_error(c->db)->status != STATUS_OK) {
            session_reply_error(call, STATUS_INTERNAL, NULL,
                                "the controller cannot read the group");
        } else {
            kafka_groups_reply(call, &r.out.base);
        }
    }
    arena_release(&r.arena);
}
