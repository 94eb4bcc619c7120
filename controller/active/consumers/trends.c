#include "controller/active/consumers/trends.h"

#include <stdlib.h>

#include "base/sha256.h"
#include "controller/active/consumers/kafka_positions.h"
#include "controller/context/rights.h"

enum { TREND_MINUTE_MS = 60 * 1000, TRENDS_MAX = 4000 /* of 7 KB each */ };

struct app_trend {
    struct idmap_node node;
    bool exists; /* at the last sample */
    struct trend trend;
};

static uint64_t trend_key(const char *application, Weir__Flow__Kind kind)
{
    uint8_t digest[SHA256_BYTES];
    sha256_of(bytes_of_string(application), digest);
    return get_u64(digest) + kind;
}

/* NULL: there is no room for another. */
static struct app_trend *trend_for(struct idmap *trends, uint64_t key)
{
    struct idmap_node *node = idmap_find(trends, key);
    if (node != NULL) {
        return CONTAINER_OF(node, struct app_trend, node);
    }
    struct app_trend *app = trends->count < TRENDS_MAX ? calloc(1, sizeof(*app)) : NULL;
    if (app != NULL) {
        app->node.key = key;
    }
    if (app == NULL || !idmap_add(trends, &app->node)) {
        free(app);
        return NULL;
    }
    return app;
}

void trends_record(const struct controller *c, Weir__Flow__Kind kind, const char *name,
                   const struct trend_point *sample)
{
    struct app_trend *app = trend_for(sizes_trends(c), trend_key(name, kind));
    if (app != NULL) {
        app->exists = true;
    }
    if (app != NULL && sample != NULL) {
        trend_record(&app->trend, *sample);
    }
}

void trends_sweep(const struct controller *c)
{
    struct idmap *trends = sizes_trends(c);
    IDMAP_FOR_EACH (node, trends) {
        struct app_trend *app = CONTAINER_OF(node, struct app_trend, node);
        if (app->exists) {
            app->exists = false;
        } else {
            idmap_remove(trends, node);
            free(app);
        }
    }
}

void handle_lag_history(struct controller *c, struct session_call *call, Weir__GetLagHistory *in)
{
    struct trend_point points[TREND_POINTS];
    uint32_t minutes[TREND_POINTS];
    uint64_t records[TREND_POINTS], ms[TREND_POINTS];
    protobuf_c_boolean is_upper_bound[TREND_POINTS];
    const Weir__Flow__Kind kind = in->is_kafka_group ? FLOW_KIND(KAFKA)
                                  : in->is_kcl       ? FLOW_KIND(KCL)
                                                     : FLOW_KIND(APP);
    if (in->is_kafka_group ? !kafka_group_is_visible(c, call, in->application)
                           : !rights_see_application(c, call, in->application)) {
        session_reply_error(call, STATUS_DENIED, NULL, "the lag of %s",
                            in->is_kafka_group ? "a group needs kafka-cluster:DescribeGroup"
                                               : "an application needs weir:DescribeApplication");
        return;
    }
    struct idmap_node *node = idmap_find(sizes_trends(c), trend_key(in->application, kind));
    size_t count = node == NULL
                       ? 0
                       : trend_read(&CONTAINER_OF(node, struct app_trend, node)->trend,
                                    (uint32_t)(controller_clock_ms(c) / TREND_MINUTE_MS), points);
    for (size_t i = 0; i < count; i++) {
        minutes[i] = points[i].minute;
        records[i] = points[i].records;
        ms[i] = points[i].ms;
        is_upper_bound[i] = points[i].is_upper_bound;
    }
    Weir__LagHistory reply = WEIR__LAG_HISTORY__INIT;
    reply.minute = minutes;
    reply.records = records;
    reply.ms = ms;
    reply.is_upper_bound = is_upper_bound;
    reply.n_minute = reply.n_is_upper_bound = reply.n_records = reply.n_ms = count;
    reply_message(call, &reply.base);
}
