/* A record of a stream in any input format, plain or gzip, as one JSON object for each row. The same
 * record always gives the same objects. Pure, any thread. */
#pragma once

#include "base/bytes.h"
#include "lib/record/debezium.h"

struct columns;

enum { RECORD_UNPACKED_MAX = 20 * 1024 * 1024 }; /* a delivery's error line has it in base64 */

/* X(constant, name in definitions and options) */
#define INPUT_FORMATS(X)                                                          \
    X(INPUT_RAW, "raw")                    /* the record is passed on as it is */ \
    X(INPUT_JSON, "json")                  /* objects, and arrays of them */      \
    X(INPUT_CSV, "csv")                    /* a field for each column */          \
    X(INPUT_CSV_HEADER, "csv-with-header") /* in every record */                  \
    X(INPUT_DEBEZIUM, "debezium-json")

enum input_format {
#define X(constant, name) constant,
    INPUT_FORMATS(X)
#undef X
};

/* The names, by constant, and NULL. */
extern const char *const input_format_names[];

/* What the functions get is valid during the call. Any result but OK ends the reading. */
struct object_sink {
    enum status (*object)(void *context, struct bytes object);
    /* `part` is a record of the same format that has only what was rejected. */
    enum status (*reject)(void *context, struct bytes part, const char *why);
    void *context;
};

struct input_options {
    enum input_format format;
    /* Of CSV: */
    uint8_t delimiter;             /* 0: a comma, or the one that the header has */
    const struct columns *columns; /* as in struct file_options; only INPUT_CSV needs them */
    bool finds_types;              /* for inference; otherwise a field without a column is text */
    /* Of Debezium: */
    struct debezium_options debezium;
};

/* Returns the sink's failure, or NO_MEMORY. */
NODISCARD enum status record_objects(struct bytes record, struct input_options input,
                                     const struct object_sink *sink);

/* If *record is gzip, unpacks it into `room` and points it there. INVALID with a message; NO_MEMORY. */
NODISCARD enum status record_unpack(struct bytes *record, struct buf *room, struct error *error);
