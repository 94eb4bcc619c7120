/* A recovered shard goes on at the archived end (docs/internals/archive.md, A21 and A24). The core
 * installs the log there. No batch of that log says what came before, so the grant does: the
 * recovery generation, the ordinal and the producers. */
#include "base/check.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "broker/stream/shard/internal.h"
#include "broker/stream/shard/spill.h"

bool resume_needs_producers(const struct shard *shard, const struct shard_resume *resume)
{
    return resume->point.end > shard->commit && resume->producers.size == 0 &&
           !shard->producers_built;
}

static void add_producers(struct shard *shard, const struct shard_resume *resume)
{
    for (size_t at = 0; at < resume->producers.size; at += BATCH_HEADER_BYTES) {
        const struct bytes rest =
            bytes_of(resume->producers.data + at, resume->producers.size - at);
        struct batch_header h;
        if (batch_header_decode(rest, &h) != STATUS_OK || h.shard != shard->id ||
            batch_end(&h) > resume->point.end) {
            trace(TRACE_WARNING, "shards",
                  "shard %s: a producer's archived state is damaged; it must start a new epoch",
                  SHARD_NAME(shard->id));
            continue;
        }
        CHECK(producer_table_add(shard->producers, &h) == STATUS_OK);
        shard_note_time(shard, &h);
    }
}

void resume_installed(struct shard *shard, const struct shard_resume *resume)
{
    struct producer_base base = producer_table_base(shard->producers, resume->point.end);
    producers_cut(shard, resume->producers.size > 0 ? 0 : shard->commit);
    /* The archive may begin at the cut of a BASE that this survivor has without knowing of its commit.
     * Any BASE names a committed directory, so it is true even if it was never committed itself. */
    if (resume->producers.size == 0) {
        base.at.next_cut = base.at.next_cut_s = 0;
        producer_table_add_base(shard->producers, base);
    }
    add_producers(shard, resume);
    producers_begin_at(shard, resume->point.end);
    shard->tally = resume->tally;
    shard->tally_end = resume->point.end;
    shard->lineage_base = 0;
    shard->log_generation = shard->producers_generation = resume->generation;
    shard->generation =
        shard->generation > resume->generation ? shard->generation : resume->generation;
}

/* All of this is true of the log, whether or not the grant is valid. */
void resume_prepare(struct shard *shard, const struct shard_resume *resume)
{
    if (resume->point.end == 0 || shard->end != resume->point.end) {
        return;
    }
    struct replica_view view;
    replica_view(shard->replica, &view);
    if (view.last.epoch != resume->point.epoch || view.last.crc != resume->point.crc) {
        return;
    }
    if (shard->log_generation < resume->generation) {
        shard->log_generation = resume->generation;
    }
    if (shard->log_start == shard->end) {
        shard->tally = resume->tally;
        shard->tally_end = shard->end;
    }
    /* A log without a segment has no snapshot: a restart has lost its table. */
    if (shard_log_segment_bytes(shard->log) == 0) {
        if (producer_table_count(shard->producers) == 0) {
            add_producers(shard, resume);
        }
        producers_begin_at(shard, shard->end);
        shard->producers_generation = resume->generation;
    }
}

/* The snapshot may be missing: it is not synced, and the first followers of a resumed log are
 * installed before it is written. A rebuild that has stopped at damage is not waited for, since the
 * shard may need the new replica for a majority. */
enum status shard_producers_at(struct shard *shard, uint64_t base, struct buf *out)
{
    enum status status = shard_log_producers_at(shard->log, base, out);
    if (status == STATUS_OK) {
        return producer_snapshot_shorten(out);
    }
    if (!shard->producers_built) {
        if (shard->is_rebuilding || !list_empty(&shard->job)) {
            rebuild_queue(shard, true);
            return STATUS_BUSY;
        }
        if (shard->producers_upto <= base) {
            return status;
        }
    }
    status = spill_encode(shard, base, out);
    return status == STATUS_OK ? producer_snapshot_shorten(out) : status;
}
