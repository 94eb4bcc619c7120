/* What the operations share. Private. */
#pragma once

#include "base/idmap.h"
#include "broker/stream/api/api.h"
#include "broker/stream/api/hot_keys.h"
#include "broker/stream/api/limits.h"
#include "broker/stream/api/load.h"
#include "broker/stream/api/slots.h"
#include "broker/stream/api/workers.h"
#include "broker/stream/history/history.h"
#include "broker/stream/shard/due.h"
#include "broker/stream/shard/ordinals.h"
#include "lib/kafka_batch/kafka_batch.h"
#include "proto/codec/codec.h"
#include "proto/schema/data.pb-c.h"

enum { API_TAIL_BATCHES = 1024 };

/* A PUT without its batch. */
struct put_request {
    uint64_t shard, after; /* these five as in the message */
    bool limited, encrypt, keeps;
    uint64_t came_us;
    uint32_t pace_ms; /* api_pace_ms() when it came */
};

/* A put that waits for room in the journal. Embedded. */
struct api_waiter {
    struct list node;
    uint64_t shard, until_ms;
    size_t batch_bytes, memory; /* memory: what it has copied */
    /* Served: there is room, or the shard is not led here. Otherwise its time is up. */
    void (*on_dequeued)(struct api_waiter *waiter, bool is_served);
};

struct api_admission {
    struct list queue;      /* of api_waiter */
    uint64_t bytes;         /* of memory that it takes */
    uint64_t uncommitted;   /* bytes of the puts that have left it and await their reply */
    uint64_t overtaken;     /* bytes of replication, not yet made up for */
    struct net_timer timer; /* runs while it is not empty */
    uint64_t received_bytes, saved_bytes, delayed; /* for api_stats */
};

struct pending_put {
    struct shard_put put;
    size_t batch_bytes;
    struct session_call *call;
    struct api *api;
    uint64_t shard;
    uint64_t bytes, records, payload_units; /* that will count */
    uint64_t came_us;
    uint32_t pace_ms;
    uint32_t refused_count; /* of a limited put */
    uint32_t hold_ms;       /* ditto */
    uint8_t refused[LIMITS_RECORDS_MAX / 8];
    struct pending_put *next; /* on the free list */
};

struct pending_read;

/* Of Kafka's readers (partition.h). */
struct api_partitions {
    struct list fetches, pausing; /* of api_fetch and of partition_read */
    uint32_t read_count;          /* of fetch_read */
    struct idmap kept;            /* those whose Fetch has ended */
    struct list finished;         /* those of them that have their result */
    size_t finished_bytes;
    struct net_timer timer;
    struct shard_lookup first; /* one at a time, in the background */
    uint64_t first_due_ms;     /* of the next; UINT64_MAX while one is under way */
};

/* The chunk of a base that was read last, decrypted and decompressed. Empty: it is lost. */
struct api_chunk {
    uint64_t shard, offset, until_ms;
    uint32_t epoch, key_id;
    struct buf plain;
};

struct api {
    struct api_options options;
    bool closing;
    uint64_t rights_changes; /* calls of api_rights_changed() */

    struct api_admission admission;
    struct pending_put *free_puts; /* used again: no allocation per put */
    struct pending_read *free_reads;
    struct list paused_writers; /* ordered.c */
    struct net_timer writers_timer;

    uint64_t referred_reads;  /* for api_stats */
    uint32_t reading;         /* reads that the store has */
    struct list reads_queued; /* pending_read.queued */
    struct list reads_paced;  /* pending_read.paced */
    struct list subscriptions;
    uint32_t subscription_count;
    struct workers workers;
    struct api_partitions partitions;

    struct histogram committed; /* puts, from their coming to their commit */
    struct limits *limits;
    struct loads *loads;
    struct hot_keys hot_keys;
    struct slots *slots;
    struct batch_builder kept; /* of a batch, the records that no limit refuses */
    struct coder coder;        /* of compressed ones, to judge their records */
    struct kafka_coder kafka_coder;
    struct batch_builder converting; /* convert.c: one batch, ... */
    struct buf converting_details;   /* ... its records' details, ... */
    struct buf converted;            /* ... and all of a reply */

    struct { /* base_read.c */
        struct api_chunk chunk;
        struct buf batches, hidden; /* of one reply from a base, and of one from the log */
        struct bytes hidden_piece;
    } base;

    /* Of one reply from the tail. */
    struct log_batch batches[API_TAIL_BATCHES];
    struct bytes pieces[API_TAIL_BATCHES];
};

/* Finds the shard or answers the call: NOT_LEADER with a hint when other brokers have it, NOT_FOUND
 * when nobody does. */
struct shard *api_shard(struct api *api, struct session_call *call, uint64_t id);

/* Answers with the leader's name as hint, where that helps. */
void api_refuse(struct api *api, struct session_call *call, uint64_t shard, enum status status,
                const char *text);

/* A READ that the broker makes of itself. */
struct session_call api_own_read(const struct api *api,
                                 void (*on_reply)(struct session_call *call,
                                                  const struct session_payload *payload,
                                                  const struct error *error, const char *hint));

/* archived.c: the call is about what lies below the log start, and the stream may be archived. */
void api_refuse_unknown(struct api *api, struct session_call *call, const struct shard *shard);

/* metrics.c: how long puts into the shard wait for their last copy at most. */
uint32_t api_third_copy_ms(const struct api *api, uint64_t shard);

/* metrics.c: what was just put, before anything else is. */
void api_measure(struct api *api, struct pending_put *p);
/* Of `count` records, all but the first `taken` were throttled. */
void api_measure_throttled(struct api *api, uint64_t shard, struct bytes records, uint32_t taken,
                           uint32_t count);
/* For hot keys: a batch with CODEC_KAFKA was put. */
void api_note_kafka_keys(struct api *api, uint64_t shard, const struct batch_header *h,
                         struct bytes payload);
void api_get_hot_keys(struct api *api, struct session_call *call);

/* history.c: one sample each. The gateway records the reads of its own clients for their stream,
 * because one call of theirs may be several reads here. */
void api_record_put(struct api *api, uint64_t shard, uint64_t bytes, uint64_t records,
                    uint64_t throttled);
void api_record_read(struct api *api, const struct shard *shard, uint64_t bytes, uint64_t records,
                     bool is_native);
void api_record_read_limit(struct api *api, uint64_t shard, bool is_throttled);
void api_get_history(struct api *api, struct session_call *call);

/* tip.c: `answer` comes later with `value`, unless the shard has gone, which is answered here. The
 * shard's commit offset may have risen by then. */
typedef void api_confirmed(struct api *api, struct session_call *call, struct shard *shard,
                           uint64_t value, bool leads);
void api_confirm(struct api *api, struct session_call *call, const struct shard *shard,
                 uint64_t value, api_confirmed *answer);

/* admission.c: calls api_append(), now or when the journal has room, or answers BUSY. */
void api_admit(struct api *api, struct session_call *call, const struct put_request *request);
/* Whether the journal takes the batch now, and nobody is waiting for it. */
bool api_has_room(const struct api *api, struct shard *shard, size_t batch_bytes);
NODISCARD enum status api_await_room(struct api *api, struct api_waiter *waiter); /* NO_MEMORY */
/* How long producers should pause because of the puts that wait. */
uint32_t api_pace_ms(const struct api *api);
/* Whether a put took this long because of the many others. The ring hides that from api_pace_ms(),
 * and senders would go on to larger windows than can wait when it is full. */
bool api_is_congested(const struct api *api, uint64_t commit_us);
void api_append(struct api *api, struct session_call *call, const struct put_request *request);

/* put.c: counts a put that is committed, and is no retry. */
void api_count_put(struct api *api, uint64_t shard, uint64_t bytes, uint64_t records,
                   uint64_t throttled);
/* NULL: its stream has no team. */
struct quota *api_quota_of(const struct api *api, uint64_t shard);

/* ordered.c: the writers that pause try again. */
void api_resume_writers(struct api *api);

/* look_back.c: for the shards that are due, as far as workers are free. */
void api_start_look_backs(struct api *api);

void api_put(struct api *api, struct session_call *call);
void api_read(struct api *api, struct session_call *call);
void api_archive_tell(struct api *api, struct session_call *call);
void api_resolve(struct api *api, struct session_call *call);
void api_locate(struct api *api, struct session_call *call);
/* Of that, the search of one shard, in its own ordinals and epochs. */
void api_locate_in_shard(struct api *api, struct session_call *call);
void api_read_link(struct api *api, struct session_call *call);
void api_check_producer(struct api *api, struct session_call *call);
void api_delete_records(struct api *api, struct session_call *call);
void api_producer_mark(struct api *api, struct session_call *call);
void api_shard_status(struct api *api, struct session_call *call);

void api_subscribe(struct api *api, struct session_call *call);
void api_subscribe_credit(struct api *api, struct session_call *call);
void api_end_subscriptions(struct api *api);

void api_refuse_queued(struct api *api);
void api_free_reads(struct api *api);
void api_close_partitions(struct api *api);

/* When a call that waits for records was last authorized. */
struct api_grant {
    uint64_t at_ms, rights_changes;
};
struct api_grant api_grant_now(const struct api *api);
/* Whether the call may still get records. It is decided again if permissions have changed, or after a
 * second, because conditions may depend on the time. */
bool api_grant_holds(const struct api *api, struct api_grant *grant,
                     const struct session_call *call, uint64_t shard);
/* With BUSY: the client's next attempt gets the denial with its reason. */
#define API_GRANT_ENDED "the caller's permissions have changed: read again"
