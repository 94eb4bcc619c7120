/* WINDOWED BY STAGGER: each key has a window of its own, from its first row on. All have the same
 * length, so they close in the order in which they were opened. */
#include <stdlib.h>

#include "apps/analytics/operator/internal.h"
#include "base/array.h"

/* In the payload of a key's entry. */
struct opening {
    bool is_open;
    uint32_t place; /* in the queue */
    int64_t number; /* of the window */
};

struct waiting {
    int64_t end;
    size_t group;
};

struct stagger {
    struct op op;
    struct groups groups;
    int64_t length_ms;
    struct waiting *queue; /* [first, last) are open */
    size_t first, last, capacity;
    int64_t opened; /* windows so far */
};

static struct opening *opening_of(const struct stagger *s, size_t group)
{
    return keyed_payload(&s->groups.keyed, group);
}

static bool is_kept(void *payload, void *context)
{
    (void)context;
    const struct opening *opening = payload;
    return opening->is_open;
}

/* Forgets the keys whose windows are closed; the places of the others change. */
static void sweep(struct stagger *s)
{
    keyed_sweep(&s->groups.keyed, is_kept, NULL);
    for (size_t i = 0; i < s->groups.keyed.count; i++) {
        s->queue[opening_of(s, i)->place].group = i;
    }
    groups_forget(&s->groups,
                  s->first < s->last ? opening_of(s, s->queue[s->first].group)->number : s->opened);
}

static void close_until(struct stagger *s, int64_t now)
{
    size_t closed = 0;
    for (; s->first < s->last && s->queue[s->first].end <= now; s->first++, closed++) {
        size_t group = s->queue[s->first].group;
        groups_give(&s->op, &s->groups, group, s->queue[s->first].end);
        opening_of(s, group)->is_open = false;
    }
    if (closed > 0) {
        groups_flush(&s->op, &s->groups);
        size_t open = s->last - s->first;
        if (s->groups.keyed.count > 1024 && s->groups.keyed.count > open * 2) {
            sweep(s);
        }
    }
}

static bool open_window(struct stagger *s, size_t group, int64_t time)
{
    if (s->last == s->capacity && s->first > s->capacity / 2) {
        s->last -= s->first;
        memmove(s->queue, s->queue + s->first, s->last * sizeof(*s->queue));
        s->first = 0;
        for (size_t i = 0; i < s->last; i++) {
            opening_of(s, s->queue[i].group)->place = (uint32_t)i;
        }
    }
    if (!ARRAY_ROOM(s->queue, s->last, s->capacity)) {
        return false;
    }
    *opening_of(s, group) = (struct opening){true, (uint32_t)s->last, s->opened++};
    s->queue[s->last++] = (struct waiting){time + s->length_ms, group};
    return true;
}

static void stagger_rows(struct op *op, unsigned side, const struct rows *given)
{
    (void)side;
    struct stagger *s = CONTAINER_OF(op, struct stagger, op);
    const struct column *terms[GROUP_TERMS_MAX], *arguments[AGGREGATES_MAX];
    uint16_t selection[BATCH_ROWS];
    struct rows rows;
    groups_run(op, &s->groups, given, &rows, selection, terms, arguments);
    EACH_ROW(&rows, r)
    {
        int64_t time = batch_time(rows.batch, r);
        close_until(s, time);
        size_t group = groups_find(&s->groups, terms, r, keyed_hash(&s->groups.keyed, terms, r));
        if (group != SIZE_MAX && !opening_of(s, group)->is_open) {
            memset(groups_states(&s->groups, group), 0, s->groups.count * sizeof(struct state));
            group = open_window(s, group, time) ? group : SIZE_MAX;
        }
        if (group == SIZE_MAX) {
            flow_fail(op->flow, "out of memory");
            return;
        }
        groups_add(&s->groups, group, opening_of(s, group)->number, arguments, r);
    }
    groups_compact(&s->groups);
    operator_count(op, groups_bytes(&s->groups) + s->capacity * sizeof(*s->queue));
}

static void stagger_time(struct op *op, int64_t now)
{
    close_until(CONTAINER_OF(op, struct stagger, op), now);
}

static int64_t stagger_next(struct op *op)
{
    const struct stagger *s = CONTAINER_OF(op, struct stagger, op);
    return s->first < s->last ? s->queue[s->first].end : TIME_NEVER;
}

static void stagger_finish(struct op *op)
{
    close_until(CONTAINER_OF(op, struct stagger, op), TIME_NEVER);
}

static int64_t stagger_reach(struct op *op, int64_t time)
{
    (void)op; /* each window of a key begins where the one before it ended */
    (void)time;
    return REACH_OF_ROWS_MS;
}

static void stagger_release(struct op *op)
{
    struct stagger *s = CONTAINER_OF(op, struct stagger, op);
    groups_release(&s->groups);
    free(s->queue);
}

struct op *stagger_new(struct arena *arena, const struct terms *keys, int64_t length_ms,
                       const struct aggregate *aggregates, size_t count)
{
    static const struct operator_kind kind = {.name = "stagger window",
                                              .rows = stagger_rows,
                                              .time = stagger_time,
                                              .next_time = stagger_next,
                                              .finish = stagger_finish,
                                              .reach = stagger_reach,
                                              .release = stagger_release};
    struct stagger *s = arena_take(arena, sizeof(*s));
    if (!s || !groups_init(&s->groups, arena, keys, aggregates, count, sizeof(struct opening))) {
        return NULL;
    }
    s->op.kind = &kind;
    s->length_ms = length_ms;
    return &s->op;
}
