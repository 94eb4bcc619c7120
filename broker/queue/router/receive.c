/* Receives. A short poll asks one part after another until it has messages. A long poll joins its
 * queue's waiters, and asks a part only when poll.c wakes it.
 *
 * Older layouts come first. But a closed part that has only retries and groups that were held back
 * may yield: the receive then makes a detour through newer parts, and comes back if they have
 * nothing. The way depends only on the attempt, so that a retry finds its messages. */
#include "base/check.h"
#include "base/minmax.h"
#include "base/sha256.h"
#include "broker/queue/router/ids.h"
#include "broker/queue/router/internal.h"

enum { ATTEMPT_ID_BYTES_MAX = 128, DETOUR_PARTS_MAX = 4 /* of each layout */ };

struct receive {
    struct front_job job;
    Weir__QueueReceive request; /* for parts */
    uint8_t attempt[SHA256_BYTES];
    bool is_repeatable;  /* the client has named the attempt */
    bool has_visibility; /* or else the queue's applies, which may change during a long poll */
    uint64_t wait_until_ms;
    struct permission permission;
    struct error failure; /* of any part */
    Weir__QueueReceiveReply empty;

    struct part_address *parts; /* still to be asked in turn */
    size_t part_count;
    uint64_t yielded; /* the part at which the detour began and will end; 0: none */
    bool is_back;

    struct active_queue *queue; /* of a long poll */
    struct active_part *woken_by;
};

static void on_reply(struct front_job *job, const Weir__QueueRow *row);

static void tell_pacer(struct receive *r, const Weir__QueueReceiveReply *reply)
{
    if (r->woken_by != NULL) {
        pacer_on_receive(&r->woken_by->pacer, net_now_ms(r->job.front->loop),
                         reply != NULL && reply->n_messages > 0, reply != NULL && reply->more);
        r->woken_by = NULL;
        poll_schedule(r->queue);
    }
}

static void on_poll_end(struct front_job *job)
{
    struct receive *r = CONTAINER_OF(job, struct receive, job);
    tell_pacer(r, NULL);
    r->queue->polls--;
    r->queue->used_ms = net_now_ms(job->front->loop);
    job->front->polls--;
}

/* The layout whose turn it is: the newest for half of all attempts, any for the others. */
static uint32_t favoured_layout(const struct receive *r, const Weir__QueueRow *row)
{
    uint64_t turn = get_u64(r->request.attempt.data + 8) % (2 * row->n_layouts);
    return row->layouts[min_u64(turn, row->n_layouts - 1)]->number;
}

static void call_part(struct receive *r, const Weir__QueueRow *row, struct part_address part)
{
    if (permission_renew(&r->permission, row, false, &r->failure) != STATUS_OK) {
        tell_pacer(r, &(Weir__QueueReceiveReply){.more = true}); /* for the next waiter */
        receive_end_wait(&r->job);
        return;
    }
    struct part_call *call = job_add_call(&r->job, row, part, RPC_LEDGER_RECEIVE);
    if (call != NULL) {
        call->request.receive = r->request;
        call->request.receive.target = &call->target;
        if (!r->has_visibility) {
            call->request.receive.visibility_ms = row->settings->visibility_s * 1000;
        }
        call->request.receive.may_yield =
            !r->is_back && row->topic == 0 && part.layout < favoured_layout(r, row);
        call->request.receive.has_fallback = !r->is_back && r->yielded != 0;
        r->job.front->receives++;
    }
    job_run(&r->job, on_reply);
}

void receive_end_wait(struct front_job *job)
{
    struct receive *r = CONTAINER_OF(job, struct receive, job);
    if (job->is_cancelled) {
        job_fail(job, STATUS_CANCELLED, "the client has gone");
    } else if (r->failure.status != STATUS_OK) {
        job_fail(job, r->failure.status, "%s", r->failure.text);
    } else {
        weir__queue_receive_reply__init(&r->empty);
        job_reply(job, &r->empty.base);
    }
}

static void on_wait_timer(struct net_timer *timer)
{
    receive_end_wait(CONTAINER_OF(timer, struct front_job, timer));
}

void receive_wake(struct front_job *job, const Weir__QueueRow *row, struct active_part *part)
{
    struct receive *r = CONTAINER_OF(job, struct receive, job);
    CHECK(r->woken_by == NULL);
    list_remove(&job->node);
    net_timer_stop(job->front->loop, &job->timer);
    job->deadline_ms = net_now_ms(job->front->loop) + FRONT_CALL_MS;
    r->woken_by = part;
    call_part(r, row, part->address);
}

/* Without messages so far: asks the next part, waits, or ends. */
static void advance(struct receive *r, const Weir__QueueRow *row, bool had_turn)
{
    struct front *front = r->job.front;
    while (r->part_count > 0 && !r->job.is_cancelled) {
        struct part_address part = *r->parts++;
        const struct active_part *closed = active_closed_part(front, row, part);
        r->part_count--;
        r->is_back |= part.id == r->yielded;
        if (closed == NULL || !closed->is_drained) {
            call_part(r, row, part);
            return;
        }
    }
    if (r->queue == NULL || r->job.is_cancelled || r->failure.status != STATUS_OK ||
        front->draining || net_now_ms(front->loop) >= r->wait_until_ms ||
        net_timer_start(front->loop, &r->job.timer, r->wait_until_ms, on_wait_timer) != STATUS_OK) {
        receive_end_wait(&r->job);
        return;
    }
    /* One whose turn gave it nothing stays first. */
    list_push(had_turn ? r->queue->waiters.next : &r->queue->waiters, &r->job.node);
    poll_schedule(r->queue);
}

static void plan_detour(struct receive *r, const Weir__QueueRow *row, struct part_address from)
{
    uint64_t turn = get_u64(r->request.attempt.data);
    size_t count = 0;
    struct part_address *way =
        job_take(&r->job, (row->n_layouts * DETOUR_PARTS_MAX + 1 + r->part_count) * sizeof(*way));
    if (way == NULL) {
        return;
    }
    for (size_t i = 0; i < row->n_layouts; i++) {
        const Weir__QueueLayout *layout = row->layouts[i];
        for (size_t k = 0; k < layout->n_parts && k < DETOUR_PARTS_MAX; k++) {
            way[count] = part_of_layout(layout, (turn + k) % layout->n_parts);
            count +=
                layout->number > from.layout && front_leader(r->job.front, way[count].ledger) != 0;
        }
    }
    way[count++] = from;
    for (size_t i = 0; i < r->part_count; i++) {
        way[count++] = r->parts[i];
    }
    r->parts = way;
    r->part_count = count;
    r->yielded = from.id;
}

static void on_undone(struct front_job *job, const Weir__QueueRow *row)
{
    (void)row;
    receive_end_wait(job); /* after a failure the messages return with their visibility timeout */
}

static void undo(struct receive *r, const Weir__QueueRow *row, struct part_address part,
                 const Weir__QueueReceiveReply *reply)
{
    size_t count = reply->n_messages;
    Weir__QueueSettle__Entry *entries = job_take(&r->job, count * sizeof(*entries));
    Weir__QueueSettle__Entry **list = job_take(&r->job, count * sizeof(Weir__QueueSettle__Entry *));
    struct part_call *call = job_add_call(&r->job, row, part, RPC_LEDGER_SETTLE);
    if (entries != NULL && list != NULL && call != NULL) {
        for (size_t i = 0; i < count; i++) {
            list[i] = &entries[i];
            weir__queue_settle__entry__init(list[i]);
            entries[i].id = reply->messages[i]->id;
            entries[i].shard = reply->messages[i]->shard;
            entries[i].receipt = reply->messages[i]->receipt;
        }
        weir__queue_settle__init(&call->request.settle);
        call->request.settle.target = &call->target;
        call->request.settle.action = WEIR__QUEUE_SETTLE__ACTION__UNDO_RECEIVE;
        call->request.settle.dead = r->request.dead;
        call->request.settle.entries = list;
        call->request.settle.n_entries = count;
    }
    r->job.deadline_ms = net_now_ms(r->job.front->loop) + FRONT_CALL_MS;
    job_run(&r->job, on_undone);
}

static void deliver(struct receive *r, const Weir__QueueRow *row, struct part_address part,
                    Weir__QueueReceiveReply *reply)
{
    char *handles = job_take(&r->job, reply->n_messages * RECEIPT_HANDLE_BYTES);
    for (size_t i = 0; handles != NULL && i < reply->n_messages; i++) {
        Weir__QueueMessage *message = reply->messages[i];
        const struct receipt_handle handle = {.queue = row->id,
                                              .part = part.id,
                                              .layout = part.layout,
                                              .id = message->id,
                                              .shard = message->shard,
                                              .receipt = message->receipt,
                                              .dead = r->request.dead};
        message->handle = handles + i * RECEIPT_HANDLE_BYTES;
        receipt_handle_write(&handle, message->handle);
        job_name_message(&r->job, row, part, message);
    }
    reply->leader = front_best_broker(r->job.front, row);
    job_reply(&r->job, &reply->base);
}

/* Whether a part's error is the client's, unless another part has messages. */
static bool is_reported(const struct receive *r, const Weir__QueueRow *row, enum status status)
{
    if (status == STATUS_LIMIT) {
        return r->queue == NULL && row->kind == WEIR__QUEUE_ROW__KIND__STANDARD;
    }
    return status != STATUS_OK && status != STATUS_EXPIRED;
}

static void on_reply(struct front_job *job, const Weir__QueueRow *row)
{
    struct receive *r = CONTAINER_OF(job, struct receive, job);
    const struct part_call *call = job_pop_call(job);
    Weir__QueueReceiveReply *reply = call->reply;
    bool had_turn = r->woken_by != NULL;
    if (reply != NULL && reply->needed_key[0] != '\0') {
        if (permission_add_key(&r->permission, row, reply->needed_key, &r->failure) == STATUS_OK) {
            call_part(r, row, call->part);
            return;
        }
        if (had_turn) { /* other parts may have messages under other keys */
            r->part_count = job_list_parts(job, row, get_u64(r->request.attempt.data), &r->parts);
        }
    }
    tell_pacer(r, reply);
    if (reply != NULL && reply->n_messages > 0) {
        enum status status = job->is_cancelled
                                 ? STATUS_CANCELLED
                                 : permission_renew(&r->permission, row, true, &r->failure);
        /* A retry of a named attempt may have got the same messages by now. */
        if (status == STATUS_UNAVAILABLE && r->is_repeatable) {
            receive_end_wait(job);
        } else if (job->is_cancelled ? !r->is_repeatable : status != STATUS_OK) {
            undo(r, row, call->part, reply);
        } else {
            deliver(r, row, call->part, reply);
        }
        return;
    }
    struct active_part *closed = active_closed_part(job->front, row, call->part);
    if (closed != NULL && (reply != NULL ? reply->drained : call->error.status == STATUS_EXPIRED)) {
        closed->is_drained = true;
    }
    if (is_reported(r, row, call->error.status)) {
        r->failure = call->error;
    }
    if (reply != NULL && reply->yielded && r->yielded == 0) {
        plan_detour(r, row, call->part);
    }
    advance(r, row, had_turn);
}

NODISCARD static enum status check(const Weir__QueueReceive *in, const Weir__QueueRow *row,
                                   struct error *error)
{
    if (in->max_messages == 0 || in->max_messages > FRONT_ENTRIES_MAX ||
        in->max_bytes > FRONT_RECEIVE_BYTES_MAX) {
        return error_set(error, STATUS_INVALID,
                         "a receive asks for 1 to %d messages, and up to %d bytes",
                         FRONT_ENTRIES_MAX, FRONT_RECEIVE_BYTES_MAX);
    }
    if (in->has_visibility && in->visibility_ms > FRONT_VISIBILITY_MS_MAX) {
        return error_set(error, STATUS_INVALID, "a visibility timeout is at most 12 hours");
    }
    if (in->has_wait && in->wait_ms > FRONT_WAIT_MS_MAX) {
        return error_set(error, STATUS_INVALID, "a receive waits for at most 20 seconds");
    }
    if (in->attempt.len > ATTEMPT_ID_BYTES_MAX) {
        return error_set(error, STATUS_INVALID, "an attempt id has up to %d bytes",
                         ATTEMPT_ID_BYTES_MAX);
    }
    if (in->dead && row->kind != WEIR__QUEUE_ROW__KIND__STREAM) {
        return error_set(error, STATUS_INVALID,
                         "only queues over streams have built-in dead letters");
    }
    return STATUS_OK;
}

NODISCARD static enum status begin_poll(struct receive *r, const Weir__QueueRow *row,
                                        struct error *error)
{
    struct front *front = r->job.front;
    uint32_t most = front->options.polls_max > 0 ? front->options.polls_max : FRONT_WAITERS_MAX;
    if (front->polls >= most) {
        return error_set(error, STATUS_THROTTLED, "this broker holds its limit of %u long polls",
                         most);
    }
    r->queue = active_get(front, row, r->request.dead);
    if (r->queue == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    r->queue->polls++;
    front->polls++;
    r->job.on_end = on_poll_end;
    return STATUS_OK;
}

void receive_start(struct front *front, struct front_call *call, const Weir__QueueRow *row)
{
    const Weir__QueueReceive *in = CONTAINER_OF(call->request, Weir__QueueReceive, base);
    struct receive *r = job_new(front, call, sizeof(*r));
    if (r == NULL) {
        return;
    }
    uint32_t wait_ms = in->has_wait ? in->wait_ms : row->settings->wait_s * 1000;
    weir__queue_receive__init(&r->request);
    r->request.max_messages = in->max_messages;
    r->request.max_bytes = in->max_bytes != 0 ? in->max_bytes : FRONT_RECEIVE_BYTES_MAX;
    r->request.visibility_ms = in->visibility_ms;
    r->has_visibility = in->has_visibility;
    r->request.dead = in->dead;
    r->request.is_tentative = in->is_tentative;
    r->request.keys = permission_init(&r->permission, &r->job);
    r->wait_until_ms = net_now_ms(front->loop) + wait_ms;
    if (check(in, row, &r->failure) != STATUS_OK ||
        (wait_ms > 0 && !front->draining && begin_poll(r, row, &r->failure) != STATUS_OK)) {
        receive_end_wait(&r->job);
        return;
    }
    r->is_repeatable = in->attempt.len > 0;
    if (r->is_repeatable) {
        sha256_of(bytes_of(in->attempt.data, in->attempt.len), r->attempt);
        r->request.attempt = (ProtobufCBinaryData){.len = TOKEN_BYTES, .data = r->attempt};
    }
    if (!job_ensure_token(&r->job, &r->request.attempt)) {
        return;
    }
    /* The messages of a repeated attempt are in flight, so no wake-up would announce them. And a
     * very short wait could end before its turn. */
    if (r->queue == NULL || r->is_repeatable || wait_ms < PACER_FALLBACK_MS) {
        r->part_count = job_list_parts(&r->job, row, get_u64(r->request.attempt.data), &r->parts);
    }
    advance(r, row, false);
}
