#include "controller/state/db/internal.h"

static bool read_broker(struct db *db, sqlite3_stmt *row, struct db_broker *out)
{
    struct db_broker b = {0};
    uint32_t mode = 0;
    if (!DB_NEXT(db, row, b.id, b.zone, b.host, b.port, b.boot, b.disk_gen, b.disk, b.alive,
                 b.replicas, b.preferred, mode, b.label, b.down_ms)) {
        return false;
    }
    b.was_draining = mode == DB_PLAN_REPLACED_DRAINING;
    b.mode = b.was_draining ? DB_BROKER_REPLACED : (enum db_broker_mode)mode;
    db_disks_read(db, &b);
    sqlite3_stmt *listeners = DB_USE(db, DB_LISTENERS_GET, b.id);
    (void)DB_ONE(db, listeners, b.kafka_listeners);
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

void db_broker_listeners_put(struct db *db, const struct db_broker *broker)
{
    db_note(db, DB_KIND_BROKER, broker->id);
    DB_RUN(db, DB_LISTENERS_PUT, broker->id, broker->kafka_listeners);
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
