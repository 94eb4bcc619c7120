/* Finds the control batches of a piece without reading all of it
 * (docs/decisions/0163-counts-of-archived-backlogs.md). A roll batch comes before the piece's first
 * record, a SEAL after its last, and all others begin an epoch. */
#include "apps/archivist/core/internal.h"

struct gap_search {
    struct archive_job *job;
    const struct archive_entry *piece;
    struct archive_name name;
    struct buf index, bytes;
    uint64_t from;
};

struct seen_stretch {
    struct archive_stretch at;
    uint32_t last_epoch;
    bool has_record;
};

static void gap_search_release(struct gap_search *s)
{
    buf_release(&s->index);
    buf_release(&s->bytes);
}

static enum status get_part(struct gap_search *s, uint64_t from, uint64_t size, struct buf *out)
{
    const struct archive_io *io = s->job->io;
    out->size = 0;
    return io->get(io->context, s->name.text, from, size, out, &s->job->error);
}

/* Reads the headers of the stretch that holds `offset`. `gaps` may be NULL. */
static enum status see_stretch(struct gap_search *s, uint64_t offset, struct seen_stretch *out,
                               struct buf *gaps)
{
    *out = (struct seen_stretch){0};
    enum status status = archive_index_find(buf_bytes(&s->index), s->piece,
                                            &(struct archive_goal){.offset = offset}, &out->at);
    if (status == STATUS_OK) {
        uint64_t size = min_u64(ARCHIVE_STRETCH_BYTES + BATCH_HEADER_BYTES,
                                s->piece->batch_bytes - out->at.place);
        status = get_part(s, out->at.place, size, &s->bytes);
    }
    for (uint64_t at = out->at.begin, place = 0; status == STATUS_OK && at < out->at.end;) {
        struct batch_header h;
        if (place >= s->bytes.size ||
            batch_header_decode(bytes_of(s->bytes.data + place, s->bytes.size - place), &h) !=
                STATUS_OK ||
            h.base_offset != at) {
            return STATUS_CORRUPT;
        }
        const uint64_t gap[] = {at, batch_end(&h)};
        if ((h.flags & BATCH_CONTROL) == 0) {
            out->has_record = true;
        } else if (gaps != NULL && gap[1] > s->from) {
            status = buf_append(gaps, gap, sizeof(gap));
        }
        out->last_epoch = h.epoch;
        at = batch_end(&h);
        place += batch_bytes(&h);
    }
    return status;
}

/* Moves *low to the first stretch below `high` that ends in a later epoch, or to `high`. */
static enum status pass_epoch(struct gap_search *s, uint32_t epoch, uint64_t *low, uint64_t high)
{
    while (*low < high) {
        struct seen_stretch middle;
        enum status status = see_stretch(s, *low + (high - *low) / 2, &middle, NULL);
        if (status != STATUS_OK) {
            return status;
        }
        if (middle.last_epoch == epoch) {
            *low = middle.at.end;
        } else {
            high = middle.at.begin;
        }
    }
    return STATUS_OK;
}

/* Ends after one bisection: a piece may have more epochs than a call has time for. */
static enum status search_piece(struct gap_search *s, struct buf *out, uint64_t *out_end)
{
    const struct archive_entry *piece = s->piece;
    AUTO(buf_release) struct buf last_gaps = {0};
    struct seen_stretch last = {0}, seen;
    enum status status =
        get_part(s, piece->batch_bytes, piece->object.bytes - piece->batch_bytes, &s->index);
    if (status == STATUS_OK) {
        status = see_stretch(s, piece->object.end - 1, &last, &last_gaps);
    }
    for (uint64_t at = max_u64(s->from, piece->object.begin);
         status == STATUS_OK && at < last.at.begin;) {
        status = see_stretch(s, at, &seen, out);
        at = seen.has_record && seen.last_epoch == last.last_epoch ? last.at.begin : seen.at.end;
        if (status == STATUS_OK && seen.has_record) {
            status = pass_epoch(s, seen.last_epoch, &at, last.at.begin);
            if (status == STATUS_OK && at < last.at.begin) {
                *out_end = at;
                return STATUS_OK;
            }
        }
    }
    return status == STATUS_OK && last_gaps.size > 0
               ? buf_append(out, last_gaps.data, last_gaps.size)
               : status;
}

enum status archive_list_gaps(struct archive_job *job, uint64_t *offset, struct buf *out)
{
    const struct archive_row *row = &job->row;
    if (*offset < row->first.offset) {
        *offset = row->first.offset;
        return STATUS_OK;
    }
    if (*offset >= row->tip.end) {
        return STATUS_MORE;
    }
    AUTO(tree_free) struct tree *tree = NULL;
    AUTO(gap_search_release) struct gap_search s = {.job = job, .from = *offset};
    enum status status = tree_open(job, &row->head, true, &tree);
    status = status == STATUS_OK ? tree_find(tree, *offset, &s.piece) : status;
    if (status == STATUS_MORE) { /* a hole reaches the tip */
        *offset = row->tip.end;
        return STATUS_OK;
    }
    if (status != STATUS_OK) {
        return status;
    }
    size_t size = out->size;
    s.name = archive_name_of(row->shard, ARCHIVE_PIECE, &s.piece->object);
    uint64_t end = s.piece->object.end;
    status = search_piece(&s, out, &end);
    if (status == STATUS_OK ||
        (job_is_damage(status) &&
         ranges_have_loss(row, s.piece->object.begin, s.piece->object.end))) {
        *offset = end;
        return STATUS_OK;
    }
    out->size = size;
    return job_fail(job, status, s.name.text);
}
