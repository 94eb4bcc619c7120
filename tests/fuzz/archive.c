/* Names and objects of the archive. The trailer's checksum is made to fit. */
#include <stdlib.h>

#include "apps/archivist/core/object.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "tests/fuzz/fuzz.h"

static void read_name(struct bytes in)
{
    char name[2 * ARCHIVE_NAME_BYTES] = {0};
    enum archive_kind kind;
    struct archive_object object;
    struct archive_name whole;
    memcpy(name, in.data, min_u64(in.size, sizeof(name) - 1));
    if (archive_name_parse(name, UINT64_C(1) << 32, &kind, &object)) {
        CHECK(strcmp(archive_name_of(UINT64_C(1) << 32, kind, &object).text, name) == 0);
    }
    (void)archive_name_unfinished(name, &whole);
    (void)archive_name_time(name);
    (void)archive_name_shard(name);
}

static void read_object(struct bytes in)
{
    static struct archive_head head;
    const struct archive_entry piece = {.object.end = 100000, .batch_bytes = 1000000};
    struct archive_stretch stretch;
    AUTO(buf_release) struct buf again = {0};
    AUTO(buf_release) struct buf fragments = {0};
    if (archive_head_decode(in, &head) == STATUS_OK) {
        CHECK(archive_head_encode(&head, &again) == STATUS_OK && again.size == in.size);
    }
    buf_release(&head.producers);
    status_ignore(archive_page_decode(in, &head.levels[0]), "it must only not crash");
    status_ignore(archive_directory_decode(in, &fragments), "it must only not crash");
    struct batch_header h;
    for (size_t place = 0; archive_batch_find(in, &place, &h); place += batch_bytes(&h)) {
        CHECK(place + batch_bytes(&h) <= in.size);
    }
    if (archive_index_find(in, &piece, &(struct archive_goal){.offset = 5000}, &stretch) ==
        STATUS_OK) {
        CHECK(stretch.place < piece.batch_bytes);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO(free_pointer) uint8_t *copy = malloc(size + 1);
    CHECK(copy != NULL);
    memcpy(copy, data, size);
    read_name(bytes_of(copy, size));
    if (size >= ARCHIVE_TRAILER_BYTES) {
        put_u32(copy + size - 4, crc32c(0, copy, size - 4));
        read_object(bytes_of(copy, size));
    }
    return 0;
}
