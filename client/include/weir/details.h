/* The details of a record: its key's bytes, its headers, its create time, and its partition and offset.
 *
 * A reader or consumer gets them if it is opened by one of the functions below. Others neither receive
 * nor keep them. The weir_read_record is the same in both cases.
 *
 *     const struct weir_record_details *details = weir_records_details(records, i);
 *     struct weir_header trace;
 *     if (details != NULL && weir_find_header(details, "traceparent", 11, &trace)) ... */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <weir/consumer.h>
#include <weir/reader.h>

#ifdef __cplusplus
extern "C" {
#endif

/* It belongs to the library, and lives as long as its record. Later releases may add members at its end.
 * A record that no Kafka producer wrote has its partition key as its key, its arrival time as its
 * create time, and no headers. */
struct weir_record_details {
    const uint8_t *key; /* NULL: the key is null. An empty key is not NULL */
    size_t key_size;
    int64_t created_ms; /* Unix milliseconds, as Kafka's consumers see it; negative: it has none */
    /* In a Kafka topic, these are what Kafka's consumers see, and both are -1 for a record from before
     * the stream became a topic. In another stream, they are the shard's number and position.offset.
     * An aggregate that is not taken apart has the offset of its first record. */
    int64_t offset;
    int32_t partition;
    uint32_t header_count;
    const uint8_t *headers; /* encoded: read them with the functions below */
    size_t headers_size;
    bool is_tombstone; /* a Kafka producer sent null as its value, and not an empty value */
};

/* Borrowed from the details. The name is not terminated by a zero. */
struct weir_header {
    const uint8_t *name, *value; /* `value` is NULL if it is null, but not if it is empty */
    size_t name_size, value_size;
};

/* Gives the headers in their order, in which a name may repeat. `*cursor` is 0 at first. False: there
 * are no more. Any thread. */
bool weir_next_header(const struct weir_record_details *details, size_t *cursor,
                      struct weir_header *out);
/* Gives the last header with this name. False: there is none. Any thread. */
bool weir_find_header(const struct weir_record_details *details, const void *name, size_t name_size,
                      struct weir_header *out);

/* The details of records->records[index], where `records` is the pointer that the library gave. NULL:
 * the reader was opened without details. */
const struct weir_record_details *weir_records_details(const struct weir_records *records,
                                                       size_t index);
/* The same for delivery->records[index], only during the lease's `records` callback. */
const struct weir_record_details *weir_lease_details(const struct weir_lease *lease, size_t index);

/* As weir_reader_open(), weir_consumer_open() and their asynchronous forms. */
WEIR_NODISCARD enum weir_status weir_reader_open_detailed(struct weir_client *client,
                                                          const char *stream, uint32_t shard,
                                                          const struct weir_reader_options *options,
                                                          uint32_t timeout_ms,
                                                          struct weir_reader **out,
                                                          struct weir_error *error);
WEIR_NODISCARD enum weir_status weir_reader_open_detailed_async(
    struct weir_client *client, const char *stream, uint32_t shard,
    const struct weir_reader_options *options, uint32_t timeout_ms, weir_reader_opened_fn *opened,
    void *context);
WEIR_NODISCARD enum weir_status weir_consumer_open_detailed(
    struct weir_client *client, const struct weir_consumer_options *options,
    const struct weir_processor *processor, uint32_t timeout_ms, struct weir_consumer **out,
    struct weir_error *error);
WEIR_NODISCARD enum weir_status weir_consumer_open_detailed_async(
    struct weir_client *client, const struct weir_consumer_options *options,
    const struct weir_processor *processor, uint32_t timeout_ms, weir_consumer_opened_fn *opened,
    void *context);

#ifdef __cplusplus
}
#endif
