/* Requests of AWS's clients about identities and keys, as a broker got them. Brokers are not
 * believed: the signature is checked here, with the secrets. */

#include "controller/gateway/requests.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "base/dev_cluster.h"
#include "base/sha256.h"
#include "controller/context/engine.h"
#include "controller/context/rights.h"
#include "controller/gateway/keys.h"
#include "controller/gateway/roles.h"
#include "controller/state/secret/secret.h"
#include "lib/aws/protocol.h"
#include "lib/aws/role_token.h"
#include "lib/aws/sigv4.h"
#include "lib/aws/tree.h"
#include "lib/iam/rights/key_row.h"
#include "lib/iam/rights/parameters.h"
#include "lib/iam/rights/revocation.h"
#include "proto/schema/service.pb-c.h"
#include "proto/schema/site_rules.h"

enum { SKEW_MS = SIGV4_SKEW_DEFAULT_MS };

/* ---- who it is ---- */

struct lookup {
    struct controller *c;
    const char *region, *service;
};

/* Temporary credentials are derived from their owner's key (base/credentials.h). */
static enum sigv4_key session_key_of(const struct lookup *at, const char *access_key,
                                     const char *date, struct bytes text,
                                     uint8_t out[SIGV4_KEY_BYTES],
                                     char principal[SIGV4_PRINCIPAL_BYTES])
{
    struct session_token token;
    char secret[TEMPORARY_SECRET_BYTES];
    uint8_t key[SIGV4_KEY_BYTES];
    if (session_token_parse(text, &token) != STATUS_OK ||
        strcmp(token.access_key, access_key) != 0) {
        return SIGV4_KEY_UNKNOWN;
    }
    if (token.expires_s <= controller_clock_ms(at->c) / 1000) {
        return SIGV4_KEY_EXPIRED;
    }
    enum sigv4_key found =
        keys_signing_key(at->c, token.owner, token.date, watch_settings(at->c->watch)->region,
                         signing_services[SIGNING_KINESIS], key, principal);
    if (found != SIGV4_KEY_FOUND) {
        return found;
    }
    enum status status = session_secret(key, text, secret);
    if (status == STATUS_OK) {
        status = signing_key_derive(bytes_of(secret, TEMPORARY_SECRET_BYTES - 1), date, at->region,
                                    at->service, out);
    }
    secret_wipe(key, sizeof(key));
    secret_wipe(secret, sizeof(secret));
    return status == STATUS_OK ? SIGV4_KEY_FOUND : SIGV4_KEY_UNAVAILABLE;
}

static enum sigv4_key look_up(const char *access_key, const char *date, struct bytes token,
                              uint8_t key[SIGV4_KEY_BYTES], char principal[SIGV4_PRINCIPAL_BYTES],
                              void *data)
{
    const struct lookup *at = data;
    if (role_token_is(token)) {
        return role_signing_key(at->c, access_key, date, at->region, at->service, token, key,
                                principal);
    }
    return token.size == 0
               ? keys_signing_key(at->c, access_key, date, at->region, at->service, key, principal)
               : session_key_of(at, access_key, date, token, key, principal);
}

static bool native_scope(struct session *session, struct session_key_scope *out)
{
    const struct controller *c = ((struct client *)session_data(session))->controller;
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    if (settings == NULL || settings->region[0] == '\0') {
        return false;
    }
    (void)snprintf(out->region, sizeof(out->region), "%s", settings->region);
    sigv4_date(controller_clock_ms(c), out->date);
    out->version = settings->keys_version;
    return true;
}

static enum status native_key(struct session *session, const struct session_user *user,
                              const char *date, struct session_key *out)
{
    struct controller *c = ((struct client *)session_data(session))->controller;
    struct lookup at = {c, watch_settings(c->watch)->region, ACT_AS_CONTROLLER_SERVICE};
    enum sigv4_key found = c->options.secrets == NULL
                               ? SIGV4_KEY_UNKNOWN
                               : look_up(user->access_key, date, session_user_token(user), out->key,
                                         out->principal, &at);
    return found == SIGV4_KEY_FOUND ? STATUS_OK
           : found == SIGV4_KEY_UNAVAILABLE || site_lacks_keys(watch_settings(c->watch))
               ? STATUS_UNAVAILABLE
               : STATUS_DENIED;
}

static void native_note(struct session *session, const struct session_user *user,
                        const char *refusal)
{
    struct controller *c = ((struct client *)session_data(session))->controller;
    if (refusal == NULL) {
        keys_note_use(c, user->access_key, session_user_token(user), "weir");
        return;
    }
    const struct rights_request request = {.account = watch_settings(c->watch)->account_id,
                                           .region = watch_settings(c->watch)->region,
                                           .source = user->source,
                                           .door = session_door(session, &c->options.doors),
                                           .console = user->console,
                                           .now_ms = controller_clock_ms(c)};
    rights_note_unverified(c->engine->rights, request, "weir", bytes_of_string(user->access_key),
                           ACT_AS_REFUSED_CODE, bytes_of_string(refusal));
}

static bool native_is_revoked(struct session *session, const struct certificate *certificate)
{
    struct controller *c = ((struct client *)session_data(session))->controller;
    char source[NET_SOURCE_BYTES];
    if (c->engine->closing || revocation_of_certificate(rights_now(c), certificate) == 0) {
        return false;
    }
    session_source(session, source);
    const struct rights_request request = {.account = watch_settings(c->watch)->account_id,
                                           .region = watch_settings(c->watch)->region,
                                           .source = source,
                                           .now_ms = controller_clock_ms(c)};
    revocation_note(c->engine->rights, request, certificate);
    return true;
}

const struct session_keys controller_session_keys = {native_scope, native_key, native_note,
                                                     native_is_revoked};

static struct bytes bytes_of_binary(ProtobufCBinaryData data)
{
    return bytes_of(data.data, data.len);
}

static struct bytes header(const Weir__ServiceRequest *in, const char *name)
{
    for (size_t i = 0; i < in->n_headers; i++) {
        if (bytes_equal(bytes_of_binary(in->headers[i]->name), bytes_of_string(name))) {
            return bytes_of_binary(in->headers[i]->value);
        }
    }
    return (struct bytes){0};
}

static enum status verify(struct aws_request *r, const Weir__ServiceRequest *in,
                          struct api_error *error)
{
    struct sigv4_header *headers = arena_take(&r->arena, (in->n_headers + 1) * sizeof(*headers));
    struct sigv4_request request = {.method = bytes_of_binary(in->method),
                                    .path = bytes_of_binary(in->path),
                                    .query = bytes_of_binary(in->query),
                                    .headers = headers,
                                    .header_count = (uint32_t)in->n_headers};
    if (headers == NULL) {
        return api_error_of_status(error, STATUS_NO_MEMORY);
    }
    sha256_of(r->body, request.body_hash);
    for (size_t i = 0; i < in->n_headers; i++) {
        headers[i].name = bytes_of_binary(in->headers[i]->name);
        headers[i].value = bytes_of_binary(in->headers[i]->value);
    }
    struct lookup lookup = {.c = r->c, .region = r->region, .service = r->service};
    const struct sigv4_rules rules = {.region = r->region,
                                      .service = r->service,
                                      .any_query = r->protocol == AWS_QUERY && r->body.size == 0,
                                      .now_ms = controller_clock_ms(r->c),
                                      .is_dev = is_dev_cluster(r->c->cluster),
                                      .skew_ms = SKEW_MS,
                                      .lookup = look_up,
                                      .data = &lookup};
    return sigv4_verify(&request, &rules, &r->arena, &r->caller, error);
}

/* Those of KMS. IAM and STS take forms, and write their own. */
static void write_body(const void *request, struct json *out)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    const struct value *input = NULL;
    if (tree_read(&arena, ((const struct aws_request *)request)->body, &input) == STATUS_OK) {
        parameters_write_value(input, out);
    }
}

struct rights_request aws_rights_request(const struct aws_request *r)
{
    return (struct rights_request){.caller = r->who,
                                   .account = r->account,
                                   .region = r->region,
                                   .source = r->source,
                                   .door = r->door.id[0] == '\0' ? NULL : &r->door,
                                   .is_secure = r->is_secure,
                                   .now_ms = controller_clock_ms(r->c),
                                   .user_agent = r->user_agent,
                                   .access_key = r->caller.access_key,
                                   .token = r->caller.token,
                                   .write_parameters = write_body,
                                   .input = r,
                                   .id = r->id};
}

/* Not of the signature: that is the same for two calls within a second, and another for a retry that
 * comes later. */
bool aws_request_token(struct aws_request *r, uint8_t out[DB_REQUEST_BYTES])
{
    uint8_t digest[SHA256_BYTES];
    struct bytes call = r->invocation.size > 0 ? r->invocation : bytes_of_string(r->id);
    struct bytes text =
        arena_format(&r->arena, "%s\n%.*s\n%.*s\n%.*s", r->caller.access_key, PRINT_BYTES(call),
                     PRINT_BYTES(r->operation), (int)r->body.size,
                     r->body.size > 0 ? (const char *)r->body.data : "");
    if (text.data == NULL) {
        return false;
    }
    sha256_of(text, digest);
    memcpy(out, digest, DB_REQUEST_BYTES);
    return true;
}

/* ---- answers ---- */

void aws_answer(struct aws_request *r, uint16_t http_status, struct bytes body)
{
    Weir__ServiceAnswer answer = WEIR__SERVICE_ANSWER__INIT;
    answer.status = http_status;
    answer.body = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)body.data, .len = body.size};
    answer.principal = r->caller.principal;
    reply_message(r->call, &answer.base);
}

static void refuse(struct aws_request *r, const struct aws_fault *fault)
{
    struct buf body = {0};
    if (aws_fault_encode(r->protocol, NULL, fault, r->id, &body) != STATUS_OK) {
        buf_release(&body);
    }
    aws_answer(r, fault->http, buf_bytes(&body));
    buf_release(&body);
}

void aws_refuse(struct aws_request *r, uint16_t http_status, const char *code, const char *text)
{
    refuse(r,
           &(struct aws_fault){.code = code, .text = bytes_of_string(text), .http = http_status});
}

/* ---- the call ---- */

static const struct {
    const char *service;
    void (*handle)(struct aws_request *r);
} services[] = {
    {"sts", sts_requested},
    {"iam", iam_requested},
    {"kms", kms_requested},
};

static void dispatch(struct aws_request *r)
{
    for (size_t i = 0; i < sizeof(services) / sizeof(*services); i++) {
        if (strcmp(r->service, services[i].service) == 0) {
            services[i].handle(r);
            return;
        }
    }
    aws_refuse(r, 400, r->protocol == AWS_QUERY ? "InvalidAction" : "UnknownOperationException",
               "This cluster does not serve this operation.");
}

/* KMS is also served in the regions where a key has a replica. */
static const char *kms_region(struct aws_request *r, struct bytes authorization)
{
    const struct rights *rights = rights_now(r->c);
    for (size_t i = 0; i < rights_count(rights, WEIR__RIGHTS_ROW__KIND__KEY); i++) {
        const char *region =
            key_row_trait(rights_at(rights, WEIR__RIGHTS_ROW__KIND__KEY, i), KEY_ROW_REGION);
        struct bytes scope =
            region[0] == '\0' ? (struct bytes){0} : arena_format(&r->arena, "/%s/kms/", region);
        if (scope.size > 0 && authorization.data != NULL &&
            memmem(authorization.data, authorization.size, scope.data, scope.size) != NULL) {
            return region;
        }
    }
    return r->region;
}

/* A signature, which some clients add, means nothing to this operation. */
static bool is_web_identity(struct aws_request *r, const Weir__ServiceRequest *in)
{
    struct bytes text = r->body.size > 0 ? r->body : bytes_of_binary(in->query);
    return r->protocol == AWS_QUERY && text.size > 0 &&
           memmem(text.data, text.size, WEB_IDENTITY_ACTION, strlen(WEB_IDENTITY_ACTION)) != NULL &&
           form_parse(text, &r->arena, &r->form) == STATUS_OK &&
           bytes_equal(form_get(&r->form, "Action"), bytes_of_string(WEB_IDENTITY_ACTION));
}

static void requested(struct aws_request *r, const Weir__ServiceRequest *in)
{
    char service[16] = "";
    struct api_error error = {0};
    struct bytes scope = sigv4_service(header(in, "authorization"));
    memcpy(service, scope.data == NULL ? (const void *)"" : scope.data,
           scope.size < sizeof(service) ? scope.size : sizeof(service) - 1);
    r->service = service;
    if (strcmp(service, "kms") == 0) {
        r->region = kms_region(r, header(in, "authorization"));
    }
    r->body = bytes_of_binary(in->body);
    r->id = in->id;
    r->source = in->source;
    (void)snprintf(r->door.id, sizeof(r->door.id), "%s", in->endpoint);
    (void)snprintf(r->door.network, sizeof(r->door.network), "%s", in->network);
    r->is_secure = in->is_secure;
    r->user_agent = header(in, "user-agent");
    r->invocation = header(in, "amz-sdk-invocation-id");
    if (!aws_protocol_of(header(in, "smithy-protocol"), header(in, "content-type"), &r->protocol)) {
        r->protocol = AWS_QUERY;
    }
    if (is_web_identity(r, in)) {
        web_identity_requested(r);
        return;
    }
    struct bytes target = header(in, "x-amz-target");
    const uint8_t *dot = target.size == 0 ? NULL : memchr(target.data, '.', target.size);
    enum status status = verify(r, in, &error);
    if (status == STATUS_OK && r->protocol == AWS_QUERY) {
        status = form_parse(r->body.size > 0 ? r->body : bytes_of_binary(in->query), &r->arena,
                            &r->form);
        r->operation = form_get(&r->form, "Action");
    } else if (status == STATUS_OK && dot != NULL) {
        r->operation = bytes_of(dot + 1, target.size - (size_t)(dot + 1 - target.data));
    }
    if (error.exception != 0 || error.text.size > 0) {
        const struct aws_fault fault = aws_fault_of(r->protocol, &error);
        if (fault.http < 500) {
            rights_note_unverified(r->c->engine->rights, aws_rights_request(r), service,
                                   sigv4_access_key(header(in, "authorization")), fault.code,
                                   fault.text);
        }
        refuse(r, &fault);
    } else if (status != STATUS_OK) {
        aws_refuse(r, 400, "ValidationError", "The body is no form.");
    } else if (!rights_signer(r->caller.principal, r->caller.token, &r->arena, &r->who)) {
        aws_refuse(r, 500, "InternalFailure", "The controller is out of memory.");
    } else {
        keys_note_use(r->c, r->caller.access_key, r->caller.token, service);
        (void)snprintf(r->c->engine->by, sizeof(r->c->engine->by), "%s", r->caller.principal);
        r->region = r->caller.region;
        dispatch(r);
    }
}

void handle_service_request(struct controller *c, struct session_call *call,
                            Weir__ServiceRequest *in)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    if (settings == NULL) {
        reply_not_active(c, call);
    } else if (has_cluster_key(c, call)) {
        struct aws_request r = {.c = c,
                                .call = call,
                                .region = settings->region,
                                .account = settings->account_id,
                                .arena.limit = ARENA_REQUEST_LIMIT};
        requested(&r, in);
        arena_release(&r.arena);
    }
}
