/* Frees streams of topics before their retention has passed (docs/decisions/0057-space-of-topics.md).
 *
 * A pass over the topics that are deleted or have moved finds the streams that all their topics have
 * abandoned. Such a stream is trimmed to what is still owed. Once nothing is, the next pass has its
 * topics leave it, and it goes with the last. TOPIC_TRIM orders the same trim for any of them. */
#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/duty.h"
#include "controller/active/queues/queues.h"
#include "controller/core/lag/lag.h"

enum {
    EVERY_MS = 2000,
    ROWS_PER_TICK = 200,
    STREAMS_MAX = 512,
    CURSORS_MAX = 2000, /* of a slice: with more, everything counts as owed */
    GRACE_MS = 3000,    /* for publishes and reports that were under way */
    WEIGHT = 50,
};

struct usage {
    uint32_t stream;
    uint64_t places, abandoned; /* when this pass began; those that it has found abandoned */
    bool has_subscribers, has_inflow;
    uint64_t newest_version; /* among the rows of those */

    struct {
        uint64_t version, since_ms; /* controller_now() from which no message came; 0: one may */
        bool is_settled; /* the last pass found that nothing is owed to rows up to `version` */
    } quiet;
};

struct topic_space {
    bool is_running;
    uint64_t before_ms, version; /* of the pass: later changes do not count in it */
    struct db_due_position position;
    size_t count;
    struct usage streams[STREAMS_MAX]; /* by id */
};

static struct usage *usage_of(struct topic_space *all, uint32_t stream)
{
    ARRAY_SEARCH(size_t, at, all->count, all->streams[at].stream < stream);
    return at < all->count && all->streams[at].stream == stream ? &all->streams[at] : NULL;
}

static void propose(struct controller *c, Weir__CmdTopic__Free *order)
{
    Weir__CmdTopic topic = WEIR__CMD_TOPIC__INIT;
    Weir__CmdQueue command = WEIR__CMD_QUEUE__INIT;
    topic.free = order;
    command.topic = &topic;
    queues_propose(c, &command, WEIGHT);
}

/* ---- how far a stream can be trimmed ---- */

struct trim {
    struct arena arena;
    Weir__CmdTopic__Free order;
    uint64_t reported_ms; /* the oldest report of a shard's end */
    bool is_owed;         /* something stays for subscribers */
};

static void trim_release(struct trim *trim)
{
    arena_release(&trim->arena);
}

/* Up to the ends of all shards. False: one is not known. */
static bool trim_all(struct controller *c, uint32_t id, uint64_t before_ms, struct trim *out)
{
    const struct db_stream *stream = watch_stream(c->watch, id);
    uint64_t *offsets =
        stream == NULL ? NULL : arena_take(&out->arena, stream->shard_count * sizeof(*offsets));
    if (offsets == NULL) {
        return false;
    }
    weir__cmd_topic__free__init(&out->order);
    out->order.stream = id;
    out->order.before_ms = before_ms;
    out->order.trim_offsets = offsets;
    out->order.n_trim_offsets = stream->shard_count;
    out->reported_ms = UINT64_MAX;
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct db_shard *shard = watch_shard(c->watch, db_shard_id(id, i));
        const struct lag_shard *size = lag_find(sizes_lag(c), db_shard_id(id, i));
        if (shard == NULL || shard->phase == DB_SHARD_DELETED) {
            continue;
        }
        if (size == NULL) {
            return false;
        }
        offsets[i] = size->records > 0 ? size->end : 0;
        out->reported_ms = min_u64(out->reported_ms, size->reported_ms);
    }
    return true;
}

static void spare_from(struct trim *trim, uint32_t shard, uint64_t offset)
{
    if (shard < trim->order.n_trim_offsets && offset < trim->order.trim_offsets[shard]) {
        trim->order.trim_offsets[shard] = offset;
        trim->is_owed = true;
    }
}

static void spare_unread(struct controller *c, struct trim *trim, uint32_t slice)
{
    char name[DB_LEASE_NAME_BYTES];
    struct db_application application;
    command_topic_application(trim->order.stream, slice, name);
    bool has_begun = db_application_find(c->db, name, &application);
    for (uint32_t i = 0; i < trim->order.n_trim_offsets; i++) {
        struct db_lease lease;
        if (!has_begun ||
            !db_lease_get(c->db, application.id, db_shard_id(trim->order.stream, i), &lease)) {
            spare_from(trim, i, 0);
        } else if (lease.checkpoint.type != DB_SHARD_END) {
            spare_from(trim, i,
                       lease.checkpoint.type == DB_AT_OFFSET ? lease.checkpoint.offset : 0);
        }
    }
}

static void spare_cursors(struct controller *c, struct trim *trim, uint32_t slice)
{
    AUTO(arena_release) struct arena arena = {0};
    uint8_t key[DB_CURSOR_KEY_BYTES] = {0};
    for (size_t size = 0, count = 0; count < CURSORS_MAX; size = sizeof(key), count++) {
        const Weir__TopicCursor *cursor =
            db_cursor_next(c->db, trim->order.stream, slice, bytes_of(key, size), &arena);
        if (arena.failed) {
            break;
        }
        if (cursor == NULL) {
            return;
        }
        spare_from(trim, (uint32_t)cursor->shard, cursor->from_ms != 0 ? 0 : cursor->offset);
        for (size_t i = 0; i < cursor->n_open; i++) {
            spare_from(trim, (uint32_t)cursor->shard, cursor->open[i]);
        }
        db_cursor_key(cursor, slice, key);
        arena_reuse(&arena);
    }
    for (uint32_t i = 0; i < trim->order.n_trim_offsets; i++) {
        spare_from(trim, i, 0);
    }
}

static void spare_owed(struct controller *c, const Weir__TopicStream *stream, struct trim *trim)
{
    for (uint32_t slice = 0; slice < stream->slices; slice++) {
        spare_unread(c, trim, slice);
        spare_cursors(c, trim, slice);
    }
}

/* Whether it lets records go that the last trim has left. */
static bool goes_further(const struct controller *c, const Weir__CmdTopic__Free *order)
{
    const Weir__StreamAttributes *last = watch_attributes(c->watch, order->stream);
    for (uint32_t i = 0; last != NULL && i < order->n_trim_offsets; i++) {
        const struct lag_shard *size = lag_find(sizes_lag(c), db_shard_id(order->stream, i));
        if (size != NULL && order->trim_offsets[i] > size->start &&
            (i >= last->n_trim_offsets || order->trim_offsets[i] > last->trim_offsets[i] ||
             last->trim_before_ms < min_u64(size->written_ms, order->before_ms))) {
            return true;
        }
    }
    return false;
}

/* A stream that a backup shows as abandoned may have got new topics since. */
static bool may_free_topics(struct controller *c)
{
    return !controller_awaits_escrow(c) && expiry_clock_is_confirmed(c, controller_clock_ms(c));
}

/* ---- for quotas ---- */

bool topic_space_owed(struct controller *c, const Weir__TopicStream *stream, uint64_t *out_bytes)
{
    AUTO(trim_release) struct trim trim = {0};
    *out_bytes = 0;
    if (!trim_all(c, stream->stream, 0, &trim)) {
        return false;
    }
    spare_owed(c, stream, &trim);
    for (uint32_t i = 0; i < trim.order.n_trim_offsets; i++) {
        const struct lag_shard *size = lag_find(sizes_lag(c), db_shard_id(stream->stream, i));
        if (size != NULL && size->records > 0) {
            *out_bytes += (uint64_t)((double)size->bytes / (double)size->records *
                                     (double)lag_behind_records(size, trim.order.trim_offsets[i]));
        }
    }
    return true;
}

void topic_space_free_delivered(struct controller *c, const Weir__TopicStream *stream)
{
    AUTO(trim_release) struct trim trim = {0};
    if (may_free_topics(c) &&
        trim_all(c, stream->stream, controller_clock_ms(c) - GRACE_MS, &trim)) {
        spare_owed(c, stream, &trim);
        if (goes_further(c, &trim.order)) {
            propose(c, &trim.order);
        }
    }
}

/* ---- the pass ---- */

static void begin_pass(struct controller *c, struct topic_space *all)
{
    AUTO(arena_release) struct arena arena = {0};
    size_t count = 0, old = 0;
    for (const Weir__TopicStream *s = db_topic_stream_seek(c->db, 0, &arena);
         s != NULL && count < STREAMS_MAX; s = db_topic_stream_seek(c->db, s->stream + 1, &arena)) {
        struct usage usage = {.stream = s->stream,
                              .places = db_topic_stream_places(c->db, s->stream)};
        while (old < all->count && all->streams[old].stream < s->stream) {
            old++;
        }
        if (old < all->count && all->streams[old].stream == s->stream) {
            usage.quiet = all->streams[old].quiet;
        }
        all->streams[count++] = usage;
    }
    all->count = count;
    all->is_running = true;
    all->position = (struct db_due_position){0};
    all->before_ms = controller_clock_ms(c) - GRACE_MS;
    all->version = db_queue_totals(c->db)->version;
}

static bool is_reported_empty(const struct controller *c, const Weir__QueuePart *part)
{
    const Weir__QueueLoads__Ledger *report = ledgers_last_report(c, part->ledger);
    for (size_t i = 0; report != NULL && i < report->n_parts; i++) {
        if (report->parts[i]->part == part->id) {
            return report->parts[i]->is_empty;
        }
    }
    return false;
}

/* Whether messages of a deleted FIFO topic may still be on their way into its stream. */
static bool has_inflow(struct controller *c, const Weir__TopicRow *row, struct arena *arena)
{
    const Weir__QueueRow *entrance = row->deleted_ms == 0 || row->entrance == 0
                                         ? NULL
                                         : db_queue_find(c->db, row->entrance, "", arena);
    for (size_t i = 0; entrance != NULL && i < entrance->n_layouts; i++) {
        const Weir__QueueLayout *layout = entrance->layouts[i];
        for (size_t k = 0; k < layout->n_parts; k++) {
            if (((layout->drained | layout->emptied) >> k & 1) == 0 &&
                !is_reported_empty(c, layout->parts[k])) {
                return true;
            }
        }
    }
    return false;
}

static void visit_topic(struct controller *c, struct topic_space *all, const Weir__TopicRow *row,
                        struct arena *arena)
{
    for (size_t i = 0; i < row->n_places && row->version <= all->version; i++) {
        struct usage *usage = usage_of(all, row->places[i]->stream);
        if (usage == NULL || !command_topic_has_abandoned(c->db, row, i, all->before_ms)) {
            continue;
        }
        usage->abandoned++;
        usage->newest_version = max_u64(usage->newest_version, row->version);
        if (db_subscription_next(c->db, row->id, (struct bytes){0}, 0, arena) != NULL) {
            usage->has_subscribers = true;
            usage->has_inflow = usage->has_inflow || has_inflow(c, row, arena);
        }
        if (usage->quiet.is_settled && row->version <= usage->quiet.version) {
            Weir__CmdTopic__Free order = WEIR__CMD_TOPIC__FREE__INIT;
            order.stream = usage->stream;
            order.before_ms = all->before_ms;
            order.topic = row->id;
            propose(c, &order);
        }
    }
}

/* The next new topic would need it again. */
static bool is_default(const struct controller *c, const Weir__TopicStream *stream)
{
    return stream->topic == 0 && stream->archive_of == 0 && stream->key[0] == '\0' &&
           stream->retention_hours == c->options.topics.retention_hours;
}

static void review_stream(struct controller *c, struct usage *usage, uint64_t before_ms)
{
    AUTO(trim_release) struct trim trim = {0};
    const Weir__TopicStream *stream = usage->abandoned < usage->places
                                          ? NULL
                                          : db_topic_stream_get(c->db, usage->stream, &trim.arena);
    usage->quiet.is_settled = false;
    if (stream == NULL || !trim_all(c, usage->stream, before_ms, &trim)) {
        usage->quiet.since_ms = 0;
        return;
    }
    if (usage->has_subscribers) {
        spare_owed(c, stream, &trim);
    }
    if (goes_further(c, &trim.order)) {
        propose(c, &trim.order);
    }
    if (usage->has_inflow) {
        usage->quiet.since_ms = 0;
    } else if (usage->quiet.since_ms == 0 || usage->newest_version > usage->quiet.version) {
        usage->quiet.since_ms = controller_now(c);
        usage->quiet.version = usage->newest_version;
    } else {
        usage->quiet.is_settled = !trim.is_owed && !is_default(c, stream) &&
                                  trim.reported_ms > usage->quiet.since_ms + GRACE_MS;
    }
}

static uint64_t tick(struct controller *c)
{
    AUTO(arena_release) struct arena arena = {0};
    struct topic_space *all = duty_state(c, DUTY_TOPIC_SPACE);
    if (db_topic_totals(c->db)->bytes == 0 || !may_free_topics(c)) {
        return controller_now(c) + EVERY_MS;
    }
    if (!all->is_running) {
        begin_pass(c, all);
    }
    for (size_t i = 0; all->is_running && i < ROWS_PER_TICK; i++) {
        const Weir__TopicRow *row = db_topic_next_due(c->db, &all->position, &arena);
        all->is_running = row != NULL;
        if (row != NULL) {
            visit_topic(c, all, row, &arena);
        }
        arena_reuse(&arena);
    }
    for (size_t i = 0; !all->is_running && i < all->count; i++) {
        review_stream(c, &all->streams[i], all->before_ms);
    }
    return controller_now(c) + EVERY_MS;
}

static uint64_t begin(struct controller *c)
{
    memset(duty_state(c, DUTY_TOPIC_SPACE), 0, sizeof(struct topic_space));
    return controller_now(c) + EVERY_MS;
}

const struct duty topic_space_duty = {.state_bytes = sizeof(struct topic_space),
                                      .begin = begin,
                                      .tick = tick};

/* ---- TOPIC_TRIM ---- */

static void on_trimmed(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    (void)body;
    reply_empty(call);
}

static void order_trim(struct controller *c, struct session_call *call, const Weir__TopicTrim *in,
                       Weir__CmdTopic__Free *order)
{
    Weir__CmdTopic topic = WEIR__CMD_TOPIC__INIT;
    Weir__CmdQueue queue = WEIR__CMD_QUEUE__INIT;
    Weir__Command command = COMMAND(QUEUE, queue, &queue);
    order->is_ordered = true;
    topic.free = order;
    queue.topic = &topic;
    command.request = in->request;
    command_for_call(c, call, &command, WEIGHT, on_trimmed);
}

void handle_topic_trim(struct controller *c, struct session_call *call, Weir__TopicTrim *in)
{
    AUTO(trim_release) struct trim trim = {0};
    uint64_t now_ms = controller_clock_ms(c);
    uint64_t before_ms = now_ms - min_u64(now_ms, in->keep_ms);
    const struct db_stream *ledger = watch_stream_find(c->watch, in->stream);
    if (ledger != NULL && stream_is_ledger(in->stream) && !in->undelivered) {
        weir__cmd_topic__free__init(&trim.order);
        trim.order.stream = ledger->id;
        trim.order.before_ms = before_ms;
        order_trim(c, call, in, &trim.order);
        return;
    }
    const Weir__TopicStream *stream = db_topic_stream_seek(c->db, 0, &trim.arena);
    while (stream != NULL && strcmp(stream->name, in->stream) != 0) {
        stream = db_topic_stream_seek(c->db, stream->stream + 1, &trim.arena);
    }
    if (stream == NULL) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL,
                            "%.100s is not a %s: 'weirctl space' lists them", in->stream,
                            stream_is_ledger(in->stream) && !in->undelivered ? "ledger"
                                                                             : "stream of topics");
        return;
    }
    if (!trim_all(c, stream->stream, before_ms, &trim)) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL,
                            "a shard of %s has not been reported by a leader", stream->name);
        return;
    }
    if (!in->undelivered) {
        spare_owed(c, stream, &trim);
    }
    order_trim(c, call, in, &trim.order);
}
