/* Targets, and the schemas of Firehose. */
#include <string.h>

#include "apps/cli/delivery/delivery.h"
#include "apps/cli/delivery/target_options.h"
#include "apps/cli/dev/internal.h"
#include "apps/cli/setup/kinds.h"
#include "base/json_tree.h"
#include "base/url.h"
#include "lib/record/columns.h"

#define CA_NAME     "ca"
#define PLACEHOLDER "(secret)"

static struct target parsed_target; /* too large for the stack */

static bool is_users_target(struct setup *setup, const struct weir_definition *row)
{
    return (strcmp(row->name, DEV_TARGET) != 0 && strcmp(row->name, TARGET_DEV_CATALOG) != 0) ||
           !setup_is_dev(setup);
}

static enum weir_status list_targets(struct setup *setup, const struct setup_resource *parent,
                                     struct weir_error *error)
{
    (void)parent;
    return setup_list_definitions(setup, SETUP_TARGETS, TARGET_KIND, is_users_target, error);
}

static bool signs(const struct target *target)
{
    return target->region[0] != '\0' && !target->worker_credentials;
}

static struct setup_entry *put_target(struct setup *setup, struct setup_resource *resource,
                                      const struct target *target)
{
    char number[24];
    const char *name, *value;
    struct setup_entry *address =
        setup_put_member(setup, resource, target_type_words[target->type], "",
                         target->url[0] != '\0' ? target->url : target->path);
    for (size_t i = 0; (name = target_option_show(i, target, number, &value)) != NULL; i++) {
        setup_put(setup, resource, strcmp(name, "ca-file") == 0 ? CA_NAME : name,
                  value[0] != '\0' ? value : NULL, NULL);
    }
    setup_put(setup, resource, "access-key",
              signs(target) && target->access_key[0] != '\0' ? target->access_key : NULL, NULL);
    return address;
}

static void show_target(struct setup *setup, struct setup_resource *found)
{
    const struct weir_definition *row = found->row;
    struct error why;
    if (target_parse(bytes_of(row->body, row->body_size), &parsed_target, &why) != STATUS_OK) {
        struct weir_error error = {WEIR_UNSUPPORTED, ""};
        (void)snprintf(error.text, sizeof(error.text), "%s", why.text);
        setup_fail(setup, found, &error);
        return;
    }
    struct setup_entry *address = put_target(setup, found, &parsed_target);
    if (url_query(bytes_of_string(address->value)).size > 0) {
        address->reference = setup_reference(setup, found, "url");
    }
    for (size_t i = 0; i < row->secret_count; i++) {
        const char *key = signs(&parsed_target) && strcmp(row->secrets[i].name, TARGET_SECRET) != 0
                              ? "session-token"
                              : "secret";
        setup_put(setup, found, key, setup_reference(setup, found, key), NULL);
    }
}

/* The command reads them from variables, which must not be those that sign in at this cluster. */
static void give_credentials(struct setup *setup, const struct setup_resource *wanted,
                             struct setup_step *step, const char *secret, const char *token)
{
    bool has_key = setup_get(wanted, "access-key") != NULL;
    setup_give(setup, step, "$AWS_ACCESS_KEY_ID", setup_get(wanted, "access-key"));
    setup_give(setup, step, has_key ? "$AWS_SECRET_ACCESS_KEY" : "$WEIR_ENDPOINT_KEY", secret);
    setup_give(setup, step, "$AWS_SESSION_TOKEN", token);
    setup_give(setup, step, CA_NAME, setup_get(wanted, CA_NAME));
}

static void check_credentials(struct setup *setup, struct setup_resource *wanted,
                              const struct setup_entry *address)
{
    const struct target *target = &parsed_target;
    bool has_secret = target->secret[0] != '\0' || target->session_token[0] != '\0';
    if (setup_get(wanted, "secret") != NULL && !has_secret) {
        setup_mistake(setup, wanted, "secret", "this target takes no secret");
    } else if (!signs(target) && (setup_get(wanted, "access-key") != NULL ||
                                  setup_get(wanted, "session-token") != NULL)) {
        setup_mistake(setup, wanted, "access-key",
                      "access-key is for a target that signs requests; others have user");
    } else if (setup_get(wanted, "secret") == NULL && has_secret && address->reference == NULL) {
        setup_mistake(setup, wanted, address->key,
                      "a password does not belong in this file: give it with secret: {env: NAME}");
    } else if (setup_get(wanted, "secret") == NULL && has_secret) {
        setup_put(setup, wanted, "secret", setup_format(setup, SETUP_RESOLVED "%s", target->secret),
                  NULL);
    }
}

static void check_target(struct setup *setup, struct setup_resource *wanted)
{
    const char *path = setup_get(wanted, "ca-file");
    struct setup_step step = {0};
    struct program program;
    struct error why;
    if (path != NULL) {
        setup_put(setup, wanted, CA_NAME,
                  setup_read_file(setup, wanted, "ca-file", setup_path(setup, path)), NULL);
        setup_put(setup, wanted, "ca-file", NULL, NULL);
    }
    if (setup_get(wanted, CA_NAME) != NULL) {
        setup_option(setup, &step, "ca-file", CA_NAME);
    }
    give_credentials(setup, wanted, &step, setup_get(wanted, "secret") != NULL ? PLACEHOLDER : NULL,
                     NULL);
    if (wanted->has_mistake || !setup_parse_creation(setup, wanted, &step, &program)) {
        return;
    }
    if (delivery_take_target(&program, &parsed_target, &why) != STATUS_OK) {
        setup_mistake(
            setup, wanted, NULL, "%s",
            strstr(why.text, "AWS_ACCESS_KEY_ID and") != NULL
                ? "it needs access-key and secret, or worker-credentials: true"
            : strstr(why.text, "WEIR_ENDPOINT_KEY") != NULL
                ? setup_format(setup, "%s (in this file, that is secret: {env: NAME})", why.text)
                : why.text);
        return;
    }
    check_credentials(setup, wanted,
                      setup_entry(wanted, target_type_words[parsed_target.type], ""));
    const struct setup_entry *address = put_target(setup, wanted, &parsed_target);
    struct setup_entry *stored = setup_entry(wanted->found, address->key, "");
    if (stored != NULL && strcmp(stored->value, url_shown(address->value).text) == 0) {
        stored->value = address->value; /* this caller is not shown its query */
    }
    explicit_bzero(&parsed_target, sizeof(parsed_target));
}

static bool type_of_target(const struct setup_resource *target, enum target_type *out)
{
    for (int type = 0; type < TARGET_TYPES; type++) {
        if (setup_get(target, target_type_words[type]) != NULL) {
            *out = (enum target_type)type;
            return true;
        }
    }
    return false;
}

bool setup_target_type(struct setup *setup, const char *name, enum target_type *out)
{
    struct setup_resource *target = setup_find(&setup->wanted[SETUP_TARGETS], "", name);
    if (target == NULL &&
        (target = setup_find(setup_found(setup, SETUP_TARGETS), "", name)) != NULL) {
        setup_show(setup, target);
    }
    return type_of_target(target, out);
}

/* An update names every option again, so that the result does not depend on which of them are kept. */
static void change_target(struct setup *setup, struct setup_resource *wanted)
{
    struct setup_step *step = setup_step(
        setup, wanted, wanted->found == NULL ? setup_targets.create : setup_targets.update,
        wanted->name, NULL);
    const char *unset = NULL;
    setup_add_options(setup, step, wanted, false);
    if (setup_get(wanted, CA_NAME) != NULL) {
        setup_option(setup, step, "ca-file", CA_NAME);
    }
    SETUP_EACH(const struct setup_change, change, wanted->changes)
    {
        const char *name = strcmp(change->key, CA_NAME) == 0 ? "ca-file" : change->key;
        if (change->after == NULL && target_option_exists(name)) {
            unset = unset == NULL ? name : setup_format(setup, "%s,%s", unset, name);
        }
    }
    if (unset != NULL) {
        setup_option(setup, step, "unset", unset);
    }
    const char *secret = setup_secret(setup, wanted, "secret");
    give_credentials(setup, wanted, step, secret, setup_secret(setup, wanted, "session-token"));
}

const struct setup_kind setup_targets = {
    "targets",
    "target",
    "delivery target create",
    "delivery target update",
    "delivery target delete",
    .keys = (const struct setup_key[]){{"store", .refers = SETUP_TARGETS},
                                       {"queue", .refers = SETUP_QUEUES},
                                       {"topic", .refers = SETUP_TOPICS},
                                       {"authority", .shape = SHAPE_HIDDEN},
                                       {CA_NAME, .shape = SHAPE_CONTENT},
                                       {"access-key", .shape = SHAPE_TEXT},
                                       {"secret", SHAPE_SECRET, .use = USE_IF_GIVEN},
                                       {"session-token", .shape = SHAPE_SECRET},
                                       {0}},
    .list = list_targets,
    .show = show_target,
    .check_name = setup_check_name,
    .check = check_target,
    .change = change_target};

/* ---- schemas ---- */

static enum weir_status list_schemas(struct setup *setup, const struct setup_resource *parent,
                                     struct weir_error *error)
{
    (void)parent;
    return setup_list_definitions(setup, SETUP_SCHEMAS, SPEC_SCHEMA_KIND, NULL, error);
}

static void show_schema(struct setup *setup, struct setup_resource *found)
{
    const struct weir_definition *row = found->row;
    const struct node *root = NULL;
    if (node_parse(&setup->arena, bytes_of(row->body, row->body_size), 4, &root,
                   &(struct error){0}) == STATUS_OK &&
        node_get(root, "columns") != NULL) {
        setup_put(setup, found, "columns", setup_text(setup, node_get(root, "columns")->text),
                  NULL);
    }
}

static void check_schema(struct setup *setup, struct setup_resource *wanted)
{
    const char *columns = setup_get(wanted, "columns");
    struct error why;
    if (columns == NULL || columns_parse(columns, NULL, &why) != STATUS_OK) {
        setup_mistake(setup, wanted, "columns", "%s",
                      columns == NULL ? "it needs columns" : why.text);
    }
}

const struct setup_kind setup_schemas = {"schemas",
                                         "schema",
                                         "delivery schema create",
                                         "delivery schema update",
                                         "delivery schema delete",
                                         .list = list_schemas,
                                         .show = show_schema,
                                         .check_name = setup_check_name,
                                         .check = check_schema};
