/* The shortcut for known layouts gives exactly the rows and errors of the general reader.
 * LAYOUT_TEST_ROUNDS=N runs N times as many seeds. */
#include "lib/sql/record/layout.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/rng.h"
#include "lib/sql/plan/plan.h"
#include "tests/support/test.h"

#define COUNT(array)    (sizeof(array) / sizeof((array)[0]))
#define PICK(rng, list) ((list)[rng_below(rng, COUNT(list))])
#define INPUT(columns)  "CREATE INPUT a (" columns ") FROM STREAM 'a' FORMAT JSON"
#define ALL             "; SELECT STREAM * FROM a"
#define NESTED \
    "CREATE TABLE a (i INT, s STRING, t TIMESTAMP(3), o ROW<i BIGINT, t TIMESTAMP(3), o ROW<s STRING>>);"

static const char *const applications[] = {
    INPUT("i INTEGER, s VARCHAR(12), t TIMESTAMP, d DOUBLE, a_name_of_more_than_16_bytes BIGINT")
        ALL,
    INPUT("i BIGINT NOT NULL, s CHAR(5), t TIMESTAMP, d DECIMAL(9, 2)") ALL,
    INPUT("i SMALLINT, s VARBINARY(8), t DATE, d BOOLEAN, o VARCHAR(40)") ALL,
    INPUT("i INTEGER MAPPING '$.i', x BIGINT MAPPING '$.o.i', y TIMESTAMP MAPPING '$.o.t', "
          "z VARCHAR(8) MAPPING '$.o.o.s', t TIME MAPPING '$.t'") ALL,
    INPUT("i INTEGER MAPPING '$.i', x VARCHAR(8) MAPPING '$.d', y DOUBLE MAPPING '$.d', "
          "z INTEGER MAPPING '$.l[1]', \"s\" VARCHAR(8), \"S\" VARCHAR(8)") ALL,
    INPUT("i INTEGER, t TIMESTAMP, x INTEGER MAPPING '$.l[*].i'") ALL,
    INPUT("i INTEGER, s VARCHAR(30), t TIMESTAMP") " ROW PATH '$.o'" ALL,
    INPUT("i INTEGER, s VARCHAR(30), t TIMESTAMP, d DOUBLE") "; SELECT STREAM s FROM a",
    NESTED "SELECT * FROM a",
    NESTED "SELECT o.i, o.t, t FROM a",
    NESTED "SELECT s FROM a",
    "CREATE TABLE a (i BIGINT, t TIMESTAMP_LTZ(3), l ARRAY<INT>, d DECIMAL(23, 3)); SELECT * FROM a",
};

/* ---- records ---- */

static const char *const odd_values[] = {
    "0",
    "-0",
    "00",
    "012",
    "-7",
    "1.0",
    "1.",
    "1e2",
    "1E+2",
    "1e",
    "12345678.5",
    "12345678e1",
    "2147483647",
    "2147483648",
    "-2147483648",
    "999999999999999999",
    "9223372036854775807",
    "9223372036854775808",
    "18446744073709551617",
    "1772359205250",
    "null",
    "nul",
    "true",
    "false",
    "",
    " 5",
    "5 ",
    "{}",
    "[]",
    "[1,{\"i\":2}]",
    "{\"i\":1,\"i\":2}",
    "\"\"",
    "\"12\"",
    "\"a\\\"b\"",
    "\"a\\\\\"",
    "\"\\u00e4\\n\"",
    "\"\\ud800\"",
    "\"\\x\"",
    "\"a\tb\"",
    "\"\x7f\"",
    "\"\xc3\xa4\xc3\xa4\xc3\xa4\"",
    "\"\xc3\"",
    "\"X'3F'\"",
    "\"1772359205250\"",
    "\"2026-03-01\"",
    "\"2026-03-01 10:00\"",
    "\"2026-03-01 10:00:5Z\"",
    "\"2026-02-29 10:00:05\"",
    "\"2026-03-01 24:00:05\"",
    "\"2026-03-01 10:00:60\"",
    "\"2026/03/01t10:00:05\"",
    "\"  2026-3-1 10:00:05\"",
    "\"2026-3-1 1:2+01:00:05\"",
    "\"0000-01-01 00:00:00\"",
    "\"1969-12-31 23:59:59.999\"",
    "\"9999-12-31 23:59:59.9999\"",
};

static void add(struct buf *to, const char *text)
{
    assert_int_equal(buf_append(to, text, strlen(text)), STATUS_OK);
}

static void add_some(struct buf *to, struct rng *rng, const char *alphabet, uint64_t count)
{
    for (; count > 0; count--) {
        add(to, (char[]){alphabet[rng_below(rng, strlen(alphabet))], '\0'});
    }
}

static void add_timestamp(struct buf *to, struct rng *rng)
{
    static const char *const zones[] = {"", "", "", "Z", "Z", "z", "+01:00", " UTC", "ZZ", " "};
    add(to, rng_once_in(rng, 8) ? "\"2026-03-01T10:0" : "\"2026-03-01 10:0");
    add_some(to, rng, "00000001", 1);
    add(to, ":");
    add_some(to, rng, "012345", 1);
    add_some(to, rng, "0123456789", 1);
    if (!rng_once_in(rng, 3)) {
        add_some(to, rng, ".........,", 1);
        add_some(to, rng, "0123456789", rng_below(rng, 10));
    }
    add(to, PICK(rng, zones));
    add(to, "\"");
}

/* `shape` decides the text between the values, and `rng` the values. */
static void add_object(struct buf *to, struct rng *shape, struct rng *rng, unsigned depth);

static void add_value(struct buf *to, char name, struct rng *shape, struct rng *rng, unsigned depth)
{
    if (name == 'o' && depth < 2 && !rng_once_in(shape, 6)) {
        add_object(to, shape, rng, depth + 1);
    } else if (rng_once_in(rng, 12)) {
        add(to, PICK(rng, odd_values));
    } else if (name == 'o') {
        add(to, "null");
    } else if (name == 'l') {
        add(to, rng_once_in(rng, 2) ? "[1,2]" : "[{\"i\":3},{\"i\":4}]");
    } else if (name == 't') {
        add_timestamp(to, rng);
    } else if (name == 's' || name == 'y') {
        add(to, "\"");
        add_some(to, rng, "abc {}:,1", rng_below(rng, rng_once_in(rng, 4) ? 50 : 8));
        add(to, "\"");
    } else {
        add_some(to, rng, "123456789", 1);
        add_some(to, rng, "0123456789", rng_below(rng, rng_once_in(rng, 4) ? 21 : 4));
        add(to, name == 'd' && rng_once_in(rng, 2) ? ".25" : "");
    }
}

static void add_object(struct buf *to, struct rng *shape, struct rng *rng, unsigned depth)
{
    static const char *const usual[] = {"i", "s", "t", "o", "d", "x", "y"};
    static const char *const rare[] = {
        "I", "S", "T", "O", "l", "\\u0069", "a_name_of_more_than_16_bytes", ""};
    static const char *const blanks[] = {"", "", "", " ", "\n                 "};
    const char *blank = PICK(shape, blanks);
    uint64_t first = rng_below(shape, COUNT(usual)), count = rng_below(shape, COUNT(usual) + 1);
    add(to, "{");
    for (uint64_t i = 0; i < count; i++) {
        const char *name = rng_once_in(shape, 5)    ? PICK(shape, rare)
                           : rng_once_in(shape, 12) ? PICK(shape, usual) /* perhaps twice */
                                                    : usual[(first + i) % COUNT(usual)];
        add(to, i > 0 ? "," : "");
        add(to, blank);
        add(to, "\"");
        add(to, name);
        add(to, blank[0] ? "\": " : "\":");
        add_value(to, (char)(name[0] | 0x20), shape, rng, depth);
    }
    add(to, blank);
    add(to, "}");
}

static void mutate(struct buf *record, struct rng *rng)
{
    static const char bytes[] = "\"\\{}[],:.-+eEZn0159 /\n\x1f\x80\xff"; /* and NUL */
    static const char *const ends[] = {"\n", " ", "}", ",", "{\"i\":1}", "1"};
    size_t at = rng_below(rng, record->size);
    switch (rng_below(rng, 5)) {
    case 0:
        record->size = at;
        break;
    case 1:
        memmove(record->data + at, record->data + at + 1, --record->size - at);
        break;
    case 2:
        add(record, PICK(rng, ends));
        break;
    case 3:
        add(record, " ");
        memmove(record->data + at + 1, record->data + at, record->size - at - 1);
        record->data[at] = (uint8_t)PICK(rng, bytes);
        break;
    default:
        record->data[at] = (uint8_t)PICK(rng, bytes);
    }
}

/* ---- readers ---- */

struct reading {
    struct plan *plan;
    struct record_reader *reader;
    struct batch *batch;
    struct buf text; /* the rows and errors of the last record */
};

static void on_row(void *context)
{
    struct reading *reading = context;
    for (size_t i = 0; i < reading->reader->count; i++) {
        const struct column *column = &reading->batch->columns[i];
        char room[CELL_TEXT_BYTES];
        struct bytes text =
            column->nulls[0] ? bytes_of_string("NULL")
                             : cell_text(reading->reader->columns[i].type, column->cells[0], room);
        assert_int_equal(buf_append(&reading->text, text.data, text.size), STATUS_OK);
        add(&reading->text, column->nulls[0] ? "!" : "|");
    }
    add(&reading->text, "\n");
}

static void on_error(void *context, const struct record_error *error)
{
    char text[sizeof(error->text) + 64];
    (void)snprintf(text, sizeof(text), "%s %zu %d %s\n", error->name, error->offset,
                   error->skips_rest, error->text);
    add(&((struct reading *)context)->text, text);
}

static struct reading reading_of(const char *sql)
{
    struct sql_errors errors = {0};
    struct plan *plan = plan_new(bytes_of_string(sql), NULL, &errors);
    assert_string_equal(errors.list[0].text, "");
    CHECK(plan);
    struct record_reader *reader = plan->inputs[0].reader;
    return (struct reading){plan, reader, batch_new(&plan->arena, reader->count), {0}};
}

static void reading_release(struct reading *reading)
{
    plan_free(reading->plan);
    buf_release(&reading->text);
}

/* From a copy of the exact size, so that AddressSanitizer sees a read on either side of it. */
static void read_record(struct reading *reading, struct bytes record)
{
    struct arena texts = {0};
    const struct record_sink sink = {reading->batch, 0,       &texts, on_row,
                                     on_error,       reading, {0},    NULL};
    uint8_t *copy = record.size > 0 ? malloc(record.size) : NULL;
    if (copy) {
        memcpy(copy, record.data, record.size);
    }
    reading->text.size = 0;
    record_read(reading->reader, bytes_of(copy, record.size), &sink);
    free(copy);
    arena_release(&texts);
}

/* Returns whether the shortcut was taken. It never rests here. */
static bool compare(struct reading *fast, struct reading *general, struct bytes record)
{
    fast->reader->layouts->debt = 1;
    general->reader->layouts->pause = 1;
    read_record(fast, record);
    read_record(general, record);
    if (!bytes_equal(buf_bytes(&fast->text), buf_bytes(&general->text))) {
        fail_msg("%.*s\ngives\n%.*sand not\n%.*s", NAME_ARGUMENTS(record),
                 NAME_ARGUMENTS(buf_bytes(&fast->text)), NAME_ARGUMENTS(buf_bytes(&general->text)));
    }
    return fast->reader->layouts->debt == 0;
}

TEST(rows_and_errors_are_those_of_the_general_reader)
{
    enum { SEEDS = 60, RECORDS = 300, SHAPES = 4 };
    const char *rounds = getenv("LAYOUT_TEST_ROUNDS");
    uint64_t seeds = SEEDS * (rounds ? strtoull(rounds, NULL, 10) : 1);
    struct buf record = {0};
    for (size_t a = 0; a < COUNT(applications); a++) {
        uint64_t shortcuts = 0;
        for (uint64_t seed = a * seeds; seed < (a + 1) * seeds; seed++) {
            struct reading fast = reading_of(applications[a]),
                           general = reading_of(applications[a]);
            struct rng rng, shape;
            rng_init(&rng, ~seed);
            for (int i = 0; i < RECORDS; i++) {
                rng_init(&shape, seed * SHAPES + rng_below(&rng, SHAPES));
                record.size = 0;
                add_object(&record, &shape, &rng, 0);
                while (record.size > 0 && rng_once_in(&rng, 3)) {
                    mutate(&record, &rng);
                }
                shortcuts += compare(&fast, &general, buf_bytes(&record));
            }
            reading_release(&fast);
            reading_release(&general);
        }
        if (shortcuts < seeds * RECORDS / 20) {
            fail_msg("only %d records took the shortcut: %s", (int)shortcuts, applications[a]);
        }
    }
    buf_release(&record);
}

TEST(so_they_are_for_every_cut_and_every_changed_byte)
{
    static const char model[] = "{\"d\":1.5,\"x\":12,\"t\":\"2026-03-01 10:00:05.250Z\","
                                "\"s\":\"twelve bytes\",\"y\":\"z\",\"i\":1234567890}";
    struct reading fast = reading_of(applications[0]), general = reading_of(applications[0]);
    char record[sizeof(model)];
    assert_false(compare(&fast, &general, bytes_of_string(model)));
    for (size_t at = 0; at < strlen(model); at++) {
        assert_true(compare(&fast, &general, bytes_of_string(model)));
        assert_false(compare(&fast, &general, bytes_of(model, at)));
        memcpy(record, model, sizeof(model));
        for (int byte = 0; byte <= UINT8_MAX; byte++) {
            record[at] = (char)byte;
            (void)compare(&fast, &general, bytes_of(record, strlen(model)));
        }
    }
    reading_release(&fast);
    reading_release(&general);
}

TEST(the_shortcut_rests_while_records_differ_and_then_learns_again)
{
    struct reading reading = reading_of(applications[0]);
    const struct layouts *layouts = reading.reader->layouts;
    const struct bytes steady = bytes_of_string("{\"x\":\"steady\",\"i\":1}");
    for (int i = 0; layouts->pause == 0; i++) {
        char record[64];
        assert_true(i < 1000);
        (void)snprintf(record, sizeof(record), "{\"member %d\":0,\"i\":1}", i);
        read_record(&reading, bytes_of_string(record));
    }
    for (uint32_t left = layouts->pause + 10; left > 0; left--) {
        read_record(&reading, steady);
        assert_true(
            bytes_equal(buf_bytes(&reading.text), bytes_of_string("1|NULL!NULL!NULL!NULL!\n")));
    }
    assert_true(layouts->count > 0 && layouts->pause == 0 && layouts->debt == 0);
    reading_release(&reading);
}
