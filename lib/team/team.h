/* Which team a resource belongs to (docs/operating/teams.md).
 *
 * The longest prefix of its name decides; without one its tags do, for the first team by name; and
 * the team with the empty prefix has the rest. Commands depend on these answers, so they must never
 * change. Each takes time in proportion to all selectors. Results are borrowed from `settings`, and
 * NULL means no team.
 *
 * Pure; any thread. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "proto/schema/topic.pb-c.h"

enum {
    TEAMS_MAX = 100,
    TEAM_NAME_MAX = 64,
    TEAM_SELECTORS_MAX = 16, /* of one team */
    TEAM_PREFIX_MAX = 128,
};

/* Of a queue, topic, Firehose stream, delivery or SQL application. */
const Weir__Team *team_of(const Weir__ClusterSettings *settings, const char *name,
                          Weir__Tag *const *tags, size_t tag_count);

/* False: a resource of this name has the same team whatever its tags are, so they need not be read. */
bool team_depends_on_tags(const Weir__ClusterSettings *settings, const char *name);

/* The stream of a Firehose stream goes by its owner's name and tags. Those that only Weir itself
 * writes have no team. */
const Weir__Team *team_of_stream(const Weir__ClusterSettings *settings, const char *name,
                                 const Weir__StreamAttributes *attributes);

/* What TopicStream.team must be for the topic's next messages: "" unless its team has a quota of
 * stored bytes. */
const char *team_of_topic_stream(const Weir__ClusterSettings *settings, const Weir__TopicRow *row);

/* The index in settings->teams; settings->n_teams if there is none of that name. */
size_t team_index(const Weir__ClusterSettings *settings, const char *name);

/* "" is the prefix of the team that has the rest. */
bool team_has_prefix(const Weir__Team *team, const char *prefix);
/* As in policies, the case of a key does not matter, and that of a value does. */
bool team_has_tag(const Weir__Team *team, const Weir__Tag *tag);

static inline bool team_has_quota(const Weir__Team *team)
{
    return team->stored_bytes != 0 || team->shards != 0 || team->write_bytes != 0;
}
