/* Trees are only indexes (A28): a repair makes one that reaches every batch of which there is a
 * sound copy, and leaves in the row's ranges only what nobody has. */
#include <stdlib.h>

#include "apps/archivist/core/salvage.h"
#include "base/array.h"

enum { VERIFIED_BYTES_MAX = 256 * 1024 * 1024 }; /* in one job */

struct repair {
    struct archive_job *job;
    struct salvage salvage;
    struct tree *tree;
    bool is_headless; /* `tree` is the marked one, or empty */
    bool has_changed;
    uint64_t verified_bytes;
    struct archive_entry appended; /* the last piece that `tree` has got */
    struct archive_range *holes;   /* in order */
    size_t hole_count, hole_capacity;
};

static void repair_release(struct repair *r)
{
    salvage_release(&r->salvage);
    tree_free(&r->tree);
    free(r->holes);
}

static enum status repair_open(struct repair *r, uint64_t from)
{
    struct archive_job *job = r->job;
    enum status status = tree_open(job, &job->row.head, false, &r->tree);
    r->has_changed = r->is_headless = job_is_damage(status);
    if (r->is_headless) {
        job->uploads = NULL; /* there is no head to append to */
        tree_free(&r->tree);
        status = tree_open(job, &job->row.mark.head, false, &r->tree);
    }
    if (job_is_damage(status)) {
        tree_free(&r->tree);
        status = tree_open(job, &(struct archive_object){0}, false, &r->tree);
    }
    if (status != STATUS_OK) {
        return status;
    }
    job->tenure->attempt++;
    r->salvage = (struct salvage){.job = job, .head = &r->tree->head};
    return copies_list(job, from == job->row.tip.end ? &r->tree->head : NULL, from,
                       &r->salvage.copies);
}

/* ---- holes ---- */

/* What the pieces from the `first` on leave of a range. */
static enum status note_holes(struct repair *r, size_t first, uint64_t begin, uint64_t end)
{
    const struct salvage *s = &r->salvage;
    for (size_t i = first; i <= s->count; i++) {
        uint64_t next = i < s->count ? s->pieces[i].object.begin : end;
        if (begin < next && r->hole_count > 0 && r->holes[r->hole_count - 1].end == begin) {
            r->holes[r->hole_count - 1].end = next;
        } else if (begin < next) {
            if (!ARRAY_ROOM(r->holes, r->hole_count, r->hole_capacity)) {
                return job_fail(r->job, STATUS_NO_MEMORY, "a repair");
            }
            r->holes[r->hole_count++] = (struct archive_range){ARCHIVE_DAMAGED, begin, next};
        }
        begin = i < s->count ? s->pieces[i].object.end : end;
    }
    return STATUS_OK;
}

/* `last_ms`: of the batch before all that was collected, or 0. */
static enum status report_holes(struct repair *r, uint64_t last_ms)
{
    const struct salvage *s = &r->salvage;
    size_t at = 0;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < r->hole_count && status == STATUS_OK; i++) {
        for (; at < s->count && s->pieces[at].object.end <= r->holes[i].begin; at++) {
            last_ms = s->pieces[at].last_ms;
        }
        (void)job_fail_hole(r->job, r->holes[i].begin, last_ms);
        status = ranges_report_loss(r->job, r->holes[i].begin, r->holes[i].end);
    }
    return status;
}

static enum status clear_between_holes(struct repair *r, uint64_t end)
{
    enum status status = STATUS_OK;
    for (size_t i = 0; i <= r->hole_count && status == STATUS_OK; i++) {
        status = ranges_clear(r->job, i == 0 ? 0 : r->holes[i - 1].end,
                              i < r->hole_count ? r->holes[i].begin : end);
    }
    return status;
}

static enum status append_piece(struct repair *r, struct archive_entry piece,
                                struct archive_tip *tip)
{
    piece.last_ms = max_u64(r->appended.last_ms, piece.last_ms);
    piece.ordinal_end = max_u64(r->appended.ordinal_end, piece.ordinal_end);
    piece.created_max_ms = max_u64(r->appended.created_max_ms, piece.created_max_ms);
    piece.epoch = (uint32_t)max_u64(r->appended.epoch, piece.epoch);
    piece.bytes_before = tip->bytes;
    piece.pieces_before = tip->pieces++;
    tip->bytes += piece.batch_bytes;
    r->appended = piece;
    return tree_add(r->tree, &piece);
}

/* Takes over the pieces that were committed during the repair, with their producers and their row. */
static enum status append_uploads(struct repair *r, struct archive_tip *tip)
{
    struct archive_job *job = r->job;
    const struct archive_tip repaired = *tip;
    AUTO(tree_free) struct tree *newest = NULL;
    job->row = job->uploads->row;
    *tip = job->row.tip;
    tip->bytes = repaired.bytes;
    tip->pieces = repaired.pieces;
    enum status status = tree_open(job, &job->row.head, false, &newest);
    for (uint64_t offset = repaired.end; status == STATUS_OK && offset < tip->end;) {
        const struct archive_entry *piece = NULL;
        status = tree_find(newest, offset, &piece);
        if (status == STATUS_OK) {
            offset = piece->object.end;
            status = append_piece(r, *piece, tip);
        }
    }
    if (status == STATUS_OK) {
        buf_release(&r->tree->head.producers);
        r->tree->head.producers = newest->head.producers;
        newest->head.producers = (struct buf){0};
    }
    return status;
}

/* Appends what was collected to the tree. `tip` has the totals before it. */
static enum status commit(struct repair *r, struct archive_tip tip, struct archive_range lineage)
{
    enum status status = STATUS_OK;
    for (size_t i = 0; i < r->salvage.count && status == STATUS_OK; i++) {
        status = append_piece(r, r->salvage.pieces[i], &tip);
        status = status == STATUS_OK ? upload_during_repair(r->job) : status;
    }
    if (status == STATUS_OK && r->job->uploads != NULL && r->job->uploads->row.tip.end > tip.end) {
        status = append_uploads(r, &tip);
    }
    tip.last_ms = max_u64(tip.last_ms, r->appended.last_ms);
    tip.ordinal_end = max_u64(tip.ordinal_end, r->appended.ordinal_end);
    tip.created_max_ms = max_u64(tip.created_max_ms, r->appended.created_max_ms);
    r->tree->head.has_holes |= r->hole_count > 0;
    return status == STATUS_OK ? tree_commit(r->tree, &tip, lineage) : status;
}

/* ---- below the tip ---- */

/* Damage tends to come in runs, so a piece after a hole is read too. Of a long range only the first
 * pieces are read whole: readers and the scrubber report what that misses. */
static enum status verify(struct repair *r, const struct archive_object *piece)
{
    struct archive_job *job = r->job;
    bool follows_hole = r->hole_count > 0 && r->holes[r->hole_count - 1].end == piece->begin;
    AUTO(buf_release) struct buf body = {0};
    if (copies_lack(&r->salvage.copies, piece)) {
        return STATUS_NOT_FOUND;
    }
    if (!follows_hole && !ranges_have_loss(&job->row, piece->begin, piece->end)) {
        return STATUS_OK;
    }
    if (r->verified_bytes >= VERIFIED_BYTES_MAX) {
        const struct archive_name name = archive_name_of(job->row.shard, ARCHIVE_PIECE, piece);
        return r->is_headless && !follows_hole
                   ? STATUS_OK
                   : job->io->get(job->io->context, name.text, 0, 1, &body, &job->error);
    }
    enum status status = job_get_object(job, ARCHIVE_PIECE, piece, false, &body);
    r->verified_bytes += status == STATUS_OK ? piece->bytes : 0;
    return status;
}

/* A damaged `piece` of which nothing is found stays in the tree, for its name and its time. */
static enum status fill(struct repair *r, uint64_t begin, uint64_t end,
                        const struct archive_entry *piece)
{
    struct salvage *s = &r->salvage;
    size_t count = s->count;
    s->committed = piece != NULL ? piece->object : (struct archive_object){0};
    /* A row keeps only its newest LINEAGEs. A wider hole may be many pieces of records. */
    s->ends_with_lineage = piece != NULL ? end - piece->object.begin >= BATCH_LINEAGE_OFFSETS
                                         : end - begin == BATCH_LINEAGE_OFFSETS;
    enum status status = piece != NULL ? copies_add_piece(&s->copies, &piece->object) : STATUS_OK;
    status = status == STATUS_OK ? salvage_fill(s, begin, end) : status;
    status = status == STATUS_OK ? note_holes(r, count, begin, end) : status;
    r->has_changed |= s->count > count;
    return status == STATUS_OK && s->count == count && piece != NULL ? salvage_keep(s, piece)
                                                                     : status;
}

/* Deals with the piece, the hole or the damaged page at *offset, and moves past it. */
static enum status repair_next(struct repair *r, uint64_t *offset)
{
    const struct archive_entry *piece = NULL;
    uint64_t begin = *offset;
    enum status status = tree_find(r->tree, begin, &piece);
    r->salvage.trusts_pages = job_is_damage(status) || (status == STATUS_MORE && r->is_headless);
    if (status == STATUS_OK && piece->object.begin <= begin) {
        *offset = piece->object.end;
        status = verify(r, &piece->object);
        return status == STATUS_OK     ? salvage_keep(&r->salvage, piece)
               : job_is_damage(status) ? fill(r, begin, *offset, piece)
                                       : status;
    }
    if (status != STATUS_OK && status != STATUS_MORE && !job_is_damage(status)) {
        return status;
    }
    r->has_changed |= job_is_damage(status);
    *offset = status == STATUS_OK     ? piece->object.begin
              : status == STATUS_MORE ? r->job->row.tip.end
                                      : r->tree->damage.end;
    return fill(r, begin, *offset, NULL);
}

/* A follower may have what the leader has dropped, never had, or cannot read. */
static void add_logs(struct salvage *s)
{
    struct archive_job *job = s->job;
    uint32_t count = ARCHIVE_MUTANT(REPAIR_WITHOUT_FOLLOWERS) ? 1 : ARCHIVE_REPLICAS;
    for (uint32_t i = 0; i < count && !ARCHIVE_MUTANT(REPAIR_WITHOUT_BROKERS); i++) {
        struct archive_range has;
        if (job->io->extent(job->io->context, job->row.shard, i, &has, &job->error) == STATUS_OK) {
            s->logs[i] = (struct copy){.kind = COPY_LOG, .next = has.begin, .object.end = has.end};
        } else {
            s->has_log_failed = true;
        }
    }
}

enum status repair_tree(struct archive_job *job, const struct archive_packs *packs)
{
    const struct archive_row *row = &job->row;
    const uint64_t end = row->tip.end;
    bool has_brokers = row->state != ARCHIVE_RESTORING;
    AUTO(repair_release) struct repair r = {.job = job};
    enum status status = repair_open(&r, row->first.offset);
    if (status == STATUS_OK && packs != NULL) {
        status = copies_add_packs(&r.salvage.copies, packs);
    }
    if (status == STATUS_OK && has_brokers) {
        add_logs(&r.salvage);
    }
    for (uint64_t offset = row->first.offset; status == STATUS_OK && offset < end;) {
        status = repair_next(&r, &offset);
        status = status == STATUS_OK ? upload_during_repair(job) : status;
    }
    if (status == STATUS_OK && r.has_changed) {
        struct archive_tip tip = row->tip;
        tip.bytes = row->first.bytes;
        tip.pieces = row->first.pieces;
        memset(r.tree->head.levels, 0, sizeof(r.tree->head.levels));
        r.tree->head.has_holes = false;
        status = commit(&r, tip, (struct archive_range){0});
    }
    status = status == STATUS_OK ? report_holes(&r, 0) : status;
    status = status == STATUS_OK ? clear_between_holes(&r, end) : status;
    /* A new tree may have pieces unread from a page, and in a lost range no reader reports them. */
    job->tenure->is_repair_whole =
        status == STATUS_OK && has_brokers && !r.salvage.has_log_failed && !r.has_changed;
    return status;
}

/* ---- beyond the tip ---- */

/* Records that are known only from a name or a directory get their offsets too: they are reported,
 * and readable once their object is. A LINEAGE follows, which needs no checksum to continue. */
static void add_known_end(const struct salvage *s, struct archive_tip *tip)
{
    const struct archive_object *newest = &s->copies.newest;
    uint64_t end = max_u64(s->known_end, s->job->view.packed_end);
    end = cut_is_passed(s->job, newest->line, tip) ? end : max_u64(end, newest->end);
    if (s->is_cut && s->cut_end >= tip->end && !ARCHIVE_MUTANT(END_BEYOND_CUT)) {
        /* A later piece proves no loss before it: it may begin a new chain (A8). */
        end = max_u64(min_u64(s->known_end, s->cut_end),
                      copies_head_end(&s->copies, tip, s->cut_end));
    }
    if (end > tip->end && !tip->is_sealed && !ARCHIVE_MUTANT(RESTORE_FORGETS_END)) {
        tip->end = end;
        tip->crc = 0;
        tip->epoch = (uint32_t)max_u64(tip->epoch, 1);
        tip->last_ms = tip->last_ms != 0 ? tip->last_ms : s->job->view.now_ms;
    }
}

enum status repair_extend(struct archive_job *job, uint64_t end, const struct archive_packs *packs)
{
    const struct archive_tip before = job->row.tip;
    AUTO(repair_release) struct repair r = {.job = job};
    struct salvage *s = &r.salvage;
    enum status status = repair_open(&r, before.end);
    if (status == STATUS_OK && r.is_headless) {
        status = repair_tree(job, packs);
        return status == STATUS_OK ? STATUS_MORE : status;
    }
    if (status == STATUS_OK && packs != NULL) {
        status = copies_add_packs(&s->copies, packs);
    }
    if (status != STATUS_OK || (before.is_sealed && end == UINT64_MAX)) {
        return status;
    }
    for (size_t i = 0; job->row.chain_ms == 0 && i < s->copies.count; i++) {
        if (!s->copies.all[i].is_foreign) { /* a foreign copy can only continue a chain */
            job->row.first.offset = s->copies.all[i].object.begin;
            break;
        }
    }
    /* While brokers live, it looks for what lost controllers had committed. Other uploads beyond the
     * tip may be of a log that a recovery gave up, and brokers drop only expired records unarchived. */
    bool has_brokers = end != UINT64_MAX;
    s->skips_own_line = has_brokers;
    s->chain.tip = before;
    status = salvage_fill(s, before.end, end);
    struct archive_tip tip = s->chain.tip;
    tip.bytes = before.bytes;
    if (!has_brokers) {
        add_known_end(s, &tip);
    }
    if (status != STATUS_OK || tip.end == before.end ||
        (has_brokers && tip.last_ms < job_cutoff_ms(&job->view))) {
        return status;
    }
    status = note_holes(&r, 0, max_u64(before.end, job->row.first.offset), tip.end);
    status = status == STATUS_OK ? commit(&r, tip, s->chain.lineage) : status;
    return status == STATUS_OK ? report_holes(&r, before.last_ms) : status;
}
