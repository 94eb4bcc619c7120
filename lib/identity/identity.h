/* Whose disk is this? One verdict on whether a broker's directory continues the history that the
 * others remember (docs/internals/identity.md).
 *
 * A starting broker, the active controller and the Raft command each know some of the facts, and
 * leave the others zero, which raises no objection. The command's verdict is part of the replicated
 * state machine, so what it gets for its facts must never change.
 *
 * Pure; any thread. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/schema/origin.h"

/* Empty files in the directory. The last three record an earlier verdict. */
enum disk_mark {
    DISK_MARK_ACCEPT_COPY = 1,
    DISK_MARK_DISPLACED = 2,
    DISK_MARK_RESTORED = 4,
    DISK_MARK_DUPLICATE = 8,
};

/* What the directory and its process say. */
struct disk_claim {
    uint32_t broker;
    uint64_t boot;          /* of this process */
    uint64_t previous_boot; /* that the disk had before this start; 0: it was empty */
    uint64_t stamp;         /* 0: it has none */
    unsigned marks;         /* of enum disk_mark */
    struct origin origin;   /* of the metadata that it has worked with, ... */
    uint64_t version;       /* ... and its version */
    uint32_t highest_stream;
    bool has_replicas;
};

struct disk_start {
    uint64_t boot, stamp; /* that boot began with this stamp, or a lower one */
};

/* What the others remember. */
struct disk_memory {
    /* The broker's other disks. */
    uint64_t roster_boot;

    /* The controllers' row of the disk. */
    uint32_t owner; /* 0: there is none */
    uint64_t boot;
    bool is_same_process;
    bool is_given_up; /* by a restore of the whole cluster */

    /* Their file `stamps`. */
    const struct disk_start *starts; /* borrowed; the newest first */
    size_t start_count;
    uint64_t stamp; /* the highest of starts[0].boot */

    /* Their metadata. */
    bool has_metadata;
    struct origin origin;
    uint64_t version;
    uint32_t next_stream;
    bool was_ahead;          /* they have recorded DISK_AHEAD_OF_METADATA for it */
    bool is_unasked_restore; /* they have loaded a restore-file that was left in place */

    bool is_place_taken; /* another process with this broker's ID sends heartbeats */
};

enum disk_kind {
    DISK_SOUND,
    DISK_NEW,       /* nobody who was asked remembers it */
    DISK_FOREIGN,   /* of another broker, or of other metadata */
    DISK_OLD_COPY,  /* it has gone back in time */
    DISK_DISPLACED, /* an older copy has run in its place */
    DISK_DUPLICATE, /* of a second broker with its ID */
};

/* The first that applies decides. */
enum disk_reason {
    DISK_ACCEPTED_COPY, /* an old copy that serves, with its replicas counted as damaged */
    DISK_MARKED_DISPLACED,
    DISK_BEHIND_ROSTER, /* or marked as restored */
    DISK_MARKED_DUPLICATE,
    DISK_OF_LATER_RESTORE,
    DISK_OF_OTHER_ORIGIN,
    DISK_BEFORE_UNASKED_RESTORE,
    DISK_AHEAD_OF_METADATA,
    DISK_PLACE_TAKEN,
    DISK_UNKNOWN,
    DISK_OF_OTHER_BROKER,
    DISK_AHEAD_OF_COPY,
    DISK_GIVEN_UP,
    DISK_OLDER_BOOT,
    DISK_REUSED_BOOT,
    DISK_OLDER_STAMP,
    DISK_CONTINUES,
    DISK_REASONS
};

struct disk_verdict {
    enum disk_kind kind;
    enum disk_reason reason;
    const char *way_out; /* static; ends a sentence for the operator. NULL: the disk may serve */
};

struct disk_verdict disk_judge(const struct disk_claim *claim, const struct disk_memory *memory);

/* This start, as the disk counts. A process has a boot ID above those of all its disks, so one that
 * was at boot 3 beside disks at boot 9 counts 4, and not 10. */
uint64_t disk_claimed_boot(const struct disk_claim *claim);
/* Whether the row is of this very start, which only connects again. */
bool disk_is_reconnecting(const struct disk_claim *claim, const struct disk_memory *memory);
