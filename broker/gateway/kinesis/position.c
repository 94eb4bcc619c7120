/* Where reading begins: GetShardIterator, and the starting positions of subscriptions. */
#include <stdio.h>
#include <string.h>

#include "broker/gateway/kinesis/internal.h"
#include "lib/aws/sigv4.h"

static bool is_type(const struct position *p, const char *type)
{
    return strcmp(p->type, type) == 0;
}

static void on_position_checked(struct gateway_request *r, const struct position_check *check)
{
    const struct position *p = check->owner;
    p->done(r, ITERATOR_OFFSET, check->offset);
}

/* ---- sequence numbers ---- */

/* 0: it has none. Numbers that are built from an offset have the shard's creation, or 0. */
static uint64_t arrival_s_of(const struct seqnum *seqnum)
{
    if (seqnum->record_s >= CONTINUATION_S) {
        return seqnum->record_s == CONTINUATION_1_0_S ? 0 : seqnum->record_s - CONTINUATION_S;
    }
    return seqnum->record_s == seqnum->created_s ? 0 : seqnum->record_s;
}

static void from_sequence(struct gateway_request *r, struct position *p,
                          const struct route_shard *shard)
{
    char text[130 + 1], id[SHARD_ID_BYTES], other[SHARD_ID_BYTES];
    struct seqnum seqnum;
    shard_id_text((uint32_t)shard->shard, id);
    bool good = p->sequence.size < sizeof(text);
    if (good) {
        memcpy(text, p->sequence.data, p->sequence.size);
        text[p->sequence.size] = '\0';
        good = seqnum_from_decimal(text, &seqnum) == STATUS_OK;
    }
    if (good && seqnum.shard_number != (uint32_t)shard->shard) {
        shard_id_text(seqnum.shard_number, other);
        gateway_reject(r, TEXT_SEQUENCE_OF_OTHER_SHARD, other, id);
        return;
    }
    if (!good || seqnum.created_s != shard->created_s) {
        gateway_reject(r, TEXT_SEQUENCE_OF_OTHER_STREAM, PRINT_BYTES(p->sequence),
                       api_operations[r->operation].name, id,
                       PRINT_BYTES(bytes_of_string(p->stream)), gateway_account(r->gateway));
        return;
    }
    bool is_after = is_type(p, "AFTER_SEQUENCE_NUMBER") || seqnum.record_s >= CONTINUATION_S;
    uint64_t at = seqnum.offset + (is_after ? 1 : 0);
    if (shard->final_offset != 0 && at > shard->final_offset) {
        at = shard->final_offset; /* the number with which a closed shard ends */
    }
    if (seqnum.offset == seqnum_closing(0, 0, 0).offset) {
        p->done(r, ITERATOR_OFFSET, at); /* its time is not from the log */
        return;
    }
    p->check.offset = at;
    p->check.newest_s = arrival_s_of(&seqnum);
    position_check_start(r, &p->check);
}

/* ---- what only the leader knows ---- */

static void resolved(struct leader_call *call, const struct leader_reply *reply)
{
    struct gateway_request *r = call->r;
    struct position *p = call->owner;
    if (reply->status == STATUS_THROTTLED) {
        refuse_throttled(r, p->shard, p->stream);
        return;
    }
    uint64_t offset;
    enum status status = leader_reply_offset(reply, &offset);
    if (status != STATUS_OK) {
        gateway_reject_status(r, status, status == STATUS_NOT_FOUND ? reply->text : NULL);
        return;
    }
    p->check.offset = offset;
    p->check.is_fresh = true;
    position_check_start(r, &p->check);
}

static void ask(struct gateway_request *r, struct position *p, Weir__PositionType type,
                uint64_t time_ms)
{
    Weir__Resolve *message = arena_take(&r->arena, sizeof(*message));
    struct leader_call *call = arena_take(&r->arena, sizeof(*call));
    if (message == NULL || call == NULL) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    weir__resolve__init(message);
    message->limited = p->limited;
    p->limited = false;
    *call = (struct leader_call){.r = r, .shard = p->shard, .done = resolved, .owner = p};
    leader_call_resolve(call, message, type, time_ms);
}

static void from_timestamp(struct gateway_request *r, struct position *p,
                           const struct route_shard *shard)
{
    int64_t now_ms = (int64_t)gateway_wall_ms(r->gateway);
    if (p->timestamp == NULL) {
        gateway_reject(r, TEXT_ITERATOR_NO_TIMESTAMP);
        return;
    }
    int64_t at_ms = p->timestamp->number;
    if (at_ms > now_ms + SIGV4_SKEW_DEFAULT_MS) { /* no client that can sign means "now" */
        gateway_reject(r, TEXT_ITERATOR_FUTURE, (long long)at_ms, (long long)now_ms);
    } else if (shard->closed_ms != 0 && at_ms > (int64_t)shard->closed_ms) {
        p->done(r, ITERATOR_OFFSET, shard->final_offset);
    } else if (at_ms <= 0) {
        p->done(r, ITERATOR_TRIM_HORIZON, 0);
    } else {
        ask(r, p, WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP, (uint64_t)at_ms);
    }
}

void position_resolve(struct gateway_request *r, struct position *p,
                      const struct route_shard *shard)
{
    bool by_number = is_type(p, "AT_SEQUENCE_NUMBER") || is_type(p, "AFTER_SEQUENCE_NUMBER");
    bool by_time = is_type(p, "AT_TIMESTAMP");
    p->shard = shard->shard;
    p->check = (struct position_check){
        .shard = p->shard, .may_defer = p->may_defer, .done = on_position_checked, .owner = p};
    if (!by_time && by_number != (p->sequence.size > 0)) {
        gateway_reject(r, TEXT_ITERATOR_NUMBER, p->type,
                       by_number ? "no StartingSequenceNumber" : "also a StartingSequenceNumber");
    } else if (by_number) {
        from_sequence(r, p, shard);
    } else if (by_time) {
        from_timestamp(r, p, shard);
    } else if (is_type(p, "TRIM_HORIZON")) {
        p->done(r, ITERATOR_TRIM_HORIZON, 0);
    } else if (shard->phase == WEIR__SHARD_PHASE__SHARD_SEALED) {
        p->done(r, ITERATOR_OFFSET, shard->final_offset);
    } else {
        ask(r, p, WEIR__POSITION_TYPE__POSITION_LATEST, 0);
    }
}

/* ---- GetShardIterator ---- */

/* For the leader's count alone. A limit is not worth more than this. */
enum { COUNT_MS = 500 };

struct count {
    struct leader_call call;
    Weir__Resolve message;
    enum iterator_position position;
    uint64_t at;
};

static void give_iterator(struct gateway_request *r, enum iterator_position position, uint64_t at)
{
    const struct position *p = r->state;
    const struct token_keys *keys = r->options->token_keys(r->options->context);
    uint64_t age_ms = p->check.is_deferred ? ITERATOR_TRUST_MS : 0; /* so GetRecords checks it */
    const struct iterator iterator = {.stream = (uint32_t)(p->shard >> 32),
                                      .shard = (uint32_t)p->shard,
                                      .position = position,
                                      .at = at,
                                      .newest_s = p->check.newest_s,
                                      .issued_ms = gateway_wall_ms(r->gateway) - age_ms};
    char text[ITERATOR_TEXT_BYTES];
    enum status status = keys == NULL ? STATUS_UNAVAILABLE : iterator_seal(keys, &iterator, text);
    if (status != STATUS_OK) {
        gateway_reject_status(r, status, NULL);
        return;
    }
    struct value *output = value_new(&r->arena, VALUE_STRUCT);
    value_add_text(&r->arena, output, "ShardIterator", text);
    answer(r, output);
}

static void counted(struct leader_call *call, const struct leader_reply *reply)
{
    const struct count *count = call->owner;
    const struct position *p = call->r->state;
    if (reply->status == STATUS_THROTTLED) {
        refuse_throttled(call->r, p->shard, p->stream);
    } else {
        give_iterator(call->r, count->position, count->at); /* also when nobody could count it */
    }
}

/* Where the position was known here, the leader has not counted the call yet. */
static void found(struct gateway_request *r, enum iterator_position position, uint64_t at)
{
    const struct position *p = r->state;
    struct count *count = p->limited ? arena_take(&r->arena, sizeof(*count)) : NULL;
    if (count == NULL) {
        give_iterator(r, position, at);
        return;
    }
    weir__resolve__init(&count->message);
    count->message.limited = true;
    count->position = position;
    count->at = at;
    count->call = (struct leader_call){.r = r,
                                       .shard = p->shard,
                                       .any_replica = true,
                                       .deadline_ms = gateway_now_ms(r->gateway) + COUNT_MS,
                                       .done = counted,
                                       .owner = count};
    /* By offset, which needs neither the disk nor the archive. */
    leader_call_resolve(&count->call, &count->message, WEIR__POSITION_TYPE__POSITION_AT_OFFSET, 0);
}

void handle_get_shard_iterator(struct gateway_request *r)
{
    const struct route_stream *stream = request_data_stream(r);
    const struct route_shard *shard =
        stream == NULL ? NULL : request_shard(r, stream, value_bytes(r->input, "ShardId"));
    if (shard == NULL) {
        return;
    }
    struct position *p = gateway_take(r, sizeof(*p));
    if (p == NULL) {
        return;
    }
    if (value_bool(r->input, "DryRun", false)) {
        gateway_reject(r, TEXT_DRY_RUN, api_operations[r->operation].name);
        return;
    }
    (void)snprintf(p->stream, sizeof(p->stream), "%s", stream->name);
    p->type = value_text(&r->arena, r->input, "ShardIteratorType");
    p->sequence = value_bytes(r->input, "StartingSequenceNumber");
    p->timestamp = value_get(r->input, "Timestamp");
    p->limited = api_limits_of(r->options->api, shard->shard).iterator_calls != 0;
    p->may_defer = true;
    p->done = found;
    r->state = p;
    position_resolve(r, p, shard);
}
