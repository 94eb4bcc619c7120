/* A broker without records, for tests/bench/fleet.
 *
 * Its link to the controllers is the broker's own code: registration, heartbeats, clocks, the watch,
 * keys, rights, queues and the escrow. Replicas are simulated: all logs are equal, and a sync or a
 * commit takes no time. A shared file replaces the pings between brokers. One thread. */
#pragma once

#include "base/idmap.h"
#include "broker/cluster/controllers/controllers.h"

/* A broker's part of the shared file. tests/bench/fleet has the same fields. */
struct slot {
    _Atomic uint64_t alive_ms;      /* net_now_ms() of its last tick; 0: it was killed */
    _Atomic uint64_t controller;    /* that it is registered with */
    _Atomic uint64_t registrations; /* since it started */
    _Atomic uint64_t is_ready;      /* it has the metadata as of its registration */
    _Atomic uint64_t leaders;       /* shards that it leads */
    _Atomic uint64_t confirmed;     /* those that it has reported since it last registered */
    _Atomic uint64_t routable;      /* shards with a live leader in its image, if it decodes that */
    _Atomic uint64_t streams;       /* set by the benchmark: how many it should have created */
};

struct call {
    struct session_request request;
    bool is_pending;
};

struct stand_in {
    struct controllers_options options;
    struct controllers *controllers;
    struct slot *own;
    struct idmap replicas;
    struct call load, held;
    size_t sizes_from; /* leaders whose sizes were in earlier reports */
};

/* replicas.c */
void replicas_obey(void *stand_in, enum rpc_method method, struct bytes body);
void replicas_report_load(struct stand_in *s);
void replicas_report_held(struct stand_in *s);

/* image.c. Unless this is set, rows of streams and shards are received but not decoded: sixty
 * decoders on one machine would take the controllers' CPU. */
extern bool image_decodes_rows;
uint64_t image_count_routable(const struct route *route);
