/* Rejected records go into the cluster's store (apps/rejected) before a commit or a checkpoint passes them.
 *
 * A record whose only row is rejected is kept as part 0, and a retry begins with it anew. If it has other
 * rows, which may be delivered, each rejected one is a part of its own, and its note has the row. */
#pragma once

#include "apps/delivery/transfer/transfer.h"
#include "apps/rejected/rejected.h"

enum { KEEP_CALL_MS = 30000 };

/* The records of a transfer that is a retry. An item's index is its place among them. */
struct second_try {
    Weir__RejectedStore *store;
    Weir__RejectedRecord **records; /* NULL where an id is not among them */
};

/* What a retry needs beside the source's record. Everything is borrowed. */
struct kept_row {
    struct bytes document; /* as in struct failure; empty: none */
    struct bytes origin;   /* ditto; only of a part */
    struct bytes row;      /* only of a part */
};
/* False: a later release has written its note. */
NODISCARD bool kept_row_read(const Weir__RejectedRecord *record, struct kept_row *out);
/* The part that the row has if it is not the only one of its record, unless that has an equal one. */
uint32_t kept_part_of(struct bytes row);
void kept_sort_ids(uint64_t *ids, size_t count);

/* Lines of errors. Those of an error object have no position, nor those that a worker of 1.3 has stored
 * with a function's results. They need their items. */
struct rejections {
    struct bytes lines;
    const struct item *items; /* one for each line; or NULL */
    bool has_other_place;     /* an error object or an OnFailure destination gets them too */
};

/* One attempt, on any thread of the transfer. Blocks. A redrive of error objects only notes them.
 * Errors as rejected_keep(), with a sentence for health; UNSUPPORTED only without another place. */
NODISCARD enum status transfer_keep(const struct sending *s, struct rejections rejections,
                                    struct error *error);

/* rewound.c. After a lane's window is sent: closes what earlier runs have kept of its records. Blocks.
 * False: stopped. */
bool transfer_close_rewound(struct transfer *t);

/* Appends the lines as an error object has them. NO_MEMORY. */
NODISCARD enum status transfer_publish(const struct transfer *t, struct bytes lines,
                                       struct buf *out);
/* "REASON (shardId-000000000001, sequence number 49...)", for those who may not read the record. */
void transfer_explain(const struct transfer *t, const struct item *item, struct bytes reason,
                      char out[FLOW_REASON_BYTES]);
/* The same for the first of these lines. */
void transfer_explain_first(const struct transfer *t, struct bytes lines,
                            char out[FLOW_REASON_BYTES]);
