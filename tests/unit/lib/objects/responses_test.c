/* What the client makes of an S3 store's responses. Nothing is sent: exchange_run() is the test's. */
#include <stdio.h>

#include "lib/objects/exchange.h"
#include "lib/objects/s3.h"
#include "tests/support/test.h"

static const struct target store = {.type = TARGET_S3,
                                    .url = "http://store.invalid",
                                    .region = "us-east-1",
                                    .access_key = "key"};
static const struct object object = {.bucket = "b", .key = {(const uint8_t *)"k", 1}};
static long response_code;
static const char *response;
static char listed[256], requested[256];
static struct s3_cursor cursor;
static struct error why;

enum status fake_run(CURL *curl, const struct target *target, struct exchange *x,
                     struct error *error) __asm__("__wrap_exchange_run");
enum status fake_run(CURL *curl, const struct target *target, struct exchange *x,
                     struct error *error)
{
    (void)curl, (void)target, (void)error;
    (void)snprintf(requested, sizeof(requested), "%s", x->url);
    x->code = response_code;
    x->answer.size = 0;
    return buf_append(&x->answer, response, strlen(response));
}

static void respond(long code, const char *body)
{
    response_code = code;
    response = body;
}

static enum status on_key(void *context, const char *key, uint64_t bytes)
{
    size_t used = strlen(listed);
    (void)context;
    (void)snprintf(listed + used, sizeof(listed) - used, "%s=%u;", key, (unsigned)bytes);
    return STATUS_OK;
}

static enum status list(bool only_folders, const char *body)
{
    const struct objects_listing listing = {
        .bucket = "b", .prefix = "p/", .only_folders = only_folders, .visit = on_key};
    listed[0] = '\0';
    respond(200, body);
    return s3_list(NULL, &store, &listing, &cursor, &why);
}

TEST(keys_are_decoded_and_have_their_own_sizes)
{
    assert_int_equal(list(false, "\n<?xml version='1.0'?><ListBucketResult xmlns='x'>"
                                 "<Contents><Key>p/o&#39;&#xE9;&amp;&#9;</Key></Contents>"
                                 "<Contents><Size>7</Size><Key><![CDATA[p/<b>]]></Key></Contents>"
                                 "<NextContinuationToken>a&#43;b</NextContinuationToken>"
                                 "</ListBucketResult>"),
                     STATUS_OK);
    assert_string_equal(listed, "p/o'\xc3\xa9&\t=0;p/<b>=7;");
    assert_string_equal(cursor.token, "a%2Bb");
    assert_int_equal(list(true, "<s:ListBucketResult xmlns:s='x'><s:Prefix>p%2F</s:Prefix>"
                                "<s:CommonPrefixes><s:Prefix>p/a/</s:Prefix></s:CommonPrefixes>"
                                "</s:ListBucketResult>"),
                     STATUS_OK);
    assert_string_equal(listed, "p/a/=0;");
    assert_string_equal(cursor.token, "");
}

TEST(keys_are_unescaped_only_if_the_store_has_escaped_them)
{
    assert_int_equal(list(false, "<ListBucketResult><Contents><Key>p/%01+%2B</Key></Contents>"
                                 "<EncodingType>url</EncodingType></ListBucketResult>"),
                     STATUS_OK);
    assert_string_equal(listed, "p/\x01 +=0;");
    assert_int_equal(list(false, "<ListBucketResult><Contents><Key>p/%01+</Key></Contents>"
                                 "<Contents><Key>p%2Fa</Key></Contents></ListBucketResult>"),
                     STATUS_OK);
    assert_string_equal(listed, "p/%01+=0;p/a=0;");
}

TEST(an_incomplete_listing_is_a_failure)
{
    static const char *const bodies[] = {
        "",
        "<ListBucketResult><Contents><Key>p%2</Key></Contents></ListBucketResult>",
        "<html>ListBucket</html>",
        "<ListBucketResult><Contents><Key>p/a</Key></Contents>",
        "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>",
        "<!DOCTYPE a [<!ENTITY b 'c'>]><ListBucketResult/>",
        "<ListBucketResult><a><a><a><a><a><a><a><a><a><a><a><a><a><a><a><a/>"};
    for (size_t i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++) {
        assert_int_equal(list(false, bodies[i]), STATUS_UNAVAILABLE);
        assert_string_equal(listed, "");
    }
}

TEST(an_error_with_the_status_200_fails_a_put_but_can_be_an_object)
{
    struct buf body = {0};
    respond(200, "<Error><Code>InternalError</Code><Message>try\nagain</Message></Error>");
    assert_int_equal(s3_put(NULL, &store, &object, &why), STATUS_UNAVAILABLE);
    assert_string_equal(why.text, "http://store.invalid returned 200 InternalError try\nagain");
    assert_int_equal(s3_get(NULL, &store, &object, &body, &why), STATUS_OK);
    assert_true(bytes_equal(buf_bytes(&body), bytes_of_string(response)));
    buf_release(&body);
}

TEST(deleting_what_is_not_there_succeeds_if_the_bucket_is)
{
    respond(404, "<Error><Code>NoSuchKey</Code></Error>");
    assert_int_equal(s3_delete(NULL, &store, &object, &why), STATUS_OK);
    respond(404, "<Error><Code>NoSuchBucket</Code></Error>");
    assert_int_equal(s3_delete(NULL, &store, &object, &why), STATUS_NOT_FOUND);
}

TEST(only_the_first_page_of_a_listing_names_its_start)
{
    const struct objects_listing listing = {
        .bucket = "b", .prefix = "p/", .after = "p/7", .visit = on_key};
    struct s3_cursor own = {0};
    respond(
        200,
        "<ListBucketResult><NextContinuationToken>t</NextContinuationToken></ListBucketResult>");
    assert_int_equal(s3_list(NULL, &store, &listing, &own, &why), STATUS_OK);
    assert_non_null(strstr(requested, "&prefix=p%2F&start-after=p%2F7"));
    assert_int_equal(s3_list(NULL, &store, &listing, &own, &why), STATUS_OK);
    assert_null(strstr(requested, "start-after"));
}
