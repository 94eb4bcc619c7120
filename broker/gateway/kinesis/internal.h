/* What the operations of Kinesis share. Private. */
#pragma once

#include "base/list.h"
#include "base/lock.h"
#include "broker/gateway/controller_call.h"
#include "broker/gateway/kinesis/calls.h"
#include "broker/gateway/kinesis/kinesis.h"
#include "broker/gateway/kinesis/stats.h"
#include "broker/gateway/leader_call.h"
#include "lib/aws/api.h"
#include "lib/aws/record_page.h"
#include "lib/iam/rights/rights.h"
#include "proto/codec/codec.h"
#include "proto/schema/data.pb-c.h"
#include "proto/schema/metadata.pb-c.h"
#include "proto/wire/batch.h"
#include "proto/wire/seqnum.h"

enum {
    ATTEMPT_MS = 2500, /* one call to another broker */
    SHARD_ID_BYTES = 24,
    STREAM_ID_BYTES = 25,
};

/* With status 503: the retry gets the reason. */
#define PERMISSIONS_CHANGED "The permissions have changed while the request waited."

/* channel_count.c: the streams of all channels, as of a revision of the definitions. */
struct channel_count {
    uint64_t revision;
    char **streams; /* each as often as it has channels */
    size_t count, capacity;
};

struct kinesis {
    struct gateway *gateway;
    struct list subscriptions; /* subscription.node */
    struct kinesis *first;     /* of the first loop, whose next three count for the broker */
    struct lock lock;
    struct calls calls;    /* of operations, lately */
    uint64_t calls_ms;     /* the latest of the loops' clocks */
    uint64_t first_get_ms; /* by the wall clock; 0: no GetRecords yet */
    uint64_t own_reads_ms; /* before this time no read is referred here (shard_read.c) */
    struct coder coder;    /* of compressed batches that are read */
    struct stats stats;
    struct channel_count channels;
};

/* As calls_allow(), for all loops together. */
bool kinesis_allows_call(struct kinesis *k, enum api_operation_id operation, struct bytes stream);

static inline struct kinesis *kinesis_of(const struct gateway_request *r)
{
    return r->service_state;
}

/* ---- kinesis.c ---- */

uint64_t request_age_ms(const struct gateway_request *r); /* since it came */

#define OPERATION(name, handler, input, output, answer, resource, rate, per) \
    void handle_##handler(struct gateway_request *r);
#include "lib/aws/api.def"

/* ---- dispatch.c: as struct gateway_service has them ---- */

bool kinesis_on_head(struct gateway_request *r);
NODISCARD enum status kinesis_decode(struct gateway_request *r, const struct shape *shape,
                                     struct api_error *error);
bool kinesis_find(struct gateway_request *r);
bool kinesis_is_within_rate(struct gateway_request *r);

/* ---- answer.c ---- */

/* Of the request's body, and of its response. */
enum api_encoding request_encoding(const struct gateway_request *r);

/* Responds with 200. `output` NULL: the arena has failed, 500. */
void answer(struct gateway_request *r, const struct value *output);
void answer_empty(struct gateway_request *r);
/* Responds with a fixed text, in neither of the encodings. */
void answer_plain(struct gateway_request *r, uint16_t status, const char *type, const char *text);

NODISCARD enum status kinesis_encode_error(const struct gateway_request *r,
                                           const struct api_error *error, struct buf *out);

/* ---- control.c ---- */

/* A change at the controllers: `message` lives in the arena. `done` comes when it is made and our
 * image has it; failures are answered. `method` answers with a StreamReply. */
void control_change(struct gateway_request *r, enum rpc_method method,
                    const ProtobufCMessage *message,
                    void (*done)(struct gateway_request *r, const Weir__StreamReply *reply));
/* The same. `limit_advice` is static or NULL, and is appended to the message of a LIMIT. */
void control_change_with_advice(struct gateway_request *r, enum rpc_method method,
                                const ProtobufCMessage *message, const char *limit_advice,
                                void (*done)(struct gateway_request *r,
                                             const Weir__StreamReply *reply));

/* What the names of channels' definitions begin with. */
#define CHANNEL "channel."
/* Makes sure that the channels are counted; then `counted`. Failures are answered. */
void channel_count_fetch(struct gateway_request *r, void (*counted)(struct gateway_request *r));
/* Of a stream; NULL: of all. */
int64_t channel_count_of(const struct kinesis *k, const char *stream);
void channel_count_release(struct channel_count *channels);

/* Asks the controllers whether there is something newer about a stream, waits for it and runs the
 * handler again. False: that was done already. */
bool request_refresh(struct gateway_request *r, struct bytes stream);
/* The same for who knows a stream by its id only. */
bool request_refresh_all(struct gateway_request *r);

/* ---- stream.c: what finds a resource also authorizes it ---- */

/* True: the request has been rejected. `consumer` may be NULL. */
bool request_is_denied(struct gateway_request *r, const struct route_stream *stream,
                       const Weir__Consumer *consumer);
/* The same for a stream (then `stream` is NULL) or a consumer that does not exist: without permission,
 * what exists and what does not look alike. */
bool request_is_denied_missing(struct gateway_request *r, const struct route_stream *stream,
                               const char *arn);

/* The stream that the input names, in any of its ways. NULL: answered, or it goes on later. */
const struct route_stream *request_stream(struct gateway_request *r);
/* The same, when it must be ACTIVE (or UPDATING): else RIU. */
const struct route_stream *request_active_stream(struct gateway_request *r);
/* The same for the data path, where a stream that is not there yet or any more is not found. */
const struct route_stream *request_data_stream(struct gateway_request *r);
/* ResourceARN or ConsumerARN: of a consumer, *out_consumer is it; of a stream, NULL. Consumers that
 * are not there are answered. */
const struct route_stream *request_resource(struct gateway_request *r, struct bytes arn,
                                            const Weir__Consumer **out_consumer);

/* Takes "arn:…:stream/NAME" or "arn:…:stream/NAME/consumer/CONSUMER:CREATED" apart. */
struct arn {
    struct bytes account, stream, consumer;
    uint64_t consumer_created_s; /* consumer.size > 0 */
};
bool arn_parse(struct bytes text, struct arn *out);

/* Both "" when out of memory. */
const char *stream_arn(struct gateway_request *r, const struct route_stream *stream);
const char *consumer_arn(struct gateway_request *r, const char *stream,
                         const Weir__Consumer *consumer);
const Weir__Consumer *stream_consumer(const struct route_stream *stream, struct bytes name);

const char *stream_state_text(Weir__StreamState state);
/* A stream's id as clients are told it: without the dash of AWS's ids. By that dash the SDKs take
 * it for an id of AWS's, and send whatever names it to AWS, also where an endpoint is set. */
void stream_id_text(const char *stored, char out[STREAM_ID_BYTES]);
void shard_id_text(uint32_t number, char out[SHARD_ID_BYTES]);
/* False: not of the form shardId-NUMBER. */
bool shard_id_parse(struct bytes text, uint32_t *out);
/* The shard of that name. NULL: answered, or it goes on later. */
const struct route_shard *request_shard(struct gateway_request *r,
                                        const struct route_stream *stream, struct bytes name);

void refuse_not_found(struct gateway_request *r, struct bytes stream);
void refuse_throttled(struct gateway_request *r, uint64_t shard, const char *stream);
/* Unless the controllers know better: then it goes on later. Another broker may have told the
 * client already that the stream is ACTIVE. */
void refuse_not_active(struct gateway_request *r, const struct route_stream *stream);

/* Rows as answers have them. */
void add_shard(struct gateway_request *r, struct value *list, const struct route_shard *shard);
/* The shards that continue a closed one. False: they are not known yet, so that the end must not be
 * told either: whoever is told it gets the children, too. */
bool add_children(struct gateway_request *r, struct value *to, uint64_t shard);
void add_hash_range(struct gateway_request *r, struct value *to, const struct hash_range *range);
void add_common(struct gateway_request *r, struct value *to, const struct route_stream *stream);
void add_mode(struct gateway_request *r, struct value *to, const struct route_stream *stream);
/* With how much of the target the stream takes now. `stream` may be NULL. */
void add_warm_throughput(struct gateway_request *r, struct value *to,
                         const struct route_stream *stream, uint32_t target_mibps);
/* Names of the metrics of Weir__StreamAttributes.monitoring. */
void add_monitoring(struct gateway_request *r, struct value *to, const char *name, uint32_t bits);
uint32_t open_shards(const struct route_stream *stream);
/* Records that arrived earlier are over their retention. */
uint64_t oldest_kept_ms(const struct gateway_request *r, const struct route_stream *stream);

/* ---- list_shards.c, describe.c ---- */

/* Whether clients see the shard: not before its parents are closed, nor when nothing of it is kept.
 */
bool shard_is_listed(const struct gateway_request *r, const struct route_stream *stream,
                     const struct route_shard *shard);

/* NextTokens: both false when the request was answered. The payload lives in the arena. */
bool request_token(struct gateway_request *r, const char *purpose, struct bytes text,
                   struct bytes *out);
bool add_token(struct gateway_request *r, struct value *to, const char *purpose,
               struct bytes payload);

void add_commitment(struct gateway_request *r, struct value *output);

/* ---- subscribe.c ---- */

/* Ends all subscriptions in good order: each is told so, and its leader. */
void subscriptions_end(void *kinesis);
/* The same for those whose callers may not read any more. */
void subscriptions_check_permissions(void *kinesis);

/* ---- rollback.c ---- */

enum { ITERATOR_TRUST_MS = 10000 }; /* GetRecords checks an older iterator */

/* It must live as long as its request. */
struct position_check {
    uint64_t shard;
    uint64_t offset;   /* the next one wanted; lowered if the shard was rolled back */
    uint64_t newest_s; /* by the log's times, all below it had arrived by then; 0: to be learnt */
    bool is_fresh;     /* the leader has just named the offset, so only the time is wanted */
    bool may_defer;    /* an outage does not fail the request ... */
    bool is_deferred;  /* ... but sets this: the position is still to be checked */
    void (*done)(struct gateway_request *r, const struct position_check *check);
    void *owner;

    /* Private. */
    struct leader_call call;
    Weir__Read read;
    Weir__Resolve resolve;
};
/* `done` comes, perhaps at once, or the request is answered. */
void position_check_start(struct gateway_request *r, struct position_check *check);

/* ---- position.c ---- */

/* Added to `newest_s`, this is the `record_s` of a ContinuationSequenceNumber. No record arrives
 * that late, so the number lies between the record at its offset and the next, and reading at it or
 * after it is the same. */
#define CONTINUATION_S     (UINT64_C(1) << 35)
#define CONTINUATION_1_0_S ((UINT64_C(1) << 36) - 1) /* has no time */

/* Where a shard is to be read from, as GetShardIterator and SubscribeToShard say it. */
struct position {
    uint64_t shard;
    char stream[STREAM_NAME_MAX + 1];
    const char *type;      /* "LATEST" ... */
    struct bytes sequence; /* {NULL, 0}: none */
    const struct value *timestamp;
    bool may_defer;              /* as in the check */
    struct position_check check; /* `done` finds the time of the position here */
    bool limited;                /* it is still to be counted, by the shard's leader */
    void (*done)(struct gateway_request *r, enum iterator_position position, uint64_t at);
};
/* Checks it, and asks the leader where it must; `done` comes with the answer, or the request is
 * answered. Lives in the arena. */
void position_resolve(struct gateway_request *r, struct position *position,
                      const struct route_shard *shard);

/* ---- records.c ---- */

/* Takes batches apart. */
struct records {
    struct coder *coder;
    struct record_page *page;
    uint64_t shard, created_s;
    uint64_t oldest_ms; /* of oldest_kept_ms(): what arrived earlier is skipped */
    uint64_t offset;    /* the next one wanted; moves on */
    uint64_t newest_s;  /* as in struct position_check; moves on */
    uint32_t count, count_max;
    size_t bytes, bytes_max; /* data and keys */
    bool full;               /* the next one did not fit */
    uint64_t next_ms;        /* ... and its arrival */
};
/* Writes the records of a read, which ends at the offset `end`, into the page. *out_last_ms: arrival
 * of the last batch. KEY_DENIED: some are under a former key that the caller lacks. NOT_FOUND,
 * CORRUPT, NO_MEMORY. */
NODISCARD enum status records_take(struct gateway_request *r, struct records *records,
                                   const struct leader_reply *read, uint64_t end,
                                   uint64_t *out_last_ms, struct error *error);
/* MillisBehindLatest when more is there: for how long the next record has waited, by the arrival of
 * the last batch that was seen (0: none was) where it is not known itself. At least 1. */
uint64_t records_waited_ms(const struct records *records, uint64_t last_ms, uint64_t now_ms);
