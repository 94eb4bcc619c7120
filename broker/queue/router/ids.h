/* What clients see of a ledger's offsets: message ids, sequence numbers and receipt handles. Any
 * broker can read what another has written, also across releases. Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "proto/wire/message_id.h"

enum { RECEIPT_HANDLE_BYTES = 61 }; /* with the terminating zero */

/* It has 20 digits, and rises within a message group even when the layout changes. */
static inline uint64_t message_sequence_number(uint32_t layout, uint64_t id)
{
    return UINT64_C(10000000000000000000) + ((uint64_t)layout << 48) + id;
}

struct receipt_handle {
    uint64_t queue, part, id, receipt;
    uint32_t layout, shard;
    bool dead; /* of a built-in dead letter */
};

/* A checksum detects a handle that was cut or altered. It is no signature: permissions decide who
 * may delete. */
void receipt_handle_write(const struct receipt_handle *handle, char out[RECEIPT_HANDLE_BYTES]);
bool receipt_handle_read(const char *text, struct receipt_handle *out);
