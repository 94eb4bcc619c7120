/* Only a strict producer keeps a checkpoint out of a log that was rolled back. Between processes,
 * that shows only if the whole rollback fits into the timeout of one put. */
#include "apps/analytics/server/log.h"
#include "tests/support/test.h"

static bool is_strict;

enum weir_status __wrap_weir_stream_list(struct weir_client *client, uint32_t timeout_ms,
                                         struct weir_stream_list **out, struct weir_error *error);
enum weir_status __wrap_weir_stream_list(struct weir_client *client, uint32_t timeout_ms,
                                         struct weir_stream_list **out, struct weir_error *error)
{
    (void)client, (void)timeout_ms, (void)error;
    static struct weir_stream stream = {.name = LOG_STREAM_PREFIX "1"};
    static struct weir_stream_list list = {.count = 1, .streams = &stream};
    *out = &list;
    return WEIR_OK;
}

void __wrap_weir_stream_list_free(struct weir_stream_list *list);
void __wrap_weir_stream_list_free(struct weir_stream_list *list)
{
    (void)list;
}

enum weir_status __wrap_weir_producer_open(struct weir_client *client, const char *stream,
                                           const struct weir_producer_options *options,
                                           uint32_t timeout_ms, struct weir_producer **out,
                                           struct weir_error *error);
enum weir_status __wrap_weir_producer_open(struct weir_client *client, const char *stream,
                                           const struct weir_producer_options *options,
                                           uint32_t timeout_ms, struct weir_producer **out,
                                           struct weir_error *error)
{
    (void)client, (void)stream, (void)options, (void)timeout_ms, (void)out, (void)error;
    is_strict = false;
    return WEIR_OK;
}

enum weir_status __wrap_weir_reader_open(struct weir_client *client, const char *stream,
                                         uint32_t shard, const struct weir_reader_options *options,
                                         uint32_t timeout_ms, struct weir_reader **out,
                                         struct weir_error *error);
enum weir_status __wrap_weir_reader_open(struct weir_client *client, const char *stream,
                                         uint32_t shard, const struct weir_reader_options *options,
                                         uint32_t timeout_ms, struct weir_reader **out,
                                         struct weir_error *error)
{
    (void)client, (void)stream, (void)shard, (void)options, (void)timeout_ms, (void)out,
        (void)error;
    return WEIR_OK;
}

void __wrap_producer_make_strict(struct weir_producer *producer);
void __wrap_producer_make_strict(struct weir_producer *producer)
{
    (void)producer;
    is_strict = true;
}

enum weir_status __wrap_weir_put_wait(struct weir_producer *producer,
                                      const struct weir_record *record, struct weir_position *out,
                                      struct weir_error *error);
enum weir_status __wrap_weir_put_wait(struct weir_producer *producer,
                                      const struct weir_record *record, struct weir_position *out,
                                      struct weir_error *error)
{
    (void)producer, (void)record, (void)out, (void)error;
    assert_true(is_strict);
    return WEIR_UNCERTAIN;
}

TEST(every_producer_of_the_log_is_strict_before_its_first_put)
{
    struct schedule_log log = {0};
    struct weir_error error;
    for (int attempt = 0; attempt < 2; attempt++) {
        assert_int_equal(log_read(&log, 0, &error), WEIR_UNCERTAIN);
    }
}
