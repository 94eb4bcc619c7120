/* weirctl iam provider: OpenID Connect providers, by their URLs. */
#include <stdio.h>
#include <string.h>

#include <weir/identity.h>

#include "apps/cli/iam/iam.h"
#include "base/cleanup.h"

#define SCHEME "https://"

static const char *text_of(struct bytes text)
{
    return text.data == NULL ? "" : (const char *)text.data;
}

/* An ARN is taken as it is. */
static int find_arn(struct program *program, struct arena *arena, const char *url, const char **out)
{
    struct weir_identity *identity;
    struct weir_error error;
    *out = url;
    if (strncmp(url, "arn:", 4) == 0) {
        return EXIT_CODE_OK;
    }
    if (weir_identity_get(program->client, NULL, 0, program->timeout_ms, &identity, &error) !=
        WEIR_OK) {
        return program_error(program, &error);
    }
    url += strncmp(url, SCHEME, strlen(SCHEME)) == 0 ? strlen(SCHEME) : 0;
    *out = text_of(arena_format(arena, "arn:aws:iam::%s:oidc-provider/%s", identity->account, url));
    weir_identity_free(identity);
    return EXIT_CODE_OK;
}

static struct form_text form_about(const char *action, const char *arn)
{
    struct form_text form = {0};
    form_add(&form, "Action", action);
    form_add(&form, "OpenIDConnectProviderArn", arn);
    return form;
}

/* An empty parameter removes the setting, so an empty file, as of a failed pipe, is an error. */
static int add_file(struct program *program, const char *option, const char *parameter,
                    struct form_text *form)
{
    const char *path = args_given(&program->args, option, 0);
    AUTO(buf_release) struct buf text = {0};
    struct error error;
    if (path != NULL && strcmp(path, "none") == 0) {
        form_add(form, parameter, "");
    } else if (path != NULL) {
        if (iam_read_file(program, path, &text, &error) != STATUS_OK) {
            return program_fail(program, WEIR_INVALID, "%s: %s", option, error.text);
        }
        if (text.size == 0 || memchr(text.data, '\0', text.size) != NULL) {
            return program_fail(program, WEIR_INVALID, "%s: %s is empty, or no text", option, path);
        }
        form->failed = buf_append(&text, "", 1) != STATUS_OK || form->failed;
        form_add(form, parameter, form->failed ? "" : (const char *)text.data);
    }
    return EXIT_CODE_OK;
}

/* As iam_ask(), with the files of the command line. */
static int ask_with_files(struct program *program, struct form_text *form, struct arena *arena,
                          const struct node **out)
{
    int code = add_file(program, "--provider-ca", "CertificateAuthority", form);
    code = code == EXIT_CODE_OK ? add_file(program, "--keys", "Keys", form) : code;
    if (code != EXIT_CODE_OK) {
        buf_release(&form->text);
        return code;
    }
    return iam_ask(program, form, arena, out);
}

int run_iam_provider_create(struct program *program, const char *const *words)
{
    AUTO(arena_release) struct arena arena = {0};
    struct form_text form = {0};
    const struct node *root = NULL;
    const char *id;
    if (args_given(&program->args, "--audience", 0) == NULL) {
        return program_fail(program, WEIR_INVALID,
                            "iam provider create needs --audience, the aud claim of the tokens");
    }
    form_add(&form, "Action", "CreateOpenIDConnectProvider");
    form_add(&form, "Url", words[0]);
    for (size_t i = 0; (id = args_given(&program->args, "--audience", i)) != NULL; i++) {
        form_add(&form, text_of(arena_format(&arena, "ClientIDList.member.%zu", i + 1)), id);
    }
    int code = ask_with_files(program, &form, &arena, &root);
    if (code == EXIT_CODE_OK && !program->json) {
        (void)printf("%s\n", iam_member(&arena, root, "OpenIDConnectProviderArn"));
    }
    return code;
}

static int change_audiences(struct program *program, struct arena *arena, const char *arn,
                            const char *option, const char *action)
{
    const struct node *root;
    const char *id;
    int code = EXIT_CODE_OK;
    for (size_t i = 0; code == EXIT_CODE_OK && (id = args_given(&program->args, option, i)) != NULL;
         i++) {
        struct form_text form = form_about(action, arn);
        form_add(&form, "ClientID", id);
        code = iam_ask(program, &form, arena, &root);
    }
    return code;
}

int run_iam_provider_update(struct program *program, const char *const *words)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct args *args = &program->args;
    const struct node *root;
    const char *arn;
    bool wants_json = program->json, has_files = args_given(args, "--provider-ca", 0) != NULL ||
                                                 args_given(args, "--keys", 0) != NULL;
    if (!has_files && args_given(args, "--add-audience", 0) == NULL &&
        args_given(args, "--remove-audience", 0) == NULL) {
        return program_fail(program, WEIR_INVALID,
                            "iam provider update: no option says what to change");
    }
    program->json = false;
    int code = find_arn(program, &arena, words[0], &arn);
    if (code == EXIT_CODE_OK && has_files) {
        struct form_text form = form_about("UpdateOpenIDConnectProviderKeys", arn);
        code = ask_with_files(program, &form, &arena, &root);
    }
    if (code == EXIT_CODE_OK) {
        code = change_audiences(program, &arena, arn, "--add-audience",
                                "AddClientIDToOpenIDConnectProvider");
    }
    if (code == EXIT_CODE_OK) {
        code = change_audiences(program, &arena, arn, "--remove-audience",
                                "RemoveClientIDFromOpenIDConnectProvider");
    }
    program->json = wants_json;
    return code == EXIT_CODE_OK ? program_print_totals(program, &(struct program_total){0}) : code;
}

int run_iam_provider_delete(struct program *program, const char *const *words)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct node *root;
    const char *arn;
    int code = find_arn(program, &arena, words[0], &arn);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    struct form_text form = form_about("DeleteOpenIDConnectProvider", arn);
    return iam_ask(program, &form, &arena, &root);
}

/* ---- list ---- */

static void add_provider(struct arena *arena, const char *arn, const struct node *provider,
                         struct table *table, struct json *json)
{
    const char *url = text_of(arena_format(arena, SCHEME "%s", iam_member(arena, provider, "Url")));
    const char *audiences = "";
    bool are_given = strcmp(iam_member(arena, provider, "AreKeysGiven"), "true") == 0;
    const struct node *set = NULL;
    struct error unused;
    status_ignore(
        node_parse(arena, bytes_of_string(iam_member(arena, provider, "Keys")), 4, &set, &unused),
        "none may have been fetched yet");
    const struct node *keys = node_get(set, "keys");
    json_object_begin(json, NULL);
    json_string(json, "url", url);
    json_string(json, "arn", arn);
    json_array_begin(json, "audiences");
    NODE_FOR_EACH(id, node_get(provider, "ClientIDList"))
    {
        json_text(json, NULL, id->text);
        audiences =
            text_of(arena_format(arena, "%s%s%.*s", audiences, audiences[0] == '\0' ? "" : ", ",
                                 (int)id->text.size, (const char *)id->text.data));
    }
    json_array_end(json);
    json_bool(json, "keys_given", are_given);
    json_array_begin(json, "key_ids");
    NODE_FOR_EACH(key, keys)
    {
        json_string(json, NULL, iam_member(arena, key, "kid"));
    }
    json_array_end(json);
    json_object_end(json);
    table_add(table, TABLE_PLAIN, "%s", url);
    table_add(table, TABLE_PLAIN, "%s", audiences);
    table_add(table, keys == NULL ? TABLE_BAD : TABLE_PLAIN, "%u %s",
              keys == NULL ? 0 : keys->count, are_given ? "given" : "fetched");
}

int run_iam_provider_list(struct program *program, const char *const *words)
{
    static const char *const headings[] = {"URL", "AUDIENCES", "KEYS"};
    AUTO(arena_release) struct arena arena = {0};
    struct form_text form = {0};
    struct json json = {0};
    struct table table;
    const struct node *all, *provider;
    bool wants_json = program->json;
    (void)words;
    program->json = false;
    form_add(&form, "Action", "ListOpenIDConnectProviders");
    int code = iam_ask(program, &form, &arena, &all);
    table_init(&table, headings, 3);
    json_object_begin(&json, NULL);
    json_array_begin(&json, "providers");
    for (const struct node *one = node_items(node_get(all, "OpenIDConnectProviderList"));
         one != NULL && code == EXIT_CODE_OK; one = one->next) {
        const char *arn = iam_member(&arena, one, "Arn");
        form = form_about("GetOpenIDConnectProvider", arn);
        code = iam_ask(program, &form, &arena, &provider);
        add_provider(&arena, arn, provider, &table, &json);
    }
    json_array_end(&json);
    json_object_end(&json);
    program->json = wants_json;
    if (code == EXIT_CODE_OK) {
        return program_print_either(program, &json, &table);
    }
    json_release(&json);
    table_release(&table);
    return code;
}
