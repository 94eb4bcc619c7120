/* The table of shards, and the small things that a shard log is made of. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/minmax.h"
#include "broker/storage/log/private.h"

struct shard_log *shard_map_get(const struct idmap *map, uint64_t shard)
{
    struct idmap_node *node = idmap_find(map, shard);
    return node == NULL ? NULL : CONTAINER_OF(node, struct shard_log, by_id);
}

/* A STATE record has the epochs that DIR/epochs lacks, and one of those that it has. */
static uint32_t state_pairs(const struct shard_log *log)
{
    uint32_t pairs = log->history_count - (log->history_saved > 0 ? log->history_saved - 1 : 0);
    return pairs < JOURNAL_HISTORY_MAX ? pairs : JOURNAL_HISTORY_MAX;
}

/* Adds the log's history to the store's sums (1), or takes it out before it changes (-1). */
static void count_history(const struct shard_log *log, int sign)
{
    struct store *store = log->store;
    uint32_t unsaved =
        log->history_count - (uint32_t)min_u64(max_u64(log->history_saved, 1), log->history_count);
    store->state_bytes += (uint64_t)sign * journal_state_size(state_pairs(log));
    store->surplus_bytes += (uint64_t)sign * (journal_state_size(unsaved) - journal_state_size(0));
    store->long_histories += unsaved >= JOURNAL_HISTORY_MAX / 2 ? sign : 0;
}

enum status shard_log_new(struct store *store, uint64_t shard, struct shard_log **out)
{
    struct shard_log *log = calloc(1, sizeof(*log));
    if (log == NULL) {
        return STATUS_NO_MEMORY;
    }
    log->journal.id = shard;
    log->store = store;
    list_init(&log->link);
    list_init(&log->touched_link);
    list_init(&log->syncing_link);
    log->by_id.key = shard;
    if (!idmap_add(&store->map, &log->by_id)) {
        free(log);
        return STATUS_NO_MEMORY;
    }
    list_push(&store->shards, &log->link);
    count_history(log, 1);
    *out = log;
    return STATUS_OK;
}

void shard_log_free(struct shard_log *log)
{
    count_history(log, -1);
    idmap_remove(&log->store->map, &log->by_id);
    list_remove(&log->link);
    list_remove(&log->touched_link);
    list_remove(&log->syncing_link);
    for (uint32_t i = 0; i < log->segment_count; i++) {
        log_segment_drop(log->segment[i]);
    }
    free(log->segment);
    free(log->history);
    free(log->hole);
    free(log->arrivals);
    free(log->tail.entry);
    free(log->cached.entry);
    free(log);
}

enum status log_history_reserve(struct shard_log *log)
{
    return ARRAY_ROOM(log->history, log->history_count, log->history_capacity) ? STATUS_OK
                                                                               : STATUS_NO_MEMORY;
}

void log_history_note(struct shard_log *log, uint32_t epoch, uint64_t start)
{
    if (log->history_count > 0 && log->history[log->history_count - 1].epoch == epoch) {
        return;
    }
    CHECK(log->history_count < log->history_capacity);
    count_history(log, -1);
    log->history[log->history_count++] = (struct epoch_pair){.epoch = epoch, .start = start};
    count_history(log, 1);
}

void log_history_cut(struct shard_log *log, uint64_t end)
{
    count_history(log, -1);
    while (log->history_count > 0 && log->history[log->history_count - 1].start >= end) {
        log->history_count--;
    }
    log->history_saved = (uint32_t)min_u64(log->history_saved, log->history_count);
    log->history_saving = (uint32_t)min_u64(log->history_saving, log->history_count);
    count_history(log, 1);
}

/* How many epochs begin below `end`. */
static uint32_t history_below(const struct shard_log *log, uint64_t end)
{
    ARRAY_SEARCH(uint32_t, count, log->history_count, log->history[count].start < end);
    return count;
}

void log_history_trim(struct shard_log *log)
{
    uint32_t below = history_below(log, log->log_start);
    if (below <= 1) {
        return;
    }
    uint32_t drop = below - 1;
    count_history(log, -1);
    log->history_count -= drop;
    log->history_saved -= (uint32_t)min_u64(log->history_saved, drop);
    log->history_saving -= (uint32_t)min_u64(log->history_saving, drop);
    memmove(log->history, log->history + drop, log->history_count * sizeof(*log->history));
    count_history(log, 1);
}

enum status log_history_prepend(struct shard_log *log, const struct epoch_pair *pair,
                                uint32_t count)
{
    CHECK(log->history_saved == 0 && count > 0);
    uint32_t skip = 0;
    while (skip < log->history_count && log->history[skip].epoch <= pair[count - 1].epoch) {
        skip++;
    }
    uint32_t kept = log->history_count - skip;
    struct epoch_pair *joined = malloc(((size_t)count + kept) * sizeof(*joined));
    if (joined == NULL) {
        return STATUS_NO_MEMORY;
    }
    memcpy(joined, pair, count * sizeof(*joined));
    if (kept > 0) {
        memcpy(joined + count, log->history + skip, kept * sizeof(*joined));
    }
    count_history(log, -1);
    free(log->history);
    log->history = joined;
    log->history_count = log->history_capacity = count + kept;
    count_history(log, 1);
    return STATUS_OK;
}

void log_history_set_saved(struct shard_log *log, uint32_t count)
{
    CHECK(count <= log->history_count);
    count_history(log, -1);
    log->history_saved = count;
    count_history(log, 1);
}

uint32_t log_history_before(const struct shard_log *log, uint64_t end)
{
    uint32_t below = history_below(log, end);
    return below > 0 ? log->history[below - 1].epoch : 0;
}

enum status store_write_state(void *context, struct journal *journal)
{
    struct store *store = context;
    LIST_FOR_EACH (node, &store->shards) {
        struct shard_log *log = CONTAINER_OF(node, struct shard_log, link);
        if (!log->listed) {
            continue;
        }
        uint32_t skip = log->history_count - state_pairs(log);
        struct journal_state state = {
            .disk_gen = log->disk_gen,
            .promised = log->promised,
            .last = log->last,
            .log_start = log->log_start,
            .start_epoch = log_history_before(log, log->log_start),
            .control_below = log->control_below,
            .is_control_exact = log->is_control_exact,
            .starts_with_roll = log->roll_end == log->log_start + 1,
            .commit_hint = log->commit_hint,
            .uncertain = log->uncertain,
            .uncertain_end = log->uncertain_end,
            .seal_end = log->seal_end,
            .synced = log->durable.point,
            .segment_base = log->durable.segment_base,
            .segment_bytes = log->durable.segment_bytes,
            .last_at = log->durable.last_at,
            .history = log->history == NULL ? NULL : log->history + skip,
            .history_count = log->history_count - skip,
        };
        enum status status = journal_append_state(journal, &log->journal, &state);
        if (status != STATUS_OK) {
            return status;
        }
    }
    return STATUS_OK;
}

uint64_t store_state_bytes(void *context)
{
    const struct store *store = context;
    return store->state_bytes;
}

enum status log_segment_new(struct shard_log *log, uint64_t base, struct segment **out)
{
    struct segment *segment = calloc(1, sizeof(*segment));
    if (segment == NULL) {
        return STATUS_NO_MEMORY;
    }
    segment->shard = log->journal.id;
    segment->base = segment->end = base;
    segment->fd = -1;
    *out = segment;
    return STATUS_OK;
}

enum status log_segment_reserve(struct shard_log *log)
{
    return ARRAY_ROOM(log->segment, log->segment_count, log->segment_capacity) ? STATUS_OK
                                                                               : STATUS_NO_MEMORY;
}

void log_segment_free(struct segment *segment)
{
    segment_index_release(&segment->index);
    free(segment->hash);
    free(segment);
}

void log_segment_drop(struct segment *segment)
{
    segment->removed = true;
    open_segment_forget(segment);
    if (segment->refs == 0) {
        log_segment_free(segment);
    }
}

struct segment *log_segment_holding(const struct shard_log *log, uint64_t offset,
                                    uint32_t *out_index)
{
    ARRAY_SEARCH(uint32_t, low, log->segment_count, log->segment[low]->base <= offset);
    if (low == 0) {
        return NULL;
    }
    if (out_index != NULL) {
        *out_index = low - 1;
    }
    return log->segment[low - 1];
}

/* Keys never fall along a log: the next segment that begins with a good batch has no smaller one. */
uint64_t log_segment_first_key(const struct shard_log *log, uint32_t index, enum log_key key)
{
    while (index < log->segment_count && log->segment[index]->first_ms == 0) {
        index++;
    }
    if (index >= log->segment_count) {
        return UINT64_MAX;
    }
    const struct segment *segment = log->segment[index];
    return index_entry_key((struct index_entry){.ms = segment->first_ms,
                                                .ordinal_end = segment->first_ordinal_end,
                                                .created_max_ms = segment->first_created_max_ms},
                           key);
}

uint64_t log_segment_first_ms(const struct shard_log *log, uint32_t index)
{
    return log_segment_first_key(log, index, LOG_KEY_APPEND_MS);
}

void log_segment_note_first(struct segment *segment, struct index_entry first)
{
    segment->first_ms = first.ms;
    segment->first_ordinal_end = first.ordinal_end;
    segment->first_created_max_ms = first.created_max_ms;
}

struct shard_log *store_find_shard(struct store *store, uint64_t shard)
{
    CHECK_HOME(store->home);
    return shard_map_get(&store->map, shard);
}

struct shard_log *store_next_shard(struct store *store, struct shard_log *log)
{
    CHECK_HOME(store->home);
    struct list *next = log == NULL ? store->shards.next : log->link.next;
    return next == &store->shards ? NULL : CONTAINER_OF(next, struct shard_log, link);
}

enum status store_create_shard(struct store *store, uint64_t shard, uint32_t disk_gen,
                               uint32_t promised, struct shard_log **out, uint64_t *out_lsn)
{
    CHECK_HOME(store->home);
    struct shard_log *log = shard_map_get(&store->map, shard);
    if (log != NULL) {
        *out = log;
        return STATUS_EXISTS;
    }
    if (store->out != STATUS_OK) {
        return store->out;
    }
    enum status status = shard_log_new(store, shard, &log);
    if (status != STATUS_OK) {
        return status;
    }
    log->disk_gen = disk_gen;
    log->promised = promised;
    struct journal_span span;
    status =
        journal_append(store->journal, &log->journal, JOURNAL_CREATE, disk_gen, promised, 0, &span);
    if (status != STATUS_OK) {
        shard_log_free(log);
        return status;
    }
    log->listed = true;
    *out = log;
    *out_lsn = span.lsn;
    return STATUS_OK;
}

enum status store_delete_shard(struct store *store, struct shard_log *log, bool quarantine,
                               uint64_t *out_lsn)
{
    CHECK_HOME(store->home);
    enum status status = log_ops_reserve(store, log->segment_count + 1);
    if (status == STATUS_OK) {
        status = store->out;
    }
    struct journal_span span;
    if (status == STATUS_OK) {
        status = journal_append(store->journal, &log->journal, JOURNAL_DELETE, 0,
                                quarantine ? 1 : 0, 0, &span);
    }
    if (status != STATUS_OK) {
        return status;
    }
    struct op op = {
        .type = OP_CLOSE, .lsn = span.lsn, .position = span.position, .shard = log->journal.id};
    for (uint32_t i = 0; i < log->segment_count; i++) {
        op.segment = log->segment[i];
        log_ops_push(store, &op);
    }
    op.segment = NULL;
    op.type = quarantine ? OP_QUARANTINE : OP_REMOVE;
    log_ops_push(store, &op);
    log_reads_cancel(store, log);
    log_checks_cancel(store, log);
    shard_log_free(log);
    *out_lsn = span.lsn;
    return STATUS_OK;
}
