/* The key ring: keys are made, switched, rotated, named and destroyed. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/internal.h"
#include "controller/state/keyring.h"

enum { GRANTS_BYTES_MAX = 64 * 1024 }; /* of one key */

static void count_key(const Weir__RingKey *key, void *context)
{
    (void)key;
    (*(uint32_t *)context)++;
}

/* ---- answers ---- */

/* What is kept for a repeated request: without what is sealed, and with no other grant than
 * `grant`, which may be NULL. */
static void answer_key(struct db_result *result, const Weir__RingKey *key, Weir__KeyGrant *grant)
{
    Weir__KeyTraits traits = *ring_key_traits(key);
    Weir__RingKey copy = *key;
    Weir__RingKeys answer;
    Weir__RingKey *keys[] = {&copy};
    AUTO(free_pointer)
    Weir__RingKeyVersion *version = calloc(key->n_versions + 1, sizeof(*version));
    AUTO(free_pointer)
    Weir__RingKeyVersion **versions = calloc(key->n_versions + 1, sizeof(*versions));
    if (version == NULL || versions == NULL) {
        result->status = STATUS_NO_MEMORY;
        return;
    }
    for (size_t i = 0; i < key->n_versions; i++) {
        version[i] = *key->versions[i];
        version[i].sealed = (ProtobufCBinaryData){0};
        versions[i] = &version[i];
    }
    copy.versions = versions;
    traits.key_pair.len = 0;
    copy.traits = key->traits != NULL ? &traits : NULL;
    copy.grants = &grant;
    copy.n_grants = grant != NULL;
    weir__ring_keys__init(&answer);
    answer.keys = keys;
    answer.n_keys = 1;
    command_answer(result, &answer.base);
}

/* Stores it; brokers look at their keys again when they see another version of the ring. */
static void store_with_grant(struct db *db, const Weir__RingKey *key, Weir__KeyGrant *grant,
                             struct db_result *result)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        result->status = STATUS_NO_MEMORY;
        return;
    }
    settings->ring_version++;
    db_settings_put(db, settings);
    db_ring_put(db, key);
    answer_key(result, key, grant);
}

static void store_key(struct db *db, const Weir__RingKey *key, struct db_result *result)
{
    store_with_grant(db, key, NULL, result);
}

/* ---- rules ---- */

static bool alias_is_good(const char *alias, bool ours, struct db_result *result)
{
    size_t length = strlen(alias);
    bool good = length > 6 && length <= 256 && strncmp(alias, "alias/", 6) == 0 &&
                strspn(alias, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                              "/_-") == length;
    if (!good) {
        command_refuse(result, STATUS_INVALID,
                       "an alias is alias/NAME, with 1 to 250 characters of a-z A-Z 0-9 / _ -");
    } else if (!ours && strncmp(alias, "alias/aws/", 10) == 0) {
        command_refuse(result, STATUS_INVALID, "names that begin with alias/aws/ are reserved");
        good = false;
    }
    return good;
}

static bool id_is_good(const char *id)
{
    return strlen(id) == DB_RING_ID_BYTES - 1 &&
           strspn(id, "0123456789abcdef-mrk") == DB_RING_ID_BYTES - 1;
}

NODISCARD static bool add_version(Weir__RingKey *key, const ProtobufCBinaryData *sealed,
                                  uint64_t now_ms)
{
    Weir__RingKeyVersion *version = calloc(1, sizeof(*version));
    uint8_t *copy = malloc(sealed->len + 1);
    if (version == NULL || copy == NULL ||
        !list_insert(&key->versions, &key->n_versions, key->n_versions, version)) {
        free(version);
        free(copy);
        return false;
    }
    weir__ring_key_version__init(version);
    memcpy(copy, sealed->data, sealed->len);
    version->sealed = (ProtobufCBinaryData){.data = copy, .len = sealed->len};
    version->version = key->n_versions > 1 ? key->versions[key->n_versions - 2]->version + 1 : 1;
    version->created_ms = now_ms;
    return true;
}

NODISCARD static bool add_alias(Weir__RingKey *key, const char *alias)
{
    size_t at = 0;
    while (at < key->n_aliases && strcmp(key->aliases[at], alias) < 0) {
        at++;
    }
    char *copy = strdup(alias);
    if (copy == NULL || !list_insert(&key->aliases, &key->n_aliases, at, copy)) {
        free(copy);
        return false;
    }
    return true;
}

/* Whether it had it. */
static bool drop_alias(Weir__RingKey *key, const char *alias)
{
    for (size_t i = 0; i < key->n_aliases; i++) {
        if (strcmp(key->aliases[i], alias) == 0) {
            free(key->aliases[i]);
            memmove(key->aliases + i, key->aliases + i + 1,
                    (key->n_aliases - i - 1) * sizeof(*key->aliases));
            key->n_aliases--;
            return true;
        }
    }
    return false;
}

static bool sealed_is_good(const ProtobufCBinaryData *sealed, struct db_result *result)
{
    if (sealed->len > 0 && sealed->len <= DB_SEALED_MAX) {
        return true;
    }
    command_refuse(result, STATUS_INVALID, "a key of the ring is not well formed");
    return false;
}

/* NULL: out of memory. */
static void *copy_message(const ProtobufCMessage *message)
{
    AUTO(free_pointer) uint8_t *packed = malloc(protobuf_c_message_get_packed_size(message) + 1);
    return packed == NULL
               ? NULL
               : protobuf_c_message_unpack(message->descriptor, NULL,
                                           protobuf_c_message_pack(message, packed), packed);
}

NODISCARD static bool insert_copy(void *list, size_t *count, size_t at,
                                  const ProtobufCMessage *message)
{
    ProtobufCMessage *copy = copy_message(message);
    if (copy == NULL || !list_insert(list, count, at, copy)) {
        protobuf_c_message_free_unpacked(copy, NULL);
        return false;
    }
    return true;
}

/* Policies and grants count as rights, whose changes brokers confirm. False: out of memory. */
static bool raise_rights_version(struct db *db)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings != NULL) {
        settings->rights_version += settings->rights_version != 0;
        db_settings_put(db, settings);
    }
    return settings != NULL;
}

static bool may_rotate(const Weir__RingKey *key, struct db_result *result)
{
    const Weir__KeyTraits *traits = ring_key_traits(key);
    if (traits->is_imported || traits->signing_spec[0] != '\0' || traits->primary[0] != '\0') {
        command_refuse(result, STATUS_UNSUPPORTED,
                       "imported keys, signing keys and replicas cannot be rotated");
        return false;
    }
    return true;
}

static bool set_policy(struct db *db, Weir__RingKey *key, const char *policy)
{
    if (!text_set(&key->policy, policy) || !raise_rights_version(db)) {
        return false;
    }
    db_event(db, DB_TOPIC_RIGHTS, "", "the policy of key %s was %s", key->id,
             policy[0] == '\0' ? "reset" : "set");
    return true;
}

/* Changes its tags, description, policy and rotation as the command says. False: result->status says why. */
static bool take_change(struct db *db, const Weir__CmdRing *in, Weir__RingKey *key,
                        struct db_result *result)
{
    const Weir__CmdRing__Change *change = in->change;
    if (change == NULL) {
        return true;
    }
    tags_remove(&key->tags, &key->n_tags, change->untag, change->n_untag);
    if (!tags_set(&key->tags, &key->n_tags, change->tags, change->n_tags, result)) {
        return false;
    }
    if (key->n_tags > TAGS_MAX) {
        command_refuse(result, STATUS_LIMIT, "a key has at most %d tags", TAGS_MAX);
    } else if (strlen(in->description) > RING_DESCRIPTION_MAX) {
        command_refuse(result, STATUS_INVALID, "a description has at most %d characters",
                       RING_DESCRIPTION_MAX);
    } else if ((change->sets_description && !text_set(&key->description, in->description)) ||
               (change->sets_policy && !set_policy(db, key, change->policy))) {
        result->status = STATUS_NO_MEMORY;
    } else if (change->sets_rotation && change->rotation_days != key->rotation_days &&
               may_rotate(key, result)) {
        key->rotation_days = change->rotation_days;
        key->rotation_ms = db_meta(db)->time_ms;
    }
    return result->status == STATUS_OK;
}

/* ---- grants ---- */

static void change_grants(struct db *db, const Weir__CmdRing__Change *change, Weir__RingKey *key,
                          struct db_result *result)
{
    Weir__KeyGrant *grant = change->grant;
    const char *id = grant != NULL ? grant->id : change->revoked_grant;
    size_t at = 0, bytes = 0;
    for (size_t i = 0; i < key->n_grants; i++) {
        at += strcmp(key->grants[i]->id, id) < 0;
        bytes += weir__key_grant__get_packed_size(key->grants[i]);
    }
    bool exists = at < key->n_grants && strcmp(key->grants[at]->id, id) == 0;
    if (grant == NULL && !exists) {
        command_refuse(result, STATUS_KEY_NOT_FOUND, "key %s has no grant %.64s", key->id, id);
    } else if (grant != NULL && exists) {
        answer_key(result, key, grant);
    } else if (grant != NULL && bytes >= GRANTS_BYTES_MAX) {
        command_refuse(result, STATUS_LIMIT, "key %s has %zu grants: revoke one first", key->id,
                       key->n_grants);
    } else if (!raise_rights_version(db) ||
               (grant != NULL && !insert_copy(&key->grants, &key->n_grants, at, &grant->base))) {
        result->status = STATUS_NO_MEMORY;
    } else {
        db_event(db, DB_TOPIC_RIGHTS, "", "a grant on key %s to %.100s was %s", key->id,
                 key->grants[at]->grantee, exists ? "ended" : "created");
        if (exists) {
            list_delete(&key->grants, &key->n_grants, at);
        } else {
            key->grants[at]->created_ms = db_meta(db)->time_ms;
        }
        store_with_grant(db, key, grant, result);
    }
}

/* ---- imported material ---- */

static void import_material(struct db *db, const Weir__CmdRing *in, Weir__RingKey *key,
                            struct db_result *result)
{
    AUTO(ring_key_free) Weir__RingKey *primary = db_ring_get(db, ring_key_traits(key)->primary);
    const char *expected = (primary != NULL ? primary : key)->material_id;
    bool is_missing = key->n_versions == 0;
    if (expected[0] != '\0' && strcmp(expected, in->change->material_id) != 0) {
        command_refuse(result, STATUS_STALE,
                       "key %s takes only the material that was imported first", key->id);
    } else if (!text_set(&key->material_id, in->change->material_id) ||
               (is_missing && !add_version(key, &in->sealed, db_meta(db)->time_ms))) {
        result->status = STATUS_NO_MEMORY;
    } else {
        key->state = is_missing ? WEIR__RING_KEY__STATE__ENABLED : key->state;
        key->expires_ms = in->change->expires_ms;
        store_key(db, key, result);
    }
}

static void delete_material(struct db *db, bool when_due, Weir__RingKey *key,
                            struct db_result *result)
{
    if (!ring_key_traits(key)->is_imported) {
        command_refuse(result, STATUS_UNSUPPORTED, "the material of key %s was not imported",
                       key->id);
    } else if (key->n_versions == 0 ||
               (when_due && (key->expires_ms == 0 || key->expires_ms > db_meta(db)->time_ms))) {
        answer_key(result, key, NULL);
    } else {
        list_delete(&key->versions, &key->n_versions, 0);
        key->expires_ms = 0;
        key->state = key->state == WEIR__RING_KEY__STATE__ENABLED ? WEIR__RING_KEY__STATE__DISABLED
                                                                  : key->state;
        db_event(db, DB_TOPIC_RIGHTS, "", "the imported material of key %s %s", key->id,
                 when_due ? "expired" : "was deleted");
        store_key(db, key, result);
    }
}

/* ---- replicas ---- */

/* n_replicas: there is none in that region. */
static size_t replica_in(const Weir__RingKey *primary, const char *region)
{
    size_t at = 0;
    while (at < primary->n_replicas && strcmp(primary->replicas[at]->region, region) != 0) {
        at++;
    }
    return at;
}

static void create_replica(struct db *db, const Weir__CmdRing *in, Weir__RingKey *key,
                           struct db_result *result)
{
    AUTO(ring_key_free) Weir__RingKey *primary = db_ring_get(db, ring_key_traits(key)->primary);
    Weir__KeyReplica replica = WEIR__KEY_REPLICA__INIT;
    replica.id = key->id;
    replica.region = ring_key_traits(key)->region;
    if (primary == NULL) {
        command_refuse(result, STATUS_KEY_NOT_FOUND, "the primary key has been destroyed");
    } else if (ring_key_enabled(primary) != STATUS_OK) {
        command_refuse(result, ring_key_enabled(primary), "key %s is %s", primary->id,
                       ring_key_obstacle(primary));
    } else if (replica_in(primary, replica.region) < primary->n_replicas) {
        command_refuse(result, STATUS_EXISTS, "key %s has a replica in %s", primary->id,
                       replica.region);
    } else if (!insert_copy(&primary->replicas, &primary->n_replicas, primary->n_replicas,
                            &replica.base)) {
        result->status = STATUS_NO_MEMORY;
    } else if (take_change(db, in, key, result)) {
        db_ring_put(db, primary);
        store_key(db, key, result);
    }
}

static void forget_replica(struct db *db, const Weir__KeyTraits *traits)
{
    AUTO(ring_key_free) Weir__RingKey *primary = db_ring_get(db, traits->primary);
    if (primary != NULL && replica_in(primary, traits->region) < primary->n_replicas) {
        list_delete(&primary->replicas, &primary->n_replicas, replica_in(primary, traits->region));
        db_ring_put(db, primary);
    }
}

/* ---- actions ---- */

static void create(struct db *db, const Weir__CmdRing *in, struct db_result *result)
{
    const Weir__KeyTraits *traits = in->change == NULL ? NULL : in->change->traits;
    bool is_imported = traits != NULL && traits->is_imported;
    bool is_replica = traits != NULL && traits->primary[0] != '\0';
    uint32_t keys = 0;
    db_ring_each(db, count_key, &keys);
    if ((!is_imported && !is_replica && !sealed_is_good(&in->sealed, result)) ||
        (in->alias[0] != '\0' && !alias_is_good(in->alias, in->first || in->managed, result))) {
        return;
    }
    AUTO(ring_key_free) Weir__RingKey *there = db_ring_get(db, in->key);
    AUTO(ring_key_free)
    Weir__RingKey *named = in->alias[0] != '\0' ? ring_find(db, in->alias) : NULL;
    if (!id_is_good(in->key) || strlen(in->description) > RING_DESCRIPTION_MAX) {
        command_refuse(result, STATUS_INVALID, "a description has at most %d characters",
                       RING_DESCRIPTION_MAX);
    } else if (there != NULL || named != NULL || (in->first && keys > 0)) {
        command_refuse(result, STATUS_EXISTS, "the key ring has %s already",
                       in->alias[0] != '\0' ? in->alias : in->key);
    } else if (keys >= RING_KEYS_MAX) {
        command_refuse(result, STATUS_LIMIT, "the key ring has %d keys: delete one first",
                       RING_KEYS_MAX);
    } else {
        AUTO(ring_key_free) Weir__RingKey *key = calloc(1, sizeof(*key));
        uint64_t now_ms = db_meta(db)->time_ms;
        if (key == NULL) {
            result->status = STATUS_NO_MEMORY;
            return;
        }
        weir__ring_key__init(key);
        key->state = is_imported ? WEIR__RING_KEY__STATE__DISABLED : WEIR__RING_KEY__STATE__ENABLED;
        key->created_ms = now_ms;
        if (!text_set(&key->id, in->key) || !text_set(&key->description, in->description) ||
            (in->sealed.len > 0 && !add_version(key, &in->sealed, now_ms)) ||
            (traits != NULL && (key->traits = copy_message(&traits->base)) == NULL) ||
            (in->alias[0] != '\0' && !add_alias(key, in->alias))) {
            result->status = STATUS_NO_MEMORY;
        } else if (is_replica) {
            create_replica(db, in, key, result);
        } else if (take_change(db, in, key, result)) {
            store_key(db, key, result);
        }
    }
}

static bool refuse_pending(const Weir__RingKey *key, struct db_result *result)
{
    if (key->state != WEIR__RING_KEY__STATE__PENDING_DELETION) {
        return false;
    }
    command_refuse(result, STATUS_KEY_STATE, "key %s is pending deletion: cancel that first",
                   key->id);
    return true;
}

static void rotate(struct db *db, const Weir__CmdRing *in, Weir__RingKey *key,
                   struct db_result *result)
{
    enum status status = ring_key_usable(key);
    if (in->change != NULL && in->change->when_due &&
        ring_key_rotates_ms(key) > db_meta(db)->time_ms) {
        command_refuse(result, STATUS_EXISTS, "key %s has been rotated meanwhile", key->id);
    } else if (status != STATUS_OK) {
        command_refuse(result, status, "key %s is %s: it cannot be rotated", key->id,
                       ring_key_obstacle(key));
    } else if (key->n_versions >= RING_VERSIONS_MAX) {
        command_refuse(result, STATUS_LIMIT, "key %s has %d versions: create another key", key->id,
                       RING_VERSIONS_MAX);
    } else if (may_rotate(key, result) && sealed_is_good(&in->sealed, result)) {
        if (!add_version(key, &in->sealed, db_meta(db)->time_ms)) {
            result->status = STATUS_NO_MEMORY;
            return;
        }
        store_key(db, key, result);
    }
}

static void set_state(struct db *db, Weir__RingKey *key, Weir__RingKey__State state,
                      uint64_t deletion_ms, struct db_result *result)
{
    if (state == WEIR__RING_KEY__STATE__ENABLED && ring_key_enabled(key) == STATUS_KEY_STATE) {
        command_refuse(result, STATUS_KEY_STATE, "key %s is %s", key->id, ring_key_obstacle(key));
        return;
    }
    if (key->state == state && key->deletion_ms == deletion_ms) {
        answer_key(result, key, NULL);
        return;
    }
    key->state = state;
    key->deletion_ms = deletion_ms;
    store_key(db, key, result);
}

static void delete_key(struct db *db, const Weir__CmdRing *in, Weir__RingKey *key,
                       struct db_result *result)
{
    if (in->gone) {
        if (key->state == WEIR__RING_KEY__STATE__PENDING_DELETION &&
            key->deletion_ms <= db_meta(db)->time_ms && key->n_replicas == 0) {
            store_key(db, key, result); /* which raises the version of the ring */
            db_ring_delete(db, key->id);
            forget_replica(db, ring_key_traits(key));
        }
        return;
    }
    if (refuse_pending(key, result)) {
        return;
    }
    for (size_t i = 0; i < key->n_aliases; i++) {
        if (strncmp(key->aliases[i], "alias/aws/", 10) == 0) {
            command_refuse(result, STATUS_KEY_STATE,
                           "key %s is the cluster's own (%s): it can be disabled, not deleted",
                           key->id, key->aliases[i]);
            return;
        }
    }
    set_state(db, key, WEIR__RING_KEY__STATE__PENDING_DELETION, in->deletion_ms, result);
}

static void name_key(struct db *db, const Weir__CmdRing *in, Weir__RingKey *key,
                     struct db_result *result)
{
    if (!alias_is_good(in->alias, false, result) || refuse_pending(key, result)) {
        return;
    }
    AUTO(ring_key_free) Weir__RingKey *other = ring_find(db, in->alias);
    if (other != NULL && in->change != NULL && in->change->alias_is_new) {
        command_refuse(result, STATUS_EXISTS, "the key ring has %s already", in->alias);
        return;
    }
    if (other != NULL && strcmp(other->id, key->id) == 0) {
        answer_key(result, key, NULL);
        return;
    }
    if (key->n_aliases >= RING_ALIASES_MAX) {
        command_refuse(result, STATUS_LIMIT, "key %s has %d aliases", key->id, RING_ALIASES_MAX);
        return;
    }
    if (other != NULL && drop_alias(other, in->alias)) {
        db_ring_put(db, other);
    }
    if (!add_alias(key, in->alias)) {
        result->status = STATUS_NO_MEMORY;
        return;
    }
    store_key(db, key, result);
}

static void unname_key(struct db *db, const Weir__CmdRing *in, struct db_result *result)
{
    AUTO(ring_key_free) Weir__RingKey *key = NULL;
    if (!alias_is_good(in->alias, false, result)) {
        return;
    }
    key = ring_find(db, in->alias);
    if (key == NULL || !drop_alias(key, in->alias)) {
        command_refuse(result, STATUS_KEY_NOT_FOUND, "the key ring has no %s", in->alias);
        return;
    }
    store_key(db, key, result);
}

static void change_key(struct db *db, const Weir__CmdRing *in, Weir__RingKey *key,
                       struct db_result *result)
{
    const Weir__CmdRing__Change *change = in->change;
    bool revokes = change->revoked_grant[0] != '\0';
    if (!change->sets_policy && !change->deletes_material && !revokes &&
        refuse_pending(key, result)) {
        return;
    }
    if (revokes || change->grant != NULL) {
        change_grants(db, change, key, result);
    } else if (change->material_id[0] != '\0') {
        import_material(db, in, key, result);
    } else if (change->deletes_material) {
        delete_material(db, change->when_due, key, result);
    } else if (take_change(db, in, key, result)) {
        store_key(db, key, result);
    }
}

void command_ring(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__CmdRing *in = command->ring;
    if (in->action == WEIR__RING_CONTROL__ACTION__CREATE) {
        create(db, in, result);
        return;
    }
    if (in->action == WEIR__RING_CONTROL__ACTION__UNALIAS) {
        unname_key(db, in, result);
        return;
    }
    AUTO(ring_key_free) Weir__RingKey *key = ring_find(db, in->key);
    if (key == NULL) {
        command_refuse(result, STATUS_KEY_NOT_FOUND, "the key ring has no key %.100s", in->key);
        return;
    }
    bool enable = in->action == WEIR__RING_CONTROL__ACTION__ENABLE;
    if (enable || in->action == WEIR__RING_CONTROL__ACTION__DISABLE) {
        if (!refuse_pending(key, result)) {
            set_state(db, key,
                      enable ? WEIR__RING_KEY__STATE__ENABLED : WEIR__RING_KEY__STATE__DISABLED, 0,
                      result);
        }
    } else if (in->action == WEIR__RING_CONTROL__ACTION__ROTATE) {
        rotate(db, in, key, result);
    } else if (in->action == WEIR__RING_CONTROL__ACTION__DELETE) {
        delete_key(db, in, key, result);
    } else if (in->action == WEIR__RING_CONTROL__ACTION__CANCEL_DELETION) {
        if (key->state == WEIR__RING_KEY__STATE__PENDING_DELETION) {
            set_state(db, key, WEIR__RING_KEY__STATE__DISABLED, 0, result);
        } else {
            command_refuse(result, STATUS_KEY_STATE, "key %s is not pending deletion", key->id);
        }
    } else if (in->action == WEIR__RING_CONTROL__ACTION__ALIAS) {
        name_key(db, in, key, result);
    } else if (in->action == WEIR__RING_CONTROL__ACTION__NONE && in->change != NULL) {
        change_key(db, in, key, result);
    } else {
        command_refuse(result, STATUS_INVALID, "nothing that can be done with a key of the ring");
    }
}
