/* The calls about a whole queue's messages: inspect and purge. */
#include "client/queue/by_id.h"
#include "client/queue/call.h"
#include "proto/schema/in_arena.h"

/* The public struct cannot grow. */
struct whole_view {
    struct weir_queue_view view;
    bool is_upper_bound, is_estimate;
};

void weir_queue_view_free(struct weir_queue_view *view)
{
    result_free(view);
}

bool weir_queue_view_is_upper_bound(const struct weir_queue_view *view)
{
    return ((const struct whole_view *)view)->is_upper_bound;
}

bool weir_queue_view_is_estimate(const struct weir_queue_view *view)
{
    return ((const struct whole_view *)view)->is_estimate;
}

static struct weir_queue_counts decode_counts(const Weir__QueueCounts *from)
{
    return (struct weir_queue_counts){.visible = from->visible,
                                      .in_flight = from->in_flight,
                                      .delayed = from->delayed,
                                      .dead = from->dead,
                                      .held = from->held,
                                      .bytes = from->bytes,
                                      .oldest_ms = from->oldest_ms,
                                      .part = from->part,
                                      .leader = from->leader};
}

static enum status decode_view(struct queue_call *call, struct bytes packed, void *result)
{
    static const Weir__QueueCounts none = WEIR__QUEUE_COUNTS__INIT;
    struct whole_view *whole = result;
    struct weir_queue_view *view = &whole->view;
    struct arena *arena = result_arena(result);
    const Weir__QueueLookReply *reply =
        weir__queue_look_reply__unpack(IN_ARENA(arena), packed.size, packed.data);
    (void)call;
    if (reply == NULL) {
        return STATUS_CORRUPT;
    }
    const Weir__QueueCounts *total = reply->counts != NULL ? reply->counts : &none;
    struct weir_queue_counts *parts = in_arena_take(arena, reply->n_parts * sizeof(*parts));
    struct weir_queue_group *groups = in_arena_take(arena, total->n_groups * sizeof(*groups));
    for (size_t i = 0; parts != NULL && i < reply->n_parts; i++) {
        parts[i] = decode_counts(reply->parts[i]);
    }
    for (size_t i = 0; groups != NULL && i < total->n_groups; i++) {
        groups[i] = (struct weir_queue_group){total->groups[i]->name, total->groups[i]->messages};
    }
    *view = (struct weir_queue_view){
        .counts = decode_counts(total),
        .part_count = reply->n_parts,
        .parts = parts,
        .group_count = total->n_groups,
        .groups = groups,
        .message_count = reply->n_messages,
        .messages = queue_decode_messages(arena, reply->messages, reply->n_messages),
        .kept_since_ms = reply->kept_since_ms,
        .cursor = reply->cursor.data,
        .cursor_size = reply->cursor.len,
    };
    whole->is_upper_bound = total->is_upper_bound;
    whole->is_estimate = total->is_estimate;
    return view->messages != NULL ? STATUS_OK : STATUS_CORRUPT;
}

static void deliver_view(const struct queue_call *call, void *result,
                         const struct weir_error *error)
{
    ((weir_queue_view_fn *)call->callback)(result, error, call->context);
}

static struct queue_call *build_look(struct weir_client *client, const char *queue,
                                     const struct weir_queue_query *query)
{
    static const struct queue_method method = {.rpc = RPC_QUEUE_LOOK,
                                               .request = &weir__queue_look__descriptor,
                                               .result_size = sizeof(struct whole_view),
                                               .decode = decode_view,
                                               .deliver = deliver_view};
    struct queue_call *call = queue_call_new(client, &method, queue);
    if (call == NULL) {
        return NULL;
    }
    Weir__QueueLook *request = &call->request.look;
    request->what = (Weir__QueueLook__What)query->type;
    request->state = (Weir__QueueMessage__State)query->state;
    request->group = queue_call_text(call, query->group);
    request->message_id = queue_call_text(call, query->message_id);
    request->max_messages = query->max_messages == 0 ? WEIR_QUEUE_BATCH_MAX : query->max_messages;
    request->since_ms = query->since_ms;
    request->until_ms = query->until_ms;
    request->details = query->with_groups;
    if (query->after != NULL) {
        request->cursor = queue_call_bytes(call, query->after->cursor, query->after->cursor_size);
    }
    return call;
}

enum weir_status weir_queue_inspect(struct weir_client *client, const char *queue,
                                    const struct weir_queue_query *query, uint32_t timeout_ms,
                                    struct weir_queue_view **out, struct weir_error *error)
{
    return queue_call_wait(build_look(client, queue, query), timeout_ms, out, error);
}

enum weir_status queue_inspect_by_id(struct weir_client *client, const char *queue, uint64_t id,
                                     const struct weir_queue_query *query, uint32_t timeout_ms,
                                     struct weir_queue_view **out, struct weir_error *error)
{
    struct queue_call *call = build_look(client, queue, query);
    if (call != NULL) {
        call->target.queue = id;
    }
    return queue_call_wait(call, timeout_ms, out, error);
}

enum weir_status weir_queue_inspect_async(struct weir_client *client, const char *queue,
                                          const struct weir_queue_query *query, uint32_t timeout_ms,
                                          weir_queue_view_fn *done, void *context)
{
    return queue_call_start(build_look(client, queue, query), timeout_ms, (queue_callback *)done,
                            context);
}

static void deliver_done(const struct queue_call *call, void *result,
                         const struct weir_error *error)
{
    (void)result;
    ((weir_done_fn *)call->callback)(error, call->context);
}

static struct queue_call *build_purge(struct weir_client *client, const char *queue)
{
    static const struct queue_method method = {.rpc = RPC_QUEUE_ORDER,
                                               .request = &weir__queue_order__descriptor,
                                               .changes = true,
                                               .deliver = deliver_done};
    struct queue_call *call = queue_call_new(client, &method, queue);
    if (call != NULL) {
        call->request.order.action = WEIR__QUEUE_ORDER__ACTION__PURGE;
        call->request.order.token = queue_call_token(call);
    }
    return call;
}

enum weir_status weir_queue_purge(struct weir_client *client, const char *queue,
                                  uint32_t timeout_ms, struct weir_error *error)
{
    return queue_call_wait(build_purge(client, queue), timeout_ms, NULL, error);
}

enum weir_status weir_queue_purge_async(struct weir_client *client, const char *queue,
                                        uint32_t timeout_ms, weir_done_fn *done, void *context)
{
    return queue_call_start(build_purge(client, queue), timeout_ms, (queue_callback *)done,
                            context);
}
