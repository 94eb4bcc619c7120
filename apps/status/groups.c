#include "apps/status/groups.h"

#include <stdio.h>
#include <stdlib.h>

#include "apps/status/group_name.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "lib/kafka_topic/consumer.h"

/* ---- calls ---- */

static enum weir_status refuse_group(struct weir_error *error, enum weir_status status,
                                     const char *name, const char *why)
{
    char label[GROUP_LABEL_BYTES];
    group_label(name, label);
    (void)snprintf(error->text, sizeof(error->text), "Kafka group %s %s", label, why);
    return error->status = status;
}

enum weir_status group_refuse_members(const char *name, struct weir_error *error)
{
    return refuse_group(error, WEIR_IN_USE, name, "has members: stop them first");
}

static enum weir_status explain_group_error(const char *name, kafka_group_error code,
                                            struct weir_error *error)
{
    switch ((int)code) {
    case GROUP_ERROR(NONE):
        return WEIR_OK;
    case GROUP_ERROR(GROUP_ID_NOT_FOUND):
        return refuse_group(error, WEIR_NOT_FOUND, name, "does not exist");
    case GROUP_ERROR(NON_EMPTY_GROUP):
    case GROUP_ERROR(UNKNOWN_MEMBER_ID):
        return group_refuse_members(name, error);
    case GROUP_ERROR(INVALID_GROUP_ID):
        return refuse_group(error, WEIR_INVALID, name, "needs a UTF-8 name of up to 255 bytes");
    case GROUP_ERROR(UNKNOWN_TOPIC_OR_PARTITION):
        return refuse_group(error, WEIR_NOT_FOUND, name, "was moved only in topics that remain");
    default:
        return refuse_group(error, WEIR_INVALID, name,
                            "has too many offsets: use --stream, or raise kafka-offsets-bytes");
    }
}

enum weir_status groups_ask(const struct probe *probe, Weir__KafkaGroupControl *call,
                            struct arena *arena, const Weir__KafkaGroupReply **out,
                            struct weir_error *error)
{
    static const Weir__KafkaGroupReply none = WEIR__KAFKA_GROUP_REPLY__INIT;
    enum weir_status status = admin_kafka_groups(
        probe->client, call, (uint32_t)max_u64(probe_left_ms(probe), 1), arena, out, error);
    if ((status == WEIR_UNSUPPORTED || status == WEIR_DENIED) && kafka_action_lists(call->action)) {
        *out = &none;
        return WEIR_OK;
    }
    status = status == WEIR_OK ? explain_group_error(call->group, (*out)->error, error) : status;
    for (size_t i = 0; status == WEIR_OK && i < (*out)->n_errors; i++) {
        status = explain_group_error(call->group, (*out)->errors[i], error);
    }
    return status;
}

enum weir_status groups_read(const struct probe *probe, Weir__KafkaGroupControl__Action action,
                             const char *name, struct arena *arena,
                             const Weir__KafkaGroupReply **out, struct weir_error *error)
{
    Weir__KafkaGroupControl call = WEIR__KAFKA_GROUP_CONTROL__INIT;
    call.action = action;
    call.group = admin_text(name);
    return groups_ask(probe, &call, arena, out, error);
}

/* ---- the description ---- */

struct weir_app group_as_app(const Weir__KafkaPositions *positions)
{
    struct weir_app app = {.created_ms = positions->created_ms,
                           .workers = positions->group->member_count,
                           .leases = positions->partitions,
                           .unowned = positions->unattended};
    group_label(positions->group->name, app.name);
    return app;
}

static void add_partition(struct description *d, const Weir__KafkaPositions__Topic *topic,
                          uint32_t index)
{
    const Weir__KafkaPositions__Partition *at = topic->partitions[index];
    const Weir__KafkaGroup *group = d->group->group;
    const bool has_offset = at->offset >= 0, is_known = has_offset && !at->is_unreported;
    struct weir_app_lease *lease = &d->leases[d->lease_count];
    *lease = (struct weir_app_lease){
        .stream_id = topic->stream_id,
        .shard = at->shard,
        .counter = (uint64_t)group->generation,
        .checkpoint = {.type = has_offset ? WEIR_APP_AT_OFFSET : WEIR_APP_LATEST,
                       .offset = has_offset ? (uint64_t)at->offset : 0},
        .checkpoint_ms = at->committed_ms};
    (void)snprintf(lease->stream, sizeof(lease->stream), "%s", topic->stream);
    (void)snprintf(lease->stuck, sizeof(lease->stuck), "%s", at->stuck);
    group_label(at->owner, lease->owner);
    for (size_t i = 0; at->owner[0] != '\0' && i < d->worker_count; i++) {
        d->workers[i].leases += strcmp(group->members[i]->id, at->owner) == 0;
    }
    d->lags[d->lease_count] = (struct lag){
        .known = is_known, .records_known = is_known, .records = at->records, .ms = at->ms};
    d->partitions[d->lease_count++] = index;
}

enum weir_status description_of_group(const struct probe *probe, const char *name,
                                      struct description *d, struct weir_error *error)
{
    const Weir__KafkaGroupReply *reply = NULL;
    if (groups_read(probe, GROUP_ACTION(POSITIONS), name, &d->arena, &reply, error) != WEIR_OK) {
        return error->status;
    }
    if (reply->n_positions != 1 || reply->positions[0]->group == NULL) {
        return refuse_group(error, WEIR_INTERNAL, name, "is missing from the controller's reply");
    }
    const Weir__KafkaPositions *positions = reply->positions[0];
    size_t count = 0;
    for (size_t t = 0; t < positions->n_topics; t++) {
        count += positions->topics[t]->n_partitions;
    }
    d->group = positions;
    d->app = group_as_app(positions);
    d->time_ms = reply->time_ms;
    (void)snprintf(d->kind, sizeof(d->kind), "kafka");
    d->workers = calloc(positions->group->n_members + 1, sizeof(*d->workers));
    d->leases = calloc(count + 1, sizeof(*d->leases));
    d->lags = calloc(count + 1, sizeof(*d->lags));
    d->partitions = arena_take(&d->arena, (count + 1) * sizeof(*d->partitions));
    if (d->workers == NULL || d->leases == NULL || d->lags == NULL || d->partitions == NULL) {
        return refuse_group(error, WEIR_NO_MEMORY, name, "does not fit into memory");
    }
    for (; d->worker_count < positions->group->n_members; d->worker_count++) {
        group_label(positions->group->members[d->worker_count]->id,
                    d->workers[d->worker_count].name);
    }
    for (size_t t = 0; t < positions->n_topics; t++) {
        for (uint32_t p = 0; p < positions->topics[t]->n_partitions; p++) {
            add_partition(d, positions->topics[t], p);
        }
    }
    return WEIR_OK;
}

size_t group_topic_end(const struct description *d, size_t first)
{
    size_t end = first;
    while (end < d->lease_count && d->leases[end].stream_id == d->leases[first].stream_id) {
        end++;
    }
    return end;
}

static void take_located(struct description *d, size_t at, const struct admin_locating *unread,
                         const struct admin_locating *tip)
{
    struct lag *lag = &d->lags[at];
    if (!unread->is_answered || !tip->is_answered) {
        return;
    }
    *lag = (struct lag){.known = true, .records_known = true, .retention_ms = tip->retention_ms};
    if (unread->is_found) { /* possibly after the tip was asked for */
        lag->records = max_u64(kafka_records_between(unread->ordinal, tip->ordinal), 1);
        lag->ms = d->time_ms - min_u64(d->time_ms, unread->position.arrival_ms);
        weir_sequence_number(&unread->position, lag->first_unread);
    } else {
        d->leases[at].stuck[0] = '\0';
    }
}

void group_lags_work_out(const struct probe *probe, struct description *d)
{
    AUTO(free_pointer) struct admin_locating *asks = calloc(2 * d->lease_count + 1, sizeof(*asks));
    for (size_t first = 0, end; asks != NULL && first < d->lease_count; first = end) {
        size_t count = 0;
        end = group_topic_end(d, first);
        for (size_t i = first; i < end; i++) {
            const struct weir_app_lease *lease = &d->leases[i];
            if (lease->checkpoint.type == WEIR_APP_AT_OFFSET) {
                asks[count++] = (struct admin_locating){.shard = lease->shard,
                                                        .by = LOCATE_BY(ORDINAL),
                                                        .value = lease->checkpoint.offset};
                asks[count++] =
                    (struct admin_locating){.shard = lease->shard, .by = LOCATE_BY(NEXT)};
            }
        }
        uint32_t left_ms = probe_left_ms(probe);
        if (left_ms > 0) { /* where no leader answers, the controller's figures stay */
            (void)admin_locate(probe->client, d->leases[first].stream, asks, count, left_ms, NULL);
        }
        for (size_t i = first, at = 0; i < end; i++) {
            if (d->leases[i].checkpoint.type == WEIR_APP_AT_OFFSET) {
                take_located(d, i, &asks[at], &asks[at + 1]);
                at += 2;
            }
        }
    }
}
