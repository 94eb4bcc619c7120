#include "broker/stream/api/partition_read.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/minmax.h"
#include "broker/stream/api/reply.h"
#include "broker/stream/shard/floor.h"

enum { PAUSE_MS = 20, FIRST_PAUSE_MS = 1000 };

/* ---- partitions ---- */

enum status partition_open(const struct api *api, uint64_t shard, int32_t epoch,
                           struct partition *out)
{
    const struct route_stream *stream = route_stream(api->options.route, (uint32_t)(shard >> 32));
    const Weir__KafkaTopic *topic = route_topic(stream);
    out->shard = api->closing ? NULL : shards_find(api->options.shards, shard);
    if (out->shard == NULL || stream == NULL) {
        return STATUS_NOT_LEADER;
    }
    if (topic == NULL || !route_link_of(stream, shard, &out->link)) {
        const struct route_shard *row = route_shard(api->options.route, shard);
        bool may_become_link = topic != NULL && (row == NULL || row->waiting);
        return may_become_link ? STATUS_NOT_LEADER : STATUS_UNSUPPORTED;
    }
    int64_t own_epoch = kafka_link_epoch(&out->link, out->shard->epoch);
    if (epoch != PARTITION_ANY_EPOCH && epoch != own_epoch) {
        return epoch < own_epoch ? STATUS_STALE : STATUS_OUT_OF_ORDER;
    }
    out->range = route_shard(api->options.route, shard)->range;
    out->topic_epoch = out->link.first_epoch;
    out->uses_append_time = topic->log_append_time;
    enum status status = shard_committed_tally(out->shard, &out->committed);
    if (status == STATUS_OK &&
        (out->shard->epoch < out->topic_epoch || !out->committed.has_ordinals)) {
        return STATUS_NOT_LEADER; /* the epoch that begins the topic is being elected */
    }
    return status;
}

static void on_first_found(struct shard_lookup *lookup)
{
    struct api *api = lookup->owner;
    api->partitions.first_due_ms =
        lookup->status == STATUS_OK ? 0 : net_now_ms(api->options.loop) + FIRST_PAUSE_MS;
}

struct partition_bounds partition_bounds(struct api *api, const struct partition *p)
{
    struct api_partitions *all = &api->partitions;
    struct partition_bounds bounds = {.next = p->committed.ordinal_end};
    if (!shard_topic_first(p->shard, p->topic_epoch, &bounds.first) &&
        all->first_due_ms <= net_now_ms(api->options.loop)) {
        all->first_due_ms = UINT64_MAX;
        all->first = (struct shard_lookup){.kind = SHARD_LOOKUP_FIRST,
                                           .topic_epoch = p->topic_epoch,
                                           .done = on_first_found,
                                           .owner = api};
        if (shard_lookup(p->shard, &all->first) != STATUS_MORE) {
            on_first_found(&all->first);
            (void)shard_topic_first(p->shard, p->topic_epoch, &bounds.first);
        }
    }
    return bounds;
}

bool api_partition_bounds(struct api *api, struct shard *shard, struct partition_bounds *out)
{
    struct partition p;
    if (!shard_has_ordinals(shard) ||
        partition_open(api, shard->id, PARTITION_ANY_EPOCH, &p) != STATUS_OK) {
        return false;
    }
    const struct partition_bounds own = partition_bounds(api, &p);
    *out = (struct partition_bounds){kafka_link_offset(&p.link, own.first),
                                     kafka_link_offset(&p.link, own.next)};
    return true;
}

/* ---- batches ---- */

bool stored_batches_next(struct stored_batches *batches, struct batch_header *out,
                         struct bytes *out_payload)
{
    for (; batches->first.size == 0 && batches->more_count > 0; batches->more_count--) {
        batches->first = *batches->more++;
    }
    const struct bytes rest = batches->first;
    if (batch_header_decode(rest, out) != STATUS_OK || batch_bytes(out) > rest.size) {
        return false;
    }
    *out_payload = bytes_of(rest.data + BATCH_HEADER_BYTES, out->payload_bytes);
    batches->first = bytes_of(rest.data + batch_bytes(out), rest.size - batch_bytes(out));
    return true;
}

size_t stored_batches_size(const struct stored_batches *batches)
{
    size_t size = batches->first.size;
    for (uint32_t i = 0; i < batches->more_count; i++) {
        size += batches->more[i].size;
    }
    return size;
}

/* ---- between the steps ---- */

static void advance(struct partition_read *read);

static void end(struct partition_read *read, enum status status)
{
    read->on_end(read, status, status_text(status));
}

static void on_pause_ended(struct net_timer *timer)
{
    struct partition_read *read = CONTAINER_OF(timer, struct partition_read, timer);
    list_remove(&read->node);
    advance(read);
}

/* Also between two reads: a reply borrows what the next read would overwrite. */
static void pause_for(struct partition_read *read, uint64_t ms)
{
    struct api *api = read->api;
    uint64_t at_ms = net_now_ms(api->options.loop) + ms;
    if (api->closing) {
        end(read, STATUS_NOT_LEADER);
    } else if (at_ms > read->deadline_ms) {
        read->on_end(read, STATUS_TIMEOUT, "the record was not found in time");
    } else if (net_timer_start(api->options.loop, &read->timer, at_ms, on_pause_ended) !=
               STATUS_OK) {
        end(read, STATUS_NO_MEMORY);
    } else {
        list_push(&api->partitions.pausing, &read->node);
    }
}

/* The step has failed. */
static void retry_or_end(struct partition_read *read, enum status status, const char *text)
{
    bool may_pass = status == STATUS_BUSY || status == STATUS_KEY_UNAVAILABLE;
    if (status == STATUS_CANCELLED || status == STATUS_CLOSING || status == STATUS_NOT_FOUND) {
        end(read, STATUS_NOT_LEADER); /* the replica is gone */
    } else if (may_pass && net_now_ms(read->api->options.loop) + PAUSE_MS < read->deadline_ms) {
        read->is_slow = true;
        pause_for(read, PAUSE_MS);
    } else {
        read->on_end(read, status, text);
    }
}

void partition_reads_close(struct api *api)
{
    while (!list_empty(&api->partitions.pausing)) {
        struct partition_read *read =
            CONTAINER_OF(list_pop(&api->partitions.pausing), struct partition_read, node);
        net_timer_stop(api->options.loop, &read->timer);
        end(read, STATUS_NOT_LEADER);
    }
}

/* ---- reading ---- */

/* Of a READ, or of a search in the archive that has failed. */
static void on_reply(struct session_call *call, const struct session_payload *payload,
                     const struct error *error, const char *hint)
{
    (void)hint;
    struct partition_read *read = CONTAINER_OF(call, struct partition_read, call);
    struct partition p;
    if (error != NULL) {
        retry_or_end(read, error->status, error->text);
        return;
    }
    enum status status = partition_open(read->api, read->shard, PARTITION_ANY_EPOCH, &p);
    if (status != STATUS_OK) {
        end(read, status);
        return;
    }
    read->offset = ((const Weir__ReadReply *)payload->body)->next_offset;
    const struct stored_batches batches = {.more = payload->pieces,
                                           .more_count = payload->piece_count};
    if (read->on_batches(read, &p, batches)) {
        pause_for(read, 0);
    }
}

static struct session_call *begin_call(struct partition_read *read)
{
    read->call = api_own_read(read->api, on_reply);
    return &read->call;
}

static void read_batches(struct partition_read *read, struct shard *shard)
{
    read->offset = max_u64(read->offset, shard_deleted(shard).offset);
    if (read->offset >= shard->commit) {
        end(read, STATUS_OK);
        return;
    }
    const struct wish wish = {.offset = read->offset,
                              .max_bytes = (uint32_t)min_u64(read->max_bytes, API_READ_BYTES_MAX),
                              .uncounted = true,
                              .is_stored = true};
    read->is_slow |= max_u64(read->offset, shard_base(shard).cut) < shard->log_start;
    api_read_wish(read->api, begin_call(read), shard, &wish);
}

/* ---- searching ---- */

struct archive_seek {
    struct worker_read worker;
    struct partition_read *read;
};

static enum status on_found_archived(struct worker_read *worker,
                                     const Weir__ArchiveReadReply *found, struct bytes batches,
                                     struct error *error)
{
    (void)batches;
    (void)error;
    struct partition_read *read = CONTAINER_OF(worker, struct archive_seek, worker)->read;
    struct shard *shard =
        read->api->closing ? NULL : shards_find(read->api->options.shards, read->shard);
    if (shard != NULL && found->offset < shard->log_start) {
        shard->archive_first_ordinal = max_u64(shard->archive_first_ordinal, found->first_ordinal);
    }
    read->offset = max_u64(read->offset, min_u64(found->offset, read->local_start));
    read->is_archived = true;
    read->step = READ_BATCHES;
    advance(read);
    return STATUS_OK;
}

static void on_found_in_base(struct base_seek *seek, const struct error *error, const char *hint)
{
    (void)hint;
    struct partition_read *read = CONTAINER_OF(seek, struct partition_read, seek);
    if (error != NULL) {
        retry_or_end(read, error->status, error->text);
        return;
    }
    const struct shard *shard = shards_find(read->api->options.shards, read->shard);
    read->is_base_whole = seek->is_whole;
    read->first_ordinal = max_u64(shard_base(shard).first_ordinal, shard_deleted(shard).ordinal);
    read->is_archived = seek->offset != 0;
    read->offset = max_u64(read->offset, seek->offset);
    const bool is_further = !seek->is_found && seek->offset < shard->log_start;
    read->step =
        is_further && shard_retention(shard).local_s != 0 ? READ_FIND_ARCHIVED : READ_BATCHES;
    advance(read);
}

static void find_in_base(struct partition_read *read, const struct partition *p)
{
    read->seek = (struct base_seek){
        .goal = {.ordinal_end = max_u64(read->ordinal_end, 1),
                 .append_ms = read->skips_expired ? shard_horizon_ms(p->shard) : 0,
                 .created_max_ms = read->created_ms,
                 .epoch = p->topic_epoch},
        .done = on_found_in_base};
    read->is_slow |= shard_base(p->shard).cut < p->shard->log_start;
    base_seek_start(read->api, read->shard, &read->seek);
}

static void find_archived(struct partition_read *read, const struct partition *p)
{
    struct archive_seek *seek = malloc(sizeof(*seek));
    if (seek == NULL) {
        end(read, STATUS_NO_MEMORY);
        return;
    }
    *seek = (struct archive_seek){
        .worker = {.call = begin_call(read), .on_reply = on_found_archived}, .read = read};
    Weir__ArchiveRead message = WEIR__ARCHIVE_READ__INIT;
    message.shard = read->shard;
    message.is_seek = true;
    message.time_ms = read->skips_expired ? shard_horizon_ms(p->shard) : 0;
    message.ordinal_end = max_u64(read->ordinal_end, 1); /* older batches have none */
    message.epoch = p->topic_epoch;
    message.created_max_ms = read->created_ms;
    message.log_start = p->shard->log_start;
    read->is_slow = true;
    workers_ask(&read->api->workers, &seek->worker, &message);
}

/* A shard that has lost all records begins anew at a multiple of 2^40 (docs/internals/archive.md, A24).
 * The ordinals below have not expired: their readers go on with the first new record. */
static bool begins_after_loss(const struct shard_lookup *l)
{
    return l->offset == l->shard->log_start && l->offset > 0 &&
           l->offset % BATCH_LINEAGE_ORDINALS == 0;
}

static void on_found(struct shard_lookup *l)
{
    struct partition_read *read = l->owner;
    if (l->status != STATUS_OK) {
        retry_or_end(read, l->status, status_text(l->status));
        return;
    }
    /* In the first step `offset` is 0, which it stays if the archive may have the answer. */
    bool is_archived = l->may_be_archived && read->offset < l->offset;
    if (l->offset == l->shard->log_start && l->offset > 0 && shard_retention(l->shard).is_unknown &&
        (l->is_below || l->kind != SHARD_LOOKUP_ORDINAL)) {
        api_refuse_unknown(read->api, begin_call(read), l->shard);
        return;
    }
    if (l->kind == SHARD_LOOKUP_ORDINAL && !l->is_below) {
        is_archived = false;
    } else if (l->is_below && !is_archived && !read->skips_expired && !begins_after_loss(l)) {
        end(read, STATUS_EXPIRED);
        return;
    }
    read->local_start = l->offset;
    read->offset = is_archived ? read->offset : max_u64(read->offset, l->offset);
    read->step = read->step == READ_FIND && read->skips_expired ? READ_FIND_FIRST
                 : !is_archived                                 ? READ_BATCHES
                 : shard_base(l->shard).cut != 0                ? READ_FIND_IN_BASE
                                                                : READ_FIND_ARCHIVED;
    advance(read);
}

static void find(struct partition_read *read, const struct partition *p,
                 enum shard_lookup_kind kind, uint64_t value)
{
    read->lookup = (struct shard_lookup){.kind = kind,
                                         .value = value,
                                         .topic_epoch = p->topic_epoch,
                                         .done = on_found,
                                         .owner = read};
    if (shard_lookup(p->shard, &read->lookup) != STATUS_MORE) {
        on_found(&read->lookup);
    }
}

static void advance(struct partition_read *read)
{
    struct partition p;
    enum status status = partition_open(read->api, read->shard, PARTITION_ANY_EPOCH, &p);
    if (status != STATUS_OK) {
        end(read, status);
    } else if (read->step == READ_BATCHES) {
        read_batches(read, p.shard);
    } else if (read->step == READ_FIND_IN_BASE) {
        find_in_base(read, &p);
    } else if (read->step == READ_FIND_ARCHIVED) {
        find_archived(read, &p);
    } else if (read->step == READ_FIND_FIRST) {
        find(read, &p, SHARD_LOOKUP_FIRST, 0);
    } else if (read->ordinal_end != 0) {
        find(read, &p, SHARD_LOOKUP_ORDINAL, read->ordinal_end - 1);
    } else {
        find(read, &p, SHARD_LOOKUP_CREATED, read->created_ms);
    }
}

void partition_read_start(struct partition_read *read)
{
    read->step = read->ordinal_end != 0 || read->created_ms != 0 ? READ_FIND : READ_FIND_FIRST;
    advance(read);
}

void partition_read_resume(struct partition_read *read)
{
    CHECK(read->step == READ_BATCHES);
    advance(read);
}

void partition_read_wait(struct partition_read *read, uint64_t ms)
{
    CHECK(read->step == READ_BATCHES);
    read->offset = read->deadline_ms = UINT64_MAX;
    pause_for(read, ms);
}
