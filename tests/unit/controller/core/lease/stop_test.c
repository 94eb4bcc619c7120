/* When a worker that has reached the tips of its shards may stop. */
#include "controller/core/lease/internal.h"
#include "tests/support/test.h"

enum { NOW = 5000 };

TEST(a_worker_stops_only_if_all_shards_are_attended)
{
    const uint64_t first = (uint64_t)1 << 32;
    struct worker asker = {.row = {.id = 1, .name = "a"},
                           .seen = true,
                           .renewed_ms = NOW,
                           .streams = {1},
                           .stream_count = 1};
    struct worker other = {.row = {.id = 2, .name = "b"}, .seen = true, .renewed_ms = NOW - 500};
    struct lease own = {.row = {.shard = first, .worker = 1}, .confirmed = true};
    struct lease others = {.row = {.shard = first + 1, .worker = 2}, .confirmed = true};
    struct lease child = {.row = {.shard = first + 2, .parent_count = 1, .parent = {first + 1}}};
    struct lease foreign = {.row = {.shard = 2 * first}};
    struct known_stream stream = {.stream = 1, .shards = 3};
    struct app app = {.name = "app",
                      .lease = (struct lease *[]){&own, &others, &child, &foreign},
                      .lease_count = 4,
                      .worker = (struct worker *[]){&asker, &other},
                      .worker_count = 2,
                      .stream = &(struct app_stream){.row = {.stream = 1, .next_shard = 3}},
                      .stream_count = 1};
    const struct leases l = {.active = true,
                             .app = (struct app *[]){&app},
                             .app_count = 1,
                             .stream = &stream,
                             .stream_count = 1};
    const struct lease_call call = {
        .application = "app", .worker = "a", .streams = asker.streams, .stream_count = 1};
    assert_true(lease_may_stop(&l, NOW, &call, 1000));
    assert_false(
        lease_may_stop(&l, NOW, &call, 400)); /* the other may have died before this one began */

    bool *const flags[] = {
        &other.draining, &other.seen,    &others.confirmed,   &others.asked,
        &others.stalled, &own.confirmed, &others.row.finished /* then its child has no owner */};
    for (size_t i = 0; i < sizeof(flags) / sizeof(*flags); i++) {
        *flags[i] = !*flags[i];
        assert_false(lease_may_stop(&l, NOW, &call, 1000));
        *flags[i] = !*flags[i];
    }
    stream.shards++; /* the new one has no lease yet */
    assert_false(lease_may_stop(&l, NOW, &call, 1000));
    stream.shards--;
    child.row.parent[0] = first; /* the asker has not seen its shard close */
    assert_false(lease_may_stop(&l, NOW, &call, 1000));
}
