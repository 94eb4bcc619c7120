#include "lib/archive/row.h"

#include <stddef.h>

#include "base/check.h"
#include "base/minmax.h"
#include "lib/archive/mutant.h"

enum {
    EMPTY_APART_MS = 3600 * 1000,
    LINEAGES_MAX = ARCHIVE_RANGES_MAX / 4,
};

bool archive_object_is(const struct archive_object *a, const struct archive_object *b)
{
    return a->line == b->line && a->lease == b->lease && a->attempt == b->attempt &&
           a->begin == b->begin && a->end == b->end;
}

/* ---- ranges ---- */

const struct archive_range *archive_row_range(const struct archive_row *row,
                                              enum archive_range_kind kind, uint64_t offset)
{
    for (uint32_t i = 0; i < row->range_count; i++) {
        const struct archive_range *range = &row->ranges[i];
        if (range->kind == kind && range->begin <= offset && offset < range->end) {
            return range;
        }
    }
    return NULL;
}

uint32_t archive_row_gaps(const struct archive_row *row, uint64_t out[2 * ARCHIVE_RANGES_MAX])
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < row->range_count; i++) {
        const struct archive_range *range = &row->ranges[i];
        if (range->kind == ARCHIVE_LOST || range->kind == ARCHIVE_KEYLESS ||
            (range->kind == ARCHIVE_LINEAGE &&
             archive_row_range(row, ARCHIVE_LOST, range->begin) == NULL)) {
            out[count++] = range->begin;
            out[count++] = range->end;
        }
    }
    return count;
}

/* Removes the ranges of a kind that lie within [begin, end]. */
static void remove_ranges(struct archive_row *row, enum archive_range_kind kind, uint64_t begin,
                          uint64_t end)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < row->range_count; i++) {
        const struct archive_range range = row->ranges[i];
        if (range.kind != kind || range.begin < begin || range.end > end) {
            row->ranges[kept++] = range;
        }
    }
    row->range_count = kept;
}

/* Ranges of one kind that touch become one. False: there is no room. */
static bool add_range(struct archive_row *row, struct archive_range range)
{
    for (uint32_t i = 0; i < row->range_count; i++) {
        const struct archive_range *other = &row->ranges[i];
        if (other->kind == range.kind && other->begin <= range.end && range.begin <= other->end) {
            range.begin = min_u64(range.begin, other->begin);
            range.end = max_u64(range.end, other->end);
        }
    }
    remove_ranges(row, range.kind, range.begin, range.end);
    if (row->range_count == ARCHIVE_RANGES_MAX) {
        return false;
    }
    row->ranges[row->range_count++] = range;
    return true;
}

/* They only make counts of records exact, so they leave most of the room to damage. */
static void add_lineage(struct archive_row *row, struct archive_range range)
{
    uint32_t count = 0;
    uint64_t oldest_end = UINT64_MAX;
    for (uint32_t i = 0; i < row->range_count; i++) {
        if (row->ranges[i].kind == ARCHIVE_LINEAGE) {
            count++;
            oldest_end = min_u64(oldest_end, row->ranges[i].end);
        }
    }
    if (count >= LINEAGES_MAX) {
        remove_ranges(row, ARCHIVE_LINEAGE, 0, oldest_end);
    }
    (void)add_range(row, range);
}

/* The archive has gone on, so whatever stopped its uploads is over. */
static void clear_stops(struct archive_row *row)
{
    remove_ranges(row, ARCHIVE_GAP, 0, UINT64_MAX);
    remove_ranges(row, ARCHIVE_FORK, 0, UINT64_MAX);
}

/* A range that would become two stays as it is if there is no room. */
static void clear_range(struct archive_row *row, enum archive_range_kind kind, uint64_t begin,
                        uint64_t end)
{
    remove_ranges(row, kind, begin, end);
    for (uint32_t i = 0, count = row->range_count; i < count && begin < end; i++) {
        struct archive_range *range = &row->ranges[i];
        if (range->kind != kind || range->end <= begin || range->begin >= end) {
            continue;
        }
        if (range->begin >= begin) {
            range->begin = end;
        } else if (range->end <= end) {
            range->end = begin;
        } else if (row->range_count < ARCHIVE_RANGES_MAX) {
            row->ranges[row->range_count++] = (struct archive_range){kind, end, range->end};
            range->end = begin;
        }
    }
}

uint32_t archive_row_skip(struct archive_row *row)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < row->range_count;) {
        struct archive_range range = row->ranges[i];
        if (range.kind != ARCHIVE_DAMAGED && range.kind != ARCHIVE_GAP) {
            i++;
            continue;
        }
        remove_ranges(row, range.kind, range.begin, range.end);
        range.kind = ARCHIVE_LOST;
        CHECK(add_range(row, range));
        count++;
        i = 0;
    }
    return count;
}

/* The offsets of a range that are from first on, and in no LINEAGE. */
static uint64_t count_records(const struct archive_row *row, uint64_t begin, uint64_t end)
{
    begin = max_u64(begin, row->first.offset);
    uint64_t count = end - min_u64(begin, end);
    for (uint32_t i = 0; i < row->range_count; i++) {
        uint64_t from = max_u64(begin, row->ranges[i].begin), to = min_u64(end, row->ranges[i].end);
        count -= row->ranges[i].kind == ARCHIVE_LINEAGE && from < to ? to - from : 0;
    }
    return count;
}

uint64_t archive_row_count_skip(const struct archive_row *row, uint64_t offset)
{
    uint64_t count = count_records(row, 0, min_u64(offset, row->tip.end));
    for (uint32_t i = 0; i < row->range_count && offset == 0; i++) {
        if (row->ranges[i].kind == ARCHIVE_DAMAGED || row->ranges[i].kind == ARCHIVE_GAP) {
            count += count_records(row, row->ranges[i].begin, row->ranges[i].end);
        }
    }
    return count;
}

/* ---- changes by the controllers ---- */

static void clear_chain(struct archive_row *row)
{
    row->chain_ms = row->scrub_offset = 0;
    row->first = (struct archive_start){0};
    row->tip = (struct archive_tip){0};
    row->head = (struct archive_object){0};
    row->range_count = 0;
}

void archive_row_drop(struct archive_row *row, uint64_t new_lease)
{
    clear_chain(row);
    row->state = ARCHIVE_DROPPED;
    row->lease = new_lease;
    row->mark = (struct archive_mark){0};
    row->empty_ms = 0;
}

void archive_row_start(struct archive_row *row, uint64_t since_ms, uint64_t new_lease)
{
    archive_row_drop(row, new_lease);
    row->state = ARCHIVE_ACTIVE;
    row->since_ms = since_ms;
}

void archive_row_forget_resume(struct archive_row *row)
{
    if (row->state == ARCHIVE_RESTORING) {
        row->resumed_end = 0;
    }
}

void archive_row_restore(struct archive_row *row, bool is_whole)
{
    row->mark = (struct archive_mark){0};
    row->empty_ms = 0;
    if (row->state != ARCHIVE_DROPPED && (is_whole || row->state == ARCHIVE_RESTORING)) {
        row->state = ARCHIVE_RESTORING;
    } else if (row->state != ARCHIVE_DROPPED && !ARCHIVE_MUTANT(RESTORED_ROW_BELIEVED)) {
        row->state = ARCHIVE_BEHIND;
    }
}

bool archive_row_recover(struct archive_row *row, uint64_t new_lease)
{
    row->lease = new_lease;
    return row->tip.end > 0 && !ARCHIVE_MUTANT(RECOVER_BELOW_ARCHIVE);
}

bool archive_row_is_finished(const struct archive_row *row, uint64_t keep_ms)
{
    return row->state == ARCHIVE_DROPPED && row->empty_ms != 0 &&
           row->mark.time_ms >= row->empty_ms + min_u64(keep_ms, EMPTY_APART_MS);
}

/* ---- changes by workers ---- */

bool archive_change_needs_clock(const struct archive_row *row, const struct archive_change *change)
{
    return (change->kind == ARCHIVE_EXPIRE && !change->is_floor) ||
           (change->kind == ARCHIVE_BEGIN && row->chain_ms != 0);
}

static bool has_expired(uint64_t append_ms, const struct archive_context *context)
{
    return context->now_ms > context->retention_ms &&
           append_ms < context->now_ms - context->retention_ms;
}

static void move_first(struct archive_row *row, const struct archive_start *first)
{
    row->first = *first;
    for (enum archive_range_kind kind = ARCHIVE_LINEAGE; kind <= ARCHIVE_KEYLESS; kind++) {
        remove_ranges(row, kind, 0, first->offset);
    }
}

/* Without until_ms, a worker counts the bytes and pieces below it. */
void archive_row_trim(struct archive_row *row, uint64_t offset)
{
    CHECK(row->first.offset < offset && offset <= row->tip.end);
    bool is_all = offset == row->tip.end;
    move_first(row, &(struct archive_start){.offset = offset,
                                            .bytes = is_all ? row->tip.bytes : row->first.bytes,
                                            .pieces = is_all ? row->tip.pieces : row->first.pieces,
                                            .ordinal = is_all ? row->tip.ordinal_end
                                                              : row->first.ordinal});
}

static bool begin(struct archive_row *row, const struct archive_change *change,
                  const struct archive_context *context)
{
    bool is_again = row->chain_ms != 0;
    if (row->state != ARCHIVE_ACTIVE ||
        (is_again &&
         (change->tip.end <= row->tip.end || (row->tip.last_ms != 0 && !context->is_ledger &&
                                              !has_expired(row->tip.last_ms, context))))) {
        return false;
    }
    uint64_t chain_ms = max_u64(context->now_ms, row->chain_ms + 1);
    clear_chain(row);
    row->chain_ms = chain_ms;
    row->first.offset = row->tip.end = change->tip.end;
    row->tip.epoch = change->tip.epoch;
    row->tip.crc = change->tip.crc;
    return true;
}

/* A head that ends where the last one did replaces a damaged tree. It may reach other objects than
 * the marked one, so the mark does not count any more. */
static bool commit(struct archive_row *row, const struct archive_change *change)
{
    bool goes_back = change->tip.end < row->tip.end && !ARCHIVE_MUTANT(COMMIT_UNFENCED);
    if ((row->state != ARCHIVE_ACTIVE && row->state != ARCHIVE_RESTORING) || row->chain_ms == 0 ||
        goes_back || change->head.line != change->line || change->head.lease != change->lease) {
        return false;
    }
    if (change->tip.end == row->tip.end) {
        row->mark = (struct archive_mark){0};
    } else {
        clear_stops(row);
    }
    if (row->first.offset == row->tip.end) {
        row->first.until_ms = change->tip.last_ms;
    }
    if (change->range.kind == ARCHIVE_LINEAGE) {
        add_lineage(row, change->range);
    }
    row->head = change->head;
    row->tip = change->tip;
    return true;
}

/* A first that stays where it is only records when its piece ends. */
static bool expire(struct archive_row *row, const struct archive_change *change,
                   const struct archive_context *context)
{
    if (row->state != ARCHIVE_ACTIVE || change->first.offset < row->first.offset ||
        change->first.offset > row->tip.end ||
        (change->first.offset > row->first.offset && !change->is_floor &&
         !has_expired(change->time_ms, context))) {
        return false;
    }
    move_first(row, &change->first);
    return true;
}

static bool trim_deleted(struct archive_row *row, const struct archive_start *first)
{
    if (row->state != ARCHIVE_ACTIVE || first->offset < row->first.offset ||
        first->offset > row->tip.end || first->ordinal > row->tip.ordinal_end) {
        return false;
    }
    if (first->offset > row->first.offset) {
        archive_row_trim(row, first->offset);
    }
    row->first.ordinal = max_u64(row->first.ordinal, first->ordinal);
    return true;
}

static bool mark(struct archive_row *row, const struct archive_change *change,
                 const struct archive_context *context)
{
    if (row->state != ARCHIVE_ACTIVE && row->state != ARCHIVE_DROPPED) {
        return false;
    }
    bool is_empty = row->state == ARCHIVE_DROPPED && change->is_empty;
    row->empty_ms = !is_empty ? 0 : row->empty_ms != 0 ? row->empty_ms : context->now_ms;
    row->scrub_offset = change->scrub_offset;
    row->lease = context->new_lease;
    row->mark = (struct archive_mark){
        .time_ms = context->now_ms, .lease = row->lease, .first = row->first, .head = row->head};
    if (row->state == ARCHIVE_ACTIVE && change->time_ms != 0) { /* now_ms never goes back */
        row->mark.time_ms = min_u64(context->now_ms, change->time_ms);
    }
    return true;
}

static bool adopt(struct archive_row *row, const struct archive_change *change)
{
    bool has_head = change->head.line != 0;
    if ((row->state != ARCHIVE_BEHIND && row->state != ARCHIVE_RESTORING) ||
        (has_head && (change->tip.end <= row->tip.end || change->time_ms < row->chain_ms ||
                      change->time_ms == 0 || change->first.offset > change->tip.end))) {
        return false;
    }
    if (has_head) {
        if (change->time_ms != row->chain_ms || change->first.offset > row->first.offset) {
            move_first(row, &change->first);
        }
        clear_stops(row);
        row->chain_ms = change->time_ms;
        row->head = change->head;
        row->tip = change->tip;
    }
    row->state = row->state == ARCHIVE_BEHIND ? ARCHIVE_ACTIVE : row->state;
    return true;
}

static bool jump(struct archive_row *row, const struct archive_change *change)
{
    const struct archive_range lost = {ARCHIVE_LOST, row->tip.end, change->tip.end};
    if (row->state != ARCHIVE_ACTIVE || lost.end <= lost.begin ||
        archive_row_range(row, ARCHIVE_LOST, lost.begin) == NULL) {
        return false;
    }
    CHECK(add_range(row, lost)); /* it grows the one that is there */
    clear_stops(row);
    row->tip.end = change->tip.end;
    row->tip.epoch = change->tip.epoch;
    row->tip.crc = change->tip.crc;
    return true;
}

static enum status note_damage(struct archive_row *row, struct archive_range range,
                               struct error *error)
{
    bool stops = range.kind == ARCHIVE_GAP || range.kind == ARCHIVE_FORK;
    range.begin = max_u64(range.begin, row->first.offset);
    if (row->chain_ms == 0 || range.begin >= range.end ||
        (stops ? range.begin != row->tip.end
               : range.kind != ARCHIVE_DAMAGED || range.end > row->tip.end)) {
        return error_set(error, STATUS_INVALID, "that range is not in the shard's archive");
    }
    return add_range(row, range)
               ? STATUS_OK
               : error_set(error, STATUS_LIMIT, "the shard's archive has %d ranges with problems",
                           ARCHIVE_RANGES_MAX);
}

/* False: it does not fit. */
static bool apply_fenced(struct archive_row *row, const struct archive_change *change,
                         const struct archive_context *context)
{
    switch ((unsigned)change->kind) {
    case ARCHIVE_BEGIN:
        return begin(row, change, context);
    case ARCHIVE_COMMIT:
        return commit(row, change);
    case ARCHIVE_EXPIRE:
        return expire(row, change, context);
    case ARCHIVE_TRIM:
        return trim_deleted(row, &change->first);
    case ARCHIVE_MARK:
        return mark(row, change, context);
    case ARCHIVE_ADOPT:
        return adopt(row, change);
    case ARCHIVE_JUMP:
        return jump(row, change);
    case ARCHIVE_RESUME:
        if (row->state != ARCHIVE_RESTORING) {
            return false;
        }
        if (change->range.kind == ARCHIVE_KEYLESS) {
            (void)add_range(row, change->range); /* without room, its readers get an error */
        }
        row->state = ARCHIVE_ACTIVE;
        return true;
    default:
        return false;
    }
}

enum status archive_row_apply(struct archive_row *row, const struct archive_change *change,
                              const struct archive_context *context, struct error *error)
{
    CHECK(row->shard == change->shard && row->range_count <= ARCHIVE_RANGES_MAX);
    CHECK(row->first.offset <= row->tip.end || ARCHIVE_MUTANT(COMMIT_UNFENCED));
    if (change->line == 0 || change->line != context->line) {
        return error_set(error, STATUS_FENCED, "the cluster writes to another line of the archive");
    }
    if (change->kind == ARCHIVE_TAKE) {
        row->lease = context->new_lease;
        return STATUS_OK;
    }
    if (change->kind == ARCHIVE_DAMAGE) { /* a row from before the mark reaches deleted objects */
        return change->lease < row->mark.lease
                   ? error_set(error, STATUS_FENCED, "the damage was found by an outdated row")
                   : note_damage(row, change->range, error);
    }
    if (change->kind == ARCHIVE_REPAIRED) {
        bool is_lost = change->range.kind == ARCHIVE_LOST && context->repairs_lost;
        clear_range(row, is_lost ? ARCHIVE_LOST : ARCHIVE_DAMAGED, change->range.begin,
                    change->range.end);
        return STATUS_OK;
    }
    if ((change->lease != row->lease || !archive_object_is(&change->previous, &row->head)) &&
        !ARCHIVE_MUTANT(COMMIT_UNFENCED)) {
        return error_set(error, STATUS_FENCED, "the shard's archive has another lease or head");
    }
    return apply_fenced(row, change, context)
               ? STATUS_OK
               : error_set(error, STATUS_INVALID, "change %u does not fit the shard's archive",
                           (unsigned)change->kind);
}
