/* Several loops share one team's quotas, through the controller's division of its rate. */
#include "broker/stream/quota/quota.h"

#include "base/cleanup.h"
#include "controller/core/team_rate.h"
#include "tests/support/test.h"

enum { LOOPS = 12, RATE = 1000000, STORED = 5000, STEP_MS = 10 };

static char name[] = "ads", *prefixes[] = {name};
static const Weir__StreamAttributes no_attributes;

struct rig {
    Weir__Team team, *teams;
    Weir__ClusterSettings settings;
    struct quotas *loops[LOOPS];
    struct team_rate rate;
    uint64_t now_ms;
    bool is_controller_down;
    struct writer {
        uint64_t bytes, every_ms; /* what it offers */
        uint64_t taken, rejected; /* in the last run() */
    } writers[LOOPS];
};

static void announce(struct rig *rig)
{
    for (size_t i = 0; i < LOOPS; i++) {
        quotas_on_settings(rig->loops[i], &rig->settings, LOOPS);
    }
}

static int set_up(void **state)
{
    static struct rig rig;
    rig = (struct rig){.team = {.name = name,
                                .prefixes = prefixes,
                                .n_prefixes = 1,
                                .stored_bytes = STORED,
                                .write_bytes = RATE},
                       .teams = &rig.team,
                       .settings = {.teams = &rig.teams, .n_teams = 1}};
    for (size_t i = 0; i < LOOPS; i++) {
        rig.loops[i] = quotas_new();
        assert_non_null(rig.loops[i]);
    }
    announce(&rig);
    *state = &rig;
    return 0;
}

static int tear_down(void **state)
{
    struct rig *rig = *state;
    for (size_t i = 0; i < LOOPS; i++) {
        quotas_free(rig->loops[i]);
    }
    team_rate_release(&rig->rate);
    return 0;
}

static struct quota *quota_at(const struct rig *rig, size_t loop)
{
    return quotas_of_stream(rig->loops[loop], 1, "ads-clicks", &no_attributes);
}

static void tell(struct rig *rig, size_t loop, Weir__TeamShares__Share__Storage storage)
{
    double part = team_rate_share(&rig->rate, rig->now_ms, loop, RATE, LOOPS);
    Weir__TeamShares__Share share = {.team = name,
                                     .millionths = (uint32_t)(1e6 * part),
                                     .storage = storage,
                                     .stored_quota = STORED},
                            *shares = &share;
    quotas_on_shares(rig->loops[loop], rig->now_ms,
                     &(Weir__TeamShares){.shares = &shares, .n_shares = 1});
}

static void exchange(struct rig *rig, size_t loop)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__TeamLoads loads;
    struct team_load load = {.loop = loop, .at_ms = rig->now_ms};
    assert_true(quotas_report(rig->loops[loop], rig->now_ms, &arena, &loads));
    if (loads.n_loads > 0) {
        load.write_bytes = loads.loads[0]->write_bytes;
        load.owed_bytes = loads.loads[0]->owed_bytes;
    }
    team_rate_report(&rig->rate, load);
    tell(rig, loop, WEIR__TEAM_SHARES__SHARE__STORAGE__HAS_ROOM);
}

static void offer(struct rig *rig, size_t loop)
{
    struct writer *writer = &rig->writers[loop];
    if (quota_has_room(quota_at(rig, loop), rig->now_ms)) {
        quota_spend(quota_at(rig, loop), writer->bytes);
        writer->taken += writer->bytes;
    } else {
        writer->rejected++;
    }
}

/* Returns what all have written, in percent of the quota. */
static uint64_t run(struct rig *rig, uint64_t seconds)
{
    uint64_t all = 0;
    for (size_t i = 0; i < LOOPS; i++) {
        rig->writers[i].taken = rig->writers[i].rejected = 0;
    }
    for (uint64_t end_ms = rig->now_ms + seconds * 1000; rig->now_ms < end_ms;) {
        rig->now_ms += STEP_MS;
        for (size_t i = 0; i < LOOPS; i++) {
            if (rig->writers[i].bytes > 0 && rig->now_ms % rig->writers[i].every_ms == 0) {
                offer(rig, i);
            }
            if (!rig->is_controller_down && rig->now_ms % 1000 == i * 7 * STEP_MS) {
                exchange(rig, i);
            }
        }
    }
    for (size_t i = 0; i < LOOPS; i++) {
        all += rig->writers[i].taken;
    }
    return all * 100 / seconds / RATE;
}

static struct writer percent(uint64_t of_quota)
{
    return (struct writer){.bytes = RATE / 100 * of_quota * STEP_MS / 1000, .every_ms = STEP_MS};
}

TEST_IN(set_up, tear_down, a_flood_gets_the_quota_at_any_number_of_loops)
{
    struct rig *rig = *state;
    for (size_t i = 0; i < LOOPS; i++) {
        rig->writers[i] = percent(1000);
        (void)run(rig, 5);
        assert_in_range(run(rig, 20), 95, 102);
    }
}

TEST_IN(set_up, tear_down, a_writer_below_the_quota_is_never_rejected)
{
    struct rig *rig = *state;
    (void)run(rig, 3);
    rig->writers[4] = percent(90);
    (void)run(rig, 30);
    assert_int_equal(rig->writers[4].rejected, 0);
}

TEST_IN(set_up, tear_down, nor_is_one_with_rare_batches_above_the_quota)
{
    struct rig *rig = *state;
    rig->writers[4] = (struct writer){.bytes = (uint64_t)7 * RATE, .every_ms = 10000};
    assert_int_equal(run(rig, 100), 70);
}

TEST_IN(set_up, tear_down, a_flood_does_not_starve_its_teams_other_writers)
{
    struct rig *rig = *state;
    rig->writers[0] = percent(1000);
    rig->writers[1] = percent(10);
    (void)run(rig, 10);
    assert_in_range(run(rig, 20), 95, 102);
    assert_int_equal(rig->writers[1].rejected, 0);
}

TEST_IN(set_up, tear_down, without_a_controller_every_loop_writes_and_the_sum_stays_bounded)
{
    struct rig *rig = *state;
    rig->writers[0] = percent(1000);
    (void)run(rig, 5);
    rig->is_controller_down = true;
    assert_in_range(run(rig, 20), 95, 102);
    for (size_t i = 1; i < LOOPS; i++) {
        rig->writers[i] = percent(1000);
    }
    (void)run(rig, 1);
    assert_in_range(run(rig, 20), 100, 200);
    assert_true(rig->writers[1].taken >= 19 * RATE / LOOPS);
}

TEST_IN(set_up, tear_down, a_full_team_stays_full_until_it_has_room_or_a_higher_quota)
{
    struct rig *rig = *state;
    struct error error;
    tell(rig, 0, WEIR__TEAM_SHARES__SHARE__STORAGE__FULL);
    tell(rig, 0, WEIR__TEAM_SHARES__SHARE__STORAGE__UNKNOWN);
    announce(rig);
    assert_false(quota_has_room(quota_at(rig, 0), 3600000));
    assert_int_equal(quota_reject(quota_at(rig, 0), &error), STATUS_THROTTLED);
    assert_true(quota_is_reason(error.text));
    assert_non_null(strstr(error.text, "5000 stored bytes"));
    assert_null(quotas_of_stream(rig->loops[0], 2, "other", &no_attributes));

    tell(rig, 0, WEIR__TEAM_SHARES__SHARE__STORAGE__HAS_ROOM);
    assert_true(quota_has_room(quota_at(rig, 0), 3600000));
    tell(rig, 0, WEIR__TEAM_SHARES__SHARE__STORAGE__FULL);
    rig->team.stored_bytes++;
    announce(rig);
    assert_true(quota_has_room(quota_at(rig, 0), 3600000));
}
