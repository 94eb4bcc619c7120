/* Avro's object container files, in which Iceberg keeps manifests and their lists:
 *
 *     "Obj" 1 · a map with the schema and the codec · marker · blocks of count, size, records, marker
 *
 * Pure; one thread at a time. */
#pragma once

#include "base/arena.h"

enum { AVRO_MARKER_BYTES = 16, AVRO_BLOCK_BYTES_MAX = 64 * 1024 * 1024 };

/* ---- writing ---- */

/* Appends values. Memory that runs out is noticed at the end: `failed`. */
struct avro_encoder {
    struct buf *out;
    bool failed;
};
/* Also an int, the branch of a union, and the count of an array's items. */
void avro_put_long(struct avro_encoder *to, int64_t value);
void avro_put_boolean(struct avro_encoder *to, bool value);
void avro_put_bytes(struct avro_encoder *to, struct bytes value); /* or a string */
void avro_put_raw(struct avro_encoder *to, struct bytes encoded);

struct avro_property {
    const char *name;
    struct bytes value;
};

/* Writes a file with the codec deflate. It must not move after avro_writer_begin(). */
struct avro_writer {
    struct avro_encoder records;
    struct buf file, block;
    uint64_t count; /* of the records in `block` */
    uint8_t marker[AVRO_MARKER_BYTES];
};
/* On a zeroed struct with a random marker. */
void avro_writer_begin(struct avro_writer *writer, struct bytes schema,
                       const struct avro_property *properties, size_t count);
/* After so many whole records were put into `records`. */
void avro_writer_count(struct avro_writer *writer, uint64_t count);
/* Completes `file`. NO_MEMORY. */
NODISCARD enum status avro_writer_finish(struct avro_writer *writer);
void avro_writer_release(struct avro_writer *writer);

/* ---- reading ---- */

/* A union is read as its branch. */
struct avro_value {
    int64_t field_id; /* Iceberg's attribute of a record's field; -1: it has none */
    bool is_null;
    int64_t number;                        /* of an int, long, boolean or enum */
    struct bytes bytes;                    /* of a string, bytes, fixed, float or double */
    struct bytes encoded;                  /* all of it */
    const struct avro_value *first, *next; /* a record's fields, an array's items, a map's values */
    size_t count;                          /* of those */
};

/* A zeroed struct may be released. */
struct avro_reader {
    struct bytes schema, codec, marker;
    const struct avro_type *type;
    struct reader file, block;
    uint64_t records_left, values_left; /* in the block */
    struct buf unpacked;
    struct arena types, values;
};

/* On a zeroed struct; `file` is borrowed. Recursive schemas are not read. CORRUPT, NO_MEMORY. */
NODISCARD enum status avro_reader_open(struct avro_reader *reader, struct bytes file);
/* The next record, valid until the next call. NOT_FOUND at the end; else as avro_unpack(). */
NODISCARD enum status avro_reader_next(struct avro_reader *reader, struct avro_value *out);
void avro_reader_release(struct avro_reader *reader);

/* NULL: the record has no such field, or its value is null. */
const struct avro_value *avro_field(const struct avro_value *record, int64_t field_id);
int64_t avro_number(const struct avro_value *record, int64_t field_id, int64_t otherwise);

/* Replaces *out by a block's records. The codecs are null, deflate, snappy and zstandard, else it is
 * UNSUPPORTED. CORRUPT, also beyond AVRO_BLOCK_BYTES_MAX; NO_MEMORY. */
NODISCARD enum status avro_unpack(struct bytes codec, struct bytes packed, struct buf *out);
