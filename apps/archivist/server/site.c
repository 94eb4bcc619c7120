/* Whether this worker may change the store, and the lane that looks for claims and uploads the cluster's own
 * (docs/internals/archive.md, A40 to A42).
 *
 * One lane looks at a time. It leaves what it has found for the next sync, and waits for the controller's
 * verdict. The worker that owns the cluster looks in each `lag`; the others only when they must. */
#include "apps/archivist/server/worker.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/trace.h"
#include "lib/archive/wire.h"
#include "proto/schema/site_rules.h"

enum { LOOK_RETRY_MS = 1000, VERDICT_MS = 10000 };

/* ---- for the sync ---- */

void site_report(struct worker *worker, Weir__ArchiveSync *out, struct arena *arena)
{
    struct site_view *site = &worker->site;
    site->sent = site->pending != NULL ? site->looks : 0;
    Weir__ClaimsLook *look = site->pending == NULL ? NULL : arena_take(arena, sizeof(*look));
    Weir__FoundClaim *found =
        look == NULL ? NULL : arena_take(arena, ARCHIVE_CLAIMS_MAX * sizeof(*found));
    void *list = found == NULL ? NULL : arena_take(arena, ARCHIVE_CLAIMS_MAX * sizeof(void *));
    if (list == NULL) {
        return;
    }
    weir__claims_look__init(look);
    look->line = site->look_line;
    look->token = site->look_token;
    look->age_ms = clock_steady_ms() - site->look_ms;
    look->lacks_own = !site->pending->has_own && worker->owns_cluster;
    look->claims = list;
    for (size_t i = 0; i < site->pending->count; i++) {
        const struct archive_claim *from = &site->pending->found[i];
        const struct bytes body = arena_copy(arena, buf_bytes(&from->body));
        weir__found_claim__init(&found[i]);
        found[i].number = from->claim.number;
        found[i].line = from->claim.line;
        found[i].is_final = from->claim.is_final;
        found[i].body = (ProtobufCBinaryData){body.size, (uint8_t *)(uintptr_t)body.data};
        look->claims[look->n_claims++] = &found[i];
    }
    out->look = arena->failed ? NULL : look;
}

void site_take_reply(struct worker *worker, const Weir__ClaimsReply *reply)
{
    struct site_view *site = &worker->site;
    const Weir__Site *in = reply != NULL ? reply->site : NULL;
    site->has_claims = reply != NULL;
    site->fence = in != NULL ? in->fence : SITE_FENCE(OPEN);
    const Weir__SiteHandover *handover = in != NULL ? in->handover : NULL;
    site->handover = handover != NULL ? handover->id : 0;
    site->handover_stage = handover != NULL ? handover->stage : SITE_HANDOVER(NONE);
    site->token = reply != NULL ? reply->token : 0;
    const struct claim_standing standing = claim_standing_read(in);
    if (claim_is_above(site->standing.rank, standing.rank)) {
        site->cleared_line = 0; /* its adoption has ended, so lower claims matter again */
    }
    site->standing = standing;
    site->has_own = in != NULL && in->stage != SITE_STAGE(UNCLAIMED);
    if (reply == NULL || !reply->is_judged || site->pending == NULL || site->sent != site->looks) {
        return;
    }
    site->pending = NULL;
    site->cleared_line = site->look_line;
    site->cleared_token = site->look_token;
    site->cleared_ms = site->look_ms;
    if (reply->own != NULL) {
        site->own.claim =
            (struct claim){reply->own->number, reply->own->line, reply->own->is_final};
        site->own.body.size = 0;
        status_ignore(buf_append(&site->own.body, reply->own->body.data, reply->own->body.len),
                      "the next look asks again");
    }
}

bool site_is_over(const struct worker *worker)
{
    return worker->site.fence == SITE_FENCE(REPLACED);
}

/* ---- looking: with the lock, which is given up meanwhile ---- */

static enum status site_look(struct lane *lane, struct error *error)
{
    struct worker *worker = lane->worker;
    struct site_view *site = &worker->site;
    AUTO(archive_claims_release) struct archive_claims claims = {0};
    struct archive_job job = {.io = &lane->io};
    const struct claim_standing standing = site->standing;
    site->is_looking = true;
    site->looks++;
    site->look_line = lane->line;
    site->look_token = site->token;
    site->look_ms = clock_steady_ms();
    worker_unlock(worker);
    enum status status = archive_claims_look(&job, &standing, &claims);
    worker_lock(worker);
    site->pending = status == STATUS_OK ? &claims : NULL;
    uint64_t until_ms = clock_steady_ms() + VERDICT_MS;
    if (site->pending != NULL) {
        (void)sync_await(worker, CALL_MS);
    }
    while (site->pending != NULL && site->has_claims && !site_is_over(worker) &&
           worker->view.line == site->look_line && !worker_is_stopping(worker) &&
           clock_steady_ms() < until_ms) {
        worker_wait(worker);
    }
    if (site->pending != NULL) {
        status = error_set(&job.error, STATUS_CANCELLED,
                           "the controllers have not confirmed that this cluster is the primary");
    }
    site->pending = NULL;
    site->is_looking = false;
    (void)pthread_cond_broadcast(&worker->synced);
    *error = job.error;
    return status;
}

static bool site_is_cleared(const struct lane *lane, enum store_method method)
{
    const struct site_view *site = &lane->worker->site;
    return site->cleared_line == lane->line &&
           (site->fence != SITE_FENCE(STARTING) || site->cleared_token == site->token) &&
           (method != STORE_DELETE ||
            claim_allows_deletion(clock_steady_ms() - site->cleared_ms, lane->worker->view.lag_ms));
}

enum status site_permit(struct lane *lane, enum store_method method, struct error *error)
{
    struct worker *worker = lane->worker;
    const struct site_view *site = &worker->site;
    enum status status = STATUS_OK;
    worker_lock(worker);
    while (site->is_looking && !site_is_cleared(lane, method) && !worker_is_stopping(worker)) {
        worker_wait(worker);
    }
    if (site->has_claims && !site_is_over(worker) && !site_is_cleared(lane, method)) {
        status = site->is_looking ? error_set(error, STATUS_CANCELLED, "the worker is stopping")
                                  : site_look(lane, error);
    }
    if (site_is_over(worker)) {
        status = error_set(error, STATUS_CANCELLED, "%s", site_fence_text(site->fence));
    }
    worker_unlock(worker);
    return status;
}

/* ---- the lane ---- */

static bool site_look_is_due(const struct worker *worker, struct claim uploaded)
{
    const struct site_view *site = &worker->site;
    const struct claim own = site->standing.rank;
    if (!site->has_claims || site->is_looking || site_is_over(worker)) {
        return false;
    }
    if ((site->fence != SITE_FENCE(OPEN) && site->cleared_token != site->token) ||
        site->handover_stage == SITE_HANDOVER(HANDED)) {
        return true;
    }
    return worker->owns_cluster && (site->cleared_line != worker->view.line ||
                                    clock_steady_ms() >= site->cleared_ms + worker->view.lag_ms ||
                                    (site->has_own && (own.number != uploaded.number ||
                                                       own.is_final != uploaded.is_final)));
}

static enum status site_upload_own(struct worker *worker, struct archive_job *job)
{
    AUTO(buf_release) struct buf body = worker->site.own.body;
    char name[CLAIM_NAME_BYTES];
    claim_name(worker->site.own.claim, name);
    worker->site.own = (struct archive_claim){0};
    if (body.size == 0) {
        return STATUS_OK;
    }
    worker_unlock(worker);
    enum status status = archive_put(job, name, buf_bytes(&body));
    worker_lock(worker);
    return status;
}

void site_watch(struct lane *lane)
{
    struct worker *worker = lane->worker;
    struct claim uploaded = {0};
    uint64_t not_before_ms = 0;
    worker_lock(worker);
    for (; !worker_is_stopping(worker); worker_wait(worker)) {
        struct archive_job job;
        handover_upload(lane);
        const struct claim own = worker->site.standing.rank;
        if (clock_steady_ms() < not_before_ms || !site_look_is_due(worker, uploaded) ||
            !lane_begin(lane, NULL, &job)) {
            continue;
        }
        enum status status = site_look(lane, &job.error);
        status = status == STATUS_OK ? site_upload_own(worker, &job) : status;
        if (status == STATUS_OK) {
            uploaded = own;
        } else {
            trace(TRACE_DEBUG, "archive", "the claims: %s", job.error.text);
            not_before_ms = clock_steady_ms() + LOOK_RETRY_MS;
        }
    }
    buf_release(&worker->site.own.body);
    worker_unlock(worker);
}
