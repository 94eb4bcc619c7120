/* What is kept as messages, and the keys: rows that no other row refers to. */
#include <string.h>

#include "base/minmax.h"
#include "controller/state/db/internal.h"

Weir__StreamAttributes *db_attributes_get(struct db *db, uint32_t stream)
{
    return db_message(db, DB_USE(db, DB_ATTRIBUTES_GET, stream),
                      &weir__stream_attributes__descriptor, true);
}

void db_attributes_put(struct db *db, uint32_t stream, const Weir__StreamAttributes *attributes)
{
    db_note(db, DB_KIND_STREAM, stream);
    DB_RUN(db, DB_ATTRIBUTES_PUT, stream, &attributes->base);
}

Weir__ClusterSettings *db_settings_get(struct db *db)
{
    return db_message(db, DB_USE(db, DB_SETTINGS_GET), &weir__cluster_settings__descriptor, true);
}

void db_settings_put(struct db *db, const Weir__ClusterSettings *settings)
{
    db->changed = true;
    db->changes.settings = true;
    DB_RUN(db, DB_SETTINGS_PUT, &settings->base);
}

Weir__BalanceSettings *db_balance_get(struct db *db)
{
    return db_message(db, DB_USE(db, DB_BALANCE_GET), &weir__balance_settings__descriptor, true);
}

void db_balance_put(struct db *db, const Weir__BalanceSettings *settings)
{
    DB_RUN(db, DB_BALANCE_PUT, &settings->base);
}

/* ---- keys ---- */

/* Cut to DB_SEALED_MAX: what is longer was never ours, and does not open. */
static bool read_key(struct db *db, sqlite3_stmt *row, struct db_key *out)
{
    struct db_key key = {0};
    struct bytes sealed = {0};
    if (!DB_NEXT(db, row, key.id, key.name, key.enabled, key.created_ms, sealed)) {
        return false;
    }
    key.sealed_bytes = (uint32_t)min_u64(sealed.size, DB_SEALED_MAX);
    memcpy(key.sealed, sealed.data, key.sealed_bytes);
    *out = key;
    return true;
}

bool db_key_get(struct db *db, const char *id, struct db_key *out)
{
    sqlite3_stmt *get = DB_USE(db, DB_KEY_GET, id);
    return db_done(get, read_key(db, get, out));
}

void db_key_put(struct db *db, const struct db_key *key)
{
    DB_RUN(db, DB_KEY_PUT, key->id, key->name, key->enabled, key->created_ms,
           bytes_of(key->sealed, key->sealed_bytes));
}

bool db_key_delete(struct db *db, const char *id)
{
    DB_RUN(db, DB_KEY_USE_DELETE, id);
    DB_RUN(db, DB_KEY_DELETE, id);
    return db_has_changed_rows(db);
}

struct db_key_use db_key_use(struct db *db, const char *id)
{
    struct db_key_use use = {0};
    (void)DB_ONE(db, DB_USE(db, DB_KEY_USE_GET, id), use.used_ms, use.service);
    return use;
}

void db_key_use_put(struct db *db, const char *id, uint64_t used_ms, const char *service)
{
    const struct db_key_use last = db_key_use(db, id);
    if (used_ms > last.used_ms && used_ms <= INT64_MAX && strlen(service) < sizeof(last.service)) {
        DB_RUN(db, DB_KEY_USE_PUT, id, used_ms, service);
    }
}

uint64_t db_key_count(struct db *db)
{
    return DB_NUMBER(db, DB_KEY_COUNT);
}

void db_key_each_of(struct db *db, const char *const users[2], const char *id,
                    void (*visit)(const struct db_key *key, void *context), void *context)
{
    sqlite3_stmt *each = DB_USE(db, DB_KEY_EACH_OF, users[0], users[1], id);
    for (struct db_key key; read_key(db, each, &key);) {
        visit(&key, context);
    }
}

void db_key_each(struct db *db, void (*visit)(const struct db_key *key, void *context),
                 void *context)
{
    sqlite3_stmt *each = DB_USE(db, DB_KEY_EACH);
    for (struct db_key key; read_key(db, each, &key);) {
        visit(&key, context);
    }
}

void db_token_key_add(struct db *db, struct bytes sealed)
{
    db->changes.for_archive = true;
    DB_RUN(db, DB_TOKEN_KEY_PUT, sealed);
}

void db_token_key_each(struct db *db,
                       void (*visit)(uint32_t id, struct bytes sealed, void *context),
                       void *context)
{
    sqlite3_stmt *each = DB_USE(db, DB_TOKEN_KEY_EACH);
    struct bytes sealed = {0};
    for (uint32_t id = 0; DB_NEXT(db, each, id, sealed);) {
        visit(id, sealed, context);
    }
}

/* ---- the key ring ---- */

Weir__RingKey *db_ring_get(struct db *db, const char *id)
{
    return db_message(db, DB_USE(db, DB_RING_GET, id), &weir__ring_key__descriptor, false);
}

void db_ring_put(struct db *db, const Weir__RingKey *key)
{
    db->changes.for_archive = true;
    DB_RUN(db, DB_RING_PUT, key->id, &key->base);
}

void db_ring_delete(struct db *db, const char *id)
{
    db->changes.for_archive = true;
    DB_RUN(db, DB_RING_DELETE, id);
}

void db_ring_each(struct db *db, void (*visit)(const Weir__RingKey *key, void *context),
                  void *context)
{
    sqlite3_stmt *each = DB_USE(db, DB_RING_EACH);
    for (struct bytes packed = {0}; DB_NEXT(db, each, packed);) {
        Weir__RingKey *key = db_unpack(db, &weir__ring_key__descriptor, packed);
        if (key != NULL) {
            visit(key, context);
            weir__ring_key__free_unpacked(key, NULL);
        }
    }
}
