/* What must hold, judged by the controllers' database and the shards' records.
 *
 * L  No callback begins without the lease, after a stop, or during a pause.
 * O  A shard's callbacks come one at a time, its records in order and after its parents'.
 * C  No checkpoint passes a record that no callback has processed.
 * N  LATEST includes all that is put after the open; a time excludes all that came before it.
 * S  Records that are skipped are reported, and only then.
 * A  Every shard advances. A worker that cannot read says so, and does not keep its shards.
 * M  Records take no more memory than prefetch_bytes.
 * T  A transfer that makes progress is not timed out. */
#include "tests/sim/lease/consumer/sim.h"

enum { REPORT_WITHIN_MS = 30000, SHARD_BYTES_MIN = 256 * 1024 };

void check_callback(const struct host *host, const struct weir_lease *lease, enum core_job job)
{
    struct db_application app;
    struct db_lease row;
    size_t at = world_shard(sim.w, lease->core.shard);
    const struct tenure *tenure = &host->tenure[at];
    if (sim.w->now_ms < tenure->busy_until_ms ||
        (job != JOB_INITIALISED && tenure->lease != lease)) {
        violate(sim.w, "O", "job %d of shard %zu is out of order", job, at);
    }
    if (job <= JOB_SHUTDOWN && sim.w->track[at].gone_ms == 0 &&
        (!db_application_find(sim.w->db, "app", &app) ||
         !db_lease_get(sim.w->db, app.id, lease->core.shard, &row) ||
         row.counter != lease->core.counter)) {
        violate(sim.w, "L", "job %d of shard %zu began without its lease", job, at);
    }
    if (job <= JOB_ENDED && host->is_stopping) {
        violate(sim.w, "L", "job %d of shard %zu began after the stop", job, at);
    }
    if ((job == JOB_RECORDS || job == JOB_ENDED) && (host->is_paused || tenure->is_paused)) {
        violate(sim.w, "L", "job %d of shard %zu began during a pause", job, at);
    }
}

static void check_passed(size_t at, uint32_t from, uint32_t to, bool is_reported)
{
    struct shard_log *log = sim.log[at];
    for (uint32_t i = from; i < to; i++) {
        if (log->item[i].is_wanted && !log->item[i].is_seen &&
            (i >= log->expired || !is_reported)) {
            violate(sim.w, i < log->expired ? "S" : "O", "record %u of shard %zu was skipped", i,
                    at);
        }
        log->item[i].is_seen = true;
    }
}

/* Returns whether anything has expired in them. */
static bool check_ancestors(size_t at, bool is_reported) /* NOLINT(misc-no-recursion) */
{
    bool has_expired = false;
    for (uint32_t i = 0; i < sim.w->track[at].parent_count; i++) {
        size_t parent = world_shard(sim.w, sim.w->track[at].parent[i]);
        check_passed(parent, 0, sim.log[parent]->item_count, is_reported);
        has_expired |= check_ancestors(parent, is_reported) || sim.log[parent]->first_kept > 0;
    }
    return has_expired;
}

void check_delivery(struct tenure *tenure, const struct weir_delivery *delivery)
{
    size_t at = world_shard(sim.w, tenure->lease->core.shard);
    struct shard_log *log = sim.log[at];
    uint32_t first = get_u32(delivery->records[0].data);
    bool has_expired =
        (tenure->next == 0 && check_ancestors(at, delivery->skipped)) || log->first_kept > 0;
    bool has_gap = tenure->next != 0 && first > tenure->next;
    if (delivery->skipped ? !has_expired : has_gap) {
        violate(sim.w, "S", "`skipped` is wrong at record %u of shard %zu", first, at);
    }
    if (log->item[first].arrival_ms < sim.from_ms) {
        violate(sim.w, "N", "record %u of shard %zu is from before the start", first, at);
    }
    check_passed(at, tenure->next, first, delivery->skipped);
    for (uint32_t i = 0; i < delivery->count; i++) {
        if (first < tenure->next || get_u32(delivery->records[i].data) != first + i) {
            violate(sim.w, "O", "the records of shard %zu are out of order", at);
        }
        log->item[first + i].is_seen = true;
    }
    tenure->next = first + (uint32_t)delivery->count;
}

static void check_position(const struct db_lease *row)
{
    size_t at = world_shard(sim.w, row->shard);
    struct shard_log *log = sim.log[at];
    const struct mark mark =
        mark_at(row->checkpoint.type == DB_SHARD_END ? UINT64_MAX : row->checkpoint.offset,
                row->checkpoint.sub_sequence);
    for (; log->checkpointed < log->item_count; log->checkpointed++) {
        const struct item *item = &log->item[log->checkpointed];
        if (mark_compare(mark_at(item->offset, item->sub), mark) >= 0) {
            break;
        }
        if (item->is_wanted && !item->is_processed && log->checkpointed >= log->expired) {
            violate(sim.w, log->has_position || sim.from == WEIR_TRIM_HORIZON ? "C" : "N",
                    "a checkpoint passed the unprocessed record %u of shard %zu", log->checkpointed,
                    at);
        }
    }
    log->has_position = true;
}

void check_before(struct world *w)
{
    (void)w;
}

void check_after(struct world *w)
{
    struct db_lease row;
    const struct db_lease_keys *keys = &db_changes(w->db)->leases;
    for (size_t i = 0; i < keys->count; i++) {
        if (!db_lease_get(w->db, keys->key[i].application, keys->key[i].shard, &row)) {
            continue;
        }
        struct track *track = &w->track[world_shard(w, row.shard)];
        w->moves += track->worker != 0 && row.worker != 0 && row.worker != track->worker;
        track->worker = row.worker;
        note(w, "shard %td: worker %u, checkpoint %d at %u", track - w->track, (unsigned)row.worker,
             row.checkpoint.type, (unsigned)row.checkpoint.offset);
        if (row.checkpoint.type >= DB_AT_OFFSET) {
            check_position(&row);
        } else if (row.checkpoint.type == DB_TRIM_HORIZON &&
                   (row.flags & DB_LEASE_FROM_FIRST) != 0 && sim.log[track - w->track] != NULL) {
            sim.log[track - w->track]->has_position = true;
        }
    }
}

size_t check_unfinished(void)
{
    for (size_t at = 0; at < sim.w->shard_count; at++) {
        const struct shard_log *log = sim.log[at];
        if (log->item_count > max_u64(log->checkpointed, log->expired) &&
            log->item[log->item_count - 1].is_wanted) {
            return at;
        }
    }
    return SHARDS_MAX;
}

static uint64_t memory_of(struct weir_records *records)
{
    const struct records_block *block = CONTAINER_OF(records, struct records_block, records);
    return block->batches.size + block->decoded.plain_size +
           block->decoded.count * sizeof(struct weir_read_record);
}

/* What is in a callback or in the reader may stem from when the worker had fewer shards, or
 * the shard a larger loan. The core checks that the loans fit into the other half of the memory. */
static void check_memory(const struct host *host, const struct weir_lease *lease)
{
    uint64_t all = 0, waiting = 0, divided = host->prefetch_bytes / 2;
    LIST_FOR_EACH (node, &lease->core.batches) {
        waiting = all;
        all += memory_of(CONTAINER_OF(node, struct fetched, core.node)->records);
    }
    if (lease->reader != NULL) {
        all += lease->reader->ready != NULL ? memory_of(lease->reader->ready) : 0;
        LIST_FOR_EACH (node, &lease->reader->undecoded) {
            all += CONTAINER_OF(node, struct records_block, node)->batches.size;
        }
    }
    if (all > max_u64(divided / host->fewest_leases + divided, SHARD_BYTES_MIN) ||
        waiting > divided / host->consumer->core.lease_count + lease->core.loan_bytes) {
        violate(sim.w, "M", "a shard holds %u bytes", (unsigned)all);
    }
}

static bool reaches_a_broker(const struct host *host)
{
    for (uint32_t i = 0; i < BROKERS; i++) {
        if (host->connection[i].reach == REACHED && sim.broker[i].alive) {
            return true;
        }
    }
    return false;
}

void check_host(struct host *host)
{
    struct weir_error trouble;
    uint64_t now = sim.w->now_ms;
    if (host->consumer == NULL || host->consumer->core.lease_count == 0) {
        return;
    }
    host->fewest_leases = (uint32_t)min_u64(host->fewest_leases, host->consumer->core.lease_count);
    if (now % 200 != 0) {
        return;
    }
    weir_consumer_trouble(host->consumer, &trouble);
    LIST_FOR_EACH (node, &host->consumer->core.leases) {
        const struct weir_lease *lease = CONTAINER_OF(node, struct weir_lease, core.node);
        struct tenure *tenure = &host->tenure[world_shard(sim.w, lease->core.shard)];
        check_memory(host, lease);
        if (tenure->lease == NULL || tenure->silent_since_ms == 0 || trouble.status != WEIR_OK ||
            reaches_a_broker(host) || lease->core.reader != READER_FETCHING ||
            lease->core.job != JOB_NONE) {
            tenure->silent_since_ms = now;
        } else if (now > tenure->silent_since_ms + REPORT_WITHIN_MS) {
            violate(sim.w, "A", "a worker reaches no broker, and reports no trouble");
        }
    }
}
