#include "broker/storage/log/epochs.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/formats.h"
#include "base/minmax.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "broker/storage/log/identity.h"

enum {
    EPOCHS_MAGIC = 0x4f504557,
    VERSION_AT = 24,
    HEAD_BYTES = 28,
    ENTRY_BYTES = 12,
    PAIR_BYTES = 12,
    STATE_PART = 16, /* a state of more than this part of the ring or a file is made smaller, … */
    SURPLUS_PART = 16, /* … if it loses this part by that */
};

/* ---- reading ---- */

static int by_shard(const void *a, const void *b)
{
    const struct epochs_entry *x = a, *y = b;
    return x->shard < y->shard ? -1 : x->shard > y->shard ? 1 : 0;
}

static struct epoch_pair pair_at(const struct epochs_entry *entry, uint32_t index)
{
    const uint8_t *at = entry->pairs + (size_t)index * PAIR_BYTES;
    return (struct epoch_pair){.epoch = get_u32(at), .start = get_u64(at + 4)};
}

static bool rises(const struct epochs_entry *entry)
{
    for (uint32_t i = 1; i < entry->count; i++) {
        struct epoch_pair before = pair_at(entry, i - 1), pair = pair_at(entry, i);
        if (pair.epoch <= before.epoch || pair.start <= before.start) {
            return false;
        }
    }
    return true;
}

static bool parse(const struct store *store, struct epochs_file *file)
{
    const uint8_t *data = file->bytes.data;
    size_t size = file->bytes.size, at = HEAD_BYTES;
    if (size < HEAD_BYTES || get_u32(data) != EPOCHS_MAGIC ||
        get_u32(data + 4) != crc32c(0, data + 8, size - 8) ||
        get_u32(data + VERSION_AT) != FORMAT_EPOCHS ||
        memcmp(data + 8, store->info.disk_id, DISK_ID_BYTES) != 0) {
        return false;
    }
    while (size - at >= ENTRY_BYTES) {
        struct epochs_entry entry = {.shard = get_u64(data + at),
                                     .count = get_u32(data + at + 8),
                                     .pairs = data + at + ENTRY_BYTES};
        at += ENTRY_BYTES;
        if (entry.count > (size - at) / PAIR_BYTES ||
            !ARRAY_ROOM(file->entry, file->count, file->capacity)) {
            return false;
        }
        at += (size_t)entry.count * PAIR_BYTES;
        if (rises(&entry)) {
            file->entry[file->count++] = entry;
        }
    }
    array_sort(file->entry, file->count, sizeof(*file->entry), by_shard);
    return at == size;
}

static enum status read_file(const struct store *store, int fd, struct epochs_file *out)
{
    const struct disk *disk = store->disk;
    int64_t size = disk->size(disk->context, fd);
    enum status status = size > 0 ? buf_reserve(&out->bytes, (size_t)size) : disk_status(size);
    if (status == STATUS_OK && size > 0) {
        status = disk_read_all(disk, fd, out->bytes.data, (size_t)size, 0, &out->bytes.size);
    }
    return status == STATUS_OK && !parse(store, out) ? STATUS_CORRUPT : status;
}

void log_epochs_read(const struct store *store, struct epochs_file *out)
{
    const struct disk *disk = store->disk;
    char path[STORE_PATH_BYTES];
    log_path_join(path, store->dir, "epochs");
    *out = (struct epochs_file){0};
    int fd = disk->open(disk->context, path, O_RDONLY);
    if (fd == -ENOENT) {
        return;
    }
    enum status status = disk_status(fd);
    if (fd >= 0) {
        status = read_file(store, fd, out);
        (void)disk->close(disk->context, fd);
    }
    if (status != STATUS_OK) {
        trace(TRACE_WARNING, "log", "%s cannot be read (%s): old epochs are read from the segments",
              path, status_text(status));
        log_epochs_release(out);
    }
}

void log_epochs_release(struct epochs_file *file)
{
    buf_release(&file->bytes);
    free(file->entry);
    *file = (struct epochs_file){0};
}

bool log_epochs_are_whole(const struct shard_log *log)
{
    return log->history_count > 0 && log->history[0].start < max_u64(log->log_start, 1);
}

enum status log_epochs_take(struct shard_log *log, const struct epochs_file *file)
{
    ARRAY_SEARCH(uint32_t, found, file->count, file->entry[found].shard < log->journal.id);
    if (found == file->count || file->entry[found].shard != log->journal.id ||
        log->history_count == 0 || log->history_saved > 0 || log_epochs_are_whole(log)) {
        return STATUS_OK;
    }
    const struct epochs_entry *entry = &file->entry[found];
    const struct epoch_pair first = log->history[0];
    ARRAY_SEARCH(uint32_t, last, entry->count, pair_at(entry, last).epoch < first.epoch);
    if (last == entry->count || pair_at(entry, last).epoch != first.epoch ||
        pair_at(entry, last).start > first.start) {
        return STATUS_OK;
    }
    AUTO(free_pointer) struct epoch_pair *pair = calloc((size_t)last + 1, sizeof(*pair));
    if (pair == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (uint32_t i = 0; i <= last; i++) {
        pair[i] = pair_at(entry, i);
    }
    enum status status = log_history_prepend(log, pair, last + 1);
    if (status == STATUS_OK) {
        log_history_set_saved(log, last + 1);
    }
    return status;
}

/* ---- without the file ---- */

struct found {
    struct epoch_pair *pair;
    uint32_t count, capacity;
};

static uint32_t newest_epoch(const struct found *found)
{
    return found->count > 0 ? found->pair[found->count - 1].epoch : 0;
}

static enum status add(struct found *found, uint32_t epoch, uint64_t start)
{
    if (!ARRAY_ROOM(found->pair, found->count, found->capacity)) {
        return STATUS_NO_MEMORY;
    }
    found->pair[found->count++] = (struct epoch_pair){.epoch = epoch, .start = start};
    return STATUS_OK;
}

static enum status open_headers(const struct shard_log *log, uint32_t index,
                                struct segment_scan *out)
{
    char path[STORE_PATH_BYTES];
    log_path_segment(path, log->store->dir, log->journal.id, log->segment[index]->base, "log");
    enum status status = segment_scan_open(out, log->store->disk, path, log->journal.id);
    out->payloads = false;
    return status;
}

/* Of a segment's first batch; UINT32_MAX: not known. */
static uint32_t first_epoch(const struct shard_log *log, uint32_t index)
{
    struct segment_scan scan;
    if (index >= log->segment_count || open_headers(log, index, &scan) != STATUS_OK) {
        return UINT32_MAX;
    }
    struct batch_header h;
    struct bytes batch;
    bool good = segment_scan_next(&scan, &h, &batch) == STATUS_OK;
    segment_scan_close(&scan);
    return good ? h.epoch : UINT32_MAX;
}

/* An epoch whose first batch is damaged seems to begin with its first good one. */
static enum status scan_epochs(const struct shard_log *log, uint32_t index, uint64_t end,
                               struct found *found)
{
    struct segment_scan scan;
    enum status status = open_headers(log, index, &scan);
    if (status != STATUS_OK) {
        return status;
    }
    while (status == STATUS_OK && scan.point.end < end) {
        struct batch_header h;
        struct bytes batch;
        uint64_t offset = 0;
        status = segment_scan_next(&scan, &h, &batch);
        if (status == STATUS_CORRUPT &&
            segment_scan_resync(&scan, scan.at + 1, scan.point.end, &offset, &scan.at)) {
            scan.has_point = false;
            status = STATUS_OK;
        } else if (status == STATUS_OK && h.epoch > newest_epoch(found) &&
                   h.base_offset >= log->log_start && h.base_offset < end) {
            /* Without the epoch before it: only a control batch begins one. */
            bool began_before =
                found->count == 0 && h.base_offset > 0 && (h.flags & BATCH_CONTROL) == 0;
            status = add(found, h.epoch, h.base_offset - (began_before ? 1 : 0));
        }
    }
    status = status == STATUS_CORRUPT ? scan.resync_error : status;
    segment_scan_close(&scan);
    return status == STATUS_MORE ? STATUS_OK : status;
}

enum status log_epochs_rebuild(struct shard_log *log, uint32_t start_epoch, uint64_t end)
{
    if (log_epochs_are_whole(log)) {
        return STATUS_OK;
    }
    trace(TRACE_INFO, "log", "shard %s: reads its old epochs from its segments",
          SHARD_NAME(log->journal.id));
    end = log->history_count > 0 ? min_u64(end, log->history[0].start) : end;
    struct found found = {0};
    enum status status = STATUS_OK;
    if (start_epoch != 0 && log->log_start > 0) {
        status = add(&found, start_epoch, log->log_start - 1);
    }
    uint32_t index = 0;
    (void)log_segment_holding(log, log->log_start, &index);
    for (; status == STATUS_OK && index < log->segment_count && log->segment[index]->base < end;
         index++) {
        if (first_epoch(log, index + 1) != newest_epoch(&found)) {
            status = scan_epochs(log, index, end, &found);
        }
        if (status != STATUS_OK) {
            trace(TRACE_ERROR, "log", "shard %s: cannot read the epochs of segment %llu: %s",
                  SHARD_NAME(log->journal.id), (unsigned long long)log->segment[index]->base,
                  status_text(status));
        }
    }
    if (status == STATUS_OK && found.count > 0) {
        log_history_set_saved(log, 0);
        status = log_history_prepend(log, found.pair, found.count);
    }
    free(found.pair);
    return status;
}

/* ---- writing ---- */

static bool is_near_limit(const struct store *store)
{
    return store->state_bytes > journal_state_limit(store->journal) / 10 * 9;
}

static bool is_due(const struct store *store)
{
    if (store->long_histories > 0) {
        return true;
    }
    uint64_t surplus = store->surplus_bytes;
    uint64_t room = min_u64(store->options.ring_bytes, store->options.journal_file_bytes);
    return surplus > 0 && store->state_bytes > room / STATE_PART &&
           (surplus > store->state_bytes / SURPLUS_PART || is_near_limit(store));
}

/* Without the checksum, which is left to the thread that writes. */
static enum status encode(struct store *store, struct buf *out)
{
    size_t size = HEAD_BYTES;
    LIST_FOR_EACH (node, &store->shards) {
        size += ENTRY_BYTES +
                (size_t)CONTAINER_OF(node, struct shard_log, link)->history_count * PAIR_BYTES;
    }
    enum status status = buf_reserve(out, size);
    if (status != STATUS_OK) {
        return status;
    }
    out->size = size;
    put_u32(out->data, EPOCHS_MAGIC);
    memcpy(out->data + 8, store->info.disk_id, DISK_ID_BYTES);
    put_u32(out->data + VERSION_AT, FORMAT_EPOCHS);
    uint8_t *at = out->data + HEAD_BYTES;
    LIST_FOR_EACH (node, &store->shards) {
        struct shard_log *log = CONTAINER_OF(node, struct shard_log, link);
        log->history_saving = log->history_count;
        put_u64(at, log->journal.id);
        put_u32(at + 8, log->history_count);
        at += ENTRY_BYTES;
        for (uint32_t i = 0; i < log->history_count; i++, at += PAIR_BYTES) {
            put_u32(at, log->history[i].epoch);
            put_u64(at + 4, log->history[i].start);
        }
    }
    return STATUS_OK;
}

struct save_job {
    struct task task;
    struct store *store;
    struct buf file;
    enum status status;
};

static void write_file(struct task *task)
{
    struct save_job *job = CONTAINER_OF(task, struct save_job, task);
    const struct store *store = job->store;
    char path[STORE_PATH_BYTES];
    log_path_join(path, store->dir, "epochs");
    put_u32(job->file.data + 4, crc32c(0, job->file.data + 8, job->file.size - 8));
    job->status = disk_replace_file(store->disk, store->dir, path, job->file.data, job->file.size);
}

/* What fails for lack of space or memory is tried again at the next look. */
static void finish(struct save_job *job)
{
    buf_release(&job->file);
    if (job->status == STATUS_IO) {
        job->store->out = STATUS_IO; /* a write or a sync has failed: never tried again */
    }
    if (job->status != STATUS_OK) {
        return;
    }
    LIST_FOR_EACH (node, &job->store->shards) {
        struct shard_log *log = CONTAINER_OF(node, struct shard_log, link);
        log_history_set_saved(log, log->history_saving);
    }
}

enum status log_epochs_save_now(struct store *store)
{
    struct save_job job = {.store = store};
    if (!is_due(store) || encode(store, &job.file) != STATUS_OK) {
        return STATUS_OK;
    }
    write_file(&job.task);
    finish(&job);
    return store->out;
}

static void on_file_written(struct task *task)
{
    struct save_job *job = CONTAINER_OF(task, struct save_job, task);
    job->store->epochs_saving = false;
    finish(job);
    free(job);
}

static void warn(struct store *store)
{
    bool near = is_near_limit(store);
    if (near && !store->state_warned) {
        trace(TRACE_WARNING, "log",
              "the state of this broker's %u shards takes %llu KiB, and no record is taken beyond "
              "about %llu KiB: raise ring-bytes and journal-file-bytes, or add brokers",
              store->map.count, (unsigned long long)(store->state_bytes >> 10),
              (unsigned long long)(journal_state_limit(store->journal) >> 10));
    }
    store->state_warned = near;
}

void log_epochs_look(struct store *store)
{
    if (store->epochs_saving || store->stopping || store->out != STATUS_OK) {
        return;
    }
    if (!is_due(store)) {
        warn(store);
        return;
    }
    struct save_job *job = calloc(1, sizeof(*job));
    if (job == NULL || encode(store, &job->file) != STATUS_OK) {
        free(job);
        return;
    }
    job->store = store;
    job->status = STATUS_CANCELLED; /* until it has run */
    job->task = (struct task){.run = write_file, .done = on_file_written};
    store->epochs_saving = true;
    disk_worker_submit(&store->reader, &job->task); /* a large file must not hold up the ring */
}
