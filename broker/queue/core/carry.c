/* Carrying: old messages are written again at the end of the log, so that it can be trimmed (M9).
 *
 * A pass lists, part by part, what is stored below an offset, and works through the list between
 * other work. What has moved to another place meanwhile is left to the next pass.
 *
 * A pass below NEVER has another purpose: it carries only the scattered pages of runs, so that
 * receives find their bodies one after another. */
#include "base/array.h"
#include "broker/queue/core/leader.h"

enum {
    STEP_BYTES = 512 * 1024,
    STEP_ITEMS = 1024,
    STAGE_BYTES = 8 * 1024 * 1024,
    SCATTERED_OFFSETS = 4, /* for each message of a page */
};

/* A reference in memory, or a page. */
struct item {
    uint64_t location, key;
    uint64_t id;    /* of a page: its offset */
    uint32_t index; /* where it was in its back or heap */
    enum place place;
    bool is_page;
};

struct carry {
    uint64_t below, part;
    struct item *items; /* by location */
    uint32_t count, capacity, next;
    uint64_t *locations; /* of the page under way: the new ones, by index */
    uint32_t located;
    struct stage stage;
    uint32_t staged_end; /* it has the bodies of the items before this one */
    uint64_t step_ms, step_bytes;
    bool yields; /* this step has done enough */
};

void carry_begin(struct ledger *ledger, uint64_t below)
{
    ledger->carry = calloc(1, sizeof(*ledger->carry));
    if (allocated(ledger, ledger->carry != NULL)) {
        ledger->carry->below = below;
        ledger->carry_next = ledger->part_list.next;
    }
}

void carry_release(struct ledger *ledger)
{
    if (ledger->carry != NULL) {
        stage_release(&ledger->carry->stage);
        free(ledger->carry->items);
        free(ledger->carry->locations);
        free(ledger->carry);
    }
    ledger->carry = NULL;
    ledger->carry_next = NULL;
}

static void list_item(struct ledger *ledger, struct item item)
{
    struct carry *carry = ledger->carry;
    if (item.location < carry->below &&
        allocated(ledger, ARRAY_ROOM(carry->items, carry->count, carry->capacity))) {
        carry->items[carry->count++] = item;
    }
}

static void list_ref(struct part *part, enum place place, uint64_t key, uint32_t index,
                     const struct ref *ref)
{
    const struct item item = {
        .location = ref->location, .key = key, .id = ref->id, .index = index, .place = place};
    if (!is_over_stream(part) && part->ledger->carry->below != NEVER) {
        list_item(part->ledger, item);
    }
}

static int by_location(const void *a, const void *b)
{
    uint64_t x = ((const struct item *)a)->location, y = ((const struct item *)b)->location;
    return (x > y) - (x < y);
}

/* Its bodies are small, far apart, and still where they were sent. */
static bool is_scattered(const struct line *line, const struct page *page)
{
    return line->place == PLACE_RUN && page->bytes <= STAGE_BYTES && page->lowest == page->id.low &&
           page->id.high - page->id.low > (uint64_t)page->count * SCATTERED_OFFSETS;
}

static void list_part(struct part *part)
{
    struct carry *carry = part->ledger->carry;
    carry->part = part->node.key;
    carry->count = carry->next = carry->staged_end = 0;
    if (part->is_dormant || (carry->below == NEVER && part->extras->runs.count == 0)) {
        return;
    }
    IDMAP_FOR_EACH (node, &part->open) {
        list_ref(part, PLACE_OPEN, 0, 0, &((const struct message *)node)->ref);
    }
    for (uint32_t i = 0; i < part->extras->delayed_count; i++) {
        list_ref(part, PLACE_DELAYED, 0, i, &part->extras->delayed[i]);
    }
    for (struct line *line = line_after(part, NULL); line != NULL; line = line_after(part, line)) {
        for (uint32_t i = 0; i < line->page_ring.count; i++) {
            if (carry->below == NEVER && !is_scattered(line, line_page(line, i))) {
                continue;
            }
            list_item(part->ledger, (struct item){.location = line_page(line, i)->lowest,
                                                  .key = line->node.key,
                                                  .id = line_page(line, i)->offset,
                                                  .place = line->place,
                                                  .is_page = true});
        }
        for (uint32_t i = 0; i < line->back_ring.count; i++) {
            list_ref(part, line->place, line->node.key, i, line_back(line, i));
        }
    }
    array_sort(carry->items, carry->count, sizeof(*carry->items), by_location);
}

NODISCARD static enum status carry_body(struct part *part, const struct source *source,
                                        uint32_t index)
{
    struct ledger *ledger = part->ledger;
    struct content content = {.encoded = stage_find(&ledger->carry->stage, source->ref.location)};
    enum status status =
        content.encoded.size > 0 ? STATUS_OK : fetch_content(part, 0, &source->ref, &content);
    if (status != STATUS_OK) {
        return status;
    }
    struct fields head = {0};
    source_encode(&head, source);
    add(&head, index, U32);
    emit_begin(part, KIND_CARRY, &head);
    emit_bytes(ledger, content.encoded);
    ledger->carry->step_bytes += ledger->record.size;
    ledger->carry->yields = ledger->carry->step_bytes >= STEP_BYTES;
    emit_finish(part);
    return ledger->failure.status;
}

/* Updates the item's index. NULL: it is no longer there. */
static const struct ref *find_ref(struct part *part, struct item *item)
{
    if (item->place == PLACE_OPEN) {
        const struct message *message = message_find(part, item->id);
        return message != NULL ? &message->ref : NULL;
    }
    const struct line *line = line_find(part, item->place, item->key);
    uint32_t count = line != NULL                   ? line->back_ring.count
                     : item->place == PLACE_DELAYED ? part->extras->delayed_count
                                                    : 0;
    for (uint32_t i = 0; i < count; i++) { /* towards the front, where it is likely to have moved */
        uint32_t index = (item->index % count + count - i) % count;
        const struct ref *ref = line ? line_back(line, index) : &part->extras->delayed[index];
        if (ref->id == item->id) {
            item->index = index;
            return ref;
        }
    }
    return NULL;
}

NODISCARD static enum status carry_ref(struct part *part, struct item *item)
{
    const struct carry *carry = part->ledger->carry;
    const struct ref *ref = find_ref(part, item);
    if (ref == NULL) {
        return STATUS_OK;
    }
    const struct source source = {.place = item->place, .run = item->key, .ref = *ref};
    enum status status = carry_body(part, &source, item->index);
    for (uint32_t i = carry->next + 1;
         status == STATUS_MORE && i < carry->count && i <= carry->next + READ_AHEAD; i++) {
        fetch_ahead(part->ledger, carry->items[i].location);
    }
    return status;
}

/* BUSY: this step has written enough. Until the page is replaced it keeps the log from its old
 * locations on, and so the new ones too. */
NODISCARD static enum status carry_bodies(struct part *part, const uint8_t *refs, uint32_t count)
{
    struct carry *carry = part->ledger->carry;
    for (; carry->located < count; carry->located++) {
        struct source source = {.place = PLACE_PAGE};
        ref_at(refs + (size_t)carry->located * REF_BYTES, &source.ref);
        carry->locations[carry->located] = source.ref.location;
        if (source.ref.location >= carry->below || is_over_stream(part)) {
            continue;
        }
        enum status status = carry->yields ? STATUS_BUSY : carry_body(part, &source, 0);
        for (uint32_t i = carry->located + 1;
             status == STATUS_MORE && i < count && i <= carry->located + READ_AHEAD; i++) {
            ref_at(refs + (size_t)i * REF_BYTES, &source.ref);
            fetch_ahead(part->ledger, source.ref.location);
        }
        if (status != STATUS_OK) {
            return status;
        }
        carry->locations[carry->located] = part->ledger->end - 1;
    }
    return STATUS_OK;
}

/* TOO_LARGE: the stage has no room for it. Items other than pages of runs add nothing. */
NODISCARD static enum status stage_page(struct part *part, const struct item *item)
{
    struct carry *carry = part->ledger->carry;
    const struct line *run =
        item->is_page && item->place == PLACE_RUN ? line_find(part, PLACE_RUN, item->key) : NULL;
    uint32_t index = run != NULL ? line_find_page(run, item->id) : 0;
    if (run == NULL || index == run->page_ring.count) {
        return STATUS_OK;
    }
    const struct page *page = line_page(run, index);
    const uint8_t *refs;
    enum status status = carry->stage.bytes + page->bytes <= STAGE_BYTES
                             ? fetch_page(part, page, &refs)
                             : STATUS_TOO_LARGE;
    for (uint32_t i = line_taken(run, index); status == STATUS_OK && i < page->count; i++) {
        struct ref ref;
        ref_at(refs + (size_t)i * REF_BYTES, &ref);
        if (ref.location < carry->below &&
            !allocated(part->ledger, stage_add(&carry->stage, &ref))) {
            status = STATUS_NO_MEMORY;
        }
    }
    return status;
}

/* Reads the bodies of this page of a run, and of as many later ones as there is room for. */
NODISCARD static enum status stage_pages(struct part *part)
{
    struct carry *carry = part->ledger->carry;
    carry->staged_end = (uint32_t)max_u64(carry->staged_end, carry->next);
    for (; !carry->stage.is_sorted && carry->staged_end < carry->count; carry->staged_end++) {
        enum status status = stage_page(part, &carry->items[carry->staged_end]);
        if (status == STATUS_TOO_LARGE) {
            break;
        }
        if (status != STATUS_OK) {
            return status;
        }
    }
    bool is_complete = true;
    enum status status = stage_read(&carry->stage, part, &is_complete);
    carry->yields |= !is_complete;
    return is_complete ? status : STATUS_BUSY;
}

NODISCARD static enum status carry_page(struct part *part, const struct item *item)
{
    struct ledger *ledger = part->ledger;
    struct carry *carry = ledger->carry;
    struct line *line = line_find(part, item->place, item->key);
    uint32_t index = line != NULL ? line_find_page(line, item->id) : 0;
    if (line == NULL || index == line->page_ring.count) {
        return STATUS_OK;
    }
    const struct page *page = line_page(line, index);
    const uint8_t *refs;
    enum status status = line->place == PLACE_RUN ? stage_pages(part) : STATUS_OK;
    if (status == STATUS_OK) {
        status = fetch_page(part, page, &refs);
    }
    if (status != STATUS_OK) {
        return status;
    }
    if (carry->locations == NULL) {
        carry->locations = calloc(page->count, sizeof(*carry->locations));
        if (!allocated(ledger, carry->locations != NULL)) {
            return STATUS_NO_MEMORY;
        }
    }
    carry->located = (uint32_t)max_u64(carry->located, line_taken(line, index));
    status = carry_bodies(part, refs, page->count);
    if (status != STATUS_OK) {
        return status;
    }
    emit_page_begin(line, page->offset);
    for (uint32_t i = line_taken(line, index); i < page->count; i++) {
        struct ref ref;
        ref_at(refs + (size_t)i * REF_BYTES, &ref);
        ref.location = carry->locations[i];
        emit_ref(ledger, &ref);
    }
    carry->step_bytes += ledger->record.size;
    emit_finish(part);
    return STATUS_OK;
}

/* NOT_FOUND: the pass is complete. */
NODISCARD static enum status carry_one(struct ledger *ledger)
{
    struct carry *carry = ledger->carry;
    struct part *part = part_find(ledger, carry->part);
    if (part != NULL && !part->is_dormant && carry->next < carry->count) {
        struct item *item = &carry->items[carry->next];
        enum status status = item->is_page ? carry_page(part, item) : carry_ref(part, item);
        if (status != STATUS_OK) {
            return status;
        }
        carry->next++;
    } else if (ledger->carry_next != &ledger->part_list) {
        list_part(CONTAINER_OF(ledger->carry_next, struct part, ledger_node));
        ledger->carry_next = ledger->carry_next->next;
    } else {
        return STATUS_NOT_FOUND;
    }
    if (carry->next >= carry->staged_end) {
        stage_release(&carry->stage);
    }
    free(carry->locations);
    carry->locations = NULL;
    carry->located = 0;
    return ledger->failure.status;
}

static uint64_t next_step_ms(const struct ledger *ledger)
{
    return time_after(ledger, ledger->carry->step_ms,
                      ledger->carry->step_bytes * 1000 / ledger->options.carry_bytes_per_second);
}

uint64_t carry_attend(struct ledger *ledger)
{
    if (ledger->carry == NULL && ledger->has_new_runs && !ledger->conditions.disk_low &&
        !MUTANT(NO_CARRY)) {
        ledger->has_new_runs = false;
        carry_begin(ledger, NEVER);
    } else if (ledger->carry != NULL && ledger->carry->below == NEVER &&
               ledger->conditions.disk_low) {
        ledger->has_new_runs = true;
        carry_release(ledger);
    } else if (ledger->carry != NULL && ledger->carry->below <= ledger->conditions.log_start &&
               ledger->conditions.disk_low) {
        carry_release(ledger); /* a restored backlog may be larger than the disk */
    }
    struct carry *carry = ledger->carry;
    if (carry == NULL || ledger->conditions.disk_full) {
        return NEVER;
    }
    if (next_step_ms(ledger) > ledger->now_ms) {
        return next_step_ms(ledger);
    }
    carry->step_ms = ledger->now_ms;
    carry->step_bytes = 0;
    carry->yields = false;
    enum status status = STATUS_OK;
    for (int i = 0; i < STEP_ITEMS && status == STATUS_OK && carry->step_bytes < STEP_BYTES; i++) {
        status = carry_one(ledger);
    }
    ledger->carried_bytes += carry->step_bytes;
    if (status == STATUS_NOT_FOUND) {
        ledger->wants_snapshot |= carry->below != NEVER;
        carry_release(ledger);
        return ledger->has_new_runs ? ledger->now_ms : NEVER;
    }
    bool waits_for_read = status != STATUS_OK && !carry->yields;
    return waits_for_read ? ledger->now_ms + retry_ms(ledger) : next_step_ms(ledger);
}
