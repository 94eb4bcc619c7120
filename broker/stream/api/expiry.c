#include "broker/stream/api/expiry.h"

#include "broker/stream/shard/archive.h"
#include "broker/stream/shard/floor.h"

/* False: there are control batches only. */
static bool first_records(const struct bytes *pieces, uint32_t piece_count,
                          struct batch_header *out)
{
    for (uint32_t i = 0; i < piece_count; i++) {
        struct bytes rest = pieces[i];
        while (batch_header_decode(rest, out) == STATUS_OK && batch_bytes(out) <= rest.size) {
            if ((out->flags & BATCH_CONTROL) == 0) {
                return true;
            }
            rest = bytes_of(rest.data + batch_bytes(out), rest.size - batch_bytes(out));
        }
    }
    return false;
}

bool api_reject_expired(struct session_call *call, struct shard *shard, const struct bytes *pieces,
                        uint32_t piece_count)
{
    /* The gateway skips such records itself, and tells its clients nothing of them. */
    const bool skips_itself = call->caller.role == RPC_ROLE_BROKER;
    uint64_t horizon_ms = shard_horizon_ms(shard);
    struct batch_header h;
    if (horizon_ms == 0 || !first_records(pieces, piece_count, &h) ||
        h.append_ms + (skips_itself ? 0 : API_EXPIRY_GRACE_MS) >= horizon_ms) {
        return false;
    }
    shard_note_refusal(shard, (struct shard_refusal){.offset = batch_end(&h)});
    if (skips_itself) {
        return false;
    }
    session_reply_error(call, STATUS_EXPIRED, NULL,
                        "the records at offset %llu have passed the stream's retention",
                        (unsigned long long)h.base_offset);
    return true;
}

void api_note_passed(struct shard *shard, uint64_t offset)
{
    const uint64_t first = shard_first(shard);
    /* A follower that was copied does not know whether there were records below its log. */
    const bool is_dropped = offset < shard_log_dropped_end(shard->log) &&
                            (shard->open || shard_log_dropped_end_is_exact(shard->log));
    if (offset < first && (first > shard->log_start || is_dropped)) {
        shard_note_refusal(shard, (struct shard_refusal){.offset = offset + 1});
    }
}

bool api_reject_deleted(struct api *api, struct session_call *call, struct shard *shard,
                        uint64_t offset)
{
    enum status status = shard_check_floor(shard, offset);
    if (status == STATUS_EXPIRED) {
        api_note_passed(shard, offset);
        session_reply_error(call, status, NULL, "the records below offset %llu were deleted",
                            (unsigned long long)shard_deleted(shard).offset);
    } else if (status != STATUS_OK) {
        api_refuse(api, call, shard->id, status,
                   "this replica does not know yet which records are deleted");
    }
    return status != STATUS_OK;
}
