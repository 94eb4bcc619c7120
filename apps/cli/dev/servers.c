/* The server processes: their configuration, start and stop. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "apps/cli/dev/internal.h"
#include "base/cleanup.h"
#include "base/clock.h"

enum { STOP_TIMEOUT_MS = 5000, STOP_POLL_MS = 5, LOG_TAIL_BYTES = 2048, EXIT_CANNOT_RUN = 127 };

const struct dev_server_kind dev_servers[DEV_SERVERS] = {
    [DEV_CONTROLLER] = {"controller-1", "controller", "weir-controller"},
    [DEV_BROKER_1] = {"broker-1", "broker", "weir-broker"},
    [DEV_BROKER_2] = {"broker-2", "broker", "weir-broker"},
    [DEV_BROKER_3] = {"broker-3", "broker", "weir-broker"},
    [DEV_DELIVERY] = {"delivery-1", "worker", "weir-delivery"},
    [DEV_ANALYST] = {"analyst-1", "worker", "weir-analyst"},
    [DEV_CONSOLE] = {"console-1", "console", "weir-console"},
};

/* ---- configuration ---- */

/* All servers stall together on a busy machine, which is no reason for a failover. */
static const char controller_settings[] = "broker-timeout = 30s\n"
                                          "kafka-initial-rebalance-delay = 0ms\n";

/* Journal files and ring are as small as the largest batch allows. */
static const char broker_settings[] = "journal-file-bytes = 16MiB\n"
                                      "journal-files = 4\n"
                                      "ring-bytes = 16MiB\n"
                                      "cache-bytes = 0\n"
                                      "disk-reserve = 32MiB\n"
                                      "slow-factor = 0\n"
                                      "shutdown-handover = 0ms\n"
                                      "shutdown-drain = 0ms\n"
                                      "limit-operations = off\n"
                                      "limit-write-bytes = 0\n"
                                      "limit-write-records = 0\n"
                                      "limit-read-bytes = 0\n"
                                      "limit-read-calls = 0\n"
                                      "limit-iterator-calls = 0\n"
                                      "limit-subscription-bytes = 0\n";

static bool is_broker(enum dev_server server)
{
    return server >= DEV_BROKER_1 && server <= DEV_BROKER_3;
}

/* Paths are relative to the cluster's directory, in which the servers run. */
static void print_config(const struct dev *dev, enum dev_server server, FILE *file)
{
    const char *name = dev_servers[server].name;
    (void)fprintf(file,
                  "# weir dev overwrites this file at every start.\n"
                  "controllers = 1=%s\nca-file = ca.crt\ncert-file = %s.crt\nkey-file = %s.key\n",
                  dev->cluster.bootstrap, name, name);
    if (server <= DEV_BROKER_3) {
        (void)fprintf(file, "id = %s\ndata-dir = %s\nlisten-host = 127.0.0.1\nlisten-port = %u\n",
                      strchr(name, '-') + 1, name, dev->ports[server].number);
    } else if (server == DEV_CONSOLE) { /* in a container, browsers come through a published port */
        (void)fprintf(file, "listen = %s:%u\npublic-url = %s\napi-endpoint = %s\n%s",
                      dev->is_any_host ? "0.0.0.0" : "127.0.0.1", dev->console.number,
                      dev->cluster.console, dev->cluster.endpoint,
                      dev->is_any_host ? "trusted-proxies = 0.0.0.0/0\n" : "");
    } else {
        (void)fprintf(file, "name = %s\n", name);
    }
    if (is_broker(server)) {
        (void)fprintf(file, "zone = %c\n%s", 'a' + (int)server - DEV_BROKER_1, broker_settings);
    }
    if (is_broker(server) && dev->has_kafka) {
        char address[HOST_BYTES + 8];
        dev_kafka_address(dev, (int)server - DEV_BROKER_1, address);
        (void)fprintf(file,
                      "kafka-listen-host = %s\nkafka-cleartext-port = %u\n"
                      "kafka-advertised = cleartext=%s\nkafka-auto-create = true\n",
                      dev->host, dev->kafka[server - DEV_BROKER_1].number, address);
    }
    if (server == DEV_CONTROLLER) {
        (void)fprintf(file, "cluster-key-file = cluster-key\n%s", controller_settings);
    } else if (server == DEV_BROKER_1) {
        (void)fprintf(file,
                      "kinesis-listen-host = %s\nkinesis-cleartext-port = %u\n"
                      "kinesis-cert-file = endpoint.crt\nkinesis-key-file = endpoint.key\n",
                      dev->host, dev->endpoint.number);
        if (dev->forward[0] != '\0') {
            (void)fprintf(file, "dev-forward = %s\n", dev->forward);
        }
    } else if (server == DEV_DELIVERY) {
        (void)fputs("allow = 127.0.0.0/8,::1\n", file); /* where a test has its destinations */
    } else if (server == DEV_ANALYST) {
        (void)fputs("scratch-directory = .\n", file);
    }
}

static enum status write_config(const struct dev *dev, enum dev_server server)
{
    char path[DEV_PATH_BYTES];
    dev_path(dev, dev_servers[server].name, ".conf", path);
    FILE *file = fopen(path, "we");
    if (file != NULL) {
        print_config(dev, server, file);
    }
    if (file == NULL || fclose(file) != 0) {
        return error_set(dev->error, STATUS_IO, "%s: %s", path, strerror(errno));
    }
    return STATUS_OK;
}

/* ---- starting ---- */

pid_t dev_fork(void)
{
    pid_t parent = getpid(), child = fork();
    if (child == 0) {
        sigset_t none;
        if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent) {
            _exit(EXIT_FAILURE);
        }
        (void)setsid();
        sigemptyset(&none);
        (void)sigprocmask(SIG_SETMASK, &none, NULL);
    }
    return child;
}

/* Beside this program, never from PATH: that could be another version. */
static enum status find_program(const char *name, char out[PATH_MAX], struct error *error)
{
    AUTO(free_pointer) char *self = realpath("/proc/self/exe", NULL);
    if (self == NULL) {
        return error_set(error, STATUS_IO, "/proc/self/exe: %s", strerror(errno));
    }
    (void)snprintf(out, PATH_MAX, "%.*s/%s", (int)(strrchr(self, '/') - self), self, name);
    if (access(out, X_OK) != 0) {
        return error_set(error, STATUS_IO, "%s: %s (install the package %s)", out, strerror(errno),
                         name);
    }
    return STATUS_OK;
}

bool dev_has_program(enum dev_server server)
{
    char program[PATH_MAX];
    return find_program(dev_servers[server].program, program, &(struct error){0}) == STATUS_OK;
}

/* WEIR_DATA_DIR and the like are meant for another cluster, and would override our files. */
static void drop_weir_variables(void)
{
    char **kept = environ;
    for (char **variable = environ; *variable != NULL; variable++) {
        if (strncmp(*variable, "WEIR_", strlen("WEIR_")) != 0) {
            *kept++ = *variable;
        }
    }
    *kept = NULL;
}

static bool redirect(int target, const char *path, int flags)
{
    AUTO(close_fd) int fd = open(path, flags | O_CLOEXEC, 0600);
    return fd >= 0 && dup2(fd, target) >= 0;
}

static _Noreturn void exec_server(const struct dev *dev, enum dev_server server, char *program)
{
    const char *name = dev_servers[server].name;
    size_t settings = is_broker(server) ? dev->options->setting_count : 0;
    char log[DEV_PATH_BYTES];
    char **argv = calloc(settings + 3, sizeof(char *));
    bool good = argv != NULL && asprintf(&argv[1], "--config=%s/%s.conf", dev->dir, name) > 0;
    for (size_t i = 0; good && i < settings; i++) {
        good = asprintf(&argv[2 + i], "--%s", dev->options->settings[i]) > 0;
    }
    dev_path(dev, name, ".log", log);
    drop_weir_variables();
    if (good && chdir(dev->dir) == 0 && redirect(STDIN_FILENO, "/dev/null", O_RDONLY) &&
        (dev->options->verbose || redirect(STDERR_FILENO, log, O_WRONLY | O_CREAT | O_TRUNC)) &&
        dup2(STDERR_FILENO, STDOUT_FILENO) >= 0) {
        argv[0] = program;
        execv(program, argv);
    }
    perror(program);
    _exit(EXIT_CANNOT_RUN);
}

enum status dev_servers_start(struct dev *dev, enum dev_server first, enum dev_server last)
{
    for (enum dev_server server = first; server <= last; server++) {
        char program[PATH_MAX];
        if (find_program(dev_servers[server].program, program, dev->error) != STATUS_OK ||
            write_config(dev, server) != STATUS_OK) {
            return STATUS_IO;
        }
        pid_t child = dev_fork();
        if (child == 0) {
            exec_server(dev, server, program);
        }
        if (child < 0) {
            return error_set(dev->error, STATUS_IO, "fork: %s", strerror(errno));
        }
        dev->servers[server] = child;
    }
    return STATUS_OK;
}

/* ---- exits ---- */

static void print_log_tail(const struct dev *dev, const char *name)
{
    char path[DEV_PATH_BYTES], text[LOG_TAIL_BYTES + 1] = "";
    dev_path(dev, name, ".log", path);
    AUTO(close_fd) int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is_cut = fd >= 0 && lseek(fd, -LOG_TAIL_BYTES, SEEK_END) > 0;
    if (fd >= 0 && read(fd, text, LOG_TAIL_BYTES) > 0) {
        const char *newline = is_cut ? strchr(text, '\n') : NULL;
        (void)fputs(newline != NULL ? newline + 1 : text, stderr);
    }
}

enum status dev_servers_check(struct dev *dev)
{
    for (int i = 0; i < DEV_SERVERS; i++) {
        int result = 0;
        if (dev->servers[i] == 0 || waitpid(dev->servers[i], &result, WNOHANG) == 0) {
            continue;
        }
        const char *name = dev_servers[i].name;
        dev->servers[i] = 0;
        if (!dev->options->verbose) {
            print_log_tail(dev, name);
        }
        return WIFSIGNALED(result) ? error_set(dev->error, STATUS_IO, "%s was killed by signal %d",
                                               name, WTERMSIG(result))
                                   : error_set(dev->error, STATUS_IO, "%s exited with code %d",
                                               name, WEXITSTATUS(result));
    }
    return STATUS_OK;
}

static void stop_range(struct dev *dev, enum dev_server first, enum dev_server last, int number)
{
    uint64_t end_ms = clock_steady_ms() + STOP_TIMEOUT_MS;
    for (enum dev_server i = first; i <= last; i++) {
        if (dev->servers[i] != 0) {
            (void)kill(dev->servers[i], number);
        }
    }
    for (enum dev_server i = first; i <= last; i++) {
        while (dev->servers[i] != 0 && waitpid(dev->servers[i], NULL, WNOHANG) == 0) {
            if (clock_steady_ms() >= end_ms) {
                (void)kill(dev->servers[i], SIGKILL);
            }
            (void)poll(NULL, 0, STOP_POLL_MS);
        }
        dev->servers[i] = 0;
    }
}

void dev_servers_stop(struct dev *dev)
{
    stop_range(dev, DEV_CONSOLE, DEV_CONSOLE, SIGKILL); /* it stores nothing */
    if (dev->options->dir == NULL) {                    /* the data is about to be removed */
        stop_range(dev, DEV_CONTROLLER, DEV_ANALYST, SIGKILL);
        return;
    }
    /* Workers need the others for their checkpoints. The controller must not see brokers go. */
    stop_range(dev, DEV_DELIVERY, DEV_ANALYST, SIGTERM);
    stop_range(dev, DEV_CONTROLLER, DEV_CONTROLLER, SIGTERM);
    stop_range(dev, DEV_BROKER_1, DEV_BROKER_3, SIGTERM);
}
