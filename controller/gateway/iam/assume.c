/* AssumeRole and AssumeRoleWithWebIdentity: who may, and what the session is. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "base/minmax.h"
#include "controller/gateway/iam/internal.h"
#include "lib/iam/github.h"
#include "lib/iam/rights/revocation.h"
#include "lib/oidc/flow.h"

enum {
    DURATION_MIN = 900,
    DURATION_MAX = 12 * 60 * 60,
    DURATION_DEFAULT = 60 * 60,
    DURATION_CHAINED = 60 * 60, /* by the session of another role */
    NAME_SHORTEST = 2,
    NAME_LONGEST = 64,
    SESSION_TAGS_MAX = 50,
    SESSION_FACTS = 5,
    TOKEN_FACTS_MAX = 64 + NODE_MEMBERS_MAX, /* the supported keys, and all claims */
};

/* As RoleSessionName and SourceIdentity are written. */
static bool is_name(const char *text)
{
    static const char good[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
                               "_+=,.@-";
    size_t size = strlen(text);
    return size >= NAME_SHORTEST && size <= NAME_LONGEST && strspn(text, good) == size;
}

/* The name in "arn:aws:iam::ACCOUNT:role/team/NAME" of this account; NULL: it is no such ARN. */
static const char *role_name(const struct iam_call *call, const char *arn)
{
    char before[64];
    int size = snprintf(before, sizeof(before), "arn:aws:iam::%s:role/", call->by.account);
    return size > 0 && strncmp(arn, before, (size_t)size) == 0 ? strrchr(arn, '/') + 1 : NULL;
}

static bool read_policies(struct iam_call *call, Weir__RoleSession *out)
{
    const char *text = "";
    if (parameter(call, "Policy")[0] != '\0' &&
        !read_document(call, "Policy", IAM_SESSION, &text)) {
        return false;
    }
    out->policy = (char *)(uintptr_t)text;
    for (unsigned i = 1;; i++) {
        const char *arn = member(call, "PolicyArns", i, "arn");
        if (arn == NULL) {
            return !call->arena->failed;
        }
        if (i > RIGHTS_SESSION_POLICIES_MAX) {
            return refuse(call, 400, "ValidationError", "PolicyArns: at most %d.",
                          RIGHTS_SESSION_POLICIES_MAX);
        }
        if (!policy_is_there(call, arn)) {
            return false;
        }
        texts_add(call, &out->policies, &out->n_policies, arn);
    }
}

static Weir__Tag *find_tag(Weir__Tag *const *tags, size_t count, const char *key)
{
    for (size_t i = 0; i < count; i++) {
        if (strcasecmp(tags[i]->key, key) == 0) {
            return tags[i];
        }
    }
    return NULL;
}

static bool read_transitive_keys(struct iam_call *call, Weir__RoleSession *out)
{
    const char *key;
    for (unsigned i = 1; (key = member(call, "TransitiveTagKeys", i, "")) != NULL; i++) {
        const Weir__Tag *tag = find_tag(out->tags, out->n_tags, key);
        if (tag == NULL) {
            return refuse(
                call, 400, "InvalidParameterValue",
                "The specified transitive tag key must be included in the requested tags.");
        }
        texts_add(call, &out->transitive, &out->n_transitive, tag->key);
    }
    return true;
}

/* In a chain of roles the caller's source identity and transitive tags pass to the new session, and
 * cannot be changed. */
static bool inherit(struct iam_call *call, Weir__RoleSession *out)
{
    const struct rights_caller *caller = &call->by.caller;
    if (caller->source_identity != NULL && caller->source_identity[0] != '\0') {
        if (out->source[0] != '\0' && strcmp(out->source, caller->source_identity) != 0) {
            return refuse(call, 400, "ValidationError",
                          "The source identity is already set for this assume role session");
        }
        out->source = (char *)(uintptr_t)caller->source_identity;
    }
    Weir__Tag **tags =
        arena_take(call->arena, (out->n_tags + caller->transitive_count + 1) * sizeof(Weir__Tag *));
    if (tags == NULL) {
        return false;
    }
    for (size_t i = 0; i < out->n_tags; i++) {
        tags[i] = out->tags[i];
    }
    out->tags = tags;
    for (size_t i = 0; i < caller->transitive_count; i++) {
        Weir__Tag *tag = find_tag(caller->tags, caller->tag_count, caller->transitive[i]);
        if (find_tag(tags, out->n_tags, caller->transitive[i]) != NULL) {
            return refuse(call, 400, "InvalidParameterValue",
                          "One of the specified transitive tag keys can't be set because it "
                          "conflicts with a transitive tag key from the calling session.");
        }
        if (tag != NULL) {
            tags[out->n_tags++] = tag;
            texts_add(call, &out->transitive, &out->n_transitive, tag->key);
        }
    }
    return out->n_tags <= SESSION_TAGS_MAX ||
           refuse(call, 400, "ValidationError",
                  "A session has at most %d tags, including those that it inherits.",
                  SESSION_TAGS_MAX);
}

/* What the session is to be. */
static bool read_session(struct iam_call *call, Weir__RoleSession *out)
{
    Weir__RightsRow tagged = WEIR__RIGHTS_ROW__INIT;
    const char *name = parameter(call, "RoleSessionName"),
               *source = parameter(call, "SourceIdentity");
    if (!is_name(name) || (source[0] != '\0' && !is_name(source))) {
        return refuse(call, 400, "ValidationError",
                      "%s: 2 to 64 letters, digits and characters of _+=,.@- are needed.",
                      is_name(name) ? "SourceIdentity" : "RoleSessionName");
    }
    if (!read_tags(call, &tagged) || !read_policies(call, out)) {
        return false;
    }
    out->name = (char *)(uintptr_t)name;
    out->source = (char *)(uintptr_t)source;
    out->tags = tagged.tags;
    out->n_tags = tagged.n_tags;
    return read_transitive_keys(call, out) && inherit(call, out);
}

static const char *asked_arn(struct iam_call *call)
{
    const char *arn = parameter(call, "RoleArn");
    return arn[0] != '\0' ? arn : path_arn(call, ROLE, "/", parameter(call, "RoleName"));
}

/* A token must be admitted both with and without the facts that are in doubt. Only the decision that
 * counts goes to the audit log. */
static bool admits_token(struct iam_call *call, enum access_rule rule,
                         const struct iam_web_token *token)
{
    bool is_probe = call->by.is_probe;
    call->by.is_probe = true;
    if (call_is_allowed(call, rule)) {
        call->by.fact_count -= token->fact_count - token->sure_count;
    }
    call->by.is_probe = is_probe;
    return call_is_allowed(call, rule);
}

/* Whether the caller may, and the role lets them. */
static bool is_admitted(struct iam_call *call, enum access_rule rule, const Weir__RightsRow *role,
                        const Weir__RoleSession *session, const struct iam_web_token *token)
{
    struct iam_fact facts[SESSION_FACTS + TOKEN_FACTS_MAX];
    struct bytes transitive[SESSION_TAGS_MAX], seconds = form_get(call->form, "DurationSeconds");
    for (size_t i = 0; i < session->n_transitive; i++) {
        transitive[i] = bytes_of_string(session->transitive[i]);
    }
    seconds = seconds.size > 0 ? seconds : bytes_of_string("3600");
    struct bytes name = bytes_of_string(session->name), source = bytes_of_string(session->source),
                 external = form_get(call->form, "ExternalId");
    call->by.action = access_action(rule);
    call->by.resource = role != NULL ? row_arn(call, role) : asked_arn(call);
    call->by.parameters = arena_format(call->arena, "{\"RoleSessionName\":\"%s\"}", session->name);
    call->by.trust = role == NULL ? NULL : role->trust;
    call->by.resource_tags = role == NULL ? NULL : role->tags;
    call->by.resource_tag_count = role == NULL ? 0 : role->n_tags;
    call->by.request_tags = session->tags;
    call->by.request_tag_count = session->n_tags;
    call->by.facts = facts;
    facts[0] = (struct iam_fact){IAM_ROLE_SESSION_NAME, {0}, &name, 1};
    facts[1] = (struct iam_fact){IAM_SOURCE_IDENTITY, {0}, &source, source.size > 0};
    facts[2] = (struct iam_fact){IAM_EXTERNAL_ID, {0}, &external, external.size > 0};
    facts[3] = (struct iam_fact){
        IAM_TRANSITIVE_TAG_KEYS, {0}, transitive, (uint32_t)session->n_transitive};
    facts[4] = (struct iam_fact){IAM_DURATION_SECONDS, {0}, &seconds, 1};
    call->by.fact_count = SESSION_FACTS;
    CHECK(token == NULL || token->fact_count <= TOKEN_FACTS_MAX);
    for (size_t i = 0; token != NULL && i < token->fact_count; i++) {
        facts[call->by.fact_count++] = token->facts[i];
    }
    bool is_allowed = token != NULL ? admits_token(call, rule, token) : call_is_allowed(call, rule);
    call->by.facts = NULL;
    call->by.fact_count = 0;
    return role != NULL && role->trust[0] != '\0' && is_allowed;
}

/* The same with a refusal, in which what is there and what is not look alike. */
static bool may(struct iam_call *call, enum access_rule rule, const Weir__RightsRow *role,
                const Weir__RoleSession *session, const struct iam_web_token *token)
{
    if (token != NULL && token->needs_owner && role != NULL &&
        iam_trusts_all_of_github(role->trust)) {
        return refuse(call, 403, "AccessDenied", "%s",
                      "The role's trust policy admits everybody on GitHub: " IAM_GITHUB_ADVICE);
    }
    if (is_admitted(call, rule, role, session, token)) {
        return true;
    }
    if (token != NULL) {
        return refuse(
            call, 403, "AccessDenied",
            "Not authorized to perform %s: the role does not exist, or does not trust the subject '%s' with the audience '%s'.",
            call->by.action, call->by.caller.subject, token->audience);
    }
    char arn[RIGHTS_ARN_BYTES];
    rights_caller_arn(&call->by.caller, call->by.account, arn);
    return refuse(
        call, 403, "AccessDenied",
        "User: %s is not authorized to perform: %s on resource: %.600s. The role's trust "
        "policy must name the caller; or it names the account, and a policy of the caller "
        "allows the action.",
        arn, call->by.action, call->by.resource);
}

static bool read_seconds(struct iam_call *call, const Weir__RightsRow *role, uint64_t *out)
{
    uint64_t most = role->session_seconds == 0 ? DURATION_DEFAULT : role->session_seconds;
    if (!number_parameter(call, "DurationSeconds", DURATION_MIN, DURATION_MAX, DURATION_DEFAULT,
                          out)) {
        return false;
    }
    if (call->by.caller.kind == RIGHTS_WEB_IDENTITY && call->by.console != NULL &&
        call->by.console[0] != '\0') {
        *out = min_u64(*out, most); /* before a person is signed in, it cannot read the role */
    }
    if (*out > most) {
        return refuse(call, 400, "ValidationError",
                      "The requested DurationSeconds exceeds the MaxSessionDuration set for this "
                      "role.");
    }
    if (call->by.caller.kind == RIGHTS_SESSION && *out > DURATION_CHAINED) {
        return refuse(call, 400, "ValidationError",
                      "The requested DurationSeconds exceeds the 1 hour session limit for roles "
                      "assumed by role chaining.");
    }
    return true;
}

/* The only role that admits the token; NULL if none does. False: several do. */
static bool find_only_role(struct iam_call *call, const struct iam_web_token *token,
                           const Weir__RoleSession *session, const Weir__RightsRow **out)
{
    const Weir__RightsRow *role, *second = NULL;
    call->by.is_probe = true;
    for (size_t i = 0; second == NULL && (role = rights_at(call->rights, ROLE, i)) != NULL; i++) {
        if (strstr(role->trust, "Federated") != NULL &&
            is_admitted(call, ACCESS_sts_AssumeRoleWithWebIdentity, role, session, token)) {
            *(*out == NULL ? out : &second) = role;
        }
    }
    call->by.is_probe = false;
    return second == NULL ||
           refuse(call, 400, "ValidationError",
                  "Several roles admit the token, such as %s and %s: name one of them.",
                  (*out)->name, second->name);
}

/* *out stays NULL if there is none. Only a token can come with a RoleName. False: refused. */
static bool find_role(struct iam_call *call, const struct iam_web_token *token,
                      const Weir__RoleSession *session, const Weir__RightsRow **out)
{
    const char *arn = parameter(call, "RoleArn");
    bool is_by_name = token != NULL && arn[0] == '\0';
    const char *name = is_by_name ? parameter(call, "RoleName") : role_name(call, arn);
    if (is_by_name && strcmp(name, SSO_ONLY_ROLE) == 0) {
        return find_only_role(call, token, session, out);
    }
    const Weir__RightsRow *role = name == NULL ? NULL : rights_find(call->rights, ROLE, name);
    bool has_other_path = role != NULL && !is_by_name && strcmp(arn, row_arn(call, role)) != 0;
    *out = has_other_path ? NULL : role;
    return true;
}

/* Release 1.2 ignored flattened tags, so it admitted their tokens to roles that do not allow
 * sts:TagSession. Such a session still begins, and has no tags. */
static bool may_tag(struct iam_call *call, const Weir__RightsRow *role, Weir__RoleSession *session,
                    const struct iam_web_token *token)
{
    if (token != NULL && !web_token_has_nested_tags(token)) {
        call->by.is_probe = true;
        if (!is_admitted(call, ACCESS_sts_TagSession, role, session, token)) {
            session->n_tags = session->n_transitive = 0;
        }
        call->by.is_probe = false;
    }
    return session->n_tags == 0 || may(call, ACCESS_sts_TagSession, role, session, token);
}

/* Who is behind the session. Its name does not tell, since the caller chooses that. False: refused. */
static bool name_person(struct iam_call *call, const struct iam_web_token *token,
                        Weir__RoleSession *out)
{
    const struct rights_caller *caller = &call->by.caller;
    char *name = arena_take(call->arena, SSO_NAME_BYTES);
    out->person = arena_take(call->arena, (caller->person_count + 2) * sizeof(char *));
    if (call->arena->failed) {
        return false;
    }
    bool is_chained = caller->kind == RIGHTS_SESSION;
    out->signed_in_ms = is_chained ? caller->signed_in_ms : call->by.now_ms;
    for (; out->n_person < caller->person_count; out->n_person++) {
        out->person[out->n_person] = caller->person[out->n_person];
    }
    if (out->n_person == 0) {
        out->person[out->n_person++] =
            (char *)(uintptr_t)(is_chained ? caller->session : caller->name);
    }
    uint64_t issued_ms = 0;
    if (token != NULL) {
        sso_session_name(token->jwt.claims, name);
        out->person[out->n_person++] = name;
        if (jwt_time(token->jwt.claims, "iat", &issued_ms) && issued_ms < out->signed_in_ms) {
            out->signed_in_ms = issued_ms > 0 ? issued_ms : 1;
        }
    }
    const struct rights_caller session = {.session = out->name,
                                          .person = out->person,
                                          .person_count = out->n_person,
                                          .signed_in_ms = out->signed_in_ms};
    return !revocation_ends_session(call->rights, &session) ||
           refuse(call, 403, "AccessDenied",
                  "The sessions of this person were revoked after they signed in: sign in again.");
}

static void assume(struct iam_call *call, const struct iam_web_token *token, Weir__RoleSession *out)
{
    enum access_rule rule =
        token != NULL ? ACCESS_sts_AssumeRoleWithWebIdentity : ACCESS_sts_AssumeRole;
    const Weir__RightsRow *role = NULL;
    uint64_t seconds;
    if (!read_session(call, out) || !find_role(call, token, out, &role)) {
        return;
    }
    if (!may(call, rule, role, out, token) || role == NULL || !may_tag(call, role, out, token) ||
        (out->source[0] != '\0' && !may(call, ACCESS_sts_SetSourceIdentity, role, out, token)) ||
        !read_seconds(call, role, &seconds) || !name_person(call, token, out)) {
        return;
    }
    out->role = role->name;
    /* The cluster's clock may go back a little. */
    out->issued_ms = call->by.now_ms > role->revoked_ms ? call->by.now_ms : role->revoked_ms;
    out->expires_ms = call->by.now_ms + seconds * 1000;
}

static void note_lack_of_memory(struct iam_call *call)
{
    if (call->arena->failed) {
        (void)refuse(call, 500, "InternalFailure", "The controller is out of memory.");
    }
}

void iam_assume_role(struct iam_call *call, Weir__RoleSession *out)
{
    static const char known[] = "RoleArn! RoleSessionName! PolicyArns Policy DurationSeconds Tags "
                                "TransitiveTagKeys ExternalId SourceIdentity";
    call->http = 0;
    if (iam_check_parameters(call, known)) {
        assume(call, NULL, out);
    }
    note_lack_of_memory(call);
}

void iam_assume_role_by_token(struct iam_call *call, struct iam_web_token *token,
                              Weir__RoleSession *out)
{
    const struct form *sent = call->form;
    struct form with_tags;
    call->http = 0;
    if (web_token_accept(call, token) && web_token_form(call, token, &with_tags)) {
        call->form = &with_tags;
        if (check_values(call)) { /* the tag "shop\0x" must not pass for "shop" */
            assume(call, token, out);
        }
        call->form = sent;
        out->provider = token->provider->name;
        out->subject = (char *)(uintptr_t)call->by.caller.subject;
    }
    note_lack_of_memory(call);
}
