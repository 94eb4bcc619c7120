/* What strangers send to log in with Kafka's protocol. The input is each of SASL's messages, and a
 * presigned URL. Only what was made with the secret may succeed. */
#include "base/cleanup.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/broker/kafka/access/vectors.h"

static void check_within(struct bytes part, struct bytes whole)
{
    CHECK(part.size > 0 && part.data >= whole.data &&
          part.data + part.size <= whole.data + whole.size);
}

static void try_scram(struct bytes input, struct arena *arena)
{
    static struct scram_verifier verifier;
    static bool is_derived;
    const uint8_t noise[SASL_NOISE_BYTES] = {0};
    struct scram_first first;
    struct scram_exchange exchange;
    struct scram_final final;
    struct bytes reply;
    if (sasl_read_scram_first(input, &first)) {
        check_within(first.user, input);
        check_within(first.nonce, input);
        CHECK(sasl_begin_scram(&first, noise, arena, &exchange));
    }
    if (!sasl_read_scram_final(input, &final)) {
        return;
    }
    check_within(final.nonce, input);
    CHECK(sasl_read_scram_first(bytes_of_string(CLIENT_FIRST), &first));
    CHECK(sasl_begin_scram(&first, noise, arena, &exchange));
    if (!is_derived) {
        is_derived = scram_derive(first.user, bytes_of_string("secret"), &verifier) == STATUS_OK;
    }
    bool is_right = bytes_equal(input, bytes_of_string(CLIENT_FINAL)) ||
                    bytes_equal(input, bytes_of_string(CLIENT_FINAL_OF_OLD_LIBRDKAFKA));
    CHECK(sasl_end_scram(&exchange, &final, &verifier, arena, &reply) ==
          (is_right ? STATUS_OK : STATUS_DENIED));
}

static void try_url(struct bytes url, struct arena *arena)
{
    struct sigv4_rules rules = example_rules(SIGNED_MS);
    struct sigv4_presigned result;
    struct api_error error;
    enum status status =
        sigv4_verify_presigned(url, "kafka-cluster:Connect", &rules, arena, &result, &error);
    CHECK(status == STATUS_OK || status == STATUS_INVALID);
    if (status == STATUS_OK) {
        CHECK(strcmp(result.caller.access_key, "AKIDEXAMPLE") == 0);
        CHECK(bytes_equal(result.caller.token, bytes_of_string("a/b+c=")));
        CHECK(result.expires_ms == SIGNED_MS + 900000);
    }
    rules.is_dev = true;
    status = sigv4_verify_presigned(url, "kafka-cluster:Connect", &rules, arena, &result, &error);
    CHECK(status == STATUS_OK || status == STATUS_INVALID);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    const struct bytes input = bytes_of(data, size);
    struct sasl_bearer bearer;
    struct bytes url;
    try_scram(input, &arena);
    try_url(input, &arena);
    if (sasl_msk_url(input, &arena, &url) == STATUS_OK) {
        try_url(url, &arena);
    }
    if (sasl_read_bearer(input, &bearer)) {
        check_within(bearer.token, input);
        if (sasl_token_url(bearer.token, &arena, &url) == STATUS_OK) {
            try_url(url, &arena);
        }
    }
    return 0;
}
