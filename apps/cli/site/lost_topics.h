/* The messages of topics that only a replaced cluster has. Many topics share a stream, so they are found by
 * reading its newest records. */
#pragma once

#include <weir/queue.h>

#include "apps/cli/common/program.h"
#include "proto/schema/archive.pb-c.h"

enum { LOST_TOPIC_NAME_BYTES = 257 };

struct lost_topics {
    struct lost_topic {
        uint64_t id, messages;
        uint64_t relayed; /* of a FIFO topic: the last sequence number in its stream */
        char name[LOST_TOPIC_NAME_BYTES]; /* "": it has been deleted */
    } * topics;                           /* by id */
    size_t count, capacity;
};

/* Adds the messages in a stream of topics to *out, and prints those of the topic `printed`, which may be
 * NULL. Returns the exit code. */
int lost_topics_scan(struct program *program, const Weir__SiteLost__Stream *stream,
                     const char *printed, struct lost_topics *out);
/* The same for a message in a FIFO topic's entrance, after all streams were scanned. */
int lost_topics_add_waiting(struct program *program, const struct weir_queue_message *message,
                            const char *printed, struct lost_topics *out);
