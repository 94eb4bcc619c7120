#include "apps/delivery/orc/stripe.h"

#include <string.h>

#include "apps/delivery/orc/runs.h"
#include "base/cleanup.h"
#include "lib/record/times.h"

enum stream_kind { PRESENT, DATA, LENGTH, WORDS, SECONDARY = 5, ROW_INDEX };
enum { ENCODED_PLAIN = 0, ENCODED_BY_WORDS = 1 };

/* What the index says of where a group begins in a stream: the place, then how much of a run and of a
 * byte is before it. */
enum marks { NO_MARKS, MARK_BYTES, MARK_RUNS, MARK_BITS };
enum { POSITIONS_MAX = 12 };

static const int64_t EPOCH_S = 1420070400; /* 2015, from where seconds are counted */

/* A column on its way. Arrays have a number for each group of rows, and the end. */
struct writing {
    struct streams *to;
    const struct gathered *column;
    uint32_t number;
    enum orc_codec codec;
    size_t groups;
    uint64_t *rows, *values; /* entries, and those that are not null, before the group */
    uint64_t *begins;        /* where it begins in the stream that is being written */
    Orc__Entry **entries;
};

static void *take(struct streams *s, size_t size)
{
    void *out = s->status == STATUS_OK ? arena_take(&s->arena, size) : NULL;
    s->status = out == NULL && s->status == STATUS_OK ? STATUS_NO_MEMORY : s->status;
    return out;
}

static void keep(struct streams *s, enum status status)
{
    s->status = s->status == STATUS_OK ? status : s->status;
}

static void list(struct streams *s, Orc__Stream **to, size_t *count, enum stream_kind kind,
                 uint32_t column, uint64_t length)
{
    Orc__Stream *stream = take(s, sizeof(*stream));
    if (stream != NULL) {
        *stream = (Orc__Stream)ORC__STREAM__INIT;
        stream->kind = kind;
        stream->column = column;
        stream->length = length;
        to[(*count)++] = stream;
    }
}

/* ---- a stream ---- */

static void mark(const struct writing *w, const struct buf *starts, enum marks marks)
{
    for (size_t g = 0; g < w->groups; g++) {
        Orc__Entry *entry = w->entries[g];
        uint64_t begin = w->begins[g];
        if (w->codec != ORC_PLAIN) {
            entry->positions[entry->n_positions++] =
                get_u64(starts->data + 8 * (begin / PACK_BLOCK));
            begin %= PACK_BLOCK;
        }
        entry->positions[entry->n_positions++] = begin;
        if (marks >= MARK_RUNS) {
            entry->positions[entry->n_positions++] = 0; /* each group begins a run */
        }
    }
}

static void put_stream(struct writing *w, enum stream_kind kind, struct bytes plain,
                       enum marks marks)
{
    AUTO(buf_release) struct buf starts = {0};
    struct streams *s = w->to;
    size_t before = s->data.size;
    keep(s, pack_blocks(w->codec, plain, &s->data, &starts));
    if (s->status == STATUS_OK && marks != NO_MARKS) {
        mark(w, &starts, marks);
    }
    list(s, s->data_list, &s->data_count, kind, w->number, s->data.size - before);
}

/* One bit for each of `count` bytes or numbers, the first one highest. A group may begin within a
 * byte. */
static void put_bits(struct writing *w, enum stream_kind kind, const void *from, size_t width,
                     const uint64_t *first)
{
    AUTO(buf_release) struct buf bits = {0};
    AUTO(buf_release) struct buf plain = {0};
    uint64_t count = first[w->groups], bytes = (count + 7) / 8;
    keep(w->to, buf_reserve(&bits, bytes + 1));
    if (w->to->status != STATUS_OK) {
        return;
    }
    memset(bits.data, 0, bytes + 1);
    for (uint64_t i = 0; i < count; i++) { /* little-endian numbers: their lowest byte */
        bits.data[i / 8] |= (uint8_t)(((const uint8_t *)from)[i * width] << (7 - i % 8));
    }
    for (size_t g = 0; g < w->groups; g++) {
        uint64_t begin = first[g] / 8, end = g + 1 == w->groups ? bytes : first[g + 1] / 8;
        w->begins[g] = plain.size;
        keep(w->to, runs_of_bytes(bytes_of(bits.data + begin, end - begin), &plain));
    }
    put_stream(w, kind, buf_bytes(&plain), MARK_BITS);
    for (size_t g = 0; g < w->groups && w->to->status == STATUS_OK; g++) {
        Orc__Entry *entry = w->entries[g];
        entry->positions[entry->n_positions++] = first[g] % 8;
    }
}

static void put_numbers(struct writing *w, enum stream_kind kind, const int64_t *numbers,
                        bool has_sign)
{
    AUTO(buf_release) struct buf plain = {0};
    for (size_t g = 0; g < w->groups; g++) {
        w->begins[g] = plain.size;
        uint64_t count = w->values[g + 1] - w->values[g];
        if (count > 0) {
            keep(w->to, runs_of_numbers(numbers + w->values[g], count, has_sign, &plain));
        }
    }
    put_stream(w, kind, buf_bytes(&plain), MARK_RUNS);
}

/* ---- what types become ---- */

static void put_small(struct writing *w, const int64_t *numbers)
{
    AUTO(buf_release) struct buf bytes = {0};
    AUTO(buf_release) struct buf plain = {0};
    keep(w->to, buf_reserve(&bytes, w->column->values + 1));
    for (uint64_t i = 0; w->to->status == STATUS_OK && i < w->column->values; i++) {
        bytes.data[i] = (uint8_t)numbers[i];
    }
    for (size_t g = 0; g < w->groups && w->to->status == STATUS_OK; g++) {
        w->begins[g] = plain.size;
        keep(w->to,
             runs_of_bytes(bytes_of(bytes.data + w->values[g], w->values[g + 1] - w->values[g]),
                           &plain));
    }
    put_stream(w, DATA, buf_bytes(&plain), MARK_RUNS);
}

static void put_reals(struct writing *w, const double *reals)
{
    AUTO(buf_release) struct buf plain = {0};
    size_t width = w->column->column->type == COLUMN_FLOAT ? 4 : 8;
    keep(w->to, buf_reserve(&plain, w->column->values * width + 1));
    for (uint64_t i = 0; w->to->status == STATUS_OK && i < w->column->values; i++) {
        float single = (float)reals[i];
        memcpy(plain.data + i * width, width == 4 ? (const void *)&single : &reals[i], width);
    }
    plain.size = w->to->status == STATUS_OK ? w->column->values * width : 0;
    for (size_t g = 0; g < w->groups; g++) {
        w->begins[g] = w->values[g] * width;
    }
    put_stream(w, DATA, buf_bytes(&plain), MARK_BYTES);
}

/* Seconds are cut towards zero when the fraction is a millisecond or more: readers expect it. The
 * zeros that its nanoseconds end with are left out: the lowest three bits say how many, less one. */
static void split_time(int64_t us, int64_t *out_seconds, int64_t *out_fraction)
{
    int64_t second = times_floor(us, SECOND_US), rest = us - second * SECOND_US, zeros = 3;
    *out_seconds = second + (second < 0 && rest >= 1000) - EPOCH_S;
    for (; rest != 0 && rest % 10 == 0; rest /= 10) {
        zeros++;
    }
    *out_fraction = rest == 0 ? 0 : rest << 3 | (zeros - 1);
}

static void put_times(struct writing *w, const int64_t *times)
{
    AUTO(buf_release) struct buf seconds = {0};
    AUTO(buf_release) struct buf fractions = {0};
    size_t size = w->column->values * sizeof(int64_t);
    keep(w->to, buf_reserve(&seconds, size + 1));
    keep(w->to, buf_reserve(&fractions, size + 1));
    if (w->to->status == STATUS_OK) {
        int64_t *second = (void *)seconds.data, *fraction = (void *)fractions.data;
        for (uint64_t i = 0; i < w->column->values; i++) {
            split_time(times[i], &second[i], &fraction[i]);
        }
        put_numbers(w, DATA, second, true);
        put_numbers(w, SECONDARY, fraction, false);
    }
}

/* Texts and their sizes, or decimals and their scales. */
static void put_texts(struct writing *w)
{
    bool is_decimal = w->column->column->type == COLUMN_DECIMAL;
    for (size_t g = 0; g < w->groups; g++) {
        w->begins[g] = w->column->groups[g].text_at;
    }
    put_stream(w, DATA, buf_bytes(&w->column->text), MARK_BYTES);
    put_numbers(w, is_decimal ? SECONDARY : LENGTH, (const void *)w->column->numbers.data,
                is_decimal);
}

static void put_words(struct writing *w)
{
    AUTO(buf_release) struct buf text = {0};
    AUTO(buf_release) struct buf sizes = {0};
    AUTO(buf_release) struct buf plain = {0};
    const struct words *words = &w->column->words;
    put_numbers(w, DATA, (const void *)w->column->codes.data, false);
    for (uint32_t i = 0; i < words->count; i++) {
        struct bytes word = words_at(words, i);
        int64_t size = (int64_t)word.size;
        keep(w->to, buf_append(&text, word.data, word.size));
        keep(w->to, buf_append(&sizes, &size, sizeof(size)));
    }
    put_stream(w, WORDS, buf_bytes(&text), NO_MARKS);
    if (w->to->status == STATUS_OK) {
        keep(w->to, runs_of_numbers((const void *)sizes.data, words->count, false, &plain));
    }
    put_stream(w, LENGTH, buf_bytes(&plain), NO_MARKS);
}

/* ---- a column ---- */

static bool prepare(struct writing *w)
{
    w->groups = w->column->group_count;
    uint64_t **const arrays[] = {&w->rows, &w->values, &w->begins};
    for (size_t i = 0; i < 3; i++) {
        *arrays[i] = take(w->to, (w->groups + 1) * sizeof(uint64_t));
    }
    w->entries = take(w->to, w->groups * sizeof(*w->entries));
    for (size_t g = 0; g < w->groups && w->to->status == STATUS_OK; g++) {
        const struct extremes *extremes = &w->column->groups[g].extremes;
        w->rows[g + 1] = w->rows[g] + extremes->values + extremes->nulls;
        w->values[g + 1] = w->values[g] + extremes->values;
        w->entries[g] = take(w->to, sizeof(**w->entries));
        uint64_t *positions = take(w->to, POSITIONS_MAX * sizeof(*positions));
        if (positions != NULL) {
            *w->entries[g] = (Orc__Entry)ORC__ENTRY__INIT;
            w->entries[g]->positions = positions;
            w->entries[g]->facts = facts_of(w->column->column, extremes, &w->to->arena);
        }
    }
    return w->to->status == STATUS_OK;
}

static void put_index(struct writing *w)
{
    struct streams *s = w->to;
    Orc__Index index = ORC__INDEX__INIT;
    index.n_entries = w->groups;
    index.entries = w->entries;
    size_t before = s->index.size;
    if (s->arena.failed) {
        keep(s, STATUS_NO_MEMORY);
    }
    if (s->status == STATUS_OK) {
        keep(s, pack_message(w->codec, &index.base, &s->index));
        list(s, s->index_list, &s->index_count, ROW_INDEX, w->number, s->index.size - before);
    }
}

static Orc__Encoding *encoding_of(struct streams *s, uint32_t words)
{
    Orc__Encoding *encoding = take(s, sizeof(*encoding));
    if (encoding != NULL) {
        *encoding = (Orc__Encoding)ORC__ENCODING__INIT;
        encoding->kind = words == 0 ? ENCODED_PLAIN : ENCODED_BY_WORDS;
        encoding->words = words;
    }
    return encoding;
}

Orc__Encoding *streams_add(struct streams *s, const struct gathered *c,
                           const struct orc_options *options)
{
    struct writing w = {.to = s, .column = c, .number = c->column->number, .codec = options->codec};
    const void *numbers = c->numbers.data;
    bool by_words = !c->no_dictionary && c->words.count > 0 &&
                    c->words.count <= options->dictionary_share * (double)c->values;
    if (!prepare(&w)) {
        return NULL;
    }
    if (c->values < c->entries) {
        put_bits(&w, PRESENT, c->present.data, 1, w.rows);
    }
    switch (c->column->type) {
    case COLUMN_BOOLEAN:
        put_bits(&w, DATA, numbers, sizeof(int64_t), w.values);
        break;
    case COLUMN_TINYINT:
        put_small(&w, numbers);
        break;
    case COLUMN_FLOAT:
    case COLUMN_DOUBLE:
        put_reals(&w, numbers);
        break;
    case COLUMN_STRING:
    case COLUMN_BINARY:
        (by_words ? put_words : put_texts)(&w);
        break;
    case COLUMN_TIMESTAMP:
        put_times(&w, numbers);
        break;
    case COLUMN_DECIMAL:
        put_texts(&w);
        break;
    case COLUMN_ARRAY:
    case COLUMN_MAP:
        put_numbers(&w, LENGTH, numbers, false);
        break;
    case COLUMN_STRUCT:
        break;
    case COLUMN_SMALLINT:
    case COLUMN_INT:
    case COLUMN_BIGINT:
    case COLUMN_DATE:
    case COLUMN_TYPES:
    default:
        put_numbers(&w, DATA, numbers, true);
    }
    put_index(&w);
    return encoding_of(s, by_words ? c->words.count : 0);
}
