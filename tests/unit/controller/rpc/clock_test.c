/* An active controller whose own clock is wrong: nothing may follow from that one alone. */
#include "tests/unit/controller/rpc/rig.h"

#include <fcntl.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "controller/context/context.h"
#include "controller/state/command/command.h"
#include "controller/state/secret/secret.h"
#include "proto/schema/keyring.pb-c.h"
#include "proto/schema/metadata.pb-c.h"
#include "proto/schema/rights.pb-c.h"
#include "tests/support/test.h"

static const uint64_t minute_ms = 60ULL * 1000, day_ms = 24ULL * 60 * minute_ms;

static uint64_t ahead_ms; /* of the controller's clock */

uint64_t __real_net_wall_ms(void);
uint64_t __wrap_net_wall_ms(void);
uint64_t __wrap_net_wall_ms(void)
{
    return __real_net_wall_ms() + ahead_ms;
}

enum status __real_net_timer_start(struct net_loop *loop, struct net_timer *timer, uint64_t at_ms,
                                   void (*fire)(struct net_timer *timer));
enum status __wrap_net_timer_start(struct net_loop *loop, struct net_timer *timer, uint64_t at_ms,
                                   void (*fire)(struct net_timer *timer));
/* What is looked at every minute is looked at soon. The rig's own limits are longer, and stay. */
enum status __wrap_net_timer_start(struct net_loop *loop, struct net_timer *timer, uint64_t at_ms,
                                   void (*fire)(struct net_timer *timer))
{
    uint64_t now_ms = net_now_ms(loop);
    bool is_in_a_minute = at_ms == now_ms + minute_ms;
    return __real_net_timer_start(loop, timer, is_in_a_minute ? now_ms + 20 : at_ms, fire);
}

static int setup(void **state)
{
    ahead_ms = 0;
    return rig_setup(state);
}

static void three_tell_the_time(struct rig *rig)
{
    rig_three_up(rig);
    rig_run_ms(rig, 60); /* their first beats */
}

static void create(struct rig *rig, char *name)
{
    Weir__CreateStream message;
    weir__create_stream__init(&message);
    message.name = name;
    message.shards = 1;
    assert_int_equal(rig_call(rig, RPC_CREATE_STREAM, &message.base), STATUS_OK);
}

TEST_IN(setup, rig_teardown, streams_are_made_at_the_time_that_brokers_know)
{
    struct rig *rig = *state;
    ahead_ms = 3650 * day_ms;
    rig_restart(rig);
    three_tell_the_time(rig);
    char name[] = "s";
    create(rig, name);
    Weir__StreamReply *reply = weir__stream_reply__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_non_null(reply);
    uint64_t now_ms = __real_net_wall_ms(), made_ms = reply->stream->created_ms;
    assert_true(made_ms + day_ms > now_ms);
    assert_true(made_ms < now_ms + day_ms);
    weir__stream_reply__free_unpacked(reply, NULL);
}

/* ---- closed shards ---- */

static void split(struct rig *rig, char *name)
{
    Weir__Reshard__Split half = WEIR__RESHARD__SPLIT__INIT;
    Weir__Reshard message;
    weir__reshard__init(&message);
    message.name = name;
    message.kind_case = WEIR__RESHARD__KIND_SPLIT;
    message.split = &half;
    assert_int_equal(rig_call(rig, RPC_RESHARD, &message.base), STATUS_OK);
}

static bool is_active(struct rig *rig)
{
    Weir__MetadataUpdate *update = rig_metadata(rig, false);
    bool active = update->streams[0]->state == WEIR__STREAM_STATE__STREAM_ACTIVE;
    weir__metadata_update__free_unpacked(update, NULL);
    return active;
}

static bool one_was_dropped(struct rig *rig)
{
    return rig->broker[1].drops > 0;
}

TEST_IN(setup, rig_teardown, closed_shards_expire_by_the_time_that_brokers_know)
{
    struct rig *rig = *state;
    static char name[] = "s";
    three_tell_the_time(rig);
    create(rig, name);
    rig_until(rig, is_active);
    split(rig, name);
    rig_until(rig, is_active);
    ahead_ms = 9 * day_ms;
    rig_run_ms(rig, 100);
    assert_false(one_was_dropped(rig));
    rig->ahead_ms = 2 * day_ms;
    rig_until(rig, one_was_dropped);
}

/* ---- the key ring ---- */

static void with_cluster_key(struct rig *rig)
{
    static const char line[] = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n";
    char path[128];
    struct error error = {0};
    (void)snprintf(path, sizeof(path), "%s/cluster.key", rig->dir);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, line, sizeof(line) - 1), sizeof(line) - 1);
    assert_int_equal(close(fd), 0);
    assert_int_equal(
        secret_ring_open(path, net_tls_identity(rig->tls)->cluster, &rig->secrets, &error),
        STATUS_OK);
    rig_restart(rig);
}

static char key_id[64];

static enum status ring(struct rig *rig, Weir__RingControl__Action action, uint32_t days)
{
    Weir__RingControl message;
    weir__ring_control__init(&message);
    message.action = action;
    if (action != WEIR__RING_CONTROL__ACTION__CREATE) {
        message.key = key_id;
    }
    message.days = days;
    return rig_call(rig, RPC_RING_CONTROL, &message.base);
}

/* Whatever is done with the ring has the controller look at all keys. */
static enum status key_after_a_look(struct rig *rig)
{
    assert_int_equal(ring(rig, WEIR__RING_CONTROL__ACTION__CREATE, 0), STATUS_OK);
    rig_run_ms(rig, 100);
    return ring(rig, WEIR__RING_CONTROL__ACTION__DESCRIBE, 0);
}

static void make_key(struct rig *rig)
{
    with_cluster_key(rig);
    three_tell_the_time(rig);
    assert_int_equal(ring(rig, WEIR__RING_CONTROL__ACTION__CREATE, 0), STATUS_OK);
    Weir__RingKeys *keys = weir__ring_keys__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_non_null(keys);
    (void)snprintf(key_id, sizeof(key_id), "%s", keys->keys[0]->id);
    weir__ring_keys__free_unpacked(keys, NULL);
}

TEST_IN(setup, rig_teardown, a_key_is_not_destroyed_before_its_time)
{
    struct rig *rig = *state;
    make_key(rig);
    assert_int_equal(ring(rig, WEIR__RING_CONTROL__ACTION__DELETE, 7), STATUS_OK);
    ahead_ms = 30 * day_ms;
    assert_int_equal(key_after_a_look(rig), STATUS_OK);
    rig->ahead_ms = 30 * day_ms; /* the brokers say so, too */
    rig_run_ms(rig, 60);
    assert_int_equal(key_after_a_look(rig), STATUS_KEY_NOT_FOUND);
}

static size_t versions_after_a_look(struct rig *rig)
{
    assert_int_equal(key_after_a_look(rig), STATUS_OK);
    Weir__RingKeys *keys = weir__ring_keys__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_non_null(keys);
    size_t count = keys->keys[0]->n_versions;
    weir__ring_keys__free_unpacked(keys, NULL);
    return count;
}

static bool is_rotated(struct rig *rig)
{
    return versions_after_a_look(rig) > 1;
}

TEST_IN(setup, rig_teardown, a_key_is_rotated_once_when_its_days_have_passed)
{
    struct rig *rig = *state;
    make_key(rig);
    Weir__CmdRing__Change change = WEIR__CMD_RING__CHANGE__INIT;
    Weir__CmdRing set = WEIR__CMD_RING__INIT;
    change.sets_rotation = true;
    change.rotation_days = 90;
    set.key = key_id;
    set.change = &change;
    command_of_ours(rig->controller, &COMMAND(RING, ring, &set), 1);
    assert_int_equal(versions_after_a_look(rig), 1);
    ahead_ms = rig->ahead_ms = 89 * day_ms;
    rig_run_ms(rig, 60);
    assert_int_equal(versions_after_a_look(rig), 1);
    ahead_ms = rig->ahead_ms = 91 * day_ms;
    rig_until(rig, is_rotated);
    assert_int_equal(versions_after_a_look(rig), 2);
}

static enum status keys_of(struct rig *rig, uint64_t at_ms)
{
    time_t at = (time_t)(at_ms / 1000);
    struct tm tm;
    char date[9], service[] = "kinesis", region[] = COMMAND_REGION, *dates[] = {date};
    assert_non_null(gmtime_r(&at, &tm));
    assert_int_equal(strftime(date, sizeof(date), "%Y%m%d", &tm), 8);
    Weir__GetSigningKeys message;
    weir__get_signing_keys__init(&message);
    message.service = service;
    message.region = region;
    message.dates = dates;
    message.n_dates = 1;
    return rig_call_on(rig, rig->broker[1].session, RPC_SIGNING_KEYS, &message.base);
}

/* Else nobody could sign in for as long as this controller is active. */
TEST_IN(setup, rig_teardown, signing_keys_are_for_the_day_that_brokers_know)
{
    struct rig *rig = *state;
    with_cluster_key(rig);
    three_tell_the_time(rig);
    ahead_ms = 30 * day_ms;
    assert_int_equal(keys_of(rig, __real_net_wall_ms()), STATUS_OK);
    assert_int_equal(keys_of(rig, __real_net_wall_ms() + ahead_ms), STATUS_INVALID);
}
