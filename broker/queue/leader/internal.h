/* What the parts of this folder offer one another. Private.
 *
 *     ledgers.c      the ledgers that have a replica here; turns and ticks
 *     leadership.c   one leadership: its core, what that is told, and when it ends
 *     load.c         from the last snapshot to the end of the log
 *     survey.c       a load of the whole log, which counts or gives up its damage
 *     calls.c        calls of fronts and of other parts
 *     outbox.c       records become batches of the shard
 *     read.c         records by offset: from the cache, the tail ring, segments or the archive
 *     requests.c     calls to other parts and to the shards of streams
 *     streams.c      reading the streams that queues are over
 *     cursors.c      which of their shards a part reads
 *     orders.c       what follows from rows
 *     report.c       what the active controller is told
 *     gauges.c       the backlog of each queue, for the history of metrics
 *     metrics.c
 *
 * The core must not be called from its hooks, and a reply to a local caller can cause the next call
 * at once. So hooks only queue replies and requests, and ledgers_turn() sends them. */
#pragma once

#include "base/heap.h"
#include "base/idmap.h"
#include "broker/queue/core/salvage.h"
#include "broker/queue/leader/cache.h"
#include "broker/queue/leader/ledgers.h"
#include "broker/stream/shard/archive.h"
#include "proto/codec/codec.h"

enum {
    LEDGERS_TICK_MS = 1000,
    LEDGERS_RETRY_MS = 5,    /* for what ends without an event: a full journal, a missing key */
    READ_FAILURE_MS = 500,   /* a read that failed is not tried again for so long */
    FETCHES_MAX = 16,        /* reads from the segments of one ledger at a time */
    ARCHIVE_FETCHES_MAX = 8, /* and from its archive, which may be slow for long */
    PART_LOADS = 16,         /* the busiest parts of a ledger, whose load is reported */
};

/* The batch that ends a snapshot is this producer's. Its token is the offset at which the snapshot
 * begins and this id again, both little-endian. Part of the format `ledger`. */
#define SNAPSHOT_PRODUCER (PRODUCER_NAMED | UINT64_C(0x4c45444745520001))

struct ledgers {
    struct ledgers_options options;
    bool closing;
    bool is_blocked;      /* an outbox has met BUSY since ledgers_resume() */
    struct list hosts;    /* ledger_host.node */
    struct list due;      /* ledger_host.due: something has happened */
    struct list replies;  /* served_call.node */
    struct list requests; /* outgoing_call.node: not started yet */
    struct list spare_calls;
    uint32_t spare_count;
    size_t waiting_bytes; /* of calls that no core has yet */
    uint32_t stream_reads, archive_reads, stream_polls, gap_lists; /* under way */
    uint64_t source_count;                                         /* streams.h */
    uint64_t memory_bytes;       /* of all cores at the last tick */
    uint64_t memory_share_bytes; /* if that is too much: what each part may have */
    struct cache cache;
    struct coder coder;
    struct net_timer tick;
    struct catalog_listener listener;
    struct session_request report;
    bool is_reporting;
    uint64_t reported_ms;
    struct {
        char next[LEDGER_TEXT_MAX + 1]; /* the queue at which the pass goes on; "": it has ended */
        bool wants_pass;                /* over the catalog, for queues that have no gauge yet */
        uint64_t jumps;                 /* of the history, at the last tick */
        struct idmap by_queue;
        struct heap due;
    } gauges;
};

/* A ledger that has a replica here. */
struct ledger_host {
    struct list node, due, running;
    struct ledgers *set;
    uint64_t id;
    struct shard *shard; /* NULL: it is gone, and the next turn frees this */
    struct shard_observer observer;
    struct net_timer timer;
    struct leadership *leadership;
    struct survey *survey;
    struct error failure; /* why it is not served although we lead; OK: there is no such reason */
    uint64_t retry_ms;    /* no load begins earlier */
    uint64_t load_us, load_bytes; /* of the last load */
    uint64_t carried_bytes;       /* in earlier leaderships */
};

struct outbox {
    struct outgoing_batch *open;
    struct list sealed;  /* outgoing_batch.node: the shard has not taken them yet ... */
    enum status blocked; /* ... for this reason */
    struct buf spare;
    uint64_t end;         /* the offset of the next record */
    size_t pending_bytes; /* sealed and not committed */
};

struct fetch {
    struct log_read read;
    bool is_busy;
    uint64_t span;      /* offsets that it is expected to bring */
    uint64_t number;    /* rises with each read that starts */
    uint64_t failed_ms; /* when it ended with read.status; 0: it has not failed */
};

/* Lives on after its end until all that refers to it has come back. */
struct leadership {
    struct ledgers *set;
    struct ledger_host *host; /* NULL: it has ended */
    struct shard *shard;      /* NULL: it has ended, or ends in the next turn */
    uint32_t epoch, references;
    struct error failure; /* why it ends, unless another broker leads */
    struct ledger *core;
    bool is_loaded;
    struct survey *survey; /* that it reads for; it is not the host's leadership then */

    struct {
        struct log_read read;
        bool is_reading, has_rolled;
        bool goes_back; /* the log alone has no complete snapshot, so it begins in the archive */
        uint64_t next, began_us, bytes;
        struct salvage *salvage;
        uint64_t salvaged_end; /* after the snapshot of that */
    } load;

    struct list waiting, served; /* served_call.node: before and after the core has got them */
    struct list requests;        /* outgoing_call.node: under way */
    struct outbox outbox;
    uint64_t commit; /* that the core knows */

    struct cache_log cached;
    struct fetch fetches[FETCHES_MAX + ARCHIVE_FETCHES_MAX];
    struct error archive_failure; /* of the last read from the archive that has failed */
    uint64_t archive_paused_ms;   /* until then, such reads fail at once */
    uint64_t fetch_count;
    uint64_t damaged_offset, damaged_ms; /* of the last read that was not repaired; 0: none */
    bool retries_read;                   /* the core waits for a read that could not start */

    struct api_tip tip;
    uint64_t round_wanted, round_asked, confirm_ms;
    bool is_confirming;

    struct ledger_replicas replicas;
    struct ledger_conditions conditions;
    bool is_archived;       /* as of the conditions */
    uint64_t conditions_ms; /* when they are worked out again */

    struct stream_part *stream_parts; /* cursors.c: by rising id */
    size_t stream_part_count, stream_part_capacity;

    /* report.c */
    struct part_load {
        uint64_t part, us;
    } loads[PART_LOADS];
    struct drained_part *drained; /* by rising id */
    size_t drained_count, drained_capacity;
    uint64_t dropped_end;   /* behind the newest record that drops a part */
    uint64_t dormant_floor; /* as in struct ledger_stats */
    uint64_t held_ms; /* since when a low disk has waited for the archive because of that; or 0 */
    bool gives_up_dormant; /* it has waited for too long */
    uint64_t ticks_until_scan, ticks_until_lanes, ticks_until_sizes;
    uint64_t watched_parts; /* after the last scan */
};

static inline uint64_t ledgers_now_ms(const struct ledgers *set)
{
    return net_now_ms(set->options.loop);
}

static inline uint64_t ledgers_cluster_ms(const struct ledgers *set)
{
    return set->options.cluster_ms(set->options.context);
}

/* Whether its core takes inputs. NULL is fine. */
static inline bool leadership_serves(const struct leadership *l)
{
    return l != NULL && l->shard != NULL && l->is_loaded;
}

/* ---- ledgers.c ---- */

/* NULL: no ledger of this id has a replica here. */
struct ledger_host *host_find(struct ledgers *set, uint64_t id);
/* NULL unless it is served here. */
struct leadership *ledgers_serving(struct ledgers *set, uint64_t id);
/* Ends and begins leaderships as the shard says. Not from a hook of the core. */
void host_follow(struct ledger_host *host);
/* Has it run in this turn of the loop. NULL is fine. */
void host_wake(struct ledger_host *host);

/* ---- gauges.c ---- */

void gauges_tick(struct ledgers *set);
/* The queue's counts may have changed. */
void gauges_on_activity(struct ledgers *set, uint64_t queue);
/* The row is new, changed or gone. */
void gauges_on_row(struct ledgers *set, const Weir__QueueRow *row);
/* Another ledger is served here. */
void gauges_rescan(struct ledgers *set);
/* Has the idle queues of a ledger sampled again; 0: of all. */
void gauges_wake(struct ledgers *set, uint64_t ledger);
void gauges_release(struct ledgers *set);

/* ---- leadership.c ---- */

/* NULL when out of memory. */
struct leadership *leadership_begin(struct ledger_host *host);
NODISCARD enum status leadership_new_core(struct leadership *l, uint64_t from);
/* Returns after how many milliseconds to call it again. */
uint64_t leadership_run(struct leadership *l);
void leadership_update_conditions(struct leadership *l);
/* It does nothing more, and ends in the next turn. The first reason counts. */
void leadership_fail(struct leadership *l, enum status status, const char *text);
void leadership_end(struct leadership *l);
void leadership_unref(struct leadership *l);

/* ---- load.c ---- */

/* As leadership_run(). */
uint64_t load_run(struct leadership *l);

/* ---- survey.c ---- */

/* With each reply of the controller. NULL: none is wanted. */
void survey_order(struct ledger_host *host, const Weir__QueueLoadsReply__Order *order);
/* As leadership_run(). */
uint64_t survey_run(struct ledger_host *host);
/* NULL until it is done. */
Weir__LedgerSurvey *survey_result(const struct ledger_host *host);
/* No leadership may begin meanwhile. */
bool survey_is_salvaging(const struct ledger_host *host);
void survey_on_deposed(struct ledger_host *host);
void survey_end(struct ledger_host *host);
/* From the load. After OK, one that salvages is the host's leadership. BUSY, NO_MEMORY. */
void survey_on_damage(struct leadership *l, uint64_t offset);
NODISCARD enum status survey_on_end(struct leadership *l);

/* ---- calls.c ---- */

void calls_on_reply(void *context, struct ledger_call *call, enum status status,
                    ProtobufCMessage *reply, const char *reason);
/* EXPIRED: that part is gone. UNAVAILABLE: our rows are older than the caller's. INVALID. */
NODISCARD enum status calls_check_target(const struct ledgers *set,
                                         const Weir__QueueTarget *target);
/* Gives the core those that need not wait any longer. */
void calls_admit(struct leadership *l);
void calls_expire(struct leadership *l);
void calls_fail(struct leadership *l, enum status status, const char *text);
void calls_send_replies(struct ledgers *set);
void calls_free_spares(struct ledgers *set);

/* ---- outbox.c ---- */

void outbox_append(void *context, struct bytes record);
void outbox_begin_call(void *context, const uint8_t *token, uint32_t count);
void outbox_end_snapshot(void *context, uint64_t begin);
/* Gives the shard what has gathered, as far as it takes it. */
void outbox_flush(struct leadership *l);
void outbox_release(struct outbox *outbox);

/* ---- read.c ---- */

enum status read_record(void *context, uint64_t offset, struct bytes *out, uint64_t *next);
bool read_is_hole(const struct shard *shard, uint64_t offset);
/* As store_read(), but from the archive below the log start (A53). Then `done` may run at once, and
 * with the statuses of api_read_archived(). */
NODISCARD enum status read_start(struct leadership *l, struct log_read *read);
/* Whether it has lately needed a record that is still damaged. */
bool read_meets_damage(const struct leadership *l);
/* The stored batch that holds `offset`, if it is in memory; valid until the next append. */
bool read_from_memory(struct shard *shard, uint64_t offset, struct bytes *out);
/* Takes the first batch off *batches, and decrypts and decompresses its records. They are valid until
 * the next call or append. CORRUPT, KEY_..., UNSUPPORTED, NO_MEMORY. */
NODISCARD enum status read_open_batch(struct ledgers *set, struct bytes *batches,
                                      struct batch_header *out_header, struct bytes *out_records);
/* Adds the batches that a read at `offset` has brought. Errors as above. */
NODISCARD enum status read_into_cache(struct ledgers *set, struct cache_log *log, uint64_t offset,
                                      struct bytes batches);

/* ---- requests.c ---- */

struct outgoing_call {
    struct routed_call call;
    struct list node;
    struct leadership *leadership;
    struct arena arena;
    const ProtobufCMessage *message;
    /* From the loop, and only while the leadership serves. */
    void (*on_reply)(struct outgoing_call *call, const struct leader_reply *reply);
    void *owner;
    uint64_t subject, cookie; /* the owner's */
    uint32_t *counter;
};

/* Copies the message. The caller sets `on_reply`; the call starts later in this turn. NULL: out of
 * memory, and the leadership has failed. */
struct outgoing_call *requests_add(struct leadership *l, uint64_t shard, enum rpc_method method,
                                   const ProtobufCMessage *message);
/* Raises a counter of the set for as long as the call lives. */
void requests_count_in(struct outgoing_call *call, uint32_t *counter);
/* The message of a reply, in the call's arena; NULL with *out_status if there is none. */
void *requests_unpack(struct outgoing_call *call, const struct leader_reply *reply,
                      const ProtobufCMessageDescriptor *descriptor, enum status *out_status);
void requests_ask_part(void *context, const struct ledger_request *request);
void requests_start(struct ledgers *set);
/* Moves long polls on to new leaders. */
void requests_check(struct leadership *l);
void requests_cancel(struct leadership *l);

/* ---- streams.c ---- */

enum status streams_read(void *context, const struct ledger_position *position,
                         struct ledger_stream_record *out);
struct ledger_backlog streams_backlog(void *context, const struct ledger_position *position);
uint64_t streams_retention_ms(void *context, uint32_t stream);

/* ---- cursors.c: of parts of queues over streams ---- */

/* Gives the part a cursor in each of its shards, if it has any. False: they are not known yet. */
bool cursors_ensure(struct leadership *l, const struct catalog_part *part);
/* Whether they have been asked for their sizes since then (net_clock_us()); if not, they are. */
bool cursors_are_measured(struct leadership *l, const struct catalog_part *part, uint64_t since_us);
/* Whether it is a queue over a compacted topic, whose passes wait for it. */
bool cursors_are_awaited(const struct leadership *l, const Weir__QueueRow *row);
/* Of such a queue: sets the lane's `shards` and `cursors`, in `arena`. `next_shard` is the part's. */
void cursors_report(const struct leadership *l, const struct catalog_part *listed,
                    uint32_t next_shard, struct arena *arena, Weir__QueueLane *lane);
/* That one of the part's shards was rolled back or, with a backlog, why it cannot be read; in `arena`.
 * NULL: none fails, or out of memory. */
char *cursors_error(const struct leadership *l, uint64_t part, bool has_backlog,
                    struct arena *arena);
void cursors_tick(struct leadership *l);
void cursors_release(struct leadership *l);

/* ---- orders.c ---- */

void orders_on_change(struct catalog_listener *listener, const Weir__QueueRow *before,
                      const Weir__QueueRow *after);
/* The task that the row wants this part to work on, or to cancel; NULL: none. */
const Weir__QueueTask *orders_task_of(const struct catalog_part *part);
/* After a load and at each tick; `ledger` 0: for all. */
void orders_apply(struct ledgers *set, uint64_t ledger);

/* ---- report.c ---- */

void report_note_call(struct leadership *l, uint64_t part, size_t messages, size_t bytes);
void report_send(struct ledgers *set);
/* teams.c: fills in out->teams. It looks at every part, if there are teams. */
void teams_report(const struct leadership *l, struct arena *arena, Weir__QueueLoads__Ledger *out);

/* lanes.c: adds them to every few reports on a ledger with so many parts. */
void lanes_report(struct leadership *l, uint64_t parts, struct arena *arena,
                  Weir__QueueLoads__Ledger *message);
/* Until when the part needs no lane if nobody uses it. 0: it may need one now. */
uint64_t lanes_idle_until(struct leadership *l, const struct ledger_part *part);
