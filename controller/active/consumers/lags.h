/* The lag of each native and KCL application in each of its streams. Private to this folder. */
#pragma once

#include "base/arena.h"
#include "controller/active/duty.h"

/* Zeroed at first, but for `c`. */
struct lags {
    const struct controller *c;
    struct arena arena;
    Weir__Sizes__Lag **rows; /* those of an application are adjacent, and share its name */
    size_t count, capacity;
    char *application;
    bool is_kcl;
};

/* Out of memory, the arena has failed. */
void lags_gather(struct lags *lags);
void lags_release(struct lags *lags);
/* Of Kafka's groups too. */
void lags_metrics(const struct controller *c, struct metrics *m);
