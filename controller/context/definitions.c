#include "controller/context/definitions.h"

#include "base/cleanup.h"
#include "base/json_reader.h"
#include "lib/iam/tree.h"

#define DESCRIBE "firehose:DescribeDeliveryStream"
#define UPDATE   "firehose:UpdateDestination"

static const struct definition_kind kinds[] = {
    {"delivery", "delivery", DESCRIBE, "firehose:CreateDeliveryStream", UPDATE,
     "firehose:DeleteDeliveryStream", UPDATE, UPDATE},
    {"delivery-redrive", "delivery", DESCRIBE, UPDATE, UPDATE, UPDATE, NULL, NULL},
    {"delivery-release", "delivery", DESCRIBE, UPDATE, UPDATE, "firehose:DeleteDeliveryStream",
     NULL, NULL},
    {"delivery-test", "delivery", DESCRIBE, UPDATE, UPDATE, UPDATE, NULL, NULL},
    {"schema", "schema", "weir:DescribeSchema", "weir:CreateSchema", "weir:UpdateSchema",
     "weir:DeleteSchema", NULL, NULL},
    {"target", "target", "weir:DescribeTarget", "weir:CreateTarget", "weir:UpdateTarget",
     "weir:DeleteTarget", NULL, NULL},
    {"sql", "sql", "kinesisanalytics:DescribeApplication", "kinesisanalytics:CreateApplication",
     "kinesisanalytics:UpdateApplication", "kinesisanalytics:DeleteApplication",
     "kinesisanalytics:StopApplication", "kinesisanalytics:StartApplication"},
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
 * object with "tags"; that of an SQL application is a string of JSON with "Tags". */
static void add_tags(struct rights_request *request, struct bytes body, struct arena *arena)
{
    bool has_api = body.size > 0 && strstr((const char *)body.data, "\"api\"") != NULL;
    const struct node *api = has_api ? node_get(parse(body, arena), "api") : NULL;
    const struct node *list = api != NULL && api->kind == NODE_STRING
                                  ? node_get(parse(api->text, arena), "Tags")
                                  : node_get(api, "tags");
    size_t count = list == NULL ? 0 : list->count;
    Weir__Tag *tag = arena_take(arena, (count + 1) * sizeof(*tag));
    Weir__Tag **tags = arena_take(arena, (count + 1) * sizeof(Weir__Tag *));
    if (tag == NULL || tags == NULL) {
        return;
    }
    request->resource_tags = tags;
    NODE_FOR_EACH(one, list)
    {
        weir__tag__init(tag);
        tag->key = text_of(node_get(one, "Key"), arena);
        tag->value = text_of(node_get(one, "Value"), arena);
        tags[request->resource_tag_count++] = tag++;
    }
}

struct rights_request definition_request(struct controller *c, const struct session_call *call,
                                         const struct definition_kind *kind, const char *name,
                                         struct arena *arena)
{
    struct rights_request request = {0};
    char *source = arena_take(arena, NET_SOURCE_BYTES),
         *arn = arena_take(arena, RESOURCE_ARN_BYTES);
    if (source != NULL && arn != NULL) {
        rights_add_caller(c, call, &request, source);
        (void)rights_aim(&request, bytes_of_string(kind->resource), name, &(struct rights_named){0},
                         arn);
        add_tags(&request, definition_body(c, kind->resource, name, arena, NULL), arena);
    }
    return request;
}

bool definition_is_shown(struct controller *c, const struct session_call *call,
                         const Weir__Definition *row)
{
    const struct definition_kind *kind = definition_kind(row->kind);
    if (call->caller.role != RPC_ROLE_USER || kind == NULL) {
        return call->caller.role != RPC_ROLE_USER;
    }
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct rights_request request = definition_request(c, call, kind, row->name, &arena);
    request.action = kind->describe;
    request.is_probe = true;
    return !arena.failed && rights_decide(rights_now(c), &request).is_allowed;
}
