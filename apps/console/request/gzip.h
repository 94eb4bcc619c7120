/* Gzip, for replies and for records. Pure. */
#pragma once

#include "base/bytes.h"

bool gzip_is_packed(struct bytes data);

/* Both replace the contents of *out. NO_MEMORY. */
NODISCARD enum status gzip_pack(struct bytes plain, struct buf *out);
/* After TOO_LARGE (more than `most` bytes) or CORRUPT, *out has what was unpacked until then. */
NODISCARD enum status gzip_unpack(struct bytes packed, size_t most, struct buf *out);
