/* An operator's price list (docs/operating/usage.md), and what usage costs by it. Pure. */
#pragma once

#include "base/bytes.h"
#include "lib/usage/usage.h"

enum { PRICES_BYTES_MAX = 256 * 1024, PRICES_CURRENCY_BYTES = 16 };

/* A zeroed struct has no prices. */
struct prices {
    struct price {
        double amount;
        uint64_t line;                    /* 0: the list has none */
    } of[USAGE_KINDS + 1][USAGE_UNITS];   /* the last kind stands for all */
    char currency[PRICES_CURRENCY_BYTES]; /* may be empty */
};

/* `encoding` is as in base/encoding.h. INVALID with "line N: ..."; NO_MEMORY. */
NODISCARD enum status prices_read(struct bytes file, const char *encoding, struct prices *out,
                                  struct error *error);

/* Adds bit N to *unpriced for each unit N that the row has used and the list lacks. */
double prices_cost(const struct prices *prices, const Weir__UsageRow *row, unsigned *unpriced);
