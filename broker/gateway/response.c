/* Responses and errors, in the protocol of their request. */
#include <isa-l/crc.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/json.h"
#include "base/rng.h"
#include "base/text.h"
#include "base/trace.h"
#include "broker/gateway/private.h"
#include "lib/aws/body.h"

enum {
    HEADERS_MAX = 11,
    EXTENDED_ID_NOISE = 72,
    EXTENDED_ID_BYTES = EXTENDED_ID_NOISE / 3 * 4,
};

/* The headers of a response, and room for the values that are made for it. */
struct head {
    struct http_header headers[HEADERS_MAX];
    uint32_t count;
    uint8_t extended_id[EXTENDED_ID_BYTES];
    char checksum[sizeof("4294967295")];
};

static void add_bytes(struct head *head, const char *name, struct bytes value)
{
    CHECK(head->count < HEADERS_MAX);
    if (value.size > 0) {
        head->headers[head->count++] = (struct http_header){bytes_of_string(name), value};
    }
}

static void add(struct head *head, const char *name, const char *value)
{
    add_bytes(head, name, bytes_of_string(value));
}

/* Nobody reads x-amz-id-2, but some clients expect it. It is made from the request's random ID, which
 * saves a system call. */
static void add_extended_id(struct head *head, const struct gateway_request *r)
{
    uint64_t noise[EXTENDED_ID_NOISE / sizeof(uint64_t)];
    struct rng rng;
    rng_init(&rng, crc32c(0, r->id, strlen(r->id)));
    for (size_t i = 0; i < sizeof(noise) / sizeof(*noise); i++) {
        noise[i] = rng_next(&rng);
    }
    base64_encode(bytes_of(noise, sizeof(noise)), head->extended_id);
    add_bytes(head, "x-amz-id-2", bytes_of(head->extended_id, sizeof(head->extended_id)));
}

/* What every response has. `content_type` "": it has no body. */
static void head_begin(struct head *head, const struct gateway_request *r, const char *content_type)
{
    CHECK(r->http != NULL); /* else it has had its response */
    head->count = 0;
    add(head, "x-amzn-RequestId", r->id);
    if (r->entry->service->has_extended_id) {
        add_extended_id(head, r);
    }
    add(head, "Content-Type", content_type);
    add(head, "x-weir-counts", r->has_inexact_counts ? "inexact" : "");
    if (strcmp(content_type, aws_protocol_type(AWS_CBOR)) == 0) {
        add(head, "smithy-protocol", "rpc-v2-cbor");
    }
    if (http_header_find(r->http, "origin", NULL) != NULL) {
        add(head, "Access-Control-Allow-Origin", "*");
        add(head, "Access-Control-Expose-Headers",
            "x-amzn-RequestId,x-amzn-ErrorType,x-amz-request-id,x-amz-id-2,x-amzn-ErrorMessage,"
            "Date");
    }
}

/* Takes the HTTP request out, for its last response. The caller releases `r` afterwards. */
static struct http_request *detach(struct gateway_request *r)
{
    struct http_request *http = r->http;
    CHECK(http != NULL);
    gateway_hold(r);
    r->http = NULL;
    http->cancelled = NULL;
    http->writable = NULL;
    return http;
}

static void send_response(struct gateway_request *r, uint16_t status, struct head *head,
                          const struct aws_fault *fault, struct buf *body)
{
    if (r->entry->service->has_checksum) {
        (void)snprintf(head->checksum, sizeof(head->checksum), "%u",
                       crc32_gzip_refl(0, body->data, body->size));
        add(head, "x-amz-crc32", head->checksum);
    }
    metrics_count_response(r, status);
    if (r->is_native) {
        native_respond(detach(r), fault, body);
    } else {
        http_respond(detach(r), status, head->headers, head->count, body);
    }
    buf_release(body);
    gateway_release(r);
}

void gateway_respond(struct gateway_request *r, uint16_t http_status, struct buf *body)
{
    if (http_status < 400 && !gateway_is_authorized(r)) {
        buf_release(body);
        gateway_reject_status(r, STATUS_INTERNAL, NULL);
        return;
    }
    struct head head;
    head_begin(&head, r, r->content_type);
    send_response(r, http_status, &head, NULL, body);
}

void gateway_respond_value(struct gateway_request *r, const struct xml_dialect *dialect,
                           const struct value *output)
{
    const struct body_envelope envelope = {dialect, entry_operation_name(r->entry, r->operation),
                                           r->id};
    struct buf body = {0};
    if (!r->arena.failed && body_encode(r->protocol, &envelope, output, &body) == STATUS_OK) {
        gateway_respond(r, 200, &body);
    } else {
        buf_release(&body);
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
    }
}

void gateway_respond_json(struct gateway_request *r, struct json *json)
{
    if (json->failed || r->arena.failed) {
        gateway_fail(r, STATUS_NO_MEMORY, NULL);
    } else {
        gateway_respond(r, 200, &json->out);
    }
    json_release(json);
}

void respond_to_preflight(struct gateway_request *r)
{
    struct head head;
    head_begin(&head, r, "");
    add_bytes(&head, "Access-Control-Allow-Headers",
              gateway_header(r, "access-control-request-headers"));
    add_bytes(&head, "Access-Control-Allow-Methods",
              gateway_header(r, "access-control-request-method"));
    add(&head, "Access-Control-Max-Age", "172800");
    send_response(r, 200, &head, NULL, &(struct buf){0});
}

void gateway_stream_begin(struct gateway_request *r, const char *content_type)
{
    struct head head;
    CHECK(gateway_is_authorized(r)); /* its data has come from a leader */
    head_begin(&head, r, content_type);
    metrics_count_response(r, 200);
    http_respond_begin(r->http, 200, head.headers, head.count);
}

void gateway_stream_end(struct gateway_request *r, bool aborted)
{
    http_stream_end(detach(r), aborted);
    gateway_release(r);
}

/* ---- errors ---- */

void respond_with_fault(struct gateway_request *r, const struct aws_fault *fault, struct buf *body)
{
    struct head head;
    head_begin(&head, r, r->content_type);
    add(&head, "x-amzn-ErrorType", fault->code);
    send_response(r, fault->http, &head, fault, body);
}

static void log_server_error(const struct gateway_request *r, const struct aws_fault *fault)
{
    const struct gateway_service *service = r->entry->service;
    bool is_known = r->operation < r->entry->operation_count;
    trace(TRACE_WARNING, service->name, "%s: %s: %.*s",
          is_known ? entry_operation_name(r->entry, r->operation) : "request", fault->code,
          PRINT_BYTES(fault->text));
}

/* `error` is what `fault` was made of; NULL for a code of the service's own. */
static void reject(struct gateway_request *r, const struct aws_fault *fault,
                   const struct api_error *error)
{
    const struct gateway_service *service = r->entry->service;
    struct head head;
    struct buf body = {0};
    char query_error[128];
    enum status status = STATUS_OK;
    head_begin(&head, r, r->content_type);
    if (fault->http >= 500) {
        log_server_error(r, fault);
    }
    if (service->encode_error != NULL) {
        CHECK(error != NULL);
        status = service->encode_error(r, error, &body);
        add(&head, "x-amzn-ErrorType", fault->code);
    } else {
        status = aws_fault_encode(r->protocol, service->error_prefix, fault, r->id, &body);
    }
    if (status != STATUS_OK) {
        buf_release(&body); /* the HTTP status alone */
    }
    if (fault->query_code != NULL || gateway_header(r, "x-amzn-query-mode").size > 0) {
        (void)snprintf(query_error, sizeof(query_error), "%s;%s",
                       fault->query_code != NULL ? fault->query_code : fault->code,
                       fault->http >= 500 ? "Receiver" : "Sender");
        add(&head, "x-amzn-query-error", query_error);
    }
    send_response(r, fault->http, &head, fault, &body);
}

void gateway_reject_error(struct gateway_request *r, const struct api_error *error)
{
    struct aws_fault fault = aws_fault_of(r->protocol, error);
    if (r->entry->service->is_query_compatible) {
        const struct aws_fault of_query = aws_fault_of(AWS_QUERY, error);
        fault.query_code = of_query.code;
        fault.http = error->exception == EXCEPTION_ACCESS_DENIED ? 403 : of_query.http;
    }
    reject(r, &fault, error);
}

void gateway_reject_fault(struct gateway_request *r, const struct aws_fault *fault)
{
    reject(r, fault, NULL);
}

void gateway_reject(struct gateway_request *r, enum exception exception, const char *format, ...)
{
    struct api_error error;
    va_list arguments;
    va_start(arguments, format);
    struct bytes text = arena_format_list(&r->arena, format, arguments);
    va_end(arguments);
    status_ignore(api_error_set(&error, &r->arena, exception, "%.*s", PRINT_BYTES(text)),
                  "it is always INVALID");
    gateway_reject_error(r, &error);
}

void gateway_reject_status(struct gateway_request *r, enum status status, const char *text)
{
    if (text != NULL) {
        gateway_reject(r, exception_of_status(status), "%s", text);
        return;
    }
    struct api_error error;
    status_ignore(api_error_of_status(&error, status), "it returns the status that it was given");
    gateway_reject_error(r, &error);
}

void gateway_reject_code(struct gateway_request *r, uint16_t http_status, const char *code,
                         const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    struct bytes text = arena_format_list(&r->arena, format, arguments);
    va_end(arguments);
    reject(r, &(struct aws_fault){.code = code, .text = text, .http = http_status}, NULL);
}

void gateway_reject_mapped(struct gateway_request *r, const struct gateway_error *errors,
                           enum status status, const char *text)
{
    while (errors->status != status && errors->status != STATUS_OK) {
        errors++;
    }
    gateway_reject_code(r, errors->http, errors->code, "%s",
                        text == NULL || *text == '\0' ? status_text(status) : text);
}

void gateway_fail(struct gateway_request *r, enum status status, const char *text)
{
    const struct gateway_service *service = r->entry->service;
    (service->reject_status != NULL ? service->reject_status : gateway_reject_status)(r, status,
                                                                                      text);
}
