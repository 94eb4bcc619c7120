/* Counts the outcomes of records, from the groups that are sent and their lines of errors, so no sink
 * has to. Whoever delivers a window again sends the same position, and the controllers skip it. */
#include <string.h>

#include "apps/delivery/transfer/destination.h"
#include "apps/delivery/transfer/keep.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/minmax.h"

#define CONVERSION_CODE "DataFormatConversion."

enum { COUNT_WAIT_MS = 100 }; /* how soon it notices that the shard is lost */

void transfer_count_rejected(struct transfer *t, const struct group *group, uint64_t count,
                             const char *reason)
{
    (void)pthread_mutex_lock(&t->lock);
    t->counts.rejected += count;
    flow_reason_copy(t->counts.reason, reason);
    (void)pthread_mutex_unlock(&t->lock);
    transfer_note_rejected(t, group, reason);
}

void transfer_count_objects(struct transfer *t, uint64_t count, uint64_t bytes)
{
    atomic_fetch_add(&t->worker->objects, count);
    atomic_fetch_add(&t->worker->object_bytes, bytes);
    if (t->lane != NULL) {
        atomic_fetch_add(&t->lane->delivery->objects, count);
        atomic_fetch_add(&t->lane->delivery->object_bytes, bytes);
    }
}

void transfer_count_unmatched(struct transfer *t, const struct unmatched *unmatched)
{
    if (t->lane != NULL && unmatched->count > 0) {
        (void)pthread_mutex_lock(&t->worker->lock);
        unmatched_merge(&t->lane->delivery->unmatched, unmatched);
        (void)pthread_mutex_unlock(&t->worker->lock);
    }
}

/* Moves *rest behind the row, if it has it. */
static bool pass_row(struct bytes *rest, struct bytes row)
{
    const uint8_t *at = rest->size == 0 || row.size == 0
                            ? NULL
                            : memmem(rest->data, rest->size, row.data, row.size);
    if (at != NULL) {
        *rest = bytes_of(at + row.size, rest->size - (size_t)(at - rest->data) - row.size);
    }
    return at != NULL;
}

/* A record with several rows can have a line for each. From the first line that is not in the order
 * of the records, each stands for a record. */
uint64_t group_records_with_errors(const struct group *group, struct bytes lines)
{
    AUTO(arena_release) struct arena arena = {0};
    struct group_reader in = group_reader_at(group, 0);
    struct bytes rest = {0};
    uint64_t count = 0;
    while (lines.size > 0 && count < group->records) {
        struct failure failure;
        (void)failure_read(lines, &arena, &failure);
        bool is_found = pass_row(&rest, failure.record);
        count += !is_found;
        while (!is_found && group_next(&in, &rest) != NULL) {
            is_found = pass_row(&rest, failure.record);
        }
        rest.size = is_found ? rest.size : 0;
        if (!pass_row(&lines, bytes_of_string("\n"))) {
            break;
        }
        arena_reuse(&arena);
    }
    return count;
}

void transfer_count_group(struct transfer *t, const struct group *group, struct bytes errors)
{
    AUTO(arena_release) struct arena arena = {0};
    struct failure first = {.code = ""};
    uint64_t rejected = group_is_in(group, WINDOW_ERRORS)
                            ? group->records
                            : group_records_with_errors(group, errors);
    if (rejected > 0) {
        char reason[FLOW_REASON_BYTES];
        transfer_explain_first(t, errors, reason);
        transfer_count_rejected(t, group, rejected, reason);
        first.code = failure_read(errors, &arena, &first) ? first.code : "";
    }
    (void)pthread_mutex_lock(&t->lock);
    t->counts.records += group->records;
    t->counts.unconverted +=
        strncmp(first.code, CONVERSION_CODE, strlen(CONVERSION_CODE)) == 0 ? rejected : 0;
    (void)pthread_mutex_unlock(&t->lock);
}

/* For the names of Firehose's metrics. */
static Weir__FlowIncrement__Destination metric_of(struct transfer *t)
{
    struct error error;
    struct place *place = place_of(&(struct sending){t, t->sink, t->plan}, PLACE_MAIN, &error);
    Weir__FlowIncrement__Destination metric =
        place == NULL ? DESTINATION_METRIC(OTHER) : destination_of(t->worker, place)->metric;
    place_drop(place);
    bool converts = metric == DESTINATION_METRIC(OBJECTS) && t->plan->spec.columns[0] != '\0';
    return converts ? DESTINATION_METRIC(CONVERTED_OBJECTS) : metric;
}

bool transfer_store_counts(struct transfer *t, const struct window_span *span)
{
    const struct lane *lane = t->lane;
    Weir__FlowIncrement increment = increment_of(lane->delivery->id);
    const char *stream = weir_lease_stream(lane->lease); /* an update may name another */
    increment.lane = lane->shard ^ crc32c(0, stream, strlen(stream));
    increment.run = span->note.run;
    increment.offset = span->to.offset;
    increment.sub_sequence = span->to.sub_sequence;
    increment.destination = metric_of(t);
    increment.reason = t->counts.reason;
    increment.unconverted = t->counts.unconverted;
    /* Records in no group were filtered or empty, or were sent before the window moved. */
    uint64_t records = t->counts.records, others = span->records - min_u64(span->records, records);
    if (t->plan == lane->sent_plan) {
        increment.filtered = max_u64(others, lane->sent.filtered);
    } else {
        increment.filtered = min_u64(others, lane->sent.filtered + t->bundle->filtered);
        records += others - increment.filtered;
    }
    increment.rejected = min_u64(t->counts.rejected, records);
    increment.delivered = records - increment.rejected;
    /* Their share of the window's bytes. */
    uint64_t undelivered = span->records - min_u64(span->records, increment.delivered);
    double share = undelivered == 0 ? 1 : (double)increment.delivered / (double)span->records;
    increment.delivered_bytes = (uint64_t)((double)span->bytes * share);
    if (increment.destination == DESTINATION_METRIC(CONVERTED_OBJECTS) ||
        increment.destination == DESTINATION_METRIC(ICEBERG)) {
        increment.converted_bytes = increment.delivered_bytes;
    }
    struct flow_flaws flaws;
    Weir__TableFlaws message;
    transfer_write_flaws(t, increment.rejected, &flaws);
    increment.flaws = flow_flaws_message(&flaws, &message);
    uint64_t ticket = worker_count(t->worker->process, &increment);
    while (!worker_count_wait(t->worker->process, ticket, COUNT_WAIT_MS)) {
        if (atomic_load(t->stop)) {
            return false;
        }
    }
    return true;
}
