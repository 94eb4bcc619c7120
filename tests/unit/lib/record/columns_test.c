#include "lib/record/columns.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "tests/support/test.h"

TEST(columns_of_a_create_table_are_understood)
{
    AUTO(columns_release) struct columns columns = {0};
    char type[COLUMN_TYPE_BYTES];
    assert_int_equal(
        columns_parse("`TimeStamp` bigint COMMENT 'it\\'s, really', \"createdAt\" DATE,\r\n"
                      "  price DECIMAL( 10 , 2 ), n integer, c char(2), d double precision,\n"
                      "  detail struct<\n `detail-type` : string COMMENT 'a > b',\n"
                      "  Items:array < map<string, struct<x int>> > >",
                      &columns, NULL),
        STATUS_OK);
    assert_int_equal(columns.count, 7);
    assert_int_equal(columns.total, 14);
    assert_string_equal(columns.column[0].name, "timestamp");
    assert_string_equal(columns.column[0].database_name, "TimeStamp");
    assert_string_equal(columns.column[1].name, "createdAt");
    assert_string_equal(column_type_text(&columns.column[2], type), "decimal(10,2)");
    assert_string_equal(column_type_text(&columns.column[4], type), "varchar(2)");
    assert_string_equal(columns.all[8]->name, "detail-type");
    assert_string_equal((const char *)columns.all[13]->path.data, "detail.items.x");
    assert_ptr_equal(columns.all[13]->parent, columns.all[12]);
}

TEST(top_level_names_of_stored_definitions_keep_their_meaning)
{
    AUTO(columns_release) struct columns columns = {0};
    assert_int_equal(
        columns_parse("a.b int, aws:Id int, <x> int, it's int, Ü int, ü int", &columns, NULL),
        STATUS_OK);
    assert_string_equal(columns.column[1].name, "aws:id");
    assert_string_equal(columns.column[2].name, "<x>");
    assert_ptr_equal(column_find(columns.all[0], bytes_of_string("Ü")), &columns.column[4]);
    assert_ptr_equal(column_find(columns.all[0], bytes_of_string("ü")), &columns.column[5]);
}

TEST(members_are_found_whatever_their_case)
{
    AUTO(columns_release) struct columns columns = {0};
    static const char *const members[] = {"üNIT", "цена", "ŁÓDŹ", "ΟΔΟΣ"};
    assert_int_equal(columns_parse("Ünit int, Цена int, łódź int, οδος int", &columns, NULL),
                     STATUS_OK);
    for (size_t i = 0; i < 4; i++) {
        assert_ptr_equal(column_find(columns.all[0], bytes_of_string(members[i])),
                         &columns.column[i]);
    }
    assert_null(column_find(columns.all[0], bytes_of_string("unit")));
    assert_null(column_find(columns.all[0], bytes_of_string("\xc3")));
}

TEST(a_mistake_is_named_with_its_column)
{
    static const char *const cases[][2] = {
        {"a decimal(39,2)", "column a: decimal(P,S) has 1 to 38"},
        {"a decimal(4,5)", "column a: decimal(P,S)"},
        {"a varchar(0)", "column a: the length"},
        {"a timestamp(9)", "timestamp(3) or timestamp(6)"},
        {"a struct<b:blob>", "column a.b: blob is not a type"},
        {"a struct<b:int,B:int>", "column a.b is defined twice"},
        {"a struct<>", "the name of a field is expected at '>'"},
        {"a array<int", "'>' is expected at the end"},
        {"a array", "'<' is expected"},
        {"a map<string>", "a comma is expected"},
        {"a map<array<int>,int>", "the key of a map"},
        {"a int not null", "a comma is expected at 'not null'"},
        {"a int comment 'x", "a comment in quotes"},
        {"\"\" int", "NAME TYPE"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct error error = {0};
        if (columns_parse(cases[i][0], NULL, &error) != STATUS_INVALID ||
            strstr(error.text, cases[i][1]) == NULL) {
            fail_msg("%s: %s", cases[i][0], error.text);
        }
    }
}

TEST(types_nest_up_to_their_limit)
{
    for (int depth = COLUMN_DEPTH_MAX; depth <= COLUMN_DEPTH_MAX + 1; depth++) {
        char text[256] = "a ";
        size_t size = 2;
        for (int i = 1; i < depth; i++) {
            size += (size_t)snprintf(text + size, sizeof(text) - size, "array<");
        }
        (void)snprintf(text + size, sizeof(text) - size, "int%.*s", depth - 1,
                       ">>>>>>>>>>>>>>>>>>>>");
        assert_int_equal(columns_parse(text, NULL, NULL),
                         depth == COLUMN_DEPTH_MAX ? STATUS_OK : STATUS_INVALID);
    }
}
