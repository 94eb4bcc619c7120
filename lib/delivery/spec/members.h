/* The members of a record that programs of jq can see. Parsing takes most of jq's time, so it is given
 * only those. Pure. */
#pragma once

#include "base/arena.h"
#include "base/status.h"

enum { JQ_MEMBERS_MAX = 32 };

/* Zero it before jq_syntax_find_members(). */
struct jq_members {
    struct bytes names[JQ_MEMBERS_MAX];
    size_t count;
    bool is_all; /* the names mean nothing then */
};

bool jq_members_have(const struct jq_members *members, struct bytes name);

/* An object with only those members, in the arena. It is the record itself if all can be seen, if that
 * is not an object in strict JSON, or if the arena fails. */
struct bytes jq_members_keep(const struct jq_members *members, struct bytes record,
                             struct arena *arena);
