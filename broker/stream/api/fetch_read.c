#include "broker/stream/api/fetch_read.h"

#include <stdlib.h>

#include "base/hash.h"
#include "base/minmax.h"
#include "broker/stream/api/expiry.h"
#include "broker/stream/api/links.h"
#include "proto/schema/locate.pb-c.h"

enum {
    READS_MAX = 4096, /* under way or kept */
    KEPT_RESULTS_BYTES_MAX = 64 * 1024 * 1024,
    KEPT_MS = 5000, /* a result; its key may be disabled meanwhile */
    PATIENCE_MS = 5000,
    LINK_PATIENCE_MS = 30 * 1000, /* its leader may have to ask the archive */
    /* Stored batches are larger than Kafka's by their headers, which matters where limits are small. */
    EXTRA_BYTES_MAX = 16 * 1024,
};

static uint64_t key_of(uint64_t shard, uint64_t ordinal_end)
{
    return hash_word(hash_word(hash_begin(), shard), ordinal_end);
}

static void free_read(struct fetch_read *r)
{
    r->read.api->partitions.read_count--;
    buf_release(&r->batches);
    free(r);
}

/* ---- results that nobody waits for ---- */

static void stop_keeping(struct fetch_read *r)
{
    struct api_partitions *all = &r->read.api->partitions;
    idmap_remove(&all->kept, &r->node);
    list_remove(&r->finished);
    all->finished_bytes -= r->batches.capacity;
}

static void on_timer(struct net_timer *timer);

static void drop_old_results(struct api *api)
{
    struct api_partitions *all = &api->partitions;
    net_timer_stop(api->options.loop, &all->timer);
    while (!list_empty(&all->finished)) {
        struct fetch_read *r = CONTAINER_OF(all->finished.next, struct fetch_read, finished);
        uint64_t until_ms = r->finished_ms + KEPT_MS;
        if (!api->closing && all->finished_bytes <= KEPT_RESULTS_BYTES_MAX &&
            until_ms > net_now_ms(api->options.loop) &&
            net_timer_start(api->options.loop, &all->timer, until_ms, on_timer) == STATUS_OK) {
            return;
        }
        stop_keeping(r);
        free_read(r);
    }
}

static void on_timer(struct net_timer *timer)
{
    drop_old_results(CONTAINER_OF(timer, struct api, partitions.timer));
}

void fetch_reads_close(struct api *api)
{
    drop_old_results(api);
}

static void keep_result(struct fetch_read *r, const struct fetch_result *result)
{
    struct api *api = r->read.api;
    const struct stored_batches *batches = &result->batches;
    r->status = result->status;
    for (uint32_t i = 0; r->status == STATUS_OK && i < batches->more_count; i++) {
        r->status = buf_append(&r->batches, batches->more[i].data, batches->more[i].size);
    }
    r->finished_ms = net_now_ms(api->options.loop);
    list_push(&api->partitions.finished, &r->finished);
    api->partitions.finished_bytes += r->batches.capacity;
    drop_old_results(api);
}

static void finish(struct fetch_read *r, const struct fetch_result *result)
{
    if (r->item != NULL) {
        r->item->read = NULL;
        r->on_result(r->item, result);
        free_read(r);
    } else if (result->status == STATUS_NOT_LEADER || result->status == STATUS_UNSUPPORTED) {
        stop_keeping(r); /* that may not be so when the next Fetch comes */
        free_read(r);
    } else {
        keep_result(r, result);
    }
}

/* ---- reading ---- */

/* Of the first batch that ends above the ordinal. Only a loss, or what compaction has removed, may lie
 * between the two. */
static bool is_retained(const struct fetch_read *r, const struct partition *p,
                        const struct batch_header *h)
{
    bool has_expired =
        h->ordinals > 0 && h->append_ms + API_EXPIRY_GRACE_MS < shard_horizon_ms(p->shard);
    bool is_above = batch_ordinal_begin(h) >= r->read.ordinal_end;
    if (r->read.skips_expired) {
        return !has_expired &&
               ordinal_is_first_ever(r->read.is_base_whole ? r->read.first_ordinal
                                                           : batch_ordinal_begin(h));
    }
    const struct batch_base base = shard_base(p->shard);
    bool is_removed = base.cut != 0 && r->read.ordinal_end > base.first_ordinal;
    return h->epoch >= p->topic_epoch && !has_expired &&
           (!is_above || r->follows_loss || is_removed || !r->read.is_archived);
}

static bool on_batches(struct partition_read *read, const struct partition *p,
                       struct stored_batches batches)
{
    struct fetch_read *r = CONTAINER_OF(read, struct fetch_read, read);
    struct stored_batches rest = batches;
    struct batch_header h;
    struct bytes payload;
    while (stored_batches_next(&rest, &h, &payload)) {
        r->follows_loss |= h.control_type == BATCH_LINEAGE;
        bool is_followed = h.ordinals == 0 && h.control_type != BATCH_LINEAGE &&
                           h.ordinal_end < p->committed.ordinal_end;
        if (h.ordinal_end >= read->ordinal_end && !(is_followed && shard_base(p->shard).cut != 0)) {
            enum status status = is_retained(r, p, &h) ? STATUS_OK : STATUS_EXPIRED;
            finish(r, &(struct fetch_result){.status = status, .batches = batches});
            return false;
        }
    }
    return true;
}

static void on_end(struct partition_read *read, enum status status, const char *text)
{
    (void)text;
    /* OK: the batch that has it is given up, and nothing that tells its ordinals follows yet. */
    const struct fetch_result result = {.status = status == STATUS_OK ? STATUS_CORRUPT : status};
    finish(CONTAINER_OF(read, struct fetch_read, read), &result);
}

/* ---- reading a closed link ---- */

struct link_read {
    struct link_call call;
    Weir__ReadLink message;
    struct fetch_read *read;
};

static void on_link_batches(struct routed_call *call, const struct leader_reply *reply)
{
    struct link_read *link = CONTAINER_OF(call, struct link_read, call.call);
    bool is_gone = reply->status == STATUS_EXPIRED || reply->status == STATUS_NOT_FOUND;
    /* Any other status, such as NOT_LEADER, would be taken for that of the open shard. */
    const struct fetch_result result = {
        .status = reply->status == STATUS_OK ? STATUS_OK
                  : is_gone                  ? STATUS_EXPIRED
                                             : STATUS_UNAVAILABLE,
        .batches = {.more = reply->pieces, .more_count = reply->piece_count}};
    finish(link->read, &result);
    arena_release(&link->call.arena);
    free(link);
}

static void read_closed_link(struct fetch_read *r, uint32_t max_bytes)
{
    struct link_read *link = malloc(sizeof(*link));
    if (link == NULL) {
        finish(r, &(struct fetch_result){.status = STATUS_NO_MEMORY});
        return;
    }
    *link = (struct link_read){.message = WEIR__READ_LINK__INIT, .read = r};
    link->message.shard = r->read.shard;
    link->message.ordinal = r->read.ordinal_end - 1;
    link->message.max_bytes = max_bytes;
    link_call_start(r->read.api, &link->call, r->read.shard, RPC_READ_LINK, &link->message.base,
                    r->began_ms + LINK_PATIENCE_MS, on_link_batches);
}

/* ---- either ---- */

/* A reader that comes from the link before must get on, also if a recovery has made this shard begin
 * above 0. Sent back to the partition's start, it would only arrive here again. */
static bool enters_link(const struct api *api, struct fetch_place place)
{
    struct kafka_link link;
    return place.ordinal == 0 &&
           route_link_of(route_stream(api->options.route, (uint32_t)(place.shard >> 32)),
                         place.shard, &link) &&
           link.index > 0;
}

static struct fetch_read *find_kept(struct api *api, const struct fetch_item *item,
                                    struct fetch_place place)
{
    const bool is_forwarded = place.shard != item->shard;
    const struct shard *own = is_forwarded ? shards_find(api->options.shards, item->shard) : NULL;
    /* What a closed link has sent may have been deleted there since. */
    const uint64_t valid_from_ms = own != NULL ? own->deleting_until_ms : 0;
    IDMAP_FOR_KEY (node, &api->partitions.kept, key_of(place.shard, place.ordinal + 1)) {
        struct fetch_read *r = CONTAINER_OF(node, struct fetch_read, node);
        if (r->read.shard == place.shard && r->read.ordinal_end == place.ordinal + 1 &&
            r->is_forwarded == is_forwarded && r->began_ms >= valid_from_ms) {
            return r;
        }
    }
    return NULL;
}

bool fetch_read_start(struct api *api, struct fetch_item *item, struct fetch_place place,
                      uint32_t max_bytes,
                      void (*on_result)(struct fetch_item *item, const struct fetch_result *result))
{
    bool is_forwarded = place.shard != item->shard;
    struct fetch_read *r = find_kept(api, item, place);
    if (r != NULL) {
        bool is_finished = !list_empty(&r->finished);
        stop_keeping(r);
        r->item = item;
        r->on_result = on_result;
        item->read = r;
        if (is_finished) {
            finish(r, &(struct fetch_result){r->status, {.first = buf_bytes(&r->batches)}});
        }
        return true;
    }
    r = api->partitions.read_count < READS_MAX ? malloc(sizeof(*r)) : NULL;
    if (r == NULL) {
        return false;
    }
    uint64_t now_ms = net_now_ms(api->options.loop);
    *r = (struct fetch_read){
        .read = {.api = api,
                 .shard = place.shard,
                 .ordinal_end = place.ordinal + 1,
                 .skips_expired = enters_link(api, place),
                 .max_bytes =
                     max_bytes + 1 + (uint32_t)min_u64(2 * (uint64_t)max_bytes, EXTRA_BYTES_MAX),
                 .deadline_ms = now_ms + PATIENCE_MS,
                 .on_batches = on_batches,
                 .on_end = on_end},
        .began_ms = now_ms,
        .item = item,
        .on_result = on_result,
        .is_forwarded = is_forwarded};
    list_init(&r->finished);
    api->partitions.read_count++;
    item->read = r;
    if (is_forwarded) {
        read_closed_link(r, max_bytes);
    } else {
        partition_read_start(&r->read);
    }
    return true;
}

void fetch_read_leave(struct fetch_item *item)
{
    struct fetch_read *r = item->read;
    item->read = NULL;
    r->item = NULL;
    r->node.key = key_of(r->read.shard, r->read.ordinal_end);
    idmap_insert(&r->read.api->partitions.kept, &r->node);
}
