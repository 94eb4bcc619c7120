/* The cursors of subscribers that are behind, and of replays. */
#include "base/minmax.h"
#include "controller/state/command/topics.h"

bool command_topic_lease_holds(struct db *db, const Weir__TopicCursors *in)
{
    char name[DB_LEASE_NAME_BYTES];
    struct db_application application;
    struct db_lease lease;
    command_topic_application((uint32_t)(in->shard >> 32), in->slice, name);
    return in->slice < COMMAND_TOPIC_SLICES_MAX && db_application_find(db, name, &application) &&
           db_lease_get(db, application.id, in->shard, &lease) && lease.counter == in->counter &&
           lease.worker != 0;
}

uint32_t command_topic_slice(const Weir__SubscriptionRow *row, const Weir__TopicStream *stream)
{
    return row->id.data[0] * stream->slices / 256;
}

bool command_topic_is_in(uint64_t topic, const Weir__TopicPlace *place,
                         const struct db_shard *shard)
{
    return shard->phase != DB_SHARD_DELETED && shard->lineage.state != DB_SHARD_WAITING &&
           (place->spread || hash_range_has(shard->range, (struct hash_key){.high = topic}));
}

/* Nothing would ever remove the cursor of a shard that has expired, or of a replay that has ended. */
static bool is_obsolete(struct queue_change *c, const Weir__TopicCursor *cursor)
{
    struct db_shard shard;
    if (cursor->shard != c->command->topic->cursors->shard &&
        (!db_shard_get(c->db, cursor->shard, &shard) || shard.phase == DB_SHARD_DELETED)) {
        return true;
    }
    if (cursor->replay == 0) {
        return false;
    }
    arena_reuse(&c->arena);
    const Weir__SubscriptionRow *row = db_subscription_get(
        c->db, cursor->topic, bytes_of(cursor->subscription.data, cursor->subscription.len),
        &c->arena);
    return row == NULL || row->until != 0 || row->replay != cursor->replay;
}

/* A worker that knows nothing of it may delete a cursor that the progress relies on. */
static void keep_progress(struct db *db, const Weir__TopicCursors *in)
{
    char name[DB_LEASE_NAME_BYTES];
    uint8_t old[DB_LEASE_NOTE_BYTES];
    struct db_application application;
    size_t size = strnlen(in->progress, DB_LEASE_NOTE_BYTES);
    command_topic_application((uint32_t)(in->shard >> 32), in->slice, name);
    if (db_application_find(db, name, &application) &&
        (size > 0 || db_lease_note_get(db, application.id, in->shard | DB_LEASE_MEMO, old) > 0)) {
        db_lease_note_put(db, application.id, in->shard | DB_LEASE_MEMO,
                          bytes_of(in->progress, size));
    }
}

void topic_write_cursors(struct queue_change *c, const Weir__TopicCursors *in)
{
    if (!command_topic_lease_holds(c->db, in)) {
        command_refuse(c->result, STATUS_FENCED, COMMAND_LEASE_LOST);
        return;
    }
    for (size_t i = 0; i < in->n_writes; i++) {
        const Weir__TopicCursor *cursor = in->writes[i];
        if (cursor->shard >> 32 != in->shard >> 32 ||
            (cursor->subscription.len != 0 &&
             cursor->subscription.len != DB_SUBSCRIPTION_ID_BYTES)) {
            command_refuse(c->result, STATUS_INVALID,
                           "a cursor is malformed, or of another stream");
            return;
        }
    }
    for (size_t i = 0; i < in->n_writes; i++) {
        if (in->writes[i]->gone || !is_obsolete(c, in->writes[i])) {
            db_cursor_put(c->db, in->writes[i], in->slice);
        }
    }
    keep_progress(c->db, in);
}

struct replay {
    struct db *db;
    const Weir__TopicPlace *place;
    uint32_t slice;
    Weir__TopicCursor cursor;
};

static void replay_shard(const struct db_shard *shard, void *context)
{
    struct replay *replay = context;
    bool ended_before = shard->lineage.state == DB_SHARD_CLOSED &&
                        shard->lineage.closed_ms < replay->cursor.from_ms;
    if (!ended_before && command_topic_is_in(replay->cursor.topic, replay->place, shard)) {
        replay->cursor.shard = shard->id;
        db_cursor_put(replay->db, &replay->cursor, replay->slice);
    }
}

void topic_replay(struct queue_change *c, const Weir__TopicRow *topic,
                  const Weir__SubscriptionRow *row)
{
    const Weir__SubscriptionSettings *s = row->settings;
    struct replay replay = {.db = c->db, .cursor = WEIR__TOPIC_CURSOR__INIT};
    replay.cursor.topic = topic->id;
    replay.cursor.subscription = row->id;
    replay.cursor.replay = row->replay;
    bool is_ahead = s->replay_from_ms > c->now_ms + COMMAND_QUEUE_CLOCK_MS; /* a client's "now" */
    /* A shared stream may be much older than the topic. */
    replay.cursor.from_ms = max_u64(is_ahead ? c->now_ms : s->replay_from_ms,
                                    topic->created_ms - COMMAND_QUEUE_CLOCK_MS);
    replay.cursor.until_ms =
        s->replay_until_ms == 0 ? c->now_ms : min_u64(s->replay_until_ms, c->now_ms);
    db_cursors_drop(c->db, row, true);
    for (size_t i = 0; i < topic->n_places && s->replay_from_ms != 0; i++) {
        const Weir__TopicStream *stream =
            db_topic_stream_get(c->db, topic->places[i]->stream, &c->arena);
        if (stream != NULL) {
            replay.place = topic->places[i];
            replay.slice = command_topic_slice(row, stream);
            db_shard_each(c->db, stream->stream, replay_shard, &replay);
        }
    }
}
