/* The plans of reset_plan.h for a Kafka group, whose positions are always offsets. */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "apps/cli/stream/reset_plan.h"
#include "apps/status/groups.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "client/admin/stream_details.h"
#include "lib/kafka_topic/consumer.h"

enum { AT_FIRST, AT_NEXT, AT_TARGET, ASKS_OF_MOVE };

struct group_planning {
    const struct probe *probe;
    const struct description *d;
    const struct group_change *change;
    struct reset_plan *plan;
    struct weir_error *error;
    const struct weir_app_lease *only; /* NULL: all of the stream, or of all streams */
    struct admin_locating target;      /* without its shard */
    struct weir_app_lease link;        /* `only`, with the shard that was named: it may be closed */
};

/* ---- which partitions, and where to ---- */

/* The partition of which this is a closed shard; UINT32_MAX: there is none. */
static uint32_t partition_of_closed(const struct group_planning *p, const char *name,
                                    uint32_t shard)
{
    struct weir_stream *stream = NULL;
    struct weir_error ignored;
    uint32_t partition = UINT32_MAX;
    if (weir_stream_describe(p->probe->client, name, false,
                             (uint32_t)max_u64(probe_left_ms(p->probe), 1), &stream,
                             &ignored) == WEIR_OK) {
        const Weir__KafkaTopic *topic = admin_stream_attributes(stream)->kafka;
        for (size_t i = 0; topic != NULL && i < topic->n_closed; i++) {
            partition = topic->closed[i]->shard == shard ? topic->closed[i]->partition : partition;
        }
    }
    weir_stream_free(stream);
    return partition;
}

static enum weir_status find_partition(struct group_planning *p, const uint32_t *shard)
{
    const struct group_change *change = p->change;
    uint32_t closed_in = UINT32_MAX;
    for (size_t i = 0; i < p->d->lease_count; i++) {
        const struct weir_app_lease *lease = &p->d->leases[i];
        if (shard != NULL && p->d->partitions[i] == 0) {
            closed_in = partition_of_closed(p, lease->stream, *shard);
        }
        if ((shard != NULL && lease->shard != *shard && p->d->partitions[i] != closed_in) ||
            (change->partition != NULL && p->d->partitions[i] != *change->partition) ||
            (change->stream != NULL && strcmp(lease->stream, change->stream) != 0)) {
            continue;
        }
        if (p->only != NULL) {
            bool is_same = p->only->stream_id == lease->stream_id;
            return reset_refuse(p->error, WEIR_INVALID, "%s reads several %s", p->d->app.name,
                                is_same ? "partitions: choose one with --partition"
                                        : "streams: choose one with --stream");
        }
        p->only = lease;
        p->link = *lease;
        p->link.shard = shard != NULL ? *shard : lease->shard;
    }
    return p->only != NULL ? WEIR_OK
                           : reset_refuse(p->error, WEIR_NOT_FOUND, "%s reads no such partition",
                                          p->d->app.name);
}

static enum weir_status aim_group(struct group_planning *p)
{
    const struct group_change *change = p->change;
    const struct read_place *place = &change->place;
    const uint32_t *shard = change->shard == NULL && place->sequence_number != NULL
                                ? &place->position.shard
                                : change->shard;
    bool is_of_one = shard != NULL || change->partition != NULL || place->is_offset ||
                     change->action == GROUP_SKIP;
    if (is_of_one && (find_partition(p, shard) != WEIR_OK || p->only == NULL)) {
        return p->error->status;
    }
    if (change->action == GROUP_SKIP && p->only->checkpoint.type != WEIR_APP_AT_OFFSET) {
        return reset_refuse(p->error, WEIR_INVALID, "the partition has no committed offset yet");
    }
    if (place->is_offset && place->is_in_aggregate) {
        return reset_refuse(p->error, WEIR_INVALID,
                            "in a topic, each user record has its own offset");
    }
    if (change->action == GROUP_SKIP || place->is_offset) {
        p->target.by = LOCATE_BY(ORDINAL);
        p->target.value = place->is_offset ? place->position.offset : p->only->checkpoint.offset;
        return WEIR_OK;
    }
    struct weir_app_request request = {.stream =
                                           p->only != NULL ? p->only->stream : change->stream};
    if (change->action != GROUP_RESET) {
        return WEIR_OK;
    }
    struct description of_link = *p->d;
    of_link.leases = &p->link;
    of_link.lease_count = 1;
    enum weir_status status =
        p->only != NULL ? reset_aim(p->probe, &of_link, *place, &p->link.shard, &request, p->error)
                        : reset_aim(p->probe, p->d, *place, NULL, &request, p->error);
    const struct weir_app_position *to = &request.position;
    p->target.by = to->type == WEIR_APP_AT_OFFSET      ? LOCATE_BY(OFFSET)
                   : to->type == WEIR_APP_AT_TIMESTAMP ? LOCATE_BY(ARRIVAL)
                   : to->type == WEIR_APP_LATEST       ? LOCATE_BY(NEXT)
                                                       : LOCATE_BY(FIRST);
    p->target.value = to->type == WEIR_APP_AT_OFFSET ? to->offset : to->timestamp_ms;
    p->target.sub_sequence = to->sub_sequence;
    return status;
}

/* ---- the moves ---- */

static enum weir_status add_group_move(struct group_planning *p, const struct weir_app_lease *lease,
                                       uint32_t partition, int64_t to)
{
    struct reset_plan *plan = p->plan;
    if (!ARRAY_ROOM(plan->moves, plan->count, plan->capacity)) {
        return reset_refuse(p->error, WEIR_NO_MEMORY, "out of memory");
    }
    struct reset_move *move = &plan->moves[plan->count++];
    *move = (struct reset_move){.stream_id = lease->stream_id,
                                .shard = lease->shard,
                                .partition = partition,
                                .from = lease->checkpoint,
                                .to = {.type = to < 0 ? WEIR_APP_LATEST : WEIR_APP_AT_OFFSET,
                                       .offset = to < 0 ? 0 : (uint64_t)to}};
    memcpy(move->stream, lease->stream, sizeof(move->stream));
    return WEIR_OK;
}

static enum weir_status choose_moves(struct group_planning *p)
{
    const struct group_change *change = p->change;
    enum weir_status status = aim_group(p);
    for (size_t i = 0; status == WEIR_OK && i < p->d->lease_count; i++) {
        const struct weir_app_lease *lease = &p->d->leases[i];
        bool is_chosen = p->only != NULL
                             ? lease == p->only
                             : change->stream == NULL || strcmp(lease->stream, change->stream) == 0;
        if (is_chosen &&
            (change->action != GROUP_REMOVE || lease->checkpoint.type == WEIR_APP_AT_OFFSET)) {
            status = add_group_move(p, lease, p->d->partitions[i], -1);
        }
    }
    return status != WEIR_OK || p->plan->count > 0
               ? status
               : reset_refuse(p->error, WEIR_NOT_FOUND, "Kafka group %s has no offsets%s%.100s",
                              p->d->app.name, change->stream != NULL ? " in " : "",
                              change->stream != NULL ? change->stream : "");
}

/* A topic whose offsets were removed is not in the description any more. */
static enum weir_status choose_former(struct group_planning *p)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__KafkaGroupReply *reply = NULL;
    Weir__KafkaGroupControl call = WEIR__KAFKA_GROUP_CONTROL__INIT;
    call.action = GROUP_ACTION(FORMER_OFFSETS);
    call.group = p->d->group->group->name;
    call.since_ms = p->change->place.timestamp_ms;
    if (groups_ask(p->probe, &call, &arena, &reply, p->error) != WEIR_OK) {
        return p->error->status;
    }
    const struct description *d = p->d;
    enum weir_status status = WEIR_OK;
    for (size_t t = 0; reply->n_positions == 1 && t < reply->positions[0]->n_topics; t++) {
        const Weir__KafkaPositions__Topic *topic = reply->positions[0]->topics[t];
        ARRAY_SEARCH(size_t, first, d->lease_count, d->leases[first].stream_id < topic->stream_id);
        for (uint32_t i = 0; status == WEIR_OK && i < topic->n_partitions; i++) {
            const Weir__KafkaPositions__Partition *at = topic->partitions[i];
            struct weir_app_lease lease = {.stream_id = topic->stream_id,
                                           .shard = at->shard,
                                           .checkpoint.type = WEIR_APP_LATEST};
            (void)snprintf(lease.stream, sizeof(lease.stream), "%s", topic->stream);
            bool is_described =
                first + i < d->lease_count && d->leases[first + i].stream_id == topic->stream_id;
            status = at->was_changed
                         ? add_group_move(p, is_described ? &d->leases[first + i] : &lease, i,
                                          at->offset)
                         : WEIR_OK;
        }
    }
    return status != WEIR_OK || p->plan->count > 0
               ? status
               : reset_refuse(p->error, WEIR_NOT_FOUND,
                              "the topics of the former offsets are gone");
}

static double unread_from(const struct weir_app_position *at, const struct admin_locating *asks)
{
    return at->type != WEIR_APP_AT_OFFSET ? 0
           : !asks[AT_FIRST].is_answered || !asks[AT_NEXT].is_answered
               ? NAN
               : (double)kafka_records_between(max_u64(at->offset, asks[AT_FIRST].ordinal),
                                               asks[AT_NEXT].ordinal);
}

/* Below the first record or beyond the end, clients would follow their auto.offset.reset. */
static enum weir_status take_target(struct group_planning *p, struct reset_move *move,
                                    const struct admin_locating *asks)
{
    const struct admin_locating *target = &asks[AT_TARGET];
    const bool skips = p->change->action == GROUP_SKIP;
    if (skips && !target->is_found) {
        return reset_refuse(p->error, WEIR_NOT_FOUND, "no record waits in partition %u of %s",
                            move->partition, move->stream);
    }
    if (p->change->place.is_offset && target->value > asks[AT_NEXT].ordinal) {
        return reset_refuse(p->error, WEIR_INVALID,
                            "offset %" PRIu64
                            " is beyond the end of partition %u of %s, which is %" PRIu64,
                            target->value, move->partition, move->stream, asks[AT_NEXT].ordinal);
    }
    move->to =
        (struct weir_app_position){.type = WEIR_APP_AT_OFFSET, .offset = target->ordinal + skips};
    p->plan->skipped_record = target->position;
    return WEIR_OK;
}

/* Of the moves in one stream. Without a target to find, the counts may stay unknown. */
static enum weir_status locate_moves(struct group_planning *p, struct reset_move *moves,
                                     size_t count)
{
    const bool has_target = p->change->action == GROUP_RESET || p->change->action == GROUP_SKIP;
    AUTO(free_pointer) struct admin_locating *asks = calloc(count * ASKS_OF_MOVE, sizeof(*asks));
    if (asks == NULL) {
        return reset_refuse(p->error, WEIR_NO_MEMORY, "out of memory");
    }
    for (size_t i = 0; i < count * ASKS_OF_MOVE; i++) {
        asks[i] =
            i % ASKS_OF_MOVE == AT_TARGET
                ? p->target
                : (struct admin_locating){.by = i % ASKS_OF_MOVE == AT_FIRST ? LOCATE_BY(FIRST)
                                                                             : LOCATE_BY(NEXT)};
        asks[i].shard =
            asks[i].by == LOCATE_BY(OFFSET) ? p->link.shard : moves[i / ASKS_OF_MOVE].shard;
    }
    enum weir_status status =
        admin_locate(p->probe->client, moves->stream, asks, count * ASKS_OF_MOVE,
                     (uint32_t)max_u64(probe_left_ms(p->probe), 1), p->error);
    status = has_target ? status : WEIR_OK;
    for (size_t i = 0; status == WEIR_OK && i < count; i++) {
        const struct admin_locating *own = &asks[i * ASKS_OF_MOVE];
        status = has_target ? take_target(p, &moves[i], own) : WEIR_OK;
        moves[i].more = unread_from(&moves[i].to, own) - unread_from(&moves[i].from, own);
        p->plan->repeated += moves[i].more < 0 ? 0 : moves[i].more;
        p->plan->skipped -= moves[i].more > 0 ? 0 : moves[i].more;
    }
    return status;
}

static size_t moves_in_stream(const struct reset_plan *plan, size_t first)
{
    size_t end = first;
    while (end < plan->count && plan->moves[end].stream_id == plan->moves[first].stream_id) {
        end++;
    }
    return end - first;
}

enum weir_status group_plan_make(const struct probe *probe, const struct description *d,
                                 const struct group_change *change, struct reset_plan *out,
                                 struct weir_error *error)
{
    struct group_planning p = {
        .probe = probe, .d = d, .change = change, .plan = out, .error = error};
    out->is_of_group = true;
    enum weir_status status = change->action == GROUP_UNDO ? choose_former(&p) : choose_moves(&p);
    for (size_t first = 0, count; status == WEIR_OK && first < out->count; first += count) {
        count = moves_in_stream(out, first);
        status = locate_moves(&p, &out->moves[first], count);
    }
    return status;
}

/* ---- carrying it out ---- */

static ProtobufCBinaryData described_topic_id(const struct description *d, uint32_t stream)
{
    for (size_t t = 0; t < d->group->n_topics; t++) {
        if (d->group->topics[t]->stream_id == stream) {
            return d->group->topics[t]->topic_id;
        }
    }
    return (ProtobufCBinaryData){0};
}

enum weir_status group_plan_apply(const struct probe *probe, const struct description *d,
                                  const struct reset_plan *plan, bool removes,
                                  struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__KafkaGroupReply *reply = NULL;
    Weir__KafkaGroupControl call = WEIR__KAFKA_GROUP_CONTROL__INIT;
    Weir__KafkaOffsets *topics = arena_take(&arena, plan->count * sizeof(*topics));
    Weir__KafkaOffsets__Partition *all = arena_take(&arena, plan->count * sizeof(*all));
    Weir__KafkaOffsets__Partition **list = arena_take(&arena, plan->count * sizeof(*list));
    call.topics = arena_take(&arena, plan->count * sizeof(*call.topics));
    if (arena.failed) {
        return reset_refuse(error, WEIR_NO_MEMORY, "out of memory");
    }
    call.action = removes ? GROUP_ACTION(REMOVE_OFFSETS) : GROUP_ACTION(SET_OFFSETS);
    call.group = d->group->group->name;
    for (size_t i = 0; i < plan->count; i++) {
        const struct reset_move *move = &plan->moves[i];
        if (i == 0 || move->stream_id != move[-1].stream_id) {
            weir__kafka_offsets__init(call.topics[call.n_topics++] = &topics[i]);
            topics[i].stream = admin_text(move->stream);
            topics[i].topic_id = described_topic_id(d, move->stream_id);
            topics[i].partitions = &list[i];
            topics[i].n_partitions = moves_in_stream(plan, i);
        }
        weir__kafka_offsets__partition__init(list[i] = &all[i]);
        all[i].index = (int32_t)move->partition;
        all[i].offset = move->to.type == WEIR_APP_AT_OFFSET ? (int64_t)move->to.offset : -1;
        all[i].leader_epoch = -1;
    }
    return groups_ask(probe, &call, &arena, &reply, error);
}
