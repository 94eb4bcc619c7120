/* With many deliveries not every worker joins every one: each has a few, chosen by hashes that all
 * workers reckon alike. Whoever knows fewer of the others joins more than it need, never less. */
#include <string.h>

#include "apps/delivery/function/function.h"
#include "apps/delivery/running/running.h"
#include "apps/delivery/server/server.h"

enum {
    WORKERS_MIN = 2, /* of a delivery, and one more for each shard of its stream */
    COUNT_AGAIN_MS = 60000,
    COUNTED_AT_ONCE = 5, /* streams that are asked for their shards in one look */
};

void members_take(struct members *members, const struct weir_definitions *list, const char *self)
{
    members->count = 0;
    for (size_t i = 0; i < list->report_count && members->count < MEMBERS_MAX; i++) {
        const struct weir_report *report = &list->reports[i];
        bool good = report->definition == MEMBERS_DEFINITION &&
                    report->body_size == WORKER_ID_BYTES - 1 &&
                    memcmp(report->body, self, report->body_size) != 0;
        if (good) {
            char *id = members->ids[members->count++];
            memcpy(id, report->body, report->body_size);
            id[report->body_size] = '\0';
        }
    }
}

/* FNV-1a, and then mixed: ids differ in few bits. */
static uint64_t weight_of(const char *id, uint64_t delivery)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325) ^ delivery;
    for (; *id != '\0'; id++) {
        hash = (hash ^ (uint8_t)*id) * UINT64_C(0x100000001b3);
    }
    hash = (hash ^ hash >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    hash = (hash ^ hash >> 27) * UINT64_C(0x94d049bb133111eb);
    return hash ^ hash >> 31;
}

/* Whether this worker is among the first `most` of those that can run the delivery. */
static bool is_assigned(const struct worker *worker, uint64_t delivery, size_t most)
{
    uint64_t own = weight_of(worker->process->id, delivery);
    size_t before = 0;
    for (size_t i = 0; i < worker->members.count; i++) {
        const char *id = worker->members.ids[i];
        before +=
            weight_of(id, delivery) > own && !worker_peer_yields(worker->process, id, delivery);
    }
    return before < most && !worker_yields(worker->process, delivery);
}

/* Its stream's shards, as far as it matters: when there are more workers than each delivery has. */
static void count_shards(struct worker *worker, struct delivery *delivery, uint64_t now_ms)
{
    struct weir_stream *stream = NULL;
    struct weir_error error;
    if (weir_stream_describe(worker->client, delivery->plan->spec.source, false, WORKER_CALL_MS,
                             &stream, &error) == WEIR_OK) {
        delivery->shards = stream->shard_count;
        weir_stream_free(stream);
    }
    delivery->shards_at_ms = now_ms;
}

void members_assign(struct worker *worker, uint64_t now_ms)
{
    unsigned counted = 0;
    LIST_FOR_EACH_SAFE (node, &worker->all) {
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        /* One worker polls a queue, so that its concurrency limit holds for the cluster. */
        bool polls = delivery->plan != NULL && delivery->plan->spec.from_queue;
        bool many = worker->members.count >= WORKERS_MIN && delivery->plan != NULL && !polls;
        if (many && counted < COUNTED_AT_ONCE &&
            (delivery->shards == 0 || now_ms - delivery->shards_at_ms > COUNT_AGAIN_MS)) {
            count_shards(worker, delivery, now_ms);
            counted++;
        }
        if (!atomic_load(&delivery->must_rejoin) && !delivery_lacks_stream_consumer(delivery) &&
            is_assigned(worker, delivery->id, polls ? 1 : WORKERS_MIN + delivery->shards)) {
            delivery_open(delivery, now_ms);
        } else if (delivery_is_open(delivery)) {
            delivery_end(delivery); /* and is known anew at the next look */
            worker->watch.is_current = false;
        }
    }
}
