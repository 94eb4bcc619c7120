/* Learns the versions of a plan's schemas from the oldest and the newest records of its inputs, before it
 * runs. So it can give old records the names and defaults of new ones, and a misspelt column is found.
 * Without a schema, the same records' fields show such a column. */
#include <stdio.h>
#include <weir/details.h>

#include "apps/analytics/live/internal.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "lib/record/details.h"
#include "lib/sql/record/spelling.h"

enum { SURVEY_MS = 5000, SURVEY_READ_BYTES = 256 * 1024, UNKNOWN_MAX = 64 };

struct survey {
    const struct versions_request *request;
    struct registry *registry;
    struct record_resolver *resolver;
    struct spelling *spelling; /* in place of those two */
    const struct plan_input *input;
    const char *stream;
    uint64_t until_ms;
    bool has_value;                   /* a value's schema was seen */
    bool is_partial;                  /* a version may have been missed that is newer than those */
    const char *unknown[UNKNOWN_MAX]; /* columns that no schema has had so far */
    size_t unknown_count;
    char unread[128]; /* fields of the last schema that no column takes */
    struct arena arena;
};

static uint32_t survey_left_ms(const struct survey *s)
{
    uint64_t now_ms = clock_steady_ms();
    return now_ms < s->until_ms ? (uint32_t)(s->until_ms - now_ms) : 0;
}

static bool lacks_column(const struct serde_gap *gap, const char *path)
{
    while (gap && !(gap->kind == SERDE_GAP_UNKNOWN && strcmp(gap->path, path) == 0)) {
        gap = gap->next;
    }
    return gap != NULL;
}

static void note_gaps(struct survey *s, const struct serde_gap *gaps)
{
    size_t kept = 0, size = 0;
    for (size_t i = 0; i < s->unknown_count; i++) {
        s->unknown[kept] = s->unknown[i];
        kept += lacks_column(gaps, s->unknown[i]);
    }
    s->unread[0] = '\0';
    for (const struct serde_gap *gap = gaps; gap && (kept > 0 || !s->has_value); gap = gap->next) {
        if (!s->has_value && gap->kind == SERDE_GAP_UNKNOWN && kept < UNKNOWN_MAX) {
            s->unknown[kept] = (const char *)arena_copy(&s->arena, bytes_of_string(gap->path)).data;
            kept += s->unknown[kept] != NULL;
        } else if (gap->kind >= SERDE_GAP_UNREAD &&
                   size + strlen(gap->path) + 2 < sizeof(s->unread)) {
            size += (size_t)snprintf(s->unread + size, sizeof(s->unread) - size, "%s%s",
                                     size > 0 ? ", " : "", gap->path);
        }
    }
    s->unknown_count = kept;
    s->has_value = true;
}

static void survey_part(struct survey *s, const struct weir_record_details *details,
                        struct bytes data, enum framing_part part)
{
    const struct serde_schema *schema = NULL;
    struct framing framing;
    struct error why;
    if (!details_framing(details, data, part, &framing)) {
        return;
    }
    enum status status = registry_find(s->registry, &framing, survey_left_ms(s), &schema, &why);
    s->is_partial |= registry_must_wait(status);
    const struct serde_gap *gaps =
        status == STATUS_OK ? record_resolve(s->resolver, part, schema, &framing) : NULL;
    if (part == FRAMING_VALUE && status == STATUS_OK && record_has_row(s->resolver)) {
        note_gaps(s, gaps);
    }
}

static void survey_record(struct survey *s, const struct weir_record_details *details,
                          struct bytes data)
{
    if (s->spelling) {
        spelling_add(s->spelling, data);
        s->unknown_count = spelling_verdict(s->spelling) == SPELLING_WRONG;
        return;
    }
    survey_part(s, details, data, FRAMING_VALUE);
    if (details && record_needs_key_schema(s->input->reader, data)) {
        survey_part(s, details, details_key(details), FRAMING_KEY);
    }
}

static bool survey_is_over(const struct survey *s)
{
    return s->is_partial || (s->spelling && spelling_verdict(s->spelling) == SPELLING_RIGHT);
}

/* One read, or with `to_end` all while a column is unknown. Returns when the shard's newest record arrived,
 * unless it was read; else 0. */
static uint64_t survey_shard(struct survey *s, uint32_t shard, uint64_t from_ms, bool to_end)
{
    const struct weir_reader_options options = {.from = from_ms > 0 ? WEIR_AT_TIMESTAMP
                                                                    : WEIR_TRIM_HORIZON,
                                                .timestamp_ms = from_ms,
                                                .confirm_tip = true,
                                                .deaggregate = true,
                                                .read_bytes = SURVEY_READ_BYTES,
                                                .uncounted = true};
    struct weir_reader *reader = NULL;
    uint64_t newest_ms = 0;
    bool is_good = !survey_is_over(s) && survey_left_ms(s) > 0 &&
                   weir_reader_open_detailed(s->request->client, s->stream, shard, &options,
                                             survey_left_ms(s) + 1, &reader, NULL) == WEIR_OK;
    for (bool goes_on = is_good; goes_on;) {
        struct weir_records *records = NULL;
        is_good = weir_reader_get(reader, survey_left_ms(s) + 1, &records, NULL) == WEIR_OK;
        const size_t count = is_good ? records->count : 0;
        for (size_t i = 0; i < count && !survey_is_over(s); i++) {
            survey_record(s, weir_records_details(records, i),
                          bytes_of(records->records[i].data, records->records[i].data_size));
        }
        newest_ms = count > 0 && records->records_behind > 0
                        ? records->records[count - 1].position.arrival_ms + records->millis_behind
                        : 0;
        is_good = is_good && (count > 0 || records->at_tip || records->ended);
        weir_records_free(records);
        goes_on = to_end && newest_ms > 0 && s->unknown_count > 0 && survey_left_ms(s) > 0;
    }
    weir_reader_close(reader);
    s->is_partial |= !is_good && !to_end;
    return newest_ms;
}

static void survey_stream(struct survey *s)
{
    struct weir_stream *stream = NULL;
    if (weir_stream_describe(s->request->client, s->stream, false, survey_left_ms(s) + 1, &stream,
                             NULL) != WEIR_OK) {
        return;
    }
    /* The newest shards come first. Only a column that is still unknown is worth reading everything. */
    for (int round = 0; round < 2; round++) {
        for (uint32_t i = stream->shard_count; i-- > 0 && (round == 0 || s->unknown_count > 0);) {
            const char *state = stream->shards[i].state;
            uint64_t newest_ms = strcmp(state, "DELETED") != 0 && strcmp(state, "WAITING") != 0
                                     ? survey_shard(s, i, 0, round > 0)
                                     : 0;
            if (round == 0 && newest_ms > 0) {
                (void)survey_shard(s, i, newest_ms, false);
            }
        }
    }
    weir_stream_free(stream);
}

static enum weir_status survey_input(struct survey *s, struct weir_error *error)
{
    const struct plan_input *input = s->input;
    const struct bytes name = s->request->plan->streams[input->stream].name;
    s->stream = (const char *)arena_copy(&s->arena, input->source).data;
    s->resolver = record_resolver_new(input->reader, s->request->history, input->source, true);
    if (!s->stream || !s->resolver) {
        return call_lacks_memory(error);
    }
    survey_stream(s);
    if (!s->request->checks_columns || input->is_discovered || s->is_partial ||
        s->unknown_count == 0) {
        return WEIR_OK;
    }
    (void)snprintf(error->text, sizeof(error->text),
                   "no version of the schema of \"%.*s\" has the column \"%.60s\"%s%s",
                   (int)min_u64(name.size, 40), (const char *)name.data, s->unknown[0],
                   s->unread[0] != '\0' ? "; no column takes " : "", s->unread);
    return error->status = WEIR_INVALID;
}

enum weir_status live_learn_versions(const struct versions_request *request,
                                     struct weir_error *error)
{
    const struct plan *plan = request->plan;
    if (!parts_are_resolved(plan)) {
        return WEIR_OK;
    }
    struct registry *registry = registry_open(request->client, request->registry);
    enum weir_status status = registry ? WEIR_OK : call_lacks_memory(error);
    const uint64_t until_ms = clock_steady_ms() + min_u64(SURVEY_MS, request->timeout_ms / 2);
    for (size_t i = 0; status == WEIR_OK && i < plan->input_count; i++) {
        struct survey s = {.request = request,
                           .registry = registry,
                           .input = &plan->inputs[i],
                           .until_ms = until_ms};
        status = s.input->format.has_schema ? survey_input(&s, error) : WEIR_OK;
        record_resolver_free(s.resolver);
        arena_release(&s.arena);
    }
    registry_close(registry);
    serde_history_pin(request->history);
    return status;
}

enum weir_status live_check_spelling(struct weir_client *client, const struct plan *plan,
                                     uint32_t timeout_ms, struct weir_error *error)
{
    const struct versions_request request = {.client = client};
    const uint64_t until_ms = clock_steady_ms() + min_u64(SURVEY_MS, timeout_ms / 2);
    enum weir_status status = WEIR_OK;
    for (size_t i = 0; status == WEIR_OK && i < plan->input_count; i++) {
        struct survey s = {.request = &request, .input = &plan->inputs[i], .until_ms = until_ms};
        s.stream = (const char *)arena_copy(&s.arena, s.input->source).data;
        s.spelling = misspelt_check_of(plan, i, &s.arena);
        if (s.spelling && !survey_is_over(&s)) {
            survey_stream(&s);
        }
        if (s.unknown_count > 0 && !s.is_partial) {
            const size_t size = (size_t)snprintf(error->text, sizeof(error->text), "the column ");
            spelling_describe(s.spelling, plan->streams[s.input->stream].name, error->text + size,
                              sizeof(error->text) - size);
            status = error->status = WEIR_INVALID;
        }
        arena_release(&s.arena);
    }
    return status;
}

bool live_recall_versions(const struct versions_request *request, const char *name,
                          struct bytes schemas)
{
    const struct weir_define_options get = {.what = WEIR_DEFINE_GET,
                                            .definition = {.kind = DEFINITION_KIND, .name = name}};
    struct history_store store = {.client = request->client,
                                  .kind = HISTORY_OF_SQL,
                                  .name = name,
                                  .timeout_ms = request->timeout_ms};
    struct weir_definitions *found = NULL;
    if (serde_history_merge(request->history, schemas) != STATUS_OK ||
        weir_define(request->client, &get, request->timeout_ms, &found, NULL) != WEIR_OK) {
        return false;
    }
    store.owner = found->definitions->id;
    weir_definitions_free(found);
    return history_load(&store, request->history, &(struct error){0}) == STATUS_OK;
}
