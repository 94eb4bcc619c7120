/* Consumers and their checkpoints. Callbacks run in weir_consumer_poll(), on the test's thread. */
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/library/fixture.h"

static struct weir_consumer *consumer;

static void on_apps(struct weir_apps *apps, const struct weir_error *error, void *context)
{
    *(struct weir_apps **)context = apps;
    on_done(error, NULL);
}

static struct weir_app_lease stored_lease(void)
{
    const struct weir_app_request request = {.action = WEIR_APP_DESCRIBE, .application = "polling"};
    struct weir_apps *apps = NULL;
    OK(awaited(weir_app_async(client, &request, 0, on_apps, &apps)));
    assert_int_equal(apps->lease_count, 1);
    assert_string_equal(weir_apps_streams(apps, 0)[0], "polled");
    assert_null(weir_apps_streams(apps, 0)[1]);
    assert_null(weir_apps_streams(apps, 1)[0]);
    struct weir_app_lease lease = apps->leases[0];
    weir_apps_free(apps);
    return lease;
}

static enum weir_processed on_records(struct weir_lease *lease,
                                      const struct weir_delivery *delivery, void *context)
{
    size_t *seen = context;
    assert_ptr_equal(weir_lease_consumer(lease), consumer);
    assert_string_equal(weir_lease_stream(lease), "polled");
    assert_string_equal(weir_lease_shard(lease), "shardId-000000000000");
    for (size_t i = 0; i < delivery->count; i++) {
        const struct weir_read_record *record = &delivery->records[i];
        uint64_t before = stored_lease().checkpoint.offset;
        if (++*seen == 1) {
            OK(awaited(weir_lease_checkpoint_async(lease, record, on_done, NULL)));
        } else if (*seen == 2) {
            OK(awaited(weir_lease_prepare_async(lease, record, on_done, NULL)));
            struct weir_app_lease prepared = stored_lease();
            assert_true(prepared.has_pending && prepared.checkpoint.offset == before);
            OK(awaited(weir_lease_commit_async(lease, on_done, NULL)));
        } else {
            OK(weir_lease_prepare_noted(lease, record, "note", 4, &why));
            OK(weir_lease_advance(lease, record, record, "next", 4, &why));
        }
        assert_true(stored_lease().checkpoint.offset > before);
    }
    return WEIR_PROCESSED;
}

CASE(a_polled_consumer_checkpoints_in_every_way)
{
    const struct weir_consumer_options options = {.application = "polling",
                                                  .streams = (const char *const[]){"polled"},
                                                  .stream_count = 1,
                                                  .from = WEIR_TRIM_HORIZON,
                                                  .checkpoint_self = true,
                                                  .poll = true};
    size_t seen = 0;
    const struct weir_processor processor = {.context = &seen, .records = on_records};
    struct weir_consumer_counters counters;
    create_filled("polled");
    OK(weir_consumer_open(client, &options, &processor, 0, &consumer, &why));
    while (seen < 3) {
        OK(weir_consumer_poll(consumer, 60000));
    }
    weir_consumer_trouble(consumer, &why);
    OK(why.status);
    weir_consumer_stop(consumer, 10000);
    while (weir_consumer_poll(consumer, 10) != WEIR_CLOSING) {
        pause_or_fail();
    }
    OK(weir_consumer_wait(consumer, &why));
    weir_consumer_counters(consumer, &counters);
    assert_int_equal(counters.records, 3);
    weir_consumer_close(consumer);
}

/* What a polling program has been given. */
struct given {
    struct weir_lease *lease;
    char data[8];
    size_t count;
};

static enum weir_processed note_records(struct weir_lease *lease,
                                        const struct weir_delivery *delivery, void *context)
{
    struct given *given = context;
    given->data[given->count++] = (char)delivery->records[0].data[0];
    given->lease = lease;
    return WEIR_PROCESSED;
}

static enum weir_processed commit_pending(struct weir_lease *lease,
                                          const struct weir_lease_start *start, void *context)
{
    (void)context;
    if (start->pending) {
        OK(weir_lease_commit(lease, &why));
    }
    return WEIR_PROCESSED;
}

static void open_polled(const char *name, enum weir_from from, struct given *given)
{
    const struct weir_consumer_options options = {.application = name,
                                                  .streams = &name,
                                                  .stream_count = 1,
                                                  .from = from,
                                                  .records_max = 1,
                                                  .checkpoint_self = true,
                                                  .poll = true};
    const struct weir_processor processor = {
        .context = given, .initialised = commit_pending, .records = note_records};
    OK(weir_consumer_open(client, &options, &processor, 0, &consumer, &why));
}

static void poll_until(const struct given *given, const char *data)
{
    while (given->count < strlen(data)) {
        OK(weir_consumer_poll(consumer, 60000));
    }
    assert_string_equal(given->data, data);
}

CASE(nothing_is_delivered_during_a_pause_or_after_a_stop)
{
    struct given given = {0};
    create_filled("paused");
    open_polled("paused", WEIR_TRIM_HORIZON, &given);
    poll_until(&given, "a");
    weir_consumer_pause(consumer);
    assert_int_equal(weir_consumer_poll(consumer, 100), WEIR_TIMEOUT);
    weir_lease_pause(given.lease);
    weir_consumer_resume(consumer);
    assert_int_equal(weir_consumer_poll(consumer, 100), WEIR_TIMEOUT);
    weir_lease_resume(given.lease);
    poll_until(&given, "ab");
    assert_int_equal(weir_lease_get_state(given.lease), WEIR_LEASE_HELD);
    weir_consumer_stop(consumer, 0);
    assert_int_equal(weir_lease_get_state(given.lease), WEIR_LEASE_LEAVING);
    weir_consumer_close(consumer);
    assert_string_equal(given.data, "ab");
}

CASE(the_next_owner_goes_on_behind_what_was_checkpointed_or_prepared_between_polls)
{
    struct given given = {0};
    create_filled("resumed");
    open_polled("resumed", WEIR_TRIM_HORIZON, &given);
    poll_until(&given, "a");
    OK(weir_lease_checkpoint(given.lease, NULL, &why));
    weir_consumer_close(consumer);
    open_polled("resumed", WEIR_TRIM_HORIZON, &given);
    poll_until(&given, "ab");
    OK(weir_lease_prepare(given.lease, NULL, &why));
    weir_consumer_close(consumer);
    open_polled("resumed", WEIR_TRIM_HORIZON, &given);
    poll_until(&given, "abc");
    weir_consumer_close(consumer);
}

struct kept {
    char position[WEIR_EXTENDED_SEQUENCE_NUMBER_BYTES];
    char data[8];
    size_t count, calls;
};

static enum weir_processed seek_kept(struct weir_lease *lease, const struct weir_lease_start *start,
                                     void *context)
{
    const struct kept *kept = context;
    (void)start;
    RETURNS(WEIR_INVALID, weir_lease_seek(lease, "12:x", &why));
    if (kept->position[0] != '\0') {
        OK(weir_lease_seek(lease, kept->position, &why));
    }
    return WEIR_PROCESSED;
}

/* Keeps the position of the first record. */
static enum weir_processed keep_first(struct weir_lease *lease,
                                      const struct weir_delivery *delivery, void *context)
{
    struct kept *kept = context;
    struct weir_consumer_lag lag;
    weir_consumer_get_lag(consumer, &lag);
    assert_true(lag.records >= delivery->count && lag.age_ms > 0);
    weir_extended_sequence_number(&delivery->records[0], kept->position);
    RETURNS(WEIR_INVALID, weir_lease_seek(lease, kept->position, &why));
    for (size_t i = 0; i < delivery->count; i++) {
        kept->data[kept->count++] = (char)delivery->records[i].data[0];
    }
    kept->calls++;
    return WEIR_PROCESSED;
}

CASE(a_job_gathers_its_backlog_from_its_own_position_and_stops)
{
    const struct weir_consumer_options options = {.application = "job",
                                                  .streams = (const char *const[]){"backlog"},
                                                  .stream_count = 1,
                                                  .records_max = 100,
                                                  .poll = true};
    struct kept kept = {0};
    const struct weir_processor processor = {
        .context = &kept, .initialised = seek_kept, .records = keep_first};
    create_filled("backlog");
    for (size_t run = 0; run < 4; run++) {
        OK(weir_consumer_open(client, &options, &processor, 0, &consumer, &why));
        weir_consumer_gather(consumer, 3600 * 1000);
        weir_consumer_stop_at_tip(consumer);
        enum weir_status status;
        while ((status = weir_consumer_poll(consumer, 60000)) != WEIR_CLOSING) {
            OK(status);
        }
        OK(weir_consumer_wait(consumer, &why));
        weir_consumer_close(consumer);
    }
    assert_string_equal(kept.data, "abcbcc");
    assert_int_equal(kept.calls, 3);
}

CASE(a_forked_child_neither_uses_nor_waits_for_its_parents_consumer)
{
    struct given given = {0};
    int status = -1;
    create_filled("forked");
    open_polled("forked", WEIR_TRIM_HORIZON, &given);
    poll_until(&given, "a");
    pid_t child = fork();
    if (child == 0) {
        bool is_refused =
            weir_consumer_poll(consumer, 60000) == WEIR_CLOSING &&
            weir_lease_checkpoint_async(given.lease, NULL, NULL, NULL) == WEIR_INVALID;
        weir_consumer_close(consumer);
        _exit(is_refused ? 0 : 1);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    poll_until(&given, "abc");
    weir_consumer_close(consumer);
}

CASE(latest_begins_at_the_open_and_a_future_time_later)
{
    const struct weir_record record = {.key = "k", .key_size = 1, .data = "d", .data_size = 1};
    const struct weir_reader_options future = {
        .from = WEIR_AT_TIMESTAMP, .timestamp_ms = INT64_MAX, .confirm_tip = true};
    struct given given = {0};
    struct weir_producer *producer;
    struct weir_reader *reader;
    struct weir_records *records;
    struct weir_position position;
    create_filled("latest");
    OK(weir_producer_open(client, "latest", NULL, 0, &producer, &why));
    OK(weir_reader_open(client, "latest", 0, &future, 0, &reader, &why));
    open_polled("latest", WEIR_LATEST, &given);
    OK(weir_put_wait(producer, &record, &position, &why));
    poll_until(&given, "d");
    OK(weir_reader_get(reader, 60000, &records, &why));
    assert_true(records->at_tip && records->count == 0);
    assert_false(weir_records_are_unreachable(records));
    assert_false(weir_records_behind_is_upper_bound(records));
    weir_records_free(records);
    weir_reader_close(reader);
    weir_consumer_close(consumer);
    weir_producer_close(producer);
}

CASE(without_consumers_of_aws_there_is_none_to_adopt_or_to_lag)
{
    struct weir_apps *apps;
    struct weir_fan_out_lags *lags;
    RETURNS(WEIR_NOT_FOUND, weir_app_adopt(client, "none", "new", 0, &apps, &why));
    const struct weir_app_request request = {.action = WEIR_APP_DESCRIBE, .application = "new"};
    RETURNS(WEIR_NOT_FOUND, weir_app(client, &request, 0, &apps, &why));
    OK(weir_fan_out_lags_get(client, 0, &lags, &why));
    assert_int_equal(lags->count, 0);
    weir_fan_out_lags_free(lags);
}

static enum weir_processed fail_on_b(struct weir_lease *lease, const struct weir_delivery *delivery,
                                     void *context)
{
    char *processed = context;
    for (size_t i = 0; i < delivery->count; i++) {
        if (delivery->records[i].data[0] == 'b') {
            weir_lease_set_error(lease, "b is\nbad");
            return WEIR_FAILED;
        }
    }
    for (size_t i = 0; i < delivery->count; i++) {
        processed[strlen(processed)] = (char)delivery->records[i].data[0];
    }
    return WEIR_PROCESSED;
}

CASE(a_bad_record_waits_for_its_dead_letter_stream)
{
    const struct weir_consumer_options options = {.application = "picky",
                                                  .streams = (const char *const[]){"mixed"},
                                                  .stream_count = 1,
                                                  .poll = true};
    char processed[8] = "";
    const struct weir_processor processor = {.context = processed, .records = fail_on_b};
    struct weir_dead_letter_options letters = {.stream = "mixed", .attempts = 1};
    struct weir_error trouble = {0};
    create_filled("mixed");
    OK(weir_consumer_open(client, &options, &processor, 0, &consumer, &why));
    RETURNS(WEIR_INVALID, weir_consumer_set_dead_letters(consumer, &letters, &why));
    while (strstr(trouble.text, ": b is bad") == NULL) {
        OK(weir_consumer_poll(consumer, 60000));
        weir_consumer_trouble(consumer, &trouble);
    }
    letters.stream = "letters";
    OK(weir_consumer_set_dead_letters(consumer, &letters, &why));
    while (strstr(trouble.text, "the record cannot go to letters") == NULL) {
        OK(weir_consumer_poll(consumer, 60000));
        weir_consumer_trouble(consumer, &trouble);
    }
    assert_string_equal(processed, "a");
    create_filled("letters");
    while (strlen(processed) < 2) {
        OK(weir_consumer_poll(consumer, 60000));
    }
    assert_string_equal(processed, "ac");
    assert_int_equal(weir_consumer_dead_letter_count(consumer), 1);
    weir_consumer_close(consumer);
}
