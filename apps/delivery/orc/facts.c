#include <math.h>
#include <string.h>

#include "apps/delivery/orc/stripe.h"

enum { TEXT_MAX = 1024 }; /* of a longer one nothing is said */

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

Orc__Facts *facts_counted(uint64_t values, bool has_null, struct arena *arena)
{
    Orc__Facts *facts = TAKE(arena, Orc__Facts, ORC__FACTS__INIT);
    if (facts != NULL) {
        facts->values = values;
        facts->has_null = has_null;
    }
    return facts;
}

static void add_reals(const double *values, uint64_t count, Orc__Facts *facts, struct arena *arena)
{
    double least = values[0], most = values[0];
    for (uint64_t i = 0; i < count; i++) {
        if (isnan(values[i])) {
            return; /* which is in no range */
        }
        least = values[i] < least ? values[i] : least;
        most = values[i] > most ? values[i] : most;
    }
    facts->real = TAKE(arena, Orc__RealRange, ORC__REAL_RANGE__INIT);
    if (facts->real != NULL) {
        facts->real->least = least;
        facts->real->most = most;
    }
}

static void add_numbers(enum column_type type, const int64_t *values, uint64_t count,
                        Orc__Facts *facts, struct arena *arena)
{
    int64_t least = values[0], most = values[0];
    for (uint64_t i = 0; i < count; i++) {
        least = values[i] < least ? values[i] : least;
        most = values[i] > most ? values[i] : most;
    }
    if (type == COLUMN_DATE) {
        facts->date = TAKE(arena, Orc__DateRange, ORC__DATE_RANGE__INIT);
        if (facts->date != NULL) {
            facts->date->least = (int32_t)least;
            facts->date->most = (int32_t)most;
        }
    } else if (type == COLUMN_TIMESTAMP) {
        facts->time = TAKE(arena, Orc__TimeRange, ORC__TIME_RANGE__INIT);
        if (facts->time != NULL) {
            facts->time->least = least;
            facts->time->most = most;
        }
    } else {
        facts->integer = TAKE(arena, Orc__IntegerRange, ORC__INTEGER_RANGE__INIT);
        if (facts->integer != NULL) {
            facts->integer->least = least;
            facts->integer->most = most;
        }
    }
}

static bool is_below(struct bytes a, struct bytes b)
{
    size_t common = a.size < b.size ? a.size : b.size;
    int order = common == 0 ? 0 : memcmp(a.data, b.data, common);
    return order < 0 || (order == 0 && a.size < b.size);
}

static ProtobufCBinaryData copy_of(struct bytes text, struct arena *arena)
{
    struct bytes copy = arena_copy(arena, text);
    return (ProtobufCBinaryData){.len = copy.size, .data = (uint8_t *)(uintptr_t)copy.data};
}

static void add_texts(const int64_t *sizes, const uint8_t *at, uint64_t count, Orc__Facts *facts,
                      struct arena *arena)
{
    struct bytes least = {0}, most = {0};
    for (uint64_t i = 0; i < count; i++) {
        struct bytes text = bytes_of(at, (size_t)sizes[i]);
        least = i == 0 || is_below(text, least) ? text : least;
        most = i == 0 || is_below(most, text) ? text : most;
        at += sizes[i];
    }
    if (least.size > TEXT_MAX || most.size > TEXT_MAX) {
        return;
    }
    facts->text = TAKE(arena, Orc__TextRange, ORC__TEXT_RANGE__INIT);
    if (facts->text != NULL) {
        facts->text->least = copy_of(least, arena);
        facts->text->most = copy_of(most, arena);
    }
}

Orc__Facts *facts_of(const struct gathered *column, uint64_t first, uint64_t text_at,
                     uint64_t count, bool has_null, struct arena *arena)
{
    Orc__Facts *facts = facts_counted(count, has_null, arena);
    if (facts == NULL || count == 0) {
        return facts;
    }
    const void *from = column->numbers.data + 8 * first;
    switch (column->type) {
    case COLUMN_STRING:
        add_texts(from, column->text.data + text_at, count, facts, arena);
        break;
    case COLUMN_FLOAT:
    case COLUMN_DOUBLE:
        add_reals(from, count, facts, arena);
        break;
    case COLUMN_BOOLEAN:
    case COLUMN_BINARY:
        break;
    case COLUMN_TINYINT:
    case COLUMN_SMALLINT:
    case COLUMN_INT:
    case COLUMN_BIGINT:
    case COLUMN_DATE:
    case COLUMN_TIMESTAMP:
    case COLUMN_TYPES:
    default:
        add_numbers(column->type, from, count, facts, arena);
    }
    return facts;
}
