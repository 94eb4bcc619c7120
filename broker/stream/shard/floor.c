#include "broker/stream/shard/floor.h"

#include "base/check.h"
#include "base/minmax.h"
#include "broker/stream/shard/base.h"
#include "broker/stream/shard/internal.h"

struct batch_floor shard_deleted(const struct shard *shard)
{
    return producer_table_floor(shard->producers, shard->commit).at;
}

uint64_t shard_deleted_ordinal(const struct shard *shard)
{
    if (shard_base(shard).cut != 0) { /* the archive's first ordinal may be the cut's */
        return shard_deleted(shard).ordinal;
    }
    const struct shard_archive *archive = archive_told(shard);
    bool begins_archived = archive != NULL && archive->first < shard->log_start;
    uint64_t archived =
        max_u64(shard->archive_first_ordinal, begins_archived ? archive->first_ordinal : 0);
    return max_u64(shard_deleted(shard).ordinal, archived);
}

uint64_t shard_deleted_end(const struct shard *shard)
{
    const struct batch_floor floor = shard_deleted(shard);
    if (floor.ordinal == 0) {
        return 0;
    }
    const struct log_records records =
        shard_log_records(shard->log, shard->commit, shard->seal_end);
    uint64_t records_end = records.count > 0 ? records.end : archive_records_end(shard);
    return records_end <= floor.offset ? shard->commit : floor.offset;
}

bool shard_learn_floor(struct shard *shard)
{
    bool lacks_ordinals = shard->tally_end == shard->end && !shard->tally.has_ordinals;
    if (shard->producers_built || lacks_ordinals || !store_has_floors(shard->set->store)) {
        return true;
    }
    rebuild_queue(shard, true);
    return false;
}

enum status shard_check_floor(struct shard *shard, uint64_t offset)
{
    if (offset < shard_deleted(shard).offset) {
        return STATUS_EXPIRED;
    }
    bool may_be_deleted =
        !shard->open && offset < producer_table_floor(shard->producers, UINT64_MAX).at.offset;
    return may_be_deleted || !shard_learn_floor(shard) ? STATUS_BUSY : STATUS_OK;
}

struct floor_gap floor_gap_of(const struct shard *shard)
{
    const struct producer_floor floor = producer_table_floor(shard->producers, UINT64_MAX);
    const struct floor_gap of_base = base_gap_of(shard);
    return floor.end <= of_base.end
               ? of_base
               : (struct floor_gap){floor.end - 1 - floor.at.control_before, floor.end};
}

void floor_changed(struct shard *shard)
{
    const struct floor_gap gap = floor_gap_of(shard);
    shard_log_set_floor_gap(shard->log, gap.begin, gap.end);
}

NODISCARD static enum status admit_floor(struct shard *shard, uint64_t ordinal, struct error *error)
{
    const struct producer_floor newest = producer_table_floor(shard->producers, UINT64_MAX);
    const char *refusal = shard_site_refusal(shard);
    if (refusal != NULL) {
        return error_set(error, STATUS_BUSY, "%s", refusal);
    }
    if (!shard->producers_built) {
        rebuild_queue(shard, true);
        return error_set(error, STATUS_BUSY, "the shard is still reading its log; retry");
    }
    if (newest.end > shard->commit) {
        return error_set(error, STATUS_BUSY, "another deletion waits for its commit; retry");
    }
    if (ordinal <= newest.at.ordinal) {
        return STATUS_EXISTS;
    }
    enum status status = store_require_floors(shard->set->store);
    if (status == STATUS_IO) {
        shards_fail(shard->set, status, "identity");
    } else if (status == STATUS_OK) {
        status = store_admit_control(shard->set->store, BATCH_HEADER_BYTES + FLOOR_BYTES);
    }
    return status == STATUS_OK
               ? status
               : error_set(error, status, "broker-%u: %s", shard->set->broker, status_text(status));
}

enum status shard_put_floor(struct shard *shard, struct batch_floor floor, struct shard_put *put,
                            struct error *error)
{
    struct replica_slot slot;
    enum status status = puts_next_slot(shard, &slot, error);
    status = status == STATUS_OK ? admit_floor(shard, floor.ordinal, error) : status;
    if (status != STATUS_OK) {
        return status;
    }
    CHECK(shard_has_ordinals(shard) && floor.offset <= shard->commit);
    uint64_t control = shard->end - shard_log_records(shard->log, shard->end, shard->seal_end).end;
    floor.control_before = control <= UINT32_MAX ? (uint32_t)control : 0;
    floor.offset = max_u64(floor.offset, shard_deleted(shard).offset);
    floor.newest_ms = max_u64(floor.newest_ms, shard_deleted(shard).newest_ms);
    uint8_t batch[BATCH_HEADER_BYTES + FLOOR_BYTES];
    const struct batch_slot fields = puts_fill_slot(shard, &slot);
    struct batch_header h;
    batch_make_floor(&floor, &fields, batch, &h);
    put->shard = shard;
    put->end = batch_end(&h);
    put->count = 0;
    const struct bytes part = bytes_of(batch, sizeof(batch));
    status = puts_propose(shard, &slot, &part, 1, &h, put);
    return status == STATUS_OK ? status : error_set(error, status, "%s", status_text(status));
}
