#include "broker/storage/log/worker.h"

#include <sys/eventfd.h>

static uint64_t task_key(const struct disk_worker *w, struct task *task)
{
    return w->is_keyed ? CONTAINER_OF(task, struct keyed_task, task)->key : 0;
}

static bool is_key_busy(const struct disk_worker *w, uint64_t key)
{
    for (uint32_t i = 0; i < w->thread_count; i++) {
        if (w->thread[i].is_busy && w->thread[i].key == key) {
            return true;
        }
    }
    return false;
}

/* The oldest task that may begin; NULL: none. */
static struct task *next_task(struct disk_worker *w)
{
    LIST_FOR_EACH (node, &w->waiting) {
        struct task *task = CONTAINER_OF(node, struct task, link);
        if (!is_key_busy(w, task_key(w, task))) {
            return task;
        }
    }
    return NULL;
}

static void *worker_main(void *arg);

static bool thread_start(struct disk_worker *w)
{
    struct disk_thread *thread = &w->thread[w->thread_count];
    *thread = (struct disk_thread){.worker = w};
    bool is_started = pthread_create(&thread->thread, NULL, worker_main, thread) == 0;
    w->thread_count += is_started ? 1 : 0;
    return is_started;
}

/* True: a task may begin, and an idle thread is to be woken for it. */
static bool find_thread(struct disk_worker *w)
{
    if (w->stop || (w->busy_count > 0 && !w->is_keyed) || next_task(w) == NULL) {
        return false;
    }
    if (w->busy_count < w->thread_count) {
        return true;
    }
    if (w->thread_count < DISK_WORKER_THREADS_MAX) {
        (void)thread_start(w); /* or the task waits for one of the others */
    }
    return false;
}

static void *worker_main(void *arg)
{
    struct disk_thread *self = arg;
    struct disk_worker *w = self->worker;
    (void)pthread_mutex_lock(&w->mutex);
    while (!w->stop) {
        struct task *task = next_task(w);
        if (task == NULL) {
            (void)pthread_cond_wait(&w->has_work, &w->mutex);
            continue;
        }
        list_remove(&task->link);
        self->key = task_key(w, task);
        self->is_busy = true;
        w->busy_count++;
        if (find_thread(w)) {
            (void)pthread_cond_signal(&w->has_work);
        }
        (void)pthread_mutex_unlock(&w->mutex);
        task->run(task);
        (void)pthread_mutex_lock(&w->mutex);
        self->is_busy = false;
        w->busy_count--;
        list_push(&w->finished, &task->link);
        (void)pthread_cond_broadcast(&w->has_finished);
        (void)pthread_mutex_unlock(&w->mutex); /* the home thread needs it as soon as it wakes */
        (void)eventfd_write(w->event_fd, 1);
        (void)pthread_mutex_lock(&w->mutex);
    }
    (void)pthread_mutex_unlock(&w->mutex);
    return NULL;
}

static void worker_destroy(struct disk_worker *w)
{
    (void)pthread_cond_destroy(&w->has_work);
    (void)pthread_cond_destroy(&w->has_finished);
    (void)pthread_mutex_destroy(&w->mutex);
}

static enum status worker_open(struct disk_worker *w, int event_fd, bool is_keyed)
{
    *w = (struct disk_worker){.event_fd = event_fd, .is_keyed = is_keyed};
    list_init(&w->waiting);
    list_init(&w->finished);
    (void)pthread_mutex_init(&w->mutex, NULL);
    (void)pthread_cond_init(&w->has_work, NULL);
    (void)pthread_cond_init(&w->has_finished, NULL);
    (void)pthread_mutex_lock(&w->mutex);
    w->running = thread_start(w);
    (void)pthread_mutex_unlock(&w->mutex);
    if (!w->running) {
        worker_destroy(w);
    }
    return w->running ? STATUS_OK : STATUS_NO_MEMORY;
}

enum status disk_worker_open(struct disk_worker *w, int event_fd)
{
    return worker_open(w, event_fd, false);
}

enum status disk_worker_open_keyed(struct disk_worker *w, int event_fd)
{
    return worker_open(w, event_fd, true);
}

void disk_worker_close(struct disk_worker *w)
{
    if (!w->running) {
        return;
    }
    (void)pthread_mutex_lock(&w->mutex);
    w->stop = true;
    (void)pthread_cond_broadcast(&w->has_work);
    (void)pthread_mutex_unlock(&w->mutex);
    for (uint32_t i = 0; i < w->thread_count; i++) {
        (void)pthread_join(w->thread[i].thread, NULL);
    }
    w->running = false;
    while (!list_empty(&w->waiting)) {
        list_push(&w->finished, list_pop(&w->waiting));
    }
    worker_destroy(w);
}

void disk_worker_submit(struct disk_worker *w, struct task *task)
{
    (void)pthread_mutex_lock(&w->mutex);
    list_push(&w->waiting, &task->link);
    bool wakes = find_thread(w);
    (void)pthread_mutex_unlock(&w->mutex);
    if (wakes) {
        (void)pthread_cond_signal(&w->has_work);
    }
}

void disk_worker_reap(struct disk_worker *w)
{
    struct list finished;
    list_init(&finished);
    if (w->running) {
        (void)pthread_mutex_lock(&w->mutex);
    }
    list_move(&finished, &w->finished);
    if (w->running) {
        (void)pthread_mutex_unlock(&w->mutex);
    }
    while (!list_empty(&finished)) {
        struct task *task = CONTAINER_OF(list_pop(&finished), struct task, link);
        task->done(task);
    }
}

void disk_worker_wait(struct disk_worker *w)
{
    (void)pthread_mutex_lock(&w->mutex);
    while (list_empty(&w->finished) && (w->busy_count > 0 || !list_empty(&w->waiting))) {
        (void)pthread_cond_wait(&w->has_finished, &w->mutex);
    }
    (void)pthread_mutex_unlock(&w->mutex);
}
