/* Whether a caller may use a queue; AddPermission and RemovePermission, which edit its policy. */
#include "broker/gateway/authorize.h"
#include "broker/gateway/sqs/private.h"
#include "lib/aws/tree.h"
#include "lib/iam/rights/queue.h"
#include "proto/schema/queue_settings.h"

enum { ACTIONS_MAX = 7, ACCOUNT_DIGITS = 12 };

/* ---- decisions ---- */

bool sqs_allows(struct sqs_request *q, const char *action, const char *name,
                const Weir__QueueRow *row)
{
    struct rights_request request = gateway_rights_request(q->r, action, sqs_arn(q, name));
    if (row != NULL) {
        rights_add_queue(&request, row);
    }
    if (value_has(q->input, "TagKeys")) {
        gateway_add_request_tags(q->r, q->input, &request);
    }
    request.request_tags = q->tags;
    request.request_tag_count = q->tag_count;
    q->caller = request.caller;
    return gateway_authorize(q->r, &request);
}

bool sqs_allows_key(struct sqs_request *q, const char *action, const Weir__QueueRow *row)
{
    if (row->settings->key[0] == '\0') {
        return true;
    }
    uint64_t ledger = row->layouts[row->n_layouts - 1]->parts[0]->ledger;
    const struct route_stream *stream =
        route_stream(q->r->options->route, (uint32_t)(ledger >> 32));
    char key[RIGHTS_ARN_BYTES], text[RIGHTS_TEXT_BYTES];
    struct rights_request request = gateway_rights_request(q->r, action, key);
    if (stream == NULL) { /* the row has overtaken the metadata of its new ledger */
        sqs_retry(q);
        return false;
    }
    if (!rights_key_arn(stream->attributes, request.account, request.region, key)) {
        return true;
    }
    request.via_stream = sqs_arn(q, row->name);
    request.via_key = row->settings->key;
    const struct iam_decision decision = rights_decide(q->r->options->rights, &request);
    if (!decision.is_allowed) {
        rights_refusal(&request, &decision, text);
        sqs_reject(q, SQS_KEY_DENIED, "%s", text);
    }
    return decision.is_allowed;
}

/* ---- the policy ---- */

/* A queue's policy without the statement that has the request's Label. */
struct edit {
    struct value *policy, *statements;
    bool had_label;
};

static void append_copy(struct arena *arena, struct value *to, const struct value *item)
{
    struct value *copy = value_new(arena, VALUE_NULL);
    if (copy != NULL) {
        *copy = *item;
        value_append(to, item->name, copy);
    }
}

static bool begin_edit(struct sqs_request *q, const Weir__QueueRow *row, struct edit *out)
{
    const struct bytes label = value_bytes(q->input, "Label");
    const struct value *old = NULL;
    *out = (struct edit){.policy = value_new(q->arena, VALUE_STRUCT)};
    if (row->settings->policy[0] == '\0') {
        value_add_text(q->arena, out->policy, "Version", "2008-10-17");
        value_add_format(q->arena, out->policy, "Id", "%s/SQSDefaultPolicy", sqs_arn(q, row->name));
    } else if (tree_read(q->arena, bytes_of_string(row->settings->policy), &old) != STATUS_OK) {
        sqs_reject(q, SQS_INVALID_VALUE, "The queue's policy cannot be edited. Set it as a whole.");
        return false;
    }
    VALUE_FOR_EACH(member, old)
    {
        append_copy(q->arena, out->policy, member);
    }
    out->statements = value_add_list(q->arena, out->policy, "Statement");
    const struct value *all = value_get(old, "Statement");
    bool is_list = all != NULL && all->kind == VALUE_LIST;
    for (const struct value *one = is_list ? value_first(all) : all; one != NULL;
         one = is_list ? one->next : NULL) {
        if (label.size > 0 && bytes_equal(value_bytes(one, "Sid"), label)) {
            out->had_label = true;
        } else {
            append_copy(q->arena, out->statements, one);
        }
    }
    return true;
}

/* If the row has changed meanwhile, the request runs again. */
static void commit_edit(struct sqs_request *q, const Weir__QueueRow *row, const struct edit *edit)
{
    struct json json = {.compact = true};
    if (!sqs_begin_control(q, WEIR__QUEUE_CONTROL__ACTION__SET)) {
        return;
    }
    tree_write(&json, NULL, value_count(edit->statements) > 0 ? edit->policy : NULL);
    q->arena->failed = q->arena->failed || json.failed;
    q->control->settings->policy = sqs_text(q, buf_bytes(&json.out));
    q->control->given = QUEUE_GIVEN(POLICY);
    q->control->if_version = row->version;
    json_release(&json);
    sqs_call_control(q, NULL);
}

/* A single item stands without a list. */
static void add_items(struct sqs_request *q, struct value *to, const char *name, const char *prefix,
                      const struct value *items, const char *suffix)
{
    bool is_list = value_count(items) > 1;
    to = is_list ? value_add_list(q->arena, to, name) : to;
    VALUE_FOR_EACH(item, items)
    {
        value_add_format(q->arena, to, is_list ? NULL : name, "%s%.*s%s", prefix,
                         PRINT_BYTES(item->bytes), suffix);
    }
}

/* What is wrong with the parameters of AddPermission, or NULL. */
static const char *check_permission(struct sqs_request *q, const struct value *accounts,
                                    const struct value *actions)
{
    if (!sqs_is_id(value_bytes(q->input, "Label"))) {
        return "A Label has 1 to 80 letters, digits, hyphens and underscores.";
    }
    VALUE_FOR_EACH(item, accounts)
    {
        const char *account = sqs_text(q, value_own_bytes(item));
        if (strlen(account) != ACCOUNT_DIGITS || strspn(account, "0123456789") != ACCOUNT_DIGITS) {
            return "Each of AWSAccountIds has 12 digits.";
        }
    }
    VALUE_FOR_EACH(item, actions)
    {
        const char *action = sqs_text(q, value_own_bytes(item));
        if (strcmp(action, "*") != 0 &&
            !iam_action_is_known(arena_format(q->arena, "sqs:%s", action))) {
            return "Each of Actions is * or an action of SQS, such as SendMessage.";
        }
    }
    return NULL;
}

void sqs_add_permission(struct sqs_request *q, const Weir__QueueRow *row)
{
    const struct value *accounts = value_get(q->input, "AWSAccountIds");
    const struct value *actions = value_get(q->input, "Actions");
    const char *wrong = check_permission(q, accounts, actions);
    struct edit edit;
    if (!begin_edit(q, row, &edit)) {
        return;
    }
    if (value_count(accounts) == 0 || value_count(actions) == 0) {
        sqs_reject_missing(q, value_count(actions) == 0 ? "Actions" : "AWSAccountIds");
    } else if (value_count(actions) > ACTIONS_MAX) {
        sqs_reject(q, SQS_OVER_LIMIT, "A permission has at most %d actions.", ACTIONS_MAX);
    } else if (wrong != NULL || edit.had_label) {
        sqs_reject(q, SQS_INVALID_VALUE, "%s",
                   wrong != NULL ? wrong : "The policy already has a statement with this Label.");
    } else {
        struct value *statement = value_add_struct(q->arena, edit.statements, NULL);
        value_add_bytes(q->arena, statement, "Sid", value_bytes(q->input, "Label"));
        value_add_text(q->arena, statement, "Effect", "Allow");
        add_items(q, value_add_struct(q->arena, statement, "Principal"), "AWS",
                  "arn:aws:iam::", accounts, ":root");
        add_items(q, statement, "Action", "SQS:", actions, "");
        value_add_text(q->arena, statement, "Resource", sqs_arn(q, row->name));
        commit_edit(q, row, &edit);
    }
}

void sqs_remove_permission(struct sqs_request *q, const Weir__QueueRow *row)
{
    struct edit edit;
    if (!begin_edit(q, row, &edit)) {
        return;
    }
    if (edit.had_label) {
        commit_edit(q, row, &edit);
    } else {
        sqs_reject(q, SQS_INVALID_VALUE, "The policy has no statement with this Label.");
    }
}
