/* Looking at messages without receiving them: peek, show, and the history of deletes.
 *
 * A peek goes through the places of a part in the order of their numbers. Its cursor is a position
 * and no snapshot: a message that moves between two calls may be listed twice or not at all. */
#include "base/array.h"
#include "broker/queue/core/leader.h"

enum { STEPS_MAX = 65536, SEARCH_STEPS = 4096, CURSOR_BYTES = U8 + U64 + U64 };

/* Of a peek. In the history `key` is an offset, and `index` counts the entries of that record. */
struct position {
    enum place place;
    uint64_t key;   /* a line's, or a shard */
    uint64_t index; /* in a line: counted from its first message ever; else an id or an offset */
};

/* Its functions return false when the walk stops at `at`, which has not been listed. */
struct walk {
    struct run *run;
    struct part *part;
    const Weir__QueueLook *look;
    struct range ids;
    uint64_t group, horizon_ms;
    struct position at;
    struct harvest harvest;
    struct key_check keys;
    uint64_t steps, steps_max;
    enum status status;
    bool lists_contexts; /* instead of messages */
};

static bool may_step(const struct walk *w)
{
    return w->steps < w->steps_max && w->harvest.count < w->harvest.max;
}

static bool wants(const struct walk *w, Weir__QueueMessage__State state)
{
    return w->look->state == WEIR__QUEUE_MESSAGE__STATE__ANY || w->look->state == state;
}

static bool list(struct walk *w, const struct ref *ref, const struct message *open,
                 Weir__QueueMessage__State state, uint64_t state_ms)
{
    if (w->group != 0 && !is_over_stream(w->part) && ref->group != w->group) {
        return true;
    }
    struct content content;
    enum status status = fetch_content(w->part, w->run->row->stream, ref, &content);
    if (w->lists_contexts) {
        w->status = status;
        if (status == STATUS_OK) {
            keys_list_context(w->part, &content);
        }
        return status == STATUS_OK;
    }
    if (status != STATUS_OK) {
        bool is_gone = status == STATUS_EXPIRED || status == STATUS_NOT_FOUND ||
                       (status == STATUS_CORRUPT && w->look->what != WEIR__QUEUE_LOOK__WHAT__SHOW);
        w->status = is_gone ? STATUS_OK : status;
        return is_gone;
    }
    if (w->group != 0 && !bytes_equal(content.group, bytes_of_string(w->look->group))) {
        return true;
    }
    Weir__QueueMessage *message =
        keys_allow(&w->keys, &content) && harvest_has_room(&w->harvest, &content)
            ? harvest_add(w->run, &w->harvest, ref, open, &content)
            : NULL;
    if (message != NULL) {
        message->state = state;
        message->state_ms = state_ms;
    }
    return message != NULL;
}

static bool visit(struct walk *w, const struct ref *ref, const struct message *open)
{
    Weir__QueueMessage__State state = WEIR__QUEUE_MESSAGE__STATE__READY;
    uint64_t state_ms = open != NULL ? open->until_ms : ref->due_ms;
    if (open != NULL && open->state == MESSAGE_IN_FLIGHT) {
        state_ms = open->item.at; /* earlier, if the clock has gone back */
    }
    if (w->at.place == PLACE_DEAD || (open != NULL && open->dead)) {
        state = WEIR__QUEUE_MESSAGE__STATE__DEAD;
    } else if (open != NULL && open->state != MESSAGE_VISIBLE) {
        state = WEIR__QUEUE_MESSAGE__STATE__IN_FLIGHT;
    } else if (open == NULL && ref->due_ms > w->run->ledger->now_ms) {
        state = WEIR__QUEUE_MESSAGE__STATE__DELAYED;
    }
    bool matches = wants(w, state) && ref->id >= w->ids.low && ref->id <= w->ids.high &&
                   !part_has_expired(w->part, ref, w->horizon_ms);
    if (!may_step(w) || (matches && !list(w, ref, open, state, state_ms))) {
        return false;
    }
    w->steps++;
    w->at.index++;
    return true;
}

static int by_id(const void *a, const void *b)
{
    uint64_t x = (*(const struct ref *const *)a)->id, y = (*(const struct ref *const *)b)->id;
    return (x > y) - (x < y);
}

/* The open messages, or the heap of delayed ones. */
static bool walk_by_id(struct walk *w)
{
    const struct part *part = w->part;
    bool is_open = w->at.place == PLACE_OPEN;
    size_t total = is_open ? part->open.count : part->extras->delayed_count, count = 0;
    const struct ref **refs = calloc(total + 1, sizeof(*refs));
    if (refs == NULL) {
        w->status = STATUS_NO_MEMORY;
        return false;
    }
    const struct idmap_node *node = NULL;
    for (size_t i = 0; i < total; i++) {
        node = is_open ? idmap_next(&part->open, node) : NULL;
        const struct ref *ref =
            node != NULL ? &((const struct message *)node)->ref : &part->extras->delayed[i];
        if (ref->id >= max_u64(w->at.index, w->ids.low) && ref->id <= w->ids.high) {
            refs[count++] = ref;
        }
    }
    array_sort(refs, count, sizeof(*refs), by_id);
    bool goes_on = true;
    for (size_t i = 0; goes_on && i < count; i++) {
        w->at.index = refs[i]->id;
        goes_on = visit(w, refs[i], is_open ? message_find(part, refs[i]->id) : NULL);
    }
    free(refs);
    return goes_on;
}

static bool may_match(const struct walk *w, const struct page *page)
{
    uint64_t now_ms = w->run->ledger->now_ms;
    return page->id.low <= w->ids.high && page->id.high >= w->ids.low &&
           page->born_ms.high >= w->horizon_ms &&
           (w->at.place == PLACE_DEAD
                ? wants(w, WEIR__QUEUE_MESSAGE__STATE__DEAD)
                : (page->due_ms.low <= now_ms && wants(w, WEIR__QUEUE_MESSAGE__STATE__READY)) ||
                      (page->due_ms.high > now_ms &&
                       wants(w, WEIR__QUEUE_MESSAGE__STATE__DELAYED)));
}

static bool walk_line(struct walk *w, const struct line *line)
{
    uint64_t end = line->popped;
    w->at.index = max_u64(w->at.index, end);
    for (uint32_t i = 0; i < line->page_ring.count; i++) {
        const struct page *page = line_page(line, i);
        const uint8_t *refs;
        end += page->count - line_taken(line, i);
        if (w->at.index >= end || !may_match(w, page)) {
            w->at.index = max_u64(w->at.index, end);
            continue;
        }
        w->status = fetch_page(w->part, page, &refs);
        if (w->status != STATUS_OK) {
            return false;
        }
        while (w->at.index < end) {
            struct ref ref;
            ref_at(refs + (page->count - (end - w->at.index)) * REF_BYTES, &ref);
            if (!visit(w, &ref, NULL)) {
                return false;
            }
        }
    }
    while (w->at.index - end < line->back_ring.count) {
        if (!visit(w, line_back(line, (uint32_t)(w->at.index - end)), NULL)) {
            return false;
        }
    }
    return true;
}

/* Moves on to a line or a shard. false: the walk is past it. */
static bool reach(struct walk *w, uint64_t key)
{
    if (key > w->at.key) {
        w->at.key = key;
        w->at.index = 0;
    }
    return key == w->at.key;
}

static bool walk_lines(struct walk *w, const struct idmap *map)
{
    struct idmap_node **nodes = idmap_sorted(map);
    if (nodes == NULL) {
        w->status = STATUS_NO_MEMORY;
        return false;
    }
    bool goes_on = true;
    for (uint32_t i = 0; goes_on && i < map->count; i++) {
        bool is_other = w->at.place == PLACE_GROUP && w->group != 0 && nodes[i]->key != w->group;
        if (!is_other && reach(w, nodes[i]->key)) {
            goes_on = walk_line(w, (const struct line *)nodes[i]);
        }
    }
    free(nodes);
    return goes_on;
}

static bool walk_shard(struct walk *w, struct ledger_cursor cursor, struct range offsets)
{
    cursor.newest_ms = 0; /* this copy moves on without it */
    for (;;) {
        struct ref ref;
        uint64_t lost;
        cursor.offset = max_u64(max_u64(cursor.offset, offsets.low), w->at.index);
        if (cursor.offset > offsets.high) {
            return true;
        }
        enum status status = fetch_at_cursor(w->part, w->run->row->stream, cursor, &ref, &lost);
        if (status != STATUS_OK) {
            w->status = status == STATUS_NOT_FOUND || status == STATUS_SEALED ? STATUS_OK : status;
            return w->status == STATUS_OK;
        }
        w->at.index = ref.location;
        if (!visit(w, &ref, NULL)) {
            return false;
        }
    }
}

static bool walk_cursors(struct walk *w)
{
    const struct extras *extras = w->part->extras;
    bool shows = w->look->what == WEIR__QUEUE_LOOK__WHAT__SHOW;
    const struct range offsets = {.low = shows ? w->look->id : 0,
                                  .high = min_u64(shows ? w->look->id : NEVER, NEVER >> 16)};
    for (uint32_t i = 0; i < extras->cursor_count; i++) {
        const struct ledger_cursor cursor = extras->cursors[i];
        if ((!shows || cursor.shard == w->look->shard) && reach(w, cursor.shard) &&
            !walk_shard(w, cursor, offsets)) {
            return false;
        }
    }
    return true;
}

static bool walk_place(struct walk *w)
{
    switch (w->at.place) {
    case PLACE_OPEN:
    case PLACE_DELAYED:
        return walk_by_id(w);
    case PLACE_GROUP:
        return walk_lines(w, &w->part->groups);
    case PLACE_MAIN:
        return walk_line(w, &w->part->main);
    case PLACE_RUN:
        return walk_lines(w, &w->part->extras->runs);
    case PLACE_DEAD:
        return walk_line(w, &w->part->extras->dead);
    case PLACE_CURSOR:
        return !wants(w, WEIR__QUEUE_MESSAGE__STATE__READY) || walk_cursors(w);
    case PLACE_PAGE:
        break;
    }
    return true;
}

static bool walk_part(struct walk *w)
{
    for (; w->at.place <= PLACE_CURSOR; w->at = (struct position){.place = w->at.place + 1}) {
        if (!walk_place(w)) {
            return false;
        }
    }
    return true;
}

/* ---- the contexts of release 1.0's dead letters (docs/decisions/0164-unknown-sources.md) ---- */

/* Messages move only in this direction, so a search misses none. */
static const enum place search_order[] = {PLACE_DELAYED, PLACE_RUN, PLACE_MAIN, PLACE_GROUP,
                                          PLACE_OPEN};
enum { SEARCH_PLACES = sizeof(search_order) / sizeof(search_order[0]) };

bool ledger_search_contexts(struct ledger *ledger, uint64_t part)
{
    enter_ledger(ledger, ledger->now_ms);
    struct part *found = part_find(ledger, part);
    bool begins = found != NULL && part_extend(found) && !found->extras->search.has_begun;
    if (begins) {
        found->extras->search =
            (struct context_search){.has_begun = true, .places_left = SEARCH_PLACES};
        part_mark_dirty(found);
    }
    bool is_done = found == NULL ||
                   (found->extras->search.has_begun && found->extras->search.places_left == 0);
    leave_ledger(ledger);
    return !is_done;
}

uint64_t contexts_attend(struct part *part, const Weir__QueueRow *row)
{
    static const Weir__QueueLook all = WEIR__QUEUE_LOOK__INIT;
    struct context_search *search = &part->extras->search;
    if (search->places_left == 0) {
        return NEVER;
    }
    struct run run = {.ledger = part->ledger, .part = part, .row = row};
    struct walk w = {
        .run = &run,
        .part = part,
        .look = &all,
        .ids.high = NEVER,
        .horizon_ms = part_horizon_ms(part),
        .at = {search_order[SEARCH_PLACES - search->places_left], search->key, search->index},
        .harvest.max = 1,
        .steps_max = SEARCH_STEPS,
        .lists_contexts = true};
    if (walk_place(&w)) {
        search->places_left--;
        w.at = (struct position){0};
    } else if (w.status == STATUS_CORRUPT) {
        keys_list_context(part, NULL);
        search->places_left = 0;
    }
    search->key = w.at.key;
    search->index = w.at.index;
    return w.status == STATUS_OK ? part->ledger->now_ms + 1 : part_stall(part);
}

/* ---- history ---- */

/* By an earlier leader whose disk was low. */
static bool is_trimmed(const struct part *part, const struct ref *ref)
{
    const struct ledger_hooks *hooks = &part->ledger->hooks;
    struct bytes record;
    uint64_t next = ref->location + 1;
    return !is_over_stream(part) && ref->location < part->ledger->snapshot.floor &&
           hooks->read(hooks->context, ref->location, &record, &next) == STATUS_NOT_FOUND;
}

static bool walk_record(struct walk *w, struct bytes record, struct range ms)
{
    struct reader from = reader_of(record);
    enum kind kind;
    if (!header_matches(&from, w->part->node.key, &kind) || kind != KIND_GONE ||
        take(&from, U8) != GONE_DELETED) {
        return true;
    }
    uint64_t at_ms = take(&from, U48);
    for (uint64_t i = 0; at_ms >= ms.low && at_ms <= ms.high && from.rest.size > 0; i++) {
        struct source source;
        source_decode(&from, &source);
        if (from.failed) {
            w->status = STATUS_CORRUPT;
            return false;
        }
        if (i < w->at.index) {
            continue;
        }
        if (!may_step(w) ||
            !(is_trimmed(w->part, &source.ref) ||
              list(w, &source.ref, NULL, WEIR__QUEUE_MESSAGE__STATE__DELETED, at_ms))) {
            return false;
        }
        w->steps++;
        w->at.index++;
    }
    return true;
}

static bool walk_records(struct walk *w, uint64_t end, struct range ms)
{
    const struct ledger_hooks *hooks = &w->run->ledger->hooks;
    while (w->at.key < end) {
        struct bytes record;
        uint64_t next = w->at.key + 1;
        if (!may_step(w)) {
            return false;
        }
        enum status status = hooks->read(hooks->context, w->at.key, &record, &next);
        w->status = status == STATUS_NOT_FOUND || status == STATUS_CORRUPT ? STATUS_OK : status;
        if (w->status != STATUS_OK || (status == STATUS_OK && !walk_record(w, record, ms))) {
            return false;
        }
        w->steps++;
        w->at = (struct position){.key = max_u64(next, w->at.key + 1)};
    }
    return true;
}

static bool walk_history(struct walk *w, uint64_t kept_since_ms)
{
    const struct ledger *ledger = w->run->ledger;
    const struct range ms = {.low = max_u64(w->look->since_ms, kept_since_ms),
                             .high = w->look->until_ms != 0 ? w->look->until_ms : NEVER};
    for (uint32_t i = 0; i < ledger->keep_count; i++) {
        const struct keep *keep = &ledger->keeps[i];
        if (keep->ms.high < ms.low || keep->ms.low > ms.high) {
            continue;
        }
        (void)reach(w, keep->offset);
        if (!walk_records(w, i + 1 < ledger->keep_count ? keep[1].offset : ledger->end, ms)) {
            return false;
        }
    }
    return true;
}

/* ---- the call ---- */

NODISCARD static enum status show(struct walk *w)
{
    const Weir__QueueLook *look = w->look;
    w->ids.low = is_over_stream(w->part) ? stream_message_id(look->shard, look->id) : look->id;
    w->ids.high = w->ids.low;
    w->harvest.max = 1;
    w->steps_max = NEVER;
    (void)walk_part(w);
    return w->harvest.count > 0 ? STATUS_OK : w->status;
}

NODISCARD static enum status list_some(struct walk *w, Weir__QueueLookReply *reply)
{
    const Weir__QueueLook *look = w->look;
    struct reader cursor = reader_of(bytes_of(look->cursor.data, look->cursor.len));
    w->at.place = (enum place)take(&cursor, U8);
    w->at.key = take(&cursor, U64);
    w->at.index = take(&cursor, U64);
    if ((look->cursor.len != 0 && look->cursor.len != CURSOR_BYTES) || w->at.place > PLACE_CURSOR) {
        return reject(w->run, STATUS_INVALID, "the cursor is malformed");
    }
    if (look->max_messages == 0 || look->max_messages > LEDGER_ENTRIES_MAX) {
        return reject(w->run, STATUS_INVALID, "a look must ask for 1 to 1,000 messages");
    }
    bool peeks = look->what == WEIR__QUEUE_LOOK__WHAT__PEEK;
    reply->kept_since_ms = peeks ? 0 : space_kept_since_ms(w->run->ledger);
    if (peeks ? walk_part(w) : walk_history(w, reply->kept_since_ms)) {
        return STATUS_OK;
    }
    if (w->steps == 0) { /* else the next call meets the miss or the error */
        return w->status;
    }
    struct fields next = {0};
    add(&next, w->at.place, U8);
    add(&next, w->at.key, U64);
    add(&next, w->at.index, U64);
    reply->cursor = arena_binary_of(w->run->call->arena, fields_bytes(&next));
    return STATUS_OK;
}

enum status handle_queue_look(struct run *run)
{
    const Weir__QueueLook *look = (const Weir__QueueLook *)run->call->request;
    Weir__QueueLookReply *reply = reply_create(run, &weir__queue_look_reply__descriptor);
    if (reply == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (look->what == WEIR__QUEUE_LOOK__WHAT__COUNTS) {
        return handle_queue_counts(run);
    }
    if (look->what == WEIR__QUEUE_LOOK__WHAT__GROUPS) {
        return handle_queue_groups(run);
    }
    if ((unsigned)look->what > WEIR__QUEUE_LOOK__WHAT__GROUPS) {
        return reject(run, STATUS_INVALID, "this kind of look is unknown");
    }
    struct walk w = {.run = run,
                     .part = run->part,
                     .look = look,
                     .keys = {.run = run, .keys = look->keys},
                     .ids.high = NEVER,
                     .group = queue_group_hash(bytes_of_string(look->group)),
                     .horizon_ms = part_horizon_ms(run->part),
                     .harvest.max = look->max_messages,
                     .harvest.max_bytes = LEDGER_REPLY_BYTES_MAX,
                     .steps_max = STEPS_MAX};
    enum status status =
        look->what == WEIR__QUEUE_LOOK__WHAT__SHOW ? show(&w) : list_some(&w, reply);
    reply->messages = w.harvest.messages;
    reply->n_messages = w.harvest.count;
    if (w.harvest.count == 0 && w.keys.needed != NULL) {
        reply->needed_key = w.keys.needed;
    }
    return status;
}
