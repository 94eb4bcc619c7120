/* Finds every secret that is sealed under a cluster key, in whichever row it is. */
#include "controller/state/db/secrets.h"

#include <stdio.h>

#include "base/hex.h"
#include "controller/state/db/internal.h"

enum { SIGNING_KEY_PIECES = 2 /* of equal size, each sealed by itself */ };

struct walk {
    struct db *db;
    db_secret_visitor *visit;
    void *context;
    struct arena arena;
};

void db_secret_name(const Weir__Definition *row, const char *secret, char out[DB_SECRET_NAME_BYTES])
{
    (void)snprintf(out, DB_SECRET_NAME_BYTES, "%s/%s/%s", row->kind, row->name, secret);
}

void db_archive_key_name(uint32_t id, char out[DB_SECRET_NAME_BYTES])
{
    (void)snprintf(out, DB_SECRET_NAME_BYTES, "%08x", id);
}

/* Returns whether it was overwritten. */
static bool offer(struct walk *w, const char *purpose, const char *name, ProtobufCBinaryData sealed)
{
    if (sealed.len < DB_SECRET_TAG_BYTES) {
        return false;
    }
    const struct db_secret secret = {
        purpose, name, bytes_of(sealed.data, sealed.len),
        bytes_of(sealed.data + sealed.len - DB_SECRET_TAG_BYTES, DB_SECRET_TAG_BYTES)};
    const uint8_t *replacement = w->visit(&secret, w->context);
    if (replacement != NULL) {
        memcpy(sealed.data, replacement, sealed.len);
        w->db->changes.for_archive = true;
    }
    return replacement != NULL;
}

static void walk_access_keys(struct walk *w)
{
    char id[DB_KEY_ID_BYTES] = "";
    struct db_key key = {0};
    while (DB_ONE(w->db, DB_USE(w->db, DB_KEY_NEXT, key.id), id) && db_key_get(w->db, id, &key)) {
        if (offer(w, PURPOSE_ACCESS_KEY, id, (ProtobufCBinaryData){key.sealed_bytes, key.sealed})) {
            db_key_put(w->db, &key);
        }
    }
}

static void walk_token_keys(struct walk *w)
{
    for (uint32_t id = 0;;) {
        uint8_t sealed[DB_SEALED_MAX];
        struct bytes stored = {0};
        sqlite3_stmt *next = DB_USE(w->db, DB_TOKEN_KEY_NEXT, id);
        if (!DB_NEXT(w->db, next, id, stored)) {
            return;
        }
        size_t size = stored.size <= sizeof(sealed) ? stored.size : 0;
        if (size > 0) {
            memcpy(sealed, stored.data, size);
        }
        (void)sqlite3_reset(next);
        if (offer(w, PURPOSE_TOKEN_KEY, "", (ProtobufCBinaryData){size, sealed})) {
            DB_RUN(w->db, DB_TOKEN_KEY_SET, bytes_of(sealed, size), id);
        }
    }
}

static Weir__RingKey *next_ring_key(struct db *db, const char *after)
{
    return db_message(db, DB_USE(db, DB_RING_NEXT, after), &weir__ring_key__descriptor, false);
}

static void walk_ring(struct walk *w)
{
    for (Weir__RingKey *key = next_ring_key(w->db, ""), *next; key != NULL; key = next) {
        bool has_changed = false;
        for (size_t i = 0; i < key->n_versions; i++) {
            has_changed |= offer(w, PURPOSE_RING_KEY, key->id, key->versions[i]->sealed);
        }
        if (has_changed) {
            db_ring_put(w->db, key);
        }
        next = next_ring_key(w->db, key->id);
        weir__ring_key__free_unpacked(key, NULL);
    }
}

static void walk_definitions(struct walk *w)
{
    for (Weir__Definition *row = db_definition_next(w->db, "", ""), *next; row != NULL;
         row = next) {
        bool has_changed = false;
        for (size_t i = 0; i < row->n_secrets; i++) {
            char name[DB_SECRET_NAME_BYTES];
            db_secret_name(row, row->secrets[i]->name, name);
            has_changed |= offer(w, PURPOSE_DEFINITION, name, row->secrets[i]->value);
        }
        if (has_changed) {
            db_definition_put(w->db, row);
        }
        next = db_definition_next(w->db, row->kind, row->name);
        weir__definition__free_unpacked(row, NULL);
    }
}

static void walk_signing_keys(struct walk *w)
{
    Weir__TopicSigningKey *key;
    for (uint32_t index = 0; (key = db_topic_key(w->db, index, &w->arena)) != NULL; index++) {
        size_t size = key->certificate != NULL ? key->sealed.len / SIGNING_KEY_PIECES : 0;
        for (size_t i = 0; size > 0 && i < SIGNING_KEY_PIECES; i++) {
            if (offer(w, PURPOSE_SIGNING_KEY, key->certificate->id,
                      (ProtobufCBinaryData){size, key->sealed.data + i * size})) {
                DB_RUN(w->db, DB_SNS_KEY_SET, &key->base, index);
            }
        }
    }
}

static Weir__SubscriptionRow *next_with_password(struct walk *w, uint64_t after)
{
    return db_message_in(w->db, DB_USE(w->db, DB_SUBSCRIPTION_WITH_PASSWORD, after),
                         &weir__subscription_row__descriptor, &w->arena);
}

static void walk_passwords(struct walk *w)
{
    Weir__SubscriptionRow *row;
    for (uint64_t at = 0; (row = next_with_password(w, at)) != NULL;) {
        char name[UUID_TEXT_BYTES];
        uuid_write(row->id.data, name);
        at = row->changed;
        if (offer(w, PURPOSE_PASSWORD, name, row->secret)) {
            DB_RUN(w->db, DB_SUBSCRIPTION_SET, &row->base, at);
        }
        arena_reuse(&w->arena);
    }
}

static void walk_archive_keys(struct walk *w)
{
    Weir__ClusterSettings *settings = db_settings_get(w->db);
    const Weir__ArchiveSettings *archive = settings != NULL ? settings->archive : NULL;
    bool has_changed = false;
    for (size_t i = 0; archive != NULL && i < archive->n_keys; i++) {
        char name[DB_SECRET_NAME_BYTES];
        db_archive_key_name(archive->keys[i]->id, name);
        has_changed |= offer(w, PURPOSE_ARCHIVE_KEY, name, archive->keys[i]->value);
    }
    if (has_changed) {
        db_settings_put(w->db, settings);
    }
    weir__cluster_settings__free_unpacked(settings, NULL);
}

void db_secrets_each(struct db *db, db_secret_visitor *visit, void *context)
{
    struct walk w = {.db = db, .visit = visit, .context = context};
    walk_access_keys(&w);
    walk_token_keys(&w);
    walk_ring(&w);
    walk_definitions(&w);
    walk_signing_keys(&w);
    walk_passwords(&w);
    walk_archive_keys(&w);
    arena_release(&w.arena);
}
