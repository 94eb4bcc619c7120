/* Creating, describing, changing, listing and deleting topics. */
#include "broker/gateway/sns/private.h"
#include "lib/access/lists.h"

/* ---- tags ---- */

static bool read_tags(struct sns_request *q)
{
    const struct value *list = value_get(q->input, "Tags");
    Weir__Tag **tags = q->r->tags;
    size_t i = 0;
    q->control->n_tags = q->r->tag_count;
    q->control->tags = tags;
    VALUE_FOR_EACH(tag, q->control->n_tags == 0 ? NULL : list)
    {
        if (!value_is(tag, "Key", tags[i]->key) || !value_is(tag, "Value", tags[i]->value)) {
            return sns_invalid(q, "Tags: each has a Key and a Value of printable characters");
        }
        i++;
    }
    return true;
}

/* SDKs expect a result, though it is empty. */
static void on_tagged(struct sns_request *q, const Weir__TopicControlReply *reply)
{
    (void)reply;
    sns_respond(q, value_new(q->arena, VALUE_STRUCT));
}

void sns_edit_tags(struct sns_request *q, const Weir__TopicRow *row)
{
    const struct value *keys = value_get(q->input, "TagKeys");
    (void)row;
    if (!sns_begin_control(q, WEIR__TOPIC_CONTROL__ACTION__TAG) || !read_tags(q)) {
        return;
    }
    q->control->untag = arena_take(q->arena, (value_count(keys) + 1) * sizeof(char *));
    VALUE_FOR_EACH(key, q->control->untag == NULL ? NULL : keys)
    {
        q->control->untag[q->control->n_untag++] = messaging_text(q->r, value_own_bytes(key));
    }
    sns_call_control(q, on_tagged);
}

void sns_list_tags(struct sns_request *q, const Weir__TopicRow *row)
{
    struct value *output = value_new(q->arena, VALUE_STRUCT);
    struct value *list = value_add_list(q->arena, output, "Tags");
    for (size_t i = 0; i < row->n_tags; i++) {
        struct value *tag = value_add_struct(q->arena, list, NULL);
        value_add_text(q->arena, tag, "Key", row->tags[i]->key);
        value_add_text(q->arena, tag, "Value", row->tags[i]->value);
    }
    sns_respond(q, output);
}

/* ---- life ---- */

static void on_created(struct sns_request *q, const Weir__TopicControlReply *reply)
{
    (void)reply;
    sns_respond_text(q, "TopicArn", q->arn);
}

void sns_create_topic(struct sns_request *q, const Weir__TopicRow *row)
{
    if (sns_begin_control(q, WEIR__TOPIC_CONTROL__ACTION__CREATE) && read_tags(q) &&
        sns_read_topic_attributes(q, row)) {
        sns_call_control(q, on_created);
    }
}

void sns_delete_topic(struct sns_request *q, const Weir__TopicRow *row)
{
    if (row->settings->archive_days != 0 && q->r->catalog == CATALOG_UNASKED) {
        gateway_sync_catalog(q->r);
    } else if (row->settings->archive_days != 0) {
        gateway_reject_code(
            q->r, 400, "InvalidState",
            "Invalid state: Cannot delete a topic with an ArchivePolicy. Remove the policy first.");
    } else if (sns_begin_control(q, WEIR__TOPIC_CONTROL__ACTION__DELETE)) {
        q->control->if_version = row->version;
        sns_call_control(q, NULL);
    }
}

/* The token of a page is the name of its first topic. */
void sns_list_topics(struct sns_request *q, const Weir__TopicRow *row)
{
    const struct catalog *catalog = q->r->options->catalog;
    struct bytes token = bytes_of_string(messaging_text(q->r, value_bytes(q->input, "NextToken")));
    struct value *output = value_new(q->arena, VALUE_STRUCT);
    struct value *list = value_add_list(q->arena, output, "Topics");
    if (token.size > 0 && !sns_is_topic_name(token)) {
        (void)sns_invalid(q, "NextToken");
        return;
    }
    const struct access_caller caller = gateway_caller(q->r);
    bool lists_all = access_lists_all(&caller, ACCESS_sns_ListTopics);
    uint32_t room = SNS_PAGE;
    for (row = catalog_topic_seek(catalog, token); row != NULL;
         row = catalog_topic_next(catalog, row)) {
        if (!lists_all && !access_lists_one(&caller, gateway_topic(q->r, row->name, row))) {
            continue;
        }
        if (room-- == 0) {
            break;
        }
        value_add_text(q->arena, value_add_struct(q->arena, list, NULL), "TopicArn",
                       gateway_arn(q->r, ARN_TOPIC, row->name));
    }
    value_add_text(q->arena, output, "NextToken", row == NULL ? NULL : row->name);
    sns_respond(q, output);
}

/* ---- attributes and policies ---- */

static void on_described(struct sns_request *q, const Weir__TopicControlReply *reply)
{
    struct value *output = value_new(q->arena, VALUE_STRUCT);
    struct value *map = value_add_map(q->arena, output, "Attributes");
    value_add_text(q->arena, map, "TopicArn", q->arn);
    value_add_text(q->arena, map, "Owner", gateway_account(q->r->gateway));
    value_add_decimal(q->arena, map, "SubscriptionsConfirmed", reply->topic->confirmed);
    value_add_decimal(q->arena, map, "SubscriptionsPending", reply->topic->pending);
    value_add_decimal(q->arena, map, "SubscriptionsDeleted", reply->topic->deleted);
    sns_write_topic_attributes(q, reply->topic->row, map);
    sns_respond(q, output);
}

void sns_get_topic(struct sns_request *q, const Weir__TopicRow *row)
{
    (void)row;
    if (sns_begin_control(q, WEIR__TOPIC_CONTROL__ACTION__GET)) {
        sns_call_control(q, on_described);
    }
}

void sns_set_topic(struct sns_request *q, const Weir__TopicRow *row)
{
    if (sns_begin_control(q, WEIR__TOPIC_CONTROL__ACTION__SET) &&
        sns_read_topic_attributes(q, row)) {
        sns_call_control(q, NULL);
    }
}

/* If the row changes meanwhile, the request runs again. */
void sns_edit_policy(struct sns_request *q, const Weir__TopicRow *row)
{
    const struct permission permission = {value_bytes(q->input, "Label"),
                                          value_get(q->input, "AWSAccountId"),
                                          value_get(q->input, "ActionName"), "SNS:", q->arn};
    char *policy = sns_policy(q, row);
    struct error error;
    enum status status = permission_apply(q->r, &permission, policy, &policy, &error);
    if (status == STATUS_NOT_FOUND) {
        sns_respond(q, NULL);
    } else if (status != STATUS_OK) {
        (void)sns_invalid(q, "%s", error.text);
    } else if (sns_check_policy(q, policy) &&
               sns_begin_control(q, WEIR__TOPIC_CONTROL__ACTION__SET)) {
        q->control->settings->policy = policy;
        q->control->given = TOPIC_GIVEN(POLICY);
        q->control->if_version = row->version;
        sns_call_control(q, NULL);
    }
}
