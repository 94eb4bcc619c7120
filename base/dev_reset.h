/* How `weir dev` is asked to empty its cluster, by `weir dev reset` or by its first broker.
 *
 * The caller connects to an abstract Unix socket, and later receives one message: DEV_RESET_DONE, or
 * why it failed. Any thread. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "base/cleanup.h"

#define DEV_RESET_DONE "done"
enum { DEV_RESET_MESSAGE_BYTES = 1024 };

/* A non-blocking socket that listens for, or is connected to, the cluster in the directory `dir`.
 * -1 and errno if that fails. Only one `weir dev` can use a directory, so its inode is the name. */
static inline int dev_reset_socket(const char *dir, bool listens)
{
    struct stat file;
    if (stat(dir, &file) != 0) {
        return -1;
    }
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    int length = snprintf(name.sun_path + 1, sizeof(name.sun_path) - 1, "weir-dev-reset-%llx-%llx",
                          (unsigned long long)file.st_dev, (unsigned long long)file.st_ino);
    socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)length);
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 &&
        (listens ? bind(fd, (struct sockaddr *)&name, size) != 0 || listen(fd, SOMAXCONN) != 0
                 : connect(fd, (struct sockaddr *)&name, size) != 0)) {
        close_fd(&fd);
        return -1;
    }
    return fd;
}
