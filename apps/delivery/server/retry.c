/* What fails is tried again until it works, or until the shard is somebody else's. */
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include "apps/delivery/server/worker.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/trace.h"

enum {
    FIRST_MS = 250,
    DOUBLED_MAX_MS = 4000, /* beyond it a pause is a part of the trouble so far, so that ... */
    PARTS = 10,            /* ... a target that is back is not left alone for as long again */
    MAX_MS = 120000,
    ASKED_MAX_MS = 600000, /* a target may ask for more patience, but not for ever */
    STEP_MS = 100,         /* how soon a pause notices that it is to end */
    JITTER_PERCENT = 15,
};

void lane_tell(struct lane *lane, const char *trouble)
{
    (void)pthread_mutex_lock(&lane->lock);
    if (trouble[0] != '\0' && strcmp(lane->trouble, trouble) != 0) {
        trace(TRACE_WARNING, "delivery", "%s, %s: %s", lane->delivery->name,
              weir_lease_shard(lane->lease), trouble);
    }
    (void)snprintf(lane->trouble, sizeof(lane->trouble), "%s", trouble);
    (void)pthread_cond_broadcast(&lane->news);
    (void)pthread_mutex_unlock(&lane->lock);
}

/* So that those that failed together do not come again together. */
static uint64_t scatter(uint64_t ms)
{
    uint16_t noise;
    uint64_t part = ms * JITTER_PERCENT / 100;
    if (getrandom(&noise, sizeof(noise), 0) != sizeof(noise)) {
        return ms;
    }
    return ms - part + 2 * part * noise / UINT16_MAX;
}

void retry_wait(struct retry *retry, struct lane *lane, const struct sink *sink, const char *why)
{
    struct worker *worker = lane->delivery->worker;
    uint64_t asked = sink == NULL ? 0 : sink_retry_after_ms(sink);
    if (retry->attempts++ == 0) {
        retry->since_ms = clock_steady_ms();
        retry->ms = FIRST_MS;
    }
    atomic_fetch_add(&worker->failures, 1);
    lane_tell(lane, why);
    uint64_t ms = asked > ASKED_MAX_MS ? ASKED_MAX_MS : asked > 0 ? asked : scatter(retry->ms);
    uint64_t places = retry->attempts == 1 ? atomic_load(&worker->places_changed) : retry->places;
    for (uint64_t past = 0;
         past < ms && !atomic_load(&lane->stop) && places == atomic_load(&worker->places_changed);
         past += STEP_MS) {
        clock_sleep_ms(STEP_MS);
    }
    uint64_t most = max_u64((clock_steady_ms() - retry->since_ms) / PARTS, DOUBLED_MAX_MS);
    retry->ms = min_u64(2 * retry->ms, min_u64(most, MAX_MS));
    retry->places = atomic_load(&worker->places_changed);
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

static const char *name_of(const struct spec *spec, enum place_role role)
{
    return role == PLACE_MAIN ? spec->target : role == PLACE_BACKUP ? spec->backup : spec->function;
}

static struct place *find(struct lane *lane, const struct spec *spec, enum place_role role)
{
    const char *name = name_of(spec, role);
    return name[0] == '\0'
               ? NULL
               : place_find(lane->delivery->worker, role == PLACE_MAIN && spec->own_target, name);
}

/* What was gathered for a target goes there, also when the definition has another one by now:
 * objects under way could be in both. Only when the old one is deleted the new one gets them. */
struct place *place_of(struct lane *lane, enum place_role role, struct error *error)
{
    const struct spec *spec = &lane->sent_plan->spec;
    struct place *place = find(lane, spec, role);
    if (place == NULL) {
        (void)pthread_mutex_lock(&lane->lock);
        place = find(lane, &lane->newest->spec, role);
        (void)pthread_mutex_unlock(&lane->lock);
    }
    if (place == NULL) {
        const char *name = name_of(spec, role);
        if (name[0] == '\0') {
            (void)error_set(error, STATUS_NOT_FOUND,
                            "records are refused, and no --backup says where such go");
        } else {
            (void)error_set(error, STATUS_NOT_FOUND, "there is no target %s", name);
        }
    }
    return place;
}
