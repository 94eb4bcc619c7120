#include "apps/worker/rejections.h"

enum {
    LASTING_MS = 3000, /* others hear of it then, so that a general outage moves nothing */
    FRESH_MS = 5000,
    KNOWN_MS = 10 * 60 * 1000, /* for how long a rejection says something about a worker */
    FORGOTTEN_MS = 24 * 3600 * 1000,
    YIELD_MIN_MS = 60 * 1000,
    YIELD_MAX_MS = 3600 * 1000,
    REST_FACTOR = 4,
};

/* What a firewall, a proxy or a rate limit may respond to one address only. */
static bool is_rejection(uint32_t status)
{
    return status == 401 || status == 403 || status == 429 || (status >= 502 && status <= 504);
}

static bool is_current(const struct rejection *r, int64_t now_ms)
{
    return r->until_ms != 0 || now_ms < r->last_ms + KNOWN_MS;
}

static bool has_lasted(const struct rejection *r, int64_t ms)
{
    return r->first_ms != 0 && r->last_ms >= r->first_ms + ms;
}

/* NULL: there is no room. Recent yields count against the work, which bounds its moves. */
static struct rejection *add(struct rejections *all, int64_t now_ms, uint64_t work,
                             uint32_t endpoint)
{
    struct rejection *place = NULL;
    size_t of_work = 0;
    for (struct rejection *r = all->own; r < all->own + all->count; r++) {
        if (is_current(r, now_ms) && (r->first_ms != 0 || r->yielded_ms != 0)) {
            of_work += r->work == work;
        } else if (place == NULL || r->last_ms < place->last_ms) {
            place = r;
        }
    }
    if (of_work >= REJECTIONS_PER_WORK) {
        return NULL;
    }
    place = all->count < REJECTIONS_MAX ? &all->own[all->count++] : place;
    if (place != NULL) {
        *place =
            (struct rejection){.work = work, .endpoint = endpoint, .has_stand_in = all->has_peers};
    }
    return place;
}

static struct rejection *find(struct rejections *all, uint64_t work, uint32_t endpoint)
{
    for (size_t i = 0; i < all->count; i++) {
        if (all->own[i].work == work && all->own[i].endpoint == endpoint) {
            return &all->own[i];
        }
    }
    return NULL;
}

bool rejections_note(struct rejections *all, int64_t now_ms, uint64_t work, uint32_t endpoint,
                     uint32_t http_status)
{
    struct rejection *r = find(all, work, endpoint);
    if (r == NULL && is_rejection(http_status)) {
        r = add(all, now_ms, work, endpoint);
    }
    if (r == NULL) {
        return false;
    }
    if (!is_rejection(http_status)) {
        r->first_ms = r->general_ms = r->rest_ms = 0;
        return false;
    }
    r->first_ms = r->first_ms != 0 ? r->first_ms : now_ms;
    r->last_ms = now_ms;
    return r->has_stand_in;
}

/* ---- heartbeats ---- */

void rejections_write(const struct rejections *all, int64_t now_ms, struct json *json)
{
    json_array_begin(json, "rejections");
    for (const struct rejection *r = all->own; r < all->own + all->count; r++) {
        if (is_current(r, now_ms)) {
            json_object_begin(json, NULL);
            json_signed(json, "work", (int64_t)r->work);
            json_number(json, "endpoint", r->endpoint);
            json_bool(json, "lasts", has_lasted(r, LASTING_MS));
            json_bool(json, "ended", r->first_ms == 0);
            json_bool(json, "yields", r->until_ms != 0);
            json_object_end(json);
        }
    }
    json_array_end(json);
}

/* Whether an item of the list has this flag for the work, and for the endpoint unless that is NULL. */
static bool has_flag(const struct value *list, const char *flag, uint64_t work,
                     const uint32_t *endpoint)
{
    for (const struct value *item = value_first(list); item != NULL; item = item->next) {
        if ((uint64_t)value_int(item, "work", 0) == work && value_bool(item, flag, false) &&
            (endpoint == NULL || value_int(item, "endpoint", 0) == *endpoint)) {
            return true;
        }
    }
    return false;
}

void rejections_add_peer(struct rejections *all, const struct value *heartbeat)
{
    const struct value *list = value_get(heartbeat, "rejections");
    for (struct rejection *r = all->own; r < all->own + all->count; r++) {
        bool is_able = !has_flag(list, "lasts", r->work, &r->endpoint) &&
                       !has_flag(list, "yields", r->work, NULL) &&
                       !has_flag(value_get(heartbeat, "probes"), "yields", r->work, NULL);
        r->peers.all++;
        r->peers.able += is_able;
        r->peers.accepted += is_able && has_flag(list, "ended", r->work, &r->endpoint);
        r->peers.has_older |= list == NULL;
    }
}

/* ---- deciding ---- */

static void decide(struct rejection *r, int64_t now_ms)
{
    if (r->peers.accepted > 0) {
        r->general_ms = r->rest_ms = 0;
    } else if (r->peers.all > 0 && r->peers.able == 0 && r->first_ms != 0 &&
               is_current(r, now_ms)) {
        r->general_ms = r->general_ms != 0 ? r->general_ms : now_ms;
        r->rest_ms = now_ms + REST_FACTOR * (now_ms - r->general_ms);
    }
    r->has_stand_in = r->peers.able > 0 && !r->peers.has_older && now_ms >= r->rest_ms;
    if (!r->has_stand_in || now_ms >= r->until_ms) {
        r->until_ms = 0;
    }
    if (r->has_stand_in && r->until_ms == 0 && has_lasted(r, REJECTED_MS) &&
        now_ms < r->last_ms + FRESH_MS &&
        (r->yielded_ms == 0 || now_ms >= r->yielded_ms + YIELD_MIN_MS)) {
        int64_t ms = YIELD_MIN_MS + now_ms - r->first_ms;
        r->yielded_ms = now_ms;
        r->until_ms = now_ms + (ms < YIELD_MAX_MS ? ms : YIELD_MAX_MS);
    }
    r->peers = (struct rejection_peers){0};
}

void rejections_decide(struct rejections *all, int64_t now_ms, bool has_peers)
{
    all->has_peers = has_peers;
    for (size_t i = all->count; i-- > 0;) {
        decide(&all->own[i], now_ms);
        if (now_ms > all->own[i].last_ms + FORGOTTEN_MS) {
            all->own[i] = all->own[--all->count];
        }
    }
}

bool rejections_yield(const struct rejections *all, uint64_t work)
{
    for (size_t i = 0; i < all->count; i++) {
        if (all->own[i].work == work && all->own[i].until_ms != 0) {
            return true;
        }
    }
    return false;
}
