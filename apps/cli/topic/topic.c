/* Inspecting topics, and what only operators change of them. */
#include "apps/cli/topic/topic.h"

#include <inttypes.h>
#include <string.h>

#include "apps/cli/common/place.h"
#include "apps/cli/common/print.h"
#include "apps/cli/common/text.h"
#include "apps/cli/common/values.h"
#include "apps/status/counts.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/minmax.h"
#include "base/url.h"
#include "proto/schema/fingerprint.h"

static int ask(const struct program *program, const struct weir_topic_request *request,
               struct weir_topics **out)
{
    struct weir_error error;
    if (weir_topic_admin(program->client, request, program->timeout_ms, out, &error) == WEIR_OK) {
        return EXIT_CODE_OK;
    }
    return request->name == NULL
               ? program_error(program, &error)
               : program_fail(program, error.status, "%.256s: %s", request->name, error.text);
}

/* Replaces *page by the next one, or by NULL after an error. */
static int next_page(const struct program *program, struct weir_topic_request *request,
                     struct weir_topics **page)
{
    struct weir_topics *previous = *page;
    request->after = previous;
    *page = NULL;
    int code = ask(program, request, page);
    weir_topics_free(previous);
    return code;
}

const char *topic_name_of(const char *word)
{
    return strncmp(word, "arn:", 4) == 0 ? strrchr(word, ':') + 1 : word;
}

/* ---- lists, printed page by page ---- */

struct listing {
    const struct program *program;
    struct json json;  /* ends with an open array */
    const char *topic; /* of subscriptions */
    uint64_t left;
    bool only_behind, has_heading;
};

static int print_pages(struct listing *listing, struct weir_topic_request request,
                       void (*print_page)(struct listing *listing, const struct weir_topics *page))
{
    struct weir_topics *page = NULL;
    int code;
    do {
        code = next_page(listing->program, &request, &page);
        if (page != NULL) {
            print_page(listing, page);
            if (listing->program->json && !listing->json.failed) {
                (void)print_data(buf_bytes(&listing->json.out));
            }
            listing->json.out.size = 0;
        }
    } while (page != NULL && page->next_size > 0 && listing->left > 0 && ferror(stdout) == 0);
    weir_topics_free(page);
    json_array_end(&listing->json);
    json_object_end(&listing->json);
    if (code == EXIT_CODE_OK && listing->program->json) {
        return program_print_json(listing->program, &listing->json);
    }
    json_release(&listing->json);
    return code;
}

static void print_heading_once(struct listing *listing, const char *heading)
{
    (void)fputs(listing->has_heading ? "" : heading, stdout);
    listing->has_heading = true;
}

static void add_topic_fields(struct json *json, const struct weir_topic *topic)
{
    json_string(json, "name", topic->name);
    json_bool(json, "fifo", topic->fifo);
    json_number(json, "created_ms", topic->created_ms);
    json_number(json, "confirmed", topic->confirmed);
    json_number(json, "pending", topic->pending);
}

static void print_topics(struct listing *listing, const struct weir_topics *page)
{
    print_heading_once(listing, listing->program->json ? "" : "SUBSCRIPTIONS  PENDING  TOPIC\n");
    for (size_t i = 0; i < page->count; i++) {
        const struct weir_topic *topic = &page->topics[i];
        if (listing->program->json) {
            json_object_begin(&listing->json, NULL);
            add_topic_fields(&listing->json, topic);
            json_object_end(&listing->json);
        } else {
            (void)printf("%13u  %7u  %s\n", topic->confirmed, topic->pending, topic->name);
        }
    }
}

int run_topic_list(struct program *program, const char *const *words)
{
    (void)words;
    struct listing listing = {.program = program, .left = UINT64_MAX};
    const struct weir_topic_request request = {.action = WEIR_TOPIC_LIST,
                                               .name = args_given(&program->args, "--prefix", 0)};
    json_object_begin(&listing.json, NULL);
    json_array_begin(&listing.json, "topics");
    return print_pages(&listing, request, print_topics);
}

/* ---- streams ---- */

/* NULL: its size is not known, as all are without `space`. */
static const struct weir_space_log *log_of(const struct weir_space *space, const char *stream)
{
    for (size_t i = 0; space != NULL && i < space->count; i++) {
        if (space->logs[i].known && strcmp(space->logs[i].name, stream) == 0) {
            return &space->logs[i];
        }
    }
    return NULL;
}

static void add_streams(struct json *json, const struct weir_topics *from,
                        const struct weir_space *space)
{
    json_array_begin(json, "streams");
    for (size_t i = 0; i < from->stream_count; i++) {
        const struct weir_topic_stream *stream = &from->streams[i];
        json_object_begin(json, NULL);
        json_string(json, "stream", stream->name);
        json_bool(json, "dedicated", stream->dedicated);
        json_number(json, "slices", stream->slices);
        json_number(json, "retention_hours", stream->retention_hours);
        json_number(json, "unowned_leases", stream->unowned_leases);
        json_number(json, "behind_messages", stream->behind_messages);
        json_number(json, "behind_ms", stream->behind_ms);
        json_number(json, "cursors", stream->cursors);
        json_number(json, "cursor_behind_ms", stream->cursor_behind_ms);
        const struct weir_space_log *log = log_of(space, stream->name);
        if (log != NULL) {
            json_number(json, "bytes", log->bytes);
        }
        json_object_end(json);
    }
    json_array_end(json);
}

static int print_streams(const struct program *program, const struct weir_topics *from,
                         const struct weir_space *space)
{
    static const char *const headings[] = {"STREAM",       "USE",     ">SLICES",
                                           ">RETENTION",   ">BEHIND", ">LAG",
                                           ">CATCHING UP", ">SIZE",   "PROBLEM"};
    struct table table;
    table_init(&table, headings, sizeof(headings) / sizeof(headings[0]));
    for (size_t i = 0; i < from->stream_count; i++) {
        const struct weir_topic_stream *stream = &from->streams[i];
        char retention[TEXT_DURATION_BYTES], lag[TEXT_DURATION_BYTES];
        text_duration((uint64_t)stream->retention_hours * 3600 * 1000, retention);
        text_duration(stream->behind_ms / 1000 * 1000, lag);
        table_add(&table, TABLE_PLAIN, "%s", stream->name);
        table_add(&table, TABLE_PLAIN, "%s", stream->dedicated ? "dedicated" : "shared");
        table_add(&table, TABLE_PLAIN, "%u", stream->slices);
        table_add(&table, TABLE_PLAIN, "%s", retention);
        table_add(&table, TABLE_PLAIN, "%" PRIu64, stream->behind_messages);
        table_add(&table, TABLE_PLAIN, "%s", lag);
        table_add(&table, TABLE_PLAIN, "%u", stream->cursors);
        const struct weir_space_log *log = log_of(space, stream->name);
        char size[TEXT_SIZE_BYTES] = "?";
        if (log != NULL) {
            text_size(log->bytes, size);
        }
        table_add(&table, TABLE_PLAIN, "%s", size);
        table_add(&table, TABLE_BAD, "%s",
                  stream->unowned_leases > 0 ? "shards without a worker" : "");
    }
    return program_print_table(program, &table);
}

/* NULL if the caller may not see it, or the cluster is older. */
static struct weir_space *get_space(const struct program *program)
{
    struct weir_space *space = NULL;
    return weir_space_get(program->client, false, program->timeout_ms, &space, NULL) == WEIR_OK
               ? space
               : NULL;
}

int run_topic_streams(struct program *program, const char *const *words)
{
    (void)words;
    struct weir_topics *all = NULL;
    int code = ask(program, &(struct weir_topic_request){.action = WEIR_TOPIC_STREAMS}, &all);
    struct weir_space *space = all != NULL ? get_space(program) : NULL;
    if (all != NULL && program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        add_streams(&json, all, space);
        json_object_end(&json);
        code = program_print_json(program, &json);
    } else if (all != NULL) {
        code = print_streams(program, all, space);
    }
    weir_space_free(space);
    weir_topics_free(all);
    return code;
}

/* ---- describe ---- */

static const char *state_of(const struct weir_topic_subscription *subscription)
{
    return subscription->pending ? "pending" : subscription->catching_up ? "behind" : "active";
}

static void add_subscription(struct json *json, const struct weir_topic_subscription *subscription,
                             const struct flow_counts *counts)
{
    json_object_begin(json, NULL);
    json_string(json, "id", subscription->id);
    json_string(json, "protocol", subscription->protocol);
    json_string(json, "endpoint", url_shown(subscription->endpoint).text);
    json_string(json, "state", state_of(subscription));
    json_bool(json, "raw", subscription->raw);
    json_number(json, "behind_messages", subscription->behind_messages);
    json_number(json, "behind_ms", subscription->behind_ms);
    json_string(json, "replay", subscription->replay);
    json_string(json, "last_error", subscription->last_error);
    json_number(json, "last_error_ms", subscription->last_error_ms);
    flow_counts_write(counts, json);
    json_object_end(json);
}

static void print_subscription(struct listing *listing,
                               const struct weir_topic_subscription *subscription,
                               const struct flow_counts *counts)
{
    char text[FLOW_COUNTS_TEXT_BYTES], lag[TEXT_DURATION_BYTES], time[TEXT_TIME_BYTES];
    text_duration(subscription->behind_ms / 1000 * 1000, lag);
    text_time(subscription->last_error_ms, time);
    print_heading_once(
        listing, "\nSUBSCRIPTION                          STATE      BEHIND     LAG  ENDPOINT\n");
    (void)printf("%s  %-7s  %8" PRIu64 "  %6s  %s\n", subscription->id, state_of(subscription),
                 subscription->behind_messages, lag, url_shown(subscription->endpoint).text);
    if (counts->is_known && !subscription->pending) {
        (void)printf("  %s\n", flow_counts_text(counts, text));
    }
    if (subscription->replay[0] != '\0') {
        (void)printf("  replay %s\n", subscription->replay);
    }
    if (subscription->last_error[0] != '\0') {
        (void)printf("  last error at %s: %s\n", time, subscription->last_error);
    }
}

static void print_subscriptions(struct listing *listing, const struct weir_topics *page)
{
    const struct program *program = listing->program;
    AUTO(counts_release) struct counts_list all = {0};
    counts_of_subscriptions(
        &(struct probe){.client = program->client, .timeout_ms = program->timeout_ms},
        listing->topic, page, &all);
    for (size_t i = 0; i < page->subscription_count && listing->left > 0; i++) {
        const struct weir_topic_subscription *subscription = &page->subscriptions[i];
        if (listing->only_behind && !subscription->catching_up) {
            continue;
        }
        const struct flow_counts counts = counts_at(&all, i);
        listing->left--;
        if (listing->program->json) {
            add_subscription(&listing->json, subscription, &counts);
        } else {
            print_subscription(listing, subscription, &counts);
        }
    }
}

int run_topic_describe(struct program *program, const char *const *words)
{
    struct values values = {.program = program};
    struct listing listing = {.program = program,
                              .left =
                                  values_number(&values, "--count", 1, UINT64_MAX - 1, UINT64_MAX),
                              .only_behind = values_text(&values, "--behind") != NULL};
    struct weir_topic_request request = {.action = WEIR_TOPIC_GET, .name = topic_name_of(words[0])};
    struct weir_topics *found = NULL;
    int code = values_finish(&values);
    code = code == EXIT_CODE_OK ? ask(program, &request, &found) : code;
    if (found == NULL) {
        return code;
    }
    const struct weir_topic *topic = &found->topics[0];
    struct weir_space *space = get_space(program);
    if (program->json) {
        json_object_begin(&listing.json, NULL);
        add_topic_fields(&listing.json, topic);
        add_streams(&listing.json, found, space);
        json_array_begin(&listing.json, "subscriptions");
    } else {
        (void)printf("%s: %u confirmed and %u pending subscriptions\n\n", topic->name,
                     topic->confirmed, topic->pending);
        code = print_streams(program, found, space);
    }
    weir_space_free(space);
    weir_topics_free(found);
    listing.topic = request.name;
    request.action = WEIR_TOPIC_SUBSCRIPTIONS;
    return code == EXIT_CODE_OK ? print_pages(&listing, request, print_subscriptions) : code;
}

/* ---- changes ---- */

static int change(const struct values *values, const struct weir_topic_request *request)
{
    const struct program *program = values->program;
    struct weir_topics *reply = NULL;
    int code = values_finish(values);
    code = code == EXIT_CODE_OK ? ask(program, request, &reply) : code;
    if (reply != NULL && program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_string(&json, request->name != NULL ? "topic" : "certificate_id",
                    request->name != NULL ? request->name : reply->certificate_id);
        json_object_end(&json);
        code = program_print_json(program, &json);
    } else if (reply != NULL && request->name == NULL) {
        (void)printf("the new certificate is /SimpleNotificationService-%s.pem\n",
                     reply->certificate_id);
    }
    weir_topics_free(reply);
    return code;
}

static bool has_endpoint(const struct weir_topic_subscription *subscription, const char *word)
{
    return strcmp(subscription->endpoint, word) == 0 || topic_has_short_name(subscription, word) ||
           strcmp(subscription->endpoint, url_shown(word).text) == 0;
}

/* A listing is by fingerprint, so that of a URL says where to look among millions. A position is a
 * topic's id, which does not matter here, and a fingerprint. */
static bool find_url(const struct program *program, const char *topic, const char *word,
                     char out[UUID_TEXT_BYTES])
{
    Weir__SubscriptionRow row = WEIR__SUBSCRIPTION_ROW__INIT;
    row.protocol = strncmp(word, "https:", strlen("https:")) == 0
                       ? WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTPS
                       : WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTP;
    row.endpoint = (char *)(uintptr_t)word;
    uint8_t position[2 * sizeof(uint64_t)] = {0};
    put_u64(position + sizeof(uint64_t), subscription_fingerprint(&row, bytes_of_string("")));
    const struct weir_topics before = {.next = position, .next_size = sizeof(position)};
    const struct weir_topic_request request = {
        .action = WEIR_TOPIC_SUBSCRIPTIONS, .name = topic, .after = &before};
    struct weir_topics *page = NULL;
    bool is_found =
        strstr(word, "://") != NULL && strchr(word, '*') == NULL &&
        weir_topic_admin(program->client, &request, program->timeout_ms, &page, NULL) == WEIR_OK &&
        page->subscription_count > 0 && strcmp(page->subscriptions[0].endpoint, word) == 0;
    if (is_found) {
        memcpy(out, page->subscriptions[0].id, UUID_TEXT_BYTES);
    }
    weir_topics_free(page);
    return is_found;
}

int topic_find_subscription(const struct program *program, const char *topic, const char *word,
                            char out[UUID_TEXT_BYTES])
{
    uint8_t id[UUID_BYTES];
    const char *last = strstr(word, ":sns:") != NULL ? topic_name_of(word) : word;
    if (uuid_read(last, strlen(last), id)) {
        uuid_write(id, out);
        return EXIT_CODE_OK;
    }
    if (find_url(program, topic, word, out)) {
        return EXIT_CODE_OK;
    }
    struct weir_topic_request request = {.action = WEIR_TOPIC_SUBSCRIPTIONS, .name = topic};
    struct weir_topics *page = NULL;
    size_t found = 0;
    int code;
    do {
        code = next_page(program, &request, &page);
        for (size_t i = 0; page != NULL && i < page->subscription_count; i++) {
            if (has_endpoint(&page->subscriptions[i], word)) {
                memcpy(out, page->subscriptions[i].id, UUID_TEXT_BYTES);
                found++;
            }
        }
    } while (page != NULL && page->next_size > 0);
    weir_topics_free(page);
    return code != EXIT_CODE_OK || found == 1
               ? code
               : program_fail(
                     program, found == 0 ? WEIR_NOT_FOUND : WEIR_INVALID,
                     "%s has %zu subscriptions for '%.200s'; 'weirctl topic describe' shows their IDs",
                     topic, found, word);
}

int run_topic_replay(struct program *program, const char *const *words)
{
    struct values values = {.program = program};
    struct weir_topic_request request = {.action = WEIR_TOPIC_REPLAY,
                                         .name = topic_name_of(words[0])};
    if (program->from != NULL) {
        struct read_place place;
        values.error.status = place_read(program->from, program->from_what, &place, &values.error);
        values_require(&values,
                       place.from == WEIR_TRIM_HORIZON || (place.from == WEIR_AT_TIMESTAMP &&
                                                           place.timestamp_ms <= clock_unix_ms()),
                       "--from must be trim-horizon or a time in the past");
        request.from_ms = max_u64(place.timestamp_ms, 1);
    }
    request.until_ms = values_time(&values, "--until", 0);
    values_require(&values, (program->from == NULL) == (values_text(&values, "--cancel") != NULL),
                   "give either --from or --cancel");
    values_exclusive(&values, "--cancel", "--until");
    values_require(&values, request.until_ms == 0 || request.until_ms > request.from_ms,
                   "--until is not after --from");
    char id[UUID_TEXT_BYTES];
    int code = values_finish(&values);
    code =
        code == EXIT_CODE_OK ? topic_find_subscription(program, request.name, words[1], id) : code;
    request.subscription = id;
    return code == EXIT_CODE_OK ? change(&values, &request) : code;
}

int run_topic_isolate(struct program *program, const char *const *words)
{
    struct values values = {.program = program};
    const struct weir_topic_request request = {
        .action = WEIR_TOPIC_ISOLATE,
        .name = topic_name_of(words[0]),
        .slices = (uint32_t)values_number(&values, "--slices", 1, 64, 0)};
    return change(&values, &request);
}

int run_topic_rotate_key(struct program *program, const char *const *words)
{
    (void)words;
    return change(&(struct values){.program = program},
                  &(struct weir_topic_request){.action = WEIR_TOPIC_ROTATE_KEY});
}
