/* Finds damage before a reader does (A19). It only reports; the shard's next job repairs. */
#include "apps/archivist/core/salvage.h"
#include "base/array.h"
#include "base/idmap.h"

#define SCRUB_PERIOD_MS (UINT64_C(90) * 24 * 3600 * 1000)

/* The pieces that the store lists. Only their hashes, since a busy shard adds a million a year. */
struct inventory {
    struct archive_job *job;
    uint64_t *hashes; /* sorted */
    size_t count, capacity;
};

static void inventory_release(struct inventory *inventory)
{
    free(inventory->hashes);
}

static uint64_t hash_piece(const struct archive_object *piece)
{
    const uint64_t parts[] = {piece->line,  piece->lease, piece->attempt,
                              piece->begin, piece->end,   piece->bytes};
    uint64_t hash = 0;
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        hash = idmap_mix(hash + parts[i]);
    }
    return hash;
}

static int compare_piece_hashes(const void *left, const void *right)
{
    const uint64_t *a = left, *b = right;
    return (*a > *b) - (*a < *b);
}

static enum status inventory_add(void *context, const char *name, uint64_t bytes)
{
    struct inventory *inventory = context;
    enum archive_kind kind;
    struct archive_object piece;
    if (!archive_name_parse(name, inventory->job->row.shard, &kind, &piece) ||
        kind != ARCHIVE_PIECE) {
        return STATUS_OK;
    }
    if (!ARRAY_ROOM(inventory->hashes, inventory->count, inventory->capacity)) {
        return job_fail(inventory->job, STATUS_NO_MEMORY, "a listing");
    }
    piece.bytes = bytes;
    inventory->hashes[inventory->count++] = hash_piece(&piece);
    return STATUS_OK;
}

/* An adopted tree may reach lines that the cluster does not know, and so does not list. */
static bool inventory_lacks(const struct inventory *inventory, const struct archive_object *piece)
{
    uint64_t hash = hash_piece(piece);
    ARRAY_SEARCH(size_t, at, inventory->count, inventory->hashes[at] < hash);
    return (at == inventory->count || inventory->hashes[at] != hash) &&
           job_knows_line(inventory->job, piece->line);
}

struct scrub {
    struct archive_job *job;
    struct tree *tree;
    const struct inventory *listed; /* pieces are looked for here; NULL: they are read */
    uint64_t offset, bytes;         /* where it is, and how much it has passed */
    uint64_t begin;                 /* is lowered to that of the first piece */
};

/* OK: what is at the offset is sound. Damage: it is not. It moves on after both. */
static enum status check_next(struct scrub *scrub)
{
    struct archive_job *job = scrub->job;
    const struct archive_entry *piece = NULL;
    AUTO(buf_release) struct buf body = {0};
    uint64_t begin = scrub->offset;
    enum status status = tree_find(scrub->tree, begin, &piece);
    if (job_is_damage(status)) {
        archive_report(job, scrub->tree->damage);
        scrub->offset = scrub->tree->damage.end;
        return status;
    }
    if (status == STATUS_OK && piece->object.begin <= begin) {
        scrub->offset = piece->object.end;
        scrub->begin = min_u64(scrub->begin, piece->object.begin);
        scrub->bytes += piece->object.bytes;
        if (scrub->listed == NULL) {
            status = job_get_object(job, ARCHIVE_PIECE, &piece->object, false, &body);
        } else if (inventory_lacks(scrub->listed, &piece->object)) {
            status = error_set(&job->error, STATUS_NOT_FOUND,
                               "the object %s is missing, or has another size",
                               archive_name_of(job->row.shard, ARCHIVE_PIECE, &piece->object).text);
        }
    } else if (status == STATUS_OK || status == STATUS_MORE) {
        scrub->offset = status == STATUS_OK ? piece->object.begin : job->row.tip.end;
        status = job_fail_hole(job, begin, 0);
    }
    enum status reported =
        job_is_damage(status) ? ranges_report_loss(job, begin, scrub->offset) : STATUS_OK;
    return reported == STATUS_OK ? status : reported;
}

/* Up to `end`, or until it has passed more than `bytes`. CORRUPT: it has reported something. */
static enum status check(struct scrub *scrub, uint64_t end, uint64_t bytes)
{
    struct archive_job *job = scrub->job;
    AUTO(tree_free) struct tree *tree = NULL;
    scrub->offset = max_u64(scrub->offset, job->row.first.offset);
    end = min_u64(end, job->row.tip.end);
    enum status status =
        scrub->offset < end ? tree_open(job, &job->row.head, false, &tree) : STATUS_OK;
    if (job_is_damage(status)) {
        archive_report(job, tree->damage);
        return STATUS_CORRUPT;
    }
    bool is_sound = true;
    for (scrub->tree = tree; status == STATUS_OK && scrub->offset < end && scrub->bytes <= bytes;) {
        status = check_next(scrub);
        is_sound = is_sound && status == STATUS_OK;
        status = job_is_damage(status) ? STATUS_OK : status;
    }
    return status == STATUS_OK && !is_sound ? STATUS_CORRUPT : status;
}

enum status scrub_range(struct archive_job *job, struct archive_range *range)
{
    struct scrub scrub = {.job = job, .offset = range->begin, .begin = range->begin};
    enum status status = check(&scrub, range->end, UINT64_MAX);
    range->begin = scrub.begin;
    range->end = max_u64(range->end, scrub.offset);
    return status;
}

enum status scrub_share(struct archive_job *job, uint64_t *offset)
{
    const struct archive_row *row = &job->row;
    double share = (double)(job->view.now_ms - row->mark.time_ms) / (double)SCRUB_PERIOD_MS;
    double bytes = (double)(row->tip.bytes - min_u64(row->tip.bytes, row->first.bytes));
    struct scrub scrub = {.job = job, .offset = *offset};
    enum status status = check(&scrub, UINT64_MAX, (uint64_t)(bytes * (share < 1 ? share : 1)));
    *offset = scrub.offset < row->tip.end ? scrub.offset : 0;
    return status == STATUS_CORRUPT ? STATUS_OK : status;
}

enum status archive_audit(struct archive_job *job)
{
    AUTO(inventory_release) struct inventory listed = {.job = job};
    if (job->row.first.offset == job->row.tip.end) {
        return STATUS_OK;
    }
    enum status status = copies_visit(job, 0, inventory_add, &listed);
    if (status == STATUS_OK) {
        array_sort(listed.hashes, listed.count, sizeof(*listed.hashes), compare_piece_hashes);
        status = check(&(struct scrub){.job = job, .listed = &listed}, UINT64_MAX, UINT64_MAX);
    }
    return status == STATUS_CORRUPT ? STATUS_OK : status;
}
