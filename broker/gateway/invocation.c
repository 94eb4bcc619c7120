#include "broker/gateway/invocation.h"

#include <string.h>

#include "proto/wire/call_token.h"

static bool has(struct bytes text, const char *part)
{
    return text.size > 0 && memmem(text.data, text.size, part, strlen(part)) != NULL;
}

/* The number behind `name` in a header; CALL_ATTEMPT_UNKNOWN: there is none, or a greater one. */
static uint32_t number_after(struct bytes text, const char *name)
{
    const uint8_t *at = text.size == 0 ? NULL : memmem(text.data, text.size, name, strlen(name));
    if (at == NULL) {
        return CALL_ATTEMPT_UNKNOWN;
    }
    const uint8_t *end = text.data + text.size;
    uint32_t number = 0;
    at += strlen(name);
    bool any = at < end && *at >= '0' && *at <= '9';
    for (; at < end && *at >= '0' && *at <= '9' && number < CALL_ATTEMPT_UNKNOWN; at++) {
        number = number * 10 + (uint32_t)(*at - '0');
    }
    return any && number < CALL_ATTEMPT_UNKNOWN ? number : CALL_ATTEMPT_UNKNOWN;
}

/* Older releases of the SDK for Ruby begin with attempt=0. Whoever does not say what it is may do so,
 * too. */
static bool may_count_from_zero(struct bytes agent)
{
    return agent.size == 0 || has(agent, "aws-sdk-ruby");
}

struct invocation invocation_of(struct bytes (*find)(const void *context, const char *name),
                                const void *context)
{
    struct invocation found = {.id = find(context, "amz-sdk-invocation-id")};
    if (found.id.size == 0) {
        found.id = find(context, "aws-sdk-invocation-id");
    }
    /* botocore writes "ttl=20261219T174113Z; attempt=2; max=5" once it has had an answer. */
    uint32_t first = may_count_from_zero(find(context, "user-agent")) ? 0 : 1;
    found.attempt = number_after(find(context, "amz-sdk-request"), "attempt=");
    if (found.attempt == CALL_ATTEMPT_UNKNOWN) {
        struct bytes retries = find(context, "amz-sdk-retry");
        retries = retries.size > 0 ? retries : find(context, "aws-sdk-retry");
        found.attempt = number_after(retries, "");
        first = 0;
    }
    found.is_retry = found.id.size > 0 && found.attempt > first;
    return found;
}
