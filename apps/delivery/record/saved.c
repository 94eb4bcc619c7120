/*     bundle  groups u32, filtered u64, may_share_positions u8, then each group
 *     group   kind u8, has_function_failures u8, first_ms u64, records u32, the sizes of its id and its
 *             partition keys u32, those two, then each record
 *     record  index u64, arrival_ms u64, sub_sequence u32, size u32, behind u8, data, delimiter */
#include "apps/delivery/record/saved.h"

#include <string.h>

#include "apps/delivery/record/failure.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/minmax.h"

enum { SAVED_BUNDLE_BYTES = 13, SAVED_GROUP_BYTES = 22, SAVED_RECORD_BYTES = 25 };
enum { SAVED_DATA, SAVED_ERRORS, SAVED_SOURCE, SAVED_PASSING, SAVED_KINDS };

static const char *const saved_types[SAVED_KINDS] = {NULL, FAILED_PROCESSING, GROUP_SOURCE,
                                                     GROUP_PASSING};

static uint8_t saved_kind(const struct group *group)
{
    for (int kind = SAVED_ERRORS; group->error_type != NULL; kind++) {
        CHECK(kind < SAVED_KINDS);
        if (strcmp(group->error_type, saved_types[kind]) == 0) {
            return (uint8_t)kind;
        }
    }
    return SAVED_DATA;
}

static bool save_group(struct group group, bundle_write_fn *write, void *context)
{
    uint8_t head[SAVED_GROUP_BYTES] = {saved_kind(&group), group.has_function_failures};
    if (head[0] == SAVED_PASSING) {
        group.records = group.partition_keys.size = 0;
    }
    put_u64(head + 2, group.first_ms);
    put_u32(head + 10, (uint32_t)group.records);
    put_u32(head + 14, (uint32_t)group.id.size);
    put_u32(head + 18, (uint32_t)group.partition_keys.size);
    bool good = write(context, bytes_of(head, sizeof(head))) && write(context, group.id) &&
                write(context, buf_bytes(&group.partition_keys));
    struct group_reader in = group_reader_at(&group, 0);
    struct bytes data;
    const struct item *item;
    while (good && (item = group_next(&in, &data)) != NULL) {
        uint8_t record[SAVED_RECORD_BYTES];
        put_u64(record, item->index);
        put_u64(record + 8, item->arrival_ms);
        put_u32(record + 16, item->sub_sequence);
        put_u32(record + 20, item->size);
        record[24] = item->behind;
        good = write(context, bytes_of(record, sizeof(record))) &&
               write(context, bytes_of(data.data, data.size + item->behind));
    }
    return good;
}

bool bundle_save(const struct bundle *bundle, bundle_write_fn *write, void *context)
{
    uint8_t head[SAVED_BUNDLE_BYTES];
    put_u32(head, (uint32_t)bundle->count);
    put_u64(head + 4, bundle->filtered);
    head[12] = bundle->may_share_positions;
    bool good = write(context, bytes_of(head, sizeof(head)));
    for (size_t i = 0; i < bundle->count && good; i++) {
        good = save_group(bundle->groups[i], write, context);
    }
    return good;
}

struct saved_input {
    bundle_read_fn *read;
    void *context;
};

/* Replaces `out`. It grows in steps, so that a wrong size takes no memory. */
static enum status load_bytes(struct saved_input in, size_t size, struct buf *out)
{
    for (out->size = 0; out->size < size;) {
        size_t step = min_u64(size - out->size, UINT16_MAX);
        if (buf_reserve(out, step) != STATUS_OK) {
            return STATUS_NO_MEMORY;
        }
        if (!in.read(in.context, out->data + out->size, step)) {
            return STATUS_CORRUPT;
        }
        out->size += step;
    }
    return STATUS_OK;
}

static enum status load_record(struct saved_input in, struct buf *room, struct bundle *bundle,
                               struct group *group)
{
    uint8_t head[SAVED_RECORD_BYTES];
    if (!in.read(in.context, head, sizeof(head)) || head[24] > INT8_MAX) {
        return STATUS_CORRUPT;
    }
    const struct item item = {.index = get_u64(head),
                              .arrival_ms = get_u64(head + 8),
                              .sub_sequence = get_u32(head + 16)};
    size_t size = get_u32(head + 20);
    enum status status = load_bytes(in, size + head[24], room);
    if (status == STATUS_OK) {
        struct bytes behind =
            head[24] > 0 ? bytes_of(room->data + size, head[24]) : (struct bytes){0};
        status = bundle_add(bundle, group, bytes_of(room->data, size), behind, &item);
    }
    return status == STATUS_TOO_LARGE ? STATUS_CORRUPT : status;
}

static enum status load_group(struct saved_input in, struct buf *room, struct bundle *bundle)
{
    uint8_t head[SAVED_GROUP_BYTES];
    if (!in.read(in.context, head, sizeof(head)) || head[0] >= SAVED_KINDS ||
        (get_u32(head + 10) == 0) != (head[0] == SAVED_PASSING)) {
        return STATUS_CORRUPT;
    }
    enum status status = load_bytes(in, get_u32(head + 14), room);
    if (status != STATUS_OK) {
        return status;
    }
    struct bytes values[SPEC_KEYS_MAX] = {0};
    size_t count = 0;
    struct reader id = reader_of(buf_bytes(room));
    while (head[0] == SAVED_DATA && id.rest.size > 0 && count < SPEC_KEYS_MAX) {
        values[count++] = reader_take(&id, reader_u32(&id));
    }
    struct group *group =
        bundle_group(bundle, saved_types[head[0]], values, count, get_u64(head + 2));
    if (group == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (group->records > 0 || !bytes_equal(group->id, buf_bytes(room))) {
        return STATUS_CORRUPT;
    }
    group->has_function_failures = head[1] != 0;
    status = load_bytes(in, get_u32(head + 18), &group->partition_keys);
    bundle->bytes += group->partition_keys.capacity;
    for (uint32_t left = get_u32(head + 10); left > 0 && status == STATUS_OK; left--) {
        status = load_record(in, room, bundle, group);
    }
    return status;
}

enum status bundle_load(bundle_read_fn *read, void *context, struct bundle *out)
{
    AUTO(buf_release) struct buf room = {0};
    uint8_t head[SAVED_BUNDLE_BYTES];
    if (!read(context, head, sizeof(head))) {
        return STATUS_CORRUPT;
    }
    enum status status = STATUS_OK;
    for (uint32_t left = get_u32(head); left > 0 && status == STATUS_OK; left--) {
        status = load_group((struct saved_input){read, context}, &room, out);
    }
    out->filtered = get_u64(head + 4);
    out->may_share_positions = head[12] != 0;
    return status;
}
