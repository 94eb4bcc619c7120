/* Private to controller/state/command: streams that are Kafka topics. */
#pragma once

#include "controller/state/command/stream_control.h"

/* Switches a stream on or off, or changes a topic's settings. True: the rows are to be stored. */
bool control_kafka(struct control *c);

/* For a new stream, before anything is stored: c->attributes become those of a topic with so many
 * partitions, and c->stream gets its retention. False: refused. */
NODISCARD bool kafka_topic_prepare(struct control *c, const Weir__CmdCreateStream *in);
/* Before a new topic's attributes are stored. */
void kafka_topic_begin(struct control *c, uint32_t stream);
/* The topic gets new shards, which cannot know the sequence of any producer that exists now. */
void kafka_topic_note_producers(struct db *db, const Weir__ClusterSettings *settings,
                                Weir__KafkaTopic *topic);

/* For a deleted topic that comes back. */
void kafka_topic_renew_id(struct db *db, Weir__StreamAttributes *attributes);
/* After the restore of a backup: the stream becomes what the brokers' copy, `from`, says. */
void kafka_topic_restore(struct db *db, const struct db_stream *stream,
                         const Weir__StreamAttributes *from);

/* Each returns true, and refuses with the reason, if the stream is such a topic. */
bool kafka_topic_refuses_merges(struct db *db, const char *name,
                                const Weir__StreamAttributes *attributes, struct db_result *result);
bool kafka_topic_keeps_all(const char *name, const Weir__StreamAttributes *attributes,
                           struct db_result *result);

/* ---- kafka_split.c ---- */

/* True, and refused with the reason: the stream is a topic, whose shards cannot change so. */
bool kafka_topic_refuses_reshard(struct db *db, const Weir__Reshard *in,
                                 const Weir__StreamAttributes *attributes,
                                 struct db_result *result);

/* The seals of one command, so that a topic is read and written once for all of its own. Zeroed at
 * first. */
struct kafka_splits {
    struct db_stream stream;
    Weir__StreamAttributes *attributes;
    uint32_t *lower_children;
    bool has_changed;
};
/* After the shard's row has its final offset. If it is a partition's last link, its children take its
 * place. Harmless for any other shard. */
void kafka_splits_note_seal(struct db *db, struct kafka_splits *splits, uint64_t shard,
                            uint64_t ordinal_end);
/* Before anything else reads or writes the stream. It leaves the struct zeroed. */
void kafka_splits_store(struct db *db, struct kafka_splits *splits);
