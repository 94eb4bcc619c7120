#include "lib/function/attempt.h"

#include "base/minmax.h"

enum invocation_result invocation_result_of_status(long status)
{
    static const struct {
        long first, last;
        enum invocation_result result;
    } ranges[] = {
        {200, 299, INVOCATION_SUCCEEDED},
        {300, 399, INVOCATION_DECLINED},
        {401, 405, INVOCATION_DECLINED}, /* a wrong password, or it is not deployed */
        {407, 407, INVOCATION_NOT_STARTED},
        {408, 408, INVOCATION_UNCERTAIN},
        {421, 421, INVOCATION_NOT_STARTED},
        {429, 429, INVOCATION_NOT_STARTED},
        {502, 502, INVOCATION_UNCERTAIN},
        {503, 503, INVOCATION_UNAVAILABLE},
        {504, 504, INVOCATION_UNCERTAIN},
        {520, 530, INVOCATION_UNCERTAIN}, /* what CDNs send in place of 502 and 504 */
    };
    for (unsigned i = 0; i < sizeof(ranges) / sizeof(*ranges); i++) {
        if (status >= ranges[i].first && status <= ranges[i].last) {
            return ranges[i].result;
        }
    }
    return INVOCATION_FAILED;
}

bool invocation_uses_attempt(enum invocation_result result, uint64_t uncertain_ms, bool is_up)
{
    return invocation_has_run(result) ||
           (result == INVOCATION_UNCERTAIN && is_up && uncertain_ms >= INVOCATION_GRACE_MS);
}

uint32_t invocation_count_declines(uint32_t declines, enum invocation_result result, bool is_up)
{
    if (!invocation_is_declined(result)) {
        return (uint32_t)min_u64(declines, INVOCATION_DECLINES_SUSPECT);
    }
    bool is_evidence = is_up && result == INVOCATION_DECLINED;
    return (uint32_t)min_u64(declines + 1, is_evidence ? INVOCATION_DECLINES_PROVEN
                                                       : INVOCATION_DECLINES_SUSPECT);
}
