#include "broker/storage/log/removal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "broker/storage/log/segment.h"

#define DIR_PREFIX "removed-"
#define DIR_NAME   DIR_PREFIX "%llu-%u"

enum { FILES_PER_STEP = 4, FILES_PER_LISTING = 256, RMDIR_ATTEMPTS = 16 };

void removals_open(struct removals *r, struct extents *extents, const char *dir, uint64_t boot_id)
{
    r->extents = extents;
    r->dir = dir;
    r->boot_id = boot_id;
    atomic_store(&r->search, true);
}

static void names_release(struct removal_names *names)
{
    free(names->name);
    *names = (struct removal_names){0};
}

void removals_release(struct removals *r)
{
    names_release(&r->dirs);
    names_release(&r->files);
    free(r->expired);
    r->expired = NULL;
    r->expired_ring = (struct ring){0};
}

bool removal_is_dir_name(const char *name)
{
    return strncmp(name, DIR_PREFIX, strlen(DIR_PREFIX)) == 0;
}

bool removals_pending(const struct removals *r)
{
    return atomic_load(&r->search) || atomic_load(&r->pending);
}

static enum status unlink_if_there(const struct disk *disk, const char *path)
{
    int result = disk->unlink(disk->context, path);
    return result == -ENOENT ? STATUS_OK : disk_status(result);
}

/* ---- expired segments ---- */

static struct expired_segment *expired_at(const struct removals *r, uint32_t index)
{
    return &r->expired[ring_at(&r->expired_ring, index)];
}

enum status removals_add_segment(struct removals *r, uint64_t shard, uint64_t base)
{
    if (!RING_ROOM(&r->expired_ring, r->expired, 1, 16)) {
        return STATUS_NO_MEMORY;
    }
    r->expired[ring_push(&r->expired_ring)] = (struct expired_segment){shard, base};
    atomic_store(&r->pending, true);
    return STATUS_OK;
}

/* The .log file goes last: nobody would remove what it leaves behind in a crash, and a segment that
 * begins there again would take another history's producers for its own. */
enum status removals_remove_segment(struct removals *r, uint64_t shard, uint64_t base)
{
    static const char *const suffix[] = {"producers", "index", "extents"};
    const struct disk *disk = extents_disk(r->extents);
    char path[STORE_PATH_BYTES];
    for (size_t i = 0; i < sizeof(suffix) / sizeof(suffix[0]); i++) {
        log_path_segment(path, r->dir, shard, base, suffix[i]);
        enum status status = unlink_if_there(disk, path);
        if (status != STATUS_OK) {
            return status;
        }
    }
    extents_forget_segment(r->extents, shard, base);
    log_path_segment(path, r->dir, shard, base, "log");
    return disk_status(disk->unlink(disk->context, path));
}

static enum status remove_expired(struct removals *r, const struct expired_segment *segment)
{
    enum status status = removals_remove_segment(r, segment->shard, segment->base);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static void forget_from(struct removals *r, uint64_t shard, uint64_t base)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < r->expired_ring.count; i++) {
        const struct expired_segment segment = *expired_at(r, i);
        if (segment.shard != shard || segment.base < base) {
            *expired_at(r, kept++) = segment;
        }
    }
    r->expired_ring.count = kept;
}

enum status removals_clear_from(struct removals *r, uint64_t shard, uint64_t base)
{
    for (uint32_t i = 0; i < r->expired_ring.count; i++) {
        const struct expired_segment *segment = expired_at(r, i);
        bool in_the_way = segment->shard == shard && segment->base >= base;
        enum status status = in_the_way ? remove_expired(r, segment) : STATUS_OK;
        if (status != STATUS_OK) {
            return status;
        }
    }
    forget_from(r, shard, base);
    return STATUS_OK;
}

void removals_forget_shard(struct removals *r, uint64_t shard)
{
    forget_from(r, shard, 0);
    extents_forget_shard(r->extents, shard);
}

/* ---- directories ---- */

struct emptying {
    const struct disk *disk;
    const char *dir;
};

static int unlink_name(void *arg, const char *name)
{
    const struct emptying *emptying = arg;
    char path[2 * STORE_PATH_BYTES];
    if ((size_t)snprintf(path, sizeof(path), "%s/%s", emptying->dir, name) >= sizeof(path)) {
        return -ENAMETOOLONG;
    }
    int result = emptying->disk->unlink(emptying->disk->context, path);
    return result == -ENOENT ? 0 : result;
}

static int remove_dir_now(const struct disk *disk, const char *path)
{
    struct emptying emptying = {.disk = disk, .dir = path};
    int result = -ENOTEMPTY;
    for (int i = 0; result == -ENOTEMPTY && i < RMDIR_ATTEMPTS; i++) {
        result = disk->list(disk->context, path, unlink_name, &emptying);
        result = result < 0 ? result : disk->rmdir(disk->context, path);
    }
    return result;
}

enum status removals_add_dir(struct removals *r, const char *path)
{
    const struct disk *disk = extents_disk(r->extents);
    char to[STORE_PATH_BYTES];
    (void)snprintf(to, sizeof(to), "%s/shards/" DIR_NAME, r->dir, (unsigned long long)r->boot_id,
                   atomic_fetch_add(&r->renamed, 1));
    enum status status = disk_status(disk->rename(disk->context, path, to));
    atomic_fetch_add(&r->renames_ended, 1);
    if (status == STATUS_OK) {
        atomic_store(&r->search, true);
    }
    return status == STATUS_DISK_FULL ? disk_status(remove_dir_now(disk, path)) : status;
}

static int names_add(struct removal_names *names, const char *name)
{
    if (!ARRAY_ROOM(names->name, names->count, names->capacity)) {
        return -ENOMEM;
    }
    (void)snprintf(names->name[names->count++], REMOVAL_NAME_BYTES, "%s", name);
    return 0;
}

static int on_dir_name(void *arg, const char *name)
{
    return removal_is_dir_name(name) ? names_add(arg, name) : 0;
}

static int on_file_name(void *arg, const char *name)
{
    struct removal_names *files = arg;
    return files->count == FILES_PER_LISTING ? 1 : names_add(files, name);
}

/* Spares a listing of all shards. A name whose rename has failed is not found later. */
static int add_renamed(struct removals *r)
{
    uint32_t ended = atomic_load(&r->renames_ended), end = atomic_load(&r->renamed);
    int result = 0;
    for (uint32_t number = r->taken; number != end && result == 0; number++) {
        char name[REMOVAL_NAME_BYTES];
        (void)snprintf(name, sizeof(name), DIR_NAME, (unsigned long long)r->boot_id, number);
        result = names_add(&r->dirs, name);
    }
    if (result == 0 && ended == end) { /* else one of them may not have its name yet */
        r->taken = end;
    }
    return result;
}

static enum status find_dirs(struct removals *r)
{
    const struct disk *disk = extents_disk(r->extents);
    char path[STORE_PATH_BYTES];
    log_path_join(path, r->dir, "shards");
    atomic_store(&r->pending, true);
    atomic_store(&r->search, false);
    int listed =
        r->is_listed ? add_renamed(r) : disk->list(disk->context, path, on_dir_name, &r->dirs);
    r->is_listed = listed >= 0;
    if (listed < 0) {
        atomic_store(&r->search, true);
    }
    return disk_status(listed);
}

static bool may_pass(enum status status)
{
    return status == STATUS_BUSY || status == STATUS_NO_MEMORY || status == STATUS_DISK_FULL;
}

/* EXISTS: there is more in it. */
static enum status empty_some(struct removals *r, const char *path)
{
    const struct disk *disk = extents_disk(r->extents);
    struct emptying emptying = {.disk = disk, .dir = path};
    int result = r->files.count > 0 ? 0 : disk->list(disk->context, path, on_file_name, &r->files);
    if (result >= 0 && r->files.count == 0) {
        /* A reader that was under way may have made an index since the listing. */
        result = disk->rmdir(disk->context, path);
        return ++r->attempts < RMDIR_ATTEMPTS ? disk_status(result) : STATUS_OK;
    }
    for (int i = 0; result >= 0 && i < FILES_PER_STEP && r->files.count > 0; i++) {
        result = unlink_name(&emptying, r->files.name[r->files.count - 1]);
        r->files.count -= result < 0 ? 0 : 1;
    }
    return result < 0 ? disk_status(result) : STATUS_EXISTS;
}

/* A directory that cannot be removed is passed over until the next search. */
static enum status dir_step(struct removals *r)
{
    char path[2 * STORE_PATH_BYTES];
    (void)snprintf(path, sizeof(path), "%s/shards/%s", r->dir, r->dirs.name[r->dirs.count - 1]);
    enum status status = empty_some(r, path);
    if (may_pass(status)) {
        return status;
    }
    if (status != STATUS_EXISTS) {
        bool is_gone =
            status == STATUS_NOT_FOUND || (status == STATUS_OK && r->attempts < RMDIR_ATTEMPTS);
        r->is_listed = r->is_listed && is_gone;
        r->dirs.count--;
        r->files.count = r->attempts = 0;
    }
    return STATUS_OK;
}

enum status removals_step(struct removals *r)
{
    enum status status = STATUS_OK;
    if (r->dirs.count == 0 && atomic_load(&r->search)) {
        status = find_dirs(r);
    }
    if (status == STATUS_OK && r->dirs.count > 0) {
        status = dir_step(r);
    }
    if (status == STATUS_OK && r->expired_ring.count > 0) {
        status = remove_expired(r, expired_at(r, 0));
        if (status == STATUS_OK) {
            ring_pop(&r->expired_ring);
        }
    }
    if (r->dirs.count == 0 && r->expired_ring.count == 0) {
        removals_release(r);
        atomic_store(&r->pending, false);
    }
    return status == STATUS_OK || may_pass(status) ? status : STATUS_IO;
}
