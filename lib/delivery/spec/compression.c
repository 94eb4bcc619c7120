#include "lib/delivery/spec/compression.h"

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
