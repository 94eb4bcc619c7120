/* The archive: old records in an object store, and the restore of a lost cluster from there.
 *
 * All functions block, from any thread but the client's own. `timeout_ms` 0 is the default, and
 * `error` may be NULL. Changes need the permission weir:OperateCluster, the status
 * weir:DescribeCluster. WEIR_UNSUPPORTED: a process of the cluster is too old. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <weir/client.h>
#include <weir/status.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The retention of an archived stream that keeps its records for good, in hours. */
enum { WEIR_RETENTION_FOREVER = 876000 };

enum weir_archive_action {
    WEIR_ARCHIVE_SET = 1,           /* target, bucket, prefix, lag_ms, keep_ms; NULL and 0 stay */
    WEIR_ARCHIVE_UNSET,             /* once no stream is archived, and their objects are deleted */
    WEIR_ARCHIVE_STREAM_ON,         /* stream, local_s (0: 24 hours, or as it is), allow_clear */
    WEIR_ARCHIVE_STREAM_OFF,        /* stream, accept_loss */
    WEIR_ARCHIVE_SKIP,              /* stream, shard, accept_loss: gives up what is damaged */
    WEIR_ARCHIVE_ADOPT,             /* a restored cluster may delete its predecessors' objects */
    WEIR_ARCHIVE_ALLOW_FEWER_ZONES, /* for the shards that are being restored */
    WEIR_ARCHIVE_REINITIALIZE,      /* accept_loss: workers go on although the store is empty */
    /* As SET, and archives everything, as a new archive does. STREAM_OFF excepts a stream. */
    WEIR_ARCHIVE_SET_ALL,
    /* As SET, with accept_loss. Archives only the streams that STREAM_ON names. */
    WEIR_ARCHIVE_SET_NOT_ALL,
};

struct weir_archive_change {
    enum weir_archive_action action;
    const char *target, *bucket, *prefix;
    uint64_t lag_ms, keep_ms;
    const char *stream;
    uint32_t shard, local_s;
    bool allow_clear; /* the store may have plaintext if the archive cannot be encrypted */
    bool accept_loss;
};

WEIR_NODISCARD enum weir_status weir_archive_control(struct weir_client *client,
                                                     const struct weir_archive_change *change,
                                                     uint32_t timeout_ms, struct weir_error *error);

/* The same for an action that sets the archive, with the public half of a recovery key, as
 * `weirctl archive key create` prints it. A new archive needs one. WEIR_DENIED without an
 * administrator's certificate. */
WEIR_NODISCARD enum weir_status weir_archive_set(struct weir_client *client,
                                                 const struct weir_archive_change *change,
                                                 const char *recovery_key, uint32_t timeout_ms,
                                                 struct weir_error *error);

struct weir_archive_skip_options {
    const char *stream;
    uint32_t shard;
    uint64_t before; /* all archived records below this offset; 0: those that are damaged */
};

/* Gives these records up. WEIR_INVALID: there are none. */
WEIR_NODISCARD enum weir_status weir_archive_skip(struct weir_client *client,
                                                  const struct weir_archive_skip_options *options,
                                                  uint32_t timeout_ms, struct weir_error *error);
/* How many that would be at most. It needs the same permissions. */
WEIR_NODISCARD enum weir_status weir_archive_skip_count(
    struct weir_client *client, const struct weir_archive_skip_options *options,
    uint32_t timeout_ms, uint64_t *out, struct weir_error *error);

/* What weir_archive_recover_shard() and weir_archive_undo() do, or would do. */
struct weir_archive_recovered {
    uint32_t shards;          /* that come back; 0: only the retention is raised */
    uint32_t retention_hours; /* of the stream afterwards */
    uint64_t safe_ms;         /* no record from before this Unix time is lost; 0: not known */
    /* By the leaders' last reports, which are a few seconds apart. UINT64_MAX: there are none. */
    uint64_t lost_records;
    uint64_t until_ms; /* Unix time at which it can no longer be undone; 0: there is none */
};

enum weir_archive_flags {
    WEIR_ARCHIVE_DRY_RUN = 1,     /* nothing changes */
    WEIR_ARCHIVE_ACCEPT_LOSS = 2, /* of a shard's records that are not archived */
    WEIR_ARCHIVE_INSIST = 4,      /* although a replica of the shard is left, or may come back */
};

/* Gives up all replicas of a shard, which then continues from its archive. Returns before that:
 * weir_archive_status() shows the progress. WEIR_INVALID: it has a leader, is not archived, or a
 * flag is missing. */
WEIR_NODISCARD enum weir_status weir_archive_recover_shard(struct weir_client *client,
                                                           const char *stream, uint32_t shard,
                                                           unsigned flags, uint32_t timeout_ms,
                                                           struct weir_archive_recovered *out,
                                                           struct weir_error *error);

/* Undoes the shortening of an archived stream's retention, or else its deletion, within the
 * archive's keep (WEIR_NOT_FOUND). `new_name` is NULL, or for a deleted stream whose name is in use
 * again (WEIR_EXISTS); it needs an administrator's certificate. Returns before the shards are back. */
WEIR_NODISCARD enum weir_status weir_archive_undo(struct weir_client *client, const char *stream,
                                                  const char *new_name, unsigned flags,
                                                  uint32_t timeout_ms,
                                                  struct weir_archive_recovered *out,
                                                  struct weir_error *error);

/* For how long brokers keep the stream's archived records; 0: it is not archived. Only for a result
 * of weir_stream_describe(), not for an entry of a list. */
struct weir_stream;
uint32_t weir_stream_archive_local_s(const struct weir_stream *stream);

struct weir_archive_stream {
    const char *name;
    uint32_t local_s, retention_hours, shards;
    uint64_t bytes, pieces; /* in the store */
    uint64_t pending_bytes; /* that brokers cannot drop yet */
    uint64_t lag_ms;        /* a restore would lose at most the records of so long */
};

enum weir_archive_problem_kind {
    WEIR_ARCHIVE_DAMAGED = 2, /* an object is missing or corrupt: reads of the range fail */
    WEIR_ARCHIVE_GAP = 3,     /* brokers dropped the range unarchived: uploads have stopped */
    WEIR_ARCHIVE_FORK = 4,    /* the log does not continue the archive: uploads have stopped */
    WEIR_ARCHIVE_LOST = 5,    /* the range was skipped */
};

struct weir_archive_problem {
    enum weir_archive_problem_kind kind;
    const char *stream;
    uint32_t shard;
    uint64_t begin, end; /* offsets */
};

struct weir_archive_worker {
    const char *name;
    const char *error; /* of its requests to the store; "": they succeed */
    uint64_t failing_ms;
};

/* A stream whose shards have come back. Each has its records up to a Unix time between these two:
 * that of its last restored batch, or 0. */
struct weir_archive_restored {
    const char *stream;
    uint64_t least_ms, most_ms;
};

struct weir_archive {
    bool is_set; /* false: the cluster has no archive, and all else is zero or "" */
    const char *target, *bucket, *prefix;
    uint64_t wanted_lag_ms, keep_ms;
    uint64_t line;
    uint64_t restored_ms; /* Unix time of the last restore; 0: there was none */
    bool needs_adoption;  /* it was restored, and deletes nothing that was written before */

    uint64_t lag_ms; /* the age of the oldest thing that a restore would lose, at most */
    uint64_t state_lag_ms, state_bytes; /* of the controllers' state; no bytes: none is known */
    uint64_t disks_last_s;              /* without uploads; UINT64_MAX: no limit is known */
    uint32_t fullest_broker;

    uint32_t shards_behind;    /* wait for a worker after a restore of the controllers */
    uint32_t shards_restoring; /* take no records yet after a restore of the whole cluster */
    uint32_t shards_dropped;   /* whose objects are still to be deleted */
    const char *restore_error; /* why restoring shards wait; or "" */

    struct weir_archive_stream *streams; /* by name: those that the caller may see */
    size_t stream_count;
    struct weir_archive_problem *problems;
    size_t problem_count;
    struct weir_archive_worker *workers;
    size_t worker_count;
    const char *delete_error; /* why the store rejects deletions; or "" */

    struct weir_archive_restored *restored; /* by name */
    size_t restored_count;
    uint64_t living_line; /* of another cluster that writes to the store; 0: none was seen */
};

/* Whether the workers' errors are all denials by brokers, as of plaintext. `archive` must be the
 * pointer that the library gave. */
bool weir_archive_is_withheld(const struct weir_archive *archive);

/* *out is the caller's, to free. */
WEIR_NODISCARD enum weir_status weir_archive_status(struct weir_client *client, uint32_t timeout_ms,
                                                    struct weir_archive **out,
                                                    struct weir_error *error);
void weir_archive_free(struct weir_archive *archive); /* NULL is fine */

#ifdef __cplusplus
}
#endif
