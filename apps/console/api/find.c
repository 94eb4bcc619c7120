/* Finds resources of any kind by a part of their name. What the user cannot list is left out. */
#include "apps/analytics/definition/definition.h"
#include "apps/console/api/shared.h"
#include "lib/delivery/spec/spec.h"

enum { RESULTS_MAX = 20 };

/* The best ones so far: names that start with the query, then shorter ones. */
struct results {
    struct call *call;
    const char *query;
    bool has_queues, has_topics;
    size_t count;
    struct result {
        const char *kind, *name;
        size_t rank;
    } list[RESULTS_MAX + 1];
};

static void offer(struct results *results, const char *kind, const char *name)
{
    const char *found = strcasestr(name, results->query);
    size_t rank = strlen(name) + (found == name ? 0 : JUDGE_NAME_BYTES), at = results->count;
    if (found == NULL) {
        return;
    }
    for (; at > 0 && results->list[at - 1].rank > rank; at--) {
        results->list[at] = results->list[at - 1];
    }
    if (at < RESULTS_MAX) {
        results->list[at] = (struct result){kind, call_format(results->call, "%s", name), rank};
        results->count += results->count < RESULTS_MAX;
    }
}

static void offer_collected(struct results *results)
{
    AUTO(view_close) struct view view = {0};
    if (!view_open(&view, results->call)) {
        return;
    }
    const struct processes *processes = &view.collector->processes;
    for (size_t i = 0; i < view.stream_count; i++) {
        offer(results, "stream", view.streams[i].stream->name);
    }
    for (size_t i = 0; i < view.app_count; i++) {
        offer(results, view.apps[i]->group != NULL ? "group" : "app",
              tracked_app_name(view.apps[i]));
    }
    for (size_t i = 0; results->call->session->sees_cluster && i < processes->count; i++) {
        offer(results, i < processes->cluster->controller_count ? "controller" : "broker",
              processes->asks[i].name);
    }
    results->has_queues = view.collector->has_queues;
    results->has_topics = view.collector->has_topics;
}

static void offer_definitions(struct results *results, const char *kind)
{
    const struct weir_define_options options = {.what = WEIR_DEFINE_LIST, .definition.kind = kind};
    struct weir_definitions *list = NULL;
    if (weir_define(results->call->client, &options, call_left_ms(results->call), &list, NULL) ==
        WEIR_OK) {
        for (size_t i = 0; i < list->count; i++) {
            offer(results, kind, list->definitions[i].name);
        }
        weir_definitions_free(list);
    }
}

static void on_queue(const struct weir_queue *queue, void *context)
{
    offer(context, "queue", queue->name);
}

static void on_topics(const struct weir_topics *page, void *context)
{
    for (size_t i = 0; i < page->count; i++) {
        offer(context, "topic", page->topics[i].name);
    }
}

void handle_search(struct call *call)
{
    struct results results = {.call = call, .query = params_text(&call->params, "q")};
    offer_collected(&results);
    if (call->collector->has_controller) {
        offer_definitions(&results, SPEC_KIND);
        offer_definitions(&results, DEFINITION_KIND);
        if (results.has_queues) {
            (void)queues_each(call, on_queue, &results);
        }
        if (results.has_topics) {
            (void)topics_each(call, on_topics, &results);
        }
    }
    json_array_begin(&call->json, "results");
    for (size_t i = 0; i < results.count; i++) {
        json_object_begin(&call->json, NULL);
        json_string(&call->json, "kind", results.list[i].kind);
        json_string(&call->json, "name", results.list[i].name);
        json_object_end(&call->json);
    }
    json_array_end(&call->json);
}
