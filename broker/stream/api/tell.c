/* ARCHIVE_TELL: a worker says how far a shard is archived, and learns what its leader's log has. */
#include <stdlib.h>

#include "base/minmax.h"
#include "broker/stream/api/internal.h"
#include "broker/stream/shard/archive.h"

/* ---- the control batches right below a log (docs/decisions/0168-quiet-archived-shards.md) ---- */

enum { LOOK_BACKS_MAX = 4 }; /* at a time, so that workers have time for reads */

struct look_back {
    struct worker_read read;
    struct api *api;
    uint64_t shard, end;
};

static void start_look_backs(struct api *api);

static enum status on_looked_back(struct worker_read *read, const Weir__ArchiveReadReply *found,
                                  struct bytes batches, struct error *error)
{
    (void)batches;
    (void)error;
    const struct look_back *look = CONTAINER_OF(read, struct look_back, read);
    struct shard *shard = shards_find(look->api->options.shards, look->shard);
    if (shard != NULL && found->gaps_end >= look->end) { /* a worker of 1.0 lists nothing */
        bool is_control =
            found->n_gaps >= 2 && found->gaps[0] < look->end && found->gaps[1] >= look->end;
        shard_end_look_back(shard, is_control ? found->gaps[0] : look->end, look->end);
    }
    start_look_backs(look->api);
    return STATUS_OK;
}

static void look_back_if_due(struct api *api, struct shard *shard)
{
    uint64_t end = 0;
    bool is_due = shard_begin_look_back(shard, net_now_ms(api->options.loop), &end);
    struct look_back *look = is_due ? malloc(sizeof(*look)) : NULL;
    if (look == NULL) {
        return;
    }
    *look = (struct look_back){
        .read.on_reply = on_looked_back, .api = api, .shard = shard->id, .end = end};
    Weir__ArchiveRead message = WEIR__ARCHIVE_READ__INIT;
    message.shard = shard->id;
    message.offset = end - 1;
    message.is_seek = message.lists_gaps = true;
    message.log_start = end;
    workers_ask(&api->workers, &look->read, &message);
}

/* Each tell makes its shard due again, so a retry needs no timer. */
static void start_look_backs(struct api *api)
{
    if (api->workers.attached_count == 0 || api->workers.background_count >= LOOK_BACKS_MAX) {
        return;
    }
    FOR_EACH_DUE (shard, api->options.shards, SHARD_TASK_LOOK_BACK) {
        look_back_if_due(api, shard);
        if (api->workers.background_count >= LOOK_BACKS_MAX) {
            return;
        }
    }
}

/* ---- the call ---- */

static struct shard_tell tell_of(const Weir__ArchiveTell *request)
{
    struct shard_tell tell = {.since_ms = request->since_ms,
                              .first = request->first,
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
        start_look_backs(api);
    }
    weir__archive_tell__free_unpacked(request, NULL);
}
