/* Sends: the way of each message to the part that stores it.
 *
 * A standard queue's request goes whole to one part of the newest layout. A retry first visits the
 * layouts that were closed lately, which store nothing but know their tokens.
 *
 * A FIFO message visits its group's part in each layout, the oldest first, until one stores it or
 * knows it as a duplicate (M13). The messages of one group make these visits together, so they keep
 * their order.
 *
 * A transfer may be repeated much later and cut differently, so each of its messages visits all
 * layouts, and its part in each follows from the message alone. All parts of a layout reply before
 * the rest goes on: else a part into which two others merge would see the numbers fall. */
#include "broker/queue/core/queue.h"
#include "broker/queue/router/ids.h"
#include "broker/queue/router/internal.h"
#include "broker/stream/quota/quota.h"
#include "proto/schema/message_size.h"

enum { TRANSFER_RUN = 1024 }; /* numbers that go to the same part of a standard queue */

struct entry {
    Weir__QueueSendReply__Result result;
    bool is_done;
    uint32_t layout; /* all older layouts have been asked, */
    uint32_t asked;  /* and so many parts of this one */
};

struct send {
    struct front_job job;
    Weir__QueueSend *request;
    Weir__QueueSendReply reply;
    struct entry *entries;
    const struct error *failure; /* of any part */
    bool has_stored;
};

static void fail_entry(struct send *s, struct entry *entry, const struct error *error)
{
    char *text = job_take(&s->job, sizeof(error->text));
    if (text != NULL) {
        entry->result.error = memcpy(text, error->text, sizeof(error->text));
    }
    entry->result.status = error->status;
    entry->is_done = true;
}

static bool choose_transfer_part(struct send *s, const Weir__QueueRow *row, size_t index,
                                 struct part_address *out)
{
    struct entry *entry = &s->entries[index];
    const Weir__QueueSend__Entry *in = s->request->entries[index];
    uint64_t hash = row->kind == WEIR__QUEUE_ROW__KIND__FIFO
                        ? queue_group_hash(bytes_of_string(in->group))
                        : get_u64(s->request->source.data) + in->number / TRANSFER_RUN;
    for (size_t i = 0; i < row->n_layouts; i++) {
        const Weir__QueueLayout *layout = row->layouts[i];
        if (layout->number >= entry->layout + entry->asked) {
            entry->layout = layout->number;
            entry->asked = 0;
            *out = part_of_layout(layout, hash % layout->n_parts);
            return true;
        }
    }
    return false;
}

static size_t first_standard_layout(const struct send *s, const Weir__QueueRow *row)
{
    uint64_t since_ms = s->job.call->retried_since_ms;
    size_t first = row->n_layouts - 1;
    while (since_ms != 0 && first > 0 && row->layouts[first - 1]->closed_ms >= since_ms) {
        first--;
    }
    return first;
}

/* The next part that entry `index` has to visit. False: it is in a layout that we do not know yet. */
static bool choose_part(struct send *s, const Weir__QueueRow *row, size_t index,
                        struct part_address *out)
{
    struct entry *entry = &s->entries[index];
    bool is_fifo = row->kind == WEIR__QUEUE_ROW__KIND__FIFO;
    /* Only the beginning of a token is the same in all retries (proto/wire/call_token.h). */
    uint64_t hash = is_fifo ? queue_group_hash(bytes_of_string(s->request->entries[index]->group))
                            : get_u64(s->request->token.data);
    for (size_t i = is_fifo ? 0 : first_standard_layout(s, row); i < row->n_layouts; i++) {
        const Weir__QueueLayout *layout = row->layouts[i];
        if (layout->number > entry->layout) {
            entry->layout = layout->number;
            entry->asked = 0;
        }
        /* Where deduplication spans all groups, any closed part may know the id. */
        size_t visits = is_fifo && i + 1 < row->n_layouts && !row->settings->deduplicate_by_group
                            ? layout->n_parts
                            : 1;
        for (; layout->number == entry->layout && entry->asked < visits; entry->asked++) {
            *out =
                part_of_layout(layout, (hash % layout->n_parts + entry->asked) % layout->n_parts);
            const struct active_part *closed = active_closed_part(s->job.front, row, *out);
            if (closed == NULL || !closed->is_retired) {
                return true;
            }
        }
    }
    return false;
}

static struct part_call *add_call(struct send *s, const Weir__QueueRow *row,
                                  struct part_address part)
{
    size_t most = s->request->n_entries;
    Weir__QueueSend__Entry **entries = job_take(&s->job, most * sizeof(Weir__QueueSend__Entry *));
    uint32_t *places = job_take(&s->job, most * sizeof(*places));
    struct part_call *call = entries == NULL || places == NULL
                                 ? NULL
                                 : job_add_call(&s->job, row, part, RPC_LEDGER_SEND);
    if (call != NULL) {
        weir__queue_send__init(&call->request.send);
        call->request.send.target = &call->target;
        if (s->job.call->is_transfer) {
            call->request.send.source = s->request->source;
        } else {
            call->request.send.token = s->request->token;
        }
        call->request.send.entries = entries;
        call->entries = places;
    }
    return call;
}

static void take_result(struct send *s, const Weir__QueueRow *row, const struct part_call *call,
                        size_t index)
{
    const Weir__QueueSendReply *reply = call->reply;
    struct entry *entry = &s->entries[call->entries[index]];
    enum status status =
        reply == NULL ? call->error.status : status_from_wire(reply->results[index]->status);
    /* A former key that was disabled must not stop the sends under the new one. */
    bool lacks_former_key = status_is_of_key(status) && s->job.call->retried_since_ms != 0 &&
                            row->kind == WEIR__QUEUE_ROW__KIND__STANDARD &&
                            call->part.layout < row->layouts[row->n_layouts - 1]->number;
    if (status == STATUS_SEALED || status == STATUS_EXPIRED || lacks_former_key) {
        entry->asked++;
        return;
    }
    if (reply == NULL) {
        s->failure = &call->error;
        fail_entry(s, entry, &call->error);
        return;
    }
    entry->result = *reply->results[index];
    entry->is_done = true;
    char *id = status == STATUS_OK ? job_take(&s->job, MESSAGE_ID_BYTES) : NULL;
    if (id != NULL) {
        s->has_stored = true;
        message_id_write(call->part.id, entry->result.id, id);
        entry->result.message_id = id;
        if (row->kind == WEIR__QUEUE_ROW__KIND__FIFO) {
            entry->result.sequence_number =
                message_sequence_number(call->part.layout, entry->result.id);
        }
    }
}

static void take_replies(struct send *s, const Weir__QueueRow *row)
{
    for (const struct part_call *call; (call = job_pop_call(&s->job)) != NULL;) {
        const Weir__QueueSendReply *reply = call->reply;
        struct active_part *closed = active_closed_part(s->job.front, row, call->part);
        if (closed != NULL && reply != NULL && reply->retired) {
            closed->is_retired = true;
        }
        for (size_t i = 0; i < call->request.send.n_entries; i++) {
            take_result(s, row, call, i);
        }
    }
}

static void advance(struct front_job *job, const Weir__QueueRow *row)
{
    struct send *s = CONTAINER_OF(job, struct send, job);
    bool is_behind = false;
    take_replies(s, row);
    if (job->call->is_transfer && s->failure != NULL) {
        job_fail(job, s->failure->status, "%s", s->failure->text);
        return;
    }
    for (uint32_t i = 0; i < s->request->n_entries; i++) {
        struct part_address part = {0};
        if (s->entries[i].is_done) {
            continue;
        }
        if (!(job->call->is_transfer ? choose_transfer_part : choose_part)(s, row, i, &part)) {
            is_behind = true;
            continue;
        }
        struct part_call *call = job_find_call(job, part.id);
        call = call != NULL ? call : add_call(s, row, part);
        if (call != NULL) {
            call->entries[call->request.send.n_entries] = i;
            call->request.send.entries[call->request.send.n_entries++] = s->request->entries[i];
        }
    }
    if (!list_empty(&job->round)) {
        job_run(job, advance);
    } else if (is_behind) {
        job_sleep(job, advance);
    } else if (s->failure != NULL && !s->has_stored) {
        job_fail(job, s->failure->status, "%s", s->failure->text);
    } else {
        s->reply.leader = front_best_broker(job->front, row);
        job_reply(job, &s->reply.base);
    }
}

/* False: the job has failed. */
static bool spend_quota(struct front_job *job, const Weir__QueueRow *row, size_t bytes)
{
    struct quota *quota = quotas_of_queue(job->front->options.quotas, row);
    struct error error;
    uint64_t now_ms = net_now_ms(job->front->loop);
    if (!(job->call->is_transfer ? quota_has_room_for_copy : quota_has_room)(quota, now_ms)) {
        enum status status = quota_reject(quota, &error);
        job_fail(job, status, "%s", error.text);
        return false;
    }
    quota_spend(quota, bytes);
    return true;
}

void send_start(struct front *front, struct front_call *call, const Weir__QueueRow *row)
{
    struct send *s = job_new(front, call, sizeof(*s));
    if (s == NULL) {
        return;
    }
    s->request = CONTAINER_OF(call->request, Weir__QueueSend, base);
    size_t count = s->request->n_entries, bytes = 0, counted = 0;
    if (row->kind == WEIR__QUEUE_ROW__KIND__STREAM) {
        job_fail(&s->job, STATUS_INVALID,
                 "a queue over a stream takes no messages: put records into its stream");
        return;
    }
    if (row->key_status != 0) {
        enum status status = status_from_wire(row->key_status);
        job_fail(&s->job, status, "the queue's key %.128s cannot be used: %s", row->settings->key,
                 status_text(status));
        return;
    }
    if (count == 0 || count > FRONT_ENTRIES_MAX) {
        job_fail(&s->job, STATUS_INVALID, "a send has 1 to %d messages", FRONT_ENTRIES_MAX);
        return;
    }
    weir__queue_send_reply__init(&s->reply);
    s->reply.n_results = count;
    s->reply.results = job_take(&s->job, count * sizeof(Weir__QueueSendReply__Result *));
    s->entries = job_take(&s->job, count * sizeof(*s->entries));
    if (s->reply.results == NULL || s->entries == NULL) {
        job_fail(&s->job, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    for (size_t i = 0; i < count; i++) {
        Weir__QueueSend__Entry *in = s->request->entries[i];
        struct error error;
        s->reply.results[i] = &s->entries[i].result;
        weir__queue_send_reply__result__init(s->reply.results[i]);
        if (prepare_entry(&s->job, row, in, &error) == STATUS_OK) {
            bytes += in->body.len + in->metadata.len;
            counted += message_size_packed(in->body.len, in->metadata);
        } else {
            fail_entry(s, &s->entries[i], &error);
        }
    }
    if (bytes > FRONT_SEND_BYTES_MAX) {
        job_fail(&s->job, STATUS_INVALID, "the messages of a send have up to %d bytes together",
                 FRONT_SEND_BYTES_MAX);
    } else if (spend_quota(&s->job, row, counted) &&
               job_ensure_token(&s->job, &s->request->token)) {
        advance(&s->job, row);
    }
}
