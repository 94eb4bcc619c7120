/* Schemas and JSON are written with ` for a double quote, and payloads in hex. A schema's ID is its number
 * in the test. */
#include "lib/serde/resolve.h"

#include "base/cleanup.h"
#include "lib/serde/table.h"
#include "tests/support/test.h"

enum { SCHEMAS_MAX = 8 };

static struct arena arena;
static struct serde_schema *schemas[SCHEMAS_MAX];
static enum serde_format format;
static struct serde_history history;
static struct serde_reader reader;
static struct serde_resolver *resolver;
static const struct serde_resolution *resolution;
static struct serde_row row;
static struct error error;

static int release(void **state)
{
    (void)state;
    serde_resolver_free(resolver);
    resolver = NULL;
    for (size_t i = 0; i < SCHEMAS_MAX; i++) {
        serde_free(schemas[i]);
        schemas[i] = NULL;
    }
    serde_history_release(&history);
    arena_release(&arena);
    reader = (struct serde_reader){0};
    return 0;
}

#define RESOLVE_TEST(name) TEST_IN(NULL, release, name)
#define LIST(...)                                           \
    .children = (const struct serde_column[]){__VA_ARGS__}, \
    .count = sizeof((const struct serde_column[]){__VA_ARGS__}) / sizeof(struct serde_column)
#define COLUMN(text, what)                                         \
    {                                                              \
        .name = bytes_of_string(text), .kind = SERDE_COLUMN_##what \
    }
#define NESTED(text, what, ...)                                                       \
    {                                                                                 \
        .name = bytes_of_string(text), .kind = SERDE_COLUMN_##what, LIST(__VA_ARGS__) \
    }
#define COLUMNS(...) begin(&(const struct serde_column){LIST(__VA_ARGS__)})

static void begin(const struct serde_column *top)
{
    serde_resolver_free(resolver);
    reader.columns = top->children;
    reader.count = top->count;
    reader.history = &history;
    reader.scope = bytes_of_string("orders");
    resolver = serde_resolver_new(&reader);
    assert_non_null(resolver);
}

static const char *swapped(struct bytes text, char from, char to)
{
    char *copy = arena_take(&arena, text.size + 1);
    for (size_t i = 0; i < text.size; i++) {
        copy[i] = (char)text.data[i] == from ? to : (char)text.data[i];
    }
    return copy;
}

static void compile(uint32_t id, enum serde_format language, struct bytes text)
{
    format = language;
    text = bytes_of_string(swapped(text, '`', '"'));
    assert_int_equal(serde_compile(format, text, NULL, 0, &schemas[id], &error), STATUS_OK);
}

static void avro(uint32_t id, const char *fields)
{
    compile(id, SERDE_AVRO,
            arena_format(&arena, "{`type`:`record`,`name`:`Order`,`fields`:[%s]}", fields));
}

static void protobuf(uint32_t id, const char *messages)
{
    compile(id, SERDE_PROTOBUF, arena_format(&arena, "syntax=`proto3`; %s", messages));
}

/* The row's JSON and the columns without a field; or the error's text. */
static const char *row_of(uint32_t id, const char *hex)
{
    static const char *const gaps[] = {"unknown", "dropped", "no default"};
    AUTO(buf_release) struct buf json = {0};
    uint8_t *payload = arena_take(&arena, strlen(hex) + 2);
    size_t size = format == SERDE_PROTOBUF;
    for (; *hex != '\0'; hex += 2 + strspn(hex + 2, " ")) {
        assert_true(hex_read(hex, 1, &payload[size++]));
    }
    const struct framing record = {.id = {{0, 0, 0, (uint8_t)id}, SCHEMA_ID_NUMBER},
                                   .payload = bytes_of(payload, size)};
    assert_int_equal(serde_resolve(resolver, schemas[id], &record, &resolution, &error), STATUS_OK);
    assert_true(resolution->is_typed);
    enum status status = serde_read(resolution, &record, &arena, &row, &error);
    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND ? "no row" : error.text;
    }
    assert_int_equal(serde_value_json(&row.value, &json, &error), STATUS_OK);
    const char *text = swapped(buf_bytes(&json), '"', '`');
    for (const struct serde_gap *gap = resolution->gaps; gap != NULL; gap = gap->next) {
        if (gap->kind < SERDE_GAP_UNREAD) {
            text = (const char *)arena_format(&arena, "%s %s: %s", text, gap->path, gaps[gap->kind])
                       .data;
        }
    }
    return text;
}

/* As a worker that has only the stored text. */
static void restart(void)
{
    AUTO(buf_release) struct buf text = {0};
    assert_int_equal(serde_history_write(&history, &text), STATUS_OK);
    serde_history_release(&history);
    assert_int_equal(serde_history_merge(&history, buf_bytes(&text)), STATUS_OK);
    const uint64_t changes = history.changes;
    assert_int_equal(serde_history_merge(&history, buf_bytes(&text)), STATUS_OK);
    assert_int_equal(history.changes, changes);
    begin(&(struct serde_column){.children = reader.columns, .count = reader.count});
}

RESOLVE_TEST(protobufs_numbers_outlive_names_at_every_depth)
{
    COLUMNS(COLUMN("amount", NUMBER), NESTED("items", ARRAY, NESTED("", ROW, COLUMN("SKU", TEXT))));
    protobuf(1,
             "message Order {int32 amount=1; repeated Item items=2;} message Item {string sku=1;}");
    protobuf(2, "message Order {int64 cents=1; repeated Line lines=2; int64 amount=3;}"
                "message Line {string code=1;}");
    assert_string_equal(row_of(1, "0805 1203 0a0161"), "{`amount`:5,`items`:[{`SKU`:`a`}]}");
    restart();
    assert_string_equal(row_of(2, "0806 1203 0a0162 1807"), "{`amount`:6,`items`:[{`SKU`:`b`}]}");
    serde_history_pin(&history);
    assert_string_equal(row_of(2, "0806 1807"), "{`amount`:7,`items`:[]}");
}

RESOLVE_TEST(fields_that_are_numbered_by_position_go_by_name)
{
    COLUMNS(COLUMN("b", NUMBER), COLUMN("c", NUMBER));
    protobuf(1, "message Order {int32 a=1; int32 b=2; int32 c=3;}");
    protobuf(2, "message Order {int32 a=1; int32 c=2;}");
    protobuf(3, "message Value {int32 b=1; int32 c=2;}");
    protobuf(4, "message Value {int32 x=1; int32 b=2; int32 c=3;}");
    assert_string_equal(row_of(1, "1002 1803"), "{`b`:2,`c`:3}");
    assert_string_equal(row_of(2, "1003"), "{`b`:0,`c`:3} b: dropped");
    assert_string_equal(row_of(3, "0802 1003"), "{`b`:2,`c`:3}");
    restart();
    assert_string_equal(row_of(4, "0801 1002 1803"), "{`b`:2,`c`:3}");
}

RESOLVE_TEST(avros_aliases_count_in_chains_and_in_both_directions)
{
    COLUMNS(COLUMN("a", NUMBER), COLUMN("c", NUMBER));
    avro(1, "{`name`:`a`,`type`:`int`}");
    avro(2, "{`name`:`b`,`type`:`long`,`aliases`:[`a`]}");
    avro(3, "{`name`:`c`,`type`:`long`,`aliases`:[`b`]}");
    assert_string_equal(row_of(2, "04"), "{`a`:2} c: unknown");
    restart();
    assert_string_equal(row_of(3, "06"), "{`a`:3,`c`:3}");
    restart();
    assert_string_equal(row_of(1, "02"), "{`a`:1,`c`:1}");
}

RESOLVE_TEST(an_older_record_gets_defaults_and_a_dropped_field_is_a_gap)
{
    COLUMNS(COLUMN("note", TEXT), COLUMN("day", SCALAR), COLUMN("ship", ANY), COLUMN("n", NUMBER));
    avro(1, "");
    avro(
        2,
        "{`name`:`note`,`type`:[`null`,`string`]},"
        "{`name`:`day`,`type`:{`type`:`int`,`logicalType`:`date`},`default`:1},"
        "{`name`:`ship`,`default`:{`to`:[`\\u00ff`]},`type`:{`type`:`record`,`name`:`S`,`fields`:["
        "{`name`:`to`,`type`:{`type`:`array`,`items`:`bytes`}},{`name`:`k`,`type`:`float`,`default`:1.5}]}},"
        "{`name`:`n`,`type`:`int`}");
    avro(3, "{`name`:`n`,`type`:`int`}");
    (void)row_of(2, "00 00 00 00000000 00");
    restart();
    assert_string_equal(
        row_of(1, ""),
        "{`note`:null,`day`:`1970-01-02`,`ship`:{`to`:[`X'FF'`],`k`:1.5}} n: no default");
    assert_non_null(strstr(row_of(3, "02"), "`n`:1} note: dropped day: dropped ship: dropped"));
}

RESOLVE_TEST(a_default_follows_a_promotion_between_text_and_bytes)
{
    COLUMNS(COLUMN("a", BINARY), COLUMN("b", TEXT));
    avro(1, "");
    avro(2,
         "{`name`:`a`,`type`:`string`,`default`:`A7`},{`name`:`b`,`type`:`bytes`,`default`:`B8`}");
    avro(3,
         "{`name`:`a`,`type`:`bytes`,`default`:`A7`},{`name`:`b`,`type`:`string`,`default`:`B8`}");
    (void)row_of(2, "00 00");
    (void)row_of(3, "00 00");
    assert_string_equal(row_of(1, ""), "{`a`:`X'4137'`,`b`:`B8`}");
}

#define CARD "{`type`:`record`,`name`:`Card`,`fields`:[{`name`:`last4`,`type`:`int`}]}"
#define BANK "{`type`:`record`,`name`:`Bank`,`fields`:[{`name`:`iban`,`type`:`int`}]}"

RESOLVE_TEST(a_new_branch_changes_no_shape)
{
    COLUMNS(COLUMN("coupon", TEXT), NESTED("pay", ROW, COLUMN("last4", NUMBER)),
            COLUMN("pay", ANY));
    avro(1, "{`name`:`pay`,`type`:[`null`," CARD "]},{`name`:`coupon`,`type`:[`null`,`string`]}");
    avro(2, "{`name`:`pay`,`type`:[`null`," CARD "," BANK "]},"
            "{`name`:`coupon`,`type`:[`null`,`string`,`long`,`Card`]}");
    const char *both = "{`coupon`:`a`,`pay`:{`last4`:1},`pay`:{`last4`:1}}";
    assert_string_equal(row_of(1, "0202 020261"), both);
    assert_string_equal(row_of(2, "0202 020261"), both);
    assert_string_equal(row_of(2, "00 040e"), "{`coupon`:7,`pay`:null,`pay`:null}");
    assert_string_equal(
        row_of(2, "0402 00"),
        "the Avro record's field pay has the type Bank, which its column was not made for");
    assert_non_null(strstr(row_of(2, "00 0602"), "field coupon has the type Card"));
}

RESOLVE_TEST(a_row_of_branches_takes_a_union_and_a_plain_value)
{
    COLUMNS(NESTED("v", ROW, COLUMN("string", TEXT), COLUMN("long", NUMBER)));
    avro(1, "{`name`:`v`,`type`:`string`}");
    avro(2, "{`name`:`v`,`type`:[`string`,`long`]}");
    assert_string_equal(row_of(2, "020e"), "{`v`:{`string`:null,`long`:7}}");
    assert_string_equal(row_of(1, "0261"), "{`v`:{`string`:`a`,`long`:null}}");
}

RESOLVE_TEST(a_string_is_its_bytes_although_no_version_has_bytes)
{
    COLUMNS(COLUMN("a", BINARY), COLUMN("b", BINARY));
    avro(1, "{`name`:`a`,`type`:`string`}");
    avro(2, "{`name`:`a`,`type`:`string`},{`name`:`b`,`type`:`string`,`default`:`B8`}");
    assert_string_equal(row_of(2, "04 4137 02 43"), "{`a`:`X'4137'`,`b`:`X'43'`}");
    assert_string_equal(row_of(1, "04 4137"), "{`a`:`X'4137'`,`b`:`X'4238'`}");
}

RESOLVE_TEST(strings_and_bytes_are_promoted_and_a_field_may_become_repeated)
{
    COLUMNS(COLUMN("s", TEXT), COLUMN("b", BINARY), NESTED("r", ARRAY, COLUMN("", TEXT)));
    protobuf(1, "message M {string s=1; bytes b=2; string r=3;}");
    protobuf(2, "message M {bytes s=1; string b=2; repeated string r=3;}");
    protobuf(3, "message M {repeated string s=1;}");
    const char *same = "{`s`:`a`,`b`:`X'62'`,`r`:[`c`]}";
    assert_string_equal(row_of(1, "0a0161 120162 1a0163"), same);
    assert_string_equal(row_of(2, "0a0161 120162 1a0163"), same);
    assert_non_null(strstr(row_of(2, "0a01ff"), "not UTF-8"));
    assert_non_null(strstr(row_of(3, "0a0161"), "field s has the type array"));
}

RESOLVE_TEST(flinks_declarations_get_what_was_written)
{
    COLUMNS(COLUMN("state", NUMBER), NESTED("at", ROW, COLUMN("seconds", NUMBER)),
            COLUMN("at", SCALAR));
    protobuf(1, "enum S {A=0; B=1;} message M {S state=1; google.protobuf.Timestamp at=2;}");
    assert_string_equal(row_of(1, "0801 1202 0805"),
                        "{`state`:1,`at`:{`seconds`:5},`at`:`1970-01-01T00:00:05Z`}");
}

RESOLVE_TEST(an_event_gives_its_row)
{
    reader.reads_events = true;
    COLUMNS(COLUMN("last4", NUMBER));
    avro(1, "{`name`:`before`,`type`:[`null`," CARD "]},{`name`:`after`,`type`:[`null`,`Card`]},"
            "{`name`:`op`,`type`:`string`}");
    assert_string_equal(row_of(1, "0202 0204 0275"), "{`last4`:2}");
    assert_false(row.is_deletion);
    assert_string_equal(row_of(1, "0202 00 0264"), "{`last4`:1}");
    assert_true(row.is_deletion);
    assert_string_equal(row_of(1, "00 00 0274"), "no row");
}

RESOLVE_TEST(unread_fields_are_kept_and_stated_beside_the_readers_names)
{
    reader.keeps_unread = true;
    COLUMNS(NESTED("pay", ROW, COLUMN("last4", NUMBER)));
    avro(1, "{`name`:`payment`,`aliases`:[`pay`],`type`:[" CARD "," BANK
            "]},{`name`:`n`,`type`:`long`}");
    assert_string_equal(row_of(1, "0202 04"), "{`pay`:{`iban`:1},`n`:2}");
    assert_string_equal(resolution->stated->columns.data,
                        "pay struct<last4:int,iban:int>, n bigint");
}

static void avro_named(uint32_t id, const char *head, const char *fields)
{
    compile(id, SERDE_AVRO,
            arena_format(&arena, "{`type`:`record`,%s,`fields`:[%s]}", head, fields));
}

RESOLVE_TEST(a_type_may_lack_the_columns_of_another_type_of_its_topic)
{
    COLUMNS(COLUMN("amount", NUMBER), COLUMN("zip", NUMBER));
    avro(
        1,
        "{`name`:`amount`,`type`:`int`},"
        "{`name`:`to`,`type`:{`type`:`record`,`name`:`To`,`fields`:[{`name`:`zip`,`type`:`int`}]}}");
    avro_named(2, "`name`:`Shipped`", "{`name`:`kg`,`type`:`int`}");
    avro_named(3, "`name`:`Purchase`,`aliases`:[`Order`]", "{`name`:`cents`,`type`:`int`}");
    assert_string_equal(row_of(1, "02 04"), "{`amount`:1} zip: unknown");
    restart();
    assert_string_equal(row_of(2, "02"), "{} zip: unknown");
    assert_string_equal(row_of(3, "02"), "{} amount: dropped zip: unknown");
}

RESOLVE_TEST(a_message_that_may_be_a_renamed_one_is_no_other_type)
{
    COLUMNS(COLUMN("amount", NUMBER), COLUMN("kg", NUMBER));
    protobuf(1, "message Order {int32 id=1; int32 who=2; int32 amount=3;}");
    protobuf(2, "message Shipped {int32 id=1; int32 who=2; int32 kg=3;}");
    protobuf(3, "message Viewed {int32 id=1; int32 page=2; int32 ms=3;}");
    protobuf(4, "message Purchase {int32 id=1; int32 who=2; int32 cents=3;}");
    assert_string_equal(row_of(1, "1805"), "{`amount`:5} kg: unknown");
    assert_string_equal(row_of(2, "1806"), "{`kg`:6}");
    assert_string_equal(row_of(1, "1805"), "{`amount`:5}");
    assert_string_equal(row_of(3, "1807"), "{}");
    assert_non_null(strstr(row_of(4, "1808"), "amount: unknown"));
}

RESOLVE_TEST(a_column_of_numbers_keeps_its_unit_of_time)
{
    COLUMNS(COLUMN("at", NUMBER));
    avro(1, "{`name`:`at`,`type`:{`type`:`long`,`logicalType`:`timestamp-millis`}}");
    avro(2, "{`name`:`at`,`type`:{`type`:`long`,`logicalType`:`timestamp-micros`}}");
    assert_string_equal(row_of(1, "02"), "{`at`:1}");
    restart();
    assert_non_null(strstr(row_of(2, "d00f"), "field at has changed its unit of time"));
    assert_string_equal(row_of(1, "02"), "{`at`:1}");
    COLUMNS(COLUMN("at", SCALAR));
    assert_string_equal(row_of(2, "d00f"), "{`at`:`1970-01-01T00:00:00.001Z`}");
}

/* Of a table with the key `id`: what goes through JSON, and then the row's two integers. */
static const char *rest_of(struct bytes payload, bool is_database)
{
    static const bool is_key[] = {true, false, false};
    AUTO(serde_writers_release) struct serde_writers writers = {.reads_events = true};
    AUTO(columns_release) struct columns columns = {0};
    AUTO(row_reader_release)
    struct row_reader rows = {.columns = &columns, .is_key = is_key, .keeps_nested = is_database};
    AUTO(buf_release) struct buf json = {0};
    const struct framing record = {.id = {{0, 0, 0, 1}, SCHEMA_ID_NUMBER}, .payload = payload};
    uint32_t writer = 0;
    bool is_whole = false;
    struct row out = {0};
    assert_int_equal(columns_parse("id bigint, n int, note string", &columns, &error), STATUS_OK);
    assert_int_equal(serde_writers_add(&writers, schemas[1], &record, payload.size, &writer),
                     STATUS_OK);
    struct serde_table *table = serde_table_new(&writers, &columns, NULL);
    assert_int_equal(serde_table_read(table, writer, payload, &error), STATUS_OK);
    out.cells = serde_table_cells(table, &rows, &is_whole);
    if (!is_whole) {
        assert_int_equal(serde_table_json(table, &json, &error), STATUS_OK);
        struct bytes rest = buf_bytes(&json);
        assert_int_equal(row_read_rest(&rows, out.cells, &rest, &out, &error), STATUS_OK);
    }
    const struct bytes text = arena_format(
        &arena, "%s %d %d%s", swapped(buf_bytes(&json), '"', '`'), (int)out.cells[0].number,
        out.cells[1].is_set ? (int)out.cells[1].number : -1, out.is_deletion ? " deletes" : "");
    serde_table_free(table);
    return (const char *)text.data;
}

RESOLVE_TEST(only_what_has_no_cell_goes_through_json)
{
    avro(1, "{`name`:`before`,`type`:[`null`,{`type`:`record`,`name`:`Value`,`fields`:["
            "{`name`:`id`,`type`:`long`},{`name`:`n`,`type`:`int`},"
            "{`name`:`note`,`type`:[`null`,`long`]},{`name`:`N`,`type`:[`null`,`int`]}]}]},"
            "{`name`:`after`,`type`:[`null`,`Value`]},{`name`:`op`,`type`:`string`}");
    for (int is_database = 0; is_database < 2; is_database++) {
        assert_string_equal(rest_of(bytes_of("\0\2\2\4\0\0\2c", 8), is_database), " 1 2");
        assert_string_equal(rest_of(bytes_of("\0\2\2\4\2\6\2\10\2c", 10), is_database),
                            "{`note`:3,`N`:4} 1 2");
        assert_string_equal(rest_of(bytes_of("\2\2\4\0\0\0\2d", 8), is_database),
                            "{`note`:null,`N`:null,`__deleted`:true} 1 -1 deletes");
    }
}
