/* What a ledger reports of itself: for metrics, for the controllers, and for tests. */
#include "base/sha256.h"
#include "broker/queue/core/leader.h"

static bool report(const struct part *part, struct ledger_part *out)
{
    if (part == NULL || has_failed(part->ledger)) {
        return false;
    }
    const struct extras *extras = part->extras;
    bool drained = part_is_drained(part);
    *out = (struct ledger_part){
        .id = part->node.key,
        .queue = part->queue,
        .name = part->name,
        .kind = part->kind,
        .layout = part->layout,
        .retention_s = part->retention_s,
        .is_dormant = part->is_dormant,
        .messages = part->is_dormant ? 0 : part->messages,
        .bytes = part->is_dormant ? 0 : part->bytes,
        .open = part->is_dormant ? 0 : part->open.count,
        .runs = extras->runs.count,
        .waits = part->wait_count,
        .cursors = extras->cursor_count,
        .next_shard = extras->next_shard,
        .closed_ms = part->closed_ms,
        .used_ms = part->used_ms,
        .oldest_ms = part->oldest_ms,
        .drained = drained,
        .is_empty = part->messages == 0 && part->written_end <= part->ledger->commit,
        .foreign_keys = extras->foreign_keys,
        .foreign_key_count = part->messages > 0 ? extras->foreign_key_count : 0,
        .committed = (drained ? part->written_end : part->ordered_end) <= part->ledger->commit,
        .limit = budget_reached(part),
        .redrive_task = extras->redrive.task,
        .redrive_moved = extras->redrive.moved,
        .redrive_total = extras->redrive.total,
        .redrive_state = extras->redrive.state,
        .counters = part->counters};
    if (!list_empty(&part->transfers)) {
        const struct transfer *first = CONTAINER_OF(part->transfers.next, struct transfer, node);
        const struct aim *aim = &first->aim;
        out->transfer_number = transfer_number(first);
        out->transfer_ms = aim->since_ms;
        /* A cancelled task ends when its last messages have arrived. */
        if (aim->redrive || redrive_is_moving(part)) {
            out->redrive_state = LEDGER_REDRIVE_RUNNING;
        }
    }
    return true;
}

bool ledger_find_part(const struct ledger *ledger, uint64_t part, struct ledger_part *out)
{
    check_ledger_home(ledger);
    return report(part_find(ledger, part), out);
}

bool ledger_next_part(const struct ledger *ledger, uint64_t after, struct ledger_part *out)
{
    check_ledger_home(ledger);
    const struct part *previous = part_find(ledger, after);
    CHECK(after == 0 || previous != NULL);
    struct list *next = previous != NULL ? previous->ledger_node.next : ledger->part_list.next;
    return next != &ledger->part_list && report(CONTAINER_OF(next, struct part, ledger_node), out);
}

bool ledger_find_cursor(const struct ledger *ledger, uint64_t part, uint32_t shard,
                        struct ledger_cursor *out)
{
    check_ledger_home(ledger);
    struct part *found = part_find(ledger, part);
    const struct ledger_cursor *cursor = found == NULL ? NULL : part_find_cursor(found, shard);
    if (cursor != NULL) {
        *out = *cursor;
    }
    return cursor != NULL;
}

bool ledger_next_watched(const struct ledger *ledger, uint64_t after, struct ledger_part *out)
{
    check_ledger_home(ledger);
    const struct part *previous = part_find(ledger, after);
    CHECK(after == 0 || (previous != NULL && !previous->is_resting));
    struct list *next = previous != NULL ? previous->watch_node.next : ledger->watched.next;
    return next != &ledger->watched && report(CONTAINER_OF(next, struct part, watch_node), out);
}

void ledger_count(struct ledger *ledger, uint64_t now_ms, uint64_t part, Weir__QueueCounts *out)
{
    enter_ledger(ledger, now_ms);
    struct part *found = part_find(ledger, part);
    weir__queue_counts__init(out);
    if (found != NULL && !has_failed(ledger)) {
        part_advance(found);
        (void)part_count(found, ledger->hooks.row(ledger->hooks.context, found->queue), out);
    }
    leave_ledger(ledger);
}

void ledger_stats(const struct ledger *ledger, struct ledger_stats *out)
{
    check_ledger_home(ledger);
    *out = (struct ledger_stats){.end = ledger->end,
                                 .parts = ledger->parts.count,
                                 .open = ledger->total.open,
                                 .live_bytes = space_live_bytes(ledger),
                                 .memory_bytes = budget_memory_bytes(ledger),
                                 .needed_from = ledger->snapshot.floor,
                                 .kept_from = space_kept_from(ledger),
                                 .floor = space_floor(ledger),
                                 .dormant_floor =
                                     ledger->dormant.parts > 0 ? ledger->dormant.floor : NEVER,
                                 .carried_bytes = ledger->carried_bytes,
                                 .snapshots = ledger->snapshots,
                                 .snapshot_bytes = ledger->snapshot.bytes};
}

struct digest {
    struct state_sink sink;
    struct sha256 hash;
};

static void on_digest_entry(struct state_sink *sink, struct bytes fields, struct bytes text)
{
    struct digest *digest = CONTAINER_OF(sink, struct digest, sink);
    sha256_add(&digest->hash, fields);
    if (text.size > 0) {
        sha256_add(&digest->hash, text);
    }
}

static uint64_t finish_hash(struct sha256 *hash, uint64_t salt)
{
    uint8_t bytes[SHA256_BYTES];
    sha256_end(hash, bytes);
    return idmap_mix(get_u64(bytes) ^ salt);
}

uint64_t ledger_digest(struct ledger *ledger)
{
    check_ledger_home(ledger);
    if (has_failed(ledger)) {
        return 0;
    }
    struct sha256 keeps = sha256_begin();
    for (uint32_t i = 0; i < ledger->keep_count; i++) {
        struct fields entry = {0};
        keep_encode(&entry, &ledger->keeps[i]);
        sha256_add(&keeps, fields_bytes(&entry));
    }
    uint64_t sum = finish_hash(&keeps, ledger->kept_since_ms);
    LIST_FOR_EACH (node, &ledger->part_list) {
        struct part *part = CONTAINER_OF(node, struct part, ledger_node);
        if (!part_is_blank(part) && part != ledger->load.part) {
            struct digest digest = {
                .sink.entry = on_digest_entry, .sink.part = part, .hash = sha256_begin()};
            state_encode_part(&digest.sink);
            sum += finish_hash(&digest.hash, part->node.key);
        }
    }
    return sum;
}
