/* From an HTTP request to an operation: who asks is known before anything that they sent is read.
 */
#include <stdlib.h>

#include "base/check.h"
#include "broker/gateway/kinesis/internal.h"

static struct bytes header(const struct request *r, const char *name)
{
    const struct http_header *found = http_header_find(r->http, name, NULL);
    return found == NULL ? (struct bytes){0} : found->value;
}

static bool is(struct bytes text, const char *other)
{
    return bytes_equal(text, bytes_of_string(other));
}

/* ---- requests of browsers ---- */

static void answer_preflight(struct request *r)
{
    struct http_header headers[ANSWER_HEADERS_MAX];
    struct bytes asked = header(r, "access-control-request-headers");
    struct bytes method = header(r, "access-control-request-method");
    uint32_t count = answer_headers(r, NULL, headers);
    const struct http_header more[] = {
        {bytes_of_string("Access-Control-Allow-Headers"), asked},
        {bytes_of_string("Access-Control-Allow-Methods"), method},
        {bytes_of_string("Access-Control-Max-Age"), bytes_of_string("172800")}};
    for (uint32_t i = 0; i < 3 && count < ANSWER_HEADERS_MAX; i++) {
        if (more[i].value.size > 0) {
            headers[count++] = more[i];
        }
    }
    struct buf none = {0};
    struct http_request *http = r->http;
    r->http = NULL;
    http_respond(http, 200, headers, count, &none);
    request_settle(r);
}

/* ---- signatures ---- */

NODISCARD static enum status check_signature(struct request *r)
{
    const struct verify_rules rules = {.service = SIGNING_KINESIS, .region = kinesis_region(r->k)};
    return verify_request(&r->k->options.signatures, &rules, r->http, &r->arena, r->body_hash,
                          &r->caller, &r->error);
}

/* ---- the order of AWS ---- */

/* False: answered. */
static bool choose_encoding(struct request *r)
{
    struct bytes type = header(r, "content-type");
    if (api_encoding_of(type, &r->encoding)) {
        return true;
    }
    if (type.size >= 16 && is(bytes_of(type.data, 16), "application/json")) {
        answer_plain(r, 400, "application/json",
                     "{\"Output\":{\"__type\":\"com.amazon.coral.service#"
                     "UnknownOperationException\"},\"Version\":\"1.0\"}");
    } else {
        answer_plain(r, 404, "application/xml", "<UnknownOperationException/>\n");
    }
    return false;
}

/* False: answered. */
static bool enter(struct request *r)
{
    if (is(r->http->method, "OPTIONS")) {
        answer_preflight(r);
        return false;
    }
    if (!is(r->http->method, "POST")) {
        answer_plain(r, 403, "application/xml",
                     "<AccessDeniedException>\n  <Message>Unable to determine service/operation "
                     "name to be authorized</Message>\n</AccessDeniedException>\n");
        return false;
    }
    if (!choose_encoding(r)) {
        return false;
    }
    r->operation = api_operation_find(header(r, "x-amz-target"));
    if (r->operation < API_OPERATIONS) {
        return true;
    }
    const struct api_absent *absent = api_absent_find(header(r, "x-amz-target"));
    if (absent != NULL) {
        answer_refuse(r, EXCEPTION_UNKNOWN_OPERATION,
                      "%s is not served here: streams of Weir have no %s.", absent->name,
                      absent->things);
    } else {
        r->error = (struct api_error){.exception = EXCEPTION_UNKNOWN_OPERATION};
        answer_error(r);
    }
    return false;
}

/* False: answered. */
static bool may_run(struct request *r)
{
    enum status status = http_request_verified(r->http, r->caller.principal);
    if (status == STATUS_BUSY) {
        /* Not LimitExceededException: SDKs do not send a put or a read again for that. */
        answer_refuse(r, EXCEPTION_SERVICE_UNAVAILABLE,
                      "User %s has too many connections to this broker.", r->caller.principal);
        return false;
    }
    if (status != STATUS_OK) {
        answer_status(r, status, NULL);
        return false;
    }
    return true;
}

/* The stream that a call counts for, as far as its input says it. */
static struct bytes counted_stream(const struct request *r)
{
    static const char *const members[] = {"StreamName", "StreamId", "NextToken"};
    struct arn arn;
    struct bytes text = value_bytes(r->input, "StreamARN");
    text = text.size > 0 ? text : value_bytes(r->input, "ConsumerARN");
    if (arn_parse(text, &arn)) {
        return arn.stream;
    }
    for (size_t i = 0; text.size == 0 && i < sizeof(members) / sizeof(members[0]); i++) {
        text = value_bytes(r->input, members[i]);
    }
    return text;
}

/* False: answered. */
static bool is_within_rate(struct request *r)
{
    struct bytes stream = counted_stream(r);
    if (calls_allow(&r->k->calls, r->operation, stream, request_now_ms(r))) {
        return true;
    }
    if (api_operations[r->operation].per == API_PER_STREAM) {
        answer_refuse(r, EXCEPTION_LIMIT_EXCEEDED,
                      "Rate exceeded for stream %.*s under account %s.", PRINT_BYTES(stream),
                      kinesis_account(r->k));
    } else {
        answer_refuse(r, EXCEPTION_LIMIT_EXCEEDED, "Rate exceeded for account %s.",
                      kinesis_account(r->k));
    }
    return false;
}

/* What is about no stream is judged here, all else where its stream is known. False: answered. */
static bool may_call(struct request *r)
{
    return api_operations[r->operation].resource != API_RESOURCE_ACCOUNT ||
           request_may(r, api_operations[r->operation].action, "*", NULL, NULL);
}

static void run(struct request *r)
{
    if (!may_run(r)) {
        return;
    }
    if (api_parse(api_operations[r->operation].input, r->encoding, r->http->body, &r->arena,
                  &r->input, &r->error) != STATUS_OK) {
        answer_error(r);
    } else if (may_call(r) && is_within_rate(r)) {
        request_run(r);
    }
}

/* False: it waits, or is answered. */
static bool image_is_there(struct request *r, void (*next)(struct request *r))
{
    const struct verify_source *source = &r->k->options.signatures;
    if (source->knows_metadata(source->context)) {
        return true;
    }
    if (verify_may_wait(&r->patience)) {
        request_wait(r, UINT64_MAX, VERIFY_WAIT_MS, next);
    } else {
        answer_refuse(r, EXCEPTION_SERVICE_UNAVAILABLE,
                      "This broker does not know the cluster's metadata yet.");
    }
    return false;
}

static void verify(struct request *r)
{
    if (!image_is_there(r, verify)) {
        return;
    }
    if (check_signature(r) == STATUS_OK) {
        run(r);
    } else if (verify_key_may_come(&r->patience, &r->k->options.signatures, &r->error)) {
        request_wait(r, UINT64_MAX, VERIFY_WAIT_MS, verify);
    } else {
        answer_error(r);
    }
}

void door_requested(struct http_request *http, void *data)
{
    struct kinesis *k = data;
    if (k->options.services != NULL && services_take(k->options.services, http)) {
        return;
    }
    struct request *r = calloc(1, sizeof(*r));
    if (r == NULL) {
        struct buf none = {0};
        http_respond(http, 503, NULL, 0, &none);
        return;
    }
    r->k = k;
    r->http = http;
    r->operation = API_OPERATIONS;
    r->arena.limit = ARENA_REQUEST_LIMIT;
    r->came_us = net_clock_us();
    r->deadline_ms = net_now_ms(k->options.loop) + REQUEST_MS;
    list_init(&r->waiting);
    list_push(&k->requests, &r->node);
    request_id_make(r->id);
    r->running++; /* until this returns: whoever answers must not take it away */
    if (k->closing) {
        answer_status(r, STATUS_CLOSING, NULL);
    } else if (enter(r)) {
        verify(r);
    }
    r->running--;
    request_settle(r);
}
