/* What changed in a cluster, when and by whom: streams, keys, members, elections, moves, limits,
 * policies. The controllers keep the newest ones, for 30 days. A caller without weir:ListEvents
 * gets only those of the streams that it may describe. Any controller answers while none is active. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <weir/client.h>
#include <weir/status.h>

#ifdef __cplusplus
extern "C" {
#endif

struct weir_event {
    uint64_t number;    /* rises; 0: it has not ended, and is told as long as it lasts */
    uint64_t time_ms;   /* Unix */
    const char *by;     /* "admin", "broker-3", the owner of an access key; "": not known */
    const char *topic;  /* "stream", "limits", "policy", "key", "rights", "application", "setting",
                          "member", "leader" or "move" */
    const char *stream; /* "": of none */
    const uint32_t *shards;
    size_t shard_count;
    const char *text;
    uint64_t without_leader_ms; /* how long the shards had none */
};

struct weir_events {
    struct weir_event *events; /* the oldest first */
    size_t count;
    uint64_t known_ms; /* what came later, the controller that answered has not heard of */
    uint32_t controller;
    bool active; /* that one is the active controller, so it knows everything */
    void *memory;
};
void weir_events_free(struct weir_events *events); /* NULL is fine */

/* Milliseconds since 1970; until_ms 0: no end. `stream` NULL: of all, and of none. `most`: only the
 * newest so many; 0: all. */
struct weir_events_query {
    uint64_t from_ms, until_ms;
    const char *stream;
    size_t most;
};
WEIR_NODISCARD enum weir_status weir_events_get(struct weir_client *client,
                                                const struct weir_events_query *query,
                                                uint32_t timeout_ms, struct weir_events **out,
                                                struct weir_error *error);

#ifdef __cplusplus
}
#endif
