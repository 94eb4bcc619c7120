#include "apps/delivery/record/record.h"

#include <stdio.h>

#include "apps/delivery/record/tombstone.h"
#include "base/cleanup.h"
#include "lib/delivery/spec/path.h"
#include "tests/support/test.h"

static void assert_path(const char *path, const char *record, const char *expected)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes value;
    assert_int_equal(path_check(path, NULL), STATUS_OK);
    enum status status = path_find(path, bytes_of_string(record), &arena, &value);
    if (expected == NULL) {
        assert_int_equal(status, STATUS_NOT_FOUND);
        return;
    }
    assert_int_equal(status, STATUS_OK);
    assert_int_equal(value.size, strlen(expected));
    assert_memory_equal(value.data, expected, value.size);
}

TEST(a_path_finds_its_value)
{
    static const char record[] = " {\"a\": {\"b c\": [1, {\"d\": \"x\\u00e4\"}]}, \"n\": -1.5e3, "
                                 "\"t\": true, \"ts\": 1769904000, \"e\": \"\", \"z\": null}";
    assert_path(".a[\"b c\"][1].d", record, "x\xc3\xa4");
    assert_path(".a.[\"b c\"][0]", record, "1");
    assert_path(".n", record, "-1.5e3");
    assert_path(".t", record, "true");
    assert_path(".ts | strftime(\"%Y/%m/%d\")", record, "2026/02/01");
    assert_path(".t|strftime(\"%F %H\")", "{\"t\":\"2026-02-01 00:30:00.000\"}", "2026-02-01 00");
    assert_path(".t|strftime(\"%F %H\")", "{\"t\":\"2026-01-31T23:00:00-01:00\"}", "2026-02-01 00");
    assert_path(".t|strftime(\"%F %H\")", "{\"t\":1769904000123}", "2026-02-01 00");
    assert_path(".t|strftime(\"%F\")", "{\"t\":\"20260201\"}", "2026-02-01");
    assert_path(".t|strftime(\"%F\")", "{\"t\":\"86400\"}", "1970-01-02");
    assert_path(".t|strftime(\"%F\")", "{\"t\":\"1769904000.5\"}", "2026-02-01");
    assert_path(".t|strftime(\"%F\")", "{\"t\":86400}", "1970-01-02");
    assert_path(".missing.x", record, NULL);
    assert_path(".a", record, NULL);
    assert_path(".a[\"b c\"][7]", record, NULL);
    assert_path(".e", record, NULL);
    assert_path(".z", record, NULL);
    AUTO(arena_release) struct arena arena = {0};
    struct bytes value;
    assert_int_equal(path_find(".t|strftime(\"%Y\")", bytes_of_string(record), &arena, &value),
                     STATUS_VALIDATION);
}

TEST(what_is_not_known_of_jq_is_refused)
{
    static const char *const bad[] = {"",      "a",        ".",          ".a|env", ".a | length",
                                      ".a[",   ".a[\"x\"", "env.SECRET", ".a..b",  ".a|strftime(\"",
                                      ".a, .b"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct error error = {0};
        assert_int_equal(path_check(bad[i], &error), STATUS_INVALID);
        assert_true(error.text[0] != '\0');
    }
}

static void assert_group(const struct bundle *bundle, size_t at, const char *expected)
{
    const struct group *group = &bundle->groups[at];
    if (group->data.size != strlen(expected) ||
        memcmp(group->data.data, expected, group->data.size) != 0) {
        fail_msg("%.*s", (int)group->data.size, (const char *)group->data.data);
    }
}

static void add(const struct spec *spec, const char *text, struct bundle *bundle)
{
    const struct item item = {.arrival_ms = 1000};
    assert_int_equal(record_add(spec, NULL, &(struct source_record){.data = bytes_of_string(text)},
                                &item, bundle),
                     STATUS_OK);
}

TEST(a_line_end_is_written_where_there_is_none)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    struct spec spec;
    spec_init(&spec);
    add(&spec, "a", &bundle);
    add(&spec, "b\n", &bundle);
    add(&spec, "", &bundle);
    assert_int_equal(bundle.count, 1);
    size_t index = bundle.capacity * sizeof(struct group) +
                   bundle.index.slot_count * sizeof(*bundle.index.slots);
    size_t group = bundle.groups[0].data.capacity + bundle.groups[0].capacity * sizeof(struct item);
    assert_int_equal(bundle.bytes, index + group); /* with their room to grow */
    assert_group(&bundle, 0, "a\nb\n\n");
}

TEST(records_are_taken_apart_and_sorted_by_their_keys)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    struct spec spec;
    spec_init(&spec);
    spec.split = SPEC_SPLIT_JSON;
    spec.keys[0] = (struct spec_key){.name = "u", .path = ".u"};
    spec.key_count = 1;
    add(&spec, "{\"u\":1}{\"u\":2}\n\n {\"u\":1,\"x\":0}", &bundle);
    add(&spec, "{\"v\":1}", &bundle);
    assert_int_equal(bundle.count, 3);
    assert_group(&bundle, 0, "{\"u\":1}\n{\"u\":1,\"x\":0}\n");
    assert_group(&bundle, 1, "{\"u\":2}\n");
    assert_string_equal(bundle.groups[2].error_type, "processing-failed");
    assert_group(&bundle, 2,
                 "{\"rawData\":\"eyJ2IjoxfQ==\",\"errorCode\":"
                 "\"DynamicPartitioning.MetadataExtractionFailed\",\"errorMessage\":"
                 "\"partitionKeys values must not be null or empty\",\"attemptsMade\":1,"
                 "\"arrivalTimestamp\":1000,\"attemptEndingTimestamp\":1000,"
                 "\"weirPosition\":\"000000000000000000000000002e\"}\n");
}

TEST(no_object_goes_into_the_partition_of_another)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    struct spec spec;
    spec_init(&spec);
    spec.delimit = SPEC_DELIMIT_NEVER;
    spec.keys[0] = (struct spec_key){.name = "u", .path = ".u"};
    spec.key_count = 1;
    add(&spec, "{\"u\":1}\r{\"u\":2,\"x\":NaN}\n", &bundle);
    add(&spec, "{\"u\":3,\"cut\n{\"u\":1}", &bundle);
    add(&spec, "", &bundle);
    assert_int_equal(bundle.count, 3);
    assert_group(&bundle, 0, "{\"u\":1}\r{\"u\":1}");
    assert_group(&bundle, 1, "{\"u\":2,\"x\":NaN}\n");
    assert_string_equal(bundle.groups[2].error_type, "processing-failed");
    assert_int_equal(bundle.groups[2].records, 2);
}

TEST(splitting_passes_over_odd_members_and_broken_lines)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    struct spec spec;
    spec_init(&spec);
    spec.split = SPEC_SPLIT_JSON;
    spec.keys[0] = (struct spec_key){.name = "u", .path = ".u"};
    spec.key_count = 1;
    add(&spec, "\xef\xbb\xbf{\"x\":NaN,\"u\":1}\n{\"cut\n{\"x\":\"\\ud83d\",\"u\":1}", &bundle);
    assert_int_equal(bundle.count, 2);
    assert_group(&bundle, 0, "{\"x\":NaN,\"u\":1}\n{\"x\":\"\\ud83d\",\"u\":1}\n");
    assert_int_equal(bundle.groups[1].records, 1);
}

TEST(thousands_of_partitions_are_found_again)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    struct spec spec;
    char text[64];
    spec_init(&spec);
    spec.keys[0] = (struct spec_key){.name = "u", .path = ".u"};
    spec.key_count = 1;
    for (int i = 0; i < 15000; i++) {
        (void)snprintf(text, sizeof(text), "{\"u\": %d}", i % 5000);
        add(&spec, text, &bundle);
    }
    assert_int_equal(bundle.count, 5000);
    for (size_t i = 0; i < bundle.count; i++) {
        assert_int_equal(bundle.groups[i].records, 3);
    }
}

TEST(records_are_split_at_a_delimiter)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    struct spec spec;
    spec_init(&spec);
    spec.split = SPEC_SPLIT_DELIMITER;
    (void)snprintf(spec.splitter, sizeof(spec.splitter), "##");
    add(&spec, "a##b####c#", &bundle);
    assert_group(&bundle, 0, "a\nb\nc#\n");
    assert_int_equal(bundle.groups[0].records, 3);
}

TEST(records_of_a_group_are_found_without_their_delimiters)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    struct spec spec;
    struct bytes data;
    spec_init(&spec);
    add(&spec, "a", &bundle);
    add(&spec, "b\n", &bundle);
    add(&spec, "cc", &bundle);
    struct group_reader in = group_reader_at(&bundle.groups[0], 1);
    assert_non_null(group_next(&in, &data));
    assert_true(bytes_equal(data, bytes_of_string("b\n")));
    assert_non_null(group_next(&in, &data));
    assert_true(bytes_equal(data, bytes_of_string("cc")));
    assert_null(group_next(&in, &data));
}

/* gzip -n of {"messageType":"DATA_MESSAGE","logEvents":[{"id":"1","message":"a"},{"message":"b\n"}]} */
static const uint8_t log_events[] = {
    0x1f, 0x8b, 0x08, 0x00, 0x00, 0x00, 0x00, 0x00, 0x02, 0x03, 0xab, 0x56, 0xca, 0x4d, 0x2d,
    0x2e, 0x4e, 0x4c, 0x4f, 0x0d, 0xa9, 0x2c, 0x48, 0x55, 0xb2, 0x52, 0x72, 0x71, 0x0c, 0x71,
    0x8c, 0xf7, 0x75, 0x0d, 0x0e, 0x76, 0x74, 0x77, 0x55, 0xd2, 0x51, 0xca, 0xc9, 0x4f, 0x77,
    0x2d, 0x4b, 0xcd, 0x2b, 0x29, 0x56, 0xb2, 0x8a, 0xae, 0x56, 0xca, 0x4c, 0x01, 0xaa, 0x30,
    0x04, 0x0a, 0x43, 0xf5, 0x00, 0x79, 0x89, 0x4a, 0xb5, 0x3a, 0xd5, 0x48, 0xfc, 0xa4, 0x98,
    0x3c, 0xa5, 0xda, 0xd8, 0x5a, 0x00, 0x2f, 0x0a, 0x22, 0x67, 0x57, 0x00, 0x00, 0x00};

TEST(what_services_pack_is_unpacked)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    const struct item item = {.arrival_ms = 1000};
    struct spec spec;
    spec_init(&spec);
    spec.unpack = SPEC_UNPACK_LOGS;
    assert_int_equal(
        record_add(&spec, NULL,
                   &(struct source_record){.data = bytes_of(log_events, sizeof(log_events))}, &item,
                   &bundle),
        STATUS_OK);
    assert_group(&bundle, 0, "a\nb\n");
    add(&spec, "no gzip", &bundle);
    assert_string_equal(bundle.groups[1].error_type, "processing-failed");
}

TEST(records_wait_for_the_function_and_the_backup_has_them_as_they_came)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    struct spec spec;
    spec_init(&spec);
    spec.split = SPEC_SPLIT_JSON;
    spec.backup_all = true;
    (void)snprintf(spec.function, sizeof(spec.function), "f");
    spec.keys[0] = (struct spec_key){.name = "u"};
    spec.key_count = 1;
    add(&spec, "{\"a\":1} {\"a\":2}", &bundle);
    assert_int_equal(bundle.count, 2);
    assert_string_equal(bundle.groups[0].error_type, GROUP_SOURCE);
    assert_group(&bundle, 0, "{\"a\":1} {\"a\":2}\n");
    assert_string_equal(bundle.groups[1].error_type, GROUP_PASSING);
    assert_int_equal(bundle.groups[1].records, 2);
    const struct item item = {.arrival_ms = 1000};
    const struct record_keys keys = {.keys = {{.name = "u", .value = bytes_of("ann", 3)}},
                                     .count = 1};
    assert_int_equal(record_add_passed(&spec, bytes_of_string("x"), &item, &keys, &bundle),
                     STATUS_OK);
    assert_group(&bundle, 2, "x\n");
    assert_true(bytes_equal(bundle.groups[2].values[0], bytes_of_string("ann")));
}

/* The deletion, or why there is none. */
static const char *deletion_by(const char *unique_keys, const char *partition_key)
{
    static struct spec spec;
    static struct error error;
    AUTO(json_release) struct json json = {.compact = true};
    (void)snprintf(spec.unique_keys, sizeof(spec.unique_keys), "%s", unique_keys);
    if (tombstone_write(&spec, (struct record_key){.text = bytes_of_string(partition_key)}, &json,
                        &error) == STATUS_OK) {
        (void)snprintf(error.text, sizeof(error.text), "%.*s", (int)json.out.size,
                       (const char *)json.out.data);
    }
    return error.text;
}

TEST(a_tombstone_takes_its_key_from_the_partition_key)
{
    assert_string_equal(deletion_by("id", "7"), "{\"id\":\"7\",\"__deleted\":true}");
    assert_string_equal(deletion_by("id", "{7}"), "{\"id\":\"{7}\",\"__deleted\":true}");
    assert_string_equal(deletion_by("id", "{\"ID\": 7, \"table\": \"t\"}"),
                        "{\"id\":7,\"__deleted\":true}");
    assert_string_equal(deletion_by("a, b", "{\"schema\":{},\"payload\":{\"b\":\"x\",\"a\":1}}"),
                        "{\"a\":1,\"b\":\"x\",\"__deleted\":true}");
    assert_string_equal(deletion_by("id", "\"a\""), "{\"id\":\"a\",\"__deleted\":true}");
    assert_non_null(strstr(deletion_by("id", "\2a"), "because its key is binary"));
    assert_non_null(strstr(deletion_by("id", "\n\1a"), "because its key is binary"));
    assert_string_equal(deletion_by("id", "\tab"), "{\"id\":\"\\tab\",\"__deleted\":true}");
    assert_non_null(strstr(deletion_by("email", "{\"id\":7}"), "lacks the unique key email"));
    assert_non_null(strstr(deletion_by("a,b", "7"), "a JSON object with all unique keys"));
}
