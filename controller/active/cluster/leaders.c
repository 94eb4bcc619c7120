/* Leaderships that move because an administrator wants it: one, or all back to where they should
 * be. Nothing of it is kept: the leader is asked to hand over, again while that takes, and whoever
 * asked hears what has come of it. */
#include <stdlib.h>

#include "base/shard_names.h"
#include "base/trace.h"
#include "controller/active/cluster/internal.h"

enum { EVERY_MS = 20, ASK_MS = 300, AT_ONCE = 64, DEADLINE_MS = 20 * 1000 };

static struct list *calls(const struct controller *c)
{
    return duty_state(c, DUTY_LEADERS);
}

struct leader_call {
    struct list node; /* of calls() */
    struct session_call *call;
    uint64_t shard; /* 0: all */
    uint32_t target, before;
    uint64_t sent_ms; /* the order that is being obeyed */
    uint64_t asked_ms, deadline_ms;
    bool handed; /* the leader has said that it hands over */
};

static void finish(struct leader_call *l, uint32_t leader, uint64_t pause_ms, uint32_t under_way)
{
    Weir__LeaderMoved reply;
    weir__leader_moved__init(&reply);
    reply.broker = leader;
    reply.before = l->before;
    reply.pause_ms = (uint32_t)pause_ms;
    reply.under_way = under_way;
    reply_message(l->call, &reply.base);
    list_remove(&l->node);
    free(l);
}

static void refuse(struct leader_call *l, enum status status, const char *text)
{
    session_reply_error(l->call, status, NULL, "%s", text);
    list_remove(&l->node);
    free(l);
}

static void step_one(struct controller *c, struct leader_call *l)
{
    const struct db_shard *row = watch_shard(c->watch, l->shard);
    uint64_t now_ms = controller_now(c);
    if (row == NULL) {
        refuse(l, STATUS_NOT_FOUND, "the shard was deleted");
    } else if (row->phase == DB_SHARD_ACTIVE && row->leader.broker == l->target &&
               elections_is_open(c, row->id)) {
        trace(TRACE_INFO, "moves", "shard %s: broker-%u leads instead of broker-%u, after %llu ms",
              SHARD_NAME(row->id), l->target, l->before,
              (unsigned long long)(l->sent_ms == 0 ? 0 : now_ms - l->sent_ms));
        balance_touched(c, row->id);
        finish(l, l->target, l->sent_ms == 0 ? 0 : now_ms - l->sent_ms, 0);
    } else if (now_ms >= l->deadline_ms) {
        refuse(l, STATUS_TIMEOUT,
               "leadership transfer timed out: the target is lagging or down; the leader is "
               "unchanged");
    } else if (row->phase == DB_SHARD_ACTIVE && elections_is_open(c, row->id) &&
               now_ms >= l->asked_ms + ASK_MS) {
        l->asked_ms = now_ms;
        l->handed = false;
        if (moves_send_handover(c, row, l->target)) {
            l->sent_ms = now_ms;
        }
    }
}

/* Whether the shard is led by another broker than it should be, which could lead it. */
static bool is_astray(const struct controller *c, const struct db_shard *row)
{
    const struct db_broker *preferred = watch_broker(c->watch, row->preferred);
    uint32_t at = db_config_find(&row->cfg, row->preferred);
    return row->phase == DB_SHARD_ACTIVE && row->leader.broker != row->preferred &&
           preferred != NULL && preferred->mode == DB_BROKER_NORMAL && at < row->cfg.voter_count &&
           disks_may_lead(c, row->cfg.voter[at]);
}

static void step_all(struct controller *c, struct leader_call *l)
{
    size_t count = 0;
    const struct db_shard *const *rows = watch_shards(c->watch, &count);
    uint64_t now_ms = controller_now(c);
    bool ask = now_ms >= l->asked_ms + ASK_MS;
    uint32_t astray = 0, asked = 0, elections = 0;
    for (size_t i = 0; i < count; i++) {
        elections += rows[i]->phase == DB_SHARD_ELECTING ? 1 : 0;
        if (!is_astray(c, rows[i])) {
            continue;
        }
        astray++;
        if (ask && asked < AT_ONCE && elections_is_open(c, rows[i]->id)) {
            asked += moves_send_handover(c, rows[i], rows[i]->preferred) ? 1 : 0;
        }
    }
    l->asked_ms = ask ? now_ms : l->asked_ms;
    if ((astray == 0 && elections == 0) || now_ms >= l->deadline_ms) {
        finish(l, 0, 0, astray);
    }
}

static uint64_t tick(struct controller *c)
{
    LIST_FOR_EACH_SAFE (node, calls(c)) {
        struct leader_call *l = CONTAINER_OF(node, struct leader_call, node);
        if (l->shard != 0) {
            step_one(c, l);
        } else {
            step_all(c, l);
        }
    }
    return list_empty(calls(c)) ? 0 : controller_now(c) + EVERY_MS;
}

static void end(struct controller *c)
{
    while (!list_empty(calls(c))) {
        struct leader_call *l = CONTAINER_OF(calls(c)->next, struct leader_call, node);
        refuse(l, STATUS_UNCERTAIN, "another controller is active now: ask again");
    }
}

static bool make(struct controller *c)
{
    list_init(calls(c));
    return true;
}

const struct duty leaders_duty = {.state_bytes = sizeof(struct list),
                                  .make = make,
                                  .tick = tick,
                                  .end = end};

/* The first LEADING of a new epoch ends the pause: it is noticed at once, not with the next tick.
 */
void leaders_opened(struct controller *c, uint64_t shard)
{
    balance_opened(c, shard);
    LIST_FOR_EACH_SAFE (node, calls(c)) {
        struct leader_call *l = CONTAINER_OF(node, struct leader_call, node);
        if (l->shard == shard) {
            step_one(c, l);
        }
    }
}

static bool find_target(struct controller *c, const Weir__LeaderControl *in, struct leader_call *l,
                        struct session_call *call)
{
    const struct db_stream *stream = watch_stream_find(c->watch, in->stream);
    const struct db_shard *row =
        stream == NULL ? NULL : watch_shard(c->watch, db_shard_id(stream->id, in->shard));
    if (row == NULL) {
        session_reply_error(
            call, STATUS_NOT_FOUND, NULL,
            stream == NULL ? "there is no stream %s" : "stream %s has no such shard", in->stream);
        return false;
    }
    l->shard = row->id;
    l->before = row->leader.broker;
    l->target = in->broker == 0 ? row->preferred : in->broker;
    bool votes = false;
    for (uint32_t v = 0; v < row->cfg.voter_count; v++) {
        votes = votes || row->cfg.voter[v].broker == l->target;
    }
    if (!votes) {
        session_reply_error(
            call, STATUS_INVALID, NULL,
            row->cfg.voter_count < REPLICAS_PER_SHARD
                ? "broker-%u has no replica of the shard: broker-%u has one, and the others are "
                  "being rebuilt"
                : "broker-%u has no replica of the shard: broker-%u, broker-%u and "
                  "broker-%u have",
            l->target, row->cfg.voter[0].broker, row->cfg.voter[1].broker,
            row->cfg.voter[2].broker);
        return false;
    }
    if (brokers_client(c, l->target) == NULL) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL, "broker-%u is not there", l->target);
        return false;
    }
    return true;
}

void handle_leader_control(struct controller *c, struct session_call *call, Weir__LeaderControl *in)
{
    struct leader_call *l = calloc(1, sizeof(*l));
    if (l == NULL) {
        reply_no_memory(call);
    } else if (in->stream[0] != '\0' && !find_target(c, in, l, call)) {
        free(l);
    } else {
        l->call = call;
        l->deadline_ms = controller_now(c) + DEADLINE_MS;
        list_init(&l->node);
        list_push(calls(c), &l->node);
        duty_now(c, DUTY_LEADERS);
    }
}
