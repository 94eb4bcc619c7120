/* Kafka's protocol on one event loop of a broker: its connections, and the life of their requests.
 *
 * This header is for the process that owns the listeners. Those who serve requests use part.h.
 * All functions belong to the loop's thread. */
#pragma once

#include "broker/gateway/gateway.h"
#include "broker/kafka/addresses.h"

struct kafka;
struct kafka_part;
struct keys;

enum kafka_part_id {
#define PART(ID, folder) KAFKA_PART_##ID,
#include "broker/kafka/parts.def"
#undef PART
    KAFKA_PARTS
};

/* Brokers' listeners of the same name belong together: Metadata names those of the one that was asked. */
struct kafka_listener {
    const char *name; /* "tls", "cleartext", or the ID of an endpoint */
    const struct address *advertised;
    struct net_tls *tls;     /* of net_tls_open_public(); NULL: plaintext */
    const struct door *door; /* may be NULL */
};

/* Every pointer is borrowed until kafka_free(). */
struct kafka_options {
    const struct kafka_part *parts[KAFKA_PARTS];
    struct gateway *gateway; /* of this loop, whose limits of connections are shared */
    const struct keys *keys;
    struct kafka_listener listeners[KAFKA_LISTENERS_MAX];
    uint32_t listener_count;
    const struct doors *doors;   /* all that have listeners */
    uint64_t idle_ms;            /* after which a connection without requests is closed */
    bool is_dev;                 /* a cluster of `weir dev` */
    bool creates_topics;         /* when Metadata asks for one that does not exist */
    uint32_t default_partitions; /* of those, and where CreateTopics names no number */
};

/* Copies the options and opens the parts. NO_MEMORY. */
NODISCARD enum status kafka_open(const struct kafka_options *options, struct kafka **out,
                                 struct error *error);
/* Takes a socket that was accepted for the listener with that index. */
void kafka_adopt(struct kafka *k, uint32_t listener, int fd);

/* ---- events ---- */

void kafka_on_route_changed(struct kafka *k);
void kafka_on_rights_changed(struct kafka *k);

/* ---- monitoring ---- */

void kafka_write_metrics(struct kafka *k, struct metrics *m);
/* Visits the door of each connection, which may be NULL. */
void kafka_each_door(struct kafka *k, void (*visit)(const struct door *door, void *context),
                     void *context);

/* ---- stopping, in this order ---- */

/* Accepts no more requests, and closes each connection after its responses. Harmless again. */
void kafka_drain(struct kafka *k);
/* Those that may still get a response. */
uint32_t kafka_busy_connections(struct kafka *k);
/* Closes the connections; before gateway_close(). Calls to other processes end when the loop's
 * sessions and the store close. NULL is fine. */
void kafka_close(struct kafka *k);
/* After the loop's objects and the store are closed, and before gateway_free(). NULL is fine. */
void kafka_free(struct kafka *k);
