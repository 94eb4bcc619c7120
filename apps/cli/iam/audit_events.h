/* Searches the audit logs of all processes and the archive's copy of them, and says what their answers lack. */
#pragma once

#include "apps/cli/cluster/processes.h"
#include "apps/cli/iam/audit_archived.h"
#include "base/arena.h"
#include "client/admin/audit.h"

/* A line of a log. */
struct event {
    struct bytes time, arn, action, resource, why, statement, line, key, source, error;
    struct bytes certificate; /* its owner */
    struct bytes subject;     /* of a web identity token */
    struct bytes changed;     /* the second resource, for a permission on "*"; else `resource` */
    uint64_t count;
    bool is_copy; /* it is from the archive */
};

struct events {
    struct event *event;
    size_t count, capacity;
    bool failed;
    size_t unread;           /* logs of processes that did not answer */
    enum weir_status reason; /* why the first of them did not */
    /* The latest of each among the processes, and one that has it. */
    struct lack {
        char time[AUDIT_TIME_BYTES], process[WEIR_NODE_NAME_BYTES];
    } deleted, cut, gap, lost, replaced; /* the last: lost, but the archive has its copy */
    struct audit_archived archived;      /* without its lines */
    bool may_hide_losses; /* the cluster's events do not tell all that `lost` needs */
};

/* Returns an exit code. Those who do not answer are named; if none does, it fails. The events point
 * into `processes` and `arena`, and the caller frees out->event. `from_ms` is the
 * query's `from`, or 0. */
int audit_events_read(struct program *program, const Weir__AuditQuery *query, uint64_t from_ms,
                      struct processes *processes, struct arena *arena, struct events *out);
/* Adds the logs that went with a process or a disk since `from_ms`. Returns an exit code. */
int audit_events_note_losses(struct program *program, const struct weir_cluster *cluster,
                             uint64_t from_ms, struct events *out);
/* The exit code, after what was read has been printed. Whoever asks for a period needs all of it. */
int audit_events_finish(const struct program *program, const struct events *events, bool needs_all,
                        int code);
