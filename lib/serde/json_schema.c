/* Compiles a JSON Schema, only for the types that it states. Where it allows several types, or cannot be
 * followed, the type is KIND_UNDEFINED and values decide. */
#include "base/array.h"
#include "base/hash.h"
#include "lib/serde/types.h"

/* Steps bound the time that circles of references take. */
enum { JSON_SCHEMA_DEPTH_MAX = SERDE_TEXT_DEPTH_MAX, JSON_SCHEMA_STEPS_MAX = 50000000 };

/* A member of an object that a reference has led through. */
struct json_member {
    const struct node *object, *value;
};

struct json_compiler {
    struct serde_compiler *c;
    const struct node *documents[1 + SERDE_REFERENCES_MAX];
    struct serde_type *unknown;
    unsigned depth;
    size_t steps;
    struct json_member *members;
    size_t member_capacity;
    struct hash_index by_name; /* of `members` */
};

/* A schema, and the document against which its references are resolved. */
struct json_place {
    const struct node *node, *document;
};

static struct json_place place_beside(struct json_place place, const struct node *node)
{
    return (struct json_place){node, place.document};
}

static bool ends_with_path(struct bytes text, struct bytes end)
{
    return end.size > 0 && text.size > end.size && text.data[text.size - end.size - 1] == '/' &&
           bytes_equal(bytes_of(text.data + text.size - end.size, end.size), end);
}

/* By its name in the registry or its "$id". Failing that, one may be relative to the other. */
static const struct node *document_named(struct json_compiler *j, struct bytes name)
{
    const struct node *similar = NULL;
    for (size_t i = 0; i < j->c->count; i++) {
        struct bytes id = serde_member(j->documents[i], "$id"), own = j->c->texts[i].name;
        j->steps += 1 + j->documents[i]->count;
        if (bytes_equal(own, name) || bytes_equal(id, name)) {
            return j->documents[i];
        }
        if (ends_with_path(name, own) || ends_with_path(own, name) || ends_with_path(id, name)) {
            similar = j->documents[i];
        }
    }
    return similar;
}

static uint64_t hash_of_member(const struct node *object, struct bytes name)
{
    return hash_name(name) ^
           hash_name(bytes_of(&(uintptr_t){(uintptr_t)object}, sizeof(uintptr_t)));
}

static const struct node *indexed_member(const struct json_compiler *j, const struct node *object,
                                         struct bytes name)
{
    for (struct hash_search s = {.hash = hash_of_member(object, name)};
         hash_index_next(&j->by_name, &s);) {
        if (j->members[s.at].object == object && bytes_equal(j->members[s.at].value->name, name)) {
            return j->members[s.at].value;
        }
    }
    return NULL;
}

/* Indexes the object at its first use, since "definitions" can have thousands of members. */
static const struct node *member_named(struct json_compiler *j, const struct node *object,
                                       struct bytes name)
{
    bool is_new = object->first != NULL && indexed_member(j, object, object->first->name) == NULL;
    for (const struct node *node = object->first; is_new && node != NULL; node = node->next) {
        size_t count = j->by_name.count;
        if (indexed_member(j, object, node->name) != NULL) {
            continue;
        }
        if (!ARRAY_ROOM(j->members, count, j->member_capacity) ||
            !hash_index_reserve(&j->by_name, count + 1)) {
            (void)compiler_lacks_memory(j->c);
            return NULL;
        }
        j->members[count] = (struct json_member){object, node};
        hash_index_append(&j->by_name, hash_of_member(object, node->name));
    }
    return indexed_member(j, object, name);
}

/* "address.json#/definitions/Street". Its node is NULL if there is none. */
static struct json_place follow_reference(struct json_compiler *j, struct json_place from,
                                          struct bytes text)
{
    const uint8_t *end = text.data + text.size, *at = memchr(text.data, '#', text.size);
    at = at != NULL ? at : end;
    const struct node *document =
        at > text.data ? document_named(j, bytes_of(text.data, (size_t)(at - text.data)))
                       : from.document;
    const struct node *node = document;
    for (at += at < end; at < end && node != NULL;) {
        const uint8_t *next = memchr(at + 1, '/', (size_t)(end - at - 1));
        next = next != NULL ? next : end;
        struct bytes name = bytes_of(at + 1, (size_t)(next - at - 1));
        node = *at == '/' && node->kind == NODE_OBJECT ? member_named(j, node, name) : NULL;
        at = next;
    }
    return (struct json_place){node, document};
}

/* The only one of its "type" besides null. Empty: it has none, or several. */
static struct bytes json_type_word(const struct node *schema)
{
    struct bytes word = bytes_of("", 0);
    const struct node *types = node_get(schema, "type");
    if (types != NULL && types->kind != NODE_LIST) {
        return types->text;
    }
    NODE_FOR_EACH(type, types)
    {
        if (!serde_is(type->text, "null")) {
            if (word.size > 0) {
                return bytes_of("", 0);
            }
            word = type->text;
        }
    }
    return word;
}

static enum serde_kind json_scalar_kind(const struct node *schema, struct bytes word)
{
    struct bytes connect = serde_member(schema, "connect.type");
    const struct node *symbols = node_get(schema, "enum");
    bool is_text = symbols != NULL && symbols->first != NULL && node_get(schema, "type") == NULL;
    NODE_FOR_EACH(symbol, symbols)
    {
        is_text &= symbol->kind == NODE_STRING || serde_is(symbol->text, "null");
    }
    if (serde_is(word, "integer")) {
        return connect.size > 0 && !serde_is(connect, "int64") ? KIND_INT32 : KIND_INT64;
    }
    return serde_is(connect, "bytes") ? KIND_BYTES
           : serde_is(word, "number") ? (serde_is(connect, "float32") ? KIND_FLOAT : KIND_DOUBLE)
           : serde_is(word, "string") || is_text ? KIND_STRING
           : serde_is(word, "boolean")           ? KIND_BOOLEAN
           : serde_is(word, "null")              ? KIND_NULL
                                                 : KIND_UNDEFINED;
}

static int compare_properties(const void *a, const void *b)
{
    return serde_compare_names((*(const struct serde_field *const *)a)->name,
                               (*(const struct serde_field *const *)b)->name);
}

static bool json_sort_properties(struct serde_compiler *c, struct serde_type *type)
{
    type->sorted = arena_take(c->arena, (type->count + 1) * sizeof(*type->sorted));
    if (type->sorted == NULL) {
        return compiler_lacks_memory(c);
    }
    for (uint32_t i = 0; i < type->count; i++) {
        type->sorted[i] = &type->fields[i];
    }
    array_sort(type->sorted, type->count, sizeof(*type->sorted), compare_properties);
    return true;
}

/* NOLINTBEGIN(misc-no-recursion): at most JSON_SCHEMA_DEPTH_MAX deep */

static struct serde_type *json_read_type(struct json_compiler *j, struct json_place place);

/* Its own properties, and those of "allOf". */
static bool json_read_properties(struct json_compiler *j, struct json_place place,
                                 struct serde_type *type)
{
    const struct node *own = node_get(place.node, "properties"),
                      *parts = node_get(place.node, "allOf");
    own = own != NULL && own->kind == NODE_OBJECT ? own : NULL;
    size_t count = own != NULL ? own->count : 0;
    type->kind = KIND_UNDEFINED;
    NODE_FOR_EACH(node, parts)
    {
        const struct serde_type *part = json_read_type(j, place_beside(place, node));
        if (part == NULL) {
            return false;
        }
        count += part->count;
    }
    struct serde_field *fields = arena_take(j->c->arena, (count + 1) * sizeof(*fields)),
                       *at = fields;
    if (fields == NULL) {
        return compiler_lacks_memory(j->c);
    }
    NODE_FOR_EACH(node, parts)
    {
        const struct serde_type *part = json_read_type(j, place_beside(place, node));
        for (uint32_t i = 0; part != NULL && i < part->count && at < fields + count; i++) {
            *at++ = part->fields[i];
        }
    }
    for (const struct node *node = own != NULL ? own->first : NULL;
         node != NULL && at < fields + count; node = node->next) {
        const struct node *fallback = node_get(node, "default");
        at->type = json_read_type(j, place_beside(place, node));
        at->is_optional = true;
        at->fallback = fallback != NULL ? arena_copy(j->c->arena, fallback->source) : at->fallback;
        if (at->type == NULL || !compiler_name_field(j->c, at++, node->name)) {
            return false;
        }
    }
    type->fields = fields;
    type->count = (uint32_t)(at - fields);
    type->kind = type->count > 0 ? KIND_RECORD : KIND_UNDEFINED;
    return json_sort_properties(j->c, type);
}

static bool json_read_parts(struct json_compiler *j, struct json_place place,
                            struct serde_type *type)
{
    const struct node *schema = place.node;
    struct bytes word = json_type_word(schema);
    bool is_object = serde_is(word, "object") || node_get(schema, "type") == NULL;
    if (is_object && !json_read_properties(j, place, type)) {
        return false;
    }
    if (type->kind == KIND_UNDEFINED && (serde_is(word, "array") || serde_is(word, "object"))) {
        type->item = json_read_type(
            j, place_beside(place, node_get(schema, is_object ? "additionalProperties" : "items")));
        type->kind = is_object ? KIND_MAP : KIND_ARRAY;
        return type->item != NULL;
    }
    type->kind = type->kind == KIND_UNDEFINED ? json_scalar_kind(schema, word) : type->kind;
    if (type->kind == KIND_STRING) {
        serde_set_logical(type, serde_member(schema, "format"));
    }
    /* Kafka Connect's converter has a logical type's name as the title. */
    struct bytes title = serde_member(schema, "title");
    bool is_connect = serde_last_name(title).size < title.size;
    serde_annotate(type, schema, is_connect ? "title" : "connect.name");
    j->c->schema->converts |= type->meaning != MEANS_ITSELF || type->kind == KIND_BYTES;
    return true;
}

/* "oneOf" or "anyOf". It has a type if all choices but null have the same. */
static struct serde_type *json_read_choices(struct json_compiler *j, struct json_place place,
                                            const struct node *choices)
{
    struct serde_type *only = NULL;
    NODE_FOR_EACH(node, choices)
    {
        struct serde_type *type = json_read_type(j, place_beside(place, node));
        if (type == NULL) {
            return NULL;
        }
        if (type->kind == KIND_NULL || type == only) {
            continue;
        }
        if (only != NULL && (type->kind != only->kind || type->kind >= KIND_BYTES ||
                             type->logical != only->logical)) {
            return j->unknown;
        }
        only = type;
    }
    return only != NULL ? only : j->unknown;
}

static struct serde_type *json_read_object(struct json_compiler *j, struct json_place place)
{
    const struct node *schema = place.node, *all = node_get(schema, "allOf");
    const struct node *choices = node_get(schema, "oneOf");
    struct bytes reference = serde_member(schema, "$ref");
    bool is_bare = node_get(schema, "type") == NULL && node_get(schema, "properties") == NULL;
    choices = choices != NULL ? choices : node_get(schema, "anyOf");
    choices = choices == NULL && all != NULL && all->count == 1 ? all : choices;
    if (reference.size > 0) {
        return json_read_type(j, follow_reference(j, place, reference));
    }
    if (is_bare && choices != NULL) {
        return json_read_choices(j, place, choices);
    }
    /* Each place is compiled once. Its address serves as the type's name. */
    const uintptr_t address = (uintptr_t)schema;
    struct serde_type *type = compiler_find(j->c, bytes_of(&address, sizeof(address)));
    if (type != NULL) {
        return type;
    }
    type = compiler_new_type(j->c, KIND_UNDEFINED);
    if (type == NULL) {
        return NULL;
    }
    type->name = arena_copy(j->c->arena, bytes_of(&address, sizeof(address)));
    return (type->name.size > 0 || compiler_lacks_memory(j->c)) && compiler_register(j->c, type) &&
                   json_read_parts(j, place, type)
               ? type
               : NULL;
}

static struct serde_type *json_read_type(struct json_compiler *j, struct json_place place)
{
    if (place.node == NULL || place.node->kind != NODE_OBJECT ||
        j->depth == JSON_SCHEMA_DEPTH_MAX) {
        return j->unknown;
    }
    j->steps += 10 * (1 + (size_t)place.node->count) + serde_member(place.node, "$ref").size;
    if (j->steps > JSON_SCHEMA_STEPS_MAX) {
        (void)compiler_fail(j->c,
                            "its $refs go round in circles, or are followed over a million times");
        return NULL;
    }
    j->depth++;
    struct serde_type *type = json_read_object(j, place);
    j->depth--;
    return type;
}

/* NOLINTEND(misc-no-recursion) */

bool json_schema_compile(struct serde_compiler *c)
{
    struct json_compiler j = {.c = c, .unknown = compiler_new_type(c, KIND_UNDEFINED)};
    for (size_t i = 0; i < c->count && c->status == STATUS_OK; i++) {
        j.documents[i] = compiler_read_json(c, i);
    }
    if (c->status == STATUS_OK) {
        c->schema->root = json_read_type(&j, (struct json_place){j.documents[0], j.documents[0]});
    }
    free(j.members);
    hash_index_release(&j.by_name);
    return c->status == STATUS_OK;
}
