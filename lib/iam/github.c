#include "lib/iam/github.h"

#include <stdio.h>
#include <strings.h>

#include "lib/iam/internal.h"

/* The claims that say whose repository or account runs a workflow. `ref` and `environment` do not:
 * anybody can have a branch called main. */
static const char *const owner_claims[] = {"sub",
                                           "job_workflow_ref",
                                           "repository",
                                           "repository_id",
                                           "repository_owner_id",
                                           "enterprise_id",
                                           "actor",
                                           "actor_id"};

static bool is_owner_claim(const struct condition *condition)
{
    for (size_t i = 0; i < sizeof(owner_claims) / sizeof(owner_claims[0]); i++) {
        char key[sizeof(IAM_GITHUB) + 32];
        size_t size = (size_t)snprintf(key, sizeof(key), IAM_GITHUB ":%s", owner_claims[i]);
        if (condition->key == IAM_OTHER && condition->tag.size == size &&
            strncasecmp((const char *)condition->tag.data, key, size) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether a pattern spells out at least the owner's first letter, which in a subject follows "repo:".
 * So "repo:acme*" does, and "repo:*" and "*:ref:refs/heads/main" do not. */
static bool spells_owner(const struct template *pattern)
{
    static const char prefix[] = "repo:";
    uint32_t at = 0;
    while (at < pattern->count && at < strlen(prefix) && pattern->tokens[at] == prefix[at]) {
        at++;
    }
    return at == pattern->count || pattern->tokens[at] < TOKEN_ANY;
}

static bool names_owner(const struct statement *statement)
{
    for (uint32_t i = 0; i < statement->condition_count; i++) {
        const struct condition *condition = &statement->conditions[i];
        bool names = is_owner_claim(condition) && condition_demands_value(condition);
        for (uint32_t k = 0; names && k < condition->count; k++) {
            names = spells_owner(&condition->values[k].text);
        }
        if (names) {
            return true;
        }
    }
    return false;
}

static bool trusts_github(const struct statement *statement)
{
    const struct node *all = statement->providers;
    for (const struct node *one = node_items(all); one != NULL;
         one = all->kind == NODE_LIST ? one->next : NULL) {
        if (bytes_equal(provider_of_principal(one->text), bytes_of_string(IAM_GITHUB))) {
            return !statement->denies &&
                   statement_has_action(statement, "sts:AssumeRoleWithWebIdentity");
        }
    }
    return false;
}

bool iam_trusts_all_of_github(const char *trust)
{
    struct iam_policy *policy = NULL;
    struct error error;
    enum status status = iam_compile(bytes_of_string(trust), IAM_TRUST, &policy, &error);
    bool is_open = status == STATUS_NO_MEMORY;
    for (uint32_t s = 0; status == STATUS_OK && s < policy->count && !is_open; s++) {
        is_open = trusts_github(&policy->statements[s]) && !names_owner(&policy->statements[s]);
    }
    iam_policy_free(policy);
    return is_open;
}
