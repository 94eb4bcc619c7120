/* Damaged objects (A19): a piece is made again from a replica, and a tree from its pieces. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/archivist/core/internal.h"
#include "base/sha256.h"

enum { REPAIR_BYTES_MAX = 256 * 1024 * 1024 }; /* in one job, for which uploads wait */

/* ---- pieces ---- */

/* Reads as readers do, so that the alarm names just what they cannot have. */
static enum status report_piece(struct archive_job *job, struct archive_object piece)
{
    AUTO(buf_release) struct buf batches = {0};
    job->io->forget(job->io->context, archive_name_of(job->row.shard, ARCHIVE_PIECE, &piece).text);
    for (uint64_t offset = piece.begin; offset < piece.end;) {
        struct archive_reading reading = {.offset = offset, .max_bytes = ARCHIVE_BLOCK_BYTES};
        batches.size = 0;
        enum status status = archive_read(job, &reading, &batches);
        if (status == STATUS_CORRUPT) {
            archive_report(job, reading.damage);
        } else if (status != STATUS_OK) {
            return status == STATUS_EXPIRED || status == STATUS_MORE ? STATUS_OK : status;
        }
        offset = max_u64(offset + 1, status == STATUS_OK ? reading.next : reading.damage.end);
    }
    return STATUS_OK;
}

static enum status check_piece(struct archive_job *job, const struct archive_object *piece)
{
    AUTO(buf_release) struct buf body = {0};
    return job_get_object(job, ARCHIVE_PIECE, piece, false, &body);
}

enum status repair_scrub(struct archive_job *job, const struct archive_entry *piece)
{
    enum status status = check_piece(job, &piece->object);
    return job_is_damage(status) ? report_piece(job, piece->object) : status;
}

/* The chain from a batch on, whatever came before it. */
static bool begin_chain(struct chain *chain)
{
    struct batch_header h;
    if (batch_header_decode(buf_bytes(&chain->batches), &h) != STATUS_OK) {
        return false;
    }
    chain->tip.crc = h.prev_crc;
    return true;
}

/* It gets the same bytes under the same name, so A3 holds. */
static enum status upload_again(struct archive_job *job, const struct archive_object *piece)
{
    const struct archive_name name = archive_name_of(job->row.shard, ARCHIVE_PIECE, piece);
    AUTO(chain_release) struct chain chain = {.tip.end = piece->begin};
    uint8_t hash[SHA256_BYTES];
    if (!job_owns_line(job, piece->line)) {
        return STATUS_CORRUPT;
    }
    enum status status = job->io->fetch(job->io->context, job->row.shard, piece->begin, 1,
                                        &chain.batches, &job->error);
    if (status == STATUS_OK) {
        status = begin_chain(&chain) ? chain_take(&chain, job->row.shard, 0, piece->end)
                                     : STATUS_CORRUPT;
    }
    status = status == STATUS_OK ? chain_fetch(job, &chain, piece->end) : status;
    if (status != STATUS_OK || chain.tip.end != piece->end ||
        archive_piece_finish(&chain.batches) != STATUS_OK) {
        return STATUS_CORRUPT;
    }
    sha256_of(buf_bytes(&chain.batches), hash);
    return memcmp(hash, piece->hash, sizeof(hash)) == 0
               ? archive_put(job, name.text, buf_bytes(&chain.batches))
               : STATUS_CORRUPT;
}

/* ---- trees ---- */

struct search {
    const struct archive_row *row;
    struct archive_object best;
};

/* Of the pieces that begin at one offset, the last one that was written was committed. */
static enum status note_piece(void *context, const char *name, uint64_t bytes)
{
    struct search *search = context;
    enum archive_kind kind;
    struct archive_object piece;
    if (archive_name_parse(name, search->row->shard, &kind, &piece) && kind == ARCHIVE_PIECE &&
        piece.end <= search->row->head.end && bytes <= ARCHIVE_OBJECT_BYTES &&
        (piece.lease > search->best.lease ||
         (piece.lease == search->best.lease && piece.attempt > search->best.attempt))) {
        search->best = piece;
        search->best.bytes = bytes;
    }
    return STATUS_OK;
}

static enum status find_piece(struct archive_job *job, uint64_t begin, struct archive_object *out)
{
    struct search search = {.row = &job->row};
    char rest[24];
    (void)snprintf(rest, sizeof(rest), "%012" PRIx64 "-", begin);
    for (size_t i = 0; i <= job->view.old_line_count && search.best.line == 0; i++) {
        uint64_t line = i == 0 ? job->view.line : job->view.old_lines[i - 1];
        enum status status =
            job->io->list(job->io->context, archive_shard_prefix(line, job->row.shard, rest).text,
                          note_piece, &search, &job->error);
        if (status != STATUS_OK) {
            return status;
        }
    }
    *out = search.best;
    return out->line != 0 ? STATUS_OK : STATUS_NOT_FOUND;
}

/* `is_linked`: the checksum of *tip is known. */
static enum status append_found(struct tree *tree, struct archive_tip *tip, bool is_linked)
{
    struct archive_job *job = tree->job;
    struct archive_object piece;
    AUTO(chain_release) struct chain chain = {.tip = *tip};
    enum status status = find_piece(job, tip->end, &piece);
    if (status == STATUS_OK) {
        const struct archive_name name = archive_name_of(job->row.shard, ARCHIVE_PIECE, &piece);
        status =
            job->io->get(job->io->context, name.text, 0, piece.bytes, &chain.batches, &job->error);
    }
    if (status != STATUS_OK) {
        return status;
    }
    sha256_of(buf_bytes(&chain.batches), piece.hash);
    if ((!is_linked && !begin_chain(&chain)) ||
        chain_take(&chain, job->row.shard, 0, piece.end) != STATUS_OK ||
        chain.tip.end != piece.end || chain.batches.size >= piece.bytes) {
        return STATUS_CORRUPT;
    }
    chain.tip.pieces++;
    status = tree_append(tree, &piece, tip, &chain);
    *tip = chain.tip;
    return status;
}

/* From the marked tree if that is sound where the damage is; else from nothing, reading all pieces. */
static enum status rebuild_tree(struct archive_job *job, uint64_t damaged)
{
    const struct archive_row *row = &job->row;
    const struct archive_entry *unused = NULL;
    AUTO(tree_free) struct tree *tree = NULL;
    enum status status = tree_open(job, &row->mark.head, false, &tree);
    status = status == STATUS_OK ? tree_find(tree, damaged, 0, &unused) : status;
    if (status != STATUS_OK && status != STATUS_MORE && !job_is_damage(status)) {
        return status;
    }
    struct archive_tip tip = tree->head.tip;
    bool is_linked = !job_is_damage(status) && tree->head.chain_ms == row->chain_ms &&
                     tip.end > row->first.offset;
    status = STATUS_OK;
    if (!is_linked) {
        tree_free(&tree);
        status = tree_open(job, &(struct archive_object){0}, false, &tree);
        tip = (struct archive_tip){
            .end = row->first.offset, .bytes = row->first.bytes, .pieces = row->first.pieces};
    }
    job->tenure->attempt++;
    while (status == STATUS_OK && tip.end < row->head.end) {
        const struct archive_range *lost = archive_row_range(row, ARCHIVE_LOST, tip.end);
        status = append_found(tree, &tip, is_linked);
        is_linked = status == STATUS_OK;
        if (job_is_damage(status) && lost != NULL) {
            tip.end = lost->end;
            status = STATUS_OK;
        }
    }
    if (status == STATUS_OK && is_linked && tip.end == row->tip.end && tip.crc != row->tip.crc) {
        status = STATUS_CORRUPT;
    }
    const struct archive_tip same = row->tip;
    return status == STATUS_OK ? tree_commit(tree, &same, (struct archive_range){0}) : status;
}

/* ---- ranges ---- */

static enum status note_sound(struct archive_job *job, uint64_t begin, uint64_t end)
{
    const struct archive_change change = {.kind = ARCHIVE_REPAIRED,
                                          .shard = job->row.shard,
                                          .line = job->view.line,
                                          .range = {ARCHIVE_DAMAGED, begin, end}};
    struct archive_row row;
    return job->io->change(job->io->context, &change, (struct bytes){0}, &row, &job->error);
}

/* Each piece by itself, so that an operator who gives up the rest loses no sound one. MORE: the tree
 * is damaged at *offset. */
static enum status repair_pieces(struct archive_job *job, uint64_t *offset, uint64_t end)
{
    AUTO(tree_free) struct tree *tree = NULL;
    enum status status = tree_open(job, &job->row.head, false, &tree);
    for (uint64_t sound_bytes = 0;
         status == STATUS_OK && *offset < end && sound_bytes < REPAIR_BYTES_MAX;) {
        const struct archive_entry *piece = NULL;
        status = tree_find(tree, *offset, 0, &piece);
        if (status == STATUS_MORE || (status == STATUS_OK && piece->object.begin >= end)) {
            return STATUS_CORRUPT;
        }
        if (status != STATUS_OK) {
            break;
        }
        status = check_piece(job, &piece->object);
        status = job_is_damage(status) ? upload_again(job, &piece->object) : status;
        sound_bytes += status == STATUS_OK ? piece->object.bytes : 0;
        status = status == STATUS_OK     ? note_sound(job, piece->object.begin, piece->object.end)
                 : job_is_damage(status) ? STATUS_OK
                                         : status;
        *offset = piece->object.end;
    }
    return job_is_damage(status) ? STATUS_MORE : status;
}

enum status repair_range(struct archive_job *job, struct archive_range range)
{
    uint64_t offset = max_u64(range.begin, job->row.first.offset);
    enum status status = repair_pieces(job, &offset, range.end);
    if (status != STATUS_MORE) {
        return status;
    }
    status = rebuild_tree(job, offset);
    return status == STATUS_OK ? note_sound(job, offset, range.end) : status;
}
