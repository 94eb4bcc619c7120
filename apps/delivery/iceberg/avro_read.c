#include "apps/delivery/iceberg/avro.h"
#include "apps/delivery/iceberg/metadata.h"
#include "base/varint.h"

enum {
    SCHEMA_BYTES_MAX = 256 * 1024,
    VALUE_DEPTH_MAX = 32,
    VALUES_PER_BYTE = 8, /* nulls and records take no bytes, so the input alone bounds no work */
};

enum avro_kind {
    AVRO_NULL,
    AVRO_BOOLEAN,
    AVRO_LONG,
    AVRO_BYTES,
    AVRO_FIXED,
    AVRO_RECORD,
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_UNION
};

struct avro_type {
    enum avro_kind kind;
    size_t size; /* bytes of a fixed, else the count of `parts` */
    struct avro_type *parts;
    int64_t field_id;
    struct bytes name;
    const struct avro_type *named_before;
};

/* ---- the schema ---- */

struct compiler {
    struct arena *arena;
    const struct avro_type *last_named;
};

static struct bytes without_namespace(struct bytes name)
{
    const uint8_t *dot = name.size == 0 ? NULL : memrchr(name.data, '.', name.size);
    return dot == NULL ? name : bytes_of(dot + 1, name.size - (size_t)(dot + 1 - name.data));
}

static bool find_builtin(struct bytes name, struct avro_type *out)
{
    static const struct {
        const char *name;
        enum avro_kind kind;
        size_t size;
    } builtins[] = {
        {"null", AVRO_NULL, 0},    {"boolean", AVRO_BOOLEAN, 0}, {"int", AVRO_LONG, 0},
        {"long", AVRO_LONG, 0},    {"enum", AVRO_LONG, 0},       {"float", AVRO_FIXED, 4},
        {"double", AVRO_FIXED, 8}, {"fixed", AVRO_FIXED, 0},     {"bytes", AVRO_BYTES, 0},
        {"string", AVRO_BYTES, 0}, {"record", AVRO_RECORD, 0},   {"array", AVRO_ARRAY, 0},
        {"map", AVRO_MAP, 0}};
    for (size_t i = 0; i < sizeof(builtins) / sizeof(builtins[0]); i++) {
        if (bytes_equal(name, bytes_of_string(builtins[i].name))) {
            *out = (struct avro_type){.kind = builtins[i].kind, .size = builtins[i].size};
            return true;
        }
    }
    return false;
}

static bool find_named(const struct compiler *c, struct bytes name, struct avro_type *out)
{
    name = without_namespace(name);
    for (const struct avro_type *type = c->last_named; type != NULL; type = type->named_before) {
        if (bytes_equal(type->name, name)) {
            *out = *type;
            return true;
        }
    }
    return false;
}

/* NOLINTBEGIN(misc-no-recursion): at most JSON_DEPTH_MAX or VALUE_DEPTH_MAX deep */

static bool compile(struct compiler *c, const struct node *node, struct avro_type *out);

static bool compile_parts(struct compiler *c, const struct node *part, size_t count,
                          struct avro_type *out)
{
    out->size = count;
    out->parts = arena_take(c->arena, count * sizeof(*out->parts));
    for (size_t i = 0; out->parts != NULL && i < count; i++, part = part->next) {
        if (part == NULL ||
            !compile(c, out->kind == AVRO_RECORD ? node_get(part, "type") : part, &out->parts[i])) {
            return false;
        }
        out->parts[i].field_id = iceberg_integer(part, "field-id", -1);
    }
    return out->parts != NULL;
}

static bool compile(struct compiler *c, const struct node *node, struct avro_type *out)
{
    if (node == NULL) {
        return false;
    }
    if (node->kind == NODE_LIST) {
        out->kind = AVRO_UNION;
        return compile_parts(c, node->first, node->count, out);
    }
    struct bytes name = node->kind == NODE_STRING ? node->text : iceberg_text(node, "type");
    if (!find_builtin(name, out)) {
        return find_named(c, name, out);
    }
    if (out->kind == AVRO_ARRAY || out->kind == AVRO_MAP) {
        return compile_parts(c, node_get(node, out->kind == AVRO_MAP ? "values" : "items"), 1, out);
    }
    const struct node *fields = node_get(node, "fields");
    if (out->kind == AVRO_RECORD &&
        (fields == NULL || !compile_parts(c, fields->first, fields->count, out))) {
        return false;
    }
    if (out->kind == AVRO_FIXED && out->size == 0) {
        out->size = (size_t)iceberg_integer(node, "size", -1);
    }
    out->name = without_namespace(iceberg_text(node, "name"));
    if (out->name.size > 0) {
        out->named_before = c->last_named;
        c->last_named = out;
    }
    return true;
}

/* ---- values ---- */

static int64_t take_long(struct reader *in)
{
    return unzigzag(reader_varint(in));
}

static struct bytes take_bytes(struct reader *in)
{
    return reader_take(in, (size_t)take_long(in));
}

/* Whether an array or a map has a further item. *left starts at 0. */
static bool has_item(struct reader *in, uint64_t *left)
{
    if (*left == 0) {
        int64_t count = take_long(in);
        *left = count < 0 ? 0 - (uint64_t)count : (uint64_t)count;
        if (count < 0) {
            (void)take_long(in); /* their size */
        }
    }
    if (*left == 0 || in->failed) {
        return false;
    }
    --*left;
    return true;
}

static bool decode(struct avro_reader *r, const struct avro_type *type, unsigned depth,
                   struct avro_value *out);

static bool decode_parts(struct avro_reader *r, const struct avro_type *type, unsigned depth,
                         struct avro_value *out)
{
    const struct avro_value **link = &out->first;
    bool is_record = type->kind == AVRO_RECORD;
    for (uint64_t left = 0; is_record ? out->count < type->size : has_item(&r->block, &left);
         out->count++) {
        const struct avro_type *part_type = &type->parts[is_record ? out->count : 0];
        struct avro_value *part = arena_take(&r->values, sizeof(*part));
        if (type->kind == AVRO_MAP) {
            (void)take_bytes(&r->block);
        }
        if (part == NULL || !decode(r, part_type, depth + 1, part)) {
            return false;
        }
        part->field_id = part_type->field_id;
        *link = part;
        link = &part->next;
    }
    return true;
}

static bool decode(struct avro_reader *r, const struct avro_type *type, unsigned depth,
                   struct avro_value *out)
{
    struct reader *in = &r->block;
    struct bytes from = in->rest;
    bool good = true;
    if (depth > VALUE_DEPTH_MAX || r->values_left == 0) {
        return false;
    }
    r->values_left--;
    switch (type->kind) {
    case AVRO_NULL:
        out->is_null = true;
        break;
    case AVRO_BOOLEAN:
        out->number = reader_u8(in) != 0;
        break;
    case AVRO_LONG:
        out->number = take_long(in);
        break;
    case AVRO_BYTES:
        out->bytes = take_bytes(in);
        break;
    case AVRO_FIXED:
        out->bytes = reader_take(in, type->size);
        break;
    case AVRO_UNION: {
        uint64_t branch = (uint64_t)take_long(in);
        good = branch < type->size && decode(r, &type->parts[branch], depth + 1, out);
        break;
    }
    case AVRO_RECORD:
    case AVRO_ARRAY:
    case AVRO_MAP:
    default:
        good = decode_parts(r, type, depth, out);
    }
    out->encoded = bytes_of(from.data, from.size - in->rest.size);
    return good && !in->failed;
}

/* NOLINTEND(misc-no-recursion) */

const struct avro_value *avro_field(const struct avro_value *record, int64_t field_id)
{
    const struct avro_value *field = record->first;
    while (field != NULL && field->field_id != field_id) {
        field = field->next;
    }
    return field == NULL || field->is_null ? NULL : field;
}

int64_t avro_number(const struct avro_value *record, int64_t field_id, int64_t otherwise)
{
    const struct avro_value *field = avro_field(record, field_id);
    return field == NULL ? otherwise : field->number;
}

/* ---- the file ---- */

enum status avro_reader_open(struct avro_reader *r, struct bytes file)
{
    r->file = reader_of(file);
    r->codec = bytes_of_string("null");
    r->values.limit = AVRO_BLOCK_BYTES_MAX;
    if (!bytes_equal(reader_take(&r->file, 4), bytes_of_string("Obj\1"))) {
        return STATUS_CORRUPT;
    }
    for (uint64_t left = 0; has_item(&r->file, &left);) {
        struct bytes name = take_bytes(&r->file), value = take_bytes(&r->file);
        r->schema = bytes_equal(name, bytes_of_string("avro.schema")) ? value : r->schema;
        r->codec = bytes_equal(name, bytes_of_string("avro.codec")) ? value : r->codec;
    }
    r->marker = reader_take(&r->file, AVRO_MARKER_BYTES);
    if (r->file.failed || r->schema.size == 0 || r->schema.size > SCHEMA_BYTES_MAX) {
        return STATUS_CORRUPT;
    }
    const struct node *schema = NULL;
    struct error error;
    struct avro_type *type = arena_take(&r->types, sizeof(*type));
    bool good = type != NULL &&
                node_parse(&r->types, r->schema, JSON_DEPTH_MAX, &schema, &error) == STATUS_OK &&
                compile(&(struct compiler){.arena = &r->types}, schema, type);
    r->type = type;
    return good ? STATUS_OK : r->types.failed ? STATUS_NO_MEMORY : STATUS_CORRUPT;
}

static enum status next_block(struct avro_reader *r)
{
    if (r->block.rest.size > 0) {
        return STATUS_CORRUPT;
    }
    if (r->file.rest.size == 0) {
        return STATUS_NOT_FOUND;
    }
    r->records_left = (uint64_t)take_long(&r->file);
    struct bytes packed = take_bytes(&r->file);
    if (!bytes_equal(reader_take(&r->file, AVRO_MARKER_BYTES), r->marker) || r->file.failed) {
        return STATUS_CORRUPT;
    }
    enum status status = avro_unpack(r->codec, packed, &r->unpacked);
    r->block = reader_of(buf_bytes(&r->unpacked));
    r->values_left = r->unpacked.size * VALUES_PER_BYTE;
    return status;
}

enum status avro_reader_next(struct avro_reader *r, struct avro_value *out)
{
    while (r->records_left == 0) {
        enum status status = next_block(r);
        if (status != STATUS_OK) {
            return status;
        }
    }
    r->records_left--;
    arena_reuse(&r->values);
    *out = (struct avro_value){.field_id = -1};
    return decode(r, r->type, 0, out) ? STATUS_OK
           : r->values.failed         ? STATUS_NO_MEMORY
                                      : STATUS_CORRUPT;
}

void avro_reader_release(struct avro_reader *r)
{
    buf_release(&r->unpacked);
    arena_release(&r->types);
    arena_release(&r->values);
}
