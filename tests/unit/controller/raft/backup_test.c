/* The head of a backup, and what a controller refuses to begin with. */
#include "controller/raft/backup.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "controller/raft/store.h"
#include "controller/server/server.h"
#include "controller/state/db/db.h"
#include "tests/support/test.h"

static const char CONTENT[] = "this is no database, but its sum is right";
static const uint8_t ours[CLUSTER_ID_BYTES] = {1, 2, 3};

struct place {
    char dir[64], file[96], state[96];
};

static struct backup_head head_of(int fd)
{
    struct backup_head head = {.index = 77, .term = 5, .time_ms = 1700000000123};
    struct error error = {0};
    memcpy(head.cluster, ours, sizeof(ours));
    (void)snprintf(head.software, sizeof(head.software), "weir 1.2 test");
    assert_int_equal(backup_measure(fd, -1, &head.bytes, head.hash, &error), STATUS_OK);
    return head;
}

static int set_up(void **state)
{
    struct place *place = calloc(1, sizeof(*place));
    assert_non_null(place);
    (void)snprintf(place->dir, sizeof(place->dir), "/tmp/weir-backup-XXXXXX");
    assert_non_null(mkdtemp(place->dir));
    (void)snprintf(place->file, sizeof(place->file), "%s/backup", place->dir);
    (void)snprintf(place->state, sizeof(place->state), "%s/restore.db", place->dir);
    int fd = open(place->file, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    char text[BACKUP_HEAD_BYTES];
    assert_int_equal(pwrite(fd, CONTENT, sizeof(CONTENT), BACKUP_HEAD_BYTES), sizeof(CONTENT));
    assert_int_equal(lseek(fd, BACKUP_HEAD_BYTES, SEEK_SET), BACKUP_HEAD_BYTES);
    struct backup_head head = head_of(fd);
    backup_head_write(&head, text);
    assert_int_equal(pwrite(fd, text, sizeof(text), 0), sizeof(text));
    close(fd);
    *state = place;
    return 0;
}

static int tear_down(void **state)
{
    struct place *place = *state;
    char command[96];
    (void)snprintf(command, sizeof(command), "rm -rf -- '%s'", place->dir);
    assert_int_equal(system(command), 0);
    free(place);
    return 0;
}

TEST(a_head_is_read_as_it_was_written)
{
    struct backup_head head = {.index = 1, .term = UINT32_MAX, .bytes = 1ULL << 40, .time_ms = 9};
    struct backup_head again;
    struct error error = {0};
    char text[BACKUP_HEAD_BYTES];
    memset(head.hash, 0xa7, sizeof(head.hash));
    memset(head.software, 's', sizeof(head.software) - 1);
    backup_head_write(&head, text);
    assert_int_equal(text[BACKUP_HEAD_BYTES - 1], '\n');
    assert_null(memchr(text, '\0', sizeof(text)));
    assert_int_equal(backup_head_read(text, &again, &error), STATUS_OK);
    assert_memory_equal(&again, &head, sizeof(head));
}

TEST(a_head_that_is_wrong_is_refused)
{
    static const struct {
        const char *find, *put, *says;
    } table[] = {
        {"weir c", "weir k", "no backup"},   {"backup 1", "backup 2", "newer Weir"},
        {"backup 1", "backup x", "no back"}, {"cluster 0", "cluster g", "head cannot"},
        {"index 8", "index 0", "head cann"}, {"term 3", "term 0", "head cannot"},
        {"bytes 4", "bytes 0", "head cann"}, {"sha256 00", "sha256 0Z", "head cannot"},
        {"sha256 00", "sha256 0\n", "head"}, {"time", "tine", "head cannot"},
    };
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
        struct backup_head head = {.index = 8, .term = 3, .bytes = 4, .software = "s"};
        struct backup_head out = {.index = 1234};
        struct error error = {0};
        char text[BACKUP_HEAD_BYTES + 1] = "";
        backup_head_write(&head, text);
        char *at = strstr(text, table[i].find);
        assert_non_null(at);
        memcpy(at, table[i].put, strlen(table[i].put));
        bool newer = strcmp(table[i].put, "backup 2") == 0;
        assert_int_equal(backup_head_read(text, &out, &error),
                         newer ? STATUS_UNSUPPORTED : STATUS_INVALID);
        assert_non_null(strstr(error.text, table[i].says));
        assert_int_equal(out.index, 1234);
    }
}

TEST_IN(set_up, tear_down, a_copy_is_measured_as_it_is_made)
{
    const struct place *place = *state;
    char got[BACKUP_HEAD_BYTES + sizeof(CONTENT) + 1];
    uint8_t hash[BACKUP_HASH_BYTES], again[BACKUP_HASH_BYTES];
    uint64_t bytes = 0;
    struct error error = {0};
    int fd = open(place->file, O_RDONLY | O_CLOEXEC);
    int to = open(place->state, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(backup_measure(fd, to, &bytes, hash, &error), STATUS_OK);
    assert_int_equal(bytes, BACKUP_HEAD_BYTES + sizeof(CONTENT));
    assert_int_equal(pread(to, got, sizeof(got), 0), bytes);
    assert_int_equal(lseek(to, 0, SEEK_SET), 0);
    assert_int_equal(backup_measure(to, -1, &bytes, again, &error), STATUS_OK);
    assert_memory_equal(hash, again, sizeof(hash));
    close(to);
    to = open("/dev/full", O_WRONLY | O_CLOEXEC);
    assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
    assert_int_equal(backup_measure(fd, to, &bytes, hash, &error), STATUS_DISK_FULL);
    close(to);
    close(fd);
}

static void assert_refused(const struct place *place, const uint8_t *cluster, enum status status,
                           const char *says)
{
    struct raft_node_restored out = {.index = 4321};
    struct error error = {0};
    assert_int_equal(server_restore(place->file, NULL, false, place->dir, cluster, &out, &error),
                     status);
    if (strstr(error.text, says) == NULL) {
        fail_msg("'%s' does not say '%s'", error.text, says);
    }
    assert_int_equal(out.index, 4321);
}

TEST_IN(set_up, tear_down, a_backup_of_another_cluster_is_refused)
{
    static const uint8_t theirs[CLUSTER_ID_BYTES] = {9};
    const struct place *place = *state;
    assert_refused(place, theirs, STATUS_WRONG_CLUSTER, "is a backup of cluster 01020300-");
}

TEST_IN(set_up, tear_down, a_damaged_backup_is_refused)
{
    const struct place *place = *state;
    int fd = open(place->file, O_RDWR | O_CLOEXEC);
    assert_int_equal(pwrite(fd, "T", 1, BACKUP_HEAD_BYTES), 1);
    assert_refused(place, ours, STATUS_CORRUPT, "is damaged");
    assert_int_equal(pwrite(fd, CONTENT, 1, BACKUP_HEAD_BYTES), 1);
    /* its sum is right: it is the database that is refused */
    struct raft_node_restored out;
    struct error error = {0};
    assert_int_not_equal(server_restore(place->file, NULL, false, place->dir, ours, &out, &error),
                         STATUS_OK);
    assert_null(strstr(error.text, "its content does not match its header"));
    /* longer and shorter */
    assert_int_equal(pwrite(fd, "x", 1, BACKUP_HEAD_BYTES + (off_t)sizeof(CONTENT)), 1);
    assert_refused(place, ours, STATUS_CORRUPT, "is damaged");
    assert_int_equal(ftruncate(fd, BACKUP_HEAD_BYTES + (off_t)sizeof(CONTENT) - 1), 0);
    assert_refused(place, ours, STATUS_CORRUPT, "is damaged");
    assert_int_equal(ftruncate(fd, BACKUP_HEAD_BYTES - 1), 0);
    assert_refused(place, ours, STATUS_INVALID, "no backup of Weir's controllers");
    assert_int_equal(ftruncate(fd, 0), 0);
    assert_refused(place, ours, STATUS_INVALID, "no backup of Weir's controllers");
    close(fd);
    assert_int_equal(unlink(place->file), 0);
    assert_refused(place, ours, STATUS_IO, "No such file");
}

/* Instead of the one that is no database: a state in which one entry was applied. */
static void back_up_a_state(const struct place *place)
{
    struct db *db = NULL;
    struct backup_head head = {.term = 5, .software = "weir 1.2 test"};
    struct error error = {0};
    char path[96], text[BACKUP_HEAD_BYTES];
    (void)snprintf(path, sizeof(path), "%s/live.db", place->dir);
    assert_int_equal(db_open(path, &db, &error), STATUS_OK);
    db_begin(db);
    assert_int_equal(db_commit(db, 77, 0, &error), STATUS_OK);
    assert_int_equal(db_copy(path, place->state, &head.index, &error), STATUS_OK);
    db_close(db);
    int from = open(place->state, O_RDONLY | O_CLOEXEC);
    int to = open(place->file, O_RDWR | O_TRUNC | O_CLOEXEC);
    assert_int_equal(lseek(to, BACKUP_HEAD_BYTES, SEEK_SET), BACKUP_HEAD_BYTES);
    assert_int_equal(backup_measure(from, to, &head.bytes, head.hash, &error), STATUS_OK);
    memcpy(head.cluster, ours, sizeof(ours));
    backup_head_write(&head, text);
    assert_int_equal(pwrite(to, text, sizeof(text), 0), sizeof(text));
    close(from);
    close(to);
}

static void wrote(void *data)
{
    (void)data;
}

/* SQLite makes the file of the log before anything is committed to it. */
TEST_IN(set_up, tear_down, a_start_that_was_cut_off_still_begins_with_the_backup)
{
    static const uint32_t ids[] = {1};
    const struct place *place = *state;
    struct raft_node_restored first = {0}, again = {0};
    struct raft_core_state log;
    struct raft_store *store = NULL;
    struct error error = {0};
    char path[96];
    back_up_a_state(place);
    assert_int_equal(server_restore(place->file, NULL, false, place->dir, ours, &first, &error),
                     STATUS_OK);
    assert_true(first.index > 77 && first.term > 5);
    (void)snprintf(path, sizeof(path), "%s/raft.db", place->dir);
    close(open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    assert_int_equal(server_restore(place->file, NULL, false, place->dir, ours, &again, &error),
                     STATUS_OK);
    const struct raft_store_options options = {
        .dir = place->dir, .id = 1, .ids = ids, .id_count = 1, .restored = again, .written = wrote};
    assert_int_equal(raft_store_open(&options, &log, &store, &error), STATUS_OK);
    assert_int_equal(log.snapshot.index, first.index);
    assert_int_equal(log.snapshot.term, first.term);
    assert_int_equal(log.count, 0);
    raft_store_close(store);
}

TEST_IN(set_up, tear_down, a_restore_from_the_archive_needs_a_backup_that_has_one)
{
    const struct place *place = *state;
    struct raft_node_restored out = {0};
    struct error error = {0};
    char path[96];
    back_up_a_state(place);
    assert_int_equal(server_restore(place->file, NULL, true, place->dir, ours, &out, &error),
                     STATUS_INVALID);
    assert_non_null(strstr(error.text, "had no archive"));
    assert_int_equal(server_restore(place->file, NULL, false, place->dir, ours, &out, &error),
                     STATUS_OK);
    (void)snprintf(path, sizeof(path), "%s/raft.db", place->dir);
    close(open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    assert_int_equal(server_restore(place->file, NULL, true, place->dir, ours, &out, &error),
                     STATUS_INVALID);
    assert_non_null(strstr(error.text, "without restore-from-archive"));
}
