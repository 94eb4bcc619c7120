/* From the settings of a mapping to a delivery. A function that returns false has rejected the request. */
#include <stdio.h>
#include <string.h>

#include "base/json_tree.h"
#include "broker/gateway/lambda/private.h"
#include "broker/gateway/messaging.h"
#include "lib/topics/filter.h"

#define WINDOW    "MaximumBatchingWindowInSeconds"
#define RETRIES   "MaximumRetryAttempts"
#define AGE       "MaximumRecordAgeInSeconds"
#define BISECT    "BisectBatchOnFunctionError"
#define TIMESTAMP "StartingPositionTimestamp"

enum { STREAM_BATCH = 100, QUEUE_BATCH = 10, QUEUE_CONCURRENCY = 5, AGE_MIN_S = 60 };

struct value *lambda_merge(struct arena *arena, const struct value *old,
                           const struct value *changes)
{
    struct value *merged = value_new(arena, VALUE_STRUCT);
    const struct value *const both[] = {old, changes};
    for (size_t i = 0; i < 2; i++) {
        VALUE_FOR_EACH(item, both[i])
        {
            (void)value_put(merged, item->name, value_copy(arena, item));
        }
    }
    return merged;
}

static void set(struct gateway_request *r, const char *name, struct value value)
{
    struct mapping_request *m = r->state;
    (void)value_put(m->settings, bytes_of_string(name), value_copy(&r->arena, &value));
}

/* The default becomes a setting, so that it is described. */
static int64_t number_or(struct gateway_request *r, const char *name, int64_t fallback)
{
    const struct mapping_request *m = r->state;
    int64_t number = value_int(m->settings, name, fallback);
    set(r, name, (struct value){.kind = VALUE_INT, .number = number});
    return number;
}

/* ---- function and source ---- */

struct bytes lambda_function_arn(struct gateway_request *r)
{
    const char *name = messaging_text(r, value_bytes(r->input, "FunctionName"));
    if (strncmp(name, "arn:", strlen("arn:")) == 0) {
        return bytes_of_string(name);
    }
    return strstr(name, ":function:") != NULL /* after an account */
               ? arena_format(&r->arena, "arn:aws:lambda:%s:%s", gateway_scope(r).region, name)
               : bytes_of_string(gateway_arn(r, ARN_FUNCTION, name));
}

static bool read_function(struct gateway_request *r, struct mapping_request *m)
{
    if (value_has(r->input, "FunctionName")) {
        set(r, "FunctionArn",
            (struct value){.kind = VALUE_STRING, .bytes = lambda_function_arn(r)});
    }
    const char *name =
        lambda_name_in_arn(r, value_bytes(m->settings, "FunctionArn"), "lambda", "function:");
    size_t size = strcspn(name, ":"); /* without an alias or a version */
    (void)snprintf(m->spec.target, sizeof(m->spec.target), "%.*s", (int)size, name);
    return (size > 0 && size < sizeof(m->spec.target)) ||
           lambda_invalid(r, "FunctionName must be a name, or %s.",
                          gateway_arn(r, ARN_FUNCTION, "NAME"));
}

static bool read_source(struct gateway_request *r, struct spec *spec)
{
    struct bytes arn = value_bytes(r->input, "EventSourceArn");
    const char *name = lambda_name_in_arn(r, arn, "sqs", "");
    spec->from_queue = name[0] != '\0';
    name = spec->from_queue ? name : lambda_name_in_arn(r, arn, "kinesis", "stream/");
    (void)snprintf(spec->source, sizeof(spec->source), "%s", name);
    return (name[0] != '\0' && strlen(name) < sizeof(spec->source) && strchr(name, '/') == NULL) ||
           lambda_invalid(r, "EventSourceArn must be %s or %s.", gateway_arn(r, ARN_STREAM, "NAME"),
                          gateway_arn(r, ARN_QUEUE, "NAME"));
}

/* LATEST is the time of this call, however late a worker starts. */
static bool read_position(struct gateway_request *r, struct spec *spec)
{
    int64_t ms = value_int(r->input, TIMESTAMP, (int64_t)gateway_wall_ms(r->gateway));
    bool has_time = value_has(r->input, TIMESTAMP);
    if (value_has(r->input, "StartingPosition") == spec->from_queue) {
        return lambda_invalid(r, "A stream needs a StartingPosition, and a queue has none.");
    }
    if (has_time != value_is(r->input, "StartingPosition", "AT_TIMESTAMP") || ms < 0) {
        return lambda_invalid(r, TIMESTAMP " goes with AT_TIMESTAMP, and is not before 1970.");
    }
    if (has_time) {
        set(r, TIMESTAMP, (struct value){.kind = VALUE_REAL, .real = (double)ms / 1000});
    }
    if (!spec->from_queue && !value_is(r->input, "StartingPosition", "TRIM_HORIZON")) {
        spec->from = SPEC_AT_TIMESTAMP;
        spec->from_ms = (uint64_t)ms;
    }
    return true;
}

/* ---- batches ---- */

static bool check_fixed(struct gateway_request *r, struct mapping_request *m)
{
    static const struct {
        const char *name;
        int value;
        const char *why;
    } fixed[] = {
        {"ParallelizationFactor", 1, "a shard has one invocation at a time"},
        {"TumblingWindowInSeconds", 0, "invocations carry no state"},
    };
    for (size_t i = 0; i < sizeof(fixed) / sizeof(*fixed); i++) {
        if (value_int(m->settings, fixed[i].name, fixed[i].value) != fixed[i].value) {
            return lambda_invalid(r, "%s can only be %d: %s.", fixed[i].name, fixed[i].value,
                                  fixed[i].why);
        }
        if (!m->spec.from_queue) {
            (void)number_or(r, fixed[i].name, fixed[i].value);
        }
    }
    return true;
}

static bool read_batches(struct gateway_request *r, struct mapping_request *m)
{
    struct spec *spec = &m->spec;
    const struct value *scaling = value_get(m->settings, "ScalingConfig");
    spec->invokes = true;
    spec->batch =
        (uint64_t)number_or(r, "BatchSize", spec->from_queue ? QUEUE_BATCH : STREAM_BATCH);
    spec->interval_ms = (uint64_t)number_or(r, WINDOW, 0) * 1000;
    spec->concurrency = (uint64_t)value_int(scaling, "MaximumConcurrency",
                                            spec->from_queue ? QUEUE_CONCURRENCY : 0);
    spec->whole_batches = value_count(value_get(m->settings, "FunctionResponseTypes")) == 0;
    if (value_count(scaling) == 0) {
        value_remove(m->settings, "ScalingConfig");
    }
    if (spec->concurrency > (spec->from_queue ? SPEC_CONCURRENCY_MAX : 0)) {
        return lambda_invalid(r,
                              "ScalingConfig is for queues, with a MaximumConcurrency of up to %d.",
                              SPEC_CONCURRENCY_MAX);
    }
    return !spec->from_queue || spec->batch <= SPEC_QUEUE_BATCH_MAX ||
           lambda_invalid(r, "The BatchSize for a queue is at most %d.", SPEC_QUEUE_BATCH_MAX);
}

/* ---- failures ---- */

static bool read_destination(struct gateway_request *r, struct mapping_request *m)
{
    static const char s3[] = "arn:aws:s3:::";
    struct spec *spec = &m->spec;
    const struct value *config = value_get(m->settings, "DestinationConfig");
    struct bytes arn = value_bytes(value_get(config, "OnFailure"), "Destination");
    const char *text = messaging_text(r, arn), *queue = lambda_name_in_arn(r, arn, "sqs", "");
    const char *bucket = strncmp(text, s3, strlen(s3)) == 0 ? text + strlen(s3) : "";
    (void)snprintf(spec->failure_queue, sizeof(spec->failure_queue), "%s", queue);
    (void)snprintf(spec->backup_bucket, sizeof(spec->backup_bucket), "%s", bucket);
    (void)snprintf(spec->function_arn, sizeof(spec->function_arn), "%.*s",
                   PRINT_BYTES(value_bytes(m->settings, "FunctionArn")));
    if (value_bytes(value_get(config, "OnSuccess"), "Destination").size > 0) {
        return lambda_invalid(r, "DestinationConfig: a mapping has no OnSuccess.");
    }
    if (arn.size == 0) {
        value_remove(m->settings, "DestinationConfig");
        return true;
    }
    return queue[0] != '\0' || bucket[0] != '\0' ||
           lambda_invalid(r, "DestinationConfig: OnFailure must be %s or %sBUCKET.",
                          gateway_arn(r, ARN_QUEUE, "NAME"), s3);
}

static bool read_limits(struct gateway_request *r, struct mapping_request *m)
{
    struct spec *spec = &m->spec;
    spec->bisects = value_bool(m->settings, BISECT, false);
    if (spec->from_queue) {
        return (value_int(m->settings, RETRIES, -1) == -1 &&
                value_int(m->settings, AGE, -1) == -1 && !spec->bisects &&
                !value_has(m->settings, "DestinationConfig")) ||
               lambda_invalid(
                   r, RETRIES
                   ", " AGE ", " BISECT
                   " and DestinationConfig are for streams. Give the queue a RedrivePolicy.");
    }
    int64_t age_s = number_or(r, AGE, -1), retries = number_or(r, RETRIES, -1);
    if (retries < -1) {
        return lambda_invalid(r, RETRIES " is at least -1.");
    }
    spec->batch_tries = (uint64_t)(retries + 1);
    spec->max_age_ms = age_s < 0 ? 0 : (uint64_t)age_s * 1000;
    return age_s == -1 || age_s >= AGE_MIN_S ||
           lambda_invalid(r, AGE " is -1, or at least %d.", AGE_MIN_S);
}

/* ---- filters ---- */

/* The object in {"KEY": {...}}; empty for any other pattern. */
static struct bytes policy_of(struct arena *arena, struct bytes pattern, const char *key)
{
    const struct node *tree = NULL;
    struct error error;
    const struct node *policy =
        node_parse(arena, pattern, JSON_DEPTH_MAX, &tree, &error) == STATUS_OK && tree->count == 1
            ? node_get(tree, key)
            : NULL;
    return policy != NULL && policy->kind == NODE_OBJECT ? policy->source : (struct bytes){0};
}

static bool read_filters(struct gateway_request *r, struct mapping_request *m)
{
    const struct value *filters = value_get(value_get(m->settings, "FilterCriteria"), "Filters");
    const char *key = m->spec.from_queue ? "body" : "data";
    struct bytes all = bytes_of_string("");
    VALUE_FOR_EACH(item, filters)
    {
        struct bytes policy = policy_of(&r->arena, value_bytes(item, "Pattern"), key);
        if (policy.size == 0) {
            return lambda_invalid(
                r,
                "FilterCriteria: a Pattern must be {\"%s\": {...}}. Metadata and plain text cannot be filtered.",
                key);
        }
        all = arena_format(&r->arena, "%.*s%s%.*s", PRINT_BYTES(all), all.size > 0 ? "," : "",
                           PRINT_BYTES(policy));
    }
    if (value_count(filters) == 0) {
        value_remove(m->settings, "FilterCriteria");
    } else if (value_count(filters) > 1) {
        all = arena_format(&r->arena, "{\"$or\":[%.*s]}", PRINT_BYTES(all));
    }
    struct filter *filter = NULL;
    struct error error = {.text = "the patterns have more than 4 KiB together"};
    bool is_good = all.size < sizeof(m->spec.filter) &&
                   filter_compile(all, FILTER_ON_BODY, &filter, &error) == STATUS_OK;
    filter_free(filter);
    (void)snprintf(m->spec.filter, sizeof(m->spec.filter), "%.*s", PRINT_BYTES(all));
    return is_good || lambda_invalid(r, "FilterCriteria: %s", error.text);
}

bool lambda_read_settings(struct gateway_request *r)
{
    struct mapping_request *m = r->state;
    m->settings = lambda_merge(&r->arena, m->stored, r->input);
    value_remove(m->settings, "UUID");
    value_remove(m->settings, "Enabled");
    value_remove(m->settings, "FunctionName");
    return (m->stored != NULL || (read_source(r, &m->spec) && read_position(r, &m->spec))) &&
           read_function(r, m) && check_fixed(r, m) && read_batches(r, m) &&
           read_destination(r, m) && read_limits(r, m) && read_filters(r, m);
}
