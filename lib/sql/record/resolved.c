/* The reader's members become the columns of lib/serde, and its values become cells. A pair of a value and a
 * type without a shortcut here is read from the value's JSON, so both ways accept and reject the same. */
#include "lib/sql/record/resolved.h"

#include <math.h>
#include <stdio.h>

#include "base/text.h"
#include "lib/record/debezium.h"
#include "lib/record/names.h"
#include "lib/record/unmatched.h"
#include "lib/sql/record/internal.h"

/* Where the value of a serde_column goes. */
struct target {
    size_t column;                 /* SIZE_MAX: to what is within `member` */
    const struct member *member;   /* NULL: nowhere */
    const struct target *children; /* of a row */
    struct type type;              /* of the column */
};

/* Of the key or the value. */
struct resolved_part {
    struct serde_resolver *resolver;           /* NULL: it is read as JSON */
    const struct serde_resolution *resolution; /* of the present record; NULL: likewise */
    struct framing framing;
    struct error failure; /* its status is STATUS_OK if there is none */
};

struct record_resolver {
    const struct record_reader *reader;
    bool wants_all;
    bool
        has_lists; /* a record can have many rows, which the reader of JSON makes from the resolved one */
    struct serde_column row, key;
    const struct target *targets;
    const struct member *deleted, *source_time; /* of events; may be NULL */
    struct serde_column shapes[SQL_SHAPES_MAX]; /* made when they are first needed */
    struct resolved_part parts[FRAMING_KEY + 1];
    struct arena arena, values;
    struct buf json;
};

/* ---- columns ---- */

/* NOLINTBEGIN(misc-no-recursion): as deep as the parser allows types and paths */

static struct serde_column column_of_type(struct record_resolver *r,
                                          const struct json_shape *shapes, struct type type)
{
    if (!type_is_nested(type)) {
        return (struct serde_column){.kind = type_is_json(type)     ? SERDE_COLUMN_ANY
                                             : type_is_text(type)   ? SERDE_COLUMN_TEXT
                                             : type_is_binary(type) ? SERDE_COLUMN_BINARY
                                             : type_is_number(type) ? SERDE_COLUMN_NUMBER
                                                                    : SERDE_COLUMN_SCALAR};
    }
    const struct json_shape *shape = &shapes[type.precision];
    struct serde_column *known = &r->shapes[type.precision];
    size_t count = shape->fields ? 0 : 1;
    for (const struct definition *d = shape->fields; d; d = d->next) {
        count++;
    }
    struct serde_column *children =
        known->children ? NULL : arena_take(&r->arena, count * sizeof(*children));
    if (children) {
        *known = (struct serde_column){.kind = shape->fields      ? SERDE_COLUMN_ROW
                                               : shape->is_object ? SERDE_COLUMN_MAP
                                                                  : SERDE_COLUMN_ARRAY,
                                       .children = children,
                                       .count = count};
        *children = column_of_type(r, shapes, shape->element);
    }
    for (const struct definition *d = shape->fields; children && d; d = d->next, children++) {
        *children = column_of_type(r, shapes, d->type);
        children->name = d->spelling;
        children->is_exact = !d->is_unquoted;
    }
    return *known;
}

static struct serde_column column_of_value(struct record_resolver *r, size_t i)
{
    const struct record_column *column = &r->reader->columns[i];
    struct serde_column out = column_of_type(r, column->shapes, column->type);
    if (column->is_unused && !r->wants_all) { /* one that is kept must not fail the record */
        out = (struct serde_column){.kind = !column->is_kept                  ? SERDE_COLUMN_UNUSED
                                            : out.kind == SERDE_COLUMN_NUMBER ? out.kind
                                                                              : SERDE_COLUMN_ANY};
        out.is_optional = true;
    }
    out.is_optional |= column->is_in_key || column->is_hidden ||
                       is_same_in_any_case(column->name, bytes_of_string(DELETED_FIELD));
    return out;
}

static struct serde_column row_of_members(struct record_resolver *r, const struct member *first,
                                          const struct target **out_targets);

/* What takes the members within this one. */
static struct serde_column column_within(struct record_resolver *r, const struct member *member,
                                         const struct target **out_targets)
{
    if (member->elements || member->whole != SIZE_MAX || !member->members) {
        return (struct serde_column){.kind = SERDE_COLUMN_ANY};
    }
    struct serde_column row = row_of_members(r, member->members, out_targets);
    bool is_used = member->is_list || member->is_row; /* it makes rows */
    for (size_t i = 0; i < row.count; i++) {
        is_used |= row.children[i].kind != SERDE_COLUMN_UNUSED;
    }
    row.kind = is_used ? row.kind : SERDE_COLUMN_UNUSED;
    struct serde_column *item = member->is_list ? arena_take(&r->arena, sizeof(*item)) : NULL;
    if (!item) {
        return row;
    }
    *item = row;
    return (struct serde_column){.kind = SERDE_COLUMN_ARRAY, .children = item, .count = 1};
}

/* A member has an entry for what is within it, and one for each column that takes it. With lists it has only
 * one, since the row becomes JSON. */
static struct serde_column row_of_members(struct record_resolver *r, const struct member *first,
                                          const struct target **out_targets)
{
    const size_t *twins = r->reader->twins;
    size_t room = 1;
    for (const struct member *m = first; m; m = m->next, room++) {
        for (size_t i = m->column; i != SIZE_MAX; i = twins[i]) {
            room++;
        }
    }
    struct serde_column *columns = arena_take(&r->arena, room * sizeof(*columns));
    struct target *targets = arena_take(&r->arena, room * sizeof(*targets));
    struct serde_column row = {.kind = SERDE_COLUMN_ROW, .is_optional = true, .children = columns};
    for (const struct member *m = first; m && !r->arena.failed; m = m->next) {
        const size_t from = row.count;
        if (m->members || m->elements || m->is_list) {
            targets[row.count] = (struct target){.column = SIZE_MAX, .member = m};
            columns[row.count] = column_within(r, m, &targets[row.count].children);
            row.count++;
        }
        for (size_t i = m->column; i != SIZE_MAX; i = twins[i]) {
            struct serde_column column = column_of_value(r, i);
            if (r->has_lists && row.count > from) {
                columns[from] =
                    column.kind == SERDE_COLUMN_UNUSED ? columns[from] : (struct serde_column){0};
                continue;
            }
            targets[row.count] = (struct target){i, column.kind != SERDE_COLUMN_UNUSED ? m : NULL,
                                                 NULL, r->reader->columns[i].type};
            columns[row.count++] = column;
        }
        for (size_t i = from; i < row.count; i++) {
            columns[i].name = m->name;
            columns[i].is_exact = !m->any_case;
            columns[i].is_optional |= m == r->source_time;
            row.is_optional &= columns[i].is_optional;
        }
    }
    *out_targets = targets;
    return row;
}

/* NOLINTEND(misc-no-recursion) */

/* The columns that come from the key's fields, or else those by which a tombstone names its row. */
static struct serde_column row_of_key(struct record_resolver *r)
{
    const struct record_reader *reader = r->reader;
    struct serde_column *columns = arena_take(&r->arena, (reader->total + 1) * sizeof(*columns));
    struct serde_column row = {.kind = SERDE_COLUMN_ROW, .children = columns};
    for (size_t i = 0; columns && i < reader->total; i++) {
        const struct record_column *column = &reader->columns[i];
        bool is_stated = column->is_in_key || column->part == PART_KEY_FIELD;
        if (reader->key_fields > 0 ? is_stated : column->is_key) {
            columns[row.count] = column_of_type(r, column->shapes, column->type);
            columns[row.count].name = is_stated ? column->part_name : column->name;
            /* A value has the others too. A key that lacks a tombstone's column is an error anyway. */
            columns[row.count++].is_optional = column->part != PART_KEY_FIELD || column->is_unused;
        }
    }
    return row;
}

static const struct member *member_called(const struct record_reader *reader, const char *name)
{
    const struct member *member = reader->root.members;
    while (member &&
           !(member->any_case ? names_match : bytes_equal)(member->name, bytes_of_string(name))) {
        member = member->next;
    }
    return reader->format.is_debezium ? member : NULL;
}

static void open_part(struct record_resolver *r, enum framing_part part, struct serde_reader reader)
{
    const struct serde_column *row = part == FRAMING_KEY ? &r->key : &r->row;
    reader.columns = row->children;
    reader.count = row->count;
    if (row->count > 0 && !r->arena.failed) {
        r->parts[part].resolver = serde_resolver_new(&reader);
        r->arena.failed |= !r->parts[part].resolver;
    }
}

struct record_resolver *record_resolver_new(const struct record_reader *reader,
                                            struct serde_history *history, struct bytes source,
                                            bool wants_all)
{
    struct record_resolver *r = calloc(1, sizeof(*r));
    if (!r) {
        return NULL;
    }
    r->reader = reader;
    r->wants_all = wants_all;
    r->has_lists = reader->has_list || reader->format.row_path.size > 1;
    r->deleted = member_called(reader, DELETED_FIELD);
    r->source_time = member_called(reader, DEBEZIUM_SOURCE_TIME);
    bool has_whole = reader->root.column != SIZE_MAX;
    if (!reader->root.is_list && !reader->root.elements &&
        has_whole + r->has_lists + reader->format.is_debezium <= 1) {
        r->row = row_of_members(r, reader->root.members, &r->targets);
    }
    r->key = row_of_key(r);
    open_part(r, FRAMING_VALUE,
              (struct serde_reader){
                  .history = history, .scope = source, .reads_events = reader->format.is_debezium});
    open_part(r, FRAMING_KEY,
              (struct serde_reader){.history = history,
                                    .scope = arena_format(&r->arena, "%.*s key", (int)source.size,
                                                          (const char *)source.data)});
    if (r->arena.failed) {
        record_resolver_free(r);
        return NULL;
    }
    return r;
}

void record_resolver_free(struct record_resolver *resolver)
{
    if (resolver) {
        serde_resolver_free(resolver->parts[FRAMING_VALUE].resolver);
        serde_resolver_free(resolver->parts[FRAMING_KEY].resolver);
        arena_release(&resolver->arena);
        arena_release(&resolver->values);
        buf_release(&resolver->json);
        free(resolver);
    }
}

/* The only column of a key may be the whole key, even if that is a record. */
static bool is_whole_key(const struct record_resolver *r, const struct serde_resolution *resolution)
{
    return r->key.count == 1 && !resolution->matches_column;
}

const struct serde_gap *record_resolve(struct record_resolver *resolver, enum framing_part part,
                                       const struct serde_schema *schema,
                                       const struct framing *framing)
{
    struct resolved_part *p = &resolver->parts[part];
    struct unmatched *unmatched = part == FRAMING_VALUE ? resolver->reader->unmatched : NULL;
    p->resolution = NULL;
    p->failure.status = STATUS_OK;
    if (!schema || !p->resolver ||
        serde_resolve(p->resolver, schema, framing, &p->resolution, &p->failure) != STATUS_OK ||
        (part == FRAMING_KEY && is_whole_key(resolver, p->resolution))) {
        p->resolution = NULL;
        return NULL;
    }
    p->framing = *framing;
    for (const struct serde_gap *gap = unmatched ? p->resolution->gaps : NULL; gap;
         gap = gap->next) {
        if (gap->kind >= SERDE_GAP_UNREAD && !gap->column &&
            unmatched->count < UNMATCHED_NAMES_MAX) {
            unmatched_add(unmatched, bytes_of("", 0), bytes_of_string(gap->path), 1);
        }
    }
    return p->resolution->gaps;
}

bool record_has_row(const struct record_resolver *resolver)
{
    const struct serde_resolution *resolution = resolver->parts[FRAMING_VALUE].resolution;
    return resolution && resolution->has_row;
}

/* ---- values ---- */

struct filling {
    struct record_resolver *r;
    struct record_reader *reader;
    const struct record_sink *sink;
    const struct column *columns; /* of the sink's batch */
    size_t row;
    struct record_error error;
};

/* Rows borrow their text, so it lies in the sink's arena. */
static bool json_of_value(struct record_resolver *r, const struct serde_value *value,
                          struct arena *arena, struct bytes *out, struct error *why)
{
    r->json.size = 0;
    enum status status = serde_value_json(value, &r->json, why);
    *out = status == STATUS_OK ? arena_copy(arena, buf_bytes(&r->json)) : bytes_of(NULL, 0);
    if (status == STATUS_NO_MEMORY || (status == STATUS_OK && !out->data)) {
        arena->failed = true;
        (void)error_set(why, STATUS_NO_MEMORY, "it does not fit in memory");
    }
    return out->data != NULL;
}

static void describe_failure(const struct framing *framing, const char *why,
                             struct record_error *error)
{
    char words[FRAMING_TEXT_BYTES];
    framing_write(framing, words);
    error->name = "MALFORMED_RECORD";
    (void)snprintf(error->text, sizeof(error->text),
                   "the record cannot be read, because it is %.70s, but %.135s", words, why);
}

/* For one column, or else for what is within the member. */
__attribute__((noinline)) static bool fill_from_json(struct filling *f, const struct target *target,
                                                     const struct serde_value *value)
{
    struct error why;
    struct bytes json;
    if (!json_of_value(f->r, value, f->sink->arena, &json, &why)) {
        describe_failure(&f->r->parts[FRAMING_VALUE].framing, why.text, &f->error);
        return false;
    }
    return json_read_part(f->reader, target->column, target->member, json, f->sink, &f->error);
}

static bool cell_of_exact(int128 number, int32_t scale, struct type type, union cell *out)
{
    if (number != (int64_t)number || scale < 0 || scale > 18) {
        return false;
    }
    if (type_is_double(type)) {
        const int64_t exact = INT64_C(1) << 53;
        *out = (union cell){.exact = {(double)(int64_t)number / (double)power_of_ten(scale), 0}};
        return number > -exact && number < exact;
    }
    if (!type_is_exact(type) || scale > type.scale || type.scale > 18) {
        return false;
    }
    const int64_t most = type.kind == TYPE_TINYINT    ? INT8_MAX
                         : type.kind == TYPE_SMALLINT ? INT16_MAX
                         : type.kind == TYPE_INTEGER  ? INT32_MAX
                         : type.kind == TYPE_DECIMAL && type.precision <= 18
                             ? power_of_ten(type.precision) - 1
                             : INT64_MAX;
    number *= power_of_ten(type.scale - scale);
    out->integer = (int64_t)number;
    return number >= -most && number <= most;
}

/* SQL has no floats. One means its shortest decimal, so that 0.1f = 0.1. So does a double in a DECIMAL. */
static bool cell_of_number(const struct serde_value *value, struct type type, union cell *out)
{
    int128 decimal = 0;
    int64_t digits = 0;
    if (value->kind == SERDE_DECIMAL) {
        return serde_value_decimal(value, &decimal) &&
               cell_of_exact(decimal, value->scale, type, out);
    }
    unsigned places = serde_shortest_digits(value->real, value->kind == SERDE_FLOAT, &digits);
    return (places > 0 || (value->real == 0 && !signbit(value->real))) &&
           cell_of_exact(digits, (int32_t)places, type, out);
}

/* What is not in the record itself does not outlast it. */
static inline bool cell_of_bytes(const struct filling *f, struct bytes bytes, union cell *out)
{
    const struct bytes payload = f->r->parts[FRAMING_VALUE].framing.payload;
    bool is_in_record = (uintptr_t)bytes.data - (uintptr_t)payload.data < payload.size;
    out->text = is_in_record ? bytes : arena_copy(f->sink->arena, bytes);
    return out->text.data != NULL;
}

/* False: there is no shortcut. */
__attribute__((always_inline)) static inline bool cell_of_value(const struct filling *f,
                                                                const struct serde_value *value,
                                                                const struct type *type,
                                                                union cell *out)
{
    switch ((unsigned)value->kind) {
    case SERDE_BOOLEAN:
        out->integer = value->integer;
        return type->kind == TYPE_BOOLEAN;
    case SERDE_INTEGER:
        out->integer = value->integer;
        return type->kind == TYPE_BIGINT ||
               (type->kind == TYPE_INTEGER && out->integer == (int32_t)out->integer) ||
               cell_of_exact(value->integer, 0, *type, out);
    case SERDE_DOUBLE:
        *out = (union cell){.exact = {value->real, 0}};
        return type_is_double(*type) ? fabs(value->real) < 0x1p53
                                     : cell_of_number(value, *type, out);
    case SERDE_FLOAT:
    case SERDE_DECIMAL:
        return cell_of_number(value, *type, out);
    case SERDE_STRING:
    case SERDE_OTHER:
        return type_is_text(*type) && !type_is_json(*type) && value->bytes.size <= type->length &&
               cell_of_bytes(f, value->bytes, out);
    case SERDE_BYTES:
        return type_is_binary(*type) && cell_of_bytes(f, value->bytes, out);
    case SERDE_DATE:
    case SERDE_TIMESTAMP:
        out->integer = value->seconds * MS_SECOND + value->nanos / 1000000;
        return type->kind == TYPE_TIMESTAMP ||
               (type->kind == TYPE_DATE && value->kind == SERDE_DATE);
    default:
        return false;
    }
}

__attribute__((always_inline)) static inline bool fill_column(struct filling *f,
                                                              const struct target *target,
                                                              const struct serde_value *value)
{
    const struct column *to = &f->columns[target->column];
    const size_t row = f->row;
    if (cell_of_value(f, value, &target->type, &to->cells[row])) {
        to->nulls[row] = 0;
        return true;
    }
    return fill_from_json(f, target, value);
}

/* NOLINTBEGIN(misc-no-recursion): as deep as the reader's paths */

static bool fill_row(struct filling *f, const struct target *targets, const struct serde_value *row)
{
    const struct target *target = targets;
    for (const struct serde_value *value = row->items, *end = value + row->count; value < end;
         value++, target++) {
        if (value->kind != SERDE_NULL && target->member &&
            !(target->column != SIZE_MAX ? fill_column(f, target, value)
              : value->kind == SERDE_ROW ? fill_row(f, target->children, value)
                                         : fill_from_json(f, target, value))) {
            return false;
        }
    }
    return true;
}

/* NOLINTEND(misc-no-recursion) */

/* With what is no field of the row. `member` may be NULL. */
static bool fill_member(struct filling *f, const struct member *member, struct serde_value value)
{
    bool is_good = true;
    for (size_t i = member ? member->column : SIZE_MAX; is_good && i != SIZE_MAX;
         i = f->reader->twins[i]) {
        is_good =
            value.kind == SERDE_NULL || column_is_skipped(&f->reader->columns[i]) ||
            fill_column(f, &(struct target){i, member, NULL, f->reader->columns[i].type}, &value);
    }
    return is_good;
}

/* A column with the path '$' takes the record as it was written. */
static bool fill_whole(struct filling *f, struct bytes record)
{
    const struct member *root = &f->reader->root;
    struct serde_value whole = {.kind = SERDE_DEFAULT};
    struct error why;
    if (!framed_as_json(record, FRAMING_VALUE, f->sink->parts->schemas, f->sink, &whole.bytes,
                        &why)) {
        describe_failure(&f->r->parts[FRAMING_VALUE].framing, why.text, &f->error);
        return false;
    }
    return fill_member(f, root, whole);
}

static bool fill_all(struct filling *f, struct bytes record, const struct serde_row *row)
{
    const struct record_resolver *r = f->r;
    const struct column *columns = f->columns = f->sink->batch->columns + f->sink->first;
    f->row = f->sink->batch->count;
    for (size_t i = 0, count = f->reader->count, at = f->row; i < count; i++) {
        columns[i].nulls[at] = 1;
    }
    return fill_row(f, r->targets, &row->value) &&
           (!r->source_time || fill_member(f, r->source_time, row->source_time)) &&
           (!row->is_deletion ||
            fill_member(f, r->deleted,
                        (struct serde_value){.kind = SERDE_BOOLEAN, .integer = 1})) &&
           (f->reader->root.column == SIZE_MAX || fill_whole(f, record));
}

/* NOT_FOUND: it is read as JSON. */
static enum status read_part(struct record_resolver *r, enum framing_part part,
                             const struct record_sink *sink, struct serde_row *out)
{
    struct resolved_part *p = &r->parts[part];
    enum status status = p->failure.status;
    if (status == STATUS_OK && !(p->resolution && p->resolution->is_typed)) {
        return STATUS_NOT_FOUND;
    }
    arena_reuse(&r->values);
    status = status == STATUS_OK
                 ? serde_read(p->resolution, &p->framing, &r->values, out, &p->failure)
                 : status;
    sink->arena->failed |= status == STATUS_NO_MEMORY;
    return status;
}

bool resolved_record(struct record_reader *reader, struct bytes record,
                     const struct record_sink *sink)
{
    struct record_resolver *r = sink->parts->resolver;
    struct resolved_part *p = &r->parts[FRAMING_VALUE];
    struct serde_row row;
    enum status status = read_part(r, FRAMING_VALUE, sink, &row);
    if (status == STATUS_NOT_FOUND) {
        return false;
    }
    if (status == STATUS_OK && r->has_lists) {
        if (json_of_value(r, &row.value, sink->arena, &record, &p->failure)) {
            json_record(reader, record, sink);
            return true;
        }
        status = STATUS_INVALID;
    }
    struct filling f; /* not zeroed: the text of its error is long */
    f.r = r;
    f.reader = reader;
    f.sink = sink;
    if (status == STATUS_OK && fill_all(&f, record, &row)) {
        sink->row(sink->context);
        return true;
    }
    if (status != STATUS_OK && parts_framing(sink->parts, record, FRAMING_VALUE, &p->framing)) {
        describe_failure(&p->framing, p->failure.text, &f.error);
    }
    f.error.offset = 0;
    f.error.skips_rest = false;
    sink->error(sink->context, &f.error);
    return true;
}

enum status resolved_key(const struct record_sink *sink, struct bytes *out, struct error *why)
{
    struct record_resolver *r = sink->parts->resolver;
    struct serde_row row;
    enum status status = read_part(r, FRAMING_KEY, sink, &row);
    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND
                   ? status
                   : error_set(why, STATUS_INVALID, "%s", r->parts[FRAMING_KEY].failure.text);
    }
    return json_of_value(r, &row.value, sink->arena, out, why) ? STATUS_OK : STATUS_INVALID;
}
