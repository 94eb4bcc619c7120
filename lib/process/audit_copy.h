/* Hands the lines of an audit log to the worker that copies them (docs/internals/archive.md, A55). The
 * file `copied` beside the log says how far that has come, so any worker can go on. Losing that file
 * only repeats lines. Thread: the audit log's. */
#pragma once

#include "base/bytes.h"
#include "lib/process/audit.h"

/* Files are renamed, so one is known by its first line. */
struct audit_position {
    uint64_t file, offset; /* file 0: before all lines */
};

struct audit_files {
    const char *directory;
    const char *paths[AUDIT_FILES]; /* the oldest first; some may not exist */
};

/* Notes that all before *position is copied, unless that is zeros. Then appends up to 512 KiB of whole
 * lines after what is copied, and sets *position to their end. *out_has_skipped: lines before them were
 * deleted and never copied. IO, NO_MEMORY. */
NODISCARD enum status audit_copy_next(const struct audit_files *files,
                                      struct audit_position *position, struct buf *out,
                                      bool *out_has_skipped);
