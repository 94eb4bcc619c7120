#include "lib/sql/operator/pauses.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/hash.h"

enum { PAUSES_KEYS_MAX = 1 << 20 };

void pauses_start(struct pauses *p, int64_t complete_ms)
{
    *p = (struct pauses){.is_active = true,
                         .complete_ms = complete_ms,
                         .clock_ms = INT64_MIN,
                         .shifted_until_ms = INT64_MIN};
}

static void follow_key(struct pauses *p, uint64_t hash, int64_t end_ms)
{
    size_t count = p->keys.count;
    if (count == PAUSES_KEYS_MAX || !hash_index_reserve(&p->keys, count + 1) ||
        !ARRAY_ROOM(p->ends_ms, count, p->capacity)) {
        p->complete_ms = TIME_NEVER;
        return;
    }
    p->ends_ms[count] = end_ms;
    hash_index_append(&p->keys, hash);
}

void pauses_add_row(struct pauses *p, struct bytes key, int64_t time_ms, int64_t length_ms)
{
    struct hash_search search = {.hash = hash_name(key)};
    const int64_t end_ms = time_ms + length_ms;
    if (p->margin_ms != 0) {
        p->complete_ms = (time_ms > p->complete_ms ? time_ms : p->complete_ms) + p->margin_ms;
        p->margin_ms = 0;
    }
    if (time_ms < p->complete_ms) {
        p->shifted_until_ms = end_ms;
    } else if (hash_index_next(&p->keys, &search)) {
        if (time_ms < p->ends_ms[search.at]) {
            p->shifted_until_ms = p->ends_ms[search.at] = end_ms;
        }
    } else if (time_ms < p->complete_ms + length_ms) {
        p->shifted_until_ms = end_ms;
        follow_key(p, search.hash, end_ms);
    }
}

void pauses_release(struct pauses *p)
{
    hash_index_release(&p->keys);
    free(p->ends_ms);
    *p = (struct pauses){0};
}
