/* Topics and their subscriptions. What no command changes goes through the SNS API. */
#include <string.h>
#include <strings.h>

#include "apps/cli/setup/kinds.h"
#include "apps/cli/topic/topic.h"
#include "base/cleanup.h"
#include "base/split.h"
#include "base/url.h"
#include "lib/topics/endpoint.h"
#include "lib/topics/filter.h"

enum { TOPIC_DAYS_MAX = 365 };

/* SNS's attributes. Those with a NULL `fallback` are no settings, or have keys of their own. To reset
 * any other, it gets the empty text. */
static const struct sns_attribute {
    const char *name, *fallback;
} sns_attributes[] = {{"TopicArn", NULL},
                      {"Owner", NULL},
                      {"SubscriptionsPending", NULL},
                      {"SubscriptionsConfirmed", NULL},
                      {"SubscriptionsDeleted", NULL},
                      {"EffectiveDeliveryPolicy", NULL},
                      {"BeginningArchiveTime", NULL},
                      {"FifoTopic", NULL},
                      {"SubscriptionArn", NULL},
                      {"Protocol", NULL},
                      {"Endpoint", NULL},
                      {"PendingConfirmation", NULL},
                      {"ConfirmationWasAuthenticated", NULL},
                      {"SubscriptionPrincipal", NULL},
                      {"ReplayPolicy", NULL},
                      {"ReplayStatus", NULL},
                      {"Policy", NULL},
                      {"ArchivePolicy", NULL},
                      {"RawMessageDelivery", NULL},
                      {"FilterPolicy", NULL},
                      {"FilterPolicyScope", NULL},
                      {"RedrivePolicy", NULL},
                      {"SignatureVersion", "1"},
                      {"MaximumMessageSize", "262144"},
                      {"ContentBasedDeduplication", "false"},
                      {"FifoThroughputScope", "Topic"},
                      {"WeirSignForQueues", "true"},
                      {"WeirKeepUndelivered", "true"},
                      {"DeliveryPolicy", "{}"},
                      {NULL, ""}};

static const char *attribute_fallback(const char *name)
{
    const struct sns_attribute *one = sns_attributes;
    while (one->name != NULL && strcmp(one->name, name) != 0) {
        one++;
    }
    return one->fallback;
}

static void put_attribute(struct setup *setup, struct setup_resource *resource, const char *name,
                          const char *value)
{
    const char *fallback = attribute_fallback(name);
    const char *compact = value[0] == '{' ? setup_json(setup, bytes_of_string(value), NULL) : NULL;
    value = compact != NULL ? compact : value;
    if (fallback != NULL) {
        (void)setup_put_member(setup, resource, "attribute", name,
                               strcasecmp(value, fallback) == 0 ? NULL : value);
    } else if (resource->line != 0) {
        setup_mistake(setup, resource, "attribute", "the attribute %s cannot be set here%s", name,
                      strstr(name, "Policy") != NULL || strstr(name, "Raw") != NULL
                          ? ": it has a key of its own"
                          : "");
    }
}

static void check_attributes(struct setup *setup, struct setup_resource *wanted)
{
    SETUP_EACH(const struct setup_entry, entry, wanted->entries)
    {
        if (strcmp(entry->key, "attribute") == 0) {
            put_attribute(setup, wanted, entry->member, entry->value);
        }
    }
}

/* ---- calls ---- */

static const char *arn_here(struct setup *setup, enum arn_kind kind, const char *name)
{
    const struct weir_identity *caller = setup_caller(setup);
    return strncmp(name, "arn:", 4) == 0
               ? name
               : arn_new(&setup->arena, (struct arn_scope){caller->region, caller->account}, kind,
                         name);
}

static const char *sns_arn(struct setup *setup, const struct setup_resource *found)
{
    return found->kind == SETUP_TOPICS
               ? arn_here(setup, ARN_TOPIC, found->name)
               : setup_format(setup, "%s:%s", arn_here(setup, ARN_TOPIC, found->parent),
                              (const char *)found->row);
}

/* A member of the reply; or NULL, and `error` says why. */
static const struct node *sns_ask(struct setup *setup, const struct setup_resource *found,
                                  const char *operation, const char *parameter, const char *member,
                                  struct weir_error *error)
{
    AUTO(free_pointer) char *output = NULL;
    const struct node *root = NULL;
    const char *input = setup_format(setup, "{\"%s\":\"%s\"}", parameter, sns_arn(setup, found));
    struct weir_error last; /* a call that succeeds may leave that of an earlier attempt */
    if (weir_topic_call(setup->program->client, operation, input, setup->program->timeout_ms,
                        &output, &last) != WEIR_OK) {
        *error = last;
    } else if (node_parse(&setup->arena,
                          bytes_of_string(setup_text(setup, bytes_of_string(output))), 8, &root,
                          &(struct error){0}) != STATUS_OK) {
        *error = (struct weir_error){WEIR_INTERNAL, "cannot parse the response"};
    }
    return node_get(root, member);
}

/* The same, but it reports the failure. */
static const struct node *sns_read(struct setup *setup, const struct setup_resource *found,
                                   const char *operation, const char *parameter, const char *member)
{
    struct weir_error error = {0};
    const struct node *value = sns_ask(setup, found, operation, parameter, member, &error);
    if (error.status != WEIR_OK) {
        setup_fail(setup, found, &error);
    }
    return value;
}

static const char *sns_text(struct setup *setup, const struct node *of, const char *name)
{
    return node_get(of, name) == NULL ? "" : setup_text(setup, node_get(of, name)->text);
}

/* A member of the document that an attribute is; or NULL. */
static const char *sns_inner(struct setup *setup, const struct node *attributes, const char *name,
                             const char *member)
{
    const struct node *root = NULL;
    return node_parse(&setup->arena, bytes_of_string(sns_text(setup, attributes, name)), 32, &root,
                      &(struct error){0}) == STATUS_OK &&
                   node_get(root, member) != NULL
               ? sns_text(setup, root, member)
               : NULL;
}

static void show_attributes(struct setup *setup, struct setup_resource *found,
                            const struct node *all)
{
    NODE_FOR_EACH(one, all)
    {
        put_attribute(setup, found, setup_text(setup, one->name), setup_text(setup, one->text));
    }
}

/* The words are the operation and its input. */
static int call_sns(struct program *program, const struct setup_step *step)
{
    struct weir_error error;
    return weir_topic_call(program->client, step->words[0], step->words[1], program->timeout_ms,
                           NULL, &error) == WEIR_OK
               ? EXIT_CODE_OK
               : program_error(program, &error);
}

static void add_sns_step(struct setup *setup, struct setup_resource *wanted, const char *operation,
                         struct json *input)
{
    json_object_end(input);
    setup_step(setup, wanted, NULL, operation,
               input->failed ? "" : setup_text(setup, buf_bytes(&input->out)), NULL)
        ->call = call_sns;
    json_release(input);
}

static void set_attribute(struct setup *setup, struct setup_resource *wanted, const char *name,
                          const char *value)
{
    bool is_topic = wanted->kind == SETUP_TOPICS;
    struct json input = {0};
    json_object_begin(&input, NULL);
    json_string(&input, is_topic ? "TopicArn" : "SubscriptionArn",
                sns_arn(setup, is_topic ? wanted : wanted->found));
    json_string(&input, "AttributeName", name);
    json_string(&input, "AttributeValue",
                value != NULL                      ? value
                : attribute_fallback(name) != NULL ? attribute_fallback(name)
                                                   : "{}");
    add_sns_step(setup, wanted, is_topic ? "SetTopicAttributes" : "SetSubscriptionAttributes",
                 &input);
}

/* Calls `add` for each page. */
static enum weir_status list_pages(struct setup *setup, struct weir_topic_request request,
                                   void (*add)(struct setup *setup, const char *topic,
                                               const struct weir_topics *page),
                                   struct weir_error *error)
{
    struct weir_topics *page = NULL;
    enum weir_status status;
    do {
        struct weir_topics *previous = page;
        request.after = previous;
        page = NULL;
        status = weir_topic_admin(setup->program->client, &request, setup->program->timeout_ms,
                                  &page, error);
        weir_topics_free(previous);
        if (status == WEIR_OK) {
            add(setup, request.name, page);
        }
    } while (status == WEIR_OK && page->next_size > 0);
    weir_topics_free(page);
    return status;
}

/* ---- what subscriptions need ---- */

/* As `topic subscribe` takes it. */
static const char *short_endpoint(struct setup *setup, const char *endpoint)
{
    char name[ARN_BYTES];
    enum arn_kind kind = arn_split(endpoint, name);
    const char *prefix = kind == ARN_QUEUE      ? ""
                         : kind == ARN_FUNCTION ? "function:"
                         : kind == ARN_STREAM   ? "stream:"
                         : kind == ARN_DELIVERY ? "delivery:"
                                                : NULL;
    return prefix != NULL && strcmp(arn_here(setup, kind, name), endpoint) == 0
               ? setup_format(setup, "%s%s", prefix, name)
               : endpoint;
}

static void require_endpoint(struct setup *setup, struct setup_resource *subscription)
{
    struct bytes rest = bytes_of_string(subscription->name);
    const struct bytes first = bytes_split(&rest, ':');
    if (strchr(subscription->name, ':') == NULL) {
        setup_require(setup, subscription, NULL, SETUP_QUEUES, subscription->name);
    } else if (bytes_are(first, "stream") || bytes_are(first, "function")) {
        /* An alias or a version may follow a function's name. */
        setup_require(setup, subscription, NULL,
                      bytes_are(first, "stream") ? SETUP_STREAMS : SETUP_TARGETS,
                      setup_text(setup, bytes_split(&rest, ':')));
    }
}

/* ---- topics ---- */

static void add_topics(struct setup *setup, [[maybe_unused]] const char *topic,
                       const struct weir_topics *page)
{
    for (size_t i = 0; i < page->count; i++) {
        (void)setup_add_found(setup, SETUP_TOPICS, page->topics[i].name, NULL);
    }
}

static enum weir_status list_topics(struct setup *setup, const struct setup_resource *parent,
                                    struct weir_error *error)
{
    (void)parent;
    return list_pages(setup, (struct weir_topic_request){.action = WEIR_TOPIC_LIST}, add_topics,
                      error);
}

static void show_topic(struct setup *setup, struct setup_resource *found)
{
    const struct node *all = sns_read(setup, found, "GetTopicAttributes", "TopicArn", "Attributes");
    const char *policy = sns_text(setup, all, "Policy");
    const char *usual =
        setup_format(setup,
                     "\"SNS:Publish\"],\"Resource\":\"%s\",\"Condition\":{\"StringEquals\":"
                     "{\"AWS:SourceOwner\":\"%s\"}}}]}",
                     sns_arn(setup, found), setup_caller(setup)->account);
    const char *first = strstr(policy, "\"Effect\"");
    bool is_usual = strstr(policy, "__default_statement_ID") != NULL &&
                    strstr(policy, usual) != NULL && first != NULL &&
                    strstr(first + 1, "\"Effect\"") == NULL;
    setup_put(setup, found, "archive-days",
              sns_inner(setup, all, "ArchivePolicy", "MessageRetentionPeriod"), NULL);
    show_attributes(setup, found, all);
    setup_put(setup, found, "policy",
              is_usual ? NULL : setup_json(setup, bytes_of_string(policy), NULL), NULL);
    const struct node *tags = sns_read(setup, found, "ListTagsForResource", "ResourceArn", "Tags");
    NODE_FOR_EACH(tag, tags)
    {
        (void)setup_put_member(setup, found, "tags", sns_text(setup, tag, "Key"),
                               sns_text(setup, tag, "Value"));
    }
}

static unsigned archive_days(const char *text)
{
    return text == NULL ? 0 : (unsigned)strtoul(text, NULL, 10);
}

static void check_topic(struct setup *setup, struct setup_resource *wanted)
{
    const char *days = setup_get(wanted, "archive-days");
    struct error why;
    if (days != NULL &&
        args_number(days, "archive-days", 1, TOPIC_DAYS_MAX, &(uint64_t){0}, &why) != STATUS_OK) {
        setup_mistake(setup, wanted, "archive-days", "%s", why.text);
    } else if (days != NULL) {
        setup_put(setup, wanted, "archive-days", setup_format(setup, "%u", archive_days(days)),
                  NULL);
    }
    check_attributes(setup, wanted);
    setup_check_policies(setup, wanted, "policy", IAM_RESOURCE);
}

static void tag_topic(struct setup *setup, struct setup_resource *wanted,
                      const struct setup_change *change)
{
    struct json input = {0};
    json_object_begin(&input, NULL);
    json_string(&input, "ResourceArn", sns_arn(setup, wanted));
    json_array_begin(&input, change->after != NULL ? "Tags" : "TagKeys");
    if (change->after != NULL) {
        json_object_begin(&input, NULL);
        json_string(&input, "Key", change->member);
        json_string(&input, "Value", change->after);
        json_object_end(&input);
    } else {
        json_string(&input, NULL, change->member);
    }
    json_array_end(&input);
    add_sns_step(setup, wanted, change->after != NULL ? "TagResource" : "UntagResource", &input);
}

static void change_topic(struct setup *setup, struct setup_resource *wanted)
{
    if (wanted->found == NULL) {
        (void)setup_add_command(setup, wanted);
    }
    SETUP_EACH(const struct setup_change, change, wanted->changes)
    {
        if (strcmp(change->key, "tags") == 0) {
            tag_topic(setup, wanted, change);
        } else if (strcmp(change->key, "policy") == 0) {
            set_attribute(setup, wanted, "Policy", change->after);
        } else if (wanted->found != NULL && strcmp(change->key, "attribute") == 0) {
            set_attribute(setup, wanted, change->member, change->after);
        } else if (wanted->found != NULL) {
            set_attribute(
                setup, wanted, "ArchivePolicy",
                change->after == NULL
                    ? NULL
                    : setup_format(setup, "{\"MessageRetentionPeriod\":\"%s\"}", change->after));
            wanted->loss = archive_days(change->after) < archive_days(change->before)
                               ? "messages that could be replayed"
                               : NULL;
        }
    }
}

static void drop_topic(struct setup *setup, struct setup_resource *found)
{
    setup_option(setup, setup_step(setup, found, "topic delete", found->name, NULL), "with-archive",
                 NULL);
}

const struct setup_kind setup_topics = {
    "topics",
    "topic",
    "topic create",
    .deletion_loses = "its subscriptions and its archive",
    .keys = (const struct setup_key[]){{"policy", .shape = SHAPE_JSON},
                                       {"tags", .shape = SHAPE_MAP},
                                       {0}},
    .list = list_topics,
    .show = show_topic,
    .check_name = setup_check_name,
    .check = check_topic,
    .change = change_topic,
    .drop = drop_topic};

/* ---- subscriptions ---- */

static void add_subscriptions(struct setup *setup, const char *topic,
                              const struct weir_topics *page)
{
    const struct setup_list *wanted = &setup->wanted[SETUP_SUBSCRIPTIONS];
    for (size_t i = 0; i < page->subscription_count; i++) {
        const char *name = short_endpoint(setup, page->subscriptions[i].endpoint);
        /* Not every caller is shown a URL's query. */
        for (size_t k = 0;
             bytes_are(url_query(bytes_of_string(name)), URL_HIDDEN) && k < wanted->count; k++) {
            if (strcmp(wanted->all[k]->parent, topic) == 0 &&
                strcmp(url_shown(wanted->all[k]->name).text, name) == 0) {
                name = wanted->all[k]->name;
            }
        }
        (void)setup_add_found(setup, SETUP_SUBSCRIPTIONS, name,
                              setup_text(setup, bytes_of_string(page->subscriptions[i].id)));
    }
}

static enum weir_status list_subscriptions(struct setup *setup, const struct setup_resource *topic,
                                           struct weir_error *error)
{
    return list_pages(
        setup, (struct weir_topic_request){.action = WEIR_TOPIC_SUBSCRIPTIONS, .name = topic->name},
        add_subscriptions, error);
}

/* In an export, the name of such a subscription is only a label, and a variable has its URL. */
static void hide_endpoint(struct setup *setup, struct setup_resource *found)
{
    const struct setup_list *all = &setup->found[SETUP_SUBSCRIPTIONS];
    unsigned number = 1;
    for (size_t i = 0; all->all[i] != found; i++) {
        number += strcmp(all->all[i]->parent, found->parent) == 0 &&
                  setup_get(all->all[i], "url") != NULL;
    }
    setup_put_member(setup, found, "url", "", "")->reference =
        setup_reference(setup, found, setup_format(setup, "url-%u", number));
    found->name = setup_format(setup, "%s (%u)", url_shown(found->name).text, number);
}

static void show_subscription(struct setup *setup, struct setup_resource *found)
{
    const struct node *all =
        sns_read(setup, found, "GetSubscriptionAttributes", "SubscriptionArn", "Attributes");
    const char *dead = sns_inner(setup, all, "RedrivePolicy", "deadLetterTargetArn");
    if (setup->path == NULL && (strstr(found->name, URL_HIDDEN) != NULL ||
                                url_query(bytes_of_string(found->name)).size > 0)) {
        hide_endpoint(setup, found);
    }
    setup_put(setup, found, "raw",
              strcmp(sns_text(setup, all, "RawMessageDelivery"), "true") == 0 ? "true" : NULL,
              NULL);
    setup_put(setup, found, "filter",
              setup_json(setup, bytes_of_string(sns_text(setup, all, "FilterPolicy")), NULL), NULL);
    setup_put(setup, found, "filter-body",
              strcmp(sns_text(setup, all, "FilterPolicyScope"), "MessageBody") == 0 &&
                      setup_get(found, "filter") != NULL
                  ? "true"
                  : NULL,
              NULL);
    setup_put(setup, found, "dead-letter", dead == NULL ? NULL : short_endpoint(setup, dead), NULL);
    show_attributes(setup, found, all);
}

static void check_endpoint(struct setup *setup, struct setup_resource *wanted)
{
    struct setup_entry *entry = setup_entry(wanted, "url", "");
    const char *url = entry != NULL ? entry->value : wanted->name;
    struct endpoint parts = {0};
    if (entry == NULL && strstr(url, "://") == NULL) {
        wanted->name = short_endpoint(setup, url);
        return;
    }
    const char *wrong = strstr(url, URL_HIDDEN) != NULL
                            ? "a part of its URL is hidden: give all of it with url: {env: NAME}"
                            : endpoint_parse(bytes_of_string(url),
                                             strncmp(url, "https:", 6) == 0 ? "https" : "http",
                                             &setup->arena, &parts);
    if (wrong == NULL) {
        wanted->name = setup_text(setup, parts.shown);
        wanted->row = url;
    }
    if (wrong == NULL && parts.secret.size > 0 && (entry == NULL || entry->reference == NULL)) {
        wrong = "a password does not belong in this file: give the URL with url: {env: NAME}";
    }
    if (wrong != NULL && !wanted->has_mistake) {
        setup_mistake(setup, wanted, "url", "%s", wrong);
    }
    setup_put(setup, wanted, "url", NULL, NULL);
}

static void check_subscription(struct setup *setup, struct setup_resource *wanted)
{
    const char *policy = setup_get(wanted, "filter"), *dead = setup_get(wanted, "dead-letter");
    bool filters_body = setup_get(wanted, "filter-body") != NULL;
    struct filter *filter = NULL;
    struct error why;
    if (policy != NULL && filter_compile(bytes_of_string(policy),
                                         filters_body ? FILTER_ON_BODY : FILTER_ON_ATTRIBUTES,
                                         &filter, &why) != STATUS_OK) {
        setup_mistake(setup, wanted, "filter", "filter: %s", why.text);
    } else if (filter == NULL && filters_body) {
        setup_mistake(setup, wanted, "filter-body", "filter-body needs a filter");
    } else if (filter == NULL) { /* as for {} */
        setup_put(setup, wanted, "filter", NULL, NULL);
    }
    filter_free(filter);
    setup_put(setup, wanted, "dead-letter", dead == NULL ? NULL : short_endpoint(setup, dead),
              NULL);
    check_attributes(setup, wanted);
    if (setup->updates_secrets && wanted->found != NULL &&
        strstr(wanted->name, ":" URL_HIDDEN "@") != NULL) {
        (void)fprintf(
            stderr,
            "%s: note: %s keeps its password: for another, run topic unsubscribe, and apply again\n",
            setup->program->name, setup_label(setup, wanted));
    }
    require_endpoint(setup, wanted);
}

static void change_subscription(struct setup *setup, struct setup_resource *wanted)
{
    if (wanted->found == NULL) {
        struct setup_step *step = setup_add_command(setup, wanted);
        step->words[1] = wanted->row != NULL ? wanted->row : wanted->name;
        return;
    }
    const char *unset = "";
    struct setup_step *step = NULL;
    SETUP_EACH(const struct setup_change, change, wanted->changes)
    {
        if (strcmp(change->key, "attribute") == 0) {
            set_attribute(setup, wanted, change->member, change->after);
        } else if (step == NULL) {
            step = setup_step(setup, wanted, "topic update-subscription", wanted->parent,
                              (const char *)wanted->found->row, NULL);
        }
    }
    static const char *const keys[] = {"raw", "filter", "dead-letter"};
    for (size_t i = 0; step != NULL && i < sizeof(keys) / sizeof(*keys); i++) {
        const char *value = setup_get(wanted, keys[i]);
        bool is_filter = strcmp(keys[i], "filter") == 0; /* its scope is given with it */
        if (setup_changed(wanted, keys[i]) == NULL &&
            !(is_filter && setup_changed(wanted, "filter-body") != NULL)) {
            continue;
        }
        if (value == NULL) {
            unset = setup_format(setup, "%s%s%s", unset, unset[0] != '\0' ? "," : "", keys[i]);
        } else {
            setup_option(setup, step, keys[i], strcmp(keys[i], "raw") == 0 ? NULL : value);
        }
        if (is_filter && setup_get(wanted, "filter-body") != NULL) {
            setup_option(setup, step, "filter-body", NULL);
        }
    }
    if (unset[0] != '\0') {
        setup_option(setup, step, "unset", unset);
    }
}

static void drop_subscription(struct setup *setup, struct setup_resource *found)
{
    (void)setup_step(setup, found, "topic unsubscribe", found->parent, (const char *)found->row,
                     NULL);
}

const struct setup_kind setup_subscriptions = {
    "subscriptions",
    "subscription",
    "topic subscribe",
    .deletion_loses = "the messages that it has not got yet",
    .keys = (const struct setup_key[]){{"url", .use = USE_AT_CREATION},
                                       {"dead-letter", .refers = SETUP_QUEUES},
                                       {0}},
    .parent = SETUP_TOPICS,
    .list = list_subscriptions,
    .show = show_subscription,
    .check_name = check_endpoint,
    .check = check_subscription,
    .change = change_subscription,
    .drop = drop_subscription};
