#include "lib/iam/rights/resource.h"

#include <stdio.h>
#include <string.h>

enum { STREAM, QUEUE, TOPIC };

static const struct {
    const char *name, *service, *prefix;
} kinds[] = {
    [STREAM] = {"stream", "kinesis", "stream/"},
    [QUEUE] = {"queue", "sqs", ""},
    [TOPIC] = {"topic", "sns", ""},
    {"application", "weir", "application/"},
    {"delivery", "firehose", "deliverystream/"},
    {"target", "weir", "target/"},
    {"schema", "weir", "schema/"},
    {"sql", "kinesisanalytics", "application/"},
};

bool rights_aim(struct rights_request *request, struct bytes kind, const char *name,
                const struct rights_named *named, char arn[RESOURCE_ARN_BYTES])
{
    size_t i = 0;
    while (!bytes_equal(kind, bytes_of_string(kinds[i].name))) {
        if (++i == sizeof(kinds) / sizeof(kinds[0])) {
            return false;
        }
    }
    (void)snprintf(arn, RESOURCE_ARN_BYTES, "arn:aws:%s:%s:%s:%s%s", kinds[i].service,
                   request->region, request->account, kinds[i].prefix, name);
    request->resource = arn;
    if (i == STREAM && named->stream != NULL) {
        rights_add_stream(request, named->stream);
    } else if (i == QUEUE && named->queue != NULL) {
        rights_queue_arn(named->queue, request->account, request->region, arn);
        rights_add_queue(request, named->queue);
    } else if (i == TOPIC && named->topic != NULL) {
        rights_add_topic(request, named->topic);
    }
    return true;
}

bool rights_stream_is_reserved(const char *name)
{
    static const char *const prefixes[] = {"_weir_sql_rows_", "_weir_sql_state_",
                                           "_weir_sql_tasks_"};
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++) {
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0) {
            return true;
        }
    }
    return false;
}

bool rights_request_is_reserved(const struct rights_request *request)
{
    const char *at = strstr(request->resource, ":stream/_weir_sql_");
    return at != NULL && request->caller.kind != RIGHTS_ROOT &&
           rights_stream_is_reserved(at + strlen(":stream/"));
}

static bool aim_at(struct rights_request *request, const char *resource,
                   struct rights_lookup lookup, struct arena *arena, char arn[RESOURCE_ARN_BYTES])
{
    const char *slash = strchr(resource, '/');
    request->resource = resource;
    if (strlen(resource) >= RESOURCE_ARN_BYTES) {
        return false;
    }
    if (slash == NULL || strncmp(resource, "arn:", 4) == 0) {
        return strcmp(resource, "*") == 0 || strncmp(resource, "arn:", 4) == 0;
    }
    const struct rights_named named = lookup.find(lookup.context, slash + 1, arena);
    return rights_aim(request, bytes_of(resource, (size_t)(slash - resource)), slash + 1, &named,
                      arn);
}

enum status rights_identify(struct rights *rights, const struct rights_request *by,
                            struct rights_lookup lookup, const Weir__GetIdentity *in,
                            struct arena *arena, Weir__Identity *out, struct error *error)
{
    enum { ACTION_MAX = 128 };
    if (in->n_permissions > RIGHTS_PERMISSIONS_MAX) {
        return error_set(error, STATUS_INVALID, "a call asks about at most %d permissions",
                         RIGHTS_PERMISSIONS_MAX);
    }
    weir__identity__init(out);
    out->account = (char *)(uintptr_t)by->account;
    out->region = (char *)(uintptr_t)by->region;
    out->time_ms = by->now_ms;
    out->arn = arena_take(arena, RIGHTS_ARN_BYTES);
    out->allowed = arena_take(arena, (in->n_permissions + 1) * sizeof(*out->allowed));
    for (size_t i = 0; i < in->n_permissions && !arena->failed; i++) {
        char arn[RESOURCE_ARN_BYTES];
        struct rights_request request = *by;
        request.action = in->permissions[i]->action;
        request.is_probe = true;
        if (strchr(request.action, ':') == NULL || strlen(request.action) > ACTION_MAX ||
            !aim_at(&request, in->permissions[i]->resource, lookup, arena, arn)) {
            return error_set(error, STATUS_INVALID,
                             "'%.60s' on '%.80s' is not SERVICE:ACTION on *, an ARN or KIND/NAME",
                             request.action, in->permissions[i]->resource);
        }
        out->allowed[out->n_allowed++] =
            rights != NULL && rights_decide(rights, &request).is_allowed;
    }
    if (arena->failed) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    rights_caller_arn(&by->caller, by->account, out->arn);
    return STATUS_OK;
}
