#include "controller/active/consumers/kafka_unmoved.h"

#include "base/idmap.h"
#include "base/minmax.h"
#include "controller/state/db/kafka_groups.h"

enum {
    /* The time of an offset tells that a consumer outside the group is alive, and keeps the offset
     * from expiring. So that consumer's offsets are stored again when they are this old. */
    UNMOVED_REFRESH_MS = 30 * 1000,
    UNMOVED_SPAN_FACTOR = 4, /* one query reads at most so many rows for each that is wanted */
};

struct named_offset {
    struct idmap_node node; /* by stream and partition */
    const Weir__KafkaOffsets__Partition *given;
    bool *is_unmoved;
};

struct unmoved_search {
    const struct controller *c;
    struct idmap named;
    uint64_t group;
    uint64_t fresh_after_ms; /* older rows count as moved */
};

/* NULL: it is not the topic that the caller means, which the command will say. */
static const struct db_stream *stream_of_offsets(const struct controller *c,
                                                 const Weir__KafkaOffsets *in)
{
    const struct db_stream *stream = watch_stream_find(c->watch, in->stream);
    const Weir__KafkaTopic *topic = stream == NULL || stream->state == DB_STREAM_DELETING
                                        ? NULL
                                        : watch_attributes(c->watch, stream->id)->kafka;
    return topic != NULL && bytes_equal(bytes_of(in->topic_id.data, in->topic_id.len),
                                        bytes_of(topic->id.data, topic->id.len))
               ? stream
               : NULL;
}

/* False: a partition is named twice, so that the order counts; or memory ran out. */
static bool index_offsets(struct unmoved_search *s, const Weir__KafkaCommit *in,
                          struct arena *arena, bool *flags)
{
    for (size_t t = 0; t < in->n_topics; flags += in->topics[t++]->n_partitions) {
        const Weir__KafkaOffsets *offsets = in->topics[t];
        const struct db_stream *stream = stream_of_offsets(s->c, offsets);
        for (size_t p = 0; stream != NULL && p < offsets->n_partitions; p++) {
            const uint64_t key = db_shard_id(stream->id, (uint32_t)offsets->partitions[p]->index);
            struct named_offset *one = arena_take(arena, sizeof(*one));
            if (one == NULL || idmap_find(&s->named, key) != NULL) {
                return false;
            }
            *one = (struct named_offset){
                .node.key = key, .given = offsets->partitions[p], .is_unmoved = &flags[p]};
            idmap_insert(&s->named, &one->node);
        }
    }
    return true;
}

static void compare_stored_offset(const struct db_kafka_offset *row, void *context)
{
    const struct unmoved_search *s = context;
    struct idmap_node *node = idmap_find(&s->named, db_shard_id(row->stream, row->partition));
    if (node != NULL) {
        const struct named_offset *one = CONTAINER_OF(node, struct named_offset, node);
        const Weir__KafkaOffsets__Partition *given = one->given;
        *one->is_unmoved =
            row->offset == given->offset && row->leader_epoch == given->leader_epoch &&
            row->committed_ms > s->fresh_after_ms &&
            bytes_equal(row->metadata, bytes_of(given->metadata.data, given->metadata.len));
    }
}

static void compare_topic_offsets(struct unmoved_search *s, const Weir__KafkaOffsets *in)
{
    const struct db_stream *stream = stream_of_offsets(s->c, in);
    if (stream == NULL || in->n_partitions == 0) {
        return;
    }
    struct db_kafka_offsets_query query = {s->group, stream->id, UINT32_MAX, 0,
                                           bytes_of(in->topic_id.data, in->topic_id.len)};
    for (size_t p = 0; p < in->n_partitions; p++) {
        query.first = (uint32_t)min_u64(query.first, (uint32_t)in->partitions[p]->index);
        query.last = (uint32_t)max_u64(query.last, (uint32_t)in->partitions[p]->index);
    }
    if (query.last - query.first < UNMOVED_SPAN_FACTOR * in->n_partitions) {
        db_kafka_offsets_each(s->c->db, &query, compare_stored_offset, s);
        return;
    }
    for (size_t p = 0; p < in->n_partitions; p++) {
        query.first = query.last = (uint32_t)in->partitions[p]->index;
        db_kafka_offsets_each(s->c->db, &query, compare_stored_offset, s);
    }
}

static void find_unmoved(const struct controller *c, const Weir__KafkaCommit *in,
                         struct arena *arena, bool *flags)
{
    struct unmoved_search s = {.c = c};
    struct db_kafka_group group;
    db_reads_begin(c->db);
    if (db_kafka_group_get(c->db, in->group, &group) && index_offsets(&s, in, arena, flags)) {
        s.group = group.id;
        s.fresh_after_ms =
            in->generation >= 0
                ? 0
                : max_u64(group.emptied_ms, controller_clock_ms(c) - UNMOVED_REFRESH_MS);
        for (size_t t = 0; t < in->n_topics; t++) {
            compare_topic_offsets(&s, in->topics[t]);
        }
    }
    db_reads_end(c->db);
    idmap_clear(&s.named);
}

Weir__KafkaCommit kafka_without_unmoved(const struct controller *c, const Weir__KafkaCommit *whole,
                                        struct arena *arena, bool *out_is_unmoved)
{
    find_unmoved(c, whole, arena, out_is_unmoved);
    Weir__KafkaCommit moved = *whole;
    moved.topics = arena_take(arena, (whole->n_topics + 1) * sizeof(Weir__KafkaOffsets *));
    moved.n_topics = 0;
    const bool *is_unmoved = out_is_unmoved;
    for (size_t t = 0; t < whole->n_topics; t++) {
        const Weir__KafkaOffsets *all = whole->topics[t];
        Weir__KafkaOffsets *kept = arena_take(arena, sizeof(*kept));
        Weir__KafkaOffsets__Partition **list =
            arena_take(arena, (all->n_partitions + 1) * sizeof(Weir__KafkaOffsets__Partition *));
        if (arena->failed) {
            break;
        }
        *kept = *all;
        kept->partitions = list;
        kept->n_partitions = 0;
        for (size_t p = 0; p < all->n_partitions; p++) {
            list[kept->n_partitions] = all->partitions[p];
            kept->n_partitions += !*is_unmoved++;
        }
        moved.topics[moved.n_topics] = kept;
        moved.n_topics += kept->n_partitions > 0;
    }
    return moved;
}
