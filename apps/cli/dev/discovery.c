/* How weir and weirctl find a running weir dev: it sends a struct dev_cluster to whoever connects to
 * an abstract Unix socket named after its port. Like the port, that name belongs to the network
 * namespace and disappears with the process, so it is never stale. */
#include <errno.h>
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
    return STATUS_OK;
}

/* The response has only paths: the permissions of the files protect the keys. */
void dev_discovery_respond(const struct dev *dev)
{
    AUTO(close_fd) int fd = accept4(dev->discovery, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd >= 0) {
        (void)send(fd, &dev->cluster, sizeof(dev->cluster), MSG_NOSIGNAL);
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
    bool received = poll(&ready, 1, (int)timeout_ms) == 1 &&
                    recv(fd, out, sizeof(*out), MSG_TRUNC) == sizeof(*out);
    return received ? STATUS_OK : STATUS_UNAVAILABLE;
}

bool dev_find(struct dev_cluster *out)
{
    return query(DEV_DEFAULT_PORT, FIND_TIMEOUT_MS, out) == STATUS_OK;
}

struct dev_variables dev_variables(const struct dev_cluster *cluster, const char *access_key,
                                   const char *secret_key)
{
    return (struct dev_variables){{{"AWS_ENDPOINT_URL", cluster->endpoint},
                                   {"AWS_ACCESS_KEY_ID", access_key},
                                   {"AWS_SECRET_ACCESS_KEY", secret_key},
                                   {"WEIR_KINESIS_ENDPOINT", cluster->endpoint},
                                   {"WEIR_BOOTSTRAP", cluster->bootstrap},
                                   {"WEIR_CA", cluster->ca_file},
                                   {"WEIR_CERT", cluster->cert_file},
                                   {"WEIR_KEY", cluster->key_file}}};
}

static void print_export(struct json *json, const char *name, const char *value)
{
    if (json != NULL) {
        json_string(json, name, value);
        return;
    }
    (void)printf("export %s='", name);
    for (; *value != '\0'; value++) {
        (void)(*value == '\'' ? fputs("'\\''", stdout) : putchar(*value));
    }
    (void)puts("'");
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

static const char *variable_or(const char *name, const char *fallback)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : fallback;
}

void dev_print_env(const struct dev_cluster *cluster, struct json *json)
{
    const struct dev_variables variables = dev_variables(cluster, "test", "test");
    for (size_t i = 0; i < DEV_VARIABLES; i++) {
        print_export(json, variables.all[i][0], variables.all[i][1]);
    }
    if (json != NULL) {
        const char *region =
            variable_or("AWS_REGION", variable_or("AWS_DEFAULT_REGION", "us-east-1"));
        json_string(json, "AWS_REGION", region);
        json_string(json, "AWS_DEFAULT_REGION", region);
    } else {
        (void)puts("export AWS_REGION=\"${AWS_REGION:-${AWS_DEFAULT_REGION:-us-east-1}}\"\n"
                   "export AWS_DEFAULT_REGION=\"$AWS_REGION\"");
    }
}
