/* The options of weir-archivist fetch-state, and the store that they name. Private to this folder. */
#pragma once

#include <string.h>

#include "lib/delivery/spec/target.h"

struct fetch_options {
    char *credentials_file, *target, *proxy, *proxy_hosts;
    char *s3, *region, *ca_file, *folder, *bucket, *prefix, *cluster, *line, *state, *out;
    char *cluster_key_file;
    bool allow_clear, path_style, list, dry_run, json;
};

/* False: it does not fit. `text` may be NULL. */
static inline bool copy_text(char *to, size_t size, const char *text)
{
    size_t length = text != NULL ? strlen(text) : 0, kept = length < size ? length : size - 1;
    memcpy(to, text != NULL ? text : "", kept);
    to[kept] = '\0';
    return kept == length;
}

NODISCARD enum status fetch_make_target(const struct fetch_options *o, struct target *t,
                                        struct error *error);
/* INVALID: they do not go together. */
NODISCARD enum status fetch_check_options(const struct fetch_options *o, struct error *error);
