/* Segments that do not hold all of their bytes themselves.
 *
 * A large batch is written once: it stays where the journal has put it, and the segment refers to
 * it. OFFSET.extents lists these ranges; there the file OFFSET.log is sparse. A journal file that
 * segments refer to is a bulk file. When the journal needs it no more it moves to DIR/bulk, its
 * other ranges are given back to the filesystem, and so is each batch when its segment goes. The
 * last one takes the file with it. Compaction gives back the blocks that dead batches shared, and
 * copies the last few batches of a file into their segments.
 *
 * extents_disk() is a disk on which such a segment reads like any other: who walks over segments,
 * repairs, cuts or removes them need not know. What is written over an extent goes to where it
 * lies. Any thread; one descriptor is used by one thread at a time.
 *
 * OFFSET.extents, slots of 32 bytes, a bad one is none:
 *   0 u32 crc over the rest  4 u32 bytes  8 u64 where in the segment
 *  16 u64 the file: number of its first block  24 u32 where in it  28 u16 its number in the journal
 *  30 u16 0 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "broker/storage/disk/disk.h"
#include "broker/storage/log/trash.h"
#include "proto/wire/batch.h"

struct extents;

struct extent {
    uint64_t at; /* in the segment */
    uint64_t serial;
    uint32_t bytes, offset, number;
};

/* `dir` is the broker's data directory, borrowed like the disk and the trash, where segments and
 * bulk files go when they are removed. NULL: no memory. */
struct extents *extents_new(const struct disk *disk, const char *dir, struct trash *trash);
void extents_free(struct extents *x);
const struct disk *extents_disk(const struct extents *x);

/* Finds what segments refer to. `in_journal` says whether the journal's file `number` begins with
 * that block, for all that can be told. Files that nobody refers to go to quarantine, unless
 * `read_only`. Before the threads begin. A list that cannot be read is an error that names it:
 * without it nobody knows which bytes are free. NO_MEMORY, IO ... */
NODISCARD enum status extents_load(struct extents *x,
                                   bool (*in_journal)(void *context, uint32_t number,
                                                      uint64_t serial),
                                   void *context, bool read_only, struct error *error);

/* The size of a segment and its first header, without reading its list again. Zeros where the header
 * cannot be read. After extents_load(), and before the segment changes. NOT_FOUND, IO ... */
NODISCARD enum status extents_peek(struct extents *x, uint64_t shard, uint64_t base,
                                   uint8_t header[BATCH_HEADER_BYTES], uint64_t *out_size);

/* Whether there are bulk files, or were: then the directory's format says so. */
bool extents_in_use(const struct extents *x);
/* Reads of the open segment `fd` ask for no batches ahead. */
void extents_read_no_further(struct extents *x, int fd);
/* Up to which byte of the open segment `fd` reads have asked for batches ahead. */
uint64_t extents_asked_to(struct extents *x, int fd);
/* The next reads of `fd` are those of a reader that has asked up to there; 0: of a new one. */
void extents_read_on(struct extents *x, int fd, uint64_t asked_to);
/* Has the disk fetch the bytes [from, to) of the open segment into the page cache, and does not wait. */
void extents_ask_ahead(struct extents *x, int fd, uint64_t from, uint64_t to);
/* The bytes of memory that the open segment holds. */
size_t extents_memory(struct extents *x, int fd);
/* Makes DIR/bulk. Afterwards extents_refer() may be called. */
NODISCARD enum status extents_begin(struct extents *x);

/* The segment `path`, open as `fd`, has these `count` extents, each of which begins where the one
 * before it ends. In the order of `at`; the same again changes nothing, and what was there or behind
 * them is forgotten. *out_count: so many were taken, also after an error. *out_made: the directory has
 * a new name. */
enum { EXTENTS_AT_ONCE = 128 }; /* at most */
NODISCARD enum status extents_refer(struct extents *x, int fd, const char *path,
                                    const struct extent *extent, uint32_t count,
                                    uint32_t *out_count, bool *out_made);

/* Where compaction looks for extents: a segment is about to refer to that file; it is gone; the
 * shard's directory is. The writer thread. NO_MEMORY. */
NODISCARD enum status extents_note_segment(struct extents *x, uint64_t shard, uint64_t base,
                                           uint64_t serial);
void extents_forget_segment(struct extents *x, uint64_t shard, uint64_t base);
void extents_forget_shard(struct extents *x, uint64_t shard);

/* Whether a segment refers to a file of the journal; serial 0: its first block is unreadable. */
bool extents_need(struct extents *x, uint32_t number, uint64_t serial);
/* Moves it out of the journal, which needs it no more. Durable when this returns. */
NODISCARD enum status extents_move(struct extents *x, uint32_t number, uint64_t serial);

/* Giving a batch's space back may take the filesystem a millisecond, and a deleted stream leaves
 * thousands. So it is owed at first, and given a few batches at a time, between other work. What is
 * owed at a stop or a crash is found by compaction after the next start. */
bool extents_owe_batches(const struct extents *x);
bool extents_owe_space(const struct extents *x); /* that, or compaction has work */
void extents_give_space(struct extents *x);
/* One step of compaction, on the writer thread. BUSY, NO_MEMORY: try again later. IO: a write or a
 * sync has failed. */
NODISCARD enum status extents_compact(struct extents *x);

/* Punching leaves up to a block of a dead batch beside each live one. This has compaction overwrite
 * those bytes too, in all files of DIR/bulk. Any thread. */
void extents_mark_stale(struct extents *x);
/* How many of those files are not done. *out_stuck of them will not be: a replica in quarantine refers
 * to them, or they cannot be written. */
uint32_t extents_stale_files(struct extents *x, uint32_t *out_stuck);
