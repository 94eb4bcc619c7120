/* What comes from other brokers: appends of leaders, answers of followers. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/minmax.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "broker/cluster/peers/internal.h"
#include "proto/net/flat.h"

/* ---- sessions of leaders ---- */

static struct incoming *find_incoming(const struct peers *peers, struct replica_id id)
{
    for (uint32_t i = 0; i < peers->incoming_count; i++) {
        if (replica_id_equal(peers->incoming[i].id, id)) {
            return &peers->incoming[i];
        }
    }
    return NULL;
}

/* Whichever session a leader has used last gets its answers. */
static void note_incoming(struct peers *peers, struct session *session, struct replica_id leader)
{
    struct incoming *known = find_incoming(peers, leader);
    if (known != NULL) {
        known->session = session;
    } else if (ARRAY_ROOM(peers->incoming, peers->incoming_count, peers->incoming_capacity)) {
        peers->incoming[peers->incoming_count++] =
            (struct incoming){.id = leader, .session = session};
    }
}

void peers_incoming_closed(struct peers *peers, struct session *session)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < peers->incoming_count; i++) {
        if (peers->incoming[i].session == session) {
            free(peers->incoming[i].answers);
        } else {
            peers->incoming[kept++] = peers->incoming[i];
        }
    }
    peers->incoming_count = kept;
}

/* ---- appends ---- */

static struct replica_append append_of(const Weir__ShardAppend *m, uint32_t broker, uint64_t boot)
{
    return (struct replica_append){
        .epoch = m->epoch,
        .cfg_ver = m->cfg_ver,
        .leader = {.broker = broker, .disk_gen = m->leader_disk_gen},
        .leader_boot = boot,
        .prev = {.end = m->prev_end, .epoch = m->prev_epoch, .crc = m->prev_crc},
        .commit = m->commit,
        .log_start = m->log_start,
        .leader_end = m->leader_end,
        .to_boot = m->to_boot,
        .install = m->install,
    };
}

/* BUSY: the journal is full for the moment. Anything else is settled: a lost append is sent again.
 */
NODISCARD static enum status receive_shard(struct peers *peers, uint32_t broker, uint64_t boot,
                                           const Weir__ShardAppend *m, struct bytes data)
{
    struct shard *shard = shards_find(peers->options.shards, m->shard);
    if (shard == NULL) {
        trace(TRACE_DEBUG, "peers", "broker-%u: append to shard %s, which is not here", broker,
              SHARD_NAME(m->shard)); /* R14: an append makes no replica */
        return STATUS_NOT_FOUND;
    }
    struct replica_append head = append_of(m, broker, boot);
    enum status status = m->header_only ? shard_receive_header(shard, &head, data)
                                        : shard_receive(shard, &head, data);
    if (status == STATUS_CORRUPT || status == STATUS_INVALID) {
        trace(TRACE_WARNING, "peers", "broker-%u: append to shard %s refused: %s", broker,
              SHARD_NAME(m->shard), status_text(status));
    }
    return status;
}

/* The wait for the registration begins with the first append. */
static bool is_held(struct peers *peers)
{
    if (peers->held_until_ms == 0) {
        return false;
    }
    uint64_t now_ms = net_now_ms(peers->options.loop);
    peers->held_until_ms = min_u64(peers->held_until_ms, now_ms + REGISTRATION_WAIT_MS);
    return now_ms < peers->held_until_ms;
}

static void prefetch_appended(const struct peers *peers, const Weir__Append *message, size_t from)
{
    struct shard *shards[SHARDS_PREFETCH_MAX];
    size_t count = min_u64(message->n_shards - from, SHARDS_PREFETCH_MAX);
    for (size_t i = 0; i < count; i++) {
        shards[i] = shards_find(peers->options.shards, message->shards[from + i]->shard);
    }
    shards_prefetch(shards, count, SHARD_APPENDS);
}

/* From the backlog's place in the frame on. False: the rest must wait, place noted. */
static bool receive_frame(struct peers *peers, struct backlog *frame, const Weir__Append *message)
{
    if (is_held(peers)) {
        return false;
    }
    size_t at = frame->first_byte;
    for (size_t i = frame->first_shard; i < message->n_shards; i++) {
        const Weir__ShardAppend *m = message->shards[i];
        if (m->bytes > frame->attachment.size - at) {
            trace(TRACE_WARNING, "peers", "broker-%u: an append names more bytes than it has",
                  frame->broker);
            return true;
        }
        if (i % SHARDS_PREFETCH_MAX == 0) {
            prefetch_appended(peers, message, i);
        }
        struct bytes data = bytes_of(frame->attachment.data + at, m->bytes);
        if (receive_shard(peers, frame->broker, frame->boot, m, data) == STATUS_BUSY) {
            frame->first_shard = i;
            frame->first_byte = at;
            return false;
        }
        at += m->bytes;
    }
    return true;
}

/* Keeps a copy of what could not be taken. Dropped beyond the limit: the leader sends it again. */
static void keep(struct peers *peers, const struct backlog *frame)
{
    size_t size = frame->body.size + frame->attachment.size;
    if (peers->backlog_bytes + size > BACKLOG_BYTES_MAX) {
        return;
    }
    struct backlog *copy = malloc(sizeof(*copy) + size);
    if (copy == NULL) {
        return;
    }
    *copy = *frame;
    uint8_t *at = (uint8_t *)(copy + 1);
    if (frame->body.size > 0) {
        memcpy(at, frame->body.data, frame->body.size);
    }
    if (frame->attachment.size > 0) {
        memcpy(at + frame->body.size, frame->attachment.data, frame->attachment.size);
    }
    copy->body = bytes_of(at, frame->body.size);
    copy->attachment = bytes_of(at + frame->body.size, frame->attachment.size);
    list_push(&peers->backlogs, &copy->node);
    peers->backlog_bytes += size;
}

static bool has_backlog(const struct peers *peers, uint32_t broker)
{
    LIST_FOR_EACH (node, &peers->backlogs) {
        if (CONTAINER_OF(node, struct backlog, node)->broker == broker) {
            return true;
        }
    }
    return false;
}

void peers_receive_append(struct peers *peers, struct session *session, uint32_t broker,
                          uint64_t boot, struct bytes body, struct bytes attachment)
{
    struct backlog frame = {.broker = broker, .boot = boot, .body = body, .attachment = attachment};
    arena_reuse(&peers->message);
    Weir__Append *message = flat_unpack_list(&weir__append__descriptor, body, &peers->message);
    if (message == NULL) {
        trace(TRACE_WARNING, "peers", "broker-%u: an append cannot be decoded", broker);
        return;
    }
    if (message->n_shards > 0) { /* all are led by one group */
        note_incoming(peers, session,
                      (struct replica_id){broker, message->shards[0]->leader_disk_gen});
    }
    if (has_backlog(peers, broker) || !receive_frame(peers, &frame, message)) {
        keep(peers, &frame); /* in order */
    }
}

void peers_drain(struct peers *peers)
{
    while (!list_empty(&peers->backlogs)) {
        struct backlog *frame = CONTAINER_OF(peers->backlogs.next, struct backlog, node);
        arena_reuse(&peers->message);
        Weir__Append *message =
            flat_unpack_list(&weir__append__descriptor, frame->body, &peers->message);
        if (message != NULL && !receive_frame(peers, frame, message)) {
            return;
        }
        list_remove(&frame->node);
        peers->backlog_bytes -= frame->body.size + frame->attachment.size;
        free(frame);
    }
}

void peers_on_registered(struct peers *peers)
{
    peers->held_until_ms = 0;
    peers_drain(peers);
    peers->options.schedule(peers->options.context);
}

/* ---- answers ---- */

NODISCARD static bool answer_of(const Weir__ShardAnswer *m, uint64_t boot,
                                struct replica_answer *out)
{
    *out = (struct replica_answer){.ok = m->ok,
                                   .uncertain = m->uncertain,
                                   .epoch = m->epoch,
                                   .boot = boot,
                                   .end = m->end,
                                   .heard = m->heard == 0 ? UINT64_MAX : m->heard - 1,
                                   .probed = m->probed};
    if (m->n_history > REPLICA_HISTORY_SENT) {
        return false;
    }
    for (size_t i = 0; i < m->n_history; i++) {
        out->history[i].epoch = m->history[i]->epoch;
        out->history[i].start = m->history[i]->start;
    }
    out->history_count = (uint32_t)m->n_history;
    return true;
}

static void prefetch_answered(const struct peers *peers, const Weir__AppendAnswers *message,
                              size_t from)
{
    struct shard *shards[SHARDS_PREFETCH_MAX];
    size_t count = min_u64(message->n_shards - from, SHARDS_PREFETCH_MAX);
    for (size_t i = 0; i < count; i++) {
        shards[i] = shards_find(peers->options.shards, message->shards[from + i]->shard);
    }
    shards_prefetch(shards, count, SHARD_STEPS);
}

void peers_receive_answers(struct peers *peers, uint32_t broker, uint64_t boot, struct bytes body)
{
    arena_reuse(&peers->message);
    Weir__AppendAnswers *message =
        flat_unpack_list(&weir__append_answers__descriptor, body, &peers->message);
    if (message == NULL) {
        trace(TRACE_WARNING, "peers", "broker-%u: answers cannot be decoded", broker);
        return;
    }
    for (size_t i = 0; i < message->n_shards; i++) {
        if (i % SHARDS_PREFETCH_MAX == 0) {
            prefetch_answered(peers, message, i);
        }
        const Weir__ShardAnswer *m = message->shards[i];
        struct shard *shard = shards_find(peers->options.shards, m->shard);
        struct replica_answer answer;
        if (shard == NULL || !answer_of(m, boot, &answer)) {
            continue;
        }
        status_ignore(shard_answered(shard,
                                     (struct replica_id){.broker = broker, .disk_gen = m->disk_gen},
                                     &answer),
                      "STALE: a late copy changes nothing (R17)");
    }
}

void peers_answer(struct peers *peers, const struct shard *shard, struct replica_id to,
                  const struct replica_answer *answer)
{
    struct incoming *peer = find_incoming(peers, to);
    if (peer == NULL) {
        return; /* a new session asks again */
    }
    if (peer->answers == NULL) {
        peer->answers = calloc(ANSWERS_MAX, sizeof(*peer->answers));
        if (peer->answers == NULL) {
            return;
        }
    }
    if (peer->answer_count == ANSWERS_MAX) {
        peers_send_answers(peers, peer);
    }
    struct pending_answer *a = &peer->answers[peer->answer_count++];
    a->shard = shard->id;
    a->disk_gen = shard->self.disk_gen;
    a->answer = *answer;
    peers->options.schedule(peers->options.context);
}

static void add_history(struct answer_frame *frame, Weir__ShardAnswer *m,
                        const struct replica_answer *answer)
{
    for (uint32_t i = 0; i < answer->history_count; i++) {
        frame->pair[i] = (Weir__HistoryPair)WEIR__HISTORY_PAIR__INIT;
        frame->pair[i].epoch = answer->history[i].epoch;
        frame->pair[i].start = answer->history[i].start;
        frame->pairs[i] = &frame->pair[i];
    }
    m->n_history = answer->history_count;
    m->history = frame->pairs;
}

struct session_payload peers_pack(struct peers *peers, const ProtobufCMessage *list)
{
    arena_reuse(&peers->packed);
    struct bytes packed = flat_pack_list(list, &peers->packed);
    return (struct session_payload){.body = packed.data == NULL ? list : NULL, .packed = packed};
}

static void send_frame(struct peers *peers, const struct incoming *peer, size_t count)
{
    Weir__AppendAnswers message = WEIR__APPEND_ANSWERS__INIT;
    message.n_shards = count;
    message.shards = peers->answers.shards;
    status_ignore(session_send(peer->session, RPC_APPEND_ANSWERS, peers_pack(peers, &message.base)),
                  "the leader asks again");
}

void peers_send_answers(struct peers *peers, struct incoming *peer)
{
    struct answer_frame *frame = &peers->answers;
    size_t count = 0;
    for (uint32_t i = 0; i < peer->answer_count; i++) {
        const struct pending_answer *a = &peer->answers[i];
        Weir__ShardAnswer *m = frame->shards[count] = &frame->shard[count];
        count++;
        *m = (Weir__ShardAnswer)WEIR__SHARD_ANSWER__INIT;
        m->shard = a->shard;
        m->disk_gen = a->disk_gen;
        m->ok = a->answer.ok;
        m->epoch = a->answer.epoch;
        m->end = a->answer.end;
        m->heard = a->answer.heard + 1;
        m->uncertain = a->answer.uncertain;
        m->probed = a->answer.probed;
        if (a->answer.history_count > 0) { /* rare: there is room for one of them in a frame */
            add_history(frame, m, &a->answer);
            send_frame(peers, peer, count);
            count = 0;
        }
    }
    if (count > 0) {
        send_frame(peers, peer, count);
    }
    peer->answer_count = 0;
}

size_t peers_backlog_bytes(const struct peers *peers)
{
    return peers->backlog_bytes;
}
