/* The layouts of a queue, and the ledgers that hold their parts. A ledger is a stream of one shard
 * that never expires. It is created here without a data key, and takes no records until the active
 * controller has given it one. */
#include "base/check.h"
#include "base/cleanup.h"
#include "base/stream_name.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/place.h"
#include "controller/state/command/queues.h"
#include "controller/state/keyring.h"
#include "proto/schema/command_version.h"
#include "proto/schema/queue_keys.h"

enum {
    SHARED_PER_BROKER = 2, /* with the default key and `keep`; otherwise one in all */
    LEDGERS_MAX = 5000,
    ALL_PARTS_MAX = 64, /* of a queue, closed ones included */
    LAYOUT_NUMBER_MAX = 29000,
    DEDUPLICATION_MS = 6 * 60 * 1000, /* the five minutes of a FIFO queue, and a margin */
    CLOSED_MS = DAY_MS, /* longer than any handle is in flight, and any call is retried */
};

/* ---- ledgers ---- */

static enum status place_ledgers(struct db *db, struct place *alive, uint32_t count,
                                 struct placement_choice *out, struct error *error)
{
    if (db_ledger_count(db) + count > LEDGERS_MAX) {
        return error_set(error, STATUS_LIMIT, "the cluster has its limit of %d", LEDGERS_MAX);
    }
    return place_hidden(db, alive, count, out, error);
}

static void create_stream(struct queue_change *c, const struct place *alive,
                          const struct placement_choice *choice, struct db_ledger *ledger)
{
    struct db_stream stream = {.shard_count = 1};
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    attributes.ledger_keep_s = ledger->keep_s;
    attributes.encrypted = ledger->is_encrypted;
    if (ledger->is_encrypted) {
        attributes.key_id = queue_text(c, ledger->key[0] != '\0' ? ledger->key : RING_QUEUES_ALIAS);
    }
    place_hidden_stream(c->db, alive, choice, LEDGER_NAME_PREFIX, &stream);
    db_attributes_put(c->db, stream.id, &attributes);
    archive_cover_new(c->db, stream.id);
    ledger->stream = stream.id;
}

void queue_ledger_delete(struct queue_change *c, uint32_t stream)
{
    struct db_stream row;
    db_ledger_delete(c->db, stream);
    if (db_stream_get(c->db, stream, &row)) {
        command_drop_stream(c->db, &row);
        command_finish_deletions(c->db);
    }
}

/* ---- parts ---- */

void queue_part_add(struct queue_change *c, Weir__QueueLayout *layout, struct db_ledger *ledger,
                    uint64_t id)
{
    Weir__QueuePart *part = queue_message(c, &weir__queue_part__descriptor);
    part->id = id;
    part->ledger = db_shard_id(ledger->stream, 0);
    queue_list_insert(c, &layout->parts, &layout->n_parts, layout->n_parts, part);
    ledger->parts++;
    ledger->unused_ms = 0;
    db_ledger_put(c->db, ledger);
}

static bool is_avoided(const Weir__CmdQueue *command, uint32_t stream)
{
    for (size_t i = 0; i < command->n_avoided_ledgers; i++) {
        if (command->avoided_ledgers[i] == stream) {
            return true;
        }
    }
    return stream == command->lost_ledger;
}

/* As db_ledger_emptiest(), but never one that the command avoids. */
static uint32_t choose_shared(struct queue_change *c, struct db_ledger *chosen)
{
    uint32_t count = db_ledger_emptiest(c->db, chosen);
    if (count == 0 || !is_avoided(c->command, chosen->stream)) {
        return count;
    }
    count = 0;
    for (struct db_ledger other = {0}; db_ledger_next(c->db, other.stream, &other);) {
        struct db_shard shard;
        if (other.queue == 0 && other.keep_s == chosen->keep_s &&
            other.is_encrypted == chosen->is_encrypted && strcmp(other.key, chosen->key) == 0 &&
            !is_avoided(c->command, other.stream) &&
            db_shard_get(c->db, db_shard_id(other.stream, 0), &shard) &&
            (shard.leader.broker != 0 || !shard.granted)) {
            *chosen = count == 0 || other.parts < chosen->parts ? other : *chosen;
            count++;
        }
    }
    return count;
}

/* In ledgers like `kind`. A shared one that exists will do if no new one can be placed. */
static bool add_parts(struct queue_change *c, Weir__QueueLayout *layout,
                      const struct db_ledger *kind, uint32_t count, bool frees_space)
{
    AUTO(place_release) struct place alive = {.frees_space = frees_space};
    struct placement_choice choices[COMMAND_QUEUE_PARTS_MAX];
    struct error error = {0};
    struct db_ledger ledger = *kind;
    place_load(c->db, &alive);
    if (alive.failed) {
        return QUEUE_REJECT(c, STATUS_NO_MEMORY, "out of memory");
    }
    bool is_default = kind->key[0] == '\0' && kind->keep_s == QUEUE_KEEP_S;
    uint32_t shared = layout->dedicated ? 0 : choose_shared(c, &ledger);
    bool wants_new =
        shared == 0 || (is_default && ledger.parts > 0 && shared < SHARED_PER_BROKER * alive.count);
    if (wants_new && place_ledgers(c->db, &alive, count, choices, &error) == STATUS_OK) {
        for (uint32_t i = 0; i < count; i++) {
            ledger = *kind;
            create_stream(c, &alive, &choices[i], &ledger);
            queue_part_add(c, layout, &ledger, queue_random_id(c));
        }
        place_loads(c->db, &alive);
        return true;
    }
    if (shared == 0) {
        return QUEUE_REJECT(c, error.status, "The queue needs a new ledger: %s", error.text);
    }
    queue_part_add(c, layout, &ledger, queue_random_id(c));
    return true;
}

/* ---- layouts ---- */

uint32_t command_queue_parts(const Weir__QueueRow *row)
{
    return queue_newest(row)->dedicated ? (uint32_t)queue_newest(row)->n_parts : 0;
}

bool command_queue_may_split(const Weir__QueueRow *row)
{
    return row->kind != WEIR__QUEUE_ROW__KIND__FIFO ||
           (row->settings->deduplicate_by_group && row->topic == 0);
}

static struct db_ledger newest_ledger(struct queue_change *c, const Weir__QueueRow *row)
{
    struct db_ledger ledger = {0};
    if (row->n_layouts > 0) {
        (void)db_ledger_get(c->db, (uint32_t)(queue_newest(row)->parts[0]->ledger >> 32), &ledger);
    }
    return ledger;
}

/* The kind of ledger that the settings ask for. Without a usable key the queue stays under the one
 * that it has, and its row rejects sends. */
static struct db_ledger wanted_ledger(struct queue_change *c, Weir__QueueRow *row)
{
    struct db_ledger now = newest_ledger(c, row), kind = {.keep_s = row->settings->keep_s};
    memcpy(kind.key, now.key, sizeof(kind.key));
    row->key_status =
        (uint32_t)ring_named_key(c->db, RING_QUEUES_ALIAS, row->settings->key, kind.key);
    kind.is_encrypted = c->command->encrypt || now.is_encrypted || kind.key[0] != '\0';
    return kind;
}

/* It has only consumed messages, and gives way if a new key would otherwise exceed the limit. */
static bool gives_way(const struct queue_change *c, const Weir__QueueRow *row, size_t index)
{
    const Weir__QueueLayout *layout = row->layouts[index];
    CHECK(layout->n_parts < 64);
    return (layout->emptied | layout->drained) == (UINT64_C(1) << layout->n_parts) - 1 &&
           (row->kind == WEIR__QUEUE_ROW__KIND__STANDARD ||
            (row->kind == WEIR__QUEUE_ROW__KIND__FIFO &&
             layout->closed_ms + DEDUPLICATION_MS <= c->now_ms));
}

static size_t count_parts(const struct queue_change *c, const Weir__QueueRow *row,
                          bool only_staying)
{
    size_t all = 0;
    for (size_t i = 0; i < row->n_layouts; i++) {
        all += only_staying && gives_way(c, row, i) ? 0 : row->layouts[i]->n_parts;
    }
    return all;
}

static void make_way(struct queue_change *c, Weir__QueueRow *row)
{
    for (size_t i = 0; i < row->n_layouts && count_parts(c, row, false) > ALL_PARTS_MAX;) {
        if (gives_way(c, row, i)) {
            queue_layout_drop(c, row, i);
            queue_event(c, row, "drops empty parts for its new key: they cannot be replayed");
        } else {
            i++;
        }
    }
}

/* It may exceed ALL_PARTS_MAX: a lost part can keep the others from ever being dropped. */
static bool is_giving_up(const struct queue_change *c)
{
    return c->command->lost_ledger != 0;
}

static bool may_add(struct queue_change *c, const Weir__QueueRow *row, uint32_t count,
                    bool makes_way)
{
    size_t all = count + count_parts(c, row, makes_way);
    if (count > COMMAND_QUEUE_PARTS_MAX || (count & (count - 1)) != 0) {
        return QUEUE_REJECT(c, STATUS_INVALID, "A queue has 1, 2, 4, 8, 16 or 32 parts.");
    }
    if (count > 1 && !command_queue_may_split(row)) {
        return QUEUE_REJECT(
            c, STATUS_INVALID,
            "A FIFO queue has one part unless its DeduplicationScope is messageGroup.");
    }
    if (row->n_layouts > 0 && queue_newest(row)->number >= LAYOUT_NUMBER_MAX) {
        return QUEUE_REJECT(c, STATUS_LIMIT, "A queue changes its layout at most %d times.",
                            LAYOUT_NUMBER_MAX);
    }
    return all <= ALL_PARTS_MAX || is_giving_up(c) ||
           QUEUE_REJECT(
               c, STATUS_LIMIT,
               "A queue has at most %d parts, closed ones included. Those are dropped when "
               "they are empty and have been closed for a day.",
               ALL_PARTS_MAX);
}

bool queue_layout_add(struct queue_change *c, Weir__QueueRow *row, uint32_t parts)
{
    Weir__QueueLayout *layout = queue_message(c, &weir__queue_layout__descriptor);
    struct db_ledger kind = wanted_ledger(c, row);
    struct db_stream stream;
    uint32_t count = parts == 0 ? 1 : parts;
    layout->dedicated = parts > 0;
    kind.queue = layout->dedicated ? row->id : 0;
    bool makes_way = strcmp(newest_ledger(c, row).key, kind.key) != 0 &&
                     command_has_reached(c->db, COMMAND_VERSION_5);
    if (!may_add(c, row, count, makes_way) ||
        !add_parts(c, layout, &kind, count, kind.keep_s < newest_ledger(c, row).keep_s)) {
        return false;
    }
    if (row->n_layouts > 0) {
        queue_newest(row)->closed_ms = c->now_ms;
        layout->number = queue_newest(row)->number + 1;
        layout->first_shard = db_stream_get(c->db, row->stream, &stream) ? stream.shard_count : 0;
    }
    queue_list_insert(c, &row->layouts, &row->n_layouts, row->n_layouts, layout);
    if (!is_giving_up(c)) {
        make_way(c, row);
    }
    return true;
}

bool queue_layout_fit(struct queue_change *c, Weir__QueueRow *row, bool has_new_key)
{
    struct db_ledger now = newest_ledger(c, row), kind = has_new_key ? wanted_ledger(c, row) : now;
    uint32_t parts = command_queue_parts(row);
    if (parts > 1 && !command_queue_may_split(row)) {
        row->fixed_parts = row->fixed_parts > 0 ? 1 : 0;
        return queue_layout_add(c, row, 1);
    }
    return (now.keep_s == row->settings->keep_s && strcmp(now.key, kind.key) == 0) ||
           queue_layout_add(c, row, parts);
}

void queue_layout_event(struct queue_change *c, const Weir__QueueRow *row)
{
    uint32_t parts = command_queue_parts(row);
    if (parts > 1) {
        queue_event(c, row, "has %u parts", parts);
    } else {
        queue_event(c, row, "has one part, in %s",
                    parts == 0 ? "a shared ledger" : "its own ledger");
    }
}

uint64_t queue_layout_due_ms(const Weir__QueueRow *row, size_t index)
{
    const Weir__QueueLayout *layout = row->layouts[index];
    /* Over a stream, the shards of a missing layout would fall to the one before it. */
    bool is_next = index == 0 || row->kind != WEIR__QUEUE_ROW__KIND__STREAM;
    bool is_drained = layout->drained == (UINT64_C(1) << layout->n_parts) - 1;
    return is_next && is_drained ? layout->closed_ms + CLOSED_MS : 0;
}

void queue_part_retire(struct queue_change *c, Weir__QueueRow *row, Weir__QueuePart *part)
{
    struct db_ledger ledger;
    if (db_ledger_get(c->db, (uint32_t)(part->ledger >> 32), &ledger)) {
        ledger.unused_ms = --ledger.parts == 0 ? c->now_ms : 0;
        ledger.is_restored &= ledger.queue == 0 || ledger.parts > 0; /* it holds no other queue */
        db_ledger_put(c->db, &ledger);
        queue_list_insert(c, &row->dropped, &row->n_dropped, row->n_dropped, part);
    }
    if (row->n_tasks > 0) { /* no task waits for it */
        Weir__QueueLoads__Part done = {
            .part = part->id, .task = row->tasks[0]->id, .task_done = true};
        (void)queue_task_report(row, &done);
    }
}

/* After a purge, a queue has several parts in a ledger of its own. */
static void drop_part(struct queue_change *c, Weir__QueueRow *row, const Weir__QueueLayout *layout,
                      Weir__QueuePart *part)
{
    struct db_ledger ledger = {0};
    uint32_t stream = (uint32_t)(part->ledger >> 32);
    (void)db_ledger_get(c->db, stream, &ledger);
    bool is_shared = ledger.parts > 1 || row->n_undos > 0;
    for (size_t i = 0; i < row->n_dropped; i++) {
        is_shared = is_shared || row->dropped[i]->ledger == part->ledger;
    }
    if (layout->dedicated && !is_shared) {
        queue_ledger_delete(c, stream);
    }
    queue_part_retire(c, row, part);
}

void queue_layout_drop(struct queue_change *c, Weir__QueueRow *row, size_t index)
{
    const Weir__QueueLayout *layout = row->layouts[index];
    for (size_t i = 0; i < layout->n_parts; i++) {
        drop_part(c, row, layout, layout->parts[i]);
    }
    queue_list_remove(row->layouts, &row->n_layouts, index);
}

/* ---- giving up ---- */

/* The other parts of the layout keep their groups or shards. */
static bool replace_part(struct queue_change *c, Weir__QueueRow *row, Weir__QueueLayout *layout,
                         size_t index, const struct db_ledger *lost)
{
    struct db_ledger kind = *lost;
    kind.parts = 0;
    kind.is_restored = false;
    if (!add_parts(c, layout, &kind, 1, false)) {
        return false;
    }
    drop_part(c, row, layout, layout->parts[index]);
    layout->parts[index] = layout->parts[--layout->n_parts];
    layout->drained &= ~(UINT32_C(1) << index);
    return true;
}

bool queue_part_give_up(struct queue_change *c, Weir__QueueRow *row, size_t layout_index,
                        size_t index, const struct db_ledger *lost)
{
    Weir__QueueLayout *layout = row->layouts[layout_index];
    if (row->kind == WEIR__QUEUE_ROW__KIND__STREAM) {
        return replace_part(c, row, layout, index, lost);
    }
    char key[DB_RING_ID_BYTES];
    enum status key_status = ring_named_key(c->db, RING_QUEUES_ALIAS, lost->key, key);
    bool goes_whole = layout->n_parts == 1 || key_status == STATUS_KEY_NOT_FOUND;
    if (key_status != STATUS_OK && (layout->closed_ms == 0 || !goes_whole)) {
        return QUEUE_REJECT(c, STATUS_INVALID, "Queue %s still needs key %s: %s.", row->name,
                            lost->key,
                            goes_whole ? "give it another key first" : "enable it first");
    }
    /* Sequence numbers rise only in a new layout. */
    if (layout->closed_ms == 0 && !queue_layout_add(c, row, command_queue_parts(row))) {
        return false;
    }
    if (!goes_whole) {
        return replace_part(c, row, layout, index, lost);
    }
    queue_layout_drop(c, row, layout_index);
    return true;
}
