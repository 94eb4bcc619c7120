/* The Analytics service: its operations, and calls to the controllers. */
#include "base/text.h"
#include "broker/gateway/analytics/call.h"
#include "lib/analytics/fence.h"

enum { REQUEST_BYTES_MAX = 1024 * 1024, NAME_BYTES_MAX = 128 };

/* How a request names its application. */
enum subject { BY_NAME, BY_ARN, NEW_NAME, NO_APPLICATION };

static const struct handler {
    analytics_step *run;
    enum subject subject;
    size_t list;
} handlers[] = {
#define OPERATION(name, handler, subject, list) {analytics_##handler, subject, list},
#include "broker/gateway/analytics/api.def"
};

static void run_handler(struct gateway_request *r)
{
    handlers[r->operation].run(r->state);
}

static const struct gateway_operation operations[] = {
#define OPERATION(name, handler, subject, list) \
    {#name, ACCESS_kinesisanalytics_##name, NULL, run_handler},
#include "broker/gateway/analytics/api.def"
};

void analytics_reject_argument(struct analytics_call *call, const char *text)
{
    gateway_reject_code(call->r, 400, "InvalidArgumentException", "%s", text);
}

const char *analytics_arn(struct analytics_call *call)
{
    return gateway_arn(call->r, ARN_SQL, call->name);
}

static void reject_status(struct gateway_request *r, enum status status, const char *text)
{
    static const struct gateway_error errors[] = {
        {STATUS_STALE, 400, "ConcurrentModificationException"},
        {STATUS_EXISTS, 400, "ConcurrentModificationException"},
        {STATUS_LIMIT, 400, "LimitExceededException"},
        {STATUS_TOO_LARGE, 400, "LimitExceededException"},
        {STATUS_INVALID, 400, "InvalidArgumentException"},
        {STATUS_OK, 503, "ServiceUnavailableException"},
    };
    const struct analytics_call *call = r->state;
    if (status == STATUS_NOT_FOUND) {
        gateway_reject_code(r, 400, "ResourceNotFoundException", "Application %s not found.",
                            call->name);
    } else {
        gateway_reject_mapped(r, errors, status, text);
    }
}

/* ---- definitions ---- */

void analytics_begin(struct analytics_call *call, Weir__DefinitionControl__Action action,
                     const char *kind, const char *name)
{
    gateway_begin_definition(call->r, &call->control, &call->definition, action, kind, name);
}

void analytics_set_body(struct analytics_call *call, const struct value *body)
{
    struct bytes text = tree_text(call->arena, body);
    call->definition.body = (ProtobufCBinaryData){text.size, (uint8_t *)(uintptr_t)text.data};
}

static void on_controller_reply(struct gateway_request *r, enum status status, const char *text,
                                const void *reply)
{
    struct analytics_call *call = r->state;
    bool may_lack = call->control.action == ACTION(GET) || call->control.action == ACTION(DELETE);
    call->reply = reply;
    if (status == STATUS_OK || (status == STATUS_NOT_FOUND && may_lack)) {
        call->on_reply(call);
    } else {
        gateway_fail(r, status, text);
    }
}

void analytics_send(struct analytics_call *call, analytics_step *on_reply)
{
    call->on_reply = on_reply;
    gateway_try_controller(call->r, RPC_DEFINITION_CONTROL, &call->control.base,
                           on_controller_reply);
}

static void on_get_reply(struct analytics_call *call)
{
    call->row =
        call->reply != NULL && call->reply->n_definitions == 1 ? call->reply->definitions[0] : NULL;
    call->body = NULL;
    if (call->row != NULL) {
        status_ignore(tree_read(call->arena, bytes_of(call->row->body.data, call->row->body.len),
                                &call->body),
                      "it is described as empty, and can be deleted");
        call->configuration = configuration_load(call->arena, value_bytes(call->body, "api"),
                                                 sql_without_fence(value_bytes(call->body, "sql")));
        value_add_text(call->arena, call->configuration, "ApplicationName", call->name);
        call->status = analytics_status(call);
    }
    call->on_fetched(call);
}

void analytics_fetch(struct analytics_call *call, analytics_step *on_fetched)
{
    call->on_fetched = on_fetched;
    analytics_begin(call, ACTION(GET), APPLICATION_KIND, call->name);
    call->control.want_reports = true;
    analytics_send(call, on_get_reply);
}

/* ---- requests ---- */

/* NULL: the request names no application. */
static const char *read_name(struct analytics_call *call, enum subject subject)
{
    static const char marker[] = ":application/";
    const char *name =
        value_text(call->arena, call->in, subject == BY_ARN ? "ResourceARN" : "ApplicationName");
    if (name != NULL && subject == BY_ARN) {
        name = strstr(name, marker);
        name = name != NULL ? name + strlen(marker) : NULL;
    }
    return name != NULL && name[0] != '\0' && strlen(name) <= NAME_BYTES_MAX ? name : NULL;
}

static enum status decode(struct gateway_request *r, const struct shape *shape,
                          struct api_error *error)
{
    struct analytics_call *call = r->state;
    const struct value *tree = NULL;
    (void)shape;
    if (r->body.size <= REQUEST_BYTES_MAX &&
        tree_read(&r->arena, arena_copy(&r->arena, r->body), &tree) == STATUS_OK) {
        r->input = call->in = configuration_normalize(&r->arena, tree);
    }
    return r->input != NULL
               ? STATUS_OK
               : api_error_set(error, &r->arena, EXCEPTION_SERIALIZATION,
                               "The request must be a JSON object of this API, of at most 1 MiB.");
}

static void on_application_fetched(struct analytics_call *call)
{
    gateway_run(call->r);
}

static bool on_input(struct gateway_request *r)
{
    struct analytics_call *call = r->state;
    enum subject subject = handlers[r->operation].subject;
    struct bytes target = gateway_header(r, "x-amz-target");
    call->r = r;
    call->arena = &r->arena;
    call->list = &configuration_lists[handlers[r->operation].list];
    call->is_v2 = target.size > 0 && memmem(target.data, target.size, "_20180523.", 10) != NULL;
    call->name = subject == NO_APPLICATION ? "" : read_name(call, subject);
    if (call->name == NULL) {
        analytics_reject_argument(call, subject == BY_ARN
                                            ? "ResourceARN must be the ARN of an application."
                                            : "ApplicationName must have 1 to 128 characters.");
    } else if (subject != NO_APPLICATION) {
        analytics_fetch(call, on_application_fetched);
    }
    return subject == NO_APPLICATION;
}

static bool find(struct gateway_request *r)
{
    const struct analytics_call *call = r->state;
    const struct value *tags = value_get(call->configuration, "Tags");
    enum subject subject = handlers[r->operation].subject;
    if (!gateway_authorize(r, ACCESS_OWN,
                           gateway_resource(r, access_kind(r->rule), call->name, tags))) {
        return false;
    }
    if (call->row == NULL && (subject == BY_NAME || subject == BY_ARN)) {
        gateway_fail(r, STATUS_NOT_FOUND, NULL);
        return false;
    }
    return true;
}

static void on_unknown(struct gateway_request *r)
{
    gateway_reject_code(r, 400, "UnsupportedOperationException",
                        "'%.*s' is not supported for SQL applications.",
                        PRINT_BYTES(utf8_cut(gateway_target(r), 64)));
}

const struct gateway_service analytics_service = {
    .name = "kinesisanalytics",
    GATEWAY_OPERATIONS(operations),
    .request_bytes = sizeof(struct analytics_call),
    .on_unknown = on_unknown,
    .decode = decode,
    .on_input = on_input,
    .find = find,
    .reject_status = reject_status,
};
