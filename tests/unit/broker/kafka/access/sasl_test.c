#include <stdio.h>

#include "base/cleanup.h"
#include "tests/support/test.h"
#include "tests/unit/broker/kafka/access/vectors.h"

#define assert_text(bytes, text) assert_true(bytes_equal(bytes, bytes_of_string(text)))
#define COUNT(array)             (sizeof(array) / sizeof(*(array)))

/* ---- SCRAM ---- */

static enum status log_in(const char *password, const char *last, struct arena *arena,
                          struct bytes *reply)
{
    const uint8_t noise[SASL_NOISE_BYTES] = {0};
    struct scram_first first;
    struct scram_exchange exchange;
    struct scram_final final;
    struct scram_verifier verifier;
    assert_true(sasl_read_scram_first(bytes_of_string(CLIENT_FIRST), &first));
    assert_true(sasl_begin_scram(&first, noise, arena, &exchange));
    assert_text(exchange.server_first, SERVER_FIRST);
    assert_true(sasl_read_scram_final(bytes_of_string(last), &final));
    assert_int_equal(scram_derive(first.user, bytes_of_string(password), &verifier), STATUS_OK);
    return sasl_end_scram(&exchange, &final, &verifier, arena, reply);
}

TEST(a_proof_needs_the_password_and_the_nonce)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes reply;
    assert_int_equal(log_in("secret", CLIENT_FINAL, &arena, &reply), STATUS_OK);
    assert_text(reply, SERVER_FINAL);
    assert_int_equal(log_in("secret", CLIENT_FINAL_OF_OLD_LIBRDKAFKA, &arena, &reply), STATUS_OK);
    assert_int_equal(log_in("secreT", CLIENT_FINAL, &arena, &reply), STATUS_DENIED);
    assert_int_equal(log_in("secret", CLIENT_FINAL_WITH_ANOTHER_NONCE, &arena, &reply),
                     STATUS_DENIED);
}

TEST(a_first_message_has_a_user_and_a_nonce)
{
    static const char *const good[] = {"y,,n=u,r=x", "n,a=u,n=u,r=x", "n,,n=u,r=x,tokenauth=false"};
    static const char *const bad[] = {"",          "n,,",           "n,,n=,r=x",
                                      "n,,n=u,r=", "n,,r=x,n=u",    "p=tls-unique,,n=u,r=x",
                                      "n,,n=u",    "n,a=v,n=u,r=x", "n,,m=must,n=u,r=x"};
    struct scram_first first;
    for (size_t i = 0; i < COUNT(good); i++) {
        assert_true(sasl_read_scram_first(bytes_of_string(good[i]), &first));
        assert_text(first.user, "u");
        assert_text(first.nonce, "x");
    }
    for (size_t i = 0; i < COUNT(bad); i++) {
        assert_false(sasl_read_scram_first(bytes_of_string(bad[i]), &first));
    }
    assert_false(sasl_read_scram_first(bytes_of("n,,n=u\0v,r=x", 12), &first));
}

TEST(a_final_message_that_is_cut_is_malformed)
{
    struct scram_final final;
    for (size_t size = 0; size < strlen(CLIENT_FINAL); size++) {
        assert_false(sasl_read_scram_final(bytes_of(CLIENT_FINAL, size), &final));
    }
}

/* ---- OAUTHBEARER ---- */

TEST(a_bearer_message_has_one_token)
{
    static const char *const good[] = {"n,,\1auth=Bearer t\1\1",
                                       "n,a=ann,\1host=h\1auth=bearer  t\1port=1\1\1"};
    static const char *const bad[] = {"\1",
                                      "n,,\1\1",
                                      "n,,\1auth=Bearer t\1",
                                      "n,,\1auth=Bearer \1\1",
                                      "n,,\1auth=Basic t\1\1",
                                      "n,,\1auth=Bearer t\1\1x",
                                      "n,,\1auth=Bearer t\1auth=Bearer t\1\1"};
    struct sasl_bearer bearer;
    for (size_t i = 0; i < COUNT(good); i++) {
        assert_true(sasl_read_bearer(bytes_of_string(good[i]), &bearer));
        assert_text(bearer.token, "t");
    }
    for (size_t i = 0; i < COUNT(bad); i++) {
        assert_false(sasl_read_bearer(bytes_of_string(bad[i]), &bearer));
    }
}

TEST(a_token_is_base64url_with_or_without_padding)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes url;
    assert_int_equal(sasl_token_url(bytes_of_string("Pz8_Pj4-YQ"), &arena, &url), STATUS_OK);
    assert_text(url, "?\?\?>>>a");
    assert_int_equal(sasl_token_url(bytes_of_string("YQ=="), &arena, &url), STATUS_OK);
    assert_int_equal(sasl_token_url(bytes_of_string("Y.Q"), &arena, &url), STATUS_INVALID);
}

struct outcome {
    struct sigv4_presigned result;
    char error[512];
};

/* Verifies the URL with `part` replaced. */
static struct outcome verify(const char *part, const char *by, uint64_t now_ms, struct arena *arena)
{
    const char *url = SIGNED_URL, *at = strstr(url, part);
    assert_non_null(at);
    const struct bytes changed =
        arena_format(arena, "%.*s%s%s", (int)(at - url), url, by, at + strlen(part));
    const struct sigv4_rules rules = example_rules(now_ms);
    struct outcome outcome = {0};
    struct api_error error;
    if (sigv4_verify_presigned(changed, "kafka-cluster:Connect", &rules, arena, &outcome.result,
                               &error) != STATUS_OK) {
        (void)snprintf(outcome.error, sizeof(outcome.error), "!%.*s", PRINT_BYTES(error.text));
    }
    return outcome;
}

TEST(a_url_is_good_from_the_skew_before_it_until_it_expires)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct outcome good = verify("", "", SIGNED_MS + 899999, &arena);
    assert_string_equal(good.error, "");
    assert_string_equal(good.result.caller.principal, "ann");
    assert_text(good.result.caller.token, "a/b+c=");
    assert_int_equal(good.result.expires_ms, SIGNED_MS + 900000);
    assert_non_null(strstr(verify("", "", SIGNED_MS + 900000, &arena).error, "expired"));
    assert_string_equal(verify("", "", SIGNED_MS - SIGV4_SKEW_DEFAULT_MS, &arena).error, "");
    assert_non_null(
        strstr(verify("", "", SIGNED_MS - SIGV4_SKEW_DEFAULT_MS - 1, &arena).error, "not yet"));
}

TEST(all_of_a_url_but_its_user_agent_is_signed)
{
    static const struct {
        const char *part, *by, *error;
        bool is_mismatch;
    } cases[] = {
        {"User-Agent=", "User-Agent=x", "", false},
        {".com/?", ".com?", "", false},
        {"kafka.", "kafkA.", "does not match", true},
        {"Expires=900", "Expires=899", "does not match", true},
        {"Token=a", "Token=b", "does not match", true},
        {"User-Agent=", "Other=", "does not match", true},
        {"Signature=", "Signature=0", "does not match", true},
        {"AKIDEXAMPLE", "AKIDOTHER", "is invalid", true},
        {"Expires=900", "Expires=901", "from 1 to 900", false},
        {"Expires=900", "Expires=900&X-Amz-Expires=1", "twice", false},
        {"Connect", "Other", "Action=kafka-cluster:Connect", false},
        {"%2Fus-east-1", "%2Feu-west-1", "the region here is 'us-east-1'", false},
        {"%2Fkafka-cluster", "%2Fkinesis", "correct service", false},
        {"Headers=host", "Headers=x", "must be 'host'", false},
        {".com/?", ".com/path?", "not a presigned URL", false},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        AUTO(arena_release) struct arena arena = {0};
        const struct outcome outcome = verify(cases[i].part, cases[i].by, SIGNED_MS, &arena);
        assert_non_null(strstr(outcome.error, cases[i].error));
        assert_int_equal(outcome.error[0] == '\0', cases[i].error[0] == '\0');
        assert_int_equal(outcome.result.is_mismatch, cases[i].is_mismatch);
    }
}

/* ---- AWS_MSK_IAM ---- */

TEST(the_message_of_msk_is_a_url)
{
    static const char good[] =
        "{\"version\":\"2020_10_22\","
        "\"host\":\"kafka.us-east-1.amazonaws.com\","
        "\"user-agent\":\"x\","
        "\"action\":\"kafka-cluster:Connect\","
        "\"x-amz-algorithm\":\"AWS4-HMAC-SHA256\","
        "\"x-amz-credential\":\"AKIDEXAMPLE/20150830/us-east-1/kafka-cluster/aws4_request\","
        "\"x-amz-date\":\"20150830T123600Z\","
        "\"x-amz-expires\":\"900\","
        "\"x-amz-security-token\":\"a/b+c=\","
        "\"x-amz-signedheaders\":\"host\","
        "\"x-amz-signature\":\"9131f73a221985154d7c0ea231be86fdcca6cbce25185a89d1383e7ecd426bfc\"}";
    static const char *const bad[] = {
        "",
        "[]",
        "{\"version\":\"2020_10_22\"}",
        "{\"version\":\"2020_10_22\",\"action\":1}",
        "{\"version\":\"2030_01_01\",\"action\":\"a\"}",
        "{\"version\":\"2020_10_22\",\"action\":\"a\",\"action\":\"b\"}"};
    AUTO(arena_release) struct arena arena = {0};
    const struct sigv4_rules rules = example_rules(SIGNED_MS);
    struct sigv4_presigned result;
    struct api_error error;
    struct bytes url;
    assert_int_equal(sasl_msk_url(bytes_of_string(good), &arena, &url), STATUS_OK);
    assert_int_equal(
        sigv4_verify_presigned(url, "kafka-cluster:Connect", &rules, &arena, &result, &error),
        STATUS_OK);
    assert_text(result.caller.token, "a/b+c=");
    for (size_t i = 0; i < COUNT(bad); i++) {
        assert_int_equal(sasl_msk_url(bytes_of_string(bad[i]), &arena, &url), STATUS_INVALID);
    }
}
