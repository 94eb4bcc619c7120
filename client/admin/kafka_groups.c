#include "client/admin/kafka_groups.h"

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "proto/schema/in_arena.h"

struct kafka_groups_answer {
    struct arena *arena;
    const Weir__KafkaGroupReply **out;
};

static void unpack_kafka_groups(struct admin_job *job, struct bytes reply)
{
    const struct kafka_groups_answer *answer = job->question.data;
    *answer->out = weir__kafka_group_reply__unpack(IN_ARENA(answer->arena), reply.size, reply.data);
    admin_finish(job, *answer->out != NULL ? STATUS_OK : STATUS_INTERNAL,
                 "the controller's answer is malformed, or memory ran out", NULL);
}

enum weir_status admin_kafka_groups(struct weir_client *client, Weir__KafkaGroupControl *call,
                                    uint32_t timeout_ms, struct arena *arena,
                                    const Weir__KafkaGroupReply **out, struct weir_error *error)
{
    struct kafka_groups_answer answer = {arena, out};
    const struct admin_question question = {.method = RPC_KAFKA_GROUP_CONTROL,
                                            .body = &call->base,
                                            .changes = !kafka_action_only_reads(call->action),
                                            .then = unpack_kafka_groups,
                                            .data = &answer};
    return admin_ask(client, &question, ADMIN_WAIT(timeout_ms, NULL, error));
}

/* ---- LOCATE ---- */

enum { LOCATES_AT_ONCE = 96 };

struct locate_calls {
    struct broker_calls calls;
    struct admin_locating *asks;
    size_t count;
    Weir__Locate bodies[LOCATES_AT_ONCE];
    uint64_t
        *created_s; /* of each shard of a topic that was split: a record may lie in a closed one */
    uint32_t shard_count;
};

static enum status prepare_locates(struct broker_calls *all, const struct cluster *cluster,
                                   const struct route_stream *stream, struct error *error)
{
    (void)cluster;
    struct locate_calls *l = CONTAINER_OF(all, struct locate_calls, calls);
    enum status status = broker_calls_make(all, l->count);
    if (stream->attributes->kafka != NULL && stream->attributes->kafka->n_closed > 0) {
        l->created_s = arena_take(all->arena, stream->shard_count * sizeof(*l->created_s));
        if (l->created_s == NULL) {
            return error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
        for (l->shard_count = 0; l->shard_count < stream->shard_count; l->shard_count++) {
            l->created_s[l->shard_count] = stream->shards[l->shard_count].created_s;
        }
    }
    for (size_t i = 0; status == STATUS_OK && i < l->count; i++) {
        struct admin_locating *ask = &l->asks[i];
        if (ask->shard >= stream->shard_count) {
            return error_set(error, STATUS_NOT_FOUND, "%s has no shard %u", stream->name,
                             ask->shard);
        }
        const struct route_shard *row = &stream->shards[ask->shard];
        struct broker_call *call = &all->calls[all->count++];
        weir__locate__init(&l->bodies[i]);
        l->bodies[i].shard = row->shard;
        l->bodies[i].by = ask->by;
        l->bodies[i].value = ask->value;
        l->bodies[i].sub_sequence = ask->sub_sequence;
        ask->position =
            (struct weir_position){.shard_created_s = row->created_s, .shard = ask->shard};
        ask->retention_ms = (uint64_t)stream->retention_hours * 3600 * 1000;
        *call = (struct broker_call){.broker = row->leader_broker, .body = &l->bodies[i].base};
        if (row->leader_broker == 0) {
            call->state = BROKER_OVER;
            (void)error_set(&call->error, STATUS_UNAVAILABLE, "shard %u has no leader", ask->shard);
        }
    }
    return status;
}

enum weir_status admin_locate(struct weir_client *client, const char *stream,
                              struct admin_locating *all, size_t count, uint32_t timeout_ms,
                              struct weir_error *error)
{
    const uint64_t until_ms = clock_steady_ms() + timeout_ms;
    enum weir_status status = WEIR_OK, ran = WEIR_OK;
    for (size_t first = 0; ran == WEIR_OK && first < count; first += LOCATES_AT_ONCE) {
        AUTO(arena_release) struct arena arena = {0};
        struct locate_calls l = {.calls = {.stream = stream,
                                           .prepare = prepare_locates,
                                           .method = RPC_LOCATE,
                                           .reply_type = &weir__location__descriptor,
                                           .arena = &arena},
                                 .asks = all + first,
                                 .count = min_u64(count - first, LOCATES_AT_ONCE)};
        const uint64_t left_ms = until_ms - min_u64(until_ms, clock_steady_ms());
        ran = broker_calls_run(client, &l.calls, (uint32_t)max_u64(left_ms, 1), error);
        for (size_t i = 0; ran == WEIR_OK && i < l.count; i++) {
            const struct broker_call *call = &l.calls.calls[i];
            const Weir__Location *at = call->reply;
            struct admin_locating *ask = &l.asks[i];
            if (at == NULL) {
                status = handle_error(error, call->error.status, "%s", call->error.text);
                continue;
            }
            ask->is_answered = true;
            ask->is_found = at->found;
            ask->ordinal = at->ordinal;
            if (at->shard != 0 && (uint32_t)at->shard < l.shard_count) {
                ask->position.shard = (uint32_t)at->shard;
                ask->position.shard_created_s = l.created_s[ask->position.shard];
            }
            ask->position.generation = at->generation;
            ask->position.offset = at->offset;
            ask->position.arrival_ms = at->arrival_ms;
        }
    }
    return ran != WEIR_OK ? ran : status;
}
