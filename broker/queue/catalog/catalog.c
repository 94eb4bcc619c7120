#include "broker/queue/catalog/catalog.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/hash.h"
#include "base/idmap.h"
#include "broker/queue/catalog/copy.h"
#include "broker/queue/catalog/index.h"
#include "broker/queue/catalog/topics.h"
#include "proto/schema/queue_unread.h"

enum {
    BEHIND_MS = 500,        /* half of what the controllers wait for a broker */
    PEER_VERSION_MS = 6000, /* it counts for so long: after a restore, versions may begin again */
    SOURCE_KEY_BYTES = 512,
};

struct shared_settings {
    struct idmap_node by_hash;
    size_t users;
    Weir__QueueSettings settings; /* its strings follow */
};

/* Of a queue that has a dead-letter queue. */
struct source_node {
    struct name_node by_key;
    const Weir__QueueRow *row;
    char key[]; /* "DEAD-LETTER-QUEUE NAME" */
};

/* One allocation: what the row points to follows the parts. A deleted queue has an entry while it
 * has parts to drop. */
struct entry {
    Weir__QueueRow row;
    struct idmap_node by_id;
    struct name_node by_name;
    struct source_node *source; /* or NULL */
    struct list pending;
    uint32_t generation, part_count;
    struct part_node {
        struct idmap_node by_id;
        struct entry *entry;
    } parts[];
};

struct catalog {
    struct idmap queues, parts, settings;
    struct name_node *names, *sources;
    size_t count;
    struct topic_table topics;
    struct list pending, listeners;
    struct catalog_source *source;
    uint64_t version;                                  /* catalog_version() */
    uint64_t position, full_version;                   /* as in GetQueues */
    uint32_t generation;                               /* rises when all rows come again */
    uint64_t missing_version, missing_ms, repeated_ms; /* of peers: when first and last heard */
    bool is_loaded, is_reloading;
};

/* ---- settings ---- */

static uint8_t *pack(const Weir__QueueSettings *settings, size_t *out_size)
{
    Weir__QueueSettings known = *settings;
    known.base.n_unknown_fields = 0;
    uint8_t *packed = malloc(weir__queue_settings__get_packed_size(&known) + 1);
    *out_size = packed == NULL ? 0 : weir__queue_settings__pack(&known, packed);
    return packed;
}

static bool packs_to(const Weir__QueueSettings *settings, struct bytes expected)
{
    size_t size;
    AUTO(free_pointer) uint8_t *packed = pack(settings, &size);
    return packed != NULL && bytes_equal(bytes_of(packed, size), expected);
}

/* NULL: out of memory. */
static Weir__QueueSettings *settings_share(struct catalog *c, const Weir__QueueSettings *settings)
{
    size_t size;
    AUTO(free_pointer) uint8_t *packed = pack(settings, &size);
    if (packed == NULL) {
        return NULL;
    }
    uint64_t hash = hash_name(bytes_of(packed, size));
    struct idmap_node *node = idmap_find(&c->settings, hash);
    struct shared_settings *shared =
        node == NULL ? NULL : CONTAINER_OF(node, struct shared_settings, by_hash);
    if (shared == NULL || !packs_to(&shared->settings, bytes_of(packed, size))) {
        shared = malloc(sizeof(*shared) + copy_size(&settings->base));
        if (shared == NULL) {
            return NULL;
        }
        *shared = (struct shared_settings){.by_hash.key = hash, .settings = *settings};
        (void)copy_members(&shared->settings.base, (uint8_t *)(shared + 1));
        idmap_insert(&c->settings, &shared->by_hash);
    }
    shared->users++;
    return &shared->settings;
}

static void settings_unshare(struct catalog *c, Weir__QueueSettings *settings)
{
    struct shared_settings *shared = CONTAINER_OF(settings, struct shared_settings, settings);
    if (--shared->users == 0) {
        idmap_remove(&c->settings, &shared->by_hash);
        free(shared);
    }
}

/* ---- entries ---- */

/* The parts of the layouts come first, then the dropped ones. */
static struct catalog_part part_at(const Weir__QueueRow *row, size_t index)
{
    struct catalog_part out = {.queue = row->id};
    size_t l = 0;
    for (; l < row->n_layouts && index >= row->layouts[l]->n_parts; l++) {
        index -= row->layouts[l]->n_parts;
    }
    out.is_dropped = l == row->n_layouts;
    const Weir__QueuePart *part =
        out.is_dropped ? row->dropped[index] : row->layouts[l]->parts[index];
    if (!out.is_dropped) {
        out.row = row;
        out.layout = row->layouts[l];
        out.index = (uint32_t)index;
    }
    out.id = part->id;
    out.is_dormant = part->is_dormant;
    out.ledger = part->ledger;
    return out;
}

static struct bytes source_key(const char *dead_letter_queue, struct bytes name,
                               char out[SOURCE_KEY_BYTES])
{
    (void)snprintf(out, SOURCE_KEY_BYTES, "%s %.*s", dead_letter_queue, (int)name.size,
                   name.size == 0 ? "" : (const char *)name.data);
    return bytes_of_string(out);
}

static struct entry *entry_new(struct catalog *c, const Weir__QueueRow *row)
{
    Weir__QueueRow own = *row;
    own.settings = NULL;
    size_t parts = row->n_dropped;
    for (size_t l = 0; l < row->n_layouts; l++) {
        parts += row->layouts[l]->n_parts;
    }
    char key[SOURCE_KEY_BYTES];
    bool is_source =
        !row->deleted && row->topic == 0 && row->settings->dead_letter_queue[0] != '\0';
    size_t key_size =
        is_source
            ? source_key(row->settings->dead_letter_queue, bytes_of_string(row->name), key).size + 1
            : 0;
    struct entry *e = malloc(sizeof(*e) + parts * sizeof(e->parts[0]) + copy_size(&own.base) +
                             (is_source ? sizeof(*e->source) + key_size : 0));
    if (e == NULL) {
        return NULL;
    }
    *e = (struct entry){.row = own, .generation = c->generation, .part_count = (uint32_t)parts};
    void *rest = copy_members(&e->row.base, (uint8_t *)&e->parts[parts]);
    if (is_source) {
        e->source = rest;
        e->source->row = &e->row;
        e->source->by_key.name = memcpy(e->source->key, key, key_size);
    }
    if (row->settings != NULL && (e->row.settings = settings_share(c, row->settings)) == NULL) {
        free(e);
        return NULL;
    }
    return e;
}

static void entry_link(struct catalog *c, struct entry *e)
{
    const Weir__QueueRow *row = &e->row;
    e->by_id.key = row->id;
    idmap_insert(&c->queues, &e->by_id);
    for (uint32_t i = 0; i < e->part_count; i++) {
        e->parts[i] = (struct part_node){.by_id.key = part_at(row, i).id, .entry = e};
        idmap_insert(&c->parts, &e->parts[i].by_id);
    }
    if (!row->deleted && row->topic == 0) {
        e->by_name.name = row->name;
        name_index_add(&c->names, &e->by_name);
        c->count++;
    }
    if (e->source != NULL) {
        name_index_add(&c->sources, &e->source->by_key);
    }
    list_init(&e->pending);
    if (row->n_dropped > 0 || row->n_layouts > 1 || row->topic != 0 || queue_is_unread(row) ||
        (row->n_tasks > 0 && row->tasks[0]->n_parts > 0)) {
        list_push(&c->pending, &e->pending);
    }
}

static void entry_unlink(struct catalog *c, struct entry *e)
{
    idmap_remove(&c->queues, &e->by_id);
    for (uint32_t i = 0; i < e->part_count; i++) {
        idmap_remove(&c->parts, &e->parts[i].by_id);
    }
    if (e->by_name.name != NULL) {
        name_index_remove(&c->names, &e->by_name);
        c->count--;
    }
    if (e->source != NULL) {
        name_index_remove(&c->sources, &e->source->by_key);
    }
    list_remove(&e->pending);
}

static struct entry *entry_get(const struct catalog *c, uint64_t id)
{
    struct idmap_node *node = idmap_find(&c->queues, id);
    return node == NULL ? NULL : CONTAINER_OF(node, struct entry, by_id);
}

static const Weir__QueueRow *live_row(const struct entry *e)
{
    return e == NULL || e->row.deleted ? NULL : &e->row;
}

/* Either may be NULL. Frees `before`. */
static void replace(struct catalog *c, struct entry *before, struct entry *after)
{
    if (before != NULL) {
        entry_unlink(c, before);
    }
    if (after != NULL) {
        entry_link(c, after);
    }
    if (live_row(before) != NULL || live_row(after) != NULL) {
        LIST_FOR_EACH_SAFE (node, &c->listeners) {
            struct catalog_listener *listener = CONTAINER_OF(node, struct catalog_listener, node);
            listener->on_change(listener, live_row(before), live_row(after));
        }
    }
    if (before != NULL && before->row.topic != 0 && live_row(after) == NULL) {
        topic_table_remove(&c->topics, before->row.topic);
    }
    if (before != NULL && before->row.settings != NULL) {
        settings_unshare(c, before->row.settings);
    }
    free(before);
}

static void remove_older_generations(struct catalog *c)
{
    topic_table_sweep(&c->topics, c->generation);
    IDMAP_FOR_EACH (node, &c->queues) {
        struct entry *e = CONTAINER_OF(node, struct entry, by_id);
        if (e->generation != c->generation) {
            replace(c, e, NULL);
        }
    }
}

/* ---- life ---- */

struct catalog *catalog_new(void)
{
    struct catalog *c = calloc(1, sizeof(*c));
    if (c == NULL) {
        return NULL;
    }
    list_init(&c->pending);
    list_init(&c->listeners);
    return c;
}

void catalog_free(struct catalog *catalog)
{
    if (catalog == NULL) {
        return;
    }
    list_init(&catalog->listeners);
    catalog->generation++;
    remove_older_generations(catalog);
    free(catalog->topics.certificates);
    free(catalog);
}

/* ---- look-ups ---- */

const struct topic_table *catalog_topics(const struct catalog *catalog)
{
    return &catalog->topics;
}

bool catalog_is_loaded(const struct catalog *catalog)
{
    return catalog->is_loaded;
}

uint64_t catalog_version(const struct catalog *catalog)
{
    return catalog->version;
}

size_t catalog_count(const struct catalog *catalog)
{
    return catalog->count;
}

const Weir__QueueRow *catalog_get(const struct catalog *catalog, uint64_t id)
{
    return live_row(entry_get(catalog, id));
}

static const Weir__QueueRow *row_of(struct name_node *node)
{
    return node == NULL ? NULL : &CONTAINER_OF(node, struct entry, by_name)->row;
}

const Weir__QueueRow *catalog_seek(const struct catalog *catalog, struct bytes name)
{
    return row_of(name_index_seek(catalog->names, name, true));
}

const Weir__QueueRow *catalog_next(const struct catalog *catalog, const Weir__QueueRow *row)
{
    return row_of(name_index_seek(catalog->names, bytes_of_string(row->name), false));
}

const Weir__QueueRow *catalog_find(const struct catalog *catalog, struct bytes name)
{
    const Weir__QueueRow *row = catalog_seek(catalog, name);
    return row != NULL && bytes_equal(bytes_of_string(row->name), name) ? row : NULL;
}

static const Weir__QueueRow *seek_source(const struct catalog *c, const char *dead_letter_queue,
                                         struct bytes name, bool is_inclusive)
{
    char key[SOURCE_KEY_BYTES];
    struct name_node *node =
        name_index_seek(c->sources, source_key(dead_letter_queue, name, key), is_inclusive);
    const Weir__QueueRow *row =
        node == NULL ? NULL : CONTAINER_OF(node, struct source_node, by_key)->row;
    return row != NULL && strcmp(row->settings->dead_letter_queue, dead_letter_queue) == 0 ? row
                                                                                           : NULL;
}

const Weir__QueueRow *catalog_seek_source(const struct catalog *catalog,
                                          const char *dead_letter_queue, struct bytes name)
{
    return seek_source(catalog, dead_letter_queue, name, true);
}

const Weir__QueueRow *catalog_next_source(const struct catalog *catalog, const Weir__QueueRow *row)
{
    return seek_source(catalog, row->settings->dead_letter_queue, bytes_of_string(row->name),
                       false);
}

bool catalog_part(const struct catalog *catalog, uint64_t id, struct catalog_part *out)
{
    struct idmap_node *node = idmap_find(&catalog->parts, id);
    if (node != NULL) {
        const struct part_node *part = CONTAINER_OF(node, struct part_node, by_id);
        *out = part_at(&part->entry->row, (size_t)(part - part->entry->parts));
    }
    return node != NULL;
}

void catalog_each_pending(const struct catalog *catalog, uint64_t ledger,
                          void (*visit)(void *context, const struct catalog_part *part),
                          void *context)
{
    LIST_FOR_EACH (node, &catalog->pending) {
        const struct entry *e = CONTAINER_OF(node, struct entry, pending);
        for (uint32_t i = 0; i < e->part_count; i++) {
            struct catalog_part part = part_at(&e->row, i);
            if (ledger == 0 || part.ledger == ledger) {
                visit(context, &part);
            }
        }
    }
}

/* ---- changes ---- */

void catalog_listen(struct catalog *catalog, struct catalog_listener *listener)
{
    list_push(&catalog->listeners, &listener->node);
}

void catalog_sync(struct catalog *catalog, struct catalog_sync *sync)
{
    CHECK(catalog->source != NULL);
    catalog->source->on_sync(catalog->source, sync);
}

static bool lacks_peer_version(const struct catalog *c, uint64_t now_ms)
{
    return c->version < c->missing_version && now_ms < c->repeated_ms + PEER_VERSION_MS;
}

void catalog_on_peer_version(struct catalog *catalog, uint64_t version, uint64_t now_ms)
{
    if (version <= catalog->version) {
        return;
    }
    /* Only the oldest counts: under steady changes there is always a newer one. */
    if (!lacks_peer_version(catalog, now_ms)) {
        catalog->missing_version = version;
        catalog->missing_ms = now_ms;
    }
    catalog->repeated_ms = now_ms;
}

bool catalog_is_behind(const struct catalog *catalog, uint64_t now_ms)
{
    return !catalog->is_loaded ||
           (lacks_peer_version(catalog, now_ms) && now_ms >= catalog->missing_ms + BEHIND_MS);
}

void catalog_set_source(struct catalog *catalog, struct catalog_source *source)
{
    catalog->source = source;
}

void catalog_position(const struct catalog *catalog, Weir__GetQueues *out)
{
    out->version = catalog->position;
    out->full_version = catalog->full_version;
}

static bool is_well_formed(const Weir__QueueRow *row)
{
    for (size_t l = 0; l < row->n_layouts; l++) {
        if (row->layouts[l]->n_parts == 0) {
            return false;
        }
    }
    return row->deleted ? row->n_layouts == 0 : row->n_layouts > 0 && row->settings != NULL;
}

static enum status apply_row(struct catalog *c, const Weir__QueueRow *row)
{
    struct entry *before = entry_get(c, row->id), *after = NULL;
    if (!is_well_formed(row)) {
        return STATUS_INVALID;
    }
    if (before != NULL && before->row.version == row->version) {
        before->generation = c->generation;
        return STATUS_OK;
    }
    if ((!row->deleted || row->n_dropped > 0) && (after = entry_new(c, row)) == NULL) {
        return STATUS_NO_MEMORY;
    }
    /* The deletion of the queue that had this name may come later, or not at all. */
    const Weir__QueueRow *other = row->deleted ? NULL : catalog_find(c, bytes_of_string(row->name));
    if (other != NULL && other->id != row->id) {
        replace(c, entry_get(c, other->id), NULL);
    }
    replace(c, before, after);
    return STATUS_OK;
}

enum status catalog_apply(struct catalog *catalog, const Weir__QueueRows *reply)
{
    if (reply->full) {
        catalog->generation++;
        catalog->is_reloading = true;
        catalog->position = 0;
        catalog->full_version = reply->newest;
    }
    enum status status = topic_table_apply(&catalog->topics, reply, catalog->generation);
    for (size_t i = 0; i < reply->n_rows && status == STATUS_OK; i++) {
        status = apply_row(catalog, reply->rows[i]);
    }
    if (status != STATUS_OK) {
        return status;
    }
    catalog->position = reply->version;
    /* Until the last page a queue may be missing that is old, but has changed lately. */
    if (reply->version == reply->newest) {
        if (catalog->is_reloading) {
            remove_older_generations(catalog);
        }
        catalog->is_reloading = false;
        catalog->is_loaded = true;
        catalog->version = reply->version;
    }
    return STATUS_OK;
}
