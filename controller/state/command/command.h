/* Applies an entry of the Raft log to the database: command by command, decode -> rule -> rows ->
 * result.
 *
 * Deterministic: the same entries in the same order give the same rows, results and state hash on
 * every controller. So there is no clock and no randomness here; a command's time travels inside
 * it. One file per kind of command; each of them checks everything before it changes a row.
 *
 * Thread: that of the database. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/status.h"
#include "controller/state/command/lease_start.h"
#include "controller/state/db/db.h"
#include "lib/identity/identity.h"
#include "proto/schema/command.pb-c.h"
#include "proto/schema/origin.h"
#include "proto/schema/queue_rows.pb-c.h"

enum {
    COMMAND_ENTRY_COMMANDS_MAX = 512,
    COMMAND_ENTRY_BYTES_MAX = 1024 * 1024,
    COMMAND_RETENTION_HOURS = 24,           /* when the request does not say */
    COMMAND_RETENTION_HOURS_MAX = 365 * 24, /* as Kinesis */
    COMMAND_MAX_RECORD_KIB = 1024,
    COMMAND_MAX_RECORD_KIB_MAX = 10240,
    COMMAND_WARM_MIBPS_MAX = 10 * 1024,
    COMMAND_KEY_ID_MAX = 2048,

    /* Limits that the account's settings can change. */
    COMMAND_MODE_CHANGES_MAX = 2,        /* of a stream in 24 h */
    COMMAND_ENCRYPTION_CHANGES_MAX = 25, /* ditto */

    COMMAND_ACCESS_KEYS_MAX = 1000,

    /* Consumer leases. */
    COMMAND_APPLICATIONS_MAX = 1000,
    COMMAND_LEASE_WORKERS_MAX = 1000, /* of an application */
    COMMAND_LEASE_STREAMS_MAX = 100,  /* that a worker reads */
    COMMAND_APPLICATION_STREAMS_MAX = 200,
    COMMAND_CHECKPOINT_ITEMS_MAX = 1000,

    COMMAND_TOPIC_SLICES_MAX = 64,
    COMMAND_TOPIC_SHARDS_MAX = 64, /* of a new stream */
    COMMAND_QUEUE_PARTS_MAX = 32,  /* of a layout */
    COMMAND_QUEUE_CLOCK_MS = 500,  /* by how much a broker's clock may differ from cluster time */
};

#define COMMAND_NO_QUEUE        "The specified queue does not exist." /* AWS's words */
#define COMMAND_NO_TOPIC        "Topic does not exist"
#define COMMAND_NO_SUBSCRIPTION "Subscription does not exist"
#define COMMAND_LEASE_LOST      "the lease has another owner"

/* When bootstrapping does not say. */
#define COMMAND_ACCOUNT "000000000000"
#define COMMAND_REGION  "us-east-1"

/* What clients may send without end, and what is therefore gathered and goes behind all else: writes
 * of items, and all of Kafka's groups, which counts as such. */
static inline bool command_is_of_items(const Weir__Command *command)
{
    return command->kind_case == WEIR__COMMAND__KIND_TABLE_WRITES ||
           command->kind_case == WEIR__COMMAND__KIND_KAFKA_GROUPS;
}

/* One result per command, in order. A zeroed struct is empty. */
struct command_results {
    struct db_result *result;
    size_t count;
    bool only_items; /* all of the commands were writes of items */
};
void command_results_release(struct command_results *results);

/* Applies one entry (a packed CommandList) in one transaction that also records `index`. An entry
 * at or below the recorded index was applied before: it is skipped, without results. What changed
 * is then in db_changes().
 *
 * Any status but OK means that this controller cannot go on: CORRUPT (not a CommandList),
 * UNSUPPORTED (a command of a newer Weir), NO_MEMORY, or an error of the database. A command that
 * is refused by its rule is OK here; its result has the status and the sentence. */
NODISCARD enum status command_apply(struct db *db, uint64_t index, struct bytes entry,
                                    struct command_results *out, struct error *error);

/* Whether this version knows every field of it, at whatever depth. Controllers that skip what
 * others apply would come to differ without a word: what is not known is neither applied nor
 * proposed. */
bool command_is_known(const ProtobufCMessage *message);

/* The version of commands (FORMAT_COMMAND in base/formats.h) from which on controllers apply this
 * one with all that is set in it: OLDEST_PEER_COMMANDS to FORMAT_COMMAND. Only for what command_is_known(). */
uint32_t command_version(const ProtobufCMessage *message);
/* The same of one field, whether it is set or not. */
uint32_t command_field_version(const ProtobufCMessageDescriptor *message, uint32_t field);

/* ---- rules for the rows of queues, which the active controller needs too ---- */

/* The parts of its newest layout, if they have their own ledgers; else 0. */
uint32_t command_queue_parts(const Weir__QueueRow *row);
bool command_queue_may_split(const Weir__QueueRow *row);
/* Changes a row that is in an arena as a leader's report says. False: it has nothing new. */
bool command_queue_report(Weir__QueueRow *row, const Weir__QueueLoads__Part *report);

/* ---- the same for topics ---- */

/* The application that reads a slice of a stream of topics. */
void command_topic_application(uint32_t stream, uint32_t slice, char out[DB_LEASE_NAME_BYTES]);
uint32_t command_topic_slice(const Weir__SubscriptionRow *row, const Weir__TopicStream *stream);
/* Whether a shard of the place's stream may have messages of the topic. */
bool command_topic_is_in(uint64_t topic, const Weir__TopicPlace *place,
                         const struct db_shard *shard);
/* Whether at that time nobody could publish to one of the topic's places, or ask for a replay from it:
 * the topic was deleted, or had moved on longer ago than it keeps messages now. */
bool command_topic_has_abandoned(struct db *db, const Weir__TopicRow *row, size_t place,
                                 uint64_t at_ms);
bool command_topic_lease_holds(struct db *db, const Weir__TopicCursors *in);

/* What the state knows of a disk in a registration, for those who add facts before disk_judge(). */
struct registered_disk {
    uint32_t disk_gen; /* 0: it has no row */
    struct disk_claim claim;
    struct disk_memory memory;
};

/* Changes nothing. False: the registration is malformed, or has no disk `i`. */
bool command_registered_disk(struct db *db, const Weir__CmdRegisterBroker *in, uint32_t i,
                             struct registered_disk *out);
/* A bit for each disk of a registration that has gone back in time, with the reason in result->text.
 * Changes nothing. */
uint64_t command_restored_disks(struct db *db, const Weir__CmdRegisterBroker *in,
                                struct db_result *result);

/* ---- the archive ---- */

/* What brings back one shard or one stream (A32). A plan is made from the rows alone and changes
 * nothing, so a dry run and the command reject the same requests. */
struct archive_plan {
    enum { PLAN_SHARD = 1, PLAN_DELETION, PLAN_RETENTION } kind;
    struct db_stream stream;      /* as it will be */
    uint64_t until_ms;            /* when the chance to undo ends; 0: it does not */
    struct db_shard shard;        /* SHARD */
    struct archive_row row;       /* SHARD */
    Weir__DeletedStream *deleted; /* DELETION; in the arena */
};

/* The retention with which something comes back that was taken away `age_ms` ago, so that its records
 * have the time left that they had then. A short absence changes nothing. */
static inline uint64_t archive_retention_after_s(uint64_t retention_s, uint64_t age_ms)
{
    return age_ms / 1000 > retention_s / 100 ? retention_s + age_ms / 1000 : retention_s;
}
/* The same for a stream. */
uint32_t archive_retention_after_hours(uint32_t hours, uint64_t age_ms);

/* For RECOVER_SHARD and UNDO at this cluster time. False: *result has the reason. */
NODISCARD bool archive_plan(struct db *db, const Weir__ArchiveControl *in, uint64_t now_ms,
                            struct arena *arena, struct archive_plan *out,
                            struct db_result *result);

/* Describes one of a row's undos, and borrows from it. False: it is no longer possible. */
bool command_queue_describe_undo(struct db *db, const Weir__QueueRow *row, size_t index,
                                 uint64_t now_ms, Weir__ArchiveUndos__Item *out);
/* The queue of that name that was last deleted or purged, if that can be undone; in the arena. */
Weir__QueueRow *command_queue_find_undo(struct db *db, const char *name, uint64_t now_ms,
                                        struct arena *arena);
/* Whether CmdQueue.undo would succeed, apart from the limits on queues. False: *result has the reason. */
NODISCARD bool command_queue_may_undo(struct db *db, const Weir__QueueRow *row, const char *name,
                                      struct db_result *result);

/* The recorded origin, or an estimate: `settings` may have none yet, or still that of a backup. */
struct origin origin_of_state(const struct db *db, const Weir__ClusterSettings *settings);
bool origin_has_disk_ahead(const Weir__ClusterSettings *settings, uint64_t disk);
