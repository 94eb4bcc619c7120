/* Finds the rows whose policies may name a user or role, without reading the others. */
#pragma once

#include <protobuf-c/protobuf-c.h>

struct db;

/* With the type of their rows. */
enum db_policy_holder {
    DB_OF_ROLES_AND_ENDPOINTS, /* RightsRow */
    DB_OF_KEYS,                /* RingKey */
    DB_OF_STREAMS,             /* StreamAttributes; only these have a `stream` */
    DB_OF_DELETED_STREAMS,     /* DeletedStream */
    DB_OF_QUEUES,              /* QueueRow */
    DB_OF_TOPICS,              /* TopicRow */
};

typedef void db_mention_fn(void *context, void *row, uint32_t stream);

/* Visits the rows that contain both a principal's ARN and `name`, or a JSON escape that could hide them,
 * in a fixed order. The visitor may change and store its row, which is on the heap and is freed afterwards. */
void db_each_mention(struct db *db, enum db_policy_holder holder, const char *name,
                     db_mention_fn *visit, void *context);
