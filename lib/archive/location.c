#include "lib/archive/location.h"

#include <stdio.h>
#include <string.h>

enum status archive_location_read(const char *bucket, const char *prefix,
                                  struct archive_location *out, struct error *error)
{
    *out = (struct archive_location){0};
    if (prefix != NULL && strstr(prefix, "://") != NULL) {
        return error_set(error, STATUS_INVALID,
                         "--prefix is a path within the bucket; give a whole URL as --bucket");
    }
    if (bucket != NULL) {
        bucket += strncmp(bucket, "s3://", 5) == 0 ? 5 : 0;
        size_t length = strcspn(bucket, "/");
        if (length == 0 || length >= sizeof(out->bucket) || bucket[length - 1] == ':') {
            return error_set(error, STATUS_INVALID,
                             "--bucket must be a bucket's name, or s3://BUCKET/PREFIX");
        }
        (void)snprintf(out->bucket, sizeof(out->bucket), "%.*s", (int)length, bucket);
        const char *rest = bucket + length + strspn(bucket + length, "/");
        if (*rest != '\0' && prefix != NULL) {
            return error_set(error, STATUS_INVALID,
                             "--bucket has a prefix already; leave out one of them");
        }
        prefix = *rest == '\0' ? prefix : rest;
    }
    prefix = prefix != NULL ? prefix + strspn(prefix, "/") : "";
    size_t length = strlen(prefix);
    while (length > 0 && prefix[length - 1] == '/') {
        length--;
    }
    if (length > ARCHIVE_PREFIX_MAX) {
        return error_set(error, STATUS_INVALID, "the prefix is longer than %d bytes",
                         ARCHIVE_PREFIX_MAX);
    }
    (void)snprintf(out->prefix, sizeof(out->prefix), "%.*s", (int)length, prefix);
    return STATUS_OK;
}
