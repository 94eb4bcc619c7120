/* Runs in its own directory, which has ca.crt, broker.crt and broker.key, until it is killed. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/check.h"
#include "base/random.h"
#include "base/tick.h"
#include "broker/server/held.h"
#include "broker/server/loads.h"
#include "tests/bench/stand_in/stand_in.h"

enum { CONTROLLERS = 1, SHARED_FILE, ZONE, PORT, BOOT, STREAM_SHARDS, DECODES, ARGUMENTS };
enum { TICK_MS = 50, CREATIONS_MAX = 50 };

static struct stand_in self;
static struct slot *slots; /* by broker id - 1 */
static size_t slot_count;

static void require(bool is_good, const char *why)
{
    if (!is_good) {
        (void)fprintf(stderr, "%s\n", why);
        _exit(1);
    }
}

/* ---- streams ---- */

static struct creation {
    struct call call;
    uint32_t number; /* 0: the place is free */
} creations[CREATIONS_MAX];
static uint32_t streams_begun, stream_shards;

static void on_created(struct session_request *request, const struct session_reply *reply)
{
    struct creation *creation = CONTAINER_OF(request, struct creation, call.request);
    require(reply->status != STATUS_INVALID && reply->status != STATUS_LIMIT, reply->error.text);
    creation->call.is_pending = false;
    if (reply->status == STATUS_OK || reply->status == STATUS_EXISTS) {
        creation->number = 0;
    }
}

static void create_streams(struct session *session)
{
    for (struct creation *at = creations; at < creations + CREATIONS_MAX; at++) {
        if (at->number == 0 && streams_begun < self.own->streams) {
            at->number = ++streams_begun;
        }
        if (at->number == 0 || at->call.is_pending) {
            continue;
        }
        char name[32];
        uint8_t request[16];
        (void)snprintf(name, sizeof(name), "stream-%u", at->number);
        random_fill(request, sizeof(request));
        Weir__CreateStream out = WEIR__CREATE_STREAM__INIT;
        out.name = name;
        out.shards = stream_shards;
        out.request = (ProtobufCBinaryData){.data = request, .len = sizeof(request)};
        at->call.is_pending =
            session_call(session, RPC_CREATE_STREAM, (struct session_payload){.body = &out.base}, 0,
                         &at->call.request, on_created) == STATUS_OK;
    }
}

/* ---- what the link to the controllers calls ---- */

static enum status on_update(void *context, const struct view_update *update, struct error *error)
{
    (void)context;
    return cluster_view_apply(&self.options.view, update, error);
}

static void before_beat(void *context)
{
    (void)context;
    uint64_t now_ms = net_now_ms(self.options.loop);
    for (uint32_t id = 1; id <= slot_count; id++) {
        uint64_t alive_ms = slots[id - 1].alive_ms;
        const struct link_state link = {.is_open = alive_ms != 0,
                                        .is_reset = alive_ms == 0,
                                        .heard_ms = alive_ms < now_ms ? alive_ms : now_ms};
        if (id != self.options.broker) {
            presence_set_link(self.options.presence, id, &link);
        }
    }
    Weir__BrokerBeat beat = WEIR__BROKER_BEAT__INIT;
    beat.disk_bytes = UINT64_C(1) << 40;
    beat.disk_free_bytes = beat.disk_bytes / 2;
    beat.replicas = self.replicas.count;
    beat.leaders = (uint32_t)self.own->leaders;
    disks_note_beat(self.options.disks, 0, &beat);
}

static void on_registered(void *context)
{
    (void)context;
    self.own->confirmed = 0;
    self.own->registrations++;
    self.own->controller = session_peer(controllers_session(self.controllers))->id;
}

static void on_refused(void *context, const struct error *why)
{
    (void)context;
    require(false, why->text);
}

/* ---- the process ---- */

static void on_tick(struct net_timer *timer)
{
    static uint64_t counted_version;
    const struct route *route = self.options.view.route;
    struct session *session = controllers_session(self.controllers);
    uint64_t now_ms = net_now_ms(self.options.loop), before_ms = self.own->alive_ms;
    self.own->alive_ms = now_ms;
    if (counted_version != route_version(route)) {
        counted_version = route_version(route);
        self.own->routable = image_count_routable(route);
    }
    if (session != NULL) {
        self.own->is_ready = counted_version >= controllers_floor_version(self.controllers);
        create_streams(session);
        if (tick_has_passed(before_ms, now_ms, TRAFFIC_EVERY_MS)) {
            replicas_report_load(&self);
        }
        if (tick_has_passed(before_ms, now_ms, HELD_EVERY_MS)) {
            replicas_report_held(&self);
        }
    }
    require(net_timer_start(self.options.loop, timer, now_ms + TICK_MS, on_tick) == STATUS_OK,
            "out of memory");
}

static void map_slots(const char *path, uint32_t id)
{
    int fd = open(path, O_RDWR | O_CLOEXEC);
    require(fd >= 0, "cannot open the shared file");
    slot_count = (size_t)lseek(fd, 0, SEEK_END) / sizeof(*slots);
    slots = mmap(NULL, slot_count * sizeof(*slots), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    require(slots != MAP_FAILED && id <= slot_count, "cannot map the shared file");
    self.own = &slots[id - 1];
    (void)close(fd);
}

int main(int argc, char **argv)
{
    static struct disks disks = {.count = 1, .total = 1, .disk = {{.path = "."}}};
    static struct cluster_clock clock;
    static struct net_timer timer;
    struct net_tls *tls = NULL;
    struct error error;
    require(argc == ARGUMENTS, "tests/bench/fleet runs this program");
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    require(net_tls_open("ca.crt", "broker.crt", "broker.key", &tls, &error) == STATUS_OK,
            error.text);
    const struct rpc_identity *identity = net_tls_identity(tls);
    map_slots(argv[SHARED_FILE], identity->id);
    stream_shards = (uint32_t)strtoul(argv[STREAM_SHARDS], NULL, 10);
    image_decodes_rows = argv[DECODES][0] == '1';
    disks.boot = strtoull(argv[BOOT], NULL, 10);
    put_u32(disks.disk[0].id, identity->id);
    cluster_clock_init(&clock);
    self.options = (struct controllers_options){
        .loop = net_loop_new(NULL),
        .tls = tls,
        .boot = disks.boot,
        .broker = identity->id,
        .zone = argv[ZONE],
        .host = "127.0.0.1",
        .port = (uint16_t)strtoul(argv[PORT], NULL, 10),
        .disks = &disks,
        .presence = presence_new(1),
        .writer = {on_update, NULL},
        .clock = &clock,
        .context = &self,
        .on_order = replicas_obey,
        .before_beat = before_beat,
        .registered = on_registered,
        .refused = on_refused,
    };
    random_fill(self.options.process, sizeof(self.options.process));
    require(self.options.loop != NULL && self.options.presence != NULL &&
                cluster_view_open(&self.options.view, identity->cluster) == STATUS_OK,
            "out of memory");
    require(controllers_open(&self.options, argv[CONTROLLERS], &self.controllers, &error) ==
                STATUS_OK,
            error.text);
    on_tick(&timer);
    net_loop_run(self.options.loop);
    return 0;
}
