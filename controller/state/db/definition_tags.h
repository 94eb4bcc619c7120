/* The tags that the AWS APIs keep in the body of a definition, and how those of a Firehose stream
 * reach its own stream (docs/decisions/0086-owners-tags.md). On the database's thread. */
#pragma once

#include "base/arena.h"
#include "controller/state/db/db.h"

struct definition_tags {
    Weir__Tag **tags;
    size_t count;
    struct bytes source;       /* the JSON value within the body that holds them */
    struct bytes function_arn; /* of a mapping */
};

/* In the arena, and borrowed from `body`. None if the arena fails. */
struct definition_tags definition_tags_read(struct bytes body, struct arena *arena);
/* The same of a JSON object, or of a list of objects with Key and Value. `list` may be NULL. */
struct node;
struct definition_tags definition_tags_of(const struct node *list, struct arena *arena);

/* If `stream` belongs to a Firehose stream that exists, replaces the owner_tags of its attributes,
 * which are on the heap. False: out of memory. */
NODISCARD bool definition_tags_inherit(struct db *db, const char *stream,
                                       Weir__StreamAttributes *attributes);
/* The same from this body of its owner, which need not be stored. */
NODISCARD bool definition_tags_inherit_from(struct bytes body, const char *stream,
                                            Weir__StreamAttributes *attributes);
