/* HOTSPOTS: groups of near points among the last ones. Points are near when no coordinate differs by
 * more than the radius; a point with enough near ones joins its group with theirs. */
#include <math.h>
#include <stdlib.h>

#include "base/json.h"
#include "lib/sql/operator/internal.h"

struct hotspots {
    struct op op;
    struct hotspot_options options;
    double *points; /* a ring of `window` */
    size_t *groups; /* of each point: which one it belongs to; SIZE_MAX: none */
    size_t seen;
    struct batch *out;
};

static bool are_near(const struct hotspots *h, const double *a, const double *b)
{
    for (size_t i = 0; i < h->options.column_count; i++) {
        if (fabs(a[i] - b[i]) > h->options.radius) {
            return false;
        }
    }
    return true;
}

/* All points that can be reached from the newest one over dense ones. */
static size_t grow(struct hotspots *h, size_t count, size_t newest, size_t *queue)
{
    size_t dimensions = h->options.column_count, size = 1;
    for (size_t i = 0; i < count; i++) {
        h->groups[i] = SIZE_MAX;
    }
    queue[0] = newest;
    h->groups[newest] = 0;
    for (size_t next = 0; next < size; next++) {
        const double *point = h->points + queue[next] * dimensions;
        size_t before = size, near = 0;
        for (size_t i = 0; i < count; i++) {
            if (are_near(h, point, h->points + i * dimensions)) {
                near++;
                if (h->groups[i] == SIZE_MAX) {
                    h->groups[i] = 0;
                    queue[size++] = i;
                }
            }
        }
        if (near < h->options.minimum) { /* at the edge: it brings no others */
            for (size_t i = before; i < size; i++) {
                h->groups[queue[i]] = SIZE_MAX;
            }
            size = before;
        }
    }
    return size;
}

static void put_values(struct json *json, const char *key, const double *values, size_t count)
{
    json_array_begin(json, key);
    for (size_t i = 0; i < count; i++) {
        char room[CELL_TEXT_BYTES];
        size_t size = double_print(values[i], room);
        json_raw(json, NULL, bytes_of(room, size));
    }
    json_array_end(json);
}

/* [{"density":…,"minValues":[…],"maxValues":[…]}]: the one that the newest point is in. */
static struct bytes describe(struct hotspots *h, size_t count, size_t newest)
{
    struct json json = {.compact = true};
    size_t dimensions = h->options.column_count;
    size_t *queue = arena_take(&h->op.texts, count * sizeof(*queue));
    double *low = arena_take(&h->op.texts, 2 * dimensions * sizeof(*low));
    size_t size = queue && low ? grow(h, count, newest, queue) : 0;
    json_array_begin(&json, NULL);
    if (low && size >= h->options.minimum) {
        double *high = low + dimensions, volume = 1;
        for (size_t i = 0; i < dimensions; i++) {
            low[i] = INFINITY;
            high[i] = -INFINITY;
            for (size_t k = 0; k < size; k++) {
                low[i] = fmin(low[i], h->points[queue[k] * dimensions + i]);
                high[i] = fmax(high[i], h->points[queue[k] * dimensions + i]);
            }
            volume *= fmax(high[i] - low[i], h->options.radius);
        }
        char room[CELL_TEXT_BYTES];
        size_t length = double_print((double)size / volume, room);
        json_object_begin(&json, NULL);
        json_raw(&json, "density", bytes_of(room, length));
        put_values(&json, "minValues", low, dimensions);
        put_values(&json, "maxValues", high, dimensions);
        json_object_end(&json);
    }
    json_array_end(&json);
    struct bytes text = arena_copy(&h->op.texts, buf_bytes(&json.out));
    json_release(&json);
    return text;
}

static void hotspots_rows(struct op *op, unsigned side, const struct rows *rows)
{
    (void)side;
    struct hotspots *h = CONTAINER_OF(op, struct hotspots, op);
    size_t dimensions = h->options.column_count;
    EACH_ROW(rows, r)
    {
        size_t at = h->seen++ % h->options.window, to = h->out->count++;
        size_t count = h->seen < h->options.window ? h->seen : h->options.window;
        batch_copy_row(rows->batch, r, h->out, to, 0);
        for (size_t i = 0; i < dimensions; i++) {
            const struct column *column = &rows->batch->columns[h->options.columns[i]];
            struct type type = h->options.types[h->options.columns[i]];
            double number = type_is_double(type) ? column->cells[r].number
                                                 : (double)column->cells[r].integer /
                                                       (double)power_of_ten(type.scale);
            h->points[at * dimensions + i] = column->nulls[r] ? 0 : number;
        }
        h->out->columns[rows->batch->width].cells[to].text = describe(h, count, at);
    }
    output_flush(op, h->out);
}

static void hotspots_persist(struct op *op, struct archive *archive)
{
    struct hotspots *h = CONTAINER_OF(op, struct hotspots, op);
    h->seen = archive_count(archive, h->seen, SIZE_MAX);
    archive_doubles(archive, h->points, h->options.window * h->options.column_count);
}

static void hotspots_describe(struct op *op, struct lineage *l)
{
    const struct hotspot_options *o = &CONTAINER_OF(op, struct hotspots, op)->options;
    lineage_number(l, (int64_t)o->window);
    lineage_number(l, (int64_t)o->minimum);
    lineage_number(l, (union cell){.number = o->radius}.integer);
    lineage_columns(l, o->columns, o->column_count);
    lineage_pass(l, 0, op->width);
}

static void hotspots_release(struct op *op)
{
    struct hotspots *h = CONTAINER_OF(op, struct hotspots, op);
    free(h->points);
    free(h->groups);
}

struct op *hotspots_new(struct arena *arena, size_t width, const struct hotspot_options *options)
{
    static const struct operator_kind kind = {.name = "hotspots",
                                              .rows = hotspots_rows,
                                              .reach = reach_of_values,
                                              .persist = hotspots_persist,
                                              .describe = hotspots_describe,
                                              .release = hotspots_release};
    struct hotspots *h = arena_take(arena, sizeof(*h));
    if (!h || !(h->out = batch_new(arena, width + 1))) {
        return NULL;
    }
    h->op.kind = &kind;
    h->options = *options;
    h->points = calloc(options->window * options->column_count, sizeof(*h->points));
    h->groups = calloc(options->window, sizeof(*h->groups));
    if (!h->points || !h->groups) {
        hotspots_release(&h->op);
        return NULL;
    }
    return &h->op;
}
