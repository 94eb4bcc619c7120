/* What the files of this folder share. */
#pragma once

#include "base/home.h"
#include "base/idmap.h"
#include "proto/route/route.h"

/* Of an update that was too long for one message. */
struct part {
    struct part *next;
    Weir__MetadataUpdate *update;
};

/* A stream stays at its address. */
struct stream_node {
    struct idmap_node by_name, by_api_id;
    struct route_stream row;
};

struct stream_slot {
    uint32_t id;
    struct stream_node *node;
};

struct stream_index {
    struct idmap names, api_ids;
    struct stream_node **order; /* by name and id, up to `sorted` */
    uint32_t sorted, count, capacity;
};

struct route {
    struct home home; /* of a broker's; libweir creates its own on another thread */
    bool any_cluster; /* `cluster` is that of the last image */
    uint8_t cluster[CLUSTER_ID_BYTES];
    uint64_t version;
    uint32_t active_controller;
    struct part *parts, **last_part; /* whose rest is still to come */
    struct route_broker *brokers;    /* rising ids, as in the next two */
    struct route_controller *controllers;
    struct stream_slot *streams;
    uint32_t broker_count, controller_count, stream_count;
    struct stream_index index;       /* of `streams` */
    struct stream_slot *old_streams; /* of the image that is being replaced */
    uint32_t old_count;
    struct route_recalled *recalled;
    size_t recalled_count;
    uint32_t images;
    Weir__ClusterSettings *settings; /* NULL: not known yet */
};

/* search.c. Name and StreamId must not change while a stream is in the index. Adding needs room in
 * `order`, and a sort before the next search. */
void route_index_add(struct stream_index *index, struct stream_node *node);
void route_index_sort(struct stream_index *index);
void route_index_remove(struct stream_index *index, struct stream_node *node);
void route_index_release(struct stream_index *index);

/* rows.c */
/* A copy of the message, of the same type; NULL when out of memory. */
ProtobufCMessage *route_copy_message(const ProtobufCMessage *message);
NODISCARD enum status route_take_rows(struct route *route, const Weir__MetadataUpdate *update,
                                      struct error *error);
void route_take_leader(const Weir__ShardInfo *info, struct route_shard *row);
void route_release_streams(struct stream_slot *streams, uint32_t count);

/* Among `count` sorted rows, each of which begins with its id. NULL: there is none with this one. */
const void *route_row(const void *rows, uint32_t count, size_t row_bytes, uint32_t id);
