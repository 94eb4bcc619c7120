/* Remembers whose the streams of SQL applications and deliveries are. To find that out anew, the
 * definition would have to be parsed. */
#include "controller/active/teams/owners.h"

#include <stdlib.h>

#include "base/idmap.h"
#include "base/stream_name.h"

struct known_owner {
    struct idmap_node node; /* by the stream's id */
    enum arn_kind kind;
    size_t team; /* its index in the settings */
    char name[];
};

struct owner owners_of_internal_stream(struct controller *c, const struct db_stream *stream,
                                       struct arena *arena)
{
    struct idmap *all = duty_state(c, DUTY_OWNERS);
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    struct known_owner *known = (struct known_owner *)idmap_find(all, stream->id);
    if (known != NULL) {
        return (struct owner){known->kind, known->name,
                              known->team < settings->n_teams ? settings->teams[known->team]
                                                              : NULL};
    }
    const struct owner owner = db_owner(c->db, settings, ARN_STREAM, stream->name, arena);
    /* A topic's tags can change without the settings, and topics have few streams. */
    if (settings != NULL && !stream_is_hidden(stream->name) && !arena->failed &&
        (known = calloc(1, sizeof(*known) + strlen(owner.name) + 1)) != NULL) {
        known->node.key = stream->id;
        known->kind = owner.kind;
        known->team = owner.team == NULL ? SIZE_MAX : team_index(settings, owner.team->name);
        memcpy(known->name, owner.name, strlen(owner.name));
        idmap_insert(all, &known->node);
    }
    return owner;
}

static void forget_owners(struct controller *c)
{
    idmap_free_nodes(duty_state(c, DUTY_OWNERS));
}

static void forget_owners_of(struct controller *c, const struct db_ids *streams)
{
    struct idmap *all = duty_state(c, DUTY_OWNERS);
    for (size_t i = 0; i < streams->count; i++) {
        struct idmap_node *node = idmap_find(all, streams->id[i]);
        if (node != NULL) {
            idmap_remove(all, node);
            free(node);
        }
    }
}

/* Every change of a team or of a definition changes the settings. */
static void forget_changed_owners(struct controller *c, const struct db_changes *changes)
{
    if (changes->settings || changes->renewed) {
        forget_owners(c);
    }
    forget_owners_of(c, &changes->streams);
    forget_owners_of(c, &changes->deleted_streams);
}

const struct duty owners_duty = {.state_bytes = sizeof(struct idmap),
                                 .release = forget_owners,
                                 .applied = forget_changed_owners,
                                 .end = forget_owners};
