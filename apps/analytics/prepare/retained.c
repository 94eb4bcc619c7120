/* Asks the cluster which records the inputs still have, and which the outputs have had. A request without a
 * response proves neither, so callers get an error and can try again. */
#include <stdio.h>

#include "apps/analytics/definition/calls.h"
#include "apps/analytics/live/sized.h"
#include "apps/analytics/prepare/internal.h"
#include "base/minmax.h"
#include "client/admin/stream_details.h"

enum { PROBED_SHARDS_MAX = 8, RETENTION_MIN_MS = MS_HOUR, CLOCK_MARGIN_MS = 5 * MS_MINUTE };
/* How far the clock of an output's broker may be behind that of an input's. */
enum { SKEW_MS = 2000 };

/* ---- shards ---- */

static bool lacks_response(enum weir_status status)
{
    return status != WEIR_OK && status != WEIR_NOT_FOUND && status != WEIR_INVALID &&
           status != WEIR_DENIED && status != WEIR_CORRUPT;
}

static void note_silent_shard(const struct weir_stream *stream, uint32_t shard,
                              struct weir_error *doubt)
{
    *doubt = (struct weir_error){.status = WEIR_UNAVAILABLE};
    (void)snprintf(doubt->text, sizeof(doubt->text),
                   "shard %u of %.128s does not respond, so it is unknown which records it has",
                   shard, stream->name);
}

static bool is_shard_deleted(const struct weir_shard *shard)
{
    return strcmp(shard->state, "DELETED") == 0;
}

/* The first records of a shard from that time on, which the caller frees; NULL: it cannot be read. */
static struct weir_records *read_oldest(const struct preparation *p,
                                        const struct weir_stream *stream, uint32_t shard,
                                        int64_t from_ms, struct weir_error *doubt)
{
    struct weir_records *records = NULL;
    enum weir_status status = call_read_first(p->client, stream->name, shard, from_ms,
                                              p->timeout_ms, &records, &(struct weir_error){0});
    if (status == WEIR_OK ? records->count == 0 && !records->at_tip && !records->ended
                          : lacks_response(status)) {
        note_silent_shard(stream, shard, doubt);
    }
    return status == WEIR_OK ? records : NULL;
}

/* ---- inputs ---- */

/* Of the records in some of the shards; TIME_NEVER: none was found. */
static int64_t first_arrival(const struct preparation *p, const struct weir_stream *stream,
                             struct weir_error *doubt)
{
    uint64_t first = TIME_NEVER;
    for (uint32_t i = 0, probed = 0; i < stream->shard_count && probed < PROBED_SHARDS_MAX; i++) {
        if (!stream->shards[i].status_known) {
            continue;
        }
        probed++;
        struct weir_records *records = read_oldest(p, stream, i, 0, doubt);
        if (records && records->count > 0) {
            first = min_u64(first, records->records[0].position.arrival_ms);
        }
        weir_records_free(records);
    }
    return (int64_t)first;
}

/* Whether a shard may have dropped records. Offset 0 is always the first EPOCH_START; the status
 * does not tell whether later offsets held records. */
static bool is_stream_cut(const struct weir_stream *stream, struct weir_error *doubt)
{
    bool is_cut = false;
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct weir_shard *shard = &stream->shards[i];
        is_cut |= shard->log_start > 1 || is_shard_deleted(shard);
        if (!shard->status_known && !is_shard_deleted(shard) &&
            strcmp(shard->state, "WAITING") != 0) {
            note_silent_shard(stream, i, doubt);
        }
    }
    return is_cut;
}

static struct retained find_retained(const struct preparation *p, const struct plan_input *input,
                                     const struct weir_stream *stream, struct weir_error *doubt)
{
    bool reads_all = input->is_table || p->old->from == DEFINITION_FROM_TRIM_HORIZON ||
                     (p->old->from == DEFINITION_FROM_TEXT &&
                      (input->start == START_TRIM_HORIZON || input->start == START_AT_TIME));
    const int64_t read_ms = p->old->start.read_ms != 0 ? p->old->start.read_ms : p->old->since_ms;
    const int64_t began_ms =
        (int64_t)max_u64(stream->created_ms, reads_all ? 0 : (uint64_t)read_ms);
    const int64_t horizon_ms = p->now_ms - (int64_t)stream->retention_hours * MS_HOUR;
    const int64_t latest_ms = p->now_ms - RETENTION_MIN_MS;
    const int64_t earliest_ms = began_ms > horizon_ms ? began_ms : horizon_ms;
    struct retained r = {.created_ms = (int64_t)stream->created_ms,
                         .from_ms = began_ms < horizon_ms ? horizon_ms : 0};
    struct weir_error own = {0};
    const bool is_cut = is_stream_cut(stream, &own);
    if (is_cut && weir_stream_retention_mib(stream) != 0) {
        r.from_ms = p->now_ms; /* the next puts may delete any record that it still has */
        return r;
    }
    const int64_t deleted_ms = (int64_t)admin_stream_deleted_ms(stream);
    r.from_ms = deleted_ms >= earliest_ms ? deleted_ms + 1 : r.from_ms;
    if (earliest_ms >= latest_ms || (!is_cut && own.status == WEIR_OK)) {
        return r;
    }
    const int64_t first_ms = first_arrival(p, stream, &own);
    if (first_ms > earliest_ms) { /* the retention may have been shorter */
        r.from_ms = (int64_t)max_u64(min_u64((uint64_t)first_ms, (uint64_t)latest_ms),
                                     (uint64_t)deleted_ms + 1);
        *doubt = own.status != WEIR_OK ? own : *doubt;
    }
    return r;
}

/* The next pass may then remove any old record. Only the present rows of a table are sure to stay. */
static bool is_compacted(const struct weir_stream *stream)
{
    const Weir__KafkaTopic *topic = admin_stream_attributes(stream)->kafka;
    return topic != NULL && topic->compacts;
}

enum weir_status retention_fetch(const struct preparation *p, const struct plan *plan,
                                 struct retention *out, struct weir_error *error)
{
    *out = (struct retention){.hours = UINT32_MAX};
    for (size_t i = 0; i < plan->input_count; i++) {
        struct weir_stream *stream = NULL;
        out->inputs[i].from_ms = TIME_NEVER;
        enum weir_status status =
            call_describe(p->client, plan->inputs[i].source, true, p->timeout_ms, &stream, error);
        if (status == WEIR_OK) {
            out->hours = min_u64(out->hours, stream->retention_hours);
            out->inputs[i] = find_retained(p, &plan->inputs[i], stream, &out->doubt);
            if (is_compacted(stream) &&
                (plan->inputs[i].is_table || !plan->inputs[i].has_primary_key)) {
                out->inputs[i].from_ms = p->now_ms;
            }
            weir_stream_free(stream);
        } else if (status != WEIR_NOT_FOUND) {
            return status;
        }
    }
    return WEIR_OK;
}

/* Whether the plan expects all rows of a table from this input. */
static bool reads_whole_table(const struct plan_input *input, const struct definition_body *body,
                              bool begins)
{
    if (input->is_table) {
        return input->start == START_LAST || input->start == START_TRIM_HORIZON;
    }
    return begins && input->has_primary_key &&
           (body->from == DEFINITION_FROM_TRIM_HORIZON ||
            (body->from == DEFINITION_FROM_TEXT && input->start == START_TRIM_HORIZON));
}

static bool holds_table(const struct plan *plan, struct bytes source)
{
    bool holds = false;
    for (size_t i = 0; plan && i < plan->input_count; i++) {
        const struct plan_input *input = &plan->inputs[i];
        holds |= bytes_equal(input->source, source) && (input->is_table || input->has_primary_key);
    }
    return holds;
}

/* Whether each shard begins with the first record that it ever got. So does an old stream that was filled today. */
static bool has_first_records(const struct preparation *p, const struct weir_stream *stream)
{
    struct weir_error doubt = {0};
    bool has = admin_stream_deleted_ms(stream) == 0 && !is_stream_cut(stream, &doubt);
    for (uint32_t i = 0; has && doubt.status == WEIR_OK && i < stream->shard_count; i++) {
        const uint64_t stored = weir_stream_records_from(stream, i, 0);
        struct weir_records *oldest = stored > 0 ? read_oldest(p, stream, i, 0, &doubt) : NULL;
        has = stored == 0 ||
              (oldest && oldest->count > 0 &&
               weir_stream_records_from(stream, i, oldest->records[0].position.offset) == stored);
        weir_records_free(oldest);
    }
    return has && doubt.status == WEIR_OK;
}

enum weir_status check_tables_are_whole(const struct preparation *p,
                                        const struct definition_body *body,
                                        const struct plan *before, struct weir_error *error)
{
    const struct preparation fresh = {
        .client = p->client, .timeout_ms = p->timeout_ms, .old = body, .now_ms = p->now_ms};
    for (size_t i = 0; !p->accepts_loss && i < p->plan->input_count; i++) {
        const struct plan_input *input = &p->plan->inputs[i];
        struct weir_stream *stream = NULL;
        struct weir_error doubt = {0};
        if (!reads_whole_table(input, body, !before) || holds_table(before, input->source)) {
            continue;
        }
        if (call_describe(p->client, input->source, true, p->timeout_ms, &stream, error) !=
            WEIR_OK) {
            return error->status;
        }
        const bool is_whole = find_retained(&fresh, input, stream, &doubt).from_ms == 0 ||
                              has_first_records(p, stream);
        weir_stream_free(stream);
        if (!is_whole && doubt.status != WEIR_OK) {
            return call_fail(error, doubt.status, doubt.text);
        }
        if (!is_whole) {
            (void)snprintf(
                error->text, sizeof(error->text),
                "old records of %.*s may have expired, so its table would lack their rows: put all rows into it again if it does, and confirm with --accept-loss",
                NAME_ARGUMENTS(input->source));
            return error->status = WEIR_INVALID;
        }
    }
    return WEIR_OK;
}

enum weir_status retention_of_streams(const struct start_request *r, struct input_times *out,
                                      struct weir_error *error)
{
    const struct preparation p = {
        .client = r->client,
        .timeout_ms = r->timeout_ms,
        .old = &(struct definition_body){.from = DEFINITION_FROM_TRIM_HORIZON},
        .now_ms = r->now_ms + MS_MINUTE};
    enum weir_status status = WEIR_OK;
    *out = (struct input_times){.created_ms = TIME_NEVER};
    for (size_t i = 0; status == WEIR_OK && i < r->plan->input_count; i++) {
        const struct plan_input *input = &r->plan->inputs[i];
        struct weir_stream *stream = NULL;
        struct weir_error doubt = {0};
        int64_t from_ms = 0;
        if (input->is_table) {
            continue;
        }
        if (call_describe(p.client, input->source, true, p.timeout_ms, &stream, error) != WEIR_OK) {
            return error->status;
        }
        if (weir_stream_retention_mib(stream) != 0) {
            status =
                sized_stream_whole_since(p.client, stream->name, p.timeout_ms, &from_ms, error);
        } else {
            from_ms = find_retained(&p, input, stream, &doubt).from_ms;
            from_ms = from_ms != 0 && has_first_records(&p, stream) ? 0 : from_ms;
            status = from_ms != 0 ? call_fail(error, doubt.status, doubt.text) : WEIR_OK;
        }
        out->retained_ms = from_ms > out->retained_ms ? from_ms : out->retained_ms;
        out->created_ms = (int64_t)min_u64((uint64_t)out->created_ms, stream->created_ms);
        out->is_compacted |= is_compacted(stream) && !input->has_primary_key;
        weir_stream_free(stream);
    }
    return status;
}

/* For a rebuild that begins now. A stream that is younger than the application may have replaced another. */
enum weir_status forecast_input_times(const struct preparation *p, struct input_times *out,
                                      struct weir_error *error)
{
    struct preparation later = *p;
    struct retention retention;
    later.now_ms += CLOCK_MARGIN_MS;
    enum weir_status status = retention_fetch(&later, p->plan, &retention, error);
    *out = (struct input_times){.created_ms = TIME_NEVER};
    for (size_t i = 0; i < p->plan->input_count; i++) {
        const struct retained *r = &retention.inputs[i];
        const int64_t from_ms =
            r->from_ms == 0 && r->created_ms > p->old->since_ms ? r->created_ms : r->from_ms;
        out->retained_ms = from_ms > out->retained_ms ? from_ms : out->retained_ms;
        out->created_ms = r->created_ms < out->created_ms ? r->created_ms : out->created_ms;
    }
    return status == WEIR_OK ? call_fail(error, retention.doubt.status, retention.doubt.text)
                             : status;
}

/* ---- outputs ---- */

static bool is_quiet(const struct preparation *p, const struct weir_stream *stream, int64_t from_ms,
                     int64_t until_ms, struct weir_error *doubt)
{
    int64_t age_ms = p->now_ms - (int64_t)max_u64(stream->created_ms, (uint64_t)from_ms);
    bool is_recent = /* the retention may have been shorter */
        from_ms > p->now_ms - RETENTION_MIN_MS && weir_stream_retention_mib(stream) == 0;
    const int64_t deleted_ms = (int64_t)admin_stream_deleted_ms(stream);
    bool is_empty = age_ms < (int64_t)stream->retention_hours * MS_HOUR &&
                    (deleted_ms == 0 || deleted_ms < from_ms - SKEW_MS);
    for (uint32_t i = 0; is_empty && i < stream->shard_count; i++) {
        const struct weir_shard *shard = &stream->shards[i];
        if (is_shard_deleted(shard)) {
            is_empty = is_recent;
            continue;
        }
        if (!shard->status_known) {
            note_silent_shard(stream, i, doubt);
            return false;
        }
        struct weir_records *records = is_recent || shard->log_start <= 1
                                           ? read_oldest(p, stream, i, from_ms - SKEW_MS, doubt)
                                           : NULL;
        is_empty = records &&
                   (records->count > 0 ? (int64_t)records->records[0].position.arrival_ms > until_ms
                                       : records->at_tip || records->ended) &&
                   !records->skipped && !records->lost;
        weir_records_free(records);
    }
    return is_empty;
}

bool forecast_outputs_are_quiet(const struct preparation *p, uint32_t outputs, int64_t from_ms,
                                int64_t until_ms, struct weir_error *doubt)
{
    bool are_quiet = true;
    for (size_t i = 0; are_quiet && i < p->plan->output_count; i++) {
        const struct plan_stream *rows = &p->plan->streams[p->plan->outputs[i].stream];
        if (!(outputs >> i & 1) || (rows->is_updating && !rows->deletion)) {
            continue;
        }
        struct weir_stream *stream = NULL;
        struct weir_error error = {0};
        enum weir_status status = call_describe(p->client, p->plan->outputs[i].target, true,
                                                p->timeout_ms, &stream, &error);
        *doubt = lacks_response(status) ? error : *doubt;
        are_quiet =
            status == WEIR_OK && is_quiet(p, stream, rows->deletion ? 0 : from_ms, until_ms, doubt);
        weir_stream_free(stream);
    }
    return are_quiet;
}
