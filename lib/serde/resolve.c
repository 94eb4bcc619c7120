#include <stdlib.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "lib/serde/bind.h"
#include "lib/serde/output.h"

enum { BINDINGS_BYTES_MAX = 128 * 1024 * 1024 };

struct resolved {
    struct serde_resolution public;
    struct resolved *next;
    const struct serde_schema *schema;
    const struct serde_type *type;
    struct binding row; /* of an event: its `after` */
    /* Of an event; otherwise NULL. The last two may be NULL anyway. */
    const struct serde_field *op, *after, *before, *source, *source_time;
    struct binding row_before;
    struct arena arena;
};

struct serde_resolver {
    struct serde_reader reader;
    struct serde_column row;
    uint64_t changes;          /* of the history, by which all were resolved */
    struct resolved *resolved; /* the one that was used last is the first */
};

/* ---- once for each schema ---- */

struct serde_resolver *serde_resolver_new(const struct serde_reader *reader)
{
    struct serde_resolver *resolver = malloc(sizeof(*resolver));
    if (resolver != NULL) {
        *resolver = (struct serde_resolver){
            .reader = *reader,
            .row = {.kind = SERDE_COLUMN_ROW, .children = reader->columns, .count = reader->count}};
        resolver->reader.scope = reader->scope.size > 0 ? reader->scope : bytes_of("", 0);
    }
    return resolver;
}

static void forget_first(struct serde_resolver *resolver)
{
    struct resolved *first = resolver->resolved;
    resolver->resolved = first->next;
    if (first->public.stated != NULL) {
        free(first->row.shape->stated);
    }
    arena_release(&first->arena);
    free(first);
}

void serde_resolver_free(struct serde_resolver *resolver)
{
    while (resolver != NULL && resolver->resolved != NULL) {
        forget_first(resolver);
    }
    free(resolver);
}

/* NULL: it has none, or is no record. */
static const struct serde_field *field_called(const struct serde_type *type, const char *name)
{
    type = type_without_null(type);
    for (uint32_t i = 0; type->kind == KIND_RECORD && i < type->count; i++) {
        if (serde_is(type->fields[i].name, name)) {
            return &type->fields[i];
        }
    }
    return NULL;
}

static void bind_side(struct binder *b, const struct known_type *event,
                      const struct serde_field *side, const struct serde_column *row,
                      struct binding *out)
{
    const struct known_field *known = known_of_field(event, side);
    bind_record(b, side->type, known != NULL ? known->type : NULL, row, out);
}

static void bind_event(struct binder *b, const struct serde_type *type,
                       const struct serde_column *row, struct resolved *r)
{
    r->after = field_called(type, "after");
    r->before = field_called(type, "before");
    r->op = field_called(type, "op");
    r->source = field_called(type, "source");
    r->source_time = r->source != NULL ? field_called(r->source->type, "ts_ms") : NULL;
    if (r->after != NULL && r->before != NULL && r->op != NULL) {
        bind_side(b, known_root(&b->version, type), r->after, row, &r->row);
        b->gaps_end = NULL;
        bind_side(b, known_root(&b->version, type), r->before, row, &r->row_before);
    }
}

__attribute__((noinline)) static enum status resolve_anew(struct serde_resolver *resolver,
                                                          const struct serde_schema *schema,
                                                          const struct serde_type *type,
                                                          const struct framing *record,
                                                          struct error *error)
{
    const struct serde_reader *reader = &resolver->reader;
    const struct serde_type *top = type_without_null(type);
    struct binder b = {.version = {reader->history, reader->scope, schema->format, 0},
                       .keeps_unread = reader->keeps_unread,
                       .reads_events = reader->reads_events};
    struct resolved *r = known_learn(&b.version, record, top) ? malloc(sizeof(*r)) : NULL;
    if (r == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    while (resolver->changes != reader->history->changes && resolver->resolved != NULL) {
        forget_first(resolver);
    }
    *r = (struct resolved){.next = resolver->resolved,
                           .schema = schema,
                           .type = type,
                           .arena.limit = BINDINGS_BYTES_MAX};
    resolver->changes = reader->history->changes;
    resolver->resolved = r;
    b.arena = &r->arena;
    b.columns_end = b.gaps_end = &r->public.gaps;
    if (reader->reads_events) {
        bind_event(&b, top, &resolver->row, r);
    } else {
        bind_record(&b, top, known_root(&b.version, top), &resolver->row, &r->row);
    }
    bool has_row = !r->arena.failed && (r->row.step == BIND_ROW || r->row.step == BIND_UNION);
    r->public.has_row = has_row;
    for (uint32_t i = 0; has_row && i < r->row.count; i++) {
        r->public.matches_column |= r->row.parts[i].step != BIND_CONSTANT;
    }
    r->public.is_typed = has_row && schema->format != SERDE_JSON;
    if (r->public.is_typed && reader->keeps_unread && r->row.shape->kind == KIND_RECORD) {
        r->public.stated = serde_state(r->row.shape);
        r->arena.failed |= r->public.stated == NULL;
    }
    if (!r->arena.failed) {
        return STATUS_OK;
    }
    bool is_at_limit = r->arena.taken > BINDINGS_BYTES_MAX / 2;
    forget_first(resolver);
    return is_at_limit ? error_set(error, STATUS_TOO_LARGE,
                                   "the schema has too many branches for these columns")
                       : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

enum status serde_resolve(struct serde_resolver *resolver, const struct serde_schema *schema,
                          const struct framing *record, const struct serde_resolution **out,
                          struct error *error)
{
    struct serde_type *type = schema->root;
    struct bytes payload = record->payload;
    if (schema->format == SERDE_PROTOBUF &&
        (record->is_compressed || payload.size == 0 ||
         (type = protobuf_message(schema, record, &payload)) == NULL)) {
        struct arena arena = {0};
        char cause[ERROR_TEXT_BYTES];
        struct serde_output o = {.arena = &arena, .cause = cause};
        bool is_open = serde_open(&o, schema, record, &type, &payload);
        arena_release(&arena);
        if (!is_open) {
            return output_report(&o, serde_languages[schema->format], error);
        }
    }
    struct resolved **at = &resolver->resolved;
    while (*at != NULL && (*at)->type != type) {
        at = &(*at)->next;
    }
    if (*at == NULL || resolver->changes != resolver->reader.history->changes) {
        enum status status = resolve_anew(resolver, schema, type, record, error);
        if (status != STATUS_OK) {
            return status;
        }
    } else if (at != &resolver->resolved) {
        struct resolved *found = *at;
        *at = found->next;
        found->next = resolver->resolved;
        resolver->resolved = found;
    }
    *out = &resolver->resolved->public;
    return STATUS_OK;
}

/* ---- for each record ---- */

/* NOLINTBEGIN(misc-no-recursion): as deep as the reader's columns */

static bool apply_step(struct serde_output *o, const struct binding *binding,
                       struct serde_value *value);

__attribute__((always_inline)) static inline bool apply(struct serde_output *o,
                                                        const struct binding *binding,
                                                        struct serde_value *value)
{
    if (binding->step != BIND_VALUE) {
        return apply_step(o, binding, value);
    }
    if (value->kind != SERDE_UNREAD) {
        return true;
    }
    if (value->type->kind == KIND_STRING && utf8_is_valid(value->bytes)) {
        value->kind = SERDE_STRING;
        return true;
    }
    bool is_good = value_interpret(o, value);
    value->kind = value->kind >= SERDE_ARRAY ? SERDE_UNREAD : value->kind;
    return is_good;
}

static bool apply_row(struct serde_output *o, const struct binding *binding,
                      struct serde_value *value)
{
    struct serde_value *items = output_take(o, binding->count);
    const struct binding *part = binding->parts,
                         *end = items != NULL ? part + binding->count : part;
    const struct serde_value *source = value->items;
    for (struct serde_value *item = items; part < end; part++, item++) {
        if (part->step == BIND_CONSTANT) {
            *item = part->constant;
            continue;
        }
        *item = part->from == BIND_ITSELF ? *value : source[part->from];
        if (!apply(o, part, item)) {
            return output_fail_in(o, &binding->shape->fields[item - items]);
        }
    }
    *value = (struct serde_value){
        .kind = SERDE_ROW, .type = binding->shape, .items = items, .count = binding->count};
    return items != NULL;
}

/* Another column may take the same items, so they are copied. */
static bool apply_list(struct serde_output *o, const struct binding *binding,
                       struct serde_value *value)
{
    static const struct binding key = {.step = BIND_VALUE};
    const bool is_single = binding->step == BIND_SINGLE, is_map = binding->shape->kind == KIND_MAP;
    const size_t count = is_single ? 1 : value->count;
    struct serde_value *items = output_take(o, count);
    for (size_t i = 0; items != NULL && i < count; i++) {
        items[i] = is_single ? *value : value->items[i];
        if (!apply(o, is_map && i % 2 == 0 ? &key : binding->parts, &items[i])) {
            return false;
        }
    }
    *value = (struct serde_value){.kind = is_map ? SERDE_MAP : SERDE_ARRAY,
                                  .type = binding->shape,
                                  .items = items,
                                  .count = count};
    return items != NULL;
}

static bool apply_step(struct serde_output *o, const struct binding *binding,
                       struct serde_value *value)
{
    if (binding->step == BIND_CONSTANT || value->kind == SERDE_NULL) {
        *value = binding->constant;
        return true;
    }
    switch ((unsigned)binding->step) {
    case BIND_NUMBER:
        value->kind = SERDE_INTEGER;
        return true;
    case BIND_MILLIS:
        if (!value_interpret(o, value)) {
            return false;
        }
        if (value->kind == SERDE_TIMESTAMP) {
            const int64_t ms = value->seconds * 1000 + value->nanos / 1000000;
            *value =
                (struct serde_value){.kind = SERDE_INTEGER, .type = binding->shape, .integer = ms};
        }
        return true;
    case BIND_OTHER_UNIT:
        return output_fail(
            o, STATUS_INVALID,
            "has changed its unit of time: declare its column as a time, not a number");
    case BIND_TEXT:
        value->kind = SERDE_STRING;
        return utf8_is_valid(value->bytes) ||
               output_fail(o, STATUS_INVALID,
                           "has bytes that are not UTF-8, but its column is text");
    case BIND_BYTES:
        value->kind = SERDE_BYTES;
        return true;
    case BIND_ROW:
        return apply_row(o, binding, value);
    case BIND_LIST:
    case BIND_SINGLE:
        return apply_list(o, binding, value);
    case BIND_UNION:
        binding = &binding->parts[value->scale];
        *value = binding->from == BIND_ITSELF ? *value : value->items[0];
        return apply(o, binding, value);
    default: {
        const struct bytes name = utf8_cut(avro_branch_name(value->type), 80);
        return output_fail(o, STATUS_INVALID,
                           "has the type %.*s, which its column was not made for", (int)name.size,
                           (const char *)name.data);
    }
    }
}

/* NOLINTEND(misc-no-recursion) */

static struct serde_value item_of(const struct serde_value *record, const struct serde_field *field)
{
    return field != NULL && record->kind != SERDE_NULL ? record->items[field - record->type->fields]
                                                       : (struct serde_value){0};
}

/* Replaces the event by its row, or by null if it has none. */
static const struct binding *open_event(struct serde_output *o, const struct resolved *r,
                                        struct serde_row *row)
{
    struct serde_value op = item_of(&row->value, r->op), source = item_of(&row->value, r->source);
    bool is_letter = op.kind == SERDE_UNREAD && value_interpret(o, &op) &&
                     op.kind == SERDE_STRING && op.bytes.size == 1;
    row->source_time = item_of(&source, r->source_time);
    row->is_deletion = is_letter && op.bytes.data[0] == 'd';
    row->value = is_letter && op.bytes.data[0] != 0 && strchr("crud", op.bytes.data[0]) != NULL
                     ? item_of(&row->value, row->is_deletion ? r->before : r->after)
                     : (struct serde_value){0};
    return row->is_deletion ? &r->row_before : &r->row;
}

enum status serde_read(const struct serde_resolution *resolution, const struct framing *record,
                       struct arena *arena, struct serde_row *out, struct error *error)
{
    const struct resolved *r = (const struct resolved *)resolution;
    const enum serde_format format = r->schema->format;
    char cause[ERROR_TEXT_BYTES];
    struct serde_output o; /* not zeroed: this is done for each record */
    struct serde_type *type = NULL;
    struct bytes payload;
    o.arena = arena;
    o.cause = cause;
    o.depth = o.path_count = 0;
    *out = (struct serde_row){0};
    if (!serde_open(&o, r->schema, record, &type, &payload) ||
        !(format == SERDE_AVRO ? avro_decode(&o, r->type, record->kind, payload, &out->value)
                               : protobuf_decode(&o, r->type, payload, &out->value))) {
        return output_report(&o, serde_languages[format], error);
    }
    o.values_left = SERDE_VALUES_MAX;
    if (!apply(&o, r->op != NULL ? open_event(&o, r, out) : &r->row, &out->value)) {
        return output_report(&o, serde_languages[format], error);
    }
    return out->value.kind == SERDE_ROW ? STATUS_OK : STATUS_NOT_FOUND;
}
