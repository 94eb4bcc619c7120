/* Writing records. Each entry is applied as it is written, so the next decision sees its result. */
#include "base/formats.h"
#include "broker/queue/core/leader.h"

static const struct fields no_fields;

void emit_flush(struct ledger *ledger)
{
    struct buf *record = &ledger->record;
    if (record->size > 0 && !has_failed(ledger)) {
        uint64_t *sum =
            record->data[1] >= KIND_BEGIN ? &ledger->writing.bytes : &ledger->bytes_since_snapshot;
        *sum += RECORD_OVERHEAD_BYTES + record->size - HEADER_BYTES;
        ledger->hooks.append(ledger->hooks.context, buf_bytes(record));
    }
    record->size = 0;
}

void emit_bytes(struct ledger *ledger, struct bytes bytes)
{
    (void)allocated(ledger, append_bytes(&ledger->record, bytes));
}

void emit_header(struct ledger *ledger, enum kind kind, uint64_t part)
{
    CHECK(ledger->is_entered);
    emit_flush(ledger);
    uint8_t header[HEADER_BYTES] = {OLDEST_LEDGER, (uint8_t)kind};
    put_u64(header + 2, part);
    emit_bytes(ledger, bytes_of(header, sizeof(header)));
    ledger->end++;
}

void emit_description(struct part *part, enum kind kind, uint32_t retention_s)
{
    if (has_failed(part->ledger)) {
        return;
    }
    struct fields description = {0};
    uint8_t room[LEDGER_TEXT_MAX];
    const struct bytes name = description_encode(&description, part, retention_s, room);
    emit_begin(part, kind, &description);
    emit_bytes(part->ledger, name);
    emit_finish(part);
}

void emit_open(struct part *part)
{
    if (!part->is_opened) {
        part->is_opened = true;
        emit_description(part, KIND_OPEN, part->retention_s);
    }
}

void emit_begin(struct part *part, enum kind kind, const struct fields *first)
{
    struct ledger *ledger = part->ledger;
    emit_open(part);
    emit_header(ledger, kind, part->node.key);
    emit_bytes(ledger, fields_bytes(first));
    part->written_end = ledger->end;
    if (kind == KIND_CLOSE || kind == KIND_CURSOR || kind == KIND_REDRIVE) {
        part->ordered_end = ledger->end;
    }
}

void emit_finish(struct part *part)
{
    struct ledger *ledger = part->ledger;
    if (!has_failed(ledger)) {
        enum kind kind = ledger->record.data[1];
        const uint8_t *head = ledger->record.data + HEADER_BYTES;
        size_t head_bytes;
        CHECK(kind_head_bytes(kind, &head_bytes));
        apply_entries(part, kind, ledger->end - 1, head,
                      bytes_of(head + head_bytes, ledger->record.size - HEADER_BYTES - head_bytes));
    }
    emit_flush(ledger);
}

void emit_record(struct part *part, enum kind kind, const struct fields *all)
{
    emit_begin(part, kind, all != NULL ? all : &no_fields);
    emit_finish(part);
}

void emit_entry(struct part *part, enum kind kind, const struct fields *head,
                const struct fields *entry)
{
    struct ledger *ledger = part->ledger;
    const struct buf *record = &ledger->record;
    if (has_failed(ledger)) {
        return;
    }
    if (record->size == 0 || record->size >= ledger->options.record_bytes ||
        record->data[1] != kind || get_u64(record->data + 2) != part->node.key ||
        memcmp(record->data + HEADER_BYTES, head->data, head->size) != 0) {
        emit_begin(part, kind, head);
    }
    emit_bytes(ledger, fields_bytes(entry));
    if (!has_failed(ledger)) {
        apply_entries(part, kind, ledger->end - 1, head->data, fields_bytes(entry));
    }
}

void emit_source(struct part *part, enum kind kind, const struct fields *head,
                 const struct source *source)
{
    struct fields entry = {0};
    source_encode(&entry, source);
    emit_entry(part, kind, head, &entry);
}

void emit_gone(struct part *part, const struct source *source, enum gone_reason reason)
{
    struct fields head = {0};
    add(&head, reason, U8);
    add(&head, part->ledger->now_ms, U48);
    emit_source(part, KIND_GONE, &head, source);
    part->counters.deleted += reason == GONE_DELETED;
    count_dropped(part, &part->counters.expired, reason == GONE_EXPIRED);
    part->counters.dead_lettered += reason == GONE_DEAD_LETTER;
}

void emit_aside(struct part *part, const struct source *source, enum place to)
{
    struct fields head = {0};
    add(&head, to, U8);
    emit_source(part, KIND_ASIDE, &head, source);
    part->counters.dead_lettered += to == PLACE_DEAD;
}

void emit_leave(struct part *part, const struct source *source, const struct aim *aim)
{
    struct fields head = {0};
    aim_encode(&head, aim);
    emit_source(part, KIND_LEAVE, &head, source);
}

void emit_visible(struct part *part, uint64_t id, uint64_t until_ms, bool undoes_receive)
{
    struct fields entry = {0};
    add(&entry, id, U64);
    add(&entry, until_ms, U48);
    add(&entry, undoes_receive, U8);
    emit_entry(part, KIND_VISIBLE, &no_fields, &entry);
}

/* Release 1.0 rejects new kinds and fields. To it, this forgets the first hours of 1970. */
void emit_mark_time(struct part *part, uint64_t newest_ms)
{
    const uint64_t half = UINT64_C(1) << HALF_TIME_BITS;
    uint64_t time_ms = part->ledger->now_ms < half || newest_ms >= half * half ? 0 : newest_ms;
    if (part_mark_time_at(part, part->ledger->end) != time_ms) {
        struct fields fields = {0};
        add(&fields, time_ms / half, U48);
        add(&fields, time_ms % half, U48);
        emit_record(part, KIND_FORGET, &fields);
    }
}

void emit_cursor(struct part *part, struct ledger_cursor cursor, bool has_ended)
{
    struct fields entry = {0};
    add(&entry, cursor.shard, U32);
    add(&entry, cursor.offset, U48);
    add(&entry, has_ended, U8);
    emit_entry(part, KIND_CURSOR, &no_fields, &entry);
}

void emit_page_begin(struct line *line, uint64_t replaces)
{
    struct fields head = {0};
    add(&head, line->place, U8);
    add(&head, line->node.key, U64);
    add(&head, replaces, U48);
    emit_begin(line->part, KIND_PAGE, &head);
}

void emit_ref(struct ledger *ledger, const struct ref *ref)
{
    struct fields encoded = {0};
    ref_encode(&encoded, ref);
    emit_bytes(ledger, fields_bytes(&encoded));
}
