/* What a consumer retries: each error is reported once, and can be looked up while it lasts. */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "base/text.h"
#include "client/consumer/consumer.h"

enum {
    SLOW_JOB_MS = 60 * 1000,
    STARVED_MS = 5 * 60 * 1000, /* as max.poll.interval.ms of Kafka */
    BEHIND_MS = 5000,           /* the age of a record that has waited in a backlog */
};

static struct consumer_trouble *trouble_of(struct weir_consumer *consumer, struct weir_lease *lease)
{
    return lease != NULL ? &lease->trouble : &consumer->sync_trouble;
}

static void report(struct weir_consumer *consumer, const struct weir_lease *lease,
                   struct consumer_trouble *trouble, enum status status, const char *text)
{
    struct weir_error error;
    CHECK(status != STATUS_OK);
    (void)handle_error(&error, status, "%s", text);
    if (trouble->error.status == error.status && strcmp(trouble->error.text, error.text) == 0) {
        return;
    }
    (void)pthread_mutex_lock(&consumer->lock);
    if (trouble->error.status == WEIR_OK) {
        list_push(&consumer->troubles, &trouble->node);
    }
    trouble->error = error;
    (void)pthread_mutex_unlock(&consumer->lock);
    if (lease != NULL) {
        client_log(TRACE_WARNING, "consumer", "%s: %s of %s: %s", consumer->application,
                   lease->shard_id, lease->stream, error.text);
    } else {
        client_log(TRACE_WARNING, "consumer", "%s: %s", consumer->application, error.text);
    }
    if (consumer->processor.trouble != NULL) {
        consumer->processor.trouble(lease, &error, consumer->processor.context);
    }
}

static void end(struct weir_consumer *consumer, struct consumer_trouble *trouble)
{
    if (trouble->error.status != WEIR_OK) {
        (void)pthread_mutex_lock(&consumer->lock);
        list_remove(&trouble->node);
        trouble->error.status = WEIR_OK;
        (void)pthread_mutex_unlock(&consumer->lock);
    }
}

void consumer_trouble(struct weir_consumer *consumer, struct weir_lease *lease, enum status status,
                      const char *text)
{
    report(consumer, lease, trouble_of(consumer, lease), status, text);
}

void consumer_end_trouble(struct weir_consumer *consumer, struct weir_lease *lease)
{
    end(consumer, trouble_of(consumer, lease));
}

/* Whether another worker would serve the shard better. It stays here if another worker would process it at the same time: while its callback runs, or
 * if a program that may have work in hand cannot be told for lack of a thread. */
static bool check_progress(struct weir_lease *lease, uint64_t now)
{
    struct weir_consumer *consumer = lease->consumer;
    if (lease->core.job == JOB_NONE || now < lease->queued_ms + SLOW_JOB_MS) {
        return lease->is_cut_off;
    }
    (void)pthread_mutex_lock(&consumer->lock);
    bool has_begun = lease->begun_ms != 0;
    uint64_t since_ms = has_begun ? lease->begun_ms : max_u64(consumer->begun_ms, lease->queued_ms);
    /* A paused program need not poll. */
    bool waits = !has_begun && core_may_begin(&consumer->core, &lease->core, lease->kind, now);
    consumer->is_starved |= waits && now >= since_ms + STARVED_MS;
    bool is_starved =
        consumer->is_starved && (consumer->core.options.automatic || !lease->core.undo.owed);
    (void)pthread_mutex_unlock(&consumer->lock);
    if ((has_begun || waits) && now >= since_ms + SLOW_JOB_MS) {
        report(consumer, lease, &lease->job_trouble, STATUS_BUSY,
               has_begun ? "its callback has been running for more than a minute"
                         : "no thread has been free for its callback for more than a minute");
    }
    return !has_begun &&
           (lease->is_cut_off || (is_starved && !MUTANT_IS(CONSUMER_MUTANT_KEEPS_WITHOUT_THREADS)));
}

/* It waits for a thread, and other callbacks keep beginning. */
static bool waits_for_turn(struct weir_lease *lease, uint64_t now)
{
    struct weir_consumer *consumer = lease->consumer;
    (void)pthread_mutex_lock(&consumer->lock);
    bool waits = lease->core.job != JOB_NONE && lease->begun_ms == 0 && consumer->begun_ms != 0 &&
                 now < consumer->begun_ms + SLOW_JOB_MS;
    (void)pthread_mutex_unlock(&consumer->lock);
    return waits;
}

/* The age by our wall clock also finds a backlog that was put in one burst. It counts only while
 * more records wait, because that clock may be ahead of the brokers'. */
static bool has_backlog(const struct weir_lease *lease, uint64_t now)
{
    const struct weir_delivery *delivery = &lease->delivery;
    uint64_t behind_ms = (uint64_t)BEHIND_MS + lease->consumer->core.gather_ms;
    if (lease->core.job != JOB_RECORDS || delivery->count == 0) {
        return false;
    }
    uint64_t arrival_ms = delivery->records[delivery->count - 1].position.arrival_ms;
    return now + delivery->behind_ms > lease->queued_ms + behind_ms ||
           (delivery->behind_records > 0 && arrival_ms + behind_ms < clock_unix_ms());
}

void lease_list_progress(struct weir_lease *lease, uint64_t now, Weir__LeaseSync *body)
{
    uint64_t shard = lease->core.shard;
    if (check_progress(lease, now)) {
        body->stalled[body->n_stalled++] = shard;
    }
    bool gathers = lease->core.job == JOB_NONE &&
                   now < core_gathers_until(&lease->consumer->core, &lease->core);
    if (gathers || waits_for_turn(lease, now)) {
        body->queued[body->n_queued++] = shard;
    }
    if (lease->failure.error.status != WEIR_OK) {
        body->failing[body->n_failing++] = shard;
    }
    if (has_backlog(lease, now)) {
        body->behind[body->n_behind++] = shard;
    }
}

void weir_lease_set_error(struct weir_lease *lease, const char *text)
{
    struct bytes line = bytes_of_string(text != NULL ? text : "");
    line.size = utf8_valid(line);
    line = utf8_cut(line, sizeof(lease->job_error) - 1);
    for (size_t i = 0; i < line.size; i++) {
        lease->job_error[i] = (char)(line.data[i] < ' ' ? ' ' : line.data[i]);
    }
    lease->job_error[line.size] = '\0';
}

void lease_note_result(struct weir_lease *lease)
{
    if (lease->is_dead_letter) {
        lease_end_failure(lease);
        return;
    }
    if (!lease->good && lease->kind == JOB_RECORDS) {
        memcpy(lease->failed_error, lease->job_error, sizeof(lease->failed_error));
    }
    if (lease->core.phase != CORE_RUNNING || lease->consumer->core.is_stop_asked) {
        return; /* failing is the way to leave a long callback */
    }
    if (!lease->good) {
        char text[WEIR_ERROR_TEXT_BYTES];
        (void)snprintf(text, sizeof(text),
                       "its callback has failed, and is called again from the checkpoint%s%s",
                       lease->job_error[0] != '\0' ? ": " : "", lease->job_error);
        lease->failed_kind = lease->kind;
        report(lease->consumer, lease, &lease->failure, STATUS_CANCELLED, text);
    } else if (lease->kind == JOB_RECORDS ? lease->core.failures == 0
                                          : lease->kind == lease->failed_kind) {
        lease_end_failure(lease);
    }
}

void lease_note_tip(struct weir_lease *lease)
{
    const struct core_lease *core = &lease->core;
    if (lease->failed_kind == JOB_RECORDS && !core->restart && core->job == JOB_NONE &&
        core->queued_records == 0) {
        lease_end_failure(lease);
    }
}

void lease_end_failure(struct weir_lease *lease)
{
    end(lease->consumer, &lease->failure);
}

void lease_end_job_trouble(struct weir_lease *lease)
{
    end(lease->consumer, &lease->job_trouble);
}

void weir_consumer_trouble(struct weir_consumer *consumer, struct weir_error *out)
{
    if (handle_is_inherited(consumer->client)) {
        out->status = handle_check_blocking(consumer->client, out);
        return;
    }
    (void)pthread_mutex_lock(&consumer->lock);
    *out = list_empty(&consumer->troubles)
               ? (struct weir_error){.status = WEIR_OK}
               : CONTAINER_OF(consumer->troubles.next, struct consumer_trouble, node)->error;
    (void)pthread_mutex_unlock(&consumer->lock);
}
