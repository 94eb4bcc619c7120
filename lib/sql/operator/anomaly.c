/* RANDOM_CUT_FOREST: each row comes out again with how odd it is among those before. */
#include <math.h>
#include <stdlib.h>

#include "base/json.h"
#include "lib/sql/operator/forest.h"
#include "lib/sql/operator/internal.h"

struct anomaly {
    struct op op;
    struct anomaly_options options;
    struct forest *forest;
    double *points; /* the last `shingle` ones, the oldest first */
    double *shares;
    uint64_t seen;
    size_t bytes;
    struct batch *out;
};

/* A missing value is the one before. */
static void take_point(struct anomaly *a, const struct batch *batch, size_t row)
{
    size_t count = a->options.column_count, last = (a->options.shingle - 1) * count;
    memmove(a->points, a->points + count, last * sizeof(*a->points));
    for (size_t i = 0; i < count; i++) {
        const struct column *column = &batch->columns[a->options.columns[i]];
        struct type type = a->options.types[a->options.columns[i]];
        double number = type_is_double(type)
                            ? column->cells[row].number
                            : (double)column->cells[row].integer / (double)power_of_ten(type.scale);
        if (!column->nulls[row] && isfinite(number)) {
            a->points[last + i] = number;
        }
    }
}

static void put_number(struct json *json, const char *key, double number)
{
    char room[CELL_TEXT_BYTES];
    size_t size = double_print(round(number * 10000) / 10000, room);
    json_text(json, key, bytes_of(room, size));
}

/* {"column":{"DIRECTION":"HIGH","STRENGTH":"…","ATTRIBUTION_SCORE":"…"},…} */
static struct bytes explain(struct anomaly *a)
{
    struct json json = {.compact = true};
    size_t count = a->options.column_count;
    double all = 0;
    for (size_t i = 0; i < 2 * count * a->options.shingle; i++) {
        all += a->shares[i];
    }
    json_object_begin(&json, NULL);
    for (size_t i = 0; i < count; i++) {
        double low = 0, high = 0;
        for (size_t k = i; k < count * a->options.shingle; k += count) {
            low += a->shares[2 * k];
            high += a->shares[2 * k + 1];
        }
        json_key(&json, a->options.names[i]);
        json_object_begin(&json, NULL);
        json_string(&json, "DIRECTION", low > high ? "LOW" : "HIGH");
        put_number(&json, "STRENGTH", all > 0 ? fabs(high - low) / all : 0);
        put_number(&json, "ATTRIBUTION_SCORE", low + high);
        json_object_end(&json);
    }
    json_object_end(&json);
    struct bytes text = arena_copy(&a->op.texts, buf_bytes(&json.out));
    json_release(&json);
    return text;
}

static void anomaly_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct anomaly *a = CONTAINER_OF(op, struct anomaly, op);
    size_t width = rows->batch->width;
    EACH_ROW(rows, r)
    {
        size_t to = a->out->count;
        batch_copy_row(rows->batch, r, a->out, to, 0);
        take_point(a, rows->batch, r);
        double score = 0;
        memset(a->shares, 0, 2 * a->options.column_count * a->options.shingle * sizeof(*a->shares));
        if (++a->seen >= a->options.shingle) {
            score = forest_score(a->forest, a->points, a->options.explains ? a->shares : NULL);
            forest_add(a->forest, a->points);
        }
        a->out->columns[width].cells[to].number = score;
        if (a->options.explains) {
            a->out->columns[width + 1].cells[to].text = explain(a);
        }
        a->out->count++;
    }
    output_flush(op, a->out);
    operator_count(op, a->bytes);
}

static void anomaly_persist(struct op *op, struct archive *archive)
{
    struct anomaly *a = CONTAINER_OF(op, struct anomaly, op);
    a->seen = archive_count(archive, a->seen, UINT64_MAX);
    archive_doubles(archive, a->points, a->options.column_count * a->options.shingle);
    forest_persist(a->forest, archive);
    operator_count(op, a->bytes);
}

static void anomaly_describe(struct op *op, struct lineage *l)
{
    const struct anomaly_options *o = &CONTAINER_OF(op, struct anomaly, op)->options;
    lineage_number(l, (int64_t)o->trees);
    lineage_number(l, (int64_t)o->sample);
    lineage_number(l, (int64_t)o->shingle);
    lineage_number(l, o->decay);
    lineage_columns(l, o->columns, o->column_count);
    lineage_pass(l, 0, op->width);
}

static void anomaly_release(struct op *op)
{
    struct anomaly *a = CONTAINER_OF(op, struct anomaly, op);
    forest_free(a->forest);
    free(a->points);
    free(a->shares);
}

struct op *anomaly_new(struct arena *arena, size_t width, const struct anomaly_options *options)
{
    static const struct operator_kind kind = {.name = "random cut forest",
                                              .rows = anomaly_rows,
                                              .reach = reach_of_values,
                                              .persist = anomaly_persist,
                                              .describe = anomaly_describe,
                                              .release = anomaly_release};
    struct anomaly *a = arena_take(arena, sizeof(*a));
    if (!a || !(a->out = batch_new(arena, width + 1 + options->explains))) {
        return NULL;
    }
    struct forest_options forest = {options->trees, options->sample,
                                    options->column_count * options->shingle,
                                    (double)options->decay};
    a->op.kind = &kind;
    a->options = *options;
    a->bytes = forest_bytes(&forest);
    a->forest = forest_new(&forest, options->seed);
    a->points = calloc(forest.dimensions, sizeof(*a->points));
    a->shares = calloc(forest.dimensions * 2, sizeof(*a->shares));
    if (!a->forest || !a->points || !a->shares) {
        anomaly_release(&a->op);
        return NULL;
    }
    return &a->op;
}
