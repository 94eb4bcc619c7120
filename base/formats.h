/* The versions of everything that one program writes and another, perhaps older or newer, reads:
 * what processes say to each other, and what lies on disks. This is the one place where a version
 * is raised.
 *
 * Raise it when a program of a release would misread what is written now. A new optional field, or
 * a new table that the older one does not need, is no reason; a field that changes its meaning is.
 * A released version never changes. New data gets a new field or version, which is written once all
 * processes know it; it is never hidden in an old one. Whoever meets a newer version than its own
 * refuses it with format_refuse() and changes nothing.
 *
 * Every released format stays readable in every later release, so `oldest` is never raised above a
 * released version (tests/unit/base/formats_test.c, tests/compat).
 *
 * docs/internals/formats.md explains each format, and docs/reference/upgrade-notes.md has the
 * versions of each release. `weirctl upgrade check` shows those of the servers.
 *
 * The session tokens of roles (lib/aws/role_token.h) pass between releases too, but have no version:
 * they only gain fields, which older brokers ignore. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

enum format_role {
    FORMAT_OF_BROKERS = 1,
    FORMAT_OF_CONTROLLERS = 2,
    FORMAT_OF_WORKERS = 4,
    FORMAT_OF_ALL = 7,
};

/* X(NAME, "name", newest version, oldest version read, who) */
#define WEIR_FORMATS(X)                                                                            \
    /* Methods, messages and what they mean; agreed on in the HELLO (proto/net/hello.c). */        \
    X(PROTOCOL, "protocol", 1, 1, FORMAT_OF_ALL)                                                   \
    /* The head of a frame (proto/wire/frame.h): that of the HELLO, too, so it never changes. */   \
    X(FRAME, "frame", 1, 1, FORMAT_OF_ALL)                                                         \
    /* Batches, on the wire and in segments (proto/wire/batch.h). With it goes `directory`: an   \
     * older broker must not take what it cannot read for damage. */ \
    X(BATCH, "batch", 4, 1, FORMAT_OF_BROKERS)                                                     \
    /* A broker's data directory as a whole (broker/storage/log/identity.h). */                    \
    X(DIRECTORY, "directory", 6, 1, FORMAT_OF_BROKERS)                                             \
    X(JOURNAL, "journal", 2, 2, FORMAT_OF_BROKERS)                                                 \
    /* The index of a segment: made anew from the segment when it is of another version. */        \
    X(INDEX, "index", 2, 1, FORMAT_OF_BROKERS)                                                     \
    /* Old leader epochs (broker/storage/log/epochs.h): rebuilt if of another version. */          \
    X(EPOCHS, "epochs", 1, 1, FORMAT_OF_BROKERS)                                                   \
    /* How far the scrubber is: begins anew when it is of another version. */                      \
    X(SCRUB, "scrub", 1, 1, FORMAT_OF_BROKERS)                                                     \
    /* Known damage (broker/storage/log/holes.c): found again when of another version. */          \
    X(DAMAGE, "damage", 1, 1, FORMAT_OF_BROKERS)                                                   \
    /* The file `origin` on each disk (broker/cluster/controllers/seen.h). */                      \
    X(ORIGIN, "origin", 1, 1, FORMAT_OF_BROKERS)                                                   \
    /* Batches in place of records that were given up (proto/wire/filler.h). */                    \
    X(FILLER, "filler", 1, 1, FORMAT_OF_BROKERS)                                                   \
    /* Snapshots for deduplication (broker/stream/shard/producer_snapshot.c). */                   \
    X(PRODUCERS, "producers", 5, 1, FORMAT_OF_BROKERS)                                             \
    /* The chunks and directories of compacted shards (broker/stream/compaction/base.h). */        \
    X(BASE, "base", 1, 1, FORMAT_OF_BROKERS)                                                       \
    /* Records of queues (broker/queue/core). A header has the version needed to read it: 1. */    \
    X(LEDGER, "ledger", 2, 1, FORMAT_OF_BROKERS)                                                   \
    /* The records in streams of topics (proto/schema/topic.proto). */                             \
    X(TOPIC, "topic", 1, 1, FORMAT_OF_BROKERS)                                                     \
    /* A controller's data directory: its file `identity`. */                                      \
    X(CONTROLLER, "controller", 1, 1, FORMAT_OF_CONTROLLERS)                                       \
    /* raft.db, and what is in it but commands: configurations. */                                 \
    X(RAFT_LOG, "raft-log", 1, 1, FORMAT_OF_CONTROLLERS)                                           \
    /* Commands in the Raft log (controller/state/command/version.c): raised for a new one,  \
     * or a new field of one. None is proposed before all controllers know it. */     \
    X(COMMAND, "command", 9, 2, FORMAT_OF_CONTROLLERS)                                             \
    /* Tables of state.db, also in snapshots and backups (controller/state/db/schema.c). */        \
    X(STATE, "state", 7, 5, FORMAT_OF_CONTROLLERS)                                                 \
    X(BACKUP, "backup", 1, 1, FORMAT_OF_CONTROLLERS)                                               \
    /* Secrets under the cluster key (controller/state/secret/secret.h). */                        \
    X(SEALED, "sealed", 1, 1, FORMAT_OF_CONTROLLERS)                                               \
    /* What is under the recovery key (lib/archive_file/recovery_key.h). */                        \
    X(RECOVERY, "recovery", 1, 1, FORMAT_OF_CONTROLLERS)                                           \
    /* What KMS's Encrypt returns (controller/gateway/kms/use.c). */                               \
    X(CIPHERTEXT, "ciphertext", 1, 1, FORMAT_OF_CONTROLLERS)                                       \
    /* proto/schema/escrow.proto. A page has the version needed to read it: 1. */                  \
    X(ESCROW, "escrow", 2, 1, FORMAT_OF_CONTROLLERS)                                               \
    /* The file `stamps` (controller/active/cluster/stamps_file.h). */                             \
    X(STAMPS, "stamps", 1, 1, FORMAT_OF_CONTROLLERS)                                               \
    /* apps/archivist/core/object.h: 2 holes, 3 ordinals, 4 compressed states, 5 encryption. */    \
    X(ARCHIVE, "archive", 5, 1, FORMAT_OF_WORKERS)                                                 \
    /* What a delivery stores with a prepared window (apps/delivery/window/window.h). */           \
    X(WINDOW_NOTE, "window-note", 3, 1, FORMAT_OF_WORKERS)                                         \
    /* Positions in the properties of a table (apps/delivery/catalog/marks.h). */                  \
    X(ICEBERG_MARK, "iceberg-mark", 1, 1, FORMAT_OF_WORKERS)                                       \
    /* Snapshots (lib/sql/operator/archive.h), and rows as bytes (codec.h there). */               \
    X(SQL_STATE, "sql-state", 3, 1, FORMAT_OF_WORKERS)                                             \
    /* apps/analytics/schedule/records.c. A header has the version needed to read it: 1. */        \
    X(SQL_TASKS, "sql-tasks", 3, 1, FORMAT_OF_WORKERS)                                             \
    /* The blocks of rows that tasks exchange (apps/analytics/exchange). */                        \
    X(SQL_BLOCK, "sql-block", 3, 1, FORMAT_OF_WORKERS)                                             \
    /* The rules by which an application computes its results (lib/sql/value/rules.h). */          \
    X(SQL_RULES, "sql-rules", 9, 1, FORMAT_OF_WORKERS)

enum {
#define X(name, text, version, oldest, who) FORMAT_##name = (version), OLDEST_##name = (oldest),
    WEIR_FORMATS(X)
#undef X
};

/* Version 3 adds op.drained_ms and deferred errors, and is written only if there are any.
 * Applications under SQL_RULES_1 write version 1. */
enum { USUAL_SQL_STATE = 2 };

struct format {
    const char *name;
    uint32_t version, oldest;
    unsigned who; /* of enum format_role */
};

extern const struct format formats[];
extern const size_t format_count;

/* UNSUPPORTED, with the sentence for an operator who started an older program than what is there
 * was written by (or met data from before the first release): "WHAT has format 5, ...". */
NODISCARD enum status format_refuse(struct error *error, const char *what, uint64_t found,
                                    uint32_t version, uint32_t oldest);
