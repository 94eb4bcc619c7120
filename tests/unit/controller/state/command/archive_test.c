/* What operators and workers ask of the archive: docs/internals/archive.md. */
#include <string.h>

#include "base/cleanup.h"
#include "proto/schema/command_version.h"
#include "tests/support/test.h"
#include "tests/unit/controller/state/command/archived.h"

#define ACTION(name) WEIR__ARCHIVE_CONTROL__ACTION__##name

static const uint64_t hour_ms = UINT64_C(3600) * 1000;

static enum status retain(uint32_t hours)
{
    Weir__CmdChangeRetention in = WEIR__CMD_CHANGE_RETENTION__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    in.name = (char[]){"orders"};
    in.retention_hours = hours;
    command.kind_case = WEIR__COMMAND__KIND_CHANGE_RETENTION;
    command.change_retention = &in;
    return rows_apply(&command);
}

static uint32_t retention(void)
{
    struct db_stream stream;
    assert_true(db_stream_get(rows.db, 1, &stream));
    return stream.retention_hours;
}

static uint32_t local_s(void)
{
    Weir__StreamAttributes *attributes = db_attributes_get(rows.db, 1);
    uint32_t seconds = attributes->archive_local_s;
    weir__stream_attributes__free_unpacked(attributes, NULL);
    return seconds;
}

static bool count_event(const Weir__Event *event, void *context)
{
    *(unsigned *)context += strstr(event->text, "missing or corrupt") != NULL;
    return true;
}

static unsigned damage_events(void)
{
    unsigned count = 0;
    const struct db_events_query all = {.until_ms = INT64_MAX, .before = INT64_MAX, .stream = ""};
    db_events_each(rows.db, &all, count_event, &count);
    return count;
}

static void sweep_empty(uint32_t number)
{
    struct archive_change mark = archived_change_of(number, ARCHIVE_MARK);
    mark.is_empty = true;
    assert_int_equal(archived_change(&mark), STATUS_OK);
}

TEST_IN(archived_set_up, rows_tear_down, settings_have_defaults_and_limits)
{
    assert_int_equal(archived_settings()->lag_ms, ARCHIVE_LAG_MS);
    assert_int_equal(archived_set("warm", "", 0), STATUS_NOT_FOUND);
    assert_int_equal(archived_set("", "", ARCHIVE_LAG_MS_MIN - 1), STATUS_INVALID);
    assert_int_equal(archived_set("", "", ARCHIVE_LAG_MS_MAX + 1), STATUS_INVALID);
    static const char *const bad[] = {"a//b", "a/./b", "..", "a/..", "a\nb", "."};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_int_equal(archived_set("", bad[i], 0), STATUS_INVALID);
    }
    assert_int_equal(archived_set("", "", 2000), STATUS_OK);
    archived_line(7);
    assert_int_equal(archived_settings()->line, ARCHIVED_LINE);

    assert_int_equal(archived_set("", "/a/.b/c../", 0), STATUS_OK);
    const Weir__ArchiveSettings *settings = archived_settings();
    assert_string_equal(settings->prefix, "a/.b/c..");
    assert_string_equal(settings->target, "cold");
    assert_int_equal(settings->lag_ms, 2000);
    assert_int_equal(settings->keep_ms, 1000);
    assert_int_equal(settings->line, 0); /* another place */
}

TEST_IN(archived_set_up, rows_tear_down, an_archive_stays_where_it_is_until_its_objects_are_gone)
{
    const Weir__DefinitionControl__Action delete = WEIR__DEFINITION_CONTROL__ACTION__DELETE;
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    assert_int_equal(archived_set("", "other", 0), STATUS_IN_USE);
    assert_int_equal(archived_set("cold", "", 5000), STATUS_OK);
    assert_int_equal(archived_define(delete, "target", "cold"), STATUS_IN_USE);
    assert_int_equal(archived_do(ACTION(STREAM_OFF)), STATUS_OK);
    uint64_t removals = db_archive_totals(rows.db)->removals;
    for (int sweep = 0; sweep < 2; sweep++) {
        assert_int_equal(archived_do(ACTION(UNSET)), STATUS_IN_USE);
        sweep_empty(0);
        sweep_empty(1);
        rows.clock_ms += 1000;
    }
    assert_int_equal(db_archive_totals(rows.db)->rows, 0);
    assert_int_equal(db_archive_totals(rows.db)->removals, removals + 2);
    assert_int_equal(archived_do(ACTION(UNSET)), STATUS_OK);
    assert_null(archived_settings());
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_INVALID);
    assert_non_null(strstr(rows_said(), "weirctl archive set"));
    assert_int_equal(archived_define(delete, "target", "cold"), STATUS_OK);
}

TEST_IN(archived_set_up, rows_tear_down, plaintext_needs_consent_once)
{
    Weir__ArchiveControl on = archived_action(ACTION(STREAM_ON));
    assert_int_equal(archived_control(&on), STATUS_INVALID);
    assert_non_null(strstr(rows_said(), "--allow-clear"));
    assert_int_equal(db_archive_totals(rows.db)->rows, 0);
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    assert_int_equal(local_s(), ARCHIVE_LOCAL_S);
    const struct archive_row row = archived_row(1);
    on.local_s = ARCHIVE_LOCAL_S_MIN - 1;
    assert_int_equal(archived_control(&on), STATUS_INVALID);
    on.local_s = 60;
    assert_int_equal(archived_control(&on), STATUS_OK);
    assert_int_equal(local_s(), 60);
    assert_int_equal(archived_row(1).changed, row.changed);
    on.stream = (char[]){"_weir_topics@5"};
    assert_int_equal(archived_control(&on), STATUS_INVALID);
    on.stream = (char[]){"absent"};
    assert_int_equal(archived_control(&on), STATUS_NOT_FOUND);
}

TEST_IN(archived_set_up, rows_tear_down, rows_begin_and_end_with_their_shards)
{
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    assert_int_equal(archived_split(1), STATUS_OK);
    const struct archive_row child = archived_row(3);
    assert_int_equal(child.state, ARCHIVE_ACTIVE);
    assert_int_equal(child.since_ms, archived_row(0).since_ms);
    assert_int_equal(child.parent_count, 1);
    assert_int_equal(child.parents[0], 1);

    assert_int_equal(archived_do(ACTION(STREAM_OFF)), STATUS_OK);
    assert_int_equal(archived_row(3).state, ARCHIVE_DROPPED);
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK); /* in the same millisecond */
    assert_true(archived_row(3).since_ms > child.since_ms && archived_row(3).lease > child.lease);

    Weir__CmdDeleteStream in = WEIR__CMD_DELETE_STREAM__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    in.name = (char[]){"orders"};
    command.kind_case = WEIR__COMMAND__KIND_DELETE_STREAM;
    command.delete_stream = &in;
    assert_int_equal(rows_apply(&command), STATUS_OK);
    assert_int_equal(db_archive_count(rows.db, ARCHIVE_DROPPED), 4);
}

TEST_IN(archived_set_up, rows_tear_down, only_an_archived_stream_keeps_records_beyond_a_year)
{
    assert_int_equal(retain(8761), STATUS_INVALID);
    assert_non_null(strstr(rows_said(), "weirctl stream archive"));
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    assert_int_equal(retain(0), STATUS_INVALID);
    assert_int_equal(retain(ARCHIVE_RETENTION_HOURS_MAX), STATUS_OK);
    assert_int_equal(retain(ARCHIVE_RETENTION_HOURS_MAX + 1), STATUS_INVALID);
    assert_int_equal(retain(ARCHIVE_RETENTION_FOREVER), STATUS_OK);

    Weir__ArchiveControl off = archived_action(ACTION(STREAM_OFF));
    assert_int_equal(archived_control(&off), STATUS_INVALID);
    assert_non_null(strstr(rows_said(), "--accept-loss"));
    assert_int_equal(archived_do(ACTION(STREAM_OFF)), STATUS_OK);
    assert_int_equal(retention(), 8760);
    assert_int_equal(local_s(), 0);

    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    assert_int_equal(retain(24), STATUS_OK);
    assert_int_equal(archived_control(&off), STATUS_OK);
}

static enum status keep_locally(uint32_t seconds)
{
    Weir__ArchiveControl on = archived_action(ACTION(STREAM_ON));
    on.allow_clear = true;
    on.local_s = seconds;
    return archived_control(&on);
}

/* For a day, which is the stream's retention. */
static void assert_off_must_wait(void)
{
    Weir__ArchiveControl off = archived_action(ACTION(STREAM_OFF));
    assert_int_equal(archived_control(&off), STATUS_INVALID);
    rows.clock_ms += 23 * hour_ms;
    assert_int_equal(archived_control(&off), STATUS_INVALID);
    assert_non_null(strstr(rows_said(), "only in the archive"));
    rows.clock_ms += hour_ms + 1;
    assert_int_equal(archived_control(&off), STATUS_OK);
}

TEST_IN(archived_set_up, rows_tear_down, raising_local_brings_no_records_back)
{
    assert_int_equal(keep_locally(5), STATUS_OK);
    rows.clock_ms += hour_ms;
    assert_int_equal(keep_locally(24 * 3600), STATUS_OK);
    assert_off_must_wait();
}

TEST_IN(archived_set_up, rows_tear_down, a_moved_replica_lacks_what_is_archived)
{
    assert_int_equal(keep_locally(24 * 3600), STATUS_OK);
    rows.clock_ms += hour_ms;
    archived_upload(
        0, (struct archive_tip){
               .end = 50, .epoch = 1, .last_ms = rows.clock_ms, .bytes = 700, .pieces = 1});
    const struct db_replica follower = rows_shard(0).cfg.voter[1];
    assert_int_equal(rows_add_broker(4, "d", 4), STATUS_OK);
    rows_move_begin(follower.broker, follower.disk_gen, 4);
    rows_move_join(rows_shard(0).epoch);
    assert_true(rows_votes(4));
    assert_off_must_wait();
}

TEST_IN(archived_set_up, rows_tear_down, an_empty_store_needs_consent_and_gets_a_new_line)
{
    Weir__CmdArchive saved = WEIR__CMD_ARCHIVE__INIT;
    saved.saved_line = ARCHIVED_LINE;
    assert_int_equal(archived_apply(&saved), STATUS_OK);
    assert_true(archived_settings()->has_objects);
    Weir__ArchiveControl anew = archived_action(ACTION(REINITIALIZE));
    assert_int_equal(archived_control(&anew), STATUS_INVALID);
    assert_int_equal(archived_do(ACTION(REINITIALIZE)), STATUS_OK);
    archived_line(ARCHIVED_LINE + 1);
    assert_int_equal(archived_apply(&saved), STATUS_OK); /* a late report */
    assert_false(archived_settings()->has_objects);
    assert_int_equal(archived_settings()->line, ARCHIVED_LINE + 1);
    assert_int_equal(archived_settings()->old_lines[0], ARCHIVED_LINE);
    assert_true(archived_settings()->owns_old_lines);
}

TEST_IN(archived_set_up, rows_tear_down, kinesis_shortens_a_retention_of_forever)
{
    Weir__StreamControl__Retention change = WEIR__STREAM_CONTROL__RETENTION__INIT;
    Weir__StreamControl control = WEIR__STREAM_CONTROL__INIT;
    Weir__CmdStreamControl in = WEIR__CMD_STREAM_CONTROL__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    change.hours = 48;
    change.direction = WEIR__STREAM_CONTROL__DIRECTION__DECREASE;
    control.name = (char[]){"orders"};
    control.kind_case = WEIR__STREAM_CONTROL__KIND_RETENTION;
    control.retention = &change;
    in.control = &control;
    command.kind_case = WEIR__COMMAND__KIND_STREAM_CONTROL;
    command.stream_control = &in;
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    assert_int_equal(retain(ARCHIVE_RETENTION_FOREVER), STATUS_OK);
    assert_int_equal(rows_apply(&command), STATUS_OK);
    assert_int_equal(retention(), 48);
}

TEST_IN(archived_set_up, rows_tear_down, changes_are_fenced_and_leave_the_metadata_version)
{
    AUTO(arena_release) struct arena arena = {0};
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    uint64_t version = db_meta(rows.db)->version, since = db_archive_totals(rows.db)->changed;
    const struct archive_change stale = archived_change_of(1, ARCHIVE_BEGIN);
    assert_int_equal(archived_step(1, ARCHIVE_TAKE), STATUS_OK);
    assert_int_equal(archived_change(&stale), STATUS_FENCED);
    archived_upload(1, (struct archive_tip){.end = 9, .bytes = 900, .pieces = 1, .last_ms = 5});
    archived_upload(0, (struct archive_tip){.end = 5, .bytes = 100, .pieces = 2, .last_ms = 8});
    assert_int_equal(archived_step(0, ARCHIVE_RESUME), STATUS_INVALID);
    assert_int_equal(archived_change(&(struct archive_change){.kind = ARCHIVE_TAKE, .shard = 7}),
                     STATUS_NOT_FOUND);
    assert_int_equal(db_meta(rows.db)->version, version);

    Weir__ArchiveRow *changed[3];
    assert_int_equal(db_archive_since(rows.db, since, &arena, changed, 3), 2);
    assert_int_equal(changed[0]->tip->end, 9);
    assert_int_equal(changed[1]->tip->end, 5);
    const struct db_archive_sums sums = db_archive_sums(rows.db, 1);
    assert_true(sums.shards == 2 && sums.bytes == 1000 && sums.pieces == 3 && sums.oldest_ms == 5);
}

TEST_IN(archived_set_up, rows_tear_down, pieces_expire_by_the_streams_retention)
{
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    archived_upload(0, (struct archive_tip){.end = 9, .last_ms = rows.clock_ms});
    struct archive_change expire = archived_change_of(0, ARCHIVE_EXPIRE);
    expire.first.offset = 9;
    expire.time_ms = rows.clock_ms;
    rows.clock_ms += 24 * hour_ms;
    assert_int_equal(archived_change(&expire), STATUS_INVALID);
    rows.clock_ms++;
    assert_int_equal(archived_change(&expire), STATUS_OK);
}

TEST_IN(archived_set_up, rows_tear_down, damage_is_reported_once_and_skipped_with_consent)
{
    struct archive_row row;
    assert_int_equal(archived_do(ACTION(STREAM_ON)), STATUS_OK);
    archived_upload(0, (struct archive_tip){.end = 9});
    assert_int_equal(archived_do(ACTION(SKIP)), STATUS_INVALID);
    assert_false(db_archive_next_problem(rows.db, 0, &row));
    struct archive_change damage = archived_change_of(0, ARCHIVE_DAMAGE);
    damage.range = (struct archive_range){ARCHIVE_DAMAGED, 2, 6};
    assert_int_equal(archived_change(&damage), STATUS_OK);
    assert_int_equal(archived_change(&damage), STATUS_OK);
    assert_int_equal(damage_events(), 1);

    Weir__ArchiveControl skip = archived_action(ACTION(SKIP));
    assert_int_equal(archived_control(&skip), STATUS_INVALID);
    assert_int_equal(archived_row(0).ranges[0].kind, ARCHIVE_DAMAGED);
    assert_int_equal(archived_do(ACTION(SKIP)), STATUS_OK);
    assert_true(db_archive_next_problem(rows.db, 0, &row));
    assert_int_equal(row.ranges[0].kind, ARCHIVE_LOST);
}

/* An encrypted stream, and a ring key with one version. */
static void set_encrypted(char *id)
{
    Weir__RingKeyVersion version = WEIR__RING_KEY_VERSION__INIT, *versions[] = {&version};
    Weir__RingKey key = WEIR__RING_KEY__INIT;
    version.version = 1;
    key.id = id;
    key.state = WEIR__RING_KEY__STATE__ENABLED;
    key.versions = versions;
    key.n_versions = 1;
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    attributes.encrypted = true;
    db_begin(rows.db);
    db_ring_put(rows.db, &key);
    db_attributes_put(rows.db, 1, &attributes);
    assert_int_equal(db_commit(rows.db, rows.next_index++, 0, NULL), STATUS_OK);
}

TEST_IN(archived_set_up, rows_tear_down, data_keys_last_for_a_hundred_years)
{
    enum { KEYS = 100 * 365 / 90 };
    uint8_t wrapped[DB_SEALED_MAX] = {1};
    Weir__CmdDataKey in = WEIR__CMD_DATA_KEY__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    in.stream = in.ring_version = 1;
    in.ring_key = (char[]){"01234567-0123-0123-0123-0123456789ab"};
    in.wrapped = (ProtobufCBinaryData){.data = wrapped, .len = sizeof(wrapped)};
    command.kind_case = WEIR__COMMAND__KIND_DATA_KEY;
    command.data_key = &in;
    set_encrypted(in.ring_key);
    Weir__ArchiveControl on = archived_action(ACTION(STREAM_ON));
    assert_int_equal(archived_control(&on), STATUS_OK);
    assert_int_equal(retain(ARCHIVE_RETENTION_FOREVER), STATUS_OK);
    for (in.version = 1; in.version <= KEYS; in.version++) {
        assert_int_equal(rows_apply(&command), STATUS_OK);
        rows.clock_ms += hour_ms * 24 * 90;
    }
    Weir__StreamAttributes *attributes = db_attributes_get(rows.db, 1);
    assert_int_equal(attributes->n_data_keys, KEYS);
    weir__stream_attributes__free_unpacked(attributes, NULL);
}

/* Returns the keep after an upgrade from release 1.3, where it was `keep_ms`. */
static uint64_t keep_after_upgrade(uint64_t keep_ms)
{
    Weir__ArchiveSettings settings = WEIR__ARCHIVE_SETTINGS__INIT;
    Weir__ArchiveControl set = archived_action(ACTION(SET));
    Weir__CmdVersionReached reached = WEIR__CMD_VERSION_REACHED__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    command.kind_case = WEIR__COMMAND__KIND_VERSION_REACHED;
    command.version_reached = &reached;
    reached.version = COMMAND_VERSION_8;
    assert_int_equal(rows_apply(&command), STATUS_OK);
    settings.keep_ms = keep_ms;
    set.settings = &settings;
    assert_int_equal(archived_control(&set), STATUS_OK);
    reached.version = COMMAND_VERSION_9;
    assert_int_equal(rows_apply(&command), STATUS_OK);
    return archived_settings()->keep_ms;
}

TEST_IN(archived_set_up, rows_tear_down, the_upgrade_raises_the_former_default_of_keep)
{
    assert_int_equal(keep_after_upgrade(24 * hour_ms), hour_ms * 24 * 7);
}

TEST_IN(archived_set_up, rows_tear_down, the_upgrade_leaves_another_keep)
{
    assert_int_equal(keep_after_upgrade(23 * hour_ms), 23 * hour_ms);
}
