/* What a part takes from its queue's row and from the broker's conditions. */
#include "broker/queue/core/leader.h"

static bool locate(const Weir__QueueRow *row, uint64_t part, size_t *layout, size_t *index)
{
    if (row == NULL || row->settings == NULL ||
        (unsigned)row->kind > WEIR__QUEUE_ROW__KIND__STREAM) {
        return false;
    }
    for (size_t i = row->n_layouts; i-- > 0;) {
        for (size_t j = 0; j < row->layouts[i]->n_parts; j++) {
            if (row->layouts[i]->parts[j]->id == part) {
                *layout = i;
                *index = j;
                return true;
            }
        }
    }
    return false;
}

/* The row says what had expired under earlier leaders. It applies only when the log gets the raise, so
 * never to a message that was stored under the new retention, whatever its time. */
static void inherit_expiry(struct part *part, const Weir__QueueRow *row)
{
    if (!part->expired.is_pending && row->expired_ms > part->expired.before_ms &&
        row->raised_ms <= part->ledger->now_ms + CLOCK_TOLERANCE_MS) {
        part->expired.before_ms = row->expired_ms;
        part->expired.end = part->ledger->end;
    }
}

/* Some expired messages cannot be removed at once, so the description says which they are. */
static void note_raise(struct part *part, const Weir__QueueRow *row)
{
    /* The log may have missed a raise. What a longer retention had expired, its own has too. */
    if (part->retention_s != 0 &&
        row->raised_ms - row->expired_ms >= part->retention_s * UINT64_C(1000)) {
        inherit_expiry(part, row);
    }
    if (part->messages > 0 && !is_over_stream(part) &&
        part->expired.before_ms > part->raised.before_ms) {
        part->raised.before_ms = part->expired.before_ms;
        part->raised.end = part->expired.end;
    }
}

/* The log has the description, so that a part whose row is lost still expires and can be adopted. */
static void describe(struct part *part, const Weir__QueueRow *row, uint32_t layout)
{
    const struct ledger_hooks *hooks = &part->ledger->hooks;
    uint32_t retention_s =
        is_over_stream(part)
            ? (uint32_t)(hooks->stream_retention_ms(hooks->context, row->stream) / 1000)
            : row->settings->retention_s;
    bool is_renamed = part->name == NULL || part->queue != row->id || part->layout != layout;
    if (is_renamed) {
        free(part->name);
        part->name = strndup(row->name, LEDGER_TEXT_MAX);
        part->queue = row->id;
        part->layout = layout;
        (void)allocated(part->ledger, part->name != NULL);
    }
    if (retention_s > part->retention_s) {
        note_raise(part, row);
    }
    if (!part->is_opened) {
        part->retention_s = retention_s;
    } else if (is_renamed || retention_s != part->retention_s) {
        emit_description(part, KIND_DESCRIBE, retention_s);
    }
}

static bool follow(struct part *part, const Weir__QueueRow *row)
{
    size_t layout = 0, index = 0;
    bool is_listed = locate(row, part->node.key, &layout, &index) && row->kind == part->kind;
    if (is_listed) {
        clock_follow(part, row->settings);
    }
    part_advance(part);
    if (!is_listed) {
        return false;
    }
    uint32_t former_retention_s = part->retention_s;
    describe(part, row, row->layouts[layout]->number);
    upkeep_follow_retention(part, part->retention_s > former_retention_s);
    if (layout + 1 < row->n_layouts && part->closed_ms == 0) {
        struct fields close = {0};
        add(&close, max_u64(part->ledger->now_ms, 1), U48);
        emit_record(part, KIND_CLOSE, &close);
    }
    if (row->version != part->row_version) {
        part->row_version = row->version;
        part->may_have_spent = true;
        parents_update(part, row, layout, index);
    }
    return !has_failed(part->ledger);
}

const Weir__QueueRow *part_refresh(struct part *part)
{
    const struct ledger_hooks *hooks = &part->ledger->hooks;
    const Weir__QueueRow *row = hooks->row(hooks->context, part->queue);
    return follow(part, row) ? row : NULL;
}

struct part *part_obtain(struct ledger *ledger, uint64_t queue, uint64_t id,
                         const Weir__QueueRow **row)
{
    if (has_failed(ledger) || id == 0) {
        return NULL;
    }
    *row = ledger->hooks.row(ledger->hooks.context, queue);
    struct part *part = part_find(ledger, id);
    if (part == NULL) {
        size_t layout, index;
        part = locate(*row, id, &layout, &index) ? part_create(ledger, id) : NULL;
        if (part == NULL) {
            return NULL;
        }
        part->kind = (*row)->kind;
    }
    part->used_ms = ledger->now_ms;
    part_mark_dirty(part);
    return follow(part, *row) ? part : NULL;
}

uint64_t part_horizon_ms(const struct part *part)
{
    bool expires =
        part->ledger->conditions.clock_confirmed && part->retention_s != 0 && !part->is_dormant;
    return expires ? time_ago(part->ledger, (uint64_t)part->retention_s * 1000) : 0;
}

bool part_has_expired(const struct part *part, const struct ref *ref, uint64_t horizon_ms)
{
    uint64_t born_ms = ref_born_ms(ref);
    return born_ms < horizon_ms ||
           (born_ms < part->raised.before_ms && ref->id < part->raised.end) ||
           (part->expired.is_pending && ref->id < part->expired.end &&
            born_ms < part->expired.before_ms);
}
