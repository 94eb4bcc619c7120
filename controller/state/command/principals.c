#include "controller/state/command/principals.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/json.h"
#include "base/json_tree.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/topics.h"
#include "controller/state/db/mentions.h"
#include "lib/iam/iam.h"
#include "proto/schema/command_version.h"

enum { TRUST_BYTES_MAX = 4096 };

struct rewrite {
    struct queue_change c;
    Weir__ClusterSettings *settings;
    bool is_deleted;
    struct bytes arn, replacement;
    struct bytes sessions; /* how the ARNs of a role's sessions begin; empty for a user */
    unsigned changes;
};

/* ---- one policy ---- */

static bool is_meant(const struct rewrite *r, struct bytes principal)
{
    return bytes_equal(principal, r->arn) ||
           (r->sessions.size > 0 && principal.size > r->sessions.size &&
            memcmp(principal.data, r->sessions.data, r->sessions.size) == 0);
}

static void set_text(struct rewrite *r, char **field, const uint8_t *text)
{
    if (text == NULL || !text_set(field, (const char *)text)) {
        db_abort(r->c.db, STATUS_NO_MEMORY, "out of memory");
    }
    r->changes++;
}

/* A Deny of a deleted principal keeps its name, so nobody gains by a deletion. */
static const struct node *principals_of(const struct rewrite *r, const struct node *statement)
{
    const struct node *effect = node_get(statement, "Effect"),
                      *named = node_get(statement, "Principal");
    bool denies = effect != NULL && bytes_equal(effect->text, bytes_of_string("Deny"));
    return node_get(named == NULL || (denies && r->is_deleted) ? node_get(statement, "NotPrincipal")
                                                               : named,
                    "AWS");
}

/* Appends the text up to a principal, and its replacement. False: out of memory. */
static bool replace(const struct rewrite *r, const struct node *principal, const uint8_t **rest,
                    struct buf *out)
{
    AUTO(json_release) struct json quoted = {.compact = true};
    const uint8_t *from = *rest;
    json_text(&quoted, NULL, r->replacement);
    *rest = principal->source.data + principal->source.size;
    return !quoted.failed &&
           buf_append(out, from, (size_t)(principal->source.data - from)) == STATUS_OK &&
           buf_append(out, quoted.out.data, quoted.out.size) == STATUS_OK;
}

/* Whether it has changed. All other bytes stay. It does not grow beyond `bytes_max`, where it could no
 * longer be read; a deletion never makes it longer. */
static bool rewrite_policy(struct rewrite *r, char **policy, size_t bytes_max)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(buf_release) struct buf out = {0};
    const struct bytes text = bytes_of_string(*policy);
    const uint8_t *rest = text.data;
    const struct node *root = NULL;
    enum status status = node_parse(&arena, text, JSON_DEPTH_MAX, &root, &(struct error){0});
    const struct node *all = status == STATUS_OK ? node_get(root, "Statement") : NULL;
    bool has_memory = !arena.failed;
    for (const struct node *statement = node_items(all); statement != NULL;
         statement = all->kind == NODE_LIST ? statement->next : NULL) {
        const struct node *list = principals_of(r, statement);
        for (const struct node *one = node_items(list); one != NULL;
             one = list->kind == NODE_LIST ? one->next : NULL) {
            has_memory = has_memory && (!is_meant(r, one->text) || replace(r, one, &rest, &out));
        }
    }
    has_memory = has_memory && buf_append(&out, rest, strlen((const char *)rest) + 1) == STATUS_OK;
    if (has_memory && (rest == text.data || (out.size > text.size + 1 && out.size > bytes_max))) {
        return false;
    }
    set_text(r, policy, has_memory ? out.data : NULL);
    return true;
}

/* ---- what has policies ---- */

static void on_rights_row(void *context, void *message, uint32_t stream)
{
    struct rewrite *r = context;
    Weir__RightsRow *row = message;
    (void)stream;
    if (row->kind == WEIR__RIGHTS_ROW__KIND__ROLE
            ? rewrite_policy(r, &row->trust, TRUST_BYTES_MAX)
            : row->n_documents > 0 &&
                  rewrite_policy(r, &row->documents[0]->text, POLICY_BYTES_MAX)) {
        row->version = r->settings->rights_version;
        db_rights_put(r->c.db, row);
    }
}

static void on_key(void *context, void *message, uint32_t stream)
{
    struct rewrite *r = context;
    Weir__RingKey *key = message;
    unsigned before = r->changes;
    (void)stream;
    (void)rewrite_policy(r, &key->policy, POLICY_BYTES_MAX);
    for (size_t i = key->n_grants; i-- > 0;) {
        Weir__KeyGrant *grant = key->grants[i];
        if (is_meant(r, bytes_of_string(grant->retiring))) {
            set_text(r, &grant->retiring, r->replacement.data);
        }
        if (is_meant(r, bytes_of_string(grant->grantee))) {
            set_text(r, &grant->grantee, r->replacement.data);
            if (r->is_deleted) { /* the same grant to a namesake would have its ID */
                list_delete(&key->grants, &key->n_grants, i);
            }
        }
    }
    if (r->changes > before) {
        r->settings->ring_version++;
        db_ring_put(r->c.db, key);
    }
}

static bool rewrite_stream(struct rewrite *r, Weir__StreamAttributes *attributes)
{
    bool has_changed = rewrite_policy(r, &attributes->policy, POLICY_BYTES_MAX);
    for (size_t i = 0; i < attributes->n_consumers; i++) {
        has_changed |= rewrite_policy(r, &attributes->consumers[i]->policy, POLICY_BYTES_MAX);
    }
    return has_changed;
}

static void on_stream(void *context, void *message, uint32_t stream)
{
    struct rewrite *r = context;
    if (rewrite_stream(r, message)) {
        db_attributes_put(r->c.db, stream, message);
    }
}

static void on_deleted_stream(void *context, void *message, uint32_t stream)
{
    struct rewrite *r = context;
    const Weir__DeletedStream *deleted = message;
    (void)stream;
    if (rewrite_stream(r, deleted->stream->attributes)) {
        db_deleted_put(r->c.db, deleted);
    }
}

static void on_queue(void *context, void *message, uint32_t stream)
{
    struct rewrite *r = context;
    Weir__QueueRow *row = message;
    (void)stream;
    if (row->settings != NULL && rewrite_policy(r, &row->settings->policy, POLICY_BYTES_MAX)) {
        queue_store(&r->c, row);
    }
}

static void on_topic(void *context, void *message, uint32_t stream)
{
    struct rewrite *r = context;
    Weir__TopicRow *row = message;
    (void)stream;
    if (row->deleted_ms == 0 && rewrite_policy(r, &row->settings->policy, POLICY_BYTES_MAX)) {
        topic_store(&r->c, row);
    }
}

/* ---- the change ---- */

static struct bytes arn_of(struct rewrite *r, const Weir__RightsRow *row)
{
    return arena_format(&r->c.arena, "arn:aws:iam::%s:%s%s%s", settings_account(r->settings),
                        row->kind == WEIR__RIGHTS_ROW__KIND__USER ? "user" : "role", row->path,
                        row->name);
}

static void rewrite_all(struct rewrite *r, const Weir__RightsRow *old, const Weir__RightsRow *row)
{
    struct db *db = r->c.db;
    r->arn = arn_of(r, old);
    r->replacement = r->is_deleted ? arena_format(&r->c.arena, IAM_DELETED_PRINCIPAL "%s", old->id)
                                   : arn_of(r, row);
    if (r->is_deleted && old->kind == WEIR__RIGHTS_ROW__KIND__ROLE) {
        r->sessions = arena_format(&r->c.arena, "arn:aws:sts::%s:assumed-role/%s/",
                                   settings_account(r->settings), old->name);
    }
    if (r->c.arena.failed) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    db_each_mention(db, DB_OF_ROLES_AND_ENDPOINTS, old->name, on_rights_row, r);
    db_each_mention(db, DB_OF_KEYS, old->name, on_key, r);
    db_each_mention(db, DB_OF_STREAMS, old->name, on_stream, r);
    db_each_mention(db, DB_OF_DELETED_STREAMS, old->name, on_deleted_stream, r);
    db_each_mention(db, DB_OF_QUEUES, old->name, on_queue, r);
    db_each_mention(db, DB_OF_TOPICS, old->name, on_topic, r);
    if (r->changes > 0) {
        db_event(db, DB_TOPIC_RIGHTS, "", "policies that named %.64s now name %.128s", old->name,
                 (const char *)r->replacement.data);
    }
}

void principals_follow(struct db *db, Weir__ClusterSettings *settings, const Weir__RightsRow *row,
                       struct db_result *result)
{
    bool is_principal =
        row->kind == WEIR__RIGHTS_ROW__KIND__USER || row->kind == WEIR__RIGHTS_ROW__KIND__ROLE;
    if (!is_principal || settings->command_version < COMMAND_VERSION_6 ||
        settings->escrow_above != 0) {
        return;
    }
    Weir__RightsRow *old = db_rights_get(db, row->kind, row->name);
    if (old != NULL && (row->gone || strcmp(old->path, row->path) != 0)) {
        struct rewrite r = {.c = {.db = db, .result = result, .now_ms = db_meta(db)->time_ms},
                            .settings = settings,
                            .is_deleted = row->gone};
        rewrite_all(&r, old, row);
        arena_release(&r.c.arena);
    }
    weir__rights_row__free_unpacked(old, NULL);
}
