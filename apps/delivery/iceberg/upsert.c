#include "apps/delivery/iceberg/upsert.h"

#include "base/array.h"
#include "base/cleanup.h"
#include "base/hash.h"

/* For the list of files, and again for the bitmaps of a partition. */
enum { UPSERT_BYTES_MAX = 128 * 1024 * 1024 };

static void upsert_run_release(struct upsert_run *run)
{
    for (struct live_spec *spec = run->specs; spec != NULL; spec = spec->next) {
        iceberg_entries_release(&spec->added[ICEBERG_DATA]);
        iceberg_entries_release(&spec->added[ICEBERG_DELETES]);
    }
    for (size_t i = 0; i < SPEC_UNIQUE_KEYS_MAX; i++) {
        extremes_release(&run->bounds[i]);
    }
    free((void *)run->files);
    free(run->filter);
    key_set_release(&run->changed);
    arena_release(&run->arena);
    arena_release(&run->bitmaps);
}

/* A row is deleted only once, and a file without rows needs no deletions. */
static void settle_rows(struct live_file *file)
{
    file->kept = file->rows;
    file->deleted = file->deleted != NULL ? file->deleted : file->fresh;
    for (size_t i = 0; file->deleted != NULL && i < bitmap_words(file); i++) {
        if (file->fresh != NULL && file->fresh != file->deleted) {
            file->fresh[i] &= ~file->deleted[i];
            file->deleted[i] |= file->fresh[i];
        }
        file->kept -= (uint64_t)__builtin_popcountll(file->deleted[i]);
    }
    file->is_removed = file->is_removable && file->kept == 0;
}

static enum status change_partition(struct upsert_run *run, const struct live_partition *partition)
{
    struct live_file *const *data = partition->of[ICEBERG_DATA];
    enum status status = STATUS_OK;
    bool is_changed = run->in->purges_upto > 0 && partition->count[ICEBERG_DELETES] > 0;
    for (size_t i = 0; i < partition->count[ICEBERG_DATA] && status == STATUS_OK; i++) {
        status = locate_rows(run, data[i]);
        is_changed |= data[i]->fresh != NULL || data[i]->window > 0;
    }
    if (status != STATUS_OK || !is_changed) {
        return status;
    }
    status = row_positions_read(run, partition);
    for (size_t i = 0; i < partition->count[ICEBERG_DATA] && status == STATUS_OK; i++) {
        settle_rows(data[i]);
    }
    /* A new file would be too young for equality deletes, so their rows would return. */
    if (status == STATUS_OK && run->in->may_rewrite && !run->has_equality_deletes) {
        status = rewrite_files(run, partition);
    }
    return status == STATUS_OK ? row_positions_write(run, partition) : status;
}

static int compare_partitions(const struct live_file *a, const struct live_file *b)
{
    int64_t x = a->spec->of[0].spec.id, y = b->spec->of[0].spec.id;
    if (x != y || a->partition.size != b->partition.size) {
        return x < y || (x == y && a->partition.size < b->partition.size) ? -1 : 1;
    }
    return memcmp(a->partition.data, b->partition.data, a->partition.size);
}

static int by_partition_content_and_uri(const void *left, const void *right)
{
    const struct live_file *a = *(struct live_file *const *)left,
                           *b = *(struct live_file *const *)right;
    int order = compare_partitions(a, b);
    return order != 0                 ? order
           : a->content != b->content ? (int)a->content - (int)b->content
                                      : strcmp(a->uri, b->uri);
}

static enum status change_partitions(struct upsert_run *run)
{
    struct live_file **sorted =
        (struct live_file **)arena_take(&run->arena, run->count * sizeof(struct live_file *));
    if (sorted == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (size_t i = 0; i < run->count; i++) {
        sorted[i] = run->files[i];
    }
    array_sort((void *)sorted, run->count, sizeof(struct live_file *),
               by_partition_content_and_uri);
    enum status status = STATUS_OK;
    for (size_t at = 0; at < run->count && status == STATUS_OK;) {
        const struct live_file *first = sorted[at];
        struct live_partition partition = {first->spec, first->partition, {sorted + at}, {0}};
        for (; at < run->count && compare_partitions(first, sorted[at]) == 0; at++) {
            partition.count[sorted[at]->content]++;
        }
        partition.of[ICEBERG_DELETES] = sorted + at - partition.count[ICEBERG_DELETES];
        arena_reuse(&run->bitmaps);
        status = change_partition(run, &partition);
    }
    return status;
}

/* The keys of a file differ with the columns that make the key. */
static uint64_t cache_subject(const struct iceberg_writer *writer)
{
    uint64_t hash = hash_bytes(hash_begin(), bytes_of_string(writer->uuid));
    for (size_t i = 0; i < writer->key_columns.count; i++) {
        hash = hash_word(hash, (uint64_t)writer->key_columns.column[i].field_id);
    }
    return hash_end(hash);
}

enum status iceberg_list_upsert(struct iceberg_list *list, const struct iceberg_writer *writer,
                                const struct iceberg_upsert *upsert, struct error *error)
{
    struct error why = {0};
    AUTO(upsert_run_release)
    struct upsert_run run = {.in = upsert,
                             .writer = writer,
                             .list = list,
                             .error = &why,
                             .arena.limit = UPSERT_BYTES_MAX,
                             .bitmaps.limit = UPSERT_BYTES_MAX};
    list->is_purged = upsert->count == 0;
    cache_begin(upsert->cache, cache_subject(writer));
    enum status status = iceberg_list_add(list, writer, upsert->snapshot, upsert->files,
                                          upsert->count, upsert->io, &why);
    status = status == STATUS_OK ? locate_begin(&run) : status;
    status = status == STATUS_OK ? live_read(&run) : status;
    if (status == STATUS_OK) {
        status = change_partitions(&run);
        cache_end(upsert->cache);
    }
    status = status == STATUS_OK ? live_write(&run) : status;
    if (run.arena.failed || run.bitmaps.failed) {
        status = error_set(&why, STATUS_UNSUPPORTED,
                           "the table has too many files, or too many rows in one partition");
    }
    if (status == STATUS_UNSUPPORTED) {
        return error_set(error, status,
                         "%.160s; rewrite the table, or set its property " ICEBERG_DELETES_PROPERTY
                         " to equality",
                         why.text);
    }
    return status == STATUS_OK
               ? iceberg_list_merge(list, writer, upsert->snapshot, upsert->io, error)
               : iceberg_result(error_set(error, status, "%s", why.text), error);
}
