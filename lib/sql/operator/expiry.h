/* Expiry of state that no window ends. It goes by the arrival times of the rows, so a replay forgets
 * the same. Private to lib/sql/operator.
 *
 * A key has expired exactly `ttl_ms` after it was last written, and its room is freed within as long
 * again. The times lie beside the state, so an update can change the TTL and keep the state. Without
 * a TTL, all functions do nothing. */
#pragma once

#include "lib/sql/operator/map.h"
#include "lib/sql/operator/spool.h"

struct expiry {
    /* The operator sets these before expiry_init(): */
    unsigned side;
    struct map *keys;   /* whose keys expire, */
    struct spool *rows; /* or whose entries do, the oldest first */
    bool has_prefixes;  /* a value of `keys` starts with the size of the prefix that is its key */
    /* Deletes the key's state, if it has any; or the oldest entry. */
    void (*forget)(struct expiry *expiry, struct bytes key);

    struct op *op;
    struct expiry *next; /* of the same operator */
    int64_t ttl_ms;      /* 0: none */
    int64_t since_ms;    /* when an update set it: older state counts as written then */
    int64_t now;
    struct map written; /* by key: when */
    struct spool queue; /* each key or entry once, with a time at which it was written */
    int64_t first_ms;   /* at most that of the queue's first entry */
};

void expiry_init(struct expiry *expiry, struct op *op);
void expiry_release(struct expiry *expiry);
/* After the operator's state. What was saved without a TTL counts as written at flow.now. */
void expiry_persist(struct expiry *expiry, struct archive *archive);

static inline int64_t arrival_of(const struct op *op, const struct batch *batch, size_t row)
{
    return op->own_time ? op->flow->now : batch_time(batch, row);
}

/* Before each row. */
void expiry_advance(struct expiry *expiry, int64_t now);
/* The same, and forgets the row's key if it has expired. */
void expiry_visit(struct expiry *expiry, const struct terms *keys,
                  const struct column *const *values, const struct batch *batch, size_t row);
/* The key that was visited is written, or an entry is appended. */
void expiry_write(struct expiry *expiry);
/* At flow.now. */
bool expiry_has_passed(struct expiry *expiry, struct bytes key);
