/* Queues in the simulated world: each shard is a ledger, and its leader runs broker/queue/core.
 *
 *     workload.c   a seed's start and end, timers, coverage
 *     rows.c       the queues, their layouts and redrives, and the stream under one of them
 *     clients.c    producers, consumers and an operator, with the front's rules (M13, M15)
 *     calls.c      requests and replies: lost, late, doubled, sent to deposed leaders
 *     leader.c     a leadership: what broker/queue/leader does around the core
 *     storage.c    its records: appends, reads, trims, loads
 *     reference.c  a plain list of messages, against which each committed record is checked
 *     replies.c    each reply is checked against what is committed when it is given
 *
 * Nearly all memory lives until the seed ends, so timers and requests hold plain pointers. */
#pragma once

#include <inttypes.h>

#include "base/minmax.h"
#include "broker/queue/core/mutant.h"
#include "broker/queue/core/queue.h"
#include "tests/sim/world.h"

/* Ids. A dead-letter queue follows its source. */
enum { STANDARD = 1, STANDARD_DEAD, FIFO, FIFO_DEAD, OVER_STREAM, QUEUES = OVER_STREAM };

enum {
    LAYOUT_CHANGES_MAX = 5,
    PARTS_MAX = QUEUES + 2 * LAYOUT_CHANGES_MAX,
    STREAM_SHARDS = 3,
    CALL_ENTRIES_MAX = 4,
};

/* What must happen for the checks to mean something. */
#define COVERAGE(X)        \
    X(SENT)                \
    X(DUPLICATE)           \
    X(DEDUPLICATION_ENDED) \
    X(SEALED)              \
    X(RECEIVED)            \
    X(DELETED)             \
    X(EXPIRED)             \
    X(PURGED)              \
    X(DEAD_LETTER)         \
    X(REDRIVEN)            \
    X(REDIRECTED)          \
    X(NOISY_GROUP)         \
    X(RESTORED)            \
    X(PAGE)                \
    X(RUN)                 \
    X(CARRY)               \
    X(TRIM)                \
    X(COUNTED)             \
    X(LOAD)                \
    X(LOAD_COMPARED)       \
    X(CALL_TO_DEPOSED)

enum coverage {
#define X(name) COVERED_##name,
    COVERAGE(X)
#undef X
        COVERAGE_COUNT
};

struct sim;

/* A message in one part, according to the committed records. */
struct copy {
    struct sim_part *part;
    struct copy *older; /* in its queue */
    uint64_t id, body, group;
    uint64_t born_ms, due_ms, received_ms, until_ms;
    uint64_t receipt, attempt;
    uint64_t transfer, transfer_to; /* its number and target part; 0: it is not leaving */
    uint64_t
        moved_at; /* the offset at which it last became a built-in dead letter, or was restored */
    uint64_t stored_at, gone_at; /* in sim.changes; 0: it is not gone */
    uint32_t receives;
    bool was_due, was_received, was_transferred, has_arrived, is_dead, awaits_confirmation;
    bool may_be_gone; /* an EXPIRE covers it, but leaves pages that also have newer messages */
};

struct sim_part {
    Weir__QueueTarget target;
    struct ledger_redrive redrive; /* the latest order */
    bool is_closed;
    uint64_t purged_at; /* in sim.changes */
};

/* One call, over all its attempts. */
struct request {
    enum ledger_method method;
    const ProtobufCMessage *message;
    Weir__QueueTarget target;
    uint64_t token; /* 0: none */
    uint32_t from;  /* an endpoint. Clients retry until they succeed; brokers try once */
    /* Optional. `reply` is NULL if a broker's attempt has failed. */
    void (*on_reply)(struct sim *sim, void *context, const ProtobufCMessage *reply);
    void *context;

    uint64_t started_at, started_ms; /* the first is in sim.changes */
    uint32_t epoch;                  /* of the leader that took the last attempt */
    bool has_failed, is_done, has_purged;
};

struct sim_record {
    struct bytes data;
    struct sim_record *next; /* in its batch */
    uint64_t clock_ms;       /* the highest time that its leader had seen */
    struct request *cause;   /* NULL: it was written in a turn */
    uint64_t token;
    uint32_t token_records;
    uint64_t snapshot_begin; /* of an END; else 0 */
    uint64_t digest;         /* of its leader's state after it; 0: not taken */
};

/* An offset of a leader's log. */
struct slot {
    struct sim_record *record; /* NULL: an EPOCH_START */
    uint64_t bytes_before;
    uint64_t cached_us; /* from when it is in memory; UINT64_MAX: nobody has asked */
    bool starts_batch;
};

/* A ledger at one broker. */
struct leader {
    struct sim *sim;
    struct broker *broker;
    uint32_t shard, epoch; /* epoch 0: it does not lead */
    struct ledger *core;
    struct ledger_conditions conditions;
    uint64_t boot, commit, wake_us, clock_ms;
    uint64_t round_wanted, round_asked, round_confirmed, first_tip, confirm_us;

    struct slot *slots;
    uint32_t end, capacity;
    uint64_t log_start, proposed, trim_to, bytes;
    struct sim_record next; /* what is known of the next record */
};

struct sim {
    struct world *w;
    struct arena arena;
    uint64_t unique; /* the last body, token or attempt id */

    /* Drawn for the seed. */
    uint32_t call_faults, cache_misses; /* per 1,000 */
    uint32_t deduplication_ms;
    uint64_t keep_ms, skew_ms[BROKERS_MAX + 1];

    Weir__QueueRow *rows[LAYOUT_CHANGES_MAX + 1][QUEUES + 1]; /* by version and id */
    uint32_t version, known_version[BROKERS_MAX + 1];
    struct sim_part parts[PARTS_MAX + 1]; /* by id */
    uint32_t part_count;
    uint64_t stream_end[STREAM_SHARDS];
    bool stream_has_split; /* shard 0 has ended, and the others exist */

    struct leader leaders[BROKERS_MAX + 1][SHARDS_MAX];
    struct sim_record **batches; /* the first record of each, by the batch's id */
    uint32_t batches_capacity;
    uint32_t pending;   /* clients' calls other than receives and waits */
    uint64_t latest_ms; /* the highest time that any leader has seen */

    struct copy *newest[QUEUES + 1];
    uint64_t changes;                    /* counts committed records of all ledgers */
    struct ledger *replayed[SHARDS_MAX]; /* has loaded every committed record from offset 0 on */
    uint64_t snapshot_begin[SHARDS_MAX]; /* of the last committed one */
};

#define REQUIRE(sim, condition, ...) ((condition) ? (void)0 : violated((sim)->w, __VA_ARGS__))

/* True time. No broker's clock is behind it. */
static inline uint64_t true_ms(const struct sim *sim)
{
    return UINT64_C(1800000000000) + now_ms(sim->w);
}

static inline const Weir__QueueRow *newest_row(const struct sim *sim, uint64_t queue)
{
    return sim->rows[sim->version][queue];
}

static inline bool is_fifo_queue(uint64_t queue)
{
    return queue == FIFO || queue == FIFO_DEAD;
}

/* workload.c */
void *sim_take(struct sim *sim, size_t size); /* zeroed */
/* `endpoint`: where it happens, which matters if that is a paused broker. */
void sim_after(struct sim *sim, uint64_t delay_us, uint32_t endpoint,
               void (*on_timer)(struct sim *sim, void *context), void *context);
/* A chance that is 0 once the faults have ended. */
bool sim_fault(struct sim *sim, uint32_t per_1000);
void cover(enum coverage what, bool has_happened);

/* rows.c */
void rows_start(struct sim *sim);
void rows_set_hooks(struct ledger_hooks *hooks);
/* Gives a serving leader the orders that follow from the rows. */
void rows_apply(struct leader *l);

/* clients.c */
void clients_start(struct sim *sim);
void consumers_start(struct sim *sim, const struct sim_part *part);

/* calls.c */
void request_start(struct sim *sim, struct request *request);
void calls_set_hooks(struct ledger_hooks *hooks);

/* leader.c */
/* Follows the replica's role. True: the core may be given inputs, and a turn will follow. */
bool leader_enter(struct leader *l);
uint64_t leader_now_ms(struct leader *l);
void leader_on_step(struct world *w, struct broker *b, uint32_t shard);
void leader_on_tip(struct world *w, struct broker *b, uint32_t shard, uint64_t number);
bool leader_log_is_short(struct leader *l);

/* storage.c */
void storage_set_hooks(struct ledger_hooks *hooks);
/* Fills the slots from the replica's log; returns where the last complete snapshot begins. */
uint64_t storage_open(struct leader *l);
struct ledger *storage_load(struct sim *sim, const struct log *log, uint64_t from,
                            const struct ledger_options *options, const struct ledger_hooks *hooks);
void storage_find_token(const struct leader *l, uint64_t token, struct ledger_call *call);
/* Hands the replica what the core has appended or wants trimmed, as far as it takes it. */
void storage_flush(struct leader *l);
void storage_on_commit(struct world *w, uint32_t shard, const struct batch *batch);

/* reference.c */
struct copy *reference_add(struct sim *sim, struct copy copy);
struct copy *reference_find(const struct sim *sim, const struct sim_part *part, uint64_t id);
void reference_apply(struct sim *sim, uint64_t offset, const struct sim_record *record);

static inline bool is_stored(const struct copy *copy)
{
    return copy->gone_at == 0 && !copy->may_be_gone;
}

/* replies.c */
void check_reply(struct sim *sim, const struct request *request, const ProtobufCMessage *reply);
