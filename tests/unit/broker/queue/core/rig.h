/* One ledger over a log in memory, with rows, a stream and a clock. Requests to other parts come
 * back to the same ledger. Also used by the fuzz target and the benchmark. */
#pragma once

#include "broker/queue/core/queue.h"

enum {
    RIG_QUEUES = 5,
    RIG_LAYOUTS = 4,
    RIG_PARTS = 4, /* of a layout */
    RIG_SHARDS = 4,
    SECOND = 1000,
    MINUTE = 60 * SECOND,
    HOUR = 60 * MINUTE,
    /* The first parts of the queues that every rig has: queue * 100 + layout * 10 + index. */
    JOBS = 100,
    DEAD_JOBS = 200,
    ORDERS = 300, /* FIFO */
    DEAD_ORDERS = 400,
    CLICKS = 500, /* over the stream */
};
#define RIG_START_MS ((uint64_t)1700000000000)

struct rig_record {
    uint8_t *data; /* NULL: trimmed, or the start of an epoch */
    size_t size;
    uint64_t bytes_before;
    uint64_t cached; /* in this round of reads */
};

struct rig_queue {
    Weir__QueueRow row;
    Weir__QueueSettings settings;
    Weir__QueueLayout layouts[RIG_LAYOUTS], *layout_list[RIG_LAYOUTS];
    Weir__QueuePart parts[RIG_LAYOUTS][RIG_PARTS], *part_lists[RIG_LAYOUTS][RIG_PARTS];
    bool is_deleted;
};

struct rig_call {
    struct ledger_call call;
    bool is_done;
    enum status status;
    union {
        ProtobufCMessage *any;
        Weir__QueueSendReply *send;
        Weir__QueueReceiveReply *receive;
        Weir__QueueSettleReply *settle;
        Weir__QueueWaitReply *wait;
        Weir__QueueLookReply *look;
    };
};

extern struct rig {
    struct ledger *ledger;
    struct ledger_options options;
    struct ledger_conditions conditions;
    struct arena arena; /* of calls; see rig_forget() */
    uint64_t now_ms, deadline_ms;
    struct rig_queue queues[RIG_QUEUES];
    struct {
        uint64_t start, end;
        bool has_ended;
    } shards[RIG_SHARDS]; /* a record's data is "SHARD.OFFSET" */

    struct rig_record *log; /* from `base` on */
    size_t log_capacity;
    uint64_t base, start, commit, end, bytes;
    uint64_t segment_records;
    uint64_t snapshot_begin, snapshot_end;
    uint64_t token_offset; /* of the last batch with a token */
    uint32_t token_count;
    uint64_t round, read_round, evicted_round, missed_bytes, checked_end, attempts;
    bool has_missed, is_appending;
    struct list requests;

    /* What a test may switch on. */
    bool holds_commits, holds_confirmations, holds_requests, loses_replies;
    bool is_cold;          /* a record must be fetched anew after each call */
    bool checks_loads;     /* after every rig_run(), a load must give the leader's state */
    bool may_fail;         /* the ledger may stop, or ask for what was trimmed */
    bool discards_log;     /* nothing is stored, so nothing may be read */
    uint64_t silent_queue; /* requests to it are held */
    uint64_t damaged;      /* an offset that cannot be read */
} rig;

/* Options with which a few messages reach every path. */
struct ledger_options rig_tiny_options(void);
/* A new ledger; an earlier one is closed. */
void rig_open(struct ledger_options options);
void rig_close(void);
/* For TEST_IN: tiny options, and loads are checked. */
int rig_setup(void **state);
int rig_teardown(void **state);
#define RIG_TEST(name) TEST_IN(rig_setup, rig_teardown, name)

struct rig_queue *rig_queue(uint64_t part);
/* Gives the part's queue a new layout, and returns its first part. */
uint64_t rig_add_layout(uint64_t part, size_t parts);
void rig_append(struct bytes record);
/* Replaces the log: a byte with the offset at which it starts, then each record after its size in
 * two bytes. Returns what the load says. */
enum status rig_restore(struct bytes file);
/* A ledger that has loaded the records from `from` up to `end`, and has perhaps failed. */
struct ledger *rig_load(uint64_t from, uint64_t end);
/* A load from there must give the state of the leader. */
void rig_check_load(uint64_t from);
/* A new leader loads the log, of which what is below `end` has survived. */
enum status rig_fail_over(uint64_t end);
/* Turns, commits, reads and delivers until nothing more happens at this time. */
void rig_run(void);
/* Lets time pass, with a turn only if the ledger has asked for one by then. */
void rig_pass(uint64_t ms);
/* Frees all calls, which must be done. */
void rig_forget(void);

/* An empty request in the arena, addressed to the part. */
void *rig_request(const ProtobufCMessageDescriptor *type, uint64_t part);
/* Starts a call and runs the rig. A retry has the token of the last batch with one. */
struct rig_call *rig_call(enum ledger_method method, void *request, bool is_retry);

/* ---- client.c: calls by the bodies of their messages, which are words ---- */

struct with {
    uint64_t part;
    const char *words; /* bodies, with spaces between them */
    const char *group; /* NULL: none; in a FIFO queue the first letter of each body */
    const char *id;    /* for deduplication; NULL: each body */
    uint64_t delay_ms, since_ms, until_ms;
    uint32_t max; /* 0: 10 */
    uint32_t max_bytes;
    int64_t visibility_ms; /* 0: 30 seconds; AT_ONCE: 0 */
    uint64_t attempt;      /* 0: a new one */
    Weir__QueueMessage__State state;
    bool dead, is_retry, may_yield, is_tentative, confirms;
};
enum { AT_ONCE = -1 };

struct rig_call *rig_send(struct with with);
struct rig_call *rig_receive(struct with with);
struct rig_call *rig_settle(Weir__QueueSettle__Action action, Weir__QueueMessage *const *messages,
                            size_t count, struct with with);
struct rig_call *rig_wait(struct with with);
struct rig_call *rig_purge(struct with with);
Weir__QueueCounts *rig_counts(uint64_t part);
/* NULL: it is not there. */
Weir__QueueMessage *rig_show(uint64_t part, uint32_t shard, uint64_t id);
/* These return bodies with spaces between them. The second follows the cursors to the end, and the
 * third receives and deletes until nothing comes. */
const char *rig_bodies(const struct rig_call *receive);
const char *rig_list(Weir__QueueLook__What what, struct with with);
const char *rig_drain(uint64_t part);
/* "VISIBLE IN_FLIGHT DELAYED DEAD". */
const char *rig_count_text(uint64_t part);
struct ledger_part rig_part(uint64_t part);
struct ledger_stats rig_stats(void);

#define WITH(...)    ((struct with){.part = __VA_ARGS__})
#define SEND(...)    rig_send(WITH(__VA_ARGS__))
#define RECEIVE(...) rig_receive(WITH(__VA_ARGS__))
#define WAIT(...)    rig_wait(WITH(__VA_ARGS__))
#define PEEK(...)    rig_list(WEIR__QUEUE_LOOK__WHAT__PEEK, WITH(__VA_ARGS__))
#define HISTORY(...) rig_list(WEIR__QUEUE_LOOK__WHAT__HISTORY, WITH(__VA_ARGS__))
/* Of message `index` of a receive: the call, and the status of its entry. */
#define SETTLE_CALL(action, from, index, ...)                                              \
    rig_settle(WEIR__QUEUE_SETTLE__ACTION__##action, &(from)->receive->messages[index], 1, \
               WITH(__VA_ARGS__))
#define SETTLE(...) (SETTLE_CALL(__VA_ARGS__)->settle->statuses[0])

#define assert_receives(bodies, ...) assert_string_equal(rig_bodies(RECEIVE(__VA_ARGS__)), bodies)
#define assert_settles(status, ...)  assert_int_equal(SETTLE(__VA_ARGS__), STATUS_##status)
#define assert_counts(part, text)    assert_string_equal(rig_count_text(part), text)

/* ---- scene.c ---- */

/* Messages pass through DEAD_JOBS, three in each second. */
void rig_churn(int rounds);
/* Writes every kind of record but CARRY, and leaves a state with every kind of snapshot entry. */
void rig_play_scene(void);
/* Restores a log and makes calls of every kind, whatever they reply. Returns why the ledger has
 * failed, if it has. */
enum status rig_serve_stored(struct bytes file);
