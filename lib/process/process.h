/* What watches a process, whichever it is: its pages (/ lists them) and the calls
 * LOG_LEVEL, PROCESS_METRICS, PROCESS_LOG and AUDIT_LOG (proto/rpc/methods.def).
 *
 * One home thread, that of the loop. */
#pragma once

#include "base/config.h"
#include "base/disk_set.h"
#include "base/formats.h"
#include "base/metrics.h"
#include "lib/process/audit.h"
#include "lib/process/pages.h"
#include "proto/net/net.h"

enum { PROCESS_WHY_BYTES = 200 };

/* A code of `unready` that Kubernetes' probes let pass, so every other reason comes before it. */
#define PROCESS_DISK_FULL "disk_full"

struct process_options {
    struct net_loop *loop;
    const struct net_tls *tls[NET_RELOAD_MAX]; /* with which it serves; NULL: none */
    const char *name;                          /* "broker-3" */
    const char *directory; /* the audit log's folder is made there; NULL: there is none */
    struct audit_options audit;
    const char *data_dirs[DISKS_MAX]; /* whose space and inodes are measured */
    size_t data_dir_count;
    uint64_t boot;
    enum format_role role;
    const struct config_spec
        *spec; /* NULL, or with its values: what is told of the configuration */
    const void *config;
    void *context;
    /* Everything but what process_write_metrics() adds. */
    void (*metrics)(void *context, struct metrics *m);
    /* In their place for a caller that asks every few seconds: those that apps/status and the
     * console read. NULL: it gets all. */
    void (*summary)(void *context, struct metrics *m);
    /* Whether a caller of the role `user` is shown samples with this label. NULL: all of them. */
    bool (*shows)(void *context, const struct session_call *call, const char *label,
                  const char *value);
    /* Another page of its own; may be NULL. */
    void (*page)(void *context, const char *path, struct page *out);
    /* Whether it is safe to go on to the next process of a rolling update: NULL if so. Else it
     * writes why not, and returns a static code for that (docs/operating/operations.md lists them). */
    const char *(*unready)(void *context, char why[PROCESS_WHY_BYTES]);
    /* Whether clients should be sent here; else why not. NULL: as long as it answers. */
    bool (*serves)(void *context, char why[PROCESS_WHY_BYTES]);
};

/* Embedded in its owner; zeroed, then process_open(). */
struct process {
    struct process_options options; /* all borrowed */
    struct pages *pages;            /* NULL: no address was given */
    struct audit *audit;            /* NULL: there is none */
    uint64_t started_ms;            /* Unix */
};

/* `address`: as pages_open(); "" for none. Errors as there. */
NODISCARD enum status process_open(struct process *process, const struct process_options *options,
                                   const char *address, struct error *error);
void process_close(struct process *process); /* harmless before process_open() */

/* False: the method is another; the call is untouched. */
bool process_called(struct process *process, struct session_call *call);
