/* Purges: the order goes to all parts, and holds when each has committed it. An archived queue instead
 * gets new parts from the controllers, so that the purge can be undone (M16). */
#include "broker/queue/router/internal.h"
#include "proto/schema/command_version.h"
#include "proto/schema/common.pb-c.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/site_rules.h"
#include "proto/wire/call_token.h"

enum {
    ATTEMPT_MS = 2500,
    PURGED_LAYOUTS_MAX = 20000, /* the other numbers of layouts are left for keys and splits */
};

struct order {
    struct front_job job;
    Weir__Empty reply;
    struct part_address *parts; /* that the queue had before */
    size_t part_count;
    Weir__QueueControl control;
    uint8_t request[TOKEN_BYTES];
    struct session_request attempt;
    uint64_t version; /* of the row with the new parts; 0: the controllers have not told it */
};

static void on_replies(struct front_job *job, const Weir__QueueRow *row)
{
    (void)row;
    struct order *o = CONTAINER_OF(job, struct order, job);
    for (const struct part_call *call; (call = job_pop_call(job)) != NULL;) {
        if (call->reply == NULL && call->error.status != STATUS_EXPIRED) {
            job_fail(job, call->error.status, "%s", call->error.text);
            return;
        }
    }
    weir__empty__init(&o->reply);
    job_reply(job, &o->reply.base);
}

/* ---- through the controllers ---- */

static bool can_be_undone(const struct front *front, const Weir__QueueRow *row)
{
    const struct route *route = front->options.router->options.route;
    const Weir__QueueLayout *newest = row->layouts[row->n_layouts - 1];
    if (front->options.controller_session == NULL || row->kind == WEIR__QUEUE_ROW__KIND__STREAM ||
        newest->number >= PURGED_LAYOUTS_MAX) {
        return false;
    }
    const struct route_stream *ledger =
        route_stream(route, (uint32_t)(newest->parts[0]->ledger >> 32));
    const Weir__ClusterSettings *settings = route_settings(route);
    return settings->command_version >= COMMAND_VERSION_9 && settings->archive != NULL &&
           (ledger == NULL || ledger->attributes->archive_local_s != 0);
}

/* A leader answers the look once it has the new row. Until then it could store a send in an old part. */
static void await_leaders(struct front_job *job, const Weir__QueueRow *row)
{
    const struct order *o = CONTAINER_OF(job, struct order, job);
    if (row->version < o->version) {
        job_sleep(job, await_leaders);
        return;
    }
    for (size_t i = 0; i < o->part_count; i++) {
        struct part_call *out = job_add_call(job, row, o->parts[i], RPC_LEDGER_LOOK);
        if (out != NULL) {
            weir__queue_look__init(&out->request.look);
            out->request.look.target = &out->target;
        }
    }
    job_run(job, on_replies);
}

static void ask_controller(struct front_job *job, const Weir__QueueRow *row);

static void after_attempt(struct order *o, enum status status, const char *text)
{
    struct front_job *job = &o->job;
    const char *fence = site_refusal(route_settings(job->front->options.router->options.route));
    bool may_repeat = status == STATUS_NOT_ACTIVE || status == STATUS_UNAVAILABLE ||
                      status == STATUS_BUSY || status == STATUS_TIMEOUT ||
                      status == STATUS_CLOSING || status == STATUS_UNCERTAIN ||
                      status == STATUS_NO_QUORUM;
    if (!may_repeat) {
        job_fail(job, status, "%s", text);
    } else if (fence != NULL || net_now_ms(job->front->loop) + ATTEMPT_MS > job->deadline_ms) {
        job_fail(job, STATUS_UNAVAILABLE, "%s",
                 fence != NULL ? fence : "the purge of an archived queue needs the controllers");
    } else {
        job_sleep(job, ask_controller);
    }
}

static void on_controller_reply(struct session_request *attempt, const struct session_reply *reply)
{
    struct order *o = CONTAINER_OF(attempt, struct order, attempt);
    if (reply->status != STATUS_OK) {
        after_attempt(o, reply->status, reply->error.text);
        return;
    }
    const Weir__QueueControlReply *done = weir__queue_control_reply__unpack(
        IN_ARENA(o->job.call->arena), reply->body.size, reply->body.data);
    if (done == NULL || done->row == NULL) {
        job_fail(&o->job, STATUS_INTERNAL, "the controller's reply cannot be read");
        return;
    }
    o->version = done->row->version;
    job_run(&o->job, await_leaders);
}

static void ask_controller(struct front_job *job, const Weir__QueueRow *row)
{
    (void)row;
    struct order *o = CONTAINER_OF(job, struct order, job);
    const struct front_options *options = &job->front->options;
    struct session *session = options->controller_session(options->context);
    enum status status = session == NULL
                             ? STATUS_UNAVAILABLE
                             : session_call(session, RPC_QUEUE_CONTROL,
                                            (struct session_payload){.body = &o->control.base},
                                            ATTEMPT_MS, &o->attempt, on_controller_reply);
    if (status != STATUS_OK) {
        after_attempt(o, status, status_text(status));
    }
}

static void replace_parts(struct order *o, const Weir__QueueRow *row, const uint8_t *token)
{
    put_u64(o->request + 8, row->id);
    memcpy(o->request, token, CALL_TOKEN_CALL_BYTES); /* these are the same in all retries */
    weir__queue_control__init(&o->control);
    o->control.action = WEIR__QUEUE_CONTROL__ACTION__PURGE;
    o->control.queue = row->id;
    o->control.request = (ProtobufCBinaryData){.len = sizeof(o->request), .data = o->request};
    if (o->job.call->native_sender != NULL) {
        o->control.by = o->job.call->native_sender;
    }
    ask_controller(&o->job, row);
}

/* ---- the call ---- */

void order_start(struct front *front, struct front_call *call, const Weir__QueueRow *row)
{
    Weir__QueueOrder *in = CONTAINER_OF(call->request, Weir__QueueOrder, base);
    struct order *o = job_new(front, call, sizeof(*o));
    if (o == NULL || !job_ensure_token(&o->job, &in->token)) {
        return;
    }
    if (in->action != WEIR__QUEUE_ORDER__ACTION__PURGE) {
        job_fail(&o->job, STATUS_INVALID, "this broker does not know order %d", (int)in->action);
        return;
    }
    o->part_count = job_list_parts(&o->job, row, 0, &o->parts);
    if (can_be_undone(front, row)) {
        replace_parts(o, row, in->token.data);
        return;
    }
    for (size_t i = 0; i < o->part_count; i++) {
        struct part_call *out = job_add_call(&o->job, row, o->parts[i], RPC_LEDGER_ORDER);
        if (out != NULL) {
            weir__queue_order__init(&out->request.order);
            out->request.order.target = &out->target;
            out->request.order.action = in->action;
            out->request.order.token = in->token;
        }
    }
    job_run(&o->job, on_replies);
}
