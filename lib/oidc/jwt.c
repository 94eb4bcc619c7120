#include "lib/oidc/jwt.h"

#include <ctype.h>

#include "base/split.h"
#include "base/text.h"

enum { DEPTH_MAX = 16, SECONDS_DIGITS_MAX = 15 };

bool jwt_decode(struct bytes text, struct arena *arena, struct bytes *out)
{
    size_t padded = (text.size + 3) / 4 * 4, size = 0;
    uint8_t *standard = arena_take_bytes(arena, padded + 1);
    uint8_t *decoded = arena_take_bytes(arena, padded + 1);
    if (standard == NULL || decoded == NULL) {
        return false;
    }
    for (size_t i = 0; i < padded; i++) {
        uint8_t c = i < text.size ? text.data[i] : '=';
        standard[i] = c == '-' ? '+' : c == '_' ? '/' : c;
    }
    if (base64_decode(bytes_of(standard, padded), decoded, &size) != BASE64_OK) {
        return false;
    }
    *out = bytes_of(decoded, size);
    return true;
}

static struct bytes trimmed(struct bytes text)
{
    while (text.size > 0 && isspace(text.data[0])) {
        text = bytes_of(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && isspace(text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

static bool read_object(struct bytes encoded, struct arena *arena, const struct node **out)
{
    struct bytes json;
    struct error unused;
    return jwt_decode(encoded, arena, &json) &&
           node_parse(arena, json, DEPTH_MAX, out, &unused) == STATUS_OK &&
           (*out)->kind == NODE_OBJECT;
}

enum status jwt_parse(struct bytes text, struct arena *arena, struct jwt *out, struct error *error)
{
    text = trimmed(utf8_unmarked(text));
    if (text.size > JWT_TEXT_MAX) {
        return error_set(error, STATUS_INVALID, "it is longer than %d characters", JWT_TEXT_MAX);
    }
    struct bytes rest = text;
    struct bytes header = bytes_split(&rest, '.'), claims = bytes_split(&rest, '.');
    out->signed_part = bytes_of(text.data, header.size + 1 + claims.size);
    if (read_object(header, arena, &out->header) && read_object(claims, arena, &out->claims) &&
        rest.size > 0 && jwt_decode(rest, arena, &out->signature)) {
        return STATUS_OK;
    }
    return arena->failed ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                         : error_set(error, STATUS_INVALID, "it is not a signed JSON Web Token");
}

const struct node *jwt_read_user_info(struct bytes response, struct arena *arena)
{
    const struct node *claims;
    struct error unused;
    struct jwt jwt;
    if (node_parse(arena, response, DEPTH_MAX, &claims, &unused) == STATUS_OK) {
        return claims;
    }
    return jwt_parse(response, arena, &jwt, &unused) == STATUS_OK ? jwt.claims : NULL;
}

struct bytes jwt_text(const struct node *object, const char *name)
{
    const struct node *member = node_get(object, name);
    bool is_good = member != NULL && member->kind == NODE_STRING && utf8_length(member->text) > 0;
    for (size_t i = 0; is_good && i < member->text.size; i++) {
        is_good = member->text.data[i] >= ' ' && member->text.data[i] != 0x7f;
    }
    return is_good ? member->text : bytes_of_string("");
}

bool jwt_time(const struct node *claims, const char *name, uint64_t *out_ms)
{
    const struct node *member = node_get(claims, name);
    if (member == NULL || member->kind != NODE_OTHER) {
        return false;
    }
    struct bytes fraction = member->text, whole = bytes_split(&fraction, '.');
    uint64_t seconds = 0;
    for (size_t i = 0; i < member->text.size; i++) {
        if (i != whole.size && !isdigit(member->text.data[i])) {
            return false;
        }
        seconds = i < whole.size ? seconds * 10 + (uint64_t)(whole.data[i] - '0') : seconds;
    }
    *out_ms = seconds * 1000;
    return whole.size <= SECONDS_DIGITS_MAX;
}
