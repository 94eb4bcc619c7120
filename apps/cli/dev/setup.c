/* What weir dev does as a client of its cluster: waits, and creates streams, queues and its user. */
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include <weir/weir.h>

#include "apps/cli/common/args.h"
#include "apps/cli/dev/internal.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/dev_cluster.h"
#include "base/json.h"
#include "lib/delivery/spec/target.h"

enum { POLL_MS = 10, HTTP_OK = 200, HTTP_CONFLICT = 409 };

enum status dev_stream_parse(const char *text, struct dev_stream *out, struct error *error)
{
    size_t length = strcspn(text, ":");
    uint64_t shards = 1;
    (void)snprintf(out->name, sizeof(out->name), "%.*s", (int)length, text);
    if (length == 0 || length > STREAM_NAME_MAX) {
        return error_set(error, STATUS_INVALID, "--stream: a name has 1 to %d characters",
                         STREAM_NAME_MAX);
    }
    if (text[length] == ':' && args_number(text + length + 1, "--stream: the shard count", 1,
                                           SHARDS_PER_STREAM_MAX, &shards, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    out->shards = (uint32_t)shards;
    return STATUS_OK;
}

static char last_failure[DEV_RESET_MESSAGE_BYTES];

bool dev_fail(const char *what, const char *reason)
{
    (void)snprintf(last_failure, sizeof(last_failure), "%s: %s", what, reason);
    (void)fprintf(stderr, "weir: %s\n", last_failure);
    return false;
}

static void close_client(struct weir_client **client)
{
    weir_client_close(*client);
}

static bool open_client(const struct dev *dev, struct weir_client **out)
{
    struct weir_error error;
    const struct weir_options options = {.bootstrap = dev->cluster.bootstrap,
                                         .ca_file = dev->cluster.ca_file,
                                         .cert_file = dev->cluster.cert_file,
                                         .key_file = dev->cluster.key_file};
    (void)unsetenv("WEIR_ACCESS_KEY_ID"); /* it is meant for another cluster */
    return weir_client_open(&options, out, &error) == WEIR_OK || dev_fail("connecting", error.text);
}

/* What exists already, from an earlier run in the same directory, is no failure. */
static bool call_iam(struct weir_client *client, const char *form)
{
    struct weir_error error;
    struct weir_rights_answer *response = NULL;
    if (weir_rights(client, form, DEV_STEP_MS, &response, &error) != WEIR_OK) {
        return dev_fail("creating the IAM user", error.text);
    }
    bool good = response->http == HTTP_OK || response->http == HTTP_CONFLICT ||
                dev_fail("creating the IAM user", response->json);
    weir_rights_answer_free(response);
    return good;
}

/* Brokers of an earlier run count as alive until they register again, with their new ports. */
static bool is_complete(const struct dev *dev, const struct weir_cluster *cluster)
{
    int registered = 0;
    for (size_t i = 0; i < cluster->broker_count; i++) {
        const struct weir_broker_status *broker = &cluster->brokers[i];
        registered += broker->alive && broker->session && broker->waits_ms == 0 &&
                      broker->id <= DEV_BROKERS && broker->port == dev->ports[broker->id].number;
    }
    return registered == DEV_BROKERS && cluster->shards_without_leader == 0;
}

static bool wait_for_brokers(const struct dev *dev, struct weir_client *client)
{
    for (uint64_t end_ms = clock_steady_ms() + DEV_STEP_MS; clock_steady_ms() < end_ms;) {
        struct weir_error error;
        struct weir_cluster *cluster = NULL;
        if (weir_cluster_status(client, DEV_STEP_MS, &cluster, &error) != WEIR_OK) {
            return dev_fail("waiting for the brokers", error.text);
        }
        bool complete = is_complete(dev, cluster);
        weir_cluster_free(cluster);
        if (complete) {
            return true;
        }
        (void)poll(NULL, 0, POLL_MS);
    }
    return dev_fail("waiting for the brokers", "timed out");
}

static bool create_stream(struct weir_client *client, const char *text, bool is_topic)
{
    struct dev_stream stream = {0};
    struct weir_error error;
    struct error wrong;
    if (dev_stream_parse(text, &stream, &wrong) != STATUS_OK) {
        return dev_fail(text, wrong.text);
    }
    const struct weir_create_options options = {.shards = stream.shards, .timeout_ms = DEV_STEP_MS};
    enum weir_status status = weir_stream_create(client, stream.name, &options, &error);
    if (is_topic && (status == WEIR_OK || status == WEIR_EXISTS)) {
        const struct weir_kafka_change change = {.timeout_ms = DEV_STEP_MS};
        status = weir_stream_kafka(client, stream.name, &change, &error);
    }
    return status == WEIR_OK || status == WEIR_EXISTS || dev_fail(text, error.text);
}

/* LocalStack's variable: NAME:SHARDS[:REGION], ... */
static bool create_listed_streams(struct weir_client *client)
{
    static const char variable[] = "KINESIS_INITIALIZE_STREAMS";
    const char *value = getenv(variable);
    AUTO(free_pointer) char *list = strdup(value == NULL ? "" : value);
    bool good = list != NULL;
    for (char *rest = list; good && rest != NULL;) {
        char *item = strsep(&rest, ", \n");
        const char *name = strsep(&item, ":"), *shards = strsep(&item, ":");
        char text[2 * STREAM_NAME_MAX];
        (void)snprintf(text, sizeof(text), "%s:%s", name,
                       shards == NULL || shards[0] == '\0' ? "1" : shards);
        good = name[0] == '\0' || create_stream(client, text, false);
    }
    return good || dev_fail(variable, "expected NAME:SHARDS,NAME:SHARDS");
}

static bool set_target(const struct dev *dev, struct weir_client *client, const char *name,
                       const struct target *target)
{
    AUTO(json_release) struct json json = {0};
    target_write(target, &json);
    const struct weir_secret secret = {TARGET_SECRET, dev->secret_key, strlen(dev->secret_key)};
    struct weir_define_options options = {
        .what = WEIR_DEFINE_CREATE,
        .definition = {.kind = TARGET_KIND,
                       .name = name,
                       .body = json.out.data,
                       .body_size = json.out.size,
                       .secrets = &secret,
                       .secret_count = target_traits(target)->has_buckets}};
    struct weir_error error;
    enum weir_status status = weir_define(client, &options, DEV_STEP_MS, NULL, &error);
    if (status == WEIR_EXISTS) {
        options.what = WEIR_DEFINE_UPDATE;
        status = weir_define(client, &options, DEV_STEP_MS, NULL, &error);
    }
    return status == WEIR_OK || dev_fail("creating the target for buckets", error.text);
}

/* Where Firehose delivers for every role and catalog. They are set anew at each start. */
static bool set_default_targets(const struct dev *dev, struct weir_client *client)
{
    struct target target = {.type = dev->forward[0] != '\0' ? TARGET_S3 : TARGET_FOLDER,
                            .buckets = "*"};
    if (target_traits(&target)->has_buckets) {
        (void)snprintf(target.url, sizeof(target.url), "http://%s", dev->forward);
        (void)snprintf(target.region, sizeof(target.region), "%s", dev->region);
        (void)snprintf(target.access_key, sizeof(target.access_key), "%s", dev->access_key);
        target.path_style = true;
    } else {
        AUTO(free_pointer) char *path = dev_make_buckets(dev);
        if (path == NULL) {
            return dev_fail("--buckets", strerror(errno));
        }
        (void)snprintf(target.path, sizeof(target.path), "%s", path);
    }
    struct target catalog = {.type = TARGET_ICEBERG};
    memcpy(catalog.path, target.path, sizeof(catalog.path));
    return set_target(dev, client, DEV_TARGET, &target) &&
           (target_traits(&target)->has_buckets ||
            set_target(dev, client, TARGET_DEV_CATALOG, &catalog));
}

static bool create_queue(struct weir_client *client, const char *name)
{
    struct weir_error error;
    const struct weir_queue_request request = {.action = WEIR_QUEUE_CREATE, .name = name};
    enum weir_status status = weir_queue_admin(client, &request, DEV_STEP_MS, NULL, &error);
    return status == WEIR_OK || status == WEIR_EXISTS || dev_fail(name, error.text);
}

/* A reserved port can be bound again until its server listens. */
static bool is_listening(uint16_t port)
{
    const struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    AUTO(close_fd) int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    return fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
           bind(fd, (const struct sockaddr *)&at, sizeof(at)) != 0;
}

/* Not as a client, which would back off, and spend handshakes. */
bool dev_wait_for_controller(const struct dev *dev)
{
    for (uint64_t end_ms = clock_steady_ms() + DEV_STEP_MS; clock_steady_ms() < end_ms;) {
        if (is_listening(dev->ports[DEV_CONTROLLER].number)) {
            return true;
        }
        (void)poll(NULL, 0, 1);
    }
    return dev_fail("waiting for the controller", "timed out");
}

static bool create_streams_and_queues(const struct dev *dev, struct weir_client *client)
{
    bool good = create_listed_streams(client);
    for (size_t i = 0; good && i < dev->options->stream_count; i++) {
        good = create_stream(client, dev->options->streams[i], dev->has_kafka);
    }
    for (size_t i = 0; good && i < dev->options->queue_count; i++) {
        good = create_queue(client, dev->options->queues[i]);
    }
    return good;
}

bool dev_create_resources(const struct dev *dev)
{
    AUTO(close_client) struct weir_client *client = NULL;
    bool good = open_client(dev, &client) &&
                call_iam(client, "Action=CreateUser&UserName=" DEV_USER) &&
                set_default_targets(dev, client) && wait_for_brokers(dev, client) &&
                create_streams_and_queues(dev, client);
    if (good && dev->cluster.console[0] != '\0') {
        dev_console_make_key(dev, client, DEV_STEP_MS);
    }
    /* Last: the gateway holds requests back until the user has a policy. */
    return good &&
           call_iam(client, "Action=AttachUserPolicy&UserName=" DEV_USER "&PolicyArn=" DEV_POLICY);
}

/* In a child, because they change the environment. */
static bool run_hooks_again(const struct dev *dev)
{
    int result = -1;
    pid_t child = fork();
    if (child == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        _exit(dev_run_hooks(dev) ? EXIT_SUCCESS : EXIT_FAILURE);
    }
    return (child > 0 && waitpid(child, &result, 0) == child && result == 0) ||
           dev_fail("--hooks", "they could not be run");
}

void dev_serve_resets(const struct dev *dev)
{
    struct weir_client *client = NULL; /* connecting takes longer than most resets */
    for (;;) {
        (void)poll(&(struct pollfd){.fd = dev->resets, .events = POLLIN}, 1, -1);
        AUTO(close_fd) int caller = accept4(dev->resets, NULL, NULL, SOCK_CLOEXEC);
        bool good = caller >= 0 && (client != NULL || open_client(dev, &client)) &&
                    dev_empty(dev, client) && create_streams_and_queues(dev, client);
        bool has_file = dev->options->setup_file != NULL, has_hooks = dev->options->hook_count > 0;
        if (good && (has_file || has_hooks)) {
            weir_client_close(client); /* no thread may be running at a fork */
            client = NULL;
            good = !has_file || dev_apply_file(dev) ||
                   dev_fail(dev->options->setup_file,
                            "it could not be applied; weir dev has printed why");
            good = good && (!has_hooks || run_hooks_again(dev));
        }
        const char *message = good ? DEV_RESET_DONE : last_failure;
        (void)send(caller, message, strlen(message), MSG_NOSIGNAL);
    }
}
