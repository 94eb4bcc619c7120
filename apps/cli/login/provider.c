/* The provider's endpoints, as a client uses them in every flow. */
#include "apps/cli/login/steps.h"
#include "base/cleanup.h"
#include "base/text_file.h"
#include "base/url.h"
#include "lib/oidc/jwt.h"

#define DEFAULT_SCOPES "openid profile email"

static bool is_https(const char *url)
{
    return strncmp(url, OIDC_SCHEME, strlen(OIDC_SCHEME)) == 0;
}

bool provider_find(struct login *login)
{
    const char *issuer = login->value[LOGIN_ISSUER];
    int size = (int)strlen(issuer);
    if (!is_https(issuer)) {
        return LOGIN_FAIL(login, STATUS_INVALID, "--issuer must begin with " OIDC_SCHEME);
    }
    struct https_request request = {.url =
                                        login_format(login, "%.*s/.well-known/openid-configuration",
                                                     size - (issuer[size - 1] == '/'), issuer)};
    if (!https_ask(login, &request)) {
        return false;
    }
    const char *named = login_member(login, request.reply, "issuer");
    if (request.status != 200 || named[0] == '\0') {
        return LOGIN_FAIL(login, request.status >= 500 ? STATUS_UNAVAILABLE : STATUS_INVALID,
                          "the provider has no discovery document at %s (HTTP %ld)", request.url,
                          request.status);
    }
    login->discovery = request.reply;
    return strcmp(named, issuer) == 0 ||
           LOGIN_FAIL(login, STATUS_INVALID, "the provider calls itself %s: give that as --issuer",
                      named);
}

const char *provider_endpoint(struct login *login, const char *name)
{
    const char *url = login_member(login, login->discovery, name);
    return is_https(url) ? url : "";
}

static bool provider_lists(const struct login *login, const char *list, const char *item)
{
    return sso_claim_has(node_get(login->discovery, list), bytes_of_string(item));
}

/* Most providers give a refresh token only for offline_access, and some refuse that scope. */
const char *provider_scopes(struct login *login)
{
    if (login->value[LOGIN_SCOPES][0] != '\0') {
        return login->value[LOGIN_SCOPES];
    }
    return provider_lists(login, "scopes_supported", "offline_access") ? DEFAULT_SCOPES
               " offline_access"
                                                                       : DEFAULT_SCOPES;
}

/* Keycloak lists offline_access for all. It answers invalid_scope if the client lacks that scope, and
 * not_allowed if the person lacks that role. */
bool provider_drop_offline_access(struct login *login)
{
    bool may_be_cause = login->value[LOGIN_SCOPES][0] == '\0' &&
                        (strcmp(login->refusal, "invalid_scope") == 0 ||
                         strcmp(login->refusal, "not_allowed") == 0) &&
                        provider_lists(login, "scopes_supported", "offline_access");
    if (may_be_cause) {
        login->value[LOGIN_SCOPES] = DEFAULT_SCOPES;
    }
    return may_be_cause;
}

static const char *take_text(struct login *login, enum status status, struct buf *text)
{
    login->arena.failed = login->arena.failed || status != STATUS_OK;
    const char *copy =
        text->size == 0 ? "" : login_format(login, "%.*s", (int)text->size, (char *)text->data);
    buf_release(text);
    return copy;
}

const char *provider_form(struct login *login, const struct sso_field *fields, size_t count)
{
    struct buf form = {0};
    return take_text(login, sso_form_write(fields, count, &form), &form);
}

static const char *percent_encoded(struct login *login, const char *text)
{
    struct buf encoded = {0};
    return take_text(login, url_encode(bytes_of_string(text), false, &encoded), &encoded);
}

/* RFC 6749, 2.3.1: the ID and the secret are encoded for Basic authentication too. */
static bool identify_client(struct login *login, const char *form, struct https_request *request)
{
    static const char methods[] = "token_endpoint_auth_methods_supported";
    const char *path = login->value[LOGIN_CLIENT_SECRET_FILE], *id = login->value[LOGIN_CLIENT_ID];
    AUTO(text_file_free)
    char *secret = path[0] == '\0' ? NULL : text_file_read(path, &login->error);
    if (secret == NULL && path[0] != '\0') {
        return false;
    }
    if (secret != NULL) {
        secret[strcspn(secret, "\r\n")] = '\0';
    }
    bool is_basic = secret != NULL && (provider_lists(login, methods, "client_secret_basic") ||
                                       !provider_lists(login, methods, "client_secret_post"));
    if (is_basic) {
        request->user = percent_encoded(login, id);
        request->password = percent_encoded(login, secret);
    }
    request->form = login_format(
        login, "%s&%s", form,
        PROVIDER_FORM(login, {"client_id", id}, {"client_secret", is_basic ? NULL : secret}));
    return true;
}

bool provider_post(struct login *login, const char *endpoint, const char *form,
                   struct https_request *out)
{
    *out = (struct https_request){.url = provider_endpoint(login, endpoint)};
    if (out->url[0] == '\0') {
        return LOGIN_FAIL(login, STATUS_UNSUPPORTED, "the provider has no https %s", endpoint);
    }
    if (!identify_client(login, form, out) || !https_ask(login, out)) {
        return false;
    }
    const char *code = login_member(login, out->reply, "error"),
               *description = login_member(login, out->reply, "error_description");
    login->refusal = code;
    bool may_pass = out->status >= 500 || out->status == 429;
    return out->status == 200 || LOGIN_FAIL(login, may_pass ? STATUS_UNAVAILABLE : STATUS_DENIED,
                                            "the provider answers HTTP %ld%s%s%s%s", out->status,
                                            code[0] != '\0' ? ", " : "", code,
                                            description[0] != '\0' ? ": " : "", description);
}

bool provider_take_tokens(struct login *login, const struct node *reply,
                          const struct sso_flow *flow)
{
    const char *refresh_token = login_member(login, reply, "refresh_token");
    struct error error;
    struct jwt jwt;
    login->id_token = login_member(login, reply, "id_token");
    if (login->id_token[0] == '\0') {
        return LOGIN_FAIL(login, STATUS_DENIED,
                          "the provider gave no ID token, which needs the scope openid");
    }
    const char *why =
        jwt_parse(bytes_of_string(login->id_token), &login->arena, &jwt, &error) != STATUS_OK
            ? error.text
            : sso_claims_mismatch(jwt.claims, login->value[LOGIN_ISSUER],
                                  login->value[LOGIN_CLIENT_ID], flow);
    if (why != NULL) {
        return LOGIN_FAIL(login, STATUS_DENIED, "the provider's ID token was rejected: %s", why);
    }
    sso_session_name(jwt.claims, login->session_name);
    bool needs_user_info = node_get(jwt.claims, "groups") == NULL &&
                           provider_endpoint(login, "userinfo_endpoint")[0] != '\0';
    login->access_token = needs_user_info ? login_member(login, reply, "access_token") : NULL;
    if (refresh_token[0] != '\0') {
        login->value[LOGIN_REFRESH_TOKEN] = refresh_token;
    }
    return true;
}
