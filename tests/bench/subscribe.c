/* Creates topics and confirmed HTTP subscriptions at the controllers, for topic_scale.
 *
 * usage: weir_bench_subscribe TOPICS COUNT [PORT...]
 *
 * Without ports it creates COUNT topics, with ports COUNT subscriptions.
 * Subscription N is one of topic-(N mod TOPICS) to http://127.0.0.1:PORT/N, with raw delivery. The
 * environment names the cluster and an administrator's certificate. */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "client/cluster/cluster.h"
#include "proto/schema/topic.pb-c.h"

enum { CALLS = 500, TIMEOUT_MS = 120000 };

static struct {
    struct cluster *cluster;
    bool subscribes;
    unsigned long topics, count, started, done, port_count;
    char **ports;
} run;

static struct slot {
    struct cluster_call call;
    Weir__TopicControl control;
    Weir__SubscriptionRow row;
    Weir__SubscriptionSettings settings;
    char name[32], endpoint[64];
    uint8_t request[16];
} slots[CALLS];

/* So that rows are as large as those that brokers make. */
static char principal[] = "arn:aws:iam::000000000000:user/admin",
            base_url[] = "https://127.0.0.1:4567";

static void start(struct slot *s);

static void on_reply(struct cluster_call *call, const struct cluster_reply *reply)
{
    if (reply->status != STATUS_OK) {
        (void)fprintf(stderr, "%s\n", reply->text);
        _Exit(1);
    }
    if (++run.done == run.count) {
        net_loop_stop(cluster_loop(run.cluster));
    } else if (run.started < run.count) {
        start(CONTAINER_OF(call, struct slot, call));
    }
}

static void start(struct slot *s)
{
    unsigned long n = run.started++;
    *s = (struct slot){.control = WEIR__TOPIC_CONTROL__INIT,
                       .row = WEIR__SUBSCRIPTION_ROW__INIT,
                       .settings = WEIR__SUBSCRIPTION_SETTINGS__INIT};
    (void)snprintf(s->name, sizeof(s->name), "topic-%lu", n % run.topics);
    put_u64(s->request, rng_next(cluster_rng(run.cluster)));
    s->control.request = (ProtobufCBinaryData){.len = sizeof(s->request), .data = s->request};
    s->control.name = s->name;
    s->control.action = WEIR__TOPIC_CONTROL__ACTION__CREATE;
    if (run.subscribes) {
        (void)snprintf(s->endpoint, sizeof(s->endpoint), "http://127.0.0.1:%s/%lu",
                       run.ports[n % run.port_count], n);
        s->settings.raw = true;
        s->row.protocol = WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTP;
        s->row.endpoint = s->endpoint;
        s->row.settings = &s->settings;
        s->row.principal = principal;
        s->row.base_url = base_url;
        s->control.action = WEIR__TOPIC_CONTROL__ACTION__SUBSCRIBE;
        s->control.subscription = &s->row;
    }
    CHECK(cluster_call(run.cluster, &s->call, RPC_TOPIC_CONTROL, &s->control.base, true, TIMEOUT_MS,
                       on_reply) == STATUS_OK);
}

int main(int argc, char **argv)
{
    struct endpoint controllers[BOOTSTRAP_MAX];
    struct error error = {.text = "usage: weir_bench_subscribe TOPICS COUNT [PORT...]"};
    struct cluster_options options = {
        .loop = net_loop_new(NULL), .bootstrap = controllers, .seed = net_clock_us()};
    /* NOLINTBEGIN(concurrency-mt-unsafe): there is one thread */
    if (argc < 3 || getenv("WEIR_BOOTSTRAP") == NULL ||
        bootstrap_parse(getenv("WEIR_BOOTSTRAP"), controllers, &options.bootstrap_count, &error) !=
            STATUS_OK ||
        net_tls_open(getenv("WEIR_CA"), getenv("WEIR_CERT"), getenv("WEIR_KEY"), &options.tls,
                     &error) != STATUS_OK) {
        (void)fprintf(stderr, "%s\n", error.text);
        return 2;
    }
    /* NOLINTEND(concurrency-mt-unsafe) */
    run.cluster = cluster_open(&options);
    run.topics = strtoul(argv[1], NULL, 10);
    run.count = strtoul(argv[2], NULL, 10);
    run.ports = argv + 3;
    run.port_count = (unsigned long)argc - 3;
    run.subscribes = run.port_count > 0;
    CHECK(run.cluster != NULL && run.topics > 0 && run.count > 0);
    for (size_t i = 0; i < CALLS && i < run.count; i++) {
        start(&slots[i]);
    }
    net_loop_run(options.loop);
    return 0;
}
