/* How many bytes the queues of each team have in a ledger. */
#include "broker/queue/leader/internal.h"
#include "lib/team/team.h"

/* The messages of a queue over a stream are its stream's records. Those in an entrance are their
 * topic's. */
static const Weir__Team *team_of_queue(const struct ledgers_options *options, uint64_t queue)
{
    const Weir__ClusterSettings *settings = route_settings(options->route);
    const Weir__QueueRow *row = catalog_get(options->catalog, queue);
    if (row == NULL || row->deleted || row->kind == WEIR__QUEUE_ROW__KIND__STREAM) {
        return NULL;
    }
    if (row->topic == 0) {
        return team_of(settings, row->name, row->tags, row->n_tags);
    }
    const Weir__TopicRow *topic = catalog_topic_get(options->catalog, row->topic);
    return topic == NULL ? NULL : team_of(settings, topic->name, topic->tags, topic->n_tags);
}

void teams_report(const struct leadership *l, struct arena *arena, Weir__QueueLoads__Ledger *out)
{
    const Weir__ClusterSettings *settings = route_settings(l->set->options.route);
    size_t count = settings->n_teams;
    if (count == 0) {
        return;
    }
    Weir__QueueLoads__TeamBytes *sums = arena_take(arena, count * sizeof(*sums));
    out->teams = arena_take(arena, count * sizeof(Weir__QueueLoads__TeamBytes *));
    if (sums == NULL || out->teams == NULL) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        weir__queue_loads__team_bytes__init(&sums[i]);
        sums[i].team = settings->teams[i]->name;
    }
    struct ledger_part part;
    for (uint64_t last = 0; ledger_next_part(l->core, last, &part); last = part.id) {
        const Weir__Team *team =
            part.bytes == 0 ? NULL : team_of_queue(&l->set->options, part.queue);
        if (team != NULL) {
            sums[team_index(settings, team->name)].bytes += part.bytes;
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (sums[i].bytes > 0) {
            out->teams[out->n_teams++] = &sums[i];
        }
    }
}
