#include "tests/unit/controller/rpc/rig.h"

#include <pthread.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "base/check.h"
#include "base/minmax.h"
#include "controller/context/context.h"
#include "controller/context/engine.h"
#include "proto/schema/control.pb-c.h"
#include "proto/schema/metadata.pb-c.h"
#include "proto/schema/moves.pb-c.h"
#include "tests/support/test.h"

static enum status create(struct rig *rig, const char *name, uint32_t shards, uint8_t request)
{
    char text[200];
    uint8_t id[16] = {request};
    Weir__CreateStream message;
    weir__create_stream__init(&message);
    (void)snprintf(text, sizeof(text), "%s", name);
    message.name = text;
    message.shards = shards;
    message.request = (ProtobufCBinaryData){.data = id, .len = request == 0 ? 0 : 16};
    return rig_call(rig, RPC_CREATE_STREAM, &message.base);
}

static enum status delete (struct rig *rig, const char *name) {
    char text[200]; Weir__DeleteStream message; weir__delete_stream__init(&message);
    (void)snprintf(text, sizeof(text), "%s", name);
    message.name = text;
    return rig_call(rig, RPC_DELETE_STREAM, &message.base);
}

/* "1:ACTIVE 0@1>2 ..." : streams with their state; shards with epoch and leader. */
static void describe(struct rig *rig, char out[1024])
{
    static const char *const states[] = {"NONE", "CREATING", "ACTIVE", "DELETING"};
    Weir__MetadataUpdate *u = rig_metadata(rig, false);
    size_t used = 0;
    out[0] = '\0';
    for (size_t i = 0; i < u->n_streams; i++) {
        used += (size_t)snprintf(out + used, 1024 - used, "%s:%s", u->streams[i]->name,
                                 states[u->streams[i]->state]);
        for (size_t s = 0; s < u->n_shards; s++) {
            if (u->shards[s]->stream == u->streams[i]->id) {
                const Weir__ReplicaId *leader = u->shards[s]->leader;
                used += (size_t)snprintf(out + used, 1024 - used, " %u@%u>%u", u->shards[s]->number,
                                         u->shards[s]->epoch, leader == NULL ? 0 : leader->broker);
            }
        }
        used += (size_t)snprintf(out + used, 1024 - used, ";");
    }
    weir__metadata_update__free_unpacked(u, NULL);
}

/* Asks until the description is `text`, or fails the test. */
static void expect(struct rig *rig, const char *text)
{
    char got[1024];
    for (int i = 0; i < 300; i++) {
        describe(rig, got);
        if (strcmp(got, text) == 0) {
            return;
        }
        rig_run_ms(rig, 10);
    }
    assert_string_equal(got, text);
}

TEST_IN(rig_setup, rig_teardown, a_stream_gets_leaders_that_are_spread)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    assert_int_equal(create(rig, "s", 3, 0), STATUS_OK);
    expect(rig, "s:ACTIVE 0@1>1 1@1>2 2@1>3;");
    for (uint32_t id = 1; id <= 3; id++) {
        assert_int_equal(rig->broker[id].fences, 1); /* three shards in one frame */
        assert_int_equal(rig->broker[id].fresh, 3);
        assert_int_equal(rig->broker[id].grants, 1);
    }
}

TEST_IN(rig_setup, rig_teardown, a_call_that_is_wrong_gets_a_sentence)
{
    struct rig *rig = *state;
    assert_int_equal(create(rig, "s", 1, 0), STATUS_PLACEMENT);
    assert_string_equal(rig->reply.text, "3 replicas need 3 brokers; 0 are alive, in zones: -");
    assert_int_equal(create(rig, "no/slash", 1, 0), STATUS_INVALID);
    assert_int_equal(delete (rig, "nothing"), STATUS_NOT_FOUND);
    assert_string_equal(rig->reply.text, "there is no stream nothing");
    Weir__GetMetadata get;
    char name[] = "nothing";
    weir__get_metadata__init(&get);
    get.stream = name;
    assert_int_equal(rig_call(rig, RPC_GET_METADATA, &get.base), STATUS_NOT_FOUND);
    /* Not a CreateStream: its name would be a number. */
    Weir__ReplicaId other = WEIR__REPLICA_ID__INIT;
    other.broker = other.disk_gen = 1;
    assert_int_equal(rig_call(rig, RPC_CREATE_STREAM, &other.base), STATUS_INVALID);
    assert_string_equal(rig->reply.text, "the body of CREATE_STREAM does not parse");
}

TEST_IN(rig_setup, rig_teardown, a_retry_of_a_request_gets_its_first_result)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    assert_int_equal(create(rig, "s", 1, 5), STATUS_OK);
    Weir__StreamReply *first = weir__stream_reply__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_int_equal(create(rig, "s", 1, 5), STATUS_OK);
    Weir__StreamReply *again = weir__stream_reply__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_int_equal(again->version, first->version);
    assert_int_equal(again->stream->id, first->stream->id);
    weir__stream_reply__free_unpacked(first, NULL);
    weir__stream_reply__free_unpacked(again, NULL);
    assert_int_equal(create(rig, "s", 1, 6), STATUS_EXISTS);
}

TEST_IN(rig_setup, rig_teardown, a_broker_whose_session_and_links_are_reset_is_replaced_at_once)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    assert_int_equal(create(rig, "s", 3, 0), STATUS_OK);
    expect(rig, "s:ACTIVE 0@1>1 1@1>2 2@1>3;");
    rig->broker[1].reset = rig->broker[3].reset = 2;
    rig_broker_close(rig, 2);
    expect(rig, "s:ACTIVE 0@1>1 1@2>1 2@1>3;");
    Weir__MetadataUpdate *u = rig_metadata(rig, true);
    assert_false(u->brokers[1]->alive);
    weir__metadata_update__free_unpacked(u, NULL);
    /* It comes back as another process. */
    rig->broker[1].reset = rig->broker[3].reset = 0;
    rig_broker_up(rig, 2, 11);
    u = rig_metadata(rig, false);
    assert_true(u->brokers[1]->alive);
    assert_int_equal(u->brokers[1]->boot, 11);
    weir__metadata_update__free_unpacked(u, NULL);
}

static bool broker_three_has_its_replicas(struct rig *rig)
{
    return rig->broker[3].fresh == 2;
}

TEST_IN(rig_setup, rig_teardown, a_broker_that_was_away_gets_its_replicas_made_once)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    rig->broker[3].mute = true; /* as good as a fence that was lost */
    assert_int_equal(create(rig, "s", 2, 0), STATUS_OK);
    expect(rig, "s:ACTIVE 0@1>1 1@1>2;");
    rig_broker_close(rig, 3);
    rig_broker_up(rig, 3, 11);
    rig_until(rig, broker_three_has_its_replicas);
    rig_run_ms(rig, 1200);
    assert_int_equal(rig->broker[3].fresh, 2); /* it is known now */
    expect(rig, "s:ACTIVE 0@1>1 1@1>2;");
}

TEST_IN(rig_setup, rig_teardown, a_restarted_leader_does_not_lead_on)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    assert_int_equal(create(rig, "s", 1, 0), STATUS_OK);
    expect(rig, "s:ACTIVE 0@1>1;");
    rig_broker_close(rig, 1);
    rig_broker_up(rig, 1, 11); /* before anybody judged */
    char got[1024];
    for (int i = 0; i < 300; i++) {
        describe(rig, got);
        if (strncmp(got, "s:ACTIVE 0@2>", 13) == 0 && got[13] != '0') {
            break;
        }
        rig_run_ms(rig, 10);
    }
    assert_int_equal(strncmp(got, "s:ACTIVE 0@2>", 13), 0);
}

static void resign(struct rig *rig, uint32_t broker, uint64_t boot, uint64_t shard, uint32_t epoch)
{
    Weir__ResignShard row = WEIR__RESIGN_SHARD__INIT;
    Weir__ResignShard *rows[] = {&row};
    Weir__Resign message = WEIR__RESIGN__INIT;
    row.shard = shard;
    row.epoch = epoch;
    message.boot = boot;
    message.n_shards = 1;
    message.shards = rows;
    assert_int_equal(session_send(rig->broker[broker].session, RPC_RESIGN,
                                  (struct session_payload){.body = &message.base}),
                     STATUS_OK);
}

TEST_IN(rig_setup, rig_teardown, a_leader_that_resigns_while_it_is_alive_is_replaced)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    assert_int_equal(create(rig, "s", 3, 0), STATUS_OK);
    expect(rig, "s:ACTIVE 0@1>1 1@1>2 2@1>3;");
    Weir__MetadataUpdate *u = rig_metadata(rig, false);
    uint64_t shard = (uint64_t)u->streams[0]->id << 32;
    weir__metadata_update__free_unpacked(u, NULL);
    resign(rig, 2, 10, shard, 1);      /* not its leader */
    resign(rig, 1, 9, shard, 1);       /* of an earlier boot */
    resign(rig, 1, 10, shard, 7);      /* of an epoch that nobody granted */
    resign(rig, 1, 10, shard + 99, 1); /* no such shard */
    rig_run_ms(rig, 100);
    expect(rig, "s:ACTIVE 0@1>1 1@1>2 2@1>3;");
    rig->broker[1].mute_fences = true; /* its disk is out: it promises nothing */
    resign(rig, 1, 10, shard, 1);
    char got[1024] = "";
    for (int i = 0; i < 300; i++) {
        describe(rig, got);
        if (strncmp(got, "s:ACTIVE 0@2>", 13) == 0 && got[13] != '0') {
            break;
        }
        rig_run_ms(rig, 10);
    }
    assert_int_equal(strncmp(got, "s:ACTIVE 0@2>", 13), 0);
    assert_true(got[13] == '2' || got[13] == '3');
    resign(rig, 1, 10, shard, 1); /* said again, too late */
    rig_run_ms(rig, 100);
    char again[1024];
    describe(rig, again);
    assert_string_equal(again, got);
}

static atomic_bool log_is_held;
static pthread_t test_thread;

/* SQLite's writes. Those of the Raft log's own thread wait while the log is held. */
static ssize_t pwrite_unless_held(int fd, const void *data, size_t size, off_t at)
{
    while (atomic_load(&log_is_held) && !pthread_equal(pthread_self(), test_thread)) {
        (void)usleep(1000);
    }
    return pwrite(fd, data, size, at);
}

BEFORE_TESTS
{
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    test_thread = pthread_self();
    CHECK(vfs->xSetSystemCall(vfs, "pwrite64", (sqlite3_syscall_ptr)pwrite_unless_held) ==
          SQLITE_OK);
}

/* The rig's clock stands still during a write, so this counts turns of the loop. */
static bool has_waited_for_the_log(struct rig *rig)
{
    static unsigned turns;
    return rig->controller->engine->pipeline.in_flight && ++turns > 100;
}

static int release_log_and_tear_down(void **state)
{
    atomic_store(&log_is_held, false);
    return rig_teardown(state);
}

TEST_IN(rig_setup, release_log_and_tear_down, nobody_is_fenced_before_the_epoch_is_committed)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    assert_int_equal(create(rig, "s", 1, 0), STATUS_OK);
    expect(rig, "s:ACTIVE 0@1>1;");
    Weir__MetadataUpdate *u = rig_metadata(rig, false);
    uint64_t shard = (uint64_t)u->streams[0]->id << 32;
    weir__metadata_update__free_unpacked(u, NULL);
    unsigned fences = rig->broker[2].fences;
    atomic_store(&log_is_held, true);
    resign(rig, 1, 10, shard, 1);
    rig_until(rig, has_waited_for_the_log);
    atomic_store(&log_is_held, false);
    assert_int_equal(rig->broker[2].fences, fences);
    for (int i = 0; i < 300 && rig->broker[2].fences == fences; i++) {
        rig_run_ms(rig, 10);
    }
    assert_true(rig->broker[2].fences > fences);
}

static bool broker_two_is_away(struct rig *rig)
{
    return rig->broker[2].session == NULL;
}

TEST_IN(rig_setup, rig_teardown, a_silent_broker_is_dead_and_told_to_register_again)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    assert_int_equal(create(rig, "s", 3, 0), STATUS_OK);
    expect(rig, "s:ACTIVE 0@1>1 1@1>2 2@1>3;");
    rig->broker[2].mute = true;
    rig_until(rig, broker_two_is_away);
    expect(rig, "s:ACTIVE 0@1>1 1@2>1 2@1>3;");
    rig_broker_up(rig, 2, 10); /* the same process wakes */
    Weir__MetadataUpdate *u = rig_metadata(rig, false);
    assert_true(u->brokers[1]->alive);
    weir__metadata_update__free_unpacked(u, NULL);
}

TEST_IN(rig_setup, rig_teardown, a_deleted_stream_goes_once_its_replicas_are_dropped)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    assert_int_equal(create(rig, "s", 2, 0), STATUS_OK);
    expect(rig, "s:ACTIVE 0@1>1 1@1>2;");
    rig->broker[3].keep_drops = true;
    assert_int_equal(delete (rig, "s"), STATUS_OK);
    expect(rig, "s:DELETING 0@1>0 1@1>0;");
    rig->broker[3].keep_drops = false; /* it is asked again */
    expect(rig, "");
    assert_true(rig->broker[3].drops >= 2);
    assert_int_equal(create(rig, "s", 1, 0), STATUS_OK);
    expect(rig, "s:ACTIVE 0@1>1;");
}

TEST_IN(rig_setup, rig_teardown, an_older_stream_is_dropped_as_soon_as_the_newer_one_is)
{
    struct rig *rig = *state;
    struct rig_broker *slow = &rig->broker[3];
    rig_three_up(rig);
    assert_int_equal(create(rig, "old", 1, 0), STATUS_OK);
    assert_int_equal(create(rig, "new", 1, 0), STATUS_OK);
    Weir__MetadataUpdate *u = rig_metadata(rig, false);
    uint64_t shard = db_shard_id((uint32_t)max_u64(u->streams[0]->id, u->streams[1]->id), 0);
    weir__metadata_update__free_unpacked(u, NULL);
    slow->keep_drops = true;
    assert_int_equal(delete (rig, "new"), STATUS_OK);
    assert_int_equal(delete (rig, "old"), STATUS_OK);
    rig_run_ms(rig, 20);
    unsigned asked = slow->drops;
    Weir__ShardsDropped dropped = WEIR__SHARDS_DROPPED__INIT;
    dropped.shards = &shard;
    dropped.n_shards = 1;
    assert_int_equal(session_send(slow->session, RPC_SHARDS_DROPPED,
                                  (struct session_payload){.body = &dropped.base}),
                     STATUS_OK);
    rig_run_ms(rig, 200); /* of the simulated clock, and less than the wait for a resend */
    assert_true(slow->drops > asked);
}

static enum status consent(struct rig *rig)
{
    Weir__BrokerControl message;
    weir__broker_control__init(&message);
    message.action = WEIR__BROKER_CONTROL__ACTION__CONSENT_FAILOVER;
    return rig_call(rig, RPC_BROKER_CONTROL, &message.base);
}

/* Then the stream goes in the very command that deletes it. */
TEST_IN(rig_setup, rig_teardown, nobody_is_elected_for_a_stream_whose_brokers_were_all_dead)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    assert_int_equal(create(rig, "s", 2, 0), STATUS_OK);
    expect(rig, "s:ACTIVE 0@1>1 1@1>2;");
    for (uint32_t id = 1; id <= 3; id++) {
        rig_broker_close(rig, id);
    }
    for (int i = 0; i < 300 && rig_alive(rig) > 0; i++) {
        assert_int_equal(consent(rig), STATUS_OK);
        rig_run_ms(rig, 10);
    }
    assert_int_equal(delete (rig, "s"), STATUS_OK);
    expect(rig, "");
    unsigned fences = rig->broker[1].fences, drops = rig->broker[1].drops;
    rig_broker_up(rig, 1, 11); /* they still have replicas, and are told to delete them */
    rig_broker_up(rig, 2, 11);
    rig_run_ms(rig, 200);
    uint64_t before = rig_log_end(rig);
    rig_run_ms(rig, 1500);
    assert_int_equal(rig_log_end(rig), before);
    assert_int_equal(rig->broker[1].fences, fences);
    assert_int_equal(rig->broker[1].drops, drops + 1);
}

/* What a watcher has seen: versions in order. */
struct watcher {
    struct session_request request;
    uint64_t version;
    unsigned updates, images;
    bool gap, done;
    enum status status;
};

static void watched(struct session_request *request, const struct session_reply *reply)
{
    struct watcher *w = CONTAINER_OF(request, struct watcher, request);
    w->done = !reply->more;
    w->status = reply->status;
    if (reply->status != STATUS_OK) {
        return;
    }
    Weir__MetadataUpdate *u =
        weir__metadata_update__unpack(NULL, reply->body.size, reply->body.data);
    w->updates++;
    w->images += u->full ? 1 : 0;
    w->gap = w->gap || (!u->full && u->from_version != w->version) || u->version < w->version;
    w->version = u->version;
    weir__metadata_update__free_unpacked(u, NULL);
}

static void start_watch(struct rig *rig, struct watcher *w, uint64_t from)
{
    Weir__Watch message = WEIR__WATCH__INIT;
    message.from_version = from;
    w->version = from;
    assert_int_equal(session_call(rig->user, RPC_WATCH,
                                  (struct session_payload){.body = &message.base}, 0, &w->request,
                                  watched),
                     STATUS_OK);
}

/* Static: the controller still answers them while a test that failed is torn down. */
static struct watcher w, late, ahead;

static void until_seen(struct rig *rig, const struct watcher *watcher, uint64_t version)
{
    for (int i = 0; i < 10000 && watcher->version < version; i++) {
        rig_run_ms(rig, 1);
    }
    assert_true(watcher->version >= version);
}

static bool all_done(struct rig *rig)
{
    (void)rig;
    return w.done && late.done && ahead.done;
}

/* More versions than those of the streams may come at any time: the first users are made. */
TEST_IN(rig_setup, rig_teardown, a_watcher_hears_of_every_version_in_order)
{
    struct rig *rig = *state;
    start_watch(rig, &w, 0);
    rig_three_up(rig);
    assert_int_equal(create(rig, "s", 4, 0), STATUS_OK);
    expect(rig, "s:ACTIVE 0@1>1 1@1>2 2@1>3 3@1>1;");
    Weir__MetadataUpdate *u = rig_metadata(rig, false);
    uint64_t version = u->version;
    weir__metadata_update__free_unpacked(u, NULL);
    until_seen(rig, &w, version);
    assert_in_range(w.images, 1, 2); /* of nothing, if it came before the first broker */
    assert_false(w.gap);
    /* From where it was, only what came later; from the future, nothing for a while. */
    start_watch(rig, &late, version - 1);
    start_watch(rig, &ahead, version + 1);
    until_seen(rig, &late, version);
    assert_int_equal(late.images, 0);
    unsigned early = ahead.updates;
    u = rig_metadata(rig, false);
    assert_true(early == 0 || u->version > version + 1);
    weir__metadata_update__free_unpacked(u, NULL);
    assert_int_equal(delete (rig, "s"), STATUS_OK);
    until_seen(rig, &ahead, version + 2);
    assert_false(late.gap);
    assert_int_equal(ahead.images, 0);
    session_cancel(&w.request);
    session_cancel(&late.request);
    session_cancel(&ahead.request);
    rig_until(rig, all_done);
    assert_int_equal(w.status, STATUS_CANCELLED);
}

TEST_IN(rig_setup, rig_teardown, producer_ids_are_never_given_twice)
{
    struct rig *rig = *state;
    uint64_t next = 1;
    for (int i = 0; i < 4; i++) {
        Weir__AllocateProducers message;
        weir__allocate_producers__init(&message);
        assert_int_equal(rig_call(rig, RPC_ALLOCATE_PRODUCERS, &message.base), STATUS_OK);
        Weir__ProducerIds *ids = weir__producer_ids__unpack(NULL, rig->reply.size, rig->reply.body);
        assert_int_equal(ids->first, next);
        next += ids->count;
        weir__producer_ids__free_unpacked(ids, NULL);
        if (i == 1) {
            rig_restart(rig);
        }
    }
}

TEST_IN(rig_setup, rig_teardown, the_status_tells_of_controllers_and_brokers)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    assert_int_equal(create(rig, "s", 2, 0), STATUS_OK);
    expect(rig, "s:ACTIVE 0@1>1 1@1>2;");
    rig_run_ms(rig, 50);
    assert_int_equal(rig_call(rig, RPC_CLUSTER_STATUS, NULL), STATUS_OK);
    Weir__ClusterStatus *s = weir__cluster_status__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_non_null(s);
    assert_int_equal(s->active_controller, 1);
    assert_int_equal(s->n_controllers, 1);
    assert_string_equal(s->controllers[0]->state, "active");
    assert_int_equal(s->n_brokers, 3);
    assert_true(s->brokers[2]->session);
    assert_string_equal(s->brokers[2]->info->zone, "c");
    assert_string_equal(s->brokers[2]->disk_state, "ok");
    assert_int_equal(s->brokers[2]->replicas, 7);
    assert_true(s->brokers[2]->beat_age_ms < 400);
    assert_int_equal(s->shards, 2);
    assert_int_equal(s->shards_without_leader, 0);
    weir__cluster_status__free_unpacked(s, NULL);
}

TEST_IN(rig_setup, rig_teardown, everything_is_there_after_a_restart)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    assert_int_equal(create(rig, "s", 3, 9), STATUS_OK);
    expect(rig, "s:ACTIVE 0@1>1 1@1>2 2@1>3;");
    rig_restart(rig);
    expect(rig, "s:ACTIVE 0@1>1 1@1>2 2@1>3;");
    assert_int_equal(create(rig, "s", 3, 9), STATUS_OK); /* the same request */
    rig_three_up(rig);                                   /* the same processes: they lead on */
    rig_run_ms(rig, 600);
    expect(rig, "s:ACTIVE 0@1>1 1@1>2 2@1>3;");
    assert_true(rig->broker[1].grants >= 2); /* asked again whether it leads */
}

/* How long broker `id` has to wait still, as the cluster's status tells. */
static uint64_t waits_ms(struct rig *rig, uint32_t id)
{
    assert_int_equal(rig_call(rig, RPC_CLUSTER_STATUS, NULL), STATUS_OK);
    Weir__ClusterStatus *status =
        weir__cluster_status__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_non_null(status);
    assert_int_equal(status->brokers[id - 1]->info->id, id);
    uint64_t ms = status->brokers[id - 1]->waits_ms;
    weir__cluster_status__free_unpacked(status, NULL);
    return ms;
}

/* Brokers 1 to 3 have the shard, 4 to 6 nothing. */
TEST_IN(rig_setup, rig_teardown, who_starts_with_many_waits_unless_a_shard_misses_it)
{
    struct rig *rig = *state;
    static char zone[] = "a", name[] = "s";
    rig->zone = zone;
    for (uint32_t id = 1; id <= RIG_BROKERS; id++) {
        rig_broker_up(rig, id, 10);
    }
    Weir__CreateStream message = WEIR__CREATE_STREAM__INIT;
    message.name = name;
    message.shards = 1;
    message.allow_fewer_zones = true;
    assert_int_equal(rig_call(rig, RPC_CREATE_STREAM, &message.base), STATUS_OK);
    expect(rig, "s:ACTIVE 0@1>1;");
    for (uint32_t id = RIG_BROKERS; id > 2; id--) { /* four come back at once */
        rig_broker_close(rig, id);
        rig_broker_up(rig, id, 20);
    }
    rig_broker_close(rig, 2);
    rig_broker_connect(rig, 2, 20);
    assert_int_equal(rig_broker_register(rig, 2), STATUS_BUSY); /* 1 leads, and 3 follows */
    assert_memory_equal(rig->reply.hint, "wait-", 5);
    assert_true(waits_ms(rig, 2) > 0);
    rig_broker_close(rig, 3);
    for (int i = 0; i < 300 && waits_ms(rig, 2) > 0; i++) {
        rig_run_ms(rig, 10);
    }
    assert_int_equal(rig_broker_register(rig, 2), STATUS_OK);
}
