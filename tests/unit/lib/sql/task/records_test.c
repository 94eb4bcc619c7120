/* Records and reference tables as people and programs write them: the right rows, or the cause. */
#include <stdio.h>

#include "tests/support/test.h"
#include "tests/unit/lib/sql/task/replayed.h"

#define ALL_OF(columns, format) \
    "CREATE INPUT e (" columns ") FROM STREAM 'e' FORMAT " format "; SELECT STREAM * FROM e"
#define CSV(options)  ALL_OF("name VARCHAR(16), n INTEGER, ok BOOLEAN", "CSV " options)
#define JSON(options) ALL_OF("name VARCHAR(16), n INTEGER", "JSON " options)

#define assert_rows(sql, record, rows) assert_string_equal(replayed(sql, record), rows)

/* ---- CSV ---- */

TEST(empty_lines_are_no_rows_and_every_line_end_is_one)
{
    assert_rows(CSV(""), "\na,1,true\n\n  \r\nb,2,false\rc,3\r\n\n",
                "a,1,true\nb,2,false\nc,3,NULL");
    assert_rows(CSV(""), "", "");
    assert_rows(ALL_OF("a INT, b VARCHAR", "CSV ROW DELIMITER '\\n'"), "1,x\r\n2,y\r\n",
                "1,x\n2,y");
    assert_rows(ALL_OF("a INT, b VARCHAR", "CSV ROW DELIMITER ';'"), "1,x;2,y;\n", "1,x\n2,y");
    assert_rows(ALL_OF("a INT, b INT", "CSV COLUMN DELIMITER '\\t'"), "\t2\n", "NULL,2");
}

TEST(a_fraction_is_no_whole_number_in_any_format)
{
    assert_has(replayed(CSV(""), "a,12.9"), "column \"N\" is INTEGER, which cannot hold 12.9");
    assert_has(replayed(JSON(""), "{\"n\":\"12.9\"}"), "COERCION");
    assert_has(replayed(JSON(""), "{\"n\":12.0000000000000000000001}"), "COERCION");
    assert_has(replayed(JSON(""), "{\"n\":2147483648}"), "COERCION");
    assert_rows(CSV(""), "a, 12.0 \nb,1.2e3\nc, ", "a,12,NULL\nb,1200,NULL\nc,NULL,NULL");
    assert_rows(ALL_OF("d DECIMAL(4,2)", "JSON"), "{\"d\":8.325}", "8.33");
    assert_has(replayed(ALL_OF("d DOUBLE", "JSON"), "{\"d\":1e999}"), "COERCION");
}

TEST(a_boolean_is_never_false_by_default)
{
    assert_rows(ALL_OF("a BOOLEAN, b BOOLEAN, c BOOLEAN, d BOOLEAN", "CSV"),
                "1,t,Yes,TRUE\n0,F,no, false", "true,true,true,true\nfalse,false,false,false");
    assert_has(replayed(CSV(""), "a,1,wahr"), "cannot hold wahr");
}

TEST(fields_are_not_dropped)
{
    assert_has(replayed(CSV(""), "Acme, Inc,1,true"), "has 4 fields, but there are 3 columns");
    assert_has(replayed(CSV(""), "\"a\"b,1"), "field 1 continues after its closing quote");
    assert_has(replayed(CSV(""), "\"a,1"), "field 1 has no closing quote");
    assert_rows(CSV(""), " \"a, \"\"b\"\"\" ,1,true,,", "a, \"b\",1,true");
}

TEST(another_delimiter_is_named)
{
    assert_has(replayed(CSV(""), "a;1;true"), "write COLUMN DELIMITER ';'");
    assert_has(replayed(CSV(""), "a\t1,5\ttrue"), "write COLUMN DELIMITER '\\t'");
    assert_has(replayed(CSV("COLUMN DELIMITER ';'"), "a,1"), "write COLUMN DELIMITER ','");
    assert_rows(CSV(""), "\"a;b\"\na;b,1", "a;b,NULL,NULL\na;b,1,NULL");
}

TEST(a_header_is_no_row_and_says_where_columns_are)
{
    assert_rows(CSV("HEADER"), "Name,N,OK\r\na,1,t\r\n", "a,1,true");
    assert_rows(CSV("HEADER"), "sep=,\nok,other,n,name\nt,x,1,a", "a,1,true");
    assert_rows(CSV("HEADER"), "who,count,good\na,1,t", "a,1,true");
    assert_has(replayed(CSV("HEADER"), "n,name,good\n1,a,t"), "the header has no column \"OK\"");
    assert_has(replayed(CSV("HEADER"), "a,1,t\nb,2,f"), "remove HEADER");
    assert_has(replayed(CSV("HEADER"), "Report,,\nn,name,ok\n1,a,t"), "lines before it");
    assert_has(replayed(CSV("HEADER"), "name;n;ok\na;1;t"), "COLUMN DELIMITER ';'");
    assert_has(replayed(CSV(""), "name,n,ok\na,1,t"), "write HEADER");
    assert_has(replayed(CSV("") "; CREATE OUTPUT FROM e TO STREAM 'o' FORMAT CSV HEADER", ""),
               "an output has no header");
}

TEST(another_encoding_is_named)
{
    assert_has(replayed(CSV(""), "K\xf6ln,1"), "Windows-1252");
    assert_has(replayed(JSON(""), "{\"name\":\"K\xf6ln\"}"), "Windows-1252");
    assert_has(replayed_with(NULL, CSV(""), NULL, bytes_of("\xff\xfex\0,\0y\0", 8)), "UTF-16");
    assert_has(replayed_with(NULL, JSON(""), NULL, bytes_of("{\0}\0", 4)), "UTF-16");
    assert_has(replayed(JSON(""), "\x1f\x8b\x08\x08"), "gzip");
}

TEST(an_application_of_an_older_release_goes_on_with_further_fields)
{
    assert_string_equal(replayed_with(&(struct plan_given){.is_lenient = true}, CSV(""), NULL,
                                      bytes_of_string("K\xf6ln,1,true,more")),
                        "K\xf6ln,1,true");
}

/* ---- JSON ---- */

TEST(a_column_without_quotes_finds_its_member_in_any_case)
{
    assert_rows(JSON(""), "{\"name\":\"a\",\"N\":1}{\"name\":\"b\",\"n\":2}{\"Name\":\"c\"}",
                "a,1\nb,2\nc,NULL");
    assert_rows(JSON(""), "{\"n\":1,\"N\":2}{\"N\":3,\"n\":4}{\"n\":5,\"N\":null}",
                "NULL,2\nNULL,3\nNULL,NULL");
    assert_rows(ALL_OF("id INT, \"id\" INT, \"Id\" INT, m INT MAPPING '$.ID'", "JSON"),
                "{\"id\":1}{\"ID\":2}", "1,1,NULL,NULL\n2,NULL,NULL,2");
}

TEST(an_array_of_objects_is_a_row_for_each)
{
    assert_rows(JSON(""), "[{\"n\":1},\n {\"n\":2}] [] {\"n\":3}", "NULL,1\nNULL,2\nNULL,3");
    assert_rows(JSON("ROW PATH '$[0:]'"), "[{\"n\":1},{\"n\":2}]", "NULL,1\nNULL,2");
    assert_rows(JSON("ROW PATH '$.rows'"), "{\"rows\":[{\"n\":1},{\"n\":2}]}", "NULL,1\nNULL,2");
    assert_rows(ALL_OF("n INT, x INT MAPPING '$.l[0:].x'", "JSON"),
                "[{\"n\":1,\"l\":[{\"x\":1},{\"x\":2}]},{\"n\":2}]", "1,1\n1,2\n2,NULL");
    assert_rows(JSON(""), "[7,{\"n\":1}]",
                "NULL,1\nMALFORMED_RECORD: the JSON value at byte 2 is not an object");
    assert_has(replayed(JSON(""), "[{\"n\":1} {"), "invalid JSON at byte 10");
}

TEST(a_bad_value_outside_a_list_is_one_error_and_no_row)
{
    assert_rows(ALL_OF("n INT, x INT MAPPING '$.l[0:].x'", "JSON"),
                "{\"n\":{},\"l\":[{\"x\":1},{\"x\":2}]}{\"n\":3}",
                "3,NULL\nCOERCION: column \"N\" is INTEGER, which cannot hold {}");
}

/* ---- columns that are found in records ---- */

/* `context`: the one record of the sample. */
static enum status describe(void *context, struct statement *input, struct arena *arena,
                            struct error *error)
{
    if (bytes_equal(*(const struct bytes *)context, bytes_of_string("unreadable"))) {
        return error_set(error, STATUS_UNAVAILABLE, "the archive has no worker");
    }
    struct sample *sample = sample_new(arena);
    struct record_column *columns;
    struct definition **end = &input->columns;
    sample_add(sample, *(const struct bytes *)context);
    size_t count = sample_columns(sample, &input->format, &columns);
    for (size_t i = 0; i < count; i++, end = &(*end)->next) {
        *end = arena_take(arena, sizeof(**end));
        **end = (struct definition){
            .name = columns[i].name, .type = columns[i].type, .mapping = columns[i].path};
    }
    return STATUS_OK;
}

static const char *found(const char *sample, const char *sql, const char *record)
{
    struct bytes text = bytes_of_string(sample);
    return replayed_with(&(struct plan_given){.describe = describe, .context = &text}, sql, NULL,
                         bytes_of_string(record));
}

TEST(a_nested_member_has_its_path_as_name)
{
    const char *record = "{\"user\":{\"id\":3,\"home\":{\"city\":\"Ulm\"}},\"id\":1}";
    assert_string_equal(
        found(record, "SELECT id, user.id, e.user.id, \"user.id\", e.user.home.city, city FROM e",
              record),
        "1,3,3,3,Ulm,Ulm");
    assert_has(found("{\"a\":{\"x\":1},\"b\":{\"x\":2}}", "SELECT x FROM e", ""),
               "specify \"a.x\" or \"b.x\"");
}

TEST(a_stream_whose_columns_cannot_be_inferred_is_not_called_missing)
{
    assert_has(found("unreadable", "SELECT x FROM e", ""),
               "cannot infer the columns of \"E\": the archive has no worker");
    assert_has(found("unreadable",
                     "CREATE INPUT e FROM STREAM 'e' FORMAT JSON; SELECT STREAM x FROM e", ""),
               "the archive has no worker");
}

TEST(later_texts_and_numbers_may_be_larger_than_the_sample)
{
    assert_string_equal(
        found("{\"page\":\"/\",\"n\":1}", "SELECT page, n FROM e",
              "{\"page\":\"/products/garden/chairs\",\"n\":1.5}{\"n\":9007199254740993}"
              "{\"n\":18446744073709551615}"),
        "/products/garden/chairs,1.5\nNULL,9007199254740993\nNULL,18446744073709551615");
    assert_string_equal(
        found("{\"n\":1}", "SELECT n, COUNT(*) FROM e GROUP BY n, FLOOR(e.ROWTIME TO DAY)",
              "{\"n\":9007199254740993}{\"n\":9007199254740992}{\"n\":9007199254740993}"),
        "9007199254740993,2\n9007199254740992,1");
}

TEST(whole_numbers_that_were_found_compute_as_whole_numbers)
{
    assert_string_equal(found("{\"n\":1}",
                              "SELECT n / 2, n * 1.1, n / 2.0, -n, MOD(n, 2), FLOOR(n) FROM e",
                              "{\"n\":3}{\"n\":2.5}"),
                        "1,3.3,1.5,-3,1,3\n1.25,2.75,1.25,-2.5,0.5,2");
    assert_string_equal(
        found("{\"n\":1}", "SELECT n + 2, n = 9007199254740992 FROM e", "{\"n\":9007199254740993}"),
        "9007199254740995,false");
    assert_string_equal(found("{\"n\":1}",
                              "SELECT SUM(n) / COUNT(*), TO_TIMESTAMP(MAX(n)) FROM e "
                              "GROUP BY FLOOR(e.ROWTIME TO DAY)",
                              "{\"n\":1}{\"n\":2}"),
                        "1,1970-01-01 00:00:00.002");
}

TEST(windows_keep_all_bits_of_numbers_that_were_found)
{
    assert_string_equal(
        found("{\"n\":1}",
              "SELECT MAX(n) OVER w, LAG(n) OVER w FROM e WINDOW w AS (ROWS 1 PRECEDING)",
              "{\"n\":9007199254740992}{\"n\":9007199254740993}{\"n\":0.5}"),
        "9007199254740992,NULL\n9007199254740993,9007199254740992\n"
        "9007199254740993,9007199254740993");
    assert_string_equal(found("{\"n\":1}", "SELECT n FROM e ORDER BY n WITHIN INTERVAL '1' SECOND",
                              "{\"n\":1500}{\"n\":1000}{\"n\":9000}"),
                        "1000\n1500\n9000");
}

TEST(a_column_that_the_query_does_not_name_fails_no_record)
{
    const char *sample = "{\"k\":\"a\",\"n\":1}", *record = "{\"k\":\"b\",\"n\":\"none\"}";
    assert_string_equal(found(sample, "SELECT k FROM e", record), "b");
    assert_has(found(sample, "SELECT * FROM e", record), "COERCION");
    assert_string_equal(found(sample, "SELECT y FROM e AS t(x, y)", sample), "1");
}

TEST(what_is_printed_of_a_sample_runs)
{
    static const struct {
        const char *record, *row;
    } samples[] = {
        {"[{\"it's\":1,\"a.b\":{\"c\":true}}]", "1,true"},
        {"007;\"a;b\";1,5;2\r\n", "007,a;b,1,5,2"},
        {"a\t1.5\t2026-03-01 10:00:00", "a,1.5,2026-03-01 10:00:00.000"},
    };
    for (size_t i = 0; i < sizeof(samples) / sizeof(samples[0]); i++) {
        struct arena arena = {0};
        struct buf text = {0};
        struct sample *sample = sample_new(&arena);
        sample_add(sample, bytes_of_string(samples[i].record));
        sample_print(sample, bytes_of_string("E"), bytes_of_string("e"), &text);
        struct bytes sql =
            arena_format(&arena, "%.*s SELECT * FROM e", (int)text.size, (const char *)text.data);
        assert_rows((const char *)sql.data, samples[i].record, samples[i].row);
        buf_release(&text);
        arena_release(&arena);
    }
}

/* ---- reference tables ---- */

#define JOINED(columns, format, on)                                                              \
    "CREATE INPUT e (id BIGINT) FROM STREAM 'e' FORMAT JSON; CREATE REFERENCE TABLE t (" columns \
    ") FROM FILE 'f' FORMAT " format "; SELECT STREAM t.* FROM e LEFT JOIN t ON " on
#define NAMES(format) JOINED("id INT, name VARCHAR(8)", format, "e.id = t.id")

/* The first error or warning, with its hint; "": there is none. */
static const char *checked(const char *sql, const char *file)
{
    static char text[600];
    struct sql_errors errors = {0};
    struct plan *plan = plan_new(bytes_of_string(sql), NULL, &errors);
    assert_non_null(plan);
    bool is_good = plan_check_table(plan, 0, bytes_of_string(file), &errors);
    const struct sql_error *first = is_good ? plan->warnings.list : errors.list;
    (void)snprintf(text, sizeof(text), "%s%s%s", first->text, first->hint[0] ? ": " : "",
                   first->hint);
    plan_free(plan);
    return text;
}

TEST(a_table_that_cannot_be_read_is_refused_with_its_line)
{
    assert_string_equal(checked(NAMES("CSV"), "\xef\xbb\xbf"
                                              "1,a\r\n2,b\r\n"),
                        "");
    assert_string_equal(checked(NAMES("JSON"), "[\n {\"id\": 1, \"name\": \"a\"}\n]\n"), "");
    assert_has(checked(NAMES("CSV"), "\n1;a\n2;b\n"),
               "f cannot be read: line 2: the line has 1 of");
    assert_has(checked(NAMES("CSV"), "1,a\n2,\"b\n3,c\n"), "f cannot be read: line 2");
    assert_has(checked(NAMES("JSON"), "{\"id\":1}\n{\"id\":2,}\n"), "f cannot be read: line 2");
    assert_has(checked(NAMES("CSV"), "1,a\n2,K\xf6ln\n"), "Windows-1252: line 2");
    assert_has(checked(NAMES("JSON"), "{\"rows\":[{\"id\":1}]}"), "ROW PATH");
}

TEST(what_a_table_loses_is_a_warning)
{
    assert_has(checked(NAMES("CSV"), "1,a\nx,b\n"), "warning: 1 of 2 rows of f cannot be read");
    assert_has(checked(NAMES("CSV"), "1\n2\n"), "warning: no row of f has a value for column");
    assert_has(checked(NAMES("CSV"), "1,Copenhagen\n"), "warning: 1 values of f are truncated");
    assert_has(checked(NAMES("CSV"), "1, a\n"), "begin or end with a space");
    assert_has(checked(NAMES("JSON"), "\n"), "warning: f has no rows");
    assert_has(checked(JOINED("id VARCHAR, name VARCHAR", "CSV", "TRUE"), "ID,Name\n1,a\n"),
               "write HEADER");
}

TEST(a_table_keeps_every_value_and_the_order_of_its_file)
{
    assert_string_equal(
        replayed_with(
            NULL, JOINED("id BIGINT, x DOUBLE, n NUMBER, s VARCHAR", "CSV", "e.id = t.id"),
            "-9223372036854775808,0.1,9007199254740993,b\n,1,1,no\n"
            "9223372036854775807,,2.5,\n-9223372036854775808,-1e300,,a\n",
            bytes_of_string("{\"id\":-9223372036854775808}{\"id\":9223372036854775807}{}")),
        "-9223372036854775808,0.1,9007199254740993,b\n-9223372036854775808,-1e+300,NULL,a\n"
        "9223372036854775807,NULL,2.5,\nNULL,NULL,NULL,NULL");
    const char *file = "0,a\n2,b\n,\n4,c\n";
    struct bytes record = bytes_of_string("{\"id\":2}");
    assert_string_equal(
        replayed_with(NULL, JOINED("id INT, s VARCHAR", "CSV", "e.id = 8 / t.id"), file, record),
        "4,c");
    assert_string_equal(
        replayed_with(NULL, JOINED("id INT, s VARCHAR", "CSV", "e.id <= t.id"), file, record),
        "2,b\n4,c");
    assert_string_equal(
        replayed_with(NULL, JOINED("id INT, s VARCHAR", "CSV", "TRUE"), file, record),
        "0,a\n2,b\n4,c");
}

TEST(a_key_of_another_scale_does_not_overflow)
{
    assert_string_equal(replayed_with(NULL, JOINED("id DECIMAL(5,2)", "CSV", "e.id = t.id"),
                                      "2\n2.5",
                                      bytes_of_string("{\"id\":2}{\"id\":9223372036854775807}")),
                        "2.00\nNULL");
}

TEST(each_row_of_a_large_table_is_found)
{
    enum { ROWS = 20000 };
    static char file[ROWS * 16];
    for (size_t i = 0, at = 0; i < ROWS; i++) {
        at += (size_t)snprintf(file + at, sizeof(file) - at, "%zu,%zu\n", i * 7, i);
    }
    assert_string_equal(
        replayed_with(NULL,
                      "CREATE INPUT e (id INT, n INT) FROM STREAM 'e' FORMAT CSV;"
                      "CREATE REFERENCE TABLE t (id INT, n INT) FROM FILE 'f' FORMAT CSV;"
                      "SELECT STREAM COUNT(*), EVERY(e.n = t.n) FROM e JOIN t ON e.id = t.id "
                      "GROUP BY FLOOR(e.ROWTIME TO DAY)",
                      file, bytes_of_string(file)),
        "20000,true");
}

TEST(a_key_that_is_longer_than_its_partner_is_a_warning)
{
#define BY_TICKER(select)                                                                  \
    "CREATE INPUT e (k VARCHAR(4)) FROM STREAM 'e' FORMAT JSON; CREATE REFERENCE TABLE t " \
    "(n VARCHAR, c VARCHAR) FROM FILE 'f' FORMAT CSV; SELECT STREAM n FROM e JOIN t ON " select
    assert_has(checked(BY_TICKER("k = c"), "Acme,ACME\nWidgets,WIDGT\n"),
               "warning: 1 values of column \"C\" in f can never match");
    assert_string_equal(checked(BY_TICKER("k = c"), "Widgets,W\xc3\x84RE\n"), "");
    assert_string_equal(checked(BY_TICKER("k = SUBSTRING(c, 1, 4)"), "Widgets,WIDGT\n"), "");
    assert_has(checked(BY_TICKER("k = c WHERE k IN ('ACME', 'WIDGT')"), "Acme,ACME\n"),
               "never equals a column of 4 characters");
}

TEST(long_identifiers_and_telephone_numbers_are_found_as_text)
{
    const char *line = "12345678901234567890123,+49301234,+5",
               *object = "{\"id\":18446744073709551617}";
    assert_string_equal(found(line, "SELECT * FROM e", line),
                        "12345678901234567890123,+49301234,5");
    assert_string_equal(found(object, "SELECT id FROM e", object), "18446744073709551617");
}

TEST(a_value_that_is_not_read_is_named_with_what_to_write)
{
    const char *sql =
        "CREATE INPUT e (t TIMESTAMP, x DOUBLE) FROM STREAM 'e' FORMAT JSON; SELECT STREAM * FROM e";
    assert_has(replayed(sql, "{\"t\":20260301}"), "TO_TIMESTAMP(milliseconds)");
    assert_has(replayed(sql, "{\"t\":\"01/03/2026\"}"), "CHAR_TO_TIMESTAMP");
    assert_has(replayed(sql, "{\"t\":\"-\"}"), "cannot hold -: if that means no value");
    assert_has(replayed(sql, "{\"x\":\"n/a\"}"), "NULLIF");
    assert_has(replayed(sql, "{\"x\":\"1,5\"}"), "a point and no commas");
}

TEST(a_timestamp_column_reads_numbers_since_1970)
{
    const char *sql =
        "CREATE INPUT e (t TIMESTAMP) FROM STREAM 'e' FORMAT JSON; SELECT STREAM * FROM e";
    static const char *const records[] = {"{\"t\":1772359230.25}", "{\"t\":1772359230250}",
                                          "{\"t\":\"1772359230250999\"}",
                                          "{\"t\":1772359230250999999}"};
    for (size_t i = 0; i < sizeof(records) / sizeof(records[0]); i++) {
        assert_string_equal(replayed(sql, records[i]), "2026-03-01 10:00:30.250");
    }
    assert_has(replayed_with(&(struct plan_given){.is_lenient = true}, sql, NULL,
                             bytes_of_string(records[1])),
               "COERCION");
}

TEST(a_mapping_names_one_element_or_all)
{
    const char *sql =
        "CREATE INPUT e (a INT MAPPING '$.l[1].x', b INT MAPPING '$.l[*].x', c INT MAPPING '$.m[0][1]') FROM STREAM 'e' FORMAT JSON; SELECT STREAM * FROM e";
    assert_string_equal(replayed(sql, "{\"l\":[{\"x\":1},{\"x\":2}],\"m\":[[3,4]]}"),
                        "2,1,4\n2,2,4");
    assert_string_equal(replayed(sql, "{\"l\":[],\"m\":7}"), "NULL,NULL,NULL");
    assert_has(replayed(sql, "{\"m\":[[3,"), "MALFORMED_RECORD");
}
