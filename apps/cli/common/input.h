/* Files that commands are given. */
#pragma once

#include "base/bytes.h"

/* At most so many bytes of a file, or of standard input for "-". NOT_FOUND: it cannot be opened, errno
 * says why. NO_MEMORY, IO. The caller releases `out` in any case. */
NODISCARD enum status input_read(const char *path, size_t most, struct buf *out);
