/* AddPermission and RemovePermission of SQS and SNS: statements of a resource's policy, by label. */
#include "broker/gateway/messaging.h"
#include "lib/aws/message_names.h"
#include "lib/aws/tree.h"

enum { ACCOUNT_DIGITS = 12 };

static void append_copy(struct arena *arena, struct value *to, const struct value *item)
{
    value_append(to, item->name, value_copy(arena, item));
}

/* A single item stands without a list. */
static void add_items(struct gateway_request *r, struct value *to, const char *name,
                      const char *prefix, const struct value *items, const char *suffix)
{
    bool is_list = value_count(items) > 1;
    to = is_list ? value_add_list(&r->arena, to, name) : to;
    VALUE_FOR_EACH(item, items)
    {
        value_add_format(&r->arena, to, is_list ? NULL : name, "%s%.*s%s", prefix,
                         PRINT_BYTES(item->bytes), suffix);
    }
}

/* What is wrong with a new permission, or NULL. */
static const char *check(struct gateway_request *r, const struct permission *p)
{
    if (!sqs_is_id(p->label)) {
        return "A Label has 1 to 80 letters, digits, hyphens and underscores.";
    }
    VALUE_FOR_EACH(item, p->accounts)
    {
        const char *account = messaging_text(r, value_own_bytes(item));
        if (strlen(account) != ACCOUNT_DIGITS || strspn(account, "0123456789") != ACCOUNT_DIGITS) {
            return "An account ID has 12 digits.";
        }
    }
    VALUE_FOR_EACH(item, p->actions)
    {
        const char *action = messaging_text(r, value_own_bytes(item));
        if (strcmp(action, "*") != 0 &&
            !iam_action_is_known(arena_format(&r->arena, "%s%s", p->prefix, action))) {
            return "An action is * or the name of one of this service, without a prefix.";
        }
    }
    return value_count(p->accounts) == 0 || value_count(p->actions) == 0
               ? "A permission needs an account and an action."
               : NULL;
}

static void add_statement(struct gateway_request *r, const struct permission *p, struct value *to)
{
    struct value *statement = value_add_struct(&r->arena, to, NULL);
    value_add_bytes(&r->arena, statement, "Sid", p->label);
    value_add_text(&r->arena, statement, "Effect", "Allow");
    add_items(r, value_add_struct(&r->arena, statement, "Principal"), "AWS",
              "arn:aws:iam::", p->accounts, ":root");
    add_items(r, statement, "Action", p->prefix, p->actions, "");
    value_add_text(&r->arena, statement, "Resource", p->resource);
}

/* Copies all statements but those with the label. Returns whether there was one. */
static bool copy_others(struct arena *arena, const struct value *all, struct bytes label,
                        struct value *to)
{
    bool is_list = all != NULL && all->kind == VALUE_LIST, had_label = false;
    for (const struct value *one = is_list ? value_first(all) : all; one != NULL;
         one = is_list ? one->next : NULL) {
        if (label.size > 0 && bytes_equal(value_bytes(one, "Sid"), label)) {
            had_label = true;
        } else {
            append_copy(arena, to, one);
        }
    }
    return had_label;
}

enum status permission_apply(struct gateway_request *r, const struct permission *permission,
                             const char *policy, char **out, struct error *error)
{
    bool is_adding = permission->actions != NULL;
    const char *wrong = is_adding ? check(r, permission) : NULL;
    const struct value *old = NULL;
    struct value *edited = value_new(&r->arena, VALUE_STRUCT);
    if (wrong != NULL || tree_read(&r->arena, bytes_of_string(policy), &old) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "%s",
                         wrong != NULL ? wrong : "The policy cannot be edited. Set it as a whole.");
    }
    VALUE_FOR_EACH(member, old)
    {
        append_copy(&r->arena, edited, member);
    }
    struct value *statements = value_add_list(&r->arena, edited, "Statement");
    if (copy_others(&r->arena, value_get(old, "Statement"), permission->label, statements) ==
        is_adding) {
        return is_adding
                   ? error_set(error, STATUS_EXISTS, "Statement already exists with this Label.")
                   : error_set(error, STATUS_NOT_FOUND, "No statement has this Label.");
    }
    if (is_adding) {
        add_statement(r, permission, statements);
    }
    struct json json = {.compact = true};
    tree_write(&json, NULL, value_count(statements) > 0 ? edited : NULL);
    r->arena.failed = r->arena.failed || json.failed;
    *out = messaging_text(r, buf_bytes(&json.out));
    json_release(&json);
    return STATUS_OK;
}
