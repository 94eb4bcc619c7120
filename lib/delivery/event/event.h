/* What AWS Lambda's event source mappings send to a function, and how they read its response. Pure. */
#pragma once

#include <weir/details.h>
#include <weir/queue.h>

#include "base/json.h"

enum { EVENT_BYTES_MAX = 6 * 1024 * 1024 };

/* {"Records": [...]}. Set `source_arn` and zero the rest; event_release() it. */
struct lambda_event {
    const char *source_arn;
    struct json json;
    size_t count;
    /* In place of an event, the object that filters see of one record: its fields without the payload,
     * and those of "kinesis" among the others. It needs no event_finish(). */
    bool is_metadata;
};

struct event_record {
    const char *id; /* SHARD:SEQUENCE_NUMBER */
    struct bytes data, partition_key;
    uint64_t arrival_ms;
    uint32_t sub_sequence;
    bool shows_details;
    const struct weir_record_details *details; /* NULL: they are not known */
};

/* The part of such an ID that identifies the record in a response. */
const char *event_sequence_number(const char *id);

/* These return false, and add nothing, if the event is full. The first record always fits. */
bool event_add_record(struct lambda_event *event, const struct event_record *record);
bool event_add_message(struct lambda_event *event, const struct weir_queue_message *message,
                       const char *trace_header);
/* Once. json.failed says whether memory ran out. */
void event_finish(struct lambda_event *event);
void event_release(struct lambda_event *event);

/* Reads the body of a 2xx response to the records with these identifiers, and sets failed[i] for those
 * in its batchItemFailures. INVALID: the whole batch has failed, because the body reports an
 * exception or a timeout, or its list is malformed or names another record. Without identifiers
 * the list is ignored. */
NODISCARD enum status event_read_response(struct bytes body, const char *const *ids, size_t count,
                                          bool *failed, struct error *error);
