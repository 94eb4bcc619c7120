#include <stdio.h>
#include <stdlib.h>

#include <sqlite3.h>

#include "controller/state/db/db.h"
#include "tests/support/test.h"
#include "tests/unit/controller/state/command/script.h"

static const char rows[] = "> bootstrap\n> broker 1 zone=a\n> broker 2 zone=b\n> broker 3 zone=c\n"
                           "> create s shards=5 request=4\n> active 1/0\n> delete s\n"
                           "> create t shards=2 hours=50\n";

static uint64_t digest_of(const char *path)
{
    struct db_digest *digest = NULL;
    struct error error = {0};
    uint64_t value = 0;
    assert_int_equal(db_digest_begin(path, &digest, &error), STATUS_OK);
    assert_int_equal(db_digest_run(digest, &value, &error), STATUS_OK);
    db_digest_free(digest);
    return value;
}

static void edit(const char *path, const char *text)
{
    sqlite3 *sql = NULL;
    assert_int_equal(sqlite3_open(path, &sql), SQLITE_OK);
    assert_int_equal(sqlite3_exec(sql, text, NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_close(sql), SQLITE_OK);
}

TEST_IN(script_set_up, script_tear_down, the_same_entries_give_the_same_digest)
{
    struct script *script = *state;
    struct script other;
    script_open(&other);
    (void)script_run(script, rows);
    (void)script_run(&other, rows);
    uint64_t digest = digest_of(script->path);
    assert_true(digest == digest_of(other.path));
    script_restart(&other);
    assert_true(digest == digest_of(other.path));
    (void)script_run(&other, "> retention t hours=51\n");
    assert_true(digest != digest_of(other.path));
    (void)script_run(script, "> retention t hours=51\n");
    assert_true(digest_of(script->path) == digest_of(other.path));
    script_close(&other);
}

TEST_IN(script_set_up, script_tear_down, a_copy_has_the_digest_of_what_was_copied)
{
    const struct script *script = *state;
    char copy[128];
    uint64_t index = 0;
    (void)script_run(*state, rows);
    (void)snprintf(copy, sizeof(copy), "%s/copy", script->dir);
    assert_int_equal(db_copy(script->path, copy, &index, NULL), STATUS_OK);
    assert_true(digest_of(copy) == digest_of(script->path));
}

TEST_IN(script_set_up, script_tear_down, a_copy_and_a_digest_do_not_hold_the_state_in_memory)
{
    const struct script *script = *state;
    char copy[128];
    uint64_t index = 0;
    (void)script_run(*state, rows);
    edit(script->path, "CREATE TABLE filler AS WITH RECURSIVE n(i) AS "
                       "(SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 8000) "
                       "SELECT i, zeroblob(1000) FROM n");
    (void)snprintf(copy, sizeof(copy), "%s/copy", script->dir);
    sqlite3_int64 before = sqlite3_memory_used();
    (void)sqlite3_memory_highwater(true);
    assert_int_equal(db_copy(script->path, copy, &index, NULL), STATUS_OK);
    assert_true(digest_of(copy) == digest_of(script->path));
    assert_in_range(sqlite3_memory_highwater(false) - before, 1, 2 * 1024 * 1024);
}

TEST_IN(script_set_up, script_tear_down, one_changed_value_shows_and_its_way_back_too)
{
    const struct script *script = *state;
    (void)script_run(*state, rows);
    uint64_t digest = digest_of(script->path);
    edit(script->path, "UPDATE streams SET retention_hours = retention_hours + 1 WHERE id = 2");
    assert_true(digest != digest_of(script->path));
    edit(script->path, "UPDATE streams SET retention_hours = retention_hours - 1 WHERE id = 2");
    assert_true(digest == digest_of(script->path));
    edit(script->path, "DELETE FROM shards WHERE id = (SELECT max(id) FROM shards)");
    assert_true(digest != digest_of(script->path));
}

/* The digest after an entry with one request, which got this result. */
static uint64_t digest_after(struct db *db, const char *path, enum status status, const char *text)
{
    uint64_t index = db_meta(db)->applied_index + 1;
    const uint8_t request[DB_REQUEST_BYTES] = {(uint8_t)index};
    struct db_result result = {.status = status};
    struct error error = {0};
    (void)snprintf(result.text, sizeof(result.text), "%s", text);
    db_begin(db);
    db_request_put(db, request, &result);
    assert_int_equal(db_commit(db, index, (uint32_t)strlen(text), &error), STATUS_OK);
    return digest_of(path);
}

/* Two versions apply the same entry, and refuse it in different words. */
TEST_IN(script_set_up, script_tear_down, what_was_done_matters_and_not_how_it_was_said)
{
    const struct script *one = *state;
    struct script other;
    script_open(&other);
    assert_true(digest_after(one->db, one->path, STATUS_INVALID, "aws: is reserved") ==
                digest_after(other.db, other.path, STATUS_INVALID, "system tags stay as they are"));
    assert_true(digest_after(one->db, one->path, STATUS_INVALID, "no") !=
                digest_after(other.db, other.path, STATUS_LIMIT, "no"));
    script_close(&other);
}

TEST_IN(script_set_up, script_tear_down, the_view_is_that_of_the_beginning)
{
    struct script *script = *state;
    (void)script_run(script, rows);
    uint64_t before = digest_of(script->path), value = 0;
    struct db_digest *digest = NULL;
    struct error error = {0};
    assert_int_equal(db_digest_begin(script->path, &digest, &error), STATUS_OK);
    (void)script_run(script, "> retention t hours=51\n> down 3\n");
    assert_int_equal(db_digest_run(digest, &value, &error), STATUS_OK);
    db_digest_free(digest);
    assert_true(value == before);
    assert_true(digest_of(script->path) != before);
}

TEST(a_file_that_is_no_database_gives_none)
{
    struct db_digest *digest = NULL;
    struct error error = {0};
    (void)state;
    assert_int_equal(db_digest_begin("/nowhere/state.db", &digest, &error), STATUS_IO);
    assert_null(digest);
}

TEST_IN(script_set_up, script_tear_down, gathered_entries_reach_the_file_together_or_not_at_all)
{
    struct script *script = *state;
    (void)script_run(script, rows);
    uint64_t before = digest_of(script->path), applied = db_meta(script->db)->applied_index;
    db_gather(script->db);
    (void)script_run(script, "> create u shards=1\n> create v shards=1\n");
    assert_int_equal(digest_of(script->path), before);
    script_restart(script);
    assert_int_equal(db_meta(script->db)->applied_index, applied);
    db_gather(script->db);
    (void)script_run(script, "> create u shards=1\n");
    db_gather_end(script->db);
    assert_int_not_equal(digest_of(script->path), before);
}
