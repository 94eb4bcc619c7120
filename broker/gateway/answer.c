/* What goes back, in the form in which it was asked. */
#include <stdio.h>

#include <zlib.h>

#include "base/trace.h"
#include "broker/gateway/private.h"

enum { HEADERS_MAX = 8 };

static void add(struct http_header *headers, uint32_t *count, const char *name, const char *value)
{
    headers[(*count)++] =
        (struct http_header){.name = bytes_of_string(name), .value = bytes_of_string(value)};
}

static void respond(struct service_request *r, uint16_t status, const char *query_error,
                    struct buf *body)
{
    struct http_header headers[HEADERS_MAX];
    char checksum[16];
    uint32_t count = 0;
    add(headers, &count, "x-amzn-RequestId", r->id);
    add(headers, &count, "Content-Type", aws_protocol_type(r->protocol));
    if (r->protocol == AWS_CBOR) {
        add(headers, &count, "smithy-protocol", "rpc-v2-cbor");
    }
    if (query_error != NULL) {
        add(headers, &count, "x-amzn-query-error", query_error);
    }
    if (r->service != NULL && r->service->has_checksum) {
        (void)snprintf(checksum, sizeof(checksum), "%lu",
                       crc32(0, body->data, (unsigned)body->size));
        add(headers, &count, "x-amz-crc32", checksum);
    }
    struct http_request *http = r->http;
    r->http = NULL;
    http->cancelled = NULL;
    service_hold(r); /* its headers are read */
    http_respond(http, status, headers, count, body);
    buf_release(body);
    service_release(r);
}

void service_answer(struct service_request *r, uint16_t http_status, struct buf *body)
{
    respond(r, http_status, NULL, body);
}

static void refuse(struct service_request *r, const struct aws_fault *fault)
{
    struct buf body = {0};
    char query_error[128];
    bool wants_query = service_header(r, "x-amzn-query-mode").size > 0;
    (void)snprintf(query_error, sizeof(query_error), "%s;%s", fault->code,
                   fault->http >= 500 ? "Receiver" : "Sender");
    if (fault->http >= 500) {
        trace(TRACE_WARNING, "services", "%s: %s: %.*s",
              r->service == NULL ? "request" : r->service->name, fault->code,
              PRINT_BYTES(fault->text));
    }
    if (aws_fault_encode(r->protocol, r->service == NULL ? NULL : r->service->shape_prefix, fault,
                         r->id, &body) != STATUS_OK) {
        buf_release(&body); /* the status alone */
    }
    respond(r, fault->http, wants_query ? query_error : NULL, &body);
}

void service_refuse(struct service_request *r, uint16_t http_status, const char *code,
                    const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    struct bytes text = arena_format_list(&r->arena, format, arguments);
    va_end(arguments);
    refuse(r, &(struct aws_fault){.code = code, .text = text, .http = http_status});
}

void service_refuse_error(struct service_request *r, const struct api_error *error)
{
    const struct aws_fault fault = aws_fault_of(r->protocol, error);
    refuse(r, &fault);
}

void service_refuse_status(struct service_request *r, enum status status)
{
    struct api_error error;
    status_ignore(api_error_of_status(&error, status), "it is what we were given");
    service_refuse_error(r, &error);
}
