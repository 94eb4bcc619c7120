/* The keys of tombstones, and records with a schema registry's framing. */
#include "tests/unit/lib/sql/task/replayed.h"

#define RAW(text) bytes_of(text, sizeof(text) - 1)
#define COUNTED(columns, key) \
    "CREATE TABLE t (" columns ", PRIMARY KEY (" key ") NOT ENFORCED); SELECT COUNT(*) FROM t"
#define KSQLDB(type)                                                                       \
    "CREATE TABLE t (userId " type                                                         \
    " PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='t', KEY_FORMAT='JSON', VALUE_FORMAT='JSON');" \
    "SELECT COUNT(*) FROM t"
#define GLUE "\3\0\x01\x23\x45\x67\x89\xab\xcd\xef\x01\x23\x45\x67\x89\xab\xcd\xef"

static void assert_deletes(const char *sql, const char *record, const char *key)
{
    assert_string_equal(replayed_with_tombstone(sql, record, bytes_of_string(key)), "1\n0");
}

static void assert_reported(struct bytes key, const char *reason)
{
    const char *said = replayed_with_tombstone(COUNTED("id STRING", "id"), "{\"id\":\"a\"}", key);
    assert_has(said, "1\nMALFORMED_RECORD: an empty or null record cannot delete a row");
    assert_has(said, reason);
}

TEST(each_usual_spelling_of_a_key_deletes_its_row)
{
    static const char *const keys[] = {
        "a",
        "\"a\"",
        "\"\\u0061\"",
        "{\"id\":\"a\"}",
        " {\"table\": \"t\", \"ID\": \"a\"}\n",
        "{\"schema\":{\"type\":\"struct\"},\"payload\":{\"id\":\"a\"}}",
        "{\"schema\":{\"type\":\"string\"},\"payload\":\"a\"}"};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        assert_deletes(COUNTED("id STRING", "id"), "{\"id\":\"a\"}", keys[i]);
    }
    static const char *const numbers[] = {"7", "\"7\"", "{\"userId\":7}",
                                          "{\"schema\":{},\"payload\":7}"};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        assert_deletes(COUNTED("userId INT, n INT NOT NULL", "userId"), "{\"userId\":7,\"n\":1}",
                       numbers[i]);
        assert_deletes(COUNTED("`userId` STRING", "`userId`"), "{\"userId\":7}", numbers[i]);
    }
    assert_deletes(COUNTED("a INT, b STRING", "a, b"), "{\"a\":1,\"b\":\"x\"}",
                   "{\"b\":\"x\",\"a\":1}");
}

TEST(text_that_only_resembles_another_spelling_stays_text)
{
    assert_deletes(COUNTED("id STRING", "id"), "{\"id\":\"{7}\"}", "{7}");
    assert_deletes(COUNTED("id STRING", "id"), "{\"id\":\"\\\"a\\\" b\"}", "\"a\" b");
    assert_deletes(COUNTED("id STRING", "id"), "{\"id\":\"a\\u0001b\"}", "a\1b");
    assert_deletes(COUNTED("id STRING", "id"), "{\"id\":\"sha256:00ff\"}", "sha256:00ff");
    assert_deletes(COUNTED("id STRING", "id"), "{\"id\":\"base64:YWJj\"}", "base64:YWJj");
    assert_deletes(COUNTED("n INT, id AS PARTITION_KEY", "id"), "{\"n\":1}", "{\"n\":1}");
}

TEST(a_key_that_cannot_be_read_is_reported)
{
    assert_reported(RAW("\0\0\0\0\1\2a"), "Confluent's schema registry framing, with schema ID 1");
    assert_reported(RAW("base64:AAAAAMgCYQ=="), "with schema ID 200");
    assert_reported(RAW("base64:/w=="), "Kafka key is binary or too long");
    assert_reported(RAW("\0\0\0\7"), "its key is binary");
    assert_reported(RAW("Struct{id=a}"), "StringConverter");
    assert_reported(RAW("{\"other\":\"a\"}"), "lacks the unique key");
    assert_reported(RAW("{\"id\":null}"), "is null");
    assert_reported((struct bytes){0}, "no partition key");
    assert_has(replayed_with_tombstone(COUNTED("s STRING, id AS UPPER(s)", "id"), "{\"s\":\"a\"}",
                                       RAW("{\"id\":\"A\"}")),
               "the PRIMARY KEY is computed");
}

TEST(a_row_of_ksqldb_is_deleted_whether_or_not_it_has_the_field)
{
    assert_deletes(KSQLDB("VARCHAR"), "{\"userId\":\"a\"}", "\"a\"");
    assert_deletes(KSQLDB("VARCHAR"), "{\"n\":1}", "\"a\"");
    assert_deletes(KSQLDB("INT"), "{\"userId\":7}", "{\"userId\":7}");
}

#define KEYED(type, format)                                                               \
    "CREATE TABLE t (id " type " PRIMARY KEY) WITH (KAFKA_TOPIC='t', KEY_FORMAT='" format \
    "', VALUE_FORMAT='JSON'); SELECT MAX(id) FROM t"

TEST(a_key_is_read_in_its_stated_format)
{
    const struct {
        const char *sql;
        struct bytes key;
        const char *said;
    } cases[] = {
        {KEYED("INT", "KAFKA"), RAW("\xff\xff\xff\xf9"), "-7\nNULL"},
        {KEYED("INT", "KAFKA"), RAW("1234"), "1234\nNULL"},
        {KEYED("INT", "KAFKA"), RAW("\"12\""), "12\nNULL"},
        {KEYED("INT", "raw"), RAW("1234"), "825373492\nNULL"},
        {KEYED("BIGINT", "KAFKA"), RAW("\0\0\0\0\0\0\0\7"), "7\nNULL"},
        {KEYED("BIGINT", "KAFKA"), RAW("{\"id\":7}"), "7\nNULL"},
        {KEYED("DOUBLE", "KAFKA"), RAW("\x3f\xc0\0\0"), "1.5\nNULL"},
        {KEYED("INT", "JSON_SR"),
         RAW("\0\0\0\0\1"
             "7"),
         "7\nNULL"},
        {KEYED("STRING", "JSON_SR"), RAW("\0\0\0\0\1\"\\u0061\""), "a\nNULL"},
        {KEYED("DOUBLE", "KAFKA"), RAW("\x7f\xc0\0\0"), "its key is out of range"},
        {KEYED("INT", "raw"), RAW("123"), "no binary number"},
        {KEYED("STRING", "KAFKA"), RAW("\xff"), "its key is not UTF-8"},
        {KEYED("STRING", "JSON"), RAW("{\"other\":1}"), "lacks the unique key"},
        {KEYED("STRING", "AVRO"), RAW("\0\0\0\0\5\2a"), "with schema ID 5"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_has(replayed_with_tombstone(cases[i].sql, "{}", cases[i].key), cases[i].said);
    }
}

TEST(a_table_without_columns_in_the_value_passes_over_any_value)
{
    assert_has(
        replayed_with(NULL, "CREATE TABLE t (k STRING KEY) WITH (KAFKA_TOPIC='t'); SELECT k FROM t",
                      NULL, RAW("7")),
        "is not an object");
}

TEST(the_error_of_a_framed_record_names_its_schema)
{
    static const char json[] = "CREATE TABLE t (id INT); SELECT id FROM t";
    static const char raw[] = "CREATE TABLE t (s STRING) WITH ('format' = 'raw'); SELECT s FROM t";
    assert_has(
        replayed_with(NULL, json, NULL, RAW("\0\0\1\x86\xa1\2a")),
        "MALFORMED_RECORD: the record is in Confluent's schema registry framing, with schema ID 100001");
    assert_has(replayed_with(NULL, json, NULL, RAW("\0\0\0\0\7{\"id\":1}")), "with schema ID 7");
    assert_has(
        replayed_with(NULL, json, NULL, RAW(GLUE "\2a")),
        "AWS Glue's schema registry framing, with schema version ID 01234567-89ab-cdef-0123-456789abcdef");
    assert_has(replayed_with(NULL, raw, NULL, RAW(GLUE)), "AWS Glue's");
    assert_has(replayed_with(NULL, json, NULL, RAW("\0{\0\"\0a")), "UTF-16");
    assert_has(replayed_with(NULL, json, NULL, RAW("{\0\"\0a\0")), "UTF-16");
}
