/* One attempt to put records with a producer that has an identity. A record that the other cluster has
 * already counts as delivered. One thread; the functions block while the producer is full. */
#pragma once

#include <weir/details.h>

#include "apps/delivery/transfer/transfer.h"

/* All is borrowed until the next flight_flush(). */
struct outgoing {
    struct bytes key,
        data; /* without a key it gets its position as one, the same at each attempt */
    struct weir_mark mark;
    uint64_t arrival_ms;
    const struct weir_record_details *details; /* NULL: no Kafka producer wrote it */
    size_t at;                                 /* in the receipt */
};

struct flight_options {
    struct weir_producer *producer;
    bool is_whole;           /* the producer has whole_transcode() */
    struct receipt *receipt; /* gets RECORD_DELIVERED for each acknowledgement; or NULL */
    size_t records;          /* of the receipt */
    const atomic_bool *stop;
};

/* NULL: out of memory. */
struct flight *flight_new(const struct flight_options *options);
/* False: the flight has failed, and takes no more. */
bool flight_add(struct flight *flight, const struct outgoing *record);
bool flight_flush(struct flight *flight);

/* Waits for all acknowledgements. False, with the first failure: the producer must be closed before
 * flight_free(), since its shards take nothing more. */
bool flight_wait(struct flight *flight, struct weir_error *why);
/* Returns whether a record that has failed may be stored all the same. */
bool flight_free(struct flight *flight);
