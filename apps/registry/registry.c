#include "apps/registry/registry.h"

#include <stdio.h>
#include <stdlib.h>

#include <weir/definitions.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/idmap.h"
#include "base/list.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "lib/delivery/spec/target.h"
#include "proto/schema/registry.pb-c.h"

enum {
    ASK_MS = 5000,       /* for one call to the controllers */
    ASK_PENDING_MS = 20, /* between calls while a worker fetches the schema */
    ASK_FAILED_MS = 500, /* and after a failure */
    ASK_FOUND_MS = 3000, /* between calls that ask whether the target has changed */
    IDLE_MS = 5000,      /* without such a call: the next record waits for its answer */
    OUTDATED_MS = 10000, /* a failure that nobody has asked about since is forgotten */
    SWEEP_ENTRIES = 256, /* that are added between two looks for outdated failures */
};

/* A schema that a record has named. */
struct entry {
    struct idmap_node node; /* registry.entries */
    struct list retired;    /* or registry.retired */
    struct schema_id id;
    struct error verdict; /* as registry_find() gives it */
    bool is_final;        /* the schema has come, and the verdict is that of its compilation */
    bool is_asked;        /* a call is under way */
    uint64_t answered_ms; /* steady */
    struct buf packed;    /* a RegistrySchema that is not compiled yet */
    struct serde_schema *schema;
};

struct registry {
    struct weir_client *client;
    char target[REGISTRY_NAME_BYTES];

    pthread_mutex_t lock; /* of the rest */
    pthread_cond_t answered;
    unsigned references; /* the owner, and each call under way */
    struct idmap entries;
    struct list retired; /* entries from before a change of the target, which may still be in use */
    unsigned added;
    uint64_t generation; /* as in RegistryAnswer; 0: not known yet */
    uint64_t checked_ms; /* steady: when a call last began */
    bool was_idle;       /* and no call has ended since, so the target may have changed unnoticed */
};

struct asking {
    struct registry *registry;
    struct schema_id id;
    Weir__RegistryAnswer *answer;
};

/* ---- entries; with the lock ---- */

static uint64_t key_of_id(const struct schema_id *id)
{
    return get_u64(id->bytes) ^ get_u64(id->bytes + 8);
}

static void entry_set(const struct registry *r, struct entry *entry, enum status status,
                      const char *reason)
{
    char id[UUID_TEXT_BYTES];
    schema_id_write(&entry->id, id);
    (void)error_set(&entry->verdict, status, "%s schema %s of registry %s: %s",
                    status == STATUS_INVALID ? "cannot use" : "waiting for", id, r->target, reason);
}

static void entry_free(struct entry *entry)
{
    serde_free(entry->schema);
    buf_release(&entry->packed);
    free(entry);
}

static struct entry *entry_find(const struct registry *r, const struct schema_id *id)
{
    IDMAP_FOR_KEY (node, &r->entries, key_of_id(id)) {
        struct entry *entry = CONTAINER_OF(node, struct entry, node);
        if (schema_id_equal(&entry->id, id)) {
            return entry;
        }
    }
    return NULL;
}

static bool entry_is_outdated(const struct entry *entry, uint64_t now_ms)
{
    return !entry->is_final && !entry->is_asked && now_ms - entry->answered_ms >= OUTDATED_MS;
}

static void entry_remove(struct registry *r, struct entry *entry)
{
    idmap_remove(&r->entries, &entry->node);
    if (entry->schema != NULL) {
        list_push(&r->retired, &entry->retired);
    } else {
        entry_free(entry);
    }
}

/* Records that only look framed can name any number of IDs. */
static void sweep_entries(struct registry *r, uint64_t now_ms)
{
    IDMAP_FOR_EACH (node, &r->entries) {
        struct entry *entry = CONTAINER_OF(node, struct entry, node);
        if (entry_is_outdated(entry, now_ms)) {
            entry_remove(r, entry);
        }
    }
}

/* Finds or adds it. NULL: out of memory. */
static struct entry *entry_get(struct registry *r, const struct schema_id *id, uint64_t now_ms)
{
    struct entry *entry = entry_find(r, id);
    if (entry != NULL && !entry_is_outdated(entry, now_ms)) {
        return entry;
    }
    if (entry != NULL || ++r->added % SWEEP_ENTRIES == 0) {
        sweep_entries(r, now_ms);
    }
    if ((entry = malloc(sizeof(*entry))) != NULL) {
        *entry = (struct entry){
            .node.key = key_of_id(id), .id = *id, .answered_ms = now_ms - ASK_PENDING_MS};
        entry_set(r, entry, STATUS_BUSY, "it is being fetched");
        idmap_insert(&r->entries, &entry->node);
    }
    return entry;
}

static enum status compile_packed(struct bytes packed, struct serde_schema **out,
                                  struct error *error)
{
    Weir__RegistrySchema *in = weir__registry_schema__unpack(NULL, packed.size, packed.data);
    AUTO(free_pointer)
    struct serde_reference *texts = in == NULL ? NULL : calloc(in->n_texts + 1, sizeof(*texts));
    enum serde_format format = SERDE_AVRO;
    enum status status = STATUS_NO_MEMORY;
    for (size_t i = 0; texts != NULL && i < in->n_texts; i++) {
        texts[i].name = bytes_of_string(in->texts[i]->name);
        texts[i].text = bytes_of(in->texts[i]->text.data, in->texts[i]->text.len);
    }
    if (texts != NULL && in->refusal[0] != '\0') {
        status = error_set(error, STATUS_TOO_LARGE, "%s", in->refusal);
    } else if (texts != NULL) {
        size_t last = in->n_texts - 1;
        status = in->n_texts > 0 && serde_format_read(bytes_of_string(in->language), &format)
                     ? serde_compile(format, texts[last].text, texts, last, out, error)
                     : error_set(error, STATUS_INVALID,
                                 "its type is %.40s, and not AVRO, PROTOBUF or JSON", in->language);
    }
    weir__registry_schema__free_unpacked(in, NULL);
    return status;
}

/* On the thread of a reader, and not on that of libweir's event loop. */
static void entry_compile(const struct registry *r, struct entry *entry)
{
    struct error why = {0};
    enum status status = compile_packed(buf_bytes(&entry->packed), &entry->schema, &why);
    buf_release(&entry->packed);
    entry->is_final = status != STATUS_NO_MEMORY;
    if (status == STATUS_OK) {
        entry->verdict.status = STATUS_OK;
    } else {
        entry_set(r, entry, entry->is_final ? STATUS_INVALID : STATUS_UNAVAILABLE,
                  entry->is_final ? why.text : "out of memory");
    }
}

/* ---- calls to the controllers ---- */

/* Called with the lock, which it frees. */
static void unlock_and_drop(struct registry *r)
{
    bool is_last = --r->references == 0;
    (void)pthread_mutex_unlock(&r->lock);
    if (!is_last) {
        return;
    }
    IDMAP_FOR_EACH (node, &r->entries) {
        entry_remove(r, CONTAINER_OF(node, struct entry, node));
    }
    LIST_FOR_EACH_SAFE (node, &r->retired) {
        entry_free(CONTAINER_OF(node, struct entry, retired));
    }
    idmap_clear(&r->entries);
    (void)pthread_cond_destroy(&r->answered);
    (void)pthread_mutex_destroy(&r->lock);
    free(r);
}

/* A corrected URL may lead to another registry, where the same IDs mean other schemas. */
static void follow_generation(struct registry *r, uint64_t generation)
{
    if (r->generation != 0 && r->generation != generation) {
        IDMAP_FOR_EACH (node, &r->entries) {
            struct entry *entry = CONTAINER_OF(node, struct entry, node);
            if (!entry->is_asked) {
                entry_remove(r, entry);
            }
        }
    }
    r->generation = generation;
}

static void entry_take(const struct registry *r, struct entry *entry,
                       const Weir__RegistryAnswer *answer)
{
    if (answer->state == WEIR__REGISTRY_ANSWER__STATE__FAILED) {
        entry_set(r, entry, STATUS_UNAVAILABLE, answer->reason);
    } else if (answer->state == WEIR__REGISTRY_ANSWER__STATE__UNKNOWN) {
        entry_set(r, entry, STATUS_INVALID, answer->reason);
    } else if (answer->state != WEIR__REGISTRY_ANSWER__STATE__FOUND) {
        entry_set(r, entry, STATUS_BUSY, "it is being fetched");
    } else if (buf_append(&entry->packed, answer->schema.data, answer->schema.len) != STATUS_OK) {
        entry_set(r, entry, STATUS_UNAVAILABLE, "out of memory");
    }
}

static void on_asked(const struct weir_error *error, void *context)
{
    struct asking *asking = context;
    struct registry *r = asking->registry;
    (void)pthread_mutex_lock(&r->lock);
    r->was_idle = false;
    if (asking->answer != NULL) {
        follow_generation(r, asking->answer->generation);
    }
    struct entry *entry = entry_find(r, &asking->id);
    if (entry != NULL) {
        entry->is_asked = false;
        entry->answered_ms = clock_steady_ms();
        if (asking->answer != NULL) {
            entry_take(r, entry, asking->answer);
        } else {
            entry_set(r, entry, STATUS_UNAVAILABLE, error->text);
        }
    }
    weir__registry_answer__free_unpacked(asking->answer, NULL);
    free(asking);
    (void)pthread_cond_broadcast(&r->answered);
    unlock_and_drop(r);
}

static void unpack_answer(struct admin_job *job, struct bytes reply)
{
    struct asking *asking = job->question.data;
    asking->answer = weir__registry_answer__unpack(NULL, reply.size, reply.data);
    admin_finish(job, asking->answer != NULL ? STATUS_OK : STATUS_INTERNAL,
                 "the controller's answer is malformed, or memory ran out", NULL);
}

/* With the lock. True: on_asked() will come. */
static bool ask_controllers(struct registry *r, struct schema_id id, uint64_t now_ms)
{
    struct asking *asking = malloc(sizeof(*asking));
    Weir__GetRegistrySchema request = WEIR__GET_REGISTRY_SCHEMA__INIT;
    const struct admin_question question = {.method = RPC_REGISTRY_SCHEMA,
                                            .body = &request.base,
                                            .then = unpack_answer,
                                            .data = asking};
    if (asking == NULL) {
        return false;
    }
    *asking = (struct asking){.registry = r, .id = id};
    request.target = r->target;
    request.id = (ProtobufCBinaryData){.data = id.bytes, .len = id.size};
    bool was_idle = now_ms - r->checked_ms >= IDLE_MS;
    r->checked_ms = now_ms;
    if (admin_ask(r->client, &question, ADMIN_CALL(ASK_MS, on_asked, asking)) != WEIR_OK) {
        free(asking);
        return false;
    }
    r->references++;
    r->was_idle |= was_idle;
    return true;
}

static void entry_advance(struct registry *r, struct entry *entry, uint64_t now_ms)
{
    uint64_t pause_ms = entry->verdict.status == STATUS_BUSY ? ASK_PENDING_MS : ASK_FAILED_MS;
    if (entry->packed.size > 0) {
        entry_compile(r, entry);
    } else if (entry->is_final && now_ms - r->checked_ms >= ASK_FOUND_MS) {
        (void)ask_controllers(r, (struct schema_id){0}, now_ms);
    } else if (!entry->is_final && !entry->is_asked && now_ms - entry->answered_ms >= pause_ms) {
        entry->is_asked = ask_controllers(r, entry->id, now_ms);
        if (entry->verdict.status == STATUS_INVALID) { /* the ID may have been registered since */
            entry_set(r, entry, STATUS_BUSY, "it is being fetched");
        }
    }
}

static bool entry_is_awaited(const struct registry *r, const struct entry *entry)
{
    return entry->verdict.status == STATUS_BUSY || (entry->is_final && r->was_idle);
}

/* ---- readers ---- */

struct registry *registry_open(struct weir_client *client, const char *target)
{
    struct registry *r = malloc(sizeof(*r));
    if (r != NULL) {
        *r = (struct registry){.client = client, .references = 1};
        (void)snprintf(r->target, sizeof(r->target), "%s", target);
        (void)pthread_mutex_init(&r->lock, NULL);
        (void)pthread_cond_init(&r->answered, NULL);
        list_init(&r->retired);
    }
    return r;
}

void registry_close(struct registry *registry)
{
    if (registry != NULL) {
        (void)pthread_mutex_lock(&registry->lock);
        unlock_and_drop(registry);
    }
}

enum status registry_find(struct registry *r, const struct framing *framing, uint32_t wait_ms,
                          const struct serde_schema **out, struct error *error)
{
    const struct schema_id id = framing->id;
    struct entry *entry = NULL;
    if (framing->problem != NULL) {
        return error_set(error, STATUS_INVALID, "cannot use the header %s: %s", framing->header,
                         framing->problem);
    }
    (void)pthread_mutex_lock(&r->lock);
    uint64_t now_ms = clock_steady_ms(), until_ms = now_ms + wait_ms;
    while ((entry = entry_get(r, &id, now_ms)) != NULL) {
        entry_advance(r, entry, now_ms);
        if (!entry_is_awaited(r, entry) || now_ms >= until_ms) {
            break;
        }
        (void)clock_wait(&r->answered, &r->lock,
                         clock_after_ms(min_u64(until_ms - now_ms, ASK_PENDING_MS)));
        now_ms = clock_steady_ms();
    }
    enum status status = entry != NULL ? entry->verdict.status : STATUS_UNAVAILABLE;
    if (entry != NULL && entry->is_final && r->was_idle) {
        struct entry waiting = {.id = id};
        entry_set(r, &waiting, STATUS_BUSY, "its target is being checked for changes");
        status = error_set(error, STATUS_BUSY, "%s", waiting.verdict.text);
    } else if (status == STATUS_OK) {
        *out = entry->schema;
    } else {
        (void)error_set(error, status, "%s", entry != NULL ? entry->verdict.text : "out of memory");
    }
    (void)pthread_mutex_unlock(&r->lock);
    return status;
}

enum status registry_decode(struct registry *registry, const struct framing *framing,
                            uint32_t wait_ms, struct buf *out,
                            const struct serde_stated **out_stated, struct error *error)
{
    const struct serde_schema *schema = NULL;
    enum status status =
        registry == NULL ? STATUS_OK : registry_find(registry, framing, wait_ms, &schema, error);
    return status == STATUS_OK ? framed_decode(schema, framing, out, out_stated, error) : status;
}

bool registry_choose(struct weir_client *client, uint32_t timeout_ms, char out[REGISTRY_NAME_BYTES])
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = TARGET_KIND}, .bodies = true};
    AUTO(free_pointer) struct target *target = malloc(sizeof(*target));
    struct weir_definitions *list = NULL;
    size_t count = 0;
    if (target == NULL || weir_define(client, &options, timeout_ms, &list, NULL) != WEIR_OK) {
        return false;
    }
    for (const struct weir_definition *row = list->definitions;
         row < list->definitions + list->count; row++) {
        if (target_parse(bytes_of(row->body, row->body_size), target, NULL) == STATUS_OK &&
            target_traits(target)->has_schemas) {
            (void)snprintf(out, REGISTRY_NAME_BYTES, "%s", row->name);
            count++;
        }
    }
    weir_definitions_free(list);
    return count == 1;
}
