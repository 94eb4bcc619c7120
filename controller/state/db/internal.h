/* Private to controller/state/db: the connection, and what its files share. */
#pragma once

#include <sqlite3.h>

#include "base/check.h"
#include "base/formats.h"
#include "controller/state/db/db.h"
#include "controller/state/db/indexes.h"
#include "controller/state/db/values.h"

#include "controller/state/db/statements.def"

enum {
    DB_FORMAT = FORMAT_STATE,
    DB_APPLICATION_ID = 0x57454952, /* "WEIR", in the file's header */
    DB_BUSY_MS = 10000, /* a checkpoint on another thread may hold the file for a moment */
    DB_RESTORED_FROM_ARCHIVE = -1, /* in place of a broker in the table `restored` */
    DB_RESTORED_WITH_ESCROW = -2,
};

enum db_statement {
#define X(name, sql) DB_##name,
    DB_STATEMENTS(X)
#undef X
        DB_STATEMENT_COUNT
};

/* The tables of state.db, each beside what reads and writes it. */
extern const char *const db_schema;
extern const char *const db_schema_account;
extern const char *const db_schema_lineage;
extern const char *const db_schema_leases;
extern const char *const db_schema_moves;
extern const char *const db_schema_disks;
extern const char *const db_schema_balance;
extern const char *const db_schema_definitions;
extern const char *const db_schema_flows;
extern const char *const db_schema_rejected;
extern const char *const db_schema_erasures;
extern const char *const db_schema_usage;
extern const char *const db_schema_kafka_groups;
extern const char *const db_schema_tables;
extern const char *const db_schema_events;
extern const char *const db_schema_queues;
extern const char *const db_schema_topics;
extern const char *const db_schema_archive;
extern const char *const db_schema_mentions;
extern const char *const db_statements[DB_STATEMENT_COUNT];

struct db_counts {
    bool are_known;
    struct db_ids changed; /* streams that the sums lack */
    uint64_t open_shards;
    uint32_t on_demand;
    struct db_disk_load *disks; /* by broker and disk */
    size_t disk_count, disk_capacity;
};

struct db {
    sqlite3 *sql;
    char *path;
    sqlite3_stmt *statement[DB_STATEMENT_COUNT];
    struct db_meta meta;
    uint64_t command_ms;
    struct db_changes changes;
    struct db_counts counts;
    struct db_queue_totals queues;
    struct db_topic_totals topics;
    struct db_archive_totals archive;
    struct db_table *tables; /* that were asked for */
    uint64_t tables_bytes;   /* of all items, once has_tables_bytes */
    bool has_tables_bytes;
    bool changed; /* the image, in this transaction */
    bool in_transaction, failed;
    bool is_gathered; /* SQLite's transaction is open, between entries too */
    bool is_to_be_renewed, recalls;
    struct db_told *told; /* events.c: what the command that is applied has told so far */
    struct error error;   /* the first failure */
    uint32_t wal_pages;
    uint32_t history_divisor; /* of the newest command */
};

enum db_use {
    DB_USE_HOME, /* the home thread's: it creates the file, and has a large cache */
    DB_USE_SCAN, /* reads each page once. Its cache is small: malloc keeps each thread's peak */
};

/* A file's connection with our settings. IO, CORRUPT. */
NODISCARD enum status db_connect(const char *path, enum db_use use, sqlite3 **out,
                                 struct error *error);

/* A 64-bit mixer (splitmix64's finaliser): every bit of what goes in reaches every bit. */
uint64_t db_mixed(uint64_t x);

/* Remembers the first failure of SQLite. */
void db_fail(struct db *db, const char *what);

enum db_kind { DB_KIND_BROKER, DB_KIND_STREAM, DB_KIND_SHARD, DB_KIND_DELETED_STREAM };
/* Before the row is written, if counts.c reads what changes. */
void db_note(struct db *db, enum db_kind kind, uint64_t id);
/* Keeps them ascending, each once. False: out of memory. */
bool db_ids_insert(struct db_ids *ids, uint64_t id);

/* Without a row *out stays as it is. */
void db_move_read(struct db *db, uint64_t shard, struct db_move *out);
void db_lineage_read(struct db *db, uint64_t shard, struct db_lineage *out);

/* Brings the tables of an older file to DB_FORMAT. IO. */
NODISCARD enum status db_upgrade(struct db *db, struct error *error);

/* counts.c */
void db_counts_before_change(struct db *db, uint32_t stream);
void db_counts_forget(struct db *db);

/* tables.c: what is kept in memory of them. */
void db_tables_forget(struct db *db);

/* db->archive, db->queues and db->topics. */
void db_archive_totals_read(struct db *db);
void db_queue_totals_read(struct db *db);
void db_queue_totals_write(struct db *db);
void db_topic_totals_read(struct db *db);
/* The next version; the caller writes the totals. */
uint64_t db_queue_version_take(struct db *db);
/* As db_message(), in an arena. */
void *db_message_in(struct db *db, sqlite3_stmt *statement,
                    const ProtobufCMessageDescriptor *descriptor, struct arena *arena);

/* events.c. NULL: out of memory. */
struct db_told *db_told_new(void);

/* The rows have been replaced by others: forgets the changes and reads the meta row again. */
void db_reload(struct db *db);

/* Fills in broker->disks. */
void db_disks_read(struct db *db, struct db_broker *broker);

/* In broker_plans.mode, from command version 6: DB_BROKER_REPLACED with `was_draining`. */
enum { DB_PLAN_REPLACED_DRAINING = 4 };
