/* DELETE_RECORDS: the leader finds the offset that belongs to an ordinal, and appends a FLOOR. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "broker/stream/api/partition_read.h"
#include "broker/stream/api/user_records.h"
#include "broker/stream/shard/floor.h"
#include "proto/route/kafka.h"
#include "proto/schema/locate.pb-c.h"

enum { DELETION_PATIENCE_MS = 30 * 1000 };

/* A deletion comes to a partition's last link first, and to its closed links within this time. */
enum { DELETION_IN_CHAIN_MS = 30 * 1000 };

struct deletion {
    struct api *api;
    struct session_call *call;
    uint64_t shard, ordinal;
    bool is_all, follows_loss;
    struct api_tip tip;
    struct partition_read read;
    struct shard_put put;
};

static void deletion_fail(struct deletion *d, enum status status, const char *text)
{
    api_refuse(d->api, d->call, d->shard, status, text);
    free(d);
}

/* False: the call is answered. */
static bool deletion_open(struct deletion *d, struct partition *out)
{
    enum status status = partition_open(d->api, d->shard, PARTITION_ANY_EPOCH, out);
    if (status != STATUS_OK) {
        deletion_fail(d, status,
                      status == STATUS_UNSUPPORTED
                          ? "records can be deleted only from a partition of a Kafka topic"
                          : status_text(status));
    }
    return status == STATUS_OK;
}

static void deletion_finish(struct deletion *d)
{
    struct partition p;
    if (!deletion_open(d, &p)) {
        return;
    }
    Weir__RecordsDeleted reply = WEIR__RECORDS_DELETED__INIT;
    reply.first = max_u64(partition_bounds(d->api, &p).first, d->ordinal);
    session_reply(d->call, (struct session_payload){.body = &reply.base});
    free(d);
}

static void on_floor_settled(struct partition_read *read, enum status status, const char *text)
{
    struct deletion *d = CONTAINER_OF(read, struct deletion, read);
    if (status == STATUS_OK) {
        deletion_finish(d);
    } else {
        deletion_fail(d, status, text);
    }
}

static void on_floor_committed(struct shard_put *put)
{
    struct deletion *d = CONTAINER_OF(put, struct deletion, put);
    if (put->status == STATUS_OK) {
        d->read.on_end = on_floor_settled;
        partition_read_wait(&d->read, FLOOR_SETTLE_MS);
    } else {
        deletion_fail(d, put->status, "the leader changed before the deletion was committed");
    }
}

static void append_floor(struct deletion *d, struct shard *shard, uint64_t offset,
                         uint64_t newest_ms)
{
    const struct batch_floor floor = {
        .offset = offset, .ordinal = d->ordinal, .newest_ms = newest_ms};
    struct error error;
    d->put = (struct shard_put){.done = on_floor_committed};
    enum status status = shard_put_floor(shard, floor, &d->put, &error);
    if (status == STATUS_EXISTS) {
        deletion_finish(d);
    } else if (status != STATUS_OK) {
        deletion_fail(d, status, error.text);
    }
}

/* In a batch that has the last record to delete: the offset of the first record that stays. */
NODISCARD static enum status find_kept_offset(const struct deletion *d, const struct partition *p,
                                              const struct batch_header *h, struct bytes payload,
                                              uint64_t *out)
{
    *out = batch_end(h);
    if (h->ordinal_end == d->ordinal) {
        return STATUS_OK;
    }
    const struct user_coders coders = {&d->api->coder, &d->api->kafka_coder};
    AUTO(user_records_release)
    struct user_records records = user_records_open(coders, h, payload, p->range);
    for (struct user_record record; user_records_next(&records, &record);) {
        if (record.ordinal >= d->ordinal) {
            *out = record.offset;
            return STATUS_OK;
        }
    }
    return records.status == STATUS_OK ? STATUS_CORRUPT : records.status;
}

static bool on_deletion_batches(struct partition_read *read, const struct partition *p,
                                struct stored_batches batches)
{
    struct deletion *d = CONTAINER_OF(read, struct deletion, read);
    struct batch_header h;
    struct bytes payload;
    do {
        if (!stored_batches_next(&batches, &h, &payload)) {
            return true;
        }
        d->follows_loss |= h.control_type == BATCH_LINEAGE;
    } while (h.ordinal_end < d->ordinal);

    uint64_t offset = h.base_offset;
    bool has_last = batch_ordinal_begin(&h) < d->ordinal;
    enum status status = has_last ? find_kept_offset(d, p, &h, payload, &offset) : STATUS_OK;
    if (status != STATUS_OK) {
        deletion_fail(d, status, status_text(status));
    } else if (h.epoch >= p->topic_epoch &&
               (has_last || d->follows_loss || shard_base(p->shard).cut != 0)) {
        append_floor(d, p->shard, offset, has_last ? h.append_ms : 0);
    } else {
        deletion_finish(d); /* the topic has no record below the ordinal */
    }
    return false;
}

static void on_deletion_read_end(struct partition_read *read, enum status status, const char *text)
{
    struct deletion *d = CONTAINER_OF(read, struct deletion, read);
    if (status == STATUS_EXPIRED) {
        deletion_finish(d);
    } else if (status == STATUS_OK) {
        deletion_fail(d, STATUS_CORRUPT, "the record at that offset was given up as damaged");
    } else {
        deletion_fail(d, status, text);
    }
}

static void on_deletion_confirmed(struct api_tip *tip, bool leads)
{
    struct deletion *d = CONTAINER_OF(tip, struct deletion, tip);
    struct partition p;
    if (!leads) {
        deletion_fail(d, STATUS_NOT_LEADER,
                      "too few other replicas confirm that this broker leads");
        return;
    }
    if (!deletion_open(d, &p)) {
        return;
    }
    d->ordinal = d->is_all ? p.committed.ordinal_end : d->ordinal;
    if (!shard_learn_floor(p.shard)) {
        deletion_fail(d, STATUS_BUSY, "the shard is still reading its log; retry");
    } else if (d->ordinal > p.committed.ordinal_end && p.shard->sealed) {
        deletion_fail(d, STATUS_STALE, "the partition has just been split; retry");
    } else if (d->ordinal > p.committed.ordinal_end) {
        deletion_fail(d, STATUS_INVALID, "the offset is after the partition's newest record");
    } else if (d->ordinal <= shard_deleted_ordinal(p.shard)) {
        deletion_finish(d);
    } else {
        uint64_t latest_ms = net_now_ms(d->api->options.loop) + DELETION_PATIENCE_MS;
        d->read = (struct partition_read){.api = d->api,
                                          .shard = d->shard,
                                          .ordinal_end = d->ordinal,
                                          .max_bytes = 1,
                                          .deadline_ms = min_u64(d->call->deadline_ms, latest_ms),
                                          .on_batches = on_deletion_batches,
                                          .on_end = on_deletion_read_end};
        partition_read_start(&d->read);
    }
}

static void deletion_start(struct api *api, struct session_call *call,
                           const Weir__DeleteRecords *request)
{
    const Weir__KafkaTopic *topic =
        route_topic(route_stream(api->options.route, (uint32_t)(request->shard >> 32)));
    if (topic != NULL && topic->keeps_all) {
        session_reply_error(call, STATUS_VALIDATION, NULL,
                            "the topic has cleanup.policy=compact, whose records do not expire: "
                            "change that setting first");
        return;
    }
    struct deletion *d = malloc(sizeof(*d));
    if (d == NULL) {
        api_refuse(api, call, request->shard, STATUS_BUSY, status_text(STATUS_NO_MEMORY));
        return;
    }
    *d = (struct deletion){.api = api,
                           .call = call,
                           .shard = request->shard,
                           .ordinal = request->ordinal,
                           .is_all = request->all,
                           .tip = {.shard = request->shard, .done = on_deletion_confirmed}};
    struct partition p;
    if (deletion_open(d, &p)) {
        p.shard->deleting_until_ms = net_now_ms(api->options.loop) + DELETION_IN_CHAIN_MS;
        api->options.confirm(api->options.context, &d->tip);
    }
}

void api_delete_records(struct api *api, struct session_call *call)
{
    Weir__DeleteRecords *request =
        weir__delete_records__unpack(NULL, call->body.size, call->body.data);
    if (request == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL,
                            "DELETE_RECORDS: the message cannot be decoded");
        return;
    }
    if (api_shard(api, call, request->shard) != NULL) {
        deletion_start(api, call, request);
    }
    weir__delete_records__free_unpacked(request, NULL);
}
