/* Reads some records of a stream, to find its columns. */
#include <stdio.h>
#include <weir/details.h>

#include "apps/analytics/live/internal.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "lib/record/details.h"
#include "lib/sql/record/discover.h"

enum { FURTHER_SAMPLE_MS = 5000, PERIOD_RECORDS = 20000, PERIOD_BYTES = 16 << 20 };

struct sampling {
    struct sample_request *request;
    struct sample *sample;
    size_t most; /* records that are still wanted */
    uint64_t until_ms;
    uint64_t period_records, period_bytes; /* that were read of it */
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

/* False: its schema cannot be fetched. */
static bool sample_record(struct sampling *s, const struct weir_records *records, size_t k,
                          bool is_wanted)
{
    struct bytes record = bytes_of(records->records[k].data, records->records[k].data_size);
    const struct weir_record_details *details = weir_records_details(records, k);
    struct framing framing;
    bool is_framed =
        s->request->choice && details_framing(details, record, FRAMING_VALUE, &framing);
    s->has_plain |= !is_framed && record.size > 0 && !sample_stated(s->sample);
    if (!is_framed || s->has_plain) {
        (is_wanted ? sample_add : sample_add_further)(s->sample, record);
        return true;
    }
    return !is_wanted || sample_framed(s, &framing, details);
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
            bool is_wanted = is_first && s->most > 0;
            s->most -= is_wanted;
            if (!sample_record(s, records, k, is_wanted)) {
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

static enum weir_status open_for_sample(const struct sampling *s, uint32_t shard,
                                        struct weir_reader_options from, uint32_t wait_ms,
                                        struct weir_reader **out, struct weir_error *error)
{
    from.confirm_tip = from.deaggregate = from.uncounted = true;
    from.read_bytes = 65536;
    return (s->request->choice ? weir_reader_open_detailed : weir_reader_open)(
        s->request->client, s->request->stream, shard, &from, wait_ms, out, error);
}

static bool may_have_records(const struct weir_shard *shard)
{
    return strcmp(shard->state, "DELETED") != 0 && strcmp(shard->state, "WAITING") != 0;
}

static enum weir_status sample_oldest(struct sampling *s, const struct weir_stream *stream,
                                      struct weir_error *error)
{
    uint32_t timeout_ms = s->request->timeout_ms;
    enum weir_status status = WEIR_OK;
    for (uint32_t i = 0;
         status == WEIR_OK && (s->most > 0 || wants_further_records(s->sample, s->until_ms)) &&
         i < stream->shard_count;
         i++) {
        struct weir_reader *reader = NULL;
        if (!may_have_records(&stream->shards[i])) {
            continue;
        }
        bool is_needed = s->most > 0;
        uint32_t wait_ms = is_needed ? timeout_ms : sample_time_left_ms(s->until_ms);
        status = open_for_sample(s, i, (struct weir_reader_options){0}, wait_ms, &reader, error);
        if (status == WEIR_OK) {
            status = sample_shard(s, reader, wait_ms, error);
        }
        if (status != WEIR_OK && !is_needed) {
            sample_cut_short(s->sample);
            status = WEIR_OK;
        }
        weir_reader_close(reader);
    }
    return status;
}

/* True: the rest is too much, and *newest is where the shard's last records begin. A failure only ends the
 * sample: the query then meets it too. */
static bool sample_range(struct sampling *s, uint32_t shard, struct weir_reader_options from,
                         struct weir_position *newest)
{
    struct weir_reader *reader = NULL;
    struct weir_records *records = NULL;
    struct weir_error ignored;
    bool skips = false;
    bool goes_on = open_for_sample(s, shard, from, sample_time_left_ms(s->until_ms), &reader,
                                   &ignored) == WEIR_OK;
    while (goes_on && clock_steady_ms() < s->until_ms &&
           weir_reader_get(reader, sample_time_left_ms(s->until_ms), &records, &ignored) ==
               WEIR_OK) {
        for (size_t k = 0; goes_on && k < records->count; k++) {
            s->period_records++;
            s->period_bytes += records->records[k].data_size;
            goes_on = sample_record(s, records, k, true);
        }
        uint64_t behind = records->records_behind;
        goes_on &= behind > 0 && !records->over && !records->damaged;
        bool is_much = s->period_records + (from.until_ms != 0 ? 0 : behind) > PERIOD_RECORDS ||
                       s->period_bytes > PERIOD_BYTES;
        if (goes_on && newest && is_much && records->count > 0 && behind > s->request->most) {
            *newest = records->records[records->count - 1].position;
            newest->offset += behind - s->request->most;
            skips = true;
        }
        goes_on &= !skips;
        weir_records_free(records);
    }
    weir_reader_close(reader);
    return skips;
}

/* Fields are added and change their types as time passes, so the newest shards come first. */
static void sample_period(struct sampling *s, const struct weir_stream *stream)
{
    const struct sample_request *request = s->request;
    const struct weir_reader_options period = {.from = request->from_ms != 0 ? WEIR_AT_TIMESTAMP
                                                                             : WEIR_TRIM_HORIZON,
                                               .timestamp_ms = request->from_ms,
                                               .until_ms = request->until_ms};
    sample_cover_period(s->sample);
    for (uint32_t i = stream->shard_count; i-- > 0 && clock_steady_ms() < s->until_ms;) {
        struct weir_position newest;
        char number[WEIR_SEQUENCE_NUMBER_BYTES];
        if (may_have_records(&stream->shards[i]) && sample_range(s, i, period, &newest)) {
            weir_sequence_number(&newest, number);
            const struct weir_reader_options end = {.from = WEIR_AT_SEQUENCE_NUMBER,
                                                    .sequence_number = number,
                                                    .until_ms = clock_unix_ms()};
            (void)sample_range(s, i, end, NULL);
        }
    }
}

enum weir_status live_sample(struct sample_request *request, struct sample *sample,
                             struct weir_error *error)
{
    struct sampling s = {.request = request, .sample = sample, .most = request->most};
    struct weir_stream *stream = NULL;
    uint64_t allowed_ms = min_u64(FURTHER_SAMPLE_MS, request->timeout_ms / 2);
    enum weir_status status = weir_stream_describe(request->client, request->stream, false,
                                                   request->timeout_ms, &stream, error);
    s.until_ms = clock_steady_ms() + allowed_ms;
    status = status == WEIR_OK ? sample_oldest(&s, stream, error) : status;
    if (status == WEIR_OK && request->has_period) {
        s.until_ms = clock_steady_ms() + allowed_ms;
        sample_period(&s, stream);
    }
    weir_stream_free(stream);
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
