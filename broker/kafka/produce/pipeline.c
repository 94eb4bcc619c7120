/* A connection's batches go to the groups that have their shards, with one mail for each group in a
 * request, and one back. They stay in the request's frame, so only the journal copies them.
 *
 * A connection has one writer at each group, and mails keep their order. While a partition has batches
 * under way, further ones follow them, even if it has moved to another group or shard. If one fails, so do all
 * that came before its response left: the client cannot have known of the failure. */
#include <stdlib.h>

#include "base/idmap.h"
#include "broker/kafka/produce/private.h"
#include "proto/net/pool.h"

struct lane {
    struct lane *next;
    const struct route_exit *exit;
    struct api_writer *writer;
};

/* It exists while it has batches. */
struct partition {
    struct idmap_node node; /* by produce_batch.first_shard */
    bool is_mapped;         /* false once the client has been told of a failure */
    uint32_t batches;
    struct lane *lane;
    struct api_order order; /* the lane's loop's */
};

/* A request's batches for one lane. It belongs to that loop until it returns. */
struct shipment {
    struct shipment *next;
    struct pipeline *pipeline;
    struct production *production;
    struct lane *lane;
    struct produce_batch *first, **last;
    uint32_t unfinished;
    struct net_mail mail;
    struct net_turn turn; /* in place of a mail to the same loop */
};

struct pipeline {
    struct net_loop *loop;
    struct lane *lanes;
    struct idmap partitions;
    struct list productions; /* in the order of the requests */
    struct refused_firsts refused;
};

struct refused_firsts *pipeline_refused(struct pipeline *pipeline)
{
    return &pipeline->refused;
}

struct pipeline *pipeline_of(struct kafka_connection *c)
{
    struct pipeline *pipeline = c->state[KAFKA_PART_PRODUCE];
    if (pipeline == NULL && (pipeline = calloc(1, sizeof(*pipeline))) != NULL) {
        pipeline->loop = c->kafka->broker->loop;
        list_init(&pipeline->productions);
        c->state[KAFKA_PART_PRODUCE] = pipeline;
    }
    return pipeline;
}

void pipeline_free(struct kafka_connection *c)
{
    struct pipeline *pipeline = c->state[KAFKA_PART_PRODUCE];
    if (pipeline == NULL) {
        return;
    }
    CHECK(list_empty(&pipeline->productions));
    for (struct lane *lane = pipeline->lanes, *next; lane != NULL; lane = next) {
        next = lane->next;
        free(lane->writer);
        free(lane);
    }
    idmap_clear(&pipeline->partitions);
    free(pipeline);
}

void pipeline_abandon(struct kafka_connection *c)
{
    const struct pipeline *pipeline = c->state[KAFKA_PART_PRODUCE];
    for (const struct lane *lane = pipeline->lanes; lane != NULL; lane = lane->next) {
        api_writer_abandon(lane->writer);
    }
}

/* ---- sorting: these return NULL when out of memory ---- */

static struct lane *lane_to(struct pipeline *pipeline, const struct route_exit *exit)
{
    for (struct lane *lane = pipeline->lanes; lane != NULL; lane = lane->next) {
        if (lane->exit == exit) {
            return lane;
        }
    }
    struct lane *lane = malloc(sizeof(*lane));
    struct api_writer *writer = lane == NULL ? NULL : api_writer_new(exit->api);
    if (writer == NULL) {
        free(lane);
        return NULL;
    }
    *lane = (struct lane){.next = pipeline->lanes, .exit = exit, .writer = writer};
    return pipeline->lanes = lane;
}

static struct shipment *shipment_for(struct pipeline *pipeline, struct production *p,
                                     struct lane *lane)
{
    for (struct shipment *s = p->shipments; s != NULL; s = s->next) {
        if (s->lane == lane) {
            return s;
        }
    }
    struct shipment *s = arena_take(&p->r->arena, sizeof(*s));
    if (s != NULL) {
        *s = (struct shipment){.next = p->shipments,
                               .pipeline = pipeline,
                               .production = p,
                               .lane = lane,
                               .last = &s->first};
        p->shipments = s;
        p->unreturned++;
    }
    return s;
}

enum status pipeline_add(struct pipeline *pipeline, struct production *p, struct produce_batch *b)
{
    const struct gateway_options *broker = p->r->kafka->broker;
    uint64_t shard = b->put.shard;
    struct partition *partition =
        (struct partition *)idmap_find(&pipeline->partitions, b->first_shard);
    struct lane *lane =
        partition != NULL
            ? partition->lane
            : lane_to(pipeline, broker->find_exit(broker->context, shard, broker->broker));
    struct shipment *s = lane == NULL ? NULL : shipment_for(pipeline, p, lane);
    if (s != NULL && partition == NULL && (partition = malloc(sizeof(*partition))) != NULL) {
        *partition =
            (struct partition){.node.key = b->first_shard, .is_mapped = true, .lane = lane};
        idmap_insert(&pipeline->partitions, &partition->node);
    }
    if (s == NULL || partition == NULL) {
        return STATUS_NO_MEMORY;
    }
    partition->batches++;
    b->partition = partition;
    b->shipment = s;
    b->put.order = &partition->order;
    *s->last = b;
    s->last = &b->next;
    s->unfinished++;
    return STATUS_OK;
}

/* ---- back on the connection's loop ---- */

static void leave_partition(struct pipeline *pipeline, const struct produce_batch *b)
{
    struct partition *partition = b->partition;
    partition->batches--;
    if (partition->is_mapped && (partition->batches == 0 || api_fails_later_batches(&b->put))) {
        idmap_remove(&pipeline->partitions, &partition->node);
        partition->is_mapped = false;
    }
    if (partition->batches == 0) {
        free(partition);
    }
}

/* The last request takes the pipeline with it, if the connection has closed. */
static void finish_in_order(struct pipeline *pipeline, struct kafka_request *held)
{
    kafka_hold(held);
    while (!list_empty(&pipeline->productions)) {
        struct production *p = CONTAINER_OF(pipeline->productions.next, struct production, node);
        if (p->unreturned > 0) {
            break;
        }
        list_remove(&p->node);
        for (const struct shipment *s = p->shipments; s != NULL; s = s->next) {
            for (struct produce_batch *b = s->first; b != NULL; b = b->next) {
                leave_partition(pipeline, b);
                p->on_batch_done(p, b);
            }
        }
        p->on_done(p);
    }
    kafka_release(held);
}

static void take_back(struct shipment *s)
{
    s->production->unreturned--;
    finish_in_order(s->pipeline, s->production->r);
}

static void on_return(struct net_mail *mail)
{
    take_back(CONTAINER_OF(mail, struct shipment, mail));
}

static void on_return_turn(struct net_turn *turn)
{
    take_back(CONTAINER_OF(turn, struct shipment, turn));
}

/* ---- on the lane's loop ---- */

/* Either way it leaves at the end of the turn, when the writer no longer uses it. */
static void finish_one(struct shipment *s)
{
    struct net_loop *here = s->lane->exit->loop;
    if (--s->unfinished > 0) {
        return;
    }
    if (here == s->pipeline->loop) {
        net_turn_init(&s->turn, on_return_turn);
        net_turn_schedule(here, &s->turn);
    } else {
        s->mail.run = on_return;
        net_post(here, s->pipeline->loop, &s->mail);
    }
}

static void on_put_done(struct api_batch *put)
{
    finish_one(CONTAINER_OF(put, struct produce_batch, put)->shipment);
}

static void on_arrival(struct net_mail *mail)
{
    struct shipment *s = CONTAINER_OF(mail, struct shipment, mail);
    s->unfinished++;
    for (struct produce_batch *b = s->first; b != NULL; b = b->next) {
        b->put.done = on_put_done;
        api_write(s->lane->writer, &b->put);
    }
    finish_one(s);
}

/* ---- sending ---- */

void pipeline_send(struct pipeline *pipeline, struct production *p)
{
    list_push(&pipeline->productions, &p->node);
    if (p->shipments == NULL) {
        finish_in_order(pipeline, p->r);
        return;
    }
    for (struct shipment *s = p->shipments; s != NULL; s = s->next) {
        s->mail.run = on_arrival;
        if (s->lane->exit->loop == pipeline->loop) {
            on_arrival(&s->mail);
        } else {
            net_post(pipeline->loop, s->lane->exit->loop, &s->mail);
        }
    }
}
