/* weirctl login and weirctl logout. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "apps/cli/common/profile.h"
#include "apps/cli/common/values.h"
#include "apps/cli/login/steps.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/date.h"
#include "base/random.h"
#include "base/text_file.h"

#define DEFAULT_PROFILE "default"

enum {
    PERSON_WAIT_MS = 10 * 60 * 1000,
    SESSION_MIN_MS = 15 * 60 * 1000,
    SESSION_MAX_MS = 12 * 60 * 60 * 1000,
    FLOW_SECRET_BYTES = 32,
};

static int fail_login(const struct program *program, const struct login *login)
{
    return program_fail(program, (enum weir_status)login->error.status, "%s", login->error.text);
}

/* NULL if it is empty. */
static const char *environment_value(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

static const char *name_profile(const struct program *program, char room[PROFILE_NAME_BYTES])
{
    const char *chosen = profile_chosen(program, room);
    return chosen != NULL ? chosen : DEFAULT_PROFILE;
}

/* Opens the login also if it fails. Signing in must not overwrite a secret that cannot be had again. */
static bool open_profile(struct login *login, const char *name, bool may_be_new)
{
    struct error error;
    AUTO(text_file_free) char *text = profile_read(name, &error);
    login_open(login, name, text);
    if (text == NULL) {
        login->error = error;
        return may_be_new && error.status == STATUS_NOT_FOUND;
    }
    bool has_identity =
        login->value[LOGIN_ACCESS_KEY_ID][0] != '\0' || text_file_value(text, "", "cert").size > 0;
    return login_is_in(text) || !has_identity ||
           LOGIN_FAIL(
               login, STATUS_INVALID,
               "the profile '%s' has a certificate or an access key: name another one with --profile",
               name);
}

/* ---- login ---- */

static bool set_path(struct login *login, enum login_key key, const char *path)
{
    AUTO(free_pointer) char *here = getcwd(NULL, 0);
    if (here == NULL || access(path, R_OK) != 0) {
        return LOGIN_FAIL(login, STATUS_INVALID, "%s: %s", path, strerror(errno));
    }
    login->value[key] = path[0] == '/' ? path : login_format(login, "%s/%s", here, path);
    return true;
}

/* An option replaces what the profile has, and a variable only fills a gap. */
static bool read_login_options(const struct program *program, struct login *login)
{
    static const struct {
        enum login_key key;
        const char *option, *variable;
        bool is_path, is_needed;
    } all[] = {{LOGIN_BOOTSTRAP, "--bootstrap", "WEIR_BOOTSTRAP", false, true},
               {LOGIN_CA, "--ca", "WEIR_CA", true, true},
               {LOGIN_ISSUER, "--issuer", NULL, false, true},
               {LOGIN_CLIENT_ID, "--client-id", NULL, false, true},
               {LOGIN_CLIENT_SECRET_FILE, "--client-secret-file", NULL, true, false},
               {LOGIN_PROVIDER_CA, "--provider-ca", NULL, true, false},
               {LOGIN_SCOPES, "--scopes", NULL, false, false},
               {LOGIN_PORT, "--port", NULL, false, false},
               {LOGIN_ROLE, "--role", NULL, false, false}};
    for (size_t i = 0; i < sizeof(all) / sizeof(*all); i++) {
        const char *given = args_given(&program->args, all[i].option, 0);
        const char **value = &login->value[all[i].key];
        if (given == NULL && **value == '\0' && all[i].variable != NULL) {
            given = environment_value(all[i].variable);
        }
        if (given != NULL && all[i].is_path && given[0] != '\0') {
            if (!set_path(login, all[i].key, given)) {
                return false;
            }
        } else if (given != NULL) {
            *value = given;
        }
        if (all[i].is_needed && **value == '\0') {
            return LOGIN_FAIL(login, STATUS_INVALID,
                              "the first sign-in of the profile '%s' needs %s", login->name,
                              all[i].option);
        }
    }
    return true;
}

/* Nobody has named the profile, so it must not turn to another cluster. */
static bool keeps_cluster(const struct program *program, struct login *login)
{
    const char *saved = login->value[LOGIN_BOOTSTRAP], *asked = program->connection.bootstrap;
    asked = asked != NULL ? asked : environment_value("WEIR_BOOTSTRAP");
    return program->profile != NULL || saved[0] == '\0' || asked == NULL ||
           strcmp(saved, asked) == 0 ||
           LOGIN_FAIL(login, STATUS_INVALID,
                      "the profile '%s' is for another cluster: name a new one with --profile",
                      login->name);
}

static bool get_tokens(const struct program *program, struct login *login)
{
    uint8_t secret[FLOW_SECRET_BYTES];
    struct sso_flow flow;
    random_fill(secret, sizeof(secret));
    sso_flow_derive(bytes_of(secret, sizeof(secret)), &flow);
    uint64_t until_ms =
        program->until_ms != 0 ? program->until_ms : clock_steady_ms() + PERSON_WAIT_MS;
    bool is_device = args_given(&program->args, "--device", 0) != NULL;
    return (is_device ? device_sign_in : browser_sign_in)(login, &flow, until_ms);
}

static bool sign_in(const struct program *program, struct login *login)
{
    login->value[LOGIN_REFRESH_TOKEN] = ""; /* it may be another person's */
    bool has_tokens = provider_find(login) && get_tokens(program, login);
    if (!has_tokens && provider_drop_offline_access(login)) {
        (void)fprintf(stderr, "Trying again without the scope offline_access, because %s.\n",
                      login->error.text);
        has_tokens = get_tokens(program, login);
    }
    if (!has_tokens && strcmp(login->refusal, "invalid_scope") == 0) {
        const struct error why = login->error;
        return LOGIN_FAIL(login, why.status, "%.160s (--scopes chooses others than '%.60s')",
                          why.text, provider_scopes(login));
    }
    if (!has_tokens || !exchange_token(login)) {
        return false;
    }
    AUTO(close_fd) int lock = login_lock();
    char current[PROFILE_NAME_BYTES];
    return login_save(login) &&
           (profile_current(current) || profile_choose(login->name, &login->error) == STATUS_OK);
}

static int print_login(const struct program *program, const struct login *login)
{
    uint64_t expires_ms = strtoull(login->value[LOGIN_EXPIRES], NULL, 10) * 1000;
    bool is_renewed = login->value[LOGIN_REFRESH_TOKEN][0] != '\0';
    char time[DATE_ISO_BYTES], room[PROFILE_NAME_BYTES];
    if (program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_string(&json, "profile", login->name);
        json_string(&json, "arn", login->arn);
        json_number(&json, "expires_ms", expires_ms);
        json_bool(&json, "renews", is_renewed);
        json_object_end(&json);
        return program_print_json(program, &json);
    }
    date_write(time, sizeof(time), DATE_ISO, expires_ms);
    const char *slash = strchr(login->arn, '/'), *used = profile_chosen(&(struct program){0}, room);
    (void)printf("Signed in as %s, in the profile '%s'.\n", slash != NULL ? slash + 1 : login->arn,
                 login->name);
    if (!is_renewed) {
        (void)printf("The provider gave no refresh token, so sign in again at %s.\n", time);
    }
    if (used == NULL || strcmp(used, login->name) != 0) {
        (void)printf("Commands in this shell need --profile %s to use it.\n", login->name);
    }
    return EXIT_CODE_OK;
}

int run_login(struct program *program, const char *const *words)
{
    (void)words;
    char room[PROFILE_NAME_BYTES];
    struct values values = {.program = program};
    uint64_t duration_ms = values_duration(&values, "--duration", SESSION_MAX_MS, 0);
    values_require(&values, duration_ms == 0 || duration_ms >= SESSION_MIN_MS,
                   "--duration must be at least 15m");
    (void)values_number(&values, "--port", 0, UINT16_MAX, 0);
    int code = values_finish(&values);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    AUTO(login_release) struct login login;
    if (!open_profile(&login, name_profile(program, room), true) ||
        !keeps_cluster(program, &login) || !read_login_options(program, &login)) {
        return fail_login(program, &login);
    }
    if (duration_ms != 0) {
        login.value[LOGIN_DURATION] = login_format(&login, "%" PRIu64, duration_ms / 1000);
    }
    login.error.status = STATUS_OK;
    return sign_in(program, &login) ? print_login(program, &login) : fail_login(program, &login);
}

/* ---- logout ---- */

static bool revoke_token(struct login *login, const char *token)
{
    struct https_request request;
    return provider_find(login) &&
           (provider_endpoint(login, "revocation_endpoint")[0] == '\0' ||
            provider_post(
                login, "revocation_endpoint",
                PROVIDER_FORM(login, {"token", token}, {"token_type_hint", "refresh_token"}),
                &request));
}

int run_logout(struct program *program, const char *const *words)
{
    (void)words;
    char room[PROFILE_NAME_BYTES];
    AUTO(close_fd) int lock = login_lock();
    AUTO(login_release) struct login login;
    if (!open_profile(&login, name_profile(program, room), false)) {
        return fail_login(program, &login);
    }
    const char *token = login.value[LOGIN_REFRESH_TOKEN];
    for (size_t i = LOGIN_ACCESS_KEY_ID; i < LOGIN_KEYS; i++) {
        login.value[i] = "";
    }
    if (!login_save(&login)) {
        return fail_login(program, &login);
    }
    if (token[0] != '\0' && !revoke_token(&login, token)) {
        (void)fprintf(stderr, "%s: warning: the refresh token is deleted, but not revoked: %s\n",
                      program->name, login.error.text);
    }
    if (program->json) {
        return program_print_text(program, "profile", bytes_of_string(login.name));
    }
    (void)printf("Signed out of the profile '%s'.\n", login.name);
    return EXIT_CODE_OK;
}
