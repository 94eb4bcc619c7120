#include "proto/route/kafka.h"

#include <string.h>

#include "base/array.h"

const Weir__KafkaTopic *route_topic(const struct route_stream *stream)
{
    const Weir__KafkaTopic *topic =
        stream == NULL || stream->state == WEIR__STREAM_STATE__STREAM_DELETING
            ? NULL
            : stream->attributes->kafka;
    return topic != NULL && topic->id.len == ROUTE_TOPIC_ID_BYTES ? topic : NULL;
}

const struct route_stream *route_topic_by_name(const struct route *route, struct bytes name)
{
    char text[STREAM_NAME_MAX + 1];
    if (name.size == 0 || name.size > STREAM_NAME_MAX || memchr(name.data, 0, name.size) != NULL) {
        return NULL;
    }
    memcpy(text, name.data, name.size);
    text[name.size] = '\0';
    const struct route_stream *stream = route_stream_by_name(route, text);
    return route_topic(stream) != NULL ? stream : NULL;
}

const struct route_stream *route_topic_by_id(const struct route *route,
                                             const uint8_t id[ROUTE_TOPIC_ID_BYTES])
{
    uint32_t number = 0;
    for (size_t i = ROUTE_TOPIC_ID_BYTES - sizeof(number); i < ROUTE_TOPIC_ID_BYTES; i++) {
        number = number << 8 | id[i];
    }
    const struct route_stream *stream = route_stream(route, number);
    const Weir__KafkaTopic *topic = route_topic(stream);
    return topic != NULL && memcmp(topic->id.data, id, ROUTE_TOPIC_ID_BYTES) == 0 ? stream : NULL;
}

uint32_t route_partition_count(const struct route_stream *stream)
{
    const Weir__KafkaTopic *topic = route_topic(stream);
    return topic == NULL ? 0 : (uint32_t)topic->n_shards;
}

static const struct route_shard *shard_at(const struct route_stream *stream, uint32_t number)
{
    return number < stream->shard_count && stream->shards[number].shard != 0
               ? &stream->shards[number]
               : NULL;
}

const struct route_shard *route_partition(const struct route_stream *stream, int32_t partition)
{
    return partition >= 0 && (uint32_t)partition < route_partition_count(stream)
               ? shard_at(stream, stream->attributes->kafka->shards[partition])
               : NULL;
}

static bool is_before(const struct route_shard *a, const struct route_shard *b)
{
    return a != NULL && hash_key_compare(a->range.first, b->range.first) < 0;
}

/* All links of a partition begin at the same hash key. */
bool route_link_of(const struct route_stream *stream, uint64_t shard, struct kafka_link *out)
{
    uint32_t count = route_partition_count(stream);
    const struct route_shard *row = count == 0 ? NULL : shard_at(stream, (uint32_t)shard);
    if (row == NULL || row->shard != shard) {
        return false;
    }
    const Weir__KafkaTopic *topic = stream->attributes->kafka;
    ARRAY_SEARCH(
        uint32_t, at, count,
        is_before(shard_at(stream, topic->shards[kafka_partition_in_order(topic, at)]), row));
    return at < count &&
           kafka_link_of_shard(topic, kafka_partition_in_order(topic, at), (uint32_t)shard, out);
}

const struct route_shard *route_link_shard(const struct route_stream *stream,
                                           const struct kafka_link *link)
{
    const struct route_shard *row = shard_at(stream, link->shard);
    return row != NULL && row->phase != WEIR__SHARD_PHASE__SHARD_DELETED ? row : NULL;
}

bool route_previous_link(const struct route_stream *stream, const struct kafka_link *link,
                         struct kafka_link *out)
{
    if (link->index == 0) {
        return false;
    }
    *out = kafka_link_at(stream->attributes->kafka, link->partition, link->index - 1);
    return route_link_shard(stream, out) != NULL;
}
