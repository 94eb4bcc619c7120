/* Reading pages and bodies back. Each is checked to be what its reference says. */
#include "broker/queue/core/leader.h"

enum status fetch_record(struct part *part, uint64_t offset, enum kind *kind, struct reader *out)
{
    const struct ledger *ledger = part->ledger;
    struct bytes record;
    uint64_t next = offset + 1;
    enum status status = offset < ledger->end
                             ? ledger->hooks.read(ledger->hooks.context, offset, &record, &next)
                             : STATUS_NOT_FOUND;
    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND || status == STATUS_EXPIRED ? STATUS_CORRUPT : status;
    }
    *out = reader_of(record);
    return header_matches(out, part->node.key, kind) ? STATUS_OK : STATUS_CORRUPT;
}

void fetch_ahead(struct ledger *ledger, uint64_t offset)
{
    struct bytes record;
    uint64_t next = offset + 1;
    if (offset < ledger->end) {
        (void)ledger->hooks.read(ledger->hooks.context, offset, &record, &next);
    }
}

enum status fetch_page(struct part *part, const struct page *page, const uint8_t **refs)
{
    struct reader from;
    enum kind kind;
    enum status status = fetch_record(part, page->offset, &kind, &from);
    if (status != STATUS_OK) {
        return status;
    }
    if (kind != KIND_PAGE || from.rest.size != PAGE_HEAD_BYTES + (size_t)page->count * REF_BYTES) {
        return STATUS_CORRUPT;
    }
    *refs = from.rest.data + PAGE_HEAD_BYTES;
    return STATUS_OK;
}

enum status fetch_ref(const struct line *line, uint64_t index, struct ref *out)
{
    CHECK(index < line->count);
    index += line->taken;
    for (uint32_t i = 0; i < line->page_ring.count; i++) {
        const struct page *page = line_page(line, i);
        if (index < page->count) {
            const uint8_t *refs;
            enum status status = fetch_page(line->part, page, &refs);
            if (status == STATUS_OK) {
                ref_at(refs + index * REF_BYTES, out);
            }
            return status;
        }
        index -= page->count;
    }
    *out = *line_back(line, (uint32_t)index);
    return STATUS_OK;
}

void fetch_line_ahead(const struct line *line, uint64_t index, uint32_t count)
{
    uint64_t end = is_over_stream(line->part) ? 0 : min_u64(line->count, index + count);
    for (struct ref ref; index < end && fetch_ref(line, index, &ref) == STATUS_OK; index++) {
        fetch_ahead(line->part->ledger, ref.location);
    }
}

NODISCARD static enum status read_stream(struct part *part, uint32_t stream,
                                         struct ledger_cursor cursor, bool is_reread,
                                         struct ledger_stream_record *out)
{
    const struct ledger_hooks *hooks = &part->ledger->hooks;
    const struct ledger_position position = {.part = part->node.key,
                                             .stream = stream,
                                             .shard = cursor.shard,
                                             .offset = cursor.offset,
                                             .newest_ms = cursor.newest_ms,
                                             .is_reread = is_reread};
    *out = (struct ledger_stream_record){0};
    return hooks->read_stream(hooks->context, &position, out);
}

enum status fetch_at_cursor(struct part *part, uint32_t stream, struct ledger_cursor cursor,
                            struct ref *out, uint64_t *lost)
{
    struct ledger_stream_record record;
    enum status status = read_stream(part, stream, cursor, false, &record);
    count_dropped(part, &part->counters.lost_ranges, record.skips_expired);
    if (record.may_skip_expired) {
        count_possible_gap(part);
    }
    if (status == STATUS_OK) {
        *out = (struct ref){.id = stream_message_id(cursor.shard, record.offset),
                            .location = record.offset,
                            .group = cursor.shard,
                            .sent_ms = record.arrival_ms};
        *lost = record.lost;
    }
    return status;
}

NODISCARD static enum status fetch_from_stream(struct part *part, uint32_t stream,
                                               const struct ref *ref, struct content *out)
{
    const struct ledger_cursor at = {.shard = (uint32_t)ref->group, .offset = ref->location};
    struct ledger_stream_record record;
    enum status status = read_stream(part, stream, at, true, &record);
    if (status == STATUS_SEALED || (status == STATUS_OK && record.offset != ref->location)) {
        return STATUS_EXPIRED;
    }
    *out = (struct content){.group = record.key, .body = record.data, .data_key = record.data_key};
    return status;
}

enum status fetch_content(struct part *part, uint32_t stream, const struct ref *ref,
                          struct content *out)
{
    if (is_over_stream(part)) {
        return fetch_from_stream(part, stream, ref, out);
    }
    struct reader from;
    enum kind kind;
    enum status status = fetch_record(part, ref->location, &kind, &from);
    if (status != STATUS_OK) {
        return status;
    }
    uint64_t id = ref->location;
    if (kind == KIND_SEND) {
        struct send_head head;
        send_head_decode(&from, &head);
    } else if (kind == KIND_CARRY) {
        struct source source;
        source_decode(&from, &source);
        (void)take(&from, U32);
        id = MUTANT(CARRY_RENAMES) ? ref->id : source.ref.id;
    } else {
        return STATUS_CORRUPT;
    }
    content_decode(&from, out);
    keys_split(out);
    return !from.failed && id == ref->id ? STATUS_OK : STATUS_CORRUPT;
}
