/* Private to this folder: what balance.c and balance_status.c share. */
#pragma once

#include "controller/active/duty.h"
#include "controller/core/balance/balance.h"

struct balancer_move { /* of a leadership, under way */
    uint64_t shard;
    uint32_t from, to;
    uint64_t began_ms, asked_ms;
};

/* A broker's report, until each of its groups has sent its part. */
struct partial_report {
    uint32_t broker;
    struct disk_set disks;
    struct balance_sum sum;
};

struct balancer {
    struct partial_report *partial;
    size_t partial_count, partial_capacity;
    struct balance *core;
    uint64_t look_ms, looked_ms;
    uint64_t version;         /* of the metadata at the last look */
    bool has_traffic;         /* a broker has reported some since then */
    struct balance_plan plan; /* of the last look */
    size_t broker_count;      /* of plan.brokers; 0: there was no look */
    struct balancer_move moves[BALANCE_MOVES_MAX];
    size_t move_count;
    uint64_t leaders_moved, replicas_moved; /* since we are active */
};

static inline struct balancer *balancer(const struct controller *c)
{
    return duty_state(c, DUTY_BALANCE);
}

/* What holds: what was set, and defaults. */
void balancer_settings(struct controller *c, struct balance_settings *out);
/* Looks now, by the newest settings, and does what is to be done. */
void balancer_look(struct controller *c);
