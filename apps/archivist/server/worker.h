/* How the parts of weir-archivist are connected. Private to this folder.
 *
 * The client's loop has the connections to controllers and brokers. Everything that blocks runs on a
 * thread of its own, a lane:
 *
 *     sync.c     one: asks the active controller for rows, workers and settings
 *     shards.c   a few for the pieces of this worker's shards, more for restores, and one that sweeps them
 *     rounds.c   one that writes packs
 *     upkeep.c   one that checks, joins and deletes them
 *     state.c    one for the controllers' state
 *     cuts.c     one for cuts
 *     audit.c    one that copies the audit logs into a stream
 *     lines.c    one that watches the lines of other clusters
 *     site.c     one that looks for their claims
 *     standby.c  one for the reports of sites, and for all that a standby does in the store
 *     serve.c    some that answer brokers, and some that fetch ahead for them
 *
 * A lane copies what its job needs under the worker's lock, and runs it without. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include "apps/archivist/core/claims.h"
#include "apps/archivist/core/job.h"
#include "apps/archivist/server/cache.h"
#include "apps/worker/worker.h"
#include "base/arena.h"
#include "base/heap.h"
#include "base/idmap.h"
#include "client/handle/handle.h"
#include "lib/archive/location.h"
#include "lib/archive_file/cipher.h"
#include "lib/archive_file/recovery_key.h"
#include "lib/objects/objects.h"
#include "proto/schema/archive.pb-c.h"

enum {
    CALL_MS = 5000,
    ALL_SHARDS = 0, /* as `work`: a worker yields all of them or none */
    OLD_LINES_MAX = ARCHIVE_CUTS_MAX,
    READERS = 8,
    PREFETCHERS = 8,
    UPLOADERS_MAX = 16,
    RESTORERS = 12,
    STATE_EVERY_LAGS = 5,  /* a state is uploaded at least so often */
    STATE_HELD_MS = 10000, /* and may always wait so long for its records */
    EARLY_MS_MAX = 2000,
    LANES_MAX = 9 + RESTORERS + READERS + PREFETCHERS + UPLOADERS_MAX,
    ROOT_BYTES = ARCHIVE_PREFIX_MAX + CLUSTER_ID_TEXT_BYTES + 2,
    STORE_KEY_BYTES = ROOT_BYTES + ARCHIVE_NAME_BYTES,
    UNREAD_MAX = 64,
};

/* Where the objects are. */
struct location {
    struct target target;
    char bucket[ARCHIVE_BUCKET_BYTES];
    char root[ROOT_BYTES]; /* "PREFIX/CLUSTER-UUID/" */
};

/* A row, and this worker's part in it. */
struct slot {
    struct idmap_node by_shard;
    struct archive_row row;
    bool is_mine;
    bool is_listed;       /* while all rows are read anew */
    bool is_busy;         /* an uploader has a copy of the tenure */
    struct heap_item due; /* steady ms; set while it is ours and not busy */
    struct archive_tenure tenure;
    struct archive_swept swept; /* for the tenure */
    struct archive_pack_cursor cursor;
    uint64_t first_pack;    /* the attempt of the oldest pack with batches between tip and cursor */
    uint64_t packed_ms;     /* all that was committed before is in pieces or packs */
    uint64_t packed_end;    /* the end of the cursor when the row became RESTORING */
    uint64_t settled_end;   /* by archive_carry_settled_end() */
    uint64_t confirmed_end; /* its tip when the marker was last seen */
    uint64_t audit_ms, audited_end; /* steady: when it is due; the tip at the last one */
    enum status failure;
    struct {
        uint64_t by, end; /* the handover; 0: the leader has told nothing */
        uint32_t epoch;
    } frozen;
};

enum store_method { STORE_PUT, STORE_GET, STORE_LIST, STORE_DELETE, STORE_METHODS };

/* When the store was last found to be there. Times are steady, but for cluster_ms. */
struct presence {
    uint64_t version, confirmed_ms;              /* of the location; 0: it was empty */
    uint64_t marked_line, marked_ms, cluster_ms; /* this worker has seen that line's marker */
    struct archive_name state;                   /* the last one that it has found in a directory */
    uint64_t newest_shard;                       /* its head stands in while no state is known */
};

/* Something that fails again and again, while other requests succeed. Times are steady. */
struct trouble {
    uint64_t first_ms, last_ms; /* 0: there is none */
    struct archive_name name;
    struct error error;
};

/* A pack that the lane of upkeep.c has not heard of yet. */
struct written_pack {
    uint64_t line, attempt, time_ms, bytes;
};

/* What the controllers say of the cluster's claim, and this worker's looks at the claims. Times are steady. */
struct site_view {
    bool has_claims;      /* the cluster has reached version 8 of commands */
    bool has_own;         /* standing.rank is its own claim */
    bool may_lack_claims; /* a denied listing of them counts as an empty one */
    Weir__Site__Fence fence;
    struct claim_standing standing;
    uint64_t handover; /* the id of a planned switch */
    Weir__SiteHandover__Stage handover_stage;
    uint64_t token;
    bool is_looking;
    uint64_t looks, sent;                    /* their count; the one in the current sync, or 0 */
    uint64_t look_line, look_token, look_ms; /* when the last look began */
    const struct archive_claims *pending;    /* what it has found, until that is judged */
    uint64_t cleared_line, cleared_token, cleared_ms; /* the same of the last that was judged */
    struct archive_claim own;                         /* to be uploaded, if it has a body */
};

/* Which keys encrypt new objects. Whether they are encrypted is in the view. */
struct encryption {
    uint32_t current;                   /* 0: there is none */
    uint32_t shared[CIPHER_SHARED_MAX]; /* for claims and reports */
    size_t shared_count;
    bool refuses_clear; /* the archive has never had an object in plaintext */
};

struct lane;
struct spool;

/* The packed RecoveryKeys that the store must have. */
struct recovery_view {
    uint64_t digest; /* 0: there is no recovery key */
    char key_id[RECOVERY_ID_BYTES];
    struct buf body;
    struct recovery_stored {
        uint64_t digest, line, location_version, losses;
    } stored;          /* when it was last found in the store */
    uint64_t check_ms; /* steady: it is then looked for again */
};

struct worker {
    /* Constant. */
    struct worker_process *process;
    struct weir_client *client;
    char name[NODE_NAME_BYTES];
    uint64_t memory;
    struct guard guard;
    struct cache *cache;
    struct cipher_keys *keys;

    atomic_bool is_yielding; /* it alone cannot use the store, so it has no shards or readers */
    _Atomic uint64_t requests[STORE_METHODS], failures, uploaded_bytes, fetched_bytes, served_bytes;

    /* All below is under the lock. */
    pthread_mutex_t lock;
    pthread_cond_t synced, sync_wanted, has_work, has_reads;
    bool is_sync_wanted;
    uint64_t syncs_begun, syncs_done; /* done: the number of the last one that has succeeded */
    struct archive_view view;         /* line 0: there is no archive to work on */
    uint64_t old_lines[OLD_LINES_MAX];
    struct archive_cut restored_cuts[ARCHIVE_CUTS_MAX];
    struct location location;
    uint64_t location_version; /* 0: it is not known */
    bool has_objects;          /* the store must have some */
    struct encryption encryption;
    struct presence presence;
    uint64_t loss_ms;                /* view.now_ms at the last rounds_forget_packs() */
    uint64_t packs_forgotten;        /* counts rounds_forget_packs(), and the next */
    struct buf written_packs;        /* of struct written_pack */
    struct archive_turns turns;      /* of long repairs */
    uint64_t slots_forgotten;        /* how often all slots were removed */
    Weir__ArchiveSyncReply *streams; /* the last reply that had them, sorted by id */
    struct idmap slots;
    struct heap due;
    uint32_t own_shards;
    bool owns_cluster; /* it uploads states, and deletes them and packs */
    Weir__ArchivedState state;
    uint64_t applied_index, needed_index, stored_index;
    bool writes_cuts;
    bool cuts_all;         /* as in ArchiveSettings */
    uint32_t audit_stream; /* 0: the audit logs are not copied */
    uint64_t flush_ms;     /* a state or a cut waits for the records from before; 0: none does */
    uint64_t flushed_ms, unstuck_ms; /* those that are there; the same without stuck shards */
    uint32_t flush_waiters;
    uint64_t cut_began_ms; /* steady: of the last cut that this worker has begun and not failed */
    bool is_adopted, wants_generation;
    uint32_t generation; /* the highest in the cluster */
    uint64_t longest_lag_ms;
    uint64_t surveyed_line; /* its own, when the next two were found */
    Weir__ArchiveNeighbors neighbors;
    struct site_view site;
    struct recovery_view recovery;
    uint64_t alone_until_ms;   /* steady: no other cluster uses the old lines */
    _Atomic uint64_t restores; /* counts the rows that have become RESTORING */
    char store_error[ERROR_TEXT_BYTES];
    uint64_t failing_since_ms; /* steady; 0: the last request has succeeded */
    enum store_method failing_method;
    uint64_t failed_ms, failed_bytes; /* of the last failure (steady); the largest PUT among them */
    struct trouble unread[UNREAD_MAX]; /* by the hash of the name */
    struct trouble undeleted, stuck_job;
    bool is_withheld; /* stuck_job is a broker's denial */
    struct list reads;
    uint32_t read_count;

    /* For restores; under `packs_lock`, which is held while they are loaded. */
    pthread_mutex_t packs_lock;
    struct archive_packs packs;
    struct spool *spool;     /* with their bytes; may be NULL */
    uint64_t packs_restores; /* `restores` when they were loaded; 0: they are not */
    uint32_t packs_users;

    /* The loop's. */
    struct net_mail begin;
    struct cluster_watcher watcher;
    struct list links;
    struct net_timer links_timer;

    struct lane *syncing;
    /* The syncing lane's, until it is joined. */
    struct lane *standby; /* NULL until the cluster has reached version 8 of commands */
    struct lane *lanes[LANES_MAX];
    uint32_t lane_count;
};

struct lane {
    struct worker *worker;
    pthread_t thread;
    void (*run)(struct lane *lane);
    struct archive_io io; /* its context is the lane */
    struct objects *objects;
    struct location location;
    uint64_t location_version, line;
    struct spool *spool;    /* the worker's, while it restores a shard */
    bool follows_encrypted; /* of a standby: the primary encrypts its objects */
    bool job_is_encrypted;  /* all objects of its current job are */
    bool was_denied;        /* by a broker, during the current upload */
    uint64_t look_due_ms;   /* steady: when its repair next lets the shard upload; 0: not set yet */
    uint64_t old_lines[OLD_LINES_MAX];
    struct archive_cut restored_cuts[ARCHIVE_CUTS_MAX];
};

static inline void worker_lock(struct worker *worker)
{
    (void)pthread_mutex_lock(&worker->lock);
}

static inline void worker_unlock(struct worker *worker)
{
    (void)pthread_mutex_unlock(&worker->lock);
}

static inline bool worker_is_stopping(struct worker *worker)
{
    return worker->process->is_stopping;
}

/* With the lock: whether the store has some state of the cluster. */
static inline bool worker_has_state(const struct worker *worker)
{
    return worker->has_objects || worker->state.line != 0;
}

/* With the lock. A little less than `lag`, so that the pack of a state or a cut replaces the regular
 * one. */
static inline uint64_t worker_period_ms(const struct worker *worker)
{
    uint64_t early_ms = worker->view.lag_ms / 8;
    return worker->view.lag_ms - (early_ms < EARLY_MS_MAX ? early_ms : EARLY_MS_MAX);
}

/* ---- lane.c ---- */

/* One for the calling thread. NULL: out of memory. */
struct lane *lane_new(struct worker *worker);
void lane_free(struct lane *lane);
/* NULL: it has no thread or no memory. */
struct lane *lane_start(struct worker *worker, void (*run)(struct lane *lane));
void lane_join(struct lane *lane);
/* With the lock: a job for the shard, or with NULL for the cluster. False: there is nothing to work
 * on, or the target is not known yet. */
bool lane_begin(struct lane *lane, const struct slot *slot, struct archive_job *out);
/* With the lock: waits for the next sync, a second at most. */
void worker_wait(struct worker *worker);

/* ---- store.c and brokers.c: a lane's io ---- */

void store_connect(struct archive_io *io);
void brokers_connect(struct archive_io *io);
/* Its requests count as failed or not, for `weirctl archive status`. */
void store_note(struct worker *worker, enum store_method method, uint64_t put_bytes,
                enum status status, const struct error *error);
/* With the lock. A job has failed although its requests have not. */
void store_note_stuck(struct worker *worker, const struct error *error);
/* With the lock: fills in the errors, for which it has room of ERROR_TEXT_BYTES. */
void store_report(const struct worker *worker, Weir__ArchiveSync *out);
/* Without the lock: tries a rejected deletion again, so that its warning ends. */
void store_retry_deletion(struct lane *lane);
/* The result points to `key`. */
struct object store_object(const struct lane *lane, const char *name, char key[STORE_KEY_BYTES]);

/* ---- erasures.c: without the lock ---- */

/* Sets view.erased_ms. The worker that owns the cluster also looks into the store, with its `job`. */
void erasures_look(struct lane *lane, struct archive_job *job);
/* presence.c: writes and deletes an object, to see whether the bucket keeps what is deleted. */
NODISCARD enum status presence_find_versions(struct lane *lane, bool *out, struct error *error);

/* ---- encryption.c: without the lock, but for the first ---- */

/* Wipes the keys in the reply. */
void encryption_take_keys(struct worker *worker, const Weir__ArchiveSyncReply *reply);
/* As objects_put(), and encrypts the body if the name asks for it. The body is void afterwards. */
NODISCARD enum status encryption_put(struct lane *lane, const char *name, struct object *object,
                                     struct error *error);
/* What to get from the store for this range of an object's plaintext. */
struct objects_range encryption_range(const char *name, struct objects_range plain);
/* Replaces that, from `at` on in `data`, by the range of the plaintext. What is not authentic becomes
 * zeros, which no checksum of an object accepts. DENIED: the worker lacks the key. NO_MEMORY. */
NODISCARD enum status encryption_open(struct lane *lane, const char *name,
                                      struct objects_range plain, struct buf *data, size_t at,
                                      struct error *error);

/* ---- presence.c ---- */

/* Without the lock. UNAVAILABLE: the lane's location has none of the cluster's objects, or is a
 * directory without the newest state. Unless `is_in_doubt`, an object store is asked only once in
 * each `lag`. */
NODISCARD enum status presence_confirm(struct lane *lane, bool is_in_doubt, struct error *error);
/* Without the lock: only the check for an old copy of a directory. `context` is the lane. */
NODISCARD enum status presence_confirm_current(void *context, struct error *error);
/* Without the lock: whether the marker can be read now. */
bool presence_serves_reads(struct lane *lane);
/* For worker_type: whether the store is present, and takes and returns an object. */
NODISCARD enum status presence_probe(void *context, const char *resource, struct error *error);

/* ---- sync.c ---- */

void sync_run(struct lane *lane);
/* Without the lock: asks the controllers for the target of these settings. */
NODISCARD enum status sync_fetch_location(struct worker *worker,
                                          const Weir__ArchiveSettings *settings,
                                          struct location *out, struct error *error);
/* With the lock: waits for a sync that begins after this call. False: none has succeeded in time. */
bool sync_await(struct worker *worker, uint64_t timeout_ms);

/* ---- shards.c: with the lock, but for the lanes ---- */

struct slot *slot_find(const struct worker *worker, uint64_t shard); /* NULL: none */
/* Takes the row if it is newer. NULL: out of memory. */
struct slot *slot_update(struct worker *worker, const struct archive_row *row);
void slot_assign(struct worker *worker, struct slot *slot, bool is_mine);
void slot_remove(struct worker *worker, struct slot *slot);
/* Has the shards looked at now that a state waits for. */
void slots_hurry(struct worker *worker);
/* Before when all that was committed is in the store. */
uint64_t slot_safe_ms(const struct worker *worker, const struct slot *slot);
/* Of this worker's shards, for the caller to free. NULL: out of memory. */
uint64_t *slots_own(const struct worker *worker, size_t *out_count);

void shards_upload(struct lane *lane);
/* Uploaders that take only shards to restore, which mostly wait for the store. */
void shards_restore(struct lane *lane);
void shards_sweep(struct lane *lane);

/* ---- rounds.c ---- */

/* With the lock: the store may lack the packs so far, so the next one has their batches again.
 * It may lack other objects too, so the shards are audited. */
void rounds_forget_packs(struct worker *worker);
void rounds_pack(struct lane *lane);
/* With the lock: the attempt of the oldest pack that a restore needs; UINT64_MAX: it needs none. */
uint64_t rounds_oldest_needed(const struct worker *worker);

/* ---- upkeep.c ---- */

void upkeep_run(struct lane *lane);

/* ---- audit.c ---- */

void audit_copy_run(struct lane *lane);

/* ---- spool.c: without the lock ---- */

/* NULL: there is no room for one. Beyond `memory` bytes it needs TMPDIR on a disk. */
struct spool *spool_new(uint64_t memory);
void spool_free(struct spool *spool); /* NULL is fine */
/* As `hold` of struct archive_io, into the lane's spool, which nobody else may be using. */
void spool_hold(void *context, const struct archive_block *blocks, size_t count);
/* As `get` of struct archive_io, from any thread. False: it does not have all of that. */
bool spool_get(const struct spool *spool, const char *name, uint64_t from, uint64_t size,
               struct buf *out);

/* ---- cuts.c: with the lock, which they give up ---- */

enum flushed { FLUSHED_ALL, FLUSHED_UNSTUCK, FLUSHED_NOT };

/* Has all workers upload the records from before `time_ms`, and waits for that as long as `waits` says.
 * That function is told how far they are. */
enum flushed cuts_flush(struct worker *worker, uint64_t time_ms,
                        bool (*waits)(const void *context, enum flushed so_far),
                        const void *context);
/* The earliest cut that holds all records which were committed before now. Waits until the time has
 * come that must be flushed for it, which is *out_flush_ms. */
uint64_t cuts_await_time(struct worker *worker, uint64_t *out_flush_ms);
/* The store has this cut, and a state that belongs to it. */
void cuts_note(struct worker *worker, uint64_t line, uint64_t cut_ms);
/* The lane. Called without the lock. */
void cuts_write(struct lane *lane);

/* ---- state.c and lines.c ---- */

void state_save(struct lane *lane);
void lines_watch(struct lane *lane);
/* With the lock: whether the view has all that a restore must know of other lines. */
bool lines_are_known(const struct worker *worker);

/* ---- site.c ---- */

/* Without the lock, before a PUT or DELETE; it may look at the claims first. CANCELLED: the cluster is
 * replaced, or may be. */
NODISCARD enum status site_permit(struct lane *lane, enum store_method method, struct error *error);
void site_watch(struct lane *lane);
/* With the lock. `reply` may be NULL. */
void site_report(struct worker *worker, Weir__ArchiveSync *out, struct arena *arena);
void site_take_reply(struct worker *worker, const Weir__ClaimsReply *reply);
/* With the lock: the cluster is replaced, so its workers only serve reads. */
bool site_is_over(const struct worker *worker);

/* ---- handover.c: with the lock ---- */

/* While a planned switch has frozen the logs: learns where this worker's end, and has them uploaded. It
 * gives the lock up meanwhile. */
void handover_upload(struct lane *lane);
void handover_report(const struct worker *worker, Weir__ArchiveSync *out, struct arena *arena);

/* ---- serve.c ---- */

/* Connects to the brokers whenever the cluster has an archive, until the client closes. */
void serve_begin(struct worker *worker);
void serve_reads(struct lane *lane);
void serve_prefetch(struct lane *lane);

/* ---- fetch_state.c ---- */

/* weir-archivist fetch-state. Returns the exit code. */
int fetch_state_main(int argc, char **argv);
int fetch_keys_main(int argc, char **argv);

/* ---- recovery.c: with the lock ---- */

/* False: out of memory. */
NODISCARD bool recovery_take_reply(struct worker *worker, const Weir__ArchiveSyncReply *reply);
/* Returns once the store has the keys. It may give up the lock meanwhile. */
NODISCARD enum status recovery_upload(struct worker *worker, struct archive_job *job);

#define STANDBY_LOCKED_TEXT \
    "its cluster-key-file does not open the primary's state: give it the primary's file, and restart it"

struct fetched_state {
    struct buf file; /* as that command would write it; the caller's to release */
    char name[ARCHIVE_NAME_BYTES];
    uint64_t safe_ms; /* of its cut, or else its own time */
};
/* The state of that name in the lane's location, or with "" the line's newest whole one. NOT_FOUND,
 * CORRUPT: there is none. KEY_DENIED: the worker lacks its key. */
NODISCARD enum status fetch_state_of_line(struct lane *lane, uint64_t line, const char *name,
                                          struct fetched_state *out, struct error *error);

/* The line's newest whole state from before `at_ms`, with a cut at that time. Errors as above. */
NODISCARD enum status fetch_state_at(struct lane *lane, uint64_t line, uint64_t at_ms,
                                     struct fetched_state *out, struct error *error);

/* ---- standby.c ---- */

void standby_run(struct lane *lane);

/* ---- compare_states.c ---- */

/* Prints what a restore from the database of one state lacks of another's, and what only it has; to
 * `json` unless that is NULL. CORRUPT. */
struct json;
NODISCARD enum status compare_states(struct bytes chosen, struct bytes newest, struct json *json,
                                     struct error *error);
