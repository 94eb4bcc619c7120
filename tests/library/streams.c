/* Streams, their settings, and the archive. */
#include "tests/library/fixture.h"

TEST(names_and_numbers_are_read_as_they_are_written)
{
    char text[WEIR_SEQUENCE_NUMBER_BYTES];
    struct weir_position position = {.shard_created_s = 1700000000,
                                     .shard = 7,
                                     .offset = 42,
                                     .arrival_ms = 1700000001000},
                         back;
    uint32_t shard;
    weir_sequence_number(&position, text);
    OK(weir_sequence_number_parse(text, &back));
    assert_fields_equal(&position, &back, shard_created_s, arrival_ms);
    weir_shard_id(7, text);
    assert_string_equal(text, "shardId-000000000007");
    OK(weir_shard_parse(text, &shard));
    assert_int_equal(shard, 7);
    RETURNS(WEIR_INVALID, weir_shard_parse("shard-7", &shard));
    assert_string_not_equal(weir_status_text(WEIR_DENIED), weir_status_text(WEIR_OK));
}

TEST(a_quantile_is_at_most_a_quarter_too_high)
{
    struct weir_producer_stats stats = {0};
    for (int ms = 1; ms <= 200; ms++) {
        weir_latency_count(&stats, ms);
    }
    assert_in_range((unsigned)weir_latency_ms(&stats, 0.5), 100, 126);
}

static uint32_t retention_of(const char *name)
{
    struct weir_stream_list *list;
    uint32_t hours = 0;
    OK(weir_stream_list_all(client, 0, &list, &why));
    for (size_t i = 0; i < list->count; i++) {
        hours = strcmp(list->streams[i].name, name) == 0 ? list->streams[i].retention_hours : hours;
    }
    weir_stream_list_free(list);
    return hours;
}

CASE(settings_are_stored_and_logged)
{
    struct weir_stream_limits limits = {.write_records = 77}, stored;
    const struct weir_change by_size = {.type = WEIR_CHANGE_RETENTION_SIZE, .number = 5};
    struct weir_events *events;
    uint32_t mib = 0;
    create_filled("settings");
    OK(weir_stream_retention(client, "settings", 48, 0, &why));
    assert_int_equal(retention_of("settings"), 48);
    OK(awaited(weir_stream_retention_async(client, "settings", 72, 0, on_done, NULL)));
    assert_int_equal(retention_of("settings"), 72);
    RETURNS(WEIR_NOT_FOUND,
            awaited(weir_stream_retention_async(client, "none", 72, 0, on_done, NULL)));
    OK(weir_stream_change(client, "settings", &by_size, &why));
    while (mib == 0) { /* the cache follows in a moment */
        struct weir_stream_settings *settings;
        OK(weir_stream_settings_cached(client, "settings", 0, &settings, &why));
        mib = weir_stream_settings_retention_mib(settings);
        weir_stream_settings_free(settings);
        pause_or_fail();
    }
    assert_int_equal(mib, 5);
    OK(weir_stream_limits_set(client, "settings", &limits, 0, &why));
    OK(weir_stream_limits_get(client, "settings", 0, &stored, &why));
    assert_int_equal(stored.write_records, 77);
    OK(weir_events_get(client, &(struct weir_events_query){.stream = "settings"}, 0, &events,
                       &why));
    assert_true(events->count >= 4);
    assert_string_equal(events->events[0].stream, "settings");
    weir_events_free(events);
    OK(weir_stream_delete(client, "settings", true, 0, &why));
    assert_int_equal(retention_of("settings"), 0);
}

CASE(a_stream_becomes_a_kafka_topic)
{
    const struct weir_kafka_setting two_days = {"retention.ms", "172800000"}, unknown = {"a", "1"};
    struct weir_kafka_change change = {.settings = &unknown, .setting_count = 1};
    struct weir_stream *stream;
    create_filled("kafka");
    RETURNS(WEIR_INVALID, weir_stream_kafka(client, "kafka", &change, &why));
    change.settings = &two_days;
    OK(weir_stream_kafka(client, "kafka", &change, &why));
    OK(weir_stream_describe(client, "kafka", false, 0, &stream, &why));
    assert_int_equal(weir_stream_partitions(stream), 1);
    assert_int_equal(stream->retention_hours, 48);
    weir_stream_free(stream);
    for (enum weir_kafka_state cached = WEIR_KAFKA_OFF; cached != WEIR_KAFKA_ON; pause_or_fail()) {
        struct weir_stream_settings *settings;
        OK(weir_stream_settings_cached(client, "kafka", 0, &settings, &why));
        cached = weir_stream_settings_kafka(settings);
        weir_stream_settings_free(settings);
    }
    OK(weir_stream_delete(client, "kafka", true, 0, &why));
}

CASE(a_description_shows_shards_key_and_archive)
{
    const struct weir_change encrypt = {.type = WEIR_CHANGE_ENCRYPT, .text = "alias/aws/kinesis"};
    const struct weir_reshard two = {.type = WEIR_SHARD_COUNT, .shards = 2};
    const struct weir_archive_change set = {.action = WEIR_ARCHIVE_SET, .target = "store"};
    const struct weir_archive_change on = {.action = WEIR_ARCHIVE_STREAM_ON,
                                           .stream = "described",
                                           .local_s = 7200,
                                           .allow_clear = true};
    struct weir_stream *stream;
    struct weir_archive *archive;
    create_filled("described");
    OK(weir_stream_change(client, "described", &encrypt, &why));
    OK(weir_stream_reshard(client, "described", &two, &why));
    OK(weir_archive_set(
        client, &set,
        "weir-public-090000000000000000000000000000000000000000000000000000000000000034ec81db", 0,
        &why));
    OK(weir_archive_control(client, &on, 0, &why));
    OK(weir_stream_describe(client, "described", true, 0, &stream, &why));
    assert_string_equal(weir_stream_state_name(stream->state), "ACTIVE");
    assert_int_equal(stream->shard_count, 3);
    assert_string_not_equal(weir_stream_key(stream), "");
    assert_int_equal(weir_stream_archive_local_s(stream), 7200);
    assert_int_equal(weir_stream_retention_mib(stream), 0);
    assert_false(weir_stream_records_is_upper_bound(stream, 0, 0));
    assert_int_equal(weir_stream_newest_ms(stream, 0) > 0, stream->shards[0].status_known);
    weir_stream_free(stream);
    OK(weir_archive_status(client, 0, &archive, &why));
    assert_string_equal(archive->target, "store");
    size_t named = 0;
    for (size_t i = 0; i < archive->stream_count; i++) {
        named += archive->streams[i].local_s == 7200;
    }
    assert_int_equal(named, 1); /* the others have the default */
    assert_true(archive->stream_count > 1);
    assert_false(weir_archive_is_withheld(archive));
    weir_archive_free(archive);
    const struct weir_archive_skip_options damaged = {.stream = "described"};
    uint64_t records = 1;
    OK(weir_archive_skip_count(client, &damaged, 0, &records, &why));
    assert_int_equal(records, 0);
    assert_int_equal(weir_archive_skip(client, &damaged, 0, &why), WEIR_INVALID);

    struct weir_archive_recovered recovered;
    OK(weir_stream_retention(client, "described", 2, 0, &why));
    OK(weir_archive_undo(client, "described", NULL, 0, 0, &recovered, &why));
    assert_int_equal(recovered.retention_hours, 24);
    assert_int_equal(weir_archive_recover_shard(client, "described", 1, WEIR_ARCHIVE_DRY_RUN, 0,
                                                &recovered, &why),
                     WEIR_INVALID);
}

static void on_flushed(const struct weir_flush_result *result, const struct weir_error *error,
                       void *context)
{
    *(struct weir_flush_result *)context = *result;
    on_done(error, NULL);
}

CASE(a_flush_reports_a_failed_record_once)
{
    const struct weir_record record = {.key = "k", .key_size = 1};
    const struct weir_producer_options options = {.gather_ms = 60000};
    struct weir_producer *producer;
    struct weir_future *future;
    struct weir_ack ack;
    struct weir_flush_result result;
    create_filled("flushed");
    OK(weir_producer_open(client, "flushed", &options, 0, &producer, &why));
    OK(weir_put_future(producer, &record, &future));
    OK(weir_stream_delete(client, "flushed", true, 0, &why));
    OK(weir_future_wait(future, 60000, &ack));
    assert_int_equal(ack.status, WEIR_NOT_FOUND);
    weir_future_free(future);
    OK(weir_producer_flush(producer, &why));
    RETURNS(WEIR_NOT_FOUND,
            awaited(weir_producer_flush_within_async(producer, 0, on_flushed, &result)));
    assert_true(result.failed == 1 && result.pending == 0);
    OK(weir_producer_flush_within(producer, 0, NULL, &why));
    weir_producer_close(producer);
}
