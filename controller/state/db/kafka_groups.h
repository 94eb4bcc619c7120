/* The rows of Kafka's groups: generations, members and offsets. They are not in the image. The rules
 * and the thread are those of controller/state/db/db.h. */
#pragma once

#include "base/arena.h"
#include "controller/state/db/db.h"
#include "proto/schema/kafka_groups.h"

struct db_kafka_group {
    uint64_t id;      /* 0: it has no row yet */
    uint64_t version; /* of the members that count; those of the next are still being written */
    int64_t generation;
    uint64_t emptied_ms; /* cluster time when it was created, or was last stored without members */
    uint64_t created_ms;
    uint64_t used_ms; /* of its last generation, or of a commit within a minute of its last */
    uint64_t member_bytes, offset_bytes;
    uint32_t state; /* KafkaGroup.State */
    uint32_t member_count;
    char name[KAFKA_GROUP_NAME_BYTES];
    char protocol_type[KAFKA_GROUP_NAME_BYTES], protocol[KAFKA_GROUP_NAME_BYTES];
    char leader[KAFKA_MEMBER_ID_BYTES];
};

struct db_kafka_totals {
    uint64_t groups, member_bytes, offset_bytes;
};
struct db_kafka_totals db_kafka_totals(struct db *db);

bool db_kafka_group_get(struct db *db, const char *name, struct db_kafka_group *out);
/* The first whose id is above `after`. */
bool db_kafka_group_next(struct db *db, uint64_t after, struct db_kafka_group *out);
/* The groups with members, then those that were in use for `life_ms`, and then the others that were
 * used since `since_ms`, latest first. It reads no further rows. False from `visit` ends it. */
void db_kafka_groups_in_use(struct db *db, uint64_t life_ms, uint64_t since_ms,
                            bool (*visit)(const struct db_kafka_group *group, void *context),
                            void *context);
/* Gives a new one its id, and keeps the totals. */
void db_kafka_group_put(struct db *db, struct db_kafka_group *group);
/* With its members and offsets. */
void db_kafka_group_delete(struct db *db, const struct db_kafka_group *group);
/* As a message in the arena. NULL: out of memory, or the database has failed. */
Weir__KafkaGroup *db_kafka_group_message(struct db *db, const struct db_kafka_group *group,
                                         bool with_members, struct arena *arena);

/* ---- members ---- */

bool db_kafka_member_exists(struct db *db, const struct db_kafka_group *group, const char *id);
/* Adds members to the next version, from position `first` on. 0 begins that version anew. */
void db_kafka_members_stage(struct db *db, const struct db_kafka_group *group, uint32_t first,
                            Weir__KafkaMember *const *members, size_t count);
/* If the next version has `count` members, it replaces the present one. The caller puts *group. */
bool db_kafka_members_switch(struct db *db, struct db_kafka_group *group, uint32_t count);

/* ---- offsets ---- */

struct db_kafka_offset {
    uint32_t stream, partition;
    struct bytes topic_id; /* of the stream when it was committed */
    int64_t offset, leader_epoch;
    struct bytes metadata;
    uint64_t committed_ms;
};

/* What the offset of this stream and partition counts for in `offset_bytes`; 0: there is none. */
uint64_t db_kafka_offset_bytes(struct db *db, uint64_t group, uint32_t stream, uint32_t partition);
/* These three leave `offset_bytes` to the caller. */
void db_kafka_offset_put(struct db *db, uint64_t group, const struct db_kafka_offset *offset);
void db_kafka_offset_delete(struct db *db, uint64_t group, uint32_t stream, uint32_t partition);
/* A stream's offsets that are of another topic ID, or were committed before `before_ms`. Returns
 * what they count for, and deletes them if `deletes`. */
uint64_t db_kafka_offsets_expire(struct db *db, uint64_t group, uint32_t stream,
                                 struct bytes topic_id, uint64_t before_ms, bool deletes);

/* The group's next stream with offsets above `after`; 0: there is none. */
uint32_t db_kafka_offsets_next_stream(struct db *db, uint64_t group, uint32_t after);
/* Those of one topic ID in the partitions from `first` to `last`, ascending. They are borrowed for
 * the visit. */
struct db_kafka_offsets_query {
    uint64_t group;
    uint32_t stream, first, last;
    struct bytes topic_id;
};
void db_kafka_offsets_each(struct db *db, const struct db_kafka_offsets_query *query,
                           void (*visit)(const struct db_kafka_offset *offset, void *context),
                           void *context);
