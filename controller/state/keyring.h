/* The cluster's key ring: finding keys, and what their states allow (docs/operating/security.md). Commands
 * change it (controller/state/command), calls use it (controller/rpc).
 *
 * Thread: that of the database. */
#pragma once

#include "controller/state/db/db.h"
#include "proto/schema/keyring.pb-c.h"

#define RING_DEFAULT_ALIAS "alias/aws/kinesis"
#define RING_QUEUES_ALIAS  "alias/aws/sqs"
#define RING_TOPICS_ALIAS  "alias/aws/sns"

enum {
    RING_KEYS_MAX = 1000,
    RING_VERSIONS_MAX = 1000,
    RING_ALIASES_MAX = 50, /* of a key */
    RING_DESCRIPTION_MAX = 1024,
    RING_DAYS_MIN = 7, /* before a deleted key is destroyed: as AWS */
    RING_DAYS_MAX = 30,
    RING_ROTATION_DAYS_MIN = 90, /* between two versions that nobody asks for: as AWS */
    RING_ROTATION_DAYS_MAX = 2560,
};

/* The key that `name` means: its id, an alias, or the ARN of either in this account and region.
 * Ours to free. NULL: there is none, or the database has failed (then nothing is committed). */
Weir__RingKey *ring_find(struct db *db, const char *name);
/* The same for the key `id`, which was once found by `name`, or the one that this alias has moved to. */
Weir__RingKey *ring_follow_alias(struct db *db, const char *id, const char *name);
void ring_key_free(Weir__RingKey **key); /* for AUTO() */

/* Never NULL. */
const Weir__KeyTraits *ring_key_traits(const Weir__RingKey *key);

/* OK, KEY_DISABLED or KEY_STATE: whether it is enabled. */
NODISCARD enum status ring_key_enabled(const Weir__RingKey *key);
/* Why it is not usable: "disabled", "a signing key". */
const char *ring_key_obstacle(const Weir__RingKey *key);

/* OK, KEY_DISABLED or KEY_STATE: whether data keys may be wrapped and unwrapped with it. */
NODISCARD enum status ring_key_usable(const Weir__RingKey *key);

/* The id of the key that a queue or topic names; "" for the alias `managed` and for no name.
 * KEY_NOT_FOUND, or as ring_key_usable(). */
NODISCARD enum status ring_named_key(struct db *db, const char *managed, const char *name,
                                     char out[DB_RING_ID_BYTES]);

/* Whether the cluster made it, for a service's data without another key. */
bool ring_key_is_builtin(const Weir__RingKey *key);

/* The version that wraps. NULL: it has no material of its own. */
const Weir__RingKeyVersion *ring_key_newest(const Weir__RingKey *key);

/* When it gets its next version by itself, Unix milliseconds; UINT64_MAX: not as it is. */
uint64_t ring_key_rotates_ms(const Weir__RingKey *key);

/* Whether the newest of the stream's data keys was wrapped by the newest version of this key. */
bool ring_key_wrapped_newest(const Weir__RingKey *key, const Weir__StreamAttributes *attributes);
