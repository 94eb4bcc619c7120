/* After the restore of a backup: brokers offer their copies, the newest one is fetched, and the last
 * version of each of its rows is proposed. A new active controller begins again. */
#include "base/array.h"
#include "base/cleanup.h"
#include "base/formats.h"
#include "base/hash.h"
#include "base/stream_name.h"
#include "base/trace.h"
#include "controller/active/archive/escrow.h"
#include "controller/active/cluster/cluster.h"
#include "proto/schema/in_arena.h"

enum {
    EVERY_MS = 100,
    PATIENCE_MS = 8000,      /* with brokers that are missing, or silent */
    CLEARED_AT_ONCE = 2000,  /* subscriptions of the backup */
    FIRST_SHARDS_MAX = 2000, /* in the row of a new stream, which must fit a command */
};

#define PERMISSIONS_OF_BACKUP                                                                   \
    "no broker had a copy of the permissions, so they are as in the backup: delete and revoke " \
    "again the users, keys and certificates that were removed since"

struct offer {
    uint32_t broker;
    uint64_t at_ms;
    uint64_t stamp;   /* its version and revision together; 0: the broker has no copy */
    uint32_t brokers; /* that were alive then */
    bool is_rejected;
};

struct row {
    Weir__EscrowRow__KindCase kind;
    uint64_t id;
    size_t number; /* in the copy */
    struct bytes packed;
};

struct fetched {
    uint32_t broker; /* 0: none is chosen */
    uint64_t copy, pages, revision, ring_version;
    struct arena arena;
    struct row *rows;
    size_t count, capacity;
    /* The versions of subscriptions that were current when they were written. They may be millions, so
     * they are not sorted; and an import's are stored fastest in the order of the copy. */
    struct row *current;
    size_t current_count, current_capacity;
    size_t proposed; /* of `rows`, and then of `current` */
    bool is_complete, has_permissions;
};

struct escrow_return {
    bool is_waiting, is_proposing;
    uint64_t patient_until_ms; /* after the latest registration, whose offer is still to come */
    uint32_t registered;
    struct offer *offers;
    size_t count, capacity;
    struct fetched fetched;
    struct pipeline_request request;
    struct controller *controller;
};

static struct escrow_return *own(const struct controller *c)
{
    return duty_state(c, DUTY_ESCROW_RETURN);
}

static void discard(struct fetched *f)
{
    arena_release(&f->arena);
    free(f->rows);
    free(f->current);
    *f = (struct fetched){0};
}

static uint64_t stamp_of(const Weir__EscrowHead *head)
{
    return head == NULL ? 0 : head->version + head->revision;
}

/* ---- choosing ---- */

static struct offer *offer_of(const struct escrow_return *r, uint32_t broker)
{
    for (size_t i = 0; i < r->count; i++) {
        if (r->offers[i].broker == broker) {
            return &r->offers[i];
        }
    }
    return NULL;
}

static bool is_usable(const struct controller *c, const struct offer *offer)
{
    return offer->stamp != 0 && !offer->is_rejected &&
           controller_now(c) < offer->at_ms + PATIENCE_MS;
}

/* A broker that was down for long has an old copy, so one offer is not enough. Brokers of older
 * releases make none, and count as if they had a copy. */
static bool has_heard_enough(const struct controller *c, const struct offer *best)
{
    struct escrow_return *r = own(c);
    size_t count = 0;
    const struct db_broker *brokers = watch_brokers(c->watch, &count);
    uint32_t all = 0, here = 0, offered = 0, witnesses = 0;
    for (size_t i = 0; i < count; i++) {
        const struct offer *offer = offer_of(r, brokers[i].id);
        bool is_here = brokers_client(c, brokers[i].id) != NULL;
        all += is_here || brokers[i].mode < DB_BROKER_REPLACED;
        here += is_here;
        offered += is_here && offer != NULL;
        witnesses += is_here && (offer == NULL || offer->stamp != 0);
    }
    if (here > r->registered) {
        r->patient_until_ms = controller_now(c) + PATIENCE_MS;
    }
    r->registered = here;
    bool is_majority = 2 * witnesses > (best != NULL ? best->brokers : all);
    return here > 0 && (controller_now(c) < r->patient_until_ms ? offered == all && is_majority
                                                                : here == all || is_majority);
}

static void choose(struct controller *c)
{
    struct escrow_return *r = own(c);
    const struct offer *best = NULL;
    bool is_any_rejected = false;
    for (size_t i = 0; i < r->count; i++) {
        const struct offer *offer = &r->offers[i];
        best = is_usable(c, offer) && (best == NULL || offer->stamp > best->stamp) ? offer : best;
        is_any_rejected = is_any_rejected || offer->is_rejected;
    }
    /* Going on with the wrong cluster key or release would replace the copies. */
    if (!has_heard_enough(c, best) || (best == NULL && is_any_rejected)) {
        return;
    }
    if (best != NULL && best->stamp > watch_settings(c->watch)->escrow_above) {
        trace(TRACE_INFO, "restore", "taking queues, topics and keys from broker-%u", best->broker);
        r->fetched.broker = best->broker;
    } else {
        r->fetched.has_permissions = best != NULL; /* the backup has them */
        trace(TRACE_INFO, "restore", "no broker has newer queues, topics or keys than the backup");
        r->fetched.is_complete = true;
    }
}

/* ---- fetching ---- */

static uint64_t id_of(const Weir__EscrowRow *row)
{
    switch ((unsigned)row->kind_case) {
    case WEIR__ESCROW_ROW__KIND_KEY:
        return hash_name(bytes_of_string(row->key->id));
    case WEIR__ESCROW_ROW__KIND_SHARD:
        return row->shard->replicas != NULL ? row->shard->replicas->shard : 0;
    case WEIR__ESCROW_ROW__KIND_STREAM:
        return row->stream->info != NULL ? row->stream->info->id : 0;
    case WEIR__ESCROW_ROW__KIND_QUEUE:
        return row->queue->id;
    case WEIR__ESCROW_ROW__KIND_TOPIC:
        return row->topic->id;
    case WEIR__ESCROW_ROW__KIND_SUBSCRIPTION:
        return hash_name(bytes_of(row->subscription->id.data, row->subscription->id.len)) +
               row->subscription->since;
    case WEIR__ESCROW_ROW__KIND_RIGHTS:
        return hash_name(bytes_of_string(row->rights->name)) << 4 | (uint64_t)row->rights->kind;
    case WEIR__ESCROW_ROW__KIND_ACCESS_KEY:
        return hash_name(bytes_of_string(row->access_key->id));
    default:
        return 0;
    }
}

static int by_kind_and_id(const void *a, const void *b)
{
    const struct row *x = a, *y = b;
    if (x->kind != y->kind) {
        return x->kind < y->kind ? -1 : 1;
    }
    if (x->id != y->id) {
        return x->id < y->id ? -1 : 1;
    }
    return (x->number > y->number) - (x->number < y->number);
}

static void keep_last_versions(struct fetched *f)
{
    size_t kept = 0;
    array_sort(f->rows, f->count, sizeof(*f->rows), by_kind_and_id);
    for (size_t i = 0; i < f->count; i++) {
        const struct row *row = &f->rows[i];
        if (i + 1 == f->count || row[1].kind != row->kind || row[1].id != row->id) {
            f->rows[kept++] = *row;
        }
    }
    f->count = kept;
}

static Weir__EscrowRow *unpack_row(const struct row *row, struct arena *arena)
{
    return weir__escrow_row__unpack(IN_ARENA(arena), row->packed.size, row->packed.data);
}

/* Adds a NEW_STREAM for a stream's row, unless SQL workers own it: their definitions are as in the
 * backup. The first `sorted` rows are the copy's. False: out of memory. */
static bool add_new_stream(struct fetched *f, size_t sorted, struct row of_stream)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__EscrowShard *shards[FIRST_SHARDS_MAX];
    Weir__EscrowRow *row = unpack_row(&of_stream, &arena);
    const Weir__StreamInfo *info = row == NULL ? NULL : row->stream->info;
    if (info == NULL || info->name[0] == '\0' || stream_is_internal(info->name)) {
        return row != NULL;
    }
    const struct row first = {.kind = WEIR__ESCROW_ROW__KIND_SHARD, .id = db_shard_id(info->id, 0)};
    ARRAY_SEARCH(size_t, at, sorted, by_kind_and_id(&f->rows[at], &first) < 0);
    size_t count = 0;
    for (; count < FIRST_SHARDS_MAX && f->rows[at].kind == first.kind &&
           f->rows[at].id >> 32 == info->id;
         at++) {
        const Weir__EscrowRow *shard = unpack_row(&f->rows[at], &arena);
        if (shard == NULL) {
            return false;
        }
        shards[count++] = shard->shard;
    }
    row->kind_case = WEIR__ESCROW_ROW__KIND_NEW_STREAM;
    row->new_stream->shards = shards;
    row->new_stream->n_shards = count;
    uint8_t *data = arena_take_bytes(&f->arena, weir__escrow_row__get_packed_size(row));
    if (data == NULL || !ARRAY_ROOM(f->rows, f->count, f->capacity)) {
        return false;
    }
    /* Without a kind it sorts first. */
    f->rows[f->count++] =
        (struct row){.id = info->id, .packed = bytes_of(data, weir__escrow_row__pack(row, data))};
    return true;
}

static bool add_new_streams(const struct controller *c, struct fetched *f)
{
    for (size_t i = 0, sorted = f->count; i < sorted; i++) {
        if (f->rows[i].kind == WEIR__ESCROW_ROW__KIND_STREAM &&
            watch_stream(c->watch, (uint32_t)f->rows[i].id) == NULL &&
            !add_new_stream(f, sorted, f->rows[i])) {
            return false;
        }
    }
    array_sort(f->rows, f->count, sizeof(*f->rows), by_kind_and_id);
    return true;
}

static void void_permissions(struct fetched *f)
{
    size_t kept = 0;
    for (size_t i = 0; i < f->count; i++) {
        Weir__EscrowRow__KindCase kind = f->rows[i].kind;
        if (kind != WEIR__ESCROW_ROW__KIND_KEY && kind != WEIR__ESCROW_ROW__KIND_RIGHTS &&
            kind != WEIR__ESCROW_ROW__KIND_ACCESS_KEY) {
            f->rows[kept] = f->rows[i];
            f->rows[kept].number = kept;
            kept++;
        }
    }
    f->count = kept;
}

/* False: out of memory. */
static bool keep_row(struct fetched *f, const Weir__EscrowRow *row, struct bytes packed)
{
    bool begins = row->kind_case == WEIR__ESCROW_ROW__KIND_PERMISSIONS_BEGIN;
    if (begins) {
        void_permissions(f);
        f->has_permissions = true;
    }
    /* Without a kind it sorts first. */
    const struct row kept = {begins ? WEIR__ESCROW_ROW__KIND__NOT_SET : row->kind_case, id_of(row),
                             f->count, packed};
    if (row->kind_case == WEIR__ESCROW_ROW__KIND_SUBSCRIPTION && row->subscription->until == 0) {
        if (!ARRAY_ROOM(f->current, f->current_count, f->current_capacity)) {
            return false;
        }
        f->current[f->current_count++] = kept;
        return true;
    }
    if (!ARRAY_ROOM(f->rows, f->count, f->capacity)) {
        return false;
    }
    f->rows[f->count++] = kept;
    return true;
}

/* Returns why not, or NULL. */
static const char *take_page(struct controller *c, const Weir__EscrowPage *page)
{
    AUTO(arena_release) struct arena arena = {0};
    struct fetched *f = &own(c)->fetched;
    if (page->format > FORMAT_ESCROW) {
        return "a newer release has written it";
    }
    if (!escrow_is_authentic(c, page)) {
        return "cluster-key-file lacks the key that signed it";
    }
    for (size_t i = 0; i < page->n_rows; i++) {
        struct bytes packed =
            arena_copy(&f->arena, bytes_of(page->rows[i].data, page->rows[i].len));
        const Weir__EscrowRow *row =
            weir__escrow_row__unpack(IN_ARENA(&arena), packed.size, packed.data);
        if (row == NULL || f->arena.failed || !keep_row(f, row, packed)) {
            return "a row is malformed, or out of memory";
        }
    }
    f->copy = page->copy;
    f->pages++;
    return NULL;
}

static Weir__EscrowReply__Wanted fetch(struct controller *c, struct offer *offer,
                                       const Weir__EscrowPoll *in)
{
    struct fetched *f = &own(c)->fetched;
    const Weir__EscrowPage *page = in->page;
    if (page == NULL || page->number != f->pages || (f->pages > 0 && page->copy != f->copy)) {
        discard(f);
        f->broker = offer->broker;
        return WEIR__ESCROW_REPLY__WANTED__FIRST;
    }
    const char *problem = take_page(c, page);
    if (problem != NULL) {
        trace(TRACE_ERROR, "restore", "ALARM: the escrow of broker-%u cannot be used: %s",
              offer->broker, problem);
        offer->is_rejected = true;
        discard(f);
    } else if (page->head != NULL && stamp_of(page->head) >= offer->stamp) {
        keep_last_versions(f);
        f->revision = page->head->revision;
        f->ring_version = page->head->ring_version;
        f->is_complete = true;
        if (!add_new_streams(c, f)) {
            discard(f); /* it is fetched again */
        }
    } else {
        return WEIR__ESCROW_REPLY__WANTED__NEXT;
    }
    return WEIR__ESCROW_REPLY__WANTED__NONE;
}

void escrow_return_poll(struct controller *c, struct session_call *call, const Weir__EscrowPoll *in)
{
    struct escrow_return *r = own(c);
    Weir__EscrowReply reply = WEIR__ESCROW_REPLY__INIT;
    struct offer *offer = offer_of(r, call->caller.id);
    if (offer == NULL && ARRAY_ROOM(r->offers, r->count, r->capacity)) {
        offer = &r->offers[r->count++];
        *offer = (struct offer){.broker = call->caller.id};
    }
    if (offer != NULL) {
        offer->at_ms = controller_now(c);
        offer->is_rejected = offer->is_rejected && in->stored != NULL;
        offer->stamp = stamp_of(in->stored);
        offer->brokers = in->stored != NULL ? in->stored->brokers : 0;
        if (offer->broker == r->fetched.broker && !r->fetched.is_complete && is_usable(c, offer)) {
            reply.wanted = fetch(c, offer, in);
        }
    }
    reply_message(call, &reply.base);
}

/* ---- proposing ---- */

static void on_proposed(struct pipeline_request *request, const struct db_result *result)
{
    struct escrow_return *r = CONTAINER_OF(request, struct escrow_return, request);
    r->is_proposing = false;
    if (result->status == STATUS_OK) {
        duty_at(r->controller, DUTY_ESCROW_RETURN, controller_now(r->controller));
    } else {
        r->fetched.proposed = 0;
    }
}

/* Whether a later page has the end of this version. */
static bool has_ended(const struct fetched *f, struct row version)
{
    version.number = 0;
    ARRAY_SEARCH(size_t, at, f->count, by_kind_and_id(&f->rows[at], &version) < 0);
    return at < f->count && f->rows[at].kind == version.kind && f->rows[at].id == version.id;
}

/* Returns how many rows are proposed with these. */
static size_t next_rows(const struct fetched *f, struct escrow_rows *rows)
{
    size_t at = f->proposed;
    for (; at < f->count + f->current_count && at < f->proposed + ESCROW_PAGE_ROWS &&
           escrow_has_room(rows);
         at++) {
        const struct row *row = at < f->count ? &f->rows[at] : &f->current[at - f->count];
        if (at < f->count || !has_ended(f, *row)) {
            rows->packed[rows->count++] =
                (ProtobufCBinaryData){row->packed.size, (uint8_t *)(uintptr_t)row->packed.data};
            rows->bytes += row->packed.size;
        }
    }
    return at;
}

/* One command for all of the backup's subscriptions could outlast the election timeout. Once that has
 * begun their topics are gone, so it is finished even without a copy. */
static bool must_clear(const struct controller *c, const struct fetched *f)
{
    AUTO(arena_release) struct arena arena = {0};
    return f->proposed == 0 && (f->broker != 0 || db_topic_totals(c->db)->bytes == 0) &&
           db_subscription_since(c->db, 0, &arena) != NULL;
}

static void propose(struct controller *c)
{
    struct escrow_return *r = own(c);
    struct fetched *f = &r->fetched;
    struct escrow_rows rows = {0};
    Weir__CmdQueue__Escrow escrow = WEIR__CMD_QUEUE__ESCROW__INIT;
    size_t proposed = 0;
    if (must_clear(c, f)) {
        escrow.clears = CLEARED_AT_ONCE;
    } else {
        proposed = next_rows(f, &rows);
        escrow.is_first = f->broker != 0 && f->proposed == 0;
        escrow.is_last = proposed == f->count + f->current_count;
    }
    escrow.rows = rows.packed;
    escrow.n_rows = rows.count;
    escrow.revision = f->revision;
    escrow.ring_version = f->ring_version;
    Weir__CmdQueue command = WEIR__CMD_QUEUE__INIT;
    command.escrow = &escrow;
    r->is_proposing = command_submit(c, &COMMAND(QUEUE, queue, &command),
                                     1 + escrow.clears + (uint32_t)rows.count, &r->request,
                                     on_proposed) == STATUS_OK;
    f->proposed = r->is_proposing ? proposed : f->proposed;
}

/* ---- the duty ---- */

static void end(struct controller *c)
{
    struct escrow_return *r = own(c);
    discard(&r->fetched);
    free(r->offers);
    r->offers = NULL;
    r->count = r->capacity = r->registered = 0;
    r->is_waiting = false;
}

static uint64_t tick(struct controller *c)
{
    struct escrow_return *r = own(c);
    const struct offer *chosen = offer_of(r, r->fetched.broker);
    if (!r->fetched.is_complete && chosen != NULL && !is_usable(c, chosen)) {
        discard(&r->fetched);
    }
    if (r->is_waiting && !r->fetched.is_complete && r->fetched.broker == 0 &&
        !db_is_to_be_renewed(c->db)) {
        choose(c);
    }
    if (r->fetched.is_complete && !r->is_proposing) {
        propose(c);
    }
    return r->is_waiting ? controller_now(c) + EVERY_MS : 0;
}

static uint64_t begin(struct controller *c)
{
    own(c)->controller = c;
    own(c)->is_waiting = controller_awaits_escrow(c);
    return own(c)->is_waiting ? controller_now(c) + EVERY_MS : 0;
}

static void on_applied(struct controller *c, const struct db_changes *changes)
{
    (void)changes;
    if (own(c)->is_waiting && !controller_awaits_escrow(c)) {
        if (own(c)->fetched.is_complete && !own(c)->fetched.has_permissions) {
            trace(TRACE_WARNING, "restore", "%s", PERMISSIONS_OF_BACKUP);
            command_note(c, "%s", PERMISSIONS_OF_BACKUP);
        }
        end(c);
        elections_all_rows(c);
    }
}

const struct duty escrow_return_duty = {
    .state_bytes = sizeof(struct escrow_return),
    .begin = begin,
    .tick = tick,
    .applied = on_applied,
    .end = end,
};
