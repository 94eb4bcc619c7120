/* Threads with a queue: tasks run on them and come back to the home thread. */
#pragma once

#include <pthread.h>
#include <stdbool.h>

#include "broker/storage/log/log.h"

enum { DISK_WORKER_THREADS_MAX = 4 };

/* Those with the same key run one after another, in the order in which they were submitted. */
struct keyed_task {
    struct task task;
    uint64_t key;
};

struct disk_thread {
    pthread_t thread;
    struct disk_worker *worker;
    bool is_busy; /* with a task of `key` */
    uint64_t key;
};

struct disk_worker {
    bool running, is_keyed;
    int event_fd;
    pthread_mutex_t mutex; /* guards what follows */
    pthread_cond_t has_work, has_finished;
    struct list waiting, finished;
    struct disk_thread thread[DISK_WORKER_THREADS_MAX];
    uint32_t thread_count, busy_count;
    bool stop;
};

/* One thread, which runs the tasks in order. `event_fd` is written to whenever a task has finished.
 * NO_MEMORY. */
NODISCARD enum status disk_worker_open(struct disk_worker *w, int event_fd);
/* The same for tasks that are all part of a struct keyed_task. A further thread starts whenever a task
 * would have to wait for those of other keys. */
NODISCARD enum status disk_worker_open_keyed(struct disk_worker *w, int event_fd);

/* Ends the threads; tasks that have not begun are finished without being run. A zeroed worker is
 * fine. Reap afterwards. */
void disk_worker_close(struct disk_worker *w);

void disk_worker_submit(struct disk_worker *w, struct task *task);

/* Calls done() of every finished task. */
void disk_worker_reap(struct disk_worker *w);

/* Blocks until a task has finished or none is left. */
void disk_worker_wait(struct disk_worker *w);
