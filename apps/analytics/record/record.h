/* Records in JSON and CSV: to rows, and back. Pure; one thread at a time for each reader or writer. */
#pragma once

#include "apps/analytics/text/text.h"
#include "base/json.h"

struct record_column {
    struct bytes name;
    struct type type;
    bool not_null;
    struct bytes path; /* "$.price"; {NULL, 0}: "$." and the name */
};

/* Why a record, or a row of it, did not become one. */
struct record_error {
    const char *name; /* "MALFORMED_RECORD", "COERCION" */
    char text[256];
};

struct record_reader;

/* NULL: the arena has failed, or a path means nothing: then an error was added at `place`. */
struct record_reader *record_reader_new(struct arena *arena, const struct record_format *format,
                                        const struct record_column *columns, size_t count,
                                        struct place place, struct sql_errors *errors);

/* What takes rows and errors. */
struct record_sink {
    struct batch *batch; /* the row to be filled is at batch->count, its columns begin at `first` */
    size_t first;
    struct arena *arena;        /* of text that has escapes */
    void (*row)(void *context); /* it is full: count it, and make room for the next */
    void (*error)(void *context, const struct record_error *error);
    void *context;
};

/* Text of the rows is borrowed from `record`. */
void record_read(struct record_reader *reader, struct bytes record, const struct record_sink *sink);

struct record_writer;
struct record_writer *record_writer_new(struct arena *arena, const struct record_format *format,
                                        const struct record_column *columns, size_t count);
/* One row, without a line end. `first` as above. */
void record_write(struct record_writer *writer, const struct batch *batch, size_t row, size_t first,
                  struct json *out);

/* ---- discovery ---- */

/* What a sample of records looks like. Zeroed it is empty. */
struct sample;
struct sample *sample_new(struct arena *arena);
void sample_add(struct sample *sample, struct bytes record);
/* Columns with types one size larger than the sample needs; names that SQL takes as they are. */
size_t sample_columns(struct sample *sample, struct record_format *out_format,
                      struct record_column **out);
/* `CREATE OR REPLACE INPUT …`, to paste. */
void sample_print(struct sample *sample, struct bytes input, struct bytes stream, struct buf *out);
