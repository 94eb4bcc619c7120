/* weir dev: a complete cluster as child processes of one foreground process (docs/using/dev.md). */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "apps/cli/console/link.h"
#include "base/json.h"
#include "base/status.h"

/* As typed on the command line, borrowed. NULL: the default. */
struct dev_options {
    const char *port, *console_port, *host, *dir, *buckets, *forward;
    const char *kafka_port, *kafka_advertised; /* either implies `kafka` */
    const char *const *streams;                /* NAME or NAME:SHARDS */
    size_t stream_count;
    const char *const *queues;
    size_t queue_count;
    const char *const *settings; /* KEY=VALUE, for the brokers */
    size_t setting_count;
    const char *setup_file;   /* or NULL */
    const char *const *hooks; /* directories */
    size_t hook_count;
    bool kafka, verbose, json;
};

/* Runs the cluster until SIGINT, SIGTERM or SIGHUP. It forks, so the process must have no other
 * thread. INVALID: a bad option. IO: a port or the directory is unusable, or a server exited. */
NODISCARD enum status dev_run(const struct dev_options *options, struct error *error);

enum { DEV_PATH_BYTES = 512, DEV_ADDRESS_BYTES = 80, DEV_KAFKA_BYTES = 800 };

/* How clients reach a running cluster. */
struct dev_cluster {
    char endpoint[DEV_ADDRESS_BYTES]; /* "http://127.0.0.1:4566" */
    char bootstrap[DEV_ADDRESS_BYTES];
    char ca_file[DEV_PATH_BYTES], cert_file[DEV_PATH_BYTES], key_file[DEV_PATH_BYTES];
    char console[DEV_ADDRESS_BYTES];      /* its URL; "": weir-console is not installed */
    char access_key_file[DEV_PATH_BYTES]; /* that signs in there */
    char kafka[DEV_KAFKA_BYTES];          /* the brokers' advertised addresses; "": not served */
};

/* This user's cluster on the default port. Waits while it starts; false if there is none. */
bool dev_find(struct dev_cluster *out);

/* Waits until this user's cluster on `port` is ready. INVALID: not a port. UNAVAILABLE: not ready in
 * time. DENIED: another user runs it. */
NODISCARD enum status dev_wait(const char *port, uint32_t timeout_ms, struct dev_cluster *out,
                               struct error *error);
/* Empties the cluster, then creates its streams and queues and runs its hooks as at the start.
 * TIMEOUT: that goes on. UNAVAILABLE: it has stopped. IO: something could not be deleted. */
NODISCARD enum status dev_reset(const struct dev_cluster *cluster, uint32_t timeout_ms,
                                struct error *error);
/* Prints the variables for its clients as `export` lines for a shell, or adds them to `json`. */
void dev_print_env(const struct dev_cluster *cluster, struct json *json);
/* A link that signs in at its console. Waits for a console that is starting. */
NODISCARD enum status dev_console_link(const struct dev_cluster *cluster, uint32_t timeout_ms,
                                       char link[CONSOLE_LINK_BYTES], struct error *error);
