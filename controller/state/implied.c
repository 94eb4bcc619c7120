#include "controller/state/implied.h"

#include <string.h>

#include "base/cleanup.h"

struct scan {
    struct db *db;
    struct implied_survey *survey;
};

/* Those that were deleted are stored as a blank. */
static void add_policy(const struct scan *scan, const char *service, const char *text, bool binds)
{
    if (text[0] != '\0' && strcmp(text, " ") != 0) {
        implied_add_policy(scan->survey, service, text, binds ? IAM_RESOURCE : IAM_STORED);
    }
}

static void add_stream(const struct db_stream *stream, void *context)
{
    const struct scan *scan = context;
    Weir__StreamAttributes *attributes = db_attributes_get(scan->db, stream->id);
    if (attributes != NULL) {
        add_policy(scan, "kinesis:", attributes->policy, attributes->policy_binds);
        if (attributes->for_firehose) {
            implied_add_firehose_stream(scan->survey);
        }
        weir__stream_attributes__free_unpacked(attributes, NULL);
    }
}

static void add_queues_and_topics(const struct scan *scan)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__QueueRow *queue;
    const Weir__TopicRow *topic;
    uint64_t version = 0;
    while ((queue = db_queue_since(scan->db, DB_QUEUES_ALL, version, &arena)) != NULL) {
        add_policy(scan, "sqs:", queue->deleted ? "" : queue->settings->policy, true);
        version = queue->version;
        arena_reuse(&arena);
    }
    version = 0;
    while ((topic = db_topic_since(scan->db, false, version, &arena)) != NULL) {
        add_policy(scan, "sns:", topic->deleted_ms != 0 ? "" : topic->settings->policy, true);
        version = topic->version;
        arena_reuse(&arena);
    }
}

struct implied_survey *implied_survey_of(struct db *db, struct rights *rights, const char *account,
                                         struct arena *arena)
{
    struct scan scan = {db, implied_survey_new(rights, account, arena)};
    if (scan.survey != NULL) {
        db_stream_each(db, add_stream, &scan);
        add_queues_and_topics(&scan);
    }
    return arena->failed ? NULL : scan.survey;
}
