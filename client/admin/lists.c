/* All streams; and the state of the cluster. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <weir/metadata.h>

#include "base/list.h"
#include "client/admin/admin.h"
#include "client/admin/stream_details.h"
#include "client/admin/whole.h"

/* ---- streams ---- */

void weir_stream_list_free(struct weir_stream_list *list)
{
    if (list != NULL) {
        free(list->streams);
        free(list);
    }
}

static int compare_names(const void *a, const void *b)
{
    const struct weir_stream *left = a;
    const struct weir_stream *right = b;
    return strcmp(left->name, right->name);
}

struct counted_list {
    struct weir_stream_list list;
    struct open_count {
        uint32_t stream, shards;
        bool is_topic;
    } counts[]; /* by stream id */
};

static int compare_ids(const void *a, const void *b)
{
    const struct open_count *left = a, *right = b;
    return (left->stream > right->stream) - (left->stream < right->stream);
}

static struct open_count *count_of(const struct weir_stream_list *list, uint32_t stream)
{
    return bsearch(&(struct open_count){.stream = stream},
                   ((const struct counted_list *)list)->counts, list->count,
                   sizeof(struct open_count), compare_ids);
}

uint32_t admin_open_shards(const struct weir_stream_list *list, size_t index)
{
    const struct open_count *count = count_of(list, list->streams[index].id);
    CHECK(count != NULL);
    return count->shards;
}

bool admin_is_topic(const struct weir_stream_list *list, size_t index)
{
    const struct open_count *count = count_of(list, list->streams[index].id);
    CHECK(count != NULL);
    return count->is_topic;
}

static void count_open_shards(struct counted_list *all, const Weir__MetadataUpdate *update)
{
    for (size_t i = 0; i < update->n_streams; i++) {
        all->counts[i].stream = update->streams[i]->id;
        const Weir__StreamAttributes *attributes = update->streams[i]->attributes;
        all->counts[i].is_topic = attributes != NULL && attributes->kafka != NULL;
    }
    qsort(all->counts, update->n_streams, sizeof(all->counts[0]), compare_ids);
    for (size_t i = 0; i < update->n_shards; i++) {
        const Weir__ShardInfo *shard = update->shards[i];
        struct open_count *count = count_of(&all->list, shard->stream);
        if (count != NULL && admin_shard_is_open(shard)) {
            count->shards++;
        }
    }
}

static void *take_list(struct bytes body)
{
    Weir__MetadataUpdate *update = weir__metadata_update__unpack(NULL, body.size, body.data);
    size_t count = update != NULL ? update->n_streams : 0;
    struct counted_list *all = calloc(1, sizeof(*all) + count * sizeof(all->counts[0]));
    struct weir_stream_list *list = (struct weir_stream_list *)all;
    struct weir_stream *streams = calloc(count + 1, sizeof(*streams));
    if (update == NULL || list == NULL || streams == NULL) {
        weir__metadata_update__free_unpacked(update, NULL);
        free(list);
        free(streams);
        return NULL;
    }
    for (size_t i = 0; i < update->n_streams; i++) {
        const Weir__StreamInfo *info = update->streams[i];
        streams[i].id = info->id;
        (void)snprintf(streams[i].name, sizeof(streams[i].name), "%s", info->name);
        streams[i].state = (enum weir_stream_state)info->state;
        streams[i].created_ms = info->created_ms;
        streams[i].retention_hours = info->retention_hours;
        streams[i].third_copy_ms =
            admin_third_copy(info->attributes == NULL ? 0 : info->attributes->third_copy_ms);
        streams[i].shard_count = info->shard_count;
        streams[i].version = update->version;
    }
    list->version = update->version;
    list->count = update->n_streams;
    list->streams = streams;
    count_open_shards(all, update);
    weir__metadata_update__free_unpacked(update, NULL);
    qsort(streams, list->count, sizeof(*streams), compare_names);
    return list;
}

static void drop_list(void *list)
{
    weir_stream_list_free(list);
}

ADMIN_GIVE(give_list, weir_stream_list_fn)

static enum weir_status ask_list(struct weir_client *client, bool ledgers,
                                 const struct admin_way *way)
{
    Weir__GetMetadata body = WEIR__GET_METADATA__INIT;
    body.ledgers = ledgers;
    const struct admin_question question = {.method = RPC_GET_METADATA,
                                            .body = &body.base,
                                            .take = take_list,
                                            .drop = drop_list,
                                            .give = give_list};
    return admin_ask(client, &question, way);
}

enum weir_status weir_stream_list_async(struct weir_client *client, uint32_t timeout_ms,
                                        weir_stream_list_fn *got, void *context)
{
    return ask_list(client, false, ADMIN_CALL(timeout_ms, got, context));
}

enum weir_status weir_stream_list(struct weir_client *client, uint32_t timeout_ms,
                                  struct weir_stream_list **out, struct weir_error *error)
{
    return ask_list(client, false, ADMIN_WAIT(timeout_ms, out, error));
}

enum weir_status weir_stream_list_all(struct weir_client *client, uint32_t timeout_ms,
                                      struct weir_stream_list **out, struct weir_error *error)
{
    return ask_list(client, true, ADMIN_WAIT(timeout_ms, out, error));
}

struct cached_list {
    struct weir_stream_list list;
    bool hides_consumers[]; /* in the order of its streams */
};

bool admin_hides_consumers(const struct weir_stream_list *list, size_t index)
{
    return ((const struct cached_list *)list)->hides_consumers[index];
}

static void list_cache(struct admin_job *job, struct bytes none)
{
    (void)none;
    const struct route *route = cluster_metadata(job->client->cluster);
    struct cached_list *all = calloc(1, sizeof(*all) + route_stream_count(route) * sizeof(bool));
    struct weir_stream_list *list = (struct weir_stream_list *)all;
    if (list == NULL || (list->streams = calloc(route_stream_count(route) + (size_t)1,
                                                sizeof(*list->streams))) == NULL) {
        free(list);
        admin_finish(job, STATUS_NO_MEMORY, "out of memory", NULL);
        return;
    }
    list->version = route_version(route);
    for (uint32_t i = 0; i < route_stream_count(route); i++) {
        admin_fill_stream(route, route_stream_at(route, i), &list->streams[list->count++]);
    }
    qsort(list->streams, list->count, sizeof(*list->streams), compare_names);
    for (size_t i = 0; i < list->count; i++) {
        all->hides_consumers[i] =
            route_stream(route, list->streams[i].id)->attributes->consumers_hidden;
    }
    admin_finish(job, STATUS_OK, "", list);
}

enum weir_status weir_stream_list_cached(struct weir_client *client, uint32_t timeout_ms,
                                         struct weir_stream_list **out, struct weir_error *error)
{
    Weir__Empty body = WEIR__EMPTY__INIT;
    const struct admin_question question = {
        .body = &body.base, .is_cached = true, .then = list_cache, .drop = drop_list};
    return admin_ask(client, &question, ADMIN_WAIT(timeout_ms, out, error));
}

/* ---- the cluster ---- */

static struct whole_brokers *whole_brokers_of(const struct weir_cluster *cluster)
{
    return cluster->brokers == NULL ? NULL
                                    : CONTAINER_OF(cluster->brokers, struct whole_brokers, brokers);
}

void weir_cluster_free(struct weir_cluster *cluster)
{
    if (cluster != NULL) {
        free(cluster->controllers);
        free(whole_brokers_of(cluster));
        free(cluster->broker_details);
        free(cluster->disks);
        free(cluster);
    }
}

bool weir_cluster_awaits_broker(const struct weir_cluster *cluster, uint32_t broker)
{
    const struct whole_brokers *whole = whole_brokers_of(cluster);
    for (size_t i = 0; whole != NULL && i < whole->awaited_count; i++) {
        if (whole->awaited[i] == broker) {
            return true;
        }
    }
    return false;
}

static void fill_controller(const Weir__ControllerStatus *from, struct weir_controller_status *out)
{
    out->id = from->id;
    (void)snprintf(out->name, sizeof(out->name), "%s", from->name);
    (void)snprintf(out->state, sizeof(out->state), "%s", from->state);
    if (from->address != NULL) {
        (void)snprintf(out->host, sizeof(out->host), "%s", from->address->host);
        out->port = (uint16_t)from->address->port;
    }
    out->term = from->term;
    out->last_index = from->last_index;
    out->commit_index = from->commit_index;
    out->applied_index = from->applied_index;
    out->match_index = from->match_index;
    out->compared_index = from->compared_index;
    out->differs = from->differs;
    out->voter = from->voter;
    out->protocol = from->protocol;
    out->closed_secrets = from->closed_secrets;
    (void)snprintf(out->software, sizeof(out->software), "%s", from->software);
}

static void fill_broker(const Weir__BrokerStatus *from, struct weir_broker_status *out)
{
    const Weir__BrokerInfo *info = from->info;
    if (info != NULL) {
        out->id = info->id;
        out->disk_gen = info->disk_gen;
        out->alive = info->alive;
        out->boot = info->boot;
        (void)snprintf(out->name, sizeof(out->name), "%s", info->name);
        (void)snprintf(out->zone, sizeof(out->zone), "%s", info->zone);
    }
    if (info != NULL && info->address != NULL) {
        (void)snprintf(out->host, sizeof(out->host), "%s", info->address->host);
        out->port = (uint16_t)info->address->port;
    }
    out->session = from->session;
    out->protocol = from->protocol;
    (void)snprintf(out->software, sizeof(out->software), "%s", from->software);
    out->beat_age_ms = from->beat_age_ms;
    out->replicas = from->replicas;
    out->leaders = from->leaders;
    out->unlisted = from->unlisted;
    out->quarantined = from->quarantined;
    out->reclaimed = from->reclaimed;
    out->holes = from->holes;
    out->held = from->held;
    out->isolated_ms = from->isolated_ms;
    out->waits_ms = from->waits_ms;
    (void)snprintf(out->unfit, sizeof(out->unfit), "%s", from->unfit);
    out->clock_offset_ms = from->clock_offset_ms;
    out->sync_us = from->sync_us;
    out->stall_us = from->stall_us;
    out->damage_found = from->damage_found;
    out->damage_repaired = from->damage_repaired;
    out->segments_differ = from->segments_differ;
    out->scrub_passes = from->scrub_passes;
    out->scrub_finished_ms = from->scrub_finished_ms;
    out->scrub_permille = from->scrub_permille;
    out->scrub_late = from->scrub_late;
    out->disk_bytes = from->disk_bytes;
    out->disk_free_bytes = from->disk_free_bytes;
    (void)snprintf(out->disk_state, sizeof(out->disk_state), "%s", from->disk_state);
}

NODISCARD static enum status fill_details(const Weir__ClusterStatus *from, struct weir_cluster *out)
{
    out->broker_details = calloc(from->n_brokers + 1, sizeof(*out->broker_details));
    if (out->broker_details == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (size_t i = 0; i < from->n_brokers; i++) {
        const Weir__BrokerStatus *broker = from->brokers[i];
        out->broker_details[i] =
            (struct weir_broker_details){.mode = broker->mode,
                                         .assigned_replicas = broker->assigned_replicas,
                                         .assigned_leaders = broker->assigned_leaders,
                                         .disk_reserve_bytes = broker->disk_reserve_bytes,
                                         .certificate_end_ms = broker->certificate_end_s * 1000};
    }
    out->shards_under_replicated = from->shards_under_replicated;
    return STATUS_OK;
}

static void fill_disk(const Weir__DiskStatus *from, uint32_t broker, struct weir_disk *out)
{
    *out = (struct weir_disk){.broker = broker,
                              .disk_gen = from->disk_gen,
                              .slow = from->slow,
                              .draining = from->draining,
                              .replicas = from->replicas,
                              .leaders = from->leaders,
                              .assigned_replicas = from->assigned_replicas,
                              .bytes = from->bytes,
                              .free_bytes = from->free_bytes};
    (void)snprintf(out->path, sizeof(out->path), "%s", from->path);
    (void)snprintf(out->state, sizeof(out->state), "%s", from->state);
    (void)snprintf(out->error, sizeof(out->error), "%s", from->error);
}

NODISCARD static enum status fill_cluster(const Weir__ClusterStatus *from, struct weir_cluster *out)
{
    out->controllers = calloc(from->n_controllers + 1, sizeof(*out->controllers));
    struct whole_brokers *whole = calloc(
        1, sizeof(*whole) + (from->n_brokers + 1) * (sizeof(*out->brokers) + sizeof(uint32_t)));
    if (whole == NULL) {
        return STATUS_NO_MEMORY;
    }
    out->brokers = whole->brokers;
    whole->awaited = (uint32_t *)(whole->brokers + from->n_brokers);
    size_t disks = 0;
    for (size_t i = 0; i < from->n_brokers; i++) {
        disks += from->brokers[i]->n_disks;
    }
    out->disks = calloc(disks + 1, sizeof(*out->disks));
    if (out->controllers == NULL || out->disks == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (from->cluster.len == CLUSTER_ID_BYTES) {
        rpc_cluster_id_format(from->cluster.data, out->id);
    }
    (void)snprintf(out->software, sizeof(out->software), "%s", from->software);
    out->version = from->version;
    out->active_controller = from->active_controller;
    out->streams = from->streams;
    out->shards = from->shards;
    out->shards_without_leader = from->shards_without_leader;
    out->shards_without_majority = from->shards_without_majority;
    out->controller_count = from->n_controllers;
    out->broker_count = from->n_brokers;
    for (size_t i = 0; i < from->n_controllers; i++) {
        fill_controller(from->controllers[i], &out->controllers[i]);
    }
    for (size_t i = 0; i < from->n_brokers; i++) {
        fill_broker(from->brokers[i], &out->brokers[i]);
        if (from->brokers[i]->awaited) {
            whole->awaited[whole->awaited_count++] = out->brokers[i].id;
        }
        for (size_t d = 0; d < from->brokers[i]->n_disks; d++) {
            fill_disk(from->brokers[i]->disks[d], out->brokers[i].id,
                      &out->disks[out->disk_count++]);
        }
    }
    return from->has_assignments ? fill_details(from, out) : STATUS_OK;
}

static void *take_cluster(struct bytes body)
{
    Weir__ClusterStatus *status = weir__cluster_status__unpack(NULL, body.size, body.data);
    struct weir_cluster *cluster = status != NULL ? calloc(1, sizeof(*cluster)) : NULL;
    if (cluster != NULL && fill_cluster(status, cluster) != STATUS_OK) {
        weir_cluster_free(cluster);
        cluster = NULL;
    }
    weir__cluster_status__free_unpacked(status, NULL);
    return cluster;
}

static void drop_cluster(void *cluster)
{
    weir_cluster_free(cluster);
}

ADMIN_GIVE(give_cluster, weir_cluster_fn)

static enum weir_status ask_cluster(struct weir_client *client, const struct admin_way *way)
{
    Weir__Empty body = WEIR__EMPTY__INIT;
    const struct admin_question question = {.method = RPC_CLUSTER_STATUS,
                                            .body = &body.base,
                                            .take = take_cluster,
                                            .drop = drop_cluster,
                                            .give = give_cluster};
    return admin_ask(client, &question, way);
}

enum weir_status weir_cluster_status_async(struct weir_client *client, uint32_t timeout_ms,
                                           weir_cluster_fn *got, void *context)
{
    return ask_cluster(client, ADMIN_CALL(timeout_ms, got, context));
}

enum weir_status weir_cluster_status(struct weir_client *client, uint32_t timeout_ms,
                                     struct weir_cluster **out, struct weir_error *error)
{
    return ask_cluster(client, ADMIN_WAIT(timeout_ms, out, error));
}
