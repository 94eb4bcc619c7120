#include "controller/core/lease/internal.h"
#include "tests/support/test.h"

static void tell_stream(struct leases *l, uint32_t stream, bool gone)
{
    const struct lease_input in = {
        .type = LEASE_STREAM, .stream = stream, .shards = stream, .gone = gone};
    assert_int_equal(lease_step(l, 0, &in, &(struct lease_effects){0}), STATUS_OK);
}

TEST(a_deleted_stream_leaves_no_entry)
{
    struct leases l = {.active = true};
    for (uint32_t stream = 1; stream <= 3; stream++) {
        tell_stream(&l, stream, false);
    }
    tell_stream(&l, 2, true);
    tell_stream(&l, 2, true);
    assert_int_equal(l.stream_count, 2);
    assert_true(stream_is_gone(&l, 2));
    assert_int_equal(stream_shards(&l, 3), 3);
    tell_stream(&l, 2, false); /* back from the archive */
    assert_false(stream_is_gone(&l, 2));
    leases_forget(&l);
}
