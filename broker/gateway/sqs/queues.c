/* Creating, finding, listing, tagging, purging and deleting queues. */
#include "broker/gateway/sqs/private.h"
#include "lib/access/lists.h"

enum { PAGE_QUEUES = 1000 };

/* ---- URLs ---- */

/* What stands before a queue's name. Some clients send their requests to the URL's host, so it is
 * the one by which this client has reached us. NULL: the request has been rejected. */
static const char *url_prefix(struct sqs_request *q)
{
    const char *base = messaging_base_url(q->r);
    if (base == NULL) {
        sqs_reject(q, SQS_INVALID_ADDRESS, "The Host header is not a host name or an IP address.");
        return NULL;
    }
    return messaging_text(q->r,
                          arena_format(q->arena, "%s/%s/", base, gateway_account(q->r->gateway)));
}

void sqs_get_url(struct sqs_request *q, const Weir__QueueRow *row)
{
    const char *prefix = url_prefix(q);
    (void)row;
    if (prefix != NULL) {
        struct value *output = value_new(q->arena, VALUE_STRUCT);
        value_add_format(q->arena, output, "QueueUrl", "%s%s", prefix, q->name);
        sqs_respond(q, output);
    }
}

/* ---- life ---- */

static void on_created(struct sqs_request *q, const Weir__QueueControlReply *reply)
{
    sqs_get_url(q, reply->row);
}

void sqs_create_queue(struct sqs_request *q, const Weir__QueueRow *row)
{
    (void)row;
    if (url_prefix(q) != NULL && sqs_begin_control(q, WEIR__QUEUE_CONTROL__ACTION__CREATE) &&
        sqs_read_attributes(q)) {
        sqs_call_control(q, on_created);
    }
}

void sqs_delete_queue(struct sqs_request *q, const Weir__QueueRow *row)
{
    (void)row;
    if (sqs_begin_control(q, WEIR__QUEUE_CONTROL__ACTION__DELETE)) {
        sqs_call_control(q, NULL);
    }
}

void sqs_purge_queue(struct sqs_request *q, const Weir__QueueRow *row)
{
    Weir__QueueOrder *order = gateway_take(q->r, sizeof(*order));
    (void)row;
    if (order != NULL) {
        weir__queue_order__init(order);
        order->action = WEIR__QUEUE_ORDER__ACTION__PURGE;
        order->token = messaging_token(q->r, false);
        sqs_call_front(q, RPC_QUEUE_ORDER, &order->base, NULL);
    }
}

/* ---- lists ---- */

static bool has_prefix(struct bytes name, struct bytes prefix)
{
    return name.size >= prefix.size && bytes_equal(bytes_of(name.data, prefix.size), prefix);
}

/* The token of a page is the name of its first queue. */
static void list(struct sqs_request *q, bool only_sources)
{
    const struct catalog *catalog = q->r->options->catalog;
    struct bytes prefix =
        bytes_of_string(messaging_text(q->r, value_bytes(q->input, "QueueNamePrefix")));
    struct bytes token = value_bytes(q->input, "NextToken");
    const char *url = url_prefix(q);
    if (url == NULL || !sqs_check_range(q, "MaxResults", 1, PAGE_QUEUES)) {
        return;
    }
    if (token.size > 0 && (!sqs_is_queue_name(token) || !has_prefix(token, prefix))) {
        sqs_reject(q, SQS_INVALID_VALUE, "The NextToken is not valid.");
        return;
    }
    struct value *output = value_new(q->arena, VALUE_STRUCT),
                 *urls = value_new(q->arena, VALUE_LIST);
    int64_t room = value_int(q->input, "MaxResults", PAGE_QUEUES);
    const struct access_caller caller = gateway_caller(q->r);
    bool lists_all = only_sources || access_lists_all(&caller, ACCESS_sqs_ListQueues);
    struct bytes first = token.size > 0 ? token : prefix;
    const Weir__QueueRow *row =
        only_sources ? catalog_seek_source(catalog, q->name, first) : catalog_seek(catalog, first);
    for (; row != NULL && has_prefix(bytes_of_string(row->name), prefix);
         row = only_sources ? catalog_next_source(catalog, row) : catalog_next(catalog, row)) {
        if (row->kind == WEIR__QUEUE_ROW__KIND__STREAM ||
            !(lists_all || access_lists_one(&caller, gateway_queue(q->r, row->name, row)))) {
            continue;
        }
        if (room-- == 0) {
            value_add_text(q->arena, output, "NextToken",
                           value_has(q->input, "MaxResults") ? row->name : NULL);
            break;
        }
        value_add_format(q->arena, urls, NULL, "%s%s", url, row->name);
    }
    if (only_sources || value_count(urls) > 0) {
        value_append(output, bytes_of_string(only_sources ? "queueUrls" : "QueueUrls"), urls);
    }
    sqs_respond(q, output);
}

void sqs_list_queues(struct sqs_request *q, const Weir__QueueRow *row)
{
    (void)row;
    list(q, false);
}

void sqs_list_sources(struct sqs_request *q, const Weir__QueueRow *row)
{
    (void)row;
    list(q, true);
}

/* ---- tags ---- */

void sqs_tag_queue(struct sqs_request *q, const Weir__QueueRow *row)
{
    (void)row;
    if (sqs_begin_control(q, WEIR__QUEUE_CONTROL__ACTION__TAG)) {
        sqs_call_control(q, NULL);
    }
}

void sqs_untag_queue(struct sqs_request *q, const Weir__QueueRow *row)
{
    const struct value *keys = value_get(q->input, "TagKeys");
    char **untag = gateway_take(q->r, (value_count(keys) + 1) * sizeof(*untag));
    (void)row;
    if (untag == NULL || !sqs_begin_control(q, WEIR__QUEUE_CONTROL__ACTION__TAG)) {
        return;
    }
    q->control->untag = untag;
    VALUE_FOR_EACH(key, keys)
    {
        untag[q->control->n_untag++] = messaging_text(q->r, value_own_bytes(key));
    }
    sqs_call_control(q, NULL);
}

void sqs_list_tags(struct sqs_request *q, const Weir__QueueRow *row)
{
    struct value *output = value_new(q->arena, VALUE_STRUCT);
    struct value *tags = row->n_tags > 0 ? value_add_map(q->arena, output, "Tags") : NULL;
    for (size_t i = 0; i < row->n_tags; i++) {
        value_add_text(q->arena, tags, row->tags[i]->key, row->tags[i]->value);
    }
    sqs_respond(q, output);
}
