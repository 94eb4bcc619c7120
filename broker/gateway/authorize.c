#include "broker/gateway/authorize.h"

#include <stdio.h>

#include "base/check.h"
#include "base/date.h"
#include "base/trace.h"
#include "broker/gateway/dev.h"
#include "broker/gateway/private.h"
#include "broker/queue/catalog/catalog.h"
#include "lib/access/native.h"
#include "lib/iam/rights/journal.h"
#include "lib/iam/rights/parameters.h"

/* ---- tags ---- */

static char *copy_text(struct gateway_request *r, struct bytes text)
{
    struct bytes copy = arena_copy(&r->arena, text);
    return (char *)(uintptr_t)(copy.data == NULL ? "" : (const char *)copy.data);
}

size_t gateway_read_tags(struct gateway_request *r, const struct value *from, Weir__Tag ***out)
{
    size_t count = 0, most = value_count(from);
    Weir__Tag *tag = most == 0 ? NULL : arena_take(&r->arena, most * sizeof(*tag));
    *out = tag == NULL ? NULL : arena_take(&r->arena, most * sizeof(Weir__Tag *));
    VALUE_FOR_EACH(item, *out == NULL ? NULL : from)
    {
        bool is_map = from->kind == VALUE_MAP;
        weir__tag__init(tag);
        tag->key = copy_text(r, is_map ? item->name : value_bytes(item, "Key"));
        tag->value = copy_text(r, is_map ? value_own_bytes(item) : value_bytes(item, "Value"));
        (*out)[count++] = tag++;
    }
    return count;
}

void request_read_tags(struct gateway_request *r)
{
    const struct value *keys = value_get(r->input, "TagKeys");
    r->tag_count = gateway_read_tags(r, value_get(r->input, "Tags"), &r->tags);
    if (value_count(keys) > 0) {
        r->tag_keys = arena_take(&r->arena, value_count(keys) * sizeof(*r->tag_keys));
    }
    VALUE_FOR_EACH(key, r->tag_keys == NULL ? NULL : keys)
    {
        r->tag_keys[r->tag_key_count++] = value_own_bytes(key);
    }
}

/* ---- callers and resources ---- */

static const Weir__StreamAttributes *attributes_of(const struct route_stream *stream)
{
    return stream == NULL ? NULL : stream->attributes;
}

static const Weir__StreamAttributes *find_stream(const void *route, uint32_t id)
{
    return attributes_of(route_stream(route, id));
}

static void each_source(const void *catalog, const char *name, access_visit_queue *visit,
                        void *context)
{
    for (const Weir__QueueRow *row = catalog_seek_source(catalog, name, bytes_of_string(""));
         row != NULL; row = catalog_next_source(catalog, row)) {
        visit(context, row);
    }
}

/* Never those of a put or a send, whatever else is decided for it. */
static void write_input(const void *request, struct json *out)
{
    const struct gateway_request *r = request;
    if (rights_is_change(access_action(r->rule))) {
        parameters_write_value(r->input, out);
    }
}

struct access_caller gateway_caller(struct gateway_request *r)
{
    CHECK(r->entry->signing != SIGNING_SERVICES && r->http != NULL);
    if (r->who.name == NULL &&
        !rights_signer(r->caller.principal, r->caller.token, &r->arena, &r->who)) {
        r->who = (struct rights_caller){.kind = RIGHTS_USER, .name = ""}; /* has no permissions */
    }
    struct access_caller caller = {.rights = r->options->rights,
                                   .find_stream = find_stream,
                                   .metadata = r->options->route,
                                   .each_source = each_source,
                                   .queues = r->options->catalog,
                                   .by = {.caller = r->who,
                                          .id = r->id,
                                          .access_key = r->caller.access_key,
                                          .token = r->caller.token,
                                          .write_parameters = write_input,
                                          .input = r,
                                          .changed = {r->changed[0], r->changed[1]},
                                          .account = gateway_account(r->gateway),
                                          .region = r->caller.region,
                                          .source = r->http->source,
                                          .door = r->http->door,
                                          .is_secure = r->http->tls || gateway_is_dev(r->gateway),
                                          .now_ms = gateway_wall_ms(r->gateway),
                                          .user_agent = gateway_header(r, "user-agent"),
                                          .referer = gateway_header(r, "referer"),
                                          .request_tags = r->tags,
                                          .request_tag_count = r->tag_count,
                                          .tag_keys = r->tag_keys,
                                          .tag_key_count = r->tag_key_count,
                                          .facts = r->facts,
                                          .fact_count = r->fact_count}};
    if (r->is_native) {
        native_identify(r, &caller.by);
    }
    return caller;
}

struct access_resource gateway_stream(const struct gateway_request *r, const char *name)
{
    return access_stream(name, attributes_of(route_stream_by_name(r->options->route, name)));
}

struct access_resource gateway_queue(const struct gateway_request *r, const char *name,
                                     const Weir__QueueRow *row)
{
    return access_queue(name, row,
                        attributes_of(route_stream(r->options->route, access_queue_stream(row))));
}

struct access_resource gateway_topic(const struct gateway_request *r, const char *name,
                                     const Weir__TopicRow *row)
{
    return access_topic(name, row,
                        attributes_of(route_stream(r->options->route, access_topic_stream(row))));
}

struct access_resource gateway_resource(struct gateway_request *r, enum arn_kind kind,
                                        const char *name, const struct value *tags)
{
    Weir__Tag **list;
    size_t count = gateway_read_tags(r, tags, &list);
    return (struct access_resource){.kind = kind, .name = name, .tags = list, .tag_count = count};
}

/* ---- decisions ---- */

void gateway_reject_denied(struct gateway_request *r, const char *why)
{
    const char *code = r->entry->service->denial_code;
    if (code != NULL) {
        gateway_reject_code(r, 403, code, "%s", why);
    } else {
        gateway_reject(r, r->protocol == AWS_QUERY ? EXCEPTION_FORBIDDEN : EXCEPTION_ACCESS_DENIED,
                       "%s", why);
    }
}

static enum access_verdict decide(struct gateway_request *r, enum access_role role,
                                  const struct access_resource *resource, bool is_partial)
{
    char why[RIGHTS_TEXT_BYTES];
    struct access_caller caller = gateway_caller(r);
    caller.by.is_partial = is_partial;
    if (r->arena.failed) { /* tags or facts may be missing */
        gateway_fail(r, STATUS_NO_MEMORY, NULL);
        return ACCESS_DENIED;
    }
    enum access_verdict verdict = access_decide(&caller, r->rule, role, resource, why);
    bool has_key_error =
        resource->kind != ARN_DELIVERY && (role == ACCESS_OWN || resource->kind != ARN_STREAM);
    if (verdict == ACCESS_ALLOWED && role == ACCESS_OWN && !r->was_allowed) {
        r->was_allowed = true;
        if (r->entry->service->on_allowed != NULL && !r->entry->service->on_allowed(r)) {
            return ACCESS_DENIED;
        }
    }
    if (verdict == ACCESS_ALLOWED) {
        r->undecided &= ~(1U << role);
    } else if (verdict == ACCESS_UNREAD && r->catalog != CATALOG_UNASKED) {
        gateway_fail(r, STATUS_UNAVAILABLE, why);
    } else if (verdict == ACCESS_UNREAD || verdict == ACCESS_UNAVAILABLE) {
        gateway_sync_catalog(r);
    } else if (verdict == ACCESS_KEY_DENIED && has_key_error) {
        gateway_fail(r, STATUS_KEY_DENIED, why);
    } else if (verdict != ACCESS_NEEDS_FACTS || !is_partial || role != ACCESS_OWN) {
        gateway_reject_denied(r, why);
        return ACCESS_DENIED;
    }
    return verdict;
}

bool gateway_authorize(struct gateway_request *r, enum access_role role,
                       struct access_resource resource)
{
    return decide(r, role, &resource, false) == ACCESS_ALLOWED;
}

enum access_verdict gateway_authorize_partly(struct gateway_request *r, enum access_role role,
                                             struct access_resource resource)
{
    return decide(r, role, &resource, true);
}

void gateway_skip_role(struct gateway_request *r, enum access_role role)
{
    CHECK(role != ACCESS_OWN);
    r->undecided &= ~(1U << role);
}

bool gateway_authorize_queue(struct gateway_request *r, enum access_role role, const char *name)
{
    if (name[0] == '\0') {
        gateway_skip_role(r, role);
        return true;
    }
    const Weir__QueueRow *row = catalog_find(r->options->catalog, bytes_of_string(name));
    if (row == NULL && r->catalog == CATALOG_UNASKED) {
        gateway_sync_catalog(r);
        return false;
    }
    return gateway_authorize(r, role, gateway_queue(r, name, row));
}

bool gateway_authorize_target(struct gateway_request *r, const char *name)
{
    if (name[0] == '\0') {
        gateway_skip_role(r, ACCESS_TARGET);
        return true;
    }
    return gateway_authorize(r, ACCESS_TARGET, gateway_resource(r, ARN_TARGET, name, NULL)) &&
           gateway_authorize(r, ACCESS_TARGET, gateway_resource(r, ARN_ROLE, name, NULL));
}

bool gateway_authorize_also(struct gateway_request *r, enum access_rule rule, enum access_role role,
                            struct access_resource resource, const char *hint)
{
    char why[RIGHTS_TEXT_BYTES];
    const struct access_caller caller = gateway_caller(r);
    if (access_decide(&caller, rule, role, &resource, why) == ACCESS_ALLOWED) {
        return true;
    }
    (void)snprintf(why + strlen(why), sizeof(why) - strlen(why), ". %s", hint);
    gateway_reject_denied(r, why);
    return false;
}

bool gateway_is_authorized(const struct gateway_request *r)
{
    if (r->undecided != 0) {
        trace(TRACE_ERROR, r->entry->service->name,
              "request %s for %s lacks a decision (roles %#x)", r->id, access_action(r->rule),
              r->undecided);
    }
    return r->undecided == 0;
}

/* ---- probes ---- */

bool gateway_probe(struct gateway_request *r, enum access_rule rule,
                   struct access_resource resource)
{
    const struct access_caller caller = gateway_caller(r);
    return !r->arena.failed && access_probe(&caller, rule, &resource);
}

static enum sigv4_key access_key_state(const struct gateway_request *r)
{
    const struct verify_source *source = &r->options->signatures;
    const struct date day = date_of_days((int64_t)(r->caller.signed_ms / 1000 / DAY_S));
    char date[40], principal[SIGV4_PRINCIPAL_BYTES];
    uint8_t key[SIGV4_KEY_BYTES];
    (void)snprintf(date, sizeof(date), "%04d%02d%02d", (int)day.year, day.month, day.day);
    enum sigv4_key found = source->signing_key(r->entry->signing, r->caller.access_key, date,
                                               r->caller.token, key, principal, source->context);
    explicit_bzero(key, sizeof(key));
    return gateway_is_dev(r->gateway) ? SIGV4_KEY_FOUND : found;
}

/* A session that merely expires keeps the reads that it has begun. */
bool gateway_still_allows(struct gateway_request *r, const struct access_resource *resource)
{
    const struct verify_source *source = &r->options->signatures;
    return r->http != NULL && source->knows_metadata(source->context) &&
           access_key_state(r) != SIGV4_KEY_UNKNOWN && gateway_probe(r, r->rule, *resource);
}

/* ---- before data is given out ---- */

NODISCARD static enum status status_of(enum access_verdict verdict, const char *why,
                                       struct error *error)
{
    enum status status = verdict == ACCESS_KEY_DENIED ? STATUS_KEY_DENIED : access_status(verdict);
    return verdict == ACCESS_ALLOWED ? STATUS_OK : error_set(error, status, "%s", why);
}

enum status gateway_decide_again(struct gateway_request *r, const struct access_resource *resource,
                                 struct error *error)
{
    const struct verify_source *source = &r->options->signatures;
    enum sigv4_key state = access_key_state(r);
    if (state == SIGV4_KEY_UNKNOWN) {
        return error_set(error, STATUS_DENIED, "The access key was disabled or deleted.");
    }
    if (state == SIGV4_KEY_EXPIRED) { /* an SDK retries with renewed credentials */
        return error_set(error, STATUS_UNAVAILABLE,
                         "The session has expired while the request waited.");
    }
    if (!source->knows_metadata(source->context)) {
        return error_set(error, STATUS_UNAVAILABLE, "This broker cannot check permissions now.");
    }
    if (gateway_probe(r, r->rule, *resource)) {
        return STATUS_OK;
    }
    char why[RIGHTS_TEXT_BYTES]; /* only a denial belongs in the audit log again */
    const struct access_caller caller = gateway_caller(r);
    return status_of(access_decide(&caller, r->rule, ACCESS_OWN, resource, why), why, error);
}

enum status gateway_decide_label(struct gateway_request *r, const struct access_resource *queue,
                                 const char *label, struct error *error)
{
    char why[RIGHTS_TEXT_BYTES];
    const struct access_caller caller = gateway_caller(r);
    return status_of(access_decide_label(&caller, queue, label, why), why, error);
}

enum status gateway_decide_batches(struct gateway_request *r, uint32_t stream_id,
                                   struct access_batches batches, struct error *error)
{
    const struct route_stream *stream = route_stream(r->options->route, stream_id);
    if (stream == NULL) {
        return error_set(error, STATUS_NOT_FOUND, "The shard does not exist any more.");
    }
    if (stream->attributes->n_former_keys == 0) {
        return STATUS_OK;
    }
    char why[RIGHTS_TEXT_BYTES];
    const struct access_caller caller = gateway_caller(r);
    const struct access_resource resource = access_stream(stream->name, stream->attributes);
    return status_of(access_decide_batches(&caller, &resource, batches, why), why, error);
}
