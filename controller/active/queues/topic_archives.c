/* Follows the rows of topics, to know which streams hold an archive. A stream's own row does not say
 * so: an archive of one day can share the stream of topics that have none. */
#include "base/cleanup.h"
#include "controller/active/queues/queues.h"

enum { ARCHIVES_ROWS_PER_LOOK = 2000 };

struct archived_topic {
    struct idmap_node node;
    size_t count;
    uint32_t streams[];
};

struct archive_stream {
    struct idmap_node node;
    uint64_t places;
};

static void forget_archive(struct topic_archives *all, uint64_t id)
{
    struct archived_topic *topic = (struct archived_topic *)idmap_find(&all->topics, id);
    if (topic == NULL) {
        return;
    }
    for (size_t i = 0; i < topic->count; i++) {
        struct archive_stream *stream =
            (struct archive_stream *)idmap_find(&all->streams, topic->streams[i]);
        if (--stream->places == 0) {
            idmap_remove(&all->streams, &stream->node);
            free(stream);
        }
    }
    idmap_remove(&all->topics, &topic->node);
    free(topic);
}

/* False for the shared stream that the topic had before it got an archive. */
static bool place_holds_archive(struct controller *c, const Weir__TopicRow *row, size_t place,
                                struct arena *arena)
{
    const Weir__TopicStream *stream = db_topic_stream_get(c->db, row->places[place]->stream, arena);
    return stream == NULL || stream->archive_of != 0 ||
           stream->retention_hours != c->options.topics.retention_hours ||
           !row->places[place]->precedes_archive;
}

/* False: out of memory. */
static bool note_archive(struct controller *c, struct topic_archives *all,
                         const Weir__TopicRow *row, struct arena *arena)
{
    struct archived_topic *topic = calloc(1, sizeof(*topic) + row->n_places * sizeof(uint32_t));
    if (topic == NULL) {
        return false;
    }
    topic->node.key = row->id;
    idmap_insert(&all->topics, &topic->node);
    for (size_t i = 0; i < row->n_places; i++) {
        uint32_t id = row->places[i]->stream;
        struct archive_stream *stream = (struct archive_stream *)idmap_find(&all->streams, id);
        if (!place_holds_archive(c, row, i, arena)) {
            continue;
        }
        if (stream == NULL) {
            if ((stream = calloc(1, sizeof(*stream))) == NULL) {
                return false;
            }
            stream->node.key = id;
            idmap_insert(&all->streams, &stream->node);
        }
        stream->places++;
        topic->streams[topic->count++] = id;
    }
    return true;
}

void topic_archives_follow(struct controller *c, struct topic_archives *all)
{
    AUTO(arena_release) struct arena arena = {0};
    all->is_current = false;
    for (size_t i = 0; i < ARCHIVES_ROWS_PER_LOOK; i++) {
        const Weir__TopicRow *row = db_topic_since(c->db, false, all->version, &arena);
        if (row == NULL) {
            all->is_current = !arena.failed;
            return;
        }
        forget_archive(all, row->id);
        if (row->deleted_ms == 0 && row->settings->archive_days != 0 &&
            !note_archive(c, all, row, &arena)) {
            return;
        }
        all->version = row->version;
        arena_reuse(&arena);
    }
}

void topic_archives_release(struct topic_archives *all)
{
    idmap_free_nodes(&all->topics);
    idmap_free_nodes(&all->streams);
    *all = (struct topic_archives){0};
}
