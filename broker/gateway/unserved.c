/* Requests for AWS services that Weir lacks. Each gets an error in the form that its client reads. */
#include <ctype.h>

#include "broker/gateway/dev.h"
#include "broker/gateway/private.h"
#include "lib/aws/xml.h"

enum { SERVICE_NAME_MAX = 64 };

struct bytes service_called(const struct gateway_request *r, struct bytes scope)
{
    struct bytes target = gateway_header(r, "x-amz-target");
    if (starts_with(target, "DynamoDBStreams_")) { /* it signs as DynamoDB */
        return bytes_of_string("dynamodbstreams");
    }
    /* Kinesis explains a wrong scope itself, as at AWS. */
    return starts_with(target, "Kinesis_") && entry_find(r->gateway, scope) == NULL
               ? bytes_of_string("kinesis")
               : scope;
}

/* S3 has the element Error alone, and EC2 has it within two others. */
static enum status encode_xml(const struct aws_fault *fault, bool is_ec2, struct buf *out)
{
    struct xml xml = xml_writer(out);
    if (is_ec2) {
        xml_begin(&xml, "Response");
        xml_begin(&xml, "Errors");
    }
    xml_begin(&xml, "Error");
    xml_string(&xml, "Code", fault->code);
    xml_text(&xml, "Message", fault->text);
    for (int open = is_ec2 ? 3 : 1; open > 0; open--) {
        xml_end(&xml);
    }
    return xml_finish(&xml);
}

void reject_for_any_client(struct gateway_request *r, uint16_t http_status, const char *code,
                           struct bytes text)
{
    const struct aws_fault fault = {.code = code, .text = text, .http = http_status};
    struct bytes scope = sigv4_service(gateway_header(r, "authorization"));
    bool is_known = aws_protocol_of(gateway_header(r, "smithy-protocol"),
                                    gateway_header(r, "content-type"), &r->protocol);
    bool is_ec2 = bytes_equal(scope, bytes_of_string("ec2"));
    bool is_s3 = bytes_equal(scope, bytes_of_string("s3")) || (scope.size == 0 && !is_known);
    if (is_s3 || is_ec2 || bytes_equal(scope, bytes_of_string("route53")) ||
        bytes_equal(scope, bytes_of_string("cloudfront"))) {
        r->protocol = AWS_QUERY;
    } else if (!is_known) {
        r->protocol = AWS_JSON_1_1;
    }
    r->content_type = aws_protocol_type(r->protocol);
    struct buf body = {0};
    status_ignore(is_s3 || is_ec2 ? encode_xml(&fault, is_ec2, &body)
                                  : aws_fault_encode(r->protocol, NULL, &fault, r->id, &body),
                  "the HTTP status goes alone then");
    respond_with_fault(r, &fault, &body);
}

void reject_unserved(struct gateway_request *r, struct bytes service)
{
    struct bytes text = service.size > 0 ? service : gateway_header(r, "x-amz-target");
    struct bytes name = bytes_of(text.data, 0);
    while (name.size < text.size && name.size < SERVICE_NAME_MAX &&
           (isalnum(text.data[name.size]) || text.data[name.size] == '-')) {
        name.size++;
    }
    const char *advice = gateway_is_dev(r->gateway)
                             ? "`weir dev --forward URL` passes such calls to another server."
                             : "Give that service another endpoint.";
    reject_for_any_client(
        r, 400, "UnknownOperationException",
        name.size > 0
            ? arena_format(&r->arena, "Weir does not serve the AWS service '%.*s'. %s",
                           PRINT_BYTES(name), advice)
            : arena_format(&r->arena, "The request is for none of Weir's services. %s", advice));
}
