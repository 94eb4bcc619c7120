/* Keeps a shard's row up with its log: pieces, retention, repairs and marks. Each step first decides
 * from the row as it is known; if something is to be done, it takes the lease and decides again. */
#include "apps/archivist/core/internal.h"
#include "apps/archivist/core/salvage.h"
#include "base/check.h"
#include "base/idmap.h"

enum { PIECE_MS_MAX = 6 * 3600 * 1000, REPAIR_MS_MAX = 3600 * 1000, MARK_AHEAD_MS = 60000 };
enum { LONG_REPAIR_PIECES = 10000, TURN_RESERVED_MS = 30000, PIECES_PER_LOOK = 16 };

static const struct bytes none = {0};

/* ---- pieces ---- */

/* A head that reaches only what has expired is not needed to go on. */
static enum status open_for_append(struct archive_job *job, struct tree **out)
{
    const struct archive_row *row = &job->row;
    enum status status = tree_open(job, &row->head, false, out);
    if (!job_is_damage(status)) {
        return status;
    }
    if (row->first.offset < row->head.end) {
        archive_report(job, (*out)->damage);
        return status;
    }
    tree_free(out);
    return tree_open(job, &(struct archive_object){0}, false, out);
}

enum status upload_piece(struct archive_job *job, struct chain *chain)
{
    const struct archive_tip before = job->row.tip;
    CHECK(job_has_lease(job) && chain->batches.size > 0 && chain->tip.end > before.end);
    struct archive_object piece = {.begin = before.end, .end = chain->tip.end};
    chain->tip.pieces = before.pieces + 1;
    job->tenure->attempt += ARCHIVE_MUTANT(NAME_REUSED) ? 0 : 1;
    AUTO(tree_free) struct tree *tree = NULL;
    enum status status = open_for_append(job, &tree);
    if (status == STATUS_OK) {
        status = job_fail(job, archive_piece_finish(&chain->batches, chain->tip.ordinal_end != 0),
                          "a piece");
    }
    if (status == STATUS_OK) {
        status = job_put_object(job, ARCHIVE_PIECE, buf_bytes(&chain->batches), &piece);
    }
    status = status == STATUS_OK ? tree_append(tree, &piece, &before, chain) : status;
    return status == STATUS_OK ? tree_commit(tree, &chain->tip, chain->lineage) : status;
}

/* When the oldest batch that is in no piece was appended. */
static enum status learn_pending_ms(struct archive_job *job)
{
    struct archive_tenure *tenure = job->tenure;
    if (tenure->pending_ms != 0 && tenure->pending_from == job->row.tip.end) {
        tenure->pending_ms = min_u64(tenure->pending_ms, job->view.now_ms);
        return STATUS_OK;
    }
    AUTO(buf_release) struct buf batch = {0};
    struct batch_header h;
    enum status status = job->io->fetch(job->io->context, job->row.shard, ARCHIVE_LEADER,
                                        job->row.tip.end, 1, &batch, &job->error);
    bool is_known = status == STATUS_OK && batch_header_decode(buf_bytes(&batch), &h) == STATUS_OK;
    tenure->pending_from = job->row.tip.end;
    tenure->pending_ms = is_known ? min_u64(h.append_ms, job->view.now_ms) : 0;
    return status;
}

/* A floor waits for a piece (A51, A52), and so does a base behind a SEAL (A56). */
static bool piece_is_awaited(const struct archive_job *job, const struct archive_log *log)
{
    return max_u64(max_u64(log->floor, job->tenure->floor.commit), log->awaited_end) >
           job->row.tip.end;
}

/* Shards are looked at four times within `lag`. A pack with erased records goes only when its other
 * shards have their pieces too. */
static bool piece_is_due(const struct archive_job *job, const struct archive_log *log)
{
    const struct archive_view *view = &job->view;
    uint64_t pending_ms = job->tenure->pending_ms;
    uint64_t age_ms = pending_ms != 0 && view->now_ms > pending_ms ? view->now_ms - pending_ms : 0;
    return log->pending_bytes >= archive_piece_room(false) || log->seal_end != 0 ||
           log->generation > job->row.tip.generation || piece_is_awaited(job, log) ||
           (pending_ms != 0 && pending_ms < view->erased_ms) ||
           (log->deleted_end > job->row.tip.end && age_ms >= view->lag_ms * 3 / 4) ||
           (log->pending_bytes >= ARCHIVE_PIECE_BYTES_MIN &&
            (age_ms >= view->lag_ms * 3 / 4 || job->tenure->safe_ms < view->flush_ms)) ||
           age_ms >= min_u64(PIECE_MS_MAX, min_u64(view->local_ms, view->retention_ms) / 2);
}

/* Packs may have the records that the log has lost. If so, their batches replace the chain. Only
 * without a forced recovery since the tip, because packs also have what that gave up. */
static enum status prefer_packs(struct archive_job *job, struct chain *chain)
{
    AUTO(archive_packs_release) struct archive_packs packs = {0};
    AUTO(copies_release) struct copies copies = {.job = job};
    AUTO(chain_release) struct chain packed = {.tip = job->row.tip, .ends_at_cut = true};
    enum status status = packs_load_shard(job, &packs);
    status = status == STATUS_OK ? copies_add_packs(&copies, &packs) : status;
    for (size_t i = 0; status == STATUS_OK && i < copies.count && !packed.is_full; i++) {
        const struct copy *copy = &copies.all[i];
        size_t from = packed.batches.size;
        if (copy->object.begin > packed.tip.end || copy->object.end <= packed.tip.end ||
            copies_line_of(&copies, copy) != job->view.line) {
            continue;
        }
        status = copies_get(&copies, copy, &packed.batches);
        status = job_is_damage(status) ? STATUS_OK : status;
        status_ignore(chain_take(&packed, job->row.shard, from, chain->tip.end),
                      "it keeps what continues the tip");
    }
    if (status == STATUS_OK && (packed.tip.end > chain->filler_begin || packed.is_full)) {
        const struct chain fetched = *chain;
        *chain = packed;
        packed = fetched;
    }
    return status;
}

static enum status upload(struct archive_job *job, const struct archive_log *log)
{
    AUTO(chain_release) struct chain chain = {.tip = job->row.tip, .ends_at_cut = true};
    enum status status = chain_fetch(job, &chain, UINT64_MAX);
    if (status == STATUS_STALE) {
        archive_report(job, (struct archive_range){ARCHIVE_FORK, job->row.tip.end, log->commit});
    }
    if (status == STATUS_OK && chain.has_filler && log->generation == job->row.tip.generation) {
        status = prefer_packs(job, &chain);
    }
    if (status != STATUS_OK || chain.batches.size == 0) {
        return status;
    }
    status = job->io->await_state(job->io->context, &job->error);
    status = status == STATUS_OK ? upload_piece(job, &chain) : status;
    if (status == STATUS_OK && (chain.tip.end >= log->commit || chain.tip.is_sealed)) {
        job->tenure->safe_ms = job->view.now_ms;
    }
    return status == STATUS_OK ? STATUS_MORE : status;
}

/* ---- where log and archive meet ---- */

/* The chain has not begun, or brokers have dropped what would continue it (A8). */
static enum status meet_log(struct archive_job *job, const struct archive_log *log)
{
    const struct archive_row *row = &job->row;
    struct archive_change change = {.kind = ARCHIVE_BEGIN, .tip = log->start};
    if (!job_has_lease(job)) {
        return job_take(job);
    }
    if (job->view.is_ledger && row->chain_ms != 0 && log->floor == 0) {
        return error_set(&job->error, STATUS_UNAVAILABLE, "the ledger has not told its floor yet");
    }
    if (job->view.is_ledger && log->floor >= log->start.end) { /* A52: it lacks nothing */
        enum status status = job_change(job, change, none);
        return status == STATUS_OK ? STATUS_MORE : status;
    }
    if (row->chain_ms != 0 && archive_row_range(row, ARCHIVE_GAP, row->tip.end) == NULL &&
        job->view.old_line_count > 0) { /* a restored row may have found no head to adopt */
        uint64_t end = row->tip.end;
        enum status status = repair_extend(job, log->start.end, NULL);
        if (status != STATUS_OK || row->tip.end > end) {
            return status == STATUS_OK ? STATUS_MORE : status;
        }
    }
    if (row->tip.last_ms != 0 && row->tip.last_ms >= job_cutoff_ms(&job->view)) {
        change.kind = ARCHIVE_JUMP;
    }
    if (change.kind == ARCHIVE_JUMP && archive_row_range(row, ARCHIVE_LOST, row->tip.end) == NULL) {
        archive_report(job, (struct archive_range){ARCHIVE_GAP, row->tip.end, log->start.end});
        return error_set(&job->error, STATUS_STALE,
                         "brokers have dropped the offsets %llu to %llu, which are not archived",
                         (unsigned long long)row->tip.end, (unsigned long long)log->start.end - 1);
    }
    enum status status = job_change(job, change, none);
    return status == STATUS_OK ? STATUS_MORE : status;
}

/* Keeps a floor until first has followed it, or a busy log's would never be old enough. */
static void note_floor(struct archive_job *job, const struct archive_log *log)
{
    struct archive_floor *floor = &job->tenure->floor;
    if (floor->offset == 0 && log->floor > job->row.first.offset && log->floor <= log->commit &&
        log->floor != job->tenure->followed_floor) {
        *floor = (struct archive_floor){
            .offset = log->floor, .commit = log->commit, .seen_ms = job->view.now_ms};
    }
}

/* A16: first follows a topic's floor as far as pieces have it. OK: it is there already. */
static enum status follow_deletion(struct archive_job *job, const struct archive_log *log)
{
    const struct archive_row *row = &job->row;
    const struct archive_start first = {.offset = min_u64(log->deleted_end, row->tip.end),
                                        .ordinal =
                                            min_u64(log->deleted_ordinal, row->tip.ordinal_end)};
    bool is_higher = first.offset > row->first.offset ||
                     (first.offset == row->first.offset && first.ordinal > row->first.ordinal);
    if (!is_higher || row->chain_ms == 0) {
        return STATUS_OK;
    }
    if (!job_has_lease(job)) {
        return job_take(job);
    }
    enum status status =
        job_change(job, (struct archive_change){.kind = ARCHIVE_TRIM, .first = first}, none);
    return status == STATUS_OK ? STATUS_MORE : status;
}

/* A repair can take over new pieces, but no other change of the row. */
static enum status look_at_log(struct archive_job *job, bool only_appends)
{
    const struct archive_row *row = &job->row;
    struct archive_log log;
    enum status status = job->io->tell(job->io->context, row, NULL, &log, &job->error);
    status = status == STATUS_OK && !only_appends ? follow_deletion(job, &log) : status;
    if (status != STATUS_OK) {
        return status;
    }
    job->tenure->pending_bytes = row->tip.is_sealed ? 0 : log.pending_bytes;
    note_floor(job, &log);
    if ((row->tip.is_sealed && !piece_is_awaited(job, &log)) ||
        (row->chain_ms != 0 && log.has_tip && log.commit == row->tip.end)) {
        job->tenure->safe_ms = job->view.now_ms;
        return STATUS_OK;
    }
    if (row->chain_ms == 0 || row->tip.end < log.start.end) {
        return only_appends ? STATUS_OK : meet_log(job, &log);
    }
    if (log.commit < row->tip.end) {
        return error_set(&job->error, STATUS_UNAVAILABLE,
                         "the shard's leader has committed less than is archived");
    }
    if (!job_parents_are_archived(job)) {
        return STATUS_OK;
    }
    status = learn_pending_ms(job);
    if (status != STATUS_OK || (log.has_tip && !piece_is_due(job, &log))) {
        return status;
    }
    return job_has_lease(job) ? upload(job, &log) : job_take(job);
}

static enum status follow_log(struct archive_job *job)
{
    return look_at_log(job, false);
}

/* Failed uploads do not hold the repair up; follow_log() reports them after it. */
enum status upload_during_repair(struct archive_job *job)
{
    struct archive_job *uploads = job->uploads;
    const struct archive_io *io = job->io;
    if (uploads == NULL || io->look_is_due == NULL || !io->look_is_due(io->context, uploads)) {
        return STATUS_OK;
    }
    enum status status = STATUS_MORE;
    for (int i = 0; i < PIECES_PER_LOOK && status == STATUS_MORE && job_has_lease(job); i++) {
        status = look_at_log(uploads, true);
    }
    job->tenure->attempt++; /* both may write a page or a head of the same offsets */
    return job_has_lease(job) && uploads->row.first.offset == job->row.first.offset
               ? STATUS_OK
               : error_set(&job->error, STATUS_FENCED,
                           "the shard's row has changed during its repair");
}

/* ---- retention ---- */

/* A hole expires with the piece after it, since nobody knows its times. */
static enum status find_first(struct archive_job *job, uint64_t cutoff, uint64_t floor,
                              struct archive_start *first)
{
    AUTO(tree_free) struct tree *tree = NULL;
    const struct archive_entry *piece = NULL;
    enum status status = tree_open(job, &job->row.head, false, &tree);
    first->offset = job->row.first.offset;
    first->ordinal = job->row.first.ordinal;
    first->until_ms = job->row.tip.last_ms;
    while (status == STATUS_OK && (status = tree_find(tree, first->offset, &piece)) == STATUS_OK &&
           (piece->last_ms < cutoff || piece->object.end <= floor)) {
        first->offset = piece->object.end;
        first->ordinal = piece->ordinal_end;
    }
    if (status == STATUS_OK) {
        first->bytes = piece->bytes_before;
        first->pieces = piece->pieces_before;
        first->until_ms = piece->last_ms;
    } else if (job_is_damage(status)) {
        archive_report(job, tree->damage);
    }
    return status == STATUS_MORE ? STATUS_OK : status;
}

static struct archive_start start_at_tip(const struct archive_row *row)
{
    return (struct archive_start){.offset = row->tip.end,
                                  .bytes = row->tip.bytes,
                                  .pieces = row->tip.pieces,
                                  .ordinal = row->tip.ordinal_end};
}

static enum status expire(struct archive_job *job)
{
    const struct archive_row *row = &job->row;
    uint64_t cutoff = job_cutoff_ms(&job->view);
    if (row->first.offset == row->tip.end || row->first.until_ms >= max_u64(cutoff, 1)) {
        return STATUS_OK;
    }
    if (!job_has_lease(job)) {
        return job_take(job);
    }
    struct archive_change change = {
        .kind = ARCHIVE_EXPIRE, .first = start_at_tip(row), .time_ms = row->tip.last_ms};
    if (row->tip.last_ms >= cutoff) {
        enum status status = find_first(job, cutoff, 0, &change.first);
        if (status != STATUS_OK) {
            return status;
        }
        change.time_ms = max_u64(cutoff, 1) - 1;
    }
    return job_change(job, change, none);
}

/* A51: a ledger's floor follows from a snapshot. A restore that ends before that snapshot needs what is
 * below the floor, so the snapshot must be in a piece, and a cut must have passed it. */
static enum status follow_floor(struct archive_job *job)
{
    const struct archive_row *row = &job->row;
    struct archive_tenure *tenure = job->tenure;
    const struct archive_floor floor = tenure->floor;
    uint64_t cut_ms =
        job->view.is_own_log ? min_u64(job->view.cut_ms, job->view.state_ms) : job->view.state_ms;
    bool is_stored = row->tip.end >= floor.commit && cut_ms > floor.seen_ms;
    if (floor.offset == 0 || (!is_stored && !ARCHIVE_MUTANT(FLOOR_BEFORE_SNAPSHOT))) {
        return STATUS_OK;
    }
    if (!job_has_lease(job)) {
        return job_take(job);
    }
    struct archive_change change = {
        .kind = ARCHIVE_EXPIRE, .first = start_at_tip(row), .is_floor = true};
    enum status status =
        floor.offset < row->tip.end ? find_first(job, 0, floor.offset, &change.first) : STATUS_OK;
    if (status == STATUS_OK && change.first.offset > row->first.offset) {
        status = job_change(job, change, none);
    }
    if (status == STATUS_OK) {
        tenure->followed_floor = floor.offset;
        tenure->floor = (struct archive_floor){0};
    }
    return status;
}

/* ---- repairs and marks ---- */

/* 0: the row has none of that kind. */
static uint64_t hash_ranges(const struct archive_row *row, enum archive_range_kind kind)
{
    uint64_t hash = 0;
    for (uint32_t i = 0; i < row->range_count; i++) {
        const struct archive_range *range = &row->ranges[i];
        hash += range->kind == kind ? idmap_mix(idmap_mix(range->begin + kind) + range->end) : 0;
    }
    return hash;
}

static uint64_t hash_losses(const struct archive_row *row)
{
    return hash_ranges(row, ARCHIVE_DAMAGED) + hash_ranges(row, ARCHIVE_LOST);
}

/* At once if the ranges are new. Objects may be put back, so ever more rarely after that, until the
 * ranges are given up. */
static bool repair_is_due(const struct archive_job *job)
{
    const struct archive_tenure *tenure = job->tenure;
    uint64_t pause_ms = min_u64((tenure->repair_ms - tenure->damage_ms) / 8, REPAIR_MS_MAX);
    if (hash_losses(&job->row) != tenure->ranges_hash) {
        return true;
    }
    return (hash_ranges(&job->row, ARCHIVE_DAMAGED) != 0 || !tenure->is_repair_whole) &&
           (job->view.now_ms >= tenure->repair_ms + max_u64(pause_ms, job->view.lag_ms) ||
            job->view.now_ms < tenure->repair_ms);
}

bool archive_long_repair_is_due(const struct archive_job *job)
{
    const struct archive_row *row = &job->row;
    return row->state == ARCHIVE_ACTIVE &&
           row->tip.pieces >= row->first.pieces + LONG_REPAIR_PIECES && hash_losses(row) != 0 &&
           repair_is_due(job);
}

bool archive_turn_take(struct archive_turns *turns, uint64_t repair_ms, uint64_t now_ms)
{
    if (now_ms < turns->reserved_until_ms && repair_ms > turns->oldest_repair_ms) {
        return false;
    }
    if (now_ms < turns->free_ms) {
        turns->oldest_repair_ms = repair_ms;
        turns->reserved_until_ms = now_ms + TURN_RESERVED_MS;
        return false;
    }
    *turns = (struct archive_turns){.began_ms = now_ms, .free_ms = UINT64_MAX};
    return true;
}

void archive_turn_end(struct archive_turns *turns, uint64_t now_ms)
{
    turns->free_ms = now_ms + (now_ms - turns->began_ms);
}

static enum status repair(struct archive_job *job)
{
    struct archive_tenure *tenure = job->tenure;
    if (hash_losses(&job->row) == 0 || !repair_is_due(job) || job->view.defers_repair) {
        return STATUS_OK;
    }
    if (!job_has_lease(job)) {
        return job_take(job);
    }
    if (hash_losses(&job->row) != tenure->ranges_hash || job->view.now_ms < tenure->damage_ms) {
        tenure->damage_ms = job->view.now_ms;
    }
    struct archive_job uploads = *job;
    job->uploads = &uploads;
    enum status status = repair_tree(job, NULL);
    job->uploads = NULL;
    tenure->repair_ms = job->view.now_ms;
    tenure->ranges_hash = hash_losses(&job->row);
    if (uploads.row.tip.end > job->row.tip.end) {
        job->row = uploads.row; /* the repair has committed nothing */
    }
    return status;
}

/* The clocks were set back, so its sweep would be late by as much. Older controllers give the next
 * mark the same time. A dropped row waits, because its deletion can be undone for as long (A32). */
static bool mark_is_ahead(const struct archive_job *job)
{
    uint64_t mark_ms = job->row.mark.time_ms;
    return job->row.state == ARCHIVE_ACTIVE && mark_ms > job->view.now_ms + MARK_AHEAD_MS &&
           mark_ms != job->tenure->replaced_mark_ms;
}

static enum status mark(struct archive_job *job)
{
    const struct archive_row *row = &job->row;
    struct archive_swept *swept = &job->tenure->swept;
    bool is_swept = swept->is_done && swept->mark_ms == row->mark.time_ms;
    if (!is_swept && !mark_is_ahead(job) &&
        (row->mark.time_ms != 0 || (row->chain_ms == 0 && row->state == ARCHIVE_ACTIVE))) {
        return STATUS_OK;
    }
    if (!job_has_lease(job)) {
        return job_take(job);
    }
    const struct archive_change change = {.kind = ARCHIVE_MARK,
                                          .is_empty = is_swept && swept->is_empty,
                                          .scrub_offset =
                                              is_swept ? swept->scrub_offset : row->scrub_offset};
    uint64_t mark_ms = row->mark.time_ms;
    enum status status = job_change(job, change, none);
    job->tenure->replaced_mark_ms = status == STATUS_OK ? mark_ms : 0;
    swept->is_done = swept->is_done && status != STATUS_OK;
    return status;
}

/* A step that fails does not hold up the later ones: a leader may be missing for days. */
enum status archive_advance(struct archive_job *job)
{
    static enum status (*const steps[])(struct archive_job * job) = {repair, expire, follow_floor,
                                                                     mark, follow_log};
    if (job->row.state != ARCHIVE_ACTIVE) {
        return job->row.state == ARCHIVE_DROPPED ? mark(job) : STATUS_OK;
    }
    struct error first = {0};
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        enum status status = job->row.state == ARCHIVE_ACTIVE ? steps[i](job) : STATUS_OK;
        if (status == STATUS_MORE && first.status == STATUS_OK) {
            return status;
        }
        if (status != STATUS_OK && first.status == STATUS_OK) {
            first = job->error;
            first.status = status;
        }
    }
    job->error = first;
    return first.status;
}
