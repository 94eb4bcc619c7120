#include "apps/delivery/catalog/upkeep.h"

#include <inttypes.h>
#include <stdio.h>

#include "apps/delivery/iceberg/list.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "base/random.h"

static bool is_purge_due(const struct upkeep_step *step, int64_t now_ms)
{
    const struct iceberg_metadata *table = step->table;
    int64_t purged_ms = iceberg_integer(table->properties, UPKEEP_PURGED_PROPERTY, 0);
    int64_t interval_ms =
        iceberg_integer(table->properties, UPKEEP_INTERVAL_PROPERTY, UPKEEP_INTERVAL_DEFAULT_MS);
    if (step->writer == NULL || !iceberg_writer_has_position_deletes(step->writer)) {
        return false;
    }
    /* A time in the future was written under a wrong clock. */
    return purged_ms <= 0 || purged_ms - UPKEEP_INTERVAL_DEFAULT_MS > now_ms ||
           (purged_ms <= table->current->timestamp_ms && now_ms - purged_ms >= interval_ms);
}

static enum status end_purge(struct upkeep *upkeep, const struct upkeep_step *step,
                             struct error *error)
{
    AUTO(iceberg_metadata_release) struct iceberg_metadata after = {0};
    char began[24];
    (void)snprintf(began, sizeof(began), "%" PRIu64, upkeep->began_ms);
    const struct table_property property = {UPKEEP_PURGED_PROPERTY, began};
    const struct table_change change = {.properties = &property, .property_count = 1};
    enum status status = catalog_commit(step->catalog, step->table, &change, &after, error);
    if (status == STATUS_OK) {
        *upkeep = (struct upkeep){0};
    }
    return status;
}

/* Whether a commit that has failed can never be applied: the head has moved, and not to it. */
static bool is_purge_void(const struct upkeep_step *step, const struct iceberg_snapshot *snapshot)
{
    AUTO(iceberg_metadata_release) struct iceberg_metadata now = {0};
    bool is_void = catalog_load(step->catalog, &now, &(struct error){0}) == STATUS_OK &&
                   now.current != NULL && now.current->sequence_number >= snapshot->sequence_number;
    bool has_parent = false; /* else it may have been applied, and have expired since */
    for (size_t i = 0; is_void && i < now.snapshot_count; i++) {
        is_void = now.snapshots[i].id != snapshot->id;
        has_parent |= now.snapshots[i].id == snapshot->parent_id;
    }
    return is_void && has_parent;
}

/* Rewrites some files. The manifest that records their removal has the least and the greatest value of
 * each column, so a last snapshot only drops that. EXISTS: nothing is left to do. */
static enum status purge_some(const struct upkeep *upkeep, const struct upkeep_step *step,
                              struct error *error)
{
    AUTO(iceberg_list_release) struct iceberg_list list = {0};
    AUTO(iceberg_metadata_release) struct iceberg_metadata after = {0};
    AUTO(json_release) struct json summary = {.compact = true};
    AUTO(buf_release) struct buf written = {0};
    const struct iceberg_metadata *table = step->table;
    struct storage storage = step->catalog->storage;
    storage.written = &written;
    const struct iceberg_io io = storage_io(&storage);
    struct iceberg_snapshot snapshot = {.id = (int64_t)(random_u64() >> 1 | 1),
                                        .parent_id = table->current->id,
                                        .sequence_number = table->last_sequence_number + 1};
    const struct iceberg_upsert upsert = {.table = table,
                                          .snapshot = &snapshot,
                                          .cache = step->cache,
                                          .may_rewrite = true,
                                          .purges_upto = upkeep->upto,
                                          .io = &io};
    enum status status = iceberg_list_read(&list, table->current->manifest_list, &io, error);
    size_t manifests = list.count;
    status = status == STATUS_OK ? iceberg_list_count(&list, table->current, &io, error) : status;
    status =
        status == STATUS_OK ? iceberg_list_upsert(&list, step->writer, &upsert, error) : status;
    if (status == STATUS_OK && written.size == 0 && list.count == manifests) {
        return STATUS_EXISTS;
    }
    status = status == STATUS_OK ? iceberg_list_write(&list, step->writer, &snapshot, &io, error)
                                 : status;
    if (status == STATUS_OK) {
        json_object_begin(&summary, NULL);
        iceberg_list_summarize(&list, step->writer, &snapshot, &summary);
        json_string(&summary, "engine-name", "weir");
        json_object_end(&summary);
        status = summary.failed ? error_set(error, STATUS_NO_MEMORY, "out of memory") : STATUS_OK;
    }
    bool is_sent = status == STATUS_OK;
    if (is_sent) {
        const struct table_change change = {.snapshot = &snapshot,
                                            .summary = buf_bytes(&summary.out)};
        snapshot.timestamp_ms =
            (int64_t)max_u64(clock_unix_ms(), (uint64_t)table->last_updated_ms + 1);
        status = catalog_commit(step->catalog, table, &change, &after, error);
    }
    if (status != STATUS_OK && (!is_sent || is_purge_void(step, &snapshot))) {
        storage_discard(&step->catalog->storage, &written);
    }
    return status;
}

enum status upkeep_run(struct upkeep *upkeep, const struct upkeep_step *step, struct error *error)
{
    CHECK(step->catalog->loads_all);
    int64_t now_ms = (int64_t)clock_unix_ms(), ids[EXPIRE_BATCH_MAX];
    if (!expire_is_on(step->table)) {
        return STATUS_OK;
    }
    bool expires = expire_choose(step->table, now_ms, ids) > 0;
    enum status status = expire_snapshots(step->catalog, step->table, 0, step->backlog, error);
    if (expires || status != STATUS_OK) {
        return status == STATUS_OK ? STATUS_MORE : status;
    }
    if (!is_purge_due(step, now_ms)) {
        *upkeep = (struct upkeep){0}; /* another worker may have ended it */
        return STATUS_OK;
    }
    if (upkeep->began_ms == 0) {
        *upkeep = (struct upkeep){(uint64_t)now_ms, step->table->last_sequence_number};
    }
    status = purge_some(upkeep, step, error);
    return status == STATUS_EXISTS ? end_purge(upkeep, step, error)
           : status == STATUS_OK   ? STATUS_MORE
                                   : status;
}
