/* Turns records into the data files of an Iceberg table, and into what deletes earlier rows of their
 * keys. list.h then makes a snapshot of them. Pure but for the caller's `struct iceberg_io`. */
#pragma once

#include "apps/delivery/iceberg/metadata.h"
#include "apps/delivery/parquet/parquet.h"
#include "apps/delivery/record/bundle.h"
#include "lib/delivery/spec/spec.h"

/* A table property: "position" or "equality". Without it, a table that Weir has written to before has
 * equality deletes, and so has one that is large or not of Parquet. */
#define ICEBERG_DELETES_PROPERTY "weir.delete-files"

/* The table's storage. A failure of its functions is passed on as it is. */
struct iceberg_io {
    void *context;
    /* The URI is new, and below the table's data_path or metadata_path. */
    enum status (*put)(void *context, const char *uri, struct bytes body, struct error *error);
    /* Into an empty buffer. The URI comes from the table, so it may point anywhere. */
    enum status (*get)(void *context, const char *uri, struct buf *out, struct error *error);
    /* Appends `size` bytes, which is above 0, or fewer if the file ends. */
    enum status (*get_range)(void *context, const char *uri, uint64_t from, size_t size,
                             struct buf *out, struct error *error);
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
 * NOT_FOUND    a key's row may be in any partition, so equality deletes need a partition spec
 *              without fields: add one (not as the default) and call again
 * UNSUPPORTED  a type or a transform
 * INVALID      the unique keys do not fit the table, or ICEBERG_DELETES_PROPERTY is wrong
 * CORRUPT, NO_MEMORY */
NODISCARD enum status iceberg_writer_new(const struct iceberg_metadata *table,
                                         const struct iceberg_options *options,
                                         struct iceberg_writer **out, struct error *error);
void iceberg_writer_free(struct iceberg_writer *writer); /* NULL is fine */
/* Whether the table still has the UUID, paths, schema, specs and kind of deletes that the writer was
 * made for. */
bool iceberg_writer_fits(const struct iceberg_writer *writer, const struct iceberg_metadata *table);
bool iceberg_writer_has_position_deletes(const struct iceberg_writer *writer);

enum iceberg_content { ICEBERG_DATA, ICEBERG_DELETES, ICEBERG_CONTENTS };

/* Files that are stored and not yet committed. A zeroed struct is empty. */
struct iceberg_files {
    struct iceberg_entries {
        uint64_t files, rows, bytes;
        struct buf encoded;    /* as a manifest has them */
        struct buf partitions; /* the partition values of each file */
    } of[ICEBERG_CONTENTS];
    /* For position deletes, which only the commit can write: the keys (keys.h) of the data files' rows
     * in their order, those of the deletions, and the bounds of both by column. */
    struct buf written_keys, deleted_keys;
    struct extremes key_bounds[SPEC_UNIQUE_KEYS_MAX];
    uint64_t rejected; /* rows */
    struct buf failed; /* a line for each of them (record/failure.h) */
    struct unmatched unmatched;
};

/* Stores a data file for each partition. With unique keys only the last change of each key is written
 * (later groups are later), and equality deletes or iceberg_list_upsert() remove their earlier rows.
 *
 * *out is empty before, and the caller releases it in any case. NO_MEMORY, or what `io` says. */
NODISCARD enum status iceberg_files_write(const struct iceberg_writer *writer,
                                          const struct group *const *groups, size_t group_count,
                                          const struct iceberg_io *io, struct iceberg_files *out,
                                          struct error *error);
/* Whether committing them would change nothing. */
bool iceberg_files_are_empty(const struct iceberg_files *files);
void iceberg_files_release(struct iceberg_files *files);
