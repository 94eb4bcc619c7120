/* Keys, and all else that is sealed under a cluster key: a part of db.h. */
#pragma once

#include "base/bytes.h"
#include "proto/schema/definition.pb-c.h"
#include "proto/schema/keyring.pb-c.h"

enum {
    DB_KEY_ID_BYTES = 33, /* of access keys, with their zero */
    DB_KEY_NAME_BYTES = 65,
    DB_SEALED_MAX = 160, /* an encrypted secret */
};

struct db;

/* Not in the image: brokers ask for what is derived from them. */
struct db_key {
    char id[DB_KEY_ID_BYTES], name[DB_KEY_NAME_BYTES];
    bool enabled;
    uint64_t created_ms;
    uint8_t sealed[DB_SEALED_MAX];
    uint32_t sealed_bytes;
};
bool db_key_get(struct db *db, const char *id, struct db_key *out);
void db_key_put(struct db *db, const struct db_key *key);
bool db_key_delete(struct db *db, const char *id); /* whether it was there */
uint64_t db_key_count(struct db *db);
struct db_key_use {
    uint64_t used_ms; /* 0: never */
    char service[32];
};
struct db_key_use db_key_use(struct db *db, const char *id);
/* Unless the key is gone, or has a later use. */
void db_key_use_put(struct db *db, const char *id, uint64_t used_ms, const char *service);
/* Ascending by id. */
void db_key_each(struct db *db, void (*visit)(const struct db_key *key, void *context),
                 void *context);
void db_token_key_add(struct db *db, struct bytes sealed);
/* The key ring. NULL: there is no such key, or memory ran out (then db_commit() will not commit).
 */
Weir__RingKey *db_ring_get(struct db *db, const char *id);
void db_ring_put(struct db *db, const Weir__RingKey *key);
void db_ring_delete(struct db *db, const char *id);
/* Ascending by id. The visitor must not use the ring. */
void db_ring_each(struct db *db, void (*visit)(const Weir__RingKey *key, void *context),
                  void *context);
/* Newest first. */
void db_token_key_each(struct db *db,
                       void (*visit)(uint32_t id, struct bytes sealed, void *context),
                       void *context);

/* ---- all secrets ---- */

/* For secret_seal(). A new kind of secret must be added to db_secrets_each(). */
#define PURPOSE_ACCESS_KEY  "access key"
#define PURPOSE_TOKEN_KEY   "token key"
#define PURPOSE_RING_KEY    "ring key"
#define PURPOSE_DEFINITION  "definition"
#define PURPOSE_SIGNING_KEY "topic signing key"
#define PURPOSE_PASSWORD    "subscriber password"
#define PURPOSE_ARCHIVE_KEY "archive key"

enum { DB_SECRET_NAME_BYTES = 200, DB_SECRET_TAG_BYTES = 16 };

/* The name under which a secret of a definition is sealed. */
void db_secret_name(const Weir__Definition *row, const char *secret,
                    char out[DB_SECRET_NAME_BYTES]);

/* The same for a key of the archive. */
void db_archive_key_name(uint32_t id, char out[DB_SECRET_NAME_BYTES]);

/* Borrowed for the visit. */
struct db_secret {
    const char *purpose, *name;
    struct bytes sealed;
    struct bytes tag; /* its last bytes, which tell it from all others */
};
/* Returns NULL, or in a transaction as many bytes to replace it. No revision changes by that. */
typedef const uint8_t *db_secret_visitor(const struct db_secret *secret, void *context);
/* One purpose after the other. */
void db_secrets_each(struct db *db, db_secret_visitor *visit, void *context);
