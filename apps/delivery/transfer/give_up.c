/* When an event source mapping gives records of a stream up, and where it says so. The count of
 * failures is not stored: another worker begins it again. */
#include <stdio.h>
#include <string.h>

#include <weir/topic.h>

#include "apps/delivery/function/function.h"
#include "apps/delivery/transfer/transfer.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/date.h"

enum { SEND_MS = 10000 };

/* The first pending records of a group. */
struct lost_batch {
    const char *condition; /* Lambda's word for the reason */
    size_t count;
    uint64_t invocations;
};

static bool is_exhausted(const struct spec *spec, const struct progress *p)
{
    return spec->batch_tries != 0 && p->failures >= spec->batch_tries;
}

bool mapping_note_failure(const struct sending *s, struct progress *p, enum status status)
{
    const struct spec *spec = &s->plan->spec;
    size_t rest = p->receipt.tried - p->receipt.settled;
    if (!spec->has_mapping || atomic_load(s->transfer->stop)) {
        return false;
    }
    if ((spec->bisects || status == STATUS_TOO_LARGE) && rest > 1) {
        p->most = rest / 2;
        return true;
    }
    p->most = rest; /* no later record joins them, to be given up with fewer tries */
    p->failures++;
    return is_exhausted(spec, p);
}

enum status progress_refuse_invoked(const struct sending *s, struct progress *p, size_t count,
                                    const char *why)
{
    const struct parcel parcel = progress_parcel(s, p);
    struct parcel_reader reader = parcel_reader_of(&parcel);
    p->failures = 0;
    for (size_t i = 0; i < count; i++) {
        struct event_record record;
        parcel_event_record(&parcel, &reader, &record);
        const struct failure failure = {.type = FAILED_FUNCTION,
                                        .code = FUNCTION_ERROR,
                                        .text = why,
                                        .record = record.data,
                                        .attempts = parcel.attempts,
                                        .item = p->group->items[p->first + i],
                                        .ended_ms = record.arrival_ms,
                                        .document = record.id,
                                        .partition_key = record.partition_key,
                                        .origin = reader.origin};
        if (failure_write(&failure, &p->receipt.failed) != STATUS_OK) {
            return STATUS_NO_MEMORY;
        }
        p->receipt.refused++;
        receipt_settle(&p->receipt, p->first + i, 1, RECORD_REFUSED);
    }
    return STATUS_OK;
}

/* ---- Lambda's invocation record ---- */

static void write_time(struct json *json, const char *key, uint64_t unix_ms)
{
    char text[DATE_ISO_BYTES];
    date_write(text, sizeof(text), DATE_ISO_MS, unix_ms);
    json_string(json, key, text);
}

static void write_range(const struct parcel *parcel, size_t count, struct json *json)
{
    struct parcel_reader reader = parcel_reader_of(parcel);
    struct event_record record;
    parcel_event_record(parcel, &reader, &record);
    json_object_begin(json, "KinesisBatchInfo");
    json_text(json, "shardId", bytes_of(record.id, strcspn(record.id, ":")));
    json_string(json, "startSequenceNumber", event_sequence_number(record.id));
    write_time(json, "approximateArrivalOfFirstRecord", record.arrival_ms);
    for (size_t i = 1; i < count; i++) {
        parcel_event_record(parcel, &reader, &record);
    }
    json_string(json, "endSequenceNumber", event_sequence_number(record.id));
    write_time(json, "approximateArrivalOfLastRecord", record.arrival_ms);
    json_number(json, "batchSize", count);
    const char *arn = parcel->spec->arn; /* may be a consumer's */
    json_text(json, "streamArn",
              bytes_of(arn, strnlen(arn, strcspn(arn, "/") + 1 + strlen(parcel->spec->source))));
    json_object_end(json);
}

static void write_notice(const struct parcel *parcel, struct lost_batch batch, struct json *json)
{
    char id[PARCEL_ID_BYTES];
    parcel_id(parcel, batch.count, id);
    json_object_begin(json, NULL);
    write_range(parcel, batch.count, json);
    json_object_begin(json, "requestContext");
    json_string(json, "condition", batch.condition);
    json_number(json, "approximateInvokeCount", batch.invocations);
    json_string(json, "functionArn", parcel->spec->function_arn);
    json_string(json, "requestId", id);
    json_object_end(json);
    if (batch.invocations > 0) {
        json_object_begin(json, "responseContext");
        json_number(json, "statusCode", 200);
        json_string(json, "executedVersion", "$LATEST");
        json_string(json, "functionError", "Unhandled");
        json_object_end(json);
    }
    json_string(json, "version", "1.0");
    write_time(json, "timestamp", clock_unix_ms());
    json_object_end(json);
}

static enum status publish_notice(const struct sending *s, struct bytes notice, struct error *error)
{
    AUTO(json_release) struct json input = {.compact = true};
    struct weir_error why;
    json_object_begin(&input, NULL);
    json_string(&input, "TopicArn", s->plan->failure_topic_arn);
    json_text(&input, "Message", notice);
    json_object_end(&input);
    if (input.failed || buf_append(&input.out, "", 1) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return weir_topic_call(s->transfer->worker->client, "Publish", (const char *)input.out.data,
                           SEND_MS, NULL, &why) == WEIR_OK
               ? STATUS_OK
               : error_set(error, STATUS_UNAVAILABLE, "its OnFailure topic %s: %s",
                           s->plan->spec.failure_topic, why.text);
}

/* To the mapping's queue or topic, if it has one. */
static enum status notify(const struct sending *s, const struct parcel *parcel,
                          struct lost_batch batch, struct error *error)
{
    AUTO(json_release) struct json json = {.compact = true};
    struct delivery *delivery = s->transfer->lane->delivery;
    const char *queue = parcel->spec->failure_queue;
    write_notice(parcel, batch, &json);
    if (json.failed) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (parcel->spec->failure_topic[0] != '\0') {
        return publish_notice(s, buf_bytes(&json.out), error);
    }
    if (queue[0] == '\0') {
        return STATUS_OK;
    }
    const struct weir_queue_entry entry = {.body = json.out.data, .body_size = json.out.size};
    struct weir_error why;
    return weir_queue_send(delivery->worker->client, queue, &entry, 1, SEND_MS, NULL, &why) ==
                   WEIR_OK
               ? STATUS_OK
               : error_set(error, STATUS_UNAVAILABLE, "its OnFailure queue %s: %s", queue,
                           why.text);
}

/* ---- giving up ---- */

/* Whether an operator has rejected the first record, and it has just got a 503 on its own. */
static bool is_rejected(struct delivery *delivery, const struct parcel *parcel,
                        const struct progress *p)
{
    if (!invocation_is_held(p->declines, p->receipt.invocation) || p->receipt.tried != 1) {
        return false;
    }
    struct parcel_reader reader = parcel_reader_of(parcel);
    struct event_record first;
    parcel_event_record(parcel, &reader, &first);
    return delivery_is_bad_record(delivery, first.id);
}

static struct lost_batch find_lost(struct delivery *delivery, const struct parcel *parcel,
                                   const struct progress *p)
{
    const struct spec *spec = parcel->spec;
    size_t most = parcel_count(parcel, spec->batch, SIZE_MAX), old = 0;
    if (is_exhausted(spec, p)) {
        return (struct lost_batch){"RetryAttemptsExhausted", most, p->failures};
    }
    if (is_rejected(delivery, parcel, p)) {
        return (struct lost_batch){"RetryAttemptsExhausted", 1, p->declines};
    }
    uint64_t now_ms = clock_unix_ms();
    while (spec->max_age_ms != 0 && old < most &&
           p->group->items[p->first + old].arrival_ms + spec->max_age_ms < now_ms) {
        old++;
    }
    return (struct lost_batch){"RecordAgeExceeded", old, p->failures};
}

enum status mapping_give_up(const struct sending *s, struct progress *p, struct error *error)
{
    const struct parcel parcel = progress_parcel(s, p);
    const struct lost_batch batch = find_lost(s->transfer->lane->delivery, &parcel, p);
    if (batch.count == 0) {
        return STATUS_NOT_FOUND;
    }
    enum status status = notify(s, &parcel, batch, error);
    if (status != STATUS_OK) {
        return status;
    }
    char why[2 * ERROR_TEXT_BYTES];
    (void)snprintf(why, sizeof(why), "%s%s%s", batch.condition,
                   p->last_failure.text[0] != '\0' ? ": " : "", p->last_failure.text);
    if (progress_refuse_invoked(s, p, batch.count, why) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    p->most = p->failures = p->uncertain_since_ms = p->declines = 0;
    p->last_failure = (struct error){0};
    transfer_retry_done(s, &p->retry);
    return STATUS_OK;
}
