/* From a request to its operation. Faults are reported in the order in which AWS finds them. */
#include <stdio.h>

#include "broker/gateway/kinesis/internal.h"
#include "lib/aws/put_records_json.h"
#include "lib/aws/validate.h"

static bool is(struct bytes text, const char *other)
{
    return bytes_equal(text, bytes_of_string(other));
}

/* ---- before the signature ---- */

/* False: answered. */
static bool choose_encoding(struct gateway_request *r)
{
    struct bytes type = gateway_header(r, "content-type");
    enum api_encoding encoding = API_JSON;
    if (api_encoding_of(type, &encoding)) {
        r->protocol = encoding == API_CBOR ? AWS_CBOR : AWS_JSON_1_1;
        r->content_type = api_content_type(encoding);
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

bool kinesis_on_head(struct gateway_request *r)
{
    if (!is(r->http->method, "POST")) {
        answer_plain(r, 403, "application/xml",
                     "<AccessDeniedException>\n  <Message>Unable to determine service/operation "
                     "name to be authorized</Message>\n</AccessDeniedException>\n");
        return false;
    }
    if (!choose_encoding(r)) {
        return false;
    }
    r->operation = api_operation_find(gateway_header(r, "x-amz-target"));
    if (r->operation < API_OPERATIONS) {
        return true;
    }
    gateway_reject_error(r, &(struct api_error){.exception = EXCEPTION_UNKNOWN_OPERATION});
    return false;
}

/* ---- after it ---- */

/* The stream that a call counts for, as far as its input says it. */
static struct bytes counted_stream(const struct gateway_request *r)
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

bool kinesis_is_within_rate(struct gateway_request *r)
{
    if (kinesis_of(r)->calls.operation[r->operation].rate == 0) {
        return true; /* puts and reads take no lock */
    }
    struct bytes stream = counted_stream(r);
    if (kinesis_allows_call(kinesis_of(r), r->operation, stream)) {
        return true;
    }
    if (api_operations[r->operation].per == API_PER_STREAM) {
        gateway_reject(r, EXCEPTION_LIMIT_EXCEEDED,
                       "Rate exceeded for stream %.*s under account %s. "
                       "The brokers' limit-operations raises it.",
                       PRINT_BYTES(stream), gateway_account(r->gateway));
    } else {
        gateway_reject(r, EXCEPTION_LIMIT_EXCEEDED,
                       "Rate exceeded for account %s. The brokers' limit-operations raises it.",
                       gateway_account(r->gateway));
    }
    return false;
}

/* Operations on a stream or queue are authorized when they have looked it up (stream.c, queues.c),
 * because AWS checks some of their arguments first. */
bool kinesis_find(struct gateway_request *r)
{
    return api_operations[r->operation].resource != API_RESOURCE_ACCOUNT ||
           gateway_authorize(r, ACCESS_OWN, gateway_resource(r, access_kind(r->rule), "*", NULL));
}

/* Only streams that spread their records take them without partition keys. */
static bool needs_partition_keys(const struct gateway_request *r)
{
    char name[STREAM_NAME_MAX + 1];
    (void)snprintf(name, sizeof(name), "%.*s", PRINT_BYTES(counted_stream(r)));
    const struct route_stream *stream = route_stream_by_name(r->options->route, name);
    return stream == NULL || !stream->attributes->spread;
}

enum status kinesis_decode(struct gateway_request *r, const struct shape *shape,
                           struct api_error *error)
{
    if (r->operation == API_PutRecords && request_encoding(r) == API_JSON) {
        r->input = put_records_json_decode(r->http->body, &r->arena);
        if (r->input != NULL) {
            return STATUS_OK;
        }
    }
    enum status status =
        api_decode(shape, request_encoding(r), r->http->body, &r->arena, &r->input, error);
    if (status != STATUS_OK) {
        return status;
    }
    status = validate(shape, r->input, &r->arena, error);
    if (status == STATUS_INVALID && needs_partition_keys(r)) {
        /* Missing keys are listed with the other faults. Alone, they are left to the operation,
         * which may have to fetch the stream first. */
        status = validate_requiring(shape, r->input, "PartitionKey", &r->arena, error);
    }
    return status;
}
