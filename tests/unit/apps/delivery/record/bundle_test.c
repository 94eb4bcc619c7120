#include <stdlib.h>

#include "apps/delivery/record/bundle.h"
#include "tests/support/test.h"

enum { MIB = 1024 * 1024 };

static void add(struct bundle *bundle, const char *key, uint8_t byte, size_t size)
{
    uint8_t *data = malloc(size);
    struct bytes value = bytes_of_string(key);
    struct group *group = bundle_group(bundle, NULL, &value, 1, 0);
    assert_non_null(data);
    assert_non_null(group);
    memset(data, byte, size);
    assert_int_equal(
        bundle_add(bundle, group, bytes_of(data, size), bytes_of_string("\n"), &(struct item){0}),
        STATUS_OK);
    free(data);
}

TEST(an_heir_has_the_memory_and_none_of_the_records)
{
    struct bundle first = {0};
    add(&first, "k", 'a', 9 * MIB);
    const uint8_t *memory = first.groups[0].data.data;
    struct bundle heir = bundle_heir(&first);
    bundle_release(&first);
    assert_int_equal(heir.count, 0);
    assert_in_range(heir.bytes, 9 * MIB, 10 * MIB);

    add(&heir, "other", 'b', 2);
    assert_ptr_equal(heir.groups[0].data.data, memory);
    assert_true(bytes_equal(buf_bytes(&heir.groups[0].data), bytes_of_string("bb\n")));
    add(&heir, "other", 'c', 5 * MIB);
    assert_in_range(heir.bytes, 9 * MIB, 10 * MIB); /* it is counted once */
    add(&heir, "other", 'd', 7 * MIB);
    assert_in_range(heir.bytes, 12 * MIB, 14 * MIB);
    struct bundle unused = bundle_heir(&heir);
    bundle_release(&heir);
    bundle_release(&unused);
}

TEST(small_groups_and_several_leave_nothing)
{
    struct bundle bundle = {0};
    add(&bundle, "k", 'a', MIB);
    assert_int_equal(bundle_heir(&bundle).bytes, 0);
    add(&bundle, "k", 'a', 9 * MIB);
    add(&bundle, "l", 'a', 1);
    assert_int_equal(bundle_heir(&bundle).bytes, 0);
    bundle_release(&bundle);
}
