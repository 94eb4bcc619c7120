/* weirctl events: what changed, when and by whom. */
#include <inttypes.h>

#include <weir/events.h>

#include "apps/cli/common/place.h"
#include "apps/cli/common/program.h"
#include "apps/cli/common/text.h"

enum { SHARDS_SHOWN = 8, SUBJECT_BYTES = 256, SECOND_MS = 1000 };

static const char default_since[] = "3 days";

/* "orders/0, 3 and 7 more: " */
static void subject(const struct weir_event *event, char out[SUBJECT_BYTES])
{
    out[0] = '\0';
    if (event->stream[0] == '\0') {
        return;
    }
    size_t size = (size_t)snprintf(out, SUBJECT_BYTES, "%.128s", event->stream);
    for (size_t i = 0; i < event->shard_count && i < SHARDS_SHOWN; i++) {
        size += (size_t)snprintf(out + size, SUBJECT_BYTES - size, "%s%" PRIu32,
                                 i == 0 ? "/" : ", ", event->shards[i]);
    }
    if (event->shard_count > SHARDS_SHOWN) {
        size += (size_t)snprintf(out + size, SUBJECT_BYTES - size, " and %zu more",
                                 event->shard_count - SHARDS_SHOWN);
    }
    (void)snprintf(out + size, SUBJECT_BYTES - size, ": ");
}

static void print_event(const struct weir_event *event)
{
    char time[TEXT_TIME_BYTES], what[SUBJECT_BYTES];
    text_time(event->time_ms, time);
    subject(event, what);
    (void)printf("%s  %-14s %s%s", time, event->by[0] == '\0' ? "-" : event->by, what, event->text);
    if (event->without_leader_ms >= SECOND_MS) {
        (void)printf(" (%.1f s without a leader)", (double)event->without_leader_ms / 1000);
    } else if (event->without_leader_ms > 0) {
        (void)printf(" (%" PRIu64 " ms without a leader)", event->without_leader_ms);
    }
    (void)printf("\n");
}

static int print_json(const struct program *program, const struct weir_events *events)
{
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_number(&json, "controller", events->controller);
    json_bool(&json, "active", events->active);
    json_number(&json, "known_ms", events->known_ms);
    json_array_begin(&json, "events");
    for (size_t i = 0; i < events->count; i++) {
        const struct weir_event *event = &events->events[i];
        char time[TEXT_TIME_BYTES];
        text_time(event->time_ms, time);
        json_object_begin(&json, NULL);
        json_string(&json, "time", time);
        json_number(&json, "time_ms", event->time_ms);
        json_string(&json, "by", event->by);
        json_string(&json, "topic", event->topic);
        json_string(&json, "stream", event->stream);
        json_array_begin(&json, "shards");
        for (size_t s = 0; s < event->shard_count; s++) {
            json_number(&json, NULL, event->shards[s]);
        }
        json_array_end(&json);
        json_string(&json, "what", event->text);
        json_number(&json, "without_leader_ms", event->without_leader_ms);
        json_object_end(&json);
    }
    json_array_end(&json);
    json_object_end(&json);
    return program_print_json(program, &json);
}

/* A moment, nothing else that --from takes. */
static enum status read_time(const char *text, const char *more, const char *option, uint64_t *out,
                             struct error *error)
{
    struct read_place place;
    enum status status = place_read(text, more, &place, error);
    if (status == STATUS_OK && place.from == WEIR_LATEST) {
        *out = 0; /* now: no end */
    } else if (status == STATUS_OK && place.from != WEIR_AT_TIMESTAMP) {
        return error_set(error, STATUS_INVALID, "%s is a time: 2h, yesterday, '2026-12-23 14:00'",
                         option);
    } else {
        *out = place.timestamp_ms;
    }
    return status;
}

static enum status take_options(const struct program *program, struct weir_events_query *query,
                                struct error *error)
{
    uint64_t most = 0;
    enum status status = read_time(program->from != NULL ? program->from : default_since,
                                   program->from_what, "--from", &query->from_ms, error);
    if (status == STATUS_OK && program->until != NULL) {
        status = read_time(program->until, program->until_what, "--until", &query->until_ms, error);
    }
    if (status == STATUS_OK && query->until_ms != 0 && query->until_ms <= query->from_ms) {
        return error_set(error, STATUS_INVALID, "--until is not after --from");
    }
    if (status == STATUS_OK && program->count != NULL) {
        status = args_number(program->count, "--count", 1, 1000000, &most, error);
    }
    query->most = (size_t)most;
    query->stream = program->stream;
    return status;
}

int run_events(struct program *program, const char *const *words)
{
    (void)words;
    struct weir_events_query query = {0};
    struct error bad;
    struct weir_error error;
    struct weir_events *events;
    if (take_options(program, &query, &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", bad.text);
    }
    if (weir_events_get(program->client, &query, program->timeout_ms, &events, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = EXIT_CODE_OK;
    if (program->json) {
        code = print_json(program, events);
    } else {
        for (size_t i = 0; i < events->count; i++) {
            print_event(&events->events[i]);
        }
        if (events->count == 0) {
            (void)printf("nothing changed since %s%s%s\n",
                         program->from != NULL ? program->from : default_since,
                         program->stream != NULL ? " of " : "",
                         program->stream != NULL ? program->stream : "");
        }
    }
    if (!events->active) {
        char time[TEXT_TIME_BYTES];
        text_time(events->known_ms, time);
        (void)fprintf(stderr,
                      "%s: no controller is active: this is what controller-%" PRIu32
                      " knows, until %s\n",
                      program->name, events->controller, time);
    }
    weir_events_free(events);
    return code;
}
