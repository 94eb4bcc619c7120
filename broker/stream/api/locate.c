/* LOCATE: a partition's first and next ordinal, where an epoch ends, and the exact record for an
 * ordinal, an offset or a time. A search finds a batch, and the records are scanned from there. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "broker/stream/api/partition_read.h"
#include "broker/stream/api/user_records.h"
#include "broker/stream/shard/floor.h"
#include "proto/schema/locate.pb-c.h"

enum {
    FIRST_READ_BYTES = 1, /* one batch, which almost always has the record */
    PATIENCE_MS = 30 * 1000,
    RESTARTS_MAX = 3, /* each for records that were dropped during the search */
};

struct locating {
    struct api *api;
    struct session_call *call;
    Weir__Locate request; /* only its numbers are valid */
    Weir__Location best;
    uint64_t deadline_ms;
    uint32_t restarts;
    enum { TIP_UNKNOWN, TIP_ASKED_FIRST, TIP_ASKED_AT_END } tip_state;
    struct api_tip tip;
    struct shard_lookup lookup;
    struct session_call resolve;
    struct partition_read read;
};

#define BY(name) WEIR__LOCATE__BY__##name

static void refuse(struct locating *l, enum status status, const char *text)
{
    api_refuse(l->api, l->call, l->request.shard, status, text);
    free(l);
}

static void reply(struct locating *l)
{
    if (l->request.by == BY(FIRST) && l->read.is_base_whole) { /* C5 */
        l->best.ordinal = l->read.first_ordinal;
    }
    session_reply(l->call, (struct session_payload){.body = &l->best.base});
    free(l);
}

/* False: the call is answered. */
static bool open_partition(struct locating *l, struct partition *out)
{
    int32_t epoch = l->request.checks_epoch ? l->request.epoch : PARTITION_ANY_EPOCH;
    enum status status = partition_open(l->api, l->request.shard, epoch, out);
    if (status != STATUS_OK) {
        refuse(l, status,
               status == STATUS_UNSUPPORTED ? "the shard is not a partition of a Kafka topic"
                                            : status_text(status));
    }
    return status == STATUS_OK;
}

static void reply_tip(struct locating *l, const struct partition *p)
{
    l->best.ordinal = p->committed.ordinal_end;
    l->best.offset = p->shard->commit;
    l->best.generation = p->committed.generation;
    l->best.epoch = p->shard->epoch;
    reply(l);
}

/* ---- the scan ---- */

static void confirm(struct locating *l);
static void search(struct locating *l);

static bool is_wanted(const struct locating *l, const struct user_record *record)
{
    uint64_t value = l->request.value;
    switch ((int)l->request.by) {
    case BY(ORDINAL):
        return record->ordinal >= value;
    case BY(OFFSET):
        return record->offset > value ||
               (record->offset == value && record->sub_sequence >= l->request.sub_sequence);
    case BY(CREATED):
    case BY(CREATED_MAX):
        return record->created_ms >= 0 && (uint64_t)record->created_ms >= value;
    default:
        return true;
    }
}

static void note_best(struct locating *l, const struct batch_header *h,
                      const struct user_record *record)
{
    l->best.found = true;
    l->best.ordinal = record->ordinal;
    l->best.offset = record->offset;
    l->best.sub_sequence = record->sub_sequence;
    l->best.generation = h->generation;
    l->best.epoch = h->epoch;
    l->best.arrival_ms = h->append_ms;
    l->best.created_ms = record->created_ms;
}

/* Whether the batch must be opened. The record with the greatest time may have expired, so the
 * greatest of the others is noted on the way. */
static bool may_have_it(const struct locating *l, const struct partition *p,
                        const struct batch_header *h, struct bytes payload)
{
    if (h->ordinals == 0 || h->epoch < p->topic_epoch ||
        h->ordinal_end <= shard_deleted_ordinal(p->shard) ||
        h->append_ms < shard_horizon_ms(p->shard)) {
        return false;
    }
    int64_t greatest_ms =
        h->codec == CODEC_KAFKA ? kafka_payload_greatest_ms(h, payload) : (int64_t)h->append_ms;
    return l->request.by == BY(CREATED_MAX) ? greatest_ms > l->best.created_ms
           : l->request.by == BY(CREATED)
               ? greatest_ms >= 0 && (uint64_t)greatest_ms >= l->request.value
               : true;
}

/* NOT_FOUND: not in this batch. */
NODISCARD static enum status scan(struct locating *l, const struct partition *p,
                                  const struct batch_header *h, struct bytes payload)
{
    const struct user_coders coders = {&l->api->coder, &l->api->kafka_coder};
    AUTO(user_records_release)
    struct user_records records = user_records_open(coders, h, payload, p->range);
    struct user_record record;
    const uint64_t first = shard_deleted_ordinal(p->shard);
    while (user_records_next(&records, &record)) {
        if (record.ordinal < first) {
            continue;
        }
        if (is_wanted(l, &record)) {
            note_best(l, h, &record);
            return STATUS_OK;
        }
        if (l->request.by == BY(CREATED_MAX) && record.created_ms > l->best.created_ms) {
            note_best(l, h, &record);
        }
    }
    return records.status == STATUS_OK ? STATUS_NOT_FOUND : records.status;
}

static bool on_batches(struct partition_read *read, const struct partition *p,
                       struct stored_batches batches)
{
    struct locating *l = CONTAINER_OF(read, struct locating, read);
    enum status status = l->call->gone ? STATUS_CANCELLED : STATUS_NOT_FOUND;
    struct batch_header h;
    struct bytes payload;
    while (status == STATUS_NOT_FOUND && stored_batches_next(&batches, &h, &payload)) {
        status = may_have_it(l, p, &h, payload) ? scan(l, p, &h, payload) : status;
    }
    if (status == STATUS_NOT_FOUND) {
        read->max_bytes = API_READ_BYTES;
    } else if (status == STATUS_OK) {
        reply(l);
    } else {
        refuse(l, status, status_text(status));
    }
    return status == STATUS_NOT_FOUND;
}

static void on_end(struct partition_read *read, enum status status, const char *text)
{
    struct locating *l = CONTAINER_OF(read, struct locating, read);
    struct partition p;
    if (status == STATUS_EXPIRED && l->restarts++ < RESTARTS_MAX) {
        search(l);
    } else if (status != STATUS_OK) {
        refuse(l, status == STATUS_EXPIRED ? STATUS_BUSY : status, text);
    } else if (l->tip_state == TIP_UNKNOWN) {
        l->tip_state = TIP_ASKED_AT_END;
        confirm(l);
    } else if (l->best.found) {
        reply(l);
    } else if (open_partition(l, &p)) {
        reply_tip(l, &p);
    }
}

static void search(struct locating *l)
{
    Weir__Locate__By by = l->request.by;
    uint64_t value = l->request.value;
    l->read = (struct partition_read){
        .api = l->api,
        .shard = l->request.shard,
        .ordinal_end = by == BY(ORDINAL) ? min_u64(value, INT64_MAX) + 1 : 0,
        .created_ms = by == BY(CREATED) || by == BY(CREATED_MAX) ? value : 0,
        .offset = by == BY(OFFSET) ? value : 0,
        .skips_expired = true,
        .max_bytes = FIRST_READ_BYTES,
        .deadline_ms = l->deadline_ms,
        .on_batches = on_batches,
        .on_end = on_end};
    partition_read_start(&l->read);
}

/* ---- by arrival ---- */

static void on_resolved(struct session_call *call, const struct session_payload *payload,
                        const struct error *error, const char *hint)
{
    (void)hint;
    struct locating *l = CONTAINER_OF(call, struct locating, resolve);
    if (error != NULL) {
        refuse(l, error->status, error->text);
        return;
    }
    l->request.by = BY(OFFSET);
    l->request.value = ((const Weir__Position *)payload->body)->offset;
    l->request.sub_sequence = 0;
    search(l);
}

static void resolve_arrival(struct locating *l)
{
    Weir__Resolve message = WEIR__RESOLVE__INIT;
    message.shard = l->request.shard;
    message.type = WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP;
    message.timestamp_ms = l->request.value;
    uint8_t body[32]; /* three numbers */
    l->resolve = (struct session_call){.caller = l->call->caller,
                                       .method = RPC_RESOLVE,
                                       .body = bytes_of(body, weir__resolve__pack(&message, body)),
                                       .deadline_ms = l->deadline_ms,
                                       .local = on_resolved};
    api_resolve(l->api, &l->resolve);
}

/* ---- what needs no record ---- */

static void on_looked_up(struct shard_lookup *lookup)
{
    struct locating *l = lookup->owner;
    if (lookup->status != STATUS_OK) {
        enum status status =
            lookup->status == STATUS_CANCELLED ? STATUS_NOT_LEADER : lookup->status;
        refuse(l, status, status_text(status));
    } else if (lookup->kind == SHARD_LOOKUP_FIRST &&
               (lookup->may_be_archived || shard_retention(lookup->shard).is_unknown)) {
        search(l);
    } else {
        l->best.found = true;
        l->best.ordinal = lookup->ordinal;
        l->best.epoch = lookup->epoch;
        reply(l);
    }
}

static void look_up(struct locating *l, const struct partition *p, enum shard_lookup_kind kind)
{
    l->lookup = (struct shard_lookup){.kind = kind,
                                      .value = l->request.value,
                                      .topic_epoch = p->topic_epoch,
                                      .done = on_looked_up,
                                      .owner = l};
    if (shard_lookup(p->shard, &l->lookup) != STATUS_MORE) {
        on_looked_up(&l->lookup);
    }
}

static void on_confirmed(struct api_tip *tip, bool leads)
{
    struct locating *l = CONTAINER_OF(tip, struct locating, tip);
    struct partition p;
    if (!leads) {
        refuse(l, STATUS_NOT_LEADER, "too few other replicas confirm that this broker leads");
    } else if (!open_partition(l, &p)) {
        return;
    } else if (l->tip_state == TIP_ASKED_AT_END) {
        partition_read_resume(&l->read);
    } else if (l->request.by == BY(CREATED_MAX)) {
        l->request.value = p.committed.created_max_ms;
        search(l);
    } else if (l->request.by == BY(EPOCH_END) && l->request.value <= p.shard->epoch) {
        look_up(l, &p, SHARD_LOOKUP_EPOCH_END);
    } else {
        reply_tip(l, &p);
    }
}

static void confirm(struct locating *l)
{
    l->tip = (struct api_tip){.shard = l->request.shard, .done = on_confirmed};
    l->api->options.confirm(l->api->options.context, &l->tip);
}

static void start(struct locating *l)
{
    struct partition p;
    if (!open_partition(l, &p)) {
        return;
    }
    switch ((int)l->request.by) {
    case BY(FIRST):
        look_up(l, &p, SHARD_LOOKUP_FIRST);
        break;
    case BY(NEXT):
    case BY(CREATED_MAX):
    case BY(EPOCH_END):
        l->tip_state = TIP_ASKED_FIRST;
        confirm(l);
        break;
    case BY(ARRIVAL):
        resolve_arrival(l);
        break;
    case BY(ORDINAL):
    case BY(OFFSET):
    case BY(CREATED):
        search(l);
        break;
    default:
        refuse(l, STATUS_INVALID, "LOCATE: unknown kind of search");
    }
}

void api_locate_in_shard(struct api *api, struct session_call *call)
{
    Weir__Locate *request = weir__locate__unpack(NULL, call->body.size, call->body.data);
    if (request == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "LOCATE: the message cannot be decoded");
        return;
    }
    if (api_shard(api, call, request->shard) != NULL) {
        uint64_t latest_ms = net_now_ms(api->options.loop) + PATIENCE_MS;
        struct locating *l = malloc(sizeof(*l));
        if (l == NULL) {
            api_refuse(api, call, request->shard, STATUS_BUSY, status_text(STATUS_NO_MEMORY));
        } else {
            *l = (struct locating){.api = api,
                                   .call = call,
                                   .request = *request,
                                   .best = WEIR__LOCATION__INIT,
                                   .deadline_ms = min_u64(call->deadline_ms, latest_ms)};
            l->best.created_ms = -1;
            start(l);
        }
    }
    weir__locate__free_unpacked(request, NULL);
}
