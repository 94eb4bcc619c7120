#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "controller/state/watch/internal.h"

size_t rows_lower(const struct rows *rows, uint64_t id)
{
    ARRAY_SEARCH(size_t, low, rows->count, rows->id[low] < id);
    return low;
}

void *rows_get(const struct rows *rows, uint64_t id)
{
    size_t at = rows_lower(rows, id);
    return at < rows->count && rows->id[at] == id ? rows->row[at] : NULL;
}

static bool reserve(struct rows *rows, size_t count)
{
    while (rows->capacity < count) {
        size_t capacity = rows->capacity;
        if (!ARRAY_ROOM(rows->id, capacity, capacity) ||
            !ARRAY_ROOM(rows->row, rows->capacity, rows->capacity)) {
            return false;
        }
    }
    return true;
}

static void move_tail(struct rows *rows, size_t from, size_t to)
{
    memmove(rows->id + to, rows->id + from, (rows->count - from) * sizeof(*rows->id));
    memmove(rows->row + to, rows->row + from, (rows->count - from) * sizeof(*rows->row));
}

bool rows_set(struct rows *rows, uint64_t id, void *row)
{
    if (rows_get(rows, id) == row) {
        return true;
    }
    rows_delete(rows, id, id + 1);
    return row == NULL || rows_merge(rows, &(struct rows){.id = &id, .row = &row, .count = 1});
}

bool rows_merge(struct rows *rows, struct rows *more)
{
    size_t count = rows->count + more->count;
    if (!reserve(rows, count)) {
        return false;
    }
    /* From the last on: `rows` shrinks to those that have not moved. */
    while (more->count > 0) {
        size_t last = --more->count, at = rows_lower(rows, more->id[last]);
        move_tail(rows, at, at + last + 1);
        rows->id[at + last] = more->id[last];
        rows->row[at + last] = more->row[last];
        rows->count = at;
    }
    rows->count = count;
    return true;
}

void rows_delete(struct rows *rows, uint64_t first, uint64_t end)
{
    size_t from = rows_lower(rows, first), to = rows_lower(rows, end);
    if (from < to) {
        move_tail(rows, to, from);
        rows->count -= to - from;
    }
}

void rows_release(struct rows *rows)
{
    free(rows->id);
    free(rows->row);
    *rows = (struct rows){0};
}
