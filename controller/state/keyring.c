#include "controller/state/keyring.h"

#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/dev_cluster.h"
#include "proto/schema/command_version.h"

void ring_key_free(Weir__RingKey **key)
{
    weir__ring_key__free_unpacked(*key, NULL);
}

struct search {
    const char *alias;
    char id[DB_RING_ID_BYTES]; /* "": not found */
};

static void match_alias(const Weir__RingKey *key, void *context)
{
    struct search *search = context;
    for (size_t i = 0; i < key->n_aliases; i++) {
        if (strcmp(key->aliases[i], search->alias) == 0) {
            (void)snprintf(search->id, sizeof(search->id), "%s", key->id);
        }
    }
}

static void free_settings(Weir__ClusterSettings **settings)
{
    weir__cluster_settings__free_unpacked(*settings, NULL);
}

/* Without the part of an ARN before the resource; NULL: of another account or region. */
static const char *without_arn(struct db *db, const char *name)
{
    if (strncmp(name, "arn:", 4) != 0) {
        return name;
    }
    AUTO(free_settings) Weir__ClusterSettings *settings = db_settings_get(db);
    char prefix[128];
    if (settings == NULL) {
        return NULL;
    }
    char region[33], account[13]; /* a development cluster is in every region and account */
    int named = is_dev_cluster(db_meta(db)->cluster)
                    ? sscanf(name, "arn:aws:kms:%32[^:]:%12[0-9]", region, account)
                    : 0;
    bool any_account = named == 2 && settings->command_version >= COMMAND_VERSION_5;
    (void)snprintf(prefix, sizeof(prefix),
                   "arn:aws:kms:%s:%s:", named > 0 ? region : settings->region,
                   any_account ? account : settings->account_id);
    size_t length = strlen(prefix);
    if (strncmp(name, prefix, length) != 0) {
        return NULL;
    }
    name += length;
    return strncmp(name, "key/", 4) == 0 ? name + 4 : strncmp(name, "alias/", 6) == 0 ? name : NULL;
}

Weir__RingKey *ring_find(struct db *db, const char *name)
{
    struct search search = {.alias = name};
    name = without_arn(db, name);
    if (name == NULL) {
        return NULL;
    }
    if (strncmp(name, "alias/", 6) == 0) {
        search.alias = name;
        db_ring_each(db, match_alias, &search);
        name = search.id;
    }
    return db_ring_get(db, name);
}

Weir__RingKey *ring_follow_alias(struct db *db, const char *id, const char *name)
{
    Weir__RingKey *key = db_ring_get(db, id);
    struct search search = {.alias = strstr(name, "alias/")};
    if (search.alias != NULL && key != NULL) {
        match_alias(key, &search); /* usually spares the search of the whole ring */
    }
    Weir__RingKey *next = search.alias == NULL || search.id[0] != '\0' ? NULL : ring_find(db, name);
    if (next == NULL) {
        return key;
    }
    ring_key_free(&key);
    return next;
}

const Weir__KeyTraits *ring_key_traits(const Weir__RingKey *key)
{
    static const Weir__KeyTraits none = WEIR__KEY_TRAITS__INIT;
    return key->traits != NULL ? key->traits : &none;
}

static bool awaits_import(const Weir__RingKey *key)
{
    return ring_key_traits(key)->is_imported && key->n_versions == 0;
}

enum status ring_key_enabled(const Weir__RingKey *key)
{
    return key->state == WEIR__RING_KEY__STATE__ENABLED ? STATUS_OK
           : key->state == WEIR__RING_KEY__STATE__DISABLED && !awaits_import(key)
               ? STATUS_KEY_DISABLED
               : STATUS_KEY_STATE;
}

enum status ring_key_usable(const Weir__RingKey *key)
{
    const Weir__KeyTraits *traits = ring_key_traits(key);
    return traits->signing_spec[0] != '\0' || traits->primary[0] != '\0' ? STATUS_KEY_STATE
                                                                         : ring_key_enabled(key);
}

const char *ring_key_obstacle(const Weir__RingKey *key)
{
    return key->state == WEIR__RING_KEY__STATE__PENDING_DELETION ? "pending deletion"
           : awaits_import(key)                                  ? "pending import"
           : key->state == WEIR__RING_KEY__STATE__DISABLED       ? "disabled"
           : ring_key_traits(key)->primary[0] != '\0'            ? "a replica in another region"
                                                                 : "a signing key";
}

enum status ring_named_key(struct db *db, const char *managed, const char *name,
                           char out[DB_RING_ID_BYTES])
{
    const char *bare = without_arn(db, name);
    if (name[0] == '\0' || (bare != NULL && strcmp(bare, managed) == 0)) {
        out[0] = '\0';
        return STATUS_OK;
    }
    AUTO(ring_key_free) Weir__RingKey *key = ring_find(db, name);
    enum status status = key == NULL ? STATUS_KEY_NOT_FOUND : ring_key_usable(key);
    if (status == STATUS_OK) {
        bool is_managed = key->n_aliases == 1 && strcmp(key->aliases[0], managed) == 0;
        (void)snprintf(out, DB_RING_ID_BYTES, "%s", is_managed ? "" : key->id);
    }
    return status;
}

bool ring_key_is_builtin(const Weir__RingKey *key)
{
    for (size_t i = 0; i < key->n_aliases; i++) {
        if (strncmp(key->aliases[i], "alias/aws/", strlen("alias/aws/")) == 0) {
            return true;
        }
    }
    return false;
}

const Weir__RingKeyVersion *ring_key_newest(const Weir__RingKey *key)
{
    return key->n_versions == 0 ? NULL : key->versions[key->n_versions - 1];
}

uint64_t ring_key_rotates_ms(const Weir__RingKey *key)
{
    const Weir__RingKeyVersion *newest = ring_key_newest(key);
    if (key->rotation_days == 0 || newest == NULL || ring_key_usable(key) != STATUS_OK ||
        key->n_versions >= RING_VERSIONS_MAX) {
        return UINT64_MAX;
    }
    uint64_t since_ms =
        newest->created_ms > key->rotation_ms ? newest->created_ms : key->rotation_ms;
    return since_ms + (uint64_t)key->rotation_days * 24 * 60 * 60 * 1000;
}

bool ring_key_wrapped_newest(const Weir__RingKey *key, const Weir__StreamAttributes *attributes)
{
    const Weir__RingKeyVersion *version = ring_key_newest(key);
    if (version == NULL || attributes->n_data_keys == 0) {
        return false;
    }
    const Weir__DataKey *newest = attributes->data_keys[attributes->n_data_keys - 1];
    return strcmp(newest->ring_key, key->id) == 0 && newest->ring_version == version->version;
}
