#include "proto/net/lookup.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/lock.h"
#include "base/thread.h"
#include "proto/net/loop.h"

struct lookup {
    uv_async_t finished;
    struct net_loop *loop;
    lookup_fn *done;
    void *context;
    char host[HOST_BYTES];
    uint16_t port;
    atomic_uint owners; /* the loop and the thread */

    struct lock lock;
    bool is_cancelled;
    struct addrinfo *found;
    const char *why;
};

static int resolve(const char *host, uint16_t port, int flags, struct addrinfo **out)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | flags};
    char service[8];
    (void)snprintf(service, sizeof(service), "%u", (unsigned)port);
    return getaddrinfo(host, service, &hints, out);
}

struct addrinfo *lookup_numeric(const char *host, uint16_t port)
{
    struct addrinfo *found = NULL;
    return resolve(host, port, AI_NUMERICHOST, &found) == 0 ? found : NULL;
}

static void release(struct lookup *lookup)
{
    if (atomic_fetch_sub(&lookup->owners, 1) == 1) {
        uv_freeaddrinfo(lookup->found);
        free(lookup);
    }
}

static void *run(void *data)
{
    struct lookup *lookup = data;
    struct addrinfo *found = NULL;
    int code = resolve(lookup->host, lookup->port, 0, &found);
    const char *why = code == EAI_SYSTEM ? uv_strerror(-errno) : gai_strerror(code);
    lock_acquire(&lookup->lock);
    lookup->found = code == 0 ? found : NULL;
    lookup->why = why;
    if (!lookup->is_cancelled) {
        CHECK(uv_async_send(&lookup->finished) == 0);
    }
    lock_release(&lookup->lock);
    release(lookup);
    return NULL;
}

static void on_closed(uv_handle_t *handle)
{
    struct lookup *lookup = CONTAINER_OF(handle, struct lookup, finished);
    net_loop_release(lookup->loop);
    release(lookup);
}

void lookup_cancel(struct lookup *lookup)
{
    lock_acquire(&lookup->lock);
    lookup->is_cancelled = true;
    lock_release(&lookup->lock);
    uv_close((uv_handle_t *)&lookup->finished, on_closed);
}

static void on_finished(uv_async_t *async)
{
    struct lookup *lookup = CONTAINER_OF(async, struct lookup, finished);
    lookup_cancel(lookup); /* it is freed in a later callback */
    struct addrinfo *found = lookup->found;
    lookup->found = NULL;
    lookup->done(lookup->context, found, lookup->why);
}

struct lookup *lookup_start(struct net_loop *loop, const char *host, uint16_t port, lookup_fn *done,
                            void *context)
{
    struct lookup *lookup = malloc(sizeof(*lookup));
    if (lookup == NULL) {
        return NULL;
    }
    *lookup =
        (struct lookup){.loop = loop, .done = done, .context = context, .port = port, .owners = 2};
    (void)snprintf(lookup->host, sizeof(lookup->host), "%s", host);
    lock_init(&lookup->lock);
    CHECK(uv_async_init(loop->uv, &lookup->finished, on_finished) ==
          0); /* only the first can fail */
    net_loop_hold(loop);
    pthread_t thread;
    if (thread_start(&thread, run, lookup) != 0) {
        lookup->owners = 1;
        lookup_cancel(lookup);
        return NULL;
    }
    (void)pthread_detach(thread);
    return lookup;
}
