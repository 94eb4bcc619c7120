/* PUT_MANY at the leader. */
#include <stdlib.h>
#include <string.h>

#include "proto/net/flat.h"
#include "proto/net/session.h"

struct served_put {
    struct session_call call;
    struct served_puts *all; /* NULL: it has its result */
};

struct served_puts {
    struct session_call *call;
    struct net_loop *loop;
    struct buf results; /* not sent yet */
    struct net_turn turn;
    uint32_t count;
    uint32_t holders; /* puts without a result, and whoever iterates over them */
    struct served_put puts[];
};

static void release_puts(struct served_puts *all)
{
    if (--all->holders == 0) {
        net_turn_cancel(&all->turn);
        session_reply(all->call, (struct session_payload){.packed = buf_bytes(&all->results)});
        buf_release(&all->results);
        free(all);
    }
}

/* What cannot be sent now goes with the next reply. */
static void on_results_due(struct net_turn *turn)
{
    struct served_puts *all = CONTAINER_OF(turn, struct served_puts, turn);
    const struct session_payload payload = {.packed = buf_bytes(&all->results)};
    if (session_reply_more(all->call, payload) == STATUS_OK) {
        all->results.size = 0;
    }
}

/* Without memory the result is left out, which the caller takes for UNCERTAIN. */
static void encode_result(const struct served_put *put, enum status status,
                          struct session_payload result, struct bytes hint)
{
    struct buf *out = &put->all->results;
    size_t result_bytes = session_body_size(result);
    size_t size = PUT_MANY_RESULT_HEAD_BYTES + result_bytes + hint.size;
    CHECK(result.piece_count == 0 && size <= UINT16_MAX);
    if (buf_reserve(out, size) != STATUS_OK) {
        return;
    }
    uint8_t *head = out->data + out->size;
    put_u16(head, (uint16_t)(put - put->all->puts));
    put_u16(head + 2, (uint16_t)status);
    put_u16(head + 4, (uint16_t)result_bytes);
    put_u16(head + 6, (uint16_t)hint.size);
    result.pieces = &hint;
    result.piece_count = 1;
    session_payload_write(result, head + PUT_MANY_RESULT_HEAD_BYTES);
    out->size += size;
}

static void on_put_result(struct session_call *call, const struct session_payload *payload,
                          const struct error *error, const char *hint)
{
    struct served_put *put = CONTAINER_OF(call, struct served_put, call);
    struct served_puts *all = put->all;
    if (error != NULL) {
        encode_result(put, error->status,
                      (struct session_payload){.packed = bytes_of_string(error->text)},
                      bytes_of_string(hint));
        all->loop->stats.method[COUNTER_OF_PUT].failed++;
    } else {
        uint8_t flat[FLAT_BYTES_MAX];
        encode_result(put, STATUS_OK, session_payload_flatten(*payload, flat), (struct bytes){0});
    }
    all->loop->stats.method[COUNTER_OF_PUT].calls++;
    put->all = NULL;
    net_turn_schedule(all->loop, &all->turn);
    release_puts(all);
}

static void on_puts_cancelled(struct session_call *call)
{
    struct served_puts *all = call->data;
    all->holders++;
    for (uint32_t i = 0; i < all->count; i++) {
        struct served_put *put = &all->puts[i];
        put->call.session = NULL; /* its end would not be told again */
        put->call.gone = true;
        if (put->all != NULL && put->call.cancelled != NULL) {
            put->call.cancelled(&put->call);
        }
    }
    release_puts(all);
}

/* 0: the request is malformed. */
static uint32_t count_puts(const struct session_call *call)
{
    size_t at = 0;
    uint64_t attached = 0;
    uint32_t count = 0;
    for (; at + PUT_MANY_REQUEST_HEAD_BYTES <= call->body.size && count < PUT_MANY_PUTS_MAX;
         count++) {
        attached += get_u32(call->body.data + at);
        at += (size_t)PUT_MANY_REQUEST_HEAD_BYTES + get_u16(call->body.data + at + 4);
    }
    return at == call->body.size && attached == call->attachment.size ? count : 0;
}

void put_many_serve(struct session *session, struct session_call *call)
{
    uint32_t count = count_puts(call);
    if (count == 0) {
        session_reply_error(call, STATUS_INVALID, NULL, "PUT_MANY: the message cannot be decoded");
        return;
    }
    struct served_puts *all = malloc(sizeof(*all) + count * sizeof(struct served_put));
    if (all == NULL) {
        session_reply_error(call, STATUS_NO_MEMORY, NULL, "out of memory");
        return;
    }
    *all = (struct served_puts){
        .call = call, .loop = session->options.loop, .count = count, .holders = count + 1};
    net_turn_init(&all->turn, on_results_due);
    const uint8_t *head = call->body.data, *batch = call->attachment.data;
    for (uint32_t i = 0; i < count; i++) {
        struct session_call *put = &all->puts[i].call;
        all->puts[i].all = all;
        *put = *call;
        put->method = RPC_PUT;
        put->local = on_put_result;
        put->body = bytes_of(head + PUT_MANY_REQUEST_HEAD_BYTES, get_u16(head + 4));
        put->attachment = bytes_of(batch, get_u32(head));
        head = put->body.data + put->body.size;
        batch += put->attachment.size;
        session->options.handlers->called(session, put);
    }
    call->data = all;
    call->cancelled = on_puts_cancelled;
    release_puts(all);
}
