/* Finds cursors from before a rollback of their shard, which would hide new messages from their
 * subscribers (docs/decisions/0124-cursors-beyond-the-end.md). The pass does not wait for this. */
#include "apps/topics/server/internal.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "client/consumer/consumer.h"
#include "client/reader/reader.h"

enum { ASK_MS = 2000 };

static const char rolled_back[] = "the topic's stream was rolled back, so more may be missing";

void rollback_note_cursor(struct source *source, struct bytes detail)
{
    struct pass *pass = source->log->pass;
    uint64_t newest_ms = fanout_detail_time(detail);
    if (newest_ms == 0 || source->core.next == FANOUT_NONE || pass->rollback.is_asking ||
        pass->rollback.knows_end) {
        return;
    }
    source->restored = source->core.next;
    pass->rollback.is_due = true;
    if (source->restored >= pass->rollback.read_end) {
        pass->rollback.read_end = source->restored;
        pass->rollback.newest_ms = newest_ms;
    }
}

/* The restored time stays until it is checked, and the lease has read as far. */
enum status rollback_write_detail(const struct source *source, struct fanout_cursor cursor,
                                  struct buf *out)
{
    const struct pass *pass = source->log->pass;
    struct read_history known = pass->lease->history;
    if (pass->rollback.is_due || pass->rollback.read_end > known.end) {
        known.end = pass->rollback.read_end;
        known.newest_ms = pass->rollback.newest_ms;
    }
    return fanout_timed_detail(cursor, known.end, source->log == &pass->own ? known.newest_ms : 0,
                               out);
}

/* The next tick continues, also after a failure. */
static void on_end_known(struct weir_reader *reader, const struct weir_error *error, void *context)
{
    struct pass *pass = context;
    (void)error;
    pass->rollback.is_asking = false;
    pass->rollback.knows_end = reader != NULL;
    pass->rollback.end = reader != NULL ? reader->offset : 0;
    weir_reader_close(reader);
}

/* A forced recovery also replaces records by later batches. After one, only the tip is compared. */
static void ask_for_end(struct pass *pass)
{
    const struct route_shard *row =
        route_shard(cluster_metadata(pass->slice->topics->client->cluster), pass->own.shard);
    if (row == NULL) {
        return;
    }
    const struct weir_reader_options options = {
        .from = row->generation == 0 ? WEIR_AT_TIMESTAMP : WEIR_LATEST,
        .timestamp_ms = row->generation == 0 ? pass->rollback.newest_ms + 1 : 0,
        .uncounted = true};
    pass->rollback.is_asking =
        weir_reader_open_async(pass->slice->topics->client, pass->slice->name,
                               (uint32_t)pass->own.shard, &options, ASK_MS, on_end_known,
                               pass) == WEIR_OK;
}

/* A loss although the source begins again: a mark without a time may hide messages too. */
static void report_rollback(struct source *source)
{
    counts_add_gap(source->subscription, rolled_back);
    feed_report_drop(source, rolled_back);
    if (topics_may_log(topics_of(source))) {
        struct arns arns;
        subscription_arns(source->subscription, &arns);
        trace(TRACE_ERROR, "topics",
              "ALARM: %s: its cursor is from before its shard was rolled back", arns.subscription);
    }
}

static void restart_source(struct source *old)
{
    const struct pass *pass = old->log->pass;
    const struct fanout_cursor cursor = {
        .offset = fanout_rollback_offset(&old->core, pass->rollback.start, pass->rollback.end)};
    struct source *source = source_new(old->subscription, old->log);
    CHECK(source != NULL); /* a restart loses nothing */
    source->oldest_ms = old->oldest_ms;
    source->replay = old->replay;
    source->until_ms = old->until_ms;
    source_free(old);
    fanout_restore(&source->core, net_now_ms(topics_of(source)->loop), cursor);
    if (source->replay != 0) {
        fanout_detach(&source->core);
    }
    source->core.has_progressed = true; /* so its cursor is rewritten */
    source_wake(source);
}

void rollback_check(struct pass *pass)
{
    if (!pass->rollback.is_due || pass->rollback.is_asking || pass->is_listing) {
        return;
    }
    if (!pass->rollback.knows_end) {
        ask_for_end(pass);
        return;
    }
    if (pass->call != NULL || pass->message != NULL) {
        return; /* a write or an offer relies on the present sources */
    }
    pass->rollback.is_due = false;
    if (pass->rollback.end >= pass->rollback.read_end) {
        return;
    }
    pass->rollback.read_end = 0;
    LIST_FOR_EACH_SAFE (node, &pass->own.core.sources) {
        struct source *source = CONTAINER_OF(node, struct source, core.node);
        if (source->restored > pass->rollback.end) {
            report_rollback(source);
            restart_source(source);
        } else {
            source->core.has_progressed = true; /* its time is rewritten */
        }
    }
}
