/* Topics, their subscriptions, and publishing. */
#include "apps/console/api/shared.h"
#include "apps/status/counts.h"
#include "base/minmax.h"
#include "base/url.h"
#include "lib/topics/filter.h"

/* A search or a trial of filters ends after so many subscriptions: a topic may have millions. */
enum { SEARCHED_MAX = 50000 };

/* `name` NULL: of topics. It ends early once *is_enough, which may be NULL. */
static enum weir_status read_pages(struct call *call, const char *name,
                                   void (*visit)(const struct weir_topics *page, void *context),
                                   void *context, const bool *is_enough)
{
    struct weir_topics *page = NULL;
    enum weir_status status;
    do {
        const struct weir_topic_request request = {
            .action = name == NULL ? WEIR_TOPIC_LIST : WEIR_TOPIC_SUBSCRIPTIONS,
            .name = name,
            .after = page};
        struct weir_topics *next = NULL;
        status = weir_topic_admin(call->client, &request, call_left_ms(call), &next, &call->error);
        weir_topics_free(page);
        page = next;
        if (status == WEIR_OK) {
            visit(page, context);
        }
    } while (status == WEIR_OK && page->next_size > 0 && (is_enough == NULL || !*is_enough));
    weir_topics_free(page);
    return status;
}

enum weir_status topics_each(struct call *call,
                             void (*visit)(const struct weir_topics *page, void *context),
                             void *context)
{
    return read_pages(call, NULL, visit, context, NULL);
}

struct listing {
    struct call *call;
    struct list_page page;
    struct weir_topic topic;       /* whose subscriptions are listed */
    struct filter_message message; /* that they are tried with */
    uint64_t passed;
    uint64_t wanted, read, unread; /* subscriptions */
    bool is_enough;
};

static void note_subscriptions(struct listing *listing, const struct weir_topics *page)
{
    if (page->count > 0) {
        listing->topic = page->topics[0];
    }
    uint64_t all = (uint64_t)listing->topic.confirmed + listing->topic.pending;
    listing->read += page->subscription_count;
    listing->unread = page->next_size == 0 ? 0 : max_u64(all, listing->read + 1) - listing->read;
    listing->is_enough = listing->read >= listing->wanted;
}

static void write_list(struct listing *listing, const char *key,
                       void (*visit)(const struct weir_topics *page, void *context))
{
    struct call *call = listing->call;
    if (call->fault == FAULT_NONE && call_require_controller(call)) {
        json_array_begin(&call->json, key);
        (void)call_ok(call, read_pages(call, params_text(&call->params, "topic"), visit, listing,
                                       &listing->is_enough));
        json_array_end(&call->json);
    }
}

static void write_topic(const char *name, const struct weir_topic *topic, struct json *json)
{
    json_string(json, "name", name);
    json_bool(json, "fifo", topic->fifo);
    json_number(json, "created_ms", topic->created_ms);
    json_number(json, "confirmed", topic->confirmed);
    json_number(json, "pending", topic->pending);
}

static void on_topics(const struct weir_topics *page, void *context)
{
    struct listing *listing = context;
    struct json *json = &listing->call->json;
    for (size_t i = 0; i < page->count; i++) {
        if (page_takes(&listing->page, page->topics[i].name)) {
            json_object_begin(json, NULL);
            write_topic(page->topics[i].name, &page->topics[i], json);
            json_object_end(json);
        }
    }
}

void handle_topics(struct call *call)
{
    struct listing listing = {.call = call};
    if (page_open(&listing.page, call)) {
        write_list(&listing, "topics", on_topics);
        page_write(&listing.page, call);
    }
}

enum { COUNTS_MS = 1000 };

static void on_subscriptions(const struct weir_topics *page, void *context)
{
    struct listing *listing = context;
    struct json *json = &listing->call->json;
    /* The controller goes on giving the last report of a leader that is gone. */
    bool knows_lag = !listing->call->collector->topics_lack_leader;
    AUTO(counts_release) struct counts_list all = {0};
    bool has_counts = false; /* they are fetched only for a page that is shown */
    note_subscriptions(listing, page);
    for (size_t i = 0; i < page->subscription_count; i++) {
        const struct weir_topic_subscription *one = &page->subscriptions[i];
        if (!page_takes(&listing->page, one->endpoint)) {
            continue;
        }
        if (!has_counts) {
            const struct probe probe = {.client = listing->call->client, .timeout_ms = COUNTS_MS};
            counts_of_subscriptions(&probe, params_text(&listing->call->params, "topic"), page,
                                    &all);
            has_counts = true;
        }
        const struct flow_counts counts = counts_at(&all, i);
        json_object_begin(json, NULL);
        json_string(json, "id", one->id);
        json_string(json, "protocol", one->protocol);
        json_string(json, "endpoint", url_shown(one->endpoint).text);
        json_bool(json, "pending", one->pending);
        json_bool(json, "catching_up", one->catching_up);
        json_bool(json, "raw", one->raw);
        json_nonempty(json, "filter", one->filter_policy);
        json_bool(json, "filters_body", one->filters_body);
        json_figure(json, "behind_messages", figure_if(knows_lag, one->behind_messages));
        json_figure(json, "behind_ms", figure_if(knows_lag, one->behind_ms));
        json_nonempty(json, "replay", one->replay);
        json_nonempty(json, "last_error", one->last_error);
        json_nonzero(json, "last_error_ms", one->last_error_ms);
        flow_counts_write(&counts, json);
        json_object_end(json);
    }
}

static const char *arn_of(struct call *call)
{
    const struct weir_identity *user = call->session->identity;
    return arn_new(&call->arena, (struct arn_scope){user->region, user->account}, ARN_TOPIC,
                   params_text(&call->params, "topic"));
}

void handle_topic(struct call *call)
{
    struct listing listing = {.call = call};
    if (page_open(&listing.page, call)) {
        bool searches = listing.page.query != NULL && listing.page.query[0] != '\0';
        listing.wanted = searches ? SEARCHED_MAX : listing.page.first + listing.page.limit;
        write_list(&listing, "subscriptions", on_subscriptions);
        listing.page.total += searches ? 0 : listing.unread;
        page_write(&listing.page, call);
        json_number(&call->json, "unsearched", searches ? listing.unread : 0);
        write_topic(params_text(&call->params, "topic"), &listing.topic, &call->json);
        json_string(&call->json, "arn", arn_of(call));
    }
}

/* ---- messages ---- */

static struct filter_message message_of(struct call *call)
{
    const struct node *given = params_node(&call->params, "attributes");
    struct filter_attribute *attributes =
        call_take(call, given == NULL ? 0 : given->count, sizeof(*attributes));
    struct filter_message message = {.body = params_bytes(&call->params, "message"),
                                     .attributes = attributes};
    NODE_FOR_EACH(one, attributes == NULL ? NULL : given)
    {
        if (strchr("\"[-0123456789", one->source.data[0]) == NULL) {
            call_fail(call, FAULT_INVALID, "an attribute must be a string, a number or an array");
        }
        attributes[message.attribute_count++] = (struct filter_attribute){
            .name = one->name,
            .type = bytes_of_string(one->kind == NODE_STRING ? "String"
                                    : one->kind == NODE_LIST ? "String.Array"
                                                             : "Number"),
            .value = one->kind == NODE_STRING ? one->text : one->source};
    }
    return message;
}

static void on_filters(const struct weir_topics *page, void *context)
{
    struct listing *listing = context;
    struct json *json = &listing->call->json;
    note_subscriptions(listing, page);
    for (size_t i = 0; i < page->subscription_count; i++) {
        const struct weir_topic_subscription *one = &page->subscriptions[i];
        struct filter *filter = NULL;
        struct error error;
        bool passes = true;
        if (one->pending) {
            continue;
        }
        if (filter_compile(bytes_of_string(one->filter_policy),
                           one->filters_body ? FILTER_ON_BODY : FILTER_ON_ATTRIBUTES, &filter,
                           &error) != STATUS_OK ||
            (filter != NULL && filter_test(filter, &listing->message, &passes) != STATUS_OK)) {
            call_fail(listing->call, FAULT_FAILED,
                      "the filter of subscription %s cannot be evaluated", one->id);
        }
        filter_free(filter);
        listing->passed += passes;
        if (page_takes(&listing->page, one->endpoint)) {
            json_object_begin(json, NULL);
            json_string(json, "id", one->id);
            json_string(json, "endpoint", url_shown(one->endpoint).text);
            json_bool(json, "passes", passes);
            json_object_end(json);
        }
    }
}

void handle_match(struct call *call)
{
    struct listing listing = {
        .call = call, .page.limit = PAGE_MAX, .message = message_of(call), .wanted = SEARCHED_MAX};
    write_list(&listing, "subscriptions", on_filters);
    json_number(&call->json, "total", listing.page.total);
    json_number(&call->json, "passed", listing.passed);
    json_number(&call->json, "unsearched", listing.unread);
}

static void write_publish(struct call *call, struct json *json)
{
    static const char *const fields[][2] = {{"Message", "message"},
                                            {"Subject", "subject"},
                                            {"MessageGroupId", "group"},
                                            {"MessageDeduplicationId", "deduplication_id"}};
    const struct filter_message message = message_of(call);
    json_object_begin(json, NULL);
    json_string(json, "TopicArn", arn_of(call));
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        struct bytes value = params_bytes(&call->params, fields[i][1]);
        if (value.size > 0) {
            json_text(json, fields[i][0], value);
        }
    }
    json_object_begin(json, "MessageAttributes");
    for (size_t i = 0; i < message.attribute_count; i++) {
        json_key(json, message.attributes[i].name);
        json_object_begin(json, NULL);
        json_text(json, "DataType", message.attributes[i].type);
        json_text(json, "StringValue", message.attributes[i].value);
        json_object_end(json);
    }
    json_object_end(json);
    json_object_end(json);
    if (json->failed || buf_append(&json->out, "", 1) != STATUS_OK) {
        call_fail(call, FAULT_UNAVAILABLE, "out of memory");
    }
}

void handle_publish(struct call *call)
{
    AUTO(json_release) struct json input = {.compact = true};
    write_publish(call, &input);
    if (call->fault != FAULT_NONE ||
        !call_require(call, ACCESS_sns_Publish, "topic", params_text(&call->params, "topic"))) {
        return;
    }
    char *output = NULL;
    const struct node *root = NULL;
    struct error error;
    enum weir_status status = weir_topic_call(call->client, "Publish", (const char *)input.out.data,
                                              call_left_ms(call), &output, &call->error);
    if (call_ok(call, status == WEIR_UNAVAILABLE ? WEIR_UNCERTAIN : status) &&
        node_parse(&call->arena, bytes_of_string(output), JSON_DEPTH_MAX, &root, &error) !=
            STATUS_OK) {
        call_fail(call, FAULT_UNCERTAIN, "the broker's response cannot be parsed");
    }
    json_string(&call->json, "id", member_text(call, root, "MessageId"));
    free(output);
}
