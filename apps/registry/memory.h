/* What the workers of a delivery or an SQL application learn from its records, and must all know in all
 * runs. It is a definition with the flow's name, and is deleted with the flow. Calls block. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"

enum { MEMORY_AGAIN_MS = 10000 }; /* the pause after DENIED */

struct weir_client;

struct flow_memory {
    struct weir_client *client;
    const char *kind;
    const char *name; /* of the flow */
    uint64_t owner;   /* the ID of the flow's definition */
    uint32_t timeout_ms;
};

/* Appends the text that is to replace `stored`, or nothing if that can stay. False: out of memory. */
typedef bool memory_change_fn(void *context, struct bytes stored, struct buf *out);

/* Reads the text, which is empty at first, and stores the change. If another worker was faster, `change` is
 * called again. Each failure has a message:
 *
 * DENIED            it cannot be stored: the upgrade from 1.3 is not finished, or the flow is deleted
 * TOO_LARGE, LIMIT  as in <weir/definitions.h>
 * UNAVAILABLE       any other */
NODISCARD enum status memory_change(const struct flow_memory *memory, memory_change_fn *change,
                                    void *context, struct error *error);
