/* The steps that jobs are made of: leases, uploads that are read back, and chains of batches. */
#include <stdio.h>

#include "apps/archivist/core/internal.h"
#include "base/check.h"
#include "base/date.h"
#include "base/sha256.h"
#include "proto/wire/filler.h"

enum status job_fail(struct archive_job *job, enum status status, const char *name)
{
    const char *why = status == STATUS_NOT_FOUND     ? "is missing"
                      : status == STATUS_CORRUPT     ? "is damaged"
                      : status == STATUS_UNSUPPORTED ? "was written by a newer version of Weir"
                                                     : NULL;
    return status == STATUS_OK || status == STATUS_DENIED ? status
           : why != NULL ? error_set(&job->error, status, "the object %s %s", name, why)
                         : error_set(&job->error, status, "%s: %s", name, status_text(status));
}

/* Nothing records which of the two kinds had the offset. */
enum status job_fail_hole(struct archive_job *job, uint64_t offset, uint64_t after_ms)
{
    char date[32], when[96] = "";
    if (after_ms != 0) {
        date_write(date, sizeof(date), "%Y-%m-%d %H:%M:%S UTC", after_ms);
        (void)snprintf(when, sizeof(when), " from after TIME %llu (%s)",
                       (unsigned long long)after_ms, date);
    }
    return error_set(&job->error, STATUS_CORRUPT,
                     "the object with offset %012llx is missing or damaged: either "
                     "LINE/packs/TIME-*%s, or LINE/%u/%u/BEGIN-END-*.piece",
                     (unsigned long long)offset, when, (uint32_t)(job->row.shard >> 32),
                     (uint32_t)job->row.shard);
}

/* ---- the row ---- */

bool job_has_lease(const struct archive_job *job)
{
    const struct archive_tenure *tenure = job->tenure;
    return tenure->lease != 0 && tenure->lease == job->row.lease && tenure->line == job->view.line;
}

enum status job_change(struct archive_job *job, struct archive_change change,
                       struct bytes producers)
{
    struct archive_tenure *tenure = job->tenure;
    CHECK(change.kind == ARCHIVE_TAKE || job_has_lease(job));
    change.shard = job->row.shard;
    change.line = job->view.line;
    change.lease = tenure->lease;
    change.previous = job->row.head;
    struct archive_row row;
    enum status status = job->io->change(job->io->context, &change, producers, &row, &job->error);
    if (status == STATUS_OK) {
        job->row = row;
    }
    tenure->line = job->view.line;
    tenure->lease = status == STATUS_OK ? job->row.lease : 0;
    return status;
}

enum status job_take(struct archive_job *job)
{
    enum status status =
        job_change(job, (struct archive_change){.kind = ARCHIVE_TAKE}, (struct bytes){0});
    return status == STATUS_OK ? STATUS_MORE : status;
}

bool job_parents_are_archived(const struct archive_job *job)
{
    const struct archive_row *row = &job->row;
    for (uint32_t i = 0; i < row->parent_count && !ARCHIVE_MUTANT(CHILD_FIRST); i++) {
        struct archive_row parent;
        if (job->io->find_row(job->io->context, row->shard >> 32 << 32 | row->parents[i],
                              &parent) &&
            parent.state != ARCHIVE_DROPPED && !parent.tip.is_sealed) {
            return false;
        }
    }
    return true;
}

bool job_shard_is_in(const struct archive_job *job, uint64_t line)
{
    bool is_older = false;
    for (size_t age = 0; age <= job->view.old_line_count; age++) {
        if (job_line(&job->view, age) == line) {
            return !is_older;
        }
        is_older = is_older || job_line(&job->view, age) == job->row.first_line;
    }
    return true;
}

bool job_knows_line(const struct archive_job *job, uint64_t line)
{
    bool is_old = false;
    for (size_t i = 0; i < job->view.old_line_count; i++) {
        is_old = is_old || job->view.old_lines[i] == line;
    }
    return line == job->view.line || is_old;
}

bool job_owns_line(const struct archive_job *job, uint64_t line)
{
    return line == job->view.line || (job->view.owns_old_lines && job_knows_line(job, line));
}

/* ---- objects ---- */

enum status archive_put(struct archive_job *job, const char *name, struct bytes body)
{
    const struct archive_io *io = job->io;
    AUTO(buf_release) struct buf back = {0};
    enum status status = io->put(io->context, name, body, &job->error);
    for (size_t at = 0; status == STATUS_OK && at < body.size; at += ARCHIVE_FETCH_BYTES) {
        size_t size = min_u64(ARCHIVE_FETCH_BYTES, body.size - at);
        back.size = 0;
        status = io->get(io->context, name, at, size, &back, &job->error);
        if (job_is_damage(status) ||
            (status == STATUS_OK &&
             !bytes_equal(buf_bytes(&back), bytes_of(body.data + at, size)))) {
            return error_set(&job->error, STATUS_IO,
                             "the store does not return what was written to %s", name);
        }
    }
    return status;
}

enum status job_put_object(struct archive_job *job, enum archive_kind kind, struct bytes body,
                           struct archive_object *object)
{
    CHECK(job_has_lease(job) && body.size <= ARCHIVE_OBJECT_BYTES);
    object->line = job->view.line;
    object->lease = job->tenure->lease;
    object->attempt = archive_view_attempt(&job->view, job->tenure->attempt);
    object->bytes = body.size;
    sha256_of(body, object->hash);
    const struct archive_name name = archive_name_of(job->row.shard, kind, object);
    enum status status = archive_put(job, name.text, body);
    return ARCHIVE_MUTANT(COMMIT_BEFORE_PUT) ? STATUS_OK : status;
}

enum status job_get_object(struct archive_job *job, enum archive_kind kind,
                           const struct archive_object *object, bool is_cached, struct buf *out)
{
    const struct archive_io *io = job->io;
    const struct archive_name name = archive_name_of(job->row.shard, kind, object);
    uint8_t hash[SHA256_BYTES];
    out->size = 0;
    enum status status =
        is_cached ? read_range(job, name.text, object->bytes, 0, object->bytes, out)
                  : io->get(io->context, name.text, 0, object->bytes + 1, out, &job->error);
    if (status == STATUS_OK) {
        sha256_of(buf_bytes(out), hash);
        status = memcmp(hash, object->hash, sizeof(hash)) == 0 ? status : STATUS_CORRUPT;
    }
    if (job_is_damage(status)) {
        io->forget(io->context, name.text);
        return job_fail(job, status, name.text);
    }
    return status;
}

enum status job_remove(struct archive_job *job, const char *name)
{
    enum status status = job->io->remove(job->io->context, name, &job->error);
    return status == STATUS_DENIED ? STATUS_OK : status;
}

/* ---- chains ---- */

void chain_release(struct chain *chain)
{
    buf_release(&chain->batches);
}

void chain_add(struct chain *chain, const struct batch_header *h)
{
    struct archive_tip *tip = &chain->tip;
    tip->end = batch_end(h);
    tip->epoch = h->epoch;
    tip->crc = h->header_crc;
    tip->generation = h->generation;
    tip->last_ms = max_u64(tip->last_ms, h->append_ms);
    tip->ordinal_end = max_u64(tip->ordinal_end, h->ordinal_end);
    tip->created_max_ms = max_u64(tip->created_max_ms, h->created_max_ms);
    tip->bytes += batch_bytes(h);
    tip->is_sealed =
        h->control_type == BATCH_SEAL || (tip->is_sealed && (h->flags & BATCH_CONTROL) != 0);
    if (batch_is_recovery(h)) {
        chain->lineage = (struct archive_range){ARCHIVE_LINEAGE, h->base_offset, tip->end};
    }
    if (batch_is_filler(h) && !chain->has_filler) {
        chain->has_filler = true;
        chain->filler_begin = h->base_offset;
    }
    const bool is_at_cut = h->control_type == BATCH_BASE && batch_base_of(h).next_cut == tip->end;
    chain->is_full =
        h->control_type == BATCH_SEAL || batch_is_recovery(h) || (is_at_cut && chain->ends_at_cut);
}

enum status chain_take(struct chain *chain, uint64_t shard, size_t from, uint64_t end)
{
    struct buf *all = &chain->batches;
    size_t kept = from;
    enum status status = STATUS_OK;
    for (size_t at = from; at < all->size && !chain->is_full && chain->tip.end < end;) {
        struct batch_header h;
        if (batch_decode(bytes_of(all->data + at, all->size - at), &h) != STATUS_OK ||
            h.shard != shard) {
            status = STATUS_CORRUPT;
            break;
        }
        size_t size = batch_bytes(&h);
        bool is_new = batch_end(&h) > chain->tip.end;
        if (is_new && batch_is_filler(&h) && h.base_offset <= chain->tip.end &&
            h.generation == chain->tip.generation) {
            /* The archive may end with records that were damaged later. */
            filler_shorten(all->data + at, &h, chain->tip.end, chain->tip.crc);
        }
        if (is_new && (h.base_offset != chain->tip.end || h.prev_crc != chain->tip.crc) &&
            !ARCHIVE_MUTANT(ARCHIVE_UNCHAINED)) {
            status = STATUS_STALE;
            break;
        }
        chain->is_full = is_new && kept + size > archive_piece_room(h.ordinal_end != 0 ||
                                                                    chain->tip.ordinal_end != 0);
        if (is_new && !chain->is_full) {
            if (kept != at) {
                memmove(all->data + kept, all->data + at, size);
            }
            kept += size;
            chain_add(chain, &h);
        }
        at += size;
    }
    all->size = kept;
    return status;
}

enum status chain_fetch(struct archive_job *job, struct chain *chain, uint64_t end)
{
    const struct archive_io *io = job->io;
    while (!chain->is_full && chain->tip.end < end) {
        size_t from = chain->batches.size;
        uint32_t size =
            (uint32_t)min_u64(ARCHIVE_FETCH_BYTES, archive_piece_room(false) - from + 1);
        enum status status = io->fetch(io->context, job->row.shard, ARCHIVE_LEADER, chain->tip.end,
                                       size, &chain->batches, &job->error);
        if (status != STATUS_OK || chain->batches.size == from) {
            return status;
        }
        status = chain_take(chain, job->row.shard, from, end);
        if (status != STATUS_OK) {
            return error_set(&job->error, status, "at offset %llu the shard's log %s",
                             (unsigned long long)chain->tip.end,
                             status == STATUS_STALE ? "does not continue its archive"
                                                    : "fails its checks");
        }
        if (chain->batches.size == from) {
            break;
        }
    }
    return STATUS_OK;
}
