/* Data needs kms:Decrypt on the key that it was written under (docs/decisions/0046-former-keys.md).
 * An operation's rule decides the resource's current key; these functions decide the others, and
 * count on that. Pure. `why` is as in access_decide(), and labels are as in queue_keys.h. */
#pragma once

#include "lib/access/access.h"
#include "proto/schema/queue_keys.h"

/* The id of the key for new data. Empty: none, one that needs no permission, or `stream` is NULL. */
const char *access_current_key(const Weir__StreamAttributes *stream);

/* The label of a stream's records under a version of its data key; 0: unencrypted records. */
void access_record_key(const Weir__StreamAttributes *stream, uint32_t version,
                       char out[KEY_LABEL_BYTES]);
/* The label of the messages in a layout. `ledger` is that of any of its parts. */
void access_layout_key(const Weir__QueueRow *row, const Weir__QueueLayout *layout,
                       const Weir__StreamAttributes *ledger, char out[KEY_LABEL_BYTES]);

NODISCARD enum access_verdict access_decide_label(const struct access_caller *caller,
                                                  const struct access_resource *resource,
                                                  const char *label, char *why);

/* Whole batches, decrypted or not. */
struct access_batches {
    const struct bytes *pieces;
    uint32_t piece_count;
    uint64_t since_ms; /* the caller does not get those that arrived earlier */
    uint32_t key_id;   /* of further ones that are not at hand; 0: none */
};
/* `resource` is their stream or a consumer of it. Only needed if that has former_keys. */
NODISCARD enum access_verdict access_decide_batches(const struct access_caller *caller,
                                                    const struct access_resource *resource,
                                                    struct access_batches batches, char *why);
