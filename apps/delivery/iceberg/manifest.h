/* What a writer consists of, and the manifests that it writes. Private to this folder. */
#pragma once

#include "apps/delivery/iceberg/avro.h"
#include "apps/delivery/iceberg/list.h"
#include "apps/delivery/iceberg/partition.h"
#include "apps/delivery/iceberg/schema.h"
#include "base/hex.h"

/* Of the data files or the delete files. */
struct iceberg_layout {
    enum iceberg_content content;
    struct columns columns; /* all of the table's, its keys, or a URI and a position */
    struct partition_spec spec;
    struct bytes entry_schema; /* Avro's */
    /* A checksum of that in hexadecimal. The UUID in a manifest's name begins with it, so the list
     * alone tells which manifests can be merged by copying their entries. */
    char tag[9];
};

struct iceberg_writer {
    const char *uuid, *data_path, *metadata_path;
    int64_t schema_id;
    struct bytes schema;
    enum parquet_codec codec;
    struct iceberg_layout of[ICEBERG_CONTENTS]; /* without keys only the first */
    struct schema_keys keys;
    struct columns key_columns;
    enum { DELETES_NONE, DELETES_BY_POSITION, DELETES_BY_PARTITION, DELETES_GLOBAL } deletes;
    struct columns input; /* the table's, followed by CHANGE_DELETED unless it has that */
    bool *is_key;         /* for each of those; NULL without keys */
    bool has_required;
    struct arena arena;
};

enum { LARGE_MANIFEST_BYTES = 1024 * 1024 };

/* Field IDs: of a manifest's entry, of its file, and of the columns of position deletes. */
enum { ENTRY_STATUS, ENTRY_SNAPSHOT, ENTRY_FILE, ENTRY_SEQUENCE, ENTRY_FILE_SEQUENCE };
enum {
    FILE_URI = 100,
    FILE_FORMAT,
    FILE_PARTITION,
    FILE_ROWS,
    FILE_BYTES,
    FILE_LOWER_BOUNDS = 125,
    FILE_UPPER_BOUNDS = 128,
    FILE_CONTENT = 134,
};
enum { POSITION_ROW = 2147483545, POSITION_URI = 2147483546 };

/* Pieces of Avro schemas. */
#define AVRO_FIELD(id, name, type)    "{\"name\":\"" name "\",\"type\":" type ",\"field-id\":" #id "}"
#define AVRO_OPTIONAL(id, name, type) AVRO_FIELD(id, name, "[\"null\"," type "],\"default\":null")
#define AVRO_RECORD_OF(name, fields) \
    "{\"type\":\"record\",\"name\":\"" name "\",\"fields\":[" fields "]}"
#define AVRO_LIST_OF(id, type) "{\"type\":\"array\",\"items\":" type ",\"element-id\":" #id "}"
#define AVRO_TYPE(name)        "\"" #name "\""

/* Inside this folder NO_MEMORY has no message; public functions add it with this. */
static inline enum status iceberg_result(enum status status, struct error *error)
{
    return status == STATUS_NO_MEMORY ? error_set(error, status, "out of memory") : status;
}

void iceberg_random_uuid(const struct iceberg_io *io, char out[UUID_TEXT_BYTES]);

/* Sets entry_schema, in the arena, and the tag. NO_MEMORY. */
NODISCARD enum status manifest_prepare(struct iceberg_layout *layout, struct arena *arena);

struct manifest_file {
    struct bytes uri, partition;
    uint64_t bytes;
    struct parquet *parquet;
    const char *suffix; /* of the name that files_store() gives it; may be NULL */
};
/* NO_MEMORY. */
NODISCARD enum status manifest_add_entry(const struct iceberg_layout *layout,
                                         const struct manifest_file *file,
                                         struct iceberg_entries *to);

void iceberg_entries_release(struct iceberg_entries *entries);

/* Opens the file with its first row. NO_MEMORY. */
NODISCARD enum status files_add_row(const struct iceberg_writer *writer,
                                    enum iceberg_content content, struct parquet **file,
                                    const struct cell *cells);
/* VALIDATION with a reason: a required value of the row is null. */
NODISCARD enum status files_check_required(const struct iceberg_writer *writer,
                                           const struct cell *cells, struct error *why);
/* Finishes the Parquet file, stores it under a new URI, and adds its entry. */
NODISCARD enum status files_store(const struct iceberg_writer *writer,
                                  const struct iceberg_layout *layout, struct manifest_file file,
                                  const struct iceberg_io *io, struct iceberg_entries *to,
                                  struct error *error);

/* Whether the manifest's name says that Weir wrote it with this layout. Its schema decides. */
bool manifest_has_tag(const struct iceberg_layout *layout, const struct iceberg_manifest *manifest);
/* Whether the name has the tag of the schema that the file has. */
bool manifest_is_own(const char *uri, struct bytes schema);
/* Of an entry that has a file. */
bool manifest_has_equality_deletes(const struct avro_value *entry);

/* A manifest that is being written. Set the first three in a zeroed struct. */
struct manifest_draft {
    const struct iceberg_writer *writer;
    const struct iceberg_layout *layout;
    const struct iceberg_io *io;
    struct avro_writer avro;
    struct iceberg_manifest listed;
    struct iceberg_range ranges[PARTITION_FIELDS_MAX];
    bool lacks_ranges;
    uint64_t added_bytes;
};
void manifest_begin(struct manifest_draft *draft, const struct iceberg_snapshot *snapshot);
/* The draft borrows from the entries. */
void manifest_add_entries(struct manifest_draft *draft, const struct iceberg_entries *entries);
/* From a manifest with the same schema, whose ranges must be merged too. */
void manifest_copy_entry(struct manifest_draft *draft, const struct iceberg_manifest *from,
                         const struct avro_value *entry, bool is_removed);
void manifest_merge_ranges(struct manifest_draft *draft, const struct iceberg_manifest *from);
/* Stores it and appends it to the list. */
NODISCARD enum status manifest_finish(struct manifest_draft *draft, struct iceberg_list *list,
                                      struct error *error);
void manifest_draft_release(struct manifest_draft *draft);

/* The message for a failure of the Avro reader. */
enum status manifest_unreadable(enum status why, const char *uri, const struct avro_reader *reader,
                                struct error *error);
