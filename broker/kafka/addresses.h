/* Where a broker listens for Kafka's clients, and which addresses it gives them. Pure. */
#pragma once

#include "base/door.h"
#include "proto/route/route.h"

enum { KAFKA_LISTENERS_MAX = 2 + DOORS_MAX };

/* The configuration keys that begin with kafka-. */
struct kafka_address_keys {
    const char *listen_host, *advertised, *endpoints;
    uint16_t listen_port, cleartext_port;
    const char *default_host; /* advertised-host */
};

struct kafka_addresses {
    struct kafka_address {
        char name[DOOR_NAME_BYTES]; /* "tls", "cleartext", or the ID of an endpoint */
        struct address listening, advertised;
        bool has_tls;
        const struct door *door; /* in `doors`, or NULL */
    } of[KAFKA_LISTENERS_MAX];
    uint32_t count;
    struct doors doors;
    char
        text[ROUTE_LISTENERS_BYTES]; /* for struct route_broker: "tls=HOST:PORT,vpce-1=HOST:PORT" */
};

/* INVALID with a sentence that names the key. */
NODISCARD enum status kafka_addresses_read(const struct kafka_address_keys *keys,
                                           struct kafka_addresses *out, struct error *error);

/* The address of a listener in any broker's `text`. False: it has none of that name. */
bool kafka_address_in(const char *text, const char *name, struct address *out);
