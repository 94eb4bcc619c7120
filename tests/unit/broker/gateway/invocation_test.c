#include "broker/gateway/invocation.h"

#include <string.h>

#include "proto/wire/call_token.h"
#include "tests/support/test.h"

/* Headers as "name: value" lines. */
static struct bytes find(const void *context, const char *name)
{
    for (const char *line = context; *line != '\0'; line += strcspn(line, "\n") + 1) {
        size_t size = strlen(name);
        if (strncmp(line, name, size) == 0 && line[size] == ':') {
            return bytes_of(line + size + 2, strcspn(line + size + 2, "\n"));
        }
    }
    return (struct bytes){0};
}

TEST(each_sdk_says_its_call_and_its_attempt_in_its_own_way)
{
    static const struct {
        const char *headers;
        const char *id;
        uint32_t attempt;
        bool is_retry;
    } cases[] = {
        {"user-agent: Boto3/1.45\namz-sdk-invocation-id: a\namz-sdk-request: attempt=1\n", "a", 1,
         false},
        {"user-agent: Boto3/1.45\namz-sdk-invocation-id: a\n"
         "amz-sdk-request: ttl=20261219T174113Z; attempt=2; max=5\n",
         "a", 2, true},
        {"user-agent: Boto3/1.45\namz-sdk-invocation-id: a\namz-sdk-request: attempt=10; max=12\n",
         "a", 10, true},
        {"user-agent: aws-sdk-ruby3/3.168.1\namz-sdk-invocation-id: a\n"
         "amz-sdk-request: attempt=0; max=3\n",
         "a", 0, false},
        {"user-agent: aws-sdk-ruby3/3.168.1\namz-sdk-invocation-id: a\n"
         "amz-sdk-request: attempt=1; max=3\n",
         "a", 1, true},
        {"user-agent: aws-sdk-php/3.300\naws-sdk-invocation-id: b\naws-sdk-retry: 0/0\n", "b", 0,
         false},
        {"user-agent: aws-sdk-php/3.300\naws-sdk-invocation-id: b\naws-sdk-retry: 1/50\n", "b", 1,
         true},
        {"user-agent: aws-sdk-java/1.11.0\namz-sdk-invocation-id: c\namz-sdk-retry: 2/50/500\n",
         "c", 2, true},
        {"user-agent: mine\namz-sdk-invocation-id: d\n", "d", CALL_ATTEMPT_UNKNOWN, true},
        {"user-agent: mine\namz-sdk-invocation-id: d\namz-sdk-request: attempt=\n", "d",
         CALL_ATTEMPT_UNKNOWN, true},
        {"user-agent: aws-sdk-go/1.55.8\n", "", CALL_ATTEMPT_UNKNOWN, false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct invocation got = invocation_of(find, cases[i].headers);
        if (!bytes_equal(got.id, bytes_of_string(cases[i].id)) || got.attempt != cases[i].attempt ||
            got.is_retry != cases[i].is_retry) {
            fail_msg("case %zu: attempt %u, %s", i, got.attempt, got.is_retry ? "retry" : "first");
        }
    }
}
