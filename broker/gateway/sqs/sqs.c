/* The SQS service: its operations, and how a request names its queue. */

#include "broker/gateway/dev.h"
#include "broker/gateway/sqs/private.h"
#include "broker/gateway/sqs/shapes.h"
#include "lib/aws/body.h"

enum { FORM_FIELDS = 2000 }; /* the largest batch has under 400 */

enum naming { BY_URL, BY_NAME, BY_NEW_NAME, BY_SOURCE_ARN, BY_TASK_HANDLE, BY_NOTHING };

static const struct handler {
    void (*run)(struct sqs_request *q, const Weir__QueueRow *row);
    enum naming naming;
} handlers[] = {
#define OPERATION(name, handler, input, naming) {sqs_##handler, BY_##naming},
#include "broker/gateway/sqs/api.def"
};

static void run_handler(struct gateway_request *r)
{
    struct sqs_request *q = r->state;
    handlers[r->operation].run(q, q->row);
}

static const struct gateway_operation operations[] = {
#define OPERATION(name, handler, input, naming) \
    {#name, ACCESS_sqs_##name, &sqs_shape_##input, run_handler},
#include "broker/gateway/sqs/api.def"
};

/* ---- for the handlers ---- */

void sqs_respond(struct sqs_request *q, const struct value *output)
{
    static const struct xml_flattened flattened[] = {
        {"Messages", "Message", NULL},
        {"Attributes", "Attribute", "Name"},
        {"MessageAttributes", "MessageAttribute", "Name"},
        {"Successful", NULL, NULL},
        {"Failed", "BatchResultErrorEntry", NULL},
        {"QueueUrls", "QueueUrl", NULL},
        {"queueUrls", "QueueUrl", NULL},
        {"Tags", "Tag", "Key"},
        {"Results", NULL, NULL},
    };
    static const struct xml_dialect dialect = {"http://queue.amazonaws.com/doc/2012-11-05/",
                                               flattened, sizeof(flattened) / sizeof(*flattened)};
    gateway_respond_value(q->r, &dialect, output);
}

struct bytes sqs_read_arn(const struct sqs_request *q, struct bytes arn)
{
    return sqs_name_in_arn(arn, messaging_region(q->r), gateway_owner(q->r));
}

const char *sqs_arn(struct sqs_request *q, const char *name)
{
    return gateway_arn(q->r, ARN_QUEUE, name);
}

/* ---- the queue ---- */

static void reject_missing_queue(struct sqs_request *q, enum naming naming)
{
    if (naming == BY_SOURCE_ARN) {
        sqs_reject(q, SQS_NO_RESOURCE, "The queue in the parameter SourceArn does not exist.");
    } else if (naming == BY_TASK_HANDLE) {
        sqs_reject(q, SQS_NO_RESOURCE, "The task in the parameter TaskHandle does not exist.");
    } else if (q->name[0] == '\0') {
        sqs_reject(
            q, SQS_NO_QUEUE,
            "The specified queue does not exist. The queues of this cluster have URLs that end with /%s/NAME.",
            gateway_account(q->r->gateway));
    } else {
        sqs_reject_status(q, STATUS_NOT_FOUND, NULL);
    }
}

static bool find(struct gateway_request *r)
{
    struct sqs_request *q = r->state;
    enum naming naming = handlers[r->operation].naming;
    q->row = catalog_find(r->options->catalog, bytes_of_string(q->name));
    q->queue = q->row == NULL ? 0 : q->row->id;
    bool is_missing = q->row == NULL && naming != BY_NOTHING && naming != BY_NEW_NAME;
    bool is_nameless = is_missing && q->name[0] == '\0';
    if (!is_nameless &&
        (!messaging_catalog_is_current(r, is_missing, naming == BY_NEW_NAME, "queues") ||
         !gateway_authorize(r, ACCESS_OWN, gateway_queue(r, q->name, q->row)))) {
        return false;
    }
    if (is_missing) {
        reject_missing_queue(q, naming);
    }
    return !is_missing;
}

static bool read_name(struct sqs_request *q, enum naming naming)
{
    const char *account = gateway_owner(q->r);
    struct bytes name = value_bytes(q->input, "QueueName");
    if (naming == BY_URL) {
        struct bytes url = value_bytes(q->input, "QueueUrl");
        if (url.size == 0 && q->r->http->path.size <= 1) {
            sqs_reject_missing(q, "QueueUrl");
            return false;
        }
        name = sqs_name_in_url(url.size > 0 ? url : q->r->http->path, account);
    } else if (naming == BY_SOURCE_ARN) {
        name = sqs_read_arn(q, value_bytes(q->input, "SourceArn"));
    } else if (naming == BY_TASK_HANDLE) {
        name = sqs_name_in_task_handle(value_bytes(q->input, "TaskHandle"));
    } else if (account != NULL && value_bytes(q->input, "QueueOwnerAWSAccountId").size > 0 &&
               !value_is(q->input, "QueueOwnerAWSAccountId", account)) {
        name.size = 0;
    }
    if (sqs_is_queue_name(name)) {
        memcpy(q->name, name.data, name.size);
    } else if (naming == BY_NEW_NAME) {
        sqs_reject(q, SQS_INVALID_VALUE,
                   "A queue's name has 1 to 80 letters, digits, hyphens and underscores. That of a "
                   "FIFO queue ends with .fifo.");
        return false;
    }
    return true;
}

/* ---- the input ---- */

/* CreateQueue has another name for them. */
static void read_tags(struct sqs_request *q)
{
    const struct value *map = value_get(q->input, value_has(q->input, "tags") ? "tags" : "Tags");
    if (value_count(map) == 0) {
        return;
    }
    q->r->tag_count = 0;
    Weir__Tag *tag = arena_take(q->arena, value_count(map) * sizeof(*tag));
    q->r->tags = arena_take(q->arena, value_count(map) * sizeof(Weir__Tag *));
    VALUE_FOR_EACH(item, q->arena->failed ? NULL : map)
    {
        weir__tag__init(tag);
        tag->key = messaging_text(q->r, item->name);
        tag->value = messaging_text(q->r, value_own_bytes(item));
        q->r->tags[q->r->tag_count++] = tag++;
    }
}

static bool on_request(struct gateway_request *r)
{
    *(struct sqs_request *)r->state = (struct sqs_request){.r = r, .arena = &r->arena};
    return true;
}

static enum status decode(struct gateway_request *r, const struct shape *shape,
                          struct api_error *error)
{
    return messaging_decode(r, shape, FORM_FIELDS, error);
}

static bool on_input(struct gateway_request *r)
{
    struct sqs_request *q = r->state;
    const char *missing = body_missing_member(operations[r->operation].input, r->input);
    if (missing != NULL) {
        sqs_reject_missing(q, missing);
        return false;
    }
    q->input = r->input;
    read_tags(q);
    return read_name(q, handlers[r->operation].naming);
}

static void on_unknown(struct gateway_request *r)
{
    gateway_reject(r, EXCEPTION_UNKNOWN_OPERATION, "The request names no operation of SQS.");
}

static void reject_input(struct gateway_request *r, const struct api_error *error)
{
    sqs_reject(r->state, SQS_INVALID_VALUE, "%.*s", PRINT_BYTES(error->text));
}

static void reject_status(struct gateway_request *r, enum status status, const char *text)
{
    sqs_reject_status(r->state, status, text);
}

const struct gateway_service sqs_service = {
    .name = "sqs",
    GATEWAY_OPERATIONS(operations),
    .request_bytes = sizeof(struct sqs_request),
    .on_request = on_request,
    .on_unknown = on_unknown,
    .decode = decode,
    .on_input = on_input,
    .find = find,
    .reject_input = reject_input,
    .reject_status = reject_status,
    .error_prefix = "com.amazonaws.sqs#",
    .any_path = true,
    .is_query_compatible = true,
};
