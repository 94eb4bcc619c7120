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

enum { AWS_SCHEMES = 2, KAFKA_LISTENERS = 2, HOST_ADDRESSES_MAX = 4 };

/* Connections to one port, at each address of its host. */
struct port_attempt {
    const struct weir_process_ask *broker;
    char host[PROM_LABEL_BYTES], listener[PROM_LABEL_BYTES]; /* only of Kafka's */
    unsigned port;
    bool is_https, is_open;
    int error; /* errno of the last failure; 0: nothing could be tried */
    size_t pending;
    struct pollfd sockets[HOST_ADDRESSES_MAX];
};

static const char *attempt_host(const struct port_attempt *attempt)
{
    return attempt->host[0] != '\0' ? attempt->host : attempt->broker->host;
}

static void attempt_begin(struct port_attempt *attempt)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *all = NULL;
    char service[16];
    (void)snprintf(service, sizeof(service), "%u", attempt->port);
    if (getaddrinfo(attempt_host(attempt), service, &hints, &all) != 0) {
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

/* At the addresses that brokers advertise, such as "[::1]:9093". Those of endpoints are in other networks. */
static size_t kafka_attempts_begin(const struct processes *processes, struct port_attempt *out)
{
    size_t count = 0;
    for (size_t i = 0; i < processes->count; i++) {
        const struct weir_process_answer *answer = &processes->answers[i];
        const char *at = answer->error.status == WEIR_OK ? answer->text : "", *same = at;
        struct port_attempt one = {.broker = &processes->asks[i]};
        char address[PROM_LABEL_BYTES];
        double value = 0;
        while (count < (i + 1) * KAFKA_LISTENERS &&
               prom_next(&same, "weir_kafka_listener", "listener", one.listener, &value) &&
               prom_next(&at, "weir_kafka_listener", "address", address, &value)) {
            const char *colon = strrchr(address, ':');
            int brackets = address[0] == '[';
            one.is_https = strcmp(one.listener, "tls") == 0;
            if (colon != NULL && (one.is_https || strcmp(one.listener, "cleartext") == 0)) {
                (void)snprintf(one.host, sizeof(one.host), "%.*s",
                               (int)(colon - address) - 2 * brackets, address + brackets);
                one.port = (unsigned)strtoul(colon + 1, NULL, 10);
                out[count] = one;
                attempt_begin(&out[count++]);
            }
        }
    }
    return count;
}

enum status client_ports_try(const struct processes *processes, uint32_t timeout_ms,
                             struct error *error)
{
    AUTO(free_pointer)
    struct port_attempt *all =
        calloc(processes->count * (AWS_SCHEMES + KAFKA_LISTENERS) + 1, sizeof(*all));
    if (all == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    size_t count = attempts_begin(processes, all);
    count += kafka_attempts_begin(processes, all + count);
    uint64_t until_ms = clock_steady_ms() + timeout_ms;
    bool is_one_open[2][2] = {{false}};
    for (struct port_attempt *one = all; one < all + count; one++) {
        attempt_finish(one, until_ms);
        is_one_open[one->listener[0] != '\0'][one->is_https] |= one->is_open;
    }
    enum status status = STATUS_OK;
    for (const struct port_attempt *one = all; one < all + count && status != STATUS_IO; one++) {
        bool is_kafka = one->listener[0] != '\0';
        if (!one->is_open) {
            status = error_set(
                error, is_one_open[is_kafka][one->is_https] ? STATUS_IO : STATUS_UNAVAILABLE,
                "%s of %s cannot be reached at %s:%u: %s",
                is_kafka ? "Kafka's port" : "the AWS APIs", one->broker->name, attempt_host(one),
                one->port, one->error != 0 ? strerror(one->error) : "its name is unknown");
        }
    }
    return status;
}
