/* Private to controller/state/command: what other commands do for the archive
 * (docs/internals/archive.md), and what its own files share. In a cluster without an archive none
 * of this changes a row. */
#pragma once

#include "controller/state/command/internal.h"
#include "proto/schema/archive_rules.h"

/* ---- archive_control.c ---- */

void archive_control(struct db *db, const Weir__ArchiveControl *in, struct db_result *result);
/* Whether that target is the archive's. */
bool archive_uses_target(struct db *db, const char *name);

/* ---- archive_cover.c: ArchiveSettings.covers_all (A50) ---- */

/* As archive_start_stream(), for a stream that may have records already. */
void archive_begin_uploads(struct db *db, const struct db_stream *stream,
                           Weir__StreamAttributes *a);
/* CmdArchive.caught_up. */
void archive_note_caught_up(struct db *db, const Weir__CmdArchive *in);
/* When the cluster has just reached version 9 of commands. Changes and stores `settings`. */
void archive_cover_after_upgrade(struct db *db, Weir__ClusterSettings *settings);
/* CmdArchive.creates_audit_stream. A repeated command changes nothing. */
void archive_create_audit_stream(struct db *db, Weir__ClusterSettings *settings,
                                 struct db_result *result);
/* Whether nothing was uploaded and no stream was named, as after a mistyped bucket. */
bool archive_is_unused(struct db *db, const Weir__ArchiveSettings *archive);
/* After a new stream's attributes and shards are stored. */
void archive_cover_new(struct db *db, uint32_t stream);
/* Takes all streams of which it is certain that the store may have their records. */
void archive_cover_all(struct db *db, const Weir__ArchiveSettings *archive);
/* Takes those that the active controller has checked. `archive` may be NULL. */
void archive_cover_checked(struct db *db, const Weir__ArchiveSettings *archive,
                           const Weir__CmdArchive *in);
/* Switches archiving off wherever it is only implied. False: refused, and nothing has changed. */
bool archive_uncover_all(struct db *db, const Weir__ArchiveSettings *archive, bool accepts_loss,
                         struct db_result *result);
/* A11 for a stream whose archiving is implied: whether brokers hold all that it needs. */
bool archive_implied_is_local(struct db *db, const Weir__ArchiveSettings *archive,
                              const struct db_stream *stream, const Weir__StreamAttributes *a);

/* ---- archive_rows.c ---- */

/* As db_stream_find(), but it also finds a ledger that is archived. */
bool archive_find_stream(struct db *db, const char *name, struct db_stream *out);
/* A zeroed row for the shard, with its parents. */
struct archive_row archive_new_row(const struct db_shard *shard);
/* Gives the shard an empty archive. */
void archive_start_shard(struct db *db, const struct db_shard *shard, uint64_t since_ms);
/* The same for all of a stream's. Sets archive_since_ms, and leaves it to the caller to store `a`. */
void archive_start_stream(struct db *db, uint32_t stream, Weir__StreamAttributes *a);
/* Switches archiving off, stores `a`, and shortens a retention that only archived streams may have. */
void archive_stop_stream(struct db *db, struct db_stream *stream, Weir__StreamAttributes *a);
/* The stream's archive_since_ms; 0: it is not archived. */
uint64_t archive_stream_since_ms(struct db *db, uint32_t stream);
/* A9: a new replica of the shard may begin at the archived end. */
void archive_note_new_replica(struct db *db, uint64_t shard);
/* A21: so may its leader, also if archiving is implied. */
void archive_note_recovery(struct db *db, uint64_t shard);
/* A17: the shard's objects are to be deleted. */
void archive_drop_shard(struct db *db, uint64_t shard);
/* Drops the row, or removes it if it only served a restore. `row` is the row afterwards; its
 * `changed` is 0 if it is gone. */
void archive_retire_row(struct db *db, struct archive_row *row);
/* Puts a line at the front of the old ones, unless it is known. False: out of memory. */
NODISCARD bool archive_add_old_line(Weir__ArchiveSettings *archive, uint64_t line);

/* ---- archive_resume.c ---- */

/* True, and refused with the reason: some shards of the stream have no replicas yet. */
bool archive_holds_stream(struct db *db, uint32_t stream, struct db_result *result);
/* A21, before a forced recovery raises the shard's epoch and generation. False: refused, and
 * nothing has changed. */
bool archive_recover(struct db *db, struct db_shard *shard, struct db_result *result);
/* A24: gives the shard of a row replicas. Leaves it to the caller to store the row. False: refused,
 * and nothing has changed. */
bool archive_resume(struct db *db, struct archive_row *row, const Weir__ClusterSettings *settings,
                    const Weir__ArchiveChange *change, struct db_result *result);
/* A SEAL that the metadata do not expect has no children, so that shard stays open. */
void archive_check_seal(struct db *db, struct archive_row *row);
void archive_resumed(struct db *db, const Weir__CmdArchive *in, struct db_result *result);

/* ---- archive_key.c ---- */

/* CmdArchive.key. A repeated command changes nothing. */
void archive_add_key(struct db *db, const Weir__ClusterSettings *settings,
                     const Weir__CmdArchive *in, struct db_result *result);

/* ---- archive_renew.c ---- */

/* A22, A24, A26: the archive's part of command_renew(). */
void archive_renew(struct db *db);
/* Leaves the shard without replicas and leader until its row resumes. */
void archive_lose_replicas(struct db *db, const struct db_shard *old);
/* A31: the first generation that a worker brings after a whole restore is the line's. */
void archive_take_generation(struct db *db, Weir__ClusterSettings *settings, uint32_t generation,
                             bool has_siblings);
/* The first run of a definition: no cluster of an earlier generation has used it. */
uint32_t archive_first_run(struct db *db);

/* ---- site.c ---- */

/* A40: the claims that the store has now are from before this cluster used it. The caller stores the
 * settings. */
void site_start_over(struct db *db, Weir__ClusterSettings *settings);
/* A42: the first broker is back after a restart. */
void site_note_restart(struct db *db);
/* The event by which `weirctl audit` knows that the logs from before are gone. */
void site_tell_restore(struct db *db);
/* Stores where a successor has resumed the shards. `content` may be NULL. */
void site_note_ends(struct db *db, const Weir__ClaimContent *content);

/* ---- site_start.c ---- */

/* The start for which db_renew_for_site() has prepared this restored state, or NULL. */
const Weir__SiteStart *site_prepared_start(const Weir__ClusterSettings *settings);
/* The end of a whole restore's first entry: takes that start's line, claim, fence and store. */
void site_arrive(struct db *db);
/* The actions of SITE from FOLLOW on. */
void site_start_command(struct db *db, const Weir__CmdSite *in,
                        const Weir__ClusterSettings *settings);

/* ---- handover.c: the caller stores the settings ---- */

/* HAND_OVER of a CmdSite. */
void handover_move(struct db *db, const Weir__CmdSite *in, Weir__ClusterSettings *settings);
/* Gives up a handover that has not passed its point of no return, and lifts its fence. `failure` is an
 * enum handover_failure. */
void handover_fail(struct db *db, Weir__ClusterSettings *settings, uint32_t failure);
/* Removes the handover from the settings. Returns its id if they are those of its final state, or 0. */
uint64_t handover_take_saved(Weir__ClusterSettings *settings);

/* ---- archive_positions.c ---- */

/* Adds where all readers are in out->stream. In the arena. */
void archive_save_positions(struct db *db, struct arena *arena, Weir__DeletedStream *out);
/* After the stream's rows are back, with the attributes in deleted->stream. */
void archive_restore_positions(struct db *db, const Weir__DeletedStream *deleted);

/* ---- archive_undo.c ---- */

/* A32, before a stream is deleted. */
void archive_save_stream(struct db *db, const struct db_stream *stream);
/* A32, before its retention becomes `hours`. True: the attributes have changed. */
bool archive_note_retention(struct db *db, const struct db_stream *stream,
                            Weir__StreamAttributes *attributes, uint32_t hours);
/* archive_kept_hours() of a stream. */
uint32_t archive_stream_kept_hours(struct db *db, const struct db_stream *stream);
/* When the cluster reaches version 9: the former default becomes today's. `archive` may be NULL, and the
 * caller stores it. */
void archive_raise_old_keep(struct db *db, Weir__ArchiveSettings *archive);
/* For a drill of a time `age_ms` ago: raises all retentions, or its records would have expired. */
void archive_keep_as_then(struct db *db, uint64_t age_ms);
/* RECOVER_SHARD and UNDO: makes the plan and carries it out. */
void archive_undo(struct db *db, const Weir__ArchiveControl *in, struct db_result *result);
