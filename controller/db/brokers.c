#include "controller/db/internal.h"

static bool read_broker(struct db *db, sqlite3_stmt *row, struct db_broker *out)
{
    struct db_broker b = {0};
    if (!DB_NEXT(db, row, b.id, b.zone, b.host, b.port, b.boot, b.disk_gen, b.disk, b.alive,
                 b.replicas, b.preferred, b.mode, b.label, b.down_ms)) {
        return false;
    }
    *out = b;
    return true;
}

bool db_broker_get(struct db *db, uint32_t id, struct db_broker *out)
{
    sqlite3_stmt *get = DB_USE(db, DB_BROKER_GET, id);
    return db_done(get, read_broker(db, get, out));
}

void db_broker_put(struct db *db, const struct db_broker *broker)
{
    db_note(db, DB_KIND_BROKER, broker->id);
    DB_RUN(db, DB_BROKER_PUT, broker->id, broker->zone, broker->host, broker->port, broker->boot,
           broker->disk_gen, bytes_of(broker->disk, sizeof(broker->disk)), broker->alive,
           broker->replicas, broker->preferred);
}

void db_broker_each(struct db *db, void (*visit)(const struct db_broker *broker, void *context),
                    void *context)
{
    sqlite3_stmt *each = DB_USE(db, DB_BROKER_EACH);
    for (struct db_broker broker; read_broker(db, each, &broker);) {
        visit(&broker, context);
    }
}

void db_broker_load_add(struct db *db, uint32_t id, int64_t replicas, int64_t preferred)
{
    DB_RUN(db, DB_BROKER_LOAD, replicas, preferred, id);
}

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
