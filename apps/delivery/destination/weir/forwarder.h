/* A lane's producer in the other cluster, and what it has sent there. The lane's thread; all may block. */
#pragma once

#include <weir/metadata.h>

#include "apps/delivery/destination/weir/flight.h"
#include "apps/delivery/destination/weir/history.h"
#include "apps/delivery/destination/weir/remote.h"
#include "apps/delivery/transfer/destination.h"

enum { FORWARDER_OPEN_MS = 5000, IDENTITY_BYTES = 256 };

/* What a sink keeps from window to window. Zeroed at first. */
struct forwarder {
    struct remote *remote;          /* NULL: it is to be opened, and so is `producer` */
    struct weir_producer *producer; /* NULL: it is to be opened */
    char identity[IDENTITY_BYTES], stream[SPEC_NAME_BYTES];
    bool is_whole;          /* the producer puts Kafka's records: whole.h */
    uint64_t remembered_ms; /* for how long the stream certainly knows what the identity has put */
    uint64_t retention_s;   /* of the stream; 0: records never expire */
    bool has_history;       /* the lease's memo has been read */
    struct sent_history history;
};
void forwarder_release(void *forwarder);

/* Of the shard `shard` (struct lane) under a tag (window.h, W11). */
void forwarder_identity(const struct lane *lane, uint64_t shard, uint32_t tag,
                        char out[IDENTITY_BYTES]);

/* The other stream's settings, from the cached metadata. The caller frees them. */
NODISCARD enum status forwarder_settings(struct forwarder *forwarder,
                                         const struct destination_trial *with,
                                         struct weir_stream_settings **out, struct error *error);

/* Keeps its producer if that is the wanted one. Opening asks every shard's leader for the identity's
 * mark, which takes the permission to put. `has_details`: some of the records are Kafka's, even if the
 * source is no topic now. */
NODISCARD enum status forwarder_open(struct forwarder *forwarder,
                                     const struct destination_trial *with, const char *identity,
                                     bool has_details, struct error *error);
void forwarder_close_producer(struct forwarder *forwarder);

/* Waits for the flight and frees it. After a failure the producer is closed. *out_is_in_doubt: as
 * flight_free() returns it. */
NODISCARD enum status forwarder_land(struct forwarder *forwarder, struct flight *flight,
                                     bool *out_is_in_doubt, struct error *error);

/* resend.c: if the other stream has been recovered since the last call, puts again what it lacks of the
 * lane's history. The producer is then closed, and *out_was_recovered set. */
NODISCARD enum status forwarder_resend(struct forwarder *forwarder,
                                       const struct destination_trial *with, struct lane *lane,
                                       bool *out_was_recovered, struct error *error);
/* The lane's history, from its lease's memo at first. */
struct sent_history *forwarder_history(struct forwarder *forwarder, struct lane *lane);
