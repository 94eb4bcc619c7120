/* The cluster key that seals secrets, and the key ring of encryption at rest.
 *
 * Thread: the loop's. */
#pragma once

#include "base/arena.h"
#include "controller/context/calls.h"

/* How many secrets of the cluster our cluster-key-file does not open; counted while we are active. */
uint32_t sealing_closed(const struct controller *c);
/* True: answered, nothing may be sealed here for that. */
bool sealing_refuses(const struct controller *c, struct session_call *call);

/* StateHash.cluster_key: ours, and that of another controller. Also while we are not active. */
uint64_t reseal_first_key(const struct controller *c);
void reseal_heard(struct controller *c, uint32_t controller, uint64_t first_key);
/* Compares its first key with ours. Controllers before release 1.0 report none. */
enum reseal_match { RESEAL_UNKNOWN_KEY, RESEAL_SAME_KEY, RESEAL_OTHER_KEY };
enum reseal_match reseal_match_of(const struct controller *c, uint32_t controller);
/* Whether all controllers are known to run with our first key. */
bool reseal_is_agreed(const struct controller *c);

/* In a round of health: secrets that need a former cluster key, and controllers with another key. */
void flows_sample_reseal(struct controller *c);

/* Destroys and rotates keys whose time has come; gives streams new data keys after a rotation. */
void ring_look(struct controller *c);
/* Fills in what only we can for ring->action: the id and the sealed secret of a new key or version, the
 * time of a deletion in `days` (0: the most). The command then points into `id` and `sealed`, which have
 * DB_RING_ID_BYTES and SECRET_SEALED_MAX bytes. KEY_NOT_FOUND, KEY_DENIED, INVALID: the days. */
NODISCARD enum status ring_prepare(struct controller *c, Weir__CmdRing *ring, uint32_t days,
                                   char *id, uint8_t *sealed);
/* Makes the data key of a change that begins encryption, where its key may be used; whether it may,
 * the command judges. */
NODISCARD enum status ring_data_key(struct controller *c, uint32_t stream,
                                    Weir__StreamControl__Encryption *encryption);
/* `out` has SECRET_PLAIN_MAX bytes. KEY_NOT_FOUND, KEY_DENIED. */
NODISCARD enum status ring_unwrap(struct controller *c, const Weir__RingKey *key, uint32_t stream,
                                  const Weir__DataKey *from, uint8_t *out, size_t *out_size);

/* Proposes the first data key of a hidden stream, or before that the cluster's key for it. */
void ring_first_data_key(struct controller *c, uint32_t stream);

/* Fills in the uses of the key `id`, in the arena. Reads all queues and topics if any has the key. */
void ring_uses(struct controller *c, const char *id, struct arena *arena, Weir__RingKeys *out);
/* After a change: if the key is not enabled, an event names what is under it. */
void ring_note_uses(struct controller *c, const Weir__RingKey *key);
/* Whether a stream that is not archived has records from before its first key, as far as its leaders'
 * reports show. Brokers keep what this misses out of the archive. */
bool ring_finds_plaintext(struct controller *c, const struct db_stream *stream);
