/* PUT_MANY at the broker that forwards. */
#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "proto/net/flat.h"
#include "proto/net/session.h"

struct shared_call {
    struct session_request request;
    uint32_t count, waiting;
    struct session_request *puts[]; /* NULL: it has its result, or was cancelled */
};

/* ---- results ---- */

static struct session_request *take_put(struct shared_call *shared, uint32_t index)
{
    struct session_request *put = index < shared->count ? shared->puts[index] : NULL;
    if (put != NULL) {
        shared->puts[index] = NULL;
        shared->waiting--;
        put->shared = NULL;
    }
    return put;
}

static void deliver_error(struct session_request *put, enum status status, struct bytes text,
                          struct bytes hint)
{
    char name[NODE_NAME_BYTES];
    struct session_reply reply = {.status = status, .hint = name};
    (void)snprintf(name, sizeof(name), "%.*s", (int)hint.size, (const char *)hint.data);
    (void)error_set(&reply.error, status, "%.*s", (int)text.size, (const char *)text.data);
    put->done(put, &reply);
}

static void deliver_results(struct shared_call *shared, struct bytes results)
{
    struct session_reply reply = {.status = STATUS_OK, .hint = ""};
    while (results.size >= PUT_MANY_RESULT_HEAD_BYTES) {
        const uint8_t *head = results.data;
        uint16_t status = get_u16(head + 2), hint_bytes = get_u16(head + 6);
        reply.body = bytes_of(head + PUT_MANY_RESULT_HEAD_BYTES, get_u16(head + 4));
        size_t size = PUT_MANY_RESULT_HEAD_BYTES + reply.body.size + hint_bytes;
        if (size > results.size) {
            return;
        }
        results = bytes_of(head + size, results.size - size);
        struct session_request *put = take_put(shared, get_u16(head));
        if (put != NULL && status == STATUS_OK) {
            put->done(put, &reply);
        } else if (put != NULL) {
            deliver_error(put, status_from_wire(status), reply.body,
                          bytes_of(results.data - hint_bytes, hint_bytes));
        }
    }
}

static void on_shared_reply(struct session_request *request, const struct session_reply *reply)
{
    struct shared_call *shared = CONTAINER_OF(request, struct shared_call, request);
    if (reply->status == STATUS_OK) {
        deliver_results(shared, reply->body);
    }
    if (reply->more) {
        return;
    }
    for (uint32_t i = 0; shared->waiting > 0; i++) {
        struct session_request *put = take_put(shared, i);
        if (put != NULL && reply->status != STATUS_OK) {
            put->done(put, reply);
        } else if (put != NULL) {
            session_finish(put->session, put, STATUS_UNCERTAIN, "the leader sent no result");
        }
    }
    free(shared);
}

void put_many_leave(struct session_request *request)
{
    struct shared_call *shared = request->shared;
    (void)take_put(shared, request->index);
    if (shared->waiting == 0) {
        session_cancel(&shared->request);
    }
}

/* ---- requests ---- */

NODISCARD static enum status encode_put(struct session_payload put, struct buf *body)
{
    uint8_t flat[FLAT_BYTES_MAX];
    put = session_payload_flatten(put, flat);
    size_t size = session_body_size(put);
    CHECK(size <= UINT16_MAX);
    enum status status = buf_reserve(body, PUT_MANY_REQUEST_HEAD_BYTES + size);
    if (status == STATUS_OK) {
        uint8_t *head = body->data + body->size;
        put_u32(head, (uint32_t)put.pieces[0].size);
        put_u16(head + 4, (uint16_t)size);
        (void)session_pack_body(put, head + PUT_MANY_REQUEST_HEAD_BYTES);
        body->size += PUT_MANY_REQUEST_HEAD_BYTES + size;
    }
    return status;
}

/* On failure the requests stay in the queue. */
NODISCARD static enum status send_shared(struct session *session, struct put_queue *queue)
{
    AUTO(buf_release) struct buf body = {0};
    struct bytes batches[PUT_MANY_PUTS_MAX];
    uint32_t count = 0;
    LIST_FOR_EACH (node, &queue->requests) {
        const struct session_request *put = CONTAINER_OF(node, struct session_request, node);
        batches[count++] = put->payload.pieces[0];
        if (encode_put(put->payload, &body) != STATUS_OK) {
            return STATUS_NO_MEMORY;
        }
    }
    struct shared_call *shared = malloc(sizeof(*shared) + count * sizeof(struct session_request *));
    if (shared == NULL) {
        return STATUS_NO_MEMORY;
    }
    const struct session_payload payload = {
        .packed = buf_bytes(&body), .pieces = batches, .piece_count = count};
    enum status status = session_put_call(session, RPC_PUT_MANY, payload, queue->timeout_ms,
                                          &shared->request, on_shared_reply);
    if (status != STATUS_OK) {
        free(shared);
        return status;
    }
    shared->count = shared->waiting = count;
    for (uint32_t i = 0; i < count; i++) {
        shared->puts[i] = CONTAINER_OF(list_pop(&queue->requests), struct session_request, node);
        shared->puts[i]->shared = shared;
        shared->puts[i]->index = i;
    }
    return STATUS_OK;
}

void put_many_flush(struct session *session)
{
    struct put_queue *queue = &session->puts;
    enum status status = session->state == SESSION_OPEN ? STATUS_OK : STATUS_UNAVAILABLE;
    if (status == STATUS_OK && queue->count > 1) {
        status = send_shared(session, queue);
    }
    while (!list_empty(&queue->requests)) {
        struct session_request *put =
            CONTAINER_OF(list_pop(&queue->requests), struct session_request, node);
        if (status == STATUS_OK) { /* it is the only one */
            status =
                session_put_call(session, RPC_PUT, put->payload, queue->timeout_ms, put, put->done);
        }
        if (status != STATUS_OK) {
            session_fail_later(put, status);
        }
    }
    queue->count = 0;
    queue->bytes = 0;
    net_turn_cancel(&queue->turn);
}

static void on_puts_due(struct net_turn *turn)
{
    put_many_flush(CONTAINER_OF(turn, struct session, puts.turn));
}

void put_many_init(struct put_queue *queue)
{
    list_init(&queue->requests);
    net_turn_init(&queue->turn, on_puts_due);
}

void put_many_add(struct session_request *request, uint32_t timeout_ms)
{
    struct session *session = request->session;
    struct put_queue *queue = &session->puts;
    size_t bytes = request->payload.pieces[0].size;
    if (queue->timeout_ms != timeout_ms || queue->count == PUT_MANY_PUTS_MAX ||
        queue->bytes + bytes > PUT_MANY_BYTES_MAX) {
        put_many_flush(session);
    }
    queue->timeout_ms = timeout_ms;
    queue->count++;
    queue->bytes += bytes;
    list_push(&queue->requests, &request->node);
    net_turn_schedule(session->options.loop, &queue->turn);
}
