#include "lib/archive/claim.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/archive/mutant.h"

enum {
    /* A living cluster uploads a state every five times `lag`, and may hold it back for 15 s. */
    SILENT_LAGS = 5,
    SILENT_EXTRA_MS = 15000,
};

void claim_name(struct claim claim, char out[CLAIM_NAME_BYTES])
{
    (void)snprintf(out, CLAIM_NAME_BYTES, CLAIM_PREFIX "%010" PRIu64 "-%016" PRIx64 "%s",
                   claim.number, claim.line, claim.is_final ? "" : ".announced");
}

/* Reads leniently, and then accepts only what would be written the same way. */
bool claim_parse(const char *name, struct claim *out)
{
    char *end = NULL, written[CLAIM_NAME_BYTES];
    if (strncmp(name, CLAIM_PREFIX, strlen(CLAIM_PREFIX)) != 0) {
        return false;
    }
    out->number = strtoull(name + strlen(CLAIM_PREFIX), &end, 10);
    out->line = *end == '-' ? strtoull(end + 1, &end, 16) : 0;
    out->is_final = *end == '\0';
    claim_name(*out, written);
    return out->number != 0 && out->line != 0 && strcmp(name, written) == 0;
}

bool claim_is_above(struct claim claim, struct claim other)
{
    return claim.number != other.number ? claim.number > other.number
                                        : claim.line > other.line && !ARCHIVE_MUTANT(CLAIMS_TIE);
}

enum claim_verdict claim_judge(const struct claim_standing *standing, struct claim claim,
                               bool was_down)
{
    if (standing->line == 0 && !ARCHIVE_MUTANT(EARLIER_CLAIM_REPLACES)) {
        return CLAIM_PRECEDES;
    }
    if (claim.line == standing->line || !claim_is_above(claim, standing->rank)) {
        return CLAIM_IGNORED;
    }
    if (claim.is_final) {
        return CLAIM_REPLACES;
    }
    if (claim.number <= standing->highest_number) {
        return CLAIM_IGNORED;
    }
    return (was_down && !ARCHIVE_MUTANT(ANNOUNCEMENT_IGNORED)) || ARCHIVE_MUTANT(DRILL_FENCES)
               ? CLAIM_REPLACES
               : CLAIM_OUTLIVED;
}

bool claim_may_be_final(const struct claim_watch *watch)
{
    uint64_t quiet_ms = watch->overrides_others ? watch->old_quiet_ms : watch->all_quiet_ms;
    return quiet_ms >= SILENT_LAGS * watch->lag_ms + SILENT_EXTRA_MS ||
           ARCHIVE_MUTANT(CLAIM_UNWATCHED);
}

bool claim_allows_deletion(uint64_t look_age_ms, uint64_t lag_ms)
{
    return look_age_ms < 2 * lag_ms || ARCHIVE_MUTANT(DELETE_WITHOUT_LOOK);
}
