/* Whether a host is this machine. Pure. */
#pragma once

#include <strings.h>

#include "base/network.h"

/* "localhost", or a loopback address in numbers and without brackets. */
static inline bool host_is_loopback(const char *host)
{
    struct network address, v4, v6;
    return strcasecmp(host, "localhost") == 0 ||
           (network_parse(bytes_of_string(host), &address) &&
            network_parse(bytes_of_string("127.0.0.0/8"), &v4) &&
            network_parse(bytes_of_string("::1"), &v6) &&
            (network_has(&v4, &address) || network_has(&v6, &address)));
}
