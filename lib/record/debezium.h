/* Debezium's change events in JSON, with or without their schema, as changes of change.h. Pure, any
 * thread. */
#pragma once

#include "base/json.h"
#include "lib/record/notices.h"

/* The event's source.ts_ms, under the name that Debezium gives it in a flattened event. */
#define DEBEZIUM_SOURCE_TIME "__source_ts_ms"

struct debezium_options {
    bool adds_source_time;
    /* Also events of debezium_flattened(). Not where a deletion by tombstone would be skipped. */
    bool reads_flattened;
    /* Other columns are left out, and cause no error. NULL: all are wanted. */
    bool (*wants_column)(const void *context, struct bytes name);
    /* Whether a date or a time stays the number that the event has. NULL: none does. */
    bool (*wants_number)(const void *context, struct bytes name);
    const void *context;
    /* Collects the different schemas of the rows, for debezium_take_columns(). May be NULL. */
    struct buf *schemas;
};

/* Appends the change: the event's `after`, or for a deletion its `before` with CHANGE_DELETED. If the
 * event has its schema, decimals become ordinary numbers, dates, times and intervals ISO 8601, and
 * bytes X'3F'.
 *
 * NOT_FOUND  it changes no row: a tombstone, a heartbeat, a message or a transaction's marker
 * INVALID    with a message: it is no such event, or one that cannot be applied by key
 * NO_MEMORY
 *
 * After a failure, part of a change may have been appended. */
NODISCARD enum status debezium_read(struct bytes event, struct debezium_options options,
                                    struct json *out, struct error *error);

/* Adds a list of Kafka Connect's fields to debezium_options.schemas, unless it is there. False: out of
 * memory. */
NODISCARD bool debezium_collect_schema(struct buf *schemas, struct bytes fields);

#define DEBEZIUM_UNKNOWN_UNIT "its unit is unknown; include the schema in Debezium's events"

/* Why a number from an event without a schema cannot be read as a timestamp; NULL: it can. */
const char *debezium_check_time(struct bytes number);

/* Whether the record begins with an event that changes a row. */
bool debezium_is_event(struct bytes record);
/* Such an event's `after`, or for a deletion its `before`, as it is in the record; otherwise empty. */
struct bytes debezium_row(struct bytes record);
/* Of {"schema": …, "payload": ROW}, as ExtractNewRecordState leaves an event: the row, which may be
 * `null`. Otherwise empty. */
struct bytes debezium_flattened(struct bytes record);

/* debezium_types.c */

struct columns;

/* A member that Weir's own schemas add to a field: its type, as columns_parse() reads it. */
#define DEBEZIUM_COLUMN_TYPE "weir.type"

struct debezium_table {
    const struct columns *columns;
    /* Whether a column is filled from outside the source's rows, so no schema has it. May be NULL. */
    bool (*is_added)(const void *context, struct bytes name);
    const void *context;
};

/* Cuts the first schema off, and appends its columns as columns_parse() reads them, with the types that
 * take the values of debezium_read(). Structs and maps are left to their values.
 *
 * A database logs no change of its rows when a column is renamed, or added with a default. If the schema
 * shows either against `table`, which may be NULL, a clause is added to `outdated`. NO_MEMORY. */
NODISCARD enum status debezium_take_columns(struct bytes *schemas,
                                            const struct debezium_table *table, struct buf *out,
                                            char outdated[NOTICE_BYTES]);
/* The SQL type of a column that those call a string, such as "uuid". NULL: it is text, or unknown. */
const char *debezium_sql_type(struct bytes schemas, struct bytes column);
