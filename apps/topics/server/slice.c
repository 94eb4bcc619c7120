/* Keeps this worker in the lease application of every slice of every stream of topics. */
#include <stdio.h>
#include <stdlib.h>

#include "apps/topics/server/internal.h"
#include "base/trace.h"

enum {
    HOUR_MS = 3600 * 1000,
    PRUNE_MS = 60000,
    PRUNE_PAUSE_MS = 200,
    LEAVE_MS = 4000,
    PREFETCH_SHARE = 32
};

/* pass_execute() has dealt with the records by then. */
static enum weir_processed on_records(struct weir_lease *lease,
                                      const struct weir_delivery *delivery, void *context)
{
    (void)lease, (void)delivery, (void)context;
    return WEIR_PROCESSED;
}

static enum weir_processed on_initialised(struct weir_lease *lease,
                                          const struct weir_lease_start *start, void *context)
{
    (void)start, (void)context;
    return weir_lease_data(lease) != NULL ? WEIR_PROCESSED : WEIR_FAILED;
}

static void on_trouble(const struct weir_lease *lease, const struct weir_error *error,
                       void *context)
{
    const struct slice *slice = context;
    (void)lease;
    if (error->status != WEIR_OK && !slice->is_removed) {
        trace(TRACE_WARNING, "topics", "%s: %s", slice->name, error->text);
    }
}

static void on_stopped(const struct weir_error *error, void *context)
{
    struct slice *slice = context;
    on_trouble(NULL, error, slice);
    slice->has_stopped = true;
    slice->retry_ms = net_now_ms(slice->topics->loop) + TOPICS_CALL_MS;
}

static void on_opened(struct weir_consumer *consumer, const struct weir_error *error, void *context)
{
    struct slice *slice = context;
    on_trouble(NULL, error, slice);
    slice->consumer = consumer;
    slice->is_opening = false;
    slice->retry_ms = net_now_ms(slice->topics->loop) + TOPICS_RETRY_MS;
}

static void join(struct slice *slice)
{
    struct topics *topics = slice->topics;
    char application[sizeof(slice->name) + sizeof(".4294967295")];
    (void)snprintf(application, sizeof(application), "%s.%u", slice->name, slice->index);
    const char *stream = slice->name;
    const struct weir_consumer_options options = {.application = application,
                                                  .worker = topics->options.process->name,
                                                  .streams = &stream,
                                                  .stream_count = 1,
                                                  .from = WEIR_TRIM_HORIZON,
                                                  .prefetch_bytes = topics->options.memory /
                                                                    PREFETCH_SHARE / slice->count,
                                                  .checkpoint_self = true,
                                                  .execute = pass_execute,
                                                  .execute_context = slice};
    const struct weir_processor processor = {.context = slice,
                                             .initialised = on_initialised,
                                             .records = on_records,
                                             .trouble = on_trouble,
                                             .stopped = on_stopped};
    slice->has_stopped = false;
    slice->is_opening = weir_consumer_open_async(topics->client, &options, &processor,
                                                 TOPICS_CALL_MS, on_opened, slice) == WEIR_OK;
}

static struct slice *find_or_add(struct topics *topics, const Weir__TopicStream *stream,
                                 uint32_t index)
{
    LIST_FOR_EACH (node, &topics->slices) {
        struct slice *slice = CONTAINER_OF(node, struct slice, node);
        if (slice->stream == stream->stream && slice->index == index) {
            return slice;
        }
    }
    struct slice *slice = malloc(sizeof(*slice));
    if (slice != NULL) {
        *slice = (struct slice){.topics = topics,
                                .stream = stream->stream,
                                .index = index,
                                .count = stream->slices,
                                .is_shared = stream->topic == 0};
        (void)snprintf(slice->name, sizeof(slice->name), "%s", stream->name);
        list_init(&slice->passes);
        list_push(&topics->slices, &slice->node);
    }
    return slice;
}

enum status slices_update(struct topics *topics)
{
    enum status status = STATUS_OK;
    LIST_FOR_EACH (node, &topics->slices) {
        CONTAINER_OF(node, struct slice, node)->is_removed = true;
    }
    for (size_t i = 0; i < topics->setup->n_streams; i++) {
        const Weir__TopicStream *stream = topics->setup->streams[i];
        for (uint32_t index = 0; index < stream->slices; index++) {
            struct slice *slice = find_or_add(topics, stream, index);
            if (slice == NULL) {
                status = STATUS_NO_MEMORY;
                continue;
            }
            slice->is_removed = false;
            slice->retention_ms = (uint64_t)stream->retention_hours * HOUR_MS;
        }
    }
    return status;
}

void slice_wake(struct slice *slice)
{
    LIST_FOR_EACH (node, &slice->passes) {
        pass_wake(CONTAINER_OF(node, struct pass, node));
    }
}

void slice_tick(struct slice *slice)
{
    uint64_t now_ms = net_now_ms(slice->topics->loop);
    bool is_ending = slice->is_removed || slice->topics->options.process->is_stopping;
    bool is_yielded = slice_is_yielded(slice) || slice->topics->pause == TOPICS_LEAVING;
    LIST_FOR_EACH (node, &slice->passes) {
        pass_tick(CONTAINER_OF(node, struct pass, node));
    }
    /* It may visit all subscriptions of a large topic, so its slices take turns. */
    if (now_ms >= slice->pruned_ms + PRUNE_MS &&
        (slice->is_shared || now_ms >= slice->topics->pruned_ms + PRUNE_PAUSE_MS)) {
        slice->pruned_ms = now_ms;
        slice->topics->pruned_ms = slice->is_shared ? slice->topics->pruned_ms : now_ms;
        subscriptions_prune(slice);
    }
    if (slice->has_stopped) {
        weir_consumer_close(slice->consumer);
        slice->consumer = NULL;
    }
    if (slice->consumer != NULL && (is_ending || is_yielded)) {
        weir_consumer_stop(slice->consumer, LEAVE_MS);
    }
    if (slice->consumer != NULL || slice->is_opening) {
        return;
    }
    if (is_ending) {
        CHECK(list_empty(&slice->passes));
        subscriptions_release(slice);
        list_remove(&slice->node);
        free(slice);
    } else if (now_ms >= slice->retry_ms && !is_yielded) {
        join(slice);
    }
}
