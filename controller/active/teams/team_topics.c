/* Keeps topics in their teams' streams, and frees those streams when a quota needs the room. */
#include "base/cleanup.h"
#include "controller/active/queues/queues.h"
#include "controller/active/teams/quotas.h"

enum {
    TOPICS_PER_TICK = 500,
    MOVES_PER_TICK = 50,
    MOVE_AGAIN_MS = 60000,
    FREE_EVERY_MS = 10000, /* each trim changes the metadata of all brokers */
};

/* ---- what topics have delivered ---- */

void teams_free_delivered(struct controller *c)
{
    AUTO(arena_release) struct arena arena = {0};
    struct teams *teams = teams_of(c);
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    if (teams->count == 0 || !teams->archives.is_current || controller_now(c) < teams->free_ms) {
        return;
    }
    teams->free_ms = controller_now(c) + FREE_EVERY_MS;
    for (const Weir__TopicStream *stream = db_topic_stream_seek(c->db, 0, &arena); stream != NULL;
         stream = db_topic_stream_seek(c->db, stream->stream + 1, &arena)) {
        const struct team *team = teams_find(c, stream->team);
        const Weir__Team *row = team == NULL ? NULL : settings->teams[team - teams->all];
        if (row != NULL && row->stored_bytes != 0 &&
            team_stored_bytes(team, row->counts_all) + team->sums.delivered_bytes >
                row->stored_bytes &&
            !topic_archives_are_in(&teams->archives, stream->stream)) {
            topic_space_free_delivered(c, stream);
        }
    }
}

/* ---- topics get into their teams' streams ---- */

static bool is_misplaced(struct controller *c, const Weir__TopicRow *row, struct arena *arena)
{
    const Weir__TopicStream *stream =
        row->deleted_ms != 0 || row->n_places == 0
            ? NULL
            : db_topic_stream_get(c->db, row->places[row->n_places - 1]->stream, arena);
    return stream != NULL &&
           strcmp(stream->team, team_of_topic_stream(watch_settings(c->watch), row)) != 0;
}

bool teams_move_topics(struct controller *c)
{
    struct teams *teams = teams_of(c);
    uint64_t ids[MOVES_PER_TICK];
    Weir__CmdTopic topic = WEIR__CMD_TOPIC__INIT;
    Weir__CmdQueue command = WEIR__CMD_QUEUE__INIT;
    command.topic = &topic;
    command.retry_keys = ids;
    command.follow_aliases = true; /* with it, each is placed anew */
    if (teams->topics_again_ms != 0 && controller_now(c) >= teams->topics_again_ms) {
        teams->topics_version = teams->topics_again_ms = 0;
    }
    bool is_done = false;
    for (size_t i = 0; !is_done && i < TOPICS_PER_TICK && command.n_retry_keys < MOVES_PER_TICK;
         i++) {
        AUTO(arena_release) struct arena arena = {0};
        const Weir__TopicRow *row = db_topic_since(c->db, false, teams->topics_version, &arena);
        is_done = row == NULL;
        teams->topics_version = is_done ? teams->topics_version : row->version;
        if (!is_done && is_misplaced(c, row, &arena)) {
            ids[command.n_retry_keys++] = row->id;
        }
    }
    if (command.n_retry_keys > 0) {
        teams->topics_again_ms = controller_now(c) + MOVE_AGAIN_MS;
        queues_propose(c, &command, command.n_retry_keys);
    }
    return is_done;
}
