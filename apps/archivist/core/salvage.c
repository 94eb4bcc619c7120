/* Batches carry their shard, offsets and checksums, so any copy of one will do (A28). Copies differ
 * only where a recovery or a restore has given a log up, and then the newer piece is right. */
#include "apps/archivist/core/salvage.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/sha256.h"
#include "proto/wire/filler.h"

void salvage_release(struct salvage *s)
{
    copies_release(&s->copies);
    archive_packs_release(&s->packs);
    chain_release(&s->chain);
    free(s->pieces);
}

/* ---- pieces ---- */

enum status salvage_keep(struct salvage *s, const struct archive_entry *piece)
{
    if (!ARRAY_ROOM(s->pieces, s->count, s->capacity)) {
        return job_fail(s->job, STATUS_NO_MEMORY, "a tree");
    }
    s->pieces[s->count++] = *piece;
    return STATUS_OK;
}

/* Ends the chain's piece. It is uploaded, unless `source` is a piece whose `body` is the same. */
static enum status flush(struct salvage *s, const struct archive_object *source, struct bytes body)
{
    struct buf *batches = &s->chain.batches;
    struct batch_header first;
    if (batch_header_decode(buf_bytes(batches), &first) != STATUS_OK) {
        return STATUS_OK;
    }
    struct archive_entry piece = {.object = {.begin = first.base_offset, .end = s->chain.tip.end},
                                  .last_ms = s->chain.tip.last_ms,
                                  .batch_bytes = batches->size,
                                  .ordinal_end = s->chain.tip.ordinal_end,
                                  .created_max_ms = s->chain.tip.created_max_ms,
                                  .epoch = s->chain.tip.epoch};
    enum status status =
        job_fail(s->job, archive_piece_finish(batches, piece.ordinal_end != 0), "a piece");
    if (status == STATUS_OK && source != NULL && source->begin == piece.object.begin &&
        source->end == piece.object.end && bytes_equal(body, buf_bytes(batches))) {
        piece.object = *source;
        piece.object.bytes = body.size;
        sha256_of(body, piece.object.hash);
    } else if (status == STATUS_OK) {
        status = job_put_object(s->job, ARCHIVE_PIECE, buf_bytes(batches), &piece.object);
    }
    batches->size = 0;
    return status == STATUS_OK ? salvage_keep(s, &piece) : status;
}

static enum status upload(struct salvage *s)
{
    return flush(s, NULL, (struct bytes){0});
}

/* ---- batches ---- */

/* Whether the tree or the row shows that the offsets from s->at to `end` belong to a LINEAGE. */
static bool is_known_lineage(const struct salvage *s, uint64_t end)
{
    const struct archive_range *range = archive_row_range(&s->job->row, ARCHIVE_LINEAGE, s->at);
    return (s->ends_with_lineage && end == s->end) ||
           (range != NULL && range->begin < s->at && end <= range->end);
}

/* The row's first may lie within a piece or a batch. But a LINEAGE that begins below it may have been
 * replaced by one that has expired since. It would then cover records, and hide their loss. */
static bool begins_here(const struct salvage *s, uint64_t begin, uint64_t end)
{
    const struct archive_row *row = &s->job->row;
    if (begin >= s->at || s->at != row->first.offset || s->at >= row->tip.end) {
        return begin == s->at;
    }
    bool is_in_lineage =
        end - begin >= BATCH_LINEAGE_OFFSETS && end - s->at < BATCH_LINEAGE_OFFSETS;
    return !is_in_lineage || is_known_lineage(s, end);
}

static bool is_of_abandoned_log(const struct salvage *s, const struct batch_header *h)
{
    if (s->ends_with_lineage && !batch_is_recovery(h) && h->base_offset < s->end &&
        h->base_offset >= s->end - BATCH_LINEAGE_OFFSETS) {
        return true;
    }
    const struct archive_range *lineage =
        archive_row_range(&s->job->row, ARCHIVE_LINEAGE, h->base_offset);
    return h->generation < s->chain.tip.generation ||
           (lineage != NULL && (!batch_is_recovery(h) || batch_end(h) > lineage->end));
}

/* A22: only checksums tell that a foreign line has the same log. */
static bool is_of_same_log(const struct salvage *s, const struct batch_header *h)
{
    const struct archive_tip *tip = &s->chain.tip;
    return h->base_offset == tip->end && h->prev_crc == tip->crc;
}

static enum status take_batch(struct salvage *s, const struct batch_header *h, const uint8_t *data)
{
    struct chain *chain = &s->chain;
    /* gaps.c looks for roll batches only where a piece begins. */
    bool is_roll = h->control_type == BATCH_EPOCH_START && h->epoch == chain->tip.epoch;
    bool continues = !chain->is_full && !is_roll && h->base_offset == chain->tip.end &&
                     h->prev_crc == chain->tip.crc &&
                     chain->batches.size + batch_bytes(h) <=
                         archive_piece_room(h->ordinal_end != 0 || chain->tip.ordinal_end != 0);
    enum status status = continues ? STATUS_OK : upload(s);
    if (status != STATUS_OK) {
        return status;
    }
    status = buf_append(&chain->batches, data, batch_bytes(h));
    if (status == STATUS_OK && h->base_offset >= s->head->tip.end) {
        status = archive_head_note(s->head, h, data);
    }
    chain_add(chain, h);
    s->at = batch_end(h);
    return job_fail(s->job, status, "a piece");
}

/* A61: this batch is later than its line's cut, and so are all that follow it there. A newer line may
 * still continue the log, with the LINEAGE of the restore that made the cut. */
static void end_at_cut(struct salvage *s, uint64_t line, uint64_t offset)
{
    if (offset >= s->chain.tip.end &&
        (!s->is_cut || s->cut_end < s->chain.tip.end || offset < s->cut_end)) {
        s->is_cut = true;
        s->cut_end = offset;
    }
    for (size_t i = copies_search(&s->copies, offset); i < s->copies.count; i++) {
        struct copy *later = &s->copies.all[i];
        later->next = copies_line_of(&s->copies, later) == line ? later->object.end : later->next;
    }
}

/* Takes the batches that follow without a hole and begin below `until`. */
static enum status take_batches(struct salvage *s, struct copy *copy, struct bytes body,
                                uint64_t until)
{
    enum status status = STATUS_OK;
    struct batch_header h;
    uint64_t seen_end = 0;
    bool is_orphan = copy->kind == COPY_PIECE && !archive_object_is(&copy->object, &s->committed);
    uint64_t abandoned_from = is_orphan ? copies_abandoned_from(&s->copies, &copy->object)
                              : copy->kind == COPY_FRAGMENT
                                  ? copies_fragment_abandoned_from(&s->copies, copy)
                                  : UINT64_MAX;
    uint64_t line = copies_line_of(&s->copies, copy), cut_ms = cut_of_line(s->job, line);
    bool is_abandoned = false;
    for (size_t place = 0; status == STATUS_OK && archive_batch_find(body, &place, &h);
         place += batch_bytes(&h)) {
        if (h.shard != s->job->row.shard || batch_end(&h) > copy->object.end) {
            continue;
        }
        seen_end = batch_end(&h);
        is_abandoned = batch_end(&h) > abandoned_from || is_of_abandoned_log(s, &h);
        if (batch_end(&h) <= s->at || is_abandoned) {
            continue;
        }
        if (h.append_ms > cut_ms && !ARCHIVE_MUTANT(BATCH_BEYOND_CUT)) {
            if (!copy->is_foreign) {
                end_at_cut(s, line, h.base_offset);
            }
            return STATUS_OK;
        }
        if (h.base_offset > s->at || h.base_offset >= until) {
            copy->next = ARCHIVE_MUTANT(SALVAGE_ENDS_AT_DAMAGE) ? copy->next : h.base_offset;
            return STATUS_OK;
        }
        if (copy->is_foreign && !is_of_same_log(s, &h)) {
            return STATUS_OK;
        }
        if (begins_here(s, h.base_offset, batch_end(&h)) && batch_end(&h) <= s->end) {
            status = take_batch(s, &h, body.data + place);
        }
    }
    if (copy->kind != COPY_LOG && !copy->is_foreign && !is_abandoned &&
        seen_end < copy->object.end) {
        s->known_end = max_u64(s->known_end, min_u64(copy->object.end, abandoned_from));
    }
    return status;
}

/* ---- copies ---- */

/* Where the next piece begins that goes before this copy. */
static uint64_t next_piece(const struct salvage *s, const struct copy *copy)
{
    uint64_t end = min_u64(s->end, copy->object.end);
    for (size_t i = copies_search(&s->copies, s->at + 1);
         i < s->copies.count && s->copies.all[i].object.begin < end; i++) {
        const struct copy *other = &s->copies.all[i];
        if (other->kind == COPY_PIECE &&
            copy_is_newer(&s->job->view, &other->object, &copy->object)) {
            return other->object.begin;
        }
    }
    return end;
}

/* The head that was written with a piece has the BASE, the FLOOR and the producers up to its end. */
static enum status note_head_of(struct salvage *s, const struct archive_object *piece)
{
    struct archive_job *job = s->job;
    const struct archive_name name = archive_name_of(job->row.shard, ARCHIVE_HEAD, piece);
    AUTO(buf_release) struct buf body = {0};
    AUTO(tree_free) struct tree *tree = NULL;
    enum status status = tree_open(job, &(struct archive_object){0}, false, &tree);
    if (status == STATUS_OK) {
        status =
            job->io->get(job->io->context, name.text, 0, ARCHIVE_FETCH_BYTES, &body, &job->error);
    }
    if (status == STATUS_OK) {
        status = job_fail(job, archive_head_decode(buf_bytes(&body), &tree->head), name.text);
    }
    if (status == STATUS_OK && tree->head.shard == job->row.shard &&
        tree->head.tip.end == piece->end) {
        buf_release(&s->head->producers);
        s->head->producers = tree->head.producers;
        s->head->tip = tree->head.tip;
        tree->head.producers = (struct buf){0};
    }
    return job_is_damage(status) ? STATUS_OK : status;
}

/* Without such a head, only the piece can tell. A restore that lacks the BASE would begin at its cut. */
static enum status note_batches_of(struct salvage *s, const struct archive_entry *piece)
{
    if (piece->object.end <= s->head->tip.end) {
        return STATUS_OK;
    }
    AUTO(buf_release) struct buf body = {0};
    enum status status = job_get_object(s->job, ARCHIVE_PIECE, &piece->object, false, &body);
    return status == STATUS_OK
               ? tree_note_batches(s->job, s->head, bytes_of(body.data, piece->batch_bytes))
               : status;
}

/* A page saves reading its pieces, as far as a head tells what is in them. */
static enum status take_page(struct salvage *s, struct copy *copy, struct bytes body,
                             uint64_t until)
{
    AUTO(free_pointer) struct archive_node *page = malloc(sizeof(*page));
    if (page == NULL || archive_page_decode(body, page) != STATUS_OK) {
        return STATUS_OK;
    }
    enum status status = upload(s);
    const struct archive_object *last = &page->entries[page->count - 1].object;
    if (status == STATUS_OK && last->end > s->head->tip.end && last->end <= until) {
        status = note_head_of(s, last);
    }
    for (uint32_t i = 0; i < page->count && status == STATUS_OK; i++) {
        const struct archive_object *piece = &page->entries[i].object;
        if (piece->end <= s->at || page->entries[i].batch_bytes == 0 ||
            copies_lack(&s->copies, piece)) {
            continue;
        }
        if (piece->begin > s->at) {
            copy->next = piece->begin;
            break;
        }
        if (!begins_here(s, piece->begin, piece->end) || piece->end > until) {
            continue;
        }
        status = note_batches_of(s, &page->entries[i]);
        if (status == STATUS_OK) {
            status = salvage_keep(s, &page->entries[i]);
            s->at = piece->end;
        } else if (job_is_damage(status)) {
            status = STATUS_OK; /* like a missing one, it is filled batch by batch */
        }
    }
    return status;
}

static enum status fetch(struct salvage *s, const struct copy *copy, struct buf *out)
{
    struct archive_job *job = s->job;
    const struct archive_io *io = job->io;
    if (copy->kind == COPY_LOG) {
        return io->fetch(io->context, job->row.shard, (uint32_t)(copy - s->logs), s->at,
                         ARCHIVE_FETCH_BYTES, out, &job->error);
    }
    return copies_get(&s->copies, copy, out);
}

/* Moves s->at or copy->next on. */
static enum status take_copy(struct salvage *s, struct copy *copy)
{
    AUTO(buf_release) struct buf body = {0};
    uint64_t from = s->at, until = next_piece(s, copy);
    enum status status = fetch(s, copy, &body);
    if (status != STATUS_OK && copy->kind == COPY_LOG) {
        s->has_log_failed = true;
    } else if (status != STATUS_OK && !job_is_damage(status)) {
        return status;
    }
    copy->next = copy->object.end;
    if (copy->kind == COPY_PAGE) {
        return take_page(s, copy, buf_bytes(&body), until);
    }
    bool may_be_whole = copy->kind == COPY_PIECE && copy->object.begin == from;
    status = may_be_whole ? upload(s) : STATUS_OK;
    status = status == STATUS_OK ? take_batches(s, copy, buf_bytes(&body), until) : status;
    if (copy->kind == COPY_LOG && s->at > from) {
        copy->next = s->at;
    }
    return status == STATUS_OK && may_be_whole && s->at == copy->object.end
               ? flush(s, &copy->object, buf_bytes(&body))
               : status;
}

/* The first offset at which it may help; UINT64_MAX: none. A foreign one needs a batch to continue. */
static uint64_t useful_at(const struct salvage *s, const struct copy *copy)
{
    uint64_t at = max_u64(s->at, copy->next);
    uint64_t line = copies_line_of(&s->copies, copy);
    bool is_useless = (copy->kind == COPY_PAGE && !s->trusts_pages) ||
                      (copy->is_foreign && (at != s->chain.tip.end || s->chain.tip.crc == 0)) ||
                      (s->skips_own_line && line == s->job->view.line) ||
                      (copy->kind != COPY_LOG && cut_is_passed(s->job, line, &s->chain.tip));
    return at < copy->object.end && !is_useless ? at : UINT64_MAX;
}

/* Of two that help at the same offset: the newest object, then the log, then the longest fragment. */
static bool is_better(const struct salvage *s, const struct copy *a, const struct copy *b)
{
    if (useful_at(s, a) != useful_at(s, b)) {
        return useful_at(s, a) < useful_at(s, b);
    }
    if (a->kind <= COPY_PIECE && b->kind <= COPY_PIECE &&
        copy_is_newer(&s->job->view, &a->object, &b->object) !=
            copy_is_newer(&s->job->view, &b->object, &a->object)) {
        return copy_is_newer(&s->job->view, &a->object, &b->object);
    }
    return a->kind != b->kind ? a->kind < b->kind : a->object.end > b->object.end;
}

static struct copy *choose(struct salvage *s)
{
    struct copy *best = s->logs, *all = s->copies.all;
    for (size_t i = 1; i < ARCHIVE_REPLICAS; i++) {
        best = is_better(s, &s->logs[i], best) ? &s->logs[i] : best;
    }
    while (s->spent < s->copies.count &&
           max_u64(s->at, all[s->spent].next) >= all[s->spent].object.end) {
        s->spent++;
    }
    for (size_t i = s->spent; i < s->copies.count && all[i].object.begin <= useful_at(s, best);
         i++) {
        best = is_better(s, &all[i], best) ? &all[i] : best;
    }
    return best;
}

static enum status add_packs(struct salvage *s)
{
    enum status status =
        ARCHIVE_MUTANT(REPAIR_WITHOUT_PACKS) ? STATUS_OK : packs_load_shard(s->job, &s->packs);
    s->spent = 0;
    return status == STATUS_OK ? copies_add_packs(&s->copies, &s->packs) : status;
}

enum status salvage_fill(struct salvage *s, uint64_t begin, uint64_t end)
{
    enum status status = STATUS_OK;
    s->at = begin;
    s->end = end;
    while (status == STATUS_OK && s->at < s->end) {
        struct copy *copy = choose(s);
        uint64_t at = useful_at(s, copy);
        if (at == s->at) {
            status = take_copy(s, copy);
            status = status == STATUS_OK ? upload_during_repair(s->job) : status;
        } else if (s->copies.packs == NULL) {
            status = add_packs(s);
        } else {
            s->at = ARCHIVE_MUTANT(SALVAGE_ENDS_AT_HOLE) ? s->end : at;
        }
    }
    return status == STATUS_OK ? upload(s) : status;
}
