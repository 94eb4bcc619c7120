/* Finds a shard's batches without its tree (A28). Private to this folder. */
#pragma once

#include "apps/archivist/core/internal.h"

/* ---- copies.c ---- */

/* Something that has a range of the shard, if it is sound. */
struct copy {
    enum copy_kind { COPY_PAGE, COPY_PIECE, COPY_LOG, COPY_FRAGMENT } kind;
    struct archive_object object;        /* as listed; of the last two kinds only the offsets */
    const struct archive_packed *packed; /* of a fragment */
    bool is_foreign; /* a fragment in a line that the cluster does not know, perhaps a drill's */
    uint64_t next;   /* it has nothing more to give below this offset */
};

struct copies {
    struct archive_job *job;
    uint64_t from;
    struct copy *all; /* by begin */
    size_t count, capacity;
    struct archive_object newest;      /* the piece or head that was written last */
    struct buf heads;                  /* of struct archive_object */
    const struct archive_packs *packs; /* borrowed; NULL: they were not added */
};

/* Lists the shard's objects in all lines that the cluster knows. Pieces and pages that begin below
 * `begin` may be left out. */
NODISCARD enum status copies_visit(struct archive_job *job, uint64_t begin, archive_visit *visit,
                                   void *visitor);
/* The pieces and pages that end above `from`. With a `head`, which may be NULL, those that begin
 * over a page earlier may be left out. *out is to be released even if this fails. */
NODISCARD enum status copies_list(struct archive_job *job, const struct archive_head *head,
                                  uint64_t from, struct copies *out);
NODISCARD enum status copies_add_packs(struct copies *copies, const struct archive_packs *packs);
/* A piece that the tree names, unless its line was listed: an adopted tree may reach lines of earlier
 * restores that the cluster does not know. */
NODISCARD enum status copies_add_piece(struct copies *copies, const struct archive_object *piece);
void copies_release(struct copies *copies);
/* The index of the first one that begins there or later. */
size_t copies_search(const struct copies *copies, uint64_t begin);
/* The greatest end of a listed head that may continue `tip`, and is at most `limit`; 0: there is none. */
uint64_t copies_head_end(const struct copies *copies, const struct archive_tip *tip,
                         uint64_t limit);
/* Whether its line was listed without this piece, or with another size. */
bool copies_lack(const struct copies *copies, const struct archive_object *piece);
/* The offset from which a recovery or a restore has given this piece's log up; UINT64_MAX: no name
 * says so (A21). */
uint64_t copies_abandoned_from(const struct copies *copies, const struct archive_object *piece);
/* The same for a fragment of a pack. */
uint64_t copies_fragment_abandoned_from(const struct copies *copies, const struct copy *fragment);
/* The line that holds it; 0 for a log. */
uint64_t copies_line_of(const struct copies *copies, const struct copy *copy);
/* Appends the bytes of a page, a piece or a fragment. */
NODISCARD enum status copies_get(const struct copies *copies, const struct copy *copy,
                                 struct buf *out);
/* Whether `a` was written after `b`. */
bool copy_is_newer(const struct archive_view *view, const struct archive_object *a,
                   const struct archive_object *b);

/* ---- salvage.c ---- */

/* Collects pieces from left to right. Offsets between them are holes. */
struct salvage {
    struct archive_job *job; /* with the lease */
    struct copies copies;
    struct copy logs[ARCHIVE_REPLICAS]; /* zero: that replica is not asked */
    struct archive_head *head;          /* takes the producers of batches beyond its tip */
    bool trusts_pages;                  /* a piece that a page lists is taken as it is */
    bool skips_own_line;
    struct archive_object committed; /* the damaged piece that the tree has for the range, if any */
    bool ends_with_lineage;          /* the tree shows that the range does */

    struct archive_entry *pieces; /* without bytes_before and pieces_before */
    size_t count, capacity;
    struct chain chain; /* for the next piece; its tip follows the last batch taken */
    uint64_t known_end; /* copies that were tried say that the shard went this far */
    uint64_t cut_end;   /* but what follows this offset is later than a cut, if `is_cut` */
    bool is_cut, has_log_failed;

    uint64_t at, end; /* what is still to be filled */
    size_t spent;     /* the copies before this one have nothing more */
    struct archive_packs packs;
};

void salvage_release(struct salvage *s);
/* Adds a piece that is in the store. */
NODISCARD enum status salvage_keep(struct salvage *s, const struct archive_entry *piece);
/* Adds all that any copy has of a range: sound pieces as they are, and other batches as new pieces.
 * Packs are listed only if something is in no piece and not in the log. */
NODISCARD enum status salvage_fill(struct salvage *s, uint64_t begin, uint64_t end);
