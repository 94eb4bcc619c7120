#include "broker/server/erasures.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/set_aside.h"
#include "broker/queue/leader/ledgers.h"
#include "broker/stream/shard/archive.h"
#include "broker/stream/shard/due.h"
#include "proto/route/route.h"
#include "proto/schema/erasure_rules.h"
#include "proto/wire/erased_keys.h"

#define STAGE(name) WEIR__ERASURE__STAGE__##name

enum {
    ERASURE_SYNC_TIMEOUT_MS = 5000,
    STORE_OFFSETS_MAX = 50000, /* further erased records of a store stay open until they expire */
    WIPE_AGAIN_MS = 60 * 60 * 1000,
};

struct removed_record {
    uint64_t shard, offset;
};

struct erasure_order {
    const Weir__Erasure *row;

    /* For the pass of one shard. */
    uint64_t shard;
    struct hash_range range;
    struct kpl_builder builder;
    struct buf removed; /* of struct removed_record, in stores */

    uint64_t wipe, wipe_ms; /* store_wipe()'s number and its time; 0: none is asked for */
    bool is_wiped;
};

static bool concerns(const Weir__Erasure *row, uint64_t shard)
{
    bool is_store = false;
    for (size_t i = 0; i < row->n_stores; i++) {
        is_store |= row->stores[i] == shard >> 32;
    }
    return row->stage == STAGE(STREAM) ? row->stream == shard >> 32
                                       : row->stage == STAGE(REJECTED) && is_store;
}

/* ---- passes ---- */

static struct erased_keys keys_of_order(const struct erasure_order *order)
{
    const Weir__Erasure *row = order->row;
    return (struct erased_keys){row->salt.data,
                                bytes_of(row->fingerprints.data, row->fingerprints.len)};
}

/* An aggregate's own key says nothing of its user records. */
static enum pass_verdict judge_by_key(void *context, const struct pass_record *record,
                                      struct bytes *out_key, struct bytes *out_value)
{
    struct erasure_order *order = context;
    const struct erased_keys keys = keys_of_order(order);
    bool has_key = record->key.data != NULL && erased_keys_have(&keys, record->key);
    enum status status = record->is_kafkas ? STATUS_INVALID
                                           : erased_keys_blank(&keys, record->value, order->range,
                                                               &order->builder, out_value);
    if (status == STATUS_INVALID) {
        return has_key ? PASS_REMOVE : PASS_KEEP;
    }
    if (has_key) {
        *out_key = bytes_of_string(ERASED_KEY);
    }
    return status == STATUS_NO_MEMORY       ? PASS_FAIL
           : status == STATUS_NOT_FOUND     ? PASS_REMOVE
           : status == STATUS_OK || has_key ? PASS_REPLACE
                                            : PASS_KEEP;
}

static enum pass_verdict judge_by_label(void *context, const struct pass_record *record,
                                        struct bytes *out_key, struct bytes *out_value)
{
    (void)out_key, (void)out_value;
    struct erasure_order *order = context;
    const struct erased_keys keys = keys_of_order(order);
    const struct removed_record pair = {order->shard, record->offset};
    if (!erased_keys_have_label(&keys, record->key)) {
        return PASS_KEEP;
    }
    return order->removed.size >= 2 * STORE_OFFSETS_MAX * sizeof(pair) ||
                   buf_append(&order->removed, &pair, sizeof(pair)) == STATUS_OK
               ? PASS_REMOVE
               : PASS_FAIL;
}

uint64_t erasures_find(struct group_erasures *all, uint64_t shard, struct pass_filter *out)
{
    for (size_t i = 0; all->known != NULL && i < all->known->n_erasures; i++) {
        struct erasure_order *order = &all->orders[i];
        const struct route_shard *row =
            concerns(order->row, shard) ? route_shard(all->route, shard) : NULL;
        if (row != NULL && order->row->salt.len == ERASED_KEY_BYTES) {
            order->shard = shard;
            order->range = row->range;
            *out = (struct pass_filter){
                order->row->stage == STAGE(STREAM) ? judge_by_key : judge_by_label, order};
            return order->row->id;
        }
    }
    return 0;
}

/* A survey and a pass have both met them. */
static int by_removed_offset(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static void list_removed(const struct erasure_order *order, Weir__ErasureSync__Shard *out,
                         struct arena *arena)
{
    const struct removed_record *pairs = (const void *)order->removed.data;
    size_t count = order->removed.size / sizeof(*pairs), found = 0;
    out->offsets = arena_take(arena, (count + 1) * sizeof(*out->offsets));
    for (size_t i = 0; i < count && out->offsets != NULL; i++) {
        out->offsets[found] = pairs[i].offset;
        found += pairs[i].shard == out->found->shard;
    }
    array_sort(out->offsets, found, sizeof(*out->offsets), by_removed_offset);
    for (size_t i = 0; i < found; i++) {
        if (i == 0 || out->offsets[i] != out->offsets[i - 1]) {
            out->offsets[out->n_offsets++] = out->offsets[i];
        }
    }
}

static void report_shard(struct group_erasures *all, const struct erasure_order *order,
                         struct shard *shard, Weir__ErasureSync *message, struct arena *arena)
{
    struct compactor_erased erased;
    compactor_erased(all->compactor, shard, order->row->id, &erased);
    Weir__ErasureSync__Shard *report = arena_take(arena, sizeof(*report));
    Weir__ErasedShard *found = arena_take(arena, sizeof(*found));
    struct bytes waits =
        arena_copy(arena, bytes_of_string(erased.waits[0] != '\0' ? erased.waits
                                                                  : "its leader is reading it"));
    if (arena->failed) {
        return;
    }
    weir__erased_shard__init(found);
    found->shard = shard->id;
    /* What was dropped before the search may have had the keys too. */
    found->below = erased.below != 0 ? erased.below : shard_first_stored(shard);
    found->records = erased.records;
    weir__erasure_sync__shard__init(report);
    report->erasure = order->row->id;
    report->found = found;
    report->is_done = erased.is_done;
    report->waits = (char *)(uintptr_t)waits.data;
    if (erased.is_done) {
        list_removed(order, report, arena);
    }
    message->shards[message->n_shards++] = report;
}

/* ---- wipes ---- */

struct quarantine_search {
    const Weir__Erasure *row;
    uint32_t others;
};

static void count_other_shard(void *context, uint64_t shard)
{
    struct quarantine_search *search = context;
    search->others += erasure_below(search->row, shard) == 0;
}

static int is_set_aside(void *context, const char *name)
{
    (void)context;
    return strncmp(name, SET_ASIDE_PREFIX, strlen(SET_ASIDE_PREFIX)) == 0;
}

/* What a wipe would leave. NULL: nothing. */
static const char *find_kept_copy(struct group_erasures *all, const Weir__Erasure *row,
                                  struct arena *arena)
{
    const struct disk *disk = store_disk(all->store);
    struct quarantine_search search = {.row = row};
    struct quarantine_info info;
    struct bytes why = {0};
    for (struct shard_log *log = store_next_shard(all->store, NULL); log != NULL && why.size == 0;
         log = store_next_shard(all->store, log)) {
        uint64_t id = shard_log_id(log);
        if (shard_log_stored_from(log) < erasure_below(row, id)) {
            why = arena_format(arena, "its replica of shard %u of stream %u still has old segments",
                               (uint32_t)id, (uint32_t)(id >> 32));
        }
    }
    if (why.size == 0 &&
        (store_quarantine(all->store, 0, 0, count_other_shard, &search, &info) != STATUS_OK ||
         info.count > search.others)) {
        why = arena_format(arena,
                           "%s/quarantine may have the records until quarantine-keep has passed",
                           all->path);
    }
    if (why.size == 0 && disk->list(disk->context, all->path, is_set_aside, NULL) != 0) {
        why = arena_format(
            arena, "%s/" SET_ASIDE_PREFIX "* has the data from before its site was replaced",
            all->path);
    }
    return arena->failed ? "out of memory" : (const char *)why.data;
}

/* "": the disk has nothing of the records. */
static const char *wipe_for(struct group_erasures *all, struct erasure_order *order,
                            uint64_t now_ms, struct arena *arena)
{
    const char *kept = order->is_wiped ? NULL : find_kept_copy(all, order->row, arena);
    const struct store_wiped wiped = store_wiped(all->store);
    if (kept != NULL || order->is_wiped) {
        order->wipe = 0;
        return kept != NULL ? kept : "";
    }
    if (order->wipe == 0 || (wiped.number >= order->wipe && wiped.missed > 0 &&
                             now_ms >= order->wipe_ms + WIPE_AGAIN_MS)) {
        order->wipe = store_wipe(all->store);
        order->wipe_ms = now_ms;
    }
    order->is_wiped = wiped.number >= order->wipe && wiped.missed == 0;
    return order->is_wiped ? ""
           : wiped.number < order->wipe
               ? "it is wiping its journal and its bulk files"
               : "some bulk files cannot be wiped while a replica in quarantine has them, or the disk is full";
}

/* ---- the controllers ---- */

static void release_order(struct erasure_order *order)
{
    kpl_builder_release(&order->builder);
    buf_release(&order->removed);
}

static void touch_concerned(struct group_erasures *all)
{
    for (struct shard *shard = shards_next(all->shards, NULL); shard != NULL;
         shard = shards_next(all->shards, shard)) {
        struct pass_filter unused;
        if (erasures_find(all, shard->id, &unused) != 0) {
            shard_touch(shard);
        }
    }
}

void erasures_release(struct group_erasures *all)
{
    for (size_t i = 0; all->known != NULL && i < all->known->n_erasures; i++) {
        release_order(&all->orders[i]);
    }
    if (all->known != NULL) {
        weir__erasures__free_unpacked(all->known, NULL);
    }
    free(all->orders);
    all->known = NULL;
    all->orders = NULL;
}

/* An erasure that is still in the same stage keeps its progress. */
static void take_orders(struct group_erasures *all, Weir__Erasures *list,
                        struct erasure_order *orders)
{
    for (size_t i = 0; i < list->n_erasures; i++) {
        const Weir__Erasure *row = list->erasures[i];
        for (size_t k = 0; all->known != NULL && k < all->known->n_erasures; k++) {
            const Weir__Erasure *old = all->known->erasures[k];
            if (old->id == row->id && old->stage == row->stage) {
                orders[i] = all->orders[k];
                all->orders[k] = (struct erasure_order){0};
            }
        }
        orders[i].row = row;
    }
    erasures_release(all);
    all->known = list;
    all->orders = orders;
    touch_concerned(all);
    ledgers_forget_records(*all->ledgers); /* a pass may have ended */
}

static void on_erasures(struct session_request *request, const struct session_reply *reply)
{
    struct group_erasures *all = CONTAINER_OF(request, struct group_erasures, request);
    all->is_asking = false;
    Weir__Erasures *list = reply->status == STATUS_OK
                               ? weir__erasures__unpack(NULL, reply->body.size, reply->body.data)
                               : NULL;
    bool is_new = list != NULL && list->version != (all->known == NULL ? 0 : all->known->version);
    struct erasure_order *orders = is_new ? calloc(list->n_erasures + 1, sizeof(*orders)) : NULL;
    if (orders != NULL) {
        take_orders(all, list, orders);
    } else if (list != NULL) {
        weir__erasures__free_unpacked(list, NULL);
    }
}

static void report_order(struct group_erasures *all, struct erasure_order *order, uint64_t now_ms,
                         Weir__ErasureSync *message, struct arena *arena)
{
    if (order->row->stage == STAGE(WIPE)) {
        Weir__ErasureSync__Look *look = arena_take(arena, sizeof(*look));
        if (look != NULL) {
            weir__erasure_sync__look__init(look);
            look->erasure = order->row->id;
            look->waits = (char *)(uintptr_t)wipe_for(all, order, now_ms, arena);
            message->looks[message->n_looks++] = look;
        }
        return;
    }
    for (struct shard *shard = shards_next(all->shards, NULL); shard != NULL;
         shard = shards_next(all->shards, shard)) {
        struct pass_filter unused;
        if (shard->open && erasures_find(all, shard->id, &unused) == order->row->id) {
            report_shard(all, order, shard, message, arena);
        }
    }
}

void erasures_run(struct group_erasures *all, struct session *controller, uint64_t now_ms)
{
    const Weir__ClusterSettings *settings = route_settings(all->route);
    if (all->is_asking || settings == NULL || !settings->is_erasing) {
        if (!all->is_asking) {
            erasures_release(all);
        }
        return;
    }
    AUTO(arena_release) struct arena arena = {0};
    uint32_t leaders = 0;
    size_t orders = all->known == NULL ? 0 : all->known->n_erasures;
    Weir__ErasureSync message = WEIR__ERASURE_SYNC__INIT;
    message.version = all->known == NULL ? 0 : all->known->version;
    message.group = all->group;
    message.group_count = all->group_count;
    message.shards = arena_take(&arena, (shards_count(all->shards, &leaders) + (size_t)1) *
                                            sizeof(*message.shards));
    message.looks = arena_take(&arena, (orders + 1) * sizeof(*message.looks));
    for (size_t i = 0; i < orders && !arena.failed; i++) {
        report_order(all, &all->orders[i], now_ms, &message, &arena);
    }
    if (controller != NULL && !arena.failed) {
        all->is_asking = true;
        if (session_call(controller, RPC_ERASURE_SYNC,
                         (struct session_payload){.body = &message.base}, ERASURE_SYNC_TIMEOUT_MS,
                         &all->request, on_erasures) != STATUS_OK) {
            all->is_asking = false;
        }
    }
}
