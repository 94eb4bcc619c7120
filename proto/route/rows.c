/* Rows of updates become rows of the image. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/shard_names.h"
#include "proto/route/internal.h"

static const Weir__StreamAttributes no_attributes = WEIR__STREAM_ATTRIBUTES__INIT;

/* ---- sorted rows, each of which begins with its id ---- */

static uint32_t id_at(const void *rows, size_t row_bytes, uint32_t index)
{
    uint32_t id;
    memcpy(&id, (const char *)rows + index * row_bytes, sizeof(id));
    return id;
}
static_assert(offsetof(struct route_broker, id) == 0, "id_at() reads it there");
static_assert(offsetof(struct route_controller, id) == 0, "id_at() reads it there");
static_assert(offsetof(struct stream_slot, id) == 0, "id_at() reads it there");

static uint32_t index_of(const void *rows, uint32_t count, size_t row_bytes, uint32_t id)
{
    uint32_t last_id = count == 0 ? 0 : id_at(rows, row_bytes, count - 1);
    if (count == 0 || id > last_id) {
        return count;
    }
    /* IDs are consecutive unless rows were deleted, which usually leaves nothing to search. */
    uint32_t first_id = id_at(rows, row_bytes, 0);
    uint32_t low = last_id - id < count ? count - 1 - (last_id - id) : 0;
    uint32_t high = id < first_id ? 0 : id - first_id < count ? id - first_id : count;
    ARRAY_SEARCH(uint32_t, at, high - low, id_at(rows, row_bytes, low + at) < id);
    return low + at;
}

const void *route_row(const void *rows, uint32_t count, size_t row_bytes, uint32_t id)
{
    uint32_t i = count == 0 ? 0 : id - id_at(rows, row_bytes, 0); /* unless rows were deleted */
    if (i >= count || id_at(rows, row_bytes, i) != id) {
        i = index_of(rows, count, row_bytes, id);
    }
    return i < count && id_at(rows, row_bytes, i) == id ? (const char *)rows + i * row_bytes : NULL;
}

/* The row with this id, made (zero but for the id) when there is none. NULL: out of memory. */
#define ROW_MAKE(rows, count, id) row_make((void *)&(rows), &(count), sizeof(*(rows)), id)

static void *row_make(void *rows, uint32_t *count, size_t row_bytes, uint32_t id)
{
    char *all;
    memcpy(&all, rows, sizeof(all)); /* whatever type it points to */
    uint32_t i = index_of(all, *count, row_bytes, id);
    if (i == *count || id_at(all, row_bytes, i) != id) {
        char *grown = realloc(all, (*count + (size_t)1) * row_bytes);
        if (grown == NULL) {
            return NULL; /* the rows are still there */
        }
        all = grown;
        memcpy(rows, &all, sizeof(all));
        memmove(all + (i + 1) * row_bytes, all + i * row_bytes, (*count - i) * row_bytes);
        memset(all + i * row_bytes, 0, row_bytes);
        memcpy(all + i * row_bytes, &id, sizeof(id));
        (*count)++;
    }
    return all + i * row_bytes;
}

static struct stream_node *find_stream(struct route *route, uint32_t id)
{
    const struct stream_slot *slot =
        route_row(route->streams, route->stream_count, sizeof(*route->streams), id);
    return slot == NULL ? NULL : slot->node;
}

static void free_stream(struct stream_node *node)
{
    struct route_stream *s = &node->row;
    free(s->shards);
    if (s->attributes != &no_attributes) {
        Weir__StreamAttributes *own = (Weir__StreamAttributes *)(uintptr_t)s->attributes;
        weir__stream_attributes__free_unpacked(own, NULL);
    }
    free(node);
}

void route_release_streams(struct stream_slot *streams, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        free_stream(streams[i].node);
    }
    free(streams);
}

NODISCARD static bool copy_text(char *to, size_t size, const char *from)
{
    size_t length = from == NULL ? 0 : strlen(from);
    if (length >= size) {
        return false;
    }
    if (length > 0) {
        memcpy(to, from, length);
    }
    to[length] = '\0';
    return true;
}

NODISCARD static bool take_address(const Weir__Address *address, char host[HOST_BYTES],
                                   uint16_t *port)
{
    *port = address == NULL ? 0 : (uint16_t)address->port;
    return address == NULL ||
           (address->port <= UINT16_MAX && copy_text(host, HOST_BYTES, address->host));
}

NODISCARD static enum status take_broker(struct route *route, const Weir__BrokerInfo *info,
                                         struct error *error)
{
    struct route_broker row = {.id = info->id,
                               .boot = info->boot,
                               .has_groups = info->n_disk_gens > 0,
                               .alive = info->alive};
    row.disks = row.has_groups ? disk_set_of(info->disk_gens, info->n_disk_gens)
                               : disk_set_of(&info->disk_gen, 1);
    if (info->id == 0 || !copy_text(row.name, sizeof(row.name), info->name) ||
        !copy_text(row.zone, sizeof(row.zone), info->zone) ||
        !copy_text(row.kafka_listeners, sizeof(row.kafka_listeners), info->kafka_listeners) ||
        !take_address(info->address, row.host, &row.port)) {
        return error_set(error, STATUS_INVALID, "metadata: the row of broker %u is not well formed",
                         info->id);
    }
    struct route_broker *to = ROW_MAKE(route->brokers, route->broker_count, row.id);
    if (to == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "metadata: out of memory");
    }
    *to = row;
    return STATUS_OK;
}

NODISCARD static enum status take_controller(struct route *route, const Weir__ControllerInfo *info,
                                             struct error *error)
{
    struct route_controller row = {.id = info->id};
    if (info->id == 0 || !copy_text(row.name, sizeof(row.name), info->name) ||
        !take_address(info->address, row.host, &row.port)) {
        return error_set(error, STATUS_INVALID,
                         "metadata: the row of controller %u is not well formed", info->id);
    }
    struct route_controller *to = ROW_MAKE(route->controllers, route->controller_count, row.id);
    if (to == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "metadata: out of memory");
    }
    *to = row;
    return STATUS_OK;
}

NODISCARD static enum status stream_rows(struct route_stream *s, uint32_t shard_count)
{
    if (shard_count <= s->shard_count) {
        return STATUS_OK;
    }
    struct route_shard *rows = realloc(s->shards, shard_count * sizeof(*rows));
    if (rows == NULL) {
        return STATUS_NO_MEMORY;
    }
    memset(rows + s->shard_count, 0, (shard_count - s->shard_count) * sizeof(*rows));
    s->shards = rows;
    s->shard_count = shard_count;
    return STATUS_OK;
}

ProtobufCMessage *route_copy_message(const ProtobufCMessage *message)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *bytes = malloc(size + 1);
    if (bytes == NULL) {
        return NULL;
    }
    (void)protobuf_c_message_pack(message, bytes);
    ProtobufCMessage *copy = protobuf_c_message_unpack(message->descriptor, NULL, size, bytes);
    free(bytes);
    return copy;
}

NODISCARD static enum status take_attributes(struct route_stream *s,
                                             const Weir__StreamAttributes *attributes)
{
    Weir__StreamAttributes *copy = NULL;
    if (attributes != NULL) {
        copy = (Weir__StreamAttributes *)route_copy_message(&attributes->base);
        if (copy == NULL) {
            return STATUS_NO_MEMORY;
        }
    }
    if (s->attributes != &no_attributes) {
        Weir__StreamAttributes *own = (Weir__StreamAttributes *)(uintptr_t)s->attributes;
        weir__stream_attributes__free_unpacked(own, NULL);
    }
    s->attributes = copy == NULL ? &no_attributes : copy;
    return STATUS_OK;
}

NODISCARD static enum status take_settings(struct route *route,
                                           const Weir__ClusterSettings *settings)
{
    if (settings == NULL) {
        return STATUS_OK;
    }
    Weir__ClusterSettings *copy = (Weir__ClusterSettings *)route_copy_message(&settings->base);
    if (copy == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (route->settings != NULL) {
        weir__cluster_settings__free_unpacked(route->settings, NULL);
    }
    route->settings = copy;
    return STATUS_OK;
}

/* With room in the index. NULL: out of memory. */
static struct stream_node *add_stream(struct route *route, uint32_t id)
{
    struct stream_index *index = &route->index;
    struct stream_node *node =
        ARRAY_ROOM(index->order, index->count, index->capacity) ? malloc(sizeof(*node)) : NULL;
    struct stream_slot *slot =
        node == NULL ? NULL : ROW_MAKE(route->streams, route->stream_count, id);
    if (slot == NULL) {
        free(node);
        return NULL;
    }
    *node = (struct stream_node){.row = {.id = id, .attributes = &no_attributes}};
    slot->node = node;
    return node;
}

static bool has_same_keys(const struct route_stream *s, const char *name,
                          const Weir__StreamAttributes *attributes)
{
    return strcmp(s->name, name) == 0 &&
           strcmp(s->attributes->stream_id, attributes == NULL ? "" : attributes->stream_id) == 0;
}

NODISCARD static enum status take_stream(struct route *route, const Weir__StreamInfo *info,
                                         struct error *error)
{
    char name[STREAM_NAME_MAX + 1];
    /* Shards ever made: splits and merges go beyond what exists at one time. */
    if (info->id == 0 || info->shard_count > 64 * SHARDS_PER_STREAM_MAX ||
        !copy_text(name, sizeof(name), info->name)) {
        return error_set(error, STATUS_INVALID, "metadata: the row of stream %u is not well formed",
                         info->id);
    }
    struct stream_node *node = find_stream(route, info->id);
    bool is_indexed = node != NULL && has_same_keys(&node->row, name, info->attributes);
    if (node != NULL && !is_indexed) {
        route_index_remove(&route->index, node);
    }
    if (node == NULL && (node = add_stream(route, info->id)) == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "metadata: out of memory");
    }
    struct route_stream *s = &node->row;
    memcpy(s->name, name, sizeof(name));
    s->state = info->state;
    s->retention_hours = info->retention_hours;
    s->created_ms = info->created_ms;
    shard_names_learn(info->id, info->name);
    enum status status = take_attributes(s, info->attributes);
    if (!is_indexed) {
        route_index_add(&route->index, node);
    }
    if (status != STATUS_OK || stream_rows(s, info->shard_count) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "metadata: out of memory");
    }
    return STATUS_OK;
}

static struct route_config config_of(const Weir__ReplicaConfig *config)
{
    struct route_config out = {.version = config == NULL ? 0 : config->version};
    for (size_t i = 0; config != NULL && i < config->n_voters && i < REPLICAS_PER_SHARD; i++) {
        out.broker[i] = config->voters[i]->broker;
        out.disk_gen[i] = config->voters[i]->disk_gen;
        out.count++;
    }
    return out;
}

void route_take_leader(const Weir__ShardInfo *info, struct route_shard *row)
{
    row->phase = info->phase;
    row->epoch = info->epoch;
    row->leader_broker = info->leader == NULL ? 0 : info->leader->broker;
    row->leader_disk_gen = info->leader == NULL ? 0 : info->leader->disk_gen;
}

NODISCARD static enum status take_shard(struct route *route, const Weir__ShardInfo *info,
                                        struct error *error)
{
    const struct route_stream *s = route_stream(route, info->stream);
    bool good = s != NULL && info->number < s->shard_count &&
                info->hash_first.len == HASH_KEY_BYTES && info->hash_last.len == HASH_KEY_BYTES;
    struct hash_range range = {{0, 0}, {0, 0}};
    if (good) {
        range = (struct hash_range){.first = hash_key_from_bytes(info->hash_first.data),
                                    .last = hash_key_from_bytes(info->hash_last.data)};
    }
    if (!good || hash_key_compare(range.first, range.last) > 0) {
        return error_set(error, STATUS_INVALID,
                         "metadata: the row of shard %u of stream %u is not well formed",
                         info->number, info->stream);
    }
    struct route_shard row = {
        .shard = (uint64_t)info->stream << 32 | info->number,
        .range = range,
        .created_s = info->created_s,
        .config = config_of(info->config),
        .previous = config_of(info->prev_config),
        .generation = info->generation,
        .waiting = info->waiting,
        .sealing = info->sealing,
        .open = !info->waiting && info->phase != WEIR__SHARD_PHASE__SHARD_SEALED &&
                info->phase != WEIR__SHARD_PHASE__SHARD_DELETED,
        .final_offset = info->final_offset,
        .closed_ms = info->closed_ms,
    };
    for (size_t i = 0; i < info->n_parents && i < ROUTE_PARENTS_MAX; i++) {
        row.parents[row.parent_count++] = info->parents[i];
    }
    route_take_leader(info, &row);
    s->shards[info->number] = row;
    return STATUS_OK;
}

static void drop_stream(struct route *route, uint32_t id)
{
    struct stream_node *node = find_stream(route, id);
    if (node == NULL) {
        return;
    }
    route_index_remove(&route->index, node);
    free_stream(node);
    uint32_t i = index_of(route->streams, route->stream_count--, sizeof(*route->streams), id);
    memmove(route->streams + i, route->streams + i + 1,
            (route->stream_count - i) * sizeof(*route->streams));
}

enum status route_take_rows(struct route *route, const Weir__MetadataUpdate *update,
                            struct error *error)
{
    enum status status = take_settings(route, update->settings);
    if (status != STATUS_OK) {
        return error_set(error, status, "metadata: out of memory");
    }
    for (size_t i = 0; i < update->n_brokers && status == STATUS_OK; i++) {
        status = take_broker(route, update->brokers[i], error);
    }
    for (size_t i = 0; i < update->n_controllers && status == STATUS_OK; i++) {
        status = take_controller(route, update->controllers[i], error);
    }
    for (size_t i = 0; i < update->n_streams && status == STATUS_OK; i++) {
        status = take_stream(route, update->streams[i], error);
    }
    for (size_t i = 0; i < update->n_shards && status == STATUS_OK; i++) {
        status = take_shard(route, update->shards[i], error);
    }
    for (size_t i = 0; i < update->n_deleted_streams && status == STATUS_OK; i++) {
        drop_stream(route, update->deleted_streams[i]);
    }
    route_index_sort(&route->index);
    return status;
}
