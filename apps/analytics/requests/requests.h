/* A thread of the worker that compiles SQL and discovers schemas for the brokers, which serve AWS's
 * API: lib/analytics/worker_request.h. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>
#include <weir/weir.h>

struct requests {
    struct weir_client *client;
    pthread_t thread;
    atomic_bool stop;
};

/* The client is borrowed until requests_stop(). False: the thread cannot be started. */
bool requests_start(struct requests *requests, struct weir_client *client);
void requests_stop(struct requests *requests); /* waits for its end */
