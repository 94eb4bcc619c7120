/* What a policy grants and to whom, read from its statements alone. */
#include <ctype.h>

#include "lib/iam/internal.h"

bool statement_has_action(const struct statement *statement, const char *action)
{
    struct subject subject;
    bool is_named = false;
    if (strlen(action) > TEMPLATE_TEXT_MAX) {
        return false;
    }
    subject_set(&subject, bytes_of_string(action), true);
    for (uint32_t i = 0; i < statement->actions.count && !is_named; i++) {
        const struct template *pattern = &statement->actions.patterns[i];
        is_named = template_matches(pattern->tokens, pattern->count, &subject);
    }
    return is_named != statement->actions.is_negated;
}

/* Unlike "*" and accounts, the ARNs of users, roles and sessions have a slash. */
static bool is_personal(const struct statement *statement)
{
    for (uint32_t i = 0; i < statement->principal_count; i++) {
        if (memchr(statement->principals[i].data, '/', statement->principals[i].size) == NULL) {
            return false;
        }
    }
    return statement->principal_count > 0 && !statement->names_others;
}

static bool names_in_full(const struct patterns *actions, struct bytes action)
{
    for (uint32_t i = 0; i < actions->count; i++) {
        const struct template *pattern = &actions->patterns[i];
        bool is_same = pattern->count == action.size;
        for (size_t k = 0; is_same && k < action.size; k++) {
            is_same = pattern->tokens[k] == (uint8_t)tolower(action.data[k]);
        }
        if (is_same) {
            return true;
        }
    }
    return false;
}

bool statement_is_in_scope(const struct statement *statement, enum iam_scope scope,
                           struct bytes action)
{
    if (scope == IAM_ALL_STATEMENTS || (scope == IAM_DENIALS && statement->denies)) {
        return true;
    }
    if (scope == IAM_NO_STATEMENTS || !statement->denies || statement->actions.is_negated) {
        return false;
    }
    return is_personal(statement) ||
           (scope == IAM_SPECIFIC_DENIALS && names_in_full(&statement->actions, action));
}

static enum iam_extent extent_of(const struct statement *statement)
{
    const struct patterns *resources = &statement->resources;
    bool has_all = resources->count == 0;
    for (uint32_t i = 0; i < resources->count && !resources->is_negated; i++) {
        has_all = has_all || resources->patterns[i].count == 1; /* only "*" is so short */
    }
    return has_all && statement->condition_count == 0 ? IAM_EVERYWHERE : IAM_SOMEWHERE;
}

void iam_add_extents(const struct iam_policy *policy, const char *action,
                     struct iam_extents *in_out)
{
    for (uint32_t i = 0; i < policy->count; i++) {
        const struct statement *statement = &policy->statements[i];
        enum iam_extent *extent = statement->denies ? &in_out->denied : &in_out->allowed;
        if (statement->is_ours && extent_of(statement) > *extent &&
            statement_has_action(statement, action)) {
            *extent = extent_of(statement);
        }
    }
}

void iam_admissions(const struct iam_policy *policy, const char *action,
                    const struct iam_caller *callers, size_t count, struct iam_admission *out)
{
    memset(out, 0, count * sizeof(*out));
    for (uint32_t i = 0; i < policy->count; i++) {
        const struct statement *statement = &policy->statements[i];
        if (statement->denies || !statement->is_ours || !statement_has_action(statement, action)) {
            continue;
        }
        enum iam_extent extent = extent_of(statement);
        for (size_t k = 0; k < count; k++) {
            enum naming how = statement_may_name(statement, &callers[k]);
            out[k].grants = out[k].grants || how > NAMED_ACCOUNT;
            out[k].admits = how != NAMED_NOT && extent > out[k].admits ? extent : out[k].admits;
        }
    }
}

void iam_each_grantee(const struct iam_policy *policy,
                      void (*visit)(void *context, uint32_t statement, struct bytes principal),
                      void *context)
{
    for (uint32_t i = 0; i < policy->count; i++) {
        const struct statement *statement = &policy->statements[i];
        for (uint32_t k = 0;
             k < statement->principal_count && statement->denies == statement->names_others; k++) {
            visit(context, i, statement->principals[k]);
        }
    }
}
