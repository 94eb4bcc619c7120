/* The keys that encrypt the archive's objects: one for each cluster key (docs/internals/archive.md,
 * A91). Thread: any. */
#pragma once

#include "controller/state/secret/secret.h"
#include "lib/archive_file/cipher.h"

/* That of the ring's key number `at`. False: there are not so many, the ring is NULL, or memory ran out. */
bool secret_archive_key(const struct secret_ring *ring, size_t at, struct cipher_key *out);
/* Those of all keys of the ring, which may be NULL. For cipher_keys_free(). NULL: out of memory. */
struct cipher_keys *secret_archive_keys(const struct secret_ring *ring);
