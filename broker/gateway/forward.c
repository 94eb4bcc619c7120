/* Requests about identities and keys go whole to the active controller, which checks their
 * signature itself: a broker that was taken over can forge none. */
#include "broker/gateway/controller_call.h"
#include "broker/gateway/dev.h"
#include "broker/gateway/private.h"
#include "proto/schema/service.pb-c.h"

enum {
    FORWARDED_MAX = 64,              /* at a time: nobody has checked yet who sends them */
    FORWARDED_BODY_MAX = 256 * 1024, /* the largest policies have 10 KiB */
};

static void take_answer(struct gateway_request *r, const Weir__ServiceAnswer *answer)
{
    struct buf body = {0};
    if (answer->principal[0] != '\0') {
        status_ignore(http_request_verified(r->http, answer->principal),
                      "the connection ends with this answer then");
    }
    if (answer->status < 200 || answer->status > 599 ||
        (answer->body.len > 0 &&
         buf_append(&body, answer->body.data, answer->body.len) != STATUS_OK)) {
        buf_release(&body);
        gateway_reject_status(r, answer->status < 200 ? STATUS_INTERNAL : STATUS_NO_MEMORY, NULL);
    } else {
        gateway_respond(r, (uint16_t)answer->status, &body);
    }
}

static void answered(struct gateway_request *r, enum status status, const char *text,
                     const void *reply)
{
    r->gateway->forwarded--;
    if (status != STATUS_OK) {
        bool is_old = status == STATUS_UNSUPPORTED || status == STATUS_DENIED;
        gateway_reject_code(r, 503, "ServiceUnavailable", "%s",
                            is_old ? "The controllers do not know this service yet." : text);
    } else {
        take_answer(r, reply);
    }
}

static ProtobufCBinaryData binary(struct bytes bytes)
{
    return (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)bytes.data, .len = bytes.size};
}

/* NULL: no memory. */
static Weir__ServiceRequest *pack(struct gateway_request *r)
{
    const struct http_request *http = r->http;
    Weir__ServiceRequest *message = arena_take(&r->arena, sizeof(*message));
    Weir__ServiceHeader *header = arena_take(&r->arena, (http->header_count + 1) * sizeof(*header));
    Weir__ServiceHeader **headers =
        arena_take(&r->arena, (http->header_count + 1) * sizeof(*headers));
    if (message == NULL || header == NULL || headers == NULL) {
        return NULL;
    }
    weir__service_request__init(message);
    for (uint32_t i = 0; i < http->header_count; i++) {
        weir__service_header__init(&header[i]);
        header[i].name = binary(http->headers[i].name);
        header[i].value = binary(http->headers[i].value);
        headers[i] = &header[i];
    }
    message->method = binary(http->method);
    message->path = binary(http->path);
    message->query = binary(http->query);
    message->headers = headers;
    message->n_headers = http->header_count;
    message->body = binary(http->body);
    message->source = (char *)(uintptr_t)http->source;
    message->endpoint = (char *)(uintptr_t)(http->door == NULL ? "" : http->door->id);
    message->network = (char *)(uintptr_t)(http->door == NULL ? "" : http->door->network);
    message->is_secure = http->tls || gateway_is_dev(r->gateway);
    message->id = r->id;
    return message;
}

void forward_request(struct gateway_request *r)
{
    Weir__ServiceRequest *message = NULL;
    if (r->http->body.size > FORWARDED_BODY_MAX) {
        gateway_reject_code(r, 413, "RequestEntityTooLarge", "The request has more than 256 KiB.");
    } else if (r->gateway->forwarded >= FORWARDED_MAX) {
        gateway_reject_code(r, 503, "ServiceUnavailable",
                            "Too many requests at a time: try again.");
    } else if ((message = pack(r)) == NULL) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
    } else {
        r->gateway->forwarded++;
        r->undecided = 0; /* the controller decides */
        gateway_try_controller(r, RPC_SERVICE_REQUEST, &message->base, answered);
    }
}

const struct gateway_service forwarded_services[FORWARDED_SERVICES] = {
    {.name = "iam", .is_neighbour = true},
    {.name = "sts", .is_neighbour = true},
    {.name = "kms"},
};
