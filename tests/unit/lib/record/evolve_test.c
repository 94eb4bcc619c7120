#include "lib/record/evolve.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "lib/record/debezium.h"
#include "tests/support/test.h"

/* Texts have ' for ". */
static char *with_quotes(const char *quoted)
{
    char *text = strdup(quoted);
    assert_non_null(text);
    for (char *at = strchr(text, '\''); at != NULL; at = strchr(at, '\'')) {
        *at = '"';
    }
    return text;
}

struct trial {
    struct columns before;
    struct bytes key;
    struct evolution evolution;
};

static void trial_release(struct trial *t)
{
    columns_release(&t->before);
    evolution_release(&t->evolution);
}

/* A column `key` is the unique key. */
static void trial_begin(struct trial *t, enum evolve_target target, const char *columns)
{
    AUTO(free_pointer) char *text = with_quotes(columns);
    t->key = bytes_of_string("key");
    t->evolution.rules = (struct evolve_rules){.target = target,
                                               .options.evolves = true,
                                               .keys = &t->key,
                                               .key_count = strncmp(columns, "key ", 4) == 0};
    t->evolution.columns = &t->before;
    if (text[0] != '\0') {
        assert_int_equal(columns_parse_with(text, &t->evolution.rules.options, &t->before, NULL),
                         STATUS_OK);
    }
}

static void assert_columns(const struct trial *t, const char *expected)
{
    AUTO(free_pointer) char *text = with_quotes(expected);
    assert_string_equal(t->evolution.changes > 0 ? (const char *)t->evolution.text.data : "", text);
}

/* Returns how many rows the new columns reject, plus how many values they drop. "": they stay. */
static uint64_t evolve_by(enum evolve_target target, const char *columns, const char *records,
                          const char *expected)
{
    AUTO(trial_release) struct trial t = {0};
    AUTO(free_pointer) char *text = with_quotes(records);
    struct bytes rest = bytes_of_string(text);
    trial_begin(&t, target, columns);
    assert_int_equal(evolution_see(&t.evolution, rest), STATUS_OK);
    assert_int_equal(evolution_settle(&t.evolution), STATUS_OK);
    if (expected != NULL) {
        assert_columns(&t, expected);
    }
    struct unmatched dropped = {0};
    const bool is_key[COLUMNS_MAX] = {true};
    AUTO(row_reader_release)
    struct row_reader reader = {.columns = t.evolution.columns,
                                .unmatched = &dropped,
                                .keeps_nested = target == EVOLVE_DATABASE,
                                .is_key = t.evolution.rules.key_count > 0 ? is_key : NULL};
    uint64_t rejected = 0;
    struct row row;
    for (enum status status; (status = row_read(&reader, &rest, &row, NULL)) != STATUS_NOT_FOUND;) {
        rejected += status != STATUS_OK;
    }
    return rejected + unmatched_total(&dropped);
}

static void assert_evolves(const char *columns, const char *records, const char *expected)
{
    assert_int_equal(evolve_by(EVOLVE_TABLE, columns, records, expected), 0);
}

TEST(new_members_become_columns_at_any_depth)
{
    assert_evolves(
        "id bigint, `a B` struct<'X':int>, items array<struct<n:int>>",
        "{'id':1,'note':'x','a b':{'y':[1.5]},'items':[{'n':1},{'at':'2026-02-01'}],'o':{'p':true}}",
        "id bigint, `a B` struct<'X':int,y:array<double>>, items array<struct<n:int,at:date>>, note string, o struct<p:boolean>");
    assert_evolves("m map<string,struct<a:int>>", "{'m':{'k':{'b':1}}}",
                   "m map<string,struct<a:int,b:double>>");
}

TEST(a_member_waits_for_a_value_that_shows_its_type)
{
    assert_evolves("id bigint", "{'id':1,'a':null,'b':[],'c':{ }}", "");
    assert_evolves("id bigint", "{'id':1,'o':{'p':null,'q':{'r':[],'s':{}},'t':null}}", "");
    assert_evolves("id bigint", "{'o':{'p':null,'q':1},'l':[{'a':null,'b':true}]}",
                   "id bigint, o struct<q:double>, l array<struct<b:boolean>>");
}

static void assert_sampled(struct evolve_sample sample, const char *records, const char *expected)
{
    AUTO(trial_release) struct trial t = {0};
    AUTO(free_pointer) char *text = with_quotes(records);
    sample.values = infer_new();
    assert_int_equal(infer_add(sample.values, bytes_of_string(text)), STATUS_OK);
    trial_begin(&t, EVOLVE_TABLE, "");
    assert_int_equal(evolution_take_sample(&t.evolution, &sample), STATUS_OK);
    infer_free(sample.values);
    assert_columns(&t, expected);
}

TEST(a_new_table_waits_for_such_a_value_too)
{
    const char *record = "{'id':1,'a':null,'day':null,'d':[],'o':{'p':null,'q':1}}";
    const struct evolve_sample evolving = {.unique_keys = "id", .partition_by = "bucket(2, Day)"};
    assert_sampled(evolving, record, "id bigint, day string, o struct<q:double>");
    assert_sampled(evolving, "{'a':null}", "a string");
    assert_sampled((struct evolve_sample){0}, record,
                   "id bigint, a string, day string, d array<string>, o struct<p:string,q:double>");
}

TEST(a_value_that_outgrows_its_type_is_kept)
{
    assert_evolves("n int, d decimal(4,2)", "{'n':3000000000,'d':100.5}",
                   "n bigint, d decimal(38,2)");
    assert_evolves("price bigint", "{'price':10.5}{'price':'free'}{'price':[1]}",
                   "price bigint, price__double double, price__string string");
    assert_evolves(
        "d decimal(4,2), x double, day date",
        "{'d':1.125,'x':9007199254740993,'day':'2026-02-01T10:00Z'}",
        "d decimal(4,2), x double, day date, d__decimal decimal(38,18), x__decimal decimal(38,18), day__timestamp timestamp");
    assert_evolves(
        "zip bigint, s struct<n:bigint>, l array<bigint>",
        "{'zip':'01234','s':{'n':0.5},'l':[0.5]}{'s':7}",
        "zip bigint, s struct<n:bigint,n__double:double>, l array<bigint>, zip__string string, s__string string, l__string string");
    assert_evolves(
        "x double",
        "{'x':1.500000000000000000e+00}{'x':0.30000000000000004}{'x':100000000000000000000}", "");
    assert_evolves("price bigint, price__double double", "{'price':10.5}", "");
}

TEST(text_stays_text_unless_a_number_gives_it_back)
{
    static const char *const records[] = {"{'n':'+49'}", "{'n':'1e3'}", "{'n':'-007'}",
                                          "{'n':'.5'}",  "{'n':'5.'}",  "{'n':' 5'}",
                                          "{'n':'-0'}",  "{'n':'1.10'}"};
    for (size_t i = 0; i < sizeof(records) / sizeof(records[0]); i++) {
        assert_evolves("n bigint", records[i], "n bigint, n__string string");
        assert_evolves("n double", records[i], "n double, n__string string");
        assert_int_equal(evolve_by(EVOLVE_DATABASE, "n int", records[i], "n int, n__string string"),
                         0);
    }
    assert_evolves("l array<bigint>", "{'l':['+49']}", "l array<bigint>, l__string string");
    assert_evolves("n bigint, x double, d decimal(4,2)",
                   "{'n':'-49','x':'0.5','d':'1.10'}{'n':1e3,'x':1.10}{'n':'0','x':'NaN','d':''}",
                   "");
}

TEST(a_list_does_not_fill_an_inferred_struct)
{
    assert_evolves("s struct<a:string>", "{'s':['x']}{'s':[]}",
                   "s struct<a:string>, s__string string");
}

TEST(no_two_columns_of_a_table_have_one_path)
{
    assert_int_equal(evolve_by(EVOLVE_TABLE, "a struct<b:int>, `c.d` int",
                               "{'a.b':1,'a.x':1,'c':{'d':1},'e':{'f':1},'e.f':1}",
                               "a struct<b:int>, `c.d` int, `a.x` double, e struct<f:double>"),
                     3);
}

static unsigned pick(unsigned *seed, unsigned count)
{
    *seed = *seed * 1103515245 + 12345;
    return (*seed >> 16) % count;
}

static char *write_random_object(char *at, unsigned *seed, unsigned depth);

/* NOLINTBEGIN(misc-no-recursion): three deep */
static char *write_random_value(char *at, unsigned *seed, unsigned depth)
{
    static const char *const values[] = {"null",
                                         "true",
                                         "1",
                                         "-3000000000",
                                         "0.5",
                                         "1e300",
                                         "NaN",
                                         "9007199254740993",
                                         "0.12345678901234567890123",
                                         "123456789012345678901234567890123456789012",
                                         "''",
                                         "'x'",
                                         "'007'",
                                         "'2026-02-01'",
                                         "'2026-02-01T10:00Z'",
                                         "[]",
                                         "{}"};
    unsigned kind = depth < 3 ? pick(seed, 6) : 2;
    if (kind == 1) {
        at = write_random_value(stpcpy(at, "["), seed, depth + 1);
        return stpcpy(write_random_value(stpcpy(at, ","), seed, depth + 1), "]");
    }
    return kind == 0 ? write_random_object(at, seed, depth + 1)
                     : stpcpy(at, values[pick(seed, sizeof(values) / sizeof(values[0]))]);
}

static char *write_random_object(char *at, unsigned *seed, unsigned depth)
{
    static const char *const names[] = {"'a':", "'B':", "'c `':", "'d':", "'e':", "'f':"};
    unsigned first = pick(seed, 5);
    at = write_random_value(stpcpy(stpcpy(at, "{"), names[first]), seed, depth);
    at = write_random_value(stpcpy(stpcpy(at, ","), names[first + 1]), seed, depth);
    return stpcpy(at, "}");
}
/* NOLINTEND(misc-no-recursion) */

TEST(after_one_step_the_columns_take_any_records)
{
    for (unsigned run = 0, seed = 1; run < 300; run++) {
        static char columns[32768];
        (void)snprintf(columns, sizeof(columns), "id bigint");
        for (int step = 0; step < 8; step++) {
            AUTO(trial_release) struct trial t = {0};
            char records[8192], *at = records;
            for (int i = 0; i < 3; i++) {
                at = write_random_object(at, &seed, 0);
            }
            enum evolve_target target = run % 2 == 0 ? EVOLVE_TABLE : EVOLVE_FILES;
            if (evolve_by(target, columns, records, NULL) != 0) {
                fail_msg("%s does not take %s", columns, records);
            }
            AUTO(free_pointer) char *text = with_quotes(records);
            trial_begin(&t, target, columns);
            assert_int_equal(evolution_see(&t.evolution, bytes_of_string(text)), STATUS_OK);
            assert_int_equal(evolution_settle(&t.evolution), STATUS_OK);
            if (t.evolution.changes > 0) {
                (void)snprintf(columns, sizeof(columns), "%s", (const char *)t.evolution.text.data);
            }
        }
    }
}

TEST(a_sibling_has_only_what_its_column_cannot_take)
{
    AUTO(trial_release) struct trial t = {0};
    trial_begin(&t, EVOLVE_TABLE, "p bigint, p__string string, p__double double");
    AUTO(row_reader_release) struct row_reader reader = {.columns = &t.before};
    struct bytes records = bytes_of_string("{\"p\":1}{\"p\":\"x\"}{\"p\":1.5}");
    for (size_t i = 0; i < 3; i++) {
        struct row row;
        assert_int_equal(row_read(&reader, &records, &row, NULL), STATUS_OK);
        for (size_t k = 0; k < 3; k++) {
            assert_int_equal(row.cells[k].is_set, k == i);
        }
    }
}

TEST(a_key_is_widened_and_has_no_sibling)
{
    assert_evolves("key int", "{'key':3000000000,'__deleted':true,'x':1}", "key bigint");
    assert_int_equal(evolve_by(EVOLVE_TABLE, "key bigint", "{'key':'a'}", ""), 1);
    assert_int_equal(evolve_by(EVOLVE_DATABASE, "key bigint", "{'key':'a'}", "key string"), 0);
}

TEST(each_kind_of_destination_widens_as_it_can)
{
    assert_int_equal(evolve_by(EVOLVE_FILES, "id bigint", "{'n':1,'big':9007199254740993}",
                               "id bigint, n double, big bigint"),
                     0);
    assert_int_equal(evolve_by(EVOLVE_DATABASE, "a bigint, b bigint, c date, d date",
                               "{'a':0.5,'b':'x','c':'2026-02-01T10:00Z','d':'infinity'}",
                               "a double, b bigint, c timestamp, d string, b__string string"),
                     0);
}

TEST(what_is_no_row_adds_no_column)
{
    assert_int_equal(evolve_by(EVOLVE_TABLE, "id bigint",
                               "{'new':1,'id':'\\ud800'}\n{'other':1,\n[1]",
                               "id bigint, new double"),
                     2);
}

TEST(the_columns_are_bounded)
{
    enum { NAMES = EVOLVE_COLUMNS_MAX + 200 };
    static char top[NAMES * 16] = "{'id':0.5}", nested[NAMES * 24];
    for (size_t i = 0; i < NAMES; i++) {
        (void)snprintf(top + strlen(top), 16, "{'k%zu':1}", i);
        (void)snprintf(nested + strlen(nested), 24, "{'s':{'k%zu':1}}", i);
    }
    assert_int_equal(evolve_by(EVOLVE_TABLE, "id bigint", top, NULL),
                     NAMES - (EVOLVE_COLUMNS_MAX - 2));
    assert_int_equal(evolve_by(EVOLVE_TABLE, "s struct<a:int>", nested, NULL),
                     NAMES - (EVOLVE_FIELDS_MAX - 1));
}

TEST(declared_types_widen_a_table_or_conflict_with_it)
{
    AUTO(trial_release) struct trial t = {0};
    AUTO(columns_release) struct columns declared = {0};
    trial_begin(&t, EVOLVE_TABLE,
                "a int, b bigint, c decimal(5,2), s struct<x:float>, gone string, o struct<x:int>");
    assert_int_equal(
        columns_parse(
            "new date, A bigint, b double, c decimal(9,2), s struct<y:int,x:double>, o array<int>",
            &declared, NULL),
        STATUS_OK);
    assert_int_equal(evolution_declare(&t.evolution, &declared), STATUS_OK);
    assert_columns(
        &t,
        "a bigint, b bigint, c decimal(9,2), s struct<x:double,y:int>, gone string, o struct<x:int>, new date");
    assert_string_equal(t.evolution.conflict.text, "column b cannot change from bigint to double");
}

TEST(a_source_states_types_before_values_do)
{
    AUTO(trial_release) struct trial t = {0};
    AUTO(json_release) struct json row = {0};
    AUTO(buf_release) struct buf schemas = {0};
    AUTO(free_pointer)
    char *event = with_quotes(
        "{'schema':{'fields':[{'field':'after','fields':[{'field':'id','type':'int32'},"
        "{'field':'total','type':'bytes','name':'a.Decimal','parameters':{'scale':'4','connect.decimal.precision':'20'}},"
        "{'field':'any','type':'struct','name':'a.VariableScaleDecimal'},{'field':'at','type':'int64','name':'a.MicroTimestamp'},"
        "{'field':'blobs','type':'array','items':{'type':'bytes'}},{'field':'Uid','type':'string','name':'a.Uuid'},"
        "{'field':'point','type':'struct'}]}]},'payload':{'op':'r','after':{'id':1,'total':null,'point':{'x':0.5}}}}");
    for (int i = 0; i < 2; i++) {
        row.out.size = row.needs_comma = false;
        assert_int_equal(debezium_read(bytes_of_string(event),
                                       (struct debezium_options){.schemas = &schemas}, &row, NULL),
                         STATUS_OK);
    }
    assert_true(schemas.size < strlen(event));
    const struct evolve_sample sample = {
        .values = infer_new(), .schemas = buf_bytes(&schemas), .has_deletions = true};
    assert_int_equal(infer_add(sample.values, buf_bytes(&row.out)), STATUS_OK);
    trial_begin(&t, EVOLVE_TABLE, "");
    assert_int_equal(evolution_take_sample(&t.evolution, &sample), STATUS_OK);
    infer_free(sample.values);
    assert_columns(
        &t,
        "id int, total decimal(20,4), any decimal(38,18), at timestamp_ntz, blobs array<binary>, Uid string, "
        "point struct<x:double>, __deleted boolean");
    assert_string_equal(debezium_sql_type(sample.schemas, bytes_of_string("uid")), "uuid");
}
