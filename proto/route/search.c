#include "proto/route/search.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/list.h"
#include "base/minmax.h"
#include "proto/route/internal.h"

enum { DASH_AT = 20, INSERTS_MAX = 256 /* for more, sorting all is cheaper */ };

static uint64_t hash_api_id(struct bytes id)
{
    return hash_name(bytes_of(id.data, min_u64(id.size, DASH_AT)));
}

static int compare_nodes(const void *a, const void *b)
{
    const struct stream_node *const *x = a, *const *y = b;
    int order = strcmp((*x)->row.name, (*y)->row.name);
    return order != 0 ? order : ((*x)->row.id < (*y)->row.id) - ((*x)->row.id > (*y)->row.id);
}

static uint32_t place_of(const struct stream_index *index, const struct stream_node *node)
{
    ARRAY_SEARCH(uint32_t, at, index->sorted, compare_nodes(&index->order[at], &node) < 0);
    return at;
}

void route_index_add(struct stream_index *index, struct stream_node *node)
{
    CHECK(index->count < index->capacity);
    struct bytes api_id = bytes_of_string(node->row.attributes->stream_id);
    node->by_name.key = hash_name(bytes_of_string(node->row.name));
    node->by_api_id.key = api_id.size > 0 ? hash_api_id(api_id) : node->row.id;
    idmap_insert(&index->names, &node->by_name);
    idmap_insert(&index->api_ids, &node->by_api_id);
    index->order[index->count++] = node;
}

void route_index_sort(struct stream_index *index)
{
    if (index->count - index->sorted > INSERTS_MAX) {
        qsort(index->order, index->count, sizeof(struct stream_node *), compare_nodes);
        index->sorted = index->count;
    }
    for (; index->sorted < index->count; index->sorted++) {
        struct stream_node *node = index->order[index->sorted];
        uint32_t at = place_of(index, node);
        memmove(index->order + at + 1, index->order + at,
                (index->sorted - at) * sizeof(struct stream_node *));
        index->order[at] = node;
    }
}

void route_index_remove(struct stream_index *index, struct stream_node *node)
{
    route_index_sort(index);
    uint32_t at = place_of(index, node);
    CHECK(at < index->count && index->order[at] == node);
    index->sorted = --index->count;
    memmove(index->order + at, index->order + at + 1,
            (index->count - at) * sizeof(struct stream_node *));
    idmap_remove(&index->names, &node->by_name);
    idmap_remove(&index->api_ids, &node->by_api_id);
}

void route_index_release(struct stream_index *index)
{
    idmap_clear(&index->names);
    idmap_clear(&index->api_ids);
    free(index->order);
    *index = (struct stream_index){0};
}

const struct route_stream *route_stream_by_name(const struct route *route, const char *name)
{
    CHECK_HOME(route->home);
    const struct route_stream *newest = NULL; /* names are reused */
    IDMAP_FOR_KEY (node, &route->index.names, hash_name(bytes_of_string(name))) {
        const struct route_stream *stream = &CONTAINER_OF(node, struct stream_node, by_name)->row;
        if (strcmp(stream->name, name) == 0 && (newest == NULL || stream->id > newest->id)) {
            newest = stream;
        }
    }
    return newest;
}

static bool is_without_dash(struct bytes id, struct bytes whole)
{
    return id.size > DASH_AT && id.size + 1 == whole.size &&
           memcmp(id.data, whole.data, DASH_AT) == 0 &&
           memcmp(id.data + DASH_AT, whole.data + DASH_AT + 1, id.size - DASH_AT) == 0;
}

const struct route_stream *route_stream_by_api_id(const struct route *route, struct bytes id)
{
    CHECK_HOME(route->home);
    IDMAP_FOR_KEY (node, &route->index.api_ids, hash_api_id(id)) {
        const struct route_stream *stream = &CONTAINER_OF(node, struct stream_node, by_api_id)->row;
        struct bytes whole = bytes_of_string(stream->attributes->stream_id);
        if (bytes_equal(id, whole) || is_without_dash(id, whole)) {
            return stream;
        }
    }
    return NULL;
}

const struct route_stream *route_stream_after(const struct route *route, const char *name)
{
    CHECK_HOME(route->home);
    const struct stream_index *index = &route->index;
    ARRAY_SEARCH(uint32_t, at, index->count, strcmp(index->order[at]->row.name, name) <= 0);
    return at < index->count ? &index->order[at]->row : NULL;
}
