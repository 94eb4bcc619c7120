/* The operations, their permissions, and calls to the controllers. */
#include "base/text.h"
#include "broker/gateway/analytics/call.h"
#include "broker/gateway/authorize.h"
#include "proto/schema/in_arena.h"

enum { REQUEST_BYTES_MAX = 1024 * 1024, NAME_BYTES_MAX = 128 };

/* How a request names its application. */
enum subject { BY_NAME, BY_ARN, NEW_NAME, NO_APPLICATION };

static const struct operation {
    const char *name;
    analytics_step *run;
    enum subject subject;
    size_t list;
} operations[] = {
    {"AddApplicationCloudWatchLoggingOption", analytics_add_item, BY_NAME, LIST_LOGGING},
    {"AddApplicationInput", analytics_add_item, BY_NAME, LIST_INPUTS},
    {"AddApplicationInputProcessingConfiguration", analytics_preprocess, BY_NAME, 0},
    {"AddApplicationOutput", analytics_add_item, BY_NAME, LIST_OUTPUTS},
    {"AddApplicationReferenceDataSource", analytics_add_item, BY_NAME, LIST_REFERENCES},
    {"CreateApplication", analytics_create, NEW_NAME, 0},
    {"DeleteApplication", analytics_delete, BY_NAME, 0},
    {"DeleteApplicationCloudWatchLoggingOption", analytics_delete_item, BY_NAME, LIST_LOGGING},
    {"DeleteApplicationInputProcessingConfiguration", analytics_preprocess, BY_NAME, 0},
    {"DeleteApplicationOutput", analytics_delete_item, BY_NAME, LIST_OUTPUTS},
    {"DeleteApplicationReferenceDataSource", analytics_delete_item, BY_NAME, LIST_REFERENCES},
    {"DescribeApplication", analytics_describe, BY_NAME, 0},
    {"DiscoverInputSchema", analytics_discover, NO_APPLICATION, 0},
    {"ListApplications", analytics_list, NO_APPLICATION, 0},
    {"ListTagsForResource", analytics_list_tags, BY_ARN, 0},
    {"StartApplication", analytics_start, BY_NAME, 0},
    {"StopApplication", analytics_stop, BY_NAME, 0},
    {"TagResource", analytics_tag, BY_ARN, 0},
    {"UntagResource", analytics_untag, BY_ARN, 0},
    {"UpdateApplication", analytics_update, BY_NAME, 0},
};

void analytics_reject_argument(struct analytics_call *call, const char *text)
{
    gateway_reject_code(call->r, 400, "InvalidArgumentException", "%s", text);
}

const char *analytics_arn(struct analytics_call *call)
{
    return (const char *)arena_format(call->arena, "arn:aws:kinesisanalytics:%s:%s:application/%s",
                                      call->r->caller.region, gateway_account(call->r->gateway),
                                      call->name)
        .data;
}

static void reject_not_found(struct analytics_call *call)
{
    gateway_reject_code(call->r, 400, "ResourceNotFoundException", "Application %s not found.",
                        call->name);
}

/* ---- definitions ---- */

void analytics_begin(struct analytics_call *call, Weir__DefinitionControl__Action action,
                     const char *kind, const char *name)
{
    weir__definition_control__init(&call->control);
    weir__definition__init(&call->definition);
    call->definition.kind = (char *)(uintptr_t)kind;
    call->definition.name = (char *)(uintptr_t)name;
    call->control.definition = &call->definition;
    call->control.action = action;
    if (action != ACTION(LIST) && action != ACTION(GET)) {
        call->control.request = gateway_retry_id(call->r);
    }
}

void analytics_set_body(struct analytics_call *call, const struct value *body)
{
    struct bytes text = tree_text(call->arena, body);
    call->definition.body = (ProtobufCBinaryData){text.size, (uint8_t *)(uintptr_t)text.data};
}

static void on_controller_reply(struct gateway_request *r, enum status status, const char *text,
                                struct bytes body)
{
    struct analytics_call *call = r->state;
    bool may_lack = call->control.action == ACTION(GET) || call->control.action == ACTION(DELETE);
    struct bytes kept = arena_copy(call->arena, body);
    call->reply = status == STATUS_OK
                      ? weir__definition_reply__unpack(IN_ARENA(call->arena), kept.size, kept.data)
                      : NULL;
    if (call->arena->failed) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
    } else if (call->reply != NULL || (status == STATUS_NOT_FOUND && may_lack)) {
        call->on_reply(call);
    } else if (status == STATUS_NOT_FOUND) {
        reject_not_found(call);
    } else if (status == STATUS_STALE || status == STATUS_EXISTS) {
        gateway_reject_code(r, 400, "ConcurrentModificationException", "%s", text);
    } else if (status == STATUS_LIMIT || status == STATUS_TOO_LARGE) {
        gateway_reject_code(r, 400, "LimitExceededException", "%s", text);
    } else if (status == STATUS_INVALID) {
        analytics_reject_argument(call, text);
    } else {
        gateway_reject_code(r, 503, "ServiceUnavailableException", "%s", text);
    }
}

void analytics_send(struct analytics_call *call, analytics_step *on_reply)
{
    call->on_reply = on_reply;
    if (call->arena->failed) { /* parts of the message may be missing */
        gateway_reject_status(call->r, STATUS_NO_MEMORY, NULL);
    } else {
        gateway_ask_controller(call->r, RPC_DEFINITION_CONTROL, &call->control.base,
                               on_controller_reply);
    }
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
                                                 value_bytes(call->body, "sql"));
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

static void authorize_and_run(struct analytics_call *call)
{
    const struct operation *operation = &operations[call->r->operation];
    struct bytes action = arena_format(call->arena, "kinesisanalytics:%s", operation->name);
    struct rights_request request =
        gateway_rights_request(call->r, (const char *)action.data,
                               operation->subject == NO_APPLICATION ? "*" : analytics_arn(call));
    request.resource_tag_count =
        gateway_read_tags(call->r, value_get(call->configuration, "Tags"), &request.resource_tags);
    gateway_add_request_tags(call->r, call->in, &request);
    if (!gateway_authorize(call->r, &request)) {
        return;
    }
    if (call->row == NULL && (operation->subject == BY_NAME || operation->subject == BY_ARN)) {
        reject_not_found(call);
    } else {
        operation->run(call);
    }
}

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

static void on_request(struct gateway_request *r)
{
    struct analytics_call *call = arena_take(&r->arena, sizeof(*call));
    const struct value *tree = NULL;
    if (call == NULL) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    if (r->operation == GATEWAY_NO_OPERATION) {
        gateway_reject_code(r, 400, "UnsupportedOperationException",
                            "'%.*s' is not supported for SQL applications.",
                            PRINT_BYTES(utf8_cut(gateway_target(r), 64)));
        return;
    }
    const struct operation *operation = &operations[r->operation];
    struct bytes target = gateway_header(r, "x-amz-target");
    *call = (struct analytics_call){
        .r = r,
        .arena = &r->arena,
        .list = &configuration_lists[operation->list],
        .is_v2 = target.size > 0 && memmem(target.data, target.size, "_20180523.", 10) != NULL};
    r->state = call;
    if (r->http->body.size <= REQUEST_BYTES_MAX &&
        tree_read(call->arena, arena_copy(call->arena, r->http->body), &tree) == STATUS_OK) {
        call->in = configuration_normalize(call->arena, tree);
    }
    call->name = operation->subject == NO_APPLICATION ? "" : read_name(call, operation->subject);
    if (call->in == NULL) {
        gateway_reject_code(r, 400, "SerializationException",
                            "The request must be a JSON object of this API, of at most 1 MiB.");
    } else if (call->name == NULL) {
        analytics_reject_argument(call, operation->subject == BY_ARN
                                            ? "ResourceARN must be the ARN of an application."
                                            : "ApplicationName must have 1 to 128 characters.");
    } else if (operation->subject == NO_APPLICATION) {
        authorize_and_run(call);
    } else {
        analytics_fetch(call, authorize_and_run);
    }
}

static const char *operation_name(uint32_t operation)
{
    return operation < sizeof(operations) / sizeof(*operations) ? operations[operation].name : NULL;
}

const struct gateway_service analytics_service = {
    .name = "kinesisanalytics",
    .operation_name = operation_name,
    .on_request = on_request,
};
