/* Hopping and cumulating windows.
 *
 * Between two moments at which a window starts or ends, all rows belong to the same windows. The rows
 * of such a pane are aggregated once, and its groups are then merged into each window. Aggregates
 * with members cannot be merged, so the windows share them (overlap.h).
 *
 * Under SQL_RULES_1 each window has members of its own, and each row is added to each of its windows.
 * The windows that are open when the rules change keep that form. */
#include "lib/sql/operator/overlap.h"
#include "lib/sql/operator/standard.h"

enum { SHARES_MEMBERS = 1 }; /* the mark of a group */

struct hop {
    struct op op;
    struct aggregation aggregation;
    struct hop_window window;
    struct map pane;             /* groups by key */
    int64_t first_end, last_end; /* of the pane's windows */
    struct map windows;          /* groups by the window's end and key */
    int64_t next_end;            /* of all windows that have rows */
    struct state *states;        /* of the pane's group that is being merged */
    struct overlap overlap;
    int64_t unshared_end; /* of the last window with members of its own, or INT64_MIN */
};

/* Into the window of the map's key. */
static void merge_group(struct hop *hop)
{
    struct aggregation *g = &hop->aggregation;
    if (!map_get(&hop->windows)) {
        raw_encode(map_value(&hop->windows), hop->pane.tree.value);
        map_put(&hop->windows);
        return;
    }
    group_decode(g, &hop->pane.found);
    memcpy(hop->states, g->group.states, g->count * sizeof(struct state));
    group_decode(g, &hop->windows.found);
    for (size_t i = 0; i < g->count; i++) {
        aggregate_combine(&g->aggregates[i], &g->group.states[i], &hop->states[i]);
    }
    group_store(g, &hop->windows);
}

/* One window after another, so that both maps are read in their order. */
static void close_pane(struct hop *hop)
{
    for (int64_t end = hop->first_end; end <= hop->last_end && map_first(&hop->pane);
         end += hop->window.slide_ms) {
        do {
            key_encode_integer(map_key(&hop->windows), end);
            raw_encode(&hop->windows.key, hop->pane.tree.key);
            merge_group(hop);
        } while (map_next(&hop->pane));
    }
    map_clear(&hop->pane);
}

static void hop_time(struct op *op, int64_t now)
{
    struct hop *hop = CONTAINER_OF(op, struct hop, op);
    struct aggregation *g = &hop->aggregation;
    if (hop->next_end > now) {
        return;
    }
    close_pane(hop);
    while (time_is_due(hop->next_end = map_first_time(&hop->windows), now)) {
        group_decode(g, &hop->windows.found);
        if (g->group.mark == SHARES_MEMBERS) {
            struct reader key = reader_of(hop->windows.tree.key);
            (void)key_decode_integer(&key);
            overlap_emit(&hop->overlap, key.rest, hop->next_end);
        } else {
            group_emit(g, &g->group, hop->next_end);
            group_forget(g, &g->group);
        }
        map_delete_found(&hop->windows);
    }
    aggregation_flush(g);
}

/* Of the windows that have this time. */
static int64_t last_end_at(const struct hop_window *w, int64_t time)
{
    return w->offset_ms + w->size_ms +
           floor_to(time - w->offset_ms, w->cumulates ? w->size_ms : w->slide_ms);
}

static int64_t first_end_at(const struct hop_window *w, int64_t time)
{
    int64_t base = w->offset_ms + w->size_ms;
    return base + floor_to(time - base, w->slide_ms) + w->slide_ms;
}

static void enter_pane(struct hop *hop, int64_t time)
{
    int64_t first = first_end_at(&hop->window, time), last = last_end_at(&hop->window, time);
    if (first != hop->first_end || last != hop->last_end) {
        close_pane(hop);
        hop->first_end = first;
        hop->last_end = last;
    }
    hop->next_end = first < hop->next_end ? first : hop->next_end;
}

static bool shares_members(const struct hop *hop, int64_t end)
{
    return hop->aggregation.has_members && hop->op.flow->rules >= SQL_RULES_2 &&
           end > hop->unshared_end;
}

/* The map's key is completed with the row's. */
static void add_to_group(struct hop *hop, struct map *map, int64_t end, size_t row)
{
    struct aggregation *g = &hop->aggregation;
    aggregation_key(g, &map->key, row);
    (void)group_load(g, map, row);
    if (shares_members(hop, end)) {
        g->group.mark = SHARES_MEMBERS;
        overlap_add_unshared(&hop->overlap, row);
    } else {
        group_add(g, &g->group, row, NULL);
    }
    group_store(g, map);
}

/* To the pane's windows up to `last_end`, which are all of them unless it is a straggler. */
static void add_row(struct hop *hop, size_t row, int64_t last_end)
{
    if (shares_members(hop, last_end)) {
        overlap_add(&hop->overlap, row, last_end);
    }
    if (last_end == hop->last_end &&
        (!hop->aggregation.has_members || shares_members(hop, hop->first_end))) {
        (void)map_key(&hop->pane);
        add_to_group(hop, &hop->pane, last_end, row);
        return;
    }
    for (int64_t end = hop->first_end; end <= last_end; end += hop->window.slide_ms) {
        key_encode_integer(map_key(&hop->windows), end);
        add_to_group(hop, &hop->windows, end, row);
    }
}

static void hop_rows(struct op *op, unsigned side, const struct rows *given)
{
    (void)side;
    struct hop *hop = CONTAINER_OF(op, struct hop, op);
    struct aggregation *g = &hop->aggregation;
    uint16_t selection[BATCH_ROWS];
    aggregation_run(g, given);
    const struct rows rows = operator_good_rows(op, given, selection);
    EACH_ROW(&rows, r)
    {
        int64_t time = batch_time(rows.batch, r), now = operator_clock(op, time);
        int64_t last_end = last_end_at(&hop->window, time);
        if (last_end <= now) {
            operator_note_late(op);
            continue;
        }
        hop_time(op, now);
        enter_pane(hop, now);
        add_row(hop, r, last_end);
    }
}

static int64_t hop_next(struct op *op)
{
    return CONTAINER_OF(op, struct hop, op)->next_end;
}

static int64_t hop_first_end(struct op *op)
{
    const struct hop_window *window = &CONTAINER_OF(op, struct hop, op)->window;
    return window->offset_ms + window->slide_ms;
}

static int64_t hop_reach(struct op *op, int64_t time)
{
    (void)time;
    return CONTAINER_OF(op, struct hop, op)->window.size_ms;
}

static int64_t hop_oldest_start(struct op *op, int64_t time)
{
    const struct hop_window *w = &CONTAINER_OF(op, struct hop, op)->window;
    return (w->cumulates ? last_end_at(w, time) : first_end_at(w, time)) - w->size_ms;
}

static bool hop_partition(const struct op *op, const bool *const in[2], bool *out)
{
    return aggregation_partition(&((const struct hop *)op)->aggregation, in[0], out);
}

static void split_groups(struct hop *hop, struct map *map, struct hop *other, struct map *from,
                         const struct split *split)
{
    struct aggregation *g = &hop->aggregation;
    struct group *group = &other->aggregation.group;
    for (bool has_more = map_first(from); has_more; has_more = map_next(from)) {
        group_decode(&other->aggregation, &from->found);
        if (group_is_kept(g, &other->aggregation, split)) {
            if (group->mark != SHARES_MEMBERS) {
                members_copy(g, g->next_id + group->id, &other->aggregation, group->id);
            }
            group->id += g->next_id;
            raw_encode(map_key(map), from->tree.key);
            group_encode(g, group, map_value(map));
            map_put(map);
        }
    }
}

/* Each task is in the pane of its last row. Only the latest of those can get more. */
static void hop_split(struct op *op, struct op *from, const struct split *split)
{
    struct hop *hop = CONTAINER_OF(op, struct hop, op), *other = CONTAINER_OF(from, struct hop, op);
    const bool is_later = other->first_end > hop->first_end || other->last_end > hop->last_end;
    if (map_first(&other->pane) && (is_later || !map_first(&hop->pane))) {
        close_pane(hop);
        hop->first_end = other->first_end;
        hop->last_end = other->last_end;
    } else if (other->first_end != hop->first_end || other->last_end != hop->last_end) {
        close_pane(other);
    }
    split_groups(hop, &hop->pane, other, &other->pane, split);
    split_groups(hop, &hop->windows, other, &other->windows, split);
    overlap_split(&hop->overlap, &other->overlap, split);
    hop->aggregation.next_id += other->aggregation.next_id;
    hop->next_end = time_earlier(hop->next_end, other->next_end);
}

static void hop_persist(struct op *op, struct archive *archive)
{
    struct hop *hop = CONTAINER_OF(op, struct hop, op);
    archive_integer(archive, &hop->aggregation.next_id);
    archive_integer(archive, &hop->first_end);
    archive_integer(archive, &hop->last_end);
    archive_integer(archive, &hop->next_end);
    if (!archive_restores(archive) || !hop->aggregation.has_members ||
        hop->unshared_end == TIME_NEVER) {
        return;
    }
    for (bool has_more = map_first(&hop->windows); has_more; has_more = map_next(&hop->windows)) {
        struct reader key = reader_of(hop->windows.tree.key);
        group_decode(&hop->aggregation, &hop->windows.found);
        if (hop->aggregation.group.mark == SHARES_MEMBERS) {
            break;
        }
        hop->unshared_end = key_decode_integer(&key);
    }
}

static void hop_describe(struct op *op, struct lineage *l)
{
    const struct hop *hop = CONTAINER_OF(op, struct hop, op);
    aggregation_describe(&hop->aggregation, l);
    lineage_number(l, hop->window.size_ms);
    lineage_number(l, hop->window.slide_ms);
    lineage_number(l, hop->window.offset_ms);
    lineage_number(l, hop->window.cumulates);
    lineage_mark_keys(l, COLUMN_FIRST + hop->aggregation.terms->count, hop->window.size_ms);
}

static void hop_release(struct op *op)
{
    struct hop *hop = CONTAINER_OF(op, struct hop, op);
    aggregation_release(&hop->aggregation);
    overlap_release(&hop->overlap);
}

struct op *hop_new(struct arena *arena, const struct terms *keys, const struct hop_window *window,
                   const struct aggregate *aggregates, size_t count)
{
    static const struct operator_kind kind = {.name = "hopping window",
                                              .takes_stragglers = true,
                                              .rows = hop_rows,
                                              .time = hop_time,
                                              .next_time = hop_next,
                                              .finish = finish_by_time,
                                              .reach = hop_reach,
                                              .first_end = hop_first_end,
                                              .oldest_start = hop_oldest_start,
                                              .partition = hop_partition,
                                              .split = hop_split,
                                              .persist = hop_persist,
                                              .describe = hop_describe,
                                              .release = hop_release};
    CHECK(window->slide_ms > 0);
    CHECK(window->slide_ms <= window->size_ms);
    struct hop *hop = arena_take(arena, sizeof(*hop));
    if (!hop || !aggregation_init(&hop->aggregation, &hop->op, arena, keys, aggregates, count) ||
        !overlap_init(&hop->overlap, &hop->aggregation, arena, !window->cumulates)) {
        return NULL;
    }
    map_init_hashed(&hop->pane, &hop->op);
    map_init(&hop->windows, &hop->op);
    hop->op.kind = &kind;
    hop->op.waits_for_time = true;
    hop->window = *window;
    hop->next_end = TIME_NEVER;
    hop->unshared_end = INT64_MIN;
    for (size_t i = 0; i < count; i++) { /* its value depends on where the window starts */
        if (aggregates[i].kind == AGGREGATE_LAST && aggregates[i].distinct) {
            hop->unshared_end = TIME_NEVER;
        }
    }
    hop->states = arena_take(arena, (count + 1) * sizeof(struct state));
    return hop->states ? &hop->op : NULL;
}
