/* What a policy says and its author hardly means. */
#include <stdio.h>
#include <strings.h>

#include "lib/iam/internal.h"

struct advising {
    void (*say)(void *context, uint32_t statement, const char *text);
    void *context;
    const struct iam_policy *policy;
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

/* Whether all of its principals are accounts: the ARNs of users and roles have a slash. */
static bool names_only_accounts(const struct statement *statement)
{
    for (uint32_t i = 0; i < statement->principal_count; i++) {
        struct bytes one = statement->principals[i];
        if (one.size == 1 || memchr(one.data, '/', one.size) != NULL) {
            return false;
        }
    }
    return statement->principal_count > 0;
}

/* "login.example.com:sub" */
static bool is_claim(const struct condition *condition, const char *claim)
{
    size_t size = strlen(claim);
    return condition->key == IAM_OTHER && condition->tag.size > size &&
           strncasecmp((const char *)condition->tag.data + condition->tag.size - size, claim,
                       size) == 0;
}

static bool admits_any_subject(const struct iam_policy *policy, const struct statement *statement)
{
    for (uint32_t i = 0; i < statement->condition_count; i++) {
        const struct condition *one = &statement->conditions[i];
        if (claim_use_of(policy, one->key, one->tag) == CLAIM_OF_SUBJECT) {
            return false;
        }
    }
    return !statement->denies && statement->providers != NULL &&
           statement_has_action(statement, "sts:AssumeRoleWithWebIdentity");
}

/* A topic that sends into a queue has aws:SourceOwner. */
static bool is_never_present(const struct condition *condition)
{
    static const char owner[] = "aws:SourceOwner";
    return condition->key >= IAM_OTHER &&
           !(condition->tag.size == strlen(owner) &&
             strncasecmp((const char *)condition->tag.data, owner, strlen(owner)) == 0);
}

static void look_at(const struct advising *a, const struct statement *statement)
{
    if (statement->names_others && names_only_accounts(statement)) {
        say(a, "it denies all users and roles, because an account in ", "NotPrincipal",
            " exempts only its root; if that is not meant, list them too");
    }
    if (admits_any_subject(a->policy, statement)) {
        say(a,
            "it admits everybody who has a token of the provider; if that is not meant, add a "
            "condition on its ",
            "sub", " or groups");
    }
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
        char key[120];
        (void)snprintf(key, sizeof(key), "%s%.*s", condition->key == IAM_OTHER ? "" : name,
                       PRINT_BYTES(condition->tag));
        enum claim_use use = claim_use_of(a->policy, condition->key, condition->tag);
        if (use == CLAIM_UNSUPPORTED) {
            say(a, "the condition key ", key,
                " is not supported: it can refuse a token, but never admits one");
            continue;
        }
        bool is_of_session = statement->providers == NULL && is_claim(condition, ":sub");
        if (is_never_present(condition) && use == CLAIM_NONE && !is_of_session) {
            say(a, "no request here has the condition key ", key, "");
            continue;
        }
        if (!statement->denies && condition->set == OF_ALL &&
            holds_without(statement, condition->key)) {
            say(a, "ForAllValues is also true of a request without ",
                condition->key == IAM_OTHER ? "that claim" : name,
                "; if that is not meant, add a \"Null\" that is \"false\"");
        }
    }
}

void iam_advise(const struct iam_policy *policy,
                void (*tell)(void *context, uint32_t statement, const char *text), void *context)
{
    struct advising a = {.say = tell, .context = context, .policy = policy};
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
