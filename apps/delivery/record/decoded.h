/* Reads the records of a group that are still Avro or Protobuf: those whose items have a `writer`. Each is
 * one row. Pure; one thread at a time. */
#pragma once

#include "apps/delivery/record/bundle.h"
#include "apps/delivery/record/failure.h"
#include "lib/delivery/spec/metadata.h"
#include "lib/record/cells.h"

/* Set the first three in a zeroed struct. */
struct decoder {
    const struct group *group;
    const struct columns *columns;   /* they may be empty */
    const struct columns *documents; /* as for serde_table_new(); may be NULL */
    struct serde_table *table;
    struct metadata_columns metadata;
    struct buf json, extended;
};
void decoder_release(struct decoder *decoder);

/* Replaces *record by its JSON with the columns' names, which is valid until the next call.
 *
 * CORRUPT  with a message: it cannot be decoded, and is unchanged
 * NO_MEMORY */
NODISCARD enum status decoder_json(struct decoder *decoder, const struct item *item,
                                   struct bytes *record, struct error *error);

/* The same for any item, into the arena. With CORRUPT, the record's line is appended to *failed. */
NODISCARD enum status decoder_keep_json(struct decoder *decoder, const struct item *item,
                                        struct bytes *record, struct arena *arena,
                                        struct buf *failed);

/* As row_read(), with decoder_json()'s CORRUPT. `reader` has the same columns. A row that has not passed
 * through JSON has no `source`. */
NODISCARD enum status decoder_row(struct decoder *decoder, struct row_reader *reader,
                                  const struct item *item, struct bytes record, struct row *out,
                                  struct error *error);

/* As convert_fail(), for a record that one of them has rejected with `why`. NO_MEMORY. */
NODISCARD enum status decoder_fail(struct decoder *decoder, const struct item *item,
                                   struct bytes record, enum status why, const char *text,
                                   struct buf *failed);

/* Appends an object with only the record's metadata columns. NO_MEMORY. */
NODISCARD enum status decoder_metadata(const struct group *group, const struct item *item,
                                       struct buf *out);

/* For the failure of a whole record: one that is not decoded yet needs its details for a redrive. */
void decoder_keep_origin(const struct group *group, struct failure *failure);

/* A copy whose records are JSON, for a target that has no columns after all. One that cannot be decoded
 * stays as it is. The caller frees its `data` and `items` in any case. NO_MEMORY. */
NODISCARD enum status group_as_json(const struct group *group, struct group *out);
