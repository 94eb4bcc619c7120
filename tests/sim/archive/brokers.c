#include "base/array.h"
#include "tests/sim/archive/world.h"

enum { EMPTY_SHIFT = 40, SLOW_BATCHES = 10 };

/* ---- batches ---- */

static uint64_t point_key(uint64_t shard, uint64_t end, uint32_t crc)
{
    return idmap_mix(idmap_mix(shard) + end) + crc;
}

struct batch *batch_at(uint64_t shard, uint64_t end, uint32_t crc)
{
    struct idmap_node *node = idmap_find(&world.batches, point_key(shard, end, crc));
    return node == NULL ? NULL : CONTAINER_OF(node, struct batch, by_point);
}

static struct batch *keep(const struct batch *batch)
{
    struct batch *kept = batch_at(batch->h.shard, batch_end(&batch->h), batch->h.header_crc);
    if (kept == NULL) {
        kept = malloc(sizeof(*kept));
        CHECK(kept != NULL);
        *kept = *batch;
        kept->by_point.key = point_key(batch->h.shard, batch_end(&batch->h), batch->h.header_crc);
        CHECK(idmap_add(&world.batches, &kept->by_point));
    }
    return kept;
}

static void make_data(struct batch_slot slot, struct batch *out)
{
    struct batch_builder builder = {0};
    uint64_t data = rng_next(&world.rng);
    const struct record record = {.key = bytes_of("k", 1), .data = bytes_of(&data, sizeof(data))};
    for (uint64_t count = rng_between(&world.rng, 1, 4); count > 0; count--) {
        CHECK(batch_builder_add(&builder, &record) == STATUS_OK);
    }
    struct bytes bytes = batch_builder_finish(&builder, 0, 0, 0);
    memcpy(out->bytes, bytes.data, bytes.size);
    slot.ordinals = 2 * builder.count;
    slot.created_ms = slot.append_ms - data % 100000;
    batch_builder_release(&builder);
    batch_assign(out->bytes, &slot, &out->h);
}

/* In every fifth seed, shards become Kafka's partitions after a few batches. */
static struct batch_tally tally_of(const struct batch_header *before)
{
    bool begins = world.seed % 5 == 4 && !world.has_ledgers && !before->has_ordinals &&
                  batch_end(before) >= 20;
    return begins ? batch_tally_begin(before->generation) : batch_tally_of(before);
}

static void append(uint32_t shard, enum batch_control control)
{
    struct log *log = &world.logs[shard];
    struct batch batch = {.before = log->batches[log->end], .floor = log->batches[log->end]->floor};
    const struct batch_slot slot = {.shard = shard_id(shard),
                                    .base_offset = batch_end(&batch.before->h),
                                    .append_ms =
                                        world.has_ledgers ? ledger_append_ms(shard) : world.now_ms,
                                    .epoch = log->epoch,
                                    .prev_crc = batch.before->h.header_crc,
                                    .generation = log->generation,
                                    .before = tally_of(&batch.before->h)};
    if (control == BATCH_SEAL) {
        batch_make_seal(&slot, batch.bytes, &batch.h);
    } else if (control == BATCH_LINEAGE) {
        batch_make_epoch_start(&(struct epoch_start){.epoch = log->epoch, .lineage = true}, &slot,
                               batch.bytes, &batch.h);
    } else {
        make_data(slot, &batch);
    }
    CHECK(log->end + 1 < LOG_BATCHES);
    log->batches[++log->end] = keep(&batch);
}

/* ---- logs ---- */

static uint64_t offset_at(const struct log *log, uint32_t position)
{
    return batch_end(&log->batches[position]->h);
}

uint32_t log_find(const struct log *log, uint64_t offset)
{
    ARRAY_SEARCH(uint32_t, at, log->commit + 1, at == 0 || offset_at(log, at) <= offset);
    return at;
}

uint32_t log_start_of(const struct log *log, uint32_t replica)
{
    uint32_t more = replica == SLOW_FOLLOWER ? SLOW_BATCHES : 0;
    return log->start > log->installed + more ? log->start - more : log->installed;
}

static void begin_at(uint32_t shard, uint64_t offset)
{
    struct log *log = &world.logs[shard];
    log->batches[0] = keep(&(struct batch){.h = {.shard = shard_id(shard), .base_offset = offset}});
    log->installed = log->start = log->commit = log->end = 0;
}

void log_create(uint32_t shard)
{
    begin_at(shard, 0);
    world.logs[shard].is_up = true;
    log_elect(shard);
}

void log_append(uint32_t shard)
{
    if (world.logs[shard].is_up && !world.logs[shard].is_sealed) {
        append(shard, BATCH_CONTROL_NONE);
    }
}

void log_commit(uint32_t shard)
{
    for (struct log *log = &world.logs[shard]; log->commit < log->end;) {
        log->batches[++log->commit]->commit_ms = world.now_ms;
    }
}

void log_seal(uint32_t shard)
{
    append(shard, BATCH_SEAL);
    log_commit(shard);
    world.logs[shard].is_sealed = true;
}

void log_elect(uint32_t shard)
{
    struct log *log = &world.logs[shard];
    log->end = log->commit;
    log->epoch++;
    log->told_end = 0;
}

void log_trim(uint32_t shard)
{
    if (world.has_ledgers) {
        ledger_trim(shard);
        return;
    }
    struct log *log = &world.logs[shard];
    uint64_t limit = archive_trim_limit(offset_at(log, log->commit), log->told_end);
    while (log->start + 1 < log->commit) {
        const struct batch *next = log->batches[log->start + 1];
        bool is_old = next->h.append_ms + LOCAL_MS < world.now_ms;
        if (!is_expired(next) && (!is_old || batch_end(&next->h) > limit)) {
            break;
        }
        log->start++;
    }
}

static void write_lineage(uint32_t shard)
{
    world.logs[shard].generation++;
    world.logs[shard].installed = world.logs[shard].start;
    append(shard, BATCH_LINEAGE);
    log_commit(shard);
}

void log_recover(uint32_t shard)
{
    struct log *log = &world.logs[shard];
    struct archive_row *row = &world.cluster.rows[shard];
    if (row->state != ARCHIVE_ACTIVE || log->is_sealed) {
        return;
    }
    log->commit = (uint32_t)rng_between(&world.rng, log->start, log->commit);
    if (archive_row_recover(row, ++world.cluster.lease)) {
        const struct batch *tip = batch_at(row->shard, row->tip.end, row->tip.crc);
        while (offset_at(log, log->commit) < batch_end(&tip->h)) {
            log->start = ++log->commit;
            seen[SEEN_RECOVERY_AT_TIP]++;
        }
    }
    controllers_changed(row);
    note("shard %u is recovered at %llu", shard, (unsigned long long)offset_at(log, log->commit));
    const struct batch **promised = &world.promised[shard];
    if (*promised != NULL && batch_end(&(*promised)->h) > offset_at(log, log->commit)) {
        *promised = log->batches[log->commit];
    }
    log_elect(shard);
    write_lineage(shard);
}

void log_resume(const struct archive_row *row)
{
    uint32_t shard = (uint32_t)row->shard;
    struct log *log = &world.logs[shard];
    const struct batch *tip =
        row->chain_ms == 0 ? NULL : batch_at(row->shard, row->tip.end, row->tip.crc);
    if (tip == NULL && row->chain_ms != 0 && world.has_losses) { /* its last batch is lost */
        tip = keep(&(struct batch){.h = {.shard = row->shard, .base_offset = row->tip.end}});
    }
    check_restored(row, tip);
    if (world.has_ledgers) {
        ledger_check_restored(row, tip);
    }
    begin_at(shard, (uint64_t)(log->generation + 1) << EMPTY_SHIFT);
    for (const struct batch *batch = tip; batch != NULL && batch->before != NULL;
         batch = batch->before) {
        log->commit++;
    }
    log->installed = log->start = log->commit;
    for (uint32_t at = log->commit; tip != NULL; tip = tip->before) {
        log->batches[at--] = batch_at(row->shard, batch_end(&tip->h), tip->h.header_crc);
    }
    log_elect(shard);
    log->is_up = true;
    log->is_sealed = row->tip.is_sealed;
    if (!log->is_sealed) {
        write_lineage(shard);
    }
    if (!log->is_sealed && shard == 0 && world.cluster.shard_count > 1 && !world.has_ledgers) {
        log_seal(shard);
    }
}

/* ---- calls ---- */

static enum status fetch(void *context, uint64_t shard, uint32_t replica, uint64_t offset,
                         uint32_t max_bytes, struct buf *out, struct error *error)
{
    const struct log *log = &world.logs[(uint32_t)shard];
    if (!task_send(context, error)) {
        return STATUS_UNAVAILABLE;
    }
    if (!log->is_up || offset < offset_at(log, log_start_of(log, replica))) {
        return task_receive(context, log->is_up ? STATUS_EXPIRED : STATUS_UNAVAILABLE, error);
    }
    uint64_t end = archive_fetch_end(offset_at(log, log->commit), offset_at(log, log->end));
    uint64_t most = out->size + min_u64(max_bytes, rng_between(&world.rng, 1, 2000));
    for (uint32_t at = log_find(log, offset);
         at <= log->end && offset_at(log, at) <= end && out->size < most; at++) {
        const struct batch *batch = log->batches[at];
        CHECK(buf_append(out, batch->bytes, batch_bytes(&batch->h)) == STATUS_OK);
    }
    return task_receive(context, STATUS_OK, error);
}

static enum status extent(void *context, uint64_t shard, uint32_t replica,
                          struct archive_range *out, struct error *error)
{
    const struct log *log = &world.logs[(uint32_t)shard];
    if (!task_send(context, error) || !log->is_up) {
        return task_receive(context, STATUS_UNAVAILABLE, error);
    }
    *out = (struct archive_range){.begin = offset_at(log, log_start_of(log, replica)),
                                  .end = offset_at(log, log->commit)};
    return task_receive(context, STATUS_OK, error);
}

static enum status tell(void *context, const struct archive_row *row,
                        const struct archive_tip *probe, struct archive_log *out,
                        struct error *error)
{
    struct log *log = &world.logs[(uint32_t)row->shard];
    if (!task_send(context, error) || !log->is_up) {
        return task_receive(context, STATUS_UNAVAILABLE, error);
    }
    const struct archive_tip *tip = probe != NULL ? probe : &row->tip;
    const struct batch_header *start = &log->batches[log->start]->h;
    uint32_t at = log_find(log, tip->end) - 1;
    *out = (struct archive_log){
        .start = {.end = batch_end(start), .epoch = start->epoch, .crc = start->header_crc},
        .commit = offset_at(log, log->commit),
        .pending_bytes = (log->commit - at) * UINT64_C(256 * 1024), /* as if they were large */
        .seal_end = log->is_sealed ? offset_at(log, log->commit) : 0,
        .floor = log->batches[log->commit]->floor,
        .generation = log->generation,
        .has_tip = at >= log->start && offset_at(log, at) == tip->end &&
                   log->batches[at]->h.header_crc == tip->crc};
    if (probe == NULL && row->chain_ms != 0 && out->has_tip) {
        log->told_end = tip->end;
    }
    return task_receive(context, STATUS_OK, error);
}

void brokers_connect(struct archive_io *io)
{
    io->fetch = fetch;
    io->extent = extent;
    io->tell = tell;
}

void brokers_release(void)
{
    IDMAP_FOR_EACH (node, &world.batches) {
        idmap_remove(&world.batches, node);
        free(CONTAINER_OF(node, struct batch, by_point));
    }
}
