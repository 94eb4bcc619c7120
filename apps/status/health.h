/* One check of a whole cluster, for weirctl health and the console. Blocks; any thread. */
#pragma once

#include "apps/status/flows.h"
#include "apps/status/judge.h"
#include "apps/status/processes.h"

struct health_options {
    struct weir_client *client;
    const char *bootstrap, *cert_file; /* that the client was opened with; or NULL */
    uint32_t total_ms;                 /* 0: under 3 s, and more for a cluster that is far away */
    struct arena *arena;               /* for health.unhealthy. NULL: flows are not checked */
    bool tries_aws_ports;
};

/* Too large for the stack. */
struct health {
    struct judge judge;
    /* With their summaries, for processes_release(). Empty if no controller gave its status. */
    struct processes processes;
    enum weir_status flows, apps, queues, archive; /* OK, or why not all were checked */
    Weir__Flows *unhealthy;                        /* the flows that have findings; or NULL */
    bool aws_ports_checked;
    bool is_standby;
};

/* OK even if the cluster is down: that is a finding. An error is the caller's, such as DENIED. */
NODISCARD enum weir_status health_check(const struct health_options *options, struct health *out,
                                        struct weir_error *error);

/* The sentence for a cluster without findings. */
void health_all_clear(uint32_t streams, char out[JUDGE_TEXT_BYTES]);
