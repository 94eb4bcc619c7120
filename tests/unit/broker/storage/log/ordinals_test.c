/* Ordinals in the files of a log. crash_test.c checks their lookups after random work. */
#include <fcntl.h>
#include <unistd.h>

#include "broker/storage/log/segment.h"
#include "proto/wire/filler.h"
#include "tests/support/store_fixture.h"
#include "tests/support/test.h"

enum { BATCHES = 600, PAYLOAD = 1000, BATCH_BYTES = BATCH_HEADER_BYTES + PAYLOAD };
#define TOPIC ((uint64_t)TEST_TOPIC_STREAM << 32)

/* Leaves the store closed. */
static void write_logs(struct store_fixture *f)
{
    fixture_init(f);
    fixture_open(f);
    fixture_append_many(f, fixture_create(f, 1), 1, BATCHES, PAYLOAD);
    assert_false(store_has_ordinals(f->store));
    fixture_append_many(f, fixture_create(f, TOPIC), 1, BATCHES, PAYLOAD);
    fixture_close(f);
    fixture_open(f); /* so that the journal no longer has them */
    fixture_close(f);
}

static int open_first(const struct store_fixture *f, uint64_t shard, const char *suffix)
{
    char path[STORE_PATH_BYTES];
    log_path_segment(path, f->dir, shard, 0, suffix);
    int fd = open(path, O_RDWR);
    assert_true(fd >= 0);
    return fd;
}

static uint32_t index_format(const struct store_fixture *f, uint64_t shard)
{
    uint8_t head[12];
    int fd = open_first(f, shard, "index");
    assert_int_equal(read(fd, head, sizeof(head)), sizeof(head));
    (void)close(fd);
    return get_u32(head + 8);
}

TEST(only_a_topic_gets_the_new_index_also_when_it_is_made_again)
{
    struct store_fixture f;
    write_logs(&f);
    assert_int_equal(index_format(&f, 1), 1);
    assert_int_equal(index_format(&f, TOPIC), 2);
    int fd = open_first(&f, TOPIC, "index");
    assert_int_equal(ftruncate(fd, 0), 0);
    (void)close(fd);
    fixture_open(&f);
    (void)fixture_check_log(&f, store_find_shard(f.store, TOPIC));
    assert_int_equal(index_format(&f, TOPIC), 2);
    fixture_release(&f);
}

static void on_summary(void *context, const struct log_summary *summary)
{
    ((struct log_summary *)context)[summary->shard == TOPIC] = *summary;
}

TEST(an_inspection_shows_them)
{
    struct store_fixture f;
    struct log_summary summary[2] = {0};
    struct store_info info;
    write_logs(&f);
    assert_int_equal(store_inspect(f.dir, NULL, on_summary, summary, &info, NULL), STATUS_OK);
    assert_int_equal(summary[0].with_ordinals, 0);
    assert_false(summary[1].corrupt);
    assert_int_equal(summary[1].with_ordinals, BATCHES - TEST_TOPIC_START / 2);
    assert_int_equal(summary[1].first_ordinal, 32);
    assert_int_equal(summary[1].ordinal_end, 1600);
    assert_int_equal(summary[1].ordinals, 1600 - 32);
    fixture_release(&f);
}

static void on_checked(struct log_check *check)
{
    check->owner = NULL;
}

TEST(a_filler_ends_at_the_ordinal_where_the_next_batch_begins)
{
    struct store_fixture f;
    write_logs(&f);
    int fd = open_first(&f, TOPIC, "log");
    assert_int_equal(pwrite(fd, "spoilt", 6, 29 * BATCH_BYTES), 6); /* offsets 58 and 59 */
    (void)close(fd);
    fixture_open(&f);
    struct log_check check = {.log = store_find_shard(f.store, TOPIC),
                              .max_bytes = 1 << 20,
                              .done = on_checked,
                              .owner = &f};
    assert_int_equal(store_check(f.store, &check), STATUS_OK);
    while (check.owner != NULL) {
        assert_int_equal(store_poll(f.store, &f.synced), STATUS_OK);
    }
    assert_int_equal(check.status, STATUS_CORRUPT);
    struct buf fillers = {0};
    struct batch_header h;
    assert_int_equal(log_check_make_fillers(&check, &fillers), STATUS_OK);
    assert_int_equal(batch_decode(buf_bytes(&fillers), &h), STATUS_OK);
    assert_true(batch_is_filler(&h) && h.has_ordinals);
    assert_int_equal(batch_end(&h), 60);
    assert_int_equal(h.ordinals, 0);
    assert_int_equal(h.ordinal_end, 80);
    buf_release(&fillers);
    fixture_release(&f);
}
