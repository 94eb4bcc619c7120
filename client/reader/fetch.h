/* Fetchers: threads that read a backlog for a handle, so that it is decrypted, checked and decoded on
 * several cores (docs/decisions/0068-overload-and-backlogs.md).
 *
 * A fetcher makes single READs on connections of its own, and knows neither metadata nor readers.
 * All that is declared here belongs to the handle's thread. */
#pragma once

#include "client/handle/handle.h"
#include "client/reader/block.h"
#include "proto/schema/data.pb-c.h"

enum { FETCHERS_MAX = 8 };

struct fetch;

struct fetch_request {
    uint32_t broker, disk_gen;
    struct endpoint endpoint;
    Weir__Read read;
    uint32_t timeout_ms;
    struct decode_source source; /* the fetcher uses its own coder */
    /* `reply` has only its status, error and hint. If that is OK, `block` is the receiver's.
     * CANCELLED: nothing was sent, because the fetcher is not connected. */
    void (*done)(void *context, const struct session_reply *reply, struct records_block *block);
    void *context;
};

/* `*seat` is 0 at first, and keeps a reader with one fetcher. NULL, and `done` does not come: the
 * handle is on the caller's loop or closing, there is one core, or no memory or thread. */
struct fetch *fetch_start(struct weir_client *client, uint32_t *seat,
                          const struct fetch_request *request);

/* Before `done`, which then does not come. */
void fetch_abandon(struct fetch *fetch);
