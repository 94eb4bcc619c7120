/* Changes of a stream beside its shards and its retention: what the Kinesis operations
 * StartStreamEncryption, UpdateStreamMode, UpdateMaxRecordSize, EnableEnhancedMonitoring,
 * AddTagsToStream, RegisterStreamConsumer and their opposites do.
 *
 * Errors beside those of <weir/admin.h>: NOT_FOUND (no such stream or consumer), IN_USE (another
 * change of it is under way), LIMIT, VALIDATION, INVALID, and the KEY_ ones of <weir/keyring.h>. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <weir/admin.h>
#include <weir/client.h>
#include <weir/status.h>

#ifdef __cplusplus
extern "C" {
#endif

enum weir_change_type {
    WEIR_CHANGE_ENCRYPT = 1, /* with `text`, a key of the ring: id, alias or ARN */
    WEIR_CHANGE_DECRYPT,     /* ditto: the key that it is encrypted with; what is stored stays so */
    WEIR_CHANGE_MODE,        /* `on_demand` */
    WEIR_CHANGE_MAX_RECORD,  /* `number` KiB: 1024 to 10240 */
    WEIR_CHANGE_MONITOR,     /* `number`: bits of the metrics to enable (WEIR_METRIC_) */
    WEIR_CHANGE_UNMONITOR,   /* ditto, to disable */
    WEIR_CHANGE_TAG,         /* `text` gets the value `value` */
    WEIR_CHANGE_UNTAG,       /* tag `text` is removed */
    WEIR_CHANGE_REGISTER,    /* consumer `text`, for enhanced fan-out */
    WEIR_CHANGE_DEREGISTER,
    WEIR_CHANGE_THIRD_COPY, /* `number` ms, 0 to 50, or WEIR_CLUSTER_WAIT: for so long a put that
                             * two replicas hold waits for the third before it is acknowledged */
    /* `number` MiB: each shard keeps at least so much, and deletes its older records before their
     * retention has passed. 0: any size. Not for archived streams. */
    WEIR_CHANGE_RETENTION_SIZE,
};

/* Spelt as AWS spells them. NOLINTBEGIN(readability-identifier-naming) */
enum weir_metric {
    WEIR_METRIC_IncomingBytes = 1,
    WEIR_METRIC_IncomingRecords = 2,
    WEIR_METRIC_OutgoingBytes = 4,
    WEIR_METRIC_OutgoingRecords = 8,
    WEIR_METRIC_WriteProvisionedThroughputExceeded = 16,
    WEIR_METRIC_ReadProvisionedThroughputExceeded = 32,
    WEIR_METRIC_IteratorAgeMilliseconds = 64,
    WEIR_METRIC_ALL = 127,
};
/* NOLINTEND(readability-identifier-naming) */

/* What is not needed is NULL or 0. */
struct weir_change {
    enum weir_change_type type;
    const char *text, *value;
    uint32_t number;
    bool on_demand;
    bool no_wait;        /* do not wait until the stream is ACTIVE again */
    uint32_t timeout_ms; /* 0: 30 s */
};

WEIR_NODISCARD enum weir_status weir_stream_change(struct weir_client *client, const char *name,
                                                   const struct weir_change *change,
                                                   struct weir_error *error);
WEIR_NODISCARD enum weir_status weir_stream_change_async(struct weir_client *client,
                                                         const char *name,
                                                         const struct weir_change *change,
                                                         weir_done_fn *done, void *context);

struct weir_kafka_setting {
    const char *name;  /* Kafka's, such as "retention.ms" */
    const char *value; /* NULL: the default */
};

struct weir_kafka_change {
    bool off; /* removes the topic and its groups' offsets, but no record; takes no settings */
    const struct weir_kafka_setting *settings; /* others stay as they are */
    size_t setting_count;
    bool no_wait; /* do not wait until all records that are put from now on are in the topic */
    uint32_t timeout_ms; /* 0: 30 s */
};

/* Makes a stream a Kafka topic unless it is one, and changes its settings; or switches it off. Its
 * shards cannot be merged while it is a topic. No broker of release 1.1 or older can join afterwards.
 *
 * INVALID      a setting is unknown, or Weir cannot honour its value
 * VALIDATION   the stream is in on-demand mode, or one of Weir's own
 * UNSUPPORTED  a server has not been upgraded */
WEIR_NODISCARD enum weir_status weir_stream_kafka(struct weir_client *client, const char *name,
                                                  const struct weir_kafka_change *change,
                                                  struct weir_error *error);
/* For a result of weir_stream_describe(): how many partitions it has. 0: it is no Kafka topic. */
uint32_t weir_stream_partitions(const struct weir_stream *stream);

#ifdef __cplusplus
}
#endif
