/* One attempt at a commit with position deletes. It starts from the table's files alone, so whatever
 * another writer or a killed worker has done before is simply what it finds.
 *
 *     live.c       lists the files that the manifests have, and writes the changed manifests
 *     locate.c     finds the rows whose keys the windows change
 *     positions.c  reads, merges and writes delete files
 *     rewrite.c    rewrites small and mostly deleted data files
 *     upsert.c     takes each partition through these steps
 *
 * NO_MEMORY has no message here. Private to this folder. */
#pragma once

#include "apps/delivery/iceberg/keys.h"
#include "apps/delivery/iceberg/manifest.h"
#include "apps/delivery/parquet/reader.h"

/* A partition spec that live files have, and the files that the commit adds to it. */
struct live_spec {
    struct iceberg_layout of[ICEBERG_CONTENTS]; /* their columns are the writer's */
    struct iceberg_entries added[ICEBERG_CONTENTS];
    struct live_spec *next;
};

/* A data file, or a file of position deletes. */
struct live_file {
    const char *uri;
    struct live_spec *spec;
    struct bytes partition; /* a tuple */
    enum iceberg_content content;
    uint64_t rows, bytes;
    int64_t sequence_number;
    size_t manifest; /* its position in the list */
    bool is_parquet;
    bool
        is_removable; /* an earlier commit of Weir has added it, and its manifest is still Weir's */
    bool is_removed;  /* by this commit */
    uint64_t kept;    /* rows that are not deleted; or deletions whose data file stays */

    /* Of a data file. */
    bool may_match;    /* by its bounds */
    uint32_t window;   /* which adds it, from 1; 0: the table had it */
    struct bytes keys; /* of its rows, if a window adds it */
    /* A bit for each row, or NULL for none. `fresh` are those that the commit writes as deleted. */
    uint64_t *deleted, *fresh;
};

struct upsert_run {
    const struct iceberg_upsert *in;
    const struct iceberg_writer *writer;
    struct iceberg_list *list;
    struct error *error;

    struct live_spec *specs;
    struct live_file **files; /* in the order of their manifests and entries */
    size_t count, capacity;
    bool has_equality_deletes;
    struct arena arena, bitmaps; /* the latter is emptied after each partition */

    struct extremes bounds[SPEC_UNIQUE_KEYS_MAX]; /* of the changed keys, by column */
    struct key_set changed;                       /* the values are the last windows with them */
    uint64_t *filter;                             /* a bit for each hash of those */
    unsigned filter_shift;
    uint64_t rewritten_bytes;
};

/* The files of one partition, sorted by their URIs. */
struct live_partition {
    struct live_spec *spec;
    struct bytes tuple;
    struct live_file **of[ICEBERG_CONTENTS];
    size_t count[ICEBERG_CONTENTS];
};

static inline size_t bitmap_words(const struct live_file *file)
{
    return (file->rows + 63) / 64;
}

/* `bitmap` is one of the file's. NO_MEMORY. */
static inline enum status bitmap_set(struct upsert_run *run, const struct live_file *file,
                                     uint64_t **bitmap, uint64_t row)
{
    if (*bitmap == NULL) {
        *bitmap = arena_take(&run->bitmaps, bitmap_words(file) * sizeof(**bitmap));
        if (*bitmap == NULL) {
            return STATUS_NO_MEMORY;
        }
    }
    (*bitmap)[row / 64] |= UINT64_C(1) << row % 64;
    return STATUS_OK;
}

static inline bool bitmap_has(const uint64_t *bitmap, uint64_t row)
{
    return bitmap != NULL && (bitmap[row / 64] >> row % 64 & 1) != 0;
}

/* The list's last manifest has the windows' data files, if there are any. */
NODISCARD enum status live_read(struct upsert_run *run);
/* Replaces the manifests that have removed files, and adds those of the added files. */
NODISCARD enum status live_write(struct upsert_run *run);

/* A zeroed struct may be released. It must not move. */
struct live_reader {
    const struct iceberg_io *io;
    const char *uri;
    struct parquet_source source;
    struct parquet_reader *parquet;
};
NODISCARD enum status live_reader_open(const struct upsert_run *run, const struct live_file *file,
                                       const struct columns *wanted, struct live_reader *out);
void live_reader_release(struct live_reader *reader);

/* Gathers the windows' keys. */
NODISCARD enum status locate_begin(struct upsert_run *run);
/* `entry` is the record data_file of a manifest. */
bool locate_may_match(const struct upsert_run *run, const struct avro_value *entry);
/* Sets `fresh` for the rows whose keys a later window has, even if they are deleted already. */
NODISCARD enum status locate_rows(struct upsert_run *run, struct live_file *file);

/* Sets `deleted` of the data files, and `kept` of the delete files. */
NODISCARD enum status row_positions_read(struct upsert_run *run,
                                         const struct live_partition *partition);
/* Writes what is `fresh`, and what is still needed of the delete files that it removes. */
NODISCARD enum status row_positions_write(struct upsert_run *run,
                                          const struct live_partition *partition);

/* Removes some data files, and writes their rows that are not `deleted` into new ones. */
NODISCARD enum status rewrite_files(struct upsert_run *run, const struct live_partition *partition);
