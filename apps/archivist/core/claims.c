#include "apps/archivist/core/claims.h"

struct claims_listing {
    const struct claim_standing *standing;
    struct archive_claims *out;
};

static bool claims_are_equal(struct claim a, struct claim b)
{
    return a.number == b.number && a.line == b.line;
}

/* Many announcements must not hide a final claim. */
static bool claims_matters_more(struct claim claim, struct claim other)
{
    return claim.is_final != other.is_final ? claim.is_final : claim_is_above(claim, other);
}

/* A final claim takes the place of its announcement, and any claim that of one which matters less. */
static enum status claims_note(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    const struct claims_listing *listing = context;
    const struct claim own = listing->standing->rank;
    struct archive_claims *out = listing->out;
    struct claim claim;
    if (!claim_parse(name, &claim)) {
        return STATUS_OK;
    }
    out->has_own |= claims_are_equal(claim, own) && claim.is_final == own.is_final;
    if (claim_judge(listing->standing, claim, true) == CLAIM_IGNORED) {
        return STATUS_OK;
    }
    size_t lowest = 0;
    for (size_t i = 0; i < out->count; i++) {
        if (claims_are_equal(out->found[i].claim, claim)) {
            out->found[i].claim.is_final |= claim.is_final;
            return STATUS_OK;
        }
        lowest = claims_matters_more(out->found[lowest].claim, out->found[i].claim) ? i : lowest;
    }
    if (out->count < ARCHIVE_CLAIMS_MAX) {
        out->found[out->count++].claim = claim;
    } else if (claims_matters_more(claim, out->found[lowest].claim)) {
        out->found[lowest].claim = claim;
    }
    return STATUS_OK;
}

enum status archive_claims_look(struct archive_job *job, const struct claim_standing *standing,
                                struct archive_claims *out)
{
    const struct archive_io *io = job->io;
    struct claims_listing listing = {standing, out};
    enum status status = io->list(io->context, CLAIM_PREFIX, claims_note, &listing, &job->error);
    for (size_t i = 0; i < out->count && status == STATUS_OK; i++) {
        char name[CLAIM_NAME_BYTES];
        claim_name(out->found[i].claim, name);
        status = io->get(io->context, name, 0, ARCHIVE_CLAIM_BYTES_MAX, &out->found[i].body,
                         &job->error);
        status = status == STATUS_NOT_FOUND || status == STATUS_DENIED ? STATUS_OK : status;
    }
    return status;
}

void archive_claims_release(struct archive_claims *claims)
{
    for (size_t i = 0; i < ARCHIVE_CLAIMS_MAX; i++) {
        buf_release(&claims->found[i].body);
    }
    *claims = (struct archive_claims){0};
}
