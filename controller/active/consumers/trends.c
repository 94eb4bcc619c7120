/* The history of each consumer's lag, for LAG_HISTORY. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/idmap.h"
#include "base/minmax.h"
#include "base/sha256.h"
#include "controller/active/consumers/consumers.h"
#include "controller/active/consumers/kafka_positions.h"
#include "controller/active/consumers/lags.h"
#include "controller/context/rights.h"
#include "controller/core/lag/lag.h"
#include "lib/flow/flow.h"

enum {
    TREND_SAMPLE_MS = 20 * 1000,
    TREND_MINUTE_MS = 60 * 1000,
    TRENDS_MAX = 4000 /* of 7 KB each */
};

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

/* `sample` is NULL if the consumer exists, but its lag is unknown. */
static void trends_record(const struct controller *c, Weir__Flow__Kind kind, const char *name,
                          const struct trend_point *sample)
{
    struct app_trend *app = trend_for(duty_state(c, DUTY_TRENDS), trend_key(name, kind));
    if (app != NULL) {
        app->exists = true;
    }
    if (app != NULL && sample != NULL) {
        trend_record(&app->trend, *sample);
    }
}

/* Forgets the consumers that were not recorded since the last call. */
static void trends_sweep(struct controller *c)
{
    struct idmap *trends = duty_state(c, DUTY_TRENDS);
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
    if (in->is_kafka_group ? !rights_see_group(c, call, in->application)
                           : !rights_see_application(c, call, in->application)) {
        session_reply_error(call, STATUS_DENIED, NULL, "the lag of %s",
                            in->is_kafka_group ? "a group needs kafka-cluster:DescribeGroup"
                                               : "an application needs weir:DescribeApplication");
        return;
    }
    struct idmap_node *node =
        idmap_find(duty_state(c, DUTY_TRENDS), trend_key(in->application, kind));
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

/* ---- the duty ---- */

static uint64_t next_sample(struct controller *c)
{
    return controller_now(c) + TREND_SAMPLE_MS;
}

static bool sample_kafka_group(Weir__KafkaPositions *positions, void *context)
{
    struct controller *c = context;
    const struct trend_point sum = {.minute = (uint32_t)(controller_clock_ms(c) / TREND_MINUTE_MS),
                                    .records = positions->records,
                                    .ms = positions->ms};
    if (positions->n_topics > 0) {
        trends_record(c, FLOW_KIND(KAFKA), positions->group->name,
                      positions->is_known ? &sum : NULL);
    }
    return true;
}

static uint64_t sample(struct controller *c)
{
    AUTO(lags_release) struct lags lags = {.c = c};
    lags_gather(&lags);
    if (lags.arena.failed) {
        return next_sample(c);
    }
    for (size_t i = 0; i < lags.count;) {
        const Weir__Sizes__Lag *first = lags.rows[i];
        struct trend_point sum = {.minute = (uint32_t)(controller_clock_ms(c) / TREND_MINUTE_MS)};
        bool is_known = true;
        for (; i < lags.count && lags.rows[i]->application == first->application; i++) {
            is_known = is_known && lags.rows[i]->known;
            sum.records += lags.rows[i]->records;
            sum.is_upper_bound |= lags.rows[i]->is_upper_bound;
            sum.ms = max_u64(sum.ms, lags.rows[i]->ms);
        }
        trends_record(c, first->is_kcl ? FLOW_KIND(KCL) : FLOW_KIND(APP), first->application,
                      is_known ? &sum : NULL);
    }
    (void)kafka_positions_each(c, KAFKA_WATCHED, sample_kafka_group, c);
    trends_sweep(c);
    return next_sample(c);
}

const struct duty trends_duty = {.state_bytes = sizeof(struct idmap),
                                 .release = trends_sweep,
                                 .begin = next_sample,
                                 .tick = sample,
                                 .metrics = lags_metrics};
