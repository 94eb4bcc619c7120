/* Bytes that do not fit into memory: written one after another, read back once in the same order.
 *
 * All runs of an application lie in one file without a name, so that nothing stays behind after any
 * death. One thread. What fails once fails from then on, and scratch_error() says why. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct scratch;

/* Nothing is opened before the first byte is written. `folder` is borrowed; `most`: bytes on disk.
 * NULL: out of memory. */
struct scratch *scratch_new(const char *folder, uint64_t most);
void scratch_free(struct scratch *scratch); /* after its runs; NULL is fine */
const char *scratch_error(const struct scratch *scratch);
uint64_t scratch_bytes(const struct scratch *scratch); /* on disk now */

struct run;
struct run *run_new(struct scratch *scratch); /* NULL: out of memory */
void run_free(struct run *run);               /* NULL is fine */
bool run_write(struct run *run, const void *data, size_t size);
/* False: an error, or there is no more. Nothing may be written after the first call; what was read is
 * no more on disk. */
bool run_read(struct run *run, void *out, size_t size);

enum { RUN_BUFFER_BYTES = 32 * 1024 }; /* of memory for each run */
