/* What takes the brokers' disks, and freeing that of topics. The calls block, on any thread but the
 * client's own, and retry until `timeout_ms` (0: 30 s). UNSUPPORTED: the cluster's release is older. */
#pragma once

#include <stddef.h>

#include <weir/client.h>

#ifdef __cplusplus
extern "C" {
#endif

enum weir_space_kind {
    WEIR_SPACE_STREAM = 1,
    WEIR_SPACE_QUEUES, /* a ledger */
    WEIR_SPACE_TOPICS, /* an internal stream of topics */
};

enum { WEIR_SPACE_USERS_MAX = 10 };

/* A queue, with the size of its messages, or a topic. */
struct weir_space_user {
    const char *name;
    uint64_t bytes;
    bool
        estimated; /* a topic among others: what brokers remember it to have published, for a day */
    bool deleted;  /* of a queue: these are messages that it has had, and no longer has */
};

struct weir_space_log {
    enum weir_space_kind kind;
    const char *name;
    uint64_t bytes; /* of one replica, some seconds ago */
    bool known;     /* else `bytes` lacks some shards */
    size_t user_count;
    struct weir_space_user
        users[WEIR_SPACE_USERS_MAX]; /* the largest first; small queues are left out */
};

/* The caller's, with all that it points to, until weir_space_free(). */
struct weir_space {
    size_t count;
    const struct weir_space_log *logs; /* the largest first */
};
void weir_space_free(struct weir_space *space); /* NULL is fine */

/* Needs weir:DescribeCluster, and has only the streams, queues and topics that the caller may list.
 * `with_topics` takes a request to every broker for each 500 topics. */
WEIR_NODISCARD enum weir_status weir_space_get(struct weir_client *client, bool with_topics,
                                               uint32_t timeout_ms, struct weir_space **out,
                                               struct weir_error *error);

struct weir_trim {
    const char *stream; /* a log of kind WEIR_SPACE_TOPICS or WEIR_SPACE_QUEUES */
    uint64_t keep_ms;   /* younger messages stay */
    bool undelivered; /* else all stays from the first message of a shard that a subscriber lacks */
};

/* Has the brokers delete a stream's old messages, or a ledger's deleted ones, once, in whole segments.
 * Needs an administrator's certificate. NOT_FOUND, also for a ledger with `undelivered`. */
WEIR_NODISCARD enum weir_status weir_topic_trim(struct weir_client *client,
                                                const struct weir_trim *trim, uint32_t timeout_ms,
                                                struct weir_error *error);

#ifdef __cplusplus
}
#endif
