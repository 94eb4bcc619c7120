#include "lib/record/cells.h"

#include <string.h>

#include "base/check.h"
#include "base/minmax.h"
#include "base/text.h"
#include "lib/record/change.h"
#include "lib/record/debezium.h"
#include "lib/record/duplicates.h"
#include "lib/record/map_keys.h"
#include "lib/record/names.h"
#include "lib/record/placeholder.h"
#include "lib/record/scalar.h"
#include "lib/record/scan.h"
#include "lib/record/widen.h"

enum { SHOWN_BYTES = 40 };

static const char not_unicode[] = "it is not UTF-8, or has a wrong escape or half a surrogate pair";

/* A member that no column takes. */
struct stray {
    const struct column *parent, *field;
    struct scan_string name;
    struct bytes value;
    struct stray *next;
};

/* One object that is being read. Its functions return INVALID without a message: row_read() makes
 * that from where the scanner stops. */
struct reading {
    const struct row_reader *reader;
    const struct cell *given;
    struct json_reader json;
    struct error *error;
    size_t cells;
    struct stray *strays, **last_stray;
    bool is_deletion; /* only the key is read */
};

void row_reader_release(struct row_reader *reader)
{
    arena_release(&reader->arena);
}

static enum status mismatch(struct reading *r, const struct column *column, const char *why)
{
    return cell_mismatch(column, why, r->error);
}

static enum status new_cells(struct reading *r, size_t count, struct cell **out)
{
    r->cells += count;
    if (r->cells > ROW_CELLS_MAX) {
        (void)error_set(r->error, STATUS_VALIDATION,
                        "Data does not match the schema. The row has more than %d values.",
                        ROW_CELLS_MAX);
        return STATUS_VALIDATION;
    }
    *out = arena_take(r->json.arena, count * sizeof(**out));
    return *out == NULL ? STATUS_NO_MEMORY : STATUS_OK;
}

/* ---- scalars ---- */

static enum status decode_binary(struct reading *r, const struct column *column, struct bytes *text)
{
    struct arena *arena = r->json.arena;
    const struct columns *columns = r->reader->columns;
    if (scalar_read_hex(*text, arena, text) || !(columns->is_debezium || columns->encodes_bytes) ||
        column->variant == COLUMN_UUID) {
        return arena->failed ? STATUS_NO_MEMORY : STATUS_OK;
    }
    if (!columns->is_debezium) {
        return scalar_read_encoded(*text, column->length, arena, text) ? STATUS_OK
               : arena->failed                                         ? STATUS_NO_MEMORY
                               : mismatch(r, column, "it is neither base64 nor hex");
    }
    size_t size = 0;
    uint8_t *bytes = arena_take_bytes(arena, base64_decoded_max(text->size) + 1);
    if (bytes == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (base64_decode(*text, bytes, &size) != BASE64_OK) {
        return mismatch(r, column, "it is not base64");
    }
    *text = bytes_of(bytes, size);
    return STATUS_OK;
}

static enum status convert_string(struct reading *r, const struct column *column,
                                  const struct scan_string *string, struct cell *cell)
{
    cell->is_quoted = true;
    enum status status = scan_decode(&r->json, string, &cell->text);
    if (status != STATUS_OK) {
        return status == STATUS_INVALID ? mismatch(r, column, not_unicode) : status;
    }
    status = column->type == COLUMN_BINARY ? decode_binary(r, column, &cell->text) : STATUS_OK;
    if (status != STATUS_OK) {
        return status;
    }
    /* A database's column without a sibling is the user's, who has chosen numbers. */
    bool must_stay_text = r->reader->columns->evolves && column_is_number(column) &&
                          (!r->reader->keeps_nested || column->wider != NULL) &&
                          numeral_is_respelled(cell->text, column->type == COLUMN_DECIMAL);
    const char *why =
        must_stay_text ? "it would lose its spelling" : cell_parse_scalar(column, cell);
    return why == NULL ? STATUS_OK : mismatch(r, column, why);
}

/* A string column takes whatever is there, as its JSON. */
static enum status read_scalar(struct reading *r, const struct column *column, struct cell *cell)
{
    struct scan_string string;
    uint8_t first = json_peek(&r->json);
    if (first == '"') {
        return scan_string(&r->json, &string) ? convert_string(r, column, &string, cell)
                                              : STATUS_INVALID;
    }
    if (!scan_value(&r->json, &cell->text)) {
        return STATUS_INVALID;
    }
    bool is_unicode = (first != '{' && first != '[') || utf8_is_valid(cell->text);
    const char *why = is_unicode ? cell_parse_scalar(column, cell) : not_unicode;
    if (why == NULL && column->type == COLUMN_TIMESTAMP && column->time_formats == NULL &&
        r->reader->columns->is_debezium) {
        why = debezium_check_time(cell->text);
    }
    return why == NULL ? STATUS_OK : mismatch(r, column, why);
}

/* ---- members without a column ---- */

/* Whether it is an object with only nulls and empty values, such as {"a": null, "b": {"c": []}}. */
static bool shows_no_type(struct bytes value)
{
    struct json_reader json = scan_of(value, NULL);
    struct scan_string name;
    size_t depth = 0;
    do {
        if (json_take(&json, '{')) {
            depth++;
        } else if (depth == 0 || !scan_value(&json, &value) ||
                   (value.data[0] != 'n' && !scan_is_empty(value))) {
            return false;
        }
        while (depth > 0 && json_take(&json, '}')) {
            depth--;
        }
        (void)json_take(&json, ',');
    } while (depth > 0 && scan_name(&json, &name));
    return depth == 0;
}

/* Passes over the value at `json`, and remembers it unless it is null. An empty list or object
 * gets no column before it shows its type. */
static enum status add_stray(struct reading *r, const struct column *parent,
                             const struct column *field, const struct scan_string *name,
                             struct json_reader *json)
{
    const struct row_reader *reader = r->reader;
    struct bytes value;
    if (!scan_value(json, &value)) {
        return STATUS_INVALID;
    }
    bool is_top = parent->number == 0;
    bool is_wanted = (is_top && reader->columns->rest != NULL) || reader->on_stray != NULL ||
                     (reader->unmatched != NULL && (is_top || !reader->keeps_nested));
    if (!is_wanted || value.data[0] == 'n' ||
        (reader->on_stray == NULL && reader->columns->evolves &&
         (scan_is_empty(value) ||
          (field == NULL && reader->columns->rest == NULL && shows_no_type(value))))) {
        return STATUS_OK;
    }
    struct stray *stray = arena_take(r->json.arena, sizeof(*stray));
    if (stray == NULL) {
        return STATUS_NO_MEMORY;
    }
    *stray = (struct stray){.parent = parent, .field = field, .name = *name, .value = value};
    *r->last_stray = stray;
    r->last_stray = &stray->next;
    return STATUS_OK;
}

static uint8_t *put(uint8_t *at, struct bytes text)
{
    memcpy(at, text.data, text.size);
    return at + text.size;
}

/* The top-level strays become the JSON object of the column COLUMN_REST, and leave the list. */
static enum status fill_rest(struct reading *r, struct cell *cell)
{
    size_t size = 0;
    for (const struct stray *s = r->strays; s != NULL; s = s->next) {
        size += s->parent->number == 0 && s->field == NULL
                    ? s->name.raw.size + s->value.size + sizeof(",\"\":")
                    : 0;
    }
    if (size == 0) {
        return STATUS_OK;
    }
    uint8_t *text = arena_take_bytes(r->json.arena, size), *at = text;
    if (text == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (struct stray **link = &r->strays; *link != NULL;) {
        const struct stray *s = *link;
        if (s->parent->number != 0 || s->field != NULL) {
            link = &(*link)->next;
            continue;
        }
        at = put(at, bytes_of(at == text ? "{\"" : ",\"", 2));
        at = put(put(put(at, s->name.raw), bytes_of("\":", 2)), s->value);
        *link = s->next;
    }
    *at++ = '}';
    *cell = (struct cell){.is_set = true, .text = bytes_of(text, (size_t)(at - text))};
    return utf8_is_valid(cell->text) ? STATUS_OK
                                     : mismatch(r, r->reader->columns->rest, not_unicode);
}

static void count_strays(struct reading *r)
{
    for (const struct stray *s = r->strays; s != NULL; s = s->next) {
        struct bytes name;
        if (scan_decode(&r->json, &s->name, &name) != STATUS_OK) {
            name = bytes_of(s->name.raw.data, utf8_valid(s->name.raw));
        } else if (r->reader->on_stray != NULL) {
            r->reader->on_stray(r->reader->context,
                                &(struct row_stray){s->parent, s->field, name, s->value});
        }
        if (r->reader->unmatched != NULL) {
            unmatched_add(r->reader->unmatched, s->parent->path, name, 1);
        }
    }
}

/* ---- nested values ---- */

static enum status read_value(struct reading *r, const struct column *column, struct cell *cell);

/* Behind an element: a comma, or the end. */
static enum status end_element(struct reading *r, uint8_t closer, bool *out_has_more)
{
    *out_has_more = json_take(&r->json, ',');
    return *out_has_more || json_take(&r->json, closer) ? STATUS_OK : STATUS_INVALID;
}

/* NOLINTBEGIN(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */

/* A value that is no list is a list of one, as OpenX's deserializer has it. */
static enum status read_array(struct reading *r, const struct column *column, struct cell *cell)
{
    bool is_list = json_take(&r->json, '['), more = !is_list || !json_take(&r->json, ']');
    enum status status = STATUS_OK;
    for (struct cell **link = &cell->first; more; link = &(*link)->next) {
        status = new_cells(r, 1, link);
        status = status == STATUS_OK ? read_value(r, &column->children[0], *link) : status;
        more = false;
        status = status == STATUS_OK && is_list ? end_element(r, ']', &more) : status;
        if (status != STATUS_OK) {
            return status;
        }
        cell->count++;
    }
    return STATUS_OK;
}

/* Behind the opening brace. */
static enum status read_map(struct reading *r, const struct column *column, struct cell *cell)
{
    struct cell **link = &cell->first;
    for (bool more = !json_take(&r->json, '}'); more; cell->count++) {
        struct scan_string name;
        struct cell *pair = NULL;
        enum status status = scan_name(&r->json, &name) ? new_cells(r, 2, &pair) : STATUS_INVALID;
        if (status != STATUS_OK) {
            return status;
        }
        status = convert_string(r, &column->children[0], &name, &pair[0]);
        if (status == STATUS_OK && !pair[0].is_set) {
            return mismatch(r, &column->children[0], "a key cannot be empty");
        }
        status = status == STATUS_OK ? read_value(r, &column->children[1], &pair[1]) : status;
        status = status == STATUS_OK ? end_element(r, '}', &more) : status;
        if (status != STATUS_OK) {
            return status;
        }
        *link = pair;
        pair[0].next = &pair[1];
        link = &pair[1].next;
    }
    return cell->count > 1 ? map_drop_repeated_keys(column, cell, r->json.arena) : STATUS_OK;
}

/* A second member for a field that has a value, such as "id" and "ID". The one that is spelled like
 * the field wins, else the later one; null only under the same name. The other has no column. */
static enum status read_rival(struct reading *r, const struct column *field,
                              const struct scan_string *name, struct cell *cell)
{
    if (*cell->member == *CELL_GIVEN) {
        return add_stray(r, field->parent, NULL, name, &r->json);
    }
    struct json_reader earlier = r->json;
    struct scan_string earlier_name;
    earlier.at = cell->member;
    bool is_named = scan_name(&earlier, &earlier_name);
    CHECK(is_named);
    struct bytes first, second;
    if (scan_decode(&earlier, &earlier_name, &first) != STATUS_OK ||
        scan_decode(&earlier, name, &second) != STATUS_OK) {
        return STATUS_NO_MEMORY; /* both were decoded before */
    }
    if (!bytes_equal(first, second) &&
        (json_peek(&r->json) == 'n' || bytes_equal(first, field->spelling))) {
        return add_stray(r, field->parent, NULL, name, &r->json);
    }
    *cell = (struct cell){.member = name->raw.data - 1};
    enum status status = add_stray(r, field->parent, NULL, &earlier_name, &earlier);
    return status == STATUS_OK ? read_value(r, field, cell) : status;
}

/* NULL: no field takes the member, or the arena has failed. */
static const struct column *find_field(struct reading *r, const struct column *parent,
                                       struct bytes name)
{
    const struct columns *columns = r->reader->columns;
    const struct column *field = column_find(parent, name);
    if (field == NULL && columns->converts_dots && name.size > 0 &&
        memchr(name.data, '.', name.size) != NULL) {
        uint8_t *converted = arena_take_bytes(r->json.arena, name.size);
        if (converted == NULL) {
            return NULL;
        }
        for (size_t i = 0; i < name.size; i++) {
            converted[i] = name.data[i] == '.' ? '_' : name.data[i];
        }
        name.data = converted;
        field = column_find(parent, name);
    }
    return field == NULL || !columns->is_case_sensitive || bytes_equal(field->spelling, name)
               ? field
               : NULL;
}

/* Whether a top-level member of a change is neither stored nor missed. `field` may be NULL. */
static bool is_passed_over(const struct reading *r, const struct column *field, struct bytes name)
{
    return field == NULL ? r->is_deletion || names_match(name, bytes_of_string(CHANGE_DELETED))
                         : r->is_deletion && !r->reader->is_key[field - r->reader->columns->column];
}

/* Of the value that comes next. `field` may be NULL. */
static bool would_store_placeholder(const struct reading *r, const struct column *field)
{
    return (field != NULL || r->reader->columns->rest != NULL) &&
           placeholder_in_json(bytes_of(r->json.at, (size_t)(r->json.end - r->json.at)));
}

/* A database is sent the record's own digits. */
static bool loses_digits(const struct reading *r, const struct column *column,
                         const struct cell *cell)
{
    return column->type == COLUMN_DOUBLE && !r->reader->keeps_nested &&
           numeral_exceeds_double(cell->text);
}

/* A value that outgrows the field goes to the first of its siblings that takes it. */
static enum status read_widening(struct reading *r, const struct column *field,
                                 const struct scan_string *name, struct cell *cells)
{
    const struct column *parent = field->parent;
    const uint8_t *from = r->json.at;
    struct stray **last_stray = r->last_stray;
    for (const struct column *column = field; column != NULL; column = column->wider) {
        struct cell *cell = &cells[column - parent->children];
        if (cell->is_set) {
            continue;
        }
        cell->member = name->raw.data - 1;
        enum status status = read_value(r, column, cell);
        if (status == STATUS_OK && loses_digits(r, column, cell)) {
            status = mismatch(r, column, "it would lose digits");
        }
        if (status != STATUS_VALIDATION) {
            return status;
        }
        *cell = (struct cell){.member = name->raw.data - 1};
        r->json.at = from;
        r->last_stray = last_stray;
        *last_stray = NULL;
    }
    if (r->reader->on_stray == NULL) {
        return STATUS_VALIDATION;
    }
    cells[field - parent->children].is_set = true; /* it may be a key */
    return add_stray(r, parent, field, name, &r->json);
}

/* *next is the index of the field that probably comes now: members mostly come in one order. */
static enum status read_member(struct reading *r, const struct column *parent, struct cell *cells,
                               size_t *next)
{
    struct scan_string name;
    struct bytes text;
    if (!scan_name(&r->json, &name)) {
        return STATUS_INVALID;
    }
    enum status status = scan_decode(&r->json, &name, &text);
    if (status == STATUS_NO_MEMORY) {
        return status;
    }
    bool is_next =
        *next < parent->child_count && bytes_equal(text, parent->children[*next].spelling);
    const struct column *field = status != STATUS_OK ? NULL
                                 : is_next           ? &parent->children[*next]
                                                     : find_field(r, parent, text);
    if (r->reader->is_key != NULL && parent->number == 0 && is_passed_over(r, field, name.raw)) {
        return scan_value(&r->json, NULL) ? STATUS_OK : STATUS_INVALID;
    }
    if (r->reader->is_key != NULL && parent->number == 0 && would_store_placeholder(r, field)) {
        text = utf8_cut(bytes_of(name.raw.data, utf8_valid(name.raw)), SHOWN_BYTES);
        return error_set(r->error, STATUS_VALIDATION, "Column \"%.*s\" " PLACEHOLDER_REASON ".",
                         (int)text.size, (const char *)text.data);
    }
    if (field == NULL) {
        return r->json.arena->failed ? STATUS_NO_MEMORY
                                     : add_stray(r, parent, NULL, &name, &r->json);
    }
    struct cell *cell = &cells[field - parent->children];
    *next = (size_t)(field - parent->children) + 1;
    if (cell->is_set) {
        return read_rival(r, field, &name, cell);
    }
    *cell = (struct cell){.member = name.raw.data - 1};
    return r->reader->columns->evolves ? read_widening(r, field, &name, cells)
                                       : read_value(r, field, cell);
}

/* Behind the opening brace, or bracket: a list fills the fields by position, as in OpenX. */
static enum status read_struct(struct reading *r, const struct column *column, uint8_t closer,
                               struct cell *cell)
{
    size_t next = 0;
    cell->count = column->child_count;
    enum status status = new_cells(r, cell->count, &cell->first);
    for (size_t i = 0; r->given && !column->parent && status == STATUS_OK && i < cell->count; i++) {
        cell->first[i] = !r->is_deletion || r->reader->is_key[i] ? r->given[i] : (struct cell){0};
    }
    for (bool more = !json_take(&r->json, closer); more && status == STATUS_OK;) {
        if (closer == '}') {
            status = read_member(r, column, cell->first, &next);
        } else if (next < cell->count) {
            status = read_value(r, &column->children[next], &cell->first[next]);
            next++;
        } else {
            return mismatch(r, column, "the list has more elements than the struct has fields");
        }
        status = status == STATUS_OK ? end_element(r, closer, &more) : status;
    }
    return status;
}

static bool take_empty_list(struct json_reader *json)
{
    struct json_reader ahead = *json;
    bool is_empty = json_take(&ahead, '[') && json_take(&ahead, ']');
    *json = is_empty ? ahead : *json;
    return is_empty;
}

/* Into a zeroed cell. */
static enum status read_value(struct reading *r, const struct column *column, struct cell *cell)
{
    struct json_reader *json = &r->json;
    if (json_peek(json) == 'n') {
        return json_take_word(json, "null") ? STATUS_OK : STATUS_INVALID;
    }
    if (!column_is_nested(column)) {
        return read_scalar(r, column, cell);
    }
    if (json_take_word(json, "\"\"")) {
        return STATUS_OK;
    }
    const uint8_t *from = json->at;
    bool is_map = column->type == COLUMN_MAP;
    enum status status = STATUS_OK;
    if (column->type == COLUMN_ARRAY) {
        status = read_array(r, column, cell);
    } else if (json_take(json, '{')) {
        status = is_map ? read_map(r, column, cell) : read_struct(r, column, '}', cell);
    } else if (!is_map && json_take(json, '[')) {
        status = r->reader->columns->evolves && json_peek(json) != ']'
                     ? mismatch(r, column, "inferred fields have no order")
                     : read_struct(r, column, ']', cell);
    } else if (!take_empty_list(json)) { /* which is how PHP and Lua write an empty map */
        return scan_value(json, &cell->text) ? mismatch(r, column, "it is not an object")
                                             : STATUS_INVALID;
    }
    cell->is_set = true;
    cell->text = bytes_of(from, (size_t)(json->at - from));
    return status;
}

/* NOLINTEND(misc-no-recursion) */

/* ---- rows ---- */

static enum status check_key(struct reading *r, const struct cell *cells)
{
    const struct columns *columns = r->reader->columns;
    for (size_t i = 0; i < columns->count; i++) {
        if (r->reader->is_key[i] && !cells[i].is_set) {
            return mismatch(r, &columns->column[i], "a unique key needs a value");
        }
    }
    return STATUS_OK;
}

static enum status read_row(struct reading *r, struct cell *row)
{
    const struct columns *columns = r->reader->columns;
    r->last_stray = &r->strays;
    enum status status =
        json_take(&r->json, '{') ? read_struct(r, columns->all[0], '}', row) : STATUS_INVALID;
    if (status == STATUS_OK && r->reader->is_key != NULL) {
        status = check_key(r, row->first);
    }
    if (status == STATUS_OK && columns->rest != NULL) {
        struct cell *rest = &row->first[columns->rest - columns->column];
        status = rest->member == NULL ? fill_rest(r, rest) : STATUS_OK;
    }
    return status;
}

/* Finds the end of a value that was not read to its end, and the message for one that is no JSON. */
static enum status reject(struct bytes text, enum status why, size_t *out_size, struct error *error)
{
    struct json_reader json = scan_of(text, NULL);
    bool is_json = scan_value(&json, NULL), is_object = text.data[0] == '{';
    size_t at = (size_t)(json.at - text.data);
    *out_size = is_json && (is_object || text.data[0] == '[') ? at : scan_broken_size(text);
    if (is_json && is_object && why == STATUS_VALIDATION) {
        return why;
    }
    if (text.size >= 2 && memcmp(text.data, "\x1f\x8b", 2) == 0) {
        return error_set(
            error, STATUS_INVALID,
            "The record is not a JSON object. It is compressed, which needs --unpack gzip.");
    }
    if (!is_object) {
        return error_set(error, STATUS_INVALID, "The record is not a JSON object.");
    }
    if (at >= *out_size || text.data[at] == '\n') {
        return error_set(error, STATUS_INVALID,
                         "The record is not valid JSON: it is cut off after %zu bytes.",
                         (size_t)min_u64(at, *out_size));
    }
    return error_set(error, STATUS_INVALID, "The record is not valid JSON at byte %zu.", at + 1);
}

enum status row_read_rest(struct row_reader *reader, const struct cell *given, struct bytes *record,
                          struct row *out, struct error *error)
{
    CHECK(reader->columns->count > 0);
    struct bytes text = scan_trimmed(*record);
    if (text.size == 0) {
        return STATUS_NOT_FOUND;
    }
    arena_reuse(&reader->arena);
    struct reading r = {
        .reader = reader, .given = given, .json = scan_of(text, &reader->arena), .error = error};
    struct cell row = {0};
    enum status status = read_row(&r, &row);
    size_t size = (size_t)(r.json.at - text.data);
    if (status == STATUS_INVALID || status == STATUS_VALIDATION) {
        status = reject(text, status, &size, error);
    }
    struct bytes object = bytes_of(text.data, size);
    bool is_deletion = reader->is_key != NULL &&
                       (status == STATUS_OK || status == STATUS_VALIDATION) &&
                       change_is_deletion(object);
    if ((status == STATUS_VALIDATION && duplicates_erase(&object, &reader->arena)) || is_deletion) {
        r = (struct reading){.reader = reader, .given = given, .error = error};
        r.json = scan_of(object, &reader->arena);
        r.is_deletion = is_deletion;
        status = read_row(&r, &row);
    }
    if (status == STATUS_OK && (reader->unmatched != NULL || reader->on_stray != NULL)) {
        count_strays(&r);
    }
    *out = (struct row){
        .cells = row.first, .source = bytes_of(text.data, size), .is_deletion = is_deletion};
    *record = bytes_of(text.data + size, text.size - size);
    return status;
}
