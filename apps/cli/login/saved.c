/* A login in its profile, and the renewal of its credentials. */
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>

#include <weir/identity.h>

#include "apps/cli/login/steps.h"
#include "apps/cli/profile/file.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/split.h"
#include "base/text_file.h"
#include "base/thread.h"
#include "lib/oidc/jwt.h"

enum {
    RENEW_BEFORE_S = 5 * 60, /* a third of the shortest session */
    KEEPER_LOOK_MS = 5000,   /* at the wall clock, which also runs while the machine sleeps */
    KEEPER_RETRY_MS = 30 * 1000,
};

static const char *const login_keys[LOGIN_KEYS] = {
    [LOGIN_BOOTSTRAP] = "bootstrap",
    [LOGIN_CA] = "ca",
    [LOGIN_ISSUER] = "issuer",
    [LOGIN_CLIENT_ID] = "client-id",
    [LOGIN_CLIENT_SECRET_FILE] = "client-secret-file",
    [LOGIN_PROVIDER_CA] = "provider-ca",
    [LOGIN_SCOPES] = "scopes",
    [LOGIN_PORT] = "port",
    [LOGIN_ROLE] = "role",
    [LOGIN_DURATION] = "duration",
    [LOGIN_ACCESS_KEY_ID] = "access-key-id",
    [LOGIN_SECRET_ACCESS_KEY] = "secret-access-key",
    [LOGIN_SESSION_TOKEN] = "session-token",
    [LOGIN_EXPIRES] = "expires",
    [LOGIN_REFRESH_TOKEN] = "refresh-token",
};

const char *login_format(struct login *login, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    struct bytes text = arena_format_list(&login->arena, format, arguments);
    va_end(arguments);
    return text.data == NULL ? "" : (const char *)text.data;
}

static const char *login_copy(struct login *login, struct bytes text)
{
    return text.size == 0 ? ""
                          : login_format(login, "%.*s", (int)text.size, (const char *)text.data);
}

const char *login_member(struct login *login, const struct node *object, const char *name)
{
    return login_copy(login, jwt_text(object, name));
}

/* ---- the profile ---- */

bool login_is_in(const char *profile)
{
    return text_file_value(profile, "", login_keys[LOGIN_ISSUER]).size > 0;
}

void login_open(struct login *login, const char *name, const char *text)
{
    *login = (struct login){.name = name, .other_lines = "", .refusal = ""};
    for (size_t i = 0; i < LOGIN_KEYS; i++) {
        login->value[i] = login_copy(login, text_file_value(text, "", login_keys[i]));
    }
    for (struct bytes rest = bytes_of_string(text == NULL ? "" : text); rest.size > 0;) {
        const char *line = login_copy(login, bytes_split(&rest, '\n'));
        bool is_other = true;
        for (size_t i = 0; i < LOGIN_KEYS; i++) {
            is_other = is_other && text_file_value(line, "", login_keys[i]).data == NULL;
        }
        if (is_other) {
            login->other_lines = login_format(login, "%s%s\n", login->other_lines, line);
        }
    }
}

void login_release(struct login *login)
{
    arena_release(&login->arena);
}

bool login_save(struct login *login)
{
    const char *text = "";
    for (size_t i = 0; i < LOGIN_KEYS; i++) {
        if (login->value[i][0] != '\0') {
            text = login_format(login, "%s%s = %s\n", text, login_keys[i], login->value[i]);
        }
    }
    text = login_format(login, "%s%s", text, login->other_lines);
    return login->arena.failed ? LOGIN_FAIL(login, STATUS_NO_MEMORY, "out of memory")
                               : profile_write(login->name, text, &login->error) == STATUS_OK;
}

int login_lock(void)
{
    char path[PATH_MAX];
    profile_config_path("", "login.lock", path);
    AUTO(close_fd) int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    return fd >= 0 && flock(fd, LOCK_EX) == 0 ? take_fd(&fd) : -1;
}

/* ---- renewing ---- */

static int64_t seconds_left(const char *text)
{
    struct bytes expires = text_file_value(text, "", login_keys[LOGIN_EXPIRES]);
    return (expires.size == 0 ? 0 : strtoll((const char *)expires.data, NULL, 10)) -
           (int64_t)(clock_unix_ms() / 1000);
}

static bool post_refresh(struct login *login, const char *scopes, struct https_request *out)
{
    return provider_post(login, "token_endpoint",
                         PROVIDER_FORM(login, {"grant_type", "refresh_token"},
                                       {"refresh_token", login->value[LOGIN_REFRESH_TOKEN]},
                                       {"scope", scopes}),
                         out);
}

/* Okta leaves the groups out unless the scopes are named again. A provider that has granted fewer
 * refuses that, and without scopes it gives those that it has granted (RFC 6749, 6). */
static bool ask_for_refresh(struct login *login, struct https_request *out)
{
    return post_refresh(login, provider_scopes(login), out) ||
           ((strcmp(login->refusal, "invalid_scope") == 0 ||
             strcmp(login->refusal, "invalid_request") == 0) &&
            post_refresh(login, NULL, out));
}

static bool refresh(struct login *login)
{
    struct https_request request;
    if (login->value[LOGIN_REFRESH_TOKEN][0] == '\0') {
        return LOGIN_FAIL(login, STATUS_DENIED, "there is no refresh token");
    }
    /* The new refresh token is saved at once, because the old one may be used up. */
    return provider_find(login) && ask_for_refresh(login, &request) &&
           provider_take_tokens(login, request.reply, NULL) && login_save(login) &&
           exchange_token(login) && login_save(login);
}

static void read_again(const char *name, char **in_out_text)
{
    char *text = profile_read(name, &(struct error){0});
    if (text != NULL) {
        text_file_free(in_out_text);
        *in_out_text = text;
    }
}

enum status login_renew(const char *name, char **in_out_text, struct error *error)
{
    if (seconds_left(*in_out_text) > RENEW_BEFORE_S) {
        return STATUS_OK;
    }
    AUTO(close_fd) int lock = login_lock();
    read_again(name, in_out_text); /* another command may have renewed them meanwhile */
    AUTO(login_release) struct login login;
    login_open(&login, name, *in_out_text);
    if (login.value[LOGIN_ACCESS_KEY_ID][0] == '\0') {
        return error_set(error, STATUS_DENIED,
                         "you are signed out: run 'weirctl login --profile %s'", name);
    }
    if (seconds_left(*in_out_text) <= RENEW_BEFORE_S && refresh(&login)) {
        read_again(name, in_out_text);
    }
    if (seconds_left(*in_out_text) > 0) {
        return STATUS_OK;
    }
    return login.error.status == STATUS_UNAVAILABLE
               ? error_set(error, STATUS_UNAVAILABLE,
                           "your sign-in has expired, and cannot be renewed now: %s",
                           login.error.text)
               : error_set(error, STATUS_DENIED,
                           "your sign-in has expired: run 'weirctl login --profile %s' (%s)", name,
                           login.error.text);
}

/* ---- long commands ---- */

struct login_keeper {
    const char *name;
    struct weir_client *client;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t news;
    bool must_stop;
};

/* Also picks up what another command has renewed. False with *error: the credentials have ended. */
static bool keep_fresh(const struct login_keeper *keeper, const char *first, struct error *error)
{
    static const enum login_key same[] = {LOGIN_BOOTSTRAP, LOGIN_ISSUER, LOGIN_ROLE};
    AUTO(text_file_free) char *text = profile_read(keeper->name, error);
    for (size_t i = 0; text != NULL && i < sizeof(same) / sizeof(*same); i++) {
        if (!bytes_equal(text_file_value(text, "", login_keys[same[i]]),
                         text_file_value(first, "", login_keys[same[i]]))) {
            (void)error_set(error, STATUS_DENIED,
                            "the profile has another %s now, so this command is not renewed",
                            login_keys[same[i]]);
            return false;
        }
    }
    if (text == NULL || login_renew(keeper->name, &text, error) != STATUS_OK) {
        return false;
    }
    AUTO(login_release) struct login login;
    login_open(&login, keeper->name, text);
    const struct weir_credentials credentials = {.access_key_id = login.value[LOGIN_ACCESS_KEY_ID],
                                                 .secret_access_key =
                                                     login.value[LOGIN_SECRET_ACCESS_KEY],
                                                 .session_token = login.value[LOGIN_SESSION_TOKEN]};
    struct weir_error why;
    if (weir_client_set_credentials(keeper->client, &credentials, &why) != WEIR_OK) {
        (void)error_set(error, STATUS_INVALID, "%s", why.text);
        return false;
    }
    return true;
}

static void *keep(void *data)
{
    struct login_keeper *keeper = data;
    struct error error;
    AUTO(text_file_free) char *first = profile_read(keeper->name, &error);
    bool was_fresh = true;
    (void)pthread_mutex_lock(&keeper->lock);
    while (!keeper->must_stop) {
        if (clock_wait(&keeper->news, &keeper->lock,
                       clock_after_ms(was_fresh ? KEEPER_LOOK_MS : KEEPER_RETRY_MS))) {
            continue;
        }
        bool is_fresh = keep_fresh(keeper, first, &error);
        if (was_fresh && !is_fresh) {
            (void)fprintf(stderr, "warning: %s\n", error.text);
        }
        was_fresh = is_fresh;
    }
    (void)pthread_mutex_unlock(&keeper->lock);
    return NULL;
}

struct login_keeper *login_keeper_start(const char *name, struct weir_client *client)
{
    struct login_keeper *keeper = malloc(sizeof(*keeper));
    if (keeper == NULL) {
        return NULL;
    }
    *keeper = (struct login_keeper){.name = name,
                                    .client = client,
                                    .lock = PTHREAD_MUTEX_INITIALIZER,
                                    .news = PTHREAD_COND_INITIALIZER};
    if (thread_start(&keeper->thread, keep, keeper) != 0) {
        free(keeper);
        return NULL;
    }
    return keeper;
}

void login_keeper_stop(struct login_keeper *keeper)
{
    if (keeper != NULL) {
        (void)pthread_mutex_lock(&keeper->lock);
        keeper->must_stop = true;
        (void)pthread_cond_signal(&keeper->news);
        (void)pthread_mutex_unlock(&keeper->lock);
        (void)pthread_join(keeper->thread, NULL);
        free(keeper);
    }
}
