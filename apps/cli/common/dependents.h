/* Which of a cluster's resources would stop working without which other one. The commands that
 * delete, their dialogs in the console, and `apply --prune` all ask here. Blocks; main thread only. */
#pragma once

#include "apps/cli/common/program.h"

/* The kinds are "stream", "queue", "topic", "target", "delivery", "SQL application", "application",
 * "subscription" and "archive". */
struct dependent {
    const char *kind, *name; /* the archive's name is "" */
    const char *topic;       /* of a subscription; else "" */
};

struct dependents_search {
    const struct program *program;
    const char *kind; /* of the needed resources */
    /* Somebody waits: it reads at most 200 pages of subscriptions, and the dead-letter queues of 200
     * subscriptions. Otherwise it reads all pages, and those queues for 1,000 of each topic. */
    bool is_quick;
    /* The texts are borrowed during the call. A pair may come more than once. */
    void (*visit)(void *context, const struct dependent *dependent, const char *needed);
    void *context;
};

/* Visits all pairs that it can find. Any other status than OK means that there may be more: DENIED,
 * if the caller may not see them; LIMIT, if it was quick; else that of a call that has failed. */
WEIR_NODISCARD enum weir_status dependents_visit(const struct dependents_search *search,
                                                 struct weir_error *error);
/* "delivery raw", "subscription jobs of topic news". */
enum { DEPENDENT_LABEL_BYTES = 640 };
const char *dependent_label(const struct dependent *dependent, char out[DEPENDENT_LABEL_BYTES]);
