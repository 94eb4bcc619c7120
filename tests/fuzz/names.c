/* Names of streams, consumers and shards, and resource policies, as clients give them. */
#include "broker/gateway/kinesis/internal.h"
#include "broker/gateway/kinesis/policy.h"
#include "tests/fuzz/fuzz.h"

static void arn(struct bytes text)
{
    struct arn arn = {0};
    if (arn_parse(text, &arn)) {
        const uint8_t *end = text.data + text.size;
        CHECK(arn.stream.data >= text.data && arn.stream.data + arn.stream.size <= end);
        CHECK(arn.consumer.size == 0 ||
              (arn.consumer.data >= text.data && arn.consumer.data + arn.consumer.size <= end));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes text = bytes_of(data, size);
    struct error error;
    uint32_t shard;
    arn(text);
    (void)shard_id_parse(text, &shard);
    status_ignore(policy_check(text, &error), "any answer will do");
    return 0;
}
