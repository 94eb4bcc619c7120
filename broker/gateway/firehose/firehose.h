/* Amazon Data Firehose's interface: delivery streams are definitions of deliveries, and a stream
 * `firehose.NAME` for those that records are put into. This part talks to controllers and to the
 * leaders of shards, never to a destination: that is what weir-delivery does.
 *
 * One home thread, that of the loop. */
#pragma once

#include "broker/api/api.h"
#include "broker/gateway/services.h"

struct firehose;
struct kept;

struct firehose_options {
    struct net_loop *loop;
    struct services *services; /* where it registers */
    struct api *api;           /* of this broker */
    const struct route *route;
    struct kept *kept; /* for batches that will come back from their leader; may be NULL */
    uint32_t broker;
    /* To another broker; NULL: there is none now. */
    struct session *(*broker_session)(void *context, uint32_t broker);
    void *context;
};

/* Everything in the options is borrowed. NULL when out of memory. */
struct firehose *firehose_new(const struct firehose_options *options);
/* Answers the puts that wait; no further one does. NULL is fine. */
void firehose_close(struct firehose *firehose);
/* After the services' requests are gone. NULL is fine. */
void firehose_free(struct firehose *firehose);
