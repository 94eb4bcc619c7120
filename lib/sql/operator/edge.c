#include "lib/sql/operator/internal.h"

bool terms_are_timed(const struct terms *terms)
{
    for (size_t i = 0; i < terms->count; i++) {
        if (terms->kinds[i] == TERM_TIMED) {
            return true;
        }
    }
    return false;
}

bool edge_init(struct edge *edge, struct arena *arena, const struct terms *terms)
{
    *edge = (struct edge){.terms = terms,
                          .end = TIME_NEVER,
                          .last = INT64_MIN,
                          .before = INT64_MIN,
                          .opened = INT64_MIN,
                          .earlier = INT64_MIN,
                          .fell = INT64_MIN};
    edge->is_timed = terms_are_timed(terms);
    for (size_t i = 0; i < terms->count; i++) {
        edge->is_rising |= terms->kinds[i] == TERM_RISING;
    }
    edge->values = arena_take(arena, (terms->count + 1) * sizeof(union cell));
    edge->nulls = arena_take(arena, terms->count + 1);
    edge->probe = batch_new(arena, 1);
    return edge->values && edge->nulls && edge->probe;
}

void edge_release(struct edge *edge)
{
    arena_release(&edge->texts);
}

void edge_persist(struct edge *edge, struct archive *archive)
{
    archive_flag(archive, &edge->is_open);
    archive_integer(archive, &edge->end);
    archive_integer(archive, &edge->last);
    archive_integer(archive, &edge->before);
    archive_integer(archive, &edge->opened);
    archive_integer(archive, &edge->earlier);
    for (size_t i = 0; edge->is_open && i < edge->terms->count; i++) {
        if (edge->terms->kinds[i] != TERM_RISING) {
            continue;
        }
        struct type type = edge->terms->list[i]->type;
        archive_cell(archive, type, &edge->values[i], &edge->nulls[i]);
        if (archive_restores(archive) && type_has_bytes(type)) {
            edge->values[i].text = arena_copy(&edge->texts, edge->values[i].text);
        }
    }
}

bool edge_merge(struct edge *edge, const struct edge *from)
{
    const bool is_same = !edge->is_open || !from->is_open || edge->end == from->end;
    if (from->is_open && (!edge->is_open || from->opened < edge->opened)) {
        edge->is_open = true;
        edge->end = from->end;
        edge->before = from->before;
        edge->opened = from->opened;
        edge->earlier = from->earlier;
    }
    edge->last = from->last > edge->last ? from->last : edge->last;
    return is_same;
}

bool edge_is_crossed(const struct edge *edge, const struct column *const *terms, int64_t time,
                     size_t row)
{
    if (time >= edge->end) {
        return true;
    }
    for (size_t i = 0; i < edge->terms->count; i++) {
        if (edge->terms->kinds[i] != TERM_RISING) {
            continue;
        }
        bool is_null = terms[i]->nulls[row];
        if (is_null != edge->nulls[i] ||
            (!is_null && cell_compare(edge->terms->list[i]->type, terms[i]->cells[row],
                                      edge->values[i]) != 0)) {
            return true;
        }
    }
    return false;
}

/* The first of the probe's times at which a timed term is no more what it was at the time in row 0;
 * their number when there is none. */
static size_t first_change(struct edge *edge)
{
    static _Thread_local struct faults faults;
    uint16_t all[BATCH_ROWS];
    size_t count = edge->probe->count, least = count;
    for (size_t i = 0; i < count; i++) {
        all[i] = (uint16_t)i;
    }
    struct rows rows = {edge->probe, all, count, &edge->texts, &faults};
    for (size_t i = 0; i < edge->terms->count; i++) {
        if (edge->terms->kinds[i] != TERM_TIMED) {
            continue;
        }
        const struct column *values = expression_run(edge->terms->probes[i], &rows);
        for (size_t k = 1; k < least; k++) {
            if (cell_compare(edge->terms->probes[i]->type, values->cells[0], values->cells[k]) !=
                0) {
                least = k;
            }
        }
    }
    memset(faults.kinds, 0, count);
    faults.count = 0;
    faults.budget = (struct budget){0};
    return least;
}

bool edge_rejects(struct edge *edge, struct op *op, const struct column *const *terms, int64_t time,
                  size_t row)
{
    if (!op->flow->straggler.is_passing) {
        return false;
    }
    union cell *probe = edge->probe->columns[COLUMN_TIME].cells;
    probe[0].integer = time;
    probe[1].integer = operator_clock(op, time);
    edge->probe->count = 2;
    bool is_late = edge->terms->count == 0 ? time < probe[1].integer : first_change(edge) == 1;
    if (is_late || (edge->is_open && time < edge->end && edge_is_crossed(edge, terms, time, row))) {
        operator_note_late(op);
        return true;
    }
    return false;
}

/* The terms never fall, so the first change is found by ever smaller steps. */
static int64_t end_after(struct edge *edge, int64_t time)
{
    enum { DOUBLINGS = 46 /* a thousand years */, STEPS = 16 };
    union cell *probe = edge->probe->columns[COLUMN_TIME].cells;
    probe[0].integer = time;
    edge->probe->count = DOUBLINGS;
    for (int i = 1; i < DOUBLINGS; i++) {
        probe[i].integer = time + (INT64_C(1) << (i - 1));
    }
    size_t change = first_change(edge);
    if (change == DOUBLINGS) {
        return TIME_NEVER;
    }
    int64_t before = probe[change - 1].integer, end = probe[change].integer;
    while (end - before > 1) {
        int64_t step = (end - before + STEPS - 1) / STEPS;
        size_t count = 1;
        for (int64_t at = before + step; at < end; at += step) {
            probe[count++].integer = at;
        }
        probe[count++].integer = end;
        edge->probe->count = count;
        change = first_change(edge);
        end = probe[change].integer;
        before = change > 1 ? probe[change - 1].integer : before;
    }
    return end;
}

int64_t edge_first_end(struct edge *edge)
{
    int64_t end = edge->is_timed ? end_after(edge, 0) : TIME_NEVER;
    return end == TIME_NEVER ? 0 : end;
}

/* The length is that of later windows. On the day of 25 hours, it must count twice. */
int64_t edge_start(struct edge *edge, int64_t time)
{
    const int64_t length = edge_reach(edge, time);
    if (length == 0) {
        return time;
    }
    const int64_t end = end_after(edge, time), start = end - length;
    return end_after(edge, start - 1) < end ? start : start - length;
}

static bool falls(const struct edge *edge, const struct column *const *terms, size_t row)
{
    for (size_t i = 0; i < edge->terms->count; i++) {
        if (edge->terms->kinds[i] == TERM_RISING && !edge->nulls[i] &&
            (terms[i]->nulls[row] ||
             cell_compare(edge->terms->list[i]->type, terms[i]->cells[row], edge->values[i]) < 0)) {
            return true;
        }
    }
    return false;
}

void edge_open(struct edge *edge, const struct column *const *terms, int64_t time, size_t row)
{
    if (time == edge->opened && falls(edge, terms, row)) {
        edge->fell = time;
    }
    arena_release(&edge->texts);
    for (size_t i = 0; i < edge->terms->count; i++) {
        if (edge->terms->kinds[i] == TERM_RISING) {
            edge->values[i] = terms[i]->cells[row];
            edge->nulls[i] = terms[i]->nulls[row];
            if (type_has_bytes(edge->terms->list[i]->type) && !edge->nulls[i]) {
                edge->values[i].text = arena_copy(&edge->texts, edge->values[i].text);
            }
        }
    }
    edge->is_open = true;
    edge->earlier = time == edge->opened ? edge->earlier : edge->before;
    edge->opened = time;
    edge->before = edge->last;
    edge->end = edge->is_timed ? end_after(edge, time) : TIME_NEVER;
}

void edge_skip(struct edge *edge, int64_t time)
{
    if (!edge->is_open) {
        edge->last = time;
    } else if (time == edge->opened) {
        edge->fell = time;
    }
}

int64_t edge_close(struct edge *edge, int64_t now)
{
    edge->is_open = false;
    if (now < edge->end && !edge->terms->keeps_time) {
        return now;
    }
    if (edge->terms->keeps_time || edge->end == TIME_NEVER) {
        return edge->last;
    }
    return edge->end - edge->terms->includes_end;
}

/* Where a value ends the window, the row before it must come again: else earlier rows of the same
 * value would count. At the end of the input its results have the time of its last row, and are
 * counted behind those of the windows that ended at that time. */
int64_t edge_since(struct edge *edge)
{
    if (!edge->is_open) {
        return INT64_MIN;
    }
    int64_t length = edge->end == TIME_NEVER ? 0 : edge_reach(edge, edge->end - 1);
    if (length > 0) {
        return edge->end - length;
    }
    return edge->opened == edge->last ? edge->earlier : edge->before;
}

static uint64_t hash_values(const struct edge *edge)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < edge->terms->count; i++) {
        if (edge->terms->kinds[i] == TERM_RISING && !edge->nulls[i]) {
            sum += hash_cell(1, edge->terms->list[i]->type, edge->values[i]);
        }
    }
    return sum;
}

/* Whether `a` has closed a window with a row that is as late as those in the open window of `b`. */
static bool has_overtaken(const struct edge *a, const struct edge *b)
{
    return b->is_open && (a->is_open ? a->before : a->last) >= b->opened;
}

/* Within one millisecond only the values tell windows apart, and only if none of them comes twice. */
unsigned edge_compare(const struct edge *edge, const struct edge *old)
{
    bool closes = has_overtaken(edge, old), reopens = has_overtaken(old, edge);
    /* Also with rows that only it has accepted. */
    reopens |= edge->is_open && edge->end <= old->opened;
    if (edge->is_open && old->is_open && edge->opened == old->opened && edge->fell != old->opened &&
        hash_values(edge) == hash_values(old)) {
        return reopens ? MISMATCH_IF_FEWER : 0;
    }
    return (closes ? MISMATCH_CLOSED : 0U) | (reopens ? MISMATCH_REOPENED : 0U);
}

int64_t edge_reach(struct edge *edge, int64_t time)
{
    enum { WINDOWS = 4 };
    if (!edge->is_timed) {
        return 0;
    }
    int64_t longest = 0,
            begin = end_after(edge, time); /* months and years differ: the longest counts */
    for (int i = 0; i < WINDOWS && begin != TIME_NEVER; i++) {
        int64_t end = end_after(edge, begin);
        longest = end != TIME_NEVER && end - begin > longest ? end - begin : longest;
        begin = end;
    }
    return longest;
}
