/* REJECTED: the stores of rejected records, which ids are open in them, and their retries.
 *
 * A change loads all extents of one store, changes them, and ends with settle(), which alone derives
 * the store's totals. The handlers have checked the form of the messages. */
#include "controller/state/command/rejected.h"

#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/rejected_stream.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/place.h"
#include "controller/state/command/stream_control.h"
#include "controller/state/db/flows.h"
#include "controller/state/db/rejected.h"
#include "lib/flow/extents.h"
#include "lib/flow/flow.h"
#include "lib/flow/totals.h"

#define ACTION(name) WEIR__REJECTED_WORK__ACTION__##name
#define RETRY(name)  WEIR__REJECTED_RETRY__STATE__##name

static const uint64_t kept_ms = REJECTED_KEPT_HOURS * 3600ULL * 1000;

enum {
    SPARE_HOURS = 3, /* an extent's first record is an hour older than its last */
    OVERTAKEN_MS = 10 * 60 * 1000,
};

struct store_change {
    struct db *db;
    struct db_result *result;
    uint64_t now_ms;
    struct arena arena;
    Weir__RejectedStore *store;
    Weir__RejectedExtent **extents; /* by their first id */
    size_t count;
    Weir__RejectedReply reply;
};

bool rejected_is_full(const Weir__RejectedStore *store, uint64_t bytes_max)
{
    return store->bytes >= bytes_max || store->records >= REJECTED_RECORDS_MAX ||
           store->extents >= REJECTED_EXTENTS_MAX;
}

/* An empty store stays for as long as health remembers its losses. */
static bool is_unused(const Weir__RejectedStore *store, uint64_t now_ms)
{
    return store->extents == 0 &&
           now_ms > max_u64(store->newest_ms, store->lost_ms) + FLOW_REMEMBERED_MS;
}

bool rejected_is_due(const Weir__RejectedStore *store, uint64_t now_ms)
{
    return is_unused(store, now_ms) || (store->extents > 0 && now_ms > store->oldest_ms + kept_ms);
}

bool rejected_is_orphaned(struct db *db, const Weir__RejectedStore *store)
{
    char kind[DB_FLOW_KIND_BYTES];
    return !db_flow_owner_kind(db, store->owner, kind);
}

bool rejected_has_retry(const Weir__RejectedStore *store)
{
    return store->retry != NULL && store->retry->state != RETRY(ENDED);
}

/* ---- extents ---- */

static bool load_store(struct store_change *c, uint32_t id, size_t spare)
{
    c->store = db_rejected_get(c->db, id, &c->arena);
    if (c->store == NULL) {
        command_refuse(c->result, STATUS_NOT_FOUND, "there is no store %u of rejected records", id);
        return false;
    }
    c->extents = db_extents(c->db, c->store, spare, &c->arena, &c->count);
    return !c->arena.failed;
}

struct closed {
    uint64_t records, ordered; /* `ordered`: those among them that the retry was about */
};

static void close_bits(struct store_change *c, Weir__RejectedExtent *extent, const uint8_t *bits,
                       struct closed *sum)
{
    uint32_t count = ids_count(bits), ordered = ids_count(extent->ordered.data);
    if (count == 0) {
        return;
    }
    for (size_t i = 0; i < EXTENT_BITS_BYTES; i++) {
        uint8_t staying = (uint8_t)~bits[i];
        extent->open->bits.data[i] &= staying;
        extent->ordered.data[i] &= staying;
    }
    sum->records += count;
    sum->ordered += ordered - ids_count(extent->ordered.data);
    db_extent_put(c->db, c->store->id, extent);
}

/* Ids, or all. */
struct id_choice {
    Weir__RejectedIds *const *sets;
    size_t count;
    bool is_all;
};

static void choose_open(const Weir__RejectedExtent *extent, struct id_choice choice,
                        uint8_t out[EXTENT_BITS_BYTES])
{
    memset(out, 0, EXTENT_BITS_BYTES);
    if (choice.is_all) {
        memcpy(out, extent->open->bits.data, EXTENT_BITS_BYTES);
    }
    for (size_t i = 0; i < choice.count; i++) {
        ids_add_common(extent->open, choice.sets[i], out);
    }
}

static struct closed close_chosen(struct store_change *c, struct id_choice choice)
{
    struct closed sum = {0};
    for (size_t i = 0; i < c->count; i++) {
        uint8_t bits[EXTENT_BITS_BYTES];
        choose_open(c->extents[i], choice, bits);
        close_bits(c, c->extents[i], bits, &sum);
    }
    return sum;
}

/* Makes the retry be about these records, and no others. Returns their number. */
static uint64_t order_chosen(struct store_change *c, struct id_choice choice)
{
    uint64_t count = 0;
    for (size_t i = 0; i < c->count; i++) {
        uint8_t bits[EXTENT_BITS_BYTES];
        choose_open(c->extents[i], choice, bits);
        count += ids_count(bits);
        if (memcmp(bits, c->extents[i]->ordered.data, sizeof(bits)) != 0) {
            memcpy(c->extents[i]->ordered.data, bits, sizeof(bits));
            db_extent_put(c->db, c->store->id, c->extents[i]);
        }
    }
    return count;
}

/* The count begins anew once health has forgotten the last loss. */
static void count_lost(struct store_change *c, uint64_t records)
{
    if (records > 0) {
        bool is_forgotten = c->now_ms > c->store->lost_ms + FLOW_REMEMBERED_MS;
        c->store->lost = (is_forgotten ? 0 : c->store->lost) + records;
        c->store->lost_ms = c->now_ms;
    }
}

static void lose_extent(struct store_change *c, Weir__RejectedExtent *extent)
{
    struct closed lost = {0};
    close_bits(c, extent, extent->open->bits.data, &lost);
    count_lost(c, lost.records);
}

static void trim_store(struct store_change *c, uint64_t floor)
{
    AUTO(attributes_free) Weir__StreamAttributes *stored = db_attributes_get(c->db, c->store->id);
    struct db_stream stream;
    c->store->floor = floor;
    c->arena.failed |= stored == NULL;
    if (stored != NULL && db_stream_get(c->db, c->store->id, &stream)) {
        Weir__StreamAttributes attributes = *stored;
        attributes.trim_offsets = &floor;
        attributes.n_trim_offsets = 1;
        attributes.trim_before_ms = c->now_ms;
        db_attributes_put(c->db, c->store->id, &attributes);
    }
}

/* Frees the space before the oldest open record, and stores the totals. */
static void settle(struct store_change *c)
{
    Weir__RejectedStore *store = c->store;
    uint64_t freed_end = store->floor, needed = UINT64_MAX, ordered = 0;
    for (; c->count > 0 && ids_count(c->extents[0]->open->bits.data) == 0; c->count--) {
        freed_end = max_u64(freed_end, c->extents[0]->end);
        db_extent_delete(c->db, store->id, *c->extents++);
    }
    store->open = store->records = store->bytes = store->oldest_ms = 0;
    store->extents = (uint32_t)c->count;
    for (size_t i = 0; i < c->count; i++) {
        const Weir__RejectedExtent *extent = c->extents[i];
        uint32_t open = ids_count(extent->open->bits.data);
        store->open += open;
        store->records += extent->records;
        store->bytes += extent->bytes;
        ordered += ids_count(extent->ordered.data);
        needed = min_u64(needed, extent->floor);
        if (open > 0 && (store->oldest_ms == 0 || extent->last_kept_ms < store->oldest_ms)) {
            store->oldest_ms = extent->last_kept_ms;
        }
    }
    if (min_u64(freed_end, needed) > store->floor) {
        trim_store(c, min_u64(freed_end, needed));
    }
    if (rejected_has_retry(store)) {
        store->retry->left = ordered;
    }
    db_rejected_put(c->db, store);
}

/* After records have gone by no act of the retry's worker, which may be gone too. */
static void settle_and_end_empty_retry(struct store_change *c)
{
    settle(c);
    if (rejected_has_retry(c->store) && c->store->retry->left == 0) {
        c->store->retry->state = RETRY(ENDED);
        db_rejected_put(c->db, c->store);
    }
}

static void end_retry(struct store_change *c, char *refusal)
{
    Weir__RejectedRetry *retry = c->store->retry;
    retry->state = RETRY(ENDED);
    retry->refusal = refusal;
    retry->note.len = 0;
    (void)order_chosen(c, (struct id_choice){0});
}

/* ---- the store and its stream ---- */

static bool find_store_stream(struct db *db, uint32_t id, struct db_stream *out)
{
    return db_stream_get(db, id, out) && out->state != DB_STREAM_DELETING;
}

static void delete_store(struct db *db, uint32_t id)
{
    struct db_stream stream;
    db_rejected_delete(db, id);
    if (find_store_stream(db, id, &stream)) {
        command_drop_stream(db, &stream);
        command_finish_deletions(db);
    }
}

/* A flow must go on while a broker is down, so that one may get the third replica. */
static bool create_store_stream(struct store_change *c, const Weir__CmdRejected__Prepare *in,
                                struct db_stream *out)
{
    AUTO(place_release) struct place alive = {.dead_broker = place_find_dead_third(c->db)};
    struct placement_choice choice;
    struct error error;
    place_load(c->db, &alive);
    if (place_hidden(c->db, &alive, 1, &choice, &error) != STATUS_OK) {
        command_refuse(c->result, error.status, "rejected records need a new stream: %s",
                       error.text);
        return false;
    }
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    Weir__StreamLimits none = WEIR__STREAM_LIMITS__INIT;
    none.write_bytes = none.write_records = UINT64_MAX;
    attributes.limits = &none;
    attributes.max_record_kib = COMMAND_MAX_RECORD_KIB_MAX;
    attributes.rejected_of_stream = in->source_stream;
    attributes.rejected_of_queue = in->source_queue;
    *out =
        (struct db_stream){.shard_count = 1, .retention_hours = REJECTED_KEPT_HOURS + SPARE_HOURS};
    place_hidden_stream(c->db, &alive, &choice, REJECTED_STREAM_PREFIX, out);
    db_attributes_put(c->db, out->id, &attributes);
    archive_cover_new(c->db, out->id);
    place_loads(c->db, &alive);
    return true;
}

static void create_store(struct store_change *c, const Weir__CmdRejected__Prepare *in)
{
    char kind[DB_FLOW_KIND_BYTES], name[DB_FLOW_NAME_BYTES];
    struct db_stream stream;
    const char *source = db_rejected_source(c->db, in->source_stream, in->source_queue, &c->arena);
    if (source == NULL || !db_flow_owner_kind(c->db, in->owner, kind) ||
        !db_flow_owner_name(c->db, in->owner, name)) {
        command_refuse(c->result, STATUS_NOT_FOUND, "the flow or its source was deleted");
        return;
    }
    if (!create_store_stream(c, in, &stream)) {
        return;
    }
    Weir__RejectedStore store = WEIR__REJECTED_STORE__INIT;
    store.id = stream.id;
    store.stream = stream.name;
    store.created_s = stream.created_ms / 1000;
    store.kind =
        strcmp(kind, flow_kind_name(FLOW_KIND(SQL))) == 0 ? FLOW_KIND(SQL) : FLOW_KIND(DELIVERY);
    store.flow = name;
    store.owner = in->owner;
    store.source = (char *)(uintptr_t)source;
    store.source_stream = in->source_stream;
    store.source_queue = in->source_queue;
    store.newest_ms = c->now_ms;
    db_rejected_put(c->db, &store);
}

static void make_room(struct store_change *c, uint64_t bytes_max)
{
    Weir__RejectedStore rest = *c->store;
    for (size_t i = 0; i < c->count && rejected_is_full(&rest, bytes_max); i++) {
        rest.bytes -= c->extents[i]->bytes;
        rest.records -= c->extents[i]->records;
        rest.extents--;
        lose_extent(c, c->extents[i]);
    }
    settle_and_end_empty_retry(c);
}

/* Each does one step, and the active controller asks for the next one. */
static void prepare_store(struct store_change *c, const Weir__CmdRejected__Prepare *in)
{
    struct db_stream stream;
    const Weir__RejectedStore *store =
        db_rejected_find(c->db, in->owner, in->source_stream, in->source_queue, &c->arena);
    if (store != NULL && !find_store_stream(c->db, store->id, &stream)) {
        delete_store(c->db, store->id);
        store = NULL;
    }
    if (store == NULL) {
        create_store(c, in);
    } else if (store->id != in->store) {
        return; /* another worker has just had it created */
    } else if (in->evicts_to_bytes == 0) {
        encryption_follow_source(c->db, &stream, in, c->result);
    } else if (load_store(c, store->id, 0)) {
        make_room(c, in->evicts_to_bytes);
    }
}

static void keep_up(struct store_change *c, uint32_t id)
{
    struct db_stream stream;
    const Weir__RejectedStore *store = db_rejected_get(c->db, id, &c->arena);
    if (store == NULL) {
        return;
    }
    if (is_unused(store, c->now_ms) || !find_store_stream(c->db, id, &stream) ||
        db_rejected_source(c->db, store->source_stream, store->source_queue, &c->arena) == NULL) {
        delete_store(c->db, id);
    } else if (load_store(c, id, 0)) {
        for (size_t i = 0; i < c->count; i++) {
            if (c->now_ms > c->extents[i]->last_kept_ms + kept_ms) {
                lose_extent(c, c->extents[i]);
            }
        }
        if (rejected_has_retry(c->store) && rejected_is_orphaned(c->db, c->store)) {
            static char deleted[] = "it was deleted";
            end_retry(c, deleted);
        }
        settle_and_end_empty_retry(c);
    }
}

/* ---- KEEP ---- */

/* Between its put and its KEEP, a batch can be overtaken by later records that are closed at once, and
 * so be trimmed. Long after a trim, a low offset rather means that a restore has shortened the stream. */
static bool is_still_stored(struct store_change *c, const Weir__RejectedExtent *added)
{
    if (added->floor >= c->store->floor) {
        return true;
    }
    AUTO(attributes_free) Weir__StreamAttributes *a = db_attributes_get(c->db, c->store->id);
    if (a != NULL && c->now_ms > a->trim_before_ms + OVERTAKEN_MS) {
        trim_store(c, 0);
        return true;
    }
    command_refuse(c->result, a == NULL ? STATUS_NO_MEMORY : STATUS_BUSY,
                   "the rejected records were trimmed before they were kept: put them again");
    return false;
}

static void add_extent(struct store_change *c, Weir__RejectedExtent *added)
{
    size_t at = c->count;
    while (at > 0 && c->extents[at - 1]->open->first > added->open->first) {
        at--;
    }
    Weir__RejectedExtent *before = at > 0 ? c->extents[at - 1] : NULL;
    added->first_kept_ms = added->last_kept_ms = c->now_ms;
    if (before != NULL && extent_merge(before, added, &c->arena)) {
        added = before;
    } else if (before != NULL && before->open->first == added->open->first) {
        lose_extent(c, before); /* the stream was shortened, and has reused its offsets */
        c->extents[at - 1] = added;
    } else {
        memmove(&c->extents[at + 1], &c->extents[at], (c->count++ - at) * sizeof(*c->extents));
        c->extents[at] = added;
    }
    db_extent_put(c->db, c->store->id, added);
}

/* Their open ids as they are now, before the new ones join them. */
static void reply_with_overlapping(struct store_change *c, const Weir__RejectedWork *in)
{
    c->reply.extents = arena_take(&c->arena, (c->count + 1) * sizeof(*c->reply.extents));
    for (size_t i = 0; i < c->count && !c->arena.failed; i++) {
        bool overlaps = false;
        for (size_t k = 0; k < in->n_kept && !overlaps; k++) {
            overlaps = extents_overlap(in->kept[k], c->extents[i]);
        }
        if (overlaps && ids_count(c->extents[i]->open->bits.data) > 0) {
            c->reply.extents[c->reply.n_extents++] = extent_copy_ids(c->extents[i], &c->arena);
        }
    }
}

static void keep_records(struct store_change *c, const Weir__RejectedWork *in)
{
    for (size_t i = 0; i < in->n_kept; i++) {
        if (!is_still_stored(c, in->kept[i])) {
            return;
        }
    }
    for (size_t i = 0; i < in->n_kept; i++) { /* open already only if the stream was shortened */
        count_lost(c, close_chosen(c, (struct id_choice){&in->kept[i]->open, 1, false}).records);
    }
    reply_with_overlapping(c, in);
    for (size_t i = 0; i < in->n_kept && !c->arena.failed; i++) {
        add_extent(c, in->kept[i]);
    }
    c->store->newest_ms = c->now_ms;
    settle(c);
}

/* ---- retries ---- */

static void order_retry(struct store_change *c, struct id_choice choice)
{
    Weir__RejectedStore *store = c->store;
    if (rejected_is_orphaned(c->db, store)) {
        command_refuse(c->result, STATUS_INVALID,
                       "%s was deleted, so its rejected records can only be read or dismissed",
                       store->flow);
        return;
    }
    if (store->retry != NULL && store->retry->state == RETRY(RUNNING)) {
        command_refuse(c->result, STATUS_IN_USE,
                       "another retry of %s is still running, and has %llu records left",
                       store->flow, (unsigned long long)store->retry->left);
        return;
    }
    Weir__RejectedRetry *retry = arena_take(&c->arena, sizeof(*retry));
    if (retry != NULL) {
        weir__rejected_retry__init(retry);
        retry->id = store->retry != NULL ? store->retry->id + 1 : 1;
        retry->ordered_ms = c->now_ms;
        retry->ordered = c->reply.changed = order_chosen(c, choice);
        store->retry = retry;
        settle_and_end_empty_retry(c);
    }
}

/* Workers find a flow by its name, which somebody else's may have after a deletion. */
static bool take_claim(struct store_change *c, const Weir__RejectedWork *in)
{
    Weir__RejectedRetry *retry = c->store->retry;
    if (!rejected_has_retry(c->store) || retry->id != in->retry ||
        rejected_is_orphaned(c->db, c->store)) {
        command_refuse(c->result, STATUS_STALE, "the retry has ended, or another one was ordered");
        return false;
    }
    if (retry->state == RETRY(RUNNING) && strcmp(retry->worker, in->worker) != 0 &&
        c->now_ms < retry->claimed_ms + REJECTED_CLAIM_MS) {
        command_refuse(c->result, STATUS_IN_USE, "another worker runs the retry");
        return false;
    }
    retry->state = RETRY(RUNNING);
    retry->worker = in->worker;
    retry->claimed_ms = c->now_ms;
    retry->note = in->sets_note ? in->note : retry->note;
    return true;
}

/* ---- all ---- */

static void apply_work(struct store_change *c, const Weir__RejectedWork *in)
{
    const struct id_choice ids = {in->ids, in->n_ids, false};
    if (in->action == ACTION(KEEP)) {
        keep_records(c, in);
    } else if (in->action == ACTION(REPLACE)) {
        const struct closed closed = close_chosen(c, ids);
        if (rejected_has_retry(c->store)) {
            c->store->retry->rejected_again += closed.ordered;
        }
        settle(c);
    } else if (take_claim(c, in)) {
        if (in->action == ACTION(RETRIED)) {
            c->store->retry->retried += c->reply.changed = close_chosen(c, ids).records;
        } else if (in->action == ACTION(END)) {
            end_retry(c, in->refusal);
        }
        settle(c);
    }
}

static void apply_control(struct store_change *c, const Weir__RejectedControl *in)
{
    const struct id_choice choice = {in->ids, in->n_ids, in->all};
    bool is_retry = in->action == WEIR__REJECTED_CONTROL__ACTION__RETRY;
    if (is_retry) {
        order_retry(c, choice);
    } else {
        c->reply.changed = close_chosen(c, choice).records;
        settle_and_end_empty_retry(c);
    }
    if (c->reply.changed > 0) {
        db_event(c->db, DB_TOPIC_SETTING, "", "%llu rejected record%s of %s %s %s",
                 (unsigned long long)c->reply.changed, c->reply.changed == 1 ? "" : "s",
                 flow_kind_name(c->store->kind), c->store->flow,
                 is_retry ? "to be tried again" : "dismissed");
    }
}

void command_rejected(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__CmdRejected *in = command->rejected;
    struct store_change c = {.db = db,
                             .result = result,
                             .now_ms = db_meta(db)->time_ms,
                             .reply = WEIR__REJECTED_REPLY__INIT};
    if (in->prepare != NULL) {
        prepare_store(&c, in->prepare);
    } else if (in->work != NULL && load_store(&c, in->work->store, in->work->n_kept)) {
        apply_work(&c, in->work);
    } else if (in->control != NULL && load_store(&c, in->control->store, 0)) {
        apply_control(&c, in->control);
    }
    for (size_t i = 0; i < in->n_upkeep && !c.arena.failed; i++) {
        keep_up(&c, in->upkeep[i]);
    }
    if (c.arena.failed) {
        result->status = STATUS_NO_MEMORY;
    } else if (result->status == STATUS_OK && (in->work != NULL || in->control != NULL)) {
        c.reply.stores = &c.store;
        c.reply.n_stores = 1;
        command_answer(result, &c.reply.base);
    }
    arena_release(&c.arena);
}
