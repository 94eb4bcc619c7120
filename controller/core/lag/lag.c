#include "controller/core/lag/lag.h"

#include <stdlib.h>
#include <string.h>

#include "base/arrivals.h"
#include "base/gaps.h"
#include "base/idmap.h"

enum { LAG_JUMP_BITS = 40 }; /* a forced recovery skips 2^40 ordinals */

struct row {
    struct idmap_node node;
    struct lag_shard shard;
    uint64_t *gaps; /* what shard.gaps points to */
    struct arrivals arrivals;
    struct arrivals *ordinals; /* the same by ordinal; NULL unless it has any */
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
        free(row->ordinals);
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
        free(((struct row *)node)->ordinals);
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

/* A record that was refused can come back, as when the retention is raised. */
static struct lag_refusal if_recent(struct lag_refusal refusal, uint64_t now_ms)
{
    return now_ms < refusal.at_ms + LAG_REFUSAL_MS ? refusal : (struct lag_refusal){0};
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
        row->arrivals.count = 0; /* a forced recovery has taken records back */
    }
    const struct lag_shard before = row->shard;
    row->shard = *shard;
    row->shard.refused_offset = if_recent(before.refused_offset, shard->reported_ms);
    row->shard.refused_ordinal = if_recent(before.refused_ordinal, shard->reported_ms);
    row->shard.gaps = gaps;
    row->shard.gap_values = values;
    arrivals_add(&row->arrivals, shard->end, shard->written_ms);
    if (shard->has_ordinals && row->ordinals == NULL) {
        row->ordinals = calloc(1, sizeof(*row->ordinals));
    }
    if (shard->has_ordinals && row->ordinals != NULL) {
        arrivals_add(row->ordinals, shard->next_ordinal, shard->written_ms);
    }
    return STATUS_OK;
}

void lag_report_refusals(struct lag *lag, uint64_t shard, struct lag_refusal offset,
                         struct lag_refusal ordinal)
{
    struct row *row = find(lag, shard);
    if (row != NULL && offset.end > row->shard.refused_offset.end) {
        row->shard.refused_offset = offset;
    }
    if (row != NULL && ordinal.end > row->shard.refused_ordinal.end) {
        row->shard.refused_ordinal = ordinal;
    }
}

/* If 10 stored records follow a moment, and the shard has 500 ordinals in 100 stored records, it is
 * taken to be 50 ordinals before the end. A recovery's jump spoils that, so then nothing is inferred. */
static void infer_ordinals(struct row *row, const struct arrivals *reported)
{
    const struct lag_shard *shard = &row->shard;
    const uint64_t ordinals = shard->next_ordinal - shard->first_ordinal;
    if (row->ordinals == NULL || !shard->has_ordinals || shard->records == 0 ||
        ordinals >> LAG_JUMP_BITS != 0) {
        return;
    }
    double each = ordinals > shard->records ? (double)ordinals / (double)shard->records : 1;
    struct arrivals inferred = {0};
    for (size_t i = 0; i < reported->count; i++) {
        double later = each * (double)lag_behind_records(shard, reported->moment[i].end);
        if (later < (double)ordinals) {
            arrivals_add(&inferred, shard->next_ordinal - (uint64_t)later, reported->moment[i].ms);
        }
    }
    arrivals_merge(row->ordinals, &inferred);
}

void lag_report_arrivals(struct lag *lag, uint64_t shard, const uint64_t *values, size_t count)
{
    struct row *row = count == 0 ? NULL : find(lag, shard);
    if (row == NULL) {
        return;
    }
    struct arrivals reported = {0};
    for (size_t i = 0; i + 1 < count; i += 2) {
        arrivals_add(&reported, values[i] < row->shard.end ? values[i] : row->shard.end,
                     values[i + 1]);
    }
    arrivals_merge(&row->arrivals, &reported);
    infer_ordinals(row, &reported);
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

bool lag_is_upper_bound(const struct lag_shard *shard, uint64_t offset, bool is_by_time)
{
    return lag_behind_records(shard, offset) > 0 &&
           (is_by_time || gaps_count_is_upper_bound(shard->gaps, shard->gap_values,
                                                    offset > shard->start ? offset : shard->start,
                                                    shard->local_start));
}

static uint64_t waited_ms(const struct arrivals *arrivals, uint64_t position, uint64_t now_ms)
{
    for (size_t i = 0; arrivals != NULL && i < arrivals->count; i++) {
        if (arrivals->moment[i].end > position) {
            return now_ms > arrivals->moment[i].ms ? now_ms - arrivals->moment[i].ms : 0;
        }
    }
    return 0;
}

uint64_t lag_behind_ms(const struct lag *lag, uint64_t shard, uint64_t offset, uint64_t now_ms)
{
    const struct row *row = find(lag, shard);
    return waited_ms(row == NULL ? NULL : &row->arrivals, offset, now_ms);
}

uint64_t lag_ordinal_behind_ms(const struct lag *lag, uint64_t shard, uint64_t ordinal,
                               uint64_t now_ms)
{
    const struct row *row = find(lag, shard);
    return waited_ms(row == NULL ? NULL : row->ordinals, ordinal, now_ms);
}

uint64_t lag_offset_at(const struct lag *lag, uint64_t shard, uint64_t time_ms)
{
    const struct row *row = find(lag, shard);
    uint64_t offset = 0;
    for (size_t i = 0;
         row != NULL && i < row->arrivals.count && row->arrivals.moment[i].ms < time_ms; i++) {
        offset = row->arrivals.moment[i].end;
    }
    return offset;
}
