/* A file of position deletes has rows (data file's URI, row's number), sorted, for one partition. In
 * memory it is a series of runs, each with the rows of one data file:
 *
 *     u32 size of the URI and its zero · the URI · u32 count · u32 for each row */
#include "apps/delivery/iceberg/upsert.h"
#include "base/array.h"
#include "base/cleanup.h"

enum {
    /* pyiceberg passes over a delete file once for each data file that it names. */
    DELETE_FILE_ROWS_MAX = 64 * 1024,
    SMALL_DELETE_FILE_ROWS = DELETE_FILE_ROWS_MAX / 4,
    SMALL_DELETE_FILES_MAX = 8, /* in a partition; so many are merged */
    RUNS_BYTES_MAX = 4 * 1024 * 1024,
};

enum positions_use { MARK_DELETED, COUNT_KEPT, MARK_FRESH };

struct positions_pass {
    struct upsert_run *run;
    const struct live_partition *partition;
    struct live_file *deletes;
    enum positions_use use;
};

/* NULL: the deletions apply to no file that stays. */
static struct live_file *find_target(const struct positions_pass *pass, const char *uri)
{
    struct live_file *const *data = pass->partition->of[ICEBERG_DATA];
    size_t count = pass->partition->count[ICEBERG_DATA];
    ARRAY_SEARCH(size_t, at, count, strcmp(data[at]->uri, uri) < 0);
    return at < count && strcmp(data[at]->uri, uri) == 0 && !data[at]->is_removed &&
                   data[at]->sequence_number <= pass->deletes->sequence_number
               ? data[at]
               : NULL;
}

static enum status apply_runs(const struct positions_pass *pass, struct bytes runs)
{
    for (struct reader in = reader_of(runs); in.rest.size > 0 && !in.failed;) {
        struct bytes uri = reader_take(&in, reader_u32(&in));
        struct bytes rows = reader_take(&in, 4 * (size_t)reader_u32(&in));
        struct live_file *file = in.failed || uri.size == 0 || uri.data[uri.size - 1] != 0
                                     ? NULL
                                     : find_target(pass, (const char *)uri.data);
        pass->deletes->kept += file == NULL ? 0 : rows.size / 4;
        for (size_t at = 0; file != NULL && pass->use != COUNT_KEPT && at < rows.size; at += 4) {
            uint32_t row = get_u32(rows.data + at);
            if (row < file->rows &&
                bitmap_set(pass->run, file, pass->use == MARK_FRESH ? &file->fresh : &file->deleted,
                           row) != STATUS_OK) {
                return STATUS_NO_MEMORY;
            }
        }
    }
    return STATUS_OK;
}

/* *last is where the last run begins, if there is one. */
static enum status extend_runs(struct buf *runs, size_t *last, struct bytes uri, uint32_t row)
{
    if (buf_reserve(runs, uri.size + 13) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    uint8_t *run = runs->data + *last;
    if (runs->size == 0 || !bytes_equal(bytes_of(run + 4, get_u32(run) - 1), uri)) {
        *last = runs->size;
        run = runs->data + *last;
        put_u32(run, (uint32_t)uri.size + 1);
        memcpy(run + 4, uri.data, uri.size);
        memset(run + 4 + uri.size, 0, 5);
        runs->size += uri.size + 9;
    }
    put_u32(run + uri.size + 5, get_u32(run + uri.size + 5) + 1);
    put_u32(runs->data + runs->size, row);
    runs->size += 4;
    return STATUS_OK;
}

/* A huge file of another writer is taken in pieces, and is not cached. */
static enum status pass_over(struct positions_pass pass)
{
    AUTO(live_reader_release) struct live_reader reader = {0};
    AUTO(buf_release) struct buf runs = {0};
    struct upsert_run *run = pass.run;
    struct bytes cached;
    pass.deletes->kept = 0;
    if (cache_find(run->in->cache, pass.deletes->uri, &cached)) {
        return apply_runs(&pass, cached);
    }
    size_t last = 0;
    bool is_whole = true;
    enum status status =
        live_reader_open(run, pass.deletes, &run->writer->of[ICEBERG_DELETES].columns, &reader);
    for (uint64_t i = 0; i < pass.deletes->rows && status == STATUS_OK; i++) {
        const struct cell *cells = NULL;
        status = parquet_reader_next(reader.parquet, &cells, run->error);
        if (status == STATUS_OK && cells[0].text.size > 0 && cells[1].is_set &&
            (uint64_t)cells[1].number <= UINT32_MAX) {
            status = extend_runs(&runs, &last, cells[0].text, (uint32_t)cells[1].number);
        }
        if (status == STATUS_OK && runs.size > RUNS_BYTES_MAX) {
            status = apply_runs(&pass, buf_bytes(&runs));
            runs.size = 0;
            is_whole = false;
        }
    }
    status = status == STATUS_OK ? apply_runs(&pass, buf_bytes(&runs)) : status;
    if (status == STATUS_OK && is_whole) {
        cache_put(run->in->cache, pass.deletes->uri, &runs);
    }
    return status;
}

enum status row_positions_read(struct upsert_run *run, const struct live_partition *partition)
{
    enum status status = STATUS_OK;
    for (size_t i = 0; i < partition->count[ICEBERG_DELETES] && status == STATUS_OK; i++) {
        status = pass_over((struct positions_pass){
            run, partition, partition->of[ICEBERG_DELETES][i], MARK_DELETED});
    }
    return status;
}

/* ---- writing ---- */

/* Removes those that mostly name removed data files, and the small ones if there are many. */
static enum status merge_delete_files(struct upsert_run *run,
                                      const struct live_partition *partition)
{
    struct live_file *const *deletes = partition->of[ICEBERG_DELETES];
    size_t small = 0;
    bool has_removals = false;
    for (size_t i = 0; i < partition->count[ICEBERG_DATA]; i++) {
        has_removals |= partition->of[ICEBERG_DATA][i]->is_removed;
    }
    for (size_t i = 0; i < partition->count[ICEBERG_DELETES]; i++) {
        small += deletes[i]->is_removable && deletes[i]->rows < SMALL_DELETE_FILE_ROWS;
    }
    enum status status = STATUS_OK;
    for (size_t i = 0; i < partition->count[ICEBERG_DELETES] && status == STATUS_OK; i++) {
        struct live_file *file = deletes[i];
        if (has_removals && file->is_removable) {
            status = pass_over((struct positions_pass){run, partition, file, COUNT_KEPT});
        }
        bool is_crowded = file->rows < SMALL_DELETE_FILE_ROWS && small >= SMALL_DELETE_FILES_MAX;
        file->is_removed = file->is_removable && (is_crowded || 2 * file->kept <= file->rows);
        if (status == STATUS_OK && file->is_removed && file->kept > 0) {
            status = pass_over((struct positions_pass){run, partition, file, MARK_FRESH});
        }
    }
    return status;
}

static enum status store_positions(struct upsert_run *run, const struct live_partition *partition,
                                   struct parquet **file)
{
    const struct manifest_file about = {.partition = partition->tuple, .parquet = *file};
    enum status status =
        files_store(run->writer, &partition->spec->of[ICEBERG_DELETES], about, run->in->io,
                    &partition->spec->added[ICEBERG_DELETES], run->error);
    parquet_free(*file);
    *file = NULL;
    return status;
}

enum status row_positions_write(struct upsert_run *run, const struct live_partition *partition)
{
    struct parquet *out = NULL;
    enum status status = merge_delete_files(run, partition);
    for (size_t i = 0; i < partition->count[ICEBERG_DATA]; i++) {
        const struct live_file *file = partition->of[ICEBERG_DATA][i];
        struct cell cells[] = {{.is_set = true, .text = bytes_of_string(file->uri)},
                               {.is_set = true}};
        size_t words = file->is_removed || file->fresh == NULL ? 0 : bitmap_words(file);
        for (size_t at = 0; at < words; at++) {
            for (uint64_t bits = file->fresh[at]; bits != 0 && status == STATUS_OK;
                 bits &= bits - 1) {
                cells[1].number = (int64_t)at * 64 + __builtin_ctzll(bits);
                status = files_add_row(run->writer, ICEBERG_DELETES, &out, cells);
                if (status == STATUS_OK && parquet_rows(out) == DELETE_FILE_ROWS_MAX) {
                    status = store_positions(run, partition, &out);
                }
            }
        }
    }
    status = status == STATUS_OK && out != NULL ? store_positions(run, partition, &out) : status;
    parquet_free(out);
    return status;
}
