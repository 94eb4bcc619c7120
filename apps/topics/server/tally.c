/* Counts what becomes of each topic's notifications, and hands the counts to a broker's history. They
 * are sent once: a crash or a broken connection loses those of a second. */
#include <stdlib.h>

#include "apps/topics/server/internal.h"

enum {
    EVERY_MS = 1000,
    FIRST = WEIR__MESSAGE_METRIC__TOPIC_DELIVERED,
    METRICS = WEIR__MESSAGE_METRIC__TOPIC_DEAD_LETTERS - FIRST + 1,
    SAMPLES_MAX = 500 * METRICS, /* of one call */
};

struct tally {
    struct idmap_node node;
    uint64_t counts[METRICS];
};

void tally_add(const struct message *message, Weir__MessageMetric metric, uint64_t count)
{
    if (message->record->kind == WEIR__TOPIC_RECORD__KIND__MESSAGE) {
        tally_add_to(message->topic, metric, count);
    }
}

void tally_add_to(const struct topic *topic, Weir__MessageMetric metric, uint64_t count)
{
    if (count == 0) {
        return;
    }
    struct idmap *all = &topic->slice->topics->tally.topics;
    struct tally *tally = (struct tally *)idmap_find(all, topic->node.key);
    if (tally == NULL) {
        tally = calloc(1, sizeof(*tally));
        if (tally == NULL) {
            return;
        }
        tally->node.key = topic->node.key;
        idmap_insert(all, &tally->node);
    }
    tally->counts[(int)metric - FIRST] += count;
}

/* The same one while it lives, so that one broker has each series. NULL: none is connected. */
static struct session *find_broker(struct cluster *cluster)
{
    const struct route *route = cluster_metadata(cluster);
    struct session *session = NULL;
    uint32_t serial;
    for (uint32_t i = 0; route != NULL && session == NULL && i < route_broker_count(route); i++) {
        const struct route_broker *broker = route_broker_at(route, i);
        session = broker->alive ? cluster_broker(cluster, broker->id, &serial) : NULL;
    }
    return session;
}

static void on_sent(struct session_request *request, const struct session_reply *reply)
{
    (void)reply;
    CONTAINER_OF(request, struct topics, tally.request)->tally.is_sending = false;
}

void tally_tick(struct topics *topics)
{
    bool is_due = topics->tally.topics.count > 0 && !topics->tally.is_sending &&
                  net_now_ms(topics->loop) >= topics->tally.due_ms;
    struct session *session = is_due ? find_broker(topics->client->cluster) : NULL;
    if (session == NULL) {
        return;
    }
    Weir__HistorySamples__Sample samples[SAMPLES_MAX], *pointers[SAMPLES_MAX];
    Weir__HistorySamples request = WEIR__HISTORY_SAMPLES__INIT;
    request.samples = pointers;
    IDMAP_FOR_EACH (node, &topics->tally.topics) {
        if (request.n_samples == SAMPLES_MAX) {
            break;
        }
        for (int i = 0; i < METRICS; i++, request.n_samples++) {
            Weir__HistorySamples__Sample *sample = pointers[request.n_samples] =
                &samples[request.n_samples];
            weir__history_samples__sample__init(sample);
            sample->metric = (Weir__MessageMetric)(FIRST + i);
            sample->topic = node->key;
            sample->value = ((struct tally *)node)->counts[i];
        }
        idmap_remove(&topics->tally.topics, node);
        free(node);
    }
    topics->tally.due_ms = topics->tally.topics.count > 0 ? 0 : net_now_ms(topics->loop) + EVERY_MS;
    topics->tally.is_sending =
        session_call(session, RPC_HISTORY_ADD, (struct session_payload){.body = &request.base},
                     TOPICS_CALL_MS, &topics->tally.request, on_sent) == STATUS_OK;
}
