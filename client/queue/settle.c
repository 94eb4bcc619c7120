/* The calls that take receipt handles: delete, release, extend and restore. */
#include "client/queue/call.h"
#include "client/queue/on_behalf.h"
#include "proto/schema/in_arena.h"

#define ACTION(name) WEIR__QUEUE_SETTLE__ACTION__##name

static const char *explain(enum weir_status status)
{
    switch ((int)status) {
    case WEIR_OK:
        return "";
    case WEIR_INVALID:
        return "the receipt handle is not valid for this queue";
    case WEIR_EXPIRED:
        return "the message's visibility timeout has expired";
    case WEIR_NOT_FOUND:
        return "the message is gone, or was received again";
    case WEIR_LIMIT:
        return "a message can be hidden for at most 12 hours after it was received";
    default:
        return weir_status_text(status);
    }
}

static enum status decode(struct queue_call *call, struct bytes packed, void *result)
{
    const Weir__QueueSettleReply *reply =
        weir__queue_settle_reply__unpack(IN_ARENA(result_arena(result)), packed.size, packed.data);
    struct weir_queue_result *all = queue_results_init(result, call->request.settle.n_entries);
    if (reply == NULL || all == NULL || reply->n_statuses != call->request.settle.n_entries) {
        return STATUS_CORRUPT;
    }
    for (size_t i = 0; i < reply->n_statuses; i++) {
        all[i].status = (enum weir_status)reply->statuses[i];
        all[i].error = explain(all[i].status);
    }
    return queue_results_finish(result);
}

static const struct queue_method method = {.rpc = RPC_QUEUE_SETTLE,
                                           .request = &weir__queue_settle__descriptor,
                                           .result_size = sizeof(struct weir_queue_results),
                                           .changes = true,
                                           .decode = decode,
                                           .deliver = queue_results_deliver};

static struct queue_call *build(struct weir_client *client,
                                const struct weir_queue_receipts *receipts,
                                Weir__QueueSettle__Action action, uint32_t visibility_ms)
{
    struct queue_call *call = queue_call_new(client, &method, receipts->queue);
    if (call == NULL) {
        return NULL;
    }
    if (receipts->count == 0 || receipts->count > WEIR_QUEUE_BATCH_MAX) {
        call->error.status = error_set(&call->error, STATUS_INVALID,
                                       "a call has 1 to %d receipt handles", WEIR_QUEUE_BATCH_MAX);
        return call;
    }
    Weir__QueueSettle *request = &call->request.settle;
    Weir__QueueSettle__Entry *entries =
        arena_take(&call->arena, receipts->count * sizeof(*entries));
    request->action = action;
    request->dead = receipts->dead || action == ACTION(RESTORE);
    request->n_entries = receipts->count;
    request->entries = arena_take(&call->arena, receipts->count * sizeof(void *));
    for (size_t i = 0; !call->arena.failed && i < receipts->count; i++) {
        weir__queue_settle__entry__init(&entries[i]);
        entries[i].handle = queue_call_text(call, receipts->handles[i]);
        entries[i].visibility_ms = visibility_ms;
        request->entries[i] = &entries[i];
    }
    return call;
}

struct queue_call *queue_visibility_new(struct weir_client *client,
                                        const struct weir_queue_receipts *receipts,
                                        const uint32_t *visibility_ms, bool is_untried)
{
    struct queue_call *call = build(client, receipts, ACTION(CHANGE_VISIBILITY), 0);
    if (call != NULL && !call->arena.failed) {
        call->request.settle.untried = is_untried;
        for (size_t i = 0; i < call->request.settle.n_entries; i++) {
            call->request.settle.entries[i]->visibility_ms = visibility_ms[i];
        }
    }
    return call;
}

enum weir_status queue_hide_on_behalf(struct weir_client *client,
                                      const struct weir_queue_receipts *receipts,
                                      struct queue_hiding hiding, uint32_t timeout_ms,
                                      struct weir_error *error)
{
    struct queue_call *call =
        build(client, receipts, ACTION(CHANGE_VISIBILITY), hiding.visibility_ms);
    if (call != NULL) {
        call->request.settle.held_ms = hiding.held_ms;
        call->request.settle.elapsed_ms = hiding.elapsed_ms;
        call->request.settle.untried = hiding.is_untried;
        call->request.settle.confirms = hiding.confirms;
    }
    return queue_results_wait(call, timeout_ms, NULL, error);
}

enum weir_status weir_queue_delete(struct weir_client *client,
                                   const struct weir_queue_receipts *receipts, uint32_t timeout_ms,
                                   struct weir_queue_results **out, struct weir_error *error)
{
    return queue_results_wait(build(client, receipts, ACTION(DELETE), 0), timeout_ms, out, error);
}

enum weir_status weir_queue_delete_async(struct weir_client *client,
                                         const struct weir_queue_receipts *receipts,
                                         uint32_t timeout_ms, weir_queue_results_fn *done,
                                         void *context)
{
    return queue_call_start(build(client, receipts, ACTION(DELETE), 0), timeout_ms,
                            (queue_callback *)done, context);
}

enum weir_status weir_queue_release(struct weir_client *client,
                                    const struct weir_queue_receipts *receipts, uint32_t timeout_ms,
                                    struct weir_queue_results **out, struct weir_error *error)
{
    return queue_results_wait(build(client, receipts, ACTION(CHANGE_VISIBILITY), 0), timeout_ms,
                              out, error);
}

enum weir_status weir_queue_release_async(struct weir_client *client,
                                          const struct weir_queue_receipts *receipts,
                                          uint32_t timeout_ms, weir_queue_results_fn *done,
                                          void *context)
{
    return queue_call_start(build(client, receipts, ACTION(CHANGE_VISIBILITY), 0), timeout_ms,
                            (queue_callback *)done, context);
}

enum weir_status weir_queue_extend(struct weir_client *client,
                                   const struct weir_queue_receipts *receipts,
                                   uint32_t visibility_ms, uint32_t timeout_ms,
                                   struct weir_queue_results **out, struct weir_error *error)
{
    return queue_results_wait(build(client, receipts, ACTION(CHANGE_VISIBILITY), visibility_ms),
                              timeout_ms, out, error);
}

enum weir_status weir_queue_extend_async(struct weir_client *client,
                                         const struct weir_queue_receipts *receipts,
                                         uint32_t visibility_ms, uint32_t timeout_ms,
                                         weir_queue_results_fn *done, void *context)
{
    return queue_call_start(build(client, receipts, ACTION(CHANGE_VISIBILITY), visibility_ms),
                            timeout_ms, (queue_callback *)done, context);
}

enum weir_status weir_queue_restore(struct weir_client *client,
                                    const struct weir_queue_receipts *receipts, uint32_t timeout_ms,
                                    struct weir_queue_results **out, struct weir_error *error)
{
    return queue_results_wait(build(client, receipts, ACTION(RESTORE), 0), timeout_ms, out, error);
}

enum weir_status weir_queue_restore_async(struct weir_client *client,
                                          const struct weir_queue_receipts *receipts,
                                          uint32_t timeout_ms, weir_queue_results_fn *done,
                                          void *context)
{
    return queue_call_start(build(client, receipts, ACTION(RESTORE), 0), timeout_ms,
                            (queue_callback *)done, context);
}
