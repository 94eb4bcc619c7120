/* HELD_SHARDS: what brokers have that the rows do not, after the restore of a backup. Outside of
 * that there is nothing new in it, and nothing is proposed. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/stream_name.h"
#include "base/trace.h"
#include "controller/rpc/internal.h"

enum { STREAMS_MAX = 4000 /* of one message */ };

static bool is_news(const struct controller *c, const Weir__HeldStream *held)
{
    const struct db_stream *stream = watch_stream(c->watch, held->stream);
    return stream != NULL && held->number >= stream->shard_count && !controller_awaits_escrow(c);
}

/* Their numbers are used up only if the escrow lacks them, so reports do not count until then. */
static bool waits_for_children(struct controller *c, const Weir__HeldShards *in)
{
    for (size_t i = 0; i < in->n_streams; i++) {
        const struct db_stream *stream = watch_stream(c->watch, in->streams[i]->stream);
        c->node->expects_children |= stream != NULL && !stream_is_hidden(stream->name) &&
                                     in->streams[i]->number >= stream->shard_count;
    }
    return c->node->expects_children && controller_awaits_escrow(c);
}

static bool has_moved(const struct controller *c, const Weir__HeldConfig *held)
{
    const struct db_shard *row = watch_shard(c->watch, held->shard);
    return db_recalls(c->db) && row != NULL && held->config != NULL &&
           held->config->version > row->cfg.version;
}

static bool any_news(const struct controller *c, const Weir__HeldShards *in)
{
    bool any = false;
    for (size_t i = 0; i < in->n_streams; i++) {
        any = any || is_news(c, in->streams[i]);
    }
    for (size_t i = 0; i < in->n_configs; i++) {
        any = any || has_moved(c, in->configs[i]);
    }
    return any;
}

static void answer_told(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    (void)body;
    reply_empty(call);
}

/* Answered when it is committed: a part that a controller took with it to its end is told again,
 * and the last one cannot count without those before it. */
static void propose(struct controller *c, uint32_t broker, const Weir__HeldShards *in, bool last,
                    struct session_call *call)
{
    AUTO(free_pointer)
    Weir__HeldStream **news = calloc(in->n_streams + 1, sizeof(Weir__HeldStream *));
    AUTO(free_pointer)
    Weir__HeldConfig **moved = calloc(in->n_configs + 1, sizeof(Weir__HeldConfig *));
    if (news == NULL || moved == NULL) {
        reply_no_memory(call);
        return;
    }
    Weir__CmdHeldShards held;
    weir__cmd_held_shards__init(&held);
    held.broker = broker;
    held.last = last;
    held.streams = news;
    held.configs = moved;
    for (size_t i = 0; i < in->n_streams; i++) {
        if (is_news(c, in->streams[i])) {
            trace(
                TRACE_WARNING, "restore",
                "broker-%u has shard %u of stream %u, which is not known any more: its number, and "
                "those below, are used up",
                broker, in->streams[i]->number, in->streams[i]->stream);
            news[held.n_streams++] = in->streams[i];
        }
    }
    for (size_t i = 0; i < in->n_configs; i++) {
        if (has_moved(c, in->configs[i])) {
            moved[held.n_configs++] = in->configs[i];
        }
    }
    if (held.n_configs > 0) {
        trace(TRACE_INFO, "restore",
              "broker-%u reports %zu shards whose replicas have moved since the backup", broker,
              held.n_configs);
    }
    if (last) {
        trace(TRACE_INFO, "restore", "broker-%u has reported what it holds", broker);
    }
    command_for_call(c, call, &COMMAND(HELD_SHARDS, held_shards, &held),
                     (uint32_t)(held.n_streams + held.n_configs) + 1, answer_told);
}

/* Notes the last part of a group's report, and returns whether all groups have sent theirs. News may
 * fail to commit, so a part with news counts only when it ends the report. It is sent again. */
static bool completes(const struct controller *c, struct client *client, const Weir__HeldShards *in)
{
    uint32_t disk_gen = in->disk_gen != 0 ? in->disk_gen : client->disk_gen;
    if (!any_news(c, in)) {
        disk_set_add(&client->held_disks, disk_gen);
    }
    bool all = true;
    for (uint32_t i = 0; i < client->disks.count; i++) {
        all = all && (client->disks.gen[i] == disk_gen ||
                      disk_set_has(&client->held_disks, client->disks.gen[i]));
    }
    return all;
}

static void take(struct controller *c, struct client *client, const Weir__HeldShards *in,
                 struct session_call *call)
{
    uint64_t version = 0;
    bool counts = broker_counts(client, in->boot);
    bool waits = counts && db_restored_waits(c->db, client->broker, &version);
    bool last = waits && !waits_for_children(c, in) && !in->more && in->version >= version &&
                completes(c, client, in);
    if (!counts || (!last && !any_news(c, in))) {
        reply_empty(call);
    } else {
        propose(c, client->broker, in, last, call);
    }
}

void handle_held_shards(struct controller *c, struct session_call *call, Weir__HeldShards *in)
{
    if (in->n_streams > STREAMS_MAX || in->n_configs > STREAMS_MAX) {
        reply_malformed(call);
    } else {
        take(c, session_data(call->session), in, call);
    }
}
