#include "lib/team/team.h"

#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/stream_name.h"
#include "lib/iam/rights/resource.h"

bool team_has_prefix(const Weir__Team *team, const char *prefix)
{
    for (size_t i = 0; i < team->n_prefixes; i++) {
        if (strcmp(team->prefixes[i], prefix) == 0) {
            return true;
        }
    }
    return false;
}

bool team_has_tag(const Weir__Team *team, const Weir__Tag *tag)
{
    for (size_t i = 0; i < team->n_tags; i++) {
        if (strcmp(team->tags[i]->value, tag->value) == 0 &&
            strcasecmp(team->tags[i]->key, tag->key) == 0) {
            return true;
        }
    }
    return false;
}

const Weir__Team *team_of(const Weir__ClusterSettings *settings, const char *name,
                          Weir__Tag *const *tags, size_t tag_count)
{
    const Weir__Team *by_prefix = NULL;
    size_t longest = 0;
    for (size_t t = 0; t < settings->n_teams; t++) {
        const Weir__Team *team = settings->teams[t];
        for (size_t i = 0; i < team->n_prefixes; i++) {
            size_t length = strlen(team->prefixes[i]);
            if (length >= longest && strncmp(name, team->prefixes[i], length) == 0) {
                by_prefix = team;
                longest = length;
            }
        }
    }
    for (size_t t = 0; longest == 0 && t < settings->n_teams; t++) {
        for (size_t i = 0; i < tag_count; i++) {
            if (team_has_tag(settings->teams[t], tags[i])) {
                return settings->teams[t];
            }
        }
    }
    return by_prefix;
}

bool team_depends_on_tags(const Weir__ClusterSettings *settings, const char *name)
{
    bool has_tags = false;
    for (size_t t = 0; t < settings->n_teams; t++) {
        has_tags |= settings->teams[t]->n_tags > 0;
    }
    const Weir__Team *by_prefix = has_tags ? team_of(settings, name, NULL, 0) : NULL;
    return has_tags && (by_prefix == NULL || team_has_prefix(by_prefix, ""));
}

const Weir__Team *team_of_stream(const Weir__ClusterSettings *settings, const char *name,
                                 const Weir__StreamAttributes *attributes)
{
    const size_t prefix = strlen(FIREHOSE_STREAM);
    if (stream_is_hidden(name) || rights_stream_is_reserved(name) ||
        strcmp(name, RIGHTS_SQL_SLOTS) == 0) {
        return NULL;
    }
    return attributes->for_firehose && strncmp(name, FIREHOSE_STREAM, prefix) == 0
               ? team_of(settings, name + prefix, attributes->owner_tags, attributes->n_owner_tags)
               : team_of(settings, name, attributes->tags, attributes->n_tags);
}

const char *team_of_topic_stream(const Weir__ClusterSettings *settings, const Weir__TopicRow *row)
{
    const Weir__Team *team = team_of(settings, row->name, row->tags, row->n_tags);
    return team != NULL && team->stored_bytes != 0 ? team->name : "";
}

size_t team_index(const Weir__ClusterSettings *settings, const char *name)
{
    ARRAY_SEARCH(size_t, at, settings->n_teams, strcmp(settings->teams[at]->name, name) < 0);
    return at < settings->n_teams && strcmp(settings->teams[at]->name, name) == 0
               ? at
               : settings->n_teams;
}
