/* The console's front end, compiled into the program. ./bundle generates the definitions. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Constant for the life of the process, so any thread may read it. */
struct web_asset {
    const char *path;    /* "/index.html", "/assets/main-HASH.js" */
    const char *type;    /* for Content-Type */
    const uint8_t *gzip; /* the content, for Content-Encoding: gzip */
    size_t gzip_size;    /* bytes */
    bool immutable;      /* the path contains a hash of the content */
};

extern const struct web_asset web_assets[];
extern const size_t web_asset_count;
