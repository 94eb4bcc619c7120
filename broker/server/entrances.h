/* Doors of a broker (base/door.h): further entrances to the Kinesis interface, addresses on which
 * native clients of another network come in, and load balancers that say by which endpoint somebody
 * came. Private to the folder. */
#pragma once

#include "base/door.h"
#include "base/metrics.h"
#include "broker/kafka/kafka.h"

struct server_config;

/* A zeroed struct has none. */
struct entrances {
    struct doors kinesis, native;
    struct kafka_addresses kafka;
    struct networks relays;
    struct net_tls *tls[DOORS_MAX]; /* of `kinesis`, where a door has a certificate of its own */
};

/* What is configured; also to check it. INVALID with a sentence that names the key. */
NODISCARD enum status entrances_read(struct entrances *entrances,
                                     const struct server_config *config,
                                     const char *advertised_host, struct error *error);
/* Reads the certificates. */
NODISCARD enum status entrances_open(struct entrances *entrances, struct error *error);
void entrances_close(struct entrances *entrances);

/* How many came by each door, and are there. `kafka` may be NULL. */
void entrances_metrics(const struct entrances *entrances, const struct gateway *gateway,
                       struct kafka *kafka, struct net_listener *listener, struct metrics *m);
