#include "broker/stream/shard/base.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "broker/stream/shard/archive.h"
#include "broker/stream/shard/floor.h"
#include "broker/stream/shard/internal.h"

struct shard_compaction {
    struct floor_gap parts; /* no record lies there; see base_note_batch() */
    uint64_t directory_offset;
    struct buf directory;
};

static struct shard_compaction *compaction_of(struct shard *shard)
{
    if (shard->compaction == NULL) {
        shard->compaction = calloc(1, sizeof(*shard->compaction));
    }
    return shard->compaction;
}

void base_forget(struct shard *shard)
{
    if (shard->compaction != NULL) {
        buf_release(&shard->compaction->directory);
        free(shard->compaction);
        shard->compaction = NULL;
    }
}

struct bytes shard_kept_directory(const struct shard *shard, uint64_t offset)
{
    const struct shard_compaction *kept = shard->compaction;
    return kept != NULL && kept->directory_offset == offset ? buf_bytes(&kept->directory)
                                                            : (struct bytes){0};
}

enum status shard_keep_directory(struct shard *shard, uint64_t offset, struct bytes payload)
{
    struct shard_compaction *kept = compaction_of(shard);
    if (kept == NULL) {
        return STATUS_NO_MEMORY;
    }
    kept->directory_offset = offset;
    buf_release(&kept->directory);
    return buf_append(&kept->directory, payload.data, payload.size);
}

/* ---- what the log says ---- */

bool shard_knows_base(const struct shard *shard)
{
    return shard->producers_built || !store_has_bases(shard->set->store) ||
           shard_retention(shard).is_ledger;
}

struct producer_base shard_newest_base(const struct shard *shard)
{
    return producer_table_base(shard->producers, shard->commit);
}

bool shard_base_is_committed(const struct shard *shard)
{
    return producer_table_base(shard->producers, UINT64_MAX).end <= shard->commit;
}

struct batch_base shard_base(const struct shard *shard)
{
    const struct producer_base newest = shard_newest_base(shard);
    struct batch_base base = newest.at;
    if (newest.end == 0) {
        return base;
    }
    const uint64_t first = max_u64(shard_first_stored(shard), shard_deleted(shard).offset);
    if (base.cut < first) {
        base.first = base.first_ordinal = base.cut = base.directory = 0;
    }
    if (base.next_cut < first) {
        base.next_cut = base.next_cut_s = 0;
    }
    return base;
}

uint64_t shard_above_base(const struct shard *shard)
{
    return max_u64(shard->log_start, shard_base(shard).cut);
}

enum status shard_check_base(struct shard *shard, uint64_t offset)
{
    const struct producer_base newest = producer_table_base(shard->producers, UINT64_MAX);
    if (offset >= max_u64(shard->log_start, newest.at.cut)) {
        return STATUS_OK;
    }
    if (!shard_knows_base(shard)) {
        rebuild_queue(shard, true);
        return STATUS_BUSY;
    }
    /* A follower that was just installed lacks the BASE that names what its leader has trimmed. */
    return newest.end == 0 || shard->open ? STATUS_OK : STATUS_NOT_LEADER;
}

uint64_t shard_base_keep_limit(const struct shard *shard)
{
    const struct batch_base base = shard_base(shard);
    return !shard_knows_base(shard)              ? 0
           : base.cut == 0 && base.next_cut == 0 ? UINT64_MAX
                                                 : shard_newest_base(shard).end - 1;
}

uint64_t shard_next_cut(const struct shard *shard)
{
    return shard->end + 1;
}

void shard_repeat_seal(struct shard *shard)
{
    if (shard->sealed && shard->commit == shard->end &&
        replica_kept_seal_end(shard->replica) <= shard_base(shard).cut) {
        shard_append_seal(shard, shard->epoch);
    }
}

bool shard_voters_have(const struct shard *shard, uint64_t end)
{
    struct replica_view view;
    replica_view(shard->replica, &view);
    for (uint32_t i = 0; i < view.member_count; i++) {
        if (!view.member[i].learner && view.member[i].match < end) {
            return false;
        }
    }
    return shard->commit >= end;
}

struct floor_gap base_gap_of(const struct shard *shard)
{
    const struct producer_base base = producer_table_base(shard->producers, UINT64_MAX);
    if (shard->compaction != NULL && shard->compaction->parts.end > base.end) {
        return shard->compaction->parts;
    }
    return base.end == 0 ? (struct floor_gap){0}
                         : (struct floor_gap){base.end - 1 - base.at.control_before, base.end};
}

static uint64_t log_records_end(const struct shard *shard, uint64_t below)
{
    return shard_log_records(shard->log, below, shard->seal_end).end;
}

/* A BASE counts the control batches before it, but none follows the chunks of a leader that has died.
 * And after a restart, the log no longer knows the roll batch at a cut. If those passed for records,
 * readers that have all records would seem behind, and hold the next pass (C7). */
void base_note_batch(struct shard *shard, const struct batch_header *h)
{
    if (!batch_is_base_part(h) && h->control_type != BATCH_EPOCH_START) {
        return;
    }
    const struct floor_gap gap = base_gap_of(shard);
    const bool follows = gap.end != 0 && gap.end == h->base_offset;
    if ((follows || batch_is_base_part(h)) && compaction_of(shard) != NULL) {
        shard->compaction->parts = (struct floor_gap){
            follows ? gap.begin : log_records_end(shard, h->base_offset), batch_end(h)};
        floor_changed(shard);
    }
}

/* ---- appending ---- */

NODISCARD static enum status next_base_slot(struct shard *shard, struct replica_slot *slot,
                                            struct error *error)
{
    const char *refusal = shard_site_refusal(shard);
    if (refusal != NULL) {
        return error_set(error, STATUS_BUSY, "%s", refusal);
    }
    if (!shard->producers_built || shard->seal_end > shard->commit ||
        !shard_base_is_committed(shard)) {
        return error_set(error, STATUS_BUSY, "the shard's log is being read or committed");
    }
    enum status status = puts_next_slot(shard, slot, error);
    if (status != STATUS_OK) {
        return status;
    }
    status =
        compaction_of(shard) != NULL ? store_require_bases(shard->set->store) : STATUS_NO_MEMORY;
    if (status == STATUS_IO) {
        shards_fail(shard->set, status, "identity");
    }
    return status == STATUS_OK ? status : error_set(error, status, "%s", status_text(status));
}

enum status shard_put_base(struct shard *shard, struct batch_base base, struct error *error)
{
    uint8_t batch[BATCH_HEADER_BYTES + BASE_BYTES];
    struct replica_slot slot;
    enum status status = next_base_slot(shard, &slot, error);
    if (status != STATUS_OK) {
        return status;
    }
    status = store_admit_control(shard->set->store, 2 * (BATCH_HEADER_BYTES + EPOCH_START_BYTES));
    if (status == STATUS_OK) {
        base.control_before =
            (uint16_t)min_u64(shard->end - log_records_end(shard, shard->end), UINT16_MAX);
        const struct batch_slot fields = puts_fill_slot(shard, &slot);
        struct batch_header h;
        batch_make_base(&base, &fields, batch, &h);
        const struct bytes part = bytes_of(batch, sizeof(batch));
        status = puts_propose_control(shard, &slot, &part, &h);
    }
    if (status == STATUS_OK && base.next_cut == shard->end) {
        status = puts_append_roll(shard);
    }
    return status == STATUS_OK ? status : error_set(error, status, "%s", status_text(status));
}

enum status shard_put_base_part(struct shard *shard, const struct base_part *part,
                                struct shard_put *put, struct error *error)
{
    CHECK(part->payload.size > 0 && part->payload.size <= BATCH_PAYLOAD_MAX);
    struct bytes payload = part->payload;
    struct replica_slot slot;
    enum status status = next_base_slot(shard, &slot, error);
    if (status != STATUS_OK) {
        return status;
    }
    status = shard_log_admit(shard->log, BATCH_HEADER_BYTES + payload.size + BATCH_SEAL_BYTES);
    if (status != STATUS_OK) {
        return error_set(error, status, "broker-%u: %s", shard->set->broker, status_text(status));
    }
    struct batch_header h = {.payload_crc = crc32c(0, payload.data, payload.size),
                             .payload_bytes = (uint32_t)payload.size,
                             .count = 1,
                             .flags = BATCH_CONTROL,
                             .codec = part->codec,
                             .control_type = (uint16_t)part->type,
                             .key_id = part->key_id};
    uint8_t head[BATCH_HEADER_BYTES];
    const struct batch_slot fields = puts_fill_slot(shard, &slot);
    batch_header_encode(&h, head);
    batch_assign(head, &fields, &h);
    status = part->key_id == 0 ? STATUS_OK : puts_encrypt(shard, true, &h, &payload, head, error);
    if (status != STATUS_OK) {
        return status;
    }
    const struct bytes pieces[2] = {bytes_of(head, sizeof(head)), payload};
    *put = (struct shard_put){
        .shard = shard, .base_offset = h.base_offset, .end = batch_end(&h), .done = put->done};
    status = puts_propose(shard, &slot, pieces, 2, &h, put);
    if (status != STATUS_OK) {
        shard->salt.epoch = 0; /* its offset goes to another batch: never with the same key */
        return error_set(error, status, "%s", status_text(status));
    }
    return STATUS_OK;
}
