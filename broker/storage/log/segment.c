#include "broker/storage/log/segment.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/formats.h"

enum {
    INDEX_MAGIC = 0x58444957,
    INDEX_WITH_ORDINALS = 2,
    INDEX_HEADER_BYTES = 32,
};

void log_path_join(char out[STORE_PATH_BYTES], const char *dir, const char *name)
{
    int length = snprintf(out, STORE_PATH_BYTES, "%s/%s", dir, name);
    CHECK(length > 0 && length < STORE_PATH_BYTES);
}

void log_path_shard(char out[STORE_PATH_BYTES], const char *dir, uint64_t shard)
{
    int length = snprintf(out, STORE_PATH_BYTES, "%s/shards/%u-%u", dir, (unsigned)(shard >> 32),
                          (unsigned)shard);
    CHECK(length > 0 && length < STORE_PATH_BYTES);
}

void log_path_segment(char out[STORE_PATH_BYTES], const char *dir, uint64_t shard, uint64_t base,
                      const char *suffix)
{
    int length =
        snprintf(out, STORE_PATH_BYTES, "%s/shards/%u-%u/%020llu.%s", dir, (unsigned)(shard >> 32),
                 (unsigned)shard, (unsigned long long)base, suffix);
    CHECK(length > 0 && length < STORE_PATH_BYTES);
}

/* Takes a decimal number off *text. */
static bool take_number(const char **text, uint64_t max, uint64_t *out)
{
    uint64_t value = 0;
    const char *at = *text;
    while (*at >= '0' && *at <= '9') {
        uint64_t digit = (uint64_t)(*at - '0');
        if (value > (max - digit) / 10) {
            return false;
        }
        value = value * 10 + digit;
        at++;
    }
    bool any = at != *text;
    *text = at;
    *out = value;
    return any;
}

bool log_name_is_shard(const char *name, uint64_t *out_shard)
{
    uint64_t stream, number;
    if (!take_number(&name, UINT32_MAX, &stream) || *name++ != '-' ||
        !take_number(&name, UINT32_MAX, &number) || *name != '\0') {
        return false;
    }
    *out_shard = stream << 32 | number;
    return true;
}

bool log_name_is_segment(const char *name, const char *suffix, uint64_t *out_base)
{
    uint64_t base;
    if (strlen(name) != 21 + strlen(suffix) || !take_number(&name, UINT64_MAX, &base) ||
        *name++ != '.' || strcmp(name, suffix) != 0) {
        return false;
    }
    *out_base = base;
    return true;
}

enum status segment_index_reserve(struct segment_index *index)
{
    return ARRAY_ROOM(index->entry, index->count, index->capacity) ? STATUS_OK : STATUS_NO_MEMORY;
}

void segment_index_note(struct segment_index *index, struct index_entry entry)
{
    if (index->count > 0 && entry.at < index->entry[index->count - 1].at + INDEX_EVERY_BYTES) {
        return;
    }
    CHECK(index->count < index->capacity);
    index->entry[index->count++] = entry;
}

void segment_index_cut(struct segment_index *index, uint64_t at)
{
    while (index->count > 0 && index->entry[index->count - 1].at >= at) {
        index->count--;
    }
    index->from = index->from > at ? at : index->from;
}

void segment_index_release(struct segment_index *index)
{
    free(index->entry);
    *index = (struct segment_index){0};
}

enum status segment_index_copy(const struct segment_index *index, struct segment_index *out)
{
    struct segment_index copy = {0};
    enum status status = segment_index_prepend(&copy, index);
    copy.from = index->from;
    *out = copy;
    return status;
}

enum status segment_index_prepend(struct segment_index *index, const struct segment_index *front)
{
    uint64_t own_from = index->count > 0 ? index->entry[0].at : UINT64_MAX;
    ARRAY_SEARCH(uint32_t, count, front->count, front->entry[count].at < own_from);
    if (count > 0) {
        struct index_entry *entry = realloc(index->entry, (count + index->count) * sizeof(*entry));
        if (entry == NULL) {
            return STATUS_NO_MEMORY;
        }
        memmove(entry + count, entry, index->count * sizeof(*entry));
        memcpy(entry, front->entry, count * sizeof(*entry));
        index->entry = entry;
        index->count = index->capacity = count + index->count;
    }
    index->from = 0;
    return STATUS_OK;
}

const struct index_entry *segment_index_by_offset(const struct segment_index *index,
                                                  uint64_t offset)
{
    ARRAY_SEARCH(uint32_t, low, index->count, index->entry[low].offset <= offset);
    return low == 0 ? NULL : &index->entry[low - 1];
}

const struct index_entry *segment_index_by_key(const struct segment_index *index, enum log_key key,
                                               uint64_t value)
{
    ARRAY_SEARCH(uint32_t, low, index->count, index_entry_key(index->entry[low], key) < value);
    return low == 0 ? NULL : &index->entry[low - 1];
}

static size_t entry_bytes(uint32_t format)
{
    return format == INDEX_WITH_ORDINALS ? 40 : 24;
}

/* Ordinals never decrease, so the last entry tells whether any has them. */
static uint32_t format_of(const struct segment_index *index)
{
    const struct index_entry *last = index->count > 0 ? &index->entry[index->count - 1] : NULL;
    return last != NULL && (last->ordinal_end != 0 || last->created_max_ms != 0)
               ? INDEX_WITH_ORDINALS
               : OLDEST_INDEX;
}

enum status segment_index_write(const struct disk *disk, const char *path, uint64_t base,
                                uint64_t bytes, const struct segment_index *index)
{
    uint32_t format = format_of(index);
    size_t size = INDEX_HEADER_BYTES + index->count * entry_bytes(format);
    AUTO(free_pointer) uint8_t *file = calloc(1, size);
    if (file == NULL) {
        return STATUS_NO_MEMORY;
    }
    put_u32(file, INDEX_MAGIC);
    put_u32(file + 8, format);
    put_u32(file + 12, index->count);
    put_u64(file + 16, base);
    put_u64(file + 24, bytes);
    for (uint32_t i = 0; i < index->count; i++) {
        uint8_t *at = file + INDEX_HEADER_BYTES + i * entry_bytes(format);
        put_u64(at, index->entry[i].offset);
        put_u64(at + 8, index->entry[i].ms);
        put_u64(at + 16, index->entry[i].at);
        if (format == INDEX_WITH_ORDINALS) {
            put_u64(at + 24, index->entry[i].ordinal_end);
            put_u64(at + 32, index->entry[i].created_max_ms);
        }
    }
    put_u32(file + 4, crc32c(0, file + 8, size - 8));
    /* Without O_TRUNC, after which ext4 and XFS write the file out as soon as it is closed. */
    int fd = disk->open(disk->context, path, O_WRONLY | O_CREAT);
    if (fd < 0) {
        return disk_status(fd);
    }
    enum status status = disk_write_all(disk, fd, file, size, 0);
    if (status == STATUS_OK && disk->size(disk->context, fd) > (int64_t)size) {
        status = disk_status(disk->resize(disk->context, fd, size));
    }
    (void)disk->close(disk->context, fd); /* not synced: a bad index is rebuilt */
    return status;
}

static enum status index_decode(const uint8_t *file, size_t size, uint64_t base,
                                struct segment_index *out, uint64_t *out_bytes)
{
    uint32_t format = get_u32(file + 8), count = get_u32(file + 12);
    if (get_u32(file) != INDEX_MAGIC || format < OLDEST_INDEX || format > FORMAT_INDEX ||
        size != INDEX_HEADER_BYTES + count * entry_bytes(format) ||
        get_u32(file + 4) != crc32c(0, file + 8, size - 8) || get_u64(file + 16) != base) {
        return STATUS_CORRUPT;
    }
    struct index_entry *entry = calloc(count > 0 ? count : 1, sizeof(*entry));
    if (entry == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (uint32_t i = 0; i < count; i++) {
        const uint8_t *at = file + INDEX_HEADER_BYTES + i * entry_bytes(format);
        entry[i] = (struct index_entry){
            .offset = get_u64(at), .ms = get_u64(at + 8), .at = get_u64(at + 16)};
        if (format == INDEX_WITH_ORDINALS) {
            entry[i].ordinal_end = get_u64(at + 24);
            entry[i].created_max_ms = get_u64(at + 32);
        }
    }
    *out = (struct segment_index){.entry = entry, .count = count, .capacity = count};
    *out_bytes = get_u64(file + 24);
    return STATUS_OK;
}

static enum status index_load(const struct disk *disk, const char *path, uint64_t base,
                              struct segment_index *out, uint64_t *out_bytes)
{
    int fd = disk->open(disk->context, path, O_RDONLY);
    if (fd < 0) {
        return disk_status(fd);
    }
    int64_t size = disk->size(disk->context, fd);
    enum status status =
        size < INDEX_HEADER_BYTES || size > 64 * 1024 * 1024 ? STATUS_CORRUPT : STATUS_OK;
    AUTO(free_pointer) uint8_t *file = status == STATUS_OK ? malloc((size_t)size) : NULL;
    if (status == STATUS_OK && file == NULL) {
        status = STATUS_NO_MEMORY;
    }
    size_t got = 0;
    if (status == STATUS_OK) {
        status = disk_read_all(disk, fd, file, (size_t)size, 0, &got);
    }
    (void)disk->close(disk->context, fd);
    if (status != STATUS_OK) {
        return status;
    }
    return got == (size_t)size ? index_decode(file, got, base, out, out_bytes) : STATUS_CORRUPT;
}

enum status segment_index_read(const struct disk *disk, const char *path, uint64_t base,
                               uint64_t bytes, struct segment_index *out)
{
    uint64_t covered = 0;
    enum status status = index_load(disk, path, base, out, &covered);
    if (status == STATUS_OK && covered != bytes) {
        segment_index_release(out);
        return STATUS_CORRUPT;
    }
    return status;
}

enum status segment_index_read_part(const struct disk *disk, const char *path, uint64_t base,
                                    uint64_t bytes, struct segment_index *out)
{
    uint64_t covered = 0;
    enum status status = index_load(disk, path, base, out, &covered);
    if (status == STATUS_OK) {
        segment_index_cut(out, bytes);
    }
    return status;
}

enum status segment_scan_open(struct segment_scan *s, const struct disk *disk, const char *path,
                              uint64_t shard)
{
    int fd = disk->open(disk->context, path, O_RDONLY);
    if (fd < 0) {
        return disk_status(fd);
    }
    int64_t size = disk->size(disk->context, fd);
    if (size < 0) {
        (void)disk->close(disk->context, fd);
        return disk_status(size);
    }
    *s = (struct segment_scan){
        .disk = disk, .fd = fd, .shard = shard, .limit = (uint64_t)size, .payloads = true};
    return STATUS_OK;
}

void segment_scan_close(struct segment_scan *s)
{
    if (s->disk != NULL) {
        (void)s->disk->close(s->disk->context, s->fd);
    }
    buf_release(&s->chunk);
    *s = (struct segment_scan){0};
}

/* A scan without payloads jumps over large batches, and takes small ones many at a time. */
static size_t header_chunk_bytes(const struct segment_scan *s)
{
    bool small = s->chunk.size > 0 && s->at >= s->chunk_at &&
                 s->at - s->chunk_at < s->chunk.size + SCAN_HEADER_CHUNK_BYTES;
    return small ? 8 * SCAN_HEADER_CHUNK_BYTES : SCAN_HEADER_CHUNK_BYTES;
}

/* Makes `size` bytes at s->at lie in the chunk; *out_have is less only at the limit. */
static enum status scan_have(struct segment_scan *s, size_t size, size_t *out_have)
{
    uint64_t chunk_end = s->chunk_at + s->chunk.size;
    if (s->at < s->chunk_at || s->at + size > chunk_end) {
        size_t chunk = s->payloads ? SCAN_CHUNK_BYTES : header_chunk_bytes(s);
        size_t want = size > chunk ? size : chunk;
        uint64_t rest = s->limit - s->at;
        want = rest < want ? (size_t)rest : want;
        s->chunk.size = 0;
        enum status status = buf_reserve(&s->chunk, want > 0 ? want : 1);
        if (status != STATUS_OK) {
            return status;
        }
        size_t got = 0;
        status = disk_read_all(s->disk, s->fd, s->chunk.data, want, s->at, &got);
        if (status != STATUS_OK) {
            return status;
        }
        s->chunk.size = got;
        s->chunk_at = s->at;
        chunk_end = s->chunk_at + got;
    }
    uint64_t have = chunk_end - s->at;
    *out_have = have < size ? (size_t)have : size;
    return STATUS_OK;
}

enum status segment_scan_next(struct segment_scan *s, struct batch_header *out,
                              struct bytes *out_batch)
{
    if (s->at >= s->limit) {
        return STATUS_MORE;
    }
    size_t have = 0;
    enum status status = scan_have(s, BATCH_HEADER_BYTES, &have);
    if (status != STATUS_OK) {
        return status;
    }
    struct batch_header h;
    if (have < BATCH_HEADER_BYTES ||
        batch_header_decode(bytes_of(s->chunk.data + (s->at - s->chunk_at), have), &h) !=
            STATUS_OK ||
        h.shard != s->shard || batch_bytes(&h) > s->limit - s->at) {
        return STATUS_CORRUPT;
    }
    if (s->has_point && (h.base_offset != s->point.end || h.prev_crc != s->point.crc)) {
        return STATUS_CORRUPT;
    }
    size_t size = s->payloads ? batch_bytes(&h) : BATCH_HEADER_BYTES;
    status = scan_have(s, size, &have);
    if (status != STATUS_OK) {
        return status;
    }
    struct bytes batch = bytes_of(s->chunk.data + (s->at - s->chunk_at), size);
    if (have < size || (s->payloads && batch_decode(batch, &h) != STATUS_OK)) {
        return STATUS_CORRUPT;
    }
    s->at += batch_bytes(&h);
    s->has_point = true;
    s->point = (struct log_point){.end = batch_end(&h), .epoch = h.epoch, .crc = h.header_crc};
    *out = h;
    *out_batch = batch;
    return STATUS_OK;
}

/* Moves the scan behind the batch of the index's last entry. False: that batch is not there, so the
 * index is of what the segment held before it was cut. */
static bool pass_indexed(struct segment_scan *scan, const struct segment_index *index)
{
    if (index->count == 0) {
        return false;
    }
    const struct index_entry *last = &index->entry[index->count - 1];
    struct batch_header h;
    struct bytes batch;
    scan->at = last->at;
    return segment_scan_next(scan, &h, &batch) == STATUS_OK && h.base_offset == last->offset &&
           h.append_ms == last->ms && h.ordinal_end == last->ordinal_end &&
           h.created_max_ms == last->created_max_ms;
}

enum status segment_index_build(const struct disk *disk, const char *dir, uint64_t shard,
                                uint64_t base, uint64_t bytes, struct segment_index *out)
{
    char path[STORE_PATH_BYTES];
    struct segment_scan scan = {0};
    log_path_segment(path, dir, shard, base, "log");
    enum status status = segment_scan_open(&scan, disk, path, shard);
    if (status != STATUS_OK) {
        return status;
    }
    scan.payloads = false;
    scan.limit = scan.limit < bytes ? scan.limit : bytes;
    struct segment_index index = {0};
    log_path_segment(path, dir, shard, base, "index");
    if (segment_index_read_part(disk, path, base, bytes, &index) != STATUS_OK ||
        !pass_indexed(&scan, &index)) {
        segment_index_release(&index);
        scan.at = 0;
        scan.has_point = false;
    }
    for (;;) {
        uint64_t at = scan.at;
        struct batch_header h;
        struct bytes batch;
        status = segment_scan_next(&scan, &h, &batch);
        if (status == STATUS_OK) {
            status = segment_index_reserve(&index);
        }
        if (status != STATUS_OK) {
            break;
        }
        segment_index_note(&index, index_entry_of(&h, at));
    }
    bool whole = status == STATUS_MORE && scan.at == bytes;
    segment_scan_close(&scan);
    if (!whole) {
        segment_index_release(&index);
        return status == STATUS_MORE ? STATUS_CORRUPT : status;
    }
    *out = index;
    return STATUS_OK;
}

/* Damage has no length of its own: the next header that is one ends it. Anything else in a payload
 * that looks like the magic fails the header's checksum. */
bool segment_scan_resync(struct segment_scan *s, uint64_t at, uint64_t above, uint64_t *out_offset,
                         uint64_t *out_at)
{
    uint8_t magic[4];
    put_u32(magic, BATCH_MAGIC);
    struct buf chunk = {0};
    bool found = false;
    s->resync_error = buf_reserve(&chunk, SCAN_CHUNK_BYTES);
    while (!found && at + BATCH_HEADER_BYTES <= s->limit && s->resync_error == STATUS_OK) {
        uint64_t rest = s->limit - at;
        size_t want = rest < SCAN_CHUNK_BYTES ? (size_t)rest : SCAN_CHUNK_BYTES, got = 0;
        s->resync_error = disk_read_all(s->disk, s->fd, chunk.data, want, at, &got);
        if (s->resync_error != STATUS_OK || got < BATCH_HEADER_BYTES) {
            break;
        }
        size_t from = 0, last = got - BATCH_HEADER_BYTES;
        while (!found && from <= last) {
            const uint8_t *hit = memmem(chunk.data + from, got - from, magic, sizeof(magic));
            size_t hit_at = hit == NULL ? SIZE_MAX : (size_t)(hit - chunk.data);
            if (hit_at > last) {
                break;
            }
            struct batch_header h;
            found = batch_header_decode(bytes_of(hit, got - hit_at), &h) == STATUS_OK &&
                    h.shard == s->shard && h.base_offset > above;
            *out_offset = found ? h.base_offset : *out_offset;
            *out_at = found ? at + hit_at : *out_at;
            from = hit_at + 1;
        }
        at += last + 1;
    }
    buf_release(&chunk);
    return found;
}
