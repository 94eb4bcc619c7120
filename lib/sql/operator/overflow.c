#include "lib/sql/operator/overflow.h"

#include "base/crc32c.h"

enum { PARTITIONS = 64 };

bool overflow_init(struct overflow *o, struct aggregation *of_aggregation, struct arena *arena)
{
    size_t terms = of_aggregation->terms->count, width = terms + of_aggregation->count;
    o->aggregation = of_aggregation;
    map_init(&o->log, of_aggregation->op);
    map_init_hashed(&o->groups, of_aggregation->op);
    map_init(&o->results, of_aggregation->op);
    o->row = batch_new(arena, width);
    o->columns = arena_take(arena, (width + 1) * sizeof(struct column *));
    for (size_t i = 0; !arena->failed && i < width; i++) {
        o->columns[i] = i < terms || of_aggregation->aggregates[i - terms].argument
                            ? &o->row->columns[i]
                            : NULL;
    }
    return !arena->failed;
}

static void encode_group_key(struct overflow *o, const struct group *group)
{
    const struct aggregation *g = o->aggregation;
    struct encoder *key = map_key(&o->groups);
    for (size_t i = 0; i < g->terms->count; i++) {
        key_encode(key, g->terms->list[i]->type, group->cells[i], group->nulls[i]);
    }
}

/* Starts an entry of the log for the key in `groups`. */
static struct encoder *begin_entry(struct overflow *o, int64_t number, bool is_group)
{
    struct bytes key = encoded(&o->groups.key);
    key_encode_integer(map_key(&o->log), crc32c(0, key.data, key.size) % PARTITIONS);
    key_encode_integer(&o->log.key, number);
    integer_encode(map_value(&o->log), is_group);
    return &o->log.value;
}

void overflow_add_row(struct overflow *o, size_t row)
{
    struct aggregation *g = o->aggregation;
    aggregation_key(g, map_key(&o->groups), row);
    struct encoder *value = begin_entry(o, g->next_id++, false);
    for (size_t i = 0; i < g->terms->count; i++) {
        const struct column *term = g->term_values[i];
        cell_encode(value, g->terms->list[i]->type, term->cells[row], term->nulls[row]);
    }
    for (size_t i = 0; i < g->count; i++) {
        const struct column *column = g->arguments[i];
        if (column) {
            cell_encode(value, g->aggregates[i].argument->type, column->cells[row],
                        column->nulls[row]);
        }
    }
    map_put(&o->log);
}

void overflow_add_group(struct overflow *o, const struct group *group)
{
    encode_group_key(o, group);
    group_encode(o->aggregation, group, begin_entry(o, group->id, true));
    map_put(&o->log);
}

/* The numbers of the entries move behind those that the aggregation has used. */
void overflow_split(struct overflow *o, struct overflow *from, const struct split *split)
{
    struct aggregation *g = o->aggregation, *other = from->aggregation;
    for (bool has_more = map_first(&from->log); has_more; has_more = map_next(&from->log)) {
        struct reader key = reader_of(from->log.tree.key), *in = &from->log.found;
        const bool is_group = integer_decode(in) != 0;
        if (is_group) {
            group_decode(other, in);
        }
        for (size_t i = 0; !is_group && i < g->terms->count; i++) {
            other->group.nulls[i] =
                cell_decode(in, g->terms->list[i]->type, &other->group.cells[i]);
        }
        if (!group_is_kept(g, other, split)) {
            continue;
        }
        if (is_group) {
            members_copy(g, g->next_id + other->group.id, other, other->group.id);
            other->group.id += g->next_id;
            overflow_add_group(o, &other->group);
        } else {
            key_encode_integer(map_key(&o->log), key_decode_integer(&key));
            key_encode_integer(&o->log.key, g->next_id + key_decode_integer(&key));
            raw_encode(map_value(&o->log), from->log.tree.value);
            map_put(&o->log);
        }
    }
    g->next_id += other->next_id;
}

static void aggregate_row(struct overflow *o, struct reader *in)
{
    struct aggregation *g = o->aggregation;
    struct reader key = reader_of(o->log.tree.key);
    size_t terms = g->terms->count;
    for (size_t i = 0; i < o->row->width; i++) {
        const struct expression *e =
            i < terms ? g->terms->list[i] : g->aggregates[i - terms].argument;
        struct column *column = &o->row->columns[i];
        column->nulls[0] = !e || cell_decode(in, e->type, &column->cells[0]);
    }
    aggregation_key(g, map_key(&o->groups), 0);
    if (!group_load(g, &o->groups, 0)) {
        (void)key_decode_integer(&key);
        g->group.mark = key_decode_integer(&key);
    }
    group_add(g, &g->group, 0, NULL);
}

/* Of the group that was found: the number of its first row. Its id is a new one, so that the members of
 * a partition lie together. */
static int64_t found_mark(struct map *map)
{
    (void)integer_decode(&map->found);
    return integer_decode(&map->found);
}

static void aggregate_partition(struct overflow *o, int64_t partition)
{
    struct aggregation *g = o->aggregation;
    key_encode_integer(map_key(&o->log), partition);
    for (bool has_more = map_scan(&o->log); has_more; has_more = map_next(&o->log)) {
        if (integer_decode(&o->log.found)) {
            group_decode(g, &o->log.found);
            g->group.mark = g->group.id;
            encode_group_key(o, &g->group);
        } else {
            aggregate_row(o, &o->log.found);
        }
        group_store(g, &o->groups);
    }
    map_delete_range(&o->log);
    for (bool has_more = map_first(&o->groups); has_more; has_more = map_next(&o->groups)) {
        key_encode_integer(map_key(&o->results), partition);
        key_encode_integer(&o->results.key, found_mark(&o->groups));
        raw_encode(map_value(&o->results), o->groups.tree.value);
        map_put(&o->results);
    }
    map_clear(&o->groups);
}

/* Merges the partitions of the results. */
static void emit_results(struct overflow *o, int64_t time)
{
    struct aggregation *g = o->aggregation;
    struct map *results = &o->results;
    int64_t marks[PARTITIONS]; /* of the next group of each */
    for (int i = 0; i < PARTITIONS; i++) {
        key_encode_integer(map_key(results), i);
        marks[i] = map_scan(results) ? found_mark(results) : INT64_MAX;
    }
    for (;;) {
        int next = 0;
        for (int i = 1; i < PARTITIONS; i++) {
            next = marks[i] < marks[next] ? i : next;
        }
        key_encode_integer(map_key(results), next);
        size_t prefix = results->key.buf.size;
        key_encode_integer(&results->key, marks[next]);
        if (!map_seek(results, SEEK_EQUAL, prefix)) {
            break;
        }
        group_decode(g, &results->found);
        group_emit(g, &g->group, time);
        marks[next] = map_next(results) ? found_mark(results) : INT64_MAX;
    }
    map_clear(results);
}

void overflow_emit(struct overflow *o, int64_t time)
{
    struct aggregation *g = o->aggregation;
    const struct column **terms = g->term_values, **arguments = g->arguments;
    g->term_values = o->columns;
    g->arguments = o->columns + g->terms->count;
    for (int64_t i = 0; i < PARTITIONS; i++) {
        aggregate_partition(o, i);
    }
    g->term_values = terms;
    g->arguments = arguments;
    emit_results(o, time);
}
