/* Records in JSON and CSV: to rows, and back. Pure; one thread at a time for each reader or writer. */
#pragma once

#include "base/json.h"
#include "lib/record/time_units.h"
#include "lib/serde/serde.h"
#include "lib/sql/text/text.h"

/* Which spellings a column takes. */
enum column_reading {
    READING_STRICT,  /* SQL_RULES_1: those of CAST, in valid JSON; nested values stay as they are */
    READING_KINESIS, /* those with their values, and then lib/record's */
    READING_STANDARD, /* lib/record's */
};

/* The partition key for a NULL key of one column, in an output with deletions. Inputs read it as NULL,
 * since a deletion without a key deletes the row that its partition key names. */
#define NULL_PARTITION_KEY "__weir_null_key__"
static inline bool is_null_partition_key(struct bytes key)
{
    return key.data != NULL && bytes_equal(key, bytes_of_string(NULL_PARTITION_KEY));
}

struct record_column {
    struct bytes name;
    struct type type;
    bool not_null;
    bool is_instant;   /* as in struct definition */
    struct bytes path; /* "$.price"; {NULL, 0}: "$." and the name */
    bool any_case;     /* without a path: a member of this name in another case will do */
    bool is_unused;    /* nobody looks at it: it stays NULL, whatever records have there */
    bool is_kept;      /* unless a table keeps it: then it is NULL only where it does not fit */
    bool is_key;       /* part of a PRIMARY KEY that the records must have */
    /* The ROW column of which it is the field `spelling`; NULL: it is none. */
    const struct record_column *row;
    bool takes_epoch;              /* a TIMESTAMP may be a number: see times_read_epoch_ms() */
    bool nulls_misfits;            /* as in its format */
    struct time_units *time_units; /* these two: for time_units_read() */
    uint64_t time_key;
    bool is_debezium_time;       /* a number must pass debezium_check_time() */
    struct bytes spelling;       /* of the name, as it was typed; {NULL, 0}: the same */
    enum column_reading reading; /* the same for all columns of a reader */
    const struct json_shape *shapes;
    /* As in struct definition. A reader's columns of PART_VALUE come before all others, and a writer
     * writes only those. */
    enum record_part part;
    struct bytes part_name;
    bool is_in_key, is_hidden;
};

/* How many of a reader's columns are of PART_VALUE. */
static inline size_t columns_in_value(const struct record_column *columns, size_t count)
{
    while (count > 0 && columns[count - 1].part != PART_VALUE) {
        count--;
    }
    return count;
}

static inline bool column_is_skipped(const struct record_column *column)
{
    return column->is_unused && !column->is_kept;
}

/* Why a record, or a row of it, did not become one. */
struct record_error {
    const char *name; /* "MALFORMED_RECORD", "COERCION" */
    char text[256];
    size_t offset;   /* in the record: where the row begins, or where reading stopped */
    bool skips_rest; /* nothing behind that place was read */
};

struct record_reader;

/* NULL: the arena has failed, or a path means nothing: then an error was added at `place`. */
struct record_reader *record_reader_new(struct arena *arena, const struct record_format *format,
                                        const struct record_column *columns, size_t count,
                                        struct place place, struct sql_errors *errors);

/* Before the first record. A lenient reader of CSV drops fields for which there is no column, and
 * passes on text in any encoding. The records of a table are one file: only the first has a header. */
void record_reader_be_lenient(struct record_reader *reader);
void record_reader_read_table(struct record_reader *reader);

/* A column of numbers takes a time of Debezium's JSON as it was written, even if the event has its schema. */
void record_reader_take_times_as_numbers(struct record_reader *reader);

/* For a table with a key: a row with Debezium's placeholder (lib/record/placeholder.h) is an error. */
void record_reader_refuse_placeholders(struct record_reader *reader);

/* Whether it reads tombstones as release 1.2 did, with TOMBSTONE_KEYS_TEXT whatever its format says. */
void record_reader_keep_text_keys(struct record_reader *reader, bool keeps);

/* From now on, the names of JSON members without a column are added to *to, which must outlive the
 * reader. Their counts mean nothing, since only the first record of each layout is sure to add them. */
struct unmatched;
void record_reader_note_unmatched(struct record_reader *reader, struct unmatched *to);

/* One that reads the same rows, for another thread. `columns` are a copy of the reader's. If that notes
 * unmatched names, this one does so in *unmatched. NULL: the arena has failed. */
struct record_reader *record_reader_copy(struct arena *arena, const struct record_reader *reader,
                                         const struct record_column *columns,
                                         struct unmatched *unmatched);

/* NULL: the text is UTF-8. Else what it is instead, as "UTF-16, not UTF-8", and from where on. */
const char *record_encoding(struct bytes text, size_t *out_offset);

/* Whether the first line of a CSV text has the names of the reader's columns. */
bool record_has_header(const struct record_reader *reader, struct bytes text, struct arena *arena);

/* Finds the schemas of a registry. It does not wait: whoever feeds the reader has fetched them before. */
struct schema_finder {
    /* NULL: `why` says that no such schema exists, or that it cannot be used. */
    const struct serde_schema *(*find)(void *context, const struct framing *framing,
                                       struct error *why);
    void *context;
};

/* What a record has beside its value, as in weir/details.h. Rows borrow from the key and the headers. */
struct record_parts {
    struct bytes key;     /* {NULL, 0}: it is null */
    struct bytes headers; /* for headers_next() */
    int64_t created_ms;
    int64_t partition, offset; /* negative: unknown */
    bool is_tombstone;
    const struct schema_finder *schemas; /* NULL: there is no registry */
    struct record_resolver *resolver;    /* see resolved.h; NULL: fields are found by their names */
};

/* Whether record_read() of this value will ask for the schema of the record's key, if that has a registry's
 * header. It asks for that of the value if the format has_schema. */
bool record_needs_key_schema(const struct record_reader *reader, struct bytes record);

/* What takes rows and errors. */
struct record_sink {
    struct batch *batch; /* the row to be filled is at batch->count, its columns begin at `first` */
    size_t first;
    struct arena *arena;        /* of text that has escapes */
    void (*row)(void *context); /* it is full: count it, and make room for the next */
    void (*error)(void *context, const struct record_error *error);
    void *context;
    struct bytes key; /* the record's partition key, by which a tombstone names its row */
    const struct record_parts *parts; /* needed by a format with has_parts; else it may be NULL */
};

/* Text of the rows is borrowed from `record`. */
void record_read(struct record_reader *reader, struct bytes record, const struct record_sink *sink);

/* From now on, a row that lacks a column with `is_key` is an error. `stream`, which it reads, is borrowed. */
void record_reader_require_key(struct record_reader *reader, struct bytes stream);

/* One scalar, as READING_STANDARD has it. `text` is a string's content if `is_quoted`, else JSON. */
bool record_means_null(struct type type, struct bytes text);
bool record_read_cell(struct type type, struct bytes text, bool is_quoted, struct arena *arena,
                      union cell *out);

/* Whether it is a number for a TIMESTAMP or a DATE. */
bool record_is_unix_time(struct type type, struct bytes text);
/* Reads a TIMESTAMP or a DATE. Returns NULL, or why it does not fit. If the store of the units fails,
 * so does the arena. */
const char *record_read_time(struct time_units *units, uint64_t column, enum type_kind kind,
                             struct bytes text, bool is_quoted, struct arena *arena,
                             int64_t *out_ms);

struct record_writer;
struct record_writer *record_writer_new(struct arena *arena, const struct record_format *format,
                                        const struct record_column *columns, size_t count);
/* One row, without a line end. `first` as above. */
void record_write(struct record_writer *writer, const struct batch *batch, size_t row, size_t first,
                  struct json *out);
/* The same with DELETED_FIELD true. Only for JSON with at least one column. */
void record_write_deletion(struct record_writer *writer, const struct batch *batch, size_t row,
                           size_t first, struct json *out);

/* ---- discovery ---- */

/* What a sample of records looks like. Zeroed it is empty. */
struct sample;
struct sample *sample_new(struct arena *arena);
void sample_add(struct sample *sample, struct bytes record);
/* A record whose value has a registry's header, as JSON. */
struct decoded_record {
    struct bytes value;
    const struct serde_stated *value_schema, *key_schema; /* NULL: it has none */
};
void sample_add_decoded(struct sample *sample, const struct decoded_record *record);
/* What such records state (stated.h). NULL: the sample has none, and the functions below apply. */
const struct stated_sample *sample_stated(struct sample *sample);
/* A column without any value becomes text. Further records can show that it has numbers, and change
 * nothing else. The sample is full after 32 MiB of them, or once it is cut short. */
bool sample_has_empty_column(const struct sample *sample);
void sample_add_further(struct sample *sample, struct bytes record);
void sample_cut_short(struct sample *sample);
bool sample_is_full(const struct sample *sample);
/* Columns with the widest types of their kinds. A nested member's name is its path: "user.id". Queries without a declaration rely on arrays, and all strings but ISO times, being text. */
size_t sample_columns(struct sample *sample, struct record_format *out_format,
                      struct record_column **out);
/* The type that is proposed for declaring one of those columns. */
struct bytes sample_declared_type(struct sample *sample, size_t column);
/* `CREATE OR REPLACE INPUT …`, to paste. From then on, columns are named exactly as the fields of JSON or the header of CSV. */
void sample_print(struct sample *sample, struct bytes input, struct bytes stream, struct buf *out);
