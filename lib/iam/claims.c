#include "lib/iam/claims.h"

#include <strings.h>

#include "lib/iam/internal.h"

const char *const iam_claims[] = {
    "sub", "amr", "email", "groups",
    /* GitHub */
    "actor", "actor_id", "enterprise_id", "environment", "job_workflow_ref", "ref", "repository",
    "repository_id", "repository_owner_id", "workflow",
    /* GitLab */
    "namespace_id", "pipeline_source", "project_id", "ref_protected", "runner_environment",
    "user_access_level", "user_email", "user_id", "user_login",
    /* Buildkite */
    "build_branch", "cluster_id", "cluster_name", "organization_id", "organization_slug",
    "pipeline_id", "pipeline_slug",
    /* CircleCI, Oracle Cloud and Google */
    "oidc.circleci.com/project-id", "rpst_id", IAM_GOOGLE_ORGANIZATION, NULL};

static bool is_in_any_case(struct bytes text, const char *name)
{
    return text.size == strlen(name) && strncasecmp((const char *)text.data, name, text.size) == 0;
}

struct bytes provider_of_principal(struct bytes principal)
{
    static const char kind[] = ":oidc-provider/";
    const uint8_t *at =
        principal.size == 0 ? NULL : memmem(principal.data, principal.size, kind, strlen(kind));
    if (at != NULL) {
        at += strlen(kind);
        return bytes_of(at, principal.size - (size_t)(at - principal.data));
    }
    bool is_built_in = is_in_any_case(principal, "accounts.google.com") ||
                       is_in_any_case(principal, "cognito-identity.amazonaws.com");
    return is_built_in ? principal : (struct bytes){0};
}

/* What follows "PROVIDER:" in the key, for a provider that the statement names. Empty: nothing. */
static struct bytes claim_in(const struct statement *statement, struct bytes key)
{
    const struct node *all = statement->providers;
    for (const struct node *one = node_items(all); one != NULL;
         one = all->kind == NODE_LIST ? one->next : NULL) {
        struct bytes name = provider_of_principal(one->text);
        if (name.size > 0 && key.size > name.size && key.data[name.size] == ':' &&
            strncasecmp((const char *)key.data, (const char *)name.data, name.size) == 0) {
            return bytes_of(key.data + name.size + 1, key.size - name.size - 1);
        }
    }
    return (struct bytes){0};
}

/* A Deny of "*" names no provider itself, so those of all statements count. */
enum claim_use claim_use_of(const struct iam_policy *policy, enum iam_key key, struct bytes name)
{
    enum claim_use use = CLAIM_NONE;
    for (uint32_t s = 0; key == IAM_OTHER && s < policy->count; s++) {
        const struct statement *statement = &policy->statements[s];
        struct bytes claim = claim_in(statement, name);
        if (is_in_any_case(claim, "aud") || is_in_any_case(claim, "oaud") ||
            is_in_any_case(claim, "amr")) {
            return CLAIM_OF_SIGN_IN;
        }
        for (const char *const *known = iam_claims; *known != NULL; known++) {
            if (is_in_any_case(claim, *known)) {
                return CLAIM_OF_SUBJECT;
            }
        }
        if (claim.size > 0 ||
            (statement->providers != NULL && is_in_any_case(name, IAM_AUTHORIZED_BY_PROVIDER))) {
            use = CLAIM_UNSUPPORTED;
        }
    }
    return use;
}

static struct bytes unsupported_in(const struct iam_policy *policy,
                                   const struct condition *condition)
{
    if (claim_use_of(policy, condition->key, condition->tag) == CLAIM_UNSUPPORTED) {
        return condition->tag;
    }
    for (uint32_t i = 0; i < condition->count; i++) {
        const struct template *value = &condition->values[i].text;
        for (uint32_t k = 0; k < value->variable_count; k++) {
            const struct variable *variable = &value->variables[k];
            if (claim_use_of(policy, variable->key, variable->tag) == CLAIM_UNSUPPORTED) {
                return variable->tag;
            }
        }
    }
    return (struct bytes){0};
}

struct bytes iam_unsupported_claim(const struct iam_policy *policy)
{
    struct bytes found = {0};
    for (uint32_t s = 0; s < policy->count; s++) {
        const struct statement *statement = &policy->statements[s];
        for (uint32_t i = 0; i < statement->condition_count && found.size == 0; i++) {
            found = unsupported_in(policy, &statement->conditions[i]);
        }
    }
    return found;
}
