/* InitProducerId. Each loop gives out IDs from a block that it has from the controllers.
 *
 * A shard lets an unknown producer begin anywhere if it has forgotten one with a higher ID
 * (broker/stream/shard/producer_table.h), or if its ID is older than the topic. So a new producer should have a high ID, and an old block is
 * used only while the controllers give no other. */
#include "broker/kafka/produce/private.h"
#include "proto/route/kafka.h"
#include "proto/schema/metadata.pb-c.h"

enum {
    BLOCK_LIFE_MS = 10 * 60 * 1000,
    RENEWAL_MS = 1000,
    ALLOCATION_MS = 5000, /* without any ID; then the client asks again */
};

static void give_id(struct kafka_request *r)
{
    struct producers *all = producers_of(r->kafka);
    struct kafka_init_producer_id_response *out = &r->out.init_producer_id;
    if (all->next_id < all->end_id) {
        out->producer_id = (int64_t)all->next_id++;
        out->producer_epoch = 0;
    } else {
        out->error_code = KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    }
    kafka_respond(r);
}

static void on_block(struct kafka_request *r, void *context, enum status status, const char *text,
                     const void *reply)
{
    (void)context;
    (void)text;
    struct producers *all = producers_of(r->kafka);
    const Weir__ProducerIds *block = reply;
    if (status == STATUS_OK) {
        all->next_id = block->first;
        all->end_id = block->first + block->count;
        all->block_ms = kafka_now_ms(r->kafka);
    }
    give_id(r);
}

static enum kafka_error check_init(const struct kafka_init_producer_id_request *in)
{
    if (in->transactional_id != NULL && in->transactional_id[0] != '\0') {
        return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    }
    return in->transactional_id != NULL || (in->producer_id == -1) != (in->producer_epoch == -1)
               ? KAFKA_INVALID_REQUEST
               : KAFKA_NONE;
}

static bool is_older_than_a_topic(const struct route *route, uint64_t id)
{
    for (uint32_t i = 0; i < route_stream_count(route); i++) {
        const Weir__KafkaTopic *topic = route_topic(route_stream_at(route, i));
        if (topic != NULL && id < topic->first_producer_id) {
            return true;
        }
    }
    return false;
}

/* As in Kafka, a producer without transactions gets a new ID even if it names its old one. */
void produce_serve_init_producer_id(struct kafka_request *r)
{
    /* It has no request ID: a block that is allocated twice only wastes numbers. */
    static const Weir__AllocateProducers allocate = WEIR__ALLOCATE_PRODUCERS__INIT;
    const struct producers *all = producers_of(r->kafka);
    struct kafka_init_producer_id_response *out = &r->out.init_producer_id;
    bool has_ids = all->next_id < all->end_id;
    out->producer_epoch = -1;
    out->error_code = (int16_t)check_init(&r->in.init_producer_id);
    if (out->error_code != KAFKA_NONE) {
        kafka_respond(r);
    } else if (has_ids && r->came_ms - all->block_ms < BLOCK_LIFE_MS &&
               !is_older_than_a_topic(r->kafka->broker->route, all->next_id)) {
        give_id(r);
    } else {
        kafka_ask_controller(r, RPC_ALLOCATE_PRODUCERS, &allocate.base,
                             &weir__producer_ids__descriptor,
                             r->came_ms + (has_ids ? RENEWAL_MS : ALLOCATION_MS), on_block, NULL);
    }
}
