/* What users may do with deliveries, targets and SQL applications. Workers can read and write every
 * stream, so whoever tells them to needs those permissions itself. Each function that returns false
 * has rejected the call. */
#include <stdio.h>

#include "base/cleanup.h"
#include "base/json_reader.h"
#include "base/stream_name.h"
#include "controller/context/definitions.h"
#include "controller/rpc/judge.h"
#include "lib/delivery/spec/report.h"
#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"
#include "lib/iam/tree.h"

struct asking {
    struct controller *c;
    struct session_call *call;
    const Weir__Definition *definition; /* of the request */
    struct bytes body;                  /* its body; empty: that stays */
    struct bytes stored;                /* the newest body of its resource; empty: none */
    uint64_t stored_id;
    struct arena *arena;
    struct spec *spec;
};

static bool reject(const struct asking *a, enum status status, const char *text)
{
    session_reply_error(a->call, status, NULL, "%s", text);
    return false;
}

static bool allows(const struct asking *a, const char *action, const char *kind, const char *name)
{
    const struct rights_request request =
        definition_request(a->c, a->call, definition_kind(kind), name, a->arena);
    return a->arena->failed ? reject(a, STATUS_NO_MEMORY, "out of memory")
                            : rights_require(a->c, a->call, request, action, request.resource);
}

static bool allows_using(const struct asking *a, const char *target)
{
    return target[0] == '\0' || allows(a, "weir:UseTarget", TARGET_KIND, target);
}

/* ---- deliveries ---- */

static bool allows_consuming(const struct asking *a, const char *queue)
{
    char source[NET_SOURCE_BYTES], arn[RESOURCE_ARN_BYTES], of_stream[RESOURCE_ARN_BYTES];
    struct controller *c = a->c;
    struct rights_request request = {0};
    struct rights_key key = {.via = arn};
    const Weir__QueueRow *row = db_queue_find(c->db, 0, queue, a->arena);
    const char *slash = strchr(queue, '/');
    rights_add_caller(c, a->call, &request, source);
    (void)rights_aim(&request, bytes_of_string("queue"), queue,
                     &(struct rights_named){.queue = row}, arn);
    if (row != NULL && slash != NULL) {
        (void)snprintf(of_stream, sizeof(of_stream), "arn:aws:kinesis:%s:%s:stream/%.*s",
                       request.region, request.account, (int)(slash - queue), queue);
        key.stream = watch_attributes(c->watch, row->stream);
        key.via = of_stream;
        key.name = key.stream == NULL ? NULL : key.stream->key_id;
    } else if (row != NULL) {
        uint64_t ledger = row->layouts[row->n_layouts - 1]->parts[0]->ledger;
        key.stream = watch_attributes(c->watch, (uint32_t)(ledger >> 32));
        key.name = row->settings->key;
    }
    return rights_require(c, a->call, request,
                          slash != NULL ? "kinesis:ReceiveQueueRecords" : "sqs:ReceiveMessage",
                          arn) &&
           rights_require(c, a->call, request,
                          slash != NULL ? "kinesis:AcknowledgeQueueRecords" : "sqs:DeleteMessage",
                          arn) &&
           rights_require_key(c, a->call, "kms:Decrypt", key);
}

static bool allows_source(const struct asking *a)
{
    return a->spec->from_queue ? allows_consuming(a, a->spec->source)
                               : rights_require_reading(a->c, a->call, a->spec->source);
}

/* Redshift's COPY is given the credentials of the staging store, as in the Firehose API. */
static bool allows_staging(const struct asking *a, enum target_type type)
{
    char source[NET_SOURCE_BYTES], arn[RIGHTS_ARN_BYTES];
    const struct bytes service = bytes_of_string("firehose.amazonaws.com");
    const struct iam_fact fact = {.key = IAM_PASSED_TO_SERVICE, .values = &service, .count = 1};
    struct rights_request request = {.facts = &fact, .fact_count = 1};
    const Weir__RightsRow *role =
        rights_find(rights_now(a->c), WEIR__RIGHTS_ROW__KIND__ROLE, a->spec->backup);
    if (role != NULL) {
        request.resource_tags = role->tags;
        request.resource_tag_count = role->n_tags;
    }
    rights_add_caller(a->c, a->call, &request, source);
    (void)snprintf(arn, sizeof(arn), "arn:aws:iam::%s:role/%s", request.account, a->spec->backup);
    return type != TARGET_REDSHIFT || rights_require(a->c, a->call, request, "iam:PassRole", arn);
}

/* Into a->spec, with the workers' parser. */
static bool read_spec(const struct asking *a, struct bytes body)
{
    struct error error;
    return spec_parse(body, a->spec, &error) == STATUS_OK || reject(a, STATUS_INVALID, error.text);
}

/* NULL: the call has been rejected. */
static const struct target *read_target(const struct asking *a, struct bytes body)
{
    struct error error = {.text = "out of memory"};
    struct target *target = arena_take(a->arena, sizeof(*target));
    bool is_good = (target != NULL && target_parse(body, target, &error) == STATUS_OK) ||
                   reject(a, STATUS_INVALID, error.text);
    return is_good ? target : NULL;
}

/* Those APIs trust what they have stored, and delete the streams that it names. */
static bool is_native(const struct asking *a)
{
    return !(a->spec->has_api || a->spec->has_channel || a->spec->own_target) ||
           reject(a, STATUS_DENIED,
                  "users change a delivery of the Firehose or Kinesis API through that API");
}

static bool allows_targets(const struct asking *a)
{
    if (!allows_using(a, a->spec->target) || !allows_using(a, a->spec->backup) ||
        !allows_using(a, a->spec->function)) {
        return false;
    }
    struct bytes body = definition_body(a->c, TARGET_KIND, a->spec->target, a->arena, NULL);
    if (body.size == 0) {
        return reject(a, STATUS_NOT_FOUND, "the delivery's target does not exist");
    }
    const struct target *target = read_target(a, body);
    return target != NULL && allows_staging(a, target->type);
}

/* The stored version counts for a new one too: its waiting records may go to the new target. */
static bool allows_delivery(const struct asking *a)
{
    struct release_order order;
    bool has_body = a->body.size > 0 && strcmp(a->definition->kind, SPEC_KIND) == 0;
    if (a->stored.size == 0 && !has_body) {
        return reject(a, STATUS_NOT_FOUND, "there is no delivery of this name");
    }
    if (strcmp(a->definition->kind, SPEC_RELEASE_KIND) == 0 &&
        (release_order_parse(a->body, &order) != STATUS_OK || order.delivery != a->stored_id)) {
        return reject(a, STATUS_INVALID, "the release is not that of this delivery");
    }
    if (a->stored.size > 0 &&
        !(read_spec(a, a->stored) && allows_source(a) && (!has_body || is_native(a)))) {
        return false;
    }
    return !has_body ||
           (read_spec(a, a->body) && is_native(a) && allows_source(a) && allows_targets(a));
}

/* ---- targets ---- */

/* Whoever defines a target gets the records of the deliveries that name it. */
static bool allows_receiving(const struct asking *a, enum target_type type)
{
    const char *name = a->definition->name;
    bool is_allowed = true;
    Weir__Definition *row = db_definition_next(a->c->db, SPEC_KIND, "");
    while (is_allowed && row != NULL && strcmp(row->kind, SPEC_KIND) == 0) {
        AUTO(buf_release) struct buf body = {0};
        struct error error;
        if (db_definition_body_get(a->c->db, row->id, row->version, &body) &&
            spec_parse(buf_bytes(&body), a->spec, &error) == STATUS_OK) {
            bool is_main = !a->spec->own_target && strcmp(a->spec->target, name) == 0;
            bool is_named = is_main || strcmp(a->spec->backup, name) == 0 ||
                            strcmp(a->spec->function, name) == 0;
            is_allowed = !is_named || (allows_source(a) && (!is_main || allows_staging(a, type)));
        } else {
            is_allowed =
                reject(a, STATUS_UNSUPPORTED,
                       "a delivery cannot be read by this release, and may use the target");
        }
        Weir__Definition *next = db_definition_next(a->c->db, row->kind, row->name);
        weir__definition__free_unpacked(row, NULL);
        row = next;
    }
    weir__definition__free_unpacked(row, NULL);
    return is_allowed;
}

static bool replaces_secrets(const struct asking *a)
{
    Weir__Definition *row = db_definition_find(a->c->db, TARGET_KIND, a->definition->name);
    bool all = row != NULL;
    for (size_t i = 0; all && i < row->n_secrets; i++) {
        all = false;
        for (size_t k = 0; k < a->definition->n_secrets; k++) {
            all = all || strcmp(a->definition->secrets[k]->name, row->secrets[i]->name) == 0;
        }
    }
    weir__definition__free_unpacked(row, NULL);
    return all || reject(a, STATUS_DENIED,
                         "give the target's secret again: a stored one is not sent anywhere else");
}

static bool allows_target(const struct asking *a, bool is_update)
{
    const struct target *target = read_target(a, a->body.size > 0 ? a->body : a->stored);
    bool moves =
        is_update && a->stored.size > 0 && a->body.size > 0 && !bytes_equal(a->body, a->stored);
    return target != NULL && allows_using(a, target->role) && (!moves || replaces_secrets(a)) &&
           allows_receiving(a, target->type);
}

/* ---- SQL applications ---- */

/* Empty unless it is a string. */
static struct bytes member(const struct node *body, const char *name)
{
    const struct node *found = node_get(body, name);
    return found != NULL && found->kind == NODE_STRING ? found->text : bytes_of_string("");
}

static bool allows_streams(const struct asking *a, struct bytes list,
                           bool (*require)(struct controller *c, struct session_call *call,
                                           const char *stream))
{
    bool is_allowed = true;
    char *rest = (char *)(uintptr_t)arena_copy(a->arena, list).data;
    if (rest == NULL || strlen(rest) != list.size) {
        return reject(a, STATUS_INVALID, "the application's list of streams cannot be read");
    }
    while (is_allowed && list.size > 0 && rest != NULL) {
        is_allowed = require(a->c, a->call, strsep(&rest, ","));
    }
    return is_allowed;
}

/* Controllers do not parse SQL. The body lists its streams, and workers refuse to run one that uses
 * any other. */
static bool allows_declared(const struct asking *a, const struct node *body)
{
    if (member(body, "reads").size == 0) {
        return reject(a, STATUS_DENIED,
                      "the application does not declare its streams: run weirctl sql update");
    }
    return allows_streams(a, member(body, "reads"), rights_require_reading) &&
           allows_streams(a, member(body, "writes"), rights_require_putting);
}

/* One of an earlier release may use any stream. "*" comes first, so that a rejection names none. */
static bool allows_undeclared(const struct asking *a)
{
    size_t count = 0;
    const struct db_stream *streams = watch_streams(a->c->watch, &count);
    bool is_allowed = true;
    for (size_t i = 0; is_allowed && i <= count; i++) {
        const char *name = i == 0 ? "*" : streams[i - 1].name;
        is_allowed = stream_is_hidden(name) || rights_stream_is_reserved(name) ||
                     (rights_require_reading(a->c, a->call, name) &&
                      rights_require_putting(a->c, a->call, name));
    }
    return is_allowed;
}

/* *out stays NULL for an empty text. A member that comes twice is an error. */
static bool read_json(const struct asking *a, struct bytes text, const struct node **out)
{
    struct error error;
    return text.size == 0 || node_parse(a->arena, text, JSON_DEPTH_MAX, out, &error) == STATUS_OK ||
           reject(a, STATUS_INVALID, error.text);
}

/* The stored version counts for a new one too, which takes over its state. */
static bool allows_sql(const struct asking *a)
{
    const struct node *stored = NULL, *body = NULL;
    const char *name = a->definition->name;
    if (!read_json(a, a->stored, &stored) || !read_json(a, a->body, &body)) {
        return false;
    }
    if (member(stored, "sql").size > 0 &&
        !(member(stored, "reads").size > 0 ? allows_declared(a, stored) : allows_undeclared(a))) {
        return false;
    }
    bool keeps_tags =
        stored == NULL || body == NULL || bytes_equal(member(stored, "api"), member(body, "api"));
    return (body == NULL || allows_declared(a, body)) &&
           (keeps_tags || (allows(a, "kinesisanalytics:TagResource", "sql", name) &&
                           allows(a, "kinesisanalytics:UntagResource", "sql", name)));
}

/* ---- the call ---- */

/* NULL: not for users. */
static const char *action_of(const struct definition_kind *kind, const Weir__DefinitionControl *in)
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
        return NULL;
    }
}

/* The leases that a rewind resets, or that go with the definition, are those of "KIND.NAME". */
static bool has_own_application(const Weir__DefinitionControl *in)
{
    size_t size = strlen(in->definition->kind);
    return in->application[0] == '\0' ||
           (definition_kind(in->definition->kind)->resume != NULL &&
            strncmp(in->application, in->definition->kind, size) == 0 &&
            in->application[size] == '.' &&
            strcmp(in->application + size + 1, in->definition->name) == 0);
}

static bool moves_records(const Weir__DefinitionControl *in)
{
    return in->action != WEIR__DEFINITION_CONTROL__ACTION__GET &&
           in->action != WEIR__DEFINITION_CONTROL__ACTION__DELETE &&
           !(in->action == WEIR__DEFINITION_CONTROL__ACTION__PAUSE && in->definition->paused);
}

bool judge_definition_control(struct controller *c, struct session_call *call,
                              const Weir__DefinitionControl *in)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct asking a = {.c = c, .call = call, .definition = in->definition, .arena = &arena};
    if (in->action == WEIR__DEFINITION_CONTROL__ACTION__LIST) { /* its handler filters */
        return in->n_reports == 0 || reject(&a, STATUS_DENIED, "only workers report");
    }
    const struct definition_kind *kind =
        in->definition == NULL ? NULL : definition_kind(in->definition->kind);
    const char *action = kind == NULL ? NULL : action_of(kind, in);
    if (action == NULL || !has_own_application(in)) {
        return reject(&a, STATUS_DENIED, "this takes a certificate of the role admin");
    }
    a.body = bytes_of(in->definition->body.data, in->definition->body.len);
    a.stored = definition_body(c, kind->resource, in->definition->name, &arena, &a.stored_id);
    a.spec = arena_take(&arena, sizeof(*a.spec));
    if (!allows(&a, action, kind->name, in->definition->name)) {
        return false;
    }
    if (!moves_records(in) || strcmp(kind->resource, SPEC_SCHEMA_KIND) == 0) {
        return true;
    }
    if (strcmp(kind->resource, TARGET_KIND) == 0) {
        return allows_target(&a, in->action == WEIR__DEFINITION_CONTROL__ACTION__UPDATE);
    }
    return strcmp(kind->resource, SPEC_KIND) == 0 ? allows_delivery(&a) : allows_sql(&a);
}
