/* What the files of the front share. */
#pragma once

#include <pthread.h>

#include "base/idmap.h"
#include "base/rng.h"
#include "broker/queue/router/front.h"
#include "broker/queue/router/pacer.h"

enum { TOKEN_BYTES = 16 };

struct front {
    struct front_options options;
    struct net_loop *loop;
    pthread_t home;
    struct rng rng;
    struct list sleepers;   /* front_job.node: those that wait for a newer row */
    struct list active;     /* active_queue.node */
    struct list part_waits; /* part_wait.node */
    struct idmap by_id;     /* active_queue.by_id */
    struct net_timer sweep; /* forgets queues that are no longer used */
    uint32_t polls, waits;  /* long polls of clients; LEDGER_WAIT calls */
    uint64_t receives;      /* LEDGER_RECEIVE calls so far */
    bool draining, closing;
};

/* Where a part is. Copied from its row, which may change at any call. */
struct part_address {
    uint64_t id, ledger;
    uint32_t layout;
};

static inline struct part_address part_of_layout(const Weir__QueueLayout *layout, size_t index)
{
    return (struct part_address){.id = layout->parts[index]->id,
                                 .ledger = layout->parts[index]->ledger,
                                 .layout = layout->number};
}

static inline const Weir__QueueRow *front_row(const struct front *front, uint64_t queue)
{
    return front->options.find_row(front->options.context, queue);
}

/* ---- job.c: a client's call proceeds in rounds of calls to parts ---- */

/* `row` is borrowed until the step runs, sleeps or ends the job, which is the last thing it does. */
typedef void job_step(struct front_job *job, const Weir__QueueRow *row);

/* The first member of each method's own state, in the call's arena. */
struct front_job {
    struct front *front;
    struct front_call *call;
    uint64_t deadline_ms;
    bool is_cancelled;
    struct list round;                     /* part_call.node */
    void (*on_end)(struct front_job *job); /* may be NULL */
    struct list node;                      /* while it sleeps or polls */
    struct net_timer timer;

    uint32_t pending;
    job_step *next;
};

struct part_call {
    struct list node;
    struct part_address part;
    union {
        ProtobufCMessage base;
        Weir__QueueSend send;
        Weir__QueueReceive receive;
        Weir__QueueSettle settle;
        Weir__QueueLook look;
        Weir__QueueOrder order;
    } request;
    Weir__QueueTarget target; /* for the request */
    uint32_t *entries;        /* of a send or settle: where each is in the client's request */

    /* After its round: the method's reply, or NULL and the error. EXPIRED: the part is gone. */
    void *reply;
    struct error error;

    struct front_job *job;
    enum rpc_method method;
    struct routed_call routed;
};

/* A zeroed job of `size` bytes. NULL: the call has failed for lack of memory. */
void *job_new(struct front *front, struct front_call *call, size_t size);
/* Zeroed. After a NULL, job_run() and job_reply() fail the job. */
void *job_take(struct front_job *job, size_t size);

/* The call to this part in the round that is being built, or NULL. */
struct part_call *job_find_call(struct front_job *job, uint64_t part);
/* Adds one, whose request the caller fills in. NULL as job_take(). */
struct part_call *job_add_call(struct front_job *job, const Weir__QueueRow *row,
                               struct part_address part, enum rpc_method method);
/* Starts the round. `next` comes when all its calls have ended, unless the queue is gone then. It
 * takes them with job_pop_call(), in the order in which they were added. */
void job_run(struct front_job *job, job_step *next);
struct part_call *job_pop_call(struct front_job *job);
/* Another broker knows a newer row than ours: `next` comes a little later, or the job fails. */
void job_sleep(struct front_job *job, job_step *next);

void job_reply(struct front_job *job, ProtobufCMessage *reply);
void job_fail(struct front_job *job, enum status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void job_fail_no_queue(struct front_job *job);

/* Keeps the client's token, or makes one. False: the job has failed. */
NODISCARD bool job_ensure_token(struct front_job *job, ProtobufCBinaryData *token);
/* All parts, those of the oldest layout first, each layout's rotated by `turn`. Returns how many. */
size_t job_list_parts(struct front_job *job, const Weir__QueueRow *row, uint64_t turn,
                      struct part_address **out);
/* Gives a message from a part its id and sequence number. */
void job_name_message(struct front_job *job, const Weir__QueueRow *row, struct part_address part,
                      Weir__QueueMessage *message);
/* The broker that leads a ledger, or 0. */
uint32_t front_leader(const struct front *front, uint64_t ledger);
/* The same for a queue whose sends all go to one part. */
uint32_t front_best_broker(const struct front *front, const Weir__QueueRow *row);

/* ---- permission.c: who gets messages ---- */

enum { PERMISSION_KEYS_MAX = 16 };

struct permission {
    struct front_job *job;
    uint64_t decided_ms;
    Weir__QueueKeys keys;
    char *labels[PERMISSION_KEYS_MAX];
};

/* Returns the keys for requests to parts, which the next two functions keep current; or NULL. */
Weir__QueueKeys *permission_init(struct permission *p, struct front_job *job);
/* Decides the request again if it has waited. Keys that are no longer allowed are removed; that is an
 * error only if the job `has_messages` already. */
NODISCARD enum status permission_renew(struct permission *p, const Weir__QueueRow *row,
                                       bool has_messages, struct error *error);
/* Decides a reply's needed_key, and borrows it. OK: ask the part again. */
NODISCARD enum status permission_add_key(struct permission *p, const Weir__QueueRow *row,
                                         char *label, struct error *error);

/* ---- active.c: what is remembered of queues with long polls or closed parts ---- */

struct active_part {
    struct list node;
    struct active_queue *queue;
    struct part_address address;
    struct pacer pacer;
    bool is_drained;        /* no receive will find anything again */
    bool is_retired;        /* no send is a duplicate of one of its messages */
    bool is_listed;         /* the row still has it */
    struct part_wait *wait; /* NULL: none is in flight */
};

struct active_queue {
    struct list node;
    struct idmap_node by_id;
    struct front *front;
    uint64_t id, row_version, used_ms;
    bool dead;           /* its built-in dead letters are polled apart */
    struct list parts;   /* active_part.node, in the order of their next turns */
    struct list waiters; /* front_job.node: idle long polls, the oldest first */
    uint32_t polls;      /* idle or not; they keep the queue */
    struct net_turn turn;
    struct net_timer pause;
};

/* Finds or makes it, with the row's parts. It lasts for this turn of the loop at least. NULL when
 * out of memory. */
struct active_queue *active_get(struct front *front, const Weir__QueueRow *row, bool dead);
struct active_queue *active_find(const struct front *front, uint64_t id, bool dead);
/* What is remembered of a part of a closed layout; NULL for other parts, or when out of memory. */
struct active_part *active_closed_part(struct front *front, const Weir__QueueRow *row,
                                       struct part_address part);
void active_stop(struct active_queue *queue); /* takes it off the loop */
void active_free(struct active_queue *queue); /* after that, and after its calls */

/* ---- poll.c ---- */

/* Serves the queue's waiters at the end of this turn of the loop. */
void poll_schedule(struct active_queue *queue);
void poll_on_turn(struct net_turn *turn);
void poll_each_wait(struct front *front, void (*visit)(struct routed_call *call));

/* ---- the methods ---- */

/* prepare.c. INVALID, TOO_LARGE, NO_MEMORY. */
NODISCARD enum status prepare_entry(struct front_job *job, const Weir__QueueRow *row,
                                    Weir__QueueSend__Entry *in, struct error *error);

void send_start(struct front *front, struct front_call *call, const Weir__QueueRow *row);
void settle_start(struct front *front, struct front_call *call, const Weir__QueueRow *row);
void look_start(struct front *front, struct front_call *call, const Weir__QueueRow *row);
void order_start(struct front *front, struct front_call *call, const Weir__QueueRow *row);
void receive_start(struct front *front, struct front_call *call, const Weir__QueueRow *row);
/* Of an idle long poll: receives from the part, whose pacer has allowed it. */
void receive_wake(struct front_job *job, const Weir__QueueRow *row, struct active_part *part);
/* Of an idle long poll: ends it without messages. */
void receive_end_wait(struct front_job *job);

/* ---- samples.c ---- */

/* `reply` is NULL if the call has failed. */
void samples_record_call(struct front *front, const struct front_call *call,
                         const ProtobufCMessage *reply);
