/* Asks the cluster every two seconds, however many browsers there are, and keeps 15 minutes of its
 * figures. It has the console's own handle, which sees the names and figures of all streams and no
 * records: view.h reduces them to what a user may see.
 *
 * The collector's thread writes under `lock`. Others read under it, and must not block meanwhile. */
#pragma once

#include <stdatomic.h>

#include "apps/console/core/lock.h"
#include "apps/status/groups.h"
#include "apps/status/health.h"
#include "apps/status/meter.h"
#include "apps/status/series.h"
#include "base/arena.h"
#include "base/idmap.h"
#include "base/metrics.h"
#include "base/stream_name.h"

enum { MOVES_SHOWN = 50 };

enum rate {
    RATE_IN_BYTES,
    RATE_IN_RECORDS,
    RATE_OUT_BYTES,
    RATE_OUT_RECORDS,
    RATE_THROTTLES,
    RATES
};
/* Their names in the API, and their values in a set of counters. */
extern const char *const rate_names[RATES];
uint64_t rate_counter(const struct weir_counters *counters, enum rate rate);

/* The first member of what the collector's maps hold. */
struct tracked {
    struct idmap_node node;
    uint64_t seen; /* the last step in which it was listed */
};

struct tracked_stream {
    struct tracked entry; /* by id */
    struct weir_stream stream;
    uint32_t open_shards, unavailable_shards;
    struct weir_stream_settings *settings; /* or NULL */
    struct weir_stream_size size;
    bool size_is_upper_bound;
    struct series rates[RATES], iterator_age_ms;
    const struct weir_fan_out_lag *fan_out; /* in collector.fan_out */
    size_t fan_out_count;
    struct series fan_out_lag_ms; /* the greatest */
};

struct tracked_app {
    struct tracked entry; /* by app_key() or group_key() */
    struct weir_app app;
    const Weir__KafkaPositions *group; /* in collector.groups; NULL for an application */
    char kind[WEIR_APP_KIND_BYTES];
    bool is_kcl;
    const struct weir_lag *lags; /* in collector.sizes or collector.groups */
    bool lag_is_upper_bound;
    size_t lag_count;
    double records; /* their exact sum, or NAN */
    struct series lag_ms, lag_records;
};

struct tracked_broker {
    struct tracked entry;                  /* by id */
    uint64_t away_since_ms;                /* 0: it responds */
    double commits[HISTOGRAM_BUCKETS + 1]; /* its histogram, cumulative */
    bool has_commits;
    struct series rates[RATES], commit_p99_ms;
};

struct dated_findings {
    struct judge judge;
    uint64_t since_ms[JUDGE_FINDINGS_MAX]; /* Unix */
};

/* Replaces them. Those that remain keep their dates. */
void findings_take(struct dated_findings *kept, const struct judge *judge, uint64_t now_ms);

struct collector {
    struct health_options options;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t wake;
    bool is_stopping;
    _Atomic uint64_t rounds, apps_generation;
    _Atomic uint64_t round_trip_ms; /* of a recent request to the active controller, or 0 */
    atomic_bool has_controller, is_degraded; /* degraded: a process does not respond */

    char region[64];  /* "": no status yet, and nobody can sign in */
    char account[16]; /* set with it, once */
    bool has_queues, has_topics;
    uint64_t as_of_ms, status_ms, no_controller_since_ms; /* Unix */
    /* .cluster is the last status that a controller gave, or NULL; the answers are always current. */
    struct processes processes;
    bool is_status_current;
    struct weir_moves *moves;   /* or NULL */
    double copied[MOVES_SHOWN]; /* of the first moves: 0 to 1, or NAN */
    uint32_t unled_shards;      /* not collector_is_led(); without those of queues and topics */
    atomic_bool topics_lack_leader;
    struct dated_findings findings;

    /* The newest step of the rates, with the Unix time of its end; and that of the lags. */
    uint64_t step, step_ms, lag_step;
    uint64_t metadata_version;
    struct meter meter;
    struct weir_sizes *sizes;
    struct arena groups;
    struct weir_fan_out_lags *fan_out; /* or NULL */
    struct idmap streams, apps, brokers;
    struct series rates[RATES], commit_p99_ms;
    struct series silent_brokers; /* whose share the rates lack */
};

/* `collector` starts zeroed. False: no thread could be started. */
bool collector_start(struct collector *collector, const struct health_options *options);
void collector_stop(struct collector *collector);

/* "host:port,host:port" of the brokers, those that respond first. Takes the lock. */
const char *collector_brokers(struct collector *collector, struct arena *arena);

/* Under the lock. Without a controller, a broker is away if it does not respond to the console. */
bool collector_is_away(const struct collector *c, const struct weir_broker_status *broker);
bool collector_has_majority(const struct collector *c, const struct weir_shard *shard);
/* The shard has a majority and a leader that is not away. */
bool collector_is_led(const struct collector *c, const struct weir_shard *shard);
/* The controller goes on giving the last report of a leader that is gone. */
bool collector_knows_lag(const struct collector *c, const struct weir_lag *lag);
/* NULL: it is unknown even whether the consumer reads. */
const struct weir_fan_out_lag *collector_fan_out(const struct collector *c,
                                                 const struct tracked_stream *stream,
                                                 const struct weir_stream_consumer *consumer);

/* A delivery keeps its checkpoints as an application, but is not shown as a consumer. */
static inline bool app_is_delivery(const char *name)
{
    return strncmp(name, "delivery.", strlen("delivery.")) == 0;
}

uint64_t app_key(const char *name, bool is_kcl);
uint64_t group_key(const char *name);

static inline const char *tracked_app_name(const struct tracked_app *app)
{
    return app->group != NULL ? app->group->group->name : app->app.name;
}

/* A Kafka group that health ignores. Its lag is not that of a stream or of the cluster. */
static inline bool tracked_app_is_short_lived(const struct tracked_app *app)
{
    return app->group != NULL && !app->group->is_watched;
}

uint32_t stream_open_shards(const struct weir_stream *stream);

/* The tracked_stream, tracked_app or tracked_broker with this key, or NULL. */
static inline void *tracked_find(const struct idmap *map, uint64_t key)
{
    return idmap_find(map, key);
}
