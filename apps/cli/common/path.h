/* Paths in the directory of weirctl certificates. */
#pragma once

#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

enum { PATH_BYTES = 1024, PATH_NAME_BYTES = 320 };

struct path {
    char text[PATH_BYTES + PATH_NAME_BYTES + 2];
};

static inline struct path path_of(const char *dir, const char *name)
{
    struct path path;
    (void)snprintf(path.text, sizeof(path.text), "%.*s/%.*s", PATH_BYTES, dir, PATH_NAME_BYTES,
                   name);
    return path;
}

static inline bool exists(const char *dir, const char *name)
{
    return access(path_of(dir, name).text, F_OK) == 0;
}
