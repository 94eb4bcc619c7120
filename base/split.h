/* Takes text apart into words, and compares them. Pure. */
#pragma once

#include "base/bytes.h"

/* Takes what precedes the separator, and the separator, off the front of *rest. */
static inline struct bytes bytes_split(struct bytes *rest, char separator)
{
    const uint8_t *end = rest->size == 0 ? NULL : memchr(rest->data, separator, rest->size);
    struct bytes first = end == NULL ? *rest : bytes_of(rest->data, (size_t)(end - rest->data));
    *rest = end == NULL ? bytes_of_string("") : bytes_of(end + 1, rest->size - first.size - 1);
    return first;
}

static inline bool bytes_are(struct bytes bytes, const char *text)
{
    return bytes_equal(bytes, bytes_of_string(text));
}
