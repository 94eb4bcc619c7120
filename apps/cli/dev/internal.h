/* What the files of weir dev share. */
#pragma once

#include <sys/types.h>

#include <weir/keys.h>

#include "apps/cli/dev/dev.h"
#include "base/address.h"
#include "base/dev_reset.h"
#include "base/json_tree.h"
#include "base/limits.h"

#define DEV_TARGET     "weir-dev"                             /* for all buckets */
#define MANAGED_POLICY "arn%3Aaws%3Aiam%3A%3Aaws%3Apolicy%2F" /* as a form has it */
#define DEV_POLICY     MANAGED_POLICY "AdministratorAccess"   /* of DEV_USER */

/* In the order in which they start. The first broker has the AWS endpoint. */
enum dev_server {
    DEV_CONTROLLER,
    DEV_BROKER_1,
    DEV_BROKER_2,
    DEV_BROKER_3,
    DEV_DELIVERY,
    DEV_ANALYST,
    DEV_CONSOLE,
    DEV_SERVERS,
};

enum {
    DEV_DEFAULT_PORT = 4566,
    DEV_KAFKA_PORT = 9092,
    DEV_BROKERS = 3,
    DEV_LISTENERS = 1 + DEV_BROKERS, /* the servers with a native port */
    DEV_DIR_BYTES = DEV_PATH_BYTES - 64,
    DEV_STEP_MS = 60000, /* the limit of a wait for the cluster */
};

struct dev_server_kind {
    const char *name, *role, *program;
};
extern const struct dev_server_kind dev_servers[DEV_SERVERS];

/* `fd` is bound and does not listen. That keeps the kernel from giving the port to another
 * process, while our server can still bind it. */
struct dev_port {
    int fd;
    uint16_t number;
};

/* Descriptors are -1 and process ids 0 while there are none. */
struct dev {
    const struct dev_options *options;
    struct error *error;
    char host[48];    /* of the AWS endpoint, numeric */
    bool is_any_host; /* that is all of the machine's addresses: the console listens there too */
    struct dev_port endpoint, console, ports[DEV_LISTENERS];
    bool has_kafka;
    struct dev_port kafka[DEV_BROKERS];
    struct address kafka_advertised; /* of the first broker; its port is 0 unless that is mapped */
    struct dev_cluster cluster;
    char forward[HOST_BYTES + 8];                 /* HOST:PORT, or "" */
    const char *access_key, *secret_key, *region; /* for that server, and for hooks */
    char dir[DEV_DIR_BYTES];                      /* absolute */
    /* Inherited by every child, so it is closed when the last has exited: the lock of --dir, or
     * the pipe whose end tells the cleaner to remove the temporary directory. */
    int in_use;
    int signals, discovery;
    int resets; /* the listener of base/dev_reset.h */
    pid_t servers[DEV_SERVERS], cleaner, resetter;
};

/* ---- kafka.c ---- */

NODISCARD enum status dev_kafka_check(struct dev *dev);
/* Where clients reach the broker with this index, as HOST:PORT; once the ports are reserved. */
void dev_kafka_address(const struct dev *dev, int index, char out[HOST_BYTES + 8]);

/* ---- directory.c ---- */

/* Creates or locks the directory, and adds the keys and certificates that it lacks. */
NODISCARD enum status dev_directory_open(struct dev *dev);
/* After the servers have exited. Removes the directory if it is temporary. */
void dev_directory_close(struct dev *dev);
/* Creates the directory that Firehose delivers to. Its absolute path from malloc(), or NULL and errno. */
char *dev_make_buckets(const struct dev *dev);
/* Unless it is the user's own, from --buckets. */
void dev_empty_buckets(const struct dev *dev);
void dev_path(const struct dev *dev, const char *name, const char *suffix,
              char out[DEV_PATH_BYTES]);

/* ---- servers.c ---- */

/* As fork(), for a child that dies with this process and gets no signals from the terminal. */
pid_t dev_fork(void);
bool dev_has_program(enum dev_server server);
NODISCARD enum status dev_servers_start(struct dev *dev, enum dev_server first,
                                        enum dev_server last);
/* IO if a server has exited; the end of its log is then on standard error. */
NODISCARD enum status dev_servers_check(struct dev *dev);
void dev_servers_stop(struct dev *dev);

/* ---- setup.c ---- */

struct dev_stream {
    char name[STREAM_NAME_MAX + 1];
    uint32_t shards;
};
NODISCARD enum status dev_stream_parse(const char *text, struct dev_stream *out,
                                       struct error *error);

/* Steps that block, and therefore run in a child process. False: the reason has been printed. */
bool dev_wait_for_controller(const struct dev *dev);
bool dev_create_resources(const struct dev *dev);
/* For each caller in turn, returns the cluster to its state after the start. */
_Noreturn void dev_serve_resets(const struct dev *dev);

/* Prints why a step has failed, and returns false. */
bool dev_fail(const char *what, const char *reason);

/* ---- empty.c, empty_iam.c ---- */

/* One pass over the cluster's resources. */
struct sweep {
    const struct dev *dev;
    struct weir_client *client;
    struct arena arena;
    struct weir_error error;                /* of the latest call */
    size_t found;                           /* resources, and calls that have failed */
    char last[DEV_RESET_MESSAGE_BYTES / 2]; /* of those */
};

/* False: the reason has been printed. */
bool dev_empty(const struct dev *dev, struct weir_client *client);
void sweep_iam(struct sweep *s);
/* Counts something that needs another pass. `failure` is NULL if it has been deleted. */
void sweep_note(struct sweep *s, const char *kind, const char *name, const char *failure);

/* ---- hooks.c: such a step, too. A script that fails is reported, and is no reason to stop. ---- */

bool dev_run_hooks(const struct dev *dev);
/* Runs `apply` on the file of --apply. False: that has failed, and said why. */
bool dev_apply_file(const struct dev *dev);

/* ---- console.c ---- */

/* False: there is none. */
bool dev_console_key(const struct dev_cluster *cluster, struct weir_key *out);
/* Replaces the access key that signs in. Failure is no reason to stop: links will report it. */
void dev_console_make_key(const struct dev *dev, struct weir_client *client, uint32_t timeout_ms);

/* ---- variables.c ---- */

/* The value is borrowed for the call. An empty one stands for no value. */
typedef void dev_set_variable(void *context, const char *name, const char *value);
/* Calls `set` for what our environment needs to point at the cluster, but for the region. */
void dev_variables(const struct dev_cluster *cluster, const char *access_key,
                   const char *secret_key, dev_set_variable *set, void *context);

/* Names on standard error the variables that still send one service elsewhere. */
void dev_warn_of_other_servers(const char *endpoint);

/* ---- discovery.c ---- */

NODISCARD enum status dev_discovery_open(struct dev *dev);
/* When dev->discovery is readable. */
void dev_discovery_respond(const struct dev *dev);
