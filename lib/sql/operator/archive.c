#include "lib/sql/operator/archive.h"

#include "base/crc32c.h"
#include "base/formats.h"

enum { FRAME_BYTES = 64 * 1024 }; /* the value that reaches this size ends a frame */

void archive_fail(struct archive *archive, enum status status)
{
    archive->status = archive_is_good(archive) ? status : archive->status;
}

static bool transfer(struct archive *archive, uint8_t *data, size_t size)
{
    if (archive_is_good(archive) &&
        !(archive_restores(archive) ? archive->read(archive->context, data, size)
                                    : archive->write(archive->context, bytes_of(data, size)))) {
        archive_fail(archive, STATUS_IO);
    }
    return archive_is_good(archive);
}

/* Two numbers and their checksum. */
static bool transfer_head(struct archive *archive, uint32_t *first, uint32_t *second)
{
    uint8_t head[12];
    put_u32(head, *first);
    put_u32(head + 4, *second);
    put_u32(head + 8, crc32c(0, head, 8));
    if (transfer(archive, head, sizeof(head)) && get_u32(head + 8) != crc32c(0, head, 8)) {
        archive_fail(archive, STATUS_CORRUPT);
    }
    *first = get_u32(head);
    *second = get_u32(head + 4);
    return archive_is_good(archive);
}

void archive_begin(struct archive *archive)
{
    const uint32_t expected = get_u32((const uint8_t *)"WSQL");
    uint32_t magic = expected;
    archive->version = archive->version ? archive->version : USUAL_SQL_STATE;
    if (!transfer_head(archive, &magic, &archive->version) || magic != expected) {
        archive_fail(archive, STATUS_CORRUPT);
    } else if (archive->version > FORMAT_SQL_STATE || archive->version < OLDEST_SQL_STATE) {
        archive_fail(archive, STATUS_UNSUPPORTED);
    }
}

static void write_frame(struct archive *archive)
{
    struct buf *frame = &archive->frame.buf;
    uint32_t size = (uint32_t)frame->size;
    if (archive->frame.failed) {
        archive_fail(archive, STATUS_NO_MEMORY);
    }
    archive->checksum = crc32c(archive->checksum, frame->data, size);
    if (transfer_head(archive, &size, &archive->checksum)) {
        (void)transfer(archive, frame->data, size);
    }
    frame->size = 0;
}

static void read_frame(struct archive *archive)
{
    struct buf *frame = &archive->frame.buf;
    uint32_t size = 0, checksum = 0;
    if (transfer_head(archive, &size, &checksum)) {
        archive_fail(archive, buf_reserve(frame, size));
    }
    if (transfer(archive, frame->data, size)) {
        archive->checksum = crc32c(archive->checksum, frame->data, size);
        archive->rest = reader_of(bytes_of(frame->data, size));
        archive->rest.failed = archive->checksum != checksum;
    }
}

/* Where the next value goes. */
static struct encoder *sink(struct archive *archive)
{
    if (archive->frame.buf.size >= FRAME_BYTES) {
        write_frame(archive);
    }
    return &archive->frame;
}

/* Where the next value comes from. */
static struct reader *source(struct archive *archive)
{
    if (archive->rest.rest.size == 0 && !archive->rest.failed) {
        read_frame(archive);
    }
    if (archive->rest.failed || !archive_is_good(archive)) {
        archive_fail(archive, STATUS_CORRUPT);
        archive->rest = (struct reader){.failed = true};
    }
    return &archive->rest;
}

enum status archive_end(struct archive *archive)
{
    if (!archive_restores(archive)) {
        write_frame(archive);
    } else if (archive->rest.failed || archive->rest.rest.size > 0) {
        archive_fail(archive, STATUS_CORRUPT);
    }
    buf_release(&archive->frame.buf);
    return archive->status;
}

/* ---- values ---- */

void archive_integer(struct archive *archive, int64_t *number)
{
    if (archive_restores(archive)) {
        *number = integer_decode(source(archive));
    } else {
        integer_encode(sink(archive), *number);
    }
}

uint64_t archive_count(struct archive *archive, uint64_t count, uint64_t most)
{
    int64_t number = (int64_t)count;
    archive_integer(archive, &number);
    if ((uint64_t)number > most) {
        archive_fail(archive, STATUS_CORRUPT);
        return 0;
    }
    return (uint64_t)number;
}

void archive_flag(struct archive *archive, bool *flag)
{
    *flag = archive_count(archive, *flag, 1);
}

void archive_doubles(struct archive *archive, double *numbers, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (archive_restores(archive)) {
            numbers[i] = double_decode(source(archive));
        } else {
            double_encode(sink(archive), numbers[i]);
        }
    }
}

void archive_bytes(struct archive *archive, struct bytes *bytes)
{
    if (archive_restores(archive)) {
        *bytes = bytes_decode(source(archive));
    } else {
        bytes_encode(sink(archive), *bytes);
    }
}

void archive_pair(struct archive *archive, struct bytes *key, struct bytes *value)
{
    archive_bytes(archive, key);
    if (archive_restores(archive)) {
        *value = bytes_decode(&archive->rest);
    } else {
        bytes_encode(&archive->frame, *value);
    }
}

void archive_cell(struct archive *archive, struct type type, union cell *cell, uint8_t *is_null)
{
    if (archive_restores(archive)) {
        *is_null = cell_decode(source(archive), type, cell);
    } else {
        cell_encode(sink(archive), type, *cell, *is_null);
    }
}
