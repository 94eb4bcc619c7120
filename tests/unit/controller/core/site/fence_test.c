#include "controller/core/site/site.h"
#include "proto/schema/archive_rules.h"
#include "proto/schema/site_rules.h"
#include "proto/schema/site_services.h"
#include "tests/support/test.h"

enum { MINUTE_MS = 60000, WAIT_MS = 30000, NEVER_MS = 24 * 60 * MINUTE_MS };

struct primary {
    bool has_standby;
    Weir__Site__Fence fence;
    uint64_t max_behind_ms, lag_ms, unsaved_ms;
    bool reaches_store;
};

/* Its last look was at time 0. Returns the second in which it first has the fence BEHIND. */
static uint64_t falls_behind_ms(struct primary p)
{
    Weir__SiteServices services = {.of_some = p.has_standby ? SERVICE_FOLLOWED : 0};
    Weir__Site site = {.fence = p.fence, .services = &services};
    Weir__ArchiveSettings archive = {.lag_ms = p.lag_ms, .max_behind_ms = p.max_behind_ms};
    const Weir__ClusterSettings settings = {.site = &site, .archive = &archive};
    struct site_sight sight = {0};
    uint64_t now_ms = 0;
    for (; now_ms < NEVER_MS; now_ms += 1000) {
        sight.looked_ms = p.reaches_store ? now_ms : 0;
        sight.has_looked = p.reaches_store;
        site.fence = site_fence_wanted(&settings, &sight, now_ms, WAIT_MS, p.unsaved_ms);
        if (site.fence == SITE_FENCE(BEHIND)) {
            break;
        }
    }
    return now_ms;
}

TEST(only_a_primary_with_a_standby_stops_without_its_store)
{
    assert_int_equal(falls_behind_ms((struct primary){.has_standby = false}), NEVER_MS);
    assert_int_equal(falls_behind_ms((struct primary){.has_standby = true}), 5 * MINUTE_MS + 3000);
    assert_int_equal(
        falls_behind_ms((struct primary){.has_standby = true, .lag_ms = UINT64_C(10) * MINUTE_MS}),
        50 * MINUTE_MS + 3000);
}

TEST(after_a_restart_it_needs_a_look)
{
    assert_int_equal(
        falls_behind_ms((struct primary){.has_standby = false, .fence = SITE_FENCE(STARTING)}),
        NEVER_MS);
    assert_int_equal(
        falls_behind_ms((struct primary){.has_standby = true, .fence = SITE_FENCE(STARTING)}),
        WAIT_MS);
    assert_int_equal(falls_behind_ms((struct primary){.has_standby = true,
                                                      .fence = SITE_FENCE(STARTING),
                                                      .reaches_store = true}),
                     NEVER_MS);
}

TEST(a_stuck_shard_stops_it_only_under_a_given_limit)
{
    struct primary p = {.has_standby = true, .unsaved_ms = NEVER_MS, .reaches_store = true};
    assert_int_equal(falls_behind_ms(p), NEVER_MS);
    p.max_behind_ms = MINUTE_MS;
    assert_true(falls_behind_ms(p) < MINUTE_MS);
}

TEST(off_lifts_the_limit_and_the_fence)
{
    assert_int_equal(falls_behind_ms((struct primary){.has_standby = true,
                                                      .fence = SITE_FENCE(BEHIND),
                                                      .max_behind_ms = ARCHIVE_MAX_BEHIND_OFF}),
                     NEVER_MS);
}
