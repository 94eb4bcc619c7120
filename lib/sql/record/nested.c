/* A value is rewritten in one pass. Members are written as they come, and moved only if they were out
 * of order. */
#include "lib/sql/record/nested.h"

#include "base/array.h"
#include "lib/record/debezium.h"
#include "lib/record/names.h"
#include "lib/record/numeral.h"

/* A member in the output, with the comma behind it. */
struct entry {
    struct bytes key;
    size_t from, size;
};

struct rewriter {
    const struct nested_conversion *conversion;
    bool is_instant;   /* of the present element or field */
    uint64_t time_key; /* ditto */
    struct json_reader *json;
    struct json out;
    struct buf entries; /* of the objects that are open */
    struct nested_mismatch *mismatch;
};

static inline void put(struct rewriter *w, const void *data, size_t size)
{
    struct buf *out = &w->out.out;
    if (out->capacity - out->size <= size && buf_reserve(out, size + 256) != STATUS_OK) {
        w->out.failed = true;
        return;
    }
    memcpy(out->data + out->size, data, size);
    out->size += size;
}

/* In place of the last comma. */
static bool close_with(struct rewriter *w, char closer)
{
    struct buf *out = &w->out.out;
    out->size -= !w->out.failed && out->data[out->size - 1] == ',';
    put(w, &closer, 1);
    return json_take(w->json, (uint8_t)closer);
}

/* ---- scalars ---- */

void nested_write(struct type type, union cell cell, struct json *out)
{
    char room[CELL_TEXT_BYTES];
    bool is_string = (type_is_text(type) && !type_is_json(type)) || type_is_time(type);
    out->needs_comma = false;
    if (type_is_binary(type)) {
        json_base64(out, NULL, cell.text);
    } else {
        (is_string ? json_text : json_raw)(out, NULL, cell_text(type, cell, room));
    }
}

static bool convert(const struct rewriter *w, struct type from, struct type to, struct bytes text,
                    bool is_quoted, union cell *out)
{
    struct arena *arena = w->json->arena;
    if (w->conversion->has_debezium_times && to.kind == TYPE_TIMESTAMP && !is_quoted &&
        debezium_check_time(text)) {
        return false;
    }
    if (from.kind == TYPE_NULL || type_is_json(from)) {
        if (w->conversion->time_units && record_is_unix_time(to, text)) {
            w->mismatch->why = record_read_time(w->conversion->time_units, w->time_key, to.kind,
                                                text, is_quoted, arena, &out->integer);
            return !w->mismatch->why;
        }
        return record_read_cell(to, text, is_quoted, arena, out);
    }
    return type_converts(from, to) && record_read_cell(from, text, is_quoted, arena, out) &&
           cell_convert(from, *out, to, arena, out) == CONVERT_OK;
}

/* The size of the value at `json` if it is evidently canonical, as most are; else 0. */
static inline size_t canonical_size(const struct json_reader *json, struct type type)
{
    const uint8_t *at = json->at, *end = json->end;
    if (*at == '"' && type_is_text(type)) {
        do {
            at++;
        } while (at < end && *at != '"' && *at != '\\' && *at >= ' ' && *at < 0x7f);
        size_t size = (size_t)(at - json->at) + 1;
        return at < end && *at == '"' && size - 2 <= type.length ? size : 0;
    }
    while (at < end && *at >= '0' && *at <= '9') {
        at++;
    }
    size_t size = (size_t)(at - json->at);
    size_t most = type.kind == TYPE_BIGINT ? 18 : type.kind == TYPE_INTEGER ? 9 : 0;
    return size <= most && *json->at != '0' && at < end && *at != '.' && (*at | 0x20) != 'e' ? size
                                                                                             : 0;
}

static bool rewrite_scalar(struct rewriter *w, struct type from, struct type to)
{
    enum { EXACT_BYTES_MAX = 16 };
    struct bytes text = bytes_of(w->json->at, canonical_size(w->json, to));
    bool is_quoted = text.data[0] == '"';
    union cell cell;
    if (text.size > 0 && !type_is_binary(from)) {
        w->json->at += text.size;
        put(w, text.data, text.size);
        return true;
    }
    if (is_quoted ? scan_text(w->json, &text) != STATUS_OK : !scan_value(w->json, &text)) {
        return false;
    }
    if (type_is_json(to) && !is_quoted && text.size > EXACT_BYTES_MAX) {
        put(w, text.data, text.size);
        return true;
    }
    if (type_is_json(to)) {
        from = to;
        to = is_quoted ? type_string() : type_of(text.data[0] > 'a' ? TYPE_BOOLEAN : TYPE_NUMBER);
    }
    if (record_means_null(to, text)) {
        put(w, "null", 4);
        return true;
    }
    if (!convert(w, from, to, text, is_quoted, &cell)) {
        return false;
    }
    if (to.kind == TYPE_TIMESTAMP && w->conversion->write_time) {
        w->conversion->write_time(&w->out, cell.integer, w->is_instant);
    } else {
        nested_write(to, cell, &w->out);
    }
    return true;
}

/* ---- the order of members ---- */

static size_t entry_count(const struct rewriter *w)
{
    return w->entries.size / sizeof(struct entry);
}

static struct entry *entry_at(const struct rewriter *w, size_t i)
{
    return (struct entry *)(void *)w->entries.data + i;
}

static bool add_entry(struct rewriter *w, struct entry entry)
{
    w->out.failed |= buf_append(&w->entries, &entry, sizeof(entry)) != STATUS_OK;
    return !w->out.failed;
}

static int compare_texts(struct bytes a, struct bytes b)
{
    const union cell first = {.text = a};
    const union cell second = {.text = b};
    return cell_compare(type_string(), first, second);
}

static int compare_entries(const void *left, const void *right)
{
    const struct entry *a = left, *b = right;
    int order = compare_texts(a->key, b->key);
    return order != 0 ? order : a->from < b->from ? -1 : 1;
}

/* The output from `start` on becomes the entries from `first` on, which are then dropped. */
static bool close_object(struct rewriter *w, size_t start, size_t first)
{
    struct buf *out = &w->out.out;
    size_t i = first, end = out->size;
    for (; i < entry_count(w) && entry_at(w, i)->from == start; i++) {
        start += entry_at(w, i)->size;
    }
    if (w->out.failed || buf_reserve(out, end - start + 1) != STATUS_OK) {
        w->out.failed = true;
        return false;
    }
    for (; i < entry_count(w); i++) {
        put(w, out->data + entry_at(w, i)->from, entry_at(w, i)->size);
    }
    memmove(out->data + start, out->data + end, out->size - end);
    out->size -= end - start;
    w->entries.size = first * sizeof(struct entry);
    return close_with(w, '}');
}

static struct entry begin_member(struct rewriter *w, struct bytes key)
{
    struct entry entry = {.key = key, .from = w->out.out.size};
    w->out.needs_comma = false;
    json_text(&w->out, NULL, key);
    put(w, ":", 1);
    return entry;
}

static struct entry end_member(struct rewriter *w, struct entry entry)
{
    put(w, ",", 1);
    entry.size = w->out.out.size - entry.from;
    return entry;
}

/* ---- containers, from behind their opening bracket ---- */

static bool rewrite(struct rewriter *w, struct type from, struct type to);

/* Of an element or a field. */
static bool rewrite_part(struct rewriter *w, struct type from, struct type to)
{
    const struct json_reader start = *w->json;
    const size_t size = w->out.out.size, entries = w->entries.size;
    bool is_read = rewrite(w, from, to);
    if (is_read || !w->conversion->nulls_misfits || w->out.failed) {
        return is_read;
    }
    *w->json = start;
    w->out.out.size = size;
    w->entries.size = entries;
    put(w, "null", 4);
    return scan_value(w->json, NULL);
}

static bool rewrite_array(struct rewriter *w, struct type from, struct type to)
{
    for (bool more = json_peek(w->json) != ']'; more; more = json_take(w->json, ',')) {
        if (!rewrite_part(w, from, to)) {
            return false;
        }
        put(w, ",", 1);
    }
    return close_with(w, ']');
}

static bool read_key(struct rewriter *w, struct type type, struct bytes *out)
{
    union cell key = {0};
    bool is_read = scan_text(w->json, &key.text) == STATUS_OK && json_take(w->json, ':');
    if (is_read && !type_has_bytes(type)) {
        is_read = record_read_cell(type, key.text, true, w->json->arena, &key) &&
                  cell_convert(type, key, type_string(), w->json->arena, &key) == CONVERT_OK;
    }
    *out = key.text;
    return is_read;
}

/* Of equal keys the last one counts. */
static bool rewrite_map(struct rewriter *w, struct type from, const struct json_shape *to)
{
    size_t start = w->out.out.size, first = entry_count(w);
    for (bool more = json_peek(w->json) != '}'; more; more = json_take(w->json, ',')) {
        struct bytes key;
        if (!read_key(w, to->key, &key)) {
            return false;
        }
        struct entry entry = begin_member(w, key);
        if (!rewrite_part(w, from, to->element) || !add_entry(w, end_member(w, entry))) {
            return false;
        }
    }
    if (entry_count(w) > first + 1) {
        array_sort(entry_at(w, first), entry_count(w) - first, sizeof(struct entry),
                   compare_entries);
    }
    for (size_t i = first + 1; i < entry_count(w); i++) {
        if (bytes_equal(entry_at(w, i - 1)->key, entry_at(w, i)->key)) {
            entry_at(w, i - 1)->size = 0;
        }
    }
    return close_object(w, start, first);
}

struct slot {
    const struct definition *field;
    size_t entry;
};

static struct slot next_slot(struct slot slot)
{
    return (struct slot){slot.field->next, slot.entry + 1};
}

/* A name in another case will do for a field that has no value under another name. */
static struct slot find_slot(const struct rewriter *w, struct slot slot, struct bytes name)
{
    struct slot alike = {0};
    for (; slot.field && !bytes_equal(slot.field->spelling, name); slot = next_slot(slot)) {
        const struct entry *entry = entry_at(w, slot.entry);
        if (slot.field->is_unquoted && (entry->size == 0 || bytes_equal(entry->key, name)) &&
            names_match(slot.field->spelling, name)) {
            alike = slot;
        }
    }
    return slot.field ? slot : alike;
}

static bool rewrite_field(struct rewriter *w, struct type from, struct slot slot, struct bytes name)
{
    struct entry entry = begin_member(w, slot.field->spelling);
    entry.key = name;
    w->is_instant = slot.field->is_instant;
    const uint64_t outer = w->time_key;
    w->time_key = time_column_key(time_column_key(outer, bytes_of(".", 1)), slot.field->spelling);
    bool is_read = rewrite_part(w, from, slot.field->type);
    w->time_key = outer;
    *entry_at(w, slot.entry) = end_member(w, entry);
    return is_read;
}

static bool rewrite_row(struct rewriter *w, const struct json_shape *from,
                        const struct json_shape *to)
{
    const struct slot first = {to->fields, entry_count(w)};
    const struct definition *source = from->fields;
    bool by_position = source && shape_converts_by_position(from, to), is_read = true;
    size_t start = w->out.out.size;
    for (const struct definition *field = to->fields; field; field = field->next) {
        is_read = add_entry(w, (struct entry){0});
    }
    struct slot next = first;
    for (bool more = json_peek(w->json) != '}'; more; more = json_take(w->json, ',')) {
        struct bytes name;
        if (!is_read || !read_key(w, type_string(), &name)) {
            return false;
        }
        bool is_next = next.field && (by_position || bytes_equal(next.field->spelling, name));
        struct slot slot = is_next ? next : find_slot(w, first, name);
        is_read = slot.field ? rewrite_field(w, source ? source->type : from->element, slot, name)
                             : scan_value(w->json, NULL);
        next = slot.field ? next_slot(slot) : next;
        source = source ? source->next : NULL;
    }
    for (next = first; is_read && next.field; next = next_slot(next)) {
        if (entry_at(w, next.entry)->size == 0) {
            struct entry entry = begin_member(w, next.field->spelling);
            put(w, "null", 4);
            *entry_at(w, next.entry) = end_member(w, entry);
        }
    }
    return is_read && close_object(w, start, first.entry);
}

static bool rewrite_container(struct rewriter *w, struct type from, struct type to)
{
    struct json_reader *json = w->json;
    uint8_t opener = *json->at++;
    const struct json_shape any = {.is_object = opener == '{', .key = type_string(), .element = to};
    const struct json_shape *source =
        &w->conversion->shapes[type_is_nested(from) ? from.precision : 0];
    const struct json_shape *shape =
        type_is_nested(to) ? &w->conversion->shapes[to.precision] : &any;
    if (shape->is_object != any.is_object) { /* PHP and Lua write an empty map as [] */
        put(w, "{}", 2);
        return shape->is_object && !shape->fields && json_take(json, ']');
    }
    put(w, &opener, 1);
    w->is_instant = shape->is_instant;
    bool is_read = ++json->depth <= json->depth_max &&
                   (shape->fields      ? rewrite_row(w, source, shape)
                    : shape->is_object ? rewrite_map(w, source->element, shape)
                                       : rewrite_array(w, source->element, shape->element));
    json->depth--;
    return is_read;
}

static bool rewrite(struct rewriter *w, struct type from, struct type to)
{
    struct json_reader *json = w->json;
    uint8_t first = json_peek(json);
    const uint8_t *start = json->at;
    bool is_read;
    if (type_is_json(to) && (first == '{' || first == '[')) {
        is_read = rewrite_container(w, from, to);
    } else if (first == 'n' || first == 0 || type_is_nested(to)) {
        put(w, "null", 4);
        is_read = json_take_word(json, "null") || json_take_word(json, "\"\"");
    } else {
        is_read = rewrite_scalar(w, from, to);
    }
    if (!is_read && !w->mismatch->value.data) {
        json->at = start;
        (void)scan_value(json, &w->mismatch->value);
        w->mismatch->type = to;
    }
    return is_read && w->out.out.size <= STRING_LENGTH_MAX;
}

/* ---- a shortcut for flat values that are canonical already ---- */

static inline bool pass_sign(struct json_reader *json, uint8_t sign)
{
    return json->at < json->end && *json->at++ == sign;
}

/* Something must follow it. */
static inline bool pass_scalar(struct json_reader *json, struct type type)
{
    size_t size = json->at < json->end && type.precision == 0 ? canonical_size(json, type) : 0;
    json->at += size;
    return size > 0 && json->at < json->end;
}

/* That of the field, or in a map a greater one than the last. */
static bool pass_key(struct json_reader *json, const struct definition *field, struct bytes *last)
{
    struct bytes before = *last;
    const uint8_t *from = json->at;
    if (!pass_scalar(json, type_string())) {
        return false;
    }
    *last = bytes_of(from + 1, (size_t)(json->at - from) - 2);
    return pass_sign(json, ':') && (field ? bytes_equal(*last, field->spelling)
                                          : !before.data || compare_texts(before, *last) < 0);
}

static bool pass_canonical(struct json_reader *json, const struct json_shape *shape)
{
    const struct definition *field = shape->fields;
    struct bytes key = {0};
    if (!pass_sign(json, shape->is_object ? '{' : '[') ||
        (shape->is_object && !field && !type_is_text(shape->key))) {
        return false;
    }
    do {
        if ((shape->is_object && !pass_key(json, field, &key)) ||
            !pass_scalar(json, field ? field->type : shape->element)) {
            return false;
        }
        field = field ? field->next : NULL;
    } while (pass_sign(json, ','));
    return !field && json->at[-1] == (shape->is_object ? '}' : ']');
}

enum convert nested_read(const struct nested_conversion *conversion, struct json_reader *json,
                         struct bytes *out, struct nested_mismatch *mismatch)
{
    struct rewriter w = {.conversion = conversion,
                         .time_key = conversion->time_key,
                         .json = json,
                         .mismatch = mismatch};
    const uint8_t *start = json->at;
    if (conversion->from.kind == TYPE_NULL &&
        pass_canonical(json, &conversion->shapes[conversion->to.precision])) {
        *out = bytes_of(start, (size_t)(json->at - start));
        return CONVERT_OK;
    }
    json->at = start;
    *mismatch = (struct nested_mismatch){0};
    bool is_read = rewrite(&w, conversion->from, conversion->to);
    bool is_long = w.out.out.size > STRING_LENGTH_MAX;
    *out = bytes_of(start, (size_t)(json->at - start));
    if (is_read && !bytes_equal(*out, buf_bytes(&w.out.out))) {
        *out = arena_copy(json->arena, buf_bytes(&w.out.out));
    }
    json->arena->failed |= w.out.failed;
    buf_release(&w.out.out);
    buf_release(&w.entries);
    return json->arena->failed ? CONVERT_MEMORY
           : is_read           ? CONVERT_OK
           : is_long           ? CONVERT_OVERFLOW
                               : CONVERT_INVALID;
}

/* ---- order ---- */

/* Where tokens of different kinds meet, the lower kind is less. */
enum token_kind { KIND_END, KIND_NULL, KIND_BOOLEAN, KIND_NUMBER, KIND_STRING, KIND_SIGN };

static enum token_kind next_token(struct json_reader *json, struct bytes *out)
{
    uint8_t first = json_peek(json);
    if (first == '"' && scan_text(json, out) == STATUS_OK) {
        return KIND_STRING;
    }
    if (!strchr("[]{},:", first) && scan_value(json, out)) {
        return first == 'n' ? KIND_NULL : first > 'a' ? KIND_BOOLEAN : KIND_NUMBER;
    }
    *out = bytes_of(json->at, json->at < json->end);
    json->at += out->size;
    return strchr("]}", first) ? KIND_END : KIND_SIGN;
}

int nested_compare(struct bytes a, struct bytes b, struct arena *arena)
{
    struct json_reader left = scan_of(a, arena), right = scan_of(b, arena);
    int order = 0;
    while (order == 0 && (left.at < left.end || right.at < right.end)) {
        struct numeral x, y;
        enum token_kind kind = next_token(&left, &a), other = next_token(&right, &b);
        bool are_numbers = kind == KIND_NUMBER && numeral_read(a, &x) && numeral_read(b, &y);
        order = kind != other ? (int)kind - (int)other
                : are_numbers ? numeral_compare(&x, &y)
                              : compare_texts(a, b);
    }
    return order;
}
