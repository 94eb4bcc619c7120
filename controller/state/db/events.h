/* What happened, for people: rows that nothing else follows from. They are not in the image. Part of
 * controller/state/db/db.h. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "proto/schema/event.pb-c.h"

struct db;

enum { DB_EVENT_BY_BYTES = 256 };

/* The newest 5,000 each of leaders and moves, of queues and topics, and of all else are kept, for
 * 30 days of cluster time. */
enum db_topic {
    DB_TOPIC_STREAM,
    DB_TOPIC_LIMITS,
    DB_TOPIC_POLICY,
    DB_TOPIC_KEY,
    DB_TOPIC_RIGHTS,
    DB_TOPIC_APPLICATION,
    DB_TOPIC_SETTING,
    DB_TOPIC_MEMBER, /* brokers and controllers */
    DB_TOPIC_LEADER,
    DB_TOPIC_MOVE,
    DB_TOPIC_QUEUE,
    DB_TOPIC_TOPIC,
};

/* Around a command; `by` wants it, "" when that is not known. */
void db_events_begin(struct db *db, const char *by);
void db_events_end(struct db *db);
/* `stream` may be "". */
void db_event(struct db *db, enum db_topic topic, const char *stream, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* It keeps a copy of `former`. */
void db_event_of_reset(struct db *db, const char *stream, const char *text,
                       Weir__FormerPositions *former);
/* Shards of a stream of which the same is told one after another become one event. */
void db_event_of_shard(struct db *db, enum db_topic topic, uint64_t shard,
                       uint64_t without_leader_ms, const char *format, ...)
    __attribute__((format(printf, 5, 6)));

struct db_events_query {
    uint64_t from_ms, until_ms, before; /* as GetEvents has them */
    const char *stream;
};
/* The newest first, until the visitor returns false. */
void db_events_each(struct db *db, const struct db_events_query *query,
                    bool (*visit)(const Weir__Event *event, void *context), void *context);

/* The shard has lost its leader now; nothing changes when it had none. */
void db_leaderless_put(struct db *db, uint64_t shard, uint32_t broker);
/* Whether it had lost one: which, and for how long. It has a new one, or needs none. */
bool db_leaderless_take(struct db *db, uint64_t shard, uint32_t *out_broker, uint64_t *out_ms);
void db_leaderless_each(struct db *db,
                        void (*visit)(uint64_t shard, uint32_t broker, uint64_t since_ms,
                                      void *context),
                        void *context);
