/* Where a batch ends in the segments, for truncations and recovery. Blocks the home thread. */
#include "broker/storage/log/private.h"

/* The start of the first segment: of the batch before it only its crc is left, in the header of the
 * one after, and the history knows the epoch. */
static enum status locate_start(struct shard_log *log, const struct segment *segment,
                                struct located *out)
{
    char path[STORE_PATH_BYTES];
    log_path_segment(path, log->store->dir, segment->shard, segment->base, "log");
    struct segment_scan scan;
    enum status status = segment_scan_open(&scan, log->store->disk, path, segment->shard);
    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status; /* the file is gone */
    }
    struct batch_header h;
    struct bytes batch;
    status = segment_scan_next(&scan, &h, &batch);
    segment_scan_close(&scan);
    if (status != STATUS_OK || h.base_offset != segment->base) {
        return STATUS_CORRUPT;
    }
    uint32_t epoch = log_history_before(log, segment->base);
    *out = (struct located){.point = {.end = segment->base, .epoch = epoch, .crc = h.prev_crc},
                            .segment_base = segment->base};
    return STATUS_OK;
}

/* Moves the scan from a damaged header to the next batch, if that begins before `end`. */
static bool pass_known_hole(const struct shard_log *log, const struct segment *segment,
                            struct segment_scan *scan, uint64_t end)
{
    uint64_t hole, next = 0, at = 0;
    if (!shard_log_next_hole(log, segment->base, &hole) || hole >= end ||
        !segment_scan_resync(scan, scan->at + 1, scan->point.end, &next, &at) || next >= end) {
        return false;
    }
    scan->at = at;
    scan->has_point = false;
    return true;
}

/* MORE: not in this segment. NOT_FOUND: no batch ends there. CORRUPT: damage is in the way. */
static enum status locate_in(struct shard_log *log, const struct segment *segment, uint64_t end,
                             uint64_t start, struct located *out)
{
    char path[STORE_PATH_BYTES];
    log_path_segment(path, log->store->dir, segment->shard, segment->base, "log");
    struct segment_scan scan;
    enum status status = segment_scan_open(&scan, log->store->disk, path, segment->shard);
    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status; /* the file is gone */
    }
    scan.payloads = false;
    scan.at = start;
    scan.limit = segment->written < scan.limit ? segment->written : scan.limit;
    uint64_t at = start;
    do {
        struct batch_header h;
        struct bytes batch;
        at = scan.at;
        status = segment_scan_next(&scan, &h, &batch);
    } while (status == STATUS_OK
                 ? scan.point.end < end
                 : status == STATUS_CORRUPT && pass_known_hole(log, segment, &scan, end));
    struct located found = {.point = scan.point,
                            .segment_base = segment->base,
                            .segment_bytes = scan.at,
                            .last_at = at};
    segment_scan_close(&scan);
    if (status == STATUS_OK && found.point.end != end) {
        return STATUS_NOT_FOUND;
    }
    if (status == STATUS_OK) {
        *out = found;
    }
    return status;
}

enum status log_locate_end(struct shard_log *log, uint64_t end, struct located *out)
{
    if (end == 0) {
        *out = (struct located){0};
        return STATUS_OK;
    }
    const struct segment *segment = log_segment_holding(log, end - 1, NULL);
    if (segment == NULL) {
        return log->segment_count > 0 && log->segment[0]->base == end
                   ? locate_start(log, log->segment[0], out)
                   : STATUS_CORRUPT;
    }
    uint64_t start = 0;
    const struct index_entry *entry = segment_index_by_offset(&segment->index, end - 1);
    if (entry != NULL) {
        start = entry->at;
    } else if (segment->index.from > 0) {
        char path[STORE_PATH_BYTES];
        log_path_segment(path, log->store->dir, segment->shard, segment->base, "index");
        struct segment_index index = {0};
        if (segment_index_read_part(log->store->disk, path, segment->base, segment->written,
                                    &index) == STATUS_OK) {
            entry = segment_index_by_offset(&index, end - 1);
            start = entry != NULL ? entry->at : 0;
            segment_index_release(&index);
        }
    }
    enum status status = locate_in(log, segment, end, start, out);
    if ((status == STATUS_CORRUPT || status == STATUS_NOT_FOUND) && start > 0) {
        status = locate_in(log, segment, end, 0, out);
    }
    return status == STATUS_MORE ? STATUS_CORRUPT : status;
}

static enum status read_header(struct shard_log *log, uint64_t end, struct batch_header *out)
{
    struct located at;
    enum status status = log_locate_end(log, end, &at);
    if (status != STATUS_OK) {
        return status;
    }
    char path[STORE_PATH_BYTES];
    log_path_segment(path, log->store->dir, log->journal.id, at.segment_base, "log");
    struct segment_scan scan;
    status = segment_scan_open(&scan, log->store->disk, path, log->journal.id);
    if (status != STATUS_OK) {
        return STATUS_CORRUPT;
    }
    struct bytes batch;
    scan.at = at.last_at;
    scan.payloads = false;
    status = segment_scan_next(&scan, out, &batch);
    segment_scan_close(&scan);
    return status == STATUS_OK && batch_end(out) == end ? STATUS_OK : STATUS_CORRUPT;
}

enum status shard_log_tally_at(struct shard_log *log, uint64_t end, struct batch_tally *out)
{
    if (end > log->last.end || end <= log->log_start) {
        return STATUS_NOT_FOUND;
    }
    struct log_batch batch;
    if (shard_log_tail(log, end - 1, end, 1, &batch, 1) == 1) {
        *out = batch_peek_tally(batch.bytes.data);
        return STATUS_OK;
    }
    struct batch_header h;
    enum status status =
        end > shard_log_tail_start(log) ? STATUS_NOT_FOUND : read_header(log, end, &h);
    if (status == STATUS_OK) {
        *out = batch_tally_of(&h);
    } else if (status != STATUS_NOT_FOUND) {
        if (damage_parks(log->store, log, STATUS_CORRUPT, 0)) {
            damage_met(log, end - 1);
        }
        status = STATUS_CORRUPT;
    }
    return status;
}
