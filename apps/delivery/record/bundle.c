#include "apps/delivery/record/bundle.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/array.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/minmax.h"

enum { FIRST_CAPACITY = 4, SPARE_MAX = 1024 * 1024, LARGE_BYTES = 8 * 1024 * 1024 };

static uint64_t hash_of(const char *error_type, const struct bytes *values, size_t count)
{
    uint64_t hash = error_type == NULL ? hash_begin() : hash_name(bytes_of_string(error_type));
    for (size_t i = 0; i < count; i++) {
        hash = hash_bytes(hash, values[i]);
    }
    return hash_end(hash);
}

static bool is_same(const struct group *group, const char *error_type, const struct bytes *values,
                    size_t count)
{
    bool same = (group->error_type == NULL) == (error_type == NULL) &&
                (error_type == NULL || strcmp(group->error_type, error_type) == 0);
    for (size_t i = 0; same && i < count; i++) {
        same = bytes_equal(group->values[i], values[i]);
    }
    return same;
}

static bool grow(struct bundle *b)
{
    size_t capacity = b->capacity == 0 ? FIRST_CAPACITY : 2 * b->capacity;
    struct group *groups = realloc(b->groups, capacity * sizeof(*groups));
    b->groups = groups != NULL ? groups : b->groups;
    if (groups == NULL || !hash_index_reserve(&b->index, capacity)) {
        return false;
    }
    b->bytes += (capacity - b->capacity) * (sizeof(*groups) + 2 * sizeof(*b->index.slots));
    b->capacity = capacity;
    return true;
}

/* `id` is all values behind their lengths; the group's values point into it. */
static bool fill_id(struct group *group, const struct bytes *values, size_t count)
{
    size_t size = group->error_type != NULL ? strlen(group->error_type) : 0;
    for (size_t i = 0; i < count; i++) {
        size += 4 + values[i].size;
    }
    uint8_t *id = malloc(size + 1), *at = id;
    if (id == NULL) {
        return false;
    }
    if (group->error_type != NULL) {
        memcpy(at, group->error_type, strlen(group->error_type));
    }
    for (size_t i = 0; i < count; i++) {
        put_u32(at, (uint32_t)values[i].size);
        if (values[i].size > 0) {
            memcpy(at + 4, values[i].data, values[i].size);
        }
        group->values[i] = bytes_of(at + 4, values[i].size);
        at += 4 + values[i].size;
    }
    group->id = bytes_of(id, size);
    return true;
}

struct group *bundle_group(struct bundle *b, const char *error_type, const struct bytes *values,
                           size_t value_count, uint64_t arrival_ms)
{
    CHECK(error_type == NULL || value_count == 0);
    uint64_t hash = hash_of(error_type, values, value_count);
    if (b->count == b->capacity && !grow(b)) {
        return NULL;
    }
    for (struct hash_search s = {.hash = hash}; hash_index_next(&b->index, &s);) {
        struct group *group = &b->groups[s.at];
        if (is_same(group, error_type, values, value_count)) {
            return group;
        }
    }
    struct group *group = &b->groups[b->count];
    *group = (struct group){.error_type = error_type, .first_ms = arrival_ms};
    if (!fill_id(group, values, value_count)) {
        return NULL;
    }
    hash_index_append(&b->index, hash);
    b->count++;
    return group;
}

/* With its room to grow. Most of that is pages that nobody has touched, when it is much. */
static uint64_t memory_of(const struct group *group)
{
    size_t spare = group->data.capacity - group->data.size;
    return max_u64(group->data.size + min_u64(spare, SPARE_MAX), group->touched) +
           group->capacity * sizeof(*group->items);
}

/* A large page costs much less for its size. The whole allocation is advised: a mapping that is
 * split in two cannot grow without a copy. */
static void prefer_large_pages(struct buf *data)
{
    size_t before = (uintptr_t)data->data % (size_t)sysconf(_SC_PAGESIZE);
    (void)madvise(data->data - before, before + malloc_usable_size(data->data), MADV_HUGEPAGE);
}

static void note_position(struct bundle *b, const struct group *group, const struct item *item)
{
    const char *type = group->error_type;
    if (type != NULL && (strcmp(type, GROUP_SOURCE) == 0 || strcmp(type, GROUP_PASSING) == 0)) {
        return;
    }
    bool rises = item->index != b->last.index ? item->index > b->last.index
                                              : item->sub_sequence > b->last.sub_sequence;
    b->may_share_positions |= b->has_last && !rises;
    b->last = *item;
    b->has_last = true;
}

enum status bundle_add(struct bundle *b, struct group *group, struct bytes data,
                       struct bytes behind, const struct item *item)
{
    if (data.size >= 1U << 26) {
        return STATUS_TOO_LARGE;
    }
    CHECK(behind.size < 1U << 7);
    if (b->inherited.capacity > 0) {
        CHECK(group->data.capacity == 0);
        group->data = b->inherited;
        group->touched = group->data.size;
        group->data.size = 0;
        b->inherited = (struct buf){0};
    }
    uint64_t before = memory_of(group);
    size_t capacity = group->data.capacity;
    enum status status = buf_reserve(&group->data, data.size + behind.size);
    if (group->data.capacity > capacity && group->data.capacity >= LARGE_BYTES) {
        prefer_large_pages(&group->data);
    }
    if (status == STATUS_OK && !ARRAY_ROOM(group->items, group->records, group->capacity)) {
        status = STATUS_NO_MEMORY;
    }
    b->added = (struct bundle_addition){data, (size_t)(group - b->groups), group->data.size};
    if (status == STATUS_OK && data.size + behind.size > 0) {
        status = buf_append(&group->data, data.data, data.size);
        status = status == STATUS_OK ? buf_append(&group->data, behind.data, behind.size) : status;
    }
    if (status == STATUS_OK) {
        struct item *to = &group->items[group->records++];
        b->data_bytes += data.size;
        *to = *item;
        to->size = (uint32_t)data.size & ((1U << 26) - 1);
        to->behind = (uint32_t)behind.size & 0x7f;
        note_position(b, group, item);
    }
    b->bytes += memory_of(group) - before;
    return status;
}

enum status bundle_add_partition_key(struct bundle *b, struct group *group, struct bytes key)
{
    uint8_t size[4];
    size_t before = group->partition_keys.capacity;
    put_u32(size, (uint32_t)key.size);
    enum status status = buf_append(&group->partition_keys, size, sizeof(size));
    if (status == STATUS_OK && key.size > 0) {
        status = buf_append(&group->partition_keys, key.data, key.size);
    }
    b->bytes += group->partition_keys.capacity - before;
    return status;
}

struct bundle bundle_heir(struct bundle *b)
{
    struct bundle heir = {0};
    if (b->count == 1 && b->groups[0].data.size >= LARGE_BYTES) {
        heir.inherited = b->groups[0].data;
        heir.bytes = heir.inherited.size = max_u64(heir.inherited.size, b->groups[0].touched);
        b->groups[0].data = (struct buf){0};
    }
    return heir;
}

void bundle_release(struct bundle *b)
{
    buf_release(&b->inherited);
    buf_release(&b->schemas);
    serde_writers_release(&b->writers);
    buf_release(&b->origins);
    buf_release(&b->sources);
    for (size_t i = 0; i < b->count; i++) {
        free((void *)(uintptr_t)b->groups[i].id.data);
        free(b->groups[i].items);
        buf_release(&b->groups[i].data);
        buf_release(&b->groups[i].partition_keys);
    }
    free(b->groups);
    hash_index_release(&b->index);
    *b = (struct bundle){0};
}

void bundle_complete(struct bundle *b, const struct spec *spec)
{
    for (size_t i = 0; i < b->count; i++) {
        b->groups[i].schemas = buf_bytes(&b->schemas);
        b->groups[i].origins = buf_bytes(&b->origins);
        b->groups[i].writers = b->writers.count > 0 ? &b->writers : NULL;
        b->groups[i].metadata = spec->metadata;
    }
}

void group_set_digest(struct group *group, bool with_data)
{
    struct sha256 hash = sha256_begin();
    sha256_add(&hash, group->id);
    for (size_t i = 0; i < group->records; i++) {
        uint8_t position[12];
        put_u64(position, group->items[i].index);
        put_u32(position + 8, group->items[i].sub_sequence);
        sha256_add(&hash, bytes_of(position, sizeof(position)));
    }
    if (with_data) {
        sha256_add(&hash, buf_bytes(&group->data));
    }
    sha256_end(&hash, group->digest);
    group->has_digest = true;
}

struct group_reader group_reader_at(const struct group *group, size_t first)
{
    struct group_reader reader = {.group = group};
    while (reader.at < first && reader.at < group->records) {
        const struct item *item = &group->items[reader.at++];
        reader.offset += item->size + item->behind;
    }
    return reader;
}

const struct item *group_next(struct group_reader *reader, struct bytes *out_data)
{
    const struct group *group = reader->group;
    if (reader->at == group->records) {
        return NULL;
    }
    const struct item *item = &group->items[reader->at++];
    *out_data = bytes_of(group->data.data + reader->offset, item->size);
    reader->offset += item->size + item->behind;
    return item;
}
