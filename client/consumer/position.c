/* Where a program is in its shards: positions that it keeps by itself, and its lag. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "client/consumer/consumer.h"

void weir_extended_sequence_number(const struct weir_read_record *record,
                                   char out[WEIR_EXTENDED_SEQUENCE_NUMBER_BYTES])
{
    weir_sequence_number(&record->position, out);
    if (record->aggregated) {
        size_t length = strlen(out);
        (void)snprintf(out + length, WEIR_EXTENDED_SEQUENCE_NUMBER_BYTES - length, ":%" PRIu32,
                       record->sub_sequence);
    }
}

static bool parse_extended(const char *text, struct weir_read_record *out)
{
    char sequence[WEIR_SEQUENCE_NUMBER_BYTES];
    size_t length = strcspn(text, ":");
    if (length >= sizeof(sequence)) {
        return false;
    }
    memcpy(sequence, text, length);
    sequence[length] = '\0';
    out->aggregated = text[length] == ':';
    if (out->aggregated) {
        const char *sub = text + length + 1;
        size_t digits = strspn(sub, "0123456789");
        if (digits == 0 || digits > 9 || sub[digits] != '\0') {
            return false;
        }
        out->sub_sequence = (uint32_t)strtoul(sub, NULL, 10);
    }
    return weir_sequence_number_parse(sequence, &out->position) == WEIR_OK;
}

enum weir_status weir_lease_seek(struct weir_lease *lease, const char *after,
                                 struct weir_error *error)
{
    struct weir_consumer *consumer = lease->consumer;
    struct weir_read_record record = {0};
    if (handle_is_inherited(consumer->client)) {
        return handle_check_blocking(consumer->client, error);
    }
    if (after == NULL || !parse_extended(after, &record)) {
        return handle_error(error, STATUS_INVALID, "'%.80s' is not an extended sequence number",
                            after != NULL ? after : "");
    }
    (void)pthread_mutex_lock(&consumer->lock);
    const char *wrong =
        !lease->is_initialising                  ? "it can seek only while it is being assigned"
        : record.position.shard != lease->number ? "the sequence number is of another shard"
        : record.position.shard_created_s != lease->start.shard_created_s
            ? "the sequence number is of another stream, perhaps a deleted one of the same name"
            : NULL;
    if (wrong == NULL) {
        lease->sought = mark_behind(&record);
    }
    (void)pthread_mutex_unlock(&consumer->lock);
    return wrong == NULL ? WEIR_OK
                         : handle_error(error, STATUS_INVALID, "%s of %s: %s", lease->shard_id,
                                        lease->stream, wrong);
}

/* ---- lag ---- */

void lease_note_lag(struct weir_lease *lease)
{
    const struct core_lease *core = &lease->core;
    if (core->phase != CORE_RUNNING || core->restart) {
        return; /* what was read ahead is dropped, but not processed */
    }
    struct lease_lag lag = {.records = lease->tip_records + core->queued_records +
                                       (core->job == JOB_RECORDS ? core->undo.count : 0),
                            .oldest_ms = lease->newest_ms,
                            .is_upper_bound = lease->tip_records > 0 && lease->tip_is_upper_bound};
    if (!list_empty(&core->batches)) {
        const struct core_batch *batch = CONTAINER_OF(core->batches.next, struct core_batch, node);
        lag.oldest_ms = batch->records[batch->taken - batch->given].position.arrival_ms;
    }
    (void)pthread_mutex_lock(&lease->consumer->lock);
    lease->lag = lag;
    list_remove(&lease->lagging);
    if (lag.records > 0) {
        list_push(&lease->consumer->lagging, &lease->lagging);
    }
    (void)pthread_mutex_unlock(&lease->consumer->lock);
}

void weir_consumer_get_lag(struct weir_consumer *consumer, struct weir_consumer_lag *out)
{
    *out = (struct weir_consumer_lag){0};
    if (handle_is_inherited(consumer->client)) {
        return;
    }
    uint64_t now = clock_unix_ms();
    (void)pthread_mutex_lock(&consumer->lock);
    LIST_FOR_EACH (node, &consumer->lagging) {
        const struct lease_lag *lag = &CONTAINER_OF(node, struct weir_lease, lagging)->lag;
        out->records += lag->records;
        out->is_upper_bound |= lag->is_upper_bound;
        if (lag->oldest_ms != 0) {
            out->age_ms = max_u64(out->age_ms, now > lag->oldest_ms ? now - lag->oldest_ms : 1);
        }
    }
    (void)pthread_mutex_unlock(&consumer->lock);
}
