/* Calls to the active controller. What a client has changed, it sees: an answer waits until our
 * image has the change, and what is not in our image is asked for before it is denied. */
#include "broker/gateway/kinesis/internal.h"

enum { SETTLE_MS = 1000 }; /* from the request's arrival */

/* It stands in for r->state during the call. */
struct control {
    void (*done)(struct gateway_request *r, const Weir__StreamReply *reply);
    const Weir__StreamReply *reply;
    void *state;
    const char *limit_advice;
};

/* Whether the stream, or the consumer that the call is about, is on its way to ACTIVE or to its end. */
static bool is_changing(const struct route *route, const Weir__StreamReply *reply)
{
    const struct route_stream *s =
        reply->stream == NULL ? NULL : route_stream_by_name(route, reply->stream->name);
    if (s == NULL || s->id != reply->stream->id) {
        return false;
    }
    for (size_t i = 0; reply->consumer != NULL && i < s->attributes->n_consumers; i++) {
        const Weir__Consumer *consumer = s->attributes->consumers[i];
        if (consumer->created_s == reply->consumer->created_s) {
            return consumer->state != WEIR__CONSUMER_STATE__CONSUMER_ACTIVE;
        }
    }
    return s->state != WEIR__STREAM_STATE__STREAM_ACTIVE;
}

/* Most changes take a few milliseconds, and the SDKs' waiters sleep for ten seconds if their first
 * look comes too early. So the response waits for the change, though not for long. */
static void on_change_visible(struct gateway_request *r)
{
    const struct control *control = r->state;
    uint64_t now_ms = gateway_now_ms(r->gateway),
             until_ms = r->deadline_ms - GATEWAY_REQUEST_MS + SETTLE_MS;
    if (now_ms < until_ms && is_changing(r->options->route, control->reply)) {
        gateway_wait(r, route_version(r->options->route) + 1, until_ms - now_ms, on_change_visible);
        return;
    }
    r->state = control->state;
    control->done(r, control->reply);
}

static void on_result(struct gateway_request *r, enum status status, const char *text,
                      const void *reply)
{
    struct control *control = r->state;
    control->reply = reply;
    if (status == STATUS_LIMIT && control->limit_advice != NULL) {
        /* Added here: the controllers' text is part of their replicated state. */
        gateway_reject(r, exception_of_status(status), "%s. %s", text, control->limit_advice);
    } else if (status != STATUS_OK) {
        gateway_fail(r, status, text);
    } else if (route_version(r->options->route) >= control->reply->version) {
        on_change_visible(r);
    } else {
        gateway_wait(r, control->reply->version, METADATA_WAIT_MS, on_change_visible);
    }
}

void control_change(struct gateway_request *r, enum rpc_method method,
                    const ProtobufCMessage *message,
                    void (*done)(struct gateway_request *r, const Weir__StreamReply *reply))
{
    control_change_with_advice(r, method, message, NULL, done);
}

void control_change_with_advice(struct gateway_request *r, enum rpc_method method,
                                const ProtobufCMessage *message, const char *limit_advice,
                                void (*done)(struct gateway_request *r,
                                             const Weir__StreamReply *reply))
{
    struct control *control = gateway_take(r, sizeof(*control));
    if (control != NULL) {
        *control = (struct control){.done = done, .state = r->state, .limit_advice = limit_advice};
        r->state = control;
        gateway_try_controller(r, method, message, on_result);
    }
}

bool request_refresh(struct gateway_request *r, struct bytes stream)
{
    return gateway_refresh_metadata(r, stream, gateway_run);
}

/* Controllers are asked by name. With any stream that they know they tell how new their metadata
 * are. */
bool request_refresh_all(struct gateway_request *r)
{
    enum { CANDIDATES = 16 };
    const struct route *route = r->options->route;
    const struct route_stream *smallest = NULL;
    for (uint32_t i = 0; i < route_stream_count(route) && (smallest == NULL || i < CANDIDATES);
         i++) {
        const struct route_stream *s = route_stream_at(route, i);
        if (s->state != WEIR__STREAM_STATE__STREAM_DELETING &&
            (smallest == NULL || s->shard_count < smallest->shard_count)) {
            smallest = s;
        }
    }
    return request_refresh(r, bytes_of_string(smallest == NULL ? "" : smallest->name));
}
