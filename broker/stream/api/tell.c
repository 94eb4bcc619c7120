/* ARCHIVE_TELL: a worker says how far a shard is archived, and learns what its leader's log has. */
#include "base/minmax.h"
#include "broker/stream/api/internal.h"
#include "broker/stream/shard/archive.h"
#include "broker/stream/shard/floor.h"

static struct shard_tell tell_of(const Weir__ArchiveTell *request)
{
    struct shard_tell tell = {.since_ms = request->since_ms,
                              .first = request->first,
                              .first_ordinal = request->first_ordinal,
                              .gaps = request->gaps,
                              .gap_values = request->n_gaps,
                              .is_probe = request->is_probe};
    if (request->tip != NULL) {
        tell.tip = (struct log_point){
            .end = request->tip->end, .epoch = request->tip->epoch, .crc = request->tip->crc};
    }
    return tell;
}

static void answer(struct api *api, struct session_call *call, struct shard *shard,
                   const struct shard_tell *tell)
{
    struct shard_tell_result result;
    enum status status = shard_archive_tell(shard, tell, &result);
    if (status != STATUS_OK) {
        api_refuse(api, call, shard->id, status,
                   status == STATUS_CORRUPT ? "the leader's log is damaged at the archived end or "
                                              "at its start; retry after its repair"
                                            : status_text(status));
        return;
    }
    Weir__ArchiveTip start = WEIR__ARCHIVE_TIP__INIT;
    start.end = result.start.end;
    start.epoch = result.start.epoch;
    start.crc = result.start.crc;
    Weir__ArchiveLog reply = WEIR__ARCHIVE_LOG__INIT;
    reply.start = &start;
    reply.commit = shard->commit;
    reply.generation = shard->log_generation;
    reply.seal_end = shard->sealed ? shard->seal_end : 0;
    reply.has_tip = result.has_tip;
    reply.floor = result.floor;
    reply.awaited_end = result.awaited_end;
    reply.deleted_end = shard_deleted_end(shard);
    reply.deleted_ordinal = shard_deleted(shard).ordinal;
    const struct shard_handover handover = shard_handover(shard);
    if (handover.is_frozen && shard->open && shard->commit == shard->end) {
        reply.frozen_by = handover.id;
        reply.epoch = shard->epoch;
        reply.last_ms = shard->last_ms;
    }
    uint64_t from = max_u64(tell->tip.end, shard->log_start);
    if (from < shard->commit) {
        reply.pending_bytes = shard_log_bytes_between(shard->log, from, shard->commit, NULL);
    }
    session_reply(call, (struct session_payload){.body = &reply.base});
}

void api_archive_tell(struct api *api, struct session_call *call)
{
    Weir__ArchiveTell *request = weir__archive_tell__unpack(NULL, call->body.size, call->body.data);
    if (request == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL,
                            "ARCHIVE_TELL: the message cannot be decoded");
        return;
    }
    struct shard *shard = api_shard(api, call, request->shard);
    if (shard != NULL) {
        const struct shard_tell tell = tell_of(request);
        answer(api, call, shard, &tell);
        api_start_look_backs(api);
    }
    weir__archive_tell__free_unpacked(request, NULL);
}
