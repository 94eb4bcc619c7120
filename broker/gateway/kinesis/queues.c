/* Queues over streams are created, described, changed, listed and deleted. Every change holds when it
 * is acknowledged, so a queue is always ACTIVE. */
#include "broker/gateway/kinesis/queues.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/minmax.h"
#include "broker/gateway/dev.h"
#include "broker/gateway/kinesis/change.h"
#include "lib/access/lists.h"
#include "proto/schema/queue_settings.h"

enum {
    ID_DIGITS = 16,
    LISTED_MAX = 1000,
    SCANNED_MAX = 20000, /* comparisons with filters for one page of a list */
};

static const char *const start_types[] = {
    [WEIR__QUEUE_ROW__START__LATEST] = "LATEST",
    [WEIR__QUEUE_ROW__START__TRIM_HORIZON] = "TRIM_HORIZON",
    [WEIR__QUEUE_ROW__START__AT_TIMESTAMP] = "AT_TIMESTAMP",
};

/* ---- ARNs ---- */

static struct bytes given_arn(const struct gateway_request *r)
{
    return value_bytes(r->input, value_has(r->input, "QueueARN") ? "QueueARN" : "ResourceARN");
}

bool request_names_queue(const struct gateway_request *r)
{
    struct bytes arn = given_arn(r);
    return memmem(arn.data, arn.size, ":queue/", strlen(":queue/")) != NULL;
}

const char *queue_arn(struct gateway_request *r, const Weir__QueueRow *row)
{
    char arn[ARN_BYTES];
    return (const char *)arena_copy(&r->arena,
                                    bytes_of_string(arn_of_queue(gateway_scope(r), row, arn)))
        .data;
}

/* As with streams, the ARN's region does not count. */
static const Weir__QueueRow *find(const struct gateway_request *r, const char *arn)
{
    char marker[32];
    int size = snprintf(marker, sizeof(marker), ":%.12s:queue/", gateway_account(r->gateway));
    const char *at = arn == NULL ? NULL : strstr(arn, marker);
    if (at == NULL || strspn(at + size, "0123456789abcdef") != ID_DIGITS ||
        at[size + ID_DIGITS] != '\0') {
        return NULL;
    }
    const Weir__QueueRow *row = catalog_get(r->options->catalog, strtoull(at + size, NULL, 16));
    return row != NULL && row->kind == WEIR__QUEUE_ROW__KIND__STREAM ? row : NULL;
}

/* Without a controller the rows that we have count. True: the request runs again, or was rejected. */
static bool awaits_catalog(struct gateway_request *r)
{
    if (r->catalog == CATALOG_UNASKED) {
        gateway_sync_catalog(r);
    } else if (r->catalog == CATALOG_UNCONFIRMED && !catalog_is_loaded(r->options->catalog)) {
        gateway_fail(r, STATUS_UNAVAILABLE, "This broker does not know the queues yet.");
    } else {
        return false;
    }
    return true;
}

const Weir__QueueRow *request_queue(struct gateway_request *r)
{
    const char *arn = (const char *)arena_copy(&r->arena, given_arn(r)).data;
    const Weir__QueueRow *row = find(r, arn);
    const struct access_resource missing = {.kind = ARN_STREAM_QUEUE, .name = "", .arn = arn};
    if ((row == NULL && awaits_catalog(r)) ||
        !gateway_authorize(r, ACCESS_OWN,
                           row == NULL ? missing : gateway_queue(r, row->name, row))) {
        return NULL;
    }
    if (row == NULL) {
        gateway_reject(r, EXCEPTION_RESOURCE_NOT_FOUND, "Queue %s not found.", arn);
    } else if (route_stream(r->options->route, row->stream) == NULL) {
        gateway_fail(r, STATUS_UNAVAILABLE, "This broker does not know the queue's stream yet.");
        return NULL;
    }
    return row;
}

/* ---- descriptions ---- */

/* Returns the only item of its list of streams. */
static struct value *add_summary(struct gateway_request *r, struct value *to, const char *list,
                                 const Weir__QueueRow *row, const struct route_stream *stream)
{
    struct arena *arena = &r->arena;
    value_add_text(arena, to, "QueueName", row->name + strlen(stream->name) + 1);
    value_add_text(arena, to, "QueueARN", queue_arn(r, row));
    value_add_text(arena, to, "QueueStatus", "ACTIVE");
    value_add_time(arena, to, "QueueCreationTimestamp", (int64_t)row->created_ms);
    struct value *item = value_add_struct(arena, value_add_list(arena, to, list), NULL);
    value_add_text(arena, item, "StreamARN", stream_arn(r, stream));
    return item;
}

static void describe(struct gateway_request *r, const Weir__QueueRow *row)
{
    struct arena *arena = &r->arena;
    const struct route_stream *stream =
        row == NULL ? NULL : route_stream(r->options->route, row->stream);
    if (stream == NULL) {
        gateway_reject_status(r, STATUS_UNAVAILABLE, NULL);
        return;
    }
    struct value *output = value_new(arena, VALUE_STRUCT);
    struct value *queue = value_add_struct(arena, output, "QueueDescription");
    struct value *source = add_summary(r, queue, "StreamConfigurationList", row, stream);
    struct value *start = value_add_struct(arena, source, "StartingPosition");
    value_add_text(arena, start, "Type",
                   start_types[min_u64(row->start, WEIR__QUEUE_ROW__START__AT_TIMESTAMP)]);
    value_add_time(arena, start, "Timestamp", (int64_t)max_u64(row->start_ms, stream->created_ms));

    struct value *attributes = value_add_struct(arena, queue, "QueueAttributes");
    value_add_int(arena, attributes, "VisibilityTimeoutSeconds", row->settings->visibility_s);
    struct value *dead = value_add_struct(arena, attributes, "DeadLetterConfiguration");
    value_add_text(arena, dead, "TargetType",
                   row->settings->max_receives > 0 ? "BUILT_IN" : "NONE");
    if (row->settings->max_receives > 0) {
        value_add_int(arena, dead, "MaxReceiveCount", row->settings->max_receives);
    }
    answer(r, output);
}

void handle_describe_queue(struct gateway_request *r)
{
    const Weir__QueueRow *row = request_queue(r);
    if (row != NULL) {
        describe(r, row);
    }
}

/* ---- changes ---- */

static void on_control_reply(struct gateway_request *r, enum status status, const char *text,
                             const void *reply)
{
    if (status != STATUS_OK) {
        gateway_reject_status(r, status, text);
    } else if (api_operations[r->operation].answer == API_ANSWER_EMPTY) {
        answer_empty(r);
    } else {
        describe(r, ((const Weir__QueueControlReply *)reply)->row);
    }
}

struct change {
    Weir__QueueControl control;
    Weir__QueueSettings settings;
};

static struct change change_of(Weir__QueueControl__Action action, const Weir__QueueRow *row)
{
    struct change change = {WEIR__QUEUE_CONTROL__INIT, WEIR__QUEUE_SETTINGS__INIT};
    change.control.action = action;
    change.control.queue = row == NULL ? 0 : row->id;
    return change;
}

static void submit(struct gateway_request *r, struct change change)
{
    struct change *kept = arena_take(&r->arena, sizeof(*kept));
    change.control.request = gateway_retry_id(r);
    if (kept == NULL || r->arena.failed) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    *kept = change;
    kept->control.settings = &kept->settings;
    gateway_try_controller(r, RPC_QUEUE_CONTROL, &kept->control.base, on_control_reply);
}

/* False: rejected. */
static bool take_attributes(struct gateway_request *r, struct change *change)
{
    const struct value *given = value_get(r->input, "QueueAttributes");
    const struct value *dead = value_get(given, "DeadLetterConfiguration");
    bool is_built_in = value_is(dead, "TargetType", "BUILT_IN");
    if (is_built_in && !value_has(dead, "MaxReceiveCount")) {
        gateway_reject(r, EXCEPTION_VALIDATION, "The TargetType BUILT_IN needs a MaxReceiveCount.");
        return false;
    }
    change->control.given =
        (dead != NULL ? QUEUE_GIVEN(MAX_RECEIVES) : 0) |
        (value_has(given, "VisibilityTimeoutSeconds") ? QUEUE_GIVEN(VISIBILITY) : 0);
    change->settings.visibility_s = (uint32_t)value_int(given, "VisibilityTimeoutSeconds", 0);
    change->settings.max_receives =
        is_built_in ? (uint32_t)value_int(dead, "MaxReceiveCount", 0) : 0;
    return true;
}

/* False: rejected. */
static bool take_start(struct gateway_request *r, const struct value *start,
                       Weir__QueueControl *out)
{
    for (unsigned i = 0; i < sizeof(start_types) / sizeof(start_types[0]); i++) {
        out->start =
            value_is(start, "Type", start_types[i]) ? (Weir__QueueRow__Start)i : out->start;
    }
    int64_t start_ms = value_int(start, "Timestamp", 0);
    out->start_ms = start_ms < 0 ? 0 : (uint64_t)start_ms;
    if (value_has(start, "Timestamp") != (out->start == WEIR__QUEUE_ROW__START__AT_TIMESTAMP)) {
        gateway_reject(
            r, EXCEPTION_VALIDATION,
            "A StartingPosition has a Timestamp if its Type is AT_TIMESTAMP, and only then.");
        return false;
    }
    return true;
}

/* For the audit log, because the permission is on all queues. */
static void name_new_queue(struct gateway_request *r, struct bytes stream_arn)
{
    char stream[ARN_BYTES];
    const struct bytes arn = arena_copy(&r->arena, stream_arn);
    if (arn.data != NULL && arn_split((const char *)arn.data, stream) == ARN_STREAM) {
        const struct bytes name = arena_format(&r->arena, "%s/%.*s", stream,
                                               PRINT_BYTES(value_bytes(r->input, "QueueName")));
        r->changed[0] =
            name.data == NULL ? NULL : gateway_arn(r, ARN_STREAM_QUEUE, (const char *)name.data);
    }
}

void handle_create_queue(struct gateway_request *r)
{
    const struct value *sources = value_get(r->input, "StreamConfigurationList");
    const struct value *source = value_first(sources);
    struct change change = change_of(WEIR__QUEUE_CONTROL__ACTION__CREATE, NULL);
    const Weir__Consumer *consumer = NULL;
    name_new_queue(r, value_bytes(source, "StreamARN"));
    if (!gateway_authorize(r, ACCESS_OWN, gateway_resource(r, ARN_STREAM_QUEUE, "*", NULL)) ||
        !take_attributes(r, &change) ||
        !take_start(r, value_get(source, "StartingPosition"), &change.control)) {
        return;
    }
    const struct route_stream *stream =
        request_resource(r, value_bytes(source, "StreamARN"), &consumer);
    if (stream == NULL) {
        return;
    }
    if (value_count(sources) != 1 || consumer != NULL) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT, "A queue reads exactly one stream.");
        return;
    }
    struct bytes name = arena_format(&r->arena, "%s/%.*s", stream->name,
                                     PRINT_BYTES(value_bytes(r->input, "QueueName")));
    change.control.name = (char *)(uintptr_t)name.data;
    change.control.exclusive = true;
    change.control.n_tags = change_tags(r, &change.control.tags);
    submit(r, change);
}

void handle_update_queue(struct gateway_request *r)
{
    const Weir__QueueRow *row = request_queue(r);
    struct change change = change_of(WEIR__QUEUE_CONTROL__ACTION__SET, row);
    if (row != NULL && take_attributes(r, &change)) {
        submit(r, change);
    }
}

void handle_delete_queue(struct gateway_request *r)
{
    const Weir__QueueRow *row = request_queue(r);
    if (row != NULL) {
        submit(r, change_of(WEIR__QUEUE_CONTROL__ACTION__DELETE, row));
    }
}

void queue_change_tags(struct gateway_request *r, const Weir__QueueRow *row)
{
    struct change change = change_of(WEIR__QUEUE_CONTROL__ACTION__TAG, row);
    change.control.n_tags = change_tags(r, &change.control.tags);
    change.control.n_untag = change_tag_keys(r, &change.control.untag);
    submit(r, change);
}

void queue_change_policy(struct gateway_request *r, const Weir__QueueRow *row)
{
    struct change change = change_of(WEIR__QUEUE_CONTROL__ACTION__SET, row);
    change.control.given = QUEUE_GIVEN(POLICY);
    change.settings.policy = change_text(r, "Policy");
    submit(r, change);
}

/* ---- lists ---- */

/* A stream's queues stand together, as their names begin with "STREAM/". */
static const Weir__QueueRow *first_over(const struct gateway_request *r,
                                        const struct route_stream *stream)
{
    char prefix[STREAM_NAME_MAX + 2];
    (void)snprintf(prefix, sizeof(prefix), "%s/", stream->name);
    return catalog_seek(r->options->catalog, bytes_of_string(prefix));
}

int64_t queue_count_of(const struct gateway_request *r, const struct route_stream *stream)
{
    int64_t count = 0;
    for (const Weir__QueueRow *row = r->options->catalog == NULL ? NULL : first_over(r, stream);
         row != NULL && row->stream == stream->id; row = catalog_next(r->options->catalog, row)) {
        count++;
    }
    return count;
}

static bool passes(struct gateway_request *r, const struct value *filters,
                   const struct route_stream *stream)
{
    int64_t created_ms = (int64_t)stream->created_ms;
    VALUE_FOR_EACH(filter, filters)
    {
        struct arn arn;
        if (arn_parse(value_bytes(filter, "StreamARN"), &arn) &&
            bytes_equal(arn.stream, bytes_of_string(stream->name)) &&
            gateway_is_owner(r, arn.account) &&
            value_int(filter, "StreamCreationTimestamp", created_ms) / 1000 == created_ms / 1000) {
            return true;
        }
    }
    return filters == NULL;
}

/* By stream, then by name, so that the queues of SQS cost nothing. `from` is the id of a stream and
 * the name of a queue. Returns the first that did not fit. */
static const Weir__QueueRow *add_page(struct gateway_request *r, struct value *list,
                                      struct bytes from)
{
    const struct route *route = r->options->route;
    const struct value *filters = value_get(r->input, "StreamFilter");
    uint64_t left = min_u64((uint64_t)value_int(r->input, "MaxResults", LISTED_MAX), LISTED_MAX);
    uint32_t from_stream = from.size > 4 ? get_u32(from.data) : 0, scanned = 0;
    const struct access_caller caller = gateway_caller(r);
    bool lists_all = access_lists_all(&caller, ACCESS_kinesis_ListQueues);
    for (uint32_t i = 0; i < route_stream_count(route); i++) {
        const struct route_stream *stream = route_stream_at(route, i);
        const Weir__QueueRow *row =
            from.size > 4 && stream->id == from_stream
                ? catalog_seek(r->options->catalog, bytes_of(from.data + 4, from.size - 4))
            : stream->id > from_stream ? first_over(r, stream)
                                       : NULL;
        if (row == NULL || row->stream != stream->id) {
            continue;
        }
        if ((scanned += value_count(filters)) > SCANNED_MAX) {
            return row;
        }
        for (row = passes(r, filters, stream) ? row : NULL;
             row != NULL && row->stream == stream->id;
             row = catalog_next(r->options->catalog, row)) {
            if (!lists_all && !access_lists_one(&caller, gateway_queue(r, row->name, row))) {
                continue;
            }
            if (left-- == 0) {
                return row;
            }
            struct value *summary = value_add_struct(&r->arena, list, NULL);
            value_add_time(&r->arena, add_summary(r, summary, "Streams", row, stream),
                           "StreamCreationTimestamp", (int64_t)stream->created_ms);
        }
    }
    return NULL;
}

void handle_list_queues(struct gateway_request *r)
{
    struct bytes token = value_bytes(r->input, "NextToken"), from = {0};
    if ((!catalog_is_loaded(r->options->catalog) && awaits_catalog(r)) ||
        (token.size > 0 && !request_token(r, "queues", token, &from))) {
        return;
    }
    struct value *output = value_new(&r->arena, VALUE_STRUCT);
    const Weir__QueueRow *next =
        add_page(r, value_add_list(&r->arena, output, "QueueSummaries"), from);
    if (next != NULL) {
        uint8_t position[4 + 2 * STREAM_NAME_MAX + 1];
        size_t size = strnlen(next->name, sizeof(position) - 4);
        put_u32(position, next->stream);
        memcpy(position + 4, next->name, size);
        if (!add_token(r, output, "queues", bytes_of(position, 4 + size))) {
            return;
        }
    }
    answer(r, output);
}
