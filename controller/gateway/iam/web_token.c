/* The token of AssumeRoleWithWebIdentity: whether it is valid, and what it says to a trust policy. */
#include <string.h>

#include "base/date.h"
#include "base/split.h"
#include "base/text.h"
#include "controller/gateway/iam/internal.h"
#include "lib/iam/claims.h"
#include "lib/oidc/flow.h"
#include "lib/oidc/jwks.h"

#define INVALID_TOKEN(call, ...) refuse(call, 400, "InvalidIdentityToken", __VA_ARGS__)
#define TAGS_CLAIM               "https://aws.amazon.com/tags"
#define FLAT_TAG                 TAGS_CLAIM "/principal_tags/"
#define PARAMETERS \
    "RoleSessionName! WebIdentityToken! PolicyArns Policy DurationSeconds AccessToken"
#define SHOWN(text) (int)utf8_cut(text, 255).size, (const char *)(text).data

static const char *text_of(struct iam_call *call, struct bytes text)
{
    struct bytes copy = arena_copy(call->arena, text);
    return copy.data == NULL ? "" : (const char *)copy.data;
}

bool iam_read_web_token(struct iam_call *call, struct iam_web_token *out)
{
    static const char by_arn[] = "RoleArn! " PARAMETERS, by_name[] = "RoleName! " PARAMETERS;
    struct error why;
    if (!iam_check_parameters(call, form_get(call->form, "RoleName").size > 0 ? by_name : by_arn)) {
        return false;
    }
    if (jwt_parse(form_get(call->form, "WebIdentityToken"), call->arena, &out->jwt, &why) !=
            STATUS_OK ||
        jwks_check_header(&out->jwt, &why) != STATUS_OK) {
        return INVALID_TOKEN(call, "The web identity token cannot be used: %s.", why.text);
    }
    struct bytes issuer = jwt_text(out->jwt.claims, "iss");
    const char *url = text_of(call, issuer);
    out->provider = strncmp(url, OIDC_SCHEME, strlen(OIDC_SCHEME)) == 0
                        ? rights_find(call->rights, PROVIDER, url + strlen(OIDC_SCHEME))
                        : NULL;
    return out->provider != NULL ||
           INVALID_TOKEN(call, "No OpenIDConnect provider found in your account for %.*s",
                         SHOWN(issuer));
}

/* ---- UserInfo ---- */

const char *iam_token_for_user_info(struct iam_call *call, const struct iam_web_token *token)
{
    const char *access_token = parameter(call, "AccessToken");
    bool is_usable = access_token[0] != '\0' && strlen(access_token) <= JWT_TEXT_MAX;
    for (const char *at = access_token; *at != '\0'; at++) {
        is_usable = is_usable && *at > ' ' && *at <= '~'; /* it goes into a header */
    }
    uint64_t expires_ms = 0;
    (void)jwt_time(token->jwt.claims, "exp", &expires_ms);
    return is_usable && expires_ms > call->by.now_ms &&
                   !token->provider->provider->are_keys_given &&
                   node_get(token->jwt.claims, "groups") == NULL
               ? access_token
               : NULL;
}

/* The access token may be somebody else's, so the subjects must be the same. */
void iam_take_user_info(struct iam_call *call, struct iam_web_token *token, const char *response)
{
    const struct node *info =
        response == NULL
            ? NULL
            : jwt_read_user_info(arena_copy(call->arena, bytes_of_string(response)), call->arena);
    token->lacks_user_info =
        !sso_claim_has(node_get(info, "sub"), jwt_text(token->jwt.claims, "sub"));
    token->user_info = token->lacks_user_info ? NULL : info;
}

/* ---- claims: false when refused ---- */

static bool check_times(struct iam_call *call, const struct node *claims)
{
    uint64_t expires_ms, begins_ms = 0, now_ms = call->by.now_ms;
    char now[DATE_ISO_BYTES], then[DATE_ISO_BYTES];
    if (!jwt_time(claims, "exp", &expires_ms) ||
        (node_get(claims, "nbf") != NULL && !jwt_time(claims, "nbf", &begins_ms))) {
        return INVALID_TOKEN(call,
                             "The token's exp, and its nbf if it has one, must be Unix times.");
    }
    date_write(now, sizeof(now), DATE_ISO, now_ms);
    if (expires_ms <= now_ms) {
        date_write(then, sizeof(then), DATE_ISO, expires_ms);
        return refuse(call, 400, "ExpiredTokenException",
                      "Token expired: it was valid until %s, and it is %s.", then, now);
    }
    return begins_ms <= now_ms + JWT_EARLY_MS ||
           INVALID_TOKEN(call, "The token is not valid yet: its nbf is later than %s.", now);
}

static const struct bytes unknown_claim = {(const uint8_t *)iam_unknown_value, 1};

/* A claim is one value or a list. Numbers and booleans count as they are written, null is no value,
 * and no condition can be evaluated for an object. */
static struct iam_fact fact_of_claim(struct iam_call *call, const struct iam_web_token *token,
                                     struct bytes key, const struct node *claim)
{
    uint32_t most = claim == NULL ? 0 : claim->kind == NODE_LIST ? claim->count : 1;
    struct bytes *values = arena_take(call->arena, (most + 1) * sizeof(*values));
    struct iam_fact fact = {IAM_OTHER,
                            arena_format(call->arena, "%s:%.*s", token->provider->name, SHOWN(key)),
                            values, 0};
    const struct node *one = node_items(claim);
    for (uint32_t i = 0; values != NULL && i < most; i++, one = one->next) {
        if (one->kind == NODE_OBJECT || one->kind == NODE_LIST) {
            values[fact.count++] = unknown_claim;
        } else if (one->kind == NODE_STRING || !bytes_are(one->text, "null")) {
            values[fact.count++] = one->text;
        }
    }
    return fact;
}

static struct iam_fact supported_fact(struct iam_call *call, const struct iam_web_token *token,
                                      const char *name)
{
    const struct node *claims = token->jwt.claims, *claim = node_get(claims, name);
    if (strcmp(name, IAM_GOOGLE_ORGANIZATION) == 0) {
        claim = node_get(node_get(claims, "google"), "organization_number");
        claim = claim != NULL ? claim : node_get(claims, "google:organization_number");
    }
    bool is_groups = strcmp(name, "groups") == 0;
    if (is_groups && claim == NULL) {
        claim = node_get(token->user_info, name);
    }
    struct iam_fact fact = fact_of_claim(call, token, bytes_of_string(name), claim);
    /* Entra ID leaves out the groups of a person who has many, and only says that there are some. */
    bool is_elsewhere =
        node_get(node_get(claims, "_claim_names"), name) != NULL ||
        (is_groups && (token->lacks_user_info || node_get(claims, "hasgroups") != NULL));
    if (claim == NULL && is_elsewhere) {
        fact.values = &unknown_claim;
        fact.count = 1;
    }
    return fact;
}

/* All but the first fact, which is the audience. Of two facts with one key, the first counts. */
static bool read_claims(struct iam_call *call, struct iam_web_token *token)
{
    const struct node *claims = token->jwt.claims;
    size_t supported = 0, count = 1;
    while (iam_claims[supported] != NULL) {
        supported++;
    }
    struct iam_fact *facts =
        arena_take(call->arena, (3 + supported + claims->count) * sizeof(*facts));
    if (facts == NULL) {
        return false;
    }
    facts[count++] = fact_of_claim(call, token, bytes_of_string("oaud"), node_get(claims, "aud"));
    facts[count++] = (struct iam_fact){IAM_OTHER, bytes_of_string(IAM_AUTHORIZED_BY_PROVIDER),
                                       &unknown_claim, 1};
    for (size_t i = 0; i < supported; i++) {
        if (strcmp(iam_claims[i], "email") != 0 || !sso_email_is_unverified(claims)) {
            facts[count++] = supported_fact(call, token, iam_claims[i]);
        }
    }
    token->sure_count = count;
    NODE_FOR_EACH(claim, claims)
    {
        facts[count++] = fact_of_claim(call, token, claim->name, claim);
    }
    token->facts = facts;
    token->fact_count = count;
    return true;
}

/* Narrows the fact to its first value that is a client ID of the provider. */
static bool keep_client_id(const Weir__OidcProvider *provider, struct iam_fact *fact)
{
    for (uint32_t i = 0; i < fact->count; i++) {
        for (size_t k = 0; k < provider->n_audiences; k++) {
            if (bytes_are(fact->values[i], provider->audiences[k])) {
                fact->values += i;
                fact->count = 1;
                return true;
            }
        }
    }
    return false;
}

/* As at AWS, the client to which the token was issued, azp, counts before aud. */
static bool read_audience(struct iam_call *call, struct iam_web_token *token, struct iam_fact *out)
{
    static const char *const claims[] = {"azp", "aud"};
    for (size_t i = 0; i < 2; i++) {
        *out = fact_of_claim(call, token, bytes_of_string("aud"),
                             node_get(token->jwt.claims, claims[i]));
        if (keep_client_id(token->provider->provider, out)) {
            token->audience = text_of(call, out->values[0]);
            return true;
        }
    }
    return INVALID_TOKEN(call, "Incorrect token audience: it is no client ID of the provider %s.",
                         token->provider->name);
}

bool web_token_accept(struct iam_call *call, struct iam_web_token *token)
{
    struct bytes subject = jwt_text(token->jwt.claims, "sub");
    if (subject.size == 0 || subject.size > JWT_SUBJECT_MAX) {
        return INVALID_TOKEN(call, "The token's sub must have 1 to %d characters.",
                             JWT_SUBJECT_MAX);
    }
    call->by.caller = (struct rights_caller){.kind = RIGHTS_WEB_IDENTITY,
                                             .name = text_of(call, subject),
                                             .provider = token->provider->name};
    call->by.caller.subject = call->by.caller.name;
    return check_times(call, token->jwt.claims) && read_claims(call, token) &&
           read_audience(call, token, &token->facts[0]) && !call->arena->failed;
}

/* ---- session tags ---- */

/* The parameters of AssumeRole that a token's claims stand for. */
struct claimed {
    struct form_field *fields;
    uint32_t count, tags, transitive;
};

static bool add_session_tag(struct iam_call *call, struct claimed *to, struct bytes key,
                            const struct node *tag)
{
    const struct node *value = node_items(tag);
    if (value == NULL || value->kind != NODE_STRING || tag->count > 1 || key.size == 0) {
        return INVALID_TOKEN(call, "Each of the token's principal_tags must have one value.");
    }
    to->tags++;
    to->fields[to->count++] =
        (struct form_field){arena_format(call->arena, "Tags.member.%u.Key", to->tags), key};
    to->fields[to->count++] = (struct form_field){
        arena_format(call->arena, "Tags.member.%u.Value", to->tags), value->text};
    return true;
}

static void add_transitive_keys(struct iam_call *call, struct claimed *to, const struct node *keys)
{
    for (const struct node *key = node_items(keys); key != NULL;
         key = keys->kind == NODE_LIST ? key->next : NULL) {
        to->fields[to->count++] = (struct form_field){
            arena_format(call->arena, "TransitiveTagKeys.member.%u", ++to->transitive), key->text};
    }
}

static size_t most_items(const struct node *node)
{
    return node == NULL ? 0 : node->count + 1;
}

bool web_token_has_nested_tags(const struct iam_web_token *token)
{
    return node_get(token->jwt.claims, TAGS_CLAIM) != NULL;
}

/* Tags are nested in one claim, or flattened into a claim each by providers that cannot nest. */
bool web_token_form(struct iam_call *call, const struct iam_web_token *token, struct form *out)
{
    const struct node *claims = token->jwt.claims, *nested = node_get(claims, TAGS_CLAIM);
    const struct node *tags = node_get(nested, "principal_tags");
    const struct node *transitive = node_get(nested, "transitive_tag_keys");
    const struct node *flat_transitive = node_get(claims, TAGS_CLAIM "/transitive_tag_keys");
    const struct node *source = node_get(claims, "https://aws.amazon.com/source_identity");
    size_t most = 2 * (most_items(tags) + most_items(claims)) + most_items(transitive) +
                  most_items(flat_transitive) + call->form->count;
    struct claimed to = {.fields = arena_take(call->arena, most * sizeof(*to.fields))};
    if (to.fields == NULL) {
        return false;
    }
    if (source != NULL && source->kind == NODE_STRING) {
        to.fields[to.count++] =
            (struct form_field){bytes_of_string("SourceIdentity"), source->text};
    }
    NODE_FOR_EACH(tag, tags)
    {
        if (!add_session_tag(call, &to, tag->name, tag)) {
            return false;
        }
    }
    NODE_FOR_EACH(claim, claims)
    {
        const struct bytes name = claim->name;
        const size_t size = strlen(FLAT_TAG);
        if (name.size >= size && memcmp(name.data, FLAT_TAG, size) == 0 &&
            !add_session_tag(call, &to, bytes_of(name.data + size, name.size - size), claim)) {
            return false;
        }
    }
    add_transitive_keys(call, &to, transitive);
    add_transitive_keys(call, &to, flat_transitive);
    memcpy(to.fields + to.count, call->form->fields, call->form->count * sizeof(*to.fields));
    *out = (struct form){.fields = to.fields, .count = to.count + call->form->count};
    return !call->arena->failed;
}
