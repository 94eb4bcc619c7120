/* Windows that each key opens for itself, with its first row. A stagger window has a fixed length; a
 * session is extended by each row. */
#include "lib/sql/operator/aggregation.h"
#include "lib/sql/operator/pauses.h"
#include "lib/sql/operator/standard.h"

struct sessions {
    struct op op;
    struct aggregation aggregation;
    int64_t length_ms;
    bool is_extended;
    struct map groups; /* by key; the mark is the window's end. Its start follows */
    /* The end and the key of each window, by its id: stagger windows close in the order in which they
     * were opened. Sessions are sorted by their end first; it is updated only when it has come. */
    struct map timers;
    int64_t first_end;   /* of the first timer */
    bool was_overdue;    /* it has closed a window that its predecessor holds */
    int64_t last_row_ms; /* only with op.skips_held_rows */
    struct pauses pauses;
};

/* For the present group. */
static void set_timer(struct sessions *s)
{
    const struct group *group = &s->aggregation.group;
    key_encode_integer(map_key(&s->timers), s->is_extended ? group->mark : 0);
    key_encode_integer(&s->timers.key, group->id);
    integer_encode(map_value(&s->timers), group->mark);
    raw_encode(&s->timers.value, encoded(&s->groups.key));
    map_put(&s->timers);
    if (s->first_end == TIME_NEVER || (s->is_extended && group->mark < s->first_end)) {
        s->first_end = group->mark;
    }
}

static int64_t sessions_next(struct op *op)
{
    const struct sessions *s = CONTAINER_OF(op, struct sessions, op);
    return s->first_end == TIME_NEVER ? TIME_NEVER : s->first_end + s->is_extended;
}

/* Of the present group. */
static void forget_members(struct sessions *s)
{
    struct aggregation *g = &s->aggregation;
    if (s->is_extended) {
        group_forget(g, &g->group);
    } else {
        map_abandon_before(&g->members, g->group.id + 1);
    }
}

struct window_start {
    int64_t time; /* TIME_NEVER: the key has no open window */
    /* Else `time` is that of a session's last row: 1.0 stored the start only for stragglers. */
    bool is_known;
    /* The clock when it opened, since stragglers move `time` back. TIME_NEVER: it is not known. */
    int64_t opened;
};

/* Of the group that was just decoded. */
static struct window_start decode_start(struct sessions *s)
{
    struct reader *in = &s->groups.found;
    if (in->rest.size == 0) {
        return (struct window_start){s->aggregation.group.mark - s->length_ms, !s->is_extended,
                                     TIME_NEVER};
    }
    int64_t time = integer_decode(in), usual = s->op.gets_stragglers ? TIME_NEVER : time;
    return (struct window_start){time, true, in->rest.size > 0 ? time + integer_decode(in) : usual};
}

/* Stores the present group. Its start is optional in snapshots of format 2, and so is `opened`, which 1.0
 * ignores. Format 1, that of the first rules, has them only with stragglers. */
static void store_group(struct sessions *s, struct window_start start)
{
    group_encode(&s->aggregation, &s->aggregation.group, map_value(&s->groups));
    if ((start.is_known && s->op.flow->rules != SQL_RULES_1) || s->op.gets_stragglers) {
        integer_encode(&s->groups.value, start.time);
    }
    if (s->op.gets_stragglers && start.opened != TIME_NEVER) {
        integer_encode(&s->groups.value, start.opened - start.time);
    }
    map_put(&s->groups);
}

/* Of the key's open window. `op` may be NULL. */
static struct window_start find_start(struct op *op, struct bytes key)
{
    if (op) {
        struct sessions *s = CONTAINER_OF(op, struct sessions, op);
        raw_encode(map_key(&s->groups), key);
        if (map_get(&s->groups)) {
            group_decode(&s->aggregation, &s->groups.found);
            return decode_start(s);
        }
    }
    return (struct window_start){TIME_NEVER, true, TIME_NEVER};
}

int64_t session_oldest_start(struct op *op)
{
    struct map *timers = &CONTAINER_OF(op, struct sessions, op)->timers;
    int64_t oldest = TIME_NEVER;
    for (bool is_found = map_first(timers); is_found; is_found = map_next(timers)) {
        (void)integer_decode(&timers->found);
        const struct window_start start = find_start(op, timers->found.rest);
        oldest = time_earlier(oldest, start.is_known ? start.time : INT64_MIN);
    }
    return oldest;
}

/* Of the group that was just decoded. */
static bool may_lack_rows(struct sessions *s)
{
    const struct reader found = s->groups.found;
    const bool may = s->op.whole_ms != 0 && decode_start(s).time < s->op.whole_ms;
    s->groups.found = found;
    return may;
}

/* Emits the present group. */
static void close_group(struct sessions *s)
{
    struct aggregation *g = &s->aggregation;
    struct flow *flow = s->op.flow;
    /* Without its start, the open session may have held the rows of any earlier one. */
    const struct window_start held = find_start(s->op.predecessor, encoded(&s->groups.key));
    if (flow->is_overdue || s->op.skips_held_rows ||
        (held.is_known && g->group.mark <= held.time)) {
        group_emit(g, &g->group, g->group.mark);
        return;
    }
    aggregation_flush(g);
    flow->is_overdue = s->was_overdue = true;
    group_emit(g, &g->group, g->group.mark);
    aggregation_flush(g);
    flow->is_overdue = false;
}

/* Of the present group, which is due: lets it last as long as the predecessor's, if that is the same
 * session with other rows. Those that the predecessor has closed ended before its own opened. */
static bool extend_to_predecessor(struct sessions *s)
{
    if (!s->op.predecessor || !s->op.meets_predecessor || !s->is_extended) {
        return false;
    }
    const struct sessions *old = CONTAINER_OF(s->op.predecessor, struct sessions, op);
    const struct window_start own = decode_start(s);
    const struct window_start held = find_start(s->op.predecessor, encoded(&s->groups.key));
    struct group *group = &s->aggregation.group;
    if (group->mark < held.opened || old->aggregation.group.mark <= group->mark) {
        return false;
    }
    s->op.has_yielded = true;
    group->mark = old->aggregation.group.mark;
    store_group(s, own);
    return true;
}

/* No result gets a time after `latest`. */
static void close_due(struct op *op, int64_t now, int64_t latest)
{
    struct sessions *s = CONTAINER_OF(op, struct sessions, op);
    struct aggregation *g = &s->aggregation;
    for (;;) {
        s->first_end = map_first(&s->timers) ? integer_decode(&s->timers.found) : TIME_NEVER;
        raw_encode(map_key(&s->groups), s->timers.found.rest);
        if (s->first_end == TIME_NEVER || sessions_next(op) > now) {
            break;
        }
        map_delete_found(&s->timers);
        (void)map_get(&s->groups);
        group_decode(g, &s->groups.found);
        const bool is_cut = may_lack_rows(s);
        if (g->group.mark > s->first_end || extend_to_predecessor(s)) {
            set_timer(s);
        } else {
            g->group.mark = time_earlier(g->group.mark, latest);
            if (!is_cut) {
                close_group(s);
            }
            forget_members(s);
            map_delete(&s->groups);
        }
    }
    aggregation_flush(g);
}

struct pauses *stagger_pauses(struct op *op)
{
    return &CONTAINER_OF(op, struct sessions, op)->pauses;
}

static void sessions_time(struct op *op, int64_t now)
{
    stagger_pauses(op)->clock_ms = now;
    if (sessions_next(op) <= now) {
        close_due(op, now, TIME_NEVER);
    }
}

void stagger_close_all(struct op *op)
{
    close_due(op, TIME_NEVER, CONTAINER_OF(op, struct sessions, op)->last_row_ms);
}

/* Whether it knows the time that its predecessor had reached, and so which rows that has emitted. */
static bool knows_closed_rows(const struct sessions *s)
{
    return s->op.predecessor_ms != 0 && s->op.predecessor_ms != TIME_NEVER &&
           (s->is_extended || s->op.skips_closed_rows);
}

/* A straggler is late if its own session would have closed, and it does not reach the open one.
 *
 * What a predecessor has closed ends before the update and before the key's next session. What it holds
 * is not late. */
static void add_row(struct sessions *s, size_t row, int64_t time)
{
    struct aggregation *g = &s->aggregation;
    int64_t end = time + s->length_ms, now = operator_clock(&s->op, time);
    aggregation_key(g, map_key(&s->groups), row);
    if (s->pauses.is_active) {
        pauses_add_row(&s->pauses, encoded(&s->groups.key), now, s->length_ms);
    }
    const struct window_start held = find_start(s->op.predecessor, encoded(&s->groups.key));
    int64_t open_from = time_earlier(held.time, s->op.predecessor_ms);
    if (s->op.predecessor && s->op.skips_closed_rows && now < open_from) {
        s->op.has_yielded = true;
        return;
    }
    if (s->op.predecessor && s->op.skips_held_rows) {
        s->last_row_ms = now;
        if (now >= open_from) {
            return;
        }
        end = time_earlier(end, s->op.predecessor_ms);
    }
    if (s->op.predecessor && s->is_extended && held.is_known && knows_closed_rows(s)) {
        s->op.has_yielded |= now < open_from && end >= open_from;
        end = now < open_from ? time_earlier(end, open_from - 1) : end;
    }
    bool is_open = group_load(g, &s->groups, row);
    struct window_start start = is_open ? decode_start(s) : (struct window_start){now, true, now};
    if (s->op.gets_stragglers && end < start.time && time < held.time) {
        operator_note_late(&s->op);
        return;
    }
    if (!is_open) {
        g->group.mark = end;
        set_timer(s);
    } else if (s->is_extended && end > g->group.mark) {
        g->group.mark = end;
    }
    group_add(g, &g->group, row, NULL);
    start.time = time_earlier(start.time, time);
    store_group(s, start);
}

static void sessions_rows(struct op *op, unsigned side, const struct rows *given)
{
    (void)side;
    struct sessions *s = CONTAINER_OF(op, struct sessions, op);
    struct aggregation *g = &s->aggregation;
    uint16_t selection[BATCH_ROWS];
    aggregation_run(g, given);
    const struct rows rows = operator_good_rows(op, given, selection);
    aggregation_prefetch(g, &s->groups, &rows);
    EACH_ROW(&rows, r)
    {
        int64_t time = batch_time(rows.batch, r), now = operator_clock(op, time);
        sessions_time(op, now);
        add_row(s, r, s->is_extended ? time : now);
    }
}

static unsigned compare_key(struct sessions *s, struct sessions *old, struct bytes key)
{
    const struct window_start own = find_start(&s->op, key), held = find_start(&old->op, key);
    const int64_t gap_ms =
        s->is_extended ? old->length_ms : 0; /* no closed row is so near to an open one */
    if (held.time == TIME_NEVER) {           /* the old clock has not passed its first timer */
        bool is_new = knows_closed_rows(s) || old->aggregation.next_id == 0 ||
                      (own.is_known && own.time + gap_ms > old->first_end);
        return is_new ? 0 : MISMATCH_REOPENED;
    }
    if (own.time != TIME_NEVER && (!own.is_known || !held.is_known)) {
        return MISMATCH_IF_FEWER | MISMATCH_IF_MORE;
    }
    if (own.time > held.time) {
        return s->op.predecessor_ms == 0 || s->was_overdue ? MISMATCH_CLOSED : 0;
    }
    return own.time < held.time - gap_ms ? MISMATCH_REOPENED : 0;
}

static unsigned sessions_compare(struct op *op, struct op *old)
{
    struct sessions *both[] = {CONTAINER_OF(op, struct sessions, op),
                               CONTAINER_OF(old, struct sessions, op)};
    unsigned bits = 0;
    for (size_t i = 0; i < 2; i++) {
        struct map *timers = &both[i]->timers;
        for (bool is_found = map_first(timers); is_found; is_found = map_next(timers)) {
            (void)integer_decode(&timers->found);
            bits |= compare_key(both[0], both[1], timers->found.rest);
        }
    }
    return bits;
}

static int64_t stagger_reach(struct op *op, int64_t time)
{
    (void)op; /* each window of a key begins where the one before it ended */
    (void)time;
    return REACH_OF_ROWS_MS;
}

static int64_t session_reach(struct op *op, int64_t time)
{
    (void)time;
    return CONTAINER_OF(op, struct sessions, op)->length_ms;
}

static void sessions_persist(struct op *op, struct archive *archive)
{
    struct sessions *s = CONTAINER_OF(op, struct sessions, op);
    archive_integer(archive, &s->aggregation.next_id);
    archive_integer(archive, &s->first_end);
}

static void sessions_describe(struct op *op, struct lineage *l)
{
    const struct sessions *s = CONTAINER_OF(op, struct sessions, op);
    aggregation_describe(&s->aggregation, l);
    lineage_number(l, s->length_ms);
    lineage_mark_keys(l, COLUMN_FIRST + s->aggregation.terms->count, s->length_ms);
}

static void sessions_release(struct op *op)
{
    pauses_release(stagger_pauses(op));
    aggregation_release(&CONTAINER_OF(op, struct sessions, op)->aggregation);
}

static const struct operator_kind stagger_kind = {.name = "stagger window",
                                                  .takes_stragglers = true,
                                                  .rows = sessions_rows,
                                                  .time = sessions_time,
                                                  .next_time = sessions_next,
                                                  .finish = finish_by_time,
                                                  .reach = stagger_reach,
                                                  .persist = sessions_persist,
                                                  .describe = sessions_describe,
                                                  .compare = sessions_compare,
                                                  .release = sessions_release};
static const struct operator_kind session_kind = {.name = "session window",
                                                  .takes_stragglers = true,
                                                  .rows = sessions_rows,
                                                  .time = sessions_time,
                                                  .next_time = sessions_next,
                                                  .finish = finish_by_time,
                                                  .reach = session_reach,
                                                  .since = since_the_start,
                                                  .persist = sessions_persist,
                                                  .describe = sessions_describe,
                                                  .compare = sessions_compare,
                                                  .release = sessions_release};

int64_t stagger_length(const struct op *op)
{
    return op->kind == &stagger_kind ? ((const struct sessions *)op)->length_ms : 0;
}

struct op *stagger_new(struct arena *arena, const struct terms *keys, int64_t length_ms,
                       const struct aggregate *aggregates, size_t count)
{
    struct sessions *s = arena_take(arena, sizeof(*s));
    if (!s || !aggregation_init(&s->aggregation, &s->op, arena, keys, aggregates, count)) {
        return NULL;
    }
    map_init_hashed(&s->groups, &s->op);
    map_init(&s->timers, &s->op);
    s->op.kind = &stagger_kind;
    s->op.has_moving_ends = true;
    s->length_ms = length_ms;
    s->first_end = TIME_NEVER;
    return &s->op;
}

struct op *session_new(struct arena *arena, const struct terms *keys, int64_t gap_ms,
                       const struct aggregate *aggregates, size_t count)
{
    struct op *op = stagger_new(arena, keys, gap_ms, aggregates, count);
    if (op) {
        op->kind = &session_kind;
        op->is_open_ended = CONTAINER_OF(op, struct sessions, op)->is_extended = true;
    }
    return op;
}
