#include "proto/wire/call_token.h"

#include <string.h>

#include "base/bytes.h"

enum { AT_ATTEMPT = 10, AT_SIGNED = 11, AT_SIGNATURE = 13 };

void call_token_make(const uint8_t *call, const struct call_attempt *attempt,
                     uint8_t out[CALL_TOKEN_BYTES])
{
    bool counted = attempt->number < CALL_ATTEMPT_UNKNOWN;
    memcpy(out, call, CALL_TOKEN_CALL_BYTES);
    out[AT_ATTEMPT] = counted ? (uint8_t)attempt->number : CALL_ATTEMPT_UNKNOWN;
    put_u16(out + AT_SIGNED, (uint16_t)attempt->signed_s);
    memcpy(out + AT_SIGNATURE, attempt->signature, CALL_SIGNATURE_BYTES);
}

struct call_attempt call_token_attempt(const uint8_t *token)
{
    return (struct call_attempt){token[AT_ATTEMPT], get_u16(token + AT_SIGNED),
                                 token + AT_SIGNATURE};
}

bool call_token_is_alike(const uint8_t *a, const uint8_t *b)
{
    return memcmp(a, b, CALL_TOKEN_CALL_BYTES) == 0;
}

bool call_token_is_retry(const uint8_t *stored, const uint8_t *token)
{
    uint8_t first = stored[AT_ATTEMPT], second = token[AT_ATTEMPT];
    if (memcmp(stored, token, CALL_TOKEN_BYTES) == 0) {
        return true; /* one request that was sent twice: by a proxy, or by a broker */
    }
    if (first == CALL_ATTEMPT_UNKNOWN || second == CALL_ATTEMPT_UNKNOWN) {
        return true;
    }
    /* The difference of two times, also where the 16 bits have begun anew between them. */
    int16_t later_s = (int16_t)(get_u16(token + AT_SIGNED) - get_u16(stored + AT_SIGNED));
    return second > first ? later_s >= 0 : second < first && later_s <= 0;
}
