/* All processes of a cluster, asked at once. */
#pragma once

#include <weir/weir.h>

#include "base/status.h"

struct processes {
    struct weir_cluster *cluster; /* NULL, unless the caller leaves it here to be released */
    size_t count;                 /* controllers first, then brokers, as in the cluster's status */
    struct weir_process_ask *asks;
    struct weir_process_answer *answers;
};

/* `node`: "broker-3", or NULL or "all" for all of them. `text`: the level, or what lines of the
 * audit log are about; may be NULL. `timeout_ms` of each process. On any status
 * but OK nothing is left to release. NOT_FOUND: no such process; else as
 * weir_processes_ask(). */
NODISCARD enum weir_status processes_ask_of(struct weir_client *client,
                                            const struct weir_cluster *cluster,
                                            enum weir_process_question question, const char *node,
                                            const char *text, uint32_t timeout_ms,
                                            struct processes *out, struct weir_error *error);
/* The same without asking them. */
NODISCARD enum weir_status processes_prepare(const struct weir_cluster *cluster,
                                             enum weir_process_question question, const char *node,
                                             const char *text, struct processes *out,
                                             struct weir_error *error);
void processes_release(struct processes *processes);

/* The answer of that process; NULL: it was not asked, or did not answer. */
const struct weir_process_answer *processes_answer(const struct processes *processes,
                                                   const char *name);
