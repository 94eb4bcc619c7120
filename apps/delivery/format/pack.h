/* Each format's own function, as format_pack(). Private to this folder. */
#pragma once

#include "base/bytes.h"

NODISCARD enum status pack_gzip(struct bytes in, struct buf *out);
/* One deflated entry, whose name follows from what is in it. */
NODISCARD enum status pack_zip(struct bytes in, struct buf *out);
NODISCARD enum status pack_zstd(struct bytes in, struct buf *out);
/* Blocks of 32 KiB, as snappy-java's streams (`java`) or Hadoop's codec has them. */
NODISCARD enum status pack_snappy(struct bytes in, bool java, struct buf *out);
