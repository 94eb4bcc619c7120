/* Tells the controllers when the store has nothing left of an erasure (docs/internals/erasure.md). */
#include "apps/archivist/server/worker.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "proto/schema/erasure_rules.h"

enum { ERASURE_CALL_MS = 10000 };

static uint64_t below_in_erasure(const void *erasure, uint64_t shard)
{
    return erasure_below(erasure, shard);
}

/* NULL: out of memory. */
static Weir__ErasureSync__Look *look_for_remains(struct lane *lane, struct archive_job *job,
                                                 const Weir__Erasure *erasure, struct arena *arena)
{
    Weir__ErasureSync__Look *look = arena_take(arena, sizeof(*look));
    uint32_t *streams = arena_take(arena, (erasure->n_streams + 1) * sizeof(*streams));
    if (arena->failed) {
        return NULL;
    }
    for (size_t i = 0; i < erasure->n_streams; i++) {
        streams[i] = erasure->streams[i]->id;
    }
    const struct archive_erased erased = {streams, erasure->n_streams, below_in_erasure, erasure,
                                          erasure->unreadable_ms};
    bool has_versions = false;
    enum status status = archive_find_remains(job, &erased);
    status =
        status == STATUS_OK ? presence_find_versions(lane, &has_versions, &job->error) : status;
    weir__erasure_sync__look__init(look);
    look->erasure = erasure->id;
    look->has_old_versions = has_versions;
    if (status != STATUS_OK) {
        const char *why = job->error.text[0] != '\0' ? job->error.text : status_text(status);
        look->waits = (char *)(uintptr_t)arena_copy(arena, bytes_of_string(why)).data;
    }
    return look;
}

void erasures_look(struct lane *lane, struct archive_job *job)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__ErasureSync message = WEIR__ERASURE_SYNC__INIT;
    struct weir_error why;
    struct admin_read call = {.method = RPC_ERASURE_SYNC,
                              .body = &message.base,
                              .reply_type = &weir__erasures__descriptor,
                              .arena = &arena};
    if (admin_read(lane->worker->client, &call, ERASURE_CALL_MS, &why) != WEIR_OK) {
        return;
    }
    const Weir__Erasures *orders = call.reply;
    struct worker *worker = lane->worker;
    worker_lock(worker);
    bool looks = worker->owns_cluster;
    worker->view.erased_ms = 0;
    for (size_t i = 0; i < orders->n_erasures; i++) {
        worker->view.erased_ms = max_u64(worker->view.erased_ms, orders->erasures[i]->stage_ms);
    }
    worker_unlock(worker);
    message.looks = arena_take(&arena, (orders->n_erasures + 1) * sizeof(*message.looks));
    for (size_t i = 0; looks && i < orders->n_erasures && !arena.failed; i++) {
        message.looks[message.n_looks++] = look_for_remains(lane, job, orders->erasures[i], &arena);
    }
    if (message.n_looks > 0 && !arena.failed) {
        status_ignore((enum status)admin_read(lane->worker->client, &call, ERASURE_CALL_MS, &why),
                      "the next look tells it");
    }
}
