/* A new leader reads from the last complete snapshot to the end of the log (M2), a piece in each
 * turn. */
#include "base/minmax.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "broker/queue/leader/internal.h"

enum {
    PIECE_BYTES = 1024 * 1024,
    ARCHIVE_AGAIN_MS = 100,
    REPAIR_US = 2 * 1000 * 1000, /* a load waits so long for a known hole to be filled */
};

static bool may_be_new_start(uint64_t offset)
{
    return offset != 0 && offset % (UINT64_C(1) << 40) == 0;
}

/* After the loss of the whole cluster a ledger without an archive begins anew, at its generation times
 * 2^40 and after a batch that never was (docs/internals/archive.md, A24). Nothing has been trimmed from
 * such a log. BUSY: its start cannot be read now. */
NODISCARD static enum status check_untrimmed(struct shard *shard, bool *out)
{
    struct log_point start = {0};
    if (may_be_new_start(shard->log_start) &&
        shard_log_point_at(shard->log, shard->log_start, &start) != STATUS_OK) {
        return STATUS_BUSY;
    }
    *out = start.epoch == 1 && start.crc == 0;
    return STATUS_OK;
}

/* 0: the shard has forgotten it. BUSY: the shard is still reading its table of producers. */
NODISCARD static enum status find_snapshot(struct shard *shard, uint64_t *out)
{
    struct producer_newest newest;
    enum status status = shard_producer(shard, SNAPSHOT_PRODUCER, &newest);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) {
        return STATUS_BUSY;
    }
    bool is_known = status == STATUS_OK && get_u64(newest.token + 8) == SNAPSHOT_PRODUCER;
    *out = is_known ? get_u64(newest.token) : 0;
    return STATUS_OK;
}

static void fail(struct leadership *l, enum status status)
{
    const struct error *failure = l->core == NULL ? NULL : ledger_failure(l->core);
    struct error error;
    (void)error_set(&error, status, "the ledger cannot be loaded at offset %llu: %s",
                    (unsigned long long)l->load.next,
                    failure != NULL                       ? failure->text
                    : status == l->archive_failure.status ? l->archive_failure.text
                                                          : status_text(status));
    leadership_fail(l, status, error.text);
}

NODISCARD static enum status apply_records(struct leadership *l, const struct batch_header *h,
                                           struct bytes records)
{
    enum status status = STATUS_OK;
    for (uint64_t offset = h->base_offset; offset < batch_end(h) && status == STATUS_OK; offset++) {
        struct record record;
        status = record_next(&records, &record);
        if (status == STATUS_OK && offset >= l->load.next) {
            status = l->survey != NULL ? salvage_load(l->load.salvage, offset, record.data)
                                       : ledger_load(l->core, offset, record.data);
        }
    }
    return status;
}

/* The archive returns a range that an operator has skipped as a LINEAGE, which is shorter than a true
 * one. Its records are damage, so only a survey may pass them. */
NODISCARD static enum status pass_control(struct leadership *l, const struct batch_header *h)
{
    if (h->control_type != BATCH_LINEAGE || h->count >= BATCH_LINEAGE_OFFSETS ||
        h->base_offset >= l->shard->log_start) {
        return STATUS_OK;
    }
    for (uint64_t offset = h->base_offset; l->survey != NULL && offset < batch_end(h); offset++) {
        survey_on_damage(l, offset);
    }
    return l->survey != NULL ? STATUS_OK : STATUS_CORRUPT;
}

NODISCARD static enum status apply_batches(struct leadership *l, struct bytes batches)
{
    l->load.bytes += batches.size;
    while (batches.size > 0) {
        struct batch_header h;
        struct bytes records;
        enum status status = read_open_batch(l->set, &batches, &h, &records);
        if (status == STATUS_OK) {
            status = (h.flags & BATCH_CONTROL) != 0 ? pass_control(l, &h)
                                                    : apply_records(l, &h, records);
        }
        if (status != STATUS_OK) {
            return status;
        }
        l->load.next = batch_end(&h);
    }
    return STATUS_OK;
}

static bool has_waited(const struct leadership *l)
{
    return net_clock_us() > l->load.began_us + REPAIR_US;
}

static void on_read(struct log_read *read)
{
    struct leadership *l = read->owner;
    l->load.is_reading = false;
    if (l->shard != NULL && l->survey != NULL && read->status == STATUS_CORRUPT) {
        survey_on_damage(l, l->load.next++);
    } else if (l->shard != NULL && read->status == STATUS_UNAVAILABLE && !has_waited(l) &&
               l->host->failure.status == STATUS_OK) {
        l->archive_paused_ms =
            ledgers_now_ms(l->set) + ARCHIVE_AGAIN_MS; /* for a worker to attach */
    } else if (l->shard != NULL && read->status != STATUS_NOT_FOUND) {
        enum status status =
            read->status == STATUS_OK ? apply_batches(l, buf_bytes(&read->data)) : read->status;
        if (status != STATUS_OK) {
            fail(l, status);
        }
    }
    host_wake(l->host);
    leadership_unref(l);
}

NODISCARD static enum status read_stored(struct leadership *l)
{
    struct log_read *read = &l->load.read;
    if (ledgers_now_ms(l->set) < l->archive_paused_ms) {
        return STATUS_BUSY;
    }
    /* What a survey skips is given up, so each range first gets a whole attempt at its repair. */
    read->no_wait = l->load.next >= l->shard->log_start && read_is_hole(l->shard, l->load.next) &&
                    (l->survey != NULL ? read->status == STATUS_CORRUPT : has_waited(l));
    read->offset = l->load.next;
    read->max_bytes = PIECE_BYTES;
    read->done = on_read;
    read->data.size = 0;
    l->load.is_reading = true;
    l->references++;
    enum status status = read_start(l, read);
    if (status != STATUS_OK) {
        l->load.is_reading = false;
        l->references--;
    }
    return status == STATUS_NOT_FOUND ? STATUS_BUSY : status;
}

NODISCARD static enum status start(struct leadership *l)
{
    struct ledger_host *host = l->host;
    l->outbox.end = l->commit = l->shard->end;
    enum status status = ledger_start(l->core, ledgers_cluster_ms(l->set), l->commit);
    if (status != STATUS_OK) {
        return status;
    }
    if (l->load.salvage != NULL) {
        salvage_store(l->load.salvage);
        salvage_free(l->load.salvage);
        l->load.salvage = NULL;
        l->load.salvaged_end = l->outbox.end;
    }
    buf_release(&l->load.read.data);
    l->is_loaded = true;
    host->failure.status = STATUS_OK;
    host->load_us = net_clock_us() - l->load.began_us;
    host->load_bytes = l->load.bytes;
    trace(TRACE_INFO, "ledgers", "ledger %s: loaded %llu bytes in %llu ms", SHARD_NAME(host->id),
          (unsigned long long)host->load_bytes, (unsigned long long)(host->load_us / 1000));
    leadership_update_conditions(l);
    orders_apply(l->set, host->id);
    l->conditions_ms = 0; /* it may have dormant parts now */
    gauges_rescan(l->set);
    host_wake(host);
    return STATUS_OK;
}

static bool has_archive_below(const struct shard *shard)
{
    return shard_first(shard) < shard->log_start;
}

NODISCARD static enum status finish(struct leadership *l)
{
    if (l->survey == NULL && !l->load.goes_back && !ledger_is_whole(l->core) &&
        has_archive_below(l->shard)) {
        l->load.goes_back = true;
        ledger_free(l->core);
        l->core = NULL;
        return STATUS_BUSY;
    }
    enum status status = l->survey != NULL ? survey_on_end(l) : STATUS_OK;
    return status == STATUS_OK && l->survey == NULL ? start(l) : status;
}

/* Where a load begins that knows no snapshot. A ledger that was never restored must not depend on the
 * store, so the log alone is tried first. BUSY, UNAVAILABLE: no worker has told where the archive
 * begins. */
NODISCARD static enum status find_oldest(struct leadership *l, uint64_t *out)
{
    const struct route_stream *stream =
        route_stream(l->set->options.route, (uint32_t)(l->host->id >> 32));
    bool was_restored = stream != NULL && stream->attributes->archive_held_ms != 0;
    *out = l->shard->log_start;
    if (!has_archive_below(l->shard) ||
        !(l->load.goes_back || (l->survey != NULL && was_restored))) {
        return STATUS_OK;
    }
    if (!shard_archive_is_told(l->shard)) {
        return has_waited(l) ? error_set(&l->archive_failure, STATUS_UNAVAILABLE,
                                         "it begins in the archive, and waits for weir-archivist")
                             : STATUS_BUSY;
    }
    *out = shard_first(l->shard);
    return STATUS_OK;
}

NODISCARD static enum status begin(struct leadership *l)
{
    struct shard *shard = l->shard;
    if (has_waited(l)) {
        shard_producers_skip_hole(shard);
    }
    /* A load in the middle of an epoch waits for what was appended before it. */
    uint64_t snapshot = 0, oldest = 0;
    enum status status = shard->commit == shard->end || l->survey != NULL
                             ? find_snapshot(shard, &snapshot)
                             : STATUS_BUSY;
    status = status == STATUS_OK ? find_oldest(l, &oldest) : status;
    bool is_stored = snapshot != 0 && snapshot >= shard_first(shard);
    l->load.next = is_stored && l->survey == NULL ? snapshot : max_u64(snapshot, oldest);
    bool is_whole = l->load.next < shard->log_start && may_be_new_start(l->load.next);
    if (status == STATUS_OK && l->load.next == shard->log_start &&
        !read_is_hole(shard, l->load.next)) {
        status = check_untrimmed(shard, &is_whole);
    }
    status = status == STATUS_OK ? leadership_new_core(l, is_whole ? 0 : l->load.next) : status;
    if (status == STATUS_OK && l->survey != NULL) {
        l->load.next = oldest;
        l->load.salvage = salvage_new(l->core, l->load.next);
        return l->load.salvage != NULL ? STATUS_OK : STATUS_NO_MEMORY;
    }
    return status;
}

/* BUSY: not now. */
NODISCARD static enum status advance(struct leadership *l)
{
    enum status status = l->core == NULL ? begin(l) : STATUS_OK;
    if (l->survey != NULL) { /* the leadership beside it may trim */
        l->load.next = max_u64(l->load.next, shard_first(l->shard));
    }
    uint64_t limit = l->load.bytes + PIECE_BYTES;
    while (status == STATUS_OK && l->load.bytes < limit) {
        struct bytes batch;
        if (l->load.next >= l->shard->end) {
            return catalog_is_loaded(l->set->options.catalog) ? finish(l) : STATUS_BUSY;
        }
        if (l->load.next < l->shard->log_start ||
            !read_from_memory(l->shard, l->load.next, &batch)) {
            return read_stored(l);
        }
        status = apply_batches(l, batch);
    }
    return status;
}

uint64_t load_run(struct leadership *l)
{
    enum status status = l->load.is_reading ? STATUS_OK : advance(l);
    if (status == STATUS_BUSY) {
        return LEDGERS_RETRY_MS;
    }
    if (status != STATUS_OK) {
        fail(l, status);
    }
    return l->load.is_reading ? UINT64_MAX : 0;
}
