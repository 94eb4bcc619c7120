/* Changes of streams that take effect at the brokers: a stream is UPDATING, a consumer CREATING or
 * DELETING, until every broker that is there has been sent the change. */
#include "controller/active/duty.h"

enum {
    LOOK_MS = 20,
    PATIENCE_MS = 2000, /* for a broker that does not read */
};

struct settle {
    uint64_t until_ms; /* 0: nothing waits */
};

static struct settle *own(const struct controller *c)
{
    return duty_state(c, DUTY_SETTLE);
}

static void propose(struct controller *c, uint32_t stream, uint64_t change)
{
    Weir__CmdStreamSettled settled = WEIR__CMD_STREAM_SETTLED__INIT;
    settled.stream = stream;
    settled.change = change;
    command_of_ours(c, &COMMAND(STREAM_SETTLED, stream_settled, &settled), 1);
}

/* Until then a former leader may acknowledge records that are not in the topic. */
static bool awaits_leaders(const struct controller *c, uint32_t stream,
                           const Weir__KafkaTopic *topic)
{
    for (size_t i = 0; topic != NULL && topic->is_starting && i < topic->n_shards; i++) {
        const struct db_shard *shard = watch_shard(c->watch, db_shard_id(stream, topic->shards[i]));
        if (shard != NULL && shard->phase != DB_SHARD_DELETED && shard->leader.broker == 0) {
            return true;
        }
    }
    return false;
}

/* Goes on until nothing waits: a command of ours may get lost. */
static uint64_t tick(struct controller *c)
{
    uint64_t now = controller_now(c);
    bool sent = watchers_have_all(c) || now >= own(c)->until_ms;
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams_in(c->watch, WATCH_UNSETTLED, &count);
    bool any = count > 0;
    for (size_t i = 0; sent && i < count; i++) {
        const Weir__StreamAttributes *attributes = watch_attributes(c->watch, streams[i]->id);
        if (!awaits_leaders(c, streams[i]->id, attributes->kafka)) {
            propose(c, streams[i]->id, attributes->change);
        }
    }
    own(c)->until_ms = !any ? 0 : sent ? now + PATIENCE_MS : own(c)->until_ms;
    return any ? now + LOOK_MS : 0;
}

static uint64_t begin(struct controller *c)
{
    own(c)->until_ms = controller_now(c) + PATIENCE_MS;
    return controller_now(c) + LOOK_MS;
}

static void applied(struct controller *c, const struct db_changes *changes)
{
    size_t count = 0;
    (void)watch_streams_in(c->watch, WATCH_UNSETTLED, &count);
    if (changes->streams.count > 0 && count > 0 && own(c)->until_ms == 0) {
        duty_at(c, DUTY_SETTLE, begin(c));
    }
}

const struct duty settle_duty = {
    .state_bytes = sizeof(struct settle),
    .begin = begin,
    .tick = tick,
    .applied = applied,
};
