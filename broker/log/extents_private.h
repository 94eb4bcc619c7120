/* What the files of extents share: extents.c is the disk, bulk.c knows the bulk files. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include "broker/log/extents.h"
#include "broker/log/segment.h"

enum { EXTENT_SLOT_BYTES = 32, EXTENTS_UNIT = 4096, EXTENTS_AHEAD = 32 };

struct bulk_range {
    uint32_t offset, bytes;
};

struct bulk_file {
    uint64_t serial;
    uint32_t number; /* while it is the journal's */
    bool moved;
    uint32_t count;           /* extents that refer to it */
    struct bulk_range *range; /* the same, until it is moved; then those to be given back */
    uint32_t range_count, range_capacity;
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
    uint32_t ahead; /* extents before this one were asked for */
};

struct extents {
    struct disk disk; /* as others see it */
    const struct disk *under;
    const char *dir;
    struct trash *trash;
    pthread_mutex_t mutex; /* for what follows; held for no call of the disk */
    atomic_bool in_use;
    atomic_uint_fast64_t owed; /* ranges of moved files */
    struct bulk_file *file;    /* by serial */
    uint32_t file_count, file_capacity;
    struct view **view; /* by descriptor */
    int view_capacity;
};

/* view.c */
void extent_encode(const struct extent *extent, uint8_t at[EXTENT_SLOT_BYTES]);
/* The extents of a segment of `size` bytes; none when it has no such file. */
NODISCARD enum status view_read(const struct disk *disk, const char *segment_path, uint64_t size,
                                struct view *out);
/* The same, from the file of extents itself. */
NODISCARD enum status view_read_file(const struct disk *disk, const char *path, uint64_t size,
                                     struct view *out);
void view_release(const struct disk *disk, struct view *view);
/* The first extent that ends behind `at`, or view->count. */
uint32_t view_find(const struct view *view, uint64_t at);
/* Behind all others. */
NODISCARD enum status view_add(const struct disk *disk, struct view *view,
                               const struct extent *extent, bool *out_made);
/* The file ends with the `count`-th extent. */
NODISCARD enum status view_cut(const struct disk *disk, struct view *view, uint32_t count);
/* An extent has only its first `bytes`, perhaps none. */
NODISCARD enum status view_shorten(const struct disk *disk, struct view *view, uint32_t index,
                                   uint32_t bytes);

/* bulk.c */
NODISCARD enum status bulk_add(struct extents *x, const struct extent *extent);
/* The segment does without them. A file goes with its last one; the others' space is owed. */
void bulk_drop(struct extents *x, const struct view_item *item, uint32_t count);
/* A file of DIR/bulk. */
NODISCARD enum status bulk_found(struct extents *x, uint64_t serial);
/* Those that nobody needs go to quarantine. */
void bulk_sweep(struct extents *x);
/* A descriptor, or a negated errno; -ENOENT: the file is gone. */
int bulk_open(struct extents *x, uint64_t serial, int flags);
