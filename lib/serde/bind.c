#include "lib/serde/bind.h"

#include "base/cleanup.h"
#include "base/json.h"
#include "base/text.h"
#include "lib/record/names.h"
#include "lib/record/scalar.h"
#include "lib/record/scan.h"

/* A column, and what is known of the field that it takes. */
struct place {
    const struct serde_column *column;
    const char *path;
    unsigned kinds, unit;              /* as in known_field */
    const struct known_type *known;    /* of the records in it */
    const struct serde_type *siblings; /* the union of which it is a branch, or NULL */
};

static struct serde_type no_type = {.kind = KIND_UNDEFINED};

static const char *path_to(const struct binder *b, const char *path, struct bytes name)
{
    struct bytes text = arena_format(b->arena, "%s%s%.*s", path, path[0] != '\0' ? "." : "",
                                     (int)name.size, (const char *)name.data);
    return text.data != NULL ? (const char *)text.data : "";
}

static void add_gap(struct binder *b, enum serde_gap_kind kind, const char *path,
                    const struct serde_column *column, bool is_recent)
{
    struct serde_gap *gap = b->gaps_end != NULL ? arena_take(b->arena, sizeof(*gap)) : NULL;
    if (gap != NULL) {
        const struct serde_gap **at = kind < SERDE_GAP_UNREAD ? b->columns_end : b->gaps_end;
        *gap = (struct serde_gap){
            .next = *at, .kind = kind, .path = path, .column = column, .is_recent = is_recent};
        *at = gap;
        b->gaps_end = at == b->gaps_end ? &gap->next : b->gaps_end;
        b->columns_end = kind < SERDE_GAP_UNREAD ? &gap->next : b->columns_end;
    }
}

/* With room for `count` parts, and for as many fields. False: the arena has failed. */
static bool begin_nested(const struct binder *b, enum binding_step step, enum serde_kind kind,
                         size_t count, struct binding *out)
{
    struct serde_type *shape = arena_take(b->arena, sizeof(*shape));
    struct serde_field *fields = arena_take(b->arena, (count + 1) * sizeof(*fields));
    out->parts = arena_take(b->arena, (count + 1) * sizeof(*out->parts));
    if (b->arena->failed) {
        return false;
    }
    *shape = (struct serde_type){.kind = kind, .fields = fields, .item = &no_type};
    out->step = step;
    out->shape = shape;
    return true;
}

/* Names the part that was bound last. `source` may be NULL. */
static void end_part(const struct binder *b, struct binding *row, struct bytes name,
                     const struct serde_field *source)
{
    AUTO(json_release) struct json json = {.compact = true, .needs_comma = true};
    struct serde_field *field = &row->shape->fields[row->shape->count++];
    json_key(&json, name);
    b->arena->failed |= json.failed;
    *field = source != NULL ? *source : (struct serde_field){.is_optional = true};
    field->name = name;
    field->json = arena_copy(b->arena, buf_bytes(&json.out));
    field->type = row->parts[row->count++].shape;
}

static struct binding as_written(const struct serde_type *type, uint32_t from)
{
    return (struct binding){.from = from, .shape = (struct serde_type *)(uintptr_t)type};
}

/* ---- names ---- */

static bool column_is_named(const struct serde_column *column, struct bytes name)
{
    return bytes_equal(column->name, name) ||
           (!column->is_exact && names_match(column->name, name));
}

static const struct serde_field *field_named(const struct serde_type *record,
                                             const struct serde_column *column)
{
    const struct serde_field *alike = NULL;
    for (uint32_t i = 0; record->kind == KIND_RECORD && i < record->count; i++) {
        const struct serde_field *field = &record->fields[i];
        if (bytes_equal(field->name, column->name)) {
            return field;
        }
        alike = alike == NULL && column_is_named(column, field->name) ? field : alike;
    }
    return alike;
}

/* Protobuf's number counts before a name, and Avro's name before an alias. NULL: there is none. */
static const struct serde_field *field_of_column(const struct binder *b,
                                                 const struct serde_type *record,
                                                 const struct known_type *type, bool is_renumbered,
                                                 const struct serde_column *column)
{
    const struct serde_field *named = field_named(record, column);
    const struct known_field *known =
        known_of_column(&b->version, type, column->name, column->is_exact);
    if (known == NULL || is_renumbered ||
        (named != NULL &&
         (b->version.format != SERDE_PROTOBUF || known_of_field(type, named) == known))) {
        return named;
    }
    for (uint32_t i = 0; i < record->count; i++) {
        const struct serde_field *field = &record->fields[i];
        if ((uint32_t)field->number == known->tag >> 3 && known_of_field(type, field) == known) {
            return field;
        }
    }
    return named;
}

static bool takes_any_field(const struct binder *b, const struct serde_type *type, struct place at)
{
    bool takes = false, is_renumbered = known_is_renumbered(at.known, type);
    for (size_t i = 0; type->kind == KIND_RECORD && !takes && i < at.column->count; i++) {
        takes = field_of_column(b, type, at.known, is_renumbered, &at.column->children[i]) != NULL;
    }
    return takes;
}

/* Whether the row has a column for this type as a branch, as `long` is in struct<string:string,long:bigint>. */
static bool takes_as_branch(const struct binder *b, const struct serde_type *type,
                            struct bytes name, struct place at)
{
    bool takes = false;
    for (size_t i = 0; b->version.format == SERDE_AVRO && !takes && i < at.column->count; i++) {
        const struct serde_column *column = &at.column->children[i];
        takes = column_is_named(column, name) && field_named(type, column) == NULL;
    }
    return takes && type->kind != KIND_NULL;
}

/* ---- rows ---- */

/* Whether a column of bytes takes the field's strings as they are. Debezium may write bytes in base64. */
static bool promotes_to_bytes(const struct binder *b, unsigned kinds)
{
    return !b->reads_events || (kinds & KNOWN_BYTES) != 0;
}

/* A default has the spelling of the version that first had it. After a promotion between a string and
 * bytes, the column may need the other one: "A7" or "X'4137'". */
static struct bytes default_for(const struct binder *b, const struct known_field *known,
                                const struct serde_column *column)
{
    while (column->kind == SERDE_COLUMN_ARRAY || column->kind == SERDE_COLUMN_MAP) {
        column = column->children;
    }
    bool wants_bytes = column->kind == SERDE_COLUMN_BINARY;
    if ((known->kinds & KNOWN_TEXT) == 0 ||
        !(wants_bytes ? promotes_to_bytes(b, known->kinds)
                      : column->kind == SERDE_COLUMN_TEXT && (known->kinds & KNOWN_BYTES) != 0)) {
        return known->fallback;
    }
    AUTO(json_release) struct json out = {.compact = true};
    for (struct json_reader in = scan_of(known->fallback, b->arena); in.at < in.end;) {
        const uint8_t *from = in.at;
        struct bytes text = {0}, bytes = {0};
        bool is_value = *from == '"' && scan_text(&in, &text) == STATUS_OK && json_peek(&in) != ':';
        bool is_hex = is_value && scalar_read_hex(text, b->arena, &bytes);
        in.at += in.at == from;
        out.needs_comma = false;
        if (is_hex && !wants_bytes && utf8_is_valid(bytes)) {
            json_text(&out, NULL, bytes);
        } else if (is_value && !is_hex && wants_bytes) {
            const struct serde_value value = {.kind = SERDE_BYTES, .type = &no_type, .bytes = text};
            out.failed |= serde_value_json(&value, &out.out, &(struct error){0}) != STATUS_OK;
        } else {
            out.failed |= buf_append(&out.out, from, (size_t)(in.at - from)) != STATUS_OK;
        }
    }
    b->arena->failed |= out.failed;
    return arena_copy(b->arena, buf_bytes(&out.out));
}

static void bind_absent(struct binder *b, const struct serde_type *record, struct place row,
                        const struct serde_column *column, struct binding *out)
{
    const struct known_field *known =
        known_of_column(&b->version, row.known, column->name, column->is_exact);
    bool is_expected = column->is_optional || record->meaning != MEANS_ITSELF ||
                       (b->version.format == SERDE_JSON && record->item != NULL) ||
                       (known == NULL && row.path[0] == '\0' &&
                        known_in_other_root(&b->version, row.known, row.column, column));
    for (uint32_t i = 0; row.siblings != NULL && i < row.siblings->count; i++) {
        is_expected |= field_named(row.siblings->fields[i].type, column) != NULL;
    }
    *out = (struct binding){.step = BIND_CONSTANT, .from = BIND_ITSELF, .shape = &no_type};
    out->constant.is_absent = known == NULL || known->fallback.size == 0;
    if (!out->constant.is_absent && !serde_is(known->fallback, "null")) {
        out->constant =
            (struct serde_value){.kind = SERDE_DEFAULT, .bytes = default_for(b, known, column)};
    }
    bool is_dropped = known != NULL && known->first < b->version.rank;
    if (!is_expected && (known == NULL || is_dropped || known->fallback.size == 0)) {
        add_gap(b,
                known == NULL ? SERDE_GAP_UNKNOWN
                : is_dropped  ? SERDE_GAP_DROPPED
                              : SERDE_GAP_NO_DEFAULT,
                path_to(b, row.path, column->name), column,
                is_dropped && known->gone == b->version.rank);
    }
}

/* A new Protobuf field may have the former name of another one, whose column keeps it. */
static void bind_unread(struct binder *b, const struct serde_field *field, uint32_t from,
                        struct place row, struct binding *out)
{
    struct bytes name = field->name;
    for (size_t i = 0; field->number > 0 && i < row.column->count; i++) {
        if (column_is_named(&row.column->children[i], field->name)) {
            name = arena_format(b->arena, "%s_%d", (const char *)field->name.data, field->number);
        }
    }
    bool has_default =
        b->version.format == SERDE_AVRO && from != BIND_ITSELF &&
        !known_is_new_root(&b->version, row.known) &&
        (field->fallback.size > 0 ? !serde_is(field->fallback, "null") : !field->is_optional);
    add_gap(b, has_default ? SERDE_GAP_UNREAD_DEFAULT : SERDE_GAP_UNREAD,
            path_to(b, row.path, name), row.path[0] != '\0' ? row.column : NULL, false);
    if (b->keeps_unread) {
        out->parts[out->count] = as_written(field->type, from);
        end_part(b, out, name, field);
    }
}

/* NOLINTBEGIN(misc-no-recursion): as deep as the reader's columns */

static void bind_type(struct binder *b, const struct serde_type *type, struct place at,
                      struct binding *out);

static void bind_fields(struct binder *b, const struct serde_type *record, struct place at,
                        struct binding *out)
{
    const bool is_renumbered = known_is_renumbered(at.known, record);
    bool *is_read = arena_take(b->arena, record->count + 1);
    if (!begin_nested(b, BIND_ROW, KIND_RECORD, at.column->count + record->count, out)) {
        return;
    }
    for (size_t i = 0; i < at.column->count && !b->arena->failed; i++) {
        const struct serde_column *column = &at.column->children[i];
        const struct serde_field *field =
            field_of_column(b, record, at.known, is_renumbered, column);
        struct binding *part = &out->parts[i];
        if (field == NULL) {
            bind_absent(b, record, at, column, part);
        } else {
            const struct known_field *known = known_of_field(at.known, field);
            const struct place inner = {.column = column,
                                        .path = path_to(b, at.path, column->name),
                                        .kinds = known != NULL ? known->kinds : 0,
                                        .unit = known != NULL ? known->unit : 0,
                                        .known = known != NULL ? known->type : NULL};
            bind_type(b, field->type, inner, part);
            part->from = (uint32_t)(field - record->fields);
            is_read[part->from] = true;
        }
        end_part(b, out, column->name, field);
    }
    for (uint32_t i = 0; i < record->count && !b->arena->failed; i++) {
        if (!is_read[i]) {
            bind_unread(b, &record->fields[i], i, at, out);
        }
    }
}

/* Into a row that has a column for each branch. The others are null. */
static void bind_as_branch(struct binder *b, const struct serde_field *branch, struct place at,
                           struct binding *out)
{
    bool is_read = false;
    if (!begin_nested(b, BIND_ROW, KIND_RECORD, at.column->count + 1, out)) {
        return;
    }
    for (size_t i = 0; i < at.column->count && !b->arena->failed; i++) {
        const struct serde_column *column = &at.column->children[i];
        const struct place inner = {
            .column = column, .path = path_to(b, at.path, column->name), .known = at.known};
        out->parts[i] = (struct binding){.step = BIND_CONSTANT, .shape = &no_type};
        if (column_is_named(column, branch->name)) {
            bind_type(b, branch->type, inner, &out->parts[i]);
            is_read = true;
        }
        out->parts[i].from = BIND_ITSELF;
        end_part(b, out, column->name, NULL);
    }
    if (!is_read) {
        bind_unread(b, branch, BIND_ITSELF, at, out);
    }
}

/* What a union states: the fields that any of its branches gives. */
static void join_shapes(const struct binder *b, struct binding *out)
{
    size_t count = 0;
    for (uint32_t i = 0; i < out->count; i++) {
        count += out->parts[i].step == BIND_ROW ? out->parts[i].count : 0;
    }
    struct serde_type *shape = out->shape;
    shape->fields = arena_take(b->arena, (count + 1) * sizeof(*shape->fields));
    for (uint32_t i = 0; !b->arena->failed && i < out->count; i++) {
        const struct binding *part = &out->parts[i];
        for (uint32_t k = 0; part->step == BIND_ROW && k < part->count; k++) {
            shape->fields[shape->count] = part->shape->fields[k];
            shape->count += part->shape->fields[k].type != &no_type;
        }
    }
    out->shape = shape->count > 0 ? shape : &no_type;
}

/* Each branch goes to the column as it would without the others. But if the field has always been a
 * union, a column of text takes a nested branch with its name, as a column of JSON takes every branch. */
static void bind_union(struct binder *b, const struct serde_type *type, struct place at,
                       struct binding *out)
{
    const bool is_row = at.column->kind == SERDE_COLUMN_ROW;
    bool by_branch = false;
    if (!begin_nested(b, BIND_UNION, KIND_RECORD, type->count, out)) {
        return;
    }
    for (uint32_t i = 0; is_row && i < type->count; i++) {
        by_branch |= takes_as_branch(b, type->fields[i].type, type->fields[i].name, at);
    }
    at.siblings = type;
    for (; out->count < type->count && !b->arena->failed; out->count++) {
        const struct serde_field *branch = &type->fields[out->count];
        struct binding *part = &out->parts[out->count];
        *part = as_written(&no_type, 0);
        at.known = known_branch(&b->version, branch->type);
        if (branch->type->kind == KIND_NULL) {
            continue;
        }
        if (by_branch) {
            bind_as_branch(b, branch, at, part);
        } else if (is_row && !b->keeps_unread && branch->type->kind != KIND_MAP &&
                   !takes_any_field(b, branch->type, at)) {
            part->step = BIND_MISFIT;
        } else {
            bind_type(b, branch->type, at, part);
        }
        bool keeps_name = at.column->kind == SERDE_COLUMN_TEXT && (at.kinds & KNOWN_PLAIN) == 0 &&
                          !type_is_scalar(branch->type);
        part->from = keeps_name ? BIND_ITSELF : 0;
    }
    join_shapes(b, out);
}

/* Protobuf lets a field become repeated, so an array also takes a single value. */
static void bind_list(struct binder *b, const struct serde_type *type, enum serde_kind kind,
                      struct place at, struct binding *out)
{
    const bool is_single = type->kind != kind;
    if (!begin_nested(b, is_single ? BIND_SINGLE : BIND_LIST, kind, 1, out)) {
        return;
    }
    at.column = at.column->children;
    at.siblings = NULL;
    at.kinds = (at.kinds & (KNOWN_TEXT | KNOWN_BYTES)) | at.kinds >> KNOWN_OF_ITEMS;
    bind_type(b, is_single ? type : type->item, at, out->parts);
    out->shape->item = out->parts->shape;
    out->shape->entry = type->entry;
}

static enum binding_step step_to_scalar(const struct binder *b, const struct serde_type *type,
                                        struct place at)
{
    const enum serde_column_kind column = at.column->kind;
    const enum serde_kind kind = type->kind;
    if (!type_is_scalar(type)) {
        return column == SERDE_COLUMN_TEXT && (at.kinds & KNOWN_SCALAR) != 0 ? BIND_MISFIT
                                                                             : BIND_VALUE;
    }
    if (column == SERDE_COLUMN_NUMBER) {
        if (type_time_unit(type) != 0) {
            return at.unit == 0 || at.unit == type_time_unit(type) ? BIND_NUMBER : BIND_OTHER_UNIT;
        }
        if (kind == KIND_RECORD && type->meaning == MEANS_INSTANT) {
            return BIND_MILLIS;
        }
        return b->version.format == SERDE_PROTOBUF && (kind == KIND_ENUM || kind == KIND_BOOLEAN)
                   ? BIND_NUMBER
                   : BIND_VALUE;
    }
    if (column == SERDE_COLUMN_TEXT && kind == KIND_BYTES && type->meaning == MEANS_ITSELF) {
        return at.kinds & KNOWN_TEXT ? BIND_TEXT : BIND_VALUE;
    }
    return column == SERDE_COLUMN_BINARY && kind == KIND_STRING && promotes_to_bytes(b, at.kinds)
               ? BIND_BYTES
               : BIND_VALUE;
}

/* What fits no rule stays as it was written, and the reader takes or rejects its JSON. So a row takes a map. */
static void bind_type(struct binder *b, const struct serde_type *type, struct place at,
                      struct binding *out)
{
    const enum serde_column_kind column = at.column->kind;
    *out = as_written(type, 0);
    type = type_without_null(type);
    const struct serde_field alone = {.name = avro_branch_name(type),
                                      .type = (struct serde_type *)(uintptr_t)type};
    if (column == SERDE_COLUMN_UNUSED) {
        out->step = BIND_CONSTANT;
        return;
    }
    bool has_gained_branches = type->kind == KIND_UNION && (at.kinds & KNOWN_PLAIN) != 0;
    if ((column == SERDE_COLUMN_ANY && !has_gained_branches) || type->kind <= KIND_NULL) {
        return;
    }
    if (type->kind == KIND_UNION) {
        bind_union(b, type, at, out);
    } else if (column == SERDE_COLUMN_ROW) {
        /* Flink declares Google's Timestamp as ROW<seconds BIGINT, nanos INT>. */
        bool takes_fields = takes_any_field(b, type, at);
        if (!takes_fields && takes_as_branch(b, type, alone.name, at)) {
            bind_as_branch(b, &alone, at, out);
        } else if (type->kind == KIND_RECORD &&
                   (type->meaning == MEANS_ITSELF || (takes_fields && type_is_scalar(type)))) {
            bind_fields(b, type, at, out);
        }
    } else if (column == SERDE_COLUMN_MAP) {
        if (type->kind == KIND_MAP) {
            bind_list(b, type, KIND_MAP, at, out);
        }
    } else if (column == SERDE_COLUMN_ARRAY) {
        bool may_repeat = b->version.format == SERDE_PROTOBUF && type->kind != KIND_MAP &&
                          (type_is_scalar(type) || type->meaning == MEANS_ITSELF);
        if (type->kind == KIND_ARRAY || may_repeat) {
            bind_list(b, type, KIND_ARRAY, at, out);
        }
    } else if ((out->step = step_to_scalar(b, type, at)) != BIND_VALUE) {
        out->shape = &no_type;
    }
}

/* NOLINTEND(misc-no-recursion) */

void bind_record(struct binder *b, const struct serde_type *type, const struct known_type *known,
                 const struct serde_column *row, struct binding *out)
{
    bind_type(b, type, (struct place){.column = row, .path = "", .known = known}, out);
}
