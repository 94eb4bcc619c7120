/* Deleted shards and expired segments whose files are still on the disk.
 *
 * A deletion or a lowered retention may give up a hundred thousand segments at once, and the writer
 * must go on emptying the ring meanwhile. So their files go a few at a time, between other work.
 *
 * A directory is renamed to DIR/shards/removed-BOOT-N first. It stays below shards/ because its
 * lists of extents count until they are removed, also after a restart. Expired segments keep their
 * names: a start knows them by the log start.
 *
 * For the writer thread, or before the threads begin, unless a comment says otherwise. */
#pragma once

#include <stdatomic.h>

#include "base/ring.h"
#include "broker/storage/log/extents.h"

enum { REMOVAL_NAME_BYTES = 256 };

struct removal_names {
    char (*name)[REMOVAL_NAME_BYTES];
    uint32_t count, capacity;
};

struct expired_segment {
    uint64_t shard, base;
};

/* Embedded in its owner, zeroed at first. */
struct removals {
    struct extents *extents; /* borrowed, like `dir` */
    const char *dir;         /* the broker's data directory */
    uint64_t boot_id;
    atomic_uint renamed;         /* directories, in this boot */
    atomic_uint renames_ended;   /* of those, well or not */
    uint32_t taken;              /* of those, into `dirs` */
    bool is_listed;              /* shards/ has no others to remove */
    atomic_bool search, pending; /* shards/ may have more than `dirs`; the rest is not empty */
    struct removal_names dirs;   /* the last one is being emptied */
    struct removal_names files;  /* some of that one */
    uint32_t attempts;           /* to remove that one when it seemed empty */
    struct expired_segment *expired;
    struct ring expired_ring;
};

/* The first step looks for what an earlier boot has left. */
void removals_open(struct removals *r, struct extents *extents, const char *dir, uint64_t boot_id);
void removals_release(struct removals *r);

/* Whether an entry of shards/ is a directory that is being removed. */
bool removal_is_dir_name(const char *name);

/* Takes over a directory of files below DIR. Its name is gone for good when its parent has been
 * synced. Without space for a new name it is removed at once. Any thread. NOT_FOUND, IO ... */
NODISCARD enum status removals_add_dir(struct removals *r, const char *path);

/* A segment that lies wholly below a durable log start. NO_MEMORY. */
NODISCARD enum status removals_add_segment(struct removals *r, uint64_t shard, uint64_t base);
/* Removes the files of any segment at once. NOT_FOUND: its .log file was gone already. */
NODISCARD enum status removals_remove_segment(struct removals *r, uint64_t shard, uint64_t base);
/* Before a segment is created: removes expired ones that could take its name or lie behind it. */
NODISCARD enum status removals_clear_from(struct removals *r, uint64_t shard, uint64_t base);
/* The shard's directory has been renamed, with its expired segments. */
void removals_forget_shard(struct removals *r, uint64_t shard);

/* Any thread. */
bool removals_pending(const struct removals *r);
/* Removes about one segment's files. Nothing is synced: what a crash brings back goes again.
 * BUSY, NO_MEMORY, DISK_FULL: try again later. IO. */
NODISCARD enum status removals_step(struct removals *r);
