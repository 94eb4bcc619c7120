/* Snapshots of tasks, stored in the cluster. Deliveries store their functions' results so, too.
 *
 * A task appends its snapshots to an internal stream of one shard. When that has grown, the next one
 * goes to a stream of the next generation, and the older streams are deleted. A snapshot counts
 * once its reference is stored with the task's position. Each has a random id, so what a former
 * owner of the task still writes does no harm.
 *
 * All functions block, and run on any thread but the client's. Memory is bounded by a few MiB. */
#pragma once

#include <weir/weir.h>

#include "base/bytes.h"

/* Whose snapshots. All is borrowed while a writer or reader is open. */
struct snapshot_owner {
    struct weir_client *client;
    uint64_t application; /* an id that is never used again */
    uint32_t task;
    /* The streams whose data is in the state. If one is encrypted, snapshots are, with its key. */
    const char *const *inputs;
    size_t input_count;
    uint32_t
        optional_inputs; /* bits of those that may be missing, since the state has none of their data */
    uint32_t timeout_ms; /* of each step */
    /* Of its streams; zero: as for SQL. */
    const char *prefix;
    uint32_t generation_kib, retention_hours;
    /* The inputs' keys come from the client's cache: a controller's response has all their shards. */
    bool uses_cache;
    /* snapshots_delete() also takes streams that are older than their retention by this; 0: none. */
    uint32_t abandoned_hours;
};

/* Encrypts a stream as the owner's inputs are now. Several tasks may do so at once. */
enum weir_status snapshots_encrypt_stream(const struct snapshot_owner *owner, const char *name,
                                          struct weir_error *error);

/* Where a snapshot is. Zeroed: there is none. */
struct snapshot_ref {
    uint32_t generation; /* of its stream, from 1 */
    uint32_t filled_kib; /* of that stream, with this snapshot */
    uint64_t id;
    uint64_t stored_ms; /* when its first record arrived */
    uint64_t size;      /* bytes */
};
enum { SNAPSHOT_REF_BYTES = 32 };
void snapshot_ref_encode(const struct snapshot_ref *ref, uint8_t out[SNAPSHOT_REF_BYTES]);
struct snapshot_ref snapshot_ref_decode(const uint8_t bytes[SNAPSHOT_REF_BYTES]);

/* What a task has read since its last snapshot. */
struct snapshot_backlog {
    int64_t ms;     /* of arrival time */
    uint64_t bytes; /* of records */
};
/* Whether to take the next one: after `interval_ms`, once the input is a quarter of the last
 * snapshot's size, so that the cost stays in proportion to the input. With less input after 30
 * intervals, and with none after 360, so that neither the input nor the snapshot expires. Pure. */
enum { SNAPSHOT_INTERVAL_MS = 60000 };
bool snapshot_is_due(const struct snapshot_ref *last, struct snapshot_backlog backlog,
                     int64_t interval_ms);

/* `last`: the stored reference, also if it is of another version of the application. */
struct snapshot_writer;
enum weir_status snapshot_writer_open(const struct snapshot_owner *owner,
                                      const struct snapshot_ref *last, struct snapshot_writer **out,
                                      struct weir_error *error);
/* Fits task_save(). False: snapshot_writer_close() says why. */
bool snapshot_write(void *writer, struct bytes bytes);
/* Frees the writer. OK: all that was written is durable, at *out. */
enum weir_status snapshot_writer_close(struct snapshot_writer *writer, struct snapshot_ref *out,
                                       struct weir_error *error);

/* NOT_FOUND: its stream is gone. */
struct snapshot_reader;
enum weir_status snapshot_reader_open(const struct snapshot_owner *owner,
                                      const struct snapshot_ref *ref, struct snapshot_reader **out,
                                      struct weir_error *error);
/* Exactly `size` bytes; fits task_restore(). False: snapshot_reader_close() says why. */
bool snapshot_read(void *reader, void *out, size_t size);
/* Frees the reader. CORRUPT: a part was missing. */
enum weir_status snapshot_reader_close(struct snapshot_reader *reader, struct weir_error *error);

/* The task's newest stream in the list, and its generation; NULL and 0: it has none. Pure. */
const struct weir_stream *snapshots_newest_stream(const struct snapshot_owner *owner,
                                                  const struct weir_stream_list *list,
                                                  uint32_t *out_generation);
/* OK also if there is none, or if it cannot be deleted in its state. */
enum weir_status snapshots_delete_generation(const struct snapshot_owner *owner,
                                             uint32_t generation, struct weir_error *error);

/* Deletes the task's streams of generations before that of `stored`. Call it when a reference of a
 * new generation is durable. What fails is deleted by the next call. */
void snapshots_prune(const struct snapshot_owner *owner, const struct snapshot_ref *stored);

/* Deletes all streams of the tasks for which `is_gone` is true. It is asked after they were listed.
 * `all` gives the client, the prefix, the timeout and `abandoned_hours`. */
typedef bool snapshot_owner_fn(void *context, uint64_t application, uint32_t task);
enum weir_status snapshots_delete(const struct snapshot_owner *all, snapshot_owner_fn *is_gone,
                                  void *context, struct weir_error *error);
