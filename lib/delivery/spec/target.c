#include "lib/delivery/spec/target.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "lib/delivery/spec/fields.h"
#include "lib/delivery/spec/match.h"
#include "lib/delivery/spec/sharing.h"

#define X(NAME, word, value, help) #word,
const char *const target_type_words[TARGET_TYPES + 1] = {DESTINATIONS(X) NULL};
#undef X
#define X(NAME, word, value, help) &word##_traits,
const struct target_traits *const target_types[TARGET_TYPES] = {DESTINATIONS(X)};
#undef X

const char *const target_auth_words[] = {"none", "bearer", "oauth2", "sigv4", NULL};
const char *const target_sse_words[] = {"none", "AES256", "aws:kms", "aws:kms:dsse", NULL};

const char *const target_token_parts[TARGET_TOKEN_PARTS] = {
    "session-token",   "session-token-b", "session-token-c", "session-token-d",
    "session-token-e", "session-token-f", "session-token-g", "session-token-h"};

#define TEXT(name)                                                                                 \
    {                                                                                              \
#        name, FIELD_TEXT, offsetof(struct target, name), sizeof(((struct target *)0)->name), NULL \
    }

static const struct field fields[] = {
    {"type", FIELD_CHOICE, offsetof(struct target, type), 0, target_type_words},
    TEXT(path),
    TEXT(url),
    TEXT(region),
    {"path_style", FIELD_FLAG, offsetof(struct target, path_style), 0, NULL},
    TEXT(access_key),
    TEXT(role),
    TEXT(authority),
    {"worker_credentials", FIELD_FLAG, offsetof(struct target, worker_credentials), 0, NULL},
    TEXT(roles),
    TEXT(buckets),
    TEXT(functions),
    TEXT(share_with),
    {"sse", FIELD_CHOICE, offsetof(struct target, sse), 0, target_sse_words},
    TEXT(sse_kms_key),
    {"max_connections", FIELD_NUMBER, offsetof(struct target, max_connections), 0, NULL},
    TEXT(store),
    TEXT(warehouse),
    TEXT(location),
    {"auth", FIELD_CHOICE, offsetof(struct target, auth), 0, target_auth_words},
    TEXT(oauth_url),
    TEXT(oauth_scope),
    TEXT(signing_name),
    {"rejects_unknown_ids", FIELD_FLAG, offsetof(struct target, rejects_unknown_ids), 0, NULL},
};
enum { FIELD_COUNT = sizeof(fields) / sizeof(fields[0]) };

bool target_auth_parse(const char *word, enum target_auth *out)
{
    for (int i = 0; target_auth_words[i] != NULL; i++) {
        if (strcmp(word, target_auth_words[i]) == 0) {
            *out = (enum target_auth)i;
            return true;
        }
    }
    return false;
}

bool target_sse_parse(const char *word, enum target_sse *out)
{
    for (int i = 0; target_sse_words[i] != NULL; i++) {
        if (strcmp(word, target_sse_words[i]) == 0) {
            *out = (enum target_sse)i;
            return true;
        }
    }
    return false;
}

void target_choose_sse(const struct target *target, const char *own_key, const char **out_sse,
                       const char **out_key)
{
    bool has_own_key = own_key != NULL && own_key[0] != '\0';
    enum target_sse sse =
        has_own_key && target->sse < TARGET_SSE_KMS ? TARGET_SSE_KMS : target->sse;
    *out_sse = sse == TARGET_SSE_NONE ? "" : target_sse_words[sse];
    *out_key = has_own_key ? own_key : target->sse_kms_key;
}

enum status target_check_url(const char *url, bool may_have_path, struct error *error)
{
    const char *host = strstr(url, "://");
    bool known = strncmp(url, "https://", 8) == 0 || strncmp(url, "http://", 7) == 0;
    if (!known || host[3] == '\0' || host[3] == '/') {
        return error_set(error, STATUS_INVALID,
                         "an object store's address must be https://HOST:PORT (or http://)");
    }
    size_t length = strcspn(host + 3, "/?#@ ");
    if (may_have_path && host[3 + length] != '@' && strpbrk(url, " \r\n") == NULL) {
        return STATUS_OK;
    }
    if (host[3 + length] != '\0' && strcmp(host + 3 + length, "/") != 0) {
        return error_set(error, STATUS_INVALID,
                         "an object store's address must end after its host and port");
    }
    return STATUS_OK;
}

enum status target_check_endpoint(const struct target *target, struct error *error)
{
    return target_check_url(target->url, true, error);
}

enum status target_check_directory(const struct target *target, struct error *error)
{
    return target->path[0] == '/'
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "the directory must be an absolute path such as /srv/lake, not '%s'",
                           target->path);
}

/* NULL: none. */
static const char *catalog_problem(const struct target *t)
{
    bool is_oauth = t->auth == TARGET_AUTH_OAUTH2, signs = t->auth == TARGET_AUTH_SIGV4;
    if (!is_oauth && (t->oauth_url[0] != '\0' || t->oauth_scope[0] != '\0')) {
        return "--oauth-url and --oauth-scope need --auth oauth2";
    }
    if (signs != (t->signing_name[0] != '\0')) {
        return "--auth sigv4 and --signing-name, such as glue or s3tables, need each other";
    }
    if (!target_traits(t)->is_catalog || t->url[0] == '\0') {
        return t->store[0] != '\0' || t->warehouse[0] != '\0' || t->location[0] != '\0' ||
                       t->auth != TARGET_AUTH_NONE
                   ? "--store, --warehouse, --location and --auth are for an Iceberg REST catalog"
                   : NULL;
    }
    return NULL;
}

/* NULL: none. */
static const char *option_problem(const struct target *t)
{
    if (t->sse != TARGET_SSE_NONE && !target_traits(t)->has_buckets) {
        return "--sse is for an S3 target";
    }
    if (t->sse_kms_key[0] != '\0' && t->sse < TARGET_SSE_KMS) {
        return "--sse-kms-key-id needs --sse aws:kms or aws:kms:dsse";
    }
    if (strpbrk(t->sse_kms_key, " \t\r\n") != NULL) {
        return "--sse-kms-key-id must be the ID, ARN or alias of a key";
    }
    if (t->max_connections > (target_traits(t)->is_database ? TARGET_CONNECTIONS_MAX : 0)) {
        return "--max-connections is for a database, and is at most 1000";
    }
    if (t->rejects_unknown_ids && !target_traits(t)->has_schemas) {
        return "--unknown-ids is for a registry";
    }
    return catalog_problem(t);
}

enum status target_check(const struct target *target, struct error *error)
{
    if (target_check_patterns(target, error) != STATUS_OK ||
        sharing_check_list(target, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    if (target->worker_credentials &&
        (!(target_traits(target)->has_buckets || target_is_glue(target)) ||
         target->access_key[0] != '\0')) {
        return error_set(
            error, STATUS_INVALID,
            "worker credentials are only for an object store or Glue's registry without an access key");
    }
    const char *problem = option_problem(target);
    if (problem != NULL) {
        return error_set(error, STATUS_INVALID, "%s", problem);
    }
    return target_traits(target)->check(target, error);
}

void target_write(const struct target *target, struct json *json)
{
    json_object_begin(json, NULL);
    fields_write(fields, FIELD_COUNT, target, json);
    json_object_end(json);
}

enum status target_parse(struct bytes body, struct target *out, struct error *error)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct json_reader json = {.at = body.data,
                               .end = body.data + body.size,
                               .arena = &arena,
                               .depth_max = JSON_DEPTH_MAX};
    memset(out, 0, sizeof(*out));
    enum status status = fields_read(&json, fields, FIELD_COUNT, out, NULL, error);
    return status == STATUS_OK ? target_check(out, error) : status;
}

void target_set_given(struct target *target, const char *name)
{
    target->is_given = true;
    if (target->worker_credentials) {
        (void)snprintf(target->grant.name, sizeof(target->grant.name), "%s", name);
        memcpy(target->grant.url, target->url, sizeof(target->grant.url));
    }
}

/* The target was zeroed, so a part of the token that is not full ends it. */
void target_take_secret(struct target *target, const char *name, struct bytes value)
{
    if (strcmp(name, TARGET_SECRET) == 0 && value.size > 0 && value.size < TARGET_SECRET_BYTES) {
        memcpy(target->secret, value.data, value.size);
    }
    for (size_t i = 0; i < TARGET_TOKEN_PARTS && value.size > 0; i++) {
        if (strcmp(name, target_token_parts[i]) == 0 && value.size <= TARGET_TOKEN_PART_BYTES) {
            memcpy(target->session_token + i * TARGET_TOKEN_PART_BYTES, value.data, value.size);
        }
    }
}
