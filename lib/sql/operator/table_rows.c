#include "lib/sql/operator/table_rows.h"

void table_rows_init(struct table_rows *t, struct op *op, const struct table_options *options)
{
    *t = (struct table_rows){.options = *options, .horizon = INT64_MIN, .next_expiry = INT64_MIN};
    (options->time ? map_init : map_init_hashed)(&t->rows, op);
    map_init(&t->recent, op);
    layout_add_expressions(op, options->keys, options->key_count);
    layout_add_types(op, options->types, options->width);
    op->held = &t->options;
    op->is_open_ended = true;
}

void table_rows_persist(struct table_rows *t, struct archive *archive)
{
    archive_integer(archive, &t->horizon);
    t->next_expiry = INT64_MIN;
}

/* The lowest horizon holds, since rows that still wait may need the versions after it. */
void table_rows_split(struct table_rows *t, struct table_rows *from, unsigned side,
                      const struct split *split)
{
    t->horizon = split->from.index == 0 ? from->horizon : time_earlier(t->horizon, from->horizon);
    for (int is_recent = 0; is_recent < 2; is_recent++) {
        struct map *map = is_recent ? &from->recent : &from->rows;
        for (bool has_more = map_first(map); has_more; has_more = map_next(map)) {
            struct reader key = reader_of(map->tree.key);
            if (is_recent) {
                (void)key_decode_integer(&key);
            }
            (void)reader_take(&key, TABLE_KEY_START);
            if (split_keeps_key(split, t->rows.op, side, t->options.keys, t->options.key_count,
                                &key)) {
                map_copy_found(is_recent ? &t->recent : &t->rows, map);
            }
        }
    }
}

/* ---- versions ---- */

/* The nearest version of the key that is the first `key_size` bytes of rows.key. */
static bool seek_version(struct table_rows *t, size_t key_size, enum seek seek, int64_t time)
{
    t->rows.key.buf.size = key_size;
    key_encode_integer(&t->rows.key, time);
    return map_seek(&t->rows, seek, key_size);
}

/* Whether what held for that key at `time` has been dropped for a later version. */
static bool is_forgotten(struct table_rows *t, size_t key_size, int64_t time)
{
    if (time >= t->horizon || !seek_version(t, key_size, SEEK_AFTER, time)) {
        return false;
    }
    struct reader key = reader_of(t->rows.tree.key);
    (void)reader_take(&key, key_size);
    return key_decode_integer(&key) <= t->horizon;
}

/* A deletion stays, or an older row that comes late would bring its key back. */
static void expire_versions(struct table_rows *t)
{
    while (t->next_expiry <= t->horizon &&
           (t->next_expiry = map_first_time(&t->recent)) <= t->horizon) {
        struct reader key = reader_of(t->recent.tree.key);
        int64_t time = key_decode_integer(&key);
        raw_encode(map_key(&t->rows), key.rest);
        if (seek_version(t, key.rest.size, SEEK_BEFORE, time)) {
            map_delete_found(&t->rows);
        }
        map_delete_found(&t->recent);
    }
}

void table_rows_raise_horizon(struct table_rows *t, int64_t horizon)
{
    t->horizon = horizon > t->horizon ? horizon : t->horizon;
    expire_versions(t);
}

/* Of rows.key and rows.value. */
static void put_version(struct table_rows *t, int64_t time)
{
    size_t key_size = t->rows.key.buf.size;
    key_encode_integer(map_key(&t->recent), time);
    raw_encode(&t->recent.key, encoded(&t->rows.key));
    if (is_forgotten(t, key_size, time)) {
        return;
    }
    t->rows.key.buf.size = key_size;
    key_encode_integer(&t->rows.key, time);
    map_put(&t->rows);
    map_put(&t->recent);
    t->next_expiry = time < t->next_expiry ? time : t->next_expiry;
    expire_versions(t);
}

/* ---- rows ---- */

/* Of rows.key and rows.value. */
static void put_change(struct table_rows *t, int64_t time)
{
    if (t->options.time) {
        put_version(t, time);
    } else {
        (t->rows.value.buf.size > 0 ? map_put : map_delete)(&t->rows);
    }
}

void table_rows_change(struct table_rows *t, const struct batch *batch, size_t row, int64_t time)
{
    const struct table_options *o = &t->options;
    struct map *inherited = t->rows.op->inherited;
    struct encoder *value = map_value(&t->rows);
    if (!o->deletion || !column_is_true(&batch->columns[o->deletion], row)) {
        row_encode(value, o->types, batch, row);
    } else if (inherited && !o->time) { /* a donor with versions has ignored it if it has no time */
        raw_encode(map_key(inherited), encoded(&t->rows.key));
        map_delete(inherited);
    }
    put_change(t, time);
}

/* With the key of the search that has failed. A row that arrived later is not there yet. */
static struct bytes find_inherited(struct table_rows *t, size_t key_size)
{
    const struct op *op = t->rows.op;
    union cell arrival;
    if (!op->inherited || !map_seek_to(op->inherited, t->options.time ? SEEK_BEFORE : SEEK_EQUAL,
                                       encoded(&t->rows.key), key_size)) {
        return bytes_of(NULL, 0);
    }
    struct bytes row = op->inherited->found.rest;
    (void)cell_decode(&op->inherited->found, t->options.types[COLUMN_TIME], &arrival);
    return arrival.integer < op->flow->now ? row : bytes_of(NULL, 0);
}

bool table_rows_find(struct table_rows *t, int64_t time, struct bytes *out)
{
    size_t key_size = t->rows.key.buf.size;
    if (t->options.time ? seek_version(t, key_size, SEEK_BEFORE, time + 1) : map_get(&t->rows)) {
        *out = t->rows.found.rest;
        return true;
    }
    *out = find_inherited(t, key_size);
    return !t->options.time || !is_forgotten(t, key_size, time);
}

/* ---- updates ---- */

void table_each_entry(struct map *map, const struct table_options *options, table_entry_fn *visit,
                      void *context)
{
    for (bool has_more = map_first(map); has_more; has_more = map_next(map)) {
        struct reader key = reader_of(map->tree.key);
        (void)reader_take(&key, TABLE_KEY_START);
        struct table_entry entry = {.key = key.rest, .row = map->found.rest};
        if (options->time) {
            for (size_t i = 0; i < options->key_count; i++) {
                key_skip(&key, options->keys[i]->type);
            }
            entry.key.size -= key.rest.size;
            entry.time = key_decode_integer(&key);
        }
        visit(context, &entry);
    }
}

void table_rows_adopt(struct table_rows *t, const struct table_entry *entry)
{
    raw_encode(table_key(&t->rows), entry->key);
    size_t key_size = t->rows.key.buf.size;
    if (!(t->options.time ? seek_version(t, key_size, SEEK_EQUAL, entry->time)
                          : map_get(&t->rows))) {
        t->rows.key.buf.size = key_size;
        raw_encode(map_value(&t->rows), entry->row);
        put_change(t, entry->time);
    }
}
