/* What the files of this folder ask of each other. */
#pragma once

#include "base/gaps.h"
#include "controller/active/archive/archive.h"
#include "controller/active/duty.h"

/* ---- archive_status.c ---- */

/* Nothing unless we are active, and there is an archive. */
void archive_metrics(const struct controller *c, struct metrics *m);

/* ---- archive.c ---- */

/* The newest cut that a worker has reported, in cluster time. 0: none, as without `covers_all`. */
uint64_t archive_cut_ms(const struct controller *c);
/* Why the last RESUME was rejected, or "". */
const char *archive_restore_error(const struct controller *c);

/* The safe times that all workers together have reported. Times are cluster time. */
struct archive_confirmed {
    struct confirmed_stream *streams; /* by stream */
    size_t count;
    uint64_t place_hash;   /* of the line and the location of the store */
    uint64_t void_ms;      /* safe times up to it no longer hold */
    uint64_t round_ms;     /* the next ones need reports on later rows from all workers */
    uint64_t workers_hash; /* of those that have been here since then */
};
struct archive_confirmed *archive_confirmed(const struct controller *c); /* archive.c owns it */

struct archive {
    struct archive_worker *workers; /* by name */
    size_t count, capacity;
    uint64_t gathered_ms;     /* controller_now(): from then on the list of workers is complete */
    uint64_t streams_version; /* 0: to be computed */
    bool has_shortened;       /* a retention, so that the version changes with time */
    uint32_t generation;      /* no shard has a higher one */
    uint64_t needed_index, applied_index;
    uint64_t line;                     /* that the next two are of */
    Weir__ArchivedState state;         /* line 0: none was reported */
    uint64_t saved_ms;                 /* no unsaved change is known to be older */
    uint64_t cut_ms;                   /* the newest in that line; 0: none was reported */
    uint64_t queues_version;           /* at `applied_index` */
    uint64_t flush_ms, flush_until_ms; /* as in archive_ask_flush() */
    char restore_error[ERROR_TEXT_BYTES];
    struct buf recovery; /* a packed RecoveryKeys; empty: to be made */
    uint64_t recovery_digest;
    struct archive_confirmed confirmed;
};

static inline struct archive *archive_of(const struct controller *c)
{
    return duty_state(c, DUTY_ARCHIVE);
}

/* ---- archive_recovery_key.c ---- */

Weir__ArchiveStatus__Lack archive_recovery_key_lack(const struct controller *c);
/* Borrows from the duty. False: out of memory. */
NODISCARD bool archive_recovery_key_add(const struct controller *c, const Weir__ArchiveSync *in,
                                        Weir__ArchiveSyncReply *reply);

/* ---- archive_safe.c ---- */

/* After the settings or a definition have changed. */
void archive_follow_place(const struct controller *c);
/* After each call of a worker. */
void archive_confirm(const struct controller *c, const Weir__ArchiveSync *in);
/* ---- archive_disks.c ---- */

/* Until the first broker is full, without uploads; UINT64_MAX: not known. */
uint64_t archive_disks_last_s(const struct controller *c, uint32_t *out_broker);

/* ---- archive_keys.c ---- */

/* For a reply to ARCHIVE_SYNC. NULL: the arena has failed. */
Weir__ArchiveKeys *archive_keys_tell(const struct controller *c, struct arena *arena);
