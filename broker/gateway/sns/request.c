/* What every handler needs: responses, errors, permissions and calls to the active controller. */
#include "broker/gateway/authorize.h"
#include "broker/gateway/controller_call.h"
#include "broker/gateway/sns/private.h"
#include "lib/aws/body.h"
#include "proto/schema/in_arena.h"

enum { CONTROL_BYTES_MAX = 512 * 1024 };

/* ---- responses ---- */

void sns_respond(struct sns_request *q, const struct value *output)
{
    static const struct xml_dialect dialect = {.xmlns = "http://sns.amazonaws.com/doc/2010-03-31/"};
    gateway_respond_value(q->r, &dialect, output);
}

void sns_respond_text(struct sns_request *q, const char *member, const char *text)
{
    struct value *output = value_new(q->arena, VALUE_STRUCT);
    value_add_text(q->arena, output, member, text);
    sns_respond(q, output);
}

bool sns_invalid(struct sns_request *q, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    const char *text = (const char *)arena_format_list(q->arena, format, arguments).data;
    va_end(arguments);
    sns_reject_status(q, q->arena->failed ? STATUS_NO_MEMORY : STATUS_INVALID, text);
    return false;
}

void sns_reject_status(struct sns_request *q, enum status status, const char *text)
{
    static const struct {
        enum status status;
        uint16_t http;
        const char *code;
    } errors[] = {
        {STATUS_INVALID, 400, "InvalidParameter"},   {STATUS_VALIDATION, 400, "InvalidParameter"},
        {STATUS_TOO_LARGE, 400, "InvalidParameter"}, {STATUS_UNSUPPORTED, 400, "InvalidParameter"},
        {STATUS_DENIED, 403, "AuthorizationError"},  {STATUS_THROTTLED, 429, "Throttled"},
        {STATUS_KEY_DISABLED, 400, "KMSDisabled"},   {STATUS_KEY_NOT_FOUND, 400, "KMSNotFound"},
        {STATUS_KEY_DENIED, 400, "KMSAccessDenied"}, {STATUS_KEY_STATE, 400, "KMSInvalidState"},
        {STATUS_INTERNAL, 500, "InternalError"}, /* and all others */
    };
    size_t i = 0;
    while (errors[i].status != status && errors[i].status != STATUS_INTERNAL) {
        i++;
    }
    gateway_reject_code(q->r, errors[i].http, errors[i].code, "%s%s",
                        status == STATUS_INVALID ? "Invalid parameter: " : "",
                        text == NULL || *text == '\0' ? status_text(status) : text);
}

void *sns_take(struct sns_request *q, size_t size)
{
    void *memory = arena_take(q->arena, size);
    if (memory == NULL) {
        sns_reject_status(q, STATUS_NO_MEMORY, NULL);
    }
    return memory;
}

char *sns_arn(struct sns_request *q, const char *service, const char *resource)
{
    return messaging_text(q->r, arena_format(q->arena, "arn:aws:%s:%s:%s:%s", service,
                                             q->r->caller.region, gateway_account(q->r->gateway),
                                             resource));
}

char *sns_subscription_arn(struct sns_request *q, const char *topic_arn,
                           const Weir__SubscriptionRow *row)
{
    char id[UUID_TEXT_BYTES] = "";
    if (row->id.len == UUID_BYTES) {
        uuid_write(row->id.data, id);
    }
    return messaging_text(q->r, arena_format(q->arena, "%s:%s", topic_arn, id));
}

/* ---- permissions ---- */

bool sns_authorize(struct sns_request *q, const struct rights_request *request)
{
    char text[RIGHTS_TEXT_BYTES];
    if (q->arena->failed) { /* facts may be missing */
        sns_reject_status(q, STATUS_NO_MEMORY, NULL);
        return false;
    }
    const struct iam_decision decision = rights_decide(q->r->options->rights, request);
    if (!decision.is_allowed) {
        rights_refusal(request, &decision, text);
        sns_reject_status(q, STATUS_DENIED, text);
    }
    return decision.is_allowed;
}

/* The default policy is left out. It allows users nothing, as their requests have no aws:SourceOwner. */
bool sns_allows(struct sns_request *q, const char *action, const Weir__TopicRow *row)
{
    struct rights_request request = gateway_rights_request(q->r, action, q->arn);
    if (row != NULL) {
        request.resource_tags = row->tags;
        request.resource_tag_count = row->n_tags;
        rights_add_policy(&request, 0, row->settings->policy, true);
    }
    gateway_add_request_tags(q->r, q->input, &request);
    request.facts = q->facts;
    request.fact_count = q->fact_count;
    return sns_authorize(q, &request);
}

bool sns_allows_key(struct sns_request *q, const char *action, const Weir__TopicRow *row)
{
    const struct route_stream *stream =
        route_stream(q->r->options->route, row->places[row->n_places - 1]->stream);
    if (row->settings->key[0] == '\0') {
        return true;
    }
    if (row->key_status != STATUS_OK) {
        sns_reject_status(q, (enum status)row->key_status, NULL);
        return false;
    }
    if (stream == NULL) { /* the row has overtaken the metadata of its new stream */
        sns_retry(q);
        return false;
    }
    const char *denial = messaging_key_denial(q->r, action, stream, q->arn, row->settings->key);
    if (denial != NULL) {
        sns_reject_status(q, STATUS_KEY_DENIED, denial);
    }
    return denial == NULL;
}

/* ---- the controller ---- */

static bool is_of_subscription(Weir__TopicControl__Action action)
{
    return (action >= WEIR__TOPIC_CONTROL__ACTION__SUBSCRIBE &&
            action <= WEIR__TOPIC_CONTROL__ACTION__UNSUBSCRIBE) ||
           action == WEIR__TOPIC_CONTROL__ACTION__GET_SUBSCRIPTION;
}

bool sns_begin_control(struct sns_request *q, Weir__TopicControl__Action action)
{
    struct messages {
        Weir__TopicControl control;
        Weir__TopicSettings topic_settings;
        Weir__SubscriptionRow subscription;
        Weir__SubscriptionSettings settings;
    } *m = sns_take(q, sizeof(*m));
    if (m == NULL) {
        return false;
    }
    *m = (struct messages){WEIR__TOPIC_CONTROL__INIT, WEIR__TOPIC_SETTINGS__INIT,
                           WEIR__SUBSCRIPTION_ROW__INIT, WEIR__SUBSCRIPTION_SETTINGS__INIT};
    m->control.action = action;
    m->control.name = q->name;
    m->control.topic = action == WEIR__TOPIC_CONTROL__ACTION__CREATE ? 0 : q->topic;
    m->control.request = gateway_retry_id(q->r);
    m->control.settings = &m->topic_settings;
    m->control.subscription = is_of_subscription(action) ? &m->subscription : NULL;
    m->subscription.settings = &m->settings;
    if (action != WEIR__TOPIC_CONTROL__ACTION__SUBSCRIBE) {
        m->subscription.id = messaging_binary(bytes_of(q->subscription, UUID_BYTES));
    }
    q->control = &m->control;
    return true;
}

static void reject_control(struct sns_request *q, enum status status, const char *text)
{
    bool is_topic = q->control->subscription == NULL;
    if (status == STATUS_NOT_FOUND) {
        sns_respond_missing(q);
    } else if (status == STATUS_EXISTS) { /* AWS's words, which programs match */
        (void)sns_invalid(q, "Attributes Reason: %s already exists with different attributes",
                          is_topic ? "Topic" : "Subscription");
    } else if (status == STATUS_LIMIT) {
        gateway_reject_code(
            q->r, 403, is_topic ? "TopicLimitExceeded" : "SubscriptionLimitExceeded", "%s", text);
    } else {
        sns_reject_status(q, status, text);
    }
}

/* A reply lacks what another call has removed since the change. */
static bool is_complete(const Weir__TopicControl *control, const Weir__TopicControlReply *reply)
{
    bool has_topic = reply->topic != NULL && reply->topic->row != NULL;
    if (control->subscription != NULL) {
        return has_topic && reply->subscription != NULL && reply->subscription->row != NULL &&
               reply->subscription->row->id.len == UUID_BYTES;
    }
    return has_topic || control->action != WEIR__TOPIC_CONTROL__ACTION__GET;
}

static void on_control_done(struct gateway_request *r, enum status status, const char *text,
                            struct bytes body)
{
    struct sns_request *q = r->state;
    const Weir__TopicControlReply *reply =
        weir__topic_control_reply__unpack(IN_ARENA(q->arena), body.size, body.data);
    if (status == STATUS_STALE) {
        sns_retry(q);
    } else if (status != STATUS_OK || reply == NULL) {
        reject_control(q, status, text);
    } else if (q->on_control_reply == NULL) {
        sns_respond(q, NULL);
    } else if (!is_complete(q->control, reply)) {
        sns_respond_missing(q);
    } else {
        q->on_control_reply(q, reply);
    }
}

void sns_call_control(struct sns_request *q, sns_control_done *on_reply)
{
    q->on_control_reply = on_reply;
    if (q->arena->failed || weir__topic_control__get_packed_size(q->control) > CONTROL_BYTES_MAX) {
        (void)sns_invalid(q, "the attributes or tags are too large");
    } else {
        gateway_ask_controller(q->r, RPC_TOPIC_CONTROL, &q->control->base, on_control_done);
    }
}
