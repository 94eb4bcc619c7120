/* The details of records that no Kafka producer wrote. tests/system/test_record_details.py has Kafka's. */
#include "tests/library/fixture.h"

static void expect_details(const struct weir_read_record *record,
                           const struct weir_record_details *details)
{
    assert_non_null(details);
    assert_int_equal(details->key_size, record->key_size);
    assert_memory_equal(details->key, record->key, record->key_size);
    assert_int_equal(details->created_ms, record->position.arrival_ms);
    assert_int_equal(details->offset, record->position.offset);
    assert_int_equal(details->partition, 0);
    assert_int_equal(details->header_count, 0);
    assert_false(details->is_tombstone);
}

static void read_details(struct weir_reader *reader, bool has_details)
{
    for (size_t seen = 0; seen < 3;) {
        struct weir_records *records = NULL;
        OK(weir_reader_get(reader, 60000, &records, &why));
        for (size_t i = 0; i < records->count; i++, seen++) {
            if (has_details) {
                expect_details(&records->records[i], weir_records_details(records, i));
            } else {
                assert_null(weir_records_details(records, i));
            }
        }
        assert_null(weir_records_details(records, records->count));
        weir_records_free(records);
    }
    weir_reader_close(reader);
}

static void on_detailed_reader(struct weir_reader *reader, const struct weir_error *error,
                               void *context)
{
    *(struct weir_reader **)context = reader;
    on_done(error, NULL);
}

CASE(only_a_detailed_reader_has_details)
{
    struct weir_reader *reader = NULL;
    create_filled("detailed");
    OK(weir_reader_open(client, "detailed", 0, NULL, 0, &reader, &why));
    read_details(reader, false);
    OK(weir_reader_open_detailed(client, "detailed", 0, NULL, 0, &reader, &why));
    read_details(reader, true);
    OK(awaited(weir_reader_open_detailed_async(client, "detailed", 0, NULL, 0, on_detailed_reader,
                                               &reader)));
    read_details(reader, true);
}

static enum weir_processed on_detailed_records(struct weir_lease *lease,
                                               const struct weir_delivery *delivery, void *context)
{
    for (size_t i = 0; i < delivery->count; i++) {
        expect_details(&delivery->records[i], weir_lease_details(lease, i));
    }
    assert_null(weir_lease_details(lease, delivery->count));
    *(size_t *)context += delivery->count;
    return WEIR_PROCESSED;
}

static void on_detailed_consumer(struct weir_consumer *consumer, const struct weir_error *error,
                                 void *context)
{
    *(struct weir_consumer **)context = consumer;
    on_done(error, NULL);
}

CASE(a_detailed_consumer_has_details)
{
    create_filled("consumed");
    for (int is_async = 0; is_async <= 1; is_async++) {
        const struct weir_consumer_options options = {.application =
                                                          is_async ? "async" : "blocking",
                                                      .streams = (const char *const[]){"consumed"},
                                                      .stream_count = 1,
                                                      .from = WEIR_TRIM_HORIZON,
                                                      .records_max = 2,
                                                      .poll = true};
        size_t seen = 0;
        const struct weir_processor processor = {.context = &seen, .records = on_detailed_records};
        struct weir_consumer *consumer = NULL;
        OK(is_async
               ? awaited(weir_consumer_open_detailed_async(client, &options, &processor, 0,
                                                           on_detailed_consumer, &consumer))
               : weir_consumer_open_detailed(client, &options, &processor, 0, &consumer, &why));
        while (seen < 3) {
            OK(weir_consumer_poll(consumer, 60000));
        }
        weir_consumer_close(consumer);
    }
}

CASE(headers_keep_their_order_and_the_last_of_a_name_is_found)
{
    /* In Kafka's encoding: a=1, b=null, a=2, and then a header that is cut off. */
    static const uint8_t encoded[] = {2, 'a', 2, '1', 2, 'b', 1, 2, 'a', 2, '2', 2, 'c', 4, '3'};
    const struct weir_record_details details = {.headers = encoded,
                                                .headers_size = sizeof(encoded)};
    struct weir_header header;
    size_t cursor = 0;
    for (const char *name = "aba"; *name != '\0'; name++) {
        assert_true(weir_next_header(&details, &cursor, &header));
        assert_int_equal(header.name[0], *name);
        assert_int_equal(header.value == NULL, *name == 'b');
    }
    assert_false(weir_next_header(&details, &cursor, &header));
    assert_true(weir_find_header(&details, "a", 1, &header));
    assert_int_equal(header.value[0], '2');
    assert_false(weir_find_header(&details, "c", 1, &header));
}
