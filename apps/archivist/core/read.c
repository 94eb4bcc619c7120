/* Old records for brokers (A12 to A15). Everything comes through the cache, in blocks of 4 MiB. */
#include <stdio.h>

#include "apps/archivist/core/internal.h"

enum { BLOCKS_AHEAD = 2, WINDOW_BYTES = 256 * 1024 };

/* ---- blocks ---- */

static struct archive_block block_at(const char *name, uint64_t total, uint64_t at)
{
    struct archive_block block = {.from = at - at % ARCHIVE_BLOCK_BYTES};
    block.size = min_u64(ARCHIVE_BLOCK_BYTES, total - block.from);
    (void)snprintf(block.name, sizeof(block.name), "%s", name);
    return block;
}

enum status read_range(struct archive_job *job, const char *name, uint64_t total, uint64_t from,
                       uint64_t size, struct buf *out)
{
    enum status status = from > total || size > total - from ? STATUS_CORRUPT : STATUS_OK;
    for (uint64_t end = from + size; from < end && status == STATUS_OK;) {
        const struct archive_block block = block_at(name, total, from);
        uint64_t part = min_u64(end, block.from + block.size) - from;
        status = job->io->read(job->io->context, &block, from - block.from, part, out, &job->error);
        from += part;
    }
    return status;
}

/* A small piece is one block, with its index. */
static struct archive_block index_block(const char *name, const struct archive_entry *piece)
{
    struct archive_block block = block_at(name, piece->object.bytes, 0);
    if (block.size < piece->object.bytes) {
        block.from = piece->batch_bytes;
        block.size = piece->object.bytes - piece->batch_bytes;
    }
    return block;
}

/* The blocks after the one that holds `place`, also in the following pieces. */
static void prefetch(struct tree *tree, struct archive_entry piece, uint64_t place)
{
    const struct archive_io *io = tree->job->io;
    for (uint32_t i = 0; i < BLOCKS_AHEAD; i++) {
        const struct archive_entry *next = NULL;
        place += ARCHIVE_BLOCK_BYTES - place % ARCHIVE_BLOCK_BYTES;
        if (place >= piece.batch_bytes) {
            if (tree_find(tree, piece.object.end, &next) != STATUS_OK) {
                return;
            }
            piece = *next;
            place = 0;
        }
        const struct archive_name name =
            archive_name_of(tree->job->row.shard, ARCHIVE_PIECE, &piece.object);
        const struct archive_block block = block_at(name.text, piece.object.bytes, place);
        io->prefetch(io->context, &block);
        if (next != NULL && block.size < piece.object.bytes) {
            const struct archive_block index = index_block(name.text, &piece);
            io->prefetch(io->context, &index);
        }
    }
}

/* ---- one piece ---- */

static struct archive_goal goal_of(const struct archive_reading *r)
{
    return (struct archive_goal){r->offset, r->time_ms, r->ordinal_end, r->created_max_ms,
                                 r->epoch};
}

/* Reads a piece's batches in order. out->data[kept, out->size) is what follows `place`. */
struct scan {
    struct archive_job *job;
    struct archive_entry piece;
    struct archive_name name;
    uint64_t place, offset;
    struct buf *out;
    size_t kept;
    uint64_t window; /* it reads so much at a time */
};

static enum status scan_need(struct scan *scan, uint64_t bytes)
{
    uint64_t have = scan->out->size - scan->kept, from = scan->place + have;
    uint64_t left = scan->piece.batch_bytes - from;
    if (have >= bytes) {
        return STATUS_OK;
    }
    uint64_t in_block = ARCHIVE_BLOCK_BYTES - from % ARCHIVE_BLOCK_BYTES;
    uint64_t size = max_u64(bytes - have, min_u64(scan->window, min_u64(left, in_block)));
    return size > left ? STATUS_CORRUPT
                       : read_range(scan->job, scan->name.text, scan->piece.object.bytes, from,
                                    size, scan->out);
}

static struct bytes scan_rest(const struct scan *scan)
{
    return bytes_of(scan->out->data + scan->kept, scan->out->size - scan->kept);
}

static enum status scan_header(struct scan *scan, struct batch_header *out)
{
    enum status status = scan_need(scan, BATCH_HEADER_BYTES);
    if (status == STATUS_OK &&
        (batch_header_decode(scan_rest(scan), out) != STATUS_OK ||
         out->shard != scan->job->row.shard || out->base_offset != scan->offset)) {
        return STATUS_CORRUPT;
    }
    return status == STATUS_OK ? scan_need(scan, batch_bytes(out)) : status;
}

static void scan_pass(struct scan *scan, const struct batch_header *h)
{
    scan->kept += batch_bytes(h);
    scan->place += batch_bytes(h);
    scan->offset = batch_end(h);
}

/* Stops before the first batch that is wanted. */
static enum status scan_to(struct scan *scan, struct archive_reading *reading)
{
    const struct archive_goal goal = goal_of(reading);
    size_t from = scan->kept;
    struct batch_header h;
    enum status status = STATUS_OK;
    while (
        (status = scan_header(scan, &h)) == STATUS_OK &&
        !archive_goal_is_met(&goal, (struct archive_goal){batch_end(&h), h.append_ms, h.ordinal_end,
                                                          h.created_max_ms, h.epoch})) {
        bool is_control = (h.flags & BATCH_CONTROL) != 0;
        reading->control_before = is_control ? reading->control_before + h.count : 0;
        reading->follows_record |= !is_control;
        scan_pass(scan, &h);
    }
    if (status == STATUS_OK && scan->kept > from) {
        const struct bytes rest = scan_rest(scan);
        memmove(scan->out->data + from, rest.data, rest.size);
        scan->out->size = from + rest.size;
    }
    scan->kept = from;
    return status;
}

/* What follows a good batch fails the next read, not this one. */
static enum status scan_take(struct scan *scan, uint32_t max_bytes)
{
    size_t from = scan->kept;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && scan->offset < scan->piece.object.end &&
           scan->kept - from < max_bytes &&
           (scan->kept == from ||
            archive_row_range(&scan->job->row, ARCHIVE_KEYLESS, scan->offset) == NULL)) {
        struct batch_header h;
        scan->window = max_bytes - (scan->kept - from);
        status = scan_header(scan, &h);
        if (status == STATUS_OK && scan->kept > from &&
            scan->kept - from + batch_bytes(&h) > max_bytes) {
            break;
        }
        if (status == STATUS_OK && batch_decode(scan_rest(scan), &h) != STATUS_OK) {
            status = STATUS_CORRUPT;
        }
        if (status == STATUS_OK) {
            scan_pass(scan, &h);
        }
    }
    return scan->kept > from ? STATUS_OK : status;
}

static enum status read_piece(struct scan *scan, struct archive_reading *reading)
{
    struct archive_job *job = scan->job;
    const struct archive_entry *piece = &scan->piece;
    const struct archive_block block = index_block(scan->name.text, piece);
    AUTO(buf_release) struct buf index = {0};
    struct archive_stretch stretch = {.begin = piece->object.begin, .end = piece->object.end};
    reading->damage = (struct archive_range){ARCHIVE_DAMAGED, stretch.begin, stretch.end};
    enum status status =
        job->io->read(job->io->context, &block, piece->batch_bytes - block.from,
                      piece->object.bytes - piece->batch_bytes, &index, &job->error);
    if (status == STATUS_OK) {
        const struct archive_goal goal = goal_of(reading);
        status = archive_index_find(buf_bytes(&index), piece, &goal, &stretch);
    }
    if (status != STATUS_OK) {
        return status;
    }
    scan->place = stretch.place;
    scan->offset = stretch.begin;
    status = scan_to(scan, reading);
    if (status == STATUS_OK && reading->max_bytes > 0) {
        status = scan_take(scan, reading->max_bytes);
    }
    reading->damage.begin = scan->offset;
    reading->damage.end = scan->offset < stretch.end ? stretch.end : piece->object.end;
    return status;
}

/* ---- the row ---- */

static enum status read_lost(struct archive_job *job, struct archive_reading *reading, uint64_t end,
                             struct buf *out)
{
    uint8_t batch[BATCH_HEADER_BYTES + EPOCH_START_BYTES];
    struct batch_header h;
    batch_make_gap(job->row.shard, reading->offset, end, job->row.tip.last_ms, batch, &h);
    reading->next = reading->max_bytes == 0 ? reading->offset : batch_end(&h);
    return job_fail(job, buf_append(out, batch, reading->max_bytes == 0 ? 0 : sizeof(batch)),
                    "a read");
}

/* Records that cannot be read, as reading->damage says, are passed only if they are given up (A29).
 * What a seek cannot look into may hold its time, so it ends there. */
static enum status pass_damage(struct archive_job *job, struct archive_reading *reading,
                               struct buf *out)
{
    struct archive_range *damage = &reading->damage;
    damage->begin = max_u64(damage->begin, reading->offset);
    if (!ranges_are_given_up(&job->row, damage->begin, &damage->end)) {
        return STATUS_CORRUPT;
    }
    reading->offset = damage->begin;
    return read_lost(job, reading, damage->end, out);
}

/* A seek has ended at reading->next, where a piece begins or the archive ends. */
static enum status check_hole_before(struct tree *tree, struct archive_reading *reading,
                                     struct buf *out)
{
    const struct archive_row *row = &tree->job->row;
    const struct archive_entry *piece = NULL;
    uint64_t begin = reading->offset, end = reading->next;
    if (!ranges_have_loss(row, begin, end)) {
        return STATUS_OK;
    }
    for (uint64_t high = end; begin < high;) {
        uint64_t middle = high == end ? end - 1 : begin + (high - begin) / 2;
        enum status status = tree_find(tree, middle, &piece);
        if (status != STATUS_OK && status != STATUS_MORE) {
            reading->damage = tree->damage;
            return status;
        }
        if (status == STATUS_OK && piece->object.begin < end) {
            begin = piece->object.end;
        } else {
            high = middle;
        }
    }
    if (begin >= end) {
        return STATUS_OK;
    }
    reading->damage = (struct archive_range){ARCHIVE_DAMAGED, begin, end};
    (void)job_fail_hole(tree->job, begin, 0);
    return pass_damage(tree->job, reading, out);
}

static enum status read_tree(struct tree *tree, struct archive_reading *reading, struct buf *out)
{
    struct archive_job *job = tree->job;
    const struct archive_entry *found = NULL;
    const struct archive_goal goal = goal_of(reading);
    enum status status = tree_seek(tree, &goal, &found);
    reading->damage = tree->damage;
    if (status != STATUS_OK && status != STATUS_MORE) {
        return status;
    }
    bool is_seek = reading->max_bytes == 0;
    reading->next = status == STATUS_OK ? found->object.begin : job->row.tip.end;
    if (!is_seek && reading->next > reading->offset) {
        reading->damage = (struct archive_range){ARCHIVE_DAMAGED, reading->offset, reading->next};
        (void)job_fail_hole(job, reading->offset, 0);
        return pass_damage(job, reading, out);
    }
    if (status == STATUS_MORE) {
        return check_hole_before(tree, reading, out);
    }
    struct scan scan = {.job = job,
                        .piece = *found,
                        .name = archive_name_of(job->row.shard, ARCHIVE_PIECE, &found->object),
                        .out = out,
                        .kept = out->size,
                        .window = WINDOW_BYTES};
    status = read_piece(&scan, reading);
    out->size = scan.kept;
    if (job_is_damage(status) || status == STATUS_UNSUPPORTED) {
        job->io->forget(job->io->context, scan.name.text);
        (void)job_fail(job, status, scan.name.text);
        return job_is_damage(status) ? pass_damage(job, reading, out) : status;
    }
    reading->next = max_u64(scan.offset, reading->offset);
    reading->behind_bytes =
        job->row.tip.bytes - min_u64(job->row.tip.bytes, scan.piece.bytes_before + scan.place);
    if (status == STATUS_OK && !is_seek) {
        prefetch(tree, scan.piece, scan.place - 1);
    }
    return status == STATUS_OK && is_seek && scan.place == 0 ? check_hole_before(tree, reading, out)
                                                             : status;
}

enum status archive_read(struct archive_job *job, struct archive_reading *reading, struct buf *out)
{
    const struct archive_row *row = &job->row;
    bool is_seek = reading->max_bytes == 0;
    if (reading->offset < row->first.offset && !is_seek) {
        return error_set(
            &job->error, STATUS_EXPIRED, "offset %llu is no longer kept: the shard begins at %llu",
            (unsigned long long)reading->offset, (unsigned long long)row->first.offset);
    }
    reading->offset = max_u64(reading->offset, row->first.offset);
    const struct archive_goal goal = goal_of(reading);
    const struct archive_tip *tip = &row->tip;
    if (!archive_goal_is_met(&goal, (struct archive_goal){tip->end, tip->last_ms, tip->ordinal_end,
                                                          tip->created_max_ms, tip->epoch})) {
        return STATUS_MORE;
    }
    const struct archive_range *lost = archive_row_range(
        row, ARCHIVE_MUTANT(SKIP_LOSES_SOUND) ? ARCHIVE_LOST : ARCHIVE_KEYLESS, reading->offset);
    if (lost != NULL && !is_seek) {
        return read_lost(job, reading, lost->end, out);
    }
    if (is_seek && !archive_goal_is_search(&goal)) {
        reading->next = reading->offset;
        return STATUS_OK;
    }
    AUTO(tree_free) struct tree *tree = NULL;
    enum status status = tree_open(job, &row->head, true, &tree);
    if (tree == NULL) {
        return status;
    }
    reading->damage = tree->damage;
    status = status == STATUS_OK ? read_tree(tree, reading, out) : status;
    if (!job_is_damage(status)) {
        return status;
    }
    job->error.status = STATUS_CORRUPT;
    return ARCHIVE_MUTANT(MISSING_IS_EXPIRED) ? STATUS_EXPIRED : STATUS_CORRUPT;
}
