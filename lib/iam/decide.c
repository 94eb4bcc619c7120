#include <stdio.h>
#include <strings.h>

#include "base/check.h"
#include "lib/iam/internal.h"

/* ---- patterns with variables ---- */

bool judge_expand(struct judge *judge, const struct template *pattern, bool is_folded,
                  size_t *out_count)
{
    size_t count = 0;
    for (uint32_t i = 0; i < pattern->count; i++) {
        if (pattern->tokens[i] < TOKEN_VARIABLE) {
            if (count == TEMPLATE_TEXT_MAX) {
                judge->failed = true;
                return false;
            }
            judge->expanded[count++] = pattern->tokens[i];
            continue;
        }
        const struct variable *variable = &pattern->variables[pattern->tokens[i] - TOKEN_VARIABLE];
        struct bytes room;
        uint32_t values;
        const struct bytes *found =
            judge_values(judge, variable->key, variable->tag, &room, &values);
        if (values == 0 && !variable->has_otherwise) {
            return false;
        }
        struct bytes text = values == 0 ? variable->otherwise : found[0];
        bool is_unknown_claim = text.data == (const uint8_t *)iam_unknown_value &&
                                judge->question->caller->kind == IAM_FEDERATED;
        if (text.size > TEMPLATE_TEXT_MAX - count || is_unknown_claim) {
            judge->failed = true;
            return false;
        }
        for (size_t k = 0; k < text.size; k++) {
            judge->expanded[count++] = is_folded ? folded(text.data[k]) : text.data[k];
        }
    }
    *out_count = count;
    return true;
}

enum match judge_matches(struct judge *judge, const struct template *pattern,
                         struct subject *subject)
{
    const uint16_t *tokens = pattern->tokens;
    size_t count = pattern->count;
    if (pattern->variable_count > 0) {
        if (!judge_expand(judge, pattern, subject->is_folded, &count)) {
            return MATCH_UNKNOWN;
        }
        tokens = judge->expanded;
    }
    return template_matches(tokens, count, subject) ? MATCH_YES : MATCH_NO;
}

/* ---- statements ---- */

/* Only the patterns that spell out `mark` count. */
static bool among(struct judge *judge, const struct patterns *patterns, struct subject *subject,
                  struct bytes mark, bool denies)
{
    enum match found = MATCH_NO;
    for (uint32_t i = 0; i < patterns->count && found != MATCH_YES; i++) {
        const struct template *pattern = &patterns->patterns[i];
        enum match match =
            template_spells(pattern, mark) ? judge_matches(judge, pattern, subject) : MATCH_NO;
        found = match == MATCH_NO ? found : match;
    }
    return patterns->is_negated ? found == MATCH_NO || (found == MATCH_UNKNOWN && denies)
                                : found == MATCH_YES;
}

/* Resource covers a resource by either of its ARNs, and NotResource exempts it by either. */
static bool covers_resource(struct judge *judge, const struct statement *statement)
{
    const struct patterns *patterns = &statement->resources;
    bool covers = among(judge, patterns, &judge->resource, (struct bytes){0}, statement->denies);
    if (judge->question->other_arn.size == 0 || covers != patterns->is_negated) {
        return covers;
    }
    subject_set(&judge->value, judge->question->other_arn, false);
    return among(judge, patterns, &judge->value, judge->question->other_mark, statement->denies);
}

static bool is_root_of(struct bytes principal, struct bytes account)
{
    static const char before[] = "arn:aws:iam::", after[] = ":root";
    size_t head = sizeof(before) - 1, tail = sizeof(after) - 1;
    return principal.size == head + account.size + tail &&
           memcmp(principal.data, before, head) == 0 &&
           memcmp(principal.data + head, account.data, account.size) == 0 &&
           memcmp(principal.data + head + account.size, after, tail) == 0;
}

static enum naming naming_of(const struct statement *statement, const struct iam_caller *caller)
{
    enum naming best = NAMED_NOT;
    for (uint32_t i = 0; i < statement->principal_count; i++) {
        struct bytes one = statement->principals[i];
        enum naming how =
            bytes_equal(one, caller->arn) || bytes_equal(one, bytes_of_string("*")) ? NAMED_CALLER
            : caller->role.size > 0 && bytes_equal(one, caller->role)               ? NAMED_ROLE
            : bytes_equal(one, caller->account) || is_root_of(one, caller->account) ? NAMED_ACCOUNT
                                                                                    : NAMED_NOT;
        best = how > best ? how : best;
    }
    return best;
}

/* AWS names a few providers without an ARN: "Federated": "accounts.google.com". */
static bool is_built_in_provider(struct bytes principal, const struct iam_caller *caller)
{
    return principal.size > 0 && provider_of_principal(principal).size == principal.size &&
           bytes_equal(principal, provider_of_principal(caller->name));
}

/* A service or a provider. A role that trusts "*" means the account, not all who have a token. */
static enum naming naming_of_outsider(const struct statement *statement,
                                      const struct iam_caller *caller)
{
    bool is_service = caller->kind == IAM_SERVICE;
    const struct node *all = is_service ? statement->services : statement->providers;
    bool is_named = false,
         is_among_all = is_service || statement->denies || !statement->is_of_trust;
    for (uint32_t i = 0; is_among_all && i < statement->principal_count; i++) {
        is_named = is_named || bytes_equal(statement->principals[i], bytes_of_string("*"));
    }
    for (const struct node *one = all == NULL ? NULL : node_items(all); one != NULL;
         one = all->kind == NODE_LIST ? one->next : NULL) {
        is_named = is_named || bytes_equal(one->text, caller->name) ||
                   (!is_service && is_built_in_provider(one->text, caller));
    }
    return is_named ? NAMED_CALLER : NAMED_NOT;
}

/* Whether a statement names any session of the caller's role. */
static bool names_a_session(const struct statement *statement, const struct iam_caller *caller)
{
    size_t size = caller->arn.size; /* of "...:assumed-role/ROLE/" */
    while (size > 0 && caller->arn.data[size - 1] != '/') {
        size--;
    }
    for (uint32_t i = 0; i < statement->principal_count; i++) {
        struct bytes one = statement->principals[i];
        if (one.size > size && memcmp(one.data, caller->arn.data, size) == 0) {
            return true;
        }
    }
    return false;
}

/* IAM's guide has NotPrincipal list the account beside a user, and the role beside a session. That
 * exempts neither the account's other users nor the role's other sessions. */
static bool is_exempt(const struct statement *statement, const struct iam_caller *caller,
                      enum naming how)
{
    return how == NAMED_CALLER || (how == NAMED_ACCOUNT && caller->kind == IAM_ROOT) ||
           (how == NAMED_ROLE && !names_a_session(statement, caller));
}

enum naming statement_may_name(const struct statement *statement, const struct iam_caller *caller)
{
    enum naming how = statement->has_principal ? naming_of(statement, caller) : NAMED_CALLER;
    if (statement->names_others) {
        return is_exempt(statement, caller, how) ? NAMED_NOT : NAMED_CALLER;
    }
    return caller->kind == IAM_ASSUMED && names_a_session(statement, caller) ? NAMED_CALLER : how;
}

static bool has_only_star(const struct patterns *patterns)
{
    bool has_star = false;
    for (uint32_t i = 0; i < patterns->count; i++) {
        has_star |=
            patterns->patterns[i].count == 1 && patterns->patterns[i].tokens[0] == TOKEN_ANY;
    }
    return has_star && !patterns->is_negated;
}

/* Policies were written for streams that nobody could change. So only an administrator's statement, of
 * "*" on "*", allows an erasure without naming it: "weir:*" and NotAction do not. */
static bool covers_action(struct judge *judge, const struct statement *statement)
{
    static const char guarded[] = "weir:eraserecords";
    const struct patterns *actions = &statement->actions;
    const struct bytes asked = judge->action.text;
    if (statement->denies || asked.size != strlen(guarded) ||
        strncasecmp((const char *)asked.data, guarded, asked.size) != 0) {
        return among(judge, actions, &judge->action, (struct bytes){0}, statement->denies);
    }
    return (has_only_star(actions) && has_only_star(&statement->resources)) ||
           (!actions->is_negated &&
            among(judge, actions, &judge->action, bytes_of_string("eraserecords"), false));
}

/* NAMED_NOT: the statement does not apply. */
static enum naming applies(struct judge *judge, const struct statement *statement)
{
    enum naming how = NAMED_CALLER;
    if (!statement->is_ours || !covers_action(judge, statement)) {
        return NAMED_NOT;
    }
    if (statement->has_principal) {
        const struct iam_caller *caller = judge->question->caller;
        how = caller->kind == IAM_SERVICE || caller->kind == IAM_FEDERATED
                  ? naming_of_outsider(statement, caller)
                  : naming_of(statement, caller);
        if (statement->names_others) {
            how = is_exempt(statement, caller, how) ? NAMED_NOT : NAMED_CALLER;
        }
    }
    if (how == NAMED_NOT ||
        (statement->resources.count > 0 && !covers_resource(judge, statement)) ||
        !judge_conditions(judge, statement)) {
        return NAMED_NOT;
    }
    return how;
}

/* ---- policies ---- */

struct finding {
    const struct iam_policy *denies, *allows;
    uint32_t denying, allowing; /* statements */
    enum naming naming;         /* of who is allowed, the closest */
};

static struct finding look_through(struct judge *judge, const struct iam_list *list,
                                   enum iam_scope scope)
{
    struct finding found = {0};
    for (size_t i = 0; i < list->count; i++) {
        const struct iam_policy *policy = list->policies[i];
        for (uint32_t k = 0; k < policy->count && found.denies == NULL; k++) {
            if (!statement_is_in_scope(&policy->statements[k], scope, judge->question->action)) {
                continue;
            }
            bool denies = policy->statements[k].denies;
            enum naming how = denies || found.naming < NAMED_CALLER
                                  ? applies(judge, &policy->statements[k])
                                  : NAMED_NOT;
            if (how != NAMED_NOT && denies) {
                found.denies = policy;
                found.denying = k;
            } else if (how > found.naming) {
                found.allows = policy;
                found.allowing = k;
                found.naming = how;
            }
        }
    }
    return found;
}

static struct iam_decision denied(enum iam_why why, enum iam_source source)
{
    return (struct iam_decision){.why = why, .source = source};
}

static struct iam_decision allowed(enum iam_source source, const struct finding *found)
{
    return (struct iam_decision){.is_allowed = true,
                                 .why = IAM_ALLOWED,
                                 .source = source,
                                 .policy = found->allows,
                                 .statement = found->allowing};
}

/* Nobody can lock out an administrator for good. */
static bool is_way_back(const struct judge *judge)
{
    static const char *const ways[] = {"kinesis:GetResourcePolicy",    "kinesis:PutResourcePolicy",
                                       "kinesis:DeleteResourcePolicy", "sqs:GetQueueAttributes",
                                       "sqs:SetQueueAttributes",       "sns:GetTopicAttributes",
                                       "sns:SetTopicAttributes"};
    for (size_t i = 0; i < sizeof(ways) / sizeof(ways[0]); i++) {
        if (bytes_equal(judge->question->action, bytes_of_string(ways[i]))) {
            return judge->question->caller->kind == IAM_ROOT;
        }
    }
    return false;
}

static struct iam_decision weigh(const struct iam_policies *policies, struct judge *judge)
{
    struct finding found[IAM_SOURCES];
    bool is_root = judge->question->caller->kind == IAM_ROOT;
    for (unsigned i = 0; i < IAM_SOURCES; i++) {
        found[i] = look_through(judge, &policies->of[i],
                                i == IAM_OF_RESOURCE ? judge->question->scope : IAM_ALL_STATEMENTS);
        if (found[i].denies != NULL && !(i == IAM_OF_RESOURCE && is_way_back(judge))) {
            struct iam_decision no = denied(IAM_EXPLICIT, (enum iam_source)i);
            no.policy = found[i].denies;
            no.statement = found[i].denying;
            return no;
        }
    }
    if (policies->of[IAM_OF_ENDPOINT].count > 0 && found[IAM_OF_ENDPOINT].allows == NULL) {
        return denied(IAM_MISSING, IAM_OF_ENDPOINT);
    }
    if (is_root) {
        return allowed(IAM_OF_IDENTITY, &found[IAM_OF_IDENTITY]);
    }
    if (found[IAM_OF_RESOURCE].naming == NAMED_CALLER) {
        return allowed(IAM_OF_RESOURCE, &found[IAM_OF_RESOURCE]);
    }
    enum iam_source by = found[IAM_OF_IDENTITY].allows != NULL ? IAM_OF_IDENTITY : IAM_OF_RESOURCE;
    if (by == IAM_OF_RESOURCE && found[by].naming != NAMED_ROLE) {
        return denied(IAM_MISSING, IAM_OF_IDENTITY);
    }
    for (enum iam_source i = IAM_OF_BOUNDARY; i <= IAM_OF_SESSION; i++) {
        if (policies->of[i].count > 0 && found[i].allows == NULL) {
            return denied(IAM_MISSING, i);
        }
    }
    return allowed(by, &found[by]);
}

/* False: it is too long to be judged. Most of `judge` is written when it is needed. */
static bool begin(struct judge *judge, const struct iam_question *question)
{
    judge->question = question;
    judge->failed = judge->lacks_facts = judge->is_fleeting = false;
    if (question->action.size > TEMPLATE_TEXT_MAX || question->resource.size > TEMPLATE_TEXT_MAX ||
        question->other_arn.size > TEMPLATE_TEXT_MAX) {
        return false;
    }
    subject_set(&judge->action, question->action, true);
    subject_set(&judge->resource, question->resource, false);
    return true;
}

bool iam_admits(const struct iam_policy *policy, const struct iam_question *question)
{
    struct judge judge;
    const struct iam_list list = {&policy, 1};
    if (!begin(&judge, question)) {
        return false;
    }
    struct finding found = look_through(&judge, &list, IAM_ALL_STATEMENTS);
    return found.allows != NULL && found.denies == NULL && !judge.failed;
}

struct iam_decision iam_decide(const struct iam_policies *policies,
                               const struct iam_question *question)
{
    struct judge judge;
    if (!begin(&judge, question)) {
        return denied(IAM_UNJUDGED, IAM_OF_IDENTITY);
    }
    struct iam_decision decision = weigh(policies, &judge);
    if (judge.failed || judge.lacks_facts) {
        decision = denied(judge.failed ? IAM_UNJUDGED : IAM_INCOMPLETE, decision.source);
    }
    decision.is_lasting = !judge.is_fleeting && !judge.failed;
    return decision;
}

void iam_why_text(const struct iam_decision *decision, char out[IAM_WHY_BYTES])
{
    static const char *const sources[IAM_SOURCES] = {"endpoint", "resource", "identity", "boundary",
                                                     "session"};
    static const char *const whys[] = {[IAM_ALLOWED] = "",
                                       [IAM_EXPLICIT] = "explicit ",
                                       [IAM_MISSING] = "no ",
                                       [IAM_UNJUDGED] = "unjudged ",
                                       [IAM_INCOMPLETE] = "unjudged "};
    (void)snprintf(out, IAM_WHY_BYTES, "%s%s", whys[decision->why], sources[decision->source]);
}
