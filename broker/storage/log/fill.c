/* The fillers for a hole. They depend only on its offsets, size, epochs and neighbours, so that all
 * replicas make the same bytes. Blocks the home thread while it reads the neighbours' headers. */
#include "base/minmax.h"
#include "broker/storage/log/epochs.h"
#include "broker/storage/log/private.h"
#include "proto/wire/filler.h"

enum { FILLER_BYTES_WANTED = 1024 * 1024 };

/* False: no sound header for `offset` lies at that byte of the segment. */
static bool read_header_at(const struct shard_log *log, uint64_t segment, uint64_t at,
                           uint64_t offset, struct batch_header *out)
{
    char path[STORE_PATH_BYTES];
    struct segment_scan scan;
    struct bytes batch;
    log_path_segment(path, log->store->dir, log->journal.id, segment, "log");
    if (segment_scan_open(&scan, log->store->disk, path, log->journal.id) != STATUS_OK) {
        return false;
    }
    scan.at = at;
    scan.payloads = false;
    enum status status = segment_scan_next(&scan, out, &batch);
    segment_scan_close(&scan);
    return status == STATUS_OK && out->base_offset == offset;
}

static bool find_crc_before(const struct log_check *hole, uint32_t *out)
{
    struct log_point point = hole->point;
    struct batch_header first;
    if (hole->has_point || shard_log_point_at(hole->log, hole->point.end, &point) == STATUS_OK) {
        *out = point.crc;
        return true;
    }
    if (!read_header_at(hole->log, hole->segment, hole->at, hole->point.end, &first)) {
        return false;
    }
    *out = first.prev_crc;
    return true;
}

/* A filler cannot stand for a SEAL or for the start of a generation. */
static bool can_be_filled(const struct log_check *hole)
{
    const struct shard_log *log = hole->log;
    uint64_t begin = hole->point.end, end = hole->hole_end;
    return !hole->is_unsearched && begin < end && end - begin < BATCH_LINEAGE_OFFSETS &&
           (log->seal_end <= begin || log->seal_end > end) && log_epochs_are_whole(log);
}

/* Each epoch begins with a batch of its own, from which a new replica learns the history. */
static uint64_t end_of_filler(const struct log_check *hole, uint64_t begin, uint64_t offsets)
{
    const struct shard_log *log = hole->log;
    uint64_t end = min_u64(begin + offsets, hole->hole_end);
    for (uint32_t i = log->history_count; i-- > 0 && log->history[i].start > begin;) {
        end = min_u64(end, log->history[i].start);
    }
    return end;
}

enum status log_check_make_fillers(const struct log_check *hole, struct buf *out)
{
    const struct segment *segment = log_segment_holding(hole->log, hole->segment, NULL);
    bool ends_segment = hole->behind == 0;
    struct batch_slot slot = {.shard = hole->log->journal.id, .base_offset = hole->point.end};
    struct batch_header after;
    if (segment == NULL || segment->written < hole->at || !can_be_filled(hole) ||
        !find_crc_before(hole, &slot.prev_crc) ||
        !read_header_at(hole->log, ends_segment ? hole->hole_end : hole->segment, hole->behind,
                        hole->hole_end, &after) ||
        batch_is_recovery(&after)) {
        return STATUS_CORRUPT;
    }
    slot.append_ms = after.append_ms;
    slot.generation = after.generation;
    slot.before = batch_tally_of(&after);
    slot.before.ordinal_end = batch_ordinal_begin(&after);

    uint64_t room = (ends_segment ? segment->written : hole->behind) - hole->at;
    uint64_t offsets =
        max_u64((hole->hole_end - slot.base_offset) / (room / FILLER_BYTES_WANTED + 1), 1);
    uint64_t count = 0;
    for (uint64_t at = slot.base_offset; at < hole->hole_end; count++) {
        at = end_of_filler(hole, at, offsets);
    }
    uint64_t bytes = max_u64(room, count * FILLER_BYTES_MIN); /* the file may have been cut off */
    if (bytes > LOG_PATCH_BYTES_MAX || (bytes > room && !ends_segment)) {
        return STATUS_TOO_LARGE;
    }
    out->size = 0;
    enum status status = buf_reserve(out, bytes);
    for (; status == STATUS_OK && count > 0; count--) {
        uint64_t end = end_of_filler(hole, slot.base_offset, offsets);
        size_t size = (bytes - out->size) / count;
        slot.epoch = log_history_before(hole->log, end);
        filler_make(&slot, end, after.prev_crc, out->data + out->size, size);
        out->size += size;
        slot.base_offset = end;
        slot.prev_crc = after.prev_crc;
    }
    return status;
}
