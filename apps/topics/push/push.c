/* libcurl's multi interface on a libuv loop. */
#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "apps/topics/push/internal.h"
#include "base/minmax.h"

enum { EVENTS_MAX = 256 };

void push_check_home(const struct push *push)
{
    const uv_thread_t self = uv_thread_self();
    CHECK(uv_thread_equal(&self, &push->home));
}

/* A socket that cannot be watched runs into its request's timeout; an error would end them all. */
static int on_curl_socket(CURL *curl, curl_socket_t fd, int what, void *context, void *assigned)
{
    (void)curl;
    (void)assigned;
    const struct push *push = context;
    struct epoll_event event = {.data.fd = fd,
                                .events = ((what & CURL_POLL_IN) != 0 ? EPOLLIN : 0U) |
                                          ((what & CURL_POLL_OUT) != 0 ? EPOLLOUT : 0U)};
    if (what == CURL_POLL_REMOVE) {
        (void)epoll_ctl(push->epoll_fd, EPOLL_CTL_DEL, fd, NULL);
    } else if (epoll_ctl(push->epoll_fd, EPOLL_CTL_ADD, fd, &event) != 0 && errno == EEXIST) {
        (void)epoll_ctl(push->epoll_fd, EPOLL_CTL_MOD, fd, &event);
    }
    return 0;
}

static uint64_t curl_due_ms(const struct push *push)
{
    long ms = -1;
    (void)curl_multi_timeout(push->multi, &ms);
    return ms < 0 ? UINT64_MAX : uv_now(push->loop) + (uint64_t)ms;
}

static void conclude_attempts(struct push *push)
{
    int left;
    for (const CURLMsg *done; (done = curl_multi_info_read(push->multi, &left)) != NULL;) {
        void *attempt = NULL;
        (void)curl_easy_getinfo(done->easy_handle, CURLINFO_PRIVATE, &attempt);
        push_attempt_conclude(attempt, done->data.result);
    }
}

static void on_timer(uv_timer_t *timer)
{
    push_wake(timer->data);
}

static void on_soon(uv_idle_t *soon)
{
    struct push *push = soon->data;
    (void)uv_idle_stop(soon);
    bool has_more = push_start_requests(push);
    uint64_t now_ms = uv_now(push->loop);
    if (curl_due_ms(push) <= now_ms) {
        int running;
        (void)curl_multi_socket_action(push->multi, CURL_SOCKET_TIMEOUT, 0, &running);
        conclude_attempts(push);
    }
    uint64_t due_ms = min_u64(curl_due_ms(push), push_due_ms(push));
    if (has_more || due_ms <= now_ms) {
        push_wake(push);
    } else if (due_ms != UINT64_MAX) {
        (void)uv_timer_start(&push->timer, on_timer, due_ms - now_ms, 0);
    }
}

void push_wake(struct push *push)
{
    (void)uv_idle_start(&push->soon, on_soon);
}

static void on_sockets_ready(uv_poll_t *poll, int status, int ready)
{
    (void)status;
    (void)ready;
    struct push *push = poll->data;
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(push->epoll_fd, events, EVENTS_MAX, 0), running;
    for (int i = 0; i < count; i++) {
        int mask =
            ((events[i].events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0 ? CURL_CSELECT_IN : 0) |
            ((events[i].events & EPOLLOUT) != 0 ? CURL_CSELECT_OUT : 0);
        (void)curl_multi_socket_action(push->multi, events[i].data.fd, mask, &running);
        conclude_attempts(push);
    }
    push_wake(push);
}

static void destroy(struct push *push)
{
    (void)curl_multi_cleanup(push->multi);
    if (push->epoll_fd >= 0) {
        (void)close(push->epoll_fd);
    }
    free(push->throttled.items);
    free(push->ca_file);
    free(push);
}

enum status push_open(const struct push_options *options, struct push **out)
{
    CHECK(options->connections > 0);
    struct push *push = malloc(sizeof(*push));
    if (push == NULL) {
        return STATUS_NO_MEMORY;
    }
    *push = (struct push){.loop = options->loop,
                          .home = uv_thread_self(),
                          .guard = *options->guard,
                          .ca_file = strdup(options->ca_file != NULL ? options->ca_file : ""),
                          .multi = curl_multi_init(),
                          .epoll_fd = epoll_create1(EPOLL_CLOEXEC),
                          .connections = options->connections,
                          .response_bytes_max = options->response_bytes,
                          .open_handles = 4};
    list_init(&push->turns);
    list_init(&push->young);
    bool has_memory = push->ca_file != NULL && push->multi != NULL;
    if (!has_memory || push->epoll_fd < 0 ||
        uv_poll_init(push->loop, &push->poll, push->epoll_fd) != 0) {
        destroy(push);
        return has_memory ? STATUS_IO : STATUS_NO_MEMORY;
    }
    push_signer_init(push);
    (void)uv_timer_init(push->loop, &push->timer);
    (void)uv_idle_init(push->loop, &push->soon);
    push->poll.data = push->timer.data = push->soon.data = push;
    (void)uv_poll_start(&push->poll, UV_READABLE, on_sockets_ready);
    (void)curl_multi_setopt(push->multi, CURLMOPT_SOCKETFUNCTION, on_curl_socket);
    (void)curl_multi_setopt(push->multi, CURLMOPT_SOCKETDATA, push);
    (void)curl_multi_setopt(push->multi, CURLMOPT_MAXCONNECTS, (long)options->connections);
    (void)curl_multi_setopt(push->multi, CURLMOPT_MAX_TOTAL_CONNECTIONS,
                            (long)options->connections);
    *out = push;
    return STATUS_OK;
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct push *push = handle->data;
    if (--push->open_handles == 0) {
        destroy(push);
    }
}

void push_close(struct push *push)
{
    if (push == NULL) {
        return;
    }
    push_check_home(push);
    CHECK(push->endpoints == 0);
    CHECK(push->stats.signing == 0);
    push_signer_stop(&push->signer);
    uv_close((uv_handle_t *)&push->signer.async, on_handle_closed);
    uv_close((uv_handle_t *)&push->poll, on_handle_closed);
    uv_close((uv_handle_t *)&push->timer, on_handle_closed);
    uv_close((uv_handle_t *)&push->soon, on_handle_closed);
}

struct push_stats push_stats(const struct push *push)
{
    push_check_home(push);
    return push->stats;
}
