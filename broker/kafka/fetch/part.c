#include <stdlib.h>

#include "broker/kafka/fetch/private.h"

enum kafka_error kafka_read_error(enum status status)
{
    switch ((int)status) {
    case STATUS_OK:
        return KAFKA_NONE;
    case STATUS_NOT_LEADER:
    case STATUS_CLOSING:
    case STATUS_CANCELLED:
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    case STATUS_UNSUPPORTED:
    case STATUS_NOT_FOUND:
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    case STATUS_STALE:
        return KAFKA_FENCED_LEADER_EPOCH;
    case STATUS_OUT_OF_ORDER:
        return KAFKA_UNKNOWN_LEADER_EPOCH;
    case STATUS_EXPIRED:
    case STATUS_INVALID:
        return KAFKA_OFFSET_OUT_OF_RANGE;
    default:
        return KAFKA_STORAGE_ERROR;
    }
}

static enum status open_readers(struct kafka *k, struct error *error)
{
    struct kafka_readers *readers = malloc(sizeof(*readers));
    if (readers == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    list_init(&readers->fetches);
    k->state[KAFKA_PART_FETCH] = readers;
    return STATUS_OK;
}

static void free_readers(struct kafka *k)
{
    free(k->state[KAFKA_PART_FETCH]);
}

const struct kafka_part kafka_fetch_part = {
    .handlers = {[KAFKA_API_FETCH] = {.handle = kafka_serve_fetch},
                 [KAFKA_API_LIST_OFFSETS] = {.handle = kafka_serve_list_offsets},
                 [KAFKA_API_OFFSET_FOR_LEADER_EPOCH] = {.handle = kafka_serve_epoch_ends}},
    .open = open_readers,
    .on_drain = kafka_hurry_fetches,
    .free = free_readers,
};
