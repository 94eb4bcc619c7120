#include "base/shard_names.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"

enum { NAMES_MAX = 20000, FORGOTTEN_AT_ONCE = 1000 };

struct stream_name {
    uint32_t stream;
    char name[STREAM_NAME_MAX + 1];
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct stream_name *names; /* by stream, ascending */
static size_t name_count, name_capacity;

/* The first that is not below `stream`. */
static size_t place_of(uint32_t stream)
{
    size_t low = 0, high = name_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (names[middle].stream < stream) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

void shard_names_learn(uint32_t stream, const char *name)
{
    (void)pthread_mutex_lock(&lock);
    size_t at = place_of(stream);
    bool is_there = at < name_count && names[at].stream == stream;
    if (!is_there && name_count == NAMES_MAX) {
        name_count -= FORGOTTEN_AT_ONCE;
        memmove(names, names + FORGOTTEN_AT_ONCE, name_count * sizeof(*names));
        at = place_of(stream);
    }
    if (!is_there && ARRAY_ROOM(names, name_count, name_capacity)) {
        memmove(names + at + 1, names + at, (name_count - at) * sizeof(*names));
        name_count++;
        names[at].stream = stream;
        is_there = true;
    }
    if (is_there) { /* else there is no memory, and it is told by its number */
        (void)snprintf(names[at].name, sizeof(names[at].name), "%s", name);
    }
    (void)pthread_mutex_unlock(&lock);
}

const char *shard_name(uint64_t shard, char out[SHARD_NAME_BYTES])
{
    uint32_t stream = (uint32_t)(shard >> 32), number = (uint32_t)shard;
    (void)pthread_mutex_lock(&lock);
    size_t at = place_of(stream);
    if (at < name_count && names[at].stream == stream) {
        (void)snprintf(out, SHARD_NAME_BYTES, "%s/%u", names[at].name, number);
    } else {
        (void)snprintf(out, SHARD_NAME_BYTES, "%u/%u", stream, number);
    }
    (void)pthread_mutex_unlock(&lock);
    return out;
}
