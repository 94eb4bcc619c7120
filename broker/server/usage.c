/* Sends a loop's meter to the active controller. */
#include "base/minmax.h"
#include "base/random.h"
#include "broker/server/server_internal.h"
#include "lib/usage/owner.h"

enum {
    USAGE_CALL_MS = 3000,
    /* From a use to its report, which is what a killed broker loses. Each loop of the cluster and each
     * row of the last report count, and so bound the active controller's work. */
    USAGE_DELAY_MS_MIN = 200,
    USAGE_DELAY_MS_EACH = 5,
    USAGE_DELAY_MS_MAX = 30 * 1000,
};

static bool send_usage(struct server_loop *l, bool only_rows);

static void on_usage_due(struct net_timer *timer)
{
    struct server_loop *l = CONTAINER_OF(timer, struct server_loop, usage.timer);
    l->usage.last_rows = meter_seal(l->meter);
    (void)send_usage(l, true);
}

static void schedule_usage(struct server_loop *l)
{
    if (l->closing || net_timer_is_set(&l->usage.timer)) {
        return;
    }
    uint64_t loops = (uint64_t)route_broker_count(l->view.route) * l->server->loop_count;
    uint64_t delay_ms =
        min_u64((loops + l->usage.last_rows) * USAGE_DELAY_MS_EACH, USAGE_DELAY_MS_MAX);
    status_ignore(net_timer_start(l->net, &l->usage.timer,
                                  net_now_ms(l->net) + max_u64(delay_ms, USAGE_DELAY_MS_MIN),
                                  on_usage_due),
                  "the housekeeping seals instead");
}

static bool find_usage_owner(const struct cluster_view *view, Weir__UsageRow__Kind kind,
                             uint64_t id, Weir__UsageRow *out)
{
    const Weir__ClusterSettings *settings = route_settings(view->route);
    if (kind == USAGE_KIND(STREAM)) {
        const struct route_stream *stream = route_stream(view->route, (uint32_t)id);
        return stream != NULL &&
               usage_owner_of_stream(settings, stream->name, stream->attributes, out);
    }
    if (kind == USAGE_KIND(QUEUE)) {
        const Weir__QueueRow *queue = catalog_get(view->catalog, id);
        if (queue != NULL) {
            *out = usage_owner(settings, kind, queue->name, queue->tags, queue->n_tags);
        }
        return queue != NULL;
    }
    const Weir__TopicRow *topic = catalog_topic_get(view->catalog, id);
    if (topic != NULL) {
        *out = usage_owner(settings, kind, topic->name, topic->tags, topic->n_tags);
    }
    return topic != NULL;
}

static bool on_first_use(void *context, Weir__UsageRow__Kind kind, uint64_t id, Weir__UsageRow *out)
{
    struct server_loop *l = context;
    bool is_charged = find_usage_owner(&l->view, kind, id, out);
    if (is_charged) {
        schedule_usage(l);
    }
    return is_charged;
}

struct meter *loop_new_meter(struct server_loop *l)
{
    struct meter_options options = {.find_owner = on_first_use, .context = l};
    random_fill(&options.sender, sizeof(options.sender));
    options.sender |= UINT64_C(1) << 63;
    return meter_new(&options);
}

static void on_usage_receipt(struct session_request *request, const struct session_reply *reply)
{
    struct server_loop *l = CONTAINER_OF(request, struct server_loop, usage.request);
    Weir__UsageReceipt *receipt =
        reply->status == STATUS_OK && !l->closing
            ? weir__usage_receipt__unpack(NULL, reply->body.size, reply->body.data)
            : NULL;
    l->usage.is_asking = false;
    l->usage.is_refused = reply->status == STATUS_UNSUPPORTED;
    if (receipt != NULL) { /* otherwise the next tick asks again */
        meter_take_receipt(l->meter, receipt);
        weir__usage_receipt__free_unpacked(receipt, NULL);
        (void)send_usage(l, true);
    }
}

/* False: all reports are stored, or no controller takes any. */
static bool send_usage(struct server_loop *l, bool only_rows)
{
    struct session *session = uplink_controller(l);
    Weir__UsageReport report;
    if (session == NULL || !meter_next(l->meter, &report)) {
        return false;
    }
    if (!l->usage.is_asking && (report.n_rows > 0 || !only_rows)) {
        Weir__UsageCall call = WEIR__USAGE_CALL__INIT;
        call.report = &report;
        call.is_urgent = l->usage.is_leaving;
        l->usage.is_asking =
            session_call(session, RPC_USAGE_REPORT, (struct session_payload){.body = &call.base},
                         USAGE_CALL_MS, &l->usage.request, on_usage_receipt) == STATUS_OK;
    }
    return true;
}

void loop_report_usage(struct server_loop *l)
{
    if (!net_timer_is_set(&l->usage.timer)) {
        (void)meter_seal(l->meter); /* what found no room when it was due */
    }
    (void)send_usage(l, false);
}

bool loop_hand_in_usage(struct server_loop *l)
{
    if (l->meter == NULL || l->closing) {
        return true;
    }
    l->usage.is_leaving = true;
    (void)meter_seal(l->meter);
    return l->usage.is_refused || !send_usage(l, false);
}
