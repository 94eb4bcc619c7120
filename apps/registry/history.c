#include "apps/registry/history.h"

#include <inttypes.h>
#include <stdio.h>

#include <weir/definitions.h>

#include "base/cleanup.h"

enum { OWNER_BYTES = 24, SYNC_ATTEMPTS = 8 };

/* A body is its owner's ID, a blank and the history. That of an earlier owner of the name counts as empty. */
static struct bytes owner_text(const struct history_store *store, char room[OWNER_BYTES])
{
    return bytes_of(room, (size_t)snprintf(room, OWNER_BYTES, "%" PRIu64 " ", store->owner));
}

static enum status store_failed(const char *why, struct error *error)
{
    return error_set(error, STATUS_UNAVAILABLE, "cannot reach the history of its schemas: %s", why);
}

/* *out_version is 0 if nothing is stored. What cannot be read is replaced. */
static enum status fetch_history(const struct history_store *store, struct buf *out,
                                 uint32_t *out_version, struct error *error)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_GET, .definition = {.kind = store->kind, .name = store->name}};
    struct weir_definitions *list = NULL;
    struct weir_error why = {0};
    char room[OWNER_BYTES];
    enum weir_status status = weir_define(store->client, &options, store->timeout_ms, &list, &why);
    *out_version = 0;
    if (status != WEIR_OK) {
        return status == WEIR_NOT_FOUND ? STATUS_OK : store_failed(why.text, error);
    }
    const struct weir_definition *row = list->definitions;
    const struct bytes owner = owner_text(store, room);
    bool is_own = row->body_size >= owner.size && memcmp(row->body, owner.data, owner.size) == 0;
    bool is_good = !is_own || buf_append(out, (const char *)row->body + owner.size,
                                         row->body_size - owner.size) == STATUS_OK;
    *out_version = row->version;
    weir_definitions_free(list);
    return is_good ? STATUS_OK : store_failed("out of memory", error);
}

enum status history_load(const struct history_store *store, struct serde_history *history,
                         struct error *error)
{
    AUTO(buf_release) struct buf text = {0};
    uint32_t version = 0;
    enum status status = fetch_history(store, &text, &version, error);
    return status == STATUS_OK && serde_history_merge(history, buf_bytes(&text)) == STATUS_NO_MEMORY
               ? store_failed("out of memory", error)
               : status;
}

/* Appends the new body, unless `stored` knows all that the history does. False: out of memory. */
static bool merge_both(const struct history_store *store, struct bytes stored,
                       struct serde_history *history, struct buf *out)
{
    AUTO(serde_history_release) struct serde_history all = {0};
    AUTO(buf_release) struct buf own = {0};
    char room[OWNER_BYTES];
    const struct bytes owner = owner_text(store, room);
    if (serde_history_merge(&all, stored) == STATUS_NO_MEMORY ||
        serde_history_merge(history, stored) == STATUS_NO_MEMORY) {
        return false;
    }
    const uint64_t changes = all.changes;
    return serde_history_write(history, &own) == STATUS_OK &&
           serde_history_merge(&all, buf_bytes(&own)) == STATUS_OK &&
           (all.changes == changes || (buf_append(out, owner.data, owner.size) == STATUS_OK &&
                                       serde_history_write(&all, out) == STATUS_OK));
}

enum status history_sync(struct history_store *store, struct serde_history *history,
                         struct error *error)
{
    struct weir_error why = {0};
    for (int i = 0; !store->is_synced || store->changes != history->changes; i++) {
        AUTO(buf_release) struct buf stored = {0};
        AUTO(buf_release) struct buf body = {0};
        uint32_t version = 0;
        enum status status = i < SYNC_ATTEMPTS ? fetch_history(store, &stored, &version, error)
                                               : store_failed(why.text, error);
        if (status != STATUS_OK || !merge_both(store, buf_bytes(&stored), history, &body)) {
            return status != STATUS_OK ? status : store_failed("out of memory", error);
        }
        const struct weir_define_options options = {.what = version == 0 ? WEIR_DEFINE_CREATE
                                                                         : WEIR_DEFINE_UPDATE,
                                                    .definition = {.kind = store->kind,
                                                                   .name = store->name,
                                                                   .body = body.data,
                                                                   .body_size = body.size},
                                                    .expected_version = version};
        enum weir_status put =
            body.size > 0 ? weir_define(store->client, &options, store->timeout_ms, NULL, &why)
                          : WEIR_OK;
        /* Beyond a limit it is only in memory. A later run then reports the columns that it cannot match. */
        if (put == WEIR_OK || put == WEIR_TOO_LARGE || put == WEIR_LIMIT) {
            store->is_synced = true;
            store->changes = history->changes;
        } else if (put != WEIR_STALE && put != WEIR_EXISTS && put != WEIR_NOT_FOUND) {
            return store_failed(why.text, error);
        }
    }
    return STATUS_OK;
}
