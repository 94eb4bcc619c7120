#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/dev_cluster.h"
#include "base/minmax.h"
#include "base/random.h"
#include "broker/storage/log/identity.h"
#include "broker/storage/log/open.h"
#include "broker/storage/log/private.h"
#include "broker/storage/log/recover.h"

enum { DIR_BYTES_MAX = 200, RESERVE_PART = 50 };
/* A reader holds its segment's list of extents, which would be too long in a larger one. */
enum { SMALL_EXTENTS_SEGMENT_MAX = 256 * 1024 * 1024 };
#define RESERVE_BYTES ((uint64_t)4 * 1024 * 1024 * 1024)

void store_options_init(struct store_options *options)
{
    *options = (struct store_options){
        .segment_bytes = 64 * 1024 * 1024,
        .journal_file_bytes = 64 * 1024 * 1024,
        .journal_files = 8,
        .ring_bytes = 64 * 1024 * 1024,
        .reserve_bytes = UINT64_MAX,
        .direct_bytes = 64 * 1024,
        .bulk_bytes = 32 * 1024,
        .busy_bulk_bytes = 4 * 1024,
        .busy_bytes = 4 * 1024 * 1024,
    };
}

/* Each block costs a flush, so a busy journal needs large ones. */
static uint32_t default_block_bytes(const struct store_options *options)
{
    uint64_t share = min_u64(options->ring_bytes, options->journal_file_bytes) / 16;
    return (uint32_t)min_u64(max_u64(share, 1024 * 1024), 4 * 1024 * 1024);
}

static enum status make_dir(const struct disk *disk, const char *path, struct error *error)
{
    int made = disk->mkdir(disk->context, path);
    if (made < 0 && made != -EEXIST) {
        return error_set(error, disk_status(made), "cannot create the directory %s: %s", path,
                         strerror(-made));
    }
    return STATUS_OK;
}

static enum status take_lock(struct store *store, struct error *error)
{
    char path[STORE_PATH_BYTES];
    log_path_join(path, store->dir, "lock");
    store->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    if (store->lock_fd < 0) {
        return error_set(error, disk_status(-errno), "cannot write to %s: %s", store->dir,
                         strerror(errno));
    }
    if (flock(store->lock_fd, LOCK_EX | LOCK_NB) < 0) {
        return error_set(error, STATUS_BUSY, "another process uses the data directory %s",
                         store->dir);
    }
    return STATUS_OK;
}

static int any_name(void *arg, const char *name)
{
    (void)arg;
    (void)name;
    return 1;
}

/* A new directory. The identity comes last, so that a crash in between leaves none. */
static enum status format(struct store *store, struct identity *out, struct error *error)
{
    char path[STORE_PATH_BYTES];
    log_path_join(path, store->dir, "shards");
    int shards = store->disk->list(store->disk->context, path, any_name, NULL);
    if (shards > 0) {
        return error_set(error, STATUS_CORRUPT,
                         "%s holds shards but its identity is gone: restore the file `identity`, "
                         "or empty the directory and let the broker begin as a new replica",
                         store->dir);
    }
    enum status status = make_dir(store->disk, path, error);
    if (status != STATUS_OK) {
        return status;
    }
    struct identity identity = {.broker = store->options.broker, .format = DIRECTORY_PLAIN};
    memcpy(identity.cluster_id, store->options.cluster_id, CLUSTER_ID_BYTES);
    random_fill(identity.disk_id, DISK_ID_BYTES);
    memcpy(store->journal_options.id, identity.disk_id, JOURNAL_ID_BYTES);
    status = journal_format(&store->journal_options, error);
    if (status == STATUS_OK) {
        status = disk_boot_write(store->disk, store->dir, &identity, 0);
        if (status == STATUS_OK) {
            status = disk_identity_write(store->disk, store->dir, &identity);
        }
        if (status != STATUS_OK) {
            return error_set(error, status, "cannot write to %s: %s", store->dir,
                             status_text(status));
        }
        *out = identity;
    }
    return status;
}

static enum status identity_explain(const struct store *store, enum status status, uint32_t found,
                                    struct error *error)
{
    switch ((int)status) {
    case STATUS_UNSUPPORTED:
        return format_refuse(error, store->dir, found, FORMAT_DIRECTORY, OLDEST_DIRECTORY);
    case STATUS_CORRUPT:
        return error_set(error, status, "all three copies of %s/identity are damaged", store->dir);
    default:
        return error_set(error, status, "cannot read %s/identity: %s", store->dir,
                         status_text(status));
    }
}

static bool is_zero(const uint8_t *id, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (id[i] != 0) {
            return false;
        }
    }
    return true;
}

static enum status identity_check(const struct store *store, const struct identity *identity,
                                  struct error *error)
{
    if (identity->broker != store->options.broker) {
        return error_set(
            error, STATUS_INVALID,
            "the data directory %s belongs to broker %u, this is broker %u: mount its own disk. If that is lost, move this directory aside",
            store->dir, identity->broker, store->options.broker);
    }
    if (!is_zero(store->options.cluster_id, CLUSTER_ID_BYTES) &&
        !is_zero(identity->cluster_id, CLUSTER_ID_BYTES) &&
        memcmp(store->options.cluster_id, identity->cluster_id, CLUSTER_ID_BYTES) != 0) {
        return error_set(error, STATUS_WRONG_CLUSTER,
                         "the data directory %s belongs to another cluster", store->dir);
    }
    return STATUS_OK;
}

/* Reads whose disk this is, and raises its boot id before any other work: a process that restarts
 * never leads in an epoch of an earlier boot (R6). */
static enum status identify(struct store *store, struct error *error)
{
    struct identity identity = {0};
    enum status status = disk_identity_read(store->disk, store->dir, &identity);
    if (status == STATUS_NOT_FOUND) {
        status = format(store, &identity, error);
        if (status != STATUS_OK) {
            return status;
        }
    } else if (status != STATUS_OK) {
        return identity_explain(store, status, identity.format, error);
    }
    status = identity_check(store, &identity, error);
    if (status != STATUS_OK) {
        return status;
    }
    if (identity.format < DIRECTORY_PLAIN) {
        identity.format = DIRECTORY_PLAIN;
        /* A full disk must open all the same: the next start tries again. */
        if (disk_identity_write(store->disk, store->dir, &identity) == STATUS_IO) {
            return error_set(error, STATUS_IO, "cannot write %s/identity", store->dir);
        }
    }
    store->has_ordinals = identity.format >= DIRECTORY_WITH_ORDINALS;
    store->has_floors = identity.format >= DIRECTORY_WITH_FLOORS;
    store->has_bases = identity.format >= DIRECTORY_WITH_BASES;
    uint64_t boot;
    status = disk_boot_read(store->disk, store->dir, &identity, &boot);
    if (status != STATUS_OK) {
        return error_set(error, STATUS_CORRUPT,
                         "the boot id in %s/boot cannot be read (%s): the broker could come back "
                         "as an earlier incarnation of itself",
                         store->dir, status_text(status));
    }
    boot = max_u64(boot + 1, store->options.boot_min);
    status = disk_boot_write(store->disk, store->dir, &identity, boot);
    if (status != STATUS_OK) {
        return error_set(error, status, "cannot write %s/boot: %s", store->dir,
                         status_text(status));
    }
    store->info.broker = identity.broker;
    store->info.boot_id = boot;
    memcpy(store->info.cluster_id, identity.cluster_id, CLUSTER_ID_BYTES);
    memcpy(store->info.disk_id, identity.disk_id, DISK_ID_BYTES);
    memcpy(store->journal_options.id, identity.disk_id, JOURNAL_ID_BYTES);
    return STATUS_OK;
}

/* A leader repairs such a replica (R13). If it is elected itself, it halts (R12) until a forced
 * recovery skips the offsets that the original may have used. A closed shard has lost nothing. */
static void distrust_end(struct shard_log *log)
{
    log->uncertain_end = log->uncertain ? log->uncertain_end : log->last.end;
    log->uncertain = true;
    if (log->seal_end == 0) {
        log->commit_hint = max_u64(log->commit_hint, log->last.end + 1);
    }
}

static enum status resolve(struct recovery *recovery, struct shard_log *log)
{
    enum status status = recovery_resolve(log);
    if (recovery->store->options.is_old_copy) {
        distrust_end(log);
    }
    recovery->store->info.shards++;
    recovery->store->info.uncertain_shards += log->uncertain ? 1 : 0;
    return status == STATUS_OK ? recovery_cut(recovery, log) : status;
}

static enum status of_each_log(struct recovery *recovery,
                               enum status (*step)(struct recovery *recovery,
                                                   struct shard_log *log),
                               struct error *error)
{
    struct store *store = recovery->store;
    LIST_FOR_EACH (node, &store->shards) {
        struct shard_log *log = CONTAINER_OF(node, struct shard_log, link);
        enum status status = step(recovery, log);
        if (status != STATUS_OK) {
            return error_set(error, status, "cannot recover shard %u-%u in %s: %s",
                             (unsigned)(log->journal.id >> 32), (unsigned)log->journal.id,
                             store->dir, status_text(status));
        }
    }
    return STATUS_OK;
}

/* Recovery may copy the whole journal into segments. */
static uint64_t recovery_room(const struct store_options *options)
{
    return 2 * (uint64_t)options->journal_files * options->journal_file_bytes;
}

static enum status settle_all(struct recovery *recovery, struct error *error)
{
    struct store *store = recovery->store;
    enum status status = of_each_log(recovery, resolve, error);
    if (status != STATUS_OK) {
        return status;
    }
    status = recovery_sweep(recovery, &store->info.quarantined);
    if (status == STATUS_OK) {
        store_make_room(store, recovery_room(&store->options));
        status = of_each_log(recovery, recovery_write, error);
        if (status != STATUS_OK) {
            return status;
        }
    }
    /* Also what was found may be in the page cache only, left there by a process that was killed.
     */
    if (status == STATUS_OK && (recovery->changed || store->info.shards > 0)) {
        status = store_sync_files(store);
    }
    return status == STATUS_OK
               ? STATUS_OK
               : error_set(error, status, "cannot tidy up %s: %s", store->dir, status_text(status));
}

static enum status recover(struct store *store, struct error *error)
{
    struct recovery recovery = {.store = store};
    enum status status = recovery_replay(&recovery, &store->info.recovery, error);
    if (status == STATUS_OK) {
        status = store_load_extents(store, error);
    }
    if (status == STATUS_OK) {
        status = settle_all(&recovery, error);
        store->made_room =
            status == STATUS_DISK_FULL && journal_remove_free_files(store->journal) > 0;
    }
    recovery_release(&recovery);
    store_dirty_close(store);
    return status;
}

static bool file_is_needed(void *context, uint32_t number, uint64_t first_block)
{
    const struct store *store = context;
    return extents_need(store->extents, number, first_block);
}

static bool in_journal(void *context, uint32_t number, uint64_t first_block)
{
    const struct store *store = context;
    return journal_file_begins(store->journal, number, first_block);
}

enum status store_load_extents(struct store *store, struct error *error)
{
    bool read_only = store->journal_options.read_only;
    return extents_load(store->extents, in_journal, store, read_only, error);
}

/* What inspection shares with a broker's start. */
enum status store_new(const struct store_options *options, struct store **out, struct error *error)
{
    size_t length = options->dir == NULL ? 0 : strlen(options->dir);
    if (length == 0 || length > DIR_BYTES_MAX) {
        return error_set(error, STATUS_INVALID, "the data directory needs a name of 1 to %d bytes",
                         DIR_BYTES_MAX);
    }
    struct store *store = calloc(1, sizeof(*store));
    if (store == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    store->options = *options;
    memcpy(store->dir, options->dir, length + 1);
    log_path_join(store->journal_dir, store->dir, "journal");
    const struct disk *disk = options->disk != NULL ? options->disk : disk_os();
    store->trash.disk = disk;
    store->trash.dir = store->dir;
    store->extents = extents_new(disk, store->dir, &store->trash);
    if (store->extents == NULL) {
        free(store);
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    store->disk = extents_disk(store->extents);
    store->lock_fd = store->event_fd = -1;
    store->direct_bytes = options->direct_bytes;
    list_init(&store->shards);
    list_init(&store->touched);
    list_init(&store->syncing);
    list_init(&store->reads);
    list_init(&store->damaged);
    list_init(&store->checks);
    list_init(&store->open_segments.idle);
    store->journal_options = (struct journal_options){
        .disk = disk,
        .dir = store->journal_dir,
        .file_bytes = options->journal_file_bytes,
        .files_max = options->journal_files,
        .ring_bytes = options->ring_bytes,
        .block_bytes =
            options->block_bytes > 0 ? options->block_bytes : default_block_bytes(options),
        .backend = options->backend,
        .buffered = options->buffered,
        .sparse = is_dev_cluster(options->cluster_id),
        .event_fd = -1,
        .write_state = store_write_state,
        .state_bytes = store_state_bytes,
        .bulk_bytes = options->journal_file_bytes <= UINT32_MAX ? options->bulk_bytes : 0,
        .busy_bulk_bytes =
            options->segment_bytes <= SMALL_EXTENTS_SEGMENT_MAX ? options->busy_bulk_bytes : 0,
        .busy_bytes = options->busy_bytes,
        .file_is_needed = file_is_needed,
        .context = store,
    };
    *out = store;
    return STATUS_OK;
}

static enum status open_threads(struct store *store, struct error *error)
{
    enum status status = disk_worker_open(&store->writer, store->event_fd);
    if (status == STATUS_OK) {
        status = disk_worker_open(&store->syncer, store->event_fd);
    }
    if (status == STATUS_OK) {
        status = disk_worker_open(&store->reader, store->event_fd);
    }
    if (status == STATUS_OK) {
        status = disk_worker_open_keyed(&store->shard_readers, store->event_fd);
    }
    return status == STATUS_OK ? STATUS_OK : error_set(error, status, "cannot start a thread");
}

static enum status options_check(const struct store_options *o, struct error *error)
{
    if (o->broker == 0) {
        return error_set(error, STATUS_INVALID, "a broker's id must not be 0");
    }
    if (o->segment_bytes < 64 * 1024 || o->segment_bytes > UINT32_MAX) {
        return error_set(error, STATUS_INVALID, "segments must be 64 KiB to 4 GiB");
    }
    return STATUS_OK;
}

static enum status open_all(struct store *store, struct error *error)
{
    enum status status = make_dir(store->disk, store->dir, error);
    if (status == STATUS_OK) {
        status = take_lock(store, error);
    }
    store->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (status == STATUS_OK && store->event_fd < 0) {
        status = error_set(error, STATUS_NO_MEMORY, "no eventfd: %s", strerror(errno));
    }
    store->journal_options.event_fd = store->event_fd;
    if (status == STATUS_OK) {
        status = identify(store, error);
    }
    if (status == STATUS_OK) {
        status = journal_open(&store->journal_options, &store->journal, error);
        if (status == STATUS_NOT_FOUND) {
            status =
                error_set(error, STATUS_CORRUPT,
                          "the journal of %s is missing: empty the directory so that the broker's "
                          "replicas are rebuilt",
                          store->dir);
        }
    }
    if (status == STATUS_OK) {
        trash_make_room(&store->trash, recovery_room(&store->options));
        trash_open(&store->trash);
        removals_open(&store->removals, store->extents, store->dir, store->info.boot_id);
        status = recover(store, error);
    }
    if (status == STATUS_OK) {
        log_holes_load(store);
        status = log_epochs_save_now(store);
        if (status != STATUS_OK) {
            return error_set(error, status, "cannot write %s/epochs: %s", store->dir,
                             status_text(status));
        }
        status = journal_start(store->journal, error);
    }
    if (status == STATUS_OK) {
        status = open_threads(store, error);
    }
    return status;
}

/* *out_again: it met a full disk, and has made room. */
static enum status open_once(const struct store_options *options, struct store **out,
                             bool *out_again, struct error *error)
{
    enum status status = options_check(options, error);
    struct store *store = NULL;
    if (status == STATUS_OK) {
        status = store_new(options, &store, error);
    }
    if (status != STATUS_OK) {
        return status;
    }
    status = open_all(store, error);
    if (status != STATUS_OK) {
        *out_again = store->made_room;
        store_free(store);
        return status;
    }
    store->written = store->durable = journal_synced_position(store->journal);
    store_check_space(store);
    *out = store;
    return STATUS_OK;
}

enum status store_open(const struct store_options *options, struct store **out, struct error *error)
{
    bool again = false;
    enum status status = open_once(options, out, &again, error);
    /* A recovery may end anywhere, as it does in a crash. */
    return again ? open_once(options, out, &again, error) : status;
}

void store_free(struct store *store)
{
    disk_worker_close(&store->writer);
    disk_worker_close(&store->syncer);
    disk_worker_close(&store->reader);
    disk_worker_close(&store->shard_readers);
    store_dirty_close(store);
    unsynced_close(store, &store->sync.unsynced);
    journal_close(store->journal); /* before the shards: it may write their state */
    log_ops_release(store);        /* ditto: a repair that was ordered looks at its log */
    while (!list_empty(&store->shards)) {
        struct shard_log *log = CONTAINER_OF(store->shards.next, struct shard_log, link);
        recovering_free(log);
        shard_log_free(log);
    }
    free(store->staging);
    log_cache_release(store);
    removals_release(&store->removals);
    extents_free(store->extents);
    if (store->event_fd >= 0) {
        (void)close(store->event_fd);
    }
    if (store->lock_fd >= 0) {
        (void)close(store->lock_fd);
    }
    free(store);
}

void store_close(struct store *store)
{
    if (store == NULL) {
        return;
    }
    store->stopping = true;
    status_ignore(store_sync(store, true), "what could not be written is in the journal, or lost");
    store->closing = true;
    log_reads_cancel(store, NULL);
    disk_worker_close(&store->shard_readers);
    disk_worker_reap(&store->shard_readers);
    disk_worker_close(&store->reader);
    disk_worker_reap(&store->reader);
    disk_worker_close(&store->writer);
    disk_worker_reap(&store->writer); /* may have something for the syncer */
    disk_worker_close(&store->syncer);
    disk_worker_reap(&store->syncer);
    log_holes_close(store);
    store_free(store);
}

void store_set_home(struct store *store)
{
    store->home = home_here();
}

void store_info(const struct store *store, struct store_info *out)
{
    *out = store->info;
}

enum status store_join_cluster(struct store *store, const uint8_t id[CLUSTER_ID_BYTES],
                               struct error *error)
{
    if (memcmp(store->info.cluster_id, id, CLUSTER_ID_BYTES) == 0) {
        return STATUS_OK;
    }
    if (!is_zero(store->info.cluster_id, CLUSTER_ID_BYTES)) {
        return error_set(error, STATUS_WRONG_CLUSTER,
                         "the data directory %s belongs to another cluster", store->dir);
    }
    struct identity identity = {.format = store->has_bases      ? DIRECTORY_WITH_BASES
                                          : store->has_floors   ? DIRECTORY_WITH_FLOORS
                                          : store->has_ordinals ? DIRECTORY_WITH_ORDINALS
                                                                : DIRECTORY_PLAIN};
    identity.broker = store->info.broker;
    memcpy(identity.cluster_id, id, CLUSTER_ID_BYTES);
    memcpy(identity.disk_id, store->info.disk_id, DISK_ID_BYTES);
    enum status status = disk_identity_write(store->disk, store->dir, &identity);
    if (status != STATUS_OK) {
        return error_set(error, status, "cannot write %s/identity: %s", store->dir,
                         status_text(status));
    }
    memcpy(store->info.cluster_id, id, CLUSTER_ID_BYTES);
    return STATUS_OK;
}

uint64_t store_default_reserve(const struct disk_space *space)
{
    uint64_t part = space->total_bytes / RESERVE_PART;
    return part > RESERVE_BYTES ? part : RESERVE_BYTES;
}
