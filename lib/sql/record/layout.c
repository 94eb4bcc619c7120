/* Reads a record by its steps: see layout.h. The functions for values return where the value ends,
 * or NULL if it is not of the usual form. None reads outside of the record. */
#include "lib/sql/record/layout.h"

#if defined(__SSE2__)
#    include <emmintrin.h>
#endif

/* The shortcut rests when more than one record in MISS_COST + 1 does not fit. */
enum { MISS_COST = 3, DEBT_MAX = 512, PAUSE_RECORDS = 16384 };

enum { RECORD_BYTES_MIN = 16 };

/* ---- values ---- */

/* The first quote, backslash, control character or byte that is no ASCII; or `end`. */
static inline const uint8_t *find_special(const uint8_t *at, const uint8_t *end)
{
#if defined(__SSE2__)
    for (;; at += 16) {
        bool is_last = end - at < 16;
        const uint8_t *from = is_last ? end - 16 : at;
        __m128i bytes = _mm_loadu_si128((const __m128i *)(const void *)from);
        __m128i marks = _mm_or_si128(_mm_or_si128(_mm_cmpeq_epi8(bytes, _mm_set1_epi8('"')),
                                                  _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\\'))),
                                     _mm_cmplt_epi8(bytes, _mm_set1_epi8(' ')));
        unsigned found = (unsigned)_mm_movemask_epi8(marks);
        if (is_last) {
            return at + __builtin_ctz((found | 1U << 16) >> (at - from));
        }
        if (found != 0) {
            return at + __builtin_ctz(found);
        }
    }
#else
    while (at < end && *at != '"' && *at != '\\' && *at >= ' ' && *at < 0x80) {
        at++;
    }
    return at;
#endif
}

/* Of ASCII, without escapes. */
static inline const uint8_t *read_string(const uint8_t *at, const uint8_t *end)
{
    if (*at != '"') {
        return NULL;
    }
    at = find_special(at + 1, end);
    return at < end && *at == '"' ? at + 1 : NULL;
}

/* The digits, up to eight, with which the word begins. Returns how many there are. */
static inline unsigned read_digits(uint64_t word, uint64_t *out)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    word ^= '0' * ones;
    uint64_t others = ((word + 0x76 * ones) | word) & 0x80 * ones;
    unsigned count = others == 0 ? 8 : (unsigned)__builtin_ctzll(others) / 8;
    word <<= (64 - 8 * count) % 64;
    word = (word * 10 + (word >> 8)) & UINT64_C(0x00FF00FF00FF00FF);
    word = (word * 100 + (word >> 16)) & UINT64_C(0x0000FFFF0000FFFF);
    *out = (word * 10000 + (word >> 32)) & UINT32_MAX;
    return count;
}

/* Of up to 18 digits, without a sign. */
static inline const uint8_t *read_integer(const uint8_t *from, const uint8_t *end, uint64_t *out)
{
    const uint8_t *at = from;
    uint64_t value = 0;
    if (end - at >= 8) {
        at += read_digits(get_u64(at), &value);
    }
    for (; at < end && *at >= '0' && *at <= '9'; at++) {
        value = value * 10 + (uint64_t)(*at - '0');
    }
    *out = value;
    bool is_whole = at < end && *at != '.' && (*at | 0x20) != 'e';
    return at > from && at - from <= 18 && is_whole && (*from != '0' || at - from == 1) ? at : NULL;
}

/* Of the text after a minute: ":30", ":30.125" or ":30.125678", and then perhaps Z. -1: it is other. */
static inline int64_t read_seconds(const uint8_t *at, const uint8_t *end)
{
    end -= end[-1] == 'Z';
    bool has_fraction = end - at >= 7 && at[3] == '.';
    unsigned tens = at[1] - (unsigned)'0', seconds = at[2] - (unsigned)'0', ms = 0;
    if (at[0] != ':' || tens > 5 || seconds > 9 || (!has_fraction && end - at != 3)) {
        return -1;
    }
    for (const uint8_t *digit = at + 4; has_fraction && digit < end; digit++) {
        if (*digit < '0' || *digit > '9') {
            return -1;
        }
        ms = digit < at + 7 ? ms * 10 + (unsigned)(*digit - '0') : ms;
    }
    return (int64_t)(tens * 10 + seconds) * MS_SECOND + ms;
}

/* In UTC. Its date and minute are parsed only when they change. */
static inline const uint8_t *read_timestamp(struct minute *minute, const uint8_t *at,
                                            const uint8_t *end, int64_t *out)
{
    enum { HOUR_BYTES = 13, MINUTE_BYTES = sizeof(minute->text), SECOND_BYTES = MINUTE_BYTES + 3 };
    const uint8_t *behind = read_string(at, end), *text = at + 1;
    int64_t ms =
        behind && behind - text > SECOND_BYTES ? read_seconds(text + MINUTE_BYTES, behind - 1) : -1;
    if (ms < 0) {
        return NULL;
    }
    if (memcmp(text, minute->text, MINUTE_BYTES) != 0) {
        int64_t start;
        if (text[HOUR_BYTES] != ':' ||
            !time_parse(TYPE_TIMESTAMP, bytes_of(text, SECOND_BYTES), &start)) {
            return NULL;
        }
        memcpy(minute->text, text, MINUTE_BYTES);
        minute->ms = floor_to(start, MS_MINUTE);
    }
    *out = minute->ms + ms;
    return behind;
}

/* ---- steps ---- */

static inline bool step_fits(const struct step *step, const uint8_t *at, const uint8_t *end)
{
    uint64_t words[2];
    size_t left = (size_t)(end - at);
    if (left > sizeof(words)) {
        memcpy(words, at, sizeof(words));
        return (((words[0] ^ step->words[0]) & step->masks[0]) |
                ((words[1] ^ step->words[1]) & step->masks[1])) == 0 &&
               step->action != STEP_END;
    }
    bool fits = step->action == STEP_END ? left == step->size : left > step->size;
    for (size_t i = 0; fits && i < step->size; i++) {
        fits = at[i] == ((const uint8_t *)step->words)[i];
    }
    return fits;
}

static inline const uint8_t *read_usual(const struct record_reader *reader, const struct step *step,
                                        const uint8_t *at, const uint8_t *end, union cell *out)
{
    const struct type *type = &reader->columns[step->column].type;
    const uint8_t *behind = NULL;
    if (step->action == STEP_INTEGER) {
        uint64_t value;
        behind = read_integer(at, end, &value);
        out->integer = (int64_t)value;
        return value <= INT32_MAX || type->kind == TYPE_BIGINT ? behind : NULL;
    }
    if (step->action == STEP_STRING && (behind = read_string(at, end))) {
        out->text = bytes_of(at + 1, (size_t)(behind - at - 2));
        return out->text.size <= type->length ? behind : NULL;
    }
    return step->action == STEP_TIMESTAMP
               ? read_timestamp(&reader->layouts->minutes[step->column], at, end, &out->integer)
               : NULL;
}

/* NULL: the value has an error. */
static const uint8_t *read_unusual(struct record_reader *reader, const struct step *step,
                                   struct bytes rest, const struct record_sink *sink)
{
    struct json_reader json = {rest.data, rest.data + rest.size, sink->arena, 0, JSON_DEPTH_MAX};
    bool is_read = step->action == STEP_SKIP ? scan_skip(&json, reader->is_strict)
                                             : json_read_column(reader, step->column, &json, sink);
    return is_read ? json.at : NULL;
}

static bool follow_steps(struct record_reader *reader, struct bytes record,
                         const struct record_sink *sink)
{
    const uint8_t *at = record.data, *end = at + record.size;
    const struct column *columns = sink->batch->columns + sink->first;
    size_t row = sink->batch->count;
    for (size_t i = 0, count = reader->count; i < count; i++) {
        columns[i].nulls[row] = 1;
    }
    for (const struct step *step = reader->layouts->steps; step;) {
        if (!step_fits(step, at, end)) {
            step = step->other;
            continue;
        }
        const uint8_t *from = at + step->size;
        if (step->action == STEP_SKIP) {
            at = *from == '"' ? read_string(from, end) : read_integer(from, end, &(uint64_t){0});
        } else if (step->action > STEP_SKIP) {
            columns[step->column].nulls[row] = 0;
            at = read_usual(reader, step, from, end, &columns[step->column].cells[row]);
        } else if (step->action == STEP_END) {
            return true;
        } else {
            at = from;
        }
        if (!at && !(at = read_unusual(reader, step, bytes_of(from, (size_t)(end - from)), sink))) {
            return false;
        }
        step = step->next;
    }
    return false;
}

/* With other parts, the row is checked later, and that needs the members that it had. */
static bool lacks_key(const struct record_reader *reader, const struct record_sink *sink)
{
    bool lacks = false;
    for (size_t i = 0; reader->keyed_stream.data && i < reader->count; i++) {
        lacks |= reader->columns[i].is_key &&
                 sink->batch->columns[sink->first + i].nulls[sink->batch->count];
    }
    return lacks;
}

bool layouts_read(struct record_reader *reader, struct bytes record, const struct record_sink *sink)
{
    struct layouts *layouts = reader->layouts;
    if (layouts->pause > 0 || record.size < RECORD_BYTES_MIN) {
        layouts->pause -= layouts->pause > 0;
        return false;
    }
    if (layouts->count > 0 && follow_steps(reader, record, sink)) {
        struct record_error ignored;
        layouts->debt -= layouts->debt > 0;
        return reader->has_not_null ? nulls_are_allowed(reader, sink, &ignored)
                                    : !lacks_key(reader, sink);
    }
    layouts->debt += MISS_COST;
    if (layouts->debt > DEBT_MAX) { /* it starts afresh, since the producers may have changed */
        layouts->count = layouts->debt = 0;
        layouts->pause = PAUSE_RECORDS;
    } else {
        layouts_learn(reader, record, sink->arena);
    }
    return false;
}
