/* The service, and the steps that find and authorize a request's mapping. */
#include <stdarg.h>
#include <string.h>

#include "broker/gateway/dev.h"
#include "broker/gateway/lambda/private.h"
#include "broker/gateway/messaging.h"
#include "lib/aws/api_shapes.h"
#include "lib/aws/message_names.h"

#define API_SHAPE(name) lambda_shape_##name
#define API_PACKAGE     "com.amazonaws.lambda"
#include "lib/aws/api_define.def"

#include "broker/gateway/lambda/api.def"

static const struct gateway_operation operations[] = {
#define OPERATION(name, handler, input, ...) \
    {#name, ACCESS_lambda_##name, &lambda_shape_##input, lambda_##handler},
#include "broker/gateway/lambda/api.def"
};

/* ---- errors ---- */

static void reject_status(struct gateway_request *r, enum status status, const char *text)
{
    static const struct gateway_error errors[] = {
        {STATUS_INVALID, 400, "InvalidParameterValueException"},
        {STATUS_LIMIT, 400, "InvalidParameterValueException"},
        {STATUS_KEY_DENIED, 403, "AccessDeniedException"},
        {STATUS_NOT_FOUND, 404, "ResourceNotFoundException"},
        {STATUS_EXISTS, 409, "ResourceConflictException"},
        {STATUS_STALE, 409, "ResourceConflictException"},
        {STATUS_OK, 500, "ServiceException"},
    };
    gateway_reject_mapped(r, errors, status, text);
}

bool lambda_invalid(struct gateway_request *r, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    struct bytes text = arena_format_list(&r->arena, format, arguments);
    va_end(arguments);
    reject_status(r, r->arena.failed ? STATUS_NO_MEMORY : STATUS_INVALID, (const char *)text.data);
    return false;
}

static void reject_input(struct gateway_request *r, const struct api_error *error)
{
    (void)lambda_invalid(r, "%.*s", PRINT_BYTES(error->text));
}

/* ---- the request's mapping ---- */

const char *lambda_name_in_arn(struct gateway_request *r, struct bytes arn, const char *service,
                               const char *kind)
{
    const char *resource =
        messaging_text(r, arn_resource(arn, service, messaging_region(r), gateway_owner(r)));
    return strncmp(resource, kind, strlen(kind)) == 0 ? resource + strlen(kind) : "";
}

void lambda_begin_call(struct gateway_request *r, Weir__DefinitionControl__Action action)
{
    struct mapping_request *m = r->state;
    const char *name =
        m->uuid == NULL ? ""
                        : messaging_text(r, arena_format(&r->arena, MAPPING_PREFIX "%s", m->uuid));
    gateway_begin_definition(r, &m->control, &m->definition, action, SPEC_KIND, name);
}

const struct value *lambda_settings_of(struct gateway_request *r, const Weir__Definition *row)
{
    const struct value *body = NULL;
    return strncmp(row->name, MAPPING_PREFIX, strlen(MAPPING_PREFIX)) == 0 &&
                   tree_read(&r->arena, bytes_of(row->body.data, row->body.len), &body) == STATUS_OK
               ? value_get(body, "mapping")
               : NULL;
}

static bool on_input(struct gateway_request *r)
{
    struct mapping_request *m = r->state;
    if (value_has(r->input, "UUID")) {
        m->uuid = messaging_text(r, value_bytes(r->input, "UUID"));
    } else if (value_has(r->input, "Resource")) {
        m->uuid = lambda_name_in_arn(r, value_bytes(r->input, "Resource"), "lambda",
                                     "event-source-mapping:");
    }
    return m->uuid == NULL || m->uuid[0] != '\0' ||
           lambda_invalid(r, "Resource must be %s.", gateway_arn(r, ARN_MAPPING, "UUID"));
}

static void on_fetched(struct gateway_request *r, enum status status, const char *text,
                       const void *reply)
{
    struct mapping_request *m = r->state;
    const Weir__DefinitionReply *found = reply;
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) {
        gateway_fail(r, status, text);
        return;
    }
    if (status == STATUS_OK && found->n_definitions == 1) {
        m->reported = found;
        m->row = found->definitions[0];
        m->stored = lambda_settings_of(r, m->row);
    }
    m->is_fetched = true;
    gateway_run(r);
}

/* Conditions see the function that a mapping has, and then the one that the request gives it. */
static bool authorize(struct gateway_request *r, struct access_resource resource)
{
    const struct mapping_request *m = r->state;
    bool names_function =
        r->rule != ACCESS_lambda_ListEventSourceMappings && value_has(r->input, "FunctionName");
    resource.function_arn = value_bytes(m->stored, "FunctionArn");
    r->changed[0] =
        messaging_text(r, value_bytes(m->stored != NULL ? m->stored : r->input, "EventSourceArn"));
    r->changed[1] =
        messaging_text(r, names_function ? lambda_function_arn(r) : resource.function_arn);
    if (names_function) {
        if (m->stored != NULL && !gateway_authorize(r, ACCESS_OWN, resource)) {
            return false;
        }
        resource.function_arn = lambda_function_arn(r);
    }
    return gateway_authorize(r, ACCESS_OWN, resource);
}

static bool find(struct gateway_request *r)
{
    struct mapping_request *m = r->state;
    struct error error;
    if (m->uuid == NULL) {
        spec_init(&m->spec);
        return authorize(r, access_cluster) &&
               (r->rule != ACCESS_lambda_CreateEventSourceMapping ||
                authorize(r, gateway_resource(r, ARN_MAPPING, "*", NULL)));
    }
    if (!m->is_fetched) {
        lambda_begin_call(r, DEFINITION_ACTION(GET));
        m->control.want_reports = true;
        gateway_try_controller(r, RPC_DEFINITION_CONTROL, &m->control.base, on_fetched);
        return false;
    }
    struct value *tags = lambda_merge(&r->arena, value_get(m->stored, "Tags"), NULL);
    if (tags != NULL) {
        tags->kind = VALUE_MAP; /* stored JSON has only structures */
    }
    if (!authorize(r, gateway_resource(r, ARN_MAPPING, m->uuid, tags))) {
        return false;
    }
    if (m->stored == NULL) {
        gateway_fail(r, STATUS_NOT_FOUND, "There is no event source mapping with this UUID.");
        return false;
    }
    m->settings = lambda_merge(&r->arena, m->stored, NULL);
    return spec_parse(bytes_of(m->row->body.data, m->row->body.len), &m->spec, &error) ==
               STATUS_OK ||
           lambda_invalid(r, "This broker cannot read the mapping: %s", error.text);
}

const struct gateway_service lambda_service = {
    .name = "lambda",
    GATEWAY_OPERATIONS(operations),
    .request_bytes = sizeof(struct mapping_request),
    .decode = lambda_decode,
    .on_input = on_input,
    .find = find,
    .denial_code = "AccessDeniedException",
    .reject_input = reject_input,
    .reject_status = reject_status,
    .is_rest = true,
    .on_head = lambda_on_head,
};
