/* Readers on the caller's loop, against a cluster that misbehaves on purpose. */
#include "scene.h"

#include "proto/schema/data.pb-c.h"
#include "tests/support/test.h"

/* ---- readers ---- */

static void reader_opened(struct weir_reader *reader, const struct weir_error *error, void *context)
{
    scene.reader = reader;
    done(error, context);
}

static enum weir_status open_reader(const struct weir_reader_options *options)
{
    enum weir_status status =
        weir_reader_open_async(scene.fake.client, "orders", 0, options, 3000, reader_opened, NULL);
    if (status == WEIR_OK) {
        wait_over();
        status = scene.error.status;
    }
    return status;
}

static void got(struct weir_records *records, const struct weir_error *error, void *context)
{
    scene.records = records;
    done(error, context);
}

static struct weir_records *get(uint32_t wait_ms)
{
    weir_records_free(scene.records);
    scene.records = NULL;
    scene.over = false;
    assert_int_equal(weir_reader_get_async(scene.reader, wait_ms, got, NULL), WEIR_OK);
    wait_over();
    assert_int_equal(scene.error.status, WEIR_OK);
    return scene.records;
}

static void fill(unsigned count)
{
    open_producer(0);
    put(0, count);
    wait_over();
}

TEST(all_kinds_of_starting_points_are_asked_for)
{
    begin(true);
    fill(20);
    char number[WEIR_SEQUENCE_NUMBER_BYTES];
    weir_sequence_number(&scene.position[7], number);
    static const struct {
        enum weir_from from;
        int type;
        uint64_t first;
    } kinds[] = {
        {WEIR_TRIM_HORIZON, WEIR__POSITION_TYPE__POSITION_TRIM_HORIZON, 0},
        {WEIR_AT_SEQUENCE_NUMBER, WEIR__POSITION_TYPE__POSITION_AT_OFFSET, 7},
        {WEIR_AFTER_SEQUENCE_NUMBER, WEIR__POSITION_TYPE__POSITION_AFTER_OFFSET, 8},
        {WEIR_AT_TIMESTAMP, WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP, 0},
        {WEIR_LATEST, WEIR__POSITION_TYPE__POSITION_LATEST, 20},
    };
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        struct weir_reader_options options = {
            .from = kinds[i].from, .sequence_number = number, .timestamp_ms = 12345};
        assert_int_equal(open_reader(&options), WEIR_OK);
        assert_int_equal(scene.fake.last_position_type, kinds[i].type);
        const struct weir_records *records = get(0);
        assert_int_equal(records->count, 20 - kinds[i].first);
        if (records->count > 0) {
            assert_int_equal(records->records[0].position.offset, kinds[i].first);
        }
        weir_reader_close(scene.reader);
        scene.reader = NULL;
        fake_run_ms(&scene.fake, 10);
    }
    assert_int_equal(scene.fake.last_position_ms, 12345);
    end();
}

/* The records that a reader brings until it says that its end is reached. */
static size_t count_to_the_end(const struct weir_reader_options *options)
{
    size_t count = 0;
    assert_int_equal(open_reader(options), WEIR_OK);
    for (int gets = 0; gets < 3; gets++) {
        const struct weir_records *records = get(1000);
        count += records->count;
        if (records->over) {
            assert_int_equal(get(1000)->count, 0);
            assert_true(scene.records->over);
            break;
        }
        assert_int_not_equal(gets, 2);
    }
    weir_reader_close(scene.reader);
    scene.reader = NULL;
    fake_run_ms(&scene.fake, 10);
    return count;
}

TEST(reading_ends_where_the_options_say)
{
    begin(true);
    fill(10);
    fake_run_ms(&scene.fake, 5);
    put(10, 10);
    wait_over();
    char number[WEIR_SEQUENCE_NUMBER_BYTES];
    weir_sequence_number(&scene.position[12], number);
    struct weir_reader_options options = {.until_sequence_number = number};
    assert_int_equal(count_to_the_end(&options), 13);
    weir_sequence_number(&scene.position[19], number);
    assert_int_equal(count_to_the_end(&options), 20);
    options = (struct weir_reader_options){.until_ms = scene.position[10].arrival_ms};
    assert_int_equal(count_to_the_end(&options), 10);
    options = (struct weir_reader_options){.until_ms = 1};
    assert_int_equal(count_to_the_end(&options), 0);
    options.until_sequence_number = "12";
    assert_int_equal(open_reader(&options), WEIR_INVALID);
    end();
}

TEST(foreign_sequence_numbers_are_refused)
{
    begin(true);
    struct weir_reader_options options = {.from = WEIR_AT_SEQUENCE_NUMBER, .sequence_number = "12"};
    assert_int_equal(open_reader(&options), WEIR_INVALID);
    char number[WEIR_SEQUENCE_NUMBER_BYTES];
    struct weir_position other_shard = {.shard_created_s = 1700000000, .shard = 1};
    weir_sequence_number(&other_shard, number);
    options.sequence_number = number;
    assert_int_equal(open_reader(&options), WEIR_INVALID);
    struct weir_position other_stream = {.shard_created_s = 1700000001};
    weir_sequence_number(&other_stream, number);
    assert_int_equal(open_reader(&options), WEIR_INVALID);
    assert_null(scene.reader);
    end();
}

TEST(a_waiting_get_is_woken_by_the_next_record)
{
    begin(true);
    open_producer(0);
    assert_int_equal(open_reader(NULL), WEIR_OK);
    assert_int_equal(weir_reader_get_async(scene.reader, 5000, got, NULL), WEIR_OK);
    assert_int_equal(weir_reader_get_async(scene.reader, 5000, got, NULL), WEIR_BUSY);
    fake_run_ms(&scene.fake, 50);
    assert_null(scene.records);
    put(0, 1);
    while (scene.records == NULL) {
        fake_run_ms(&scene.fake, 1);
    }
    assert_int_equal(scene.records->count, 1);
    assert_memory_equal(scene.records->records[0].data, "record 0", 8);
    assert_int_equal(get(20)->count, 0); /* nothing more in this time */
    end();
}

TEST(a_reader_goes_on_at_the_new_leader)
{
    begin(true);
    fill(10);
    assert_int_equal(open_reader(NULL), WEIR_OK);
    assert_int_equal(get(1000)->count, 10);
    assert_int_equal(weir_reader_get_async(scene.reader, 5000, got, NULL), WEIR_OK);
    fake_run_ms(&scene.fake, 30);
    fake_cut(&scene.fake.brokers[0]);
    fake_lead(&scene.fake, 2);
    put(10, 10);
    struct weir_records *first = scene.records;
    while (scene.records == first || scene.acked < 20) {
        fake_run_ms(&scene.fake, 1);
    }
    weir_records_free(first);
    assert_int_equal(scene.records->records[0].position.offset, 10);
    assert_true(scene.fake.brokers[1].calls[RPC_READ] > 0);
    end();
}

TEST(the_tip_is_confirmed_by_the_leader)
{
    begin(true);
    fill(3);
    struct weir_reader_options options = {.confirm_tip = true};
    assert_int_equal(open_reader(&options), WEIR_OK);
    const struct weir_records *records = get(0);
    assert_int_equal(records->count, 3);
    assert_false(records->at_tip);
    records = get(0);
    assert_int_equal(records->count, 0);
    assert_true(records->at_tip);
    assert_int_equal(scene.fake.last_position_type, WEIR__POSITION_TYPE__POSITION_LATEST);
    end();
}

/* The leader takes its time, and the get is over before it has answered. */
TEST(a_tip_that_is_told_late_is_nobodys)
{
    begin(true);
    fill(3);
    struct weir_reader_options options = {.confirm_tip = true};
    assert_int_equal(open_reader(&options), WEIR_OK);
    assert_int_equal(get(1000)->count, 3);
    scene.fake.holds_tip = true;
    assert_int_equal(get(50)->count, 0);
    fake_give_tip(&scene.fake);
    fake_run_ms(&scene.fake, 20);

    /* Nor is it that of the next get, which must see what was put meanwhile. */
    assert_int_equal(get(50)->count, 0);
    put(3, 1);
    wait_over();
    scene.fake.holds_tip = false;
    weir_records_free(scene.records);
    scene.records = NULL;
    assert_int_equal(weir_reader_get_async(scene.reader, 1000, got, NULL), WEIR_OK);
    fake_run_ms(&scene.fake, 5);
    fake_give_tip(&scene.fake);
    wait_over();
    assert_int_equal(scene.records->count, 1);
    end();
}

TEST(what_the_leader_damages_is_read_from_another_replica)
{
    begin(true);
    fill(3);
    scene.fake.brokers[0].damages = true;
    assert_int_equal(open_reader(NULL), WEIR_OK);
    assert_int_equal(get(5000)->count, 3);
    end();
}

TEST(retention_that_overtakes_a_reader_is_told)
{
    begin(true);
    fill(1);
    put(1, 1);
    wait_over();
    assert_int_equal(scene.fake.log_count, 2);
    char number[WEIR_SEQUENCE_NUMBER_BYTES];
    weir_sequence_number(&scene.position[0], number);
    struct weir_reader_options options = {.from = WEIR_AT_SEQUENCE_NUMBER,
                                          .sequence_number = number};
    scene.fake.log_start = 1; /* between the question where to begin and the first read */
    assert_int_equal(open_reader(&options), WEIR_OK);
    const struct weir_records *records = get(1000);
    assert_int_equal(records->count, 1);
    assert_true(records->skipped);
    assert_int_equal(records->records[0].position.offset, 1);
    end();
}

static void expect_expired_end(void)
{
    const struct weir_records *records = get(1000);
    assert_true(records->ended && records->skipped);
    assert_int_equal(records->child_count, 1);
    assert_int_equal(records->children[0].shard, 1);
    assert_false(get(1000)->skipped);
}

TEST(a_shard_that_has_expired_ends_and_names_its_children)
{
    begin(true);
    fill(1);
    assert_int_equal(open_reader(NULL), WEIR_OK);
    fake_run_ms(&scene.fake, 100); /* it reads the first record ahead */
    put(1, 1);
    wait_over();
    scene.fake.has_expired = true;
    fake_tell(&scene.fake);
    fake_run_ms(&scene.fake, 100);
    assert_int_equal(get(1000)->count, 1);
    expect_expired_end();
    weir_reader_close(scene.reader);
    assert_int_equal(open_reader(NULL), WEIR_OK);
    expect_expired_end();
    end();
}

TEST(a_shard_that_expires_after_its_last_record_was_read_has_no_gap)
{
    begin(true);
    fill(1);
    assert_int_equal(open_reader(NULL), WEIR_OK);
    fake_run_ms(&scene.fake, 100);
    scene.fake.has_expired = true;
    fake_tell(&scene.fake);
    fake_run_ms(&scene.fake, 100);
    assert_int_equal(get(1000)->count, 1);
    const struct weir_records *records = get(1000);
    assert_true(records->ended && !records->skipped);
    end();
}

TEST(an_expired_shard_whose_end_is_unknown_ends_with_a_gap)
{
    begin(true);
    fill(1);
    scene.fake.has_expired = scene.fake.is_end_unknown = true;
    fake_tell(&scene.fake);
    fake_run_ms(&scene.fake, 100);
    assert_int_equal(open_reader(NULL), WEIR_OK);
    expect_expired_end();
    end();
}

TEST(a_range_that_expires_whole_is_told)
{
    begin(true);
    fill(1);
    put(1, 1);
    wait_over();
    char number[WEIR_SEQUENCE_NUMBER_BYTES];
    weir_sequence_number(&scene.position[0], number);
    struct weir_reader_options options = {.from = WEIR_AT_SEQUENCE_NUMBER,
                                          .sequence_number = number,
                                          .until_sequence_number = number};
    scene.fake.log_start = 1;
    assert_int_equal(open_reader(&options), WEIR_OK);
    const struct weir_records *records = get(1000);
    assert_int_equal(records->count, 0);
    assert_true(records->over && records->skipped);
    assert_false(get(1000)->skipped);
    end();
}

TEST(a_gap_at_the_tip_is_told_there_and_with_the_next_records)
{
    begin(true);
    fill(1);
    char number[WEIR_SEQUENCE_NUMBER_BYTES];
    weir_sequence_number(&scene.position[0], number);
    struct weir_reader_options options = {
        .from = WEIR_AT_SEQUENCE_NUMBER, .sequence_number = number, .confirm_tip = true};
    scene.fake.log_start = 1;
    assert_int_equal(open_reader(&options), WEIR_OK);
    const struct weir_records *records = get(1000);
    assert_true(records->count == 0 && records->at_tip && records->skipped);
    assert_false(get(1000)->skipped);
    put(1, 1);
    wait_over();
    records = get(1000);
    assert_true(records->count == 1 && records->skipped);
    assert_false(get(1000)->skipped);
    end();
}

TEST(closing_a_reader_answers_its_get)
{
    begin(true);
    assert_int_equal(open_reader(NULL), WEIR_OK);
    assert_int_equal(weir_reader_get_async(scene.reader, 60000, got, NULL), WEIR_OK);
    fake_run_ms(&scene.fake, 20);
    weir_reader_close(scene.reader);
    scene.reader = NULL;
    wait_over();
    assert_int_equal(scene.error.status, WEIR_CANCELLED);
    end();
}

TEST(what_is_not_there_is_not_found)
{
    begin(false);
    assert_int_equal(
        weir_producer_open_async(scene.fake.client, "orders", NULL, 3000, producer_opened, NULL),
        WEIR_OK);
    wait_over();
    assert_int_equal(scene.error.status, WEIR_NOT_FOUND);
    scene.fake.created = true;
    fake_tell(&scene.fake);
    assert_int_equal(
        weir_reader_open_async(scene.fake.client, "orders", 5, NULL, 3000, reader_opened, NULL),
        WEIR_OK);
    wait_over();
    assert_int_equal(scene.error.status, WEIR_NOT_FOUND);
    assert_int_equal(weir_producer_open_async(scene.fake.client, "no such name", NULL, 3000,
                                              producer_opened, NULL),
                     WEIR_INVALID);
    end();
}
