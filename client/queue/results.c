/* The results of calls whose entries succeed or fail singly. */
#include "client/queue/call.h"

void weir_queue_results_free(struct weir_queue_results *results)
{
    result_free(results);
}

struct weir_queue_result *queue_results_init(struct weir_queue_results *results, size_t count)
{
    struct weir_queue_result *all = arena_take(result_arena(results), count * sizeof(*all));
    for (size_t i = 0; all != NULL && i < count; i++) {
        all[i] = (struct weir_queue_result){.error = "", .message_id = ""};
    }
    *results = (struct weir_queue_results){.count = count, .results = all};
    return all;
}

enum status queue_results_finish(struct weir_queue_results *results)
{
    for (size_t i = 0; i < results->count; i++) {
        enum status status = (enum status)results->results[i].status;
        if (queue_is_transient(status)) {
            return status;
        }
        results->failed += status != STATUS_OK;
    }
    return STATUS_OK;
}

void queue_results_deliver(const struct queue_call *call, void *result,
                           const struct weir_error *error)
{
    ((weir_queue_results_fn *)call->callback)(result, error, call->context);
}

enum weir_status queue_results_wait(struct queue_call *call, uint32_t timeout_ms,
                                    struct weir_queue_results **out, struct weir_error *error)
{
    struct weir_queue_results *own = NULL;
    enum weir_status status = queue_call_wait(call, timeout_ms, out != NULL ? out : &own, error);
    for (size_t i = 0; own != NULL && status == WEIR_OK && i < own->count; i++) {
        if (own->results[i].status != WEIR_OK) {
            status = handle_error(error, (enum status)own->results[i].status, "%s",
                                  own->results[i].error);
        }
    }
    result_free(own);
    return status;
}
