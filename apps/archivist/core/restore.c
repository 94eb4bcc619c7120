/* After a restore a row is older than the store (A22). It adopts the furthest head; if the brokers
 * are lost too, it then takes what packs add, and the shard goes on from there (A24). */
#include "apps/archivist/core/salvage.h"
#include "base/sha256.h"
#include "proto/wire/filler.h"

enum { CANDIDATES_MAX = 32 };

/* ---- heads ---- */

struct adoption {
    struct archive_job *job;
    const struct archive_packs *packs;
    struct copies copies;         /* beyond the row's tip; listed when first needed */
    struct archive_change change; /* with the best head so far */
};

struct candidates {
    struct archive_job *job;
    struct archive_object heads[CANDIDATES_MAX]; /* the furthest first */
    size_t count;
    uint32_t age; /* of the line that is listed: of equal heads the one in the newer line wins */
    uint32_t ages[CANDIDATES_MAX];
};

static bool is_further(const struct candidates *all, const struct archive_object *head, size_t than)
{
    const struct archive_object *other = &all->heads[than];
    return head->end != other->end       ? head->end > other->end
           : all->age != all->ages[than] ? all->age < all->ages[than]
           : head->lease != other->lease ? head->lease > other->lease
                                         : head->attempt > other->attempt;
}

static enum status note_head(void *context, const char *name, uint64_t bytes)
{
    struct candidates *all = context;
    enum archive_kind kind;
    struct archive_object head;
    if (!archive_name_parse(name, all->job->row.shard, &kind, &head) || kind != ARCHIVE_HEAD ||
        !job_shard_is_in(all->job, head.line) || head.end <= all->job->row.tip.end ||
        bytes > ARCHIVE_OBJECT_BYTES) {
        return STATUS_OK;
    }
    head.bytes = bytes;
    size_t at = all->count;
    for (; at > 0 && is_further(all, &head, at - 1); at--) {
        if (at < CANDIDATES_MAX) {
            all->heads[at] = all->heads[at - 1];
            all->ages[at] = all->ages[at - 1];
        }
    }
    if (at < CANDIDATES_MAX) {
        all->heads[at] = head;
        all->ages[at] = all->age;
        all->count += all->count < CANDIDATES_MAX;
    }
    return STATUS_OK;
}

static enum status list_heads(struct candidates *all, uint64_t line)
{
    struct archive_job *job = all->job;
    const struct archive_name prefix = archive_shard_prefix(line, job->row.shard, "heads/");
    all->age++;
    return job->io->list(job->io->context, prefix.text, note_head, all, &job->error);
}

static bool is_old_line(const struct archive_view *view, uint64_t line)
{
    for (size_t i = 0; i < view->old_line_count; i++) {
        if (view->old_lines[i] == line) {
            return true;
        }
    }
    return false;
}

/* Its own piece and pages may have been deleted as orphans. The rest it has from a committed head. */
static enum status check_whole(struct archive_job *job, const struct archive_object *name,
                               const struct archive_head *head)
{
    for (uint32_t level = 0; level < ARCHIVE_LEVELS; level++) {
        const struct archive_node *node = &head->levels[level];
        const struct archive_object *last =
            node->count == 0 ? NULL : &node->entries[node->count - 1].object;
        if (last == NULL || last->line != name->line || last->lease != name->lease ||
            last->attempt != name->attempt) {
            continue;
        }
        const struct archive_name of =
            archive_name_of(job->row.shard, level == 0 ? ARCHIVE_PIECE : ARCHIVE_PAGE, last);
        AUTO(buf_release) struct buf byte = {0};
        enum status status = job->io->get(job->io->context, of.text, 0, 1, &byte, &job->error);
        if (status != STATUS_OK) {
            return status;
        }
    }
    return STATUS_OK;
}

/* A21: a head that was never committed may end with a piece of a log that was given up. */
static enum status check_not_abandoned(struct archive_job *job, const struct archive_head *head)
{
    const struct archive_node *pieces = &head->levels[0];
    if (pieces->count == 0) {
        return STATUS_OK;
    }
    const struct archive_object *last = &pieces->entries[pieces->count - 1].object;
    AUTO(copies_release) struct copies copies = {0};
    enum status status = copies_list(job, head, last->begin, &copies);
    return status == STATUS_OK && copies_abandoned_from(&copies, last) != UINT64_MAX
               ? STATUS_CORRUPT
               : status;
}

/* While brokers live, their log decides: it has the head's tip, or has dropped it. */
static enum status check_log(struct archive_job *job, const struct archive_head *head)
{
    const struct archive_tip *tip = &head->tip;
    struct archive_log log;
    enum status status = job->io->tell(job->io->context, &job->row, tip, &log, &job->error);
    if (status != STATUS_OK || log.has_tip) {
        return job_is_damage(status) ? STATUS_UNAVAILABLE : status;
    }
    if (tip->end >= log.start.end) {
        return STATUS_CORRUPT;
    }
    if (tip->generation == log.generation) {
        return STATUS_OK;
    }
    /* A LINEAGE that has expired may be in no piece. All before it has expired too, and later pieces
     * of the row's chain are found without this head. */
    bool is_needed =
        tip->last_ms >= job_cutoff_ms(&job->view) || head->chain_ms != job->row.chain_ms;
    return is_needed ? check_not_abandoned(job, head) : STATUS_CORRUPT;
}

/* Without brokers, checksums decide: the tree continues what is known, in the same generation. A
 * LINEAGE may be that of another whole restore. */
static enum status check_same_log(struct tree *tree, const struct archive_change *best)
{
    struct archive_job *job = tree->job;
    const struct archive_tip *tip = best->head.line != 0 ? &best->tip : &job->row.tip;
    uint64_t chain_ms = best->head.line != 0 ? best->time_ms : job->row.chain_ms;
    const struct archive_entry *piece = NULL;
    enum status status =
        tree->head.chain_ms == chain_ms ? tree_find(tree, tip->end, &piece) : STATUS_CORRUPT;
    if (status != STATUS_OK) {
        return status == STATUS_MORE ? STATUS_CORRUPT : status;
    }
    const struct archive_name name = archive_name_of(job->row.shard, ARCHIVE_PIECE, &piece->object);
    AUTO(buf_release) struct buf header = {0};
    struct batch_header h;
    status = job->io->get(job->io->context, name.text, 0, BATCH_HEADER_BYTES, &header, &job->error);
    if (status != STATUS_OK) {
        return status;
    }
    bool continues = batch_header_decode(buf_bytes(&header), &h) == STATUS_OK &&
                     h.base_offset == tip->end && h.prev_crc == tip->crc &&
                     !batch_is_recovery(&h) && h.generation == tree->head.tip.generation;
    return continues ? STATUS_OK : STATUS_CORRUPT;
}

/* A batch in a known line that continues `tip` proves that all before it is this cluster's log,
 * whatever LINEAGEs it has. CORRUPT: there is none. */
static enum status check_continued(struct adoption *adoption, const struct archive_tip *tip)
{
    struct copies *copies = &adoption->copies;
    enum status status = STATUS_OK;
    if (copies->job == NULL) {
        status = copies_list(adoption->job, NULL, adoption->job->row.tip.end, copies);
        status = status == STATUS_OK ? copies_add_packs(copies, adoption->packs) : status;
    }
    for (size_t at = copies_search(copies, tip->end);
         status == STATUS_OK && at < copies->count && copies->all[at].object.begin == tip->end;
         at++) {
        const struct copy *copy = &copies->all[at];
        if (copy->is_foreign || copy->kind == COPY_PAGE) {
            continue;
        }
        AUTO(buf_release) struct buf body = {0};
        struct batch_header h;
        status = copies_get(copies, copy, &body);
        status = job_is_damage(status) ? STATUS_OK : status;
        if (status == STATUS_OK && batch_header_decode(buf_bytes(&body), &h) == STATUS_OK &&
            h.base_offset == tip->end && h.prev_crc == tip->crc) {
            return STATUS_OK;
        }
    }
    return status == STATUS_OK ? STATUS_CORRUPT : status;
}

/* A forced recovery may give up an earlier one's LINEAGE, and so end below an uploaded head. While
 * brokers live, check_log() finds that. */
static bool is_better(const struct archive_row *row, const struct archive_tip *tip,
                      const struct archive_change *best)
{
    const struct archive_tip *known = best->head.line != 0 ? &best->tip : &row->tip;
    return row->state == ARCHIVE_RESTORING && tip->generation != known->generation
               ? tip->generation > known->generation
               : tip->end > known->end;
}

/* NOT_FOUND, CORRUPT: this head is not to be adopted. */
static enum status try_head(struct adoption *adoption, struct archive_object head)
{
    struct archive_job *job = adoption->job;
    struct archive_change *out = &adoption->change;
    const struct archive_name name = archive_name_of(job->row.shard, ARCHIVE_HEAD, &head);
    AUTO(buf_release) struct buf body = {0};
    AUTO(tree_free) struct tree *tree = NULL;
    enum status status = tree_open(job, &(struct archive_object){0}, false, &tree);
    if (status == STATUS_OK) {
        status = job->io->get(job->io->context, name.text, 0, head.bytes, &body, &job->error);
    }
    if (status == STATUS_OK) {
        status = job_fail(job, archive_head_decode(buf_bytes(&body), &tree->head), name.text);
    }
    if (status != STATUS_OK) {
        return status;
    }
    const struct archive_head *found = &tree->head;
    if (found->shard != job->row.shard || found->tip.end != head.end ||
        found->chain_ms < job->row.chain_ms || !is_better(&job->row, &found->tip, out) ||
        (found->is_provisional && !is_old_line(&job->view, head.line))) {
        return STATUS_CORRUPT;
    }
    if (found->tip.last_ms > cut_of_line(job, head.line) && !ARCHIVE_MUTANT(HEAD_BEYOND_CUT)) {
        return STATUS_CORRUPT;
    }
    status = check_whole(job, &head, found);
    if (status == STATUS_OK && job->row.state == ARCHIVE_BEHIND) {
        status = check_log(job, found);
    } else if (status == STATUS_OK && !is_old_line(&job->view, head.line)) {
        status = check_same_log(tree, out);
        status = job_is_damage(status) ? check_continued(adoption, &found->tip) : status;
    } else if (status == STATUS_OK) {
        status = check_not_abandoned(job, found);
    }
    if (status == STATUS_OK) {
        sha256_of(buf_bytes(&body), head.hash);
        out->head = head;
        out->tip = found->tip;
        out->first = found->first;
        out->time_ms = found->chain_ms;
    }
    return status;
}

/* Keeps the furthest head of the highest generation that can be adopted. */
static enum status choose(const struct candidates *all, struct adoption *adoption)
{
    const struct archive_change *best = &adoption->change;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < all->count && status == STATUS_OK; i++) {
        const struct archive_object *head = &all->heads[i];
        if (head->end > best->head.end || copy_is_newer(&all->job->view, head, &best->head)) {
            status = try_head(adoption, *head);
            status = job_is_damage(status) ? STATUS_OK : status;
        }
    }
    return status;
}

/* The same backup may have been restored before, and that cluster wrote to a line which the backup
 * does not know. Each is tried by itself, so that the heads of a drill hide no others. */
static enum status try_line(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    struct adoption *adoption = context;
    struct archive_job *job = adoption->job;
    struct candidates all = {.job = job};
    uint64_t line = archive_name_line(name);
    if (line == 0 || line == job->view.line || is_old_line(&job->view, line)) {
        return STATUS_OK;
    }
    enum status status = list_heads(&all, line);
    return status == STATUS_OK ? choose(&all, adoption) : status;
}

static enum status adopt(struct archive_job *job, const struct archive_packs *packs)
{
    struct adoption adoption = {.job = job, .packs = packs, .change.kind = ARCHIVE_ADOPT};
    struct candidates all = {.job = job};
    enum status status = STATUS_OK;
    /* Lines before the one of the row's head have nothing that continues it. */
    uint64_t line = job->view.line;
    for (size_t i = 0;
         i < job->view.old_line_count && line != job->row.head.line && status == STATUS_OK; i++) {
        line = job->view.old_lines[i];
        status = list_heads(&all, line);
    }
    status = status == STATUS_OK ? choose(&all, &adoption) : status;
    /* The state of a cluster that was itself restored may be from when its rows were behind. */
    if (status == STATUS_OK && (job->row.state == ARCHIVE_BEHIND || job->view.old_line_count > 1)) {
        status = job->io->list_lines(job->io->context, try_line, &adoption, &job->error);
    }
    copies_release(&adoption.copies);
    return status == STATUS_OK ? job_change(job, adoption.change, (struct bytes){0}) : status;
}

/* ---- the shard ---- */

static enum status resume(struct archive_job *job, const struct archive_packs *packs)
{
    AUTO(tree_free) struct tree *tree = NULL;
    enum status status = job->row.since_ms == 0 ? STATUS_OK : repair_extend(job, UINT64_MAX, packs);
    status = status == STATUS_OK ? tree_open(job, &job->row.head, false, &tree) : status;
    return status == STATUS_OK ? resume_shard(job, buf_bytes(&tree->head.producers)) : status;
}

enum status archive_restore(struct archive_job *job, const struct archive_packs *packs)
{
    enum status status = job_has_lease(job) ? STATUS_MORE : job_take(job);
    if (status != STATUS_MORE) {
        return status;
    }
    if (job->row.state != ARCHIVE_BEHIND && job->row.state != ARCHIVE_RESTORING) {
        return STATUS_OK;
    }
    status = job->row.since_ms != 0 ? packs_check_withheld(job, packs) : STATUS_OK;
    status = status == STATUS_OK && job->row.since_ms != 0 ? adopt(job, packs) : status;
    return status == STATUS_OK && job->row.state == ARCHIVE_RESTORING ? resume(job, packs) : status;
}
