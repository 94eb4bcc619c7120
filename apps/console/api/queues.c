/* The list of queues, and sending a message. The other routes of queues are commands. */
#include <assert.h>
#include <semaphore.h>

#include "apps/console/api/shared.h"
#include "apps/status/prom.h"
#include "base/array.h"
#include "base/minmax.h"

enum weir_status queues_each(struct call *call,
                             void (*visit)(const struct weir_queue *queue, void *context),
                             void *context)
{
    struct weir_queue_request request = {.action = WEIR_QUEUE_LIST};
    do {
        struct weir_queues *page = NULL;
        enum weir_status status =
            weir_queue_admin(call->client, &request, call_left_ms(call), &page, &call->error);
        if (status != WEIR_OK) {
            return status;
        }
        for (size_t i = 0; i < page->count; i++) {
            visit(&page->queues[i], context);
        }
        request.after = call_format(call, "%s", page->next);
        weir_queues_free(page);
    } while (request.after[0] != '\0');
    return WEIR_OK;
}

enum { VISIBLE, IN_FLIGHT, DELAYED, DEAD, OLDEST_AGE, UPPER_BOUND, ESTIMATE, FIGURES };

/* Only the leaders of a queue's ledgers know its counts. Their metrics, which the collector has, give
 * those of most queues. The others of a page are requested all at once. */
struct listing {
    struct call *call;
    struct list_page page;
    size_t count;
    sem_t replies;
    struct queue_row {
        sem_t *replies;
        const char *name, *dead_letter_queue;
        bool has_one_part, is_allowed;
        unsigned samples;
        double figures[FIGURES]; /* the age in seconds */
    } rows[PAGE_MAX];            /* by name */
};

static void on_queue(const struct weir_queue *queue, void *context)
{
    struct listing *listing = context;
    const char *target = params_text(&listing->call->params, "dead_letter_queue");
    if ((target == NULL || strcmp(target, queue->settings.dead_letter_queue) == 0) &&
        page_takes(&listing->page, queue->name)) {
        listing->rows[listing->count++] =
            (struct queue_row){.replies = &listing->replies,
                               .name = call_format(listing->call, "%s", queue->name),
                               .dead_letter_queue = call_format(listing->call, "%s",
                                                                queue->settings.dead_letter_queue),
                               .has_one_part = queue->part_count == 1};
    }
}

static void check_permissions(struct call *call, struct queue_row *rows, size_t count)
{
    static_assert((int)PAGE_MAX <= (int)WEIR_PERMISSIONS_MAX, "one request decides a page");
    struct weir_permission permissions[PAGE_MAX] = {0};
    struct weir_identity *identity = NULL;
    for (size_t i = 0; i < count; i++) {
        permissions[i] = (struct weir_permission){
            weir_queue_kind_of(rows[i].name) == WEIR_QUEUE_OVER_STREAM ? "kinesis:DescribeQueue"
                                                                       : "sqs:GetQueueAttributes",
            call_format(call, "queue/%s", rows[i].name)};
    }
    if (weir_identity_get(call->client, permissions, count, call_left_ms(call), &identity, NULL) ==
        WEIR_OK) {
        for (size_t i = 0; i < count; i++) {
            rows[i].is_allowed = identity->allowed[i];
        }
        weir_identity_free(identity);
    }
}

static void take_samples(struct listing *listing, const char *metrics)
{
    static const char *const families[FIGURES] = {
        "weir_queue_visible_messages",       "weir_queue_in_flight_messages",
        "weir_queue_delayed_messages",       "weir_queue_dead_messages",
        "weir_queue_oldest_message_seconds", "weir_queue_upper_bound_parts",
        "weir_queue_estimated_parts"};
    char name[PROM_LABEL_BYTES];
    double value = 0;
    for (size_t i = 0; i < FIGURES; i++) {
        for (const char *rest = metrics; prom_next(&rest, families[i], "queue", name, &value);) {
            ARRAY_SEARCH(size_t, at, listing->count, strcmp(listing->rows[at].name, name) < 0);
            if (at < listing->count && strcmp(listing->rows[at].name, name) == 0 &&
                strlen(name) + 1 < sizeof(name)) { /* else it may have been cut */
                listing->rows[at].figures[i] = value;
                listing->rows[at].samples++;
            }
        }
    }
}

static void take_metrics(struct listing *listing)
{
    struct collector *c = listing->call->collector;
    LOCKED(&c->lock);
    for (size_t i = 0; !judge_stops(&c->findings.judge) && i < c->processes.count; i++) {
        if (c->processes.answers[i].error.status == WEIR_OK) {
            take_samples(listing, c->processes.answers[i].text);
        }
    }
}

static void on_counts(struct weir_queue_view *view, const struct weir_error *error, void *context)
{
    struct queue_row *row = context;
    (void)error;
    if (view != NULL) {
        const struct weir_queue_counts *counts = &view->counts;
        uint64_t now_ms = max_u64(clock_unix_ms(), counts->oldest_ms + 1);
        row->figures[VISIBLE] = (double)counts->visible;
        row->figures[IN_FLIGHT] = (double)counts->in_flight;
        row->figures[DELAYED] = (double)counts->delayed;
        row->figures[DEAD] = (double)counts->dead;
        row->figures[OLDEST_AGE] =
            counts->oldest_ms == 0 ? 0 : (double)(now_ms - counts->oldest_ms) / 1000;
        row->figures[UPPER_BOUND] = weir_queue_view_is_upper_bound(view);
        row->figures[ESTIMATE] = weir_queue_view_is_estimate(view);
        weir_queue_view_free(view);
    }
    (void)sem_post(row->replies);
}

/* Metrics are whole only if exactly one broker has reported the queue's only part. */
static void request_the_rest(struct listing *listing)
{
    const struct weir_queue_query query = {.type = WEIR_QUEUE_COUNTS};
    struct call *call = listing->call;
    size_t pending = 0;
    (void)sem_init(&listing->replies, 0, 0);
    for (struct queue_row *row = listing->rows; row < listing->rows + listing->count; row++) {
        if (row->is_allowed && row->has_one_part && row->samples == FIGURES) {
            continue;
        }
        for (size_t i = 0; i < FIGURES; i++) {
            row->figures[i] = UNKNOWN;
        }
        pending += row->is_allowed &&
                   weir_queue_inspect_async(call->client, row->name, &query, call_left_ms(call),
                                            on_counts, row) == WEIR_OK;
    }
    while (pending > 0) {
        pending -= sem_wait(&listing->replies) == 0;
    }
    (void)sem_destroy(&listing->replies);
}

static void write_row(const struct queue_row *row, uint64_t now_ms, struct json *json)
{
    static const char *const kinds[] = {[WEIR_QUEUE_STANDARD] = "standard",
                                        [WEIR_QUEUE_FIFO] = "fifo",
                                        [WEIR_QUEUE_OVER_STREAM] = "stream"};
    double age_ms = ceil(row->figures[OLDEST_AGE] * 1000);
    json_object_begin(json, NULL);
    json_string(json, "name", row->name);
    json_string(json, "kind", kinds[weir_queue_kind_of(row->name)]);
    if (row->dead_letter_queue[0] != '\0') {
        json_string(json, "dead_letter_queue", row->dead_letter_queue);
    }
    json_figure(json, "visible", row->figures[VISIBLE]);
    json_bool(json, "visible_is_upper_bound", row->figures[UPPER_BOUND] > 0);
    json_bool(json, "counts_are_estimates", row->figures[ESTIMATE] > 0);
    json_figure(json, "in_flight", row->figures[IN_FLIGHT]);
    json_figure(json, "delayed", row->figures[DELAYED]);
    /* In a dead-letter queue they are its messages, and other queues may share it. */
    json_figure(json, "dead", row->dead_letter_queue[0] == '\0' ? row->figures[DEAD] : UNKNOWN);
    json_figure(json, "oldest_ms", age_ms == 0 ? 0 : (double)now_ms - age_ms);
    json_object_end(json);
}

void handle_queues(struct call *call)
{
    struct listing listing = {.call = call};
    if (!page_open(&listing.page, call) || !call_require_controller(call) ||
        !call_ok(call, queues_each(call, on_queue, &listing))) {
        return;
    }
    check_permissions(call, listing.rows, listing.count);
    take_metrics(&listing);
    request_the_rest(&listing);
    json_array_begin(&call->json, "queues");
    for (size_t i = 0; i < listing.count; i++) {
        write_row(&listing.rows[i], call->as_of_ms, &call->json);
    }
    json_array_end(&call->json);
    page_write(&listing.page, call);
}

void handle_send(struct call *call)
{
    const struct params *params = &call->params;
    struct weir_queue_attribute attributes[WEIR_QUEUE_ATTRIBUTES_MAX];
    struct bytes body = params_bytes(params, "body");
    struct weir_queue_entry entry = {
        .body = body.data,
        .body_size = body.size,
        .attributes = attributes,
        .group = params_text(params, "group"),
        .deduplication_id = params_text(params, "deduplication_id"),
        .delay_ms = min_u64(params_number(params, "delay_s", 0), UINT32_MAX) * 1000,
        .no_delay = params_number(params, "delay_s", 1) == 0};
    struct weir_queue_results *results = NULL;
    NODE_FOR_EACH(one, params_node(params, "attributes"))
    {
        if (entry.attribute_count == WEIR_QUEUE_ATTRIBUTES_MAX) {
            call_fail(call, FAULT_INVALID, "a message has at most %d attributes",
                      WEIR_QUEUE_ATTRIBUTES_MAX);
            return;
        }
        attributes[entry.attribute_count++] =
            (struct weir_queue_attribute){.name = call_copy(call, one->name),
                                          .value = one->text.data,
                                          .value_size = one->text.size};
    }
    if (call_ok(call, weir_queue_send(call->client, params_text(params, "queue"), &entry, 1,
                                      call_left_ms(call), &results, &call->error))) {
        if (results->failed > 0) {
            call_fail(call, fault_of_status(results->results[0].status), "%s",
                      results->results[0].error);
        }
        json_string(&call->json, "id", results->results[0].message_id);
        weir_queue_results_free(results);
    }
}
