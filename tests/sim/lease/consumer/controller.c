/* LEASE_SYNC and LEASE_CHECKPOINT on their way, and what controller/active/consumers/consumers.c does with them. */
#include <stdlib.h>

#include "controller/state/command/lease_start.h"
#include "tests/sim/lease/consumer/sim.h"

enum control_state { SENT, IN_LOG, REPLIED };

struct control {
    struct list node;
    struct mail mail; /* `used` while the world's log refers to it */
    const struct host *host;
    struct cluster_call *call; /* NULL once it is done */
    enum rpc_method method;
    enum control_state state;
    uint64_t due_ms;
    enum status status;
    struct buf body; /* of the request, then of the reply */
};

static void send_message(struct control *control, const ProtobufCMessage *message)
{
    bool is_late = !sim.w->quiet && once_in(100);
    control->due_ms = sim.w->now_ms + between(1, is_late ? 2 * TERM_MS : 30);
    if (message != NULL) {
        CHECK(buf_reserve(&control->body, protobuf_c_message_get_packed_size(message) + 1) ==
              STATUS_OK);
        control->body.size = protobuf_c_message_pack(message, control->body.data);
    }
}

static void reply(struct control *control, enum status status, const ProtobufCMessage *message)
{
    control->state = REPLIED;
    control->status = status;
    send_message(control, message);
}

enum status cluster_call(struct cluster *cluster, struct cluster_call *call, enum rpc_method method,
                         const ProtobufCMessage *body, bool is_change, uint32_t timeout_ms,
                         void (*done)(struct cluster_call *call, const struct cluster_reply *reply))
{
    struct control *control = malloc(sizeof(*control));
    CHECK(control != NULL);
    *call = (struct cluster_call){
        .done = done, .is_change = is_change, .deadline_ms = sim.w->now_ms + timeout_ms};
    *control = (struct control){.host = (void *)cluster, .call = call, .method = method};
    send_message(control, body);
    list_push(&sim.controls, &control->node);
    return STATUS_OK;
}

void cluster_call_cancel(struct cluster_call *call)
{
    call->deadline_ms = 0;
}

void controls_answer(const struct host *host)
{
    LIST_FOR_EACH (node, &sim.controls) {
        struct control *control = CONTAINER_OF(node, struct control, node);
        struct cluster_call *call = control->call;
        bool has_come = control->state == REPLIED && sim.w->now_ms >= control->due_ms &&
                        !host->has_no_controller;
        if (control->host == host && call != NULL &&
            (has_come || sim.w->now_ms >= call->deadline_ms)) {
            enum status late = call->is_change ? STATUS_UNCERTAIN : STATUS_UNAVAILABLE;
            control->call = NULL;
            call->done(call,
                       &(struct cluster_reply){has_come ? control->status : late,
                                               "from the controllers", buf_bytes(&control->body)});
        }
    }
}

/* ---- at the controller ---- */

static Weir__LeasePosition message_of(const struct db_position *position)
{
    Weir__LeasePosition out = WEIR__LEASE_POSITION__INIT;
    out.type = (Weir__LeasePositionType)position->type;
    out.offset = position->offset;
    out.sub_sequence = position->sub_sequence;
    out.timestamp_ms = position->timestamp_ms;
    return out;
}

static void reply_to_sync(struct control *control, const Weir__LeaseSync *in,
                          const struct lease_answer *answer)
{
    static char names[STREAMS][3] = {"s1", "s2"};
    Weir__LeaseAssigned assigned[SHARDS_MAX], *assigned_list[SHARDS_MAX];
    Weir__LeasePosition checkpoint[SHARDS_MAX], pending[SHARDS_MAX];
    Weir__LeaseHandOver hand_over[SHARDS_MAX], *hand_over_list[SHARDS_MAX];
    Weir__LeaseSyncReply out = WEIR__LEASE_SYNC_REPLY__INIT;
    for (size_t i = 0; i < answer->assigned_count; i++) {
        struct db_lease lease;
        CHECK(db_lease_get(sim.w->db, answer->application, answer->assigned[i], &lease));
        checkpoint[i] = message_of(&lease.checkpoint);
        pending[i] = message_of(&lease.pending);
        weir__lease_assigned__init(&assigned[i]);
        assigned[i].shard = lease.shard;
        assigned[i].stream = names[(lease.shard >> 32) - 1];
        assigned[i].counter = lease.counter;
        assigned[i].checkpoint = &checkpoint[i];
        assigned[i].pending = lease.has_pending ? &pending[i] : NULL;
        lease_start_describe(sim.w->db, &lease, sim.w->now_ms, &assigned[i]);
        assigned_list[out.n_assigned++] = &assigned[i];
    }
    for (size_t i = 0; i < answer->hand_over_count; i++) {
        weir__lease_hand_over__init(&hand_over[i]);
        hand_over[i].counter = answer->hand_over[i].counter;
        hand_over[i].within_ms = answer->hand_over[i].within_ms;
        hand_over_list[out.n_hand_over++] = &hand_over[i];
    }
    out.assigned = assigned_list;
    out.hand_over = hand_over_list;
    out.lost = answer->lost;
    out.n_lost = answer->lost_count;
    out.term_ms = TERM_MS;
    out.next_sync_ms = answer->next_sync_ms;
    out.latest_in_ms = lease_start_latest_in_ms(sim.w->db, answer->application, in, sim.w->now_ms);
    reply(control, STATUS_OK, &out.base);
}

static void renew(struct control *control, const Weir__LeaseSync *in)
{
    static const uint32_t streams[STREAMS] = {1, 2};
    struct lease_answer answer = {0};
    struct lease_call call = {.application = in->application,
                              .worker = in->worker,
                              .streams = streams,
                              .stream_count = sim.stream_count,
                              .shards = in->shards,
                              .counters = in->counters,
                              .bytes_per_s = in->bytes_per_s,
                              .held_count = in->n_shards,
                              .released = in->released,
                              .released_count = in->n_released,
                              .stalled = in->stalled,
                              .stalled_count = in->n_stalled,
                              .draining = in->draining,
                              .leaving = in->leaving};
    memcpy(call.incarnation, in->incarnation.data, sizeof(call.incarnation));
    enum status status = lease_sync(sim.w->leases, sim.w->now_ms, &call, &sim.w->effects, &answer);
    if (status == STATUS_OK) {
        reply_to_sync(control, in, &answer);
    } else {
        reply(control, status, NULL);
    }
    lease_answer_release(&answer);
}

static void propose(struct control *control, const Weir__Command *command)
{
    control->state = IN_LOG;
    control->mail.used = true;
    command_later(sim.w, command, &control->mail);
}

static void serve_sync(struct control *control)
{
    Weir__LeaseSync *in = weir__lease_sync__unpack(NULL, control->body.size, control->body.data);
    if (in->join && control->state == SENT) {
        Weir__CmdLeaseJoin join = lease_start_join(sim.w->db, in, sim.w->now_ms);
        Weir__Command command = WEIR__COMMAND__INIT;
        join.worker = in->worker;
        join.incarnation = in->incarnation;
        command.kind_case = WEIR__COMMAND__KIND_LEASE_JOIN;
        command.lease_join = &join;
        propose(control, &command);
    } else {
        renew(control, in);
    }
    weir__lease_sync__free_unpacked(in, NULL);
}

static void serve_checkpoint(struct control *control)
{
    Weir__CmdLeaseCheckpoint body = WEIR__CMD_LEASE_CHECKPOINT__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    body.checkpoint = weir__lease_checkpoint__unpack(NULL, control->body.size, control->body.data);
    command.kind_case = WEIR__COMMAND__KIND_LEASE_CHECKPOINT;
    command.lease_checkpoint = &body;
    propose(control, &command);
    weir__lease_checkpoint__free_unpacked(body.checkpoint, NULL);
}

void command_answered(struct world *w, struct mail *mail, const struct db_result *result)
{
    struct control *control = CONTAINER_OF(mail, struct control, mail);
    (void)w;
    mail->used = false;
    if (control->method == RPC_LEASE_SYNC && result->status == STATUS_OK) {
        serve_sync(control);
        return;
    }
    control->body.size = 0;
    CHECK(buf_append(&control->body, result->body.data, result->body.size) == STATUS_OK);
    reply(control, result->status, NULL);
}

void controls_serve(void)
{
    LIST_FOR_EACH_SAFE (node, &sim.controls) {
        struct control *control = CONTAINER_OF(node, struct control, node);
        if (control->call == NULL && !control->mail.used) {
            list_remove(node);
            buf_release(&control->body);
            free(control);
        } else if (control->state == SENT && sim.w->now_ms >= control->due_ms && sim.w->active &&
                   !control->host->has_no_controller) {
            (control->method == RPC_LEASE_SYNC ? serve_sync : serve_checkpoint)(control);
        }
    }
}

/* The simulated cluster never restarts as a whole. */
uint32_t cluster_restarts(const struct cluster *cluster)
{
    (void)cluster;
    return 0;
}
