/* Scaling out, with workers whose average throughput begins at 0 for each lease that they get. */
#include "controller/core/lease/lease.h"
#include "tests/support/test.h"

enum { SHARDS = 12, WORKERS = 3, RATE = 120000, SAMPLE_MS = 5000 };

struct fleet {
    struct leases *l;
    struct lease_effects effects;
    uint64_t now, counter;
    bool has_backlog;
    size_t worker_count, moves;
    struct lease_worker_row worker[WORKERS];
    struct lease_row row[SHARDS];
    double average[SHARDS];
    bool is_released[SHARDS];
};

static void feed(struct fleet *f, struct lease_input in)
{
    in.application = 1;
    assert_int_equal(lease_step(f->l, f->now, &in, &f->effects), STATUS_OK);
}

static void add_worker(struct fleet *f)
{
    const struct lease_stream_row stream = {.stream = 1, .next_shard = SHARDS};
    size_t index = f->worker_count++;
    f->worker[index] = (struct lease_worker_row){.id = index + 1, .name = {(char)('a' + index)}};
    feed(f, (struct lease_input){.type = LEASE_APPLICATION,
                                 .name = "app",
                                 .workers = f->worker,
                                 .worker_count = f->worker_count,
                                 .streams = &stream,
                                 .stream_count = 1});
}

static size_t share_of(const struct fleet *f, uint64_t worker)
{
    size_t count = 0;
    for (size_t i = 0; i < SHARDS; i++) {
        count += f->row[i].worker == worker;
    }
    return count;
}

static void renew_and_release(struct fleet *f, const struct lease_worker_row *worker)
{
    uint64_t shards[SHARDS], counters[SHARDS], bytes[SHARDS], released[SHARDS];
    const uint32_t stream = 1;
    struct lease_answer answer = {0};
    struct lease_call call = {.application = "app",
                              .worker = worker->name,
                              .streams = &stream,
                              .stream_count = 1,
                              .shards = shards,
                              .counters = counters,
                              .bytes_per_s = bytes,
                              .released = released,
                              .behind = shards};
    for (size_t i = 0; i < SHARDS; i++) {
        if (f->row[i].worker == worker->id && f->is_released[i]) {
            released[call.released_count++] = f->row[i].counter;
        } else if (f->row[i].worker == worker->id) {
            size_t sharing = f->has_backlog ? share_of(f, worker->id) : SHARDS;
            if (f->now % SAMPLE_MS == 0) {
                f->average[i] = 0.7 * f->average[i] + 0.3 * RATE / (double)sharing;
            }
            shards[call.held_count] = f->row[i].shard;
            counters[call.held_count] = f->row[i].counter;
            bytes[call.held_count++] = (uint64_t)f->average[i];
        }
    }
    call.behind_count = f->has_backlog ? call.held_count : 0;
    assert_int_equal(lease_sync(f->l, f->now, &call, &f->effects, &answer), STATUS_OK);
    for (size_t i = 0; i < answer.hand_over_count; i++) {
        f->is_released[(uint32_t)answer.hand_over[i].shard] = true;
    }
    lease_answer_release(&answer);
}

static void run_for(struct fleet *f, uint64_t ms)
{
    for (uint64_t end = f->now + ms; f->now < end; f->now += 500) {
        feed(f, (struct lease_input){.type = LEASE_TICK});
        for (size_t i = 0; i < f->worker_count; i++) {
            renew_and_release(f, &f->worker[i]);
        }
        for (size_t i = 0; i < f->effects.count; i++) {
            uint32_t shard = (uint32_t)f->effects.effect[i].shard;
            assert_int_equal(f->effects.effect[i].type, LEASE_ASSIGN);
            f->moves += f->row[shard].worker != 0;
            f->row[shard].worker = f->effects.effect[i].worker;
            f->row[shard].counter = ++f->counter;
            f->average[shard] = 0;
            f->is_released[shard] = false;
            feed(f, (struct lease_input){.type = LEASE_ROW, .row = &f->row[shard]});
        }
        lease_effects_clear(&f->effects);
    }
}

static void scale_out(bool has_backlog)
{
    struct fleet f = {
        .l = leases_new(&(struct lease_limits){0}), .now = 1000, .has_backlog = has_backlog};
    feed(&f, (struct lease_input){.type = LEASE_ACTIVATED});
    feed(&f, (struct lease_input){.type = LEASE_STREAM, .stream = 1});
    add_worker(&f);
    for (uint32_t i = 0; i < SHARDS; i++) {
        f.row[i] = (struct lease_row){.shard = UINT64_C(1) << 32 | i, .counter = ++f.counter};
        feed(&f, (struct lease_input){.type = LEASE_ROW, .row = &f.row[i]});
    }
    run_for(&f, 60000);
    add_worker(&f);
    add_worker(&f);
    run_for(&f, 300000);
    for (uint64_t worker = 1; worker <= WORKERS; worker++) {
        assert_int_equal(share_of(&f, worker), SHARDS / WORKERS);
    }
    assert_int_equal(f.moves, SHARDS - SHARDS / WORKERS);
    lease_effects_release(&f.effects);
    leases_free(f.l);
}

TEST(under_a_backlog_no_lease_moves_in_vain)
{
    scale_out(true);
}

TEST(nor_under_a_steady_load)
{
    scale_out(false);
}
