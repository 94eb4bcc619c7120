#include "lib/topics/subscription_line.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "base/json_tree.h"
#include "base/limits.h"
#include "base/stream_name.h"
#include "base/text.h"
#include "base/url.h"
#include "lib/aws/message_attribute.h"
#include "lib/aws/message_names.h"
#include "lib/topics/endpoint.h"
#include "lib/topics/filter.h"
#include "lib/topics/retry.h"

enum { DEPTH_MAX = 64, TEXT_BYTES_MAX = 2048 };

#define INVALID(...) error_set(r->error, STATUS_INVALID, __VA_ARGS__)

static const struct protocol {
    const char *name;
    const char *kind; /* what stands before the name in an endpoint's ARN; NULL: it is a URL */
} protocols[] = {
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__SQS] = {"sqs", ""},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTP] = {"http", NULL},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTPS] = {"https", NULL},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__FIREHOSE] = {"firehose", "deliverystream/"},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__LAMBDA] = {"lambda", "function:"},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__KINESIS] = {"kinesis", "stream/"},
};
enum { PROTOCOLS = sizeof(protocols) / sizeof(*protocols) };

static const struct attribute {
    const char *name;
    enum { FLAG, TEXT, DOCUMENT } kind;
    uint32_t offset;      /* in the settings */
    uint32_t bytes_max;   /* unless it is a flag */
    const char *words[2]; /* of a flag: off and on */
} attributes[] = {
#define AT(field) offsetof(Weir__SubscriptionSettings, field)
    {"RawMessageDelivery", FLAG, AT(raw), .words = {"false", "true"}},
    {"FilterPolicy", DOCUMENT, AT(filter_policy), .bytes_max = FILTER_POLICY_BYTES_MAX},
    {"FilterPolicyScope", FLAG, AT(filter_body), .words = {"MessageAttributes", "MessageBody"}},
    {"DeliveryPolicy", DOCUMENT, AT(delivery_policy), .bytes_max = TEXT_BYTES_MAX},
    {"SubscriptionRoleArn", TEXT, AT(role_arn), .bytes_max = TEXT_BYTES_MAX},
    {"WeirKeepUndelivered", FLAG, AT(drop_undelivered), .words = {"true", "false"}},
#undef AT
};
enum { ATTRIBUTES = sizeof(attributes) / sizeof(*attributes) };

/* These two are not stored as they are given. */
static const char redrive_policy[] = "RedrivePolicy";
static const struct attribute authenticated = {"ConfirmationWasAuthenticated", FLAG,
                                               .words = {"false", "true"}};

static bool is_named(const struct node *member, const char *name)
{
    return bytes_equal(member->name, bytes_of_string(name));
}

/* Databases write it for an empty column. */
static bool is_null(const struct node *value)
{
    return bytes_equal(value->source, bytes_of_string("null"));
}

const char *subscription_protocol_name(const Weir__SubscriptionRow *row)
{
    return (size_t)row->protocol < PROTOCOLS ? protocols[row->protocol].name : "unknown";
}

bool subscription_hides_password(const Weir__SubscriptionRow *row)
{
    const char *authority = strstr(row->endpoint, "://");
    const char *stars = authority == NULL ? NULL : strstr(authority, ":****@");
    return stars != NULL && stars < authority + 3 + strcspn(authority + 3, "/?#");
}

/* ---- reading ---- */

struct reading {
    struct subscription_scope scope;
    struct arena *arena;
    Weir__SubscriptionRow *row;
    struct error *error;
};

/* Without memory it is empty, and the arena has failed. */
static char *text_of(const struct reading *r, struct bytes text)
{
    const uint8_t *copy = arena_copy(r->arena, text).data;
    return (char *)(uintptr_t)(copy != NULL ? (const char *)copy : "");
}

/* A function may have an alias or a version. */
static bool is_target_name(struct bytes name, bool is_function)
{
    bool is_good = name.size > 0 && name.size <= STREAM_NAME_MAX && name.data[0] != ':';
    for (size_t i = 0; is_good && i < name.size; i++) {
        is_good =
            isalnum(name.data[i]) ||
            (name.data[i] != '\0' && strchr(is_function ? "_.-:$" : "_.-", name.data[i]) != NULL);
    }
    return is_good;
}

static enum status read_arn(const struct reading *r, const struct protocol *p, struct bytes arn)
{
    struct bytes name = arn_resource(arn, p->name, r->scope.region, r->scope.account);
    size_t skipped = strlen(p->kind);
    name = name.size > skipped && memcmp(name.data, p->kind, skipped) == 0
               ? bytes_of(name.data + skipped, name.size - skipped)
               : bytes_of_string("");
    bool is_queue = r->row->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__SQS;
    bool is_function = r->row->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__LAMBDA;
    r->row->endpoint = text_of(r, arn);
    r->row->authenticated = true;
    r->row->may_send = is_queue;
    if (is_queue ? !sqs_is_queue_name(name)
                 : !is_target_name(name, is_function) || stream_is_internal(text_of(r, name))) {
        return INVALID("Endpoint: expected arn:aws:%s:%s:%s:%sNAME", p->name, r->scope.region,
                       r->scope.account, p->kind);
    }
    return STATUS_OK;
}

static enum status read_url(const struct reading *r, const struct protocol *p, struct bytes url)
{
    struct endpoint endpoint;
    const char *wrong = endpoint_parse(url, p->name, r->arena, &endpoint);
    if (wrong != NULL) {
        return INVALID("Endpoint: %s", wrong);
    }
    if (endpoint.secret.size > 0 && bytes_equal(endpoint.shown, url)) {
        return INVALID("Endpoint: put its password in place of ****, which an export has written");
    }
    if (bytes_equal(url_query(url), bytes_of_string(URL_HIDDEN))) {
        return INVALID("Endpoint: put its query in place of ****, which a listing has written");
    }
    r->row->endpoint = text_of(r, endpoint.shown);
    r->row->secret =
        (ProtobufCBinaryData){endpoint.secret.size, (uint8_t *)(uintptr_t)endpoint.secret.data};
    return endpoint.shown.size <= ENDPOINT_BYTES_MAX
               ? STATUS_OK
               : INVALID("Endpoint: a URL has up to %d characters", ENDPOINT_BYTES_MAX);
}

static enum status read_endpoint(const struct reading *r, const struct node *root)
{
    const struct node *protocol = node_get(root, "Protocol"),
                      *endpoint = node_get(root, "Endpoint");
    if (protocol == NULL || endpoint == NULL) {
        return INVALID("expected a JSON object with Protocol and Endpoint");
    }
    for (size_t i = 0; i < PROTOCOLS; i++) {
        if (strcasecmp(text_of(r, protocol->text), protocols[i].name) == 0) {
            r->row->protocol = (Weir__SubscriptionRow__Protocol)i;
            return (protocols[i].kind != NULL ? read_arn : read_url)(r, &protocols[i],
                                                                     endpoint->text);
        }
    }
    return INVALID("Protocol: it is sqs, http, https, firehose, lambda or kinesis");
}

static enum status read_flag(const struct reading *r, const struct attribute *a, struct bytes value,
                             protobuf_c_boolean *out)
{
    const char *word = text_of(r, value);
    *out = strcasecmp(word, a->words[1]) == 0;
    return *out || strcasecmp(word, a->words[0]) == 0
               ? STATUS_OK
               : INVALID("%s: it must be %s or %s", a->name, a->words[0], a->words[1]);
}

/* As brokers store it, so that equal ones compare equal. It is validated afterwards. */
static void compact(char *json)
{
    size_t size = 0;
    bool is_in_string = false;
    for (const char *at = json; *at != '\0'; at++) {
        is_in_string = is_in_string != (*at == '"');
        if (*at == '\\' && at[1] != '\0') {
            json[size++] = *at++;
        }
        if (is_in_string || !isspace((unsigned char)*at)) {
            json[size++] = *at;
        }
    }
    json[size == 2 && json[0] == '{' && json[1] == '}' ? 0 : size] = '\0';
}

static enum status read_text(const struct reading *r, const struct attribute *a, struct bytes value,
                             char **out)
{
    const struct node *document;
    struct error why;
    *out = text_of(r, value);
    if (a->kind == DOCUMENT && **out != '\0') {
        if (node_parse(r->arena, value, DEPTH_MAX, &document, &why) != STATUS_OK) {
            return INVALID("%s: %.200s", a->name, why.text);
        }
        compact(*out);
    }
    return strlen(*out) <= a->bytes_max && message_text_valid(value) == value.size
               ? STATUS_OK
               : INVALID("%s: it must be text of up to %u bytes", a->name, a->bytes_max);
}

static enum status read_redrive_policy(const struct reading *r, struct bytes value)
{
    const struct node *policy = NULL;
    struct error why;
    bool is_json = node_parse(r->arena, value, DEPTH_MAX, &policy, &why) == STATUS_OK;
    if (value.size == 0 || (is_json && policy->kind == NODE_OBJECT && policy->count == 0)) {
        return STATUS_OK;
    }
    const struct node *arn = is_json ? node_get(policy, "deadLetterTargetArn") : NULL;
    struct bytes queue = arn == NULL || policy->count != 1
                             ? bytes_of_string("")
                             : sqs_name_in_arn(arn->text, r->scope.region, r->scope.account);
    r->row->settings->dead_letter_queue = text_of(r, queue);
    r->row->settings->may_send_dead_letters = true;
    return queue.size > 0
               ? STATUS_OK
               : INVALID("%s: expected {\"deadLetterTargetArn\": \"arn:aws:sqs:%s:%s:NAME\"}",
                         redrive_policy, r->scope.region, r->scope.account);
}

/* A value may be given as it is, or as a string like SNS's. */
static enum status read_attribute(const struct reading *r, const struct node *member)
{
    struct bytes value = member->kind == NODE_STRING ? member->text : member->source;
    if (is_null(member)) {
        return STATUS_OK;
    }
    if (is_named(member, redrive_policy)) {
        return read_redrive_policy(r, value);
    }
    if (is_named(member, authenticated.name)) {
        return read_flag(r, &authenticated, value, &r->row->authenticated);
    }
    for (const struct attribute *a = attributes; a < attributes + ATTRIBUTES; a++) {
        void *field = (char *)r->row->settings + a->offset;
        if (is_named(member, a->name)) {
            return a->kind == FLAG ? read_flag(r, a, value, field)
                                   : read_text(r, a, value, (char **)field);
        }
    }
    return INVALID("Attributes: %.100s cannot be imported", text_of(r, member->name));
}

static enum status check_settings(const struct reading *r)
{
    const Weir__SubscriptionSettings *s = r->row->settings;
    bool is_queue = r->row->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__SQS;
    bool is_fifo_queue = is_queue && sqs_is_fifo_name(bytes_of_string(r->row->endpoint));
    struct retry_policy policy = retry_policy_default();
    struct filter *filter = NULL;
    struct error why;
    if (r->scope.is_fifo ? !is_queue : is_fifo_queue) {
        return INVALID("%s", r->scope.is_fifo ? "Protocol: only queues subscribe to a FIFO topic"
                                              : "Endpoint: a FIFO queue needs a FIFO topic");
    }
    if (s->dead_letter_queue[0] != '\0' &&
        sqs_is_fifo_name(bytes_of_string(s->dead_letter_queue)) != is_fifo_queue) {
        return INVALID("%s: FIFO queues, and no other subscribers, have FIFO dead-letter queues",
                       redrive_policy);
    }
    if (s->raw && r->row->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__LAMBDA) {
        return INVALID("RawMessageDelivery: a function always gets an event");
    }
    if (retry_policy_apply(&policy, RETRY_OF_SUBSCRIPTION, bytes_of_string(s->delivery_policy),
                           &why) != STATUS_OK) {
        return INVALID("DeliveryPolicy: %.200s", why.text);
    }
    enum status status =
        filter_compile(bytes_of_string(s->filter_policy),
                       s->filter_body ? FILTER_ON_BODY : FILTER_ON_ATTRIBUTES, &filter, &why);
    filter_free(filter);
    return status == STATUS_OK ? STATUS_OK : INVALID("FilterPolicy: %.200s", why.text);
}

static enum status read_members(const struct reading *r, const struct node *root)
{
    const struct node *given = node_get(root, "Attributes");
    if (node_get(root, "SubscriptionArn") != NULL || node_get(root, "Subscriptions") != NULL) {
        return INVALID("a listing of SNS lacks filter policies and has unconfirmed subscriptions: "
                       "convert it as docs/reference/topics.md shows");
    }
    enum status status = read_endpoint(r, root);
    if (status != STATUS_OK) {
        return status;
    }
    if (root->count != 2U + (given != NULL) ||
        (given != NULL && given->kind != NODE_OBJECT && !is_null(given))) {
        return INVALID("a line has only Protocol, Endpoint and the object Attributes");
    }
    NODE_FOR_EACH(member, given)
    {
        status = status == STATUS_OK ? read_attribute(r, member) : status;
    }
    return status == STATUS_OK ? check_settings(r) : status;
}

enum status subscription_line_read(struct bytes line, struct subscription_scope scope,
                                   struct arena *arena, Weir__SubscriptionRow **out,
                                   struct error *error)
{
    struct {
        Weir__SubscriptionRow row;
        Weir__SubscriptionSettings settings;
    } *made = arena_take(arena, sizeof(*made));
    const struct node *root = NULL;
    enum status status =
        made == NULL ? STATUS_NO_MEMORY : node_parse(arena, line, DEPTH_MAX, &root, error);
    if (status == STATUS_OK) {
        weir__subscription_row__init(&made->row);
        weir__subscription_settings__init(&made->settings);
        made->row.settings = &made->settings;
        status = read_members(&(struct reading){scope, arena, &made->row, error}, root);
        *out = &made->row;
    } else if (status == STATUS_INVALID) { /* the parser's own text would count other lines */
        status = error_set(error, status,
                           "expected one whole JSON object on each line, with no name twice");
    }
    return arena->failed ? error_set(error, STATUS_NO_MEMORY, "out of memory") : status;
}

/* ---- writing ---- */

static void write_attribute(struct json *out, bool *has_begun, const char *name, const char *value)
{
    if (!*has_begun) {
        json_object_begin(out, "Attributes");
        *has_begun = true;
    }
    json_string(out, name, value);
}

void subscription_line_write(const Weir__SubscriptionRow *row, struct subscription_scope scope,
                             struct json *out)
{
    const struct protocol *p = (size_t)row->protocol < PROTOCOLS ? &protocols[row->protocol] : NULL;
    bool has_attributes = false;
    json_object_begin(out, NULL);
    json_string(out, "Protocol", subscription_protocol_name(row));
    json_string(out, "Endpoint", row->endpoint);
    for (const struct attribute *a = attributes; a < attributes + ATTRIBUTES; a++) {
        const void *field = (const char *)row->settings + a->offset;
        const char *value = a->kind != FLAG                      ? *(char *const *)field
                            : *(const protobuf_c_boolean *)field ? a->words[1]
                                                                 : "";
        if (value[0] != '\0') {
            write_attribute(out, &has_attributes, a->name, value);
        }
    }
    if (row->settings->dead_letter_queue[0] != '\0') {
        char policy[TEXT_BYTES_MAX];
        (void)snprintf(policy, sizeof(policy), "{\"deadLetterTargetArn\":\"arn:aws:sqs:%s:%s:%s\"}",
                       scope.region, scope.account, row->settings->dead_letter_queue);
        write_attribute(out, &has_attributes, redrive_policy, policy);
    }
    if (row->authenticated && p != NULL && p->kind == NULL) {
        write_attribute(out, &has_attributes, authenticated.name, authenticated.words[1]);
    }
    if (has_attributes) {
        json_object_end(out);
    }
    json_object_end(out);
    json_line_end(out);
}
