#include "apps/delivery/server/sample.h"

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/trace.h"
#include "lib/record/change.h"
#include "lib/record/infer.h"

enum { SAMPLE_BYTES = 64 * 1024 * 1024, SAMPLE_MS = 15000 };

struct sample {
    const struct sending *s;
    struct infer *infer;
    struct weir_reader_options from;
    uint64_t until_ms; /* steady */
    bool failed;       /* out of memory */
};

bool sample_skips(const struct spec *spec, struct bytes record)
{
    return record_is_blank(record) || (spec->unique_keys[0] != '\0' && change_is_deletion(record));
}

static void sample_group(struct sample *sample, const struct group *group)
{
    struct group_reader in = group_reader_at(group, 0);
    struct bytes record;
    while (!sample->failed && group_next(&in, &record) != NULL) {
        sample->failed = !sample_skips(&sample->s->plan->spec, record) &&
                         infer_add(sample->infer, record) != STATUS_OK;
    }
}

/* Returns the size of its rows. */
static uint64_t sample_record(struct sample *sample, const struct weir_read_record *record)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    const struct plan *plan = sample->s->plan;
    const struct item item = {.arrival_ms = record->position.arrival_ms};
    uint64_t bytes = 0;
    sample->failed |=
        plan_wants_record(plan, record) &&
        record_add(&plan->spec, &plan->columns, bytes_of(record->data, record->data_size),
                   bytes_of(record->key, record->key_size), &item, &bundle) != STATUS_OK;
    for (size_t i = 0; i < bundle.count; i++) {
        if (group_is_in(&bundle.groups[i], WINDOW_DATA)) {
            sample_group(sample, &bundle.groups[i]);
            bytes += bundle.groups[i].data.size;
        }
    }
    return bytes;
}

static bool sample_goes_on(const struct sample *sample)
{
    return !sample->failed && !atomic_load(sample->s->transfer->stop) &&
           clock_steady_ms() < sample->until_ms;
}

static enum weir_status sample_shard(struct sample *sample, uint32_t shard, uint64_t bytes_max,
                                     struct weir_error *error)
{
    struct weir_reader *reader = NULL;
    uint64_t bytes = 0;
    enum weir_status status =
        weir_reader_open(sample->s->transfer->worker->client, sample->s->plan->spec.source, shard,
                         &sample->from, WORKER_CALL_MS, &reader, error);
    for (bool more = status == WEIR_OK; more && bytes < bytes_max && sample_goes_on(sample);) {
        struct weir_records *records = NULL;
        status = weir_reader_get(reader, WORKER_CALL_MS, &records, error);
        more = status == WEIR_OK && records->count > 0 && !records->at_tip;
        for (size_t i = 0; status == WEIR_OK && i < records->count && bytes < bytes_max; i++) {
            bytes += sample_record(sample, &records->records[i]);
        }
        weir_records_free(records);
    }
    weir_reader_close(reader);
    return status;
}

static enum status sample_stream(struct sample *sample, struct error *why)
{
    const struct transfer *t = sample->s->transfer;
    struct weir_stream *stream = NULL;
    struct weir_error error = {0};
    bool is_described = weir_stream_describe(t->worker->client, sample->s->plan->spec.source, false,
                                             WORKER_CALL_MS, &stream, &error) == WEIR_OK;
    bool is_whole = is_described;
    for (uint32_t i = 0; is_described && i < stream->shard_count && sample_goes_on(sample); i++) {
        const char *state = stream->shards[i].state;
        if (strcmp(state, "DELETED") != 0 && strcmp(state, "WAITING") != 0) {
            is_whole &= sample_shard(sample, stream->shards[i].number,
                                     SAMPLE_BYTES / stream->shard_count, &error) == WEIR_OK;
        }
    }
    weir_stream_free(stream);
    if (atomic_load(t->stop)) {
        return error_set(why, STATUS_CANCELLED, "the shard's lease has ended");
    }
    if (!is_whole && status_is_retryable((enum status)error.status)) {
        return error_set(why, STATUS_UNAVAILABLE,
                         "cannot sample the stream for the new table's columns: %s", error.text);
    }
    if (!is_whole) {
        trace(TRACE_WARNING, "delivery", "%s infers its columns from fewer records: %s",
              t->parcel.delivery, error.text);
    }
    return STATUS_OK;
}

enum status sample_columns(const struct sending *s, const struct group *group, struct columns *out,
                           struct error *error)
{
    AUTO(buf_release) struct buf text = {0};
    const struct spec *spec = &s->plan->spec;
    bool delivers_all = spec->from == SPEC_TRIM_HORIZON && s->transfer->parcel.origin.offset == 0;
    struct sample sample = {.s = s,
                            .infer = infer_new(),
                            .from = {.from = delivers_all ? WEIR_TRIM_HORIZON : WEIR_AT_TIMESTAMP,
                                     .timestamp_ms = delivers_all ? 0 : group->first_ms,
                                     .confirm_tip = true,
                                     .deaggregate = true,
                                     .uncounted = true},
                            .until_ms = clock_steady_ms() + SAMPLE_MS};
    if (sample.infer == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    enum status status = STATUS_OK;
    sample_group(&sample, group);
    if (infer_counts(sample.infer).objects > 0 && spec->function[0] == '\0' &&
        !spec->has_expressions) {
        status = sample_stream(&sample, error);
    }
    if (spec->unique_keys[0] != '\0') {
        infer_leave_out(sample.infer, CHANGE_DELETED);
    } else if (spec->input == INPUT_DEBEZIUM && spec->function[0] == '\0' &&
               infer_counts(sample.infer).objects > 0) { /* its first snapshot has no deletion */
        sample.failed |=
            infer_add(sample.infer, bytes_of_string("{\"" CHANGE_DELETED "\":true}")) != STATUS_OK;
    }
    sample.failed |= infer_write(sample.infer, &text) != STATUS_OK;
    infer_free(sample.infer);
    if (sample.failed || buf_append(&text, "", 1) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return status != STATUS_OK || text.size == 1
               ? status
               : columns_parse((const char *)text.data, out, error);
}
