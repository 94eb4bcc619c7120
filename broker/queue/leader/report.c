/* QUEUE_LOADS: at each tick the active controller is told which parts are busy or large, how far
 * its orders are, and which parts have no row. */
#include <stdlib.h>

#include "base/array.h"
#include "base/minmax.h"
#include "broker/queue/leader/internal.h"
#include "lib/access/keys.h"
#include "proto/schema/queue_unread.h"

enum {
    REPORT_TIMEOUT_MS = 3000,
    PARTS_MAX = 1000, /* of each kind, for one ledger */
    KEYS_MAX = 100,   /* labels, for one ledger */
    /* A part is large from a fraction of what gets it a ledger of its own. */
    LARGE_BYTES = 64 * 1024 * 1024,
    LARGE_OPEN = 2000,
    /* Operators are shown the parts with this share of a ledger's live bytes. */
    SHOWN_SHARE = 100,
    SHOWN_BYTES = 64 * 1024,
    PARTS_SCANNED_PER_TICK = 1000,  /* on average, while no scan finds anything */
    RESTING_SCANNED_PER_TICK = 100, /* their rows may have changed or gone */
    /* What a leader's loop spends, with TLS and replication. Most of that happens outside this
     * folder, where it cannot be measured by part. */
    CALL_US = 30,
    MESSAGE_US = 2,
    BYTES_PER_US = 200,
};

struct drained_part {
    uint64_t id, since_ms;
    bool is_listed; /* by the report in the making */
};

/* Of one ledger. */
struct report {
    struct leadership *leadership;
    struct arena *arena;
    Weir__QueueLoads__Ledger *message;
    Weir__QueueLoads__Part *parts[PART_LOADS + 2 * PARTS_MAX];
    Weir__QueueLoads__Orphan *orphans[PARTS_MAX];
    char *keys[KEYS_MAX];
    size_t part_limit, key_count;
    struct ledger_stats stats;
};

/* The lightest part makes room, so the heavy ones are counted in full. */
void report_note_call(struct leadership *l, uint64_t part, size_t messages, size_t bytes)
{
    struct part_load *chosen = l->loads;
    for (size_t i = 1; i < PART_LOADS && chosen->part != part; i++) {
        if (l->loads[i].part == part || l->loads[i].us < chosen->us) {
            chosen = &l->loads[i];
        }
    }
    if (chosen->part != part) {
        *chosen = (struct part_load){.part = part};
    }
    chosen->us += CALL_US + messages * MESSAGE_US + bytes / BYTES_PER_US;
}

/* NULL: there is no room. */
static Weir__QueueLoads__Part *entry_for(struct report *r, uint64_t queue, uint64_t part)
{
    for (size_t i = 0; i < r->message->n_parts; i++) {
        if (r->parts[i]->part == part) {
            return r->parts[i];
        }
    }
    Weir__QueueLoads__Part *entry =
        r->message->n_parts < r->part_limit ? arena_take(r->arena, sizeof(*entry)) : NULL;
    if (entry == NULL) {
        return NULL;
    }
    weir__queue_loads__part__init(entry);
    entry->queue = queue;
    entry->part = part;
    struct ledger_part state;
    if (r->leadership != NULL && ledger_find_part(r->leadership->core, part, &state)) {
        entry->bytes = state.bytes;
        entry->open = state.open;
    }
    r->parts[r->message->n_parts++] = entry;
    return entry;
}

static void add_busy(struct report *r, uint64_t period_ms)
{
    struct leadership *l = r->leadership;
    r->part_limit = PART_LOADS;
    for (struct part_load *load = l->loads; load < l->loads + PART_LOADS; load++) {
        struct ledger_part state;
        Weir__QueueLoads__Part *entry =
            load->us >= period_ms && ledger_find_part(l->core, load->part, &state)
                ? entry_for(r, state.queue, state.id)
                : NULL;
        if (entry != NULL) {
            entry->permille = (uint32_t)min_u64(load->us / period_ms, 1000);
        }
        *load = (struct part_load){0};
    }
}

/* ---- keys ---- */

/* Whether dead letters of release 1.0 may have a context that the queue's current sources and key
 * do not give (docs/decisions/0164-unknown-sources.md). */
static bool has_unknown_source(const struct leadership *l, const struct catalog_part *part)
{
    const struct catalog *catalog = l->set->options.catalog;
    uint32_t index = 0;
    for (uint64_t id; (id = ledger_next_old_source(l->core, part->id, &index)) != 0;) {
        struct catalog_part from;
        if (!catalog_part(catalog, id, &from) || from.is_dropped) {
            return true;
        }
        bool is_source = strcmp(from.row->settings->dead_letter_queue, part->row->name) == 0;
        bool was_redriven =
            !is_source && strcmp(part->row->settings->dead_letter_queue, from.row->name) == 0;
        bool is_unchanged = is_source && part->layout->closed_ms == 0 &&
                            (from.layout->closed_ms == 0 || from.row->settings->key[0] != '\0');
        if (!was_redriven && (!is_unchanged || catalog_seek_source(catalog, from.row->name,
                                                                   bytes_of_string("")) != NULL)) {
            return true;
        }
    }
    return false;
}

/* False: there is nothing left to read. */
static bool search_unknown_sources(struct leadership *l, const struct catalog_part *part)
{
    const struct route *route = l->set->options.route;
    const struct route_stream *ledger = route_stream(route, (uint32_t)(part->ledger >> 32));
    if (ledger == NULL) {
        return true;
    }
    bool is_reading = access_current_key(ledger->attributes)[0] != '\0' &&
                      has_unknown_source(l, part) && ledger_search_contexts(l->core, part->id);
    if (is_reading) {
        host_wake(l->host);
    }
    return is_reading;
}

/* What the row lacks about the keys of a part's messages. False: it lacks no label. */
static bool add_keys(struct report *r, const struct catalog_part *part,
                     const struct ledger_part *state)
{
    const struct route *route = r->leadership->set->options.route;
    bool is_emptied = state->is_empty && state->drained && part->layout->closed_ms != 0 &&
                      !queue_part_is_emptied(part->layout, part->index);
    const struct route_stream *ledger =
        is_emptied ? route_stream(route, (uint32_t)(part->ledger >> 32)) : NULL;
    bool has_news = (ledger != NULL && access_current_key(ledger->attributes)[0] != '\0') ||
                    (state->is_empty && queue_foreign_key(part->row, part->id, NULL) != NULL);
    uint32_t listed = 0;
    while (listed < state->foreign_key_count &&
           queue_foreign_key(part->row, part->id, state->foreign_keys[listed]) != NULL) {
        listed++;
    }
    uint32_t count = (uint32_t)min_u64(state->foreign_key_count - listed, KEYS_MAX - r->key_count);
    Weir__QueueLoads__Part *entry =
        has_news || count > 0 ? entry_for(r, part->queue, part->id) : NULL;
    if (entry != NULL) {
        entry->is_empty = state->is_empty;
        entry->is_closed = state->drained;
        entry->foreign_keys = r->keys + r->key_count;
        entry->n_foreign_keys = count;
        for (uint32_t i = 0; i < count; i++) {
            r->keys[r->key_count++] = state->foreign_keys[listed + i];
        }
    }
    return listed < state->foreign_key_count;
}

/* The mark goes when the row has all that the search has found. `state` is NULL for an unknown part. */
static void add_unread(struct report *r, const struct catalog_part *part,
                       const struct ledger_part *state)
{
    static char label[] = UNREAD_LABEL, *labels[] = {label};
    if (r->message->n_parts >= PARTS_MAX / 2) { /* the rest is for orders */
        return;
    }
    bool lacks_labels = state != NULL && add_keys(r, part, state);
    Weir__QueueLoads__Part *entry = search_unknown_sources(r->leadership, part) || lacks_labels
                                        ? NULL
                                        : entry_for(r, part->queue, part->id);
    if (entry != NULL) {
        entry->foreign_keys = labels;
        entry->n_foreign_keys = 1;
    }
}

/* Nothing can be replayed from a ledger whose key is destroyed, and it is never loaded again. */
static void add_unreadable(void *context, const struct catalog_part *part)
{
    struct report *r = context;
    bool is_due = !part->is_dropped &&
                  ((part->layout->emptied & ~part->layout->drained) >> part->index & 1) != 0;
    Weir__QueueLoads__Part *entry = is_due ? entry_for(r, part->queue, part->id) : NULL;
    if (entry != NULL) {
        entry->drained = true;
    }
}

/* ---- orders ---- */

/* Whether the last message of a drained part can no longer be replayed. */
static bool has_outlived_keep(struct report *r, const struct catalog_part *part)
{
    struct leadership *l = r->leadership;
    const Weir__QueueSettings *settings = part->row->settings;
    uint64_t now_ms = ledgers_cluster_ms(l->set);
    ARRAY_SEARCH(size_t, at, l->drained_count, l->drained[at].id < part->id);
    if (at == l->drained_count || l->drained[at].id != part->id) {
        if (!ARRAY_ROOM(l->drained, l->drained_count, l->drained_capacity)) {
            return false;
        }
        /* A new leader does not know since when, but no message has lived longer than this. */
        uint64_t life_ms = ((uint64_t)settings->retention_s + settings->delay_max_s) * 1000;
        memmove(l->drained + at + 1, l->drained + at,
                (l->drained_count++ - at) * sizeof(*l->drained));
        l->drained[at] = (struct drained_part){
            .id = part->id, .since_ms = min_u64(now_ms, part->layout->closed_ms + life_ms)};
    }
    l->drained[at].is_listed = true;
    return r->stats.kept_from >= r->stats.end ||
           now_ms >= l->drained[at].since_ms + l->conditions.keep_ms;
}

static void add_dropped(struct report *r, const struct catalog_part *part)
{
    const struct leadership *l = r->leadership;
    Weir__QueueLoads__Part *entry =
        l->commit >= l->dropped_end ? entry_for(r, part->queue, part->id) : NULL;
    if (entry != NULL) {
        entry->dropped = true;
    }
}

/* A deleted topic's stream can go when its entrance is empty. */
static void add_empty_entrance(struct report *r, const struct catalog_part *part)
{
    const Weir__TopicRow *topic =
        catalog_topic_get(r->leadership->set->options.catalog, part->row->topic);
    bool has_room = r->message->n_parts < PARTS_MAX / 2; /* the rest is for orders */
    Weir__QueueLoads__Part *entry = has_room && topic != NULL && topic->deleted_ms != 0
                                        ? entry_for(r, part->queue, part->id)
                                        : NULL;
    if (entry != NULL) {
        entry->is_empty = true;
    }
}

static void add_pending(void *context, const struct catalog_part *part)
{
    struct report *r = context;
    struct ledger_part state;
    if (r->message->n_parts == r->part_limit) {
        return;
    }
    bool has_cursors = !part->is_dropped && cursors_ensure(r->leadership, part);
    bool is_known = ledger_find_part(r->leadership->core, part->id, &state);
    if (part->is_dropped && !is_known) {
        add_dropped(r, part);
    }
    if (!part->is_dropped && part->row->topic != 0 && (!is_known || state.is_empty)) {
        add_empty_entrance(r, part);
    }
    if (!part->is_dropped && queue_part_is_unread(part->row, part->id)) {
        add_unread(r, part, is_known ? &state : NULL);
    }
    if (!has_cursors || !is_known) {
        return;
    }
    const Weir__QueueTask *task = orders_task_of(part);
    bool has_task = task != NULL && state.redrive_task == task->id;
    bool is_drained = part->layout->closed_ms != 0 &&
                      (part->layout->drained >> part->index & 1) == 0 && state.drained &&
                      state.committed && has_outlived_keep(r, part);
    Weir__QueueLoads__Part *entry =
        has_task || is_drained ? entry_for(r, part->queue, part->id) : NULL;
    if (entry == NULL) {
        return;
    }
    entry->drained = is_drained;
    if (has_task) {
        entry->task = task->id;
        entry->moved = state.redrive_moved;
        entry->task_done = state.committed && state.redrive_state != LEDGER_REDRIVE_RUNNING;
        entry->task_failed =
            entry->task_done && (state.redrive_state == LEDGER_REDRIVE_NO_DESTINATION ||
                                 state.redrive_state == LEDGER_REDRIVE_NO_SOURCE);
    }
}

static void add_orders(struct report *r)
{
    struct leadership *l = r->leadership;
    r->part_limit = r->message->n_parts + PARTS_MAX;
    catalog_each_pending(l->set->options.catalog, l->host->id, add_pending, r);
    size_t kept = 0;
    for (size_t i = 0; i < l->drained_count; i++) {
        if (l->drained[i].is_listed) {
            l->drained[i].is_listed = false;
            l->drained[kept++] = l->drained[i];
        }
    }
    l->drained_count = kept;
}

/* ---- what only a look at every part shows ---- */

static void add_orphan(struct report *r, const struct ledger_part *state)
{
    Weir__QueueLoads__Orphan *orphan =
        r->message->n_orphans < PARTS_MAX ? arena_take(r->arena, sizeof(*orphan)) : NULL;
    if (orphan != NULL) {
        weir__queue_loads__orphan__init(orphan);
        orphan->queue = state->queue;
        orphan->part = state->id;
        orphan->name = (char *)(uintptr_t)arena_copy(r->arena, bytes_of_string(state->name)).data;
        orphan->retention_s = state->retention_s;
        orphan->layout = state->layout;
        orphan->closed = state->closed_ms != 0;
        r->orphans[r->message->n_orphans++] = orphan;
    }
}

/* False: there is nothing to say of it. */
static bool add_if_notable(struct report *r, const struct ledger_part *state, uint32_t runs_max)
{
    struct catalog_part part;
    if (!catalog_part(r->leadership->set->options.catalog, state->id, &part)) {
        if (state->messages > 0) {
            add_orphan(r, state);
        }
        return state->messages > 0;
    }
    if (!part.is_dropped) {
        (void)add_keys(r, &part, state);
        (void)search_unknown_sources(r->leadership, &part);
    }
    bool needs_layout = !part.is_dropped && part.layout->closed_ms == 0 &&
                        (state->closed_ms != 0 || state->runs >= runs_max - runs_max / 16);
    bool is_shown = state->bytes >= max_u64(r->stats.live_bytes / SHOWN_SHARE, SHOWN_BYTES);
    Weir__QueueLoads__Part *entry =
        needs_layout || is_shown || state->bytes >= LARGE_BYTES || state->open >= LARGE_OPEN
            ? entry_for(r, state->queue, state->id)
            : NULL;
    if (entry != NULL) {
        entry->needs_layout = needs_layout;
    }
    return entry != NULL;
}

static void add_notable(struct report *r)
{
    struct leadership *l = r->leadership;
    if (l->ticks_until_scan > 0) {
        l->ticks_until_scan--;
        return;
    }
    uint32_t runs_max = ledger_default_options().runs_max;
    r->part_limit = r->message->n_parts + PARTS_MAX;
    uint32_t ticks = 1 + (uint32_t)(l->watched_parts / PARTS_SCANNED_PER_TICK);
    ledger_watch_resting(l->core, ticks * RESTING_SCANNED_PER_TICK);
    l->watched_parts = 0;
    bool has_found = false;
    struct ledger_part state;
    for (uint64_t last = 0; ledger_next_watched(l->core, last, &state);) {
        size_t listed = r->message->n_parts;
        bool is_notable = add_if_notable(r, &state, runs_max);
        bool is_settled = !is_notable && r->message->n_parts == listed && listed < r->part_limit &&
                          r->key_count < KEYS_MAX && state.closed_ms == 0 &&
                          (state.messages > 0 || state.is_empty || state.is_dormant);
        uint64_t until_ms = is_settled ? lanes_idle_until(l, &state) : 0;
        if (until_ms == 0 || !ledger_rest(l->core, state.id, until_ms)) {
            last = state.id;
            l->watched_parts++;
        }
        has_found = has_found || is_notable;
    }
    l->ticks_until_scan = has_found ? 0 : l->watched_parts / PARTS_SCANNED_PER_TICK;
}

/* For the usage of queues. The more parts there are, the less often. */
static void add_part_sizes(struct report *r)
{
    enum { LISTED_PER_TICK = 200, WALKED_PER_TICK = 5000, LISTED_MAX = 10000 };
    struct leadership *l = r->leadership;
    if (l->ticks_until_sizes > 0) {
        l->ticks_until_sizes--;
        return;
    }
    size_t walked = 0, listed = 0;
    for (struct ledger_part part = {0}; ledger_next_part(l->core, part.id, &part); walked++) {
        listed += part.bytes > 0 && listed < LISTED_MAX;
    }
    Weir__QueueLoads__Sizes *sizes = arena_take(r->arena, sizeof(*sizes));
    uint64_t *values = arena_take(r->arena, (3 * listed + 1) * sizeof(*values));
    if (sizes == NULL || values == NULL) {
        return;
    }
    weir__queue_loads__sizes__init(sizes);
    sizes->queue = values;
    sizes->part = values + listed;
    sizes->bytes = values + 2 * listed;
    for (struct ledger_part part = {0};
         sizes->n_part < listed && ledger_next_part(l->core, part.id, &part);) {
        if (part.bytes > 0) {
            sizes->queue[sizes->n_queue++] = part.queue;
            sizes->part[sizes->n_part++] = part.id;
            sizes->bytes[sizes->n_bytes++] = part.bytes;
        }
    }
    r->message->sizes = sizes;
    l->ticks_until_sizes = listed / LISTED_PER_TICK + walked / WALKED_PER_TICK;
}

/* ---- sending ---- */

/* NULL: nothing is reported of it. */
static Weir__QueueLoads__Ledger *describe(struct ledger_host *host, struct arena *arena,
                                          uint64_t period_ms)
{
    bool serves = leadership_serves(host->leadership);
    if (host->shard == NULL || (!serves && host->failure.status == STATUS_OK)) {
        return NULL;
    }
    Weir__QueueLoads__Ledger *message = arena_take(arena, sizeof(*message));
    struct report *r = arena_take(arena, sizeof(*r));
    if (message == NULL || r == NULL) {
        return NULL;
    }
    weir__queue_loads__ledger__init(message);
    message->ledger = host->id;
    message->takes_orders = true;
    message->survey = survey_result(host);
    message->is_damaged = serves ? read_meets_damage(host->leadership)
                                 : host->failure.status == STATUS_CORRUPT ||
                                       host->failure.status == STATUS_UNSUPPORTED ||
                                       survey_is_salvaging(host);
    message->bytes = shard_log_segment_bytes(host->shard->log);
    message->parts = r->parts;
    r->arena = arena;
    r->message = message;
    if (!serves && host->failure.status == STATUS_KEY_NOT_FOUND) {
        r->part_limit = PARTS_MAX;
        catalog_each_pending(host->set->options.catalog, host->id, add_unreadable, r);
    }
    if (!serves) {
        message->error = host->failure.text;
        return message;
    }
    r->leadership = host->leadership;
    ledger_stats(r->leadership->core, &r->stats);
    message->live_bytes = r->stats.live_bytes;
    message->orphans = r->orphans;
    add_part_sizes(r);
    add_busy(r, period_ms);
    add_orders(r);
    add_notable(r);
    teams_report(r->leadership, arena, message);
    lanes_report(r->leadership, r->leadership->watched_parts, arena, message);
    return message;
}

static void on_report_reply(struct session_request *request, const struct session_reply *reply)
{
    struct ledgers *set = CONTAINER_OF(request, struct ledgers, report);
    set->is_reporting = false;
    Weir__QueueLoadsReply *orders =
        reply->status == STATUS_OK
            ? weir__queue_loads_reply__unpack(NULL, reply->body.size, reply->body.data)
            : NULL;
    if (orders == NULL) {
        return; /* the next report says it again */
    }
    LIST_FOR_EACH (node, &set->hosts) {
        struct ledger_host *host = CONTAINER_OF(node, struct ledger_host, node);
        const Weir__QueueLoadsReply__Order *order = NULL;
        for (size_t i = 0; i < orders->n_surveys; i++) {
            order = orders->surveys[i]->ledger == host->id ? orders->surveys[i] : order;
        }
        survey_order(host, order);
    }
    weir__queue_loads_reply__free_unpacked(orders, NULL);
}

void report_send(struct ledgers *set)
{
    struct session *session = set->options.controller(set->options.context);
    if (session == NULL || set->is_reporting) {
        return;
    }
    uint64_t period_ms = max_u64(ledgers_now_ms(set) - set->reported_ms, 1);
    set->reported_ms = ledgers_now_ms(set);
    struct arena arena = {0};
    Weir__QueueLoads message = WEIR__QUEUE_LOADS__INIT;
    size_t capacity = 0, bytes = 0;
    LIST_FOR_EACH (node, &set->hosts) {
        if (bytes > FRAME_BODY_MAX / 2) { /* the next report begins with this ledger */
            list_remove(&set->hosts);
            list_push(node, &set->hosts);
            break;
        }
        Weir__QueueLoads__Ledger *ledger =
            describe(CONTAINER_OF(node, struct ledger_host, node), &arena, period_ms);
        if (ledger != NULL && array_room(&message.ledgers, sizeof(Weir__QueueLoads__Ledger *),
                                         message.n_ledgers, &capacity)) {
            message.ledgers[message.n_ledgers++] = ledger;
            bytes += protobuf_c_message_get_packed_size(&ledger->base);
        }
    }
    set->is_reporting =
        message.n_ledgers > 0 && !arena.failed &&
        session_call(session, RPC_QUEUE_LOADS, (struct session_payload){.body = &message.base},
                     REPORT_TIMEOUT_MS, &set->report, on_report_reply) == STATUS_OK;
    free(message.ledgers);
    arena_release(&arena);
}
