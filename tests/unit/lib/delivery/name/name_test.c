#include "lib/delivery/name/name.h"

#include "base/cleanup.h"
#include "lib/delivery/name/prefix_search.h"
#include "tests/support/test.h"

enum { FIRST_S = 1769904000 }; /* 2026-02-01 00:00 */

static struct zone *utc;

static int begin(void **state)
{
    (void)state;
    utc = zone_utc();
    return utc == NULL;
}

static int end(void **state)
{
    (void)state;
    zone_free(utc);
    return 0;
}

static const uint8_t noise[PREFIX_NOISE_BYTES] = {1, 2, 3};

static struct prefix_facts facts(void)
{
    return (struct prefix_facts){.zone = utc, .first_ms = FIRST_S * 1000ULL, .noise = noise};
}

static void assert_prefix(const char *prefix, const struct prefix_facts *from, const char *expected)
{
    AUTO(buf_release) struct buf out = {0};
    assert_int_equal(prefix_write(prefix, from, &out), STATUS_OK);
    assert_int_equal(buf_append(&out, "", 1), STATUS_OK);
    assert_string_equal((char *)out.data, expected);
}

TEST_IN(begin, end, a_prefix_without_expressions_gets_the_hour)
{
    struct prefix_facts of = facts();
    assert_prefix("", &of, "2026/02/01/00/");
    assert_prefix("legacy", &of, "legacy2026/02/01/00/");
    of.error_type = "processing-failed";
    assert_prefix("errors/", &of, "errors/processing-failed/2026/02/01/00/");
}

TEST_IN(begin, end, a_prefix_with_expressions_gets_nothing_more)
{
    struct prefix_facts of = facts();
    assert_prefix("a/!{timestamp:yyyy}/!{timestamp:'month='MM}/", &of, "a/2026/month=02/");
    of.error_type = "splunk-failed";
    assert_prefix("e/!{firehose:error-output-type}/", &of, "e/splunk-failed/");
}

TEST_IN(begin, end, each_random_string_is_another_and_the_same_again)
{
    struct prefix_facts of = facts();
    AUTO(buf_release) struct buf a = {0}, b = {0};
    const char *prefix = "!{firehose:random-string}/!{firehose:random-string}/";
    assert_int_equal(prefix_write(prefix, &of, &a), STATUS_OK);
    assert_int_equal(prefix_write(prefix, &of, &b), STATUS_OK);
    assert_int_equal(a.size, 24);
    assert_true(bytes_equal(buf_bytes(&a), buf_bytes(&b)));
    assert_memory_not_equal(a.data, a.data + 12, 11);
}

TEST_IN(begin, end, values_of_keys_stay_one_step_of_a_path)
{
    const struct prefix_key keys[] = {{"user", bytes_of("a/../b\n%", 8)},
                                      {"dots", bytes_of("..", 2)}};
    struct prefix_facts of = facts();
    of.keys = keys;
    of.key_count = 2;
    assert_prefix("u=!{partitionKeyFromQuery:user}/!{partitionKeyFromLambda:dots}/", &of,
                  "u=a%2F..%2Fb%0A%25/%2E%2E/");
    AUTO(buf_release) struct buf out = {0};
    assert_int_equal(prefix_write("!{partitionKeyFromQuery:other}", &of, &out), STATUS_NOT_FOUND);
}

TEST_IN(begin, end, folders_in_a_value_never_leave_the_prefix_or_are_empty)
{
    static const char *const cases[][3] = {
        {"logs/!{partitionKeyFromLambda:k}", "2026/02/", "logs/2026/02/"},
        {"logs/!{partitionKeyFromLambda:k}/x", "2026/02/", "logs/2026/02/x"},
        {"logs/!{partitionKeyFromLambda:k}/", "../../a", "logs/%2E%2E/%2E%2E/a/"},
        {"!{partitionKeyFromLambda:k}/", "/etc//x", "%2Fetc/%2Fx/"},
        {"path=!{partitionKeyFromLambda:k}/", "/cart", "path=/cart/"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        const struct prefix_key key = {"k", bytes_of_string(cases[i][1])};
        struct prefix_facts of = facts();
        of.keys = &key;
        of.key_count = 1;
        of.keys_are_folders = true;
        assert_prefix(cases[i][0], &of, cases[i][2]);
    }
}

TEST(prefixes_that_cannot_be_evaluated_are_refused)
{
    const struct prefix_rules own = {0}, errors = {.is_error = true}, parts = {.partitions = true};
    static const char *const bad[] = {"!{timestamp:bb}",
                                      "!{timestamp:yyyy",
                                      "!{what:ever}",
                                      "!{timestamp:}",
                                      "!{firehose:error-output-type}/",
                                      "!{partitionKeyFromQuery:a}/"};
    struct error error;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_int_equal(prefix_check(bad[i], &own, &error), STATUS_INVALID);
    }
    assert_int_equal(prefix_check("!{timestamp:yyyy}/", &errors, &error), STATUS_INVALID);
    assert_int_equal(prefix_check("!{timestamp:yyyy}/", &parts, &error), STATUS_INVALID);
    assert_int_equal(prefix_check("!{partitionKeyFromQuery:a}/", &errors, &error), STATUS_INVALID);
    assert_int_equal(prefix_check("!{partitionKeyFromQuery:a}/", &parts, &error), STATUS_OK);
    assert_int_equal(prefix_check("e/!{firehose:error-output-type}/", &errors, &error), STATUS_OK);
    assert_int_equal(prefix_check("plain", &own, &error), STATUS_OK);
}

static void name(const struct name_origin *origin, struct buf *out)
{
    const struct name_options options = {
        .delivery = "lake", .prefix = "p/!{timestamp:yyyy}/", .extension = ".gz", .version = 3};
    struct prefix_facts of = facts();
    assert_int_equal(name_write(&options, origin, &of, out), STATUS_OK);
}

TEST_IN(begin, end, a_name_follows_from_where_the_window_begins)
{
    const struct name_origin origin = {.delivery = 7, .run = 1, .shard = 5, .offset = 100};
    AUTO(buf_release) struct buf first = {0}, again = {0};
    name(&origin, &first);
    name(&origin, &again);
    assert_true(bytes_equal(buf_bytes(&first), buf_bytes(&again)));
    const char begins[] = "p/2026/lake-3-2026-02-01-00-00-00-";
    assert_memory_equal(first.data, begins, sizeof(begins) - 1);
    assert_memory_equal(first.data + first.size - 3, ".gz", 3);
    struct name_origin others[] = {origin, origin, origin, origin, origin, origin, origin};
    others[0].delivery = 8;
    others[1].run = 2;
    others[2].shard = 6;
    others[3].offset = 101;
    others[4].sub_sequence = 1;
    others[5].part = 1;
    others[6].group = bytes_of_string("x");
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        AUTO(buf_release) struct buf other = {0};
        name(&others[i], &other);
        assert_false(bytes_equal(buf_bytes(&first), buf_bytes(&other)));
    }
}

TEST(a_name_is_only_that_of_its_own_delivery)
{
#define TAIL "2026-02-01-00-00-00-0b7c1c1e-5a53-4f0e-9d0a-6d1f3c2b4a59"
    assert_string_equal(name_time("raw", "errors/processing-failed/raw-12-" TAIL), TAIL);
    assert_string_equal(name_time("raw-2", "raw-2-1-" TAIL), TAIL);
    assert_null(name_time("raw", "errors/raw-2-1-" TAIL));
    assert_null(name_time("raw", "errors/raw-eu-1-" TAIL));
    assert_null(name_time("raw", "errors/raw-1-" TAIL ".redriven"));
    assert_null(name_time("raw", "raw-1-" TAIL "/raw"));
#undef TAIL
}

/* Of four keys, the first two are written and the others are read. */
static enum status compare_keys(void *context)
{
    const struct prefix_key *keys = context;
    return bytes_equal(keys[0].value, keys[2].value) && bytes_equal(keys[1].value, keys[3].value)
               ? STATUS_OK
               : STATUS_NOT_FOUND;
}

TEST_IN(begin, end, keys_are_read_back_from_a_name)
{
    static const char *const prefixes[] = {
        "x/!{partitionKeyFromLambda:a}/!{partitionKeyFromQuery:b}/!{timestamp:yyyy/MM}/",
        "!{partitionKeyFromLambda:a}!{partitionKeyFromQuery:b}",
        "!{firehose:random-string}/!{partitionKeyFromLambda:a}-!{partitionKeyFromQuery:b}/!{partitionKeyFromLambda:a}/"};
    static const char *const values[] = {"", "a", "a-b", "..", "%2F", "/a//b", "a/b/", "\n%"};
    const size_t count = sizeof(values) / sizeof(*values);
    for (size_t p = 0; p < sizeof(prefixes) / sizeof(*prefixes); p++) {
        for (size_t i = 0; i < 2 * count * count; i++) {
            AUTO(buf_release) struct buf text = {0};
            struct prefix_key keys[] = {{"a", bytes_of_string(values[i % count])},
                                        {"b", bytes_of_string(values[i / count % count])},
                                        {.name = "a"},
                                        {.name = "b"}};
            struct prefix_facts of = facts();
            of.keys = keys;
            of.key_count = 2;
            of.keys_are_folders = i >= count * count;
            assert_int_equal(prefix_write(prefixes[p], &of, &text), STATUS_OK);
            assert_int_equal(
                prefix_read_keys(prefixes[p], &of, buf_bytes(&text), keys + 2, compare_keys, keys),
                STATUS_OK);
        }
    }
}
