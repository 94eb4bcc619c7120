/* What the first entries after the restore of a backup do. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "controller/state/db/internal.h"
#include "proto/schema/command_version.h"
#include "tests/support/test.h"
#include "tests/unit/controller/state/command/rows.h"

static enum status split(void)
{
    char name[] = "orders";
    Weir__Reshard__Split half = WEIR__RESHARD__SPLIT__INIT;
    Weir__Reshard in = WEIR__RESHARD__INIT;
    Weir__CmdReshard cmd = WEIR__CMD_RESHARD__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    in.name = name;
    in.kind_case = WEIR__RESHARD__KIND_SPLIT;
    in.split = &half;
    cmd.reshard = &in;
    command.kind_case = WEIR__COMMAND__KIND_RESHARD;
    command.reshard = &cmd;
    return rows_apply(&command);
}

static void tell(uint32_t broker, uint32_t number, bool last)
{
    Weir__HeldStream held = WEIR__HELD_STREAM__INIT, *streams[1] = {&held};
    Weir__CmdHeldShards cmd = WEIR__CMD_HELD_SHARDS__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    held.stream = (uint32_t)(rows_shard(0).id >> 32);
    held.number = number;
    cmd.broker = broker;
    cmd.n_streams = number == 0 ? 0 : 1;
    cmd.streams = streams;
    cmd.last = last;
    command.kind_case = WEIR__COMMAND__KIND_HELD_SHARDS;
    command.held_shards = &cmd;
    assert_int_equal(rows_apply(&command), STATUS_OK);
}

static void back_up(char path[80])
{
    struct error error = {0};
    uint64_t index = 0;
    (void)snprintf(path, 80, "%s.backup", rows.path);
    assert_int_equal(db_copy(rows.path, path, &index, &error), STATUS_OK);
    assert_int_equal(db_renew(path, &index, &error), STATUS_OK);
}

static void restore_from(const char *path)
{
    struct error error = {0};
    assert_int_equal(db_restore(rows.db, path, &error), STATUS_OK);
    rows.next_index = db_meta(rows.db)->applied_index + 1;
}

/* As if the state were a backup that was restored. */
static void restore(void)
{
    char copy[80];
    back_up(copy);
    restore_from(copy);
    (void)unlink(copy);
}

static uint32_t shard_count(void)
{
    struct db_stream stream;
    assert_true(db_stream_find(rows.db, "orders", &stream));
    return stream.shard_count;
}

/* The first entry, whatever it is. */
static struct db_meta renewed(void)
{
    assert_true(db_is_to_be_renewed(rows.db));
    tell(1, 0, false);
    assert_false(db_is_to_be_renewed(rows.db));
    struct db_shard shard = rows_shard(0);
    assert_int_equal(shard.phase, DB_SHARD_ELECTING);
    assert_int_equal(shard.leader.broker, 0);
    return *db_meta(rows.db);
}

static void expect_all_above(const struct db_meta *now, const struct db_meta *before)
{
    assert_true(now->version > before->version);
    assert_true(now->next_stream > before->next_stream);
    assert_true(now->next_producer > before->next_producer);
}

static uint64_t keys_version_at(uint32_t command_version)
{
    Weir__CmdVersionReached reached = WEIR__CMD_VERSION_REACHED__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    reached.version = command_version;
    command.kind_case = WEIR__COMMAND__KIND_VERSION_REACHED;
    command.version_reached = &reached;
    assert_int_equal(rows_apply(&command), STATUS_OK);
    Weir__ClusterSettings *settings = db_settings_get(rows.db);
    assert_non_null(settings);
    uint64_t version = settings->keys_version;
    weir__cluster_settings__free_unpacked(settings, NULL);
    return version;
}

TEST_IN(rows_set_up, rows_tear_down, access_keys_of_an_older_backup_are_renewed_with_version_6)
{
    const uint64_t before = keys_version_at(COMMAND_VERSION_5), now_ms = UINT64_C(1798000000000);
    restore();
    rows.clock_ms = now_ms;
    assert_int_equal(keys_version_at(COMMAND_VERSION_5), before);
    uint64_t after = keys_version_at(COMMAND_VERSION_6);
    assert_true(after >= now_ms);
    assert_int_equal(keys_version_at(COMMAND_VERSION_6), after);
}

TEST_IN(rows_set_up, rows_tear_down, no_number_is_given_out_again_after_a_restore)
{
    char copy[80];
    uint32_t epoch = rows_shard(0).epoch;
    back_up(copy);
    rows_electing(0); /* more elections than time would give */
    struct db_meta before = *db_meta(rows.db);
    restore_from(copy);
    struct db_meta first = renewed();
    expect_all_above(&first, &before);
    assert_true(rows_shard(0).epoch > epoch + 1);

    /* With a clock that goes right also when the same backup is restored again and again. */
    for (int again = 0; again < 3; again++) {
        rows.clock_ms = again == 0 ? UINT64_C(1798000000000) : rows.clock_ms + 5000;
        restore_from(copy);
        struct db_meta next = renewed();
        expect_all_above(&next, &first);
        assert_true(rows_shard(0).epoch > epoch);
        rows_elect(0, 1, false);
        rows_electing(0);
        first = *db_meta(rows.db);
        epoch = rows_shard(0).epoch;
    }
    (void)unlink(copy);
}

/* Controllers of different releases compare their rows. */
TEST_IN(rows_set_up, rows_tear_down, a_restore_by_an_older_release_applies_as_it_did)
{
    char copy[80];
    sqlite3 *file = NULL;
    back_up(copy);
    char *forget =
        sqlite3_mprintf("DELETE FROM restored WHERE broker = %d", DB_RESTORED_WITH_ESCROW);
    assert_int_equal(sqlite3_open(copy, &file), SQLITE_OK);
    assert_int_equal(sqlite3_exec(file, forget, NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_close(file), SQLITE_OK);
    sqlite3_free(forget);
    restore_from(copy);
    (void)unlink(copy);
    (void)renewed();
    assert_true(rows_shard(0).cfg.voter[0].made);
    assert_false(rows_shard(0).cfg.voter[0].is_presumed);
}

TEST_IN(rows_set_up, rows_tear_down, after_a_restore_splits_wait_for_all_brokers)
{
    uint32_t waits[4];
    restore();
    assert_int_equal(db_restored_each(rows.db, waits, 4), 3);
    assert_int_equal(split(), STATUS_IN_USE);
    assert_non_null(strstr(rows_said(), "broker-1, broker-2, broker-3 must first report"));
    tell(1, 0, true);
    tell(2, 0, true);
    assert_int_equal(split(), STATUS_IN_USE);
    assert_non_null(strstr(rows_said(), "are not known: broker-3 must first report"));
    tell(3, 0, true);
    assert_int_equal(split(), STATUS_OK);
    assert_int_equal(shard_count(), 3); /* nothing was lost: the next numbers */
    assert_int_equal(rows_shard(1).lineage.state, DB_SHARD_WAITING);
    assert_true(rows_shard(0).cfg.voter[0].is_presumed);
    assert_false(rows_shard(1).cfg.voter[0].is_presumed);
}

TEST_IN(rows_set_up, rows_tear_down, numbers_that_a_broker_holds_are_used_up)
{
    restore();
    tell(1, 2, true);
    tell(2, 1, true); /* has not made its replica of the other child */
    tell(3, 2, true);
    assert_int_equal(shard_count(), 3);
    for (uint32_t number = 1; number <= 2; number++) {
        struct db_shard lost = rows_shard(number);
        assert_int_equal(lost.phase, DB_SHARD_DELETED);
        assert_int_equal(lost.lineage.state, DB_SHARD_CLOSED);
        assert_int_equal(lost.cfg.voter_count, 0);
        assert_int_equal(db_drops_count(rows.db, 1, lost.id), 0); /* nobody deletes it (R16) */
    }
    assert_int_equal(split(), STATUS_OK);
    assert_int_equal(shard_count(), 5);
    assert_int_equal(rows_shard(3).lineage.state, DB_SHARD_WAITING);
    assert_int_equal(rows_shard(4).lineage.parent[0], 0);
}

TEST_IN(rows_set_up, rows_tear_down, a_broker_that_is_removed_is_not_waited_for)
{
    assert_int_equal(rows_add_broker(4, "a", 1), STATUS_OK);
    restore();
    tell(1, 0, true);
    tell(2, 0, true);
    tell(3, 0, true);
    assert_int_equal(split(), STATUS_IN_USE);
    Weir__BrokerControl in = WEIR__BROKER_CONTROL__INIT;
    Weir__CmdBrokerControl cmd = WEIR__CMD_BROKER_CONTROL__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    in.action = WEIR__BROKER_CONTROL__ACTION__REMOVE;
    in.broker = 4;
    cmd.control = &in;
    command.kind_case = WEIR__COMMAND__KIND_BROKER_CONTROL;
    command.broker_control = &cmd;
    assert_int_equal(rows_apply(&command), STATUS_OK);
    assert_int_equal(split(), STATUS_OK);
}

/* ---- replicas that have moved since ---- */

struct config {
    Weir__ReplicaConfig message;
    Weir__ReplicaId id[3], *ids[3];
};

static void config_of(struct config *out, uint32_t version, uint32_t a, uint32_t b, uint32_t c)
{
    const uint32_t broker[] = {a, b, c};
    weir__replica_config__init(&out->message);
    out->message.version = version;
    out->message.n_voters = 3;
    out->message.voters = out->ids;
    for (uint32_t i = 0; i < 3; i++) {
        weir__replica_id__init(&out->id[i]);
        out->id[i].broker = broker[i];
        out->id[i].disk_gen = 1;
        out->ids[i] = &out->id[i];
    }
}

static void tell_moved(const struct config *config, const struct config *previous)
{
    Weir__HeldConfig held = WEIR__HELD_CONFIG__INIT, *configs[1] = {&held};
    Weir__CmdHeldShards cmd = WEIR__CMD_HELD_SHARDS__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    struct config copy[2] = {*config};
    held.shard = rows_shard(0).id;
    held.config = &copy[0].message;
    if (previous != NULL) {
        copy[1] = *previous;
        held.prev_config = &copy[1].message;
    }
    cmd.broker = 2;
    cmd.n_configs = 1;
    cmd.configs = configs;
    command.kind_case = WEIR__COMMAND__KIND_HELD_SHARDS;
    command.held_shards = &cmd;
    assert_int_equal(rows_apply(&command), STATUS_OK);
}

static void add_brokers_and_restore(void)
{
    assert_int_equal(rows_add_broker(4, "a", 1), STATUS_OK);
    assert_int_equal(rows_add_broker(5, "b", 1), STATUS_OK);
    restore();
}

TEST_IN(rows_set_up, rows_tear_down, the_newest_configuration_that_is_told_counts)
{
    struct config newest, newer, wrong, twice;
    add_brokers_and_restore();
    uint32_t version = rows_shard(0).cfg.version;
    config_of(&newest, version + 2, 4, 5, 3);
    config_of(&newer, version + 1, 4, 2, 3);
    config_of(&wrong, version + 3, 4, 0, 3);
    config_of(&twice, version + 4, 4, 4, 3);
    tell_moved(&newest, NULL);
    tell_moved(&newer, NULL);
    tell_moved(&wrong, NULL);
    tell_moved(&twice, NULL);
    struct db_shard row = rows_shard(0);
    assert_int_equal(row.cfg.version, version + 2);
    assert_true(rows_votes(4) && rows_votes(5) && rows_votes(3));
    assert_int_equal(row.phase, DB_SHARD_ELECTING);
    assert_true(row.cfg.voter[0].is_presumed); /* an election must not make an empty one */
    for (uint32_t id = 1; id <= 5; id++) {
        assert_int_equal(rows_broker(id).replicas, id >= 3);
        assert_int_equal(rows_broker(id).preferred, id == row.preferred);
    }
    assert_true(row.preferred >= 3);
}

TEST_IN(rows_set_up, rows_tear_down, a_move_that_was_ending_ends)
{
    struct config now, before;
    add_brokers_and_restore();
    uint32_t version = rows_shard(0).cfg.version;
    config_of(&before, version + 1, 1, 5, 3);
    config_of(&now, version + 2, 4, 5, 3);
    tell_moved(&now, &before);
    assert_int_equal(rows_broker(1).replicas, 1);
    rows_elect(0, 1, false);
    rows_stable();
    assert_int_equal(rows_shard(0).move.state, 0);
    assert_int_equal(rows_broker(1).replicas, 0);
    assert_int_equal(db_drops_count(rows.db, 1, rows_shard(0).id), 1);
}

/* It may have new records where the rows say. */
TEST_IN(rows_set_up, rows_tear_down, nothing_is_recalled_once_a_shard_has_been_led)
{
    struct config late;
    add_brokers_and_restore();
    tell(1, 0, false);
    assert_true(db_recalls(rows.db));
    rows_elect(0, 1, false);
    assert_false(db_recalls(rows.db));
    rows_electing(0);
    config_of(&late, rows_shard(0).cfg.version + 1, 4, 5, 3);
    tell_moved(&late, NULL);
    assert_true(rows_votes(1) && rows_votes(2));
}

/* Who was to delete a replica may have done it, and have got another one since. */
TEST_IN(rows_set_up, rows_tear_down, no_order_of_the_backup_deletes_anything)
{
    assert_int_equal(rows_add_broker(4, "a", 1), STATUS_OK);
    rows_move_begin(1, 1, 4);
    rows_move_end();
    assert_int_equal(db_drops_count(rows.db, 4, 0), 1);
    restore();
    tell(1, 0, false);
    assert_int_equal(db_drops_count(rows.db, 4, 0), 0);
}
