#include "broker/stream/shard/archive.h"

#include <stdlib.h>
#include <string.h>

#include "base/gaps.h"
#include "broker/stream/shard/base.h"
#include "broker/stream/shard/floor.h"
#include "broker/stream/shard/internal.h"
#include "broker/stream/shard/spill.h"
#include "lib/archive/local.h"

enum { LOOK_BACK_PAUSE_MS_MIN = 5000, LOOK_BACK_PAUSE_MS_MAX = 60 * 1000 };

static bool is_current(const struct shard *shard, uint64_t since_ms)
{
    const struct shard_retention retention = shard_retention(shard);
    return since_ms != 0 && retention.local_s != 0 && retention.since_ms == since_ms;
}

const struct shard_archive *archive_told(const struct shard *shard)
{
    const struct shard_archive *archive = shard->archive;
    return archive != NULL && is_current(shard, archive->since_ms) ? archive : NULL;
}

void archive_forget(struct shard *shard)
{
    if (shard->archive != NULL) {
        free(shard->archive->gaps);
        free(shard->archive);
        shard->archive = NULL;
    }
}

uint64_t shard_archive_limit(const struct shard *shard)
{
    const struct shard_archive *archive = archive_told(shard);
    return archive_trim_limit(shard->commit, archive != NULL ? archive->end : 0);
}

uint64_t shard_archive_ledger_limit(const struct shard *shard, uint64_t floor, bool is_disk_low)
{
    return archive_ledger_trim_limit(floor, shard_archive_limit(shard), is_disk_low);
}

bool shard_archive_is_told(const struct shard *shard)
{
    return archive_told(shard) != NULL;
}

void shard_archive_raise_floor(struct shard *shard, uint64_t offset)
{
    if (shard->archive != NULL) {
        shard->archive->floor = max_u64(shard->archive->floor, offset);
    }
}

void shard_archive_await(struct shard *shard, uint64_t offset)
{
    if (shard->archive != NULL) {
        shard->archive->awaited_end = offset;
    }
}

void shard_follow_transfer(struct shard *shard, uint64_t arrived_ms)
{
    uint64_t wall_ms = shard->set->hooks.wall_ms(shard->set->hooks.context);
    shard->last_ms = max_u64(shard->last_ms, archive_time_after_transfer(wall_ms, arrived_ms));
}

uint64_t shard_first_stored(const struct shard *shard)
{
    if (shard->log_start == 0 || shard_retention(shard).local_s == 0) {
        return shard->log_start;
    }
    const struct shard_archive *archive = archive_told(shard);
    return archive != NULL ? min_u64(archive->first, shard->log_start) : 0;
}

uint64_t shard_first(const struct shard *shard)
{
    const struct batch_base base = shard_base(shard);
    const uint64_t first = base.cut != 0 ? base.first : shard_first_stored(shard);
    return max_u64(shard_knows_base(shard) ? first : 0, shard_deleted(shard).offset);
}

uint64_t shard_archive_first_ordinal(const struct shard *shard)
{
    const struct shard_archive *archive = archive_told(shard);
    return archive != NULL ? archive->first_ordinal : 0;
}

/* A segment's base, because the producer table is kept there. A copy has a committed batch at
 * least, the SEAL, and the calls that may be retried and do not fit into that table. */
static uint64_t find_copy_start(const struct shard *shard)
{
    uint64_t seal_end = replica_kept_seal_end(shard->replica);
    uint64_t end = seal_end != 0 ? min_u64(seal_end, shard->commit) : shard->commit;
    uint64_t limit = min_u64(shard_archive_limit(shard), end - 1);
    uint64_t wall_ms = shard->set->hooks.wall_ms(shard->set->hooks.context);
    limit = min_u64(limit, producer_table_copy_limit(shard->producers, wall_ms));
    limit = min_u64(limit, spill_copy_limit(shard, wall_ms));
    limit = min_u64(limit, shard_base_keep_limit(shard));
    struct log_segment segment;
    return shard->producers_built && limit > 0 &&
                   shard_log_segment_near(shard->log, limit, &segment) && segment.base <= limit &&
                   segment.base > shard->log_start
               ? segment.base
               : 0;
}

void shard_archive_refresh(struct shard *shard)
{
    if (shard->archive == NULL || shard->set->out || shard->set->closing) {
        return;
    }
    uint64_t copy_start = shard_retention(shard).is_implied ? 0 : find_copy_start(shard);
    if (copy_start != shard->archive->copy_start) {
        shard_input(shard, REPLICA_ARCHIVED)->offset = copy_start;
        if (shard_step(shard, NULL) == STATUS_OK) {
            shard->archive->copy_start = copy_start;
        }
    }
}

/* ---- the control batches right below the log ---- */

uint64_t archive_records_end(const struct shard *shard)
{
    const struct shard_archive *archive = shard->archive;
    uint64_t end = shard_log_dropped_end(shard->log);
    return archive != NULL && end <= archive->look_back.end ? min_u64(end, archive->look_back.begin)
                                                            : end;
}

bool shard_begin_look_back(struct shard *shard, uint64_t now_ms, uint64_t *out_end)
{
    if (archive_told(shard) == NULL || shard_log_dropped_end_is_exact(shard->log)) {
        return false;
    }
    struct shard_archive *archive = shard->archive;
    *out_end = archive_records_end(shard);
    /* Only an archive that reaches the log was compared with it. */
    if (archive->end < shard->log_start || *out_end <= archive->first ||
        *out_end == archive->look_back.final_end || now_ms < archive->look_back.next_ms) {
        return false;
    }
    uint64_t pause_ms = max_u64(2 * archive->look_back.pause_ms, LOOK_BACK_PAUSE_MS_MIN);
    archive->look_back.pause_ms = min_u64(pause_ms, LOOK_BACK_PAUSE_MS_MAX);
    archive->look_back.next_ms = now_ms + archive->look_back.pause_ms;
    return true;
}

void shard_end_look_back(struct shard *shard, uint64_t begin, uint64_t end)
{
    struct shard_archive *archive = shard->archive;
    if (archive == NULL || end != archive_records_end(shard)) {
        return; /* it has stepped down, or dropped more */
    }
    archive->look_back.begin = begin;
    archive->look_back.end = shard->log_start;
    archive->look_back.final_end = begin == end ? end : 0;
    archive->look_back.next_ms = archive->look_back.pause_ms = 0;
    shard_touch(shard);
}

/* ---- being told ---- */

static bool is_same_point(const struct log_point *a, const struct log_point *b)
{
    return a->end == b->end && a->epoch == b->epoch && a->crc == b->crc;
}

/* NOT_FOUND: the log does not have it. */
NODISCARD static enum status check_tip(struct shard *shard, const struct log_point *tip)
{
    if (tip->end < shard->log_start || tip->end > shard->commit) {
        return STATUS_NOT_FOUND;
    }
    if (tip->end == 0 || is_same_point(tip, &shard->archive->checked)) {
        return STATUS_OK;
    }
    struct log_point own;
    enum status status = shard_log_point_at(shard->log, tip->end, &own);
    if (status != STATUS_OK) {
        return status;
    }
    if (!is_same_point(&own, tip)) {
        return STATUS_NOT_FOUND;
    }
    shard->archive->checked = own;
    return STATUS_OK;
}

/* False: it cannot be read, and *out has only the offset. */
static bool find_start(struct shard *shard, struct log_point *out)
{
    *out = shard->archive->start;
    if (out->end != shard->log_start &&
        shard_log_point_at(shard->log, shard->log_start, out) != STATUS_OK) {
        *out = (struct log_point){.end = shard->log_start};
        return false;
    }
    shard->archive->start = *out;
    return true;
}

static int compare_gaps(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

/* They came over the network: ranges that are empty or overlap are left out. */
NODISCARD static enum status copy_gaps(struct shard_archive *archive, const struct shard_tell *tell)
{
    size_t pairs = min_u64(tell->gap_values, GAPS_VALUES_MAX) / 2, count = 0;
    uint64_t *gaps = NULL;
    if (pairs > 0) {
        gaps = malloc(pairs * 2 * sizeof(*gaps));
        if (gaps == NULL) {
            return STATUS_NO_MEMORY;
        }
        memcpy(gaps, tell->gaps, pairs * 2 * sizeof(*gaps));
        qsort(gaps, pairs, 2 * sizeof(*gaps), compare_gaps);
    }
    for (size_t i = 0; i < pairs; i++) {
        uint64_t begin = gaps[2 * i], end = gaps[2 * i + 1];
        if (begin < end && (count == 0 || begin >= gaps[count - 1])) {
            gaps[count++] = begin;
            gaps[count++] = end;
        }
    }
    free(archive->gaps);
    archive->gaps = gaps;
    archive->gap_values = count;
    return STATUS_OK;
}

NODISCARD static enum status note_told(struct shard *shard, const struct shard_tell *tell)
{
    struct shard_archive *archive = shard->archive;
    enum status status = copy_gaps(archive, tell);
    if (status == STATUS_OK) {
        archive->since_ms = tell->since_ms;
        archive->end = tell->tip.end;
        archive->first = tell->first;
        archive->first_ordinal = tell->first_ordinal;
        shard_touch(shard);
        shard_archive_refresh(shard);
    }
    return status;
}

enum status shard_archive_tell(struct shard *shard, const struct shard_tell *tell,
                               struct shard_tell_result *out)
{
    if (!shard->open || shard->set->out || shard->set->closing) {
        return STATUS_NOT_LEADER;
    }
    if (shard->archive == NULL && (shard->archive = calloc(1, sizeof(*shard->archive))) == NULL) {
        return STATUS_NO_MEMORY;
    }
    enum status status = check_tip(shard, &tell->tip);
    out->has_tip = status == STATUS_OK;
    out->floor = shard->archive->floor;
    /* Workers upload nothing behind a SEAL unless they are asked to. */
    const struct producer_base base = shard_newest_base(shard);
    out->awaited_end =
        max_u64(shard->archive->awaited_end, shard->sealed && base.at.cut != 0 ? base.end : 0);
    bool has_start = find_start(shard, &out->start);
    if (!out->has_tip && (status != STATUS_NOT_FOUND || !has_start)) {
        return STATUS_CORRUPT;
    }
    /* A tip below the log start cannot be compared, and allows nothing to be dropped. */
    bool is_believed = out->has_tip || tell->tip.end < shard->log_start;
    return is_believed && !tell->is_probe && is_current(shard, tell->since_ms)
               ? note_told(shard, tell)
               : STATUS_OK;
}
