/* Signing in through an OpenID Connect provider. The console only obtains the ID token: the controllers
 * verify it, and the role's trust policy decides. */
#include "apps/console/api/shared.h"
#include "apps/console/core/provider.h"
#include "base/minmax.h"
#include "client/admin/token.h"
#include "lib/aws/protocol.h"
#include "lib/oidc/jwt.h"

enum {
    ASSUME_MS = 15000,
    ANSWER_DEPTH = 8,
    HOUR_S = 3600,
    ROLE_S_MAX = 12 * HOUR_S,
    GROUPS_SHOWN = 400
};

static bool require_provider(struct call *call)
{
    if (call->console->config.oidc_issuer[0] == '\0') {
        call_fail(call, FAULT_NOT_FOUND,
                  "this console has no single sign-on: oidc-issuer is not set");
    }
    return call->fault == FAULT_NONE;
}

static void put_callback(struct call *call, struct buf *form)
{
    query_put(call, form, "redirect_uri",
              bytes_of_string(call_format(call, "%s" SSO_CALLBACK, call->console->site.origin)));
}

void handle_sso(struct call *call)
{
    json_nonempty(&call->json, "issuer", call->console->config.oidc_issuer);
}

void handle_sso_begin(struct call *call)
{
    const struct console_config *config = &call->console->config;
    AUTO(buf_release) struct buf query = {0};
    struct provider_endpoints endpoints;
    struct sso_flow flow;
    char secret[TOKEN_BYTES];
    if (!require_provider(call) || !provider_discover(call, &endpoints)) {
        return;
    }
    token_make(secret);
    sso_flow_derive(bytes_of_string(secret), &flow);
    query_put(call, &query, "response_type", bytes_of_string("code"));
    query_put(call, &query, "client_id", bytes_of_string(config->oidc_client_id));
    put_callback(call, &query);
    query_put(call, &query, "scope", bytes_of_string(config->oidc_scopes));
    query_put(call, &query, "state", bytes_of_string(flow.state));
    query_put(call, &query, "nonce", bytes_of_string(flow.nonce));
    query_put(call, &query, "code_challenge", bytes_of_string(flow.challenge));
    query_put(call, &query, "code_challenge_method", bytes_of_string("S256"));
    if (params_number(&call->params, "ask_again", 0) != 0) {
        query_put(call, &query, "prompt", bytes_of_string("login"));
    }
    if (call->fault == FAULT_NONE) {
        json_string(&call->json, "url",
                    call_format(call, "%s%c%s", endpoints.authorization,
                                strchr(endpoints.authorization, '?') != NULL ? '&' : '?',
                                (const char *)query.data));
        json_string(&call->json, "flow", secret);
    }
}

struct person {
    const char *token;
    const char *access_token;  /* with which the controller asks UserInfo by itself; or NULL */
    const struct node *groups; /* may be NULL */
    const char *remark;        /* for a refusal: why UserInfo has given no groups; or "" */
    char name[SSO_NAME_BYTES];
};

/* The controllers write the audit log, and believe only a token. So the console presents the token for
 * a role that cannot exist, and they record its refusal with the person's subject and address. */
static void audit_refusal(struct call *call, const struct person *person)
{
    const struct weir_web_identity_request request = {
        .role_arn = call_format(call, "arn:aws:iam::%s:role/*", call->collector->account),
        .session_name = person->name,
        .token = person->token,
        .source_address = call->source};
    struct weir_rights_answer *answer = NULL;
    struct weir_error unused;
    if (weir_assume_role_with_web_identity(call->collector->options.client, &request, ASSUME_MS,
                                           &answer, &unused) == WEIR_OK) {
        weir_rights_answer_free(answer);
    }
}

static bool roles_need_groups(const struct sso_roles *roles)
{
    for (size_t i = 0; i < roles->count; i++) {
        if (roles->list[i].group.size > 0) {
            return true;
        }
    }
    return false;
}

/* In the code flow, a provider may give the claims of scopes only at UserInfo (OpenID Connect Core,
 * 5.4). If that fails, the person can still get a role that is listed for everybody. */
static void ask_for_groups(struct call *call, const struct provider_endpoints *endpoints,
                           const char *access_token, const struct node *claims,
                           struct person *person)
{
    const char *why = "UserInfo has none either";
    const struct node *info =
        provider_user_info(call, endpoints, access_token, jwt_text(claims, "sub"), &why);
    person->groups = node_get(info, call->console->config.oidc_groups_claim);
    if (person->groups == NULL) {
        person->remark = call_format(call, ", and %s", why);
    }
    if (node_get(info, "email") != NULL && node_get(claims, "email_verified") == NULL) {
        sso_session_name(info, person->name);
    }
}

static bool identify_person(struct call *call, struct person *out)
{
    const struct console_config *config = &call->console->config;
    AUTO(buf_release) struct buf form = {0};
    struct provider_endpoints endpoints;
    struct sso_flow flow;
    struct error error;
    struct jwt jwt;
    sso_flow_derive(params_bytes(&call->params, "flow"), &flow);
    if (!bytes_are(params_bytes(&call->params, "state"), flow.state)) {
        call_fail(call, FAULT_UNAUTHENTICATED, "this sign-in did not begin in this tab: try again");
        return false;
    }
    query_put(call, &form, "grant_type", bytes_of_string("authorization_code"));
    query_put(call, &form, "code", params_bytes(&call->params, "code"));
    put_callback(call, &form);
    query_put(call, &form, "code_verifier", bytes_of_string(flow.verifier));
    const char *access_token = "";
    if (provider_discover(call, &endpoints)) {
        out->token = provider_redeem(call, &endpoints, &form, &access_token);
    }
    if (out->token == NULL) {
        return false;
    }
    const char *why =
        jwt_parse(bytes_of_string(out->token), &call->arena, &jwt, &error) != STATUS_OK
            ? error.text
            : sso_claims_mismatch(jwt.claims, config->oidc_issuer, config->oidc_client_id, &flow);
    if (why != NULL) {
        audit_refusal(call, out);
        call_fail(call, FAULT_UNAUTHENTICATED, "the provider's ID token was rejected: %s", why);
        return false;
    }
    out->groups = node_get(jwt.claims, config->oidc_groups_claim);
    sso_session_name(jwt.claims, out->name);
    if (node_get(jwt.claims, "groups") == NULL && endpoints.user_info[0] != '\0') {
        out->access_token = access_token; /* trust policies do not believe the console */
    }
    if (out->groups == NULL && roles_need_groups(&call->console->sso_roles)) {
        ask_for_groups(call, &endpoints, access_token, jwt.claims, out);
    }
    return call->fault == FAULT_NONE;
}

/* The answer's JSON, also of a refusal. */
static const struct node *present_token(struct call *call, const struct sso_request *request)
{
    AUTO(buf_release) struct buf form = {0};
    struct weir_rights_answer *answer = NULL;
    const struct node *root = NULL;
    struct error error;
    if (sso_request_write(request, &form) != STATUS_OK) {
        call_fail(call, FAULT_UNAVAILABLE, "out of memory");
    } else if (call_ok(call, admin_present_token(call->collector->options.client, buf_bytes(&form),
                                                 call->source, ASSUME_MS, &answer, &call->error)) &&
               node_parse(&call->arena, bytes_of_string(call_format(call, "%s", answer->json)),
                          ANSWER_DEPTH, &root, &error) != STATUS_OK) {
        call_fail(call, FAULT_FAILED, "the controller's response cannot be parsed");
    }
    weir_rights_answer_free(answer);
    return call->fault == FAULT_NONE ? root : NULL;
}

/* NULL without a failed call: the role does not trust this person, or does not exist. */
static const struct node *try_role(struct call *call, const struct person *person, const char *role,
                                   uint64_t *out_expires_ms)
{
    uint64_t life_ms = call->console->config.session_life_ms;
    const struct sso_request request = {
        .role = role_arn(call, call->collector->account, role),
        .session_name = person->name,
        .token = person->token,
        .access_token = person->access_token,
        .duration_s = (uint32_t)min_u64(ROLE_S_MAX, max_u64(HOUR_S, life_ms / 1000))};
    const struct node *answer = present_token(call, &request);
    const struct node *given = node_get(answer, "Credentials");
    const char *code = member_text(call, answer, "Code");
    if (code[0] != '\0' && strcmp(code, "AccessDenied") != 0) {
        call_fail(call, strstr(code, "Token") != NULL ? FAULT_UNAUTHENTICATED : FAULT_FAILED,
                  "the cluster did not accept the sign-in of %s: %s", person->name,
                  member_text(call, answer, "Message"));
    }
    int64_t ends_ms;
    *out_expires_ms = clock_unix_ms() + life_ms;
    if (form_time(bytes_of_string(member_text(call, given, "Expiration")), &ends_ms)) {
        *out_expires_ms = min_u64(*out_expires_ms, (uint64_t)ends_ms);
    }
    return given;
}

static const char *with_item(struct call *call, const char *list, const char *item)
{
    return call_format(call, "%s%s%s", list, list[0] != '\0' ? ", " : "", item);
}

/* `tried` and `others` list the roles that oidc-roles has for the person. */
static void refuse_person(struct call *call, const struct person *person, const char *tried,
                          const char *others)
{
    const char *groups = person->groups == NULL
                             ? call_format(call, "The provider's ID token has no claim '%s'",
                                           call->console->config.oidc_groups_claim)
                             : call_format(call, "Your groups are %.*s",
                                           (int)min_u64(GROUPS_SHOWN, person->groups->source.size),
                                           (const char *)person->groups->source.data);
    const char *why =
        tried[0] != '\0'
            ? call_format(call, "these roles do not trust you, or do not exist: %s", tried)
        : others[0] != '\0' ? call_format(call, "you can choose only among these roles: %s", others)
                            : "oidc-roles has no role for your groups";
    if (tried[0] == '\0') {
        audit_refusal(call, person);
    }
    call_fail(call, FAULT_DENIED, "you signed in as %s, but %s. %s%s", person->name, why, groups,
              person->remark);
}

/* "team/writer" is chosen by that, by "writer" or by its ARN. */
static bool is_chosen(struct call *call, const char *role)
{
    const char *account = call->collector->account, *arn = role_arn(call, account, role);
    const char *chosen = call_copy(call, params_bytes(&call->params, "role")),
               *slash = strrchr(arn, '/');
    return chosen[0] == '\0' || strcmp(role_arn(call, account, chosen), arn) == 0 ||
           (slash != NULL && strcmp(chosen, slash + 1) == 0);
}

const struct node *sso_credentials(struct call *call, uint64_t *out_expires_ms)
{
    const struct sso_roles *roles = &call->console->sso_roles;
    const char *tried = "", *others = "";
    struct person person = {.remark = "", .name = "unknown"};
    if (!require_provider(call) || !call_require_controller(call) ||
        !identify_person(call, &person)) {
        return NULL;
    }
    for (const struct sso_role *one = roles->list; one < roles->list + roles->count; one++) {
        if (one->group.size > 0 && !sso_claim_has(person.groups, one->group)) {
            continue;
        }
        const char *role = call_copy(call, one->role);
        if (!is_chosen(call, role)) {
            others = with_item(call, others, role);
            continue;
        }
        const struct node *given = try_role(call, &person, role, out_expires_ms);
        if (given != NULL || call->fault != FAULT_NONE) {
            return given;
        }
        tried = with_item(call, tried, role);
    }
    refuse_person(call, &person, tried, others);
    return NULL;
}
