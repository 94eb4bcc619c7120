/* Joins of streams. Rows are found by the columns that must be
 * equal; what else the condition wants is looked at for each pair. */
#include "lib/sql/operator/join.h"

#include "base/array.h"

enum { NO_ROW = -1 };

/* Of the map's key. They may have expired. */
static void find_newest(struct join *join, int64_t out[2])
{
    bool is_found = map_get(&join->newest);
    for (int side = 0; side < 2; side++) {
        out[side] = is_found ? integer_decode(&join->newest.found) : NO_ROW;
    }
}

static void put_stored(struct join *join, unsigned side, struct bytes row)
{
    struct batch *out = join->pairs.out;
    struct reader in = reader_of(row);
    row_decode(&in, join->sides[side].types, join->sides[side].width,
               &out->columns[place_of(&join->pairs, side)], out->count);
}

/* Of those that end. */
static int64_t longest_window(const struct join *join)
{
    int64_t longest = 0;
    for (int side = 0; side < 2; side++) {
        int64_t extent = join->sides[side].extent_ms;
        longest = extent != TIME_NEVER && extent > longest ? extent : longest;
    }
    return longest;
}

/* A straggler may be so far behind. Rows are kept that much longer, so it finds all its partners. */
static int64_t grace_of(const struct join *join)
{
    return join->op.gets_stragglers ? longest_window(join) : 0;
}

/* Whether an earlier version had stopped waiting for the partners of a row of this time. */
static bool was_closed(const struct join *join, unsigned side, int64_t time)
{
    const struct join *old = (const struct join *)join->op.predecessor;
    return old && old->sides[side].extent_ms != TIME_NEVER &&
           time + old->sides[side].extent_ms < join->op.predecessor_ms;
}

static void emit_alone(struct join *join, unsigned side, const struct stored_row *stored)
{
    struct pairs *pairs = &join->pairs;
    const struct column *key = &pairs->out->columns[place_of(pairs, side) + COLUMN_KEY];
    bool is_closed = was_closed(join, side, stored->time);
    int64_t extent = join->sides[side].extent_ms;
    int64_t end = stored->time + (extent != TIME_NEVER ? extent : 0);
    put_stored(join, side, stored->row);
    put_frame(pairs, is_closed ? time_earlier(end, join->op.predecessor_ms) : end, key->cells[0],
              key->nulls[0]);
    put_nulls(pairs, !side);
    pairs->out->count = 1;
    bool was_overdue = join->op.flow->is_overdue;
    join->op.flow->is_overdue |=
        join->op.predecessor && !is_closed && join->sides[side].extent_ms != TIME_NEVER;
    output_flush(&join->op, pairs->out);
    join->op.flow->is_overdue = was_overdue;
}

static void set_timer(struct join *join, unsigned side, int64_t time, int64_t position)
{
    if (join->op.gets_stragglers && join->op.awaits_partners && join->sides[side].keeps) {
        int64_t end = time + join->sides[side].extent_ms;
        key_encode_integer(map_key(&join->timers), end);
        key_encode_integer(&join->timers.key, side);
        key_encode_integer(&join->timers.key, position);
        map_put(&join->timers);
        join->first_timer = time_earlier(join->first_timer, end);
    }
}

static void fire_timers(struct join *join, int64_t now)
{
    while (join->first_timer < now && (join->first_timer = map_first_time(&join->timers)) < now) {
        struct reader key = reader_of(join->timers.tree.key);
        (void)key_decode_integer(&key);
        unsigned side = key_decode_integer(&key) != 0;
        int64_t position = key_decode_integer(&key);
        struct history *history = &join->histories[side];
        map_delete_found(&join->timers);
        bool is_found = spool_read(&history->rows, position);
        const struct stored_row stored = found_row(history);
        if (is_found && stored.state == ROW_WAITING) {
            emit_alone(join, side, &stored);
            spool_patch(&history->rows, position, bytes_of(&(uint8_t){ROW_EMITTED_ALONE}, 1));
        }
    }
}

static void expire_row(struct join *join, unsigned side, const struct stored_row *stored)
{
    struct history *history = &join->histories[side];
    if (join->sides[side].keeps && stored->state == ROW_WAITING) {
        emit_alone(join, side, stored);
    } else if (join->op.predecessor && join->sides[side].keeps &&
               !was_closed(join, side, stored->time)) {
        join_count_dropped(join, side, stored);
    }
    int64_t newest[2];
    spool_drop_found(&history->rows);
    raw_encode(map_key(&join->newest), stored->key);
    find_newest(join, newest);
    if (newest[0] < join->histories[0].rows.first && newest[1] < join->histories[1].rows.first) {
        map_delete(&join->newest);
    }
}

static void forget_row(struct expiry *expiry, struct bytes key)
{
    (void)key;
    struct history *history = CONTAINER_OF(expiry, struct history, expiry);
    if (spool_read(&history->rows, history->rows.first)) {
        const struct stored_row stored = found_row(history);
        expire_row(CONTAINER_OF(expiry->op, struct join, op), expiry->side, &stored);
    }
}

/* Drops the rows that no partner can reach any more, in the order of their windows' ends. */
static void join_time(struct op *op, int64_t now)
{
    struct join *join = CONTAINER_OF(op, struct join, op);
    if (join->is_frozen) {
        return;
    }
    fire_timers(join, now);
    now = time_before(now, grace_of(join));
    for (bool is_found[2] = {false, false};;) {
        unsigned side = join->histories[1].end < join->histories[0].end;
        struct history *history = &join->histories[side];
        if (history->end >= now ||
            !(is_found[side] || spool_read(&history->rows, history->rows.first))) {
            return;
        }
        const struct stored_row stored = found_row(history);
        expire_row(join, side, &stored);
        is_found[side] = spool_read(&history->rows, history->rows.first);
        history->end =
            is_found[side] ? found_row(history).time + join->sides[side].extent_ms : TIME_NEVER;
    }
}

/* Emits the pairs, and marks their rows in `history`. Returns whether there was one. */
static bool flush_partners(struct join *join, struct history *history)
{
    if (join->texts.failed) {
        flow_fail(join->op.flow, "out of memory");
    }
    size_t count = pairs_flush(&join->op, &join->pairs);
    arena_reuse(&join->texts);
    for (size_t i = 0; i < count; i++) {
        int64_t position = join->partners[join->pairs.matched[i]];
        if (position != NO_ROW) {
            spool_patch(&history->rows, position, bytes_of(&(uint8_t){ROW_MATCHED}, 1));
        }
    }
    return count > 0;
}

/* Lists up to a batch of rows with one key, from *position backwards, and returns how many. The last of
 * them is found. */
static size_t list_partners(struct spool *rows, int64_t *position, int64_t out[BATCH_ROWS])
{
    size_t count = 0, bytes = 0;
    while (count < BATCH_ROWS && bytes < TRIAL_TEXT_MAX && *position >= rows->first &&
           spool_read(rows, *position)) {
        struct reader in = rows->found;
        (void)reader_u8(&in);
        bytes += in.rest.size;
        out[count++] = *position;
        *position -= integer_decode(&in);
    }
    return count;
}

/* Of the pair that is being added. */
static bool are_parts_open(const struct join *join, unsigned side, int64_t time)
{
    const struct batch *out = join->pairs.out;
    for (const struct join_part *part = join->sides[side].parts; part; part = part->next) {
        const struct column *times =
            &out->columns[place_of(&join->pairs, side) + part->time_column];
        if (!times->nulls[out->count] &&
            time - times->cells[out->count].integer > part->extent_ms) {
            return false;
        }
    }
    return true;
}

/* Pairs a row with those that were listed, the oldest first. Returns whether one matched. */
static bool pair_with(struct join *join, unsigned side, const struct batch *batch, size_t r,
                      const int64_t *positions, size_t count)
{
    struct history *other = &join->histories[!side];
    struct pairs *pairs = &join->pairs;
    const struct column *partition_key = &batch->columns[COLUMN_KEY];
    int64_t time = batch_time(batch, r);
    for (size_t i = 0; i < count; i++) {
        int64_t position = positions[count - 1 - i];
        size_t at = pairs->out->count;
        if (i > 0) {
            (void)spool_read(&other->rows, position);
        }
        const struct stored_row partner = found_row(other);
        if (join->op.gets_stragglers && (time - partner.time > join->sides[!side].extent_ms ||
                                         partner.time - time > join->sides[side].extent_ms)) {
            continue;
        }
        put_frame(pairs, time > partner.time ? time : partner.time, partition_key->cells[r],
                  partition_key->nulls[r]);
        batch_copy_row(batch, r, pairs->out, at, place_of(pairs, side));
        put_stored(join, !side,
                   i + 1 < count ? arena_copy(&join->texts, partner.row) : partner.row);
        pairs->out->origins[at] = 0;
        join->partners[at] =
            join->sides[!side].keeps && partner.state == ROW_WAITING ? position : NO_ROW;
        pairs->is_late[at] = partner.state == ROW_EMITTED_ALONE;
        pairs->out->count += are_parts_open(join, !side, time);
    }
    return flush_partners(join, other);
}

/* Pairs a row with the other side's rows of its key, of which the newest is at `position`. On the way
 * back to the oldest, only the end of each batch is remembered. Returns whether one matched. */
static bool meet(struct join *join, unsigned side, const struct batch *batch, size_t r,
                 int64_t position)
{
    struct spool *rows = &join->histories[!side].rows;
    int64_t positions[BATCH_ROWS];
    size_t batches = 0, count = 0;
    bool is_matched = false;
    while (position >= rows->first && !join->op.flow->failed) {
        if (!ARRAY_ROOM(join->batch_ends, batches, join->batch_capacity)) {
            flow_fail(join->op.flow, "out of memory");
            return false;
        }
        join->batch_ends[batches++] = position;
        count = list_partners(rows, &position, positions);
    }
    while (batches > 0) {
        is_matched |= pair_with(join, side, batch, r, positions, count);
        if (--batches > 0) {
            count = list_partners(rows, &join->batch_ends[batches - 1], positions);
        }
    }
    return is_matched;
}

/* Makes the side's next row the newest of the map's key, and returns its distance. */
static int64_t link_row(struct join *join, unsigned side, int64_t out_newest[2])
{
    int64_t position = join->histories[side].rows.end;
    find_newest(join, out_newest);
    int64_t distance = position - out_newest[side];
    out_newest[side] = position;
    integer_encode(map_value(&join->newest), out_newest[0]);
    integer_encode(&join->newest.value, out_newest[1]);
    map_put(&join->newest);
    return distance;
}

static void join_row(struct join *join, unsigned side, const struct batch *batch, size_t r,
                     const struct column *const *keys)
{
    struct history *own = &join->histories[side];
    struct encoder *key = map_key(&join->newest), *value = map_value(&join->newest);
    bool has_null = false, is_matched = false;
    int64_t distance = 0;
    for (size_t i = 0; i < join->key_count; i++) {
        has_null |= keys[i]->nulls[r];
    }
    if (!has_null) {
        int64_t newest[2];
        keys_encode(key, join->sides[0].keys, join->key_count, keys, r);
        distance = link_row(join, side, newest);
        is_matched = meet(join, side, batch, r, newest[!side]);
    }
    is_matched |= join->sides[side].extent_ms != TIME_NEVER
                      ? join->is_frozen
                      : was_closed(join, side, batch_time(batch, r));
    if (!is_matched) {
        set_timer(join, side, batch_time(batch, r), own->rows.end);
    }
    integer_encode(encoder_reset(value), is_matched); /* a byte */
    integer_encode(value, distance);
    integer_encode(value, batch_time(batch, r));
    bytes_encode(value, encoded(key));
    row_encode(value, join->sides[side].types, batch, r);
    spool_append(&own->rows, value);
    expiry_write(&own->expiry);
    if (own->end == TIME_NEVER && join->sides[side].extent_ms != TIME_NEVER) {
        own->end = batch_time(batch, r) + join->sides[side].extent_ms;
    }
}

static void join_rows(struct op *op, unsigned side, const struct rows *given)
{
    struct join *join = CONTAINER_OF(op, struct join, op);
    const struct column *keys[GROUP_TERMS_MAX];
    uint16_t selection[BATCH_ROWS];
    CHECK(given->batch->width == join->sides[side].width);
    expressions_run(join->sides[side].keys, join->key_count, given, keys);
    const struct rows rows = operator_good_rows(op, given, selection);
    EACH_ROW(&rows, r)
    {
        int64_t time = batch_time(rows.batch, r), now = operator_clock(op, time);
        join_time(op, now);
        for (struct expiry *expiry = op->expiries; expiry; expiry = expiry->next) {
            expiry_advance(expiry, arrival_of(op, rows.batch, r));
        }
        bool is_late = now - time > grace_of(join) && join->sides[!side].extent_ms != TIME_NEVER;
        if (is_late) {
            operator_note_late(op);
        }
        if (!is_late || join->sides[side].extent_ms == TIME_NEVER) {
            join_row(join, side, rows.batch, r, keys);
            fire_timers(join, now);
        }
    }
}

/* Only rows without a partner come by time alone. */
static int64_t join_next(struct op *op)
{
    const struct join *join = CONTAINER_OF(op, struct join, op);
    int64_t next = TIME_NEVER;
    for (int side = 0; side < 2 && !join->is_frozen; side++) {
        int64_t end = op->gets_stragglers ? join->first_timer : join->histories[side].end;
        next = join->sides[side].keeps && end < next ? end + 1 : next;
    }
    return next;
}

/* Without a time bound, only the end of the input shows that a row has no partner. */
static void join_finish(struct op *op)
{
    struct join *join = CONTAINER_OF(op, struct join, op);
    if (join_next(op) != TIME_NEVER) {
        join_time(op, TIME_NEVER);
    }
    for (unsigned side = 0; side < 2; side++) {
        struct spool *rows = &join->histories[side].rows;
        bool waits = join->sides[side].keeps && join->sides[side].extent_ms == TIME_NEVER;
        for (; waits && spool_read(rows, rows->first); spool_drop_found(rows)) {
            const struct stored_row stored = found_row(&join->histories[side]);
            if (stored.state == ROW_WAITING) {
                emit_alone(join, side, &stored);
            }
        }
    }
}

/* Of all rows if it is frozen. Else of those that the predecessor has closed, which it emits. */
static void end_waits(struct join *join)
{
    for (unsigned side = 0; side < 2; side++) {
        struct spool *rows = &join->histories[side].rows;
        bool waits = join->sides[side].keeps && join->sides[side].extent_ms != TIME_NEVER;
        for (int64_t at = rows->first; waits && spool_read(rows, at);) {
            int64_t next = spool_after(rows, at);
            const struct stored_row stored = found_row(&join->histories[side]);
            if (stored.state == ROW_WAITING &&
                (join->is_frozen || was_closed(join, side, stored.time))) {
                if (!join->is_frozen) {
                    emit_alone(join, side, &stored);
                }
                spool_patch(rows, at, bytes_of(&(uint8_t){ROW_MATCHED}, 1));
            }
            at = next;
        }
    }
}

void join_freeze(struct op *op)
{
    struct join *join = CONTAINER_OF(op, struct join, op);
    join->is_frozen = true;
    end_waits(join);
}

void join_meet_predecessor(struct op *op)
{
    end_waits(CONTAINER_OF(op, struct join, op));
}

static int64_t join_reach(struct op *op, int64_t time)
{
    (void)time;
    const struct join *join = CONTAINER_OF(op, struct join, op);
    const struct join_side *sides = join->sides;
    if (op->is_open_ended) {
        return 0;
    }
    if (sides[0].keeps || sides[1].keeps) { /* whether an old row had a still older partner */
        return sides[0].extent_ms + sides[1].extent_ms + grace_of(join);
    }
    return longest_window(join) + grace_of(join);
}

/* It always holds the last row that came. */
static int64_t join_since(struct op *op, struct progress *progress)
{
    const struct join *join = CONTAINER_OF(op, struct join, op);
    int64_t oldest = TIME_NEVER;
    for (int side = 0; side < 2; side++) {
        int64_t end = join->histories[side].end, time = end - join->sides[side].extent_ms;
        oldest = end != TIME_NEVER && time < oldest ? time : oldest;
    }
    (void)operator_holds_back(op, progress);
    if (oldest == TIME_NEVER || op->is_open_ended) {
        return INT64_MIN;
    }
    return time_before(oldest < progress->low ? oldest : progress->low, join_reach(op, oldest));
}

static bool join_partition(const struct op *op, const bool *const in[2], bool *out)
{
    const struct join *join = (const struct join *)op;
    bool is_keyed = false;
    for (size_t i = 0; i < join->key_count; i++) {
        is_keyed |= partition_source(join->sides[0].keys[i], in[0]) >= COLUMN_FIRST &&
                    partition_source(join->sides[1].keys[i], in[1]) >= COLUMN_FIRST;
    }
    for (unsigned side = 0; side < 2; side++) {
        for (size_t i = COLUMN_FIRST; !join->sides[!side].keeps && i < join->sides[side].width;
             i++) {
            out[place_of(&join->pairs, side) + i] = in[side][i];
        }
    }
    out[COLUMN_KEY] = in[0][COLUMN_KEY] && in[1][COLUMN_KEY];
    return is_keyed && !op->is_open_ended;
}

static void join_persist(struct op *op, struct archive *archive)
{
    struct join *join = CONTAINER_OF(op, struct join, op);
    for (unsigned side = 0; side < 2; side++) {
        struct history *history = &join->histories[side];
        bool has_timers = archive_restores(archive) && join->sides[side].keeps;
        archive_integer(archive, &history->end);
        for (int64_t at = history->rows.first; has_timers && spool_read(&history->rows, at);
             at = spool_after(&history->rows, at)) {
            const struct stored_row stored = found_row(history);
            if (stored.state == ROW_WAITING) {
                set_timer(join, side, stored.time, at);
            }
        }
    }
}

static void join_describe(struct op *op, struct lineage *l)
{
    const struct join *join = CONTAINER_OF(op, struct join, op);
    lineage_pass(l, 0, COLUMN_FIRST);
    for (unsigned i = 0; i < 2; i++) {
        const struct join_side *side = &join->sides[i];
        lineage_expressions(l, i, side->keys, join->key_count);
        lineage_number(l, side->extent_ms);
        lineage_number(l, side->keeps);
        lineage_store(l, i, side->types, side->width);
        for (const struct join_part *part = side->parts; part; part = part->next) {
            lineage_number(l, (int64_t)lineage_read(&l->in[i], part->time_column));
        }
        lineage_pass(l, i, side->width);
    }
    lineage_condition(l, join->pairs.on);
    if (join->sides[0].keeps || join->sides[1].keeps) {
        lineage_mark_keys(l, 0, operator_reach(op, 0));
    }
}

/* Starts a copy of the row for the end of the side's spool. The caller adds its columns. */
static struct encoder *begin_copy(struct join *join, unsigned side, const struct stored_row *stored)
{
    raw_encode(map_key(&join->newest), stored->key);
    int64_t distance = stored->distance != 0 ? link_row(join, side, (int64_t[2]){0}) : 0;
    struct encoder *value = map_value(&join->newest);
    raw_encode(value, bytes_of(&(uint8_t){(uint8_t)stored->state}, 1));
    integer_encode(value, distance);
    integer_encode(value, stored->time);
    bytes_encode(value, stored->key);
    return value;
}

/* Each row moves to the end of its spool. */
static void join_recode(struct op *op, const struct recoding *sides)
{
    struct join *join = CONTAINER_OF(op, struct join, op);
    for (unsigned side = 0; side < 2; side++) {
        struct spool *rows = &join->histories[side].rows;
        for (int64_t end = rows->end; rows->first < end && spool_read(rows, rows->first);) {
            const struct stored_row stored = found_row(&join->histories[side]);
            row_recode(begin_copy(join, side, &stored), stored.row, &sides[side]);
            spool_drop_found(rows);
            spool_append(rows, &join->newest.value);
        }
    }
}

/* Likewise, with those of the other task between them by time. */
static void join_split(struct op *op, struct op *from, const struct split *split)
{
    struct join *join = CONTAINER_OF(op, struct join, op);
    for (unsigned side = 0; side < 2; side++) {
        const struct join_side *s = &join->sides[side];
        struct history *own = &join->histories[side];
        struct history *other = &CONTAINER_OF(from, struct join, op)->histories[side];
        for (const int64_t end = own->rows.end; !op->flow->failed;) {
            const bool has_own = own->rows.first < end && spool_read(&own->rows, own->rows.first);
            const bool is_other = spool_read(&other->rows, other->rows.first) &&
                                  (!has_own || found_row(other).time < found_row(own).time);
            if (!has_own && !is_other) {
                break;
            }
            const struct stored_row stored = found_row(is_other ? other : own);
            struct reader key = reader_of(stored.key);
            if (!is_other ||
                (stored.distance != 0
                     ? split_keeps_key(split, op, side, s->keys, join->key_count, &key)
                     : split_keeps_row(split, op, side, s->types, s->width, stored.row))) {
                raw_encode(begin_copy(join, side, &stored), stored.row);
                spool_append(&own->rows, &join->newest.value);
            }
            spool_drop_found(is_other ? &other->rows : &own->rows);
        }
        own->end = spool_read(&own->rows, own->rows.first) ? found_row(own).time + s->extent_ms
                                                           : TIME_NEVER;
    }
}

static void join_release(struct op *op)
{
    struct join *join = CONTAINER_OF(op, struct join, op);
    arena_release(&join->texts);
    map_release(&join->timers);
    free(join->batch_ends);
    free(join->histories[0].dropped);
    free(join->histories[1].dropped);
}

struct op *join_new(struct arena *arena, const struct join_side sides[2], size_t key_count,
                    struct expression *on)
{
    static const struct operator_kind kind = {.name = "join",
                                              .takes_stragglers = true,
                                              .rows = join_rows,
                                              .time = join_time,
                                              .next_time = join_next,
                                              .finish = join_finish,
                                              .reach = join_reach,
                                              .since = join_since,
                                              .partition = join_partition,
                                              .split = join_split,
                                              .persist = join_persist,
                                              .describe = join_describe,
                                              .recode = join_recode,
                                              .compare = join_compare,
                                              .release = join_release};
    struct join *join = arena_take(arena, sizeof(*join));
    if (!join || !pairs_init(&join->pairs, arena, sides[0].width, sides[1].width, on)) {
        return NULL;
    }
    map_init_hashed(&join->newest, &join->op);
    layout_add_expressions(&join->op, sides[0].keys, key_count);
    for (int side = 0; side < 2; side++) {
        spool_init(&join->histories[side].rows, &join->op);
        layout_add_types(&join->op, sides[side].types, sides[side].width);
        join->histories[side].end = TIME_NEVER;
        join->op.awaits_partners |= sides[side].keeps && sides[side].extent_ms != TIME_NEVER;
        if (sides[side].extent_ms == TIME_NEVER) {
            struct history *history = &join->histories[side];
            history->expiry = (struct expiry){
                .side = (unsigned)side, .rows = &history->rows, .forget = forget_row};
            expiry_init(&history->expiry, &join->op);
            join->op.is_open_ended = true;
        }
    }
    join->op.kind = &kind;
    join->timers.op = &join->op;
    join->first_timer = TIME_NEVER;
    join->sides = sides;
    join->key_count = key_count;
    return &join->op;
}
