#include "broker/kafka/access/sasl.h"

#include <strings.h>

#include "base/cleanup.h"
#include "base/json_tree.h"
#include "base/text.h"
#include "base/url.h"
#include "lib/aws/api_error.h"
#include "lib/oidc/jwt.h"

enum { BEARER_SEPARATOR = 1, KEY_TEXT_BYTES = (SCRAM_KEY_BYTES + 2) / 3 * 4 };

/* ---- reading ---- */

/* Removes `start` from *text, if that begins with it. */
static bool skip(struct bytes *text, const char *start)
{
    size_t size = strlen(start);
    if (text->size < size || memcmp(text->data, start, size) != 0) {
        return false;
    }
    *text = bytes_of(text->data + size, text->size - size);
    return true;
}

/* Removes and returns all before the next separator, or all. The separator stays. */
static struct bytes take_until(struct bytes *text, uint8_t separator)
{
    size_t size = 0;
    while (size < text->size && text->data[size] != separator) {
        size++;
    }
    const struct bytes taken = bytes_of(text->data, size);
    *text = bytes_of(text->data + size, text->size - size);
    return taken;
}

/* "NAME=VALUE" up to a comma, where `name` has the "=". The value must not be empty. */
static bool take_attribute(struct bytes *text, const char *name, struct bytes *out)
{
    if (!skip(text, name)) {
        return false;
    }
    *out = take_until(text, ',');
    return out->size > 0;
}

/* "n,," or "n,a=NAME,". With "y" a client says that it could bind to the channel, but we cannot. */
static bool take_gs2_header(struct bytes *text, struct bytes *out_acts_as)
{
    *out_acts_as = bytes_of_string("");
    return (skip(text, "n,") || skip(text, "y,")) &&
           (skip(text, ",") || (take_attribute(text, "a=", out_acts_as) && skip(text, ",")));
}

static bool is_scram_text(struct bytes message)
{
    return message.size > 0 && message.size <= SASL_SCRAM_MESSAGE_MAX &&
           memchr(message.data, 0, message.size) == NULL;
}

/* ---- SCRAM ---- */

bool sasl_read_scram_first(struct bytes message, struct scram_first *out)
{
    struct bytes acts_as;
    if (!is_scram_text(message) || !take_gs2_header(&message, &acts_as)) {
        return false;
    }
    out->bare = message; /* extensions after the nonce are ignored */
    return take_attribute(&message, "n=", &out->user) &&
           take_attribute(&message, ",r=", &out->nonce) &&
           (acts_as.size == 0 || bytes_equal(acts_as, out->user));
}

static struct bytes encoded(struct bytes bytes, uint8_t *room)
{
    base64_encode(bytes, room);
    return bytes_of(room, base64_encoded_size(bytes.size));
}

bool sasl_begin_scram(const struct scram_first *first, const uint8_t noise[SASL_NOISE_BYTES],
                      struct arena *arena, struct scram_exchange *out)
{
    uint8_t salt[SCRAM_SALT_BYTES], room[2][KEY_TEXT_BYTES];
    scram_salt(first->user, salt);
    const struct bytes noise_text = encoded(bytes_of(noise, SASL_NOISE_BYTES), room[0]);
    const struct bytes salt_text = encoded(bytes_of(salt, sizeof(salt)), room[1]);
    out->user = arena_copy(arena, first->user);
    out->client_first = arena_copy(arena, first->bare);
    out->nonce =
        arena_format(arena, "%.*s%.*s", PRINT_BYTES(first->nonce), PRINT_BYTES(noise_text));
    out->server_first =
        arena_format(arena, "r=%.*s%.*s,s=%.*s,i=%d", PRINT_BYTES(first->nonce),
                     PRINT_BYTES(noise_text), PRINT_BYTES(salt_text), SCRAM_ITERATIONS);
    return !arena->failed;
}

bool sasl_read_scram_final(struct bytes message, struct scram_final *out)
{
    const size_t tail = strlen(",p=") + KEY_TEXT_BYTES;
    if (!is_scram_text(message) || message.size < tail) {
        return false;
    }
    out->without_proof = bytes_of(message.data, message.size - tail);
    struct bytes head = out->without_proof, proof = bytes_of(message.data + head.size, tail),
                 binding;
    uint8_t decoded[KEY_TEXT_BYTES];
    size_t size = 0;
    if (!take_attribute(&head, "c=", &binding) || !take_attribute(&head, ",r=", &out->nonce) ||
        !skip(&proof, ",p=") || base64_decode(proof, decoded, &size) != BASE64_OK ||
        size != SCRAM_KEY_BYTES) {
        return false;
    }
    memcpy(out->proof, decoded, SCRAM_KEY_BYTES);
    return true;
}

/* librdkafka before 2.6.1 puts its own nonce before the whole one again, which Kafka accepts. */
static bool repeats_nonce(struct bytes given, struct bytes nonce)
{
    return given.size >= nonce.size &&
           bytes_equal(bytes_of(given.data + given.size - nonce.size, nonce.size), nonce);
}

enum status sasl_end_scram(const struct scram_exchange *exchange, const struct scram_final *final,
                           const struct scram_verifier *verifier, struct arena *arena,
                           struct bytes *out_reply)
{
    uint8_t signature[SCRAM_KEY_BYTES], room[KEY_TEXT_BYTES];
    if (!repeats_nonce(final->nonce, exchange->nonce)) {
        return STATUS_DENIED;
    }
    const struct bytes message =
        arena_format(arena, "%.*s,%.*s,%.*s", PRINT_BYTES(exchange->client_first),
                     PRINT_BYTES(exchange->server_first), PRINT_BYTES(final->without_proof));
    enum status status =
        arena->failed ? STATUS_NO_MEMORY : scram_verify(verifier, message, final->proof, signature);
    if (status != STATUS_OK) {
        return status;
    }
    const struct bytes text = encoded(bytes_of(signature, sizeof(signature)), room);
    *out_reply = arena_format(arena, "v=%.*s", PRINT_BYTES(text));
    return arena->failed ? STATUS_NO_MEMORY : STATUS_OK;
}

/* ---- OAUTHBEARER ---- */

static bool read_token(struct bytes value, struct bytes *out)
{
    const struct bytes scheme = take_until(&value, ' ');
    while (skip(&value, " ")) {
    }
    *out = value;
    return scheme.size == strlen("bearer") &&
           strncasecmp((const char *)scheme.data, "bearer", scheme.size) == 0 && value.size > 0;
}

bool sasl_read_bearer(struct bytes message, struct sasl_bearer *out)
{
    out->token = out->role = (struct bytes){0};
    if (!take_gs2_header(&message, &out->acts_as) || !skip(&message, "\1")) {
        return false;
    }
    while (!skip(&message, "\1")) { /* pairs other than "auth" are extensions */
        struct bytes pair = take_until(&message, BEARER_SEPARATOR);
        if (!skip(&message, "\1")) {
            return false;
        }
        if (skip(&pair, "role=")) {
            out->role = pair;
        } else if (skip(&pair, "auth=") &&
                   (out->token.size > 0 || !read_token(pair, &out->token))) {
            return false;
        }
    }
    return message.size == 0 && out->token.size > 0;
}

enum status sasl_token_url(struct bytes token, struct arena *arena, struct bytes *out)
{
    if (jwt_decode(token, arena, out)) {
        return STATUS_OK;
    }
    return arena->failed ? STATUS_NO_MEMORY : STATUS_INVALID;
}

/* ---- AWS_MSK_IAM ---- */

/* Empty unless the member is a string. */
static struct bytes member_text(const struct node *object, const char *name)
{
    const struct node *member = node_get(object, name);
    return member != NULL && member->kind == NODE_STRING ? member->text : bytes_of_string("");
}

enum status sasl_msk_url(struct bytes message, struct arena *arena, struct bytes *out)
{
    static const struct {
        const char *member, *parameter;
    } names[] = {{"action", "?Action="},
                 {"x-amz-algorithm", "&X-Amz-Algorithm="},
                 {"x-amz-credential", "&X-Amz-Credential="},
                 {"x-amz-date", "&X-Amz-Date="},
                 {"x-amz-expires", "&X-Amz-Expires="},
                 {"x-amz-security-token", "&X-Amz-Security-Token="},
                 {"x-amz-signedheaders", "&X-Amz-SignedHeaders="},
                 {"x-amz-signature", "&X-Amz-Signature="}};
    const struct node *object = NULL;
    struct error error;
    enum status status = node_parse(arena, message, 2, &object, &error);
    if (status != STATUS_OK) {
        return status;
    }
    if (!bytes_equal(member_text(object, "version"), bytes_of_string(SASL_MSK_VERSION))) {
        return STATUS_INVALID;
    }
    AUTO(buf_release) struct buf query = {0};
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
        const struct bytes value = member_text(object, names[i].member);
        if (value.size > 0 &&
            (buf_append(&query, names[i].parameter, strlen(names[i].parameter)) != STATUS_OK ||
             url_encode(value, false, &query) != STATUS_OK)) {
            return STATUS_NO_MEMORY;
        }
    }
    if (query.size == 0) {
        return STATUS_INVALID;
    }
    *out = arena_format(arena, "https://%.*s/%.*s", PRINT_BYTES(member_text(object, "host")),
                        PRINT_BYTES(buf_bytes(&query)));
    return arena->failed ? STATUS_NO_MEMORY : STATUS_OK;
}
