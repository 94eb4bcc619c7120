#include "delivery/format/format.h"

#include "delivery/format/pack.h"

static const struct {
    const char *name, *extension, *encoding;
} formats_known[] = {
#define X(NAME, name, firehose, extension, encoding) {name, extension, encoding},
    FORMATS(X)
#undef X
};

const char *format_name(enum format_kind kind)
{
    return formats_known[kind].name;
}

const char *format_extension(enum format_kind kind)
{
    return formats_known[kind].extension;
}

const char *format_encoding(enum format_kind kind)
{
    return formats_known[kind].encoding;
}

enum status format_parse(struct bytes name, enum format_kind *out)
{
    for (size_t i = 0; i < FORMAT_COUNT; i++) {
        if (bytes_equal(name, bytes_of_string(formats_known[i].name))) {
            *out = (enum format_kind)i;
            return STATUS_OK;
        }
    }
    return STATUS_INVALID;
}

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
