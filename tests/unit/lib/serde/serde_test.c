/* tests/system/test_decoders.py compares the ordinary types with Avro's and Protobuf's libraries. Here
 * schemas and JSON are written with ` for a double quote, and payloads in hex. */
#include "lib/serde/serde.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "lib/gzip/gzip.h"
#include "lib/record/debezium.h"
#include "lib/record/evolve.h"
#include "tests/support/test.h"

static struct arena arena;
static struct serde_schema *schema;
static const struct serde_stated *stated;
static struct error error;

static int release(void **state)
{
    (void)state;
    serde_free(schema);
    schema = NULL;
    arena_release(&arena);
    return 0;
}

#define SERDE_TEST(name) TEST_IN(NULL, release, name)

static struct bytes swapped(struct bytes text, uint8_t from, uint8_t to)
{
    char *copy = arena_take(&arena, text.size + 1);
    for (size_t i = 0; i < text.size; i++) {
        copy[i] = (char)(text.data[i] == from ? to : text.data[i]);
    }
    return bytes_of(copy, text.size);
}

static struct bytes quoted(const char *text)
{
    return swapped(bytes_of_string(text), '`', '"');
}

/* Returns the error's text, or "". */
static const char *compile_with(enum serde_format format, const char *text, const char *reference)
{
    const struct serde_reference other = {bytes_of_string("other.json"),
                                          quoted(reference != NULL ? reference : "")};
    serde_free(schema);
    schema = NULL;
    return serde_compile(format, quoted(text), &other, reference != NULL, &schema, &error) ==
                   STATUS_OK
               ? ""
               : error.text;
}

static void compile(enum serde_format format, const char *text)
{
    assert_string_equal(compile_with(format, text, NULL), "");
}

/* Returns the JSON, or the error's text. */
static const char *decode_record(struct framing record)
{
    AUTO(buf_release) struct buf json = {0};
    assert_int_equal(buf_append(&json, "x", 1), STATUS_OK);
    if (serde_decode(schema, &record, &json, &stated, &error) != STATUS_OK) {
        assert_int_equal(json.size, 1);
        return error.text;
    }
    return (const char *)swapped(bytes_of(json.data + 1, json.size - 1), '"', '`').data;
}

static const char *decode(const char *hex)
{
    uint8_t *payload = arena_take(&arena, strlen(hex) + 1);
    size_t size = 0;
    for (hex += strspn(hex, " "); *hex != '\0'; hex += 2 + strspn(hex + 2, " ")) {
        assert_true(hex_read(hex, 1, &payload[size++]));
    }
    return decode_record((struct framing){.payload = bytes_of(payload, size)});
}

static const char *decode_json(const char *text)
{
    return decode_record((struct framing){.payload = quoted(text)});
}

static const char *repeated(const char *part, size_t count, const char *end)
{
    char *text = arena_take(&arena, strlen(part) * count + strlen(end) + 1), *at = text;
    while (count-- > 0) {
        at = stpcpy(at, part);
    }
    (void)stpcpy(at, end);
    return text;
}

#define assert_has(text, part) \
    assert_string_equal(strstr(text, part) != NULL ? (part) : (text), part)
#define assert_columns(text) assert_string_equal((const char *)stated->columns.data, text)

/* ---- Avro ---- */

SERDE_TEST(avro_logical_types_become_their_values_and_columns)
{
    static const struct {
        const char *type, *payload, *json, *column;
    } cases[] = {
        {"`long`,`logicalType`:`local-timestamp-millis`", "01", "`1969-12-31T23:59:59.999`",
         "timestamp_ntz"},
        {"`long`,`logicalType`:`timestamp-nanos`", "02", "`1970-01-01T00:00:00.000000001Z`",
         "timestamp"},
        {"`long`,`logicalType`:`timestamp-millis`", "808080808080808001", "`out of range`",
         "timestamp"},
        {"`long`,`connect.name`:`io.debezium.time.MicroTimestamp`", "feffffffffffffffff01",
         "`infinity`", "timestamp_ntz"},
        {"`int`,`connect.name`:`io.debezium.time.Date`", "02", "`1970-01-02`", "date"},
        {"`long`,`connect.name`:`io.debezium.time.MicroTime`", "01", "`-00:00:00.000001`",
         "string"},
        {"`long`,`connect.name`:`io.debezium.time.MicroDuration`", "cf0f", "`PT-0.001S`", "string"},
        {"`string`,`connect.name`:`io.debezium.time.ZonedTimestamp`", "0261", "`a`", "timestamp"},
        {"`int`,`connect.type`:`int16`", "03", "-2", "smallint"},
        {"`bytes`,`connect.name`:`org.apache.kafka.connect.data.Decimal`,`connect.parameters`:{`scale`:`2`}",
         "02fb", "-0.05", "decimal(38,2)"},
        {"`bytes`,`logicalType`:`decimal`,`precision`:64,`scale`:1",
         "22ff00000000000000000000000000000000", "-34028236692093846346337460743176821145.6",
         "decimal(38,1)"},
        {"`bytes`,`logicalType`:`big-decimal`", "06 0207 03", "700", "decimal(38,18)"},
        {"`fixed`,`name`:`u`,`size`:16,`logicalType`:`uuid`", "000102030405060708090a0b0c0d0e0f",
         "`00010203-0405-0607-0809-0a0b0c0d0e0f`", "string"},
        {"`fixed`,`name`:`d`,`size`:12,`logicalType`:`duration`", "01000000 02000000 bc0b0000",
         "`P1M2DT3.004S`", "string"},
        {"`fixed`,`name`:`d`,`size`:1,`logicalType`:`duration`", "3f", "`X'3F'`", "binary"},
        {"`string`,`logicalType`:`timestamp-millis`", "0261", "`a`", "string"},
        {"`record`,`name`:`V`,`connect.name`:`io.debezium.data.VariableScaleDecimal`,"
         "`fields`:[{`name`:`scale`,`type`:`int`},{`name`:`value`,`type`:`bytes`}]",
         "06 0404d2", "1.234", "decimal(38,18)"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char text[400];
        (void)snprintf(text, sizeof(text),
                       "{`type`:`record`,`name`:`R`,`fields`:[{`name`:`v`,`type`:{`type`:%s}}]}",
                       cases[i].type);
        compile(SERDE_AVRO, text);
        (void)snprintf(text, sizeof(text), "{`v`:%s}", cases[i].json);
        assert_string_equal(decode(cases[i].payload), text);
        (void)snprintf(text, sizeof(text), "v %s", cases[i].column);
        assert_columns(text);
    }
}

SERDE_TEST(an_avro_key_can_be_a_scalar)
{
    compile(SERDE_AVRO, "`string`");
    assert_string_equal(decode("0261"), "`a`");
    assert_columns("");
    compile(SERDE_AVRO, "{`type`:`bytes`}");
    assert_string_equal(decode("0261"), "`X'0261'`");
}

SERDE_TEST(a_union_of_referenced_events_has_a_column_for_each)
{
    const char *events =
        "[{`type`:`record`,`name`:`Paid`,`namespace`:`shop`,`fields`:[{`name`:`n`,`type`:`int`}]},"
        "{`type`:`record`,`name`:`shop.Sent`,`fields`:[{`name`:`after`,`type`:`Paid`}]}]";
    assert_string_equal(compile_with(SERDE_AVRO, "[`shop.Paid`,`shop.Sent`]", events), "");
    assert_string_equal(decode("02 0e"), "{`Sent`:{`after`:{`n`:7}}}");
    assert_columns("Paid struct<n:int>, Sent struct<after:struct<n:int>>");
    assert_has(compile_with(SERDE_AVRO, "[`shop.Lost`]", events), "define the type shop.Lost");
}

SERDE_TEST(an_avro_error_names_the_field_and_the_cause)
{
    compile(SERDE_AVRO,
            "{`type`:`record`,`name`:`R`,`fields`:[{`name`:`items`,`type`:{`type`:`array`,`items`:"
            "{`type`:`record`,`name`:`I`,`fields`:[{`name`:`sku`,`type`:[`null`,`string`]}]}}}]}");
    assert_string_equal(decode("01 06 020261 02 00 00"), "{`items`:[{`sku`:`a`},{`sku`:null}]}");
    assert_has(decode("02 02 0a61"), "the Avro record's field items.sku is cut off");
    assert_has(decode("02 02 01"), "items.sku is cut off");
    assert_has(decode("02 04"), "items.sku has the index 2, but its union has 2 branches");
    assert_has(decode("02 02 02ff 00"), "items.sku is a string that is not UTF-8");
    assert_has(decode("00 00"), "the Avro record has 1 bytes behind its end");
    assert_has(decode("feffffffffffffff7f 00 00"), "items is cut off");
}

SERDE_TEST(recursion_is_followed_to_a_limit_and_stated_as_text)
{
    compile(SERDE_AVRO,
            "{`type`:`record`,`name`:`L`,`fields`:[{`name`:`next`,`type`:[`null`,`L`]}]}");
    assert_string_equal(decode("02 00"), "{`next`:{`next`:null}}");
    assert_columns("next string");
    assert_has(decode(repeated("02", SERDE_DEPTH_MAX - 1, "00")), "null}}");
    assert_has(decode(repeated("02", SERDE_DEPTH_MAX, "00")), ".next is nested more than 100 deep");
    assert_int_equal(error.status, STATUS_TOO_LARGE);
    assert_has(compile_with(SERDE_AVRO, repeated("[", 100000, ""), NULL),
               "nested more than 512 deep");
}

SERDE_TEST(a_few_bytes_cannot_become_huge)
{
    compile(SERDE_AVRO, "{`type`:`array`,`items`:`null`}");
    assert_string_equal(decode("04 00"), "[null,null]");
    assert_has(decode("feffffffffffffff7f 00"), "items that take no bytes");
    assert_has(decode(repeated("fe7f", 100, "00")), "items that take no bytes");

    const char *doubling = "{`type`:`record`,`name`:`R0`,`fields`:[]}";
    for (int i = 1; i < 60; i++) {
        doubling =
            (const char *)arena_format(&arena,
                                       "%s,{`type`:`record`,`name`:`R%d`,`fields`:"
                                       "[{`name`:`a`,`type`:`R%d`},{`name`:`b`,`type`:`R%d`}]}",
                                       doubling, i, i - 1, i - 1)
                .data;
    }
    doubling = (const char *)arena_format(&arena, "[%s]", doubling).data;
    assert_string_equal(compile_with(SERDE_AVRO, "`R59`", doubling), "");
    assert_has(decode(""), "has too many values");
    assert_string_equal(compile_with(SERDE_AVRO, "[`null`,`R59`]", doubling), "");
    assert_string_equal(decode("00"), "null");
    assert_true(columns_are_valid((const char *)stated->columns.data));
}

SERDE_TEST(compression_is_undone_only_to_a_limit)
{
    AUTO(buf_release) struct buf packed = {0};
    AUTO(free_pointer) uint8_t *zeros = calloc(1, SERDE_PAYLOAD_BYTES_MAX + 1);
    compile(SERDE_AVRO, "`int`");
    assert_int_equal(gzip_pack(bytes_of(zeros, SERDE_PAYLOAD_BYTES_MAX + 1), &packed), STATUS_OK);
    struct framing record = {
        .kind = FRAMING_GLUE, .is_compressed = true, .payload = buf_bytes(&packed)};
    assert_has(decode_record(record), "has more than 16 MiB");
    record.payload.size = 20;
    assert_has(decode_record(record), "is not compressed with zlib");
}

SERDE_TEST(an_envelope_states_its_row_and_evolves_a_table)
{
    AUTO(columns_release) struct columns table = {0};
    AUTO(evolution_release) struct evolution evolution = {.columns = &table};
    AUTO(json_release) struct json change = {.compact = true};
    compile(
        SERDE_AVRO,
        "{`type`:`record`,`name`:`Envelope`,`fields`:[{`name`:`before`,`type`:[`null`,{`type`:`record`,`name`:`Value`,`fields`:["
        "{`name`:`id`,`type`:`long`},{`name`:`at`,`type`:{`type`:`int`,`logicalType`:`time-millis`},`default`:0},"
        "{`name`:`tags`,`type`:[`null`,{`type`:`map`,`values`:`bytes`}],`default`:null}]}]},"
        "{`name`:`after`,`type`:[`null`,`Value`]},{`name`:`op`,`type`:`string`}]}");
    struct bytes event = quoted(decode("02 0e 02 00  00 0264"));
    assert_true(stated->is_envelope);
    assert_columns("id bigint, at string, tags map<string,binary>");
    assert_has((const char *)stated->whole_columns.data, "after struct<id:bigint,");
    assert_int_equal(debezium_read(event, (struct debezium_options){0}, &change, &error),
                     STATUS_OK);
    assert_true(bytes_equal(buf_bytes(&change.out),
                            quoted("{`id`:7,`at`:`00:00:00.001`,`tags`:null,`__deleted`:true}")));

    assert_int_equal(columns_parse("id int", &table, &error), STATUS_OK);
    assert_int_equal(evolution_follow(&evolution, stated->fields), STATUS_OK);
    assert_string_equal((const char *)evolution.text.data,
                        "id bigint, at string, tags map<string,binary>");
    assert_string_equal(evolution.notices.outdated,
                        "column at was added with a default, but is null in older rows");
    assert_string_equal(debezium_sql_type(stated->fields, bytes_of_string("at")), "time");
}

SERDE_TEST(bytes_that_debezium_could_not_read_are_not_taken_for_a_value)
{
    AUTO(json_release) struct json change = {0};
    compile(SERDE_AVRO, "`bytes`");
    const char *value = decode_json("__debezium_unavailable_value");
    struct bytes event = arena_format(&arena, "{`op`:`u`,`after`:{`image`:%s}}", value);
    assert_int_equal(
        debezium_read(swapped(event, '`', '"'), (struct debezium_options){0}, &change, &error),
        STATUS_INVALID);
    assert_has(error.text, "REPLICA IDENTITY FULL");
}

/* ---- Protobuf ---- */

SERDE_TEST(protobuf_types_state_their_columns)
{
    compile(
        SERDE_PROTOBUF,
        "syntax = `proto3`; import `confluent/meta.proto`; message M {"
        "confluent.type.Decimal price = 1 [(confluent.field_meta) = {params: [{value: `9`, key: `precision`}, {key: `scale`, value: `2`}]}];"
        "confluent.type.Decimal any = 2; google.type.Date day = 3; google.type.TimeOfDay at = 4; uint64 big = 5;"
        "repeated google.protobuf.Int32Value counts = 6; map<sint32, M> others = 7; E e = 8; enum E { A = 0; } }");
    assert_string_equal(
        decode("00 0a06 0a0204d2 1802 1a07 08ea0f 1002 1801 2204 080a 1805 4009"),
        "{`price`:12.34,`any`:null,`day`:`2026-02-01`,`at`:`10:00:05`,`big`:0,`counts`:[],`others`:{},`e`:`9`}");
    assert_columns(
        "price decimal(9,2), any decimal(38,18), day date, at string, big decimal(20,0), "
        "counts array<int>, others map<int,string>, e string");
}

SERDE_TEST(editions_and_spelled_out_maps_are_read)
{
    compile(
        SERDE_PROTOBUF,
        "edition = `2023`; message M { int32 a = 1; int32 b = 2 [features.field_presence = IMPLICIT];"
        "repeated TagsEntry tags = 3; .p.message message = 4;"
        "message TagsEntry { option map_entry = true; string key = 1; bool value = 2; } }"
        "message message {} package p;");
    assert_string_equal(decode("00 1a03 0a0161 2200"),
                        "{`a`:null,`b`:0,`tags`:{`a`:false},`message`:{}}");
}

SERDE_TEST(a_protobuf_error_names_the_line_or_the_field)
{
    assert_has(compile_with(SERDE_PROTOBUF, "message M {\n int32 a = 1\n}", NULL),
               "line 3: ; is expected at }");
    assert_has(compile_with(SERDE_PROTOBUF, "message M { int32 a = 1; bool b = 1; }", NULL),
               "M has two fields with the number 1");
    assert_has(compile_with(SERDE_PROTOBUF, repeated("message M {", 10000, ""), NULL),
               "nested more than 100 deep");
    compile(SERDE_PROTOBUF,
            "syntax = `proto3`; message M { M inner = 1; string text = 2; Missing other = 3; }");
    assert_has(decode("00 0a03 120561"), "the Protobuf record's field inner.text is cut off");
    assert_has(decode("00 1001"), "field text has wire type 0 instead of 2");
    assert_has(decode("00 1a00"), "field other has the type Missing, which neither");
    assert_has(decode("02 02"), "does not begin with the index");
    assert_has(decode(""), "does not begin with the index");
    const char *closed = repeated("0c", 5000, "");
    assert_has(
        decode((const char *)arena_format(&arena, "00%s", repeated("0b", 5000, closed)).data),
        "nested more than 100 deep");
}

SERDE_TEST(a_long_list_that_is_not_packed_keeps_its_order)
{
    compile(SERDE_PROTOBUF, "message M { repeated bool a = 1; repeated int32 b = 2; }");
    const char *json = decode(
        (const char *)arena_format(&arena, "00%s", repeated("0801 1007", 1000, "0a0100")).data);
    assert_has(json, repeated("true,", 1000, "false]"));
    assert_has(json, repeated("7,", 999, "7]}"));
}

/* ---- JSON Schema ---- */

SERDE_TEST(json_schema_states_what_has_one_type)
{
    assert_string_equal(
        compile_with(
            SERDE_JSON,
            "{`allOf`:[{`$ref`:`#/$defs/base`}],`$defs`:{`base`:{`properties`:{`id`:{`type`:`integer`}}}},`properties`:{"
            "`price`:{`type`:[`null`,`number`]},`at`:{`type`:`string`,`format`:`date-time`},`mixed`:{`type`:[`string`,`number`]},"
            "`to`:{`oneOf`:[{`type`:`null`},{`$ref`:`other.json`}]},`parent`:{`$ref`:`#`},`free`:{`type`:`object`},"
            "`tags`:{`type`:`array`,`items`:{`enum`:[`a`]}},`ID`:{`type`:`string`},`loop`:{`$ref`:`#/properties/loop`},"
            "`sums`:{`type`:`object`,`additionalProperties`:{`type`:`number`}}}}",
            "{`type`:`object`,`properties`:{`city`:{`type`:`string`},`more`:true}}"),
        "");
    assert_string_equal(decode_json(" {`id`: 1, `extra`: 2}\n"), "{`id`: 1, `extra`: 2}");
    assert_columns("id bigint, price double, at timestamp, to struct<city:string>, parent string, "
                   "tags array<string>, sums map<string,double>");
    assert_has(decode_json("{`id`: 1} x"), "the JSON record is not valid at byte 11");
}

SERDE_TEST(values_of_connects_json_converter_are_converted)
{
    compile(
        SERDE_JSON,
        "{`type`:`object`,`properties`:{`days`:{`type`:`array`,`items`:"
        "{`type`:`integer`,`title`:`io.debezium.time.Date`,`connect.type`:`int32`}},"
        "`price`:{`type`:`number`,`title`:`org.apache.kafka.connect.data.Decimal`,`connect.type`:`bytes`,"
        "`connect.parameters`:{`scale`:`2`,`connect.decimal.precision`:`9`}},"
        "`image`:{`type`:`string`,`connect.type`:`bytes`}}}");
    assert_string_equal(
        decode_json("{`price`: `BNI=`, `x`: [1], `days`: [1, null], `image`: `Pw==`}"),
        "{`price`: 12.34, `x`: [1], `days`: [`1970-01-02`, null], `image`: `X'3F'`}");
    assert_columns("days array<date>, price decimal(9,2), image binary");
    assert_string_equal(decode_json("{`price`:1.5,`days`:[]}"), "{`price`:1.5,`days`:[]}");
    assert_has(decode_json("{`image`:`?`}"), "field image is not in base64");
}
