/* Calls about the whole broker. Each loop has its own history and each group its own shards, so all
 * are asked and their replies are combined. */
#include <stdlib.h>

#include "broker/server/server_internal.h"
#include "proto/schema/in_arena.h"

struct gathering {
    struct session_call *call;
    struct session_call part; /* asks the parts on this loop, which reply at once */
    uint32_t waiting;
    struct error error;     /* the first */
    struct buf rows;        /* packed messages with lists concatenate to one such message */
    Weir__History *history; /* in the arena */
    struct arena arena;
    struct loop_request {
        struct session_request request;
        struct gathering *gathering;
    } requests[];
};

static enum status merge_history(struct gathering *all)
{
    Weir__History *history =
        weir__history__unpack(IN_ARENA(&all->arena), all->rows.size, all->rows.data);
    all->rows.size = 0;
    if (history == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (all->history != NULL) {
        return history_merge(all->history, history, &all->arena);
    }
    all->history = history;
    return STATUS_OK;
}

static void fail(struct gathering *all, enum status status, const char *text)
{
    if (all->error.status == STATUS_OK) {
        (void)error_set(&all->error, status, "%s", text);
    }
}

static void add(struct gathering *all, struct session_payload reply)
{
    size_t size = session_body_size(reply);
    enum status status = buf_reserve(&all->rows, size + 1);
    CHECK(reply.piece_count == 0);
    if (status == STATUS_OK) {
        session_payload_write(reply, all->rows.data + all->rows.size);
        all->rows.size += size;
        status = all->call->method == RPC_HISTORY ? merge_history(all) : STATUS_OK;
    }
    if (status != STATUS_OK) {
        fail(all, status, status_text(status));
    }
}

static void finish_part(struct gathering *all)
{
    if (--all->waiting > 0) {
        return;
    }
    if (all->error.status != STATUS_OK) {
        session_reply_error(all->call, all->error.status, NULL, "%s", all->error.text);
    } else if (all->history != NULL) {
        session_reply(all->call, (struct session_payload){.body = &all->history->base});
    } else {
        session_reply(all->call, (struct session_payload){.packed = buf_bytes(&all->rows)});
    }
    buf_release(&all->rows);
    arena_release(&all->arena);
    free(all);
}

static void on_part_reply(struct session_call *part, const struct session_payload *payload,
                          const struct error *error, const char *hint)
{
    (void)hint;
    struct gathering *all = CONTAINER_OF(part, struct gathering, part);
    if (error != NULL) {
        fail(all, error->status, error->text);
    } else {
        add(all, *payload);
    }
}

static void on_loop_reply(struct session_request *request, const struct session_reply *reply)
{
    struct gathering *all = CONTAINER_OF(request, struct loop_request, request)->gathering;
    if (reply->status != STATUS_OK) {
        fail(all, reply->status, reply->error.text);
    } else {
        add(all, (struct session_payload){.packed = reply->body});
    }
    finish_part(all);
}

static void ask_loop(struct gathering *all, struct server_loop *from, struct server_loop *to)
{
    const struct session_call *call = all->call;
    struct loop_request *r = &all->requests[to->index];
    struct session *pipe = sessions_pipe(from, call->session, to);
    enum status status = pipe == NULL ? STATUS_UNAVAILABLE
                                      : session_call(pipe, call->method,
                                                     (struct session_payload){.packed = call->body},
                                                     0, &r->request, on_loop_reply);
    if (status == STATUS_OK) {
        r->gathering = all;
        all->waiting++;
    } else {
        fail(all, status, status_text(status));
    }
}

void gather_call(struct server_loop *l, struct session_call *call, bool all_loops)
{
    struct server *s = l->server;
    struct gathering *all = calloc(1, sizeof(*all) + s->loop_count * sizeof(all->requests[0]));
    if (all == NULL) {
        session_reply_error(call, STATUS_NO_MEMORY, NULL, "the broker is out of memory");
        return;
    }
    all->call = call;
    all->waiting = 1;
    all->part = *call;
    all->part.local = on_part_reply;
    if (call->method == RPC_HISTORY) {
        (void)api_called(l->api, &all->part);
    } else {
        FOR_EACH_GROUP (l) {
            group_serve(g, &all->part);
        }
    }
    for (uint32_t i = 0; all_loops && i < s->loop_count; i++) {
        if (i != l->index && (call->method == RPC_HISTORY || i < s->group_count)) {
            ask_loop(all, l, &s->loops[i]);
        }
    }
    finish_part(all);
}
