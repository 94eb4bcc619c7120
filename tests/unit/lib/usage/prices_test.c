/* Price lists as people and spreadsheets write them. */
#include <string.h>

#include "lib/usage/prices.h"
#include "tests/support/test.h"

/* Of two shard hours of a stream, in thousandths. */
static int cost_by(struct bytes file)
{
    uint64_t amounts[] = {[USAGE_SHARD_MS] = (uint64_t)2 * USAGE_HOUR_MS};
    Weir__UsageRow row = WEIR__USAGE_ROW__INIT;
    struct prices prices;
    struct error error;
    unsigned unpriced = 0;
    row.amounts = amounts;
    row.n_amounts = 1;
    if (prices_read(file, NULL, &prices, &error) != STATUS_OK) {
        fail_msg("%s", error.text);
    }
    double cost = prices_cost(&prices, &row, &unpriced);
    assert_int_equal(unpriced, 0);
    return (int)(cost * 1000 + 0.5);
}

TEST(a_list_may_come_from_an_editor_or_a_spreadsheet)
{
    static const char *const lists[] = {
        "shard_hour,0.015",
        "\xef\xbb\xbfshard_hour,0.015\r\n",
        "# of 2027\n\nshard_hour = 0.015 # each\n",
        "Shard-Hour   1.5e-2\n",
        "\xef\xbb\xbfitem,price,note\r\n\"shard_hour\",\"$0.015\",a note\r\n,,\r\n",
        "sep=;\nItem;Price\nshard_hour;0,015 €\n",
        "shard_hour;0.015;2027 onwards\n",
        "shard_hour,9\nstream.shard_hour,0.015\nqueue.shard_hour,7\n",
    };
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        assert_int_equal(cost_by(bytes_of_string(lists[i])), 30);
    }
    static const char utf16[] = "\xff\xfes\0h\0a\0r\0d\0_\0h\0o\0u\0r\0\t\0002\0";
    assert_int_equal(cost_by(bytes_of(utf16, sizeof(utf16) - 1)), 4000);
}

TEST(what_could_be_misread_is_refused_with_its_line)
{
    static const char *const cases[][2] = {
        {"", "it has no line"},
        {"gb_put,1\nshard_hours,1\n", "line 2: \"shard_hours\" is not one of shard_hour, "},
        {"gb_put,1\ngb_put,2\n", "has a price in line 1 already"},
        {"gb_put,1\n# \x80\n", "line 2: the text is not UTF-8: give its encoding"},
        {"gb_put,0,015\n", "write a decimal point"},
        {"gb_put,\"1,500\"\n", "thousands or decimals"},
        {"gb_read;2\ngb_put;1.250\n", "line 2: the price of gb_put, \"1.250\", has a point"},
        {"gb_put;1;1250\n", "another number"},
        {"gb_put;0,05;0,06 \xe2\x82\xac\n", "another number"},
        {"gb_put 1 250\n", "another number"},
        {"gb_put,1,250.50\n", "write a decimal point"},
        {"gb_put,-1\n", "is not a number"},
        {"gb_put,1e999\n", "is not a number"},
        {"gb_put\n", "is not a number"},
        {"\"gb_put,1\n", "its quotes"},
        {"PK\3\4", "save it as CSV"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct prices prices;
        struct error error;
        assert_int_equal(prices_read(bytes_of_string(cases[i][0]), NULL, &prices, &error),
                         STATUS_INVALID);
        if (strstr(error.text, cases[i][1]) == NULL) {
            fail_msg("%s: %s", cases[i][0], error.text);
        }
    }
}
