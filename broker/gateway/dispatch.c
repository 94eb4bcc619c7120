/* From an HTTP request to its service. The caller is authenticated before the body is decoded. */
#include <stdio.h>

#include "base/dev_cluster.h"
#include "broker/gateway/dev.h"
#include "broker/gateway/private.h"
#include "proto/schema/site_rules.h"

static bool is_method(const struct gateway_request *r, const char *method)
{
    return bytes_equal(r->http->method, bytes_of_string(method));
}

static bool is_forwarded(const struct gateway_request *r)
{
    return r->entry->signing == SIGNING_SERVICES;
}

/* ---- the head ---- */

/* The value of Action in a form, undecoded: the names of operations need no escapes. */
static struct bytes form_action(struct bytes form)
{
    static const char key[] = "Action=";
    const size_t key_size = sizeof(key) - 1;
    while (form.size > 0) {
        const uint8_t *end = memchr(form.data, '&', form.size);
        size_t size = end == NULL ? form.size : (size_t)(end - form.data);
        if (size >= key_size && memcmp(form.data, key, key_size) == 0) {
            return bytes_of(form.data + key_size, size - key_size);
        }
        form = end == NULL ? (struct bytes){0} : bytes_of(end + 1, form.size - size - 1);
    }
    return (struct bytes){0};
}

/* STS's operations for web identities and SAML come without a signature. */
static bool is_federation(const struct http_request *http)
{
    static const char start[] = "AssumeRoleWith";
    if (http_header_find(http, "authorization", NULL) != NULL ||
        http_header_find(http, "x-amz-target", NULL) != NULL) {
        return false;
    }
    struct bytes action = form_action(http->query);
    action = action.size > 0 ? action : form_action(http->body);
    return action.size >= sizeof(start) && memcmp(action.data, start, sizeof(start) - 1) == 0;
}

static bool is_anonymous(const struct service_entry *entry, const struct http_request *http)
{
    return entry->is_open && entry->service->is_public != NULL && http->body.size == 0 &&
           bytes_equal(http->method, bytes_of_string("GET")) &&
           http_header_find(http, "authorization", NULL) == NULL &&
           entry->service->is_public(http->path, form_action(http->query));
}

static struct service_entry *find_service(struct gateway *g, const struct http_request *http,
                                          struct bytes scope)
{
    scope = scope.size == 0 && is_federation(http) ? bytes_of_string("sts") : scope;
    for (uint32_t i = 0; i < GATEWAY_ENTRIES; i++) {
        struct service_entry *entry = &g->entries[i];
        if (entry->service != NULL &&
            (bytes_equal(scope, bytes_of_string(entry->scope)) || is_anonymous(entry, http))) {
            return entry;
        }
    }
    return &g->entries[0];
}

struct bytes gateway_operation_name(const struct gateway_request *r, struct bytes body)
{
    /* A target counts with a form, too: curl calls JSON a form, unless it is told otherwise. */
    struct bytes name = gateway_target(r);
    if (r->protocol == AWS_QUERY && name.size == 0) {
        name = form_action(r->http->query);
        name = name.size > 0 ? name : form_action(body);
    }
    return name;
}

uint32_t gateway_find_operation(const struct gateway_request *r, struct bytes body)
{
    return entry_operation(r->entry, gateway_operation_name(r, body));
}

/* Finds protocol and operation. False: the request has been rejected. */
static bool read_head(struct gateway_request *r)
{
    bool is_known = aws_protocol_of(gateway_header(r, "smithy-protocol"),
                                    gateway_header(r, "content-type"), &r->protocol);
    /* Fluent Bit and curl send the form of an STS call as the query string. */
    bool is_in_query = (is_forwarded(r) || r->entry->service->is_query_compatible) &&
                       r->http->query.size > 0 && (is_method(r, "GET") || is_method(r, "POST"));
    if (!is_known && is_in_query) {
        r->protocol = AWS_QUERY;
    }
    r->content_type = aws_protocol_type(r->protocol);
    if (!is_in_query && !(is_known && is_method(r, "POST"))) {
        gateway_reject_code(
            r, 400, "UnknownOperationException",
            "The request must be a POST whose Content-Type is application/x-amz-json-1.0, "
            "application/x-amz-json-1.1, application/x-www-form-urlencoded, or application/cbor with a smithy-protocol header.");
        return false;
    }
    r->operation = gateway_find_operation(r, r->http->body);
    return true;
}

/* ---- the caller ---- */

static void admit(struct gateway_request *r)
{
    enum status status = http_request_verified(r->http, r->caller.principal);
    if (status == STATUS_BUSY) {
        /* Not LimitExceededException: SDKs do not retry a put or a read after that. */
        gateway_reject(r, EXCEPTION_SERVICE_UNAVAILABLE,
                       "User %s has too many connections to this broker.", r->caller.principal);
    } else if (status != STATUS_OK) {
        gateway_reject_status(r, status, NULL);
    } else {
        operation_begin(r);
    }
}

/* Requests without a signature are left out: health checks and scanners send them all day. */
static void note_unverified(struct gateway_request *r, const struct api_error *error)
{
    const struct aws_fault fault = aws_fault_of(r->protocol, error);
    const struct bytes authorization = gateway_header(r, "authorization");
    const struct rights_request request = {.id = r->id,
                                           .account = gateway_account(r->gateway),
                                           .region = gateway_region(r->gateway),
                                           .source = r->http->source,
                                           .door = r->http->door,
                                           .now_ms = gateway_wall_ms(r->gateway),
                                           .user_agent = gateway_header(r, "user-agent")};
    if (authorization.size > 0 && fault.http < 500) {
        rights_note_unverified(r->options->rights, request, r->entry->scope,
                               sigv4_access_key(authorization), fault.code, fault.text);
    }
}

static void authenticate(struct gateway_request *r)
{
    const struct verify_source *source = &r->options->signatures;
    bool is_in_query = r->entry->service->is_query_compatible && r->protocol == AWS_QUERY &&
                       r->http->body.size == 0;
    const struct verify_rules rules = {.service = r->entry->signing,
                                       .region = gateway_region(r->gateway),
                                       .is_dev = gateway_is_dev(r->gateway),
                                       .any_path = r->entry->service->any_path,
                                       .any_query = is_in_query,
                                       .is_rest = r->entry->service->is_rest,
                                       .any_encoding = r->entry->service->any_encoding};
    struct api_error error = {0};
    if (!source->knows_metadata(source->context)) {
        if (verify_may_wait(&r->patience)) {
            gateway_wait(r, GATEWAY_NO_VERSION, VERIFY_WAIT_MS, authenticate);
        } else {
            gateway_reject(r, EXCEPTION_SERVICE_UNAVAILABLE,
                           "This broker does not know the cluster's metadata yet.");
        }
    } else if (verify_request(source, &rules, r->http, &r->arena, r->body_hash, &r->caller,
                              &error) == STATUS_OK) {
        if (source->key_used != NULL) {
            source->key_used(&r->caller, r->entry->scope, source->context);
        }
        admit(r);
    } else if (verify_key_may_come(&r->patience, source, &error)) {
        gateway_wait(r, GATEWAY_NO_VERSION, VERIFY_WAIT_MS, authenticate);
    } else {
        note_unverified(r, &error);
        gateway_reject_error(r, &error);
    }
}

/* `weir dev` gives its user a policy as the last step of its start. A client that only waited for
 * the port to open must not find a cluster without its streams. */
static bool is_dev_starting(const struct gateway_request *r)
{
    if (!gateway_is_dev(r->gateway)) {
        return false;
    }
    const Weir__RightsRow *user =
        rights_find(r->options->rights, WEIR__RIGHTS_ROW__KIND__USER, DEV_USER);
    return user == NULL || user->n_attached == 0;
}

static void begin(struct gateway_request *r)
{
    bool is_ready = !is_dev_starting(r);
    if (is_ready && dev_is_status_request(r)) {
        dev_respond_status(r);
    } else if (is_ready) {
        (is_forwarded(r) ? forward_request : authenticate)(r);
    } else if (verify_may_wait(&r->patience)) {
        gateway_wait(r, GATEWAY_NO_VERSION, VERIFY_WAIT_MS, begin);
    } else {
        gateway_reject(r, EXCEPTION_SERVICE_UNAVAILABLE,
                       "weir dev is still starting, or its IAM user '" DEV_USER
                       "' has lost its policy.");
    }
}

/* The operation is the Action that was found public, whatever the headers name. */
static void begin_anonymous(struct gateway_request *r)
{
    r->is_anonymous = true;
    r->undecided = 0;
    r->protocol = AWS_QUERY;
    r->content_type = aws_protocol_type(AWS_QUERY);
    r->operation = entry_operation(r->entry, form_action(r->http->query));
    (void)snprintf(r->caller.region, sizeof(r->caller.region), "%s", gateway_region(r->gateway));
    if (r->gateway->closing ||
        !r->options->signatures.knows_metadata(r->options->signatures.context)) {
        gateway_reject_status(r, STATUS_UNAVAILABLE, NULL);
    } else {
        operation_begin(r);
    }
}

/* False: the request has been rejected. */
static bool is_served(struct gateway_request *r, struct bytes scope)
{
    struct bytes service = service_called(r, scope);
    if (service.size > 0 && entry_find(r->gateway, service) == NULL) {
        reject_unserved(r, service);
        return false;
    }
    return true;
}

static void dispatch(struct gateway_request *r, struct bytes scope)
{
    if (is_method(r, "OPTIONS")) {
        respond_to_preflight(r);
        return;
    }
    if (is_anonymous(r->entry, r->http)) {
        begin_anonymous(r);
        return;
    }
    if (dev_is_status_request(r)) {
        begin(r);
        return;
    }
    if (dev_is_reset_request(r) && !dev_is_foreign_page(r)) {
        dev_reset_cluster(r);
        return;
    }
    if (!(gateway_is_dev(r->gateway) ? dev_prepare(r) : is_served(r, scope))) {
        return;
    }
    const struct gateway_service *service = r->entry->service;
    if (!(service->on_head != NULL ? service->on_head(r) : read_head(r))) {
        return;
    }
    const Weir__ClusterSettings *settings = route_settings(r->gateway->options.route);
    if (r->gateway->closing) {
        gateway_reject_status(r, STATUS_CLOSING, NULL);
    } else if (site_is_standby(settings)) {
        gateway_reject_status(r, STATUS_UNAVAILABLE, site_refusal(settings));
    } else if (!r->entry->is_open) {
        gateway_reject(r, EXCEPTION_UNKNOWN_OPERATION,
                       "This broker does not serve %s: its configuration has neighbours = false.",
                       service->name);
    } else if (is_forwarded(r) && bytes_equal(gateway_operation_name(r, r->http->body),
                                              bytes_of_string("AssumeRoleWithSAML"))) {
        gateway_reject_code(
            r, 400, "InvalidAction",
            "SAML is not supported. Use AssumeRoleWithWebIdentity with an OpenID Connect provider.");
    } else {
        begin(r);
    }
}

void gateway_on_request(struct http_request *http, void *data)
{
    struct gateway *g = data;
    const struct http_header *header = http_header_find(http, "authorization", NULL);
    struct bytes scope = header == NULL ? (struct bytes){0} : sigv4_service(header->value);
    struct gateway_request *r = request_new(g, find_service(g, http, scope), http);
    if (r == NULL) {
        http_respond(http, 503, NULL, 0, NULL);
        return;
    }
    if (site_is_secondary(route_settings(g->options.route))) {
        http_request_warn(http); /* a load balancer sends the next connection to the primary */
    }
    dispatch(r, scope);
    gateway_release(r);
}
