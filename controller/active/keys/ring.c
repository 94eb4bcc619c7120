/* The key ring: for administrators, and what brokers get out of it. Keys are in clear only here,
 * while they are made or wrap a data key, and for up to a minute after they have unwrapped one
 * (docs/operating/encryption.md). */
#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/dev_cluster.h"
#include "base/hash.h"
#include "base/hex.h"
#include "base/idmap.h"
#include "base/minmax.h"
#include "base/random.h"
#include "base/trace.h"
#include "controller/active/duty.h"
#include "controller/active/keys/keys.h"
#include "controller/state/keyring.h"
#include "controller/state/secret/secret.h"

#define PURPOSE_DATA_KEY "data key"

enum {
    NAME_BYTES = 64,
    DATA_KEY_AGE_DAYS = 90, /* then a stream gets another */
    EVERY_MS = 60 * 1000,
    EXPIRY_MS = 200,   /* at least between two looks for expired material */
    OPENED_MAX = 2048, /* a page each; more than one stream can need */
};

static const uint64_t day_ms = 24ULL * 60 * 60 * 1000;

struct ring_duty {
    struct idmap opened;
    bool has_builtin_keys; /* they exist, or have been proposed */
    uint64_t tick_ms;
    uint64_t roll_ms; /* cluster time before which no stream needs a new data key */
};

static struct ring_duty *own(const struct controller *c)
{
    return duty_state(c, DUTY_RING);
}

/* ---- keys in clear ---- */

/* What a data key is bound to. */
static void data_key_name(uint32_t stream, const char *ring_key, char out[NAME_BYTES])
{
    (void)snprintf(out, NAME_BYTES, "%u/%.37s", stream, ring_key);
}

static const Weir__RingKeyVersion *find_version(const Weir__RingKey *key, uint32_t version)
{
    if (version - 1 < key->n_versions && key->versions[version - 1]->version == version) {
        return key->versions[version - 1];
    }
    for (size_t i = 0; i < key->n_versions; i++) {
        if (key->versions[i]->version == version) {
            return key->versions[i];
        }
    }
    return NULL;
}

/* KEY_DENIED: it cannot be opened with the cluster keys that are here. */
NODISCARD static enum status open_version(const struct controller *c, const Weir__RingKey *key,
                                          const Weir__RingKeyVersion *version,
                                          struct secret_ring **out)
{
    uint8_t plain[SECRET_PLAIN_MAX];
    size_t size = 0;
    enum status status =
        secret_open(c->options.secrets, PURPOSE_RING_KEY, key->id,
                    bytes_of(version->sealed.data, version->sealed.len), plain, &size);
    if (status != STATUS_OK || size != SECRET_KEY_BYTES) {
        trace(TRACE_ERROR, "ring", "version %u of key %s cannot be opened: %s", version->version,
              key->id,
              status == STATUS_NOT_FOUND ? "cluster-key-file lacks the key that sealed it"
                                         : status_text(status));
        secret_wipe(plain, sizeof(plain));
        return STATUS_KEY_DENIED;
    }
    status = secret_ring_of_key(bytes_of(plain, size), c->options.secrets, out);
    secret_wipe(plain, sizeof(plain));
    return status;
}

NODISCARD static enum status make_version(const struct controller *c, const char *id, uint8_t *out,
                                          size_t *out_size)
{
    uint8_t plain[SECRET_KEY_BYTES];
    random_fill(plain, sizeof(plain));
    enum status status = secret_seal(c->options.secrets, PURPOSE_RING_KEY, id,
                                     bytes_of(plain, sizeof(plain)), out, out_size);
    secret_wipe(plain, sizeof(plain));
    return status;
}

/* A new data key for the stream, wrapped by the newest version. */
NODISCARD static enum status make_data_key(const struct controller *c, const Weir__RingKey *key,
                                           uint32_t stream, uint8_t out[SECRET_SEALED_MAX],
                                           size_t *out_size, uint32_t *out_version)
{
    const Weir__RingKeyVersion *version = ring_key_newest(key);
    struct secret_ring *ring = NULL;
    uint8_t plain[SECRET_KEY_BYTES];
    char name[NAME_BYTES];
    bool can = version != NULL && sealing_closed(c) == 0;
    enum status status = can ? open_version(c, key, version, &ring) : STATUS_KEY_DENIED;
    if (status == STATUS_OK) {
        random_fill(plain, sizeof(plain));
        data_key_name(stream, key->id, name);
        status = secret_seal(ring, PURPOSE_DATA_KEY, name, bytes_of(plain, sizeof(plain)), out,
                             out_size);
        secret_wipe(plain, sizeof(plain));
    }
    secret_ring_free(ring);
    if (status == STATUS_OK) {
        *out_version = version->version;
    }
    return status;
}

/* After each change of the ring, every broker asks for all of its data keys again. Opening a version
 * costs many times more than unwrapping with it, so the duty keeps it until its next tick. */
struct opened {
    struct idmap_node node; /* by the hash of the sealed version */
    struct secret_ring *ring;
};

static void forget_opened(struct controller *c)
{
    struct idmap *all = &own(c)->opened;
    IDMAP_FOR_EACH (node, all) {
        struct opened *opened = CONTAINER_OF(node, struct opened, node);
        idmap_remove(all, node);
        secret_ring_free(opened->ring);
        free(opened);
    }
}

/* *out is borrowed until the next call. */
NODISCARD static enum status borrow_version(struct controller *c, const Weir__RingKey *key,
                                            const Weir__RingKeyVersion *version,
                                            const struct secret_ring **out)
{
    struct idmap *all = &own(c)->opened;
    uint64_t hash = hash_name(bytes_of(version->sealed.data, version->sealed.len));
    struct idmap_node *node = idmap_find(all, hash);
    if (node != NULL) {
        *out = CONTAINER_OF(node, struct opened, node)->ring;
        return STATUS_OK;
    }
    if (all->count >= OPENED_MAX) {
        forget_opened(c);
    }
    struct opened *opened = calloc(1, sizeof(*opened));
    if (opened == NULL) {
        return STATUS_NO_MEMORY;
    }
    opened->node.key = hash;
    enum status status = open_version(c, key, version, &opened->ring);
    if (status != STATUS_OK || !idmap_add(all, &opened->node)) {
        secret_ring_free(opened->ring);
        free(opened);
        return status != STATUS_OK ? status : STATUS_NO_MEMORY;
    }
    *out = opened->ring;
    return STATUS_OK;
}

enum status ring_unwrap(struct controller *c, const Weir__RingKey *key, uint32_t stream,
                        const Weir__DataKey *from, uint8_t *out, size_t *out_size)
{
    const Weir__RingKeyVersion *version = find_version(key, from->ring_version);
    const struct secret_ring *ring = NULL;
    char name[NAME_BYTES];
    enum status status =
        version == NULL ? STATUS_KEY_NOT_FOUND : borrow_version(c, key, version, &ring);
    if (status == STATUS_OK) {
        data_key_name(stream, key->id, name);
        status = secret_open(ring, PURPOSE_DATA_KEY, name,
                             bytes_of(from->wrapped.data, from->wrapped.len), out, out_size);
        if (status != STATUS_OK) {
            trace(TRACE_ERROR, "ring", "data key %u of stream %u cannot be unwrapped: %s",
                  from->version, stream, status_text(status));
            status = STATUS_KEY_DENIED;
        }
    }
    return status;
}

enum status ring_data_key(struct controller *c, uint32_t stream,
                          Weir__StreamControl__Encryption *encryption)
{
    if (c->options.secrets == NULL) {
        return STATUS_OK; /* there are no keys: the command says so */
    }
    AUTO(ring_key_free) Weir__RingKey *key = ring_find(c->db, encryption->key_id);
    if (key == NULL || ring_key_usable(key) != STATUS_OK) {
        return STATUS_OK; /* ditto */
    }
    AUTO(free_pointer) uint8_t *sealed = malloc(SECRET_SEALED_MAX);
    AUTO(free_pointer) char *id = strdup(key->id);
    size_t size = 0;
    if (sealed == NULL || id == NULL) {
        return STATUS_NO_MEMORY;
    }
    enum status status = make_data_key(c, key, stream, sealed, &size, &encryption->ring_version);
    if (status == STATUS_OK) {
        encryption->data_key = (ProtobufCBinaryData){.data = sealed, .len = size};
        encryption->ring_key = id;
        sealed = NULL;
        id = NULL;
    }
    return status;
}

/* ---- the ring's own housekeeping ---- */

static void make_id(char out[DB_RING_ID_BYTES])
{
    uint8_t r[16];
    random_fill(r, sizeof(r));
    uuid_write_random(r, out);
}

enum status ring_prepare(struct controller *c, Weir__CmdRing *ring, uint32_t days, char *id,
                         uint8_t *sealed)
{
    if (ring->action == WEIR__RING_CONTROL__ACTION__CREATE) {
        make_id(id);
    } else if (ring->action == WEIR__RING_CONTROL__ACTION__ROTATE) {
        AUTO(ring_key_free) Weir__RingKey *key = ring_find(c->db, ring->key);
        if (key == NULL) {
            return STATUS_KEY_NOT_FOUND;
        }
        (void)snprintf(id, DB_RING_ID_BYTES, "%s", key->id);
    } else if (ring->action == WEIR__RING_CONTROL__ACTION__DELETE && days == DEV_KEY_AT_ONCE &&
               is_dev_cluster(c->cluster)) {
        ring->deletion_ms = 1;
        return STATUS_OK;
    } else if (ring->action == WEIR__RING_CONTROL__ACTION__DELETE) {
        uint64_t clock_ms = controller_clock_ms(c), own_ms = net_wall_ms();
        days = days == 0 ? RING_DAYS_MAX : days;
        ring->deletion_ms = (clock_ms > own_ms ? clock_ms : own_ms) + days * day_ms;
        return days < RING_DAYS_MIN || days > RING_DAYS_MAX ? STATUS_INVALID : STATUS_OK;
    } else {
        return STATUS_OK;
    }
    ring->key = id;
    ring->sealed.data = sealed;
    return sealing_closed(c) != 0 ? STATUS_KEY_DENIED
                                  : make_version(c, id, sealed, &ring->sealed.len);
}

static void submit_ring(struct controller *c, Weir__CmdRing *ring)
{
    command_of_ours(c, &COMMAND(RING, ring, ring), 1);
}

static void make_default(struct controller *c, const char *name, const char *users)
{
    char id[DB_RING_ID_BYTES], alias[NAME_BYTES], description[NAME_BYTES];
    AUTO(ring_key_free) Weir__RingKey *there = ring_find(c->db, name);
    if (there != NULL) {
        return;
    }
    (void)snprintf(alias, sizeof(alias), "%s", name);
    (void)snprintf(description, sizeof(description), "made by the cluster, for %s without another",
                   users);
    uint8_t sealed[SECRET_SEALED_MAX];
    Weir__CmdRing ring = WEIR__CMD_RING__INIT;
    ring.action = WEIR__RING_CONTROL__ACTION__CREATE;
    enum status status = ring_prepare(c, &ring, 0, id, sealed);
    if (status != STATUS_OK) {
        trace(TRACE_ERROR, "ring", "cannot create %s: %s", alias, status_text(status));
        return;
    }
    ring.alias = alias;
    ring.description = description;
    ring.first = strcmp(name, RING_DEFAULT_ALIAS) == 0;
    ring.managed = !ring.first;
    submit_ring(c, &ring);
}

static void rotate(struct controller *c, char *due)
{
    char id[DB_RING_ID_BYTES];
    uint8_t sealed[SECRET_SEALED_MAX];
    Weir__CmdRing ring = WEIR__CMD_RING__INIT;
    Weir__CmdRing__Change change = WEIR__CMD_RING__CHANGE__INIT;
    change.when_due = true;
    ring.action = WEIR__RING_CONTROL__ACTION__ROTATE;
    ring.key = due;
    ring.change = &change;
    if (ring_prepare(c, &ring, 0, id, sealed) == STATUS_OK) { /* else the next look tries again */
        submit_ring(c, &ring);
    }
}

struct ring_look {
    uint32_t keys;
    uint64_t now_ms;
    char gone[DB_RING_ID_BYTES];     /* one that is to be destroyed now */
    char due[DB_RING_ID_BYTES];      /* one that is to be rotated now */
    char expiring[DB_RING_ID_BYTES]; /* the one whose imported material expires first */
    uint64_t expires_ms;             /* 0: none does */
};

static void look_at_key(const Weir__RingKey *key, void *context)
{
    struct ring_look *look = context;
    look->keys++;
    if (key->expires_ms != 0 && (look->expires_ms == 0 || key->expires_ms < look->expires_ms)) {
        (void)snprintf(look->expiring, sizeof(look->expiring), "%s", key->id);
        look->expires_ms = key->expires_ms;
    }
    if (ring_key_rotates_ms(key) <= look->now_ms) {
        (void)snprintf(look->due, sizeof(look->due), "%s", key->id);
    }
    if (key->state == WEIR__RING_KEY__STATE__PENDING_DELETION && key->deletion_ms <= look->now_ms &&
        key->n_replicas == 0) {
        (void)snprintf(look->gone, sizeof(look->gone), "%s", key->id);
    }
}

static void expire_material(struct controller *c, struct ring_look *look)
{
    if (look->expires_ms <= look->now_ms) {
        Weir__CmdRing ring = WEIR__CMD_RING__INIT;
        Weir__CmdRing__Change change = WEIR__CMD_RING__CHANGE__INIT;
        change.deletes_material = change.when_due = true;
        ring.key = look->expiring;
        ring.change = &change;
        submit_ring(c, &ring);
    }
    uint64_t wait_ms = max_u64(look->expires_ms, look->now_ms + EXPIRY_MS) - look->now_ms;
    own(c)->tick_ms = min_u64(own(c)->tick_ms, controller_now(c) + wait_ms);
    duty_at(c, DUTY_RING, own(c)->tick_ms);
}

static void attributes_release(Weir__StreamAttributes **attributes)
{
    weir__stream_attributes__free_unpacked(*attributes, NULL);
}

static void propose_data_key(struct controller *c, const Weir__RingKey *key, uint32_t stream,
                             uint32_t version)
{
    uint8_t sealed[SECRET_SEALED_MAX];
    Weir__CmdDataKey made = WEIR__CMD_DATA_KEY__INIT;
    if (make_data_key(c, key, stream, sealed, &made.wrapped.len, &made.ring_version) != STATUS_OK) {
        return; /* told; the next look tries again */
    }
    made.stream = stream;
    made.version = version;
    made.wrapped.data = sealed;
    made.ring_key = key->id;
    command_of_ours(c, &COMMAND(DATA_KEY, data_key, &made), 1);
}

void ring_first_data_key(struct controller *c, uint32_t stream)
{
    const char *name = watch_attributes(c->watch, stream)->key_id;
    AUTO(ring_key_free) Weir__RingKey *key = ring_find(c->db, name);
    if (c->options.secrets == NULL) {
        return;
    }
    if (key == NULL && strcmp(name, RING_QUEUES_ALIAS) == 0) {
        make_default(c, name, "queues");
    } else if (key == NULL && strcmp(name, RING_TOPICS_ALIAS) == 0) {
        make_default(c, name, "topics");
    } else if (key != NULL && ring_key_usable(key) == STATUS_OK) {
        propose_data_key(c, key, stream, 1);
    }
}

/* Another data key for a stream whose newest one is old, of an older version of its ring key, or of
 * another key than its alias names now, which is `key`. */
static void roll_stream(struct controller *c, uint32_t stream, const Weir__RingKey *key)
{
    AUTO(attributes_release) Weir__StreamAttributes *a = db_attributes_get(c->db, stream);
    if (a == NULL || !a->encrypted || a->n_data_keys == 0 || key == NULL ||
        ring_key_usable(key) != STATUS_OK) {
        return;
    }
    const Weir__DataKey *newest = a->data_keys[a->n_data_keys - 1];
    uint64_t due_ms =
        ring_key_wrapped_newest(key, a) ? newest->created_ms + DATA_KEY_AGE_DAYS * day_ms : 0;
    own(c)->roll_ms = min_u64(own(c)->roll_ms, due_ms); /* a failed proposal stays due */
    if (due_ms <= controller_clock_ms(c)) {
        propose_data_key(c, key, stream, a->data_key_version + 1);
    }
}

/* Following an alias that has moved reads the whole ring, so neighbours share the result. */
static void roll_streams(struct controller *c)
{
    AUTO(ring_key_free) Weir__RingKey *key = NULL;
    const Weir__StreamAttributes *last = NULL;
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        const Weir__StreamAttributes *a = watch_attributes(c->watch, streams[i]->id);
        if (a == NULL || !a->encrypted || streams[i]->state == DB_STREAM_DELETING) {
            continue;
        }
        if (last == NULL || strcmp(last->ring_key, a->ring_key) != 0 ||
            strcmp(last->key_id, a->key_id) != 0) {
            ring_key_free(&key);
            key = ring_follow_alias(c->db, a->ring_key, a->key_id);
            last = a;
        }
        roll_stream(c, streams[i]->id, key);
    }
}

void ring_look(struct controller *c)
{
    if (!c->active || c->options.secrets == NULL || !db_meta(c->db)->has_cluster) {
        return;
    }
    struct ring_look look = {.now_ms = controller_clock_ms(c)};
    db_ring_each(c->db, look_at_key, &look);
    if (look.expires_ms != 0) {
        expire_material(c, &look);
    }
    if (look.due[0] != '\0') {
        rotate(c, look.due);
    }
    if (look.gone[0] != '\0') {
        trace(TRACE_WARNING, "ring", "key %s is destroyed: what it encrypted is lost", look.gone);
        Weir__CmdRing gone = WEIR__CMD_RING__INIT;
        gone.action = WEIR__RING_CONTROL__ACTION__DELETE;
        gone.key = look.gone;
        gone.gone = true;
        submit_ring(c, &gone);
    }
    if (look.now_ms >= own(c)->roll_ms) {
        own(c)->roll_ms = look.now_ms + day_ms; /* in case a row cannot be read now */
        roll_streams(c);
    }
}

/* Tools look their aliases up before they create the first queue or topic. */
static bool lacks_builtin_keys(struct controller *c)
{
    return c->options.secrets != NULL && !own(c)->has_builtin_keys && sealing_closed(c) == 0;
}

static void on_applied(struct controller *c, const struct db_changes *changes)
{
    if (changes->streams.count > 0 || changes->for_archive || changes->renewed) {
        own(c)->roll_ms = 0; /* every change of a ring key sets `for_archive` */
    }
    if (changes->settings && lacks_builtin_keys(c)) {
        duty_at(c, DUTY_RING, controller_now(c));
    }
}

static uint64_t tick(struct controller *c)
{
    forget_opened(c);
    if (lacks_builtin_keys(c)) {
        make_default(c, RING_QUEUES_ALIAS, "queues");
        make_default(c, RING_TOPICS_ALIAS, "topics");
        own(c)->has_builtin_keys = true;
    }
    own(c)->tick_ms = controller_now(c) + EVERY_MS;
    ring_look(c);
    return own(c)->tick_ms;
}

static uint64_t begin(struct controller *c)
{
    struct ring_look look = {0};
    if (c->options.secrets == NULL) {
        return 0;
    }
    db_ring_each(c->db, look_at_key, &look);
    if (look.keys == 0 && sealing_closed(c) == 0) {
        make_default(c, RING_DEFAULT_ALIAS, "streams");
    }
    own(c)->has_builtin_keys = false;
    own(c)->roll_ms = 0;
    return tick(c);
}

const struct duty ring_duty = {.state_bytes = sizeof(struct ring_duty),
                               .release = forget_opened,
                               .begin = begin,
                               .tick = tick,
                               .applied = on_applied,
                               .end = forget_opened};
