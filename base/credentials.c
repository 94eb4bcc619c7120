#include "base/credentials.h"

#include <stdio.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "base/sha256.h"

/* What no string to sign begins with: those begin with the algorithm's name. */
#define SESSION_PURPOSE "temporary credentials\n"

enum status signing_key_derive(struct bytes secret, const char *date, const char *region,
                               const char *service, uint8_t out[SIGNING_KEY_BYTES])
{
    uint8_t first[4 + SIGNING_SECRET_MAX] = "AWS4";
    if (secret.size > SIGNING_SECRET_MAX) {
        return STATUS_NO_MEMORY; /* no secret of ours is so long */
    }
    if (secret.size > 0) {
        memcpy(first + 4, secret.data, secret.size);
    }
    const char *const steps[] = {date, region, service, "aws4_request"};
    struct bytes key = bytes_of(first, 4 + secret.size);
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        const struct bytes text = bytes_of_string(steps[i]);
        sha256_mac(key, &text, 1, out);
        key = bytes_of(out, SIGNING_KEY_BYTES);
    }
    OPENSSL_cleanse(first, sizeof(first));
    return STATUS_OK;
}

/* ---- session tokens: "1.OWNER.20150830.1440938160.WEIT…" ---- */

void session_token_make(struct session_token *token, const uint8_t noise[TEMPORARY_NOISE_BYTES],
                        char out[SESSION_TOKEN_BYTES])
{
    static const char base32[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    memcpy(token->access_key, "WEIT", 4);
    for (size_t i = 0; i < TEMPORARY_NOISE_BYTES; i++) {
        token->access_key[4 + i] = base32[noise[i] & 31];
    }
    token->access_key[TEMPORARY_ID_BYTES - 1] = '\0';
    (void)snprintf(out, SESSION_TOKEN_BYTES, "1.%s.%s.%010llu.%s", token->owner, token->date,
                   (unsigned long long)token->expires_s % 10000000000, token->access_key);
}

/* The next part, up to a dot or the end, of at least one and less than `size` characters. */
static bool take_part(struct bytes *text, char *out, size_t size)
{
    size_t length = 0;
    while (length < text->size && text->data[length] != '.') {
        length++;
    }
    if (length == 0 || length >= size || memchr(text->data, 0, length) != NULL) {
        return false;
    }
    memcpy(out, text->data, length);
    out[length] = '\0';
    size_t skip = length < text->size ? length + 1 : length;
    *text = bytes_of(text->data + skip, text->size - skip);
    return true;
}

enum status session_token_parse(struct bytes text, struct session_token *out)
{
    struct session_token token = {.expires_s = 0};
    char version[2], expires[11], again[SESSION_TOKEN_BYTES];
    struct bytes rest = text;
    if (!take_part(&rest, version, sizeof(version)) ||
        !take_part(&rest, token.owner, sizeof(token.owner)) ||
        !take_part(&rest, token.date, sizeof(token.date)) ||
        !take_part(&rest, expires, sizeof(expires)) ||
        !take_part(&rest, token.access_key, sizeof(token.access_key))) {
        return STATUS_INVALID;
    }
    for (const char *digit = expires; *digit >= '0' && *digit <= '9'; digit++) {
        token.expires_s = token.expires_s * 10 + (uint64_t)(*digit - '0');
    }
    /* One text for one token: what differs in any other way is none. */
    (void)snprintf(again, sizeof(again), "1.%s.%s.%010llu.%s", token.owner, token.date,
                   (unsigned long long)token.expires_s, token.access_key);
    if (!bytes_equal(text, bytes_of_string(again))) {
        return STATUS_INVALID;
    }
    *out = token;
    return STATUS_OK;
}

enum status session_secret(const uint8_t key[SIGNING_KEY_BYTES], struct bytes token,
                           char out[TEMPORARY_SECRET_BYTES])
{
    const struct bytes text[] = {bytes_of_string(SESSION_PURPOSE), token};
    uint8_t digest[SIGNING_KEY_BYTES], encoded[48];
    if (token.size > SESSION_TOKEN_BYTES) {
        return STATUS_NO_MEMORY; /* no token of ours is so long */
    }
    sha256_mac(bytes_of(key, SIGNING_KEY_BYTES), text, 2, digest);
    (void)EVP_EncodeBlock(encoded, digest, sizeof(digest));
    memcpy(out, encoded, TEMPORARY_SECRET_BYTES - 1);
    out[TEMPORARY_SECRET_BYTES - 1] = '\0';
    OPENSSL_cleanse(digest, sizeof(digest));
    OPENSSL_cleanse(encoded, sizeof(encoded));
    return STATUS_OK;
}
