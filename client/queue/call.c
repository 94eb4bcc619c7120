#include "client/queue/call.h"

#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/random.h"

enum {
    ATTEMPT_MS = 9000,   /* a broker that works replies within 8 s after the wait */
    CONNECT_MS = 100,    /* until one more broker is dialled */
    INTERRUPT_MS = 1000, /* for the reply to an interrupted receive; brokers of 1.0 send none */
    END_WAIT_MS = 5000,  /* for that and its retries */
    BACKOFF_MIN_MS = 5,
    BACKOFF_MAX_MS = 500,
};

bool queue_is_transient(enum status status)
{
    switch ((int)status) {
    case STATUS_BUSY:
    case STATUS_NOT_LEADER:
    case STATUS_FENCED:
    case STATUS_NO_QUORUM:
    case STATUS_TIMEOUT:
    case STATUS_CANCELLED:
    case STATUS_CLOSING:
    case STATUS_UNAVAILABLE:
    case STATUS_UNCERTAIN:
    case STATUS_THROTTLED:
    case STATUS_KEY_UNAVAILABLE:
        return true;
    default:
        return false;
    }
}

/* ---- building ---- */

struct queue_call *queue_call_new(struct weir_client *client, const struct queue_method *method,
                                  const char *queue)
{
    struct queue_call *call = calloc(1, sizeof(*call));
    if (call == NULL) {
        return NULL;
    }
    call->method = method;
    call->client = client;
    call->arena.limit = ARENA_REQUEST_LIMIT;
    weir__queue_target__init(&call->target);
    call->target.name = queue_call_text(call, queue);
    protobuf_c_message_init(method->request, &call->request);
    call->request.send.target = &call->target; /* the first field of every request */
    return call;
}

void queue_call_free(struct queue_call *call)
{
    arena_release(&call->arena);
    free(call);
}

ProtobufCBinaryData queue_call_bytes(struct queue_call *call, const void *data, size_t size)
{
    struct bytes copy = arena_copy(&call->arena, bytes_of(data, size));
    return (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)copy.data, .len = copy.size};
}

char *queue_call_text(struct queue_call *call, const char *text)
{
    return (char *)queue_call_bytes(call, text, text == NULL ? 0 : strlen(text)).data;
}

ProtobufCBinaryData queue_call_token(struct queue_call *call)
{
    random_fill(call->token, sizeof(call->token));
    return (ProtobufCBinaryData){.data = call->token, .len = sizeof(call->token)};
}

/* ---- on the loop ---- */

static void finish(struct queue_call *call, void *result, enum status status, const char *text)
{
    struct weir_error error;
    CHECK(call->state != CALL_SENT);
    (void)handle_error(&error, status, "%s",
                       text[0] != '\0' || status == STATUS_OK ? text : status_text(status));
    cluster_unwatch(&call->watcher);
    net_timer_stop(call->client->loop, &call->timer);
    if (call->waiter != NULL) {
        waiter_wake(call->waiter, result, &error);
    } else {
        call->method->deliver(call, result, &error);
    }
    queue_call_free(call);
}

static void time_out(struct queue_call *call)
{
    const struct cluster *cluster = call->client->cluster;
    char why[ERROR_TEXT_BYTES];
    const char *reason = call->error.text;
    if (call->error.status == STATUS_OK) {
        reason = cluster_why_no_controller(cluster, why) ? why : "no broker is reachable";
    }
    enum status status = call->may_have_happened                  ? STATUS_UNCERTAIN
                         : call->error.status == STATUS_THROTTLED ? STATUS_THROTTLED
                                                                  : STATUS_UNAVAILABLE;
    struct weir_error error;
    (void)handle_error(&error, status, "queue %s: %s%s", call->target.name,
                       reason[0] != '\0' ? reason : status_text(call->error.status),
                       call->may_have_happened ? "; the request may have taken effect" : "");
    finish(call, NULL, status, error.text);
}

/* Starts at the preferred broker, or after it if it has just failed. Each try dials one more. */
static struct session *choose_broker(struct queue_call *call)
{
    struct cluster *cluster = call->client->cluster;
    const struct route *route = cluster_metadata(cluster);
    uint32_t count = route_broker_count(route), first = 0, serial = 0;
    uint32_t from = call->broker != 0 ? call->broker : *call->front;
    while (first < count && route_broker_at(route, first)->id != from) {
        first++;
    }
    if (first == count && count > 0) {
        first = (uint32_t)rng_below(cluster_rng(cluster), count);
        *call->front = route_broker_at(route, first)->id;
    }
    first += call->broker != 0;
    for (uint32_t i = 0, dialled = 0; i < count && dialled <= call->tries; i++) {
        const struct route_broker *broker = route_broker_at(route, (first + i) % count);
        /* While the controllers are down, our metadata may be outdated. */
        if (!broker->alive && (call->tries < count || cluster_trouble(cluster)[0] == '\0')) {
            continue;
        }
        struct session *session = cluster_broker(cluster, broker->id, &serial);
        if (session != NULL) {
            call->broker = broker->id;
            call->broker_was_alive = broker->alive;
            return session;
        }
        dialled++;
    }
    return NULL;
}

static void attempt(struct queue_call *call);

static void on_timer(struct net_timer *timer)
{
    struct queue_call *call = CONTAINER_OF(timer, struct queue_call, timer);
    call->tries++;
    attempt(call);
}

static void retry_after(struct queue_call *call, uint64_t ms)
{
    if (!net_timer_is_set(&call->timer)) {
        handle_timer(call->client, &call->timer, min_u64(clock_steady_ms() + ms, call->deadline_ms),
                     on_timer);
    }
    if (!net_timer_is_set(&call->timer)) {
        finish(call, NULL, STATUS_NO_MEMORY, "");
    }
}

static void on_failure(struct queue_call *call, enum status status, const char *text)
{
    struct cluster *cluster = call->client->cluster;
    call->state = CALL_BACKING_OFF;
    if (cluster_is_closing(cluster)) {
        finish(call, NULL, STATUS_CLOSING, "");
    } else if (!queue_is_transient(status)) {
        finish(call, NULL, status, text);
    } else {
        uint64_t ms = backoff_ms(BACKOFF_MIN_MS, BACKOFF_MAX_MS, call->tries);
        call->error.status = error_set(&call->error, status, "%s", text);
        retry_after(call, ms / 2 + rng_below(cluster_rng(cluster), ms));
    }
}

static void on_reply(struct session_request *request, const struct session_reply *reply)
{
    struct queue_call *call = CONTAINER_OF(request, struct queue_call, attempt);
    const struct queue_method *method = call->method;
    CHECK(call->state == CALL_SENT);
    net_timer_stop(call->client->loop, &call->timer);
    call->state = CALL_BACKING_OFF;
    call->may_have_happened |= method->changes && reply->status != STATUS_THROTTLED;
    if (reply->status != STATUS_OK) {
        on_failure(call, reply->status, reply->error.text);
        return;
    }
    if (call->tries > 0) {
        *call->front = call->broker;
    }
    void *result = NULL;
    enum status status = STATUS_OK;
    if (method->decode != NULL) {
        struct bytes packed = reply->attachment.size > 0 ? reply->attachment : reply->body;
        result = result_new(method->result_size);
        status = result == NULL ? STATUS_NO_MEMORY : method->decode(call, packed, result);
        status = result != NULL && result_arena(result)->failed ? STATUS_NO_MEMORY : status;
    }
    if (status == STATUS_OK) {
        finish(call, result, STATUS_OK, "");
    } else {
        result_free(result);
        on_failure(call, status, "");
    }
}

static void attempt(struct queue_call *call)
{
    uint64_t now_ms = clock_steady_ms();
    call->state = CALL_CONNECTING;
    if (now_ms >= call->deadline_ms) {
        time_out(call);
        return;
    }
    struct session *session = choose_broker(call);
    if (session == NULL) {
        retry_after(call, CONNECT_MS);
        return;
    }
    uint64_t wait_ms = max_u64(call->wait_end_ms, now_ms) - now_ms,
             left_ms = call->deadline_ms - now_ms;
    if (call->method->rpc == RPC_QUEUE_RECEIVE && call->request.receive.has_wait) {
        call->request.receive.wait_ms = (uint32_t)wait_ms;
    } else if (call->method->rpc ==
               RPC_QUEUE_RECEIVE) { /* only the broker knows the queue's wait */
        wait_ms = WEIR_QUEUE_WAIT_MS_MAX;
        left_ms += wait_ms;
    } else if (call->method->rpc == RPC_QUEUE_SEND) {
        call->request.send.is_retry = call->may_have_happened;
    }
    net_timer_stop(call->client->loop, &call->timer);
    call->state = CALL_SENT;
    call->sent_ms = now_ms;
    enum status status = session_call(
        session, call->method->rpc, (struct session_payload){.body = &call->request.base},
        (uint32_t)min_u64(left_ms, wait_ms + ATTEMPT_MS), &call->attempt, on_reply);
    if (status != STATUS_OK) {
        on_failure(call, status, "");
    }
}

static void on_cluster_change(struct cluster_watcher *watcher)
{
    struct queue_call *call = CONTAINER_OF(watcher, struct queue_call, watcher);
    const struct cluster *cluster = call->client->cluster;
    if (call->state == CALL_SENT) {
        /* A frozen broker keeps its connection open. */
        const struct route_broker *broker = route_broker(cluster_metadata(cluster), call->broker);
        if (call->broker_was_alive && (broker == NULL || !broker->alive)) {
            session_cancel(&call->attempt);
        }
    } else if (cluster_is_closing(cluster)) {
        finish(call, NULL, STATUS_CLOSING, "");
    } else if (call->state == CALL_CONNECTING) {
        attempt(call);
    }
}

static void on_mail(struct net_mail *mail)
{
    struct queue_call *call = CONTAINER_OF(mail, struct queue_call, mail);
    const char *name = call->target.name;
    call->front = &call->client->queue_fronts[crc32c(0, name, strlen(name)) % QUEUE_FRONTS];
    call->watcher.changed = on_cluster_change;
    cluster_watch(call->client->cluster, &call->watcher);
    on_cluster_change(&call->watcher);
}

void queue_call_prefer(struct queue_call *call, uint32_t broker)
{
    /* This starts to dial it. It becomes the preferred one when it has proved to be reachable. */
    uint32_t serial = 0;
    if (broker != 0 && cluster_broker(call->client->cluster, broker, &serial) != NULL) {
        *call->front = broker;
    }
}

static void on_interrupt_late(struct net_timer *timer)
{
    session_cancel(&CONTAINER_OF(timer, struct queue_call, timer)->attempt);
}

/* An attempt that fails is retried as usual, but without a wait: that finds what a lost reply had. */
void queue_call_end_wait(struct queue_call *call)
{
    uint64_t now_ms = clock_steady_ms();
    call->wait_end_ms = now_ms;
    call->deadline_ms = min_u64(call->deadline_ms, now_ms + END_WAIT_MS);
    if (call->state == CALL_SENT) {
        session_interrupt(&call->attempt);
        handle_timer(call->client, &call->timer, now_ms + INTERRUPT_MS, on_interrupt_late);
    } else if (call->sent_ms == 0) {
        finish(call, NULL, STATUS_CANCELLED, "");
    }
}

/* ---- starting ---- */

NODISCARD static enum status start(struct queue_call *call, uint32_t timeout_ms,
                                   struct error *error)
{
    *error = call->error;
    enum status status = call->arena.failed                  ? STATUS_NO_MEMORY
                         : handle_is_inherited(call->client) ? STATUS_INVALID
                         : call->client->closing             ? STATUS_CLOSING
                                                             : error->status;
    if (status != STATUS_OK) {
        queue_call_free(call);
        return status;
    }
    bool waits = call->method->rpc == RPC_QUEUE_RECEIVE;
    call->wait_end_ms = clock_steady_ms() + (waits ? call->request.receive.wait_ms : 0);
    call->deadline_ms = call->wait_end_ms + handle_timeout(timeout_ms);
    call->mail.run = on_mail;
    net_mailbox_send(call->client->mailbox, &call->mail);
    return STATUS_OK;
}

enum weir_status queue_call_start(struct queue_call *call, uint32_t timeout_ms,
                                  queue_callback *callback, void *context)
{
    struct error error;
    if (call == NULL) {
        return WEIR_NO_MEMORY;
    }
    call->callback = callback;
    call->context = context;
    return public_status(start(call, timeout_ms, &error));
}

enum weir_status queue_call_wait(struct queue_call *call, uint32_t timeout_ms, void *out,
                                 struct weir_error *error)
{
    if (call == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    enum weir_status status = handle_check_blocking(call->client, error);
    if (status != WEIR_OK) {
        queue_call_free(call);
        return status;
    }
    struct waiter waiter;
    struct error why;
    void *result = NULL;
    waiter_init(&waiter);
    /* cppcheck-suppress autoVariables ; the call ends before this function returns */
    call->waiter = &waiter;
    status = waiter_wait_begun(&waiter, start(call, timeout_ms, &why), &why, &result, error);
    if (status == WEIR_OK && out != NULL) {
        memcpy(out, &result, sizeof(result));
    } else {
        result_free(result);
    }
    return status;
}
