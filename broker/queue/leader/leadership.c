/* One leadership of a ledger: its core, what that is told, and when it ends. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "broker/queue/leader/internal.h"
#include "lib/access/keys.h"

enum {
    CONDITIONS_MS = 100,
    CONFIRM_AGAIN_MS = 50,
    HELD_MS = 10000,
    PENDING_BYTES_MAX = 4 * 1024 * 1024, /* beyond it, background work pauses */
    SNAPSHOTS_PER_SEGMENT = 16,
    SLACK_SEGMENTS = 2, /* of unneeded bytes before anything is carried */
};

/* ---- hooks of the core ---- */

static const Weir__QueueRow *find_row(void *context, uint64_t queue)
{
    const struct leadership *l = context;
    return catalog_get(l->set->options.catalog, queue);
}

static const Weir__QueueRow *find_row_named(void *context, const char *name)
{
    const struct leadership *l = context;
    const Weir__QueueRow *row = catalog_find(l->set->options.catalog, bytes_of_string(name));
    return row != NULL && row->kind != WEIR__QUEUE_ROW__KIND__STREAM ? row : NULL;
}

static void on_activity(void *context, uint64_t queue)
{
    const struct leadership *l = context;
    gauges_on_activity(l->set, queue);
}

static void key_label(void *context, uint64_t id, uint32_t data_key, char out[KEY_LABEL_BYTES])
{
    const struct ledgers_options *options = &((const struct leadership *)context)->set->options;
    const struct route_stream *stream = NULL;
    struct catalog_part part;
    if (catalog_part(options->catalog, id, &part) && !part.is_dropped) {
        stream =
            route_stream(options->route,
                         part.row->stream != 0 ? part.row->stream : (uint32_t)(part.ledger >> 32));
    }
    if (stream == NULL) {
        memcpy(out, ANY_KEY, sizeof(ANY_KEY));
    } else if (part.row->stream != 0) {
        access_record_key(stream->attributes, data_key, out);
    } else {
        access_layout_key(part.row, part.layout, stream->attributes, out);
    }
}

/* Where the segment of `offset` begins, if that is above the log start; else 0. */
static uint64_t trim_point(const struct shard *shard, uint64_t offset)
{
    struct log_segment segment;
    return shard != NULL && offset > shard->log_start &&
                   shard_log_segment_near(shard->log, min_u64(offset, shard->end - 1), &segment) &&
                   segment.base > shard->log_start && segment.base <= offset
               ? segment.base
               : 0;
}

static uint64_t bytes_before(void *context, uint64_t offset)
{
    const struct shard *shard = ((const struct leadership *)context)->shard;
    uint64_t point = trim_point(shard, offset);
    return point == 0 ? 0 : shard_log_bytes_between(shard->log, shard->log_start, point, NULL);
}

/* A52: a low disk does not wait for the archive, but dormant parts have no other copy. So it waits for
 * a while, and then has them dropped. True: they are still there. */
static bool holds_for_dormant(struct leadership *l, uint64_t offset)
{
    const Weir__ArchiveSettings *archive = route_settings(l->set->options.route)->archive;
    uint64_t now_ms = ledgers_now_ms(l->set), archived = shard_archive_limit(l->shard);
    bool has_dormant = l->dormant_floor != UINT64_MAX || l->commit < l->dropped_end;
    bool waits = has_dormant && archive != NULL && l->conditions.disk_low &&
                 trim_point(l->shard, offset) > archived && trim_point(l->shard, archived) == 0;
    l->held_ms = !waits ? 0 : l->held_ms != 0 ? l->held_ms : now_ms;
    if (waits && !l->gives_up_dormant && now_ms > l->held_ms + 2 * archive->lag_ms + HELD_MS) {
        l->gives_up_dormant = true;
        trace(TRACE_WARNING, "ledgers",
              "ledger %s: a low disk cannot wait for the archive, so the messages of deleted and "
              "purged queues are given up",
              SHARD_NAME(l->host->id));
    }
    return has_dormant;
}

static void trim(void *context, uint64_t offset)
{
    struct leadership *l = context;
    struct shard *shard = l->shard;
    if (shard != NULL && l->is_archived) {
        bool is_held = holds_for_dormant(l, offset);
        shard_archive_await(shard, is_held ? trim_point(shard, offset) : 0);
        offset = shard_archive_ledger_limit(shard, offset, l->conditions.disk_low && !is_held);
    }
    uint64_t point = trim_point(shard, offset);
    if (point != 0) {
        status_ignore(shard_retain(shard, point), "the core repeats it");
    }
}

static void want_confirmation(void *context, uint64_t round)
{
    struct leadership *l = context;
    l->round_wanted = round;
}

enum status leadership_new_core(struct leadership *l, uint64_t from)
{
    const struct ledgers_options *given = &l->set->options;
    struct ledger_options options = ledger_default_options();
    options.seed = given->seed;
    options.snapshot_bytes =
        min_u64(options.snapshot_bytes, given->segment_bytes / SNAPSHOTS_PER_SEGMENT);
    options.carry_bytes = SLACK_SEGMENTS * given->segment_bytes;
    options.carry_bytes_per_second =
        given->carry_bytes_per_second != 0 ? given->carry_bytes_per_second : UINT32_MAX;
    const struct ledger_hooks hooks = {.context = l,
                                       .row = find_row,
                                       .row_named = find_row_named,
                                       .on_activity = on_activity,
                                       .append = outbox_append,
                                       .begin_call = outbox_begin_call,
                                       .end_snapshot = outbox_end_snapshot,
                                       .read = read_record,
                                       .bytes_before = bytes_before,
                                       .trim = trim,
                                       .confirm = want_confirmation,
                                       .reply = calls_on_reply,
                                       .request = requests_ask_part,
                                       .read_stream = streams_read,
                                       .stream_backlog = streams_backlog,
                                       .stream_retention_ms = streams_retention_ms,
                                       .key_label = key_label};
    l->core = ledger_new(&options, &hooks, from);
    return l->core == NULL ? STATUS_NO_MEMORY : STATUS_OK;
}

/* ---- confirmations (M4) ---- */

static void on_tip(struct api_tip *tip, bool leads)
{
    struct leadership *l = CONTAINER_OF(tip, struct leadership, tip);
    l->is_confirming = false;
    if (leads && leadership_serves(l)) {
        ledger_on_confirmed(l->core, l->round_asked);
    } else {
        l->round_asked = 0;
        l->confirm_ms = ledgers_now_ms(l->set) + CONFIRM_AGAIN_MS;
    }
    host_wake(l->host);
    leadership_unref(l);
}

/* One round at a time. As leadership_run(). */
static uint64_t confirm(struct leadership *l)
{
    if (l->is_confirming || l->round_asked == l->round_wanted) {
        return UINT64_MAX;
    }
    if (l->confirm_ms > ledgers_now_ms(l->set)) {
        return l->confirm_ms - ledgers_now_ms(l->set);
    }
    l->is_confirming = true;
    l->round_asked = l->round_wanted;
    l->references++;
    l->set->options.confirm(l->set->options.context, &l->tip);
    return UINT64_MAX;
}

/* ---- conditions ---- */

/* On a full disk one old message would keep everything that consumers have deleted since. So
 * carrying goes on while one step of it fits into the usable half of the reserve. */
static bool has_room_to_carry(const struct leadership *l, uint64_t live_bytes)
{
    struct store_status disk;
    store_status(shards_store(l->set->options.shards), &disk);
    uint64_t step = min_u64(live_bytes, l->set->options.segment_bytes);
    return min_u64(disk.free_bytes, disk.reserve_bytes) >= disk.reserve_bytes / 2 + 2 * step;
}

void leadership_update_conditions(struct leadership *l)
{
    const struct ledgers *set = l->set;
    struct ledger_conditions *c = &l->conditions;
    const struct route_stream *stream =
        route_stream(set->options.route, (uint32_t)(l->host->id >> 32));
    if (ledgers_now_ms(set) >= l->conditions_ms && stream != NULL && l->shard != NULL) {
        struct ledger_stats stats;
        ledger_stats(l->core, &stats);
        l->conditions_ms = ledgers_now_ms(set) + CONDITIONS_MS;
        c->checked_ms = ledgers_cluster_ms(set);
        c->own_clock_ms = clock_unix_ms();
        l->replicas = set->options.replicas(set->options.context, l->shard);
        uint64_t trimmed_ms = min_u64(stream->attributes->trim_before_ms, c->checked_ms);
        c->keep_ms = stream->attributes->ledger_keep_s * UINT64_C(1000);
        if (trimmed_ms != 0) { /* by weirctl queue trim */
            c->keep_ms = min_u64(c->keep_ms, c->checked_ms - trimmed_ms);
        }
        c->clock_confirmed = l->replicas.clock_confirmed;
        c->disk_low = l->replicas.disk_low;
        c->disk_full = l->replicas.disk_full && !has_room_to_carry(l, stats.live_bytes);
        c->memory_low = set->memory_bytes > set->options.memory_bytes &&
                        stats.memory_bytes > set->memory_share_bytes;
        c->memory_share_bytes = set->memory_share_bytes;
        l->is_archived = stream->attributes->archive_local_s != 0;
        c->log_start = l->is_archived ? l->shard->log_start : 0;
        l->dormant_floor = stats.dormant_floor;
        l->gives_up_dormant &= stats.dormant_floor != UINT64_MAX;
        shard_archive_raise_floor(l->shard, min_u64(stats.floor, stats.dormant_floor));
    }
    c->congested = l->outbox.blocked != STATUS_OK || l->outbox.pending_bytes > PENDING_BYTES_MAX;
    ledger_set_conditions(l->core, c);
}

/* ---- life ---- */

struct leadership *leadership_begin(struct ledger_host *host)
{
    struct leadership *l = calloc(1, sizeof(*l));
    if (l == NULL) {
        return NULL;
    }
    l->set = host->set;
    l->host = host;
    l->shard = host->shard;
    l->epoch = host->shard->epoch;
    l->references = 1;
    l->tip = (struct api_tip){.shard = host->id, .done = on_tip};
    l->load.began_us = net_clock_us();
    list_init(&l->waiting);
    list_init(&l->served);
    list_init(&l->requests);
    list_init(&l->outbox.sealed);
    cache_log_init(&l->cached, &l->set->cache);
    return l;
}

uint64_t leadership_run(struct leadership *l)
{
    CHECK(l->shard != NULL);
    if (!l->is_loaded) {
        return load_run(l);
    }
    if (l->shard->told_end > l->commit) {
        l->commit = l->shard->told_end;
        ledger_on_commit(l->core, l->commit);
    }
    if (l->outbox.blocked != STATUS_OK) {
        outbox_flush(l);
    }
    leadership_update_conditions(l);
    if (l->retries_read) {
        l->retries_read = false;
        ledger_on_read(l->core);
    }
    calls_admit(l);
    uint64_t now_ms = ledgers_cluster_ms(l->set);
    uint64_t after_ms = max_u64(ledger_turn(l->core, now_ms), now_ms) - now_ms;
    const struct error *failure = ledger_failure(l->core);
    if (failure != NULL) {
        leadership_fail(l, failure->status, failure->text);
    }
    after_ms = min_u64(after_ms, confirm(l));
    bool polls = l->retries_read || !list_empty(&l->waiting);
    return polls ? min_u64(after_ms, LEDGERS_RETRY_MS) : after_ms;
}

void leadership_fail(struct leadership *l, enum status status, const char *text)
{
    if (l->shard != NULL) {
        l->shard = NULL;
        (void)error_set(&l->failure, status, "%s", text);
        host_wake(l->host);
    }
}

void leadership_end(struct leadership *l)
{
    l->shard = NULL;
    calls_fail(l, l->set->closing ? STATUS_CLOSING : STATUS_NOT_LEADER,
               "the ledger's leadership ended: the request may or may not have taken effect");
    if (l->is_loaded) {
        struct ledger_stats stats;
        ledger_stats(l->core, &stats);
        l->host->carried_bytes += stats.carried_bytes;
        gauges_wake(l->set, l->host->id);
    }
    if (l->host->leadership == l) {
        l->host->leadership = NULL;
    }
    l->host = NULL;
    salvage_free(l->load.salvage);
    ledger_free(l->core);
    l->core = NULL;
    requests_cancel(l);
    free(l->drained);
    cursors_release(l);
    outbox_release(&l->outbox);
    cache_log_clear(&l->cached);
    leadership_unref(l);
}

void leadership_unref(struct leadership *l)
{
    CHECK(l->references > 0);
    if (--l->references == 0) {
        CHECK(l->host == NULL);
        buf_release(&l->load.read.data);
        free(l);
    }
}
