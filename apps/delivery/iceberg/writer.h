/* Turns records into the data files and equality-delete files of an Iceberg table. list.h then makes
 * a snapshot of them. Pure but for the caller's `struct iceberg_io`. */
#pragma once

#include "apps/delivery/iceberg/metadata.h"
#include "apps/delivery/parquet/parquet.h"
#include "apps/delivery/record/bundle.h"

/* The table's storage. A failure of `put` or `get` is passed on as it is. */
struct iceberg_io {
    void *context;
    /* The URI is new, and below the table's data_path or metadata_path. */
    enum status (*put)(void *context, const char *uri, struct bytes body, struct error *error);
    /* Into an empty buffer. The URI comes from the table, so it may point anywhere. */
    enum status (*get)(void *context, const char *uri, struct buf *out, struct error *error);
    void (*random)(void *context, void *out, size_t size); /* for the names of files */
};

struct iceberg_options {
    const char *unique_keys; /* "a,b"; NULL or "": every record is appended */
    struct column_options columns;
    enum parquet_codec codec;
};

/* How to write for one schema and partition spec. It never changes, so any thread may use it. */
struct iceberg_writer;

/* Borrows nothing. With a reason:
 *
 * NOT_FOUND    a key's row may be in any partition, so deletions need a partition spec without
 *              fields: add one (not as the default) and call again
 * UNSUPPORTED  a type or a transform
 * INVALID      the unique keys do not fit the table
 * CORRUPT, NO_MEMORY */
NODISCARD enum status iceberg_writer_new(const struct iceberg_metadata *table,
                                         const struct iceberg_options *options,
                                         struct iceberg_writer **out, struct error *error);
void iceberg_writer_free(struct iceberg_writer *writer); /* NULL is fine */
/* Whether the table still has the UUID, paths, schema and specs that the writer was made for. */
bool iceberg_writer_fits(const struct iceberg_writer *writer, const struct iceberg_metadata *table);

enum iceberg_content { ICEBERG_DATA, ICEBERG_DELETES, ICEBERG_CONTENTS };

/* Files that are stored and not yet committed. A zeroed struct is empty. */
struct iceberg_files {
    struct iceberg_entries {
        uint64_t files, rows, bytes;
        struct buf encoded;    /* as a manifest has them */
        struct buf partitions; /* the partition values of each file */
    } of[ICEBERG_CONTENTS];
    uint64_t rejected; /* rows */
    struct buf failed; /* a line for each of them (record/failure.h) */
    struct unmatched unmatched;
};

/* Stores a data file for each partition. With unique keys only the last change of each key is written
 * (later groups are later), and delete files remove the earlier rows of all those keys.
 *
 * *out is empty before, and the caller releases it in any case. NO_MEMORY, or what `io` says. */
NODISCARD enum status iceberg_files_write(const struct iceberg_writer *writer,
                                          const struct group *const *groups, size_t group_count,
                                          const struct iceberg_io *io, struct iceberg_files *out,
                                          struct error *error);
void iceberg_files_release(struct iceberg_files *files);
