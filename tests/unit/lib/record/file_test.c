/* Files as people and programs write them: the right rows, or the line and the cause. */
#include "lib/record/file/file.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "lib/gzip/gzip.h"
#include "tests/support/test.h"

static char notes[4096];

static void keep_note(void *context, const char *text)
{
    (void)context;
    (void)snprintf(notes + strlen(notes), sizeof(notes) - strlen(notes), "%s\n", text);
}

/* Rows with ' for ", bad rows as <line: why>, and a failure as !<line: why>. */
static void read_in_pieces(struct file_options options, struct bytes file, size_t piece, FILE *out)
{
    options.note = keep_note;
    struct file_reader *reader = file_reader_new(&options);
    struct file_row row;
    notes[0] = '\0';
    size_t at = 0;
    for (enum file_event event = FILE_ROW; event != FILE_END && event != FILE_FAILED;) {
        event = file_next(reader, &row);
        for (size_t i = 0; event == FILE_ROW && i < row.data.size; i++) {
            (void)fputc(row.data.data[i] == '"' ? '\'' : row.data.data[i], out);
        }
        at = event == FILE_REWIND ? 0 : at;
        if (event == FILE_NEEDS_INPUT) {
            size_t size = min_u64(piece, file.size - at);
            file_feed(reader, bytes_of(file.data + at, size));
            at += size;
        } else if (event == FILE_BAD_ROW || event == FILE_FAILED) {
            (void)fprintf(out, "%s<%d: %s>", event == FILE_FAILED ? "!" : "", (int)row.line,
                          row.error.text);
        }
    }
    file_reader_free(reader);
}

/* Whole and byte by byte, plain and gzip. */
static void assert_file(struct file_options options, struct bytes file, const char *expected)
{
    AUTO(buf_release) struct buf packed = {0};
    assert_int_equal(gzip_pack(file, &packed), STATUS_OK);
    for (int way = 0; way < (gzip_is_packed(file) ? 2 : 4); way++) {
        char text[1024] = "";
        FILE *out = fmemopen(text, sizeof(text), "w");
        read_in_pieces(options, way < 2 ? file : buf_bytes(&packed), way % 2 ? 1 : SIZE_MAX, out);
        (void)fclose(out);
        assert_string_equal(text, expected);
    }
}

#define assert_with(option, file, rows) \
    assert_file((struct file_options){option}, bytes_of(file, sizeof(file) - 1), rows)
#define assert_rows(file, rows) assert_with(0, file, rows)
#define TWO                     "{'k':'a','n':1}{'k':'b','n':2}"

TEST(delimiters_and_line_ends_are_detected)
{
    assert_rows("k,n\na,1\nb,2", TWO);
    assert_rows("\xef\xbb\xbfk;n\r\na;1\r\n\r\nb;2\r\n;\r\n", TWO);
    assert_rows("k\tn\ra\t1\rb\t2\r", TWO);
    assert_rows("\"k\"|\"n\"|\n\"a\"|\"1\"|\nb| 2 |\n", TWO);
    assert_rows("sep=:\nk:n\na:1\nb:2\n", TWO);
    assert_rows("k,n\na,1\nk,n\nb,2\n", TWO);
    assert_rows("k\tn\n\"x\" y\t1\n", "{'k':'\\'x\\' y','n':1}");
    assert_rows("k\na\nb\n", "{'k':'a'}{'k':'b'}");
    assert_rows("", "");
    assert_rows("n, k\n1, a\n", "{'n':1,'k':'a'}");
    assert_rows("k,n\n", "");
}

TEST(stray_quotes_join_no_tab_separated_rows)
{
    assert_rows("n\tk\n1\t\"a\n2\tb\n3\tc\"\n",
                "{'n':1,'k':'\\'a'}{'n':2,'k':'b'}{'n':3,'k':'c\\''}");
    assert_rows("n\tk\n1\t\"a\nb\"\n", "{'n':1,'k':'a\\nb'}");
}

TEST(titles_are_skipped)
{
    assert_rows("Report\nk,n\na,1\nb,2\n", TWO);
    assert_non_null(strstr(notes, "line 2 is the header"));
    assert_rows("Report;\n;\nk;n\na;1\nb;2\n", TWO);
    assert_rows("Sales, March\n\nk,n\na,1\nb,2\n", TWO);
    assert_rows("Sales, March\nk,n\na,1\nb,2\n", TWO);
    assert_rows("# one\n# two, three\nk,n\na,1\nb,2\n", TWO);
    assert_with(.header_line = 2, "x,y\nk,n\na,1\nb,2\n", TWO);
}

TEST(a_row_is_not_taken_for_the_header)
{
    assert_rows(
        "a,1\nb,2\n",
        "!<1: found no header with the names of the columns: give --header NAME,NAME,... or --header LINE>");
    assert_with(.names = "k,n", "a;1\nb;2\n", TWO);
    assert_rows("k,2020,2021\na,1,2\n", "{'k':'a','2020':1,'2021':2}");
    assert_rows(",k,K,\"x\ny\"\n0,a,b,c\n", "{'column_1':0,'k':'a','K_3':'b','x y':'c'}");
}

TEST(a_column_has_one_type)
{
    assert_rows("a,b,c,d\n1,12,TRUE,NA\n.50,007,NA,DE\n",
                "{'a':1.0,'b':'12','c':true,'d':'NA'}{'a':0.50,'b':'007','c':null,'d':'DE'}");
    assert_rows("a;b\n1.234,5;1.000\n", "{'a':1234.5,'b':1000}");
    assert_rows("code,change\n+2,+2\n+49,-3\n",
                "{'code':'+2','change':2}{'code':'+49','change':-3}");
    assert_rows("a,b\n\"1,234,567\",+49301234\n", "{'a':1234567,'b':'+49301234'}");
    assert_rows("a,b\n01/02/2026,1.2.2026\n02/13/2026 1:05 PM,\n",
                "{'a':'2026-01-02T00:00:00','b':'2026-02-01'}{'a':'2026-02-13T13:05:00','b':null}");
}

TEST(ambiguous_values_stay_text)
{
    assert_rows("a;b;c\n1,234;01/02/2026;192.168.100.200\n",
                "{'a':'1,234','b':'01/02/2026','c':'192.168.100.200'}");
    assert_non_null(strstr(notes, "the day or the month"));
    assert_rows("w\nkg\n1\n2\n3\n4\n", "{'w':'kg'}{'w':'1'}{'w':'2'}{'w':'3'}{'w':'4'}");
    assert_non_null(strstr(notes, "because of line 2"));
}

TEST(a_bad_row_names_its_line_and_hides_no_other)
{
    assert_rows("# x\n{\"a\":1}", "<1: invalid JSON at byte 1 of the row>{'a':1}");
    assert_rows(
        "k,n\n\"x\ny\",0\nc\nd,1,2\n\"e,3\na,1\nb,2\n",
        "{'k':'x\\ny','n':0}<4: the row has 1 field instead of 2><5: the row has 3 fields instead of 2><6: field 1 has no closing quote>" TWO);
    assert_rows(
        "{\"a\":1}\n{\"a\":\n7\n{\"a\":2}",
        "{'a':1}<2: invalid JSON: the row is cut off><3: the row is not a JSON object>{'a':2}");
    assert_rows(
        "[\n{\"a\":x},\n3,\n{\"a\":2}",
        "<2: invalid JSON at byte 6 of the row><3: the row is not a JSON object>{'a':2}!<4: invalid JSON: a closing bracket is missing>");
}

TEST(json_becomes_one_line_for_each_row)
{
    assert_rows("[\r\n {\n \"k\": \"a\",\n \"n\": 1\n },{\"k\":\"b\",\"n\":2}]\n[]", TWO);
    assert_rows("{\n\"k\": \"a \\\" \\\\\" }", "{'k':'a \\' \\\\'}");
    assert_with(.row_path = "d.r",
                "{\"x\":[1],\"d\":{\"r\":[{\"a\":1}],\"y\":\"]\"}} {\"d\":{\"r\":[{}]}}",
                "{'a':1}{}");
    assert_with(.row_path = "r", "{\"x\":[]}", "!<1: there is no array at r>");
}

TEST(the_array_that_has_the_rows_is_named)
{
#define WRAPPED "{\"d\":{\"a.b\":[{\"k\":1},{\"k\":2}]}}\n"
#define WHOLE   "{'d':{'a.b':[{'k':1},{'k':2}]}}"
#define ADVICE  ": --row-path 'd.\"a.b\"' makes a row of each element"
    assert_rows(WRAPPED, WHOLE);
    assert_string_equal(notes, "the file is one object" ADVICE "\n");
    assert_with(.row_path = "d", WRAPPED, "!<1: there is no array at d" ADVICE ">");
    assert_with(.row_path = "d.\"a.b\"", WRAPPED, "{'k':1}{'k':2}");
    assert_rows(WRAPPED WRAPPED, WHOLE WHOLE);
    assert_string_equal(notes, "");
}

#define NOT_UTF8(line) \
    "!<" #line         \
    ": the text is not UTF-8: give its encoding, such as --encoding windows-1252 or --encoding utf-16le>"

TEST(a_mark_or_the_caller_names_the_encoding)
{
    assert_rows("\xff\xfek\0\n\0\xe4\0\x3d\xd8\x00\xde", "{'k':'ä😀'}");
    assert_rows("\xfe\xff\0k\0\n\0\xe4", "{'k':'ä'}");
    assert_rows("\xff\xfe\0\0k\0\0\0\n\0\0\0\xe4\0\0\0", "{'k':'ä'}");
    assert_with(.encoding = "windows-1250", "k\n\xa3\xf3\x64\x9f\n", "{'k':'Łódź'}");
    assert_with(.encoding = "windows-1250", "\xef\xbb\xbfk\nŁódź\n", "{'k':'Łódź'}");
    assert_with(.encoding = "utf-16be", "\0{\0\"\0k\0\"\0:\0001\0}", "{'k':1}");
    assert_with(.encoding = "cp932", "{\"k\":\"\x95\x5c\"}",
                "{'k':'表'}"); /* ends like a backslash */
    assert_with(.encoding = "windows-1258", "k\nHa", "{'k':'Ha'}");
}

TEST(no_encoding_is_guessed)
{
    assert_rows("k,n\na,1\nb,2\nK\xf6ln,3\nc,4\n", TWO NOT_UTF8(4));
    assert_rows("k,n\nK\xf6ln,3\n", NOT_UTF8(2));
    assert_rows("k,n\na,1\nb,2\nK\xc3", TWO NOT_UTF8(4));
    assert_rows("k\0\n\0a\0", NOT_UTF8(1));
    assert_rows("\x38\x04\n\0\x3c\x04", NOT_UTF8(2));
    assert_with(.encoding = "windows-1252", "k,n\na,1\nb,2\n\x81,3\n",
                TWO "!<4: the text is not windows-1252, which --encoding says>");
    assert_rows("\xff\xfek\0\n\0\x3d\xd8",
                "!<2: the text is not UTF-16LE, which its byte order mark says>");
}

TEST(a_file_that_can_be_read_twice_is_refused_before_its_first_row)
{
    assert_with(.can_rewind = true, "k,n\r\na,1\r\nK\xf6ln,3\r\n", NOT_UTF8(3));
    assert_with(.can_rewind = true, "{\"k\":1}\r\n{\"k\":2}\r\n{\"k\":\"\xf6\"}\r\n", NOT_UTF8(3));
    assert_with(.can_rewind = true, "{\"k\":1}\r\n{\"k\":2}\r\n", "{'k':1}{'k':2}");
}

TEST(a_gzip_file_that_is_cut_off_gives_no_half_row)
{
    AUTO(buf_release) struct buf packed = {0};
    assert_int_equal(gzip_pack(bytes_of_string("k,n\na,1\nb,2\nc,3"), &packed), STATUS_OK);
    assert_file((struct file_options){0}, bytes_of(packed.data, packed.size - 8),
                TWO "!<4: the gzip data is cut off>");
}
