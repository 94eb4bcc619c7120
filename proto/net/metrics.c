/* What is counted of a loop's sessions, as metrics. */
#include "base/metrics.h"

#include "proto/net/loop.h"

static const char *const names[NET_COUNTERS] = {
#define X(number, NAME, kind, from, to, what) #NAME,
    RPC_METHODS(X)
#undef X
};

enum net_counter net_counter_of(enum rpc_method method)
{
    switch (method) {
#define X(number, NAME, kind, from, to, what) \
    case RPC_##NAME:                          \
        return COUNTER_OF_##NAME;
        RPC_METHODS(X)
#undef X
    }
    return NET_COUNTERS;
}

void net_metrics(const struct net_loop *loop, struct metrics *m)
{
    const struct net_stats *stats = &loop->stats;
    metrics_one(m, "weir_connections_accepted_total", METRIC_COUNTER,
                "Connections of other processes and of native clients.", (double)stats->accepted);
    metrics_one(m, "weir_connections_turned_away_total", METRIC_COUNTER,
                "Connections rejected because of a limit.", (double)stats->turned_away);
    metrics_one(m, "weir_tls_handshakes_refused_total", METRIC_COUNTER,
                "Connections closed before the TLS handshake completed.", (double)stats->refused);
    metrics_family(m, "weir_rpc_calls_total", METRIC_COUNTER,
                   "Completed calls of the native protocol.");
    for (size_t i = 0; i < NET_COUNTERS; i++) {
        if (stats->method[i].calls > 0) {
            metrics_put(m, (double)stats->method[i].calls, "method", names[i], NULL);
        }
    }
    metrics_family(m, "weir_rpc_errors_total", METRIC_COUNTER,
                   "Native calls that returned an error.");
    for (size_t i = 0; i < NET_COUNTERS; i++) {
        if (stats->method[i].calls > 0) {
            metrics_put(m, (double)stats->method[i].failed, "method", names[i], NULL);
        }
    }
    metrics_family(
        m, "weir_rpc_seconds", METRIC_HISTOGRAM,
        "Latency of native calls to the last response; READ includes the wait for records.");
    for (size_t i = 0; i < NET_COUNTERS; i++) {
        if (stats->method[i].calls > 0) {
            metrics_put_histogram(m, &stats->method[i].answered, "method", names[i], NULL);
        }
    }
}
