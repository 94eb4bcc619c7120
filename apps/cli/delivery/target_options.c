#include "apps/cli/delivery/target_options.h"

#include <inttypes.h>
#include <stddef.h>
#include <string.h>

#include "base/split.h"

static bool is_store(const struct target *t)
{
    return target_traits(t)->has_buckets;
}

static bool has_objects(const struct target *t)
{
    return target_traits(t)->has_objects;
}

static bool is_function(const struct target *t)
{
    return target_traits(t)->is_function;
}

static bool is_database(const struct target *t)
{
    return target_traits(t)->is_database;
}

static bool is_registry(const struct target *t)
{
    return target_traits(t)->has_schemas;
}

static bool is_server(const struct target *t)
{
    return t->url[0] != '\0';
}

static bool is_rest_catalog(const struct target *t)
{
    return target_traits(t)->is_catalog && is_server(t);
}

static bool has_region(const struct target *t)
{
    return is_store(t) || target_traits(t)->takes_api_keys;
}

static bool has_worker_credentials(const struct target *t)
{
    return is_store(t) || target_is_glue(t);
}

static bool uses_kms(const struct target *t)
{
    return t->sse >= TARGET_SSE_KMS;
}

static bool uses_oauth(const struct target *t)
{
    return t->auth == TARGET_AUTH_OAUTH2;
}

static bool uses_sigv4(const struct target *t)
{
    return t->auth == TARGET_AUTH_SIGV4;
}

/* A target that signs has the ID of its access key in that member. */
static bool has_user(const struct target *t)
{
    bool sends_only_key = t->type == TARGET_HTTP || t->type == TARGET_SPLUNK;
    return target_traits(t)->is_catalog
               ? uses_oauth(t)
               : is_server(t) && !is_store(t) && !sends_only_key && t->region[0] == '\0';
}

#define MEMBER(name) offsetof(struct target, name), sizeof(((struct target *)0)->name)

/* An option comes after those that decide whether it applies. */
static const struct option {
    const char *name;
    size_t offset, size;
    bool (*applies)(const struct target *target);
} options[] = {
    {"--region", MEMBER(region), has_region},
    {"--path-style", MEMBER(path_style), is_store},
    {"--worker-credentials", MEMBER(worker_credentials), has_worker_credentials},
    {"--sse", MEMBER(sse), is_store},
    {"--sse-kms-key-id", MEMBER(sse_kms_key), uses_kms},
    {"--max-connections", MEMBER(max_connections), is_database},
    {"--buckets", MEMBER(buckets), has_objects},
    {"--roles", MEMBER(roles), has_objects},
    {"--functions", MEMBER(functions), is_function},
    {"--share-with", MEMBER(share_with), is_store},
    {"--store", MEMBER(store), is_rest_catalog},
    {"--warehouse", MEMBER(warehouse), is_rest_catalog},
    {"--location", MEMBER(location), is_rest_catalog},
    {"--auth", MEMBER(auth), is_rest_catalog},
    {"--oauth-url", MEMBER(oauth_url), uses_oauth},
    {"--oauth-scope", MEMBER(oauth_scope), uses_oauth},
    {"--signing-name", MEMBER(signing_name), uses_sigv4},
    {"--unknown-ids", MEMBER(rejects_unknown_ids), is_registry},
    {"--user", MEMBER(access_key), has_user},
    {"--ca-file", MEMBER(authority), is_server},
};
enum { OPTION_COUNT = sizeof(options) / sizeof(*options) };

static bool is_given(const struct program *program, const struct option *option)
{
    return option->offset == offsetof(struct target, authority) /* it has two names */
               ? program->delivery.authority != NULL
               : args_given(&program->args, option->name, 0) != NULL;
}

static enum status take_unset(const struct program *program, bool is_unset[OPTION_COUNT],
                              struct error *error)
{
    const char *list = args_given(&program->args, "--unset", 0);
    for (struct bytes rest = bytes_of_string(list == NULL ? "" : list); rest.size > 0;) {
        const struct bytes name = bytes_split(&rest, ',');
        size_t i = 0;
        while (i < OPTION_COUNT && !bytes_are(name, options[i].name + strlen("--"))) {
            i++;
        }
        if (i == OPTION_COUNT) {
            return error_set(
                error, STATUS_INVALID,
                "--unset takes options without their dashes, such as buckets,ca-file: not '%.*s'",
                (int)name.size, (const char *)name.data);
        }
        if (is_given(program, &options[i])) {
            return error_set(error, STATUS_INVALID, "%s is both given and unset", options[i].name);
        }
        is_unset[i] = true;
    }
    return STATUS_OK;
}

enum status target_options_keep(const struct program *program, const struct target *stored,
                                struct target *out, struct error *error)
{
    bool is_unset[OPTION_COUNT] = {0};
    enum status status = take_unset(program, is_unset, error);
    for (size_t i = 0; i < OPTION_COUNT && status == STATUS_OK; i++) {
        const struct option *option = &options[i];
        /* A region makes requests carry the access key, which no other kind of server should get. */
        bool is_for_old_kind =
            option->offset == offsetof(struct target, region) && stored->type != out->type;
        if (!is_unset[i] && !is_given(program, option) && !is_for_old_kind &&
            option->applies(stored) && option->applies(out)) {
            memcpy((char *)out + option->offset, (const char *)stored + option->offset,
                   option->size);
        }
    }
    return status;
}

enum status target_options_check(const struct program *program, const struct target *target,
                                 struct error *error)
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const char *value = args_given(&program->args, options[i].name, 0);
        bool asks_for_nothing = value != NULL && strcmp(value, "none") == 0;
        if (is_given(program, &options[i]) && !asks_for_nothing && !options[i].applies(target)) {
            return error_set(error, STATUS_INVALID, "%s does not apply to this --%s target",
                             options[i].name, target_type_words[target->type]);
        }
    }
    return STATUS_OK;
}

bool target_options_change(const struct program *program)
{
    bool changes = args_given(&program->args, "--unset", 0) != NULL;
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        changes = changes || is_given(program, &options[i]);
    }
    return changes;
}

bool target_option_exists(const char *name)
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (strcmp(options[i].name + strlen("--"), name) == 0) {
            return true;
        }
    }
    return false;
}

const char *target_option_show(size_t index, const struct target *target, char number[24],
                               const char **out_value)
{
    if (index >= OPTION_COUNT) {
        return NULL;
    }
    const struct option *option = &options[index];
    const char *member = (const char *)target + option->offset;
    uint64_t value = 0;
    if (option->size <= sizeof(value)) { /* no text is so short; little-endian */
        memcpy(&value, member, option->size);
    }
    (void)snprintf(number, 24, "%" PRIu64, value);
    *out_value = !option->applies(target)                          ? ""
                 : option->size > sizeof(value)                    ? member
                 : value == 0                                      ? ""
                 : option->offset == offsetof(struct target, sse)  ? target_sse_words[value]
                 : option->offset == offsetof(struct target, auth) ? target_auth_words[value]
                 : option->offset == offsetof(struct target, rejects_unknown_ids) ? "reject"
                 : option->size == sizeof(bool)                                   ? "true"
                                                                                  : number;
    return option->name + strlen("--");
}
