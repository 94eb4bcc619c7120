/* The bytes of a snapshot, as they are saved or restored. Each function does either, so that one
 * piece of code describes an operator's state in both directions. Pure; one thread.
 *
 *   snapshot  "WSQL", u32 FORMAT_SQL_STATE, u32 CRC-32C of both, frames
 *   frame     u32 size, u32 CRC-32C of the values of all frames so far, u32 CRC-32C of both,
 *             whole values (codec.h)
 *
 * Only one frame is in memory. After an error nothing is written, and zeros are read. */
#pragma once

#include "lib/sql/operator/codec.h"

/* Zeroed, with `context` and one of the functions set. */
struct archive {
    bool (*write)(void *context, struct bytes bytes);
    bool (*read)(void *context, void *out, size_t size);
    void *context;
    enum status status; /* the first error */
    uint32_t version;   /* that was read, or is to be written; 0: the newest */
    uint32_t checksum;
    struct encoder frame;
    struct reader rest; /* of the frame */
};

void archive_begin(struct archive *archive);
/* Releases it, and returns its status. */
NODISCARD enum status archive_end(struct archive *archive);

static inline bool archive_restores(const struct archive *archive)
{
    return archive->read != NULL;
}

static inline bool archive_is_good(const struct archive *archive)
{
    return archive->status == STATUS_OK;
}

void archive_fail(struct archive *archive, enum status status);

void archive_integer(struct archive *archive, int64_t *number);
void archive_flag(struct archive *archive, bool *flag);
void archive_doubles(struct archive *archive, double *numbers, size_t count);
/* Returns `count`, or what was saved in its place; more than `most` is CORRUPT. */
uint64_t archive_count(struct archive *archive, uint64_t count, uint64_t most);
/* What is restored is borrowed until the next call. */
void archive_bytes(struct archive *archive, struct bytes *bytes);
void archive_pair(struct archive *archive, struct bytes *key, struct bytes *value);
void archive_cell(struct archive *archive, struct type type, union cell *cell, uint8_t *is_null);
