/* Besides the entries of members.c, aggregation.members has these; the last two if windows slide:
 *
 *   -1, key                            the shared group
 *   group, -2i - 1, last end, number   a value of the i-th aggregate
 *   group, -2i - 2, value              its newest last end and number: DISTINCT */
#include "lib/sql/operator/overlap.h"

enum { SHARED_GROUPS = -1 };

bool overlap_init(struct overlap *o, struct aggregation *g, struct arena *arena, bool slides)
{
    *o = (struct overlap){.aggregation = g, .slides = slides};
    o->shared.states = arena_take(arena, (g->count + 1) * sizeof(struct state));
    return o->shared.states != NULL;
}

void overlap_release(struct overlap *o)
{
    buf_release(&o->value.buf);
}

/* DISTINCT has no effect on MIN, MAX and FIRST_VALUE. */
static bool is_shared(const struct aggregation *g, const struct aggregate *a)
{
    return members_decide(g, a) ||
           (a->distinct && a->argument && (a->kind <= AGGREGATE_AVG || aggregate_rounds(a)));
}

/* Whether it is computed anew for each window, because a value cannot be removed exactly. */
static bool is_recomputed(const struct overlap *o, const struct aggregate *a)
{
    bool is_percentile =
        a->kind == AGGREGATE_PERCENTILE_CONT || a->kind == AGGREGATE_PERCENTILE_DISC;
    return o->slides &&
           (is_percentile ? a->distinct : a->kind > AGGREGATE_AVG || aggregate_rounds(a));
}

/* ---- the shared group ---- */

static struct encoder *group_key(struct overlap *o)
{
    struct encoder *key = map_key(&o->aggregation->members);
    key_encode_integer(key, SHARED_GROUPS);
    return key;
}

/* The one with the map's key, or a new one. */
static void load_shared(struct overlap *o)
{
    struct aggregation *g = o->aggregation;
    struct reader *in = &g->members.found;
    bool is_found = map_get(&g->members);
    o->shared.id = is_found ? integer_decode(in) : g->next_id++;
    o->shared.mark = is_found ? integer_decode(in) : INT64_MIN;
    memset(o->shared.states, 0, g->count * sizeof(struct state));
    for (size_t i = 0; is_found && i < g->count; i++) {
        state_decode(in, &g->aggregates[i], &o->shared.states[i]);
    }
}

static void store_shared(struct overlap *o)
{
    struct aggregation *g = o->aggregation;
    struct encoder *out = map_value(&g->members);
    integer_encode(out, o->shared.id);
    integer_encode(out, o->shared.mark);
    for (size_t i = 0; i < g->count; i++) {
        state_encode(out, &g->aggregates[i], &o->shared.states[i]);
    }
    map_put(&g->members);
}

void overlap_split(struct overlap *o, struct overlap *from, const struct split *split)
{
    struct aggregation *g = o->aggregation;
    struct map *map = &from->aggregation->members;
    const size_t prefix = group_key(from)->buf.size;
    for (bool has_more = map_scan(map); has_more;
         has_more = map_seek_to(map, SEEK_AFTER, encoded(&o->value), prefix)) {
        struct reader key = reader_of(map->tree.key);
        raw_encode(encoder_reset(&o->value), key.rest);
        map->value.failed |= o->value.failed;
        (void)reader_take(&key, prefix);
        if (split_keeps_key(split, g->op, 0, g->terms->list, g->terms->count, &key)) {
            const int64_t id = integer_decode(&map->found);
            raw_encode(map_key(&g->members), map->tree.key);
            integer_encode(map_value(&g->members), g->next_id + id);
            raw_encode(&g->members.value, map->found.rest);
            map_put(&g->members);
            members_copy(g, g->next_id + id, from->aggregation, id);
        }
    }
}

/* ---- its values ---- */

static struct encoder *part_key(struct overlap *o, int64_t part)
{
    struct encoder *key = map_key(&o->aggregation->members);
    key_encode_integer(key, o->shared.id);
    key_encode_integer(key, part);
    return key;
}

/* Where a value is listed. */
struct slot {
    int64_t last_end, number;
};

/* Returns the size of the prefix that all values of the aggregate have. */
static size_t slot_key(struct overlap *o, size_t i, struct slot slot)
{
    struct encoder *key = part_key(o, -2 * (int64_t)i - 1);
    size_t prefix = key->buf.size;
    key_encode_integer(key, slot.last_end);
    key_encode_integer(key, slot.number);
    return prefix;
}

/* Moves `slot` to the next value. False: there is none. */
static bool next_value(struct overlap *o, size_t i, struct slot *slot, union cell *out)
{
    struct map *map = &o->aggregation->members;
    size_t prefix = slot_key(o, i, *slot);
    if (!map_seek(map, SEEK_AFTER, prefix)) {
        return false;
    }
    struct reader in = reader_of(map->tree.key);
    (void)reader_take(&in, prefix);
    slot->last_end = key_decode_integer(&in);
    slot->number = key_decode_integer(&in);
    raw_encode(encoder_reset(&o->value), map->tree.value);
    map->value.failed |= o->value.failed;
    in = reader_of(encoded(&o->value));
    (void)cell_decode(&in, o->aggregation->aggregates[i].argument->type, out);
    return true;
}

/* Leaves the map's key at the value. A last end of INT64_MIN: it is not listed. */
static struct slot newest_slot(struct overlap *o, size_t i, union cell value)
{
    struct aggregation *g = o->aggregation;
    struct slot slot = {INT64_MIN, 0};
    key_encode(part_key(o, -2 * (int64_t)i - 2), g->aggregates[i].argument->type, value, false);
    if (map_get(&g->members)) {
        slot.last_end = integer_decode(&g->members.found);
        slot.number = integer_decode(&g->members.found);
    }
    return slot;
}

static void accumulate(struct overlap *o, size_t i, union cell value)
{
    if (members_update(o->aggregation, &o->shared, i, value, 1)) {
        aggregate_add(&o->aggregation->aggregates[i], &o->shared.states[i], value, false, NULL);
    }
}

static void list_value(struct overlap *o, size_t i, union cell value, int64_t last_end)
{
    struct aggregation *g = o->aggregation;
    const struct aggregate *a = &g->aggregates[i];
    struct map *map = &g->members;
    const struct slot slot = {last_end, g->next_id++};
    const struct slot before = a->distinct ? newest_slot(o, i, value) : (struct slot){INT64_MIN, 0};
    if (before.last_end >= last_end) {
        return;
    }
    if (a->distinct) {
        integer_encode(map_value(map), slot.last_end);
        integer_encode(&map->value, slot.number);
        map_put(map);
    }
    (void)slot_key(o, i, slot);
    cell_encode(map_value(map), a->argument->type, value, false);
    map_put(map);
    if (is_recomputed(o, a)) { /* the older slot gives its order in earlier windows */
        return;
    }
    if (before.last_end != INT64_MIN) {
        (void)slot_key(o, i, before);
        map_delete(map);
    } else if (a->distinct) {
        aggregate_add(a, &o->shared.states[i], value, false, NULL);
    } else {
        accumulate(o, i, value);
    }
}

/* The window that ends at `end` has been emitted. */
static void expire_values(struct overlap *o, size_t i, int64_t end)
{
    struct aggregation *g = o->aggregation;
    const struct aggregate *a = &g->aggregates[i];
    struct slot slot = {INT64_MIN, 0};
    for (union cell value; next_value(o, i, &slot, &value) && slot.last_end <= end;) {
        map_delete_found(&g->members);
        if (a->distinct && newest_slot(o, i, value).last_end <= end) {
            map_delete(&g->members);
        }
        if (!is_recomputed(o, a) && (a->distinct || members_update(g, &o->shared, i, value, -1))) {
            aggregate_remove(a, &o->shared.states[i], value, false);
        }
    }
    for (int64_t part = 0; part < 2 && is_recomputed(o, a); part++) {
        o->shared.states[i] = (struct state){0};
        (void)part_key(o, 2 * (int64_t)i + part);
        map_delete_range(&g->members);
    }
}

/* ---- rows and results ---- */

void overlap_add(struct overlap *o, size_t row, int64_t last_end)
{
    struct aggregation *g = o->aggregation;
    aggregation_key(g, group_key(o), row);
    load_shared(o);
    o->shared.mark = last_end > o->shared.mark ? last_end : o->shared.mark;
    for (size_t i = 0; i < g->count; i++) {
        const struct column *argument = g->arguments[i];
        if (!is_shared(g, &g->aggregates[i]) || argument->nulls[row]) {
            continue;
        }
        if (o->slides) {
            list_value(o, i, argument->cells[row], last_end);
        } else {
            accumulate(o, i, argument->cells[row]);
        }
    }
    aggregation_key(g, group_key(o), row);
    store_shared(o);
}

void overlap_add_unshared(struct overlap *o, size_t row)
{
    struct aggregation *g = o->aggregation;
    for (size_t i = 0; i < g->count; i++) {
        const struct column *argument = g->arguments[i];
        if (!argument) {
            g->group.states[i].count++;
        } else if (!is_shared(g, &g->aggregates[i])) {
            aggregate_add(&g->aggregates[i], &g->group.states[i], argument->cells[row],
                          argument->nulls[row], NULL);
        }
    }
}

void overlap_emit(struct overlap *o, struct bytes key, int64_t end)
{
    struct aggregation *g = o->aggregation;
    raw_encode(group_key(o), key);
    load_shared(o);
    for (size_t i = 0; i < g->count; i++) {
        const struct aggregate *a = &g->aggregates[i];
        if (is_shared(g, a)) {
            struct slot slot = {INT64_MIN, 0};
            for (union cell value; is_recomputed(o, a) && next_value(o, i, &slot, &value);) {
                accumulate(o, i, value);
            }
            g->group.states[i] = o->shared.states[i];
        }
    }
    g->group.id = o->shared.id;
    group_emit(g, &g->group, end);
    for (size_t i = 0; i < g->count && end < o->shared.mark; i++) {
        if (is_shared(g, &g->aggregates[i])) {
            o->shared.states[i] = g->group.states[i]; /* a percentile has moved its bookmark */
            if (o->slides) {
                expire_values(o, i, end);
            }
        }
    }
    raw_encode(group_key(o), key);
    if (end < o->shared.mark) {
        store_shared(o);
    } else {
        map_delete(&g->members);
        group_forget(g, &o->shared);
    }
}
