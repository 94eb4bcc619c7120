/* What a policy says and its author hardly means. */
#include <stdio.h>

#include "lib/iam/internal.h"

struct advising {
    void (*say)(void *context, uint32_t statement, const char *text);
    void *context;
    uint32_t statement;
};

static void say(const struct advising *a, const char *before, const char *name, const char *after)
{
    char text[IAM_ADVICE_BYTES];
    (void)snprintf(text, sizeof(text), "%s%s%s", before, name, after);
    a->say(a->context, a->statement, text);
}

/* Whether a statement also holds for requests that do not have the key. */
static bool holds_without(const struct statement *statement, enum iam_key key)
{
    bool asks = false;
    for (uint32_t i = 0; i < statement->condition_count; i++) {
        const struct condition *condition = &statement->conditions[i];
        if (condition->key == key && !condition_holds_without(condition)) {
            return false;
        }
        asks = asks || condition->key == key;
    }
    return asks;
}

static void look_at(const struct advising *a, const struct statement *statement)
{
    if (statement->denies && holds_without(statement, IAM_SOURCE_IP)) {
        say(a, "it also denies requests through a VPC endpoint, which have no ", "aws:SourceIp",
            "; if that is not meant, add \"Null\": {\"aws:SourceIp\": \"false\"}");
    }
    for (uint32_t i = 0; i < statement->condition_count; i++) {
        const struct condition *condition = &statement->conditions[i];
        const char *name = iam_key_name(condition->key);
        if (condition->key == IAM_USER_AGENT || condition->key == IAM_REFERER) {
            say(a, "", name, " is set by the client, so it does not restrict access");
        }
        if (condition->key >= IAM_OTHER) {
            char key[80];
            (void)snprintf(key, sizeof(key), "%s%.*s", condition->key == IAM_OTHER ? "" : name,
                           PRINT_BYTES(condition->tag));
            say(a, "no request here has the condition key ", key, "");
            continue;
        }
        if (!statement->denies && condition->set == OF_ALL &&
            holds_without(statement, condition->key)) {
            say(a, "ForAllValues is also true of a request without ", name,
                "; if that is not meant, add a \"Null\" that is \"false\"");
        }
    }
}

void iam_advise(const struct iam_policy *policy,
                void (*tell)(void *context, uint32_t statement, const char *text), void *context)
{
    struct advising a = {.say = tell, .context = context};
    for (; a.statement < policy->count; a.statement++) {
        const struct statement *statement = &policy->statements[a.statement];
        if (statement == policy->unknown_in) {
            char action[80];
            (void)snprintf(action, sizeof(action), "%.*s", PRINT_BYTES(policy->unknown_action));
            say(&a, "no operation is called ", action, "");
        }
        if (statement->flaw != NULL) {
            say(&a,
                statement->denies ? "it always denies, because " : "it allows nothing, because ",
                statement->flaw, "");
        } else if (statement->is_ours) {
            look_at(&a, statement);
        }
    }
}
