/* How weir and weirctl find a running weir dev: it sends a struct dev_cluster to whoever connects to
 * an abstract Unix socket named after its port. Like the port, that name belongs to the network
 * namespace and disappears with the process, so it is never stale. */
#include <errno.h>
#include <libgen.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "apps/cli/common/args.h"
#include "apps/cli/dev/internal.h"
#include "base/cleanup.h"
#include "base/clock.h"

enum { FIND_TIMEOUT_MS = 30000, RETRY_MS = 20 };
/* What release 1.1 sends and expects. */
enum { RELEASED_BYTES = offsetof(struct dev_cluster, kafka) };

static int open_socket(uint16_t port, struct sockaddr_un *address, socklen_t *size)
{
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    int length =
        snprintf(address->sun_path + 1, sizeof(address->sun_path) - 1, "weir-dev-%u", port);
    *size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)length);
    return socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

enum status dev_discovery_open(struct dev *dev)
{
    struct sockaddr_un address;
    socklen_t size;
    dev->discovery = open_socket(dev->endpoint.number, &address, &size);
    if (dev->discovery < 0 || bind(dev->discovery, (struct sockaddr *)&address, size) != 0 ||
        listen(dev->discovery, SOMAXCONN) != 0) {
        return error_set(dev->error, STATUS_IO, "cannot use port %u: %s", dev->endpoint.number,
                         errno == EADDRINUSE ? "another weir dev has it" : strerror(errno));
    }
    dev->resets = dev_reset_socket(dev->dir, true);
    return dev->resets >= 0 ? STATUS_OK
                            : error_set(dev->error, STATUS_IO, "socket: %s", strerror(errno));
}

/* The response has only paths: the permissions of the files protect the keys. */
void dev_discovery_respond(const struct dev *dev)
{
    AUTO(close_fd) int fd = accept4(dev->discovery, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd >= 0) {
        (void)send(fd, &dev->cluster, dev->has_kafka ? sizeof(dev->cluster) : RELEASED_BYTES,
                   MSG_NOSIGNAL);
    }
}

static enum status query(uint16_t port, uint32_t timeout_ms, struct dev_cluster *out)
{
    struct sockaddr_un address;
    struct ucred peer;
    socklen_t size, peer_size = sizeof(peer);
    AUTO(close_fd) int fd = open_socket(port, &address, &size);
    if (fd < 0 || connect(fd, (struct sockaddr *)&address, size) != 0) {
        return STATUS_UNAVAILABLE;
    }
    /* Any user can bind the name, and must not get our records that way. */
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &peer_size) != 0 || peer.uid != geteuid()) {
        return STATUS_DENIED;
    }
    struct pollfd ready = {.fd = fd, .events = POLLIN};
    out->kafka[0] = '\0';
    ssize_t received =
        poll(&ready, 1, (int)timeout_ms) == 1 ? recv(fd, out, sizeof(*out), MSG_TRUNC) : 0;
    return received == RELEASED_BYTES || received == sizeof(*out) ? STATUS_OK : STATUS_UNAVAILABLE;
}

bool dev_find(struct dev_cluster *out)
{
    return query(DEV_DEFAULT_PORT, FIND_TIMEOUT_MS, out) == STATUS_OK;
}

enum status dev_wait(const char *port, uint32_t timeout_ms, struct dev_cluster *out,
                     struct error *error)
{
    uint64_t number = DEV_DEFAULT_PORT, end_ms = clock_steady_ms() + timeout_ms;
    if (port != NULL && args_number(port, "--port", 1, UINT16_MAX, &number, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    enum status status = query((uint16_t)number, timeout_ms, out);
    for (uint64_t now_ms = clock_steady_ms(); status == STATUS_UNAVAILABLE && now_ms < end_ms;
         now_ms = clock_steady_ms()) {
        (void)poll(NULL, 0, RETRY_MS);
        status = query((uint16_t)number, (uint32_t)(end_ms - now_ms), out);
    }
    if (status != STATUS_OK) {
        return error_set(error, status,
                         status == STATUS_DENIED ? "another user runs the weir dev on port %u"
                                                 : "no weir dev is ready on port %u",
                         (unsigned)number);
    }
    return STATUS_OK;
}

enum status dev_reset(const struct dev_cluster *cluster, uint32_t timeout_ms, struct error *error)
{
    char dir[DEV_PATH_BYTES], message[DEV_RESET_MESSAGE_BYTES] = "";
    (void)snprintf(dir, sizeof(dir), "%s", cluster->ca_file);
    AUTO(close_fd) int fd = dev_reset_socket(dirname(dir), false);
    struct pollfd ready = {.fd = fd, .events = POLLIN};
    if (fd >= 0 && poll(&ready, 1, (int)timeout_ms) == 0) {
        return error_set(error, STATUS_TIMEOUT, "the reset has not ended in time, and goes on");
    }
    if (fd < 0 || recv(fd, message, sizeof(message) - 1, 0) <= 0) {
        return error_set(error, STATUS_UNAVAILABLE,
                         "that weir dev has stopped, or its release has no reset");
    }
    return strcmp(message, DEV_RESET_DONE) == 0 ? STATUS_OK
                                                : error_set(error, STATUS_IO, "%s", message);
}
