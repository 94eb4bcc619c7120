#include "lib/topics/retry.h"

#include <stdlib.h>

#include "tests/support/test.h"

static struct error error;

/* With ' for ". The copy is exact, so that a read beyond it is noticed. */
static enum status apply_bytes(struct retry_policy *policy, enum retry_scope scope,
                               struct bytes text)
{
    uint8_t *json = malloc(text.size + (text.size == 0));
    assert_non_null(json);
    for (size_t i = 0; i < text.size; i++) {
        json[i] = text.data[i] == '\'' ? '"' : text.data[i];
    }
    enum status status = retry_policy_apply(policy, scope, bytes_of(json, text.size), &error);
    free(json);
    return status;
}

static struct retry_policy effective(const char *topic, const char *subscription)
{
    struct retry_policy policy = retry_policy_default();
    assert_int_equal(apply_bytes(&policy, RETRY_OF_TOPIC, bytes_of_string(topic)), STATUS_OK);
    assert_int_equal(apply_bytes(&policy, RETRY_OF_SUBSCRIPTION, bytes_of_string(subscription)),
                     STATUS_OK);
    return policy;
}

TEST(a_subscription_replaces_whole_sections_unless_the_topic_forbids_it)
{
    const char *own = " { 'healthyRetryPolicy' : { 'numRetries' : '5' } , 'throttlePolicy': null,"
                      "'sicklyRetryPolicy': null, 'guaranteed': false } ";
    const struct retry_policy policy =
        effective("{'http':{'defaultHealthyRetryPolicy':{'minDelayTarget':1},"
                  "'defaultThrottlePolicy':{'maxReceivesPerSecond':7},"
                  "'defaultRequestPolicy':{'headerContentType':'application/json'}}}",
                  own);
    assert_int_equal(policy.retries, 5);
    assert_int_equal(policy.min_delay_s, 20);
    assert_int_equal(policy.per_second, 7);
    assert_string_equal(policy.content_type, "application/json");
    assert_int_equal(effective("{'http':{'disableSubscriptionOverrides':true}}", own).retries, 3);
}

TEST(delays_pass_through_four_phases_along_each_curve)
{
    struct retry_policy policy =
        effective("{}", "{'healthyRetryPolicy':{'minDelayTarget':1,'maxDelayTarget':64,"
                        "'numRetries':7,'numNoDelayRetries':1,'numMinDelayRetries':1,"
                        "'numMaxDelayRetries':1,'backoffFunction':'Geometric'}}");
    assert_int_equal(policy.backoff, RETRY_GEOMETRIC);
    const uint32_t middle[][2] = {{22000, 43000}, {11500, 32500}, {4000, 16000}, {10000, 28000}};
    for (policy.backoff = 0; policy.backoff <= RETRY_EXPONENTIAL; policy.backoff++) {
        const uint32_t *m = middle[policy.backoff];
        const uint32_t expected[] = {0, 1000, 1000, m[0], m[1], 64000, 64000};
        for (uint32_t i = 0; i < 7; i++) {
            assert_int_equal(retry_policy_delay_ms(&policy, i + 1, 0), expected[i]);
            assert_in_range(retry_policy_delay_ms(&policy, i + 1, UINT64_MAX), expected[i],
                            expected[i] * 11 / 10);
        }
    }
}

TEST(a_bad_policy_is_rejected_with_its_cause)
{
    const char *const cases[][2] = {
        {"{} x", "not valid JSON"},
        {"[]", "must be an object"},
        {"{'http':{}}", "http is not a known field"},
        {"{'healthyRetryPolicy':{'numRetries':101}}", "from 0 to 100"},
        {"{'healthyRetryPolicy':{'numRetries':1.5}}", "an integer"},
        {"{'healthyRetryPolicy':{'numRetries':-1}}", "an integer"},
        {"{'healthyRetryPolicy':{'numRetries':1e99}}", "an integer"},
        {"{'healthyRetryPolicy':{'minDelayTarget':21}}", "exceeds maxDelayTarget"},
        {"{'healthyRetryPolicy':{'numNoDelayRetries':4}}", "exceed numRetries"},
        {"{'healthyRetryPolicy':{'maxDelayTarget':3600}}", "add up to 5430 seconds"},
        {"{'healthyRetryPolicy':{'backoffFunction':1}}", "must be linear"},
        {"{'throttlePolicy':{'maxReceivesPerSecond':0}}", "from 1 to"},
        {"{'requestPolicy':{'headerContentType':'text/plain\\r\\nA: b'}}", "supported type"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct retry_policy policy = retry_policy_default();
        assert_int_equal(apply_bytes(&policy, RETRY_OF_SUBSCRIPTION, bytes_of_string(cases[i][0])),
                         STATUS_INVALID);
        assert_non_null(strstr(error.text, cases[i][1]));
        assert_int_equal(policy.max_delay_s, 20);
    }
}

TEST(an_effective_policy_reads_back_and_no_part_of_it_does)
{
    const struct retry_policy policy = effective(
        "", "{'healthyRetryPolicy':{'numRetries':9},'throttlePolicy':{'maxReceivesPerSecond':2}}");
    for (enum retry_scope scope = 0; scope <= RETRY_OF_SUBSCRIPTION; scope++) {
        struct buf text = {0};
        struct retry_policy back = retry_policy_default();
        assert_int_equal(retry_policy_write(&policy, scope, &text), STATUS_OK);
        for (size_t size = 1; size <= text.size; size++) {
            assert_int_equal(apply_bytes(&back, scope, bytes_of(text.data, size)),
                             size < text.size ? STATUS_INVALID : STATUS_OK);
        }
        assert_fields_equal(&back, &policy, retries, per_second);
        buf_release(&text);
    }
}
