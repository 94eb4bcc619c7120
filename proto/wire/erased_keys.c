#include "proto/wire/erased_keys.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/hex.h"
#include "base/sha256.h"

void erased_key_digest(struct bytes key, uint8_t out[ERASED_KEY_BYTES])
{
    uint8_t whole[SHA256_BYTES];
    sha256_of(key, whole);
    memcpy(out, whole, ERASED_KEY_BYTES);
}

void erased_key_label(struct bytes key, char out[ERASED_LABEL_BYTES])
{
    uint8_t digest[ERASED_KEY_BYTES];
    erased_key_digest(key, digest);
    hex_write(digest, sizeof(digest), out);
    out[ERASED_LABEL_BYTES - 1] = '\0';
}

void erased_key_fingerprint(const uint8_t *salt, const uint8_t *digest,
                            uint8_t out[ERASED_KEY_BYTES])
{
    uint8_t both[2 * ERASED_KEY_BYTES];
    memcpy(both, salt, ERASED_KEY_BYTES);
    memcpy(both + ERASED_KEY_BYTES, digest, ERASED_KEY_BYTES);
    erased_key_digest(bytes_of(both, sizeof(both)), out);
}

static int by_erased_key(const void *a, const void *b)
{
    return memcmp(a, b, ERASED_KEY_BYTES);
}

size_t erased_keys_sort(uint8_t *all, size_t size)
{
    size_t kept = 0;
    array_sort(all, size / ERASED_KEY_BYTES, ERASED_KEY_BYTES, by_erased_key);
    for (size_t at = 0; at + ERASED_KEY_BYTES <= size; at += ERASED_KEY_BYTES) {
        if (kept == 0 || by_erased_key(all + kept - ERASED_KEY_BYTES, all + at) != 0) {
            memmove(all + kept, all + at, ERASED_KEY_BYTES);
            kept += ERASED_KEY_BYTES;
        }
    }
    return kept;
}

static bool has_digest(const struct erased_keys *keys, const uint8_t *digest)
{
    uint8_t fingerprint[ERASED_KEY_BYTES];
    erased_key_fingerprint(keys->salt, digest, fingerprint);
    return keys->fingerprints.size > 0 &&
           bsearch(fingerprint, keys->fingerprints.data, keys->fingerprints.size / ERASED_KEY_BYTES,
                   ERASED_KEY_BYTES, by_erased_key) != NULL;
}

bool erased_keys_have(const struct erased_keys *keys, struct bytes key)
{
    uint8_t digest[ERASED_KEY_BYTES];
    erased_key_digest(key, digest);
    return has_digest(keys, digest);
}

bool erased_keys_have_label(const struct erased_keys *keys, struct bytes label)
{
    uint8_t digest[ERASED_KEY_BYTES];
    return label.size == ERASED_LABEL_BYTES - 1 && hex_read(label.data, sizeof(digest), digest) &&
           has_digest(keys, digest);
}

/* Its own hash key would tell whose record it was. */
static struct record blank_record(const struct kpl_record *user, struct hash_range range)
{
    const struct kpl_record lowest = {.has_hash_key = true};
    struct record blank = {.key = bytes_of_string(ERASED_KEY), .has_hash_key = true};
    if (kpl_in_range(user, range)) {
        blank.hash_key = range.first;
    } else if (kpl_in_range(&lowest, range)) {
        memset(&blank.hash_key, 0xff, sizeof(blank.hash_key));
    }
    return blank;
}

enum status erased_keys_blank(const struct erased_keys *keys, struct bytes aggregate,
                              struct hash_range range, struct kpl_builder *builder,
                              struct bytes *out)
{
    struct kpl_view view;
    enum status status = kpl_open(aggregate, &view);
    if (status != STATUS_OK) {
        return status;
    }
    struct kpl_view again = view;
    struct kpl_record user;
    uint32_t erased = 0;
    while (kpl_next(&view, &user)) {
        erased += erased_keys_have(keys, user.key);
    }
    status = erased == 0 ? STATUS_EXISTS : erased == view.count ? STATUS_NOT_FOUND : STATUS_OK;
    kpl_builder_reset(builder);
    while (status == STATUS_OK && kpl_next(&again, &user)) {
        const struct record record =
            erased_keys_have(keys, user.key)
                ? blank_record(&user, range)
                : (struct record){user.key, user.data, user.hash_key, user.has_hash_key};
        status = kpl_builder_add(builder, &record, SIZE_MAX);
    }
    kpl_release(&view);
    return status == STATUS_OK ? kpl_builder_finish(builder, out) : status;
}
