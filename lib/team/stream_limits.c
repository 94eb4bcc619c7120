#include "lib/team/stream_limits.h"

#include <stddef.h>

/* In the order of their bits, which are stored. */
static const struct stream_limit {
    const char *name;
    size_t offset;
} stream_limits[] = {
    {"write_bytes", offsetof(Weir__StreamLimits, write_bytes)},
    {"write_records", offsetof(Weir__StreamLimits, write_records)},
    {"read_bytes", offsetof(Weir__StreamLimits, read_bytes)},
    {"read_calls", offsetof(Weir__StreamLimits, read_calls)},
    {"iterator_calls", offsetof(Weir__StreamLimits, iterator_calls)},
    {"subscription_bytes", offsetof(Weir__StreamLimits, subscription_bytes)},
};
enum { STREAM_LIMITS = sizeof(stream_limits) / sizeof(*stream_limits) };

static uint64_t stream_limit_value(const Weir__StreamLimits *limits, unsigned index)
{
    return limits == NULL ? 0
                          : *(const uint64_t *)(const void *)((const char *)limits +
                                                              stream_limits[index].offset);
}

uint32_t stream_limits_changed(const Weir__StreamAttributes *stream,
                               const Weir__StreamLimits *wanted)
{
    uint32_t changed = 0;
    for (unsigned i = 0; i < STREAM_LIMITS; i++) {
        if (stream_limit_value(stream->limits, i) != stream_limit_value(wanted, i)) {
            changed |= 1u << i;
        }
    }
    return changed;
}

const char *stream_limits_reserved(const Weir__StreamAttributes *stream,
                                   const Weir__StreamLimits *wanted)
{
    uint32_t foreign = stream_limits_changed(stream, wanted) & ~stream->user_limits;
    for (unsigned i = 0; i < STREAM_LIMITS; i++) {
        uint64_t value = stream_limit_value(stream->limits, i);
        if ((foreign >> i & 1) != 0 && value != 0 && value != UINT64_MAX) {
            return stream_limits[i].name;
        }
    }
    return NULL;
}
