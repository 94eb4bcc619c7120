#include "controller/state/db/internal.h"

const char *const db_schema_disks =
    "CREATE TABLE IF NOT EXISTS broker_disks (\n"
    "  broker   INTEGER NOT NULL,\n"
    "  disk_gen INTEGER NOT NULL,\n"
    "  position INTEGER NOT NULL, -- in its last registration, from 1; 0: absent\n"
    "  failed   INTEGER NOT NULL, -- out of service until the broker restarts\n"
    "  draining INTEGER NOT NULL,\n"
    "  PRIMARY KEY (broker, disk_gen)\n"
    ") STRICT, WITHOUT ROWID;\n"

    "CREATE TABLE IF NOT EXISTS disk_drops ( -- replaces drops for brokers in broker_disks\n"
    "  broker   INTEGER NOT NULL,\n"
    "  disk_gen INTEGER NOT NULL, -- may be absent: it deletes the replica when it returns\n"
    "  shard    INTEGER NOT NULL,\n"
    "  PRIMARY KEY (broker, disk_gen, shard)\n"
    ") STRICT, WITHOUT ROWID;\n"
    "CREATE INDEX IF NOT EXISTS disk_drops_by_shard ON disk_drops (shard);\n";

bool db_disk_get(struct db *db, const uint8_t id[DB_DISK_ID_BYTES], struct db_disk *out)
{
    sqlite3_stmt *get = DB_USE(db, DB_DISK_GET, bytes_of(id, DB_DISK_ID_BYTES));
    return DB_ONE(db, get, out->id, out->broker, out->disk_gen, out->boot, out->process);
}

void db_disk_put(struct db *db, const struct db_disk *disk)
{
    DB_RUN(db, DB_DISK_PUT, bytes_of(disk->id, sizeof(disk->id)), disk->broker, disk->disk_gen,
           disk->boot, bytes_of(disk->process, sizeof(disk->process)));
}

uint32_t db_disk_gen_max(struct db *db, uint32_t broker)
{
    return (uint32_t)DB_NUMBER(db, DB_DISK_GEN_MAX, broker);
}

bool db_disk_gen_is_taken(struct db *db, uint32_t broker, uint32_t disk_gen)
{
    return DB_NUMBER(db, DB_DISK_GEN_TAKEN, broker, disk_gen) != 0;
}

void db_disks_read(struct db *db, struct db_broker *broker)
{
    struct db_disks *disks = &broker->disks;
    sqlite3_stmt *get = DB_USE(db, DB_DISKS_GET, broker->id);
    uint32_t disk_gen = 0, count = 0;
    for (bool failed = false, draining = false; DB_NEXT(db, get, disk_gen, failed, draining);
         count++) {
        if (!failed) {
            disk_set_add(&disks->in_service, disk_gen);
        }
        if (!failed && draining) {
            disk_set_add(&disks->draining, disk_gen);
        }
    }
    disks->are_listed = count > 0;
    disks->has_groups = count > 1;
    if (!disks->are_listed) {
        disk_set_add(&disks->in_service, broker->disk_gen);
    }
}

void db_disks_put(struct db *db, uint32_t broker, const struct disk_set *disks)
{
    db_note(db, DB_KIND_BROKER, broker);
    DB_RUN(db, DB_DISK_DROPS_ADOPT, broker);
    DB_RUN(db, DB_DROPS_DELETE_BROKER, broker);
    DB_RUN(db, DB_DISKS_CLEAR, broker);
    for (uint32_t i = 0; i < disks->count; i++) {
        DB_RUN(db, DB_DISKS_PUT, broker, disks->gen[i], i + 1);
    }
}

void db_disk_fail(struct db *db, uint32_t broker, uint32_t disk_gen)
{
    db_note(db, DB_KIND_BROKER, broker);
    DB_RUN(db, DB_DISK_FAIL, broker, disk_gen);
}

void db_disk_set_draining(struct db *db, uint32_t broker, uint32_t disk_gen, bool is_draining)
{
    db_note(db, DB_KIND_BROKER, broker);
    DB_RUN(db, DB_DISK_DRAIN, is_draining, broker, disk_gen);
}

bool db_has_groups(struct db *db)
{
    return DB_NUMBER(db, DB_DISKS_ANY) != 0;
}
