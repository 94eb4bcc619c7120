/* What the jobs share. Private to this folder. */
#pragma once

#include "apps/archivist/core/job.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "lib/archive/mutant.h"

enum {
    ARCHIVE_FETCH_BYTES = 8 * 1024 * 1024,
    ARCHIVE_PIECE_BYTES_MIN = 4 * 1024 * 1024, /* less goes into packs */
};

/* ---- job.c ---- */

/* Sets the job's error, unless the status is OK, or DENIED, for which it has the store's. */
enum status job_fail(struct archive_job *job, enum status status, const char *name);
/* Whether the store has answered, and the object is missing, corrupt or withheld. */
static inline bool job_is_damage(enum status status)
{
    return status == STATUS_NOT_FOUND || status == STATUS_CORRUPT || status == STATUS_DENIED;
}
/* CORRUPT: the tree has no piece at this offset. `after_ms`: of the batch before it, or 0. */
enum status job_fail_hole(struct archive_job *job, uint64_t offset, uint64_t after_ms);
/* Age 0 is the cluster's own line, and old_line_count the oldest. */
static inline uint64_t job_line(const struct archive_view *view, size_t age)
{
    return age == 0 ? view->line : view->old_lines[age - 1];
}

/* Records from before this time have expired. */
static inline uint64_t job_cutoff_ms(const struct archive_view *view)
{
    return view->now_ms > view->retention_ms ? view->now_ms - view->retention_ms : 0;
}

bool job_has_lease(const struct archive_job *job);
/* Raises the lease. MORE: it has it now, and the row may be another. */
NODISCARD enum status job_take(struct archive_job *job);
/* Fills in shard and fence. After a failure the job has no lease, since the change may yet apply. */
NODISCARD enum status job_change(struct archive_job *job, struct archive_change change,
                                 struct bytes producers);
/* A6. */
bool job_parents_are_archived(const struct archive_job *job);
/* Whether what a line has under the number of the job's shard is of this shard. */
bool job_shard_is_in(const struct archive_job *job, uint64_t line);
/* Whether it is the cluster's own line or an old one. */
bool job_knows_line(const struct archive_job *job, uint64_t line);
/* A26: whether it may write or delete there. */
bool job_owns_line(const struct archive_job *job, uint64_t line);

/* Uploads a new object of this attempt, and fills in all of *object but its offsets. */
NODISCARD enum status job_put_object(struct archive_job *job, enum archive_kind kind,
                                     struct bytes body, struct archive_object *object);
/* The whole object, with its hash checked. `is_cached`: through the cache. */
NODISCARD enum status job_get_object(struct archive_job *job, enum archive_kind kind,
                                     const struct archive_object *object, bool is_cached,
                                     struct buf *out);
/* An object that the store will not delete is left to the next sweep. */
NODISCARD enum status job_remove(struct archive_job *job, const char *name);

/* Batches that continue a tip. */
struct chain {
    struct archive_tip tip; /* moves along */
    struct buf batches;
    struct archive_range lineage; /* if the last batch is one */
    bool has_filler;
    uint64_t filler_begin; /* of the first one */
    bool ends_at_cut;      /* the caller's: it is full where a pass of compaction has its cut */
    bool is_full;          /* it has all that a piece can, or ends as a piece must */
};
void chain_release(struct chain *chain);
/* Moves the tip past a batch. */
void chain_add(struct chain *chain, const struct batch_header *h);
/* Checks what was appended to chain->batches from `from` on. Keeps what continues the tip, up to the
 * offset `end`; batches that the tip has passed are dropped. CORRUPT: a batch is damaged. STALE: it
 * does not continue the tip (A2). */
NODISCARD enum status chain_take(struct chain *chain, uint64_t shard, size_t from, uint64_t end);
/* Fetches from a replica until the chain is full or reaches `end`. Errors as there, and the io's. */
NODISCARD enum status chain_fetch(struct archive_job *job, struct chain *chain, uint64_t end);

/* ---- tree.c ---- */

struct tree {
    struct archive_job *job;
    bool is_cached;
    struct archive_head head;
    /* The way to the piece that was found last. */
    struct archive_object loaded[ARCHIVE_LEVELS - 1];
    struct archive_node pages[ARCHIVE_LEVELS - 1];
    const struct archive_entry *path[ARCHIVE_LEVELS];
    struct archive_range damage; /* what the page covers that could not be loaded */
};

/* `head` with line 0 gives an empty tree. *out is set, and to be freed, even if this fails. */
NODISCARD enum status tree_open(struct archive_job *job, const struct archive_object *head,
                                bool is_cached, struct tree **out);
void tree_free(struct tree **tree);
/* The first piece that meets the goal; valid until the next search. MORE: there is none. */
NODISCARD enum status tree_seek(struct tree *tree, const struct archive_goal *goal,
                                const struct archive_entry **out);
/* The same for the first one that ends above `offset`. */
NODISCARD enum status tree_find(struct tree *tree, uint64_t offset,
                                const struct archive_entry **out);
/* archive_head_note() for each of these whole, checked batches. */
NODISCARD enum status tree_note_batches(struct archive_job *job, struct archive_head *head,
                                        struct bytes batches);
/* Adds a piece that is in the store, and uploads the pages that become full. */
NODISCARD enum status tree_add(struct tree *tree, const struct archive_entry *piece);
/* The same, with its batches. `before` is the tip that it continues. */
NODISCARD enum status tree_append(struct tree *tree, const struct archive_object *piece,
                                  const struct archive_tip *before, const struct chain *chain);
/* Uploads the head, and commits it (A4). */
NODISCARD enum status tree_commit(struct tree *tree, const struct archive_tip *tip,
                                  struct archive_range lineage);

/* ---- upload.c ---- */

/* Makes a piece of a chain that continues the row, and commits it. Needs the lease. */
NODISCARD enum status upload_piece(struct archive_job *job, struct chain *chain);
/* Lets job->uploads, if there is one, commit the pieces that are due. The job keeps its own row.
 * FENCED: the repair has to begin again. */
NODISCARD enum status upload_during_repair(struct archive_job *job);

/* ---- pack_load.c ---- */

/* Appends the fragments in a pack's directory. `body` must be empty, and gets the pack's beginning.
 * CORRUPT: the directory is damaged. */
NODISCARD enum status pack_read_directory(struct archive_job *job, const char *name,
                                          struct buf *body, struct buf *out);
/* Appends a pack's fragments, by its directory or else by its batches. */
NODISCARD enum status pack_get_directory(struct archive_job *job, const char *name,
                                         struct buf *out);
/* As archive_packs_load(), for the job's shard. Only in the lines that the cluster knows. */
NODISCARD enum status packs_load_shard(struct archive_job *job, struct archive_packs *out);
/* DENIED: a withheld pack may have the end of the job's shard. STALE: it is not withheld any more. */
NODISCARD enum status packs_check_withheld(struct archive_job *job,
                                           const struct archive_packs *packs);
/* Appends as much of it as its pack has, unchecked. */
NODISCARD enum status pack_get_fragment(struct archive_job *job, const struct archive_packs *packs,
                                        const struct archive_packed *packed, struct buf *out);

/* ---- join.c ---- */

/* A pack that a worker has written. */
struct archive_pack_receipt {
    uint64_t attempt, time_ms, bytes;
    uint64_t first, last; /* the attempts of the packs that it was joined from; 0: it was not */
    uint32_t level;       /* only packs of one level are joined, into one of the next */
};

/* A joined pack whose sources are still in the store. */
struct archive_replacement {
    struct archive_pack_receipt joined;
    uint64_t time_ms;
    struct buf sources;  /* of struct archive_pack_receipt */
    struct buf left_out; /* of struct archive_fragment: what the sources have, and it has not */
};
void replacement_release(struct archive_replacement *replacement);

struct archive_name receipt_name(const struct archive_shelf *shelf,
                                 const struct archive_pack_receipt *receipt);
/* Writes a pack in place of the first *count sources, and lowers *count if it has no room for more or
 * the next is damaged. With less than two, nothing is written. `level` of the result is 0. */
NODISCARD enum status join_packs(struct archive_job *job, struct archive_shelf *shelf,
                                 const struct archive_pack_receipt *sources, size_t *count,
                                 struct archive_replacement *out);
/* Reads all that replaces the sources. Damage: they must stay. */
NODISCARD enum status join_verify(struct archive_job *job, const struct archive_shelf *shelf,
                                  const struct archive_replacement *replacement);

/* ---- cut.c ---- */

/* A61: the latest append time that the job may take from a line; UINT64_MAX: any. */
uint64_t cut_of_line(const struct archive_job *job, uint64_t line);
/* Whether the log up to `tip` is later than that. The line then says nothing of what follows `tip`. */
bool cut_is_passed(const struct archive_job *job, uint64_t line, const struct archive_tip *tip);

/* ---- resume.c ---- */

/* Ends RESTORING, once the row has all that the store has. `producers`: of its head. */
NODISCARD enum status resume_shard(struct archive_job *job, struct bytes producers);

/* ---- read.c ---- */

/* Appends a range of an object of `total` bytes, through the cache. */
NODISCARD enum status read_range(struct archive_job *job, const char *name, uint64_t total,
                                 uint64_t from, uint64_t size, struct buf *out);

/* ---- ranges.c ---- */

/* Whether a DAMAGED or LOST range overlaps this one. */
bool ranges_have_loss(const struct archive_row *row, uint64_t begin, uint64_t end);
/* Whether readers may pass `begin` if it cannot be read. Lowers *end to where that may change. */
bool ranges_are_given_up(const struct archive_row *row, uint64_t begin, uint64_t *end);
/* These records cannot be read, as job->error says. Reports those that are not given up. */
NODISCARD enum status ranges_report_loss(struct archive_job *job, uint64_t begin, uint64_t end);
/* These records can be read. */
NODISCARD enum status ranges_clear(struct archive_job *job, uint64_t begin, uint64_t end);

/* ---- scrub.c ---- */

/* Reads the pieces of a range, and widens it to them. CORRUPT: something is damaged, and has been
 * reported. */
NODISCARD enum status scrub_range(struct archive_job *job, struct archive_range *range);
/* Reads the share that is due since the row's mark, from *offset on, which moves. */
NODISCARD enum status scrub_share(struct archive_job *job, uint64_t *offset);

/* ---- repair.c: with the lease. If `packs` is NULL, they are listed when they are needed ---- */

/* Repairs all below the tip. Replicas are asked unless the row is RESTORING. */
NODISCARD enum status repair_tree(struct archive_job *job, const struct archive_packs *packs);
/* Moves the tip over what the store has up to `end`, which is UINT64_MAX in a restore. MORE: it had
 * to rebuild the head first; call it again. */
NODISCARD enum status repair_extend(struct archive_job *job, uint64_t end,
                                    const struct archive_packs *packs);
