/* weir queue describe: settings from the controllers, counts from the queue's leaders. */
#include <inttypes.h>
#include <string.h>

#include "apps/cli/common/text.h"
#include "apps/cli/queue/queue.h"
#include "base/clock.h"
#include "base/minmax.h"

/* Why a receive finds nothing although the queue has messages; or NULL. */
static const char *why_none_ready(const struct weir_queue_counts *counts)
{
    if (counts->visible > counts->held) {
        return NULL;
    }
    if (counts->held > 0) {
        return "every visible message waits for an earlier one of its group";
    }
    if (counts->in_flight > 0) {
        return counts->delayed > 0 ? "all messages are in flight or delayed"
                                   : "all messages are in flight";
    }
    if (counts->delayed > 0) {
        return "all messages are delayed";
    }
    return counts->dead > 0 ? "all messages are dead letters; see 'weir queue redrive'" : NULL;
}

static struct weir_queue_counts counts_of(const struct weir_queue_view *view, uint64_t part)
{
    for (size_t i = 0; i < view->part_count; i++) {
        if (view->parts[i].part == part) {
            return view->parts[i];
        }
    }
    return (struct weir_queue_counts){0};
}

static int print_json(const struct program *program, const struct weir_queue *queue,
                      const struct weir_queue_view *view)
{
    struct json json = {0};
    json_object_begin(&json, NULL);
    queue_json_settings(&json, queue);
    queue_json_counts(&json, &view->counts);
    json_bool(&json, "visible_is_upper_bound", weir_queue_view_is_upper_bound(view));
    json_bool(&json, "counts_are_estimates", weir_queue_view_is_estimate(view));
    if (why_none_ready(&view->counts) != NULL) {
        json_string(&json, "none_ready", why_none_ready(&view->counts));
    }
    json_number(&json, "fixed_parts", queue->fixed_parts);
    json_array_begin(&json, "parts");
    for (size_t i = 0; i < queue->part_count; i++) {
        const struct weir_queue_counts counts = counts_of(view, queue->parts[i].id);
        json_object_begin(&json, NULL);
        json_number(&json, "ledger", queue->parts[i].ledger);
        queue_json_leader(&json, counts.leader);
        json_bool(&json, "closed", queue->parts[i].closed);
        json_bool(&json, "dedicated", queue->parts[i].dedicated);
        queue_json_counts(&json, &counts);
        json_object_end(&json);
    }
    json_array_end(&json);
    json_array_begin(&json, "groups");
    for (size_t i = 0; i < view->group_count; i++) {
        json_object_begin(&json, NULL);
        json_string(&json, "group", view->groups[i].name);
        json_number(&json, "messages", view->groups[i].messages);
        json_object_end(&json);
    }
    json_array_end(&json);
    json_array_begin(&json, "redrives");
    for (size_t i = 0; i < queue->redrive_count; i++) {
        json_object_begin(&json, NULL);
        json_string(&json, "state", queue->redrives[i].state);
        json_string(&json, "destination", queue->redrives[i].destination);
        json_number(&json, "started_ms", queue->redrives[i].started_ms);
        json_number(&json, "moved", queue->redrives[i].moved);
        if (strcmp(queue->redrives[i].state, "FAILED") == 0) {
            json_string(&json, "reason", QUEUE_REDRIVE_FAILURE);
        }
        json_object_end(&json);
    }
    json_array_end(&json);
    json_object_end(&json);
    return program_print_json(program, &json);
}

static void print_seconds(const char *name, uint64_t seconds)
{
    char text[TEXT_DURATION_BYTES];
    text_duration(seconds * 1000, text);
    queue_print_field(name, "%s", text);
}

static void print_settings(const struct weir_queue *queue)
{
    const struct weir_queue_settings *settings = &queue->settings;
    bool is_over_stream = queue->kind == WEIR_QUEUE_OVER_STREAM;
    print_seconds("visibility", settings->visibility_s);
    print_seconds("wait", settings->wait_s);
    if (!is_over_stream) {
        char size[TEXT_SIZE_BYTES];
        text_size(settings->max_message_bytes, size);
        print_seconds("retention", settings->retention_s);
        print_seconds("delay", settings->delay_s);
        print_seconds("delay-max", settings->delay_max_s);
        print_seconds("keep", settings->keep_s);
        queue_print_field("max-size", "%s", size);
    }
    if (queue->kind == WEIR_QUEUE_FIFO) {
        queue_print_field("deduplication", "by ID%s, per %s",
                          settings->content_deduplication ? " or content" : "",
                          settings->deduplicate_by_group ? "group" : "queue");
    }
    if (settings->max_receives > 0) {
        queue_print_field("dead-letter", "%s, after %u receives",
                          is_over_stream ? "built in" : settings->dead_letter_queue,
                          settings->max_receives);
    }
    if (settings->key[0] != '\0') {
        queue_print_field("key", "%s", settings->key);
    }
    if (queue->redrive_count > 0) {
        queue_print_field(
            "last redrive", "%s, %" PRIu64 " moved%s", queue->redrives[0].state,
            queue->redrives[0].moved,
            strcmp(queue->redrives[0].state, "FAILED") == 0 ? ": " QUEUE_REDRIVE_FAILURE : "");
    }
}

static void print_messages(const struct weir_queue *queue, const struct weir_queue_view *view)
{
    const struct weir_queue_counts *counts = &view->counts;
    const char *about = weir_queue_view_is_estimate(view) ? "about " : "";
    queue_print_field("messages",
                      "%s%" PRIu64 " visible, %" PRIu64 " in flight, %s%" PRIu64 " delayed",
                      weir_queue_view_is_upper_bound(view) ? "up to " : about, counts->visible,
                      counts->in_flight, about, counts->delayed);
    if (queue->kind == WEIR_QUEUE_OVER_STREAM) {
        queue_print_field("dead letters", "%s%" PRIu64, about, counts->dead);
    }
    if (counts->oldest_ms != 0) {
        print_seconds("oldest",
                      (max_u64(clock_unix_ms(), counts->oldest_ms) - counts->oldest_ms) / 1000);
    }
    if (why_none_ready(counts) != NULL) {
        queue_print_field("none is ready", "%s", why_none_ready(counts));
    }
    for (size_t i = 0; i < view->group_count; i++) {
        queue_print_field(i == 0 ? "longest groups" : "", "%s: %" PRIu64, view->groups[i].name,
                          view->groups[i].messages);
    }
    for (size_t i = 0; i < queue->part_count; i++) {
        const struct weir_queue_part *part = &queue->parts[i];
        const struct weir_queue_counts own = counts_of(view, part->id);
        char size[TEXT_SIZE_BYTES];
        text_size(own.bytes, size);
        queue_print_field(i == 0 ? "parts" : "", "%s in %s ledger %u%s%.0u%s", size,
                          part->dedicated ? "dedicated" : "shared", part->ledger,
                          own.leader != 0 ? ", led by broker-" : "", own.leader,
                          part->closed ? " (closed)" : "");
    }
}

int run_queue_describe(struct program *program, const char *const *words)
{
    const struct weir_queue_query query = {.type = WEIR_QUEUE_COUNTS, .with_groups = true};
    struct weir_queues *found = NULL;
    struct weir_queue_view *view = NULL;
    struct weir_error error;
    int code = queue_get(program, words[0], &found);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    const struct weir_queue *queue = &found->queues[0];
    if (weir_queue_inspect(program->client, words[0], &query, program->timeout_ms, &view, &error) !=
        WEIR_OK) {
        code = program_error(program, &error);
    }
    if (program->json) {
        code = view != NULL ? print_json(program, queue, view) : code;
    } else {
        queue_print_field("queue", "%s (%s)", queue->name, queue_kind_name(queue->kind));
        if (view != NULL) {
            print_messages(queue, view);
        }
        print_settings(queue);
    }
    weir_queue_view_free(view);
    weir_queues_free(found);
    return code;
}
