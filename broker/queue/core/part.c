/* A part as a whole, its marks and its cursors. */
#include "base/array.h"
#include "broker/queue/core/state.h"

struct part *part_create(struct ledger *ledger, uint64_t id)
{
    struct part *part = malloc(sizeof(*part));
    if (!allocated(ledger, part != NULL)) {
        return NULL;
    }
    const struct idmap empty = {.seed = ledger->options.seed};
    *part = (struct part){.node.key = id,
                          .ledger = ledger,
                          .open = empty,
                          .groups = empty,
                          .attempts = empty,
                          .extras = &ledger->no_extras,
                          .oldest_ms = NEVER,
                          .row_version = NEVER,
                          .used_ms = ledger->now_ms};
    if (!allocated(ledger, idmap_add(&ledger->parts, &part->node))) {
        free(part);
        return NULL;
    }
    line_init(&part->main, part, PLACE_MAIN, 0);
    list_init(&part->transfers);
    list_init(&part->waits);
    list_init(&part->work_node);
    list_push(&ledger->part_list, &part->ledger_node);
    list_push(&ledger->watched, &part->watch_node);
    return part;
}

bool part_extend(struct part *part)
{
    struct ledger *ledger = part->ledger;
    if (part->extras != &ledger->no_extras) {
        return true;
    }
    struct extras *extras = calloc(1, sizeof(*extras));
    if (!allocated(ledger, extras != NULL)) {
        return false;
    }
    extras->runs.seed = ledger->options.seed;
    line_init(&extras->dead, part, PLACE_DEAD, 0);
    part->extras = extras;
    ledger->total.extras++;
    return true;
}

static void free_extras(struct part *part)
{
    struct extras *extras = part->extras;
    if (extras == &part->ledger->no_extras) {
        return;
    }
    dedup_forget(part, NEVER);
    parents_release(extras);
    keys_forget(extras);
    transfers_release(extras);
    free(extras->due_runs.items);
    free(extras->marks);
    free(extras->cursors);
    free(extras);
    part->ledger->total.extras--;
}

void part_clear(struct part *part)
{
    part_expire(part, NEVER);
    while (!list_empty(&part->transfers)) { /* without messages: of an incomplete STATE */
        free(CONTAINER_OF(list_pop(&part->transfers), struct transfer, node));
        part->ledger->total.holders--;
    }
}

void part_destroy(struct part *part)
{
    struct ledger *ledger = part->ledger;
    CHECK(list_empty(&part->waits));
    part_clear(part);
    free_extras(part);
    if (ledger->snapshot_next == &part->ledger_node) {
        ledger->snapshot_next = part->ledger_node.next;
    }
    if (ledger->carry_next == &part->ledger_node) {
        ledger->carry_next = part->ledger_node.next;
    }
    list_remove(&part->ledger_node);
    list_remove(&part->watch_node);
    list_remove(&part->work_node);
    heap_remove(&ledger->part_timers, &part->timer);
    idmap_remove(&ledger->parts, &part->node);
    free(part->timeouts.items);
    free(part->visible[0].items);
    free(part->visible[1].items);
    free(part->ready_groups.items);
    free(part->usage);
    free(part->name);
    free(part);
}

bool part_is_blank(const struct part *part)
{
    const struct extras *extras = part->extras;
    return part->messages == 0 && part->closed_ms == 0 && extras->mark_count == 0 &&
           extras->next_shard == 0 && extras->redrive.task == 0 &&
           dedup_oldest_ms(&extras->dedup) == NEVER;
}

bool part_is_drained(const struct part *part)
{
    return part->closed_ms != 0 && part->messages == 0 && part->extras->cursor_count == 0;
}

void part_count_in(struct part *part, const struct ref *ref)
{
    part->messages++;
    part->bytes += ref->size;
    part->ledger->total.messages++;
    part->ledger->total.bytes += ref->size;
    part->oldest_ms = min_u64(part->oldest_ms, ref_born_ms(ref));
    part->latest_due_ms = max_u64(part->latest_due_ms, ref->due_ms);
}

void part_count_out(struct part *part, uint64_t messages, uint64_t bytes)
{
    CHECK(messages <= part->messages);
    part->messages -= messages;
    part->bytes -= bytes;
    part->ledger->total.messages -= messages;
    part->ledger->total.bytes -= bytes;
    if (part->messages == 0) {
        part->oldest_ms = NEVER;
        part->latest_due_ms = 0;
    }
}

void part_expire(struct part *part, uint64_t before_ms)
{
    IDMAP_FOR_EACH (node, &part->open) {
        struct message *message = (struct message *)node;
        if (before_ms == NEVER ||
            (message->state != MESSAGE_LEAVING && ref_born_ms(&message->ref) < before_ms)) {
            message_remove(part, message);
        }
    }
    for (struct line *line = line_after(part, NULL), *next; line != NULL; line = next) {
        next = line_after(part, line);
        line_expire(line, before_ms);
        line_changed(line);
    }
    delayed_expire(part, before_ms);
}

bool part_describe(struct part *part, struct reader *from)
{
    uint64_t queue = take(from, U64);
    uint64_t kind = take(from, U8);
    part->layout = (uint32_t)take(from, U32);
    uint32_t retention_s = (uint32_t)take(from, U32);
    struct bytes name = take_bytes(from, take(from, U8));
    if (from->failed || kind > WEIR__QUEUE_ROW__KIND__STREAM ||
        (kind != (uint64_t)part->kind && !part_is_blank(part))) {
        return false;
    }
    free(part->name);
    part->name = strndup(name.size == 0 ? "" : (const char *)name.data, name.size);
    part->queue = queue;
    part->kind = (Weir__QueueRow__Kind)kind;
    part->retention_s = retention_s;
    if (part->name != NULL && name.size == strlen(part->name) + U8 + U48 + U48) {
        struct reader tail = reader_of(bytes_of(name.data + name.size - U48 - U48, U48 + U48));
        part->raised.before_ms = take(&tail, U48);
        part->raised.end = take(&tail, U48);
    }
    part->is_opened = true;
    return allocated(part->ledger, part->name != NULL);
}

/* ---- marks ---- */

static uint32_t mark_index(const struct extras *extras, const uint8_t *from)
{
    ARRAY_SEARCH(uint32_t, at, extras->mark_count,
                 memcmp(extras->marks[at].from, from, SOURCE_NAME_BYTES) < 0);
    return at;
}

struct mark *part_find_mark(const struct part *part, const uint8_t *from)
{
    const struct extras *extras = part->extras;
    uint32_t at = mark_index(extras, from);
    bool found =
        at < extras->mark_count && memcmp(extras->marks[at].from, from, SOURCE_NAME_BYTES) == 0;
    return found ? &extras->marks[at] : NULL;
}

uint64_t part_mark_time_at(const struct part *part, uint64_t offset)
{
    return offset == part->extras->timed_offset ? part->extras->timed_ms : 0;
}

bool part_set_mark(struct part *part, const uint8_t *from, uint64_t number, uint64_t arrived_ms,
                   uint64_t newest_ms)
{
    if (!part_extend(part)) {
        return false;
    }
    struct extras *extras = part->extras;
    struct mark *mark = part_find_mark(part, from);
    if (mark == NULL) {
        if (!allocated(part->ledger,
                       ARRAY_ROOM(extras->marks, extras->mark_count, extras->mark_capacity))) {
            return false;
        }
        uint32_t at = mark_index(extras, from);
        mark = &extras->marks[at];
        memmove(mark + 1, mark, (extras->mark_count++ - at) * sizeof(*mark));
        memcpy(mark->from, from, SOURCE_NAME_BYTES);
    }
    mark->number = number;
    mark->newest_ms = newest_ms;
    mark->arrived_ms = arrived_ms;
    extras->oldest_mark_ms =
        extras->mark_count == 1 ? arrived_ms : min_u64(extras->oldest_mark_ms, arrived_ms);
    return true;
}

void part_forget_marks(struct part *part, uint64_t before_ms)
{
    struct extras *extras = part->extras;
    if (extras->mark_count == 0 || before_ms <= extras->oldest_mark_ms) {
        return;
    }
    uint32_t kept = 0;
    extras->oldest_mark_ms = NEVER;
    for (uint32_t i = 0; i < extras->mark_count; i++) {
        if (extras->marks[i].arrived_ms >= before_ms) {
            extras->oldest_mark_ms = min_u64(extras->oldest_mark_ms, extras->marks[i].arrived_ms);
            extras->marks[kept++] = extras->marks[i];
        }
    }
    extras->mark_count = kept;
}

/* ---- cursors ---- */

struct ledger_cursor *part_find_cursor(const struct part *part, uint64_t shard)
{
    const struct extras *extras = part->extras;
    ARRAY_SEARCH(uint32_t, at, extras->cursor_count, extras->cursors[at].shard < shard);
    bool found = at < extras->cursor_count && extras->cursors[at].shard == shard;
    return found ? &extras->cursors[at] : NULL;
}

bool part_add_cursor(struct part *part, struct ledger_cursor cursor)
{
    if (!is_over_stream(part) || cursor.shard < part->extras->next_shard ||
        cursor.shard == UINT32_MAX || !part_extend(part)) {
        return false;
    }
    struct extras *extras = part->extras;
    if (!allocated(part->ledger,
                   ARRAY_ROOM(extras->cursors, extras->cursor_count, extras->cursor_capacity))) {
        return false;
    }
    extras->cursors[extras->cursor_count++] = cursor;
    extras->next_shard = cursor.shard + 1;
    return true;
}
