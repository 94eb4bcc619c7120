/* The partitions of a Fetch at their leader. Every event only changes an item's phase, and look() then
 * goes through the items in their order, once in a turn. An idle partition costs two lookups and a
 * place among its shard's readers. */
#include "base/buf_pool.h"
#include "base/check.h"
#include "base/minmax.h"
#include "broker/stream/api/fetch_read.h"
#include "broker/stream/api/links.h"
#include "broker/stream/api/reply.h"
#include "broker/stream/api/user_records.h"
#include "broker/stream/shard/floor.h"

enum {
    /* A Fetch that is due waits for a read from the disk until that has taken so long: briefly if it
     * has other records to return. It never waits for the archive. */
    DISK_WAIT_MS = 50,
    DISK_WAIT_ALONE_MS = 1000,
    RETRY_MS = 20,
    FAILED_WAIT_MS = 100, /* clients repeat a Fetch that has failed without a pause */
    /* Only a read shows whether a batch fits. Example: 300 partitions have batches of 900 KiB, and nine
     * of them leave 92 KiB of 8 MiB. Without this limit each Fetch would read the other 291 too. */
    UNUSED_READS_MAX = 4,
};

static uint64_t now_ms_of(const struct api_fetch *f)
{
    return net_now_ms(f->api->options.loop);
}

static void schedule(struct api_fetch *f)
{
    net_turn_schedule(f->api->options.loop, &f->turn);
}

/* ---- limits ---- */

/* Kinesis's default limits do not hold. 0: the stream has none of its own. */
static uint64_t own_rate(const struct api *api, uint64_t shard)
{
    const struct route_stream *stream = route_stream(api->options.route, (uint32_t)(shard >> 32));
    const Weir__StreamLimits *own = stream == NULL ? NULL : stream->attributes->limits;
    return own == NULL || own->read_bytes == 0 ? 0 : api_limits_of(api, shard).read_bytes;
}

/* For how long the shard would be in debt after so many more bytes. */
static uint32_t debt_ms(struct api *api, uint64_t shard, uint64_t bytes)
{
    if (own_rate(api, shard) == 0) {
        return 0;
    }
    const struct api_limits rates = api_limits_of(api, shard);
    uint64_t ms =
        limits_read_debt_ms(api->limits, &rates, shard, net_now_ms(api->options.loop), bytes);
    return (uint32_t)min_u64(ms, PARTITION_THROTTLE_MS_MAX);
}

/* As reads of Weir's batches count them. */
static uint64_t counted_bytes(const struct fetch_item *item)
{
    return item->data_bytes + item->count * RECORD_HEADER_BYTES;
}

/* True: it may not be read yet. */
static bool is_throttled(struct fetch_item *item, struct shard *shard)
{
    struct api *api = item->fetch->api;
    bool was_throttled = item->throttle_ms != 0;
    item->throttle_ms = debt_ms(api, item->shard, 0);
    if (item->throttle_ms != 0 && !was_throttled) {
        api_record_read_limit(api, item->shard, true);
        shard->counters.read_exceeded++;
        shard_touch(shard);
    }
    return item->throttle_ms != 0;
}

/* How large its records may become, beside `reserved` bytes for earlier items. */
static uint64_t limit_of(const struct fetch_item *item, uint64_t reserved)
{
    const struct api_fetch *f = item->fetch;
    uint64_t others = f->bytes - item->records.size + reserved;
    uint64_t limit = min_u64(item->max_bytes, f->max_bytes - min_u64(others, f->max_bytes));
    uint64_t rate = own_rate(f->api, item->shard);
    return rate == 0 ? limit : min_u64(limit, rate);
}

/* ---- one partition ---- */

/* More would follow. As in Kafka, all the room that it had counts towards min_bytes. */
static void fill(struct fetch_item *item)
{
    item->phase = FETCH_DONE;
    *item->fetch->found_bytes += item->max_bytes - min_u64(item->records.size, item->max_bytes);
}

/* Records that it has are returned, and the next Fetch meets the error. */
static void fail(struct fetch_item *item, enum status status)
{
    struct api_fetch *f = item->fetch;
    bool is_unreadable = status != STATUS_NOT_LEADER && status != STATUS_UNSUPPORTED &&
                         status != STATUS_STALE && status != STATUS_OUT_OF_ORDER &&
                         status != STATUS_EXPIRED && status != STATUS_INVALID;
    struct shard *passed =
        status == STATUS_EXPIRED ? shards_find(f->api->options.shards, item->shard) : NULL;
    if (passed != NULL) {
        shard_note_refusal(passed, (struct shard_refusal){.ordinal = item->ordinal + 1});
    }
    item->phase = FETCH_DONE;
    item->status = item->records.size > 0 ? STATUS_OK : status;
    f->until_ms = min_u64(f->until_ms, is_unreadable ? now_ms_of(f) + FAILED_WAIT_MS : 0);
}

/* False: it has failed. */
static bool open_item(struct fetch_item *item, struct partition *out)
{
    enum status status = partition_open(item->fetch->api, item->shard, item->epoch, out);
    if (status != STATUS_OK || !kafka_link_is_last(&out->link)) {
        fail(item, status != STATUS_OK ? status : STATUS_NOT_LEADER);
        return false;
    }
    struct api *api = item->fetch->api;
    const struct partition_bounds own = partition_bounds(api, out);
    item->bounds =
        (struct partition_bounds){links_first_offset(api, out->shard, &out->link, own.first),
                                  kafka_link_offset(&out->link, own.next)};
    uint64_t deleted = shard_deleted_ordinal(out->shard);
    if (deleted > 0 && item->ordinal < kafka_link_offset(&out->link, deleted)) {
        fail(item, STATUS_EXPIRED);
        return false;
    }
    return true;
}

/* Of an item that is open: where its next record is. */
static struct kafka_link link_of_item(const struct fetch_item *item, const struct partition *p)
{
    if (item->ordinal >= p->link.first_offset) {
        return p->link;
    }
    const struct route_stream *stream =
        route_stream(item->fetch->api->options.route, (uint32_t)(item->shard >> 32));
    return kafka_link_of_offset(route_topic(stream), p->link.partition, item->ordinal);
}

/* BUSY: it is full. One data key is all that the caller can be told of. */
NODISCARD static enum status copy_batches(struct fetch_item *item, const struct partition *p,
                                          const struct kafka_link *link,
                                          struct stored_batches batches, struct user_copy *copy)
{
    struct api *api = item->fetch->api;
    const struct user_coders coders = {&api->coder, &api->kafka_coder};
    struct batch_header stored, whole = {0};
    struct bytes payload;
    size_t bytes = min_u64(stored_batches_size(&batches), copy->max_bytes);
    if (copy->out->data == NULL) {
        *copy->out = buf_pool_take(bytes, 2 * bytes);
    }
    enum status status = buf_reserve(copy->out, bytes);
    while (status == STATUS_OK && stored_batches_next(&batches, &stored, &payload)) {
        struct batch_header h = stored;
        h.ordinal_end = kafka_link_offset(link, stored.ordinal_end);
        h.epoch = kafka_link_epoch(link, stored.epoch);
        if (h.ordinal_end <= copy->ordinal) {
            continue;
        }
        /* Some clients hang on a batch without records, so they get none while a record follows. */
        if (h.ordinals == 0 && h.control_type != BATCH_LINEAGE &&
            h.ordinal_end < item->bounds.next) {
            copy->ordinal = h.ordinal_end;
            continue;
        }
        size_t before = copy->out->size;
        bool has_other_key = item->key_id != 0 && h.key_id != 0 && h.key_id != item->key_id;
        status = has_other_key ? STATUS_BUSY : user_records_copy(coders, &h, payload, copy);
        if (copy->out->size > before) {
            item->key_id = h.key_id != 0 ? h.key_id : item->key_id;
            item->next_offset = copy->ordinal >= item->bounds.next ? UINT64_MAX
                                : kafka_link_is_last(link)         ? batch_end(&h)
                                                                   : 0;
            item->last_ms = h.append_ms;
        }
        whole = status == STATUS_OK ? stored : whole;
    }
    if (copy->ordinal < item->bounds.next && kafka_link_is_last(link)) {
        shard_note_read(p->shard, &whole);
    }
    return status;
}

static void on_result(struct fetch_item *item, const struct fetch_result *result)
{
    struct api_fetch *f = item->fetch;
    struct partition p;
    schedule(f);
    if (!open_item(item, &p)) {
        return;
    }
    const struct kafka_link link = link_of_item(item, &p);
    const struct route_shard *row =
        route_shard(f->api->options.route, link_shard_id(item->shard, &link));
    size_t before = item->records.size;
    struct user_copy copy = {.out = &item->records,
                             .max_bytes = limit_of(item, 0),
                             .may_exceed = item->may_exceed,
                             .uses_append_time = p.uses_append_time,
                             .range = row != NULL ? row->range : p.range,
                             .ordinal = item->ordinal};
    enum status status = row != NULL ? result->status : STATUS_EXPIRED;
    if (status == STATUS_OK) {
        status = copy_batches(item, &p, &link, result->batches, &copy);
    }
    if (item->records.size == 0) {
        buf_pool_give(&item->records);
    }
    f->unused_reads += status == STATUS_BUSY && item->records.size == before;
    const bool has_only_skipped = item->records.size == 0 && copy.ordinal > item->ordinal;
    item->ordinal = copy.ordinal;
    item->data_bytes += copy.data_bytes;
    item->count += copy.count;
    f->bytes += item->records.size - before;
    *f->found_bytes += item->records.size - before;
    if (result->status != STATUS_OK || (status != STATUS_OK && status != STATUS_BUSY)) {
        fail(item, status);
    } else if (item->ordinal < item->bounds.next && !has_only_skipped) {
        fill(item);
    } else {
        item->phase = FETCH_READY;
    }
}

static void on_woken(struct shard_reader *reader)
{
    struct fetch_item *item = CONTAINER_OF(reader, struct fetch_item, reader);
    item->phase = FETCH_READY;
    schedule(item->fetch);
}

static void on_confirmed(struct api_tip *tip, bool leads)
{
    struct fetch_item *item = CONTAINER_OF(tip, struct fetch_item, tip);
    item->phase = FETCH_READY;
    item->is_tip_confirmed = leads;
    if (!leads) {
        fail(item, STATUS_NOT_LEADER);
    }
    schedule(item->fetch);
}

/* The client has all that is committed, or asks for more. */
static void wait_at_tip(struct fetch_item *item, struct shard *shard)
{
    const struct api_options *options = &item->fetch->api->options;
    if (shard->is_alone || shard->sealed) {
        fail(item, STATUS_NOT_LEADER); /* another broker may have more */
    } else if (item->ordinal == item->bounds.next) {
        item->reader = (struct shard_reader){.offset = shard->commit, .woken = on_woken};
        item->phase = shard_wait(shard, &item->reader) == STATUS_OK ? FETCH_WAITING : FETCH_READY;
    } else if (item->is_tip_confirmed) {
        fail(item, STATUS_INVALID);
    } else {
        item->phase = FETCH_CONFIRMING;
        item->tip = (struct api_tip){.shard = item->shard, .done = on_confirmed};
        options->confirm(options->context, &item->tip);
    }
}

/* What look() knows of the items that it has passed. */
struct survey {
    uint64_t reserved;     /* for reads from the disk */
    uint64_t last_read_ms; /* when the newest of those began; 0: there is none */
    bool has_records, is_confirming, must_retry;
};

/* Leaves it READY if it must try again later, or has just read all that there is. */
static void start_item(struct fetch_item *item, const struct survey *before)
{
    struct api_fetch *f = item->fetch;
    struct partition p;
    if (!open_item(item, &p)) {
        return;
    }
    if (item->ordinal >= item->bounds.next) {
        wait_at_tip(item, p.shard);
        return;
    }
    uint64_t limit = limit_of(item, before->reserved);
    item->may_exceed = !before->has_records;
    if (limit < limit_of(item, 0) || is_throttled(item, p.shard)) {
        return;
    }
    bool is_full = limit <= item->records.size || f->unused_reads >= UNUSED_READS_MAX;
    if (is_full && !(item->may_exceed && item->records.size == 0)) {
        fill(item);
        return;
    }
    const struct kafka_link link = link_of_item(item, &p);
    const struct fetch_place place = {link_shard_id(item->shard, &link),
                                      kafka_link_ordinal(&link, item->ordinal)};
    if (item->ordinal < p.link.first_offset && item->ordinal < item->bounds.first) {
        fail(item, STATUS_EXPIRED);
        return;
    }
    item->phase = FETCH_READING;
    if (!fetch_read_start(f->api, item, place, (uint32_t)(limit - item->records.size), on_result)) {
        item->phase = FETCH_READY;
    }
}

/* ---- all of them ---- */

static struct survey survey_items(struct api_fetch *f)
{
    struct survey survey = {0};
    uint64_t now_ms = now_ms_of(f);
    for (struct fetch_item *item = f->items; item < f->items + f->count; item++) {
        uint64_t ordinal = item->ordinal;
        if (item->phase == FETCH_READY) {
            start_item(item, &survey);
        }
        if (item->phase == FETCH_READY && item->ordinal != ordinal) {
            start_item(item, &survey);
        }
        if (item->phase == FETCH_READING && !item->read->read.is_slow) {
            bool is_young = now_ms < item->read->began_ms + DISK_WAIT_MS;
            survey.reserved += is_young ? limit_of(item, survey.reserved) : 0;
            survey.last_read_ms = max_u64(survey.last_read_ms, item->read->began_ms);
        }
        survey.has_records |= item->records.size > 0;
        survey.is_confirming |= item->phase == FETCH_CONFIRMING;
        survey.must_retry |= item->phase == FETCH_READY;
    }
    return survey;
}

/* One sample for each stream tells that its reader is not behind. */
static void count_idle(struct fetch_item *item, uint64_t *counted_stream)
{
    struct api *api = item->fetch->api;
    struct shard *shard = item->reader.shard;
    if (shard != NULL && item->records.size == 0 &&
        (shard->counters.iterator_age_ms != 0 || item->shard >> 32 != *counted_stream)) {
        *counted_stream = item->shard >> 32;
        shard->counters.iterator_age_ms = 0;
        api_record_read(api, shard, 0, 0, true);
    }
}

static void finish(struct api_fetch *f)
{
    uint64_t counted_stream = 0;
    for (struct fetch_item *item = f->items; item < f->items + f->count; item++) {
        struct partition p;
        CHECK(item->phase != FETCH_CONFIRMING);
        if (item->phase == FETCH_WAITING) {
            count_idle(item, &counted_stream);
            shard_wait_cancel(&item->reader);
        } else if (item->phase == FETCH_READING) {
            fetch_read_leave(item);
        }
        if (f->has_waited && item->status == STATUS_OK) {
            (void)open_item(item, &p); /* nothing wakes the readers of a leader that steps down */
        }
        if (item->records.size > 0) {
            item->throttle_ms = debt_ms(f->api, item->shard, counted_bytes(item));
        }
        item->phase = FETCH_DONE;
    }
    net_turn_cancel(&f->turn);
    net_timer_stop(f->api->options.loop, &f->timer);
    list_remove(&f->node);
    f->done(f);
}

static void look(struct api_fetch *f);

static void on_timer(struct net_timer *timer)
{
    look(CONTAINER_OF(timer, struct api_fetch, timer));
}

static void on_turn(struct net_turn *turn)
{
    look(CONTAINER_OF(turn, struct api_fetch, turn));
}

static void look(struct api_fetch *f)
{
    const struct survey survey = survey_items(f);
    net_turn_cancel(&f->turn); /* reads from memory have asked for it */
    uint64_t now_ms = now_ms_of(f), found = *f->found_bytes;
    uint64_t due_ms = found >= f->min_bytes ? 0 : f->until_ms;
    if (survey.last_read_ms != 0) {
        due_ms =
            max_u64(due_ms, survey.last_read_ms + (found > 0 ? DISK_WAIT_MS : DISK_WAIT_ALONE_MS));
    }
    /* A read may turn out slow, or other groups may find records, without an event here. */
    uint64_t next_ms = survey.must_retry || survey.last_read_ms != 0 ? now_ms + RETRY_MS : due_ms;
    bool waits = due_ms > now_ms && !f->api->closing &&
                 net_timer_start(f->api->options.loop, &f->timer, min_u64(due_ms, next_ms),
                                 on_timer) == STATUS_OK;
    if (waits || survey.is_confirming) {
        f->has_waited = true;
    } else {
        finish(f);
    }
}

void api_fetch_start(struct api *api, struct api_fetch *fetch)
{
    fetch->api = api;
    fetch->until_ms = now_ms_of(fetch) + fetch->wait_ms;
    net_turn_init(&fetch->turn, on_turn);
    list_push(&api->partitions.fetches, &fetch->node);
    for (uint32_t i = 0; i < fetch->count; i++) {
        fetch->items[i].fetch = fetch;
    }
    look(fetch);
}

void api_fetch_hurry(struct api_fetch *fetch)
{
    fetch->until_ms = 0;
    schedule(fetch);
}

void api_close_partitions(struct api *api)
{
    partition_reads_close(api);
    fetch_reads_close(api);
    LIST_FOR_EACH (node, &api->partitions.fetches) {
        api_fetch_hurry(CONTAINER_OF(node, struct api_fetch, node));
    }
}

/* ---- afterwards ---- */

void api_fetch_count(struct api *api, const struct fetch_item *item, size_t bytes)
{
    struct shard *shard = api->closing ? NULL : shards_find(api->options.shards, item->shard);
    if (shard == NULL || bytes == 0) {
        return;
    }
    double share = (double)bytes / (double)item->records.size;
    Weir__ReadTaken taken = WEIR__READ_TAKEN__INIT;
    taken.bytes = (uint64_t)((double)counted_bytes(item) * share);
    taken.records = (uint64_t)((double)item->count * share);
    taken.next_offset = item->next_offset;
    taken.last_ms = item->last_ms;
    const struct wish wish = {.limited = own_rate(api, item->shard) != 0, .is_native = true};
    api_count_read(api, shard, &wish, &taken);
}

size_t fetch_item_cut(const struct fetch_item *item, size_t max_bytes, bool takes_first)
{
    const struct buf *records = &item->records;
    size_t size = records->size <= max_bytes ? records->size : 0;
    while (size < records->size) {
        size_t next = size + kafka_batch_size(records->data + size);
        if (next > max_bytes && (size > 0 || !takes_first)) {
            break;
        }
        size = next;
    }
    return size;
}
