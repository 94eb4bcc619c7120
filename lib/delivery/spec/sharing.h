/* Where a delivery may send a store's credentials, and where it may write with them
 * (docs/decisions/0081-what-workers-lend.md). Pure. */
#pragma once

#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"

/* These explain a denial. */
#define SHARING_HINT \
    "The destination would get the credentials of a target. An operator can add its HOST:PORT to that target's --share-with, once no worker runs 1.0.0"
#define ARCHIVE_HINT "The delivery would write into the archive: choose another bucket or prefix"

/* Whether both URLs lead to the same servers, by the same protocol. */
bool sharing_is_same_server(const char *url, const char *other);

/* DENIED with a message: the store has `share_with`, and `url` may lead to a server that is not in it. */
NODISCARD enum status sharing_check(const struct target *store, const char *url,
                                    struct error *error);
/* Part of target_check(). INVALID with a message. */
NODISCARD enum status sharing_check_list(const struct target *target, struct error *error);

struct store_area {
    const char *target, *bucket;
    const char *prefix; /* without a slash at either end; may be empty */
};
/* Whether the delivery's buckets and prefixes put objects there, whatever its records are. */
bool sharing_writes_into(const struct spec *spec, struct store_area area);
