/* PRODUCER_MARK: how far a named producer is in a shard. */
#include "broker/stream/api/internal.h"

void api_producer_mark(struct api *api, struct session_call *call)
{
    Weir__ProducerMark *request =
        weir__producer_mark__unpack(NULL, call->body.size, call->body.data);
    if (request == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL,
                            "PRODUCER_MARK: the message cannot be decoded");
        return;
    }
    struct shard *shard = api_shard(api, call, request->shard);
    struct producer_newest newest = {0};
    enum status status =
        shard != NULL ? shard_producer(shard, request->producer, &newest) : STATUS_OK;
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) {
        api_refuse(api, call, shard->id, status, status_text(status));
    } else if (shard != NULL) {
        Weir__ProducerMarkReply reply = WEIR__PRODUCER_MARK_REPLY__INIT;
        reply.known = status == STATUS_OK;
        reply.epoch = newest.epoch;
        reply.next_sequence = newest.next_seq;
        reply.mark = (ProtobufCBinaryData){sizeof(newest.token), newest.token};
        reply.end = newest.end;
        reply.append_ms = newest.append_ms;
        reply.sealed = shard->sealed;
        session_reply(call, (struct session_payload){.body = &reply.base});
    }
    weir__producer_mark__free_unpacked(request, NULL);
}
