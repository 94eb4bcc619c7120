/* The archive's workers and what they have stored (docs/internals/archive.md), and the escrow.
 *
 * Thread: the loop's. */
#pragma once

#include "base/arena.h"
#include "base/stream_name.h"
#include "controller/context/calls.h"
#include "proto/schema/archive_rules.h"

/* ---- archive.c ---- */

/* The age of the oldest change that no state in the store has. *out_bytes: of the newest one. */
uint64_t archive_state_lag_ms(const struct controller *c, uint64_t *out_bytes);

enum { ARCHIVE_WORKER_BYTES = 257 /* of a name, with its zero */, ARCHIVE_WORKERS_MAX = 256 };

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
/* Of the newest state that a worker has reported. 0: none. */
uint64_t archive_state_index(const struct controller *c);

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

/* Notes a worker's ARCHIVE_SYNC. False: it was refused, and the call is answered. */
bool archive_sync_take(struct controller *c, struct session_call *call,
                       const Weir__ArchiveSync *in);

/* ---- archive_keys.c ---- */

/* Before a SET. INVALID: a new archive could not be encrypted, and that is not allowed. */
NODISCARD enum status archive_keys_check(const struct controller *c,
                                         const Weir__ArchiveSettings *in, struct error *error);
/* In a round of health: an existing archive of that kind. */
void flows_sample_archive_keys(struct controller *c);

/* ---- archive_recovery.c ---- */

/* Checks a RECOVER_SHARD or an UNDO, and changes nothing. Errors are those of the command. */
NODISCARD enum status archive_recovery_check(struct controller *c, const Weir__ArchiveControl *in,
                                             Weir__ArchiveRecovered *out, struct error *error);

/* ---- archive_undo.c ---- */

/* What can be undone of the streams and queues whose names begin so; in the arena. False: no memory. */
NODISCARD bool archive_undo_list(struct controller *c, const char *prefix, struct arena *arena,
                                 Weir__ArchiveUndos *out);
/* The queue that an UNDO may mean, or NULL. */
const Weir__QueueRow *archive_undo_find_queue(const struct controller *c,
                                              const Weir__ArchiveControl *in, struct arena *arena);
/* For what that has found. *out borrows from the row. */
NODISCARD enum status archive_undo_check_queue(struct controller *c, const Weir__ArchiveControl *in,
                                               const Weir__QueueRow *row,
                                               Weir__ArchiveUndos__Item *out, struct error *error);
/* Of a plan of the kind DELETION or RETENTION; without the name. */
void archive_undo_describe(const struct controller *c, const struct archive_plan *plan,
                           Weir__ArchiveUndos__Item *out);

/* ---- archive_recovery.c: adoption ---- */

/* IN_USE: ADOPT could delete what another cluster or a newer state needs (A26). */
NODISCARD enum status archive_adoption_check(const struct controller *c, bool accept_loss,
                                             struct error *error);
/* Whether the target can hold an archive. OK if there is no such target. */
NODISCARD enum status archive_check_target(struct controller *c, const char *name,
                                           const char *bucket, struct error *error);
/* Of a SET. INVALID: a new archive has no recovery key, or that is malformed. */
NODISCARD enum status archive_recovery_key_check(const struct controller *c,
                                                 const Weir__ArchiveSettings *in,
                                                 struct error *error);

/* What all workers together have seen of other clusters. */
struct archive_neighbors archive_neighbors(const struct controller *c);

/* ---- archive_safe.c ---- */

/* All records from before are in the store. Adds the bytes that are in no piece to *out_pending. */
uint64_t archive_safe_ms(const struct controller *c, const struct db_stream *stream,
                         uint64_t *out_pending);

/* ---- archive_sync.c ---- */

/* Until controller_now() is `until_ms`, workers are told to upload at once the records from before
 * the cluster time `before_ms`. */
void archive_ask_flush(struct controller *c, uint64_t before_ms, uint64_t until_ms);
/* Whether the reply has to wait, because this controller has just become active. */
bool archive_sync_is_early(const struct controller *c, const Weir__ArchiveSync *in);
/* `claims` may be NULL. The reply is built in the arena, and is an error if that has failed. */
void archive_sync_reply(struct controller *c, struct session_call *call,
                        const Weir__ArchiveSync *in, Weir__ClaimsReply *claims,
                        struct arena *arena);

/* ---- archive_status.c ---- */

/* Answers ARCHIVE_STATUS with what the caller may see. `add_site` fills in the fields about the site. */
typedef void archive_status_part(struct controller *c, const struct session_call *call,
                                 struct arena *arena, Weir__ArchiveStatus *out);
void archive_status_reply(struct controller *c, struct session_call *call,
                          archive_status_part *add_site);

/* ---- escrow_feed.c ---- */

/* In a round of health: brokers that cannot store the escrow, and streams that lack their archive. */
void flows_sample_escrow(struct controller *c);
