/* Streams that Weir keeps for itself: they are not listed among those of users. */
#pragma once

#include <stdbool.h>
#include <string.h>

static inline bool stream_is_internal(const char *name)
{
    static const char beginning[] = "_weir_";
    return strncmp(name, beginning, sizeof(beginning) - 1) == 0;
}

/* A ledger holds the messages of queues. Its name ends with its stream's id. No other stream can have
 * such a name, because users' names have no '@'. */
#define LEDGER_NAME_PREFIX "_weir_ledger@"

static inline bool stream_is_ledger(const char *name)
{
    return strncmp(name, LEDGER_NAME_PREFIX, sizeof(LEDGER_NAME_PREFIX) - 1) == 0;
}

/* The same for the streams that hold the messages of topics, and for the applications that read them. */
#define TOPICS_NAME_PREFIX "_weir_topics@"

static inline bool stream_is_of_topics(const char *name)
{
    return strncmp(name, TOPICS_NAME_PREFIX, sizeof(TOPICS_NAME_PREFIX) - 1) == 0;
}

/* Users cannot see, read, write or change it, and it counts against none of their limits. */
static inline bool stream_is_hidden(const char *name)
{
    return stream_is_ledger(name) || stream_is_of_topics(name);
}

/* Records put into a Firehose stream go to a stream with this prefix. Users may give their own streams
 * such a name too, so ours are also marked in their attributes. */
#define FIREHOSE_STREAM "firehose."
