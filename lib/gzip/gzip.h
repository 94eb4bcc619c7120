/* Gzip, for HTTP bodies and records of under 4 GiB. Pure, any thread. */
#pragma once

#include "base/bytes.h"

bool gzip_is_packed(struct bytes data);

/* Both replace the contents of *out. NO_MEMORY. */
NODISCARD enum status gzip_pack(struct bytes plain, struct buf *out);
/* Also reads concatenated members, and the zlib format.
 * After TOO_LARGE (more than `most` bytes) or CORRUPT, *out has what was unpacked until then. */
NODISCARD enum status gzip_unpack(struct bytes packed, size_t most, struct buf *out);
/* The same for deflate data without a header. What follows their end is ignored. */
NODISCARD enum status gzip_unpack_raw(struct bytes packed, size_t most, struct buf *out);
