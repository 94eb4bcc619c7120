/* What the files of lib/record/file share. */
#pragma once

#include "base/json.h"
#include "lib/record/columns.h"
#include "lib/record/file/file.h"
#include "lib/record/file/text.h"

/* The ways in which a field of CSV can be read. */
enum spelling {
    SPELLING_TEXT = 0,
    SPELLING_POINT = 1, /* 1,234.5 */
    SPELLING_COMMA = 2, /* 1.234,5 */
    SPELLING_BOOLEAN = 4,
    SPELLING_TIME = 8, /* those of times.h */
    SPELLING_DAY_FIRST = 16,
    SPELLING_MONTH_FIRST = 32,
    SPELLINGS_NUMBER = SPELLING_POINT | SPELLING_COMMA,
    SPELLINGS_EITHER_ORDER = SPELLING_DAY_FIRST | SPELLING_MONTH_FIRST,
    SPELLINGS_ALL = 63,
};

struct csv_column {
    struct bytes name;
    struct bytes heading; /* as the header has it, trimmed */
    unsigned spellings;   /* that fit all its values; after values_decide() at most one */
    uint64_t values;      /* that fitted */
    bool has_point, has_comma, has_exponent, has_clock;
    uint64_t plus_signs; /* values that begin with one */
    uint64_t odd_line;   /* has the only text among the first values; 0: none, or several */
    bool has_misfit;     /* it has been noted */
};

/* A row of CSV. Its fields are in the reader. */
struct csv_line {
    size_t size;           /* with its line end */
    size_t count;          /* of fields; only COLUMNS_MAX are kept */
    size_t filled, extent; /* fields that are not blank; the number of the last of them */
    const char *wrong;     /* about its quotes; it then ends at the first line end */
    bool is_open;          /* more text could change it */
};

enum json_place { JSON_AT_TOP, JSON_AT_ELEMENT, JSON_AFTER_PATH };

/* A file that can be read twice is first surveyed, for its encoding and the types of CSV. */
enum file_pass { PASS_FIRST, PASS_SURVEY, PASS_SECOND };

struct file_reader {
    struct file_options options; /* the format and the delimiter are filled in */
    struct file_text text;
    struct json row;
    struct arena arena;   /* lives as long as the reader */
    struct arena scratch; /* of one row */
    enum file_pass pass;
    bool is_paused;
    bool is_format_given;
    const char *abandoned; /* why */
    uint64_t rows;

    enum json_place place;
    const char *advice; /* of json_rows_advice(), while there is only one row */

    struct csv_column *columns; /* NULL until the header is found */
    size_t count, named;        /* columns; the number of the last one that has a heading */
    struct bytes header;
    size_t rows_offset, skip; /* bytes before the first row; those that are still to be skipped */
    bool has_short_rows;      /* the writer left out empty fields at the end */
    bool is_spaced;           /* a space follows each delimiter, and is not part of the field */
    bool has_repeated_header;
    struct bytes *fields;
};

/* file.c */
void file_note(const struct file_reader *reader, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Sets the row's error, and returns the event. */
enum file_event file_reject(struct file_row *row, enum file_event event, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* json_rows_next(), after the survey if there is one. */
enum file_event file_next_json(struct file_reader *reader, struct file_row *out);

/* json_rows.c and csv_rows.c. FILE_NEEDS_INPUT: the text must be extended. */
enum file_event json_rows_next(struct file_reader *reader, struct file_row *out);
enum file_event csv_rows_next(struct file_reader *reader, struct file_row *out);
/* The end of a message that names the --row-path for the file's first value, which may be cut off.
 * It lives as long as the reader. NULL: there is none. */
const char *json_rows_advice(struct file_reader *reader, struct bytes document);

/* csv_header.c */
/* The first row of a text that is not empty. */
struct csv_line csv_line_split(struct file_reader *reader, struct bytes text);
/* Finds the delimiter, the columns and `rows_offset`. False: the row has the error. */
bool csv_header_find(struct file_reader *reader, struct bytes sample, struct file_row *out);

/* csv_values.c */
/* Those of `wanted` that fit; SPELLINGS_ALL for a blank field, NA and the like. */
unsigned value_spellings(struct bytes field, unsigned wanted);
void value_observe(struct file_reader *reader, struct csv_column *column, struct bytes field,
                   uint64_t line);
void values_decide(struct file_reader *reader);
/* Appends it to the reader's row. */
void value_write(struct file_reader *reader, struct csv_column *column, struct bytes field,
                 uint64_t line);
