#include "apps/status/aws_ports.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "apps/status/prom.h"
#include "apps/status/rules.h"
#include "base/cleanup.h"
#include "base/clock.h"

enum { AWS_SCHEMES = 2, HOST_ADDRESSES_MAX = 4 };

/* Connections to one port, at each address of its host. */
struct port_attempt {
    const struct weir_process_ask *broker;
    unsigned port;
    bool is_https, is_open;
    int error; /* errno of the last failure; 0: nothing could be tried */
    size_t pending;
    struct pollfd sockets[HOST_ADDRESSES_MAX];
};

static void attempt_begin(struct port_attempt *attempt)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *all = NULL;
    char service[16];
    (void)snprintf(service, sizeof(service), "%u", attempt->port);
    if (getaddrinfo(attempt->broker->host, service, &hints, &all) != 0) {
        return;
    }
    for (const struct addrinfo *at = all; at != NULL && attempt->pending < HOST_ADDRESSES_MAX;
         at = at->ai_next) {
        int fd = socket(at->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        if (fd < 0) {
            continue;
        }
        if (connect(fd, at->ai_addr, at->ai_addrlen) == 0 || errno == EINPROGRESS) {
            attempt->sockets[attempt->pending++] = (struct pollfd){.fd = fd, .events = POLLOUT};
        } else {
            attempt->error = errno;
            (void)close(fd);
        }
    }
    freeaddrinfo(all);
}

/* Waits until one connection is open, all have failed, or the time is over. Closes them. */
static void attempt_finish(struct port_attempt *attempt, uint64_t until_ms)
{
    while (attempt->pending > 0) {
        uint64_t now_ms = clock_steady_ms();
        int wait_ms = attempt->is_open || now_ms >= until_ms ? 0 : (int)(until_ms - now_ms);
        (void)poll(attempt->sockets, attempt->pending,
                   wait_ms); /* after an error none has events */
        for (size_t i = attempt->pending; i-- > 0;) {
            struct pollfd *one = &attempt->sockets[i];
            socklen_t size = sizeof(attempt->error);
            if (one->revents == 0 && wait_ms > 0) {
                continue;
            }
            attempt->error = ETIMEDOUT;
            if (one->revents != 0) {
                (void)getsockopt(one->fd, SOL_SOCKET, SO_ERROR, &attempt->error, &size);
            }
            attempt->is_open |= attempt->error == 0;
            (void)close(one->fd);
            *one = attempt->sockets[--attempt->pending];
        }
    }
}

/* `out` has room for AWS_SCHEMES of each process. Returns their number. */
static size_t attempts_begin(const struct processes *processes, struct port_attempt *out)
{
    size_t count = 0;
    for (size_t i = 0; i < processes->count; i++) {
        const struct weir_process_answer *answer = &processes->answers[i];
        const char *at = answer->error.status == WEIR_OK ? answer->text : "";
        char scheme[PROM_LABEL_BYTES];
        double port = 0;
        for (size_t n = 0;
             n < AWS_SCHEMES && prom_next(&at, "weir_aws_port", "scheme", scheme, &port); n++) {
            if (port >= 1 && port <= UINT16_MAX) {
                out[count] = (struct port_attempt){.broker = &processes->asks[i],
                                                   .port = (unsigned)port,
                                                   .is_https = strcmp(scheme, "https") == 0};
                attempt_begin(&out[count++]);
            }
        }
    }
    return count;
}

bool aws_ports_check(struct judge *judge, const struct processes *processes, uint32_t timeout_ms)
{
    AUTO(free_pointer)
    struct port_attempt *all = calloc(processes->count * AWS_SCHEMES + 1, sizeof(*all));
    if (all == NULL) {
        return false;
    }
    size_t count = attempts_begin(processes, all);
    uint64_t until_ms = clock_steady_ms() + timeout_ms;
    bool is_one_open[AWS_SCHEMES] = {false}, are_checked = true;
    for (size_t i = 0; i < count; i++) {
        attempt_finish(&all[i], until_ms);
        is_one_open[all[i].is_https] |= all[i].is_open;
    }
    for (const struct port_attempt *one = all; one < all + count; one++) {
        if (one->is_open) {
            continue;
        }
        if (one->error == 0 || !is_one_open[one->is_https]) {
            are_checked = false;
            continue;
        }
        judge_add(judge, ABOUT(CODE(aws_port_unreachable), "broker", one->broker->name), PROBLEM,
                  "open that port in its firewall; until then, send AWS clients to other brokers",
                  "the AWS APIs of %s cannot be reached from here at %s:%u: %s", one->broker->name,
                  one->broker->host, one->port, strerror(one->error));
    }
    return are_checked;
}
