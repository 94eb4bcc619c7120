/* A leader refers a large read to the broker that asks, if that has a replica: the records then cross
 * no network (docs/internals/replication.md, "Referred reads"). */
#include "base/minmax.h"
#include "broker/stream/api/reply.h"

enum { REFER_BYTES_MIN = 16 * 1024 }; /* less is sent faster than a second call */

/* About what the reply would have. */
static uint64_t wanted_bytes(const struct shard *shard, const struct wish *wish)
{
    uint64_t bytes = shard_log_bytes_between(shard->log, wish->offset, shard->commit, NULL);
    uint64_t records = shard->commit - wish->offset;
    bool wants_all = wish->max_records == 0 || wish->max_records >= records;
    return wants_all ? bytes : bytes / records * wish->max_records;
}

bool api_refer(struct api *api, struct session_call *call, const struct shard *shard,
               const struct wish *wish)
{
    if (!wish->may_refer || !shard->open || call->caller.id == api->options.broker ||
        wanted_bytes(shard, wish) < REFER_BYTES_MIN ||
        shard_log_cache_spares_disk(shard->log, wish->offset)) {
        return false;
    }
    Weir__ReadReferral referral = WEIR__READ_REFERRAL__INIT;
    referral.broker = api->options.broker;
    referral.epoch = shard->epoch;
    referral.commit = shard->commit;
    referral.tip = wish->is_confirmed || api_knows_tip(api, shard);
    referral.seal_end = shard->sealed ? shard->seal_end : 0;
    referral.newest_ms = shard_newest_ms(shard);
    Weir__ReadReply message = WEIR__READ_REPLY__INIT;
    message.next_offset = wish->offset;
    message.commit = shard->commit;
    message.referral = &referral;
    call->cancelled = NULL;
    session_reply(call, (struct session_payload){.body = &message.base});
    return true;
}

uint64_t api_referred_end(const struct shard *shard, const struct wish *wish)
{
    return wish->offset < shard->log_start || shards_are_out(shard->set)
               ? 0
               : replica_readable_end(shard->replica, wish->referral.epoch, wish->referral.commit);
}

void api_reply_referred(struct api *api, struct session_call *call, const struct wish *wish,
                        const struct read_result *result, Weir__ReadTaken *taken)
{
    const Weir__ReadReferral *referral = &wish->referral;
    Weir__ReadReply message = WEIR__READ_REPLY__INIT;
    message.next_offset = result->next_offset;
    message.commit = referral->commit;
    message.ended = referral->seal_end != 0 && result->next_offset >= referral->seal_end;
    if (message.ended || result->next_offset >= referral->commit) {
        message.tip = message.ended || referral->tip;
    } else {
        message.behind_ms = max_u64(referral->newest_ms, result->last_ms + 1) - result->last_ms;
    }
    message.taken = taken;
    api->referred_reads++;
    api_send_read(api, call, &message, result);
}
