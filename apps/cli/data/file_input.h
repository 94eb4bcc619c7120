/* Standard input as the rows of a file, for `weir put --rows`. One thread, except where noted. */
#pragma once

#include <stdatomic.h>
#include <sys/types.h>

#include "apps/cli/common/values.h"
#include "lib/record/file/file.h"

struct file_input {
    struct file_options options; /* the caller sets `note` after file_input_init() */
    struct file_reader *reader;
    int stop;          /* becomes readable at a signal */
    off_t begin, size; /* of a regular file; else 0 */
    bool has_paused;
    uint64_t first_ms;  /* clock_steady_ms() of the first read */
    _Atomic off_t done; /* bytes read in this pass */
};

/* Reads --rows and its options. `input` is zeroed. */
void file_input_init(struct file_input *input, struct values *values, uint8_t delimiter);
void file_input_release(struct file_input *input);

/* As file_next(), but it rewinds by itself. FILE_NEEDS_INPUT comes only without `may_wait`, and
 * FILE_END also at a signal. */
enum file_event file_input_next(struct file_input *input, bool may_wait, struct file_row *out);

/* How much of the file has been read, or -1 if its size is unknown. Any thread. */
int file_input_percent(const struct file_input *input);
