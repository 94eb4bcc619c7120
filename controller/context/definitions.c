#include "controller/context/definitions.h"

#include "base/cleanup.h"
#include "controller/state/db/definition_tags.h"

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
    {"sql-schemas", "sql", ACCESS_kinesisanalytics_DescribeApplication, NONE, NONE, NONE, NONE,
     NONE},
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

void definition_add_tags(struct access_resource *resource, struct bytes body, struct arena *arena)
{
    const struct definition_tags found = definition_tags_read(body, arena);
    resource->tags = found.tags;
    resource->tag_count = found.count;
    resource->function_arn = found.function_arn;
}

bool definition_hide_tags(struct controller *c, const struct session_call *call,
                          Weir__Definition *row)
{
    const struct definition_kind *kind = definition_kind(row->kind);
    if (call->caller.role != RPC_ROLE_USER || kind == NULL) {
        return true;
    }
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    const struct definition_tags found =
        definition_tags_read(bytes_of(row->body.data, row->body.len), &arena);
    if (found.count == 0) {
        return !arena.failed;
    }
    char source[NET_SOURCE_BYTES];
    const struct access_caller caller = rights_caller_of(c, call, source);
    const struct access_resource resource =
        rights_resource(c, access_kind(kind->describe), row->name, &arena);
    if (!arena.failed && !access_shows_tags(&caller, &resource)) {
        /* Only the value's brackets or quotes stay. */
        size_t start = (size_t)(found.source.data - row->body.data) + 1,
               size = found.source.size - 2;
        row->body.len -= size;
        memmove(row->body.data + start, row->body.data + start + size, row->body.len - start);
    }
    return !arena.failed;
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
