/* Signing in and out, and links that sign in. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/console/api/shared.h"
#include "base/minmax.h"
#include "base/trace.h"

enum { CREDENTIALS_S_MIN = 900, START_MS = 4000, START_POLL_MS = 50 };

/* The same whichever part is wrong. */
static void reject(struct call *call)
{
    call_fail(call, FAULT_UNAUTHENTICATED,
              "the access key ID or the secret is wrong, or the key is disabled");
}

static void credentials_wipe(struct user_credentials *credentials)
{
    explicit_bzero(credentials, sizeof(*credentials));
}

/* False: something is too long. */
static bool credentials_set(struct user_credentials *out, const char *id, const char *secret,
                            const char *token)
{
    return snprintf(out->id, sizeof(out->id), "%s", id) < (int)sizeof(out->id) &&
           snprintf(out->secret, sizeof(out->secret), "%s", secret) < (int)sizeof(out->secret) &&
           snprintf(out->token, sizeof(out->token), "%s", token) < (int)sizeof(out->token);
}

/* Waits for the collector if the console has just started. NULL: the call has failed. */
static const char *region_of(struct call *call)
{
    for (uint64_t until_ms = clock_steady_ms() + START_MS; clock_steady_ms() < until_ms;
         clock_sleep_ms(START_POLL_MS)) {
        LOCKED(&call->collector->lock);
        if (call->collector->region[0] != '\0') {
            return call->collector->region;
        }
    }
    call_fail(
        call, FAULT_UNAVAILABLE,
        "nobody can sign in yet: the console has not reached a controller since it started, "
        "so it knows no broker that could verify a key. Its log says why, and it keeps trying");
    return NULL;
}

static bool derive_credentials(struct call *call, struct user_credentials *out)
{
    const char *id = (const char *)params_bytes(&call->params, "access_key_id").data;
    const char *secret = (const char *)params_bytes(&call->params, "secret_access_key").data;
    const char *token = (const char *)params_bytes(&call->params, "session_token").data;
    const char *region = region_of(call);
    uint64_t life_ms = call->console->config.session_life_ms;
    struct weir_key_session made = {0};
    out->expires_ms = clock_unix_ms() + life_ms;
    bool is_good =
        region != NULL &&
        (token[0] != '\0'
             ? credentials_set(out, id, secret, token)
             : weir_key_session_make(id, secret, region,
                                     (uint32_t)max_u64(CREDENTIALS_S_MIN, life_ms / 1000), &made,
                                     &call->error) == WEIR_OK &&
                   credentials_set(out, made.id, made.secret, made.token));
    explicit_bzero(&made, sizeof(made));
    if (!is_good) {
        reject(call);
    }
    return is_good;
}

static struct user_session *prove(struct call *call, const struct user_credentials *credentials)
{
    struct user_session *session = NULL;
    enum weir_status status =
        user_session_open(&call->console->connection, credentials, call->source,
                          collector_brokers(call->collector, &call->arena), &session, &call->error);
    if (status == WEIR_DENIED || status == WEIR_INVALID) {
        reject(call);
    }
    return call_ok(call, status) ? session : NULL;
}

static const struct node *request_role(struct call *call, const struct user_session *user,
                                       const char *arn)
{
    AUTO(buf_release) struct buf form = {0};
    const char *name = user->identity->name, *slash = strrchr(name, '/');
    query_put(call, &form, "Action", bytes_of_string("AssumeRole"));
    query_put(call, &form, "RoleArn", bytes_of_string(arn));
    query_put(call, &form, "RoleSessionName", bytes_of_string(slash != NULL ? slash + 1 : name));
    return node_get(iam_request(call, user->client, &form), "Credentials");
}

static const char *role_name(const char *role)
{
    return role + (strncmp(role, "role/", 5) == 0 ? 5 : strspn(role, "/"));
}

const char *role_arn(struct call *call, const char *account, const char *role)
{
    return strncmp(role, "arn:", 4) == 0
               ? role
               : arn_new(&call->arena, (struct arn_scope){"", account}, ARN_ROLE, role_name(role));
}

/* A role's path is looked up only after a denial, because few users may call GetRole. NULL: the call
 * has failed. */
static const struct node *role_credentials(struct call *call, const struct user_session *user,
                                           const char *role)
{
    const char *arn = role_arn(call, user->identity->account, role);
    role = role_name(role);
    const struct node *given = request_role(call, user, arn);
    if (call->fault != FAULT_DENIED || strchr(role, '/') != NULL) {
        return given;
    }
    const char *denial = call->message;
    call->fault = FAULT_NONE;
    const char *found = iam_find_arn(call, user->client, "Role", role);
    if (found != NULL && strcmp(found, arn) != 0) {
        return request_role(call, user, found);
    }
    call_fail(call, FAULT_DENIED, "%s%s", denial,
              found == NULL ? " If the role has a path, enter PATH/NAME or its ARN." : "");
    return NULL;
}

/* `given` is STS's Credentials, or NULL if the call has failed. */
static struct user_session *open_role(struct call *call, const struct node *given,
                                      uint64_t expires_ms)
{
    AUTO(credentials_wipe) struct user_credentials credentials = {.expires_ms = expires_ms};
    if (given == NULL || !credentials_set(&credentials, member_text(call, given, "AccessKeyId"),
                                          member_text(call, given, "SecretAccessKey"),
                                          member_text(call, given, "SessionToken"))) {
        call_fail(call, FAULT_FAILED, "STS gave no usable credentials");
        return NULL;
    }
    return prove(call, &credentials);
}

/* For an hour, which every role allows. */
static struct user_session *assume_role(struct call *call, const struct user_session *user,
                                        const char *role)
{
    uint64_t expires_ms = min_u64(user->credentials.expires_ms, clock_unix_ms() + HOUR_MS);
    return open_role(call, role_credentials(call, user, role), expires_ms);
}

static struct user_session *open_by_provider(struct call *call)
{
    uint64_t expires_ms = 0;
    const struct node *given = region_of(call) != NULL ? sso_credentials(call, &expires_ms) : NULL;
    struct user_session *session = open_role(call, given, expires_ms);
    if (session != NULL) {
        user_session_mark_personal(session);
    }
    return session;
}

static struct user_session *open_session(struct call *call)
{
    AUTO(credentials_wipe) struct user_credentials credentials = {0};
    struct bytes code = params_bytes(&call->params, "code"),
                 role = params_bytes(&call->params, "role");
    if (code.size > 0 && !sessions_take_link(&call->console->sessions, code, &credentials)) {
        call_fail(
            call, FAULT_UNAUTHENTICATED,
            "this link was already used or has expired: 'weirctl console link' prints a new one");
        return NULL;
    }
    struct user_session *user =
        code.size > 0 || derive_credentials(call, &credentials) ? prove(call, &credentials) : NULL;
    if (user == NULL || role.size == 0) {
        return user;
    }
    struct user_session *assumed = assume_role(call, user, (const char *)role.data);
    user_session_free(user);
    return assumed;
}

static bool may_try(struct call *call)
{
    LOCKED(&call->console->sessions.lock);
    return throttle_take(&call->console->sessions.throttle, call->source, clock_steady_ms());
}

/* NULL: the call has failed. */
static struct user_session *authenticate(struct call *call)
{
    if (!may_try(call)) {
        call_fail(call, FAULT_TOO_MANY,
                  "too many failed sign-ins from this address: wait a minute");
        return NULL;
    }
    bool is_by_provider = params_bytes(&call->params, "flow").size > 0;
    struct user_session *session = is_by_provider ? open_by_provider(call) : open_session(call);
    if (is_by_provider && session == NULL) {
        trace(TRACE_WARNING, "console", "single sign-on from %s: %s", call->source, call->message);
    }
    if (call->fault == FAULT_UNAUTHENTICATED) {
        trace(TRACE_WARNING, "console", "a sign-in from %s failed", call->source);
    } else {
        LOCKED(&call->console->sessions.lock);
        throttle_refund(&call->console->sessions.throttle, call->source, clock_steady_ms());
    }
    return session;
}

static void set_cookie(struct call *call, const char *value)
{
    const struct site *site = &call->console->site;
    call->cookie =
        call_format(call, "%s=%s; Path=/; HttpOnly; SameSite=Strict%s%s", site->cookie, value,
                    site->is_secure ? "; Secure" : "", value[0] == '\0' ? "; Max-Age=0" : "");
}

void handle_sign_in(struct call *call)
{
    struct user_session *session = authenticate(call);
    if (session == NULL) {
        return;
    }
    if (call->session != NULL) {
        call->session->has_ended = true;
        call->session->calls--;
        call->session = NULL;
    }
    sessions_add(&call->console->sessions, session);
    trace(TRACE_INFO, "console", "%s signed in from %s", session->identity->arn, call->source);
    call->session = session;
    set_cookie(call, session->id);
    handle_session(call);
}

void handle_sign_out(struct call *call)
{
    call->session->has_ended = true;
    set_cookie(call, "");
}

void handle_link(struct call *call)
{
    struct user_session *session = authenticate(call);
    char code[TOKEN_BYTES];
    if (session != NULL) {
        sessions_add_link(&call->console->sessions, session, code);
        json_string(&call->json, "url",
                    call_format(call, "%s/#login=%s", call->console->site.origin, code));
        json_number(&call->json, "expires_ms",
                    min_u64(clock_unix_ms() + LINK_MS, session->credentials.expires_ms));
        user_session_free(session);
    }
}

void features_write(const struct collector *collector, struct json *json)
{
    json_object_begin(json, "features");
    json_bool(json, "queues", collector->has_queues);
    json_bool(json, "topics", collector->has_topics);
    json_object_end(json);
}

void handle_session(struct call *call)
{
    const struct user_session *session = call->session;
    struct json *json = &call->json;
    json_string(json, "user", session->identity->name);
    json_string(json, "arn", session->identity->arn);
    json_string(json, "account", session->identity->account);
    json_string(json, "region", session->identity->region);
    json_string(json, "csrf", session->csrf);
    json_number(json, "expires_ms", session->credentials.expires_ms);
    json_bool(json, "read_only", call->console->config.read_only);
    json_string(json, "version", WEIR_VERSION);
    json_nonempty(json, "endpoint", call->console->config.api_endpoint);
    json_nonempty(json, "sign_out_url",
                  session->is_from_provider ? call->console->config.oidc_sign_out_url : "");
    LOCKED(&call->collector->lock);
    features_write(call->collector, json);
}
