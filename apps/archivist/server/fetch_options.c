#include "apps/archivist/server/fetch_options.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <curl/curl.h>

#include "base/cleanup.h"
#include "lib/objects/credentials.h"

static enum status read_ca(const char *path, struct target *target, struct error *error)
{
    AUTO(close_fd) int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t got = fd < 0 ? -1 : read(fd, target->authority, sizeof(target->authority));
    return got < 0 ? error_set(error, STATUS_IO, "cannot read %s: %s", path, strerror(errno))
           : got == (ssize_t)sizeof(target->authority)
               ? error_set(error, STATUS_TOO_LARGE, "%s is larger than 16 KiB", path)
               : STATUS_OK;
}

static enum status fetch_make_target(const struct fetch_options *o, struct target *t,
                                     struct error *error)
{
    if ((o->s3[0] == '\0') == (o->folder[0] == '\0')) {
        return error_set(error, STATUS_INVALID, "name the store with either --s3 or --folder");
    }
    t->is_given = true;
    if (o->folder[0] != '\0') {
        AUTO(free_pointer) char *path = realpath(o->folder, NULL);
        t->type = TARGET_FOLDER;
        return path != NULL && copy_text(t->path, sizeof(t->path), path)
                   ? STATUS_OK
                   : error_set(error, STATUS_IO, "cannot open %s: %s", o->folder, strerror(errno));
    }
    t->type = TARGET_S3;
    t->path_style = o->path_style;
    if (!copy_text(t->url, sizeof(t->url), o->s3) ||
        !copy_text(t->region, sizeof(t->region), o->region) ||
        !copy_text(t->access_key, sizeof(t->access_key), getenv("AWS_ACCESS_KEY_ID")) ||
        !copy_text(t->secret, sizeof(t->secret), getenv("AWS_SECRET_ACCESS_KEY")) ||
        !copy_text(t->session_token, sizeof(t->session_token), getenv("AWS_SESSION_TOKEN"))) {
        return error_set(error, STATUS_INVALID,
                         "the address, the region or a credential is too long");
    }
    if (o->credentials_file[0] != '\0' || o->target[0] != '\0') {
        static const atomic_bool never;
        credentials_configure(o->credentials_file, &never);
        t->access_key[0] = '\0';
        t->worker_credentials = true;
        target_set_given(t, o->target);
    }
    if ((t->grant.name[0] == '\0' && (t->access_key[0] == '\0' || t->secret[0] == '\0')) ||
        o->bucket[0] == '\0') {
        return error_set(
            error, STATUS_INVALID,
            "--s3 needs --bucket, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or in place of those keys --credentials-file and --target");
    }
    enum status status = o->ca_file[0] != '\0' ? read_ca(o->ca_file, t, error) : STATUS_OK;
    return status == STATUS_OK ? target_check(t, error) : status;
}

enum status fetch_check_options(const struct fetch_options *o, struct error *error)
{
    if (o->list && (o->dry_run || o->state[0] != '\0' || o->out[0] != '\0')) {
        return error_set(error, STATUS_INVALID, "--list takes no --state, --dry-run or --out");
    }
    return o->list || o->dry_run || o->out[0] != '\0'
               ? STATUS_OK
               : error_set(error, STATUS_INVALID, "--out is required: the file to write");
}

enum status fetch_open_store(const struct fetch_options *o, struct archive_location *location,
                             struct target *target, struct objects **out, struct error *error)
{
    static const atomic_bool never;
    static struct guard guard;
    enum status status = proxy_check(o->proxy, o->proxy_hosts, error);
    /* The address is the operator's own, so it may be on this machine. */
    status = status == STATUS_OK ? guard_parse("127.0.0.0/8,::1", &guard, error) : status;
    if (status == STATUS_OK) {
        status = archive_location_read(o->bucket[0] != '\0' ? o->bucket : NULL,
                                       o->prefix[0] != '\0' ? o->prefix : NULL, location, error);
    }
    status = status == STATUS_OK ? fetch_make_target(o, target, error) : status;
    if (status != STATUS_OK) {
        return status;
    }
    if (curl_global_init(CURL_GLOBAL_DEFAULT) != 0 ||
        (*out = objects_new(&guard, &never)) == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    proxy_configure(o->proxy, o->proxy_hosts);
    objects_wait_if_throttled(*out, true);
    return STATUS_OK;
}
