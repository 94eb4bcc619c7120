#include "tests/bench/head_paths.h"

#include <stdio.h>

#include "base/check.h"
#include "lib/aws/sigv4.h"
#include "lib/aws/sigv4_sign.h"
#include "lib/http/http1.h"

#define NOW_MS UINT64_C(1700000000000)
#define SECRET "secret"

enum { HEAD_BYTES = 2048, HEAD_FIELDS = 16 };

static const struct sigv4_sign_header signed_fields[] = {
    {"content-type", "application/x-amz-json-1.1"},
    {"host", "kinesis.example.com:9443"},
    {"x-amz-target", "Kinesis_20131202.PutRecord"}};

static struct bytes make_head(char out[HEAD_BYTES])
{
    const struct sigv4_signing signing = {.method = "POST",
                                          .path = "/",
                                          .query = "",
                                          .region = "us-east-1",
                                          .service = "kinesis",
                                          .access_key = "WEIR0123456789ABCDEF",
                                          .secret = SECRET,
                                          .now_ms = NOW_MS,
                                          .headers = signed_fields,
                                          .header_count = 3};
    struct sigv4_signed made;
    CHECK(sigv4_sign(&signing, &made) == STATUS_OK);
    (void)snprintf(
        out, HEAD_BYTES,
        "POST / HTTP/1.1\r\nHost: %s\r\nAccept-Encoding: identity\r\nX-Amz-Target: %s\r\n"
        "Content-Type: %s\r\nUser-Agent: Boto3/1.35.0 md/Botocore#1.35.0 ua/2.0 os/linux "
        "md/arch#x86_64 lang/python#3.11.2 cfg/retry-mode#legacy Botocore/1.35.0\r\n"
        "X-Amz-Date: %s\r\nX-Amz-Content-SHA256: %s\r\nAuthorization: %s\r\n"
        "amz-sdk-invocation-id: 5f0c3b1e-7a42-4d19-9c65-0e8b2d7f4a31\r\n"
        "amz-sdk-request: attempt=1\r\nContent-Length: 0\r\n\r\n",
        signed_fields[1].value, signed_fields[2].value, signed_fields[0].value, made.date,
        made.body_hash, made.authorization);
    return bytes_of_string(out);
}

static enum sigv4_key give_key(const char *access_key, const char *date, struct bytes token,
                               uint8_t key[SIGV4_KEY_BYTES], char principal[SIGV4_PRINCIPAL_BYTES],
                               void *data)
{
    (void)access_key;
    (void)date;
    (void)token;
    memcpy(key, data, SIGV4_KEY_BYTES);
    principal[0] = '\0';
    return SIGV4_KEY_FOUND;
}

static void verify_head(const struct http1_head *head, const struct sigv4_rules *rules)
{
    struct sigv4_header headers[HEAD_FIELDS];
    for (uint32_t i = 0; i < head->header_count; i++) {
        headers[i] = (struct sigv4_header){head->headers[i].name, head->headers[i].value};
    }
    const struct sigv4_request request = {.method = head->method,
                                          .path = head->target,
                                          .headers = headers,
                                          .header_count = head->header_count};
    struct arena arena = {0};
    struct sigv4_result result;
    struct api_error error;
    CHECK(sigv4_verify(&request, rules, &arena, &result, &error) == STATUS_OK);
    arena_release(&arena);
}

void exchange_heads(unsigned times)
{
    char text[HEAD_BYTES], date[SIGV4_DATE_BYTES], id[97] = "";
    uint8_t key[SIGV4_KEY_BYTES];
    const struct bytes head = make_head(text);
    const struct http_limits limits = {
        .request_line_max = HEAD_BYTES, .head_max = HEAD_BYTES, .headers_max = HEAD_FIELDS};
    const struct sigv4_rules rules = {.region = "us-east-1",
                                      .service = "kinesis",
                                      .now_ms = NOW_MS,
                                      .lookup = give_key,
                                      .data = key};
    sigv4_date(NOW_MS, date);
    CHECK(signing_key_derive(bytes_of_string(SECRET), date, rules.region, rules.service, key) ==
          STATUS_OK);
    memset(id, 'a', sizeof(id) - 1);
    const struct http_header response[] = {
        {bytes_of_string("x-amzn-RequestId"), bytes_of(id, 36)},
        {bytes_of_string("x-amz-id-2"), bytes_of_string(id)},
        {bytes_of_string("Content-Type"), bytes_of_string(signed_fields[0].value)}};
    struct http1 reader;
    http1_init(&reader, &limits);
    for (unsigned i = 0; i < times; i++) {
        struct bytes in = head;
        struct buf out = {0};
        CHECK(http1_next(&reader, &in) == HTTP1_HEAD);
        verify_head(&reader.head, &rules);
        CHECK(http1_next(&reader, &in) == HTTP1_END);
        CHECK(http1_head_write(&out, 200, "Tue, 14 Nov 2023 22:13:20 GMT", response, 3) ==
              STATUS_OK);
        buf_release(&out);
    }
    http1_release(&reader);
}
