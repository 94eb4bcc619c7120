/* What users may do with deliveries, targets and SQL applications. Workers can read and write every
 * stream, so whoever tells them to needs those permissions itself. Each function that returns false
 * has rejected the call. */
#include "base/cleanup.h"
#include "base/json_reader.h"
#include "base/json_tree.h"
#include "base/stream_name.h"
#include "controller/context/definitions.h"
#include "controller/rpc/judgment.h"
#include "lib/delivery/spec/match.h"
#include "lib/delivery/spec/report.h"
#include "lib/delivery/spec/sharing.h"
#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"
#include "lib/iam/rights/resource.h"

struct asking {
    struct judgment *j;
    const Weir__Definition *definition; /* of the request */
    struct bytes body;                  /* its body; empty: that stays */
    struct bytes stored;                /* the newest body of its resource; empty: none */
    uint64_t stored_id;
    struct spec *spec;
    bool rewinds;
};

static bool allows_using(const struct asking *a, const char *name)
{
    const struct access_resource target = {.kind = ARN_TARGET, .name = name};
    return name[0] == '\0' ? judge_no_more(a->j, ACCESS_TARGET)
                           : judge_resource(a->j, ACCESS_TARGET, target);
}

/* ---- deliveries ---- */

static bool allows_source(const struct asking *a)
{
    const struct access_resource source = rights_resource(
        a->j->c, a->spec->from_queue ? ARN_QUEUE : ARN_STREAM, a->spec->source, a->j->arena);
    return judge_resource(a->j, ACCESS_SOURCE, source);
}

/* As in the Firehose API, the stream that a DirectPut delivery owns is part of that delivery. A rewind gives out its old records again, which takes the permissions of a reader. */
static bool allows_stored_source(const struct asking *a)
{
    const Weir__StreamAttributes *stream = rights_stream(a->j->c, a->spec->source).stream;
    const char *owner = strchr(a->spec->source, '.');
    bool is_own = a->spec->has_api && stream != NULL && stream->for_firehose && owner != NULL &&
                  strcmp(owner + 1, a->definition->name) == 0;
    return is_own && !a->rewinds ? judge_no_more(a->j, ACCESS_SOURCE) : allows_source(a);
}

static bool allows_invoking(const struct asking *a, const char *target)
{
    const char *name = a->spec->function_name[0] != '\0' ? a->spec->function_name : target;
    const struct access_resource function = {.kind = ARN_FUNCTION, .name = name};
    return target[0] == '\0' || judge_resource(a->j, ACCESS_TARGET, function);
}

static bool allows_targets(const struct asking *a)
{
    return (a->spec->own_target || allows_using(a, a->spec->target)) &&
           allows_using(a, a->spec->backup) && allows_using(a, a->spec->function) &&
           allows_using(a, a->spec->registry) &&
           allows_invoking(a, a->spec->invokes ? a->spec->target : a->spec->function);
}

/* Into a->spec, with the workers' parser. */
static bool read_spec(const struct asking *a, struct bytes body)
{
    struct error error;
    return spec_parse(body, a->spec, &error) == STATUS_OK ||
           judge_reject(a->j, STATUS_INVALID, error.text);
}

/* NULL: the call has been rejected. */
static const struct target *read_target(const struct asking *a, struct bytes body)
{
    struct error error = {.text = "out of memory"};
    struct target *target = arena_take(a->j->arena, sizeof(*target));
    bool is_good = (target != NULL && target_parse(body, target, &error) == STATUS_OK) ||
                   judge_reject(a->j, STATUS_INVALID, error.text);
    return is_good ? target : NULL;
}

/* Whether the server at `url` may get the credentials of the target `name`. */
static bool allows_sharing(const struct asking *a, const char *name, const char *url)
{
    struct target store;
    struct error error;
    struct bytes body = definition_body(a->j->c, TARGET_KIND, name, a->j->arena, NULL);
    if (target_parse(body, &store, &error) != STATUS_OK || store.share_with[0] == '\0') {
        return judge_also(a->j, ACCESS_weir_ShareTarget,
                          (struct access_resource){.kind = ARN_TARGET, .name = name}, SHARING_HINT);
    }
    return sharing_check(&store, url, &error) == STATUS_OK ||
           judge_reject(a->j, STATUS_DENIED, error.text);
}

/* Redshift's COPY is given the credentials of the staging store, as in the Firehose API. `is_new`: this
 * server has not got them so far. */
static bool allows_staging(const struct asking *a, const struct target *target, bool is_new)
{
    const struct access_resource role = {.kind = ARN_ROLE, .name = a->spec->backup};
    if (!target_traits(target)->stages_in_backup) {
        return judge_no_more(a->j, ACCESS_STAGING);
    }
    return judge_resource(a->j, ACCESS_STAGING, role) &&
           (!is_new || allows_sharing(a, a->spec->backup, target->url));
}

/* Workers can send to every queue and topic, so the permission to use a target is not enough. */
static bool allows_messages(const struct asking *a, const struct target *target)
{
    if (target_traits(target)->messages == TARGET_NO_MESSAGES) {
        return true;
    }
    bool is_topic = target_traits(target)->messages == TARGET_PUBLISHES_MESSAGES;
    return judge_also(
        a->j, is_topic ? ACCESS_sns_Publish : ACCESS_sqs_SendMessage,
        rights_resource(a->j->c, is_topic ? ARN_TOPIC : ARN_QUEUE, target->url, a->j->arena),
        "The caller must be able to write to the target's queue or topic, and to use its key");
}

/* For a resume, a rewind or a retry. Whoever defines a missing target is judged then. */
static bool allows_stored_messages(const struct asking *a)
{
    struct bytes body = definition_body(a->j->c, TARGET_KIND, a->spec->target, a->j->arena, NULL);
    if (!a->spec->as_messages || (body.size == 0 && !a->j->arena->failed)) {
        return true;
    }
    const struct target *target = read_target(a, body);
    return target != NULL && allows_messages(a, target);
}

static bool writes_into_archive(const struct asking *a, const struct spec *spec)
{
    const Weir__ArchiveSettings *archive = watch_settings(a->j->c->watch)->archive;
    return archive != NULL &&
           sharing_writes_into(
               spec, (struct store_area){archive->target, archive->bucket, archive->prefix});
}

/* Those APIs trust what they have stored, and delete the streams that it names. */
static bool is_native(const struct asking *a)
{
    return !(a->spec->has_api || a->spec->has_channel || a->spec->has_mapping ||
             a->spec->own_target) ||
           judge_reject(
               a->j, STATUS_DENIED,
               "users change a delivery of the Firehose, Kinesis or Lambda API through that API");
}

/* `before` is the stored version, or zeroed. */
static bool allows_new_targets(const struct asking *a, const struct spec *before)
{
    bool is_new_pair = strcmp(before->target, a->spec->target) != 0 ||
                       strcmp(before->backup, a->spec->backup) != 0;
    bool enters_archive = writes_into_archive(a, a->spec) && !writes_into_archive(a, before);
    if (!allows_targets(a) || (enters_archive && !judge_also(a->j, ACCESS_weir_OperateCluster,
                                                             access_cluster, ARCHIVE_HINT))) {
        return false;
    }
    struct bytes body = definition_body(a->j->c, TARGET_KIND, a->spec->target, a->j->arena, NULL);
    if (body.size == 0) {
        return judge_reject(a->j, STATUS_NOT_FOUND, "the delivery's target does not exist");
    }
    const struct target *target = read_target(a, body);
    return target != NULL && allows_messages(a, target) && allows_staging(a, target, is_new_pair) &&
           (!target_traits(target)->is_function || a->spec->invokes ||
            allows_invoking(a, a->spec->target));
}

/* The stored version counts for a new one too: its waiting records may go to the new target. */
static bool allows_delivery(const struct asking *a)
{
    struct release_order order;
    bool has_body = a->body.size > 0 && a->j->rule != ACCESS_weir_RunDelivery;
    if (a->stored.size == 0 && !has_body) {
        return judge_reject(a->j, STATUS_NOT_FOUND, "there is no delivery of this name");
    }
    if (strcmp(a->definition->kind, SPEC_RELEASE_KIND) == 0 &&
        (release_order_parse(a->body, &order) != STATUS_OK || order.delivery != a->stored_id)) {
        return judge_reject(a->j, STATUS_INVALID, "the release is not that of this delivery");
    }
    if (a->stored.size > 0 &&
        !(read_spec(a, a->stored) && allows_stored_source(a) && (!has_body || is_native(a)))) {
        return false;
    }
    if (!has_body) {
        return allows_targets(a) && allows_stored_messages(a) &&
               judge_no_more(a->j, ACCESS_STAGING);
    }
    struct spec *before = arena_take(a->j->arena, sizeof(*before));
    if (before == NULL) {
        return judge_reject(a->j, STATUS_NO_MEMORY, "out of memory");
    }
    *before = *a->spec;
    return read_spec(a, a->body) && is_native(a) && allows_source(a) &&
           allows_new_targets(a, before);
}

/* ---- targets ---- */

/* Whether a->spec delivers to a catalog whose files are in the target `store`. */
static bool has_tables_in(const struct asking *a, const char *store)
{
    if (a->spec->own_target || a->spec->table[0] == '\0') {
        return false;
    }
    struct target catalog;
    struct bytes body = definition_body(a->j->c, TARGET_KIND, a->spec->target, a->j->arena, NULL);
    return a->j->arena->failed || (target_parse(body, &catalog, &(struct error){0}) == STATUS_OK &&
                                   strcmp(catalog.store, store) == 0);
}

/* Whoever defines a target gets the records of the deliveries that name it. */
static bool allows_receiving(const struct asking *a, const struct target *target,
                             bool is_new_server)
{
    const char *name = a->definition->name;
    bool is_allowed = true;
    Weir__Definition *row = db_definition_next(a->j->c->db, SPEC_KIND, "");
    while (is_allowed && row != NULL && strcmp(row->kind, SPEC_KIND) == 0) {
        AUTO(buf_release) struct buf body = {0};
        struct error error;
        if (db_definition_body_get(a->j->c->db, row->id, row->version, &body) &&
            spec_parse(buf_bytes(&body), a->spec, &error) == STATUS_OK) {
            bool is_main = !a->spec->own_target && strcmp(a->spec->target, name) == 0;
            bool is_named = is_main || strcmp(a->spec->backup, name) == 0 ||
                            strcmp(a->spec->function, name) == 0 || has_tables_in(a, name);
            is_allowed = !is_named || (allows_source(a) &&
                                       (!is_main || allows_staging(a, target, is_new_server)));
        } else {
            is_allowed =
                judge_reject(a->j, STATUS_UNSUPPORTED,
                             "a delivery cannot be read by this release, and may use the target");
        }
        Weir__Definition *next = db_definition_next(a->j->c->db, row->kind, row->name);
        weir__definition__free_unpacked(row, NULL);
        row = next;
    }
    weir__definition__free_unpacked(row, NULL);
    return is_allowed && judge_no_more(a->j, ACCESS_SOURCE) && judge_no_more(a->j, ACCESS_STAGING);
}

static bool replaces_secrets(const struct asking *a)
{
    Weir__Definition *row = db_definition_find(a->j->c->db, TARGET_KIND, a->definition->name);
    bool all = row != NULL;
    for (size_t i = 0; all && i < row->n_secrets; i++) {
        all = false;
        for (size_t k = 0; k < a->definition->n_secrets; k++) {
            all = all || strcmp(a->definition->secrets[k]->name, row->secrets[i]->name) == 0;
        }
    }
    weir__definition__free_unpacked(row, NULL);
    return all ||
           judge_reject(a->j, STATUS_DENIED,
                        "give the target's secret again: a stored one is not sent anywhere else");
}

/* A new secret alone leaves the archive where it is. */
static bool allows_moving_archive(const struct asking *a, bool moves)
{
    const Weir__ArchiveSettings *archive = watch_settings(a->j->c->watch)->archive;
    return moves && archive != NULL && strcmp(archive->target, a->definition->name) == 0
               ? judge_resource(a->j, ACCESS_AFFECTED, access_cluster)
               : judge_no_more(a->j, ACCESS_AFFECTED);
}

/* Whether another target's pattern serves the function of this target's name. */
static bool overrides_function(const struct asking *a)
{
    const struct target_query query = {.name = a->definition->name};
    struct target_choice choice = {0};
    bool overrides = false;
    Weir__Definition *row = db_definition_next(a->j->c->db, TARGET_KIND, "");
    while (row != NULL && strcmp(row->kind, TARGET_KIND) == 0) {
        AUTO(buf_release) struct buf body = {0};
        struct target other;
        if (db_definition_body_get(a->j->c->db, row->id, row->version, &body) &&
            target_parse(buf_bytes(&body), &other, &(struct error){0}) == STATUS_OK) {
            target_consider(&other, row->name, query, &choice);
            overrides = choice.name != NULL ? strcmp(choice.name, query.name) != 0 : overrides;
            choice.name = NULL; /* it is freed below */
        }
        Weir__Definition *next = db_definition_next(a->j->c->db, row->kind, row->name);
        weir__definition__free_unpacked(row, NULL);
        row = next;
    }
    weir__definition__free_unpacked(row, NULL);
    return overrides;
}

/* A target with patterns gets the records of other users, who never name it. So does a function that
 * overrides a pattern: existing subscriptions move to it. */
static bool allows_patterns(const struct asking *a, const struct target *target,
                            const struct target *before, bool is_changed)
{
    bool affects_others = target_has_patterns(target) || target_has_patterns(before) ||
                          (target_traits(target)->is_function && overrides_function(a));
    return !is_changed || !affects_others ||
           judge_rule(a->j, ACCESS_weir_OperateCluster, access_cluster);
}

/* Where its own credentials go, and those of the store that signs for it. */
static bool allows_credentials(const struct asking *a, const struct target *target,
                               const struct target *before, bool is_new_server)
{
    const struct access_resource own = {.kind = ARN_TARGET, .name = a->definition->name};
    bool has_new_signer =
        target->role[0] != '\0' && (is_new_server || strcmp(target->role, before->role) != 0);
    return (!has_new_signer || allows_sharing(a, target->role, target->url)) &&
           (strcmp(target->share_with, before->share_with) == 0 ||
            judge_also(a->j, ACCESS_weir_ShareTarget, own, "It changes the target's --share-with"));
}

/* A catalog tells workers which of its store's objects to read, write and delete. */
static bool allows_store(const struct asking *a, const struct target *catalog,
                         const struct target *before)
{
    const struct access_resource store = {.kind = ARN_TARGET, .name = catalog->store};
    bool is_same = strcmp(catalog->url, before->url) == 0 &&
                   strcmp(catalog->store, before->store) == 0 &&
                   strcmp(catalog->location, before->location) == 0 &&
                   strcmp(catalog->warehouse, before->warehouse) == 0;
    if (is_same || catalog->store[0] == '\0') {
        return allows_using(a, catalog->store);
    }
    const Weir__ArchiveSettings *archive = watch_settings(a->j->c->watch)->archive;
    return allows_using(a, catalog->store) &&
           judge_also(a->j, ACCESS_weir_ShareTarget, store,
                      "A catalog decides where the credentials of its --store are used") &&
           (archive == NULL || strcmp(archive->target, catalog->store) != 0 ||
            judge_also(a->j, ACCESS_weir_OperateCluster, access_cluster,
                       "The catalog's --store holds the archive"));
}

static bool allows_target(const struct asking *a, bool is_update)
{
    struct target before;
    const struct target *target = read_target(a, a->body.size > 0 ? a->body : a->stored);
    if (target == NULL) {
        return false;
    }
    if (target_parse(a->stored, &before, &(struct error){0}) != STATUS_OK) {
        memset(&before, 0, sizeof(before));
    }
    bool moves =
        is_update && a->stored.size > 0 && a->body.size > 0 && !bytes_equal(a->body, a->stored);
    bool is_new_server =
        target->type != before.type || !sharing_is_same_server(target->url, before.url);
    return allows_messages(a, target) && allows_store(a, target, &before) &&
           allows_using(a, target->role) && (!moves || replaces_secrets(a)) &&
           allows_credentials(a, target, &before, is_new_server) &&
           allows_receiving(a, target, is_new_server) && allows_moving_archive(a, moves) &&
           allows_patterns(a, target, &before, moves || !is_update);
}

/* ---- SQL applications ---- */

/* Empty unless it is a string. */
static struct bytes member(const struct node *body, const char *name)
{
    const struct node *found = node_get(body, name);
    return found != NULL && found->kind == NODE_STRING ? found->text : bytes_of_string("");
}

static bool allows_streams(const struct asking *a, struct bytes list, enum access_role role)
{
    bool is_allowed = true;
    char *rest = (char *)(uintptr_t)arena_copy(a->j->arena, list).data;
    if (rest == NULL || strlen(rest) != list.size) {
        return judge_reject(a->j, STATUS_INVALID,
                            "the application's list of streams cannot be read");
    }
    while (is_allowed && list.size > 0 && rest != NULL) {
        is_allowed = judge_resource(a->j, role, rights_stream(a->j->c, strsep(&rest, ",")));
    }
    return is_allowed;
}

static bool allows_sql_registry(const struct asking *a, const struct node *body)
{
    struct bytes name = arena_copy(a->j->arena, member(body, "registry"));
    const struct access_resource target = {.kind = ARN_TARGET, .name = (const char *)name.data};
    if (name.data == NULL) {
        return judge_reject(a->j, STATUS_NO_MEMORY, "out of memory");
    }
    return name.size == 0 || judge_also(a->j, ACCESS_weir_UseRegistry, target,
                                        "The application reads the schemas of this registry");
}

/* Controllers do not parse SQL. The body lists its streams, and workers refuse to run one that uses
 * any other. */
static bool allows_declared(const struct asking *a, const struct node *body)
{
    if (member(body, "reads").size == 0) {
        return judge_reject(a->j, STATUS_DENIED,
                            "the application does not declare its streams: run weirctl sql update");
    }
    return allows_streams(a, member(body, "reads"), ACCESS_SOURCE) &&
           allows_sql_registry(a, body) &&
           allows_streams(a, member(body, "writes"), ACCESS_DESTINATION);
}

/* One of an earlier release may use any stream. "*" comes first, so that a rejection names none. */
static bool allows_undeclared(const struct asking *a)
{
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(a->j->c->watch, &count);
    bool is_allowed = true;
    for (size_t i = 0; is_allowed && i <= count; i++) {
        const char *name = i == 0 ? "*" : streams[i - 1]->name;
        is_allowed = stream_is_hidden(name) || strcmp(name, RIGHTS_SQL_SLOTS) == 0 ||
                     rights_stream_is_reserved(name) ||
                     (judge_resource(a->j, ACCESS_SOURCE, rights_stream(a->j->c, name)) &&
                      judge_resource(a->j, ACCESS_DESTINATION, rights_stream(a->j->c, name)));
    }
    return is_allowed;
}

/* *out stays NULL for an empty text. A member that comes twice is an error. */
static bool read_json(const struct asking *a, struct bytes text, const struct node **out)
{
    struct error error;
    return text.size == 0 ||
           node_parse(a->j->arena, text, JSON_DEPTH_MAX, out, &error) == STATUS_OK ||
           judge_reject(a->j, STATUS_INVALID, error.text);
}

/* The stored version counts for a new one too, which takes over its state. */
static bool allows_sql(const struct asking *a, struct access_resource own)
{
    const struct node *stored = NULL, *body = NULL;
    if (!read_json(a, a->stored, &stored) || !read_json(a, a->body, &body)) {
        return false;
    }
    if (member(stored, "sql").size > 0 &&
        !(member(stored, "reads").size > 0 ? allows_declared(a, stored) : allows_undeclared(a))) {
        return false;
    }
    bool keeps_tags =
        stored == NULL || body == NULL || bytes_equal(member(stored, "api"), member(body, "api"));
    if (!keeps_tags && own.tag_count > 0 && !access_shows_tags(&a->j->caller, &own)) {
        return judge_reject(
            a->j, STATUS_DENIED,
            "this needs kinesisanalytics:ListTagsForResource, because the new version must repeat the application's tags");
    }
    return (body == NULL || allows_declared(a, body)) && judge_no_more(a->j, ACCESS_SOURCE) &&
           judge_no_more(a->j, ACCESS_DESTINATION) &&
           (keeps_tags || (judge_rule(a->j, ACCESS_kinesisanalytics_TagResource, own) &&
                           judge_rule(a->j, ACCESS_kinesisanalytics_UntagResource, own)));
}

/* ---- the call ---- */

/* ACCESS_NO_RULE: not for users. */
static enum access_rule rule_of(const struct definition_kind *kind,
                                const Weir__DefinitionControl *in)
{
    switch ((unsigned)in->action) {
    case WEIR__DEFINITION_CONTROL__ACTION__GET:
        return kind->describe;
    case WEIR__DEFINITION_CONTROL__ACTION__CREATE:
        return kind->create;
    case WEIR__DEFINITION_CONTROL__ACTION__UPDATE:
        return kind->update;
    case WEIR__DEFINITION_CONTROL__ACTION__DELETE:
        return kind->delete;
    case WEIR__DEFINITION_CONTROL__ACTION__PAUSE:
        return in->definition->paused ? kind->pause : kind->resume;
    case WEIR__DEFINITION_CONTROL__ACTION__REWIND:
        return kind->resume;
    default:
        return ACCESS_NO_RULE;
    }
}

/* The leases that a rewind resets, or that go with the definition, are those of "KIND.NAME". */
static bool has_own_application(const Weir__DefinitionControl *in)
{
    size_t size = strlen(in->definition->kind);
    return in->application[0] == '\0' ||
           (definition_kind(in->definition->kind)->resume != ACCESS_NO_RULE &&
            strncmp(in->application, in->definition->kind, size) == 0 &&
            in->application[size] == '.' &&
            strcmp(in->application + size + 1, in->definition->name) == 0);
}

bool judge_definition_control(struct judgment *j, const Weir__DefinitionControl *in)
{
    if (in->action == WEIR__DEFINITION_CONTROL__ACTION__LIST) { /* its handler filters */
        return in->n_reports == 0 ? judge_no_more(j, ACCESS_OWN)
                                  : judge_reject(j, STATUS_DENIED, "only workers report");
    }
    const struct definition_kind *kind =
        in->definition == NULL ? NULL : definition_kind(in->definition->kind);
    enum access_rule rule = kind == NULL ? ACCESS_NO_RULE : rule_of(kind, in);
    if (rule == ACCESS_NO_RULE || !has_own_application(in)) {
        return judge_reject(j, STATUS_DENIED, "this takes a certificate of the role admin");
    }
    const char *name = in->definition->name;
    const struct access_resource own = rights_resource(j->c, access_kind(rule), name, j->arena);
    struct asking a = {.j = j, .definition = in->definition};
    a.body = bytes_of(in->definition->body.data, in->definition->body.len);
    a.stored = definition_body(j->c, kind->resource, name, j->arena, &a.stored_id);
    a.rewinds = in->action == WEIR__DEFINITION_CONTROL__ACTION__REWIND;
    a.spec = arena_take(j->arena, sizeof(*a.spec));
    if (!judge_rule(j, rule, own)) {
        return false;
    }
    if (j->pending == 0) { /* it moves no records */
        return true;
    }
    return own.kind == ARN_TARGET     ? allows_target(&a, rule == ACCESS_weir_UpdateTarget)
           : own.kind == ARN_DELIVERY ? allows_delivery(&a)
                                      : allows_sql(&a, own);
}

bool judge_retried_messages(struct judgment *j, const char *delivery)
{
    const struct asking a = {.j = j, .spec = arena_take(j->arena, sizeof(*a.spec))};
    struct bytes body = definition_body(j->c, SPEC_KIND, delivery, j->arena, NULL);
    if (j->arena->failed) {
        return judge_reject(j, STATUS_NO_MEMORY, "out of memory");
    }
    return body.size == 0 || (read_spec(&a, body) && allows_stored_messages(&a));
}

bool judge_checkpoints(struct judgment *j, const char *application)
{
    char kind[] = SPEC_KIND;
    Weir__Definition delivery = WEIR__DEFINITION__INIT;
    Weir__DefinitionControl control = WEIR__DEFINITION_CONTROL__INIT;
    if (strncmp(application, SPEC_APPLICATION, strlen(SPEC_APPLICATION)) != 0) {
        return true;
    }
    delivery.kind = kind;
    delivery.name = (char *)(uintptr_t)(application + strlen(SPEC_APPLICATION));
    control.action = WEIR__DEFINITION_CONTROL__ACTION__REWIND;
    control.definition = &delivery;
    return definition_body(j->c, kind, delivery.name, j->arena, NULL).size == 0 ||
           judge_definition_control(j, &control);
}
