#include "apps/console/request/sso.h"

#include <ctype.h>

#include <openssl/sha.h>

#include "apps/console/request/guard.h"
#include "base/split.h"
#include "base/text.h"

/* SHA-256 in base64url, without padding. */
static void digest_text(struct bytes input, char out[SSO_VALUE_BYTES])
{
    uint8_t digest[SHA256_DIGEST_LENGTH], text[SSO_VALUE_BYTES + 1];
    CHECK(SHA256(input.data, input.size, digest) != NULL);
    base64_encode(bytes_of(digest, sizeof(digest)), text);
    for (size_t i = 0; i < SSO_VALUE_BYTES - 1; i++) {
        out[i] = (char)(text[i] == '+' ? '-' : text[i] == '/' ? '_' : text[i]);
    }
    out[SSO_VALUE_BYTES - 1] = '\0';
}

void sso_flow_derive(struct bytes secret, struct sso_flow *out)
{
    char *const values[] = {out->state, out->nonce, out->verifier};
    char seed[SSO_VALUE_BYTES];
    digest_text(secret, seed);
    for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
        seed[SSO_VALUE_BYTES - 1] = (char)i;
        digest_text(bytes_of(seed, sizeof(seed)), values[i]);
    }
    digest_text(bytes_of_string(out->verifier), out->challenge);
}

enum status sso_roles_parse(const char *text, struct sso_roles *out, struct error *error)
{
    out->count = 0;
    for (struct bytes rest = bytes_of_string(text); rest.size > 0;) {
        struct bytes entry = bytes_split(&rest, ',');
        const uint8_t *equals = memchr(entry.data, '=', entry.size);
        size_t start = equals == NULL ? 0 : (size_t)(equals - entry.data) + 1;
        const struct sso_role one = {
            .group = guard_trim(bytes_of(entry.data, start - (start > 0))),
            .role = guard_trim(bytes_of(entry.data + start, entry.size - start))};
        if (one.role.size == 0 || memchr(one.role.data, ' ', one.role.size) != NULL ||
            (equals != NULL && one.group.size == 0)) {
            return error_set(error, STATUS_INVALID,
                             "oidc-roles: '%.*s' is neither GROUP=ROLE nor ROLE", (int)entry.size,
                             (const char *)entry.data);
        }
        if (out->count == SSO_ROLES_MAX) {
            return error_set(error, STATUS_INVALID, "oidc-roles takes at most %d entries",
                             SSO_ROLES_MAX);
        }
        out->list[out->count++] = one;
    }
    return STATUS_OK;
}

bool sso_claim_has(const struct node *claim, struct bytes text)
{
    if (claim != NULL && claim->kind == NODE_LIST) {
        NODE_FOR_EACH(one, claim)
        {
            if (one->kind == NODE_STRING && bytes_equal(one->text, text)) {
                return true;
            }
        }
    }
    return claim != NULL && claim->kind == NODE_STRING && bytes_equal(claim->text, text);
}

const char *sso_claims_mismatch(const struct node *claims, const char *issuer,
                                const char *client_id, const struct sso_flow *flow)
{
    const struct node *party = node_get(claims, "azp");
    if (!sso_claim_has(node_get(claims, "iss"), bytes_of_string(issuer))) {
        return "its issuer is not oidc-issuer";
    }
    if (!sso_claim_has(node_get(claims, "aud"), bytes_of_string(client_id)) ||
        (party != NULL && !sso_claim_has(party, bytes_of_string(client_id)))) {
        return "it is for another client than oidc-client-id";
    }
    if (!sso_claim_has(node_get(claims, "nonce"), bytes_of_string(flow->nonce))) {
        return "its nonce is not that of this sign-in";
    }
    return NULL;
}

void sso_session_name(const struct node *claims, char out[SSO_NAME_BYTES])
{
    static const char *const names[] = {"email", "preferred_username", "sub"};
    size_t size = 0;
    for (size_t k = 0; k < sizeof(names) / sizeof(names[0]) && size == 0; k++) {
        const struct node *name = node_get(claims, names[k]);
        struct bytes text =
            name != NULL && name->kind == NODE_STRING ? name->text : (struct bytes){0};
        for (size_t i = 0; i < text.size && size < SSO_NAME_BYTES - 1; i++) {
            uint8_t c = text.data[i];
            if (c < 0x80 && (isalnum(c) || (c != 0 && strchr("_+=,.@", c) != NULL))) {
                out[size++] = (char)c;
            } else if ((c & 0xc0) != 0x80) { /* one for a whole UTF-8 character */
                out[size++] = '-';
            }
        }
    }
    while (size < 2) {
        out[size++] = '-';
    }
    out[size] = '\0';
}
