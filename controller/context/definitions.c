#include "controller/context/definitions.h"

#include "base/cleanup.h"
#include "base/json_reader.h"
#include "base/json_tree.h"

#define DESCRIBE ACCESS_firehose_DescribeDeliveryStream
#define RUN      ACCESS_weir_RunDelivery
#define PAUSE    ACCESS_weir_PauseDelivery
#define NONE     ACCESS_NO_RULE

static const struct definition_kind kinds[] = {
    {"delivery", "delivery", DESCRIBE, ACCESS_firehose_CreateDeliveryStream,
     ACCESS_firehose_UpdateDestination, ACCESS_firehose_DeleteDeliveryStream, PAUSE, RUN},
    {"delivery-redrive", "delivery", DESCRIBE, RUN, RUN, PAUSE, NONE, NONE},
    {"delivery-release", "delivery", DESCRIBE, RUN, RUN, ACCESS_firehose_DeleteDeliveryStream, NONE,
     NONE},
    {"delivery-test", "delivery", DESCRIBE, RUN, RUN, PAUSE, NONE, NONE},
    {"schema", "schema", ACCESS_weir_DescribeSchema, ACCESS_weir_CreateSchema,
     ACCESS_weir_UpdateSchema, ACCESS_weir_DeleteSchema, NONE, NONE},
    {"target", "target", ACCESS_weir_DescribeTarget, ACCESS_weir_CreateTarget,
     ACCESS_weir_UpdateTarget, ACCESS_weir_DeleteTarget, NONE, NONE},
    {"sql", "sql", ACCESS_kinesisanalytics_DescribeApplication,
     ACCESS_kinesisanalytics_CreateApplication, ACCESS_kinesisanalytics_UpdateApplication,
     ACCESS_kinesisanalytics_DeleteApplication, ACCESS_kinesisanalytics_StopApplication,
     ACCESS_kinesisanalytics_StartApplication},
};

const struct definition_kind *definition_kind(const char *name)
{
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (strcmp(kinds[i].name, name) == 0) {
            return &kinds[i];
        }
    }
    return NULL;
}

struct bytes definition_body(const struct controller *c, const char *kind, const char *name,
                             struct arena *arena, uint64_t *out_id)
{
    AUTO(buf_release) struct buf body = {0};
    Weir__Definition *row = db_definition_find(c->db, kind, name);
    if (row != NULL && !db_definition_body_get(c->db, row->id, row->version, &body)) {
        arena->failed = true;
    }
    if (out_id != NULL) {
        *out_id = row == NULL ? 0 : row->id;
    }
    weir__definition__free_unpacked(row, NULL);
    return body.size == 0 ? bytes_of_string("") : arena_copy(arena, buf_bytes(&body));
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

/* The AWS APIs keep [{"Key": ..., "Value": ...}] in the body's member "api". That of a delivery is an
 * object with "tags"; that of an SQL application is a string of JSON with "Tags". A mapping has an object "Tags" in the member "mapping". */
void definition_add_tags(struct access_resource *resource, struct bytes body, struct arena *arena)
{
    const char *text = body.size > 0 ? (const char *)body.data : "";
    bool has_view = strstr(text, "\"api\"") != NULL || strstr(text, "\"mapping\"") != NULL;
    const struct node *tree = has_view ? parse(body, arena) : NULL;
    const struct node *api = node_get(tree, "api"), *mapping = node_get(tree, "mapping");
    const struct node *function = node_get(mapping, "FunctionArn");
    const struct node *list = mapping != NULL ? node_get(mapping, "Tags")
                              : api != NULL && api->kind == NODE_STRING
                                  ? node_get(parse(api->text, arena), "Tags")
                                  : node_get(api, "tags");
    resource->function_arn = function == NULL ? (struct bytes){0} : function->text;
    size_t count = list == NULL ? 0 : list->count;
    Weir__Tag *tag = arena_take(arena, (count + 1) * sizeof(*tag));
    Weir__Tag **tags = arena_take(arena, (count + 1) * sizeof(Weir__Tag *));
    if (tag == NULL || tags == NULL) {
        return;
    }
    resource->tags = tags;
    NODE_FOR_EACH(one, list)
    {
        weir__tag__init(tag);
        tag->key = mapping != NULL ? (char *)(uintptr_t)arena_copy(arena, one->name).data
                                   : text_of(node_get(one, "Key"), arena);
        tag->value = text_of(mapping != NULL ? one : node_get(one, "Value"), arena);
        tags[resource->tag_count++] = tag++;
    }
}

bool definition_is_shown(struct controller *c, const struct session_call *call,
                         const Weir__Definition *row)
{
    const struct definition_kind *kind = definition_kind(row->kind);
    if (call->caller.role != RPC_ROLE_USER || kind == NULL) {
        return call->caller.role != RPC_ROLE_USER;
    }
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    const struct access_resource resource =
        rights_resource(c, access_kind(kind->describe), row->name, &arena);
    return !arena.failed && rights_probe(c, call, kind->describe, resource);
}
