/* Topics, their subscriptions, streams and cursors (proto/schema/topic.proto): a part of db.h. Their
 * revisions are the versions of queues.h.
 *
 * Rows are unpacked into the caller's arena. NULL: there is none, or the database has failed. */
#pragma once

#include "controller/state/db/queues.h"
#include "proto/schema/topic.pb-c.h"

enum { DB_SUBSCRIPTION_ID_BYTES = 16, DB_CURSOR_KEY_BYTES = 41, DB_TOPIC_KEYS_MAX = 16 };

struct db_topic_totals {
    uint64_t topics, fifo_topics;    /* that are not deleted */
    uint64_t subscriptions, pending; /* of those; the first includes the second */
    uint64_t bytes;                  /* of all rows of topics and subscriptions, former ones too */
    uint64_t setup_version;          /* when a stream or a signing key last came or went */
};
const struct db_topic_totals *db_topic_totals(const struct db *db);

/* ---- topics ---- */

/* These five as for queues. */
Weir__TopicRow *db_topic_get(struct db *db, uint64_t id, struct arena *arena);
Weir__TopicRow *db_topic_find(struct db *db, uint64_t id, const char *name, struct arena *arena);
Weir__TopicRow *db_topic_next(struct db *db, const char *from, const char *after,
                              struct arena *arena);
Weir__TopicRow *db_topic_since(struct db *db, bool without_key, uint64_t version,
                               struct arena *arena);
Weir__TopicRow *db_topic_due(struct db *db, uint64_t now_ms, struct arena *arena);
/* Goes through those that are deleted or have a closed place. The position is zeroed at first. */
struct db_due_position {
    uint64_t due_ms, id;
};
Weir__TopicRow *db_topic_next_due(struct db *db, struct db_due_position *position,
                                  struct arena *arena);
/* The first that is not deleted and has subscriptions, by id, above `after`. */
Weir__TopicRow *db_topic_next_subscribed(struct db *db, uint64_t after, struct arena *arena);
/* Fills in the three counts. */
void db_topic_counts(struct db *db, uint64_t id, Weir__TopicInfo *out);

/* Gives the row the next version. `due_ms`: when it or a place of it can go; 0: never. */
void db_topic_put(struct db *db, Weir__TopicRow *row, uint64_t due_ms);
/* A deleted one that has no subscriptions left, with its cursors. */
void db_topic_forget(struct db *db, const Weir__TopicRow *row);

/* ---- versions of subscriptions ---- */

/* The newest version, closed or not. */
Weir__SubscriptionRow *db_subscription_get(struct db *db, uint64_t topic, struct bytes id,
                                           struct arena *arena);
/* The first current version whose fingerprint is at least `from`. */
Weir__SubscriptionRow *db_subscription_seek(struct db *db, uint64_t topic, uint64_t from,
                                            struct arena *arena);
/* The first version after this id, which may be a prefix, and `since`. */
Weir__SubscriptionRow *db_subscription_next(struct db *db, uint64_t topic, struct bytes id,
                                            uint64_t since, struct arena *arena);
/* The first whose `changed` is above `version`. */
Weir__SubscriptionRow *db_subscription_since(struct db *db, uint64_t version, struct arena *arena);
/* The same among those of a topic whose id begins with the byte `bucket`. */
Weir__SubscriptionRow *db_subscription_since_in(struct db *db, uint64_t version, uint64_t topic,
                                                uint8_t bucket, struct arena *arena);
/* The one whose `expires_ms` has passed longest ago. */
Weir__SubscriptionRow *db_subscription_due(struct db *db, uint64_t now_ms, struct arena *arena);
/* A new version, or with `until` the end of one. Its `changed` becomes the next revision. */
void db_subscription_put(struct db *db, Weir__SubscriptionRow *row);
/* A version from the escrow, current or not. */
void db_subscription_restore(struct db *db, Weir__SubscriptionRow *row, bool is_topic_deleted);
/* A version that is closed, or whose topic is deleted. */
void db_subscription_forget(struct db *db, const Weir__SubscriptionRow *row);

/* ---- streams ---- */

/* The first whose id is at least `from`. */
Weir__TopicStream *db_topic_stream_seek(struct db *db, uint32_t from, struct arena *arena);
Weir__TopicStream *db_topic_stream_get(struct db *db, uint32_t stream, struct arena *arena);
uint64_t db_topic_stream_places(struct db *db, uint32_t stream);
/* Adds 1 or -1 to the places in a stream, which has its row from the first to the last of them.
 * Returns how many there are now. */
uint64_t db_topic_stream_use(struct db *db, const Weir__TopicStream *row, int more);

/* ---- cursors ---- */

/* Keys are in the order of stream, slice and shard. */
void db_cursor_key(const Weir__TopicCursor *cursor, uint32_t slice,
                   uint8_t out[DB_CURSOR_KEY_BYTES]);
/* The first of this stream and slice whose key is above `after`, which may be empty. */
Weir__TopicCursor *db_cursor_next(struct db *db, uint32_t stream, uint32_t slice,
                                  struct bytes after, struct arena *arena);
/* Those of a subscription; for an empty id those of the whole topic. */
void db_cursors_each(struct db *db, uint64_t topic, struct bytes subscription,
                     void (*visit)(const Weir__TopicCursor *cursor, uint32_t slice, void *context),
                     void *context);
/* How many a stream has, and the least `oldest_ms` among those that are no replays, or 0. */
uint32_t db_cursors_count(struct db *db, uint32_t stream, uint64_t *out_oldest_ms);
/* Deletes one that is `gone`. */
void db_cursor_put(struct db *db, const Weir__TopicCursor *cursor, uint32_t slice);
void db_cursors_drop(struct db *db, const Weir__SubscriptionRow *row, bool only_replays);
void db_cursors_drop_shard(struct db *db, uint64_t shard);
/* Those whose topic or subscription has no row. */
void db_cursors_drop_orphans(struct db *db);

/* ---- keys of signatures ---- */

/* From 0, the newest first. */
Weir__TopicSigningKey *db_topic_key(struct db *db, uint32_t index, struct arena *arena);
/* The newest DB_TOPIC_KEYS_MAX are kept. */
void db_topic_key_add(struct db *db, const Weir__TopicSigningKey *key);
