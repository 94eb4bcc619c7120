/* A worker with thousands of leases. */
#include <stdlib.h>
#include <time.h>

#include "client/consumer/core_internal.h"
#include "tests/support/test.h"

enum { EVENTS = 20000 };

/* Does what the core says until it has nothing more: readers are open at once. */
static void run(struct core *core, uint64_t now)
{
    struct core_effect effect;
    while (core_next(core, now, &effect)) {
        if (effect.kind == EFFECT_SYNC) {
            core_sync_sent(core, now);
            core_synced(core, now, 10000, 3000);
        } else if (effect.kind == EFFECT_OPEN) {
            core_opened(core, effect.lease, 0, now);
        } else if (effect.kind == EFFECT_RUN) {
            core_processed(core, effect.lease, true, now);
        }
    }
    (void)core_next_ms(core, now);
}

/* CPU time of reads that find nothing, one after another. */
static clock_t time_of_events(size_t count)
{
    struct core_options options = {.prefetch_bytes = 1 << 20, .automatic = true};
    struct core *core = malloc(sizeof(*core));
    struct core_lease *lease = calloc(count, sizeof(*lease));
    assert_non_null(core);
    assert_non_null(lease);
    core_init(core, &options);
    run(core, 1000);
    for (size_t i = 0; i < count; i++) {
        assert_true(core_assigned(core, &lease[i], i, 100 + i, mark_at(0, 0), 1000));
    }
    run(core, 2000);
    clock_t begun = clock();
    for (size_t i = 0; i < EVENTS; i++) {
        core_fetched_nothing(core, &lease[i % count]);
        run(core, 2000);
    }
    clock_t took = clock() - begun;
    idmap_clear(&core->by_shard);
    idmap_clear(&core->by_counter);
    free(lease);
    free(core);
    return took;
}

TEST(an_event_costs_no_more_with_ten_thousand_leases_than_with_ten)
{
    clock_t few = time_of_events(10), many = time_of_events(10000);
    assert_true(many < 20 * few + CLOCKS_PER_SEC / 50);
}

struct crowd {
    struct core core;
    struct core_lease lease[200];
};

/* A worker with 200 open shards and the default memory. */
static struct crowd *crowd_open(void)
{
    struct crowd *crowd = calloc(1, sizeof(*crowd));
    assert_non_null(crowd);
    core_init(&crowd->core, &(struct core_options){.prefetch_bytes = 64 << 20});
    run(&crowd->core, 1000);
    for (size_t i = 0; i < 200; i++) {
        assert_true(core_assigned(&crowd->core, &crowd->lease[i], i, 100 + i, mark_at(0, 0), 1000));
    }
    run(&crowd->core, 2000);
    return crowd;
}

static void crowd_free(struct crowd *crowd)
{
    idmap_clear(&crowd->core.by_shard);
    idmap_clear(&crowd->core.by_counter);
    free(crowd);
}

TEST(a_busy_shard_among_idle_ones_reads_at_full_size_until_it_is_idle)
{
    struct crowd *crowd = crowd_open();
    struct core *core = &crowd->core;
    struct core_lease *busy = &crowd->lease[7];
    assert_int_equal(core_read_bytes(core, busy), CORE_READ_BYTES_MIN);
    core_note_demand(core, busy, true);
    assert_int_equal(core_read_bytes(core, busy), CORE_READ_BYTES_MAX);
    assert_int_equal(core_read_bytes(core, &crowd->lease[8]), CORE_READ_BYTES_MIN);
    core_note_demand(core, busy, false);
    assert_in_range(core_read_bytes(core, busy), CORE_READ_BYTES_MAX / 2, CORE_READ_BYTES_MAX - 1);
    core_fetched_nothing(core, busy);
    assert_int_equal(core->lent_bytes, 0);
    crowd_free(crowd);
}

TEST(shards_that_are_all_behind_end_with_equal_loans)
{
    struct crowd *crowd = crowd_open();
    struct core *core = &crowd->core;
    for (size_t i = 0; i < 2 * (size_t)200; i++) {
        core_note_demand(core, &crowd->lease[i % 200], true);
        assert_true(core->lent_bytes <= 32 << 20);
    }
    for (size_t i = 0; i < 200; i++) {
        assert_int_equal(crowd->lease[i].loan_bytes, (32 << 20) / 200);
    }
    crowd_free(crowd);
}

/* Whether the core lets the lease, whose reader is idle, read now. */
static bool reads(struct core *core, struct core_lease *lease)
{
    struct core_effect effect;
    lease->reader = READER_OPEN;
    return core_next_read(core, lease, 2000, &effect) && effect.kind == EFFECT_FETCH;
}

TEST(the_first_shard_that_is_behind_returns_its_loan_although_its_processor_is_slow)
{
    struct crowd *crowd = crowd_open();
    struct core *core = &crowd->core;
    struct core_lease *first = &crowd->lease[0];
    core_note_demand(core, first, true);
    first->queued_bytes = CORE_READ_BYTES_MAX;
    assert_true(reads(core, first));
    for (size_t i = 1; i < 200; i++) {
        core_note_demand(core, &crowd->lease[i], true);
    }
    assert_false(reads(core, first));
    first->queued_bytes = 0;
    assert_true(reads(core, first));
    core_note_demand(core, first, true);
    assert_int_equal(first->loan_bytes, (32 << 20) / 200);
    crowd_free(crowd);
}

TEST(a_loan_does_not_shrink_while_batches_may_fill_it)
{
    struct crowd *crowd = crowd_open();
    struct core_lease *busy = &crowd->lease[0];
    core_note_demand(&crowd->core, busy, true);
    uint64_t loan = busy->loan_bytes;
    busy->queued_bytes = loan;
    core_note_demand(&crowd->core, busy, false);
    core_fetched_nothing(&crowd->core, busy);
    assert_int_equal(busy->loan_bytes, loan);
    crowd_free(crowd);
}
