#include "apps/cli/common/dependents.h"

#include <string.h>
#include <weir/archive.h>
#include <weir/definitions.h>
#include <weir/identity.h>

#include "apps/analytics/definition/definition.h"
#include "base/cleanup.h"
#include "base/json_tree.h"
#include "base/split.h"
#include "base/url.h"
#include "lib/access/arn.h"
#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"

enum { QUICK_CALLS_MAX = 200, DEAD_LETTERS_READ_MAX = 1000 };

struct walk {
    const struct dependents_search *search;
    struct weir_client *client;
    uint32_t timeout_ms;
    struct dependent at;            /* whose needs are being visited */
    struct weir_identity *identity; /* NULL: dead-letter queues are not read */
    unsigned pages, dead_letters;
    struct weir_error last, worst; /* of the calls */
};

static bool walk_is_for(const struct walk *walk, const char *kind)
{
    return strcmp(walk->search->kind, kind) == 0;
}

/* What does not exist any more needs nothing. */
static bool walk_has_read(struct walk *walk, enum weir_status status)
{
    if (status != WEIR_OK && status != WEIR_NOT_FOUND &&
        (walk->worst.status == WEIR_OK || walk->worst.status == WEIR_DENIED)) {
        walk->worst = walk->last;
        walk->worst.status = status;
    }
    return status == WEIR_OK;
}

/* In an outage, each of many calls would wait for its time-out. */
static bool walk_may_call(struct walk *walk, unsigned *calls)
{
    return walk->worst.status != WEIR_TIMEOUT && walk->worst.status != WEIR_UNAVAILABLE &&
           (!walk->search->is_quick || ++*calls <= QUICK_CALLS_MAX ||
            walk_has_read(walk, WEIR_LIMIT));
}

static void walk_needs(struct walk *walk, const char *kind, struct bytes name)
{
    char text[ARN_BYTES];
    if (name.size > 0 && walk_is_for(walk, kind)) {
        (void)snprintf(text, sizeof(text), "%.*s", (int)name.size, (const char *)name.data);
        walk->search->visit(walk->search->context, &walk->at, text);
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
    bool is_read = walk_has_read(
        walk, weir_define(walk->client, &options, walk->timeout_ms, &list, &walk->last));
    for (size_t i = 0; is_read && i < list->count; i++) {
        const struct weir_definition *row = &list->definitions[i];
        walk->at = (struct dependent){kind, row->name, ""};
        if (!read(walk, bytes_of(row->body, row->body_size))) {
            (void)snprintf(walk->last.text, sizeof(walk->last.text),
                           "a newer weirctl has written %s %.128s", kind, row->name);
            (void)walk_has_read(walk, WEIR_UNSUPPORTED);
        }
    }
    weir_definitions_free(list);
}

static void walk_archive(struct walk *walk)
{
    struct weir_archive *archive = NULL;
    if (walk_has_read(walk,
                      weir_archive_status(walk->client, walk->timeout_ms, &archive, &walk->last))) {
        walk->at = (struct dependent){"archive", "", ""};
        walk_needs(walk, "target", bytes_of_string(archive->target));
    }
    weir_archive_free(archive);
}

static void walk_applications(struct walk *walk)
{
    const struct weir_app_request request = {.action = WEIR_APP_LIST};
    struct weir_apps *apps = NULL;
    bool is_read =
        walk_has_read(walk, weir_app(walk->client, &request, walk->timeout_ms, &apps, &walk->last));
    for (size_t i = 0; is_read && i < apps->app_count; i++) {
        walk->at = (struct dependent){"application", apps->apps[i].name, ""};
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
        (void)walk_has_read(
            walk, weir_queue_admin(walk->client, &request, walk->timeout_ms, &page, &walk->last));
        weir_queues_free(previous);
        for (size_t i = 0; page != NULL && i < page->count; i++) {
            const struct weir_queue *queue = &page->queues[i];
            walk->at = (struct dependent){"queue", queue->name, ""};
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
    if ((previous == NULL || previous->next_size > 0) && walk_may_call(walk, &walk->pages)) {
        (void)walk_has_read(
            walk, weir_topic_admin(walk->client, &request, walk->timeout_ms, page, &walk->last));
    }
    weir_topics_free(previous);
    return *page != NULL;
}

/* NULL: the text is no JSON, or has no such member. */
static const struct node *member_in(struct arena *arena, struct bytes text, const char *name)
{
    const struct node *root = NULL;
    return node_parse(arena, arena_copy(arena, text), 4, &root, &(struct error){0}) == STATUS_OK
               ? node_get(root, name)
               : NULL;
}

/* A listing has no dead-letter queues. Each costs a call, and a topic can have millions. */
static void walk_dead_letters(struct walk *walk, const char *id)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(free_pointer) char *output = NULL;
    char arn[ARN_BYTES], name[ARN_BYTES], input[ARN_BYTES + 80];
    const struct arn_scope scope = {walk->identity->region, walk->identity->account};
    (void)snprintf(input, sizeof(input), "{\"SubscriptionArn\":\"%s:%.36s\"}",
                   arn_format(scope, ARN_TOPIC, walk->at.topic, arn), id);
    if (!walk_has_read(walk, weir_topic_call(walk->client, "GetSubscriptionAttributes", input,
                                             walk->timeout_ms, &output, &walk->last))) {
        return;
    }
    const struct node *policy =
        node_get(member_in(&arena, bytes_of_string(output), "Attributes"), "RedrivePolicy");
    const struct node *queue =
        policy == NULL ? NULL : member_in(&arena, policy->text, "deadLetterTargetArn");
    if (queue != NULL) {
        (void)snprintf(arn, sizeof(arn), "%.*s", (int)queue->text.size,
                       (const char *)queue->text.data);
        (void)arn_split(arn, name);
        walk_needs(walk, "queue", bytes_of_string(name));
    }
}

static void walk_endpoint(struct walk *walk, const char *endpoint, char shown[ARN_BYTES])
{
    static const struct {
        enum arn_kind arn;
        const char *prefix, *kind;
    } all[] = {{ARN_QUEUE, "", "queue"},
               {ARN_STREAM, "stream:", "stream"},
               {ARN_FUNCTION, "function:", "target"},
               {ARN_DELIVERY, "delivery:", "delivery"}};
    char name[ARN_BYTES];
    enum arn_kind arn = arn_split(endpoint, name);
    (void)snprintf(shown, ARN_BYTES, "%.256s", url_shown(endpoint).text);
    for (size_t i = 0; i < sizeof(all) / sizeof(*all); i++) {
        if (all[i].arn == arn) { /* an alias or a version may follow a function's name */
            (void)snprintf(shown, ARN_BYTES, "%.16s%.256s", all[i].prefix, name);
            walk_needs(walk, all[i].kind, bytes_of(name, strcspn(name, ":")));
        }
    }
}

static void walk_subscriptions(struct walk *walk, const char *topic)
{
    char shown[ARN_BYTES];
    size_t seen = 0;
    walk->at = (struct dependent){"subscription", shown, topic};
    for (struct weir_topics *page = NULL; walk_next_page(walk, topic, &page);) {
        for (size_t i = 0; i < page->subscription_count; i++) {
            walk_endpoint(walk, page->subscriptions[i].endpoint, shown);
            if (walk->identity != NULL && seen++ < DEAD_LETTERS_READ_MAX &&
                walk_may_call(walk, &walk->dead_letters)) {
                walk_dead_letters(walk, page->subscriptions[i].id);
            }
        }
    }
    walk->at = (struct dependent){0};
}

static void walk_topics(struct walk *walk)
{
    if (walk_is_for(walk, "queue")) {
        (void)walk_has_read(walk, weir_identity_get(walk->client, NULL, 0, walk->timeout_ms,
                                                    &walk->identity, &walk->last));
    }
    for (struct weir_topics *page = NULL; walk_next_page(walk, NULL, &page);) {
        for (size_t i = 0; i < page->count; i++) {
            if (page->topics[i].confirmed + page->topics[i].pending > 0) {
                walk_subscriptions(walk, page->topics[i].name);
            }
        }
    }
    weir_identity_free(walk->identity);
}

enum weir_status dependents_visit(const struct dependents_search *search, struct weir_error *error)
{
    struct walk walk = {.search = search,
                        .client = search->program->client,
                        .timeout_ms = search->program->timeout_ms};
    bool is_stream = walk_is_for(&walk, "stream"), is_target = walk_is_for(&walk, "target");
    bool is_delivery = walk_is_for(&walk, "delivery");
    if (!is_delivery) {
        walk_definitions(&walk, SPEC_KIND, "delivery", walk_delivery);
    }
    if (!is_delivery && !is_stream) {
        walk_definitions(&walk, TARGET_KIND, "target", walk_target);
    }
    if (is_stream || is_target) {
        walk_definitions(&walk, DEFINITION_KIND, "SQL application", walk_sql);
        (is_stream ? walk_applications : walk_archive)(&walk);
    }
    if (is_stream || walk_is_for(&walk, "queue")) {
        walk_queues(&walk);
    }
    if (!walk_is_for(&walk, "topic")) {
        walk_topics(&walk);
    }
    *error = walk.worst;
    return error->status;
}

const char *dependent_label(const struct dependent *dependent, char out[DEPENDENT_LABEL_BYTES])
{
    if (dependent->name[0] == '\0') {
        (void)snprintf(out, DEPENDENT_LABEL_BYTES, "the %.20s", dependent->kind);
    } else {
        (void)snprintf(out, DEPENDENT_LABEL_BYTES, "%.20s %.300s%s%.300s", dependent->kind,
                       dependent->name, dependent->topic[0] != '\0' ? " of topic " : "",
                       dependent->topic);
    }
    return out;
}
