#include "apps/delivery/orc/stripe.h"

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

enum status gathered_add(struct gathered *g, const struct cell *cell,
                         const struct orc_options *options)
{
    uint8_t there = cell->is_set;
    enum status status = buf_append(&g->present, &there, 1);
    g->rows += status == STATUS_OK;
    if (status != STATUS_OK || !there) {
        return status;
    }
    if (g->type == COLUMN_STRING && !g->no_dictionary) {
        status = add_word(g, cell->bytes, options);
    }
    if (g->type == COLUMN_STRING || g->type == COLUMN_BINARY) {
        status =
            status == STATUS_OK ? buf_append(&g->text, cell->bytes.data, cell->bytes.size) : status;
        status = status == STATUS_OK ? put(&g->numbers, (int64_t)cell->bytes.size) : status;
    } else if (g->type == COLUMN_FLOAT || g->type == COLUMN_DOUBLE) {
        double real = g->type == COLUMN_FLOAT ? (double)(float)cell->real : cell->real;
        status = buf_append(&g->numbers, &real, sizeof(real));
    } else {
        status = put(&g->numbers, cell->number);
    }
    g->values += status == STATUS_OK;
    return status;
}

uint64_t gathered_bytes(const struct gathered *g)
{
    return g->text.size + g->numbers.size + g->rows / 8;
}

void gathered_release(struct gathered *g)
{
    buf_release(&g->present);
    buf_release(&g->numbers);
    buf_release(&g->text);
    buf_release(&g->codes);
    words_release(&g->words);
    *g = (struct gathered){.type = g->type};
}
