/* What the active controller does for queues by itself, and adoption. All of it was found on rows
 * that may have changed since: what no longer fits is skipped. */
#include <inttypes.h>
#include <stdio.h>

#include "base/array.h"
#include "base/check.h"
#include "controller/state/command/queues.h"
#include "proto/schema/command_version.h"
#include "proto/schema/queue_unread.h"

enum {
    DUE_AT_ONCE_MAX = 100,
    /* Layout numbers left free after a restore, for layouts that the backup lacks. */
    RESTORE_GAP = 64,
};

/* ---- reports ---- */

/* NULL: no layout has the part. */
static Weir__QueueLayout *layout_of(const Weir__QueueRow *row, uint64_t part, size_t *out_index)
{
    for (size_t l = 0; l < row->n_layouts; l++) {
        for (size_t i = 0; i < row->layouts[l]->n_parts; i++) {
            if (row->layouts[l]->parts[i]->id == part) {
                *out_index = i;
                return row->layouts[l];
            }
        }
    }
    return NULL;
}

/* Whether it had to drop this part, or any in this ledger. */
static bool forget_dropped(Weir__QueueRow *row, uint64_t part, uint64_t ledger)
{
    size_t before = row->n_dropped;
    for (size_t i = before; i-- > 0;) {
        if (row->dropped[i]->id == part || row->dropped[i]->ledger == ledger) {
            queue_list_remove(row->dropped, &row->n_dropped, i);
        }
    }
    return row->n_dropped < before;
}

/* Returns whether there were any. */
static bool forget_foreign_keys(Weir__QueueRow *row, uint64_t part)
{
    size_t before = row->n_foreign_keys;
    for (size_t i = before; i-- > 0;) {
        if (row->foreign_keys[i]->part == part) {
            queue_list_remove(row->foreign_keys, &row->n_foreign_keys, i);
        }
    }
    return row->n_foreign_keys < before;
}

/* The first reported label that the row should have and lacks, or NULL. */
static const char *new_foreign_key(const Weir__QueueRow *row, const Weir__QueueLoads__Part *report)
{
    size_t index = 0;
    const Weir__QueueLayout *layout = layout_of(row, report->part, &index);
    size_t count =
        layout == NULL || queue_part_is_emptied(layout, index) ? 0 : report->n_foreign_keys;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(report->foreign_keys[i], UNREAD_LABEL) != 0 &&
            queue_foreign_key(row, report->part, report->foreign_keys[i]) == NULL) {
            return report->foreign_keys[i];
        }
    }
    return NULL;
}

/* Context labels must not lead to ANY_KEY, which needs an Allow of all keys. */
static bool is_limited(struct queue_change *c, const char *label)
{
    return !key_label_is_context(label) || !command_has_reached(c->db, COMMAND_VERSION_6);
}

void queue_add_label(struct queue_change *c, Weir__QueueRow *row, uint64_t part, const char *label)
{
    Weir__QueueForeignKey *key = queue_message(c, &weir__queue_foreign_key__descriptor);
    key->part = part;
    key->label = queue_text(c, label);
    key->version = row->version;
    queue_list_insert(c, &row->foreign_keys, &row->n_foreign_keys, row->n_foreign_keys, key);
}

static void add_foreign_keys(struct queue_change *c, Weir__QueueRow *row,
                             const Weir__QueueLoads__Part *report)
{
    size_t count = 0;
    for (size_t i = 0; i < row->n_foreign_keys; i++) {
        count += row->foreign_keys[i]->part == report->part &&
                 is_limited(c, row->foreign_keys[i]->label);
    }
    for (const char *label; (label = new_foreign_key(row, report)) != NULL;) {
        bool counts = is_limited(c, label);
        queue_add_label(c, row, report->part,
                        !counts || count < FOREIGN_KEYS_MAX ? label : ANY_KEY);
        count += counts;
    }
}

bool command_queue_report(Weir__QueueRow *row, const Weir__QueueLoads__Part *report)
{
    size_t index = 0;
    Weir__QueueLayout *layout = layout_of(row, report->part, &index);
    bool has_changed = queue_task_report(row, report);
    if (report->drained && layout != NULL && layout->closed_ms != 0) {
        has_changed = has_changed || (layout->drained >> index & 1) == 0;
        layout->drained |= UINT32_C(1) << index;
    }
    if (report->is_empty && report->is_closed && layout != NULL && layout->closed_ms != 0) {
        has_changed = has_changed || !queue_part_is_emptied(layout, index);
        layout->emptied |= UINT32_C(1) << index;
    }
    if (report->is_empty || report->drained) {
        has_changed = forget_foreign_keys(row, report->part) || has_changed;
    }
    if (report->n_foreign_keys == 1 && strcmp(report->foreign_keys[0], UNREAD_LABEL) == 0 &&
        queue_part_is_unread(row, report->part)) {
        queue_list_remove(row->foreign_keys, &row->n_foreign_keys,
                          queue_unread_index(row, report->part));
        has_changed = true;
    }
    return (report->dropped && forget_dropped(row, report->part, 0)) || has_changed ||
           new_foreign_key(row, report) != NULL;
}

/* ---- layouts and ledgers ---- */

static void change_layout(struct queue_change *c, const Weir__CmdQueue__Layout *in)
{
    Weir__QueueRow *row = db_queue_find(c->db, in->queue, "", &c->arena);
    struct db_ledger ledger;
    if (row == NULL || queue_newest(row)->number != in->after ||
        (row->fixed_parts != 0 && row->fixed_parts != in->parts) ||
        !db_ledger_get(c->db, (uint32_t)(queue_newest(row)->parts[0]->ledger >> 32), &ledger)) {
        return;
    }
    bool is_replacement = command_queue_parts(row) == in->parts;
    if (queue_layout_add(c, row, in->parts)) {
        queue_newest(row)->number += is_replacement && ledger.is_restored ? RESTORE_GAP : 0;
        queue_store(c, row);
        queue_layout_event(c, row);
    }
}

static void drop_due_layouts(struct queue_change *c)
{
    Weir__QueueRow *row;
    for (int n = 0;
         n < DUE_AT_ONCE_MAX && (row = db_queue_due(c->db, c->now_ms, &c->arena)) != NULL; n++) {
        for (size_t i = row->n_layouts; i-- > 0;) {
            uint64_t due_ms = queue_layout_due_ms(row, i);
            if (due_ms != 0 && due_ms <= c->now_ms) {
                queue_layout_drop(c, row, i);
            }
        }
        queue_undos_expire(c, row, c->now_ms);
        queue_store(c, row);
    }
}

static void delete_unused_ledger(struct queue_change *c, uint32_t stream)
{
    struct db_ledger ledger;
    Weir__QueueRow *row;
    if (!db_ledger_get(c->db, stream, &ledger) || ledger.parts > 0 ||
        (ledger.is_restored && !c->command->even_restored)) {
        command_refuse(c->result, STATUS_IN_USE, "the ledger holds queues, or is being deleted");
        return;
    }
    if (!c->command->even_restored && c->command->lost_ledger == 0 && queue_undos_need(c, stream)) {
        ledger.unused_ms = c->now_ms; /* it is looked at again later */
        db_ledger_put(c->db, &ledger);
        return;
    }
    queue_ledger_delete(c, stream);
    /* Its leader could not drop these, perhaps because its key is gone. */
    for (uint64_t version = 0;
         (row = db_queue_since(c->db, DB_QUEUES_WITH_DROPS, version, &c->arena)) != NULL;) {
        version = row->version;
        if (forget_dropped(row, 0, db_shard_id(stream, 0))) {
            queue_undos_expire(c, row, 0);
            queue_store(c, row);
        }
        arena_reuse(&c->arena);
    }
}

static void give_up_parts(struct queue_change *c, Weir__QueueRow *row, const struct db_ledger *lost)
{
    for (size_t l = row->n_layouts; l-- > 0 && c->result->status == STATUS_OK;) {
        const Weir__QueueLayout *layout = row->layouts[l];
        for (size_t i = 0; i < layout->n_parts; i++) {
            const Weir__QueuePart *part = layout->parts[i];
            if (part->ledger >> 32 == lost->stream && queue_part_give_up(c, row, l, i, lost)) {
                (void)forget_foreign_keys(row, part->id);
                queue_event(c, row, "has given up its part in ledger %u", lost->stream);
            }
        }
        l = l < row->n_layouts ? l : row->n_layouts; /* several may have gone */
    }
    queue_store(c, row);
}

/* Stops at the first queue that is rejected. */
static void give_up(struct queue_change *c, const struct db_ledger *lost)
{
    for (size_t i = 0; i < c->command->n_losing_queues && c->result->status == STATUS_OK; i++) {
        Weir__QueueRow *row = db_queue_find(c->db, c->command->losing_queues[i], "", &c->arena);
        if (row != NULL) {
            give_up_parts(c, row, lost);
        }
        arena_reuse(&c->arena);
    }
    if (c->result->status == STATUS_OK) {
        delete_unused_ledger(c, lost->stream);
        queue_forget_rejection(c);
    }
}

void queue_forget_rejection(struct queue_change *c)
{
    if (c->result->status == STATUS_NO_MEMORY) {
        db_abort(c->db, STATUS_NO_MEMORY, "out of memory");
    }
    *c->result = (struct db_result){0};
}

void queue_upkeep(struct queue_change *c)
{
    const Weir__CmdQueue *in = c->command;
    for (size_t i = 0; i < in->n_reports; i++) {
        Weir__QueueRow *row = db_queue_get(c->db, in->reports[i]->queue, &c->arena);
        if (row != NULL && command_queue_report(row, in->reports[i])) {
            add_foreign_keys(c, row, in->reports[i]);
            queue_undos_expire(c, row, 0);
            queue_store(c, row);
        }
    }
    for (size_t i = 0; i < in->n_retry_keys; i++) {
        Weir__QueueRow *row = db_queue_find(c->db, in->retry_keys[i], "", &c->arena);
        if (row != NULL && (row->key_status != 0 || in->follow_aliases) &&
            queue_layout_fit(c, row, true)) {
            queue_store(c, row);
        }
        queue_forget_rejection(c);
    }
    if (in->drop_due) {
        drop_due_layouts(c);
    }
    if (in->unused_ledger != 0) {
        delete_unused_ledger(c, in->unused_ledger);
    }
    struct db_ledger lost;
    if (in->lost_ledger != 0 && db_ledger_get(c->db, in->lost_ledger, &lost)) {
        give_up(c, &lost);
    }
    if (in->layout != NULL) {
        change_layout(c, in->layout);
    }
}

/* ---- adoption ---- */

/* With what the part knows. NULL: its stream is gone. */
static Weir__QueueRow *row_for(struct queue_change *c, const Weir__QueueLoads__Orphan *orphan)
{
    Weir__QueueRow *row = queue_new_row(c, orphan->name);
    if (row == NULL) {
        return NULL;
    }
    row->id = orphan->queue;
    if (db_queue_find(c->db, 0, row->name, &c->arena) != NULL) {
        char name[2 * STREAM_NAME_MAX];
        int kept = row->stream == 0 ? 0 : (int)strcspn(row->name, "/") + 1;
        (void)snprintf(name, sizeof(name), "%.*sadopted-%016" PRIx64 "%s", kept, row->name,
                       queue_random_id(c), row->kind == WEIR__QUEUE_ROW__KIND__FIFO ? ".fifo" : "");
        row->name = queue_text(c, name);
    }
    if (row->stream != 0) {
        row->start = WEIR__QUEUE_ROW__START__TRIM_HORIZON; /* for shards without a cursor */
    } else if (orphan->retention_s != 0) {
        row->settings->retention_s = orphan->retention_s;
    }
    return row;
}

/* Only shared ledgers have orphans, so each is a whole layout. If the newest one turns out to be
 * closed, its leader asks for another. */
static bool adopt(struct queue_change *c, const Weir__QueueLoads__Orphan *orphan)
{
    struct db_ledger ledger;
    size_t index;
    if (!db_ledger_get(c->db, (uint32_t)(orphan->ledger >> 32), &ledger) || !ledger.is_restored ||
        ledger.queue != 0 || orphan->queue == 0) {
        return false;
    }
    Weir__QueueRow *row = db_queue_get(c->db, orphan->queue, &c->arena);
    row = row != NULL ? row : row_for(c, orphan);
    if (row == NULL || row->deleted || layout_of(row, orphan->part, &index) != NULL ||
        forget_dropped(row, orphan->part, 0)) {
        return false;
    }
    Weir__QueueLayout *layout = queue_message(c, &weir__queue_layout__descriptor);
    layout->number = orphan->layout;
    queue_part_add(c, layout, &ledger, orphan->part);
    ARRAY_SEARCH(size_t, at, row->n_layouts, row->layouts[at]->number < layout->number);
    if (at < row->n_layouts) {
        layout->closed_ms = c->now_ms;
    } else {
        if (at > 0) {
            queue_newest(row)->closed_ms = c->now_ms;
        }
        row->fixed_parts = 0;
        row->key_status = 0;
        row->settings->keep_s = ledger.keep_s;
        row->settings->key = queue_text(c, ledger.key);
        row->settings->managed_encryption = ledger.key[0] == '\0';
    }
    queue_list_insert(c, &row->layouts, &row->n_layouts, at, layout);
    queue_store_restored(c, row);
    queue_event(c, row, "has adopted a part");
    return true;
}

void queue_adopt(struct queue_change *c, Weir__QueueResult *out)
{
    out->adopted = arena_take(&c->arena, (c->command->n_orphans + 1) * sizeof(*out->adopted));
    CHECK(out->adopted != NULL);
    for (size_t i = 0; i < c->command->n_orphans; i++) {
        if (adopt(c, c->command->orphans[i])) {
            out->adopted[out->n_adopted++] = c->command->orphans[i]->queue;
        }
        queue_forget_rejection(c);
    }
}
