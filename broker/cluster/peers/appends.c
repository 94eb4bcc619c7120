/* Leader to follower: the appends of many shards in one frame. A shard is on its peer's `ready`
 * list from the core's WAKE until replica_next_append() has nothing more. What the tail ring no
 * longer has is read from segments first, a few reads at a time. A follower that catches up gets
 * copies, on their own lane (broker/stream/shard/feed.h). */
#include <stdlib.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "broker/cluster/peers/internal.h"

enum {
    COMPLAIN_EVERY_MS = 10000,
    COPY_BYTES_MIN = 8 * 1024, /* so little holds up nobody, and is common after an election */
    COPY_QUEUE_BYTES = 1024 * 1024,
    COPY_COUNTS_MS = 10000, /* a replica that acknowledges nothing leaves the window to others */
};

/* A read from segments for one shard and one peer. */
struct catch_up {
    struct list node; /* on peers->catch_ups */
    struct log_read read;
    struct peer *peer;
    struct shard_peer *to; /* NULL: forgotten */
};

static uint64_t now(const struct peers *peers)
{
    return net_now_ms(peers->options.loop);
}

static void ready(struct peer *peer, struct shard_peer *to)
{
    CHECK(!to->queued);
    to->queued = true;
    list_push(&peer->ready, &to->node);
    peer->peers->options.schedule(peer->peers->options.context);
}

static void wait_behind(struct peer *peer, struct shard_peer *to)
{
    to->queued = true;
    list_push(&peer->behind, &to->node);
}

static void wait_for_lane(struct peer *peer, struct shard_peer *to)
{
    to->queued = true;
    list_push(&peer->copies, &to->node);
    peer_note_use(peer);
}

void peers_wake(struct peers *peers, struct shard_peer *to)
{
    struct peer *peer = peers_find(peers, to->id);
    if (peer == NULL || peer->session == NULL || to->queued || to->link_data != NULL) {
        return; /* PEER_UP wakes again; what is queued or read is sent anyway */
    }
    ready(peer, to);
}

void peers_forget(struct peers *peers, struct shard_peer *to)
{
    (void)peers;
    list_remove(&to->node);
    to->queued = false;
    struct catch_up *c = to->link_data;
    if (c != NULL) {
        c->to = NULL;
        to->link_data = NULL;
    }
}

void peer_drop_ready(struct peer *peer)
{
    struct list *lists[3] = {&peer->ready, &peer->behind, &peer->copies};
    for (int i = 0; i < 3; i++) {
        while (!list_empty(lists[i])) {
            CONTAINER_OF(list_pop(lists[i]), struct shard_peer, node)->queued = false;
        }
    }
}

/* ---- one frame ---- */

static void frame_begin(struct append_frame *frame)
{
    frame->shard_count = frame->piece_count = 0;
    frame->bytes = 0;
}

static bool frame_is_full(const struct append_frame *frame)
{
    return frame->shard_count == FRAME_SHARDS_MAX || frame->bytes >= FRAME_BYTES ||
           frame->piece_count == FRAME_PIECES_MAX;
}

static void frame_add(struct append_frame *frame, struct shard_peer *to,
                      const struct replica_append *append, uint64_t upto, size_t bytes)
{
    uint32_t i = frame->shard_count++;
    Weir__ShardAppend *m = frame->shards[i] = &frame->shard[i];
    *m = (Weir__ShardAppend)WEIR__SHARD_APPEND__INIT;
    m->shard = to->shard->id;
    m->epoch = append->epoch;
    m->cfg_ver = append->cfg_ver;
    m->leader_disk_gen = append->leader.disk_gen;
    m->prev_end = append->prev.end;
    m->prev_epoch = append->prev.epoch;
    m->prev_crc = append->prev.crc;
    m->commit = append->commit;
    m->log_start = append->log_start;
    m->leader_end = append->leader_end;
    m->to_boot = append->to_boot;
    m->install = append->install;
    m->bytes = (uint32_t)bytes;
    frame->to[i] = to;
    frame->upto[i] = upto;
    frame->bytes += bytes;
}

/* Sends it, and tells the cores. The shards may have more to say: back to `ready`. */
NODISCARD static enum status frame_send(struct append_frame *frame, struct peer *peer,
                                        struct session *session)
{
    Weir__Append message = WEIR__APPEND__INIT;
    message.n_shards = frame->shard_count;
    message.shards = frame->shards;
    peer_note_use(peer);
    struct session_payload payload = peers_pack(peer->peers, &message.base);
    payload.pieces = frame->pieces;
    payload.piece_count = frame->piece_count;
    enum status status = session_send(session, RPC_APPEND, payload);
    for (uint32_t i = 0; i < frame->shard_count; i++) {
        if (status == STATUS_OK) {
            shard_sent(frame->to[i], frame->upto[i], frame->shard[i].bytes);
        }
        if (status == STATUS_OK && frame->shard[i].header_only) {
            frame->to[i]->spared_end = frame->upto[i];
        }
        if (status != STATUS_OK && frame == &peer->peers->single) {
            wait_behind(peer, frame->to[i]); /* else this turn would try for ever */
        } else if (frame->to[i]->feed.state == FEED_COPYING && frame->bytes > 0) {
            wait_for_lane(peer, frame->to[i]); /* shards take turns */
            peer->peers->options.schedule(peer->peers->options.context);
        } else {
            ready(peer, frame->to[i]);
        }
    }
    return status;
}

/* ---- copies ---- */

static bool window_has_room(const struct copy_window *window)
{
    return window->bytes < COPY_WINDOW_BYTES && window->count < COPY_SHARDS_MAX;
}

/* The cores know what is acknowledged or lost. */
static void recount_window(struct peer *peer)
{
    struct copy_window *window = &peer->window;
    window->bytes = 0;
    window->is_stale = false;
    for (uint32_t i = window->count; i-- > 0;) {
        const struct copied_shard *one = &window->shards[i];
        struct shard *shard = shards_find(peer->peers->options.shards, one->shard);
        bool counts = shard != NULL && now(peer->peers) < one->sent_ms + COPY_COUNTS_MS;
        uint64_t bytes = counts ? replica_unacknowledged(shard->replica, one->to) : 0;
        window->bytes += bytes;
        if (bytes == 0) {
            window->shards[i] = window->shards[--window->count];
        }
    }
}

/* The window keeps copies from filling the follower's journal and backlog, where live appends would
 * wait behind them. */
static bool may_copy(struct peer *peer)
{
    if (!window_has_room(&peer->window) && peer->window.is_stale) {
        recount_window(peer);
    }
    const struct session *lane = peer_lane(peer, LANE_COPIES);
    return window_has_room(&peer->window) && lane != NULL &&
           session_queued(lane) < COPY_QUEUE_BYTES;
}

static void note_copy(struct peer *peer, const struct shard_peer *to, size_t bytes)
{
    struct copy_window *window = &peer->window;
    uint32_t at = 0;
    while (at < window->count && (window->shards[at].shard != to->shard->id ||
                                  !replica_id_equal(window->shards[at].to, to->id))) {
        at++;
    }
    if (at < COPY_SHARDS_MAX) { /* reads that were under way may exceed it */
        window->shards[at] = (struct copied_shard){to->shard->id, now(peer->peers), to->id};
        window->count += at == window->count;
    }
    window->bytes += bytes;
}

void peer_resume_copies(struct peer *peer)
{
    peer->window.is_stale = true;
    if (!list_empty(&peer->copies) && !peer->peers->closing) {
        peer->peers->options.schedule(peer->peers->options.context);
    }
}

/* The frame `single`, on the way that its shard has taken. */
static void send_single(struct peer *peer)
{
    struct append_frame *frame = &peer->peers->single;
    struct shard_peer *to = frame->to[0];
    bool is_copy = to->feed.state != FEED_LIVE;
    struct session *session = is_copy ? peer_lane(peer, LANE_COPIES) : peer->session;
    if (session == NULL) {
        wait_for_lane(peer, to);
    } else if (frame_send(frame, peer, session) == STATUS_OK && is_copy && frame->bytes > 0) {
        note_copy(peer, to, frame->bytes);
        feed_copied(&to->feed, frame->upto[0], frame->shard[0].leader_end);
    }
}

/* ---- catching up from segments ---- */

static void read_done(struct log_read *read);

static bool start_read(struct catch_up *c, uint64_t from, uint64_t end)
{
    struct shard *shard = c->to->shard;
    c->read.log = shard->log;
    c->read.offset = from;
    c->read.end = end;
    c->read.max_bytes = PEER_READ_BYTES;
    c->read.done = read_done;
    c->read.owner = c;
    c->read.data.size = 0;
    return store_read(shards_store(c->peer->peers->options.shards), &c->read) == STATUS_OK;
}

static void catch_up_free(struct catch_up *c)
{
    if (c->to != NULL) {
        c->to->link_data = NULL;
    }
    list_remove(&c->node);
    buf_release(&c->read.data);
    free(c);
}

static void copy_again(struct net_timer *timer)
{
    struct peers *peers = CONTAINER_OF(timer, struct peers, copy_timer);
    for (uint32_t i = 0; i < peers->count && !peers->closing; i++) {
        for (uint32_t reads = 0; reads < PEER_READS_MAX; reads++) {
            peer_next_behind(peers->peer[i]);
        }
    }
}

void peers_copy_stop(struct peers *peers)
{
    net_timer_stop(peers->options.loop, &peers->copy_timer);
}

/* Whether one more read is within the bandwidth that followers that lag may have of the disk and
 * the network. */
static bool copy_is_due(struct peers *peers)
{
    uint64_t rate = peers->options.copy_bytes, now_ms = now(peers);
    uint64_t wait_ms = rate == 0 ? 0 : presence_copy_wait_ms(peers->options.presence, rate, now_ms);
    if (wait_ms == 0) {
        return true;
    }
    if (!net_timer_is_set(&peers->copy_timer)) {
        status_ignore(
            net_timer_start(peers->options.loop, &peers->copy_timer, now_ms + wait_ms, copy_again),
            "the next ping's turn goes on");
    }
    return false;
}

/* The tail does not have [from, end): read it, or wait for one of the peer's reads to end. */
static void catch_up(struct peer *peer, struct shard_peer *to, uint64_t from, uint64_t end)
{
    if (peer->reads >= PEER_READS_MAX || !copy_is_due(peer->peers)) {
        wait_behind(peer, to);
        return;
    }
    struct catch_up *c = calloc(1, sizeof(*c));
    if (c == NULL) {
        wait_behind(peer, to);
        return;
    }
    c->peer = peer;
    c->to = to;
    list_init(&c->node);
    if (!start_read(c, from, end)) {
        catch_up_free(c);
        wait_behind(peer, to);
        return;
    }
    to->link_data = c;
    list_push(&peer->peers->catch_ups, &c->node);
    peer->reads++;
}

/* A read has come: is it still what the core wants to send? */
static void send_read(struct catch_up *c)
{
    struct peer *peer = c->peer;
    struct shard_peer *to = c->to;
    struct replica_append append;
    uint64_t end;
    if (replica_next_append(to->shard->replica, to->id, now(peer->peers), &append, &end) !=
        STATUS_OK) {
        return;
    }
    if (append.prev.end != c->read.first_base || c->read.next > end) {
        ready(peer, to); /* it has moved: ask anew */
        return;
    }
    struct append_frame *frame = &peer->peers->single;
    frame_begin(frame);
    frame->pieces[frame->piece_count++] = buf_bytes(&c->read.data);
    frame_add(frame, to, &append, c->read.next, c->read.data.size);
    send_single(peer);
}

/* When a read has ended; and with every ping, for what found no memory. */
void peer_next_behind(struct peer *peer)
{
    if (!list_empty(&peer->behind) && peer->session != NULL) {
        struct shard_peer *to = CONTAINER_OF(list_pop(&peer->behind), struct shard_peer, node);
        to->queued = false;
        ready(peer, to);
    }
}

/* Asked for again with the next ping: the core wakes nobody twice, and a shard at rest would leave
 * its follower behind for good. */
static void read_failed(struct peer *peer, struct shard_peer *to, const struct log_read *read)
{
    if (now(peer->peers) >= peer->complain_ms) {
        peer->complain_ms = now(peer->peers) + COMPLAIN_EVERY_MS;
        trace(TRACE_ERROR, "peers",
              "shard %s: offset %llu cannot be read for broker-%u: %s; tried again",
              SHARD_NAME(to->shard->id), (unsigned long long)read->offset, peer->id.broker,
              status_text(read->status));
    }
    wait_behind(peer, to);
}

static void read_done(struct log_read *read)
{
    struct catch_up *c = read->owner;
    struct peer *peer = c->peer;
    struct shard_peer *to = c->to;
    bool failed = false;
    peer->reads--;
    presence_note_copied(peer->peers->options.presence, read->data.size);
    if (to != NULL) {
        to->link_data = NULL;
    }
    if (to != NULL && peer->session != NULL && !peer->peers->closing) {
        if (read->status == STATUS_OK && read->data.size > 0) {
            send_read(c);
        } else if (read->status == STATUS_NOT_FOUND) {
            ready(peer, to); /* it came into the tail, or was trimmed: the core says what now */
        } else if (read->status != STATUS_CANCELLED) { /* else the shard goes, log and all */
            read_failed(peer, to, read);
            failed = true;
        }
    }
    c->to = NULL;
    catch_up_free(c);
    if (!peer->peers->closing && !failed) {
        peer_next_behind(peer);
    }
}

/* ---- installing a copy ---- */

/* What the follower lacks is trimmed here, or archived: its log begins after that
 * (docs/internals/replication.md, "Where two logs part"),
 * with what producers wrote before. A frame of its own; it is rare. */
static void send_install(struct peer *peer, struct shard_peer *to,
                         const struct replica_append *append)
{
    AUTO(buf_release) struct buf table = {0};
    enum status status = shard_producers_at(to->shard, append->prev.end, &table);
    if (status == STATUS_BUSY || status == STATUS_NO_MEMORY) {
        wait_behind(peer, to); /* until the next ping */
        return;
    }
    if (status != STATUS_OK) {
        table.size = 0; /* whoever wrote last before it begins anew */
    }
    struct append_frame *frame = &peer->peers->single;
    frame_begin(frame);
    if (table.size > 0) {
        frame->pieces[frame->piece_count++] = buf_bytes(&table);
    }
    frame_add(frame, to, append, append->prev.end, table.size);
    status_ignore(frame_send(frame, peer, peer->session), "it is tried again");
}

/* ---- gathering ---- */

/* How many of `count` batches go in one piece: those that the follower has itself go alone, and
 * without their payload, but once only, for it may have forgotten them (docs/internals/replication.md,
 * "Normal operation").
 */
static uint32_t spare(const struct peer *peer, const struct shard_peer *to, struct log_batch *batch,
                      uint32_t count, bool *out_header_only)
{
    *out_header_only = false;
    for (uint32_t i = 0; i < count; i++) {
        if (batch[i].keeper != peer->id.broker || batch[i].base < to->spared_end) {
            continue;
        }
        if (i > 0) {
            return i;
        }
        batch[0].bytes.size = BATCH_HEADER_BYTES;
        *out_header_only = true;
        return 1;
    }
    return count;
}

/* `batch` has the first `count` batches that the follower lacks, as far as they are in memory. */
static enum feed_way choose_way(struct shard_peer *to, const struct replica_append *append,
                                const struct log_batch *batch, uint32_t count)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        bytes += batch[i].bytes.size;
    }
    uint64_t upto = count == 0 ? 0 : batch[count - 1].base + batch[count - 1].count;
    bool is_small = upto == append->leader_end && bytes < COPY_BYTES_MIN;
    bool is_awaited = replica_unacknowledged(to->shard->replica, to->id) > 0;
    const struct feed_offer offer = {.from = append->prev.end,
                                     .commit = append->commit,
                                     .end = append->leader_end,
                                     .is_first = append->to_boot == 0,
                                     .is_in_memory = count > 0,
                                     .is_small = is_small,
                                     .is_awaited = is_awaited};
    return feed_choose(&to->feed, &offer);
}

static void add_batches(struct append_frame *frame, const struct peer *peer, struct shard_peer *to,
                        const struct replica_append *append, struct log_batch *batch,
                        uint32_t count)
{
    CHECK(batch[0].base == append->prev.end);
    bool header_only;
    count = spare(peer, to, batch, count, &header_only);
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        frame->pieces[frame->piece_count++] = batch[i].bytes;
        bytes += batch[i].bytes.size;
    }
    frame_add(frame, to, append, batch[count - 1].base + batch[count - 1].count, bytes);
    frame->shard[frame->shard_count - 1].header_only = header_only;
}

/* Whether copies of its shard are on their way to a newer disk behind the same link. An append names
 * no disk, so the replica there would refuse ours, and then get those copies again. */
static bool is_being_replaced(const struct peer *peer, const struct shard_peer *to)
{
    for (uint32_t i = 0; i < peer->window.count; i++) {
        const struct copied_shard *one = &peer->window.shards[i];
        if (one->shard == to->shard->id && one->to.disk_gen > to->id.disk_gen &&
            now(peer->peers) < one->sent_ms + COPY_COUNTS_MS) {
            return replica_unacknowledged(to->shard->replica, one->to) > 0;
        }
    }
    return false;
}

/* An append without batches must not overtake copies either. */
static void gather_bare(struct peer *peer, struct shard_peer *to,
                        const struct replica_append *append)
{
    struct append_frame *single = &peer->peers->single;
    if (is_being_replaced(peer, to)) {
        shard_sent(to, append->prev.end, 0); /* like one that is lost: a timeout repeats it */
        return;
    }
    if (to->feed.state == FEED_LIVE || replica_unacknowledged(to->shard->replica, to->id) == 0) {
        frame_add(&peer->peers->frame, to, append, append->prev.end, 0);
        return;
    }
    frame_begin(single);
    frame_add(single, to, append, append->prev.end, 0);
    send_single(peer);
}

/* What `to` has to say: into the frame, or as a copy. */
static void gather(struct peer *peer, struct shard_peer *to)
{
    struct append_frame *frame = &peer->peers->frame, *single = &peer->peers->single;
    struct shard *shard = to->shard;
    struct replica_append append;
    uint64_t end;
    if (replica_next_append(shard->replica, to->id, now(peer->peers), &append, &end) != STATUS_OK) {
        return;
    }
    if (append.install) {
        send_install(peer, to, &append);
        return;
    }
    if (end == append.prev.end) {
        gather_bare(peer, to, &append);
        return;
    }
    size_t room =
        frame->bytes + COPY_BYTES_MIN < FRAME_BYTES ? FRAME_BYTES - frame->bytes : COPY_BYTES_MIN;
    struct log_batch *batch = frame->batches;
    uint32_t count = shard_log_tail(shard->log, append.prev.end, end, room, batch,
                                    FRAME_PIECES_MAX - frame->piece_count);
    enum feed_way way = choose_way(to, &append, batch, count);
    if (way == FEED_WAIT) {
        return;
    }
    if (way == FEED_SEND_COPY && !may_copy(peer)) {
        wait_for_lane(peer, to);
    } else if (count == 0) {
        catch_up(peer, to, append.prev.end, end);
    } else if (way == FEED_SEND_LIVE) {
        add_batches(frame, peer, to, &append, batch, count);
    } else {
        frame_begin(single);
        add_batches(single, peer, to, &append, batch, count);
        send_single(peer);
    }
}

/* The list whose first shard is next, or NULL. */
static struct list *next_list(struct peer *peer)
{
    if (!list_empty(&peer->ready)) {
        return &peer->ready;
    }
    return !list_empty(&peer->copies) && may_copy(peer) ? &peer->copies : NULL;
}

void peer_send_appends(struct peer *peer)
{
    struct append_frame *frame = &peer->peers->frame;
    while (peer->session != NULL && next_list(peer) != NULL &&
           session_queued(peer->session) < PEER_QUEUE_BYTES) {
        frame_begin(frame);
        struct list *list = next_list(peer); /* live appends leave before copies are encrypted */
        while (!list_empty(list) && !frame_is_full(frame) &&
               (list == &peer->ready || may_copy(peer))) {
            struct shard_peer *to = CONTAINER_OF(list_pop(list), struct shard_peer, node);
            to->queued = false;
            gather(peer, to);
        }
        if (frame->shard_count > 0 && frame_send(frame, peer, peer->session) != STATUS_OK) {
            return; /* `writable`, an answer or the next ping's turn goes on */
        }
    }
}
