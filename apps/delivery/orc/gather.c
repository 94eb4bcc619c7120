#include "apps/delivery/orc/stripe.h"
#include "base/array.h"
#include "base/check.h"
#include "lib/record/times.h"

static enum status put(struct buf *to, int64_t number)
{
    return buf_append(to, &number, sizeof(number));
}

static void forget_words(struct gathered *g)
{
    words_release(&g->words);
    buf_release(&g->codes);
    g->no_dictionary = true;
}

/* Whether texts repeat is judged once a group of rows is there, so that others cost little. */
static enum status add_word(struct gathered *g, struct bytes text,
                            const struct orc_options *options)
{
    uint32_t word = 0;
    if (options->dictionary_share <= 0 ||
        (g->values == options->group_rows &&
         g->words.count > options->dictionary_share * (double)g->values)) {
        forget_words(g);
        return STATUS_OK;
    }
    enum status status = words_add(&g->words, text, &word);
    if (status == STATUS_TOO_LARGE) {
        forget_words(g);
        return STATUS_OK;
    }
    return status == STATUS_OK ? put(&g->codes, word) : status;
}

/* A zigzag varint of any length. */
static enum status put_decimal(struct buf *to, int128 value)
{
    uint8_t bytes[19];
    size_t size = 0;
    uint128 rest = (uint128)value << 1 ^ (value < 0 ? ~(uint128)0 : 0);
    for (; rest >= 0x80; rest >>= 7) {
        bytes[size++] = (uint8_t)(rest | 0x80);
    }
    bytes[size++] = (uint8_t)rest;
    return buf_append(to, bytes, size);
}

static enum status add_value(struct gathered *g, const struct cell *cell,
                             const struct orc_options *options)
{
    enum column_type type = g->column->type;
    if (type == COLUMN_STRING || type == COLUMN_BINARY) {
        enum status status = type == COLUMN_STRING && !g->no_dictionary
                                 ? add_word(g, cell->text, options)
                                 : STATUS_OK;
        status =
            status == STATUS_OK ? buf_append(&g->text, cell->text.data, cell->text.size) : status;
        return status == STATUS_OK ? put(&g->numbers, (int64_t)cell->text.size) : status;
    }
    if (type == COLUMN_DECIMAL) {
        enum status status = put_decimal(&g->text, cell->decimal);
        return status == STATUS_OK ? put(&g->numbers, g->column->scale) : status;
    }
    if (type == COLUMN_FLOAT || type == COLUMN_DOUBLE) {
        return buf_append(&g->numbers, &cell->real, sizeof(cell->real));
    }
    if (type == COLUMN_STRUCT) {
        return STATUS_OK;
    }
    return put(&g->numbers, column_is_nested(g->column) ? (int64_t)cell->count : cell->number);
}

enum status gathered_begin_group(struct gathered *g)
{
    if (!ARRAY_ROOM(g->groups, g->group_count, g->group_capacity)) {
        return STATUS_NO_MEMORY;
    }
    g->groups[g->group_count++] = (struct group_part){.text_at = g->text.size};
    return STATUS_OK;
}

enum status gathered_add(struct gathered *g, const struct cell *cell,
                         const struct orc_options *options)
{
    /* Readers would take a fraction of a millisecond or more for one of the first second of 1970. */
    static const struct cell last_second = {.is_set = true, .number = -SECOND_US};
    CHECK(g->group_count > 0);
    if (cell->is_set && g->column->type == COLUMN_TIMESTAMP && cell->number < 0 &&
        cell->number >= -SECOND_US + 1000) {
        cell = &last_second;
    }
    uint8_t there = cell->is_set;
    enum status status = buf_append(&g->present, &there, 1);
    if (status == STATUS_OK) {
        status = extremes_add(&g->groups[g->group_count - 1].extremes, g->column->type, cell);
    }
    status = status == STATUS_OK && there ? add_value(g, cell, options) : status;
    g->entries++;
    g->values += there;
    return status;
}

uint64_t gathered_bytes(const struct gathered *g)
{
    return g->text.size + g->numbers.size + g->entries / 8;
}

void gathered_release(struct gathered *g)
{
    for (size_t i = 0; i < g->group_count; i++) {
        extremes_release(&g->groups[i].extremes);
    }
    free(g->groups);
    buf_release(&g->present);
    buf_release(&g->numbers);
    buf_release(&g->text);
    buf_release(&g->codes);
    words_release(&g->words);
    *g = (struct gathered){.column = g->column};
}
