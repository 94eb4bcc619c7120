#include "lib/kafka_topic/consumer.h"

/* Takes a big-endian number from the front. */
static bool take_assigned_number(struct bytes *rest, size_t size, uint32_t *out)
{
    if (rest->size < size) {
        return false;
    }
    *out = 0;
    for (size_t i = 0; i < size; i++) {
        *out = *out << 8 | rest->data[i];
    }
    *rest = bytes_of(rest->data + size, rest->size - size);
    return true;
}

/* All versions begin alike: the version, and a list of topics, each with a list of partitions. */
bool kafka_assignment_each(struct bytes assignment,
                           void (*visit)(struct bytes topic, uint32_t partition, void *context),
                           void *context)
{
    struct bytes rest = assignment;
    uint32_t version = 0, topics = 0, size = 0, partitions = 0, partition = 0;
    if (!take_assigned_number(&rest, 2, &version) || !take_assigned_number(&rest, 4, &topics)) {
        return assignment.size == 0;
    }
    for (; topics > 0; topics--) {
        if (!take_assigned_number(&rest, 2, &size) || size > rest.size) {
            return false;
        }
        const struct bytes topic = bytes_of(rest.data, size);
        rest = bytes_of(rest.data + size, rest.size - size);
        if (!take_assigned_number(&rest, 4, &partitions) || partitions > rest.size / 4) {
            return false;
        }
        for (; partitions > 0 && take_assigned_number(&rest, 4, &partition); partitions--) {
            visit(topic, partition, context);
        }
    }
    return true;
}
