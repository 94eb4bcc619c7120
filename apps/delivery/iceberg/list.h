/* The manifest list of an Iceberg snapshot. One attempt at a commit is:
 *
 *     iceberg_list_read()     the current snapshot's, if there is one
 *     iceberg_list_count()    ditto
 *     iceberg_list_merge()    or for position deletes iceberg_list_upsert() in place of these two
 *     iceberg_list_add()
 *     iceberg_list_write()
 *
 * After a failure the list is only fit to be
 * released. All fail with a reason: CORRUPT, UNSUPPORTED, NO_MEMORY, or what `io` says. Pure but for
 * `io`; one thread at a time. */
#pragma once

#include "apps/delivery/iceberg/cache.h"
#include "apps/delivery/iceberg/writer.h"

/* The values that one partition field has in a manifest. */
struct iceberg_range {
    bool has_null, has_nan, knows_nan;
    struct bytes lower, upper; /* data NULL: there is none */
};

enum iceberg_entry_status { ICEBERG_EXISTING, ICEBERG_ADDED, ICEBERG_DELETED, ICEBERG_STATUSES };

struct iceberg_manifest {
    const char *uri;
    int64_t bytes, spec_id, content, sequence_number, min_sequence_number, snapshot_id;
    int64_t files[ICEBERG_STATUSES], rows[ICEBERG_STATUSES];
    struct iceberg_range *ranges; /* NULL: not known */
    size_t range_count;
    struct bytes key_metadata;
};

/* Owns all that it points to. A zeroed struct is the list of an empty table. */
struct iceberg_list {
    struct iceberg_manifest *manifests;
    size_t count, capacity;
    uint64_t equality_deletes; /* rows, in the files that it had */
    uint64_t added_bytes;
    bool is_purged; /* by iceberg_list_upsert() without windows: the table has the same rows */
    struct arena arena;
};
void iceberg_list_release(struct iceberg_list *list);

/* Into an empty list, whoever wrote the file. */
NODISCARD enum status iceberg_list_read(struct iceberg_list *list, const char *uri,
                                        const struct iceberg_io *io, struct error *error);

/* Sets equality_deletes, by the snapshot's summary if that has them, or else by its manifests. */
NODISCARD enum status iceberg_list_count(struct iceberg_list *list,
                                         const struct iceberg_snapshot *current,
                                         const struct iceberg_io *io, struct error *error);

/* Calls `each` with the URI of every file that the manifest has, and does not record as removed. With
 * `only_own`, for none unless Weir wrote the manifest, which then has only files that Weir wrote. */
NODISCARD enum status iceberg_manifest_files(const char *uri, bool only_own,
                                             const struct iceberg_io *io,
                                             enum status (*each)(void *context, struct bytes uri),
                                             void *context, struct error *error);

/* Below, `snapshot` is the new one, with its id, parent_id and sequence_number. */

/* Replaces Weir's own manifests by larger ones where many have a similar size, so that the list stays
 * short. Most calls do nothing. The replaced files stay: older snapshots need them. */
NODISCARD enum status iceberg_list_merge(struct iceberg_list *list,
                                         const struct iceberg_writer *writer,
                                         const struct iceberg_snapshot *snapshot,
                                         const struct iceberg_io *io, struct error *error);

/* Stores and adds a manifest of the data files and one of the delete files, where there are any.
 * `files` come from this writer, or from one that fits the same metadata.
 *
 * With equality deletes `count` is 1: they reach only rows with a lower sequence number. */
NODISCARD enum status iceberg_list_add(struct iceberg_list *list,
                                       const struct iceberg_writer *writer,
                                       const struct iceberg_snapshot *snapshot,
                                       const struct iceberg_files *const *files, size_t count,
                                       const struct iceberg_io *io, struct error *error);

/* All is borrowed. */
struct iceberg_upsert {
    const struct iceberg_metadata *table;
    const struct iceberg_snapshot *snapshot;
    const struct iceberg_files *const *files; /* of windows; a key's row is that of its last one */
    size_t count;
    struct iceberg_cache *cache;
    bool may_rewrite;    /* small and mostly deleted data files */
    int64_t purges_upto; /* ... and those with any deleted row, up to this sequence number */
    const struct iceberg_io *io;
};

/* Adds the data files, and deletes the other rows of the windows' keys. It reads the keys of the table's
 * data files for that. The delete files that it stores are valid only on top of this list. */
NODISCARD enum status iceberg_list_upsert(struct iceberg_list *list,
                                          const struct iceberg_writer *writer,
                                          const struct iceberg_upsert *upsert, struct error *error);

/* Stores the list, and sets snapshot->manifest_list to a text that the list owns. */
NODISCARD enum status iceberg_list_write(struct iceberg_list *list,
                                         const struct iceberg_writer *writer,
                                         struct iceberg_snapshot *snapshot,
                                         const struct iceberg_io *io, struct error *error);

/* At the end: writes "operation" and the counts into the snapshot's open "summary". */
void iceberg_list_summarize(const struct iceberg_list *list, const struct iceberg_writer *writer,
                            const struct iceberg_snapshot *snapshot, struct json *summary);
