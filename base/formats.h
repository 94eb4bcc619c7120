/* The versions of everything that one program writes and another, perhaps older or newer, reads:
 * what processes say to each other, and what lies on disks. This is the one place where a version
 * is raised.
 *
 * Raise it when a program of a release would misread what is written now. A new optional field, or
 * a new table that the older one does not need, is no reason; a field that changes its meaning is.
 * A released version never changes: a change after a release takes a new version, and names its
 * first commit below. Whoever meets a newer version than its own refuses it with format_refuse()
 * and changes nothing.
 *
 * Every released format stays readable in every later release, so `oldest` is never raised above a
 * released version (tests/unit/base/formats_test.c, tests/compat).
 *
 *   release   versions                         first commit
 *   ecd3ef3   command 2, state 5, journal 2,
 *             and 1 of all others
 *   557dabd   command 3, state 6, directory 2  9b7c3c4
 *   bc0af23f  command 4, directory 3, epochs 1 72b65b2
 *             ledger 1                         6fc3ba8
 *             state 7                          874479d
 *             topic 1                          c508e93
 *             archive 1                        faa98a2
 *   2ec14c71  command 5                        45f686d
 *             archive 2                        70c9491
 *             escrow 1                         cfeea8d
 *             SQL state 2, SQL tasks 2         83394b6
 *   1.1.0     command 6                        968c09b
 *             origin 1                         968c09b
 *             SQL tasks 3                      9575685
 *             escrow 2                         60cac7f
 *             filler 1                         502e562
 *             producers 2                      a4dd098
 *             window note 3                    3c727f9
 *             stamps 1                         2087c54
 *             SQL rules 3 and 4                8a46307
 *             Iceberg mark 1                   5267469
 *             ledger 2                         05f5fac
 *             SQL state 3                      7373712
 *
 * Fillers, snapshots of producers, window notes, SQL's rules and Iceberg's marks have no macro here.
 * docs/internals/formats.md says what other releases do with them.
 *
 * Ledger 2 marks tentative receives, which release 1.0 takes for plain ones, and adds the times of
 * marks and cursors where 1.0 ignores them. So records still say 1.
 * It also stores what a raised retention leaves expired, after a zero byte in a part's name.
 * Its context labels (proto/schema/queue_keys.h) are plain labels to 1.0.
 * The rows and values that only command 6 writes into the state belong to that version.
 *
 * The session tokens of roles (lib/aws/role_token.h) pass between releases too, but have no version
 * and are not in the list: they only gain fields, which older brokers ignore.
 *
 * docs/reference/upgrade-notes.md lists them; `weirctl upgrade check` shows those of a process. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

enum format_role { FORMAT_OF_BROKERS = 1, FORMAT_OF_CONTROLLERS = 2, FORMAT_OF_ALL = 3 };

/* X(NAME, "name", version written, oldest version read, who) */
#define WEIR_FORMATS(X)                                                                            \
    /* Methods, messages and what they mean; agreed on in the HELLO (proto/net/hello.c). */        \
    X(PROTOCOL, "protocol", 1, 1, FORMAT_OF_ALL)                                                   \
    /* The head of a frame (proto/wire/frame.h): that of the HELLO, too, so it never changes. */   \
    X(FRAME, "frame", 1, 1, FORMAT_OF_ALL)                                                         \
    /* Batches, on the wire and in segments (proto/wire/batch.h). With it goes `directory`: an   \
     * older broker must not take what it cannot read for damage. */ \
    X(BATCH, "batch", 1, 1, FORMAT_OF_BROKERS)                                                     \
    /* A broker's data directory as a whole (broker/storage/log/identity.h). */                    \
    X(DIRECTORY, "directory", 3, 1, FORMAT_OF_BROKERS)                                             \
    X(JOURNAL, "journal", 2, 2, FORMAT_OF_BROKERS)                                                 \
    /* The index of a segment: made anew from the segment when it is of another version. */        \
    X(INDEX, "index", 1, 1, FORMAT_OF_BROKERS)                                                     \
    /* Old leader epochs (broker/storage/log/epochs.h): rebuilt if of another version. */          \
    X(EPOCHS, "epochs", 1, 1, FORMAT_OF_BROKERS)                                                   \
    /* How far the scrubber is: begins anew when it is of another version. */                      \
    X(SCRUB, "scrub", 1, 1, FORMAT_OF_BROKERS)                                                     \
    /* Known damage (broker/storage/log/holes.c): found again when of another version. */          \
    X(DAMAGE, "damage", 1, 1, FORMAT_OF_BROKERS)                                                   \
    /* The records of queues in a ledger (broker/queue/core). */                                   \
    X(LEDGER, "ledger", 1, 1, FORMAT_OF_BROKERS)                                                   \
    /* The records in streams of topics (proto/schema/topic.proto). */                             \
    X(TOPIC, "topic", 1, 1, FORMAT_OF_BROKERS)                                                     \
    /* A controller's data directory: its file `identity`. */                                      \
    X(CONTROLLER, "controller", 1, 1, FORMAT_OF_CONTROLLERS)                                       \
    /* raft.db, and what is in it but commands: configurations. */                                 \
    X(RAFT_LOG, "raft-log", 1, 1, FORMAT_OF_CONTROLLERS)                                           \
    /* Commands in the Raft log (controller/state/command/version.c): raised for a new one,  \
     * or a new field of one. None is proposed before all controllers know it. */     \
    X(COMMAND, "command", 6, 2, FORMAT_OF_CONTROLLERS)                                             \
    /* Tables of state.db, also in snapshots and backups (controller/state/db/schema.c). */        \
    X(STATE, "state", 7, 5, FORMAT_OF_CONTROLLERS)                                                 \
    X(BACKUP, "backup", 1, 1, FORMAT_OF_CONTROLLERS)                                               \
    /* Secrets under the cluster key (controller/state/secret/secret.h). */                        \
    X(SEALED, "sealed", 1, 1, FORMAT_OF_CONTROLLERS)

enum {
#define X(name, text, version, oldest, who) FORMAT_##name = (version), OLDEST_##name = (oldest),
    WEIR_FORMATS(X)
#undef X
};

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

/* What SQL workers store in internal streams. Brokers and controllers do not read it, so it is not
 * in their list. Applications under SQL_RULES_1 still write version 1, for older workers. */
/* Snapshots (lib/sql/operator/archive.h), and rows as bytes (codec.h there). */
#define FORMAT_SQL_STATE 3
#define OLDEST_SQL_STATE 1
/* Version 3 adds op.drained_ms and deferred errors, and is written only if there are any. */
#define USUAL_SQL_STATE 2
/* The log of tasks (apps/analytics/schedule/records.c). Version 3 adds crashes, counts, drains and flags where
 * earlier releases do not read, so a record's header still says 1: the version needed to read it. */
#define FORMAT_SQL_TASKS 3
#define OLDEST_SQL_TASKS 1
/* The blocks of rows that tasks exchange. Up to release 1.0 they had the version of the log. */
#define FORMAT_SQL_BLOCK 2
#define OLDEST_SQL_BLOCK 1

/* The objects of the archive, which only weir-archivist reads (apps/archivist/core/object.h). */
#define FORMAT_ARCHIVE 2 /* only of heads with holes */
#define OLDEST_ARCHIVE 1

/* The pages that brokers store for the controllers (proto/schema/escrow.proto). Version 2 adds all
 * streams and shards and their archive, so a page still says 1: the version needed to read it. */
#define FORMAT_ESCROW 2
#define OLDEST_ESCROW 1

/* The file `stamps` in a controller's directory (controller/active/stamps_file.h). */
#define FORMAT_STAMPS "1"

/* The file `origin` on brokers' disks (broker/cluster/controllers/seen.h). */
#define FORMAT_ORIGIN 1
