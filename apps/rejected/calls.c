/* What takes one call to the controllers. */
#include "apps/rejected/internal.h"
#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "lib/flow/extents.h"

enum weir_status rejected_call(struct weir_client *client, ProtobufCMessage *request,
                               uint32_t timeout_ms, struct arena *arena, Weir__RejectedReply **out,
                               struct weir_error *error)
{
    if (arena->failed) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    bool is_work = request->descriptor == &weir__rejected_work__descriptor;
    /* A change has a request id, so it may be repeated like a read. */
    struct admin_read read = {.method = is_work ? RPC_REJECTED_WORK : RPC_REJECTED_CONTROL,
                              .body = request,
                              .reply_type = &weir__rejected_reply__descriptor,
                              .arena = arena};
    enum weir_status status = admin_read(client, &read, timeout_ms, error);
    if (status == WEIR_UNSUPPORTED) {
        return handle_error(error, STATUS_UNSUPPORTED,
                            "the cluster keeps rejected records only once its upgrade is finished: "
                            "see weirctl upgrade check");
    }
    if (status == WEIR_OK) {
        *out = read.reply;
    }
    return status;
}

/* ---- tools ---- */

enum weir_status rejected_list(struct weir_client *client, const struct rejected_filter *filter,
                               uint32_t timeout_ms, struct arena *arena, Weir__RejectedReply **out,
                               struct weir_error *error)
{
    Weir__RejectedControl request = WEIR__REJECTED_CONTROL__INIT;
    request.kind = filter->kind;
    request.flow = borrow_text(filter->flow);
    request.source = borrow_text(filter->source);
    request.is_queue = filter->is_queue;
    request.only_retries = filter->only_retries;
    return rejected_call(client, &request.base, timeout_ms, arena, out, error);
}

static Weir__RejectedControl request_of_choice(Weir__RejectedControl__Action action,
                                               const struct rejected_choice *choice,
                                               struct arena *arena)
{
    Weir__RejectedControl request = WEIR__REJECTED_CONTROL__INIT;
    request.action = action;
    request.store = choice->store;
    request.all = choice->is_all;
    request.ids = ids_pack(choice->ids, choice->is_all ? 0 : choice->count, arena, &request.n_ids);
    return request;
}

enum weir_status rejected_dismiss(struct weir_client *client, const struct rejected_choice *choice,
                                  uint32_t timeout_ms, struct arena *arena,
                                  Weir__RejectedReply **out, struct weir_error *error)
{
    Weir__RejectedControl request =
        request_of_choice(WEIR__REJECTED_CONTROL__ACTION__DISMISS, choice, arena);
    return rejected_call(client, &request.base, timeout_ms, arena, out, error);
}

enum weir_status rejected_order_retry(struct weir_client *client,
                                      const struct rejected_choice *choice, uint32_t timeout_ms,
                                      struct arena *arena, Weir__RejectedReply **out,
                                      struct weir_error *error)
{
    Weir__RejectedControl request =
        request_of_choice(WEIR__REJECTED_CONTROL__ACTION__RETRY, choice, arena);
    return rejected_call(client, &request.base, timeout_ms, arena, out, error);
}

/* ---- a worker's retry ---- */

static Weir__RejectedWork request_of_claim(Weir__RejectedWork__Action action,
                                           const struct rejected_claim *claim)
{
    Weir__RejectedWork request = WEIR__REJECTED_WORK__INIT;
    request.action = action;
    request.store = claim->store;
    request.retry = claim->retry;
    request.worker = borrow_text(claim->worker);
    return request;
}

enum weir_status rejected_retry_claim(struct weir_client *client,
                                      const struct rejected_claim *claim, const struct bytes *note,
                                      uint32_t timeout_ms, struct arena *arena,
                                      Weir__RejectedReply **out, struct weir_error *error)
{
    Weir__RejectedWork request = request_of_claim(WEIR__REJECTED_WORK__ACTION__CLAIM, claim);
    if (note != NULL) {
        request.note = borrow_data(note->data, note->size);
        request.sets_note = true;
    }
    return rejected_call(client, &request.base, timeout_ms, arena, out, error);
}

enum weir_status rejected_retry_done(struct weir_client *client, const struct rejected_claim *claim,
                                     const uint64_t *ids, size_t count, uint32_t timeout_ms,
                                     struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__RejectedReply *reply = NULL;
    Weir__RejectedWork request = request_of_claim(WEIR__REJECTED_WORK__ACTION__RETRIED, claim);
    request.ids = ids_pack(ids, count, &arena, &request.n_ids);
    request.sets_note = true;
    return rejected_call(client, &request.base, timeout_ms, &arena, &reply, error);
}

enum weir_status rejected_retry_end(struct weir_client *client, const struct rejected_claim *claim,
                                    const char *refusal, uint32_t timeout_ms,
                                    struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__RejectedReply *reply = NULL;
    Weir__RejectedWork request = request_of_claim(WEIR__REJECTED_WORK__ACTION__END, claim);
    request.refusal = borrow_text(refusal);
    return rejected_call(client, &request.base, timeout_ms, &arena, &reply, error);
}
