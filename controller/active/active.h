/* The duties of the active controller, together (duties.def), and what others ask them.
 *
 * Thread: the loop's. */
#pragma once

#include "controller/context/context.h"
#include "controller/core/fitness.h"

struct metrics;
struct plan_output;

/* False: out of memory; duties_close() follows all the same. */
NODISCARD bool duties_open(struct controller *c);
void duties_close(struct controller *c);
/* We have become the active controller; `end` does nothing when none has begun. */
void duties_begin(struct controller *c);
void duties_end(struct controller *c);
/* For a leader, before it becomes active. False: the metadata is older than OLDEST_PEER_COMMANDS, as in
 * an old directory or backup, and the command that migrates it is in the pipeline. */
bool versions_reach_oldest(struct controller *c);
/* While we are active: an entry was applied; a turn of the loop ends. */
void duties_applied(struct controller *c, const struct db_changes *changes);
void duties_flush(struct controller *c);

/* ---- brokers ---- */

void brokers_session_lost(struct controller *c, struct client *client);
/* An administrator says that the brokers that are held are dead. */
void brokers_consent(struct controller *c);
/* Whether it makes sense to have this broker lead: it is here, and well. */
bool brokers_may_lead(const struct controller *c, uint32_t broker);
/* The session of its broker, if the disk is in service; else NULL. */
struct client *disks_client(const struct controller *c, struct db_replica replica);
enum fitness_why brokers_fitness(const struct controller *c, uint32_t broker);
/* Whether a shard that it has a replica of takes no records. */
bool rejoins_miss(const struct controller *c, uint32_t broker);
/* For how long a broker that has started must not register yet; 0: it may. */
uint64_t rejoins_left_ms(const struct controller *c, uint32_t broker);

/* Spells a zone as the brokers' rows do, whatever its quotes and letters' case. */
void brokers_spell_zone(struct controller *c, char *zone);

/* ---- applications of KCL ---- */

/* KCL 3.0 to 3.4 has two more tables, which mean nothing without its lease table. */
enum { KCL_COMPANIONS = 2, KCL_COMPANION_BYTES = 300 };
/* `index` is below KCL_COMPANIONS. */
void kcl_companion_name(const char *lease_table, size_t index, char out[KCL_COMPANION_BYTES]);

/* ---- shards ---- */

/* Whether its leader takes records. */
bool elections_is_open(const struct controller *c, uint64_t shard);
/* The equal shards for a warm throughput, up to scaling-shards-max. `limits`: the stream's, or NULL. */
uint32_t scaling_warm_shards(const struct controller *c, const Weir__StreamLimits *limits,
                             uint32_t mibps);
void scaling_metrics(const struct controller *c, struct metrics *m);
void teams_metrics(const struct controller *c, struct metrics *m);
/* The team's topics have sent so many bytes to HTTP subscribers. `name` may be of no team. */
void teams_note_fan_out(const struct controller *c, const char *name, uint64_t bytes);
/* How many more open shards the stream's team may have, as of a second ago. */
uint32_t teams_spare_shards(const struct controller *c, const struct db_stream *stream);
/* Replicas that should move and do not yet; and what they wait for, or "". */
uint32_t moves_missing(const struct controller *c);
const char *moves_wait_for(const struct controller *c);
void balance_metrics(const struct controller *c, struct metrics *m);

/* Nothing unless we are active, and there is an archive. */
void archive_metrics(const struct controller *c, struct metrics *m);
/* The site's role, and the standbys: at a standby itself, and at a primary the others. No series unless we are active. */
void standby_metrics(const struct controller *c, struct metrics *m);
/* Of streams and applications. */
void sizes_metrics(const struct controller *c, struct metrics *m);
/* A shard's records from `offset` on, and the age of the first; 0 until its leader has reported. */
uint64_t sizes_behind(const struct controller *c, uint64_t shard, uint64_t offset,
                      uint64_t *out_ms);

/* ---- flows of data ---- */

void flows_metrics(const struct controller *c, struct metrics *m);
/* Whether the caller may see the flow with this flow_id(). */
bool flows_show(struct controller *c, const struct session_call *call, const char *id);
/* The last that a worker has reported of a subscriber, and its Unix time; or NULL. Borrowed for this
 * turn of the loop. */
char *topics_last_error(const struct controller *c, const uint8_t *subscription, uint64_t *out_ms);

/* ---- secrets ---- */

/* How many secrets of the cluster our cluster-key-file does not open; counted while we are active. */
uint32_t sealing_closed(const struct controller *c);
/* True: answered, nothing may be sealed here for that. */
bool sealing_refuses(const struct controller *c, struct session_call *call);
/* StateHash.cluster_key: ours, and that of another controller. Also while we are not active. */
uint64_t reseal_first_key(const struct controller *c);
void reseal_heard(struct controller *c, uint32_t controller, uint64_t first_key);
/* Compares its first key with ours. Controllers before release 1.0 report none. */
enum reseal_match { RESEAL_UNKNOWN_KEY, RESEAL_SAME_KEY, RESEAL_OTHER_KEY };
enum reseal_match reseal_match_of(const struct controller *c, uint32_t controller);

/* ---- the key ring ---- */

/* Destroys and rotates keys whose time has come; gives streams new data keys after a rotation. */
void ring_look(struct controller *c);
/* Fills in what only we can for ring->action: the id and the sealed secret of a new key or version, the
 * time of a deletion in `days` (0: the most). The command then points into `id` and `sealed`, which have
 * DB_RING_ID_BYTES and SECRET_SEALED_MAX bytes. KEY_NOT_FOUND, KEY_DENIED, INVALID: the days. */
NODISCARD enum status ring_prepare(struct controller *c, Weir__CmdRing *ring, uint32_t days,
                                   char *id, uint8_t *sealed);
/* Makes the data key of a change that begins encryption, where its key may be used; whether it may,
 * the command judges. */
NODISCARD enum status ring_data_key(struct controller *c, uint32_t stream,
                                    Weir__StreamControl__Encryption *encryption);
/* Fills in the uses of the key `id`, in the arena. Reads all queues and topics if any has the key. */
void ring_uses(struct controller *c, const char *id, struct arena *arena, Weir__RingKeys *out);
/* After a change: if the key is not enabled, an event names what is under it. */
void ring_note_uses(struct controller *c, const Weir__RingKey *key);
/* Whether a stream that is not archived has records from before its first key, as far as its leaders'
 * reports show. Brokers keep what this misses out of the archive. */
bool ring_finds_plaintext(struct controller *c, const struct db_stream *stream);
/* `out` has SECRET_PLAIN_MAX bytes. KEY_NOT_FOUND, KEY_DENIED. */
NODISCARD enum status ring_unwrap(struct controller *c, const Weir__RingKey *key, uint32_t stream,
                                  const Weir__DataKey *from, uint8_t *out, size_t *out_size);

/* ---- queues and topics ---- */

/* Fills in the seed and what the configuration says. */
void queues_prepare(const struct controller *c, Weir__CmdQueue *command);
/* For CmdQueue.notes_expiry. */
bool queues_may_note_expiry(const struct controller *c);
/* Has a change replied to when all live brokers have it, or after a second. `body` is its result. */
typedef void queues_change_reply(struct controller *c, struct session_call *call,
                                 const Weir__QueueResult *result);
void queues_await_brokers(struct controller *c, struct session_call *call, struct bytes body,
                          queues_change_reply *reply);
/* Has a poll replied to, with these two numbers, when the version rises or after some seconds. */
typedef void queues_poll_reply(struct controller *c, struct session_call *call, uint64_t position,
                               uint64_t extra);
void queues_await_change(struct controller *c, struct session_call *call, uint64_t position,
                         uint64_t extra, queues_poll_reply *reply);
/* As reply_message(), unless the database has failed: then a missing row would mislead. */
void queues_reply(struct controller *c, struct session_call *call, const ProtobufCMessage *reply);
/* NULL: its leader has not reported lately. Borrowed for this turn of the loop. */
const Weir__QueueLoads__Ledger *ledgers_last_report(const struct controller *c, uint64_t ledger);
/* Why it does not serve all of its messages, with the names of its queues; or "". */
char *ledgers_problem(struct controller *c, uint64_t ledger, struct arena *arena);

/* ---- users, groups, roles and policies ---- */

#define RIGHTS_NOT_YET_TEXT "the initial users are being created: try again"

/* If the caller has a user certificate from before the upgrade to 2.0, stores its name, so that its
 * renewals keep its permissions. */
void rights_note_certificate(struct controller *c, const struct session_call *call);

/* Whoever has changed rights or keys waits until every broker that is here has them, a second at
 * most: `late` is one that had not, or 0. Embedded in what waits. */
struct rights_wait {
    struct list node;
    uint64_t rights_version, keys_version, until_ms;
    void (*done)(struct controller *c, struct rights_wait *wait, uint32_t late);
};
void rights_wait(struct controller *c, struct rights_wait *wait,
                 void (*done)(struct controller *c, struct rights_wait *wait, uint32_t late));

/* ---- the archive ---- */

/* The age of the oldest change that no state in the store has. *out_bytes: of the newest one. */
uint64_t archive_state_lag_ms(const struct controller *c, uint64_t *out_bytes);

/* Checks a RECOVER_SHARD or an UNDO, and changes nothing. Errors are those of the command. */
NODISCARD enum status archive_recovery_check(struct controller *c, const Weir__ArchiveControl *in,
                                             Weir__ArchiveRecovered *out, struct error *error);

/* IN_USE: ADOPT could delete what another cluster or a newer state needs (A26). */
NODISCARD enum status archive_adoption_check(const struct controller *c, bool accept_loss,
                                             struct error *error);
/* A40: the adoption is to stop the other restored clusters that are seen to run. */
void archive_override_others(struct controller *c);
/* Whether the target can hold an archive. OK if there is no such target. */
NODISCARD enum status archive_check_target(struct controller *c, const char *name,
                                           const char *bucket, struct error *error);
