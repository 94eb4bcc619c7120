/* Definitions as resources of policies. The loop's thread only. */
#pragma once

#include "controller/context/rights.h"
#include "proto/schema/definition.pb-c.h"

struct definition_kind {
    const char *name;
    const char *resource; /* the kind whose definition of the same name is the resource */
    const char *describe, *create, *update, *delete, *pause, *resume; /* actions */
};

/* NULL: definitions of this kind are not for users. */
const struct definition_kind *definition_kind(const char *name);

/* The newest body of a definition, in the arena; empty if there is none. `out_id` may be NULL. */
struct bytes definition_body(const struct controller *c, const char *kind, const char *name,
                             struct arena *arena, uint64_t *out_id);

/* A request by the caller about a definition, with its tags, in the arena. It lacks the action. If the
 * arena has failed, it must not be decided. */
struct rights_request definition_request(struct controller *c, const struct session_call *call,
                                         const struct definition_kind *kind, const char *name,
                                         struct arena *arena);

/* Whether lists show it to the caller. */
bool definition_is_shown(struct controller *c, const struct session_call *call,
                         const Weir__Definition *row);
