#include "lib/process/aside.h"

#include <dirent.h>
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/metrics.h"
#include "base/set_aside.h"
#include "base/trace.h"

enum { ASIDE_PARENTS_MAX = 64, ASIDE_NAMED_MAX = 16, ASIDE_PATH_BYTES = 1024, ASIDE_LOOK_S = 2 };

struct aside_list {
    size_t count;
    struct {
        char path[ASIDE_PATH_BYTES];
        bool is_spare;
    } named[ASIDE_NAMED_MAX];
};

static struct {
    char *parents[ASIDE_PARENTS_MAX];
    size_t parent_count;
    _Atomic uint64_t expired_ms, dismissed_ms;
    pthread_mutex_t lock; /* of the list */
    struct aside_list list;
} aside = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* False: the name is somebody else's, such as "set-aside-1700000000.saved". */
static bool aside_parse(const char *name, uint64_t *out_time_s, bool *out_is_spare)
{
    if (strncmp(name, SET_ASIDE_PREFIX, strlen(SET_ASIDE_PREFIX)) != 0) {
        return false;
    }
    const char *time = name + strlen(SET_ASIDE_PREFIX), *rest = time + strspn(time, "0123456789");
    *out_time_s = strtoull(time, NULL, 10);
    *out_is_spare = strcmp(rest, SET_ASIDE_SPARE) == 0;
    return rest > time && (*out_is_spare || rest[0] == '\0');
}

/* One step for each look, so the list has what a step has failed to remove. */
static void aside_tend(const char *parent, const char *name, struct aside_list *list)
{
    char path[ASIDE_PATH_BYTES], spare[ASIDE_PATH_BYTES + sizeof(SET_ASIDE_SPARE)];
    uint64_t time_s = 0;
    bool is_spare = false;
    if (!aside_parse(name, &time_s, &is_spare) ||
        snprintf(path, sizeof(path), "%s/%s", parent, name) >= (int)sizeof(path)) {
        return;
    }
    if (!is_spare && time_s < (atomic_load(&aside.dismissed_ms) + 999) / 1000) {
        (void)snprintf(spare, sizeof(spare), "%s" SET_ASIDE_SPARE, path);
        (void)rename(path, spare);
    } else if (is_spare && time_s < atomic_load(&aside.expired_ms) / 1000) {
        set_aside_discard(parent, name);
        if (access(path, F_OK) != 0) {
            trace(TRACE_INFO, "site", "%s has expired, and is deleted", path);
            return;
        }
    }
    if (list->count < ASIDE_NAMED_MAX) {
        memcpy(list->named[list->count].path, path, sizeof(path));
        list->named[list->count++].is_spare = is_spare;
    }
}

/* False: none is left. */
static bool aside_look(void)
{
    struct aside_list list = {0};
    bool is_sure = true;
    for (size_t i = 0; i < aside.parent_count; i++) {
        DIR *listing = opendir(aside.parents[i]);
        if (listing == NULL) {
            is_sure &= errno == ENOENT;
            continue;
        }
        for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
            aside_tend(aside.parents[i], entry->d_name, &list);
        }
        (void)closedir(listing);
    }
    (void)pthread_mutex_lock(&aside.lock);
    aside.list = list;
    (void)pthread_mutex_unlock(&aside.lock);
    return list.count > 0 || !is_sure;
}

static void *aside_run(void *unused)
{
    do {
        (void)sleep(ASIDE_LOOK_S);
    } while (aside_look());
    return unused;
}

void aside_open(const char *const *data_dirs, size_t count)
{
    pthread_t thread;
    if (aside.parent_count > 0) {
        return;
    }
    for (size_t i = 0; i < count && i < ASIDE_PARENTS_MAX; i++) {
        aside.parents[aside.parent_count] = strdup(data_dirs[i]);
        aside.parent_count += aside.parents[aside.parent_count] != NULL;
    }
    if (aside_look() && pthread_create(&thread, NULL, aside_run, NULL) == 0) {
        (void)pthread_detach(thread);
    }
}

void aside_obey(uint64_t expired_ms, uint64_t dismissed_ms)
{
    atomic_store(&aside.expired_ms, expired_ms);
    atomic_store(&aside.dismissed_ms, dismissed_ms);
}

void aside_write_metrics(struct metrics *m)
{
    (void)pthread_mutex_lock(&aside.lock);
    metrics_family(m, "weir_set_aside_lost", METRIC_GAUGE,
                   "A directory with a replaced primary's data. 1: it may have lost records.");
    for (size_t i = 0; i < aside.list.count; i++) {
        metrics_put(m, aside.list.named[i].is_spare ? 0 : 1, "path", aside.list.named[i].path,
                    NULL);
    }
    (void)pthread_mutex_unlock(&aside.lock);
}
