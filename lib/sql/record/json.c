#include <math.h>
#include <stdio.h>

#include "base/text.h"
#include "lib/record/duplicates.h"
#include "lib/record/names.h"
#include "lib/record/path.h"
#include "lib/sql/record/layout.h"

struct scan {
    struct record_reader *reader;
    const struct record_sink *sink;
    struct json_reader json;
    struct bytes record;
    const struct member *list; /* that is unfolded, and where it lies */
    struct bytes elements;
    bool has_resumed;          /* behind a broken line */
    bool has_repeat;           /* a member came twice */
    struct bytes *again;       /* gets the record without duplicates; NULL: they were looked for */
    size_t given, muted;       /* rows and errors: so far, and yet to be passed over */
    struct record_error error; /* name NULL: none yet */
};

static void malformed(struct scan *scan)
{
    struct record_error *error = &scan->error;
    if (error->name && error->name[0] == 'M') {
        return;
    }
    size_t at = (size_t)(scan->json.at - scan->record.data), offset;
    const char *encoding = scan->has_resumed ? NULL : record_encoding(scan->record, &offset);
    error->name = "MALFORMED_RECORD";
    error->offset = at;
    error->skips_rest = true;
    if (scan->has_resumed || !describe_framed_record(scan->record, error)) {
        (void)snprintf(error->text, sizeof(error->text), "invalid JSON at byte %zu%s%s%s", at + 1,
                       encoding ? ": the record is " : "", encoding ? encoding : "",
                       gzip_advice(scan->reader, scan->record));
    }
}

/* As json_peek() and json_take(), without a call where there are no blanks. */
static inline uint8_t peek(struct scan *scan)
{
    struct json_reader *json = &scan->json;
    return json->at<json->end && * json->at> ' ' ? *json->at : json_peek(json);
}

static inline bool take(struct scan *scan, uint8_t byte)
{
    if (peek(scan) != byte) {
        return false;
    }
    scan->json.at++;
    return true;
}

static inline bool skip(struct scan *scan)
{
    return scan_skip(&scan->json, scan->reader->is_strict);
}

/* A name that is not Unicode is that of no column. */
static bool take_name(struct scan *scan, struct bytes *out)
{
    struct scan_string name;
    if (scan->reader->is_strict) {
        return json_read_name(&scan->json, out) == STATUS_OK;
    }
    return scan_name(&scan->json, &name) &&
           scan_decode(&scan->json, &name, out) != STATUS_NO_MEMORY;
}

/* ---- values ---- */

/* true, false, NaN, Infinity, or a container as its source text. */
static bool take_other(struct scan *scan, const struct record_column *column, uint8_t first,
                       union cell *out)
{
    const uint8_t *from = scan->json.at;
    if (!skip(scan)) {
        malformed(scan);
        return false;
    }
    struct bytes text = bytes_of(from, (size_t)(scan->json.at - from));
    if (first != 't' && first != 'f' && !utf8_is_valid(text)) {
        malformed(scan);
        return false;
    }
    if (type_is_text(column->type)) {
        return cell_from_text(column, text, false, scan->sink->arena, out, &scan->error);
    }
    if ((first != 't' && first != 'f') || type_is_time(column->type) ||
        (column->reading == READING_STANDARD && column->type.kind != TYPE_BOOLEAN)) {
        return coercion(column, text, &scan->error);
    }
    if (type_is_binary(column->type)) {
        out->text = bytes_of(first == 't' ? "\1" : "\0", 1);
    } else if (type_is_double(column->type)) {
        *out = (union cell){.exact = {first == 't', 0}};
    } else {
        out->integer = (first == 't') * power_of_ten(column->type.scale);
    }
    return true;
}

static bool take_number(struct scan *scan, const struct record_column *column, union cell *out)
{
    struct json_decimal number;
    const uint8_t *from = scan->json.at;
    if (json_read_number(&scan->json, &number) != STATUS_OK) {
        scan->json.at = from;
        return take_other(scan, column, *from, out);
    }
    struct bytes text = bytes_of(from, (size_t)(scan->json.at - from));
    if (type_is_double(column->type) && (column->type.kind != TYPE_NUMBER || text.size < 16)) {
        *out = (union cell){.exact = {decimal_as_double(&number, text), 0}};
        bool is_exact = column->type.kind != TYPE_NUMBER || fabs(out->number) < 0x1p53;
        if (isfinite(out->number) && is_exact) {
            return true;
        }
    }
    if (column->type.kind >= TYPE_INTEGER && type_is_integer(column->type) &&
        number.exponent == 0 && text.size < 19) {
        out->integer = number.negative ? -(int64_t)number.digits : (int64_t)number.digits;
        if (column->type.kind == TYPE_BIGINT || number.digits <= INT32_MAX) {
            return true;
        }
    }
    if (column->type.kind == TYPE_BOOLEAN && column->reading != READING_STANDARD) {
        out->integer = number.digits != 0;
        return true;
    }
    return cell_from_text(column, text, false, scan->sink->arena, out, &scan->error);
}

static bool take_string(struct scan *scan, const struct record_column *column, union cell *out,
                        uint8_t *out_is_null)
{
    const uint8_t *from = scan->json.at;
    bool is_strict = scan->reader->is_strict;
    struct bytes text = {0};
    if (json_read_string(&scan->json, &text) != STATUS_OK) {
        scan->json.at = is_strict ? scan->json.at : from;
        if (is_strict || scan_text(&scan->json, &text) != STATUS_OK) {
            malformed(scan);
            return false;
        }
    }
    if (type_is_text(column->type) && text.size <= column->type.length) {
        out->text = text;
        return true;
    }
    *out_is_null = !is_strict && record_means_null(column->type, text);
    return *out_is_null || cell_from_text(column, text, true, scan->sink->arena, out, &scan->error);
}

/* Outputs copy it, so it must be valid under any rules. */
static bool take_json(struct scan *scan, const struct record_column *column, union cell *out)
{
    const uint8_t *from = scan->json.at;
    bool is_canonical = column_is_canonical(column);
    if (is_canonical && cell_from_nested(column, &scan->json, out, &scan->error)) {
        return true;
    }
    scan->json.at = from;
    if (!scan_skip(&scan->json, !is_canonical)) {
        malformed(scan);
        return false;
    }
    out->text = bytes_of(from, (size_t)(scan->json.at - from));
    return !is_canonical;
}

static bool take_value(struct scan *scan, size_t i)
{
    const struct record_column *column = &scan->reader->columns[i];
    struct column *to = &scan->sink->batch->columns[scan->sink->first + i];
    size_t row = scan->sink->batch->count;
    uint8_t first = peek(scan);
    if (first == 'n' || column_is_skipped(column)) {
        bool is_null = skip(scan);
        to->nulls[row] = 1;
        if (!is_null) {
            malformed(scan);
        }
        return is_null;
    }
    to->nulls[row] = 0;
    if (type_is_json(column->type)) {
        bool is_empty = column_is_canonical(column) && json_take_word(&scan->json, "\"\"");
        to->nulls[row] = is_empty;
        return is_empty || take_json(scan, column, &to->cells[row]);
    }
    if (first == '"') {
        return take_string(scan, column, &to->cells[row], &to->nulls[row]);
    }
    if (first == '-' || (first >= '0' && first <= '9')) {
        return take_number(scan, column, &to->cells[row]);
    }
    return take_other(scan, column, first, &to->cells[row]);
}

bool json_read_column(struct record_reader *reader, size_t column, struct json_reader *json,
                      const struct record_sink *sink)
{
    struct scan scan; /* not zeroed: the text of its error is long */
    scan.reader = reader;
    scan.sink = sink;
    scan.json = *json;
    scan.record = bytes_of(json->at, (size_t)(json->end - json->at));
    scan.error.name = NULL;
    scan.has_resumed = false;
    bool is_read = take_value(&scan, column);
    json->at = scan.json.at;
    return is_read;
}

/* A value that is only kept, or one with `nulls_misfits`, may fail its column, but must be JSON. */
static bool take_or_skip(struct scan *scan, size_t i)
{
    const struct record_column *column = &scan->reader->columns[i];
    struct json_reader json = scan->json;
    if ((column->nulls_misfits || (column->is_kept && column->is_unused)) && skip(scan)) {
        bool fits = json_read_column(scan->reader, i, &json, scan->sink);
        scan->sink->batch->columns[scan->sink->first + i].nulls[scan->sink->batch->count] |= !fits;
        return true;
    }
    scan->json = json;
    return take_value(scan, i);
}

/* For all columns that are mapped to it. */
static bool take_values(struct scan *scan, size_t column)
{
    const uint8_t *before = scan->json.at;
    bool is_good = take_or_skip(scan, column);
    while ((column = scan->reader->twins[column]) != SIZE_MAX) {
        scan->json.at = before;
        is_good &= take_or_skip(scan, column);
    }
    return is_good;
}

/* ---- objects ---- */

static bool take_object(struct scan *scan, const struct member *members);
static bool take_member(struct scan *scan, const struct member *member);

/* Passes over a value. If it is an array, the elements with these indexes are read. */
static bool take_indexed(struct scan *scan, const struct member *elements)
{
    const uint8_t *from = scan->json.at;
    for (const struct member *element = elements; element; element = element->next) {
        const struct path_step step = {.kind = PATH_INDEX, .index = element->index};
        if (step.index < 0 && path_enter(&scan->json, &step, false) == STATUS_OK &&
            !take_member(scan, element)) {
            return false;
        }
        scan->json.at = from;
    }
    if (!take(scan, '[')) {
        return skip(scan);
    }
    bool has_more = peek(scan) != ']';
    for (union cell index = {.integer = 0}; has_more; index.integer++) {
        char room[CELL_TEXT_BYTES];
        const struct member *element =
            json_find_member(elements, cell_text(type_of(TYPE_BIGINT), index, room));
        if (element ? !take_member(scan, element) : !skip(scan)) {
            return false;
        }
        has_more = take(scan, ',');
    }
    return take(scan, ']');
}

static bool has_only_fields_read(const struct record_reader *reader, const struct member *member)
{
    return member->members && column_is_skipped(&reader->columns[member->column]) &&
           reader->twins[member->column] == SIZE_MAX;
}

/* A value that fails its column does not end the record: what is behind it must be read. */
static bool take_member(struct scan *scan, const struct member *member)
{
    const uint8_t *before = scan->json.at;
    bool is_value = member->column != SIZE_MAX && !has_only_fields_read(scan->reader, member);
    if (is_value && !take_values(scan, member->column) && scan->error.name[0] == 'M') {
        return false;
    }
    if (member->elements) {
        scan->json.at = before;
        if (!take_indexed(scan, member->elements)) {
            malformed(scan);
            return false;
        }
    }
    if (!member->members && !member->is_list) { /* the root may have no column at all */
        return is_value || member->elements || skip(scan);
    }
    scan->json.at = before;
    uint8_t first = peek(scan);
    if (member->is_list ||
        (member->is_row && first == '[' && !scan->reader->has_list && member->column == SIZE_MAX)) {
        const uint8_t *from = scan->json.at;
        if (member->whole != SIZE_MAX) {
            (void)take_values(scan, member->whole);
            scan->json.at = before;
        }
        if (!skip(scan)) {
            malformed(scan);
            return false;
        }
        if (first == '[' && member->members) {
            scan->list = member;
            scan->elements = bytes_of(from, (size_t)(scan->json.at - from));
        }
        return true;
    }
    if (first != '{') {
        bool is_skipped = skip(scan);
        if (!is_skipped) {
            malformed(scan);
        }
        return is_skipped;
    }
    return take_object(scan, member->members);
}

/* Whether the member that is expected next stands there. */
static bool take_guess(struct json_reader *json, const struct member *guess, struct bytes *out_name)
{
    size_t size = guess->name.size + 3;
    bool is_there = guess->quoted && (size_t)(json->end - json->at) > size &&
                    memcmp(json->at, guess->quoted, size) == 0;
    *out_name = bytes_of(json->at + is_there, is_there ? guess->name.size : 0);
    json->at += is_there ? size : 0;
    return is_there;
}

/* Of several members whose names differ only in case, the one with the very name counts. */
static inline bool wants(const struct scan *scan, const struct member *member, struct bytes name)
{
    const struct record_sink *sink = scan->sink;
    return (member->any_case &&
            sink->batch->columns[sink->first + member->column].nulls[sink->batch->count]) ||
           bytes_equal(member->name, name);
}

/* The value of that name, for `member` and those that are alike. */
static bool take_named(struct scan *scan, const struct member *member, struct bytes name)
{
    const uint8_t *from = scan->json.at;
    bool is_taken = false;
    for (; member; member = member->alike) {
        if (wants(scan, member, name)) {
            scan->json.at = from;
            is_taken = true;
            if (!take_member(scan, member)) {
                return false;
            }
        }
    }
    return is_taken || skip_unmatched(scan->reader, &scan->json, name);
}

/* The same for a member that was guessed, and so has none alike. Most are one column's value. */
static inline bool take_guessed(struct scan *scan, const struct member *member, struct bytes name)
{
    if (member->any_case && !wants(scan, member, name)) {
        return skip(scan);
    }
    if (member->members || member->elements || member->is_list || member->column == SIZE_MAX ||
        scan->reader->twins[member->column] != SIZE_MAX) {
        return take_member(scan, member);
    }
    return take_or_skip(scan, member->column) || scan->error.name[0] != 'M';
}

static bool take_object(struct scan *scan, const struct member *members)
{
    const struct member *guess = members; /* records have their members in the same order */
    uint64_t object = ++scan->reader->objects;
    if (!take(scan, '{')) {
        malformed(scan);
        return false;
    }
    if (take(scan, '}')) {
        return true;
    }
    do {
        struct bytes name = {0};
        bool is_guessed = guess && take_guess(&scan->json, guess, &name);
        if (!is_guessed && !take_name(scan, &name)) {
            malformed(scan);
            return false;
        }
        const struct member *member = is_guessed ? guess : json_find_member(members, name);
        scan->has_repeat |= member && member_repeats(member, object);
        guess = member ? member->next : guess;
        if (is_guessed ? !take_guessed(scan, member, name) : !take_named(scan, member, name)) {
            malformed(scan);
            return false;
        }
    } while (take(scan, ','));
    if (!take(scan, '}')) {
        malformed(scan);
        return false;
    }
    return true;
}

bool json_read_part(struct record_reader *reader, size_t column, const struct member *member,
                    struct bytes text, const struct record_sink *sink, struct record_error *error)
{
    struct scan scan = {
        .reader = reader, .sink = sink, .json = scan_of(text, sink->arena), .record = text};
    struct member within = *member;
    within.column = SIZE_MAX;
    (void)(column != SIZE_MAX ? take_or_skip(&scan, column) : take_member(&scan, &within));
    *error = scan.error;
    return !error->name;
}

/* ---- rows ---- */

static void end_row(struct scan *scan)
{
    bool is_good = !scan->error.name && nulls_are_allowed(scan->reader, scan->sink, &scan->error);
    if (scan->again && (scan->has_repeat || !is_good)) {
        scan->muted = duplicates_erase(scan->again, scan->sink->arena) ? SIZE_MAX : 0;
        scan->again = NULL;
    }
    scan->given += scan->muted == 0;
    if (scan->muted > 0) {
        scan->muted--;
    } else if (is_good) {
        scan->sink->row(scan->sink->context);
    } else {
        scan->sink->error(scan->sink->context, &scan->error);
    }
    scan->error.name = NULL;
}

/* The row that was given last, again: columns outside the list are repeated. */
static void repeat(struct scan *scan, const union cell *cells, const uint8_t *nulls)
{
    size_t row = scan->sink->batch->count;
    for (size_t i = 0; i < scan->reader->count; i++) {
        struct column *to = &scan->sink->batch->columns[scan->sink->first + i];
        to->cells[row] = cells[i];
        to->nulls[row] = nulls[i];
    }
}

/* A row for each element; for an empty list one with NULLs. */
static void unfold(struct scan *scan)
{
    size_t count = scan->reader->count, row = scan->sink->batch->count;
    union cell *cells = arena_take(scan->sink->arena, count * sizeof(*cells));
    uint8_t *nulls = arena_take(scan->sink->arena, count + 1);
    const struct member *list = scan->list;
    if (!cells || !nulls) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const struct column *column = &scan->sink->batch->columns[scan->sink->first + i];
        cells[i] = column->cells[row];
        nulls[i] = column->nulls[row];
    }
    scan->json.at = scan->elements.data;
    scan->json.end = scan->elements.data + scan->elements.size;
    (void)take(scan, '[');
    if (peek(scan) == ']') {
        end_row(scan);
        return;
    }
    do {
        repeat(scan, cells, nulls);
        bool is_object = peek(scan) == '{';
        scan->error.offset = (size_t)(scan->json.at - scan->record.data);
        if (is_object) {
            (void)take_object(scan, list->members);
        } else if (!skip(scan)) {
            return;
        }
        end_row(scan);
    } while (take(scan, ','));
}

/* The rows of the value that comes next. False: it is malformed, and has ended the record. */
static bool take_rows(struct scan *scan)
{
    const struct member *root = &scan->reader->root;
    const struct record_sink *sink = scan->sink;
    const struct column *columns = sink->batch->columns + sink->first;
    for (size_t i = 0, count = scan->reader->count, row = sink->batch->count; i < count; i++) {
        columns[i].nulls[row] = 1;
    }
    scan->list = NULL;
    bool is_whole, is_object = peek(scan) == '{';
    scan->error.offset = (size_t)(scan->json.at - scan->record.data);
    if (root->is_list || !is_object) { /* "$" itself is the value, or a list */
        is_whole = take_member(scan, root);
    } else {
        const uint8_t *before = scan->json.at;
        is_whole = take_object(scan, root->members);
        if (is_whole && root->column != SIZE_MAX) {
            scan->json.at = before;
            is_whole = take_values(scan, root->column) || scan->error.name[0] != 'M';
        }
    }
    if (!is_whole) {
        malformed(scan);
        end_row(scan);
        return false;
    }
    if ((root->is_list || !is_object) && root->column == SIZE_MAX && !scan->list &&
        !root->elements) {
        scan->error.name = "MALFORMED_RECORD";
        (void)snprintf(scan->error.text, sizeof(scan->error.text),
                       "the JSON value at byte %zu is not an %s", scan->error.offset + 1,
                       root->is_list ? "array" : "object");
    }
    const uint8_t *behind = scan->json.at;
    if (scan->list && !scan->error.name) { /* an error outside the list is one of all its rows */
        unfold(scan);
    } else {
        end_row(scan);
    }
    scan->json.at = behind;
    scan->json.end = scan->record.data + scan->record.size;
    return true;
}

/* An array where an object is expected: each element is one. */
static bool take_elements(struct scan *scan)
{
    (void)take(scan, '[');
    if (take(scan, ']')) {
        return true;
    }
    do {
        if (!take_rows(scan)) {
            return false;
        }
    } while (take(scan, ','));
    if (!take(scan, ']')) {
        malformed(scan);
        end_row(scan);
        return false;
    }
    return true;
}

/* Several objects one after another are several rows. A broken line of a stream hides no other. */
static size_t take_record(struct record_reader *reader, struct bytes record,
                          const struct record_sink *sink, struct bytes *again, size_t muted)
{
    struct scan scan = {
        .reader = reader,
        .sink = sink,
        .json = {record.data, record.data + record.size, sink->arena, 0, JSON_DEPTH_MAX},
        .record = record,
        .again = again,
        .muted = muted,
    };
    bool wants_objects =
        !reader->root.is_list && reader->root.column == SIZE_MAX && !reader->root.elements;
    bool goes_on;
    if (reader->is_table && json_peek(&scan.json) == 0 && scan.json.at == scan.json.end) {
        return 0;
    }
    do {
        bool is_list = json_peek(&scan.json) == '[';
        struct bytes rest = bytes_of(scan.json.at, (size_t)(scan.json.end - scan.json.at));
        goes_on = wants_objects && is_list ? take_elements(&scan) : take_rows(&scan);
        if (!goes_on && !is_list && !reader->is_strict && !reader->is_table) {
            scan.json.at = rest.data + scan_broken_size(rest);
            goes_on = scan.has_resumed = true;
        }
    } while (goes_on && json_peek(&scan.json) != 0);
    return scan.given;
}

void json_record(struct record_reader *reader, struct bytes record, const struct record_sink *sink)
{
    reader->earlier_objects = UINT64_MAX; /* a layout does not note which members it has met */
    if (layouts_read(reader, record, sink)) {
        sink->row(sink->context);
        return;
    }
    reader->earlier_objects = reader->objects;
    struct bytes again = record;
    size_t given = take_record(reader, record, sink, reader->is_strict ? NULL : &again, 0);
    if (again.data != record.data) {
        (void)take_record(reader, again, sink, NULL, given);
    }
}
