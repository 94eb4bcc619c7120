/* EVENTS: what changed, when and by whom. Any controller answers while none is active: that is when
 * people ask. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/stream_name.h"
#include "controller/context/rights.h"
#include "controller/rpc/internal.h"
#include "proto/schema/event.pb-c.h"

enum {
    PAGE_EVENTS = 1000,
    LEADERLESS_MS = 5000, /* a shorter time may be an election that is going on */
    LEADERLESS_SHARDS = 1000,
};

struct event_page {
    Weir__Event *event[PAGE_EVENTS];
    size_t count;
    bool more, failed;
    struct controller *c;
    const struct session_call *call;
    bool shows_all;
};

static Weir__Event *copy_of(const Weir__Event *event)
{
    size_t size = weir__event__get_packed_size(event);
    uint8_t *packed = malloc(size + 1);
    Weir__Event *copy = NULL;
    if (packed != NULL) {
        copy = weir__event__unpack(NULL, weir__event__pack(event, packed), packed);
    }
    free(packed);
    return copy;
}

static bool is_shown(const struct event_page *page, const char *stream)
{
    return page->shows_all ||
           (stream[0] != '\0' && !stream_is_hidden(stream) &&
            (rights_probe(page->c, page->call, ACCESS_kinesis_DescribeStream,
                          rights_stream(page->c, stream)) ||
             rights_probe(page->c, page->call, ACCESS_kinesis_DescribeStreamSummary,
                          rights_stream(page->c, stream))));
}

/* An event of a stream can name a Kafka group, a consumer or an application. Only its stored text
 * tells the last two apart. */
static bool is_reader_shown(const struct event_page *page, const Weir__Event *event)
{
    char name[128 + 1], source[NET_SOURCE_BYTES];
    if (page->call->caller.role != RPC_ROLE_USER || event->stream[0] == '\0') {
        return true;
    }
    if (event->former != NULL && event->former->kafka_group[0] != '\0') {
        const struct access_resource group = {.kind = ARN_GROUP,
                                              .name = event->former->kafka_group};
        return page->shows_all ||
               rights_probe(page->c, page->call, ACCESS_kafka_DescribeGroup, group);
    }
    if (sscanf(event->text, "application %128s", name) == 1) {
        return page->shows_all || rights_see_application(page->c, page->call, name);
    }
    if (sscanf(event->text, "consumer %128s", name) != 1 &&
        sscanf(event->text, "resource policy of the consumer %128s", name) != 1) {
        return true;
    }
    const struct access_caller caller = rights_caller_of(page->c, page->call, source);
    const struct access_resource stream = rights_stream(page->c, event->stream);
    return access_shows_consumers(&caller, &stream);
}

static bool add(const Weir__Event *event, void *context)
{
    struct event_page *page = context;
    if (!is_shown(page, event->stream) || !is_reader_shown(page, event)) {
        return true;
    }
    if (page->count == PAGE_EVENTS) {
        page->more = true;
        return false;
    }
    Weir__Event shown = *event;
    shown.former = NULL; /* it can have thousands of shards */
    page->event[page->count] = copy_of(&shown);
    page->failed = page->event[page->count] == NULL;
    page->count += page->failed ? 0 : 1;
    return !page->failed;
}

/* ---- what has not ended yet ---- */

struct leaderless {
    struct controller *c;
    struct event_page *page;
    const Weir__GetEvents *in;
    uint64_t now_ms;
};

/* Shards of a stream that lost the same leader are one event. */
static void add_leaderless(uint64_t shard, uint32_t broker, uint64_t since_ms, void *context)
{
    struct leaderless *l = context;
    const struct db_stream *stream = watch_stream(l->c->watch, (uint32_t)(shard >> 32));
    char text[160], by[] = "";
    if (stream == NULL || since_ms + LEADERLESS_MS > l->now_ms || since_ms < l->in->from_ms ||
        (l->in->until_ms != 0 && since_ms >= l->in->until_ms) ||
        (l->in->stream[0] != '\0' && strcmp(l->in->stream, stream->name) != 0)) {
        return;
    }
    (void)snprintf(text, sizeof(text), "has no leader (broker-%u was it): no records are taken",
                   broker);
    struct event_page *page = l->page;
    Weir__Event *last = page->count == 0 ? NULL : page->event[page->count - 1];
    if (last != NULL && last->number == 0 && strcmp(last->stream, stream->name) == 0 &&
        strcmp(last->text, text) == 0 && last->n_shards < LEADERLESS_SHARDS) {
        uint32_t *grown = realloc(last->shards, (last->n_shards + 1) * sizeof(*grown));
        if (grown != NULL) {
            last->shards = grown;
            last->shards[last->n_shards++] = (uint32_t)shard;
        }
        return;
    }
    Weir__Event event = WEIR__EVENT__INIT;
    uint32_t number = (uint32_t)shard, *numbers = &number;
    char name[STREAM_NAME_MAX + 1], topic[] = "leader";
    (void)snprintf(name, sizeof(name), "%s", stream->name);
    event.time_ms = since_ms;
    event.by = by;
    event.topic = topic;
    event.stream = name;
    event.text = text;
    event.shards = numbers;
    event.n_shards = 1;
    event.without_leader_ms = l->now_ms - since_ms;
    (void)add(&event, page);
}

void handle_events(struct controller *c, struct session_call *call, Weir__GetEvents *in)
{
    if (!c->active && c->engine->leader != 0 && c->engine->leader != c->options.id) {
        reach_redirect(c, call);
        return;
    }
    struct event_page *page = calloc(1, sizeof(*page));
    if (page == NULL) {
        reply_no_memory(call);
        return;
    }
    page->c = c;
    page->call = call;
    page->shows_all = rights_probe(c, call, ACCESS_weir_ListEvents, access_cluster);
    if (in->before == 0) {
        struct leaderless leaderless = {
            .c = c, .page = page, .in = in, .now_ms = controller_clock_ms(c)};
        db_leaderless_each(c->db, add_leaderless, &leaderless);
    }
    const struct db_events_query query = {.from_ms = in->from_ms,
                                          .until_ms = in->until_ms,
                                          .before = in->before,
                                          .stream = in->stream};
    db_events_each(c->db, &query, add, page);
    Weir__Events reply = WEIR__EVENTS__INIT;
    reply.events = page->event;
    reply.n_events = page->count;
    reply.more = page->more;
    reply.time_ms = db_meta(c->db)->time_ms;
    reply.controller = c->options.id;
    reply.active = c->active;
    if (page->failed) {
        reply_no_memory(call);
    } else {
        reply_message(call, &reply.base);
    }
    for (size_t i = 0; i < page->count; i++) {
        weir__event__free_unpacked(page->event[i], NULL);
    }
    free(page);
}
