/* Objects in any store that speaks S3, on a handle that has the guard's and the stop's options. As
 * the functions of objects.h. Private to this folder. */
#pragma once

#include <curl/curl.h>

#include "lib/objects/objects.h"

/* Large objects go in parts, and are there when the last part is. */
NODISCARD enum status s3_put(CURL *curl, const struct target *target, const struct object *object,
                             struct error *error);
NODISCARD enum status s3_delete(CURL *curl, const struct target *target,
                                const struct object *object, struct error *error);
NODISCARD enum status s3_get(CURL *curl, const struct target *target, const struct object *object,
                             struct buf *out, struct error *error);
NODISCARD enum status s3_get_range(CURL *curl, const struct target *target,
                                   const struct object *object, struct objects_range range,
                                   struct buf *out, struct error *error);

/* Where a listing goes on. Zeroed at first; its token is empty again after the last page. */
struct s3_cursor {
    char token[3 * 1024];
    uint64_t pages; /* that the store has returned, even if their visitor failed */
};
/* Visits one page. */
NODISCARD enum status s3_list(CURL *curl, const struct target *target,
                              const struct objects_listing *listing, struct s3_cursor *cursor,
                              struct error *error);

bool s3_lacks(CURL *curl, const struct target *target, const struct object *object);

/* Whether the bucket goes into the path. Apart from --path-style it does where it cannot be part of
 * the host: in front of an IP address, or with a dot, which a wildcard certificate does not cover. */
bool s3_uses_path_style(const struct target *target, const char *bucket);
