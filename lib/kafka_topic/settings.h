/* The settings of a stream that is a Kafka topic: which there are, and what they do to the stream.
 * Pure, any thread. Controllers apply commands with kafka_effects_of(), so what it makes of a value
 * must not change within a version of commands. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/status.h"
#include "proto/schema/metadata.pb-c.h"

enum {
    KAFKA_RETENTION_HOURS = 7 * 24, /* of a stream that is created as a topic */
    KAFKA_SETTING_VALUE_MAX = 255,  /* bytes */
    KAFKA_SETTING_NUMBER_BYTES = 24,
};

/* With Kafka's numbers. */
enum kafka_setting_type {
    KAFKA_SETTING_BOOLEAN = 1,
    KAFKA_SETTING_STRING = 2,
    KAFKA_SETTING_INT = 3,
    KAFKA_SETTING_LONG = 5,
    KAFKA_SETTING_DOUBLE = 6,
    KAFKA_SETTING_LIST = 7,
};

struct kafka_setting {
    const char *name;
    const char *broker_name; /* under which a broker shows the default; NULL: it does not */
    const char *fallback;
    enum kafka_setting_type type;
    int64_t least, most; /* of a number; a `most` of 0 is that of its type */
    const char *choices; /* of a string, or of a list's items: "a, b"; NULL: any */
};

/* In the order of their names. */
extern const struct kafka_setting kafka_settings[];
extern const size_t kafka_setting_count;

/* NULL: there is none. */
const struct kafka_setting *kafka_setting_find(struct bytes name);

/* Whether a list such as "compact, delete" has this item. */
bool kafka_list_has(const char *list, struct bytes item);
/* Removes the first item from *list, and returns it without the blanks around it. */
struct bytes kafka_list_take(struct bytes *list);

/* INVALID, with the reason: a setting is unknown or named twice, or its value is malformed. */
NODISCARD enum status kafka_change_check(const Weir__KafkaChange *change, struct error *error);
/* For a cluster whose upgrade is not finished, and which therefore compacts nothing. INVALID, with the
 * reason: after the change, the settings would promise an erasure. `stream` need not be a topic yet. */
NODISCARD enum status kafka_change_check_erasure(const Weir__StreamAttributes *stream,
                                                 const Weir__KafkaChange *change,
                                                 struct error *error);

/* What a topic demands of the records that Kafka's producers send. */
struct kafka_admission {
    int64_t after_ms, before_ms; /* how far a create time may be from the broker's time */
    int64_t record_bytes;        /* of a compressed record, decompressed */
    bool needs_keys;
};
struct kafka_admission kafka_admission_of(const Weir__KafkaTopic *topic);

/* When a topic is compacted (docs/internals/compaction.md). */
struct kafka_compaction {
    bool is_on;
    double dirty_ratio;
    uint64_t min_lag_ms, max_lag_ms; /* a `max_lag_ms` of INT64_MAX: none */
    uint64_t segment_ms, segment_bytes, delete_retention_ms;
};
/* `topic` may be NULL. */
struct kafka_compaction kafka_compaction_of(const Weir__KafkaTopic *topic);
/* Whether its cleanup.policy has "compact", but it keeps every record, as its release had promised. */
bool kafka_compaction_is_withheld(const Weir__KafkaTopic *topic);

/* What a stream is like after a change. */
struct kafka_effects {
    uint32_t retention_hours, retention_mib, max_message_bytes;
    bool log_append_time, keeps_all;
    bool compacts; /* if the upgrade is finished */
};

/* `stream` need not be a topic yet, and keeps records for `hours`. Its retention changes only if
 * `change` says so. */
struct kafka_effects kafka_effects_of(const Weir__StreamAttributes *stream, uint32_t hours,
                                      const Weir__KafkaChange *change);

/* What a change does, by which it needs permissions. */
enum kafka_need {
    KAFKA_NEEDS_LONGER = 1,
    KAFKA_NEEDS_SHORTER = 2,
    KAFKA_NEEDS_RECORD_SIZE = 4,
    KAFKA_NEEDS_MODE = 8, /* the switch, and all other settings */
};
/* Bits of enum kafka_need; at least one. */
unsigned kafka_change_needs(const Weir__StreamAttributes *stream, uint32_t hours,
                            const Weir__KafkaChange *change);

/* The value in force for a topic, borrowed from `stream` or `number`; NULL: the default. A retention
 * is shown as it was set, such as 90 minutes, unless the stream's has been changed in another way. */
const char *kafka_setting_value(const struct kafka_setting *setting,
                                const Weir__StreamAttributes *stream, uint32_t hours,
                                char number[KAFKA_SETTING_NUMBER_BYTES]);
