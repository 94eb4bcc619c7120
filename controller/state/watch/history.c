#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "controller/state/watch/internal.h"

static struct change *change_at(const struct history *history, uint32_t index)
{
    return &history->change[ring_at(&history->ring, index)];
}

/* Makes room by forgetting the oldest version, whole: half of one would be a lie. */
static void forget_oldest(struct history *history)
{
    uint64_t version = change_at(history, 0)->version;
    while (history->ring.count > 0 && change_at(history, 0)->version == version) {
        ring_pop(&history->ring);
    }
    history->floor = version;
}

enum status history_add(struct history *history, uint64_t count_max, struct change change)
{
    if (change.version <= history->floor) {
        return STATUS_OK; /* its version has been forgotten while it was being added */
    }
    while (history->ring.count >= count_max) {
        forget_oldest(history);
        if (change.version <= history->floor) {
            return STATUS_OK;
        }
    }
    if (!RING_ROOM(&history->ring, history->change, 1, 1024)) {
        return STATUS_NO_MEMORY;
    }
    history->change[ring_push(&history->ring)] = change;
    return STATUS_OK;
}

void history_reset(struct history *history, uint64_t version)
{
    history->ring.count = 0;
    history->floor = version;
}

static int compare_ids(const void *a, const void *b)
{
    const uint64_t *x = a, *y = b;
    return *x < *y ? -1 : *x > *y;
}

enum status history_ids(const struct history *history, uint64_t from, enum change_kind kind,
                        uint64_t **out_ids, size_t *out_count)
{
    CHECK(from >= history->floor);
    uint32_t begin = history->ring.count;
    while (begin > 0 && change_at(history, begin - 1)->version > from) {
        begin--;
    }
    uint64_t *ids = calloc(history->ring.count - begin + (size_t)1, sizeof(*ids));
    if (ids == NULL) {
        return STATUS_NO_MEMORY;
    }
    size_t count = 0;
    for (uint32_t i = begin; i < history->ring.count; i++) {
        const struct change *change = change_at(history, i);
        if (change->kind == kind) {
            ids[count++] = change->id;
        }
    }
    qsort(ids, count, sizeof(*ids), compare_ids);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || ids[kept - 1] != ids[i]) {
            ids[kept++] = ids[i];
        }
    }
    *out_ids = ids;
    *out_count = kept;
    return STATUS_OK;
}
