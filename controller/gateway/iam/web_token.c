/* The token of AssumeRoleWithWebIdentity: whether it is valid, and what it says to a trust policy. */
#include <string.h>

#include "base/date.h"
#include "base/split.h"
#include "base/text.h"
#include "controller/gateway/iam/internal.h"
#include "lib/oidc/jwks.h"

#define INVALID_TOKEN(call, ...) refuse(call, 400, "InvalidIdentityToken", __VA_ARGS__)
#define SHOWN(text)              (int)utf8_cut(text, 255).size, (const char *)(text).data

static const char *text_of(struct iam_call *call, struct bytes text)
{
    struct bytes copy = arena_copy(call->arena, text);
    return copy.data == NULL ? "" : (const char *)copy.data;
}

bool iam_read_web_token(struct iam_call *call, struct iam_web_token *out)
{
    static const char known[] = "RoleArn! RoleSessionName! WebIdentityToken! PolicyArns Policy "
                                "DurationSeconds";
    struct error why;
    if (!iam_check_parameters(call, known)) {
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

/* People can often enter any address at their provider, which then says that it is not verified. */
static const struct node *find_claim(const struct node *claims, const char *name)
{
    const struct node *verified =
        strcmp(name, "email") == 0 ? node_get(claims, "email_verified") : NULL;
    return verified == NULL || bytes_are(verified->text, "true") ? node_get(claims, name) : NULL;
}

/* The strings of a claim that is one string, or a list. */
static struct iam_fact fact_of_claim(struct iam_call *call, const struct iam_web_token *token,
                                     const char *key, const char *name)
{
    const struct node *claim = find_claim(token->jwt.claims, name);
    uint32_t most = claim == NULL ? 0 : claim->kind == NODE_LIST ? claim->count : 1;
    struct bytes *values = arena_take(call->arena, (most + 1) * sizeof(*values));
    struct iam_fact fact = {
        IAM_OTHER, arena_format(call->arena, "%s:%s", token->provider->name, key), values, 0};
    const struct node *one = node_items(claim);
    for (uint32_t i = 0; values != NULL && i < most; i++, one = one->next) {
        if (one->kind == NODE_STRING) {
            values[fact.count++] = one->text;
        }
    }
    return fact;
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
        *out = fact_of_claim(call, token, "aud", claims[i]);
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
    static const char *const keys[][2] = {
        {"sub", "sub"}, {"oaud", "aud"}, {"amr", "amr"}, {"email", "email"}, {"groups", "groups"}};
    _Static_assert(sizeof(keys) / sizeof(keys[0]) + 1 == IAM_WEB_TOKEN_FACTS, "and aud");
    struct bytes subject = jwt_text(token->jwt.claims, "sub");
    if (subject.size == 0 || subject.size > JWT_SUBJECT_MAX) {
        return INVALID_TOKEN(call, "The token's sub must have 1 to %d characters.",
                             JWT_SUBJECT_MAX);
    }
    call->by.caller = (struct rights_caller){.kind = RIGHTS_WEB_IDENTITY,
                                             .name = text_of(call, subject),
                                             .provider = token->provider->name};
    call->by.caller.subject = call->by.caller.name;
    for (size_t i = 1; i < IAM_WEB_TOKEN_FACTS; i++) {
        token->facts[i] = fact_of_claim(call, token, keys[i - 1][0], keys[i - 1][1]);
    }
    return check_times(call, token->jwt.claims) && read_audience(call, token, &token->facts[0]) &&
           !call->arena->failed;
}

/* ---- session tags ---- */

bool web_token_form(struct iam_call *call, const struct iam_web_token *token, struct form *out)
{
    const struct node *all = node_get(token->jwt.claims, "https://aws.amazon.com/tags");
    const struct node *tags = node_get(all, "principal_tags");
    const struct node *transitive = node_get(all, "transitive_tag_keys");
    const struct node *source =
        node_get(token->jwt.claims, "https://aws.amazon.com/source_identity");
    size_t most =
        2 * (tags == NULL ? 0 : tags->count) + (transitive == NULL ? 0 : transitive->count);
    struct form_field *fields =
        arena_take(call->arena, (most + 1 + call->form->count) * sizeof(*fields));
    uint32_t count = 0, number = 0;
    if (fields == NULL) {
        return false;
    }
    if (source != NULL && source->kind == NODE_STRING) {
        fields[count++] = (struct form_field){bytes_of_string("SourceIdentity"), source->text};
    }
    NODE_FOR_EACH(tag, tags)
    {
        const struct node *value = node_items(tag);
        if (value == NULL || value->kind != NODE_STRING || tag->count > 1 || tag->name.size == 0) {
            return INVALID_TOKEN(call, "Each of the token's principal_tags must have one value.");
        }
        number++;
        fields[count++] =
            (struct form_field){arena_format(call->arena, "Tags.member.%u.Key", number), tag->name};
        fields[count++] = (struct form_field){
            arena_format(call->arena, "Tags.member.%u.Value", number), value->text};
    }
    number = 0;
    NODE_FOR_EACH(key, transitive)
    {
        fields[count++] = (struct form_field){
            arena_format(call->arena, "TransitiveTagKeys.member.%u", ++number), key->text};
    }
    memcpy(fields + count, call->form->fields, call->form->count * sizeof(*fields));
    *out = (struct form){.fields = fields, .count = count + call->form->count};
    return !call->arena->failed;
}
