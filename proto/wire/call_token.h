/* By what a batch of a client without a producer id is known again: the 16 bytes dedup_token of its
 * header say of which call it is, and of which attempt of that call.
 *
 *   0  10 B  call       a hash of what all attempts of the call have in common
 *  10  u8    attempt    as the client counts them, from 0 or from 1 on; CALL_ATTEMPT_UNKNOWN
 *  11  u16   signed_s   when the attempt was signed: Unix seconds, their lower 16 bits
 *  13  3 B   signature  the beginning of its signature
 *
 * The attempt matters because clients make the same id twice: processes that were forked or
 * restored from one snapshot go on with the same random numbers. Their calls are told apart by what
 * one client never does: sign two attempts of one number, or a later attempt earlier. Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum {
    CALL_TOKEN_BYTES = 16,
    CALL_TOKEN_CALL_BYTES = 10,
    CALL_SIGNATURE_BYTES = 3,
    CALL_TOKEN_LIFE_MS = 10 * 60 * 1000, /* shards remember a token for this long at most */
    CALL_ATTEMPT_UNKNOWN = 255,          /* it does not count, or has counted so far */
};

struct call_attempt {
    uint32_t number;
    uint64_t signed_s;
    const uint8_t *signature; /* CALL_SIGNATURE_BYTES of it */
};

/* `call`: CALL_TOKEN_CALL_BYTES of the hash. */
void call_token_make(const uint8_t *call, const struct call_attempt *attempt,
                     uint8_t out[CALL_TOKEN_BYTES]);

/* What call_token_make() has kept of the attempt. Its signature points into the token. */
struct call_attempt call_token_attempt(const uint8_t *token);

/* Whether two tokens have the same call hash. */
bool call_token_is_alike(const uint8_t *a, const uint8_t *b);

/* Of two that are alike: whether they can be attempts of one call, `stored` having come first. They
 * may have overtaken one another on their way. */
bool call_token_is_retry(const uint8_t *stored, const uint8_t *token);
