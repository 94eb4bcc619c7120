#include "proto/route/window.h"

#include <stdlib.h>

#include "base/minmax.h"

enum { DOUBLINGS_MAX = 3 };

struct put_window *put_window_of(struct idmap *windows, const struct route_shard *shard,
                                 uint32_t broker)
{
    bool leads = shard != NULL && shard->leader_broker == broker;
    uint64_t key = (uint64_t)broker << 32 | (leads ? shard->leader_disk_gen : 0);
    struct idmap_node *node = idmap_find(windows, key);
    if (node != NULL) {
        return CONTAINER_OF(node, struct put_window, node);
    }
    struct put_window *window = malloc(sizeof(*window));
    if (window != NULL) {
        *window = (struct put_window){.node.key = key, .limit = PUT_WINDOW_FIRST_BYTES};
        list_init(&window->waiting);
        idmap_insert(windows, &window->node);
    }
    return window;
}

static bool is_full(const struct put_window *window)
{
    return window->sent - window->answered >= window->limit;
}

bool put_window_is_open(const struct put_window *window, uint64_t now_ms)
{
    uint64_t silence_ms = (uint64_t)PUT_WINDOW_SILENCE_MS << min_u64(window->probes, DOUBLINGS_MAX);
    return !is_full(window) || now_ms >= window->sent_ms + 2 * window->round_trip_ms + silence_ms;
}

struct put_flight put_window_send(struct put_window *window, uint64_t bytes, uint64_t now_ms)
{
    window->probes += is_full(window);
    window->flying += bytes;
    window->sent += bytes;
    window->sent_ms = now_ms;
    return (struct put_flight){
        .window = window, .end = window->sent, .bytes = bytes, .sent_ms = now_ms};
}

void put_window_reply(struct put_flight *flight, enum status status, uint32_t pace_ms,
                      uint64_t now_ms)
{
    struct put_window *window = flight->window;
    uint64_t took_ms = now_ms - flight->sent_ms;
    bool is_used = window->sent - window->answered >= window->limit / 2;
    if (status == STATUS_BUSY || pace_ms > 0 || took_ms >= PUT_WINDOW_SLOW_MS) {
        window->limit -= min_u64(flight->bytes / 2, window->limit - PUT_WINDOW_MIN_BYTES);
    } else if (status == STATUS_OK && is_used) {
        window->limit = min_u64(window->limit + flight->bytes / 4, PUT_WINDOW_MAX_BYTES);
    }
    if (status == STATUS_OK && flight->end > window->answered) {
        window->round_trip_ms = took_ms;
        window->answered = flight->end;
    }
    window->flying -= flight->bytes;
    window->answered = max_u64(window->answered, window->sent - window->flying);
    if (status == STATUS_OK || window->flying == 0) {
        window->probes = 0;
    }
    flight->window = NULL;
}
