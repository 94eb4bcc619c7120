/* What a check of health could not see with the caller's permissions. Pure. */
#pragma once

#include "lib/flow/flow.h"

enum unseen_part {
    UNSEEN_APPLICATIONS,
    UNSEEN_KAFKA_GROUPS,
    UNSEEN_DELIVERIES,
    UNSEEN_SQL,
    UNSEEN_TOPICS,
    UNSEEN_QUEUES,
    UNSEEN_STREAMS,
    UNSEEN_OTHER,
    UNSEEN_PARTS
};

/* Whether some of it may be missing from `flows`. False for NULL, which was not checked at all. */
bool unseen_has(const Weir__Flows *flows, enum unseen_part part);
bool unseen_has_any(const Weir__Flows *flows);

/* A static sentence, with the permission that would show it. */
const char *unseen_text(enum unseen_part part);
