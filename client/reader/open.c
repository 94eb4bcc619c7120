/* The public functions that open a reader. */
#include "client/reader/reader.h"

#include <weir/details.h>

enum weir_status weir_reader_open_async(struct weir_client *client, const char *stream,
                                        uint32_t shard, const struct weir_reader_options *options,
                                        uint32_t timeout_ms, weir_reader_opened_fn *opened,
                                        void *context)
{
    if (handle_is_inherited(client)) {
        return WEIR_INVALID;
    }
    return public_status(reader_open(client, stream, shard, options, false, timeout_ms, opened,
                                     context, NULL, NULL));
}

enum weir_status weir_reader_open_detailed_async(struct weir_client *client, const char *stream,
                                                 uint32_t shard,
                                                 const struct weir_reader_options *options,
                                                 uint32_t timeout_ms, weir_reader_opened_fn *opened,
                                                 void *context)
{
    if (handle_is_inherited(client)) {
        return WEIR_INVALID;
    }
    return public_status(
        reader_open(client, stream, shard, options, true, timeout_ms, opened, context, NULL, NULL));
}

static void opened_for_waiter(struct weir_reader *reader, const struct weir_error *error,
                              void *context)
{
    waiter_wake(context, reader, error);
}

static enum weir_status open_reader_and_wait(struct weir_client *client, const char *stream,
                                             uint32_t shard,
                                             const struct weir_reader_options *options,
                                             bool wants_details, uint32_t timeout_ms,
                                             struct weir_reader **out, struct weir_error *error)
{
    enum weir_status status = handle_check_blocking(client, error);
    if (status != WEIR_OK) {
        return status;
    }
    struct waiter waiter;
    struct error bad = {0};
    waiter_init(&waiter);
    enum status begun = reader_open(client, stream, shard, options, wants_details, timeout_ms,
                                    opened_for_waiter, &waiter, NULL, &bad);
    void *result = NULL;
    status = waiter_wait_begun(&waiter, begun, &bad, &result, error);
    if (status == WEIR_OK) {
        *out = result;
    }
    return status;
}

enum weir_status weir_reader_open(struct weir_client *client, const char *stream, uint32_t shard,
                                  const struct weir_reader_options *options, uint32_t timeout_ms,
                                  struct weir_reader **out, struct weir_error *error)
{
    return open_reader_and_wait(client, stream, shard, options, false, timeout_ms, out, error);
}

enum weir_status weir_reader_open_detailed(struct weir_client *client, const char *stream,
                                           uint32_t shard,
                                           const struct weir_reader_options *options,
                                           uint32_t timeout_ms, struct weir_reader **out,
                                           struct weir_error *error)
{
    return open_reader_and_wait(client, stream, shard, options, true, timeout_ms, out, error);
}
