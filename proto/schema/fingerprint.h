/* SubscriptionRow.fingerprint. It is stored, so its rule never changes. Pure. */
#pragma once

#include "base/sha256.h"
#include "proto/schema/topic.pb-c.h"

enum { FINGERPRINT_BITS = 62 };

/* From 1 to 2^62. Without a password the key is empty, or zeros, which is the same. */
static inline uint64_t subscription_fingerprint(const Weir__SubscriptionRow *row, struct bytes key)
{
    uint8_t mac[SHA256_BYTES], protocol = (uint8_t)row->protocol;
    const struct bytes parts[] = {bytes_of(&protocol, 1),
                                  bytes_of(row->endpoint, strlen(row->endpoint) + 1),
                                  bytes_of(row->secret.data, row->secret.len)};
    sha256_mac(key, parts, row->secret.len == 0 ? 2 : 3, mac);
    return (get_u64(mac) >> (64 - FINGERPRINT_BITS)) + 1;
}
