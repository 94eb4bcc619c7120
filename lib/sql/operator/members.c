/* The values of the aggregates that must keep them, in aggregation.members:
 *
 *   group, 2i, value        how often it came: DISTINCT
 *   group, 2i + 1, value    how often, and the value: percentiles; MIN and MAX with retractions
 *   group, 2i + 1, number   the text: LISTAGG, whose state has the size so far
 *   group, -1, arguments    how many such rows overflowed a sum, and are yet to be retracted
 *
 * The state of a percentile is a bookmark: a value, and in `rest` how many are less than it. A result
 * is found from there, so a running percentile takes a step or two for each row. */
#include <math.h>

#include "lib/sql/operator/aggregation.h"

/* Starts a key, and returns its size. */
static size_t begin_key(struct map *map, const struct group *group, size_t i, bool is_content)
{
    key_encode_integer(map_key(map), group->id);
    key_encode_integer(&map->key, (int64_t)(2 * i + is_content));
    return map->key.buf.size;
}

/* How often the map's key came. */
static int64_t occurrences(struct map *map)
{
    return map_get(map) ? integer_decode(&map->found) : 0;
}

static void set_occurrences(struct map *map, int64_t count, struct type type, union cell value)
{
    if (count <= 0) {
        map_delete(map);
        return;
    }
    integer_encode(map_value(map), count);
    cell_encode(&map->value, type, value, false);
    map_put(map);
}

/* The value of the entry that was found; returns how often it came. */
static int64_t read_member(struct map *map, struct type type, union cell *out)
{
    int64_t count = integer_decode(&map->found);
    (void)cell_decode(&map->found, type, out);
    return count;
}

static int64_t list_bytes_max(const struct aggregation *g)
{
    return g->op->flow->rules >= SQL_RULES_2 ? STRING_LENGTH_MAX - 2 : TEXT_LENGTH_MAX;
}

static void append_text(struct aggregation *g, const struct aggregate *a, struct state *state,
                        struct bytes text)
{
    struct map *map = &g->members;
    state->value.integer += (int64_t)(text.size + (state->count > 0 ? a->separator.size : 0));
    if (state->value.integer <= list_bytes_max(g)) {
        key_encode_integer(&map->key, state->count);
        raw_encode(map_value(map), text);
        map_put(map);
    }
}

/* Of the map's key. Only a count does not depend on the order of its values. */
static bool defer(struct aggregation *g, const struct aggregate *a)
{
    if (!g->deferred || g->members.tree.count == 0 || a->kind != AGGREGATE_COUNT) {
        return false;
    }
    bool is_put =
        counted_table_put(g->op, &g->deferred->keys, encoded(&g->members.key), bytes_of(NULL, 0));
    g->deferred->is_full |= !is_put;
    return is_put;
}

void members_prefetch(struct aggregation *g, const struct keyed *groups, size_t row, uint64_t hash)
{
    struct map *map = &g->members;
    const struct hash_table *table = map->tree.count > 0 ? &g->deferred->keys : &map->table;
    size_t entry =
        hash_table_is_large(table) ? keyed_find(groups, g->term_values, row, hash) : SIZE_MAX;
    for (size_t i = 0; entry != SIZE_MAX && i < g->count; i++) {
        const struct aggregate *a = &g->aggregates[i];
        if (a->distinct) {
            (void)begin_key(map, &(struct group){.id = (int64_t)entry}, i, false);
            key_encode(&map->key, a->argument->type, g->arguments[i]->cells[row],
                       g->arguments[i]->nulls[row]);
            hash_table_prefetch(table, encoded(&map->key));
        }
    }
}

void members_settle(struct aggregation *g, struct deferred *deferred, const struct keyed *groups)
{
    hash_table_sort(&deferred->keys);
    for (size_t rank = 0; rank < deferred->keys.count; rank++) {
        struct reader key = reader_of(hash_table_sorted(&deferred->keys, rank).key);
        raw_encode(map_key(&g->members), key.rest);
        uint64_t before = g->members.tree.count;
        set_occurrences(&g->members, 1, type_of(TYPE_NULL), (union cell){0});
        if (g->members.tree.count > before) {
            struct state *states = keyed_payload(groups, (size_t)key_decode_integer(&key));
            states[key_decode_integer(&key) / 2].count++;
        }
    }
    counted_table_clear(g->op, &deferred->keys);
    deferred->is_full = false;
}

void members_copy(struct aggregation *g, int64_t id, struct aggregation *from, int64_t from_id)
{
    struct map *map = &from->members;
    key_encode_integer(map_key(map), from_id);
    for (bool has_more = g->has_members && map_scan(map); has_more; has_more = map_next(map)) {
        struct reader key = reader_of(map->tree.key);
        (void)key_decode_integer(&key);
        key_encode_integer(map_key(&g->members), id);
        raw_encode(&g->members.key, key.rest);
        raw_encode(map_value(&g->members), map->tree.value);
        map_put(&g->members);
    }
}

bool members_have(struct aggregation *g, const struct group *group, size_t i, union cell value)
{
    (void)begin_key(&g->members, group, i, false);
    key_encode(&g->members.key, g->aggregates[i].argument->type, value, false);
    return map_get(&g->members);
}

void members_carry(struct aggregation *g, const struct group *group, size_t i, struct map *to,
                   int64_t id, size_t k)
{
    struct map *from = &g->members;
    for (int is_content = 0; g->has_members && is_content < 2; is_content++) {
        const size_t prefix = begin_key(from, group, i, is_content);
        for (bool has_more = map_scan(from); has_more; has_more = map_next(from)) {
            (void)begin_key(to, &(struct group){.id = id}, k, is_content);
            raw_encode(&to->key,
                       bytes_of(from->tree.key.data + prefix, from->tree.key.size - prefix));
            raw_encode(map_value(to), from->tree.value);
            map_put(to);
        }
    }
}

bool members_leave_out(struct aggregation *g, const struct group *group, size_t row, int weight)
{
    struct map *map = &g->members;
    if (weight < 0 && map->table.count == 0 && map->tree.count == 0) {
        return false;
    }
    key_encode_integer(map_key(map), group->id);
    key_encode_integer(&map->key, -1);
    for (size_t i = 0; i < g->count; i++) {
        const struct column *column = g->arguments[i];
        if (column) {
            key_encode(&map->key, g->aggregates[i].argument->type, column->cells[row],
                       column->nulls[row]);
        }
    }
    int64_t count = occurrences(map) + weight;
    if (count >= 0) {
        set_occurrences(map, count, type_of(TYPE_NULL), (union cell){0});
    }
    return count >= 0;
}

bool members_update(struct aggregation *g, const struct group *group, size_t i, union cell value,
                    int weight)
{
    const struct aggregate *a = &g->aggregates[i];
    struct state *state = &group->states[i];
    struct map *map = &g->members;
    if (a->distinct) {
        (void)begin_key(map, group, i, false);
        key_encode(&map->key, a->argument->type, value, false);
        if (defer(g, a)) {
            return false;
        }
        int64_t before = occurrences(map);
        if (before == 0 || g->takes_retractions) {
            set_occurrences(map, before + weight, type_of(TYPE_NULL), value);
        }
        if (before != (weight < 0)) {
            return false;
        }
    }
    if (!members_decide(g, a)) {
        return true;
    }
    (void)begin_key(map, group, i, true);
    if (a->kind == AGGREGATE_LISTAGG) {
        append_text(g, a, state, value.text);
    } else {
        key_encode(&map->key, a->argument->type, value, false);
        set_occurrences(map, occurrences(map) + weight, a->argument->type, value);
    }
    if (a->kind == AGGREGATE_PERCENTILE_CONT || a->kind == AGGREGATE_PERCENTILE_DISC) {
        state->rest += cell_compare(a->argument->type, value, state->value) < 0 ? weight : 0;
    }
    state->count += weight;
    return false;
}

/* Moves the bookmark to the value with that index in ascending order. The map's key starts with the
 * aggregate's `prefix` bytes. */
static double value_at(struct map *map, size_t prefix, struct type type, struct state *state,
                       double index)
{
    for (enum seek seek = state->rest > index ? SEEK_BEFORE : SEEK_AT_LEAST;;) {
        map->key.buf.size = prefix;
        key_encode(&map->key, type, state->value, false);
        if (!map_seek(map, seek, prefix)) {
            break;
        }
        double count = (double)read_member(map, type, &state->value);
        state->rest -= seek == SEEK_BEFORE ? count : 0;
        if (state->rest + count <= index) {
            state->rest += count;
            seek = SEEK_AFTER;
        } else if (state->rest <= index) {
            break;
        }
    }
    return state->value.number;
}

static double percentile(struct map *map, size_t prefix, const struct aggregate *a,
                         struct state *state)
{
    struct type type = a->argument->type;
    double count = (double)state->count;
    if (a->kind == AGGREGATE_PERCENTILE_DISC) { /* 0.07 * 100 is a little more than 7 */
        double rank = ceil(a->fraction * count * (1 - 0x1p-50));
        return value_at(map, prefix, type, state, fmax(rank - 1, 0));
    }
    double position = a->fraction * (count - 1), share = position - floor(position);
    double low = value_at(map, prefix, type, state, floor(position));
    double high = share > 0 ? value_at(map, prefix, type, state, ceil(position)) : low;
    return isfinite(high - low) ? low + (high - low) * share : low * (1 - share) + high * share;
}

static struct bytes joined_text(struct map *map, const struct aggregate *a)
{
    struct encoder *text = map_value(map);
    for (bool has_more = map_scan(map); has_more;) {
        raw_encode(text, map->tree.value);
        has_more = map_next(map);
        if (has_more) {
            raw_encode(text, a->separator);
        }
    }
    return encoded(text);
}

bool members_result(struct aggregation *g, const struct group *group, size_t i, union cell *out,
                    enum fault *fault)
{
    const struct aggregate *a = &g->aggregates[i];
    struct state *state = &group->states[i];
    struct map *map = &g->members;
    size_t prefix = begin_key(map, group, i, true);
    if (state->count == 0) {
        return false;
    }
    if (a->kind == AGGREGATE_LISTAGG) {
        out->text =
            state->value.integer <= list_bytes_max(g) ? joined_text(map, a) : bytes_of("", 0);
        bool is_whole = (int64_t)out->text.size == state->value.integer;
        if (!is_whole) {
            *fault = g->op->flow->rules >= SQL_RULES_2 ? FAULT_LIST : FAULT_OVERFLOW;
        }
        return is_whole;
    }
    if (a->kind != AGGREGATE_MIN && a->kind != AGGREGATE_MAX) {
        *out = (union cell){.exact = {percentile(map, prefix, a, state), 0}};
        return true;
    }
    if (a->kind == AGGREGATE_MAX) {
        key_encode_end(&map->key);
    }
    return map_seek(map, a->kind == AGGREGATE_MAX ? SEEK_BEFORE : SEEK_AT_LEAST, prefix) &&
           read_member(map, a->argument->type, out) > 0;
}
