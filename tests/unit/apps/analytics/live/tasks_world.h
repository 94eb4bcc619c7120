/* The cluster in memory of tasks_test.c. */
#pragma once

#include "apps/analytics/live/course.h"
#include "apps/analytics/live/owners.h"
#include "apps/analytics/schedule/coordinator.h"
#include "base/rng.h"

enum { APP = 1, KEYS = 12, SHARDS = 64, STREAMS = 8 };
enum { WORKERS = 3, THREADS = 24, LAYOUTS = 512, LANES = 32 };
enum { BEGIN_MS = 1000000, TICK_MS = 250, TICKS = 700, CALM_TICKS = 600 };

struct journal {
    struct line {
        int64_t time_ms;
        struct bytes data;
    } * lines;
    size_t count, capacity;
};

struct result {
    uint32_t sums[STREAMS][KEYS], in_order[STREAMS], count;
};

struct cursor {
    const struct journal *journal;
    size_t at;
    uint32_t shard;
    bool has_ended;
    struct lane lane;
};

struct thread {
    struct world *world;
    uint64_t lease; /* 0: unused */
    uint32_t index, epoch;
    struct layout layout;
    enum task_stage stage;
    int64_t cut_ms; /* where its snapshot will be split; 0: nowhere */
    struct task_status status;
    struct plan *plan;
    struct sender *sender;
    struct course course;
    struct cursor sources[SHARDS];
};

struct worker {
    uint64_t id;
    struct schedule schedule;
    size_t applied;
    int64_t cut_off_until_ms;
    struct thread threads[THREADS];
};

struct world {
    const char *code;
    struct rng rng;
    struct arena arena;
    int64_t now_ms;
    bool is_calm;
    struct profile profile;
    struct wanted_app wanted;
    struct weir_stream stream;
    struct weir_shard shards[SHARDS];
    struct shard_range ranges[SHARDS];
    uint32_t shard_of_key[KEYS];
    struct journal inputs[SHARDS], log, snapshots, lanes[LAYOUTS][LANES];
    struct schedule schedule; /* up to date */
    struct worker workers[WORKERS];
    struct weir_mark marks[LAYOUTS * COMPUTE_TASKS_MAX + SHARDS][STREAMS]; /* by identity */
    struct result result;
};
