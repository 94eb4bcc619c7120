/* Arrays, maps and rows. Records and results are written with ` in place of double quotes. */
#include <stdio.h>

#include "tests/unit/lib/sql/task/replayed.h"

#define TABLE                                                                                      \
    "CREATE TABLE e (v INT, s STRING, a ARRAY<INT>, d ARRAY<DOUBLE>, m MAP<STRING, INT>, j JSON, " \
    "r ROW<p INT, q STRING>, l ARRAY<ROW<ts TIMESTAMP, b BYTES>>, t AS PROCTIME());"
#define HOURLY " FROM e GROUP BY TUMBLE(t, INTERVAL '1' HOUR)"

static void replace(char *text, char from, char to)
{
    while ((text = strchr(text, from)) != NULL) {
        *text = to;
    }
}

static const char *under(enum sql_rules rules, const char *query, const char *record)
{
    static char sql[1024], text[1024];
    (void)snprintf(sql, sizeof(sql), TABLE "SELECT %s%s", query,
                   strstr(query, "FROM ") ? "" : " FROM e");
    (void)snprintf(text, sizeof(text), "%s", record);
    replace(text, '`', '"');
    const char *result =
        replayed_with(&(struct plan_given){.rules = rules}, sql, NULL, bytes_of_string(text));
    (void)snprintf(text, sizeof(text), "%s", result);
    replace(text, '"', '`');
    return text;
}

static const char *selected(const char *query, const char *record)
{
    return under(SQL_RULES_NEWEST, query, record);
}

static void assert_values(const char *record, const char *const (*cases)[2], size_t count)
{
    size_t wrong = 0;
    for (size_t i = 0; i < count; i++) {
        const char *got = selected(cases[i][0], record);
        if (strcmp(got, cases[i][1]) != 0) {
            print_error("%s is %s, not %s\n", cases[i][0], got, cases[i][1]);
            wrong++;
        }
    }
    assert_int_equal(wrong, 0);
}

TEST(a_value_has_one_text_however_it_was_written)
{
    assert_string_equal(selected("a, d", "{`a`:[ 1, `2`,3.0,4e0,-0,null,`` ],`d`:[1.50,1e2]}"),
                        "[1,2,3,4,0,null,null],[1.5,100]");
    assert_string_equal(selected("r", "{`r`:{`Q`:`\\u0061\\/`,`card`:NaN,`p`:1}}{`r`:{}}{`r`:``}"),
                        "{`p`:1,`q`:`a/`}\n{`p`:null,`q`:null}\nNULL");
    assert_string_equal(selected("r", "{`r`:{`p`:1,`q`:`a`,`z`:`card`}}{`r`:{`p`:1}}"),
                        "{`p`:1,`q`:`a`}\n{`p`:1,`q`:null}");
    assert_string_equal(selected("r, r.p", "{`r`:{`p`:1,`P`:2,`q`:5}}"), "{`p`:1,`q`:`5`},1");
    assert_string_equal(selected("m", "{`m`:{`b`:1,`a`:2,`\\u0062`:3}}{`m`:[]}"),
                        "{`a`:2,`b`:3}\n{}");
    assert_string_equal(selected("l, l[1].b", "{`l`:[{`b`:`aGk=`,`ts`:1769940000}]}"),
                        "[{`ts`:`2026-02-01 10:00:00.000`,`b`:`aGk=`}],hi");
}

TEST(a_part_that_does_not_fit_is_an_error_of_its_row)
{
    assert_has(selected("r", "{`r`:`oops`}"), "column `r` has `oops` where ROW is declared");
    assert_has(selected("a", "{`a`:[1,2.5]}{`a`:[7]}"), "[7]\nCOERCION");
    assert_has(selected("l", "{`l`:[{`ts`:true}]}"), "true where TIMESTAMP is declared");
    assert_has(selected("a", "{`a`:[1,]}"), "MALFORMED_RECORD");
    assert_has(selected("CAST(s AS ARRAY<INT>)", "{`s`:`[1] x`}"), "converting to ARRAY<INTEGER>");
    assert_string_equal(selected("v", "{`v`:1,`r`:`oops`}"), "1");
}

TEST(equal_values_are_one_key)
{
    static const char *const cases[][2] = {
        {"COUNT(*)" HOURLY ", r, m, j", "2"},
        {"COUNT(DISTINCT r), COUNT(DISTINCT j)" HOURLY, "1,1"},
        {"DISTINCT m", "{`x`:1,`y`:2}"},
        {"x.v, y.v FROM e x JOIN e y ON x.a = y.d AND x.t BETWEEN y.t AND y.t + INTERVAL '1' SECOND",
         "9,10"},
        {"MAX(n) FROM (SELECT ARRAY_AGG(v) AS w" HOURLY ") CROSS JOIN UNNEST(w) AS u(n)", "9\n10"},
        {"ARRAY_AGG(s), ARRAY_AGG(s IGNORE NULLS), COLLECT_SET(r)[1].p + 1, (ARRAY_AGG(v) FILTER (WHERE v > 9))[1] + 1" HOURLY,
         "[`x`,null],[`x`],2,11"},
    };
    assert_values("{`v`:9,`s`:`x`,`a`:[1],`r`:{`p`:1,`q`:`z`},`m`:{`x`:1,`y`:2},`j`:{`a`:1,`b`:[]}}"
                  "{`v`:10,`d`:[1.0],`r`:{`q`: `z`,`p`:1},`m`:{`y`:2,`x`:1},`j`:{`b`:[ ],`a`:1.0}}",
                  cases, sizeof(cases) / sizeof(cases[0]));
}

TEST(expressions_keep_the_types_of_parts)
{
    static const char *const cases[][2] = {
        {"d = ARRAY[1, 2], d IN (ARRAY[3], ARRAY[1.00, 2]), j = d, s = d, a = d",
         "true,true,true,true,false"},
        {"a > ARRAY[9], d < ARRAY[1, 2, 0], r = ROW(1, 'z'), r < ROW(1, 'z ')",
         "true,true,true,true"},
        {"ROW(1, 'a', NULL), STRUCT(x := d)->x[2] + 1",
         "{`EXPR$0`:1,`EXPR$1`:`a`,`EXPR$2`:null},3"},
        {"CAST(ROW(1, d) AS ROW<x STRING, y ARRAY<DECIMAL(3,1)>>)", "{`x`:`1`,`y`:[1.0,2.0]}"},
        {"CAST(r AS ROW<q STRING>), TRY_CAST(r AS ROW<q INT>)", "{`q`:`z`},NULL"},
        {"MAP['b', 1, 'a', v, 'b', 3], MAP[1, 'x', 2, 'y'][2], MAP('k' := 1)",
         "{`a`:null,`b`:3},y,{`k`:1}"},
        {"ARRAY[1, 'a'], ARRAY[], ARRAY[1, 2, 3, 4, 5, 6, 7, 8, 9][9] + 1", "[1,`a`],[],10"},
        {"COALESCE(NULL, d, ARRAY[0])[1] + 1, IF(v > 0, a, ARRAY[])", "2,[]"},
        {"ARRAY_DISTINCT(a), ARRAY_REVERSE(a)", "[10,null,9],[10,9,null,10]"},
        {"ARRAY_SORT(a), ARRAY_SORT(a, FALSE)", "[null,9,10,10],[10,10,9,null]"},
        {"ARRAY_MIN(a), ARRAY_MAX(a) + 1, ARRAY_MAX(SPLIT('b,a', ',')), ELEMENT(ARRAY[4])",
         "9,11,b,4"},
        {"ARRAY_POSITION(a, 9), ARRAY_POSITION(a, 9.5), ARRAY_POSITION(a, v)", "3,0,NULL"},
        {"ARRAY_CONTAINS(a, v), ARRAY_CONTAINS(d, v), ARRAY_CONTAINS(ARRAY[r], ROW(1, 'z'))",
         "true,false,true"},
        {"ARRAY_REMOVE(a, 10), ARRAY_REMOVE(a, v)", "[null,9],[10,9,10]"},
        {"ARRAY_APPEND(d, v), ARRAY_PREPEND(j, 0), ARRAY_CONCAT(d, NULL)",
         "[1,2,null],[0,1,2],NULL"},
        {"ARRAY_UNION(a, d), ARRAY_EXCEPT(a, ARRAY[9]), ARRAY_INTERSECT(a, ARRAY[1, 10])",
         "[10,null,9,1,2],[10,null],[10]"},
        {"ARRAY_SLICE(a, 2, 3), ARRAY_SLICE(a, -2), ARRAY_SLICE(a, 7)", "[null,9],[9,10],[]"},
        {"ARRAY_JOIN(a, '-'), ARRAY_JOIN(a, '-', '?')", "10-9-10,10-?-9-10"},
        {"MAP_KEYS(m), MAP_VALUES(m), MAP_ENTRIES(m)[1]", "[`x`,`y`],[1,2],{`key`:`x`,`value`:1}"},
        {"MAP_UNION(m, MAP['x', 5]), MAP_KEYS(MAP_FROM_ARRAYS(d, d))", "{`x`:5,`y`:2},[1,2]"},
        {"k, n + 1 FROM e CROSS JOIN UNNEST(m) AS u(k, n)", "x,2\ny,3"},
        {"x[1] + 1 FROM (SELECT a AS x FROM e UNION ALL SELECT ARRAY[10.0] FROM e)", "11.0\n11.0"},
    };
    assert_values(
        "{`a`:[10,null,9,10],`d`:[1.0, 2],`j`:[1, 2],`s`:`[1, 2]`,`m`:{`y`:2,`x`:1},`r`:{`p`:1,`q`:`z`}}",
        cases, sizeof(cases) / sizeof(cases[0]));
}

TEST(what_has_no_meaning_is_rejected)
{
    assert_has(selected("MAX(a)" HOURLY, "{}"), "ARRAY<INTEGER> cannot be sorted");
    assert_has(selected("v FROM e QUALIFY ROW_NUMBER() OVER (ORDER BY a) = 1", "{}"),
               "cannot be sorted");
    assert_has(selected("CAST(a AS ROW<x INT>)", "{}"), "cannot be converted to ROW<x INTEGER>");
    assert_has(selected("CAST(ROW(1, 2) AS ROW<x INT>)", "{}"), "cannot be converted");
    assert_has(selected("ARRAY_SORT(m)", "{}"), "needs an array, not MAP<VARCHAR, INTEGER>");
    assert_has(selected("ARRAY_APPEND(a, 'x')", "{}"), "no common type");
    assert_has(selected("MAP['a', 1, 'b']", "{}"), "a value is missing");
    assert_has(selected("MAP[s, 1]", "{}"), "INVALID_ARGUMENT");
    assert_has(selected("ELEMENT(a)", "{`a`:[1,2]}"), "ELEMENT('[1,2]')");
}

TEST(a_list_may_be_as_long_as_a_record)
{
    const char *query = "CARDINALITY(ARRAY_AGG(REPEAT('x', v)))" HOURLY;
    assert_string_equal(selected(query, "{`v`:60000}{`v`:60000}"), "2");
    assert_has(selected(query, "{`v`:6000000}{`v`:6000000}"), "the limit of 10 MiB");
    assert_has(under(SQL_RULES_1, query, "{`v`:60000}{`v`:60000}"), "OVERFLOW");
}

TEST(the_first_rules_keep_the_text_of_the_producer)
{
    assert_string_equal(under(SQL_RULES_1, "a, a = ARRAY[1, 2], r", "{`a`:[1, 2],`r`:`oops`}"),
                        "[1, 2],false,`oops`");
    assert_has(under(SQL_RULES_1, "v", "{`v`:1,`other`:NaN}"), "MALFORMED_RECORD");
    assert_has(under(SQL_RULES_1, "v", "{`v`:``}"), "COERCION");
}

static bool warns(const char *sql, const char *words)
{
    struct plan *plan = plan_new(bytes_of_string(sql), NULL, &(struct sql_errors){0});
    bool found = false;
    assert_non_null(plan);
    for (size_t i = 0; i < plan->warnings.count; i++) {
        found |= strstr(plan->warnings.list[i].text, words) != NULL;
    }
    plan_free(plan);
    return found;
}

TEST(one_name_for_a_row_of_one_field_is_that_field)
{
#define ONE_FIELD "CREATE TABLE e (l ARRAY<ROW<x INT>>); SELECT i.x FROM e, UNNEST(l) AS i"
#define TAKEN(what) \
    "CREATE TABLE e (l ARRAY<ROW<x STRING>>); SELECT " what " FROM e, UNNEST(l) AS i(r)"
    const char *record = "{\"l\":[{\"x\":\"7\"}]}";
    assert_string_equal(replayed(ONE_FIELD "(x) WHERE x + 1 = 8", record), "7");
    assert_string_equal(replayed(TAKEN("r"), record), "7");
    assert_string_equal(replayed_with(&(struct plan_given){.rules = SQL_RULES_2}, TAKEN("r"), NULL,
                                      bytes_of_string(record)),
                        "{\"x\":\"7\"}");
    assert_string_equal(replayed_with(&(struct plan_given){.rules = SQL_RULES_2}, TAKEN("r.x"),
                                      NULL, bytes_of_string(record)),
                        "7");
    assert_string_equal(replayed(ONE_FIELD, "{\"l\":[{\"x\":7}]}"), "7");
}

TEST(nested_bytes_in_an_output_have_a_warning)
{
    assert_true(warns(TABLE "CREATE STREAM o WITH ('stream' = 'o') AS SELECT l FROM e", "inside"));
    assert_false(
        warns(TABLE "CREATE STREAM o WITH ('stream' = 'o') AS SELECT r, l[1].b FROM e", "inside"));
}
