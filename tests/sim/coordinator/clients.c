/* Consumers, each with the relay of its broker: one call at a time, repeated until it is answered. */
#include <stdio.h>

#include "tests/sim/coordinator/world.h"

enum { ATTEMPT_MS = 2500, PAUSE_MS = 50, HEARTBEAT_MS = 2000 };

static uint64_t after_network(struct world *w)
{
    return w->now_ms + (rng_once_in(&w->rng, 10) ? rng_between(&w->rng, 1, 400) : 1);
}

static bool is_lost(struct world *w)
{
    return w->has_faults && rng_once_in(&w->rng, 40);
}

static void attempt_call(struct world *w, struct client *c)
{
    c->attempt = ++w->numbers;
    c->arrives_ms = is_lost(w) ? 0 : after_network(w);
    c->repeats_ms = w->now_ms + ATTEMPT_MS;
    c->replied_ms = 0;
}

static void begin_call(struct world *w, struct client *c, enum call_kind kind)
{
    c->call = kind;
    (void)snprintf(c->fresh_id, sizeof(c->fresh_id), "m%u-%llu", c->number,
                   (unsigned long long)++w->numbers);
    attempt_call(w, c);
}

void client_reply(struct world *w, struct client *c, uint64_t attempt, const struct reply *reply)
{
    if (c->call != CALL_NONE && c->attempt == attempt && !is_lost(w)) {
        c->reply = *reply;
        c->replied_ms = after_network(w) + (reply->is_retry ? PAUSE_MS : 0);
    }
}

void client_start(struct world *w, struct client *c)
{
    static const char *const instances[] = {"", "", "pod-a", "pod-a", "pod-b", "pod-b"};
    uint32_t number = (uint32_t)(c - w->clients);
    *c = (struct client){.number = number,
                         .group = number % GROUPS,
                         .instance = instances[number / GROUPS],
                         .phase = CLIENT_JOINS,
                         .requires_id = !rng_once_in(&w->rng, 3),
                         .prefers_range = !rng_once_in(&w->rng, 4)};
    note(w, "client %u starts", number);
}

static void stop_client(struct world *w, struct client *c)
{
    note(w, "client %u stops", c->number);
    c->phase = CLIENT_DOWN;
    c->call = CALL_NONE;
}

void client_trouble(struct world *w, struct client *c)
{
    uint64_t choice = rng_below(&w->rng, 12);
    if (c->phase == CLIENT_DOWN || choice == 0) {
        client_start(w, c);
    } else if (choice <= 2) {
        stop_client(w, c);
    } else if (choice <= 4) {
        c->wakes_ms = w->now_ms + rng_between(&w->rng, 500, 3 * SESSION_MS);
    } else if (choice <= 6) {
        c->flaw = choice == 5 ? FLAW_NEVER_REJOINS : FLAW_NEVER_SYNCS;
    } else if (c->phase == CLIENT_CONSUMES && choice <= 8 && c->call == CALL_NONE) {
        begin_call(w, c, CALL_LEAVE);
    } else if (c->phase == CLIENT_CONSUMES) { /* a commit may still be on its way */
        c->subscription ^= choice <= 10 ? 1 : 0;
        c->phase = CLIENT_JOINS;
        c->call = CALL_NONE;
    }
}

static void take_error(struct world *w, struct client *c, kafka_group_error error)
{
    if (error == GROUP_ERROR(REBALANCE_IN_PROGRESS) && c->flaw == FLAW_NEVER_REJOINS &&
        c->phase == CLIENT_CONSUMES) {
        return;
    }
    if (error == GROUP_ERROR(FENCED_INSTANCE_ID) ||
        (c->flaw != FLAW_NONE && error != GROUP_ERROR(REBALANCE_IN_PROGRESS))) {
        stop_client(w, c);
        return;
    }
    if (error == GROUP_ERROR(UNKNOWN_MEMBER_ID)) {
        c->claim.id[0] = '\0';
    } else if (error != GROUP_ERROR(ILLEGAL_GENERATION) &&
               error != GROUP_ERROR(REBALANCE_IN_PROGRESS)) {
        violate(w, "client %u has got error %d", c->number, error);
    }
    c->phase = CLIENT_JOINS;
}

static void take_reply(struct world *w, struct client *c)
{
    const struct reply *reply = &c->reply;
    enum call_kind call = c->call;
    c->call = CALL_NONE;
    note(w, "client %u: call %d has error %d; %s in generation %d", c->number, call, reply->error,
         reply->claim.id, reply->claim.generation);
    if (call == CALL_LEAVE) {
        stop_client(w, c);
    } else if (reply->error == GROUP_ERROR(MEMBER_ID_REQUIRED)) {
        c->claim = reply->claim;
    } else if (reply->error != GROUP_ERROR(NONE)) {
        take_error(w, c, reply->error);
    } else if (call == CALL_JOIN) {
        c->claim = reply->claim;
        c->joined = *reply;
        c->phase = CLIENT_SYNCS;
    } else if (call == CALL_SYNC || call == CALL_FETCH) {
        c->claim = reply->claim;
        c->phase = call == CALL_SYNC ? CLIENT_FETCHES : CLIENT_CONSUMES;
    }
}

static void begin_next_call(struct world *w, struct client *c)
{
    if (c->phase == CLIENT_JOINS) {
        begin_call(w, c, CALL_JOIN);
    } else if (c->phase == CLIENT_SYNCS && c->flaw != FLAW_NEVER_SYNCS) {
        begin_call(w, c, CALL_SYNC);
    } else if (c->phase == CLIENT_FETCHES) {
        begin_call(w, c, CALL_FETCH);
    } else if (w->now_ms >= c->heartbeat_ms) {
        c->heartbeat_ms = w->now_ms + HEARTBEAT_MS;
        begin_call(w, c, CALL_HEARTBEAT);
    } else if (c->phase == CLIENT_CONSUMES && w->now_ms >= c->commit_ms) {
        c->commit_ms = w->now_ms + rng_between(&w->rng, 100, w->has_faults ? 1500 : 10000);
        for (uint32_t p = 0; p < PARTITIONS; p++) {
            c->claim.positions[p]++;
        }
        begin_call(w, c, CALL_COMMIT);
    }
}

void client_step(struct world *w, struct client *c)
{
    if (c->call != CALL_NONE && c->arrives_ms != 0 && w->now_ms >= c->arrives_ms) {
        c->arrives_ms = 0;
        controller_call(w, c);
    }
    if (c->phase == CLIENT_DOWN || w->now_ms < c->wakes_ms) {
        return;
    }
    bool has_reply = c->replied_ms != 0 && w->now_ms >= c->replied_ms;
    if (c->call == CALL_NONE) {
        begin_next_call(w, c);
    } else if (has_reply && !c->reply.is_retry) {
        take_reply(w, c);
    } else if (has_reply || w->now_ms >= c->repeats_ms) {
        attempt_call(w, c);
    }
}
