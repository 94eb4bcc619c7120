/* The last step of a shard's restore. The store may know more than the restored state: batches under
 * later data keys (A20), and offsets that other restores have given out (A31). */
#include "apps/archivist/core/internal.h"

/* ---- batches whose keys the state lacks ---- */

struct key_search {
    struct archive_job *job;
    struct archive_change *change; /* gets their range, and the time of the first */
    bool is_done;                  /* no earlier batch can have such a key */
};

static bool lacks_key(const struct archive_view *view, const struct batch_header *h)
{
    return view->next_key != 0 && h->key_id >= view->next_key;
}

/* Keys only rise. Plaintext in a stream that the state calls encrypted may follow a later key. */
static void note_batch(struct key_search *search, const struct batch_header *h)
{
    const struct archive_view *view = &search->job->view;
    struct archive_range *range = &search->change->range;
    if (!lacks_key(view, h)) {
        search->is_done |=
            h->key_id != 0 || view->encrypted_ms == 0 || h->append_ms < view->encrypted_ms;
        return;
    }
    if (range->end == 0 || h->base_offset < range->begin) {
        range->begin = h->base_offset;
        search->change->time_ms = h->append_ms;
    }
    range->kind = ARCHIVE_KEYLESS;
    range->end = max_u64(range->end, batch_end(h));
}

static enum status get_part(struct archive_job *job, const struct archive_entry *piece,
                            uint64_t from, uint64_t to, struct buf *out)
{
    const struct archive_name name = archive_name_of(job->row.shard, ARCHIVE_PIECE, &piece->object);
    return job->io->get(job->io->context, name.text, from, to - from, out, &job->error);
}

static enum status search_part(struct key_search *search, const struct archive_entry *piece,
                               uint64_t from, uint64_t to)
{
    AUTO(buf_release) struct buf part = {0};
    enum status status = get_part(search->job, piece, from, to, &part);
    struct batch_header h;
    for (size_t at = 0; status == STATUS_OK && at < part.size; at += batch_bytes(&h)) {
        if (batch_header_decode(bytes_of(part.data + at, part.size - at), &h) != STATUS_OK) {
            return STATUS_CORRUPT;
        }
        if (h.control_type == BATCH_CONTROL_NONE) {
            note_batch(search, &h);
        }
    }
    return status;
}

/* Its last stretch nearly always decides. */
static enum status search_piece(struct key_search *search, const struct archive_entry *piece)
{
    AUTO(buf_release) struct buf index = {0};
    struct archive_stretch last = {0};
    enum status status =
        get_part(search->job, piece, piece->batch_bytes, piece->object.bytes, &index);
    if (status == STATUS_OK) {
        status = archive_index_find(buf_bytes(&index), piece,
                                    &(struct archive_goal){.offset = piece->object.end - 1}, &last);
    }
    if (status == STATUS_OK) {
        status = search_part(search, piece, last.place, piece->batch_bytes);
    }
    return status == STATUS_OK && !search->is_done && last.place > 0
               ? search_part(search, piece, 0, last.place)
               : status;
}

/* From the end backwards. Damage is left to readers and repairs. */
static enum status find_lacking_keys(struct archive_job *job, struct archive_change *change)
{
    struct key_search search = {.job = job, .change = change};
    AUTO(tree_free) struct tree *tree = NULL;
    enum status status = tree_open(job, &job->row.head, false, &tree);
    for (uint64_t end = job->row.head.end;
         status == STATUS_OK && !search.is_done && end > job->row.first.offset;) {
        const struct archive_entry *piece = NULL;
        status = tree_find(tree, end - 1, &piece);
        if (status == STATUS_OK && piece->object.begin < end) {
            end = piece->object.begin;
            status = search_piece(&search, piece);
        } else {
            const struct archive_range *hole =
                archive_row_range(&job->row, ARCHIVE_DAMAGED, end - 1);
            end = hole != NULL ? hole->begin : 0;
        }
        status = status == STATUS_MORE || job_is_damage(status) ? STATUS_OK : status;
    }
    return status;
}

/* The mark of a batch that nobody can read would keep its producer from storing it again. A producer
 * without a name goes on only after a planned switch; after a loss it must begin a new epoch. */
static enum status keep_readable(struct archive_job *job, struct bytes producers, struct buf *out)
{
    enum status status = STATUS_OK;
    bool is_whole = job->row.frozen_end == job->row.tip.end;
    for (size_t at = 0; at < producers.size && status == STATUS_OK; at += BATCH_HEADER_BYTES) {
        struct batch_header h;
        if (batch_header_decode(bytes_of(producers.data + at, BATCH_HEADER_BYTES), &h) ==
                STATUS_OK &&
            !lacks_key(&job->view, &h) &&
            (is_whole || !archive_producer_is_unnamed(h.producer_id))) {
            status = buf_append(out, producers.data + at, BATCH_HEADER_BYTES);
        }
    }
    return job_fail(job, status, "the producers of a head");
}

/* ---- offsets that other restores have given out ---- */

struct siblings {
    struct archive_job *job;
    uint64_t end; /* of their furthest head */
};

static enum status note_head(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    struct siblings *all = context;
    enum archive_kind kind;
    struct archive_object head;
    if (archive_name_parse(name, all->job->row.shard, &kind, &head) &&
        head.end < BATCH_OFFSET_MAX - 4 * (uint64_t)BATCH_LINEAGE_OFFSETS) {
        all->end = max_u64(all->end, head.end);
    }
    return STATUS_OK;
}

static enum status note_line(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    struct archive_job *job = ((struct siblings *)context)->job;
    uint64_t line = archive_name_line(name);
    const struct archive_name prefix = archive_shard_prefix(line, job->row.shard, "heads/");
    return line == 0 || line == job->view.line
               ? STATUS_OK
               : job->io->list(job->io->context, prefix.text, note_head, context, &job->error);
}

static enum status add_lineage(struct archive_job *job, struct chain *chain)
{
    uint8_t batch[BATCH_HEADER_BYTES + EPOCH_START_BYTES];
    struct batch_header h;
    const struct batch_slot slot = {.shard = job->row.shard,
                                    .base_offset = chain->tip.end,
                                    .append_ms = chain->tip.last_ms != 0 ? chain->tip.last_ms
                                                                         : job->row.chain_ms,
                                    .epoch = (uint32_t)max_u64(chain->tip.epoch, 1),
                                    .prev_crc = chain->tip.crc,
                                    .generation = chain->tip.generation};
    batch_make_epoch_start(&(struct epoch_start){.epoch = slot.epoch, .lineage = true}, &slot,
                           batch, &h);
    if (chain->tip.ordinal_end !=
        0) { /* the leader's LINEAGE skips those of all other generations */
        h.has_ordinals = true;
        h.ordinal_end = chain->tip.ordinal_end;
        h.created_max_ms = chain->tip.created_max_ms;
        batch_header_encode(&h, batch);
    }
    size_t from = chain->batches.size;
    enum status status = buf_append(&chain->batches, batch, sizeof(batch));
    return job_fail(job,
                    status == STATUS_OK ? chain_take(chain, slot.shard, from, UINT64_MAX) : status,
                    "a piece");
}

/* A sibling may have written a LINEAGE and records that it never uploaded. So the archive is
 * continued with LINEAGEs until it is one beyond all heads; the leader's own then covers the records. */
static enum status pass_siblings(struct archive_job *job)
{
    const struct archive_row *row = &job->row;
    struct siblings all = {.job = job};
    enum status status = job->io->list_lines(job->io->context, note_line, &all, &job->error);
    bool is_done = row->head.line == job->view.line &&
                   row->tip.end >= all.end + BATCH_LINEAGE_OFFSETS &&
                   archive_row_range(row, ARCHIVE_LINEAGE, row->tip.end - 1) != NULL;
    if (status != STATUS_OK || is_done) {
        return status;
    }
    uint64_t end = max_u64(all.end, row->tip.end) + BATCH_LINEAGE_OFFSETS;
    while (status == STATUS_OK && row->tip.end < end) {
        AUTO(chain_release) struct chain chain = {.tip = row->tip};
        status = add_lineage(job, &chain);
        status = status == STATUS_OK ? upload_piece(job, &chain) : status;
    }
    return status;
}

enum status resume_shard(struct archive_job *job, struct bytes producers)
{
    const struct archive_view *view = &job->view;
    struct archive_change change = {
        .kind = ARCHIVE_RESUME, .generation = view->generation, .has_siblings = view->has_siblings};
    AUTO(buf_release) struct buf readable = {0};
    enum status status = keep_readable(job, producers, &readable);
    if (status == STATUS_OK && view->next_key != 0) {
        status = find_lacking_keys(job, &change);
    }
    if (status == STATUS_OK && view->has_siblings && view->is_from_archive &&
        job->row.chain_ms != 0 && !job->row.tip.is_sealed) {
        status = pass_siblings(job);
    }
    return status == STATUS_OK ? job_change(job, change, buf_bytes(&readable)) : status;
}
