#include "lib/archive/wire.h"

#include <string.h>

/* The plain fields of each struct, which its message has under the same names. */
#define OBJECT_FIELDS(X) X(line) X(lease) X(attempt) X(begin) X(end) X(bytes)
#define TIP_FIELDS(X) \
    X(end)            \
    X(epoch)          \
    X(crc) X(generation) X(last_ms) X(bytes) X(pieces) X(is_sealed) X(ordinal_end) X(created_max_ms)
#define START_FIELDS(X) X(offset) X(bytes) X(pieces) X(until_ms) X(ordinal)
#define RANGE_FIELDS(X) X(kind) X(begin) X(end)
#define MARK_FIELDS(X)  X(time_ms) X(lease)
#define ROW_FIELDS(X) \
    X(shard)          \
    X(changed)        \
    X(state)          \
    X(lease)          \
    X(since_ms) X(chain_ms) X(first_line) X(resumed_end) X(frozen_end) X(empty_ms) X(scrub_offset)
#define CHANGE_FIELDS(X) \
    X(kind)              \
    X(shard)             \
    X(line)              \
    X(lease) X(time_ms) X(scrub_offset) X(is_empty) X(is_floor) X(generation) X(has_siblings)

#define COPY(field) out->field = in->field;

/* ---- to messages ---- */

static void *new_message(const ProtobufCMessageDescriptor *type, struct arena *arena)
{
    void *message = arena_take(arena, type->sizeof_message);
    if (message != NULL) {
        protobuf_c_message_init(type, message);
    }
    return message;
}

static Weir__ArchiveObject *object_message(const struct archive_object *in, struct arena *arena)
{
    Weir__ArchiveObject *out =
        in->line == 0 ? NULL : new_message(&weir__archive_object__descriptor, arena);
    uint8_t *hash = out == NULL ? NULL : arena_take_bytes(arena, sizeof(in->hash));
    if (hash != NULL) {
        OBJECT_FIELDS(COPY)
        out->hash = (ProtobufCBinaryData){.data = memcpy(hash, in->hash, sizeof(in->hash)),
                                          .len = sizeof(in->hash)};
    }
    return out;
}

Weir__ArchiveTip *archive_tip_message(const struct archive_tip *tip, struct arena *arena)
{
    const struct archive_tip *in = tip;
    Weir__ArchiveTip *out = new_message(&weir__archive_tip__descriptor, arena);
    if (out != NULL) {
        TIP_FIELDS(COPY)
    }
    return out;
}

static Weir__ArchiveStart *start_message(const struct archive_start *in, struct arena *arena)
{
    Weir__ArchiveStart *out = new_message(&weir__archive_start__descriptor, arena);
    if (out != NULL) {
        START_FIELDS(COPY)
    }
    return out;
}

Weir__ArchiveRange *archive_range_message(const struct archive_range *range, struct arena *arena)
{
    const struct archive_range *in = range;
    Weir__ArchiveRange *out = new_message(&weir__archive_range__descriptor, arena);
    if (out != NULL) {
        RANGE_FIELDS(COPY)
    }
    return out;
}

static Weir__ArchiveMark *mark_message(const struct archive_mark *in, struct arena *arena)
{
    Weir__ArchiveMark *out = new_message(&weir__archive_mark__descriptor, arena);
    if (out != NULL) {
        MARK_FIELDS(COPY)
        out->first = start_message(&in->first, arena);
        out->head = object_message(&in->head, arena);
    }
    return out;
}

Weir__ArchiveRow *archive_row_message(const struct archive_row *row, struct arena *arena)
{
    const struct archive_row *in = row;
    Weir__ArchiveRow *out = new_message(&weir__archive_row__descriptor, arena);
    uint32_t *parents = arena_take(arena, sizeof(in->parents));
    Weir__ArchiveRange **ranges =
        arena_take(arena, (in->range_count + 1) * sizeof(Weir__ArchiveRange *));
    if (out == NULL || parents == NULL || ranges == NULL) {
        return NULL;
    }
    ROW_FIELDS(COPY)
    out->parents = memcpy(parents, in->parents, sizeof(in->parents));
    out->n_parents = in->parent_count;
    out->first = start_message(&in->first, arena);
    out->tip = archive_tip_message(&in->tip, arena);
    out->head = object_message(&in->head, arena);
    out->mark = mark_message(&in->mark, arena);
    out->ranges = ranges;
    for (; out->n_ranges < in->range_count; out->n_ranges++) {
        ranges[out->n_ranges] = archive_range_message(&in->ranges[out->n_ranges], arena);
    }
    return arena->failed ? NULL : out;
}

Weir__ArchiveChange *archive_change_message(const struct archive_change *change,
                                            struct arena *arena)
{
    const struct archive_change *in = change;
    Weir__ArchiveChange *out = new_message(&weir__archive_change__descriptor, arena);
    if (out == NULL) {
        return NULL;
    }
    CHANGE_FIELDS(COPY)
    out->previous = object_message(&in->previous, arena);
    out->head = object_message(&in->head, arena);
    out->tip = archive_tip_message(&in->tip, arena);
    out->first = start_message(&in->first, arena);
    out->range = archive_range_message(&in->range, arena);
    return arena->failed ? NULL : out;
}

/* ---- from messages: what is absent stays zero ---- */

static bool read_object(const Weir__ArchiveObject *in, struct archive_object *out)
{
    if (in == NULL || in->hash.len != sizeof(out->hash)) {
        return in == NULL;
    }
    OBJECT_FIELDS(COPY)
    memcpy(out->hash, in->hash.data, sizeof(out->hash));
    return true;
}

struct archive_tip archive_tip_read(const Weir__ArchiveTip *in)
{
    struct archive_tip tip = {0}, *out = &tip;
    if (in != NULL) {
        TIP_FIELDS(COPY)
    }
    return tip;
}

static void read_start(const Weir__ArchiveStart *in, struct archive_start *out)
{
    if (in != NULL) {
        START_FIELDS(COPY)
    }
}

static bool read_range(const Weir__ArchiveRange *in, struct archive_range *out)
{
    if (in != NULL) {
        RANGE_FIELDS(COPY)
    }
    return in == NULL || (in->kind <= ARCHIVE_KEYLESS && in->begin <= in->end);
}

static bool read_mark(const Weir__ArchiveMark *in, struct archive_mark *out)
{
    if (in == NULL) {
        return true;
    }
    MARK_FIELDS(COPY)
    read_start(in->first, &out->first);
    return read_object(in->head, &out->head);
}

bool archive_row_read(const Weir__ArchiveRow *in, struct archive_row *out)
{
    *out = (struct archive_row){0};
    if (in->state < ARCHIVE_ACTIVE || in->state > ARCHIVE_DROPPED ||
        in->n_parents > ARCHIVE_PARENTS_MAX || in->n_ranges > ARCHIVE_RANGES_MAX) {
        return false;
    }
    ROW_FIELDS(COPY)
    for (; out->parent_count < in->n_parents; out->parent_count++) {
        out->parents[out->parent_count] = in->parents[out->parent_count];
    }
    read_start(in->first, &out->first);
    out->tip = archive_tip_read(in->tip);
    bool is_good = read_object(in->head, &out->head) && read_mark(in->mark, &out->mark);
    for (; is_good && out->range_count < in->n_ranges; out->range_count++) {
        is_good = read_range(in->ranges[out->range_count], &out->ranges[out->range_count]);
    }
    return is_good && out->first.offset <= out->tip.end;
}

bool archive_change_read(const Weir__ArchiveChange *in, struct archive_change *out)
{
    *out = (struct archive_change){0};
    if (in->kind < ARCHIVE_TAKE || in->kind > ARCHIVE_TRIM) {
        return false;
    }
    CHANGE_FIELDS(COPY)
    read_start(in->first, &out->first);
    out->tip = archive_tip_read(in->tip);
    return read_object(in->previous, &out->previous) && read_object(in->head, &out->head) &&
           read_range(in->range, &out->range) && out->shard <= INT64_MAX &&
           out->tip.end <= INT64_MAX;
}

struct claim_standing claim_standing_read(const Weir__Site *site)
{
    if (site == NULL) {
        return (struct claim_standing){0};
    }
    const struct claim own = {site->number, site->line, site->stage == WEIR__SITE__STAGE__FINAL};
    const struct claim known = {site->known_number, site->known_line, true};
    return (struct claim_standing){.line = site->line,
                                   .rank =
                                       site->stage == WEIR__SITE__STAGE__UNCLAIMED ? known : own,
                                   .highest_number = site->highest_number};
}
