/* PostgreSQL, and Redshift, which speaks its protocol. */
#include <string.h>

#include "base/cleanup.h"
#include "lib/delivery/spec/usable.h"
#include "lib/record/columns.h"

/* postgresql://HOST[:PORT][,HOST...]/DATABASE[?sslmode=...]: who connects is said beside it. */
static enum status check_database(const struct target *target, struct error *error)
{
    const char *url = target->url;
    if (target->access_key[0] == '\0') {
        return error_set(error, STATUS_INVALID, "a database needs a user name");
    }
    const char *host = strstr(url, "://");
    bool known = strncmp(url, "postgresql://", 13) == 0 || strncmp(url, "postgres://", 11) == 0;
    const char *path = known ? strchr(host + 3, '/') : NULL;
    if (path == NULL || path == host + 3 || path[1] == '\0' || strchr(url, '@') != NULL) {
        return error_set(
            error, STATUS_INVALID,
            "a database's address must be postgresql://HOST:PORT/DATABASE, without a user");
    }
    return STATUS_OK;
}

static bool is_among(struct bytes word, const char *const *words)
{
    while (*words != NULL && !bytes_equal(word, bytes_of_string(*words))) {
        words++;
    }
    return *words != NULL;
}

static enum status check_parameter(struct bytes name, struct bytes value, struct error *error)
{
    static const char *const modes[] = {"disable",   "allow",       "prefer", "require",
                                        "verify-ca", "verify-full", NULL};
    static const char *const sessions[] = {"any", "read-write", "primary", NULL};
    static const char *const bindings[] = {"disable", "prefer", "require", NULL};
    static const char *const others[] = {"host", "port", "dbname", NULL};
    if (bytes_equal(name, bytes_of_string("sslmode"))) {
        return is_among(value, modes)
                   ? STATUS_OK
                   : error_set(error, STATUS_INVALID,
                               "sslmode is disable, allow, prefer, require, verify-ca or "
                               "verify-full");
    }
    if (bytes_equal(name, bytes_of_string("target_session_attrs"))) {
        return is_among(value, sessions)
                   ? STATUS_OK
                   : error_set(error, STATUS_INVALID,
                               "target_session_attrs is any, read-write or primary");
    }
    if (bytes_equal(name, bytes_of_string("channel_binding"))) {
        return is_among(value, bindings)
                   ? STATUS_OK
                   : error_set(error, STATUS_INVALID,
                               "channel_binding is disable, prefer or require");
    }
    if (bytes_equal(name, bytes_of_string("options"))) {
        return memchr(value.data, '=', value.size) == NULL &&
                       memchr(value.data, ' ', value.size) == NULL
                   ? STATUS_OK
                   : error_set(
                         error, STATUS_INVALID,
                         "options must be percent-encoded, as in options=-csearch_path%%3Dsales");
    }
    return is_among(name, others)
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "a database's address may have the parameters sslmode, "
                           "channel_binding, options and target_session_attrs, not '%.*s'",
                           (int)name.size, (const char *)name.data);
}

static enum status check_parameters(const struct target *target, struct error *error)
{
    const char *url = target->url;
    enum status status = STATUS_OK;
    const char *at = url + strcspn(url, "?");
    while (status == STATUS_OK && at[0] != '\0' && at[1] != '\0') {
        at++;
        size_t name = strcspn(at, "=&"), all = strcspn(at, "&"), value = name + (name < all);
        status = check_parameter(bytes_of(at, name), bytes_of(at + value, all - value), error);
        at += all;
    }
    return status;
}

static enum status check_postgres_keys(const struct spec *spec, struct error *error)
{
    if (spec->unique_keys[0] == '\0') {
        return STATUS_OK;
    }
    AUTO(columns_release) struct columns columns = {0};
    bool is_key[COLUMNS_MAX];
    enum status status = spec->columns[0] != '\0' ? spec_columns(spec, &columns, error) : STATUS_OK;
    return status == STATUS_OK ? spec_find_key_columns(spec, &columns, is_key, error) : status;
}

/* With unique keys, a user's own table gets no new columns. */
const struct target_traits postgres_traits = {.is_database = true,
                                              .needs_table = true,
                                              .manages_table = true,
                                              .adds_columns = TARGET_ADDS_COLUMNS_WITHOUT_KEYS,
                                              .check = check_database,
                                              .check_usable = check_parameters,
                                              .check_spec = check_postgres_keys};

const struct target_traits redshift_traits = {.is_database = true,
                                              .needs_table = true,
                                              .stages_in_backup = true,
                                              .check = check_database,
                                              .check_usable = check_parameters};
