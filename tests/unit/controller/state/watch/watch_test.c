#include "controller/state/watch/watch.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include <sqlite3.h>

#include "controller/state/db/internal.h"
#include "tests/support/test.h"
#include "tests/unit/controller/state/command/script.h"

struct fixture {
    struct script script;
    struct watch *watch;
    char text[64 * 1024]; /* the updates that were emitted */
    size_t used, parts, shards;
    enum status answer; /* of the next emit */
};

static void take_changes(void *data)
{
    struct fixture *f = data;
    assert_int_equal(watch_apply(f->watch, f->script.db, db_changes(f->script.db)), STATUS_OK);
}

static int open_fixture(void **state)
{
    static struct fixture fixture;
    fixture = (struct fixture){0};
    script_open(&fixture.script);
    fixture.watch = watch_new();
    assert_non_null(fixture.watch);
    fixture.script.applied = take_changes;
    fixture.script.data = &fixture;
    *state = &fixture;
    return 0;
}

static int close_fixture(void **state)
{
    struct fixture *f = *state;
    watch_free(f->watch);
    script_close(&f->script);
    return 0;
}

static void say(struct fixture *f, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void say(struct fixture *f, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(f->text + f->used, sizeof(f->text) - f->used, format, arguments);
    va_end(arguments);
    assert_true(size >= 0 && (size_t)size < sizeof(f->text) - f->used);
    f->used += (size_t)size;
}

static void expect_packed_alike(struct fixture *f, const Weir__MetadataUpdate *u)
{
    struct buf ours = {0};
    assert_int_equal(watch_pack(f->watch, u, &ours), STATUS_OK);
    assert_int_equal(ours.size, weir__metadata_update__get_packed_size(u));
    Weir__MetadataUpdate *read = weir__metadata_update__unpack(NULL, ours.size, ours.data);
    uint8_t *plain = malloc(ours.size);
    assert_non_null(read);
    assert_int_equal(weir__metadata_update__pack(read, ours.data),
                     weir__metadata_update__pack(u, plain));
    assert_memory_equal(ours.data, plain, ours.size);
    weir__metadata_update__free_unpacked(read, NULL);
    free(plain);
    buf_release(&ours);
}

/* "full 0->4 brokers 1 2 streams 1=s shards 1/0@1" */
static enum status print(void *context, const Weir__MetadataUpdate *u)
{
    struct fixture *f = context;
    expect_packed_alike(f, u);
    f->parts++;
    f->shards += u->n_shards;
    say(f, "%s %llu->%llu", u->full ? "full" : "delta", (unsigned long long)u->from_version,
        (unsigned long long)u->version);
    if (u->n_shards > 100) {
        say(f, " %zu shards%s\n", u->n_shards, u->partial ? " partial" : "");
        return f->answer;
    }
    for (size_t i = 0; i < u->n_brokers; i++) {
        say(f, "%s%u%s", i == 0 ? " brokers " : ",", u->brokers[i]->id,
            u->brokers[i]->alive ? "" : "(dead)");
    }
    for (size_t i = 0; i < u->n_streams; i++) {
        say(f, "%s%u=%s", i == 0 ? " streams " : ",", u->streams[i]->id, u->streams[i]->name);
    }
    for (size_t i = 0; i < u->n_shards; i++) {
        say(f, "%s%u/%u@%u", i == 0 ? " shards " : ",", u->shards[i]->stream, u->shards[i]->number,
            u->shards[i]->epoch);
    }
    for (size_t i = 0; i < u->n_deleted_streams; i++) {
        say(f, "%s%u", i == 0 ? " gone " : ",", u->deleted_streams[i]);
    }
    say(f, "%s\n", u->partial ? " partial" : "");
    return f->answer;
}

static void expect(struct fixture *f, uint64_t from, const char *stream, const char *text)
{
    f->used = f->parts = f->shards = 0;
    f->text[0] = '\0';
    struct watch_request request = {.from_version = from, .stream = stream, .time_ms = 5};
    assert_int_equal(watch_emit(f->watch, &request, print, f), STATUS_OK);
    assert_string_equal(f->text, text);
}

static const char start[] = "> bootstrap\n> broker 1 zone=a\n> broker 2 zone=b\n"
                            "> broker 3 zone=c\n> create s shards=2\n";

TEST_IN(open_fixture, close_fixture, an_image_has_all_rows_and_a_delta_only_the_changed)
{
    struct fixture *f = *state;
    expect(f, 0, NULL, "full 0->0\n");
    (void)script_run(&f->script, start);
    expect(f, 0, NULL, "full 0->5 brokers 1,2,3 streams 1=s shards 1/0@1,1/1@1\n");
    expect(f, 3, NULL, "delta 3->5 brokers 3 streams 1=s shards 1/0@1,1/1@1\n");
    expect(f, 5, NULL, "delta 5->5\n");
    (void)script_run(&f->script, "> down 2\n> electing 1/1 epoch=3\n> electing 1/1 epoch=4\n");
    expect(f, 5, NULL, "delta 5->8 brokers 2(dead) shards 1/1@4\n");
    expect(f, 7, NULL, "delta 7->8 shards 1/1@4\n");
}

TEST_IN(open_fixture, close_fixture, a_version_that_is_not_known_gets_an_image)
{
    struct fixture *f = *state;
    (void)script_run(&f->script, start);
    expect(f, 6, NULL, "full 0->5 brokers 1,2,3 streams 1=s shards 1/0@1,1/1@1\n");
    assert_int_equal(watch_load(f->watch, f->script.db), STATUS_OK);
    expect(f, 4, NULL, "full 0->5 brokers 1,2,3 streams 1=s shards 1/0@1,1/1@1\n");
    expect(f, 5, NULL, "delta 5->5\n");
}

TEST_IN(open_fixture, close_fixture, a_deleted_stream_takes_its_shards_along)
{
    struct fixture *f = *state;
    (void)script_run(&f->script, start);
    (void)script_run(&f->script, "> create t\n> delete s\n> dropped 1 1/0 1/1\n"
                                 "> dropped 2 1/0 1/1\n> dropped 3 1/0 1/1\n");
    expect(f, 5, NULL, "delta 5->8 streams 2=t shards 2/0@1 gone 1\n");
    expect(f, 0, NULL, "full 0->8 brokers 1,2,3 streams 2=t shards 2/0@1\n");
    assert_null(watch_shard(f->watch, db_shard_id(1, 1)));
    assert_null(watch_stream_find(f->watch, "s"));
}

TEST_IN(open_fixture, close_fixture, one_stream_can_be_asked_for)
{
    struct fixture *f = *state;
    (void)script_run(&f->script, start);
    (void)script_run(&f->script, "> create t\n");
    expect(f, 0, "t", "full 0->6 brokers 1,2,3 streams 2=t shards 2/0@1\n");
    struct watch_request request = {.stream = "nothing"};
    assert_int_equal(watch_emit(f->watch, &request, print, f), STATUS_NOT_FOUND);
}

TEST_IN(open_fixture, close_fixture, a_loaded_image_equals_the_one_that_grew)
{
    struct fixture *f = *state;
    (void)script_run(&f->script, start);
    (void)script_run(&f->script, "> create t shards=9\n> delete s\n> active 2/0\n> down 1\n");
    struct watch *loaded = watch_new();
    assert_int_equal(watch_load(loaded, f->script.db), STATUS_OK);
    size_t count = 0, loaded_count = 0;
    const struct db_shard *const *a = watch_shards(f->watch, &count);
    const struct db_shard *const *b = watch_shards(loaded, &loaded_count);
    assert_int_equal(count, 11);
    assert_int_equal(loaded_count, 11);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(a[i]->id, b[i]->id);
        assert_int_equal(a[i]->phase, b[i]->phase);
        assert_int_equal(a[i]->cfg.voter[0].broker, b[i]->cfg.voter[0].broker);
    }
    assert_int_equal(watch_version(loaded), watch_version(f->watch));
    watch_free(loaded);
}

static size_t count_in(const struct fixture *f, enum watch_shard_set set)
{
    size_t count = 0;
    const struct db_shard *const *rows = watch_shards_in(f->watch, set, &count);
    for (size_t i = 0; i < count; i++) {
        assert_ptr_equal(rows[i], watch_shard(f->watch, rows[i]->id));
        assert_true(i == 0 || rows[i - 1]->id < rows[i]->id);
    }
    return count;
}

static void expect_voters(const struct fixture *f, uint32_t on_each_disk)
{
    size_t count = 0;
    const struct watch_disk *disks = watch_disks(f->watch, &count);
    assert_int_equal(count, 3);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(disks[i].id.broker, i + 1);
        assert_int_equal(disks[i].voters, on_each_disk);
    }
}

TEST_IN(open_fixture, close_fixture, indexes_follow_the_rows)
{
    struct fixture *f = *state;
    (void)script_run(&f->script, start);
    (void)script_run(&f->script, "> create t\n> active 1/1 cfg=1:2.1,3.1,1.1\n> active 1/0\n");
    for (int loads = 0; loads < 2; loads++) {
        assert_int_equal(count_in(f, WATCH_UNMADE), 2);
        assert_int_equal(count_in(f, WATCH_FEW_VOTERS), 0);
        assert_int_equal(watch_stream_find(f->watch, "s")->id, 1);
        expect_voters(f, 3);
        assert_int_equal(watch_load(f->watch, f->script.db), STATUS_OK);
    }
    (void)script_run(&f->script, "> delete s\n");
    assert_int_equal(count_in(f, WATCH_UNMADE), 0);
    expect_voters(f, 1);
    (void)script_run(&f->script, "> dropped 1 1/0 1/1\n> dropped 2 1/0 1/1\n"
                                 ">> dropped 3 1/0 1/1\n> create s\n");
    assert_int_equal(watch_stream_find(f->watch, "s")->id, 3);
    assert_int_equal(watch_stream_count(f->watch), 2);
    expect_voters(f, 2);
}

/* Overwrites the first page of a table. */
static void damage(const char *path, const char *table)
{
    sqlite3 *sql = NULL;
    sqlite3_stmt *find = NULL;
    uint8_t page[4096];
    memset(page, 0xff, sizeof(page));
    assert_int_equal(sqlite3_open(path, &sql), SQLITE_OK);
    assert_int_equal(sqlite3_prepare_v2(sql, "SELECT rootpage FROM sqlite_master WHERE name = ?",
                                        -1, &find, NULL),
                     SQLITE_OK);
    assert_int_equal(sqlite3_bind_text(find, 1, table, -1, SQLITE_STATIC), SQLITE_OK);
    assert_int_equal(sqlite3_step(find), SQLITE_ROW);
    off_t at = (off_t)(sqlite3_column_int64(find, 0) - 1) * (off_t)sizeof(page);
    (void)sqlite3_finalize(find);
    assert_int_equal(sqlite3_close(sql), SQLITE_OK);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    assert_int_equal(pwrite(fd, page, sizeof(page), at), sizeof(page));
    assert_int_equal(close(fd), 0);
}

TEST_IN(open_fixture, close_fixture, rows_that_cannot_be_read_are_not_taken_for_deleted)
{
    static const char *const tables[] = {"shards", "streams", "brokers"};
    struct fixture *f = *state;
    struct error error = {0};
    (void)script_run(&f->script, start);
    db_close(f->script.db);
    for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
        damage(f->script.path, tables[i]);
        assert_int_equal(db_open(f->script.path, &f->script.db, &error), STATUS_OK);
        assert_int_equal(watch_load(f->watch, f->script.db), STATUS_CORRUPT);
        assert_non_null(strstr(db_error(f->script.db)->text, "malformed"));
        if (i + 1 < sizeof(tables) / sizeof(tables[0])) {
            db_close(f->script.db);
        }
    }
}

static void pass(const struct db_shard *shard, void *context)
{
    ((uint64_t *)context)[shard->id & 0xffff] = shard->id;
}

static int note_read(unsigned event, void *alone, void *statement, void *text)
{
    (void)event;
    bool is_read = strncmp(text, "SELECT", strlen("SELECT")) == 0;
    *(unsigned *)alone += is_read && sqlite3_get_autocommit(sqlite3_db_handle(statement)) != 0;
    return 0;
}

/* Each read for itself would lock the file, and look for what is new in it. */
TEST_IN(open_fixture, close_fixture, many_rows_are_read_in_one_go)
{
    enum { SHARDS = 4000 };
    static uint64_t ids[UINT16_MAX + 1];
    struct fixture *f = *state;
    (void)script_run(&f->script, start);
    (void)script_run(&f->script, "> delete s\n> create t shards=4000\n");
    struct db *db = f->script.db;
    unsigned alone = 0; /* reads outside of a transaction */
    assert_int_equal(sqlite3_trace_v2(db->sql, SQLITE_TRACE_STMT, note_read, &alone), SQLITE_OK);
    db_shard_each(db, 0, pass, ids);
    assert_true(alone > 0);
    alone = 0;
    const struct db_changes changes = {.shards = {.id = ids, .count = SHARDS}};
    assert_int_equal(watch_apply(f->watch, db, &changes), STATUS_OK);
    assert_int_equal(watch_load(f->watch, db), STATUS_OK);
    assert_int_equal(sqlite3_trace_v2(db->sql, 0, NULL, NULL), SQLITE_OK);
    assert_int_equal(alone, 0);
}

enum { OLD = 10000, NEW = 1000 };

/* What it costs the watch that the stream gets NEW shards more in one entry. */
static clock_t grow(struct fixture *f, uint32_t stream)
{
    struct db *db = f->script.db;
    struct error error = {0};
    db_begin(db);
    for (uint32_t i = 0; i < NEW; i++) {
        const struct db_shard shard = {.id = db_shard_id(stream, OLD + i), .epoch = i};
        db_shard_put(db, &shard);
    }
    const struct db_shard known = {.id = db_shard_id(stream, 1), .epoch = 77};
    db_shard_put(db, &known);
    assert_int_equal(db_commit(db, db_meta(db)->applied_index + 1, 0, &error), STATUS_OK);
    clock_t begun = clock();
    assert_int_equal(watch_apply(f->watch, db, db_changes(db)), STATUS_OK);
    return clock() - begun;
}

/* Every controller applies the entry at the same time, and none may be kept from its heartbeats by
 * it, however many rows lie behind the new ones. */
TEST_IN(open_fixture, close_fixture, new_shards_cost_as_much_in_the_middle_as_at_the_end)
{
    struct fixture *f = *state;
    (void)script_run(&f->script, start);
    (void)script_run(&f->script, "> create t shards=10000\n> create u shards=10000\n"
                                 "> create v shards=10000\n");
    clock_t at_the_end = grow(f, 4), in_the_middle = grow(f, 2);
    size_t count = 0;
    const struct db_shard *const *shards = watch_shards(f->watch, &count);
    assert_int_equal(count, 2 + 3 * OLD + 2 * NEW);
    for (size_t i = 1; i < count; i++) {
        assert_true(shards[i - 1]->id < shards[i]->id);
    }
    for (uint32_t stream = 2; stream <= 4; stream += 2) {
        assert_int_equal(watch_shard(f->watch, db_shard_id(stream, 1))->epoch, 77);
        assert_int_equal(watch_shard(f->watch, db_shard_id(stream, OLD + NEW - 1))->epoch, NEW - 1);
    }
    assert_true(in_the_middle < 3 * at_the_end);
}

TEST_IN(open_fixture, close_fixture, a_long_image_comes_in_parts)
{
    struct fixture *f = *state;
    (void)script_run(&f->script, "> bootstrap\n> broker 1 zone=a\n> broker 2 zone=b\n"
                                 "> broker 3 zone=c\n> create s shards=10000\n"
                                 "> create t shards=6500\n");
    expect(f, 0, NULL,
           "full 0->6 8000 shards partial\n"
           "delta 6->6 8000 shards partial\n"
           "delta 6->6 500 shards\n");
    assert_int_equal(f->shards, 16500);
    f->answer = STATUS_BUSY;
    f->parts = 0;
    struct watch_request request = {0};
    assert_int_equal(watch_emit(f->watch, &request, print, f), STATUS_BUSY);
    assert_int_equal(f->parts, 1);
}

TEST_IN(open_fixture, close_fixture, a_history_that_overflows_forgets_whole_versions)
{
    struct fixture *f = *state;
    (void)script_run(&f->script, "> bootstrap\n> broker 1 zone=a\n> broker 2 zone=b\n"
                                 "> broker 3 zone=c\n");
    uint64_t early = watch_version(f->watch);
    (void)script_run(&f->script, "> create s shards=10000\n");
    char line[64];
    /* 26 times 10,000 shards and a stream: more than the history holds. */
    for (int i = 0; i < 26; i++) {
        (void)snprintf(line, sizeof(line), "> create s%d shards=10000\n", i);
        (void)script_run(&f->script, line);
    }
    struct watch_request request = {.from_version = early};
    f->used = 0;
    assert_int_equal(watch_emit(f->watch, &request, print, f), STATUS_OK);
    assert_int_equal(strncmp(f->text, "full", 4), 0);
    request.from_version = watch_version(f->watch) - 2;
    f->used = f->shards = 0;
    assert_int_equal(watch_emit(f->watch, &request, print, f), STATUS_OK);
    assert_int_equal(strncmp(f->text, "delta", 5), 0);
    assert_int_equal(f->shards, 20000);
}
