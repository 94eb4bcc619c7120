#include "apps/registry/history.h"

#include "apps/registry/memory.h"
#include "base/cleanup.h"
#include "base/clock.h"

static enum status change_history(const struct history_store *store, memory_change_fn *change,
                                  struct serde_history *history, struct error *error)
{
    const struct flow_memory memory = {store->client, store->kind, store->name, store->owner,
                                       store->timeout_ms};
    struct error why;
    enum status status = memory_change(&memory, change, history, &why);
    return status == STATUS_UNAVAILABLE
               ? error_set(error, status, "cannot reach the history of its schemas: %s", why.text)
               : status;
}

/* What cannot be read counts as empty. */
static bool take_stored(void *history, struct bytes stored, struct buf *out)
{
    (void)out;
    return serde_history_merge(history, stored) != STATUS_NO_MEMORY;
}

enum status history_load(const struct history_store *store, struct serde_history *history,
                         struct error *error)
{
    enum status status = change_history(store, take_stored, history, error);
    return status == STATUS_DENIED
               ? error_set(error, STATUS_UNAVAILABLE, "you may not read the history of its schemas")
               : status;
}

/* Appends the new text, unless `stored` knows all that the history does. */
static bool merge_both(void *history, struct bytes stored, struct buf *out)
{
    AUTO(serde_history_release) struct serde_history all = {0};
    AUTO(buf_release) struct buf own = {0};
    if (!take_stored(&all, stored, out) || !take_stored(history, stored, out)) {
        return false;
    }
    const uint64_t changes = all.changes;
    return serde_history_write(history, &own) == STATUS_OK &&
           serde_history_merge(&all, buf_bytes(&own)) == STATUS_OK &&
           (all.changes == changes || serde_history_write(&all, out) == STATUS_OK);
}

enum status history_sync(struct history_store *store, struct serde_history *history,
                         struct error *error)
{
    if (store->is_synced && store->changes == history->changes &&
        (store->again_ms == 0 || clock_steady_ms() < store->again_ms)) {
        return STATUS_OK;
    }
    enum status status = change_history(store, merge_both, history, error);
    if (status == STATUS_UNAVAILABLE) {
        return status;
    }
    /* What cannot be stored is only in memory. A later run then reports the columns that it cannot match. */
    store->again_ms = status == STATUS_DENIED ? clock_steady_ms() + MEMORY_AGAIN_MS : 0;
    store->is_synced = true;
    store->changes = history->changes;
    return STATUS_OK;
}
