/* The life of an SQS request: decode it, find its queue, check permission, run its handler. */
#include <stdlib.h>

#include "broker/gateway/sqs/private.h"
#include "broker/gateway/sqs/shapes.h"
#include "lib/aws/body.h"

enum { FORM_FIELDS = 2000 }; /* the largest batch has under 400 */

struct sqs {
    struct list syncing; /* requests that wait for the catalog */
};

enum naming { BY_URL, BY_NAME, BY_NEW_NAME, BY_SOURCE_ARN, BY_TASK_HANDLE, BY_NOTHING };

static const struct operation {
    const char *name, *action;
    void (*run)(struct sqs_request *q, const Weir__QueueRow *row);
    const struct shape *input;
    enum naming naming;
} operations[] = {
#define OPERATION(name, handler, input, naming, action) \
    {#name, "sqs:" #action, sqs_##handler, &sqs_shape_##input, BY_##naming},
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

void *sqs_take(struct sqs_request *q, size_t size)
{
    void *memory = arena_take(q->arena, size);
    if (memory == NULL) {
        sqs_reject_status(q, STATUS_NO_MEMORY, NULL);
    }
    return memory;
}

struct bytes sqs_read_arn(const struct sqs_request *q, struct bytes arn)
{
    return sqs_name_in_arn(arn, messaging_region(q->r), gateway_account(q->r->gateway));
}

const char *sqs_arn(struct sqs_request *q, const char *name)
{
    struct bytes arn = arena_format(q->arena, "arn:aws:sqs:%s:%s:%s", q->r->caller.region,
                                    gateway_account(q->r->gateway), name);
    return arn.data == NULL ? "" : (const char *)arn.data;
}

/* ---- the queue ---- */

static void run(struct sqs_request *q)
{
    const struct operation *operation = &operations[q->r->operation];
    const struct catalog *catalog = q->r->options->catalog;
    const Weir__QueueRow *row = catalog_find(catalog, bytes_of_string(q->name));
    bool is_missing =
        row == NULL && operation->naming != BY_NOTHING && operation->naming != BY_NEW_NAME;
    if (!q->has_synced && (is_missing ? q->name[0] != '\0' : !catalog_is_loaded(catalog))) {
        sqs_retry(q);
        return;
    }
    bool is_nameless = is_missing && q->name[0] == '\0';
    if (!is_nameless && !sqs_allows(q, operation->action, q->name, row)) {
        return;
    }
    if (!is_missing) {
        q->queue = row == NULL ? 0 : row->id;
        operation->run(q, row);
    } else if (operation->naming == BY_SOURCE_ARN) {
        sqs_reject(q, SQS_NO_RESOURCE, "The queue in the parameter SourceArn does not exist.");
    } else if (operation->naming == BY_TASK_HANDLE) {
        sqs_reject(q, SQS_NO_RESOURCE, "The task in the parameter TaskHandle does not exist.");
    } else if (is_nameless) {
        sqs_reject(
            q, SQS_NO_QUEUE,
            "The specified queue does not exist. The queues of this cluster have URLs that end with /%s/NAME.",
            gateway_account(q->r->gateway));
    } else {
        sqs_reject_status(q, STATUS_NOT_FOUND, NULL);
    }
}

static void on_synced(struct catalog_sync *sync, bool is_current)
{
    struct sqs_request *q = CONTAINER_OF(sync, struct sqs_request, sync);
    list_remove(&q->syncing);
    q->has_synced = true;
    /* A controller that cannot create queues yet explains that itself. */
    if (is_current || operations[q->r->operation].naming == BY_NEW_NAME) {
        run(q);
    } else {
        sqs_reject(q, SQS_UNAVAILABLE, "No controller has confirmed which queues exist.");
    }
}

void sqs_retry(struct sqs_request *q)
{
    struct sqs *sqs = q->r->service_state;
    if (gateway_is_closing(q->r->gateway)) {
        sqs_reject_status(q, STATUS_CLOSING, NULL);
    } else if (gateway_now_ms(q->r->gateway) >= q->r->deadline_ms) {
        sqs_reject_status(q, STATUS_TIMEOUT, NULL);
    } else {
        list_push(&sqs->syncing, &q->syncing);
        q->sync.on_synced = on_synced;
        catalog_sync(q->r->options->catalog, &q->sync);
    }
}

static bool read_name(struct sqs_request *q, enum naming naming)
{
    const char *account = gateway_account(q->r->gateway);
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
    } else if (value_bytes(q->input, "QueueOwnerAWSAccountId").size > 0 &&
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

static void read_tags(struct sqs_request *q)
{
    const struct value *map = value_get(q->input, value_has(q->input, "tags") ? "tags" : "Tags");
    if (value_count(map) == 0) {
        return;
    }
    Weir__Tag *tag = arena_take(q->arena, value_count(map) * sizeof(*tag));
    q->tags = arena_take(q->arena, value_count(map) * sizeof(Weir__Tag *));
    VALUE_FOR_EACH(item, q->arena->failed ? NULL : map)
    {
        weir__tag__init(tag);
        tag->key = messaging_text(q->r, item->name);
        tag->value = messaging_text(q->r, value_own_bytes(item));
        q->tags[q->tag_count++] = tag++;
    }
}

static bool decode(struct sqs_request *q, const struct shape *shape)
{
    struct api_error error;
    if (!messaging_decode(q->r, shape, FORM_FIELDS, &error)) {
        sqs_reject(q, SQS_INVALID_VALUE, "%.*s", PRINT_BYTES(error.text));
        return false;
    }
    q->input = q->r->input;
    const char *missing = body_missing_member(shape, q->input);
    if (missing != NULL) {
        sqs_reject_missing(q, missing);
    }
    return missing == NULL;
}

static void on_request(struct gateway_request *r)
{
    if (r->operation == GATEWAY_NO_OPERATION) {
        gateway_reject(r, EXCEPTION_UNKNOWN_OPERATION, "The request names no operation of SQS.");
        return;
    }
    const struct operation *operation = &operations[r->operation];
    struct sqs_request *q = arena_take(&r->arena, sizeof(*q));
    if (q == NULL) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    q->r = r;
    q->arena = &r->arena;
    r->state = q;
    if (decode(q, operation->input) && read_name(q, operation->naming)) {
        read_tags(q);
        run(q);
    }
}

/* ---- the service ---- */

static const char *operation_name(uint32_t operation)
{
    return operation < sizeof(operations) / sizeof(*operations) ? operations[operation].name : NULL;
}

static enum status sqs_open(struct gateway *gateway, void **out_state, struct error *error)
{
    struct sqs *sqs = malloc(sizeof(*sqs));
    (void)gateway;
    if (sqs == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    list_init(&sqs->syncing);
    *out_state = sqs;
    return STATUS_OK;
}

static void on_close(void *state)
{
    struct sqs *sqs = state;
    while (!list_empty(&sqs->syncing)) {
        struct sqs_request *q = CONTAINER_OF(sqs->syncing.next, struct sqs_request, syncing);
        list_remove(&q->syncing);
        list_remove(&q->sync.node);
        sqs_reject_status(q, STATUS_CLOSING, NULL);
    }
}

const struct gateway_service sqs_service = {
    .name = "sqs",
    .operation_name = operation_name,
    .on_request = on_request,
    .error_prefix = "com.amazonaws.sqs#",
    .any_path = true,
    .is_query_compatible = true,
    .open = sqs_open,
    .on_close = on_close,
    .free = free,
};
