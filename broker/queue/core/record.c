#include "broker/queue/core/record.h"

#include "base/formats.h"
#include "base/sha256.h"

enum { SEND_HAS_DEDUP = 1, SEND_IS_TRANSFER = 2 };

/* Groups with equal hashes block each other, so a sender must not be able to choose one. */
uint64_t queue_group_hash(struct bytes group)
{
    if (group.size == 0) {
        return 0;
    }
    uint8_t digest[SHA256_BYTES];
    sha256_of(group, digest);
    uint64_t hash = get_u64(digest);
    return hash != 0 ? hash : 1;
}

bool header_matches(struct reader *from, uint64_t part, enum kind *kind)
{
    uint64_t version = take(from, U8);
    *kind = (enum kind)take(from, U8);
    return take(from, U64) == part && version >= OLDEST_LEDGER && version <= FORMAT_LEDGER &&
           !from->failed;
}

void ref_encode(struct fields *to, const struct ref *ref)
{
    CHECK(to->size <= FIELDS_BYTES_MAX - REF_BYTES);
    uint8_t *at = to->data + to->size;
    put_u64(at, ref->id);
    put_u64(at + 8, ref->group);
    put_u64(at + 16, ref->location); /* the next field overwrites its last two bytes */
    put_u64(at + 22, ref->sent_ms);
    put_u64(at + 28, ref->due_ms);
    put_u32(at + 34, ref->size);
    put_u16(at + 38, ref->receives);
    to->size += REF_BYTES;
}

void ref_at(const uint8_t at[REF_BYTES], struct ref *out)
{
    const uint64_t u48 = ((uint64_t)1 << 48) - 1;
    *out = (struct ref){.id = get_u64(at),
                        .group = get_u64(at + 8),
                        .location = get_u64(at + 16) & u48,
                        .sent_ms = get_u64(at + 22) & u48,
                        .due_ms = get_u64(at + 28) & u48,
                        .size = get_u32(at + 34),
                        .receives = get_u16(at + 38)};
}

void ref_decode(struct reader *from, struct ref *out)
{
    static const uint8_t zeros[REF_BYTES];
    struct bytes bytes = take_bytes(from, REF_BYTES);
    ref_at(bytes.size == REF_BYTES ? bytes.data : zeros, out);
}

void source_encode(struct fields *to, const struct source *source)
{
    add(to, source->place, U8);
    if (source->place == PLACE_RUN) {
        add(to, source->run, U48);
    }
    ref_encode(to, &source->ref);
}

void source_decode(struct reader *from, struct source *out)
{
    out->place = (enum place)take(from, U8);
    out->run = out->place == PLACE_RUN ? take(from, U48) : 0;
    ref_decode(from, &out->ref);
    from->failed |= out->place > PLACE_PAGE;
}

void send_head_encode(struct fields *to, const struct send_head *head)
{
    add(to, (head->dedup ? SEND_HAS_DEDUP : 0U) | (head->from ? SEND_IS_TRANSFER : 0U), U8);
    add(to, head->ref.group, U64);
    add(to, head->ref.sent_ms, U48);
    add(to, head->ref.due_ms, U48);
    if (head->dedup != NULL) {
        add_bytes(to, head->dedup, DEDUP_HASH_BYTES);
    }
    if (head->from != NULL) {
        add_bytes(to, head->from, SOURCE_NAME_BYTES);
        add(to, head->number, U64);
        add(to, head->arrived_ms, U48);
        add(to, head->ref.receives, U16);
    }
}

void send_head_decode(struct reader *from, struct send_head *out)
{
    *out = (struct send_head){0};
    uint64_t flags = take(from, U8);
    from->failed |= flags > (SEND_HAS_DEDUP | SEND_IS_TRANSFER);
    out->ref.group = take(from, U64);
    out->ref.sent_ms = take(from, U48);
    out->ref.due_ms = take(from, U48);
    if ((flags & SEND_HAS_DEDUP) != 0) {
        out->dedup = take_bytes(from, DEDUP_HASH_BYTES).data;
    }
    if ((flags & SEND_IS_TRANSFER) != 0) {
        out->from = take_bytes(from, SOURCE_NAME_BYTES).data;
        out->number = take(from, U64);
        out->arrived_ms = take(from, U48);
        out->ref.receives = (uint16_t)take(from, U16);
    }
}

void aim_encode(struct fields *to, const struct aim *aim)
{
    add(to, aim->queue, U64);
    add(to, aim->part, U64);
    add(to, aim->ledger, U64);
    add(to, aim->row_version, U64);
    add(to, aim->layout, U32);
    add(to, aim->redrive, U8);
    add(to, aim->since_ms, U48);
}

void aim_decode(struct reader *from, struct aim *out)
{
    out->queue = take(from, U64);
    out->part = take(from, U64);
    out->ledger = take(from, U64);
    out->row_version = take(from, U64);
    out->layout = (uint32_t)take(from, U32);
    out->redrive = take(from, U8) != 0;
    out->since_ms = take(from, U48);
}

void redrive_encode(struct fields *to, const struct redrive *redrive)
{
    add(to, redrive->task, U64);
    add(to, redrive->destination, U64);
    add(to, redrive->before, U48);
    add(to, redrive->moved, U48);
    add(to, redrive->total, U48);
    add(to, redrive->interval_us, U32);
    add(to, redrive->state, U8);
}

void redrive_decode(struct reader *from, struct redrive *out)
{
    out->task = take(from, U64);
    out->destination = take(from, U64);
    out->before = take(from, U48);
    out->moved = take(from, U48);
    out->total = take(from, U48);
    out->interval_us = (uint32_t)take(from, U32);
    out->state = (enum ledger_redrive_state)take(from, U8);
    from->failed |= out->task == 0 || out->state > LEDGER_REDRIVE_NO_SOURCE;
}

bool content_encode(struct buf *to, const Weir__QueueSend__Entry *entry)
{
    struct fields sizes = {0}, origin = {0};
    struct bytes name = {0};
    if (entry->origin != NULL) {
        add(&origin, entry->origin->part, U64);
        add(&origin, entry->origin->id, U64);
        add(&origin, entry->origin->source_queue, U64);
        add(&origin, entry->origin->sent_ms, U48);
        add(&origin, entry->origin->first_receive_ms, U48);
        add(&origin, entry->origin->receive_count, U32);
        name = bytes_of_string(entry->origin->source_name);
    }
    const struct bytes group = bytes_of_string(entry->group);
    const struct bytes dedup = bytes_of_string(entry->deduplication_id);
    add(&sizes, group.size, U8);
    add(&sizes, dedup.size, U8);
    add(&sizes, origin.size + name.size, U16);
    add(&sizes, entry->metadata.len, U32);
    return append_bytes(to, fields_bytes(&sizes)) && append_bytes(to, group) &&
           append_bytes(to, dedup) && append_bytes(to, fields_bytes(&origin)) &&
           append_bytes(to, name) &&
           append_bytes(to, bytes_of(entry->metadata.data, entry->metadata.len)) &&
           append_bytes(to, bytes_of(entry->body.data, entry->body.len));
}

void content_decode(struct reader *from, struct content *out)
{
    out->encoded = from->rest;
    size_t group = take(from, U8);
    size_t dedup = take(from, U8);
    size_t origin = take(from, U16);
    size_t metadata = take(from, U32);
    out->group = take_bytes(from, group);
    out->deduplication_id = take_bytes(from, dedup);
    out->origin = take_bytes(from, origin);
    out->metadata = take_bytes(from, metadata);
    out->body = take_bytes(from, from->rest.size);
}

void origin_decode(struct bytes origin, Weir__QueueOrigin *out, struct bytes *source_name)
{
    struct reader from = reader_of(origin);
    weir__queue_origin__init(out);
    out->part = take(&from, U64);
    out->id = take(&from, U64);
    out->source_queue = take(&from, U64);
    out->sent_ms = take(&from, U48);
    out->first_receive_ms = take(&from, U48);
    out->receive_count = (uint32_t)take(&from, U32);
    *source_name = from.rest;
}
