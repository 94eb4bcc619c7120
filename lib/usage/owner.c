#include "lib/usage/owner.h"

#include "base/stream_name.h"
#include "lib/team/team.h"

Weir__UsageRow usage_owned_row(Weir__UsageRow__Kind kind, const char *name, const Weir__Team *team)
{
    Weir__UsageRow row = WEIR__USAGE_ROW__INIT;
    row.kind = kind;
    row.name = (char *)(uintptr_t)name;
    row.team = team != NULL ? team->name : row.team;
    return row;
}

Weir__UsageRow usage_owner(const Weir__ClusterSettings *settings, Weir__UsageRow__Kind kind,
                           const char *name, Weir__Tag *const *tags, size_t tag_count)
{
    return usage_owned_row(kind, name,
                           settings == NULL ? NULL : team_of(settings, name, tags, tag_count));
}

bool usage_owner_of_stream(const Weir__ClusterSettings *settings, const char *name,
                           const Weir__StreamAttributes *attributes, Weir__UsageRow *out)
{
    if (stream_is_internal(name)) {
        return false;
    }
    const Weir__Team *team = settings == NULL ? NULL : team_of_stream(settings, name, attributes);
    size_t prefix = strlen(FIREHOSE_STREAM);
    *out = attributes->for_firehose && strncmp(name, FIREHOSE_STREAM, prefix) == 0
               ? usage_owned_row(USAGE_KIND(DELIVERY), name + prefix, team)
               : usage_owned_row(USAGE_KIND(STREAM), name, team);
    return true;
}
