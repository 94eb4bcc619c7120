#include "apps/cli/common/profile.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "apps/cli/login/login.h"
#include "base/cleanup.h"
#include "base/split.h"
#include "base/text_file.h"

enum { BOOTSTRAP, CA, CERT, KEY, ACCESS_KEY_ID, SECRET_ACCESS_KEY, SESSION_TOKEN };

static const struct setting {
    const char *key, *variable;
    bool is_path;
} settings[] = {
    [BOOTSTRAP] = {"bootstrap", "WEIR_BOOTSTRAP", false},
    [CA] = {"ca", "WEIR_CA", true},
    [CERT] = {"cert", "WEIR_CERT", true},
    [KEY] = {"key-file", "WEIR_KEY", true},
    [ACCESS_KEY_ID] = {"access-key-id", "WEIR_ACCESS_KEY_ID", false},
    [SECRET_ACCESS_KEY] = {"secret-access-key", "WEIR_SECRET_ACCESS_KEY", false},
    [SESSION_TOKEN] = {"session-token", "WEIR_SESSION_TOKEN", false},
    {"brokers", "WEIR_BROKERS", false},
    {"console-url", "WEIR_CONSOLE_URL", false},
};
enum { SETTINGS = sizeof(settings) / sizeof(*settings) };

/* NULL if it is empty. */
static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value == NULL || value[0] == '\0' ? NULL : value;
}

/* ---- connecting ---- */

/* Variables that name a cluster and no identity are completed by a sign-in at that cluster. */
static bool completes_variables(const char *name)
{
    static const char *const identities[] = {"WEIR_CERT", "WEIR_ACCESS_KEY_ID", "AWS_ACCESS_KEY_ID",
                                             "AWS_WEB_IDENTITY_TOKEN_FILE"};
    for (size_t i = 0; i < sizeof(identities) / sizeof(*identities); i++) {
        if (variable(identities[i]) != NULL) {
            return false;
        }
    }
    AUTO(text_file_free) char *text = profile_read(name, &(struct error){0});
    return login_is_in(text) && bytes_are(text_file_value(text, "", settings[BOOTSTRAP].key),
                                          variable("WEIR_BOOTSTRAP"));
}

const char *profile_chosen(const struct program *program, char current[PROFILE_NAME_BYTES])
{
    if (program->profile != NULL || program->connection.bootstrap != NULL) {
        return program->profile;
    }
    if (variable("WEIR_PROFILE") != NULL) {
        return variable("WEIR_PROFILE");
    }
    return profile_current(current) &&
                   (variable("WEIR_BOOTSTRAP") == NULL || completes_variables(current))
               ? current
               : NULL;
}

static char applied_name[PROFILE_NAME_BYTES];
static bool is_signed_in;

bool profile_is_signed_in(void)
{
    return is_signed_in;
}

const char *profile_applied(void)
{
    return applied_name[0] != '\0' ? applied_name : NULL;
}

enum status profile_apply(const struct program *program, struct error *error)
{
    static bool is_applied;
    char current[PROFILE_NAME_BYTES];
    const char *name = is_applied ? NULL : profile_chosen(program, current);
    is_applied = true;
    if (name == NULL) {
        return STATUS_OK;
    }
    AUTO(text_file_free) char *text = profile_read(name, error);
    if (text == NULL) {
        return error->status;
    }
    /* Variables that name a cluster are a whole connection, and must not mix with another. Without
     * one, they vary the profile: WEIR_ACCESS_KEY_ID=... weir get orders. */
    const char *other = variable("WEIR_BOOTSTRAP");
    if (other != NULL && program->profile == NULL &&
        !bytes_are(text_file_value(text, "", settings[BOOTSTRAP].key), other)) {
        return error_set(error, STATUS_INVALID,
                         "WEIR_PROFILE and WEIR_BOOTSTRAP name different clusters: unset one of "
                         "them, or give --profile");
    }
    bool has_identity = program->connection.cert_file != NULL ||
                        (other == NULL &&
                         (variable("WEIR_CERT") != NULL || variable("WEIR_ACCESS_KEY_ID") != NULL));
    is_signed_in = !has_identity && login_is_in(text);
    if (is_signed_in && login_renew(name, &text, error) != STATUS_OK) {
        return error->status;
    }
    for (size_t i = 0; i < SETTINGS; i++) {
        struct bytes value = text_file_value(text, "", settings[i].key);
        bool is_skipped = value.size == 0 || (has_identity && i >= CERT && i <= SESSION_TOKEN);
        if (other != NULL) {
            (void)unsetenv(settings[i].variable);
        }
        if (!is_skipped && variable(settings[i].variable) == NULL) {
            AUTO(text_file_free) char *copy = strndup((const char *)value.data, value.size);
            if (copy == NULL || setenv(settings[i].variable, copy, 1) != 0) {
                return error_set(error, STATUS_NO_MEMORY, "out of memory");
            }
        }
    }
    (void)snprintf(applied_name, sizeof(applied_name), "%s", name);
    (void)unsetenv("WEIR_PROFILE");
    return STATUS_OK;
}

/* ---- the commands ---- */

static int finish(const struct program *program, enum status status, const struct error *error)
{
    return status == STATUS_OK ? EXIT_CODE_OK
                               : program_fail(program, (enum weir_status)status, "%s", error->text);
}

/* Of a command that has changed the profile `name`. */
static int finish_change(const struct program *program, const char *name, enum status status,
                         const struct error *error)
{
    return status == STATUS_OK && program->json
               ? program_print_text(program, "profile", bytes_of_string(name))
               : finish(program, status, error);
}

/* As with a profile, the variables of another cluster are not mixed in. */
static void gather(const struct program *program, const char *values[SETTINGS])
{
    const struct weir_options *given = &program->connection;
    const char *options[SETTINGS] = {[BOOTSTRAP] = given->bootstrap,
                                     [CA] = given->ca_file,
                                     [CERT] = given->cert_file,
                                     [KEY] = given->key_file};
    const char *other = variable("WEIR_BOOTSTRAP");
    bool is_foreign =
        given->bootstrap != NULL && other != NULL && strcmp(other, given->bootstrap) != 0;
    for (size_t i = 0; i < SETTINGS; i++) {
        values[i] = options[i] != NULL || is_foreign ? options[i] : variable(settings[i].variable);
    }
    /* libweir takes AWS's variables if nothing else names the caller, as after 'key create --export'. */
    if (!is_foreign && values[CERT] == NULL && values[ACCESS_KEY_ID] == NULL) {
        values[ACCESS_KEY_ID] = variable("AWS_ACCESS_KEY_ID");
        values[SECRET_ACCESS_KEY] = variable("AWS_SECRET_ACCESS_KEY");
        values[SESSION_TOKEN] = variable("AWS_SESSION_TOKEN");
    }
}

NODISCARD static enum status print_settings(const char *const values[SETTINGS], FILE *to,
                                            struct error *error)
{
    if (values[BOOTSTRAP] == NULL || values[CA] == NULL) {
        return error_set(error, STATUS_INVALID,
                         "give --bootstrap and --ca, or set WEIR_BOOTSTRAP and WEIR_CA");
    }
    if ((values[CERT] == NULL) != (values[KEY] == NULL)) {
        return error_set(error, STATUS_INVALID, "--cert and --key-file belong together");
    }
    /* Links are not resolved: a renewed certificate may be behind the same one. */
    AUTO(free_pointer) char *here = getcwd(NULL, 0);
    for (size_t i = 0; i < SETTINGS; i++) {
        if (values[i] == NULL) {
            continue;
        }
        bool is_relative = settings[i].is_path && values[i][0] != '/';
        if ((is_relative && here == NULL) ||
            (settings[i].is_path && access(values[i], R_OK) != 0)) {
            return error_set(error, STATUS_INVALID, "%s: %s", values[i], strerror(errno));
        }
        (void)fprintf(to, "%s = %s%s%s\n", settings[i].key, is_relative ? here : "",
                      is_relative ? "/" : "", values[i]);
    }
    return STATUS_OK;
}

int run_profile_create(struct program *program, const char *const *words)
{
    struct error error;
    char path[PATH_MAX];
    const char *values[SETTINGS];
    if (profile_path(words[0], path, &error) != STATUS_OK ||
        (program->profile != NULL && profile_apply(program, &error) != STATUS_OK)) {
        return finish(program, error.status, &error);
    }
    if (!program->force && access(path, F_OK) == 0) {
        return program_fail(program, WEIR_EXISTS, "the profile '%s' exists (--force replaces it)",
                            words[0]);
    }
    size_t size;
    AUTO(text_file_free) char *text = NULL;
    FILE *to = open_memstream(&text, &size);
    if (to == NULL) {
        return program_fail(program, WEIR_NO_MEMORY, "out of memory");
    }
    gather(program, values);
    enum status status = print_settings(values, to, &error);
    if (fclose(to) != 0) {
        status = error_set(&error, STATUS_NO_MEMORY, "out of memory");
    }
    if (status == STATUS_OK && values[CERT] == NULL && values[ACCESS_KEY_ID] == NULL) {
        (void)fprintf(stderr,
                      "%s: warning: the profile has neither a certificate nor an access key, so "
                      "each command needs one\n",
                      program->name);
    }
    return finish_change(program, words[0],
                         status == STATUS_OK ? profile_write(words[0], text, &error) : status,
                         &error);
}

static void add_row(const char *name, bool is_used, struct json *json, struct table *table)
{
    struct error error;
    AUTO(text_file_free) char *text = profile_read(name, &error);
    struct bytes bootstrap = text_file_value(text, "", settings[BOOTSTRAP].key),
                 identity = text_file_value(text, "", settings[ACCESS_KEY_ID].key);
    identity = identity.size > 0 ? identity : text_file_value(text, "", settings[CERT].key);
    if (login_is_in(text)) {
        identity =
            identity.size > 0 ? text_file_value(text, "", "issuer") : bytes_of_string("signed out");
    }
    json_object_begin(json, NULL);
    json_string(json, "name", name);
    json_bool(json, "in_use", is_used);
    json_text(json, "bootstrap", bootstrap);
    json_text(json, "identity", identity);
    json_object_end(json);
    table_add(table, TABLE_PLAIN, "%s", name);
    table_add(table, TABLE_GOOD, "%s", is_used ? "*" : "");
    bootstrap = text != NULL ? bootstrap : bytes_of_string(error.text);
    identity = identity.size > 0 ? identity : bytes_of_string("-");
    table_add(table, text == NULL ? TABLE_BAD : TABLE_PLAIN, "%.*s", (int)bootstrap.size,
              bootstrap.data);
    table_add(table, TABLE_PLAIN, "%.*s", (int)identity.size, identity.data);
}

int run_profile_list(struct program *program, const char *const *words)
{
    static const char *const headings[] = {"NAME", "IN USE", "BOOTSTRAP", "IDENTITY"};
    (void)words;
    char path[PATH_MAX], current[PROFILE_NAME_BYTES];
    struct dirent **entries = NULL;
    profile_config_path("profiles", "", path);
    int count = scandir(path, &entries, NULL, alphasort);
    if (count < 0 && errno != ENOENT) {
        return program_fail(program, WEIR_IO, "%s: %s", path, strerror(errno));
    }
    const char *used = profile_chosen(program, current);
    struct json json = {0};
    struct table table;
    table_init(&table, headings, sizeof(headings) / sizeof(*headings));
    json_object_begin(&json, NULL);
    json_array_begin(&json, "profiles");
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        if (profile_is_name(name)) {
            add_row(name, used != NULL && strcmp(name, used) == 0, &json, &table);
        }
        free(entries[i]);
    }
    free(entries);
    json_array_end(&json);
    json_object_end(&json);
    return program_print_either(program, &json, &table);
}

int run_profile_use(struct program *program, const char *const *words)
{
    struct error error;
    if (strcmp(words[0], "none") == 0) {
        return finish_change(program, words[0], profile_choose_none(&error), &error);
    }
    AUTO(text_file_free) char *text = profile_read(words[0], &error);
    if (text == NULL || profile_choose(words[0], &error) != STATUS_OK) {
        return finish(program, error.status, &error);
    }
    if (variable("WEIR_BOOTSTRAP") != NULL || variable("WEIR_PROFILE") != NULL) {
        (void)fprintf(stderr, "%s: warning: in this shell, %s overrides it: unset that\n",
                      program->name,
                      variable("WEIR_PROFILE") != NULL ? "WEIR_PROFILE" : "WEIR_BOOTSTRAP");
    }
    return finish_change(program, words[0], STATUS_OK, &error);
}

/* An empty one stands for no value. */
static int print_variables(const struct program *program, const char *text)
{
    struct json json = {0};
    json_object_begin(&json, NULL);
    for (size_t i = 0; i < SETTINGS; i++) {
        json_text(&json, settings[i].variable, text_file_value(text, "", settings[i].key));
    }
    json_object_end(&json);
    return program_print_json(program, &json);
}

int run_profile_env(struct program *program, const char *const *words)
{
    struct error error;
    AUTO(text_file_free) char *text = profile_read(words[0], &error);
    if (text == NULL || (login_is_in(text) && login_renew(words[0], &text, &error) != STATUS_OK)) {
        return finish(program, error.status, &error);
    }
    if (program->json) {
        return print_variables(program, text);
    }
    (void)puts("unset WEIR_PROFILE");
    for (size_t i = 0; i < SETTINGS; i++) {
        struct bytes value = text_file_value(text, "", settings[i].key);
        (void)printf(value.size > 0 ? "export %s='" : "unset %s", settings[i].variable);
        for (size_t k = 0; k < value.size; k++) {
            (void)(value.data[k] == '\'' ? fputs("'\\''", stdout) : putchar(value.data[k]));
        }
        (void)puts(value.size > 0 ? "'" : "");
    }
    return EXIT_CODE_OK;
}

int run_profile_delete(struct program *program, const char *const *words)
{
    struct error error;
    char path[PATH_MAX], current[PROFILE_NAME_BYTES];
    if (profile_path(words[0], path, &error) != STATUS_OK) {
        return finish(program, error.status, &error);
    }
    if (unlink(path) != 0) {
        return program_fail(program, errno == ENOENT ? WEIR_NOT_FOUND : WEIR_IO, "%s: %s", path,
                            strerror(errno));
    }
    bool is_current = profile_current(current) && strcmp(current, words[0]) == 0;
    return finish_change(program, words[0], is_current ? profile_choose_none(&error) : STATUS_OK,
                         &error);
}
