/* What is still under a key of the ring. It follows from the rows and the retention, so it may name
 * something whose data is gone already, but it misses nothing. */
#include <stdio.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/results_stream.h"
#include "base/stream_name.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/keys/keys.h"
#include "controller/core/lag/lag.h"
#include "lib/archive/row.h"
#include "proto/schema/archive_rules.h"
#include "proto/schema/keyring.pb-c.h"
#include "proto/schema/queue_keys.h"

enum { USES_MAX = 1000, NOTED_MAX = 3 };

static const uint64_t hour_ms = 3600ULL * 1000;

/* Values of `until_ms` below, beside times and 0 for no use. */
#define CURRENT UINT64_MAX
#define FOREVER (UINT64_MAX - 1)

struct search {
    struct controller *c;
    const char *id;
    struct arena *arena;
    Weir__RingKeys *out;
};

static void add_use(const struct search *s, const char *kind, const char *name, uint64_t until_ms)
{
    if (until_ms == 0 || s->out->use_total++ >= USES_MAX) {
        return;
    }
    Weir__RingUse *use = arena_take(s->arena, sizeof(*use));
    const uint8_t *copy = arena_copy(s->arena, bytes_of_string(name)).data;
    if (use != NULL && copy != NULL && s->out->uses != NULL) {
        weir__ring_use__init(use);
        use->kind = (char *)(uintptr_t)kind;
        use->name = (char *)(uintptr_t)copy;
        use->is_current = until_ms == CURRENT;
        use->until_ms = until_ms >= FOREVER ? 0 : until_ms;
        s->out->uses[s->out->n_uses++] = use;
    }
}

static bool writes_under(const struct search *s, uint32_t stream)
{
    const Weir__StreamAttributes *a = watch_attributes(s->c->watch, stream);
    return a != NULL && a->encrypted &&
           strcmp(a->ring_key[0] != '\0' ? a->ring_key : a->key_id, s->id) == 0;
}

static void add_stream(const struct search *s, const struct db_stream *stream)
{
    const Weir__StreamAttributes *a = watch_attributes(s->c->watch, stream->id);
    if (a == NULL || stream->state == DB_STREAM_DELETING) {
        return;
    }
    const Weir__ArchiveSettings *archive = watch_settings(s->c->watch)->archive;
    uint64_t until_ms = 0, now_ms = controller_clock_ms(s->c);
    /* A shortened retention can be undone for a while. */
    uint32_t hours = archive_kept_hours(archive, a, stream->retention_hours, now_ms);
    for (size_t i = 0; i < a->n_former_keys; i++) {
        const Weir__FormerKey *former = a->former_keys[i];
        uint64_t expires_ms = former->expires_ms + (hours - stream->retention_hours) * hour_ms;
        if (strcmp(former->ring_key, s->id) == 0 && expires_ms >= now_ms) {
            until_ms = hours == ARCHIVE_RETENTION_FOREVER ? FOREVER : expires_ms;
        }
    }
    add_use(s, a->for_firehose ? "delivery stream" : "stream", stream->name,
            writes_under(s, stream->id) ? CURRENT : until_ms);
}

/* Those that `weirctl archive undo` can still bring back. */
static void add_deleted_streams(const struct search *s)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__ArchiveSettings *archive = watch_settings(s->c->watch)->archive;
    const Weir__DeletedStream *deleted;
    for (uint32_t at = 0;
         archive != NULL && (deleted = db_deleted_next(s->c->db, at, &arena)) != NULL;
         arena_reuse(&arena)) {
        const Weir__StreamAttributes *a = deleted->stream->attributes;
        uint64_t until_ms = deleted->deleted_ms + archive->keep_ms;
        bool needs_key = false;
        for (size_t i = 0; a != NULL && i < a->n_data_keys; i++) {
            needs_key = needs_key || strcmp(a->data_keys[i]->ring_key, s->id) == 0;
        }
        if (needs_key && until_ms > controller_clock_ms(s->c)) {
            add_use(s, "deleted stream", deleted->stream->name, until_ms);
        }
        at = deleted->stream->id;
    }
}

/* Messages can be delayed and moved, so no time is given for them. */
static uint64_t queue_until_ms(const struct search *s, const Weir__QueueRow *row)
{
    uint64_t until_ms = 0;
    for (size_t i = 0; row != NULL && i < row->n_layouts; i++) {
        const Weir__QueueLayout *layout = row->layouts[i];
        for (size_t k = 0; k < layout->n_parts; k++) {
            if (!queue_part_is_emptied(layout, k) &&
                writes_under(s, (uint32_t)(layout->parts[k]->ledger >> 32))) {
                until_ms = layout->closed_ms == 0 ? CURRENT : FOREVER;
            }
        }
    }
    return until_ms;
}

static uint64_t topic_until_ms(const struct search *s, const Weir__TopicRow *row)
{
    uint64_t until_ms = 0;
    for (size_t i = 0; i < row->n_places; i++) {
        const struct db_stream *stream = watch_stream(s->c->watch, row->places[i]->stream);
        uint64_t closed_ms =
            row->places[i]->closed_ms != 0 ? row->places[i]->closed_ms : row->deleted_ms;
        if (stream != NULL && writes_under(s, stream->id)) {
            until_ms = max_u64(
                until_ms, closed_ms == 0 ? CURRENT : closed_ms + stream->retention_hours * hour_ms);
        }
    }
    return until_ms < controller_clock_ms(s->c) ? 0 : until_ms;
}

static void add_queues_and_topics(const struct search *s)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__QueueRow *queue;
    const Weir__TopicRow *topic;
    for (uint64_t at = 0; (queue = db_queue_since(s->c->db, DB_QUEUES_ALL, at, &arena)) != NULL;
         arena_reuse(&arena)) {
        at = queue->version;
        add_use(s, "queue", queue->name, queue->topic == 0 ? queue_until_ms(s, queue) : 0);
    }
    for (uint64_t at = 0; (topic = db_topic_since(s->c->db, false, at, &arena)) != NULL;
         arena_reuse(&arena)) {
        at = topic->version;
        queue = topic->entrance == 0 || topic->deleted_ms != 0
                    ? NULL
                    : db_queue_find(s->c->db, topic->entrance, "", &arena);
        add_use(s, "topic", topic->name,
                max_u64(topic_until_ms(s, topic), queue_until_ms(s, queue)));
    }
}

void ring_uses(struct controller *c, const char *id, struct arena *arena, Weir__RingKeys *out)
{
    const struct search s = {.c = c, .id = id, .arena = arena, .out = out};
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    bool has_messages = false;
    out->has_uses = true;
    out->uses = arena_take(arena, USES_MAX * sizeof(Weir__RingUse *));
    for (size_t i = 0; i < count; i++) {
        if (stream_is_hidden(streams[i]->name)) {
            has_messages = has_messages || writes_under(&s, streams[i]->id);
        } else if (!stream_is_of_results(streams[i]->name)) {
            add_stream(&s, streams[i]);
        }
    }
    add_deleted_streams(&s);
    if (has_messages) {
        add_queues_and_topics(&s);
    }
}

void ring_note_uses(struct controller *c, const Weir__RingKey *key)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__RingKeys found = WEIR__RING_KEYS__INIT;
    char names[200] = "";
    if (key->state != WEIR__RING_KEY__STATE__ENABLED) {
        ring_uses(c, key->id, &arena, &found);
    }
    for (size_t i = 0; i < found.n_uses && i < NOTED_MAX; i++) {
        size_t used = strlen(names);
        (void)snprintf(names + used, sizeof(names) - used, "%s%s %s", i > 0 ? ", " : "",
                       found.uses[i]->kind, found.uses[i]->name);
    }
    if (found.use_total > 0) {
        command_note(c, "key %s is not enabled, and is needed by %s%s", key->id, names,
                     found.use_total > NOTED_MAX ? " and others" : "");
    }
}

bool ring_finds_plaintext(struct controller *c, const struct db_stream *stream)
{
    Weir__StreamAttributes *a = db_attributes_get(c->db, stream->id);
    bool is_known =
        a != NULL && a->archive_local_s == 0 && a->n_data_keys > 0 && a->data_keys[0]->version == 1;
    bool found = false;
    for (uint32_t i = 0; is_known && !found && i < stream->shard_count; i++) {
        const struct lag_shard *size = lag_find(sizes_lag(c), db_shard_id(stream->id, i));
        const struct db_shard *row = watch_shard(c->watch, db_shard_id(stream->id, i));
        if (size != NULL && row != NULL && row->phase != DB_SHARD_DELETED) {
            uint64_t end = lag_offset_at(sizes_lag(c), size->shard, a->data_keys[0]->created_ms);
            found = end > size->start && lag_behind_records(size, end) < size->records;
        }
    }
    weir__stream_attributes__free_unpacked(a, NULL);
    return found;
}
