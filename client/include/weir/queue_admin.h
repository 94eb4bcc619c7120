/* Creating, changing, listing and deleting queues. Part of weir/queue.h.
 *
 * These calls go to the active controller and are retried until `timeout_ms` (0: 30 s). Arguments are
 * copied before a function returns. */
#pragma once

#include <stddef.h>

#include <weir/client.h>
#include <weir/reader.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Bits of weir_queue_settings.given. */
enum {
    WEIR_QUEUE_SET_VISIBILITY = 1 << 1,
    WEIR_QUEUE_SET_DELAY = 1 << 2,
    WEIR_QUEUE_SET_WAIT = 1 << 3,
    WEIR_QUEUE_SET_MAX_MESSAGE_BYTES = 1 << 4,
    WEIR_QUEUE_SET_RETENTION = 1 << 5,
    WEIR_QUEUE_SET_KEEP = 1 << 6,
    WEIR_QUEUE_SET_DELAY_MAX = 1 << 7,
    WEIR_QUEUE_SET_CONTENT_DEDUPLICATION = 1 << 8,
    WEIR_QUEUE_SET_DEDUPLICATE_BY_GROUP = 1 << 9,
    WEIR_QUEUE_SET_DEAD_LETTER_QUEUE = 1 << 11,
    WEIR_QUEUE_SET_MAX_RECEIVES = 1 << 12,
    WEIR_QUEUE_SET_POLICY = 1 << 14,
    WEIR_QUEUE_SET_KEY = 1 << 15,
};

/* A queue over a stream has only visibility_s, wait_s, max_receives and policy. */
struct weir_queue_settings {
    uint32_t given;             /* in a request: which fields to set */
    uint32_t visibility_s;      /* default 30; up to 12 hours */
    uint32_t delay_s;           /* default 0; up to delay_max_s */
    uint32_t wait_s;            /* of receives that specify none: default 0; up to 20 */
    uint32_t max_message_bytes; /* 1 KiB to 1 MiB, the default */
    uint32_t retention_s;       /* default 4 days; 60 s to 14 days */
    uint32_t keep_s;            /* of deleted messages, for replay: default 1 hour; up to 14 days */
    uint32_t delay_max_s;       /* default 15 minutes; up to 365 days */
    uint32_t max_receives;      /* before a message is a dead letter; up to 1,000; 0: no limit */
    bool content_deduplication; /* FIFO: the body's hash is the default deduplication ID */
    bool deduplicate_by_group;  /* FIFO: deduplication IDs apply within their group */
    const char *dead_letter_queue; /* set it together with max_receives; "": none */
    const char *policy;            /* JSON; "": none */
    const char *key;               /* ID, alias or ARN of a KMS key; "": the cluster's own */
};

enum weir_queue_action {
    WEIR_QUEUE_CREATE = 1, /* with settings, exclusive, from */
    WEIR_QUEUE_SET,        /* with settings */
    WEIR_QUEUE_DELETE,     /* the queue and its messages */
    WEIR_QUEUE_GET,
    WEIR_QUEUE_LIST,          /* one page, by name, without policies; `name` is a prefix or NULL */
    WEIR_QUEUE_START_REDRIVE, /* with destination, rate, to_move */
    WEIR_QUEUE_CANCEL_REDRIVE,
    WEIR_QUEUE_LEDGERS, /* lists the logs that store queues */
    WEIR_QUEUE_PARTS,   /* with parts; administrators only */
    WEIR_QUEUE_ADOPT,   /* re-creates queues that a restored backup lacks; administrators only */
};

struct weir_queue_request {
    enum weir_queue_action action;
    const char *name; /* NAME, NAME.fifo, or STREAM/NAME for a queue over a stream */
    struct weir_queue_settings settings;
    bool exclusive;          /* fail with EXISTS even if the given settings are the same */
    enum weir_from from;     /* over a stream: TRIM_HORIZON, LATEST or AT_TIMESTAMP */
    uint64_t timestamp_ms;   /* for AT_TIMESTAMP */
    const char *after;       /* LIST: `next` of the previous page */
    const char *destination; /* NULL: each message's source queue */
    uint64_t to_move;        /* the expected number of messages, for showing progress */
    uint32_t rate;           /* messages per second, up to 500; 0: no limit */
    uint32_t parts;          /* 1, 2, 4 ... 32; 0: by load */
};

enum weir_queue_kind { WEIR_QUEUE_STANDARD, WEIR_QUEUE_FIFO, WEIR_QUEUE_OVER_STREAM };
/* The kind follows from the name. */
enum weir_queue_kind weir_queue_kind_of(const char *name);

/* The share of a queue that is stored in one ledger. */
struct weir_queue_part {
    uint64_t id;
    uint32_t ledger;
    bool closed;    /* it gets no new messages */
    bool dedicated; /* no other queue shares its ledger */
};

struct weir_queue_redrive {
    uint64_t id, started_ms, moved, to_move;
    const char *state; /* RUNNING, COMPLETED, CANCELLING, CANCELLED or FAILED */
    const char *destination;
};

struct weir_queue {
    uint64_t id;
    const char *name;
    enum weir_queue_kind kind;
    struct weir_queue_settings settings;
    uint64_t created_ms;  /* Unix milliseconds */
    uint32_t fixed_parts; /* 0: by load */
    size_t part_count, redrive_count;
    const struct weir_queue_part *parts;
    const struct weir_queue_redrive *redrives; /* newest first */
};

struct weir_queue_ledger {
    uint32_t id, parts, keep_s;
    uint32_t leader;   /* a broker's ID; 0: none */
    const char *name;  /* of its internal stream */
    const char *queue; /* that it is dedicated to; "": it is shared */
    const char *key;   /* "": the cluster's own */
    bool reported;     /* its leader has reported the fields below */
    uint32_t orphans;  /* parts of queues that the controllers do not know */
    uint64_t bytes, live_bytes;
    const char *error; /* why it is not serving, or "" */
};

/* The caller's, with all that it points to, until weir_queues_free(). Strings are never NULL. */
struct weir_queues {
    size_t count, ledger_count; /* count is 1 after an action on one queue, except DELETE */
    const struct weir_queue *queues;
    const struct weir_queue_ledger *ledgers;
    const char *next; /* LIST: "" on the last page */
    uint64_t redrive; /* the ID of the one that was started or cancelled */
};
void weir_queues_free(struct weir_queues *queues);

/* `out` may be NULL.
 *
 * NOT_FOUND    the queue, its stream, or a redrive or its destination
 * EXISTS       CREATE: it exists with other settings
 * VALIDATION   a setting is out of range, or does not apply to this kind of queue
 * INVALID      a name, the dead-letter queue, the number of parts
 * LIMIT        too many queues, ledgers or parts
 * UNSUPPORTED  a controller or broker runs a release without queues */
WEIR_NODISCARD enum weir_status weir_queue_admin(struct weir_client *client,
                                                 const struct weir_queue_request *request,
                                                 uint32_t timeout_ms, struct weir_queues **out,
                                                 struct weir_error *error);
/* `queues` is NULL after an error. */
typedef void weir_queues_fn(struct weir_queues *queues, const struct weir_error *error,
                            void *context);
WEIR_NODISCARD enum weir_status weir_queue_admin_async(struct weir_client *client,
                                                       const struct weir_queue_request *request,
                                                       uint32_t timeout_ms, weir_queues_fn *done,
                                                       void *context);

#ifdef __cplusplus
}
#endif
