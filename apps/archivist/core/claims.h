/* A worker's look at the claims in the store (lib/archive/claim.h). It has no cluster key, so the active
 * controller judges what it finds. */
#pragma once

#include "apps/archivist/core/job.h"
#include "lib/archive/claim.h"

enum { ARCHIVE_CLAIMS_MAX = 4, ARCHIVE_CLAIM_BYTES_MAX = 768 * 1024 };

struct archive_claims {
    struct archive_claim {
        struct claim claim;
        struct buf body;         /* empty: it is gone, unreadable or too large */
    } found[ARCHIVE_CLAIMS_MAX]; /* those that matter most */
    size_t count;
    bool has_own; /* the store has standing->rank */
};

/* *out must be zeroed, and is to be released in any case. */
NODISCARD enum status archive_claims_look(struct archive_job *job,
                                          const struct claim_standing *standing,
                                          struct archive_claims *out);
void archive_claims_release(struct archive_claims *claims);
