/* Private to this folder: push.c is the loop's side, endpoint.c decides whose turn it is, attempt.c
 * is one request in libcurl, and sign.c signs. */
#pragma once

#include <curl/curl.h>

#include "apps/topics/push/push.h"
#include "apps/topics/push/window.h"
#include "base/heap.h"
#include "base/idmap.h"
#include "lib/function/function.h"

enum { HEALTH_COUNT = PUSH_FAILING + 1, SIGNING_THREADS_MAX = 16 };

/* Requests under way, by the health that their endpoints had when they began. */
struct push_pool {
    uint32_t active[HEALTH_COUNT];
    uint32_t max;
};

struct push_owner {
    struct idmap_node node;
    struct list turn; /* on push.turns, at least while it has lanes */
    struct list lanes[HEALTH_COUNT];
    unsigned next_lane;
    uint32_t endpoints;
    struct push_pool pool;
    struct list readers; /* attempts whose response exceeds the budget; only the first reads */
};

struct push_host {
    struct push_owner *owner;
    char *name, *port;
    uint32_t endpoints;
    struct push_pool pool;
    struct push_lane {
        struct list node;      /* on owner.lanes while it has endpoints and the host has room */
        struct list endpoints; /* of one health, that could start a request */
    } lanes[HEALTH_COUNT];
};

struct push_endpoint {
    struct push *push;
    struct push_owner *owner;
    struct push_host *host;
    struct list node;       /* in a lane of its host */
    struct heap_item timer; /* in push.throttled, also while its window is full */
    struct list waiting, active;
    uint32_t active_count;
    struct push_window window;
    uint64_t next_us; /* of the throttle */
    struct push_endpoint_options options;
    size_t text_bytes;
    char *texts; /* of the options */
};

struct push_attempt {
    CURL *curl;
    struct invocation invocation; /* only its headers, unless it is of a function */
    struct list young;            /* on push.young while it holds a place of its host */
    struct list reading;          /* on owner.readers */
    struct window_ticket ticket;
    struct push_request *request;
    enum push_health health;
    size_t response_bytes;
    bool is_proxied;
    bool was_denied, was_allowed; /* an address of its host, by the guard */
};

struct push_signer {
    uv_thread_t threads[SIGNING_THREADS_MAX];
    uint32_t thread_count, thread_max;
    uv_async_t async;
    uv_cond_t has_work;
    uv_mutex_t lock; /* of the rest */
    struct list waiting, finished;
    bool stops;
};

struct push {
    uv_loop_t *loop;
    uv_thread_t home;
    struct guard guard;
    char *ca_file;
    struct push_stats stats;

    CURLM *multi;
    int epoll_fd; /* has libcurl's sockets, and is itself watched by the loop */
    uv_poll_t poll;
    uv_timer_t timer;
    uv_idle_t soon;

    uint32_t connections;
    uint64_t response_bytes_max;
    void *hosts; /* of tsearch() */
    uint32_t endpoints;
    struct idmap owners;
    struct list turns;
    struct heap throttled;
    struct list young; /* attempts, the oldest first */

    struct push_signer signer;
    uint32_t open_handles;
};

static inline bool push_is_function(const struct push_endpoint *endpoint)
{
    return endpoint->options.function_arn[0] != '\0';
}

void push_check_home(const struct push *push);
/* The next turn of the loop starts what can be started. */
void push_wake(struct push *push);

/* Returns whether more could start at once. */
bool push_start_requests(struct push *push);
/* When that is next worth a call, or UINT64_MAX. */
uint64_t push_due_ms(const struct push *push);
void push_finish_request(struct push_request *request, const struct push_result *result);

/* NULL: no memory, or a line break in a header. */
struct push_attempt *push_attempt_start(struct push_request *request);
/* libcurl has ended it. */
void push_attempt_conclude(struct push_attempt *attempt, CURLcode code);
void push_attempt_end(struct push *push, struct push_attempt *attempt);

void push_signer_init(struct push *push);
/* Joins its threads. The caller closes its handle. */
void push_signer_stop(struct push_signer *signer);
