/* One run: a minute of faults, then quiet until all records are processed, then all programs stop. In
 * some runs, the last host never reaches a broker again, or all threads of the first hang. */
#include <stdlib.h>

#include "base/formats.h"
#include "tests/sim/lease/consumer/sim.h"

enum { RUN_MS_MAX = 1500000, STOP_MS_MAX = 60000, RETENTION_MS = 12000 };

struct sim sim;

static void set_reach(struct host *host, enum reach reach, bool of_all)
{
    for (uint32_t i = 0; i < BROKERS; i++) {
        host->connection[i].reach = of_all || once_in(2) ? reach : REACHED;
    }
    host->has_news = true;
}

static void disturb(struct host *host)
{
    uint64_t now = sim.w->now_ms;
    uint32_t kind = between(0, 4);
    note(sim.w, "host %td: fault %u", host - sim.host, kind);
    if (kind == 0) {
        host->frozen_until_ms = now + between(100, 5 * TERM_MS);
    } else if (kind == 1) {
        host->loop_busy_until_ms = now + between(20, 2 * TERM_MS);
    } else if (kind == 2) {
        host->has_no_controller = true;
        host->heals_ms = now + between(100, 3 * TERM_MS);
    } else {
        set_reach(host, once_in(2) ? DROPPED : REFUSED, kind == 3);
        host->heals_ms = now + between(100, 45000);
    }
}

static void set_brokers_alive(bool alive)
{
    for (uint32_t i = 0; i < BROKERS; i++) {
        sim.broker[i].alive = alive;
    }
    hosts_notify();
}

static void inject_faults(struct world *w, bool expires)
{
    if (once_in(500)) {
        disturb(&sim.host[between(0, HOSTS - 1)]);
    }
    if (once_in(800)) {
        world_split_or_merge(w);
        shards_update();
    }
    if (once_in(300)) {
        struct route_stream *stream = &sim.stream[between(0, STREAMS - 1)];
        struct route_shard *row = &stream->shards[between(0, stream->shard_count - 1)];
        row->leader_broker = row->leader_broker % BROKERS + 1;
        hosts_notify();
    }
    if (expires && w->now_ms > RETENTION_MS && once_in(300)) {
        for (size_t at = 0; at < w->shard_count; at++) {
            shard_expire(at, w->now_ms - RETENTION_MS);
        }
        world_expire_shard(w);
        shards_update();
    }
    if (sim.stream_count == STREAMS && once_in(20000)) {
        world_delete_stream(w, sim.stream_count--);
        shards_update();
    }
    if (once_in(30000)) {
        set_brokers_alive(false);
    }
}

static void step(struct world *w)
{
    w->now_ms += STEP_MS;
    w->quiet = w->now_ms > FAULTS_MS;
    if (w->now_ms >= w->change_ms && (!w->quiet || !w->active)) {
        controller_change(w);
    }
    if (!sim.broker[0].alive && once_in(2000)) {
        set_brokers_alive(true);
    }
    controls_serve();
    commands_run(w, false);
    controller_tick(w);
    for (struct host *host = sim.host; host < sim.host + HOSTS; host++) {
        if (host->heals_ms != 0 && w->now_ms >= host->heals_ms) {
            host->heals_ms = 0;
            host->has_no_controller = false;
            set_reach(host, REACHED, true);
        }
        if (w->now_ms >= host->frozen_until_ms) {
            program_run(host);
        }
        if (w->now_ms >= max_u64(host->frozen_until_ms, host->loop_busy_until_ms)) {
            host_turn(host);
            check_host(host);
        } else {
            host->disturbed_ms = w->now_ms;
        }
    }
}

static void open_sim(struct world *w)
{
    static const enum weir_from starts[] = {WEIR_TRIM_HORIZON, WEIR_TRIM_HORIZON, WEIR_LATEST,
                                            WEIR_AT_TIMESTAMP};
    sim = (struct sim){.w = w, .stream_count = STREAMS};
    list_init(&sim.controls);
    world_open(w);
    w->late_at_ms = UINT64_MAX; /* Raft commits no proposal of an earlier leader that late */
    Weir__CmdVersionReached reached = WEIR__CMD_VERSION_REACHED__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    reached.version = FORMAT_COMMAND;
    command.kind_case = WEIR__COMMAND__KIND_VERSION_REACHED;
    command.version_reached = &reached;
    command_later(w, &command, NULL);
    sim.from = starts[between(0, 3)];
    sim.from_ms = sim.from == WEIR_AT_TIMESTAMP ? between(1000, 30000) : 0;
    sim.compresses_one_in = between(0, 2);
    for (uint32_t i = 0; i < BROKERS; i++) {
        sim.behind_ms[i] = between(0, 500);
    }
    for (size_t i = 0; i < HOSTS; i++) {
        host_init(&sim.host[i]);
        sim.host[i].bytes_per_step = once_in(3) ? between(400, 2000) : UINT32_MAX;
    }
    set_brokers_alive(true);
    shards_update();
}

static void close_sim(struct world *w)
{
    uint64_t until_ms = w->now_ms + STOP_MS_MAX;
    for (struct host *host = sim.host; host < sim.host + HOSTS; host++) {
        while (host->is_running) {
            program_stop(host);
            step(w);
            if (w->now_ms > until_ms) {
                violate(w, "A", "host %td does not stop", host - sim.host);
            }
        }
    }
    commands_run(w, true);
    step(w);
    for (struct host *host = sim.host; host < sim.host + HOSTS; host++) {
        CHECK(host->timers.count == 0 && list_empty(&host->watchers));
        free((void *)host->timers.items);
    }
    shards_release();
}

void world_run(struct world *w)
{
    open_sim(w);
    bool expires = once_in(2), cuts_for_good = once_in(3);
    bool hangs = once_in(5);
    while (w->now_ms < PUTS_END_MS || check_unfinished() != SHARDS_MAX) {
        struct host *host = &sim.host[between(0, HOSTS - 1)];
        if (!host->is_running && once_in(200)) {
            program_start(host);
        }
        if (w->now_ms < PUTS_END_MS && once_in(25)) {
            size_t at = between(0, w->shard_count - 1);
            for (uint32_t left = once_in(40) ? between(10, 80) : 1; left > 0; left--) {
                shard_put(at);
            }
        }
        if (!w->quiet) {
            inject_faults(w, expires);
        } else if (cuts_for_good && sim.host[HOSTS - 1].heals_ms == 0) {
            set_reach(&sim.host[HOSTS - 1], once_in(2) ? DROPPED : REFUSED, true);
            sim.host[HOSTS - 1].heals_ms = UINT64_MAX;
        }
        if (hangs && w->quiet && !sim.host[0].checkpoints_itself) {
            sim.host[0].threads = 0;
        }
        step(w);
        if (w->now_ms > RUN_MS_MAX) {
            violate(w, "A", "shard %zu does not advance", check_unfinished());
        }
    }
    sim.host[0].threads = 1;
    close_sim(w);
}
