/* What the files of extents share: extents.c is the disk, bulk.c knows the bulk files. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include "base/ring.h"
#include "broker/storage/log/extents.h"
#include "broker/storage/log/segment.h"

enum { EXTENT_SLOT_BYTES = 32, EXTENTS_UNIT = 4096, EXTENTS_AHEAD = 32, PUNCHES_PER_STEP = 8 };
enum { EXTENTS_AHEAD_BYTES = 1024 * 1024 };

struct bulk_range {
    uint32_t offset, bytes;
};

struct bulk_file {
    uint64_t serial;
    uint64_t punched_upto;    /* owed ranges with a lower number were punched by compaction */
    struct bulk_range *range; /* its extents, until it is moved */
    uint32_t range_capacity;
    uint32_t count, bytes; /* of the extents that refer to it */
    uint32_t offset_sum;   /* of the same, modulo 2^32: a check of `count` */
    uint32_t dropped;      /* extents, since compaction has punched it */
    uint16_t number;       /* while it is the journal's */
    bool moved : 1;
    bool gone : 1;       /* the entry is unused */
    bool in_review : 1;  /* in the queue of compaction, or in a pass */
    bool fragmented : 1; /* so much was dropped that a pass is worth it */
    bool miscounted : 1; /* nothing of it is freed in this boot */
    bool is_stale : 1;   /* its gaps are still to be wiped: see extents_mark_stale() */
};

/* What compaction knows of a file. */
struct bulk_usage {
    uint64_t serial;
    uint64_t owed_upto; /* the number of the next owed range */
    uint32_t count, bytes, offset_sum;
    bool fragmented, is_stale;
};

struct owed_range {
    uint64_t serial;
    struct bulk_range range;
};

/* The files that a segment's list refers to. */
struct list_span {
    uint64_t base;
    uint64_t oldest, newest; /* serials */
    uint32_t header_offset;  /* as the start found it: where in `oldest` the segment begins */
    bool has_header;         /* else it begins in its own file */
};

struct shard_lists {
    uint64_t shard;
    struct list_span *list; /* by base, from `skip` to `count` */
    uint32_t skip, count, capacity;
};

struct view_item {
    struct extent extent;
    uint32_t slot;
};

/* What is known of an open segment. */
struct view {
    char path[STORE_PATH_BYTES]; /* of its extents */
    int fd;                      /* ditto, -1: not open */
    bool changed;                /* since the last sync */
    struct view_item *item;      /* in the order of `at` */
    uint32_t count, capacity;
    uint32_t slots; /* that the file has */
    bool strays;    /* it has slots that count for nothing, left by a crash or by damage */
    int bulk_fd;    /* the file that was read last, -1: none */
    uint64_t bulk_serial;
    uint32_t extents_read;
    uint32_t ahead;    /* extents before this one were asked for */
    atomic_bool stale; /* compaction has changed the file since it was read */
};

struct extents {
    struct disk disk; /* as others see it */
    const struct disk *under;
    const char *dir;
    struct trash *trash;
    struct shard_lists *shard; /* by shard; the writer thread's, like `pass` */
    uint32_t shard_count, shard_capacity;
    struct bulk_pass *pass; /* NULL: none is under way */
    pthread_mutex_t mutex;  /* for what follows; held for no call of the disk */
    atomic_bool in_use;
    struct bulk_file *file; /* by serial */
    uint32_t file_count, file_capacity, files_gone;
    struct owed_range *owed; /* of moved files, to be punched */
    struct ring owed_ring;
    uint64_t owed_first; /* the number of the oldest */
    atomic_bool owes;
    uint64_t *review; /* serials of the files that compaction is to look at */
    struct ring review_ring;
    atomic_uint in_review;    /* those, and the files of the pass */
    atomic_uint list_changes; /* by compaction */
    struct view **view;       /* by descriptor */
    int view_capacity;
};

/* extents_ahead.c: the extent `index` is being read. */
void view_read_ahead(struct extents *x, struct view *view, uint32_t index);

/* extents.c */
struct view *view_of(struct extents *x, int fd); /* NULL: it has none */
/* Compaction has taken extents off this list: whoever has it open reads it again. */
void extents_list_changed(struct extents *x, const char *path);

/* view.c */
void extent_encode(const struct extent *extent, uint8_t at[EXTENT_SLOT_BYTES]);
/* Whether a file counts as a list. Stamps of quarantine may follow the suffix. */
bool view_is_list_name(const char *name);
/* The extents of a segment of `size` bytes; none when it has no such file. */
NODISCARD enum status view_read(const struct disk *disk, const char *segment_path, uint64_t size,
                                struct view *out);
/* The same, from the file of extents itself. */
NODISCARD enum status view_read_file(const struct disk *disk, const char *path, uint64_t size,
                                     struct view *out);
void view_release(const struct disk *disk, struct view *view);
/* The first extent that ends behind `at`, or view->count. */
uint32_t view_find(const struct view *view, uint64_t at);
/* Behind all others, with one write. After an error the view has those that the file has. */
NODISCARD enum status view_add(const struct disk *disk, struct view *view,
                               const struct extent *extent, uint32_t count, bool *out_made);
/* The file ends with the `count`-th extent. */
NODISCARD enum status view_cut(const struct disk *disk, struct view *view, uint32_t count);
/* An extent has only its first `bytes`, perhaps none. */
NODISCARD enum status view_shorten(const struct disk *disk, struct view *view, uint32_t index,
                                   uint32_t bytes);

/* bulk.c */
NODISCARD enum status bulk_add(struct extents *x, const struct extent *extent);
/* The segment does without them. A file goes with its last one; the others' space is owed. */
void bulk_drop(struct extents *x, const struct view_item *item, uint32_t count);
/* Before a list is removed: the files that only it refers to go. May be repeated. */
void bulk_drop_whole_files(struct extents *x, const struct view_item *item, uint32_t count);
/* A file of DIR/bulk, at the start; then all are sorted once. */
NODISCARD enum status bulk_found(struct extents *x, uint64_t serial);
void bulk_sort(struct extents *x);
/* At the start: those that nobody needs go to quarantine if `set_aside`, the others to review. */
void bulk_sweep(struct extents *x, bool set_aside);
/* A descriptor, or a negated errno; -ENOENT: the file is gone. */
int bulk_open(struct extents *x, uint64_t serial, int flags);
void bulk_ranges_sort(struct bulk_range *range, uint32_t count);
/* Punches what lies before range `index` of sorted ones; `count`: behind the last, up to `size`.
 * False: there is no whole block. */
bool bulk_punch_gap(struct extents *x, int fd, const struct bulk_range *range, uint32_t count,
                    uint32_t index, uint64_t size);
/* bulk_wipe.c: the same to the byte. DISK_FULL, IO ... */
NODISCARD enum status bulk_wipe_gap(struct extents *x, int fd, const struct bulk_range *range,
                                    uint32_t count, uint32_t index, uint64_t size);
/* The next file that compaction is to look at; false: none. bulk_review_end() must follow. */
bool bulk_review_next(struct extents *x, struct bulk_usage *out);
enum review_result {
    REVIEW_PUNCHED,
    REVIEW_LEFT,
    REVIEW_AGAIN,
    REVIEW_WIPED,     /* and so punched */
    REVIEW_WAS_WIPED, /* and it has lost no extent since */
};
void bulk_review_end(struct extents *x, const struct bulk_usage *usage, enum review_result result);

/* bulk_lists.c */
struct list_span *lists_find(const struct extents *x, uint64_t shard, uint64_t base); /* or NULL */
/* At the start, in any order; then all are sorted once. */
NODISCARD enum status lists_append(struct extents *x, uint64_t shard, const struct list_span *span);
void lists_sort(struct extents *x);
void lists_release(struct extents *x);

/* bulk_compact.c */
void bulk_pass_free(struct bulk_pass *pass); /* NULL is fine */
