#include "apps/delivery/format/format.h"

#include "apps/delivery/format/pack.h"

enum status format_pack(enum format_kind kind, struct bytes in, struct buf *out)
{
    switch (kind) {
    case FORMAT_GZIP:
        return pack_gzip(in, out);
    case FORMAT_ZIP:
        return pack_zip(in, out);
    case FORMAT_ZSTD:
        return pack_zstd(in, out);
    case FORMAT_SNAPPY:
        return pack_snappy(in, true, out);
    case FORMAT_HADOOP_SNAPPY:
        return pack_snappy(in, false, out);
    case FORMAT_PLAIN:
    case FORMAT_COUNT:
    default:
        return buf_append(out, in.data, in.size);
    }
}
