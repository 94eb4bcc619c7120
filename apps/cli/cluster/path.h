/* Paths in the directory of weirctl certificates. */
#pragma once

#include <stdio.h>
#include <unistd.h>

#include "apps/cli/cluster/machines.h"

enum { PATH_BYTES = 1024 };

struct path {
    char text[PATH_BYTES + HOST_BYTES + 64];
};

static inline struct path path_of(const char *dir, const char *name)
{
    struct path path;
    (void)snprintf(path.text, sizeof(path.text), "%.*s/%.*s", PATH_BYTES, dir, HOST_BYTES + 32,
                   name);
    return path;
}

static inline bool exists(const char *dir, const char *name)
{
    return access(path_of(dir, name).text, F_OK) == 0;
}
