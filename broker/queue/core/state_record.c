/* A part in a snapshot: STATE records of tagged entries, from PART to DONE. Equal states give equal
 * entries, so their hash is the ledger's digest. */
#include "broker/queue/core/state.h"

enum tag {
    TAG_PART = 1,
    TAG_LINE = 2, /* its pages and its back follow */
    TAG_PAGE = 3,
    TAG_BACK = 4,
    TAG_DELAYED = 5,
    TAG_OPEN = 6,
    TAG_TRANSFER = 7, /* its messages follow */
    TAG_LEAVING = 8,
    TAG_DEDUP_PAGE = 9,
    TAG_DEDUP = 10,
    TAG_MARK = 11,
    TAG_CURSOR = 12,
    TAG_REDRIVE = 13,
    TAG_DONE = 14,
};

static struct fields tagged(enum tag tag)
{
    return (struct fields){.size = U8, .data = {(uint8_t)tag}};
}

static void emit(struct state_sink *sink, const struct fields *entry)
{
    sink->entry(sink, fields_bytes(entry), bytes_of(NULL, 0));
}

static void add_range(struct fields *to, struct range range, size_t bytes)
{
    add(to, range.low, bytes);
    add(to, range.high, bytes);
}

/* `raised` follows the name and a zero byte, where release 1.0 stops reading. */
struct bytes description_encode(struct fields *to, const struct part *part, uint32_t retention_s,
                                uint8_t room[LEDGER_TEXT_MAX])
{
    struct fields tail = {0};
    add(&tail, 0, U8);
    add(&tail, part->raised.before_ms, U48);
    add(&tail, part->raised.end, U48);
    size_t size = strlen(part->name);
    memcpy(room, part->name, size);
    if (part->raised.before_ms != 0 && size + tail.size <= LEDGER_TEXT_MAX) {
        memcpy(room + size, tail.data, tail.size);
        size += tail.size;
    }
    add(to, part->queue, U64);
    add(to, (uint64_t)part->kind, U8);
    add(to, part->layout, U32);
    add(to, retention_s, U32);
    add(to, size, U8);
    return bytes_of(room, size);
}

void keep_encode(struct fields *to, const struct keep *keep)
{
    add_range(to, keep->ms, U48);
    add(to, keep->offset, U48);
    add(to, keep->lowest, U48);
}

static void encode_ref(struct state_sink *sink, enum tag tag, const struct ref *ref)
{
    struct fields entry = tagged(tag);
    ref_encode(&entry, ref);
    emit(sink, &entry);
}

static void encode_line(struct state_sink *sink, const struct idmap_node *node)
{
    const struct line *line = (const struct line *)node;
    if (line->count == 0) {
        return;
    }
    struct fields entry = tagged(TAG_LINE);
    add(&entry, line->place, U8);
    add(&entry, node->key, U64);
    emit(sink, &entry);
    for (uint32_t i = 0; i < line->page_ring.count; i++) {
        const struct page *page = line_page(line, i);
        entry = tagged(TAG_PAGE);
        add(&entry, page->offset, U48);
        add(&entry, page->lowest, U48);
        add(&entry, page->bytes, U48);
        add_range(&entry, page->id, U64);
        add_range(&entry, page->born_ms, U48);
        add_range(&entry, page->due_ms, U48);
        add(&entry, page->count, U32);
        add(&entry, line_taken(line, i), U32);
        emit(sink, &entry);
    }
    for (uint32_t i = 0; i < line->back_ring.count; i++) {
        encode_ref(sink, TAG_BACK, line_back(line, i));
    }
}

static void encode_message(struct state_sink *sink, const struct message *message)
{
    bool is_leaving = message->state == MESSAGE_LEAVING;
    struct fields entry = tagged(is_leaving ? TAG_LEAVING : TAG_OPEN);
    ref_encode(&entry, &message->ref);
    add(&entry, message->dead, U8);
    add(&entry, message->receipt, U48);
    add(&entry, message->first_ms, U48);
    add(&entry, message->received_ms, U48);
    if (is_leaving) {
        add(&entry, message->rank, U16);
    } else {
        add(&entry, message_attempt(message), U64);
        add(&entry, message->until_ms, U48);
    }
    emit(sink, &entry);
}

static void encode_staying(struct state_sink *sink, const struct idmap_node *node)
{
    const struct message *message = (const struct message *)node;
    if (message->state != MESSAGE_LEAVING) {
        encode_message(sink, message);
    }
}

static void encode_sorted(struct state_sink *sink, const struct idmap *map,
                          void (*encode)(struct state_sink *, const struct idmap_node *))
{
    if (map->count == 0) {
        return;
    }
    struct idmap_node **nodes = idmap_sorted(map);
    if (allocated(sink->part->ledger, nodes != NULL)) {
        for (uint32_t i = 0; i < map->count; i++) {
            encode(sink, nodes[i]);
        }
    }
    free(nodes);
}

static void encode_transfer(struct state_sink *sink, struct transfer *transfer)
{
    struct fields entry = tagged(TAG_TRANSFER);
    add(&entry, transfer->holder.node.key, U48);
    aim_encode(&entry, &transfer->aim);
    emit(sink, &entry);
    LIST_FOR_EACH (node, &transfer->holder.messages) {
        encode_message(sink, CONTAINER_OF(node, struct message, holder_node));
    }
}

/* Release 1.0 rejects new tags, but ignores the key of the main line while that line is empty. */
static void encode_position_time(struct state_sink *sink, uint64_t newest_ms)
{
    if (newest_ms != 0) {
        struct fields entry = tagged(TAG_LINE);
        add(&entry, PLACE_MAIN, U8);
        add(&entry, newest_ms, U64);
        emit(sink, &entry);
    }
}

static void encode_positions(struct state_sink *sink, const struct extras *extras)
{
    for (uint32_t i = 0; i < extras->mark_count; i++) {
        struct fields entry = tagged(TAG_MARK);
        add_bytes(&entry, extras->marks[i].from, SOURCE_NAME_BYTES);
        add(&entry, extras->marks[i].number, U64);
        add(&entry, extras->marks[i].arrived_ms, U48);
        emit(sink, &entry);
        encode_position_time(sink, extras->marks[i].newest_ms);
    }
    for (uint32_t i = 0; i < extras->cursor_count; i++) {
        struct fields entry = tagged(TAG_CURSOR);
        add(&entry, extras->cursors[i].shard, U32);
        add(&entry, extras->cursors[i].offset, U48);
        emit(sink, &entry);
        encode_position_time(sink, extras->cursors[i].newest_ms);
    }
}

static void encode_extras(struct state_sink *sink, const struct extras *extras)
{
    struct fields entry;
    encode_sorted(sink, &extras->runs, encode_line);
    encode_line(sink, &extras->dead.node);
    for (uint32_t i = 0; i < extras->delayed_count; i++) {
        encode_ref(sink, TAG_DELAYED, &extras->delayed[i]);
    }
    for (uint32_t i = 0; i < extras->dedup.page_ring.count; i++) {
        const struct dedup_page *page = &extras->dedup.pages[ring_at(&extras->dedup.page_ring, i)];
        entry = tagged(TAG_DEDUP_PAGE);
        add(&entry, page->offset, U48);
        add(&entry, page->newest_ms, U48);
        add(&entry, page->count, U32);
        emit(sink, &entry);
    }
    for (uint32_t i = 0; i < extras->dedup.back; i++) {
        entry = tagged(TAG_DEDUP);
        add_bytes(&entry, dedup_back(&extras->dedup, i), DEDUP_BYTES);
        emit(sink, &entry);
    }
    if (extras->redrive.task != 0) {
        entry = tagged(TAG_REDRIVE);
        redrive_encode(&entry, &extras->redrive);
        emit(sink, &entry);
    }
}

void state_encode_part(struct state_sink *sink)
{
    struct part *part = sink->part;
    struct fields entry = tagged(TAG_PART);
    uint8_t room[LEDGER_TEXT_MAX];
    const struct bytes name = description_encode(&entry, part, part->retention_s, room);
    sink->entry(sink, fields_bytes(&entry), name);
    encode_positions(sink, part->extras);
    encode_line(sink, &part->main.node);
    encode_sorted(sink, &part->groups, encode_line);
    encode_extras(sink, part->extras);
    LIST_FOR_EACH (node, &part->transfers) {
        encode_transfer(sink, CONTAINER_OF(node, struct transfer, node));
    }
    encode_sorted(sink, &part->open, encode_staying);
    entry = tagged(TAG_DONE);
    add(&entry, part->closed_ms, U48);
    add(&entry, part->extras->next_shard, U32);
    emit(sink, &entry);
}

/* ---- decoding ---- */

static struct range take_range(struct reader *from, size_t bytes)
{
    uint64_t low = take(from, bytes);
    return (struct range){.low = low, .high = take(from, bytes)};
}

static void set_last_position_time(struct extras *extras, uint64_t newest_ms)
{
    if (extras->cursor_count > 0) {
        extras->cursors[extras->cursor_count - 1].newest_ms = newest_ms;
    } else if (extras->mark_count > 0) {
        extras->marks[extras->mark_count - 1].newest_ms = newest_ms;
    }
}

static bool decode_line(struct part *part, struct reader *from)
{
    enum place place = (enum place)take(from, U8);
    uint64_t key = take(from, U64);
    if (place == PLACE_MAIN && key != 0) {
        set_last_position_time(part->extras, key);
    }
    struct line *line = line_ensure(part, place, key);
    part->ledger->load.line = line;
    return line != NULL && line->count == 0;
}

static bool decode_page(struct line *line, struct reader *from)
{
    struct page page = {.offset = take(from, U48)};
    page.lowest = take(from, U48);
    page.bytes = take(from, U48);
    page.id = take_range(from, U64);
    page.born_ms = take_range(from, U48);
    page.due_ms = take_range(from, U48);
    page.count = (uint32_t)take(from, U32);
    return line != NULL && line_push_page(line, &page, (uint32_t)take(from, U32));
}

static bool decode_message(struct part *part, enum tag tag, struct reader *from)
{
    struct ref ref;
    ref_decode(from, &ref);
    struct message *message = message_open(part, &ref, take(from, U8) != 0);
    if (message == NULL) {
        return false;
    }
    message->receipt = take(from, U48);
    message->first_ms = take(from, U48);
    message->received_ms = take(from, U48);
    if (tag == TAG_LEAVING) {
        return message_leave(part, message, part->ledger->load.transfer, (uint16_t)take(from, U16));
    }
    uint64_t attempt = take(from, U64);
    return message_hide(part, message, attempt, take(from, U48));
}

static bool decode_transfer(struct part *part, struct reader *from)
{
    uint64_t offset = take(from, U48);
    struct aim aim;
    aim_decode(from, &aim);
    part->ledger->load.transfer = transfer_ensure(part, offset, &aim);
    return part->ledger->load.transfer != NULL;
}

static bool decode_dedup_page(struct part *part, struct reader *from)
{
    struct dedup_page page = {.offset = take(from, U48)};
    page.newest_ms = take(from, U48);
    page.count = (uint32_t)take(from, U32);
    return dedup_add_unread(part, &page);
}

static bool decode_mark(struct part *part, struct reader *from)
{
    struct bytes source = take_bytes(from, SOURCE_NAME_BYTES);
    uint64_t number = take(from, U64);
    return !from->failed && part_set_mark(part, source.data, number, take(from, U48), 0);
}

static bool decode_cursor(struct part *part, struct reader *from)
{
    struct ledger_cursor cursor = {.shard = (uint32_t)take(from, U32)};
    cursor.offset = take(from, U48);
    return part_add_cursor(part, cursor);
}

static bool decode_done(struct part *part, struct reader *from)
{
    part->closed_ms = take(from, U48);
    uint32_t next_shard = (uint32_t)take(from, U32);
    if (next_shard != part->extras->next_shard) {
        if (next_shard < part->extras->next_shard || !part_extend(part)) {
            return false;
        }
        part->extras->next_shard = next_shard;
    }
    LIST_FOR_EACH (node, &part->transfers) {
        if (list_empty(&CONTAINER_OF(node, struct transfer, node)->holder.messages)) {
            return false;
        }
    }
    for (struct line *line = line_after(part, NULL), *next; line != NULL; line = next) {
        next = line_after(part, line);
        line_changed(line);
    }
    part->ledger->load.part = NULL;
    return from->rest.size == 0;
}

static bool decode_entry(struct part *part, struct reader *from)
{
    struct line *line = part->ledger->load.line;
    struct ref ref;
    enum tag tag = (enum tag)take(from, U8);
    switch (tag) {
    case TAG_LINE:
        return decode_line(part, from);
    case TAG_PAGE:
        return decode_page(line, from);
    case TAG_BACK:
        ref_decode(from, &ref);
        return line != NULL && line_push(line, &ref);
    case TAG_DELAYED:
        ref_decode(from, &ref);
        return delayed_push(part, &ref);
    case TAG_OPEN:
    case TAG_LEAVING:
        return decode_message(part, tag, from);
    case TAG_TRANSFER:
        return decode_transfer(part, from);
    case TAG_DEDUP_PAGE:
        return decode_dedup_page(part, from);
    case TAG_DEDUP:
        return from->rest.size >= DEDUP_BYTES &&
               dedup_add(part, take_bytes(from, DEDUP_BYTES).data);
    case TAG_MARK:
        return decode_mark(part, from);
    case TAG_CURSOR:
        return decode_cursor(part, from);
    case TAG_REDRIVE:
        if (is_over_stream(part) || !part_extend(part)) {
            return false;
        }
        redrive_decode(from, &part->extras->redrive);
        return true;
    case TAG_DONE:
        return decode_done(part, from);
    case TAG_PART:
        break;
    }
    return false;
}

bool state_decode_part(struct ledger *ledger, uint64_t part, struct bytes entries)
{
    struct reader from = reader_of(entries);
    if (ledger->load.part == NULL) {
        if (part_find(ledger, part) != NULL) {
            return true; /* the load has followed it, so it knows all this */
        }
        if (ledger->load.knows_all || take(&from, U8) != TAG_PART) {
            return !ledger->load.knows_all; /* the load began in the middle of it */
        }
        ledger->load.part = part_create(ledger, part);
        ledger->load.line = NULL;
        ledger->load.transfer = NULL;
        if (ledger->load.part == NULL || !part_describe(ledger->load.part, &from)) {
            return false;
        }
    }
    struct part *building = ledger->load.part;
    while (from.rest.size > 0) {
        if (!decode_entry(building, &from) || from.failed || has_failed(ledger)) {
            return false;
        }
    }
    return true;
}
