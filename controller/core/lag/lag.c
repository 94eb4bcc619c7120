#include "controller/core/lag/lag.h"

#include <stdlib.h>
#include <string.h>

#include "base/gaps.h"
#include "base/idmap.h"

struct row {
    struct idmap_node node;
    struct lag_shard shard;
    uint64_t *gaps; /* what shard.gaps points to */
    size_t count;
    struct moment {
        uint64_t end, ms; /* all records below `end` had arrived by then */
    } moment[LAG_MOMENTS];
};

struct lag {
    struct idmap rows;
};

struct lag *lag_new(void)
{
    return calloc(1, sizeof(struct lag));
}

static struct row *find(const struct lag *lag, uint64_t shard)
{
    return (struct row *)idmap_find(&lag->rows, shard);
}

void lag_forget(struct lag *lag, uint64_t shard)
{
    struct row *row = find(lag, shard);
    if (row != NULL) {
        idmap_remove(&lag->rows, &row->node);
        free(row->gaps);
        free(row);
    }
}

void lag_sweep(struct lag *lag, bool (*is_needed)(uint64_t shard, void *context), void *context)
{
    IDMAP_FOR_EACH (node, &lag->rows) {
        if (!is_needed(node->key, context)) {
            lag_forget(lag, node->key);
        }
    }
}

void lag_clear(struct lag *lag)
{
    IDMAP_FOR_EACH (node, &lag->rows) {
        free(((struct row *)node)->gaps);
    }
    idmap_free_nodes(&lag->rows);
}

void lag_free(struct lag *lag)
{
    if (lag != NULL) {
        lag_clear(lag);
        free(lag);
    }
}

static struct row *add(struct lag *lag, uint64_t shard)
{
    struct row *row = calloc(1, sizeof(*row));
    if (row != NULL) {
        row->node.key = shard;
        idmap_insert(&lag->rows, &row->node);
    }
    return row;
}

/* The one goes whose neighbours are nearest to one another for their age. */
static void thin(struct row *row)
{
    const struct moment *m = row->moment;
    uint64_t now_ms = m[row->count - 1].ms;
    size_t least = 1;
    double least_gap = 0;
    for (size_t i = 1; i + 1 < row->count; i++) {
        double gap = (double)(m[i + 1].ms - m[i - 1].ms) / (double)(now_ms - m[i].ms + 1);
        if (i == 1 || gap < least_gap) {
            least = i;
            least_gap = gap;
        }
    }
    row->count--;
    memmove(&row->moment[least], &row->moment[least + 1],
            (row->count - least) * sizeof(row->moment[0]));
}

enum status lag_report(struct lag *lag, const struct lag_shard *shard)
{
    size_t values = shard->gap_values < GAPS_VALUES_MAX ? shard->gap_values : GAPS_VALUES_MAX;
    uint64_t *gaps = values == 0 ? NULL : malloc(values * sizeof(*gaps));
    if (values > 0 && gaps == NULL) {
        return STATUS_NO_MEMORY;
    }
    struct row *row = find(lag, shard->shard);
    row = row != NULL ? row : add(lag, shard->shard);
    if (row == NULL) {
        free(gaps);
        return STATUS_NO_MEMORY;
    }
    if (values > 0) {
        memcpy(gaps, shard->gaps, values * sizeof(*gaps));
    }
    free(row->gaps);
    row->gaps = gaps;
    if (shard->end < row->shard.end) {
        row->count = 0; /* a forced recovery has taken records back */
    }
    row->shard = *shard;
    row->shard.gaps = gaps;
    row->shard.gap_values = values;
    if (row->count > 0 && row->moment[row->count - 1].end >= shard->end) {
        return STATUS_OK;
    }
    if (row->count == LAG_MOMENTS) {
        thin(row);
    }
    row->moment[row->count++] = (struct moment){shard->end, shard->written_ms};
    return STATUS_OK;
}

const struct lag_shard *lag_find(const struct lag *lag, uint64_t shard)
{
    const struct row *row = find(lag, shard);
    return row == NULL ? NULL : &row->shard;
}

uint64_t lag_behind_records(const struct lag_shard *shard, uint64_t offset)
{
    return gaps_count_records(shard->gaps, shard->gap_values,
                              offset > shard->start ? offset : shard->start, shard->end);
}

uint64_t lag_behind_ms(const struct lag *lag, uint64_t shard, uint64_t offset, uint64_t now_ms)
{
    const struct row *row = find(lag, shard);
    for (size_t i = 0; row != NULL && i < row->count; i++) {
        if (row->moment[i].end > offset) {
            return now_ms > row->moment[i].ms ? now_ms - row->moment[i].ms : 0;
        }
    }
    return 0;
}

uint64_t lag_offset_at(const struct lag *lag, uint64_t shard, uint64_t time_ms)
{
    const struct row *row = find(lag, shard);
    uint64_t offset = 0;
    for (size_t i = 0; row != NULL && i < row->count && row->moment[i].ms < time_ms; i++) {
        offset = row->moment[i].end;
    }
    return offset;
}
