#include "broker/server/faults.h"

#include "base/array.h"
#include "base/cleanup.h"
#include "lib/process/resources.h"
#include "proto/schema/risk.pb-c.h"

enum {
    SCAN_EVERY_MS = 60 * 1000,
    CALL_TIMEOUT_MS = 3000,
    COPIES_MAX = 20000, /* about 600 KiB */
    LINKS_MAX = 64,
    DAMAGE_MAX = 5000,
};

struct report {
    Weir__BrokerFaults message;
    size_t capacity; /* of message.copies */
    size_t damage_capacity;
    Weir__BrokenLink link[LINKS_MAX], *links[LINKS_MAX];
    struct arena arena;
};

static void report_release(struct report *report)
{
    free((void *)report->message.copies);
    free((void *)report->message.damage);
    arena_release(&report->arena);
}

static void add_copy(const struct faults *f, const struct route_shard *row, uint32_t broker,
                     enum copy_state state, struct report *report)
{
    Weir__BrokerFaults *message = &report->message;
    Weir__BrokerFaults__Copy *copy =
        message->n_copies < COPIES_MAX ? arena_take(&report->arena, sizeof(*copy)) : NULL;
    if (copy == NULL || !array_room((void *)&message->copies, sizeof(void *), message->n_copies,
                                    &report->capacity)) {
        return;
    }
    weir__broker_faults__copy__init(copy);
    copy->shard = row->shard;
    copy->epoch = row->epoch;
    copy->broker = broker;
    copy->state = state;
    const struct shard *shard = shards_find(f->orders->options.shards, row->shard);
    if (shard != NULL) {
        struct replica_view view;
        replica_view(shard->replica, &view);
        copy->last_epoch = view.last.epoch;
        copy->end = view.last.end;
    }
    message->copies[message->n_copies++] = copy;
}

static void add_copies(const struct faults *f, struct report *report)
{
    const struct orders_options *own = &f->orders->options;
    const struct replica_id disk = {.broker = own->broker, .disk_gen = f->orders->disk_gen};
    struct assigned_cursor cursor = {0};
    for (const struct route_shard *row; (row = assigned_next(own->route, disk, &cursor)) != NULL;) {
        struct copies copies;
        peers_copies(f->peers, row, &copies);
        for (uint32_t i = 0; i < copies.count; i++) {
            enum copy_state state = copies.state[i];
            /* Without a leader even a sound log may be far behind, so its end is reported. */
            bool is_news = state != COPY_CURRENT ||
                           (row->leader_broker == 0 && row->config.broker[i] == own->broker);
            if (is_news && state != COPY_OFFLINE && state != COPY_DISK_GONE) {
                add_copy(f, row, row->config.broker[i], state, report);
            }
        }
    }
}

static void add_damage(void *context, uint64_t shard, uint64_t begin, uint64_t end)
{
    struct report *report = context;
    Weir__BrokerFaults *message = &report->message;
    Weir__ShardRange *range =
        message->n_damage < DAMAGE_MAX ? arena_take(&report->arena, sizeof(*range)) : NULL;
    if (range != NULL && array_room((void *)&message->damage, sizeof(void *), message->n_damage,
                                    &report->damage_capacity)) {
        weir__shard_range__init(range);
        range->shard = shard;
        range->begin = begin;
        range->end = end;
        message->damage[message->n_damage++] = range;
    }
}

static int by_shard_and_offset(const void *a, const void *b)
{
    const Weir__ShardRange *x = *(Weir__ShardRange *const *)a, *y = *(Weir__ShardRange *const *)b;
    if (x->shard != y->shard) {
        return x->shard < y->shard ? -1 : 1;
    }
    return (x->begin > y->begin) - (x->begin < y->begin);
}

static void add_links(const struct faults *f, struct report *report)
{
    struct broken_link broken[LINKS_MAX];
    report->message.links = report->links;
    report->message.n_links = peers_broken_links(f->peers, broken, LINKS_MAX);
    for (size_t i = 0; i < report->message.n_links; i++) {
        Weir__BrokenLink *link = report->links[i] = &report->link[i];
        weir__broken_link__init(link);
        link->to = broken[i].broker;
        link->why = (char *)(uintptr_t)broken[i].why; /* protobuf-c has no const */
    }
}

/* After an error the controller lets the last report expire. */
static void on_reply(struct session_request *request, const struct session_reply *reply)
{
    (void)reply;
    CONTAINER_OF(request, struct faults, request)->is_asked = false;
}

void faults_run(struct faults *f, uint64_t now_ms)
{
    const struct orders *orders = f->orders;
    const struct route *route = orders->options.route;
    struct session *session = orders_session(orders);
    if (session == NULL || f->is_asked || orders->floor_version == 0 ||
        route_version(route) < orders->floor_version) {
        return;
    }
    AUTO(report_release) struct report report = {.message = WEIR__BROKER_FAULTS__INIT};
    Weir__BrokerFaults *message = &report.message;
    /* A replica is found missing only after a start, or after a restore, which sends an image. */
    if (peers_take_suspicion(f->peers) || now_ms >= f->scan_ms ||
        f->images != route_images(route)) {
        add_copies(f, &report);
        f->images = route_images(route);
        f->scan_ms = message->n_copies > 0 ? 0 : now_ms + SCAN_EVERY_MS;
    }
    repairs_each_unrepaired(f->mend->repairs, add_damage, &report);
    array_sort((void *)message->damage, message->n_damage, sizeof(void *), by_shard_and_offset);
    if (f->is_first) {
        add_links(f, &report);
        message->exhausted_descriptors = resources_exhausted_descriptors();
    }
    bool has_faults =
        message->n_copies + message->n_damage + message->n_links + message->exhausted_descriptors >
        0;
    if (has_faults || f->had_faults) {
        message->boot = orders->options.boot;
        message->disk_gen = orders->disk_gen;
        f->is_asked = session_call(session, RPC_BROKER_FAULTS,
                                   (struct session_payload){.body = &message->base},
                                   CALL_TIMEOUT_MS, &f->request, on_reply) == STATUS_OK;
    }
    f->had_faults = has_faults;
}
