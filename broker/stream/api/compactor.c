/* Watches the shards that are compacted or have a base, and speaks for them to the controllers. */
#include "broker/stream/api/compactor.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "broker/stream/api/compactor_look.h"

enum { REPORT_SHARDS_MAX = 1024, REPORT_TIMEOUT_MS = 3000 };

/* ---- the controllers ---- */

static void on_orders(struct session_request *request, const struct session_reply *reply)
{
    struct compactor *c = CONTAINER_OF(request, struct compactor, request);
    Weir__CompactionOrders *orders =
        reply->status == STATUS_OK && !c->api->closing
            ? weir__compaction_orders__unpack(NULL, reply->body.size, reply->body.data)
            : NULL;
    c->is_asking = false;
    for (size_t i = 0; orders != NULL && i < orders->n_shards; i++) {
        const Weir__CompactionOrder *order = orders->shards[i];
        struct idmap_node *node = idmap_find(&c->watched, order->shard);
        struct watched *w = node != NULL ? CONTAINER_OF(node, struct watched, node) : NULL;
        if (w != NULL && w->has_asked && order->may_remove) {
            w->readers_end = order->cut;
            watched_look(w);
        }
    }
    weir__compaction_orders__free_unpacked(orders, NULL);
}

static void send_report(struct compactor *c, struct session *controller)
{
    AUTO(free_pointer) Weir__ShardCompaction **all = calloc(c->watched.count + 1, sizeof(void *));
    size_t count = 0;
    if (all == NULL) {
        return;
    }
    IDMAP_FOR_EACH (node, &c->watched) {
        struct watched *w = CONTAINER_OF(node, struct watched, node);
        static char none[1];
        w->has_asked = w->report.state == STATE(AWAITS_READERS);
        w->report.reason = w->report.state == STATE(BLOCKED) ? w->failure.text : none;
        if (w->report.state != STATE(IDLE)) {
            all[count++] = &w->report;
        }
    }
    const size_t start = c->report_start < count ? c->report_start : 0;
    Weir__CompactionReport message = WEIR__COMPACTION_REPORT__INIT;
    message.shards = all + start;
    message.n_shards = min_u64(count - start, REPORT_SHARDS_MAX);
    c->report_start = (uint32_t)(start + message.n_shards);
    c->is_asking =
        count > 0 && session_call(controller, RPC_COMPACTION_REPORT,
                                  (struct session_payload){.body = &message.base},
                                  REPORT_TIMEOUT_MS, &c->request, on_orders) == STATUS_OK;
}

/* ---- all shards ---- */

static void watch(struct compactor *c, const struct shard *shard)
{
    struct watched probe = {.node.key = shard->id, .compactor = c, .epoch = shard->epoch};
    struct watched *w = NULL;
    if (watched_shard(&probe) != NULL && idmap_find(&c->watched, shard->id) == NULL &&
        (w = malloc(sizeof(*w))) != NULL) {
        *w = probe;
        list_init(&w->turn);
        weir__shard_compaction__init(&w->report);
        w->report.shard = shard->id;
        w->report.epoch = shard->epoch;
        idmap_insert(&c->watched, &w->node);
    }
}

void compactor_run(struct compactor *c, struct session *controller)
{
    struct shards *shards = c->api->options.shards;
    FOR_EACH_DUE (shard, shards, SHARD_TASK_COMPACTION) {
        if (shard->open) {
            watch(c, shard);
        }
    }
    IDMAP_FOR_EACH (node, &c->watched) {
        struct watched *w = CONTAINER_OF(node, struct watched, node);
        watched_look(w);
        if (w->job == NULL && !w->is_loading && watched_shard(w) == NULL) {
            struct shard *shard = shards_find(shards, node->key);
            if (shard != NULL) { /* it may be led here in a later epoch */
                shard_mark(shard, SHARD_TASK_COMPACTION);
            }
            idmap_remove(&c->watched, node);
            free(w);
        }
    }
    compactor_give_turns(c);
    if (controller != NULL && !c->is_asking && c->watched.count > 0) {
        send_report(c, controller);
    }
}

struct compactor *compactor_new(const struct compactor_options *options)
{
    struct compactor *c = calloc(1, sizeof(*c));
    if (c != NULL) {
        c->options = *options;
        c->api = options->api;
        list_init(&c->waiting);
    }
    return c;
}

void compactor_close(struct compactor *c)
{
    IDMAP_FOR_EACH (node, &c->watched) {
        watched_stop_job(CONTAINER_OF(node, struct watched, node));
    }
}

void compactor_free(struct compactor *c)
{
    if (c == NULL) {
        return;
    }
    IDMAP_FOR_EACH (node, &c->watched) {
        struct watched *w = CONTAINER_OF(node, struct watched, node);
        idmap_remove(&c->watched, node);
        job_free(w->job);
        free(w);
    }
    idmap_clear(&c->watched);
    free(c);
}

void compactor_erased(const struct compactor *c, const struct shard *shard, uint64_t erasure,
                      struct compactor_erased *out)
{
    struct idmap_node *node = idmap_find(&c->watched, shard->id);
    const struct watched *w = node != NULL ? CONTAINER_OF(node, struct watched, node) : NULL;
    *out = w != NULL && w->erasure_done >= erasure ? w->erased : (struct compactor_erased){0};
    if (w != NULL && !out->is_done) {
        (void)snprintf(out->waits, sizeof(out->waits), "%.199s",
                       w->report.state == STATE(BLOCKED)           ? w->failure.text
                       : w->report.state == STATE(AWAITS_REPLICAS) ? "a replica is away or behind"
                       : w->report.state == STATE(AWAITS_ARCHIVE)  ? "the archive is behind"
                                                                   : "");
    }
}
