/* weir queue create, set, list, purge and delete. */
#include <inttypes.h>
#include <stddef.h>
#include <string.h>

#include "apps/cli/common/place.h"
#include "apps/cli/common/text.h"
#include "apps/cli/common/values.h"
#include "apps/cli/queue/queue.h"
#include "base/minmax.h"

int queue_admin(const struct program *program, const struct weir_queue_request *request,
                struct weir_queues **out)
{
    struct weir_error error;
    if (weir_queue_admin(program->client, request, program->timeout_ms, out, &error) == WEIR_OK) {
        return EXIT_CODE_OK;
    }
    if (error.status == WEIR_UNSUPPORTED) {
        return program_fail(program, error.status, "upgrade the cluster first: %s",
                            error.text[0] != '\0' ? error.text : weir_status_text(error.status));
    }
    error.status = error.status == WEIR_VALIDATION ? WEIR_INVALID : error.status; /* a bad option */
    if (request->name != NULL && strstr(error.text, request->name) == NULL) {
        return program_fail(program, error.status, "%.260s: %s", request->name, error.text);
    }
    return program_error(program, &error);
}

int queue_get(const struct program *program, const char *name, struct weir_queues **out)
{
    return queue_admin(program,
                       &(struct weir_queue_request){.action = WEIR_QUEUE_GET, .name = name}, out);
}

int queue_count(const struct program *program, const char *name, struct queue_total *out)
{
    const struct weir_queue_query query = {.type = WEIR_QUEUE_COUNTS};
    struct weir_queue_view *view = NULL;
    struct weir_error error;
    if (weir_queue_inspect(program->client, name, &query, program->timeout_ms, &view, &error) !=
        WEIR_OK) {
        return program_error(program, &error);
    }
    *out = (struct queue_total){view->counts, weir_queue_view_is_upper_bound(view),
                                weir_queue_view_is_estimate(view)};
    weir_queue_view_free(view);
    return EXIT_CODE_OK;
}

int queue_print_outcome(const struct program *program, const char *name, const char *key,
                        uint64_t value)
{
    if (!program->json) {
        return EXIT_CODE_OK;
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "queue", name);
    if (key != NULL) {
        json_number(&json, key, value);
    }
    json_object_end(&json);
    return program_print_json(program, &json);
}

/* ---- create and set ---- */

static void read_durations(struct values *values, struct weir_queue_settings *out)
{
    const uint64_t two_weeks_ms = UINT64_C(14) * 24 * 3600 * 1000;
    const struct {
        const char *option;
        uint32_t bit, *seconds;
        uint64_t high_ms;
    } all[] = {
        {"--visibility", WEIR_QUEUE_SET_VISIBILITY, &out->visibility_s, QUEUE_VISIBILITY_MS_MAX},
        {"--retention", WEIR_QUEUE_SET_RETENTION, &out->retention_s, two_weeks_ms},
        {"--delay", WEIR_QUEUE_SET_DELAY, &out->delay_s, QUEUE_DELAY_MS_MAX},
        {"--delay-max", WEIR_QUEUE_SET_DELAY_MAX, &out->delay_max_s, QUEUE_DELAY_MS_MAX},
        {"--wait", WEIR_QUEUE_SET_WAIT, &out->wait_s, WEIR_QUEUE_WAIT_MS_MAX},
        {"--keep", WEIR_QUEUE_SET_KEEP, &out->keep_s, two_weeks_ms},
    };
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        uint64_t ms = values_duration(values, all[i].option, all[i].high_ms, 0);
        values_require(values, ms % 1000 == 0, "%s must be whole seconds", all[i].option);
        *all[i].seconds = (uint32_t)(ms / 1000);
        out->given |= values_text(values, all[i].option) != NULL ? all[i].bit : 0;
    }
}

static bool read_choice(struct values *values, const char *option, const char *yes, const char *no)
{
    const char *text = values_text(values, option);
    bool is_yes = text != NULL && strcmp(text, yes) == 0;
    values_require(values, text == NULL || is_yes || strcmp(text, no) == 0, "%s must be %s or %s",
                   option, yes, no);
    return is_yes;
}

static const char *read_name_or_none(const struct values *values, const char *option)
{
    const char *text = values_text(values, option);
    return text == NULL || strcmp(text, "none") == 0 ? "" : text;
}

void queue_read_settings(struct values *values, const char *name, struct weir_queue_settings *out)
{
    static const struct {
        const char *option;
        uint32_t bits;
    } others[] = {
        {"--max-size", WEIR_QUEUE_SET_MAX_MESSAGE_BYTES},
        {"--dead-letter", WEIR_QUEUE_SET_DEAD_LETTER_QUEUE | WEIR_QUEUE_SET_MAX_RECEIVES},
        {"--receives", WEIR_QUEUE_SET_MAX_RECEIVES},
        {"--content-deduplication", WEIR_QUEUE_SET_CONTENT_DEDUPLICATION},
        {"--deduplication-scope", WEIR_QUEUE_SET_DEDUPLICATE_BY_GROUP},
        {"--key", WEIR_QUEUE_SET_KEY},
    };
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        out->given |= values_text(values, others[i].option) != NULL ? others[i].bits : 0;
    }
    read_durations(values, out);
    out->max_message_bytes =
        (uint32_t)values_bytes(values, "--max-size", 1024, WEIR_QUEUE_MESSAGE_BYTES_MAX, 0);
    out->dead_letter_queue = read_name_or_none(values, "--dead-letter");
    out->max_receives = (uint32_t)values_number(values, "--receives", 0, 1000, 0);
    out->content_deduplication = read_choice(values, "--content-deduplication", "on", "off");
    out->deduplicate_by_group = read_choice(values, "--deduplication-scope", "group", "queue");
    out->key = read_name_or_none(values, "--key");
    values_require(values,
                   weir_queue_kind_of(name) == WEIR_QUEUE_OVER_STREAM ||
                       (out->dead_letter_queue[0] != '\0') == (out->max_receives > 0),
                   "--dead-letter QUEUE and --receives N must be given together");
}

static int change(const struct values *values, const struct weir_queue_request *request)
{
    const struct program *program = values->program;
    struct weir_queues *result = NULL;
    int code = values_finish(values);
    code = code == EXIT_CODE_OK ? queue_admin(program, request, &result) : code;
    if (result != NULL && result->count == 1 && program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        queue_json_settings(&json, &result->queues[0]);
        json_object_end(&json);
        code = program_print_json(program, &json);
    }
    weir_queues_free(result);
    return code;
}

int run_queue_create(struct program *program, const char *const *words)
{
    struct values values = {.program = program};
    struct read_place place = {.from = WEIR_LATEST};
    if (program->from != NULL) {
        values.error.status = place_read(program->from, program->from_what, &place, &values.error);
        values_require(&values, weir_queue_kind_of(words[0]) == WEIR_QUEUE_OVER_STREAM,
                       "--from applies only to a queue over a stream, STREAM/NAME");
    }
    struct weir_queue_request request = {.action = WEIR_QUEUE_CREATE,
                                         .name = words[0],
                                         .from = place.from,
                                         .timestamp_ms = place.timestamp_ms};
    queue_read_settings(&values, words[0], &request.settings);
    return change(&values, &request);
}

const struct queue_loss queue_losses[] = {
    {"retention", "the messages beyond its new retention", WEIR_QUEUE_SET_RETENTION,
     offsetof(struct weir_queue_settings, retention_s)},
    {"keep", "deleted messages that could be replayed", WEIR_QUEUE_SET_KEEP,
     offsetof(struct weir_queue_settings, keep_s)},
    {0}};

static uint32_t seconds_of(const struct weir_queue_settings *settings,
                           const struct queue_loss *loss)
{
    return *(const uint32_t *)(const void *)((const char *)settings + loss->offset);
}

/* If the queue cannot be read, each of them may become shorter. */
static bool confirm_queue_losses(struct program *program, const struct weir_queue_request *request)
{
    const struct weir_queue_request get = {.action = WEIR_QUEUE_GET, .name = request->name};
    struct weir_queues *found = NULL;
    char text[512] = "";
    if (!program_asks(program) || weir_queue_kind_of(request->name) == WEIR_QUEUE_OVER_STREAM ||
        weir_queue_admin(program->client, &get, program->timeout_ms, &found, NULL) ==
            WEIR_NOT_FOUND) {
        return true;
    }
    for (const struct queue_loss *loss = queue_losses; loss->name != NULL; loss++) {
        char before[TEXT_DURATION_BYTES] = "?", after[TEXT_DURATION_BYTES];
        uint64_t now_s = found != NULL ? seconds_of(&found->queues[0].settings, loss) : UINT32_MAX;
        uint64_t next_s = seconds_of(&request->settings, loss);
        size_t size = strlen(text);
        if ((request->settings.given & loss->bit) == 0 || next_s >= now_s) {
            continue;
        }
        if (found != NULL) {
            text_duration(now_s * 1000, before);
        }
        text_duration(next_s * 1000, after);
        (void)snprintf(text + size, sizeof(text) - size,
                       "%s its %s from %s to %s, and permanently delete %s",
                       size > 0 ? "; also" : "", loss->name, before, after, loss->what);
    }
    weir_queues_free(found);
    return text[0] == '\0' || program_confirm(program, "Queue %s: shorten%s?", request->name, text);
}

int run_queue_update(struct program *program, const char *const *words)
{
    struct values values = {.program = program};
    struct weir_queue_request request = {.action = WEIR_QUEUE_SET, .name = words[0]};
    queue_read_settings(&values, words[0], &request.settings);
    values_require(&values, request.settings.given != 0,
                   "no setting is given; see 'weir queue update --help'");
    if (values.error.status == STATUS_OK && !confirm_queue_losses(program, &request)) {
        return EXIT_CODE_FAILED;
    }
    return change(&values, &request);
}

/* ---- list ---- */

struct listing {
    const struct program *program;
    bool with_counts;
    int name_width; /* 0 before the heading */
    struct json json;
};

static int list_one(struct listing *listing, const struct weir_queue *queue)
{
    struct queue_total total = {0};
    int code =
        listing->with_counts ? queue_count(listing->program, queue->name, &total) : EXIT_CODE_OK;
    if (code != EXIT_CODE_OK) {
        return code == EXIT_CODE_NOT_FOUND ? EXIT_CODE_OK : code; /* deleted meanwhile */
    }
    if (listing->program->json) {
        json_object_begin(&listing->json, NULL);
        queue_json_settings(&listing->json, queue);
        if (listing->with_counts) {
            queue_json_counts(&listing->json, &total.counts);
            json_bool(&listing->json, "visible_is_upper_bound", total.is_upper_bound);
            json_bool(&listing->json, "counts_are_estimates", total.is_estimate);
        }
        json_object_end(&listing->json);
        return EXIT_CODE_OK;
    }
    const struct weir_queue_settings *settings = &queue->settings;
    char visibility[TEXT_DURATION_BYTES];
    text_duration((uint64_t)settings->visibility_s * 1000, visibility);
    (void)printf("%-*s  %-8s  ", listing->name_width, queue->name, queue_kind_name(queue->kind));
    if (listing->with_counts) {
        const char *about = total.is_estimate ? "~" : "";
        char visible[32], delayed[32];
        (void)snprintf(visible, sizeof(visible), "%s%" PRIu64, total.is_upper_bound ? "<=" : about,
                       total.counts.visible);
        (void)snprintf(delayed, sizeof(delayed), "%s%" PRIu64, about, total.counts.delayed);
        (void)printf("%10s  %10" PRIu64 "  %10s\n", visible, total.counts.in_flight, delayed);
    } else {
        (void)printf("%-10s  %s\n", visibility,
                     settings->max_receives == 0             ? "-"
                     : queue->kind == WEIR_QUEUE_OVER_STREAM ? "built in"
                                                             : settings->dead_letter_queue);
    }
    return EXIT_CODE_OK;
}

/* Pages are printed as they come, so the first one decides the width of the names. */
static void print_heading(struct listing *listing, const struct weir_queues *page)
{
    size_t width = strlen("QUEUE");
    for (size_t i = 0; i < page->count; i++) {
        width = max_u64(width, strlen(page->queues[i].name));
    }
    listing->name_width = (int)width;
    (void)printf("%-*s  KIND      %s\n", listing->name_width, "QUEUE",
                 listing->with_counts ? "   VISIBLE   IN FLIGHT     DELAYED"
                                      : "VISIBILITY  DEAD LETTERS");
}

int run_queue_list(struct program *program, const char *const *words)
{
    (void)words;
    struct listing listing = {.program = program,
                              .with_counts = args_given(&program->args, "--counts", 0) != NULL};
    struct weir_queue_request request = {.action = WEIR_QUEUE_LIST,
                                         .name = args_given(&program->args, "--prefix", 0)};
    struct weir_queues *previous = NULL;
    int code;
    json_object_begin(&listing.json, NULL);
    json_array_begin(&listing.json, "queues");
    do {
        struct weir_queues *page = NULL;
        code = queue_admin(program, &request, &page);
        weir_queues_free(previous);
        previous = page;
        if (page != NULL && listing.name_width == 0 && !program->json) {
            print_heading(&listing, page);
        }
        for (size_t i = 0; page != NULL && code == EXIT_CODE_OK && i < page->count; i++) {
            code = list_one(&listing, &page->queues[i]);
        }
        request.after = page != NULL ? page->next : "";
    } while (code == EXIT_CODE_OK && request.after[0] != '\0');
    weir_queues_free(previous);
    json_array_end(&listing.json);
    json_object_end(&listing.json);
    if (code == EXIT_CODE_OK && program->json) {
        return program_print_json(program, &listing.json);
    }
    json_release(&listing.json);
    return code;
}

/* ---- purge and delete ---- */

int run_queue_purge(struct program *program, const char *const *words)
{
    struct weir_error error;
    return weir_queue_purge(program->client, words[0], program->timeout_ms, &error) == WEIR_OK
               ? queue_print_outcome(program, words[0], NULL, 0)
               : program_error(program, &error);
}

int run_queue_delete(struct program *program, const char *const *words)
{
    const struct weir_queue_request request = {.action = WEIR_QUEUE_DELETE, .name = words[0]};
    int code = queue_admin(program, &request, NULL);
    return code == EXIT_CODE_OK ? queue_print_outcome(program, words[0], NULL, 0) : code;
}
