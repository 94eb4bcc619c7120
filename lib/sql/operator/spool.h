/* A queue of entries in the task's pages, so it spills as a map does. It is saved, restored and released
 * with its operator. Private to lib/sql/operator.
 *
 * An entry has a position, which rises from 0 and survives snapshots. An error fails the flow; from
 * then on nothing is found. */
#pragma once

#include "lib/sql/operator/archive.h"
#include "lib/sql/operator/operator.h"

struct spool {
    struct op *op;
    struct spool *next; /* of the same operator */
    int64_t first, end; /* positions: of the oldest entry, and of the next new one */
    uint32_t *pages;
    size_t page_count, page_capacity;
    int64_t base;        /* position at which pages[0] starts */
    struct reader found; /* a copy of an entry, valid until the next read */
    struct buf copy;
};

/* The order of the calls for an operator is part of the format of snapshots. */
void spool_init(struct spool *spool, struct op *op);
void spool_release(struct spool *spool);
void spool_persist(struct spool *spool, struct archive *archive);

void spool_append(struct spool *spool, const struct encoder *entry);
/* False: the position is before `first`, or is `end`. */
bool spool_read(struct spool *spool, int64_t position);
/* The position after that of the entry which was read last. */
int64_t spool_after(const struct spool *spool, int64_t position);
/* Replaces the first bytes of an entry. */
void spool_patch(struct spool *spool, int64_t position, struct bytes bytes);
/* Of the first entry, which was read last. */
void spool_drop_found(struct spool *spool);
