#include "apps/cli/common/text.h"
#include "tests/support/test.h"

TEST(times_are_printed_to_the_millisecond)
{
    char text[TEXT_TIME_BYTES];
    text_time(1700000000007, text);
    assert_string_equal(text, "2023-11-14T22:13:20.007Z");
}

TEST(sizes_are_short)
{
    char text[TEXT_SIZE_BYTES];
    text_size(1023, text);
    assert_string_equal(text, "1023 B");
    text_size(1536, text);
    assert_string_equal(text, "1.5 KiB");
    text_size(UINT64_MAX, text);
    assert_string_equal(text, "16.0 EiB");
}
