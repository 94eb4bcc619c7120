#include "controller/gateway/stored_grants.h"

#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/url.h"
#include "controller/context/definitions.h"
#include "lib/delivery/spec/sharing.h"

struct search {
    struct controller *c;
    struct arn_scope scope;
    iam_stored_fn *visit;
    void *context;
};

/* ---- policies ---- */

/* Those that were deleted are stored as a blank. */
static void visit_policy(const struct search *s, const char *arn, const char *policy, bool binds)
{
    static const char old[] =
        "this policy predates IAM support, and does not apply to native clients until it is put again";
    if (policy[0] != '\0' && strcmp(policy, " ") != 0) {
        s->visit(s->context, &(struct iam_stored){arn, policy, binds ? IAM_RESOURCE : IAM_STORED,
                                                  binds ? NULL : old});
    }
}

static void visit_stream(const struct db_stream *stream, void *context)
{
    const struct search *s = context;
    const Weir__StreamAttributes *a = watch_attributes(s->c->watch, stream->id);
    char arn[ARN_BYTES];
    if (a == NULL) {
        return;
    }
    size_t size = strlen(arn_format(s->scope, ARN_STREAM, stream->name, arn));
    visit_policy(s, arn, a->policy, a->policy_binds);
    for (size_t i = 0; i < a->n_consumers; i++) {
        (void)snprintf(arn + size, sizeof(arn) - size, "/consumer/%s", a->consumers[i]->name);
        visit_policy(s, arn, a->consumers[i]->policy, a->consumers[i]->policy_binds);
    }
}

/* These two visit the first row above a version, and return its own; 0: there is none. */

static uint64_t visit_queue(const struct search *s, uint64_t version)
{
    AUTO(arena_release) struct arena arena = {0};
    char arn[ARN_BYTES];
    const Weir__QueueRow *row = db_queue_since(s->c->db, DB_QUEUES_ALL, version, &arena);
    if (row != NULL && !row->deleted) {
        visit_policy(s, arn_of_queue(s->scope, row, arn), row->settings->policy, true);
    }
    return row == NULL ? 0 : row->version;
}

static uint64_t visit_topic(const struct search *s, uint64_t version)
{
    AUTO(arena_release) struct arena arena = {0};
    char arn[ARN_BYTES];
    const Weir__TopicRow *row = db_topic_since(s->c->db, false, version, &arena);
    if (row != NULL && row->deleted_ms == 0) {
        visit_policy(s, arn_format(s->scope, ARN_TOPIC, row->name, arn), row->settings->policy,
                     true);
    }
    return row == NULL ? 0 : row->version;
}

/* ---- deliveries ---- */

/* NULL: there is none, or it cannot be read. */
static const struct target *read_target(const struct search *s, const char *kind, const char *name,
                                        struct arena *arena)
{
    struct bytes body = definition_body(s->c, kind, name, arena, NULL);
    struct target *target = arena_take(arena, sizeof(*target));
    return !arena->failed && target_parse(body, target, &(struct error){0}) == STATUS_OK ? target
                                                                                         : NULL;
}

/* NULL: it gives no credentials away, or only as their target says. */
static const char *describe_sharing(const struct search *s, const struct spec *spec,
                                    struct arena *arena)
{
    const struct target *to =
        read_target(s, spec->own_target ? TARGET_OWN_KIND : TARGET_KIND, spec->target, arena);
    if (to == NULL) {
        return NULL;
    }
    const char *name = target_traits(to)->stages_in_backup ? spec->backup : to->role;
    const struct target *store = read_target(s, TARGET_KIND, name, arena);
    if (store == NULL || !target_traits(store)->has_buckets || store->share_with[0] != '\0') {
        return NULL;
    }
    return (const char *)arena_format(
               arena,
               "it sends the %s of target %s to %s. If that is meant, list the server in the target's --share-with. If not, delete the delivery, and then replace the target's secret",
               target_traits(to)->stages_in_backup ? "secret key" : "signatures and session token",
               name, url_shown(to->url).text)
        .data;
}

static void visit_delivery(const struct search *s, const char *name)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__ArchiveSettings *archive = watch_settings(s->c->watch)->archive;
    struct bytes body = definition_body(s->c, SPEC_KIND, name, &arena, NULL);
    struct spec *spec = arena_take(&arena, sizeof(*spec));
    struct iam_stored stored = {.where =
                                    (const char *)arena_format(&arena, "delivery %s", name).data};
    if (arena.failed || spec_parse(body, spec, &(struct error){0}) != STATUS_OK) {
        return;
    }
    stored.finding = describe_sharing(s, spec, &arena);
    s->visit(s->context, &stored);
    if (archive != NULL &&
        sharing_writes_into(
            spec, (struct store_area){archive->target, archive->bucket, archive->prefix})) {
        stored.finding = "it writes below the archive's prefix: give it another bucket or prefix";
        s->visit(s->context, &stored);
    }
}

void stored_grants_each(void *controller, iam_stored_fn *visit, void *context)
{
    struct controller *c = controller;
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    struct search s = {c, {settings->region, settings->account_id}, visit, context};
    db_stream_each(c->db, visit_stream, &s);
    for (uint64_t version = visit_queue(&s, 0); version != 0;) {
        version = visit_queue(&s, version);
    }
    for (uint64_t version = visit_topic(&s, 0); version != 0;) {
        version = visit_topic(&s, version);
    }
    Weir__Definition *row = db_definition_next(c->db, SPEC_KIND, "");
    while (row != NULL && strcmp(row->kind, SPEC_KIND) == 0) {
        visit_delivery(&s, row->name);
        Weir__Definition *next = db_definition_next(c->db, row->kind, row->name);
        weir__definition__free_unpacked(row, NULL);
        row = next;
    }
    weir__definition__free_unpacked(row, NULL);
}
