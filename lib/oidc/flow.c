#include "lib/oidc/flow.h"

#include <ctype.h>
#include <stdio.h>

#include <openssl/sha.h>

#include "base/check.h"
#include "base/split.h"
#include "base/text.h"
#include "base/url.h"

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
        return "it is from another issuer";
    }
    if (!sso_claim_has(node_get(claims, "aud"), bytes_of_string(client_id)) ||
        (party != NULL && !sso_claim_has(party, bytes_of_string(client_id)))) {
        return "it is for another client";
    }
    if (flow != NULL && !sso_claim_has(node_get(claims, "nonce"), bytes_of_string(flow->nonce))) {
        return "its nonce is not that of this sign-in";
    }
    return NULL;
}

bool sso_email_is_unverified(const struct node *claims)
{
    const struct node *verified = node_get(claims, "email_verified");
    return verified != NULL && !bytes_are(verified->text, "true");
}

void sso_session_name(const struct node *claims, char out[SSO_NAME_BYTES])
{
    static const char *const names[] = {"email", "preferred_username", "sub"};
    size_t size = 0;
    for (size_t k = 0; k < sizeof(names) / sizeof(names[0]) && size == 0; k++) {
        const struct node *name = node_get(claims, names[k]);
        struct bytes text =
            name != NULL && name->kind == NODE_STRING ? name->text : (struct bytes){0};
        /* Some providers repeat the address as the user's name. */
        bool is_address =
            k == 0 || (k == 1 && text.size > 0 && memchr(text.data, '@', text.size) != NULL);
        if (is_address && sso_email_is_unverified(claims)) {
            continue;
        }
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

enum status sso_form_write(const struct sso_field *fields, size_t count, struct buf *out)
{
    for (const struct sso_field *one = fields; one < fields + count; one++) {
        if (one->value != NULL && one->value[0] != '\0' &&
            ((out->size > 0 && buf_append(out, "&", 1) != STATUS_OK) ||
             buf_append(out, one->name, strlen(one->name)) != STATUS_OK ||
             buf_append(out, "=", 1) != STATUS_OK ||
             url_encode(bytes_of_string(one->value), false, out) != STATUS_OK)) {
            return STATUS_NO_MEMORY;
        }
    }
    return STATUS_OK;
}

enum status sso_request_write(const struct sso_request *request, struct buf *out)
{
    char seconds[16];
    (void)snprintf(seconds, sizeof(seconds), "%.0u", request->duration_s);
    const struct sso_field fields[] = {
        {strncmp(request->role, "arn:", strlen("arn:")) == 0 ? "RoleArn" : "RoleName",
         request->role},
        {"RoleSessionName", request->session_name},
        {"DurationSeconds", seconds},
        {"WebIdentityToken", request->token},
        {"AccessToken", request->access_token}};
    return sso_form_write(fields, sizeof(fields) / sizeof(*fields), out);
}
