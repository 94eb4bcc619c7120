#include "apps/delivery/destination/iceberg/sample.h"

#include "apps/analytics/stated/stated.h"
#include "apps/delivery/function/function.h"
#include "apps/delivery/record/decoded.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/trace.h"
#include "lib/delivery/spec/metadata.h"
#include "lib/record/change.h"
#include "lib/record/evolve.h"

enum {
    SAMPLE_BYTES = 64 * 1024 * 1024,
    SAMPLE_MS = 15000,
    TRIAL_SAMPLE_MS = 2000,
    SAMPLE_SCHEMA_MS = 1000
};

struct sample {
    struct worker *worker;
    const struct plan *plan;
    const atomic_bool *stop;
    struct infer *infer;
    struct buf schemas; /* these two: as in struct bundle */
    struct serde_writers writers;
    struct decoding room;
    struct column_notices notices;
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
    AUTO(buf_release) struct buf metadata = {0};
    for (const struct item *item; !sample->failed && (item = group_next(&in, &record)) != NULL;) {
        metadata.size = 0;
        if (item->writer != 0) { /* its schema states the other columns */
            sample->failed = decoder_metadata(group, item, &metadata) != STATUS_OK;
            record = buf_bytes(&metadata);
        }
        sample->failed |= !sample_skips(&sample->plan->spec, record) &&
                          infer_add(sample->infer, record) != STATUS_OK;
    }
}

/* Returns the size of its rows. */
static uint64_t sample_record(struct sample *sample, const struct weir_read_record *record,
                              const struct weir_record_details *details)
{
    AUTO(bundle_release)
    struct bundle bundle = {.schemas = sample->schemas, .writers = sample->writers};
    const struct plan *plan = sample->plan;
    const struct item item = {.arrival_ms = record->position.arrival_ms};
    struct source_record source = source_record_of(record, details);
    uint64_t bytes = 0;
    /* A record whose schema is not at hand gets its columns when it is delivered. */
    bool is_decoded = record_decode(&plan->spec, plan->registry,
                                    clock_steady_ms() < sample->until_ms ? SAMPLE_SCHEMA_MS : 0,
                                    &source, &sample->room, &(struct error){0}) == STATUS_OK;
    sample->failed |= is_decoded && plan_wants_record(plan, record) &&
                      record_add(&plan->spec, &plan->columns, &source, &item, &bundle) != STATUS_OK;
    bundle_complete(&bundle, &plan->spec);
    for (size_t i = 0; i < bundle.count; i++) {
        if (group_is_in(&bundle.groups[i], WINDOW_DATA)) {
            sample_group(sample, &bundle.groups[i]);
            bytes += bundle.groups[i].data.size;
        }
    }
    sample->schemas = bundle.schemas;
    sample->writers = bundle.writers;
    bundle.schemas = (struct buf){0};
    bundle.writers = (struct serde_writers){0};
    return bytes;
}

static bool sample_goes_on(const struct sample *sample)
{
    return !sample->failed && !atomic_load(sample->stop) && clock_steady_ms() < sample->until_ms;
}

static enum weir_status sample_shard(struct sample *sample, uint32_t shard, uint64_t bytes_max,
                                     struct weir_error *error)
{
    struct weir_reader *reader = NULL;
    uint64_t bytes = 0;
    enum weir_status status =
        weir_reader_open_detailed(sample->worker->client, sample->plan->spec.source, shard,
                                  &sample->from, WORKER_CALL_MS, &reader, error);
    for (bool more = status == WEIR_OK; more && bytes < bytes_max && sample_goes_on(sample);) {
        struct weir_records *records = NULL;
        status = weir_reader_get(reader, WORKER_CALL_MS, &records, error);
        more = status == WEIR_OK && records->count > 0 && !records->at_tip;
        for (size_t i = 0; status == WEIR_OK && i < records->count && bytes < bytes_max; i++) {
            bytes += sample_record(sample, &records->records[i], weir_records_details(records, i));
        }
        weir_records_free(records);
    }
    weir_reader_close(reader);
    return status;
}

static enum status sample_stream(struct sample *sample, struct error *why)
{
    struct weir_stream *stream = NULL;
    struct weir_error error = {0};
    bool is_described = weir_stream_describe(sample->worker->client, sample->plan->spec.source,
                                             false, WORKER_CALL_MS, &stream, &error) == WEIR_OK;
    bool is_whole = is_described;
    for (uint32_t i = 0; is_described && i < stream->shard_count && sample_goes_on(sample); i++) {
        const char *state = stream->shards[i].state;
        if (strcmp(state, "DELETED") != 0 && strcmp(state, "WAITING") != 0) {
            is_whole &= sample_shard(sample, stream->shards[i].number,
                                     SAMPLE_BYTES / stream->shard_count, &error) == WEIR_OK;
        }
    }
    weir_stream_free(stream);
    if (atomic_load(sample->stop)) {
        return error_set(why, STATUS_CANCELLED, "the shard's lease has ended");
    }
    if (!is_whole && status_is_retryable((enum status)error.status)) {
        return error_set(why, STATUS_UNAVAILABLE,
                         "cannot sample the stream for the new table's columns: %s", error.text);
    }
    if (!is_whole) {
        trace(TRACE_WARNING, "delivery", "%s gets its columns from fewer records: %s",
              sample->plan->spec.table, error.text);
    }
    return STATUS_OK;
}

static void sample_release(struct sample *sample)
{
    infer_free(sample->infer);
    decoding_release(&sample->room);
    buf_release(&sample->schemas);
    serde_writers_release(&sample->writers);
}

/* The group's schemas come first, since the delivery's history is sure to know their names. */
static enum status follow_writers(struct sample *sample, const struct group *group,
                                  struct evolution *e)
{
    AUTO(serde_history_release) struct serde_history history = {0};
    const struct serde_writers *own = group != NULL ? group->writers : NULL;
    enum status status =
        own != NULL ? serde_history_merge(&history, buf_bytes(&own->history)) : STATUS_OK;
    status = status == STATUS_OK ? serde_writers_learn(&sample->writers, &history) : status;
    status = status == STATUS_OK && own != NULL ? serde_writers_follow(own, e, NULL) : status;
    return status == STATUS_OK ? serde_writers_follow(&sample->writers, e, NULL) : status;
}

enum status sample_declared_types(struct worker *worker, const struct spec *spec, struct buf *out,
                                  struct error *error)
{
    const struct stated_request request = {.client = worker->client,
                                           .timeout_ms = WORKER_CALL_MS,
                                           .stream = spec->source,
                                           .unique_keys = spec->unique_keys,
                                           .partition_by = spec->partition_by};
    struct metadata_columns metadata;
    enum status status = spec_keeps_objects(spec) ? stated_by_sql(&request, out, error) : STATUS_OK;
    status = status == STATUS_OK ? metadata_parse(spec->metadata, &metadata, error) : status;
    return status == STATUS_OK && metadata_state_types(&metadata, out) != STATUS_OK
               ? error_set(error, STATUS_NO_MEMORY, "out of memory")
               : status;
}

/* `group` may be NULL. */
static enum status take_sample(struct sample *sample, const struct group *group,
                               struct columns *out, struct error *error)
{
    const struct spec *spec = &sample->plan->spec;
    struct bytes keys[SPEC_UNIQUE_KEYS_MAX];
    AUTO(evolution_release)
    struct evolution e = {.rules = {.keys = keys, .key_count = spec_unique_keys(spec, keys)},
                          .columns = out};
    sample->room.worker = sample->worker;
    enum status status = STATUS_OK;
    sample->from.confirm_tip = sample->from.deaggregate = sample->from.uncounted = true;
    sample->infer = infer_new();
    sample->failed = sample->infer == NULL || (group != NULL && group->schemas.size > 0 &&
                                               buf_append(&sample->schemas, group->schemas.data,
                                                          group->schemas.size) != STATUS_OK);
    if (group != NULL) {
        sample_group(sample, group);
    }
    if (!sample->failed && (group == NULL || infer_counts(sample->infer).objects > 0) &&
        spec->function[0] == '\0' && !spec->has_expressions && !sample->plan->is_one_of_several) {
        status = sample_stream(sample, error);
    }
    AUTO(buf_release) struct buf adopted = {0};
    status =
        status == STATUS_OK ? sample_declared_types(sample->worker, spec, &adopted, error) : status;
    const struct evolve_sample taken = {.values = sample->infer,
                                        .adopted = buf_bytes(&adopted),
                                        .schemas = buf_bytes(&sample->schemas),
                                        .unique_keys = spec->unique_keys,
                                        .partition_by = spec->partition_by,
                                        .has_keys = spec->unique_keys[0] != '\0',
                                        .has_deletions = spec->input == INPUT_DEBEZIUM &&
                                                         spec->function[0] == '\0'};
    if (!sample->failed) {
        infer_mark_keys(sample->infer, spec->unique_keys, spec->partition_by);
    }
    if (sample->failed || follow_writers(sample, group, &e) != STATUS_OK ||
        evolution_take_sample(&e, &taken) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    sample->notices = e.notices;
    return status != STATUS_OK || e.changes == 0
               ? status
               : columns_parse((const char *)e.text.data, out, error);
}

enum status sample_for_table(const struct sending *s, const struct group *group,
                             struct columns *out, struct column_notices *notices,
                             struct error *error)
{
    bool delivers_all =
        s->plan->spec.from == SPEC_TRIM_HORIZON && s->transfer->parcel.origin.offset == 0;
    AUTO(sample_release)
    struct sample sample = {.worker = s->transfer->worker,
                            .plan = s->plan,
                            .stop = s->transfer->stop,
                            .from = {.from = delivers_all ? WEIR_TRIM_HORIZON : WEIR_AT_TIMESTAMP,
                                     .timestamp_ms = delivers_all ? 0 : group->first_ms},
                            .until_ms = clock_steady_ms() + SAMPLE_MS};
    enum status status = take_sample(&sample, group, out, error);
    column_notices_merge(notices, &sample.notices);
    return status;
}

void sample_for_trial(struct worker *worker, const struct plan *plan, struct columns *out)
{
    AUTO(sample_release)
    struct sample sample = {.worker = worker,
                            .plan = plan,
                            .stop = &worker->is_stopping,
                            .from = {.from = WEIR_TRIM_HORIZON},
                            .until_ms = clock_steady_ms() + TRIAL_SAMPLE_MS};
    status_ignore(take_sample(&sample, NULL, out, &(struct error){0}), "the trial checks less");
}
