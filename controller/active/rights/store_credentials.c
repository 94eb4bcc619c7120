#include <string.h>

#include "base/cleanup.h"
#include "controller/active/rights/rights.h"
#include "controller/context/definitions.h"
#include "controller/state/secret/secret.h"
#include "lib/delivery/spec/match.h"
#include "lib/delivery/spec/sharing.h"

struct store_change {
    const struct controller *c;
    const Weir__Definition *wanted;
    const Weir__Definition *stored; /* NULL: the store is new */
    struct arena *arena;
    struct target *target; /* scratch space, as is the next */
    struct spec *spec;
};

/* ---- credentials ---- */

/* What a store gives to any server that a delivery names. */
enum lending { LENDS_NOTHING, LENDS_KEY, LENDS_TOKEN };

static const ProtobufCBinaryData *find_secret(const Weir__Definition *row, const char *name)
{
    for (size_t i = 0; row != NULL && i < row->n_secrets; i++) {
        if (strcmp(row->secrets[i]->name, name) == 0) {
            return &row->secrets[i]->value;
        }
    }
    return NULL;
}

static enum lending lending_of(const struct store_change *change, struct bytes body,
                               const ProtobufCBinaryData *token)
{
    struct target *store = change->target;
    if (target_parse(body, store, &(struct error){0}) != STATUS_OK ||
        !target_traits(store)->has_buckets || store->share_with[0] != '\0' ||
        target_is_confined(store)) {
        return LENDS_NOTHING;
    }
    return store->worker_credentials || (token != NULL && token->len > 0) ? LENDS_TOKEN : LENDS_KEY;
}

static bool keeps_secret_key(const struct store_change *change)
{
    const ProtobufCBinaryData *wanted = find_secret(change->wanted, TARGET_SECRET);
    const ProtobufCBinaryData *sealed = find_secret(change->stored, TARGET_SECRET);
    if (wanted == NULL || sealed == NULL || change->c->options.secrets == NULL) {
        return wanted == NULL;
    }
    uint8_t plain[SECRET_PLAIN_MAX];
    char name[DB_SECRET_NAME_BYTES];
    size_t size = 0;
    db_secret_name(change->stored, TARGET_SECRET, name);
    bool is_same = secret_open(change->c->options.secrets, PURPOSE_DEFINITION, name,
                               bytes_of(sealed->data, sealed->len), plain, &size) == STATUS_OK &&
                   bytes_equal(bytes_of(plain, size), bytes_of(wanted->data, wanted->len));
    secret_wipe(plain, sizeof(plain));
    return is_same;
}

/* ---- recipients ---- */

/* Into change->target. */
static bool load_target(const struct store_change *change, const char *kind, const char *name)
{
    struct bytes body = definition_body(change->c, kind, name, change->arena, NULL);
    return target_parse(body, change->target, &(struct error){0}) == STATUS_OK;
}

static bool signs_with_store(const struct store_change *change, const Weir__Definition *own_target)
{
    return load_target(change, TARGET_OWN_KIND, own_target->name) &&
           strcmp(change->target->role, change->wanted->name) == 0;
}

/* Earlier versions count, because a window that is under way keeps its staging store. */
static bool stages_in_store(const struct store_change *change, const Weir__Definition *delivery)
{
    struct spec *spec = change->spec;
    for (uint32_t version = delivery->version; version > 0; version--) {
        AUTO(buf_release) struct buf body = {0};
        if (!db_definition_body_get(change->c->db, delivery->id, version, &body)) {
            break;
        }
        if (spec_parse(buf_bytes(&body), spec, &(struct error){0}) == STATUS_OK &&
            strcmp(spec->backup, change->wanted->name) == 0 &&
            load_target(change, spec->own_target ? TARGET_OWN_KIND : TARGET_KIND, spec->target) &&
            target_traits(change->target)->stages_in_backup) {
            return true;
        }
    }
    return false;
}

static enum status check_recipients(const struct store_change *change, const char *kind,
                                    bool (*receives)(const struct store_change *change,
                                                     const Weir__Definition *row),
                                    struct error *error)
{
    enum status status = STATUS_OK;
    Weir__Definition *row = db_definition_next(change->c->db, kind, "");
    while (status == STATUS_OK && row != NULL && strcmp(row->kind, kind) == 0) {
        if (receives(change, row)) {
            status = error_set(
                error, STATUS_INVALID,
                "delivery %.64s would send the new credentials to its server: add --share-with with the servers that may get them, or with none, once no worker runs 1.0.0",
                row->name);
        }
        Weir__Definition *next = db_definition_next(change->c->db, kind, row->name);
        weir__definition__free_unpacked(row, NULL);
        row = next;
    }
    weir__definition__free_unpacked(row, NULL);
    return status;
}

/* ---- the change ---- */

/* Renewing a session token always passes, since scripts do that unattended. */
static enum status check_change(const struct store_change *change, struct error *error)
{
    const Weir__Definition *wanted = change->wanted;
    const ProtobufCBinaryData *old_token = find_secret(change->stored, target_token_parts[0]);
    const ProtobufCBinaryData *token = find_secret(wanted, target_token_parts[0]);
    struct bytes old_body =
        definition_body(change->c, TARGET_KIND, wanted->name, change->arena, NULL);
    struct bytes body = bytes_of(wanted->body.data, wanted->body.len);
    enum lending before = lending_of(change, old_body, old_token);
    enum lending after =
        lending_of(change, body.size > 0 ? body : old_body, token != NULL ? token : old_token);
    if (after == LENDS_NOTHING ||
        (after == before && (after == LENDS_TOKEN || keeps_secret_key(change)))) {
        return STATUS_OK;
    }
    enum status status = after == LENDS_TOKEN
                             ? check_recipients(change, TARGET_OWN_KIND, signs_with_store, error)
                             : STATUS_OK;
    const Weir__ArchiveSettings *archive = watch_settings(change->c->watch)->archive;
    return status == STATUS_OK && archive != NULL && strcmp(archive->target, wanted->name) == 0
               ? check_recipients(change, SPEC_KIND, stages_in_store, error)
               : status;
}

enum status store_credentials_check(const struct controller *c, const Weir__DefinitionControl *in,
                                    struct error *error)
{
    if (strcmp(in->definition->kind, TARGET_KIND) != 0) {
        return STATUS_OK;
    }
    AUTO(arena_release) struct arena arena = {0};
    Weir__Definition *stored = db_definition_find(c->db, TARGET_KIND, in->definition->name);
    struct store_change change = {
        .c = c, .wanted = in->definition, .stored = stored, .arena = &arena};
    change.target = arena_take(&arena, sizeof(*change.target));
    change.spec = arena_take(&arena, sizeof(*change.spec));
    bool defines = in->action == (stored == NULL ? WEIR__DEFINITION_CONTROL__ACTION__CREATE
                                                 : WEIR__DEFINITION_CONTROL__ACTION__UPDATE);
    enum status status = defines && !arena.failed ? check_change(&change, error) : STATUS_OK;
    weir__definition__free_unpacked(stored, NULL);
    return arena.failed ? error_set(error, STATUS_NO_MEMORY, "out of memory") : status;
}
