/* What fails is tried again until it works, or until the shard is somebody else's. */
#include <stdio.h>
#include <string.h>

#include "apps/delivery/record/reason.h"
#include "apps/delivery/transfer/transfer.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/random.h"
#include "base/trace.h"

enum {
    FIRST_MS = 250,
    DOUBLED_MAX_MS = 4000, /* beyond it a pause is a part of the trouble so far, so that ... */
    PARTS = 10,            /* ... a target that is back is not left alone for as long again */
    MAX_MS = 120000,
    ASKED_MAX_MS = 600000, /* a target may ask for more patience, but not for ever */
    STEP_MS = 100,         /* how soon a pause notices that it is to end */
    JITTER_PERCENT = 15,
    REDRIVE_ATTEMPTS = 4,
};

void lane_tell(struct lane *lane, const char *why)
{
    char trouble[TROUBLE_BYTES];
    (void)snprintf(trouble, sizeof(trouble), "%.*s", (int)reason_public_size(why), why);
    (void)pthread_mutex_lock(&lane->lock);
    if (trouble[0] != '\0' && strncmp(lane->trouble, trouble, sizeof(lane->trouble) - 1) != 0) {
        trace(TRACE_WARNING, "delivery", "%s, %s: %s", lane->delivery->name,
              weir_lease_shard(lane->lease), trouble);
    }
    (void)snprintf(lane->trouble, sizeof(lane->trouble), "%s", trouble);
    if (trouble[0] == '\0' || lane->waiting_ms == 0) {
        lane->waiting_ms = trouble[0] == '\0' ? 0 : clock_steady_ms();
    }
    (void)pthread_cond_broadcast(&lane->news);
    (void)pthread_mutex_unlock(&lane->lock);
}

/* So that those that failed together do not come again together. */
static uint64_t scatter(uint64_t ms)
{
    uint16_t noise;
    uint64_t part = ms * JITTER_PERCENT / 100;
    random_fill(&noise, sizeof(noise));
    return ms - part + 2 * part * noise / UINT16_MAX;
}

static void count_attempt(struct retry *retry)
{
    if (retry->attempts++ == 0) {
        retry->since_ms = clock_steady_ms();
        retry->ms = FIRST_MS;
    }
}

/* Rises when another attempt may end otherwise. */
static uint64_t changes(struct lane *lane)
{
    return atomic_load(&lane->delivery->worker->places_changed) + atomic_load(&lane->updates) +
           atomic_load(&lane->delivery->released_version);
}

void retry_wait(struct retry *retry, struct lane *lane, const struct sink *sink, const char *why)
{
    uint64_t asked = sink == NULL ? 0 : sink_retry_after_ms(sink);
    count_attempt(retry);
    atomic_fetch_add(&lane->delivery->worker->failures, 1);
    uint64_t places = retry->attempts == 1 ? changes(lane) : retry->places;
    lane_tell(lane, why);
    uint64_t ms = asked > ASKED_MAX_MS ? ASKED_MAX_MS : asked > 0 ? asked : scatter(retry->ms);
    for (uint64_t past = 0; past < ms && !atomic_load(&lane->stop) && places == changes(lane);
         past += STEP_MS) {
        if (sink != NULL) {
            sink_yield(sink); /* a transaction may be open while its errors wait for the backup */
        }
        clock_sleep_ms(STEP_MS);
    }
    uint64_t most = max_u64((clock_steady_ms() - retry->since_ms) / PARTS, DOUBLED_MAX_MS);
    retry->ms = min_u64(2 * retry->ms, min_u64(most, MAX_MS));
    retry->places = changes(lane);
    if (places != retry->places) {
        retry->ms = FIRST_MS;
    }
}

void retry_done(struct retry *retry, struct lane *lane)
{
    if (retry->attempts > 0) {
        lane_tell(lane, "");
    }
    *retry = (struct retry){0};
}

/* ---- of a transfer ---- */

struct plan *lane_successor(struct lane *lane, const struct plan *plan)
{
    (void)pthread_mutex_lock(&lane->lock);
    struct plan *newest = lane->newest;
    bool differs = newest->version > plan->version &&
                   memcmp(newest->digest, plan->digest, sizeof(plan->digest)) != 0 &&
                   strcmp(newest->spec.source, plan->spec.source) == 0;
    struct plan *successor = differs ? plan_keep(newest) : NULL;
    (void)pthread_mutex_unlock(&lane->lock);
    return successor;
}

bool transfer_retry(const struct sending *s, struct retry *retry, const char *why)
{
    struct transfer *t = s->transfer;
    struct plan *successor = t->lane == NULL ? NULL : lane_successor(t->lane, s->plan);
    bool goes_on = successor == NULL && !atomic_load(t->stop) &&
                   (t->lane != NULL || retry->attempts + 1 < REDRIVE_ATTEMPTS);
    plan_drop(successor);
    if (goes_on && t->lane != NULL) {
        const struct spec *spec = &s->plan->spec;
        trial_suspect(t->lane->delivery, spec->bucket[0] != '\0' || spec->backup_bucket[0] != '\0');
        retry_wait(retry, t->lane, s->sink, why);
        return !atomic_load(t->stop);
    }
    count_attempt(retry);
    if (goes_on) {
        clock_sleep_ms(retry->attempts * FIRST_MS);
    }
    (void)pthread_mutex_lock(&t->lock);
    (void)snprintf(t->trouble, sizeof(t->trouble), "%.*s", (int)reason_public_size(why), why);
    (void)pthread_mutex_unlock(&t->lock);
    return goes_on;
}

void transfer_retry_done(const struct sending *s, struct retry *retry)
{
    if (s->transfer->lane != NULL) {
        retry_done(retry, s->transfer->lane);
    }
    *retry = (struct retry){0};
}

bool plan_is_exact(struct worker *worker, const struct plan *plan)
{
    struct place *place = place_find(worker, plan->spec.own_target, plan->spec.target);
    bool has_objects = place == NULL || target_has_objects(place->target.type);
    place_drop(place);
    return has_objects || plan->spec.table[0] != '\0';
}

struct place *place_of(const struct sending *s, enum place_role role, struct error *error)
{
    const struct spec *spec = &s->plan->spec;
    const char *name = role == PLACE_MAIN     ? spec->target
                       : role == PLACE_BACKUP ? spec->backup
                                              : spec->function;
    if (name[0] == '\0') {
        (void)error_set(error, STATUS_NOT_FOUND, "it has no backup");
        return NULL;
    }
    return place_find_bound(s->transfer->worker, role == PLACE_MAIN && spec->own_target, name,
                            spec->function_name, error);
}
