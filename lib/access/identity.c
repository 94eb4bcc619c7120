/* GET_IDENTITY: which of some permissions the caller has. */
#include <string.h>

#include "lib/access/native.h"
#include "lib/access/private.h"

enum { ACTION_MAX = 128, RESOURCE_MAX = 511 };

static const struct {
    const char *prefix;
    enum arn_kind kind;
} kinds[] = {
    {"stream/", ARN_STREAM},     {"queue/", ARN_QUEUE},
    {"topic/", ARN_TOPIC},       {"application/", ARN_APPLICATION},
    {"delivery/", ARN_DELIVERY}, {"target/", ARN_TARGET},
    {"schema/", ARN_SCHEMA},     {"sql/", ARN_SQL},
    {"group/", ARN_GROUP},       {"team/", ARN_TEAM},
};

static bool find_resource(const char *text, struct access_lookup lookup, struct arena *arena,
                          struct access_resource *out)
{
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        size_t size = strlen(kinds[i].prefix);
        if (strncmp(text, kinds[i].prefix, size) == 0) {
            *out = lookup.find(lookup.context, kinds[i].kind, text + size, arena);
            return true;
        }
    }
    *out = (struct access_resource){.kind = ARN_CLUSTER, .arn = text};
    return strcmp(text, "*") == 0 || strncmp(text, "arn:", 4) == 0;
}

enum access_rule access_rule_of(const char *action)
{
    for (enum access_rule rule = ACCESS_NO_RULE; rule < ACCESS_RULES; rule++) {
        if (strcmp(access_action(rule), action) == 0) {
            return rule;
        }
    }
    return ACCESS_NO_RULE;
}

static bool is_allowed(const struct access_caller *caller, const char *action,
                       const struct access_resource *resource)
{
    bool is_named = resource->arn == NULL;
    bool is_on_key = is_named && strncmp(action, "kms:", strlen("kms:")) == 0;
    enum access_rule rule = access_queue_rule(access_rule_of(action), resource);
    if (rule == ACCESS_weir_DescribeStatus &&
        !access_probe(caller, ACCESS_weir_DescribeCluster, &access_cluster)) {
        return false; /* a Deny of weir:DescribeCluster holds for the status too */
    }
    if (is_named && !is_on_key && access_kind(rule) == resource->kind) {
        return access_probe(caller, rule, resource);
    }
    const struct need need = {action, ACCESS_OWN, resource->kind,
                              is_on_key                         ? NEED_ON_KEY
                              : access_action_is_shared(action) ? NEED_SHARED
                                                                : 0};
    return need_is_met(caller, &need, NULL, resource);
}

enum status access_identify(const struct access_caller *caller, struct access_lookup lookup,
                            const Weir__GetIdentity *in, struct arena *arena, Weir__Identity *out,
                            struct error *error)
{
    if (in->n_permissions > ACCESS_PERMISSIONS_MAX) {
        return error_set(error, STATUS_INVALID, "a call asks about at most %d permissions",
                         ACCESS_PERMISSIONS_MAX);
    }
    weir__identity__init(out);
    out->account = (char *)(uintptr_t)caller->by.account;
    out->region = (char *)(uintptr_t)caller->by.region;
    out->time_ms = caller->by.now_ms;
    out->arn = arena_take(arena, RIGHTS_ARN_BYTES);
    out->allowed = arena_take(arena, (in->n_permissions + 1) * sizeof(*out->allowed));
    for (size_t i = 0; i < in->n_permissions && !arena->failed; i++) {
        const char *action = in->permissions[i]->action, *text = in->permissions[i]->resource;
        struct access_resource resource;
        if (strchr(action, ':') == NULL || strlen(action) > ACTION_MAX ||
            strlen(text) > RESOURCE_MAX || !find_resource(text, lookup, arena, &resource)) {
            return error_set(error, STATUS_INVALID,
                             "'%.60s' on '%.80s' is not SERVICE:ACTION on *, an ARN or KIND/NAME",
                             action, text);
        }
        out->allowed[out->n_allowed++] =
            caller->rights != NULL && !arena->failed && is_allowed(caller, action, &resource);
    }
    if (arena->failed) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    rights_caller_arn(&caller->by.caller, caller->by.account, out->arn);
    return STATUS_OK;
}
