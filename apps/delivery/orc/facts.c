#include <string.h>

#include "apps/delivery/orc/stripe.h"
#include "lib/record/times.h"

/* NOLINTNEXTLINE(bugprone-macro-parentheses): a type, and what begins it */
#define TAKE(arena, type, init) take(arena, sizeof(type), &(const type)init)

static void *take(struct arena *arena, size_t size, const void *init)
{
    void *out = arena_take(arena, size);
    if (out != NULL) {
        memcpy(out, init, size);
    }
    return out;
}

static void add_reals(const struct extremes *e, Orc__Facts *facts, struct arena *arena)
{
    facts->real = e->has_nan ? NULL : TAKE(arena, Orc__RealRange, ORC__REAL_RANGE__INIT);
    if (facts->real != NULL) {
        facts->real->least = e->least_real;
        facts->real->most = e->most_real;
    }
}

static void add_integers(const struct extremes *e, Orc__Facts *facts, struct arena *arena)
{
    facts->integer = TAKE(arena, Orc__IntegerRange, ORC__INTEGER_RANGE__INIT);
    if (facts->integer != NULL) {
        facts->integer->least = (int64_t)e->least;
        facts->integer->most = (int64_t)e->most;
    }
}

static void add_dates(const struct extremes *e, Orc__Facts *facts, struct arena *arena)
{
    facts->date = TAKE(arena, Orc__DateRange, ORC__DATE_RANGE__INIT);
    if (facts->date != NULL) {
        facts->date->least = (int32_t)e->least;
        facts->date->most = (int32_t)e->most;
    }
}

static void add_times(const struct extremes *e, Orc__Facts *facts, struct arena *arena)
{
    Orc__TimeRange *range = facts->time = TAKE(arena, Orc__TimeRange, ORC__TIME_RANGE__INIT);
    if (range != NULL) {
        range->least = times_floor((int64_t)e->least, 1000);
        range->most = times_floor((int64_t)e->most, 1000);
        range->least_nanos = (int32_t)((int64_t)e->least - range->least * 1000) * 1000 + 1;
        range->most_nanos = (int32_t)((int64_t)e->most - range->most * 1000) * 1000 + 1;
    }
}

static void add_trues(const struct extremes *e, Orc__Facts *facts, struct arena *arena)
{
    facts->trues = TAKE(arena, Orc__TrueCount, ORC__TRUE_COUNT__INIT);
    if (facts->trues != NULL) {
        facts->trues->n_count = 1;
        facts->trues->count = take(arena, sizeof(e->trues), &e->trues);
    }
}

static void add_decimals(const struct extremes *e, unsigned scale, Orc__Facts *facts,
                         struct arena *arena)
{
    char text[NUMERAL_TEXT_BYTES] = {0};
    facts->decimal = TAKE(arena, Orc__DecimalRange, ORC__DECIMAL_RANGE__INIT);
    if (facts->decimal != NULL) {
        facts->decimal->least = take(arena, sizeof(text), numeral_write(e->least, scale, text));
        facts->decimal->most = take(arena, sizeof(text), numeral_write(e->most, scale, text));
    }
}

static ProtobufCBinaryData copy_of(const struct buf *text, struct arena *arena)
{
    struct bytes copy = arena_copy(arena, buf_bytes(text));
    return (ProtobufCBinaryData){.len = copy.size, .data = (uint8_t *)(uintptr_t)copy.data};
}

/* Nothing is said of texts that were too long to be kept. */
static void add_texts(const struct extremes *e, Orc__Facts *facts, struct arena *arena)
{
    if (e->least_text.size > EXTREMES_TEXT_MAX || e->most_text.size > EXTREMES_TEXT_MAX) {
        return;
    }
    facts->text = TAKE(arena, Orc__TextRange, ORC__TEXT_RANGE__INIT);
    if (facts->text != NULL) {
        facts->text->least = copy_of(&e->least_text, arena);
        facts->text->most = copy_of(&e->most_text, arena);
    }
}

Orc__Facts *facts_of(const struct column *column, const struct extremes *e, struct arena *arena)
{
    Orc__Facts *facts = TAKE(arena, Orc__Facts, ORC__FACTS__INIT);
    if (facts == NULL) {
        return NULL;
    }
    facts->values = e->values;
    facts->has_null = e->nulls > 0;
    if (e->values == 0) {
        return facts;
    }
    switch (column->type) {
    case COLUMN_BOOLEAN:
        add_trues(e, facts, arena);
        break;
    case COLUMN_TINYINT:
    case COLUMN_SMALLINT:
    case COLUMN_INT:
    case COLUMN_BIGINT:
        add_integers(e, facts, arena);
        break;
    case COLUMN_FLOAT:
    case COLUMN_DOUBLE:
        add_reals(e, facts, arena);
        break;
    case COLUMN_STRING:
        add_texts(e, facts, arena);
        break;
    case COLUMN_DATE:
        add_dates(e, facts, arena);
        break;
    case COLUMN_TIMESTAMP:
        add_times(e, facts, arena);
        break;
    case COLUMN_DECIMAL:
        add_decimals(e, column->scale, facts, arena);
        break;
    case COLUMN_BINARY:
    case COLUMN_ARRAY:
    case COLUMN_MAP:
    case COLUMN_STRUCT:
    case COLUMN_TYPES:
    default:
        break;
    }
    return facts;
}
