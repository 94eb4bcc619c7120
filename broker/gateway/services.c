/* From an HTTP request to its service. */
#include "broker/gateway/services.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/trace.h"
#include "broker/gateway/private.h"

/* ---- what services ask ---- */

const char *services_account(const struct services *services)
{
    const char *account = route_settings(services->options.route)->account_id;
    return account == NULL || account[0] == '\0' ? "000000000000" : account;
}

const char *services_region(const struct services *services)
{
    const char *region = route_settings(services->options.route)->region;
    return region == NULL || region[0] == '\0' ? "us-east-1" : region;
}

uint64_t services_wall_ms(const struct services *services)
{
    const struct verify_source *source = &services->options.source;
    return source->wall_ms(source->context);
}

struct bytes service_header(const struct service_request *r, const char *name)
{
    const struct http_header *found = http_header_find(r->http, name, NULL);
    return found == NULL ? (struct bytes){0} : found->value;
}

struct bytes service_target(const struct service_request *r)
{
    struct bytes target = service_header(r, "x-amz-target");
    const uint8_t *dot = target.size == 0 ? NULL : memchr(target.data, '.', target.size);
    return dot == NULL ? (struct bytes){0}
                       : bytes_of(dot + 1, target.size - (size_t)(dot + 1 - target.data));
}

/* `of`: the stream that the resource is; `fact`: one more for conditions. Both may be NULL. */
static bool allows(struct service_request *r, const char *action, const char *resource,
                   const Weir__StreamAttributes *of, const struct iam_fact *fact)
{
    const struct services *services = r->services;
    struct rights_request request = {.caller = r->who,
                                     .id = r->id,
                                     .action = action,
                                     .resource = resource,
                                     .account = services_account(services),
                                     .region = services_region(services),
                                     .source = r->http->source,
                                     .door = r->http->door,
                                     .is_secure = r->http->tls,
                                     .now_ms = services_wall_ms(services),
                                     .user_agent = service_header(r, "user-agent"),
                                     .referer = service_header(r, "referer"),
                                     .facts = fact,
                                     .fact_count = fact != NULL};
    if (of != NULL) {
        request.resource_tags = of->tags;
        request.resource_tag_count = of->n_tags;
        rights_add_policy(&request, 0, of->policy, of->policy_binds);
    }
    struct iam_decision decision = rights_decide(services->options.rights, &request);
    if (!decision.is_allowed) {
        char text[RIGHTS_TEXT_BYTES];
        rights_refusal(&request, &decision, text);
        service_refuse(r, r->protocol == AWS_QUERY ? 403 : 400,
                       r->protocol == AWS_QUERY ? "AccessDenied" : "AccessDeniedException", "%s",
                       text);
    }
    return decision.is_allowed;
}

bool service_allows(struct service_request *r, const char *action, const char *resource)
{
    return allows(r, action, resource, NULL, NULL);
}

bool service_allows_reading(struct service_request *r, const char *stream)
{
    const char *account = services_account(r->services), *region = services_region(r->services);
    const struct route_stream *found = route_stream_by_name(r->services->options.route, stream);
    const Weir__StreamAttributes *of = found == NULL ? NULL : found->attributes;
    char arn[RIGHTS_ARN_BYTES], key[RIGHTS_ARN_BYTES];
    (void)snprintf(arn, sizeof(arn), "arn:aws:kinesis:%s:%s:stream/%s", region, account, stream);
    bool has_key = of != NULL && rights_key_arn(of, account, region, key);
    return allows(r, "kinesis:GetShardIterator", arn, of, NULL) &&
           allows(r, "kinesis:GetRecords", arn, of, NULL) &&
           (!has_key || allows(r, "kms:Decrypt", key, NULL, NULL));
}

bool service_allows_passing(struct service_request *r, const char *role, const char *service)
{
    const struct bytes to = bytes_of_string(service);
    const struct iam_fact fact = {.key = IAM_PASSED_TO_SERVICE, .values = &to, .count = 1};
    char arn[RIGHTS_ARN_BYTES];
    (void)snprintf(arn, sizeof(arn), "arn:aws:iam::%s:role/%s", services_account(r->services),
                   role);
    return allows(r, "iam:PassRole", arn, NULL, &fact);
}

/* ---- life of a request ---- */

static void settle(struct service_request *r)
{
    if (r->http == NULL && r->holds == 0) {
        net_timer_stop(r->services->options.loop, &r->timer);
        list_remove(&r->node);
        arena_release(&r->arena);
        free(r);
    }
}

void service_hold(struct service_request *r)
{
    r->holds++;
}

void service_release(struct service_request *r)
{
    CHECK(r->holds > 0);
    r->holds--;
    settle(r);
}

static void go_on(struct service_request *r)
{
    void (*step)(struct service_request * r) = r->step;
    r->step = NULL;
    service_hold(r);
    step(r);
    service_release(r);
}

static void waited(struct net_timer *timer)
{
    struct service_request *r = CONTAINER_OF(timer, struct service_request, timer);
    go_on(r);
}

void service_wait(struct service_request *r, void (*step)(struct service_request *r))
{
    struct net_loop *loop = r->services->options.loop;
    if (net_timer_start(loop, &r->timer, net_now_ms(loop) + VERIFY_WAIT_MS, waited) == STATUS_OK) {
        r->step = step;
    } else {
        service_refuse_status(r, STATUS_NO_MEMORY);
    }
}

/* ---- who asks ---- */

static void enter(struct service_request *r)
{
    enum status status = http_request_verified(r->http, r->caller.principal);
    if (status == STATUS_BUSY) {
        service_refuse(r, 400, "LimitExceededException",
                       "User %s has too many connections to this broker.", r->caller.principal);
    } else if (status != STATUS_OK) {
        service_refuse_status(r, status);
    } else if (!rights_signer(r->caller.principal, r->caller.token, &r->arena, &r->who)) {
        service_refuse_status(r, STATUS_NO_MEMORY);
    } else {
        r->service->requested(r, r->service->context);
    }
}

static void verify(struct service_request *r)
{
    const struct verify_source *source = &r->services->options.source;
    const struct verify_rules rules = {.service = signing_service_of(r->service->name),
                                       .region = services_region(r->services),
                                       .any_path = r->service->any_path,
                                       .any_encoding = r->service->any_encoding};
    struct api_error error = {0};
    if (r->services->closing) {
        service_refuse_status(r, STATUS_CLOSING);
    } else if (!source->knows_metadata(source->context)) {
        if (verify_may_wait(&r->patience)) {
            service_wait(r, verify);
        } else {
            service_refuse(r, 503, "ServiceUnavailable",
                           "This broker does not know the cluster's metadata yet.");
        }
    } else if (verify_request(source, &rules, r->http, &r->arena, r->body_hash, &r->caller,
                              &error) == STATUS_OK) {
        enter(r);
    } else if (verify_key_may_come(&r->patience, source, &error)) {
        service_wait(r, verify);
    } else {
        service_refuse_error(r, &error);
    }
}

static const struct service *find(const struct services *s, struct bytes name)
{
    for (uint32_t i = 0; i < s->count; i++) {
        if (bytes_equal(name, bytes_of_string(s->registered[i]->name))) {
            return s->registered[i];
        }
    }
    return NULL;
}

static void begin(struct service_request *r)
{
    bool is_known = aws_protocol_of(service_header(r, "smithy-protocol"),
                                    service_header(r, "content-type"), &r->protocol);
    bool is_post = bytes_equal(r->http->method, bytes_of_string("POST"));
    bool is_get = bytes_equal(r->http->method, bytes_of_string("GET"));
    if (r->service == NULL && (is_get || is_post) && r->http->query.size > 0) {
        r->protocol =
            is_known ? r->protocol : AWS_QUERY; /* the form is the query: Fluent Bit, curl */
        forward_request(r);
    } else if (!is_known || !is_post) {
        service_refuse(r, 400, "UnknownOperationException",
                       "The request is no POST of a form that this service understands.");
    } else if (r->service == NULL) {
        forward_request(r);
    } else {
        verify(r);
    }
}

bool services_take(struct services *s, struct http_request *http)
{
    const struct http_header *header = http_header_find(http, "authorization", NULL);
    struct bytes name = header == NULL ? (struct bytes){0} : sigv4_service(header->value);
    const struct service *service = find(s, name);
    if (service == NULL && !forward_is_for(name)) {
        return false;
    }
    struct service_request *r = calloc(1, sizeof(*r));
    if (r == NULL) {
        struct buf none = {0};
        http_respond(http, 503, NULL, 0, &none);
        return true;
    }
    r->http = http;
    r->services = s;
    r->service = service;
    r->arena.limit = ARENA_REQUEST_LIMIT;
    r->came_us = net_clock_us();
    r->deadline_ms = net_now_ms(s->options.loop) + SERVICE_REQUEST_MS;
    request_id_make(r->id);
    list_push(&s->requests, &r->node);
    service_hold(r);
    begin(r);
    service_release(r);
    return true;
}

/* ---- life ---- */

struct services *services_new(const struct services_options *options)
{
    struct services *s = calloc(1, sizeof(*s));
    if (s != NULL) {
        s->options = *options;
        list_init(&s->requests);
    }
    return s;
}

void services_register(struct services *s, const struct service *service)
{
    CHECK(s->count < SERVICES_MAX && signing_service_of(service->name) != SIGNING_SERVICES);
    s->registered[s->count++] = service;
}

void services_close(struct services *s)
{
    s->closing = true;
    LIST_FOR_EACH_SAFE (node, &s->requests) {
        struct service_request *r = CONTAINER_OF(node, struct service_request, node);
        if (r->step != NULL) {
            net_timer_stop(s->options.loop, &r->timer);
            go_on(r); /* which looks at `closing` */
        }
    }
}

void services_free(struct services *s)
{
    if (s == NULL) {
        return;
    }
    while (!list_empty(&s->requests)) {
        struct service_request *r = CONTAINER_OF(s->requests.next, struct service_request, node);
        trace(TRACE_WARNING, "services", "request %s was never answered", r->id);
        list_remove(&r->node);
        arena_release(&r->arena);
        free(r);
    }
    free(s);
}

static struct bytes header_of(const void *request, const char *name)
{
    return service_header(request, name);
}

struct invocation service_invocation(const struct service_request *r)
{
    return invocation_of(header_of, r);
}
