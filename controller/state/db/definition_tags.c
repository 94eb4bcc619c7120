#include "controller/state/db/definition_tags.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/json_tree.h"
#include "base/stream_name.h"

static bool mentions(struct bytes body, const char *text)
{
    return body.size > 0 && memmem(body.data, body.size, text, strlen(text)) != NULL;
}

static char *text_of(const struct node *node, struct arena *arena)
{
    return (char *)(uintptr_t)arena_copy(arena, node == NULL ? bytes_of_string("") : node->text)
        .data;
}

/* NULL if it is no JSON. */
static const struct node *parse(struct bytes text, struct arena *arena)
{
    const struct node *tree = NULL;
    return node_parse(arena, text, JSON_DEPTH_MAX, &tree, &(struct error){0}) == STATUS_OK ? tree
                                                                                           : NULL;
}

/* Where a bracket of a JSON string's text is in its source. NULL if the source escapes brackets. */
static const uint8_t *find_bracket(const struct node *string, const uint8_t *bracket)
{
    const uint8_t *at = string->source.data, *end = at + string->source.size, *found = NULL;
    for (size_t i = 0; i < string->text.size && at != NULL; i++) {
        if (string->text.data[i] == *bracket) {
            at = memchr(at + 1, *bracket, (size_t)(end - at - 1));
            found = &string->text.data[i] == bracket ? at : found;
        }
    }
    return at == NULL ? NULL : found;
}

/* The source of a list that was parsed from a string, or else that of the whole string. */
static struct bytes quoted_source(const struct node *string, const struct node *list)
{
    const uint8_t *first = find_bracket(string, list->source.data);
    const uint8_t *last = find_bracket(string, list->source.data + list->source.size - 1);
    return first == NULL || last == NULL ? string->source
                                         : bytes_of(first, (size_t)(last - first) + 1);
}

struct definition_tags definition_tags_of(const struct node *list, struct arena *arena)
{
    struct definition_tags found = {0};
    if (list == NULL || list->count == 0) {
        return found;
    }
    Weir__Tag *tag = arena_take(arena, list->count * sizeof(*tag));
    found.tags = arena_take(arena, list->count * sizeof(Weir__Tag *));
    if (tag == NULL || found.tags == NULL) {
        return found;
    }
    NODE_FOR_EACH(one, list)
    {
        bool is_member = list->kind == NODE_OBJECT;
        weir__tag__init(tag);
        tag->key = is_member ? (char *)(uintptr_t)arena_copy(arena, one->name).data
                             : text_of(node_get(one, "Key"), arena);
        tag->value = text_of(is_member ? one : node_get(one, "Value"), arena);
        found.tags[found.count++] = tag++;
    }
    return arena->failed ? (struct definition_tags){0} : found;
}

/* The AWS APIs keep [{"Key": ..., "Value": ...}] in the body's member "api". That of a delivery is an
 * object with "tags"; that of an SQL application is a string of JSON with "Tags". A mapping has an
 * object "Tags" in the member "mapping". */
struct definition_tags definition_tags_read(struct bytes body, struct arena *arena)
{
    bool has_view = mentions(body, "\"api\"") || mentions(body, "\"mapping\"");
    const struct node *tree = has_view ? parse(body, arena) : NULL;
    const struct node *api = node_get(tree, "api"), *mapping = node_get(tree, "mapping");
    const struct node *function = node_get(mapping, "FunctionArn");
    bool is_quoted = api != NULL && api->kind == NODE_STRING;
    const struct node *list = is_quoted         ? node_get(parse(api->text, arena), "Tags")
                              : mapping != NULL ? node_get(mapping, "Tags")
                                                : node_get(api, "tags");
    struct definition_tags found = definition_tags_of(list, arena);
    if (list != NULL && list->count > 0) {
        found.source = is_quoted ? quoted_source(api, list) : list->source;
    }
    found.function_arn = function == NULL ? (struct bytes){0} : function->text;
    return found.count > 0 && arena->failed ? (struct definition_tags){0} : found;
}

static bool set_owner_tags(Weir__StreamAttributes *a, const struct definition_tags *from)
{
    while (a->n_owner_tags > 0) {
        weir__tag__free_unpacked(a->owner_tags[--a->n_owner_tags], NULL);
    }
    free((void *)a->owner_tags);
    a->owner_tags = calloc(from->count + 1, sizeof(Weir__Tag *));
    bool good = a->owner_tags != NULL;
    for (size_t i = 0; good && i < from->count; i++) {
        Weir__Tag *tag = malloc(sizeof(*tag));
        if (tag == NULL) {
            return false;
        }
        weir__tag__init(tag);
        a->owner_tags[a->n_owner_tags++] = tag;
        tag->key = strdup(from->tags[i]->key);
        tag->value = strdup(from->tags[i]->value);
        good = tag->key != NULL && tag->value != NULL;
    }
    return good;
}

bool definition_tags_inherit_from(struct bytes body, const char *stream,
                                  Weir__StreamAttributes *attributes)
{
    AUTO(arena_release) struct arena arena = {0};
    bool good = true;
    /* A later delivery of the same name owns the stream only if it is a DirectPut stream too. */
    const struct node *tree = parse(body, &arena);
    const struct node *source = node_get(tree, "api") == NULL ? NULL : node_get(tree, "source");
    if (source != NULL && bytes_equal(source->text, bytes_of_string(stream))) {
        const struct definition_tags found = definition_tags_read(body, &arena);
        good = set_owner_tags(attributes, &found);
    }
    return good && !arena.failed;
}

bool definition_tags_inherit(struct db *db, const char *stream, Weir__StreamAttributes *attributes)
{
    const size_t prefix = strlen(FIREHOSE_STREAM);
    Weir__Definition *row =
        attributes->for_firehose && strncmp(stream, FIREHOSE_STREAM, prefix) == 0
            ? db_definition_find(db, "delivery", stream + prefix)
            : NULL;
    if (row == NULL) {
        return true;
    }
    AUTO(buf_release) struct buf body = {0};
    bool good = db_definition_body_get(db, row->id, row->version, &body);
    weir__definition__free_unpacked(row, NULL);
    return good && definition_tags_inherit_from(buf_bytes(&body), stream, attributes);
}
