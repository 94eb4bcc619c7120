/* The SNS service: its operations, and how a request names its topic.
 *
 * Subscribers have no access key, so three requests come unsigned: the GET of a signing certificate,
 * ConfirmSubscription with its token, and Unsubscribe, whose random ARN is the secret. */
#include <stdlib.h>

#include "broker/gateway/dev.h"
#include "broker/gateway/sns/private.h"
#include "broker/gateway/sns/shapes.h"
#include "lib/aws/body.h"

enum {
    FORM_FIELDS = 5000, /* the largest batch has about 3,100 */
    ANONYMOUS_CALLS_MAX =
        20 /* to the controllers in a second, for clients that have proved nothing */
};

struct sns {
    uint64_t second;
    uint32_t anonymous_calls; /* in that second */
};

enum naming { BY_TOPIC, BY_RESOURCE, BY_SUBSCRIPTION, BY_NEW_NAME, BY_NOTHING };

static const struct handler {
    sns_handler *run;
    enum naming naming;
    enum sns_error if_missing;
} handlers[] = {
#define OPERATION(name, handler, input, naming, missing) \
    {sns_##handler, BY_##naming, SNS_##missing},
#include "broker/gateway/sns/api.def"
};

static void run_handler(struct gateway_request *r)
{
    struct sns_request *q = r->state;
    handlers[r->operation].run(q, q->row);
}

static const struct gateway_operation operations[] = {
#define OPERATION(name, handler, input, naming, missing) \
    {#name, ACCESS_sns_##name, &sns_shape_##input, run_handler},
#include "broker/gateway/sns/api.def"
};

static bool contains(struct bytes text, const char *part)
{
    return text.size > 0 && memmem(text.data, text.size, part, strlen(part)) != NULL;
}

/* ---- unsigned requests ---- */

/* Empty if the path is not a certificate's. */
static struct bytes certificate_id(struct bytes path)
{
    static const char head[] = "/SimpleNotificationService-", tail[] = ".pem";
    size_t size = path.size - strlen(head) - strlen(tail);
    bool good = path.size > strlen(head) + strlen(tail) &&
                memcmp(path.data, head, strlen(head)) == 0 &&
                memcmp(path.data + strlen(head) + size, tail, strlen(tail)) == 0;
    return good ? bytes_of(path.data + strlen(head), size) : bytes_of(NULL, 0);
}

static bool is_public(struct bytes path, struct bytes action)
{
    return action.size == 0 ? certificate_id(path).size > 0
                            : bytes_equal(action, bytes_of_string("ConfirmSubscription")) ||
                                  bytes_equal(action, bytes_of_string("Unsubscribe"));
}

static bool may_call_anonymously(struct sns_request *q)
{
    struct sns *sns = q->r->service_state;
    uint64_t second = gateway_now_ms(q->r->gateway) / 1000;
    if (second != sns->second) {
        *sns = (struct sns){.second = second};
    }
    if (sns->anonymous_calls++ < ANONYMOUS_CALLS_MAX) {
        return true;
    }
    gateway_fail(q->r, STATUS_THROTTLED, "Too many unsigned requests.");
    return false;
}

static void serve_certificate(struct sns_request *q)
{
    const char *pem = catalog_certificate(q->r->options->catalog, certificate_id(q->r->http->path));
    struct buf body = {0};
    if (pem != NULL && buf_append(&body, pem, strlen(pem)) == STATUS_OK) {
        q->r->content_type = "text/plain";
        gateway_respond(q->r, 200, &body);
    } else if (q->r->catalog != CATALOG_UNASKED) {
        gateway_reject_code(q->r, 404, "NotFound", "Certificate does not exist");
    } else if (may_call_anonymously(q)) {
        gateway_sync_catalog(q->r);
    }
}

/* ---- the topic ---- */

void sns_respond_missing(struct sns_request *q)
{
    const struct handler *handler = &handlers[q->r->operation];
    bool is_subscription = handler->naming == BY_SUBSCRIPTION || handler->run == sns_confirm;
    if (handler->if_missing == SNS_OK) {
        sns_respond(q, NULL);
    } else {
        gateway_reject_code(q->r, 404,
                            handler->if_missing == SNS_NOT_FOUND ? "NotFound" : "ResourceNotFound",
                            "%s does not exist", is_subscription ? "Subscription" : "Topic");
    }
}

static bool find(struct gateway_request *r)
{
    struct sns_request *q = r->state;
    enum naming naming = handlers[r->operation].naming;
    q->row = catalog_topic_find(r->options->catalog, bytes_of_string(q->name));
    q->topic = q->row == NULL ? 0 : q->row->id;
    bool is_missing = q->row == NULL && naming < BY_NEW_NAME;
    if (!messaging_catalog_is_current(r, is_missing, naming == BY_NEW_NAME, "topics") ||
        (!r->is_anonymous && !sns_authorize_topic(q, ACCESS_OWN))) {
        return false;
    }
    if (is_missing) {
        sns_respond_missing(q);
    }
    return !is_missing;
}

/* Takes ":UUID" off the end of a subscription's ARN. */
static bool take_uuid(struct bytes *arn, uint8_t out[UUID_BYTES])
{
    char again[UUID_TEXT_BYTES];
    if (arn->size <= UUID_TEXT_BYTES) {
        return false;
    }
    arn->size -= UUID_TEXT_BYTES;
    const char *text = (const char *)arn->data + arn->size + 1;
    if (!uuid_read(text, UUID_TEXT_BYTES - 1, out)) {
        return false;
    }
    uuid_write(out, again); /* an ARN has it in small letters */
    return text[-1] == ':' && memcmp(text, again, UUID_TEXT_BYTES - 1) == 0;
}

static bool read_topic(struct sns_request *q, enum naming naming)
{
    static const char *const members[] = {[BY_TOPIC] = "TopicArn",
                                          [BY_RESOURCE] = "ResourceArn",
                                          [BY_SUBSCRIPTION] = "SubscriptionArn"};
    if (naming >= BY_NEW_NAME) {
        q->name = messaging_text(q->r, value_bytes(q->input, "Name"));
        q->arn = gateway_arn(q->r, ARN_TOPIC, naming == BY_NOTHING ? "*" : q->name);
        return naming == BY_NOTHING || sns_is_topic_name(bytes_of_string(q->name)) ||
               sns_invalid(q,
                           "Topic Name: it has 1 to 256 letters, digits, hyphens and underscores");
    }
    bool is_target = value_bytes(q->input, "TargetArn").size > 0;
    const char *member = is_target ? "TargetArn" : members[naming], *account = gateway_owner(q->r);
    struct bytes arn = value_bytes(q->input, member);
    if (value_bytes(q->input, "PhoneNumber").size > 0 ||
        (is_target && contains(arn, ":endpoint/"))) {
        return sns_invalid(q, "%s",
                           is_target ? "TargetArn: " SNS_NO_PUSH : "PhoneNumber: " SNS_NO_SMS);
    }
    if (is_target && value_bytes(q->input, "TopicArn").size > 0) {
        return sns_invalid(q, "give either TopicArn or TargetArn");
    }
    bool has_id = naming != BY_SUBSCRIPTION || take_uuid(&arn, q->subscription);
    struct bytes name = arn_resource(arn, "sns", messaging_region(q->r), account);
    q->name = messaging_text(q->r, name);
    bool has_our_account = arn_resource(arn, "sns", NULL, gateway_account(q->r->gateway)).size > 0;
    q->arn = has_our_account ? messaging_text(q->r, arn) : gateway_arn(q->r, ARN_TOPIC, q->name);
    return (has_id && sns_is_topic_name(name)) ||
           sns_invalid(
               q, "%s: expected %s", member,
               gateway_arn(q->r, ARN_TOPIC, naming == BY_SUBSCRIPTION ? "TOPIC:UUID" : "TOPIC"));
}

/* ---- the request ---- */

static void on_unknown(struct gateway_request *r)
{
    struct sns_request *q = r->state;
    struct bytes name = gateway_operation_name(r, r->body);
    if (r->is_anonymous) {
        serve_certificate(q);
    } else if (contains(name, "SMS") || contains(name, "PhoneNumber") ||
               contains(name, "OriginationNumbers")) {
        (void)sns_invalid(q, "Action: " SNS_NO_SMS);
    } else if (contains(name, "Platform") || contains(name, "Endpoint")) {
        (void)sns_invalid(q, "Action: " SNS_NO_PUSH);
    } else {
        gateway_reject(q->r, EXCEPTION_UNKNOWN_OPERATION, "The request names no operation of SNS.");
    }
}

static enum status decode(struct gateway_request *r, const struct shape *shape,
                          struct api_error *error)
{
    return messaging_decode(r, shape, FORM_FIELDS, error);
}

static bool on_input(struct gateway_request *r)
{
    struct sns_request *q = r->state;
    const struct handler *handler = &handlers[r->operation];
    const char *missing = body_missing_member(operations[r->operation].input, r->input);
    q->input = r->input;
    if (missing != NULL) {
        return sns_invalid(q, "%s is required", missing);
    }
    if (!read_topic(q, handler->naming)) {
        return false;
    }
    if (handler->run == sns_confirm) {
        return sns_read_token(q);
    }
    if (q->r->is_anonymous) {
        return may_call_anonymously(q);
    }
    return handler->run != sns_subscribe || sns_read_subscriber(q);
}

static bool on_request(struct gateway_request *r)
{
    *(struct sns_request *)r->state = (struct sns_request){.r = r, .arena = &r->arena};
    return true;
}

static void reject_input(struct gateway_request *r, const struct api_error *error)
{
    (void)sns_invalid(r->state, "%.*s", PRINT_BYTES(error->text));
}

static enum status sns_open(struct gateway *gateway, void **out_state, struct error *error)
{
    (void)gateway;
    *out_state = calloc(1, sizeof(struct sns));
    return *out_state != NULL ? STATUS_OK : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

const struct gateway_service sns_service = {
    .name = "sns",
    GATEWAY_OPERATIONS(operations),
    .request_bytes = sizeof(struct sns_request),
    .on_request = on_request,
    .on_unknown = on_unknown,
    .decode = decode,
    .on_input = on_input,
    .find = find,
    .denial_code = "AuthorizationError",
    .reject_input = reject_input,
    .reject_status = sns_reject_status,
    .is_query_compatible = true,
    .is_public = is_public,
    .open = sns_open,
    .free = free,
};
