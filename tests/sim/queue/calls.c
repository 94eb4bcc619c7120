/* Calls to ledgers, from clients and from other ledgers. They cross the world's links, and are
 * lost, delayed and doubled at a rate of their own. */
#include "proto/schema/in_arena.h"
#include "tests/sim/queue/sim.h"

/* One attempt of a request. */
struct attempt {
    struct request *request;
    struct leader *leader;
    struct ledger_call call;
    const ProtobufCMessage *reply;
};

/* A ledger's request to another part. */
struct forwarded {
    struct request request;
    struct leader *leader;
    uint32_t epoch;
    uint64_t part, cookie;
};

static bool must_finish(const struct request *request)
{
    return request->from == CLIENTS && request->method != LEDGER_RECEIVE &&
           request->method != LEDGER_WAIT;
}

static void finish(struct sim *sim, struct request *request, const ProtobufCMessage *reply)
{
    if (request->is_done) {
        return;
    }
    request->is_done = true;
    sim->pending -= must_finish(request);
    if (request->on_reply != NULL) {
        request->on_reply(sim, request->context, reply);
    }
}

/* A loss breaks the session, so the caller learns of it. */
static void transmit(struct sim *sim, struct attempt *attempt, uint32_t from, uint32_t to,
                     void (*on_arrival)(struct sim *, void *))
{
    struct world *w = sim->w;
    if (w->link[from][to].blocked || sim_fault(sim, sim->call_faults)) {
        attempt->request->has_failed = true;
        return;
    }
    uint64_t delay_us = sim_fault(sim, sim->call_faults) ? 150 * MS : w->plan.delay_us;
    sim_after(sim, draw_exponential(w, delay_us), to, on_arrival, attempt);
}

static void on_reply_arrival(struct sim *sim, void *context)
{
    const struct attempt *attempt = context;
    finish(sim, attempt->request, attempt->reply);
}

static void on_core_reply(void *context, struct ledger_call *call, enum status status,
                          ProtobufCMessage *reply, const char *reason)
{
    const struct leader *l = context;
    struct attempt *attempt = CONTAINER_OF(call, struct attempt, call);
    struct request *request = attempt->request;
    TRACE(l->sim->w, "broker %u part %" PRIu64 ": %s: %s", l->broker->id, request->target.part,
          request->message->descriptor->short_name, reason);
    if (status == STATUS_OK) {
        check_reply(l->sim, request, reply);
        attempt->reply = reply;
        transmit(l->sim, attempt, l->broker->id, request->from, on_reply_arrival);
    } else if (status != STATUS_NOT_LEADER) { /* which a crashed broker could not say */
        REQUIRE(l->sim,
                status == STATUS_UNAVAILABLE || status == STATUS_LIMIT ||
                    status == STATUS_THROTTLED,
                "reply: a valid call fails: %s", reason);
        request->has_failed = true;
    }
}

static void on_request_arrival(struct sim *sim, void *context)
{
    struct attempt *attempt = context;
    struct request *request = attempt->request;
    struct leader *l = attempt->leader;
    if (!leader_enter(l) || l->conditions.congested ||
        sim->known_version[l->broker->id] + 1 < request->target.row_version) {
        request->has_failed = true;
        return;
    }
    cover(COVERED_CALL_TO_DEPOSED, l->epoch < sim->w->metadata.row[l->shard].epoch);
    request->epoch = l->epoch;
    attempt->call = (struct ledger_call){
        .method = request->method, .request = request->message, .arena = &sim->arena};
    storage_find_token(l, request->token, &attempt->call);
    l->next.cause = request;
    ledger_call(l->core, leader_now_ms(l), &attempt->call);
    l->next.cause = NULL;
}

/* The leader, or often a deposed one if there is any. */
static uint32_t choose_broker(struct sim *sim, uint64_t shard)
{
    const struct election_row *row = &sim->w->metadata.row[shard];
    for (uint32_t id = 1; id <= sim->w->plan.brokers; id++) {
        uint32_t epoch = sim->leaders[id][shard].epoch;
        if (epoch != 0 && epoch < row->epoch && sim_fault(sim, 300)) {
            return id;
        }
    }
    return row->leader.broker != 0 ? endpoint_of(row->leader) : 1;
}

static void send_attempt(struct sim *sim, struct request *request)
{
    request->has_failed = false;
    request->epoch = 0;
    do {
        uint32_t to = choose_broker(sim, request->target.ledger);
        struct attempt *attempt = sim_take(sim, sizeof(*attempt));
        attempt->request = request;
        attempt->leader = &sim->leaders[to][request->target.ledger];
        transmit(sim, attempt, request->from, to, on_request_arrival);
    } while (sim_fault(sim, sim->call_faults));
}

static uint64_t timeout_us(struct sim *sim)
{
    return draw(sim->w, sim->w->healing ? 100 : 5, 200) * MS;
}

static void on_timeout(struct sim *sim, void *context)
{
    struct request *request = context;
    if (request->is_done || request->from != CLIENTS) {
        finish(sim, request, NULL);
        return;
    }
    bool has_new_epoch =
        request->epoch != 0 && request->epoch != sim->w->metadata.row[request->target.ledger].epoch;
    if (request->method != LEDGER_WAIT || request->has_failed ||
        (has_new_epoch && !MUTANT(WAIT_OUTLIVES_EPOCH))) { /* M15 */
        send_attempt(sim, request);
    }
    sim_after(sim, timeout_us(sim), CLIENTS, on_timeout, request);
}

void request_start(struct sim *sim, struct request *request)
{
    request->started_at = sim->changes;
    request->started_ms = true_ms(sim);
    sim->pending += must_finish(request);
    send_attempt(sim, request);
    sim_after(sim, timeout_us(sim), request->from, on_timeout, request);
}

static void on_forwarded_reply(struct sim *sim, void *context, const ProtobufCMessage *reply)
{
    (void)sim;
    const struct forwarded *f = context;
    struct leader *l = f->leader;
    if (leader_enter(l) && l->epoch == f->epoch) {
        ledger_on_reply(l->core, leader_now_ms(l), f->part, f->cookie,
                        reply != NULL ? STATUS_OK : STATUS_UNCERTAIN, reply);
    }
}

static void on_core_request(void *context, const struct ledger_request *request)
{
    struct leader *l = context;
    struct sim *sim = l->sim;
    uint8_t *packed = sim_take(sim, protobuf_c_message_get_packed_size(request->message));
    size_t size = protobuf_c_message_pack(request->message, packed);
    struct forwarded *f = sim_take(sim, sizeof(*f));
    *f = (struct forwarded){
        .leader = l, .epoch = l->epoch, .part = request->from_part, .cookie = request->cookie};
    f->request = (struct request){.method = request->method,
                                  .target = *request->target,
                                  .from = l->broker->id,
                                  .on_reply = on_forwarded_reply,
                                  .context = f};
    f->request.message = protobuf_c_message_unpack(request->message->descriptor,
                                                   IN_ARENA(&sim->arena), size, packed);
    request_start(sim, &f->request);
}

void calls_set_hooks(struct ledger_hooks *hooks)
{
    hooks->reply = on_core_reply;
    hooks->request = on_core_request;
}
