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

/* Replaces *record by its JSON with the columns' names, which is valid until the next call. The
 * record of an item without a writer stays as it is.
 *
 * CORRUPT  with a message: it cannot be decoded, and is unchanged
 * NO_MEMORY */
NODISCARD enum status decoder_json(struct decoder *decoder, const struct item *item,
                                   struct bytes *record, struct error *error);

/* As row_read(), with decoder_json()'s CORRUPT. `reader` has the same columns. The row's `source` has only
 * what serde_table_cells() has left, and may be empty. */
NODISCARD enum status decoder_row(struct decoder *decoder, struct row_reader *reader,
                                  const struct item *item, struct bytes record, struct row *out,
                                  struct error *error);

/* As convert_fail(), for a record that was rejected with `why`, or for an object of one without a writer.
 * NO_MEMORY. */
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
