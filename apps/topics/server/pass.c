/* One lease: offers its shard's records to the subscriptions that they match, and checkpoints.
 *
 * The consumer's callbacks would have to block while subscriptions are loaded. So the pass is the
 * consumer's executor: it does the work of a job on the loop, and runs the job when that is done. */
#include <inttypes.h>
#include <stdlib.h>

#include "apps/topics/server/internal.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "client/consumer/consumer.h"

enum {
    SWEEP_MS = 1000,
    HAND_OVER_MS = 2000,
    TURN_MS = 10,          /* the same loop renews the leases */
    WORK_PER_TURN = 4096,  /* records and offers */
    PREFETCH_RECORDS = 32, /* whose topics are loaded together */
    SOURCE_BYTES = 2048,   /* with its first request, unless copies.c counts that */
    SHARED_SHARE = 16,     /* of the memory, for the new sources of a shared stream */
    OWN_SHARE = 64,
    KEPT_MATCHES = 65536,    /* room for more is freed after its message */
    WAITING_COUNTS = 100000, /* beyond them, long messages wait for the controllers */
};

static void init_log(struct pass *pass, struct shard_log *log, uint64_t shard, uint64_t checkpoint)
{
    *log = (struct shard_log){.pass = pass, .shard = shard};
    fanout_pass_init(&log->core, &pass->slice->topics->limits, checkpoint);
    list_init(&log->waiting);
    list_push(&pass->logs, &log->node);
}

struct shard_log *pass_log(struct pass *pass, uint64_t shard)
{
    LIST_FOR_EACH (node, &pass->logs) {
        struct shard_log *log = CONTAINER_OF(node, struct shard_log, node);
        if (log->shard == shard) {
            return log;
        }
    }
    struct shard_log *log = malloc(sizeof(*log));
    if (log != NULL) {
        init_log(pass, log, shard, 0);
    }
    return log;
}

/* ---- matching ---- */

static void add_match(struct pass *pass, struct subscription *subscription, bool is_undecided)
{
    if (ARRAY_ROOM(pass->matches, pass->match_count, pass->match_capacity)) {
        pass->matches[pass->match_count++] =
            (struct match){subscription, subscription_rank(subscription), is_undecided};
    } else {
        pass->lacks_memory = true;
    }
}

static void add_member(struct pass *pass, struct filter_member *member, bool is_undecided)
{
    const struct version *version = CONTAINER_OF(member, struct version, member);
    if (fanout_version_covers(version->since, version->until, pass->message->record->revision)) {
        add_match(pass, version->subscription, is_undecided);
        pass->slice->topics->stats.matches += !is_undecided;
    }
}

static void on_match(void *context, struct filter_member *member)
{
    add_member(context, member, false);
}

static void on_undecided(void *context, struct filter_member *member)
{
    add_member(context, member, true);
}

static void end_message(struct pass *pass)
{
    if (pass->message != NULL) {
        pass->message->topic->offers--;
        message_drop(pass->message);
    }
    if (pass->match_capacity > KEPT_MATCHES) {
        free(pass->matches);
        pass->matches = NULL;
        pass->match_capacity = 0;
    }
    pass->message = NULL;
    pass->match_count = pass->offered = 0;
    pass->lacks_memory = false;
}

static bool match(struct pass *pass)
{
    struct topics_stats *stats = &pass->slice->topics->stats;
    const struct message *message = pass->message;
    if (message_is_barrier(message)) {
        IDMAP_FOR_EACH (node, &message->topic->subscriptions) {
            add_match(pass, CONTAINER_OF(node, struct subscription, node), false);
        }
        return !pass->lacks_memory;
    }
    if (message->record->kind != WEIR__TOPIC_RECORD__KIND__MESSAGE) {
        struct subscription *one = subscription_find(message->topic, message->record->subscription);
        if (one != NULL) {
            add_match(pass, one, false);
        }
        return !pass->lacks_memory;
    }
    struct filter_attribute attributes[MESSAGE_ATTRIBUTES_MAX];
    const struct filter_message fields = message_for_filter(message, attributes);
    enum status status = filter_index_match(message->topic->index, &fields, on_match, on_undecided,
                                            pass, &stats->candidates);
    stats->messages++;
    return status == STATUS_OK && !pass->lacks_memory;
}

static int by_rank(const void *a, const void *b)
{
    const struct match *x = a, *y = b;
    return (x->rank > y->rank) - (x->rank < y->rank);
}

/* Those of a load are in order already. A continued message may have fewer matches than at first. */
static void sort_matches(struct pass *pass)
{
    bool needs_order = pass->match_count >= LONG_MESSAGE_MATCHES || pass->progress.is_kept;
    for (size_t i = 1; needs_order && i < pass->match_count; i++) {
        if (pass->matches[i - 1].rank > pass->matches[i].rank) {
            array_sort(pass->matches, pass->match_count, sizeof(*pass->matches), by_rank);
            return;
        }
    }
}

static void prefetch_topics(struct pass *pass)
{
    const struct weir_delivery *delivery = &pass->lease->delivery;
    for (size_t i = pass->record; i < min_u64(delivery->count, pass->record + PREFETCH_RECORDS);
         i++) {
        uint64_t id = message_topic_id(&delivery->records[i]);
        if (id != 0) {
            (void)topic_need(pass->slice, id);
        }
    }
}

/* False: it has to wait. */
static bool begin_message(struct pass *pass, const struct weir_read_record *record)
{
    uint64_t id = message_topic_id(record);
    struct topic *topic = id == 0 ? NULL : topic_need(pass->slice, id);
    if (id != 0 && topic == NULL) {
        prefetch_topics(pass);
        return false;
    }
    pass->message = topic == NULL ? NULL : message_get(&pass->own, topic, record);
    if (pass->message == NULL && !pass->is_stopped) {
        trace(TRACE_ERROR, "topics",
              "ALARM: %s, %s is stopped: cannot decode record %" PRIu64 "; upgrade this worker",
              pass->slice->name, weir_lease_shard(pass->lease), record->position.offset);
    }
    pass->is_stopped = pass->message == NULL;
    if (pass->message == NULL) {
        return false;
    }
    topic->offers++;
    if (!feed_covers(pass->slice->topics, pass->message) || !match(pass)) {
        end_message(pass);
        return false;
    }
    sort_matches(pass);
    return true;
}

/* A message with a million matches gets its sources a few thousand at a time. NULL: later. */
static struct source *admit(struct pass *pass, struct subscription *subscription)
{
    struct slice *slice = pass->slice;
    uint64_t share = slice->is_shared ? SHARED_SHARE : (uint64_t)OWN_SHARE * slice->count;
    if (slice->charged > slice->topics->options.memory / share) {
        slice->is_throttled = true;
        return NULL;
    }
    struct source *source = source_new(subscription, &pass->own);
    if (source != NULL) {
        source->charge = SOURCE_BYTES;
        slice->charged += source->charge;
    }
    return source;
}

static bool offer(struct pass *pass, struct match found)
{
    struct subscription *subscription = found.subscription;
    struct source *source = source_find(subscription, &pass->own, 0);
    source = source != NULL ? source : admit(pass, subscription);
    if (source == NULL) {
        return false;
    }
    bool was_behind = source->core.next < source->core.until;
    source->used_ms = net_now_ms(pass->slice->topics->loop);
    if (fanout_oldest(&source->core) == FANOUT_NONE) {
        source->oldest_ms = pass->message->arrival_ms;
    }
    if (counts_settle_undecided(source) != FANOUT_NONE) {
        source->undecided.unread = 0; /* it will read them on its way to this message */
    }
    if (found.is_undecided) {
        fanout_defer(&source->core, source->used_ms, pass->message->node.key);
        counts_defer(source, pass->message->node.key);
    } else if (fanout_offer(&source->core, source->used_ms, message_for_core(pass->message))) {
        pass->message->references++;
    }
    if (!was_behind) {
        source_wake(source);
    }
    return true;
}

/* The next tick asks again. Without this, the counts of a long message could fill the memory. */
static bool awaits_counts(const struct pass *pass)
{
    return pass->offered > 0 && pass->match_count >= LONG_MESSAGE_MATCHES &&
           worker_counts_waiting(pass->slice->topics->options.process) > WAITING_COUNTS;
}

/* True: all records of the job are offered. */
static bool offer_records(struct pass *pass)
{
    const struct weir_delivery *delivery = &pass->lease->delivery;
    uint64_t until_ms = clock_steady_ms() + TURN_MS;
    if (awaits_counts(pass)) {
        return false;
    }
    for (unsigned work = 0; pass->record < delivery->count; work++) {
        const struct weir_read_record *record = &delivery->records[pass->record];
        if (work == WORK_PER_TURN ||
            (work > 0 && pass->message == NULL && clock_steady_ms() >= until_ms)) {
            pass_wake(pass);
            return false;
        }
        if (pass->message == NULL && !begin_message(pass, record)) {
            return false;
        }
        while (pass->offered < pass->match_count &&
               progress_covers(pass, pass->matches[pass->offered])) {
            pass->offered++;
        }
        if (pass->offered == pass->match_count) {
            counts_add_filtered(pass);
            end_message(pass);
            fanout_pass_advance(&pass->own.core, record->position.offset + 1);
            pass->record++;
        } else if (offer(pass, pass->matches[pass->offered])) {
            pass->offered++;
        } else {
            return false;
        }
    }
    return true;
}

/* ---- checkpoints ---- */

static void on_checkpointed(const struct weir_error *error, void *context)
{
    (void)error, (void)context; /* the next sweep sees what is stored */
}

static uint64_t stored_checkpoint(const struct pass *pass)
{
    const struct mark *stored = &pass->lease->core.stored;
    return stored->kind == MARK_AT ? stored->offset : 0;
}

static bool is_stored(const struct pass *pass, uint64_t offset)
{
    return stored_checkpoint(pass) >= offset;
}

static void choose_checkpoint(struct pass *pass)
{
    uint64_t offset = fanout_checkpoint(&pass->own.core);
    LIST_FOR_EACH (node, &pass->own.core.sources) {
        struct source *source = CONTAINER_OF(node, struct source, core.node);
        if (!source->undecided.is_stored) {
            offset = min_u64(offset, counts_settle_undecided(source));
        }
    }
    bool is_end = pass->has_ended && offset == pass->own.core.next && pass->call == NULL;
    if ((is_end || !is_stored(pass, offset)) && !pass->checkpoint.is_due &&
        !pass->lease->core.sending) {
        pass->checkpoint.offset = offset;
        pass->checkpoint.is_end = is_end;
        pass->checkpoint.ticket_ms = counts_due_ms(pass);
        pass->checkpoint.has_ticket = false;
        pass->checkpoint.is_due = true;
        pass_wake(pass);
    }
}

static void store_checkpoint(struct pass *pass)
{
    if (pass->checkpoint.is_due && !pass->checkpoint.has_ticket &&
        (pass->own.core.is_closing ||
         net_now_ms(pass->slice->topics->loop) >= pass->checkpoint.ticket_ms)) {
        pass->checkpoint.ticket = counts_ticket(pass);
        pass->checkpoint.has_ticket = true;
    }
    if (!pass->checkpoint.is_due || !pass->checkpoint.has_ticket ||
        !counts_are_stored(pass, pass->checkpoint.ticket)) {
        return;
    }
    const struct weir_read_record last = {.position.offset = pass->checkpoint.offset - 1};
    bool is_end = pass->checkpoint.is_end;
    pass->checkpoint.is_due = false;
    if (!is_end || pass->call == NULL) {
        enum weir_status status =
            weir_lease_checkpoint_async(pass->lease, is_end ? NULL : &last, on_checkpointed, NULL);
        (void)status; /* as above */
    }
}

static void sweep(struct pass *pass)
{
    pass->cursors = 0;
    pass->oldest_ms = UINT64_MAX;
    LIST_FOR_EACH (node, &pass->logs) {
        struct shard_log *log = CONTAINER_OF(node, struct shard_log, node);
        LIST_FOR_EACH_SAFE (member, &log->core.sources) {
            source_sweep(CONTAINER_OF(member, struct source, core.node));
        }
    }
    progress_update(pass, stored_checkpoint(pass));
    cursors_write(pass);
    choose_checkpoint(pass);
}

static uint64_t age_ms(const struct pass *pass, uint64_t arrival_ms)
{
    uint64_t now_ms = worker_time_ms(pass->slice->topics->options.process);
    return now_ms - min_u64(now_ms, arrival_ms);
}

void pass_tick(struct pass *pass)
{
    struct topics_stats *stats = &pass->slice->topics->stats;
    const struct weir_lease *lease = pass->lease;
    uint64_t now_ms = net_now_ms(pass->slice->topics->loop);
    pass_wake(pass);
    if (pass->is_over) {
        return;
    }
    if (now_ms >= pass->swept_ms + SWEEP_MS || pass->own.core.is_closing) {
        pass->swept_ms = now_ms;
        sweep(pass);
    }
    LIST_FOR_EACH (node, &pass->logs) {
        catch_up_tick(CONTAINER_OF(node, struct shard_log, node));
    }
    stats->leases++;
    stats->stopped_leases += pass->is_stopped;
    stats->cursors += pass->cursors;
    stats->behind_ms = max_u64(stats->behind_ms, age_ms(pass, pass->oldest_ms));
    if (pass->finish_job != NULL && lease->kind == JOB_RECORDS &&
        pass->record < lease->delivery.count) {
        uint64_t arrival_ms = lease->delivery.records[pass->record].position.arrival_ms;
        stats->pass_behind_ms = max_u64(stats->pass_behind_ms, age_ms(pass, arrival_ms));
    }
}

/* ---- the consumer's jobs ---- */

static void close_logs(struct pass *pass)
{
    LIST_FOR_EACH (node, &pass->logs) {
        fanout_pass_close(&CONTAINER_OF(node, struct shard_log, node)->core);
    }
}

/* Stops all sending. True: no callback is outstanding. */
static bool abandon(struct pass *pass)
{
    bool is_quiet = !pass->rollback.is_asking;
    pass->is_over = true;
    end_message(pass);
    cursors_cancel(pass);
    LIST_FOR_EACH (node, &pass->logs) {
        struct shard_log *log = CONTAINER_OF(node, struct shard_log, node);
        LIST_FOR_EACH_SAFE (member, &log->core.sources) {
            source_free(CONTAINER_OF(member, struct source, core.node));
        }
        catch_up_close(log);
        is_quiet = is_quiet && !log->is_reading;
    }
    return is_quiet;
}

static void free_pass(struct pass *pass)
{
    list_remove(&pass->own.node);
    LIST_FOR_EACH_SAFE (node, &pass->logs) {
        free(CONTAINER_OF(node, struct shard_log, node));
    }
    weir_lease_set_data(pass->lease, NULL);
    net_timer_stop(pass->slice->topics->loop, &pass->counts_timer);
    net_turn_cancel(&pass->turn);
    list_remove(&pass->node);
    free(pass->matches);
    free(pass);
}

/* Stores how far everybody is, so that the next owner repeats little. */
static bool hand_over(struct pass *pass)
{
    uint64_t now_ms = net_now_ms(pass->slice->topics->loop);
    if (pass->leave_ms == 0) {
        pass->leave_ms = now_ms + HAND_OVER_MS;
        close_logs(pass);
        sweep(pass);
    }
    return now_ms >= pass->leave_ms || (pass->call == NULL && is_stored(pass, pass->own.core.next));
}

/* True: the job is done. */
static bool work(struct pass *pass)
{
    switch (pass->lease->kind) {
    case JOB_RECORDS:
        pass->is_interrupted |= pass->lease->core.phase != CORE_RUNNING;
        return pass->is_interrupted ||
               (!pass->must_list && !pass->is_listing && offer_records(pass));
    case JOB_ENDED:
        pass->has_ended = !pass->is_interrupted;
        close_logs(pass);
        return true;
    case JOB_SHUTDOWN:
        return hand_over(pass);
    case JOB_LOST:
    case JOB_CLOSED:
        return abandon(pass);
    case JOB_INITIALISED:
    case JOB_NONE:
    default:
        return true;
    }
}

static void on_turn(struct net_turn *turn)
{
    struct pass *pass = CONTAINER_OF(turn, struct pass, turn);
    struct weir_lease *lease = pass->lease;
    void (*finish_job)(void *lease) = pass->finish_job;
    if (!pass->is_over) {
        store_checkpoint(pass);
        cursors_run(pass);
        rollback_check(pass);
    }
    if (finish_job != NULL && work(pass)) {
        pass->finish_job = NULL;
        if (lease->kind == JOB_CLOSED) {
            free_pass(pass);
        }
        finish_job(lease);
    }
}

void pass_wake(struct pass *pass)
{
    net_turn_schedule(pass->slice->topics->loop, &pass->turn);
}

static struct pass *new_pass(struct slice *slice, struct weir_lease *lease)
{
    struct pass *pass = malloc(sizeof(*pass));
    if (pass != NULL) {
        *pass = (struct pass){
            .slice = slice, .lease = lease, .counter = lease->core.counter, .must_list = true};
        list_init(&pass->logs);
        init_log(pass, &pass->own, lease->core.shard, lease->start.fresh ? 0 : lease->start.offset);
        pass->rollback.start = pass->own.core.next;
        progress_inherit(pass);
        net_turn_init(&pass->turn, on_turn);
        list_push(&slice->passes, &pass->node);
        weir_lease_set_data(lease, pass);
    }
    return pass;
}

void pass_execute(void (*run)(void *job), void *job, void *context)
{
    struct slice *slice = context;
    struct weir_lease *lease = job;
    struct pass *pass = weir_lease_data(lease);
    if (!consumer_begin_job(lease)) {
        run(job);
        return;
    }
    if (lease->kind == JOB_INITIALISED) {
        CHECK(pass == NULL);
        pass = new_pass(slice, lease);
    }
    if (pass == NULL) {
        run(job);
        return;
    }
    if (lease->kind == JOB_RECORDS && (lease->delivery.skipped || lease->delivery.lost)) {
        slice->topics->stats.gaps++;
        trace(TRACE_ERROR, "topics", "ALARM: %s, %s: messages were gone before a worker read them",
              slice->name, weir_lease_shard(lease));
    }
    pass->finish_job = run;
    pass->record = 0;
    pass_wake(pass);
}
