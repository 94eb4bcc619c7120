/* Reads and writes the cursors of a lease. It has one call at a time, which is repeated until it
 * succeeds or the lease is gone, so the controllers see the writes in order. */
#include <stdlib.h>

#include "apps/topics/server/internal.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/random.h"
#include "base/trace.h"
#include "proto/schema/cursor_state.h"

/* Of one call: below 512 KiB. */
enum { WRITES_MAX = 1000, OPEN_OFFSETS_MAX = 16384, STATE_BYTES = 128 * 1024 };

struct cursor_call {
    struct pass *pass; /* NULL: the lease is gone */
    struct cluster_call call;
    bool is_busy;
    uint64_t retry_ms;
    uint64_t ticket; /* of the counts that are stored before these writes */
    Weir__TopicCursors request;
    uint8_t id[REQUEST_ID_BYTES];
    struct lease_memo progress;

    Weir__TopicCursorsReply *page; /* of a list; the next request points into it */
    size_t restored, state_bytes;

    struct cursor_write {
        struct source *source;
        Weir__TopicCursor row;
        uint8_t subscription[SUBSCRIPTION_ID_BYTES];
        struct buf state;
    } writes[WRITES_MAX];
    Weir__TopicCursor *rows[WRITES_MAX];
    uint64_t open[OPEN_OFFSETS_MAX];
    size_t open_count;
};

/* The arrays are left uninitialised: most calls use a small part of them. */
static struct cursor_call *new_call(struct pass *pass)
{
    struct cursor_call *call = malloc(sizeof(*call));
    if (call != NULL) {
        memset(call, 0, offsetof(struct cursor_call, writes));
        call->pass = pass;
        call->open_count = 0;
        weir__topic_cursors__init(&call->request);
        call->request.shard = pass->own.shard;
        call->request.slice = pass->slice->index;
        call->request.counter = pass->counter;
        call->request.writes = call->rows;
    }
    pass->call = call;
    return call;
}

static void free_call(struct cursor_call *call)
{
    if (call->pass != NULL) {
        call->pass->call = NULL;
    }
    weir__topic_cursors_reply__free_unpacked(call->page, NULL);
    for (size_t i = 0; i < call->request.n_writes; i++) {
        buf_release(&call->writes[i].state);
    }
    free(call);
}

static bool is_full(const struct cursor_call *call)
{
    return call->request.n_writes == WRITES_MAX || call->state_bytes > STATE_BYTES ||
           call->open_count + FANOUT_OPEN_MAX > OPEN_OFFSETS_MAX;
}

static void on_written(struct cursor_call *call)
{
    struct pass *pass = call->pass;
    struct topics *topics = pass->slice->topics;
    bool has_more = is_full(call);
    for (size_t i = 0; i < call->request.n_writes; i++) {
        fanout_cursor_written(&call->writes[i].source->core, net_now_ms(topics->loop));
        call->writes[i].source->undecided.is_stored = call->writes[i].row.undecided != 0;
        source_discharge(call->writes[i].source);
    }
    topics->stats.cursor_writes++;
    free_call(call);
    /* A handover ends when no call is under way, and this one may have begun long before it. */
    if (has_more || pass->leave_ms != 0) {
        cursors_write(pass);
    }
}

static void on_page(struct cursor_call *call, struct bytes body)
{
    Weir__TopicCursorsReply *page = weir__topic_cursors_reply__unpack(NULL, body.size, body.data);
    if (page != NULL) {
        weir__topic_cursors_reply__free_unpacked(call->page, NULL);
        call->page = page;
        call->restored = 0;
        call->request.after = page->next;
        call->retry_ms = 0;
    }
}

static void on_reply(struct cluster_call *done, const struct cluster_reply *reply)
{
    struct cursor_call *call = CONTAINER_OF(done, struct cursor_call, call);
    struct pass *pass = call->pass;
    if (pass == NULL) {
        free_call(call);
        return;
    }
    call->is_busy = false;
    call->retry_ms = net_now_ms(pass->slice->topics->loop) + TOPICS_RETRY_MS;
    if (reply->status == STATUS_OK && pass->is_listing) {
        on_page(call, reply->body);
    } else if (reply->status == STATUS_OK) {
        on_written(call);
    } else if (reply->status != STATUS_FENCED) {
        trace(TRACE_WARNING, "topics", "%s: cannot %s cursors: %s", pass->slice->name,
              pass->is_listing ? "read" : "store", reply->text);
    }
    pass_wake(pass);
}

/* False: it has to wait. */
static bool restore(struct pass *pass, const Weir__TopicCursor *row)
{
    struct topic *topic = topic_need(pass->slice, row->topic);
    struct shard_log *log = pass_log(pass, row->shard);
    if (topic == NULL || log == NULL) {
        return false;
    }
    struct subscription *subscription = subscription_find(topic, row->subscription);
    if (subscription == NULL || source_find(subscription, log, row->replay) != NULL) {
        return true;
    }
    struct source *source = source_new(subscription, log);
    if (source == NULL) {
        return false;
    }
    source->replay = row->replay;
    source->from_ms = row->from_ms;
    source->until_ms = row->until_ms;
    source->oldest_ms = row->oldest_ms;
    const struct cursor_state state = cursor_state_read(row);
    fanout_restore(&source->core, net_now_ms(pass->slice->topics->loop),
                   (struct fanout_cursor){row->offset, row->open, row->n_open, state.detail});
    if (row->replay != 0 || log != &pass->own) {
        fanout_detach(&source->core);
    }
    if (log == &pass->own) {
        rollback_note_cursor(source, state.detail);
    }
    if (row->undecided != 0) { /* the pass repeats what follows its checkpoint */
        counts_defer(source, min_u64(row->undecided - 1, source->core.until));
        source->undecided.is_stored = row->undecided - 1 <= source->core.until;
    }
    return true;
}

/* A cursor may be of a subscription that the feed has not brought yet, so it names a revision. */
static bool is_known(struct topics *topics, const Weir__TopicCursor *row)
{
    uint64_t revision = row->state.len > 0 ? cursor_state_read(row).revision : row->replay;
    return revision <= topics->revision;
}

static void end_list(struct pass *pass)
{
    free_call(pass->call);
    pass->is_listing = false;
    LIST_FOR_EACH (node, &pass->logs) {
        LIST_FOR_EACH (member, &CONTAINER_OF(node, struct shard_log, node)->core.sources) {
            source_wake(CONTAINER_OF(member, struct source, core.node));
        }
    }
}

void cursors_run(struct pass *pass)
{
    struct topics *topics = pass->slice->topics;
    if (pass->call == NULL && pass->must_list && new_call(pass) != NULL) {
        pass->must_list = false;
        pass->is_listing = true;
    }
    struct cursor_call *call = pass->call;
    if (call == NULL || call->is_busy || net_now_ms(topics->loop) < call->retry_ms ||
        !counts_are_stored(pass, call->ticket)) {
        return;
    }
    for (; call->page != NULL && call->restored < call->page->n_cursors; call->restored++) {
        const Weir__TopicCursor *row = call->page->cursors[call->restored];
        if (!is_known(topics, row) || !restore(pass, row)) {
            return;
        }
    }
    if (call->page != NULL && call->page->next.len == 0) {
        end_list(pass);
        return;
    }
    call->is_busy =
        cluster_call(topics->client->cluster, &call->call, RPC_TOPIC_CURSORS, &call->request.base,
                     !pass->is_listing, TOPICS_CALL_MS, on_reply) == STATUS_OK;
}

static void add_write(struct cursor_call *call, struct source *source, enum fanout_change change)
{
    struct cursor_write *write = &call->writes[call->request.n_writes];
    Weir__TopicCursor *row = &write->row;
    call->rows[call->request.n_writes++] = row;
    *write = (struct cursor_write){.source = source};
    memcpy(write->subscription, source->subscription->id, SUBSCRIPTION_ID_BYTES);
    weir__topic_cursor__init(row);
    row->shard = source->log->shard;
    row->topic = source->subscription->topic->node.key;
    row->subscription = (ProtobufCBinaryData){SUBSCRIPTION_ID_BYTES, write->subscription};
    row->replay = source->replay;
    row->gone = change == FANOUT_DELETE;
    if (row->gone) {
        progress_note_deletion(source);
    }
    uint64_t undecided = counts_settle_undecided(source);
    row->undecided = undecided == FANOUT_NONE ? 0 : undecided + 1;
    source->undecided.is_stored &= row->undecided != 0;
    if (change == FANOUT_PUT) {
        row->open = &call->open[call->open_count];
        const struct fanout_parked *parked = &source->core.parked;
        const struct cursor_state state = {.revision = source->subscription->versions->since,
                                           .retried = fanout_retried(&source->core),
                                           .accepts_others =
                                               parked->accepted_ms >= parked->since_ms};
        CHECK(cursor_state_begin(state, &write->state) == STATUS_OK); /* a restart loses nothing */
        AUTO(buf_release) struct buf detail = {0};
        struct fanout_cursor cursor =
            fanout_cursor(&source->core, net_now_ms(topics_of(source)->loop), row->open, &detail);
        CHECK(rollback_write_detail(source, cursor, &write->state) == STATUS_OK);
        call->open_count += cursor.open_count;
        row->n_open = cursor.open_count;
        row->offset = cursor.offset;
        row->oldest_ms = source->oldest_ms;
        row->from_ms = source->from_ms;
        row->until_ms = source->until_ms;
        row->state = (ProtobufCBinaryData){write->state.size, write->state.data};
        call->state_bytes += row->state.len;
    }
}

/* Sources that were looked at go to the end, so that the next call begins with the others. */
static void gather(struct cursor_call *call, struct list *sources, uint64_t now_ms)
{
    const struct list *last = sources->prev;
    for (struct list *node = sources; node != last && !is_full(call);) {
        node = list_pop(sources);
        list_push(sources, node);
        struct source *source = CONTAINER_OF(node, struct source, core.node);
        enum fanout_change change = fanout_cursor_change(&source->core, now_ms);
        if (change != FANOUT_UNCHANGED) {
            add_write(call, source, change);
        }
    }
}

void cursors_write(struct pass *pass)
{
    bool may_change = pass->progress.is_kept;
    LIST_FOR_EACH (node, &pass->logs) {
        may_change |= !list_empty(&CONTAINER_OF(node, struct shard_log, node)->core.sources);
    }
    if (!may_change || pass->call != NULL || pass->must_list || new_call(pass) == NULL) {
        return;
    }
    struct cursor_call *call = pass->call;
    LIST_FOR_EACH (node, &pass->logs) {
        gather(call, &CONTAINER_OF(node, struct shard_log, node)->core.sources,
               net_now_ms(pass->slice->topics->loop));
    }
    call->progress = progress_text(pass);
    uint32_t hash = crc32c(0, call->progress.text, strlen(call->progress.text));
    if (call->request.n_writes == 0 && (!pass->progress.is_kept || hash == pass->progress.stored)) {
        free_call(call);
        return;
    }
    pass->progress.stored = hash;
    call->request.progress = call->progress.text;
    call->ticket = counts_ticket(pass);
    random_fill(call->id, sizeof(call->id));
    call->request.request = (ProtobufCBinaryData){sizeof(call->id), call->id};
    pass_wake(pass);
}

void cursors_cancel(struct pass *pass)
{
    struct cursor_call *call = pass->call;
    if (call != NULL && call->is_busy) {
        pass->call = NULL;
        call->pass = NULL;
        cluster_call_cancel(&call->call);
    } else if (call != NULL) {
        free_call(call);
    }
}
