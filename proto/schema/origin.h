/* The origin of metadata: the founding of its cluster, and the last restore of a backup.
 *
 * Certificates only prove who may take part. Controllers that start with empty directories have the
 * same certificates, but give old stream IDs to new streams (docs/decisions/0077-origin.md). Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "proto/schema/common.pb-c.h"

/* As the message Origin. Zeroed: there is none. */
struct origin {
    uint64_t founding, restore;
};

/* The restore of controllers that have loaded a backup, and have not applied an entry yet. */
#define ORIGIN_RESTORING UINT64_MAX

static inline struct origin origin_from_message(const Weir__Origin *message)
{
    return message == NULL ? (struct origin){0}
                           : (struct origin){message->founding, message->restore};
}

static inline Weir__Origin origin_to_message(struct origin origin)
{
    Weir__Origin message = WEIR__ORIGIN__INIT;
    message.founding = origin.founding;
    message.restore = origin.restore;
    return message;
}

static inline bool origin_equal(struct origin a, struct origin b)
{
    return a.founding == b.founding && a.restore == b.restore;
}

static inline bool origin_is_set(struct origin origin)
{
    return origin.founding != 0 || origin.restore != 0;
}

/* The entry of a site's list that names this origin, or NULL. */
static inline const Weir__GivenUp *origin_given_up(struct origin origin, Weir__GivenUp *const *list,
                                                   size_t count)
{
    for (size_t i = 0; i < count && origin_is_set(origin); i++) {
        if (origin_equal(origin, origin_from_message(list[i]->origin))) {
            return list[i];
        }
    }
    return NULL;
}

/* Whether whoever has worked with `known` may go on with `offered`: it is the same, or a later
 * restore of that cluster. Backups up to release 1.0 name no founding, and so fit any. */
static inline bool origin_accepts(struct origin known, struct origin offered)
{
    bool founding_fits =
        known.founding == offered.founding || known.founding == 0 || offered.founding == 0;
    return !origin_is_set(known) || origin_equal(known, offered) ||
           (offered.restore > known.restore && founding_fits);
}
