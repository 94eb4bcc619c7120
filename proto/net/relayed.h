/* The PROXY header, version 1 or 2, with which load balancers tell whose connection they pass on;
 * AWS's also say by which VPC endpoint it came. Pure. */
#pragma once

#include <sys/socket.h>

#include "base/door.h"

enum { RELAYED_BYTES_MAX = 4096 };

struct relayed {
    size_t size;                    /* of the header */
    struct sockaddr_storage source; /* family 0: the load balancer's own connection */
    char endpoint[DOOR_NAME_BYTES]; /* empty: none */
};

/* What `bytes` begins with. */
enum relayed_verdict {
    RELAYED_SHORT, /* the beginning of a header */
    RELAYED_GOOD,
    RELAYED_BAD, /* no header, or one that cannot be read */
};
enum relayed_verdict relayed_read(struct bytes bytes, struct relayed *out);
