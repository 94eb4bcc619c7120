#include "apps/worker/probes.h"

#include <stdio.h>
#include <string.h>

enum {
    ASKED_MS = 10000, /* outlasts an election, which loses the heartbeats */
    MARGIN_MS = 1000, /* for a heartbeat's way, by which another worker's times are uncertain */
};

static bool is_about(const struct probe_result *result, uint64_t work, const char *resource)
{
    return result->work == work && strcmp(result->resource, resource) == 0;
}

static struct probe *find(struct probes *probes, uint64_t work, const char *resource)
{
    for (size_t i = 0; i < probes->count; i++) {
        if (is_about(&probes->own[i].result, work, resource)) {
            return &probes->own[i];
        }
    }
    return NULL;
}

/* NULL: there is no room. */
static struct probe *find_or_add(struct probes *probes, int64_t due_ms, uint64_t work,
                                 const char *resource)
{
    struct probe *probe = find(probes, work, resource);
    if (probe == NULL && probes->count < PROBES_MAX && strlen(resource) < PROBE_RESOURCE_BYTES) {
        probe = &probes->own[probes->count++];
        *probe = (struct probe){.result.work = work, .due_ms = due_ms};
        memcpy(probe->result.resource, resource, strlen(resource));
    }
    return probe;
}

/* ---- probing ---- */

void probes_suspect(struct probes *probes, int64_t now_ms, uint64_t work, const char *resource)
{
    size_t suspects = 0;
    for (size_t i = 0; i < probes->count; i++) {
        suspects += probes->own[i].result.work == work && probes->own[i].suspected_until_ms != 0;
    }
    struct probe *probe = suspects < PROBES_PER_WORK
                              ? find_or_add(probes, now_ms + PROBE_EVERY_MS, work, resource)
                              : NULL;
    if (probe != NULL && probe->suspected_until_ms == 0) {
        probe->suspected_until_ms = now_ms + PROBE_TURN_MS;
    }
}

const struct probe *probes_next(const struct probes *probes, int64_t now_ms)
{
    const struct probe *next = NULL;
    for (size_t i = 0; probes->peers != NULL && i < probes->count; i++) {
        if (probes->own[i].due_ms <= (next != NULL ? next->due_ms : now_ms)) {
            next = &probes->own[i];
        }
    }
    return next;
}

void probes_record(struct probes *probes, int64_t now_ms, uint64_t work, const char *resource,
                   const struct error *error)
{
    struct probe *probe = find(probes, work, resource);
    if (probe == NULL) {
        return;
    }
    enum probe_outcome outcome = error == NULL ? PROBE_PASSED : PROBE_FAILED;
    if (probe->result.outcome != outcome) {
        probe->result.outcome = outcome;
        probe->result.first_ms = now_ms;
    }
    probe->result.last_ms = now_ms;
    probe->due_ms = now_ms + PROBE_EVERY_MS;
    if (error == NULL) {
        probe->suspected_until_ms = 0;
    } else {
        probe->error = *error;
    }
    probe->result.asks = probe->suspected_until_ms != 0;
}

/* ---- heartbeats ---- */

void probes_write(const struct probes *probes, int64_t now_ms, struct json *json)
{
    json_array_begin(json, "probes");
    for (size_t i = 0; i < probes->count; i++) {
        const struct probe_result *result = &probes->own[i].result;
        if (result->outcome != PROBE_UNTRIED) {
            json_object_begin(json, NULL);
            json_signed(json, "work", (int64_t)result->work);
            json_string(json, "resource", result->resource);
            json_bool(json, "passed", result->outcome == PROBE_PASSED);
            json_signed(json, "first_age_ms", now_ms - result->first_ms);
            json_signed(json, "last_age_ms", now_ms - result->last_ms);
            json_bool(json, "asks", result->asks);
            json_bool(json, "yields", result->yields);
            json_object_end(json);
        }
    }
    json_array_end(json);
}

void probes_forget_peers(struct probes *probes)
{
    arena_release(&probes->arena);
    probes->arena = (struct arena){0};
    probes->peers = NULL;
}

static int64_t read_time(const struct value *item, const char *name, int64_t written_ms)
{
    int64_t age_ms = value_int(item, name, 0);
    return written_ms - (age_ms > 0 && age_ms < INT64_MAX / 2 ? age_ms : 0);
}

void probes_add_peer(struct probes *probes, int64_t written_ms, struct bytes id,
                     const struct value *heartbeat)
{
    const struct value *list = value_get(heartbeat, "probes");
    const struct value *rejections = value_get(heartbeat, "rejections");
    struct probe_peer *peer = arena_take(&probes->arena, sizeof(*peer));
    struct probe_result *results = arena_take(
        &probes->arena, (value_count(list) + value_count(rejections) + 1) * sizeof(*results));
    if (peer == NULL || results == NULL) {
        return;
    }
    *peer = (struct probe_peer){
        .next = probes->peers, .id = arena_copy(&probes->arena, id), .results = results};
    probes->peers = peer;
    for (const struct value *item = value_first(rejections); item != NULL; item = item->next) {
        /* Only for probes_peer_yields(): there is nothing to probe. */
        results[peer->count++] = (struct probe_result){.work = (uint64_t)value_int(item, "work", 0),
                                                       .yields = value_bool(item, "yields", false)};
    }
    for (const struct value *item = value_first(list); item != NULL; item = item->next) {
        const char *resource = value_text(&probes->arena, item, "resource");
        if (resource == NULL) {
            continue;
        }
        struct probe_result *result = &results[peer->count++];
        *result = (struct probe_result){.work = (uint64_t)value_int(item, "work", 0),
                                        .outcome = value_bool(item, "passed", false) ? PROBE_PASSED
                                                                                     : PROBE_FAILED,
                                        .first_ms = read_time(item, "first_age_ms", written_ms),
                                        .last_ms = read_time(item, "last_age_ms", written_ms),
                                        .asks = value_bool(item, "asks", false),
                                        .yields = value_bool(item, "yields", false)};
        (void)snprintf(result->resource, sizeof(result->resource), "%s", resource);
        struct probe *own =
            result->asks ? find_or_add(probes, written_ms, result->work, resource) : NULL;
        if (own != NULL) {
            own->asked_until_ms = written_ms + ASKED_MS;
        }
    }
}

/* ---- deciding ---- */

/* The start or the end of a general outage does not look like this. A failure may be recorded one
 * timeout after its cause has ended, so the last one does not count in full. */
static bool has_passed_meanwhile(const struct probe_peer *peer, const struct probe_result *own)
{
    for (size_t i = 0; own->outcome == PROBE_FAILED && i < peer->count; i++) {
        const struct probe_result *other = &peer->results[i];
        if (is_about(other, own->work, own->resource)) {
            return other->outcome == PROBE_PASSED && other->last_ms > own->first_ms + MARGIN_MS &&
                   other->first_ms + PROBE_EVERY_MS + MARGIN_MS < own->last_ms;
        }
    }
    return false;
}

/* Whether the peer fails at something for this work that does not fail here. */
static bool lacks_more(struct probes *probes, const struct probe_peer *peer, uint64_t work)
{
    for (size_t i = 0; i < peer->count; i++) {
        const struct probe_result *other = &peer->results[i];
        if (other->work == work && other->outcome == PROBE_FAILED) {
            const struct probe *own = find(probes, work, other->resource);
            enum probe_outcome outcome = own == NULL ? PROBE_UNTRIED : own->result.outcome;
            if (outcome == PROBE_PASSED || (outcome == PROBE_UNTRIED && other->yields)) {
                return true;
            }
        }
    }
    return false;
}

static void decide(struct probes *probes, int64_t now_ms, struct probe *probe)
{
    struct probe_result *result = &probe->result;
    result->yields = false;
    for (const struct probe_peer *peer = probes->peers; peer != NULL; peer = peer->next) {
        if (has_passed_meanwhile(peer, result)) {
            probe->suspected_until_ms = now_ms + PROBE_TURN_MS;
            result->yields |= !lacks_more(probes, peer, result->work);
        }
    }
    if (probe->suspected_until_ms <= now_ms) {
        probe->suspected_until_ms = 0;
    }
    result->asks = result->outcome == PROBE_FAILED && probe->suspected_until_ms != 0;
}

void probes_decide(struct probes *probes, int64_t now_ms)
{
    for (size_t i = probes->count; i-- > 0;) {
        struct probe *probe = &probes->own[i];
        decide(probes, now_ms, probe);
        if (probe->suspected_until_ms == 0 && probe->asked_until_ms <= now_ms) {
            *probe = probes->own[--probes->count];
        }
    }
}

bool probes_yield(const struct probes *probes, uint64_t work)
{
    for (size_t i = 0; i < probes->count; i++) {
        if (probes->own[i].result.work == work && probes->own[i].result.yields) {
            return true;
        }
    }
    return false;
}

bool probes_peer_yields(const struct probes *probes, struct bytes id, uint64_t work)
{
    for (const struct probe_peer *peer = probes->peers; peer != NULL; peer = peer->next) {
        for (size_t i = 0; i < peer->count && bytes_equal(peer->id, id); i++) {
            if (peer->results[i].work == work && peer->results[i].yields) {
                return true;
            }
        }
    }
    return false;
}
