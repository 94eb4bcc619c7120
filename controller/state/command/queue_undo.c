/* Deletions and purges of archived queues, which can be undone (docs/internals/queues.md, M16).
 *
 * Both move the queue's layouts into a QueueUndo of its row. Their parts are listed as dropped, but
 * dormant: a leader keeps their state, and the archive their messages. The undo puts the layouts back.
 * After a purge they are then closed ones, so their messages come before those that were sent since. */
#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/queues.h"
#include "controller/state/command/teams.h"
#include "proto/schema/command_version.h"

enum {
    UNDOS_MAX = 16,           /* of one queue */
    DORMANT_ROWS_MAX = 10000, /* queues with dormant parts, which take memory at their leaders */
};

static uint32_t ledger_of(const Weir__QueuePart *part)
{
    return (uint32_t)(part->ledger >> 32);
}

/* Its place in row->dropped; n_dropped: its leader has found it empty, or has given it up. */
static size_t find_dormant(const Weir__QueueRow *row, const Weir__QueuePart *part)
{
    size_t at = 0;
    while (at < row->n_dropped && row->dropped[at]->id != part->id) {
        at++;
    }
    return at;
}

static bool layout_is_dormant(const Weir__QueueRow *row, const Weir__QueueLayout *layout)
{
    for (size_t i = 0; i < layout->n_parts; i++) {
        if (find_dormant(row, layout->parts[i]) < row->n_dropped) {
            return true;
        }
    }
    return false;
}

static bool is_deletion(const Weir__QueueRow *row, size_t index)
{
    return row->deleted && index + 1 == row->n_undos;
}

/* ---- the end of undos ---- */

static void give_up_undo(struct queue_change *c, Weir__QueueRow *row, size_t index)
{
    const Weir__QueueUndo *undo = row->undos[index];
    if (is_deletion(row, index)) {
        queue_delete(c, row);
        return;
    }
    for (size_t l = 0; l < undo->n_layouts; l++) {
        for (size_t i = 0; i < undo->layouts[l]->n_parts; i++) {
            size_t at = find_dormant(row, undo->layouts[l]->parts[i]);
            if (at < row->n_dropped) {
                row->dropped[at]->is_dormant = false;
            }
        }
    }
    queue_list_remove(row->undos, &row->n_undos, index);
}

void queue_undos_expire(struct queue_change *c, Weir__QueueRow *row, uint64_t now_ms)
{
    for (size_t i = 0; i < row->n_undos;) {
        const Weir__QueueUndo *undo = row->undos[i];
        bool has_content = is_deletion(row, i);
        for (size_t l = 0; l < undo->n_layouts; l++) {
            has_content = has_content || layout_is_dormant(row, undo->layouts[l]);
        }
        if (has_content && now_ms < undo->until_ms) {
            i++;
        } else {
            give_up_undo(c, row, i);
        }
    }
}

bool queue_undos_need(struct queue_change *c, uint32_t ledger)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__QueueRow *row;
    bool needs = false;
    for (uint64_t version = 0;
         !needs && (row = db_queue_since(c->db, DB_QUEUES_WITH_DROPS, version, &arena)) != NULL;
         arena_reuse(&arena)) {
        version = row->version;
        for (size_t u = 0; u < row->n_undos; u++) {
            for (size_t l = 0; l < row->undos[u]->n_layouts; l++) {
                const Weir__QueueLayout *layout = row->undos[u]->layouts[l];
                for (size_t i = 0; i < layout->n_parts; i++) {
                    needs = needs || ledger_of(layout->parts[i]) == ledger;
                }
            }
        }
    }
    return needs;
}

/* The oldest undos give way. */
static void make_room(struct queue_change *c, Weir__QueueRow *row)
{
    if (row->n_undos == UNDOS_MAX) {
        queue_event(c, row, "has %d purges that can be undone: the oldest is given up", UNDOS_MAX);
        give_up_undo(c, row, 0);
    }
    Weir__QueueRow *other = NULL;
    for (uint64_t version = 0;
         db_queues_with_drops(c->db) >= DORMANT_ROWS_MAX &&
         (other = db_queue_since(c->db, DB_QUEUES_WITH_DROPS, version, &c->arena)) != NULL;) {
        version = other->version;
        if (other->n_undos > 0 && other->id != row->id) {
            queue_event(c, other, "has nothing to undo any more: that is kept for %d queues",
                        DORMANT_ROWS_MAX);
            queue_undos_expire(c, other, UINT64_MAX);
            queue_store(c, other);
            return;
        }
    }
}

/* ---- deleting and purging ---- */

/* How long it could be undone; 0: not at all. */
static uint64_t undo_life_ms(struct db *db, const Weir__QueueRow *row)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    return settings != NULL && settings->archive != NULL &&
                   settings->command_version >= COMMAND_VERSION_9 &&
                   archive_stream_since_ms(db, ledger_of(queue_newest(row)->parts[0])) != 0
               ? settings->archive->keep_ms
               : 0;
}

/* Leaves the row without layouts. */
static void take_layouts(struct queue_change *c, Weir__QueueRow *row, uint64_t life_ms)
{
    make_room(c, row);
    Weir__QueueUndo *undo = queue_message(c, &weir__queue_undo__descriptor);
    undo->time_ms = c->now_ms;
    undo->until_ms = c->now_ms + life_ms;
    undo->layouts = row->layouts;
    undo->n_layouts = row->n_layouts;
    undo->foreign_keys = row->foreign_keys;
    undo->n_foreign_keys = row->n_foreign_keys;
    row->n_layouts = row->n_foreign_keys = 0;
    for (size_t l = 0; l < undo->n_layouts; l++) {
        for (size_t i = 0; i < undo->layouts[l]->n_parts; i++) {
            Weir__QueuePart *dormant = queue_message(c, &weir__queue_part__descriptor);
            *dormant = *undo->layouts[l]->parts[i];
            dormant->is_dormant = true;
            queue_part_retire(c, row, dormant);
        }
    }
    queue_list_insert(c, &row->undos, &row->n_undos, row->n_undos, undo);
}

bool queue_delete_for_now(struct queue_change *c, Weir__QueueRow *row)
{
    uint64_t life_ms = undo_life_ms(c->db, row);
    if (life_ms != 0) {
        take_layouts(c, row, life_ms);
        row->deleted = true;
    }
    return life_ms != 0;
}

/* The new parts are in the same ledgers, so a purge needs no placement, and works on full disks. */
bool queue_purge(struct queue_change *c, Weir__QueueRow *row)
{
    if (row->kind == WEIR__QUEUE_ROW__KIND__STREAM) {
        return QUEUE_REJECT(c, STATUS_INVALID, "A queue over a stream cannot be purged.");
    }
    const Weir__QueueLayout *old = queue_newest(row);
    Weir__QueueLayout *layout = queue_message(c, &weir__queue_layout__descriptor);
    layout->number = old->number + 1;
    layout->dedicated = old->dedicated;
    layout->key_name = old->key_name;
    for (size_t i = 0; i < old->n_parts; i++) {
        struct db_ledger ledger = {.stream = ledger_of(old->parts[i])};
        (void)db_ledger_get(c->db, ledger.stream, &ledger);
        queue_part_add(c, layout, &ledger, queue_random_id(c));
    }
    take_layouts(c, row, undo_life_ms(c->db, row));
    queue_list_insert(c, &row->layouts, &row->n_layouts, 0, layout);
    queue_event(c, row, "was purged");
    return true;
}

/* ---- what can be undone ---- */

/* Whether the archive has had the layout's ledgers ever since the undo began. */
static bool is_archived(struct db *db, const Weir__QueueUndo *undo, const Weir__QueueLayout *layout)
{
    for (size_t i = 0; i < layout->n_parts; i++) {
        struct db_ledger ledger;
        uint64_t since_ms = archive_stream_since_ms(db, ledger_of(layout->parts[i]));
        if (!db_ledger_get(db, ledger_of(layout->parts[i]), &ledger) || since_ms == 0 ||
            since_ms > undo->time_ms) {
            return false;
        }
    }
    return true;
}

/* Over a stream, the shards of a missing layout would fall to another. */
static bool comes_back(struct db *db, const Weir__QueueRow *row, const Weir__QueueUndo *undo,
                       const Weir__QueueLayout *layout)
{
    return (row->stream != 0 || layout_is_dormant(row, layout)) && is_archived(db, undo, layout);
}

bool command_queue_describe_undo(struct db *db, const Weir__QueueRow *row, size_t index,
                                 uint64_t now_ms, Weir__ArchiveUndos__Item *out)
{
    const Weir__QueueUndo *undo = row->undos[index];
    if (row->settings == NULL || now_ms >= undo->until_ms) {
        return false;
    }
    weir__archive_undos__item__init(out);
    out->kind = is_deletion(row, index) ? WEIR__ARCHIVE_UNDOS__KIND__DELETED_QUEUE
                                        : WEIR__ARCHIVE_UNDOS__KIND__PURGED_QUEUE;
    out->name = row->name;
    out->time_ms = undo->time_ms;
    out->until_ms = undo->until_ms;
    out->stream = row->stream;
    out->is_empty = true;
    for (size_t l = 0; l < undo->n_layouts; l++) {
        out->is_empty = out->is_empty && !comes_back(db, row, undo, undo->layouts[l]);
    }
    out->retention_s = out->new_retention_s = row->settings->retention_s;
    if (row->stream == 0 && !out->is_empty) {
        out->new_retention_s =
            archive_retention_after_s(out->retention_s, now_ms - min_u64(now_ms, undo->time_ms));
    }
    return is_deletion(row, index) || !out->is_empty;
}

Weir__QueueRow *command_queue_find_undo(struct db *db, const char *name, uint64_t now_ms,
                                        struct arena *arena)
{
    AUTO(arena_release) struct arena scratch = {0};
    Weir__ArchiveUndos__Item item;
    const Weir__QueueRow *row;
    uint64_t id = 0, time_ms = 0;
    for (uint64_t version = 0;
         (row = db_queue_since(db, DB_QUEUES_WITH_DUE, version, &scratch)) != NULL;
         arena_reuse(&scratch)) {
        version = row->version;
        if (row->n_undos > 0 && strcmp(row->name, name) == 0 &&
            command_queue_describe_undo(db, row, row->n_undos - 1, now_ms, &item) &&
            item.time_ms >= time_ms) {
            id = row->id;
            time_ms = item.time_ms;
        }
    }
    return id == 0 ? NULL : db_queue_get(db, id, arena);
}

static bool may_have_name(struct queue_change *c, const Weir__QueueRow *row, const char *name)
{
    if (!row->deleted) {
        return strcmp(name, row->name) == 0 ||
               QUEUE_REJECT(c, STATUS_INVALID, "the messages of a purge return to their own queue");
    }
    struct db_stream stream;
    if (row->stream != 0 &&
        (!db_stream_get(c->db, row->stream, &stream) || stream.state == DB_STREAM_DELETING)) {
        return QUEUE_REJECT(c, STATUS_NOT_FOUND,
                            "the stream of queue %s was deleted: undo that first", row->name);
    }
    const Weir__QueueRow *named = queue_new_row(c, name);
    if (named == NULL) {
        return false;
    }
    if (named->kind != row->kind || named->stream != row->stream) {
        return QUEUE_REJECT(c, STATUS_INVALID, "the queue needs a name of its kind: pass --as %s%s",
                            row->stream != 0 ? stream.name : "NAME",
                            row->stream != 0                           ? "/NAME"
                            : row->kind == WEIR__QUEUE_ROW__KIND__FIFO ? ".fifo"
                                                                       : "");
    }
    return db_queue_find(c->db, 0, name, &c->arena) == NULL ||
           QUEUE_REJECT(
               c, STATUS_EXISTS,
               "there is another queue %s now: choose a name for the deleted one with --as", name);
}

bool command_queue_may_undo(struct db *db, const Weir__QueueRow *row, const char *name,
                            struct db_result *result)
{
    struct queue_change c = {.db = db, .result = result};
    rng_init(&c.rng, 1);
    bool may = may_have_name(&c, row, name);
    arena_release(&c.arena);
    return may;
}

/* ---- undoing ---- */

/* Until a leader has carried the messages back, they may be only in the archive (A11). */
static void wake_part(struct queue_change *c, Weir__QueueRow *row, const Weir__QueuePart *part)
{
    struct db_ledger ledger;
    size_t at = find_dormant(row, part);
    AUTO(attributes_free) Weir__StreamAttributes *a = db_attributes_get(c->db, ledger_of(part));
    if (a == NULL || !db_ledger_get(c->db, ledger_of(part), &ledger)) {
        db_abort(c->db, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    if (at < row->n_dropped) {
        queue_list_remove(row->dropped, &row->n_dropped, at);
    }
    ledger.parts++;
    ledger.unused_ms = 0;
    db_ledger_put(c->db, &ledger);
    a->archive_held_ms = max_u64(a->archive_held_ms, row->undos[row->n_undos - 1]->time_ms);
    db_attributes_put(c->db, ledger.stream, a);
}

static void return_layouts(struct queue_change *c, Weir__QueueRow *row)
{
    const Weir__QueueUndo *undo = row->undos[row->n_undos - 1];
    for (size_t l = 0; l < undo->n_layouts; l++) {
        Weir__QueueLayout *layout = undo->layouts[l];
        if (!comes_back(c->db, row, undo, layout)) {
            continue;
        }
        for (size_t i = 0; i < layout->n_parts; i++) {
            wake_part(c, row, layout->parts[i]);
        }
        ARRAY_SEARCH(size_t, at, row->n_layouts, row->layouts[at]->number < layout->number);
        if (at < row->n_layouts && layout->closed_ms == 0) {
            layout->closed_ms = c->now_ms;
        }
        queue_list_insert(c, &row->layouts, &row->n_layouts, at, layout);
    }
    for (size_t i = 0; i < undo->n_foreign_keys; i++) {
        queue_add_label(c, row, undo->foreign_keys[i]->part, undo->foreign_keys[i]->label);
    }
}

/* A deleted queue whose newest layout does not come back needs a new one. That alone can fail, so it
 * goes first. */
static bool may_return(struct queue_change *c, Weir__QueueRow *row)
{
    const Weir__QueueUndo *undo = row->undos[row->n_undos - 1];
    const Weir__QueueLayout *newest = undo->layouts[undo->n_layouts - 1];
    const struct share_claim claim = {SHARED_QUEUES,
                                      db_queue_totals(c->db)->count,
                                      1,
                                      c->command->queues_max,
                                      row->name,
                                      row->tags,
                                      row->n_tags};
    if (claim.used >= claim.limit) {
        return QUEUE_REJECT(c, STATUS_LIMIT,
                            "the cluster has its limit of %u queues: raise queues-max in the "
                            "controllers' configuration",
                            c->command->queues_max);
    }
    if (!teams_allow_share(c->db, claim, c->result)) {
        return false;
    }
    if (comes_back(c->db, row, undo, newest)) {
        return true;
    }
    if (!queue_layout_add(c, row, row->fixed_parts)) {
        return false;
    }
    queue_newest(row)->number = newest->number + 1;
    return true;
}

void queue_undo(struct queue_change *c)
{
    const Weir__CmdQueue__Undo *in = c->command->undo;
    Weir__QueueRow *row = db_queue_get(c->db, in->queue, &c->arena);
    Weir__ArchiveUndos__Item item;
    if (row == NULL || row->n_undos == 0 || row->undos[row->n_undos - 1]->time_ms != in->time_ms ||
        !command_queue_describe_undo(c->db, row, row->n_undos - 1, c->now_ms, &item)) {
        command_refuse(c->result, STATUS_STALE,
                       "the queue was changed at the same time: try again");
        return;
    }
    if (!may_have_name(c, row, in->name)) {
        return;
    }
    row->name = in->name;
    if (row->deleted && !may_return(c, row)) {
        return;
    }
    return_layouts(c, row);
    queue_event(c, row, "was %s, and gets its messages back from the archive",
                row->deleted ? "deleted" : "purged");
    row->deleted = false;
    give_up_undo(c, row, row->n_undos - 1); /* with the parts that have not come back */
    row->settings->retention_s = (uint32_t)min_u64(item.new_retention_s, UINT32_MAX);
    if (row->raised_ms > item.time_ms) { /* dormant messages had not expired at that raise */
        row->raised_ms = row->expired_ms = 0;
    }
    row->changed_ms = c->now_ms;
    queue_store(c, row);
    Weir__QueueResult out = WEIR__QUEUE_RESULT__INIT;
    out.queue = row->id;
    command_answer(c->result, &out.base);
}
