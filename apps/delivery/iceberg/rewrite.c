/* Keeps the cost of reading a keyed table in proportion to its rows, however often they have changed.
 * Another engine could hardly do that beside the delivery, since a compaction fails if a row of its
 * files is deleted meanwhile.
 *
 * A file is rewritten once two thirds of it are deleted, so a change causes at most half a copied row.
 * Small files merge in tiers of their rows, as manifests do. */
#include "apps/delivery/iceberg/upsert.h"
#include "base/cleanup.h"

enum {
    REWRITE_FACTOR = 8,
    REWRITE_TIERS = 5, /* so small files have fewer than 32,768 rows */
    SMALL_FILE_BYTES = 4 * 1024 * 1024,
    REWRITE_BYTES_MAX = 256 * 1024 * 1024, /* that a commit reads; the next ones do the rest */
    HELD_BYTES_MAX = 32 * 1024 * 1024,     /* of a new file, before its compression */
};

/* Ends the name of a file that has reached HELD_BYTES_MAX. Its size and rows may be small, but merging
 * such files would never make fewer. */
#define FULL_SUFFIX "-full"

/* -1: it is not small. */
static int file_tier(const struct live_file *file)
{
    int tier = 0;
    for (uint64_t rows = file->kept; rows >= REWRITE_FACTOR; rows /= REWRITE_FACTOR) {
        tier++;
    }
    return file->is_removable && !file->is_removed && tier < REWRITE_TIERS &&
                   file->bytes < SMALL_FILE_BYTES && strstr(file->uri, FULL_SUFFIX ".") == NULL
               ? tier
               : -1;
}

static enum status store_rewritten(struct upsert_run *run, const struct live_partition *partition,
                                   struct parquet **file, const char *suffix)
{
    const struct manifest_file about = {
        .partition = partition->tuple, .parquet = *file, .suffix = suffix};
    enum status status =
        files_store(run->writer, &partition->spec->of[ICEBERG_DATA], about, run->in->io,
                    &partition->spec->added[ICEBERG_DATA], run->error);
    parquet_free(*file);
    *file = NULL;
    return status;
}

static enum status copy_kept_rows(struct upsert_run *run, const struct live_partition *partition,
                                  const struct live_file *file, struct parquet **out)
{
    AUTO(live_reader_release) struct live_reader reader = {0};
    const struct iceberg_writer *w = run->writer;
    enum status status = live_reader_open(run, file, &w->of[ICEBERG_DATA].columns, &reader);
    for (uint64_t row = 0; row < file->rows && status == STATUS_OK; row++) {
        const struct cell *cells = NULL;
        status = parquet_reader_next(reader.parquet, &cells, run->error);
        if (status != STATUS_OK || bitmap_has(file->deleted, row)) {
            continue;
        }
        if (files_check_required(w, cells, run->error) != STATUS_OK) {
            return STATUS_UNSUPPORTED; /* the column was optional then */
        }
        status = files_add_row(w, ICEBERG_DATA, out, cells);
        if (status == STATUS_OK && parquet_held_bytes(*out) >= HELD_BYTES_MAX) {
            status = store_rewritten(run, partition, out, FULL_SUFFIX);
        }
    }
    return status;
}

enum status rewrite_files(struct upsert_run *run, const struct live_partition *partition)
{
    struct live_file *const *data = partition->of[ICEBERG_DATA];
    size_t members[REWRITE_TIERS] = {0};
    for (size_t i = 0; i < partition->count[ICEBERG_DATA]; i++) {
        int tier = file_tier(data[i]);
        if (tier >= 0) {
            members[tier]++;
        }
    }
    struct parquet *out = NULL;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < partition->count[ICEBERG_DATA] && status == STATUS_OK; i++) {
        struct live_file *file = data[i];
        int tier = file_tier(file);
        bool is_due = 3 * file->kept <= file->rows ||
                      (tier >= 0 && members[tier] >= REWRITE_FACTOR) ||
                      (file->kept < file->rows && file->sequence_number <= run->in->purges_upto);
        if (is_due && file->is_removable && !file->is_removed &&
            run->rewritten_bytes < REWRITE_BYTES_MAX) {
            status = copy_kept_rows(run, partition, file, &out);
            file->is_removed = true;
            run->rewritten_bytes += file->bytes;
        }
    }
    if (status == STATUS_OK && out != NULL) {
        status = store_rewritten(run, partition, &out, NULL);
    }
    parquet_free(out);
    return status;
}
