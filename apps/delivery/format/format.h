/* How an object is packed. Pure. */
#pragma once

#include "base/bytes.h"
#include "lib/delivery/spec/compression.h"

/* Appends `in` packed; the same bytes always give the same. NO_MEMORY; TOO_LARGE: zip takes 4 GiB. */
NODISCARD enum status format_pack(enum format_kind kind, struct bytes in, struct buf *out);

/* The bare data of an algorithm, as files have it that keep sizes themselves. NO_MEMORY. */
NODISCARD enum status format_deflate(struct bytes in, struct buf *out);
NODISCARD enum status format_snappy(struct bytes in, struct buf *out);
