#include "controller/state/secret/archive_key.h"

_Static_assert((int)CIPHER_KEY_BYTES == (int)SECRET_KEY_BYTES, "one is derived as the other");

bool secret_archive_key(const struct secret_ring *ring, size_t at, struct cipher_key *out)
{
    if (ring == NULL || secret_derive(ring, at, "archive", &out->id, out->secret) != STATUS_OK) {
        return false;
    }
    out->id += out->id == 0;
    return true;
}

struct cipher_keys *secret_archive_keys(const struct secret_ring *ring)
{
    struct cipher_keys *keys = cipher_keys_new();
    struct cipher_key key;
    for (size_t at = 0; keys != NULL && secret_archive_key(ring, at, &key); at++) {
        if (cipher_keys_add(keys, &key) != STATUS_OK) {
            cipher_keys_free(&keys);
        }
    }
    secret_wipe(&key, sizeof(key));
    return keys;
}
