/* Exact counts. Only pages whose times include now or the limit of retention are read, and the
 * first of the main line. */
#include "broker/queue/core/leader.h"

enum { LONGEST_GROUPS = 5, EXACT_MS = 2000 };

struct tally {
    struct part *part;
    Weir__QueueCounts *counts;
    uint64_t now_ms, horizon_ms, oldest_ms;
    uint64_t due_ms; /* later ones are delayed; what was due once stays so */
    enum status status;
};

static bool is_held(const struct part *part, uint64_t hash)
{
    if (!is_fifo(part)) {
        return false;
    }
    const struct group *group = group_find(part, hash);
    return parents_hold_all(part) || parents_hold(part, hash) ||
           (group != NULL && !list_empty(&group->open) &&
            CONTAINER_OF(group->open.next, struct message, group_node)->state != MESSAGE_VISIBLE);
}

/* `counter`: where it counts once it is due. */
static void tally_ref(struct tally *t, const struct ref *ref, uint64_t *counter)
{
    if (part_has_expired(t->part, ref, t->horizon_ms)) {
        return;
    }
    t->counts->bytes += ref->size;
    if (counter != &t->counts->dead) {
        t->oldest_ms = min_u64(t->oldest_ms, ref_born_ms(ref));
    }
    if (counter != &t->counts->visible) {
        ++*counter;
    } else if (ref->due_ms > t->due_ms) {
        t->counts->delayed++;
    } else {
        t->counts->visible++;
        t->counts->held += is_held(t->part, ref->group);
    }
}

/* How many of `count` values, spread evenly over the range, are at or above `from`. */
static uint64_t share_from(struct range range, uint64_t from, uint64_t count)
{
    if (from <= range.low || from > range.high) {
        return from <= range.low ? count : 0;
    }
    return count * (range.high - from + 1) / (range.high - range.low + 1);
}

static void tally_page(struct tally *t, const struct line *line, uint32_t index, uint64_t *counter)
{
    const struct page *page = line_page(line, index);
    uint32_t taken = line_taken(line, index);
    if (page->born_ms.high < t->horizon_ms) {
        return;
    }
    bool is_mixed =
        page->born_ms.low < t->horizon_ms ||
        (page->born_ms.low < t->part->raised.before_ms && page->id.low < t->part->raised.end) ||
        (page->due_ms.low <= t->due_ms && t->due_ms < page->due_ms.high);
    if (is_mixed || (taken > 0 && page->born_ms.low < t->oldest_ms)) {
        const uint8_t *refs;
        enum status status = fetch_page(t->part, page, &refs);
        if (status == STATUS_OK) {
            for (uint32_t i = taken; i < page->count; i++) {
                struct ref ref;
                ref_at(refs + (size_t)i * REF_BYTES, &ref);
                tally_ref(t, &ref, counter);
            }
            return;
        }
        t->status = t->status == STATUS_MORE ? STATUS_MORE : status;
    }
    t->counts->is_estimate |= is_mixed;
    uint64_t left = page->count - taken;
    uint64_t alive = min_u64(left, share_from(page->born_ms, t->horizon_ms, page->count));
    uint64_t delayed = min_u64(alive, share_from(page->due_ms, t->due_ms + 1, page->count));
    *counter += alive - delayed;
    t->counts->delayed += delayed;
    t->counts->bytes += page->bytes * alive / left;
    if (line->place == PLACE_GROUP && is_held(t->part, line->node.key)) {
        t->counts->held += alive - delayed;
    }
    if (line->place != PLACE_DEAD) {
        t->oldest_ms = min_u64(t->oldest_ms, max_u64(page->born_ms.low, t->horizon_ms));
    }
}

static void tally_cursors(struct tally *t, uint32_t stream)
{
    const struct ledger_hooks *hooks = &t->part->ledger->hooks;
    const struct extras *extras = t->part->extras;
    for (uint32_t i = 0; i < extras->cursor_count; i++) {
        const struct ledger_position position = {.part = t->part->node.key,
                                                 .stream = stream,
                                                 .shard = extras->cursors[i].shard,
                                                 .offset = extras->cursors[i].offset};
        struct ref ref;
        uint64_t lost;
        enum status status = fetch_at_cursor(t->part, stream, extras->cursors[i], &ref, &lost);
        if (status == STATUS_OK) {
            t->oldest_ms = min_u64(t->oldest_ms, ref.sent_ms);
        } else if (status == STATUS_MORE) {
            t->status = STATUS_MORE;
        }
        const struct ledger_backlog backlog = hooks->stream_backlog(hooks->context, &position);
        t->counts->visible += backlog.records;
        t->counts->is_upper_bound |= backlog.is_upper_bound;
        t->counts->is_estimate |= backlog.is_estimate;
    }
}

enum status part_count(struct part *part, const Weir__QueueRow *row, Weir__QueueCounts *out)
{
    struct tally t = {.part = part,
                      .counts = out,
                      .now_ms = part->ledger->now_ms,
                      .horizon_ms = part_horizon_ms(part),
                      .oldest_ms = NEVER,
                      .due_ms = NEVER - 1};
    weir__queue_counts__init(out);
    IDMAP_FOR_EACH (node, &part->open) {
        const struct message *message = (const struct message *)node;
        uint64_t *counter = message->state == MESSAGE_VISIBLE ? &out->visible : &out->in_flight;
        tally_ref(&t, &message->ref, message->dead ? &out->dead : counter);
    }
    for (struct line *line = line_after(part, NULL); line != NULL; line = line_after(part, line)) {
        uint64_t *counter = line->place == PLACE_DEAD ? &out->dead : &out->visible;
        t.due_ms = line->place == PLACE_GROUP ? NEVER - 1 : t.now_ms;
        for (uint32_t i = 0; i < line->page_ring.count; i++) {
            tally_page(&t, line, i, counter);
        }
        for (uint32_t i = 0; i < line->back_ring.count; i++) {
            tally_ref(&t, line_back(line, i), counter);
        }
    }
    t.due_ms = t.now_ms;
    for (uint32_t i = 0; i < part->extras->delayed_count; i++) {
        tally_ref(&t, &part->extras->delayed[i], &out->visible);
    }
    if (row != NULL) {
        tally_cursors(&t, row->stream);
    }
    out->oldest_ms = t.oldest_ms == NEVER ? 0 : min_u64(t.oldest_ms, t.now_ms);
    out->is_upper_bound &= !out->is_estimate;
    return t.status;
}

/* Returns how many there are, the longest first. */
static size_t find_longest(const struct part *part, const struct line **longest)
{
    size_t count = 0;
    IDMAP_FOR_EACH (node, &part->groups) {
        const struct line *line = (const struct line *)node;
        size_t at = count;
        for (; at > 0 && longest[at - 1]->count < line->count; at--) {
            longest[at] = longest[at - 1];
        }
        longest[at] = line;
        count += count < LONGEST_GROUPS && line->count > 0;
    }
    return count;
}

/* Memory has only their hashes, so each name is read from a message. */
NODISCARD static enum status name_groups(struct run *run, Weir__QueueCounts *counts)
{
    struct arena *arena = run->call->arena;
    const struct line *longest[LONGEST_GROUPS + 1];
    size_t count = find_longest(run->part, longest);
    enum status result = STATUS_OK;
    counts->groups = arena_take(arena, LONGEST_GROUPS * sizeof(*counts->groups));
    for (size_t i = 0; counts->groups != NULL && i < count; i++) {
        struct ref ref;
        struct content content;
        enum status status = fetch_ref(longest[i], 0, &ref);
        if (status == STATUS_OK) {
            status = fetch_content(run->part, 0, &ref, &content);
        }
        Weir__QueueCounts__Group *group =
            status == STATUS_OK ? arena_take(arena, sizeof(*group)) : NULL;
        if (group == NULL) {
            result = status;
            continue;
        }
        weir__queue_counts__group__init(group);
        group->name = arena_text_of(arena, content.group);
        group->messages = longest[i]->count;
        counts->groups[counts->n_groups++] = group;
    }
    return result;
}

/* A page that is damaged or slow must not blind an autoscaler: then its share is estimated. */
enum status handle_queue_counts(struct run *run)
{
    const Weir__QueueLook *look = (const Weir__QueueLook *)run->call->request;
    Weir__QueueLookReply *reply = (Weir__QueueLookReply *)run->call->reply;
    bool may_wait = run->ledger->now_ms < run->call->started_ms + EXACT_MS;
    Weir__QueueCounts counts;
    if ((part_count(run->part, run->row, &counts) == STATUS_MORE && may_wait) ||
        (look->details && name_groups(run, &counts) == STATUS_MORE && may_wait)) {
        return STATUS_MORE;
    }
    reply->counts = arena_take(run->call->arena, sizeof(counts));
    if (reply->counts == NULL) {
        return STATUS_NO_MEMORY;
    }
    *reply->counts = counts;
    return STATUS_OK;
}
