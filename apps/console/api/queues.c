/* The list of queues, and sending a message. The other routes of queues are commands. */
#include <semaphore.h>

#include "apps/console/api/shared.h"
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

/* Only the leaders of a queue's ledgers know its counts. Those of one page are asked all at once. */
struct listing {
    struct call *call;
    struct list_page page;
    size_t count;
    sem_t replies;
    struct queue_row {
        sem_t *replies;
        const char *name, *dead_letter_queue;
        struct weir_queue_view *view; /* NULL: unknown */
    } rows[PAGE_MAX];
};

static void on_counts(struct weir_queue_view *view, const struct weir_error *error, void *context)
{
    struct queue_row *row = context;
    (void)error;
    row->view = view;
    (void)sem_post(row->replies);
}

static void on_queue(const struct weir_queue *queue, void *context)
{
    const struct weir_queue_query query = {.type = WEIR_QUEUE_COUNTS};
    struct listing *listing = context;
    struct call *call = listing->call;
    if (!page_takes(&listing->page, queue->name)) {
        return;
    }
    struct queue_row *row = &listing->rows[listing->count++];
    *row = (struct queue_row){.replies = &listing->replies,
                              .name = call_format(call, "%s", queue->name),
                              .dead_letter_queue =
                                  call_format(call, "%s", queue->settings.dead_letter_queue)};
    if (weir_queue_inspect_async(call->client, row->name, &query, call_left_ms(call), on_counts,
                                 row) != WEIR_OK) {
        on_counts(NULL, NULL, row);
    }
}

static void write_row(const struct queue_row *row, struct json *json)
{
    static const char *const kinds[] = {[WEIR_QUEUE_STANDARD] = "standard",
                                        [WEIR_QUEUE_FIFO] = "fifo",
                                        [WEIR_QUEUE_OVER_STREAM] = "stream"};
    bool is_known = row->view != NULL;
    const struct weir_queue_counts counts =
        is_known ? row->view->counts : (struct weir_queue_counts){0};
    json_object_begin(json, NULL);
    json_string(json, "name", row->name);
    json_string(json, "kind", kinds[weir_queue_kind_of(row->name)]);
    if (row->dead_letter_queue[0] != '\0') {
        json_string(json, "dead_letter_queue", row->dead_letter_queue);
    }
    json_figure(json, "visible", figure_if(is_known, counts.visible));
    json_figure(json, "in_flight", figure_if(is_known, counts.in_flight));
    json_figure(json, "delayed", figure_if(is_known, counts.delayed));
    json_figure(json, "dead", figure_if(is_known, counts.dead));
    json_figure(json, "bytes", figure_if(is_known, counts.bytes));
    json_figure(json, "oldest_ms", figure_if(is_known, counts.oldest_ms));
    json_object_end(json);
}

void handle_queues(struct call *call)
{
    struct listing listing = {.call = call};
    if (!page_open(&listing.page, call) || !call_require_controller(call)) {
        return;
    }
    (void)sem_init(&listing.replies, 0, 0);
    (void)call_ok(call, queues_each(call, on_queue, &listing));
    for (size_t replies = 0; replies < listing.count;) {
        replies += sem_wait(&listing.replies) == 0;
    }
    (void)sem_destroy(&listing.replies);
    json_array_begin(&call->json, "queues");
    for (size_t i = 0; i < listing.count; i++) {
        write_row(&listing.rows[i], &call->json);
        weir_queue_view_free(listing.rows[i].view);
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
