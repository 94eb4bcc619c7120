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

/* For a deleted topic that comes back, without its groups' offsets. */
void kafka_topic_renew_id(struct db *db, Weir__StreamAttributes *attributes);
/* After the restore of a backup: the stream becomes what the brokers' copy, `from`, says. */
void kafka_topic_restore(struct db *db, const struct db_stream *stream,
                         const Weir__StreamAttributes *from);

/* Each returns true, and refuses with the reason, if the stream is such a topic. */
bool kafka_topic_fixes_shards(const char *name, const Weir__StreamAttributes *attributes,
                              struct db_result *result);
bool kafka_topic_keeps_all(const char *name, const Weir__StreamAttributes *attributes,
                           struct db_result *result);
