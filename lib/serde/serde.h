/* Decodes what a schema registry's serializers write: Avro, Protobuf and JSON. A schema is compiled once.
 * Here a record becomes JSON, and the schema states its columns. resolve.h reads it into a reader's columns
 * instead. docs/reference/schema-types.md says how types are mapped.
 *
 * Pure. Any number of threads may use a compiled schema at once. */
#pragma once

#include "lib/record/framing.h"

enum {
    SERDE_SCHEMA_BYTES_MAX = 4 * 1024 * 1024, /* of a schema's text and its references together */
    SERDE_REFERENCES_MAX = 256,
    SERDE_DEPTH_MAX = 100,      /* of nested values, and of Protobuf's declarations */
    SERDE_TEXT_DEPTH_MAX = 512, /* of a schema's JSON, where an optional record takes four levels */
    SERDE_PAYLOAD_BYTES_MAX = 16 * 1024 * 1024, /* after decompression */
    /* A record's JSON has at most 4 MiB and 256 times its payload, and never more than this. */
    SERDE_JSON_BYTES_MAX = 64 * 1024 * 1024,
    /* It has at most 512 Ki values and 32 for each byte of its payload, and never more than this. */
    SERDE_VALUES_MAX = 4 * 1024 * 1024,
};

enum serde_format { SERDE_AVRO, SERDE_PROTOBUF, SERDE_JSON };

/* From a registry's word: "AVRO", "PROTOBUF" or "JSON". An empty one means Avro. False: it is another. */
bool serde_format_read(struct bytes word, enum serde_format *out);

/* A schema that another one refers to, directly or not. Their order does not matter. */
struct serde_reference {
    struct bytes name; /* as in the registry: an Avro type's, an imported file's, or a "$ref" */
    struct bytes text;
};

struct serde_schema;

/* The texts are copied. Protobuf's is a .proto file, or its descriptor in base64; Google's and
 * Confluent's common types need no reference. INVALID or TOO_LARGE with a message; NO_MEMORY. */
NODISCARD enum status serde_compile(enum serde_format format, struct bytes text,
                                    const struct serde_reference *references, size_t count,
                                    struct serde_schema **out, struct error *error);
void serde_free(struct serde_schema *schema); /* NULL is fine */

/* What a schema states about a record. It lives as long as the schema, and records of the same type get
 * the same pointer. A Protobuf schema has one for each message. The texts have a zero behind them. */
struct serde_stated {
    /* The record is a Debezium event, whose JSON is for debezium_read(). Its values are converted
     * already, and `columns` and `fields` are those of its row: of `after`. */
    bool is_envelope;
    /* For columns_parse(). Empty if the record is no object, as the key "a" is. */
    struct bytes columns;
    /* The same columns as a list of Kafka Connect's fields, which also tell of defaults and of SQL
     * types. It is one schema for evolution_follow() and debezium_sql_type(). Empty if `columns` is. */
    struct bytes fields;
    /* The columns of the JSON as it is. They differ from the above only for an envelope. */
    struct bytes whole_columns, whole_fields;
};

/* The fields of the rows that a reader makes, with or without debezium_read(). `stated` may be NULL. */
static inline struct bytes serde_fields_of_rows(const struct serde_stated *stated,
                                                bool reads_events)
{
    return stated == NULL ? (struct bytes){0}
           : reads_events ? stated->fields
                          : stated->whole_fields;
}

/* Appends the record to `out`, as one JSON value. Decimals become ordinary numbers, dates and times
 * ISO 8601, and bytes X'3F'. `out_stated` may be NULL.
 *
 * INVALID    the payload does not fit the schema; the message names the field and the cause
 * TOO_LARGE  with a message: it is beyond one of the limits above
 * NO_MEMORY
 *
 * After a failure, `out` has its former size. */
NODISCARD enum status serde_decode(const struct serde_schema *schema, const struct framing *record,
                                   struct buf *out, const struct serde_stated **out_stated,
                                   struct error *error);
