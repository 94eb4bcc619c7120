/* Finds cursors that lie beyond the end of their shard, where they would hide new messages from their
 * subscribers (docs/decisions/0124-cursors-beyond-the-end.md). The pass does not wait for this. */
#include "apps/topics/server/internal.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "client/reader/reader.h"

enum { ASK_MS = 2000 };

static const char rolled_back[] = "the topic's stream was rolled back, so more may be missing";

void rollback_note_cursor(struct source *source)
{
    struct pass *pass = source->log->pass;
    if (source->core.next > pass->own.core.next && source->core.next != FANOUT_NONE) {
        source->restored = source->core.next;
        pass->rollback.is_due = true;
    }
}

/* The next tick continues, also after a failure. */
static void on_end_known(struct weir_reader *reader, const struct weir_error *error, void *context)
{
    struct pass *pass = context;
    (void)error;
    pass->rollback.is_asking = false;
    pass->rollback.end = reader != NULL ? reader->offset : 0;
    weir_reader_close(reader);
}

static void ask_for_end(struct pass *pass)
{
    const struct weir_reader_options options = {.from = WEIR_LATEST, .uncounted = true};
    pass->rollback.is_asking =
        weir_reader_open_async(pass->slice->topics->client, pass->slice->name,
                               (uint32_t)pass->own.shard, &options, ASK_MS, on_end_known,
                               pass) == WEIR_OK;
}

/* A loss although the source begins again: the mark of a queue or stream may hide messages too. */
static void report_rollback(struct source *source)
{
    counts_add_gap(source->subscription, rolled_back);
    feed_report_drop(source, rolled_back);
    if (topics_may_log(topics_of(source))) {
        struct arns arns;
        subscription_arns(source->subscription, &arns);
        trace(TRACE_ERROR, "topics",
              "ALARM: %s: its cursor lies beyond the end of a shard that was rolled back",
              arns.subscription);
    }
}

static void restart_source(struct source *old)
{
    const struct fanout_cursor cursor = {
        .offset = min_u64(old->log->pass->rollback.start, fanout_oldest(&old->core))};
    struct source *source = source_new(old->subscription, old->log);
    CHECK(source != NULL); /* a restart loses nothing */
    source->oldest_ms = old->oldest_ms;
    source_free(old);
    fanout_restore(&source->core, net_now_ms(topics_of(source)->loop), cursor);
    source->core.has_progressed = true; /* so its cursor is rewritten */
    source_wake(source);
}

void rollback_check(struct pass *pass)
{
    if (!pass->rollback.is_due || pass->rollback.is_asking) {
        return;
    }
    if (pass->rollback.end == 0) {
        ask_for_end(pass);
        return;
    }
    if (pass->call != NULL || pass->message != NULL) {
        return; /* a write or an offer relies on the present sources */
    }
    LIST_FOR_EACH_SAFE (node, &pass->own.core.sources) {
        struct source *source = CONTAINER_OF(node, struct source, core.node);
        if (source->restored > pass->rollback.end) {
            report_rollback(source);
            restart_source(source);
        }
    }
    pass->rollback.is_due = false;
}
