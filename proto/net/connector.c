#include "proto/net/connector.h"

#include <errno.h>

#include "base/cleanup.h"
#include "base/descriptors.h"
#include "base/hash.h"
#include "proto/net/lookup.h"
#include "proto/net/loop.h"

enum { STAGGER_MS = 250, ADDRESSES_MAX = 32 }; /* all are tried within a session's 10 s */

struct attempt {
    uv_poll_t poll;
    struct list node;
    struct net_loop *loop;
    struct connector *connector;
    int fd;
    uint8_t index;
};

struct connector {
    struct net_loop *loop;
    connector_fn *done;
    void *context;
    struct lookup *lookup; /* or NULL */
    struct addrinfo *found;
    const struct addrinfo *addresses[ADDRESSES_MAX];
    uint8_t slot, first, count, started;
    struct list attempts;
    struct net_timer timer; /* always set, so that moving it needs no memory */
    int error;              /* an errno */
};

static void on_attempt_closed(uv_handle_t *handle)
{
    struct attempt *attempt = CONTAINER_OF(handle, struct attempt, poll);
    net_loop_release(attempt->loop);
    free(attempt);
}

/* Returns its socket. */
static int end_attempt(struct attempt *attempt)
{
    list_remove(&attempt->node);
    uv_close((uv_handle_t *)&attempt->poll, on_attempt_closed);
    return attempt->fd;
}

void connector_cancel(struct connector *connector)
{
    if (connector == NULL) {
        return;
    }
    if (connector->lookup != NULL) {
        lookup_cancel(connector->lookup);
    }
    LIST_FOR_EACH_SAFE (node, &connector->attempts) {
        (void)close(end_attempt(CONTAINER_OF(node, struct attempt, node)));
    }
    net_timer_stop(connector->loop, &connector->timer);
    uv_freeaddrinfo(connector->found);
    free(connector);
}

static void finish(struct connector *connector, struct connector_result result)
{
    connector_fn *done = connector->done;
    void *context = connector->context;
    connector_cancel(connector);
    done(context, &result);
}

/* A refusal says more than that another address has no route. */
static void note_error(struct connector *connector, int error)
{
    connector->error = connector->error == ECONNREFUSED ? ECONNREFUSED : error;
}

static void try_next(struct connector *connector);

static void on_writable(uv_poll_t *poll, int status, int events)
{
    (void)events;
    struct attempt *attempt = CONTAINER_OF(poll, struct attempt, poll);
    struct connector *connector = attempt->connector;
    int fd = end_attempt(attempt), error = 0;
    socklen_t size = sizeof(error);
    (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size);
    if (error == 0 && status == 0) {
        finish(connector,
               (struct connector_result){.fd = fd, .choice = {connector->slot, attempt->index}});
        return;
    }
    (void)close(fd);
    note_error(connector, error != 0 ? error : -status);
    try_next(connector);
}

/* Returns an errno. */
static int start_attempt(struct connector *connector, uint8_t index)
{
    const struct addrinfo *address = connector->addresses[index];
    const struct net_dial_filter *filter = &connector->loop->dial_filter;
    if (filter->allows != NULL && !filter->allows(address->ai_addr, filter->context)) {
        return EACCES;
    }
    descriptors_keep_standard(); /* a program may close them at any time */
    AUTO(close_fd)
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 ||
        (connect(fd, address->ai_addr, address->ai_addrlen) != 0 && errno != EINPROGRESS)) {
        return errno;
    }
    struct attempt *attempt = calloc(1, sizeof(*attempt));
    int error = attempt == NULL ? ENOMEM : -uv_poll_init(connector->loop->uv, &attempt->poll, fd);
    if (error != 0) {
        free(attempt);
        return error;
    }
    attempt->loop = connector->loop;
    attempt->connector = connector;
    attempt->fd = take_fd(&fd);
    attempt->index = index;
    net_loop_hold(connector->loop);
    list_push(&connector->attempts, &attempt->node);
    CHECK(uv_poll_start(&attempt->poll, UV_WRITABLE, on_writable) == 0);
    return 0;
}

static void on_timer(struct net_timer *timer)
{
    struct connector *connector = CONTAINER_OF(timer, struct connector, timer);
    if (connector->started < connector->count) {
        try_next(connector);
        return;
    }
    bool is_refused = connector->error == ECONNREFUSED;
    finish(connector, (struct connector_result){.fd = -1,
                                                .failure = is_refused ? NET_FAILURE_REFUSED
                                                                      : NET_FAILURE_OTHER,
                                                .what = "cannot connect",
                                                .why = uv_strerror(-connector->error)});
}

/* Starts one more attempt. The timer then starts another, or reports that all have failed. */
static void try_next(struct connector *connector)
{
    while (connector->started < connector->count) {
        int index = (connector->first + connector->started++) % connector->count;
        int error = start_attempt(connector, (uint8_t)index);
        if (error == 0) {
            break;
        }
        note_error(connector, error);
    }
    uint64_t now_ms = net_now_ms(connector->loop);
    uint64_t at_ms = connector->started < connector->count ? now_ms + STAGGER_MS
                     : list_empty(&connector->attempts)    ? now_ms
                                                           : UINT64_MAX;
    CHECK(net_timer_start(connector->loop, &connector->timer, at_ms, on_timer) == STATUS_OK);
}

static void try_addresses(struct connector *connector, struct addrinfo *found)
{
    connector->found = found;
    connector->first = connector->loop->first_address[connector->slot];
    for (; found != NULL && connector->count < ADDRESSES_MAX; found = found->ai_next) {
        connector->addresses[connector->count++] = found;
    }
    try_next(connector);
}

static void on_resolved(void *context, struct addrinfo *found, const char *why)
{
    struct connector *connector = context;
    connector->lookup = NULL;
    if (found != NULL) {
        try_addresses(connector, found);
    } else {
        finish(connector, (struct connector_result){
                              .fd = -1, .what = "the name cannot be resolved", .why = why});
    }
}

struct connector *connector_start(struct net_loop *loop, const char *host, uint16_t port,
                                  connector_fn *done, void *context)
{
    struct connector *connector = malloc(sizeof(*connector));
    if (connector == NULL) {
        return NULL;
    }
    *connector = (struct connector){.loop = loop,
                                    .done = done,
                                    .context = context,
                                    .slot = (uint8_t)(hash_name(bytes_of_string(host)) + port)};
    list_init(&connector->attempts);
    if (net_timer_start(loop, &connector->timer, UINT64_MAX, on_timer) != STATUS_OK) {
        free(connector);
        return NULL;
    }
    struct addrinfo *numeric = lookup_numeric(host, port);
    if (numeric != NULL) {
        try_addresses(connector, numeric);
        return connector;
    }
    connector->lookup = lookup_start(loop, host, port, on_resolved, connector);
    if (connector->lookup == NULL) {
        connector_cancel(connector);
        return NULL;
    }
    return connector;
}

void connector_avoid(struct net_loop *loop, struct connector_choice choice)
{
    loop->first_address[choice.slot] = (uint8_t)(choice.index + 1);
}

void net_loop_filter_dials(struct net_loop *loop, struct net_dial_filter filter)
{
    loop->dial_filter = filter;
}
