/* The options of `archive set` that concern the recovery key. For one thread. */
#pragma once

#include "apps/cli/common/program.h"
#include "lib/archive_file/recovery_key.h"
#include "proto/schema/archive.pb-c.h"

/* What the cluster gets. It has no secret. */
struct recovery_change {
    char public[RECOVERY_PUBLIC_BYTES]; /* "": nothing changes */
    char id[RECOVERY_ID_BYTES];
    struct buf ca; /* its box; may be empty */
    uint8_t ca_id[SHA256_BYTES];
    bool has_secret; /* the command has read it */
};
void recovery_change_release(struct recovery_change *change);

bool recovery_has_options(const struct program *program);
/* Reads the key and the CA, and may ask the cluster. `out` then points into `change`. Prints an error,
 * and returns the exit code. */
int recovery_change_read(struct program *program, struct recovery_change *change,
                         Weir__ArchiveSettings *out);
/* After the change: tells the operator what to keep. */
void recovery_change_advise(const struct recovery_change *change);
