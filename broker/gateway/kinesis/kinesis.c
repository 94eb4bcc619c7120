#include "broker/gateway/kinesis/kinesis.h"

#include <stdlib.h>

#include "base/minmax.h"
#include "base/trace.h"
#include "broker/gateway/kinesis/internal.h"

static const struct gateway_operation operations[] = {
#define OPERATION(name, handler, input, ...) \
    {#name, ACCESS_kinesis_##name, &api_shape_##input, handle_##handler},
#include "lib/aws/api.def"
};

/* ---- requests ---- */

uint64_t request_age_ms(const struct gateway_request *r)
{
    return (net_clock_us() - r->came_us) / 1000;
}

/* ---- the service ---- */

static enum status kinesis_open(struct gateway *gateway, void **out_state, struct error *error)
{
    struct kinesis *k = calloc(1, sizeof(*k));
    if (k == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    enum status status = calls_init(&k->calls, gateway_options(gateway)->operation_limits, error);
    if (status != STATUS_OK) {
        free(k);
        return status;
    }
    struct kinesis *first = gateway_first_state(gateway, &kinesis_service);
    k->first = first != NULL ? first : k;
    lock_init(&k->lock);
    k->gateway = gateway;
    list_init(&k->subscriptions);
    *out_state = k;
    return STATUS_OK;
}

static void kinesis_free(void *state)
{
    struct kinesis *k = state;
    coder_release(&k->coder);
    stats_release(&k->stats);
    calls_release(&k->calls);
    channel_count_release(&k->channels);
    free(k);
}

static void write_metrics(void *state, struct metrics *m)
{
    struct kinesis *k = state;
    stats_write(&k->stats, gateway_options(k->gateway)->route, m);
}

static struct kinesis *lock_calls(const struct kinesis *k)
{
    lock_acquire(&k->first->lock);
    k->first->calls_ms = max_u64(k->first->calls_ms, gateway_now_ms(k->gateway));
    return k->first;
}

bool kinesis_allows_call(struct kinesis *k, enum api_operation_id operation, struct bytes stream)
{
    struct kinesis *first = lock_calls(k);
    bool is_allowed = calls_allow(&first->calls, operation, stream, first->calls_ms);
    lock_release(&first->lock);
    return is_allowed;
}

static size_t call_counts(void *state, Weir__CallCount ***out)
{
    struct kinesis *first = lock_calls(state);
    size_t count = calls_tell(&first->calls, first->calls_ms, out);
    lock_release(&first->lock);
    return count;
}

static void on_call_counts(void *state, uint32_t broker, uint64_t boot,
                           Weir__CallCount *const *list, size_t count)
{
    struct kinesis *first = lock_calls(state);
    calls_hear(&first->calls, broker, boot, list, count, first->calls_ms);
    lock_release(&first->lock);
}

const struct gateway_service kinesis_service = {
    .name = "kinesis",
    GATEWAY_OPERATIONS(operations),
    .on_head = kinesis_on_head,
    .decode = kinesis_decode,
    .find = kinesis_find,
    .on_allowed = kinesis_is_within_rate,
    .encode_error = kinesis_encode_error,
    .has_extended_id = true,
    .open = kinesis_open,
    .on_rights_changed = subscriptions_check_permissions,
    .on_drain = subscriptions_end,
    .free = kinesis_free,
    .write_metrics = write_metrics,
    .call_counts = call_counts,
    .on_call_counts = on_call_counts,
};
