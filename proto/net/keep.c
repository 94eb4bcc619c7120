#include "proto/net/keep.h"

#include <stdlib.h>
#include <string.h>

#include "proto/net/session.h"

/* What has come of the next frames moves to a new buffer. */
static struct chunk *take_buffer(struct conn *conn)
{
    struct chunk *taken = conn->rx, *next = chunk_new(conn->loop, taken->end - taken->begin);
    if (next == NULL) {
        return NULL;
    }
    next->end = taken->end - taken->begin;
    memcpy(next->data, taken->data + taken->begin, next->end);
    conn->rx = next;
    return taken;
}

void *session_keep(struct session *session, struct bytes *attachment)
{
    const struct chunk *rx = session->conn.rx;
    if (rx != NULL && rx->capacity <= attachment->size + attachment->size / 4) {
        CHECK(attachment->data + attachment->size == rx->data + rx->begin);
        return take_buffer(&session->conn);
    }
    uint8_t *copy = malloc(attachment->size + 1);
    if (copy != NULL && attachment->size > 0) {
        attachment->data = memcpy(copy, attachment->data, attachment->size);
    }
    return copy;
}
