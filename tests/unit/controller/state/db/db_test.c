#include "controller/state/db/db.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <sqlite3.h>

#include "controller/state/db/internal.h"
#include "controller/state/db/mentions.h"
#include "tests/support/test.h"
#include "tests/unit/controller/state/command/script.h"

static const char rows[] = "> bootstrap\n> broker 1 zone=a\n> broker 2 zone=b\n> broker 3 zone=c\n"
                           "> create s shards=5 request=4\n> active 1/0\n> delete s\n"
                           "> create t shards=2 hours=50\n";
static const char show[] = "> show\n> show brokers\n> show streams\n> show shards\n> show drops\n";

static void path_in(const struct script *script, const char *name, char out[128])
{
    (void)snprintf(out, 128, "%s/%s", script->dir, name);
}

TEST_IN(script_set_up, script_tear_down, rows_and_index_are_there_after_a_restart)
{
    struct script *script = *state;
    (void)script_run(script, rows);
    char *before = strdup(script_run(script, show));
    struct db_meta meta = *db_meta(script->db);
    script_restart(script);
    assert_string_equal(script_run(script, show), before);
    assert_int_equal(db_meta(script->db)->applied_index, 8);
    assert_true(db_meta(script->db)->state_hash == meta.state_hash);
    assert_int_equal(db_meta(script->db)->next_stream, 3);
    free(before);
}

TEST_IN(script_set_up, script_tear_down, an_uncommitted_entry_leaves_nothing)
{
    struct script *script = *state;
    (void)script_run(script, rows);
    char *before = strdup(script_run(script, show));
    db_begin(script->db);
    db_stream_delete(script->db, 2);
    struct db_stream stream;
    assert_false(db_stream_get(script->db, 2, &stream));
    script_restart(script); /* closes in the middle */
    assert_string_equal(script_run(script, show), before);
    free(before);
}

TEST_IN(script_set_up, script_tear_down, an_aborted_transaction_does_not_commit)
{
    struct script *script = *state;
    (void)script_run(script, "> bootstrap\n");
    db_begin(script->db);
    (void)db_producers_take(script->db, 5);
    db_abort(script->db, STATUS_NO_MEMORY, "the test wants it");
    struct error error;
    assert_int_equal(db_commit(script->db, 2, 0, &error), STATUS_NO_MEMORY);
    assert_non_null(strstr(error.text, "the test wants it"));
    script_restart(script);
    assert_int_equal(db_meta(script->db)->applied_index, 1);
    assert_int_equal(db_meta(script->db)->next_producer, 1);
}

TEST_IN(script_set_up, script_tear_down, a_copy_taken_meanwhile_restores_all_rows_elsewhere)
{
    struct script *script = *state;
    char copy[128];
    path_in(script, "copy", copy);
    (void)script_run(script, rows);
    char *before = strdup(script_run(script, show));
    uint64_t index = 0, hash = db_meta(script->db)->state_hash;
    assert_int_equal(db_copy(script->path, copy, &index, NULL), STATUS_OK);
    assert_int_equal(index, 8);
    (void)script_run(script, "> retention t hours=1\n> down 3\n");

    struct script other;
    script_open(&other);
    (void)script_run(&other, "> bootstrap cluster=5\n> producers\n");
    struct error error = {0};
    assert_int_equal(db_restore(other.db, copy, &error), STATUS_OK);
    other.index = db_meta(other.db)->applied_index;
    assert_int_equal(other.index, 8);
    assert_true(db_meta(other.db)->state_hash == hash);
    assert_string_equal(script_run(&other, show), before);
    /* The same log from there on gives the same state, now and after a restart. */
    (void)script_run(&other, "> retention t hours=1\n> down 3\n");
    script_restart(&other);
    assert_true(db_meta(other.db)->state_hash == db_meta(script->db)->state_hash);
    script_close(&other);
    (void)unlink(copy);
    free(before);
}

static void write_file(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

/* Overwrites the middle of a file. */
static void damage_file(const char *path)
{
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    FILE *file = fopen(path, "r+");
    assert_non_null(file);
    assert_int_equal(fseek(file, st.st_size / 2, SEEK_SET), 0);
    for (int i = 0; i < 4096; i++) {
        assert_int_equal(fputc(0xa5, file), 0xa5);
    }
    assert_int_equal(fclose(file), 0);
}

TEST_IN(script_set_up, script_tear_down, a_damaged_copy_is_refused_and_the_old_state_stays)
{
    struct script *script = *state;
    char copy[128];
    path_in(script, "copy", copy);
    (void)script_run(script, rows);
    char *before = strdup(script_run(script, show));
    uint64_t index = 0;
    struct error error;
    assert_int_equal(db_copy(script->path, copy, &index, NULL), STATUS_OK);
    damage_file(copy);
    assert_int_equal(db_restore(script->db, copy, &error), STATUS_CORRUPT);
    write_file(copy, "this is no database, whatever its name says, and it is long enough");
    assert_int_equal(db_restore(script->db, copy, &error), STATUS_CORRUPT);
    assert_int_equal(unlink(copy), 0);
    assert_int_equal(db_restore(script->db, copy, &error), STATUS_IO);
    assert_string_equal(script_run(script, show), before);
    free(before);
}

TEST_IN(script_set_up, script_tear_down, a_copy_that_cannot_be_written_leaves_no_file)
{
    struct script *script = *state;
    (void)script_run(script, rows);
    uint64_t index = 77;
    struct error error;
    assert_int_equal(db_copy(script->path, "/nowhere/copy", &index, &error), STATUS_IO);
    assert_int_equal(index, 77);
    assert_int_equal(db_copy("/nowhere/state.db", "/nowhere/copy", &index, &error), STATUS_IO);
}

TEST_IN(script_set_up, script_tear_down, a_foreign_or_newer_file_is_refused)
{
    struct script *script = *state;
    char path[128];
    path_in(script, "other.db", path);
    struct db *db = NULL;
    struct error error;
    write_file(path, "this is no database, whatever its name says, and it is long enough");
    assert_int_equal(db_open(path, &db, &error), STATUS_CORRUPT);
    assert_int_equal(unlink(path), 0);

    sqlite3 *sql = NULL;
    assert_int_equal(sqlite3_open(path, &sql), SQLITE_OK);
    assert_int_equal(
        sqlite3_exec(sql, "PRAGMA application_id = 7; CREATE TABLE t (a)", NULL, NULL, NULL),
        SQLITE_OK);
    assert_int_equal(sqlite3_close(sql), SQLITE_OK);
    assert_int_equal(db_open(path, &db, &error), STATUS_CORRUPT);
    assert_int_equal(unlink(path), 0);

    assert_int_equal(db_open(path, &db, &error), STATUS_OK);
    db_close(db);
    assert_int_equal(sqlite3_open(path, &sql), SQLITE_OK);
    assert_int_equal(sqlite3_exec(sql, "PRAGMA user_version = 999", NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_close(sql), SQLITE_OK);
    assert_int_equal(db_open(path, &db, &error), STATUS_UNSUPPORTED);
    assert_non_null(strstr(error.text, "newer"));
    assert_int_equal(unlink(path), 0);
}

TEST_IN(script_set_up, script_tear_down, a_write_that_fails_is_told_and_nothing_is_committed)
{
    struct script *script = *state;
    (void)script_run(script, rows);
    struct db_meta before = *db_meta(script->db);
    /* A trigger stands for a disk that refuses. */
    sqlite3 *sql = NULL;
    assert_int_equal(sqlite3_open(script->path, &sql), SQLITE_OK);
    assert_int_equal(sqlite3_exec(sql,
                                  "CREATE TRIGGER no BEFORE DELETE ON streams BEGIN "
                                  "SELECT raise(ABORT, 'no space, says the test'); END",
                                  NULL, NULL, NULL),
                     SQLITE_OK);
    db_begin(script->db);
    (void)db_producers_take(script->db, 5);
    db_stream_delete(script->db, 2);
    struct db_stream stream;
    assert_false(db_stream_get(script->db, 1, &stream)); /* finds nothing any more */
    struct error error;
    assert_int_equal(db_commit(script->db, before.applied_index + 1, 0, &error), STATUS_IO);
    assert_non_null(strstr(error.text, "no space, says the test"));
    script_restart(script);
    assert_fields_equal(&before, db_meta(script->db), applied_index, cluster);
    assert_int_equal(sqlite3_exec(sql, "DROP TRIGGER no", NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_close(sql), SQLITE_OK);
}

TEST_IN(script_set_up, script_tear_down, the_wal_grows_until_a_checkpoint)
{
    struct script *script = *state;
    (void)script_run(script, rows);
    uint32_t pages = db_wal_pages(script->db);
    assert_true(pages > 0);
    assert_int_equal(db_checkpoint(script->path, NULL, NULL), STATUS_OK);
    (void)script_run(script, "> producers\n");
    assert_true(db_wal_pages(script->db) < pages);
}

TEST_IN(script_set_up, script_tear_down, results_are_kept_up_to_a_number)
{
    struct script *script = *state;
    (void)script_run(script, "> bootstrap\n");
    uint8_t request[DB_REQUEST_BYTES] = {0};
    struct db_result result = {.status = STATUS_EXISTS, .text = "it is there"};
    db_begin(script->db);
    for (uint32_t i = 0; i < DB_REQUESTS_MAX + 2; i++) {
        put_u32(request, i);
        db_request_put(script->db, request, &result);
    }
    assert_int_equal(db_commit(script->db, 2, 0, NULL), STATUS_OK);
    struct db_result got;
    put_u32(request, 1);
    assert_false(db_request_get(script->db, request, &got));
    put_u32(request, 2);
    assert_true(db_request_get(script->db, request, &got));
    assert_int_equal(got.status, STATUS_EXISTS);
    assert_string_equal(got.text, "it is there");
    buf_release(&got.body);
}

TEST_IN(script_set_up, script_tear_down, a_divisor_of_the_history_ends_with_its_command)
{
    struct script *script = *state;
    db_history_divide(script->db, 1000);
    assert_int_equal(db_history_bound(script->db, DB_REQUESTS_MAX), 65);
    assert_int_equal(db_history_bound(script->db, 10), 1);
    (void)script_run(script, "> bootstrap\n");
    assert_int_equal(db_history_bound(script->db, DB_REQUESTS_MAX), DB_REQUESTS_MAX);
}

TEST_IN(script_set_up, script_tear_down, alternating_kinds_of_events_are_both_trimmed)
{
    struct script *script = *state;
    (void)script_run(script, "> bootstrap\n");
    db_begin(script->db);
    db_history_divide(script->db, 1000); /* five of each kind */
    for (int i = 0; i < 400; i++) {
        db_events_begin(script->db, "test");
        db_event(script->db, i % 2 == 0 ? DB_TOPIC_STREAM : DB_TOPIC_QUEUE, "", "event %d", i);
        db_events_end(script->db);
    }
    assert_int_equal(db_commit(script->db, 2, 0, NULL), STATUS_OK);
    sqlite3_stmt *count = NULL;
    assert_int_equal(
        sqlite3_prepare_v2(script->db->sql, "SELECT count(*) FROM events", -1, &count, NULL),
        SQLITE_OK);
    assert_int_equal(sqlite3_step(count), SQLITE_ROW);
    uint64_t events = (uint64_t)sqlite3_column_int64(count, 0);
    assert_int_equal(sqlite3_finalize(count), SQLITE_OK);
    assert_in_range(events, 10, 42);
}

/* Rows that scans of whole tables have read since the last call. */
static int take_steps(struct db *db)
{
    int steps = 0;
    for (int i = 0; i < DB_STATEMENT_COUNT; i++) {
        steps += sqlite3_stmt_status(db->statement[i], SQLITE_STMTSTATUS_FULLSCAN_STEP, 1);
    }
    return steps;
}

TEST_IN(script_set_up, script_tear_down, a_stream_is_created_and_deleted_without_reading_the_others)
{
    struct script *script = *state;
    char line[64];
    (void)script_run(script, rows);
    for (int i = 0; i < 100; i++) {
        (void)snprintf(line, sizeof(line), "> create s%d shards=1\n", i);
        (void)script_run(script, line);
    }
    (void)take_steps(script->db);
    (void)script_run(script, "> create one shards=1\n> delete one\n");
    assert_in_range(take_steps(script->db), 1, 20); /* the brokers */
}

static void on_mention(void *context, void *row, uint32_t stream)
{
    (void)row;
    *(uint64_t *)context |= UINT64_C(1) << stream;
}

TEST_IN(script_set_up, script_tear_down, only_rows_that_name_a_principal_are_searched_for_one)
{
    static char policies[][48] = {
        "arn:aws:iam::1:user/ann",           "arn:aws:iam::1:role\\/ann",
        "arn:aws:sts::1:assumed-role/ann/x", "arn:aws:iam::1:\\u0075ser/a\\u006en",
        "arn:aws:iam::1:user/bob",           "arn:aws:iam::1:root, channel"};
    struct script *script = *state;
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    uint64_t found = 0;
    db_begin(script->db);
    for (uint32_t stream = 0; stream < 60; stream++) {
        attributes.policy = policies[stream < 5 ? stream : 5];
        db_attributes_put(script->db, stream, &attributes);
    }
    (void)take_steps(script->db);
    db_each_mention(script->db, DB_OF_STREAMS, "ann", on_mention, &found);
    assert_int_equal(found, 0xf);
    assert_in_range(take_steps(script->db), 0, 5);
}

TEST_IN(script_set_up, script_tear_down, a_file_of_release_1_0_gains_the_indexes_of_principals)
{
    struct script *script = *state;
    (void)script_run(script, rows);
    assert_int_equal(sqlite3_exec(script->db->sql,
                                  "DROP INDEX queues_naming; DROP INDEX topics_naming", NULL, NULL,
                                  NULL),
                     SQLITE_OK);
    script_restart(script);
    assert_int_equal(db_shards_open(script->db), 2);
}

TEST_IN(script_set_up, script_tear_down, an_older_file_gains_the_indexes)
{
    struct script *script = *state;
    (void)script_run(script, rows);
    assert_int_equal(sqlite3_exec(script->db->sql,
                                  "DROP INDEX streams_by_state; DROP INDEX rights_by_version", NULL,
                                  NULL, NULL),
                     SQLITE_OK);
    script_restart(script);
    assert_int_equal(db_shards_open(script->db), 2);
}
