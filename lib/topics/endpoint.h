/* The URL of an HTTP subscriber, taken apart. Pure. */
#pragma once

#include "base/arena.h"

enum { ENDPOINT_BYTES_MAX = 2048 };

/* In the arena, or borrowed from the URL. */
struct endpoint {
    struct bytes shown;  /* with **** for its password */
    struct bytes bare;   /* without user and password, which could pass for a host in a policy */
    struct bytes secret; /* "USER:PASSWORD", decoded; empty: it has none */
};

/* `scheme` is "http" or "https". Returns what is wrong with the URL, or NULL. */
const char *endpoint_parse(struct bytes url, const char *scheme, struct arena *arena,
                           struct endpoint *out);
