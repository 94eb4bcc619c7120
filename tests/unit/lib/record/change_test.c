#include "lib/record/change.h"
#include "tests/support/test.h"

TEST(a_tombstone_is_empty_or_null)
{
    assert_true(change_is_tombstone((struct bytes){0}));
    assert_true(change_is_tombstone(bytes_of_string(" null\n")));
    assert_false(change_is_tombstone(bytes_of_string("{}")));
}
