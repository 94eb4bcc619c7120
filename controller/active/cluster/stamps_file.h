/* The file `stamps` in a controller's directory: the line "weir stamps 1", then one decimal number on
 * each line. The last is the CRC-32C of the others, as 64-bit little-endian words. Releases up to 1.0
 * ignore the file. On the loop's thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include <uv.h>

#include "base/status.h"

/* Starts zeroed. It must not be freed while `is_writing`. */
struct stamps_file {
    bool is_writing, has_failed;
    void (*on_written)(void *context); /* after each write, also a failed one */
    void *context;
    /* Private. Another thread's, while is_writing. */
    uv_work_t work;
    const char *dir;
    char *text;
    enum status status;
    struct error error;
};

/* Blocks, and borrows `dir`. The caller frees the words. NULL and none: the file is absent or unusable. */
uint64_t *stamps_file_read(struct stamps_file *file, const char *dir, size_t *out_count);
/* Replaces the file that was read, in the background. It must not be writing. Without memory it
 * only sets `has_failed`. */
void stamps_file_write(struct stamps_file *file, uv_loop_t *loop, const uint64_t *words,
                       size_t count);
