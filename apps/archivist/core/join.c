/* A joined pack has the batches of many packs, in one fragment for each shard if they continue each
 * other. Batches that are in pieces by then are left out, but its directory keeps their offsets (A62). */
#include <stdlib.h>

#include "apps/archivist/core/internal.h"
#include "base/array.h"

/* A fragment of a source. Its `place` is in the batches that were collected. */
struct join_part {
    struct archive_fragment fragment;
    uint32_t prev_crc, crc; /* of its first and its last batch */
    bool is_left_out;       /* by this join, and not by an earlier one */
};

struct joining {
    struct archive_job *job;
    struct join_part *parts;
    size_t count, capacity;
    struct buf batches;
};

static void joining_release(struct joining *j)
{
    free(j->parts);
    buf_release(&j->batches);
}

void replacement_release(struct archive_replacement *replacement)
{
    buf_release(&replacement->sources);
    buf_release(&replacement->left_out);
}

struct archive_name receipt_name(const struct archive_shelf *shelf,
                                 const struct archive_pack_receipt *receipt)
{
    return receipt->last == 0
               ? archive_pack_name(shelf->line, receipt->time_ms, shelf->worker, receipt->attempt)
               : archive_joined_name(shelf->line, receipt->time_ms, shelf->worker, receipt->attempt,
                                     receipt->first, receipt->last);
}

/* Whether `body` has sound batches for the whole of the part's fragment. Sets the part's checksums. */
static bool part_is_sound(struct join_part *part, struct bytes body)
{
    const struct archive_fragment *fragment = &part->fragment;
    uint64_t offset = fragment->begin, end = fragment->place + fragment->bytes;
    struct batch_header h;
    for (uint64_t at = fragment->place; at < end; at += batch_bytes(&h)) {
        if (end > body.size || batch_decode(bytes_of(body.data + at, end - at), &h) != STATUS_OK ||
            h.shard != fragment->shard || h.base_offset != offset) {
            return false;
        }
        part->prev_crc = at == fragment->place ? h.prev_crc : part->prev_crc;
        part->crc = h.header_crc;
        offset = batch_end(&h);
    }
    return fragment->bytes == 0 || offset == fragment->end;
}

/* A deleted shard's packs must stay, since the deletion can be undone (A32). */
static bool pieces_have(const struct archive_job *job, const struct archive_fragment *fragment)
{
    struct archive_row row;
    return job->io->find_row(job->io->context, fragment->shard, &row) &&
           row.state == ARCHIVE_ACTIVE &&
           (fragment->end <= row.tip.end || ARCHIVE_MUTANT(JOIN_DROPS_UNARCHIVED)) &&
           !ranges_have_loss(&row, fragment->begin, fragment->end);
}

/* ---- joining ---- */

/* Adds a source's parts after j->count. *out_end: how much of the source they need. MORE: no room. */
static enum status plan_parts(struct joining *j, struct bytes directory, uint64_t *out_end)
{
    const struct archive_fragment *fragments = (const void *)directory.data;
    uint64_t bytes = j->batches.size;
    for (size_t i = 0; i < directory.size / sizeof(*fragments); i++) {
        struct join_part part = {.fragment = fragments[i]};
        part.is_left_out = part.fragment.bytes > 0 && pieces_have(j->job, &part.fragment);
        part.fragment.bytes = part.is_left_out ? 0 : part.fragment.bytes;
        if (!ARRAY_ROOM(j->parts, j->count, j->capacity)) {
            return job_fail(j->job, STATUS_NO_MEMORY, "a pack");
        }
        j->parts[j->count++] = part;
        bytes += part.fragment.bytes;
        *out_end = part.fragment.bytes > 0 ? part.fragment.place + part.fragment.bytes : *out_end;
    }
    return archive_directory_bytes(j->count) + bytes > ARCHIVE_OBJECT_BYTES ? STATUS_MORE
                                                                            : STATUS_OK;
}

/* Adds all of a source, or nothing. MORE: there is no room for it. */
static enum status add_source(struct joining *j, const char *name)
{
    struct archive_job *job = j->job;
    AUTO(buf_release) struct buf body = {0};
    AUTO(buf_release) struct buf directory = {0};
    const size_t first = j->count;
    uint64_t end = 0;
    enum status status = pack_read_directory(job, name, &body, &directory);
    status = status == STATUS_OK ? plan_parts(j, buf_bytes(&directory), &end) : status;
    if (status == STATUS_OK && end > body.size) {
        status =
            job->io->get(job->io->context, name, body.size, end - body.size, &body, &job->error);
    }
    for (size_t i = first; status == STATUS_OK && i < j->count; i++) {
        struct archive_fragment *fragment = &j->parts[i].fragment;
        status = part_is_sound(&j->parts[i], buf_bytes(&body)) ? STATUS_OK : STATUS_CORRUPT;
        if (status == STATUS_OK && fragment->bytes > 0) {
            status = buf_append(&j->batches, body.data + fragment->place, fragment->bytes);
            fragment->place = j->batches.size - fragment->bytes;
        }
        status = job_fail(job, status, name);
    }
    j->count = status == STATUS_OK ? j->count : first;
    return status;
}

static int compare_join_parts(const void *left, const void *right)
{
    const struct archive_fragment *a = &((const struct join_part *)left)->fragment;
    const struct archive_fragment *b = &((const struct join_part *)right)->fragment;
    return a->shard != b->shard   ? (a->shard < b->shard ? -1 : 1)
           : a->begin != b->begin ? (a->begin < b->begin ? -1 : 1)
                                  : (a->place > b->place) - (a->place < b->place);
}

/* Extends the last of `fragments` if the part continues it, which `crc` is of. */
static enum status append_part(struct buf *fragments, const struct join_part *part, uint32_t crc)
{
    const struct archive_fragment *next = &part->fragment;
    struct archive_fragment *last =
        fragments->size == 0 ? NULL : (void *)(fragments->data + fragments->size - sizeof(*last));
    if (last == NULL || last->shard != next->shard || last->end != next->begin ||
        (last->bytes == 0) != (next->bytes == 0) || (next->bytes > 0 && part->prev_crc != crc)) {
        return buf_append(fragments, next, sizeof(*next));
    }
    last->end = next->end;
    last->bytes += next->bytes;
    return STATUS_OK;
}

static enum status encode_joined(struct joining *j, struct buf *body, struct buf *left_out)
{
    AUTO(buf_release) struct buf fragments = {0};
    enum status status = STATUS_OK;
    array_sort(j->parts, j->count, sizeof(*j->parts), compare_join_parts);
    for (size_t i = 0; i < j->count && status == STATUS_OK; i++) {
        status = append_part(&fragments, &j->parts[i], i == 0 ? 0 : j->parts[i - 1].crc);
        if (status == STATUS_OK && j->parts[i].is_left_out) {
            status = append_part(left_out, &j->parts[i], 0);
        }
    }
    if (status == STATUS_OK) {
        status = archive_directory_encode((const void *)fragments.data,
                                          fragments.size / sizeof(struct archive_fragment), body);
    }
    for (size_t i = 0; i < j->count && status == STATUS_OK; i++) {
        const struct archive_fragment *part = &j->parts[i].fragment;
        status = part->bytes == 0 ? STATUS_OK
                                  : buf_append(body, j->batches.data + part->place, part->bytes);
    }
    buf_release(&j->batches);
    return status;
}

enum status join_packs(struct archive_job *job, struct archive_shelf *shelf,
                       const struct archive_pack_receipt *sources, size_t *count,
                       struct archive_replacement *out)
{
    AUTO(joining_release) struct joining j = {.job = job};
    AUTO(buf_release) struct buf body = {0};
    struct archive_pack_receipt *joined = &out->joined;
    *out = (struct archive_replacement){.time_ms = job->view.now_ms};
    for (size_t i = 0; i < *count; i++) {
        enum status status = add_source(&j, receipt_name(shelf, &sources[i]).text);
        if (status == STATUS_MORE || job_is_damage(status)) {
            *count = i;
        } else if (status != STATUS_OK) {
            return status;
        } else {
            joined->time_ms = max_u64(joined->time_ms, sources[i].time_ms);
            joined->last = sources[i].last != 0 ? sources[i].last : sources[i].attempt;
        }
    }
    if (*count < 2) {
        return STATUS_OK;
    }
    joined->first = sources[0].last != 0 ? sources[0].first : sources[0].attempt;
    joined->attempt = archive_view_attempt(&job->view, ++shelf->joins);
    enum status status = encode_joined(&j, &body, &out->left_out);
    status = status == STATUS_OK ? buf_append(&out->sources, sources, *count * sizeof(*sources))
                                 : status;
    joined->bytes = body.size;
    return status == STATUS_OK
               ? archive_put(job, receipt_name(shelf, joined).text, buf_bytes(&body))
               : job_fail(job, status, "a pack");
}

/* ---- verifying ---- */

static enum status verify_joined(struct archive_job *job, const char *name)
{
    AUTO(buf_release) struct buf body = {0};
    AUTO(buf_release) struct buf directory = {0};
    enum status status =
        job->io->get(job->io->context, name, 0, ARCHIVE_OBJECT_BYTES, &body, &job->error);
    if (status != STATUS_OK) {
        return status;
    }
    status = archive_directory_decode(buf_bytes(&body), &directory);
    const struct archive_fragment *fragments = (const void *)directory.data;
    for (size_t i = 0; status == STATUS_OK && i < directory.size / sizeof(*fragments); i++) {
        struct join_part part = {.fragment = fragments[i]};
        status = part_is_sound(&part, buf_bytes(&body)) ? STATUS_OK : STATUS_CORRUPT;
    }
    return job_fail(job, status, name);
}

enum status join_verify(struct archive_job *job, const struct archive_shelf *shelf,
                        const struct archive_replacement *replacement)
{
    const struct archive_name name = receipt_name(shelf, &replacement->joined);
    const struct archive_fragment *left_out = (const void *)replacement->left_out.data;
    enum status status = verify_joined(job, name.text);
    for (size_t i = 0; status == STATUS_OK && i < replacement->left_out.size / sizeof(*left_out);
         i++) {
        struct archive_range range = {.begin = left_out[i].begin, .end = left_out[i].end};
        bool has_row = job->io->find_row(job->io->context, left_out[i].shard, &job->row);
        status = !has_row                         ? STATUS_OK
                 : pieces_have(job, &left_out[i]) ? scrub_range(job, &range)
                                                  : STATUS_NOT_FOUND;
    }
    return status;
}
