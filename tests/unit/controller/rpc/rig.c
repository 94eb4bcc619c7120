#include "tests/unit/controller/rpc/rig.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <sys/socket.h>
#include <uv.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "controller/context/context.h"
#include "controller/context/engine.h"
#include "controller/state/db/db.h"
#include "controller/state/secret/secret.h"
#include "proto/schema/control.pb-c.h"
#include "proto/schema/metadata.pb-c.h"
#include "tests/support/simulated_clock.h"
#include "tests/support/test.h"

/* For what hangs: thousands of elections take a minute under a sanitizer on a busy machine. */
enum { LIMIT_MS = 300000, BEAT_MS = 20 };

/* Whether a message, a write of the log or a job of the thread pool is under way. */
static bool is_busy(struct rig *rig)
{
    uv_loop_t *loop = net_loop_uv(rig->loop);
    struct pollfd events = {.fd = uv_backend_fd(loop), .events = POLLIN};
    return uv_backend_timeout(loop) == 0 || poll(&events, 1, 0) > 0 ||
           loop->active_reqs.count > 0 || rig->controller->engine->pipeline.in_flight;
}

static uint64_t real_us(void)
{
    return clock_read_us(CLOCK_BOOTTIME);
}

/* One turn of the loop, in a wait that began at the real time `since_us`. */
static void turn(struct rig *rig, uint64_t since_us)
{
    (void)uv_run(net_loop_uv(rig->loop), UV_RUN_NOWAIT);
    (void)usleep(500);
    uint64_t now_us = real_us();
    assert_true((now_us - since_us) / 1000 < LIMIT_MS);
    if (simulated_us != 0 && !is_busy(rig)) {
        simulated_us += min_u64(now_us - rig->idle_us, BEAT_MS * 1000ULL);
        rig->idle_us = now_us;
    }
}

void rig_until(struct rig *rig, bool (*what)(struct rig *rig))
{
    for (uint64_t since_us = real_us(); !what(rig);) {
        turn(rig, since_us);
    }
}

void rig_run_ms(struct rig *rig, uint64_t ms)
{
    uint64_t since_us = real_us(), end_us = clock_steady_us() + ms * 1000;
    do {
        turn(rig, since_us);
    } while (clock_steady_us() < end_us);
}

/* ---- brokers ---- */

static void send_message(struct rig_broker *b, enum rpc_method method, const ProtobufCMessage *body)
{
    assert_int_equal(session_send(b->session, method, (struct session_payload){.body = body}),
                     STATUS_OK);
}

/* Not net_wall_ms(), which a test may bend for the controller. */
static uint64_t clock_ms(const struct rig *rig)
{
    struct timespec now;
    assert_int_equal(clock_gettime(CLOCK_REALTIME, &now), 0);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000 + rig->ahead_ms;
}

static void beat(struct net_timer *timer)
{
    struct rig_broker *b = CONTAINER_OF(timer, struct rig_broker, beat);
    if (b->session == NULL) {
        return;
    }
    if (!b->mute) {
        static char state[] = "ok";
        Weir__BrokerBeat message;
        weir__broker_beat__init(&message);
        message.boot = b->boot;
        message.n_reset = b->reset == 0 ? 0 : 1;
        message.reset = &b->reset;
        message.disk_state = state;
        message.time_ms = clock_ms(b->rig);
        message.replicas = 7;
        send_message(b, RPC_BROKER_BEAT, &message.base);
    }
    assert_int_equal(
        net_timer_start(b->rig->loop, timer, net_now_ms(b->rig->loop) + b->rig->beat_ms, beat),
        STATUS_OK);
}

/* An empty log, promised. */
static void answer_fence(struct rig_broker *b, const Weir__Fence *fence)
{
    if (b->mute_fences) {
        return;
    }
    for (size_t i = 0; i < fence->n_shards; i++) {
        const Weir__FenceShard *in = fence->shards[i];
        assert_int_equal(in->replica->broker, b->id);
        assert_int_equal(in->replica->disk_gen, b->disk_gen);
        assert_int_equal(in->config->n_voters, REPLICAS_PER_SHARD);
        const struct controller *c = b->rig->controller;
        const struct db_shard *row = c == NULL ? NULL : watch_shard(c->watch, in->shard);
        assert_true(row == NULL || row->epoch >= in->epoch); /* R1: it was committed first */
        b->fresh += in->fresh ? 1 : 0;
        Weir__ReportShard shard = WEIR__REPORT_SHARD__INIT;
        shard.shard = in->shard;
        shard.epoch = shard.promised = in->epoch;
        shard.ok = shard.certain = true;
        shard.replica = in->replica;
        Weir__ReportShard *shards[] = {&shard};
        Weir__FenceReport report = WEIR__FENCE_REPORT__INIT;
        report.boot = b->boot;
        report.n_shards = 1;
        report.shards = shards;
        send_message(b, RPC_FENCE_REPORT, &report.base);
    }
}

static void answer_grant(struct rig_broker *b, const Weir__Grant *grant)
{
    for (size_t i = 0; i < grant->n_shards; i++) {
        assert_int_equal(grant->shards[i]->boot, b->boot);
        b->rig->resume_points += grant->shards[i]->resume != NULL ? 1 : 0;
        b->rig->closed_grants += grant->shards[i]->is_closed ? 1 : 0;
        b->granted_epoch = grant->shards[i]->is_closed ? grant->shards[i]->epoch : b->granted_epoch;
        Weir__LeadingShard shard = WEIR__LEADING_SHARD__INIT;
        shard.shard = grant->shards[i]->shard;
        shard.epoch = grant->shards[i]->epoch;
        Weir__LeadingShard *shards[] = {&shard};
        Weir__Leading leading = WEIR__LEADING__INIT;
        leading.boot = b->boot;
        leading.n_shards = 1;
        leading.shards = shards;
        send_message(b, RPC_LEADING, &leading.base);
    }
}

/* Says that the SEAL of each is committed. */
static void answer_seals(struct rig_broker *b, const Weir__SealShards *seals)
{
    for (size_t i = 0; i < seals->n_shards; i++) {
        if (seals->shards[i] >> 32 < b->rig->seals_from) {
            continue;
        }
        Weir__SealedShard shard = WEIR__SEALED_SHARD__INIT;
        shard.shard = seals->shards[i];
        shard.epoch = b->granted_epoch;
        shard.end = 1;
        shard.time_ms = clock_ms(b->rig);
        Weir__SealedShard *shards[] = {&shard};
        Weir__ShardsSealed sealed = WEIR__SHARDS_SEALED__INIT;
        sealed.boot = b->boot;
        sealed.n_shards = 1;
        sealed.shards = shards;
        send_message(b, RPC_SHARDS_SEALED, &sealed.base);
    }
}

static void on_messaged(struct session *session, enum rpc_method method, struct bytes body,
                        struct bytes attachment)
{
    struct rig_broker *b = session_data(session);
    (void)attachment;
    if (b->mute) {
        return;
    }
    if (method == RPC_FENCE) {
        Weir__Fence *fence = weir__fence__unpack(NULL, body.size, body.data);
        b->fences++;
        answer_fence(b, fence);
        weir__fence__free_unpacked(fence, NULL);
    } else if (method == RPC_GRANT) {
        Weir__Grant *grant = weir__grant__unpack(NULL, body.size, body.data);
        b->grants++;
        answer_grant(b, grant);
        weir__grant__free_unpacked(grant, NULL);
    } else if (method == RPC_SEAL_SHARDS) {
        Weir__SealShards *seals = weir__seal_shards__unpack(NULL, body.size, body.data);
        answer_seals(b, seals);
        weir__seal_shards__free_unpacked(seals, NULL);
    } else {
        assert_int_equal(method, RPC_DROP_SHARDS);
        Weir__DropShards *drop = weir__drop_shards__unpack(NULL, body.size, body.data);
        b->drops++;
        Weir__ShardsDropped dropped = WEIR__SHARDS_DROPPED__INIT;
        dropped.n_shards = drop->n_shards;
        dropped.shards = drop->shards;
        if (!b->keep_drops) {
            send_message(b, RPC_SHARDS_DROPPED, &dropped.base);
        }
        weir__drop_shards__free_unpacked(drop, NULL);
    }
}

static void on_called(struct session *session, struct session_call *call)
{
    (void)session;
    session_reply_error(call, STATUS_UNSUPPORTED, NULL, "no");
}

static void broker_opened(struct session *session)
{
    struct rig_broker *b = session_data(session);
    b->session = session;
}

static void broker_closed(struct session *session, const struct error *why)
{
    struct rig_broker *b = session_data(session);
    if (b->session == session) {
        b->session = NULL;
        net_timer_stop(b->rig->loop, &b->beat);
    }
    b->why = why->status;
}

static const struct session_handlers broker_handlers = {.opened = broker_opened,
                                                        .called = on_called,
                                                        .messaged = on_messaged,
                                                        .closed = broker_closed};

static bool brokers_are_connected(struct rig *rig)
{
    for (uint32_t id = 1; id <= RIG_BROKERS; id++) {
        if (rig->broker[id].boot != 0 && rig->broker[id].session == NULL) {
            return false;
        }
    }
    return true;
}

void rig_broker_connect(struct rig *rig, uint32_t id, uint64_t boot)
{
    struct rig_broker *b = &rig->broker[id];
    char name[NODE_NAME_BYTES];
    (void)snprintf(name, sizeof(name), "broker-%u", id);
    b->rig = rig;
    b->id = id;
    b->boot = boot;
    b->mute = false;
    b->reset = 0;
    if (b->tls == NULL) {
        b->tls = certs_tls(&rig->certs, CLUSTER_ONE, "broker", name);
    }
    const struct session_options options = {
        .loop = rig->loop, .tls = b->tls, .boot = boot, .handlers = &broker_handlers, .data = b};
    assert_non_null(session_dial(&options, "127.0.0.1", rig->port, RPC_ROLE_CONTROLLER, rig->id));
    rig_until(rig, brokers_are_connected);
}

void rig_broker_up(struct rig *rig, uint32_t id, uint64_t boot)
{
    rig_broker_connect(rig, id, boot);
    assert_int_equal(rig_broker_register(rig, id), STATUS_OK);
}

enum status rig_broker_register(struct rig *rig, uint32_t id)
{
    static char zones[][2] = {"", "a", "b", "c", "d", "e", "f"};
    static char host[] = "127.0.0.1";
    struct rig_broker *b = &rig->broker[id];
    uint8_t disk[16] = {(uint8_t)id}, process[16] = {(uint8_t)b->boot, 1};
    Weir__Address address;
    weir__address__init(&address);
    address.host = host;
    address.port = 9000 + id;
    Weir__RegisterBroker message;
    weir__register_broker__init(&message);
    message.broker = id;
    message.boot = b->boot;
    message.disk = (ProtobufCBinaryData){.data = disk, .len = 16};
    message.process = (ProtobufCBinaryData){.data = process, .len = 16};
    message.zone = rig->zone != NULL ? rig->zone : zones[id];
    message.address = &address;
    b->disk_gen = 1;
    enum status status = rig_call_on(rig, b->session, RPC_REGISTER_BROKER, &message.base);
    if (status != STATUS_OK) {
        return status;
    }
    Weir__RegisterBrokerReply *reply =
        weir__register_broker_reply__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_non_null(reply);
    assert_int_equal(reply->disk_gen, 1);
    assert_true(rig->controller == NULL || reply->beat_every_ms == BEAT_MS);
    rig->beat_ms = reply->beat_every_ms;
    weir__register_broker_reply__free_unpacked(reply, NULL);
    beat(&b->beat);
    return STATUS_OK;
}

void rig_broker_close(struct rig *rig, uint32_t id)
{
    struct rig_broker *b = &rig->broker[id];
    net_timer_stop(rig->loop, &b->beat);
    b->boot = 0;
    session_close(b->session, STATUS_CLOSING, "the test ends it");
    b->session = NULL;
}

/* ---- calls ---- */

static void on_reply(struct session_request *request, const struct session_reply *reply)
{
    struct rig *rig = CONTAINER_OF(request, struct rig, request);
    struct rig_reply *r = &rig->reply;
    r->status = reply->status;
    r->parts++;
    r->done = !reply->more;
    (void)snprintf(r->text, sizeof(r->text), "%s",
                   reply->status == STATUS_OK ? "" : reply->error.text);
    (void)snprintf(r->hint, sizeof(r->hint), "%s", reply->hint == NULL ? "" : reply->hint);
    assert_true(reply->body.size <= sizeof(r->body));
    if (reply->body.size > 0) {
        memcpy(r->body, reply->body.data, reply->body.size);
    }
    r->size = reply->body.size;
}

static bool is_done(struct rig *rig)
{
    return rig->reply.done;
}

enum status rig_call_on(struct rig *rig, struct session *session, enum rpc_method method,
                        const ProtobufCMessage *body)
{
    rig->reply.done = false;
    rig->reply.parts = 0;
    assert_int_equal(session_call(session, method, (struct session_payload){.body = body}, LIMIT_MS,
                                  &rig->request, on_reply),
                     STATUS_OK);
    rig_until(rig, is_done);
    return rig->reply.status;
}

enum status rig_call(struct rig *rig, enum rpc_method method, const ProtobufCMessage *body)
{
    return rig_call_on(rig, rig->user, method, body);
}

/* ---- life ---- */

static void user_opened(struct session *session)
{
    ((struct rig *)session_data(session))->user_open = true;
}

static void user_closed(struct session *session, const struct error *why)
{
    (void)why;
    ((struct rig *)session_data(session))->user_open = false;
}

static const struct session_handlers user_handlers = {.opened = user_opened,
                                                      .called = on_called,
                                                      .closed = user_closed};

static bool user_is_open(struct rig *rig)
{
    return rig->user_open;
}

static bool user_is_closed(struct rig *rig)
{
    return !rig->user_open;
}

static bool is_active(struct rig *rig)
{
    return controller_is_active(rig->controller);
}

static void on_failed(void *data, int exit_code, const struct error *why)
{
    (void)data;
    print_message("the controller failed: %s (%d)\n", why->text, exit_code);
    abort();
}

/* A port that nobody uses at the moment. */
static uint16_t free_port(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(address);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_true(fd >= 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &size), 0);
    assert_int_equal(close(fd), 0);
    return ntohs(address.sin_port);
}

void rig_meet(struct rig *rig)
{
    const struct session_options user = {
        .loop = rig->loop, .tls = rig->user_tls, .handlers = &user_handlers, .data = rig};
    rig->user = session_dial(&user, "127.0.0.1", rig->port, RPC_ROLE_CONTROLLER, rig->id);
    rig_until(rig, user_is_open);
}

static void start(struct rig *rig)
{
    rig->id = 1;
    struct raft_node_server self = {.id = 1, .host = "127.0.0.1", .port = rig->port};
    simulated_us = clock_steady_us();
    rig->idle_us = real_us();
    rig->loop = net_loop_new(NULL);
    const struct controller_options options = {
        .loop = rig->loop,
        .tls = rig->tls,
        .boot = 1,
        .id = 1,
        .dir = rig->dir,
        .host = "127.0.0.1",
        .port = rig->port,
        .servers = &self,
        .server_count = 1,
        .restored = rig->restored,
        .beat_every_ms = BEAT_MS,
        .broker_timeout_ms = rig->is_patient ? LIMIT_MS : 1000,
        .session_grace_ms = 200,
        .secrets = rig->secrets,
        .failed = on_failed,
        .data = rig,
    };
    struct error error = {0};
    rig->controller = controller_new(&options);
    assert_non_null(rig->controller);
    enum status status = controller_open(rig->controller, &error);
    assert_string_equal(error.text, "");
    assert_int_equal(status, STATUS_OK);
    rig_until(rig, is_active);
    rig_meet(rig);
}

void rig_part(struct rig *rig)
{
    for (uint32_t id = 1; id <= RIG_BROKERS; id++) {
        if (rig->broker[id].session != NULL) {
            rig_broker_close(rig, id);
        }
    }
    session_close(rig->user, STATUS_CLOSING, "the test ends");
    rig_until(rig, user_is_closed);
    rig_run_ms(rig, 20);
}

static void stop(struct rig *rig)
{
    rig_part(rig);
    simulated_us = 0;
    controller_close(rig->controller);
    net_loop_free(rig->loop);
    controller_free(rig->controller);
}

void rig_open(struct rig *rig)
{
    memset(rig, 0, sizeof(*rig));
    (void)snprintf(rig->dir, sizeof(rig->dir), "/dev/shm/weir-rig-XXXXXX");
    assert_non_null(mkdtemp(rig->dir));
    certs_init(&rig->certs);
    rig->tls = certs_tls(&rig->certs, CLUSTER_ONE, "controller", "controller-1");
    rig->user_tls = certs_tls(&rig->certs, CLUSTER_ONE, "admin", "admin");
    rig->port = free_port();
    start(rig);
}

void rig_restart(struct rig *rig)
{
    rig->is_patient = true; /* or some die before all have registered, with a slow disk */
    stop(rig);
    start(rig);
}

void rig_restore_from_archive(struct rig *rig)
{
    char state[96], copy[96], path[RAFT_NODE_PATH_BYTES], command[256];
    (void)snprintf(state, sizeof(state), "%s/state.db", rig->dir);
    (void)snprintf(copy, sizeof(copy), "%s.copy", rig->dir);
    (void)snprintf(command, sizeof(command), "rm -rf %s/*", rig->dir);
    rig->is_patient = true;
    rig->restored.term = 1000;
    stop(rig);
    assert_int_equal(db_copy(state, copy, &rig->restored.index, NULL), STATUS_OK);
    assert_int_equal(db_renew(copy, &rig->restored.index, NULL), STATUS_OK);
    assert_int_equal(db_renew_from_archive(copy, 0, NULL), STATUS_OK);
    assert_int_equal(system(command), 0);
    raft_node_restored_path(rig->dir, rig->restored.index, path);
    assert_int_equal(rename(copy, path), 0);
    start(rig);
}

void rig_close(struct rig *rig)
{
    stop(rig);
    net_tls_close(rig->tls);
    net_tls_close(rig->user_tls);
    for (uint32_t id = 1; id <= RIG_BROKERS; id++) {
        net_tls_close(rig->broker[id].tls);
    }
    certs_release(&rig->certs);
    char command[128];
    (void)snprintf(command, sizeof(command), "rm -rf %s", rig->dir);
    assert_int_equal(system(command), 0);
}

int rig_setup(void **state)
{
    struct rig *rig = calloc(1, sizeof(*rig));
    assert_non_null(rig);
    rig_open(rig);
    *state = rig;
    return 0;
}

int rig_teardown(void **state)
{
    struct rig *rig = *state;
    struct secret_ring *secrets = rig->secrets;
    rig_close(rig);
    secret_ring_free(secrets);
    free(rig);
    return 0;
}

void rig_three_up(struct rig *rig)
{
    for (uint32_t id = 1; id <= 3; id++) {
        rig_broker_up(rig, id, 10);
    }
}

Weir__MetadataUpdate *rig_metadata(struct rig *rig, bool stale)
{
    Weir__GetMetadata message;
    weir__get_metadata__init(&message);
    message.stale_ok = stale;
    assert_int_equal(rig_call(rig, RPC_GET_METADATA, &message.base), STATUS_OK);
    Weir__MetadataUpdate *update =
        weir__metadata_update__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_non_null(update);
    return update;
}

uint64_t rig_log_end(struct rig *rig)
{
    assert_int_equal(rig_call(rig, RPC_CLUSTER_STATUS, NULL), STATUS_OK);
    Weir__ClusterStatus *s = weir__cluster_status__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_non_null(s);
    uint64_t applied = s->controllers[0]->applied_index;
    weir__cluster_status__free_unpacked(s, NULL);
    return applied;
}

uint32_t rig_alive(struct rig *rig)
{
    Weir__MetadataUpdate *u = rig_metadata(rig, false);
    uint32_t count = 0;
    for (size_t i = 0; i < u->n_brokers; i++) {
        count += u->brokers[i]->alive ? 1 : 0;
    }
    weir__metadata_update__free_unpacked(u, NULL);
    return count;
}
