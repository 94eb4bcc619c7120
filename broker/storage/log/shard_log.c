/* What changes a shard's log: each change is a record in the journal, the new state in memory, and
 * operations on files that wait for the record's sync. Memory comes first, so that nothing is
 * journaled that cannot be followed up. */
#include "broker/storage/log/shard_log.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/minmax.h"
#include "broker/storage/log/expiry.h"
#include "broker/storage/log/private.h"

uint64_t shard_log_id(const struct shard_log *log)
{
    return log->journal.id;
}

uint32_t shard_log_disk_gen(const struct shard_log *log)
{
    return log->disk_gen;
}

void shard_log_set_owner(struct shard_log *log, void *owner)
{
    log->owner = owner;
}

void *shard_log_owner(const struct shard_log *log)
{
    return log->owner;
}

void shard_log_set_read(struct shard_log *log, bool is_read)
{
    log->is_read = is_read;
}

void shard_log_use_reserve(struct shard_log *log)
{
    log->uses_reserve = true;
}

static bool has_space(const struct shard_log *log)
{
    const struct store *store = log->store;
    return !store_is_full(store) || (log->uses_reserve && store->stalled != STATUS_DISK_FULL &&
                                     store->space.free_bytes >= store->reserve_bytes / 2);
}

enum status shard_log_admit(struct shard_log *log, size_t bytes)
{
    return has_space(log) ? store_admit_control(log->store, bytes) : store_admit(log->store, bytes);
}

void shard_log_recovered(const struct shard_log *log, struct replica_recovered *out)
{
    struct replica_recovered recovered = {
        .shard = log->journal.id,
        .self = {.broker = log->store->info.broker, .disk_gen = log->disk_gen},
        .boot = log->store->info.boot_id,
        .promised = log->promised,
        .last = log->last,
        .log_start = log->log_start,
        .commit_hint = log->commit_hint,
        .uncertain = log->uncertain,
        .uncertain_end = log->uncertain_end,
        .seal_end = log->seal_end,
        .history = log->history,
        .history_count = log->history_count,
    };
    shard_log_holes(log, &recovered.holes);
    *out = recovered;
}

static struct segment *last_segment(const struct shard_log *log)
{
    return log->segment_count > 0 ? log->segment[log->segment_count - 1] : NULL;
}

bool log_segment_is_full(const struct store *store, const struct segment *segment, uint64_t bytes)
{
    return segment->bytes > 0 && segment->bytes + bytes > store->options.segment_bytes;
}

/* A segment's index is also written while it grows, so that a start, even after a crash, leaves only
 * the headers behind the last of these steps to be read again. */
static bool index_is_due(const struct store *store, const struct segment *segment, uint64_t bytes)
{
    enum { STEPS = 16, STEP_BYTES_MIN = 1024 * 1024 };
    uint64_t step = max_u64(store->options.segment_bytes / STEPS, STEP_BYTES_MIN);
    return segment->bytes > 0 && segment->bytes / step != (segment->bytes + bytes) / step;
}

/* The index of a segment, for the writer thread; its file is written behind the last batch. */
static enum status index_prepare(const struct segment *segment, struct op *out)
{
    struct segment_index *index = calloc(1, sizeof(*index));
    if (index == NULL || segment_index_copy(&segment->index, index) != STATUS_OK) {
        free(index);
        return STATUS_NO_MEMORY;
    }
    *out = (struct op){.type = OP_INDEX, .at = segment->bytes, .data = index};
    return STATUS_OK;
}

/* What an append needs besides the journal. */
struct append_plan {
    struct segment *segment; /* that takes the batch */
    bool rolled;
    bool writes_index;
    struct op index;
};

static void plan_release(struct append_plan *plan)
{
    if (plan->rolled) {
        log_segment_free(plan->segment);
    }
    if (plan->writes_index) {
        struct segment_index *index = plan->index.data;
        segment_index_release(index);
        free(index);
    }
}

static enum status plan_append(struct shard_log *log, const struct batch_header *h,
                               struct append_plan *out)
{
    struct append_plan plan = {.segment = last_segment(log)};
    bool full =
        plan.segment != NULL && (log_segment_is_full(log->store, plan.segment, batch_bytes(h)) ||
                                 log_segment_is_old(log, plan.segment, h));
    enum status status = log_ops_reserve(log->store, 2);
    if (status == STATUS_OK) {
        status = tail_reserve(&log->tail, journal_low(log->store->journal));
    }
    if (status == STATUS_OK) {
        status = log_history_reserve(log);
    }
    if (status == STATUS_OK && plan.segment != NULL &&
        (full || index_is_due(log->store, plan.segment, batch_bytes(h)))) {
        status = index_prepare(plan.segment, &plan.index);
        plan.writes_index = status == STATUS_OK;
    }
    if (status == STATUS_OK && (full || plan.segment == NULL)) {
        status = log_segment_reserve(log);
        if (status == STATUS_OK) {
            status = log_segment_new(log, h->base_offset, &plan.segment);
            plan.rolled = status == STATUS_OK;
        }
    }
    if (status == STATUS_OK) {
        status = segment_index_reserve(&plan.segment->index);
    }
    if (status != STATUS_OK) {
        plan_release(&plan);
        return status;
    }
    *out = plan;
    return STATUS_OK;
}

static void append_commit(struct shard_log *log, const struct batch_header *h,
                          struct append_plan *plan, const struct journal_span *span)
{
    struct store *store = log->store;
    struct segment *segment = plan->segment;
    if (plan->writes_index) {
        plan->index.lsn = span->lsn;
        plan->index.position = span->position;
        plan->index.shard = log->journal.id;
        plan->index.segment = last_segment(log);
        log_ops_push(store, &plan->index);
    }
    if (plan->rolled) {
        log->segment[log->segment_count++] = segment;
    }
    if (segment->bytes == 0) {
        log_segment_note_first(segment, index_entry_of(h, 0));
    }
    uint32_t bytes = (uint32_t)batch_bytes(h);
    struct log_point point = {.end = batch_end(h), .epoch = h->epoch, .crc = h->header_crc};
    struct op op = {.type = OP_WRITE,
                    .lsn = span->lsn,
                    .position = span->position,
                    .at = segment->bytes,
                    .shard = log->journal.id,
                    .segment = segment,
                    .bytes = bytes,
                    .cached = log->is_read,
                    .bulk = span->bulk,
                    .extent = {.at = segment->bytes,
                               .serial = span->first_block,
                               .bytes = bytes,
                               .offset = span->offset,
                               .number = span->file},
                    .point = point};
    log_ops_push(store, &op);
    struct tail_entry entry = {.base = h->base_offset,
                               .append_ms = h->append_ms,
                               .position = span->position,
                               .at = segment->bytes,
                               .count = h->count,
                               .epoch = h->epoch,
                               .crc = h->header_crc,
                               .prev_crc = h->prev_crc,
                               .bytes = bytes};
    tail_push(&log->tail, &entry);
    if (log->is_read && span->in_bulk_file) {
        log_cache_put(log, entry, span->body);
    }
    segment_index_note(&segment->index, index_entry_of(h, segment->bytes));
    log_history_note(log, h->epoch, h->base_offset);
    segment->bytes += bytes;
    segment->end = point.end;
    segment->last_ms = h->append_ms;
    segment->is_last_ms_known = true;
    if (log_batch_is_roll(h, log->last.epoch)) {
        log->roll_end = point.end;
    }
    if (h->control_type == BATCH_SEAL && log->seal_end == 0) {
        log->seal_end = point.end;
    }
    log->last = point;
    log_arrivals_note(log, h);
    log->promised = h->epoch > log->promised ? h->epoch : log->promised;
}

enum status shard_log_append(struct shard_log *log, const struct batch_header *header,
                             const struct bytes *parts, uint32_t part_count,
                             struct log_appended *out)
{
    CHECK(header->shard == log->journal.id);
    CHECK(header->base_offset == log->last.end);
    CHECK(header->prev_crc == log->last.crc);
    bool control = (header->flags & BATCH_CONTROL) != 0 && !batch_is_base_part(header);
    enum status status = log->store->out != STATUS_OK  ? log->store->out
                         : !has_space(log) && !control ? STATUS_DISK_FULL
                                                       : STATUS_OK;
    if (status == STATUS_OK && header->has_ordinals) {
        status = store_require_ordinals(log->store);
    }
    if (status == STATUS_OK && header->control_type == BATCH_FLOOR) {
        status = store_require_floors(log->store);
    }
    if (status == STATUS_OK && header->control_type >= BATCH_CHUNK) {
        status = store_require_bases(log->store);
    }
    struct append_plan plan;
    if (status == STATUS_OK) {
        status = plan_append(log, header, &plan);
    }
    if (status != STATUS_OK) {
        return status;
    }
    struct journal_span span;
    status = journal_append_data(log->store->journal, &log->journal, parts, part_count, plan.rolled,
                                 &span);
    if (status != STATUS_OK) {
        plan_release(&plan);
        return status;
    }
    append_commit(log, header, &plan, &span);
    *out = (struct log_appended){.lsn = span.lsn, .bytes = span.body, .rolled = plan.rolled};
    return STATUS_OK;
}

/* A record without files behind it. */
static enum status note(struct shard_log *log, enum journal_type type, uint64_t a, uint32_t b,
                        uint32_t c, struct journal_span *out)
{
    enum status status = log->store->out;
    return status != STATUS_OK
               ? status
               : journal_append(log->store->journal, &log->journal, type, a, b, c, out);
}

enum status shard_log_promise(struct shard_log *log, uint32_t epoch, uint64_t *out_lsn)
{
    CHECK(epoch >= log->promised); /* I4: a promise never falls */
    struct journal_span span;
    enum status status = note(log, JOURNAL_PROMISE, 0, epoch, 0, &span);
    if (status == STATUS_OK) {
        log->promised = epoch;
        *out_lsn = span.lsn;
    }
    return status;
}

enum status shard_log_set_uncertain(struct shard_log *log, bool uncertain, uint64_t end,
                                    uint64_t *out_lsn)
{
    struct journal_span span;
    /* Only a forced recovery makes a log certain that lacks committed records. Their offsets are
     * used again, so the hint must not outlive them. */
    bool gives_up = !uncertain && log->commit_hint > log->last.end;
    enum status status =
        note(log, JOURNAL_UNCERTAIN, end, uncertain ? 1 : 0, gives_up ? 1 : 0, &span);
    if (status == STATUS_OK) {
        log->commit_hint = gives_up ? end : log->commit_hint;
        log->uncertain = uncertain;
        log->uncertain_end = end;
        *out_lsn = span.lsn;
    }
    return status;
}

void shard_log_commit_hint(struct shard_log *log, uint64_t offset)
{
    struct journal_span span;
    if (offset > log->commit_hint &&
        note(log, JOURNAL_COMMIT_HINT, offset, 0, 0, &span) == STATUS_OK) {
        log->commit_hint = offset;
    }
}

/* The log begins with the oldest batch of the tail: that says what came before it. */
static enum status start_of_tail(const struct shard_log *log, struct located *out)
{
    const struct tail_entry *entry = tail_at(&log->tail, 0);
    *out = (struct located){.point = {.end = entry->base,
                                      .epoch = log_history_before(log, entry->base),
                                      .crc = entry->prev_crc},
                            .segment_base = entry->base};
    return STATUS_OK;
}

void log_point_note(struct shard_log *log, const struct located *at)
{
    log->read_point[log->read_point_next++ % READ_POINTS] = *at;
}

/* NULL: it has to be read. */
static const struct located *known_end(const struct shard_log *log, uint64_t end)
{
    for (uint32_t i = 0; end > 0 && i < READ_POINTS; i++) {
        if (log->read_point[i].point.end == end) {
            return &log->read_point[i];
        }
    }
    return NULL;
}

static enum status read_end(struct shard_log *log, uint64_t end, struct located *out)
{
    enum status status = log->tail.ring.count > 0 && tail_at(&log->tail, 0)->base == end &&
                                 end > 0 && log->segment[0]->base == end
                             ? start_of_tail(log, out)
                             : log_locate_end(log, end, out);
    if (status == STATUS_OK) {
        log_point_note(log, out); /* what is said of it must hold when the log is cut there */
    }
    return status;
}

/* Where the log would end; `at` the bytes of the segment that then is the last. */
static enum status find_end(struct shard_log *log, uint64_t end, struct located *out)
{
    log_tail_prune(log);
    uint32_t index = end > 0 ? tail_find(&log->tail, end - 1) : UINT32_MAX;
    const struct located *known = known_end(log, end);
    struct located at;
    if (index != UINT32_MAX) {
        const struct tail_entry *entry = tail_at(&log->tail, index);
        if (entry->base + entry->count != end) {
            return STATUS_NOT_FOUND;
        }
        const struct segment *segment = log_segment_holding(log, entry->base, NULL);
        at = (struct located){
            .point = {.end = end, .epoch = entry->epoch, .crc = entry->crc},
            .segment_base = segment != NULL ? segment->base : end,
            .segment_bytes = entry->at + entry->bytes,
            .last_at = entry->at,
        };
    } else if (known != NULL) {
        at = *known;
    } else {
        return read_end(log, end, out);
    }
    if (log_segment_holding(log, end - 1, NULL) == NULL) {
        /* Its segment was trimmed away; the log can only end where the oldest one left begins. */
        CHECK(log->segment[0]->base == end);
        at = (struct located){.point = at.point, .segment_base = end};
    }
    *out = at;
    return STATUS_OK;
}

/* The segments behind the cut go, the one it lies in gets shorter. */
static void cut_segments(struct shard_log *log, const struct located *cut,
                         const struct journal_span *span)
{
    struct op op = {.lsn = span->lsn,
                    .position = span->position,
                    .shard = log->journal.id,
                    .point = cut->point};
    while (log->segment_count > 0) {
        struct segment *segment = last_segment(log);
        bool holds = cut->point.end > 0 && segment->base == cut->segment_base;
        op.segment = segment;
        op.type = holds ? OP_CUT : OP_UNLINK;
        op.at = cut->segment_bytes;
        if (holds) {
            if (segment->bytes > cut->segment_bytes) {
                log_ops_push(log->store, &op);
                segment->cut_lsn = span->lsn;
                segment->bytes = cut->segment_bytes;
                segment->end = cut->point.end;
                segment->written =
                    segment->written < segment->bytes ? segment->written : segment->bytes;
                segment_index_cut(&segment->index, segment->bytes);
                open_segment_forget(segment);
            }
            return;
        }
        log_ops_push(log->store, &op);
        log->segment_count--;
        log_segment_drop(segment);
    }
}

enum status shard_log_truncate(struct shard_log *log, uint64_t end, uint32_t epoch,
                               uint64_t *out_lsn)
{
    CHECK(end <= log->last.end);
    if (end < log->log_start) {
        return STATUS_CORRUPT;
    }
    struct located cut = {.point = log->last};
    bool cuts = end < log->last.end;
    enum status status = cuts ? find_end(log, end, &cut) : STATUS_OK;
    if (status == STATUS_OK) {
        uint32_t kept = 0;
        (void)log_segment_holding(log, cuts ? cut.segment_base : end, &kept);
        status = log_ops_reserve(log->store, log->segment_count - kept + 1);
    }
    struct journal_span span;
    if (status == STATUS_OK) {
        status = note(log, JOURNAL_TRUNCATE, end, epoch, cut.point.crc, &span);
    }
    if (status != STATUS_OK) {
        return status;
    }
    *out_lsn = span.lsn;
    if (!cuts) {
        return STATUS_OK;
    }
    cut_segments(log, &cut, &span);
    tail_cut(&log->tail, end);
    tail_cut(&log->cached, end);
    log_history_cut(log, end);
    log->seal_end = log->seal_end <= end ? log->seal_end : 0;
    log->roll_end = log->roll_end <= end ? log->roll_end : 0;
    log->last = cut.point;
    log_arrivals_cut(log, cut.point.end);
    log->cut_lsn = span.lsn;
    log->cuts++;
    if (log->applied.point.end > end) {
        log->applied = cut;
    }
    if (log->syncing.point.end > end) {
        log->syncing = cut; /* what lies below is being synced as well */
    }
    if (log->durable.point.end > end) {
        log->durable = cut;
    }
    memset(log->read_point, 0, sizeof(log->read_point));
    return STATUS_OK;
}

enum status shard_log_install(struct shard_log *log, const struct log_point *start,
                              uint64_t *out_lsn)
{
    CHECK(start->end > 0);
    enum status status = log_ops_reserve(log->store, log->segment_count);
    if (status == STATUS_OK) {
        status = log_history_reserve(log);
    }
    struct journal_span span;
    if (status == STATUS_OK) {
        status = note(log, JOURNAL_INSTALL, start->end, start->epoch, start->crc, &span);
    }
    if (status != STATUS_OK) {
        return status;
    }
    log->log_start = start->end; /* first: segments below it are removed in the background */
    cut_segments(log, &(struct located){0}, &span);
    tail_cut(&log->tail, 0);
    tail_cut(&log->cached, 0);
    log_history_cut(log, 0);
    log_history_note(log, start->epoch, start->end - 1); /* where it began nobody asks any more */
    log->seal_end = log->roll_end = 0;
    log->control_below = 0;
    log->is_control_exact = false;
    log->last = *start;
    log_arrivals_cut(log, 0);
    log->cut_lsn = span.lsn;
    log->cuts++;
    log->applied = log->syncing = log->durable =
        (struct located){.point = *start, .segment_base = start->end};
    memset(log->read_point, 0, sizeof(log->read_point));
    *out_lsn = span.lsn;
    return STATUS_OK;
}

/* How many offsets right below `offset` hold no record. */
static uint32_t control_below(const struct shard_log *log, uint64_t offset,
                              struct log_records records)
{
    uint64_t count =
        records.count > 0 ? offset - records.end : offset - log->log_start + log->control_below;
    return (uint32_t)min_u64(count, JOURNAL_CONTROL_BELOW_MAX);
}

enum status shard_log_trim(struct shard_log *log, uint64_t offset, uint64_t *out_lsn)
{
    CHECK(offset <= log->last.end); /* I7: log start <= commit <= end */
    offset = max_u64(offset, log->log_start);
    const struct log_records records = shard_log_records(log, offset, log->seal_end);
    uint32_t drop = 0, control = control_below(log, offset, records);
    uint32_t roll = log->roll_end == offset + 1 ? 1 : 0;
    (void)log_segment_holding(log, offset, &drop);
    enum status status = log_ops_reserve(log->store, drop);
    struct journal_span span;
    if (status == STATUS_OK) {
        status = note(log, JOURNAL_LOG_START, offset, log_history_before(log, offset),
                      control << 1 | roll, &span);
    }
    if (status != STATUS_OK) {
        return status;
    }
    log->log_start = offset;
    log->control_below = control;
    log->is_control_exact |= records.count > 0;
    for (uint32_t i = 0; i < drop; i++) {
        struct op op = {.type = OP_UNLINK,
                        .lsn = span.lsn,
                        .position = span.position,
                        .shard = log->journal.id,
                        .segment = log->segment[i]};
        log_ops_push(log->store, &op);
        log_segment_drop(log->segment[i]);
    }
    log->segment_count -= drop;
    if (drop > 0) {
        memmove(log->segment, log->segment + drop, log->segment_count * sizeof(struct segment *));
    }
    log_history_trim(log);
    *out_lsn = span.lsn;
    return STATUS_OK;
}

uint64_t shard_log_segment_bytes(const struct shard_log *log)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < log->segment_count; i++) {
        bytes += log->segment[i]->bytes;
    }
    return bytes;
}

/* What cannot be read for any reason is damaged, not absent: to take it for another log would cut
 * what may be committed (docs/internals/replication.md R13). */
enum status shard_log_point_at(void *context, uint64_t end, struct log_point *out)
{
    struct shard_log *log = context;
    if (end > log->last.end || end < log->log_start) {
        return STATUS_NOT_FOUND;
    }
    if (end == log->last.end) {
        *out = log->last;
        return STATUS_OK;
    }
    struct located located;
    enum status status = find_end(log, end, &located);
    if (status == STATUS_OK) {
        *out = located.point;
    } else if (status != STATUS_NOT_FOUND) {
        if (damage_parks(log->store, log, STATUS_CORRUPT, 0)) {
            damage_met(log, end - 1);
        }
        status = STATUS_CORRUPT;
    }
    return status;
}

struct replica_log shard_log_points(struct shard_log *log)
{
    return (struct replica_log){.context = log, .point_at = shard_log_point_at};
}
