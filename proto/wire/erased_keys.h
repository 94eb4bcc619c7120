/* The partition keys of an erasure. A key's *digest* is the beginning of its SHA-256, and leaves the
 * client in its place. Its *fingerprint* is the same of a salt and that digest, and is what the
 * controllers store. Pure. */
#pragma once

#include "base/bytes.h"
#include "base/hash_key.h"
#include "proto/wire/kpl.h"

enum {
    ERASED_KEY_BYTES = 16,   /* of a digest, a salt and a fingerprint */
    ERASED_KEYS_MAX = 20000, /* of one erasure */
    ERASED_LABEL_BYTES = 2 * ERASED_KEY_BYTES + 1,
};

/* In a KPL aggregate, an erased record keeps its place, with this key and no data. */
#define ERASED_KEY "-"

void erased_key_digest(struct bytes key, uint8_t out[ERASED_KEY_BYTES]);
/* The digest in hexadecimal, as a C string: the partition key in a store of rejected records. */
void erased_key_label(struct bytes key, char out[ERASED_LABEL_BYTES]);
void erased_key_fingerprint(const uint8_t *salt, const uint8_t *digest,
                            uint8_t out[ERASED_KEY_BYTES]);
/* Sorts digests or fingerprints, and drops repeated ones. Returns the size of the rest. */
size_t erased_keys_sort(uint8_t *all, size_t size);

/* Borrowed. */
struct erased_keys {
    const uint8_t *salt;
    struct bytes fingerprints; /* sorted */
};
bool erased_keys_have(const struct erased_keys *keys, struct bytes key);
bool erased_keys_have_label(const struct erased_keys *keys, struct bytes label);

/* Blanks the user records of a KPL aggregate that have these keys, in `builder`. Each stays inside or
 * outside of the shard's `range`, since checkpoints count their neighbours' places.
 *
 * OK         *out is the new aggregate
 * EXISTS     it has no such record
 * NOT_FOUND  it has no other
 * INVALID    it is no aggregate
 * NO_MEMORY */
NODISCARD enum status erased_keys_blank(const struct erased_keys *keys, struct bytes aggregate,
                                        struct hash_range range, struct kpl_builder *builder,
                                        struct bytes *out);
