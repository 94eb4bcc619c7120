#include "apps/cli/common/dependents.h"

#include <string.h>
#include <weir/definitions.h>

#include "apps/analytics/definition/definition.h"
#include "base/cleanup.h"
#include "base/split.h"
#include "lib/access/arn.h"
#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"

enum { SUBSCRIPTION_PAGES_MAX = 200 };

struct walk {
    const struct program *program;
    const char *kind;
    dependent_fn *visit;
    void *context;
    struct resource_name at; /* whose needs are being visited */
    unsigned pages;
    bool is_incomplete;
};

static bool walk_is_for(const struct walk *walk, const char *kind)
{
    return strcmp(walk->kind, kind) == 0;
}

static bool walk_has_read(struct walk *walk, bool is_read)
{
    walk->is_incomplete |= !is_read;
    return is_read;
}

static void walk_needs(struct walk *walk, const char *kind, struct bytes name)
{
    char text[ARN_BYTES];
    if (name.size > 0 && walk_is_for(walk, kind)) {
        (void)snprintf(text, sizeof(text), "%.*s", (int)name.size, (const char *)name.data);
        walk->visit(walk->context, walk->at, (struct resource_name){kind, text});
    }
}

static bool walk_delivery(struct walk *walk, struct bytes body)
{
    static struct spec spec; /* too large for the stack */
    if (spec_parse(body, &spec, &(struct error){0}) != STATUS_OK) {
        return false;
    }
    const char *const targets[] = {spec.target, spec.function, spec.backup, spec.registry};
    for (size_t i = 0; i < sizeof(targets) / sizeof(*targets); i++) {
        walk_needs(walk, "target", bytes_of_string(targets[i]));
    }
    walk_needs(walk, spec.from_queue ? "queue" : "stream", bytes_of_string(spec.source));
    walk_needs(walk, "queue", bytes_of_string(spec.failure_queue));
    walk_needs(walk, "topic", bytes_of_string(spec.failure_topic));
    return true;
}

static bool walk_target(struct walk *walk, struct bytes body)
{
    static struct target target;
    if (target_parse(body, &target, &(struct error){0}) != STATUS_OK) {
        return false;
    }
    walk_needs(walk, "target", bytes_of_string(target.store));
    walk_needs(walk, "target", bytes_of_string(target.role));
    if (target_traits(&target)->messages != TARGET_NO_MESSAGES) {
        walk_needs(walk, target_type_words[target.type], bytes_of_string(target.url));
    }
    return true;
}

static bool walk_sql(struct walk *walk, struct bytes text)
{
    AUTO(arena_release) struct arena arena = {0};
    struct definition_body body = {0};
    if (definition_read(text, &arena, &body) != STATUS_OK) {
        return false;
    }
    while (body.reads.size + body.writes.size > 0) {
        walk_needs(walk, "stream",
                   bytes_split(body.reads.size > 0 ? &body.reads : &body.writes, ','));
    }
    walk_needs(walk, "target", body.registry);
    return true;
}

static void walk_definitions(struct walk *walk, const char *stored_kind, const char *kind,
                             bool (*read)(struct walk *walk, struct bytes body))
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = stored_kind}, .bodies = true};
    struct weir_definitions *list = NULL;
    bool is_read = walk_has_read(walk, weir_define(walk->program->client, &options,
                                                   walk->program->timeout_ms, &list,
                                                   NULL) == WEIR_OK);
    for (size_t i = 0; is_read && i < list->count; i++) {
        const struct weir_definition *row = &list->definitions[i];
        walk->at = (struct resource_name){kind, row->name};
        walk->is_incomplete |= !read(walk, bytes_of(row->body, row->body_size));
    }
    weir_definitions_free(list);
}

static void walk_applications(struct walk *walk)
{
    struct weir_apps *apps = NULL;
    bool is_read = walk_has_read(
        walk, weir_app(walk->program->client, &(struct weir_app_request){.action = WEIR_APP_LIST},
                       walk->program->timeout_ms, &apps, NULL) == WEIR_OK);
    for (size_t i = 0; is_read && i < apps->app_count; i++) {
        walk->at = (struct resource_name){"application", apps->apps[i].name};
        if (strncmp(walk->at.name, SPEC_APPLICATION, strlen(SPEC_APPLICATION)) == 0) {
            continue; /* the checkpoints of a delivery */
        }
        for (const char *const *stream = weir_apps_streams(apps, i); *stream != NULL; stream++) {
            walk_needs(walk, "stream", bytes_of_string(*stream));
        }
    }
    weir_apps_free(apps);
}

static void walk_queues(struct walk *walk)
{
    struct weir_queues *page = NULL;
    do {
        struct weir_queues *previous = page;
        const struct weir_queue_request request = {.action = WEIR_QUEUE_LIST,
                                                   .after = page != NULL ? page->next : NULL};
        page = NULL;
        walk->is_incomplete |= weir_queue_admin(walk->program->client, &request,
                                                walk->program->timeout_ms, &page, NULL) != WEIR_OK;
        weir_queues_free(previous);
        for (size_t i = 0; page != NULL && i < page->count; i++) {
            const struct weir_queue *queue = &page->queues[i];
            walk->at = (struct resource_name){"queue", queue->name};
            walk_needs(walk, "queue", bytes_of_string(queue->settings.dead_letter_queue));
            if (queue->kind == WEIR_QUEUE_OVER_STREAM) {
                walk_needs(walk, "stream", bytes_of(queue->name, strcspn(queue->name, "/")));
            }
        }
    } while (page != NULL && page->next[0] != '\0');
    weir_queues_free(page);
}

/* Replaces *page by the next one of the topics, or of this topic's subscriptions. False, and NULL, at
 * the end. */
static bool walk_next_page(struct walk *walk, const char *topic, struct weir_topics **page)
{
    struct weir_topics *previous = *page;
    const struct weir_topic_request request = {.action = topic == NULL ? WEIR_TOPIC_LIST
                                                                       : WEIR_TOPIC_SUBSCRIPTIONS,
                                               .name = topic,
                                               .after = previous};
    *page = NULL;
    if (previous == NULL || previous->next_size > 0) {
        walk->is_incomplete |= ++walk->pages > SUBSCRIPTION_PAGES_MAX ||
                               weir_topic_admin(walk->program->client, &request,
                                                walk->program->timeout_ms, page, NULL) != WEIR_OK;
    }
    weir_topics_free(previous);
    return *page != NULL;
}

static void walk_subscriptions(struct walk *walk, const char *topic)
{
    char name[ARN_BYTES];
    walk->at = (struct resource_name){"subscription", topic};
    for (struct weir_topics *page = NULL; walk_next_page(walk, topic, &page);) {
        for (size_t i = 0; i < page->subscription_count; i++) {
            enum arn_kind kind = arn_split(page->subscriptions[i].endpoint, name);
            walk_needs(walk,
                       kind == ARN_QUEUE      ? "queue"
                       : kind == ARN_STREAM   ? "stream"
                       : kind == ARN_DELIVERY ? "delivery"
                                              : "",
                       bytes_of_string(name));
        }
    }
}

static void walk_topics(struct walk *walk)
{
    for (struct weir_topics *page = NULL; walk_next_page(walk, NULL, &page);) {
        for (size_t i = 0; i < page->count; i++) {
            if (page->topics[i].confirmed > 0) {
                walk_subscriptions(walk, page->topics[i].name);
            }
        }
    }
}

bool dependents_visit(const struct program *program, const char *kind, dependent_fn *visit,
                      void *context)
{
    struct walk walk = {.program = program, .kind = kind, .visit = visit, .context = context};
    bool is_stream = walk_is_for(&walk, "stream"), is_delivery = walk_is_for(&walk, "delivery");
    bool holds_data = is_stream || walk_is_for(&walk, "queue");
    if (!is_delivery) {
        walk_definitions(&walk, SPEC_KIND, "delivery", walk_delivery);
    }
    if (!is_delivery && !is_stream) {
        walk_definitions(&walk, TARGET_KIND, "target", walk_target);
    }
    if (is_stream || walk_is_for(&walk, "target")) {
        walk_definitions(&walk, DEFINITION_KIND, "SQL application", walk_sql);
    }
    if (is_stream) {
        walk_applications(&walk);
    }
    if (holds_data) {
        walk_queues(&walk);
    }
    if (holds_data || is_delivery) {
        walk_topics(&walk);
    }
    return !walk.is_incomplete;
}
