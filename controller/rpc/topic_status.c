/* How far subscribers and the streams of topics are behind, by checkpoints and cursors. */
#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/health/health.h"
#include "controller/rpc/topics.h"
#include "proto/schema/cursor_state.h"

struct lag_sum {
    uint64_t messages, ms;
    uint32_t unowned;
};

static uint64_t age_ms(const struct controller *c, uint64_t time_ms)
{
    uint64_t now_ms = controller_clock_ms(c);
    return time_ms != 0 && time_ms < now_ms ? now_ms - time_ms : 0;
}

static void add_offset(const struct controller *c, uint64_t shard, uint64_t offset,
                       struct lag_sum *sum)
{
    uint64_t ms = 0;
    sum->messages += sizes_behind(c, shard, offset, &ms);
    sum->ms = max_u64(sum->ms, ms);
}

/* Of one slice, in the shards that have the topic. */
static void add_pass(struct controller *c, uint64_t topic, const Weir__TopicPlace *place,
                     uint32_t slice, struct lag_sum *sum)
{
    char name[DB_LEASE_NAME_BYTES];
    struct db_application application = {0};
    const struct db_stream *stream = watch_stream(c->watch, place->stream);
    command_topic_application(place->stream, slice, name);
    bool has_begun = db_application_find(c->db, name, &application);
    for (uint32_t i = 0; stream != NULL && i < stream->shard_count; i++) {
        const struct db_shard *shard = watch_shard(c->watch, db_shard_id(stream->id, i));
        struct db_lease lease = {0};
        if (shard != NULL && command_topic_is_in(topic, place, shard) &&
            (!has_begun || db_lease_get(c->db, application.id, shard->id, &lease)) &&
            lease.checkpoint.type != DB_SHARD_END) {
            sum->unowned += lease.worker == 0;
            add_offset(c, shard->id, lease.checkpoint.offset, sum);
        }
    }
}

void topics_stream_status(struct controller *c, Weir__TopicStream *stream)
{
    const Weir__TopicPlace whole = {.stream = stream->stream, .spread = true};
    uint64_t oldest_ms = 0;
    for (uint32_t slice = 0; slice < stream->slices; slice++) {
        struct lag_sum sum = {0};
        add_pass(c, 0, &whole, slice, &sum);
        stream->unowned_leases += sum.unowned;
        stream->behind_messages = max_u64(stream->behind_messages, sum.messages);
        stream->behind_ms = max_u64(stream->behind_ms, sum.ms);
    }
    stream->cursors = db_cursors_count(c->db, stream->stream, &oldest_ms);
    stream->cursor_behind_ms = age_ms(c, oldest_ms);
}

struct subscriber {
    struct controller *c;
    Weir__SubscriptionInfo *info;
    uint32_t stream, slice;
    struct lag_sum cursors;
};

static void add_cursor(const Weir__TopicCursor *cursor, uint32_t slice, void *context)
{
    struct subscriber *s = context;
    if (cursor->shard >> 32 != s->stream || slice != s->slice) {
        return;
    }
    if (cursor->replay == 0) {
        s->info->has_cursor = true;
        uint64_t retried = cursor_state_read(cursor).retried;
        s->cursors.messages += retried > 0 ? retried : cursor->n_open;
        s->cursors.ms = max_u64(s->cursors.ms, age_ms(s->c, cursor->oldest_ms));
        if (retried == 0) {
            add_offset(s->c, cursor->shard, cursor->offset, &s->cursors);
        }
    } else if (s->info->replay != WEIR__SUBSCRIPTION_INFO__REPLAY__IN_PROGRESS) {
        s->info->replay = cursor->from_ms != 0 ? WEIR__SUBSCRIPTION_INFO__REPLAY__PENDING
                                               : WEIR__SUBSCRIPTION_INFO__REPLAY__IN_PROGRESS;
    }
}

void topics_subscription_status(struct controller *c, const Weir__TopicRow *topic,
                                Weir__SubscriptionInfo *info)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__SubscriptionRow *row = info->row;
    if (row->settings->replay_from_ms != 0) {
        info->replay = row->pending ? WEIR__SUBSCRIPTION_INFO__REPLAY__PENDING
                                    : WEIR__SUBSCRIPTION_INFO__REPLAY__COMPLETED;
    }
    for (size_t i = 0; i < topic->n_places && !row->pending; i++) {
        const Weir__TopicStream *stream =
            db_topic_stream_get(c->db, topic->places[i]->stream, &arena);
        struct subscriber s = {c,
                               info,
                               topic->places[i]->stream,
                               stream == NULL ? 0 : command_topic_slice(row, stream),
                               {0}};
        struct lag_sum pass = {0};
        add_pass(c, topic->id, topic->places[i], s.slice, &pass);
        db_cursors_each(c->db, topic->id, bytes_of(row->id.data, row->id.len), add_cursor, &s);
        db_cursors_each(c->db, topic->id, (struct bytes){0}, add_cursor, &s);
        info->behind_messages += pass.messages + s.cursors.messages;
        info->behind_ms = max_u64(info->behind_ms, max_u64(pass.ms, s.cursors.ms));
    }
    char *error = topics_last_error(c, row->id.data, &info->trouble_ms);
    info->trouble = error != NULL ? error : info->trouble;
}
