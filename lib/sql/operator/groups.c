/* GROUP BY with windows that end together. The groups of the open window are in a hash table, in the
 * order of their first rows; when that may not grow, further ones go to overflow.h. */
#include "lib/sql/operator/overflow.h"

struct tumble {
    struct op op;
    struct aggregation aggregation;
    struct edge edge;
    struct keyed keyed;  /* the payload: a state for each aggregate; the entry is the group's id */
    struct arena values; /* text that aggregates chose, and that they chose no more */
    size_t values_kept;  /* after it was last copied */
    bool is_full;
    struct deferred deferred;
    struct overflow overflow;
};

static struct group group_at(const struct tumble *t, size_t entry)
{
    return (struct group){.id = (int64_t)entry,
                          .cells = keyed_cells(&t->keyed, entry),
                          .nulls = keyed_nulls(&t->keyed, entry),
                          .states = keyed_payload(&t->keyed, entry)};
}

/* ---- memory ---- */

static void copy_values(const struct aggregation *g, struct state *states, struct arena *to)
{
    for (size_t i = 0; i < g->count; i++) {
        if (state_has_text(&g->aggregates[i], &states[i])) {
            states[i].value.text = arena_copy(to, states[i].value.text);
        }
    }
}

/* Copies the text that is still chosen, when there is much that is not. */
static void compact_values(struct tumble *t)
{
    enum { SLACK = 1 << 16 };
    if (t->values.taken < t->values_kept * 2 + t->keyed.count + SLACK || t->values.failed) {
        return;
    }
    struct arena values = {0};
    for (size_t i = 0; i < t->keyed.count; i++) {
        copy_values(&t->aggregation, keyed_payload(&t->keyed, i), &values);
    }
    arena_release(&t->values);
    t->values = values;
    t->values_kept = values.taken;
}

static void clear_groups(struct tumble *t)
{
    if (t->is_full) {
        keyed_release(&t->keyed);
    }
    keyed_clear(&t->keyed);
    arena_release(&t->values);
    t->values_kept = 0;
    operator_count(&t->op, keyed_bytes(&t->keyed));
}

static void count_memory(struct tumble *t)
{
    compact_values(t);
    size_t bytes = keyed_bytes(&t->keyed) + t->values.taken;
    if (t->keyed.failed || t->values.failed) {
        flow_fail(t->op.flow, "out of memory");
    }
    if (t->deferred.is_full || !operator_may_take(&t->op, bytes)) {
        members_settle(&t->aggregation, &t->deferred, &t->keyed);
    }
    if (!operator_may_take(&t->op, bytes)) {
        counted_table_release(&t->op, &t->deferred.keys);
    }
    if (operator_may_take(&t->op, bytes)) {
        size_t next = keyed_bytes_with(&t->keyed, BATCH_ROWS) + 2 * t->values.taken;
        t->is_full |= !operator_may_take(&t->op, next + next / 16);
        operator_count(&t->op, bytes);
        return;
    }
    for (size_t i = 0; i < t->keyed.count; i++) { /* their text has grown too much */
        const struct group group = group_at(t, i);
        overflow_add_group(&t->overflow, &group);
    }
    t->is_full = true;
    clear_groups(t);
}

/* ---- the operator ---- */

static void close_window(struct tumble *t, int64_t now)
{
    struct aggregation *g = &t->aggregation;
    int64_t time = edge_close(&t->edge, now);
    members_settle(g, &t->deferred, &t->keyed);
    counted_table_release(&t->op, &t->deferred.keys);
    for (size_t i = 0; i < t->keyed.count; i++) {
        const struct group group = group_at(t, i);
        group_emit(g, &group, time);
    }
    clear_groups(t);
    if (t->is_full) {
        g->deferred = NULL;
        overflow_emit(&t->overflow, time);
        g->deferred = &t->deferred;
    }
    aggregation_flush(g);
    map_clear(&g->members);
    g->next_id = 0;
    t->is_full = false;
}

static void tumble_time(struct op *op, int64_t now)
{
    struct tumble *t = CONTAINER_OF(op, struct tumble, op);
    if (t->edge.is_open && t->edge.end <= now) {
        close_window(t, now);
    }
}

static void tumble_finish(struct op *op)
{
    struct tumble *t = CONTAINER_OF(op, struct tumble, op);
    struct aggregation *g = &t->aggregation;
    if (g->terms->count == 0 && !t->edge.is_open) {
        group_begin(g, 0);
        group_emit(g, &g->group, op->flow->now);
        aggregation_flush(g);
    }
    tumble_time(op, TIME_NEVER);
}

/* Several windows may have had rows in the millisecond in which the predecessor's last one opened. */
static bool was_closed(const struct tumble *t, int64_t time, size_t row)
{
    const struct edge *old = &CONTAINER_OF(t->op.predecessor, struct tumble, op)->edge;
    return !old->is_open || time < old->opened ||
           (time == old->opened && edge_is_crossed(old, t->aggregation.term_values, time, row));
}

/* Such a row would have closed the predecessor's open window, so the old plan has rejected it. */
static bool overtakes_predecessor(const struct tumble *t, int64_t time, size_t row)
{
    const struct edge *old = &CONTAINER_OF(t->op.predecessor, struct tumble, op)->edge;
    return old->is_open && time > old->opened &&
           edge_is_crossed(old, t->aggregation.term_values, time, row);
}

static void tumble_rows(struct op *op, unsigned side, const struct rows *given)
{
    (void)side;
    struct tumble *t = CONTAINER_OF(op, struct tumble, op);
    struct aggregation *g = &t->aggregation;
    const struct column *const *terms = g->term_values;
    uint16_t selection[BATCH_ROWS];
    uint64_t hashes[BATCH_ROWS];
    aggregation_run(g, given);
    const struct rows rows = operator_good_rows(op, given, selection);
    keyed_hash_all(&t->keyed, terms, &rows, hashes);
    EACH_ROW(&rows, r)
    {
        if (k_ + FETCH_AHEAD < rows.count) {
            keyed_fetch(&t->keyed, hashes[rows.selection[k_ + FETCH_AHEAD]]);
        }
        if (g->has_members && k_ + FETCH_AHEAD / 2 < rows.count) {
            size_t soon = rows.selection[k_ + FETCH_AHEAD / 2];
            members_prefetch(g, &t->keyed, soon, hashes[soon]);
        }
        if (edge_rejects(&t->edge, op, terms, batch_time(rows.batch, r), r)) {
            continue;
        }
        int64_t time = operator_clock(op, batch_time(rows.batch, r));
        if (op->predecessor && ((op->skips_closed_rows && was_closed(t, time, r)) ||
                                (op->meets_predecessor && overtakes_predecessor(t, time, r)))) {
            op->has_yielded = true;
            edge_skip(&t->edge, time);
            continue;
        }
        if (t->edge.is_open && edge_is_crossed(&t->edge, terms, time, r)) {
            close_window(t, time);
        }
        edge_enter(&t->edge, terms, time, r);
        bool is_new = false;
        size_t entry = t->is_full ? keyed_find(&t->keyed, terms, r, hashes[r])
                                  : keyed_add(&t->keyed, terms, r, hashes[r], &is_new);
        g->next_id += is_new;
        if (entry != SIZE_MAX) {
            const struct group group = group_at(t, entry);
            group_add(g, &group, r, &t->values);
        } else if (t->is_full) {
            overflow_add_row(&t->overflow, r);
        } else {
            break;
        }
    }
    count_memory(t);
}

static int64_t tumble_next(struct op *op)
{
    const struct tumble *t = CONTAINER_OF(op, struct tumble, op);
    return t->edge.is_open ? t->edge.end : TIME_NEVER;
}

static int64_t tumble_reach(struct op *op, int64_t time)
{
    return edge_reach(&CONTAINER_OF(op, struct tumble, op)->edge, time);
}

static int64_t tumble_first_end(struct op *op)
{
    return edge_first_end(&CONTAINER_OF(op, struct tumble, op)->edge);
}

static int64_t tumble_start(struct op *op, int64_t time)
{
    return edge_start(&CONTAINER_OF(op, struct tumble, op)->edge, time);
}

static int64_t tumble_since(struct op *op, struct progress *progress)
{
    (void)operator_holds_back(op, progress);
    return edge_since(&CONTAINER_OF(op, struct tumble, op)->edge);
}

static unsigned tumble_compare(struct op *op, struct op *old)
{
    return edge_compare(&CONTAINER_OF(op, struct tumble, op)->edge,
                        &CONTAINER_OF(old, struct tumble, op)->edge);
}

static bool tumble_partition(const struct op *op, const bool *const in[2], bool *out)
{
    const struct tumble *t = (const struct tumble *)op;
    return t->edge.is_timed && aggregation_partition(&t->aggregation, in[0], out);
}

static void restore_group(struct tumble *t, struct reader in)
{
    struct aggregation *g = &t->aggregation;
    group_decode(g, &in);
    if (t->is_full) {
        overflow_add_group(&t->overflow, &g->group);
        return;
    }
    struct state *states = keyed_add_cells(&t->keyed, g->group.cells, g->group.nulls);
    if (states) {
        memcpy(states, g->group.states, g->count * sizeof(*states));
        copy_values(g, states, &t->values);
    }
    count_memory(t);
}

static void tumble_split(struct op *op, struct op *from, const struct split *split)
{
    struct tumble *t = CONTAINER_OF(op, struct tumble, op);
    struct tumble *other = CONTAINER_OF(from, struct tumble, op);
    struct aggregation *g = &t->aggregation;
    struct encoder room = {0};
    if (!edge_merge(&t->edge, &other->edge)) {
        flow_fail(op->flow, "the tasks have different windows of line %u open", op->line);
    }
    members_settle(&other->aggregation, &other->deferred, &other->keyed);
    for (size_t i = 0; i < other->keyed.count && !op->flow->failed; i++) {
        struct group group = group_at(other, i);
        if (split_keeps_cells(split, op, 0, g->terms->list, g->terms->count, group.cells,
                              group.nulls)) {
            group.id = g->next_id++;
            members_copy(g, group.id, &other->aggregation, (int64_t)i);
            group_encode(g, &group, encoder_reset(&room));
            if (room.failed) {
                flow_fail(op->flow, "out of memory");
                break;
            }
            restore_group(t, reader_of(encoded(&room)));
        }
    }
    buf_release(&room.buf);
    if (other->overflow.log.tree.count > 0) {
        const int64_t next_id = g->next_id;
        overflow_split(&t->overflow, &other->overflow, split);
        t->is_full |= t->overflow.log.tree.count > 0;
        g->next_id = t->is_full ? g->next_id : next_id; /* an entry's index is its id */
    }
}

static void tumble_prepare(struct op *op)
{
    struct tumble *t = CONTAINER_OF(op, struct tumble, op);
    members_settle(&t->aggregation, &t->deferred, &t->keyed);
}

static void tumble_persist(struct op *op, struct archive *archive)
{
    struct tumble *t = CONTAINER_OF(op, struct tumble, op);
    struct aggregation *g = &t->aggregation;
    struct encoder room = {0};
    edge_persist(&t->edge, archive);
    archive_integer(archive, &g->next_id);
    uint64_t count = archive_count(archive, t->keyed.count, UINT32_MAX);
    for (size_t i = 0; i < count && archive_is_good(archive); i++) {
        if (!archive_restores(archive)) {
            const struct group group = group_at(t, i);
            group_encode(g, &group, encoder_reset(&room));
        }
        struct bytes bytes = encoded(&room);
        archive_bytes(archive, &bytes);
        if (archive_restores(archive)) {
            restore_group(t, reader_of(bytes));
        }
    }
    t->is_full |= t->overflow.log.tree.count > 0;
    if (room.failed) {
        archive_fail(archive, STATUS_NO_MEMORY);
    }
    buf_release(&room.buf);
}

static void tumble_describe(struct op *op, struct lineage *l)
{
    const struct tumble *t = CONTAINER_OF(op, struct tumble, op);
    aggregation_describe(&t->aggregation, l);
    lineage_mark_keys(l, COLUMN_FIRST + t->aggregation.terms->count, 0); /* a term has its length */
}

static void tumble_release(struct op *op)
{
    struct tumble *t = CONTAINER_OF(op, struct tumble, op);
    aggregation_release(&t->aggregation);
    edge_release(&t->edge);
    keyed_release(&t->keyed);
    hash_table_release(&t->deferred.keys);
    arena_release(&t->values);
}

struct op *group_new(struct arena *arena, const struct terms *terms,
                     const struct aggregate *aggregates, size_t count)
{
    static const struct operator_kind kind = {.name = "window",
                                              .takes_stragglers = true,
                                              .rows = tumble_rows,
                                              .time = tumble_time,
                                              .next_time = tumble_next,
                                              .finish = tumble_finish,
                                              .reach = tumble_reach,
                                              .first_end = tumble_first_end,
                                              .oldest_start = tumble_start,
                                              .since = tumble_since,
                                              .partition = tumble_partition,
                                              .split = tumble_split,
                                              .prepare = tumble_prepare,
                                              .persist = tumble_persist,
                                              .describe = tumble_describe,
                                              .compare = tumble_compare,
                                              .release = tumble_release};
    struct tumble *t = arena_take(arena, sizeof(*t));
    if (!t || !aggregation_init(&t->aggregation, &t->op, arena, terms, aggregates, count) ||
        !overflow_init(&t->overflow, &t->aggregation, arena) ||
        !edge_init(&t->edge, arena, terms) ||
        !keyed_init(&t->keyed, arena, terms->list, terms->count, count * sizeof(struct state))) {
        return NULL;
    }
    t->aggregation.deferred = &t->deferred;
    t->op.kind = &kind;
    t->op.is_open_ended = !t->edge.is_timed;
    t->op.has_moving_ends = t->edge.is_rising;
    t->op.waits_for_time = !t->edge.is_rising;
    return &t->op;
}
