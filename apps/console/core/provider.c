#include "apps/console/core/provider.h"

#include <stdio.h>

#include "apps/console/request/sso.h"
#include "base/url.h"
#include "lib/objects/trust.h"
#include "lib/oidc/jwt.h"

/* Half of the threads for sign-ins stay free for keys while the provider hangs. */
enum { REQUESTS_MAX = 16, REQUEST_MS = 8000, REPLY_BYTES_MAX = 256 * 1024, REPLY_DEPTH = 16 };

struct provider_request {
    const char *url;
    const char *form;            /* NULL: GET */
    const char *user, *password; /* NULL: no Basic authentication */
    const char *bearer;          /* an access token; or NULL */
    bool is_optional;            /* if the provider cannot be reached, only `why` says so */
    long status;
    struct buf reply;
    char why[CURL_ERROR_SIZE];
};

static size_t on_reply_bytes(const char *data, size_t size, size_t count, void *context)
{
    struct buf *reply = context;
    size *= count;
    return reply->size + size <= REPLY_BYTES_MAX && buf_append(reply, data, size) == STATUS_OK
               ? size
               : 0;
}

static CURLcode perform(const struct console_config *config, struct provider_request *request)
{
    CURL *curl = curl_easy_init();
    CURLcode code = CURLE_OUT_OF_MEMORY;
    if (curl != NULL &&
        trust_apply(curl, (struct trust){.file = config->oidc_ca_file}) == STATUS_OK) {
        (void)curl_easy_setopt(curl, CURLOPT_URL, request->url);
        (void)curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "https");
        (void)curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
        (void)curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)REQUEST_MS);
        (void)curl_easy_setopt(curl, CURLOPT_USERAGENT, "weir-console/" WEIR_VERSION);
        (void)curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, request->why);
        (void)curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_reply_bytes);
        (void)curl_easy_setopt(curl, CURLOPT_WRITEDATA, &request->reply);
        (void)curl_easy_setopt(curl, CURLOPT_USERNAME, request->user);
        (void)curl_easy_setopt(curl, CURLOPT_PASSWORD, request->password);
        if (request->bearer != NULL) {
            (void)curl_easy_setopt(curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
            (void)curl_easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, request->bearer);
        }
        if (request->form != NULL) {
            (void)curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request->form);
        }
        code = curl_easy_perform(curl);
        (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &request->status);
    }
    curl_easy_cleanup(curl);
    return code;
}

/* The reply's JSON, whatever its status. NULL: it has none, or the call has failed. */
static const struct node *ask_provider(struct call *call, struct provider_request *request)
{
    const struct node *root = NULL;
    struct error error;
    if (!quota_take(&call->console->provider_requests, REQUESTS_MAX)) {
        call_fail(call, FAULT_TOO_MANY,
                  "too many sign-ins are waiting for the provider: try again in a moment");
        return NULL;
    }
    CURLcode code = perform(&call->console->config, request);
    call->console->provider_requests--;
    const struct bytes body = arena_copy(&call->arena, buf_bytes(&request->reply));
    if (code != CURLE_OK && request->is_optional) {
        request->status = 0;
    } else if (code != CURLE_OK) {
        call_fail(call, FAULT_FAILED, "the console cannot reach the provider at %s: %s%s",
                  request->url, request->why[0] != '\0' ? request->why : curl_easy_strerror(code),
                  code == CURLE_PEER_FAILED_VERIFICATION ? ". A private CA belongs in oidc-ca-file"
                                                         : "");
    } else if (request->bearer != NULL) {
        root = jwt_read_user_info(body, &call->arena);
    } else if (node_parse(&call->arena, body, REPLY_DEPTH, &root, &error) != STATUS_OK) {
        root = NULL;
    }
    buf_release(&request->reply);
    return root;
}

static const char *reply_text(struct call *call, const struct node *reply, const char *name)
{
    const struct node *member = node_get(reply, name);
    return member != NULL && member->kind == NODE_STRING ? call_copy(call, member->text) : "";
}

bool provider_discover(struct call *call, struct provider_endpoints *out)
{
    const char *issuer = call->console->config.oidc_issuer;
    int size = (int)strlen(issuer);
    struct provider_request request = {
        .url = call_format(call, "%.*s/.well-known/openid-configuration",
                           size - (issuer[size - 1] == '/'), issuer)};
    const struct node *reply = ask_provider(call, &request);
    const struct node *methods = node_get(reply, "token_endpoint_auth_methods_supported");
    const char *named = reply_text(call, reply, "issuer");
    *out = (struct provider_endpoints){
        .authorization = reply_text(call, reply, "authorization_endpoint"),
        .token = reply_text(call, reply, "token_endpoint"),
        .user_info = reply_text(call, reply, "userinfo_endpoint"),
        .takes_basic = sso_claim_has(methods, bytes_of_string("client_secret_basic")) ||
                       !sso_claim_has(methods, bytes_of_string("client_secret_post"))};
    if (request.status != 200 || named[0] == '\0') {
        call_fail(call, FAULT_FAILED,
                  "the provider has no discovery document at %s (HTTP %ld): check oidc-issuer",
                  request.url, request.status);
    } else if (strcmp(named, issuer) != 0) {
        call_fail(call, FAULT_FAILED, "the provider calls itself %.300s, but oidc-issuer is %s",
                  named, issuer);
    } else if (strncmp(out->authorization, "https://", 8) != 0 ||
               strncmp(out->token, "https://", 8) != 0) {
        call_fail(call, FAULT_FAILED, "%s names no https authorization_endpoint and token_endpoint",
                  request.url);
    }
    return call->fault == FAULT_NONE;
}

enum status provider_read_secret(const struct console_config *config,
                                 char out[PROVIDER_SECRET_BYTES], struct error *error)
{
    const char *path = config->oidc_client_secret_file;
    out[0] = '\0';
    if (path[0] == '\0') {
        return STATUS_OK;
    }
    FILE *file = fopen(path, "re");
    bool is_read = file != NULL && fgets(out, PROVIDER_SECRET_BYTES, file) != NULL;
    if (file != NULL) {
        (void)fclose(file);
    }
    size_t size = is_read ? strcspn(out, "\r\n") : 0;
    out[size] = '\0';
    return size > 0 && size < PROVIDER_SECRET_BYTES - 1
               ? STATUS_OK
               : error_set(
                     error, STATUS_INVALID,
                     "oidc-client-secret-file: %s must be readable, with the secret on its first line",
                     path);
}

static const char *form_encoded(struct call *call, const char *text)
{
    AUTO(buf_release) struct buf encoded = {0};
    if (url_encode(bytes_of_string(text), false, &encoded) != STATUS_OK) {
        call_fail(call, FAULT_UNAVAILABLE, "out of memory");
    }
    return encoded.size > 0 ? call_copy(call, bytes_of(encoded.data, encoded.size)) : "";
}

const char *provider_redeem(struct call *call, const struct provider_endpoints *endpoints,
                            const struct buf *form, const char **out_access_token)
{
    char plain[PROVIDER_SECRET_BYTES];
    struct error error;
    if (provider_read_secret(&call->console->config, plain, &error) != STATUS_OK) {
        call_fail(call, FAULT_FAILED, "%s", error.text);
        return NULL;
    }
    /* RFC 6749, 2.3.1: both are encoded for Basic authentication too. */
    const char *id = form_encoded(call, call->console->config.oidc_client_id),
               *secret = form_encoded(call, plain);
    struct provider_request request = {.url = endpoints->token, .form = (const char *)form->data};
    if (secret[0] != '\0' && endpoints->takes_basic) {
        request.user = id;
        request.password = secret;
    } else {
        request.form = call_format(call, "%s&client_id=%s%s%s", request.form, id,
                                   secret[0] != '\0' ? "&client_secret=" : "", secret);
    }
    const struct node *reply = call->fault == FAULT_NONE ? ask_provider(call, &request) : NULL;
    const char *token = reply_text(call, reply, "id_token"),
               *code = reply_text(call, reply, "error");
    *out_access_token = call_copy(call, jwt_text(reply, "access_token"));
    const char *description = reply_text(call, reply, "error_description");
    if (request.status != 200) {
        call_fail(
            call, request.status / 100 == 4 ? FAULT_UNAUTHENTICATED : FAULT_FAILED,
            "the provider did not accept the code (HTTP %ld%s%.60s%s%.300s). Try again; if it repeats, an "
            "administrator should check oidc-client-id and its secret",
            request.status, code[0] != '\0' ? ", " : "", code, description[0] != '\0' ? ": " : "",
            description);
    } else if (token[0] == '\0') {
        call_fail(call, FAULT_FAILED,
                  "the provider gave no ID token: allow the client the scope openid");
    }
    return call->fault == FAULT_NONE ? token : NULL;
}

const struct node *provider_user_info(struct call *call, const struct provider_endpoints *endpoints,
                                      const char *access_token, struct bytes subject,
                                      const char **out_why)
{
    struct provider_request request = {
        .url = endpoints->user_info, .bearer = access_token, .is_optional = true};
    if (request.url[0] == '\0' || access_token[0] == '\0') {
        *out_why = "the provider offers no UserInfo";
        return NULL;
    }
    const struct node *reply = ask_provider(call, &request);
    if (request.status == 0) {
        *out_why = call_format(call, "UserInfo cannot be reached: %s", request.why);
    } else if (request.status != 200) {
        *out_why = call_format(call, "UserInfo answers with HTTP %ld", request.status);
    } else if (!sso_claim_has(node_get(reply, "sub"), subject)) {
        *out_why = "UserInfo's answer is not about the token's subject";
    } else {
        return reply;
    }
    return NULL;
}
