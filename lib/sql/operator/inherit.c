/* Copies the rows of a table from the operators of an old plan, into the columns of a new one.
 *
 * Before SQL_RULES_3 each reader has its own copy, which may lack rows and columns that another has. So
 * the copies are merged, cell by cell. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "lib/sql/operator/table_rows.h"

struct inheritance {
    struct op *heir;
    const struct table_donor *donor;
    struct batch *from, *to; /* a row of each */
};

/* False: the entry is a deletion. */
static bool decode_donated(const struct inheritance *h, const struct table_entry *entry)
{
    const struct table_options *o = h->donor->op->held;
    struct reader in = reader_of(entry->row);
    if (entry->row.size == 0) {
        return false;
    }
    row_decode(&in, o->types, o->width, h->from->columns, 0);
    return !o->deletion || !column_is_true(&h->from->columns[o->deletion], 0);
}

/* Into the value of the map, whose key is set. */
static void merge_donated(const struct inheritance *h, struct map *map)
{
    const struct table_options *o = h->heir->held;
    bool has_row = map_get(map) && map->found.rest.size > 0;
    if (has_row) {
        row_decode(&map->found, o->types, o->width, h->to->columns, 0);
    }
    for (size_t i = 0; i < o->width; i++) {
        struct column *to = &h->to->columns[i];
        size_t place = h->donor->places[i];
        to->nulls[0] |= !has_row;
        if (to->nulls[0] && place != SIZE_MAX) {
            to->cells[0] = h->from->columns[place].cells[0];
            to->nulls[0] = h->from->columns[place].nulls[0];
        }
    }
    row_encode(&map->value, o->types, h->to, 0);
}

static void inherit_entry(void *context, const struct table_entry *entry)
{
    const struct inheritance *h = context;
    const struct expression *version = h->heir->held->time;
    struct map *map = h->heir->inherited;
    bool has_row = decode_donated(h, entry);
    raw_encode(table_key(map), entry->key);
    if (h->donor->has_other_time) {
        map_delete_range(map);
    }
    if (version && !h->donor->has_other_time) {
        key_encode_integer(&map->key, entry->time);
    } else if (!has_row) {
        return;
    } else if (version) {
        size_t place = h->donor->places[version->index];
        if (place == SIZE_MAX || h->from->columns[place].nulls[0]) {
            return;
        }
        key_encode_integer(&map->key, h->from->columns[place].cells[0].integer);
    }
    (void)map_value(map);
    if (has_row) {
        merge_donated(h, map);
    }
    map_put(map);
}

void table_inherit(struct op *heir, const struct table_donor *donors)
{
    heir->inherited = calloc(1, sizeof(*heir->inherited));
    for (const struct table_donor *donor = donors; donor; donor = donor->next) {
        AUTO(arena_release) struct arena arena = {0};
        struct inheritance h = {heir, donor, batch_new(&arena, donor->op->held->width),
                                batch_new(&arena, heir->held->width)};
        if (arena.failed || !heir->inherited) {
            flow_fail(heir->flow, "out of memory");
            return;
        }
        heir->inherited->op = heir;
        donor->op->kind->each_entry(donor->op, inherit_entry, &h);
    }
}

void table_adopt(struct op *heir)
{
    if (heir->inherited) {
        table_each_entry(heir->inherited, heir->held, heir->kind->adopt, heir);
        map_clear(heir->inherited);
    }
}
