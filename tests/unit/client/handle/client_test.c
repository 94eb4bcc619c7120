/* Admin calls and producers on the caller's loop, against a cluster that misbehaves on purpose. */
#include "scene.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

#include "tests/support/test.h"

/* ---- admin ---- */

static void create_stream(void)
{
    struct weir_create_options options = {.shards = 1, .timeout_ms = 5000};
    assert_int_equal(weir_stream_create_async(scene.fake.client, "orders", &options, done, NULL),
                     WEIR_OK);
    wait_over();
}

TEST(a_change_follows_the_hint_to_the_active_controller)
{
    begin(false);
    create_stream();
    assert_int_equal(scene.error.status, WEIR_OK);
    assert_int_equal(scene.fake.controllers[1].calls[RPC_CREATE_STREAM], 1);
    end();
}

TEST(a_change_whose_answer_was_lost_is_repeated_under_its_id)
{
    begin(false);
    scene.fake.drop_next_create = true;
    create_stream();
    assert_int_equal(scene.error.status, WEIR_OK);
    assert_int_equal(scene.fake.controllers[1].calls[RPC_CREATE_STREAM], 2);
    create_stream();
    assert_int_equal(scene.error.status, WEIR_EXISTS);
    end();
}

TEST(nobody_active_is_unavailable_in_time)
{
    begin(false);
    scene.fake.active = 2;
    net_listener_close(scene.fake.controllers[1].listener);
    scene.fake.controllers[1].listener = NULL;
    struct weir_create_options options = {.shards = 1, .timeout_ms = 300};
    assert_int_equal(weir_stream_create_async(scene.fake.client, "orders", &options, done, NULL),
                     WEIR_OK);
    fake_run_ms(&scene.fake, 295);
    assert_false(scene.over);
    assert_true(scene.fake.controllers[0].calls[RPC_CREATE_STREAM] > 0);
    /* An attempt in the very millisecond of the deadline would have an unknown outcome. */
    fake_cut(&scene.fake.controllers[0]);
    net_listener_close(scene.fake.controllers[0].listener);
    scene.fake.controllers[0].listener = NULL;
    fake_run_ms(&scene.fake, 10);
    assert_true(scene.over);
    assert_int_equal(scene.error.status, WEIR_UNAVAILABLE);
    end();
}

TEST(blocking_functions_are_refused_on_a_callers_loop)
{
    begin(true);
    struct weir_stream_list *list;
    assert_int_equal(weir_stream_list(scene.fake.client, 100, &list, &scene.error), WEIR_INVALID);
    assert_int_equal(
        weir_producer_open(scene.fake.client, "orders", NULL, 100, &scene.producer, &scene.error),
        WEIR_INVALID);
    end();
}

static volatile sig_atomic_t signals_taken;

static void take_signal(int number)
{
    (void)number;
    signals_taken++;
}

/* They would not interrupt what the program waits for. */
TEST(the_handles_own_thread_takes_no_signals)
{
    begin(false);
    struct weir_client *client = fake_open_client(&scene.fake, NULL);
    sigset_t one, pending;
    (void)sigemptyset(&one);
    (void)sigaddset(&one, SIGUSR1);
    (void)signal(SIGUSR1, take_signal);
    assert_int_equal(pthread_sigmask(SIG_BLOCK, &one, NULL), 0);
    assert_int_equal(kill(getpid(), SIGUSR1), 0);
    fake_run_ms(&scene.fake, 50);
    assert_int_equal(signals_taken, 0);
    assert_int_equal(sigpending(&pending), 0);
    assert_int_equal(sigismember(&pending, SIGUSR1), 1);
    assert_int_equal(pthread_sigmask(SIG_UNBLOCK, &one, NULL), 0);
    assert_int_equal(signals_taken, 1);
    weir_client_close(client);
    end();
}

static enum weir_status asked_back;

/* As a program may that looks why something has failed. */
static void ask_back(const struct weir_error *error, void *context)
{
    struct weir_stream_list *list;
    struct weir_error why;
    done(error, NULL);
    asked_back = weir_stream_list(context, 100, &list, &why);
}

TEST(a_callback_may_not_block_while_its_client_closes_either)
{
    begin(true);
    scene.fake.stays = true;
    struct weir_client *client = fake_open_client(&scene.fake, NULL);
    assert_int_equal(weir_stream_delete_async(client, "orders", true, 5000, ask_back, client),
                     WEIR_OK);
    fake_run_ms(&scene.fake, 100);
    (void)alarm(10); /* it would wait for itself */
    weir_client_close(client);
    (void)alarm(0);
    assert_int_equal(scene.error.status, WEIR_CLOSING);
    assert_int_equal(asked_back, WEIR_INVALID);
    end();
}

static void *wait_for_future(void *future)
{
    struct weir_ack ack;
    enum weir_status status = weir_future_wait(future, 1000, &ack);
    return (void *)(uintptr_t)(status == WEIR_OK ? 1 + (unsigned)ack.status : 0);
}

static void opened_on_its_thread(struct weir_producer *producer, const struct weir_error *error,
                                 void *is_open)
{
    producer_opened(producer, error, NULL);
    *(atomic_bool *)is_open = true;
}

/* A thread that begins later may get the very name that the client's had. */
TEST(a_future_outlives_its_client)
{
    atomic_bool is_open = false;
    begin(true);
    struct weir_client *client = fake_open_client(&scene.fake, NULL);
    assert_int_equal(
        weir_producer_open_async(client, "orders", NULL, 60000, opened_on_its_thread, &is_open),
        WEIR_OK);
    while (!is_open) {
        fake_run_ms(&scene.fake, 1);
    }
    assert_non_null(scene.producer);
    const struct weir_record record = {.key = "key", .key_size = 3, .data = "data", .data_size = 4};
    struct weir_future *future;
    assert_int_equal(weir_put_future(scene.producer, &record, &future), WEIR_OK);
    for (struct weir_ack ack; weir_future_wait(future, 0, &ack) == WEIR_TIMEOUT;) {
        fake_run_ms(&scene.fake, 1);
    }
    weir_producer_close(scene.producer);
    scene.producer = NULL;
    weir_client_close(client);
    pthread_t thread;
    void *outcome;
    assert_int_equal(pthread_create(&thread, NULL, wait_for_future, future), 0);
    assert_int_equal(pthread_join(thread, &outcome), 0);
    assert_int_equal((uintptr_t)outcome, 1 + WEIR_OK);
    weir_future_free(future);
    end();
}

/* ---- producers ---- */

TEST(a_controller_that_is_stuck_is_not_watched_for_long)
{
    begin(true);
    scene.fake.controllers[0].stuck = true; /* the one in the bootstrap list */
    open_producer(0);
    put(0, 1);
    wait_over();
    assert_int_equal(scene.acked, 1);
    end();
}

TEST(records_are_acknowledged_where_they_are)
{
    begin(true);
    open_producer(0);
    put(0, RECORDS);
    wait_over();
    assert_int_equal(scene.acked, RECORDS);
    expect_log(RECORDS);
    assert_in_range(scene.fake.log_count, 1, RECORDS / 4); /* gathered into batches */
    end();
}

TEST(a_lost_answer_is_asked_for_again_and_nothing_is_doubled)
{
    begin(true);
    open_producer(0);
    scene.fake.brokers[0].drop_after_storing = 3;
    for (unsigned i = 0; i < RECORDS; i += 20) {
        put(i, 20);
        fake_run_ms(&scene.fake, 3);
    }
    if (!scene.over) {
        wait_over();
    }
    assert_int_equal(scene.acked, RECORDS);
    assert_true(scene.duplicates > 0);
    expect_log(RECORDS);
    end();
}

TEST(a_hint_is_followed_before_the_metadata_says_so)
{
    begin(true);
    open_producer(0);
    scene.fake.leader = 2; /* and no watcher is told */
    put(0, 50);
    wait_over();
    assert_int_equal(scene.acked, 50);
    assert_true(scene.fake.brokers[1].calls[RPC_PUT] > 0);
    expect_log(50);
    end();
}

/* A new leader that has not heard of its election yet names the old one, which is dead. */
TEST(a_hint_to_a_broker_that_is_gone_is_not_waited_for)
{
    begin(true);
    open_producer(3000);
    fake_cut(&scene.fake.brokers[0]);
    net_listener_close(scene.fake.brokers[0].listener);
    scene.fake.brokers[0].listener = NULL;
    fake_lead(&scene.fake, 2);
    fake_run_ms(&scene.fake, 50);
    scene.fake.leader = 1; /* as broker-2 says */
    put(0, 5);
    fake_run_ms(&scene.fake, 100);
    assert_true(scene.fake.brokers[1].calls[RPC_PUT] > 0);
    scene.fake.leader = 2;
    wait_over();
    assert_int_equal(scene.acked, 5);
    expect_log(5);
    end();
}

TEST(a_new_leader_gets_what_the_old_one_did_not_answer)
{
    begin(true);
    open_producer(0);
    scene.fake.brokers[0].refuse = 1000;
    scene.fake.brokers[0].refuse_with = STATUS_NO_QUORUM;
    put(0, 60);
    fake_run_ms(&scene.fake, 100);
    assert_int_equal(scene.acked, 0);
    fake_lead(&scene.fake, 2);
    wait_over();
    assert_int_equal(scene.acked, 60);
    expect_log(60);
    end();
}

TEST(a_watched_controller_that_falls_silent_is_left_for_one_that_knows_more)
{
    begin(true);
    open_producer(0);
    scene.fake.controllers[0].silent = true; /* the one that is watched */
    scene.fake.brokers[0].refuse = 1000;
    scene.fake.brokers[0].refuse_with = STATUS_NO_QUORUM;
    put(0, 20);
    fake_run_ms(&scene.fake, 50);
    fake_lead(&scene.fake, 2); /* nobody tells the client */
    wait_over();
    assert_int_equal(scene.acked, 20);
    expect_log(20);
    fake_run_ms(&scene.fake, 1000);
    assert_int_equal(scene.fake.controllers[1].calls[RPC_WATCH], 1);
    end();
}

TEST(a_shard_without_a_leader_ends_in_a_timeout_that_tells_the_truth)
{
    begin(true);
    open_producer(200);
    scene.fake.brokers[0].refuse = 1000;
    scene.fake.brokers[0].refuse_with = STATUS_BUSY; /* surely not stored */
    put(0, 5);
    wait_over();
    assert_int_equal(scene.failed, 5);
    /* An attempt may be on its way in that very moment: then nobody can know. */
    assert_true(scene.status[0] == WEIR_TIMEOUT || scene.status[0] == WEIR_UNCERTAIN);
    assert_int_equal(scene.fake.log_count, 0);
    scene.fake.brokers[0].refuse = 0;
    put(5, 5);
    wait_over();
    assert_int_equal(scene.acked, 5);
    end();
}

/* It was gathered while an older one was tried again and again, and is never sent. */
TEST(a_batch_behind_one_that_ran_out_of_time_does_so_too)
{
    begin(true);
    open_producer(300);
    scene.fake.brokers[0].refuse = 1000000;
    scene.fake.brokers[0].refuse_with = STATUS_BUSY;
    put(0, 1);
    fake_run_ms(&scene.fake, 100);
    put(1, 4);
    wait_over();
    assert_int_equal(scene.failed, 5);
    end();
}

static void put_for(unsigned index, uint32_t timeout_ms)
{
    struct weir_record record = {
        .key = "key", .key_size = 3, .timeout_ms = timeout_ms, .context = (void *)(uintptr_t)index};
    assert_int_equal(weir_put(scene.producer, &record, acked), WEIR_OK);
}

static void open_with(struct weir_producer_options options)
{
    assert_int_equal(weir_producer_open_async(scene.fake.client, "orders", &options, 3000,
                                              producer_opened, NULL),
                     WEIR_OK);
    wait_over();
}

TEST(records_gather_while_a_flush_waits)
{
    begin(true);
    open_with((struct weir_producer_options){.in_flight = 1});
    scene.fake.brokers[0].swallow = 1000000;
    put(0, 1);
    assert_int_equal(weir_producer_flush_async(scene.producer, done, NULL), WEIR_OK);
    for (unsigned i = 1; i < 100; i++) {
        fake_run_ms(&scene.fake, 1);
        put(i, 1);
    }
    scene.fake.brokers[0].swallow = 0;
    while (scene.acked + scene.failed < 100) {
        wait_over();
    }
    expect_log(100);
    assert_in_range(scene.fake.log_count, 2, 10);
    end();
}

TEST(gathering_leaves_time_to_send)
{
    begin(true);
    open_with((struct weir_producer_options){.gather_ms = 60000, .delivery_timeout_ms = 2000});
    put(0, 1);
    wait_over();
    assert_int_equal(scene.acked, 1);
    put(1, 1);
    fake_run_ms(&scene.fake, 10);
    put_for(2, 400);
    scene.expected = 3;
    wait_over();
    assert_int_equal(scene.acked, 3);
    end();
}

TEST(gathering_does_not_fill_the_buffer)
{
    const struct weir_producer_options small[] = {{.gather_ms = 60000, .buffer_records = 20},
                                                  {.gather_ms = 60000, .buffer_bytes = 1000}};
    for (size_t i = 0; i < 2; i++) {
        begin(true);
        open_with(small[i]);
        for (unsigned record = 0; record < 50; record++) {
            put(record, 1);
            fake_run_ms(&scene.fake, 10);
        }
        assert_in_range(scene.fake.log_count, 3, 10);
        end();
    }
}

/* Two in one batch, for a shard without a leader. */
TEST(each_record_fails_when_its_own_time_is_over)
{
    begin(true);
    scene.fake.leader = 0;
    open_with((struct weir_producer_options){.gather_ms = 1000});
    put_for(0, 20);
    put_for(1, 120);
    fake_run_ms(&scene.fake, 400);
    assert_int_equal(scene.failed, 2);
    assert_int_equal(scene.status[1], WEIR_TIMEOUT);
    end();
}

/* A shard is closed, and nobody ever tells what became of its keys. */
TEST(records_for_a_closed_shard_do_not_wait_for_its_children_for_ever)
{
    begin(true);
    open_producer(300);
    scene.fake.brokers[0].refuse = 1000000;
    scene.fake.brokers[0].refuse_with = STATUS_SEALED;
    put(0, 1);
    fake_run_ms(&scene.fake, 100);
    put(1, 4);
    wait_over();
    assert_int_equal(scene.failed, 5);
    assert_int_equal(scene.status[4], WEIR_TIMEOUT);
    end();
}

TEST(a_deleted_stream_fails_what_waits_and_what_comes)
{
    begin(true);
    open_producer(0);
    scene.fake.brokers[0].refuse = 1000;
    scene.fake.brokers[0].refuse_with = STATUS_NOT_FOUND;
    put(0, 5);
    /* A retry in flight would end as UNCERTAIN: delete at the start of a long backoff. */
    fake_run_ms(&scene.fake, 300);
    for (uint64_t puts = scene.fake.brokers[0].calls[RPC_PUT];
         scene.fake.brokers[0].calls[RPC_PUT] == puts;) {
        fake_run_ms(&scene.fake, 1);
    }
    fake_run_ms(&scene.fake, 5);
    scene.fake.deleting = true;
    fake_tell(&scene.fake);
    wait_over();
    assert_int_equal(scene.failed, 5);
    assert_int_equal(scene.status[0], WEIR_NOT_FOUND);
    struct weir_record record = {.key = "k", .key_size = 1};
    assert_int_equal(weir_put(scene.producer, &record, acked), WEIR_NOT_FOUND);
    end();
}

TEST(bad_records_and_a_full_buffer_are_refused)
{
    begin(true);
    struct weir_producer_options options = {.buffer_records = 3};
    assert_int_equal(weir_producer_open_async(scene.fake.client, "orders", &options, 3000,
                                              producer_opened, NULL),
                     WEIR_OK);
    wait_over();
    struct weir_record record = {.key = "k", .key_size = 0};
    assert_int_equal(weir_put(scene.producer, &record, acked), WEIR_INVALID);
    record.key_size = 1;
    record.data_size = RECORD_BYTES_MAX;
    assert_int_equal(weir_put(scene.producer, &record, acked), WEIR_TOO_LARGE);
    record.data_size = 0;
    record.explicit_hash_key = "340282366920938463463374607431768211456";
    assert_int_equal(weir_put(scene.producer, &record, acked), WEIR_INVALID);
    put(0, 3);
    record.explicit_hash_key = "5";
    assert_int_equal(weir_put(scene.producer, &record, acked), WEIR_BUSY);
    wait_over();
    assert_int_equal(scene.acked, 3);
    end();
}

static enum weir_status put_bytes(unsigned index, size_t size)
{
    static const char zeros[8000];
    struct weir_record record = {.key = "key",
                                 .key_size = 3,
                                 .data = zeros,
                                 .data_size = size,
                                 .context = (void *)(uintptr_t)index};
    return weir_put(scene.producer, &record, acked);
}

/* Nobody takes the old ones, and they would wait for their time to be over. */
TEST(a_large_record_gets_the_room_of_old_ones)
{
    begin(true);
    struct weir_producer_options options = {.buffer_bytes = 10000,
                                            .when_full = WEIR_WHEN_FULL_DROP_OLDEST};
    assert_int_equal(weir_producer_open_async(scene.fake.client, "orders", &options, 3000,
                                              producer_opened, NULL),
                     WEIR_OK);
    wait_over();
    fake_cut(&scene.fake.brokers[0]);
    net_listener_close(scene.fake.brokers[0].listener);
    scene.fake.brokers[0].listener = NULL;
    fake_run_ms(&scene.fake, 20);
    assert_int_equal(put_bytes(0, 4000), WEIR_OK);
    fake_run_ms(&scene.fake, 5);
    assert_int_equal(put_bytes(1, 4000), WEIR_OK);
    assert_int_equal(put_bytes(2, 8000), WEIR_BUSY); /* on a caller's loop it cannot wait */
    fake_run_ms(&scene.fake, 20);
    assert_int_equal(put_bytes(2, 8000), WEIR_OK);
    assert_int_equal(scene.failed, 2);
    assert_int_equal(scene.status[0], WEIR_CANCELLED);
    end();
}

TEST(closing_a_producer_answers_every_record)
{
    begin(true);
    open_producer(0);
    scene.fake.leader = 2; /* unknown to the client */
    scene.fake.brokers[1].refuse = 1000;
    scene.fake.brokers[1].refuse_with = STATUS_NO_QUORUM;
    put(0, 20);
    fake_run_ms(&scene.fake, 30);
    weir_producer_close(scene.producer);
    scene.producer = NULL;
    wait_over();
    assert_int_equal(scene.failed, 20);
    assert_true(scene.status[0] == WEIR_UNCERTAIN || scene.status[0] == WEIR_CANCELLED);
    end();
}

TEST(a_flush_comes_after_the_acknowledgements)
{
    begin(true);
    open_producer(0);
    put(0, 10);
    scene.expected = 0; /* only the flush ends the wait */
    assert_int_equal(weir_producer_flush_async(scene.producer, done, NULL), WEIR_OK);
    wait_over();
    assert_int_equal(scene.acked, 10);
    assert_int_equal(weir_producer_flush_async(scene.producer, done, NULL), WEIR_OK);
    wait_over();
    end();
}
