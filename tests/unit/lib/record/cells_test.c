/* Records are written with ' for ", and rows as [value value]. */
#include "lib/record/cells.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "tests/support/test.h"

static char said[2048];
static struct unmatched unmatched;

static void say(struct bytes text)
{
    size_t size = strlen(said);
    (void)snprintf(said + size, sizeof(said) - size, "%.*s", (int)text.size,
                   (const char *)text.data);
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the columns */
static void say_cell(const struct column *column, const struct cell *cell)
{
    char text[NUMERAL_TEXT_BYTES];
    if (!cell->is_set || column->type == COLUMN_STRING) {
        say(cell->is_set ? cell->text : bytes_of_string("null"));
    } else if (column->type == COLUMN_DOUBLE) {
        say(bytes_of(text, (size_t)snprintf(text, sizeof(text), "%g", cell->real)));
    } else if (!column_is_nested(column)) {
        int128 value = column->type == COLUMN_DECIMAL ? cell->decimal : cell->number;
        say(bytes_of_string(numeral_write(value, column->scale, text)));
    } else {
        const struct cell *part = cell->first;
        say(bytes_of("[", 1));
        for (size_t i = 0; i < cell->count * (column->type == COLUMN_MAP ? 2 : 1); i++) {
            say(bytes_of(" ", i > 0));
            say_cell(&column->children[i % column->child_count], part);
            part = column->type == COLUMN_STRUCT ? part + 1 : part->next;
        }
        say(bytes_of("]", 1));
    }
}

/* A rejected part is <the part|the message>. */
static const char *rows_with(struct column_options options, const char *definition,
                             const char *quoted)
{
    AUTO(columns_release) struct columns columns = {0};
    AUTO(row_reader_release)
    struct row_reader reader = {.columns = &columns, .unmatched = &unmatched};
    size_t size = strlen(quoted);
    AUTO(free_pointer) char *text = malloc(size + 1);
    assert_non_null(text);
    for (size_t i = 0; i < size; i++) {
        text[i] = (char)(quoted[i] == '\'' ? '"' : quoted[i]);
    }
    struct bytes record = bytes_of(text, size);
    struct error error;
    struct row row;
    enum status status;
    assert_int_equal(columns_parse_with(definition, &options, &columns, NULL), STATUS_OK);
    said[0] = '\0';
    unmatched = (struct unmatched){0};
    while ((status = row_read(&reader, &record, &row, &error)) != STATUS_NOT_FOUND) {
        const struct cell whole = {
            .is_set = true, .first = (struct cell *)(uintptr_t)row.cells, .count = columns.count};
        if (status == STATUS_OK) {
            say_cell(columns.all[0], &whole);
        } else {
            say(bytes_of("<", 1));
            say(bytes_of(row.source.data, row.source.size < 60 ? row.source.size : 60));
            say(bytes_of("|", 1));
            say(bytes_of_string(error.text));
            say(bytes_of(">", 1));
        }
    }
    return said;
}

static const char *rows_of(const char *definition, const char *quoted)
{
    return rows_with((struct column_options){0}, definition, quoted);
}

static void assert_rejected(const char *definition, const char *record, const char *reason)
{
    if (rows_of(definition, record)[0] != '<' || strstr(said, reason) == NULL) {
        fail_msg("%.100s: %s", record, said);
    }
}

TEST(decimals_come_from_their_digits_and_are_never_rounded)
{
    assert_string_equal(
        rows_of("a decimal(4,2)", "{'a':19.99}{'a':'-.5'}{'a':1e1}{'a':1.2300}{'a':0e99}"),
        "[19.99][-0.50][10.00][1.23][0.00]");
    assert_string_equal(
        rows_of("a decimal(38,1)", "{'a':-9999999999999999999999999999999999999.9}"),
        "[-9999999999999999999999999999999999999.9]");
    assert_rejected("a decimal(4,2)", "{'a':19.999}",
                    "Column a (decimal(4,2)) cannot take the value: it has too many digits after");
    assert_rejected("a decimal(4,2)", "{'a':100}", "before the point");
    assert_rejected("a decimal(38)", "{'a':1e999999999999}", "before the point");
    assert_rejected("a decimal", "{'a':NaN}", "not a number");
}

TEST(ordinary_spellings_of_scalars_are_read)
{
    assert_string_equal(
        rows_of("b boolean, i int, t timestamp, s string, a array<int>",
                "{'b':'','i':' ','t':'','s':'','a':''}{'b':0,'i':'+07'}{'b':'1','i':'0x10'}"),
        "[null null null  null][0 7 null null null][1 16 null null null]");
    assert_string_equal(
        rows_of("d double",
                "{'d':0.5000000000000000000000000000000000000000000000000000000000000000000001}"
                "{'d':NaN}{'d':-Infinity}"),
        "[0.5][nan][-inf]");
    assert_string_equal(rows_of("t timestamp(3)", "{'t':'1970-01-01 00:00:01.234567'}"),
                        "[1234000]");
    assert_string_equal(rows_of("s varchar(2)", "{'s':'äö'}"), "[äö]");
    assert_rejected("s varchar(2)", "{'s':'abc'}", "too long");
    assert_rejected("i int", "{'i':1.0000000000000000001}", "not an integer");
    assert_rejected("i int", "{'i':NaN}", "not a number");
}

TEST(nested_values_are_matched_at_every_depth)
{
    const char *columns = "a array<struct<n:int,tags:map<string,array<int>>>>";
    assert_string_equal(rows_of(columns, "{'A':[{'N':1,'Tags':{'K':[1,null],'e':[]}},null,{}]}"),
                        "[[[1 [K [1 null] e []]] null [null null]]]");
    assert_string_equal(rows_of(columns, "{'a':{'tags':{'k':2}}}{'a':[[7,[]]]}"),
                        "[[[null [k [2]]]]][[[7 []]]]");
    assert_rejected(columns, "{'a':[{'n':'x'}]}", "Column a.n (int) cannot take the value");
    assert_rejected(columns, "{'a':[{'tags':[1]}]}", "Column a.tags (map) cannot take the value");
    assert_rejected(columns, "{'a':[[1,{},3]]}", "more elements than");
}

TEST(a_map_has_each_key_once)
{
    assert_string_equal(rows_of("m map<string,int>", "{'m':{'a':1,'b':2,'a':3,'A':4,'':5,'a':6}}"),
                        "[[b 2 A 4  5 a 6]]");
    assert_string_equal(rows_of("m map<int,int>", "{'m':{'1':1,'2':2,'01':3}}"), "[[2 2 1 3]]");
    assert_rejected("m map<int,int>", "{'m':{'':1}}", "a key cannot be empty");
}

TEST(what_no_column_wants_need_not_be_strict_json)
{
    assert_string_equal(
        rows_of("n int",
                "\xef\xbb\xbf{'x':NaN,'y':['\\ud83d','\xe4\t',-Infinity],'\xe4':{},'n':1}"),
        "[1]");
    assert_rejected("s string", "{'s':'\\ud83d'}",
                    "Column s (string) cannot take the value: it is not");
    assert_rejected("s string", "{'s':['\xe4']}", "not UTF-8");
    assert_string_equal(rows_of("n int", " \r\n"), "");
    assert_string_equal(rows_of("n int", ""), "");
}

TEST(a_broken_line_is_rejected_alone_and_with_its_place)
{
    assert_string_equal(
        rows_of("n int", "{'n':1}\n{'n':2,'s':'cut\n{'n':3}\n{'n':4,}\n{'n':5}"),
        "[1]<{\"n\":2,\"s\":\"cut\n|The record is not valid JSON: it is cut off after 15 "
        "bytes.>[3]<{\"n\":4,}\n|The record is not valid JSON at byte 8.>[5]");
    assert_string_equal(rows_of("n int", "text\r{'n':1}"),
                        "<text\r|The record is not a JSON object.>[1]");
    assert_non_null(strstr(rows_of("n int", "{'n':'x'} {'n':2}"), ">[2]"));
    assert_non_null(strstr(rows_of("n int", "{'n':\n{'n':2}\n{'n':3}"), ">[2][3]"));
}

TEST(objects_inside_a_broken_one_do_not_become_rows)
{
    assert_null(strstr(rows_of("n int", "{'items':[\n{'n':1},\n{'n':2}\n"), ">["));
    assert_null(strstr(rows_of("n int", "{oops,'item':\n{'n':1}\n}"), ">["));
    assert_null(strstr(rows_of("n int", "[\n{'n':1}\n]"), ">["));
}

TEST(a_row_beyond_the_limit_is_rejected_and_is_no_lack_of_memory)
{
    enum { SIZE = 2 * ROW_CELLS_MAX + 8 };
    AUTO(free_pointer) char *text = calloc(1, SIZE + 16);
    assert_non_null(text);
    for (size_t i = (size_t)snprintf(text, SIZE, "{'a':["); i < SIZE; i++) {
        text[i] = i % 2 == 0 ? '0' : ',';
    }
    (void)snprintf(text + SIZE, 16, "0]}{'a':[1]}");
    assert_rejected("a array<int>", text, "more than 1000000 values.>[[1]]");
}

TEST(members_without_a_column_are_counted_in_accepted_rows)
{
    AUTO(json_release) struct json report = {.compact = true};
    struct unmatched sum = {0};
    (void)rows_of("n int, o struct<a:int>",
                  "{'n':1,'x':1,'o':{'b':2},'z':null}{'x':[]}{'x':1,'n':'bad'}{'\\u001b':1}");
    json_object_begin(&report, NULL);
    json_object_end(&report);
    unmatched_append_to_report(&unmatched, &report);
    unmatched_add_from_report(&sum, buf_bytes(&report.out));
    unmatched_add_from_report(&sum, bytes_of_string("{\"shards\":1}"));
    unmatched_add_from_report(&sum, buf_bytes(&report.out));
    assert_int_equal(sum.count, 3);
    assert_string_equal(sum.names[0].name, "x");
    assert_int_equal(sum.names[0].count, 4);
    assert_string_equal(sum.names[1].name, "o.b");
    assert_string_equal(sum.names[2].name, "\033");
    for (size_t i = 0; i < UNMATCHED_NAMES_MAX; i++) {
        const char name = (char)('A' + i);
        unmatched_add(&sum, (struct bytes){0}, bytes_of(&name, 1), 1);
    }
    assert_int_equal(sum.others, 3);
    assert_int_equal(unmatched_total(&sum), 8 + UNMATCHED_NAMES_MAX);
}

TEST(the_rest_column_takes_top_level_members_without_a_column)
{
    assert_string_equal(rows_of("n int, _rest string", "{'x':[1, 2],'n':1,'y\\n':'a'}{'n':2}"),
                        "[1 {\"x\":[1, 2],\"y\\n\":\"a\"}][2 null]");
    assert_int_equal(unmatched.count, 0);
    assert_string_equal(rows_of("_rest string", "{'_rest':'own','x':1}"), "[own]");
    assert_int_equal(unmatched.count, 1);
}

TEST(of_members_that_differ_in_case_the_columns_spelling_wins)
{
    assert_string_equal(rows_of("id int, _rest string",
                                "{'id':1,'ID':2}{'ID':2,'id':1}{'Id':1,'ID':2}{'Id':1,'id':null}"),
                        "[1 {\"ID\":2}][1 {\"ID\":2}][2 {\"Id\":1}][1 null]");
}

TEST(a_mapping_names_the_member_of_a_field_at_any_depth)
{
    const struct column_options options = {.members = "Kind detail type\na b\nb a\nunused x\n"};
    struct error error;
    assert_string_equal(rows_with(options, "kind int, a int, b int, s struct<kind:int>",
                                  "{'kind':0,'Detail Type':1,'a':2,'b':3,'s':{'detail type':4}}"),
                        "[1 3 2 [4]]");
    assert_int_equal(columns_parse_with("unused int, x int", &options, NULL, &error),
                     STATUS_INVALID);
    assert_string_equal(error.text, "columns unused and x are mapped to the same JSON field");
}

TEST(names_may_be_matched_with_case)
{
    const struct column_options options = {.members = "big URL\n", .is_case_sensitive = true};
    assert_string_equal(rows_with(options, "url int, big int", "{'URL':1,'url':2}{'Url':3}"),
                        "[2 1][null null]");
}

TEST(dots_in_members_may_stand_for_underscores)
{
    const struct column_options options = {.converts_dots = true};
    static const char columns[] = "a_b_c int, s struct<x_y:int>, `p.q` int";
    static const char record[] = "{'A.b.c':1,'s':{'x.y':2},'p.q':3}";
    assert_string_equal(rows_with(options, columns, record), "[1 [2] 3]");
    assert_string_equal(rows_of(columns, record), "[null [null] 3]");
}
