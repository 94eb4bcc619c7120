/* Compiles an Avro schema. A name can be used before its definition, so references need no order. */
#include "base/cleanup.h"
#include "base/hash.h"
#include "base/text.h"
#include "lib/serde/types.h"

/* Also the names of a union's branches. */
static const char *const avro_kinds[] = {
    [KIND_NULL] = "null",     [KIND_BOOLEAN] = "boolean", [KIND_INT32] = "int",
    [KIND_INT64] = "long",    [KIND_FLOAT] = "float",     [KIND_DOUBLE] = "double",
    [KIND_STRING] = "string", [KIND_BYTES] = "bytes",     [KIND_FIXED] = "fixed",
    [KIND_ENUM] = "enum",     [KIND_ARRAY] = "array",     [KIND_MAP] = "map",
    [KIND_RECORD] = "record",
};

static enum serde_kind avro_kind_of(struct bytes word)
{
    for (enum serde_kind kind = KIND_NULL; kind <= KIND_RECORD; kind++) {
        if (avro_kinds[kind] != NULL && serde_is(word, avro_kinds[kind])) {
            return kind;
        }
    }
    return serde_is(word, "error") ? KIND_RECORD : KIND_UNDEFINED;
}

static struct bytes namespace_of(struct bytes name)
{
    size_t size = name.size - serde_last_name(name).size;
    return bytes_of(name.data, size - (size > 0));
}

/* It is KIND_UNDEFINED until its definition is read. */
static struct serde_type *avro_named(struct serde_compiler *c, struct bytes space,
                                     struct bytes name)
{
    bool is_full = serde_last_name(name).size < name.size,
         has_dot_first = is_full && name.data[0] == '.';
    name = compiler_join(c, is_full ? bytes_of("", 0) : space,
                         bytes_of(name.data + has_dot_first, name.size - has_dot_first));
    struct serde_type *type = compiler_find(c, name);
    if (type != NULL || name.size == 0) {
        return type;
    }
    type = compiler_new_type(c, KIND_UNDEFINED);
    if (type == NULL) {
        return NULL;
    }
    type->name = name;
    return compiler_register(c, type) ? type : NULL;
}

static bool avro_make_fields(struct serde_compiler *c, struct serde_type *type,
                             const struct node *list)
{
    if (list == NULL || list->kind != NODE_LIST) {
        return compiler_fail(c, "%.100s has no list of %s", (const char *)type->name.data,
                             type->kind == KIND_ENUM ? "symbols" : "fields");
    }
    type->fields = arena_take(c->arena, (list->count + 1) * sizeof(*type->fields));
    return type->fields != NULL || compiler_lacks_memory(c);
}

static bool avro_read_symbols(struct serde_compiler *c, struct serde_type *type,
                              const struct node *list)
{
    if (!avro_make_fields(c, type, list)) {
        return false;
    }
    NODE_FOR_EACH(symbol, list)
    {
        if (symbol->kind != NODE_STRING) {
            return compiler_fail(c, "a symbol of %.100s is not a string",
                                 (const char *)type->name.data);
        }
        if (!compiler_name_field(c, &type->fields[type->count++], symbol->text)) {
            return false;
        }
    }
    return true;
}

struct bytes avro_branch_name(const struct serde_type *type)
{
    const char *kind = type->kind <= KIND_RECORD ? avro_kinds[type->kind] : NULL;
    return type->name.size > 0 ? serde_last_name(type->name) : bytes_of_string(kind ? kind : "");
}

/* As in Kafka Connect, a branch is named by its type, without the namespace unless it needs that. */
static bool avro_name_branches(struct serde_compiler *c, struct serde_type *parent)
{
    AUTO(hash_index_release) struct hash_index by_name = {0};
    if (!hash_index_reserve(&by_name, parent->count)) {
        return compiler_lacks_memory(c);
    }
    AUTO(free_pointer) struct namesakes {
        const struct serde_type *first;
        bool has_others;
    } *names = calloc(parent->count + 1, sizeof(*names));
    if (names == NULL) {
        return compiler_lacks_memory(c);
    }
    for (uint32_t i = 0; i < 2 * parent->count; i++) { /* the first round only counts */
        struct serde_field *branch = &parent->fields[i % parent->count];
        const struct serde_type *type = branch->type;
        struct bytes name = serde_last_name(type->name);
        struct hash_search s = {.hash = hash_name(name)};
        bool is_known = false;
        while (!is_known && hash_index_next(&by_name, &s)) {
            is_known = bytes_equal(serde_last_name(names[s.at].first->name), name);
        }
        if (!is_known) {
            names[by_name.count].first = type;
            hash_index_append(&by_name, s.hash);
        } else if (i < parent->count) {
            names[s.at].has_others |= names[s.at].first != type;
        } else if (!compiler_name_field(c, branch,
                                        name.size == 0 ? bytes_of_string(avro_kinds[type->kind])
                                        : names[s.at].has_others ? type->name
                                                                 : name)) {
            return false;
        }
    }
    return true;
}

/* A failure shows at the arena. */
static const struct bytes *avro_read_aliases(struct serde_compiler *c, const struct node *owner,
                                             uint32_t *count)
{
    const struct node *list = node_get(owner, "aliases");
    struct bytes *aliases =
        list != NULL ? arena_take(c->arena, (list->count + 1) * sizeof(*aliases)) : NULL;
    NODE_FOR_EACH(alias, aliases != NULL ? list : NULL)
    {
        if (alias->kind == NODE_STRING && alias->text.size > 0) {
            aliases[(*count)++] = arena_copy(c->arena, alias->text);
        }
    }
    return aliases;
}

/* NOLINTBEGIN(misc-no-recursion): at most SERDE_TEXT_DEPTH_MAX deep */

static struct serde_type *avro_read_type(struct serde_compiler *c, const struct node *schema,
                                         struct bytes space);

static bool avro_read_fields(struct serde_compiler *c, struct serde_type *record,
                             const struct node *list)
{
    if (!avro_make_fields(c, record, list)) {
        return false;
    }
    NODE_FOR_EACH(node, list)
    {
        struct serde_field *field = &record->fields[record->count++];
        const struct node *type = node_get(node, "type"), *fallback = node_get(node, "default");
        struct bytes name = serde_member(node, "name");
        if (name.size == 0 || type == NULL) {
            return compiler_fail(c, "field %u of %.100s has no name or no type", record->count,
                                 (const char *)record->name.data);
        }
        field->type = avro_read_type(c, type, namespace_of(record->name));
        if (field->type == NULL || !compiler_name_field(c, field, name)) {
            return false;
        }
        for (uint32_t i = 0; type->kind == NODE_LIST && i < field->type->count; i++) {
            field->is_optional |= field->type->fields[i].type->kind == KIND_NULL;
        }
        field->aliases = avro_read_aliases(c, node, &field->alias_count);
        field->fallback =
            fallback != NULL ? arena_copy(c->arena, fallback->source) : field->fallback;
    }
    return !c->arena->failed || compiler_lacks_memory(c);
}

static bool avro_read_union(struct serde_compiler *c, struct serde_type *type,
                            const struct node *list, struct bytes space)
{
    unsigned values = 0;
    if (!avro_make_fields(c, type, list)) {
        return false;
    }
    NODE_FOR_EACH(node, list)
    {
        struct serde_type *branch = avro_read_type(c, node, space);
        if (branch == NULL || branch->kind == KIND_UNION || branch->kind == KIND_NULLABLE) {
            return compiler_fail(c, "a union is directly inside a union");
        }
        type->fields[type->count++] = (struct serde_field){.type = branch, .is_optional = true};
        type->item = branch->kind != KIND_NULL ? branch : type->item;
        values += branch->kind != KIND_NULL;
    }
    type->kind = values == 1 ? KIND_NULLABLE : KIND_UNION;
    return type->kind == KIND_NULLABLE || avro_name_branches(c, type);
}

/* What the object says besides the type's kind and name. */
static bool avro_read_parts(struct serde_compiler *c, struct serde_type *type,
                            const struct node *schema, struct bytes space)
{
    if (type->kind == KIND_RECORD || type->kind == KIND_ENUM) {
        type->aliases = avro_read_aliases(c, schema, &type->alias_count);
        return type->kind == KIND_RECORD ? avro_read_fields(c, type, node_get(schema, "fields"))
                                         : avro_read_symbols(c, type, node_get(schema, "symbols"));
    }
    if (type->kind == KIND_FIXED) {
        int32_t size = serde_integer(serde_member(schema, "size"), -1);
        type->size = (uint32_t)size;
        return size >= 0 || compiler_fail(c, "%.100s has no size", (const char *)type->name.data);
    }
    if (type->kind != KIND_ARRAY && type->kind != KIND_MAP) {
        return true;
    }
    const char *member = type->kind == KIND_ARRAY ? "items" : "values";
    const struct node *item = node_get(schema, member);
    type->item = item != NULL ? avro_read_type(c, item, space) : NULL;
    return type->item != NULL || compiler_fail(c, "an array or a map has no \"%s\"", member);
}

static struct serde_type *avro_read_type(struct serde_compiler *c, const struct node *schema,
                                         struct bytes space)
{
    if (schema->kind == NODE_LIST) {
        struct serde_type *type = compiler_new_type(c, KIND_UNION);
        return type != NULL && avro_read_union(c, type, schema, space) ? type : NULL;
    }
    const struct node *word = schema->kind == NODE_OBJECT ? node_get(schema, "type") : schema;
    if (word == NULL || word->kind == NODE_OTHER || word->text.size == 0) {
        struct bytes shown = utf8_cut(schema->source, 80);
        (void)compiler_fail(c, "%.*s is not a type", (int)shown.size, (const char *)shown.data);
        return NULL;
    }
    if (word->kind != NODE_STRING) {
        return avro_read_type(c, word, space);
    }
    enum serde_kind kind = avro_kind_of(word->text);
    if (kind == KIND_UNDEFINED || (kind > KIND_BYTES && word == schema)) {
        return avro_named(c, space, word->text);
    }
    bool is_named = kind == KIND_RECORD || kind == KIND_ENUM || kind == KIND_FIXED;
    const struct node *own_space = node_get(schema, "namespace");
    if (is_named && own_space != NULL && own_space->kind == NODE_STRING) {
        space = serde_member(schema, "namespace");
    }
    struct serde_type *type = is_named ? avro_named(c, space, serde_member(schema, "name"))
                                       : compiler_new_type(c, KIND_UNDEFINED);
    /* Two references can both define a type that they share. */
    if (type == NULL || type->kind != KIND_UNDEFINED) {
        return type;
    }
    type->kind = kind;
    if (!avro_read_parts(c, type, schema, space)) {
        return NULL;
    }
    serde_annotate(type, schema, "connect.name");
    serde_set_logical(type, serde_member(schema, "logicalType"));
    type->scale = serde_integer(serde_member(schema, "scale"), type->scale);
    type->precision = serde_integer(serde_member(schema, "precision"), type->precision);
    return type;
}

/* NOLINTEND(misc-no-recursion) */

bool avro_compile(struct serde_compiler *c)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct node *tree = compiler_read_json(c, i);
        struct serde_type *type = tree != NULL ? avro_read_type(c, tree, bytes_of("", 0)) : NULL;
        if (type == NULL) {
            return false;
        }
        c->schema->root = i == 0 ? type : c->schema->root;
    }
    for (size_t i = 0; i < c->named.count; i++) {
        struct serde_type *type = c->named.type[i];
        if (type->kind != KIND_UNDEFINED) {
            continue;
        }
        /* Java's parser also finds a type without a namespace from inside one. */
        const struct serde_type *bare = compiler_find(c, serde_last_name(type->name));
        if (bare == NULL || bare->kind == KIND_UNDEFINED) {
            return compiler_fail(c, "neither it nor its references define the type %.120s",
                                 (const char *)type->name.data);
        }
        struct bytes name = type->name;
        *type = *bare;
        type->name = name;
    }
    return true;
}
