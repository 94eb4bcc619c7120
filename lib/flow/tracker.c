#include "lib/flow/tracker.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/list.h"
#include "base/minmax.h"
#include "base/text.h"

enum {
    TAKEOVERS_MAX = 2, /* as in a rolling upgrade; more are a crash loop */
    OWN_PACE_MAX_MS = 30 * 60 * 1000,
    REQUEST_GAP_MS = 27 * 1000, /* above a long poll */
    REBALANCE_MS = 60 * 1000,
    REBALANCES_MAX = 10,
    REPORT_DELAY_MS = 1000, /* a broker's report may have been under way for so long */
    PLACE_SAMPLES = 6, /* a refusal waits up to 2 s for its report, and 2 s more for a sample */
};
_Static_assert((int)REQUEST_GAP_MS < (int)FLOW_STALLED_MS, "a single request is no stall");

/* For how long a condition has held in every sample. */
struct period {
    bool holds;
    uint64_t since_ms;
};

struct place_history {
    struct {
        uint64_t next, ms;    /* `ms` is 0 if there is none */
    } samples[PLACE_SAMPLES]; /* the newest first */
    uint64_t counted;         /* the loss of the records below it */
    uint64_t refused;         /* the last refusal that it was compared with */
    bool was_reported;
};

struct lane_history {
    struct idmap_node node;
    uint64_t round;
    uint64_t position, requests, tenure, first, end, waiting; /* of the last sample */
    struct place_history places;
    struct period still, failing, unattended, unreported;
    uint64_t requested_until_ms, pace_ms, expired, expired_at_ms, sampled_ms, stalled_ms;
    uint32_t takeovers; /* this and the next: while it has stood still */
    bool was_hindered;
};

static uint64_t period_update(struct period *period, bool holds, uint64_t now_ms)
{
    if (!holds || !period->holds) {
        *period = (struct period){holds, now_ms};
    }
    return now_ms - period->since_ms;
}

static void copy_text(char *to, size_t size, const char *text)
{
    struct bytes cut = utf8_cut(bytes_of_string(text == NULL ? "" : text), size - 1);
    (void)snprintf(to, size, "%.*s", (int)cut.size, (const char *)cut.data);
}

/* ---- the tables ---- */

static uint64_t key_of(const char *id)
{
    return hash_name(bytes_of_string(id));
}

/* Of entries that begin with their node. A new one is zeroed. */
static void *find_or_add(struct flow_tracker *tracker, struct idmap *map, uint64_t key, size_t size)
{
    struct idmap_node *node = idmap_find(map, key);
    if (node != NULL) {
        return node;
    }
    node = map == &tracker->flows && map->count >= FLOWS_MAX ? NULL : calloc(1, size);
    if (node != NULL) {
        node->key = key;
    }
    if (node == NULL || !idmap_add(map, node)) {
        free(node);
        tracker->is_incomplete = true;
        return NULL;
    }
    return node;
}

struct flow *flow_tracker_find(const struct flow_tracker *tracker, const char *id)
{
    struct idmap_node *node = idmap_find(&tracker->flows, key_of(id));
    return node == NULL ? NULL : CONTAINER_OF(node, struct flow, node);
}

void flow_tracker_begin(struct flow_tracker *tracker, uint64_t now_ms)
{
    tracker->round++;
    tracker->now_ms = now_ms;
    tracker->is_incomplete = false;
}

void flow_tracker_end(struct flow_tracker *tracker)
{
    IDMAP_FOR_EACH (node, &tracker->flows) {
        if (CONTAINER_OF(node, struct flow, node)->round != tracker->round) {
            idmap_remove(&tracker->flows, node);
            free(node);
        }
    }
    IDMAP_FOR_EACH (node, &tracker->lanes) {
        if (CONTAINER_OF(node, struct lane_history, node)->round != tracker->round) {
            idmap_remove(&tracker->lanes, node);
            free(node);
        }
    }
}

void flow_tracker_clear(struct flow_tracker *tracker)
{
    flow_tracker_begin(tracker, tracker->now_ms);
    flow_tracker_end(tracker);
}

struct flow *flow_track(struct flow_tracker *tracker, Weir__Flow__Kind kind, const char *name,
                        const char *detail)
{
    char id[FLOW_ID_BYTES] = "";
    flow_id(kind, name, detail, id);
    struct flow *flow = find_or_add(tracker, &tracker->flows, key_of(id), sizeof(*flow));
    if (flow == NULL || flow->round == tracker->round) {
        return flow;
    }
    if (flow->round == 0) {
        memcpy(flow->id, id, sizeof(id));
        copy_text(flow->name, sizeof(flow->name), name);
        copy_text(flow->detail, sizeof(flow->detail), detail);
        flow->advanced_at_ms = tracker->now_ms;
    }
    flow->round = tracker->round;
    flow->source[0] = flow->error[0] = flow->runner[0] = '\0';
    weir__flow__init(&flow->facts);
    flow->facts.kind = kind;
    flow->facts.name = flow->name;
    flow->facts.detail = flow->detail;
    flow->facts.source = flow->source;
    flow->facts.error = flow->error;
    flow->facts.runner = flow->runner;
    flow->facts.advanced_ms = tracker->now_ms - flow->advanced_at_ms;
    return flow;
}

/* Each rebalance puts a time off by a minute, which so tells how many were too many. */
void flow_track_generation(const struct flow_tracker *tracker, struct flow *flow,
                           uint64_t generation)
{
    const uint64_t now_ms = tracker->now_ms, most_ms = (uint64_t)REBALANCES_MAX * REBALANCE_MS;
    if (generation != flow->generation) {
        flow->generation = generation;
        flow->rebalanced_at_ms = now_ms;
        flow->restless_until_ms = min_u64(max_u64(flow->restless_until_ms, now_ms) + REBALANCE_MS,
                                          now_ms + most_ms + REBALANCE_MS);
    }
    flow->facts.keeps_rebalancing = now_ms < flow->rebalanced_at_ms + REBALANCE_MS &&
                                    flow->restless_until_ms > flow->rebalanced_at_ms + most_ms;
}

/* ---- a lane ---- */

/* Compares a sample with the one before it. Returns whether the lane has advanced. */
static bool compare(struct lane_history *last, const struct flow_lane *lane, uint64_t now_ms)
{
    if (lane->requests != last->requests) {
        last->requested_until_ms = now_ms + REQUEST_GAP_MS;
    }
    if (lane->position != last->position) {
        if (lane->has_own_pace && !last->was_hindered) {
            last->pace_ms = min_u64(2 * (now_ms - last->still.since_ms), OWN_PACE_MAX_MS);
        }
        last->still.holds = false;
        return true;
    }
    last->takeovers += !lane->is_unattended && lane->tenure != last->tenure;
    /* By size, even records that have arrived since the last sample may be gone. */
    uint64_t at_risk =
        lane->share_of_size > 0 && last->end > 0 ? lane->first - last->first : last->waiting;
    if (lane->first > last->first && lane->end >= last->end && at_risk > 0) {
        uint64_t expected = last->waiting + (lane->end - last->end);
        if (expected > lane->waiting) {
            last->expired += min_u64(expected - lane->waiting, at_risk);
            last->expired_at_ms = now_ms;
        }
    }
    return false;
}

/* Where the lane was when the reader was refused, or somewhat before. */
static uint64_t next_at_refusal(const struct place_history *h, const struct flow_place *place,
                                uint64_t now_ms)
{
    const uint64_t ago_ms = place->refused_ms + REPORT_DELAY_MS;
    uint64_t next = place->next, next_ago_ms = place->still_ms;
    for (size_t i = 0; i < PLACE_SAMPLES && h->samples[i].ms != 0 && next_ago_ms <= ago_ms; i++) {
        next = h->samples[i].next;
        next_ago_ms = now_ms - h->samples[i].ms;
    }
    return next;
}

/* Whether records that the lane had not checkpointed have gone since the last sample.
 *
 * Samples alone cannot tell. Suppose that a lane was at 10, and now both it and the first record are
 * at 50. It may have read up to 50 and then deleted what it had read, as Kafka Streams does. Or it was
 * passed, skipped to 50 and committed. Only in that case has a broker refused a reader. */
static bool is_passed(struct place_history *h, const struct flow_place *place, uint64_t now_ms)
{
    const uint64_t gone = max_u64(place->removed, place->refused);
    bool is = place->is_reported && gone > max_u64(place->next, h->counted);
    if (place->is_reported && place->refused > max_u64(h->refused, h->counted)) {
        is |= next_at_refusal(h, place, now_ms) < place->refused;
        h->refused = place->refused;
    }
    h->counted = is ? gone : h->counted;
    memmove(h->samples + 1, h->samples, sizeof(h->samples) - sizeof(h->samples[0]));
    h->samples[0].next = place->next;
    h->samples[0].ms = now_ms;
    return is;
}

/* `is_counted`: compare() has found the same loss. One that is there from the start has no known
 * time, and may have been acknowledged under another controller. It is dated back, so that it is a
 * finding only once it has been stored as a new one. */
static void add_passing(struct lane_history *last, const struct flow_place *place, bool is_counted,
                        uint64_t now_ms)
{
    struct place_history *h = &last->places;
    if (!place->is_known) {
        *h = (struct place_history){0};
        return;
    }
    if (is_passed(h, place, now_ms) && !is_counted) {
        last->expired++;
        last->expired_at_ms = h->was_reported ? now_ms : now_ms - FLOW_DROPPING_MS;
    }
    h->was_reported |= place->is_reported;
}

static void add_progress(struct flow *flow, struct lane_history *last, const struct flow_lane *lane,
                         uint64_t now_ms)
{
    Weir__Flow *facts = &flow->facts;
    bool is_due = lane->has_work && (!lane->is_on_request || now_ms < last->requested_until_ms);
    if (lane->is_queued && last->still.holds) {
        last->still.since_ms += now_ms - last->sampled_ms;
    }
    uint64_t still_ms = period_update(&last->still, is_due, now_ms);
    if (still_ms == 0) {
        last->takeovers = 0;
        last->was_hindered = false;
    }
    last->was_hindered |= lane->is_unattended || lane->is_failing || lane->is_unreported;
    uint64_t hold_ms =
        max_u64(lane->hold_ms, last->pace_ms) * (1 + min_u64(last->takeovers, TAKEOVERS_MAX));
    last->stalled_ms = still_ms >= hold_ms + FLOW_STALLED_MS ? still_ms : 0;
    bool is_slowest = still_ms > 0 && (facts->still_ms == 0 ||
                                       still_ms + facts->hold_ms > facts->still_ms + hold_ms);
    if (is_slowest) {
        facts->still_ms = still_ms;
        facts->hold_ms = hold_ms;
    }
    if (lane->runner != NULL && (is_slowest || flow->runner[0] == '\0')) {
        copy_text(flow->runner, sizeof(flow->runner), lane->runner);
    }
}

static double part_of_retention(uint64_t age_ms, uint64_t retention_ms)
{
    return (double)age_ms / (double)(retention_ms == 0 ? UINT64_MAX : retention_ms);
}

static void add_backlog(struct flow *flow, const struct flow_lane *lane)
{
    Weir__Flow *facts = &flow->facts;
    /* If 10 minutes of records fill half of the size, the oldest will go at the age of 20. */
    bool is_by_size = lane->share_of_size > part_of_retention(lane->oldest_ms, lane->retention_ms);
    uint64_t oldest_ms = is_by_size ? max_u64(lane->oldest_ms, 1000) : lane->oldest_ms;
    uint64_t retention_ms =
        is_by_size ? (uint64_t)((double)oldest_ms / lane->share_of_size) + 1 : lane->retention_ms;
    bool is_oldest = part_of_retention(oldest_ms, retention_ms) >
                     part_of_retention(facts->oldest_ms, facts->retention_ms);
    facts->waiting += lane->waiting;
    facts->is_upper_bound |= lane->is_upper_bound;
    facts->is_estimate |= lane->is_estimate;
    if (is_oldest) {
        facts->oldest_ms = oldest_ms;
        facts->retention_ms = retention_ms;
        facts->is_by_size = is_by_size;
    }
    if (lane->source != NULL && (is_oldest || flow->source[0] == '\0')) {
        copy_text(flow->source, sizeof(flow->source), lane->source);
    }
}

static void add_drops(Weir__Flow *facts, uint64_t count, uint64_t ago_ms)
{
    if (count > 0) {
        facts->dropped_ms = facts->dropped == 0 ? ago_ms : min_u64(facts->dropped_ms, ago_ms);
        facts->dropped += count;
    }
}

static void add_hindrances(struct flow *flow, struct lane_history *last,
                           const struct flow_lane *lane, uint64_t now_ms)
{
    Weir__Flow *facts = &flow->facts;
    uint64_t failing_ms = period_update(&last->failing, lane->is_failing, now_ms);
    if (lane->is_failing && lane->is_lasting) {
        failing_ms = max_u64(failing_ms, FLOW_FAILING_MS);
    }
    if (lane->error != NULL && (failing_ms > facts->failing_ms || flow->error[0] == '\0')) {
        copy_text(flow->error, sizeof(flow->error), lane->error);
    }
    facts->failing_ms = max_u64(facts->failing_ms, failing_ms);
    facts->unreported_ms = max_u64(facts->unreported_ms,
                                   period_update(&last->unreported, lane->is_unreported, now_ms));
    bool needs_runner = lane->is_unattended && lane->has_work;
    facts->unattended_ms =
        max_u64(facts->unattended_ms, period_update(&last->unattended, needs_runner, now_ms));
    facts->unattended_lanes += needs_runner;
    facts->unattended_waiting += needs_runner ? lane->waiting : 0;
}

void flow_track_lane(struct flow_tracker *tracker, struct flow *flow, const struct flow_lane *lane)
{
    const uint64_t now_ms = tracker->now_ms;
    struct lane_history *last =
        flow == NULL ? NULL
                     : find_or_add(tracker, &tracker->lanes, flow->node.key ^ idmap_mix(lane->id),
                                   sizeof(*last));
    if (last == NULL) {
        return;
    }
    const uint64_t expired = last->expired;
    if (last->round != 0 && compare(last, lane, now_ms)) {
        flow->advanced_at_ms = now_ms;
        flow->facts.advanced_ms = 0;
    }
    flow->facts.lanes++;
    add_passing(last, &lane->place, last->expired != expired, now_ms);
    add_progress(flow, last, lane, now_ms);
    add_backlog(flow, lane);
    add_drops(&flow->facts, lane->dropped, lane->dropped_ms);
    add_drops(&flow->facts, last->expired, now_ms - last->expired_at_ms);
    add_hindrances(flow, last, lane, now_ms);
    last->round = tracker->round;
    last->sampled_ms = now_ms;
    last->position = lane->position;
    last->requests = lane->requests;
    last->tenure = lane->tenure;
    last->first = lane->first;
    last->end = lane->end;
    last->waiting = lane->waiting;
}

uint64_t flow_lane_stalled_ms(const struct flow_tracker *tracker, const struct flow *flow,
                              uint64_t lane)
{
    struct idmap_node *node = idmap_find(&tracker->lanes, flow->node.key ^ idmap_mix(lane));
    return node == NULL ? 0 : CONTAINER_OF(node, struct lane_history, node)->stalled_ms;
}
