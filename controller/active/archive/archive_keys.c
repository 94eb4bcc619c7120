/* A91: gives the archive a key for each cluster key that becomes the first, and tells workers the keys. */
#include "base/cleanup.h"
#include "controller/active/archive/internal.h"
#include "controller/active/duty.h"
#include "controller/active/keys/keys.h"
#include "controller/context/flows.h"
#include "controller/state/secret/archive_key.h"
#include "proto/schema/command_version.h"

enum { KEY_AGAIN_MS = 250 };

static bool open_key(const struct controller *c, const Weir__ArchiveKey *key,
                     struct cipher_key *out)
{
    uint8_t plain[SECRET_PLAIN_MAX];
    char name[DB_SECRET_NAME_BYTES];
    size_t size = 0;
    db_archive_key_name(key->id, name);
    bool opens =
        c->options.secrets != NULL &&
        secret_open(c->options.secrets, PURPOSE_ARCHIVE_KEY, name,
                    bytes_of(key->value.data, key->value.len), plain, &size) == STATUS_OK &&
        size == sizeof(out->secret);
    out->id = key->id;
    if (opens) {
        memcpy(out->secret, plain, size);
    }
    secret_wipe(plain, size);
    return opens;
}

static bool can_encrypt(const struct controller *c)
{
    return c->options.secrets != NULL &&
           watch_settings(c->watch)->command_version >= COMMAND_VERSION_9;
}

static bool lacks_cluster_key(const struct controller *c)
{
    return watch_settings(c->watch)->command_version >= COMMAND_VERSION_9 &&
           (c->options.secrets == NULL || sealing_closed(c) > 0);
}

enum status archive_keys_check(const struct controller *c, const Weir__ArchiveSettings *in,
                               struct error *error)
{
    return archive_settings(c) == NULL && lacks_cluster_key(c) && !in->allows_clear
               ? error_set(error, STATUS_INVALID,
                           "the archive is encrypted under the cluster key: give all controllers "
                           "the same cluster-key-file. Only if the store may read everything, pass "
                           "--allow-clear")
               : STATUS_OK;
}

void flows_sample_archive_keys(struct controller *c)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    if (archive != NULL && !archive_is_encrypted(archive) && !archive->allows_clear &&
        lacks_cluster_key(c)) {
        flows_add_failure(c, FLOW_ROLE_CLEAR, "", 0,
                          "the store can read the archive's metadata, because the active "
                          "controller lacks the cluster key");
    }
}

/* ---- for workers ---- */

static void tell_key(Weir__ArchiveKeys *out, const struct cipher_key *key, struct arena *arena)
{
    Weir__ArchiveKey *told = arena_take(arena, sizeof(*told));
    const struct bytes copy = arena_copy(arena, bytes_of(key->secret, sizeof(key->secret)));
    if (!arena->failed) {
        weir__archive_key__init(told);
        told->id = key->id;
        told->value = (ProtobufCBinaryData){copy.size, (uint8_t *)(uintptr_t)copy.data};
        out->keys[out->n_keys++] = told;
    }
}

Weir__ArchiveKeys *archive_keys_tell(const struct controller *c, struct arena *arena)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    size_t stored = archive != NULL ? archive->n_keys : 0;
    Weir__ArchiveKeys *out = arena_take(arena, sizeof(*out));
    Weir__ArchiveKey **keys =
        arena_take(arena, (SECRET_RING_MAX + stored) * sizeof(Weir__ArchiveKey *));
    struct cipher_key key;
    if (arena->failed) {
        return NULL;
    }
    weir__archive_keys__init(out);
    out->keys = keys;
    out->encrypts = archive != NULL &&
                    (archive_is_encrypted(archive) || (can_encrypt(c) && !archive->has_objects));
    for (size_t at = 0; at < SECRET_RING_MAX && secret_archive_key(c->options.secrets, at, &key);
         at++) {
        tell_key(out, &key, arena);
        if (out->current == 0 && archive != NULL && archive_find_key(archive, key.id) != NULL) {
            out->current = key.id;
        }
    }
    out->derived = (uint32_t)out->n_keys;
    for (size_t i = 0; i < stored; i++) {
        if (open_key(c, archive->keys[i], &key)) {
            tell_key(out, &key, arena);
        }
    }
    secret_wipe(&key, sizeof(key));
    return out;
}

/* ---- the duty ---- */

/* A key that our file cannot open means that it is the wrong file, unless the operator has given the
 * archive's objects up. */
static void propose_key(struct controller *c, const struct cipher_key *added)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    AUTO(free_pointer) uint32_t *lost = calloc(archive->n_keys + 1, sizeof(*lost));
    Weir__CmdArchive command = WEIR__CMD_ARCHIVE__INIT;
    Weir__ArchiveKey key = WEIR__ARCHIVE_KEY__INIT;
    uint8_t sealed[SECRET_SEALED_MAX];
    char name[DB_SECRET_NAME_BYTES];
    command.key = &key;
    command.lost_keys = lost;
    for (size_t i = 0; lost != NULL && i < archive->n_keys; i++) {
        struct cipher_key opened;
        if (!open_key(c, archive->keys[i], &opened)) {
            lost[command.n_lost_keys++] = archive->keys[i]->id;
        }
        secret_wipe(&opened, sizeof(opened));
    }
    key.id = added->id;
    key.value.data = sealed;
    db_archive_key_name(key.id, name);
    if (lost != NULL && (command.n_lost_keys == 0 || !archive->has_objects) &&
        secret_seal(c->options.secrets, PURPOSE_ARCHIVE_KEY, name,
                    bytes_of(added->secret, sizeof(added->secret)), sealed,
                    &key.value.len) == STATUS_OK) {
        command_of_ours(c, &COMMAND(ARCHIVE, archive, &command), 1);
    }
}

/* The first key of our file that the archive lacks. A restored state may not know of keys that have
 * encrypted objects since, so there the former ones count too. */
static bool find_new_key(const struct controller *c, struct cipher_key *out)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    size_t count = archive->restored_ms != 0 ? SECRET_RING_MAX : 1;
    for (size_t at = 0; at < count && secret_archive_key(c->options.secrets, at, out); at++) {
        if (archive_find_key(archive, out->id) == NULL) {
            return true;
        }
    }
    return false;
}

/* A later key waits for all controllers, as resealing does: one without it could not go on. */
static uint64_t keys_tick(struct controller *c)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    struct cipher_key key = {0};
    bool is_due = archive != NULL && can_encrypt(c) && find_new_key(c, &key);
    if (is_due && !db_is_to_be_renewed(c->db) &&
        (archive_is_encrypted(archive) ? reseal_is_agreed(c) : sealing_closed(c) == 0)) {
        propose_key(c, &key);
    }
    secret_wipe(&key, sizeof(key));
    return is_due ? controller_now(c) + KEY_AGAIN_MS : 0;
}

static uint64_t keys_begin(struct controller *c)
{
    return controller_now(c) + 1;
}

static void keys_on_applied(struct controller *c, const struct db_changes *changes)
{
    if (changes->settings || changes->renewed) {
        duty_by(c, DUTY_ARCHIVE_KEYS, controller_now(c));
    }
}

const struct duty archive_keys_duty = {
    .begin = keys_begin,
    .tick = keys_tick,
    .applied = keys_on_applied,
};
