/* The supervisor: reserves ports, starts the servers in order, and waits for a signal. */
#include "apps/cli/dev/dev.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "apps/cli/common/args.h"
#include "apps/cli/dev/internal.h"
#include "base/address.h"
#include "base/cleanup.h"

/* ---- options and ports ---- */

static enum status check_options(struct dev *dev)
{
    const struct dev_options *options = dev->options;
    uint64_t port = DEV_DEFAULT_PORT;
    enum status status = STATUS_OK;
    if (options->port != NULL) {
        status = args_number(options->port, "--port", 0, UINT16_MAX, &port, dev->error);
    }
    dev->endpoint.number = (uint16_t)port;
    if (status == STATUS_OK && options->console_port != NULL) {
        status =
            args_number(options->console_port, "--console-port", 0, UINT16_MAX, &port, dev->error);
        dev->console.number = (uint16_t)port;
    }
    for (size_t i = 0; status == STATUS_OK && i < options->stream_count; i++) {
        struct dev_stream stream;
        status = dev_stream_parse(options->streams[i], &stream, dev->error);
    }
    for (size_t i = 0; status == STATUS_OK && i < options->setting_count; i++) {
        if (strchr(options->settings[i], '=') == NULL) {
            status = error_set(dev->error, STATUS_INVALID, "--set: '%s' is not KEY=VALUE",
                               options->settings[i]);
        }
    }
    const char *host = options->host;
    (void)snprintf(dev->host, sizeof(dev->host), "%s",
                   host == NULL || strcmp(host, "localhost") == 0 ? "127.0.0.1" : host);
    dev->is_any_host = strcmp(dev->host, "0.0.0.0") == 0 || strcmp(dev->host, "::") == 0;
    return status;
}

static enum status check_file_and_hooks(struct dev *dev)
{
    const char *file = dev->options->setup_file;
    if (file != NULL && access(file, R_OK) != 0) {
        return error_set(dev->error, STATUS_INVALID, "--apply: %s: %s", file, strerror(errno));
    }
    for (size_t i = 0; i < dev->options->hook_count; i++) {
        const char *path = dev->options->hooks[i];
        AUTO(close_fd) int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd < 0) {
            return error_set(dev->error, STATUS_INVALID, "--hooks: %s: %s", path, strerror(errno));
        }
    }
    return STATUS_OK;
}

static const char *variable_or(const char *name, const char *otherwise)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : otherwise;
}

static enum status check_forward(struct dev *dev)
{
    static const char scheme[] = "http://";
    const char *url = dev->options->forward;
    dev->region = variable_or("AWS_REGION", variable_or("AWS_DEFAULT_REGION", "us-east-1"));
    /* Anybody who reaches the port can use the target, so it never gets a key of AWS itself. */
    const char *key = variable_or("AWS_ACCESS_KEY_ID", "test");
    bool is_ignored = url == NULL || strncmp(key, "AKIA", 4) == 0 || strncmp(key, "ASIA", 4) == 0;
    dev->access_key = is_ignored ? "test" : key;
    dev->secret_key = is_ignored ? "test" : variable_or("AWS_SECRET_ACCESS_KEY", "test");
    if (url == NULL) {
        return STATUS_OK;
    }
    if (dev->options->buckets != NULL) {
        return error_set(dev->error, STATUS_INVALID, "give either --buckets or --forward");
    }
    const char *host = strncmp(url, scheme, strlen(scheme)) == 0 ? url + strlen(scheme) : "";
    size_t size = strcspn(host, "/?#@,;= \t\r\n");
    (void)snprintf(dev->forward, sizeof(dev->forward), "%.*s%s", (int)size, host,
                   memchr(host, ':', size) == NULL ? ":80" : "");
    const char *text = dev->forward;
    if (size == 0 || (host[size] != '\0' && strcmp(host + size, "/") != 0) ||
        address_next(&text, &(struct address){0}, dev->error) != STATUS_OK) {
        return error_set(dev->error, STATUS_INVALID, "--forward: '%s' is not http://HOST:PORT",
                         url);
    }
    return STATUS_OK;
}

static bool allow_reuse(int fd)
{
    return setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0;
}

/* A port number of 0 is replaced by a free one. */
static enum status reserve_port(struct dev_port *port, const char *host, const char *advice,
                                struct error *error)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
    struct addrinfo *at = NULL;
    char number[sizeof("65535")];
    (void)snprintf(number, sizeof(number), "%u", port->number);
    if (getaddrinfo(host, number, &hints, &at) != 0) {
        return error_set(error, STATUS_INVALID, "--host: '%s' is not an IP address", host);
    }
    port->fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    /* Without reuse during bind(), the kernel picks no port that another cluster has reserved. */
    bool bound = port->fd >= 0 && (port->number == 0 || allow_reuse(port->fd)) &&
                 bind(port->fd, at->ai_addr, at->ai_addrlen) == 0 && allow_reuse(port->fd) &&
                 getsockname(port->fd, at->ai_addr, &at->ai_addrlen) == 0 &&
                 getnameinfo(at->ai_addr, at->ai_addrlen, NULL, 0, number, sizeof(number),
                             NI_NUMERICSERV) == 0;
    int cause = errno;
    freeaddrinfo(at);
    if (!bound) {
        return error_set(error, STATUS_IO, "cannot listen on %s port %u: %s%s", host, port->number,
                         strerror(cause), cause == EADDRINUSE ? advice : "");
    }
    port->number = (uint16_t)strtoul(number, NULL, 10);
    return STATUS_OK;
}

static enum status reserve_ports(struct dev *dev)
{
    enum status status =
        reserve_port(&dev->endpoint, dev->host, " (--port 0 picks a free port)", dev->error);
    if (status == STATUS_OK) {
        status = reserve_port(&dev->console, dev->is_any_host ? "0.0.0.0" : "127.0.0.1",
                              " (choose another --console-port)", dev->error);
    }
    for (int i = 0; status == STATUS_OK && i < DEV_LISTENERS; i++) {
        status = reserve_port(&dev->ports[i], "127.0.0.1", "", dev->error);
    }
    for (int i = 0; status == STATUS_OK && dev->has_kafka && i < DEV_BROKERS; i++) {
        status = reserve_port(&dev->kafka[i], dev->host, " (--kafka-port 0 picks free ports)",
                              dev->error);
    }
    return status;
}

static void describe_cluster(struct dev *dev)
{
    struct dev_cluster *cluster = &dev->cluster;
    const char *host = dev->is_any_host ? "127.0.0.1" : dev->host;
    (void)snprintf(cluster->endpoint, sizeof(cluster->endpoint),
                   strchr(host, ':') != NULL ? "http://[%s]:%u" : "http://%s:%u", host,
                   dev->endpoint.number);
    (void)snprintf(cluster->bootstrap, sizeof(cluster->bootstrap), "127.0.0.1:%u",
                   dev->ports[DEV_CONTROLLER].number);
    dev_path(dev, "ca", ".crt", cluster->ca_file);
    dev_path(dev, "admin", ".crt", cluster->cert_file);
    dev_path(dev, "admin", ".key", cluster->key_file);
    dev_path(dev, "access-key", "", cluster->access_key_file);
    if (dev_has_program(DEV_CONSOLE)) {
        (void)snprintf(cluster->console, sizeof(cluster->console), "http://127.0.0.1:%u",
                       dev->console.number);
    }
    for (int i = 0; dev->has_kafka && i < DEV_BROKERS; i++) {
        char address[HOST_BYTES + 8];
        size_t size = strlen(cluster->kafka);
        dev_kafka_address(dev, i, address);
        (void)snprintf(cluster->kafka + size, sizeof(cluster->kafka) - size, "%s%s",
                       i == 0 ? "" : ",", address);
    }
}

/* ---- signals ---- */

static enum status open_signals(struct dev *dev)
{
    sigset_t set;
    struct sigaction hangup;
    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGCHLD);
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) { /* nohup(1) */
        sigaddset(&set, SIGHUP);
    }
    (void)signal(SIGCHLD, SIG_DFL);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)sigprocmask(SIG_BLOCK, &set, NULL);
    dev->signals = signalfd(-1, &set, SFD_CLOEXEC);
    return dev->signals >= 0 ? STATUS_OK
                             : error_set(dev->error, STATUS_IO, "signalfd: %s", strerror(errno));
}

/* Blocks until the next signal. CLOSING: it asks us to stop. */
static enum status read_signal(struct dev *dev)
{
    struct signalfd_siginfo info;
    if (read(dev->signals, &info, sizeof(info)) == sizeof(info) && info.ssi_signo != SIGCHLD) {
        return STATUS_CLOSING;
    }
    return dev_servers_check(dev);
}

/* ---- running ---- */

static void kill_step(pid_t child)
{
    (void)kill(child, SIGKILL);
    (void)kill(-child, SIGKILL); /* and a hook that it runs */
    (void)waitpid(child, NULL, 0);
}

/* In a child process, so that Ctrl-C or a failed server interrupts the step at once. */
static enum status run_step(struct dev *dev, bool (*step)(const struct dev *dev))
{
    pid_t child = dev_fork();
    if (child == 0) {
        _exit(step(dev) ? EXIT_SUCCESS : EXIT_FAILURE);
    }
    if (child < 0) {
        return error_set(dev->error, STATUS_IO, "fork: %s", strerror(errno));
    }
    int result = 0;
    while (waitpid(child, &result, WNOHANG) == 0) {
        enum status status = read_signal(dev);
        if (status != STATUS_OK) {
            kill_step(child);
            return status;
        }
    }
    return result == 0 ? STATUS_OK
                       : error_set(dev->error, STATUS_IO,
                                   "the cluster did not start (--verbose shows the servers' logs)");
}

static enum status start(struct dev *dev)
{
    describe_cluster(dev);
    if (strncmp(dev->host, "127.", 4) != 0 && strcmp(dev->host, "::1") != 0) {
        (void)fprintf(
            stderr,
            "weir: warning: listening on %s without authentication: anyone who can reach port %u has full access\n",
            dev->host, dev->endpoint.number);
    }
    /* Servers that find no active controller back off, which takes longer than to wait here. */
    enum status status = dev_servers_start(dev, DEV_CONTROLLER, DEV_CONTROLLER);
    if (status == STATUS_OK) {
        status = run_step(dev, dev_wait_for_controller);
    }
    if (status == STATUS_OK) {
        status = dev_servers_start(dev, DEV_BROKER_1, DEV_ANALYST);
    }
    if (status == STATUS_OK) {
        status = run_step(dev, dev_create_resources);
    }
    if (status == STATUS_OK && dev->cluster.console[0] != '\0') { /* no request waits for it */
        status = dev_servers_start(dev, DEV_CONSOLE, DEV_CONSOLE);
    }
    if (status == STATUS_OK && dev->options->setup_file != NULL) {
        status = run_step(dev, dev_apply_file);
        if (status == STATUS_IO) {
            return error_set(
                dev->error, STATUS_INVALID, "%s could not be applied%s", dev->options->setup_file,
                dev->options->dir == NULL
                    ? ""
                    : "; for more options, start without --apply and run weirctl apply");
        }
    }
    return status == STATUS_OK ? run_step(dev, dev_run_hooks) : status;
}

/* The cluster is of use without it. */
static bool make_link(const struct dev *dev, char link[CONSOLE_LINK_BYTES])
{
    enum { LINK_MS = 10000 };
    struct error error;
    if (dev->cluster.console[0] == '\0') {
        return false;
    }
    if (dev_console_link(&dev->cluster, LINK_MS, link, &error) != STATUS_OK) {
        (void)fprintf(stderr, "weir: no link to the console: %s\n", error.text);
        return false;
    }
    return true;
}

static bool announce(const struct dev *dev)
{
    char link[CONSOLE_LINK_BYTES];
    (void)printf("Weir is ready at %s\n", dev->cluster.endpoint);
    if (dev->has_kafka) {
        (void)printf("Kafka: %s\n", dev->cluster.kafka);
    }
    (void)fflush(stdout);
    if (make_link(dev, link)) {
        (void)printf("Console: %s\n", link);
    }
    (void)puts("Ready."); /* what set-ups for LocalStack wait for */
    (void)fflush(stdout);
    return true;
}

static bool announce_as_json(const struct dev *dev)
{
    char link[CONSOLE_LINK_BYTES];
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "endpoint", dev->cluster.endpoint);
    if (dev->has_kafka) {
        json_string(&json, "kafka", dev->cluster.kafka);
    }
    if (make_link(dev, link)) {
        json_string(&json, "console", link);
    }
    json_object_end(&json);
    json_line_end(&json);
    bool is_written = !json.failed && fwrite(json.out.data, json.out.size, 1, stdout) == 1;
    (void)fflush(stdout);
    json_release(&json);
    return is_written;
}

/* A process of its own, because it keeps a client open and this one must have no threads. */
static enum status start_resetter(struct dev *dev)
{
    dev->resetter = dev_fork();
    if (dev->resetter == 0) {
        dev_serve_resets(dev);
    }
    return dev->resetter > 0 ? STATUS_OK
                             : error_set(dev->error, STATUS_IO, "fork: %s", strerror(errno));
}

static enum status serve(struct dev *dev)
{
    enum status status = run_step(dev, dev->options->json ? announce_as_json : announce);
    while (status == STATUS_OK) {
        struct pollfd ready[] = {{.fd = dev->signals, .events = POLLIN},
                                 {.fd = dev->discovery, .events = POLLIN}};
        (void)poll(ready, 2, -1);
        if (ready[0].revents != 0) {
            status = read_signal(dev);
        } else if (ready[1].revents != 0) {
            dev_discovery_respond(dev);
        }
    }
    return status;
}

enum status dev_run(const struct dev_options *options, struct error *error)
{
    /* The directory comes before the sockets, which its cleaner must not inherit. */
    static enum status (*const steps[])(struct dev *) = {check_options,
                                                         dev_kafka_check,
                                                         check_file_and_hooks,
                                                         check_forward,
                                                         open_signals,
                                                         dev_directory_open,
                                                         reserve_ports,
                                                         dev_discovery_open,
                                                         start,
                                                         start_resetter,
                                                         serve};
    struct dev dev = {.options = options,
                      .error = error,
                      .endpoint.fd = -1,
                      .console.fd = -1,
                      .in_use = -1,
                      .signals = -1,
                      .discovery = -1,
                      .resets = -1};
    for (int i = 0; i < DEV_LISTENERS; i++) {
        dev.ports[i].fd = -1;
    }
    for (int i = 0; i < DEV_BROKERS; i++) {
        dev.kafka[i].fd = -1;
    }
    enum status status = STATUS_OK;
    for (size_t i = 0; status == STATUS_OK && i < sizeof(steps) / sizeof(*steps); i++) {
        status = steps[i](&dev);
    }
    if (dev.resetter > 0) {
        kill_step(dev.resetter);
    }
    dev_servers_stop(&dev);
    dev_directory_close(&dev);
    for (int i = 0; i < DEV_LISTENERS; i++) {
        close_fd(&dev.ports[i].fd);
    }
    for (int i = 0; i < DEV_BROKERS; i++) {
        close_fd(&dev.kafka[i].fd);
    }
    close_fd(&dev.endpoint.fd);
    close_fd(&dev.console.fd);
    close_fd(&dev.discovery);
    close_fd(&dev.resets);
    close_fd(&dev.signals);
    return status == STATUS_CLOSING ? STATUS_OK : status;
}
