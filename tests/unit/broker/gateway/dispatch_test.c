/* The life of a request is the same for every service. */
#include <stdio.h>

#include "proto/schema/service.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/broker/gateway/rig.h"

/* A request for each service that is answered without another process. */
static const struct rig_request kinesis = {.service = "kinesis",
                                           .content_type = JSON,
                                           .target = "Kinesis_20131202.ListStreams",
                                           .body = "{}"};
static const struct rig_request firehose = {.service = "firehose",
                                            .content_type = JSON,
                                            .target = "Firehose_20150804.PutRecord",
                                            .body = "{}"};
static const struct rig_request dynamodb = {.service = "dynamodb",
                                            .content_type = "application/x-amz-json-1.0",
                                            .target = "DynamoDB_20120810.GetItem",
                                            .body = "{}"};
static const struct rig_request cloudwatch = {
    .service = "monitoring",
    .content_type = FORM,
    .target = "none",
    .body =
        "Namespace=a&MetricData.member.1.MetricName=b&MetricData.member.1.Value=1&Action=PutMetricData"};
static const struct rig_request *const verified_here[] = {&kinesis, &firehose, &dynamodb,
                                                          &cloudwatch};
enum { VERIFIED_HERE = sizeof(verified_here) / sizeof(*verified_here) };

static const struct rig_request sts = {.service = "sts",
                                       .content_type = FORM,
                                       .target = "none",
                                       .body = "Action=GetCallerIdentity&Version=2011-06-15"};
static const struct rig_request iam = {.service = "iam",
                                       .content_type = FORM,
                                       .target = "none",
                                       .body = "Action=ListUsers"};
static const struct rig_request kms = {.service = "kms",
                                       .content_type = JSON,
                                       .target = "TrentService.ListKeys",
                                       .body = "{}"};

static void reply_as_controller(uint32_t status)
{
    char joe[] = "joe";
    Weir__ServiceAnswer answer = WEIR__SERVICE_ANSWER__INIT;
    answer.status = status;
    answer.body = (ProtobufCBinaryData){.data = (uint8_t *)joe, .len = 3};
    answer.principal = joe;
    rig_reply(STATUS_OK, "", &answer.base);
}

static void assert_body_has(const char *text)
{
    if (strstr(rig.body, text) == NULL) {
        fail_msg("no '%s' in %u %s", text, rig.status, rig.body);
    }
}

TEST_IN(rig_setup, rig_teardown, the_scope_of_the_signature_names_the_service)
{
    struct rig_request request = cloudwatch;
    rig_send(&request);
    assert_int_equal(rig.status, 200);
    assert_string_equal(rig.principal, "joe");
    assert_string_equal(rig.content_type, "text/xml");
    assert_body_has("<PutMetricDataResponse");
    request = kinesis;
    rig_send(&request);
    assert_int_equal(rig.status, 200);
    assert_string_equal(rig.content_type, JSON);
    assert_body_has("StreamNames");
}

TEST_IN(rig_setup, rig_teardown, kinesis_rejects_what_names_no_service_of_ours)
{
    struct rig_request request = kinesis;
    request.service = "s3";
    rig_send(&request);
    assert_int_equal(rig.status, 400);
    assert_body_has("'kinesis'");
    request = kinesis;
    (void)snprintf(request.authorization, sizeof(request.authorization), "Basic YTpi");
    rig_send(&request);
    assert_int_equal(rig.status, 400);
    assert_body_has("IncompleteSignatureException");
}

TEST_IN(rig_setup, rig_teardown, json_that_curl_calls_a_form_reaches_its_operation)
{
    struct rig_request request = dynamodb;
    request.content_type = FORM;
    request.target = "DynamoDB_20120810.ListTables";
    rig_send(&request);
    assert_int_equal(rig.method, RPC_TABLE_READ);
    gateway_close(rig.gateway);
    rig_reply(STATUS_CLOSING, "", NULL);
}

TEST_IN(rig_setup, rig_teardown, errors_name_an_unknown_content_type_or_operation)
{
    struct rig_request request = firehose;
    request.content_type = "application/json";
    rig_send(&request);
    assert_body_has("Content-Type");
    request = firehose;
    request.target = "Firehose_20150804.MadeUp";
    rig_send(&request);
    assert_body_has("no operation 'MadeUp'");
}

TEST_IN(rig_setup, rig_teardown, a_forged_request_never_reaches_its_service)
{
    for (size_t i = 0; i < VERIFIED_HERE; i++) {
        struct rig_request request = *verified_here[i];
        request.signed_body = "another body";
        rig_send(&request);
        assert_int_equal(rig.status, verified_here[i] == &cloudwatch ? 403 : 400);
        assert_body_has(verified_here[i] == &cloudwatch ? "<Code>SignatureDoesNotMatch"
                        : verified_here[i] == &dynamodb
                            ? "\"com.amazonaws.dynamodb.v20120810#InvalidSignatureException\""
                            : "\"InvalidSignatureException\"");
        assert_string_equal(rig.principal, "");
    }
}

TEST_IN(rig_setup, rig_teardown, a_new_key_is_waited_for)
{
    for (size_t i = 0; i < VERIFIED_HERE; i++) {
        struct rig_request request = *verified_here[i];
        rig.has_keys = false;
        rig.principal[0] = '\0';
        rig_send(&request);
        assert_int_equal(rig.status, 0);
        assert_int_equal(rig.asked_for_keys, i + 1);
        rig.has_keys = true;
        rig_advance(VERIFY_WAIT_MS);
        assert_int_not_equal(rig.status, 0);
        assert_string_equal(rig.principal, "joe");
    }
}

TEST_IN(rig_setup, rig_teardown, a_request_that_waits_gets_a_response_at_the_close)
{
    struct rig_request request = firehose;
    rig.knows_metadata = false;
    rig_send(&request);
    assert_int_equal(rig.status, 0);
    gateway_close(rig.gateway);
    assert_int_equal(rig.status, 503);
}

TEST_IN(rig_setup, rig_teardown, too_many_connections_is_an_error_that_sdks_retry)
{
    rig.has_too_many_connections = true;
    for (size_t i = 0; i < VERIFIED_HERE; i++) {
        struct rig_request request = *verified_here[i];
        rig_send(&request);
        assert_int_equal(rig.status, 503);
        assert_body_has("ServiceUnavailable");
        assert_body_has("too many connections");
    }
}

TEST_IN(rig_setup, rig_teardown, requests_about_identities_travel_whole_to_the_controllers)
{
    struct rig_request request = sts;
    rig.has_keys = false; /* none are needed here */
    rig_send(&request);
    assert_string_equal(rig.forwarded, "POST / Action=GetCallerIdentity&Version=2011-06-15");
    reply_as_controller(403);
    assert_int_equal(rig.status, 403);
    assert_string_equal(rig.body, "joe");
    assert_string_equal(rig.content_type, "text/xml");
}

TEST_IN(rig_setup, rig_teardown, a_call_to_the_controllers_is_repeated_until_one_is_active)
{
    struct rig_request request = sts;
    rig_send(&request);
    rig_reply(STATUS_NOT_ACTIVE, "", NULL);
    assert_int_equal(rig.status, 0);
    rig_advance(100);
    assert_int_equal(rig.calls, 2);
    reply_as_controller(200);
    assert_int_equal(rig.status, 200);
}

TEST_IN(rig_setup, rig_teardown, busy_controllers_are_not_called_unreachable)
{
    struct rig_request request = iam;
    rig_send(&request);
    while (rig.status == 0) {
        rig_reply(STATUS_BUSY, "", NULL);
        rig_advance(100);
    }
    assert_int_equal(rig.status, 503);
    assert_body_has("The controllers are busy");
}

TEST_IN(rig_setup, rig_teardown, without_controllers_the_error_is_one_that_sdks_retry)
{
    struct rig_request request = sts;
    rig.has_controller = false;
    rig_send(&request);
    rig_advance(GATEWAY_REQUEST_MS / 2);
    assert_int_equal(rig.status, 0);
    rig_advance(GATEWAY_REQUEST_MS / 2);
    assert_int_equal(rig.status, 503);
    assert_body_has("<Code>ServiceUnavailable</Code>");
    rig_send(&request);
    gateway_close(rig.gateway);
    assert_int_equal(rig.status, 503);
}

TEST_IN(rig_setup, rig_teardown, every_service_counts_its_requests_by_operation_and_status)
{
    static const char *const expected[] = {
        "weir_kinesis_requests_total{operation=\"ListStreams\",code=\"2xx\"} 1\n",
        "weir_firehose_requests_total{operation=\"PutRecord\",code=\"4xx\"} 1\n",
        "weir_dynamodb_requests_total{operation=\"GetItem\",code=\"4xx\"} 1\n",
        "weir_cloudwatch_requests_total{operation=\"PutMetricData\",code=\"2xx\"} 1\n",
        "weir_sts_requests_total{operation=\"GetCallerIdentity\",code=\"5xx\"} 1\n",
        "weir_iam_requests_total{operation=\"ListUsers\",code=\"5xx\"} 1\n",
        "weir_kms_requests_total{operation=\"ListKeys\",code=\"5xx\"} 1\n",
        "weir_firehose_requests_total{operation=\"unknown\",code=\"4xx\"} 1\n",
        "weir_firehose_request_seconds_count{operation=\"PutRecord\"} 1\n"};
    struct rig_request made_up = firehose;
    made_up.target = "Firehose_20150804.MadeUp";
    const struct rig_request *const all[] = {&kinesis, &firehose, &dynamodb, &cloudwatch,
                                             &sts,     &iam,      &kms,      &made_up};
    for (size_t i = 0; i < sizeof(all) / sizeof(*all); i++) {
        struct rig_request request = *all[i];
        rig_send(&request);
        if (rig.call != NULL) {
            reply_as_controller(500);
        }
    }
    struct metrics page = {0};
    gateway_write_metrics(rig.gateway, &page);
    assert_int_equal(buf_append(&page.out, "", 1), STATUS_OK);
    for (size_t i = 0; i < sizeof(expected) / sizeof(*expected); i++) {
        if (strstr((const char *)page.out.data, expected[i]) == NULL) {
            fail_msg("the page lacks %s", expected[i]);
        }
    }
    assert_null(strstr((const char *)page.out.data, "MadeUp"));
    metrics_release(&page);
}

TEST_IN(rig_setup, rig_teardown, without_neighbours_only_the_four_that_its_help_names_are_off)
{
    const struct rig_request *const off[] = {&dynamodb, &cloudwatch, &sts, &iam};
    rig.options.neighbours = false;
    rig_reopen();
    for (size_t i = 0; i < sizeof(off) / sizeof(*off); i++) {
        struct rig_request request = *off[i];
        rig_send(&request);
        assert_int_equal(rig.status, 400);
        assert_body_has("neighbours = false");
    }
    assert_int_equal(rig.calls, 0);
    struct rig_request request = firehose;
    rig_send(&request);
    assert_body_has("ValidationException");
    request = kms;
    rig_send(&request);
    reply_as_controller(200);
    assert_int_equal(rig.status, 200);
}
