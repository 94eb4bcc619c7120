/* Reads a file of CSV, a JSON array or JSON lines, plain or gzip, as one JSON object for each row.
 * docs/using/files.md has the rules. Memory depends on the longest row, not on the file. The caller
 * does the I/O. Pure; one thread at a time. */
#pragma once

#include "base/bytes.h"

struct columns;

enum {
    FILE_ROW_BYTES_MAX = 10 * 1024 * 1024,
    FILE_SAMPLE_BYTES = 4 * 1024 * 1024, /* decide the types of CSV that cannot be read twice */
};

enum file_format { FILE_ANY, FILE_JSON, FILE_CSV };

/* A zeroed struct detects everything. What it points to must outlive the reader. */
struct file_options {
    enum file_format format;
    bool can_rewind;
    const char *encoding; /* see base/encoding.h */
    const char *row_path; /* of JSON: the array that has the rows, as in path.h */
    uint8_t delimiter;
    uint64_t header_line; /* from 1 */
    const char *names;    /* "a,b": the CSV has no header */
    /* Where the rows of CSV will go. Fields take these names, and stay text for a string column. */
    const struct columns *columns;
    bool keeps_text;     /* fields without one of `columns` get no type */
    bool is_by_position; /* the CSV has no header, and a field for each of `columns` */
    /* Is told what was skipped or assumed. If NULL, the file is a record: no title is skipped, no
     * decimal comma or order of day and month is assumed, and text that is not UTF-8 fails only its
     * row. Otherwise such text ends the file, with `can_rewind` before the first row. */
    void (*note)(void *context, const char *text);
    void *context;
};

enum file_event {
    FILE_ROW,
    FILE_BAD_ROW,     /* reading goes on after it */
    FILE_NEEDS_INPUT, /* call file_feed() or file_pause() */
    FILE_REWIND,      /* the file has been surveyed: feed it again from its first byte */
    FILE_END,
    FILE_FAILED, /* the rest cannot be read; the error is INVALID or NO_MEMORY */
};

/* Valid until the next call. */
struct file_row {
    struct bytes data; /* a JSON object on one line; of a bad row its text; at a failure the rest */
    struct bytes header; /* the header line of CSV, with its line end */
    uint64_t line;       /* where it begins, from 1 */
    struct error error;
};

struct file_reader;
struct file_reader *file_reader_new(const struct file_options *options); /* NULL: out of memory */
void file_reader_free(struct file_reader *reader);                       /* NULL is fine */

/* Must not be called again after FILE_END or FILE_FAILED. */
enum file_event file_next(struct file_reader *reader, struct file_row *out);
/* The next bytes of the file, which are copied; none at its end. */
void file_feed(struct file_reader *reader, struct bytes piece);
/* No more input is coming for now, so the lines that have arrived decide the types. */
void file_pause(struct file_reader *reader);
/* The next event is FILE_FAILED, with this static text. */
void file_abandon(struct file_reader *reader, const char *why);

/* What a file with this first line seems to be, "a JSON array" or "CSV with a header"; or NULL. */
const char *file_guess(struct bytes line);
/* Whether a trimmed field is empty, NA, NULL or the like. */
bool file_means_null(struct bytes text);
