/* Deletes everything that clients have created, through the calls that they could use themselves. So
 * the servers keep running, and open clients stay connected. */
#include <netdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include <weir/weir.h>

#include "apps/cli/dev/internal.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/config.h"
#include "base/dev_cluster.h"
#include "client/admin/admin.h"
#include "client/admin/kafka_groups.h"
#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"
#include "proto/schema/team.pb-c.h"

enum { PAUSE_MS_MAX = 100, RESPONSE_BYTES = 64 * 1024, DELETIONS_AT_ONCE = 16 };

void sweep_note(struct sweep *s, const char *kind, const char *name, const char *failure)
{
    s->found++;
    (void)snprintf(s->last, sizeof(s->last), "%s %s: %s", kind, name,
                   failure != NULL ? failure : "a client keeps creating it");
}

/* Notes a deletion. */
static void note(struct sweep *s, const char *kind, const char *name, enum weir_status status)
{
    sweep_note(s, kind, name, status == WEIR_OK ? NULL : s->error.text);
}

/* A list that cannot be read may have entries. */
static bool is_listed(struct sweep *s, const char *kind, enum weir_status status)
{
    if (status != WEIR_OK) {
        note(s, "listing", kind, status);
    }
    return status == WEIR_OK;
}

/* The entries of a list, which several threads delete, so that the servers' syncs are shared. */
struct deletions {
    void (*delete_one)(struct sweep *s, const void *list, size_t i);
    const void *list;
    size_t count;
    atomic_size_t next;
};

struct deleter {
    struct deletions *all;
    struct sweep sweep;
    pthread_t thread;
};

static void *delete_some(void *argument)
{
    struct deleter *d = argument;
    for (size_t i; (i = atomic_fetch_add(&d->all->next, 1)) < d->all->count;) {
        d->all->delete_one(&d->sweep, d->all->list, i);
    }
    return NULL;
}

/* The first deleter is this thread. */
static void delete_all(struct sweep *s, struct deletions *all)
{
    struct deleter deleters[DELETIONS_AT_ONCE];
    size_t count = 0;
    for (; count < DELETIONS_AT_ONCE && count < all->count; count++) {
        struct deleter *d = &deleters[count];
        *d = (struct deleter){.all = all, .sweep = {.dev = s->dev, .client = s->client}};
        if (count > 0 && pthread_create(&d->thread, NULL, delete_some, d) != 0) {
            break;
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (i == 0) {
            (void)delete_some(&deleters[i]);
        } else {
            (void)pthread_join(deleters[i].thread, NULL);
        }
        if (deleters[i].sweep.found > 0) {
            s->found += deleters[i].sweep.found;
            memcpy(s->last, deleters[i].sweep.last, sizeof(s->last));
        }
    }
}

static bool is_default_target(const struct weir_definition *definition)
{
    return strcmp(definition->kind, TARGET_KIND) == 0 &&
           (strcmp(definition->name, DEV_TARGET) == 0 ||
            strcmp(definition->name, TARGET_DEV_CATALOG) == 0);
}

/* Deliveries, event source mappings, targets, schemas and SQL applications. */
static void sweep_definitions(struct sweep *s)
{
    struct weir_definitions *list = NULL;
    struct weir_define_options call = {.what = WEIR_DEFINE_LIST};
    if (!is_listed(s, "definitions", weir_define(s->client, &call, 0, &list, &s->error))) {
        return;
    }
    for (const struct weir_definition *d = list->definitions; d < list->definitions + list->count;
         d++) {
        char leases[sizeof(SPEC_APPLICATION) + SPEC_NAME_BYTES];
        (void)snprintf(leases, sizeof(leases), SPEC_APPLICATION "%s", d->name);
        call = (struct weir_define_options){.what = WEIR_DEFINE_DELETE,
                                            .definition = {.kind = d->kind, .name = d->name},
                                            .application =
                                                strcmp(d->kind, SPEC_KIND) == 0 ? leases : NULL};
        if (!is_default_target(d)) {
            note(s, d->kind, d->name, weir_define(s->client, &call, 0, NULL, &s->error));
        }
    }
    weir_definitions_free(list);
}

#define TOPIC_ARN "\"TopicArn\": \"arn:aws:sns:us-east-1:000000000000:%s\""

static enum weir_status delete_topic(struct sweep *s, const char *name)
{
    char input[2 * DEV_PATH_BYTES];
    (void)snprintf(input, sizeof(input), "{" TOPIC_ARN "}", name);
    return weir_topic_call(s->client, "DeleteTopic", input, 0, NULL, &s->error);
}

/* Removes the policy and the archive, either of which can prevent the topic's deletion. */
static void unprotect_topic(const struct sweep *s, const char *name)
{
    static const char *const attributes[] = {"Policy", "ArchivePolicy"};
    for (size_t i = 0; i < sizeof(attributes) / sizeof(*attributes); i++) {
        char input[2 * DEV_PATH_BYTES];
        (void)snprintf(input, sizeof(input),
                       "{" TOPIC_ARN ", \"AttributeName\": \"%s\", \"AttributeValue\": \"\"}", name,
                       attributes[i]);
        enum weir_status status =
            weir_topic_call(s->client, "SetTopicAttributes", input, 0, NULL, NULL);
        (void)status; /* the next deletion says what is left */
    }
}

static void sweep_topic(struct sweep *s, const void *list, size_t i)
{
    const char *name = ((const struct weir_topics *)list)->topics[i].name;
    enum weir_status status = delete_topic(s, name);
    note(s, "topic", name, status);
    if (status != WEIR_OK) {
        unprotect_topic(s, name);
    }
}

static void sweep_topics(struct sweep *s)
{
    struct weir_topics *list = NULL;
    const struct weir_topic_request call = {.action = WEIR_TOPIC_LIST};
    if (is_listed(s, "topics", weir_topic_admin(s->client, &call, 0, &list, &s->error))) {
        delete_all(
            s, &(struct deletions){.delete_one = sweep_topic, .list = list, .count = list->count});
        weir_topics_free(list);
    }
}

static void sweep_queue(struct sweep *s, const void *list, size_t i)
{
    const struct weir_queue_request call = {
        .action = WEIR_QUEUE_DELETE, .name = ((const struct weir_queues *)list)->queues[i].name};
    note(s, "queue", call.name, weir_queue_admin(s->client, &call, 0, NULL, &s->error));
}

static void sweep_queues(struct sweep *s)
{
    struct weir_queues *list = NULL;
    const struct weir_queue_request call = {.action = WEIR_QUEUE_LIST};
    if (is_listed(s, "queues", weir_queue_admin(s->client, &call, 0, &list, &s->error))) {
        delete_all(
            s, &(struct deletions){.delete_one = sweep_queue, .list = list, .count = list->count});
        weir_queues_free(list);
    }
}

static void sweep_stream(struct sweep *s, const void *list, size_t i)
{
    const struct weir_stream *stream = &((const struct weir_stream_list *)list)->streams[i];
    if (stream->state == WEIR_STREAM_DELETING) {
        sweep_note(s, "stream", stream->name, "the brokers have not dropped it");
    } else {
        note(s, "stream", stream->name,
             weir_stream_delete(s->client, stream->name, false, 0, &s->error));
    }
}

static void sweep_streams(struct sweep *s)
{
    struct weir_stream_list *list = NULL;
    if (is_listed(s, "streams", weir_stream_list(s->client, 0, &list, &s->error))) {
        delete_all(
            s, &(struct deletions){.delete_one = sweep_stream, .list = list, .count = list->count});
        weir_stream_list_free(list);
    }
}

static void sweep_applications(struct sweep *s)
{
    struct weir_apps *list = NULL;
    struct weir_app_request call = {.action = WEIR_APP_LIST};
    if (!is_listed(s, "applications", weir_app(s->client, &call, 0, &list, &s->error))) {
        return;
    }
    for (size_t i = 0; i < list->app_count; i++) {
        struct weir_apps *reply = NULL;
        call = (struct weir_app_request){
            .action = WEIR_APP_DELETE, .application = list->apps[i].name, .force = true};
        note(s, "application", call.application, weir_app(s->client, &call, 0, &reply, &s->error));
        weir_apps_free(reply);
    }
    weir_apps_free(list);
}

/* The next pass gets the further pages. */
static void sweep_kafka_groups(struct sweep *s)
{
    const Weir__KafkaGroupReply *list = NULL, *reply = NULL;
    Weir__KafkaGroupControl call = WEIR__KAFKA_GROUP_CONTROL__INIT;
    call.action = GROUP_ACTION(LIST);
    if (!is_listed(s, "Kafka groups",
                   admin_kafka_groups(s->client, &call, 0, &s->arena, &list, &s->error))) {
        return;
    }
    for (size_t i = 0; i < list->n_groups; i++) {
        weir__kafka_group_control__init(&call);
        call.action = GROUP_ACTION(DELETE);
        call.group = list->groups[i]->name;
        call.force = true;
        note(s, "Kafka group", call.group,
             admin_kafka_groups(s->client, &call, 0, &s->arena, &reply, &s->error));
    }
}

/* The archive protects its target, and can go once its streams have. */
static void sweep_archive(struct sweep *s)
{
    struct weir_archive *archive = NULL;
    const struct weir_archive_change call = {.action = WEIR_ARCHIVE_UNSET, .accept_loss = true};
    if (is_listed(s, "the archive", weir_archive_status(s->client, 0, &archive, &s->error)) &&
        archive->is_set) {
        note(s, "archive in", archive->target,
             weir_archive_control(s->client, &call, 0, &s->error));
    }
    weir_archive_free(archive);
}

/* A team's quota could refuse the streams of the options. */
static void sweep_teams(struct sweep *s)
{
    Weir__Empty nothing = WEIR__EMPTY__INIT;
    struct admin_read read = {RPC_TEAMS, &nothing.base, &weir__teams__descriptor, &s->arena, NULL};
    if (!is_listed(s, "teams", admin_read(s->client, &read, 0, &s->error))) {
        return;
    }
    const Weir__Teams *list = read.reply;
    for (size_t i = 0; i < list->n_teams; i++) {
        Weir__TeamControl call = WEIR__TEAM_CONTROL__INIT;
        call.team = list->teams[i]->team;
        call.deletes = true;
        const struct admin_question question = {
            .method = RPC_TEAM_CONTROL, .body = &call.base, .changes = true};
        note(s, "team", call.team->name,
             admin_ask(s->client, &question, ADMIN_WAIT(0, NULL, &s->error)));
    }
}

static void change_key(struct sweep *s, const char *id, enum weir_ring_action action)
{
    struct weir_ring_key_list *reply = NULL;
    const struct weir_ring_request call = {.action = action, .key = id, .days = DEV_KEY_AT_ONCE};
    note(s, "key", id, weir_ring(s->client, &call, 0, &reply, &s->error));
    weir_ring_key_list_free(reply);
}

/* The cluster's own keys stay. */
static void sweep_keys(struct sweep *s)
{
    struct weir_ring_key_list *list = NULL;
    const struct weir_ring_request call = {.action = WEIR_RING_LIST};
    if (!is_listed(s, "keys", weir_ring(s->client, &call, 0, &list, &s->error))) {
        return;
    }
    for (const struct weir_ring_key *key = list->keys; key < list->keys + list->count; key++) {
        bool is_own = false;
        for (size_t i = 0; i < key->alias_count; i++) {
            is_own |= strncmp(key->aliases[i], "alias/aws/", strlen("alias/aws/")) == 0;
        }
        if (key->state == WEIR_RING_PENDING_DELETION && key->deletion_ms > clock_unix_ms()) {
            change_key(s, key->id, WEIR_RING_CANCEL_DELETION);
        } else if (!is_own) {
            change_key(s, key->id, WEIR_RING_DELETE);
        } else if (key->state == WEIR_RING_DISABLED) {
            change_key(s, key->id, WEIR_RING_ENABLE);
        }
    }
    weir_ring_key_list_free(list);
}

/* ---- DynamoDB, which the native protocol lacks ---- */

static int connect_to_endpoint(const struct dev *dev)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
    const struct timeval limit = {.tv_sec = DEV_STEP_MS / 1000};
    struct addrinfo *at = NULL;
    if (getaddrinfo(dev->is_any_host ? "127.0.0.1" : dev->host,
                    strrchr(dev->cluster.endpoint, ':') + 1, &hints, &at) != 0) {
        return -1;
    }
    int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) != 0 ||
                    connect(fd, at->ai_addr, at->ai_addrlen) != 0)) {
        close_fd(&fd);
        fd = -1;
    }
    freeaddrinfo(at);
    return fd;
}

/* NULL: it has failed, which is noted. */
static const struct node *call_dynamodb(struct sweep *s, const char *operation, struct bytes input)
{
    char *text = arena_take(&s->arena, RESPONSE_BYTES);
    AUTO(close_fd) int fd = text == NULL ? -1 : connect_to_endpoint(s->dev);
    if (fd < 0 || dprintf(fd,
                          "POST / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
                          "Content-Type: application/x-amz-json-1.0\r\nContent-Length: %zu\r\n"
                          "X-Amz-Target: DynamoDB_20120810.%s\r\n\r\n%.*s",
                          input.size, operation, (int)input.size, input.data) < 0) {
        sweep_note(s, "DynamoDB's", operation, "the AWS endpoint cannot be reached");
        return NULL;
    }
    (void)recv(fd, text, RESPONSE_BYTES - 1, MSG_WAITALL);
    const char *body = strstr(text, "\r\n\r\n");
    const struct node *output = NULL;
    if (body == NULL || strncmp(text, "HTTP/1.1 200", strlen("HTTP/1.1 200")) != 0 ||
        node_parse(&s->arena, bytes_of_string(body), JSON_DEPTH_MAX, &output, &(struct error){0}) !=
            STATUS_OK) {
        sweep_note(s, "DynamoDB's", operation, body != NULL ? body + 4 : "no response");
        return NULL;
    }
    return output;
}

static void sweep_tables(struct sweep *s)
{
    for (size_t i = 0; i < s->dev->options->setting_count; i++) {
        bool is_served = true;
        const char *setting = s->dev->options->settings[i], *value = strchr(setting, '=') + 1;
        if (strncmp(setting, "neighbours=", strlen("neighbours=")) == 0 &&
            config_value_parse(CONFIG_BOOL, value, &is_served, &(struct error){0}) == STATUS_OK &&
            !is_served) {
            return;
        }
    }
    const struct node *list = call_dynamodb(s, "ListTables", bytes_of_string("{}"));
    NODE_FOR_EACH(name, node_get(list, "TableNames"))
    {
        struct bytes table = arena_format(&s->arena, "{\"TableName\": %.*s}",
                                          (int)name->source.size, name->source.data);
        sweep_note(s, "table", (const char *)table.data, NULL);
        if (call_dynamodb(s, "DeleteTable", table) == NULL) {
            (void)call_dynamodb(
                s, "UpdateTable",
                arena_format(&s->arena,
                             "{\"TableName\": %.*s, \"DeletionProtectionEnabled\": false}",
                             (int)name->source.size, name->source.data));
        }
    }
}

/* ---- all of it ---- */

/* A step is repeated until it finds nothing. That also covers the further pages of a list, and
 * deletions that take time. What uses something is deleted before it. */
bool dev_empty(const struct dev *dev, struct weir_client *client)
{
    static void (*const steps[])(struct sweep *) = {
        sweep_definitions, sweep_topics, sweep_queues,       sweep_streams,
        sweep_iam,         sweep_tables, sweep_applications, sweep_kafka_groups,
        sweep_keys,        sweep_teams,  sweep_archive};
    enum { STEPS = sizeof(steps) / sizeof(*steps) };
    struct sweep s = {.dev = dev, .client = client};
    bool is_empty[STEPS] = {0};
    uint64_t end_ms = clock_steady_ms() + DEV_STEP_MS;
    for (uint32_t pass = 0; pass == 0 || (s.found > 0 && clock_steady_ms() < end_ms); pass++) {
        clock_sleep_ms(pass / 4 < PAUSE_MS_MAX ? pass / 4 : PAUSE_MS_MAX);
        s.found = 0;
        for (size_t i = 0; i < STEPS; i++) {
            size_t before = s.found;
            if (!is_empty[i]) {
                steps[i](&s);
            }
            is_empty[i] = s.found == before;
        }
        arena_release(&s.arena);
    }
    dev_empty_buckets(dev);
    return s.found == 0 || dev_fail("emptying the cluster", s.last);
}
