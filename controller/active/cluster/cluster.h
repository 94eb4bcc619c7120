/* Brokers and their disks, the replicas and leaders of shards, and their moves.
 *
 * Thread: the loop's. */
#pragma once

#include "base/arena.h"
#include "controller/context/calls.h"
#include "controller/core/fitness.h"
#include "controller/core/lag/lag.h"
#include "lib/risk/risk.h"

struct metrics;

/* ---- brokers.c ---- */

void brokers_session_lost(struct controller *c, struct client *client);
/* An administrator says that the brokers that are held are dead. */
void brokers_consent(struct controller *c);

/* Spells a zone as the brokers' rows do, whatever its quotes and letters' case. */
void brokers_spell_zone(struct controller *c, char *zone);
/* Whether any broker has a session. */
bool brokers_are_here(const struct controller *c);

/* ---- disks.c ---- */

/* The session of its broker, if the disk is in service; else NULL. */
struct client *disks_client(const struct controller *c, struct db_replica replica);
/* Of a disk's filesystem. Zeroed if its broker does not report it. */
struct disk_space {
    uint64_t bytes, free_bytes, reserve_bytes;
    uint32_t filesystem; /* as in struct placement_disk */
    bool is_full;
};
struct disk_space disks_space(const struct controller *c, struct db_replica disk);

/* ---- fitness.c ---- */

enum fitness_why brokers_fitness(const struct controller *c, uint32_t broker);

/* ---- rejoins.c ---- */

/* For how long a broker that has started must not register yet; 0: it may. */
uint64_t rejoins_left_ms(const struct controller *c, uint32_t broker);

/* ---- elections.c ---- */

/* Whether its leader takes records. */
bool elections_is_open(const struct controller *c, uint64_t shard);

enum {
    DUTY_PATIENCE_MS = 2000, /* with brokers, of a controller that has just become active */
    ELECTION_FRAME_SHARDS_MAX = 4000, /* in one FENCE or GRANT: 600 KiB */
};

void elections_all_rows(struct controller *c);

/* ---- moves.c ---- */

/* Replicas that should move and do not yet; and what they wait for, or "". */
uint32_t moves_missing(const struct controller *c);
const char *moves_wait_for(const struct controller *c);

/* ---- sizes.c: what leaders have last reported of their logs; borrowed for this turn ---- */

/* A shard's records from `offset` on, and the age of the first; 0 until its leader has reported. */
uint64_t sizes_behind(const struct controller *c, uint64_t shard, uint64_t offset,
                      uint64_t *out_ms);

/* The offset at which the shard's log starts; 0 until its leader has reported. */
uint64_t sizes_log_start(const struct controller *c, uint64_t shard);

/* No leader of the shard has reported to this controller. A new shard counts as empty until its
 * first report is due. */
bool sizes_is_unreported(const struct controller *c, uint64_t shard);

struct stream_size {
    uint64_t bytes, records, written_ms, upper_bounds;
    bool is_unknown;
};
struct stream_size sizes_sum(const struct controller *c, const struct db_stream *stream);

const struct lag *sizes_lag(const struct controller *c);
/* On one disk. False: without the shards that no leader has reported. */
bool sizes_of_stream(const struct controller *c, const struct db_stream *stream,
                     uint64_t *out_bytes);
/* The first offset that a reader at this checkpoint lacks, or one before it. False: none. */
bool sizes_next_offset(const struct controller *c, uint64_t shard,
                       const struct db_position *checkpoint, uint64_t *out);

/* ---- settings.c ---- */

/* Proposes that the cluster writes commands of this version from now on. */
void settings_propose_version(struct controller *c, uint32_t version);

/* ---- own_clock.c ---- */

/* Nothing is deleted on the word of one clock: half of the brokers that are here must agree. */
bool expiry_clock_is_confirmed(const struct controller *c, uint64_t wall_ms);

/* ---- copies.c: the state of every replica; only while we are active ---- */

/* Fills *out in the order of row->cfg. While a replica joins, an election needs a majority of the
 * previous configuration too (R15), so the level may be worse than these copies alone suggest.
 * BUSY, with no verdict: a broker of the shard is awaited (liveness.h). */
NODISCARD enum status copies_assess(const struct controller *c, const struct db_shard *row,
                                    struct copies *out, struct risk *out_risk, struct error *error);

/* The broker from whose running replica a forced recovery would lose the least. 0: none runs, or
 * not all have reported where their logs end. */
uint32_t copies_best_survivor(const struct controller *c, const struct db_shard *row,
                              const struct copies *copies);

/* The replica's first unrepaired range that ends after `offset`, or NULL. Borrowed for this turn. */
const Weir__ShardRange *copies_next_damage(const struct controller *c, struct db_replica replica,
                                           uint64_t shard, uint64_t offset);

/* Links between running brokers that do not open, at most `capacity`. Borrowed for this turn. */
size_t copies_broken_links(const struct controller *c, Weir__BrokenLink **out, size_t capacity);
/* Its limit on open files if it has reached that, else 0. */
uint64_t copies_exhausted_descriptors(const struct controller *c, uint32_t broker);

/* ---- damage.c: the offsets that are damaged on every replica of a shard ---- */

/* Sets *out to the first such range at or after out->end. False: there is none. It goes by the
 * brokers' reports: a replica that is away or silent may be sound, so nothing counts as lost then. */
bool damage_next(const struct controller *c, const struct db_shard *row, Weir__ShardRange *out);

/* How many of those offsets, from `offset` on, are not given up. */
uint64_t damage_count(const struct controller *c, const struct db_shard *row, uint64_t offset);

/* ---- stamps.c: recognizes copies of disks ---- */

/* The archive's stamp is the index of the newest state in a line. Only the last line is remembered;
 * the others have 0. */
void stamps_note_archive(struct controller *c, uint64_t line, uint64_t index);
uint64_t stamps_of_archive(const struct controller *c, uint64_t line);

/* StateHash.stamps. The caller frees them. NULL and none: out of memory. */
uint64_t *stamps_export(const struct controller *c, size_t *out_count);
/* Keeps the newer knowledge of each disk. */
void stamps_import(struct controller *c, const uint64_t *words, size_t count);

/* Reads the file; blocks. A damaged one is logged and ignored. */
void stamps_load(struct controller *c);
/* Forgets removed disks, and writes any change in the background. Call it regularly. */
void stamps_save(struct controller *c);
/* Blocks until all changes are written, or that has failed. */
void stamps_close(struct controller *c);

/* A displaced disk is reported until it is accepted, or acknowledged as "disks/broker-N". */
void stamps_write_metrics(const struct controller *c, struct metrics *m);
/* A broker that has one; 0: none has. */
uint32_t stamps_displaced_broker(const struct controller *c);
/* False: `id` names no broker with a displaced disk. Otherwise it answers the call when
 * the acknowledgement is stored, or with an error and no change. */
bool stamps_acknowledge(struct controller *c, struct session_call *call, const char *id);

/* ---- admission.c ---- */

/* The metadata is empty, and its first command is to make it a standby's. */
bool standby_is_to_be_founded(const struct controller *c);
