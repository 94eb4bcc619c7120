/* The steps of signing in and of renewing. Functions block. Those that return false or NULL have set the
 * login's `error`. */
#pragma once

#include "apps/cli/login/login.h"
#include "lib/oidc/flow.h"

/* The lines of a profile that a login reads and writes. */
enum login_key {
    LOGIN_BOOTSTRAP,
    LOGIN_CA,
    LOGIN_ISSUER,
    LOGIN_CLIENT_ID,
    LOGIN_CLIENT_SECRET_FILE,
    LOGIN_PROVIDER_CA,
    LOGIN_SCOPES,
    LOGIN_PORT,
    LOGIN_ROLE,
    LOGIN_DURATION, /* in seconds */
    /* Signing out removes these. */
    LOGIN_ACCESS_KEY_ID,
    LOGIN_SECRET_ACCESS_KEY,
    LOGIN_SESSION_TOKEN,
    LOGIN_EXPIRES, /* in Unix seconds, by this machine's clock */
    LOGIN_REFRESH_TOKEN,
    LOGIN_KEYS
};

struct login {
    struct arena arena;            /* of all texts */
    const char *name;              /* of the profile */
    const char *other_lines;       /* of the profile */
    const char *value[LOGIN_KEYS]; /* "": none */
    const struct node *discovery;  /* the provider's document */
    const char *id_token;
    const char *access_token; /* if the ID token has no groups, and UserInfo may; else NULL */
    char session_name[SSO_NAME_BYTES];
    const char *arn;     /* of the role's session */
    const char *refusal; /* the provider's last error code, such as "invalid_scope"; or "" */
    struct error error;
};

/* ---- saved.c ---- */

/* `text` is the profile's, or NULL for a new one. */
void login_open(struct login *login, const char *name, const char *text);
void login_release(struct login *login);
bool login_save(struct login *login);
/* Excludes other processes that change a login, since a refresh token may work only once. Closing the
 * descriptor ends that. -1: there are no locks here. */
int login_lock(void);

/* In the arena; "" when out of memory, which login_save() notices. */
const char *login_format(struct login *login, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* A member that is a string without control characters; else "". */
const char *login_member(struct login *login, const struct node *object, const char *name);
#define LOGIN_FAIL(login, ...) ((void)error_set(&(login)->error, __VA_ARGS__), false)

/* ---- https.c ---- */

struct https_request {
    const char *url;
    const char *form;            /* NULL: GET */
    const char *user, *password; /* NULL: no Basic authentication */
    long status;
    const struct node *reply; /* NULL: the response is no JSON */
};
/* False: no response has come. */
bool https_ask(struct login *login, struct https_request *request);

/* ---- provider.c ---- */

bool provider_find(struct login *login);
/* The https URL that the discovery document has under this name; else "". */
const char *provider_endpoint(struct login *login, const char *name);
const char *provider_scopes(struct login *login);
/* After a failed sign-in: whether the default scopes may be the cause. If so, the login goes without
 * offline_access from now on. */
bool provider_drop_offline_access(struct login *login);
/* A form or query. */
const char *provider_form(struct login *login, const struct sso_field *fields, size_t count);
#define PROVIDER_FORM(login, ...)                                 \
    provider_form(login, (const struct sso_field[]){__VA_ARGS__}, \
                  sizeof((const struct sso_field[]){__VA_ARGS__}) / sizeof(struct sso_field))
/* Posts the form to that endpoint as the login's client. False unless the status is 200. */
bool provider_post(struct login *login, const char *endpoint, const char *form,
                   struct https_request *out);
/* Takes the tokens from a response of the token endpoint. `flow` as in sso_claims_mismatch(). */
bool provider_take_tokens(struct login *login, const struct node *reply,
                          const struct sso_flow *flow);

/* ---- browser.c, device.c: a person signs in, until a time on clock_steady_ms() ---- */

bool browser_sign_in(struct login *login, const struct sso_flow *flow, uint64_t until_ms);
bool device_sign_in(struct login *login, const struct sso_flow *flow, uint64_t until_ms);

/* ---- exchange.c ---- */

/* Gives the ID token to the active controller, and takes the role's credentials. */
bool exchange_token(struct login *login);
