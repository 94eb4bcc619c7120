/* There is no index: a commit compares its keys with those of all data files that may have them. That
 * takes a few nanoseconds a row while the cache has the file's keys. */
#include "apps/delivery/iceberg/upsert.h"
#include "apps/delivery/iceberg/value.h"
#include "base/cleanup.h"
#include "base/minmax.h"

enum { FILTER_BITS_PER_KEY = 32, FILTER_LOG_MIN = 16, FILTER_LOG_MAX = 28 };

/* Cheaper than the set's hash. It needs no secret, since a collision costs only a look into the set. */
static inline uint64_t filter_bit(const struct upsert_run *run, struct row_key key)
{
    return (key.words[0] * UINT64_C(0x9E3779B97F4A7C15) +
            key.words[1] * UINT64_C(0xC2B2AE3D27D4EB4F)) >>
           run->filter_shift;
}

static enum status gather_keys(struct upsert_run *run, struct bytes keys, uint32_t window)
{
    for (size_t i = 0; i < keys.size / sizeof(struct row_key); i++) {
        if (key_set_put(&run->changed, row_key_at(keys, i), window) == STATUS_NO_MEMORY) {
            return STATUS_NO_MEMORY;
        }
    }
    return STATUS_OK;
}

enum status locate_begin(struct upsert_run *run)
{
    enum status status = STATUS_OK;
    for (uint32_t at = 0; at < run->in->count && status == STATUS_OK; at++) {
        const struct iceberg_files *files = run->in->files[at];
        status = gather_keys(run, buf_bytes(&files->written_keys), at + 1);
        status = status == STATUS_OK ? gather_keys(run, buf_bytes(&files->deleted_keys), at + 1)
                                     : status;
        for (size_t i = 0; i < run->writer->keys.count && status == STATUS_OK; i++) {
            status = extremes_merge(&run->bounds[i], &files->key_bounds[i]);
        }
    }
    unsigned log = FILTER_LOG_MIN;
    while (log < FILTER_LOG_MAX && (size_t)1 << log < run->changed.count * FILTER_BITS_PER_KEY) {
        log++;
    }
    run->filter_shift = 64 - log;
    run->filter = calloc((size_t)1 << log >> 6, sizeof(*run->filter));
    for (size_t i = 0; i < run->changed.count && run->filter != NULL; i++) {
        uint64_t bit = filter_bit(run, run->changed.members[i].key);
        run->filter[bit / 64] |= UINT64_C(1) << bit % 64;
    }
    return run->filter == NULL ? STATUS_NO_MEMORY : status;
}

/* Null: the entry has none. `field` is that of the map, whose keys and values have the next two IDs. */
static struct bytes listed_bound(const struct avro_value *entry, int64_t field,
                                 const struct column *column)
{
    const struct avro_value *map = avro_field(entry, field);
    for (const struct avro_value *pair = map == NULL ? NULL : map->first; pair != NULL;
         pair = pair->next) {
        const struct avro_value *value = avro_field(pair, field + 2);
        if (avro_number(pair, field + 1, -1) == column->field_id && value != NULL &&
            value->bytes.size > 0) {
            return value->bytes;
        }
    }
    return (struct bytes){0};
}

/* UUIDs are left out, because writers disagree about their order. */
bool locate_may_match(const struct upsert_run *run, const struct avro_value *entry)
{
    for (size_t i = 0; i < run->writer->keys.count; i++) {
        const struct column *column = &run->writer->key_columns.column[i];
        uint8_t rooms[2][ICEBERG_VALUE_BYTES];
        struct bytes changed[2];
        for (int is_most = 0; is_most < 2; is_most++) {
            struct cell cell = extremes_cell(&run->bounds[i], column->type, is_most);
            cell.text = buf_bytes(is_most ? &run->bounds[i].most_text : &run->bounds[i].least_text);
            changed[is_most] = value_serialize(column, &cell, rooms[is_most]);
        }
        struct bytes lower = listed_bound(entry, FILE_LOWER_BOUNDS, column),
                     upper = listed_bound(entry, FILE_UPPER_BOUNDS, column);
        lower.size = min_u64(lower.size, EXTREMES_TEXT_MAX); /* as the greatest key is cut */
        if (column->variant != COLUMN_UUID &&
            ((lower.data != NULL && value_precedes(column, changed[1], lower)) ||
             (upper.data != NULL && value_precedes(column, upper, changed[0])))) {
            return false;
        }
    }
    return true;
}

static inline bool is_replaced(const struct upsert_run *run, const struct live_file *file,
                               struct row_key key)
{
    uint64_t bit = filter_bit(run, key);
    if ((run->filter[bit / 64] >> bit % 64 & 1) == 0) {
        return false;
    }
    const struct key_member *change = key_set_find(&run->changed, key);
    return change != NULL && change->value > file->window;
}

static enum status locate_in_file(struct upsert_run *run, struct live_file *file)
{
    AUTO(live_reader_release) struct live_reader reader = {0};
    AUTO(buf_release) struct buf keys = {0};
    const struct columns *columns = &run->writer->key_columns;
    uint64_t size = file->rows * sizeof(struct row_key);
    bool keeps = cache_admits(run->in->cache, size) && buf_reserve(&keys, size) == STATUS_OK;
    enum status status = live_reader_open(run, file, columns, &reader);
    for (uint64_t row = 0; row < file->rows && status == STATUS_OK; row++) {
        const struct cell *cells = NULL;
        status = parquet_reader_next(reader.parquet, &cells, run->error);
        if (status == STATUS_OK) {
            struct row_key key = row_key_of(columns, cells);
            status = keeps ? buf_append(&keys, &key, sizeof(key)) : status;
            if (status == STATUS_OK && is_replaced(run, file, key)) {
                status = bitmap_set(run, file, &file->fresh, row);
            }
        }
    }
    if (status == STATUS_OK) {
        cache_put(run->in->cache, file->uri, &keys);
    }
    return status;
}

enum status locate_rows(struct upsert_run *run, struct live_file *file)
{
    AUTO(buf_release) struct buf copy = {0};
    struct bytes keys = file->keys;
    if (file->window > 0 && cache_admits(run->in->cache, keys.size) &&
        buf_append(&copy, keys.data, keys.size) == STATUS_OK) {
        cache_put(run->in->cache, file->uri, &copy);
    }
    if (!file->may_match || file->window == run->in->count) {
        return STATUS_OK;
    }
    if (file->window == 0 && (!cache_find(run->in->cache, file->uri, &keys) ||
                              keys.size != file->rows * sizeof(struct row_key))) {
        return locate_in_file(run, file);
    }
    for (uint64_t row = 0; row < file->rows; row++) {
        if (is_replaced(run, file, row_key_at(keys, row)) &&
            bitmap_set(run, file, &file->fresh, row) != STATUS_OK) {
            return STATUS_NO_MEMORY;
        }
    }
    return STATUS_OK;
}
