/* Says which of 64 chunks of tokens may hold a call, in 4 bytes for a token. It misses none, and
 * compares 40 bits of the call's hash. Pure. A filter never changes, so any thread may read it. */
#pragma once

#include <stdint.h>

#include "base/bytes.h"

enum { TOKEN_FILTER_SLOTS = 64 };

struct token_filter; /* NULL is an empty one */

/* A filter with the chunks of `old` whose bits are in `kept`, and a new chunk in `slot`: `tokens`,
 * one or more as token_encode() writes them. The caller free()s it. NULL: out of memory. */
struct token_filter *token_filter_with(const struct token_filter *old, uint64_t kept, uint32_t slot,
                                       struct bytes tokens);

/* A bit for each slot that may hold a token of the same call. */
uint64_t token_filter_slots(const struct token_filter *filter, const uint8_t *token);
