/* Looking into a queue. Counts and the search for one message ask all parts at once. Peeks and the
 * history page through one part after another: their cursor is a part's id and that part's cursor. */
#include "base/minmax.h"
#include "broker/queue/router/ids.h"
#include "broker/queue/router/internal.h"

enum { GROUPS_SHOWN = 5, CURSOR_PART_BYTES = 8 };

struct look {
    struct front_job job;
    Weir__QueueLook *request;
    struct permission permission;
    struct part_address *parts;
    size_t part_count;
    size_t current; /* the part of this page */
    Weir__QueueLookReply reply;
    Weir__QueueCounts total;
    Weir__QueueCounts__Group *longest[GROUPS_SHOWN + 1];
};

static void add_call(struct look *l, const Weir__QueueRow *row, struct part_address part)
{
    struct part_call *call = job_add_call(&l->job, row, part, RPC_LEDGER_LOOK);
    if (call != NULL) {
        call->request.look = *l->request;
        call->request.look.target = &call->target;
    }
}

static void add_group(struct look *l, Weir__QueueCounts__Group *group)
{
    size_t at = l->total.n_groups;
    for (; at > 0 && l->longest[at - 1]->messages < group->messages; at--) {
        l->longest[at] = l->longest[at - 1];
    }
    l->longest[at] = group;
    l->total.n_groups = min_u64(l->total.n_groups + 1, GROUPS_SHOWN);
}

static void add_counts(struct look *l, struct part_address part, Weir__QueueCounts *counts)
{
    Weir__QueueCounts *total = &l->total;
    total->visible += counts->visible;
    total->is_estimate |= counts->is_estimate;
    total->is_upper_bound =
        (total->is_upper_bound || counts->is_upper_bound) && !total->is_estimate;
    total->in_flight += counts->in_flight;
    total->delayed += counts->delayed;
    total->dead += counts->dead;
    total->held += counts->held;
    total->bytes += counts->bytes;
    if (counts->oldest_ms != 0 && (total->oldest_ms == 0 || counts->oldest_ms < total->oldest_ms)) {
        total->oldest_ms = counts->oldest_ms;
    }
    for (size_t i = 0; i < counts->n_groups; i++) {
        add_group(l, counts->groups[i]);
    }
    counts->part = part.id;
    counts->leader = front_leader(l->job.front, part.ledger);
    l->reply.parts[l->reply.n_parts++] = counts;
}

static void set_cursor(struct look *l, ProtobufCBinaryData inner)
{
    size_t next = inner.len > 0 ? l->current : l->current + 1;
    uint8_t *cursor =
        next < l->part_count ? job_take(&l->job, CURSOR_PART_BYTES + inner.len) : NULL;
    if (cursor != NULL) {
        put_u64(cursor, l->parts[next].id);
        if (inner.len > 0) {
            memcpy(cursor + CURSOR_PART_BYTES, inner.data, inner.len);
        }
        l->reply.cursor =
            (ProtobufCBinaryData){.len = CURSOR_PART_BYTES + inner.len, .data = cursor};
    }
}

static bool is_paged(const Weir__QueueLook *request)
{
    return request->what == WEIR__QUEUE_LOOK__WHAT__PEEK ||
           request->what == WEIR__QUEUE_LOOK__WHAT__HISTORY;
}

static void on_replies(struct front_job *job, const Weir__QueueRow *row)
{
    static const Weir__QueueLookReply of_dropped_part = WEIR__QUEUE_LOOK_REPLY__INIT;
    struct look *l = CONTAINER_OF(job, struct look, job);
    const struct part_call *needs_key = NULL;
    for (const struct part_call *call; (call = job_pop_call(job)) != NULL;) {
        const Weir__QueueLookReply *reply =
            call->error.status == STATUS_EXPIRED ? &of_dropped_part : call->reply;
        if (reply == NULL) {
            job_fail(job, call->error.status, "%s", call->error.text);
            return;
        }
        if (reply->needed_key[0] != '\0') {
            needs_key = call;
            continue;
        }
        if (reply->counts != NULL && l->reply.parts != NULL) {
            add_counts(l, call->part, reply->counts);
        }
        for (size_t i = 0; i < reply->n_messages; i++) {
            job_name_message(job, row, call->part, reply->messages[i]);
        }
        if (reply->n_messages > 0) {
            l->reply.messages = reply->messages;
            l->reply.n_messages = reply->n_messages;
        }
        if (is_paged(l->request)) {
            l->reply.kept_since_ms = reply->kept_since_ms;
            set_cursor(l, reply->cursor);
        }
    }
    struct error error = {0};
    if (needs_key != NULL &&
        permission_add_key(&l->permission, row,
                           ((Weir__QueueLookReply *)needs_key->reply)->needed_key,
                           &error) == STATUS_OK) {
        add_call(l, row, needs_key->part);
        job_run(job, on_replies);
    } else if (needs_key != NULL ||
               (l->reply.n_messages > 0 &&
                permission_renew(&l->permission, row, true, &error) != STATUS_OK)) {
        job_fail(job, error.status, "%s", error.text);
    } else {
        job_reply(job, &l->reply.base);
    }
}

static void start_counts(struct look *l, const Weir__QueueRow *row)
{
    weir__queue_counts__init(&l->total);
    l->total.groups = l->longest;
    l->reply.counts = &l->total;
    l->reply.parts = job_take(&l->job, l->part_count * sizeof(Weir__QueueCounts *));
    for (size_t i = 0; i < l->part_count; i++) {
        add_call(l, row, l->parts[i]);
    }
    job_run(&l->job, on_replies);
}

static void start_show(struct look *l, const Weir__QueueRow *row)
{
    bool is_stream = row->kind == WEIR__QUEUE_ROW__KIND__STREAM;
    uint64_t home = 0; /* its shard, or its part */
    if (!(is_stream ? record_id_read : message_id_read)(l->request->message_id, &home,
                                                        &l->request->id)) {
        job_fail(&l->job, STATUS_INVALID, "a message id has 32 hexadecimal digits");
        return;
    }
    l->request->shard = is_stream ? (uint32_t)home : 0;
    for (size_t i = 0; i < l->part_count; i++) {
        if (is_stream ? home >> 32 == row->stream : home == l->parts[i].id) {
            add_call(l, row, l->parts[i]);
        }
    }
    job_run(&l->job, on_replies);
}

static void start_page(struct look *l, const Weir__QueueRow *row)
{
    ProtobufCBinaryData *cursor = &l->request->cursor;
    if (l->request->max_messages == 0 || l->request->max_messages > FRONT_ENTRIES_MAX) {
        job_fail(&l->job, STATUS_INVALID, "a page has 1 to %d messages", FRONT_ENTRIES_MAX);
        return;
    }
    uint64_t part = cursor->len >= CURSOR_PART_BYTES ? get_u64(cursor->data) : 0;
    while (cursor->len > 0 && l->current < l->part_count && l->parts[l->current].id != part) {
        l->current++;
    }
    if (l->current == l->part_count) {
        job_fail(&l->job, STATUS_INVALID, "the cursor is not of this queue, or has expired");
        return;
    }
    if (cursor->len > 0) {
        cursor->data += CURSOR_PART_BYTES;
        cursor->len -= CURSOR_PART_BYTES;
    }
    add_call(l, row, l->parts[l->current]);
    job_run(&l->job, on_replies);
}

void look_start(struct front *front, struct front_call *call, const Weir__QueueRow *row)
{
    struct look *l = job_new(front, call, sizeof(*l));
    if (l == NULL) {
        return;
    }
    l->request = CONTAINER_OF(call->request, Weir__QueueLook, base);
    l->request->keys = permission_init(&l->permission, &l->job);
    l->part_count = job_list_parts(&l->job, row, 0, &l->parts);
    weir__queue_look_reply__init(&l->reply);
    if (l->request->what == WEIR__QUEUE_LOOK__WHAT__COUNTS) {
        start_counts(l, row);
    } else if (l->request->what == WEIR__QUEUE_LOOK__WHAT__SHOW) {
        start_show(l, row);
    } else if (is_paged(l->request)) {
        start_page(l, row);
    } else {
        job_fail(&l->job, STATUS_INVALID, "this broker does not know look %d",
                 (int)l->request->what);
    }
}
