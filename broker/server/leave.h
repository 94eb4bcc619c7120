/* Leaving in good order: before this broker stops it hands its leaderships to other voters, so that
 * a rolling restart costs each shard a pause of milliseconds instead of a failover; then it lets
 * requests of Kinesis clients end, each with the word that the connection is over. Thread: the
 * control thread. */
#pragma once

#include "proto/net/net.h"

struct server;

struct leave {
    struct net_timer timer;
    uint64_t until_ms, progress_ms; /* 0: it stays; when `leading` changed last */
    uint64_t notice_ms;             /* clients are warned until then */
    uint64_t drain_until_ms;        /* 0: not draining yet */
    uint64_t settle_ms;             /* when segments are brought up to date again */
    uint64_t silent_ms;             /* since when nothing is left to be sent; 0: it is */
    uint32_t leading;
    uint32_t controller;     /* the active one at the last step; 0: none */
    uint64_t stamp_until_ms; /* 0: the final stamps are not being written yet */
    bool has_sent_stamps;
};

/* Stops the server when that is done, or when `shutdown-handover` and then `shutdown-drain` have
 * passed. A second call stops at once. */
void leave_begin(struct server *server);
