/* Standard input as records or messages: how `weir put` and `weir queue send` split it, and find
 * the key or group of each line. One thread. */
#pragma once

#include "apps/cli/common/values.h"
#include "apps/cli/data/lines.h"
#include "base/arena.h"

struct input {
    const struct program *program;
    struct lines lines;
    const char *option; /* that chooses the field */
    const char *field;  /* its value: a number or a JSON path; NULL: there is none */
    uint64_t position;  /* that number, from 1; 0 for a path */
    uint64_t number;    /* of the last line, from 1; blank lines count */
    int code;           /* the exit code; a failure has been printed */
    /* Set for a stream, which takes any bytes: a compressed input is only warned of, a blank line is
     * a record unless it needs a key, and a key may be blank. */
    bool takes_any_bytes;
    bool has_rows; /* --rows: the lines are JSON objects */
    bool has_keys; /* each line begins with its key, so it is no CSV, and must not be blank */
    bool has_warned;
    struct arena keys; /* those that are no plain part of their line */

    struct bytes row_paths[2]; /* what `field` can mean with --rows */
    size_t row_path_count;
    struct arena paths;
};

/* Reads `option` and --delimiter. `bytes_max` is the limit of a line. */
void input_init(struct input *input, struct values *values, const char *option, size_t bytes_max);
void input_release(struct input *input);

/* LINES_ONE, with {NULL, 0} for a skipped line; LINES_TOO_LONG; or LINES_END, also at a signal or
 * a failure. Lines and their keys stay valid over this call if lines_has_next() was true. */
enum lines_got input_next(struct input *input, struct bytes *out);

/* Finds the chosen field of a line. Returns why there is none, or NULL. */
const char *input_key(struct input *input, struct bytes line, struct bytes *out);
