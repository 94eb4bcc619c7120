/* With --ledgers, two shards are ledgers (A51, A52, A54). Some batches are snapshots, which raise the floor.
 * Others are the deletions of messages that the other ledger has stored. A restore must give each ledger
 * all that its last snapshot needs, and no deletion without its copy. */
#include "tests/sim/archive/world.h"

void ledgers_begin(void)
{
    world.ledgers[once_in(2)].ahead_ms = rng_below(&world.rng, CLOCKS_MS);
}

enum ledger_turn ledgers_turn(void)
{
    if (!world.has_ledgers || world.seed % 4 != 1 || world.is_quiet || world.restores == 0) {
        return TURN_ORDINARY;
    }
    return world.restores % 2 == 1 ? TURN_WITHOUT_CUTS : TURN_IDLE;
}

/* ---- leaders ---- */

uint64_t ledger_append_ms(uint32_t shard)
{
    struct ledger_model *ledger = &world.ledgers[shard];
    ledger->last_ms = max_u64(ledger->last_ms, world.now_ms + ledger->ahead_ms);
    return ledger->last_ms;
}

static uint64_t ledger_floor(uint32_t shard)
{
    const struct log *log = &world.logs[shard];
    return log->batches[log->commit]->floor;
}

static void append_snapshot(uint32_t shard)
{
    const struct log *log = &world.logs[shard];
    log_append(shard);
    struct batch *end = log->batches[log->end];
    uint32_t oldest = (uint32_t)min_u64(log_find(log, end->floor), log->end);
    uint32_t needed = (uint32_t)rng_between(&world.rng, oldest, log->end);
    end->floor = max_u64(end->floor, log->batches[needed]->h.base_offset);
}

static void append_deletion(uint32_t shard)
{
    struct ledger_model *ledger = &world.ledgers[shard];
    const struct log *log = &world.logs[shard], *target = &world.logs[1 - shard];
    if (!target->is_up) {
        return;
    }
    log_append(1 - shard);
    log_commit(1 - shard);
    const struct batch *copy = target->batches[target->commit];
    ledger->last_ms =
        max_u64(ledger->last_ms,
                archive_time_after_transfer(world.now_ms + ledger->ahead_ms, copy->h.append_ms));
    log_append(shard);
    log->batches[log->end]->copy = copy;
}

void ledger_run(uint32_t shard)
{
    if (once_in(40)) {
        append_snapshot(shard);
    }
    if (once_in(60)) {
        append_deletion(shard);
    }
}

void ledger_trim(uint32_t shard)
{
    struct ledger_model *ledger = &world.ledgers[shard];
    struct log *log = &world.logs[shard];
    bool is_disk_low = world.store_away_until_ms > world.now_ms && once_in(100);
    uint64_t limit = archive_ledger_trim_limit(ledger_floor(shard), log->told_end, is_disk_low);
    while (log->start + 1 < log->commit && batch_end(&log->batches[log->start + 1]->h) <= limit) {
        log->start++;
    }
    if (is_disk_low) {
        ledger->forced_start = batch_end(&log->batches[log->start]->h);
    }
}

/* ---- checks ---- */

void ledger_check_change(const struct archive_change *change, const struct archive_row *before)
{
    uint32_t shard = (uint32_t)change->shard;
    struct ledger_model *ledger = &world.ledgers[shard];
    seen[SEEN_FLOOR] += change->is_floor;
    if (change->kind != ARCHIVE_BEGIN) {
        return;
    }
    if (before->chain_ms != 0 && ledger->forced_start <= before->tip.end) {
        fail("A52: ledger %u has trimmed beyond its archive, although its disk was not low", shard);
    }
    if (before->chain_ms != 0 || change->tip.end != 0) { /* it is not protected until its upload */
        seen[SEEN_LEDGER_ANEW] += before->chain_ms != 0;
        ledger->anew_ms = world.now_ms;
        ledger->late_start = max_u64(ledger->late_start, change->tip.end);
        world.promised[shard] = NULL;
        world.safe_ms[shard] = 0;
    }
}

bool ledgers_may_be_lost(void)
{
    uint64_t anew_ms = max_u64(world.ledgers[0].anew_ms, world.ledgers[1].anew_ms);
    return world.restores < LINES - 1 && (anew_ms == 0 || world.state_ms > anew_ms + CLOCKS_MS);
}

void ledgers_note_loss(void)
{
    bool is_exact = world.cut_ms != 0 && world.state_index > 0;
    for (uint32_t shard = 0; shard < LEDGERS; shard++) {
        const struct log *log = &world.logs[shard];
        is_exact &= log->is_up && world.cut_ms < world.safe_ms[shard] &&
                    world.ledgers[shard].forced_start <= world.ledgers[shard].line_start;
    }
    for (uint32_t shard = 0; shard < LEDGERS; shard++) {
        world.ledgers[shard].highest_floor =
            max_u64(world.ledgers[shard].highest_floor, ledger_floor(shard));
        world.ledgers[shard].awaits_check = is_exact;
        world.ledgers[shard].restored = NULL;
    }
}

static void check_deletions(uint32_t shard)
{
    const struct ledger_model *ledger = &world.ledgers[shard], *target = &world.ledgers[1 - shard];
    for (const struct batch *batch = ledger->restored;
         batch != NULL && batch->h.base_offset >= ledger->line_start; batch = batch->before) {
        if (batch->copy != NULL && batch_end(&batch->copy->h) > batch_end(&target->restored->h)) {
            fail(
                "A54: ledger %u is restored with the deletion at offset %llx, and ledger %u without "
                "its copy",
                shard, (unsigned long long)batch->h.base_offset, 1 - shard);
        }
        seen[SEEN_RESTORED_TRANSFER] += batch->copy != NULL;
    }
}

void ledger_check_restored(const struct archive_row *row, const struct batch *tip)
{
    uint32_t shard = (uint32_t)row->shard;
    struct ledger_model *ledger = &world.ledgers[shard], *other = &world.ledgers[1 - shard];
    if (tip != NULL && row->first.offset > max_u64(tip->floor, ledger->late_start)) {
        fail("A51: ledger %u is restored from offset %llx on, but its snapshot needs %llx", shard,
             (unsigned long long)row->first.offset, (unsigned long long)tip->floor);
    }
    for (uint32_t i = 0; i < row->range_count; i++) {
        if (row->ranges[i].kind == ARCHIVE_DAMAGED) {
            fail("A61: ledger %u is restored with damage, although the store has lost nothing",
                 shard);
        }
    }
    ledger->restored = tip;
    if (ledger->awaits_check && tip != NULL && other->restored != NULL) {
        check_deletions(shard);
        check_deletions(1 - shard);
    }
    if (world.logs[1 - shard].is_up) {
        for (uint32_t i = 0; i < LEDGERS; i++) {
            const struct batch *restored = world.ledgers[i].restored;
            world.ledgers[i].line_start = restored != NULL ? batch_end(&restored->h) + 1 : 0;
        }
    }
}
