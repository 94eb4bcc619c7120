/* What the functions of streams and of queues share: their filters, and the evidence by
 * which lib/function decides whether a failure uses an attempt. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "apps/delivery/function/function.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "lib/topics/filter.h"

enum { RECENT_MS = 1000 };

/* ---- stream consumers ---- */

/* `id` is NAME:CREATED, the end of an ARN. A new consumer of the same name is another one. */
static bool has_stream_consumer(const struct weir_stream_settings *stream, const char *id)
{
    for (size_t i = 0; i < stream->consumer_count; i++) {
        char own[SPEC_NAME_BYTES * 2];
        (void)snprintf(own, sizeof(own), "%s:%" PRIu64, stream->consumers[i].name,
                       stream->consumers[i].created_ms / 1000);
        if (strcmp(own, id) == 0) {
            return true;
        }
    }
    return false;
}

bool delivery_lacks_stream_consumer(struct delivery *delivery)
{
    const struct spec *spec = delivery->plan == NULL ? NULL : &delivery->plan->spec;
    const char *last_slash = spec != NULL && spec->has_mapping ? strrchr(spec->arn, '/') : NULL;
    if (last_slash == NULL || last_slash == strchr(spec->arn, '/')) {
        return false;
    }
    struct weir_stream_settings *stream = NULL;
    bool has_lacked = delivery->last_result == REPORT_NO_CONSUMER;
    if (weir_stream_settings_cached(delivery->worker->client, spec->source, WORKER_CALL_MS, &stream,
                                    NULL) != WEIR_OK) {
        return has_lacked; /* reading the stream reports why */
    }
    bool lacks = !has_stream_consumer(stream, last_slash + 1);
    weir_stream_settings_free(stream);
    if (lacks) {
        delivery->last_result = REPORT_NO_CONSUMER;
        delivery_block(
            delivery,
            "its stream consumer is deregistered: delete the mapping, and create one for the stream or another consumer");
    } else if (has_lacked) { /* the cache was older than the consumer */
        delivery->last_result = REPORT_NOT_INVOKED;
        delivery_block(delivery, "");
    }
    return lacks;
}

/* ---- filters ---- */

static bool passes_filters(const struct plan *plan, const struct json *metadata,
                           struct bytes payload)
{
    bool matches = true;
    enum status status =
        plan->patterns.count > 0
            ? patterns_test(&plan->patterns, buf_bytes(&metadata->out), payload, &matches)
            : filter_test(plan->filter, &(struct filter_message){.body = payload}, &matches);
    CHECK(status == STATUS_OK && !metadata->failed); /* no memory: the next worker reads it again */
    return matches;
}

bool plan_wants_record(const struct plan *plan, const struct weir_read_record *record)
{
    if (!plan->spec.invokes || (plan->filter == NULL && plan->patterns.count == 0)) {
        return true;
    }
    AUTO(event_release)
    struct lambda_event event = {.source_arn = plan->spec.arn, .is_metadata = true};
    if (plan->patterns.needs_metadata) {
        char number[WEIR_SEQUENCE_NUMBER_BYTES], id[PARCEL_DOCUMENT_BYTES + 32];
        weir_sequence_number(&record->position, number);
        (void)snprintf(id, sizeof(id), "shardId-%012u:%s", record->position.shard, number);
        const struct event_record metadata = {.id = id,
                                              .partition_key =
                                                  bytes_of(record->key, record->key_size),
                                              .arrival_ms = record->position.arrival_ms};
        (void)event_add_record(&event, &metadata);
    }
    return passes_filters(plan, &event.json, bytes_of(record->data, record->data_size));
}

bool plan_wants_message(const struct plan *plan, const struct weir_queue_message *message)
{
    AUTO(event_release)
    struct lambda_event event = {.source_arn = plan->spec.arn, .is_metadata = true};
    if (plan->patterns.needs_metadata) {
        (void)event_add_message(&event, message, weir_queue_trace_header(message));
    }
    return passes_filters(plan, &event.json, bytes_of(message->body, message->body_size));
}

/* ---- attempts ---- */

static uint64_t uncertain_ms(const struct attempt *attempt)
{
    return attempt->uncertain_since_ms == 0 ? 0 : attempt->started_ms - attempt->uncertain_since_ms;
}

/* A GET would not do: a proxy may respond to that by itself. */
static bool responds_to_empty_event(struct sink *sink, const struct target *target,
                                    const struct spec *spec)
{
    AUTO(event_release) struct lambda_event event = {.source_arn = spec->arn};
    struct function_call call = {.spec = spec, .event = &event};
    status_ignore(sink_invoke(sink, target, &call, &(struct error){0}),
                  "an exception is a response");
    return invocation_has_run(call.result);
}

void attempt_begin(struct attempt *attempt, struct sink *sink, const struct target *target,
                   const struct spec *spec)
{
    bool counts_attempts = spec->from_queue || spec->batch_tries != 0 || spec->bisects;
    attempt->delivery->invocations++;
    attempt->started_ms = clock_steady_ms();
    bool is_suspect = uncertain_ms(attempt) >= INVOCATION_GRACE_MS ||
                      attempt->declines >= INVOCATION_DECLINES_SUSPECT;
    attempt->is_up = counts_attempts && is_suspect &&
                     (attempt->delivery->responded_ms + RECENT_MS > attempt->started_ms ||
                      responds_to_empty_event(sink, target, spec));
}

bool attempt_end(struct attempt *attempt, enum invocation_result result)
{
    struct delivery *delivery = attempt->delivery;
    bool counts = invocation_uses_attempt(result, uncertain_ms(attempt), attempt->is_up);
    delivery->invocations--;
    delivery->last_result = result == INVOCATION_SUCCEEDED ? REPORT_SUCCEEDED : REPORT_FAILED;
    if (invocation_has_run(result)) {
        delivery->responded_ms = attempt->started_ms;
    } else if (result == INVOCATION_UNCERTAIN && attempt->uncertain_since_ms == 0) {
        attempt->uncertain_since_ms = attempt->started_ms;
    }
    attempt->declines = invocation_count_declines(attempt->declines, result, attempt->is_up);
    return counts || attempt->declines == INVOCATION_DECLINES_PROVEN;
}

void attempt_explain_hold(const struct delivery *delivery, const char *id, const char *line,
                          struct error *error)
{
    (void)error_set(error, STATUS_UNAVAILABLE,
                    "the function responds with 503 to %.90s, so its %s waits; "
                    "if that is no outage but a bad record: weirctl delivery reject %s ID",
                    id, line, delivery->name);
}

bool delivery_is_bad_record(struct delivery *delivery, const char *id)
{
    (void)pthread_mutex_lock(&delivery->lock);
    bool is_bad = strcmp(delivery->bad_record, id) == 0;
    (void)pthread_mutex_unlock(&delivery->lock);
    return is_bad;
}

bool delivery_set_pausing(struct delivery *delivery, bool is_pausing)
{
    if (delivery->consumer == NULL || !delivery->plan->spec.invokes ||
        (!is_pausing && !delivery->is_pausing)) {
        return false;
    }
    bool is_busy = delivery->invocations > 0;
    delivery->is_pausing = is_pausing;
    (void)pthread_mutex_lock(&delivery->lock);
    LIST_FOR_EACH (node, &delivery->lanes) {
        struct lane *lane = CONTAINER_OF(node, struct lane, node);
        lane_input(lane, &(struct window_input){.type = is_pausing ? WINDOW_STOP : WINDOW_RESUME});
        (void)pthread_mutex_lock(&lane->lock);
        is_busy |= lane->window.leased && lane->window.under_way != WINDOW_WAIT &&
                   lane->trouble[0] == '\0';
        (void)pthread_mutex_unlock(&lane->lock);
    }
    (void)pthread_mutex_unlock(&delivery->lock);
    return is_pausing && is_busy;
}
