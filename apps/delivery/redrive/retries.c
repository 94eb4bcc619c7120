#include "apps/delivery/redrive/retries.h"

#include <stdlib.h>

#include "apps/delivery/redrive/redrives.h"
#include "base/cleanup.h"

enum { LOOK_MS = 500, RENEW_MS = REJECTED_CLAIM_MS / 10 };

static void *run(void *context)
{
    struct retrying *r = context;
    retrying_work(r);
    atomic_store(&r->has_ended, true);
    return NULL;
}

static void retrying_free(struct retrying *r)
{
    arena_release(&r->arena);
    free(r);
}

static void end(struct retrying *r)
{
    list_remove(&r->node);
    atomic_store(&r->stop, true);
    (void)pthread_join(r->thread, NULL);
    retrying_free(r);
}

static void begin(struct worker *worker, const Weir__RejectedStore *store, uint64_t now_ms)
{
    struct retrying *r = calloc(1, sizeof(*r));
    Weir__RejectedReply *reply = NULL;
    if (r == NULL) {
        return;
    }
    r->worker = worker;
    r->claimed_ms = now_ms;
    r->claim = (struct rejected_claim){
        .store = store->id, .retry = store->retry->id, .worker = worker->process->id};
    if (rejected_retry_claim(worker->client, &r->claim, NULL, WORKER_CALL_MS, &r->arena, &reply,
                             &(struct weir_error){0}) == WEIR_OK) {
        r->store = reply->stores[0];
    }
    if (r->store == NULL || pthread_create(&r->thread, NULL, run, r) != 0) {
        retrying_free(r);
        return;
    }
    list_push(&worker->retries, &r->node);
}

static void renew(struct retrying *r, uint64_t now_ms)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__RejectedReply *reply = NULL;
    enum weir_status status =
        rejected_retry_claim(r->worker->client, &r->claim, NULL, WORKER_CALL_MS, &arena, &reply,
                             &(struct weir_error){0});
    if (status == WEIR_OK) {
        r->claimed_ms = now_ms;
    } else if (status == WEIR_IN_USE || status == WEIR_STALE || status == WEIR_NOT_FOUND) {
        atomic_store(&r->stop, true);
    }
}

static bool is_begun(const struct worker *worker, uint32_t store)
{
    LIST_FOR_EACH (node, &worker->retries) {
        if (CONTAINER_OF(node, struct retrying, node)->claim.store == store) {
            return true;
        }
    }
    return false;
}

void retries_poll(struct worker *worker, uint64_t now_ms)
{
    if (now_ms < worker->retries_due_ms) {
        return;
    }
    worker->retries_due_ms = now_ms + LOOK_MS;
    LIST_FOR_EACH_SAFE (node, &worker->retries) {
        struct retrying *r = CONTAINER_OF(node, struct retrying, node);
        if (atomic_load(&r->has_ended)) {
            end(r);
        } else if (!atomic_load(&r->stop) && now_ms >= r->claimed_ms + RENEW_MS) {
            renew(r, now_ms);
        }
    }
    AUTO(arena_release) struct arena arena = {0};
    const struct rejected_filter filter = {.kind = WEIR__FLOW__KIND__DELIVERY,
                                           .only_retries = true};
    Weir__RejectedReply *list = NULL;
    if (!worker->watch.is_current || /* then it may lack the targets */
        rejected_list(worker->client, &filter, WORKER_CALL_MS, &arena, &list,
                      &(struct weir_error){0}) != WEIR_OK) {
        return;
    }
    for (size_t i = 0; i < list->n_stores; i++) {
        if (!is_begun(worker, list->stores[i]->id)) {
            begin(worker, list->stores[i], now_ms);
        }
    }
}

void retries_end(struct worker *worker)
{
    LIST_FOR_EACH_SAFE (node, &worker->retries) {
        end(CONTAINER_OF(node, struct retrying, node));
    }
}
