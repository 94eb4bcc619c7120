/* What the archive's files in controller/active ask of each other, and what other duties ask of
 * them. Private to the folder. */
#pragma once

#include "base/arena.h"
#include "base/gaps.h"
#include "base/stream_name.h"
#include "controller/active/duty.h"
#include "proto/schema/archive_rules.h"
#include "proto/schema/balance.pb-c.h"

enum { ARCHIVE_WORKER_BYTES = 257 }; /* of a name, with its zero */

/* ---- archive.c: what workers have reported ---- */

struct archive_report {
    uint32_t stream;
    uint64_t safe_ms, pending_bytes;
};

struct archive_end {
    uint64_t shard, end, safe_ms;
};

struct archive_neighbors {
    uint64_t line, old_index, old_quiet_ms, all_quiet_ms;
    bool is_old;
    uint32_t writes;
};

/* Most of it is as in ArchiveSync (proto/schema/archive.proto). */
struct archive_worker {
    char name[ARCHIVE_WORKER_BYTES];
    char error[ERROR_TEXT_BYTES], delete_error[ERROR_TEXT_BYTES];
    uint64_t failing_ms;
    bool is_withheld;
    uint64_t gone_ms, reported_ms;  /* controller_now(): when it counts as gone; its last reports */
    struct archive_report *reports; /* by stream */
    size_t report_count;
    uint64_t flush_ms, reports_ms;
    struct archive_end *ends; /* by shard */
    size_t end_count;
    struct archive_neighbors neighbors;
};

/* By name. Those that are gone stay until the others have reported since. */
const struct archive_worker *archive_workers(const struct controller *c, size_t *out_count);
static inline bool archive_worker_is_here(const struct controller *c,
                                          const struct archive_worker *worker)
{
    return controller_now(c) < worker->gone_ms;
}
/* Whether a worker is here whose last request to the store has not failed. */
bool archive_has_working_worker(const struct controller *c);
/* The newest cut that a worker has reported, in cluster time. 0: none, as without `covers_all`. */
uint64_t archive_cut_ms(const struct controller *c);
/* Of the newest state that a worker has reported. 0: none. */
uint64_t archive_state_index(const struct controller *c);
/* Why the last RESUME was rejected, or "". */
const char *archive_restore_error(const struct controller *c);

/* NULL: the cluster has no archive. */
static inline Weir__ArchiveSettings *archive_settings(const struct controller *c)
{
    return watch_settings(c->watch)->archive;
}

/* 0: it is not archived. */
static inline uint32_t archive_local_s(const struct controller *c, const struct db_stream *stream)
{
    return stream->state == DB_STREAM_DELETING
               ? 0
               : watch_attributes(c->watch, stream->id)->archive_local_s;
}

/* For how many hours the stream's records must not be deleted. A ledger's do not expire (A51). */
static inline uint32_t archive_hours(const struct controller *c, const struct db_stream *stream,
                                     uint64_t now_ms)
{
    if (stream_is_ledger(stream->name)) {
        return ARCHIVE_RETENTION_FOREVER;
    }
    return archive_kept_hours(archive_settings(c), watch_attributes(c->watch, stream->id),
                              stream->retention_hours, now_ms);
}

/* ---- archive_safe.c ---- */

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

/* After the settings or a definition have changed. */
void archive_follow_place(const struct controller *c);
/* After each call of a worker. */
void archive_confirm(const struct controller *c, const Weir__ArchiveSync *in);
/* All records from before are in the store. Adds the bytes that are in no piece to *out_pending. */
uint64_t archive_safe_ms(const struct controller *c, const struct db_stream *stream,
                         uint64_t *out_pending);

/* ---- archive_recovery.c ---- */

/* What all workers together have seen of other clusters. */
struct archive_neighbors archive_neighbors(const struct controller *c);

/* ---- archive_disks.c ---- */

/* The shard's leader has reported the size of its log. */
void archive_disks_report(struct controller *c, const struct db_shard *shard, uint64_t bytes);
/* Until the first broker is full, without uploads; UINT64_MAX: not known. */
uint64_t archive_disks_last_s(const struct controller *c, uint32_t *out_broker);

/* ---- resumes.c ---- */

/* Whether the shard is closed, and its log needs the SEAL again. */
bool resumes_needs_seal(const struct controller *c, const struct db_shard *shard);
/* Proposes the SEALs of such shards. */
void resumes_sealed(struct controller *c, const Weir__ShardsSealed *in);
/* seals.c: for a command that notes the seal. 0 unless a topic needs it, since version 7 lacks it. */
uint64_t seal_ordinal_end(const struct controller *c, const struct db_shard *shard,
                          const Weir__SealedShard *in);
