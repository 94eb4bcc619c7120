#include "apps/archivist/server/fetch_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "controller/state/secret/archive_key.h"
#include "proto/rpc/rpc.h"

enum status fetch_read_keys(const char *path, const char *cluster, struct cipher_keys **out,
                            struct error *error)
{
    char text[CLUSTER_ID_TEXT_BYTES];
    uint8_t id[CLUSTER_ID_BYTES];
    struct secret_ring *ring = NULL;
    (void)snprintf(text, sizeof(text), "%.36s", cluster);
    if (rpc_cluster_id_parse(text, id) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "%s is no cluster's UUID", text);
    }
    enum status status = secret_ring_open(path, id, &ring, error);
    if (status != STATUS_OK) {
        return status;
    }
    *out = secret_archive_keys(ring);
    secret_ring_free(ring);
    return *out != NULL ? STATUS_OK : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

enum status fetch_write_file(const char *out, struct bytes body, struct error *error)
{
    char path[4096];
    (void)snprintf(path, sizeof(path), "%s.part", out);
    AUTO(close_fd) int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    for (ssize_t put; fd >= 0 && body.size > 0 && (put = write(fd, body.data, body.size)) > 0;) {
        body = bytes_of(body.data + put, body.size - (size_t)put);
    }
    if (fd >= 0 && body.size == 0 && fsync(fd) == 0 && rename(path, out) == 0) {
        return STATUS_OK;
    }
    (void)error_set(error, STATUS_IO, "cannot write %s: %s", out, strerror(errno));
    (void)unlink(path);
    return STATUS_IO;
}
