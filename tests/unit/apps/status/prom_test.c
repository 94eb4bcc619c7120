#include "apps/status/prom.h"
#include "tests/support/test.h"

static const char page[] = "# HELP a_total A.\n"
                           "# TYPE a_total counter\n"
                           "a_total{stream=\"one\",shard=\"s\"} 3\n"
                           "a_total{stream=\"t\\\"w\\\\o\"} 4.5\n"
                           "a_total_more 100\n"
                           "b 7\n"
                           "c{broken\n"
                           "d 1";

TEST(samples_of_a_name_are_summed_up)
{
    assert_true(prom_sum(page, "a_total") == 7.5);
    assert_true(prom_max(page, "a_total") == 4.5);
    assert_true(prom_sum(page, "b") == 7);
    assert_true(prom_sum(page, "a") == 0);
    assert_true(prom_sum(page, "c") == 0);
    assert_true(prom_sum(page, "d") == 1); /* no line end behind it */
    assert_true(prom_sum("", "a") == 0);
}

TEST(labels_lose_their_escapes)
{
    const char *at = page;
    char label[PROM_LABEL_BYTES];
    double value = 0;
    assert_true(prom_next(&at, "a_total", "stream", label, &value));
    assert_string_equal(label, "one");
    assert_true(value == 3);
    assert_true(prom_next(&at, "a_total", "stream", label, &value));
    assert_string_equal(label, "t\"w\\o");
    assert_false(prom_next(&at, "a_total", "stream", label, &value));
}

TEST(all_samples_can_be_had_as_json)
{
    struct json json = {.compact = true};
    json_array_begin(&json, NULL);
    prom_as_json(page, &json);
    prom_as_json("e -1.5e+06\nf{le=\"+Inf\"} +Inf\ng NaN\n", &json);
    json_array_end(&json);
    assert_false(json.failed);
    assert_int_equal(buf_append(&json.out, "", 1), STATUS_OK);
    assert_string_equal(
        (const char *)json.out.data,
        "[{\"name\":\"a_total\",\"labels\":{\"stream\":\"one\",\"shard\":\"s\"},"
        "\"value\":3},"
        "{\"name\":\"a_total\",\"labels\":{\"stream\":\"t\\\"w\\\\o\"},\"value\":4.5},"
        "{\"name\":\"a_total_more\",\"labels\":{},\"value\":100},"
        "{\"name\":\"b\",\"labels\":{},\"value\":7},"
        "{\"name\":\"c\",\"labels\":{},\"value\":null},"
        "{\"name\":\"d\",\"labels\":{},\"value\":1},"
        "{\"name\":\"e\",\"labels\":{},\"value\":-1.5e+06},"
        "{\"name\":\"f\",\"labels\":{\"le\":\"+Inf\"},\"value\":null},"
        "{\"name\":\"g\",\"labels\":{},\"value\":null}]");
    json_release(&json);
}
