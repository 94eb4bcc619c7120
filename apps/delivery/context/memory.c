/* How deliveries share a worker's memory: each may hold twice of what is still free. One alone gets
 * two thirds, ten get a tenth each, and those whose targets are dead leave room for the others. */
#include <malloc.h>

#include "apps/delivery/context/worker.h"
#include "lib/process/memory.h"

enum {
    TIMES_FREE = 2,
    SPARE_PART = 8, /* is left for what is read ahead, and for requests under way */
    MAPPED_FROM = 2 * 1024 * 1024,
    KEPT_FREE = 16 * 1024 * 1024,
    LEAST_BYTES = 64 * 1024, /* also when nothing is free: no delivery stops another one */
};

void memory_begin(void)
{
    /* Windows are filled by many threads in turn. With a heap for each of them, every heap would
     * keep the most that it has ever held. */
    (void)mallopt(M_ARENA_MAX, 1);
    /* Large windows grow without being copied, and what is read reuses its pages. */
    process_keep_memory(MAPPED_FROM, KEPT_FREE);
}

void memory_take(struct delivery *delivery, uint64_t bytes)
{
    atomic_fetch_add(&delivery->gathered, bytes);
    atomic_fetch_add(&delivery->worker->gathered, bytes);
}

void memory_return(struct delivery *delivery, uint64_t bytes)
{
    uint64_t held = atomic_fetch_sub(&delivery->gathered, bytes);
    CHECK(held >= bytes);
    atomic_fetch_sub(&delivery->worker->gathered, bytes);
}

bool memory_is_short(struct delivery *delivery)
{
    struct worker *worker = delivery->worker;
    uint64_t held = atomic_load(&delivery->gathered), all = atomic_load(&worker->gathered);
    return held >= LEAST_BYTES &&
           all + held / TIMES_FREE >= worker->memory - worker->memory / SPARE_PART;
}

void memory_make_room(struct delivery *delivery)
{
    struct lane *largest = NULL;
    uint64_t most = 0, open = 0;
    if (!memory_is_short(delivery)) {
        return;
    }
    (void)pthread_mutex_lock(&delivery->lock);
    LIST_FOR_EACH (node, &delivery->lanes) {
        struct lane *lane = CONTAINER_OF(node, struct lane, node);
        uint64_t bytes = lane_gathered(lane);
        open += bytes;
        if (bytes > most) {
            most = bytes;
            largest = lane;
        }
    }
    /* Else most of it is on its way already, and another cut would only make a small object. */
    if (largest != NULL && 2 * open > atomic_load(&delivery->gathered)) {
        lane_input(largest, &(struct window_input){.type = WINDOW_CUT});
        atomic_fetch_add(&delivery->worker->early_cuts, 1);
    }
    (void)pthread_mutex_unlock(&delivery->lock);
}
