/* The producer table of a log that was found on the disk: the newest snapshot beside a segment,
 * then every batch above it, read in the background while the shard follows and serves reads. The
 * first thing read is the last batch: append times must not go back. A grant waits for it, unless
 * it is damaged: then the core sees to its repair, or cuts it off, and EPOCH_START waits. */
#include <stdlib.h>

#include "base/check.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "broker/stream/shard/internal.h"
#include "broker/stream/shard/spill.h"
#include "broker/stream/shard/token_table.h"
#include "proto/wire/filler.h"

enum { READ_BYTES = 1024 * 1024, TAIL_BATCHES = 256 };

static void add(struct shard *shard, const struct batch_header *h)
{
    /* Without memory for it the table and the log would part ways, silently. */
    CHECK(producer_table_add(shard->producers, h) == STATUS_OK);
    shard->producers_upto = batch_end(h);
    if (h->control_type == BATCH_FLOOR || h->control_type == BATCH_BASE) {
        floor_changed(shard);
    }
    base_note_batch(shard, h);
    if (batch_is_recovery(h) && h->generation > shard->producers_generation) {
        shard->lineage_base = h->base_offset;
        shard->generation_before = shard->producers_generation;
    }
    shard->producers_generation = h->generation;
}

static void snapshot(struct shard *shard, uint64_t base)
{
    struct buf table = {0};
    struct log_segment before;
    bool has_before = base > 0 && shard_log_segment_near(shard->log, base - 1, &before);
    uint64_t from = has_before ? before.base : base;
    if (producer_table_encode_segment(shard->producers, from, base, &table) == STATUS_OK &&
        !spill_put_snapshot(shard, from, base, &table)) {
        status_ignore(shard_log_put_producers(shard->log, base, buf_bytes(&table)),
                      "without it the next start reads more of the log");
    }
    buf_release(&table);
}

/* A segment that began before the table was built has no snapshot. It needs one by the time that
 * the segments before it expire. */
static void add_read(struct shard *shard, const struct batch_header *h)
{
    add(shard, h);
    struct log_segment next;
    if (shard_log_segment(shard->log, batch_end(h), &next) && next.base == batch_end(h)) {
        snapshot(shard, next.base);
    }
}

void producers_wrote(struct shard *shard, const struct batch_header *h, bool rolled)
{
    if (!shard->producers_built) {
        return; /* read later, in its turn */
    }
    if (rolled && h->base_offset > 0) { /* an empty table is not worth a file */
        snapshot(shard, h->base_offset);
    }
    add(shard, h);
    spill_advance(shard);
}

void producers_cut(struct shard *shard, uint64_t end)
{
    producer_table_truncate(shard->producers, end);
    spill_truncate(shard, end);
    base_forget(shard);
    floor_changed(shard);
}

void producers_truncated(struct shard *shard, uint64_t end)
{
    producers_cut(shard, end);
    if (shard->producers_upto > end) {
        shard->producers_upto = end;
    }
    if (shard->lineage_base != 0 && end <= shard->lineage_base) {
        shard->producers_generation = shard->generation_before;
        shard->lineage_base = 0;
    }
}

void producers_begin_at(struct shard *shard, uint64_t start)
{
    shard->producers_upto = start;
    floor_changed(shard);
    shard->is_last_ms_known = shard->producers_built = true;
    /* A grant that waits is void: somebody leads a later epoch. Nor may it come in this step. */
    free(shard->waiting_grant);
    shard->waiting_grant = NULL;
}

void producers_installed(struct shard *shard, uint64_t start, struct bytes table)
{
    /* Who wrote last before it, and is unknown here, is told so and begins anew. */
    producers_cut(shard, 0);
    if (table.size > 0 && producer_table_decode(shard->producers, table) != STATUS_OK) {
        trace(TRACE_WARNING, "shards",
              "shard %s: the producer table of the installed copy cannot be decoded",
              SHARD_NAME(shard->id));
    }
    producers_begin_at(shard, start);
}

void rebuild_queue(struct shard *shard, bool first)
{
    struct shards *set = shard->set;
    if (shard->is_rebuilding || (shard->is_last_ms_known && shard->producers_built)) {
        return;
    }
    list_remove(&shard->job);
    list_push(first ? set->jobs.next : &set->jobs, &shard->job);
    shards_schedule(set);
}

void rebuild_forget(struct shard *shard)
{
    list_remove(&shard->job);
    for (uint32_t i = 0; i < REBUILDS_AT_ONCE; i++) {
        if (shard->set->rebuilds[i].shard == shard) {
            shard->set->rebuilds[i].shard = NULL;
        }
    }
}

/* Nobody can say when the last batch was appended: not later than now. */
static void guess_last_ms(struct shard *shard)
{
    uint64_t wall_ms = shard->set->hooks.wall_ms(shard->set->hooks.context);
    shard->last_ms = shard->last_ms > wall_ms ? shard->last_ms : wall_ms;
}

/* The table cannot be had: producers start again with a new epoch. */
static void give_up(struct shard *shard, enum status status)
{
    trace(TRACE_WARNING, "shards",
          "shard %s: cannot rebuild the producer state at offset %llu: %s; producers must start a "
          "new epoch",
          SHARD_NAME(shard->id), (unsigned long long)shard->producers_upto, status_text(status));
    const struct producer_floor floor = producer_table_floor(shard->producers, shard->end);
    const struct producer_base base = producer_table_base(shard->producers, shard->end);
    producers_cut(shard, 0);
    producer_table_add_floor(shard->producers, floor);
    producer_table_add_base(shard->producers, base);
    floor_changed(shard);
    shard->is_last_ms_known = shard->producers_built = true;
    guess_last_ms(shard);
    shard->producers_upto = shard->end;
}

/* A retry of what cannot be read looks like a new batch (docs/internals/replication.md, "Retries"). So
 * nothing is given up while that may be repaired, or memory and descriptors may come back: whoever
 * may send a retry is refused, and has the log read once more. After as long as a token lives there
 * is none left that the log would have to know. */
static bool may_be_repaired(struct shard *shard, enum status status)
{
    if (status == STATUS_NOT_FOUND) {
        return false;
    }
    uint64_t now_ms = shard->set->hooks.now_ms(shard->set->hooks.context);
    if (!shard->open) {
        return true;
    }
    if (!shard->is_refusing_retries) {
        shard->is_refusing_retries = true;
        shard->refusing_since_ms = now_ms;
    }
    return now_ms - shard->refusing_since_ms < TOKEN_EXPIRY_MS;
}

void shard_producers_skip_hole(struct shard *shard)
{
    for (uint64_t hole; !shard->producers_built &&
                        shard_log_next_hole(shard->log, shard->producers_upto, &hole) &&
                        hole == shard->producers_upto;) {
        shard->producers_upto++;
    }
}

bool rebuild_awaits_repair(const struct shard *shard)
{
    struct replica_holes holes;
    shard_log_holes(shard->log, &holes);
    return !shard->is_last_ms_known && holes.count > 0 && holes.end >= shard->end;
}

static void last_ms_is_known(struct shard *shard)
{
    shard->is_last_ms_known = true;
    rebuild_give_grant(shard);
}

static void give_grant(struct shard *shard, bool has_waited)
{
    struct shard_grant *grant = shard->waiting_grant;
    shard->waiting_grant = NULL;
    if (grant != NULL) {
        status_ignore(shard_take_grant(shard, grant, has_waited), "the controllers grant again");
        free(grant);
    }
}

void rebuild_give_grant(struct shard *shard)
{
    give_grant(shard, false);
}

static bool is_short_of_means(enum status status)
{
    return status == STATUS_BUSY || status == STATUS_NO_MEMORY;
}

static void cannot_read(struct shard *shard, enum status status)
{
    if (!shard->is_last_ms_known && is_short_of_means(status)) {
        return; /* the grant waits; when it comes again, the last batch is read once more */
    }
    if (!may_be_repaired(shard, status)) {
        give_up(shard, status);
    } else if (!shard->is_last_ms_known) {
        guess_last_ms(shard);
    }
    last_ms_is_known(shard);
}

struct snapshot_cursor {
    struct shard_log *log;
    uint64_t base; /* of the snapshot that was read last */
};

static bool read_older_snapshot(void *context, uint64_t offset, struct buf *out)
{
    struct snapshot_cursor *cursor = context;
    struct log_segment segment;
    if (offset == 0 || !shard_log_segment_near(cursor->log, offset - 1, &segment) ||
        segment.base >= cursor->base) {
        return false;
    }
    cursor->base = segment.end < cursor->base ? segment.end : segment.base;
    return shard_log_producers_at(cursor->log, cursor->base, out) == STATUS_OK;
}

/* Fails when a table may be there and cannot be had now: without it all of the log would be read.
 */
NODISCARD static enum status load_snapshot(struct shard *shard)
{
    if (shard->producers_upto != shard->log_start) {
        return STATUS_OK; /* it was, or there is none */
    }
    struct buf table = {0};
    uint64_t base;
    enum status status = shard_log_get_producers(shard->log, &table, &base);
    if (status == STATUS_OK && base <= shard->end && base >= shard->log_start) {
        status = producer_table_decode(shard->producers, buf_bytes(&table));
        shard->producers_upto = status == STATUS_OK ? base : shard->producers_upto;
        floor_changed(shard);
        producer_table_add_older(shard->producers, shard->last_ms, read_older_snapshot,
                                 &(struct snapshot_cursor){shard->log, base});
    }
    buf_release(&table);
    return is_short_of_means(status) ? status : STATUS_OK;
}

/* What the tail ring has needs no reading. */
static void take_tail(struct shard *shard)
{
    struct log_batch batch[TAIL_BATCHES];
    for (;;) {
        uint32_t count = shard_log_tail(shard->log, shard->producers_upto, shard->end, SIZE_MAX,
                                        batch, TAIL_BATCHES);
        if (count == 0) {
            return;
        }
        for (uint32_t i = 0; i < count; i++) {
            struct batch_header h;
            CHECK(batch_header_decode(batch[i].bytes, &h) == STATUS_OK);
            add_read(shard, &h);
        }
    }
}

/* It never falls along a log. */
static void note_generation(struct shard *shard, const struct batch_header *h)
{
    shard->log_generation =
        h->generation > shard->log_generation ? h->generation : shard->log_generation;
}

/* The last batch, from the tail when it is there. */
static bool last_batch_in_tail(struct shard *shard)
{
    struct log_batch batch;
    if (shard->end == shard->log_start ||
        shard_log_tail(shard->log, shard->end - 1, shard->end, 1, &batch, 1) == 0) {
        return false;
    }
    shard->last_ms = batch.append_ms > shard->last_ms ? batch.append_ms : shard->last_ms;
    struct batch_header h;
    if (batch_header_decode(batch.bytes, &h) == STATUS_OK) {
        shard_note_time(shard, &h);
        note_generation(shard, &h);
        ordinals_note_last(shard, &h);
    }
    return true;
}

static void read_done(struct log_read *read);

/* The next read of this shard; false when there is nothing left to read. */
static bool read_more(struct rebuild *rebuild)
{
    struct shard *shard = rebuild->shard;
    struct log_read *read = &rebuild->read;
    if (!shard->is_last_ms_known && (shard->end == shard->log_start || last_batch_in_tail(shard))) {
        last_ms_is_known(shard);
    }
    if (shard->producers_upto < shard->log_start) {
        shard->producers_upto = shard->log_start; /* retention was faster: no retry is as old */
    }
    read->log = shard->log;
    read->end = shard->end;
    if (!shard->is_last_ms_known) {
        read->offset = shard->end - 1;
        read->max_bytes = 1;
    } else {
        enum status status = load_snapshot(shard);
        if (status != STATUS_OK) {
            cannot_read(shard, status);
            return false;
        }
        while (shard_skipped_end(shard, shard->producers_upto) != 0) {
            shard->producers_upto = shard_skipped_end(shard, shard->producers_upto);
        }
        take_tail(shard);
        if (shard->producers_upto >= shard->end) {
            shard->producers_built = true;
            spill_advance(shard);
            return false;
        }
        read->offset = shard->producers_upto;
        read->max_bytes = READ_BYTES;
    }
    read->data.size = 0;
    read->done = read_done;
    read->owner = rebuild;
    rebuild->truncations = shard->truncations;
    enum status status = store_read(shard->set->store, read);
    if (status != STATUS_OK) {
        cannot_read(shard, status);
        return false;
    }
    rebuild->reading = true;
    return true;
}

static void finish(struct rebuild *rebuild)
{
    struct shard *shard = rebuild->shard;
    rebuild->shard = NULL;
    rebuild->damaged_at = 0;
    shards_schedule(rebuild->set);
    if (shard != NULL) {
        shard->is_rebuilding = false;
        if (shard->is_last_ms_known) {
            give_grant(shard, true); /* one that resumes: the table is as good as it gets */
        }
    }
}

static void start(struct rebuild *rebuild, struct shard *shard)
{
    rebuild->shard = shard;
    rebuild->read.hint = (struct log_read_hint){0}; /* of another shard */
    shard->is_rebuilding = true;
    if (!read_more(rebuild)) {
        finish(rebuild);
    }
}

void rebuild_pump(struct shards *set)
{
    for (uint32_t i = 0; i < REBUILDS_AT_ONCE && !list_empty(&set->jobs); i++) {
        struct rebuild *rebuild = &set->rebuilds[i];
        if (rebuild->shard == NULL && !rebuild->reading) {
            start(rebuild, CONTAINER_OF(list_pop(&set->jobs), struct shard, job));
        }
    }
}

/* Adds what was read; every batch has passed its checks in the store. */
static void take_read(struct shard *shard, const struct log_read *read)
{
    struct bytes rest = buf_bytes(&read->data);
    bool scan = shard->is_last_ms_known;
    while (rest.size > 0) {
        struct batch_header h;
        if (batch_header_decode(rest, &h) != STATUS_OK || batch_bytes(&h) > rest.size) {
            return; /* not of the store's making; the next read shows it again */
        }
        rest = bytes_of(rest.data + batch_bytes(&h), rest.size - batch_bytes(&h));
        shard_note_time(shard, &h);
        note_generation(shard, &h);
        if (batch_end(&h) == shard->end) {
            ordinals_note_last(shard, &h);
        }
        if (scan && batch_end(&h) > shard->producers_upto) {
            add_read(shard, &h);
        }
    }
    if (!scan) {
        last_ms_is_known(shard);
    }
}

static void read_done(struct log_read *read)
{
    struct rebuild *rebuild = read->owner;
    rebuild->reading = false;
    struct shard *shard = rebuild->shard;
    if (shard == NULL || rebuild->set->closing || read->status == STATUS_CANCELLED) {
        finish(rebuild);
        return;
    }
    bool same_log = rebuild->truncations == shard->truncations;
    if (same_log && read->status == STATUS_OK) {
        take_read(shard, read);
    } else if (same_log && rebuild->damaged_at == read->offset + 1) {
        cannot_read(shard, read->status);
        finish(rebuild);
        return;
    } else {
        rebuild->damaged_at = read->offset + 1; /* once more: the tail may have moved meanwhile */
    }
    /* A grant that waited may have stepped the shard, even into a halt; it is still here. */
    if (rebuild->shard != NULL && !shard->producers_built && read_more(rebuild)) {
        return;
    }
    finish(rebuild);
}
