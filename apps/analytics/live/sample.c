/* Reads the first records of a stream, to find its columns. */
#include <stdio.h>
#include <weir/details.h>

#include "apps/analytics/live/internal.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "lib/record/details.h"

enum { FURTHER_SAMPLE_MS = 5000 };

struct sampling {
    struct sample_request *request;
    struct sample *sample;
    size_t most; /* records that are still wanted */
    uint64_t until_ms;
    bool
        has_plain; /* a record lacks a header, so later ones that seem to have one are not decoded */
    struct registry *registry; /* NULL: no record has needed it, or there is none */
    struct weir_error choice;  /* why there is none */
    struct error undecoded;    /* of the last record that has a header, but could not be decoded */
};

static uint32_t sample_time_left_ms(uint64_t until_ms)
{
    uint64_t now_ms = clock_steady_ms();
    return now_ms < until_ms ? (uint32_t)(until_ms - now_ms) : 1;
}

static bool wants_further_records(struct sample *sample, uint64_t until_ms)
{
    if (clock_steady_ms() >= until_ms) {
        sample_cut_short(sample);
    }
    return !sample_is_full(sample) && sample_has_empty_column(sample);
}

static void open_sample_registry(struct sampling *s)
{
    struct sample_request *request = s->request;
    if (!s->registry && s->choice.status == WEIR_OK &&
        live_choose_registry(request->client, request->timeout_ms, request->choice,
                             request->registry, &s->choice) == WEIR_OK) {
        s->registry = registry_open(request->client, request->registry);
    }
}

/* A record that does not fit its schema is left out. False: the schema cannot be fetched. */
static bool sample_framed(struct sampling *s, const struct framing *framing,
                          const struct weir_record_details *details)
{
    struct framing of_key;
    uint32_t wait_ms = s->request->timeout_ms;
    AUTO(buf_release) struct buf value = {0};
    AUTO(buf_release) struct buf key = {0};
    struct decoded_record decoded = {0};
    struct error why;
    open_sample_registry(s);
    enum status status = registry_decode(s->registry, framing, wait_ms, &value,
                                         &decoded.value_schema, &s->undecoded);
    if (status != STATUS_OK) {
        s->undecoded.status = status;
        return !registry_must_wait(status);
    }
    if (details && decoded.value_schema &&
        details_framing(details, details_key(details), FRAMING_KEY, &of_key)) {
        status_ignore(
            registry_decode(s->registry, &of_key, wait_ms, &key, &decoded.key_schema, &why),
            "a key that cannot be decoded gets no columns");
    }
    decoded.value = buf_bytes(&value);
    sample_add_decoded(s->sample, &decoded);
    return true;
}

/* The first read adds up to s->most records. Later ones are only for empty columns, and may fail. */
static enum weir_status sample_shard(struct sampling *s, struct weir_reader *reader,
                                     uint32_t timeout_ms, struct weir_error *error)
{
    struct sample *sample = s->sample;
    uint64_t until_ms = s->until_ms;
    for (bool is_first = true, goes_on = true; goes_on; is_first = false) {
        struct weir_records *records = NULL;
        enum weir_status status = weir_reader_get(
            reader, is_first ? timeout_ms : sample_time_left_ms(until_ms), &records, error);
        if (status != WEIR_OK) {
            sample_cut_short(sample);
            return is_first ? status : WEIR_OK;
        }
        for (size_t k = 0; k < records->count; k++) {
            struct bytes record = bytes_of(records->records[k].data, records->records[k].data_size);
            bool is_wanted = is_first && s->most > 0;
            s->most -= is_wanted;
            const struct weir_record_details *details = weir_records_details(records, k);
            struct framing framing;
            bool is_framed =
                s->request->choice && details_framing(details, record, FRAMING_VALUE, &framing);
            s->has_plain |= !is_framed && record.size > 0 && !sample_stated(sample);
            if (!is_framed || s->has_plain) {
                (is_wanted ? sample_add : sample_add_further)(sample, record);
            } else if (is_wanted && !sample_framed(s, &framing, details)) {
                weir_records_free(records);
                return call_fail(error, WEIR_UNAVAILABLE, s->undecoded.text);
            }
        }
        goes_on = records->count > 0 && records->records_behind > 0 &&
                  wants_further_records(sample, until_ms);
        weir_records_free(records);
    }
    return WEIR_OK;
}

static enum weir_status sample_shards(struct sampling *s, uint64_t from_ms,
                                      struct weir_error *error)
{
    struct weir_client *client = s->request->client;
    const char *name = s->request->stream;
    uint32_t timeout_ms = s->request->timeout_ms;
    struct sample *sample = s->sample;
    const struct weir_reader_options from = {.from = from_ms != 0 ? WEIR_AT_TIMESTAMP
                                                                  : WEIR_TRIM_HORIZON,
                                             .timestamp_ms = from_ms,
                                             .confirm_tip = true,
                                             .deaggregate = true,
                                             .read_bytes = 65536,
                                             .uncounted = true};
    struct weir_stream *stream = NULL;
    enum weir_status status = weir_stream_describe(client, name, false, timeout_ms, &stream, error);
    uint64_t until_ms = s->until_ms =
        clock_steady_ms() + min_u64(FURTHER_SAMPLE_MS, timeout_ms / 2);
    for (uint32_t i = 0;
         status == WEIR_OK && (s->most > 0 || wants_further_records(sample, until_ms)) &&
         i < stream->shard_count;
         i++) {
        struct weir_reader *reader = NULL;
        if (strcmp(stream->shards[i].state, "DELETED") == 0 ||
            strcmp(stream->shards[i].state, "WAITING") == 0) {
            continue;
        }
        bool is_needed = s->most > 0;
        uint32_t wait_ms = is_needed ? timeout_ms : sample_time_left_ms(until_ms);
        status = (s->request->choice ? weir_reader_open_detailed : weir_reader_open)(
            client, name, i, &from, wait_ms, &reader, error);
        if (status == WEIR_OK) {
            status = sample_shard(s, reader, wait_ms, error);
        }
        if (status != WEIR_OK && !is_needed) {
            sample_cut_short(sample);
            status = WEIR_OK;
        }
        weir_reader_close(reader);
    }
    weir_stream_free(stream);
    return status;
}

enum weir_status live_sample(struct sample_request *request, struct sample *sample,
                             struct weir_error *error)
{
    struct sampling s = {.request = request, .sample = sample, .most = request->most};
    enum weir_status status = sample_shards(&s, 0, error);
    if (status == WEIR_OK && request->also_from_ms != 0) {
        s.most = request->most;
        status = sample_shards(&s, request->also_from_ms, error);
    }
    registry_close(s.registry);
    if (status == WEIR_OK && s.undecoded.status != STATUS_OK && !s.has_plain &&
        !sample_stated(sample)) {
        char text[2 * sizeof(error->text)];
        (void)snprintf(text, sizeof(text), "a record cannot be read, because %.200s%s%.200s",
                       s.undecoded.text, s.registry ? "" : ": ", s.registry ? "" : s.choice.text);
        return call_fail(error, WEIR_INVALID, text);
    }
    return status;
}
