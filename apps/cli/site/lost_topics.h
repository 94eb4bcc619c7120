/* The messages of topics that only a replaced cluster has. Many topics share a stream, so they are found by
 * reading its newest records. */
#pragma once

#include "apps/cli/common/program.h"
#include "proto/schema/archive.pb-c.h"

enum { LOST_TOPIC_NAME_BYTES = 257 };

struct lost_topics {
    struct lost_topic {
        uint64_t id, messages;
        char name[LOST_TOPIC_NAME_BYTES]; /* "": it has been deleted */
    } * topics;                           /* by id */
    size_t count, capacity;
};

/* Adds the messages in a stream of topics to *out, and prints those of the topic `printed`, which may be
 * NULL. Returns the exit code. */
int lost_topics_scan(struct program *program, const Weir__SiteLost__Stream *stream,
                     const char *printed, struct lost_topics *out);
