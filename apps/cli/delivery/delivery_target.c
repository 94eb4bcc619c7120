/* Targets: the folders and stores that deliveries write to. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/cli/common/input.h"
#include "apps/cli/common/values.h"
#include "apps/cli/delivery/delivery.h"
#include "apps/cli/delivery/target_options.h"
#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "lib/delivery/spec/match.h"
#include "lib/delivery/spec/usable.h"
#include "proto/schema/upgrade.pb-c.h"

static enum status read_authority(const struct program *program, struct target *out,
                                  struct error *error)
{
    AUTO(buf_release) struct buf text = {0};
    const char *path = program->delivery.authority;
    enum status status = path == NULL
                             ? STATUS_OK
                             : input_read_text(program, path, sizeof(out->authority), &text, error);
    if (status == STATUS_OK && text.size >= sizeof(out->authority)) {
        return error_set(error, STATUS_TOO_LARGE, "%s is too large for a CA certificate", path);
    }
    if (status == STATUS_OK && text.size > 0) {
        memcpy(out->authority, text.data, text.size);
    }
    return status;
}

/* Without a value, `out` stays as it is. */
static enum status take_text(const char *value, const char *name, char *out, size_t size,
                             struct error *error)
{
    int length = value == NULL ? 0 : snprintf(out, size, "%s", value);
    return length >= 0 && (size_t)length < size
               ? STATUS_OK
               : error_set(error, STATUS_INVALID, "%s is too long", name);
}

/* What an update begins with. A new target has none of it. */
struct before {
    struct target target;
    uint32_t version;
    bool has_secrets;
};

/* NULL: the command line has no option such as --s3. *out_count is how many it has. */
static const char *find_address(const struct program *program, enum target_type *out_type,
                                size_t *out_count)
{
    const char *where = NULL;
    *out_count = 0;
    for (int type = 0; type < TARGET_TYPES; type++) {
        char option[32];
        (void)snprintf(option, sizeof(option), "--%s", target_type_words[type]);
        if (args_given(&program->args, option, 0) != NULL) {
            where = args_given(&program->args, option, 0);
            *out_type = (enum target_type)type;
            ++*out_count;
        }
    }
    return where;
}

/* The keys that sign requests. */
static enum status take_keys(const struct program *program, const struct before *before,
                             struct target *out, struct error *error)
{
    const char *key = program_variable(program, "AWS_ACCESS_KEY_ID"),
               *secret = program_variable(program, "AWS_SECRET_ACCESS_KEY");
    bool has_key = key != NULL && key[0] != '\0', has_secret = secret != NULL && secret[0] != '\0';
    bool had_keys = before != NULL && before->has_secrets && before->target.type == out->type &&
                    before->target.region[0] != '\0' && !before->target.worker_credentials;
    bool is_other_key = had_keys && has_key && strcmp(key, before->target.access_key) != 0;
    if (had_keys && !is_other_key) {
        key = before->target.access_key;
    } else if (!has_key || !has_secret) {
        return error_set(
            error, STATUS_INVALID,
            "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to the target's credentials");
    }
    /* Many shells have keys for something else, such as this cluster. */
    if (is_other_key && target_options_change(program) &&
        find_address(program, &(enum target_type){0}, &(size_t){0}) == NULL) {
        return error_set(
            error, STATUS_INVALID,
            "AWS_ACCESS_KEY_ID is not the target's key: to replace that too, repeat --%s; to keep it, "
            "unset the variable and AWS_SECRET_ACCESS_KEY",
            target_type_words[out->type]);
    }
    const struct {
        const char *value, *name;
        char *out;
        size_t size;
    } texts[] = {
        {key, "AWS_ACCESS_KEY_ID", out->access_key, sizeof(out->access_key)},
        {secret, "AWS_SECRET_ACCESS_KEY", out->secret, sizeof(out->secret)},
        {has_secret ? program_variable(program, "AWS_SESSION_TOKEN") : NULL, "AWS_SESSION_TOKEN",
         out->session_token, sizeof(out->session_token)},
    };
    enum status status = STATUS_OK;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]) && status == STATUS_OK; i++) {
        status = take_text(texts[i].value, texts[i].name, texts[i].out, texts[i].size, error);
    }
    return status;
}

/* Who we are to it: in the environment, so that no list of processes shows it. */
static const char *secret_of(const struct program *program, const struct target *target)
{
    const char *own = program_variable(program, "WEIR_ENDPOINT_KEY");
    return own != NULL || !target_traits(target)->is_database
               ? own
               : program_variable(program, "PGPASSWORD");
}

/* scheme://user:password@host/: as people have it, taken apart. */
static enum status take_login(struct target *out, struct error *error)
{
    char *host = strstr(out->url, "://");
    char *at = host == NULL ? NULL : strpbrk(host + 3, "@/?#");
    if (at == NULL || strchr(at, '@') == NULL) {
        return STATUS_OK;
    }
    host += 3;
    char *password = memchr(host, ':', (size_t)(at - host));
    /* In ann:pass/word@host, what follows the colon is no port. */
    if (*at != '@' && (password == NULL || *host == '[' ||
                       password + 1 + strspn(password + 1, "0123456789") == at)) {
        return STATUS_OK;
    }
    bool is_ambiguous = *at != '@' || at[1 + strcspn(at + 1, "@/?#")] == '@';
    *at = '\0';
    if (is_ambiguous || strchr(host, '%') != NULL) {
        return error_set(error, STATUS_INVALID,
                         "give a name or password with special characters by --user and "
                         "WEIR_ENDPOINT_KEY");
    }
    if (password != NULL) {
        *password++ = '\0';
    }
    enum status status =
        take_text(host, "the user's name", out->access_key, sizeof(out->access_key), error);
    if (status == STATUS_OK && password != NULL) {
        status = take_text(password, "the password", out->secret, sizeof(out->secret), error);
    }
    memmove(host, at + 1, strlen(at + 1) + 1);
    return status;
}

/* What takes records, and not objects. */
static enum status take_endpoint(const struct program *program, struct target *out,
                                 struct error *error)
{
    enum status status = take_login(out, error);
    if (status == STATUS_OK) {
        status = take_text(program->delivery.user, "--user", out->access_key,
                           sizeof(out->access_key), error);
    }
    return status == STATUS_OK ? take_text(secret_of(program, out), "WEIR_ENDPOINT_KEY",
                                           out->secret, sizeof(out->secret), error)
                               : status;
}

/* For every type, so that the checks reject them where they do not apply. */
static enum status take_options(const struct program *program, struct target *out,
                                struct error *error)
{
    struct values values = {.program = program};
    const struct {
        const char *option;
        char *out;
        size_t size;
    } texts[] = {
        {"--region", out->region, sizeof(out->region)},
        {"--roles", out->roles, sizeof(out->roles)},
        {"--buckets", out->buckets, sizeof(out->buckets)},
        {"--functions", out->functions, sizeof(out->functions)},
        {"--share-with", out->share_with, sizeof(out->share_with)},
        {"--sse-kms-key-id", out->sse_kms_key, sizeof(out->sse_kms_key)},
        {"--location", out->location, sizeof(out->location)},
        {"--store", out->store, sizeof(out->store)},
        {"--warehouse", out->warehouse, sizeof(out->warehouse)},
        {"--oauth-url", out->oauth_url, sizeof(out->oauth_url)},
        {"--oauth-scope", out->oauth_scope, sizeof(out->oauth_scope)},
        {"--signing-name", out->signing_name, sizeof(out->signing_name)},
    };
    const char *auth = values_text(&values, "--auth"), *sse = values_text(&values, "--sse");
    values_require(&values, auth == NULL || target_auth_parse(auth, &out->auth),
                   "--auth must be none, bearer, oauth2 or sigv4");
    values_require(&values, sse == NULL || target_sse_parse(sse, &out->sse),
                   "--sse must be none, AES256, aws:kms or aws:kms:dsse");
    const char *unknown = values_text(&values, "--unknown-ids");
    out->rejects_unknown_ids = unknown != NULL && strcmp(unknown, "reject") == 0;
    values_require(&values,
                   unknown == NULL || out->rejects_unknown_ids || strcmp(unknown, "wait") == 0,
                   "--unknown-ids must be wait or reject");
    out->max_connections =
        values_number(&values, "--max-connections", 1, TARGET_CONNECTIONS_MAX, 0);
    out->path_style = program->delivery.path_style;
    out->worker_credentials = values_text(&values, "--worker-credentials") != NULL;
    *error = values.error;
    enum status status = error->status;
    status = status == STATUS_OK ? read_authority(program, out, error) : status;
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts) && status == STATUS_OK; i++) {
        status = take_text(values_text(&values, texts[i].option), texts[i].option, texts[i].out,
                           texts[i].size, error);
    }
    return status;
}

static enum status take_catalog(const struct program *program, struct target *out,
                                struct error *error)
{
    const char *secret = secret_of(program, out);
    if (program->delivery.region != NULL || program->delivery.path_style) {
        return error_set(error, STATUS_INVALID,
                         "--region and --path-style are options of the target that --store names");
    }
    enum status status = take_text(program->delivery.user, "--user", out->access_key,
                                   sizeof(out->access_key), error);
    if (status == STATUS_OK && out->auth == TARGET_AUTH_BEARER) {
        status = take_text(secret, "WEIR_ENDPOINT_KEY", out->session_token,
                           sizeof(out->session_token), error);
    } else if (status == STATUS_OK && out->auth == TARGET_AUTH_OAUTH2) {
        status = take_text(secret, "WEIR_ENDPOINT_KEY", out->secret, sizeof(out->secret), error);
    } else if (out->auth == TARGET_AUTH_SIGV4) {
        memcpy(out->role, out->store, sizeof(out->role));
    }
    return status;
}

static enum status take_address(const struct program *program, const struct before *before,
                                struct target *out, struct error *error)
{
    size_t count = 0;
    const char *where = find_address(program, &out->type, &count);
    if (count == 0 && before != NULL) {
        out->type = before->target.type;
        where = before->target.url[0] != '\0' ? before->target.url : before->target.path;
    } else if (count != 1 || where == NULL) {
        return error_set(
            error, STATUS_INVALID,
            "a target is one of " DESTINATIONS(DESTINATION_OPTION_NAME) "and only one");
    }
    const struct target_traits *traits = target_traits(out);
    return traits->is_local || (traits->is_catalog && strstr(where, "://") == NULL)
               ? take_text(where, "the path", out->path, sizeof(out->path), error)
               : take_text(where, "the address", out->url, sizeof(out->url), error);
}

static enum status take_credentials(const struct program *program, const struct before *before,
                                    struct target *out, struct error *error)
{
    const struct target_traits *traits = target_traits(out);
    enum status status = out->path[0] != '\0' || traits->has_buckets ? STATUS_OK
                         : traits->is_catalog ? take_catalog(program, out, error)
                                              : take_endpoint(program, out, error);
    if (traits->has_buckets && out->region[0] == '\0') {
        (void)snprintf(out->region, sizeof(out->region), "us-east-1");
    }
    bool signs = traits->has_buckets || (traits->takes_api_keys && out->region[0] != '\0');
    return status == STATUS_OK && signs && !out->worker_credentials
               ? take_keys(program, before, out, error)
               : status;
}

/* The controllers never show a stored secret, so a placeholder stands for it. */
static enum status check_usable(const struct before *before, struct target *target,
                                struct error *error)
{
    bool keeps_secret = before != NULL && before->has_secrets &&
                        before->target.type == target->type && target->secret[0] == '\0';
    if (target_traits(target)->is_function && target->secret[0] != '\0' &&
        target->access_key[0] == '\0') {
        return error_set(error, STATUS_INVALID,
                         "a function gets WEIR_ENDPOINT_KEY as the password of --user: give both, "
                         "or neither");
    }
    if (keeps_secret) {
        target->secret[0] = '*';
    }
    enum status status = target_check_usable(target, error);
    if (keeps_secret) {
        target->secret[0] = '\0';
    }
    return status;
}

/* `before` is NULL for a new target. */
static enum status take_target(const struct program *program, const struct before *before,
                               struct target *out, struct error *error)
{
    enum status status = take_address(program, before, out, error);
    status = status == STATUS_OK ? take_options(program, out, error) : status;
    if (status == STATUS_OK && before != NULL) {
        status = target_options_keep(program, &before->target, out, error);
    }
    status = status == STATUS_OK ? take_credentials(program, before, out, error) : status;
    status = status == STATUS_OK ? target_check(out, error) : status;
    status = status == STATUS_OK ? target_options_check(program, out, error) : status;
    return status == STATUS_OK ? check_usable(before, out, error) : status;
}

enum status delivery_take_target(const struct program *program, struct target *out,
                                 struct error *error)
{
    memset(out, 0, sizeof(*out));
    return take_target(program, NULL, out, error);
}

static bool has_secret(const struct target *target)
{
    return target->secret[0] != '\0' || target->session_token[0] != '\0';
}

static bool needs_no_secret(const struct target *target)
{
    return target->worker_credentials ||
           (target_traits(target)->is_catalog &&
            (target->auth == TARGET_AUTH_NONE || target->auth == TARGET_AUTH_SIGV4));
}

/* An update without a secret keeps the old ones, unless the target now needs none.
 * One with a secret removes what is left of an
 * earlier session token, by parts without bytes. Returns their number. */
static size_t list_secrets(const struct target *target, enum weir_define what,
                           struct weir_secret out[1 + TARGET_TOKEN_PARTS])
{
    size_t count = 0;
    if (!has_secret(target) && !(needs_no_secret(target) && what == WEIR_DEFINE_UPDATE)) {
        return 0;
    }
    if (target->secret[0] != '\0' || what == WEIR_DEFINE_UPDATE) {
        out[count++] = (struct weir_secret){TARGET_SECRET, target->secret, strlen(target->secret)};
    }
    for (size_t i = 0; i < TARGET_TOKEN_PARTS; i++) {
        const char *part = target->session_token + i * TARGET_TOKEN_PART_BYTES;
        size_t size = strnlen(part, TARGET_TOKEN_PART_BYTES);
        if (size > 0 || what == WEIR_DEFINE_UPDATE) {
            out[count++] = (struct weir_secret){target_token_parts[i], part, size};
        }
    }
    return count;
}

static int read_before(struct program *program, const char *name, struct before *out)
{
    const struct weir_define_options options = {.what = WEIR_DEFINE_GET,
                                                .definition = {.kind = TARGET_KIND, .name = name}};
    struct weir_definitions *found = NULL;
    struct weir_error error;
    if (weir_define(program->client, &options, program->timeout_ms, &found, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    const struct weir_definition *row = &found->definitions[0];
    status_ignore(
        target_parse(bytes_of(row->body, row->body_size), &out->target, &(struct error){0}),
        "an update may mend it, and is checked as a whole");
    out->version = row->version;
    out->has_secrets = row->secret_count > 0;
    weir_definitions_free(found);
    return EXIT_CODE_OK;
}

static int check_catalog(struct program *program, const struct target *catalog,
                         const struct before *before)
{
    static struct target store;
    bool signs = catalog->auth == TARGET_AUTH_SIGV4;
    bool keeps_secret = before != NULL && before->target.auth == catalog->auth;
    if (!keeps_secret && !needs_no_secret(catalog) && !has_secret(catalog)) {
        return program_fail(program, WEIR_INVALID,
                            "set WEIR_ENDPOINT_KEY to the catalog's token or client secret");
    }
    int code = delivery_find_target(program, catalog->store, &store);
    if (code == EXIT_CODE_OK && !target_has_objects(store.type)) {
        return program_fail(program, WEIR_INVALID,
                            "--store must be a directory or S3 target, and %s is not",
                            catalog->store);
    }
    if (code == EXIT_CODE_OK && signs &&
        (!target_traits(&store)->has_buckets || target_is_confined(&store))) {
        return program_fail(
            program, WEIR_INVALID,
            "--auth sigv4 signs with the credentials of --store, which must be an S3 target without --buckets");
    }
    return code;
}

static int define(struct program *program, const char *name, const struct before *before)
{
    const enum weir_define what = before == NULL ? WEIR_DEFINE_CREATE : WEIR_DEFINE_UPDATE;
    static struct target target;
    struct error why = {0};
    memset(&target, 0, sizeof(target));
    if (take_target(program, before, &target, &why) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", why.text);
    }
    int code = target.store[0] != '\0' ? check_catalog(program, &target, before) : EXIT_CODE_OK;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    struct json body = {.compact = true};
    target_write(&target, &body);
    struct weir_secret secrets[1 + TARGET_TOKEN_PARTS];
    const struct weir_define_options options = {
        .what = what,
        .expected_version = before == NULL ? 0 : before->version,
        .definition = {.kind = TARGET_KIND,
                       .name = name,
                       .body = body.out.data,
                       .body_size = body.out.size,
                       .secrets = secrets,
                       .secret_count = list_secrets(&target, what, secrets)}};
    code = body.failed ? program_fail(program, WEIR_NO_MEMORY, "out of memory")
                       : delivery_change(program, &options);
    json_release(&body);
    explicit_bzero(&target, sizeof(target));
    return code;
}

int run_delivery_target_create(struct program *program, const char *const *words)
{
    return define(program, words[0], NULL);
}

int run_delivery_target_update(struct program *program, const char *const *words)
{
    static struct before before;
    int code = read_before(program, words[0], &before);
    return code == EXIT_CODE_OK ? define(program, words[0], &before) : code;
}

int run_delivery_target_delete(struct program *program, const char *const *words)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_DELETE, .definition = {.kind = TARGET_KIND, .name = words[0]}};
    return delivery_change(program, &options);
}

static int print_targets(const struct program *program, const struct weir_definitions *list)
{
    static const char *const headings[] = {"NAME", "WHERE", "REGION",
                                           "USER", "ROLES", "BUCKETS OR FUNCTIONS"};
    struct json json = {0};
    struct table table;
    struct error why;
    table_init(&table, headings, sizeof(headings) / sizeof(*headings));
    json_object_begin(&json, NULL);
    json_array_begin(&json, "targets");
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_definition *row = &list->definitions[i];
        static struct target target;
        status_ignore(target_parse(bytes_of(row->body, row->body_size), &target, &why),
                      "written by a newer weirctl: only known settings are shown");
        json_object_begin(&json, NULL);
        json_string(&json, "name", row->name);
        json_key(&json, bytes_of_string("target"));
        target_write(&target, &json);
        json_object_end(&json);
        table_add(&table, TABLE_PLAIN, "%s", row->name);
        table_add(&table, TABLE_PLAIN, "%s", target.url[0] == '\0' ? target.path : target.url);
        table_add(&table, TABLE_PLAIN, "%s", target.region);
        table_add(&table, TABLE_PLAIN, "%s",
                  target.worker_credentials ? "(the workers')" : target.access_key);
        table_add(&table, TABLE_PLAIN, "%s", target.roles);
        table_add(&table, TABLE_PLAIN, "%s%s", target.buckets, target.functions);
    }
    json_array_end(&json);
    json_object_end(&json);
    return program_print_either(program, &json, &table);
}

int run_delivery_target_list(struct program *program, const char *const *words)
{
    (void)words;
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = TARGET_KIND}, .bodies = true};
    struct weir_definitions *list = NULL;
    struct weir_error error;
    if (weir_define(program->client, &options, program->timeout_ms, &list, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = print_targets(program, list);
    weir_definitions_free(list);
    return code;
}
