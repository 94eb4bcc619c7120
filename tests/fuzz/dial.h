/* For fuzz targets that run a server on the loopback interface. */
#pragma once

#include <errno.h>

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/fuzz/fuzz.h"

/* A socket connected to that port of 127.0.0.1; the caller closes it. */
static inline int fuzz_dial(uint16_t port)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    struct linger hard = {.l_onoff = 1}; /* no TIME_WAIT: ports would run out */
    for (;;) {
        int fd = socket(AF_INET, SOCK_STREAM, 0);
        CHECK(fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_LINGER, &hard, sizeof(hard)) == 0);
        if (connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0) {
            return fd;
        }
        CHECK(errno == EINTR); /* the fuzzer's clock */
        (void)close(fd);
    }
}
