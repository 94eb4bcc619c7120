/* weir-delivery: the worker for deliveries and topics. */
#include <string.h>
#include <unistd.h>

#include <curl/curl.h>

#include "apps/delivery/database/pool.h"
#include "apps/delivery/server/server.h"
#include "apps/delivery/transfer/results.h"
#include "apps/topics/server/topics.h"
#include "lib/delivery/spec/rest.h"
#include "lib/objects/credentials.h"
#include "lib/objects/objects.h"
#include "lib/objects/proxy.h"

enum { MEMORY_MIN = 16 * 1024 * 1024 };

struct delivery_config {
    struct worker_config common;
    uint64_t memory;
    char *credentials_file, *allow, *proxy, *proxy_hosts, *topic_ca_file;
    uint32_t topic_connections;
};

#define KEY(name, type, field, fallback, help)                              \
    {                                                                       \
        name, type, offsetof(struct delivery_config, field), fallback, help \
    }

static const struct config_key keys[] = {
    KEY("memory", CONFIG_BYTES, memory, "512MiB",
        "buffer memory for all deliveries; when it is full, objects are written early. Topics may use as much again, and the keys of Iceberg tables a quarter"),
    KEY("credentials-file", CONFIG_STRING, credentials_file, "",
        "where the credentials of targets with --worker-credentials come from"),
    KEY("allow", CONFIG_STRING, allow, "",
        "loopback, local or link-local addresses and networks that deliveries may connect to (others need no entry): 127.0.0.0/8,::1"),
    KEY("proxy", CONFIG_STRING, proxy, "", PROXY_HELP),
    KEY("proxy-hosts", CONFIG_STRING, proxy_hosts, "", PROXY_HOSTS_HELP),
    KEY("topic-connections", CONFIG_U32, topic_connections, "4096",
        "connections to the HTTP subscribers of topics"),
    KEY("topic-ca-file", CONFIG_STRING, topic_ca_file, "",
        "PEM file with the CAs of HTTPS subscribers; empty: the system's"),
};

static enum status check(const void *config, struct error *error)
{
    const struct delivery_config *c = config;
    struct guard guard;
    if (c->memory < MEMORY_MIN) {
        return error_set(error, STATUS_INVALID, "memory must be at least 16MiB");
    }
    if (c->topic_connections == 0) {
        return error_set(error, STATUS_INVALID, "topic-connections must be at least 1");
    }
    if (c->topic_ca_file[0] != '\0' && access(c->topic_ca_file, R_OK) != 0) {
        return error_set(error, STATUS_INVALID, "cannot read topic-ca-file %s", c->topic_ca_file);
    }
    enum status status = proxy_check(c->proxy, c->proxy_hosts, error);
    return status == STATUS_OK ? guard_parse(c->allow, &guard, error) : status;
}

struct program {
    struct worker worker;
    struct worker_requests tests;
    struct topics *topics;
};

static void write_metrics(void *context, struct metrics *m)
{
    struct program *p = context;
    deliveries_write_metrics(&p->worker, m);
    topics_metrics(p->topics, m);
}

static enum status probe(void *context, const char *resource, struct error *error)
{
    struct program *p = context;
    return topics_own_resource(resource) ? topics_probe(p->topics, resource, error)
                                         : trial_probe(&p->worker, resource, error);
}

static bool find_target(void *context, const char *name, struct target *out)
{
    struct place *place = place_choose_function(context, name);
    if (place == NULL) {
        return false;
    }
    *out = place->target;
    place_drop(place);
    return true;
}

static void poll_definitions(void *context)
{
    struct program *p = context;
    struct rest_report report = {.rests = atomic_load(&p->worker.deliveries) == 0 &&
                                          topics_rest(p->topics)};
    memcpy(report.process, p->worker.process->id, sizeof(report.process));
    worker_report(&p->worker.watch, REST_DEFINITION, bytes_of(&report, sizeof(report)));
    deliveries_reconcile(&p->worker);
}

static enum status start(void *context, struct worker_process *process, const void *loaded,
                         struct error *error)
{
    struct program *p = context;
    const struct delivery_config *config = loaded;
    struct worker *worker = &p->worker;
    if (curl_global_init(CURL_GLOBAL_DEFAULT) != 0) {
        return error_set(error, STATUS_NO_MEMORY, "cannot initialize libcurl");
    }
    deliveries_init(worker, process, config->memory);
    p->tests = (struct worker_requests){
        .kind = SPEC_TEST_KIND, .context = worker, .on_request = trial_respond};
    const struct topics_options topics = {.process = process,
                                          .guard = &worker->guard,
                                          .memory = config->memory,
                                          .connections = config->topic_connections,
                                          .ca_file = config->topic_ca_file,
                                          .find_target = find_target,
                                          .context = worker};
    objects_protect_archive(process->cluster);
    proxy_configure(config->proxy, config->proxy_hosts);
    credentials_configure(config->credentials_file, &process->is_stopping);
    enum status status = guard_parse(config->allow, &worker->guard, error);
    status = status == STATUS_OK ? topics_start(&topics, &p->topics, error) : status;
    status = status == STATUS_OK ? worker_serve(process, &p->tests, error) : status;
    status = status == STATUS_OK
                 ? worker_repeat(process, RESULTS_SWEEP_MS, results_sweep, worker, error)
                 : status;
    status = status == STATUS_OK ? worker_repeat(process, POOL_SWEEP_MS, pools_sweep, NULL, error)
                                 : status;
    status = status == STATUS_OK
                 ? worker_repeat(process, SCHEMAS_POLL_MS, schemas_poll, worker, error)
                 : status;
    return status == STATUS_OK ? worker_repeat(process, WORKER_POLL_MS, poll_definitions, p, error)
                               : status;
}

static void stop(void *context)
{
    struct program *p = context;
    deliveries_stop(&p->worker);
    topics_join(p->topics);
    schemas_stop(&p->worker);
    targets_release(&p->worker);
    pools_close();
}

static const struct worker_type type = {
    .program = "weir-delivery",
    .summary = "Delivers streams into object stores, each record once.",
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
    .config_bytes = sizeof(struct delivery_config),
    .check = check,
    .start = start,
    .stop = stop,
    .write_metrics = write_metrics,
    .probe = probe,
};

int main(int argc, char **argv)
{
    static struct program program;
    if (argc == 2 && strcmp(argv[1], EVALUATOR_OPTION) == 0) {
        return evaluator_main();
    }
    memory_begin();
    return worker_main(&type, &program, argc, argv);
}
