/* Functions that split, fill, hash and encode text. Lengths count characters. */
#include <openssl/evp.h>

#include "base/hash_key.h"
#include "base/hex.h"
#include "base/sha256.h"
#include "base/text.h"
#include "lib/sql/operator/functions.h"

void builder_add(struct builder *builder, struct bytes piece)
{
    if (builder->fault != FAULT_NONE) {
        return;
    }
    builder->pieces++;
    if (builder->text.size + piece.size > STRING_LENGTH_MAX) {
        builder->fault = FAULT_OVERFLOW;
    } else if (buf_append(&builder->text, piece.data, piece.size) != STATUS_OK) {
        builder->fault = FAULT_MEMORY;
    }
}

enum fault builder_end(struct builder *builder, struct scalar *scalar, union cell *out)
{
    (void)budget_spend(scalar->budget, builder->pieces / 4 + builder->text.size / STEP_BYTES);
    out->text = arena_copy(scalar->arena, builder->fault == FAULT_NONE ? buf_bytes(&builder->text)
                                                                       : bytes_of("", 0));
    buf_release(&builder->text);
    return out->text.data ? builder->fault : FAULT_MEMORY;
}

/* ---- parts ---- */

bool text_next_part(struct bytes *rest, struct bytes delimiter, struct bytes *out)
{
    const uint8_t *found = rest->size > 0 && delimiter.size > 0
                               ? memmem(rest->data, rest->size, delimiter.data, delimiter.size)
                               : NULL;
    *out = *rest;
    if (found) {
        out->size = (size_t)(found - rest->data);
        *rest = bytes_of(found + delimiter.size, rest->size - out->size - delimiter.size);
    }
    return found != NULL;
}

enum fault scalar_replace(struct scalar *s, const union cell *a, union cell *out)
{
    struct builder made = {0};
    struct bytes rest = a[0].text, part;
    while (text_next_part(&rest, a[1].text, &part)) {
        builder_add(&made, part);
        builder_add(&made, a[2].text);
    }
    builder_add(&made, part);
    return builder_end(&made, s, out);
}

/* False: there is no part with this index, from 0. */
static bool part_at(struct bytes text, struct bytes delimiter, int64_t index, struct bytes *out)
{
    while (text_next_part(&text, delimiter, out) && index > 0) {
        index--;
    }
    return index == 0;
}

enum fault scalar_split_index(struct scalar *s, const union cell *a, union cell *out)
{
    s->is_null = !part_at(a[0].text, a[1].text, a[2].integer, &out->text);
    return FAULT_NONE;
}

/* A negative number counts from the end. A part that is not there is empty. */
enum fault scalar_split_part(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    bool is_from_end = a[2].integer < 0;
    int64_t index = a[2].integer + (is_from_end ? 1 : -1);
    for (struct bytes rest = a[0].text;
         is_from_end && text_next_part(&rest, a[1].text, &out->text);) {
        index++;
    }
    if (!part_at(a[0].text, a[1].text, index, &out->text)) {
        out->text = bytes_of("", 0);
    }
    return FAULT_NONE;
}

/* A negative length leaves out so many characters. */
enum fault scalar_left(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    int64_t count = a[1].integer + (a[1].integer < 0 ? utf8_length(a[0].text) : 0);
    out->text = bytes_of(a[0].text.data, text_skip(a[0].text, 0, count));
    return FAULT_NONE;
}

enum fault scalar_right(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    int64_t length = utf8_length(a[0].text);
    int64_t count = a[1].integer + (a[1].integer < 0 ? length : 0);
    size_t from = text_skip(a[0].text, 0, count > 0 ? length - count : length);
    out->text = from == 0 ? a[0].text : bytes_of(a[0].text.data + from, a[0].text.size - from);
    return FAULT_NONE;
}

/* ---- filling ---- */

static enum fault pad(struct scalar *s, const union cell *a, union cell *out, bool is_left)
{
    struct bytes padding = s->e->argument_count > 2 ? a[2].text : bytes_of(" ", 1);
    struct bytes text = bytes_of(a[0].text.data, text_skip(a[0].text, 0, a[1].integer));
    struct builder made = {0};
    int64_t each = utf8_length(padding);
    builder_add(&made, is_left ? bytes_of("", 0) : text);
    for (int64_t lacking = a[1].integer - utf8_length(text);
         lacking > 0 && each > 0 && made.fault == FAULT_NONE; lacking -= each) {
        builder_add(&made, bytes_of(padding.data, text_skip(padding, 0, lacking)));
    }
    builder_add(&made, is_left ? text : bytes_of("", 0));
    return builder_end(&made, s, out);
}

enum fault scalar_pad_left(struct scalar *s, const union cell *a, union cell *out)
{
    return pad(s, a, out, true);
}

enum fault scalar_pad_right(struct scalar *s, const union cell *a, union cell *out)
{
    return pad(s, a, out, false);
}

enum fault scalar_repeat(struct scalar *s, const union cell *a, union cell *out)
{
    struct builder made = {0};
    for (int64_t i = 0; i < a[1].integer && a[0].text.size > 0 && made.fault == FAULT_NONE; i++) {
        builder_add(&made, a[0].text);
    }
    return builder_end(&made, s, out);
}

enum fault scalar_reverse(struct scalar *s, const union cell *a, union cell *out)
{
    struct bytes text = a[0].text;
    uint8_t *to;
    enum fault fault = scalar_text(s, text.size, &to, out);
    for (size_t at = 0, end; fault == FAULT_NONE && at < text.size; at = end) {
        end = text_skip(text, at, 1);
        memcpy(to + text.size - end, text.data + at, end - at);
    }
    return fault;
}

/* ---- hashes and base64 ---- */

static enum fault hexadecimal(struct scalar *s, const uint8_t *digest, size_t size, union cell *out)
{
    char digits[2 * EVP_MAX_MD_SIZE + 1];
    hex_write(digest, size, digits);
    out->text = arena_copy(s->arena, bytes_of(digits, 2 * size));
    return out->text.data ? FAULT_NONE : FAULT_MEMORY;
}

enum fault scalar_md5(struct scalar *s, const union cell *a, union cell *out)
{
    uint8_t digest[HASH_KEY_BYTES];
    hash_key_to_bytes(hash_key_of_partition_key(a[0].text), digest);
    return hexadecimal(s, digest, sizeof(digest), out);
}

enum fault scalar_sha256(struct scalar *s, const union cell *a, union cell *out)
{
    uint8_t digest[SHA256_BYTES];
    sha256_of(a[0].text, digest);
    return hexadecimal(s, digest, sizeof(digest), out);
}

static enum fault hash_with(struct scalar *s, const EVP_MD *kind, struct bytes text,
                            union cell *out)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned size;
    return EVP_Digest(text.data, text.size, digest, &size, kind, NULL)
               ? hexadecimal(s, digest, size, out)
               : FAULT_MEMORY;
}

enum fault scalar_sha1(struct scalar *s, const union cell *a, union cell *out)
{
    return hash_with(s, EVP_sha1(), a[0].text, out);
}

enum fault scalar_sha2(struct scalar *s, const union cell *a, union cell *out)
{
    switch (a[1].integer) {
    case 224:
        return hash_with(s, EVP_sha224(), a[0].text, out);
    case 256:
        return scalar_sha256(s, a, out);
    case 384:
        return hash_with(s, EVP_sha384(), a[0].text, out);
    case 512:
        return hash_with(s, EVP_sha512(), a[0].text, out);
    default:
        return FAULT_INVALID_ARGUMENT;
    }
}

enum fault scalar_to_base64(struct scalar *s, const union cell *a, union cell *out)
{
    uint8_t *to;
    enum fault fault = scalar_text(s, base64_encoded_size(a[0].text.size), &to, out);
    if (fault == FAULT_NONE) {
        base64_encode(a[0].text, to);
    }
    return fault;
}

enum fault scalar_from_base64(struct scalar *s, const union cell *a, union cell *out)
{
    uint8_t *to;
    enum fault fault = scalar_text(s, base64_decoded_max(a[0].text.size), &to, out);
    if (fault == FAULT_NONE &&
        (base64_decode(a[0].text, to, &out->text.size) != BASE64_OK || !utf8_is_valid(out->text))) {
        return FAULT_INVALID_ARGUMENT;
    }
    return fault;
}
