/* Threads that parse and filter the records of a query with an end, on their way from the client's thread
 * to the task's. A shard has one read under way, so its records keep their order. */
#include <stdlib.h>

#include "apps/analytics/live/internal.h"
#include "base/minmax.h"
#include "base/thread.h"
#include "lib/process/memory.h"

enum { SCANNERS_MAX = 8 };

struct scanners {
    pthread_mutex_t lock;
    pthread_cond_t work;
    struct list waiting; /* shards; these two under the lock */
    bool is_closing;
    size_t count;
    struct scanner_thread {
        struct scanners *all;
        struct scanner *scanner;
        pthread_t thread;
    } threads[SCANNERS_MAX];
};

static struct task_record record_to_scan(const void *context, size_t index)
{
    const struct shard *shard = context;
    return shard_record(shard, &shard->records->records[index]);
}

static void *run_scanner(void *context)
{
    struct scanner_thread *own = context;
    struct scanners *all = own->all;
    (void)pthread_mutex_lock(&all->lock);
    while (!all->is_closing) {
        if (list_empty(&all->waiting)) {
            (void)pthread_cond_wait(&all->work, &all->lock);
            continue;
        }
        struct shard *shard = CONTAINER_OF(list_pop(&all->waiting), struct shard, node);
        (void)pthread_mutex_unlock(&all->lock);
        shard->scanned =
            scanner_run(own->scanner, shard->input, shard->records->count, record_to_scan, shard);
        shard_arrive(shard);
        (void)pthread_mutex_lock(&all->lock);
    }
    (void)pthread_mutex_unlock(&all->lock);
    return NULL;
}

struct scanners *scanners_open(const struct plan *plan, const struct task *task)
{
    uint32_t count = process_cores("");
    struct scanners *all = count > 1 ? calloc(1, sizeof(*all)) : NULL;
    if (!all) {
        return NULL;
    }
    list_init(&all->waiting);
    (void)pthread_mutex_init(&all->lock, NULL);
    (void)pthread_cond_init(&all->work, NULL);
    for (; all->count < min_u64(count, SCANNERS_MAX); all->count++) {
        struct scanner_thread *own = &all->threads[all->count];
        *own = (struct scanner_thread){.all = all, .scanner = scanner_new(plan, task)};
        if (!own->scanner || thread_start(&own->thread, run_scanner, own) != 0) {
            scanner_free(own->scanner);
            break;
        }
    }
    return all;
}

bool scanners_take(struct scanners *all, struct shard *shard)
{
    if (!all || all->count == 0 || !shard->records || shard->records->count == 0 ||
        !scanner_reads(shard->live->options->plan, shard->input)) {
        return false;
    }
    (void)pthread_mutex_lock(&all->lock);
    list_push(&all->waiting, &shard->node);
    (void)pthread_cond_signal(&all->work);
    (void)pthread_mutex_unlock(&all->lock);
    return true;
}

void scanners_close(struct scanners *all)
{
    if (!all) {
        return;
    }
    (void)pthread_mutex_lock(&all->lock);
    all->is_closing = true;
    (void)pthread_cond_broadcast(&all->work);
    (void)pthread_mutex_unlock(&all->lock);
    for (size_t i = 0; i < all->count; i++) {
        (void)pthread_join(all->threads[i].thread, NULL);
        scanner_free(all->threads[i].scanner);
    }
    (void)pthread_cond_destroy(&all->work);
    (void)pthread_mutex_destroy(&all->lock);
    free(all);
}
