/* Sends again what the other cluster has lost in a takeover, a restore or a forced recovery.
 *
 * Suppose that offsets 0 to 99 were acknowledged, and the other cluster's shard is back at offset 89.
 * Its mark for the identity is then back at 89 too. So the records are read from the source again and put
 * under their old identity, and libweir leaves out those that are still there. */
#include <inttypes.h>
#include <string.h>

#include "apps/delivery/destination/weir/forwarder.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "client/admin/stream_history.h"
#include "client/producer/marks.h"

enum { GET_MS = 5000 };

/* One span on its way again. */
struct resending {
    struct forwarder *forwarder;
    const struct destination_trial *with;
    struct lane *lane;
    const struct sent_span *span;
    uint64_t shard_created_s;
    bool is_before_merge;        /* the history has only one of that merge's two parents */
    struct weir_mark first_read; /* zero: no record of the span was read */
};

struct sent_history *forwarder_history(struct forwarder *forwarder, struct lane *lane)
{
    if (!forwarder->has_history) {
        const struct lease_memo memo = lease_get_memo(lane->lease);
        (void)pthread_mutex_lock(&lane->lock);
        forwarder->history = history_read(&memo, lane->window.newest.run);
        (void)pthread_mutex_unlock(&lane->lock);
        forwarder->has_history = true;
    }
    return &forwarder->history;
}

static enum status source_failed(const struct weir_error *why, struct error *error)
{
    return error_set(error, STATUS_UNAVAILABLE,
                     "records that the other cluster may have lost cannot be read again: %s",
                     why->text[0] != '\0' ? why->text : "no broker answers");
}

static uint64_t mark_offset(struct weir_mark mark)
{
    return mark.high & ((UINT64_C(1) << ITEM_OFFSET_BITS) - 1);
}

static void close_reader(struct weir_reader **reader)
{
    weir_reader_close(*reader);
}

/* NULL with an error. */
static struct weir_reader *open_source(const struct resending *r,
                                       struct weir_reader_options options, struct error *error)
{
    struct weir_reader *reader = NULL;
    struct weir_error why = {0};
    options.confirm_tip = options.deaggregate = true;
    if (weir_reader_open_detailed(r->with->worker->client, weir_lease_stream(r->lane->lease),
                                  r->span->shard, &options, FORWARDER_OPEN_MS, &reader,
                                  &why) != WEIR_OK) {
        (void)source_failed(&why, error);
        return NULL;
    }
    return reader;
}

/* The caller frees *out, which has no records only if there are no more. */
NODISCARD static enum status read_source(struct weir_reader *reader, struct weir_records **out,
                                         struct error *error)
{
    struct weir_error why = {0};
    *out = NULL;
    return weir_reader_get(reader, GET_MS, out, &why) == WEIR_OK &&
                   ((*out)->count > 0 || (*out)->at_tip || (*out)->ended)
               ? STATUS_OK
               : source_failed(&why, error);
}

/* Where the first lost record can be. A shard without a mark has never got a record of the span, or has
 * lost all of them, or has expired; only recent records are sent there. */
NODISCARD static enum status find_start(const struct resending *r, uint64_t *out,
                                        struct error *error)
{
    struct weir_mark lowest;
    bool has_all = marks_lowest(r->forwarder->producer, &lowest);
    uint64_t offset = mark_offset(lowest);
    enum status status = STATUS_OK;
    if (!has_all && offset > mark_offset(r->span->first)) {
        const struct weir_reader_options recent = {.from = WEIR_AT_TIMESTAMP,
                                                   .timestamp_ms = clock_unix_ms() -
                                                                   r->forwarder->remembered_ms};
        AUTO(close_reader) struct weir_reader *reader = open_source(r, recent, error);
        struct weir_records *records = NULL;
        status = reader == NULL ? STATUS_UNAVAILABLE : read_source(reader, &records, error);
        if (status == STATUS_OK && records->count > 0) {
            offset = min_u64(offset, records->records[0].position.offset);
        }
        weir_records_free(records);
    }
    *out = max_u64(offset, mark_offset(r->span->first));
    return status;
}

/* False: the span is at its end, or the flight has failed. */
static bool put_records(struct resending *r, struct flight *flight,
                        const struct weir_records *records)
{
    bool has_more = records->count > 0;
    for (size_t i = 0; i < records->count && has_more; i++) {
        const struct weir_read_record *read = &records->records[i];
        const struct outgoing record = {
            .key = bytes_of(read->key, read->key_size),
            .data = bytes_of(read->data, read->data_size),
            .mark = {item_index(read->position.generation, read->position.offset),
                     (uint64_t)read->sub_sequence + 1},
            .arrival_ms = read->position.arrival_ms,
            .details = weir_records_details(records, i)};
        has_more = sent_mark_compare(record.mark, r->span->last) <= 0;
        if (has_more && sent_mark_compare(record.mark, r->span->first) >= 0) {
            r->first_read = r->first_read.low == 0 ? record.mark : r->first_read;
            has_more = flight_add(flight, &record);
        }
    }
    return flight_flush(flight) && has_more;
}

NODISCARD static enum status put_from(struct resending *r, uint64_t offset, struct error *error)
{
    char sequence[WEIR_SEQUENCE_NUMBER_BYTES];
    weir_sequence_number(&(struct weir_position){.shard_created_s = r->shard_created_s,
                                                 .shard = r->span->shard,
                                                 .offset = offset},
                         sequence);
    const struct weir_reader_options from = {.from = WEIR_AT_SEQUENCE_NUMBER,
                                             .sequence_number = sequence};
    AUTO(close_reader) struct weir_reader *reader = open_source(r, from, error);
    if (reader == NULL) {
        return STATUS_UNAVAILABLE;
    }
    struct flight *flight = flight_new(&(struct flight_options){.producer = r->forwarder->producer,
                                                                .is_whole = r->forwarder->is_whole,
                                                                .stop = &r->lane->stop});
    if (flight == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    enum status status = STATUS_OK;
    for (bool has_more = true; has_more;) {
        struct weir_records *records = NULL;
        status = atomic_load(&r->lane->stop)
                     ? error_set(error, STATUS_CANCELLED, "the shard is given up")
                     : read_source(reader, &records, error);
        has_more = status == STATUS_OK && put_records(r, flight, records);
        weir_records_free(records);
    }
    bool is_in_doubt;
    enum status landed = forwarder_land(r->forwarder, flight, &is_in_doubt, error);
    return landed != STATUS_OK ? landed : status;
}

/* Children have higher numbers than their parents. */
static bool has_merge_between(const struct weir_stream *source, uint32_t ancestor, uint32_t shard)
{
    while (shard > ancestor && shard < source->shard_count &&
           source->shards[shard].parent_count == 1) {
        shard = source->shards[shard].parents[0];
    }
    return shard > ancestor && shard < source->shard_count &&
           source->shards[shard].parent_count == 2;
}

/* *out_is_kept: the source still has the span's shard. */
NODISCARD static enum status find_shard(struct resending *r, bool *out_is_kept, struct error *error)
{
    struct weir_stream *source = NULL;
    struct weir_error why = {0};
    struct weir_position first = {0};
    if (weir_stream_describe_cached(r->with->worker->client, weir_lease_stream(r->lane->lease),
                                    false, FORWARDER_OPEN_MS, &source, &why) != WEIR_OK) {
        return source_failed(&why, error);
    }
    const struct weir_shard *shard =
        r->span->shard < source->shard_count ? &source->shards[r->span->shard] : NULL;
    *out_is_kept = shard != NULL && strcmp(shard->state, "DELETED") != 0 &&
                   weir_sequence_number_parse(shard->first_sequence_number, &first) == WEIR_OK;
    r->shard_created_s = first.shard_created_s;
    r->is_before_merge = *out_is_kept && has_merge_between(source, r->span->shard,
                                                           weir_lease_shard_number(r->lane->lease));
    weir_stream_free(source);
    return STATUS_OK;
}

static void report_gap(const struct resending *r, const char *which)
{
    delivery_count_gap(r->lane->delivery);
    trace(TRACE_ERROR, "delivery", "%s: the cluster of target %s has lost records of shard %u %s",
          r->lane->delivery->name, r->with->place->name, r->span->shard, which);
}

/* `follows_unknown`: the spans before it are forgotten. */
NODISCARD static enum status resend_span(struct resending *r, bool follows_unknown,
                                         struct error *error)
{
    struct forwarder *forwarder = r->forwarder;
    const struct sent_span *span = r->span;
    bool is_kept = false;
    enum status status = find_shard(r, &is_kept, error);
    if (status != STATUS_OK || !is_kept) {
        return status;
    }
    char identity[IDENTITY_BYTES];
    forwarder_identity(r->lane, r->shard_created_s << 32 | span->shard, span->tag, identity);
    forwarder_close_producer(forwarder); /* its marks may be older than the loss */
    status = forwarder_open(forwarder, r->with, identity, forwarder->is_whole, error);
    if (status != STATUS_OK || (forwarder->retention_s != 0 &&
                                clock_unix_ms() / 1000 > span->sent_s + forwarder->retention_s)) {
        return status;
    }
    const struct weir_mark highest = marks_highest(forwarder->producer);
    bool has_lost = sent_mark_compare(highest, span->last) < 0;
    if (has_lost && r->is_before_merge) { /* at once: a later attempt may find the span whole */
        report_gap(r, "from before a merge, and so probably those of the other parent; weirctl "
                      "delivery rewind delivers them again");
    }
    uint64_t start = 0;
    status = find_start(r, &start, error);
    status = status == STATUS_OK ? put_from(r, start, error) : status;
    const struct weir_mark needed = highest.low != 0 ? highest : span->first;
    bool has_expired =
        has_lost && (r->first_read.low == 0 || sent_mark_compare(r->first_read, needed) > 0);
    if (status == STATUS_OK && (has_expired || (follows_unknown && highest.low == 0))) {
        report_gap(r, has_expired
                          ? "that have expired here"
                          : "from many restarts ago; weirctl delivery rewind delivers them again");
    }
    return status;
}

enum status forwarder_resend(struct forwarder *forwarder, const struct destination_trial *with,
                             struct lane *lane, bool *out_was_recovered, struct error *error)
{
    struct weir_stream_settings *there = NULL;
    enum status status = forwarder_settings(forwarder, with, &there, error);
    if (status != STATUS_OK) {
        return status;
    }
    const char *into = with->plan->spec.into;
    uint64_t created_s = there->shard_count > 0 ? there->shard_created_ms[0] / 1000 : 0;
    uint32_t stream = crc32c((uint32_t)created_s, into, strlen(into));
    uint64_t recoveries = admin_settings_recoveries(there);
    weir_stream_settings_free(there);
    struct sent_history *history = forwarder_history(forwarder, lane);
    if (history->stream != stream) {
        *history =
            (struct sent_history){.run = history->run, .stream = stream, .recoveries = recoveries};
    }
    if (history->recoveries == recoveries) {
        return STATUS_OK;
    }
    *out_was_recovered = true;
    for (size_t i = 0; i < history->count && status == STATUS_OK; i++) {
        struct resending r = {forwarder, with, lane, .span = &history->spans[i]};
        status = resend_span(&r, i == 0 && history->is_cut, error);
    }
    forwarder_close_producer(forwarder);
    if (status == STATUS_OK) {
        history->recoveries = recoveries;
        trace(TRACE_INFO, "delivery",
              "%s, %s: the stream %s was recovered, and records were sent again",
              lane->delivery->name, weir_lease_shard(lane->lease), into);
    }
    return status;
}
