#include "lib/process/memory.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/minmax.h"

#if defined(__GLIBC__)
#    include <malloc.h>
#endif

void process_keep_memory(int mapped_from, int kept_free)
{
#if defined(__GLIBC__)
    (void)mallopt(M_MMAP_THRESHOLD, mapped_from);
    (void)mallopt(M_TRIM_THRESHOLD, kept_free);
#else
    (void)mapped_from;
    (void)kept_free;
#endif
}

/* UINT64_MAX: there is no such file, or it says "max". */
static uint64_t limit_in(const char *path)
{
    char text[32] = "", *end;
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return UINT64_MAX;
    }
    bool is_read = fgets(text, sizeof(text), file) != NULL;
    (void)fclose(file);
    uint64_t limit = strtoull(text, &end, 10);
    return is_read && end != text ? limit : UINT64_MAX;
}

/* Of a group and those above it; a container may see its own as the topmost. Uses `group` up. */
static uint64_t limit_of(const char *root, const char *mount, char *group, const char *name)
{
    uint64_t limit = UINT64_MAX;
    for (char *end = group + strcspn(group, "\n"); end != NULL; end = strrchr(group, '/')) {
        char path[2 * PATH_MAX];
        *end = '\0';
        (void)snprintf(path, sizeof(path), "%s/sys/fs/cgroup%s%s/%s", root, mount, group, name);
        limit = min_u64(limit, limit_in(path));
    }
    return limit;
}

uint64_t process_memory_bytes(const char *root)
{
    uint64_t bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    char line[PATH_MAX];
    (void)snprintf(line, sizeof(line), "%s/proc/self/cgroup", root);
    FILE *groups = fopen(line, "re");
    if (groups == NULL) {
        return bytes;
    }
    while (fgets(line, sizeof(line), groups) != NULL) {
        char *first = strstr(line, ":memory:");
        if (first != NULL) {
            char *group = first + strlen(":memory:");
            bytes = min_u64(bytes, limit_of(root, "/memory", group, "memory.limit_in_bytes"));
        } else if (strncmp(line, "0::", 3) == 0) {
            bytes = min_u64(bytes, limit_of(root, "", line + 3, "memory.max"));
        }
    }
    (void)fclose(groups);
    return bytes;
}
