/* Operations of the SNS API, at one broker after another until one has answered. */
#include <weir/topic.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/minmax.h"
#include "base/random.h"
#include "client/admin/admin.h"
#include "proto/schema/sns.pb-c.h"

enum { DEFAULT_MS = 30000, ATTEMPT_MS = 10000, PAUSE_MS = 200 };

struct attempt {
    struct broker_calls calls;
    const Weir__SnsCall *body;
    uint64_t turn;
    uint32_t *broker_count; /* receives how many the cluster has */
};

static enum status choose_broker(struct broker_calls *all, const struct cluster *cluster,
                                 const struct route_stream *stream, struct error *error)
{
    (void)stream;
    const struct attempt *attempt = CONTAINER_OF(all, struct attempt, calls);
    const struct route *route = cluster_metadata(cluster);
    uint32_t count = route_broker_count(route);
    *attempt->broker_count = count;
    for (uint32_t i = 0; i < count; i++) {
        const struct route_broker *broker =
            route_broker_at(route, (uint32_t)((attempt->turn + i) % count));
        if (broker->alive && broker_calls_make(all, 1) == STATUS_OK) {
            all->calls[all->count++] =
                (struct broker_call){.broker = broker->id, .body = &attempt->body->base};
            return STATUS_OK;
        }
    }
    return error_set(error, STATUS_UNAVAILABLE, "no broker is alive");
}

static enum weir_status try_once(struct weir_client *client, struct attempt attempt,
                                 uint32_t timeout_ms, char **out, struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    attempt.calls = (struct broker_calls){.prepare = choose_broker,
                                          .method = RPC_SNS_CALL,
                                          .reply_type = &weir__sns_call_reply__descriptor,
                                          .arena = &arena};
    enum weir_status status = broker_calls_run(client, &attempt.calls, timeout_ms, error);
    if (status != WEIR_OK) {
        return status;
    }
    const struct broker_call *call = attempt.calls.calls;
    const Weir__SnsCallReply *reply = call->reply;
    if (reply == NULL) {
        bool is_passing = call->error.status == STATUS_CLOSING || call->error.status == STATUS_BUSY;
        return handle_error(error, is_passing ? STATUS_UNAVAILABLE : call->error.status, "%s",
                            call->error.text);
    }
    if (out != NULL) {
        *out = reply->output.len == 0
                   ? strdup("{}")
                   : strndup((const char *)reply->output.data, reply->output.len);
    }
    return out == NULL || *out != NULL ? WEIR_OK
                                       : handle_error(error, STATUS_NO_MEMORY, "out of memory");
}

enum weir_status weir_topic_call(struct weir_client *client, const char *operation,
                                 const char *input, uint32_t timeout_ms, char **out,
                                 struct weir_error *error)
{
    uint8_t noise[UUID_BYTES];
    char id[UUID_TEXT_BYTES];
    random_fill(noise, sizeof(noise));
    uuid_write(noise, id);
    Weir__SnsCall body = WEIR__SNS_CALL__INIT;
    body.operation = admin_text(operation);
    body.input = admin_text(input);
    body.id = id;
    uint64_t left_ms = timeout_ms != 0 ? timeout_ms : DEFAULT_MS,
             end_ms = clock_steady_ms() + left_ms;
    uint32_t brokers = 0, refusals = 0;
    for (struct attempt attempt = {.body = &body, .turn = noise[0], .broker_count = &brokers};;
         attempt.turn++) {
        enum weir_status status =
            try_once(client, attempt, (uint32_t)min_u64(left_ms, ATTEMPT_MS), out, error);
        if (status == WEIR_UNSUPPORTED && ++refusals < brokers) {
            continue; /* perhaps only some serve the AWS APIs, as in `weir dev` */
        }
        left_ms = end_ms - min_u64(end_ms, clock_steady_ms() + PAUSE_MS);
        if ((status != WEIR_UNAVAILABLE && status != WEIR_THROTTLED) || left_ms < PAUSE_MS) {
            return status;
        }
        clock_sleep_ms(PAUSE_MS);
    }
}
