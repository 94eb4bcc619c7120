/* Which of the clusters that share an archive is the primary (docs/internals/archive.md, A40 to A43).
 *
 * A claim is an object in the store by which a restored cluster says that it replaces all others. It is
 * first announced, and becomes final once the original has stayed silent. Pure; times are in ms. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum { CLAIM_NAME_BYTES = 64 };

#define CLAIM_PREFIX "claims/"

/* Claims are ordered by number, and then by line. */
struct claim {
    uint64_t number, line;
    bool is_final;
};

/* Below PREFIX/CLUSTER-UUID/: "claims/0000000002-00ab34cd56ef7890", or that with ".announced". */
void claim_name(struct claim claim, char out[CLAIM_NAME_BYTES]);
/* False: it is not the name of a claim. */
bool claim_parse(const char *name, struct claim *out);
bool claim_is_above(struct claim claim, struct claim other);

/* What a cluster has stored about claims. */
struct claim_standing {
    uint64_t line;           /* its name in claims. 0: it has never looked at this store */
    struct claim rank;       /* its own claim, or else the highest final one at its first look */
    uint64_t highest_number; /* of all claims that it has made or outlived */
};

enum claim_verdict {
    CLAIM_IGNORED,
    CLAIM_PRECEDES, /* it was there at the cluster's first look */
    CLAIM_OUTLIVED, /* an announcement while the cluster runs: it is a drill's */
    CLAIM_REPLACES,
};

/* `was_down`: the whole cluster has restarted, and has acknowledged nothing since. */
enum claim_verdict claim_judge(const struct claim_standing *standing, struct claim claim,
                               bool was_down);

/* What an adopted cluster's workers have seen of other lines. */
struct claim_watch {
    uint64_t lag_ms;                     /* the longest that the original may have */
    uint64_t old_quiet_ms, all_quiet_ms; /* without a write in its old lines, and in any other */
    bool overrides_others;               /* the operator has given the other restores up */
};

/* Whether every cluster that the claim would stop would have shown itself by now. */
bool claim_may_be_final(const struct claim_watch *watch);

/* Whether a worker may delete, when its last look that found no higher claim began so long ago. */
bool claim_allows_deletion(uint64_t look_age_ms, uint64_t lag_ms);
