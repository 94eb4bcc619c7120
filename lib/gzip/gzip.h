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

/* Unpacks a file of any size, piece by piece. One thread at a time. */
struct gzip_stream;
struct gzip_stream *gzip_stream_new(void);         /* NULL when out of memory */
void gzip_stream_free(struct gzip_stream *stream); /* NULL is fine */
/* Cuts what it has used off *packed, and appends up to 64 KiB. CORRUPT, NO_MEMORY. */
NODISCARD enum status gzip_stream_unpack(struct gzip_stream *stream, struct bytes *packed,
                                         struct buf *out);
/* Whether the file may end here. */
bool gzip_stream_is_complete(const struct gzip_stream *stream);
