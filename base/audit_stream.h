/* The internal stream into which weir-archivist copies the audit logs, so that the archive has them
 * (docs/internals/archive.md, A55). It has one shard, and its name ends with its id. A record holds
 * whole lines of one process, whose name is its key. */
#pragma once

#include <stdbool.h>
#include <string.h>

#define AUDIT_STREAM_PREFIX "_weir_audit_"

enum { AUDIT_STREAM_NAME_BYTES = 32, AUDIT_STREAM_MIB = 256 };

static inline bool stream_is_of_audit(const char *name)
{
    return strncmp(name, AUDIT_STREAM_PREFIX, sizeof(AUDIT_STREAM_PREFIX) - 1) == 0;
}
