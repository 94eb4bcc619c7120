/* What the files of this folder share. */
#pragma once

#include "broker/kafka/access/authorize.h"
#include "lib/kafka_topic/settings.h"
#include "proto/route/kafka.h"

enum { RESOURCE_TOPIC = 2, RESOURCE_BROKER = 4 };
enum { SOURCE_TOPIC = 1, SOURCE_BROKER_FILE = 4, SOURCE_DEFAULT = 5 };

struct growth {
    Weir__Reshard reshard;
    Weir__Reshard__Count count;
};

/* One topic of a request that changes several. */
struct change {
    const char *name;    /* NULL: it was named by an ID that is unknown */
    int16_t *error_code; /* these two: in the response */
    const char **error_message;
    union {
        ProtobufCMessage base;
        Weir__CreateStream create;
        Weir__StreamControl control;
        struct growth growth;
    } call;                        /* without a descriptor, the controllers are not asked */
    const Weir__StreamInfo *after; /* once they have done it */
};

/* The request's `state`. */
struct changes {
    struct change *at;
    uint32_t count, next;
    uint64_t deadline_ms;
    uint64_t version; /* of the metadata that have all that was done */
    bool is_asking;
    bool grows; /* splits have begun, and are awaited until the request's own deadline */
    kafka_step *finish;
};

/* ---- changes.c ---- */

/* With `count` zeroed changes. NULL: out of memory, and the request was responded to. */
struct changes *changes_new(struct kafka_request *r, uint32_t count, int32_t timeout_ms);
/* Asks the controllers for each change that has a call, unless the request names its topic twice.
 * Then waits until this loop's metadata show the outcome, and calls `finish`. */
void changes_run(struct kafka_request *r, bool is_dry, kafka_step *finish);

/* Sets its error, and drops its call. Returns false. */
bool change_report(struct kafka_request *r, struct change *change, enum kafka_error error,
                   const char *format, ...) __attribute__((format(printf, 4, 5)));
/* The same for the result of a function of authorize.h, unless that is no error. */
bool change_is_allowed(struct kafka_request *r, struct change *change, enum kafka_error error);

/* Begins the call for a change of this stream. */
Weir__StreamControl *change_control(struct kafka_request *r, struct change *change,
                                    const struct route_stream *stream);
/* With room for `count` settings. NULL: out of memory. */
Weir__KafkaChange *change_new_settings(struct kafka_request *r, uint32_t count);
/* Borrows both strings. A value of NULL removes the setting. */
void change_add_setting(Weir__KafkaChange *settings, const char *name, const char *value);
/* 16 random bytes, by which the controllers know a repeated call; empty without memory. */
ProtobufCBinaryData change_new_id(struct kafka_request *r);

/* protobuf-c has no const; what is packed is not written to. */
static inline char *borrowed(const char *text)
{
    return (char *)(uintptr_t)text;
}

/* ---- the handlers ---- */

void serve_create_topics(struct kafka_request *r);
void serve_delete_topics(struct kafka_request *r);
void serve_delete_records(struct kafka_request *r);
void serve_describe_configs(struct kafka_request *r);
void serve_incremental_alter_configs(struct kafka_request *r);
void serve_alter_configs(struct kafka_request *r);
void serve_create_partitions(struct kafka_request *r);

/* describe.c: of a topic, in the request's arena, or static. */
const char *setting_shown(struct kafka_request *r, const struct kafka_setting *setting,
                          const Weir__StreamAttributes *stream, uint32_t hours, int8_t *out_source);
