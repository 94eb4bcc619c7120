/* What is remembered of shards and streams; what follows from it is in plan.c. */
#include "controller/core/scaling/scaling.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/minmax.h"
#include "controller/core/scaling/internal.h"

enum { WAKING_MS = 500 }; /* that the first report after idleness covers (control.proto) */

struct scaling *scaling_new(const struct scaling_config *config)
{
    struct scaling *s = calloc(1, sizeof(*s));
    if (s != NULL) {
        s->config = *config;
    }
    return s;
}

void scaling_free(struct scaling *s)
{
    if (s != NULL) {
        idmap_free_nodes(&s->tracks);
        free(s->rest);
        free(s);
    }
}

void scaling_clear(struct scaling *s)
{
    idmap_free_nodes(&s->tracks);
    s->rest_count = 0;
}

/* ---- shards ---- */

const struct track *scaling_track(const struct scaling *s, uint64_t shard)
{
    return (const struct track *)idmap_find(&s->tracks, shard);
}

static uint64_t part_length(const struct scaling *s)
{
    uint64_t length = s->config.idle_ms / SCALING_IDLE_PARTS;
    return length == 0 ? 1 : length;
}

static void advance_parts(const struct scaling *s, struct track *t, uint64_t now_ms)
{
    uint64_t length = part_length(s);
    while (now_ms >= t->part_ms + length) {
        memmove(t->peak + 1, t->peak, sizeof(t->peak) - sizeof(t->peak[0]));
        t->peak[0] = t->mean; /* until the next window ends, it goes on like that */
        t->part_ms += length;
    }
}

static void end_window(const struct scaling *s, struct track *t, uint64_t now_ms)
{
    if (now_ms - t->window_ms < s->config.window_ms || t->time_ms == 0) {
        return;
    }
    t->mean = (uint32_t)(t->weight / t->time_ms);
    t->has_mean = true;
    t->window_ms = now_ms;
    t->weight = t->time_ms = 0;
    if (t->mean > t->peak[0]) {
        t->peak[0] = t->mean;
    }
}

static void pass_idle_time(const struct scaling *s, struct track *t, uint64_t until_ms)
{
    while (t->last_ms < until_ms) {
        uint64_t window_end_ms = max_u64(t->window_ms + s->config.window_ms, t->last_ms + 1);
        uint64_t to_ms = min_u64(until_ms, window_end_ms);
        t->time_ms += to_ms - t->last_ms;
        t->last_ms = to_ms;
        end_window(s, t, to_ms);
        advance_parts(s, t, to_ms);
    }
}

void scaling_extend_idle(struct scaling *s, uint64_t now_ms, uint64_t shard, bool is_observed)
{
    struct track *t = (struct track *)idmap_find(&s->tracks, shard);
    if (t != NULL && !is_observed) {
        t->is_idle = false;
    } else if (t != NULL && t->is_idle && now_ms > WAKING_MS) {
        pass_idle_time(s, t, now_ms - WAKING_MS);
    }
}

enum status scaling_report(struct scaling *s, uint64_t now_ms, const struct scaling_report *report)
{
    scaling_extend_idle(s, now_ms, report->shard, true);
    struct track *t = (struct track *)idmap_find(&s->tracks, report->shard);
    /* Who was silent for so long has been led elsewhere, or by nobody: what was is not what is. */
    bool fresh = t == NULL || now_ms - t->last_ms > 4 * s->config.window_ms;
    if (t == NULL) {
        t = malloc(sizeof(*t));
        if (t == NULL) {
            return STATUS_NO_MEMORY;
        }
        t->node.key = report->shard;
        idmap_insert(&s->tracks, &t->node);
    }
    if (fresh) {
        *t = (struct track){.node = t->node,
                            .is_idle = report->is_idle,
                            .first_ms = now_ms,
                            .last_ms = now_ms,
                            .window_ms = now_ms,
                            .part_ms = now_ms};
        return STATUS_OK; /* for which time it speaks is not known */
    }
    uint64_t elapsed_ms = now_ms - t->last_ms;
    uint32_t permille = report->permille < 100000 ? report->permille : 100000;
    t->weight += permille * elapsed_ms;
    t->time_ms += elapsed_ms;
    t->last_ms = now_ms;
    t->can_split = report->can_split;
    t->split = report->split;
    t->is_idle = report->is_idle;
    end_window(s, t, now_ms);
    advance_parts(s, t, now_ms);
    return STATUS_OK;
}

/* ---- streams ---- */

/* Where the stream's row is, or belongs. */
static size_t rest_place(const struct scaling *s, uint32_t stream)
{
    ARRAY_SEARCH(size_t, low, s->rest_count, s->rest[low].stream < stream);
    return low;
}

bool scaling_rest_of(const struct scaling *s, uint32_t stream, uint64_t *out_ms)
{
    size_t at = rest_place(s, stream);
    bool found = at < s->rest_count && s->rest[at].stream == stream;
    if (found) {
        *out_ms = s->rest[at].since_ms;
    }
    return found;
}

void scaling_rest(struct scaling *s, uint64_t now_ms, uint32_t stream)
{
    size_t at = rest_place(s, stream);
    if (at == s->rest_count || s->rest[at].stream != stream) {
        if (!ARRAY_ROOM(s->rest, s->rest_count, s->rest_capacity)) {
            return; /* it may be asked sooner than it should; the command still judges */
        }
        memmove(&s->rest[at + 1], &s->rest[at], (s->rest_count - at) * sizeof(*s->rest));
        s->rest_count++;
        s->rest[at].stream = stream;
    }
    s->rest[at].since_ms = now_ms;
}

void scaling_tidy(struct scaling *s, uint64_t now_ms)
{
    const struct scaling_config *c = &s->config;
    uint64_t longest = c->idle_ms + c->cooldown_ms + 8 * c->window_ms;
    uint64_t since_ms = now_ms > longest ? now_ms - longest : 0;
    size_t kept = 0;
    for (size_t i = 0; i < s->rest_count; i++) {
        if (s->rest[i].since_ms >= since_ms) {
            s->rest[kept++] = s->rest[i];
        }
    }
    s->rest_count = kept;
    IDMAP_FOR_EACH (node, &s->tracks) {
        if (((struct track *)node)->last_ms < since_ms) {
            idmap_remove(&s->tracks, node);
            free(node);
        }
    }
}
