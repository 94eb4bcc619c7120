/* The table of queues that have long polls or closed parts. Other queues cost the front nothing. */
#include <stdlib.h>

#include "base/check.h"
#include "broker/queue/router/internal.h"

enum { IDLE_MS = 60 * 1000, SWEEP_MS = 1000 };

static bool is_busy(const struct active_part *part)
{
    return part->wait != NULL || part->pacer.receiving > 0;
}

static struct active_part *find_part(const struct active_queue *queue, uint64_t id)
{
    LIST_FOR_EACH (node, &queue->parts) {
        struct active_part *part = CONTAINER_OF(node, struct active_part, node);
        if (part->address.id == id) {
            return part;
        }
    }
    return NULL;
}

/* Frees the parts without a call in flight: all, or those that the row no longer has. */
static void free_parts(struct active_queue *queue, bool all)
{
    LIST_FOR_EACH_SAFE (node, &queue->parts) {
        struct active_part *part = CONTAINER_OF(node, struct active_part, node);
        if ((all || !part->is_listed) && !is_busy(part)) {
            list_remove(node);
            free(part);
        }
    }
}

void active_free(struct active_queue *queue)
{
    free_parts(queue, true);
    CHECK(list_empty(&queue->parts));
    CHECK(queue->polls == 0);
    idmap_remove(&queue->front->by_id, &queue->by_id);
    list_remove(&queue->node);
    free(queue);
}

void active_stop(struct active_queue *queue)
{
    net_turn_cancel(&queue->turn);
    net_timer_stop(queue->front->loop, &queue->pause);
}

static bool is_idle(const struct active_queue *queue, uint64_t now_ms)
{
    bool idle = queue->polls == 0 && now_ms >= queue->used_ms + IDLE_MS;
    LIST_FOR_EACH (node, &queue->parts) {
        idle = idle && !is_busy(CONTAINER_OF(node, struct active_part, node));
    }
    return idle;
}

static void sweep_later(struct front *front);

static void on_sweep_timer(struct net_timer *timer)
{
    struct front *front = CONTAINER_OF(timer, struct front, sweep);
    LIST_FOR_EACH_SAFE (node, &front->active) {
        struct active_queue *queue = CONTAINER_OF(node, struct active_queue, node);
        if (is_idle(queue, net_now_ms(front->loop))) {
            active_stop(queue);
            active_free(queue);
        } else {
            free_parts(queue, false);
        }
    }
    poll_each_wait(front, routed_call_check); /* this broker may be cut off */
    sweep_later(front);
}

static void sweep_later(struct front *front)
{
    if (!front->closing && !list_empty(&front->active) && !net_timer_is_set(&front->sweep)) {
        status_ignore(net_timer_start(front->loop, &front->sweep,
                                      net_now_ms(front->loop) + SWEEP_MS, on_sweep_timer),
                      "the next new queue tries again");
    }
}

struct active_queue *active_find(const struct front *front, uint64_t id, bool dead)
{
    IDMAP_FOR_KEY (node, &front->by_id, id) {
        struct active_queue *queue = CONTAINER_OF(node, struct active_queue, by_id);
        if (queue->dead == dead) {
            return queue;
        }
    }
    return NULL;
}

static struct active_queue *add_queue(struct front *front, uint64_t id, bool dead)
{
    struct active_queue *queue = malloc(sizeof(*queue));
    if (queue != NULL) {
        *queue = (struct active_queue){
            .by_id.key = id, .front = front, .id = id, .dead = dead, .row_version = UINT64_MAX};
        idmap_insert(&front->by_id, &queue->by_id);
        list_init(&queue->parts);
        list_init(&queue->waiters);
        net_turn_init(&queue->turn, poll_on_turn);
        list_push(&front->active, &queue->node);
        sweep_later(front);
    }
    return queue;
}

NODISCARD static bool list_part(struct active_queue *queue, struct part_address address)
{
    struct active_part *part = find_part(queue, address.id);
    if (part == NULL) {
        part = malloc(sizeof(*part));
        if (part == NULL) {
            return false;
        }
        *part = (struct active_part){.queue = queue, .pacer = PACER_INIT};
        list_push(&queue->parts, &part->node);
    }
    part->address = address;
    part->is_listed = true;
    return true;
}

struct active_queue *active_get(struct front *front, const Weir__QueueRow *row, bool dead)
{
    struct active_queue *queue = active_find(front, row->id, dead);
    queue = queue != NULL ? queue : add_queue(front, row->id, dead);
    if (queue == NULL) {
        return NULL;
    }
    queue->used_ms = net_now_ms(front->loop);
    if (queue->row_version == row->version) {
        return queue;
    }
    LIST_FOR_EACH (node, &queue->parts) {
        CONTAINER_OF(node, struct active_part, node)->is_listed = false;
    }
    for (size_t i = 0; i < row->n_layouts; i++) {
        for (size_t k = 0; k < row->layouts[i]->n_parts; k++) {
            if (!list_part(queue, part_of_layout(row->layouts[i], k))) {
                return NULL;
            }
        }
    }
    queue->row_version = row->version;
    return queue;
}

struct active_part *active_closed_part(struct front *front, const Weir__QueueRow *row,
                                       struct part_address part)
{
    if (part.layout == row->layouts[row->n_layouts - 1]->number) {
        return NULL;
    }
    const struct active_queue *queue = active_get(front, row, false);
    return queue == NULL ? NULL : find_part(queue, part.id);
}
