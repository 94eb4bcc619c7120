#include "client/admin/trim.h"

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "proto/route/kafka.h"
#include "proto/route/kafka_chain.h"
#include "proto/schema/locate.pb-c.h"

enum { TRIM_PAUSE_MS = 100 };

/* One DELETE_RECORDS. The partition's last link comes first: it knows whether the offset is too high. */
struct trim_call {
    struct broker_calls calls;
    struct admin_trim *trim;
    uint32_t done_index; /* the links from this one on are done; UINT32_MAX: none is */
    struct kafka_link link;
    Weir__DeleteRecords body;
};

/* NULL: no link that still exists is left. */
static const struct route_shard *next_link(struct trim_call *t, const struct route_stream *stream)
{
    const Weir__KafkaTopic *topic = route_topic(stream);
    uint32_t count = kafka_link_count(topic, t->trim->partition);
    for (uint32_t index = (uint32_t)min_u64(t->done_index, count); index-- > 0;) {
        t->link = kafka_link_at(topic, t->trim->partition, index);
        const struct route_shard *row = route_link_shard(stream, &t->link);
        if (row != NULL) {
            return row;
        }
    }
    return NULL;
}

static enum status prepare_trim(struct broker_calls *all, const struct cluster *cluster,
                                const struct route_stream *stream, struct error *error)
{
    (void)cluster;
    struct trim_call *t = CONTAINER_OF(all, struct trim_call, calls);
    t->trim->partition_count = route_partition_count(stream);
    if (t->trim->partition_count == 0) {
        return error_set(error, STATUS_INVALID,
                         "stream %s is not a Kafka topic, so its records go only by its retention",
                         stream->name);
    }
    if (t->trim->partition >= t->trim->partition_count) {
        return error_set(error, STATUS_NOT_FOUND, "topic %s has no partition %u", stream->name,
                         t->trim->partition);
    }
    const struct route_shard *row = next_link(t, stream);
    enum status status = broker_calls_make(all, 1);
    if (row == NULL || status != STATUS_OK) {
        return status;
    }
    weir__delete_records__init(&t->body);
    t->body.shard = row->shard;
    t->body.all = t->trim->offset >= t->link.end_offset;
    t->body.ordinal = t->body.all ? 0 : kafka_link_ordinal(&t->link, t->trim->offset);
    struct broker_call *call = &all->calls[all->count++];
    *call = (struct broker_call){.broker = row->leader_broker, .body = &t->body.base};
    if (row->leader_broker == 0) {
        call->state = BROKER_OVER;
        (void)error_set(&call->error, STATUS_UNAVAILABLE, "shard %u has no leader", t->link.shard);
    }
    return STATUS_OK;
}

static bool trim_may_pass(enum status status)
{
    return status == STATUS_NOT_LEADER || status == STATUS_UNAVAILABLE || status == STATUS_BUSY ||
           status == STATUS_UNCERTAIN || status == STATUS_NO_QUORUM || status == STATUS_STALE ||
           status == STATUS_CLOSING;
}

enum weir_status admin_trim(struct weir_client *client, const char *stream, struct admin_trim *trim,
                            uint32_t timeout_ms, struct weir_error *error)
{
    const uint64_t until_ms = clock_steady_ms() + timeout_ms;
    struct trim_call t = {.trim = trim, .done_index = UINT32_MAX};
    trim->first_offset = 0;
    while (t.done_index > 0) {
        AUTO(arena_release) struct arena arena = {0};
        t.calls = (struct broker_calls){.stream = stream,
                                        .prepare = prepare_trim,
                                        .method = RPC_DELETE_RECORDS,
                                        .reply_type = &weir__records_deleted__descriptor,
                                        .arena = &arena};
        const uint64_t left_ms = until_ms - min_u64(until_ms, clock_steady_ms());
        enum weir_status status =
            broker_calls_run(client, &t.calls, (uint32_t)max_u64(left_ms, 1), error);
        if (status != WEIR_OK || t.calls.count == 0) {
            return status;
        }
        const struct broker_call *call = &t.calls.calls[0];
        const Weir__RecordsDeleted *deleted = call->reply;
        if (deleted == NULL && (!trim_may_pass(call->error.status) || left_ms == 0)) {
            return handle_error(error, call->error.status, "%s", call->error.text);
        }
        if (deleted == NULL) {
            clock_sleep_ms(TRIM_PAUSE_MS);
            continue;
        }
        if (deleted->first > 0 || trim->offset >= t.link.first_offset) {
            trim->first_offset =
                max_u64(trim->first_offset, kafka_link_offset(&t.link, deleted->first));
        }
        t.done_index = t.link.index;
    }
    return WEIR_OK;
}
