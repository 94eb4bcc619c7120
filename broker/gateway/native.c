#include "broker/gateway/native.h"

#include <stdio.h>

#include "base/sha256.h"
#include "broker/gateway/private.h"
#include "proto/net/act_as.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/sns.pb-c.h"

enum { HEADERS = 3 };

struct native_request {
    struct http_request http; /* no server knows it */
    struct http_header headers[HEADERS];
    struct gateway_native from;
    char source[NET_SOURCE_BYTES];
};

static struct native_request *native_of(const struct gateway_request *r)
{
    return CONTAINER_OF(r->http, struct native_request, http);
}

void native_identify(const struct gateway_request *r, struct rights_request *by)
{
    struct native_request *n = native_of(r);
    if (n->from.call->session == NULL) {
        by->caller =
            (struct rights_caller){.kind = RIGHTS_USER, .name = ""}; /* has no permissions */
        return;
    }
    const struct rights_request known =
        n->from.identify(n->from.context, n->from.call, n->source).by;
    /* A worker publishes for a mapping or a delivery, whose creator has been checked. */
    by->caller = n->from.call->caller.role == RPC_ROLE_WORKER
                     ? (struct rights_caller){.kind = RIGHTS_ROOT, .name = ""}
                     : known.caller;
    by->door = known.door;
    by->console = known.console;
    by->access_key = known.access_key;
    by->token = known.token;
    by->certificate = known.certificate;
    by->is_secure = true;
}

static enum status status_of(const struct aws_fault *fault)
{
    switch (strcmp(fault->code, "KMSAccessDenied") == 0 ? 403 : fault->http) {
    case 403:
        return strstr(fault->code, "LimitExceeded") != NULL ? STATUS_LIMIT : STATUS_DENIED;
    case 404:
        return STATUS_NOT_FOUND;
    case 429:
        return STATUS_THROTTLED;
    default:
        return fault->http >= 500 ? STATUS_UNAVAILABLE : STATUS_INVALID;
    }
}

void native_respond(struct http_request *http, const struct aws_fault *fault,
                    const struct buf *body)
{
    struct session_call *call = CONTAINER_OF(http, struct native_request, http)->from.call;
    Weir__SnsCallReply reply = WEIR__SNS_CALL_REPLY__INIT;
    reply.output = (ProtobufCBinaryData){.len = body->size, .data = body->data};
    if (fault != NULL) {
        session_reply_error(call, status_of(fault), NULL, "%.*s", PRINT_BYTES(fault->text));
    } else {
        session_reply(call, (struct session_payload){.body = &reply.base});
    }
}

static void begin(struct gateway_request *r, struct native_request *n, const Weir__SnsCall *in)
{
    const struct gateway_native *from = &n->from;
    const struct session_call *call = from->call;
    bool is_ipv6 = strchr(from->host, ':') != NULL;
    n->headers[0] = (struct http_header){
        bytes_of_string("host"),
        arena_format(&r->arena, is_ipv6 ? "[%s]:%u" : "%s:%u", from->host, from->port)};
    n->headers[1] = (struct http_header){bytes_of_string("x-amz-target"),
                                         arena_format(&r->arena, "SNS.%s", in->operation)};
    n->headers[2] =
        (struct http_header){bytes_of_string("amz-sdk-invocation-id"), bytes_of_string(in->id)};
    n->http = (struct http_request){.query = bytes_of_string(""),
                                    .headers = n->headers,
                                    .header_count = HEADERS,
                                    .body = bytes_of_string(in->input),
                                    .tls = from->has_tls,
                                    .source = n->source};
    r->http = &n->http;
    r->is_native = true;
    r->operation = gateway_find_operation(r, n->http.body);
    sha256_of(n->http.body, r->body_hash);
    (void)snprintf(r->caller.region, sizeof(r->caller.region), "%s", gateway_region(r->gateway));
    (void)snprintf(r->caller.principal, sizeof(r->caller.principal), "%s",
                   call->user != NULL ? call->user->principal : call->caller.name);
    operation_begin(r);
}

/* A delivery looks for a loop among the subscriptions, which workers also know as their senders. */
static bool is_for_workers(const char *operation)
{
    return strcmp(operation, "Publish") == 0 || strcmp(operation, "PublishBatch") == 0 ||
           strcmp(operation, "ListSubscriptionsByTopic") == 0;
}

void gateway_serve_native(struct gateway *gateway, const struct gateway_native *from)
{
    struct session_call *call = from->call;
    const struct verify_source *source = &gateway->options.signatures;
    bool is_ready = !gateway_is_stopping(gateway) && source->knows_metadata(source->context);
    struct gateway_request *r =
        is_ready ? request_new(gateway, &gateway->entries[SIGNING_SNS], NULL) : NULL;
    if (r == NULL) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL, "this broker is starting or stopping");
        return;
    }
    struct native_request *n = arena_take(&r->arena, sizeof(*n));
    const Weir__SnsCall *in =
        weir__sns_call__unpack(IN_ARENA(&r->arena), call->body.size, call->body.data);
    if (n == NULL || in == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "the request is malformed");
    } else if (call->caller.role == RPC_ROLE_WORKER && !is_for_workers(in->operation)) {
        session_reply_error(call, STATUS_DENIED, NULL, "a worker may only publish");
    } else {
        n->from = *from;
        begin(r, n, in);
    }
    gateway_release(r);
}
