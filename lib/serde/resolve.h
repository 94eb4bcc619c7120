/* Resolves the schema that wrote a record against a reader's columns, once for each schema, and then reads
 * records into values in the shape of those columns. It follows Avro's rules and Protobuf's field numbers at
 * every depth: docs/reference/schema-types.md.
 *
 *     resolver = serde_resolver_new(&reader);
 *     for each record:
 *         serde_resolve(resolver, schema, &framing, &resolution, &error);
 *         serde_read(resolution, &framing, &arena, &row, &error);
 *
 * Pure; one thread at a time for a history and all its resolvers. */
#pragma once

#include "lib/serde/history.h"
#include "lib/serde/value.h"

enum serde_column_kind {
    SERDE_COLUMN_ANY,    /* takes a value in its writer's shape, as a column of JSON does */
    SERDE_COLUMN_SCALAR, /* any other than the next three */
    SERDE_COLUMN_NUMBER, /* takes a date, a time or Protobuf's enum as the integer that was written */
    SERDE_COLUMN_TEXT,   /* also takes a nested value, unless the field was a scalar before */
    SERDE_COLUMN_BINARY,
    SERDE_COLUMN_ARRAY,  /* one child: the element */
    SERDE_COLUMN_MAP,    /* one child: the value */
    SERDE_COLUMN_UNUSED, /* is always null, but counts where the names of a row decide its shape */
    SERDE_COLUMN_ROW,    /* a child for each field. Several may have the same name */
};

struct serde_column {
    struct bytes name;
    enum serde_column_kind kind;
    bool is_exact;    /* else a field with this name in another case will do */
    bool is_optional; /* it needs no field: nobody reads it, or something else fills it */
    const struct serde_column *children;
    size_t count;
};

/* All of it is borrowed until serde_resolver_free(). */
struct serde_reader {
    const struct serde_column *columns; /* at most SERDE_DEPTH_MAX deep; there may be none */
    size_t count;
    struct serde_history *history;
    struct bytes scope; /* tells apart what shares a history, such as two streams; may be empty */
    bool reads_events;  /* records are Debezium's events, and the columns are those of their rows */
    /* Each row gets further items behind those of its columns: the fields that no column takes. */
    bool keeps_unread;
};

enum serde_gap_kind {
    /* A column that the writer's schema has no field for. It gets the field's default, or else null. */
    SERDE_GAP_UNKNOWN,    /* no known version has one */
    SERDE_GAP_DROPPED,    /* an earlier version has one */
    SERDE_GAP_NO_DEFAULT, /* a later version has one, without a default. With a default it is no gap */
    /* A field that no column takes: */
    SERDE_GAP_UNREAD,
    SERDE_GAP_UNREAD_DEFAULT, /* and in Avro it is required, or has a default that is not null */
};

struct serde_gap {
    const struct serde_gap *next;
    enum serde_gap_kind kind;
    const char *path;                  /* "ship.zip", in the reader's names */
    const struct serde_column *column; /* of an unread field: its row; NULL at the top level */
    bool is_recent; /* with SERDE_GAP_DROPPED: no known version has lacked it before this one */
};

struct serde_resolution {
    /* False: the record is for serde_decode(). Its schema is JSON Schema, which has only `gaps`; or it is
     * no record, or `reads_events` is set and it is a heartbeat or a transaction's marker. */
    bool is_typed;
    bool has_row;        /* its schema has a record for the columns, even if it is JSON Schema */
    bool matches_column; /* some column has a field; with `keeps_unread` it is of no use */
    const struct serde_gap *gaps; /* those of columns come first */
    /* With `keeps_unread`: the writer's columns under the reader's names, for evolution_follow(). A union
     * that a scalar column takes is left out, and so is a column without a field. */
    const struct serde_stated *stated;
};

struct serde_resolver;

/* NULL: out of memory. */
struct serde_resolver *serde_resolver_new(const struct serde_reader *reader);
void serde_resolver_free(struct serde_resolver *resolver); /* NULL is fine */

/* The history learns a schema that is new to this resolver: store it then. The schema must outlive the
 * resolver. *out lives until a call that follows a change of the history, which resolves each schema anew.
 *
 * INVALID    with a message: the record names none of its schema's messages
 * TOO_LARGE  with a message; NO_MEMORY */
NODISCARD enum status serde_resolve(struct serde_resolver *resolver,
                                    const struct serde_schema *schema, const struct framing *record,
                                    const struct serde_resolution **out, struct error *error);

struct serde_row {
    struct serde_value value; /* SERDE_ROW: an item for each of the reader's columns */
    /* Of an event: */
    bool is_deletion;               /* the row is its `before` */
    struct serde_value source_time; /* its source.ts_ms, or null */
};

/* For a record whose resolution is_typed. The failures are those of serde_decode(), and:
 *
 * INVALID    with a message: a value has another shape than its column, as a union's new branch may
 * NOT_FOUND  it is for serde_decode() after all: an event without a row, such as a truncation, or a null */
NODISCARD enum status serde_read(const struct serde_resolution *resolution,
                                 const struct framing *record, struct arena *arena,
                                 struct serde_row *out, struct error *error);
