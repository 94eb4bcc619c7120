/* PUT_MANY: the puts that a broker forwards on one session in one turn of its loop, as one call
 * (docs/decisions/0117-put-many-and-idle-shards.md). Callers and handlers see single PUTs. Private.
 *
 * For each put, the request's body has (little-endian; the attachment is all batches in order):
 *
 *   u32 bytes of its batch, u16 bytes of its message, the Put
 *
 * A reply has the results that became known in one turn, so none waits for another:
 *
 *   u16 index of the put, u16 status, u16 bytes of the result, u16 bytes of the hint,
 *   the PutReply or the error's text, the hint */
#pragma once

#include "proto/net/net.h"

enum {
    PUT_MANY_PUTS_MAX = 512,
    PUT_MANY_BYTES_MAX = 1024 * 1024, /* of batches: a leader begins only when all have arrived */
    PUT_MANY_REQUEST_HEAD_BYTES = 6,
    PUT_MANY_RESULT_HEAD_BYTES = 8,
};

/* A session's puts that have not been sent yet. */
struct put_queue {
    struct list requests;
    uint32_t count, timeout_ms;
    size_t bytes;
    struct net_turn turn;
};

/* ---- put_many_send.c: none of these calls back ---- */

void put_many_init(struct put_queue *queue);
/* The request has its session, payload and `done`. */
void put_many_add(struct session_request *request, uint32_t timeout_ms);
/* Sends the queue now; on a session that is closing, its puts fail. */
void put_many_flush(struct session *session);
/* Takes a request out of its `shared` call, which is cancelled with its last one. */
void put_many_leave(struct session_request *request);

/* ---- put_many_serve.c ---- */

/* Hands each put to the session's `called`, and replies. */
void put_many_serve(struct session *session, struct session_call *call);
