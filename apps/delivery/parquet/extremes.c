#include "apps/delivery/parquet/extremes.h"

#include <math.h>

#include "base/minmax.h"
#include "base/text.h"

static bool is_below(struct bytes a, struct bytes b)
{
    size_t common = min_u64(a.size, b.size);
    int order = common == 0 ? 0 : memcmp(a.data, b.data, common);
    return order < 0 || (order == 0 && a.size < b.size);
}

static enum status replace(struct buf *to, struct bytes text)
{
    to->size = 0;
    return text.size == 0 ? STATUS_OK : buf_append(to, text.data, text.size);
}

/* These three run before the new values are counted. */
static enum status widen_texts(struct extremes *e, struct bytes least, struct bytes most)
{
    enum status status = STATUS_OK;
    if (e->values == 0 || is_below(least, buf_bytes(&e->least_text))) {
        status = replace(&e->least_text, least);
    }
    if (status == STATUS_OK && is_below(buf_bytes(&e->most_text), most)) {
        status = replace(&e->most_text, most);
    }
    return status;
}

static void widen_reals(struct extremes *e, double least, double most)
{
    e->least_real = e->values == 0 || least < e->least_real ? least : e->least_real;
    e->most_real = e->values == 0 || most > e->most_real ? most : e->most_real;
}

static void widen_numbers(struct extremes *e, int128 least, int128 most)
{
    e->least = e->values == 0 || least < e->least ? least : e->least;
    e->most = e->values == 0 || most > e->most ? most : e->most;
}

enum status extremes_add(struct extremes *to, enum column_type type, const struct cell *cell)
{
    enum status status = STATUS_OK;
    if (!cell->is_set) {
        to->nulls++;
        return STATUS_OK;
    }
    if (type == COLUMN_STRING || type == COLUMN_BINARY) {
        struct bytes text =
            bytes_of(cell->text.data, min_u64(cell->text.size, EXTREMES_TEXT_MAX + 1));
        status = widen_texts(to, text, text);
    } else if (type == COLUMN_FLOAT || type == COLUMN_DOUBLE) {
        to->has_nan = to->has_nan || isnan(cell->real);
        widen_reals(to, cell->real, cell->real);
    } else if (type == COLUMN_DECIMAL) {
        widen_numbers(to, cell->decimal, cell->decimal);
    } else if (type < COLUMN_ARRAY) {
        to->trues += type == COLUMN_BOOLEAN && cell->number != 0;
        widen_numbers(to, cell->number, cell->number);
    }
    to->values++;
    return status;
}

enum status extremes_merge(struct extremes *to, const struct extremes *from)
{
    enum status status = STATUS_OK;
    if (from->values > 0) {
        status = widen_texts(to, buf_bytes(&from->least_text), buf_bytes(&from->most_text));
        widen_reals(to, from->least_real, from->most_real);
        widen_numbers(to, from->least, from->most);
    }
    to->values += from->values;
    to->nulls += from->nulls;
    to->trues += from->trues;
    to->has_nan = to->has_nan || from->has_nan;
    return status;
}

struct cell extremes_cell(const struct extremes *e, enum column_type type, bool is_most)
{
    struct cell cell = {.decimal = is_most ? e->most : e->least};
    if (type == COLUMN_FLOAT || type == COLUMN_DOUBLE) {
        cell.real = is_most ? e->most_real : e->least_real;
        if (cell.real == 0) { /* the formats want both zeros within the range */
            cell.real = is_most ? 0.0 : -0.0;
        }
    } else if (type != COLUMN_DECIMAL) {
        cell.number = (int64_t)(is_most ? e->most : e->least);
    }
    return cell;
}

size_t extremes_text_above(struct bytes text, size_t most, uint8_t *out)
{
    for (size_t size = utf8_cut(text, most).size; size > 0; size = utf8_cut(text, size - 1).size) {
        uint8_t last = text.data[size - 1];
        if (last != 0x7f && last != 0xbf && last != 0xff) {
            memcpy(out, text.data, size);
            out[size - 1]++;
            return size;
        }
    }
    return 0;
}

void extremes_release(struct extremes *extremes)
{
    buf_release(&extremes->least_text);
    buf_release(&extremes->most_text);
    *extremes = (struct extremes){0};
}
