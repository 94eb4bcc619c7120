#include <stdio.h>

#include "base/text.h"
#include "lib/gzip/gzip.h"
#include "lib/record/change.h"
#include "lib/record/framing.h"
#include "lib/record/names.h"
#include "lib/record/path.h"
#include "lib/record/scan.h"
#include "lib/record/unmatched.h"
#include "lib/sql/record/layout.h"

const char *encoding_by_beginning(struct bytes text)
{
    if (text.size < 4) {
        return NULL;
    }
    const uint8_t *at = text.data;
    if (memcmp(at, "\xff\xfe", 2) == 0 || memcmp(at, "\xfe\xff", 2) == 0 ||
        (at[0] == 0 && at[2] == 0) || (at[1] == 0 && at[3] == 0)) {
        return "UTF-16, not UTF-8";
    }
    return memcmp(at, "\x1f\x8b", 2) == 0 ? "compressed with gzip, not text in UTF-8"
           : memcmp(at, "PK\3\4", 4) == 0
               ? "a ZIP file, such as an Excel workbook, not text in UTF-8"
               : NULL;
}

const char *record_encoding(struct bytes text, size_t *out_offset)
{
    const char *name = encoding_by_beginning(text);
    *out_offset = name ? 0 : utf8_valid(text);
    return name || *out_offset == text.size ? name : "not UTF-8, but perhaps Windows-1252";
}

bool describe_framed_record(struct bytes record, struct record_error *error)
{
    char framing[FRAMING_TEXT_BYTES];
    if (!framing_describe(record, framing)) {
        return false;
    }
    error->name = "MALFORMED_RECORD";
    (void)snprintf(error->text, sizeof(error->text),
                   "the record is %s: declare its table WITH ('format' = 'registry')", framing);
    return true;
}

const char *gzip_advice(const struct record_reader *reader, struct bytes record)
{
    return !gzip_is_packed(record)      ? ""
           : reader->format.has_options ? ": add 'compression' = 'gzip'"
                                        : ": write GZIP after JSON or CSV";
}

/* What to write so that such a value is read; "": nothing is known. */
static const char *remedy(struct type type, struct bytes value, bool is_standard)
{
    static const char *const missing[] = {"", "NULL", "\\N", "NA", "N/A", "NaN", "None", "-"};
    union cell ignored;
    for (size_t i = 0; i < sizeof(missing) / sizeof(missing[0]); i++) {
        if (is_same_in_any_case(value, bytes_of_string(missing[i]))) {
            return ": if that means no value, declare it VARCHAR and CAST(NULLIF(…) AS …)";
        }
    }
    if (type_is_time(type) && number_read(value, type_of(TYPE_DOUBLE), &ignored) != CONVERT_OK) {
        return is_standard ? ": declare it STRING, and use TO_TIMESTAMP(…, 'format')"
                           : ": declare it VARCHAR, and use CHAR_TO_TIMESTAMP('format', …)";
    }
    if (type.kind == TYPE_DATE && value.size < strlen("20260201")) {
        return ": if it counts days, declare it INTEGER, and use TIMESTAMPADD(DAY, …, DATE '1970-01-01')";
    }
    if (type_is_time(type)) {
        return is_standard ? ": declare it as a number, and use TO_TIMESTAMP_LTZ(milliseconds, 3)"
                           : ": declare it as a number, and use TO_TIMESTAMP(milliseconds)";
    }
    bool has_comma = type_is_number(type) && value.data[0] != '[' && value.data[0] != '{' &&
                     memchr(value.data, ',', value.size);
    return has_comma
               ? ": numbers have a point and no commas; declare it VARCHAR, and use REGEX_REPLACE and CAST"
               : "";
}

void coercion_with(const struct record_column *column, struct bytes value, const char *advice,
                   struct record_error *error)
{
    char type[TYPE_TEXT_BYTES];
    type_print(column->type, type);
    error->name = "COERCION";
    (void)snprintf(
        error->text, sizeof(error->text), "column \"%.*s\" is %s, which cannot hold %.*s%s%s",
        NAME_ARGUMENTS(column->name), type, (int)utf8_cut(value, 60).size, (const char *)value.data,
        value.size > 60   ? "…"
        : value.size == 0 ? "an empty string"
                          : "",
        advice);
}

bool coercion(const struct record_column *column, struct bytes value, struct record_error *error)
{
    coercion_with(column, value, remedy(column->type, value, column->reading == READING_STANDARD),
                  error);
    return false;
}

void nested_coercion(const struct record_column *column, const struct nested_mismatch *mismatch,
                     struct record_error *error)
{
    char type[TYPE_TEXT_BYTES];
    error->name = "COERCION";
    if (!mismatch) {
        (void)snprintf(error->text, sizeof(error->text), "column \"%.*s\" is longer than %d MiB",
                       NAME_ARGUMENTS(column->name), STRING_LENGTH_MAX >> 20);
        return;
    }
    const struct json_shape *shape = &column->shapes[mismatch->type.precision];
    const char *container = shape->fields ? "ROW" : shape->is_object ? "MAP" : "ARRAY";
    struct bytes shown = utf8_cut(mismatch->value, 60);
    type_print(mismatch->type, type);
    (void)snprintf(error->text, sizeof(error->text),
                   "column \"%.*s\" has %.*s%s where %s is declared", NAME_ARGUMENTS(column->name),
                   NAME_ARGUMENTS(shown), shown.size < mismatch->value.size ? "…" : "",
                   type_is_nested(mismatch->type) ? container : type);
}

bool row_deletes(const struct record_reader *reader, const struct record_sink *sink)
{
    size_t row = sink->batch->count;
    for (size_t i = 0; reader->format.has_tombstones && i < reader->total; i++) {
        const struct column *column = &sink->batch->columns[sink->first + i];
        if (is_same_in_any_case(reader->columns[i].name, bytes_of_string(DELETED_FIELD))) {
            return !column->nulls[row] && (type_is_text(reader->columns[i].type)
                                               ? change_text_deletes(column->cells[row].text)
                                               : column->cells[row].integer != 0);
        }
    }
    return false;
}

void record_reader_require_key(struct record_reader *reader, struct bytes stream)
{
    reader->keyed_stream = stream;
    reader->has_not_null |= !reader->format.has_parts;
}

/* For a key column that is NULL: whether it is meant so, as in the groups that SQL's own outputs write. Their
 * partition key says that of a single column, and of several the record has the field with null. */
static bool has_null_as_key(const struct record_reader *reader, size_t column,
                            const struct record_sink *sink)
{
    size_t keys = 0, values = 0;
    for (size_t i = 0; i < reader->total; i++) {
        keys += reader->columns[i].is_key;
        values += reader->columns[i].is_key &&
                  !sink->batch->columns[sink->first + i].nulls[sink->batch->count];
    }
    if (keys == 1 && reader->format.key_format != KEY_FORMAT_JSON) {
        return is_null_partition_key(sink->key) || bytes_equal(sink->key, reader->keyed_stream);
    }
    const struct member *m = reader->root.members;
    while (m && m->column != column) {
        m = m->next;
    }
    return m ? m->object > reader->earlier_objects : values > 0;
}

bool null_is_allowed(const struct record_reader *reader, size_t column,
                     const struct record_sink *sink, struct record_error *error)
{
    const struct record_column *own = &reader->columns[column];
    if (!(own->not_null || (own->is_key && reader->keyed_stream.data)) ||
        !sink->batch->columns[sink->first + column].nulls[sink->batch->count] ||
        row_deletes(reader, sink) || (!own->not_null && has_null_as_key(reader, column, sink))) {
        return true;
    }
    error->name = "COERCION";
    (void)snprintf(error->text, sizeof(error->text), "column \"%.*s\" is %s, but has no value",
                   NAME_ARGUMENTS(own->name), own->not_null ? "NOT NULL" : "in the PRIMARY KEY");
    return false;
}

bool nulls_are_allowed(const struct record_reader *reader, const struct record_sink *sink,
                       struct record_error *error)
{
    for (size_t i = 0; reader->has_not_null && i < reader->count; i++) {
        if (!null_is_allowed(reader, i, sink, error)) {
            return false;
        }
    }
    return true;
}

void record_reader_be_lenient(struct record_reader *reader)
{
    reader->is_lenient = true;
}

void record_reader_read_table(struct record_reader *reader)
{
    reader->is_table = true;
}

void record_reader_take_times_as_numbers(struct record_reader *reader)
{
    reader->takes_times_as_numbers = true;
}

void record_reader_note_unmatched(struct record_reader *reader, struct unmatched *to)
{
    reader->unmatched = to;
}

bool skip_unmatched(const struct record_reader *reader, struct json_reader *json, struct bytes name)
{
    if (reader->unmatched && reader->unmatched->count < UNMATCHED_NAMES_MAX && name.size > 0) {
        unmatched_add(reader->unmatched, bytes_of("", 0), name, 1);
    }
    return scan_skip(json, reader->is_strict);
}

void record_read(struct record_reader *reader, struct bytes record, const struct record_sink *sink)
{
    record = record.data ? record : bytes_of("", 0);
    if (reader->refuses_placeholders) {
        guarded_record(reader, record, sink);
    } else {
        (reader->format.has_parts ? record_with_parts : record_value)(reader, record, sink);
    }
}

void record_value(struct record_reader *reader, struct bytes record, const struct record_sink *sink)
{
    if (reader->format.is_debezium || (reader->format.has_gzip && gzip_is_packed(record))) {
        wrapped_record(reader, record, sink);
    } else {
        plain_record(reader, record, sink);
    }
}

void plain_record(struct record_reader *reader, struct bytes record, const struct record_sink *sink)
{
    if (reader->format.kind == RECORD_RAW) {
        raw_record(reader, record, sink);
        return;
    }
    record = utf8_unmarked(record);
    if (reader->format.has_tombstones && reader->format.kind == RECORD_JSON &&
        is_tombstone_text(record)) {
        tombstone_record(reader, sink);
    } else if (reader->format.kind == RECORD_CSV) {
        csv_record(reader, record, sink);
    } else {
        json_record(reader, record, sink);
    }
}

enum { WALKED_MEMBERS_MAX = 16 };

const struct member *json_find_member(const struct member *members, struct bytes name)
{
    /* A short list is walked faster than a name is hashed. */
    const struct member *member = members && members->all.count > WALKED_MEMBERS_MAX
                                      ? name_table_first(&members->all, name)
                                      : members;
    while (member &&
           (member->name.size != name.size ||
            !(member->has_any_letters ? names_match : is_same_in_any_case)(member->name, name))) {
        member = member->next;
    }
    if (member && member->any_case && member->quoted) {
        memcpy(member->quoted + 1, name.data, name.size);
    }
    return member;
}

/* ---- paths ---- */

struct path {
    struct arena *arena;
    bool is_strict;
    struct place place;
    struct sql_errors *errors;
};

static struct member *path_fail(struct path *path, const char *text)
{
    sql_error_add(path->errors, path->place,
                  "write it as '$.price', '$.a.b', '$.list[0]' or '$.list[*].x'", "%s", text);
    return NULL;
}

static struct member *member_of(const struct path *path, struct member **end, struct bytes name,
                                bool any_case)
{
    struct arena *arena = path->arena;
    struct member *alike = NULL, **first = end;
    bool has_any_letters = !path->is_strict && utf8_length(name) < (int64_t)name.size;
    for (; *end; end = &(*end)->next) {
        if (bytes_equal((*end)->name, name) && (*end)->any_case == any_case) {
            return *end;
        }
        alike = (has_any_letters ? names_match : is_same_in_any_case)((*end)->name, name) ? *end
                                                                                          : alike;
    }
    struct member *member = arena_take(arena, sizeof(*member));
    uint8_t *quoted = arena_take_bytes(arena, name.size + 3);
    if (!member || !quoted) {
        return NULL;
    }
    quoted[0] = quoted[name.size + 1] = '"';
    quoted[name.size + 2] = ':';
    memcpy(quoted + 1, name.data, name.size);
    *member = (struct member){.name = name,
                              .quoted = alike ? NULL : quoted,
                              .any_case = any_case,
                              .has_any_letters = has_any_letters,
                              .column = SIZE_MAX,
                              .whole = SIZE_MAX};
    if (alike) {
        alike->alike = member;
        alike->quoted = NULL;
    }
    *end = member;
    return name_table_add(&(*first)->all, arena, name, member) ? member : NULL;
}

/* The member that "$.a.b" names, made on the way. */
static struct member *walk(struct path *path, struct member *at, struct bytes text,
                           bool *out_in_list)
{
    for (struct path_steps steps = path_steps_of(text); at && steps.rest.size > 0;) {
        struct path_step step = path_next(&steps);
        if (path->is_strict && step.is_quoted && step.text.data[0] == '.') {
            step.name = bytes_of(step.text.data + 1, step.text.size - 1); /* with its quotes */
        }
        if (step.kind == PATH_INDEX) {
            if (at->is_list && *out_in_list) {
                return path_fail(path, "an index cannot follow [*]");
            }
            if ((at = member_of(path, &at->elements, step.name, false))) {
                at->index = step.index;
            }
        } else if (step.kind == PATH_EVERY) {
            if (*out_in_list || (at->members && !at->is_list)) {
                return path_fail(path, "only one array of a record can be expanded into rows");
            }
            *out_in_list = at->is_list = true;
        } else if (step.kind != PATH_MEMBER || step.name.size == 0 || step.text.data[0] == '$') {
            return path_fail(path, "invalid path for this column");
        } else if (at->is_list && !*out_in_list) {
            return path_fail(path, "name the fields of array elements after [0:]");
        } else {
            at = member_of(path, &at->members, step.name, false);
        }
    }
    return at;
}

static bool map_column(struct record_reader *reader, size_t i, struct path *path)
{
    const struct record_column *column = &reader->columns[i];
    struct member *at = &reader->root;
    bool in_list = false;
    struct bytes row_path = reader->format.row_path;
    if (row_path.size > 1) {
        at = walk(path, at, row_path, &in_list);
        if (at) {
            at->is_row = true;
        }
    }
    bool has_row_list = in_list;
    if (at && column->row) {
        at = member_of(path, &at->members, column->row->name, column->row->any_case);
    }
    if (at && column->path.size == 0) {
        at = member_of(path, &at->members, column->row ? column->spelling : column->name,
                       column->any_case);
    } else if (at) {
        at = walk(path, at, column->path, &in_list);
    }
    if (!at) {
        return false;
    }
    reader->has_list |= in_list;
    if (at->is_list && in_list && !has_row_list) { /* "$.list[0:]" alone: its text */
        reader->twins[i] = at->whole;
        at->whole = i;
        return true;
    }
    reader->twins[i] = at->column;
    at->column = i;
    if (in_list) {
        reader->unfolded[reader->unfolded_count++] = i;
    }
    return true;
}

struct record_reader *record_reader_new(struct arena *arena, const struct record_format *format,
                                        const struct record_column *columns, size_t count,
                                        struct place place, struct sql_errors *errors)
{
    struct record_reader *reader = arena_take(arena, sizeof(*reader));
    if (!reader) {
        return NULL;
    }
    *reader = (struct record_reader){.format = *format, .columns = columns, .total = count};
    reader->is_strict = count == 0 || columns[0].reading == READING_STRICT;
    for (size_t i = 0; i < count; i++) {
        /* With other parts, a row is checked only once it has them. */
        reader->has_not_null |= columns[i].not_null && !format->has_parts;
        reader->key_fields += columns[i].is_in_key || columns[i].part == PART_KEY_FIELD;
    }
    reader->count = reader->field_count = count = columns_in_value(columns, count);
    reader->places = arena_take(arena, (count + 1) * sizeof(size_t));
    reader->root.column = reader->root.whole = SIZE_MAX;
    reader->unfolded = arena_take(arena, (count + 1) * sizeof(size_t));
    reader->twins = arena_take(arena, (count + 1) * sizeof(size_t));
    if (format->kind != RECORD_CSV && !(reader->layouts = layouts_new(arena, count))) {
        return NULL;
    }
    struct path path = {arena, reader->is_strict, place, errors};
    for (size_t i = 0;
         reader->unfolded && reader->twins && format->kind == RECORD_JSON && i < count; i++) {
        if (!map_column(reader, i, &path)) {
            return NULL;
        }
    }
    return reader->unfolded && reader->twins && reader->places ? reader : NULL;
}

struct record_reader *record_reader_copy(struct arena *arena, const struct record_reader *reader,
                                         const struct record_column *columns,
                                         struct unmatched *unmatched)
{
    const struct record_reader *fresh = record_reader_new(
        arena, &reader->format, columns, reader->total, (struct place){0}, &(struct sql_errors){0});
    struct record_reader *copy = arena_take(arena, sizeof(*copy));
    if (!fresh || !copy) {
        return NULL;
    }
    *copy = *reader; /* all its settings, but nothing that reading changes */
    copy->columns = columns;
    copy->root = fresh->root;
    copy->layouts = fresh->layouts;
    copy->places = fresh->places;
    copy->unmatched = reader->unmatched ? unmatched : NULL;
    return copy;
}
