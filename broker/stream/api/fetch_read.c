#include "broker/stream/api/fetch_read.h"

#include <stdlib.h>

#include "base/hash.h"
#include "base/minmax.h"
#include "broker/stream/api/expiry.h"

enum {
    READS_MAX = 4096, /* under way or kept */
    KEPT_RESULTS_BYTES_MAX = 64 * 1024 * 1024,
    KEPT_MS = 5000, /* a result; its key may be disabled meanwhile */
    PATIENCE_MS = 5000,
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

/* Of the first batch that ends above the ordinal. Only a loss may lie between the two. */
static bool is_retained(const struct fetch_read *r, const struct partition *p,
                        const struct batch_header *h)
{
    bool has_expired =
        h->ordinals > 0 && h->append_ms + API_EXPIRY_GRACE_MS < shard_horizon_ms(p->shard);
    bool is_above = batch_ordinal_begin(h) >= r->read.ordinal_end;
    return h->epoch >= p->topic_epoch && !has_expired &&
           (!is_above || r->follows_loss || !r->read.is_archived);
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
        if (h.ordinal_end >= read->ordinal_end) {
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

static struct fetch_read *find_kept(struct api *api, const struct fetch_item *item)
{
    IDMAP_FOR_KEY (node, &api->partitions.kept, key_of(item->shard, item->ordinal + 1)) {
        struct fetch_read *r = CONTAINER_OF(node, struct fetch_read, node);
        if (r->read.shard == item->shard && r->read.ordinal_end == item->ordinal + 1) {
            return r;
        }
    }
    return NULL;
}

bool fetch_read_start(struct api *api, struct fetch_item *item, uint32_t max_bytes,
                      void (*on_result)(struct fetch_item *item, const struct fetch_result *result))
{
    struct fetch_read *r = find_kept(api, item);
    if (r != NULL) {
        bool is_finished = !list_empty(&r->finished);
        stop_keeping(r);
        r->item = item;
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
                 .shard = item->shard,
                 .ordinal_end = item->ordinal + 1,
                 .max_bytes =
                     max_bytes + 1 + (uint32_t)min_u64(2 * (uint64_t)max_bytes, EXTRA_BYTES_MAX),
                 .deadline_ms = now_ms + PATIENCE_MS,
                 .on_batches = on_batches,
                 .on_end = on_end},
        .began_ms = now_ms,
        .item = item,
        .on_result = on_result};
    list_init(&r->finished);
    api->partitions.read_count++;
    item->read = r;
    partition_read_start(&r->read);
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
