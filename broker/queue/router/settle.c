/* Deletes, changes of visibility and restores: each receipt handle goes to the part that it names. */
#include "broker/queue/router/ids.h"
#include "broker/queue/router/internal.h"

struct entry {
    struct receipt_handle handle;
    Weir__QueueSettle__Entry out;
};

struct settle {
    struct front_job job;
    const Weir__QueueSettle *request;
    Weir__QueueSettleReply reply;
    struct entry *entries;
    uint32_t newest_layout; /* that a handle names */
};

static bool find_part(const Weir__QueueRow *row, uint64_t id, struct part_address *out)
{
    for (size_t i = 0; i < row->n_layouts; i++) {
        for (size_t k = 0; k < row->layouts[i]->n_parts; k++) {
            if (row->layouts[i]->parts[k]->id == id) {
                *out = part_of_layout(row->layouts[i], k);
                return true;
            }
        }
    }
    return false;
}

/* A part is dropped only when it is empty, so the message is gone. */
static enum status status_of_dropped(const struct settle *s)
{
    return s->request->action == WEIR__QUEUE_SETTLE__ACTION__DELETE ? STATUS_OK : STATUS_NOT_FOUND;
}

static void on_replies(struct front_job *job, const Weir__QueueRow *row)
{
    (void)row;
    struct settle *s = CONTAINER_OF(job, struct settle, job);
    const struct error *failure = NULL;
    bool has_reply = false;
    for (const struct part_call *call; (call = job_pop_call(job)) != NULL;) {
        const Weir__QueueSettleReply *reply = call->reply;
        bool is_dropped = call->error.status == STATUS_EXPIRED;
        enum status status = is_dropped ? status_of_dropped(s) : call->error.status;
        for (size_t i = 0; i < call->request.settle.n_entries; i++) {
            s->reply.statuses[call->entries[i]] = reply != NULL ? reply->statuses[i] : status;
        }
        if (reply != NULL || is_dropped) {
            has_reply = true;
        } else {
            failure = &call->error;
        }
    }
    if (failure != NULL && !has_reply) {
        job_fail(job, failure->status, "%s", failure->text);
    } else {
        job_reply(job, &s->reply.base);
    }
}

static struct part_call *add_call(struct settle *s, const Weir__QueueRow *row,
                                  struct part_address part)
{
    size_t most = s->request->n_entries;
    Weir__QueueSettle__Entry **entries =
        job_take(&s->job, most * sizeof(Weir__QueueSettle__Entry *));
    uint32_t *places = job_take(&s->job, most * sizeof(*places));
    struct part_call *call = entries == NULL || places == NULL
                                 ? NULL
                                 : job_add_call(&s->job, row, part, RPC_LEDGER_SETTLE);
    if (call != NULL) {
        weir__queue_settle__init(&call->request.settle);
        call->request.settle.target = &call->target;
        bool undoes = s->request->untried &&
                      s->request->action == WEIR__QUEUE_SETTLE__ACTION__CHANGE_VISIBILITY;
        call->request.settle.action =
            undoes ? WEIR__QUEUE_SETTLE__ACTION__UNDO_RECEIVE : s->request->action;
        call->request.settle.held_ms = s->request->held_ms;
        call->request.settle.confirms = s->request->confirms;
        call->request.settle.dead = s->request->dead;
        call->request.settle.entries = entries;
        call->entries = places;
    }
    return call;
}

static void call_parts(struct front_job *job, const Weir__QueueRow *row)
{
    struct settle *s = CONTAINER_OF(job, struct settle, job);
    if (s->newest_layout > row->layouts[row->n_layouts - 1]->number) {
        job_sleep(job, call_parts); /* or its part would be taken for a dropped one */
        return;
    }
    for (uint32_t i = 0; i < s->request->n_entries; i++) {
        struct part_address part;
        if (s->reply.statuses[i] != STATUS_OK) {
            continue;
        }
        if (!find_part(row, s->entries[i].handle.part, &part)) {
            s->reply.statuses[i] = status_of_dropped(s);
            continue;
        }
        if (s->request->elapsed_ms != 0) {
            uint32_t whole_ms = row->settings->visibility_s * 1000,
                     past_ms = s->request->elapsed_ms;
            s->entries[i].out.visibility_ms = whole_ms > past_ms ? whole_ms - past_ms : 0;
        }
        struct part_call *call = job_find_call(job, part.id);
        call = call != NULL ? call : add_call(s, row, part);
        if (call != NULL) {
            call->entries[call->request.settle.n_entries] = i;
            call->request.settle.entries[call->request.settle.n_entries++] = &s->entries[i].out;
        }
    }
    job_run(job, on_replies);
}

NODISCARD static enum status read_entry(struct settle *s, const Weir__QueueSettle__Entry *in,
                                        struct entry *entry)
{
    const struct receipt_handle *handle = &entry->handle;
    if (!receipt_handle_read(in->handle, &entry->handle) || handle->queue != s->job.call->queue ||
        handle->dead != s->request->dead) {
        return STATUS_INVALID;
    }
    if (in->visibility_ms > FRONT_VISIBILITY_MS_MAX) {
        return STATUS_LIMIT;
    }
    weir__queue_settle__entry__init(&entry->out);
    entry->out.id = handle->id;
    entry->out.shard = handle->shard;
    entry->out.receipt = handle->receipt;
    entry->out.visibility_ms = in->visibility_ms;
    if (handle->layout > s->newest_layout) {
        s->newest_layout = handle->layout;
    }
    return STATUS_OK;
}

void settle_start(struct front *front, struct front_call *call, const Weir__QueueRow *row)
{
    struct settle *s = job_new(front, call, sizeof(*s));
    if (s == NULL) {
        return;
    }
    s->request = CONTAINER_OF(call->request, Weir__QueueSettle, base);
    size_t count = s->request->n_entries;
    Weir__QueueSettle__Action action = s->request->action;
    if (count == 0 || count > FRONT_ENTRIES_MAX) {
        job_fail(&s->job, STATUS_INVALID, "a request has 1 to %d receipt handles",
                 FRONT_ENTRIES_MAX);
        return;
    }
    if (action != WEIR__QUEUE_SETTLE__ACTION__DELETE &&
        action != WEIR__QUEUE_SETTLE__ACTION__CHANGE_VISIBILITY &&
        (action != WEIR__QUEUE_SETTLE__ACTION__RESTORE || !s->request->dead)) {
        job_fail(&s->job, STATUS_INVALID, "action %d does not apply to these messages",
                 (int)action);
        return;
    }
    weir__queue_settle_reply__init(&s->reply);
    s->reply.n_statuses = count;
    s->reply.statuses = job_take(&s->job, count * sizeof(*s->reply.statuses));
    s->entries = job_take(&s->job, count * sizeof(*s->entries));
    if (s->reply.statuses == NULL || s->entries == NULL) {
        job_fail(&s->job, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    for (size_t i = 0; i < count; i++) {
        s->reply.statuses[i] = read_entry(s, s->request->entries[i], &s->entries[i]);
    }
    call_parts(&s->job, row);
}
