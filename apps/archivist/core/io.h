/* All that the archive's jobs can do to the world. The worker gives them the store and the cluster,
 * the simulator a model of both.
 *
 * Every function blocks, and sets *error unless it returns OK. A request that fails may have been
 * carried out, or may still be. Names are relative to PREFIX/CLUSTER-UUID/. */
#pragma once

#include "base/bytes.h"
#include "base/limits.h"
#include "lib/archive/row.h"

enum { ARCHIVE_NAME_BYTES = 160 };

/* A `replica` is the shard's leader, or one of its voters, counted from 1. */
enum { ARCHIVE_LEADER = 0, ARCHIVE_REPLICAS = 1 + REPLICAS_PER_SHARD };

/* A range of an object that is fetched and cached as one. */
struct archive_block {
    char name[ARCHIVE_NAME_BYTES];
    uint64_t from, size;
};

/* What a shard's leader says of its log (ArchiveLog in proto/schema/archive.proto). */
struct archive_log {
    struct archive_tip start;
    uint64_t commit, pending_bytes, seal_end;
    uint64_t floor;       /* nobody needs what is below it; 0: there is no such offset */
    uint64_t awaited_end; /* the leader would trim up to here, if the archive had that */
    uint64_t deleted_end, deleted_ordinal; /* of a topic: what was deleted; 0: nothing */
    uint32_t generation;
    bool has_tip;
    uint64_t frozen_by; /* this planned switch has ended the log; 0: it may grow */
    uint32_t epoch;     /* these two only with `frozen_by` */
    uint64_t last_ms;
};

/* Anything but OK ends the listing, which returns it. It may use the io. */
typedef enum status archive_visit(void *context, const char *name, uint64_t bytes);

struct archive_job;

struct archive_io {
    void *context;

    /* ---- the store. NOT_FOUND always means the object, never its bucket. So does DENIED, of a read
     * or a removal: the store serves other requests ---- */

    enum status (*put)(void *context, const char *name, struct bytes body, struct error *error);
    /* Appends up to `size` bytes: fewer only at the object's end. */
    enum status (*get)(void *context, const char *name, uint64_t from, uint64_t size,
                       struct buf *out, struct error *error);
    enum status (*remove)(void *context, const char *name, struct error *error);
    /* Every object whose name begins with the prefix, in any order. */
    enum status (*list)(void *context, const char *prefix, archive_visit *visit, void *visitor,
                        struct error *error);
    /* The same, but names up to `after` may be left out. May be NULL. */
    enum status (*list_after)(void *context, const char *prefix, const char *after,
                              archive_visit *visit, void *visitor, struct error *error);
    /* The first parts of all names, which are the lines. */
    enum status (*list_lines)(void *context, archive_visit *visit, void *visitor,
                              struct error *error);

    /* A restore will get these ranges, many times and in parts. It fetches them at once and keeps them,
     * as far as it can. May be NULL. */
    void (*hold)(void *context, const struct archive_block *blocks, size_t count);

    /* ---- the store, through the cache ---- */

    /* Appends `size` bytes from `at` in the block. CORRUPT: the object is too short for the block. */
    enum status (*read)(void *context, const struct archive_block *block, uint64_t at,
                        uint64_t size, struct buf *out, struct error *error);
    /* It will be read soon. Returns at once. */
    void (*prefetch)(void *context, const struct archive_block *block);
    /* What is cached of the object is damaged. */
    void (*forget)(void *context, const char *name);

    /* An alarm is about to be raised; `why` names the object. May be NULL. */
    void (*on_damage)(void *context, const struct error *why);

    /* Asked often during a repair: whether `uploads` is to look at its shard's log now. It then brings
     * the times of that job's view up to date. Returns at once. May be NULL. */
    bool (*look_is_due)(void *context, struct archive_job *uploads);

    /* ---- brokers ---- */

    /* Appends committed batches as they are stored, from the one that holds `offset`; none at the
     * end. EXPIRED: the replica's log begins later. */
    enum status (*fetch)(void *context, uint64_t shard, uint32_t replica, uint64_t offset,
                         uint32_t max_bytes, struct buf *out, struct error *error);
    /* The committed offsets that the replica has. */
    enum status (*extent)(void *context, uint64_t shard, uint32_t replica,
                          struct archive_range *out, struct error *error);
    /* Tells the leader the row's tip; with a `probe` it only asks whether the log has that one. */
    enum status (*tell)(void *context, const struct archive_row *row,
                        const struct archive_tip *probe, struct archive_log *out,
                        struct error *error);

    /* ---- controllers ---- */

    /* On OK *out is the row afterwards. `producers` is for RESUME. */
    enum status (*change)(void *context, const struct archive_change *change,
                          struct bytes producers, struct archive_row *out, struct error *error);
    /* Returns when the store has a state of the cluster. */
    enum status (*await_state)(void *context, struct error *error);
    /* The newest that is known of a shard's row. False: it has none. */
    bool (*find_row)(void *context, uint64_t shard, struct archive_row *out);
    /* What archive_carry_settled_end() returned at the row's last change; 0: it has no row. */
    uint64_t (*settled_end)(void *context, uint64_t shard);
};
