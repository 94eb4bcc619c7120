#include "broker/cluster/controllers/seen.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/formats.h"
#include "base/minmax.h"
#include "base/trace.h"

enum {
    CRC_BYTES = 4,
    PATH_BYTES = DISK_PATH_BYTES + 8,
    HUNG_AFTER_MS = 10000,
    STAMP_EVERY_MS = 28000,
    WRITE_EVERY_MS = 2000
};

/* Returns whether that is a change. */
static bool set_controller(struct seen *seen, uint32_t at, const char *host, uint32_t port)
{
    struct seen_controller *to = &seen->controller[at];
    bool differs = to->port != port || strcmp(to->host, host) != 0;
    (void)snprintf(to->host, sizeof(to->host), "%s", host);
    to->port = (uint16_t)port;
    return differs;
}

/* ---- reading ---- */

/* NULL: there is none, or *is_damaged. */
static Weir__SeenMetadata *read_file(const char *dir, bool *is_damaged)
{
    const struct disk *files = disk_os();
    char path[PATH_BYTES];
    uint8_t file[SEEN_FILE_BYTES];
    size_t size = 0;
    (void)snprintf(path, sizeof(path), "%s/origin", dir);
    int fd = files->open(files->context, path, O_RDONLY);
    *is_damaged = fd != -ENOENT;
    if (fd < 0) {
        return NULL;
    }
    bool is_sound = disk_read_all(files, fd, file, sizeof(file), 0, &size) == STATUS_OK &&
                    size >= CRC_BYTES &&
                    get_u32(file) == crc32c(0, file + CRC_BYTES, size - CRC_BYTES);
    (void)files->close(files->context, fd);
    Weir__SeenMetadata *stored =
        is_sound ? weir__seen_metadata__unpack(NULL, size - CRC_BYTES, file + CRC_BYTES) : NULL;
    *is_damaged = stored == NULL;
    return stored;
}

static void take_stored(struct seen *seen, const Weir__SeenMetadata *stored)
{
    seen->origin = origin_from_message(stored->origin);
    seen->version = stored->version;
    for (uint32_t i = 0; i < stored->n_controllers && i < SEEN_CONTROLLERS_MAX; i++) {
        (void)set_controller(seen, i, stored->controllers[i]->host, stored->controllers[i]->port);
        seen->controller_count = i + 1;
    }
}

enum status seen_open(struct seen *seen, struct net_loop *loop, struct disks *disks,
                      struct error *error)
{
    const char *newest = "", *damaged = NULL;
    memset(seen, 0, sizeof(*seen));
    seen->loop = loop;
    seen->disks = disks;
    seen->highest_stream = disks->highest_stream;
    for (uint32_t i = 0; i < disks->count; i++) {
        const struct group_disk *disk = &disks->disk[i];
        bool is_damaged = false;
        Weir__SeenMetadata *stored =
            disk->previous_boot == 0 ? NULL : read_file(disk->path, &is_damaged);
        if (is_damaged) {
            trace(TRACE_WARNING, "controllers", "%s/origin is damaged or unreadable", disk->path);
            damaged = disk->path;
        }
        if (stored == NULL) {
            continue;
        }
        uint32_t format = stored->format;
        if (format > FORMAT_ORIGIN) {
            weir__seen_metadata__free_unpacked(stored, NULL);
            return format_refuse(error, "the file origin", format, FORMAT_ORIGIN, 1);
        }
        struct origin origin = origin_from_message(stored->origin);
        disks->disk[i].stamp = stored->stamp;
        disks->disk[i].reported_stamp = stored->reported_stamp;
        if (origin_equal(seen->origin, origin) ? stored->version > seen->version
                                               : origin_accepts(seen->origin, origin)) {
            take_stored(seen, stored);
            newest = disk->path;
        }
        weir__seen_metadata__free_unpacked(stored, NULL);
        if (!origin_accepts(origin, seen->origin)) {
            return error_set(error, STATUS_WRONG_CLUSTER,
                             "%s and %s are from clusters of different origins: check the mounts, "
                             "or take one out of data-dir",
                             newest, disk->path);
        }
    }
    if (damaged != NULL && newest[0] == '\0') {
        return error_set(
            error, STATUS_INVALID,
            "%s/origin is damaged or unreadable: check that weirctl stream list shows this cluster's streams, then delete that file",
            damaged);
    }
    return STATUS_OK;
}

/* ---- writing ---- */

static void write_file(uv_work_t *work)
{
    struct seen_write *write = CONTAINER_OF(work, struct seen_write, work);
    char path[PATH_BYTES];
    (void)snprintf(path, sizeof(path), "%s/origin", write->dir);
    write->status = disk_replace_file(disk_os(), write->dir, path, write->file, write->size);
}

static void on_file_written(uv_work_t *work, int code)
{
    (void)code; /* it is never cancelled */
    struct seen_write *write = CONTAINER_OF(work, struct seen_write, work);
    if (write->status != STATUS_OK && !write->is_failing) {
        (void)error_set(&write->failure, write->status, "%.140s/origin: %s", write->dir,
                        status_text(write->status));
        trace(TRACE_WARNING, "controllers", "cannot write %s", write->failure.text);
    }
    write->is_writing = false;
    write->is_failing = write->status != STATUS_OK;
    write->is_dirty |= write->is_failing;
    *write->stamp = write->is_failing ? *write->stamp : write->next_stamp;
    net_loop_release(write->loop);
}

static size_t pack(struct seen *seen, uint64_t stamp, uint64_t reported_stamp,
                   uint8_t file[SEEN_FILE_BYTES])
{
    Weir__Origin origin = origin_to_message(seen->origin);
    Weir__Address address[SEEN_CONTROLLERS_MAX], *addresses[SEEN_CONTROLLERS_MAX];
    for (uint32_t i = 0; i < seen->controller_count; i++) {
        weir__address__init(&address[i]);
        address[i].host = seen->controller[i].host;
        address[i].port = seen->controller[i].port;
        addresses[i] = &address[i];
    }
    Weir__SeenMetadata message = WEIR__SEEN_METADATA__INIT;
    message.stamp = stamp;
    message.reported_stamp = reported_stamp;
    message.origin = &origin;
    message.version = seen->version;
    message.format = FORMAT_ORIGIN;
    message.controllers = addresses;
    message.n_controllers = seen->controller_count;
    CHECK(weir__seen_metadata__get_packed_size(&message) <= SEEN_FILE_BYTES - CRC_BYTES);
    size_t size = weir__seen_metadata__pack(&message, file + CRC_BYTES);
    put_u32(file, crc32c(0, file + CRC_BYTES, size));
    return CRC_BYTES + size;
}

void seen_flush(struct seen *seen)
{
    for (uint32_t i = 0; i < seen->disks->count; i++) {
        struct seen_write *write = &seen->write[i];
        bool is_due = write->synced != seen->disks->disk[i].synced ||
                      net_now_ms(seen->loop) >= write->not_before_ms + STAMP_EVERY_MS;
        /* A copy's stamp must not catch up before it has registered. */
        write->is_dirty |= seen->was_registered && is_due;
        if (!write->is_dirty || write->is_writing || disks_is_out(seen->disks, i) ||
            net_now_ms(seen->loop) < write->not_before_ms) {
            continue;
        }
        write->loop = seen->loop;
        write->synced = seen->disks->disk[i].synced;
        write->dir = seen->disks->disk[i].path;
        write->stamp = &seen->disks->disk[i].stamp;
        /* It begins at the time, so that it stays above old copies after the loss of the file. */
        uint64_t raised = *write->stamp == 0 ? clock_unix_ms() : *write->stamp + 1;
        write->next_stamp = seen->was_registered ? raised : *write->stamp;
        if (seen->is_reporting) {
            seen->disks->disk[i].reported_stamp = *write->stamp;
        }
        write->size =
            pack(seen, write->next_stamp, seen->disks->disk[i].reported_stamp, write->file);
        write->is_dirty = false;
        write->is_writing = true;
        write->begun_ms = net_now_ms(seen->loop);
        write->not_before_ms = net_now_ms(seen->loop) + WRITE_EVERY_MS;
        int code =
            uv_queue_work(net_loop_uv(seen->loop), &write->work, write_file, on_file_written);
        CHECK(code == 0);
        net_loop_hold(seen->loop);
    }
}

bool seen_finish(struct seen *seen)
{
    bool is_done = true;
    for (uint32_t i = 0; seen->was_registered && i < seen->disks->count; i++) {
        struct seen_write *write = &seen->write[i];
        uint64_t stamp = seen->disks->disk[i].stamp;
        if (write->final_stamp == 0) {
            write->final_stamp = (write->is_writing ? write->next_stamp : stamp) + 1;
            write->is_dirty = true;
            write->not_before_ms = 0;
        }
        is_done &= stamp >= write->final_stamp || write->is_failing || disks_is_out(seen->disks, i);
    }
    seen_flush(seen);
    return is_done;
}

char *seen_failure(struct seen *seen)
{
    for (uint32_t i = 0; i < seen->disks->count; i++) {
        struct seen_write *write = &seen->write[i];
        bool hangs = write->is_writing && net_now_ms(seen->loop) >= write->begun_ms + HUNG_AFTER_MS;
        if (hangs && !write->is_failing) {
            (void)error_set(&write->failure, STATUS_IO, "%.140s/origin: the write hangs",
                            write->dir);
        }
        if ((hangs || write->is_failing) && !disks_is_out(seen->disks, i)) {
            return write->failure.text;
        }
    }
    return NULL;
}

void seen_note(struct seen *seen, const struct route *route, const Weir__MetadataUpdate *update)
{
    for (size_t i = 0; i < update->n_streams; i++) {
        seen->highest_stream = (uint32_t)max_u64(seen->highest_stream, update->streams[i]->id);
    }
    if (update->partial) {
        return;
    }
    struct origin origin = origin_from_message(route_settings(route)->origin);
    bool is_urgent = origin_is_set(origin) && !origin_equal(origin, seen->origin);
    seen->origin = is_urgent ? origin : seen->origin;
    for (uint32_t i = 0; i < route_controller_count(route) && i < SEEN_CONTROLLERS_MAX; i++) {
        const struct route_controller *row = route_controller_at(route, i);
        is_urgent |= set_controller(seen, i, row->host, row->port);
        seen->controller_count = i + 1;
    }
    for (uint32_t i = 0; i < seen->disks->count; i++) {
        seen->write[i].is_dirty |= is_urgent || seen->version != route_version(route);
        seen->write[i].not_before_ms = is_urgent ? 0 : seen->write[i].not_before_ms;
    }
    seen->version = route_version(route);
    seen->was_registered = true;
    seen_flush(seen);
}
