/* Where a shard's batches may be, by a listing and without its tree. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "apps/archivist/core/salvage.h"
#include "base/array.h"

/* 0 for the cluster's own line. */
static size_t line_age(const struct archive_view *view, uint64_t line)
{
    size_t age = 0;
    while (age <= view->old_line_count && line != job_line(view, age)) {
        age++;
    }
    return age;
}

bool copy_is_newer(const struct archive_view *view, const struct archive_object *a,
                   const struct archive_object *b)
{
    return a->line != b->line     ? line_age(view, a->line) < line_age(view, b->line)
           : a->lease != b->lease ? a->lease > b->lease
                                  : a->attempt > b->attempt;
}

void copies_release(struct copies *copies)
{
    free(copies->all);
    buf_release(&copies->heads);
}

static enum status add(struct copies *copies, struct copy copy)
{
    if (!ARRAY_ROOM(copies->all, copies->count, copies->capacity)) {
        return job_fail(copies->job, STATUS_NO_MEMORY, "a listing");
    }
    copy.next = copy.object.begin;
    copies->all[copies->count++] = copy;
    return STATUS_OK;
}

static int by_begin(const void *left, const void *right)
{
    const struct copy *a = left, *b = right;
    return (a->object.begin > b->object.begin) - (a->object.begin < b->object.begin);
}

static enum status note_object(void *context, const char *name, uint64_t bytes)
{
    struct copies *copies = context;
    const struct archive_job *job = copies->job;
    enum archive_kind kind;
    struct archive_object object;
    if (!archive_name_parse(name, job->row.shard, &kind, &object) || object.end <= copies->from) {
        return STATUS_OK;
    }
    if (kind != ARCHIVE_PAGE && copy_is_newer(&job->view, &object, &copies->newest)) {
        copies->newest = object;
    }
    object.bytes = min_u64(bytes, ARCHIVE_OBJECT_BYTES);
    const struct copy copy = {.kind = kind == ARCHIVE_PAGE ? COPY_PAGE : COPY_PIECE,
                              .object = object};
    enum status status =
        kind == ARCHIVE_HEAD
            ? job_fail(copies->job, buf_append(&copies->heads, &object, sizeof(object)), name)
            : add(copies, copy);
    return status == STATUS_OK ? upload_during_repair(copies->job) : status;
}

/* Pieces and pages sort by their first offsets, and heads after them. */
static enum status visit_line(struct archive_job *job, uint64_t line, uint64_t begin,
                              archive_visit *visit, void *visitor)
{
    const struct archive_io *io = job->io;
    char digits[24];
    (void)snprintf(digits, sizeof(digits), "%012" PRIx64, begin);
    const struct archive_name prefix = archive_shard_prefix(line, job->row.shard, "");
    const struct archive_name after = archive_shard_prefix(line, job->row.shard, digits);
    return begin == 0 || io->list_after == NULL
               ? io->list(io->context, prefix.text, visit, visitor, &job->error)
               : io->list_after(io->context, prefix.text, after.text, visit, visitor, &job->error);
}

/* From the cluster's own line back to `oldest`; 0: to the first. */
static enum status visit_lines(struct archive_job *job, uint64_t oldest, uint64_t begin,
                               archive_visit *visit, void *visitor)
{
    enum status status = STATUS_OK;
    size_t last = min_u64(line_age(&job->view, oldest), job->view.old_line_count);
    for (size_t age = 0;
         age <= last && status == STATUS_OK && job_shard_is_in(job, job_line(&job->view, age));
         age++) {
        status = visit_line(job, job_line(&job->view, age), begin, visit, visitor);
    }
    return status;
}

enum status copies_visit(struct archive_job *job, uint64_t begin, archive_visit *visit,
                         void *visitor)
{
    return visit_lines(job, 0, begin, visit, visitor);
}

/* Each switch and takeover adds a line, and must not make the next one slower. A shard that was resumed
 * at its tip or before has nothing beyond that tip in the lines before its head's. */
static uint64_t oldest_line_needed(const struct archive_job *job, uint64_t from)
{
    const struct archive_row *row = &job->row;
    bool is_beyond_tip = row->state == ARCHIVE_RESTORING && from >= row->tip.end &&
                         row->resumed_end != 0 && row->resumed_end <= row->tip.end;
    return is_beyond_tip && row->head.line != job->view.line ? row->head.line : 0;
}

/* An upload that was not committed may overlap a few later pieces, so a whole page is the margin. */
static uint64_t listing_begin(const struct archive_head *head, uint64_t from)
{
    for (uint32_t level = 1; head != NULL && level < ARCHIVE_LEVELS; level++) {
        const struct archive_node *node = &head->levels[level];
        if (node->count > 0 && node->entries[node->count - 1].object.end <= from) {
            return node->entries[node->count - 1].object.begin;
        }
    }
    return 0;
}

enum status copies_list(struct archive_job *job, const struct archive_head *head, uint64_t from,
                        struct copies *out)
{
    *out = (struct copies){.job = job, .from = from};
    /* A head that the restore has rebuilt says nothing of where the log ended. */
    if (job->row.state != ARCHIVE_RESTORING || job->row.head.line != job->view.line) {
        out->newest = job->row.head;
    }
    enum status status = visit_lines(job, oldest_line_needed(job, from), listing_begin(head, from),
                                     note_object, out);
    array_sort(out->all, out->count, sizeof(*out->all), by_begin);
    return status;
}

enum status copies_add_packs(struct copies *copies, const struct archive_packs *packs)
{
    const struct archive_view *view = &copies->job->view;
    uint64_t shard = copies->job->row.shard;
    size_t listed_age = line_age(view, oldest_line_needed(copies->job, copies->from));
    enum status status = STATUS_OK;
    ARRAY_SEARCH(size_t, at, packs->fragment_count, packs->fragments[at].fragment.shard < shard);
    for (; at < packs->fragment_count && packs->fragments[at].fragment.shard == shard &&
           status == STATUS_OK;
         at++) {
        const struct archive_packed *packed = &packs->fragments[at];
        uint64_t line = archive_name_line(packs->packs[packed->pack].name.text);
        /* A fragment without bytes refers to pieces. If those are not listed, it would look like a
         * loss, although an earlier restore has only cut its end off. */
        bool is_unlisted = packed->fragment.bytes == 0 && line_age(view, line) > listed_age;
        if (is_unlisted || !job_shard_is_in(copies->job, line)) {
            continue;
        }
        status = add(copies, (struct copy){.kind = COPY_FRAGMENT,
                                           .object.begin = packed->fragment.begin,
                                           .object.end = packed->fragment.end,
                                           .packed = packed,
                                           .is_foreign = !job_knows_line(copies->job, line)});
    }
    copies->packs = packs;
    array_sort(copies->all, copies->count, sizeof(*copies->all), by_begin);
    return status;
}

enum status copies_add_piece(struct copies *copies, const struct archive_object *piece)
{
    const struct archive_view *view = &copies->job->view;
    if (line_age(view, piece->line) <= view->old_line_count) {
        return STATUS_OK;
    }
    size_t at = copies_search(copies, piece->begin + 1), last = copies->count;
    enum status status = add(copies, (struct copy){.kind = COPY_PIECE, .object = *piece});
    if (status == STATUS_OK) {
        const struct copy added = copies->all[last];
        memmove(copies->all + at + 1, copies->all + at, (last - at) * sizeof(added));
        copies->all[at] = added;
    }
    return status;
}

size_t copies_search(const struct copies *copies, uint64_t begin)
{
    ARRAY_SEARCH(size_t, at, copies->count, copies->all[at].object.begin < begin);
    return at;
}

uint64_t copies_head_end(const struct copies *copies, const struct archive_tip *tip, uint64_t limit)
{
    const struct archive_object *heads = (const void *)copies->heads.data;
    uint64_t end = 0;
    for (size_t i = 0; i < copies->heads.size / sizeof(*heads); i++) {
        if (heads[i].end <= limit && !cut_is_passed(copies->job, heads[i].line, tip)) {
            end = max_u64(end, heads[i].end);
        }
    }
    return end;
}

bool copies_lack(const struct copies *copies, const struct archive_object *piece)
{
    for (size_t at = copies_search(copies, piece->begin);
         at < copies->count && copies->all[at].object.begin == piece->begin; at++) {
        const struct copy *copy = &copies->all[at];
        if (copy->kind == COPY_PIECE && archive_object_is(&copy->object, piece)) {
            return copy->object.bytes != piece->bytes;
        }
    }
    return line_age(&copies->job->view, piece->line) <= copies->job->view.old_line_count;
}

uint64_t copies_line_of(const struct copies *copies, const struct copy *copy)
{
    return copy->kind == COPY_FRAGMENT
               ? archive_name_line(copies->packs->packs[copy->packed->pack].name.text)
               : copy->object.line;
}

enum status copies_get(const struct copies *copies, const struct copy *copy, struct buf *out)
{
    struct archive_job *job = copies->job;
    if (copy->kind == COPY_FRAGMENT) {
        return pack_get_fragment(job, copies->packs, copy->packed, out);
    }
    const struct archive_name name = archive_name_of(
        job->row.shard, copy->kind == COPY_PAGE ? ARCHIVE_PAGE : ARCHIVE_PIECE, &copy->object);
    return job->io->get(job->io->context, name.text, 0, copy->object.bytes, out, &job->error);
}

/* A LINEAGE ends its piece, and takes 2^31 offsets: 64 records for each byte of a full piece. So a
 * name tells where one begins, even if the piece cannot be read. */
uint64_t copies_abandoned_from(const struct copies *copies, const struct archive_object *piece)
{
    if (!job_knows_line(copies->job, piece->line)) { /* it may be newer than all that is listed */
        return UINT64_MAX;
    }
    const struct archive_object *newest = piece;
    for (size_t at = copies_search(copies, piece->begin);
         at < copies->count && copies->all[at].object.begin < piece->end; at++) {
        const struct archive_object *other = &copies->all[at].object;
        if (copies->all[at].kind == COPY_PIECE &&
            other->end >= other->begin + BATCH_LINEAGE_OFFSETS &&
            other->end - BATCH_LINEAGE_OFFSETS < min_u64(piece->end, newest->end) &&
            copy_is_newer(&copies->job->view, other, newest)) {
            newest = other;
        }
    }
    return newest->end == piece->end ? UINT64_MAX : newest->end - BATCH_LINEAGE_OFFSETS;
}

/* A pack has no lease that orders it among pieces. But a later recovery can move a piece's LINEAGE
 * back only as far as that piece's begin, so no valid batch ends in what both would cover. */
uint64_t copies_fragment_abandoned_from(const struct copies *copies, const struct copy *fragment)
{
    const struct archive_view *view = &copies->job->view;
    size_t age = line_age(view, copies_line_of(copies, fragment));
    uint64_t end = fragment->object.end, from = UINT64_MAX;
    for (size_t at = copies_search(copies, end - min_u64(end, BATCH_LINEAGE_OFFSETS - 1));
         at < copies->count && copies->all[at].object.begin < end; at++) {
        const struct archive_object *piece = &copies->all[at].object;
        if (copies->all[at].kind == COPY_PIECE &&
            piece->end >= piece->begin + BATCH_LINEAGE_OFFSETS &&
            line_age(view, piece->line) <= age) {
            from = min_u64(from, piece->end - BATCH_LINEAGE_OFFSETS);
        }
    }
    return from < end ? from : UINT64_MAX;
}
