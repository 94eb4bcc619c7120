/* The commands about access keys. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/cli/common/program.h"
#include "apps/cli/common/text.h"
#include "apps/cli/iam/iam.h"
#include "apps/status/upgrade.h"
#include "base/cleanup.h"
#include "proto/schema/command_version.h"

static void key_fields(struct json *json, const struct weir_key *key)
{
    char created[TEXT_TIME_BYTES];
    text_time(key->created_ms, created);
    json_string(json, "access_key_id", key->id);
    if (key->secret[0] != '\0') {
        json_string(json, "secret_access_key", key->secret);
    }
    json_string(json, "name", key->name);
    json_bool(json, "enabled", key->enabled);
    json_number(json, "created_ms", key->created_ms);
    json_string(json, "created", created);
}

/* NULL: there is no such user, or the caller may not see it. */
static const struct node *policies_of_user(const struct program *program, const char *user,
                                           struct arena *arena)
{
    return iam_policies_of(program, &(struct who){"User", "UserName", user}, arena);
}

/* Until an upgrade from 1.3 is finished, the controllers give WeirFullAccess to a user that they create
 * along with its key. */
static bool would_get_full_access(const struct program *program, const char *user)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__UpgradeStatus *status = NULL;
    return policies_of_user(program, user, &arena) == NULL &&
           upgrade_status_get(program->client, program->timeout_ms, &arena, &status, NULL) ==
               WEIR_OK &&
           status->reached < COMMAND_VERSION_9;
}

static void tell_how_to_grant(const struct program *program, const char *user)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct node *policies = policies_of_user(program, user, &arena);
    if (policies != NULL && policies->first == NULL) {
        (void)fprintf(stderr,
                      "The user %s may do nothing yet. Grant what it needs, for example:\n"
                      "  weirctl iam allow %s put STREAM\n"
                      "  weirctl iam allow %s read STREAM --app APP\n",
                      user, user, user);
    }
}

int run_key_create(struct program *program, const char *const *words)
{
    struct weir_error error;
    struct weir_key key;
    int made = iam_make_user(program, words[0]);
    if (made != EXIT_CODE_OK) {
        return made;
    }
    if (would_get_full_access(program, words[0])) {
        /* After a refusal the user exists, or the controllers will not create it for this caller. */
        unsigned http = iam_try_create_user(program, words[0]);
        if (http != 200 && http != 403 && http != 409) {
            return program_fail(program, WEIR_UNAVAILABLE,
                                "the user %s could not be created: try again", words[0]);
        }
    }
    enum weir_status status =
        weir_key_create(program->client, words[0], program->timeout_ms, &key, &error);
    /* The controllers create the user only for an administrator's certificate. */
    if (status == WEIR_NOT_FOUND && iam_try_create_user(program, words[0]) == 200) {
        status = weir_key_create(program->client, words[0], program->timeout_ms, &key, &error);
    }
    if (status != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = EXIT_CODE_OK;
    if (program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        key_fields(&json, &key);
        json_object_end(&json);
        code = program_print_json(program, &json);
    } else if (program->export_lines) {
        (void)printf("export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY=%s\n", key.id,
                     key.secret);
    } else {
        (void)printf("access key id      %s\nsecret access key  %s\n", key.id, key.secret);
        (void)fprintf(stderr, "Save the secret now: it cannot be shown again.\n");
    }
    explicit_bzero(&key, sizeof(key));
    (void)fflush(stdout); /* the secret comes first */
    tell_how_to_grant(program, words[0]);
    return code;
}

static int print_keys(const struct program *program, const struct weir_key_list *list)
{
    if (program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_array_begin(&json, "keys");
        for (size_t i = 0; i < list->count; i++) {
            json_object_begin(&json, NULL);
            key_fields(&json, &list->keys[i]);
            json_object_end(&json);
        }
        json_array_end(&json);
        json_object_end(&json);
        return program_print_json(program, &json);
    }
    static const char *const headings[] = {"ACCESS KEY ID", "NAME", "STATE", "CREATED"};
    struct table table;
    table_init(&table, headings, 4);
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_key *key = &list->keys[i];
        char created[TEXT_TIME_BYTES];
        text_time(key->created_ms, created);
        table_add(&table, TABLE_PLAIN, "%s", key->id);
        table_add(&table, TABLE_PLAIN, "%s", key->name);
        table_add(&table, key->enabled ? TABLE_GOOD : TABLE_BAD, "%s",
                  key->enabled ? "enabled" : "disabled");
        table_add(&table, TABLE_FAINT, "%s", created);
    }
    return program_print_table(program, &table);
}

int run_key_list(struct program *program, const char *const *words)
{
    (void)words;
    struct weir_error error;
    struct weir_key_list *list;
    if (weir_key_list(program->client, program->timeout_ms, &list, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = print_keys(program, list);
    weir_key_list_free(list);
    return code;
}

/* Tells programs so (--json). */
static int changed(const struct program *program, const char *id, const char *state)
{
    if (!program->json) {
        return EXIT_CODE_OK;
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "access_key_id", id);
    json_string(&json, "state", state);
    json_object_end(&json);
    return program_print_json(program, &json);
}

static int switch_key(struct program *program, const char *id, bool enabled)
{
    struct weir_error error;
    return weir_key_enable(program->client, id, enabled, program->timeout_ms, &error) == WEIR_OK
               ? changed(program, id, enabled ? "enabled" : "disabled")
               : program_error(program, &error);
}

int run_key_enable(struct program *program, const char *const *words)
{
    return switch_key(program, words[0], true);
}

int run_key_disable(struct program *program, const char *const *words)
{
    return switch_key(program, words[0], false);
}

int run_key_delete(struct program *program, const char *const *words)
{
    struct weir_error error;
    return weir_key_delete(program->client, words[0], program->timeout_ms, &error) == WEIR_OK
               ? changed(program, words[0], "deleted")
               : program_error(program, &error);
}

/* The form that AWS's clients take from the program of their credential_process. */
static int print_process(const struct program *program, const struct weir_key_session *session)
{
    char expires[TEXT_TIME_BYTES];
    struct json json = {0};
    text_time(session->expires_ms, expires);
    json_object_begin(&json, NULL);
    json_number(&json, "Version", 1);
    json_string(&json, "AccessKeyId", session->id);
    json_string(&json, "SecretAccessKey", session->secret);
    json_string(&json, "SessionToken", session->token);
    json_string(&json, "Expiration", expires);
    json_object_end(&json);
    return program_print_json(program, &json);
}

int run_key_session(struct program *program, const char *const *words)
{
    (void)words;
    const char *id = getenv("AWS_ACCESS_KEY_ID"), *secret = getenv("AWS_SECRET_ACCESS_KEY");
    const char *region = getenv("AWS_REGION");
    struct weir_key_session session;
    struct weir_error error;
    struct error bad;
    uint32_t ms = 3600 * 1000;
    if (id == NULL || secret == NULL || region == NULL) {
        return program_fail(
            program, WEIR_INVALID,
            "set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION for the access key to use");
    }
    if (program->duration != NULL &&
        args_duration(program->duration, "--duration", &ms, &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", bad.text);
    }
    if (weir_key_session_make(id, secret, region, ms / 1000, &session, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = EXIT_CODE_OK;
    if (program->json) {
        code = print_process(program, &session);
    } else {
        (void)printf("export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY=%s\n"
                     "export AWS_SESSION_TOKEN=%s\n",
                     session.id, session.secret, session.token);
    }
    explicit_bzero(&session, sizeof(session));
    return code;
}
