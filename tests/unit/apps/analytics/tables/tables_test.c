/* Tables in streams, over months: the functions of the client are this test's own, and keep one
 * stream in memory. */
#include "apps/analytics/tables/tables.h"

#include <stdio.h>
#include <stdlib.h>

#include "tests/support/test.h"

#define DAY_MS UINT64_C(86400000)
enum { RECORDS_MAX = 32, FILE_BYTES = 2 * TABLE_PIECE_BYTES + 100, TIMEOUT_MS = 1000 };

static struct {
    uint64_t now_ms;
    struct weir_stream streams[2]; /* the table's, and one of a user */
    struct weir_read_record records[RECORDS_MAX];
    size_t count, next, puts_left; /* after so many, puts fail */
    struct weir_definition definition;
    struct json body;
    bool is_deleted;
    struct arena arena;
} cluster;

static uint8_t file[FILE_BYTES];

/* ---- the client ---- */

enum weir_status weir_stream_create(struct weir_client *client, const char *name,
                                    const struct weir_create_options *options,
                                    struct weir_error *error)
{
    (void)client, (void)error;
    cluster.streams[0] = (struct weir_stream){.created_ms = cluster.now_ms,
                                              .retention_hours = options->retention_hours};
    (void)snprintf(cluster.streams[0].name, WEIR_STREAM_NAME_BYTES, "%s", name);
    return WEIR_OK;
}

enum weir_status weir_stream_describe(struct weir_client *client, const char *name,
                                      bool ask_leaders, uint32_t timeout_ms,
                                      struct weir_stream **out, struct weir_error *error)
{
    (void)client, (void)ask_leaders, (void)timeout_ms, (void)error;
    assert_string_equal(name, cluster.streams[0].name);
    *out = &cluster.streams[0];
    return WEIR_OK;
}

enum weir_status weir_stream_list(struct weir_client *client, uint32_t timeout_ms,
                                  struct weir_stream_list **out, struct weir_error *error)
{
    (void)client, (void)timeout_ms, (void)error;
    static struct weir_stream copies[2];
    static struct weir_stream_list list = {.count = 2, .streams = copies};
    memcpy(copies, cluster.streams, sizeof(copies));
    *out = &list;
    return WEIR_OK;
}

enum weir_status weir_stream_delete(struct weir_client *client, const char *name, bool wait,
                                    uint32_t timeout_ms, struct weir_error *error)
{
    (void)client, (void)wait, (void)timeout_ms, (void)error;
    assert_string_equal(name, cluster.streams[0].name);
    cluster.is_deleted = true;
    return WEIR_OK;
}

static struct json old_body; /* of version 1, while an update is unfinished */

enum weir_status weir_define(struct weir_client *client, const struct weir_define_options *options,
                             uint32_t timeout_ms, struct weir_definitions **out,
                             struct weir_error *error)
{
    (void)client, (void)timeout_ms, (void)error;
    const struct json *body = options->definition.version == 1 ? &old_body : &cluster.body;
    static struct weir_definitions list = {.definitions = &cluster.definition, .count = 1};
    cluster.definition = (struct weir_definition){
        .name = "app", .version = 2, .body = body->out.data, .body_size = body->out.size};
    *out = &list;
    return WEIR_OK;
}

enum weir_status weir_producer_open(struct weir_client *client, const char *stream,
                                    const struct weir_producer_options *options,
                                    uint32_t timeout_ms, struct weir_producer **out,
                                    struct weir_error *error)
{
    (void)client, (void)stream, (void)options, (void)timeout_ms, (void)error;
    *out = (struct weir_producer *)&cluster;
    return WEIR_OK;
}

enum weir_status weir_put(struct weir_producer *producer, const struct weir_record *record,
                          weir_ack_fn *acked)
{
    (void)producer;
    if (cluster.puts_left == 0) {
        acked(&(struct weir_ack){.status = WEIR_TIMEOUT, .text = "too late"}, record->context);
        return WEIR_OK;
    }
    assert_true(cluster.count < RECORDS_MAX);
    cluster.puts_left--;
    cluster.records[cluster.count++] = (struct weir_read_record){
        .key = arena_copy(&cluster.arena, bytes_of(record->key, record->key_size)).data,
        .data = arena_copy(&cluster.arena, bytes_of(record->data, record->data_size)).data,
        .key_size = record->key_size,
        .data_size = record->data_size,
        .position.arrival_ms = cluster.now_ms};
    acked(&(struct weir_ack){.status = WEIR_OK}, record->context);
    return WEIR_OK;
}

enum weir_status weir_producer_flush(struct weir_producer *producer, struct weir_error *error)
{
    (void)producer, (void)error;
    return WEIR_OK;
}

/* Records older than a year are gone. */
enum weir_status weir_reader_open(struct weir_client *client, const char *stream, uint32_t shard,
                                  const struct weir_reader_options *options, uint32_t timeout_ms,
                                  struct weir_reader **out, struct weir_error *error)
{
    (void)client, (void)stream, (void)shard, (void)timeout_ms, (void)error;
    uint64_t since_ms =
        options->from == WEIR_AT_TIMESTAMP ? options->timestamp_ms : cluster.now_ms - 365 * DAY_MS;
    for (cluster.next = 0; cluster.next < cluster.count &&
                           cluster.records[cluster.next].position.arrival_ms < since_ms;) {
        cluster.next++;
    }
    *out = (struct weir_reader *)&cluster;
    return WEIR_OK;
}

enum weir_status weir_reader_get(struct weir_reader *reader, uint32_t wait_ms,
                                 struct weir_records **out, struct weir_error *error)
{
    (void)reader, (void)wait_ms, (void)error;
    static struct weir_records records;
    records = (struct weir_records){.count = cluster.next < cluster.count,
                                    .records = &cluster.records[cluster.next],
                                    .at_tip = cluster.next + 1 >= cluster.count};
    cluster.next += records.count;
    *out = &records;
    return WEIR_OK;
}

/* NOLINTBEGIN(bugprone-macro-parentheses): the name of a parameter takes none */
#define NOTHING_TO_FREE(function, type, name) \
    void function(struct type *name)          \
    {                                         \
        (void)(name);                         \
    }
/* NOLINTEND(bugprone-macro-parentheses) */
NOTHING_TO_FREE(weir_stream_free, weir_stream, stream)
NOTHING_TO_FREE(weir_stream_list_free, weir_stream_list, list)
NOTHING_TO_FREE(weir_definitions_free, weir_definitions, list)
NOTHING_TO_FREE(weir_producer_close, weir_producer, producer)
NOTHING_TO_FREE(weir_reader_close, weir_reader, reader)
NOTHING_TO_FREE(weir_records_free, weir_records, records)

/* ---- the tests ---- */

static bool is_never(void *context)
{
    (void)context;
    return false;
}

static const struct table_cancel never = {is_never, NULL};

static enum weir_status put(size_t puts, struct stored_table *out)
{
    struct weir_error error;
    arena_release(&cluster.arena);
    json_release(&cluster.body);
    memset(&cluster, 0, sizeof(cluster));
    cluster.now_ms = 20000 * DAY_MS;
    cluster.puts_left = puts;
    cluster.streams[1] = (struct weir_stream){.name = "orders"};
    for (size_t i = 0; i < FILE_BYTES; i++) {
        file[i] = (uint8_t)(i % 251);
    }
    return table_stream_put(NULL, bytes_of(file, FILE_BYTES), TIMEOUT_MS, out, &error);
}

static enum weir_status get(const struct stored_table *table)
{
    struct weir_error error;
    struct buf out = {0};
    enum weir_status status = table_stream_get(NULL, table, TIMEOUT_MS, never, &out, &error);
    assert_true(status != WEIR_OK || bytes_equal(buf_bytes(&out), bytes_of(file, FILE_BYTES)));
    buf_release(&out);
    return status;
}

static enum weir_status renew_after(const struct stored_table *table, uint64_t days)
{
    struct weir_error error;
    cluster.now_ms += days * DAY_MS;
    return table_stream_renew(NULL, table, cluster.now_ms, TIMEOUT_MS, never, &error);
}

TEST(a_table_is_read_whole_or_not_at_all)
{
    struct stored_table table;
    assert_int_equal(put(2, &table), WEIR_TIMEOUT);
    assert_int_equal(get(&table), WEIR_CORRUPT);
    assert_int_equal(put(3, &table), WEIR_OK);
    assert_int_equal(get(&table), WEIR_OK);
    cluster.records[0].data = cluster.records[1].data;
    assert_int_equal(get(&table), WEIR_CORRUPT);
}

TEST(a_table_outlives_the_retention_of_its_stream)
{
    struct stored_table table;
    assert_int_equal(put(RECORDS_MAX, &table), WEIR_OK);
    for (int day = 0; day < 1000; day += 10) {
        assert_int_equal(renew_after(&table, 10), WEIR_OK);
        assert_int_equal(get(&table), WEIR_OK);
    }
    assert_int_equal(cluster.count, 3 * 6); /* once in 190 days */
    assert_int_equal(renew_after(&table, 400), WEIR_CORRUPT);
}

TEST(a_renewal_that_failed_is_completed_by_the_next)
{
    struct stored_table table;
    assert_int_equal(put(4, &table), WEIR_OK);
    assert_int_equal(renew_after(&table, 200), WEIR_TIMEOUT);
    cluster.puts_left = RECORDS_MAX;
    assert_int_equal(renew_after(&table, 1), WEIR_OK);
    assert_int_equal(cluster.count, 6);
    cluster.now_ms += 300 * DAY_MS;
    assert_int_equal(get(&table), WEIR_OK);
}

static bool is_updating(void *context, uint64_t application)
{
    (void)context, (void)application;
    return old_body.out.size > 0;
}

static bool is_deleted_after(const struct definition_body *body, uint64_t days)
{
    json_release(&cluster.body);
    cluster.body = (struct json){.compact = true};
    definition_write(body, &cluster.body);
    tables_delete_abandoned(NULL, cluster.now_ms + days * DAY_MS, TIMEOUT_MS,
                            (struct table_updates){is_updating, NULL});
    return cluster.is_deleted;
}

TEST(only_an_old_stream_that_surely_nobody_names_is_deleted)
{
    struct definition_body with = {.sql = bytes_of_string("text"), .table_count = 1};
    const struct definition_body without = {.sql = with.sql};
    const struct definition_body unreadable = {.sql = bytes_of_string("")};
    assert_int_equal(put(3, &with.stored[0]), WEIR_OK);
    assert_false(is_deleted_after(&with, 2));
    assert_false(is_deleted_after(&unreadable, 2));
    assert_false(is_deleted_after(&without, 0));
    definition_write(&with, &old_body);
    assert_false(is_deleted_after(&without, 2));
    json_release(&old_body);
    old_body = (struct json){0};
    definition_write(&without, &old_body); /* an update spares only its own tables */
    assert_true(is_deleted_after(&without, 2));
    json_release(&old_body);
    old_body = (struct json){0};
    cluster.is_deleted = false;
    assert_true(is_deleted_after(&without, 2));
}
