#include "apps/console/server/manual.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/split.h"

enum { MANUAL_PATH_BYTES_MAX = 200, MANUAL_PIECE_BYTES = 16 * 1024 };

/* The theme has inline scripts and styles, and searches in a worker. No page shows a user's data. */
static const char manual_policy[] =
    "default-src 'self'; script-src 'self' 'unsafe-inline'; style-src 'self' 'unsafe-inline'; "
    "img-src 'self' data:; base-uri 'none'; frame-ancestors 'none'";

/* NULL: no file of the manual has such a name. */
static const char *manual_type_of(const char *name)
{
    static const char *const types[][2] = {
        {".html", "text/html; charset=utf-8"},
        {".css", "text/css"},
        {".js", "text/javascript"},
        {".json", "application/json"},
        {".png", "image/png"},
        {".svg", "image/svg+xml"},
        {".webp", "image/webp"},
    };
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/";
    const char *suffix = strrchr(name, '.');
    if (suffix == NULL || name[strspn(name, allowed)] != '\0' || strstr(name, "..") != NULL) {
        return NULL;
    }
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        if (strcmp(suffix, types[i][0]) == 0) {
            return types[i][1];
        }
    }
    return NULL;
}

static bool manual_read(const char *programs, const char *name, struct buf *out)
{
    char path[PATH_MAX + MANUAL_PATH_BYTES_MAX + sizeof("/../share/weir/manual/")];
    uint8_t piece[MANUAL_PIECE_BYTES];
    (void)snprintf(path, sizeof(path), "%s/../share/weir/manual/%s", programs, name);
    AUTO(close_fd) int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = -1;
    while (fd >= 0 && (size = read(fd, piece, sizeof(piece))) > 0) {
        if (buf_append(out, piece, (size_t)size) != STATUS_OK) {
            return false;
        }
    }
    return size == 0;
}

void manual_serve(struct http_request *request, const char *programs)
{
    static const char missing[] =
        "This page is not installed. The manual comes with the package weir; in a checkout, build the target site.\n";
    const struct bytes rest = bytes_of(request->path.data + strlen(MANUAL_PREFIX),
                                       request->path.size - strlen(MANUAL_PREFIX));
    char name[MANUAL_PATH_BYTES_MAX] = "index.html";
    if (rest.size > 0) {
        (void)snprintf(name, sizeof(name), "%.*s", (int)rest.size, (const char *)rest.data);
    }
    struct response_head head = {
        .status = 200, .type = manual_type_of(name), .cache = "no-cache", .policy = manual_policy};
    AUTO(buf_release) struct buf body = {0};
    bool is_read = bytes_are(request->method, "GET") || bytes_are(request->method, "HEAD");
    if (!is_read || head.type == NULL || !manual_read(programs, name, &body)) {
        head = (struct response_head){.status = 404, .type = "text/plain"};
        body.size = 0;
        status_ignore(buf_append(&body, missing, strlen(missing)), "the status says enough");
    }
    respond_now(request, &head, &body);
}
