/* Forced recoveries and restores in a cluster with an archive: A21, A22, A24 and A26. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "lib/archive/wire.h"
#include "proto/schema/command_version.h"
#include "tests/support/test.h"
#include "tests/unit/controller/state/command/archived.h"

#define ACTION(name) WEIR__ARCHIVE_CONTROL__ACTION__##name

enum { NEW_LINE = 0x2222 };

static const struct archive_tip tip = {.end = 500, .epoch = 40, .crc = 0xabc, .generation = 2};

/* Restores a backup of the current state, and applies the first entry. */
static void restore(bool from_archive)
{
    char copy[80];
    uint64_t index = 0;
    (void)snprintf(copy, sizeof(copy), "%s.backup", rows.path);
    assert_int_equal(db_copy(rows.path, copy, &index, NULL), STATUS_OK);
    assert_int_equal(db_renew(copy, &index, NULL), STATUS_OK);
    assert_int_equal(from_archive ? db_renew_from_archive(copy, 0, NULL) : STATUS_OK, STATUS_OK);
    assert_int_equal(db_restore(rows.db, copy, NULL), STATUS_OK);
    (void)unlink(copy);
    rows.next_index = index + 1;
    archived_line(0);
    assert_int_equal(archived_settings()->line, 0);
    archived_line(NEW_LINE + index);
}

/* One with an old ID, and two with new ones. */
static void add_empty_brokers(void)
{
    assert_int_equal(rows_add_broker(1, "a", 2), STATUS_OK);
    assert_int_equal(rows_add_broker(4, "b", 1), STATUS_OK);
    assert_int_equal(rows_add_broker(5, "c", 1), STATUS_OK);
}

static enum status recover(void)
{
    Weir__ReplicaId survivor = WEIR__REPLICA_ID__INIT;
    Weir__CmdForceRecover in = WEIR__CMD_FORCE_RECOVER__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    survivor.broker = rows_shard(0).cfg.voter[0].broker;
    survivor.disk_gen = rows_shard(0).cfg.voter[0].disk_gen;
    in.shard = rows_shard(0).id;
    in.epoch = rows_shard(0).epoch;
    in.survivor = &survivor;
    command.kind_case = WEIR__COMMAND__KIND_FORCE_RECOVER;
    command.force_recover = &in;
    return rows_apply(&command);
}

static void resumed(uint32_t number, uint32_t generation, uint64_t seal_end)
{
    Weir__CmdArchive__Resumed item = WEIR__CMD_ARCHIVE__RESUMED__INIT, *items[] = {&item};
    Weir__CmdArchive archive = WEIR__CMD_ARCHIVE__INIT;
    item.shard = db_shard_id(1, number);
    item.generation = generation;
    item.seal_end = seal_end;
    archive.resumed = items;
    archive.n_resumed = 1;
    assert_int_equal(archived_apply(&archive), STATUS_OK);
}

static struct db_resume resume_of(uint32_t number)
{
    struct db_resume resume;
    assert_true(db_resume_get(rows.db, db_shard_id(1, number), &resume));
    return resume;
}

static void assert_point(uint32_t number, struct archive_tip at, size_t producer_bytes)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__ResumePoint *point = db_resume_point(rows.db, db_shard_id(1, number), &arena);
    assert_non_null(point);
    assert_int_equal(point->end, at.end);
    assert_int_equal(point->epoch, at.epoch);
    assert_int_equal(point->crc, at.crc);
    assert_int_equal(point->generation, at.generation);
    assert_int_equal(point->producers.len, producer_bytes);
}

static bool is_paused(const char *kind, const char *name)
{
    Weir__Definition *row = db_definition_find(rows.db, kind, name);
    bool paused = row->paused;
    weir__definition__free_unpacked(row, NULL);
    return paused;
}

/* ---- A21 ---- */

TEST_IN(archived_set_up, rows_tear_down, a_forced_recovery_resumes_at_the_archived_end)
{
    assert_int_equal(recover(), STATUS_OK);
    assert_int_equal(db_archive_totals(rows.db)->resumes, 0); /* not archived */
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    assert_int_equal(recover(), STATUS_OK);
    assert_int_equal(db_archive_totals(rows.db)->resumes, 0); /* nothing uploaded */

    archived_upload(0, tip);
    const struct archive_change late = archived_change_of(0, ARCHIVE_MARK);
    assert_int_equal(recover(), STATUS_OK);
    assert_int_equal(archived_change(&late), STATUS_FENCED);
    assert_int_equal(rows_shard(0).epoch, tip.epoch + 1);
    assert_int_equal(rows_shard(0).generation, 3);
    assert_point(0, tip, 0);
    assert_false(resume_of(0).is_closed || resume_of(0).is_restored);
    resumed(0, 2, 0);
    assert_int_equal(db_archive_totals(rows.db)->resumes, 1);
    resumed(0, 3, 0);
    assert_int_equal(db_archive_totals(rows.db)->resumes, 0);
}

/* ---- A22, A26 ---- */

TEST_IN(archived_set_up, rows_tear_down, restored_rows_are_behind_until_they_adopt)
{
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    archived_upload(0, tip);
    const struct archive_change old = archived_change_of(0, ARCHIVE_TAKE);
    uint64_t removals = db_archive_totals(rows.db)->removals;
    restore(false);
    const Weir__ArchiveSettings *settings = archived_settings();
    assert_true(settings->n_old_lines == 1 && settings->old_lines[0] == ARCHIVED_LINE);
    assert_true(settings->restored_ms == rows.clock_ms && !settings->is_from_archive);
    assert_true(db_archive_totals(rows.db)->removals > removals);
    assert_true(rows_broker(1).alive && rows_shard(0).cfg.voter_count == REPLICAS_PER_SHARD);
    assert_int_equal(archived_change(&old), STATUS_FENCED);
    assert_int_equal(recover(), STATUS_IN_USE);

    struct archive_change adopt = archived_change_of(0, ARCHIVE_ADOPT);
    adopt.head = (struct archive_object){.line = 0x3333, .end = 600};
    adopt.tip.end = 600;
    adopt.time_ms = archived_row(0).chain_ms;
    assert_int_equal(archived_change(&adopt), STATUS_OK);
    settings = archived_settings();
    assert_true(settings->n_old_lines == 2 && settings->old_lines[0] == 0x3333);
    assert_int_equal(archived_do(ACTION(ADOPT)), STATUS_IN_USE);
    assert_int_equal(archived_step(1, ARCHIVE_ADOPT), STATUS_OK);
    assert_int_equal(archived_do(ACTION(ADOPT)), STATUS_OK);
    assert_true(archived_settings()->owns_old_lines);
    restore(false);
    assert_false(archived_settings()->owns_old_lines);
}

TEST_IN(archived_set_up, rows_tear_down, a_dropped_row_stays_until_the_old_lines_are_adopted)
{
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    assert_int_equal(archived_do(ACTION(STREAM_OFF)), STATUS_OK);
    restore(false);
    for (int sweep = 0; sweep < 4; sweep++) {
        assert_int_equal(sweep == 3 ? archived_do(ACTION(ADOPT)) : STATUS_OK, STATUS_OK);
        struct archive_change mark = archived_change_of(0, ARCHIVE_MARK);
        mark.is_empty = true;
        rows.clock_ms += 1000;
        assert_int_equal(archived_change(&mark), STATUS_OK);
        assert_int_equal(db_archive_totals(rows.db)->rows, sweep == 3 ? 1 : 2);
    }
}

/* ---- A24 ---- */

TEST_IN(archived_set_up, rows_tear_down, a_lost_cluster_has_no_brokers_and_delivers_nothing)
{
    uint32_t broker;
    assert_int_equal(archived_define(WEIR__DEFINITION_CONTROL__ACTION__CREATE, "delivery", "lake"),
                     STATUS_OK);
    assert_int_equal(rows_add_broker(4, "a", 1), STATUS_OK);
    rows_move_begin(1, 1, 4);
    assert_int_not_equal(rows_shard(0).move.state, 0);
    restore(true);
    assert_true(archived_settings()->is_from_archive && !archived_settings()->fewer_zones);
    for (uint32_t id = 1; id <= 4; id++) {
        const struct db_broker row = rows_broker(id);
        assert_true(row.mode == DB_BROKER_REMOVED && !row.alive && row.replicas == 0);
    }
    assert_false(db_recalls(rows.db));
    assert_int_equal(db_restored_each(rows.db, &broker, 1), 0);
    assert_true(rows_shard(0).move.state == 0 && rows_shard(0).cfg.voter_count == 0);
    assert_int_equal(db_archive_count(rows.db, ARCHIVE_RESTORING), 2);
    assert_true(is_paused("delivery", "lake") && !is_paused("target", "cold"));
    assert_int_equal(rows_add_broker(1, "a", 1), STATUS_STALE); /* with its old disk */
    assert_int_equal(archived_split(0), STATUS_IN_USE);
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_IN_USE);

    restore(true); /* the same again, from the middle of that */
    assert_false(archived_settings()->fewer_zones);
    assert_int_equal(db_archive_count(rows.db, ARCHIVE_RESTORING), 2);
}

TEST_IN(archived_set_up, rows_tear_down, a_shard_resumes_on_new_replicas_with_its_producers)
{
    AUTO(arena_release) struct arena arena = {0};
    uint8_t producers[2 * BATCH_HEADER_BYTES] = {1};
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    archived_upload(0, tip);
    assert_int_equal(archived_step(1, ARCHIVE_BEGIN), STATUS_OK);
    restore(true);
    const struct db_shard before = rows_shard(0);
    const struct archive_change change = archived_change_of(0, ARCHIVE_RESUME);
    Weir__CmdArchive resume = WEIR__CMD_ARCHIVE__INIT;
    resume.change = archive_change_message(&change, &arena);
    resume.change->producers = (ProtobufCBinaryData){.data = producers, .len = sizeof(producers)};
    assert_int_equal(archived_apply(&resume), STATUS_PLACEMENT);
    assert_int_equal(archived_row(0).state, ARCHIVE_RESTORING);
    add_empty_brokers();
    assert_int_equal(archived_apply(&resume), STATUS_OK);
    assert_int_equal(archived_apply(&resume), STATUS_INVALID);

    const struct db_shard shard = rows_shard(0);
    assert_true(shard.epoch > before.epoch && shard.cfg.version > before.cfg.version);
    assert_int_equal(shard.generation, tip.generation + 1);
    const struct db_replica *voter = db_config_voter(&shard.cfg, 1, 2);
    assert_true(voter != NULL && !voter->made && shard.cfg.voter_count == REPLICAS_PER_SHARD);
    assert_point(0, tip, sizeof(producers));
    assert_int_equal(archived_row(0).state, ARCHIVE_ACTIVE);
    assert_int_equal(recover(), STATUS_OK);
    assert_point(0, tip, sizeof(producers));

    assert_int_equal(archived_step(1, ARCHIVE_RESUME), STATUS_OK);
    assert_int_equal(resume_of(1).point_bytes, 0); /* its chain is empty */
    assert_int_equal(db_resumes_restored(rows.db), 2);
    assert_int_equal(rows_broker(1).replicas + rows_broker(4).replicas + rows_broker(5).replicas,
                     4);
}

TEST_IN(archived_set_up, rows_tear_down, a_restore_of_an_unfinished_one_lists_all_lines)
{
    Weir__CmdVersionReached reached = WEIR__CMD_VERSION_REACHED__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    command.kind_case = WEIR__COMMAND__KIND_VERSION_REACHED;
    command.version_reached = &reached;
    reached.version = COMMAND_VERSION_9;
    assert_int_equal(rows_apply(&command), STATUS_OK);
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    archived_upload(0, tip);
    restore(true);
    add_empty_brokers();
    assert_int_equal(archived_step(0, ARCHIVE_RESUME), STATUS_OK);
    restore(true);
    assert_int_equal(archived_row(0).resumed_end, tip.end);
    restore(true);
    assert_int_equal(archived_row(0).resumed_end, 0);

    assert_int_equal(rows_add_broker(6, "a", 1), STATUS_OK);
    assert_int_equal(rows_add_broker(7, "b", 1), STATUS_OK);
    assert_int_equal(rows_add_broker(8, "c", 1), STATUS_OK);
    assert_int_equal(archived_step(0, ARCHIVE_RESUME), STATUS_OK);
    restore(false);
    assert_int_equal(archived_row(0).resumed_end, tip.end);
    restore(true);
    restore(false); /* only the controllers, from the middle of that */
    assert_int_equal(archived_row(0).resumed_end, 0);
}

TEST_IN(archived_set_up, rows_tear_down, a_shard_without_an_archive_begins_beyond_its_offsets)
{
    restore(true);
    assert_int_equal(rows_add_broker(4, "x", 1), STATUS_OK);
    assert_int_equal(rows_add_broker(5, "x", 1), STATUS_OK);
    assert_int_equal(rows_add_broker(6, "y", 1), STATUS_OK);
    assert_int_equal(archived_step(0, ARCHIVE_RESUME), STATUS_PLACEMENT);
    assert_int_equal(archived_do(ACTION(ALLOW_FEWER_ZONES)), STATUS_OK);
    assert_int_equal(archived_step(0, ARCHIVE_RESUME), STATUS_OK);
    assert_int_equal(rows_shard(0).generation, 1);
    assert_point(0, (struct archive_tip){.end = UINT64_C(1) << 40, .epoch = 1}, 0);
    assert_int_equal(db_archive_totals(rows.db)->rows, 1);
}

TEST_IN(archived_set_up, rows_tear_down, a_restore_does_not_forget_objects_to_delete)
{
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    assert_int_equal(archived_do(ACTION(STREAM_OFF)), STATUS_OK);
    restore(true);
    assert_true(archived_row(0).state == ARCHIVE_RESTORING && archived_row(0).since_ms == 0);
    add_empty_brokers();
    assert_int_equal(archived_step(0, ARCHIVE_RESUME), STATUS_OK);
    assert_int_equal(archived_row(0).state, ARCHIVE_DROPPED);
}

TEST_IN(archived_set_up, rows_tear_down, a_split_under_way_completes_with_a_new_seal)
{
    struct archive_tip sealed = tip;
    struct db_stream stream;
    sealed.is_sealed = true;
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    assert_int_equal(archived_split(0), STATUS_OK);
    rows_elect(2, 0, false);
    rows_elect(3, 0, false);
    archived_upload(0, sealed);
    archived_upload(1, sealed); /* which the state has open */
    restore(true);
    add_empty_brokers();
    for (uint32_t number = 0; number < 4; number++) {
        assert_int_equal(archived_step(number, ARCHIVE_RESUME), STATUS_OK);
    }
    assert_true(resume_of(0).is_closed && archived_row(0).tip.is_sealed);
    assert_int_equal(rows_shard(0).generation, tip.generation);
    assert_false(resume_of(1).is_closed || archived_row(1).tip.is_sealed);
    assert_int_equal(rows_shard(1).generation, tip.generation + 1);

    resumed(0, tip.generation, 0);
    assert_int_equal(rows_shard(0).lineage.state, DB_SHARD_SEALING);
    resumed(0, tip.generation, 502);
    assert_int_equal(rows_shard(0).lineage.state, DB_SHARD_CLOSED);
    assert_int_equal(rows_shard(0).lineage.final_offset, 502);
    assert_int_equal(rows_shard(2).lineage.state, DB_SHARD_OPEN);
    assert_true(db_stream_get(rows.db, 1, &stream) && stream.state == DB_STREAM_ACTIVE);

    restore(true); /* now that it is closed */
    assert_int_equal(rows_add_broker(6, "a", 1), STATUS_OK);
    assert_int_equal(rows_add_broker(7, "b", 1), STATUS_OK);
    assert_int_equal(rows_add_broker(8, "c", 1), STATUS_OK);
    assert_int_equal(archived_step(0, ARCHIVE_RESUME), STATUS_OK);
    resumed(0, tip.generation, 503);
    assert_int_equal(rows_shard(0).lineage.final_offset, 503);
}
